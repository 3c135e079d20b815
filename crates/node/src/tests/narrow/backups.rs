//! Backups and rebuilds through a node that is far from the leader: a chunk a round trip, as large as the link allows.

use super::super::backup::{blob, count, fields, reply};
use super::*;
use stdx::Mutant;

/// In milliseconds.
const ROUND_TRIP: u64 = 100;
/// Each has 4,000 bytes, which take 20 ms on a narrow link.
const KEYS: u64 = 200;

fn far_apart(bug: Planted, table: &str, is_wide: bool) -> Cluster {
    // On the narrow link the largest chunk takes longer than an election timeout.
    let chunk_bytes = if is_wide { 4_000 } else { 8_000 };
    let mut cluster = Cluster::new(3, move |n| Config { chunk_bytes, ..planted(bug)(n) });
    cluster.pass(3_000);
    cluster.does(&format!("KEYSPACE CREATE k0 TABLE {table}"));
    cluster.does("KEYSPACE LEADER k0 TO 1");
    cluster.fill_each(1, KEYS);
    cluster.far = Some(ROUND_TRIP / 2);
    cluster.pass(5_000);
    (cluster.link().is_untold, cluster.link().is_wide) = (true, is_wide);
    cluster
}

impl Cluster {
    /// Backs up through node `n`: in how many round trips, and in how many chunks.
    fn backs_up(&mut self, n: usize) -> (u64, u64) {
        self.run(n, "HELLO 3");
        let mut said = |line: &str| loop {
            self.run(n, line);
            if !self.last.starts_with(b"-TRYAGAIN") {
                return (fields(reply(&self.last)).expect(line), self.now());
            }
        };
        let (_, began) = said("ATOLL BACKUP BEGIN k0");
        let mut keys = 0;
        for seq in 1.. {
            let (part, now) = said(&format!("ATOLL BACKUP CHUNK {seq}"));
            keys += crate::keys_in(&blob(&part)).expect("a chunk");
            if count(&part, "last") == 1 {
                assert_eq!(keys, KEYS);
                return ((now - began) / ROUND_TRIP, seq);
            }
        }
        unreachable!("it has ended")
    }
}

#[test]
fn at_the_leader_no_chunk_waits_for_a_follower() {
    let took = |bug| far_apart(bug, "memory", true).backs_up(0);
    let (trips, chunks) = took(Planted::NONE);
    assert!(trips < 3 && chunks > KEYS / 2, "{trips} round trips, {chunks} chunks");
    assert!(took(Planted::one(Mutant::ConfirmEachChunk)).0 > 20);
}

/// They would keep the node from its heartbeats.
#[test]
fn a_pipeline_of_chunks_is_not_served_in_one_turn() {
    let mut cluster = Cluster::led_by_first(1, "memory", 8 << 20);
    cluster.fill_each(1, 1_000);
    cluster.run(0, "ATOLL BACKUP BEGIN k0");
    let lines: Vec<_> = (1..=150).map(|seq| format!("ATOLL BACKUP CHUNK {seq}")).collect();
    cluster.ask_all(0, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    let given = [1, 10].map(|turns| {
        cluster.pass(turns);
        cluster.core(0).groups[&(DEFAULT_GROUP + 1)].view.as_ref().expect("frozen").bytes
    });
    assert!(given[0] < 1_200_000 && given[1] > 2_400_000, "{given:?}");
}

#[test]
fn chunks_grow_for_a_far_asker() {
    for (table, most) in [("memory", 40), ("disk", 80)] {
        let took = |bug| far_apart(bug, table, true).backs_up(2).0;
        let trips = [Planted::NONE, Planted::one(Mutant::FixedPieces)].map(took);
        assert!(trips[0] < most && trips[1] > 2 * most, "{table}: {trips:?} round trips");
    }
}

#[test]
fn they_do_not_hold_heartbeats_up_on_a_narrow_link() {
    for bug in [Planted::NONE, Planted::one(Mutant::WindowIgnoresDelay)] {
        let mut cluster = far_apart(bug, "memory", false);
        cluster.backs_up(2);
        let waited = cluster.link().longest / RATE;
        assert_eq!(waited < 200, bug == Planted::NONE, "{waited} ms in line");
        // A chunk that is late is asked for again.
        let sent = cluster.link().bulk;
        assert_eq!(sent < KEYS * 4_000 * 21 / 20, bug == Planted::NONE, "{sent} bytes");
    }
}

#[test]
fn so_it_is_with_a_rebuild() {
    let took = |bug| {
        let mut cluster = far_apart(bug, "memory", true);
        cluster.run(2, "ATOLL REBUILD k0");
        let began = cluster.now();
        while cluster.core(2).groups[&(DEFAULT_GROUP + 1)].is_quarantined() {
            assert!(cluster.now() - began < 60_000, "it does not end");
            cluster.pass(10);
        }
        (cluster.now() - began) / ROUND_TRIP
    };
    let trips = [Planted::NONE, Planted::one(Mutant::FixedPieces)].map(took);
    assert!(trips[0] < 40 && trips[1] > 80, "{trips:?} round trips");
}
