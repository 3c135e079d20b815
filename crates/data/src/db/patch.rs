//! Changing a few bytes of a long string, such as a bitmap, at the cost of those bytes. The string is not copied or
//! digested: its part of the sum stays what it was until somebody needs it.
//!
//! Invariant: the sum is that of the weights that are kept, and each is its entry's unless the key is [`Unweighed`].

use super::Db;
use crate::Context;
use crate::events::Change;
use crate::store::Kept;
use crate::sum::weigh;
use crate::value::Value;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use stdx::Bytes;
use storage::Weigh;

/// A shorter string is as quickly written anew.
const LONG: usize = 256;
/// No entry begins while more bytes are to be digested. Each key counts as [`EACH`] more.
const MOST: usize = 64 << 20;
const EACH: usize = 4 << 10;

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
}

impl Db {
    /// Whether a string of this length is patched. On disk it is written whole anyway.
    pub(crate) fn patches(&self, len: usize) -> bool {
        len >= LONG && !self.misses()
    }

    /// Changes the living string under `key`, which is one that it [patches](Db::patches). Who shares it keeps the old.
    pub(crate) fn patch(&mut self, key: &[u8], cx: Context, change: impl FnOnce(&mut [u8])) {
        self.keep(key);
        let patched = self.table.change(key, |Kept { entry, .. }| {
            let Value::String(bytes) = &mut entry.value else { return None };
            if entry.modified < cx.index {
                self.work.copy(bytes); // It may be shared, and may be digested after this entry.
            }
            change(Rc::make_mut(bytes));
            entry.modified = cx.index.max(entry.created);
            entry.version += 1;
            Some((entry.weight(), entry.expiry.is_some()))
        });
        let (size, expires) = patched.flatten().expect("a string in memory");
        self.sum.changes.iter_mut().for_each(|changes| changes.note(key, size));
        if !self.unweighed.keys.contains(key) {
            self.unweighed.keys.insert(Bytes::from(key));
            self.unweighed.bytes += EACH + key.len() + size;
        }
        self.note(key, Change::Written { new: false, expires });
    }

    /// The sum of the entries as they are.
    pub(super) fn true_sum(&self) -> u64 {
        self.unweighed.keys.iter().fold(self.sum.all(), |sum, key| sum.wrapping_add(self.owed(key)))
    }

    /// Brings the weights that are kept, and their sum, up to date: until then each [`Db::sum`] digests the patched.
    pub fn weigh_patched(&mut self) {
        for key in core::mem::take(&mut self.unweighed).keys {
            let owed = self.owed(&key);
            if owed != 0 {
                self.table.change(&key, |kept| kept.weight = kept.weight.wrapping_add(owed));
                self.sum.correct(&key, owed);
            }
        }
    }

    fn owed(&self, key: &[u8]) -> u64 {
        let Some(Kept { entry, weight }) = self.table.kept(key) else { return 0 };
        weigh(key, entry, &mut Vec::new()).wrapping_sub(*weight)
    }
}
