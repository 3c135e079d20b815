//! The state of a keyspace as of a position of its log, from the pieces of a backup, without a cluster: by the
//! same state machine, so what it becomes is what the replicas were.

use crate::backup::{Logged, logged};
use crate::contract::TableKind;
use crate::machine::{CLOSED, Machine};
use crate::proposal::{Item, Operation, Proposal};
use core::fmt;
use data::Db;
use stdx::{Planted, WallClock};
use wire::WireError;
use wire::resp::Args;

/// How many keys a chunk of a full state holds, if it can be read.
pub fn keys_in(chunk: &[u8]) -> Result<u64, WireError> {
    data::entries(chunk)?.try_fold(0, |count, part| Ok(count + u64::from(!part?.goes_on)))
}

/// What clients have asked for in one entry.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Its position.
    pub index: u64,
    /// The leader's clock then.
    pub time: WallClock,
    /// Of a script, those that it has called, if its leader has run it ahead. They may have failed, or been repeats.
    pub commands: Vec<Args>,
}

/// The entries of a piece of a log that have commands.
pub fn commands_in(piece: &[u8]) -> Result<Vec<Listed>, WireError> {
    let mut all = Vec::new();
    for Logged { index, payload, .. } in logged(piece)? {
        let Some(payload) = payload else { continue };
        let Proposal { stamp: time, body, .. } = wire::decode_all(&payload)?;
        let commands: Vec<Args> = match (&body.operation, body.operation.batch()) {
            (_, Some((items, _))) => items.iter().flat_map(Item::commands).cloned().collect(),
            (Operation::Wait { args, .. }, _) => vec![args.clone()],
            _ => continue,
        };
        all.push(Listed { index, time, commands });
    }
    Ok(all)
}

/// The chunk of a restore that brings no keys.
pub fn no_keys() -> Vec<u8> {
    Db::empty_chunk()
}

/// In memory, and refusing what such a table would.
pub(crate) fn empty_db(table: TableKind) -> Db {
    match table {
        TableKind::Memory => Db::default(),
        TableKind::Disk => Db::as_if_on_disk(),
    }
}

/// A state that grows entry by entry.
#[derive(Clone, Debug)]
pub struct Replay {
    pub(crate) machine: Machine,
    pub(crate) term: u64,
}

/// Why the pieces do not make a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplayError {
    /// A piece cannot be read.
    Unreadable(WireError),
    /// The first piece is not of a keyspace.
    NotAKeyspace,
    /// The keyspace was being restored.
    Partial,
    /// An entry that does not follow the one before.
    Gap {
        /// Where the state is.
        at: u64,
        /// What came.
        found: u64,
    },
}

impl From<WireError> for ReplayError {
    fn from(error: WireError) -> ReplayError {
        ReplayError::Unreadable(error)
    }
}

impl fmt::Display for ReplayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplayError::Unreadable(error) => write!(f, "unreadable: {error}"),
            ReplayError::NotAKeyspace => f.write_str("not the state of a keyspace"),
            ReplayError::Partial => f.write_str("it was being restored: take that backup"),
            ReplayError::Gap { at, found } => {
                write!(f, "entry {found} does not follow entry {at}")
            }
        }
    }
}

impl std::error::Error for ReplayError {}

impl Replay {
    /// From the first piece of a full backup, of a keyspace with such a table.
    pub fn begin(header: &[u8], term: u64, table: TableKind) -> Result<Replay, ReplayError> {
        let machine = Machine::stage(header, empty_db(table), Planted::NONE)?;
        if machine.keys().is_none() {
            return Err(ReplayError::NotAKeyspace);
        }
        Ok(Replay { machine, term })
    }

    /// Adds a later piece of the full backup.
    pub fn load(&mut self, chunk: &[u8]) -> Result<(), ReplayError> {
        Ok(self.machine.load(chunk)?)
    }

    /// Applies the entries of a piece, none later than `upto`.
    pub fn apply(&mut self, piece: &[u8], upto: u64) -> Result<(), ReplayError> {
        for entry in logged(piece)? {
            if self.index() >= upto {
                break;
            }
            self.play(entry)?;
        }
        Ok(())
    }

    /// Applies the next entry.
    pub(crate) fn play(
        &mut self,
        Logged { index, term, payload }: Logged,
    ) -> Result<(), ReplayError> {
        let at = self.index();
        if index != at + 1 || term < self.term {
            return Err(ReplayError::Gap { at, found: index });
        }
        self.term = term;
        match payload {
            None => self.machine.skip(index),
            Some(payload) => {
                let proposal: Proposal = wire::decode_all(&payload)?;
                self.machine.apply(index, &proposal);
            }
        }
        Ok(())
    }

    /// The term of the last entry in the state.
    pub fn term(&self) -> u64 {
        self.term
    }

    /// The last entry in the state.
    pub fn index(&self) -> u64 {
        self.machine.applied()
    }

    /// The group's time.
    pub fn time(&self) -> WallClock {
        self.machine.time()
    }

    /// How many keys there are, due ones included.
    pub fn keys(&self) -> u64 {
        self.machine.keys().map_or(0, |keys| keys.db.len() as u64)
    }

    /// Whether it has only a part of the backup that it was being restored from.
    pub fn is_partial(&self) -> bool {
        self.machine.keys().is_some_and(|keys| keys.is_partial(Planted::NONE))
    }

    /// The epoch of the newest stage of a split, merge or restore that it took part in.
    pub fn closed_since(&self) -> Option<u64> {
        self.machine.keys()?.fences.later(0, CLOSED)
    }

    /// The same as the replicas' at that entry, if their table is in memory.
    pub fn digest(&self) -> u64 {
        self.machine.digest()
    }

    /// The same as the replicas' at that entry, wherever they keep their keys.
    pub fn sum(&self) -> u64 {
        self.machine.sum()
    }

    /// Each key.
    pub fn each(&self, mut visit: impl FnMut(&[u8], &data::Entry)) {
        if let Some(keys) = self.machine.keys() {
            keys.db.each(|key, entry| visit(key, entry));
        }
    }

    /// The state as the pieces of a full backup, of about so many bytes.
    pub fn full(mut self, max_bytes: usize) -> impl Iterator<Item = Vec<u8>> {
        let header = core::iter::once(self.machine.freeze());
        header.chain(core::iter::from_fn(move || self.machine.chunk(max_bytes).ready()))
    }

    /// The state in chunks of about so many bytes, for [`crate::Load::Chunk`]: at least one.
    pub fn chunks(mut self, max_bytes: usize) -> impl Iterator<Item = Vec<u8>> {
        // Amid a restore or a merge, a value may have come in part: that is no key, and no restore ends so.
        self.machine.keys_mut().into_iter().for_each(|keys| keys.db.discard(&[], true));
        self.machine.freeze();
        let mut first = Some(Db::empty_chunk());
        core::iter::from_fn(move || {
            let empty = first.take();
            self.machine.chunk(max_bytes).ready().or(empty)
        })
    }
}
