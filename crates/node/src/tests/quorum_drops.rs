//! A node that is away while a keyspace over quorums is dropped.

use super::quorums::DECLARE;
use super::*;

/// Node 3 is silent; any node acknowledges a write to `cart` by itself.
fn without_the_third(copies: &str) -> Trio {
    let mut trio = Trio::new();
    trio.turns(1_500);
    let partial = if copies == "N=1" { "" } else { " PARTIAL" };
    let declare = format!("{DECLARE} {copies} R=1 W=1{partial} CONFLICT lww");
    assert_eq!(trio.run(0, 1, &[&declare]), "+OK");
    trio.turns(500);
    trio.cut = Some(NodeId(3));
    trio.turns(5_000);
    trio
}

#[test]
fn nothing_is_dropped_behind_the_back_of_a_silent_node_unless_it_is_named() {
    let mut owned = Vec::new();
    for copies in ["N=3", "N=2", "N=1"] {
        let mut trio = without_the_third(copies);
        let cart = trio.nodes[0].0.core().catalog().get("cart").unwrap();
        owned.push(cart.partitions[0].replica_on(NodeId(3)).is_some());
        let refused = trio.run(0, 1, &["KEYSPACE DROP cart"]);
        assert!(refused.starts_with("-ERR node 3 does not answer"), "{refused}");
        assert!(refused.ends_with("WITHOUT 3"), "{refused}");
        assert!(trio.nodes[0].0.core().catalog().get("cart").is_some_and(|it| it.active));
        assert_eq!(trio.run(0, 1, &["KEYSPACE DROP cart WITHOUT 3"]), "+OK", "{copies}");
    }
    assert!(owned.contains(&true) && owned.contains(&false), "an owner, and one that is none");
}

#[test]
fn nor_by_a_node_that_has_not_heard_of_the_keyspace() {
    let mut trio = Trio::new();
    trio.turns(1_500);
    trio.cut = Some(NodeId(2));
    trio.turns(1_500);
    assert_eq!(trio.run(0, 1, &[&format!("{DECLARE} N=3 CONFLICT lww")]), "+OK");
    trio.cut = Some(NodeId(3));
    trio.loses = |it| matches!(it, crate::Content::Raft { group: crate::CATALOG_GROUP, .. });
    trio.turns(5_000);
    assert!(trio.nodes[1].0.core().catalog().get("cart").is_none());
    trio.loses = |_| false;
    assert!(trio.run(1, 1, &["KEYSPACE DROP cart"]).starts_with("-ERR node 3 does not answer"));
}

#[test]
fn a_node_that_starts_writes_nothing_to_a_keyspace_that_was_dropped_meanwhile() {
    for again in [None, Some(format!("{DECLARE} N=3 R=2 W=2 CONFLICT lww"))] {
        let mut trio = without_the_third("N=3");
        assert_eq!(trio.run(0, 1, &["KEYSPACE DROP cart WITHOUT 3"]), "+OK");
        again.iter().for_each(|line| assert_eq!(trio.run(0, 1, &[line]), "+OK"));
        trio.start_as(2, trio.disk(2), crate::LEVEL);
        trio.cut = None;
        assert_eq!(trio.run(2, 1, &["SET cart:1 milk"]), "+OK");
        trio.turns(2_000);
        assert_eq!(trio.run(0, 1, &["GET cart:1"]), "$4 milk", "{again:?}");
    }
}

#[test]
fn one_that_starts_cut_off_serves_after_two_election_timeouts() {
    let mut trio = without_the_third("N=3");
    trio.start_as(2, trio.disk(2), crate::LEVEL);
    let started = trio.now;
    let hasty = trio.run(2, 2, &["ATOLL WITH DEADLINE 200", "SET cart:1 tea"]);
    assert!(hasty.starts_with("+OK -CLUSTERDOWN this node has just started"), "{hasty}");
    assert_eq!(trio.run(2, 1, &["GET cart:1", "SET cart:1 milk"]), "$-1 +OK");
    assert!(trio.now - started < 1_500_000_000);
}

#[test]
fn a_session_that_has_met_the_new_keyspace_does_not_read_the_dropped_one() {
    let mut trio = without_the_third("N=3");
    assert_eq!(trio.run(2, 1, &["SET cart:1 old"]), "+OK");
    let again = format!("{DECLARE} N=3 R=2 W=2 CONFLICT lww");
    for line in ["KEYSPACE DROP cart WITHOUT 3", &again, "ATOLL SESSION ON", "SET cart:1 new"] {
        assert_eq!(trio.run(0, 1, &[line]), "+OK");
    }
    let token = trio.run(0, 1, &["ATOLL SESSION TOKEN"]);
    let from = format!("ATOLL SESSION FROM {}", token.split(' ').nth(1).unwrap());
    assert_eq!(trio.run(2, 1, &[&from]), "+OK");
    for line in ["GET cart:1", "SET cart:2 lost", "KEYS cart:*"] {
        assert!(trio.run(2, 1, &[line]).starts_with("-BEHIND the session has met"), "{line}");
    }
    trio.cut = None;
    trio.turns(3_000);
    assert_eq!(trio.run(2, 1, &["GET cart:1"]), "$3 new");
}
