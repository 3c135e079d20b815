//! What replicas say to each other: one variant per arrow of the paper.

use crate::entry::plain;
use crate::{Entry, LogId, Mark};
use alloc::vec::Vec;
use stdx::Bytes;
use wire::{absent, wire_enum};

/// Between replicas. Every message names the term of its sender; [`Message::PreVote`] the one it would start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Would you vote for me in `term`? Changes nothing at either side (section 9.6).
    PreVote {
        /// The term the sender would start.
        term: u64,
        /// Where its log ends.
        last: LogId,
    },
    /// The answer to a pre-vote.
    PreVoteReply {
        /// The term asked about if granted, else the voter's own.
        term: u64,
        /// Whether it would.
        granted: bool,
    },
    /// RequestVote.
    Vote {
        /// The candidate's term.
        term: u64,
        /// Where its log ends.
        last: LogId,
        /// Whether the leader itself asked it to stand (section 3.10): that it is alive is no reason to refuse.
        transfer: bool,
    },
    /// The answer to RequestVote; a grant is durable.
    VoteReply {
        /// The voter's term.
        term: u64,
        /// Whether it did.
        granted: bool,
    },
    /// AppendEntries with entries, or a probe for where the logs agree.
    Append {
        /// The leader's term.
        term: u64,
        /// The entry before the first one here.
        prev: LogId,
        /// Contiguous from `prev.index + 1`.
        entries: Vec<Entry>,
        /// The leader's commit index.
        commit: u64,
    },
    /// AppendEntries succeeded: the follower's log is durable and equal to the leader's up to `matched`.
    AppendAck {
        /// The follower's term.
        term: u64,
        /// The last index known to be equal and durable.
        matched: u64,
    },
    /// AppendEntries failed: the follower has no entry `prev`.
    AppendReject {
        /// The follower's term; if higher than the leader's, the leader steps down.
        term: u64,
        /// The index of the `prev` that was refused.
        prev: u64,
        /// The first entry of the conflicting term, or with term 0 where the follower's log ends, plus one.
        hint: LogId,
    },
    /// AppendEntries without entries: keeps followers from standing, and asks "am I still the leader?"
    Heartbeat {
        /// The leader's term.
        term: u64,
        /// Its commit index, no further than the receiver is known to match.
        commit: u64,
        /// Counts the leader's rounds, so that reads know which answers count.
        round: u64,
    },
    /// The answer to a heartbeat.
    HeartbeatAck {
        /// The follower's term.
        term: u64,
        /// The round answered.
        round: u64,
        /// How much the follower is wanted as a leader ([`Config::priority`]).
        priority: u8,
    },
    /// Asks "am I still the leader?" in such a way that the answer need not wait for a disk.
    Confirm {
        /// The leader's term.
        term: u64,
        /// Counted together with those of heartbeats.
        round: u64,
        /// See [`crate::Raft::is_stalled`].
        stalled: bool,
    },
    /// Yes.
    Confirmed {
        /// The follower's term.
        term: u64,
        /// The round answered.
        round: u64,
    },
    /// The commit index, when there is nothing else to carry it. Not answered.
    Commit {
        /// The leader's term.
        term: u64,
        /// Its commit index, no further than the receiver is known to match.
        commit: u64,
    },
    /// InstallSnapshot, one chunk of it (figure 5.3).
    Chunk {
        /// The leader's term.
        term: u64,
        /// Which of the leader's transfers; a new one starts over.
        transfer: u64,
        /// What the whole snapshot reaches up to.
        mark: Mark,
        /// Counts from 0.
        seq: u64,
        /// The chunk.
        bytes: Bytes,
        /// Whether it is the last.
        last: bool,
    },
    /// The answer to a chunk. A whole snapshot, installed, is answered by [`Message::AppendAck`].
    ChunkAck {
        /// The follower's term.
        term: u64,
        /// The transfer answered.
        transfer: u64,
        /// The chunk expected next; 0 if the follower lacks one before the chunk that it answers.
        next: u64,
    },
    /// A follower asks up to where it must have applied for a linearizable read (section 6.4).
    ReadIndex {
        /// The follower's term.
        term: u64,
        /// Names the question; no life of the follower uses another's.
        ticket: u64,
    },
    /// The answer: whatever was committed when the question was asked is at or below `index`.
    ReadIndexReply {
        /// The leader's term.
        term: u64,
        /// Which question.
        ticket: u64,
        /// What must be applied.
        index: u64,
    },
    /// Nothing is to be done and nothing will be said until something is: the receiver needs no deadline.
    Quiet {
        /// The leader's term.
        term: u64,
        /// Where its log and the receiver's end; all of it is committed.
        index: u64,
    },
    /// The follower has no deadline any more.
    QuietAck {
        /// The follower's term.
        term: u64,
        /// As told.
        index: u64,
    },
    /// Stand at once (section 3.10): the receiver holds all that its leader has.
    TimeoutNow {
        /// The leader's term.
        term: u64,
    },
    /// To oneself: the entries up to `index` are durable here.
    Durable {
        /// The term in which they were appended.
        term: u64,
        /// The last of them.
        index: u64,
    },
    /// To oneself: the vote for oneself in `term` is durable.
    Voted {
        /// The term.
        term: u64,
    },
}
wire_enum!(Message, version 1 {
    1 => PreVote { term, last },
    2 => PreVoteReply { term, granted },
    16 => Vote { term, last, transfer } if *transfer,
    3 => Vote { term, last, transfer: absent },
    4 => VoteReply { term, granted },
    5 => Append { term, prev, entries, commit },
    6 => AppendAck { term, matched },
    7 => AppendReject { term, prev, hint },
    8 => Heartbeat { term, commit, round },
    17 => HeartbeatAck { term, round, priority } if *priority > 0,
    9 => HeartbeatAck { term, round, priority: absent },
    10 => Commit { term, commit },
    18 => Chunk { term, transfer, mark, seq, bytes, last } if !mark.configuration.is_plain(),
    11 => Chunk { term, transfer, mark: plain, seq, bytes, last },
    12 => ChunkAck { term, transfer, next },
    13 => Durable { term, index },
    14 => Voted { term },
    15 => TimeoutNow { term },
    40 => ReadIndex { term, ticket },
    41 => ReadIndexReply { term, ticket, index },
    42 => Quiet { term, index },
    43 => QuietAck { term, index },
    44 => Confirm { term, round, stalled },
    45 => Confirmed { term, round },
});

impl Message {
    /// Whether it answers a question: only who could have been asked is heard.
    pub(crate) fn is_answer(&self) -> bool {
        match self {
            Message::PreVoteReply { .. }
            | Message::VoteReply { .. }
            | Message::AppendAck { .. }
            | Message::AppendReject { .. }
            | Message::HeartbeatAck { .. }
            | Message::Confirmed { .. }
            | Message::QuietAck { .. }
            | Message::ChunkAck { .. } => true,
            Message::PreVote { .. }
            | Message::Vote { .. }
            | Message::Append { .. }
            | Message::Heartbeat { .. }
            | Message::Confirm { .. }
            | Message::Commit { .. }
            | Message::Chunk { .. }
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. }
            | Message::Quiet { .. }
            | Message::TimeoutNow { .. }
            | Message::Durable { .. }
            | Message::Voted { .. } => false,
        }
    }

    /// The term it names.
    pub fn term(&self) -> u64 {
        match self {
            Message::PreVote { term, .. }
            | Message::PreVoteReply { term, .. }
            | Message::Vote { term, .. }
            | Message::VoteReply { term, .. }
            | Message::Append { term, .. }
            | Message::AppendAck { term, .. }
            | Message::AppendReject { term, .. }
            | Message::Heartbeat { term, .. }
            | Message::HeartbeatAck { term, .. }
            | Message::Confirm { term, .. }
            | Message::Confirmed { term, .. }
            | Message::Commit { term, .. }
            | Message::Chunk { term, .. }
            | Message::ChunkAck { term, .. }
            | Message::ReadIndex { term, .. }
            | Message::ReadIndexReply { term, .. }
            | Message::Quiet { term, .. }
            | Message::QuietAck { term, .. }
            | Message::TimeoutNow { term }
            | Message::Durable { term, .. }
            | Message::Voted { term } => *term,
        }
    }
}
