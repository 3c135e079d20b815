//! A digest of all entries that costs the same for each change, however many there are: the sum of their hashes,
//! so the order in which they came does not show. A scan in slices checks it against what is stored while writes
//! go on: what changes below its cursor is added to its part as well.

use crate::changes::Changes;
use crate::entry::Entry;
use alloc::boxed::Box;
use stdx::{Mutant, Planted};
use storage::Weigh;
use wire::Wire;

/// An encoding has no more bytes beside key and string.
const AROUND: usize = 72;
/// No longer buffer is kept: each of thousands of groups has one.
const KEPT: usize = 8 << 10;

/// The sum, and how far a scan is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sum {
    all: u64,
    /// Of the keys whose hash is below `cursor`.
    part: u64,
    cursor: u64,
    buffer: Vec<u8>,
    pub(crate) planted: Planted,
    /// Whoever copies keys while they change: every change comes by here.
    pub(crate) changes: Option<Box<Changes>>,
}

/// What an entry adds to the sum; `buffer` is for its encoding. A large collection keeps a digest of its elements.
pub(crate) fn weigh(key: &[u8], entry: &Entry, buffer: &mut Vec<u8>) -> u64 {
    buffer.clear();
    if let crate::value::Value::String(bytes) = &entry.value {
        buffer.reserve(key.len() + bytes.len() + AROUND);
    }
    key.len().encode(buffer);
    buffer.extend_from_slice(key);
    entry.encode_brief(buffer);
    let weight = storage::hash_of(buffer);
    if buffer.capacity() > KEPT {
        *buffer = Vec::new();
    }
    weight
}

impl Sum {
    pub(crate) fn weigh(&mut self, key: &[u8], entry: &Entry) -> u64 {
        weigh(key, entry, &mut self.buffer)
    }

    pub(crate) fn all(&self) -> u64 {
        self.all
    }

    pub(crate) fn cursor(&self) -> u64 {
        self.cursor
    }

    /// An entry of this weight was put under `key`.
    pub(crate) fn add(&mut self, key: &[u8], weight: u64) {
        self.note(key);
        self.correct(key, weight);
    }

    /// The entry under `key`, whose change is known already, weighs so much more.
    pub(crate) fn correct(&mut self, key: &[u8], weight: u64) {
        self.all = self.all.wrapping_add(weight);
        if self.is_met(key) {
            self.part = self.part.wrapping_add(weight);
        }
    }

    /// An entry of this weight is gone from `key`, or replaced.
    pub(crate) fn take(&mut self, key: &[u8], weight: u64, replaced: bool) {
        self.note(key);
        if !replaced && self.planted.is(Mutant::SumSkipsRemovals) {
            return;
        }
        self.all = self.all.wrapping_sub(weight);
        if self.is_met(key) {
            self.part = self.part.wrapping_sub(weight);
        }
    }

    /// The entry under `key`, which had this `weight`, is now `entry`.
    pub(crate) fn reweigh(&mut self, key: &[u8], entry: &Entry, weight: &mut u64) {
        let before = core::mem::replace(weight, self.weigh(key, entry));
        if let Some(changes) = &mut self.changes {
            changes.note(key, entry.weight());
        }
        self.add(key, weight.wrapping_sub(before));
    }

    /// The entries were found to weigh so much more; nobody knows which.
    pub(crate) fn revise(&mut self, by: u64) {
        self.all = self.all.wrapping_add(by);
    }

    fn note(&mut self, key: &[u8]) {
        if let Some(changes) = &mut self.changes {
            changes.note(key, 0);
        }
    }

    fn is_met(&self, key: &[u8]) -> bool {
        self.cursor > 0 && storage::hash_of(key) < self.cursor
    }

    pub(crate) fn clear(&mut self) {
        (self.all, self.part, self.cursor) = (0, 0, 0);
        if let Some(changes) = &mut self.changes {
            changes.lose();
        }
    }

    /// The scan has met an entry of this weight.
    pub(crate) fn met(&mut self, weight: u64) {
        self.part = self.part.wrapping_add(weight);
    }

    /// The scan goes on from here, 0 being its end: then whether the sum was what is stored. It is from then on.
    pub(crate) fn reached(&mut self, cursor: u64) -> Option<bool> {
        self.cursor = cursor;
        (cursor == 0).then(|| {
            let part = core::mem::take(&mut self.part);
            let was = core::mem::replace(&mut self.all, part);
            was == part
        })
    }
}
