//! Deadlines of groups must not outrun the messages that they cause.
//!
//! A turn takes so many inputs and no more. If it also served every deadline, thousands of groups that wake together
//! would say more than is heard; answers would come late, leaders step down, and each election add to the backlog: a
//! failure that sustains itself (Bronson et al., "Metastable Failures in Distributed Systems"). So a turn serves only
//! some, and fewer while peers wait to be heard. Leaders go first, since they come to rest; elections get what is left,
//! and a little in any case.
//!
//! Invariants: a deadline is only ever served late, which is safe; a group stands in each line once; while any does,
//! the next turn is due.

use crate::catalog::CATALOG_GROUP;
use crate::message::GroupId;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeSet, VecDeque};
use protocol::{Effects, Protocol};
use stdx::{Duration, Mutant, Now};

/// A turn serves a deadline for so many inputs that it could take: a heartbeat has two answers, or more.
const INPUTS_EACH: usize = 2;
/// While a whole turn's messages wait. A write to a quiet group costs about eight, and one deadline.
const INPUTS_EACH_BEHIND: usize = 8;
/// So many deadlines are for those that do not lead.
const RESERVED: usize = 2;

/// Groups whose deadlines have passed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overdue {
    leaders: VecDeque<GroupId>,
    others: VecDeque<GroupId>,
    /// With whether they stand among the leaders: one that is elected while it waits must not wait behind the others.
    all: BTreeSet<(GroupId, bool)>,
    /// How many more this turn serves.
    left: usize,
}

impl Overdue {
    fn push(&mut self, id: GroupId, leads: bool) {
        if self.all.insert((id, leads)) {
            self.line(leads).push_back(id);
        }
    }

    fn pop(&mut self) -> Option<GroupId> {
        let leads = match self.left {
            0 => return None,
            1..=RESERVED => self.others.is_empty(),
            _ => !self.leaders.is_empty(),
        };
        let id = self.line(leads).pop_front()?;
        self.all.remove(&(id, leads));
        Some(id)
    }

    fn line(&mut self, leads: bool) -> &mut VecDeque<GroupId> {
        if leads { &mut self.leaders } else { &mut self.others }
    }
}

impl Node {
    /// Before the timers of a turn ring.
    pub(crate) fn ration_deadlines(&mut self, out: &Effects<Node>) {
        let each = if out.unheard() < out.batch() { INPUTS_EACH } else { INPUTS_EACH_BEHIND };
        self.overdue.left = match self.config.planted.is(Mutant::ServeAllDeadlines) {
            true => usize::MAX,
            false => (out.batch() / each).max(RESERVED + 1),
        };
    }

    /// A group's timer has rung, perhaps early. All else waits for the catalog, which therefore does not.
    pub(crate) fn ring(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let is_late = self.overdue.left == 0 || !self.overdue.all.is_empty();
        if is_late && id != CATALOG_GROUP && self.is_due(now, id) {
            return self.overdue.push(id, self.groups[&id].raft.is_leading());
        }
        self.serve_deadline(now, id, out);
    }

    /// All timers have rung: serves those that wait, as far as this turn may.
    pub(crate) fn serve_overdue(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some(id) = self.overdue.pop() {
            self.serve_deadline(now, id, out);
            self.settle(now, out);
        }
        if !self.overdue.all.is_empty() {
            self.timers.set(Timer::Overdue, Some(now.mono + Duration::from_nanos(1)));
        }
    }

    /// One that a message has put off meanwhile says nothing, and does not count.
    fn serve_deadline(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        self.overdue.left = self.overdue.left.saturating_sub(usize::from(self.is_due(now, id)));
        self.raft_due(now, id, out);
    }

    fn is_due(&self, now: Now, id: GroupId) -> bool {
        let deadline = self.groups.get(&id).and_then(|group| group.raft.deadline());
        deadline.is_some_and(|at| at <= now.mono)
    }
}

#[cfg(test)]
mod tests;
