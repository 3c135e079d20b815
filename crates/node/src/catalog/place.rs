//! Where the partitions of a new keyspace are. Those of Raft: on the nodes in turn while all are alike, else in zones
//! of their own on those with the most room. Several over quorums: where the tokens of the nodes are, on the ring of
//! 2^128 positions (`placement::Ring`). What comes after, `plan` decides.

use super::keyspace::partition_name;
use super::{Catalog, Keyspace, Partition, numbered};
use crate::contract::Contract;
use crate::level::ZONES;
use crate::quorum::is_leaderless;
use alloc::string::String;
use alloc::vec::Vec;
use placement::{Host, Ring, position};
use protocol::quorum::majority;
use stdx::NodeId;

/// The nodes of each partition; that of a witness last.
type Placed = Vec<Vec<NodeId>>;

/// Whether each partition has a majority beside these nodes.
pub(super) fn serve_without(places: &Placed, silent: &[NodeId]) -> bool {
    let up = |nodes: &[NodeId]| nodes.iter().filter(|it| !silent.contains(it)).count();
    places.iter().all(|nodes| up(nodes) >= majority(nodes.len()))
}

fn partition_names(name: &str, contract: &Contract) -> Vec<String> {
    let count = usize::try_from(contract.partitions).expect("it was admitted");
    (0..contract.partitions).map(|number| partition_name(name, number, count)).collect()
}

impl Catalog {
    /// Whether these nodes will do for a keyspace.
    pub(super) fn admit(&self, contract: &Contract, nodes: &[NodeId]) -> Result<(), String> {
        let (n, there) = (contract.replication.replicas(), nodes.len());
        if usize::from(n) > there {
            return Err(format!("N={n}: the cluster has {there} nodes"));
        }
        self.admit_witness(contract, n.into(), nodes)
    }

    /// Where the partitions of a new keyspace go, `among` these nodes.
    pub(super) fn places(&self, name: &str, contract: &Contract, among: &[NodeId]) -> Placed {
        let (names, owners) =
            (partition_names(name, contract), contract.replication.replicas().into());
        // One partition is on as many nodes wherever it is; in turn, no node gets all of such keyspaces.
        match names.len() > 1 && is_leaderless(contract.replication) {
            true => self.by_tokens(&names, owners, among),
            false => self.next_nodes(contract, (names.len(), owners), among),
        }
    }

    /// The same among all nodes, less each of the `silent` that the contract can do without.
    pub(super) fn places_without(
        &self,
        name: &str,
        contract: &Contract,
        silent: &[NodeId],
    ) -> Placed {
        let mut among = self.nodes.clone();
        for node in silent {
            let fewer: Vec<NodeId> = among.iter().copied().filter(|it| it != node).collect();
            if self.admit(contract, &fewer).is_ok() {
                among = fewer;
            }
        }
        self.places(name, contract, &among)
    }

    /// Only if a partition would be born without a majority: a node that restarts shall not cost a keyspace a zone.
    pub(super) fn places_that_serve(
        &self,
        name: &str,
        contract: &Contract,
        silent: &[NodeId],
    ) -> Placed {
        let usual = self.places(name, contract, &self.nodes);
        if serve_without(&usual, silent) {
            usual
        } else {
            self.places_without(name, contract, silent)
        }
    }

    /// Announces a keyspace.
    pub(super) fn add(&mut self, name: &str, contract: Contract, nodes: Placed) -> &mut Keyspace {
        let partitions = (0..).zip(partition_names(name, &contract)).zip(nodes);
        let partitions = partitions.map(|((number, name), nodes)| Partition {
            number,
            ..self.seat(&contract, name, &nodes)
        });
        let mut partitions: Vec<Partition> = partitions.collect();
        partitions.shrink_to_fit(); // Most have one, and there may be thousands.
        let (name, epoch, scheme) = (String::from(name), self.epoch, contract.scheme());
        let (active, reshard) = (false, None);
        let keyspace = Keyspace { name, contract, epoch, active, partitions, scheme, reshard };
        self.groups.extend(numbered(&keyspace));
        self.keyspaces.entry(keyspace.name.clone()).insert_entry(keyspace).into_mut()
    }

    /// The nodes that may get replicas.
    pub(crate) fn hosts(&self) -> Vec<Host> {
        let host = |node: &NodeId| {
            let zone = self.register.get(*node).map_or(String::new(), |it| it.zone.clone());
            Host { node: *node, zone, weight: self.weight(*node) }
        };
        self.nodes.iter().map(host).collect()
    }

    /// The same as Raft's partitions see them: older nodes take all to be alike, and must place them the same.
    pub(super) fn raft_hosts(&self) -> Vec<Host> {
        let plain = self.nodes.iter().copied().map(Host::plain);
        if self.level >= ZONES.0 { self.hosts() } else { plain.collect() }
    }

    /// The nodes of each of these partitions. A name is where it hashes to.
    fn by_tokens(&self, names: &[String], replicas: usize, among: &[NodeId]) -> Placed {
        let mut hosts = self.hosts();
        hosts.retain(|it| among.contains(&it.node));
        let positions: Vec<u128> = names.iter().map(|name| position(name.as_bytes())).collect();
        Ring::new(&hosts).spread(&hosts, &positions, replicas).replicas
    }

    /// The nodes of each of the next `count` partitions.
    fn next_nodes(
        &self,
        contract: &Contract,
        (count, replicas): (usize, usize),
        among: &[NodeId],
    ) -> Placed {
        let replicas = among.len().min(replicas);
        let first = usize::try_from(self.next_group - 1).unwrap_or(0);
        let turns = first..first + count;
        if self.raft_hosts().iter().all(|host| host.zone.is_empty() && host.weight == 1) {
            let in_turn = |turn| among.iter().cycle().skip(turn % among.len());
            return turns.map(|turn| in_turn(turn).take(replicas).copied().collect()).collect();
        }
        let mut loads = self.loads(&|node| among.contains(&node));
        let with_room = |turn: usize| {
            let mut nodes = Vec::new();
            let witnesses = usize::from(contract.witness.is_some());
            for is_witness in (0..replicas).map(|nth| nth + witnesses >= replicas) {
                let hosts = self.hosting(&loads, contract, is_witness);
                let Some(node) = self.roomiest(&hosts, &nodes, contract) else { break };
                loads.entry(node).and_modify(|load| load.replicas += 1);
                nodes.push(node);
            }
            let full = nodes.len() - witnesses;
            nodes[..full].rotate_left(turn % (replicas - witnesses)); // The first one leads at first.
            nodes
        };
        turns.map(with_room).collect()
    }

    /// One more partition, for keys that are split off. It has no name yet.
    pub(super) fn place(&mut self, contract: &Contract, replicas: usize) -> Partition {
        let nodes = self.next_nodes(contract, (1, replicas), &self.nodes).concat();
        self.seat(contract, String::new(), &nodes)
    }

    /// A partition on these nodes, with a group and replicas that nobody had before.
    fn seat(&mut self, contract: &Contract, name: String, nodes: &[NodeId]) -> Partition {
        let group = self.next_group;
        self.next_group += 1;
        let witness = contract.witness.as_ref().and(nodes.last());
        let place = |node| (self.new_replica(contract, Some(node) == witness), *node);
        let members = nodes.iter().map(place).collect();
        Partition::new(name, 0, group, members)
    }
}
