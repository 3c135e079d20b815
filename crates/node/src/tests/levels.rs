//! Clusters in which some nodes are of an older version.

use super::*;
use crate::{Event, LEVEL, OpenError};

impl Trio {
    fn levels(&self) -> Vec<u16> {
        self.nodes.iter().map(|(host, _)| host.core().level()).collect()
    }
}

#[test]
fn features_wait_for_the_last_node() {
    let memory = TablesConfig { memory: 1, ..TablesConfig::default() };
    let old =
        |n: u64| Config { level: if n == 3 { LEVEL } else { 0 }, tables: memory, ..config(n) };
    let mut trio = Trio::with(256 << 10, old);
    // No limit of memory is enforced by a word that an older node cannot read.
    assert_eq!(trio.run(0, 1, &["SET a 1", "SET b 2"]), "+OK +OK");
    let create = ["KEYSPACE CREATE big TABLE disk"];
    for clause in ["TABLE disk", "READS lease DRIFT=500ppm"] {
        let refused = trio.run(2, 1, &[&format!("KEYSPACE CREATE big {clause}")]);
        assert!(refused.contains("needs feature level 1, the cluster is at 0"), "{refused}");
        assert!(refused.contains("not heard to speak it: node 1, 2; upgrade"), "{refused}");
    }
    assert!(trio.run(2, 1, &["ATOLL RESTORE CREATE big"]).contains("needs feature level 1"));
    let refused = trio.run(0, 1, &["SET a 1", "HSET h f v", "GET a"]);
    assert!(refused.starts_with("+OK"), "{refused}");
    assert!(refused.contains("-ERR HSET needs feature level 1"), "{refused}");
    assert_eq!(trio.run(1, 1, &["KEYSPACE CREATE small"]), "+OK");
    for n in [1, 0] {
        assert_eq!(trio.levels(), [0; 3]);
        let own = trio.disk(n);
        trio.start_as(n, own, LEVEL);
        trio.turns(2_000);
    }
    assert_eq!(trio.levels(), [LEVEL; 3]);
    let spoken = format!("feature_level:{LEVEL} feature_level_spoken:{LEVEL}");
    assert!(trio.run(1, 1, &["INFO atoll"]).contains(&spoken));
    assert_eq!(trio.run(0, 1, &["HLEN h"]), ":0");
    assert_eq!(trio.run(2, 1, &create), "+OK");
    let told = trio.events.iter().find(|(_, event)| matches!(event, Event::PeerRefused { .. }));
    assert_eq!((told, trio.stops.len()), (None, 0), "an old node heard what it does not know");
}

/// Seed 9601665 of `--crossed` at e0e1ed80: its spool was kept, as for one that lives.
#[test]
fn a_follower_that_fails_at_level_0_seems_lost() {
    let mut trio = Trio::with(256 << 10, config);
    trio.loses = |it| matches!(it, crate::Content::Applying { .. });
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.turns(3_000);
    let leaders = [crate::DEFAULT_GROUP, crate::CATALOG_GROUP].map(|group| trio.leader(group));
    let follower = NodeId((0..3).find(|n| !leaders.contains(n)).unwrap() as u64 + 1);
    let seems_lost = |trio: &Trio| trio.nodes[leaders[0]].0.core().seems_lost(follower);
    assert!(!seems_lost(&trio));
    trio.cut = Some(follower);
    trio.turns(3_000);
    assert_eq!((trio.levels(), seems_lost(&trio)), (vec![0; 3], true));
}

/// In the same seed the catalog's leader was blamed.
#[test]
fn a_command_that_waits_for_a_level_in_vain_says_so() {
    let mut trio = Trio::with(256 << 10, config);
    trio.loses = |it| {
        let crate::Content::Raft { group: crate::CATALOG_GROUP, message, .. } = it else {
            return false;
        };
        matches!(message, raft::Message::Append { .. })
    };
    trio.turns(3_000);
    let follower = (trio.leader(crate::CATALOG_GROUP) + 1) % 3;
    let late = trio.run(follower, 1, &["ACL SETUSER eve"]);
    assert!(late.starts_with("-CLUSTERDOWN the cluster has yet to reach feature level"), "{late}");
}

/// That release could not read notes, and its next life would seem to have lost what was vouched for.
#[test]
fn a_log_that_may_go_back_to_release_0_1_is_not_vouched_for() {
    let mut trio = Trio::with(256 << 10, |n| Config { level: 0, ..config(n) });
    for n in 0..2 {
        trio.start_as(n, trio.disk(n), LEVEL);
    }
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.turns(2_000);
    for n in 0..2 {
        assert!(trio.nodes[n].0.core().peers.values().all(|it| it.vouched.0 == 0));
        let config = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
        let (mut log, _) = Log::open(trio.disk(n), config).unwrap();
        let read = crate::open::read(&mut log, |(_, record)| {
            assert!(!matches!(record, crate::Record::Noted { .. }));
            Ok(())
        });
        read.unwrap();
    }
}

#[test]
fn a_level_never_falls() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.turns(1_000);
    assert_eq!(trio.levels(), [LEVEL; 3]);
    for n in 0..3 {
        let error = trio.open(n, trio.disk(n), LEVEL - 1).expect_err("too old");
        assert!(
            matches!(error, OpenError::Level { level: LEVEL, speaks } if speaks == LEVEL - 1),
            "{error}"
        );
        assert!(error.to_string().contains("start the newer version again"), "{error}");
    }
    // All nodes start again: it is in force before any of them has heard another.
    for n in 0..3 {
        let own = trio.disk(n);
        trio.start_as(n, own, LEVEL);
    }
    assert_eq!(trio.levels(), [LEVEL; 3]);
}

/// Whoever leads the catalog.
#[test]
fn a_node_that_is_down_to_be_taken_back_holds_the_level() {
    for (back, last) in [(0, 1), (1, 2), (2, 0), (1, 0), (2, 1), (0, 2)] {
        let mut trio = Trio::with(256 << 10, |n| Config { level: LEVEL - 1, ..config(n) });
        let start = |trio: &mut Trio, n, level| {
            trio.start_as(n, trio.disk(n), level);
            trio.turns(2_000);
        };
        trio.turns(1_000);
        for n in [3 - back - last, back] {
            start(&mut trio, n, LEVEL);
        }
        trio.cut = Some(NodeId(back as u64 + 1));
        trio.turns(2_000);
        start(&mut trio, last, LEVEL);
        trio.cut = None;
        start(&mut trio, back, LEVEL - 1);
        assert_eq!((trio.levels(), trio.stops.len()), (vec![LEVEL - 1; 3], 0));
        start(&mut trio, back, LEVEL);
        assert_eq!(trio.levels(), [LEVEL; 3]);
    }
}

#[test]
fn only_a_cluster_that_has_not_met_all_its_founders_believes_that_it_is_unwanted() {
    let mut trio = Trio { cut: Some(NodeId(3)), ..Trio::new() };
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.ask(1, Request::Unwanted);
    trio.turns(100);
    assert!(matches!(&trio.stops[..], [(1, why)] if why.contains("has no node 2")));
    trio.start_as(1, trio.disk(1), LEVEL); // It was a mix-up.
    trio.cut = None;
    trio.turns(2_000);
    trio.ask(1, Request::Unwanted);
    assert_eq!((trio.run(1, 1, &["INCR a"]), trio.stops.len()), (":2".into(), 1));
}
