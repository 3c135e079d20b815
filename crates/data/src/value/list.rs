//! Elements in the order in which they were put.
//!
//! A list's digest is the polynomial fingerprint of its elements' digests modulo the prime 2^61 - 1 (Karp and Rabin
//! 1987): a change at either end, or in place, costs the same however long the list is; any other, by its distance
//! from the nearer end.

use super::tree::{Order, Tree, digest};

/// A list.
#[derive(Clone, Debug)]
pub struct List {
    pub(super) tree: Tree<1>,
    /// The sum of digest i times `BASE`^i.
    print: u64,
    /// `BASE`^len: the factor of the element that comes next.
    end: u64,
}

const PRIME: u64 = (1 << 61) - 1;
const BASE: u64 = 0x0f1e_9d3c_5a78_b6e5;

/// What undoes a multiplication by the base (Fermat).
const INVERSE: u64 = power(BASE, PRIME - 2);

/// The product of two numbers below the prime. 2^61 is 1 there, so the upper bits are added to the lower ones.
const fn times(a: u64, b: u64) -> u64 {
    let product = a as u128 * b as u128;
    let sum = (product & PRIME as u128) as u64 + (product >> 61) as u64;
    if sum < PRIME { sum } else { sum - PRIME }
}

const fn power(base: u64, mut exponent: u64) -> u64 {
    let (mut result, mut square) = (1, base);
    while exponent > 0 {
        if exponent & 1 == 1 {
            result = times(result, square);
        }
        square = times(square, square);
        exponent >>= 1;
    }
    result
}

fn plus(a: u64, b: u64) -> u64 {
    (a + b) % PRIME
}

/// What an element adds where `factor` is `BASE`^index.
fn part(factor: u64, element: &[u8]) -> u64 {
    times(digest(&[element]) % PRIME, factor)
}

impl Default for List {
    fn default() -> List {
        List { tree: Tree::new(Order::Position), print: 0, end: 1 }
    }
}

impl List {
    /// How many elements there are.
    pub fn len(&self) -> usize {
        self.tree.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many bytes they take.
    pub(crate) fn bytes_len(&self) -> usize {
        self.tree.bytes_len()
    }

    /// What its elements are in.
    pub(crate) fn into_tree(self) -> Tree<1> {
        self.tree
    }

    /// The same for the same elements in the same order.
    pub(crate) fn sum(&self) -> u64 {
        self.print
    }

    /// Element `at`, if there is one.
    pub fn get(&self, at: usize) -> Option<&[u8]> {
        (at < self.len()).then(|| self.tree.get(at)[0])
    }

    /// The elements from `at` on.
    pub fn iter(&self, at: usize) -> impl Iterator<Item = &[u8]> {
        self.tree.iter(at).map(|[element]| element)
    }

    /// The elements before `at`, backwards.
    pub fn iter_back(&self, at: usize) -> impl Iterator<Item = &[u8]> {
        self.tree.iter_back(at).map(|[element]| element)
    }

    /// Puts an element before element `at`; at an end that costs the same however long the list is.
    pub fn insert(&mut self, at: usize, element: &[u8]) {
        let len = self.len();
        self.print = match at {
            _ if at == len => plus(self.print, part(self.end, element)),
            0 => plus(times(self.print, BASE), part(1, element)),
            _ => return self.splice(at, at, |tree| tree.insert(at, &[element])),
        };
        self.tree.insert(at, &[element]);
        self.end = times(self.end, BASE);
    }

    /// Puts an element where one is.
    pub fn replace(&mut self, at: usize, element: &[u8]) {
        let factor = power(BASE, at as u64);
        let before = part(factor, self.tree.get(at)[0]);
        self.print = plus(plus(self.print, PRIME - before), part(factor, element));
        self.tree.replace(at, &[element]);
    }

    /// Removes the elements of a range, after `each` has seen them; at an end that costs the same however long the
    /// list is.
    pub fn remove(&mut self, from: usize, to: usize, mut each: impl FnMut(&[u8])) {
        let (len, gone) = (self.len(), to - from);
        let anew = (from > 0 && to < len) || gone > len / 2;
        let shrunk = power(INVERSE, gone as u64);
        let end = times(self.end, shrunk);
        let (mut sum, mut factor) = (0, if from == 0 { 1 } else { end });
        self.tree.remove(from, to, |[element]| {
            if !anew {
                sum = plus(sum, part(factor, element));
                factor = times(factor, BASE);
            }
            each(element);
        });
        if anew {
            return self.print_anew();
        }
        (self.print, self.end) = (plus(self.print, PRIME - sum), end);
        if from == 0 {
            self.print = times(self.print, shrunk); // Every index falls by `gone`.
        }
    }

    /// Removes the elements at these indexes, which ascend.
    pub fn remove_all(&mut self, indexes: &[usize]) {
        let (Some(first), Some(last)) = (indexes.first(), indexes.last()) else { return };
        self.splice(*first, last + 1, |tree| {
            indexes.iter().rev().for_each(|at| tree.remove(*at, at + 1, |_| ()));
        });
    }

    /// Makes a `change` that leaves alone the elements before `from`, and those from `to` on. Of these two runs the
    /// longer is not read: what it adds to the fingerprint stays, or is shifted.
    fn splice(&mut self, from: usize, to: usize, change: impl FnOnce(&mut Tree<1>)) {
        let (len, behind) = (self.len(), self.len() - to);
        // To take the others out first pays only if they are few.
        let (head, tail) = match () {
            () if from > len / 2 => (from, 0),
            () if behind > len / 2 => (0, behind),
            () => {
                change(&mut self.tree);
                return self.print_anew();
            }
        };
        let kept = plus(self.print, PRIME - self.print_of(head..len - tail));
        change(&mut self.tree);
        self.end = power(BASE, self.len() as u64);
        let shift = if tail == 0 { 1 } else { times(self.end, power(INVERSE, len as u64)) };
        self.print = plus(times(kept, shift), self.print_of(head..self.len() - tail));
    }

    /// What these elements add to the fingerprint.
    fn print_of(&self, range: core::ops::Range<usize>) -> u64 {
        self.terms(range.start).take(range.len()).fold(0, |sum, (term, _)| plus(sum, term))
    }

    /// What each from `at` on adds to it, and its length.
    pub(super) fn terms(&self, at: usize) -> impl Iterator<Item = (u64, usize)> {
        let factors =
            core::iter::successors(Some(power(BASE, at as u64)), |it| Some(times(*it, BASE)));
        factors.zip(self.iter(at)).map(|(factor, element)| (part(factor, element), element.len()))
    }

    /// The fingerprint of terms that have this `total`.
    pub(super) fn reduce(total: u128) -> u64 {
        (total % u128::from(PRIME)) as u64
    }

    pub(super) fn print_anew(&mut self) {
        (self.print, self.end) = (self.print_of(0..self.len()), power(BASE, self.len() as u64));
    }

    /// Asserts that it is what it says.
    pub(crate) fn check(&self) {
        self.tree.check();
        let mut again = self.clone();
        again.print_anew();
        let prints = [&again, self].map(|list| (list.print, list.end));
        assert_eq!(prints[0], prints[1], "the fingerprint is not that of the elements");
    }
}
