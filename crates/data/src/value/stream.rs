//! Entries in the order of their ids, and groups of consumers that share them out.
//!
//! | file | what |
//! | --- | --- |
//! | `record` | the records, and which keys they have |
//! | `group` | what groups have read, and who has to acknowledge what |
//!
//! All of it is one tree of records: a snapshot, a digest and a copy of a stream need to know nothing of groups, and
//! how many entries, consumers or unacknowledged entries there are follows from places in the tree. A stream without
//! entries is still there, as in Redis: its first record remembers the last id.

mod group;
mod record;

pub(crate) use group::LONGEST_NAME;
pub use record::{Head, Id, Pending, Progress};

use super::run::{self, Element};
use super::tree::{Order, Tree};
use record::{ENTRIES, HEAD};

/// A stream.
#[derive(Clone, Debug)]
pub struct Stream {
    pub(super) records: Tree<2>,
}

impl Default for Stream {
    fn default() -> Stream {
        let mut stream = Stream::bare();
        stream.set_head(Head::default());
        stream
    }
}

/// Fields and their values.
pub(crate) type Fields<'a> = run::Elements<'a, 2>;

fn shown<'a>([key, value]: Element<'a, 2>) -> Option<(Id, Fields<'a>)> {
    let id = key.starts_with(ENTRIES).then(|| Id::ending(key))?;
    Some((id?, run::within(value)))
}

impl Stream {
    /// One to which records are pushed.
    pub(crate) fn bare() -> Stream {
        Stream { records: Tree::new(Order::Bytes) }
    }

    /// How many records stand before this key, and what is under it.
    fn search(&self, key: &[u8]) -> (usize, Option<&[u8]>) {
        let (at, found) = self.records.search(Order::Bytes.place(&[key, b""]), key);
        (at, found.map(|[_, value]| value))
    }

    fn put(&mut self, key: &[u8], value: &[u8]) {
        match self.search(key) {
            (at, Some(_)) => self.records.replace(at, &[key, value]),
            (at, None) => self.records.insert(at, &[key, value]),
        }
    }

    /// Removes a record; whether it was there.
    fn take(&mut self, key: &[u8]) -> bool {
        let (at, found) = self.search(key);
        let found = found.is_some();
        if found {
            self.records.remove(at, at + 1, |_| ());
        }
        found
    }

    /// What it remembers beside its entries.
    pub fn head(&self) -> Head {
        self.search(HEAD).1.and_then(|value| wire::decode_all(value).ok()).unwrap_or_default()
    }

    /// Remembers something else.
    pub fn set_head(&mut self, head: Head) {
        self.put(HEAD, &wire::encode(&head));
    }

    /// Where the first entry is.
    fn first(&self) -> usize {
        self.search(ENTRIES).0
    }

    /// How many entries there are.
    pub fn len(&self) -> usize {
        self.records.len() - self.first()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The ids of the first and the last entry.
    pub fn ends(&self) -> Option<(Id, Id)> {
        let first = self.entries(Id::default()).next()?;
        let last = self.entries_back(Id::MAX).next()?;
        Some((first.0, last.0))
    }

    /// Whether there is such an entry.
    pub fn contains(&self, id: Id) -> bool {
        self.search(&record::entry(id)).1.is_some()
    }

    /// How many entries stand before this id.
    pub fn rank(&self, id: Id) -> usize {
        self.search(&record::entry(id)).0 - self.first()
    }

    /// Adds an entry, as XADD does.
    pub fn add<'a>(&mut self, id: Id, fields: impl Iterator<Item = (&'a [u8], &'a [u8])>) {
        let mut value = Vec::new();
        fields.for_each(|(field, one)| run::put(&[field, one], &mut value));
        self.put(&record::entry(id), &value);
        let head = self.head();
        self.set_head(Head { last: head.last.max(id), added: head.added.wrapping_add(1), ..head });
    }

    /// The entries from an id on.
    pub(crate) fn entries(&self, from: Id) -> impl Iterator<Item = (Id, Fields<'_>)> {
        self.records.iter(self.search(&record::entry(from)).0).map_while(shown)
    }

    /// The entries from an id back to the first.
    pub(crate) fn entries_back(&self, from: Id) -> impl Iterator<Item = (Id, Fields<'_>)> {
        let (at, found) = self.search(&record::entry(from));
        self.records.iter_back(at + usize::from(found.is_some())).map_while(shown)
    }

    /// Removes an entry, as XDEL does; whether it was there.
    pub fn delete(&mut self, id: Id) -> bool {
        let found = self.take(&record::entry(id));
        let head = self.head();
        if found && id > head.deleted {
            self.set_head(Head { deleted: id, ..head });
        }
        found
    }

    /// Removes so many of the first entries.
    pub fn trim(&mut self, count: usize) {
        let first = self.first();
        self.records.remove(first, first + count.min(self.len()), |_| ());
    }

    /// How many records there are: what its parts are counted in.
    pub(crate) fn records_len(&self) -> usize {
        self.records.len()
    }

    /// The records from `at` on.
    pub(crate) fn records(&self, at: usize) -> impl Iterator<Item = Element<'_, 2>> {
        self.records.iter(at)
    }

    /// How many bytes they take.
    pub(crate) fn bytes_len(&self) -> usize {
        self.records.bytes_len()
    }

    /// The same for the same records.
    pub(crate) fn sum(&self) -> u64 {
        self.records.sum()
    }

    pub(crate) fn into_tree(self) -> Tree<2> {
        self.records
    }

    /// Adds a record from elsewhere behind all others; false if it does not belong there.
    pub(crate) fn push(&mut self, element: &Element<'_, 2>) -> bool {
        let last = self.records.len().checked_sub(1).map(|last| self.records.get(last)[0]);
        let fits = record::belongs(last, element[0], element[1]);
        if fits {
            self.records.push(element);
        }
        fits
    }

    /// Whether records that each stand in their place make a stream: it has a head, and no entry beyond its last id.
    pub(crate) fn is_sound(&self) -> bool {
        self.records.get(0)[0] == HEAD
            && self.ends().is_none_or(|(_, newest)| newest <= self.head().last)
            && self.groups().iter().all(|(name, _)| self.is_sound_group(name))
    }

    /// Asserts that it is what it says.
    pub(crate) fn check(&self) {
        self.records.check();
        let mut last = None;
        for [key, value] in self.records(0) {
            assert!(record::belongs(last, key, value), "a record out of place: {key:?}");
            last = Some(key);
        }
        assert!(self.is_sound(), "records of a stream that do not agree: {self:?}");
    }
}
