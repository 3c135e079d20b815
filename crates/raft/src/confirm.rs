//! "Do I still lead?", answered whatever the follower's disk is doing.
//!
//! The answer to a heartbeat leaves behind all that its node has written, in any group: so the leader knows that the
//! disk works, and what was lost (`flow`). A read or a lease needs less (section 6.4): that the follower had not gone
//! on to a later term. For them there is [`Message::Confirm`], which is answered at once.
//!
//! It wakes no follower that is quiet, so a crowded host reads without heartbeats (`quiet`).
//!
//! **No crash contradicts that answer.** A term in memory is never earlier than the one on disk, so no later vote had
//! left. And the answer does wait until the disk has the term: by that a replica keeps the promise behind a lease
//! when it is started again.
//!
//! **Check-quorum** (section 6.2) deposes a leader so that another can do better. None can while every majority waits
//! for a disk, and an election would wait for two syncs more. So that leader stays, and serves reads.

use crate::state::{Leader, Progress};
use crate::step::Handled;
use crate::{Ignored, Message, Raft};
use alloc::vec::Vec;
use core::cmp::Reverse;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet};
use stdx::Duration;

/// For so many heartbeats a follower believes that its leader is stalled, who says so with each.
const STALL_HOLDS: u32 = 3;
/// Where no heartbeats show who is quickest by now, everybody is asked in one of so many rounds.
const ASKS_ALL: u64 = 8;

impl Progress {
    /// It has answered `round`, in either way.
    pub(crate) fn confirm(&mut self, round: u64, now: Instant) {
        if round > self.confirmed.0 {
            self.confirmed = (round, now);
        }
    }
}

impl Raft {
    /// Whether all replicas understand [`Message::Confirm`] from now on, and whether they answer it `in_rest`.
    pub fn set_confirms(&mut self, confirms: bool, in_rest: bool) {
        assert!(confirms || !in_rest, "they rest through what they do not understand");
        (self.config.confirms, self.config.confirms_in_rest) = (confirms, in_rest);
    }

    /// Whom to ask for a read: as many followers as make a majority with this leader, those that were first to answer
    /// the latest round. If one of them does not answer, the read rides on the next heartbeat, which asks everybody.
    /// With leases a round is rare, and everybody's promise is welcome.
    pub(crate) fn enough(&self) -> NodeSet {
        let (me, in_force) = (self.config.id, self.configuration());
        let few = self.config.lease.is_none() && !in_force.is_joint() && in_force.votes(me);
        let probes = |it: &Leader| self.reads_in_rest() && it.reads.round.is_multiple_of(ASKS_ALL);
        let Some(leader) = self.leads().filter(|it| few && !probes(it)) else {
            return self.peers();
        };
        let voters = leader.followers.iter().filter(|(id, _)| in_force.votes(**id));
        let rank = |it: &Progress| (!it.absent, it.confirmed.0, Reverse(it.confirmed.1), it.heard);
        let mut best: Vec<_> = voters.map(|(id, it)| (rank(it), *id)).collect();
        best.sort_unstable_by(|a, b| b.cmp(a));
        best.truncate(protocol::quorum::majority(in_force.voters.len()) - 1);
        best.into_iter().map(|(_, id)| id).collect()
    }

    /// Asks `peer` to confirm the latest round.
    pub(crate) fn ask_to_confirm(&self, now: Instant, peer: NodeId, out: &mut Effects<Raft>) {
        let leader = self.leads().expect("it has begun a round");
        let (term, round) = (self.term, leader.reads.round);
        assert!(self.config.confirms, "{peer} may not understand it");
        assert!(leader.followers[&peer].confirmed.0 < round, "{peer} has answered already");
        // Early: a question promises nothing.
        out.send_early(peer, Message::Confirm { term, round, stalled: self.is_stalled(now) });
    }

    pub(crate) fn on_confirm(
        &mut self,
        now: Instant,
        from: NodeId,
        (round, stalled): (u64, bool),
        out: &mut Effects<Raft>,
    ) -> Handled {
        let rests = self.is_quiet();
        self.follow(now, from)?;
        self.rest.quiet = rests;
        if !self.config.planted.is(Mutant::ConfirmSilencesQuestion) {
            self.ask_again(now, from, out); // A quiet leader says nothing else.
        }
        self.stalled_until = if stalled { now + self.config.heartbeat * STALL_HOLDS } else { now };
        assert!(self.leader_is_alive(now), "it confirms a leader, and would vote for another");
        let answer = Message::Confirmed { term: self.term, round };
        if self.term_saved <= out.durable() {
            // Early: the head of this file says why.
            out.send_early(from, answer);
        } else {
            out.send(from, answer);
        }
        Ok(())
    }

    pub(crate) fn on_confirmed(
        &mut self,
        now: Instant,
        from: NodeId,
        round: u64,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let leader = self.leader_mut()?;
        let progress = leader.followers.get_mut(&from).ok_or(Ignored::NotAMember)?;
        if round > leader.reads.round {
            return Err(Ignored::Malformed);
        }
        progress.confirm(round, now);
        self.confirm_reads(now, out);
        self.ask_round(now, out);
        Ok(())
    }

    /// Followers that have confirmed this leader lately, and whose disks have let no answer go.
    fn stalled(&self, now: Instant) -> NodeSet {
        let is_recent = |at: Instant| now.since(at) < self.config.election.1;
        let is_stalled = |it: &Progress| is_recent(it.confirmed.1) && !is_recent(it.heard);
        let followers = self.leads().into_iter().flat_map(|leader| &leader.followers);
        followers.filter(|(_, it)| is_stalled(it)).map(|(id, _)| *id).collect()
    }

    /// Whether a majority has answered this leader within `span`, each behind its disk.
    pub(crate) fn disks_answer(&self, now: Instant, span: Duration) -> bool {
        let leader = self.leads().expect("only a leader is answered");
        let own = (self.config.id, leader.owed_since(self.log.last().index).unwrap_or(now));
        let all = leader.followers.iter().map(|(id, it)| (*id, it.heard)).chain([own]);
        let works = |(_, at): &(NodeId, Instant)| now.since(*at) < span;
        all.clone().all(|it| works(&it))
            || self.reached(&all.filter(works).map(|it| it.0).collect())
    }

    /// Whether the group has a leader whom for long the disks of no majority have answered. It serves reads; what is
    /// proposed now would only add to the writes whose outcome nobody knows.
    pub fn is_stalled(&self, now: Instant) -> bool {
        match self.is_leading() {
            true => !self.is_quiet() && !self.disks_answer(now, self.disk_patience()),
            false => now < self.stalled_until,
        }
    }

    /// Check-quorum. Followers that hear this leader vote for no other. If with voters out of its reach they might
    /// make a majority, it waits for the stalled ones only as long as it would for its own disk.
    pub(crate) fn has_quorum(&self, now: Instant) -> bool {
        assert!(self.is_leading(), "only a leader checks its quorum");
        let heard = self.heard_lately(now);
        let followers = self.leads().into_iter().flat_map(|leader| &leader.followers);
        let excused = followers.filter(|(_, it)| it.attends(now, self.config.election.0));
        if self.reached(&excused.map(|(id, _)| *id).chain(heard.iter()).collect()) {
            return true;
        }
        let stalled = self.stalled(now);
        assert_eq!(heard.overlap(&stalled), 0, "a disk that answers is stalled");
        let electors = self.configuration().electors();
        let others = electors.iter().filter(|id| !stalled.contains(*id)).collect();
        let holds_votes = heard.iter().any(|id| id != self.config.id && electors.contains(id));
        let gives_way = holds_votes && self.reached(&others) && self.is_stalled(now);
        self.reached(&heard.iter().chain(stalled.iter()).collect()) && !gives_way
    }
}
