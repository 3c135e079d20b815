//! What an operator asks: that keyspaces move to other nodes, are led by others, or have a replica rebuilt, whatever
//! else goes wrong.

use crate::options::Options;
use crate::plan::Request;
use crate::setup::{Draw, Profile, Workload};
use crate::workload::args;
use sim::Fault;
use stdx::{Duration, NodeId, Prng};
use wire::resp::Args;

/// The operator's number among the clients; even, for who is odd may read from replicas.
const OPERATOR: u64 = 50;
/// Another one, so that leaders are chosen while the first waits.
const CHOOSER: u64 = 58;
/// And one for rebuilds. It keeps to its node while that lives, so it distrusts one replica of a group at a time.
const DOUBTER: u64 = 60;
/// And of the one who alters the contract.
const AMENDER: u64 = 64;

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

fn names(draw: &Draw) -> &'static [&'static str] {
    match draw.setup.workload {
        Workload::Keyspaces => &["default", "ks0", "ks1", "ks2", "db1"],
        // Of several partitions one may go by itself.
        _ if draw.setup.partitions() > 1 => &["default", "default/0", "default/1"],
        _ => &["default"],
    }
}

/// The nodes that will not stop for good.
pub(crate) fn lasting(draw: &Draw, faults: &[(Duration, Fault)]) -> Vec<NodeId> {
    let doomed = |node: &NodeId| {
        let ends = |fault: &Fault| match fault {
            Fault::CrashStop(of) | Fault::FailStop(of) | Fault::PutBack(of) => of == node,
            _ => false,
        };
        faults.iter().any(|(_, fault)| ends(fault))
    };
    (1..=draw.setup.world.nodes).map(NodeId).filter(|node| !doomed(node)).collect()
}

/// Moves from early on to the end. A node that will stop for good is no target: nothing could ever move there. A
/// keyspace keeps at `least` so many replicas.
pub(crate) fn moves(
    draw: &Draw,
    (faults, least): (&[(Duration, Fault)], usize),
    mut prng: Prng,
) -> Vec<Request> {
    let able = lasting(draw, faults);
    let lost = able.len() < draw.setup.world.nodes as usize;
    let joins = draw.setup.node.members.len() as u64 != draw.setup.world.nodes;
    let keyspaces = names(draw);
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
            let is_usual = prng.chance(3, 5) && !draw.setup.ambush;
            let count = if is_usual { 3 } else { prng.index(able.len()) + 1 };
            // What is split off or rebalanced goes wherever there is room: one replica alone, to a node that is lost.
            to.truncate(count.max(if lost && (draw.cuts || joins) { 3 } else { least }));
            let to: Vec<String> = to.iter().map(ToString::to_string).collect();
            args(&[b"KEYSPACE", b"MOVE", name, b"TO", to.join(",").as_bytes()])
        };
        all.push(Request { at, client: OPERATOR, db: 0, commands: vec![command] });
        at += prng.span(gap / 4, gap);
    }
    all
}

/// Leaders are chosen from early on to the end, among all nodes, whether they can lead or not.
pub(crate) fn choices(draw: &Draw, prng: Prng) -> Vec<Request> {
    now_and_then(draw, CHOOSER, prng, |prng| {
        let node = prng.range(1, draw.setup.world.nodes).to_string();
        args(&[b"KEYSPACE", b"LEADER", b"default", b"TO", node.as_bytes()])
    })
}

/// Replicas that are right are rebuilt, those of the catalog too.
pub(crate) fn rebuilds(draw: &Draw, prng: Prng) -> Vec<Request> {
    now_and_then(draw, DOUBTER, prng, |prng| {
        let name = if prng.chance(1, 4) { "catalog" } else { prng.pick::<&str>(names(draw)) };
        args(&[b"ATOLL", b"REBUILD", name.as_bytes()])
    })
}

/// Reads go from leases to ReadIndex and back; where keyspaces move, `default` gets more or fewer replicas. Not if
/// a node will stop for good: a move to it waits for an operator.
pub(crate) fn alterations(draw: &Draw, faults: &[(Duration, Fault)], prng: Prng) -> Vec<Request> {
    let world = &draw.setup.world;
    let resizes = draw.moves && lasting(draw, faults).len() as u64 == world.nodes;
    now_and_then(draw, AMENDER, prng, |prng| {
        let clause = match prng.below(if resizes { 4 } else { 2 }) {
            0 => "READS index".into(),
            1 => format!("READS {}", crate::leased(world).reads),
            _ => format!("REPLICATION raft N={}", prng.range(3, world.nodes)),
        };
        format!("KEYSPACE ALTER default {clause}").split(' ').collect()
    })
}

pub(crate) fn now_and_then(
    draw: &Draw,
    client: u64,
    mut prng: Prng,
    command: impl Fn(&mut Prng) -> Args,
) -> Vec<Request> {
    let gap = Duration::from_millis(prng.range(200, 3_000));
    let mut all = Vec::new();
    let mut at = Duration::from_millis(200) + prng.span(Duration::ZERO, gap);
    while at < draw.setup.length {
        all.push(Request { at, client, db: 0, commands: vec![command(&mut prng)] });
        at += prng.span(gap / 4, gap);
    }
    all
}
