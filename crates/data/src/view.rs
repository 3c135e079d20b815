//! What a command may do: the type of its argument says whether it may write.

use crate::db::{Db, Piece, lay};
use crate::entry::{Entry, wrong_type};
use crate::events::Change;
use crate::script::Cache;
use crate::value::{Kind, Value};
use crate::{Context, Unready, Work};
use core::cell::Cell;
use stdx::{Bytes, Edition, Planted};
use storage::Scanned;
use wire::resp::{Args, Reply};

/// KEYS of a table on disk is refused if it holds more keys: all of them would have to be in memory at once.
pub(crate) const KEYS_LIMIT: usize = 100_000;
/// SCAN of a table on disk looks at no more keys at once, whatever COUNT says.
pub(crate) const SCAN_LIMIT: usize = 1_000;

/// The state as a read sees it: due keys are absent, and meeting one is remembered.
#[derive(Debug)]
pub struct View<'a> {
    db: &'a Db,
    cx: Context,
    due: Cell<bool>,
    short: Cell<bool>,
}

impl<'a> View<'a> {
    pub(crate) fn new(db: &'a Db, cx: Context) -> View<'a> {
        View { db, cx, due: Cell::new(false), short: Cell::new(false) }
    }

    /// `reply`, unless it rests on a key's being due, or on less than had to be loaded.
    pub(crate) fn ready(&self, reply: Reply) -> Result<Reply, Unready> {
        if self.fell_short() {
            return Err(Unready::Short);
        }
        if self.due.get() { Err(Unready::Due) } else { Ok(reply) }
    }

    /// Whether a scan met the end of what was loaded: the answer must not be given.
    pub(crate) fn fell_short(&self) -> bool {
        self.short.get()
    }

    /// What the command may know.
    pub fn cx(&self) -> Context {
        self.cx
    }

    /// The bug that a test plants, if any.
    pub(crate) fn planted(&self) -> Planted {
        self.db.sum.planted
    }

    /// The longest string that may be.
    pub fn max_value(&self) -> usize {
        self.db.max_value()
    }

    /// The entry under `key`.
    pub fn get(&self, key: &[u8]) -> Option<&'a Entry> {
        let entry = self.db.get(key)?;
        self.living(entry).then_some(entry)
    }

    /// The string under `key`; an error if something else is there.
    pub fn string(&self, key: &[u8]) -> Result<Option<&'a Bytes>, Reply> {
        self.get(key).map(Entry::string).transpose()
    }

    /// The collection under `key`; an error if something else is there.
    pub fn collection<K: Kind + 'a>(&self, key: &[u8]) -> Result<Option<&'a K>, Reply> {
        self.get(key).map(Entry::collection).transpose()
    }

    /// Stored keys that begin with [`crate::etcd::PREFIX`], due or not, in order from `from` on.
    pub(crate) fn ordered(&self, from: Vec<u8>) -> impl Iterator<Item = &'a Bytes> + use<'a> {
        self.db.ordered.range(Bytes::from(from)..)
    }

    /// See [`Db::share`].
    pub(crate) fn cache(&self) -> Cache {
        self.db.cache.get_or_init(Cache::default).clone()
    }

    /// See [`Db::begin`].
    pub(crate) fn edition(&self) -> Edition {
        self.db.edition()
    }

    /// See [`Db::work`].
    pub(crate) fn work(&self) -> &'a Work {
        self.db.work()
    }

    /// How many keys there are.
    pub fn count(&self) -> usize {
        let due = self.db.due(self.cx.now_ms);
        self.work().passed(due, b"");
        if due > self.db.due(self.cx.committed_ms) {
            self.due.set(true);
        }
        self.db.len() - due
    }

    /// Whether keys with this prefix are known to live elsewhere.
    pub(crate) fn is_foreign(&self, name: &str) -> bool {
        self.db.is_foreign(name)
    }

    /// Whether entries may have to be loaded before they are looked at.
    pub(crate) fn misses(&self) -> bool {
        self.db.misses()
    }

    /// Another read of the same state, as a part of this one; `None` if neither can be answered yet.
    pub(crate) fn run(&self, seed: u64, args: &Args) -> Option<Reply> {
        match crate::read(self.db, Context { seed, ..self.cx }, args) {
            Ok(reply) => return Some(reply),
            Err(Unready::Due) => self.due.set(true),
            Err(Unready::Short) => self.short.set(true),
        }
        None
    }

    /// How many keys are stored, due or not.
    pub(crate) fn stored(&self) -> usize {
        self.db.len()
    }

    /// One step of a scan: all keys of the lowest hash from `from` on, maybe without their values. Answers
    /// the next position, 0 at the end.
    pub fn scan(&self, from: u64, each: &mut dyn FnMut(&[u8], &Entry)) -> u64 {
        self.scan_counting(from, &mut 0, each)
    }

    /// The same; the keys that are `due` are counted.
    pub(crate) fn scan_counting(
        &self,
        from: u64,
        due: &mut usize,
        each: &mut dyn FnMut(&[u8], &Entry),
    ) -> u64 {
        let step = self.db.table.scan(from, &mut |key, entry| {
            self.work().element(key);
            if self.living(entry) {
                each(key, entry);
            } else {
                *due += 1;
            }
        });
        match step {
            Scanned::Next(next) => next,
            Scanned::End => 0,
            Scanned::Unknown => {
                self.short.set(true);
                0
            }
        }
    }

    /// Some living key, or none, without a look at the table.
    ///
    /// # Errors
    /// If only keys that never expire are left.
    pub(crate) fn any_left(&self) -> Result<Option<&[u8]>, ()> {
        match self.db.expiries.last() {
            Some((at, key)) if *at > self.cx.now_ms => Ok(Some(key)),
            last if self.db.expiring() == self.db.len() => {
                self.due.set(self.due.get() || last.is_some_and(|it| it.0 > self.cx.committed_ms));
                Ok(None)
            }
            _ => Err(()),
        }
    }

    fn living(&self, entry: &Entry) -> bool {
        let due = entry.is_due(self.cx.now_ms);
        if due && !entry.is_due(self.cx.committed_ms) {
            self.due.set(true);
        }
        !due
    }
}

/// The state as a write sees and changes it.
#[derive(Debug)]
pub struct Writer<'a> {
    db: &'a mut Db,
    cx: Context,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(db: &'a mut Db, cx: Context) -> Writer<'a> {
        Writer { db, cx }
    }

    /// For a script's savepoint.
    pub(crate) fn db(&mut self) -> &mut Db {
        self.db
    }

    /// The state as it is now.
    pub(crate) fn view(&self) -> View<'_> {
        View::new(self.db, self.cx)
    }

    /// See [`Db::work`].
    pub(crate) fn work(&self) -> &Work {
        self.db.work()
    }

    /// See [`Db::room_for_pending`].
    pub(crate) fn room_for_pending(&self, group: &[u8], consumer: &[u8]) -> usize {
        self.db.room_for_pending(group, consumer)
    }

    /// What the command may know.
    pub fn cx(&self) -> Context {
        self.cx
    }

    /// Whether keys with this prefix are known to live elsewhere.
    pub(crate) fn is_foreign(&self, name: &str) -> bool {
        self.db.is_foreign(name)
    }

    /// Whether entries may have to be loaded before they are looked at.
    pub(crate) fn misses(&self) -> bool {
        self.db.misses()
    }

    /// Another command on the same state, as a part of this one.
    pub(crate) fn run(&mut self, seed: u64, args: &Args) -> Reply {
        crate::execute(self.db, Context { seed, ..self.cx }, args)
    }

    /// The longest string that may be made.
    pub fn max_value(&self) -> usize {
        self.db.max_value()
    }

    /// The bug that a test plants, if any.
    pub(crate) fn planted(&self) -> Planted {
        self.db.sum.planted
    }

    /// The entry under `key`.
    pub fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.db.get(key).filter(|entry| !entry.is_due(self.cx.now_ms))
    }

    /// The collection under `key`; an error if something else is there.
    pub fn collection<K: Kind>(&self, key: &[u8]) -> Result<Option<&K>, Reply> {
        self.get(key).map(Entry::collection).transpose()
    }

    /// Changes the collection under `key`, if there is one. `change` answers whether it wrote, and an error only if it
    /// did not. What is empty afterwards is not kept.
    pub fn change<K: Kind, R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut K) -> Result<(R, bool), Reply>,
    ) -> Result<Option<R>, Reply> {
        self.db.edit(key, self.cx, |value| match value {
            Value::Collection(one) => change(K::of_mut(one).ok_or_else(wrong_type)?),
            Value::String(_) => Err(wrong_type()),
        })
    }

    /// As [`Writer::change`], of an empty collection if there is none.
    pub fn edit<K: Kind, R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut K) -> Result<(R, bool), Reply>,
    ) -> Result<R, Reply> {
        // Whoever is there takes the change, and leaves it if nobody is: the key is looked up once.
        let mut change = Some(change);
        let mut take = || change.take().expect("one collection changes");
        if let Some(result) = self.change(key, |one| take()(one))? {
            return Ok(result);
        }
        let mut new = K::default();
        let (result, _) = take()(&mut new)?;
        let value = new.into_value();
        if !value.is_gone() {
            self.set(key, value, None);
        }
        Ok(result)
    }

    /// Removes `key` if it is due, so that its history ends where its time did.
    pub(crate) fn purge(&mut self, key: &[u8]) {
        // Asked of the index first: it is at hand, and mostly empty.
        if !self.db.any_due(self.cx.now_ms) {
            return;
        }
        if self.db.get(key).is_some_and(|entry| entry.is_due(self.cx.now_ms)) {
            self.db.remove(key);
            self.db.note(key, Change::Expired);
        }
    }

    /// Puts a value under `key`, to last until `expiry`. One in the past removes the key.
    pub fn set(&mut self, key: &[u8], value: Value, expiry: Option<u64>) {
        if expiry.is_some_and(|at| at <= self.cx.now_ms) {
            if self.db.remove(key).is_some() {
                self.db.note(key, Change::Removed);
            }
            return;
        }
        if let Value::String(bytes) = &value {
            self.work().copy(bytes);
        }
        let modified = self.cx.index;
        let (created, version) = match self.get(key) {
            Some(old) => (old.created, old.version + 1),
            None => (modified, 1),
        };
        // A caller that does not count indexes (a test) must not break the history.
        let modified = modified.max(created);
        self.db.insert(key, Entry { value, created, modified, version, expiry });
        self.db.note(key, Change::Written { new: version == 1, expires: expiry.is_some() });
    }

    /// As [`Writer::set`], of the value that is there.
    pub(crate) fn expire(&mut self, key: &[u8], expiry: Option<u64>) {
        let Some(value) = self.get(key).map(|entry| entry.value.clone()) else { return };
        let lives = expiry.is_none_or(|at| at > self.cx.now_ms);
        if !(lives && self.db.patch_expiry(key, self.cx, expiry)) {
            self.set(key, value, expiry);
        }
    }

    /// So much memory may be taken without a long command: as much of what is gone is given back first.
    pub(crate) fn will_take(&mut self, bytes: usize) {
        self.db.remains.keep_up_with(bytes);
    }

    /// As [`Writer::set`], for a value that this command has made element by element.
    pub(crate) fn store(&mut self, key: &[u8], value: Value, expiry: Option<u64>) {
        self.work().elements(value.len());
        self.work().bytes(value.logical_len());
        self.db.remains.make_room(&value);
        self.set(key, value, expiry);
    }

    /// As [`Writer::set`], for a string: its bytes are copied into the memory of the one before it, if they fit.
    pub fn put(&mut self, key: &[u8], bytes: &[u8], expiry: Option<u64>) {
        let lives = expiry.is_none_or(|at| at > self.cx.now_ms);
        if lives && self.db.overwrite(key, bytes, expiry, self.cx) {
            self.work().copy(bytes);
        } else {
            self.set(key, Value::String(Bytes::from(bytes)), expiry);
        }
    }

    /// The bytes of the string under `key`, none if it is absent; an error if something else is there.
    pub(crate) fn bytes(&self, key: &[u8]) -> Result<&[u8], Reply> {
        Ok(self.get(key).map(Entry::string).transpose()?.map_or(&[], |bytes| bytes))
    }

    /// Changes bytes of the string under `key`, after zeros have brought it to `len` bytes; answers its length.
    pub(crate) fn patch<'p>(
        &mut self,
        key: &[u8],
        len: usize,
        pieces: impl Iterator<Item = Piece<'p>> + Clone,
    ) -> Result<usize, Reply> {
        let old = self.bytes(key)?;
        let len = len.max(old.len());
        if len == old.len() && self.db.patches(len) {
            self.db.patch(key, self.cx, pieces);
            return Ok(len);
        }
        let mut bytes = Vec::with_capacity(len);
        bytes.extend_from_slice(old);
        bytes.resize(len, 0);
        lay(&mut bytes, pieces);
        self.put(key, &bytes, self.get(key).and_then(|entry| entry.expiry));
        Ok(len)
    }

    /// Removes `key`; whether it was there. A due key that the command names was purged before it ran.
    pub fn remove(&mut self, key: &[u8]) -> bool {
        let removed = self.db.remove(key);
        assert!(removed.flatten().is_none_or(|expiry| expiry > self.cx.now_ms), "not purged");
        if removed.is_some() {
            self.db.note(key, Change::Removed);
        }
        removed.is_some()
    }

    /// Tells who listens what is not seen from the outside of a value.
    pub(crate) fn say(&mut self, key: &[u8], event: &'static str) {
        self.db.note(key, Change::Said(event));
    }

    /// Removes every key.
    pub fn clear(&mut self) {
        self.db.clear();
        self.db.cleared_by = Some(self.cx.index);
        if let Some(heard) = &mut self.db.heard {
            heard.clear();
        }
    }
}
