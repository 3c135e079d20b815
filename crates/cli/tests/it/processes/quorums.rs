//! A keyspace over quorums on real processes: what it acknowledged is there after `kill -9` of every node, and a node
//! on its own serves what it was allowed to.

use crate::cluster::{Cluster, PATIENCE};
use crate::resp::Client;
use std::time::Instant;
use wire::resp::Reply;

const CREATE: &str = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2";

#[test]
fn what_quorums_acknowledged_survives_every_kill() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.client(1).text(CREATE), "OK");
    for node in 1..=3 {
        let mut client = cluster.client(node);
        // Declared a moment ago: it says so until it is served there.
        while client.text("EXISTS cart:0") != "0" {}
    }
    let mut acknowledged = Vec::new();
    for round in 0..6 {
        let victim = round % 3 + 1;
        cluster.kill(victim);
        let alive = victim % 3 + 1;
        let mut client = cluster.client(alive);
        for number in round * 100..round * 100 + 100 {
            if client.text(&format!("SET cart:{number} {number}")) == "OK" {
                acknowledged.push(number);
            }
        }
        assert_eq!(client.text(&format!("DEL cart:{}", round * 100)), "1");
        acknowledged.retain(|number| *number != round * 100);
        cluster.launch(victim);
        cluster.wait_ready(victim);
    }
    assert!(acknowledged.len() > 500, "one replica less is no reason to refuse");
    // All at once, and one comes back alone: it has what two of three have acknowledged, or gets it from the others.
    (1..=3).for_each(|node| cluster.kill(node));
    cluster.launch(2);
    let until = Instant::now() + PATIENCE;
    let mut client = loop {
        // It is not ready without a majority, and says nothing of when it listens.
        if let Ok(client) = Client::connect(cluster.client_address(2)) {
            break client;
        }
        assert!(Instant::now() < until, "it does not listen");
        cluster.process(2).err.wait();
    };
    let here = client.text("ATOLL WITH R=1 GET cart:599");
    assert!(here == "599" || here == "(nil)", "{here}");
    assert_eq!(client.text("ATOLL WITH W=1 SET cart:alone 1"), "OK");
    [1, 3].into_iter().for_each(|node| cluster.launch(node));
    (1..=3).for_each(|node| cluster.wait_ready(node));
    for node in 1..=3 {
        let mut client = cluster.client(node);
        for number in &acknowledged {
            assert_eq!(
                client.text(&format!("GET cart:{number}")),
                number.to_string(),
                "at node {node}"
            );
        }
        assert_eq!(client.ask("GET cart:100"), Reply::Null, "it has risen from the dead");
        // Anti-entropy brings everything everywhere.
        while client.text("ATOLL WITH R=1 MGET cart:alone cart:1 cart:599") != "1 1 599" {
            assert!(Instant::now() < until, "node {node} never hears of everything");
        }
    }
}
