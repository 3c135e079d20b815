//! All that any log holds of one group. Term and index name an entry and everything before it (Log Matching, section
//! 5.3 of the Raft paper), so it does not matter who held it: one log fills the holes of another, and that of a witness
//! goes on from the snapshot of a full replica.

use super::Loss;
use crate::backup::Logged;
use crate::machine::Machine;
use crate::replay::{Replay, ReplayError};
use alloc::collections::{BTreeMap, BTreeSet};
use data::Db;
use protocol::quorum;
use raft::Configuration;
use stdx::{Bytes, Mutant, NodeId, NodeSet, Planted, Position};

/// Names an entry; the greater is the more up to date (section 5.4.1). The default stands before the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id {
    pub(super) term: u64,
    pub(super) index: u64,
}

/// A whole snapshot; the default is the state before the first entry.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    pub(super) last: Id,
    /// Without their seals.
    pub(super) chunks: Vec<Bytes>,
}

/// A replica whose last entry was heard of: it would vote for a log that has the newest of all.
#[derive(Debug)]
pub(super) struct Voter {
    pub(super) replica: NodeId,
    /// By the log of this node, which ends there.
    pub(super) node: NodeId,
    pub(super) end: Position,
}

#[derive(Debug, Default)]
pub(super) struct Pool {
    /// The newest. It is committed, so no log that passes it by counts.
    snapshot: Snapshot,
    /// Those of later indexes, overwritten ones too, with their commands.
    entries: BTreeMap<Id, Option<Bytes>>,
    /// For the first entry of a term the one before it, if some log has shown both.
    seams: BTreeMap<Id, Id>,
    /// The greatest that was heard of.
    newest: Id,
    /// The highest index that is known to be committed.
    committed: u64,
    /// The greatest with which a log ends that is not damaged behind it.
    sound_end: Id,
    /// The members as of these entries.
    configurations: BTreeMap<Id, Configuration>,
    voters: Vec<Voter>,
}

impl Pool {
    /// There was such an entry; right after `before`, if that is known.
    pub(super) fn hear_of(&mut self, id: Id, before: Option<Id>) {
        self.newest = self.newest.max(id);
        self.seams.extend(before.filter(|it| it.term != id.term).map(|before| (id, before)));
    }

    pub(super) fn hear_committed(&mut self, index: u64) {
        self.committed = self.committed.max(index);
    }

    pub(super) fn hear_sound_end(&mut self, last: Id) {
        self.sound_end = self.sound_end.max(last);
    }

    pub(super) fn hear_members(&mut self, id: Id, members: Configuration) {
        self.configurations.insert(id, members);
    }

    pub(super) fn add_voter(&mut self, voter: Voter, founders: NodeSet) {
        self.voters.push(voter);
        self.hear_members(Id::default(), Configuration::of(founders));
    }

    pub(super) fn add_entry(&mut self, id: Id, command: Option<Bytes>) {
        if id.index > self.snapshot.last.index {
            self.entries.insert(id, command);
        }
    }

    /// Of two at one index the later counts, as at a start: the replica was rebuilt.
    pub(super) fn add_snapshot(&mut self, snapshot: Snapshot) {
        if snapshot.last.index >= self.snapshot.last.index {
            self.entries.retain(|id, _| id.index > snapshot.last.index);
            self.snapshot = snapshot;
        }
    }

    /// At a seam that is not known it is one that never was.
    fn before(&self, id: Id) -> Id {
        self.seams.get(&id).copied().unwrap_or(Id { index: id.index - 1, ..id })
    }

    /// The entries from the snapshot to the most up-to-date one that they lead to, the last one first.
    pub(super) fn chain(&self, planted: Planted) -> Vec<Id> {
        let mut reached = BTreeSet::from([self.snapshot.last]);
        for id in self.entries.keys() {
            if reached.contains(&self.before(*id)) {
                reached.insert(*id);
            }
        }
        let by_length = planted.is(Mutant::SalvageLongest);
        let last =
            if by_length { reached.iter().max_by_key(|id| id.index) } else { reached.last() };
        let is_entry = |id: &Id| *id != self.snapshot.last;
        let back = |id: &Id| Some(self.before(*id)).filter(is_entry);
        core::iter::successors(last.copied().filter(is_entry), back).collect()
    }

    /// The state up to the index `upto` at most. `db` is empty; `first` makes the state before any entry.
    pub(super) fn replay(
        &self,
        chain: &[Id],
        (db, first): (Db, impl FnOnce(Db) -> Machine),
        upto: u64,
    ) -> Result<Replay, ReplayError> {
        let Snapshot { last, chunks } = &self.snapshot;
        let machine = match chunks.first() {
            Some(header) => Machine::stage(header, db, Planted::NONE)?,
            None => first(db),
        };
        let mut state = Replay { machine, term: last.term };
        chunks.iter().skip(1).try_for_each(|chunk| state.load(chunk))?;
        for id in chain.iter().rev().take_while(|id| id.index <= upto) {
            state.play(Logged {
                index: id.index,
                term: id.term,
                payload: self.entries[id].clone(),
            })?;
        }
        Ok(state)
    }

    /// Whether nothing can have been committed without one of the voters that `count`. The newest members of the chain
    /// decide, as in an election. Each half is asked for: a joint configuration need not be committed, and then the old
    /// half has gone on alone.
    pub(super) fn meets_every_majority(
        &self,
        chain: &[Id],
        counts: impl Fn(&Voter) -> bool,
        planted: Planted,
    ) -> bool {
        let chain = if planted.is(Mutant::SalvageOldMembers) { &[] } else { chain };
        let mut ids = chain.iter().chain([&self.snapshot.last]);
        let Some(members) = ids.find_map(|id| self.configurations.get(id)) else { return false };
        let is_unheard =
            |id: &NodeId| !self.voters.iter().any(|it| it.replica == *id && counts(it));
        let unheard: NodeSet = members.electors().iter().filter(is_unheard).collect();
        let halves = [&members.voters, &members.outgoing];
        members.is_valid() && !halves.iter().any(|half| quorum::reached(half, &unheard))
    }

    /// What is known to lie beyond the chain.
    pub(super) fn loss(&self, chain: &[Id]) -> Option<Loss> {
        let last = *chain.first().unwrap_or(&self.snapshot.last);
        if last == Id::default() {
            Some(Loss::All)
        } else if self.newest > last || self.committed > last.index {
            Some(Loss::Before(self.newest.index.max(self.committed)))
        } else {
            (self.sound_end < last).then_some(Loss::End)
        }
    }
}
