//! A replica of one group: its consensus core, its state, and what waits between the two.

use crate::api::ReplicaStatus;
use crate::backup::BackedUp;
use crate::census::Counted;
use crate::compare::Compared;
use crate::gather::Rounds;
use crate::heat::Heat;
use crate::machine::Machine;
use crate::message::Replica;
use crate::proposal::Body;
use crate::snapshot::{Kept, Line, View};
use crate::spool::Spool;
use crate::staging::Staging;
use alloc::collections::{BTreeSet, VecDeque};
use protocol::{Effects, Protocol};
use raft::{Entry, Raft};
use stdx::{Instant, NodeId, Now, Numbered, Position, WallClock};
use storage::TableId;
use wire::wire_struct;

/// A replica on this node.
#[derive(Clone, Debug)]
pub struct Group {
    /// Which group, which replica of it, and what it serves.
    pub info: Replica,
    /// The consensus core.
    pub raft: Raft,
    /// The state as of `machine.applied()`.
    pub machine: Machine,
    /// The term of the entry at `machine.applied()`.
    pub(crate) applied_term: u64,
    /// Committed, not yet applied.
    pub(crate) queue: Queue,
    /// The load that the first entry of the queue waits for.
    pub(crate) paused: Option<u64>,
    /// Whether the rest of the queue waits for the next turn.
    pub(crate) applying: bool,
    /// The work of its reads since they last waited for that.
    pub(crate) toil: u64,
    /// Whether the word that brings that turn is on its way.
    pub(crate) goes_on: bool,
    /// The indexes of the last entries in a row that only moved the time on.
    pub(crate) ticks: core::ops::Range<u64>,
    /// Reads by number: waiting for confirmation, or for the state to reach their index.
    pub(crate) reads: Numbered<u64, PendingRead>,
    pub(crate) next_context: u64,
    /// Forwarded writes appended in this term and not applied yet: a retry needs no second entry.
    pub(crate) forwarded: BTreeSet<(NodeId, u64, u64)>,
    /// Rounds of writes that are on their way to a majority.
    pub(crate) rounds: Rounds,
    /// The index of a tick that is on its way.
    pub(crate) tick: Option<u64>,
    /// The frozen view, if a snapshot is being written or sent.
    pub(crate) view: Option<Box<View>>,
    /// Who waits for the next.
    pub(crate) line: Line,
    /// The snapshot being received.
    pub(crate) staging: Option<Box<Staging>>,
    /// Entries that have left memory while a follower lacks them.
    pub(crate) spool: Option<Box<Spool>>,
    /// Bytes of entries that were committed since its last grain (`window`).
    pub(crate) loose: u64,
    /// The index of its last note (`recover::redo`).
    pub(crate) noted: u64,
    /// Bytes of entries behind its last snapshot that its start has applied: the core knows nothing of them.
    pub redone: u64,
    /// What its entries since the snapshot have cost beyond their length, in bytes of log that take a start as long.
    pub(crate) effort: u64,
    /// Which records are still needed.
    pub(crate) kept: Kept,
    /// Bytes of entries that followed its last snapshot when that was done.
    pub(crate) meanwhile: usize,
    /// Bytes of entries that it wrote once more when it last kept the node's log long.
    pub(crate) carried: u64,
    /// Whether it holds what the others hold.
    pub(crate) compared: Compared,
    /// Whether a backup was made from here.
    pub(crate) backed_up: BackedUp,
    /// Whether an operator has said that this replica, which leads, is to.
    pub(crate) chosen: bool,
    /// Whether the operator has heard that this replica, a witness, has no room.
    pub told_full: bool,
    /// When it heard of its leader, or became it.
    pub(crate) led_since: Instant,
    /// Since when it has had none, through however many terms.
    pub(crate) orphaned: Option<Instant>,
    /// From when on it may ask the replica to lead that a move leaves the group to.
    pub(crate) asks_heir: Instant,
    /// It takes no snapshot until it has written its own (`Node::sheds_transfers`).
    pub(crate) is_shedding: bool,
    /// How many keys with an expiry the last ticks were to leave, if any were overdue.
    pub(crate) expiring: Option<usize>,
    /// The node that led last and was no witness, as far as this one knows.
    pub(crate) led_last: Option<NodeId>,
    pub(crate) elections: u64,
    pub(crate) snapshots: u64,
    /// What it has in memory, as far as it is counted.
    pub(crate) weight: u64,
    /// What of that is the cache of a table on disk.
    pub(crate) cached: u64,
    /// Its tables that the engine knows.
    pub(crate) tables: BTreeSet<TableId>,
    /// What the node's census has noted of it.
    pub(crate) counted: Counted,
    /// What it is asked, while it is led here.
    pub(crate) heat: Heat,
}

/// Entries in order, and their bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Queue {
    entries: VecDeque<Entry>,
    bytes: usize,
}

impl Queue {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn append(&mut self, later: Queue) {
        self.bytes += later.bytes;
        match self.entries.is_empty() {
            true => self.entries = later.entries,
            false => self.entries.extend(later.entries),
        }
    }

    pub(crate) fn pop_front(&mut self) -> Option<Entry> {
        self.entries.pop_front().inspect(|entry| self.bytes -= entry.bytes())
    }

    pub(crate) fn push_front(&mut self, entry: Entry) {
        self.bytes += entry.bytes();
        self.entries.push_front(entry);
    }

    pub(crate) fn clear(&mut self) {
        *self = Queue::default();
    }
}

impl From<Vec<Entry>> for Queue {
    fn from(entries: Vec<Entry>) -> Queue {
        Queue { bytes: entries.iter().map(Entry::bytes).sum(), entries: entries.into() }
    }
}

impl core::ops::Deref for Queue {
    type Target = VecDeque<Entry>;

    fn deref(&self) -> &VecDeque<Entry> {
        &self.entries
    }
}

/// What the cores emit, one after the other: idle groups hold no buffers for it.
#[derive(Debug)]
pub(crate) struct Scratch<P: Protocol>(pub(crate) Effects<P>);

impl<P: Protocol> Default for Scratch<P> {
    fn default() -> Scratch<P> {
        Scratch(Effects::new(Position(0)))
    }
}

impl<P: Protocol> Clone for Scratch<P> {
    fn clone(&self) -> Scratch<P> {
        Scratch::default() // Empty between steps.
    }
}

/// A read on its way.
#[derive(Clone, Debug)]
pub(crate) struct PendingRead {
    pub(crate) asker: Asker,
    pub(crate) body: Body,
    pub(crate) came: Instant,
    /// The leader's clock when it was first tried: later tries see no more keys due than the first.
    pub(crate) wall: Option<WallClock>,
    /// Its chance, the same at every try.
    pub(crate) seed: Option<u64>,
    /// The load it waits for.
    pub(crate) loading: Option<u64>,
    /// How often it has met the end of what was loaded.
    pub(crate) shortfalls: u8,
    pub(crate) proof: Proof,
}

/// How far a read is from being known to see all that was committed when it came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// The core is asked when the turn ends; a follower's only if the read is to be answered `here`.
    Wanted { here: bool },
    /// The core was asked under this context, after the read had come.
    Asked(u64),
    /// It will, once this index is applied.
    Index(u64),
}

/// Who wants an answer from a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Asker {
    /// The gateway.
    pub node: NodeId,
    /// Its life.
    pub life: u64,
    /// The gateway's name for the request.
    pub number: u64,
}

wire_struct!(Asker { node, life, number });

impl Group {
    /// Whether it has keys, and hears soon of what is written. A learner may have none yet, and does not miss a leader.
    pub(crate) fn keeps_up(&self) -> bool {
        let is_whole = !self.info.is_witness() && !self.is_quarantined() && self.staging.is_none();
        is_whole
            && self.raft.configuration().votes(self.info.replica)
            && self.leader_node().is_some()
    }

    /// A replica from its core and state.
    pub(crate) fn new(info: Replica, raft: Raft, machine: Machine, kept: Kept) -> Group {
        let applied_term = raft.mark().term;
        Group {
            info,
            raft,
            machine,
            applied_term,
            queue: Queue::default(),
            paused: None,
            applying: false,
            toil: 0,
            goes_on: false,
            ticks: 0..0,
            reads: Numbered::default(),
            next_context: 0,
            forwarded: BTreeSet::new(),
            rounds: Rounds::default(),
            tick: None,
            view: None,
            line: Line::default(),
            staging: None,
            spool: None,
            loose: 0,
            noted: 0,
            redone: 0,
            effort: 0,
            kept,
            meanwhile: 0,
            carried: 0,
            compared: Compared::default(),
            backed_up: BackedUp::Never,
            chosen: false,
            told_full: false,
            led_since: Instant::default(),
            orphaned: None,
            asks_heir: Instant::default(),
            is_shedding: false,
            expiring: None,
            led_last: None,
            elections: 0,
            snapshots: 0,
            weight: 0,
            cached: 0,
            tables: BTreeSet::new(),
            counted: Counted::default(),
            heat: Heat::default(),
        }
    }

    /// The oldest record this group still needs.
    pub(crate) fn oldest_record(&self) -> Position {
        self.raft.oldest_record().map_or(self.kept.first, |at| at.min(self.kept.first))
    }

    /// Where a snapshot of its state would end.
    pub(crate) fn applied_mark(&self) -> raft::Mark {
        let index = self.machine.applied();
        let configuration = self.raft.configuration_at(index).clone();
        raft::Mark { index, term: self.applied_term, configuration: Box::new(configuration) }
    }

    /// The node that leads, if known.
    pub fn leader_node(&self) -> Option<NodeId> {
        self.raft.leader().and_then(|replica| self.info.keyspace.node_of(replica))
    }

    /// How many voters this replica has heard from lately, of how many, and how many it needs.
    pub fn quorum(&self, now: Now) -> (usize, usize, usize) {
        let of = self.raft.voters().len();
        (self.raft.quorum_heard(now.mono), of, protocol::quorum::majority(of))
    }

    /// Whether it follows a leader that it hears. It hears nobody else then, and its count says nothing of a quorum.
    pub(crate) fn hears_leader(&self, now: Now) -> bool {
        let itself = usize::from(self.raft.voters().contains(self.info.replica));
        !self.raft.is_leading() && self.raft.quorum_heard(now.mono) > itself
    }

    pub(crate) fn status(&self, now: Now, behind: bool) -> ReplicaStatus {
        ReplicaStatus {
            keyspace: self.info.keyspace.name.clone(),
            term: self.raft.term(),
            leader: self.leader_node(),
            leading: self.raft.is_leading(),
            applied: self.machine.applied(),
            last: self.raft.last_index(),
            keys: self.machine.keys().map_or(0, |keys| keys.db.len() as u64),
            elections: self.elections,
            snapshots: self.snapshots,
            spooled: self.spool.as_ref().map_or(0, |spool| spool.bytes()),
            quarantined: self.is_quarantined(),
            in_doubt: !self.is_fit() && !self.is_quarantined(),
            disputed: self.is_disputed(),
            stalled: self.raft.is_stalled(now.mono),
            behind,
            damaged: None,
            is_leaderless: false,
        }
    }
}
