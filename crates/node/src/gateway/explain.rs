//! KEYSPACE EXPLAIN: what the contract costs, and who could do what if the network split. All of it is derived: from
//! the contract, and from which nodes hold which partition. A test asks whole clusters whether it is so.

use crate::catalog::{Keyspace, Partition};
use crate::contract::{Contract, Reads, Replication};
use crate::state::Node;
use alloc::collections::BTreeSet;
use placement::{Host, Spread};
use protocol::quorum;
use stdx::NodeId;
use wire::resp::Reply;

/// Nodes that reach each other and nobody else, and how many partitions they serve.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Side {
    pub(crate) nodes: BTreeSet<NodeId>,
    /// Partitions that can be read there, by number.
    pub(crate) reads: BTreeSet<usize>,
    /// Partitions that can be written there.
    pub(crate) writes: BTreeSet<usize>,
}

/// What each side of a split gets; nothing is said of a contract where numbers do not decide.
pub(crate) fn predict(keyspace: &Keyspace, sides: Vec<BTreeSet<NodeId>>) -> Option<Vec<Side>> {
    let side = |nodes: BTreeSet<NodeId>| {
        let mut side = Side { nodes, reads: BTreeSet::new(), writes: BTreeSet::new() };
        for (nth, partition) in keyspace.partitions.iter().enumerate() {
            let members = partition.serving();
            let sound = members.iter().filter(|place| !partition.damaged.contains(place));
            let here = sound.filter(|(_, node)| side.nodes.contains(node)).count();
            // Others stand in for owners that cannot be reached.
            let here = if keyspace.contract.is_sloppy() { side.nodes.len() } else { here };
            let reach = keyspace.contract.reach(members.len())?;
            if here >= reach.reads {
                side.reads.insert(nth);
            }
            if here >= reach.writes {
                side.writes.insert(nth);
            }
        }
        Some(side)
    };
    sides.into_iter().map(side).collect()
}

/// `1,2|3`: sides of a split. Nodes that are not named are together on one more.
fn sides(text: &str, all: &[NodeId]) -> Result<Vec<BTreeSet<NodeId>>, String> {
    let (mut sides, mut seen) = (Vec::new(), BTreeSet::new());
    for side in text.split('|') {
        let mut nodes = BTreeSet::new();
        for word in side.split(',') {
            let node = word.trim().parse().map(NodeId);
            let node = node.ok().filter(|node| all.contains(node));
            let node = node.ok_or_else(|| {
                let known: Vec<String> = all.iter().map(ToString::to_string).collect();
                format!("`{word}` is no node of this cluster: it has {}", known.join(", "))
            })?;
            if !seen.insert(node) {
                return Err(format!("node {node} is named twice"));
            }
            nodes.insert(node);
        }
        sides.push(nodes);
    }
    let rest: BTreeSet<NodeId> = all.iter().copied().filter(|node| !seen.contains(node)).collect();
    if !rest.is_empty() {
        sides.push(rest);
    }
    Ok(sides)
}

impl Node {
    /// The rows of an explanation; with what each side gets, if a split is given.
    pub(super) fn explain(&self, name: &str, split: Option<&str>) -> Reply {
        let Some(keyspace) = self.catalog().get(name) else {
            return Reply::err(format!("ERR no such keyspace: {name}"));
        };
        let contract = &keyspace.contract;
        let mut rows = vec![
            ("name".into(), name.into()),
            ("contract".into(), contract.to_string()),
            ("cap".into(), contract.cap().to_string()),
            ("pacelc".into(), contract.pacelc().into()),
        ];
        rows.extend(costs(keyspace));
        rows.extend(contract.warnings().into_iter().map(|text| ("note".into(), text)));
        rows.extend(self.movement(keyspace));
        if let Some(split) = split {
            if keyspace.partitions.iter().any(|it| it.move_underway().is_some()) {
                rows.push((
                    "moving".into(),
                    "this is by its old replicas; the new ones may be needed too".into(),
                ));
            }
            let mut all = self.catalog().nodes().to_vec();
            all.extend(self.catalog().register().leaving());
            let sides = match sides(split, &all) {
                Ok(sides) => sides,
                Err(why) => return Reply::err(format!("ERR {why}")),
            };
            match predict(keyspace, sides) {
                Some(sides) => rows.extend(sides.iter().map(|side| gets(keyspace, side))),
                None => rows.push(("split".into(), "the side with the leader serves".into())),
            }
        }
        let pair = |(name, text): (String, String)| (Reply::bulk(name), Reply::bulk(text));
        Reply::Map(rows.into_iter().map(pair).collect())
    }

    /// How much would move if a node joined, or the newest left, were all to hold their share; and the least that must.
    fn movement(&self, keyspace: &Keyspace) -> [(String, String); 2] {
        let nodes = |partition: &Partition| partition.serving().iter().map(|(_, at)| *at).collect();
        let spread = Spread { replicas: keyspace.partitions.iter().map(nodes).collect() };
        let replicas: usize = spread.replicas.iter().map(Vec::len).sum();
        let each = spread.replicas.iter().map(Vec::len).max().unwrap_or(0);
        let mut hosts = self.catalog().hosts();
        let less = match hosts.split_last().filter(|(_, rest)| rest.len() >= each) {
            Some((last, rest)) => {
                let held = spread.loads().get(&last.node).copied().unwrap_or(0);
                let (even, node) = (spread.plan(rest, each).copies(), last.node);
                format!(
                    "would move the {held} of {replicas} replicas that node {node} holds; {even} to be even again"
                )
            }
            None => format!("would leave too few for {each} replicas"),
        };
        hosts.push(Host::plain(NodeId(self.catalog().register().next())));
        let share = replicas / hosts.iter().map(|host| host.weight as usize).sum::<usize>();
        let moved = spread.plan(&hosts, each).copies();
        let more = format!("would take {moved} of {replicas} replicas; its share is {share}");
        [("one node more".into(), more), ("one node less".into(), less)]
    }
}

/// What reads and writes wait for, and what they outlive.
fn costs(keyspace: &Keyspace) -> Vec<(String, String)> {
    let of = keyspace.partitions.iter().map(|it| it.serving().len()).min().unwrap_or(1);
    let needs = quorum::majority(of);
    let Contract { reads, replication, .. } = keyspace.contract;
    if let Replication::Quorum { n, r, w, .. } = replication {
        let outlived = n - r.max(w);
        let repaired = reads == Reads::Repaired;
        let until = if repaired { ", until so many have what is shown" } else { "" };
        return vec![
            ("reads".into(), format!("wait for {r} of {n} replicas{until}")),
            ("writes".into(), format!("are on {w} of {n} disks before they are answered")),
            ("outlives".into(), format!("{outlived} of {n} replicas without others that stand in")),
        ];
    }
    if let Replication::Abd { n, r, w } = replication {
        return vec![
            (
                "reads".into(),
                format!("ask {r} of {n} replicas, and see that {w} have what is shown"),
            ),
            ("writes".into(), format!("ask {r} of {n} replicas, then are on {w} disks")),
            ("outlives".into(), format!("{} of {n} replicas of each partition", n - r.max(w))),
        ];
    }
    let reads = match reads {
        _ if of == 1 => "answered by the only replica".into(),
        Reads::Index | Reads::Repaired => {
            format!("the leader asks {needs} of {of} replicas first: one round trip")
        }
        Reads::Lease { .. } => "the leader answers by itself while its lease holds".into(),
    };
    vec![
        ("reads".into(), reads),
        ("writes".into(), format!("are on {needs} of {of} disks before they are answered")),
        ("outlives".into(), format!("{} of {of} replicas of each partition", of - needs)),
    ]
}

/// One side of a split, as a row.
fn gets(keyspace: &Keyspace, side: &Side) -> (String, String) {
    let nodes: Vec<String> = side.nodes.iter().map(ToString::to_string).collect();
    let plural = if nodes.len() == 1 { "node" } else { "nodes" };
    let all = keyspace.partitions.len();
    let share = |some: &BTreeSet<usize>| match some.len() {
        0 => "nothing".into(),
        _ if all == 1 => "everything".into(),
        count if count == all => format!("all {all} partitions"),
        count => {
            let names = some.iter().map(|nth| keyspace.partitions[*nth].name.as_str());
            format!("{count} of {all} partitions ({})", names.collect::<Vec<_>>().join(", "))
        }
    };
    let text = match (side.reads.is_empty(), side.writes.is_empty()) {
        (true, true) => "neither read nor write: CLUSTERDOWN no quorum".into(),
        _ if side.reads == side.writes => format!("read and write {}", share(&side.reads)),
        _ => format!("read {}, write {}", share(&side.reads), share(&side.writes)),
    };
    (format!("{plural} {}", nodes.join(" ")), text)
}
