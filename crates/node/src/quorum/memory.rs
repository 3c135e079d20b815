//! What replicas over quorums keep counts towards a node's ceiling of memory (`crate::tables`).
//!
//! Nobody decides for all replicas, so whoever coordinates refuses what adds if any owner has said that it is full.
//! That is heard now and then: a ceiling may be passed by what is written meanwhile.

use super::served::Core;
use crate::message::GroupId;
use crate::state::Node;
use stdx::Litter;

/// Bytes that a key takes in memory beyond its record: its place in the table, and in the index of the log.
const OF_VERSIONS: u64 = 350;
const OF_REGISTER: u64 = 190;

impl Core {
    pub(super) fn take_litter(&mut self) -> Litter {
        match self {
            Core::Versions(core) => core.take_litter(),
            Core::Registers(core) => core.take_litter(),
        }
    }

    pub(super) fn dissolve(self) -> Litter {
        match self {
            Core::Versions(core) => core.dissolve(),
            Core::Registers(core) => core.dissolve(),
        }
    }

    /// About how many bytes it keeps in memory.
    fn memory(&self) -> u64 {
        let (keys, each) = match self {
            Core::Versions(core) => (core.counts().keys + core.counts().hints, OF_VERSIONS),
            Core::Registers(core) => (core.registers().len(), OF_REGISTER),
        };
        self.log_weight() + keys as u64 * each
    }
}

impl Node {
    /// Counts what a replica keeps, in the log and in memory.
    pub(super) fn weigh_quorum(&mut self, id: GroupId) {
        let Some(member) = self.quorums.members.get_mut(&id) else { return };
        self.sweep.pick_up(member.core.take_litter());
        let before = core::mem::replace(&mut member.weight, member.core.log_weight());
        self.quorums.weight = self.quorums.weight - before + member.weight;
        let before = core::mem::replace(&mut member.memory, member.core.memory());
        self.used = self.used - before + member.memory;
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
