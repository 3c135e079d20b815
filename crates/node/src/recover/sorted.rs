//! The records of the log, given to their groups one by one. The log may be larger than memory, so it is read twice:
//! first for its outline, which says what exists; then whole, while tables on disk go to their engine chunk by chunk.
//! And once more, if a keyspace has many entries behind its snapshot (`redo`), and for replicas over quorums.

use super::redo::Redo;
use super::{Cache, empty_db};
use crate::api::Config;
use crate::machine::Machine;
use crate::message::{GroupId, Lost, Record, Replica};
use crate::moves::Moves;
use crate::open::Engine;
use crate::quorum::Quorums;
use crate::snapshot::Kept;
use crate::staging::Staging;
use alloc::collections::{BTreeMap, BTreeSet};
use core::ops::Range;
use data::Db;
use stdx::Position;
use storage::TableId;

/// What says which replicas and snapshots there are; and the first record in any case.
#[derive(Debug, Default)]
pub(crate) struct Outline {
    pub(crate) records: Vec<(Position, Record)>,
    /// Where the newest `Base` and the newest `Moves` stand in it.
    base: Option<usize>,
    moves: Option<usize>,
    /// Where each group's last note stands in the log, and its index.
    pub(crate) notes: BTreeMap<GroupId, (Position, u64)>,
}

impl Outline {
    /// Takes the next record of the log. Each move of a replica has written all the others once more: of such lists
    /// only the newest is kept.
    pub(crate) fn take(&mut self, at: Position, record: Record) {
        let (here, is_first) = (self.records.len(), self.records.is_empty());
        if let Record::Applied { group, mark } = &record {
            self.notes.insert(*group, (at, mark.index));
        }
        let before = match &record {
            Record::Base { .. } => self.base.replace(here),
            Record::Moves(_) => self.moves.replace(here),
            Record::Raft { record: raft::Record::Mark { .. }, .. }
            | Record::Chunk { seq: 0, .. } => None,
            Record::Raft { .. }
            | Record::Chunk { .. }
            | Record::Quorum { .. }
            | Record::Register { .. }
            | Record::Applied { .. }
                if !is_first =>
            {
                return;
            }
            _ => None,
        };
        match before.map(|before| &mut self.records[before].1) {
            Some(Record::Base { replicas, .. }) => *replicas = Vec::new(),
            Some(Record::Moves(moves)) => *moves = Moves::default(),
            _ => {}
        }
        self.records.push((at, record));
    }
}

/// What the log says of one group.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) info: Replica,
    /// Records before this are of a replica that was deleted.
    pub(super) since: Position,
    /// Where the last snapshot with a mark stands, and where the last of all begins: no other is loaded.
    marked: Range<Position>,
    begun: Position,
    /// The index of that mark.
    covered: u64,
    /// Its tables that the engine knows.
    pub(super) tables: BTreeSet<TableId>,
    pub(super) records: Vec<(Position, raft::Record)>,
    pub(super) machine: Option<Machine>,
    /// Whether the entries of its snapshot were not what their sum said.
    pub(super) is_miscopied: bool,
    pub(super) kept: Kept,
    pub(super) staging: Option<Staging>,
    pub(super) damaged: Option<String>,
    /// If its entries are applied as they are read: `records` is not complete then.
    pub(super) redo: Option<Redo>,
}

/// What the records so far say.
#[derive(Debug, Default)]
pub(crate) struct Sorted {
    pub(super) found: BTreeMap<GroupId, Found>,
    /// How many of them have their tables on disk.
    on_disk: usize,
    pub(super) moves: Moves,
    pub(super) base_at: Position,
    pub(super) logged: u64,
    pub(super) orphans: BTreeSet<GroupId>,
    pub(super) quorums: Quorums,
    pub(super) compiled: Cache,
}

impl Sorted {
    /// Before the first record of a log with this outline.
    pub(crate) fn new(outline: &[(Position, Record)]) -> Sorted {
        let (mut found, moves) = named(outline);
        for (at, record) in outline {
            let (Record::Chunk { group, .. } | Record::Raft { group, .. }) = record else {
                continue;
            };
            let Some(found) = found.get_mut(group) else { continue };
            match record {
                Record::Chunk { seq: 0, .. } => found.begun = *at,
                Record::Raft { record: raft::Record::Mark { mark, .. }, .. }
                    if found.since <= *at =>
                {
                    (found.marked, found.covered) = (found.begun..*at, mark.index);
                }
                _ => {}
            }
        }
        let on_disk =
            found.values().filter(|it| it.info.table() == crate::contract::TableKind::Disk).count();
        Sorted { found, on_disk, moves, ..Sorted::default() }
    }

    /// Chooses the groups whose entries are applied as they are read; whether there are any.
    pub(crate) fn plan_redo(
        &mut self,
        config: &Config,
        notes: &BTreeMap<GroupId, (Position, u64)>,
    ) -> bool {
        for (id, (at, index)) in notes {
            let counts = |found: &&mut Found| found.since <= *at && found.covered < *index;
            let Some(found) = self.found.get_mut(id).filter(counts) else { continue };
            found.redo = Some(Redo::default());
            // Until a snapshot replaces it.
            let db = empty_db((config, &self.compiled), &found.info, at.0);
            found.machine = Some(Machine::keyspace(db, config.planted));
        }
        self.found.values().any(|found| found.redo.is_some())
    }

    /// Takes the next record of the reading that [`Sorted::plan_redo`] has called for.
    pub(crate) fn redo(
        &mut self,
        config: &Config,
        (at, record): (Position, Record),
        engine: &mut Engine<'_>,
    ) -> Result<(), String> {
        let (Record::Raft { group, .. } | Record::Applied { group, .. }) = &record else {
            return Ok(());
        };
        let share = self.share(config);
        let found = self.found.get_mut(group).filter(|found| found.since <= at);
        found.map_or(Ok(()), |found| found.redo((config, share), (at, record), engine))
    }

    /// How many bytes each table on disk keeps in memory. With less than it had, a long value that was changed
    /// there would be loaded and written whole for each entry.
    fn share(&self, config: &Config) -> u64 {
        crate::tables::cache_share(config, self.on_disk)
    }

    /// Takes the next record. Without an engine, tables on disk stay in memory until the node's first steps.
    pub(crate) fn take(
        &mut self,
        config: &Config,
        (at, record): (Position, Record),
        engine: Option<&mut Engine<'_>>,
    ) -> Result<(), String> {
        self.logged += crate::identity::weight(&record, config);
        match record {
            Record::Base { lost, .. } => {
                self.base_at = at;
                lost.into_iter().for_each(|lost| mark_lost(&mut self.found, lost));
            }
            // One that is disowned does not come this far.
            Record::Created(_) | Record::Disowned { .. } | Record::Dismissed => {}
            Record::Peer(_) | Record::Noted { .. } | Record::Moves(_) | Record::Cluster(_) => {}
            Record::Applied { .. } | Record::Timeout(_) => {}
            Record::Raft { group, record } => match self.found.get_mut(&group) {
                Some(found) => found.raft_record(at, record, &mut self.logged),
                None => self.orphaned(group),
            },
            Record::Quorum { group, record } => {
                self.over_quorums(config, (at, group), record.size());
            }
            Record::Register { group, record } => {
                self.over_quorums(config, (at, group), record.size());
            }
            Record::Chunk { group, index, seq, bytes } => {
                self.logged += bytes.len() as u64;
                let share = self.share(config);
                let Some(found) = self.found.get_mut(&group) else { return Ok(()) };
                found.chunk((config, &self.compiled), at, (index, seq), &bytes);
                return engine.map_or(Ok(()), |engine| found.spill(share, engine));
            }
        }
        Ok(())
    }

    /// A record of a replica over quorums.
    fn over_quorums(&mut self, config: &Config, (at, group): (Position, GroupId), bytes: u64) {
        self.quorums.mark(at, self.logged, config);
        self.logged += bytes;
        if !self.found.contains_key(&group) {
            self.orphaned(group);
        }
    }

    fn orphaned(&mut self, group: GroupId) {
        if !self.moves.gone.contains_key(&group) {
            self.orphans.insert(group);
        }
    }
}

/// Which replicas exist. This comes first: the newest `Base` stands after records of groups that it names, whose
/// snapshots are older than it is. And what is known of groups that were moved.
fn named(records: &[(Position, Record)]) -> (BTreeMap<GroupId, Found>, Moves) {
    let oldest = records.first().map_or(Position(0), |(at, _)| *at);
    let mut found: BTreeMap<GroupId, Found> = BTreeMap::new();
    let mut moves = Moves::default();
    for (at, record) in records {
        let (named, lost, since) = match record {
            // Not since `oldest`: what is damaged before that may be theirs.
            Record::Base { replicas, lost, .. } => {
                (replicas.as_slice(), lost.as_slice(), Position(0))
            }
            Record::Created(info) => (core::slice::from_ref(&**info), &[][..], *at),
            Record::Moves(newest) => {
                found.retain(|id, found| !newest.is_gone(*id, found.info.replica));
                moves = newest.clone();
                continue;
            }
            _ => continue,
        };
        for info in named.iter().chain(lost.iter().map(|lost| &lost.info)) {
            match found.get_mut(&info.group) {
                Some(known) if known.info.replica == info.replica => known.info = info.clone(),
                _ => {
                    let new = Found { since, ..Found::new(info.clone(), oldest) };
                    found.insert(info.group, new);
                }
            }
        }
    }
    (found, moves)
}

/// A `Base` names a replica that is lost; if it was not deleted since, it stays so.
fn mark_lost(found: &mut BTreeMap<GroupId, Found>, Lost { info, place }: Lost) {
    let held = found.get_mut(&info.group).filter(|held| held.info.replica == info.replica);
    if let Some(found) = held {
        found.damaged = Some(place);
    }
}

impl Found {
    pub(super) fn new(info: Replica, at: Position) -> Found {
        let kept = Kept::new(at, 0);
        let (machine, staging, damaged) = (None, None, None);
        let (since, marked, begun, tables) = (at, at..at, at, BTreeSet::new());
        Found {
            info,
            since,
            marked,
            begun,
            covered: 0,
            tables,
            records: Vec::new(),
            machine,
            is_miscopied: false,
            kept,
            staging,
            damaged,
            redo: None,
        }
    }

    fn raft_record(&mut self, at: Position, record: raft::Record, logged: &mut u64) {
        if at < self.since {
            return;
        }
        if let raft::Record::Entries { entries } = &record {
            *logged += entries.iter().map(|e| e.bytes() as u64).sum::<u64>();
            // The last ones are enough to know where its log ends.
            if self.redo.is_some() {
                self.records.clear();
            }
        }
        if let raft::Record::Mark { mark, .. } = &record {
            match self.staging.take() {
                Some(Staging { loading, first, .. })
                    if loading.index == mark.index && loading.whole() =>
                {
                    self.is_miscopied = loading.machine.excess(loading.promised).is_some();
                    self.machine = Some(loading.machine);
                    self.kept = Kept::new(first, *logged);
                    // An older mark may have outlived the first chunks of its snapshot, which were released.
                    self.damaged = None;
                }
                _ => {
                    let id = self.info.group;
                    let place =
                        format!("group {id}: the snapshot up to {} is not whole", mark.index);
                    self.damaged = Some(place);
                }
            }
        }
        // Else the log could have released it: the last mark has term and vote.
        let is_beyond = matches!(&record, raft::Record::Entries { entries }
            if entries.last().is_some_and(|last| last.index > self.covered));
        if is_beyond || at >= self.marked.end || !self.records.is_empty() {
            self.records.push((at, record));
        }
    }

    /// Where its log ends so far.
    fn reaches(&self) -> u64 {
        let mut marked = 0;
        for (_, record) in self.records.iter().rev() {
            match record {
                raft::Record::Entries { entries } => {
                    return entries.last().map_or(0, |it| it.index).max(marked);
                }
                raft::Record::Mark { mark, keeps_suffix, .. } => {
                    marked = marked.max(mark.index);
                    if !keeps_suffix {
                        break;
                    }
                }
                raft::Record::Hard { .. } => {}
            }
        }
        marked
    }

    fn chunk(
        &mut self,
        (config, compiled): (&Config, &Cache),
        at: Position,
        (index, seq): (u64, u64),
        bytes: &[u8],
    ) {
        if at < self.since || at < self.begun && !self.marked.contains(&at) {
            return;
        }
        if seq == 0 && !self.marked.contains(&at) && self.reaches() >= index {
            self.staging = None; // One of our own that was not finished: a table on disk would be filled twice.
        } else if seq == 0 {
            // Positions name tables, since none is given twice; those made later count from another number.
            let db = empty_db((config, compiled), &self.info, at.0);
            let place = (self.info.group, index);
            self.staging = Staging::begin(place, (at, bytes), db, config.planted).ok();
        } else if let Some(staging) = &mut self.staging
            && (staging.loading.index != index || staging.add(bytes).is_err())
        {
            self.staging = None; // Its mark, if one follows, will find it missing.
        }
    }

    /// Gives the engine what a table on disk has staged beyond about `limit` bytes.
    fn spill(&mut self, limit: u64, engine: &mut Engine<'_>) -> Result<(), String> {
        let staged = self.staging.as_mut().and_then(|it| it.machine_mut().table_mut());
        staged.map_or(Ok(()), |db| fill(db, Some(limit), &mut self.tables, engine))
    }
}

/// Has the engine do all that a table asks, and write what it holds beyond about `limit` bytes. `known` are the tables
/// that the engine has heard of.
pub(super) fn fill(
    db: &mut Db,
    limit: Option<u64>,
    known: &mut BTreeSet<TableId>,
    engine: &mut Engine<'_>,
) -> Result<(), String> {
    loop {
        limit.into_iter().for_each(|limit| db.trim(limit));
        let asks = db.take_asks();
        if asks.is_empty() {
            return Ok(());
        }
        for ask in asks {
            known.insert(ask.table());
            engine(ask)?.and_then(|answer| db.answer(answer));
        }
    }
}
