//! Changing a value where it stands.

use super::Db;
use crate::Context;
use crate::entry::Entry;
use crate::events::Change;
use crate::store::Kept;
use crate::value::Value;
use alloc::rc::Rc;
use stdx::{Bytes, Mutant};
use wire::resp::Reply;

impl Db {
    /// Writes a string over the one under `key`, in its memory if it is as long and nobody shares it (a reply, a
    /// frozen view). False if there is none that lives, or none in memory: then nothing was done.
    pub(crate) fn overwrite(
        &mut self,
        key: &[u8],
        bytes: &[u8],
        expiry: Option<u64>,
        cx: Context,
    ) -> bool {
        self.keep(key);
        let (sum, remains, growth) = (&mut self.sum, &mut self.remains, &mut self.growth);
        let written = self.table.change(key, |kept| {
            let Kept { entry, weight } = kept;
            if entry.is_due(cx.now_ms) {
                return None;
            }
            let place = match &mut entry.value {
                Value::String(old) => Rc::get_mut(old).filter(|old| old.len() == bytes.len()),
                Value::Collection(_) => None,
            };
            match place {
                Some(place) => place.copy_from_slice(bytes),
                None => {
                    growth.resize(entry.value.logical_len(), bytes.len());
                    self.sizes.resize(key, entry.value.logical_len(), bytes.len());
                    let new = Value::String(Bytes::from(bytes));
                    remains.take(core::mem::replace(&mut entry.value, new));
                }
            }
            entry.modified = cx.index.max(entry.created);
            entry.version += 1;
            let before = core::mem::replace(&mut entry.expiry, expiry);
            sum.reweigh(key, entry, weight);
            Some(before)
        });
        let Some(before) = written.flatten() else { return false };
        self.index(key, before, expiry);
        self.note(key, Change::Written { new: false, expires: expiry.is_some() });
        true
    }

    /// Changes the collection under `key`; `None` if nothing that lives is there. `change` answers whether it wrote,
    /// and an error only if it did not; what is empty then is removed. Costs what the change costs, whatever else the
    /// collection holds, also while a snapshot reads it.
    pub(crate) fn edit<R>(
        &mut self,
        key: &[u8],
        cx: Context,
        change: impl FnOnce(&mut Value) -> Result<(R, bool), Reply>,
    ) -> Result<Option<R>, Reply> {
        self.keep(key);
        let mut changed = None;
        let write = |entry: &mut Entry| {
            if entry.is_due(cx.now_ms) {
                return false;
            }
            let len = entry.value.len();
            let written = matches!(changed.insert(change(&mut entry.value)), Ok((_, true)));
            self.work.removed(len.saturating_sub(entry.value.len()));
            if written {
                entry.modified = cx.index.max(entry.created);
                entry.version += 1;
            }
            written
        };
        let mut gone = false;
        if self.table_id().is_some() {
            // The copy shares all that is not changed.
            if let Some(mut entry) = self.get(key).cloned() {
                let old = entry.value.is_large().then(|| entry.value.clone());
                let written = write(&mut entry);
                gone = entry.value.is_gone();
                if written && !gone {
                    self.insert(key, entry);
                    let new = self.table.peek(key).map(|new| &new.value);
                    old.into_iter().for_each(|old| self.remains.supersede(old, new));
                }
            }
        } else {
            let (sum, growth) = (&mut self.sum, &mut self.growth);
            self.table.change(key, |Kept { entry, weight }| {
                let before = entry.value.logical_len();
                if write(entry) && !sum.planted.is(Mutant::SumSkipsEdits) {
                    sum.reweigh(key, entry, weight);
                }
                growth.resize(before, entry.value.logical_len());
                self.sizes.resize(key, before, entry.value.logical_len());
                gone = entry.value.is_gone();
            });
        }
        let Some(changed) = changed else { return Ok(None) };
        let (result, written) = changed?;
        if written {
            self.note(key, Change::Written { new: false, expires: false });
        }
        if gone && !self.sum.planted.is(Mutant::KeepEmptyCollection) {
            self.remove(key);
            self.note(key, Change::Removed);
        }
        Ok(Some(result))
    }
}
