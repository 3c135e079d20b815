//! A `default` in the place of one that is lost, and declarations while nodes are down. On seeds: `losses`.

use super::leaders::Cluster;
use super::placement::cluster;
use super::*;
use crate::catalog::{Catalog, Change, NodeChange};
use alloc::collections::BTreeSet;

const DROP: &str = "KEYSPACE DROP default WITHOUT 2,3";

/// Five nodes, of which the second and third are dead.
fn after_loss(zones: &'static [&'static str], before: &[&str]) -> Cluster {
    let mut cluster = cluster(zones, |it| Config { rebalance: false, ..it });
    for line in before {
        cluster.does(line);
        cluster.comes_to_rest();
    }
    (1..3).for_each(|n| cluster.crash(n));
    cluster.pass(8_000);
    cluster
}

fn without_default() -> Cluster {
    after_loss(&[""; 5], &["SET a old", "KEYSPACE CREATE q REPLICATION raft N=5", "SET q:a kept"])
}

fn by_script(cluster: &mut Cluster, key: &str) -> String {
    cluster.says(&format!("EVAL return(redis.call('set','{key}',1)) 1 a"))
}

fn nodes_of(catalog: &Catalog, name: &str) -> BTreeSet<u64> {
    catalog
        .get(name)
        .unwrap()
        .partitions
        .iter()
        .flat_map(|it| &it.members)
        .map(|it| it.1.0)
        .collect()
}

#[test]
fn a_new_default_is_closed_until_it_is_opened_and_a_second_drop_spares_it() {
    let mut cluster = without_default();
    for line in ["KEYSPACE DROP default", "KEYSPACE DROP default WITHOUT 2"] {
        assert!(cluster.says(line).contains("unless it has lost a majority"), "{line}");
    }
    cluster.does(DROP);
    assert_eq!(nodes_of(cluster.core(0).catalog(), "default"), [1, 4, 5].into());
    assert!(cluster.core(0).catalog().get("default").unwrap().active);
    assert!(cluster.says("GET a").starts_with("-TRYAGAIN"));
    cluster.does("ATOLL RESTORE OPEN default");
    cluster.pass(100);
    cluster.does("SET a new NX");
    assert!(cluster.says(DROP).contains("unless it has lost a majority"));
    (1..3).for_each(|n| cluster.start(n));
    cluster.pass(5_000);
    for n in 0..5 {
        cluster.crash(n);
        cluster.start(n);
        cluster.pass(2_000);
        assert_eq!(cluster.says_at(n, "MGET a q:a"), "*2 $3 new $4 kept");
        assert!(cluster.core(n).group(crate::DEFAULT_GROUP).is_none());
    }
}

#[test]
fn scripts_in_a_new_default_reach_all_that_no_keyspace_has_whenever_that_was_declared() {
    let mut cluster = without_default();
    assert!(cluster.says("KEYSPACE CREATE early").starts_with("-UNKNOWN"));
    // The catalog's leader will ask the new group in vain for a while.
    cluster.delays = vec![20; 5];
    cluster.ask(3, DROP);
    while !cluster.core(0).catalog().is_past(crate::DEFAULT_GROUP) {
        cluster.pass(1);
    }
    cluster.ask(0, "KEYSPACE CREATE late");
    cluster.pass(2_000);
    cluster.does("ATOLL RESTORE OPEN default");
    cluster.pass(500);
    for key in ["q:b", "early:b", "late:b"] {
        assert!(
            by_script(&mut cluster, key).starts_with("-CROSSSLOT"),
            "{key} would be unreachable"
        );
        cluster.does(&format!("SET {key} 1"));
    }
    assert_eq!(by_script(&mut cluster, "other:b"), "+OK");
    cluster.does("KEYSPACE DROP q");
    cluster.pass(1_000);
    assert_eq!(by_script(&mut cluster, "q:b"), "+OK");
}

#[test]
fn a_renewal_happens_once_and_only_with_nodes_for_it() {
    let mut catalog = without_default().core(0).catalog().clone();
    let silent = vec![NodeId(2), NodeId(3)];
    let renew = |catalog: &Catalog| Change::Renew {
        epoch: catalog.get("default").unwrap().epoch,
        silent: silent.clone(),
    };
    let ignores = |catalog: &Catalog, change| {
        let mut after = catalog.clone();
        after.change(change);
        after == *catalog
    };
    assert!(ignores(&catalog, renew(&catalog)), "nobody has dropped it");
    catalog.change(Change::DropWithout { name: "default".into(), lost: silent.clone() });
    let first = Change::Renew { epoch: catalog.epoch, silent: Vec::new() };
    let mut few = catalog.clone();
    for node in [2, 3, 4].map(NodeId) {
        let (disk, address, zone) = (node.0 + 900, address(node.0 + 10), String::new());
        few.change(Change::Nodes(NodeChange::Invite { disk, address, zone, replaces: Some(node) }));
    }
    assert_eq!(few.nodes().len(), 2);
    assert!(ignores(&few, first.clone()), "N=3");
    assert_eq!([&few, &catalog].map(|it| it.stands_in_the_way("x", &[])), [Some("default"), None]);
    catalog.change(first.clone());
    catalog.check();
    assert_eq!(nodes_of(&catalog, "default"), [1, 4, 5].into(), "whatever the leader has heard");
    // Its nodes die before it serves.
    catalog
        .change(Change::DropWithout { name: "default".into(), lost: vec![NodeId(4), NodeId(5)] });
    assert!(catalog.is_dropping("default") && ignores(&catalog, first));
}

#[test]
fn what_is_declared_while_nodes_are_down_can_be_written() {
    for zones in [&[""; 5], &["a", "b", "c", "b", "c"]] {
        let mut cluster = after_loss(zones, &["KEYSPACE ALTER default REPLICATION raft N=5"]);
        let contracts = [
            "REPLICATION raft N=3",
            "REPLICATION raft N=4",
            "REPLICATION raft N=3 WITNESS",
            handovers::STRICT,
        ];
        for (nth, contract) in contracts.iter().enumerate() {
            cluster.does(&format!(
                "KEYSPACE CREATE k{nth} {contract} PARTITIONS 5 PARTITION BY modulo"
            ));
            (0..20).for_each(|key| cluster.does(&format!("SET k{nth}:{key} 1")));
        }
    }
}

#[test]
fn a_zone_that_is_down_gets_its_replica_all_the_same() {
    let before = ["KEYSPACE ALTER default REPLICATION raft N=5"];
    let mut cluster = after_loss(&["a", "b", "b", "c", "c"], &before);
    cluster.does("KEYSPACE CREATE q");
    assert!(!nodes_of(cluster.core(0).catalog(), "q").is_disjoint(&[2, 3].into()));
}

#[test]
fn every_node_blames_the_keyspace_that_a_declaration_waits_for() {
    let mut cluster = after_loss(&[""; 5], &["KEYSPACE CREATE all REPLICATION raft N=5"]);
    for n in [0, 3, 4] {
        let said = cluster.says_at(n, &format!("KEYSPACE CREATE k{n}"));
        assert!(said.contains("no quorum: keyspace default has"), "{said}");
        let shown = cluster.says_at(n, "KEYSPACE SHOW all");
        assert!(shown.contains("its leader") || shown.contains("3 of 5"), "{shown}");
        let answering = cluster.core(n).vitals(cluster.time()).answering;
        assert_eq!(Vec::from_iter(answering.iter().filter(|it| !it.1).map(|it| it.0.0)), [2, 3]);
    }
}

#[test]
fn a_default_whose_move_or_split_can_be_cancelled_is_not_lost() {
    use crate::catalog::{Changed, Cut};
    let mut sound = Catalog::founding(&[1, 2, 3, 4, 5].map(NodeId), &Contract::standard(5));
    sound.change(Change::Raise { level: crate::LEVEL });
    let name = || String::from("default");
    let drop = || Change::DropWithout { name: name(), lost: vec![NodeId(3), NodeId(4)] };
    let cut = |cut| Change::Cut { name: name(), cut };
    let moves = Change::Move { name: name(), nodes: [1, 3, 4].map(NodeId).into() };
    for (begin, cancel) in [
        (moves, Change::Recall { name: name() }),
        (cut(Cut::Split { at: "m".into() }), cut(Cut::Cancel)),
    ] {
        let mut catalog = sound.clone();
        catalog.change(begin);
        assert!(matches!(catalog.change(drop()), Changed::Refused(why) if why.contains("CANCEL")));
        let may_go_on = matches!(cancel, Change::Recall { .. });
        catalog.change(cancel);
        assert_eq!(matches!(catalog.change(drop()), Changed::Announced(_)), may_go_on);
    }
    let lost = [1, 2, 3, 4].map(NodeId).into();
    let all_but_one = sound.change(Change::DropWithout { name: name(), lost });
    assert!(matches!(all_but_one, Changed::Refused(why) if why.contains("no place")));
}
