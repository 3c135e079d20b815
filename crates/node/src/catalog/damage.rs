//! Which replicas are damaged, and what is done about them next (`crate::repair`).
//!
//! A damaged replica is a voter that is down for good, on a node that is up. No move keeps one: if its node is among
//! the targets, it gets a replica with a new id, as a newcomer would. So a repair is a move to the same nodes.

use super::keyspace::Places;
use super::plan::{Able, nodes};
use super::{Catalog, Change, Partition, Planned, Stage};
use crate::message::GroupId;
use alloc::vec::Vec;
use protocol::quorum::majority;
use stdx::{Mutant, NodeId, Planted};

impl Partition {
    /// Whether a replica is a member, and not known to be damaged.
    pub(crate) fn counts_on(&self, replica: NodeId) -> bool {
        self.node_of(replica).is_some() && self.damaged.iter().all(|(id, _)| *id != replica)
    }

    /// The replica on a node, unless it is damaged.
    pub(crate) fn sound_on(&self, node: NodeId) -> Option<NodeId> {
        self.replica_on(node).filter(|replica| self.counts_on(*replica))
    }

    /// Whether its sound replicas will never be a majority again.
    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost_without(|_| false)
    }

    /// Whether it would be lost without the replicas on these nodes. Amid a move either side may be the voters.
    pub(crate) fn is_lost_without(&self, nodes: impl Fn(NodeId) -> bool) -> bool {
        let lacks = |voters| self.lacks_majority(voters, &nodes);
        lacks(self.serving()) && self.move_underway().is_none_or(|it| lacks(&it.to))
    }

    /// Whether it may be. A move that goes on though it is recalled has made its targets voters.
    pub(crate) fn may_need(&self, nodes: &[NodeId]) -> bool {
        let lacks = |voters| self.lacks_majority(voters, |node| nodes.contains(&node));
        let recalled = self.move_underway().filter(|it| it.stage == Stage::Recalled);
        lacks(self.serving()) || recalled.is_some_and(|it| lacks(&it.to))
    }

    /// Whether these voters have no majority without the damaged ones and those on some nodes.
    pub(crate) fn lacks_majority(&self, voters: &Places, without: impl Fn(NodeId) -> bool) -> bool {
        let left = voters.iter().filter(|it| !self.damaged.contains(it) && !without(it.1));
        left.count() < majority(voters.len())
    }

    /// Whether of these replicas the one on `node` is damaged.
    pub(crate) fn is_damaged(&self, places: &[(NodeId, NodeId)], node: NodeId) -> bool {
        self.damaged.iter().any(|place| place.1 == node && places.contains(place))
    }
}

impl Catalog {
    /// The replicas that are damaged, and not replaced yet.
    pub fn damaged(&self) -> Vec<NodeId> {
        self.partitions().flat_map(|(_, it)| &it.damaged).map(|(replica, _)| *replica).collect()
    }

    /// These replicas are damaged. Some may be known to be, or gone.
    pub(crate) fn note_damaged(&mut self, replicas: &[NodeId]) {
        for it in self.keyspaces.values_mut().flat_map(|it| &mut it.partitions) {
            let all = it.members.iter().chain(it.serving());
            let named: Vec<_> = all.copied().filter(|(id, _)| replicas.contains(id)).collect();
            it.damaged.extend(named);
            it.damaged.sort_unstable();
            it.damaged.dedup();
        }
    }

    /// A repair that can begin, or the end of a move that stands in the way of one and cannot go on.
    pub(crate) fn next_repair(
        &self,
        up: Able<'_>,
        is_due: impl Fn(GroupId) -> bool,
        planted: Planted,
    ) -> Option<Change> {
        let mut damaged = self.partitions().filter(|(_, it)| !it.damaged.is_empty());
        damaged.find_map(|(keyspace, partition)| {
            let name = partition.name.clone();
            if partition.is_stalled(keyspace, &self.register, up)
                && !planted.is(Mutant::WaitForDamaged)
            {
                return Some(Change::Recall { name });
            }
            let planned = Planned { name, from: nodes(partition), to: nodes(partition) };
            self.admit_move(&planned.name, &planned.to).ok()?;
            planned.preflight((keyspace, partition), &self.register, up).ok()?;
            is_due(partition.group)
                .then_some(Change::Move { name: planned.name, nodes: planned.to })
        })
    }
}
