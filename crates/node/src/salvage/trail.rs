//! The records of one replica, in the order of its node's log. Unlike a start this goes on behind damage, and believes
//! only what is true whatever was lost.

use super::pool::{Id, Pool, Snapshot};
use crate::backup::command;
use crate::machine::Machine;
use crate::message::{GroupId, Record, tag};
use crate::seal::{Chunks, intact};
use alloc::collections::BTreeMap;
use data::Db;
use raft::Entry;
use stdx::{Bytes, Mutant, Planted, WallClock};
use storage::Damage;

pub(super) struct Trail {
    pub(super) group: GroupId,
    /// What is known of the replica's Raft log, by index.
    log: BTreeMap<u64, Id>,
    /// Whether it has no later entries, whatever is damaged or released: a record since has cut off all behind it.
    shows_end: bool,
    staged: Option<Staged>,
    /// Its newest snapshot of a state that no command has touched. All those of a witness look so, and whether this is
    /// one the log may say only later.
    hollow: Option<Snapshot>,
    planted: Planted,
}

/// A snapshot that has no mark yet.
struct Staged {
    index: u64,
    seals: Chunks,
    chunks: Vec<Bytes>,
}

impl Trail {
    pub(super) fn new(group: GroupId, planted: Planted) -> Trail {
        Trail { group, log: BTreeMap::new(), shows_end: false, staged: None, hollow: None, planted }
    }

    /// Records are lost here: they may have overwritten entries. Whether one was a chunk, seals will tell.
    pub(super) fn pass(&mut self, lost: &Damage) {
        if lost.groups.covers(tag(self.group)) && !self.planted.is(Mutant::SalvageAcrossDamage) {
            self.log.clear();
            self.shows_end = false;
            self.staged.take_if(|it| it.seals.are_plain());
        }
    }

    pub(super) fn follow(&mut self, record: Record, pool: &mut Pool) {
        match record {
            Record::Chunk { index, seq, bytes, .. } => {
                pool.hear_committed(index);
                self.chunk((index, seq), &bytes);
            }
            Record::Applied { mark, .. } => pool.hear_committed(mark.index),
            Record::Raft { record: raft::Record::Entries { entries }, .. } => {
                entries.iter().for_each(|entry| self.entry(entry, pool));
            }
            Record::Raft { record: raft::Record::Mark { mark, keeps_suffix, .. }, .. } => {
                let last = Id { term: mark.term, index: mark.index };
                pool.hear_members(last, *mark.configuration);
                self.mark(last, keeps_suffix, pool);
            }
            _ => {}
        }
    }

    fn entry(&mut self, entry: &Entry, pool: &mut Pool) {
        let id = Id { term: entry.term, index: entry.index };
        let before = match id.index {
            0 | 1 => Some(Id::default()),
            index => self.log.get(&(index - 1)).copied(),
        };
        pool.hear_of(id, before);
        self.log.split_off(&id.index);
        self.log.insert(id.index, id);
        self.shows_end = true;
        if let raft::Kind::Config(members) = &entry.kind {
            pool.hear_members(id, members.as_ref().clone());
        }
        let command = command(entry);
        if command.is_none_or(|it| intact(self.group, it, self.planted).is_ok()) {
            pool.add_entry(id, command.cloned());
        }
    }

    fn chunk(&mut self, (index, seq): (u64, u64), bytes: &[u8]) {
        if seq == 0 {
            let seals = Chunks::new(self.group, index, self.planted);
            self.staged = Some(Staged { index, seals, chunks: Vec::new() });
        }
        self.staged = self.staged.take().filter(|it| it.index == index).and_then(|mut it| {
            it.chunks.push(it.seals.open(bytes).ok()?.into());
            Some(it)
        });
    }

    fn mark(&mut self, last: Id, keeps_suffix: bool, pool: &mut Pool) {
        pool.hear_of(last, None);
        self.log = if keeps_suffix { self.log.split_off(&last.index) } else { BTreeMap::new() };
        self.log.insert(last.index, last);
        self.shows_end |= !keeps_suffix;
        if let Some(next) = self.log.get(&(last.index + 1)) {
            pool.hear_of(*next, Some(last));
        }
        let whole = self.staged.take().filter(|it| it.index == last.index && it.seals.complete());
        let Some(Staged { chunks, .. }) = whole else { return };
        let head = Machine::stage(&chunks[0], Db::default(), Planted::NONE);
        let is_hollow = head.is_ok_and(|it| it.time() == WallClock(0));
        if is_hollow && !self.planted.is(Mutant::SalvageWitness) {
            self.hollow = Some(Snapshot { last, chunks });
        } else {
            pool.add_snapshot(Snapshot { last, chunks });
        }
    }

    pub(super) fn shows_end(&self) -> bool {
        self.shows_end
    }

    /// The last entry that is known.
    pub(super) fn last(&self) -> Id {
        self.log.values().next_back().copied().unwrap_or_default()
    }

    /// There are no more records. The replica `is_full` if it surely was no witness.
    pub(super) fn end(self, is_full: bool, pool: &mut Pool) {
        if let Some(snapshot) = self.hollow.filter(|_| is_full) {
            pool.add_snapshot(snapshot);
        }
    }
}
