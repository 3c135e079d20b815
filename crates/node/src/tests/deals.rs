//! Pipelines over several groups, of clients that want order by key alone.

use super::config;
use super::leaders::Cluster;
use super::narrow::{REGISTERS, VERSIONS};
use super::stalls::declared;
use crate::{ClientsConfig, Config, ConnId, Request};
use alloc::collections::BTreeMap;
use stdx::NodeId;

const RAFT: &str = "READS index";

fn by_key(n: u64) -> Config {
    let clients = ClientsConfig { is_ordered_by_key: true, ..Default::default() };
    Config { clients, rebalance: false, ..config(n) }
}

/// Keys that begin with 0 or 1, with 2, and all others.
fn ranges(contract: &str) -> Cluster {
    declared(&format!("{contract} PARTITIONS 3 PARTITION BY range AT 2,3"), by_key)
}

/// `one` is on a single node, which is not the first; the answer says on which.
fn with_one_abroad() -> (Cluster, usize) {
    let mut cluster = declared(RAFT, by_key);
    cluster.does("KEYSPACE CREATE one REPLICATION raft N=1");
    cluster.says("KEYSPACE MOVE one TO 2");
    cluster.comes_to_rest();
    cluster.says("KEYSPACE LEADER k TO 1");
    (cluster, 1)
}

impl Cluster {
    /// Whether writes to three partitions in turn take fewer syncs than they are.
    fn shares_syncs(&mut self) -> bool {
        self.delays = vec![20; 3];
        let (said, took, _) = self.pipes((0..30).map(|n| format!("SET k:{}{n} v", 1 + n % 3)));
        assert_eq!(said, "+OK\r\n".repeat(30));
        assert!(!(100..600).contains(&took), "{took} ms");
        took < 100
    }

    /// The first word of each answer.
    fn first_words(&mut self, lines: &str) -> String {
        let said = self.pipes(lines.split(',').map(String::from)).0;
        said.lines().filter_map(|it| it.split(' ').next()).collect::<Vec<_>>().join(" ")
    }
}

#[test]
fn partitions_wait_for_each_other_unless_the_client_says_otherwise() {
    for contract in [RAFT, VERSIONS, REGISTERS] {
        let mut cluster = ranges(contract);
        for (line, shares) in [
            ("ATOLL WITH ORDER all", false),
            ("ATOLL WITH ORDER key", true),
            ("ATOLL SESSION ON", false),
            ("ATOLL WITH ORDER all", false),
            ("RESET", true),
            ("ATOLL EVIDENCE ON", false),
        ] {
            assert!(cluster.says(line).starts_with('+'));
            assert_eq!(cluster.shares_syncs(), shares, "{contract}: {line}");
        }
        assert!(cluster.says("ATOLL WITH ORDER any").starts_with("-ERR usage"));
    }
    assert!(!declared("PARTITIONS 3 PARTITION BY range AT 2,3", config).shares_syncs());
    assert!(!ranges(&format!("{VERSIONS} SESSION ryw")).shares_syncs());
}

/// The first node hears late of each cut, so some of its batches are stale and others are not.
#[test]
fn each_command_is_done_once_and_in_its_turn_while_keys_change_hands() {
    let (mut cluster, mut counts) = (ranges(RAFT), [0; 10]);
    cluster.slow = Some(((NodeId(2), NodeId(1)), 15));
    for cut in ["SPLIT k AT 6", "MERGE k AT 2", "SPLIT k AT 1", "MERGE k AT 6", "SPLIT k AT 8"] {
        cluster.ask(2, &format!("KEYSPACE {cut}"));
        let until = cluster.now() + 1_500;
        while cluster.now() < until {
            let keys = (0..50).map(|n| n * 7 / 2 % 10);
            let said = cluster.pipes(keys.clone().map(|key| format!("INCR k:{key}"))).0;
            let next = |key: usize| {
                counts[key] += 1;
                format!(":{}\r\n", counts[key])
            };
            assert_eq!(said, keys.map(next).collect::<String>(), "{cut}");
        }
    }
    assert_eq!(cluster.core(0).catalog().get("k").unwrap().partitions.len(), 4);
}

#[test]
fn what_is_left_of_a_batch_that_ends_early_is_dealt_again() {
    let (mut cluster, mut map) = (ranges(REGISTERS), BTreeMap::new());
    let commands = vec![[&b"MONITOR"[..]].into_iter().collect()];
    let (host, conn) = (&mut cluster.nodes[0].as_mut().unwrap().0, ConnId(2));
    host.request(Request::Open { conn, address: String::new() }).unwrap();
    host.request(Request::Commands { conn, commands }).unwrap();
    cluster.delays = vec![30; 3];
    let key = |n: u64| if n.is_multiple_of(2) { 0 } else { 2_000 + n };
    let (said, took, _) = cluster.pipes((0..200).map(|n| format!("SET k:{} v", key(n))));
    assert_eq!((said.matches("\"SET\"").count(), said.matches("+OK").count()), (200, 201));
    assert!(took < 4_500, "{took} ms");
    cluster.nodes[0].as_mut().unwrap().0.request(Request::Closed { conn }).unwrap();
    cluster.run(0, "DEL k:0");
    cluster.answers_as_a_map(5, &mut map);
}

#[test]
fn replies_that_wait_for_their_turn_are_bounded() {
    let mut cluster = ranges(RAFT);
    (1..3).for_each(|key| cluster.run(0, &format!("SETRANGE k:{key} 500000 x")));
    cluster.ask_all(0, &[["GET k:1"; 25], ["GET k:2"; 25]].concat());
    let mut most = 0;
    for _ in 0..200 {
        cluster.pass(1);
        most = most.max(cluster.core(0).gateway.conns[&ConnId(1)].ahead.len());
        cluster.nodes[0].as_mut().unwrap().0.request(Request::Written { conn: ConnId(1) }).unwrap();
    }
    assert_eq!((most, cluster.heard[0].matches("$500001").count()), (9, 50));
}

#[test]
fn a_group_without_a_quorum_fails_its_own_commands_alone() {
    let (mut cluster, holder) = with_one_abroad();
    cluster.crash(holder);
    let said = cluster.first_words("SET one:a 1,INCR k:n,GET one:a,INCR k:n,PING");
    assert_eq!(said, "-UNKNOWN :1 -CLUSTERDOWN :2 +PONG");
}

/// A group does not remember long replies for a retry; its replicas do, if they have room.
#[test]
fn a_batch_whose_answer_is_lost_is_not_done_again() {
    for (taken, expected) in [(0, ":1 :1 $20001 x :2"), (60, "-UNKNOWN :1 -CLUSTERDOWN :2")] {
        let (mut cluster, holder) = with_one_abroad();
        cluster.run(0, "SETRANGE one:long 20000 x");
        let reads = vec!["GET one:long"; taken];
        cluster.ask_all(2, &[&["MULTI", "DEL one:room"][..], &reads, &["EXEC"]].concat());
        cluster.pass(200);
        cluster.cut = vec![(NodeId(holder as u64 + 1), NodeId(1))];
        cluster.ask_all(0, &["INCR one:n", "INCR k:n", "GET one:long"]);
        cluster.pass(50);
        cluster.cut.clear();
        assert_eq!(cluster.first_words("INCR one:n").replace('\0', ""), expected);
    }
}

/// A command with other keys beside it goes by that catalog, is stale, and would be done after the next.
#[test]
fn nothing_is_dealt_by_a_catalog_that_lacks_a_keyspace() {
    let mut cluster = declared(RAFT, by_key);
    cluster.does(&format!("KEYSPACE CREATE q {VERSIONS}"));
    cluster.pass(20);
    cluster.crash(0);
    cluster.start(0);
    assert!(!cluster.core(0).quorums.unlisted.is_empty());
    assert_eq!(cluster.first_words("MGET q:x y,SET q:x 1"), "*2 $-1 $-1 +OK");
}

#[test]
fn what_is_answered_joins_no_batch_though_its_partition_was_merged() {
    let mut cluster = ranges(RAFT);
    cluster.run(0, "SETRANGE k:1 500000 x");
    cluster.ask_all(0, &[&["GET k:1"; 40][..], &["INCR k:2"]].concat());
    cluster.pass(100);
    assert!(cluster.core(0).gateway.conns[&ConnId(1)].behind());
    cluster.run(1, "KEYSPACE MERGE k AT 2");
    cluster.comes_to_rest();
    for _ in 0..10 {
        cluster.nodes[0].as_mut().unwrap().0.request(Request::Written { conn: ConnId(1) }).unwrap();
        cluster.pass(10);
    }
    assert_eq!(cluster.says("INCR k:2"), ":2");
}
