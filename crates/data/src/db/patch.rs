//! Changing a few bytes of a long string, such as a bitmap, at the cost of those bytes; or its expiry. The string is
//! not copied or digested: its part of the sum stays what it was until somebody needs it.
//!
//! Invariant: the sum is that of the weights that are kept, and each is its entry's unless the key is [`Unweighed`].

use super::Db;
use crate::Context;
use crate::entry::Entry;
use crate::events::Change;
use crate::store::{Kept, Store};
use crate::sum::weigh;
use crate::value::Value;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use core::ops::Range;
use stdx::{Bytes, Edition};
use storage::Weigh;

/// A shorter string is as quickly written anew.
const LONG: usize = 256;
/// The same where only its expiry changes, as that of every session does.
const LONG_TO_EXPIRE: usize = 16 << 10;
/// No entry begins while more bytes are to be digested. Each key counts as [`EACH`] more.
const MOST: usize = 64 << 20;
const EACH: usize = 4 << 10;
/// What was written over takes a string's length by this at most; then the string is kept whole.
const SHARE: usize = 8;

/// New bytes of a string, and where they begin.
pub(crate) type Piece<'a> = (usize, &'a [u8]);

fn place((at, bytes): Piece<'_>) -> Range<usize> {
    at..at + bytes.len()
}

/// Writes each piece to its place, which is within `string`.
pub(crate) fn lay<'a>(string: &mut [u8], pieces: impl Iterator<Item = Piece<'a>>) {
    pieces.for_each(|piece| string[place(piece)].copy_from_slice(piece.1));
}

fn string(entry: &mut Entry) -> &mut [u8] {
    let Value::String(bytes) = &mut entry.value else { panic!("only strings are patched") };
    Rc::make_mut(bytes)
}

/// What patches have replaced in an entry, the oldest first.
#[derive(Clone, Debug)]
pub(super) struct Overwritten {
    modified: u64,
    version: u64,
    expiry: Option<u64>,
    places: Vec<Range<usize>>,
    /// Those of all places, one after the other.
    bytes: Vec<u8>,
}

impl Overwritten {
    pub(super) fn of(entry: &Entry) -> Overwritten {
        let Entry { modified, version, expiry, .. } = *entry;
        Overwritten { modified, version, expiry, places: Vec::new(), bytes: Vec::new() }
    }

    /// Notes what stands in these places; false if that is too much.
    pub(super) fn add(
        &mut self,
        entry: &Entry,
        mut places: impl Iterator<Item = Range<usize>>,
    ) -> bool {
        let string = entry.string().expect("only strings are patched");
        places.all(|place| {
            let taken = size_of_val(&self.places[..]) + self.bytes.len();
            let fits = taken + place.len() <= string.len() / SHARE;
            if fits {
                self.bytes.extend_from_slice(&string[place.clone()]);
                self.places.push(place);
            }
            fits
        })
    }

    /// Makes the entry what it was.
    pub(super) fn put_back(&self, entry: &mut Entry) {
        (entry.modified, entry.version) = (self.modified, self.version);
        entry.expiry = self.expiry;
        let mut rest = &self.bytes[..];
        let pieces = self.places.iter().rev().map(|place| {
            (place.start, rest.split_off(rest.len() - place.len()..).expect("noted together"))
        });
        if !self.places.is_empty() {
            lay(string(entry), pieces); // Copies one that is shared.
        }
    }
}

/// Keys that were patched since they were weighed: no part of the state.
#[derive(Clone, Debug, Default)]
pub(super) struct Unweighed {
    pub(super) keys: BTreeSet<Bytes>,
    bytes: usize,
}

impl Unweighed {
    pub(super) fn is_much(&self) -> bool {
        self.bytes > MOST
    }

    fn add(&mut self, key: &[u8], size: usize) {
        if !self.keys.contains(key) {
            self.keys.insert(Bytes::from(key));
            self.bytes += EACH + key.len() + size;
        }
    }

    /// By how much `entry` outweighs what is kept for `key`, which it was or is.
    pub(super) fn owed(&self, key: &[u8], entry: &Entry, table: &Store) -> u64 {
        let kept = self.keys.get(key).and_then(|key| table.kept(key));
        kept.map_or(0, |kept| weigh(key, entry, &mut Vec::new()).wrapping_sub(kept.weight))
    }
}

impl Db {
    /// Whether a string of this length is patched. On disk it is written whole anyway.
    pub(crate) fn patches(&self, len: usize) -> bool {
        len >= LONG && !self.misses()
    }

    /// Changes the living string under `key`, which is one that it [patches](Db::patches). Who shares it keeps the old.
    pub(crate) fn patch<'a>(
        &mut self,
        key: &[u8],
        cx: Context,
        pieces: impl Iterator<Item = Piece<'a>> + Clone,
    ) {
        self.keep_places(key, pieces.clone().map(place));
        self.amend(key, cx, |entry| lay(string(entry), pieces));
    }

    /// Changes the expiry of the living string under `key`. False if that is better written anew: nothing was done.
    pub(crate) fn patch_expiry(&mut self, key: &[u8], cx: Context, expiry: Option<u64>) -> bool {
        let len = self.get(key).and_then(|entry| entry.string().ok()).map_or(0, |it| it.len());
        let is_patched =
            len >= LONG_TO_EXPIRE && self.patches(len) && self.edition() >= Edition::Twelfth;
        if is_patched {
            self.keep_places(key, core::iter::empty());
            self.amend(key, cx, |entry| entry.expiry = expiry);
        }
        is_patched
    }

    fn amend(&mut self, key: &[u8], cx: Context, change: impl FnOnce(&mut Entry)) {
        let amended = self.table.change(key, |Kept { entry, .. }| {
            if entry.modified < cx.index {
                // It may be shared, and may be digested after this entry.
                self.work.copy(entry.string().expect("only strings are patched"));
            }
            let before = entry.expiry;
            change(entry);
            entry.modified = cx.index.max(entry.created);
            entry.version += 1;
            (entry.weight(), before, entry.expiry)
        });
        let (size, before, after) = amended.expect("a string in memory");
        self.index(key, before, after);
        self.sum.changes.iter_mut().for_each(|changes| changes.note(key, size));
        self.unweighed.add(key, size);
        self.note(key, Change::Written { new: false, expires: after.is_some() });
    }

    /// Takes patches back. Who follows changes has heard of the key by them.
    pub(super) fn unpatch(&mut self, key: &[u8], overwritten: &Overwritten) {
        assert!(self.unweighed.keys.contains(key), "weighed with a patch that is taken back");
        let expiry = self.table.change(key, |Kept { entry, .. }| {
            let expiry = entry.expiry;
            overwritten.put_back(entry);
            expiry
        });
        let expiry = expiry.expect("it is kept whole before anything else is done to it");
        self.index(key, expiry, overwritten.expiry);
    }

    /// The sum of the entries as they are.
    pub fn true_sum(&self) -> u64 {
        self.unweighed.keys.iter().fold(self.sum.all(), |sum, key| sum.wrapping_add(self.owed(key)))
    }

    /// Brings the weights that are kept, and their sum, up to date: until then each [`Db::sum`] digests the patched.
    /// Not while patches may be taken back.
    pub fn weigh_patched(&mut self) {
        if self.before.is_some() {
            return;
        }
        for key in &self.unweighed.keys {
            let owed = self.owed(key);
            if owed != 0 {
                self.table.change(key, |kept| kept.weight = kept.weight.wrapping_add(owed));
                self.sum.correct(key, owed);
            }
        }
        self.unweighed = Unweighed::default();
    }

    fn owed(&self, key: &[u8]) -> u64 {
        self.table.peek(key).map_or(0, |entry| self.unweighed.owed(key, entry, &self.table))
    }
}
