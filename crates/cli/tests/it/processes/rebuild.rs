//! A replica is rebuilt at an operator's word, while its keyspace is written.

use crate::cluster::Cluster;

#[test]
fn a_rebuilt_replica_has_all_and_keeps_it_over_a_restart() {
    let mut cluster = Cluster::start("");
    let (mut client, value) = (cluster.client(1), "v".repeat(10_000));
    (0..200).for_each(|n| assert_eq!(client.text(&format!("SET key{n} {value}")), "OK"));
    assert!(client.text("ATOLL REBUILD nothing").contains("no such keyspace"));
    let node = cluster.leader() % 3 + 1;
    assert_eq!(cluster.client(node).text("ATOLL REBUILD default"), "OK");
    let mut count = 0;
    while !cluster.process(node).err.lines().iter().any(|line| line.contains("is rebuilt")) {
        count += 1;
        assert_eq!(client.text("INCR count"), count.to_string());
        assert!(count < 1_000_000, "{}", cluster.last_words());
    }
    let count = client.text("INCR count");
    for _ in 0..2 {
        let mut own = cluster.client(node);
        assert_eq!(own.text("READONLY"), "OK");
        assert_eq!(own.text("GET count"), count);
        (0..200).for_each(|n| assert_eq!(own.text(&format!("GET key{n}")), value));
        cluster.kill(node);
        cluster.launch(node);
        cluster.wait_ready(node);
    }
}
