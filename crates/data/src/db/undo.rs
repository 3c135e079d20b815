//! Changes that are taken back. In a rehearsal a leader finds out what scripts do, on its own state, before anything is
//! committed. Behind a savepoint every replica runs a script or transaction that may have to be ended halfway.
//!
//! What a key held is kept at its first change. Versions of a collection share what they have in common; of a long
//! string that is only patched, the bytes are kept that are written over.
//!
//! Invariant: whether a savepoint holds follows from the contents and the commands, so all replicas go back or none.

use super::Db;
use super::growth::EACH;
use super::patch::Overwritten;
use crate::changes::Changes;
use crate::entry::Entry;
use crate::events::{Heard, Mark};
use crate::value::Value;
use alloc::collections::BTreeMap;
use core::ops::Range;
use stdx::{Bytes, Mutant};

/// A savepoint is given up once its values, but for the longest, have more bytes. None of that may be freed, so a
/// script over all keys would double the memory of every replica, and again at each start.
const SAVED: usize = 256 << 20;

/// What a state was.
#[derive(Clone, Debug)]
pub(super) struct Before {
    entries: BTreeMap<Bytes, Was>,
    removals: super::removals::Mark,
    of: Occasion,
}

/// What a key held.
#[derive(Clone, Debug)]
enum Was {
    Absent,
    Whole(Entry),
    /// What it holds now, but for these bytes.
    Patched(Overwritten),
}

#[derive(Clone, Debug)]
enum Occasion {
    Rehearsal {
        max_value: usize,
        /// What the sum of the kept weights must be afterwards.
        sum: u64,
        /// Those who follow changes hear of none that is only rehearsed.
        followers: (Option<Box<Heard>>, Option<Box<Changes>>),
        /// Something was left out: to remove all keys, or to go back to a savepoint.
        spoilt: bool,
    },
    Savepoint {
        heard: Mark,
        /// Of the entries, and of the longest among them.
        bytes: usize,
        longest: usize,
    },
}

impl Db {
    /// What commands and expiry change from now on is undone by [`Db::take_back`]. Only where nothing
    /// [misses](Db::misses).
    pub fn rehearse(&mut self) {
        assert!(self.before.is_none() && !self.misses(), "one rehearsal at a time, in memory");
        let (max_value, sum) = (self.max_value, self.sum.all());
        let followers = (self.heard.take(), self.sum.changes.take());
        self.remember(Occasion::Rehearsal { max_value, sum, followers, spoilt: false });
    }

    /// Whether the rehearsal has left out a change: the state is not what the same commands would really make of it.
    pub fn is_spoilt(&self) -> bool {
        matches!(self.occasion(), Some(Occasion::Rehearsal { spoilt: true, .. }))
    }

    /// Ends the rehearsal: the state is what it was.
    pub fn take_back(&mut self) {
        let Some(Occasion::Rehearsal { max_value, sum, followers, .. }) = self.restore() else {
            panic!("no rehearsal is under way")
        };
        (self.heard, self.sum.changes) = followers;
        (self.max_value, self.cleared_by) = (max_value, None);
        assert_eq!(self.sum.all(), sum, "a rehearsal has left a trace");
    }

    /// Sets a savepoint, to be [released](Db::release) or [gone back to](Db::roll_back) within the same entry. A
    /// rehearsal sets none: few are needed.
    pub(crate) fn save(&mut self) {
        if !self.is_rehearsed() {
            let heard = self.heard.as_deref().map(Heard::mark).unwrap_or_default();
            self.remember(Occasion::Savepoint { heard, bytes: 0, longest: 0 });
        }
    }

    /// What has changed since the savepoint stays, if there is one.
    pub(crate) fn release(&mut self) {
        let before = self.before.take_if(|it| matches!(it.of, Occasion::Savepoint { .. }));
        for (key, old) in before.into_iter().flat_map(|it| it.entries) {
            if let Was::Whole(Entry { value: old @ Value::Collection(_), .. }) = old {
                self.remains.supersede(old, self.table.peek(&key).map(|new| &new.value));
            }
        }
    }

    /// The state is what it was at the savepoint; false if that was given up. A rehearsal is spoilt instead.
    pub(crate) fn roll_back(&mut self) -> bool {
        if self.is_rehearsed() {
            return self.planted().is(Mutant::BuildOnUndone) || self.spoil_rehearsal();
        }
        let Some(Occasion::Savepoint { heard, .. }) = self.restore() else { return false };
        if !self.planted().is(Mutant::TellWhatIsUndone) {
            self.heard.iter_mut().for_each(|it| it.forget_since(heard));
        }
        true
    }

    /// Whether a rehearsal is under way. It is spoilt then.
    pub(super) fn spoil_rehearsal(&mut self) -> bool {
        if let Some(Before { of: Occasion::Rehearsal { spoilt, .. }, .. }) =
            self.before.as_deref_mut()
        {
            *spoilt = true;
        }
        self.is_rehearsed()
    }

    /// Whether a savepoint holds.
    pub(crate) fn is_saved(&self) -> bool {
        matches!(self.occasion(), Some(Occasion::Savepoint { .. }))
    }

    pub(crate) fn is_rehearsed(&self) -> bool {
        matches!(self.occasion(), Some(Occasion::Rehearsal { .. }))
    }

    fn occasion(&self) -> Option<&Occasion> {
        self.before.as_ref().map(|before| &before.of)
    }

    fn remember(&mut self, of: Occasion) {
        let before = Before { entries: BTreeMap::new(), removals: self.removals.mark(), of };
        assert!(self.before.replace(Box::new(before)).is_none(), "a savepoint was left");
    }

    fn restore(&mut self) -> Option<Occasion> {
        let before = *self.before.take()?;
        // What is undone is freed at once: it took longer to make.
        let remains = core::mem::take(&mut self.remains);
        for (key, was) in before.entries {
            match was {
                Was::Absent => _ = self.remove(&key),
                Was::Whole(entry) => self.insert(&key, entry),
                Was::Patched(overwritten) => self.unpatch(&key, &overwritten),
            }
        }
        self.removals.go_back(before.removals);
        self.remains = remains;
        Some(before.of)
    }

    /// What is under `key` is about to change.
    #[inline]
    pub(super) fn keep(&mut self, key: &[u8]) {
        if self.before.is_some() {
            self.keep_whole(key);
        }
    }

    #[cold]
    fn keep_whole(&mut self, key: &[u8]) {
        let Some(before) = &mut self.before else { return };
        let overwritten = match before.entries.get(key) {
            Some(Was::Absent | Was::Whole(_)) => return,
            Some(Was::Patched(overwritten)) => Some(overwritten),
            None => None,
        };
        let (is_first, mut entry) = (overwritten.is_none(), self.table.peek(key).cloned());
        if let Some(entry) = &mut entry {
            overwritten.iter().for_each(|it| it.put_back(entry));
            if let Occasion::Rehearsal { sum, .. } = &mut before.of {
                // It is weighed when it comes back.
                *sum = sum.wrapping_add(self.unweighed.owed(key, entry, &self.table));
            }
        }
        before.entries.insert(Bytes::from(key), entry.map_or(Was::Absent, Was::Whole));
        if is_first {
            self.count_kept(key);
        }
    }

    /// These places of the string under `key` are about to be written over.
    pub(super) fn keep_places(&mut self, key: &[u8], places: impl Iterator<Item = Range<usize>>) {
        let Some(before) = &mut self.before else { return };
        let entry = self.table.peek(key).expect("a string in memory");
        let is_first = !before.entries.contains_key(key);
        if is_first {
            before.entries.insert(Bytes::from(key), Was::Patched(Overwritten::of(entry)));
        }
        if let Some(Was::Patched(overwritten)) = before.entries.get_mut(key)
            && !overwritten.add(entry, places)
        {
            self.keep_whole(key);
        }
        if is_first {
            self.count_kept(key);
        }
    }

    /// A key counts the same however it is kept: replicas of older binaries keep each whole.
    fn count_kept(&mut self, key: &[u8]) {
        let Some(Before { of: Occasion::Savepoint { bytes, longest, .. }, .. }) =
            self.before.as_deref_mut()
        else {
            return;
        };
        let entry = self.table.peek(key);
        self.work.element(key);
        if let Some(Entry { value: Value::String(string), .. }) = entry {
            self.work.copy(string); // It may be shared now, and digested again if it comes back.
        }
        let len = entry.map_or(0, |it| it.value.logical_len());
        (*bytes, *longest) = (*bytes + EACH + key.len() + len, len.max(*longest));
        if *bytes - *longest > SAVED {
            self.release();
        }
    }
}
