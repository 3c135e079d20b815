//! How silent peers are judged: suspicion rises with silence, and nobody waits longer for a new leader because of it.

use super::leaders::Cluster;
use super::*;
use crate::{DEFAULT_GROUP, Detector};

fn cluster(detector: Detector) -> Cluster {
    let mut cluster = Cluster::new(3, move |n| Config { detector, misses: (0, 1), ..config(n) });
    cluster.run(0, "SET a 1");
    cluster.pass(5_000);
    cluster
}

/// How suspect node `n` finds the others.
fn suspicion(cluster: &Cluster, n: usize) -> Vec<(usize, f64)> {
    let peers = cluster.core(n).status(cluster.time()).peers;
    peers.iter().map(|peer| (peer.node.0 as usize - 1, peer.suspicion)).collect()
}

#[test]
fn who_is_silent_becomes_suspect() {
    for (detector, given_up) in [(Detector::Phi, 8.0), (Detector::Heartbeat, 1.0)] {
        let mut cluster = cluster(detector);
        // Groups are quiet by now: packets come at intervals, or hardly ever.
        for _ in 0..300 {
            cluster.pass(10);
            for (n, peer, level) in (0..3).flat_map(|n| {
                suspicion(&cluster, n).into_iter().map(move |(peer, level)| (n, peer, level))
            }) {
                assert!(level < given_up / 2.0, "{detector:?}: {n} suspects {peer}: {level}");
            }
        }
        let gone = cluster.leaders()[&DEFAULT_GROUP];
        cluster.crash(gone);
        cluster.pass(6_000);
        for n in (0..3).filter(|n| *n != gone) {
            for (peer, level) in suspicion(&cluster, n) {
                assert_eq!(peer == gone, level >= given_up, "{detector:?}: {n}, {peer}: {level}");
            }
        }
    }
}

/// How long `default`, quiet, is led by nobody after its leader's node has crashed: the mean of some crashes.
fn without_leader(detector: Detector) -> u64 {
    const TIMES: u64 = 12;
    let mut cluster = cluster(detector);
    let mut waited = 0;
    for time in 0..TIMES {
        let leader = cluster.leaders()[&DEFAULT_GROUP];
        cluster.crash(leader);
        while !cluster.leaders().contains_key(&DEFAULT_GROUP) {
            cluster.pass(1);
            waited += 1;
        }
        cluster.start(leader);
        cluster.pass(5_000 + 7 * time);
    }
    waited / TIMES
}

#[test]
fn phi_slows_no_election() {
    let (fixed, phi) = (without_leader(Detector::Heartbeat), without_leader(Detector::Phi));
    assert!(
        phi <= fixed + 20,
        "without a leader for {phi} ms, with a fixed timeout for {fixed} ms"
    );
}

/// Messages of consensus in one second, after all has had time to settle.
fn chatter(cluster: &mut Cluster) -> usize {
    cluster.pass(10_000);
    let before = cluster.messages;
    cluster.pass(1_000);
    cluster.messages - before
}

/// Twelve keyspaces at rest, led by all three nodes.
fn resting() -> Cluster {
    let mut cluster = cluster(Detector::Swim);
    (0..12).for_each(|n| cluster.run(0, &format!("KEYSPACE CREATE k{n}")));
    assert_eq!(chatter(&mut cluster), 0);
    cluster
}

fn write_to_all(cluster: &mut Cluster, n: usize) {
    (0..12).for_each(|k| cluster.run(n, &format!("SET k{k}:a 1")));
}

#[test]
fn a_node_that_is_down_keeps_no_group_awake_and_catches_up_when_it_is_back() {
    let mut cluster = resting();
    cluster.crash(2);
    write_to_all(&mut cluster, 0);
    assert_eq!(chatter(&mut cluster), 0, "one is down");
    cluster.crash(1);
    cluster.start(1);
    assert_eq!(chatter(&mut cluster), 0, "another has never heard it in its life");
    cluster.start(2);
    assert_eq!(chatter(&mut cluster), 0, "it is back");
    let commits = |n| {
        let groups = cluster.core(n).groups();
        groups.map(|(id, group)| (id, group.raft.commit_index())).collect::<Vec<_>>()
    };
    assert_eq!(commits(2), commits(0));
    assert_eq!(cluster.leaders().len(), 14, "with the catalog and `default`");
}

#[test]
fn a_quiet_leader_that_loses_its_majority_steps_down() {
    let mut cluster = resting();
    cluster.crash(2);
    assert_eq!(chatter(&mut cluster), 0);
    assert!(cluster.leaders().values().any(|n| *n == 0));
    cluster.crash(1);
    cluster.pass(10_000);
    assert_eq!(cluster.leaders().len(), 0, "{:?}", cluster.leaders());
}

/// If it were left out, it would miss its leader, and the quiet third would vote for it.
#[test]
fn no_group_rests_without_a_node_that_only_its_leader_cannot_hear() {
    let mut cluster = resting();
    cluster.cut = vec![(NodeId(3), NodeId(1))];
    cluster.pass(10_000);
    write_to_all(&mut cluster, 1);
    let led = |cluster: &Cluster| cluster.leaders().into_values().filter(|n| *n == 0).count();
    let before = led(&cluster);
    cluster.pass(10_000);
    assert!(before > 0 && led(&cluster) >= before, "{before}, then {}", led(&cluster));
}
