//! Nodes that leave, that are replaced, and that come back too late.

use super::nodes::{joiner, newcomer};
use super::placement::cluster;
use super::quorums::DECLARE;
use super::*;
use crate::{CATALOG_GROUP, DEFAULT_GROUP, Newcomer, OpenError};
use stdx::Mutant;

impl Trio {
    /// Waits until nothing is on its way to or from any node.
    pub(super) fn settled(&mut self) {
        for _ in 0..60_000 {
            self.turn();
            let groups = self.nodes.iter().map(|(host, _)| &host.core().groups[&CATALOG_GROUP]);
            let leading = groups.filter(|group| group.raft.is_leading());
            let Some(newest) = leading.max_by_key(|group| group.raft.term()) else { continue };
            let catalog = newest.machine.as_catalog().expect("the catalog");
            let moving = catalog.moves().any(|(_, it)| it.is_underway());
            let register = catalog.register();
            let nodes: Vec<NodeId> = register.iter().map(|(node, _)| node).collect();
            let members = newest.raft.configuration().members();
            let level = members.iter().collect::<Vec<_>>() == nodes && newest.raft.is_settled();
            if level && !moving && register.leaving().next().is_none() && !register.is_balancing() {
                return;
            }
        }
        panic!("still on its way: {}", self.run(0, 1, &["NODE LIST"]));
    }

    pub(super) fn four(planted: Planted) -> Trio {
        let mut trio = Trio::with(256 << 10, |n| Config { planted, ..config(n) });
        assert_eq!(trio.run(0, 1, &["SET a 1", "KEYSPACE CREATE account"]), "+OK +OK");
        trio.turns(1_000);
        let invitation = trio.ask_to_join(0, newcomer(4, 1_004)).unwrap();
        trio.start_new(Config { planted, ..joiner(4, Some(invitation)) });
        trio.turns(2_000);
        trio
    }
}

#[test]
fn an_owner_over_quorums_leaves_and_what_it_alone_knew_does_not() {
    let mut trio = Trio::four(Planted::NONE);
    let create = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 SLOPPY";
    assert_eq!(trio.run(0, 1, &[create, "SET cart:1 milk"]), "+OK +OK");
    trio.turns(1_000);
    let members = |trio: &Trio| trio.nodes[0].0.core().quorums().next().expect("one").1.members();
    let before = members(&trio).owners;
    let leaves = before.iter().max().expect("some");
    let at = usize::try_from(leaves.0 - 1).expect("few");
    trio.cut = Some(leaves);
    assert_eq!(trio.run(at, 1, &["ATOLL WITH W=1 SET cart:2 eggs"]), "+OK");
    trio.cut = None;
    assert_eq!(trio.run(0, 1, &[&format!("NODE DECOMMISSION {leaves}")]), "+OK");
    trio.settled();
    trio.turns(1_000);
    let after = members(&trio);
    assert!(after.owners.len() == 3 && !after.owners.contains(leaves), "{after:?}");
    assert!(!after.others.contains(leaves), "it is no node any more: {after:?}");
    for n in (0..4).filter(|n| *n != at) {
        assert_eq!(trio.run(n, 1, &["ATOLL WITH R=3 MGET cart:1 cart:2"]), "*2 $4 milk $4 eggs");
    }
}

/// Its last move ends while it takes writes whose copies are all lost.
#[test]
fn an_owner_over_quorums_is_not_struck_out_before_it_has_been_heard_out() {
    let loses_writes = |planted| {
        let mut trio = Trio::four(planted);
        let create =
            "KEYSPACE CREATE shop CONSISTENCY eventual REPLICATION quorum N=3 R=1 W=1 PARTIAL";
        assert_eq!(trio.run(0, 1, &[create]), "+OK");
        trio.turns(1_000);
        let at = (0..4).rfind(|n| trio.versions(*n).is_owner()).expect("three are");
        trio.loses = |content| {
            matches!(
                content,
                crate::Content::Quorum { message: leaderless::Message::Store { .. }, .. }
            )
        };
        assert_eq!(trio.run(0, 1, &[&format!("NODE DECOMMISSION {}", at + 1)]), "+OK");
        let mut written = 0;
        while trio.versions(at).is_owner() {
            written += usize::from(trio.run(at, 1, &[&format!("SET shop:{written} x")]) == "+OK");
            trio.turns(10);
            assert!(written < 5_000, "it never leaves");
        }
        assert!(trio.turn_until(|it| !it.stops.is_empty()), "it is not dismissed");
        trio.cut = Some(NodeId(at as u64 + 1));
        trio.turns(5_000);
        (0..4).filter(|n| *n != at).any(|n| trio.versions(n).counts().keys < written)
    };
    assert_eq!(
        [Planted::NONE, Planted::one(Mutant::FreeWhileOwner)].map(loses_writes),
        [false, true]
    );
}

#[test]
fn owners_over_quorums_are_replaced_one_at_a_time() {
    let mut trio = Trio::four(Planted::NONE);
    let create = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 STRICT";
    assert_eq!(trio.run(0, 1, &[create, "SET cart:1 milk"]), "+OK +OK");
    trio.turns(1_000);
    let members = trio.nodes[0].0.core().quorums().next().expect("one").1.members();
    let mut owners: Vec<u64> = members.owners.iter().map(|id| id.0).collect();
    let new = members.others.iter().next().expect("one of four").0;
    let said = trio.run(0, 1, &[&format!("KEYSPACE MOVE cart TO {new}")]);
    assert!(said.contains("one is replaced at a time"), "{said}");
    owners[0] = new;
    let to: Vec<String> = owners.iter().map(ToString::to_string).collect();
    assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE MOVE cart TO {}", to.join(","))]), "+OK");
    for round in 0..50 {
        let set = format!("SET cart:{round} {round}");
        assert_eq!(trio.run(round % 4, 1, &[&set]), "+OK", "it is served throughout");
    }
    trio.settled();
    trio.turns(5_000);
    for n in 0..4 {
        let node = trio.nodes[n].0.core();
        let core = node.quorums().next().expect("one on every node").1;
        assert_eq!(core.is_owner(), owners.contains(&(n as u64 + 1)));
        assert_eq!(
            (core.owes(), core.counts().keys),
            (false, if core.is_owner() { 50 } else { 0 })
        );
        assert_eq!(trio.run(n, 1, &["GET cart:49"]), "$2 49");
    }
    // What a node remembers is what the catalog said last.
    let own = trio.disk(0);
    trio.start_as(0, own, crate::LEVEL);
    trio.turns(100);
    assert_eq!(trio.run(0, 1, &["GET cart:7"]), "$1 7");
}

#[test]
fn a_node_that_leaves_gives_away_all_it_holds() {
    let mut trio = Trio::four(Planted::NONE);
    let plan = trio.run(1, 1, &["NODE DECOMMISSION 2 DRYRUN"]);
    assert!(plan.starts_with("*2 ") && plan.contains("1 2 3") && plan.contains("1 3 4"), "{plan}");
    assert_eq!(trio.run(0, 1, &["NODE DECOMMISSION 2"]), "+OK");
    assert_eq!(trio.run(2, 1, &["INCR a"]), ":2");
    trio.settled();
    trio.turns(1_000);
    let nodes =
        |trio: &Trio| trio.holders(DEFAULT_GROUP).iter().map(|(n, _)| *n).collect::<Vec<_>>();
    assert_eq!(nodes(&trio), [1, 3, 4]);
    assert_eq!(trio.electorate(), (vec![1, 3, 4], vec![]));
    let [(1, reason)] = &trio.stops[..] else { panic!("node 2 stops: {:?}", trio.stops) };
    assert!(reason.contains("this node was decommissioned or replaced"), "{reason}");
    let again = trio.open(1, trio.disk(1), crate::LEVEL);
    assert!(matches!(again, Err(OpenError::Dismissed)));
    // One of the three that are left may fail.
    trio.cut = Some(NodeId(4));
    assert_eq!(trio.run(0, 1, &["INCR a", "KEYSPACE CREATE other"]), ":3 +OK");
}

#[test]
fn what_has_nowhere_to_go_is_refused_by_name() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    for (line, expected) in [
        ("NODE DECOMMISSION 2", "keyspace default has a replica on every node"),
        ("NODE DECOMMISSION 9", "no node 9 in this cluster"),
        ("NODE DECOMMISSION 2 CANCEL", "node 2 is not about to leave"),
        ("NODE DECOMMISSION x", "`x` is no node"),
        ("NODE REPLACE 2 BY 3", "node 2 is up: only a node that is lost is replaced"),
        ("NODE REPLACE 2", "usage: NODE LIST"),
    ] {
        let said = trio.run(0, 1, &[line]);
        assert!(said.starts_with("-ERR ") && said.contains(expected), "{line}: {said}");
    }
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1"]), "+OK");
    trio.moved();
    trio.cut = Some(NodeId(1));
    trio.turns(3_000);
    let said = trio.run(1, 1, &["NODE DECOMMISSION 1"]);
    assert!(said.contains("keyspace default has 0 of 1 replicas up and needs 1"), "{said}");
}

#[test]
fn a_decision_to_leave_can_be_taken_back() {
    let mut trio = Trio::four(Planted::NONE);
    trio.cut = Some(NodeId(4)); // Nothing can be moved there.
    assert_eq!(trio.run(0, 1, &["NODE DECOMMISSION 2"]), "+OK");
    trio.turns(2_000);
    assert_eq!(trio.run(1, 1, &["NODE DECOMMISSION 2 CANCEL"]), "+OK");
    trio.cut = None;
    trio.settled();
    trio.turns(500);
    assert_eq!((trio.registered(0), trio.stops.len()), (4, 0));
}

/// `--members` 673: nobody watched over such a move, and it went to a node that had died.
#[test]
fn no_move_begins_for_a_decision_that_was_just_taken_back() {
    let mut trio = Trio::four(Planted::NONE);
    trio.cut = Some(NodeId(4));
    assert_eq!(trio.run(0, 1, &["NODE DECOMMISSION 2"]), "+OK");
    trio.turns(3_000);
    // Node 4 is back while the cancellation waits for its commit.
    trio.loses =
        |it| matches!(it, crate::Content::Raft { message: raft::Message::Append { .. }, .. });
    trio.cut = None;
    assert!(
        trio.run(trio.leader(CATALOG_GROUP), 1, &["NODE DECOMMISSION 2 CANCEL"])
            .starts_with("-UNKNOWN")
    );
    trio.loses = |_| false;
    trio.turns(5_000);
    for group in [DEFAULT_GROUP, DEFAULT_GROUP + 1] {
        assert!(trio.holders(group).iter().any(|(node, _)| *node == 2), "group {group}");
    }
}

/// It is away, another takes its place, and it comes back: who it was told that it is nobody any more.
fn replaced(planted: Planted) -> Vec<usize> {
    let mut trio = Trio::four(planted);
    trio.cut = Some(NodeId(3));
    trio.turns(3_000);
    assert_eq!(trio.run(0, 1, &["INCR a", "NODE REPLACE 3 BY 4"]), ":2 +OK");
    trio.settled();
    assert_eq!(trio.electorate(), (vec![1, 2, 4], vec![]));
    trio.cut = None;
    trio.turns(2_000);
    assert_eq!(trio.run(1, 1, &["INCR a"]), ":3");
    let holders: Vec<u64> = trio.holders(DEFAULT_GROUP).iter().map(|(node, _)| *node).collect();
    assert_eq!(holders, [1, 2, 3, 4], "what node 3 holds is nobody's");
    trio.stops.iter().map(|(n, _)| *n).collect()
}

#[test]
fn a_lost_node_is_replaced_and_fenced() {
    assert_eq!(replaced(Planted::NONE), [2]);
    assert_eq!(replaced(Planted::one(Mutant::ForgetStruck)), [0; 0], "the test does not see it");
}

/// Only where it was declared, only after that time, and never while it would leave a keyspace with nowhere to go.
#[test]
fn a_node_that_is_silent_for_too_long_is_given_up() {
    let holders = |replace_after, silent| {
        let with = |config| Config { replace_after, ..config };
        let mut trio = Trio::with(256 << 10, |n| with(config(n)));
        assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
        trio.turns(1_000);
        let invitation = trio.ask_to_join(0, newcomer(4, 1_004)).unwrap();
        trio.start_new(with(joiner(4, Some(invitation))));
        trio.turns(2_000);
        trio.cut = Some(NodeId(3));
        trio.turns(silent);
        trio.settled();
        assert_eq!(trio.run(0, 1, &["INCR a"]), ":2");
        trio.cut = None;
        trio.turns(2_000);
        let catalog = trio.nodes[0].0.core().catalog();
        let partition = catalog.partition(DEFAULT_GROUP).expect("default");
        let on: Vec<u64> = partition.members.iter().map(|(_, node)| node.0).collect();
        (on, trio.stops.iter().map(|(n, _)| *n).collect::<Vec<_>>())
    };
    let declared = Some(Duration::from_secs(8));
    assert_eq!(holders(declared, 12_000), (vec![1, 2, 4], vec![2]));
    assert_eq!(holders(declared, 5_000), (vec![1, 2, 3], vec![]));
    assert_eq!(holders(None, 12_000), (vec![1, 2, 3], vec![]));
}

/// The same in one step: it joins in its place, and at its address.
#[test]
fn a_node_joins_in_the_place_of_a_lost_one() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.turns(1_000);
    let instead = Newcomer { address: address(3), replaces: Some(NodeId(3)), ..newcomer(4, 7) };
    let refused = trio.ask_to_join(0, instead.clone()).unwrap_err();
    assert!(refused.contains("node 3 is up"), "{refused}");
    trio.cut = Some(NodeId(3));
    trio.turns(3_000);
    let invitation = trio.ask_to_join(0, instead.clone()).unwrap();
    trio.start_new(Config { address: address(3), ..joiner(4, Some(invitation)) });
    trio.settled();
    // What it asked may arrive again, late: nothing comes of it.
    assert_eq!(trio.ask_to_join(1, instead).map(|it| it.node), Ok(NodeId(4)));
    trio.settled();
    assert_eq!(trio.electorate(), (vec![1, 2, 4], vec![]));
    assert_eq!(trio.run(3, 1, &["INCR a"]), ":2");
}

#[test]
fn replicas_are_spread_evenly_on_demand() {
    let mut trio = Trio::new();
    for i in 0..7 {
        assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE CREATE k{i}")]), "+OK");
    }
    trio.turns(1_000);
    trio.join(0);
    trio.turns(1_000);
    let loads = |trio: &Trio| -> Vec<usize> {
        (0..4).map(|n| trio.nodes[n].0.core().groups().count() - 1).collect()
    };
    assert_eq!(loads(&trio), [8, 8, 8, 0]);
    assert_eq!(trio.run(1, 1, &["NODE REBALANCE"]), "+OK");
    trio.settled();
    trio.turns(500);
    assert_eq!(loads(&trio), [6, 6, 6, 6]);
}

#[test]
fn to_stay_is_not_to_leave_and_a_plan_says_what_it_leaves_undone() {
    let mut cluster = cluster(&[""; 4], |it| Config { rebalance: false, ..it });
    assert!(cluster.says("NODE LEAVE CANCEL").contains("not about to leave"));
    cluster.crash(3);
    cluster.pass(15_000);
    let said = cluster.says("NODE DECOMMISSION 2 DRYRUN");
    assert!(said.contains("1 that cannot move yet, such as default"), "{said}");
    cluster.does("NODE DECOMMISSION 2");
    assert!(cluster.says("NODE REPLACE 4 BY 2").contains("leaving itself"));
}

#[test]
fn two_owners_of_five_that_are_lost_are_replaced() {
    let mut cluster = cluster(&[""; 7], |it| Config { rebalance: false, ..it });
    cluster.does(&format!("{DECLARE} N=5 R=3 W=3 CONFLICT lww"));
    cluster.fill("cart", 10);
    let owns = |cluster: &leaders::Cluster, node| {
        cluster.core(0).catalog().get("cart").unwrap().partitions[0]
            .replica_on(NodeId(node))
            .is_some()
    };
    let lost: Vec<u64> = (4..=7).filter(|node| owns(&cluster, *node)).take(2).collect();
    lost.iter().for_each(|node| cluster.crash(*node as usize - 1));
    cluster.pass(15_000);
    lost.iter().for_each(|node| cluster.does(&format!("NODE DECOMMISSION {node}")));
    cluster.pass(20_000);
    assert!(lost.iter().all(|node| !owns(&cluster, *node)));
    assert_eq!(cluster.says("ATOLL WITH R=5 STRLEN cart:007"), ":500");
}

#[test]
fn silence_counts_only_while_its_judge_is_awake() {
    use crate::Detector::{Heartbeat, Phi, Swim};
    for detector in [Swim, Phi, Heartbeat] {
        let replace_after = Some(Duration::from_secs(20));
        let with = move |it| Config { rebalance: false, replace_after, detector, ..it };
        let mut cluster = cluster(&[""; 4], with);
        cluster.crash(3);
        let members = [(); 4].map(|()| {
            cluster.sleep(3_600_000);
            cluster.pass(8_000);
            cluster.core(0).catalog().nodes().len()
        });
        assert!(matches!(members, [4, 4, _, 3]), "{detector:?}: {members:?}");
    }
}

#[test]
fn the_target_of_a_move_is_given_up_like_any_node() {
    let replace_after = Some(Duration::from_secs(20));
    let mut cluster = cluster(&[""; 4], move |it| Config { rebalance: false, replace_after, ..it });
    cluster.crash(3);
    cluster.does("KEYSPACE MOVE default TO 1,2,4");
    cluster.pass(60_000);
    assert_eq!(cluster.core(0).catalog().nodes().len(), 3);
}

#[test]
fn a_node_that_leaves_with_hints_for_a_dead_one_does_not_keep_that_from_being_given_up() {
    let replace_after = Some(Duration::from_secs(20));
    let mut cluster = cluster(&[""; 5], move |it| Config { rebalance: false, replace_after, ..it });
    cluster.does("KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=1 W=3 SLOPPY");
    let owners = cluster.core(0).catalog().get("cart").unwrap().partitions[0].clone();
    let owns = |n: &usize| owners.replica_on(NodeId(*n as u64 + 1)).is_some();
    let dead = (1..5).find(owns).unwrap();
    cluster.crash(dead);
    cluster.pass(5_000);
    let leaver = (1..5).find(|n| !owns(n)).unwrap();
    assert_eq!(cluster.says_at(leaver, "SET cart:1 milk"), "+OK");
    assert!(cluster.core(leaver).quorums().any(|(_, core)| core.owes()));
    cluster.does(&format!("NODE DECOMMISSION {}", leaver + 1));
    cluster.pass(60_000);
    assert_eq!(cluster.core(0).catalog().register().len(), 3);
}
