//! What an operator asks: that keyspaces move to other nodes, or are led by others, whatever else goes wrong.

use crate::plan::Request;
use crate::setup::{Draw, Options, Profile, Workload};
use crate::workload::args;
use sim::Fault;
use stdx::{Duration, NodeId, Prng};

/// The operator's number among the clients; even, for who is odd may read from replicas.
const OPERATOR: u64 = 50;
/// Another one, so that leaders are chosen while the first waits.
const CHOOSER: u64 = 58;

/// Whether there is an operator who moves keyspaces: in a world with nodes to spare.
pub(crate) fn drawn(seed: u64, options: &Options, (profile, nodes): (Profile, &mut u64)) -> bool {
    let prng = &mut Prng::new(seed).fork(106);
    let scripted = matches!(profile, Profile::Restored | Profile::Upgrades);
    let moves = options.moves.unwrap_or(prng.chance(1, 5) && !scripted);
    if moves {
        *nodes = prng.range(4, 5);
    }
    moves
}

/// Moves from early on to the end. A node that will stop for good is no target: nothing could ever move there.
pub(crate) fn moves(draw: &Draw, faults: &[(Duration, Fault)], mut prng: Prng) -> Vec<Request> {
    let doomed = |node: &NodeId| {
        let ends = |fault: &Fault| match fault {
            Fault::CrashStop(of) | Fault::FailStop(of) | Fault::PutBack(of) => of == node,
            _ => false,
        };
        faults.iter().any(|(_, fault)| ends(fault))
    };
    let nodes: Vec<NodeId> = (1..=draw.setup.world.nodes).map(NodeId).collect();
    let able: Vec<NodeId> = nodes.into_iter().filter(|node| !doomed(node)).collect();
    let lost = able.len() < draw.setup.world.nodes as usize;
    let keyspaces: &[&str] = match draw.setup.workload {
        Workload::Keyspaces => &["default", "ks0", "ks1", "ks2", "db1"],
        // Of several partitions one may go by itself.
        _ if draw.setup.partitions() > 1 => &["default", "default/0", "default/1"],
        _ => &["default"],
    };
    let gap = Duration::from_millis(prng.range(100, 1_500));
    let mut all = Vec::new();
    let mut at = Duration::from_millis(200) + prng.span(Duration::ZERO, gap);
    while at < draw.setup.length {
        let name = prng.pick::<&str>(keyspaces).as_bytes();
        let command = if prng.chance(1, 6) {
            args(&[b"KEYSPACE", b"MOVE", name, b"CANCEL"])
        } else {
            let mut to = able.clone();
            prng.shuffle(&mut to);
            let count = if prng.chance(3, 5) { 3 } else { prng.index(able.len()) + 1 };
            // What is split off has as many replicas, wherever there is room: one alone may be on a node that is lost.
            to.truncate(if lost && draw.cuts { count.max(3) } else { count });
            let to: Vec<String> = to.iter().map(ToString::to_string).collect();
            args(&[b"KEYSPACE", b"MOVE", name, b"TO", to.join(",").as_bytes()])
        };
        all.push(Request { at, client: OPERATOR, db: 0, commands: vec![command] });
        at += prng.span(gap / 4, gap);
    }
    all
}

/// Leaders are chosen from early on to the end, among all nodes, whether they can lead or not.
pub(crate) fn choices(draw: &Draw, mut prng: Prng) -> Vec<Request> {
    let gap = Duration::from_millis(prng.range(200, 3_000));
    let mut all = Vec::new();
    let mut at = Duration::from_millis(200) + prng.span(Duration::ZERO, gap);
    while at < draw.setup.length {
        let node = prng.range(1, draw.setup.world.nodes).to_string();
        let command = args(&[b"KEYSPACE", b"LEADER", b"default", b"TO", node.as_bytes()]);
        all.push(Request { at, client: CHOOSER, db: 0, commands: vec![command] });
        at += prng.span(gap / 4, gap);
    }
    all
}
