//! The catalog: which keyspaces there are, where their replicas live, and since which epoch.
//!
//! One replicated group on every founding member. Keyspaces are declared in two steps, so that no acknowledged
//! write ever becomes unreachable (architecture.md section 1): `Create` announces the name under a new epoch; the
//! catalog's leader then fences the prefix in every group (`declare.rs`), counts the keys that have it, and
//! decides with `Activate` or `Refuse`.

use crate::contract::Contract;
use crate::message::GroupId;
use crate::user::User;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use stdx::NodeId;
use wire::wire_struct;

mod alter;
mod beside;
mod change;
mod damage;
mod keyspace;
mod moves;
mod nodes;
mod orders;
mod place;
mod plan;
mod preflight;
mod reshard;
mod room;
mod shared;
mod users;
mod witness;

pub(crate) use beside::Beside;
pub(crate) use change::Change;
pub use keyspace::{Keyspace, Partition, Served};
pub use moves::{Move, Stage};
pub(crate) use moves::{arithmetic, listed};
pub use nodes::{NodeChange, Nodes, Registered, Standing};
pub(crate) use orders::Orders;
pub use plan::Planned;
pub(crate) use reshard::Stray;
pub use reshard::{Cut, Handover, Reshard};
pub(crate) use room::Room;
pub(crate) use shared::{NOTIFY, Shared};
pub(crate) use witness::witness_zone;

/// At most this many partitions of all keyspaces; each costs a group on three nodes, and its contract in each
/// node's `Base`: some forty bytes, and what stands after AT.
pub(crate) const MAX_PARTITIONS: u64 = 4096;
/// About how many bytes the catalog's snapshot has for each.
const EACH: u64 = 64;
/// How many refusals are remembered, for the clients that wait for them.
const MAX_REFUSALS: usize = 64;
/// The group that holds the catalog.
pub const CATALOG_GROUP: GroupId = 0;
/// The first group of the keyspace `default` when a cluster is founded.
pub const DEFAULT_GROUP: GroupId = 1;

/// Why a declaration was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The epoch that had announced it.
    pub epoch: u64,
    /// How many keys have its prefix, at least.
    pub keys: u64,
    /// The keyspace that holds them.
    pub holder: String,
}

wire_struct!(Refusal { epoch, keys, holder });

/// The catalog's state, the same on every replica at the same index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Catalog {
    /// Raised by every change of what a key's keyspace is.
    pub epoch: u64,
    nodes: Vec<NodeId>,
    keyspaces: BTreeMap<String, Keyspace>,
    refusals: BTreeMap<String, Refusal>,
    next_group: GroupId,
    next_replica: u64,
    /// Keyspaces that wait for their backup. Not among the bytes below, which are those of the first release:
    /// a snapshot writes it beside them if it is not empty.
    sealed: BTreeSet<String>,
    /// The feature level in force; written as `sealed` is.
    level: u16,
    /// Keyspaces without keys that have the prefix of another; beside the bytes as well.
    pure: BTreeSet<String>,
    /// Keyspaces that are closed before they are gone; beside the bytes as well.
    dropping: BTreeSet<String>,
    /// Whose group is whose: the keyspace, and the number of its partition.
    groups: BTreeMap<GroupId, (String, usize)>,
    /// All nodes, those included that get no replicas; written as `sealed` is.
    register: Nodes,
    /// Who may do what; written as `sealed` is.
    users: BTreeMap<String, User>,
    /// What else clients have told the whole cluster; written as `sealed` is.
    shared: Shared,
    /// When operators last spoke of what; written as `sealed` is.
    orders: Orders,
}

/// What a change did, for the gateway that asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Changed {
    /// Announced under this epoch.
    Announced(u64),
    /// It exists already.
    Exists,
    /// There are too many.
    Full,
    /// Decided, or decided before.
    Decided,
    /// It moves to so many nodes.
    Moving(usize),
    /// A newcomer has this number.
    Invited(NodeId),
    /// It cannot be done, and why.
    Refused(String),
}

impl Catalog {
    /// The catalog of a new cluster: `default` on the founding members, under its contract.
    pub fn founding(nodes: &[NodeId], default: &Contract) -> Catalog {
        let mut catalog = Catalog {
            epoch: 1,
            nodes: nodes.to_vec(),
            keyspaces: BTreeMap::new(),
            refusals: BTreeMap::new(),
            next_group: DEFAULT_GROUP,
            next_replica: 1,
            sealed: BTreeSet::new(),
            level: 0,
            pure: BTreeSet::new(),
            dropping: BTreeSet::new(),
            groups: BTreeMap::new(),
            register: nodes::unregistered(nodes),
            users: BTreeMap::new(),
            shared: Shared::default(),
            orders: Orders::default(),
        };
        catalog.nodes.sort_unstable();
        let places = catalog.places("default", default, &catalog.nodes);
        catalog.add("default", default.clone(), places).active = true;
        catalog
    }

    /// Applies one change.
    pub fn change(&mut self, change: Change) -> Changed {
        match change {
            Change::Create { .. } | Change::CreateSealed { .. } | Change::CreatePure { .. } => {
                self.change(change.without(Vec::new()))
            }
            Change::CreateWithout { name, contract, sealed, pure, silent } => {
                let changed = self.create(&name, contract, &silent);
                if matches!(changed, Changed::Announced(_)) {
                    self.sealed.extend(sealed.then(|| name.clone()));
                    self.pure.extend(pure.then_some(name));
                }
                changed
            }
            Change::Mix { name } => {
                self.epoch += u64::from(self.pure.remove(&name));
                Changed::Decided
            }
            Change::Seal { .. } => self.seal_default(),
            Change::Open { name } => self.open(&name),
            Change::Raise { level } => {
                if self.level < crate::level::JOINT_QUORUMS && level >= crate::level::JOINT_QUORUMS
                {
                    self.renumber_moves();
                }
                self.level = self.level.max(level);
                Changed::Decided
            }
            Change::Activate { name, epoch } => self.activate(&name, epoch),
            Change::Refuse { name, refusal } => {
                self.refuse(name, refusal);
                Changed::Decided
            }
            Change::Move { name, nodes } => self.announce_move(&name, &nodes),
            Change::MoveAsPlanned { name, nodes, register } => {
                match register == self.register.version() {
                    true => self.announce_move(&name, &nodes),
                    false => Changed::Decided,
                }
            }
            Change::Drop { name } => self.drop_keyspace(&name),
            Change::DropWithout { name, lost } => self.drop_without(&name, &lost),
            Change::Dropped { name, epoch } => self.forget_keyspace(&name, epoch),
            Change::Renew { epoch, silent } => self.renew_default(epoch, &silent),
            Change::Alter { name, contract } => self.alter(&name, &contract, None),
            Change::AlterWithout { name, contract, silent }
            | Change::AlterAt { name, contract, silent, .. } => {
                self.alter(&name, &contract, Some(&silent))
            }
            Change::Recall { name } => self.recall_move(&name),
            Change::Moved { name, epoch, given_up } => {
                self.end_move(&name, epoch, given_up);
                Changed::Decided
            }
            Change::Damaged { replicas } => {
                self.note_damaged(&replicas);
                Changed::Decided
            }
            Change::Cut { name, cut } => self.cut(&name, &cut),
            Change::Resharded { name, epoch } => self.end_stage(&name, epoch),
            Change::CopyAnew { name, epoch } => self.copy_anew(&name, epoch),
            Change::Nodes(change) => self.change_nodes(change),
            Change::Users { users } => self.change_users(users),
            Change::Amend { name, user, .. } => self.change_users(vec![(name, Some(*user))]),
            Change::Settings { settings } => self.change_settings(settings),
            Change::Libraries { libraries, only, replace } => {
                self.change_libraries(libraries, (only, replace))
            }
        }
    }

    fn activate(&mut self, name: &str, epoch: u64) -> Changed {
        let dropping = self.is_dropping(name);
        if let Some(keyspace) = self.keyspaces.get_mut(name)
            && keyspace.epoch == epoch
            && !keyspace.active
            && !dropping
        {
            keyspace.active = true;
            self.epoch += 1;
        }
        Changed::Decided
    }

    fn create(&mut self, name: &str, contract: Contract, silent: &[NodeId]) -> Changed {
        if self.keyspaces.contains_key(name) {
            return Changed::Exists;
        }
        if self.groups.len() as u64 + u64::from(contract.partitions) > MAX_PARTITIONS {
            return Changed::Full;
        }
        if contract.scheme().check().is_err() {
            return Changed::Refused("a contract without partitions".into()); // Of no gateway that checked it.
        }
        if let Err(why) = self.admit(&contract, &self.nodes) {
            return Changed::Refused(why);
        }
        self.epoch += 1;
        self.refusals.remove(name);
        let places = self.places_that_serve(name, &contract, silent);
        self.add(name, contract, places);
        Changed::Announced(self.epoch)
    }

    fn refuse(&mut self, name: String, refusal: Refusal) {
        let pending = self
            .keyspaces
            .get(&name)
            .is_some_and(|keyspace| keyspace.epoch == refusal.epoch && !keyspace.active);
        if !pending || self.is_dropping(&name) {
            return; // Decided before, or a later declaration of the same name.
        }
        self.remove(&name);
        self.epoch += 1;
        if self.refusals.len() >= MAX_REFUSALS {
            self.refusals.pop_first();
        }
        self.refusals.insert(name, refusal);
    }

    fn remove(&mut self, name: &str) {
        let removed = self.keyspaces.remove(name).expect("just seen");
        removed.partitions.iter().for_each(|it| _ = self.groups.remove(&it.group));
        self.sealed.remove(name);
        self.pure.remove(name);
    }

    /// Whether a group was given out and is no more. After a start the catalog may be older than a group.
    pub fn is_past(&self, group: GroupId) -> bool {
        group != CATALOG_GROUP && group < self.next_group && !self.groups.contains_key(&group)
    }

    /// Whether only a later catalog can have given out a group.
    pub(crate) fn is_to_come(&self, group: GroupId) -> bool {
        group >= self.next_group
    }

    /// A keyspace by name, announced or active.
    pub fn get(&self, name: &str) -> Option<&Keyspace> {
        self.keyspaces.get(name)
    }

    /// The group of `default` that has the fences of all other keyspaces: its first, which no merge takes away.
    pub(crate) fn default_group(&self) -> GroupId {
        self.get("default").map_or(DEFAULT_GROUP, |it| it.partitions[0].group)
    }

    /// Whether it has groups. One that is dropped at once is yet to be closed, a new `default` to be fenced.
    pub(crate) fn has_replicas(&self, keyspace: &Keyspace) -> bool {
        keyspace.active || keyspace.name == "default" || self.is_dropping(&keyspace.name)
    }

    /// The nodes of the cluster.
    pub fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// What a name means: a keyspace, and the partition if it names one, or there is only one.
    pub fn named(&self, name: &str) -> Option<(&Keyspace, Option<&Partition>)> {
        let keyspace = self.keyspaces.get(name.split('/').next()?)?;
        let partition = keyspace.nth_named(name).map(|nth| &keyspace.partitions[nth]);
        (keyspace.name == name || partition.is_some()).then_some((keyspace, partition))
    }

    /// The partition that a group serves.
    pub fn partition(&self, group: GroupId) -> Option<&Partition> {
        self.served_by(group).map(|(_, partition)| partition)
    }

    /// The partition that a group serves, and whose it is.
    pub(crate) fn served_by(&self, group: GroupId) -> Option<(&Keyspace, &Partition)> {
        let (name, nth) = self.groups.get(&group)?;
        let keyspace = self.keyspaces.get(name)?;
        Some((keyspace, keyspace.partitions.get(*nth)?))
    }

    /// How many partitions all keyspaces have.
    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.groups.len()).expect("there are some thousands at most")
    }

    /// All partitions of all keyspaces, and whose they are.
    pub fn partitions(&self) -> impl Iterator<Item = (&Keyspace, &Partition)> {
        self.iter().flat_map(|keyspace| keyspace.partitions.iter().map(move |it| (keyspace, it)))
    }

    /// All keyspaces in order of name.
    pub fn iter(&self) -> impl Iterator<Item = &Keyspace> {
        self.keyspaces.values()
    }

    /// Whether `name` waits for its backup: declared, but not served.
    pub fn is_sealed(&self, name: &str) -> bool {
        self.sealed.contains(name)
    }

    /// The feature level in force. It never falls.
    pub fn level(&self) -> u16 {
        self.level
    }

    /// Whether `name` holds no key with the prefix of another keyspace, declared or not.
    pub fn is_pure(&self, name: &str) -> bool {
        self.pure.contains(name)
    }

    /// About how many bytes a snapshot of it has.
    pub(crate) fn bytes(&self) -> u64 {
        4096 + EACH * self.groups.len() as u64
    }

    /// Why the last declaration of `name` was refused, if it was.
    pub fn refusal(&self, name: &str) -> Option<&Refusal> {
        self.refusals.get(name)
    }

    /// Groups and replicas are unique and below their counters; only announced keyspaces are inactive.
    pub fn check(&self) {
        assert_eq!(self.groups.len(), self.partitions().count(), "two partitions share a group");
        for keyspace in self.keyspaces.values() {
            assert!(keyspace.is_whole(), "a key without a partition, or a partition without keys");
        }
        for (keyspace, partition) in self.partitions() {
            assert!(partition.group < self.next_group, "a group the catalog never gave out");
            assert!(keyspace.epoch <= self.epoch, "a keyspace of a later epoch");
            assert!(!partition.members.is_empty(), "a partition without members");
        }
        let known = |names: &BTreeSet<String>| names.iter().all(|n| self.keyspaces.contains_key(n));
        assert!(known(&self.sealed), "a seal on nothing");
        assert!(known(&self.pure), "a pure keyspace that there is not");
        let serves = |name: &String| self.keyspaces.get(name).is_none_or(|it| it.active);
        assert!(!self.dropping.iter().any(serves), "dropped, and served");
        self.check_moves();
        self.check_witnesses();
        self.check_nodes();
        self.check_orders();
    }
}

/// The groups of a keyspace, and the number of the partition that each serves.
fn numbered(keyspace: &Keyspace) -> Vec<(GroupId, (String, usize))> {
    let groups = keyspace.partitions.iter().enumerate();
    groups.map(|(nth, it)| (it.group, (keyspace.name.clone(), nth))).collect()
}
