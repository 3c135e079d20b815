//! Keyspaces that are dropped, and contracts that change.

use super::placement::cluster;
use super::{Trio, config};
use crate::contract::Reads;
use crate::{CATALOG_GROUP, Config, ConnId, Content, Request};
use stdx::Duration;
use stdx::{Mutant, NodeId, Planted};

#[test]
fn a_dropped_keyspace_is_gone_for_everybody() {
    let mut trio = Trio::new();
    let create = "KEYSPACE CREATE orders PARTITIONS 3 PARTITION BY ring";
    assert_eq!(trio.run(0, 1, &[create, "SET orders:a 1", "SET orders:b 2"]), "+OK +OK +OK");
    let before = trio.nodes[2].0.core().groups().count();
    assert_eq!(trio.run(0, 2, &["SELECT orders"]), "+OK");
    assert_eq!(trio.run(1, 1, &["KEYSPACE DROP orders"]), "+OK");
    // Its name is free: such keys are at home where they are selected.
    assert_eq!(trio.run(1, 1, &["GET orders:a", "SET orders:a x", "GET orders:a"]), "$-1 +OK $1 x");
    trio.turns(200);
    assert_eq!(trio.run(2, 1, &["MGET orders:a orders:b"]), "*2 $1 x $-1");
    let selected = trio.run(0, 2, &["SET c 1"]);
    assert!(selected.contains("the selected keyspace orders was dropped"), "{selected}");
    let after = trio.nodes[2].0.core().groups().count();
    assert_eq!(before - after, 3, "replicas are left");
    let refused = trio.run(0, 1, &[create]);
    assert!(refused.contains("1 keys of keyspace default begin with `orders:`"), "{refused}");
    assert_eq!(trio.run(0, 1, &["DEL orders:a", create, "GET orders:a"]), ":1 +OK $-1");
    trio.turns(200);
    // A start finds records of what is gone, and does not bring it back.
    for n in 0..3 {
        trio.start_again(n, config(n as u64 + 1));
        assert_eq!(trio.run(n, 1, &["GET orders:b"]), "$-1");
        assert_eq!(trio.nodes[n].0.core().groups().count(), before);
    }
}

#[test]
fn what_cannot_be_dropped_is_refused_by_name() {
    let mut trio = Trio::new();
    for (line, expected) in [
        (
            "KEYSPACE DROP default",
            "keyspace default cannot be dropped unless it has lost a majority: FLUSHDB empties it, \
             CANCEL ends a move or split",
        ),
        ("KEYSPACE DROP nothing", "no such keyspace: nothing"),
    ] {
        assert_eq!(trio.run(0, 1, &[line]), format!("-ERR {expected}"));
    }
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a", "KEYSPACE MOVE a TO 1"]), "+OK +OK");
    assert_eq!(trio.run(0, 1, &["KEYSPACE DROP a"]), "-ERR keyspace a is being moved");
    trio.moved();
    assert_eq!(trio.run(0, 1, &["KEYSPACE DROP a"]), "+OK");
    // A restore that nobody ends.
    assert_eq!(trio.run(0, 1, &["ATOLL RESTORE CREATE b", "KEYSPACE DROP b"]), "+OK +OK");
}

/// What a client reads at the only node that holds the keyspace, if that is cut off just before it hears that the
/// keyspace is gone; after another client was told so.
fn read_after_a_drop(planted: Planted) -> String {
    let mut trio = Trio::with(256 << 10, move |n| Config { planted, ..config(n) });
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a", "SET a:1 x"]), "+OK +OK");
    let leads = |n: &usize| {
        let catalog = trio.nodes[*n].0.core().group(CATALOG_GROUP);
        catalog.is_some_and(|group| group.raft.is_leading())
    };
    let leader = (0..3).find(leads).expect("somebody leads");
    let holder = (leader + 1) % 3;
    assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE MOVE a TO {}", holder + 1)]), "+OK");
    trio.moved();
    trio.turns(100);
    let applied = |trio: &Trio| {
        let core = trio.nodes[holder].0.core();
        let group = core.catalog().get("a").expect("not yet").partitions[0].group;
        core.group(group).expect("it holds it").machine.applied()
    };
    let before = applied(&trio);
    let commands = vec!["KEYSPACE DROP a".split(' ').map(str::as_bytes).collect()];
    trio.replies.clear();
    trio.ask(leader, Request::Commands { conn: ConnId(1), commands });
    while applied(&trio) == before {
        trio.turn();
        trio.mail.retain(|(_, to, packet)| {
            let tells = matches!(packet.content, Content::Raft { group: CATALOG_GROUP, .. });
            !tells || to.0 != holder as u64 + 1
        });
    }
    trio.turns(1); // The answer arrives.
    trio.cut = Some(NodeId(holder as u64 + 1));
    while trio.replies.is_empty() {
        trio.turn();
    }
    assert_eq!(trio.replies[0].2, "+OK", "dropped, as far as the others know");
    trio.run(holder, 1, &["GET a:1"])
}

#[test]
fn who_does_not_know_of_a_drop_is_refused() {
    let said = read_after_a_drop(Planted::NONE);
    assert!(said.starts_with("-CLUSTERDOWN"), "{said}");
    assert_eq!(read_after_a_drop(Planted::one(Mutant::SkipClose)), "$1 x", "the bug has no teeth");
}

#[test]
fn what_may_change_of_a_contract_does() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a PARTITIONS 2", "SET a:1 x"]), "+OK +OK");
    let alter = "KEYSPACE ALTER a READS lease DRIFT=500ppm ZONE eu REPLICATION raft N=1";
    assert_eq!(trio.run(1, 1, &[alter]), "+OK");
    trio.moved();
    let shown = trio.run(2, 1, &["KEYSPACE SHOW a"]);
    assert!(shown.contains("raft N=1") && shown.contains("READS lease DRIFT=500ppm"), "{shown}");
    assert!(shown.contains("ZONE eu"), "{shown}");
    for n in 0..3 {
        let groups = trio.nodes[n].0.core().groups();
        let held = groups.filter(|(_, group)| group.info.keyspace.name.starts_with("a/"));
        for (_, group) in held {
            let reads = group.info.keyspace.contract.reads;
            assert_eq!(reads, Reads::Lease { drift_ppm: 500 }, "node {}", n + 1);
        }
    }
    let back = "KEYSPACE ALTER a READS index ZONE none REPLICATION raft N=3";
    assert_eq!(trio.run(1, 1, &[back]), "+OK");
    trio.moved();
    let shown = trio.run(2, 1, &["KEYSPACE SHOW a", "GET a:1"]);
    assert!(shown.contains("raft N=3 PARTITIONS 2") && shown.ends_with("$1 x"), "{shown}");
    assert!(!shown.contains("ZONE") && !shown.contains("READS"), "{shown}");
    // What is named as the nearest is taken.
    let refused = trio.run(0, 1, &["KEYSPACE ALTER a TABLE disk"]);
    let (_, nearest) = refused.split_once("nearest: ").unwrap();
    assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE ALTER a {nearest}")]), "+OK");
    for (words, expected) in [
        ("PARTITIONS 3", "only READS, ZONE and how many replicas there are can change"),
        ("TABLE disk", "only READS, ZONE and how many replicas there are can change"),
        ("REPLICATION raft N=4", "N=4: the cluster has 3 nodes"),
        ("ZONE", "expected the name of a zone"),
    ] {
        let said = trio.run(0, 1, &[&format!("KEYSPACE ALTER a {words}")]);
        assert!(said.starts_with("-ERR") && said.contains(expected), "{words}: {said}");
    }
}

/// A snapshot of the catalog taken while a keyspace is on its way out says so.
#[test]
fn a_drop_outlives_a_start() {
    let small = |n| Config { snapshot_bytes: 2_000, ..config(n) };
    let mut trio = Trio::with(64 << 10, small);
    for i in 0..30 {
        let lines = [format!("KEYSPACE CREATE k{i}"), format!("KEYSPACE DROP k{i}")];
        assert_eq!(trio.run(i % 3, 1, &[&lines[0], &lines[1]]), "+OK +OK");
    }
    for n in 0..3 {
        trio.start_again(n, small(n as u64 + 1));
        assert_eq!(trio.run(n, 1, &["KEYSPACE LIST"]), "*1 $7 default");
        assert_eq!(trio.nodes[n].0.core().groups().count(), 2);
    }
}

#[test]
fn clauses_that_are_altered_at_once_both_count() {
    let mut trio = Trio::after(&["KEYSPACE CREATE a READS lease DRIFT=500ppm"]);
    trio.commands(0, 1, &["KEYSPACE ALTER a READS index"]);
    trio.commands(0, 2, &["KEYSPACE ALTER a ZONE eu"]);
    trio.turns(500);
    let said = trio.run(0, 1, &["KEYSPACE SHOW a"]);
    assert!(said.contains("ZONE eu") && !said.contains("READS lease"), "{said}");
}

#[test]
fn more_replicas_come_though_their_node_restarts() {
    let replace_after = Some(Duration::from_secs(600));
    let mut cluster = cluster(&[""; 3], move |it| Config { rebalance: false, replace_after, ..it });
    cluster.does("KEYSPACE CREATE a REPLICATION raft N=1");
    cluster.says("KEYSPACE MOVE a TO 1");
    cluster.comes_to_rest();
    cluster.crash(2);
    cluster.does("KEYSPACE ALTER a REPLICATION raft N=3");
    cluster.pass(20_000);
    cluster.start(2);
    cluster.comes_to_rest();
    assert!(cluster.says("KEYSPACE SHOW a").contains("N=3"));
}

#[test]
fn what_an_alteration_does_not_name_stays() {
    use crate::contract::{alter, parse};
    let five = parse(&["REPLICATION raft N=5"], 5).unwrap();
    for words in ["REPLICATION raft", "READS index", "ZONE NONE"] {
        assert_eq!(alter(&five, &[words], 5), Ok(five.clone()), "{words}");
    }
}
