//! The register: which nodes the cluster has, which disk each of them is, and where it is reached.
//!
//! A number is given out once. So a node that is not named here was struck out if its number is below the next one, and
//! is newer than this register if not ([`Nodes::is_gone`]).

mod electorate;

use super::{Catalog, Changed};
use crate::api::Address;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use stdx::NodeId;
use wire::{absent, wire_enum, wire_struct};

/// The catalog's leader speaks to every node, and its work grows faster than their number (docs/nodes.md).
const MAX_NODES: usize = 256;

/// The nodes of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Nodes {
    /// Counts the changes: of two registers the higher is the newer. 0 until a first node comes or goes: until then
    /// the catalog knows no more than the numbers of the founding nodes.
    version: u64,
    /// The number of the first disk that was registered: no other cluster has it.
    cluster: Option<u64>,
    /// The number that the next node gets.
    next: u64,
    /// Whether replicas are to be spread evenly.
    balancing: bool,
    all: BTreeMap<NodeId, Registered>,
}

wire_struct!(Nodes { version, cluster, next, balancing, all });

/// What the register says of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registered {
    /// Drawn when its disk was formatted. A founding node has none here until it has said so.
    pub disk: Option<u64>,
    /// Where it is reached.
    pub address: Address,
    /// Where it stands; empty if nowhere in particular.
    pub zone: String,
    /// How far it belongs to the cluster.
    pub standing: Standing,
}

wire_struct!(Registered { disk, address, zone, standing });

/// How far a node belongs to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It was given a number, and has not started under it yet.
    Invited,
    /// It holds replicas, and may get more.
    Member,
    /// What it holds goes to others; then it is struck out.
    Leaving {
        /// Who should get it, if that can be.
        heir: Option<NodeId>,
        /// It was not silent when it was taken out, or is back: nobody has given up what only it holds (`farewell`).
        awaited: bool,
    },
}

wire_enum!(Standing, version 1 {
    1 => Invited,
    2 => Member,
    4 => Leaving { heir, awaited } if *awaited,
    3 => Leaving { heir, awaited: absent },
});

/// A change of the register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeChange {
    /// A node that wants to join: it gets a number.
    Invite {
        /// What its first start will format.
        disk: u64,
        /// Where it will be reached.
        address: Address,
        /// Where it stands.
        zone: String,
        /// Whose place it takes, if anyone's: that one leaves.
        replaces: Option<NodeId>,
    },
    /// A node that runs says who it is and where it is reached.
    Present {
        /// Its number.
        node: NodeId,
        /// Its disk.
        disk: u64,
        /// Where it is reached.
        address: Address,
        /// Where it stands.
        zone: String,
    },
    /// All that the node holds shall go to others, and then the node.
    Leave {
        /// Its number.
        node: NodeId,
        /// Who should get what it holds, if that can be.
        heir: Option<NodeId>,
        /// As in [`Standing::Leaving`].
        awaited: bool,
    },
    /// The opposite, for as long as it is there.
    Stay {
        /// Its number.
        node: NodeId,
    },
    /// One that leaves and was given up is back: it is awaited from now on.
    Await {
        /// Its number.
        node: NodeId,
        /// The version of the register under which it was heard.
        register: u64,
    },
    /// It holds nothing any more: its number never comes back.
    Strike {
        /// Its number.
        node: NodeId,
        /// The version of the register of which that was true.
        register: Option<u64>,
    },
    /// Whether replicas are to be spread evenly over the nodes.
    Balance {
        /// If not, or if they are.
        wanted: bool,
    },
    /// As `Present`, and replicas are spread if it or its zone is new: in one step, so that no crash comes between.
    Arrive {
        /// Its number.
        node: NodeId,
        /// Its disk.
        disk: u64,
        /// Where it is reached.
        address: Address,
        /// Where it stands.
        zone: String,
    },
    /// A node is to hold so many times the replicas of others, and they are spread.
    Weigh {
        /// Its number.
        node: NodeId,
        /// 1 is usual.
        weight: u32,
    },
    /// Nothing was left to be spread. That is over, unless something has changed since: a node may have arrived.
    Balanced {
        /// Of the catalog of which it was true.
        epoch: u64,
    },
}

wire_enum!(NodeChange, version 1 {
    1 => Invite { disk, address, zone, replaces },
    2 => Present { node, disk, address, zone },
    10 => Leave { node, heir, awaited } if *awaited,
    3 => Leave { node, heir, awaited: absent },
    4 => Stay { node },
    11 => Strike { node, register } if register.is_some(),
    5 => Strike { node, register: absent },
    6 => Balance { wanted },
    7 => Arrive { node, disk, address, zone },
    8 => Weigh { node, weight },
    9 => Balanced { epoch },
    12 => Await { node, register },
});

impl Nodes {
    /// What every founding node can know by itself.
    pub fn founding(nodes: impl IntoIterator<Item = (NodeId, Address)>) -> Nodes {
        let registered = |address| {
            let (disk, zone, standing) = (None, String::new(), Standing::Member);
            Registered { disk, address, zone, standing }
        };
        let all: BTreeMap<NodeId, Registered> =
            nodes.into_iter().map(|(node, address)| (node, registered(address))).collect();
        let next = all.last_key_value().map_or(1, |(last, _)| last.0 + 1);
        Nodes { version: 0, cluster: None, next, balancing: false, all }
    }

    /// Of two registers of one cluster the one with the higher version is the newer.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The cluster's id, once a node has registered its disk.
    pub fn cluster(&self) -> Option<u64> {
        self.cluster
    }

    /// What is known of a node.
    pub fn get(&self, node: NodeId) -> Option<&Registered> {
        self.all.get(&node)
    }

    /// All nodes, in order of their numbers.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Registered)> {
        self.all.iter().map(|(node, registered)| (*node, registered))
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether there is none: so it is in no cluster.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// All but one.
    pub fn others(&self, me: NodeId) -> Vec<NodeId> {
        self.all.keys().copied().filter(|node| *node != me).collect()
    }

    /// Whether it was a node of this cluster and will never be one again.
    pub fn is_gone(&self, node: NodeId) -> bool {
        node.0 < self.next && !self.all.contains_key(&node)
    }

    /// Whether there is or was more than one. Who is left alone has yet to see to what the others left behind.
    pub(crate) fn had_company(&self) -> bool {
        self.len() > 1 || self.next > 2
    }

    /// Numbers below this one were given out.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Whether it may get replicas.
    pub fn is_member(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|it| it.standing == Standing::Member)
    }

    /// Who leaves.
    pub fn leaving(&self) -> impl Iterator<Item = NodeId> {
        let leaves = |it: &Registered| matches!(it.standing, Standing::Leaving { .. });
        self.iter().filter(move |(_, it)| leaves(it)).map(|(node, _)| node)
    }

    /// Whether replicas are being spread evenly.
    pub fn is_balancing(&self) -> bool {
        self.balancing
    }

    /// The replicas of the catalog's group: each node has one, under its own number.
    pub fn places(&self) -> Vec<(NodeId, NodeId)> {
        self.all.keys().map(|node| (*node, *node)).collect()
    }

    fn members(&self) -> impl Iterator<Item = (NodeId, &Registered)> {
        self.iter().filter(|(_, registered)| registered.standing == Standing::Member)
    }

    /// Whether it asks for no moves.
    pub(crate) fn is_restful(&self) -> bool {
        self.leaving().next().is_none() && !self.is_balancing()
    }

    fn invite(
        &mut self,
        disk: u64,
        address: Address,
        zone: String,
        replaces: Option<NodeId>,
    ) -> Changed {
        if let Some((node, _)) = self.iter().find(|(_, it)| it.disk == Some(disk)) {
            return Changed::Invited(node); // It asks again: the answer was lost.
        }
        let there = |it: &Registered| it.address.peer == address.peer;
        let other = |node, it: &Registered| {
            there(it) && replaces != Some(node) && it.standing != Standing::Invited
        };
        if let Some((node, _)) = self.iter().find(|(node, it)| other(*node, it)) {
            let at = &address.peer;
            return Changed::Refused(format!(
                "node {node} is reached at {at}: give this one an address of its own"
            ));
        }
        if self.all.len() >= MAX_NODES {
            return Changed::Refused(format!("no more than {MAX_NODES} nodes"));
        }
        // Nobody has started under this number, and nobody can any more: whoever listens there asks anew.
        self.all.retain(|_, it| it.standing != Standing::Invited || !there(it));
        let node = NodeId(self.next);
        self.next += 1;
        self.version += 1;
        self.cluster.get_or_insert(disk);
        let standing = Standing::Invited;
        self.all.insert(node, Registered { disk: Some(disk), address, zone, standing });
        Changed::Invited(node)
    }

    fn present(&mut self, node: NodeId, disk: u64, address: Address, zone: String) -> Changed {
        if self.iter().any(|(other, it)| other != node && it.disk == Some(disk)) {
            return Changed::Refused(format!("another node has the disk of node {node}"));
        }
        let Some(known) = self.all.get_mut(&node) else {
            return Changed::Refused(format!("node {node} is no node of this cluster"));
        };
        if known.disk.is_some_and(|known| known != disk) {
            return Changed::Refused(format!("node {node} is another disk"));
        }
        let standing = match known.standing {
            Standing::Invited => Standing::Member,
            standing => standing,
        };
        let now = Registered { disk: Some(disk), address, zone, standing };
        if *known != now {
            *known = now;
            self.version += 1;
            self.cluster.get_or_insert(disk);
        }
        Changed::Decided
    }

    fn balance(&mut self, wanted: bool) -> Changed {
        self.version += u64::from(self.balancing != wanted);
        self.balancing = wanted;
        Changed::Decided
    }

    fn set(&mut self, node: NodeId, standing: Standing) -> Changed {
        if let Some(known) = self.all.get_mut(&node)
            && known.standing != standing
        {
            known.standing = standing;
            self.version += 1;
        }
        Changed::Decided
    }

    fn awaits(&mut self, node: NodeId) -> Changed {
        match self.get(node).map(|it| it.standing) {
            Some(Standing::Leaving { heir, .. }) => {
                self.set(node, Standing::Leaving { heir, awaited: true })
            }
            _ => Changed::Decided,
        }
    }

    /// No number is above the next, and no disk is two nodes.
    fn check(&self) {
        assert!(self.all.keys().all(|node| node.0 < self.next), "a number never given out");
        let disks: BTreeSet<u64> = self.all.values().filter_map(|it| it.disk).collect();
        let named = self.all.values().filter(|it| it.disk.is_some()).count();
        assert_eq!(disks.len(), named, "two nodes are one disk");
    }
}

/// What the catalog can say of nodes that have registered nothing.
pub(super) fn unregistered(nodes: &[NodeId]) -> Nodes {
    Nodes::founding(nodes.iter().map(|node| (*node, Address::default())))
}

impl Catalog {
    /// The nodes of the cluster.
    pub fn register(&self) -> &Nodes {
        &self.register
    }

    pub(super) fn change_nodes(&mut self, change: NodeChange) -> Changed {
        let before = self.register.version();
        let changed = match change {
            NodeChange::Invite { disk, address, zone, replaces } => {
                let changed = self.register.invite(disk, address, zone, replaces);
                match (&changed, replaces) {
                    (Changed::Invited(node), Some(lost)) => self.replaced(lost, *node),
                    _ => changed,
                }
            }
            NodeChange::Present { node, disk, address, zone } => {
                self.register.present(node, disk, address, zone)
            }
            NodeChange::Leave { node, heir, awaited } => self.leave(node, heir, awaited),
            NodeChange::Stay { node } => match self.register.get(node).map(|it| it.standing) {
                Some(Standing::Leaving { .. }) => {
                    self.recall_moves_from(node);
                    self.register.set(node, Standing::Member)
                }
                _ => Changed::Refused(format!("node {node} is not about to leave")),
            },
            NodeChange::Await { register, .. }
            | NodeChange::Strike { register: Some(register), .. }
                if register != before =>
            {
                Changed::Decided
            }
            NodeChange::Await { node, .. } => self.register.awaits(node),
            NodeChange::Strike { node, .. } => self.strike(node),
            NodeChange::Balance { wanted } => self.register.balance(wanted),
            NodeChange::Balanced { epoch } if epoch == self.epoch => self.register.balance(false),
            NodeChange::Balanced { .. } => Changed::Decided,
            NodeChange::Arrive { node, disk, address, zone } => {
                let is_new = |it: &Registered| it.standing == Standing::Invited || it.zone != zone;
                let is_new = self.register.get(node).is_some_and(is_new);
                match self.register.present(node, disk, address, zone) {
                    Changed::Decided if is_new => self.register.balance(true),
                    changed => changed,
                }
            }
            NodeChange::Weigh { node, weight } => match self.weigh(node, weight) {
                Ok(()) => self.register.balance(true),
                Err(why) => Changed::Refused(why),
            },
        };
        // So that whoever asks after a change is answered by a catalog that has it.
        self.epoch += u64::from(self.register.version() > before);
        // Who may get replicas.
        self.nodes = self.register.members().map(|(node, _)| node).collect();
        changed
    }

    /// A newcomer takes the place of a lost node; if that cannot be, it is none.
    fn replaced(&mut self, lost: NodeId, by: NodeId) -> Changed {
        if self.register.get(by).is_none_or(|it| it.standing != Standing::Invited) {
            return Changed::Invited(by); // It has started, and asks no more: this is late.
        }
        let left = self.leave(lost, Some(by), false);
        if matches!(left, Changed::Refused(_)) {
            self.register.all.remove(&by);
            return left;
        }
        Changed::Invited(by)
    }

    fn leave(&mut self, node: NodeId, heir: Option<NodeId>, awaited: bool) -> Changed {
        let Some(known) = self.register.get(node) else {
            return Changed::Refused(format!("no node {node} in this cluster"));
        };
        if known.standing == Standing::Invited {
            return self.strike(node); // It has never been there.
        }
        if let Some(heir) = heir.filter(|heir| *heir == node || self.register.get(*heir).is_none())
        {
            return Changed::Refused(format!("node {heir} cannot take the place of node {node}"));
        }
        match self.indispensable(node, heir) {
            Err(why) => Changed::Refused(why),
            Ok(()) => self.register.set(node, Standing::Leaving { heir, awaited }),
        }
    }

    fn strike(&mut self, node: NodeId) -> Changed {
        if self.register.is_member(node) || self.holds_any(node) {
            return Changed::Refused(format!("node {node} is still needed"));
        }
        self.register.version += u64::from(self.register.all.remove(&node).is_some());
        Changed::Decided
    }

    /// Whether a partition has a replica there.
    pub(crate) fn holds_any(&self, node: NodeId) -> bool {
        self.partitions().any(|(_, partition)| partition.replica_on(node).is_some())
    }

    /// Whoever holds a replica is a node of the cluster.
    pub(super) fn check_nodes(&self) {
        self.register.check();
        let known = |node: &NodeId| self.register.get(*node).is_some();
        let mut places = self.partitions().flat_map(|(_, partition)| &partition.members);
        assert!(places.all(|(_, node)| known(node)), "a replica on a node that there is not");
    }
}

#[cfg(test)]
mod tests;
