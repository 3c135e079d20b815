//! A start applies entries as it reads them, so that it holds about as many of them as the node did while it ran.
//!
//! Raft keeps no commit index on disk, so a group notes now and then what it has applied and keeps in memory no more
//! ([`Record::Applied`]). The snapshot, if there is one, and the entries up to a note are as good as a snapshot up to
//! there, and the core is told of one.

use super::sorted::{Found, fill};
use crate::api::Config;
use crate::level;
use crate::machine::Machine;
use crate::message::{GroupId, Record};
use crate::open::Engine;
use crate::state::Node;
use alloc::collections::VecDeque;
use protocol::Effects;
use raft::{Entry, Kind, Mark};
use stdx::{Mutant, NodeId, Planted, Position};

impl Node {
    /// Whether a group notes what it has applied.
    pub(crate) fn notes(&self, id: GroupId) -> bool {
        self.level
            >= if self.on_disk.contains(&id) { level::APPLIED } else { level::APPLIED_IN_MEMORY }
    }

    /// Notes which entries a start need not hold, if that is news. Followers may lack the others.
    pub(crate) fn note_applied(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let notes = self.notes(id) && !self.halted(id);
        let Some(group) = self.groups.get_mut(&id) else { return };
        let base = group.raft.base();
        let (index, term) =
            (base.index, base.term).min((group.machine.applied(), group.applied_term));
        if !notes || group.info.is_witness() || index <= group.noted.max(group.raft.mark().index) {
            return;
        }
        // A start applies what a note names without asking anybody.
        assert!(index <= group.raft.commit_index(), "a note of what is not committed");
        group.noted = index;
        let configuration = Box::new(group.raft.configuration_at(index).clone());
        out.persist(Record::Applied { group: id, mark: Mark { index, term, configuration } });
    }
}

/// One group's log, as far as it is read.
#[derive(Debug, Default)]
pub(super) struct Redo {
    /// Entries that the state lacks, and where their records stand.
    tail: VecDeque<(Position, Entry)>,
    /// Term and vote, and where they stand.
    hard: (Position, u64, Option<NodeId>),
    /// The snapshot or the note that the state has come to.
    noted: Option<(Position, Mark)>,
    /// Bytes of the entries that were applied.
    pub(super) bytes: u64,
}

impl Redo {
    /// As the core would replay it. `applied` is where the state is.
    fn take(&mut self, at: Position, record: raft::Record, applied: u64, config: &Config) {
        match record {
            raft::Record::Hard { term, vote } => self.hard = (at, term, vote),
            raft::Record::Mark { mark, term, vote, keeps_suffix } => {
                self.hard = (at, term, vote);
                if mark.index == applied {
                    self.noted = Some((at, mark));
                }
                self.tail.retain(|_| keeps_suffix);
            }
            raft::Record::Entries { mut entries } => {
                if config.planted.is(Mutant::RedoReplaced) {
                    let last = self.tail.back().map_or(0, |(_, last)| last.index);
                    entries.retain(|entry| entry.index > last);
                }
                let first = entries.first().map_or(u64::MAX, |entry| entry.index);
                self.tail.truncate(self.tail.partition_point(|(_, entry)| entry.index < first));
                let lacked = entries.into_iter().filter(|entry| entry.index > applied);
                self.tail.extend(lacked.map(|entry| (at, entry)));
            }
        }
    }

    /// Whether a state at `applied` is to go on to a note. Not if the entries were written once more behind the note
    /// (`Request::Rewrite`) and are gone before it: a later note takes them then, or the core.
    fn follows(&self, note: &Mark, applied: u64, config: &Config) -> bool {
        let are_here = self.tail.front().is_some_and(|(_, first)| first.index == applied + 1);
        let is_new = note.index > applied;
        is_new && (are_here || config.planted.is(Mutant::RedoBeforeEntries))
    }

    /// What the core starts from.
    pub(super) fn records(self, planted: Planted) -> Vec<(Position, raft::Record)> {
        let (hard_at, term, vote) = self.hard;
        let tail = Vec::from(self.tail);
        let entries = tail.chunk_by(|one, next| one.0 == next.0).map(|record| {
            let entries = record.iter().map(|(_, entry)| entry.clone()).collect();
            (record[0].0, raft::Record::Entries { entries })
        });
        let vote = vote.filter(|_| !planted.is(Mutant::RedoForgetsVote));
        let last = match self.noted {
            Some((at, mark)) => (at, raft::Record::Mark { mark, term, vote, keeps_suffix: true }),
            None => (hard_at, raft::Record::Hard { term, vote }),
        };
        entries.chain([last]).collect()
    }
}

/// Why an entry was not applied.
enum Failed {
    /// The replica is not served.
    Damaged(String),
    /// The node does not start.
    Engine(String),
}

impl Found {
    /// Takes the next record of the log's last reading, when the snapshot is loaded. `share` bytes of the table stay in
    /// memory.
    pub(super) fn redo(
        &mut self,
        (config, share): (&Config, u64),
        (at, record): (Position, Record),
        engine: &mut Engine<'_>,
    ) -> Result<(), String> {
        let (Some(redo), Some(machine), None) = (&mut self.redo, &self.machine, &self.damaged)
        else {
            return Ok(());
        };
        match record {
            Record::Raft { record, .. } => redo.take(at, record, machine.applied(), config),
            Record::Applied { mark, .. } if redo.follows(&mark, machine.applied(), config) => {
                let upto = mark.index;
                redo.noted = Some((at, mark));
                match self.apply(upto, (config, share), engine) {
                    Ok(()) => {}
                    Err(Failed::Damaged(place)) => self.damaged = Some(place),
                    Err(Failed::Engine(error)) => return Err(error),
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn apply(
        &mut self,
        upto: u64,
        (config, share): (&Config, u64),
        engine: &mut Engine<'_>,
    ) -> Result<(), Failed> {
        let Some(Redo { tail, bytes, .. }) = &mut self.redo else { return Ok(()) };
        let Some(machine) = &mut self.machine else { return Ok(()) };
        let id = self.info.group;
        let mut serve = |machine: &mut Machine, limit| {
            let Some(db) = machine.table_mut() else { return Ok(()) };
            fill(db, limit, &mut self.tables, engine).map_err(Failed::Engine)
        };
        for index in machine.applied() + 1..=upto {
            let damaged =
                |why: &str| Failed::Damaged(format!("entry {index} of group {id}: {why}"));
            let next = tail.pop_front_if(|(_, entry)| entry.index == index);
            let (at, entry) = next.ok_or_else(|| damaged("it is missing"))?;
            *bytes += entry.bytes() as u64;
            // The core thinks that it is in a snapshot; the next start needs it again.
            if !config.planted.is(Mutant::ReleaseRedone) {
                self.kept.first = self.kept.first.min(at);
            }
            let Kind::Command(payload) = &entry.kind else {
                machine.skip(index);
                continue;
            };
            let proposal = crate::seal::open(id, payload, config.planted);
            let proposal = proposal.map_err(|broken| damaged(&broken.to_string()))?;
            while let Err(ticket) = machine.prepare_entry(&proposal, tail.iter().map(|(_, it)| it))
            {
                serve(machine, None)?;
                machine.keys_mut().expect("it misses keys").db.loaded(ticket);
            }
            machine.apply(index, &proposal);
            machine.take_news(); // Told in the life that applied it first.
            drop(machine.keys_mut().and_then(|keys| keys.db.take_flushed()));
            serve(machine, Some(share))?;
        }
        Ok(())
    }
}
