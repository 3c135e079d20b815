//! Where the entries of a state are: in memory, or on disk with a part in memory.

use crate::entry::Entry;
use crate::sum::weigh;
use crate::value::Value;
use stdx::Bytes;
use storage::{
    Answer, Ask, CachedTable, Cleared, Forgotten, Lookup, MemoryTable, MissingTable, Needs,
    Scanned, Table, Ticket, Weigh,
};

/// An entry as it is kept in memory.
#[derive(Clone, Debug)]
pub(crate) struct Kept {
    pub(crate) entry: Entry,
    /// Its part of the sum ([`crate::sum`]), so that replacing it needs no look at its value.
    pub(crate) weight: u64,
}

impl Weigh for Kept {
    fn weight(&self) -> usize {
        self.entry.weight()
    }

    fn touch(&self) {
        match &self.entry.value {
            Value::String(bytes) => storage::prefetch_shared(bytes),
            Value::Collection(collection) => storage::prefetch(&**collection),
        }
    }
}

/// The two tables, behind the verbs that commands need.
#[derive(Clone, Debug)]
pub(crate) enum Store {
    /// In production it never misses; the simulator makes it.
    Memory(Box<MissingTable<MemoryTable<Kept>>>),
    /// What is not in memory is loaded before a command is executed.
    Disk(Box<CachedTable<Entry>>),
}

/// What a table had in memory when it was cleared. Each step frees a piece, and gives the entry if it was one.
#[derive(Clone, Debug)]
pub(crate) enum Lost {
    Memory(Cleared<Kept>),
    Disk(Forgotten<Entry>),
}

impl Iterator for Lost {
    type Item = Option<Entry>;

    fn next(&mut self) -> Option<Option<Entry>> {
        match self {
            Lost::Memory(entries) => entries.next().map(|kept| Some(kept?.entry)),
            Lost::Disk(cache) => cache.next(),
        }
    }
}

impl Store {
    pub(crate) fn lookup(&self, key: &[u8]) -> Lookup<&Entry> {
        match self {
            Store::Memory(table) => match table.get(key) {
                Lookup::Ready(kept) => Lookup::Ready(kept.map(|kept| &kept.entry)),
                Lookup::Missing(ticket) => Lookup::Missing(ticket),
            },
            Store::Disk(table) => table.get(key),
        }
    }

    /// What stands under a key. On disk it was loaded; in memory nothing is ever missing.
    pub(crate) fn peek(&self, key: &[u8]) -> Option<&Entry> {
        match self {
            Store::Memory(table) => table.inner().get(key).ready().map(|kept| &kept.entry),
            Store::Disk(table) => table.get(key).ready(),
        }
    }

    /// The same with its weight, of a table in memory.
    pub(crate) fn kept(&self, key: &[u8]) -> Option<&Kept> {
        let Store::Memory(table) = self else { return None };
        table.inner().get(key).ready()
    }

    /// These keys will be looked up soon: a hint.
    pub(crate) fn touch<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) {
        if let Store::Memory(table) = self {
            table.touch(keys);
        }
    }

    pub(crate) fn insert(&mut self, key: &[u8], kept: Kept) -> Option<Kept> {
        match self {
            Store::Memory(table) => table.insert(key, kept),
            Store::Disk(table) => weighed(key, table.insert(Bytes::from(key), kept.entry)),
        }
    }

    /// Changes what is in memory where it stands; `None` if nothing is, or the table is on disk.
    pub(crate) fn change<R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut Kept) -> R,
    ) -> Option<R> {
        match self {
            Store::Memory(table) => table.change(key, change),
            Store::Disk(_) => None,
        }
    }

    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Kept> {
        match self {
            Store::Memory(table) => table.remove(key),
            Store::Disk(table) => weighed(key, table.remove(key)),
        }
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            Store::Memory(table) => table.len(),
            Store::Disk(table) => table.len(),
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Store::Memory(table) => table.bytes(),
            Store::Disk(table) => table.bytes(),
        }
    }

    /// One on disk counts only its cache.
    pub(crate) fn in_memory(&self) -> u64 {
        /// Bytes of a key's place in the table (docs/performance.md, "Memory of a key").
        const PLACE: usize = 128;
        match self {
            Store::Memory(table) => table.bytes() + (PLACE * table.len()) as u64,
            Store::Disk(table) => table.in_memory(),
        }
    }

    pub(crate) fn clear(&mut self) {
        match self {
            Store::Memory(table) => table.clear(),
            Store::Disk(table) => table.clear(),
        }
    }

    pub(crate) fn take_cleared(&mut self) -> Option<Lost> {
        match self {
            Store::Memory(table) => table.inner_mut().take_cleared().map(Lost::Memory),
            Store::Disk(table) => table.take_forgotten().map(Lost::Disk),
        }
    }

    /// Visits all keys of the lowest hash from `from` on; what is on disk only is shown without its value.
    pub(crate) fn scan(&self, from: u64, each: &mut dyn FnMut(&[u8], &Entry)) -> Scanned {
        match self {
            Store::Memory(table) => match table.scan(from, &mut |key, kept| each(key, &kept.entry))
            {
                0 => Scanned::End,
                next => Scanned::Next(next),
            },
            Store::Disk(table) => table.scan(from, each),
        }
    }

    /// As [`Store::scan`], with all values.
    pub(crate) fn scan_values(&self, from: u64, each: &mut dyn FnMut(&[u8], &Entry)) -> Scanned {
        match self {
            Store::Memory(_) => self.scan(from, each),
            Store::Disk(table) => table.scan_values(from, each),
        }
    }

    /// Whether anything can be missing.
    pub(crate) fn misses(&self) -> bool {
        match self {
            Store::Memory(table) => table.misses(),
            Store::Disk(_) => true,
        }
    }

    /// Whether all of `needs` is in memory; else the ticket of the load to wait for.
    pub(crate) fn want(
        &mut self,
        needs: &Needs,
        ahead: &mut dyn FnMut() -> Vec<Vec<u8>>,
    ) -> Result<(), Ticket> {
        match self {
            Store::Memory(table) => table.want(&needs.keys),
            Store::Disk(table) => table.want(needs, ahead),
        }
    }

    pub(crate) fn loaded(&mut self, ticket: Ticket) {
        if let Store::Memory(table) = self {
            table.loaded(ticket);
        }
    }

    pub(crate) fn answer(&mut self, answer: Answer) -> Option<Ticket> {
        match self {
            Store::Memory(_) => None,
            Store::Disk(table) => table.answer(answer),
        }
    }

    pub(crate) fn take_asks(&mut self) -> Vec<Ask> {
        match self {
            Store::Memory(_) => Vec::new(),
            Store::Disk(table) => table.take_asks(),
        }
    }

    pub(crate) fn thaw(&mut self) {
        match self {
            Store::Memory(table) => table.thaw(),
            Store::Disk(table) => table.thaw(),
        }
    }
}

fn weighed(key: &[u8], entry: Option<Entry>) -> Option<Kept> {
    entry.map(|entry| Kept { weight: weigh(key, &entry, &mut Vec::new()), entry })
}
