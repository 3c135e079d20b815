//! Many groups: what they cost when they are declared and when they are idle, and what is kept to count them.

use super::leaders::Cluster;
use super::*;
use crate::catalog::MAX_PARTITIONS;

fn plain(n: u64) -> Config {
    Config { misses: (0, 1), snapshot_bytes: 1 << 20, ..config(n) }
}

#[test]
fn declaring_a_keyspace_costs_nothing_in_those_there_are() {
    let mut cluster = Cluster::new(3, plain);
    cluster.pass(2_000);
    for i in 0..40 {
        cluster.run(0, &format!("KEYSPACE CREATE k{i}"));
    }
    cluster.pass(5_000);
    let last = |cluster: &Cluster| -> Vec<u64> {
        let groups = cluster.core(0).groups().filter(|(id, _)| *id > crate::DEFAULT_GROUP);
        groups.map(|(_, group)| group.raft.last_index()).collect()
    };
    let (before, began) = (last(&cluster), cluster.now());
    assert_eq!(before.len(), 40);
    cluster.run(0, "KEYSPACE CREATE another");
    assert!(cluster.now() - began < 100, "it took {} ms", cluster.now() - began);
    assert_eq!(last(&cluster)[..40], before, "no entry in groups that hold no other's keys");
    assert!((0..3).all(|n| cluster.core(n).catalog().iter().count() == 42));
}

/// Keys with the prefix of nobody are at home where they were selected, until somebody declares the prefix.
#[test]
fn a_selected_keyspace_that_holds_others_keys_is_fenced() {
    let mut trio = Trio::new();
    let create = |name: &str| format!("KEYSPACE CREATE {name}");
    assert_eq!(trio.run(0, 1, &[&create("shop"), &create("idle")]), "+OK +OK");
    // A read alone makes the catalog know; so does a transaction, and a watch.
    assert_eq!(trio.run(0, 1, &["SELECT shop", "SET user:1 x", "GET user:1"]), "+OK +OK $1 x");
    assert_eq!(trio.run(1, 1, &["GET user:1", "SELECT shop", "GET user:1"]), "$-1 +OK $1 x");
    let exec = ["SELECT idle", "MULTI", "SET cart:1 y", "EXEC", "MGET cart:1 a"];
    assert_eq!(trio.run(1, 2, &exec), "+OK +OK +QUEUED *1 +OK *2 $1 y $-1");
    for (name, holder) in [("user", "shop"), ("cart", "idle")] {
        let refused = trio.run(2, 1, &[&create(name)]);
        assert!(refused.contains(&format!("1 keys of keyspace {holder}")), "{refused}");
    }
    assert_eq!(trio.run(2, 1, &["SELECT shop", "WATCH late:1", "UNWATCH"]), "+OK +OK +OK");
    assert_eq!(trio.run(0, 2, &["SELECT shop", "DEL user:1"]), "+OK :1");
    assert_eq!(trio.run(2, 2, &[&create("user")]), "+OK");
    trio.turns(100); // The others hear of it.
    // Now they have a home of their own, from wherever they are asked for.
    assert_eq!(trio.run(0, 2, &["SET user:1 z", "DBSIZE"]), "+OK :0");
    assert_eq!(trio.run(1, 2, &["SELECT 0", "GET user:1"]), "+OK $1 z");
}

#[test]
fn there_is_a_limit_and_it_is_told() {
    let contract = Contract::standard(1);
    let mut catalog = crate::Catalog::founding(&[NodeId(1)], &contract);
    let create = |i: u64| crate::catalog::Change::CreatePure {
        name: format!("k{i}"),
        contract: contract.clone(),
    };
    for i in 1..MAX_PARTITIONS {
        assert!(matches!(catalog.change(create(i)), crate::catalog::Changed::Announced(_)));
    }
    assert_eq!(catalog.change(create(0)), crate::catalog::Changed::Full);
    catalog.check();
    let bytes = wire::encode(&catalog).len() as u64;
    assert!(bytes < 2 * catalog.bytes() && catalog.bytes() < 3 * bytes, "{bytes} bytes");
}

/// How many messages a write costs where each of so many groups gets one in 800 ms.
fn messages_a_write(groups: u64) -> (usize, Cluster) {
    let mut cluster = Cluster::new(3, plain);
    (0..groups).for_each(|i| cluster.run(0, &format!("KEYSPACE CREATE k{i}")));
    cluster.pass(10_000);
    for _ in 0..5 {
        cluster.messages = 0;
        for i in 0..groups {
            cluster.ask(0, &format!("INCR k{i}:a"));
            cluster.pass(800 / groups);
        }
    }
    (cluster.messages / usize::try_from(groups).unwrap(), cluster)
}

#[test]
fn on_crowded_nodes_a_write_costs_two_rounds_and_a_lost_leader_is_still_missed() {
    let (few, _) = messages_a_write(4);
    assert!(few > 30, "{few} messages a write: heartbeats go on where there is room for them");
    let (many, mut cluster) = messages_a_write(200);
    assert!(many <= 8, "{many} messages a write");
    cluster.crash(2);
    cluster.pass(2_000);
    assert_eq!(cluster.leaders().len(), 202, "a group is led by nobody");
    cluster.heard[1].clear();
    (0..200).for_each(|i| cluster.run(1, &format!("GET k{i}:a")));
    assert_eq!(cluster.heard[1], "$1\r\n5\r\n".repeat(200));
}

#[test]
fn a_keyspace_is_declared_at_any_node_without_waiting_for_a_heartbeat() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["KEYSPACE CREATE first"]);
    let took = [0, 1, 2].map(|n| {
        trio.turns(100);
        let before = trio.now;
        assert_eq!(trio.run(n, 1, &[&format!("KEYSPACE CREATE k{n}")]), "+OK");
        (trio.now - before) / 1_000_000
    });
    // A message takes a millisecond: one to the catalog's leader, and one back.
    let quickest = took.iter().min().unwrap();
    assert!(took.iter().all(|took| *took <= quickest + 2), "{took:?} ms");
}

/// Each write is moved a dozen times on each node in one of these. A variant that is large and rare belongs in a box.
#[test]
fn what_each_write_is_moved_in_stays_small() {
    let sizes = [size_of::<raft::Entry>(), size_of::<raft::Message>(), size_of::<Packet>()];
    assert!(sizes[0] <= 40 && sizes[1] <= 72 && sizes[2] <= 200, "{sizes:?} bytes");
}
