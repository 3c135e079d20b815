//! Where requests of etcd clients are served, and for whom.

use super::*;
use data::etcd::message::{PutRequest, RangeRequest, Request as Kv};

/// Without the misses by which other tests stand in for a disk.
fn in_memory() -> Trio {
    Trio::with(256 << 10, |n| Config { misses: (0, 1), ..config(n) })
}

/// What a connection of node 2 hears of a put, and of a read of it.
fn said(trio: &mut Trio, conn: u64) -> [String; 2] {
    let put = Kv::Put(PutRequest { key: "k".into(), value: "value".into(), ..Default::default() });
    let get = Kv::Range(RangeRequest { key: "k".into(), ..Default::default() });
    [put, get].map(|it| trio.run_all(1, ConnId(conn), vec![data::etcd::command(it).unwrap()]))
}

#[test]
fn only_one_log_over_a_table_in_memory_serves_them() {
    let quorums = "etcd CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2";
    let refusing = ["etcd PARTITIONS 2", "etcd PARTITION BY range", "etcd TABLE disk", quorums];
    for declared in ["etcd"].into_iter().chain(refusing) {
        let mut trio = in_memory();
        assert_eq!(trio.run(1, 1, &[&format!("KEYSPACE CREATE {declared}")]), "+OK");
        let said = said(&mut trio, 1);
        if refusing.contains(&declared) {
            assert!(said.iter().all(|it| it.contains("cannot serve etcd clients")), "{said:?}");
        } else {
            assert!(said[1].contains("value"), "{said:?}");
            assert_eq!(trio.run(2, 1, &["GET etcd:k"]), "$5 value");
            assert!(trio.run(2, 1, &["KEYSPACE SPLIT etcd AT m"]).contains("is not split"));
        }
    }
}

#[test]
fn they_take_the_right_to_all_their_keys() {
    let mut trio = in_memory();
    assert!(said(&mut trio, 1)[0].ends_with(data::etcd::UNDECLARED));
    trio.run(1, 1, &["KEYSPACE CREATE etcd"]);
    for (keys, allowed) in
        [("~etcd:", [false, false]), ("%R~etcd:*", [false, true]), ("~etcd:*", [true, true])]
    {
        trio.run(1, 1, &[&format!("ACL SETUSER a on >x resetkeys {keys} +@all")]);
        assert_eq!(trio.run(1, 2, &["AUTH a x"]), "+OK");
        assert_eq!(said(&mut trio, 2).map(|it| !it.starts_with("-NOPERM")), allowed, "{keys}");
    }
}

#[test]
fn a_read_declares_nothing_and_misses_no_declaration() {
    let mut trio = in_memory();
    assert!(said(&mut trio, 1)[1].starts_with('$'));
    assert_eq!(trio.run(0, 1, &["KEYSPACE LIST"]), "*1 $7 default");
    trio.cut = Some(NodeId(2));
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE etcd", "SET etcd:k value"]), "+OK +OK");
    assert!(said(&mut trio, 1)[1].starts_with("-CLUSTERDOWN"));
}
