//! Partitions that move from one set of nodes to another, as the catalog knows them.
//!
//! The catalog holds the wish and gives out ids; who the members are, the log of the group itself says. So a move is
//! over when the leader of the group reports it (`crate::moves`), and until then the catalog names the replicas of both
//! sides as members: they must find each other.

use super::keyspace::Places;
use super::{Catalog, Changed, Keyspace, Partition};
use crate::contract::{MOST_REPLICAS, Replication};
use crate::level::{MOVE_REGISTERS, ZONES};
use crate::message::GroupId;
use crate::quorum::is_leaderless;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use protocol::quorum;
use stdx::NodeId;
use wire::{wire_enum, wire_struct};

/// No group has more replicas.
const MAX_REPLICAS: usize = MOST_REPLICAS as usize;

/// The newest move of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The epoch that announced it: its name.
    pub epoch: u64,
    /// The replicas before it.
    pub from: Places,
    /// Those after it. Who is in both stays as it is; who is new has an id that nobody had before.
    pub to: Places,
    /// The replicas that founded the group: its log begins with them as its voters.
    pub founders: Vec<NodeId>,
    /// How far it is, as far as the catalog knows.
    pub stage: Stage,
}

wire_struct!(Move { epoch, from, to, founders, stage });

/// How far a move is, as far as the catalog knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Announced.
    Underway,
    /// To be given up, if the group has not begun to change its voters.
    Recalled,
    /// The replicas after it are the members.
    Done,
    /// It was given up: the replicas before it are the members.
    GivenUp,
}

wire_enum!(Stage, version 1 { 1 => Underway, 2 => Recalled, 3 => Done, 4 => GivenUp });

impl Move {
    /// Whether the group has yet to report its end.
    pub fn is_underway(&self) -> bool {
        matches!(self.stage, Stage::Underway | Stage::Recalled)
    }
}

/// `1 2 3 -> 1 2 4`, by nodes.
impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} -> {}", listed(&self.from, " "), listed(&self.to, " "))
    }
}

/// The nodes of these replicas, in order.
pub(crate) fn listed(places: &[(NodeId, NodeId)], between: &str) -> String {
    let mut all: Vec<NodeId> = places.iter().map(|(_, node)| *node).collect();
    all.sort_unstable();
    let all: Vec<String> = all.iter().map(ToString::to_string).collect();
    all.join(between)
}

impl Catalog {
    /// The newest move of each partition that was ever moved.
    pub fn moves(&self) -> impl Iterator<Item = (&Partition, &Move)> {
        self.partitions().filter_map(|(_, it)| Some((it, it.newest_move.as_ref()?)))
    }

    /// As a snapshot has them: by the names of partitions.
    pub(crate) fn all_moves(&self) -> BTreeMap<String, Move> {
        self.moves().map(|(partition, it)| (partition.name.clone(), it.clone())).collect()
    }

    /// Whether a move of the group is under way.
    pub(crate) fn is_moving(&self, group: GroupId) -> bool {
        self.partition(group).is_some_and(|partition| partition.move_underway().is_some())
    }

    /// How many replicas the partition with the fewest has; one that moves may have any of both numbers.
    pub(crate) fn fewest_replicas(&self) -> usize {
        let fewest = |partition: &Partition| match partition.move_underway() {
            Some(it) => it.from.len().min(it.to.len()),
            None => partition.members.len(),
        };
        self.partitions().map(|(_, partition)| fewest(partition)).min().unwrap_or(1)
    }

    /// Whether a replica was a member and will never speak again. An id that this catalog has not given out yet is
    /// not gone: after a start, the catalog is older for a while than what the node knew.
    pub(crate) fn is_gone(&self, partition: &Partition, replica: NodeId) -> bool {
        replica.0 < self.next_replica && partition.node_of(replica).is_none()
    }

    /// A partition by its name.
    pub(super) fn partition_mut(&mut self, name: &str) -> Option<&mut Partition> {
        let keyspace = name.split('/').next().and_then(|name| self.keyspaces.get_mut(name))?;
        keyspace.nth_named(name).map(|nth| &mut keyspace.partitions[nth])
    }

    /// The partitions that a name means: one, or all of a keyspace.
    fn meant(&self, name: &str) -> Vec<String> {
        let keyspace = self.get(name).map_or(&[][..], |keyspace| &keyspace.partitions);
        let names: Vec<String> = keyspace.iter().map(|partition| partition.name.clone()).collect();
        if names.is_empty() { vec![name.into()] } else { names }
    }

    /// Announces a move, unless there is something wrong with it. Of several partitions those move that are not there.
    pub(super) fn announce_move(&mut self, name: &str, nodes: &[NodeId]) -> Changed {
        let mut meant = self.meant(name);
        let is_there = |name: &String| self.is_on(name, nodes) && !self.sheds(name);
        if !meant.iter().all(is_there) {
            meant.retain(|name| !is_there(name));
        }
        if let Some(why) = meant.iter().find_map(|name| self.admit_move(name, nodes).err()) {
            return Changed::Refused(why);
        }
        meant.iter().for_each(|name| self.begin_move(name, nodes));
        Changed::Moving(nodes.len())
    }

    /// Whether a move is under way after which a partition may lack some of its members. Older nodes do not ask.
    fn sheds(&self, name: &str) -> bool {
        let Some((_, Some(partition))) = self.named(name) else { return false };
        let keeps_all =
            |it: &Move| it.stage == Stage::Underway && it.to.len() == partition.members.len();
        self.level >= crate::level::WHOLE_MOVE && !partition.move_underway().is_none_or(keeps_all)
    }

    /// Whether a partition is on these nodes, sound, and on no other.
    fn is_on(&self, name: &str, nodes: &[NodeId]) -> bool {
        self.named(name).and_then(|(_, partition)| partition).is_some_and(|partition| {
            let here = |node: &NodeId| partition.sound_on(*node).is_some();
            nodes.len() == partition.members.len() && nodes.iter().all(here)
        })
    }

    pub(super) fn begin_move(&mut self, name: &str, nodes: &[NodeId]) {
        self.epoch += 1;
        let epoch = self.epoch;
        let (keyspace, partition) = self.named(name).expect("admitted");
        let (contract, partition) =
            (keyspace.contract.clone(), partition.expect("admitted").clone());
        let witness = self.witness_among((&contract, &partition), nodes).expect("admitted");
        let mut place = |node: NodeId| {
            let stays = partition.sound_on(node);
            (stays.unwrap_or_else(|| self.new_replica(&contract, Some(node) == witness)), node)
        };
        let mut to: Places = nodes.iter().map(|node| place(*node)).collect();
        to.sort_unstable_by_key(|(_, node)| *node);
        let from = partition.members;
        let partition = self.partition_mut(name).expect("admitted");
        let new = to.iter().filter(|place| !from.contains(place));
        partition.members.retain(|place| to.contains(place) || !nodes.contains(&place.1));
        partition.members.extend(new.copied().collect::<Places>());
        let founders = match partition.newest_move.take() {
            Some(before) => before.founders,
            None => from.iter().map(|(replica, _)| *replica).collect(),
        };
        let stage = Stage::Underway;
        partition.newest_move = Some(Move { epoch, from, to, founders, stage });
        self.owners_changed(name);
    }

    /// Moves over quorums are joint from now on: a report that is on its way, of one that was not, must end nothing.
    pub(super) fn renumber_moves(&mut self) {
        let versions =
            |it: &&mut Keyspace| matches!(it.contract.replication, Replication::Quorum { .. });
        let partitions =
            self.keyspaces.values_mut().filter(versions).flat_map(|it| &mut it.partitions);
        for it in partitions.filter_map(Partition::move_underway_mut) {
            self.epoch += 1;
            it.epoch = self.epoch;
        }
    }

    /// Replicas without a leader go by the epoch of their keyspace: they have no log that says who is an owner.
    fn owners_changed(&mut self, name: &str) {
        let keyspace = name.split('/').next().and_then(|name| self.keyspaces.get_mut(name));
        let Some(keyspace) = keyspace else { return };
        if is_leaderless(keyspace.contract.replication) {
            self.epoch += 1;
            keyspace.epoch = self.epoch;
        }
    }

    pub(super) fn admit_move(&self, name: &str, wanted: &[NodeId]) -> Result<(), String> {
        let Some((keyspace, Some(partition))) = self.named(name) else {
            return Err(format!("no such keyspace: {name}"));
        };
        if !keyspace.active {
            let is_drop =
                self.level >= crate::level::MOVE_NAMES_DROP && self.is_dropping(&keyspace.name);
            let how = if is_drop { "dropped" } else { "declared: move it when it is" };
            return Err(format!("keyspace {name} is being {how}"));
        }
        self.admit_owners(keyspace, partition, wanted)?;
        if self.is_sealed(&keyspace.name) {
            return Err(format!("keyspace {name} is being restored: move it when it is"));
        }
        if keyspace.reshard.is_some() {
            let name = &keyspace.name;
            return Err(format!("keys of keyspace {name} are being handed over: move it after"));
        }
        if let Some(underway) = partition.move_underway() {
            return Err(format!("keyspace {name} is being moved already: {underway}"));
        }
        // Over quorums there may be more owners.
        let as_many = wanted.len() == partition.members.len() && self.level >= crate::level::RESIZE;
        if !(1..=MAX_REPLICAS).contains(&wanted.len()) && !as_many {
            return Err(format!("{} nodes: expected 1 to {MAX_REPLICAS}", wanted.len()));
        }
        // Of two owners that leave, one stays while the other is replaced.
        let in_turns =
            is_leaderless(keyspace.contract.replication) && self.level >= crate::level::IN_TURNS;
        for (nth, node) in wanted.iter().enumerate() {
            let waits = in_turns && partition.replica_on(*node).is_some();
            if !self.nodes.contains(node) && !waits {
                let all: Vec<String> = self.nodes.iter().map(ToString::to_string).collect();
                return Err(format!("no node {node} in this cluster: it has {}", all.join(", ")));
            }
            if wanted[..nth].contains(node) {
                return Err(format!("node {node} is named twice"));
            }
        }
        if self.is_on(name, wanted) {
            let on = listed(&partition.members, ", ");
            return Err(format!("keyspace {name} is on {on} already"));
        }
        self.witness_among((&keyspace.contract, partition), wanted).map(drop)
    }

    /// What more is asked of keyspaces that nobody leads: as many owners as before. Those of registers may all change
    /// at once (`abd`), others one at a time (`leaderless::members`).
    fn admit_owners(
        &self,
        keyspace: &Keyspace,
        partition: &Partition,
        wanted: &[NodeId],
    ) -> Result<(), String> {
        let (name, replication) = (&keyspace.name, keyspace.contract.replication);
        if !self.can_move(keyspace) {
            let (level, what) = MOVE_REGISTERS;
            return Err(format!("{what} ({name}) needs feature level {level}: upgrade every node"));
        }
        let (n, on) = (partition.members.len(), listed(&partition.members, ", "));
        let stay = wanted.iter().filter(|node| partition.replica_on(**node).is_some()).count();
        match replication {
            Replication::Abd { .. } if wanted.len() != n => Err(format!(
                "keyspace {name} has linearizable registers on {n} nodes ({on}): name as many"
            )),
            Replication::Quorum { .. } if wanted.len() != n || stay + 1 < n => Err(format!(
                "keyspace {name} is over quorums: of its {n} owners ({on}) one is replaced at a time"
            )),
            _ => Ok(()),
        }
    }

    /// Whether all nodes know how to move a keyspace of this kind.
    pub(super) fn can_move(&self, keyspace: &Keyspace) -> bool {
        let registers = matches!(keyspace.contract.replication, Replication::Abd { .. });
        !registers || self.level() >= MOVE_REGISTERS.0
    }

    /// A node stays after all. Nobody would watch what is on its way from it any more, should its target be lost.
    pub(super) fn recall_moves_from(&mut self, node: NodeId) {
        let has = |places: &[(NodeId, NodeId)]| places.iter().any(|(_, at)| *at == node);
        let away = self.moves().filter(|(_, it)| it.is_underway() && has(&it.from) && !has(&it.to));
        let names: Vec<String> = away.map(|(partition, _)| partition.name.clone()).collect();
        if self.level >= crate::level::STAY {
            names.iter().for_each(|name| _ = self.recall_move(name));
        }
    }

    /// Wants a move given up.
    pub(super) fn recall_move(&mut self, name: &str) -> Changed {
        let mut recalled = false;
        for name in self.meant(name) {
            if let Some(it) = self.partition_mut(&name).and_then(Partition::move_underway_mut) {
                it.stage = Stage::Recalled;
                recalled = true;
                let epoch = it.epoch;
                // Where nobody leads nothing has happened yet that would have to be taken back.
                // Older nodes see that only of a keyspace's one partition.
                let keyspace = match self.level() >= ZONES.0 {
                    true => self.named(&name).map(|(keyspace, _)| keyspace),
                    false => self.get(&name),
                };
                if keyspace.is_some_and(|it| is_leaderless(it.contract.replication)) {
                    self.end_move(&name, epoch, true);
                }
            }
        }
        if recalled {
            return Changed::Decided;
        }
        Changed::Refused(format!("no move of keyspace {name} is under way"))
    }

    /// The group reports the end of a move: its members are those after it, or those before it if it was given up.
    pub(super) fn end_move(&mut self, name: &str, epoch: u64, given_up: bool) {
        let Some(partition) = self.partition_mut(name) else { return };
        let Some(it) = partition.move_underway_mut().filter(|it| it.epoch == epoch) else {
            return; // Reported before.
        };
        it.stage = if given_up { Stage::GivenUp } else { Stage::Done };
        partition.members = if given_up { it.from.clone() } else { it.to.clone() };
        partition.damaged.retain(|place| partition.members.contains(place));
        self.count_replicas(name);
        self.owners_changed(name);
    }

    /// The contract promises as many replicas as every partition has.
    pub(super) fn count_replicas(&mut self, name: &str) {
        let keyspace = name.split('/').next().and_then(|name| self.keyspaces.get_mut(name));
        let Some(keyspace) = keyspace else { return };
        let fewest = keyspace.partitions.iter().map(|it| it.serving().len()).min();
        if let (Replication::Raft { n }, Some(fewest)) =
            (&mut keyspace.contract.replication, fewest)
        {
            *n = u16::try_from(fewest).expect("no more than 7");
        }
    }

    /// While a partition moves, both sides are members; before and after, one is.
    pub(super) fn check_moves(&self) {
        for (partition, it) in self.moves() {
            let side = if it.stage == Stage::GivenUp { &it.from } else { &it.to };
            assert!(side.iter().all(|place| partition.members.contains(place)), "a lost replica");
            let mut all = it.from.iter().chain(&it.to);
            assert!(all.all(|(id, _)| id.0 < self.next_replica), "an id never given out");
            assert!(it.is_underway() || partition.members.len() == side.len(), "one too many");
            let is_named =
                |place| partition.members.contains(place) || partition.damaged.contains(place);
            assert!(partition.serving().iter().all(is_named), "a sound replica is replaced");
        }
    }
}

/// What a person should know who moves a keyspace to so many nodes.
pub(crate) fn arithmetic(nodes: usize) -> String {
    let needs = quorum::majority(nodes);
    if nodes % 2 == 1 {
        return "OK".into();
    }
    let (may_fail, odd) = (nodes - needs, nodes - 1);
    format!("OK, but of {nodes} replicas {needs} must agree, so {may_fail} may fail: as with {odd}")
}
