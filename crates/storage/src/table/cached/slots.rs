//! The keys in memory. Those that are known not to exist stand apart: after a queue was drained they are millions, and
//! a scan would step over each to find the next key.

use super::Slot;
use crate::table::memory::{self, Map};

/// No key is in both.
#[derive(Clone, Debug)]
pub(super) struct Slots<E> {
    pub(super) present: Map<Slot<E>>,
    pub(super) absent: Map<Slot<E>>,
}

impl<E> Default for Slots<E> {
    fn default() -> Slots<E> {
        Slots { present: Map::default(), absent: Map::default() }
    }
}

impl<E> Slots<E> {
    pub(super) fn len(&self) -> usize {
        self.present.len() + self.absent.len()
    }

    pub(super) fn slot(&self, hash: u64, key: &[u8]) -> Option<&memory::Slot<Slot<E>>> {
        self.present.slot(hash, key).or_else(|| self.absent.slot(hash, key))
    }

    /// To change anything but its entry.
    pub(super) fn get_mut(&mut self, hash: u64, key: &[u8]) -> Option<&mut Slot<E>> {
        self.present.get_mut(hash, key).or_else(|| self.absent.get_mut(hash, key))
    }

    pub(super) fn insert(&mut self, hash: u64, key: &[u8], slot: Slot<E>) -> Option<Slot<E>> {
        let (own, other) = match slot.entry {
            Some(_) => (&mut self.present, &mut self.absent),
            None => (&mut self.absent, &mut self.present),
        };
        own.insert(hash, key, slot).or_else(|| other.remove(hash, key).map(|it| it.entry))
    }

    pub(super) fn remove(&mut self, hash: u64, key: &[u8]) -> Option<memory::Slot<Slot<E>>> {
        self.present.remove(hash, key).or_else(|| self.absent.remove(hash, key))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &memory::Slot<Slot<E>>> {
        self.present.slots().chain(self.absent.slots())
    }
}
