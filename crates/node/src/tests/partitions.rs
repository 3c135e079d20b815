//! Keyspaces of several partitions: what commands mean there, through any node.

use super::Trio;
use crate::ConnId;
use alloc::collections::BTreeSet;
use stdx::NodeId;
use wire::resp::Args;

const SCHEMES: [&str; 5] =
    ["modulo", "ring", "range", "range AT 2,4,6,8,a,b,c", "directory AT k1=0,k2=7"];

fn declared(scheme: &str) -> Trio {
    let mut trio = Trio::new();
    let create = format!("KEYSPACE CREATE orders PARTITIONS 8 PARTITION BY {scheme}");
    assert_eq!(trio.run(0, 1, &[&create]), "+OK", "{scheme}");
    trio.turns(500); // The others hear of it, and each group finds a leader.
    trio
}

#[test]
fn each_key_by_itself_across_partitions() {
    for scheme in SCHEMES {
        let mut trio = declared(scheme);
        for key in 0..40 {
            let set = format!("SET orders:{key} v{key}");
            assert_eq!(trio.run(key % 3, 1, &[&set]), "+OK", "{scheme}");
        }
        let used: BTreeSet<u64> = {
            let core = trio.nodes[0].0.core();
            let held = |(id, group): (u64, &crate::Group)| {
                let keys = group.machine.keys().is_some_and(|keys| !keys.db.is_empty());
                keys.then_some(id)
            };
            core.groups().filter_map(held).collect()
        };
        // Cut evenly, ranges are even for random text only.
        assert!(used.len() > 3 || scheme == "range", "{scheme}: all keys are in {used:?}");
        let said = trio.run(1, 1, &["MGET orders:1 orders:nothing orders:7 orders:39"]);
        assert_eq!(said, "*4 $2 v1 $-1 $2 v7 $3 v39", "{scheme}");
        assert_eq!(trio.run(2, 1, &["EXISTS orders:1 orders:2 orders:2 orders:x"]), ":3");
        assert_eq!(trio.run(2, 1, &["DEL orders:0 orders:1 orders:2 orders:x"]), ":3");
        assert_eq!(
            trio.run(0, 1, &["SELECT orders", "DBSIZE", "TOUCH orders:3 orders:4"]),
            "+OK :37 :2"
        );
        assert_eq!(trio.run(0, 1, &["UNLINK orders:3 orders:4", "DBSIZE"]), ":2 :35");
        let keys = trio.run(0, 1, &["KEYS orders:*"]);
        assert!(keys.starts_with("*35 ") && keys.contains("orders:39"), "{keys}");
        assert!(trio.run(0, 1, &["RANDOMKEY"]).contains("orders:"));
        assert_eq!(trio.run(0, 1, &["FLUSHDB", "DBSIZE", "RANDOMKEY"]), "+OK :0 $-1");
        // What is in one partition is one unit: one key, or keys of one tag.
        let one = ["MSET orders:{t}a 1 orders:{t}b 2", "RENAME orders:{t}a orders:{t}c"];
        assert_eq!(trio.run(1, 1, &one), "+OK +OK", "{scheme}");
        let exec = ["MULTI", "INCR orders:{t}b", "GET orders:{t}c", "EXEC"];
        assert_eq!(trio.run(1, 1, &exec), "+OK +QUEUED +QUEUED *2 :3 $1 1", "{scheme}");
    }
}

#[test]
fn what_must_be_atomic_stays_in_one_partition() {
    let mut trio = declared("directory AT a=0,b=1");
    for line in [
        "MSET orders:a 1 orders:b 2",
        "MSETNX orders:a 1 orders:b 2",
        "RENAME orders:a orders:b",
        "COPY orders:a orders:b",
    ] {
        let said = trio.run(0, 1, &[line]);
        assert!(said.starts_with("-CROSSSLOT") && said.contains("orders/0, orders/1"), "{said}");
    }
    let said = trio.run(0, 1, &["MULTI", "SET orders:a 1", "SET orders:b 1", "EXEC"]);
    assert!(said.contains("-CROSSSLOT"), "{said}");
    let said = trio.run(0, 1, &["SELECT orders", "MULTI", "SCAN 0", "EXEC"]);
    assert!(said.contains("-CROSSSLOT"), "{said}");
    let said = trio.run(0, 1, &["WATCH orders:a orders:b", "MULTI", "SET orders:a 1", "EXEC"]);
    assert!(said.contains("-CROSSSLOT"), "{said}");
    assert_eq!(trio.run(0, 1, &["MGET orders:a orders:b"]), "*2 $-1 $-1");
}

impl Trio {
    /// One step of SCAN through a node: the next cursor, and the keys.
    pub(super) fn scan(&mut self, n: usize, cursor: &str, count: usize) -> (String, Vec<String>) {
        let (count, words) = (count.to_string(), ["SCAN", cursor, "COUNT"]);
        let args: Args = words.into_iter().chain([count.as_str()]).map(str::as_bytes).collect();
        let said = self.run_all(n, ConnId(1), vec![args]);
        let mut words = said.split(' ').filter(|word| !word.starts_with(['$', '*']));
        let next = words.next().expect("a cursor").to_string();
        (next, words.map(String::from).collect())
    }
}

/// Redis' guarantee: what is there from the first step to the last is met, whatever comes and goes, through whatever
/// node each step is asked, and while partitions move.
#[test]
fn a_scan_meets_what_is_there_throughout() {
    let mut trio = declared("ring");
    (0..3).for_each(|n| assert_eq!(trio.run(n, 1, &["SELECT orders"]), "+OK"));
    for key in 0..120 {
        assert_eq!(trio.run(0, 1, &[&format!("SET stay{key} x")]), "+OK");
    }
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE orders TO 1,2"])[..3], *"+OK");
    let (mut cursor, mut met, mut steps) = (String::from("0"), BTreeSet::new(), 0);
    loop {
        let (next, keys) = trio.scan(steps % 3, &cursor, 1);
        met.extend(keys);
        steps += 1;
        let comes = format!("SET comes{steps} x");
        let goes = format!("DEL comes{}", steps.max(2) - 2);
        trio.run(steps % 3, 1, &[&comes, &goes]);
        if next == "0" {
            break;
        }
        assert_ne!(next, cursor, "it stands still");
        cursor = next;
    }
    assert!((0..120).all(|key| met.contains(&format!("stay{key}"))), "{} of 120", met.len());
    assert!((10..90).contains(&steps), "{steps} steps");
    let strange = trio.scan(0, &u64::MAX.to_string(), 10);
    assert_eq!(strange, ("0".into(), Vec::new()));
    assert_eq!(trio.run(0, 1, &["SCAN x"]), "-ERR invalid cursor");
    trio.moved();
}

#[test]
fn partitions_are_shown_and_moved_by_name() {
    let mut trio = declared("modulo");
    let shown = trio.run(0, 1, &["KEYSPACE SHOW orders"]);
    assert!(shown.contains("PARTITIONS 8 PARTITION BY modulo"), "{shown}");
    assert!(shown.contains("orders/7") && shown.contains("led by node"), "{shown}");
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE orders/3 TO 2"]), "+OK");
    trio.moved();
    let one = trio.run(1, 1, &["KEYSPACE SHOW orders/3"]);
    assert!(one.contains("1 2 3 -> 2: done"), "{one}");
    let one = trio.run(1, 1, &["KEYSPACE SHOW orders/2"]);
    assert!(one.contains("1 2 3") && !one.contains("done"), "{one}");
    // All of them: the one that is there already stays.
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE orders TO 2"]), "+OK");
    trio.moved();
    assert!(trio.run(0, 1, &["KEYSPACE SHOW orders"]).contains("raft N=1"));
    let again = trio.run(0, 1, &["KEYSPACE MOVE orders TO 2"]);
    assert!(again.contains("keyspace orders/0 is on 2 already"), "{again}");
    for name in ["orders/8", "orders/x", "default/0"] {
        let said = trio.run(0, 1, &[&format!("KEYSPACE SHOW {name}")]);
        assert_eq!(said, format!("-ERR no such keyspace: {name}"));
    }
}

/// The catalog's snapshot, and the log of each node, know of all partitions.
#[test]
fn partitions_outlive_a_start() {
    let small = |n| crate::Config { snapshot_bytes: 2_000, ..super::config(n) };
    let mut trio = Trio::with(64 << 10, small);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE orders PARTITIONS 5 PARTITION BY ring"]), "+OK");
    for key in 0..60 {
        let set = format!("SET orders:{key} {}", "v".repeat(500));
        assert_eq!(trio.run(key % 3, 1, &[&set]), "+OK");
    }
    for i in 0..40 {
        trio.run(0, 1, &[&format!("KEYSPACE CREATE k{i}")]); // The catalog is snapshotted.
    }
    for n in 0..3 {
        trio.start_again(n, small(n as u64 + 1));
        assert_eq!(trio.run(n, 1, &["SELECT orders", "DBSIZE"]), "+OK :60");
    }
}

/// A declaration fences and counts in every partition of a keyspace that may hold such keys.
#[test]
fn a_prefix_is_looked_for_in_every_partition() {
    let mut trio = declared("modulo");
    assert_eq!(trio.run(0, 1, &["SELECT orders"]), "+OK");
    for key in 0..20 {
        assert_eq!(trio.run(0, 1, &[&format!("SET user:{key} x")]), "+OK");
    }
    let refused = trio.run(1, 1, &["KEYSPACE CREATE user"]);
    assert!(refused.contains("keys of keyspace orders begin with `user:`"), "{refused}");
    for key in 0..20 {
        assert_eq!(trio.run(0, 1, &[&format!("DEL user:{key}")]), ":1");
    }
    assert_eq!(trio.run(1, 1, &["KEYSPACE CREATE user", "SET user:1 z"]), "+OK +OK");
    trio.turns(50);
    assert_eq!(trio.run(0, 1, &["GET user:1", "DBSIZE"]), "$1 z :0");
}

#[test]
fn a_run_of_like_commands_ends_where_a_key_lives_elsewhere() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["KEYSPACE CREATE one", "KEYSPACE CREATE many PARTITIONS 4"]);
    let prefixes = ["one:", "", "many:", "none:", "one:"];
    let keys: Vec<String> = (0..60).map(|n| format!("{}{n}", prefixes[n / 12])).collect();
    trio.run_all(0, ConnId(1), keys.iter().map(|key| ["SET", key, "v"].iter().collect()).collect());
    for key in keys {
        assert_eq!(trio.run(1, 1, &[&format!("GET {key}")]), "$1 v", "{key}");
    }
    trio.run(0, 1, &["ACL SETUSER a on >x ~one:1* +@all", "AUTH a x"]);
    assert!(
        trio.run(0, 1, &["GET one:1", "GET one:10", "GET one:2"]).starts_with("$1 v $1 v -NOPERM")
    );
}

/// Else the batch would be taken for one that only reads.
#[test]
fn a_run_of_reads_ends_at_a_write_of_the_same_shape() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["SET n 1"]);
    let replies = trio.run(0, 1, &["GET n", "GET n", "GET n", "INCR n", "GET n"]);
    assert_eq!(replies, "$1 1 $1 1 $1 1 :2 $1 2");
    assert_eq!(trio.run(1, 1, &["GET n"]), "$1 2");
}

/// The third node takes `k:h` and `k:z` for neighbours, and does not hear better.
fn with_a_missed_split() -> Trio {
    let create = "KEYSPACE CREATE k PARTITIONS 2 PARTITION BY range AT g";
    let mut trio = Trio::after(&[create, "SET k:a 1", "SET k:h 1", "SET k:z 1"]);
    trio.without_the_third(&["KEYSPACE SPLIT k AT m"]);
    trio.cut = Some(NodeId(3));
    trio.turns(2_000);
    trio.cut = None;
    trio.stop_the_catalog();
    trio
}

#[test]
fn what_is_under_way_follows_keys_that_have_changed_hands() {
    for (lines, expected) in [
        (&["DEL k:a k:h k:y k:z", "EXISTS k:a k:h k:z"][..], ":3 :0"),
        (&["MULTI", "INCR k:z", "PING", "EXEC", "GET k:z"], "*2 :2 +PONG $1 2"),
        (&["WATCH k:a k:z"], "+OK"),
    ] {
        let mut trio = with_a_missed_split();
        trio.commands(2, 1, lines);
        trio.turns(300);
        assert!(trio.nodes[2].0.core().gateway.waiting.contains(&ConnId(1)), "{lines:?}");
        trio.loses = |_| false;
        trio.turns(3_000);
        let said = trio.given(2, 1);
        assert!(said.ends_with(expected), "{lines:?}: {said}");
    }
}

#[test]
fn a_deletion_that_cannot_follow_its_keys_says_whether_it_has_begun() {
    let mut trio = with_a_missed_split();
    let said = trio.run(2, 1, &["DEL k:a k:z"]);
    assert!(said.starts_with("-UNKNOWN") && said.contains("catalog"), "{said}");
    let said = trio.run(2, 1, &["MULTI", "DEL k:z", "EXEC"]);
    assert!(said.contains("-CLUSTERDOWN"), "{said}");
    assert_eq!(trio.run(0, 1, &["EXISTS k:a", "EXISTS k:z"]), ":0 :1");
}
