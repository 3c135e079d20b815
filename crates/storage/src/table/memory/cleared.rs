//! What a table or its view has lost at once, to be freed one by one: to drop millions takes seconds.

use super::{Map, Shard};
use crate::table::frozen::{Frozen, Images};

/// Each step frees a key, and gives the entry if there was one.
#[derive(Clone, Debug)]
pub struct Cleared<E> {
    shards: Vec<Shard<E>>,
    images: Images<E>,
    /// How many they were.
    pub(in crate::table) len: usize,
}

impl<E> From<Map<E>> for Cleared<E> {
    fn from(Map { shards, len, .. }: Map<E>) -> Cleared<E> {
        Cleared { shards, images: Images::new(), len }
    }
}

impl<E> From<Frozen<E>> for Cleared<E> {
    fn from(Frozen { kept, images, .. }: Frozen<E>) -> Cleared<E> {
        let Map { shards, len, .. } = kept.unwrap_or_default();
        Cleared { shards, len: len + images.len(), images }
    }
}

impl<E> Iterator for Cleared<E> {
    type Item = Option<E>;

    fn next(&mut self) -> Option<Option<E>> {
        if let Some((_, of_one_hash)) = self.images.pop_last() {
            return Some(of_one_hash.into_iter().find_map(|(_, entry)| entry));
        }
        loop {
            let buckets = &mut self.shards.last_mut()?.buckets;
            match buckets.last_mut().map(|bucket| bucket.slots.pop()) {
                Some(Some(slot)) => return Some(Some(slot.entry)),
                Some(None) => _ = buckets.pop(),
                None => _ = self.shards.pop(),
            }
        }
    }
}
