//! What a snapshot of the catalog has beside the bytes of the first release, which know one partition a keyspace.

use super::keyspace::Places;
use super::{Catalog, Keyspace, Move, Nodes, Orders, Partition, Reshard, Shared, nodes, numbered};
use crate::message::GroupId;
use crate::user::User;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use wire::{Reader, Wire, WireError, wire_struct};

/// Group and members of each partition of a keyspace after its first.
type Others = Vec<(GroupId, Places)>;

/// What the first release does not know; empty where nothing of it is used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Beside {
    /// Keyspaces that wait for their backup.
    pub(crate) sealed: Vec<String>,
    /// The feature level in force.
    pub(crate) level: u16,
    /// Keyspaces without keys that have the prefix of another.
    pub(crate) pure: Vec<String>,
    /// The newest move of each partition that was ever moved, by its name.
    pub(crate) moves: BTreeMap<String, Move>,
    /// Keyspaces that are closed before they are gone.
    pub(crate) dropping: Vec<String>,
    /// Of keyspaces with several partitions.
    pub(crate) others: BTreeMap<String, Others>,
    /// All nodes; of version 0 where none ever came or went.
    pub(crate) nodes: Nodes,
    /// Who may do what.
    pub(crate) users: BTreeMap<String, User>,
    /// The numbers of partitions that are not counted through, as after a split.
    pub(crate) numbers: BTreeMap<String, Vec<u32>>,
    /// Keys that go from one partition to another.
    pub(crate) reshards: BTreeMap<String, Reshard>,
}

wire_struct!(Beside {
    sealed,
    level,
    pure,
    moves,
    dropping,
    others,
    nodes,
    users,
    numbers,
    reshards
});

/// In the bytes of the first release.
impl Wire for Catalog {
    fn encode(&self, out: &mut Vec<u8>) {
        self.epoch.encode(out);
        self.nodes.encode(out);
        self.keyspaces.encode(out);
        self.refusals.encode(out);
        self.next_group.encode(out);
        self.next_replica.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Catalog, WireError> {
        let mut catalog = Catalog {
            epoch: Wire::decode(from)?,
            nodes: Wire::decode(from)?,
            keyspaces: Wire::decode(from)?,
            refusals: Wire::decode(from)?,
            next_group: Wire::decode(from)?,
            next_replica: Wire::decode(from)?,
            sealed: BTreeSet::new(),
            level: 0,
            pure: BTreeSet::new(),
            dropping: BTreeSet::new(),
            groups: BTreeMap::new(),
            register: Nodes::default(),
            users: BTreeMap::new(),
            shared: Shared::default(),
            orders: Orders::default(),
        };
        catalog.register = nodes::unregistered(&catalog.nodes);
        catalog.groups = catalog.keyspaces.values().flat_map(numbered).collect();
        Ok(catalog)
    }
}

impl Beside {
    /// Whether older headers can say all of it.
    pub(crate) fn is_old(&self) -> bool {
        self.others.is_empty()
            && self.dropping.is_empty()
            && self.nodes.version() == 0
            && self.users.is_empty()
    }
}

impl Catalog {
    /// What it knows that the first release does not.
    pub(crate) fn beside(&self) -> Beside {
        let several = self.keyspaces.values().filter(|keyspace| keyspace.partitions.len() > 1);
        let others = several.map(|keyspace| {
            let others = keyspace.partitions.iter().skip(1);
            let others = others.map(|it| (it.group, it.members.clone())).collect();
            (keyspace.name.clone(), others)
        });
        let numbers = |it: &Keyspace| it.partitions.iter().map(|it| it.number).collect::<Vec<_>>();
        let uneven = self.keyspaces.values().map(|it| (it.name.clone(), numbers(it)));
        let uneven = uneven.filter(|(_, numbers)| !(0..).zip(numbers).all(|(nth, it)| nth == *it));
        Beside {
            sealed: self.sealed.iter().cloned().collect(),
            level: self.level,
            pure: self.pure.iter().cloned().collect(),
            moves: self.all_moves(),
            dropping: self.dropping.iter().cloned().collect(),
            others: others.collect(),
            nodes: self.register.clone(),
            users: self.users.clone(),
            numbers: uneven.collect(),
            reshards: self
                .iter()
                .filter_map(|it| Some((it.name.clone(), it.reshard.clone()?)))
                .collect(),
        }
    }

    /// Makes what was read in the bytes of the first release whole.
    pub(crate) fn complete(&mut self, beside: Beside) -> Result<(), WireError> {
        let Beside { sealed, level, pure, moves, dropping, others, .. } = beside;
        let Beside { nodes, users, numbers, reshards, .. } = beside;
        self.users = users;
        if nodes.version() > 0 {
            self.register = nodes;
        }
        self.level = level;
        self.dropping = dropping.into_iter().collect();
        self.sealed = sealed.into_iter().collect();
        self.pure = pure.into_iter().filter(|name| self.keyspaces.contains_key(name)).collect();
        for (name, others) in others {
            let Some(keyspace) = self.keyspaces.get_mut(&name) else { continue };
            let numbers = numbers.get(&name).map_or(&[][..], |numbers| numbers);
            for (nth, (group, members)) in (1..).zip(others) {
                keyspace.partitions.push(Partition::new(String::new(), nth, group, members));
            }
            for (partition, number) in keyspace.partitions.iter_mut().zip(numbers) {
                partition.number = *number;
            }
            keyspace.name_partitions();
            self.groups.extend(numbered(keyspace));
        }
        for (name, reshard) in reshards {
            if let Some(keyspace) = self.keyspaces.get_mut(&name) {
                keyspace.reshard = Some(reshard);
            }
        }
        for (name, newest) in moves {
            if let Some(partition) = self.partition_mut(&name) {
                partition.newest_move = Some(newest);
            }
        }
        if self.keyspaces.values().all(Keyspace::is_whole) {
            Ok(())
        } else {
            Err(WireError::Invalid("partitions of a keyspace"))
        }
    }
}
