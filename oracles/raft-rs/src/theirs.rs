//! A replica of TiKV's `raft` behind the types of ours: messages in, promises out, records of ours to recover from.
//!
//! It keeps no time of its own (who stands, and who stops leading for want of answers, is told by [`crate::twin`]), and
//! its disk is never late: what waits for the disk waits in our host.

use protocol::NodeId;
use raft::{Configuration, Entry, Kind, Message, Record};
use tikv::eraftpb::{ConfChangeSingle, ConfChangeType, HardState, MessageType};
use tikv::storage::MemStorage;
use tikv::{Changer, ProgressTracker, Raft, StateRole, eraftpb};

/// What an answer promises. A refusal promises nothing.
///
/// DIFFERENCE: they do not answer a candidate of an earlier term; ours refuses, and names the later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// Its vote in this term.
    Vote,
    /// It would vote.
    PreVote,
    /// The log up to here.
    Append(u64),
}

/// One replica.
pub struct Theirs {
    pub raft: Raft<MemStorage>,
    founders: Configuration,
    members: Configuration,
    /// The entry that brought them.
    since: u64,
}

impl Theirs {
    /// From what our replica wrote.
    pub fn recover(config: &raft::Config, records: &[Record]) -> Theirs {
        let store = MemStorage::new();
        for record in records {
            match record {
                Record::Hard { term, vote } => {
                    let vote = vote.map_or(0, |id| id.0);
                    let hard = HardState { term: *term, vote, ..HardState::default() };
                    store.wl().set_hardstate(hard);
                }
                Record::Entries { entries } => {
                    let entries: Vec<eraftpb::Entry> = entries.iter().map(entry).collect();
                    store.wl().append(&entries).expect("a log without gaps");
                }
                Record::Mark { .. } => panic!("these groups make no snapshots"),
            }
        }
        let theirs = tikv::Config { id: config.id.0, pre_vote: true, ..tikv::Config::default() };
        let silent = slog::Logger::root(slog::Discard, slog::o!());
        let raft = Raft::new(&theirs, store, &silent).expect("a configuration that it takes");
        let founders = Configuration::of(config.voters.clone());
        let members = Configuration::default();
        let mut replica = Theirs { raft, founders, members, since: 0 };
        replica.settle();
        replica.follow_members();
        replica
    }

    pub fn is_leading(&self) -> bool {
        self.raft.state == StateRole::Leader
    }

    /// Hears a message and answers what it promises.
    pub fn hear(&mut self, from: NodeId, message: &Message) -> Option<Promise> {
        let mut message = self.translate(message)?;
        (message.from, message.to) = (from.0, self.raft.id);
        // As their `RawNode::step`: answers are heard from members only.
        let answer = matches!(
            message.get_msg_type(),
            MessageType::MsgAppendResponse
                | MessageType::MsgRequestVoteResponse
                | MessageType::MsgHeartbeatResponse
                | MessageType::MsgRequestPreVoteResponse
        );
        if answer && self.raft.prs().get(from.0).is_none() {
            return None;
        }
        self.raft.step(message).expect("a message that it takes");
        self.raft.msgs.drain(..).find_map(|said| promise(&said))
    }

    fn translate(&self, message: &Message) -> Option<eraftpb::Message> {
        let mut to = eraftpb::Message { term: message.term(), ..eraftpb::Message::default() };
        let kind = match message {
            Message::PreVote { last, .. } | Message::Vote { last, .. } => {
                (to.log_term, to.index) = (last.term, last.index);
                match message {
                    Message::PreVote { .. } => MessageType::MsgRequestPreVote,
                    _ => MessageType::MsgRequestVote,
                }
            }
            Message::PreVoteReply { granted, .. } => {
                to.reject = !granted;
                MessageType::MsgRequestPreVoteResponse
            }
            Message::VoteReply { granted, .. } => {
                to.reject = !granted;
                MessageType::MsgRequestVoteResponse
            }
            Message::Append { prev, entries, commit, .. } => {
                (to.log_term, to.index, to.commit) = (prev.term, prev.index, *commit);
                to.entries = entries.iter().map(entry).collect();
                self.past_commit(&mut to);
                MessageType::MsgAppend
            }
            Message::AppendAck { matched, .. } => {
                to.index = *matched;
                MessageType::MsgAppendResponse
            }
            Message::AppendReject { prev, hint, .. } => {
                (to.reject, to.index, to.reject_hint) = (true, *prev, hint.index.saturating_sub(1));
                MessageType::MsgAppendResponse
            }
            Message::Heartbeat { commit, .. } | Message::Commit { commit, .. } => {
                // DIFFERENCE: they commit by an index alone; ours only if its log ends in the leader's term.
                to.commit = if self.raft.raft_log.last_term() == to.term { *commit } else { 0 };
                MessageType::MsgHeartbeat
            }
            // DIFFERENCE: who stands already ignores it, ours stands anew. So it says only that the leader lives; that the
            // receiver stands, [`crate::twin`] tells.
            Message::TimeoutNow { .. } | Message::Confirm { .. } => MessageType::MsgHeartbeat,
            Message::HeartbeatAck { .. } | Message::Confirmed { .. } => {
                MessageType::MsgHeartbeatResponse
            }
            Message::Chunk { .. }
            | Message::ChunkAck { .. }
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. }
            | Message::Quiet { .. }
            | Message::QuietAck { .. }
            | Message::Durable { .. }
            | Message::Voted { .. } => return None,
        };
        to.set_msg_type(kind);
        Some(to)
    }

    /// DIFFERENCE: of an append that begins below their commit index they read nothing; ours reads what is new. So they
    /// are shown that part only.
    fn past_commit(&self, append: &mut eraftpb::Message) {
        let known = self.raft.raft_log.committed.saturating_sub(append.index);
        let known = usize::try_from(known).expect("small");
        if known > 0 && known <= append.entries.len() {
            let rest = append.entries.split_off(known);
            let last = append.entries.last().expect("at least one");
            (append.index, append.log_term) = (last.index, last.term);
            append.entries = rest;
        }
    }

    /// Appends a command or, as a leader may at any time, a configuration.
    pub fn propose(&mut self, kind: &Kind) {
        assert!(self.is_leading(), "ours leads and proposes, theirs does not lead");
        let log = &self.raft.raft_log;
        let next = log.last_index() + 1;
        if let Kind::Config(_) = kind {
            let (pending, committed) = (self.raft.pending_conf_index, log.committed);
            assert!(
                pending <= committed,
                "members change while a change at {pending} is under way"
            );
            self.raft.pending_conf_index = next;
        }
        let mut entry = [entry(&Entry { index: 0, term: 0, kind: kind.clone() })];
        assert!(self.raft.append_entry(&mut entry), "an entry refused");
    }

    /// Its log, in our words.
    pub fn log(&self) -> Vec<Entry> {
        self.raft.raft_log.all_entries().iter().map(ours).collect()
    }

    /// What it adds to its log, in our words. As a follower its disk has that at once; as a leader when ours has.
    pub fn settle(&mut self) -> Vec<Entry> {
        self.raft.msgs.clear();
        let fresh = self.raft.raft_log.unstable_entries().to_vec();
        if let Some(last) = fresh.last() {
            self.raft.mut_store().wl().append(&fresh).expect("a log without gaps");
            self.raft.raft_log.stable_entries(last.index, last.term);
        }
        if !self.is_leading() {
            let (index, term) = (self.raft.raft_log.last_index(), self.raft.raft_log.last_term());
            self.raft.on_persist_entries(index, term);
        }
        let applied = self.raft.raft_log.committed.min(self.raft.raft_log.persisted);
        self.raft.commit_apply(applied);
        let fresh: Vec<Entry> = fresh.iter().map(ours).collect();
        let brings = |entry: &Entry| matches!(entry.kind, Kind::Config(_));
        if fresh.iter().any(|entry| brings(entry) || entry.index <= self.since) {
            self.follow_members();
        }
        fresh
    }

    /// DIFFERENCE: their configurations are in force once they are applied, ours (as in the thesis, 4.1) as soon as they are
    /// in the log. So the latest one in their log is handed to their quorums.
    fn follow_members(&mut self) {
        let latest = self.log().into_iter().rev().find_map(|entry| match entry.kind {
            Kind::Config(members) => Some((entry.index, *members)),
            Kind::Noop | Kind::Command(_) => None,
        });
        let (since, members) = latest.unwrap_or_else(|| (0, self.founders.clone()));
        self.since = since;
        if members != self.members {
            let mut tracker = tracker(&members, self.raft.id, self.raft.raft_log.last_index());
            for (id, old) in self.raft.prs().iter() {
                if let Some(progress) = tracker.get_mut(*id) {
                    *progress = old.clone();
                }
            }
            *self.raft.mut_prs() = tracker;
            self.members = members;
        }
    }
}

/// Their bookkeeping of these members.
///
/// DIFFERENCE: they know no leader outside its configuration; ours leads until its removal is committed (4.2.2). So `me` is
/// always in it, as a learner if it is no member.
fn tracker(members: &Configuration, me: u64, last: u64) -> ProgressTracker {
    let change = |to, node_id| ConfChangeSingle { change_type: to as i32, node_id };
    let mut tracker = ProgressTracker::new(256);
    let first = if members.is_joint() { &members.outgoing } else { &members.voters };
    for id in first.iter() {
        let one = [change(ConfChangeType::AddNode, id.0)];
        let (next, changes) = Changer::new(&tracker).simple(&one).expect("one at a time");
        tracker.apply_conf(next, changes, last + 1);
    }
    let gone = first.iter().filter(|id| !members.voters.contains(*id));
    let gone = gone.map(|id| change(ConfChangeType::RemoveNode, id.0));
    let voters = members.voters.iter().map(|id| change(ConfChangeType::AddNode, id.0));
    let stranger = (!members.contains(NodeId(me))).then_some(NodeId(me));
    let learners = members.learners.iter().chain(stranger);
    let learners = learners.map(|id| change(ConfChangeType::AddLearnerNode, id.0));
    let all: Vec<ConfChangeSingle> = gone.chain(voters).chain(learners).collect();
    let mut changer = Changer::new(&tracker);
    let next =
        if members.is_joint() { changer.enter_joint(false, &all) } else { changer.simple(&all) };
    let (next, changes) = next.expect("members that it takes");
    tracker.apply_conf(next, changes, last + 1);
    tracker
}

/// All entries are plain data to them; their leader's first one is empty.
fn entry(entry: &Entry) -> eraftpb::Entry {
    let data = match &entry.kind {
        Kind::Noop => Vec::new(),
        kind @ (Kind::Command(_) | Kind::Config(_)) => wire::encode(kind),
    };
    eraftpb::Entry { index: entry.index, term: entry.term, data, ..eraftpb::Entry::default() }
}

fn ours(entry: &eraftpb::Entry) -> Entry {
    let kind = match entry.data.is_empty() {
        true => Kind::Noop,
        false => wire::decode_all(&entry.data).expect("what was encoded"),
    };
    Entry { index: entry.index, term: entry.term, kind }
}

fn promise(said: &eraftpb::Message) -> Option<Promise> {
    match said.get_msg_type() {
        MessageType::MsgRequestVoteResponse if !said.reject => Some(Promise::Vote),
        MessageType::MsgRequestPreVoteResponse if !said.reject => Some(Promise::PreVote),
        // Index 0 tells a deposed leader the term, and nothing else.
        MessageType::MsgAppendResponse if !said.reject && said.index > 0 => {
            Some(Promise::Append(said.index))
        }
        _ => None,
    }
}
