//! Which partition moves next, and where to: away from a node that leaves, into the zone of its leaders, out of a zone
//! that has too many of its replicas, or from a node that holds more than its share.
//!
//! Derived from the catalog and from what all hear of disks (`room`), so whoever leads it goes on where the one before
//! was, and what a preview shows is what will be done.
//!
//! One partition is planned at a time: `placement` plans all partitions of one keyspace at once, with as
//! many replicas each; here every keyspace has its own number, and each step must still be right when the one before
//! it is done. Only away from nodes that leave are several planned in one look, as a wave (`gather::wave`).

use super::room::{Left, Room};
use super::{Catalog, Keyspace, Move, Nodes, Partition, Stage, Standing};
use crate::contract::Contract;
use crate::quorum::is_leaderless;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;
use placement::{distance, position};
use stdx::NodeId;

/// A move that is planned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned {
    /// The partition.
    pub name: String,
    /// The nodes that hold it.
    pub from: Vec<NodeId>,
    /// Those that shall.
    pub to: Vec<NodeId>,
}

/// What a node holds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    pub(super) replicas: u64,
    weight: u64,
}

/// A replica moves if that lessens the sum of all `replicas² / weight`, so moves come to an end.
impl Load {
    /// Every weight divides it.
    const UNIT: u64 = 720_720;

    /// What one replica more adds to that sum.
    fn cost(self) -> u64 {
        (2 * self.replicas + 1) * Load::UNIT / self.weight
    }

    /// What one less takes from it.
    fn relief(self) -> u64 {
        (2 * self.replicas).saturating_sub(1) * Load::UNIT / self.weight
    }
}

/// Of each node that may get more.
pub(super) type Loads = BTreeMap<NodeId, Load>;
/// Who could take a replica now: what is silent is no target.
pub(crate) type Able<'a> = &'a dyn Fn(NodeId) -> bool;

impl Catalog {
    /// What is to be moved next, if nothing is on its way. Away from nodes that leave also beside small moves, which
    /// mostly wait for round trips, and one beside any that an operator has begun: until it is over, partitions may be
    /// short of a replica. Who lacks most goes first. Each is what would be planned once the ones before are announced.
    pub(crate) fn next_moves(&self, able: Able<'_>, room: &Room, most: usize) -> Vec<Planned> {
        let is_busy = self.is_busy(able);
        if is_busy && self.register.leaving().next().is_none() {
            return Vec::new();
        }
        let (mut loads, mut left, mut all) = (self.loads(able), room.beside(self), Vec::new());
        let stays = |it: &Partition| it.members.iter().all(|it| self.register.is_member(it.1));
        let takes_off = |it: &Move| {
            it.from.iter().any(|place| !it.to.contains(place) && !self.register.is_member(place.1))
        };
        let vacates = is_busy && self.moves().any(|(_, it)| it.is_underway() && takes_off(it));
        let mut due: Vec<_> = self.movable().filter(|(_, it)| !stays(it)).collect();
        let absent: Vec<NodeId> = self.register.leaving().filter(|node| !able(*node)).collect();
        let lost = |it: &Partition| absent.iter().filter_map(|node| it.sound_on(*node)).count();
        due.sort_by_cached_key(|(_, it)| Reverse(it.damaged.len() + lost(it)));
        for of @ (keyspace, partition) in due {
            if all.len() == most || (vacates || !all.is_empty()) && !left.has_spare() {
                break;
            }
            let Some(planned) = self.vacating(of, &loads, &left, able) else { continue };
            let witness = self.witness_among((&keyspace.contract, partition), &planned.to);
            for node in planned.to.iter().filter(|node| !planned.from.contains(node)) {
                loads.entry(*node).and_modify(|load| load.replicas += 1);
                if witness != Ok(Some(*node)) {
                    left.count(of, *node);
                }
            }
            left.begin(of);
            all.push(planned);
        }
        if all.is_empty() && self.register.is_balancing() && !is_busy {
            let ways = [Catalog::homing, Catalog::separating, Catalog::evening];
            all.extend(ways.iter().find_map(|way| way(self, &loads, &left, able)));
        }
        all
    }

    /// The first of these.
    pub(crate) fn next_move(&self, able: Able<'_>, room: &Room) -> Option<Planned> {
        self.next_moves(able, room, 1).pop()
    }

    /// What would be moved after what is on its way, if nothing else happened, in order; and what is left then. Each
    /// move takes a look at all partitions, and nobody is served meanwhile: of many, only the first are planned.
    pub(crate) fn planned(&self, able: Able<'_>, room: &Room) -> (Vec<Planned>, Option<String>) {
        const LOOKS: usize = 1 << 16;
        let most = (LOOKS / self.groups.len().max(1)).min(self.groups.len() * self.register.len());
        let (mut then, mut all) = (self.clone(), Vec::new());
        for (partition, it) in self.moves() {
            then.end_move(&partition.name, it.epoch, it.stage == Stage::Recalled);
        }
        while let Some(next) = then.next_move(able, room) {
            if all.len() == most {
                return (all, Some("and more".into()));
            }
            then.announce_move(&next.name, &next.to);
            let begun = then.moves().find(|(_, it)| it.is_underway()).map(|(_, it)| it.epoch);
            let Some(epoch) = begun else { break };
            then.end_move(&next.name, epoch, false);
            all.push(next);
        }
        let stays =
            |it: &&Partition| then.register.leaving().any(|node| it.replica_on(node).is_some());
        let left: Vec<_> = then.partitions().map(|(_, it)| it).filter(stays).collect();
        let why = "they wait for nodes that are silent, for disk space, or for a split or restore";
        (
            all,
            left.first().map(|it| {
                format!("and {} that cannot move yet, such as {}: {why}", left.len(), it.name)
            }),
        )
    }

    /// Why a node cannot do without: a keyspace that would have nowhere to go.
    pub(crate) fn indispensable(&self, node: NodeId, heir: Option<NodeId>) -> Result<(), String> {
        let staying =
            |id: &NodeId| *id != node && (self.register.is_member(*id) || heir == Some(*id));
        let all: Vec<NodeId> = self.register.iter().map(|(id, _)| id).filter(staying).collect();
        if !all.iter().any(|id| self.register.is_member(*id)) {
            return Err(format!("node {node} is the last one"));
        }
        let needs = |it: &Partition| it.move_underway().map_or(it.members.len(), |it| it.to.len());
        let here = |(_, partition): &(&Keyspace, &Partition)| partition.replica_on(node).is_some();
        for (keyspace, partition) in self.partitions().filter(here) {
            if !self.can_move(keyspace) {
                return Err(format!(
                    "node {node} owns linearizable registers of keyspace {}: they move when every node is upgraded",
                    keyspace.name
                ));
            }
            if let Err(why) = self.admit_witness(&keyspace.contract, needs(partition), &all) {
                return Err(format!(
                    "without node {node}, keyspace {}: {why}; let one join first",
                    partition.name
                ));
            }
            // Amid a move it is on more nodes than it will be, however that ends.
            let will_fit = self.level >= crate::level::LEAVE_AMID_MOVE
                && partition
                    .move_underway()
                    .is_some_and(|it| it.from.len().max(it.to.len()) <= all.len());
            if !will_fit && all.iter().all(|id| partition.replica_on(*id).is_some()) {
                if is_leaderless(keyspace.contract.replication) {
                    return Err(format!(
                        "keyspace {} has an owner on every node: let another node join first",
                        partition.name
                    ));
                }
                let rest: Vec<String> = all.iter().map(ToString::to_string).collect();
                return Err(format!(
                    "keyspace {0} has a replica on every node, so that of node {node} has nowhere to go: let another \
                     node join first, or let it do with fewer (KEYSPACE MOVE {0} TO {1})",
                    partition.name,
                    rest.join(",")
                ));
            }
        }
        // Others may be leaving, and need the same places. Older nodes do not ask this.
        let short = self.partitions().map(|(_, it)| it).find(|it| needs(it) > all.len());
        match short.filter(|_| self.level >= crate::level::ZONES.0 && heir.is_none()) {
            Some(it) => Err(format!(
                "keyspace {} has {} replicas, and only {} nodes would stay: let another node join first",
                it.name,
                needs(it),
                all.len()
            )),
            None => Ok(()),
        }
    }

    pub(super) fn loads(&self, able: Able<'_>) -> Loads {
        let members =
            self.register.iter().map(|(node, _)| node).filter(|id| self.register.is_member(*id));
        let idle = |node| (node, Load { replicas: 0, weight: self.weight(node).into() });
        let mut loads: Loads = members.filter(|id| able(*id)).map(idle).collect();
        let places = self.partitions().flat_map(|(_, partition)| &partition.members);
        for (_, node) in places {
            if let Some(load) = loads.get_mut(node) {
                load.replicas += 1;
            }
        }
        loads
    }

    fn movable(&self) -> impl Iterator<Item = (&Keyspace, &Partition)> {
        let rests = |it: &Keyspace| it.active && it.reshard.is_none();
        let served =
            move |it: &Keyspace| rests(it) && !self.is_sealed(&it.name) && self.can_move(it);
        self.partitions()
            .filter(move |(it, partition)| served(it) && partition.move_underway().is_none())
    }

    /// Away from nodes that leave.
    fn vacating(
        &self,
        (keyspace, partition): (&Keyspace, &Partition),
        loads: &Loads,
        left: &Left<'_>,
        able: Able<'_>,
    ) -> Option<Planned> {
        let from = nodes(partition);
        let (mut to, mut leaving): (Vec<NodeId>, Vec<NodeId>) =
            from.iter().partition(|node| self.register.is_member(**node));
        if is_leaderless(keyspace.contract.replication) && leaving.len() > 1 {
            // One owner at a time. A silent one first: another's move would need it.
            leaving.sort_by_key(|node| able(*node));
            to.extend(leaving.drain(1..));
        }
        let contract = &keyspace.contract;
        let witness = contract.witness_of(&partition.members);
        leaving.sort_by_key(|node| Some(*node) == witness); // The last newcomer is the next.
        for node in leaving {
            let loads = &mut self.hosting(loads, contract, Some(node) == witness);
            loads.retain(|target, _| left.admits((keyspace, partition), node, *target));
            let heir = match self.register.get(node)?.standing {
                Standing::Leaving { heir, .. } => heir.filter(|heir| !to.contains(heir)),
                _ => None,
            };
            let standing = heir.and_then(|heir| Some(self.register.get(heir)?.standing));
            if standing == Some(Standing::Invited) {
                return None; // It is about to start.
            }
            let heir = heir.filter(|heir| loads.contains_key(heir));
            let is_home = |node: &NodeId| self.is_at_home(contract, &[*node], None);
            let was_last = self.is_at_home(contract, &[node], witness)
                && !self.is_at_home(contract, &to, witness);
            if was_last && loads.keys().any(|it| is_home(it) && !from.contains(it)) {
                loads.retain(|target, _| is_home(target));
            }
            to.push(heir.or_else(|| self.roomiest(loads, &to, contract))?);
        }
        self.admit_move(&partition.name, &to).ok()?;
        let planned = Planned { name: partition.name.clone(), from, to };
        planned.preflight((keyspace, partition), &self.register, able).is_ok().then_some(planned)
    }

    /// Into the zone of a partition's leaders, if it has no replica there that could lead.
    fn homing(&self, loads: &Loads, left: &Left<'_>, able: Able<'_>) -> Option<Planned> {
        let mut astray = self.movable().filter(|(keyspace, it)| self.is_astray(keyspace, it));
        astray.find_map(|(keyspace, partition)| {
            let (contract, from) = (&keyspace.contract, nodes(partition));
            let witness = contract.witness_of(&partition.members);
            let homes = loads.iter().filter(|(node, _)| self.is_at_home(contract, &[**node], None));
            let sources = || from.iter().copied().filter(|node| Some(*node) != witness);
            let ways = homes.flat_map(|(to, load)| sources().map(move |it| (it, *to, load.cost())));
            let could = ways.filter_map(|(source, target, cost)| {
                let planned = self.swapped((keyspace, partition), source, target)?;
                let fits = left.admits((keyspace, partition), source, target)
                    && planned.preflight((keyspace, partition), &self.register, able).is_ok();
                let relief = loads.get(&source).map_or(u64::MAX, |load| load.relief());
                fits.then(|| ((self.crowding(&planned.to), cost, Reverse(relief)), planned))
            });
            could.min_by_key(|(rank, _)| *rank).map(|(_, planned)| planned)
        })
    }

    /// Whether its contract names a zone in which no replica could lead.
    pub(crate) fn is_astray(&self, keyspace: &Keyspace, partition: &Partition) -> bool {
        let contract = &keyspace.contract;
        let witness = contract.witness_of(&partition.members);
        contract.zone.is_some() && !self.is_at_home(contract, &nodes(partition), witness)
    }

    /// Out of a zone in which a partition has two replicas more than in another, into that.
    fn separating(&self, loads: &Loads, left: &Left<'_>, able: Able<'_>) -> Option<Planned> {
        let zones = |nodes: &[NodeId]| self.register.zones(nodes).len();
        self.movable().find_map(|(keyspace, partition)| {
            let mut from = Some(nodes(partition)).filter(|from| zones(from) < from.len())?;
            let mut targets = loads.clone();
            targets
                .retain(|to, _| from.iter().all(|it| left.admits((keyspace, partition), *it, *to)));
            let target = self.roomiest(&targets, &from, &keyspace.contract)?;
            from.sort_by_key(|node| loads.get(node).map(|load| Reverse(load.relief())));
            let mut could =
                from.iter().filter_map(|it| self.swapped((keyspace, partition), *it, target));
            could.find(|it| {
                self.crowding(&it.to) < self.crowding(&from)
                    && it.preflight((keyspace, partition), &self.register, able).is_ok()
            })
        })
    }

    /// From a node that holds more for its weight than another, without giving up a zone. Of all that could go it is a
    /// partition of the keyspace that is the least even between the two; where tokens place it (`place`), the one
    /// whose preference list names the target first.
    fn evening(&self, loads: &Loads, left: &Left<'_>, able: Able<'_>) -> Option<Planned> {
        let by = |key: fn(Load) -> u64| -> BTreeSet<(u64, NodeId)> {
            loads.iter().map(|(node, load)| (key(*load), *node)).collect()
        };
        let (sources, targets) = (by(Load::relief), by(Load::cost));
        let held = self.held();
        let of = |it: &Keyspace, node| held.get(&(&it.name, node)).copied().unwrap_or(0);
        sources.iter().rev().find_map(|(relief, source)| {
            let here = self.movable().filter(|(_, it)| it.replica_on(*source).is_some());
            let here: Vec<(&Keyspace, &Partition)> = here.collect();
            let mut by_zone: BTreeMap<_, Vec<_>> = BTreeMap::new();
            let mut idle = targets.iter().take_while(|(cost, _)| cost < relief);
            idle.find_map(|(_, target)| {
                let uneven = |it: &Keyspace| of(it, *target).saturating_sub(of(it, *source));
                let may_go = by_zone.entry(self.register.zone(*target)).or_insert_with(|| {
                    here.iter().filter(|it| self.keeps_zones(it.1, *source, *target)).collect()
                });
                let fit = may_go.iter().filter(|it| left.admits(***it, *source, *target));
                let could = fit.filter_map(|(keyspace, it)| {
                    let planned = self.swapped((keyspace, it), *source, *target)?;
                    planned
                        .preflight((keyspace, it), &self.register, able)
                        .is_ok()
                        .then_some((keyspace, planned))
                });
                let first = could.min_by_key(|(keyspace, planned)| {
                    (uneven(keyspace), far(keyspace, &planned.name, *target))
                });
                first.map(|(_, planned)| planned)
            })
        })
    }

    /// Where the partitions of a keyspace go to have as many replicas as `wanted` says; `None` if too few nodes are
    /// able. Those that stay are chosen as new ones are, among the nodes that have one.
    pub(super) fn resized(
        &self,
        keyspace: &Keyspace,
        wanted: &Contract,
        able: Able<'_>,
    ) -> Option<Vec<(String, Vec<NodeId>)>> {
        let count = usize::from(wanted.replication.replicas());
        let (mut loads, mut planned) = (self.loads(able), Vec::new());
        for partition in keyspace.partitions.iter().filter(|it| it.members.len() != count) {
            let from = nodes(partition);
            let mut to = Vec::from_iter(wanted.witness_of(&partition.members));
            from.iter().for_each(|node| _ = loads.entry(*node).and_modify(|it| it.replicas -= 1));
            let have: Loads = from.iter().filter_map(|it| Some((*it, *loads.get(it)?))).collect();
            to.iter().for_each(|node| _ = loads.entry(*node).and_modify(|it| it.replicas += 1));
            while to.len() < count {
                let next = self.roomiest(&have, &to, wanted);
                let next = next.or_else(|| from.iter().copied().find(|node| !to.contains(node)));
                let others = || self.hosting(&loads, wanted, false);
                let next = next.or_else(|| self.roomiest(&others(), &to, wanted))?;
                loads.entry(next).and_modify(|load| load.replicas += 1);
                to.push(next);
            }
            planned.push((partition.name.clone(), to));
        }
        Some(planned)
    }

    /// How many replicas of each keyspace a node has.
    fn held(&self) -> BTreeMap<(&String, NodeId), i64> {
        let mut held = BTreeMap::new();
        for (keyspace, partition) in self.partitions() {
            let nodes = partition.members.iter().map(|(_, node)| *node);
            nodes.for_each(|node| *held.entry((&keyspace.name, node)).or_default() += 1);
        }
        held
    }

    fn swapped(
        &self,
        (keyspace, partition): (&Keyspace, &Partition),
        source: NodeId,
        target: NodeId,
    ) -> Option<Planned> {
        let holds = |node| partition.replica_on(node).is_some();
        let witness = keyspace.contract.witness_of(&partition.members);
        let is_witness = witness == Some(source);
        if !holds(source) || holds(target) || !self.may_host(target, &keyspace.contract, is_witness)
        {
            return None;
        }
        let from = nodes(partition);
        if !from.iter().all(|node| self.register.is_member(*node)) {
            return None; // It waits for room elsewhere: a node leaves.
        }
        let instead = |node: &NodeId| if *node == source { target } else { *node };
        let to: Vec<NodeId> = from.iter().map(instead).collect();
        let leaves_home = self.is_at_home(&keyspace.contract, &from, witness)
            && !self.is_at_home(&keyspace.contract, &to, witness.as_ref().map(instead));
        (!leaves_home).then(|| Planned { name: partition.name.clone(), from, to })
    }

    /// Whether a partition would be as even over zones on `target` instead of `source`.
    fn keeps_zones(&self, partition: &Partition, source: NodeId, target: NodeId) -> bool {
        let from = nodes(partition);
        let to: Vec<NodeId> =
            from.iter().copied().filter(|it| *it != source).chain([target]).collect();
        self.crowding(&to) <= self.crowding(&from)
    }

    /// Whether one of these nodes could lead the partition in the zone of its leaders; `witness` could not.
    fn is_at_home(&self, contract: &Contract, nodes: &[NodeId], witness: Option<NodeId>) -> bool {
        let home = contract.zone.as_deref().map(|zone| (zone, None));
        let mut full = nodes.iter().filter(|node| Some(**node) != witness);
        home.is_some() && full.any(|node| self.register.zone(*node) == home)
    }
}

/// How late a partition's preference list names a node; nothing where no tokens placed it.
fn far(keyspace: &Keyspace, partition: &str, node: NodeId) -> u128 {
    let tokens = keyspace.partitions.len() > 1 && is_leaderless(keyspace.contract.replication);
    if tokens { distance(position(partition.as_bytes()), node) } else { 0 }
}

pub(super) fn nodes(partition: &Partition) -> Vec<NodeId> {
    partition.members.iter().map(|(_, node)| *node).collect()
}

impl Nodes {
    /// Where a node stands; one without a zone stands alone.
    fn zone(&self, node: NodeId) -> Option<(&str, Option<NodeId>)> {
        let zone = &*self.get(node)?.zone;
        Some((zone, zone.is_empty().then_some(node)))
    }

    fn zones(&self, nodes: &[NodeId]) -> BTreeSet<(&str, Option<NodeId>)> {
        nodes.iter().filter_map(|node| self.zone(*node)).collect()
    }
}

impl Catalog {
    /// How unevenly nodes stand in zones: a replica that goes where there are two fewer lessens it. Older nodes only
    /// count the zones.
    fn crowding(&self, nodes: &[NodeId]) -> usize {
        match self.level >= crate::level::EVEN_ZONES {
            true => nodes.iter().map(|node| self.neighbours(*node, nodes)).sum(),
            false => nodes.len() - self.register.zones(nodes).len(),
        }
    }

    /// How many of these stand in the zone of `node`.
    fn neighbours(&self, node: NodeId, among: &[NodeId]) -> usize {
        let zone = self.register.zone(node);
        among.iter().filter(|it| zone.is_some() && self.register.zone(**it) == zone).count()
    }

    /// Who should get a replica beside those on `taken`: in the zone that has the fewest, that of the leaders first;
    /// with the most room.
    pub(super) fn roomiest(
        &self,
        loads: &Loads,
        taken: &[NodeId],
        contract: &Contract,
    ) -> Option<NodeId> {
        let zones = self.register.zones(taken);
        let free = loads.iter().filter(|(node, _)| !taken.contains(node));
        let most = if self.level >= crate::level::EVEN_ZONES { usize::MAX } else { 1 };
        let shares = |node: &NodeId| self.neighbours(*node, taken).min(most);
        let home =
            contract.zone.as_deref().map(|zone| (zone, None)).filter(|it| !zones.contains(it));
        let away = |node: &NodeId| self.register.zone(*node) != home;
        free.min_by_key(|(node, load)| (shares(node), away(node), load.cost(), **node))
            .map(|(node, _)| *node)
    }
}

#[cfg(test)]
mod tests;
