//! Collections that nobody needs, to be freed an element at a time: to drop millions at once takes seconds.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

/// No part of any state: a clone has none.
#[derive(Default)]
pub struct Litter(Vec<Box<dyn Iterator<Item = ()>>>);

impl Litter {
    /// Takes a collection; or other litter.
    pub fn add(&mut self, all: impl IntoIterator + 'static) {
        self.0.push(Box::new(all.into_iter().map(drop)));
    }

    /// Whether all is known to be freed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Each step frees an element.
impl Iterator for Litter {
    type Item = ();

    fn next(&mut self) -> Option<()> {
        while self.0.last_mut()?.next().is_none() {
            self.0.pop();
        }
        Some(())
    }
}

impl Clone for Litter {
    fn clone(&self) -> Litter {
        Litter::default()
    }
}

impl fmt::Debug for Litter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Litter({})", self.0.len())
    }
}
