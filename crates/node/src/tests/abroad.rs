//! Clients of a node that has no replica of their keyspace, or none that is of use yet.

use super::leaders::{Cluster, slowly_copied};
use super::*;

/// `k0` is on the first three of four nodes, and led by the first.
fn four() -> Cluster {
    slowly_copied(Planted::NONE, crate::LEVEL).0
}

#[test]
fn a_replica_that_is_being_filled_leaves_reads_to_the_leader() {
    let (mut cluster, group) = slowly_copied(Planted::NONE, crate::LEVEL);
    let long = format!("SET k0:long {}", "v".repeat(100_000));
    while cluster.core(0).groups[&group].raft.mark().index < 10 {
        cluster.does(&long);
    }
    cluster.ask(0, "KEYSPACE MOVE k0 TO 1 2 4");
    cluster.pass(2_000);
    assert!(cluster.core(3).groups[&group].staging.is_some(), "it is being filled");
    assert_eq!(cluster.says_at(3, "READONLY"), "+OK");
    let began = cluster.now();
    assert_eq!(cluster.says_at(3, "STRLEN k0:1"), ":100");
    assert!(cluster.now() - began < 20, "{} ms", cluster.now() - began);
}

#[test]
fn a_write_to_replicas_that_are_known_to_be_dead_is_known_not_to_be_done() {
    let mut cluster = four();
    cluster.run(3, "GET k0:a");
    cluster.crash(0);
    cluster.crash(1);
    cluster.pass(6_000);
    let said = cluster.says_at(3, "SET k0:a 1");
    assert_eq!(said, "-CLUSTERDOWN no quorum: keyspace k0 has 1 of 3, needs 2");
    cluster.ask(3, "SET k0:a 2");
    cluster.pass(500);
    cluster.heard[3].clear();
    cluster.start(1);
    cluster.pass(4_000);
    assert_eq!(cluster.heard[3], "+OK\r\n", "it is sent once there is a majority");
}

#[test]
fn who_waits_does_not_make_its_node_forget_the_leader() {
    let (mut cluster, group) = slowly_copied(Planted::NONE, crate::LEVEL);
    cluster.run(3, "GET k0:a");
    cluster.ask(3, "BLPOP k0:list 0");
    for _ in 0..7_000 {
        cluster.pass(1);
        assert_eq!(cluster.core(3).hints.get(&group), Some(&NodeId(1)));
    }
    cluster.crash(0);
    cluster.pass(4_000);
    assert_ne!(cluster.core(3).hints.get(&group), Some(&NodeId(1)));
}

#[test]
fn a_dead_leader_of_many_partitions_is_waited_for_once() {
    let mut cluster = placement::cluster(&[""; 6], |it| it);
    cluster.does("KEYSPACE CREATE k PARTITIONS 48");
    cluster.pass(20_000);
    let ask_all = |cluster: &mut Cluster| {
        let began = cluster.now();
        (0..200).for_each(|key| cluster.run(5, &format!("GET k:{key}")));
        cluster.now() - began
    };
    let usual = ask_all(&mut cluster);
    cluster.crash(1);
    let more = ask_all(&mut cluster) - usual;
    assert!(more < 900, "{more} ms");
}

#[test]
fn a_request_that_waits_for_a_dead_leader_finds_the_next_soon() {
    for sync in [56, 64, 72, 80, 88] {
        let (mut cluster, group) = slowly_copied(Planted::NONE, crate::LEVEL);
        cluster.run(3, "SET k0:a 1");
        cluster.crash(0);
        cluster.delays.fill(sync);
        cluster.heard[3].clear();
        cluster.ask(3, "SET k0:a 2");
        cluster.pass(500);
        assert!(!cluster.leaders().contains_key(&group), "elected before the first retry");
        while !cluster.leaders().contains_key(&group) {
            cluster.pass(1);
        }
        cluster.pass(200);
        assert_eq!(cluster.heard[3], "+OK\r\n", "a sync takes {sync} ms");
    }
}

#[test]
fn a_quiet_leader_that_is_deaf_is_replaced_for_a_node_without_a_replica() {
    for line in ["SET k0:a 1", "GET k0:a"] {
        let mut cluster = four();
        cluster.run(3, "GET k0:a");
        cluster.pass(3_000);
        cluster.cut = (2..=4).map(|it| (NodeId(it), NodeId(1))).collect();
        let began = cluster.now();
        assert!(!cluster.says_at(3, line).starts_with('-'));
        assert!(cluster.now() - began < 2_000, "{} ms", cluster.now() - began);
    }
}
