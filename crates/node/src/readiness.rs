//! Whether a node that has started can stand in for another, so that the next may be stopped.
//!
//! To know a leader is not enough, and its heartbeats name no index beyond what the follower has. So each one asks
//! as for a read (ReadIndex), and has caught up once it has applied that index; a witness, once its log holds it. Once
//! in a life: load and moves do not make readiness come and go.

use crate::catalog::{Move, Standing};
use crate::group::Group;
use crate::message::GroupId;
use crate::state::Node;
use protocol::{Effects, Input};
use stdx::{Instant, Now};

/// The context of a node's own questions; those of clients' reads begin at 1.
pub(crate) const CONTEXT: u64 = 0;
/// So many of the longest election timeouts a group may lack its leader. All its nodes lack it at once, and a load
/// balancer would drop them all.
const ELECTIONS: u32 = 2;

/// What a replica has to apply, and since when it knows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Goal {
    index: u64,
    since: Instant,
}

impl Node {
    /// Whether every replica here that is needed has caught up since the start, and has not lost its leader for longer
    /// than an election takes. One in quarantine stands in for nobody, and may be elected in vain again and again.
    /// Nor does a node whose disk hangs, or a newcomer that cannot be given replicas yet.
    pub fn is_ready(&self, now: Now) -> bool {
        let is_orphan = |group: &Group| {
            group.orphaned.is_some_and(|at| now.mono.since(at) > ELECTIONS * self.config.election.1)
        };
        let mut unfit = self.groups.iter().filter(|(_, it)| is_orphan(it) || it.is_quarantined());
        let standing = self.cluster.nodes.get(self.identity.node).map(|it| it.standing);
        !self.leaders.is_stuck
            && standing != Some(Standing::Invited)
            && !self.census.behind.keys().any(|id| self.is_needed(*id))
            && !unfit.any(|(id, _)| self.is_needed(*id))
    }

    /// All are but one that a move is filling, or has relieved. One that an earlier move has filled may not know yet
    /// that it votes.
    fn is_needed(&self, id: GroupId) -> bool {
        let (me, known) = (self.groups[&id].info.replica, self.groups[&id].raft.configuration());
        let voted =
            |it: &Move| it.from.iter().any(|(replica, _)| *replica == me) && known.contains(me);
        known.votes(me)
            || self.catalog().partition(id).and_then(|it| it.move_underway()).is_none_or(voted)
    }

    /// A group has a leader.
    pub(crate) fn ask_for_goal(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(goal) = self.census.behind.get_mut(&id) else { return };
        *goal = None;
        let group = &self.groups[&id];
        // Nodes without levels do not know the question. A learner asks too: it may vote by now, and not know.
        if self.level == 0 {
            self.caught_up(id, out);
        } else if group.raft.is_leading() {
            self.set_goal(now, id, group.raft.last_index(), out);
        } else {
            self.ask_commit(now, id, out);
        }
    }

    /// Asks a group's leader how far it has committed. One that was quiet answers by a heartbeat, too.
    pub(crate) fn ask_commit(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        self.drive(now, id, Input::Request(raft::Request::AskCommit { context: CONTEXT }), out);
    }

    /// So much is committed.
    pub(crate) fn set_goal(&mut self, now: Now, id: GroupId, index: u64, out: &mut Effects<Node>) {
        self.census.behind.entry(id).and_modify(|it| *it = Some(Goal { index, since: now.mono }));
        self.look_at_goal(now, id, out);
    }

    /// A state has moved on, or a witness's log. If that has taken long, what was written meanwhile may take long too.
    pub(crate) fn look_at_goal(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(&Some(Goal { index, since })) = self.census.behind.get(&id) else { return };
        let Group { machine, raft, .. } = &*self.groups[&id];
        // A witness hears of no commit while a full replica is away. A leader names only entries of its own term.
        let holds = raft.is_a_witness() && raft.term_at(index) == Some(raft.term());
        if machine.applied() < index && !holds {
            return;
        }
        if now.mono.since(since) > self.config.request_timeout / 2 {
            return self.ask_for_goal(now, id, out);
        }
        self.caught_up(id, out);
    }

    fn caught_up(&mut self, id: GroupId, out: &mut Effects<Node>) {
        self.census.behind.remove(&id);
        if id == crate::CATALOG_GROUP {
            self.admit_anew(out);
        }
    }
}
