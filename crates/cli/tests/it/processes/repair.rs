//! A byte changes in a node's log. If a start finds it, the node gets a new replica; before that it needs nobody.

use crate::cluster::{Cluster, Process, page};
use std::fs::File;
use std::os::unix::fs::FileExt;

fn rot(cluster: &Cluster, node: usize) {
    let log = File::options().read(true).write(true).open(cluster.folder(node).join("wal-000001"));
    let (log, mut head) = (log.expect("its first segment"), vec![0; 1 << 20]);
    log.read_exact_at(&mut head, 0).expect("a segment is longer");
    let at = head.windows(6).position(|it| it == b"rotten").expect("it was acknowledged");
    log.write_all_at(b"g", at as u64).expect("a file of our own");
}

#[test]
fn a_damaged_replica_is_replaced() {
    let mut cluster = Cluster::start("");
    let node = cluster.leader() % 3 + 1;
    // Without the third node each write waits for this one, and has a batch to itself.
    let third = node % 3 + 1;
    cluster.kill(third);
    let mut client = cluster.client(node);
    for line in ["KEYSPACE CREATE a", "SET a:1 before", "SET a:2 rotten", "SET a:3 after"] {
        assert_eq!(client.text(line), "OK");
    }
    cluster.kill(node);
    rot(&cluster, node);
    cluster.launch(third);
    cluster.launch(node);
    cluster.wait_ready(node);
    let (mut own, mut count) = (cluster.client(node), 0);
    while !own.text("KEYSPACE SHOW a").contains("1 2 3 -> 1 2 3: done") {
        count += 1;
        assert_eq!(own.text("INCR a:count"), count.to_string());
        assert!(count < 1_000_000, "{}", cluster.last_words());
    }
    assert_eq!(own.text("READONLY"), "OK");
    assert_eq!(own.text("GET a:2"), "rotten");
}

#[test]
fn logs_that_rot_while_they_are_used_are_written_anew() {
    let mut cluster = Cluster::start("scrub = \"100ms\"");
    // So the only two copies of the write are damaged.
    let third = cluster.leader() % 3 + 1;
    cluster.kill(third);
    let nodes = cluster.running();
    for line in ["SET k rotten", "SET l after"] {
        assert_eq!(cluster.client(nodes[0]).text(line), "OK");
    }
    nodes.iter().for_each(|node| rot(&cluster, *node));
    for node in nodes {
        cluster.wait_until(node, has_mended_a_flaw);
        assert!(!cluster.folder(node).join("wal-000001").exists());
        cluster.kill(node);
    }
    (1..=3).for_each(|node| cluster.launch(node));
    cluster.wait_ready(third);
    assert_eq!(cluster.client(third).text("GET k"), "rotten");
}

#[test]
fn logs_that_are_removed_while_they_are_used_are_written_anew() {
    let mut cluster = Cluster::start("snapshot-bytes = \"128MiB\"");
    assert_eq!(cluster.client(1).text("SET k kept"), "OK");
    for node in 1..=3 {
        for slot in 1..=6 {
            std::fs::remove_file(cluster.folder(node).join(format!("wal-{slot:06}")))
                .expect("ours");
        }
    }
    (1..=3).for_each(|node| cluster.wait_until(node, has_mended_a_flaw));
    (1..=3).for_each(|node| cluster.kill(node));
    (1..=3).for_each(|node| cluster.launch(node));
    cluster.wait_ready(1);
    assert_eq!(cluster.client(1).text("GET k"), "kept");
}

fn has_mended_a_flaw(http: std::net::SocketAddr) -> bool {
    let lines = ["atoll_log_flaws_total 1", "atoll_log_flawed 0"];
    page(http, "/metrics").is_some_and(|it| lines.iter().all(|line| it.contains(line)))
}

#[test]
fn the_first_node_founds_no_second_cluster_when_its_folder_is_lost() {
    let mut cluster = Cluster::start("");
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.folder(1)).expect("ours");
    let text = cluster.config(1);
    let alone =
        cluster.write_config("alone.toml", text.split_once("[[join]]").expect("a founder").0);
    let refused = |verb: &[&str]| {
        Process::start(&[verb, &["--config", alone.to_str().expect("a path")]].concat())
            .err_to_the_end()
    };
    assert!(refused(&["node", "bootstrap"]).contains("of this cluster asks for this one"));
    cluster.terminate();
    assert!(refused(&["serve"]).contains("holds no log. A new cluster begins by"));
}

#[test]
fn disks_with_less_than_their_reserve_serve_reads_and_flushes() {
    let cluster = Cluster::start("disk-reserve = \"1000000000GiB\"");
    let mut client = cluster.client(1);
    assert!((0..100_000).any(|_| client.text("SET k v").contains("OOM disk space is short")));
    assert!(client.text("INFO atoll").contains("disk_shortage:2"));
    assert_eq!(client.text("FLUSHDB"), "OK");
    assert_eq!(client.text("DBSIZE"), "0");
}
