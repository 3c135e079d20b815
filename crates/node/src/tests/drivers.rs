//! Keys change hands while the catalog changes its leader.

use super::handovers::{ABD, STRICT, filled};
use super::leaders::Cluster;
use crate::catalog::Handover;
use crate::gateway::Owner;
use crate::{CATALOG_GROUP, Config};
use stdx::{Mutant, NodeId, Planted};

const RAFT: &str = "REPLICATION raft N=3";

/// A split that takes more than 20 s, and its driver, which leads neither the catalog nor the keys.
fn deposed(contract: &str) -> (Cluster, usize) {
    let transfer_rate = if contract == RAFT { 1_500 } else { 6_000 };
    let mut cluster = filled(contract, move |it| Config { transfer_rate, ..it });
    let driver = cluster.leaders()[&CATALOG_GROUP];
    if contract == RAFT {
        cluster.says(&format!("KEYSPACE LEADER q TO {}", if driver == 1 { 3 } else { 2 }));
    }
    cluster.does("KEYSPACE SPLIT q AT 010");
    cluster.pass(3_000);
    let attempt = cluster.stage(driver);
    cluster.isolate(driver as u64 + 1);
    cluster.pass(1_500);
    cluster.sides.clear();
    cluster.pass(500);
    assert_ne!(cluster.leaders()[&CATALOG_GROUP], driver);
    assert_eq!(cluster.stage(driver), attempt, "{contract}");
    (cluster, driver)
}

impl Cluster {
    fn stage(&self, n: usize) -> (u64, Handover) {
        let way = self.core(n).catalog().get("q").unwrap().reshard.as_ref().expect("under way");
        (way.epoch, way.stage)
    }

    /// The next stage at a node, and after how many milliseconds.
    fn next_stage(&mut self, n: usize) -> (Handover, u64) {
        let (before, began) = (self.stage(n), self.now());
        while self.stage(n) == before {
            assert!(self.now() - began < 90_000, "it stays at {before:?}");
            self.pass(1);
        }
        (self.stage(n).1, self.now() - began)
    }

    fn deafen(&mut self, n: usize) {
        self.cut = (1..=self.nodes.len() as u64)
            .map(|from| (NodeId(from), NodeId(n as u64 + 1)))
            .collect();
    }

    fn ends_whole(&mut self) {
        self.comes_to_rest();
        assert_eq!(self.found(), 100);
    }
}

#[test]
fn who_has_begun_a_copy_sees_it_through() {
    for contract in [RAFT, STRICT, ABD] {
        let (mut cluster, driver) = deposed(contract);
        cluster.does("SET q:new meanwhile");
        let after = cluster.stage(driver).0;
        assert_eq!(cluster.next_stage(driver).0, Handover::Between { after }, "{contract}");
        assert!(matches!(cluster.next_stage(driver).0, Handover::Clearing(_)), "{contract}");
        cluster.ends_whole();
        assert_eq!(cluster.says("GET q:new"), "$9 meanwhile");
    }
}

/// A driver that hears of both at once no longer has the node in its register. The owners may know only the first.
#[test]
fn a_node_that_is_struck_out_just_after_the_copy_is_not_left_unasked() {
    let begins_anew = |contract, planted| {
        let with = move |it| Config { rebalance: false, transfer_rate: 6_000, planted, ..it };
        let mut cluster = super::placement::cluster(&[""; 7], with);
        cluster.does("NODE DECOMMISSION 7"); // The first to go changes who votes in the catalog.
        cluster.pass(10_000);
        cluster.does(&format!("KEYSPACE CREATE q {contract}"));
        cluster.fill("q", 100);
        let (driver, idle) = (cluster.leaders()[&CATALOG_GROUP], NodeId(6));
        cluster.does("KEYSPACE SPLIT q AT 010");
        cluster.pass(3_000);
        let all = (1..=6).map(NodeId);
        cluster.sides = <[_; 2]>::from(all.partition(|it| it.0 == driver as u64 + 1)).into();
        cluster.pass(1_500);
        cluster.sides.clear();
        cluster.pass(500);
        let leader = cluster.leaders()[&CATALOG_GROUP];
        assert_ne!(leader, driver);
        let (between, _) = cluster.next_stage(leader);
        cluster.deafen(driver);
        cluster.ask(leader, &format!("NODE DECOMMISSION {idle}"));
        while !cluster.core(leader).catalog().register().is_gone(idle) {
            assert_eq!(cluster.stage(leader).1, between);
            cluster.pass(1);
        }
        assert_eq!(cluster.stage(driver).1, Handover::Ahead, "it has heard of neither");
        cluster.cut.clear();
        let (next, _) = cluster.next_stage(leader);
        cluster.ends_whole();
        next == Handover::Ahead
    };
    for contract in [STRICT, ABD] {
        assert!(begins_anew(contract, Planted::NONE), "{contract}");
        assert!(!begins_anew(contract, Planted::one(Mutant::HandOverUnasked)), "{contract}");
    }
}

#[test]
fn who_leads_no_more_asks_no_more_for_a_drop() {
    let mut cluster = filled("REPLICATION raft N=1", |it| it);
    let leader = cluster.leaders()[&CATALOG_GROUP];
    let asked = |it: &Cluster| {
        let ops = it.core(leader).gateway.ops.values();
        ops.filter(|op| matches!(op.owner, Owner::Declaration(_))).count()
    };
    cluster.does("KEYSPACE MOVE q TO 5");
    cluster.comes_to_rest();
    cluster.crash(4);
    cluster.ask(leader, "KEYSPACE DROP q");
    cluster.pass(500);
    assert_eq!(asked(&cluster), 1);
    cluster.isolate(leader as u64 + 1);
    cluster.pass(3_000);
    assert_eq!(asked(&cluster), 0);
    cluster.sides.clear();
    cluster.start(4);
    cluster.pass(10_000);
    assert!(cluster.core(leader).catalog().get("q").is_none());
}

/// Else it would say so when it is back, whatever has happened since.
#[test]
fn nor_for_a_split_that_it_has_chosen_or_a_stage_that_it_has_driven() {
    let sizes = crate::Sizes { split_bytes: 100, split_rate: 0, merge_bytes: 0 };
    for (contract, sizes) in [(RAFT, sizes), (STRICT, crate::Sizes::default())] {
        let mut cluster = filled(contract, move |it| Config { sizes, ..it });
        let leader = cluster.leaders()[&CATALOG_GROUP];
        if contract == STRICT {
            cluster.does("KEYSPACE SPLIT q AT 010");
        } else {
            cluster.does("KEYSPACE CREATE r PARTITION BY range");
            (0..40).for_each(|key| cluster.does(&format!("SET r:{key} {key:0100}")));
        }
        let asks = |it: &Cluster| {
            let mut ops = it.core(leader).gateway.ops.values();
            ops.any(|op| {
                op.group == CATALOG_GROUP && matches!(op.owner, Owner::Nobody | Owner::Handover(_))
            })
        };
        assert!((0..60_000).any(|_| {
            cluster.pass(1);
            asks(&cluster)
        }));
        cluster.isolate(leader as u64 + 1);
        cluster.pass(30_000);
        assert!(!asks(&cluster), "{contract}");
    }
}

/// Soon, if clients wait.
#[test]
fn the_leader_takes_over_from_one_that_is_dead_or_deaf() {
    let cases =
        [(false, true, 7_000), (false, false, 18_000), (true, true, 1_000), (true, false, 2_900)];
    for contract in [RAFT, STRICT] {
        for (is_between, dies, within) in cases {
            let (mut cluster, driver) = deposed(contract);
            let leader = cluster.leaders()[&CATALOG_GROUP];
            if is_between {
                cluster.next_stage(leader);
            }
            if dies {
                cluster.crash(driver);
            } else {
                cluster.deafen(driver);
            }
            let (stage, took) = cluster.next_stage(leader);
            assert!(
                stage == Handover::Ahead && took < within,
                "{contract}: {stage:?} after {took} of {within}"
            );
            if dies {
                cluster.start(driver);
            } else {
                cluster.cut.clear();
            }
            cluster.ends_whole();
        }
    }
}
