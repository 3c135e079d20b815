//! The versions of one value that nobody has replaced.

use crate::{ByDot, Dot, Dots};
use alloc::vec::Vec;
use wire::{Reader, Wire, WireError};

/// What one copy knows of a value: the versions that stand, each by its dot, and the events it has heard of. What it
/// has heard of and does not stand was replaced. These are the dotted version vector sets of Almeida et al.
/// (*Scalable and Accurate Causality Tracking for Eventually Consistent Stores*, 2014) with any set of dots in place
/// of a vector: copies may hear of writes in any order, and more than once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Siblings<T> {
    /// Those that stand.
    pub standing: ByDot<T>,
    /// What is known to have happened. Events of other values may be in it: they change nothing here.
    pub seen: Dots,
}

impl<T> Default for Siblings<T> {
    fn default() -> Siblings<T> {
        Siblings { standing: ByDot::default(), seen: Dots::default() }
    }
}

impl<T: Clone> Siblings<T> {
    /// One write, as a copy to be merged into others: it replaces what is in `past`, and nothing else.
    pub fn write(dot: Dot, value: T, past: &Dots) -> Siblings<T> {
        let mut seen = past.clone();
        seen.insert(dot);
        Siblings { standing: ByDot::one(dot, value), seen }
    }

    /// Takes over what `other` knows.
    pub fn merge(&mut self, other: &Siblings<T>) {
        self.merge_knowing(&Dots::default(), other);
    }

    /// As [`Siblings::merge`], where this copy has seen `known` as well: a clock that many values share, and that is
    /// not kept with each. A version stands if it stands at both, or if one has it and the other has not heard of it.
    pub fn merge_knowing(&mut self, known: &Dots, other: &Siblings<T>) {
        let Siblings { standing, seen } = other;
        self.standing.retain(|dot, _| standing.contains_key(dot) || !seen.contains(*dot));
        for (dot, value) in standing.iter() {
            if !self.seen.contains(*dot) && !known.contains(*dot) {
                self.standing.insert(*dot, value.clone());
            }
        }
        self.seen.merge(seen);
        self.seen.shed(known);
    }
}

impl<T: Wire> Wire for Siblings<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.standing.encode(out);
        self.seen.encode(out);
    }
    fn decode(from: &mut Reader<'_>) -> Result<Siblings<T>, WireError> {
        Ok(Siblings { standing: Wire::decode(from)?, seen: Wire::decode(from)? })
    }
}
