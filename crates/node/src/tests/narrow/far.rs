//! A snapshot to a node that is far away: as many chunks travel as its link and its disk take, and no more.

use super::*;
use stdx::Mutant;

/// In milliseconds.
const ROUND_TRIP: u64 = 100;
/// Each has one key, and takes 20 ms on a narrow link.
const CHUNKS: u64 = 200;
const DATA: u64 = CHUNKS * 4_000;

/// The third node has just come back, and needs a snapshot. Its sender does not see the link, as when the narrow part
/// is further on.
fn far_behind(bug: Planted, is_wide: bool) -> Cluster {
    let config =
        move |n| Config { chunk_bytes: 4_000, snapshot_bytes: 32 << 10, ..planted(bug)(n) };
    let mut cluster = Cluster::new(3, config);
    cluster.pass(3_000);
    cluster.run(0, "KEYSPACE CREATE k0");
    cluster.run(0, "KEYSPACE LEADER k0 TO 1");
    cluster.pass(3_000);
    cluster.leave_behind(1, CHUNKS);
    cluster.far = Some(ROUND_TRIP / 2);
    (cluster.link().is_untold, cluster.link().is_wide) = (true, is_wide);
    cluster
}

impl Cluster {
    fn until_sent(&mut self, bytes: u64) {
        while self.link().bulk < bytes {
            assert!(self.now() < 60_000, "it is not sent");
            self.pass(1);
        }
    }
}

#[test]
fn many_chunks_travel_in_one_round_trip() {
    for (bug, expected) in [(Planted::NONE, 0..20), (Planted::one(Mutant::StopAndWait), 100..300)] {
        let mut cluster = far_behind(bug, true);
        cluster.until_sent(1);
        let trips = cluster.catch_up() / ROUND_TRIP;
        assert!(expected.contains(&trips), "{trips} round trips");
        assert!(cluster.link().bulk < DATA * 21 / 20, "copies");
        assert_eq!(cluster.snapshots_received(), 1);
    }
}

#[test]
fn a_narrow_link_is_kept_busy_and_its_queue_short() {
    for bug in [Planted::NONE, Planted::one(Mutant::WindowIgnoresDelay)] {
        let mut cluster = far_behind(bug, false);
        cluster.until_sent(1);
        let took = cluster.catch_up();
        let waited = cluster.link().longest / RATE;
        assert!(took < DATA / RATE * 5 / 4, "{took} ms");
        assert_eq!(waited < ROUND_TRIP, bug == Planted::NONE, "{waited} ms in line");
    }
}

/// One chunk is lost, and those behind it arrive.
#[test]
fn a_gap_costs_the_chunks_that_were_on_their_way() {
    for bug in [Planted::NONE, Planted::one(Mutant::GapStartsOver)] {
        let mut cluster = far_behind(bug, false);
        cluster.until_sent(DATA / 2);
        cluster.cut = vec![(NodeId(1), NodeId(3))];
        cluster.pass(25);
        cluster.cut.clear();
        cluster.catch_up();
        let sent = cluster.link().bulk;
        assert!(sent > DATA + 3 * 4_000, "nothing was lost");
        assert_eq!(sent < DATA * 6 / 5, bug == Planted::NONE, "{sent} bytes");
    }
}

/// It goes on from its log, or starts over if it has acknowledged more than that has.
#[test]
fn a_follower_that_is_started_again_gets_the_rest() {
    let goes_on = |after: &u64| {
        let mut cluster = far_behind(Planted::NONE, true);
        cluster.until_sent(DATA / 2);
        cluster.pass(*after);
        cluster.crash(2);
        cluster.start(2);
        cluster.catch_up();
        assert_eq!(cluster.snapshots_received(), 1);
        cluster.link().bulk < DATA * 6 / 5
    };
    let went_on = (0..ROUND_TRIP).step_by(10).filter(goes_on).count();
    assert!(went_on >= 8, "{went_on} of 10");
}
