//! Nodes that come and go: by command, at any time, whatever else goes wrong.
//!
//! A world has places for nodes that are not among the founders. One of them is filled when the cluster has invited a
//! newcomer: it starts there, with its invitation.

use crate::options::Options;
use crate::plan::Request;
use crate::report::Verdict;
use crate::run::Run;
use crate::setup::{Draw, Setup};
use crate::workload::args;
use node::{Address, Detector, Invitation, Letter, Member, Neighbours, Newcomer};
use stdx::{Duration, NodeId, Prng};
use wire::resp::{Args, Reply};

/// The operator's number among the clients; even, for who is odd may read from replicas.
const OPERATOR: u64 = 52;
/// How many nodes found a cluster that others join.
const FOUNDERS: u64 = 3;

/// The founding nodes of a simulated cluster.
pub fn members(nodes: u64) -> Vec<Member> {
    let address =
        |node| Address { peer: format!("node{node}:7000"), client: format!("node{node}:6379") };
    (1..=nodes).map(|node| Member { node: NodeId(node), address: address(node) }).collect()
}

/// How many nodes found the cluster: fewer than the world has places if others are to join.
pub(crate) fn founders(seed: u64, options: &Options, (moves, nodes): (bool, u64)) -> u64 {
    let drawn = moves && options.moves.is_none() && Prng::new(seed).fork(107).chance(1, 3);
    if options.joins.unwrap_or(drawn) && nodes > FOUNDERS { FOUNDERS } else { nodes }
}

/// In half of the clusters that others join, who is away for long enough is given up by itself.
pub(crate) fn replace_after(seed: u64, setup: &Setup) -> Option<Duration> {
    let joined = setup.node.members.len() as u64 != setup.world.nodes;
    (joined && seed.is_multiple_of(2)).then(|| setup.node.election.1 * 6)
}

/// How nodes find out who answers: in half of the clusters by SWIM.
pub(crate) fn detector(drawn: u64) -> Detector {
    match drawn % 4 {
        1 => Detector::Phi,
        3 => Detector::Heartbeat,
        _ => Detector::Swim,
    }
}

/// Newcomers ask until they are let in; founders leave and stay, and what there is is spread over all. Who is struck
/// out and asks again gets another number, and a world has only so many places: newcomers stay.
pub(crate) fn joins(draw: &Draw, mut prng: Prng) -> Vec<Request> {
    let nodes = draw.setup.world.nodes;
    let gap = Duration::from_millis(prng.range(150, 900));
    let mut all = Vec::new();
    let mut at = Duration::from_millis(500);
    while at < draw.setup.length {
        let (new, one) = (prng.range(FOUNDERS + 1, nodes), prng.range(1, FOUNDERS));
        let (new, one) = (new.to_string(), one.to_string());
        let words: &[&str] = match prng.below(8) {
            0..=3 => &["JOIN", &new],
            4 => &["DECOMMISSION", &one],
            5 => &["DECOMMISSION", &one, "CANCEL"],
            6 => &["REBALANCE"],
            _ if prng.chance(1, 2) => &["WEIGHT", &one, "3"],
            _ => &["LIST"],
        };
        let words = ["NODE"].iter().chain(words).map(|word| word.as_bytes()).collect::<Vec<_>>();
        all.push(Request { at, client: OPERATOR, db: 0, commands: vec![args(&words)] });
        at += prng.span(gap / 4, gap);
    }
    all
}

/// `NODE JOIN 4` is how a plan has it; a newcomer says who it is.
pub(crate) fn said(commands: &[Args]) -> Option<Vec<Args>> {
    let [command] = commands else { return None };
    if !command.is(0, "NODE") || !command.is(1, "JOIN") {
        return None;
    }
    let place = String::from_utf8_lossy(command.get(2));
    let disk = 10_000 + place.parse::<u64>().unwrap_or(0);
    let address = Address { peer: format!("new{place}:7000"), client: format!("new{place}:6379") };
    let (cluster, zone) = (String::from("swarm"), String::new());
    let newcomer = Newcomer { cluster, disk, address, zone, level: node::LEVEL, replaces: None };
    Some(vec![args(&[b"NODE", b"JOIN", &wire::encode(&Letter::Newcomer(newcomer))])])
}

impl Run<'_> {
    /// A newcomer is answered: it starts, if there is a place for it in this world.
    pub(crate) fn invited(&mut self, reply: &Reply) {
        let Reply::Bulk(bytes) = reply else { return };
        let Ok(Letter::Invitation(invitation)) = wire::decode_all(bytes) else { return };
        let Invitation { node, .. } = invitation;
        if node.0 <= self.setup.world.nodes {
            self.world.boot_mut().invitations.entry(node).or_insert(invitation);
            self.world.restart(node);
            self.counters.add("nodes invited", 1);
        }
    }

    /// Whom the cluster has struck out, as `node` notes it: never itself.
    pub(crate) fn note_struck(&mut self, node: NodeId, known: &Neighbours) {
        let given = self.world.ids().filter(|id| *id != node && id.0 < known.next);
        self.struck.extend(given.filter(|id| !known.nodes.contains_key(id)));
    }

    /// Whether another node has noted that this one was struck out.
    pub(crate) fn is_struck(&self, node: NodeId) -> bool {
        self.struck.contains(&node)
    }

    /// Whether a node has never been one: its place is empty.
    pub(crate) fn is_awaited(&self, node: NodeId) -> bool {
        self.world.boot().is_awaited(node)
    }

    /// A node that was struck out is told so, and never comes back. It may lead the catalog and be the first to know.
    pub(crate) fn dismissed(&mut self, node: NodeId) -> Result<(), Verdict> {
        let catalog = self.world.core(node).and_then(|core| core.group(node::CATALOG_GROUP));
        let catalog = catalog.and_then(|group| group.machine.as_catalog());
        if catalog.is_some_and(|catalog| catalog.register().is_gone(node)) {
            self.struck.insert(node);
        }
        if !self.is_struck(node) {
            return Err(Verdict::Unsafe(format!(
                "node {node} is dismissed, and nobody struck it out"
            )));
        }
        self.counters.add("nodes struck out", 1);
        self.world.crash_stop(node);
        Ok(())
    }
}
