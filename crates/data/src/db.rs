//! The state of a keyspace's group: entries, and which of them expire when.

use crate::entry::Entry;
use crate::events::{Change, Event, Heard};
use crate::script::Cache;
use crate::snapshot::View;
use crate::store::{Kept, Store};
use crate::sum::Sum;
use crate::value::Remains;
use crate::work::Work;
use core::cell::OnceCell;
use std::collections::BTreeSet;
use stdx::{Bytes, Planted, Prng};
use storage::{
    Answer, Ask, Build, CachedTable, MemoryTable, MissingTable, Scanned, TableId, Ticket, Weigh,
};
use wire::{Wire, WireError};

mod check;
mod digest;
mod edit;
mod expiries;
mod flushed;
mod growth;
mod patch;
mod removals;
mod sizes;
mod swelling;
mod undo;

pub use flushed::Flushed;
pub(crate) use patch::{Piece, lay};
use removals::Removals;
pub use sizes::Burden;
use sizes::Sizes;

/// Redis' `proto-max-bulk-len`.
const DEFAULT_MAX_VALUE: usize = 512 << 20;
/// Marks what [`Db::modified`] says of a key that is not there: no index reaches it.
const ABSENT: u64 = 1 << 62;

/// A key and its entry as a chunk has them.
pub(crate) fn encode(key: &[u8], entry: &Entry, out: &mut Vec<u8>) {
    key.len().encode(out);
    out.extend_from_slice(key);
    entry.encode(out);
}

impl Weigh for Entry {
    const BUILD: Build = Build(Entry::build);

    fn weight(&self) -> usize {
        self.value.bytes_len() + size_of::<Entry>()
    }
}

/// Entries in the order of their keys' hashes, and the index of expiries.
#[derive(Clone, Debug)]
pub struct Db {
    pub(crate) table: Store,
    /// When, and which key: exactly the entries that have an expiry.
    pub(crate) expiries: expiries::Expiries,
    /// The keys that are asked for by ranges ([`Db::is_ordered`]).
    pub(crate) ordered: BTreeSet<Bytes>,
    removals: Removals,
    pub(crate) sum: Sum,
    unweighed: patch::Unweighed,
    audits: Option<Box<digest::Audits>>,
    max_value: usize,
    pub(crate) growth: growth::Growth,
    work: Work,
    pub(crate) sizes: Sizes,
    /// What a snapshot is being read from, beside the table's own view.
    pub(crate) view: View,
    /// What was removed and is being freed.
    pub(crate) remains: Remains,
    /// The indexes as they were when all keys were removed, until somebody takes them.
    flushed: Option<Box<Flushed>>,
    /// Prefixes whose keys live elsewhere, as far as this group was told.
    foreign: BTreeSet<String>,
    /// A value that is being loaded: part by part, until it is whole.
    pub(crate) arriving: Option<Box<(Bytes, Entry)>>,
    /// The entry that removed all keys last. No part of the state: it is asked for within that entry.
    pub(crate) cleared_by: Option<u64>,
    /// What happens to keys, while somebody listens: no part of the state.
    pub(crate) heard: Option<Box<Heard>>,
    /// What a rehearsal or a savepoint goes back to: no part of the state.
    before: Option<Box<undo::Before>>,
    /// Of scripts: no part of the state. It makes its own if it is given none.
    pub(crate) cache: OnceCell<Cache>,
}

impl Default for Db {
    fn default() -> Db {
        Db::new(DEFAULT_MAX_VALUE)
    }
}

impl Db {
    /// An empty state, whose strings never grow beyond `max_value` bytes: the same on every replica, since
    /// APPEND's answer depends on it.
    pub fn new(max_value: usize) -> Db {
        Db::of(Store::Memory(Box::new(MissingTable::never(MemoryTable::default()))), max_value)
    }

    /// As [`Db::new`], with about `part` in `whole` keys not in memory until loaded, for the simulator.
    pub fn missing(max_value: usize, prng: &mut Prng, part: u64, whole: u64) -> Db {
        let table = MissingTable::new(MemoryTable::default(), prng, part, whole);
        Db::of(Store::Memory(Box::new(table)), max_value)
    }

    /// In memory, but commands are refused what they would be with the entries on disk: for a replay of their log.
    pub fn as_if_on_disk() -> Db {
        Db::missing(Db::default().max_value(), &mut Prng::new(0), 1, u64::MAX)
    }

    /// As [`Db::new`], with the entries on disk. An engine must carry out [`Db::take_asks`].
    pub fn on_disk(max_value: usize, id: TableId, planted: Planted) -> Db {
        Db::of(Store::Disk(Box::new(CachedTable::new(id, planted))), max_value)
    }

    fn of(table: Store, max_value: usize) -> Db {
        Db {
            sizes: Sizes::new(table.misses()),
            table,
            expiries: expiries::Expiries::default(),
            ordered: BTreeSet::new(),
            removals: Removals::default(),
            sum: Sum::default(),
            unweighed: patch::Unweighed::default(),
            audits: None,
            max_value,
            growth: growth::Growth::default(),
            work: Work::default(),
            view: View::default(),
            remains: Remains::default(),
            flushed: None,
            foreign: BTreeSet::new(),
            arriving: None,
            cleared_by: None,
            heard: None,
            before: None,
            cache: OnceCell::new(),
        }
    }

    /// The table's name, if it is on disk.
    pub fn table_id(&self) -> Option<TableId> {
        self.disk().map(CachedTable::id)
    }

    fn disk(&self) -> Option<&CachedTable<Entry>> {
        match &self.table {
            Store::Memory(_) => None,
            Store::Disk(table) => Some(table),
        }
    }

    /// What the engine is to do, in this order; nothing if the table is in memory.
    pub fn take_asks(&mut self) -> Vec<Ask> {
        self.table.take_asks()
    }

    /// What the engine answers to [`Db::take_asks`]; the ticket of a load that is done, if it is one.
    pub fn answer(&mut self, answer: Answer) -> Option<u64> {
        let before = self.table.in_memory();
        let ticket = self.table.answer(answer);
        let loaded = self.table.in_memory().saturating_sub(before);
        self.remains.keep_up_with(usize::try_from(loaded).unwrap_or(usize::MAX));
        ticket.map(|Ticket(ticket)| ticket)
    }

    /// The engine has so much to write that commands should wait.
    pub fn is_behind(&self, limit: u64) -> bool {
        self.disk().is_some_and(|table| table.is_behind(limit))
    }

    /// About how many bytes of entries are in memory.
    pub fn in_memory(&self) -> u64 {
        self.table.in_memory() + self.expiry_bytes()
    }

    /// So many of them are the index of expiries, which a table on disk cannot give back.
    pub fn expiry_bytes(&self) -> u64 {
        self.expiries.bytes() as u64
    }

    /// From now on, or no more, it is noted what happens to keys ([`Db::take_events`]).
    pub fn listen(&mut self, wanted: bool) {
        if self.heard.is_some() != wanted {
            self.heard = wanted.then(Box::default);
        }
    }

    /// What has happened to keys since the last call, while somebody listened.
    pub fn take_events(&mut self) -> Vec<Event> {
        self.heard.as_mut().map_or(Vec::new(), |heard| heard.take())
    }

    pub(crate) fn note(&mut self, key: &[u8], change: Change) {
        if let Some(heard) = &mut self.heard {
            heard.note(key, change);
        }
    }

    /// The load of `ticket` is done.
    pub fn loaded(&mut self, ticket: u64) {
        self.table.loaded(Ticket(ticket));
    }

    /// How many keys have an expiry.
    pub fn expiring(&self) -> usize {
        self.expiries.len()
    }

    /// How many keys are stored, due ones included.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether nothing is stored.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Roughly how many bytes a snapshot takes.
    pub fn bytes(&self) -> u64 {
        self.table.bytes()
    }

    /// Sets the longest string that a command may make: for a replica, as the log says.
    pub fn set_max_value(&mut self, max_value: usize) {
        self.max_value = max_value;
    }

    /// Whether keys that begin with `name:` live elsewhere, so that scripts may not touch them.
    pub fn set_foreign(&mut self, name: &str, is: bool) {
        _ = if is { self.foreign.insert(name.into()) } else { self.foreign.remove(name) };
    }

    pub(crate) fn is_foreign(&self, name: &str) -> bool {
        self.foreign.contains(name)
    }

    /// The longest string that a command may make.
    pub fn max_value(&self) -> usize {
        self.max_value
    }

    /// When the next key is due, in milliseconds since 1970.
    pub fn next_expiry(&self) -> Option<u64> {
        self.expiries.first().map(|(at, _)| *at)
    }

    /// How many stored keys are due at `now_ms`.
    pub fn due(&self, now_ms: u64) -> usize {
        self.due_keys(now_ms).count()
    }

    /// The same, but no more than `most` are counted.
    pub fn due_upto(&self, now_ms: u64, most: usize) -> usize {
        self.due_keys(now_ms).take(most).count()
    }

    /// The stored keys that are due at `now_ms`, in the order in which they are removed.
    pub(crate) fn due_keys(&self, now_ms: u64) -> impl Iterator<Item = &Bytes> {
        self.expiries.iter().take_while(move |(at, _)| *at <= now_ms).map(|(_, key)| key)
    }

    /// The log index of the last write to `key`. WATCH compares it. Of a key that is absent at `now_ms`, a number
    /// no index reaches, which changes whenever any key is removed: else a key that came and went between WATCH
    /// and EXEC would look untouched.
    pub fn modified(&self, key: &[u8], now_ms: u64) -> u64 {
        let stored = self.get(key);
        let is_as_removed = stored.is_some() && self.edition() >= stdx::Edition::Fifth;
        let absent = ABSENT | (self.removals.count(key) + u64::from(is_as_removed));
        stored.filter(|entry| !entry.is_due(now_ms)).map_or(absent, |entry| entry.modified)
    }

    /// Whether a key of which [`Db::modified`] has said `seen` was absent all the while, though it says another number
    /// now. That takes a look at some thousand hashes.
    pub fn has_stayed_absent(&self, key: &[u8], seen: u64) -> bool {
        let since =
            seen.checked_sub(ABSENT).and_then(|it| self.removals.count(key).checked_sub(it));
        self.get(key).is_none() && since.is_some_and(|since| self.removals.were_others(key, since))
    }

    /// An entry of this edition is next, and no key has expired for it yet.
    pub fn expect(&mut self, edition: stdx::Edition) {
        if self.before.is_none() {
            self.removals.trim();
        }
        if edition >= stdx::Edition::Tenth {
            self.removals.keep_hashes();
        }
    }

    /// What is known of keys that were removed: part of the replicated state, beside the entries.
    pub fn removals(&self) -> Vec<u64> {
        self.removals.numbers().collect()
    }

    /// Only keys of etcd clients: an ordered map costs more than the rest of a write.
    fn is_ordered(&self, key: &[u8]) -> bool {
        key.starts_with(crate::etcd::PREFIX) && self.disk().is_none()
    }

    fn removed(&mut self, key: &[u8]) {
        if self.is_ordered(key) {
            self.ordered.remove(key);
        }
        self.removals.note(key);
    }

    /// Continues the [`Db::removals`] of a snapshot; those of another version's buckets are refused.
    pub fn set_removals(&mut self, removals: &[u64]) -> Result<(), WireError> {
        self.removals = Removals::of(removals)?;
        Ok(())
    }

    /// Whether any key can be due at `now_ms`.
    pub(crate) fn any_due(&self, now_ms: u64) -> bool {
        self.next_expiry().is_some_and(|at| at <= now_ms)
    }

    /// Removes at most `limit` keys that are due at `now_ms`, in the order of expiry and key; answers how many.
    /// On disk, they are resident ([`Db::needs_of_expiry`]).
    pub fn expire_due(&mut self, now_ms: u64, limit: usize) -> usize {
        self.remains.free();
        for removed in 0..limit {
            let Some(key) = self.expiries.pop_due(now_ms) else { return removed };
            self.keep(&key);
            self.note(&key, Change::Expired);
            if let Some(old) = self.table.remove(&key) {
                self.note_expiry(&key, &old.entry);
                self.sizes.remove(&key, old.entry.value.logical_len());
                self.sum.take(&key, old.weight, false);
                self.remains.take(old.entry.value);
            }
            self.removed(&key);
        }
        limit
    }

    /// Counts keys that start with `prefix`, in steps: how many among about `limit` keys from `cursor` on, and
    /// the cursor of the next step; 0 when there is none. Due keys count: they may still be acknowledged ones.
    /// `None` if too little was loaded.
    pub fn count_prefix(&self, prefix: &[u8], cursor: u64, limit: usize) -> Option<(u64, u64)> {
        let (mut at, mut seen, mut count) = (cursor, 0, 0);
        loop {
            let step = self.table.scan(at, &mut |key, _| {
                seen += 1;
                count += u64::from(key.starts_with(prefix));
            });
            match step {
                Scanned::Next(next) => at = next,
                Scanned::End => return Some((count, 0)),
                Scanned::Unknown => return None,
            }
            if seen >= limit {
                return Some((count, at));
            }
        }
    }

    /// What is stored, due or not.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.table.lookup(key).ready()
    }

    /// These keys will be looked up soon: a hint that changes nothing. What each is and holds lies in three or four
    /// places far from the processor; asked for together, they arrive together.
    pub fn touch<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) {
        self.table.touch(keys);
    }

    pub(crate) fn insert(&mut self, key: &[u8], entry: Entry) {
        assert!(entry.version >= 1, "a stored entry was written at least once");
        assert!(entry.created <= entry.modified, "written before it was created");
        self.keep(key);
        self.note_size(key, &entry);
        self.growth.add(key, &entry.value);
        self.sizes.add(key, entry.value.logical_len());
        let (expiry, weight) = (entry.expiry, self.sum.weigh(key, &entry));
        let old = self.table.insert(key, Kept { entry, weight });
        self.sum.add(key, weight);
        if let Some(old) = &old {
            self.sum.take(key, old.weight, true);
            self.note_size(key, &old.entry);
            self.growth.take(key, &old.entry.value);
            self.sizes.remove(key, old.entry.value.logical_len());
        } else if self.is_ordered(key) {
            self.ordered.insert(Bytes::from(key));
        }
        let before = old.as_ref().and_then(|old| old.entry.expiry);
        self.index(key, before, expiry);
        if let Some(old) = old {
            self.remains.take(old.entry.value);
        }
    }

    /// The expiry of `key` may have changed.
    #[inline]
    fn index(&mut self, key: &[u8], before: Option<u64>, after: Option<u64>) {
        if before == after {
            return;
        }
        if let Some(at) = after {
            self.expiries.insert(at, Bytes::from(key));
        }
        if let Some(at) = before {
            self.expiries.remove(at, key);
        }
    }

    /// Removes a key; answers when it would have expired, if it was there.
    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Option<u64>> {
        self.keep(key);
        let Kept { entry: old, weight } = self.table.remove(key)?;
        self.sum.take(key, weight, false);
        self.note_size(key, &old);
        self.growth.take(key, &old.value);
        self.sizes.remove(key, old.value.logical_len());
        self.removed(key);
        if let Some(at) = old.expiry {
            self.expiries.remove(at, key);
        }
        self.remains.take(old.value);
        Some(old.expiry)
    }

    /// Removes every key. That cannot be taken back.
    pub fn clear(&mut self) {
        if self.spoil_rehearsal() {
            return;
        }
        self.release();
        self.table.clear();
        self.sum.clear();
        self.sizes = Sizes::new(self.misses());
        self.all_removed();
        self.flush_indexes();
        self.arriving = None;
    }

    /// Any key may have been removed.
    pub(crate) fn all_removed(&mut self) {
        self.removals.note_all();
    }

    /// Its scripts share their compiled code with all who have this cache.
    pub fn share(&mut self, cache: &Cache) {
        self.cache = cache.clone().into();
    }

    /// Plants a bug, for tests.
    pub fn plant(&mut self, planted: Planted) {
        self.sum.planted = planted;
    }

    /// Flips a bit of an entry in memory without the sum's knowing, for tests.
    pub fn spoil(&mut self, key: &[u8]) {
        let Some(mut entry) = self.table.peek(key).cloned() else { return };
        entry.version ^= 1 << 20;
        let weight = self.table.kept(key).map_or(0, |kept| kept.weight);
        self.table.insert(key, Kept { entry, weight });
    }

    /// The bug that a test plants, if any.
    pub fn planted(&self) -> Planted {
        self.sum.planted
    }

    /// What is stored under `key`, due or not.
    pub fn entry(&self, key: &[u8]) -> Option<&Entry> {
        self.get(key)
    }

    /// Every stored entry, in the order of the table.
    pub fn each(&self, mut visit: impl FnMut(&[u8], &Entry)) {
        let mut cursor = 0;
        loop {
            match self.table.scan(cursor, &mut visit) {
                Scanned::Next(next) => cursor = next,
                Scanned::End => return,
                Scanned::Unknown => panic!("a look at everything, which is not in memory"),
            }
        }
    }
}
