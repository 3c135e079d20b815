//! Silence for a known reason: a node has more to read than it can, its host says so, and nobody adds to that.
//!
//! Thousands of groups share that node. Were each to repeat what is not answered, and to give up who is not heard, its
//! backlog would sustain itself. So before a deadline the host names the peers whose words are late
//! ([`crate::Request::Excuse`]), and then
//!
//! - a leader does not step down for want of such a follower, waits for it in order to rest, and says the same to it
//!   again only after pauses that double;
//! - a follower waits another timeout for such a leader, and a candidate that cannot win without such voters.
//!
//! **Liveness.** The reason may be wrong, or not the only one. So each wait ends after [`MOST`] timeouts; and at once
//! when it is known that nothing is on its way: the leader was started again, another stands, a vote was refused.
//!
//! **Safety.** Deadlines are later and heartbeats fewer, as on any slow network. Reads, leases, handovers and
//! changes of members go by real answers.

use crate::state::{Progress, Role};
use crate::step::Handled;
use crate::{Ignored, Raft};
use protocol::{Instant, Mutant, NodeId, NodeSet};
use stdx::Duration;

/// For so many election timeouts in a row a peer is excused.
pub(crate) const MOST: u8 = 8;

/// Before a word is repeated that was said `first` and `last`.
pub(crate) fn pause((first, last): (Instant, Instant), timeout: Duration) -> Duration {
    assert!(first <= last, "repeated before it was said");
    last.since(first).clamp(timeout, timeout * u32::from(MOST))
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
        let is_recent = |debt: &&mut Debt| now.since(debt.since) < timeout * u32::from(MOST);
        let Some(debt) = self.debt.as_mut().filter(is_recent) else { return false };
        debt.is_deferred = now.since(debt.asked) < pause((debt.since, debt.asked), timeout);
        debt.excused = Some(now);
        true
    }
}

impl Raft {
    /// See [`crate::Config::swamped`].
    pub fn set_swamped(&mut self, swamped: bool) {
        self.config.swamped = swamped;
    }

    pub(crate) fn on_excuse(&mut self, now: Instant, peers: &NodeSet) -> Handled {
        if now < self.deadline || self.is_quiet() {
            return Err(Ignored::EarlyDeadline);
        }
        let awaits = match &self.role {
            Role::Leader(_) => return self.excuse_followers(now, peers),
            Role::Follower { leader, .. } => leader.is_some_and(|id| peers.contains(id)),
            Role::PreCandidate { granted } | Role::Candidate { granted } => {
                let electors = self.configuration().electors();
                let prompt = |id: &NodeId| granted.contains(*id) || !peers.contains(*id);
                !self.reached(&electors.iter().filter(prompt).chain([self.config.id]).collect())
            }
        };
        let is_endless = self.config.planted.is(Mutant::ExcuseForEver);
        if !awaits || self.excuses == 0 && !is_endless {
            return Err(Ignored::WrongRole);
        }
        self.excuses = self.excuses.saturating_sub(1);
        assert!(self.excuses < MOST, "more excuses than it began with");
        self.arm_election(now);
        assert!(self.deadline > now, "it excuses, and stands at once");
        Ok(())
    }

    fn excuse_followers(&mut self, now: Instant, peers: &NodeSet) -> Handled {
        let timeout = self.config.election.1;
        let mut any = false;
        for (id, progress) in &mut self.leader_mut()?.followers {
            any |= peers.contains(*id) && !progress.absent && progress.excuse(now, timeout);
        }
        if any {
            self.ask_for_rest_anew(now);
        }
        Ok(())
    }
}
