//! What a state has lost all at once. To free two million keys takes as long as an election timeout, so whoever owns
//! the state takes them and frees some at a time. No part of the state.

use super::Db;
use super::expiries::Expiries;
use crate::store::Lost;
use crate::value::Remains;
use alloc::collections::BTreeSet;
use core::mem::take;
use stdx::Bytes;

/// Entries and their indexes that nobody needs.
#[derive(Clone, Debug, Default)]
pub struct Flushed {
    entries: Option<Lost>,
    /// Of those entries, the collections that are being freed.
    values: Remains,
    expiries: Expiries,
    ordered: BTreeSet<Bytes>,
}

impl Flushed {
    /// Frees one piece (an entry, its place in an index, a few elements of a collection); false if none is left.
    pub fn free_one(&mut self) -> bool {
        if self.values.free_one() {
            return true;
        }
        if let Some(piece) = self.entries.as_mut().and_then(Iterator::next) {
            if let Some(entry) = piece {
                self.values.add(entry.value);
            }
            return true;
        }
        self.expiries.pop_due(u64::MAX).is_some() || self.ordered.pop_last().is_some()
    }

    fn indexed(&self) -> usize {
        self.expiries.len() + self.ordered.len()
    }
}

impl Db {
    /// Empties the indexes.
    pub(super) fn flush_indexes(&mut self) {
        let (expiries, ordered) = (take(&mut self.expiries), take(&mut self.ordered));
        let new = Flushed { expiries, ordered, ..Flushed::default() };
        if new.indexed() > self.flushed.as_deref().map_or(0, Flushed::indexed) {
            self.flushed = Some(Box::new(new));
        }
    }

    /// What [`Db::clear`] has left to be freed; entries that a frozen view shows follow when it is thawed. Of two
    /// clearings since the last call, the smaller is freed already.
    pub fn take_flushed(&mut self) -> Option<Flushed> {
        let (entries, indexes) = (self.table.take_cleared(), self.flushed.take());
        (entries.is_some() || indexes.is_some())
            .then(|| Flushed { entries, ..indexes.map_or_else(Flushed::default, |it| *it) })
    }

    /// What is left of removed collections. Each write frees some of that, which keeps writers from outrunning
    /// whoever frees; so this is for now and then.
    pub fn take_remains(&mut self) -> Option<Flushed> {
        let is_any = self.remains.free_one();
        is_any.then(|| Flushed { values: take(&mut self.remains), ..Flushed::default() })
    }

    /// Nobody needs the state any more: all that it holds in memory, to be freed.
    pub fn dissolve(mut self) -> impl Iterator<Item = Flushed> {
        let earlier = self.take_flushed();
        self.thaw();
        let viewed = self.take_flushed();
        self.clear();
        let last =
            Flushed { values: take(&mut self.remains), ..self.take_flushed().unwrap_or_default() };
        [earlier, viewed, Some(last)].into_iter().flatten()
    }
}
