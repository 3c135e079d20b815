//! What is found by a key of its own: fields of a hash, members of a set. Few are one run, in the order in which they
//! came; many are a tree, in the order of their hashes. Many that become few stay a tree, as in Redis, so that a
//! collection at the border does not change back and forth.

use super::run::{Element, Run};
use super::tree::{Order, Tree};
use storage::hash_of;

/// Elements by their first string.
#[derive(Clone, Debug)]
pub(crate) enum Dict<const W: usize> {
    /// Few.
    Small(Run<W>),
    /// Many, or once were.
    Large(Tree<W>),
}

/// A string longer than this makes a collection large.
pub(crate) const LONGEST: usize = 64;

impl<const W: usize> Default for Dict<W> {
    fn default() -> Dict<W> {
        Dict::Small(Run::default())
    }
}

impl<const W: usize> Dict<W> {
    /// How many elements there are.
    pub(crate) fn len(&self) -> usize {
        match self {
            Dict::Small(run) => run.len(),
            Dict::Large(tree) => tree.len(),
        }
    }

    /// How many bytes they take.
    pub(crate) fn bytes_len(&self) -> usize {
        match self {
            Dict::Small(run) => run.bytes_len(),
            Dict::Large(tree) => tree.bytes_len(),
        }
    }

    /// The index and the element of a key.
    pub(crate) fn find(&self, key: &[u8]) -> Option<(usize, Element<'_, W>)> {
        match self {
            Dict::Small(run) => run.find(key),
            Dict::Large(tree) => tree.find(key),
        }
    }

    /// Puts an element under its key: at the end if it is new and few are there. True if it is new.
    pub(crate) fn put(&mut self, element: &Element<'_, W>) -> bool {
        match self {
            Dict::Small(run) => {
                let found = run.find(element[0]).map(|(at, _)| at);
                match found {
                    Some(at) => run.replace(at, element, |_| ()),
                    None => run.insert(run.len(), element),
                }
                found.is_none()
            }
            Dict::Large(tree) => {
                let (at, found) = tree.search(hash_of(element[0]), element[0]);
                let is_new = found.is_none();
                if is_new {
                    tree.insert(at, element);
                } else {
                    tree.replace(at, element);
                }
                is_new
            }
        }
    }

    /// Removes a key; whether it was there.
    pub(crate) fn remove(&mut self, key: &[u8]) -> bool {
        let Some((at, _)) = self.find(key) else { return false };
        match self {
            Dict::Small(run) => run.remove(at, at + 1, |_| ()),
            Dict::Large(tree) => tree.remove(at, at + 1, |_| ()),
        }
        true
    }

    /// From now on it is large.
    pub(crate) fn grow(&mut self) {
        let Dict::Small(run) = self else { return };
        let mut elements: Vec<_> = run.iter().map(|one| (hash_of(one[0]), one)).collect();
        elements.sort_unstable();
        let mut tree = Tree::new(Order::Hash);
        elements.iter().for_each(|(_, element)| tree.push(element));
        *self = Dict::Large(tree);
    }

    /// Element `at`. Panics if there is none.
    pub(crate) fn get(&self, at: usize) -> Element<'_, W> {
        match self {
            Dict::Small(run) => run.get(at),
            Dict::Large(tree) => tree.get(at),
        }
    }

    /// The elements from `at` on.
    pub(crate) fn iter(&self, at: usize) -> impl Iterator<Item = Element<'_, W>> {
        let (few, many) = match self {
            Dict::Small(run) => (Some(run.iter().skip(at)), None),
            Dict::Large(tree) => (None, Some(tree.iter(at))),
        };
        few.into_iter().flatten().chain(many.into_iter().flatten())
    }

    /// As [`Tree::scan`]; few elements are visited at once.
    pub(crate) fn scan(
        &self,
        cursor: u64,
        count: usize,
        each: &mut dyn FnMut(Element<'_, W>),
    ) -> u64 {
        match self {
            Dict::Large(tree) => tree.scan(cursor, count, each),
            Dict::Small(run) => {
                run.iter().for_each(each);
                0
            }
        }
    }

    /// Adds an element behind all others; false if it does not belong there.
    pub(crate) fn push(&mut self, element: &Element<'_, W>) -> bool {
        match self {
            Dict::Small(run) => run.insert(run.len(), element),
            Dict::Large(tree) => {
                let key = element[0];
                let last = tree.len().checked_sub(1).map(|last| tree.get(last)[0]);
                if last.is_some_and(|last| (hash_of(last), last) >= (hash_of(key), key)) {
                    return false;
                }
                tree.push(element);
            }
        }
        true
    }

    /// Whether it is what commands could have made, after elements from elsewhere were pushed.
    pub(crate) fn is_sound(&self) -> bool {
        const FEW: usize = 512;
        let Dict::Small(run) = self else { return true };
        let mut keys: Vec<_> = run.iter().map(|element| element[0]).collect();
        keys.sort_unstable();
        run.len() <= FEW && keys.windows(2).all(|two| two[0] != two[1])
    }

    /// Asserts that it is what it says.
    pub(crate) fn check(&self) {
        match self {
            Dict::Small(run) => {
                assert!(self.is_sound(), "a key twice, or many in a small collection");
                assert_eq!(run.iter().count(), run.len(), "elements were counted wrong");
            }
            Dict::Large(tree) => tree.check(),
        }
    }
}
