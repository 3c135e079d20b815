//! What a core and its host say to each other.

#[cfg(doc)]
use crate::Message;
use crate::{Entry, LogId, Mark};
use alloc::vec::Vec;
use protocol::{NodeId, NodeSet};
use stdx::{Bytes, Duration};

/// From the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Append commands, an entry each: one record and one message to each follower carry them all. Answered by
    /// [`Output::Appended`] or [`Output::Refused`] in the same step.
    Propose {
        /// The host's name for them.
        context: u64,
        /// The commands, in order; at least one.
        payloads: Vec<Bytes>,
    },
    /// A linearizable read (section 6.4). Answered by [`Output::ReadReady`] or [`Output::ReadRefused`].
    Read {
        /// The host's name for it.
        context: u64,
    },
    /// As [`Request::Read`], but a follower asks its leader and answers the read here.
    ReadHere {
        /// The host's name for it.
        context: u64,
    },
    /// As [`Request::ReadHere`], only to learn the index: nothing is served, so a witness that follows may ask too.
    AskCommit {
        /// The host's name for it.
        context: u64,
    },
    /// The host has a snapshot of the applied state up to `mark`, whose records precede in the log whatever
    /// is persisted from now on. Entries up to it are dropped.
    Compact {
        /// Where it reaches.
        mark: Mark,
    },
    /// Persists term, vote and the entries after `after` once more, so that their older records may go with the next
    /// snapshot: entries that are never committed would keep them for ever, and with them a log that groups share.
    Rewrite {
        /// Where the host's state is. The entries after it must be in memory.
        after: u64,
    },
    /// The answer to [`Output::NeedChunk`].
    Chunk {
        /// As asked.
        to: NodeId,
        /// As asked.
        transfer: u64,
        /// What the whole snapshot reaches up to; the same for all chunks of a transfer.
        mark: Mark,
        /// As asked.
        seq: u64,
        /// The chunk, bounded by the host.
        bytes: Bytes,
        /// Whether it is the last.
        last: bool,
    },
    /// The answer to [`Output::NeedEntries`], which is owed unless [`Request::Unspool`] takes them away.
    Entries {
        /// As asked.
        to: NodeId,
        /// The entry before the first one asked for.
        prev: LogId,
        /// At least one, and no more than one message should carry.
        entries: Vec<Entry>,
    },
    /// The answer to [`Output::NeedRoom`]: one message may go, of [`crate::Raft::room_needed`] bytes.
    Room {
        /// As asked.
        to: NodeId,
    },
    /// Entries have grown old: they have the second hold of [`crate::Raft::set_hold`], and wait for no follower that is
    /// silent. A quiet group stays so.
    Age {
        /// The last of them. Later ones that are old already stay so.
        upto: u64,
    },
    /// The host's spool has no room: it has forgotten its oldest entries.
    Unspool {
        /// The last of them.
        upto: u64,
    },
    /// The host has staged the whole snapshot received; its records precede in the log whatever is persisted
    /// from now on. Answered by [`Output::Install`] or [`Output::Discard`] in the same step.
    Installed {
        /// Where it reaches.
        mark: Mark,
    },
    /// A heartbeat is due, and all hosts of the group that are heard understand [`Message::Quiet`]: a leader without
    /// anything to do says that instead.
    GoQuiet {
        /// Members whose nodes nobody hears; one that another hears would stand, and might win. The host owes a
        /// [`Request::PeerUp`] for each when it is heard again.
        without: NodeSet,
    },
    /// The peer's node has been silent for the shortest election timeout, or was started again. A leader is owed a
    /// [`Request::PeerUp`] after it.
    PeerDown {
        /// The peer.
        peer: NodeId,
    },
    /// The peer's node is heard again, or was started again.
    PeerUp {
        /// The peer.
        peer: NodeId,
    },
    /// What the host has asked of the leader for a client was not answered: a quiet follower has a deadline again.
    /// A crowded leader may answer a read and rest on: [`Request::AskCommit`] has it speak.
    Unanswered,
    /// A deadline is due, and what these members have to say may be late for a known reason. They are not given up
    /// yet, nor sent again what they may not have read; for eight times the `lag` at most.
    Excuse {
        /// Their nodes are heard, but cannot keep up; or this one cannot. If nobody leads, also those that are silent.
        peers: NodeSet,
        /// How long a round trip to them may take. It counts as one election timeout at least, and eight at most.
        lag: Duration,
    },
    /// Make these the members: any number of changes in one step (section 4.3). Answered by [`Output::Appended`] of
    /// the entry that begins it, or [`Output::ChangeRefused`], in the same step. It is done when a configuration that
    /// is not joint is committed; whoever leads goes on with it.
    Change {
        /// The host's name for it.
        context: u64,
        /// Who shall vote. Those that do not yet must be learners that have caught up.
        voters: NodeSet,
        /// Who shall receive the log without a vote.
        learners: NodeSet,
    },
    /// Hand leadership to a voter (section 3.10). It is over when another leads, or this replica goes on: an election
    /// timeout after the target was told, or after up to three in which it did not get the log.
    /// Until then no proposals are taken.
    Transfer {
        /// Who shall lead.
        to: NodeId,
    },
    /// The same, by a host that hears answers late: a target that was sent the whole log is told at once.
    Abdicate {
        /// Who shall lead.
        to: NodeId,
    },
    /// This replica should not lead: its disk crawls, or fails. Hands over to the best follower if there is one, and
    /// leads no more when that is over in any case. For a while it counts as of no priority.
    StepDown,
    /// The host has lost its connection to a peer: what was in flight to it may be gone.
    Unreachable {
        /// The peer.
        peer: NodeId,
    },
}

/// To the host. All of them leave early: none depends on what this replica has not synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// The proposal has this place in the leader's log. It may still be replaced by another leader's entry:
    /// what counts is which term [`Output::Committed`] shows at `index`.
    Appended {
        /// The host's name for it.
        context: u64,
        /// Its term.
        term: u64,
        /// Its place; that of the first, if it has several commands.
        index: u64,
    },
    /// The proposal was not appended: this replica does not lead, or is handing over.
    Refused {
        /// The host's name for it.
        context: u64,
        /// Who leads, if known, or is about to.
        leader: Option<NodeId>,
    },
    /// The change of members was not begun.
    ChangeRefused {
        /// The host's name for it.
        context: u64,
        /// Why.
        reason: Refusal,
    },
    /// Entries to apply, in order, each index once per life, starting after the snapshot mark.
    Committed {
        /// Never empty.
        entries: Vec<Entry>,
    },
    /// The read may be answered from a state that has applied `index`.
    ReadReady {
        /// The host's name for it.
        context: u64,
        /// What must have been applied.
        index: u64,
    },
    /// The read was not confirmed: this replica does not lead, or has too many reads waiting.
    ReadRefused {
        /// The host's name for it.
        context: u64,
        /// Who leads, if known.
        leader: Option<NodeId>,
    },
    /// The leader needs a chunk of a snapshot for a follower; chunk 0 (of a new transfer) freezes a new view.
    NeedChunk {
        /// The follower.
        to: NodeId,
        /// Names the transfer; an older one for the same follower is over.
        transfer: u64,
        /// Which chunk.
        seq: u64,
    },
    /// The transfer is over, done or given up: the host can drop its frozen view.
    TransferOver {
        /// The follower.
        to: NodeId,
        /// The transfer.
        transfer: u64,
    },
    /// Committed entries leave memory, and a follower lacks them: the host keeps those after [`crate::Raft::spooled`].
    Spool {
        /// The entry before them. Unless it is the last that was spooled, all that was is needless.
        prev: LogId,
        /// Never empty.
        entries: Vec<Entry>,
    },
    /// The leader needs entries of the spool for a follower.
    NeedEntries {
        /// The follower.
        to: NodeId,
        /// The first of them.
        next: u64,
    },
    /// The leader has a message for a follower that is behind, and waits for [`Request::Room`]. Said again until then.
    NeedRoom {
        /// The follower.
        to: NodeId,
        /// Whether it lacks nothing else.
        is_last: bool,
    },
    /// The follower received a chunk, in order; chunk 0 starts over whatever was staged before. After the last
    /// one the host answers [`Request::Installed`].
    Chunk {
        /// The leader.
        from: NodeId,
        /// What the whole snapshot reaches up to.
        mark: Mark,
        /// Counts from 0.
        seq: u64,
        /// The chunk.
        bytes: Bytes,
        /// Whether it is the last.
        last: bool,
    },
    /// The log now starts after `mark`: the host replaces its state by the staged snapshot.
    Install {
        /// Where it reaches.
        mark: Mark,
    },
    /// The staged snapshot came too late, the state is ahead of it: the host drops it.
    Discard {
        /// Where it reaches.
        mark: Mark,
    },
    /// Term, leader or this replica's role changed.
    Leader {
        /// The current term.
        term: u64,
        /// Who leads it, if known.
        leader: Option<NodeId>,
        /// Whether it is this replica.
        leading: bool,
    },
}

/// Why a change of members was not begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// This replica does not lead; who does, if known.
    NotLeading(Option<NodeId>),
    /// It leads, but has not committed an entry of its own term yet: a change that an earlier leader began may be
    /// unknown to it, or may still be replaced.
    TermNotCommitted,
    /// The last change has not ended.
    Underway,
    /// It is handing leadership over.
    HandingOver,
    /// A new voter must be a learner that has caught up (section 4.2.1), and a witness must have: this one has not.
    NotCaughtUp(NodeId),
    /// Half of the new voters or more are not heard, this one among them: nothing would ever be committed again.
    Silent(NodeId),
    /// Without their witness the new voters are no majority that holds what it may have forgotten; or they have two.
    NotStored,
    /// Somebody must vote.
    NoVoters,
    /// A voter and a learner at once.
    VoterAndLearner(NodeId),
    /// The members are these already.
    Unchanged,
}

impl core::fmt::Display for Refusal {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Refusal::NotLeading(Some(leader)) => write!(f, "{leader} leads"),
            Refusal::NotLeading(None) => write!(f, "it does not lead"),
            Refusal::TermNotCommitted => write!(f, "nothing of its term is committed"),
            Refusal::Underway => write!(f, "a change is under way"),
            Refusal::HandingOver => write!(f, "it is handing over"),
            Refusal::NotCaughtUp(id) => write!(f, "{id} is no learner that has caught up"),
            Refusal::Silent(id) => write!(f, "{id} is silent, and so would be the majority"),
            Refusal::NotStored => write!(f, "too few would hold what a witness has forgotten"),
            Refusal::NoVoters => write!(f, "nobody would vote"),
            Refusal::VoterAndLearner(id) => write!(f, "{id} is a voter and a learner"),
            Refusal::Unchanged => write!(f, "the members are these"),
        }
    }
}
