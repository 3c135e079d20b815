//! A leader compares the replicas before a move changes the voters: a new leader knows of no dispute, and a replica
//! that was started again not of its quarantine. It does so when it takes the move up, and again when the learners have
//! caught up, since they may be all that is left afterwards.

use super::Compared;
use crate::catalog::Move;
use crate::group::Group;
use crate::message::GroupId;
use crate::state::Node;
use protocol::Effects;
use stdx::{Instant, NodeId, Now};

/// How long a move waits for sums at first, in election timeouts. Each time it waits twice as long: a replica may be
/// far behind with applying.
const FIRST_WAIT: u32 = 3;
/// How often it asks, while those that came decide nothing. Learners that replace all are asked until they answer.
const TRIES: u8 = 4;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Vetting {
    /// The leader's term, and the move's epoch.
    cause: (u64, u64),
    /// Whether the learners were seen to have caught up.
    with_learners: bool,
    asked: u8,
    until: Instant,
}

impl Node {
    /// Whether a move may change who votes.
    pub(crate) fn vet(
        &mut self,
        now: Now,
        id: GroupId,
        it: &Move,
        out: &mut Effects<Node>,
    ) -> bool {
        let group = &self.groups[&id];
        let (vetting, learners) = (group.vetting(now, it.epoch), group.full_learners());
        let Compared { sums, wrong, .. } = &group.compared;
        if learners.iter().any(|node| wrong.contains(node)) {
            return false;
        }
        if group.raft.voters().len() == 1 && !vetting.with_learners {
            return true;
        }
        let owes = |node: &NodeId| !sums.contains_key(node) && self.can_judge(now, id, *node);
        if vetting.asked > 0 {
            let learner_owes =
                vetting.with_learners && learners.iter().any(|it| !sums.contains_key(it));
            if !learner_owes && !group.judges().iter().any(owes) {
                return true;
            }
            if now.mono < vetting.until {
                return false;
            }
            let is_right =
                group.right_sum().is_some_and(|it| sums.get(&self.identity.node) == Some(&it));
            let stays =
                |place: &(NodeId, NodeId)| it.to.contains(place) && !group.raft.is_witness(place.0);
            let insists = learner_owes && !it.from.iter().any(stays);
            if is_right && !learner_owes || vetting.asked == TRIES && !insists {
                return true;
            }
        }
        let until = now.mono + self.config.election.1 * (FIRST_WAIT << vetting.asked);
        self.groups.get_mut(&id).expect("led here").compared.vetting =
            Vetting { asked: TRIES.min(vetting.asked + 1), until, ..vetting };
        self.ask_for_sums(now, id, out);
        false
    }
}

impl Group {
    /// The one under way, unless it has to begin anew.
    fn vetting(&self, now: Now, epoch: u64) -> Vetting {
        let (cause, last) = ((self.raft.term(), epoch), self.compared.vetting);
        let learners = &self.raft.configuration().learners;
        let with_learners =
            !learners.is_empty() && learners.iter().all(|it| self.raft.is_caught_up(now.mono, it));
        let holds = last.cause == cause && (last.with_learners || !with_learners);
        if holds { last } else { Vetting { cause, with_learners, ..Vetting::default() } }
    }

    /// Whether an operator trusts this leader, and its learners have its sum: they may have the other side's.
    pub(crate) fn has_trusted_learners(&self) -> bool {
        let sum = |node: &NodeId| self.compared.sums.get(node);
        let own = self.leader_node().and_then(|node| sum(&node));
        self.compared.is_trusted
            && own.is_some()
            && self.full_learners().iter().all(|node| sum(node) == own)
    }

    /// The nodes of the learners that hold keys.
    fn full_learners(&self) -> Vec<NodeId> {
        let full =
            self.raft.configuration().learners.iter().filter(|it| !self.raft.is_witness(*it));
        full.filter_map(|it| self.info.keyspace.node_of(it)).collect()
    }
}
