//! Commands that go through all keys of a keyspace over quorums.

use super::*;

const CART: &str =
    "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 CONFLICT lww";

fn trio(more: &str) -> Trio {
    let mut trio = Trio::new();
    trio.turns(1_500);
    assert_eq!(trio.run(0, 1, &[&format!("{CART} {more}")]), "+OK");
    for n in 0..40 {
        assert_eq!(trio.run(n % 3, 1, &[&format!("SET cart:{n} {n}")]), "+OK");
    }
    trio
}

/// All that SCAN finds, some at a time, each step at the next node.
fn scanned(trio: &mut Trio, options: &str) -> Vec<String> {
    let (mut cursor, mut found) = (String::from("0"), Vec::new());
    for step in 0..500 {
        let said = trio.run(step % 3, 1, &[&format!("SCAN {cursor} MATCH cart:* {options}")]);
        let words: Vec<&str> = said.split(' ').collect();
        assert_eq!(words[0], "*2", "{said}");
        found.extend(words.iter().filter(|word| word.starts_with("cart:")).map(|it| (*it).into()));
        cursor = words[2].into();
        if cursor == "0" {
            found.sort_unstable();
            return found;
        }
    }
    panic!("it goes round for ever: {found:?}");
}

#[test]
fn all_keys_are_found_once_in_one_partition_and_in_many() {
    for more in ["", "PARTITIONS 5"] {
        let mut trio = trio(more);
        let mut all: Vec<String> = (0..40).map(|n| format!("cart:{n}")).collect();
        all.sort_unstable();
        assert_eq!(scanned(&mut trio, "COUNT 3"), all);
        assert_eq!(trio.run(0, 1, &["DEL cart:7 cart:8", "SELECT cart", "DBSIZE"]), ":2 +OK :38");
        let keys = trio.run(0, 1, &["KEYS cart:1?"]);
        assert!(keys.starts_with("*10 ") && keys.contains("cart:19"), "{keys}");
        assert!(trio.run(0, 1, &["RANDOMKEY"]).contains("cart:"));
        assert_eq!(scanned(&mut trio, "TYPE hash"), [""; 0]);
        assert_eq!(scanned(&mut trio, "COUNT 1000").len(), 38);
        // An owner that is cut off is not needed, and what it lacks is found all the same.
        trio.cut = Some(NodeId(3));
        assert_eq!(trio.run(0, 1, &["SET cart:new x", "DBSIZE"]), "+OK :39");
        trio.cut = None;
        assert_eq!(trio.run(2, 1, &["SELECT cart", "DBSIZE", "SELECT 0"]), "+OK :39 +OK");
        assert_eq!(trio.run(0, 1, &["FLUSHDB", "DBSIZE", "RANDOMKEY"]), "+OK :0 $-1");
        assert_eq!(trio.run(1, 1, &["SET cart:1 x", "SET a 1", "FLUSHALL"]), "+OK +OK +OK");
        assert_eq!(trio.run(2, 1, &["MGET a cart:1"]), "*2 $-1 $-1");
    }
}

#[test]
fn a_random_key_of_many_is_found_in_two_steps() {
    let mut cluster = leaders::Cluster::new(3, leaders::planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does(CART);
    (0..6_000).for_each(|n| cluster.run(0, &format!("SET cart:{n} 1")));
    cluster.run(0, "SELECT cart");
    let mut time_of = |line: &str| {
        let began = cluster.now();
        (cluster.says_at(0, line), cluster.now() - began)
    };
    let all = time_of("DBSIZE").1;
    let (keys, times): (Vec<String>, Vec<u64>) = (0..30).map(|_| time_of("RANDOMKEY")).unzip();
    assert!(times.iter().all(|it| it * 2 <= all), "{times:?} of {all} ms");
    let hash = |said: &String| stdx::Digest::of(said.rsplit(' ').next().unwrap().as_bytes());
    let quarters: alloc::collections::BTreeSet<u64> =
        keys.iter().map(|it| hash(it) >> 62).collect();
    assert_eq!(quarters.len(), 4, "{keys:?}");
}
