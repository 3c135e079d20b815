//! The one exception to "a read meets every acknowledged write": with R=1, a former owner that a move has passed over
//! answers from what it has (docs/decisions/2027-01-09-joint-quorums.md).

use super::cluster::Cluster;
use leaderless::{Leaderless, Members};
use node::GroupId;
use std::collections::BTreeMap;
use stdx::NodeId;

/// The newest configuration of each partition that any node has known.
#[derive(Default)]
pub(super) struct Newest(BTreeMap<GroupId, Members>);

impl Newest {
    pub(super) fn look<W>(&mut self, cluster: &Cluster<W>) {
        let nodes = cluster.world.ids().filter_map(|id| cluster.world.core(id));
        for (group, core) in nodes.flat_map(|it| it.quorums()) {
            let members = core.members();
            if self.0.get(&group).is_none_or(|it| it.epoch < members.epoch) {
                self.0.insert(group, members);
            }
        }
    }

    /// Whether `node` takes somebody for an owner who is none any more, and who has not heard of joint quorums. Of one
    /// that is down nobody can tell.
    pub(super) fn may_ask_former<W>(&self, cluster: &Cluster<W>, node: NodeId) -> bool {
        let cores = |id| cluster.world.core(id).into_iter().flat_map(|it| it.quorums());
        let stands_alone =
            |core: &Leaderless, id| core.is_owner() && core.members().replaced != Some(id);
        let is_passed_over = |group, id| {
            self.0.get(&group).is_some_and(|it| !it.owners.contains(id))
                && (!cluster.world.is_up(id)
                    || cores(id).any(|(it, core)| it == group && stands_alone(core, id)))
        };
        cores(node)
            .any(|(group, core)| core.members().owners.iter().any(|id| is_passed_over(group, id)))
    }
}
