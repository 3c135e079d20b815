//! What a follower is sent next, when, and when once more.
//!
//! **Nothing is sent again for being late.** A link keeps its order, and so do a follower's answers: a message is lost
//! when a heartbeat that left after it is answered and it is not (as in RACK, RFC 8985). By time alone, a link that is
//! full would fill with copies. Where order is not kept after all, that costs a copy and no more.
//!
//! **Groups share links**, and none knows of another. Where the host *paces* ([`crate::Config::paces`]), a leader asks
//! it before each message to a follower that is behind. Entries that a commit may be waiting for need not ask, nor
//! does the short rest of a log.
//!
//! Nothing here bears on safety: to a follower that waits for room the network is slow.

use crate::state::{Flow, Progress};
use crate::step::Handled;
use crate::{Entry, Ignored, LogId, Output, Raft};
use protocol::{Effects, Instant, NodeId};

/// A follower that passes over so many probes is taken to have no room: later ones have one entry, and are as rare
/// as elections.
pub(crate) const FULL_PROBES: u8 = 2;
/// The rest of a log is short if it is this part of a full message.
const SHORT_PART: usize = 64;

/// What a follower can be given now.
#[derive(Clone, Copy)]
enum Due {
    /// The entries after this one, which are in memory.
    Entries(LogId),
    /// Those from this index on, which the host has to fetch.
    Spooled(u64),
    /// Those that it has fetched, of so many bytes.
    Loaded(usize),
    /// A snapshot, which has yet to begin.
    Transfer,
    /// Its next chunk, which the host has to make.
    Unmade,
    /// One that it has made, of so many bytes.
    Chunk(usize),
}

impl Raft {
    /// Sends `peer` whatever its flow allows, unless it is spared.
    pub(crate) fn feed(&mut self, peer: NodeId, now: Instant, out: &mut Effects<Raft>) {
        while let Some(due) = self.due(peer) {
            if self.config.paces && self.needs_room(peer, due) {
                let is_last = self.ends_within(due, self.config.max_append_bytes);
                // Early: it promises nothing.
                return out.output_early(Output::NeedRoom { to: peer, is_last });
            }
            self.give(now, peer, due, out);
        }
    }

    pub(crate) fn on_room(&mut self, now: Instant, to: NodeId, out: &mut Effects<Raft>) -> Handled {
        // The group may have gone quiet without it since it asked. It is fed when it answers again.
        let due = self.due(to).filter(|_| !self.is_absent(to)).ok_or(Ignored::StaleReply)?;
        self.give(now, to, due, out);
        self.feed(to, now, out);
        Ok(())
    }

    /// How many bytes [`crate::Request::Room`] would let go to `peer` now.
    pub fn room_needed(&self, peer: NodeId) -> usize {
        let most = if self.probes_shortly(peer) { 0 } else { self.config.max_append_bytes };
        match self.due(peer) {
            Some(Due::Entries(prev)) => {
                self.log.batch(prev.index + 1, most).map(Entry::bytes).sum()
            }
            Some(Due::Loaded(bytes) | Due::Chunk(bytes)) => bytes,
            Some(Due::Spooled(_) | Due::Transfer | Due::Unmade) | None => 0,
        }
    }

    /// Whether `peer` gets one entry at a time. Not a witness: one that is full takes entries for the sake of a change
    /// of members behind them, and must see that.
    pub(crate) fn probes_shortly(&self, peer: NodeId) -> bool {
        let progress = self.leads().and_then(|it| it.followers.get(&peer));
        progress.is_some_and(|it| it.probes == FULL_PROBES) && !self.is_witness(peer)
    }

    fn due(&self, peer: NodeId) -> Option<Due> {
        let leader = self.leads().filter(|it| !it.thrift.spared.contains(peer))?;
        let progress = leader.followers.get(&peer)?;
        if let Flow::Snapshot(transfer) = &progress.flow {
            let unmade =
                transfer.wants_chunk(self.config.max_inflight.bytes).then_some(Due::Unmade);
            return transfer.due().map(|bytes| Due::Chunk(bytes.len())).or(unmade);
        }
        let next = progress.takes(self.log.last().index, self.config.max_inflight)?;
        if let Some((_, entries)) = progress.loaded.as_deref().filter(|it| it.0.index + 1 == next) {
            return Some(Due::Loaded(entries.iter().map(Entry::bytes).sum()));
        }
        match self.log.term_at(next - 1) {
            Some(term) => Some(Due::Entries(LogId { term, index: next - 1 })),
            None if next <= self.reach(peer) => Some(Due::Transfer),
            None => (progress.fetched != Some(next)).then_some(Due::Spooled(next)),
        }
    }

    fn needs_room(&self, peer: NodeId, due: Due) -> bool {
        let Due::Entries(prev) = due else { return matches!(due, Due::Loaded(_) | Due::Chunk(_)) };
        let progress = &self.leads().expect("something is due").followers[&peer];
        assert!(progress.matched <= prev.index, "entries are due that it has");
        let short = self.config.max_append_bytes / SHORT_PART;
        progress.matched < self.commit
            && (progress.awaits_answer() || !self.ends_within(due, short))
    }

    /// Whether so many bytes bring a follower to the end of the log.
    fn ends_within(&self, due: Due, bytes: usize) -> bool {
        let Due::Entries(prev) = due else { return false };
        let mut rest = self.log.batch(prev.index + 1, usize::MAX);
        rest.try_fold(bytes, |left, entry| left.checked_sub(entry.bytes())).is_some()
    }

    fn give(&mut self, now: Instant, peer: NodeId, due: Due, out: &mut Effects<Raft>) {
        match due {
            Due::Entries(prev) => {
                let entries = self.log.from(prev.index + 1, self.config.max_append_bytes);
                self.send_entries(now, peer, (prev, entries), out);
            }
            Due::Spooled(next) => self.fetch(peer, next, out),
            Due::Loaded(_) => {
                let loaded = self.progress_mut(peer).and_then(|it| it.loaded.take());
                self.send_entries(now, peer, *loaded.expect("they are due"), out);
            }
            Due::Transfer => self.start_transfer(peer, now, out),
            Due::Unmade => self.ask_for_chunk(peer, out),
            Due::Chunk(_) => self.send_chunk(now, peer, out),
        }
    }

    /// `peer` has answered a heartbeat: what left before that, and has had its time, is due again.
    pub(crate) fn notice_loss(&mut self, peer: NodeId, now: Instant, out: &mut Effects<Raft>) {
        let (patience, heartbeat) = (self.config.election.0, self.config.heartbeat);
        let progress = self.progress_mut(peer).expect("it has answered");
        if progress.awaits_answer() && progress.round <= progress.sent_after {
            return;
        }
        progress.has_gap &= !progress.awaits_answer();
        match &mut progress.flow {
            Flow::Probe { asked, .. } => {
                let rest = if progress.probes == FULL_PROBES { patience } else { heartbeat };
                *asked = asked.filter(|at| now.since(*at) < rest);
            }
            Flow::Replicate { inflight, moved, .. } => {
                if !inflight.is_empty() && now.since(*moved) >= patience {
                    progress.flow = Flow::Probe { next: progress.matched + 1, asked: None };
                }
            }
            Flow::Snapshot(_) => self.retry_transfer(peer, now, out),
        }
    }
}

impl Progress {
    /// As if a probe had left long ago: no entries wait for it, and a heartbeat that it answers lets the next go.
    pub(crate) fn set_aside(&mut self, next: u64) {
        (self.flow, self.has_gap) = (Flow::Probe { next, asked: Some(Instant(0)) }, false);
    }

    /// Whether it holds the log up to `index`, or will unless something is lost.
    pub(crate) fn was_sent(&self, index: u64) -> bool {
        matches!(self.flow, Flow::Replicate { next, .. } if next > index)
    }

    /// Whether entries or a chunk are on their way to it.
    pub(crate) fn awaits_answer(&self) -> bool {
        match &self.flow {
            Flow::Probe { asked, .. } => asked.is_some(),
            Flow::Replicate { inflight, .. } => !inflight.is_empty(),
            Flow::Snapshot(transfer) => transfer.in_flight() > 0,
        }
    }
}
