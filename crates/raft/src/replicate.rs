//! Log replication, the leader's side: sections 3.5, 10.2 (batching, pipelining, parallel write).

use crate::flow::FULL_PROBES;
use crate::state::{Flow, Handover, Leader, Progress, Role};
use crate::step::Handled;
use crate::{Entry, Ignored, Inflight, Kind, LogId, Message, Output, Raft, Record};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use protocol::{Effects, Instant, NodeId};
use stdx::Bytes;

impl Raft {
    pub(crate) fn leader_mut(&mut self) -> Result<&mut Leader, Ignored> {
        match &mut self.role {
            Role::Leader(leader) => Ok(leader),
            Role::Follower { .. } | Role::PreCandidate { .. } | Role::Candidate { .. } => {
                Err(Ignored::WrongRole)
            }
        }
    }

    /// What the leader knows about `peer`, having just heard from it.
    pub(crate) fn heard_from(
        &mut self,
        peer: NodeId,
        now: Instant,
    ) -> Result<&mut Progress, Ignored> {
        let progress = self.leader_mut()?.followers.get_mut(&peer).ok_or(Ignored::NotAMember)?;
        (progress.heard, progress.absent, progress.is_presumed) = (now, false, false);
        progress.debt = None;
        Ok(progress)
    }

    pub(crate) fn on_propose(
        &mut self,
        now: Instant,
        context: u64,
        payloads: Vec<Bytes>,
        out: &mut Effects<Raft>,
    ) -> Handled {
        if !self.is_leading() || self.is_a_witness() {
            // Early: a refusal promises nothing; no entry was appended and none will be.
            out.output_early(Output::Refused { context, leader: self.served_by() });
            return Err(Ignored::WrongRole);
        }
        if let Role::Leader(Leader { handover: Some(Handover { to, .. }), .. }) = &self.role {
            // Early: a refusal promises nothing. The next leader's log must not be behind this one.
            out.output_early(Output::Refused { context, leader: Some(*to) });
            return Err(Ignored::HandingOver);
        }
        if !self.config.crowded {
            self.active(now);
        }
        let bytes = payloads.iter().map(|payload| payload.len()).sum();
        let index = self.append_own(payloads.into_iter().map(Kind::Command), out);
        // Early: it says where the entry stands, not that it will stay.
        out.output_early(Output::Appended { context, term: self.term, index });
        self.feed_enough(now, (index, bytes), out);
        Ok(())
    }

    /// Appends to the leader's own log, and answers where the first entry stands. Its disk works while the followers'
    /// do (section 10.2.1), and it counts itself only when it hears of its own durability.
    pub(crate) fn append_own(
        &mut self,
        kinds: impl IntoIterator<Item = Kind>,
        out: &mut Effects<Raft>,
    ) -> u64 {
        assert!(self.is_leading(), "only a leader creates entries");
        let (term, first) = (self.term, self.log.last().index + 1);
        let numbered = (first..).zip(kinds);
        let entries: Vec<Entry> =
            numbered.map(|(index, kind)| Entry { index, term, kind }).collect();
        self.rest.disturb();
        entries.iter().for_each(|entry| self.log.append(entry.clone()));
        self.save_entries(entries, out);
        out.send(self.config.id, Message::Durable { term, index: self.log.last().index });
        first
    }

    pub(crate) fn save_entries(&mut self, entries: Vec<Entry>, out: &mut Effects<Raft>) {
        let first = entries.first().expect("entries to save").index;
        let last = entries.last().expect("entries to save").index;
        assert_eq!(last, self.log.last().index, "saved before they were appended");
        let at = out.persist(Record::Entries { entries });
        self.kept.entries(at, first, last);
    }

    pub(crate) fn on_durable(
        &mut self,
        now: Instant,
        index: u64,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let last = self.log.last().index;
        let leader = self.leader_mut()?;
        assert!(index <= last, "durable {index} > last {last} in the term that appended it");
        if index <= leader.own {
            return Err(Ignored::Duplicate);
        }
        leader.own = index;
        self.try_commit(now, out);
        Ok(())
    }

    /// One AppendEntries, which the flow of `peer` allows.
    pub(crate) fn send_entries(
        &mut self,
        now: Instant,
        peer: NodeId,
        (prev, mut entries): (LogId, Vec<Entry>),
        out: &mut Effects<Raft>,
    ) {
        if self.probes_shortly(peer) {
            entries.truncate(1);
        }
        let (term, commit) = (self.term, self.commit_for(peer, self.commit));
        let leader = self.leader_mut().expect("it feeds");
        let progress = leader.followers.get_mut(&peer).expect("a follower for each peer");
        progress.sent(prev.index + 1, &entries, now);
        (progress.sent_after, progress.loaded) = (leader.reads.round, None);
        progress.told = commit.min(prev.index + entries.len() as u64);
        // Early: a leader that crashes and forgets these entries contradicts nobody; followers count
        // by their own disks, and its term was durable before it was elected.
        out.send_early(peer, Message::Append { term, prev, entries, commit });
    }

    pub(crate) fn on_append_ack(
        &mut self,
        now: Instant,
        from: NodeId,
        matched: u64,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let (last, reach) = (self.log.last().index, self.reach(from));
        let patience = self.config.election.0;
        let progress = self.heard_from(from, now)?;
        if matched > last {
            return Err(Ignored::Malformed);
        }
        if matched < progress.matched {
            return Err(Ignored::StaleReply);
        }
        let before = progress.matched;
        let over = progress.acknowledged(matched, reach, now);
        progress.end_round(before, last, now, patience);
        if let Some(transfer) = over {
            progress.has_installed = true;
            // Early: only lets the host free memory.
            out.output_early(Output::TransferOver { to: from, transfer });
        }
        self.try_commit(now, out);
        // The commit may have ended a change, and with it this follower or this leader.
        if self.heard_from(from, now).is_ok() {
            self.feed(from, now, out);
            self.tell_commit_soon(from, now, out);
            self.hand_over(now, out);
            self.pass_on(now, out);
        }
        Ok(())
    }

    /// Finds where the logs agree: past the follower's whole conflicting term if this log lacks it, or at the
    /// end of that term here (section 3.5's optimisation, in its form with one round trip a term).
    pub(crate) fn on_append_reject(
        &mut self,
        now: Instant,
        from: NodeId,
        prev: u64,
        hint: LogId,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let agreed = self.log.last_of_term(hint.term).map_or(hint.index, |last| last + 1);
        let progress = self.heard_from(from, now)?;
        let current = match &progress.flow {
            Flow::Probe { next, .. } => prev == *next - 1,
            Flow::Replicate { next, .. } => prev < *next,
            Flow::Snapshot(_) => false,
        };
        if !current || prev <= progress.matched {
            return Err(Ignored::StaleReply);
        }
        let next = agreed.min(prev).max(progress.matched + 1);
        (progress.flow, progress.has_gap) = (Flow::Probe { next, asked: None }, true);
        progress.probes = 0;
        self.feed(from, now, out);
        Ok(())
    }

    pub(crate) fn on_unreachable(&mut self, peer: NodeId) -> Handled {
        let progress = self.leader_mut()?.followers.get_mut(&peer).ok_or(Ignored::NotAMember)?;
        let next = match progress.flow {
            Flow::Replicate { .. } => progress.matched + 1,
            Flow::Probe { next, .. } => next,
            Flow::Snapshot(_) => return Ok(()),
        };
        progress.set_aside(next);
        Ok(())
    }
}

impl Progress {
    /// The entry from which on it may be sent some now, of a log that ends at `last`.
    pub(crate) fn takes(&self, last: u64, limit: Inflight) -> Option<u64> {
        match &self.flow {
            Flow::Probe { next, asked: None } => Some(*next),
            Flow::Replicate { next, inflight, .. } if *next <= last => {
                let bytes: usize = inflight.iter().map(|(_, bytes)| bytes).sum();
                let is_full =
                    inflight.len() >= limit.messages.max(1) || bytes >= limit.bytes.max(1);
                (!is_full).then_some(*next)
            }
            Flow::Probe { .. } | Flow::Replicate { .. } | Flow::Snapshot(_) => None,
        }
    }

    /// Entries from `next` on have left.
    fn sent(&mut self, next: u64, entries: &[Entry], now: Instant) {
        match &mut self.flow {
            Flow::Probe { asked, .. } => {
                (*asked, self.probes) = (Some(now), FULL_PROBES.min(self.probes + 1));
            }
            Flow::Replicate { next: upcoming, inflight, moved } => {
                if inflight.is_empty() {
                    *moved = now;
                }
                let bytes = entries.iter().map(Entry::bytes).sum();
                *upcoming = next + entries.len() as u64;
                inflight.push_back((*upcoming - 1, bytes));
            }
            Flow::Snapshot(_) => panic!("entries to a follower that waits for a snapshot"),
        }
    }

    /// The follower matches up to `matched`; answers the transfer that this ends.
    fn acknowledged(&mut self, matched: u64, reach: u64, now: Instant) -> Option<u64> {
        assert!(matched >= self.matched, "an acknowledgement taken back");
        (self.matched, self.probes) = (matched, 0);
        match &mut self.flow {
            Flow::Probe { next, .. } => {
                if matched + 1 >= *next {
                    let next = matched + 1;
                    self.flow = Flow::Replicate { next, inflight: VecDeque::new(), moved: now };
                }
                None
            }
            Flow::Replicate { next, inflight, moved } => {
                while inflight.front().is_some_and(|(last, _)| *last <= matched) {
                    inflight.pop_front();
                    *moved = now;
                }
                *next = (*next).max(matched + 1);
                None
            }
            Flow::Snapshot(transfer) => {
                // Either ends it: the snapshot arrived, or the log here still reaches back to `matched`.
                let arrived = transfer.mark.as_ref().is_some_and(|mark| matched >= mark.index);
                let over = (arrived || matched >= reach).then_some(transfer.id)?;
                let next = matched + 1;
                self.flow = Flow::Replicate { next, inflight: VecDeque::new(), moved: now };
                Some(over)
            }
        }
    }
}
