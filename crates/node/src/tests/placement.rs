//! Where replicas are in a cluster that runs: by zone and weight, without anybody asking, and never without a quorum.

use super::leaders::Cluster;
use super::nodes::{joiner, newcomer};
use super::*;
use alloc::collections::BTreeSet;

const QUORUM: &str = "CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 CONFLICT lww";

/// Founders in these zones.
pub(super) fn cluster(
    zones: &'static [&str],
    with: impl Fn(Config) -> Config + 'static,
) -> Cluster {
    let count = zones.len() as u64;
    let mut cluster = Cluster::new(count, move |n| {
        let members = (1..=count).map(|n| Member { node: NodeId(n), address: address(n) });
        let (members, zone) = (members.collect(), zones[n as usize - 1].into());
        with(Config { members, zone, rebalance: true, misses: (0, 1), ..config(n) })
    });
    cluster.pass(4_000);
    cluster
}

fn held(node: &Node) -> Vec<usize> {
    let catalog = node.catalog();
    let on = |node| catalog.partitions().filter(|(_, it)| it.replica_on(node).is_some()).count();
    catalog.nodes().iter().copied().map(on).collect()
}

pub(super) fn rests(node: &Node) -> bool {
    let catalog = node.catalog();
    let moves = catalog.moves().any(|(_, it)| it.is_underway());
    !moves && !catalog.register().is_balancing() && catalog.reshards().next().is_none()
}

impl Cluster {
    /// What the first node answers.
    pub(super) fn says(&mut self, line: &str) -> String {
        self.says_at(0, line)
    }

    pub(super) fn says_at(&mut self, n: usize, line: &str) -> String {
        self.heard[n].clear();
        self.run(n, line);
        self.heard[n].trim_end().replace("\r\n", " ")
    }

    #[track_caller]
    pub(super) fn does(&mut self, line: &str) {
        let said = self.says(line);
        assert!(said.starts_with("+OK"), "{line}: {said}");
    }

    #[track_caller]
    pub(super) fn comes_to_rest(&mut self) {
        let rested = (0..600).any(|_| {
            self.pass(200);
            rests(self.core(0))
        });
        assert!(rested, "{:?}", held(self.core(0)));
    }

    pub(super) fn fill(&mut self, keyspace: &str, keys: usize) {
        let value = "v".repeat(500);
        (0..keys).for_each(|key| self.does(&format!("SET {keyspace}:{key:03} {value}")));
    }
}

#[test]
fn no_zone_has_two_replicas_while_another_has_none() {
    const ZONES: [&str; 6] = ["a", "a", "b", "b", "c", "c"];
    let mut cluster = cluster(&ZONES, |config| config);
    cluster.comes_to_rest(); // `default` was founded on the first three.
    for line in [
        "KEYSPACE CREATE many PARTITIONS 9",
        &format!("KEYSPACE CREATE cart {QUORUM}"),
        "KEYSPACE CREATE few PARTITIONS 6 REPLICATION raft N=1",
        "KEYSPACE ALTER few REPLICATION raft N=3",
        "KEYSPACE SPLIT default AT m",
    ] {
        cluster.does(line);
        cluster.comes_to_rest();
        for (_, it) in cluster.core(0).catalog().partitions() {
            let zones = it.members.iter().map(|(_, node)| ZONES[node.0 as usize - 1]);
            assert_eq!(zones.collect::<BTreeSet<_>>().len(), it.members.len(), "{line}: {it:?}");
        }
    }
    assert_eq!(held(cluster.core(0)), [9; 6]);
}

#[test]
fn a_replica_stays_where_leaders_are_to_live() {
    let mut cluster = cluster(&["a", "b", "c", "d"], |config| config);
    cluster.does("KEYSPACE CREATE near PARTITIONS 8 ZONE d");
    cluster.does("NODE REBALANCE");
    cluster.comes_to_rest();
    let partitions = &cluster.core(0).catalog().get("near").unwrap().partitions;
    assert!(partitions.iter().all(|it| it.replica_on(NodeId(4)).is_some()), "{partitions:?}");
}

#[test]
fn a_node_holds_as_much_as_it_weighs() {
    let mut cluster = cluster(&[""; 3], |config| config);
    cluster.does("KEYSPACE CREATE a PARTITIONS 13 REPLICATION raft N=1");
    cluster.does("NODE WEIGHT 2 2");
    cluster.comes_to_rest();
    assert_eq!(held(cluster.core(0)), [4, 8, 4]);
    cluster.does("KEYSPACE CREATE b PARTITIONS 8 REPLICATION raft N=1");
    assert_eq!(held(cluster.core(0)), [6, 12, 6]);
    assert_eq!(cluster.says("NODE WEIGHT 2 0"), "-ERR weight 0: expected 1 to 16");
    assert_eq!(cluster.says("NODE WEIGHT 9 1"), "-ERR no node 9 in this cluster");
}

#[test]
fn who_joins_gets_its_share_unasked() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a PARTITIONS 7", "SET a:1 x"]), "+OK +OK");
    let invitation = trio.ask_to_join(0, newcomer(4, 1_004)).unwrap();
    trio.start_new(Config { rebalance: true, ..joiner(4, Some(invitation)) });
    let even = (0..300).any(|_| {
        trio.turns(200);
        let node = trio.nodes[0].0.core();
        rests(node) && held(node) == [6; 4]
    });
    assert!(even, "{:?}", held(trio.nodes[0].0.core()));
    assert_eq!(trio.run(3, 1, &["GET a:1"]), "$1 x");
}

/// As seed 192 of a campaign found: two left at once for one free place, and a single node voted in the catalog.
#[test]
fn no_more_nodes_leave_than_can_be_done_without() {
    let mut cluster = cluster(&[""; 4], |config| config);
    cluster.crash(3);
    cluster.pass(10_000);
    cluster.does("NODE DECOMMISSION 2");
    let said = cluster.says("NODE DECOMMISSION 3");
    assert!(said.contains("default has 3 replicas, and only 2 nodes would stay"), "{said}");
}

#[test]
fn the_catalog_keeps_its_voters_while_a_lost_node_waits_for_its_heir() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["LLEN none"]);
    trio.cut = Some(NodeId(3));
    trio.turns(10_000);
    let heir = crate::Newcomer { replaces: Some(NodeId(3)), ..newcomer(4, 1_004) };
    trio.ask_to_join(0, heir).unwrap();
    trio.turns(3_000);
    assert_eq!(trio.electorate().0, [1, 2, 3]);
}

#[test]
fn no_step_begins_without_its_quorum() {
    let mut cluster = cluster(&[""; 5], |config| config);
    cluster.does(&format!("KEYSPACE CREATE cart {QUORUM}")); // On 2, 3 and 4.
    cluster.does("KEYSPACE CREATE one REPLICATION raft N=1"); // On 3; the next goes to 4, 5 and 1.
    cluster.crash(3);
    cluster.crash(4);
    cluster.pass(10_000);
    cluster.does("KEYSPACE ALTER one READS index");
    for (line, name) in
        [("KEYSPACE SPLIT default AT m", "default/1"), ("KEYSPACE MOVE cart TO 1,3,4", "cart")]
    {
        let said = cluster.says(line);
        assert!(said.starts_with(&format!("-ERR keyspace {name} would have no quorum")), "{said}");
    }
    cluster.start(3);
    cluster.crash(2);
    cluster.pass(10_000);
    let said = cluster.says("KEYSPACE ALTER one REPLICATION raft N=3");
    assert!(said.starts_with("-ERR keyspace one would have no quorum"), "{said}");
}

#[test]
fn a_move_over_quorums_tells_how_far_it_is_and_can_be_given_up() {
    let mut cluster = cluster(&[""; 4], |config| Config { transfer_rate: 4 << 10, ..config });
    cluster.does(&format!("KEYSPACE CREATE cart PARTITIONS 2 {QUORUM}"));
    cluster.fill("cart", 600);
    let owners = |it: &Cluster| it.core(0).catalog().named("cart/1").unwrap().1.cloned().unwrap();
    let before = owners(&cluster).members;
    let to = (1..=4).filter(|node| *node != before[0].1.0).map(|node| node.to_string());
    cluster.does(&format!("KEYSPACE MOVE cart/1 TO {}", to.collect::<Vec<_>>().join(",")));
    let told = (0..30).any(|_| {
        cluster.pass(300);
        cluster.says("KEYSPACE SHOW cart").contains(" s left")
    });
    assert!(told, "{}", cluster.says("KEYSPACE SHOW cart/1"));
    cluster.does("KEYSPACE MOVE cart/1 CANCEL");
    cluster.comes_to_rest();
    assert_eq!(owners(&cluster).members, before);
}

#[test]
fn keys_are_listed_and_counted_once_while_a_slow_merge_copies_them() {
    let mut cluster = cluster(&[""; 3], |config| Config { transfer_rate: 4 << 10, ..config });
    cluster.does("KEYSPACE CREATE r PARTITIONS 2 PARTITION BY range AT 010");
    cluster.fill("r", 100);
    cluster.does("KEYSPACE MERGE r AT 010");
    cluster.does("SELECT r");
    cluster.pass(100);
    let mut looks = 0;
    while !rests(cluster.core(0)) {
        for line in ["KEYS r:*", "SCAN 0 MATCH r:* COUNT 1000"] {
            let said = cluster.says(line);
            assert_eq!(said.matches(" r:").count(), 100, "{said}");
        }
        assert_eq!(cluster.says("DBSIZE"), ":100");
        assert!(cluster.says("RANDOMKEY").starts_with("$5 r:0"));
        looks += 1;
    }
    assert!(looks > 50, "they had to wait: {looks}");
}

/// 2,000 commands a second for two periods of five seconds; each second one for the same key if it is `skewed`.
pub(super) fn load(cluster: &mut Cluster, keyspace: &str, skewed: bool) {
    for round in 0..220 {
        let key = |n: u32| if skewed && n % 2 == 1 { 7 } else { (round * 100 + n) * 37 % 1000 };
        let lines: Vec<String> =
            (0..100).map(|n| format!("GET {keyspace}:{:03}", key(n))).collect();
        cluster.ask_all(0, &lines.iter().map(String::as_str).collect::<Vec<_>>());
        cluster.pass(50);
    }
    cluster.pass(100);
}

#[test]
fn what_is_hot_is_shown_with_advice() {
    let mut cluster = cluster(&[""], |config| config);
    cluster.does("KEYSPACE CREATE r PARTITION BY range");
    cluster.does("KEYSPACE CREATE q CONSISTENCY eventual REPLICATION quorum N=1 CONFLICT lww");
    for (keyspace, skewed, advice) in
        [("r", true, "r:007 takes "), ("r", false, "SPLIT r AT "), ("q", true, "q:007 takes ")]
    {
        load(&mut cluster, keyspace, skewed);
        let said = cluster.says("KEYSPACE TOP");
        assert!(said.contains(advice), "{said}");
    }
}

#[test]
fn a_range_is_split_by_its_load_and_merged_when_that_is_over() {
    const SIZES: crate::Sizes = crate::Sizes { split_bytes: 0, split_rate: 1_500, merge_bytes: 1 };
    let mut cluster = cluster(&[""; 3], |config| Config { sizes: SIZES, ..config });
    cluster.does("KEYSPACE CREATE r PARTITION BY range");
    let partitions = |it: &Cluster| it.core(0).catalog().get("r").unwrap().partitions.len();
    load(&mut cluster, "r", false);
    assert_eq!(partitions(&cluster), 2, "{}", cluster.says("KEYSPACE SHOW r"));
    cluster.pass(20_000);
    assert_eq!(partitions(&cluster), 1);
}

#[test]
fn a_partition_of_many_steps_is_counted_among_copies() {
    let slow = |config| Config { transfer_rate: 1 << 10, snapshot_bytes: 64 << 20, ..config };
    let mut cluster = cluster(&[""], slow);
    cluster.does("KEYSPACE CREATE r PARTITIONS 2 PARTITION BY range AT 0");
    for round in 0..45 {
        let pairs = (0..1_000).map(|key| format!("r:-{round}-{key} v"));
        cluster.does(&format!("MSET {}", pairs.collect::<Vec<_>>().join(" ")));
    }
    cluster.fill("r", 100);
    cluster.does("SELECT r");
    cluster.does("KEYSPACE MERGE r AT 0");
    cluster.pass(10_000);
    assert_eq!(cluster.says("DBSIZE"), ":45100");
    assert!(!rests(cluster.core(0)));
}

pub(super) fn holders(cluster: &Cluster, keyspace: &str) -> Vec<BTreeSet<u64>> {
    let partitions = &cluster.core(0).catalog().get(keyspace).unwrap().partitions;
    partitions.iter().map(|it| it.members.iter().map(|(_, node)| node.0).collect()).collect()
}

#[test]
fn another_n_spares_silent_nodes_and_keeps_the_zone_of_leaders() {
    let mut cluster = cluster(&["a", "b", "c", "d", "e"], |config| config);
    cluster.does("KEYSPACE CREATE near PARTITIONS 6 ZONE d");
    cluster.does("KEYSPACE ALTER near REPLICATION raft N=1");
    cluster.comes_to_rest();
    assert_eq!(holders(&cluster, "near"), vec![BTreeSet::from([4]); 6]);
    cluster.crash(4);
    cluster.pass(10_000);
    let said = cluster.says("KEYSPACE ALTER near REPLICATION raft N=5");
    assert!(said.contains("too few nodes are up"), "{said}");
    let said = cluster.says("KEYSPACE ALTER near REPLICATION raft N=9");
    assert!(said.contains("not-built"), "{said}");
    cluster.does("KEYSPACE ALTER near REPLICATION raft N=3");
    cluster.comes_to_rest();
    assert!(holders(&cluster, "near").iter().all(|on| on.len() == 3 && !on.contains(&5)));
}

#[test]
fn a_node_without_a_replica_tells_how_many_bytes_would_move() {
    let mut cluster = cluster(&[""; 3], |config| config);
    cluster.does("KEYSPACE CREATE far REPLICATION raft N=1");
    cluster.fill("far", 20);
    cluster.pass(10_000);
    for line in ["MOVE far TO 3", "ALTER far REPLICATION raft N=3"] {
        let said = cluster.says(&format!("KEYSPACE {line} DRYRUN"));
        let bytes = said.split_once("bytes :").and_then(|(_, bytes)| bytes.parse().ok());
        assert!(matches!(bytes, Some(10_000..13_000)), "{said}");
    }
    assert_eq!(holders(&cluster, "far"), [BTreeSet::from([2])]);
}

#[test]
fn registers_move_no_faster_than_allowed() {
    let mut cluster = cluster(&[""; 4], |config| Config { transfer_rate: 10_000, ..config });
    cluster.does("KEYSPACE CREATE lock CONSISTENCY linearizable REPLICATION abd N=3");
    cluster.fill("lock", 200);
    cluster.does("KEYSPACE MOVE lock TO 1,2,3");
    cluster.pass(7_000);
    assert!(!rests(cluster.core(0)), "100 KB went in 7 s");
    cluster.does("SET lock:000 new");
    cluster.comes_to_rest();
    assert_eq!(cluster.says("GET lock:000"), "$3 new");
}

/// As seed 3571 of a campaign found: the move waited for ever, and all others behind it.
#[test]
fn a_node_that_stays_keeps_what_was_on_its_way_to_a_lost_one() {
    let mut cluster = cluster(&[""; 4], |config| Config { rebalance: false, ..config });
    cluster.does("NODE DECOMMISSION 2");
    for _ in 0..10_000 {
        if rests(cluster.core(0)) {
            cluster.pass(1);
        }
    }
    assert!(!rests(cluster.core(0)), "nothing moves");
    cluster.crash(3);
    cluster.does("NODE DECOMMISSION 2 CANCEL");
    cluster.comes_to_rest();
    assert_eq!(holders(&cluster, "default"), [BTreeSet::from([1, 2, 3])]);
}

#[test]
fn a_merge_leaves_the_number_of_replicas_and_the_name_as_they_now_are() {
    let mut cluster = cluster(&[""; 3], |config| config);
    cluster.does("KEYSPACE CREATE a PARTITION BY range AT m");
    cluster.does("KEYSPACE MOVE a/1 TO 1");
    cluster.comes_to_rest();
    assert!(
        cluster.says("KEYSPACE ALTER a REPLICATION raft N=1").contains("a/0 has more replicas")
    );
    cluster.does("KEYSPACE MERGE a AT m");
    cluster.comes_to_rest();
    let keyspace = cluster.core(0).catalog().get("a").unwrap();
    assert_eq!(keyspace.contract.replication.replicas(), 3, "a restore goes by it");
    assert_eq!(cluster.core(0).groups[&keyspace.partitions[0].group].info.keyspace.name, "a");
}

#[test]
fn rebalancing_waits_for_a_keyspace_that_is_being_split() {
    let mut cluster = cluster(&[""; 4], |it| Config { transfer_rate: 20_000, ..it });
    cluster.does("KEYSPACE CREATE a PARTITION BY range AT b,c,d,e,f,g");
    cluster.does("KEYSPACE MOVE a TO 1,2,3");
    cluster.comes_to_rest();
    cluster.fill("a", 300);
    cluster.does("KEYSPACE SPLIT a AT 001");
    cluster.does("NODE REBALANCE");
    cluster.comes_to_rest();
    assert!(held(cluster.core(0))[3] >= 6, "{:?}", held(cluster.core(0)));
}
