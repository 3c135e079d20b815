//! KEYSPACE EXPLAIN, held against clusters that are truly split.

use super::leaders::Cluster;
use super::*;
use crate::gateway::predict;
use alloc::collections::BTreeSet;

/// How long a request may take, in milliseconds: a lost one is sent again after 300.
const TIMEOUT: u64 = 700;

/// All ways to split `count` nodes: each node joins a side that there is, or begins one.
fn splits(count: u64) -> Vec<Vec<BTreeSet<NodeId>>> {
    let mut all: Vec<Vec<BTreeSet<NodeId>>> = vec![Vec::new()];
    for node in (1..=count).map(NodeId) {
        let join = |split: &Vec<BTreeSet<NodeId>>| {
            let mut next = Vec::new();
            for side in 0..=split.len() {
                let mut split = split.clone();
                if side == split.len() {
                    split.push(BTreeSet::new());
                }
                split[side].insert(node);
                next.push(split);
            }
            next
        };
        all = all.iter().flat_map(join).collect();
    }
    all
}

fn quick(count: u64) -> impl Fn(u64) -> Config {
    move |n| {
        let member = |n: u64| Member { node: NodeId(n), address: address(n) };
        Config {
            members: (1..=count).map(member).collect(),
            misses: (0, 1),
            request_timeout: Duration::from_millis(TIMEOUT),
            election: (Duration::from_millis(50), Duration::from_millis(100)),
            heartbeat: Duration::from_millis(10),
            ..config(n)
        }
    }
}

/// Every split of every cluster of up to five nodes: each node reads and writes each partition, or is refused, as
/// predicted.
fn predictions_hold(contract: fn(u64) -> String) {
    let mut asked = 0;
    for count in 1..=5 {
        let mut cluster = Cluster::new(count, quick(count));
        cluster.pass(500);
        let create = "KEYSPACE CREATE orders PARTITIONS 3 PARTITION BY directory AT a=0,b=1,c=2";
        cluster.run(0, &format!("{create} {}", contract(count.min(3))));
        cluster.pass(500);
        for split in splits(count) {
            cluster.sides.clone_from(&split);
            cluster.pass(600); // Leaders that are cut off give up, others are elected.
            let keyspace = cluster.core(0).catalog().get("orders").expect("declared").clone();
            let predicted = predict(&keyspace, split.clone()).expect("it goes by numbers");
            let nodes = 0..usize::try_from(count).unwrap();
            cluster.heard.iter_mut().for_each(String::clear);
            for node in nodes.clone() {
                let read_and_write =
                    |key| [format!("GET orders:{key}"), format!("SET orders:{key} x")];
                let lines: Vec<String> =
                    ["a", "b", "c"].into_iter().flat_map(read_and_write).collect();
                cluster.ask_all(node, &lines.iter().map(String::as_str).collect::<Vec<_>>());
            }
            cluster.pass(3 * TIMEOUT + 100); // One partition after the other.
            for node in nodes {
                let id = NodeId(node as u64 + 1);
                let side = predicted.iter().find(|side| side.nodes.contains(&id)).unwrap();
                let said: Vec<&str> = cluster.heard[node].split_inclusive("\r\n").collect();
                let replies = said.iter().filter(|line| !line.starts_with('x'));
                let refused: Vec<bool> = replies.map(|line| line.starts_with('-')).collect();
                let expected = (0..3)
                    .flat_map(|nth| [!side.reads.contains(&nth), !side.writes.contains(&nth)]);
                assert_eq!(refused, expected.collect::<Vec<_>>(), "{split:?}, node {id}: {said:?}");
                asked += refused.len();
            }
            cluster.sides.clear();
            cluster.pass(300);
        }
    }
    assert_eq!(asked, 6 * (1 + 2 * 2 + 3 * 5 + 4 * 15 + 5 * 52));
}

#[test]
fn predictions_hold_in_every_split() {
    predictions_hold(|n| format!("REPLICATION raft N={n}"));
}

#[test]
fn predictions_hold_for_registers() {
    predictions_hold(|n| format!("REPLICATION abd N={n}"));
}

#[test]
fn predictions_hold_for_strict_quorums() {
    predictions_hold(|n| {
        format!("CONSISTENCY eventual CONFLICT lww REPLICATION quorum N={n} R=1 W={n}")
    });
}

#[test]
fn predictions_hold_for_sloppy_quorums() {
    predictions_hold(|n| {
        format!("CONSISTENCY eventual CONFLICT lww REPLICATION quorum N={n} SLOPPY")
    });
}

#[test]
fn an_explanation_is_for_people() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE orders PARTITIONS 4"]), "+OK");
    let said = trio.run(1, 1, &["KEYSPACE EXPLAIN orders 1,2|3"]);
    for expected in [
        "are on 2 of 3 disks before they are answered",
        "one node more",
        "would take 3 of 12 replicas; its share is 3",
        "would leave too few for 3 replicas",
        "nodes 1 2 $31 read and write all 4 partitions",
        "node 3 $45 neither read nor write: CLUSTERDOWN no quorum",
    ] {
        assert!(said.contains(expected), "{expected}: {said}");
    }
    // Who is not named is on a side of its own.
    let said = trio.run(1, 1, &["KEYSPACE EXPLAIN orders 2"]);
    assert!(said.contains("nodes 1 3 $31 read and write"), "{said}");
    for (line, expected) in [
        ("KEYSPACE EXPLAIN orders 1|9", "`9` is no node of this cluster: it has 1, 2, 3"),
        ("KEYSPACE EXPLAIN orders 1|1", "node 1 is named twice"),
        ("KEYSPACE EXPLAIN nothing", "no such keyspace: nothing"),
    ] {
        assert_eq!(trio.run(0, 1, &[line]), format!("-ERR {expected}"));
    }
}
