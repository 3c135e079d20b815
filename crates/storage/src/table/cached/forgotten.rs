//! What a table on disk had in memory when it was cleared. A cache may hold millions of keys: whoever owns the table
//! takes them, and frees some at a time.

use super::{CachedTable, Slot};
use crate::table::Cleared;
use core::mem::take;
use std::collections::VecDeque;
use stdx::Bytes;

/// Each step frees a key, or a place that names one, and gives the entry if there was one.
#[derive(Clone, Debug)]
pub struct Forgotten<E> {
    slots: [Cleared<Slot<E>>; 2],
    queue: VecDeque<Bytes>,
    ring: VecDeque<(Bytes, u64)>,
}

impl<E> Iterator for Forgotten<E> {
    type Item = Option<E>;

    fn next(&mut self) -> Option<Option<E>> {
        if self.queue.pop_back().is_some() || self.ring.pop_back().is_some() {
            return Some(None);
        }
        self.slots.iter_mut().find_map(Iterator::next).map(|slot| slot?.entry)
    }
}

impl<E> CachedTable<E> {
    /// What [`CachedTable::clear`] has left to be freed. Of two clearings since the last call, the smaller is freed
    /// already.
    pub fn take_forgotten(&mut self) -> Option<Forgotten<E>> {
        self.forgotten.take().map(|forgotten| *forgotten)
    }

    pub(super) fn forget_all(&mut self) -> Option<Box<Forgotten<E>>> {
        let (slots, earlier) = (take(&mut self.slots), self.forgotten.take());
        if slots.len() <= earlier.iter().flat_map(|it| &it.slots).map(|it| it.len).sum() {
            return earlier;
        }
        let (queue, ring) = (take(&mut self.queue.keys), take(&mut self.ring));
        let slots = [slots.present, slots.absent].map(Cleared::from);
        Some(Box::new(Forgotten { slots, queue, ring }))
    }
}
