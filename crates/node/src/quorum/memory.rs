//! What replicas over quorums keep counts towards a node's ceiling of memory (`crate::tables`).
//!
//! Nobody decides for all replicas, so whoever coordinates refuses what adds if any owner has said that it is full.
//! That is heard now and then: a ceiling may be passed by what is written meanwhile.

use crate::message::GroupId;
use crate::state::Node;

impl Node {
    /// Counts what a replica keeps: about as much as it needs of the log.
    pub(super) fn weigh_quorum(&mut self, id: GroupId) {
        let Some(member) = self.quorums.members.get_mut(&id) else { return };
        let before = core::mem::replace(&mut member.weight, member.core.log_weight());
        self.used = self.used - before + member.weight;
        self.quorums.weight = self.quorums.weight - before + member.weight;
    }

    /// What was counted of a replica; none if it is not here.
    pub(crate) fn quorum_bytes(&self, id: GroupId) -> Option<u64> {
        self.quorums.members.get(&id).map(|member| member.weight)
    }

    /// Whether an owner has no room, as far as is known here.
    pub(super) fn is_quorum_full(&self, id: GroupId) -> bool {
        let me = self.identity.node;
        let is_full = |node| if node == me { self.is_full() } else { self.leaders.is_full(node) };
        let member = &self.quorums.members[&id];
        match member.core.registers() {
            Some(core) => core.configuration().owners.iter().any(is_full),
            None => member.info.keyspace.members.iter().any(|(_, node)| is_full(*node)),
        }
    }
}
