//! Witnesses: replicas with a vote and a log, and no state (Liskov et al., *Replication in the Harp File System*, SOSP
//! 1991). The others are *full*.
//!
//! To Raft a witness is a follower whose commit index lags, so nothing here bears on figure 3.2. What is at stake is
//! that any majority can go on, as it could without witnesses. A witness has no snapshot to give, hence:
//!
//! **What a voting witness has forgotten, a majority holds without it.** Then every majority has a full replica that
//! the witness's log reaches back to. It forgets only what it knows to be committed, and it learns that in three ways.
//!
//! 1. A leader tells it, but only of what is *stored*: on the disks of a majority of each half, witnesses not counted.
//! 2. By a snapshot, which for a witness is a mark and no more. It takes one only if it lacks the mark's entry, so that
//!    was committed without it; while voters change, only one that the new ones have committed or store.
//! 3. It learnt it under other voters. So they change only once the new ones store all that a witness may know.
//!
//! **A witness leads to give its log away.** When the leader is lost, what it had committed may be on the witness
//! alone, which then votes for nobody. So it stands: later than the others, or when it has refused one of them. It
//! serves nothing, and hands over to the first full replica that has all it has. So does a full replica whose host has
//! no state to serve from ([`crate::Config::unfit`]).
//!
//! The price: while a full replica is away nothing is stored, the witness's log grows, and the group is not quiet.

use crate::state::{Flow, Leader, Progress, Role};
use crate::{Configuration, LogId, Mark, Raft};
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet};
use stdx::Duration;

/// How far a leader has let witnesses forget.
#[derive(Clone, Debug, Default)]
pub(crate) struct Forgettable {
    /// The log is stored up to here.
    pub(crate) stored: u64,
    /// The newest snapshot that one of them was sent.
    pub(crate) skipped: u64,
    /// Until then `stored` stays as it is: new voters that are slower than the old would never be level with it.
    waits_until: Instant,
}

impl Raft {
    /// Whether `id` is a witness: [`crate::Config::witnesses`].
    pub fn is_witness(&self, id: NodeId) -> bool {
        self.config.witnesses.is_some_and(|is_one| is_one(id))
    }

    /// Whether this replica is one.
    pub fn is_a_witness(&self) -> bool {
        self.is_witness(self.config.id)
    }

    /// Whether the host is without a state to serve from, from now on.
    pub fn set_unfit(&mut self, unfit: bool) {
        self.config.unfit = unfit;
    }

    /// Whether this replica leads only to give its log away.
    pub(crate) fn is_stand_in(&self) -> bool {
        self.is_a_witness() || self.config.unfit
    }

    /// Whom to ask instead: who leads, unless that is a witness.
    pub(crate) fn served_by(&self) -> Option<NodeId> {
        self.leader().filter(|id| !self.is_witness(*id))
    }

    /// What a leader knows of witnesses, or does as one.
    pub(crate) fn check_witnesses(&self, leader: &Leader) {
        let Forgettable { stored, skipped, .. } = leader.forgettable;
        assert!(stored <= self.log.last().index, "more is stored than there is");
        assert!(skipped <= self.commit, "a witness was let skip what is not committed");
        let heir = leader.handover.as_ref().map(|handover| handover.to);
        assert!(heir.is_none_or(|id| !self.is_witness(id)), "leadership for a witness");
        if self.is_a_witness() {
            assert_eq!(leader.transfers, 0, "a witness sends a snapshot");
        }
    }

    /// Up to where full replicas that are a majority of `members` hold this leader's log.
    fn stored_by(&self, leader: &Leader, members: &Configuration) -> u64 {
        members.agreed(|id| match leader.followers.get(&id) {
            _ if self.is_witness(id) => 0,
            Some(progress) => progress.matched,
            None => leader.own * u64::from(id == self.config.id),
        })
    }

    /// Looks how far the log is stored.
    pub(crate) fn note_stored(&mut self, now: Instant) {
        let goes_on =
            |it: &&Leader| self.config.witnesses.is_some() && now >= it.forgettable.waits_until;
        let Some(leader) = self.leads().filter(goes_on) else { return };
        let stored = self.stored_by(leader, self.configuration());
        let known = &mut self.leader_mut().expect("just seen").forgettable;
        known.stored = known.stored.max(stored);
    }

    /// A change was refused for rule 3, and is likely to be asked for again. Nobody waits for `voters` that are silent.
    pub(crate) fn wait_for_voters(&mut self, now: Instant, voters: &NodeSet) {
        assert!(self.is_settled(), "a change is asked about within another");
        let full: NodeSet =
            self.heard_lately(now).iter().filter(|id| !self.is_witness(*id)).collect();
        if voters.overlap(&full) < protocol::quorum::majority(voters.len()) {
            return;
        }
        let until = now + self.config.election.0;
        self.leader_mut().expect("it has refused").forgettable.waits_until = until;
    }

    /// How much of what is committed up to `commit` this leader lets `id` know, which may be itself (rule 1).
    pub(crate) fn commit_for(&self, id: NodeId, commit: u64) -> u64 {
        let lags = self.is_witness(id) && !self.config.planted.is(Mutant::WitnessForgets);
        self.leads().filter(|_| lags).map_or(commit, |it| commit.min(it.forgettable.stored))
    }

    /// Whether this replica is a witness that must not take a snapshot up to `mark` for its entries (rule 2).
    pub(crate) fn keeps_entries(&self, mark: &Mark) -> bool {
        let holds = self.log.contains(LogId { term: mark.term, index: mark.index });
        holds && self.is_a_witness() && !self.config.planted.is(Mutant::WitnessTakesSnapshot)
    }

    /// Whether `to` may be sent a snapshot up to `mark` now (rule 2); if so, it counts as sent.
    pub(crate) fn lets_skip(&mut self, to: NodeId, mark: &Mark) -> bool {
        let Some(leader) = self.leads().filter(|_| self.is_witness(to)) else { return true };
        // Who lacks an entry before a joint one that was left, lacks that one too: the new voters committed it.
        let is_changing = self.configuration().is_joint() && self.voters().contains(to);
        if is_changing && mark.configuration.voters != *self.voters() {
            let stored = self.stored_by(leader, &self.configuration().left());
            if mark.index > stored.max(leader.forgettable.stored) {
                return false;
            }
        }
        let known = &mut self.leader_mut().expect("just seen").forgettable;
        known.skipped = known.skipped.max(mark.index);
        true
    }

    /// Whether these voters could go on with any majority of theirs (rule 3). What earlier leaders have let a witness
    /// forget lies before this one's first entry. Rule 2 is for one witness: a second could have helped to commit.
    pub(crate) fn would_store(&self, leader: &Leader, voters: &NodeSet) -> bool {
        let witnesses = voters.iter().filter(|id| self.is_witness(*id)).count();
        if witnesses == 0 || voters == self.voters() {
            return true;
        }
        let Forgettable { stored, skipped, .. } = leader.forgettable;
        let hasty = self.config.planted.is(Mutant::ChangeBeforeStored);
        let needed = if hasty { 1 } else { leader.noop.max(stored).max(skipped) };
        witnesses == 1 && self.stored_by(leader, &Configuration::of(voters.clone())) >= needed
    }

    /// How much longer than others this replica waits before it stands.
    pub(crate) fn reluctance(&self) -> Duration {
        if self.is_stand_in() { self.config.election.1 } else { Duration::ZERO }
    }

    /// This replica has refused `from` for its shorter log. If it is a stand-in, waiting for a better one may be vain.
    pub(crate) fn stand_in_for(&mut self, now: Instant, from: NodeId) {
        let stands = matches!(self.role, Role::Candidate { .. });
        if self.is_stand_in() && !stands && self.configuration().votes(from) {
            self.deadline = self.deadline.min(now);
        }
    }

    /// A stand-in that leads hands over as soon as it can. If it feeds no voter after some time, another may.
    pub(crate) fn pass_on(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let Some(leader) = self.leads().filter(|it| self.is_stand_in() && it.handover.is_none())
        else {
            return;
        };
        let is_fed = |(id, progress): &(&NodeId, &Progress)| {
            let is_heard = now.since(progress.heard) < self.config.election.0;
            self.is_heir(**id) && is_heard && matches!(progress.flow, Flow::Replicate { .. })
        };
        let fed = leader.followers.iter().map(|(id, it)| (id, &**it)).filter(is_fed);
        match fed.map(|(id, progress)| (progress.matched, *id)).max() {
            Some((matched, heir)) if matched == self.log.last().index => {
                self.begin_handover(now, heir, true, out);
            }
            None if now >= self.prefers_from => self.step_down(now, out),
            Some(_) | None => {}
        }
    }
}
