//! Many keys that go at once are freed over several turns, also if nothing else happens.

use super::{Trio, config};
use crate::sweep::PIECES;
use crate::{Config, ConnId, DEFAULT_GROUP, Request};
use stdx::NodeId;

const TURNS: usize = 5;

fn roomy(node: u64) -> Config {
    Config { chunk_bytes: 256 << 10, snapshot_bytes: 256 << 10, misses: (0, 1), ..config(node) }
}

impl Trio {
    /// Sets as many keys as take [`TURNS`] turns to free.
    fn fill(&mut self, n: usize, prefix: &str) {
        for turn in 0..TURNS {
            let pairs = (0..PIECES).flat_map(|i| [format!("{prefix}{turn}.{i}"), "v".into()]);
            let mset = ["MSET".to_string()].into_iter().chain(pairs).collect();
            assert_eq!(self.run_all(n, ConnId(1), vec![mset]), "+OK");
        }
        self.turns(200);
    }

    /// After how many of the next turns each node has something left to free. At the end none has.
    fn sweeps(&mut self, turns: usize) -> [usize; 3] {
        let left = |trio: &Trio, n: usize| usize::from(!trio.nodes[n].0.core().is_swept());
        let mut counts = [0; 3];
        for _ in 0..turns {
            self.turn();
            (0..3).for_each(|n| counts[n] += left(self, n));
        }
        assert!((0..3).all(|n| left(self, n) == 0), "not freed after {counts:?} turns");
        counts
    }
}

/// One more finds that nothing is left.
fn takes_its_time(count: &usize) -> bool {
    (TURNS..=TURNS + 1).contains(count)
}

#[test]
fn what_was_flushed() {
    let mut trio = Trio::with(1 << 20, roomy);
    trio.fill(0, "k");
    trio.commands(0, 1, &["FLUSHDB"]);
    let counts = trio.sweeps(300);
    assert!(counts.iter().all(takes_its_time), "{counts:?}");
    assert_eq!(trio.run(0, 1, &["DBSIZE"]), ":0");
}

#[test]
fn what_was_flushed_goes_as_fast_as_a_script_may_write() {
    let mut trio = Trio::with(1 << 20, roomy);
    trio.fill(0, "k");
    let writes = format!("for i = 1, {} do redis.call('set', i, i) end", TURNS * PIECES);
    let commands = [&["FLUSHDB"][..], &["EVAL", &writes, "0"]];
    trio.run_all(0, ConnId(1), commands.iter().map(|it| it.iter().collect()).collect());
    let counts = trio.sweeps(300);
    assert!(counts.iter().all(|it| *it <= 2), "{counts:?}");
}

#[test]
fn a_keyspace_that_was_dropped() {
    let mut trio = Trio::with(1 << 20, roomy);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE orders"]), "+OK");
    trio.fill(0, "orders:");
    trio.commands(0, 1, &["KEYSPACE DROP orders"]);
    let counts = trio.sweeps(2_000);
    assert!(counts.iter().all(takes_its_time), "{counts:?}");
}

#[test]
fn a_state_that_a_snapshot_has_replaced() {
    let mut trio = Trio::with(1 << 20, roomy);
    trio.fill(0, "k");
    let leader = trio.led_by().expect("one leads");
    let away = (leader + 1) % 3;
    trio.cut = Some(NodeId(away as u64 + 1));
    (0..12).for_each(|_| trio.fill(leader, "k"));
    trio.cut = None;
    let counts = trio.sweeps(3_000);
    assert!(trio.received(away) && takes_its_time(&counts[away]), "{counts:?}");
}

#[test]
fn a_state_that_was_rebuilt() {
    let mut trio = Trio::with(1 << 20, roomy);
    trio.fill(0, "k");
    let leader = trio.led_by().expect("one leads");
    let follower = (leader + 1) % 3;
    trio.accuse(follower, leader);
    let counts = trio.sweeps(300);
    assert!(takes_its_time(&counts[follower]), "{counts:?}");
}

#[test]
fn what_has_come_of_a_rebuild_that_is_given_up() {
    let mut trio = Trio::with(1 << 20, |n| Config { chunk_bytes: 16 << 10, ..roomy(n) });
    trio.fill(0, "k");
    let leader = trio.led_by().expect("one leads");
    let follower = (leader + 1) % 3;
    trio.accuse(follower, leader);
    let fetched =
        |trio: &Trio| trio.group(follower).compared.machine()?.keys().map(|it| it.db.len());
    while fetched(&trio) < Some(3 * PIECES) {
        trio.turn();
    }
    trio.cut = Some(NodeId(leader as u64 + 1));
    trio.loses = |it| {
        let crate::Content::Read { body, .. } = it else { return false };
        matches!(body.operation, crate::Operation::Export(crate::backup::Export::Begin { .. }))
    };
    let counts = trio.sweeps(2_000);
    assert!(counts[follower] >= 3 && trio.group(follower).is_quarantined(), "{counts:?}");
}

#[test]
fn the_cache_of_an_idle_table_that_has_to_share_it() {
    let tables = crate::TablesConfig { memory: 0, cache: 4 << 20 };
    let mut trio = Trio::with(1 << 20, |n| Config { tables, ..super::on_disk(roomy(n)) });
    trio.fill(0, "k");
    trio.turns(10_000);
    let cached = |trio: &Trio| trio.group(0).machine.in_memory();
    assert!(cached(&trio) > tables.cache * 3 / 4);
    trio.commands(0, 1, &["KEYSPACE CREATE orders TABLE disk"]);
    let counts = trio.sweeps(500);
    assert!(counts.iter().all(|turns| *turns > 10), "{counts:?}");
    assert!(cached(&trio) <= tables.cache / 2);
}

#[test]
fn what_a_view_had_yet_to_show() {
    let small_chunks = |n| Config { chunk_bytes: 1 << 10, snapshot_bytes: 64 << 20, ..roomy(n) };
    let mut trio = Trio::with(1 << 20, small_chunks);
    trio.fill(0, "k");
    trio.run(0, 2, &["ATOLL BACKUP BEGIN default"]);
    trio.fill(0, "k");
    trio.commands(0, 2, &["ATOLL BACKUP END"]);
    // The keys of its first chunk are shown already, so the last turn finds the end as well.
    assert_eq!(trio.sweeps(300)[trio.led_by().unwrap()], TURNS - 1);
}

/// Each key is in the table, and in the index of the log.
#[test]
fn keys_over_quorums_that_are_moved_or_dropped() {
    for contract in ["CONSISTENCY eventual REPLICATION quorum N=1 R=1 W=1", "REPLICATION abd N=1"] {
        let mut trio = Trio::with(1 << 20, roomy);
        trio.does(&[&format!("KEYSPACE CREATE q {contract}")]);
        trio.run(0, 1, &["KEYSPACE MOVE q TO 1"]);
        trio.turns(10_000);
        for some in 0..32 {
            let set = |it| format!("SET q:{some}.{it} v").split(' ').collect();
            trio.run_all(0, ConnId(1), (0..PIECES / 16).map(set).collect());
        }
        for (line, expected) in
            [("KEYSPACE MOVE q TO 2", [4, 0, 0]), ("KEYSPACE DROP q", [0, 4, 0])]
        {
            trio.commands(0, 1, &[line]);
            assert_eq!(trio.sweeps(15_000), expected, "{contract}: {line}");
        }
    }
}

/// The last keys are swept last: one is read anew before that, and the other written.
#[test]
fn what_a_client_has_kept_until_it_was_told_to_keep_nothing() {
    let mut trio = Trio::after(&["SET a 1"]);
    let n = trio.led_by().unwrap();
    trio.run(n, 1, &["HELLO 3", "CLIENT TRACKING ON", "MGET y z"]);
    let keys = (0..30 * PIECES).map(|it| it.to_string());
    trio.run_all(n, ConnId(1), vec![["EXISTS".to_string()].into_iter().chain(keys).collect()]);
    trio.run(n, 2, &["FLUSHDB"]);
    assert_eq!(trio.given(n, 1), ">2 $10 invalidate _");
    trio.run(n, 1, &["GET z"]);
    trio.run(n, 2, &["SET y 1"]);
    assert!(trio.sweeps(100)[n] > 10);
    assert_eq!(trio.given(n, 1), "");
    trio.run(n, 2, &["SET z 1"]);
    assert_eq!(trio.given(n, 1), ">2 $10 invalidate *1 $1 z");
    assert!(!trio.nodes[n].0.core().tracks_any());
}

#[test]
fn keys_of_many_groups_that_are_due_together() {
    let mut cluster = super::leaders::Cluster::new(3, roomy);
    cluster.does("KEYSPACE CREATE k PARTITIONS 48");
    cluster.pass(10_000);
    let script = "for/i=1,500/do/redis.call('set',KEYS[1]..i,1,'exat',20)/end".replace('/', "\n");
    (0..200).for_each(|it| cluster.run(0, &format!("EVAL {script} 1 k:{{{it}}}")));
    cluster.pass(500);
    let mut left = Vec::new();
    while left.last() != Some(&0) {
        let states = cluster.core(0).groups().filter_map(|(_, it)| it.machine.keys());
        left.push(states.map(|it| it.db.len()).sum::<usize>());
        cluster.pass(5);
    }
    let most = left.windows(2).map(|two| two[0] - two[1]).max().unwrap();
    assert!(left[0] == 100_000 && most < 30_000, "{most} of {}", left[0]);
}

#[test]
fn a_collection_that_is_removed_where_nobody_writes_afterwards() {
    let mut trio = Trio::with(1 << 20, roomy);
    let push = |_| ["RPUSH", "k"].into_iter().chain(["element"; 2_000]).collect();
    trio.run_all(0, ConnId(1), (0..100).map(push).collect());
    trio.run(0, 1, &["DEL k"]);
    let has_remains = |trio: &Trio| {
        let keys = trio.nodes[0].0.core().groups[&DEFAULT_GROUP].machine.keys();
        keys.unwrap().db.clone().take_remains().is_some()
    };
    trio.turns(100);
    assert!(has_remains(&trio));
    trio.turns(10_000);
    assert!(!has_remains(&trio) && trio.sweeps(10) == [0; 3]);
}

/// Whether they are found by their keys or among all clients. The third keeps nothing of that group.
#[test]
fn all_who_keep_keys_of_a_group_hear_of_its_flush() {
    for first in ["GET a", "MGET a b c d"] {
        let mut trio = Trio::after(&["KEYSPACE CREATE other"]);
        let n = trio.led_by().unwrap();
        trio.turns(2_000);
        for (conn, read) in [(10, first), (11, "GET z"), (12, "GET other:z")] {
            trio.ask(n, Request::Open { conn: ConnId(conn), address: String::new() });
            trio.run(n, conn, &["HELLO 3", "CLIENT TRACKING ON", read]);
        }
        trio.run(n, 2, &["FLUSHDB"]);
        let told = [10, 11, 12].map(|conn| trio.given(n, conn) == ">2 $10 invalidate _");
        assert_eq!(told, [true, true, false], "{first}");
    }
}
