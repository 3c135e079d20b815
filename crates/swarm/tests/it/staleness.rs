//! The probability of a stale read that a keyspace reports, compared with how many reads are stale.

use super::quorums::Cluster;
use sim::WorldConfig;
use stdx::{Duration, NodeId, Prng};

/// Milliseconds after the acknowledgement, among those that are reported.
const MOMENTS: [u64; 4] = [0, 5, 10, 20];

#[test]
fn reads_are_as_stale_as_reported() {
    let mut config = WorldConfig::default();
    config.net.delay.min = Duration::from_millis(1);
    config.net.delay.max = Duration::from_millis(20);
    let (mut cluster, mut prng) = (Cluster::sloppy(config), Prng::new(1));
    let create = "KEYSPACE CREATE k CONSISTENCY eventual REPLICATION quorum N=3 R=1 W=1 PARTIAL CONFLICT lww";
    assert_eq!(cluster.ask(NodeId(1), create), "+OK");
    cluster.pass(Duration::from_secs(1));
    // The group of `k` came last. Its owners answer from what they have themselves.
    let core = |cluster: &Cluster, node| {
        let node = cluster.world.core(node).expect("nobody crashes");
        node.quorums().last().map(|(_, core)| core.clone()).expect("one on every node")
    };
    let owners: Vec<NodeId> =
        cluster.world.ids().filter(|node| core(&cluster, *node).is_owner()).collect();
    assert_eq!(owners.len(), 3);
    let mut stale = [(0u32, 0u32); MOMENTS.len()];
    for number in 0..4800 {
        let (writer, reader) = (*prng.pick(&owners), *prng.pick(&owners));
        let moment = number % MOMENTS.len();
        assert_eq!(cluster.ask(writer, &format!("SET k:{number} x")), "+OK");
        cluster.pass(Duration::from_millis(MOMENTS[moment]));
        let missed = cluster.ask(reader, &format!("GET k:{number}")) != "$1 x";
        stale[moment] = (stale[moment].0 + u32::from(missed), stale[moment].1 + 1);
    }
    let reports: Vec<_> = owners.iter().map(|node| core(&cluster, *node).misses(1)).collect();
    let writes: u64 = reports.iter().map(|(_, writes)| writes).sum();
    assert!(writes > 1_000, "{writes} writes were counted");
    for ((missed, of), millis) in stale.into_iter().zip(MOMENTS) {
        let at = |report: &(Vec<(Duration, f64)>, u64)| {
            let found = report.0.iter().find(|(after, _)| after.as_millis() == u128::from(millis));
            found.expect("it is reported").1 * report.1 as f64
        };
        let reported = reports.iter().map(at).sum::<f64>() / writes as f64;
        let seen = f64::from(missed) / f64::from(of);
        println!(
            "{millis} ms after a write: {:.1}% reported, {:.1}% seen",
            reported * 100.0,
            seen * 100.0
        );
        assert!((reported - seen).abs() < 0.1, "{reported} and {seen} differ");
    }
}
