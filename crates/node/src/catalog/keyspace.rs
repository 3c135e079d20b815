//! A keyspace and its partitions, as the catalog knows them and as replicas remember them.
//!
//! A keyspace is cut into partitions; each is served by a group of its own, with its own members, leader and moves.
//! A partition has a name, which is how people and moves speak of it: `orders` if it is the only one, else `orders/3`
//! (no keyspace has a `/` in its name).

use super::{MAX_PARTITIONS, Move, Reshard};
use crate::contract::Contract;
use crate::message::GroupId;
use alloc::string::String;
use alloc::vec::Vec;
use placement::{Scheme, own};
use stdx::NodeId;
use wire::{Reader, Wire, WireError, wire_struct};

/// Replica id and node.
pub(crate) type Places = Vec<(NodeId, NodeId)>;

/// A declared keyspace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keyspace {
    /// Its name.
    pub name: String,
    /// What it promises.
    pub contract: Contract,
    /// The epoch that announced it, or its newest contract, or its end.
    pub epoch: u64,
    /// Whether it serves; until then its keys are refused for a moment.
    pub active: bool,
    /// As the scheme counts them; there is at least one.
    pub partitions: Vec<Partition>,
    /// How a key finds its partition, as the contract says.
    pub scheme: Scheme,
    /// Keys that go from one partition to another.
    pub reshard: Option<Reshard>,
}

/// The part of a keyspace's keys that one group serves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// Its name.
    pub name: String,
    /// Its number in the name. It keeps it, whatever is cut or joined beside it.
    pub number: u32,
    /// The group that serves it.
    pub group: GroupId,
    /// Replica id and node of each member; while it moves, of those before and after. One for each node: a damaged
    /// replica is not named while its successor is.
    pub members: Places,
    /// Those that are damaged, in order, until a move has left them behind.
    pub damaged: Places,
    /// Its newest move, if it was ever moved.
    pub newest_move: Option<Move>,
    /// Over quorums: the epoch of the copy by which keys last came from another partition; 0 if none ever did.
    pub imported: u64,
}

/// What a group serves, as its replicas remember it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Served {
    /// The partition's name, or `catalog`.
    pub name: String,
    /// The group that serves it.
    pub group: GroupId,
    /// What its keyspace promises.
    pub contract: Contract,
    /// Replica id and node of each member; while it moves, of those before and after.
    pub members: Places,
    /// The epoch that announced it.
    pub epoch: u64,
    /// Whether it serves: it does.
    pub active: bool,
}

wire_struct!(Served { name, group, contract, members, epoch, active });

/// The node of a replica.
fn node_of(members: &[(NodeId, NodeId)], replica: NodeId) -> Option<NodeId> {
    members.iter().find(|(id, _)| *id == replica).map(|(_, node)| *node)
}

/// The replica on a node; the newest, if one that is gone is still named beside it.
fn replica_on(members: &[(NodeId, NodeId)], node: NodeId) -> Option<NodeId> {
    members.iter().filter(|(_, at)| *at == node).map(|(id, _)| *id).max()
}

impl Served {
    /// The node of a replica.
    pub fn node_of(&self, replica: NodeId) -> Option<NodeId> {
        node_of(&self.members, replica)
    }

    /// The replica on a node; the newest, if one that is gone is still named beside it.
    pub fn replica_on(&self, node: NodeId) -> Option<NodeId> {
        replica_on(&self.members, node)
    }
}

impl Partition {
    /// One that was never moved.
    pub(super) fn new(name: String, number: u32, group: GroupId, members: Places) -> Partition {
        Partition {
            name,
            number,
            group,
            members,
            damaged: Vec::new(),
            newest_move: None,
            imported: 0,
        }
    }

    /// The node of a replica.
    pub fn node_of(&self, replica: NodeId) -> Option<NodeId> {
        node_of(&self.members, replica)
    }

    /// The replica on a node; the newest, if one that is gone is still named beside it.
    pub fn replica_on(&self, node: NodeId) -> Option<NodeId> {
        replica_on(&self.members, node)
    }

    /// Its move, if its group has yet to report the end of it.
    pub fn move_underway(&self) -> Option<&Move> {
        self.newest_move.as_ref().filter(|it| it.is_underway())
    }

    /// Its move, if its group has yet to report the end of it.
    pub(super) fn move_underway_mut(&mut self) -> Option<&mut Move> {
        self.newest_move.as_mut().filter(|it| it.is_underway())
    }

    /// Who serves it: until a move is over, the members of before.
    pub fn serving(&self) -> &Places {
        self.move_underway().map_or(&self.members, |it| &it.from)
    }
}

impl Keyspace {
    /// Where a key lives. Its own prefix does not count: `orders:7` is where `7` is.
    pub fn partition_of(&self, key: &[u8]) -> &Partition {
        if self.partitions.len() == 1 {
            return &self.partitions[0];
        }
        let nth = self.scheme.partition_of(own(&self.name, key));
        &self.partitions[nth as usize]
    }

    /// Where the partition of that name stands: at its number, unless any were cut or joined.
    pub(super) fn nth_named(&self, name: &str) -> Option<usize> {
        let is_it = |nth: &usize| self.partitions.get(*nth).is_some_and(|it| it.name == name);
        let number = name.rsplit_once('/').and_then(|(_, number)| number.parse().ok());
        number.into_iter().chain(0..self.partitions.len()).find(is_it)
    }

    /// What the replicas of a partition of it remember.
    pub fn served(&self, partition: &Partition) -> Served {
        Served {
            name: partition.name.clone(),
            group: partition.group,
            contract: self.contract.clone(),
            members: partition.members.clone(),
            epoch: self.epoch,
            active: self.active,
        }
    }
}

/// What one of `count` partitions of a keyspace is called.
pub(super) fn partition_name(keyspace: &str, number: u32, count: usize) -> String {
    if count == 1 { keyspace.into() } else { format!("{keyspace}/{number}") }
}

/// With its first partition, in the bytes of the first release; a snapshot writes others beside them.
impl Wire for Keyspace {
    fn encode(&self, out: &mut Vec<u8>) {
        let first = self.partitions.first().expect("there is at least one");
        Served { name: self.name.clone(), ..self.served(first) }.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Keyspace, WireError> {
        let Served { name, group, contract, members, epoch, active } = Wire::decode(from)?;
        let count = u64::from(contract.partitions);
        if !(1..=MAX_PARTITIONS).contains(&count) || contract.scheme().check().is_err() {
            return Err(WireError::Invalid("partitions of a keyspace"));
        }
        let count = contract.partitions as usize;
        let first = Partition::new(partition_name(&name, 0, count), 0, group, members);
        let (scheme, reshard) = (contract.scheme(), None);
        Ok(Keyspace { name, contract, epoch, active, partitions: vec![first], scheme, reshard })
    }
}
