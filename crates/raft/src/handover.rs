//! Leadership transfer: section 3.10. The leader takes no more proposals, brings the target's log up to its own end,
//! and tells it to stand at once. The target's Vote says so, or the others would refuse it for their leader's sake.
//!
//! Four roads lead here: the host asks for it ([`crate::Request::Transfer`]), this replica should not lead (its host
//! says so, or its configuration has removed it: it then stops leading in any case), a voter of a higher priority
//! has caught up, and this replica only stands in (`witness`).
//!
//! A leader that cannot keep up would wait for an answer that lies in its own backlog, and so stay for the very reason
//! for which it should go. It tells the target right behind the last entry ([`crate::Request::Abdicate`]).

use crate::state::{Flow, Handover, Leader, Progress, Role};
use crate::step::Handled;
use crate::{Ignored, Message, Raft};
use core::cmp::Reverse;
use protocol::{Effects, Instant, Mutant, NodeId};
use stdx::Duration;

/// In election timeouts: after a handover for priority's sake, no other for so long; and a replica whose host asked it
/// to step down does not ask for leadership by its priority for so long.
const REST: u32 = 20;
/// In the shortest election timeouts: so much longer a leader waits for a target whose answers are only late.
const GRACE: u32 = 2;

impl Raft {
    pub(crate) fn on_transfer(
        &mut self,
        now: Instant,
        to: NodeId,
        out: &mut Effects<Raft>,
    ) -> Handled {
        let leader = self.leader_mut()?;
        if leader.handover.is_some() {
            return Err(Ignored::Duplicate);
        }
        if !self.is_heir(to) {
            return Err(Ignored::NotAVoter);
        }
        self.begin_handover(now, to, false, out);
        Ok(())
    }

    /// The link keeps its order, so the target will hold the log when it is told. If not, it may lose, and the group
    /// is without a leader for a timeout: no vote is given for less than usual.
    pub(crate) fn on_abdicate(
        &mut self,
        now: Instant,
        to: NodeId,
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.on_transfer(now, to, out)?;
        assert!(self.is_handing_over(), "it abdicates, and takes proposals");
        if self.has_sent_all(to) {
            self.tell_to_stand(now, out);
        }
        Ok(())
    }

    /// Whether leadership may go to `id` at all.
    pub(crate) fn is_heir(&self, id: NodeId) -> bool {
        let would = !self.is_witness(id) && !self.shuns(id);
        id != self.config.id && self.voters().contains(id) && would
    }

    /// Whether the host has heard that `id` is [unfit](crate::Config::unfit), from now on. Leadership is not handed to
    /// such a one: it would decline, and the group take no writes meanwhile.
    pub fn shun(&mut self, id: NodeId, does: bool) {
        _ = if does { self.config.shunned.insert(id) } else { self.config.shunned.remove(id) };
    }

    /// See [`Raft::shun`].
    pub fn shuns(&self, id: NodeId) -> bool {
        self.config.shunned.contains(id)
    }

    /// Whether this leader is about to let another lead.
    pub fn is_handing_over(&self) -> bool {
        self.leads().is_some_and(|leader| leader.handover.is_some())
    }

    /// Whether leadership could pass to `to` at once: a voter that has caught up, while members do not change and
    /// nothing else is handed over.
    pub fn could_lead(&self, now: Instant, to: NodeId) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        // Who is quiet holds all there is.
        let level = self.is_quiet()
            || self.is_caught_up(now, to)
            || leader.followers.get(&to).is_some_and(|it| self.keeps_pace(it, now));
        level && self.is_open_to(to)
    }

    /// The same for [`crate::Request::Abdicate`]: a voter that was sent all there is, whatever it has answered.
    pub fn could_succeed(&self, to: NodeId) -> bool {
        self.has_sent_all(to) && self.is_open_to(to)
    }

    fn is_open_to(&self, to: NodeId) -> bool {
        let is_free = |it: &Leader| it.handover.is_none() && self.commit >= it.noop;
        self.leads().is_some_and(is_free)
            && self.is_settled()
            && self.is_heir(to)
            && !self.is_absent(to)
    }

    fn has_sent_all(&self, to: NodeId) -> bool {
        let progress = self.leads().and_then(|leader| leader.followers.get(&to));
        progress.is_some_and(|it| it.was_sent(self.log.last().index))
    }

    /// Whether a follower is near and holds what is committed: if it is late, so are the others.
    fn keeps_pace(&self, progress: &Progress, now: Instant) -> bool {
        self.is_near(progress, now) && progress.matched >= self.commit
    }

    /// Whether a follower answers, and was sent all there is.
    fn is_near(&self, progress: &Progress, now: Instant) -> bool {
        progress.was_sent(self.log.last().index)
            && now.since(progress.heard) < self.config.election.1
    }

    pub(crate) fn on_step_down(&mut self, now: Instant, out: &mut Effects<Raft>) -> Handled {
        self.rests_until = now + self.config.election.1 * REST;
        self.leader_mut()?;
        self.retire(now, out);
        Ok(())
    }

    /// Leads no more: hands over to the best follower if there is one, and steps down in any case. A single voter
    /// has nobody to leave the group to, and goes on.
    pub(crate) fn retire(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let Ok(leader) = self.leader_mut() else { return };
        if let Some(handover) = &mut leader.handover {
            handover.leaves = true;
            return;
        }
        let alone = self.configuration().electors();
        if alone.iter().eq([self.config.id]) {
            return;
        }
        match self.best_heir(now) {
            Some(heir) => self.begin_handover(now, heir, true, out),
            None => self.step_down(now, out),
        }
    }

    /// The voter to lead instead: one that answers and whose log is nearest to this one's, by priority first.
    fn best_heir(&self, now: Instant) -> Option<NodeId> {
        let Role::Leader(leader) = &self.role else { return None };
        let able = |(id, progress): &(&NodeId, &Progress)| {
            self.is_heir(**id)
                && matches!(progress.flow, Flow::Replicate { .. })
                && self.caught_up(progress, now)
        };
        let heirs = leader.followers.iter().map(|(id, it)| (id, &**it)).filter(able);
        heirs.max_by_key(|(id, p)| (p.priority, p.matched, Reverse(**id))).map(|(id, _)| *id)
    }

    pub(crate) fn begin_handover(
        &mut self,
        now: Instant,
        to: NodeId,
        leaves: bool,
        out: &mut Effects<Raft>,
    ) {
        let until = now + self.config.election.0;
        let Ok(leader) = self.leader_mut() else { return };
        assert!(leader.handover.is_none(), "two handovers at once");
        leader.handover = Some(Handover { to, until, told: false, leaves });
        if !self.config.planted.is(Mutant::RestInHandover) {
            self.active(now); // It may have asked its followers to be quiet just before.
        }
        self.feed_all(now, out);
        self.hand_over(now, out);
    }

    /// Tells the target to stand, once it holds all that this leader has.
    pub(crate) fn hand_over(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let Some(Leader { handover: Some(handover), followers, .. }) = self.leads() else { return };
        let matched = followers.get(&handover.to).map_or(0, |progress| progress.matched);
        assert!(matched <= self.log.last().index, "a follower is ahead of its leader");
        if matched == self.log.last().index || self.config.planted.is(Mutant::TransferWithoutLog) {
            self.tell_to_stand(now, out);
        }
    }

    /// Once in a handover.
    fn tell_to_stand(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let (term, until) = (self.term, now + self.config.election.0);
        let handover = self.leader_mut().ok().and_then(|leader| leader.handover.as_mut());
        let Some(handover) = handover.filter(|it| !it.told) else { return };
        let to = handover.to;
        (handover.told, handover.until) = (true, until);
        // The voters will elect another though they hear this one. For the whole term, also if the transfer is
        // given up, since TimeoutNow and the Vote may arrive late.
        self.give_up_lease();
        // Early: that this replica leads `term` has been durable since before its election; nothing else is said.
        out.send_early(to, Message::TimeoutNow { term });
    }

    pub(crate) fn on_timeout_now(
        &mut self,
        now: Instant,
        from: NodeId,
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.follow(now, from)?;
        if !self.may_stand() {
            return Err(Ignored::NotAVoter);
        }
        self.become_candidate(now, true, out);
        Ok(())
    }

    /// At the leader's deadline: a target that has not been elected by now is given up. Who should not lead leaves
    /// anyway; others go on.
    pub(crate) fn give_up_handover(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let Some(leader) = self.leads() else { return };
        let Some(Handover { to, until, told, leaves }) = leader.handover else { return };
        let is_near = !told && leader.followers.get(&to).is_some_and(|it| self.is_near(it, now));
        if now < until || is_near && now < until + self.config.election.0 * GRACE {
            return;
        }
        self.leader_mut().expect("just seen").handover = None;
        if leaves {
            self.step_down(now, out);
        }
    }

    /// At the leader's deadline: a caught-up voter of a higher priority leads instead. It is safe and live whatever the
    /// numbers say, since nothing but the choice of the target rests on them; and they cannot make leadership wander,
    /// since it comes to rest for [`REST`] election timeouts.
    pub(crate) fn prefer(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let Role::Leader(leader) = &self.role else { return };
        let busy = leader.handover.is_some() || self.commit < leader.noop || !self.is_settled();
        if busy || now < self.prefers_from {
            return;
        }
        let Some(heir) = self.best_heir(now) else { return };
        if leader.followers[&heir].priority > self.priority(now) {
            self.prefers_from = now + self.config.election.1 * REST;
            self.begin_handover(now, heir, false, out);
        }
    }

    /// How much this replica wants to lead.
    pub(crate) fn priority(&self, now: Instant) -> u8 {
        if now < self.rests_until { 0 } else { self.config.priority }
    }

    /// The earliest that a new leader looks for one of a higher priority.
    pub(crate) fn settle_in(&mut self, now: Instant) {
        let settled: Duration = self.config.election.1 * 2;
        self.prefers_from = self.prefers_from.max(now + settled);
    }
}
