//! Leader election: sections 3.4, 3.6.1, 4.2.3 (disruptive servers) and 9.6 (pre-vote).

use crate::lease::Lease;
use crate::sick::Disk;
use crate::state::{Flow, Leader, Progress, Reader, Reads, Role};
use crate::step::Handled;
use crate::thrift::Thrift;
use crate::witness::Forgettable;
use crate::{Ignored, Kind, LogId, Message, Output, Raft, Record};
use alloc::vec::Vec;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet};

/// A candidate waits longer by so many of the longest election timeouts at most.
const MOST_LAPSES: u32 = 3;
/// Or between so many times as long as its own vote has taken to be durable.
const SYNCS: (u32, u32) = (3, 9);

impl Raft {
    /// Whether a leader was heard from within the shortest election timeout. Until then nobody else can be
    /// needed, and who asks for votes was cut off or removed (section 4.2.3); and a leader's lease rests on it
    /// (`lease`). A leader hears itself, and stops leading by its own check of the quorum.
    pub(crate) fn leader_is_alive(&self, now: Instant) -> bool {
        self.is_leading() || self.heard.is_some_and(|at| now.since(at) < self.config.election.0)
    }

    pub(crate) fn save_hard(&mut self, out: &mut Effects<Raft>) {
        let (term, vote) = (self.term, self.vote);
        if vote.is_some() && self.config.planted.is(Mutant::ForgetVote) {
            return self.kept.set_hard(term, vote);
        }
        let at = out.persist(Record::Hard { term, vote });
        if term > self.kept.term {
            self.term_saved = at.next();
        }
        self.kept.hard(at, term, vote);
    }

    /// Adopts a later term.
    pub(crate) fn become_follower(&mut self, now: Instant, term: u64, out: &mut Effects<Raft>) {
        assert!(term > self.term, "{term} is no later than {}", self.term);
        self.give_up_leading(out);
        self.term = term;
        self.term_began = now;
        self.vote = None;
        self.save_hard(out);
        self.role = Role::Follower { leader: None, incoming: None };
        if self.config.planted.is(Mutant::PromiseEndsWithTerm) {
            self.heard = None;
        }
        self.arm_election(now);
    }

    /// Stays in its term but leads no more: it has not heard a majority for a whole election timeout, so
    /// another may have been elected, and whoever waits for an answer here would wait for ever.
    pub(crate) fn step_down(&mut self, now: Instant, out: &mut Effects<Raft>) {
        assert!(self.is_leading(), "only a leader steps down");
        self.give_up_leading(out);
        self.role = Role::Follower { leader: None, incoming: None };
        self.heard = None;
        self.arm_election(now);
    }

    fn give_up_leading(&mut self, out: &mut Effects<Raft>) {
        let Role::Leader(leader) = &mut self.role else { return };
        let asked = leader.reads.asked.drain(..).flat_map(|(_, _, contexts)| contexts);
        for reader in asked.chain(leader.reads.waiting.drain(..)) {
            let Reader::Host(context) = reader else {
                continue; // It will see that this replica leads no more.
            };
            if self.config.planted.is(Mutant::ReadAfterStepDown) {
                out.output_early(Output::ReadReady { context, index: self.commit });
                continue;
            }
            // Early: a refusal promises nothing.
            out.output_early(Output::ReadRefused { context, leader: None });
        }
        for (to, progress) in &leader.followers {
            if let Flow::Snapshot(transfer) = &progress.flow {
                // Early: only lets the host free memory.
                out.output_early(Output::TransferOver { to: *to, transfer: transfer.id });
            }
        }
    }

    fn become_pre_candidate(&mut self, now: Instant, out: &mut Effects<Raft>) {
        assert!(!self.is_leading(), "a leader does not stand");
        (self.heard, self.excuses) = (None, Some(0));
        self.arm_election(now);
        if let Role::Candidate { .. } = self.role {
            self.lapses = MOST_LAPSES.min(self.lapses + 1);
        }
        self.suspend_transfer(now);
        let idles = self.is_a_witness() && self.config.planted.is(Mutant::WitnessNeverStands);
        if !self.may_stand() || idles {
            // A learner, or removed: it forgets a leader that is silent. That one may only be quiet, and would not
            // speak again by itself; so a learner asks as if it stood, and counts no vote.
            self.role = Role::Follower { leader: None, incoming: None };
            let learns = self.configuration().learners.contains(self.config.id);
            if learns && !self.config.planted.is(Mutant::LearnerWaitsInSilence) {
                self.ask_for_pre_votes(out);
            }
            if learns && self.config.planted.is(Mutant::LearnerCountsPreVotes) {
                self.role = Role::PreCandidate { granted: NodeSet::new() };
            }
            return;
        }
        let me = NodeSet::from_iter([self.config.id]);
        if self.reached(&me) {
            return self.become_candidate(now, false, out);
        }
        self.role = Role::PreCandidate { granted: me };
        self.ask_for_pre_votes(out);
    }

    fn ask_for_pre_votes(&self, out: &mut Effects<Raft>) {
        let (term, last) = (self.term + 1, self.log.last());
        for peer in self.electors() {
            out.send(peer, Message::PreVote { term, last });
        }
    }

    /// Whom to ask for votes.
    fn electors(&self) -> Vec<NodeId> {
        self.configuration().electors().iter().filter(|id| *id != self.config.id).collect()
    }

    /// Voters and others answer alike, here and in [`Raft::on_vote`]: whose vote counts is for the candidate's
    /// configuration to say. This log may not hold yet the entry that made this replica a voter, and the group may
    /// need it for its next leader (section 4.1).
    pub(crate) fn on_pre_vote(
        &mut self,
        now: Instant,
        from: NodeId,
        term: u64,
        last: LogId,
        out: &mut Effects<Raft>,
    ) -> Handled {
        // A rival's question that has merely crossed an election says nothing of its outcome.
        let has_failed =
            term > self.term && (self.backed() == Some(from) || last < self.log.last());
        let is_over = self.leader().is_some() || has_failed;
        if self.leader() == Some(from) || !self.leader_is_alive(now) && is_over {
            self.excuses = None;
        }
        if self.leader_is_alive(now) {
            return Err(Ignored::LeaderAlive);
        }
        if last < self.log.last() {
            self.stand_in_for(now, from);
            self.is_needed |= self.configuration().learners.contains(self.config.id);
        }
        let granted = term > self.term && last >= self.log.last();
        if granted && self.cedes_to(from, (term, last)) {
            self.ceded = Some((term, from));
            self.role = Role::Follower { leader: None, incoming: None };
            assert_eq!(self.backed(), Some(from), "it stands back for one, and waits for another");
        }
        let term = if granted { term } else { self.term };
        out.send(from, Message::PreVoteReply { term, granted });
        Ok(())
    }

    /// Two whose pre-votes cross would both be granted, and split the vote: every second time, where a round trip is
    /// a good part of the timeout. Each sees the other's, so one can stand back. Only once a term: the rival may be
    /// deaf.
    fn cedes_to(&self, rival: NodeId, (term, last): (u64, LogId)) -> bool {
        let is_new = self.ceded.is_none_or(|(before, _)| before < term)
            || self.config.planted.is(Mutant::AlwaysCede);
        let stands = matches!(self.role, Role::PreCandidate { .. }) && is_new;
        // Only a witness stands back for a witness, and it loses every tie with a full replica.
        let (planted, is_full) = (self.config.planted, !self.is_witness(rival));
        let is_alike = self.is_a_witness() && !planted.is(Mutant::WitnessesSplit);
        let is_serious = self.configuration().votes(rival) && (is_full || is_alike);
        let defers = self.is_a_witness() && is_full && !planted.is(Mutant::WitnessNeverCedes);
        let own = (!defers).then_some(self.config.id);
        let is_ahead = (term, last, Some(rival)) > (self.term + 1, self.log.last(), own);
        stands && is_serious && is_ahead && !planted.is(Mutant::NeverCede)
    }

    pub(crate) fn on_pre_vote_reply(
        &mut self,
        now: Instant,
        from: NodeId,
        term: u64,
        granted: bool,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let Role::PreCandidate { granted: votes } = &mut self.role else {
            return Err(Ignored::WrongRole);
        };
        if !granted || term != self.term + 1 {
            self.excuses = None;
            return Err(Ignored::StaleReply);
        }
        if !votes.insert(from) {
            return Err(Ignored::Duplicate);
        }
        let votes = votes.clone();
        if self.reached(&votes) {
            self.become_candidate(now, false, out);
        }
        Ok(())
    }

    /// Stands for election; `transfer` if its leader asked it to.
    pub(crate) fn become_candidate(
        &mut self,
        now: Instant,
        transfer: bool,
        out: &mut Effects<Raft>,
    ) {
        assert!(!self.is_leading(), "a leader does not stand");
        self.term += 1;
        self.term_began = now;
        self.vote = Some(self.config.id);
        self.save_hard(out);
        (self.role, self.excuses) = (Role::Candidate { granted: NodeSet::new() }, Some(0));
        self.arm_election(now);
        // Votes take two syncs in a row. Where those outlast the timeout, nobody would ever be elected.
        self.deadline = self.deadline + self.config.election.1 * self.lapses;
        let (term, last) = (self.term, self.log.last());
        for peer in self.electors() {
            out.send(peer, Message::Vote { term, last, transfer });
        }
        // Its own vote counts like any other: once it is durable.
        out.send(self.config.id, Message::Voted { term });
    }

    pub(crate) fn on_vote(
        &mut self,
        now: Instant,
        from: NodeId,
        last: LogId,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let free =
            self.vote.is_none_or(|to| to == from) || self.config.planted.is(Mutant::VoteTwice);
        let granted = free && last >= self.log.last();
        if granted {
            if self.vote.is_none() {
                self.vote = Some(from);
                self.save_hard(out);
            }
            // A vote ends this replica's own attempt in an earlier term's name, and gives the other time.
            if matches!(self.role, Role::PreCandidate { .. }) {
                self.role = Role::Follower { leader: None, incoming: None };
            }
            if !self.is_leading() {
                self.arm_election(now);
                self.excuses = Some(0);
            }
        }
        out.send(from, Message::VoteReply { term: self.term, granted });
        Ok(())
    }

    pub(crate) fn on_vote_reply(
        &mut self,
        now: Instant,
        from: NodeId,
        granted: bool,
        out: &mut Effects<Raft>,
    ) -> Handled {
        if granted {
            return self.count_vote(now, from, out);
        }
        if self.leader().is_none() {
            self.excuses = None;
        }
        Err(Ignored::StaleReply)
    }

    pub(crate) fn on_voted(&mut self, now: Instant, out: &mut Effects<Raft>) -> Handled {
        if let Role::Candidate { .. } = self.role {
            self.allow_for_syncs(now);
        }
        self.count_vote(now, self.config.id, out)
    }

    /// The election timeout has passed. Who still syncs its term has neither asked nor answered anybody in it, and
    /// would only spoil that election.
    pub(crate) fn on_election_timeout(&mut self, now: Instant, out: &mut Effects<Raft>) {
        if self.term_saved <= out.durable() || self.leader().is_some() {
            return self.become_pre_candidate(now, out);
        }
        self.arm_election(now);
        self.allow_for_syncs(now);
    }

    /// The disks of others may be as slow as its own is with this term; and rivals part only by waits that differ by
    /// more than a vote takes (section 9.2).
    fn allow_for_syncs(&mut self, now: Instant) {
        let sync = now.since(self.term_began).min(self.config.election.1 * 2);
        if sync > self.config.election.0 / 2 {
            self.deadline = self.deadline.max(now + self.prng.span(sync * SYNCS.0, sync * SYNCS.1));
        }
    }

    fn count_vote(&mut self, now: Instant, from: NodeId, out: &mut Effects<Raft>) -> Handled {
        let Role::Candidate { granted } = &mut self.role else {
            return Err(Ignored::WrongRole);
        };
        if !granted.insert(from) {
            return Err(Ignored::Duplicate);
        }
        let granted = granted.clone();
        if self.reached(&granted) {
            self.become_leader(now, out);
        }
        Ok(())
    }

    fn become_leader(&mut self, now: Instant, out: &mut Effects<Raft>) {
        assert_eq!(self.vote, Some(self.config.id), "elected without its own vote");
        self.is_needed = false;
        let last = self.log.last().index;
        let progress = |id| (id, Progress::new(last, now).into());
        self.role = Role::Leader(Leader {
            followers: self.peers().into_iter().map(progress).collect(),
            own: 0,
            disk: Disk::new(0, now),
            noop: last + 1,
            reads: Reads::default(),
            lease: Lease::default(),
            thrift: Thrift::default(),
            forgettable: Forgettable::default(),
            transfers: 0,
            spooled: None,
            handover: None,
        });
        self.deadline = now + self.config.heartbeat;
        self.active(now);
        self.settle_in(now);
        self.append_own([Kind::Noop], out);
        self.feed_all(now, out);
    }
}
