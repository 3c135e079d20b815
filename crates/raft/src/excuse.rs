//! Silence for a known reason: a node has more to read than it can, its host says so, and nobody adds to that.
//!
//! Thousands of groups share that node. Were each to repeat what is not answered, and to give up who is not heard, its
//! backlog would sustain itself. So before a deadline the host names the peers whose words are late
//! ([`crate::Request::Excuse`]), and then
//!
//! - a leader does not step down for want of such a follower, waits for it in order to rest, and says the same to it
//!   again only after pauses that double;
//! - a follower waits another timeout for such a leader;
//! - where nobody can win without such voters, a candidate waits for them, and who has voted waits for the outcome.
//!
//! A backlog may take longer than any timeout. So pauses and waits are measured in the lag that the host reports, as
//! TCP's are in the round trip (RFC 6298); but in [`MOST`] election timeouts at most.
//!
//! **Liveness.** The reason may be wrong, or not the only one. So each wait ends after [`MOST`] such lags; and at once
//! when it is known that nothing is on its way: the leader was started again or is missed by another, a vote was
//! refused, the candidate that it backs asks again, or one does that cannot win.
//!
//! **Safety.** Deadlines are later and heartbeats fewer, as on any slow network. Reads, leases, handovers and
//! changes of members go by real answers.

use crate::state::{Progress, Role};
use crate::step::Handled;
use crate::{Ignored, Raft};
use protocol::{Instant, Mutant, NodeId, NodeSet};
use stdx::Duration;

/// For so many late timeouts in a row a peer is excused; and one of those is so many election timeouts at most.
const MOST: u32 = 8;

/// Before a word is repeated that was said `first` and `last`.
pub(crate) fn pause((first, last): (Instant, Instant), timeout: Duration) -> Duration {
    assert!(first <= last, "repeated before it was said");
    last.since(first).clamp(timeout, timeout * MOST)
}

/// A follower has not answered since it was sent a heartbeat, or `Quiet`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Debt {
    since: Instant,
    /// When it was last sent one.
    asked: Instant,
    /// When it was last excused.
    excused: Option<Instant>,
    /// The next that is due is left out.
    is_deferred: bool,
    /// In place of one it was asked to confirm: the answer may only be waiting for its disk.
    has_question: bool,
}

impl Progress {
    /// It is sent a word that it is to answer.
    pub(crate) fn ask(&mut self, now: Instant) {
        let debt = self.debt.get_or_insert(Debt { since: now, ..Debt::default() });
        (debt.asked, debt.is_deferred, debt.has_question) = (now, false, false);
    }

    /// Whether the word that is due now is left out, because the last is still on its way.
    pub(crate) fn defers(&mut self) -> bool {
        self.debt.as_mut().is_some_and(|debt| core::mem::take(&mut debt.is_deferred))
    }

    /// Whether it may be asked to confirm in its place: once.
    pub(crate) fn takes_question(&mut self) -> bool {
        self.debt.as_mut().is_some_and(|debt| !core::mem::replace(&mut debt.has_question, true))
    }

    /// Whether it was heard or excused within `span`.
    pub(crate) fn attends(&self, now: Instant, span: Duration) -> bool {
        let excused = self.debt.as_ref().and_then(|debt| debt.excused);
        now.since(excused.map_or(self.heard, |at| at.max(self.heard))) < span
    }

    /// False if it owes nothing, or has for too long.
    fn excuse(&mut self, now: Instant, timeout: Duration) -> bool {
        let is_recent = |debt: &&mut Debt| now.since(debt.since) < timeout * MOST;
        let Some(debt) = self.debt.as_mut().filter(is_recent) else { return false };
        debt.is_deferred = now.since(debt.asked) < pause((debt.since, debt.asked), timeout);
        debt.excused = Some(now);
        true
    }
}

impl Raft {
    /// See [`crate::Config::swamped`].
    pub fn set_swamped(&mut self, swamped: Option<Duration>) {
        self.config.swamped = swamped;
    }

    /// To whom it has left the election that it waits for. Who is not heard is no reason for an excuse.
    pub fn backed(&self) -> Option<NodeId> {
        let rival = self.ceded.filter(|(term, _)| *term > self.term).map(|(_, rival)| rival);
        let waits = matches!(self.role, Role::Follower { leader: None, .. });
        rival.or(self.vote).filter(|it| waits && *it != self.config.id)
    }

    /// The election timeout among those who are excused.
    pub(crate) fn late_timeout(&self, lag: Duration) -> Duration {
        let timeout = self.config.election.1;
        match self.config.planted.is(Mutant::IgnoreLag) {
            true => timeout,
            false => lag.clamp(timeout, timeout * MOST),
        }
    }

    pub(crate) fn on_excuse(&mut self, now: Instant, peers: &NodeSet, lag: Duration) -> Handled {
        if now < self.deadline || self.is_quiet() {
            return Err(Ignored::EarlyDeadline);
        }
        let timeout = self.late_timeout(lag);
        let awaits = match &self.role {
            Role::Leader(_) => return self.excuse_followers(now, peers, timeout),
            Role::Follower { leader: Some(leader), .. } => peers.contains(*leader),
            Role::Follower { leader: None, .. } => {
                let spoils = self.config.planted.is(Mutant::SpoilLateElection);
                self.backed().is_some() && self.needs(peers, &NodeSet::new()) && !spoils
            }
            Role::PreCandidate { granted } | Role::Candidate { granted } => {
                self.needs(peers, granted)
            }
        };
        let is_recent = |waited| self.config.election.1 * waited < timeout * MOST;
        let is_endless = self.config.planted.is(Mutant::ExcuseForEver);
        if !awaits || !self.excuses.is_some_and(is_recent) && !is_endless {
            return Err(Ignored::WrongRole);
        }
        self.excuses = self.excuses.map(|waited| waited.saturating_add(1));
        self.arm_election(now);
        assert!(self.deadline > now, "it excuses, and stands at once");
        Ok(())
    }

    /// Whether there is no majority without any of `late` that has not `granted` its vote.
    fn needs(&self, late: &NodeSet, granted: &NodeSet) -> bool {
        let electors = self.configuration().electors();
        let prompt = |id: &NodeId| granted.contains(*id) || !late.contains(*id);
        !self.reached(&electors.iter().filter(prompt).chain([self.config.id]).collect())
    }

    fn excuse_followers(&mut self, now: Instant, peers: &NodeSet, timeout: Duration) -> Handled {
        let confirms = self.config.planted.is(Mutant::ExcuseConfirms);
        let (leader, mut any) = (self.leader_mut()?, false);
        for (id, progress) in &mut leader.followers {
            any |= peers.contains(*id) && !progress.absent && progress.excuse(now, timeout);
            if confirms && peers.contains(*id) {
                progress.confirm(leader.reads.round, now);
            }
        }
        if any {
            self.ask_for_rest_anew(now);
        }
        Ok(())
    }
}
