//! A replica in quarantine declines to lead, and its leader sees only that it has the log. So it tells the nodes of its
//! group, any of which may lead next: at once, in every interval, and when it is over. It is a hint, which lapses.
//! One in doubt (`compare::doubt`) says the same.

use super::HOLDS;
use crate::message::{Content, GroupId};
use crate::state::Node;
use protocol::Effects;
use stdx::{Mutant, NodeId, Now};

impl Node {
    /// Says whether the replica here is fit to lead.
    pub(crate) fn tell_fitness(&self, id: GroupId, out: &mut Effects<Node>) {
        let group = self.groups.get(&id).filter(|_| self.level >= crate::level::FITNESS);
        let Some(group) = group else { return };
        let content = Content::Fitness { group: id, is_fit: group.is_fit() };
        for (_, node) in group.info.keyspace.members.iter().filter(|it| it.1 != self.identity.node)
        {
            out.send_early(*node, self.packet(content.clone())); // Early: it promises nothing.
        }
    }

    pub(crate) fn hear_fitness(&mut self, now: Now, (id, node): (GroupId, NodeId), is_fit: bool) {
        if self.config.planted.is(Mutant::HeirInQuarantine) {
            return;
        }
        let until = now.mono + self.leaders_interval() * HOLDS;
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(replica) = group.info.keyspace.replica_on(node) else { return };
        group.raft.shun(replica, !is_fit);
        if !is_fit {
            self.leaders.unfit.insert((id, replica), until);
        }
    }

    /// A peer is in a new life, and no quarantine outlives one.
    pub(crate) fn forget_fitness(&mut self, node: NodeId) {
        for (id, replica) in self.leaders.unfit.keys() {
            if let Some(group) = self.groups.get_mut(id)
                && group.info.keyspace.node_of(*replica) == Some(node)
            {
                group.raft.shun(*replica, false);
            }
        }
    }

    /// An interval is over.
    pub(super) fn renew_fitness(&mut self, now: Now, out: &mut Effects<Node>) {
        let is_unfit = |id: &&GroupId| self.groups.get(id).is_some_and(|it| !it.is_fit());
        self.census.unsettled.iter().filter(is_unfit).for_each(|id| self.tell_fitness(*id, out));
        for ((id, replica), _) in self.leaders.unfit.extract_if(.., |_, until| *until <= now.mono) {
            self.groups.get_mut(&id).into_iter().for_each(|it| it.raft.shun(replica, false));
        }
    }
}
