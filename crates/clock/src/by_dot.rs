//! A map from dots, for the one or two that most values have. A tree's least node has room for eleven.

use crate::Dot;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Index;
use wire::{Reader, Wire, WireError};

/// Values in the order of their dots, one for each. Its methods are those of any map.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct ByDot<T>(Vec<(Dot, T)>);

impl<T> Default for ByDot<T> {
    fn default() -> ByDot<T> {
        ByDot(Vec::new())
    }
}

impl<T> ByDot<T> {
    /// With a single value.
    pub fn one(dot: Dot, value: T) -> ByDot<T> {
        ByDot(Vec::from([(dot, value)]))
    }

    fn find(&self, dot: Dot) -> Result<usize, usize> {
        self.0.binary_search_by_key(&dot, |(dot, _)| *dot)
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a dot has a value.
    pub fn contains_key(&self, dot: &Dot) -> bool {
        self.find(*dot).is_ok()
    }

    /// In place of what the dot had. Takes no more memory than it must.
    pub fn insert(&mut self, dot: Dot, value: T) {
        match self.find(dot) {
            Ok(at) => self.0[at].1 = value,
            Err(at) => {
                self.0.reserve_exact(1);
                self.0.insert(at, (dot, value));
            }
        }
    }

    /// Removes all that are not to stay.
    pub fn retain(&mut self, mut stays: impl FnMut(&Dot, &T) -> bool) {
        self.0.retain(|(dot, value)| stays(dot, value));
    }

    /// Removes that of the highest dot.
    pub fn pop_last(&mut self) -> Option<(Dot, T)> {
        self.0.pop()
    }

    /// All, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&Dot, &T)> + Clone {
        self.0.iter().map(|(dot, value)| (dot, value))
    }

    /// The dots, in order.
    pub fn keys(&self) -> impl Iterator<Item = &Dot> + Clone {
        self.0.iter().map(|(dot, _)| dot)
    }

    /// Their values.
    pub fn values(&self) -> impl Iterator<Item = &T> + Clone {
        self.0.iter().map(|(_, value)| value)
    }

    /// The same, to change.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|(_, value)| value)
    }
}

impl<T> FromIterator<(Dot, T)> for ByDot<T> {
    fn from_iter<I: IntoIterator<Item = (Dot, T)>>(from: I) -> ByDot<T> {
        let mut all = ByDot::default();
        from.into_iter().for_each(|(dot, value)| all.insert(dot, value));
        all
    }
}

impl<T: fmt::Debug> fmt::Debug for ByDot<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<T> Index<&Dot> for ByDot<T> {
    type Output = T;

    fn index(&self, dot: &Dot) -> &T {
        &self.0[self.find(*dot).expect("a dot without a value")].1
    }
}

/// As any other map. Dots that are out of order are refused.
impl<T: Wire> Wire for ByDot<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<ByDot<T>, WireError> {
        let all: Vec<(Dot, T)> = Wire::decode(from)?;
        let is_sorted = all.is_sorted_by(|a, b| a.0 < b.0);
        is_sorted.then_some(ByDot(all)).ok_or(WireError::Invalid("versions"))
    }
}

#[cfg(test)]
mod tests;
