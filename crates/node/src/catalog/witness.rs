//! Where the witness of a partition is (`raft::witness` says what it does).
//!
//! Under a contract with WITNESS each partition has exactly one; while it moves, one before and one after. A replica
//! is a witness from its first record to its last, and whoever knows its id must know that: so the id says it. Under
//! such a contract even ones go to witnesses, odd ones to the others.
//!
//! A zone that the contract names gets the witness and no other replica. That is seen to when a replica is placed: a
//! node that is started in another zone keeps what it has.

use super::plan::Loads;
use super::{Catalog, Partition};
use crate::contract::Contract;
use alloc::string::String;
use stdx::NodeId;

/// The zone of the witness, if the contract names one.
pub(crate) fn witness_zone(contract: &Contract) -> Option<&str> {
    contract.witness.as_deref().filter(|zone| !zone.is_empty())
}

impl Contract {
    /// Which replicas are witnesses, if any are.
    pub(crate) fn witnesses(&self) -> Option<fn(NodeId) -> bool> {
        self.witness.as_ref()?;
        Some(|replica| replica.0.is_multiple_of(2))
    }

    /// Whether the replica with this id is a witness.
    pub fn is_witness(&self, replica: NodeId) -> bool {
        self.witnesses().is_some_and(|is_one| is_one(replica))
    }

    /// The node of the witness among these replicas.
    pub(crate) fn witness_of(&self, places: &[(NodeId, NodeId)]) -> Option<NodeId> {
        places.iter().find(|(replica, _)| self.is_witness(*replica)).map(|(_, node)| *node)
    }
}

impl Catalog {
    /// An id that no replica had before.
    pub(super) fn new_replica(&mut self, contract: &Contract, is_witness: bool) -> NodeId {
        let fits = contract.is_witness(NodeId(self.next_replica)) == is_witness;
        self.next_replica += if fits { 1 } else { 2 };
        NodeId(self.next_replica - 1)
    }

    /// Whether a new replica of this kind may be on `node`.
    pub(super) fn may_host(&self, node: NodeId, contract: &Contract, is_witness: bool) -> bool {
        let is_in = |zone: &str| self.register.get(node).is_some_and(|it| it.zone == zone);
        witness_zone(contract).is_none_or(|zone| is_in(zone) == is_witness)
    }

    /// Those of the nodes that may.
    pub(super) fn hosting(&self, loads: &Loads, contract: &Contract, is_witness: bool) -> Loads {
        let fit = loads.iter().filter(|(node, _)| self.may_host(**node, contract, is_witness));
        fit.map(|(node, load)| (*node, *load)).collect()
    }

    /// Whether these nodes will do for a partition of so many replicas.
    pub(super) fn admit_witness(
        &self,
        contract: &Contract,
        replicas: usize,
        nodes: &[NodeId],
    ) -> Result<(), String> {
        let Some(zone) = witness_zone(contract) else { return Ok(()) };
        let inside = nodes.iter().filter(|it| self.may_host(**it, contract, true)).count();
        let (outside, full) = (nodes.len() - inside, replicas - 1);
        if inside > 0 && outside >= full {
            return Ok(());
        }
        Err(format!(
            "WITNESS={zone} needs a node in zone {zone} and {full} elsewhere: there are {inside} and {outside}"
        ))
    }

    /// Which of `nodes` would have the witness if `partition` went there: the one that has it, else the last of the new
    /// ones that may.
    pub(super) fn witness_among(
        &self,
        (contract, partition): (&Contract, &Partition),
        nodes: &[NodeId],
    ) -> Result<Option<NodeId>, String> {
        let Some(before) = contract.witness_of(partition.serving()) else { return Ok(None) };
        let name = &partition.name;
        if nodes.len() < 3 {
            return Err(format!("keyspace {name} has a witness: expected 3 nodes or more"));
        }
        let is_new = |node: &NodeId| partition.serving().iter().all(|(_, at)| at != node);
        let mut new = nodes.iter().copied().filter(is_new);
        let heir = new.clone().rfind(|node| self.may_host(*node, contract, true));
        let of = witness_zone(contract).map_or(String::new(), |zone| format!(" of zone {zone}"));
        let witness = nodes.contains(&before).then_some(before).or(heir).ok_or_else(|| {
            format!("the witness of keyspace {name} is on node {before}: keep that, or name a new node{of}")
        })?;
        match new.find(|node| *node != witness && !self.may_host(*node, contract, false)) {
            Some(node) => Err(format!(
                "node {node} is{of}, where keyspace {name} has its witness and no keys; node {witness} would be that"
            )),
            None => Ok(Some(witness)),
        }
    }

    /// Whether a node that leaves waits for `node`: with a witness, three or four replicas move only if all are up;
    /// more, if the witness is; owners of versions, if all are; and a damaged one is replaced on the way.
    pub(crate) fn holds_up_leaving(&self, node: NodeId) -> bool {
        let is_left =
            |it: &Partition| self.register.leaving().any(|other| it.replica_on(other).is_some());
        let mut shared = self.partitions().filter(|(_, it)| it.replica_on(node).is_some());
        shared.any(|(keyspace, it)| {
            let needs_all = keyspace.contract.witness.is_some() && it.members.len() < 5
                || self.level >= crate::level::IN_TURNS
                    && matches!(
                        keyspace.contract.replication,
                        crate::contract::Replication::Quorum { .. }
                    );
            let is_witness = keyspace.contract.witness_of(it.serving()) == Some(node);
            (needs_all || is_witness || it.sound_on(node).is_none()) && is_left(it)
        })
    }

    /// Before and after every move a partition has as many witnesses as its contract.
    pub(super) fn check_witnesses(&self) {
        for (keyspace, partition) in
            self.partitions().filter(|(it, _)| it.contract.witness.is_some())
        {
            let after = partition.move_underway().map(|it| &it.to);
            for side in after.into_iter().chain([partition.serving()]) {
                let witnesses = side.iter().filter(|(id, _)| keyspace.contract.is_witness(*id));
                assert_eq!(witnesses.count(), 1, "witnesses of {}", partition.name);
                assert!(side.len() >= 3, "{} has no majority without its witness", partition.name);
            }
        }
    }
}
