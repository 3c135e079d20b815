//! The registers of an owner, and which records they need.
//!
//! A register's newest record says all of it, so nothing older is needed, and what is oldest in the log can be written
//! once more at its end. So it is with the record that says in which epoch the replica is. As long as the log
//! outweighs twice what it keeps, each step that writes does so with two old records: the log stays bounded without
//! snapshots.

use crate::{Abd, Record, Version};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use protocol::{Effects, Mutant, Position};
use stdx::{Bytes, Digest, Litter};

/// A key behind its hash: on the way to it no other key is read.
fn place(key: &Bytes) -> (u64, Bytes) {
    (Digest::of(key), key.clone())
}

#[derive(Clone, Debug)]
struct Held {
    version: Version,
    /// Its newest record.
    at: Position,
    bytes: u64,
}

/// What a record says.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Says {
    /// What this register holds.
    Register(Bytes),
    /// In which epoch the replica is.
    Standing,
}

/// What an owner holds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    registers: BTreeMap<(u64, Bytes), Held>,
    /// The newest record of each kind, with how much had been written before it.
    newest: BTreeMap<Position, (Says, u64)>,
    /// Where it stands in which epoch the replica is, if anywhere, and how long that is.
    standing: Option<(Position, u64)>,
    /// Bytes, of all records and of the newest ones.
    written: u64,
    live: u64,
    released: Position,
    litter: Litter,
}

impl Table {
    pub(crate) fn len(&self) -> usize {
        self.registers.len()
    }

    pub(crate) fn get(&self, key: &Bytes) -> Version {
        self.registers.get(&place(key)).map(|held| held.version.clone()).unwrap_or_default()
    }

    /// What a register holds, and the last record by which it does so in this epoch.
    pub(crate) fn find(&self, key: &Bytes) -> (Version, Option<Position>) {
        let held = self.registers.get(&place(key));
        let rests_on = held.map(|it| it.at).max(self.standing.map(|(at, _)| at));
        (held.map(|it| it.version.clone()).unwrap_or_default(), rests_on)
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&Bytes, &Version)> {
        self.registers.iter().map(|((_, key), held)| (key, &held.version))
    }

    fn add(&mut self, at: Position, bytes: u64, says: Says) {
        let before = self.newest.insert(at, (says, self.written));
        assert!(before.is_none(), "two records at {at:?}");
        self.written += bytes;
        self.live += bytes;
    }

    /// The record at `at` says in which epoch the replica is.
    pub(crate) fn stands(&mut self, at: Position, bytes: u64) {
        self.add(at, bytes, Says::Standing);
        if let Some((before, bytes)) = self.standing.replace((at, bytes)) {
            assert!(before < at, "a record before the last one");
            self.newest.remove(&before);
            self.live -= bytes;
        }
    }

    /// Others keep the registers.
    pub(crate) fn clear(&mut self) {
        let standing = self.standing.and_then(|(at, _)| self.newest.remove_entry(&at));
        self.litter.add(core::mem::replace(&mut self.newest, standing.into_iter().collect()));
        self.litter.add(core::mem::take(&mut self.registers));
        self.live = self.standing.map_or(0, |(_, bytes)| bytes);
    }

    /// Another partition keeps this one.
    pub(crate) fn forget(&mut self, key: &Bytes) {
        if let Some(held) = self.registers.remove(&place(key)) {
            let needed = self.newest.remove(&held.at);
            assert!(needed.is_some(), "a register without a record");
            self.live -= held.bytes;
        }
    }

    /// Registers whose newest records stand at `start` or later, up to about so many bytes; the place after them; and
    /// whether that is all.
    pub(crate) fn since(
        &self,
        start: Position,
        budget: usize,
    ) -> (Vec<(Bytes, Version)>, Position, bool) {
        let (mut found, mut next, mut bytes) = (Vec::new(), start, 0);
        for (at, (says, _)) in self.newest.range(start..) {
            if bytes > budget {
                return (found, next, false);
            }
            next = at.next();
            if let Says::Register(key) = says {
                let held = &self.registers[&place(key)];
                bytes += key.len() + held.version.size();
                found.push((key.clone(), held.version.clone()));
            }
        }
        (found, next, true)
    }

    /// The record at `at` says what a register holds.
    pub(crate) fn wrote(&mut self, at: Position, bytes: u64, key: Bytes, version: Version) {
        let place = place(&key);
        self.add(at, bytes, Says::Register(key));
        if let Some(before) = self.registers.insert(place, Held { version, at, bytes }) {
            assert!(before.at < at, "a record before the last one");
            let needed = self.newest.remove(&before.at);
            assert!(needed.is_some(), "a register without a record");
            self.live -= before.bytes;
        }
        assert!(self.live <= self.written, "more is live than was written");
    }

    /// The oldest record still needed, and what it says.
    fn oldest(&self) -> Option<(Position, &Says)> {
        self.newest.first_key_value().map(|(at, (says, _))| (*at, says))
    }

    /// Bytes of all records so far.
    pub(crate) fn written(&self) -> u64 {
        self.written
    }

    /// Bytes of the log from the first record still needed at `start` or later.
    pub(crate) fn written_from(&self, start: Position) -> u64 {
        self.newest.range(start..).next().map_or(0, |(_, (_, before))| self.written - before)
    }

    /// Whether the log outweighs what it keeps.
    fn is_long(&self, spare: u64) -> bool {
        self.written_from(Position(0)) > 2 * self.live + spare
    }

    pub(crate) fn check(&self) {
        let needed = self.registers.len() + usize::from(self.standing.is_some());
        assert_eq!(self.newest.len(), needed, "each register has one newest record");
        if let Some((at, (Says::Register(key), _))) = self.newest.last_key_value() {
            let held = &self.registers[&place(key)];
            assert_eq!(held.at, *at, "another record is the newest");
            assert!(held.version.tag.count > 0, "it holds what nobody wrote");
        }
    }
}

impl Abd {
    /// What it has given up since the last call: the host frees that when it has time.
    pub fn take_litter(&mut self) -> Litter {
        core::mem::take(&mut self.table.litter)
    }

    /// Nobody needs the replica any more.
    pub fn dissolve(mut self) -> Litter {
        self.table.clear();
        self.table.litter
    }

    /// The oldest record still needed, if there is any.
    pub fn oldest_record(&self) -> Option<Position> {
        self.table.oldest().map(|(at, _)| at)
    }

    /// About how many bytes of the log are still needed.
    pub fn log_weight(&self) -> u64 {
        self.table.live
    }

    /// The registers whose newest records stand at `start` or later, in that order: where, how long, and what they
    /// hold.
    pub fn written_since(
        &self,
        start: Position,
    ) -> impl Iterator<Item = (Position, u64, &Bytes, &Version)> {
        self.table.newest.range(start..).filter_map(|(at, (says, _))| {
            let Says::Register(key) = says else { return None };
            let held = &self.table.registers[&place(key)];
            assert_eq!(held.at, *at, "another record is the newest");
            Some((*at, held.bytes, key, &held.version))
        })
    }

    /// Holds `version`, unless it holds a newer one.
    pub(crate) fn keep(&mut self, key: &Bytes, version: &Version, out: &mut Effects<Abd>) {
        assert!(self.keeps(), "it is given what it need not keep");
        let newer = version.tag > self.table.get(key).tag;
        if newer || self.config.planted.is(Mutant::KeepOlderVersion) {
            self.write(key.clone(), version.clone(), out);
        }
        assert!(self.table.get(key).tag >= version.tag, "it holds less than it was told");
    }

    fn write(&mut self, key: Bytes, version: Version, out: &mut Effects<Abd>) {
        let record = Record::Register { key, version };
        let at = out.persist(record.clone());
        self.wrote(at, record);
    }

    /// After a step that wrote: pays for its records.
    pub(crate) fn shorten(&mut self, out: &mut Effects<Abd>) {
        for _ in 0..2 {
            if self.table.is_long(self.config.spare_log) {
                self.write_oldest(out);
            }
        }
        if let Some(oldest) = self.oldest_record()
            && oldest > self.table.released
        {
            self.table.released = oldest;
            out.release(oldest);
        }
    }

    /// As the host has asked: about a chunk, and nothing twice.
    pub(crate) fn write_some_oldest(&mut self, out: &mut Effects<Abd>) {
        let (end, enough) = (out.reached(), self.table.written + self.config.chunk_bytes as u64);
        while self.oldest_record().is_some_and(|at| at < end) && self.table.written < enough {
            self.write_oldest(out);
        }
    }

    /// Writes what is oldest in the log once more, at its end.
    fn write_oldest(&mut self, out: &mut Effects<Abd>) {
        let Some((at, says)) = self.table.oldest() else { return };
        match says.clone() {
            Says::Register(key) => {
                let version = self.table.get(&key);
                self.write(key, version, out);
            }
            Says::Standing => self.stand(self.standing.clone(), out),
        }
        assert!(self.oldest_record() > Some(at), "what is oldest stays so");
    }
}
