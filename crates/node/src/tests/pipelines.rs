//! Deep pipelines, and commands of many keys, over quorums.

use super::config;
use super::leaders::Cluster;
use super::narrow::{REGISTERS, VERSIONS};
use super::stalls::declared;
use crate::{ConnId, Request};
use alloc::collections::BTreeMap;
use stdx::Prng;

impl Cluster {
    /// All answers of the first node once it has no request left, after how many milliseconds, and the most keys that
    /// were under way there.
    pub(super) fn pipes(
        &mut self,
        lines: impl IntoIterator<Item = String>,
    ) -> (String, u64, usize) {
        let lines: Vec<String> = lines.into_iter().collect();
        self.heard[0].clear();
        self.ask_all(0, &lines.iter().map(String::as_str).collect::<Vec<_>>());
        let mut most = 0;
        for took in 1..60_000 {
            self.pass(1);
            most = most.max(self.core(0).registers().map(|(_, it)| it.operations()).sum());
            if self.core(0).gateway.conns.values().all(|it| it.busy.is_none())
                && !self.heard[0].is_empty()
            {
                return (self.heard[0].clone(), took, most);
            }
        }
        panic!("no end");
    }

    pub(super) fn answers_as_a_map(&mut self, keys: u64, map: &mut BTreeMap<u64, u64>) {
        let prng = &mut Prng::new(keys);
        let (lines, expected): (Vec<_>, Vec<_>) =
            (0..600).map(|_| command(prng, keys, map)).unzip();
        let said = self.pipes(lines).0.replace("$4\r\n", "");
        assert_eq!(said.lines().count(), expected.len());
        for (at, (said, expected)) in said.lines().zip(expected).enumerate() {
            assert!(said.starts_with(&expected), "{keys} keys, {at}: {said}, not {expected}");
        }
    }
}

/// A command by chance, and what a map answers.
fn command(prng: &mut Prng, keys: u64, map: &mut BTreeMap<u64, u64>) -> (String, String) {
    let (a, b, value) = (prng.below(keys), keys + prng.below(2), prng.range(1_000, 9_999));
    let key = if prng.chance(1, 8) { b } else { a };
    match prng.below(8) {
        0 => ("SET k:0 1 EX never".into(), "-".into()),
        1 => {
            map.retain(|it, _| ![a, b].contains(it));
            (format!("DEL k:{a} k:{b}"), ":".into())
        }
        2..5 => {
            map.insert(key, value);
            (format!("SET k:{key} {value}"), "+OK".into())
        }
        _ => (format!("GET k:{key}"), map.get(&key).map_or("$-1".into(), u64::to_string)),
    }
}

#[test]
fn a_pipeline_answers_as_its_commands_would_one_by_one() {
    for contract in [VERSIONS, REGISTERS] {
        let (mut cluster, mut map) = (declared(contract, config), BTreeMap::new());
        for (keys, delay) in [(1, 0), (5, 7), (40, 30), (500, 2)] {
            cluster.delays = vec![delay, 0, 2 * delay];
            cluster.answers_as_a_map(keys, &mut map);
        }
    }
}

#[test]
fn what_goes_through_all_keys_runs_alone() {
    let mut cluster = declared(VERSIONS, config);
    let lines = "SELECT k,SET a 1,DEL a,SET a 2,DBSIZE,SET b 1,FLUSHDB,GET b,SET c 1,DBSIZE";
    let said = cluster.pipes(lines.split(',').map(String::from)).0.replace("\r\n", " ");
    assert_eq!(said, "+OK +OK :1 +OK :2 +OK +OK $-1 +OK :1 ");
}

#[test]
fn commands_share_a_sync_unless_they_share_a_key() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = declared(contract, config);
        cluster.delays = vec![50; 3];
        let (said, took, _) = cluster.pipes((0..400).map(|n| format!("SET k:{} {n}", n / 2)));
        assert_eq!(said, "+OK\r\n".repeat(400));
        assert!((100..350).contains(&took), "{contract}: {took} ms");
    }
}

#[test]
fn a_pipeline_may_take_longer_than_a_request() {
    for (contract, session, keys) in
        [(VERSIONS, "OFF", 1), (REGISTERS, "OFF", 1), (VERSIONS, "ON", 300)]
    {
        let mut cluster = declared(contract, config);
        cluster.does(&format!("ATOLL SESSION {session}"));
        cluster.delays = vec![20; 3];
        let (said, took, _) = cluster.pipes((0..300).map(|n| format!("SET k:{} {n}", n % keys)));
        assert_eq!(said, "+OK\r\n".repeat(300), "{contract}");
        assert!(u128::from(took) > config(1).request_timeout.as_millis());
    }
}

#[test]
fn without_a_quorum_it_does_not_and_each_command_hears_what_became_of_it() {
    let mut cluster = declared(REGISTERS, config);
    cluster.delays = vec![20; 3];
    cluster.ask_all(0, &["SET k:a 1"; 100]);
    cluster.pass(100);
    cluster.crash(1);
    cluster.crash(2);
    let (said, took, _) = cluster.pipes(["PING".into()]);
    let mut words: Vec<&str> = said.lines().filter_map(|it| it.split(' ').next()).collect();
    assert_eq!((words.len(), said.matches("-UNKNOWN").count()), (101, 2));
    words.dedup();
    assert_eq!(words, ["+OK", "-UNKNOWN", "-CLUSTERDOWN", "+PONG"]);
    assert!(u128::from(took) <= config(1).request_timeout.as_millis(), "{took} ms");
    let (said, again, _) = cluster.pipes((0..100).map(|n| format!("GET k:{n}")));
    assert!(said.matches("-CLUSTERDOWN").count() == 100 && again < took + 200, "{again} ms");
}

#[test]
fn keys_under_way_are_bounded_however_many_are_asked_for() {
    let mut cluster = declared(REGISTERS, config);
    cluster.does(&format!("KEYSPACE CREATE cut {REGISTERS} PARTITIONS 16"));
    for conn in (2..22).map(ConnId) {
        let get = |n| ["GET", &format!("k:{n}")].into_iter().map(str::as_bytes).collect();
        let host = &mut cluster.nodes[0].as_mut().unwrap().0;
        host.request(Request::Open { conn, address: String::new() }).unwrap();
        host.request(Request::Commands { conn, commands: (0..1_000).map(get).collect() }).unwrap();
    }
    let (said, _, most) = cluster.pipes(["GET k:0".into()]);
    assert!(said == "$-1\r\n".repeat(20_001) && (4_000..12_000).contains(&most), "{most}");
    let keys: String = (0..20_000).map(|n| format!(" cut:{n}")).collect();
    let (said, _, most) = cluster.pipes([format!("DEL{keys}")]);
    assert!(said == ":20000\r\n" && most < 16_000, "{said} {most}");
}

#[test]
fn a_client_that_does_not_read_is_served_no_further() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = declared(contract, config);
        (0..50).for_each(|n| cluster.run(0, &format!("SET k:{n} {}", "v".repeat(200_000))));
        let served = cluster.pipes((0..500).map(|n| format!("GET k:{}", n % 50))).0.len();
        assert!((16..25).contains(&(served >> 20)), "{contract}: {served} bytes");
    }
}

#[test]
fn a_command_that_is_too_long_does_not_blame_the_replicas() {
    let mut cluster = declared(REGISTERS, config);
    cluster.does("ATOLL WITH DEADLINE 1000");
    let said = cluster.says(&format!("DEL{}", " k:a".repeat(50_000)));
    assert!(said.starts_with("-UNKNOWN") && said.contains("replicas answer, but"), "{said}");
}
