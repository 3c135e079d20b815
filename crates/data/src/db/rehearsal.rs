//! Changes that are taken back: a leader finds out what scripts do, on its own state, before anything is committed.
//!
//! What a key held is kept at its first change. That costs no copy: versions of a value share what they have in common.

use super::Db;
use crate::changes::Changes;
use crate::entry::Entry;
use crate::events::Heard;
use alloc::collections::BTreeMap;
use stdx::Bytes;

/// What a state was before its rehearsal.
#[derive(Clone, Debug)]
pub(super) struct Before {
    entries: BTreeMap<Bytes, Option<Entry>>,
    removals: Vec<u64>,
    max_value: usize,
    sum: u64,
    /// Those who follow changes hear of none that is only rehearsed.
    followers: (Option<Box<Heard>>, Option<Box<Changes>>),
    /// All keys were to be removed. That could not be taken back, and was not done.
    pub(super) spoilt: bool,
}

impl Db {
    /// What commands and expiry change from now on is undone by [`Db::take_back`]. Only where nothing
    /// [misses](Db::misses).
    pub fn rehearse(&mut self) {
        assert!(self.before.is_none() && !self.misses(), "one rehearsal at a time, in memory");
        self.weigh_patched();
        self.before = Some(Box::new(Before {
            entries: BTreeMap::new(),
            removals: self.removals.clone(),
            max_value: self.max_value,
            sum: self.sum.all(),
            followers: (self.heard.take(), self.sum.changes.take()),
            spoilt: false,
        }));
    }

    /// Whether the rehearsal has left out a change: the state is not what the same commands would really make of it.
    pub fn is_spoilt(&self) -> bool {
        self.before.as_ref().is_some_and(|before| before.spoilt)
    }

    /// Ends the rehearsal: the state is what it was.
    pub fn take_back(&mut self) {
        let before = *self.before.take().expect("a rehearsal is under way");
        for (key, entry) in before.entries {
            match entry {
                Some(entry) => self.insert(&key, entry),
                None => _ = self.remove(&key),
            }
        }
        (self.removals, self.max_value) = (before.removals, before.max_value);
        (self.heard, self.sum.changes) = before.followers;
        self.cleared_by = None;
        assert_eq!(self.sum.all(), before.sum, "a rehearsal has left a trace");
    }

    /// What is under `key` is about to change.
    #[inline]
    pub(super) fn keep(&mut self, key: &[u8]) {
        if self.before.is_some() {
            self.keep_once(key);
        }
    }

    #[cold]
    fn keep_once(&mut self, key: &[u8]) {
        if let Some(before) = &mut self.before
            && !before.entries.contains_key(key)
        {
            before.entries.insert(Bytes::from(key), self.table.peek(key).cloned());
        }
    }
}
