//! Whether enough nodes are up for a step of placement. Without them it would wait for ever, or stop its keyspace.

use super::plan::Able;
use super::{Catalog, Change, Changed, Keyspace, Move, Partition, Planned};
use crate::contract::Replication;
use crate::quorum::is_leaderless;
use protocol::quorum::majority;
use stdx::NodeId;

fn nodes(places: &[(NodeId, NodeId)]) -> Vec<NodeId> {
    places.iter().map(|(_, node)| *node).collect()
}

/// Whether so many of the nodes of partition `name` are up.
fn enough(name: &str, nodes: &[NodeId], needs: usize, up: Able<'_>) -> Result<(), String> {
    let (heard, of) = (nodes.iter().filter(|node| up(**node)).count(), nodes.len());
    if heard >= needs {
        return Ok(());
    }
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    let nodes = nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    Err(format!(
        "keyspace {name} would have no quorum: of its replicas on nodes {nodes} {heard} of {of} are up, and {needs} \
         must agree"
    ))
}

impl Planned {
    fn of(partition: &Partition, it: &Move) -> Planned {
        Planned { name: partition.name.clone(), from: nodes(&it.from), to: nodes(&it.to) }
    }

    /// Why it could not be carried out.
    pub(super) fn preflight(&self, keyspace: &Keyspace, up: Able<'_>) -> Result<(), String> {
        let (from, to) = (self.from.len(), self.to.len());
        let (before, after) = match keyspace.contract.replication {
            Replication::Abd { r, w, .. } => (from + 1 - usize::from(r.min(w)), usize::from(w)),
            // A new owner meets every one that stays: any may be the only one with a write.
            Replication::Quorum { .. } => (1, to),
            // A majority without the witness must hold what that has forgotten, whichever node has it.
            _ => (majority(from), majority(to) + usize::from(keyspace.contract.witness.is_some())),
        };
        enough(&self.name, &self.from, before, up)?;
        enough(&self.name, &self.to, after, up)
    }
}

impl Catalog {
    /// The moves that a change would begin. Refused by name if one of them lacks a quorum, or a partition that is to
    /// hand over keys or take them.
    pub(crate) fn foresee(&self, change: Change, up: Able<'_>) -> Result<Vec<Planned>, String> {
        let mut then = self.clone();
        if let Changed::Refused(why) = then.change(change) {
            return Err(why);
        }
        let mut begun = Vec::new();
        for (keyspace, partition) in then.partitions() {
            let group = partition.group;
            if let Some(it) = partition.move_underway().filter(|_| !self.is_moving(group)) {
                let planned = Planned::of(partition, it);
                planned.preflight(keyspace, up)?;
                begun.push(planned);
            }
            if keyspace.reshard.as_ref().is_some_and(|it| [it.from, it.to].contains(&group))
                && self.get(&keyspace.name).is_some_and(|it| it.reshard.is_none())
            {
                let nodes = nodes(&partition.members);
                enough(&partition.name, &nodes, majority(nodes.len()), up)?;
                self.foresee_handover(keyspace, up)?;
            }
        }
        Ok(begun)
    }

    /// Over quorums every node has to promise something, and not every contract holds across partitions.
    fn foresee_handover(&self, keyspace: &Keyspace, up: Able<'_>) -> Result<(), String> {
        let contract = keyspace.reshard.as_ref().map(|it| &it.contract);
        let Some(contract) = contract.filter(|it| is_leaderless(it.replication)) else {
            return Ok(());
        };
        let name = &keyspace.name;
        if let Err(error) = crate::quorum::built(contract) {
            return Err(format!(
                "keyspace {name} would not keep its promise in several partitions: {error}"
            ));
        }
        if let Some(node) = self.register.leaving().next() {
            return Err(format!(
                "keyspace {name} is over quorums, so every node takes part: node {node} is leaving"
            ));
        }
        match self.register.iter().find(|(node, _)| !up(*node)) {
            Some((node, _)) => Err(format!(
                "keyspace {name} is over quorums, so every node takes part: node {node} is silent"
            )),
            None => Ok(()),
        }
    }

    /// A partition whose move waits for a silent node, and holds up all others: one that it goes to or, where nobody
    /// leads or there is a witness, any that it needs.
    pub(crate) fn stalled(&self, up: Able<'_>) -> Option<&Partition> {
        self.partitions().find_map(|(keyspace, partition)| {
            let it = partition.move_underway().filter(|it| it.stage == super::Stage::Underway)?;
            let is_lost = it.to.iter().any(|place| !it.from.contains(place) && !up(place.1));
            let contract = &keyspace.contract;
            let lacks = (is_leaderless(contract.replication) || contract.witness.is_some())
                && Planned::of(partition, it).preflight(keyspace, up).is_err();
            (is_lost || lacks).then_some(partition)
        })
    }
}
