//! How far a move is: how much of a snapshot has left for a new replica, or of the keys that go to another partition,
//! and how long the rest will take.
//!
//! Only the node that sends knows. It tells the others with how it fares (`leaders`), so each can answer whoever asks;
//! what they know is as old as that interval. Over quorums a new owner fetches from all others: they tell it how much
//! there is ([`Held`]), and it says how much it has.

use crate::catalog::Partition;
use crate::message::GroupId;
use crate::snapshot::Purpose;
use crate::state::Node;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use stdx::{Duration, NodeId};
use wire::wire_struct;

/// So many are told at most.
const MOST: usize = 32;

/// Less than this part says nothing of how long the rest will take: it may be only the head of a snapshot.
const SAMPLE: u64 = 1_000;

/// Stands in the place of a node where keys go to a group, not to one of its replicas.
pub(crate) const ITSELF: NodeId = NodeId(0);

/// A snapshot on its way to a replica, or keys on their way to another partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sending {
    /// Whose state it is, or will be.
    pub group: GroupId,
    /// The node that gets it; 0 if keys go to the group.
    pub to: NodeId,
    /// So much has left.
    pub bytes: u64,
    /// About so much there is.
    pub of: u64,
    /// So much left in the last interval, as bytes a second.
    pub rate: u64,
}

wire_struct!(Sending { group, to, bytes, of, rate });

/// How much data a node holds, in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Held {
    /// In all its replicas.
    pub bytes: u64,
    /// In each that another node may not have, or not whole.
    pub each: BTreeMap<GroupId, u64>,
}

wire_struct!(Held { bytes, each });

/// `12 of 40 MiB sent to node 4, about 7 s left`, or without the node
impl fmt::Display for Sending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (size, unit) = if self.of < 10 << 20 { (1 << 10, "KiB") } else { (1 << 20, "MiB") };
        let (sent, of) = (self.bytes / size, self.of / size);
        write!(f, "{sent} of {of} {unit} sent")?;
        if self.to != ITSELF {
            write!(f, " to node {}", self.to)?;
        }
        let left = self
            .of
            .saturating_sub(self.bytes)
            .checked_div(self.rate)
            .filter(|_| self.bytes >= self.of / SAMPLE);
        left.map_or(Ok(()), |seconds| write!(f, ", about {} s left", seconds + 1))
    }
}

impl Node {
    /// How many bytes of a partition are here; none if it has no replica here.
    pub(crate) fn bytes_of(&self, partition: &Partition) -> Option<u64> {
        partition.replica_on(self.identity.node)?;
        let full = self.groups.get(&partition.group).filter(|group| !group.info.is_witness());
        let log = full.map(|group| group.machine.bytes());
        log.or_else(|| self.quorum_bytes(partition.group))
    }

    /// How many bytes of a partition the others who hold it have told of.
    pub(crate) fn bytes_told(&self, partition: &Partition) -> Option<u64> {
        let told = partition.members.iter().filter_map(|(_, node)| self.leaders.held.get(node));
        told.filter_map(|held| held.each.get(&partition.group)).max().copied()
    }

    /// What this node holds.
    pub(crate) fn held(&self) -> Held {
        let mut held = Held::default();
        for (_, partition) in self.catalog().partitions() {
            let Some(bytes) = self.bytes_of(partition) else { continue };
            held.bytes += bytes;
            let view = self.groups.get(&partition.group).and_then(|it| it.view.as_ref());
            if partition.move_underway().is_some()
                || view.is_some_and(|it| matches!(it.purpose, Purpose::Send { .. }))
                || partition.members.len() < self.cluster.nodes.len()
            {
                held.each.insert(partition.group, bytes);
            }
        }
        held
    }

    /// How many bytes a node holds, as far as is known here.
    pub(crate) fn bytes_at(&self, node: NodeId) -> Option<u64> {
        let own = (node == self.identity.node).then(|| self.held().bytes);
        own.or_else(|| self.leaders.held.get(&node).map(|held| held.bytes))
    }

    /// What comes to this node as a new owner: the group, this node, how much is here, and how much there is.
    fn fetched(&self) -> impl Iterator<Item = (GroupId, NodeId, u64, u64)> {
        let me = self.identity.node;
        let moves = self
            .catalog()
            .moves()
            .filter(|(of, it)| it.is_underway() && self.quorums.holds(of.group));
        let coming = moves.filter(move |(_, it)| it.from.iter().all(|(_, node)| *node != me));
        coming.filter_map(move |(partition, _)| {
            let (bytes, of) = (self.bytes_of(partition)?, self.bytes_told(partition)?);
            Some((partition.group, me, bytes, of.max(bytes)))
        })
    }

    /// What leaves this node, one interval after `before`.
    pub(crate) fn sending(&self, before: &[Sending], interval: Duration) -> Vec<Sending> {
        let snapshots = self.census.led_by(self.identity.node).filter_map(|id| {
            let group = &self.groups[&id];
            let view = group.view.as_ref()?;
            let Purpose::Send { to, .. } = view.purpose else { return None };
            let of = group.machine.bytes().max(view.bytes);
            Some((id, group.info.keyspace.node_of(to)?, view.bytes, of))
        });
        let keys = self.copied_ahead().map(|(group, bytes, of)| (group, ITSELF, bytes, of));
        let sending = keys.chain(snapshots).chain(self.fetched()).map(|(group, to, bytes, of)| {
            let known = before.iter().find(|it| (it.group, it.to) == (group, to));
            let gained = bytes.saturating_sub(known.map_or(0, |it| it.bytes));
            let rate = gained.saturating_mul(1_000) / interval.as_millis().max(1) as u64;
            Sending { group, to, bytes, of, rate }
        });
        sending.take(MOST).collect()
    }

    /// What this node knows of a snapshot of the group that is on its way, from wherever.
    pub(crate) fn told_of(&self, group: GroupId) -> Option<&Sending> {
        self.leaders.sending().find(|it| it.group == group && it.to != ITSELF)
    }

    /// What it knows of keys that go to the group.
    pub(crate) fn told_of_keys(&self, group: GroupId) -> Option<&Sending> {
        self.leaders.sending().find(|it| (it.group, it.to) == (group, ITSELF) && it.bytes > 0)
    }
}
