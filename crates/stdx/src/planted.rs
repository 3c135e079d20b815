//! How a test hands a [`Mutant`] to the code that has it.
//!
//! A simulator finds only what a check states: each must be found by a check that does not name it, and fault-free
//! seeds must stay green with it. All are compiled out without the feature `mutants`.

use crate::Mutant;

/// Which mutant is planted, if any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Planted(Option<Mutant>);

impl Planted {
    /// No bug.
    pub const NONE: Planted = Planted(None);

    /// Plants one bug; without the feature `mutants` it stays out.
    pub const fn one(mutant: Mutant) -> Planted {
        Planted(Some(mutant))
    }

    /// Whether `mutant` is planted: a constant `false` without the feature.
    #[inline]
    pub fn is(self, mutant: Mutant) -> bool {
        cfg!(feature = "mutants") && self.0 == Some(mutant)
    }
}
