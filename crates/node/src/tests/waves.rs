//! Moves reach the catalog in waves (`gather::wave`).

use super::leaders::Cluster;
use super::*;
use crate::CATALOG_GROUP;
use crate::gateway::Owner;
use crate::state::Timer;

const PARTITIONS: u64 = 500;
/// Between two waves of so many, in whole milliseconds.
const PAUSE: u64 = 16;

/// Four nodes, of which the last has just begun to leave. Their disks differ, so that reports come one by one.
fn leaving(partitions: u64) -> Cluster {
    let member = |n: u64| Member { node: NodeId(n), address: address(n) };
    let mut cluster =
        Cluster::new(4, move |n| Config { members: (1..=4).map(member).collect(), ..config(n) });
    cluster.does(&format!("KEYSPACE CREATE k REPLICATION raft N=3 PARTITIONS {partitions}"));
    cluster.pass(3_000);
    cluster.delays = vec![0, 3, 1, 2];
    cluster.does("NODE DECOMMISSION 4");
    cluster
}

#[test]
fn a_node_leaves_hundreds_of_partitions_in_few_rounds_of_the_catalog_and_operators_do_not_wait() {
    let mut cluster = leaving(PARTITIONS);
    let leader = cluster.leaders()[&CATALOG_GROUP];
    let last = |it: &Cluster| it.core(leader).groups[&CATALOG_GROUP].raft.last_index();
    let has_any = |it: &Cluster| it.core(0).catalog().holds_any(NodeId(4));
    let (first, mut rounds) = (last(&cluster), Vec::new());
    while rounds.len() < 12 {
        let before = last(&cluster);
        cluster.pass(1);
        rounds.extend((last(&cluster) > before).then(|| cluster.now()));
        let Node { gathered, timers, .. } = cluster.core(leader);
        assert!(!gathered.has(CATALOG_GROUP) || timers.get(Timer::Rounds).is_some(), "it sleeps");
        assert!(has_any(&cluster) && cluster.now() < 60_000, "{rounds:?}");
    }
    assert!(rounds.windows(2).all(|it| it[1] - it[0] >= PAUSE), "{rounds:?}");
    assert!(last(&cluster) - first >= 8 * 12, "{} changes", last(&cluster) - first);

    let before = last(&cluster);
    cluster.ask(leader, "ACL SETUSER somebody");
    cluster.pass(PAUSE / 2);
    assert!(last(&cluster) > before, "it waits for a wave");

    let is_empty = (0..100).any(|_| {
        cluster.pass(100);
        !has_any(&cluster)
    });
    assert!(is_empty);
}

#[test]
fn a_leader_that_is_cut_off_does_not_bring_its_plans_back() {
    let mut cluster = leaving(80);
    let leader = cluster.leaders()[&CATALOG_GROUP];
    let plans =
        |it: &Cluster| it.core(leader).gateway.ops.values().any(|op| op.owner == Owner::Steward);
    assert!((0..5_000).any(|_| {
        cluster.pass(1);
        plans(&cluster)
    }));
    cluster.sides = vec![[NodeId(leader as u64 + 1)].into()];
    cluster.cut = (1..=4).map(|n| (NodeId(n), NodeId(leader as u64 + 1))).collect();
    cluster.pass(3_000);
    assert!(!plans(&cluster));
}
