//! Whether enough nodes are up for a step of placement. Without them it would wait for ever, or stop its keyspace.

use super::plan::Able;
use super::{Catalog, Change, Changed, Keyspace, Move, Nodes, Partition, Planned, Room, Stage};
use crate::contract::Replication;
use crate::quorum::is_leaderless;
use protocol::quorum::majority;
use stdx::NodeId;

fn nodes(places: &[(NodeId, NodeId)]) -> Vec<NodeId> {
    places.iter().map(|(_, node)| *node).collect()
}

impl Partition {
    /// Whether so many of these nodes are up, and have none of these replicas that is damaged.
    fn enough(
        &self,
        (nodes, replicas): (&[NodeId], &[(NodeId, NodeId)]),
        needs: usize,
        up: Able<'_>,
    ) -> Result<(), String> {
        let is_able = |node: &&NodeId| up(**node) && !self.is_damaged(replicas, **node);
        let (name, heard, of) = (&self.name, nodes.iter().filter(is_able).count(), nodes.len());
        if heard >= needs {
            return Ok(());
        }
        let mut nodes = nodes.to_vec();
        nodes.sort_unstable();
        let nodes = nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let able = if self.damaged.is_empty() { "up" } else { "up and not damaged" };
        Err(format!(
            "keyspace {name} would have no quorum: of its replicas on nodes {nodes} {heard} of {of} are {able}, and \
             {needs} must agree"
        ))
    }

    /// Whether its move waits for a replica that is silent or damaged: one that it goes to, one that stays and is
    /// needed only afterwards or, where nobody leads, there is a witness or something is damaged, any that it needs.
    pub(super) fn is_stalled(&self, keyspace: &Keyspace, register: &Nodes, up: Able<'_>) -> bool {
        let Some(it) = self.move_underway().filter(|it| it.stage == Stage::Underway) else {
            return false;
        };
        let mut new = it.to.iter().filter(|place| !it.from.contains(place));
        let contract = &keyspace.contract;
        let is_plain = !is_leaderless(contract.replication)
            && contract.witness.is_none()
            && self.damaged.is_empty();
        // Voters do not change before their witness has caught up.
        let mut witness = it.to.iter().filter(|(replica, _)| contract.is_witness(*replica));
        let agree =
            |side: &[_]| self.enough((&nodes(side), side), majority(side.len()), up).is_ok();
        // A repair goes to a node whatever its disk can take. If that leaves, another heals it.
        let is_in_vain = |node| !register.is_member(node) && self.is_damaged(&it.from, node);
        new.any(|place| !up(place.1) || self.damaged.contains(place) || is_in_vain(place.1))
            || witness.any(|place| self.damaged.contains(place))
            || is_plain && agree(&it.from) && !agree(&it.to)
            || !is_plain && Planned::of(self, it).preflight((keyspace, self), register, up).is_err()
    }
}

impl Planned {
    fn of(partition: &Partition, it: &Move) -> Planned {
        Planned { name: partition.name.clone(), from: nodes(&it.from), to: nodes(&it.to) }
    }

    /// Why it could not be carried out.
    pub(super) fn preflight(
        &self,
        (keyspace, partition): (&Keyspace, &Partition),
        register: &Nodes,
        up: Able<'_>,
    ) -> Result<(), String> {
        let (from, to) = (self.from.len(), self.to.len());
        let lost = self
            .to
            .iter()
            .filter(|it| self.from.contains(it) && !up(**it) && !register.is_member(**it))
            .count();
        let (before, after) = match keyspace.contract.replication {
            Replication::Abd { r, w, .. } => (from + 1 - usize::from(r.min(w)), usize::from(w)),
            // A new owner meets every one that stays: any may be the only one with a write.
            Replication::Quorum { .. } if lost == 0 => (1, to),
            Replication::Quorum { .. } => (majority(from), to - lost),
            // A majority without the witness must hold what that has forgotten, whichever node has it.
            _ => (majority(from), majority(to) + usize::from(keyspace.contract.witness.is_some())),
        };
        // A move that has yet to begin keeps no damaged replica, and waits for each that it makes instead.
        let targets = partition.move_underway().map_or(&[][..], |it| &it.to);
        partition.enough((&self.from, partition.serving()), before, up)?;
        partition.enough((&self.to, targets), after, up)?;
        // Voters do not change before a witness that stays has caught up.
        let witness = keyspace.contract.witness_of(partition.serving());
        if let Some(node) = witness.filter(|node| self.to.contains(node) && !up(*node)) {
            return Err(format!(
                "the witness of keyspace {} is on node {node}, which is silent: leave that node out",
                self.name
            ));
        }
        match partition.damaged.iter().find(|(_, node)| self.to.contains(node) && !up(*node)) {
            Some((_, node)) => Err(format!(
                "keyspace {} is damaged on node {node}, which is silent: leave that node out",
                self.name
            )),
            None => Ok(()),
        }
    }
}

impl Catalog {
    /// The moves that a change would begin. Refused by name if one of them lacks a quorum, or a partition that is to
    /// hand over keys or take them; and if a new replica does not fit.
    pub(crate) fn foresee(
        &self,
        change: Change,
        up: Able<'_>,
        room: &Room,
    ) -> Result<Vec<Planned>, String> {
        let mut then = self.clone();
        if let Changed::Refused(why) = then.change(change) {
            return Err(why);
        }
        let (mut begun, mut left) = (Vec::new(), room.beside(self));
        for (keyspace, partition) in then.partitions() {
            let group = partition.group;
            if let Some(it) = partition.move_underway().filter(|_| !self.is_moving(group)) {
                let planned = Planned::of(partition, it);
                planned.preflight((keyspace, partition), &self.register, up)?;
                for (replica, node) in it.to.iter().filter(|it| !planned.from.contains(&it.1)) {
                    if !keyspace.contract.is_witness(*replica) {
                        left.take((keyspace, partition), *node)?;
                    }
                }
                begun.push(planned);
            }
            if keyspace.reshard.as_ref().is_some_and(|it| [it.from, it.to].contains(&group))
                && self.get(&keyspace.name).is_some_and(|it| it.reshard.is_none())
            {
                let nodes = nodes(&partition.members);
                partition.enough((&nodes, &partition.members), majority(nodes.len()), up)?;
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

    /// Whether a move is under way that others wait for. Not one of a partition without a majority: only its
    /// leader could end it, and it may never have one again. Recalled amid the change of voters, it needs two.
    pub(crate) fn is_busy(&self, up: Able<'_>) -> bool {
        self.moves().filter(|(_, it)| it.is_underway()).any(
            |(partition, Move { from, to, stage, .. })| {
                let agree = |side: &[_]| {
                    partition.enough((&nodes(side), side), majority(side.len()), up).is_ok()
                };
                self.served_by(partition.group)
                    .is_some_and(|(it, _)| is_leaderless(it.contract.replication))
                    || agree(from) && (*stage != Stage::Recalled || agree(to))
            },
        )
    }

    /// A partition whose move cannot go on, and holds up all others.
    pub(crate) fn stalled(&self, up: Able<'_>) -> Option<&Partition> {
        self.partitions()
            .find(|(keyspace, it)| it.is_stalled(keyspace, &self.register, up))
            .map(|(_, it)| it)
    }
}
