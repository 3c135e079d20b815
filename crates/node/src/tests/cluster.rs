//! What clients of a Redis cluster are told.

use super::*;

pub(super) fn with_slots(node: u64) -> Config {
    let clients = crate::ClientsConfig { cluster_mode: true, ..Default::default() };
    Config { clients, ..config(node) }
}

#[test]
fn every_node_serves_all_slots_to_those_who_ask_for_slots() {
    let mut trio = Trio::with(1 << 20, with_slots);
    trio.run(0, 1, &["SET a 1"]);
    trio.turns(100);
    let slots = trio.run(1, 1, &["CLUSTER SLOTS"]);
    assert!(slots.starts_with("*1 *5 :0 :16383 *4 $9 127.0.0.1 :7001 $40 "), "{slots}");
    assert_eq!([0, 2].map(|at| trio.run(at, 1, &["CLUSTER SLOTS"])), [&*slots; 2]);
    assert!(slots.contains(":7002 $40 ") && slots.contains(":7003 $40 "), "{slots}");
    // Known answers of Redis.
    let keys = ["foo", "{user1000}.following", "foo{}{bar}", ""];
    let keys = keys.map(|key| format!("CLUSTER KEYSLOT {key}"));
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    assert_eq!(trio.run(1, 1, &keys), ":12182 :3443 :8363 :0");
    let id = trio.run(0, 1, &["CLUSTER MYID"]);
    let nodes = trio.run(1, 1, &["CLUSTER NODES"]);
    assert!(
        nodes.contains(":7002@0 myself,slave ") && nodes.matches(&id[4..]).count() == 3,
        "{nodes}"
    );
    assert!(trio.run(1, 1, &["CLUSTER INFO"]).contains("cluster_known_nodes:3"));
    assert!(trio.run(1, 1, &["INFO cluster", "INFO server"]).contains("cluster_enabled:1"));
    assert!(trio.run(1, 1, &["CLUSTER FAILOVER"]).starts_with("-ERR unknown subcommand"));
    // A node that is gone is no place to go to.
    trio.cut = Some(NodeId(1));
    trio.turns(4_000);
    let slots = trio.run(2, 1, &["CLUSTER SLOTS"]);
    assert!(slots.starts_with("*1 *4 :0 :16383 *4 $9 127.0.0.1 :7002 "), "{slots}");
    for line in ["CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES"] {
        assert!(trio.run(0, 1, &[line]).starts_with("-CLUSTERDOWN this node hears no"), "{line}");
    }
    assert!(trio.run(0, 1, &["CLUSTER INFO"]).contains("cluster_state:fail"));
}

#[test]
fn others_see_no_cluster() {
    let mut trio = Trio::new();
    assert_eq!(
        trio.run(0, 1, &["CLUSTER SLOTS"]),
        "-ERR This instance has cluster support disabled"
    );
    assert!(trio.run(0, 1, &["HELLO 2"]).contains("$10 standalone"));
}
