//! Whether a large collection still holds what its digest was made of. That digest is kept by each change, so it
//! says nothing of an element that has changed by itself.

use super::dict::Dict;
use super::run::{Element, cost};
use super::tree::{Tree, digest};
use super::{Collection, Hash, List, Set, Value};
use alloc::boxed::Box;

/// An element takes as long to look at as so many more bytes.
const EACH: usize = 64;

/// What an element adds to the digest, and its bytes.
type Term = (u64, usize);

fn term<const W: usize>(element: Element<'_, W>) -> Term {
    (digest(&element), cost(&element))
}

/// A walk through one version of a collection, while commands make others.
#[derive(Clone, Debug)]
pub(crate) struct Audit {
    version: Collection,
    next: usize,
    total: u128,
}

impl Audit {
    /// None of what is digested whole by each change.
    pub(crate) fn of(value: &Value) -> Option<Audit> {
        let Value::Collection(it) = value else { return None };
        it.kept_digest().map(|_| Audit { version: Collection::clone(it), next: 0, total: 0 })
    }

    /// Looks at about as many bytes as are `left`. At the end: whether the digest is right.
    pub(crate) fn step(&mut self, left: &mut usize) -> Option<bool> {
        for (term, bytes) in self.version.terms(self.next) {
            if *left == 0 {
                return None;
            }
            *left = left.saturating_sub(EACH + bytes);
            (self.next, self.total) = (self.next + 1, self.total + u128::from(term));
        }
        let kept = self.version.kept_digest().expect("it had one at first");
        Some(match self.version {
            Collection::List(_) => List::reduce(self.total) == kept,
            Collection::SortedSet(_) => self.total as u64 == kept.wrapping_mul(2),
            _ => self.total as u64 == kept,
        })
    }

    /// To be freed.
    pub(crate) fn into_value(self) -> Value {
        Value::Collection(Box::new(self.version))
    }
}

impl Collection {
    /// That of its elements, if it is large.
    pub(super) fn kept_digest(&self) -> Option<u64> {
        match self {
            Collection::Hash(Hash(Dict::Large(tree))) => Some(tree.sum()),
            Collection::Set(Set { members: Dict::Large(tree), .. }) => Some(tree.sum()),
            Collection::SortedSet(set) => set.by_member.as_deref().map(Tree::sum),
            Collection::List(list) => Some(list.sum()),
            Collection::Stream(stream) => Some(stream.sum()),
            Collection::Hash(_) | Collection::Set(_) => None,
        }
    }

    /// Those of the elements from `at` on; of a sorted set, in both its trees.
    fn terms(&self, at: usize) -> Box<dyn Iterator<Item = Term> + '_> {
        match self {
            Collection::Hash(hash) => Box::new(hash.0.iter(at).map(term)),
            Collection::Set(set) => Box::new(set.members.iter(at).map(term)),
            Collection::SortedSet(set) => {
                let by_member = set.by_member.iter().flat_map(move |it| it.iter(at)).map(term);
                let both = set.elements(at).map(term).zip(by_member);
                Box::new(both.map(|(one, other)| (one.0.wrapping_add(other.0), one.1 + other.1)))
            }
            Collection::List(list) => Box::new(list.terms(at)),
            Collection::Stream(stream) => Box::new(stream.records(at).map(term)),
        }
    }
}

impl Value {
    /// Gives a large collection the digest that a copy of it would have. Looks at all elements at once.
    pub(crate) fn digest_anew(&mut self) {
        let Value::Collection(collection) = self else { return };
        match &mut **collection {
            Collection::Hash(Hash(Dict::Large(tree))) => tree.sum_anew(),
            Collection::Set(Set { members: Dict::Large(tree), .. }) => tree.sum_anew(),
            Collection::SortedSet(set) => set.by_member.take().into_iter().for_each(|_| set.grow()),
            Collection::List(list) => list.print_anew(),
            Collection::Stream(stream) => stream.records.sum_anew(),
            Collection::Hash(_) | Collection::Set(_) => {}
        }
    }
}

#[cfg(test)]
mod tests;
