//! Whether a node's disk has room for another replica.
//!
//! Nodes say how much they could hold in all, not how much is left: what they hold is added up from the catalog, so a
//! move counts from the moment it is announced, and in a preview too. It is hearsay, and only decides what is proposed.

use super::{Catalog, Keyspace, Partition};
use crate::contract::TableKind;
use crate::message::GroupId;
use alloc::collections::BTreeMap;
use stdx::NodeId;

/// Another move may begin beside fewer than so many, if they have fewer bytes than so many together.
const MOVES: usize = 32;
const MOVING: u64 = 16 << 20;

/// In bytes of states. A node that is not named has room without end, and such a partition takes none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Room {
    pub(crate) capacities: BTreeMap<NodeId, u64>,
    pub(crate) sizes: BTreeMap<GroupId, u64>,
}

/// What is left of it beside the replicas of a catalog.
pub(super) struct Left<'a> {
    room: &'a Room,
    bytes: BTreeMap<NodeId, u64>,
    /// How many moves are on their way, and with how many bytes.
    moving: (usize, u64),
}

impl Room {
    fn size(&self, partition: &Partition) -> u64 {
        self.sizes.get(&partition.group).copied().unwrap_or(0)
    }

    /// What a new replica takes. The files of a table, once they are there, make the capacity less; their pages may
    /// be half empty.
    fn needed(&self, (keyspace, partition): (&Keyspace, &Partition)) -> u64 {
        let size = self.size(partition);
        let files =
            if keyspace.contract.table == TableKind::Disk { size.saturating_mul(2) } else { 0 };
        size.saturating_add(crate::space::as_states(files))
    }

    pub(super) fn beside(&self, catalog: &Catalog) -> Left<'_> {
        let mut left = Left { room: self, bytes: self.capacities.clone(), moving: (0, 0) };
        for (keyspace, partition) in catalog.partitions() {
            for place @ (_, node) in
                partition.members.iter().filter(|it| !keyspace.contract.is_witness(it.0))
            {
                let is_new = partition.move_underway().is_some_and(|it| !it.from.contains(place));
                let size =
                    if is_new { self.needed((keyspace, partition)) } else { self.size(partition) };
                left.bytes.entry(*node).and_modify(|left| *left = left.saturating_sub(size));
            }
            if partition.move_underway().is_some() {
                left.begin((keyspace, partition));
            }
        }
        left
    }
}

impl Left<'_> {
    /// Whether all that is on its way is under Raft, and known to be little.
    pub(super) fn has_spare(&self) -> bool {
        self.moving.0 < MOVES && self.moving.1 < MOVING
    }

    /// Counts a move as on its way.
    pub(super) fn begin(&mut self, (keyspace, partition): (&Keyspace, &Partition)) {
        let is_led = !crate::quorum::is_leaderless(keyspace.contract.replication);
        let size = self.room.sizes.get(&partition.group).filter(|_| is_led).unwrap_or(&MOVING);
        self.moving = (self.moving.0 + 1, self.moving.1.saturating_add(*size));
    }

    /// Whether `target` can take the place of `source`.
    pub(super) fn admits(
        &self,
        of: (&Keyspace, &Partition),
        source: NodeId,
        target: NodeId,
    ) -> bool {
        of.0.contract.witness_of(&of.1.members) == Some(source)
            || self.bytes.get(&target).is_none_or(|left| *left >= self.room.needed(of))
    }

    /// Counts a new replica with keys on `node`.
    pub(super) fn count(&mut self, of: (&Keyspace, &Partition), node: NodeId) {
        let needed = self.room.needed(of);
        self.bytes.entry(node).and_modify(|left| *left = left.saturating_sub(needed));
    }

    /// The same; refused if it does not fit.
    pub(super) fn take(&mut self, of: (&Keyspace, &Partition), node: NodeId) -> Result<(), String> {
        let needed = self.room.needed(of);
        let Some(left) = self.bytes.get_mut(&node) else { return Ok(()) };
        *left = left.checked_sub(needed).ok_or_else(|| {
            format!(
                "the disk of node {node} has room for {} MiB more of data, and keyspace {} takes {}: add space",
                *left >> 20,
                of.1.name,
                needed.div_ceil(1 << 20)
            )
        })?;
        Ok(())
    }
}
