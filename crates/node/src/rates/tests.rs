use super::*;

/// Moments in microseconds: of a peer whose clock runs `faster` parts of a million faster than the one here, and is an
/// hour ahead. The first word was under way for `there`, the answer for `back`.
fn exchange(at: u64, (there, back): (u64, u64), faster: i64) -> Exchange {
    let here = |micros: u64| Instant(micros * 1_000);
    let theirs = |micros: u64| {
        let gone = i128::from(micros) * 1_000 * (MILLION + i128::from(faster)) / MILLION;
        Instant(3_600_000_000_000 + u64::try_from(gone).unwrap())
    };
    let (heard, said) = (at + there, at + there + 700_000);
    let (asked, came) = (here(at), here(said + back));
    Exchange { asked, heard: theirs(heard), said: theirs(said), came }
}

#[test]
fn what_is_said_of_a_rate_is_certain() {
    let mut prng = stdx::Prng::new(1);
    for _ in 0..10_000 {
        let faster = i64::try_from(prng.below(20_000)).unwrap() - 10_000;
        let mut way = || (prng.below(30_000), prng.below(30_000));
        let (first, second) =
            (exchange(1_000_000, way(), faster), exchange(9_000_000, way(), faster));
        let found = second.faster_since(first);
        assert!(found.abs() <= faster.abs() && found * faster >= 0, "{found} of {faster}");
        // Within the time that messages were under way it cannot be known better.
        assert!(faster.abs() - found.abs() <= 120_000_000_000 / 7_000_000, "{found} of {faster}");
    }
}

#[test]
fn a_peer_that_contradicts_itself_proves_nothing() {
    let first = exchange(1_000_000, (10, 10), 0);
    let second = exchange(9_000_000, (10, 10), 0);
    let absurd = Exchange { heard: first.said, ..second };
    let early = Exchange { heard: Instant(0), ..first };
    assert_eq!(absurd.faster_since(early), 0);
}

#[test]
fn two_clocks_within_their_bound_may_differ_by_twice_as_much() {
    assert_eq!(allowed(Drift { ppm: 500 }), 1_001);
    assert_eq!(allowed(Drift { ppm: 100_000 }), 222_223);
}

#[test]
fn distance_is_no_queue_and_a_longer_route_is_one_only_for_a_time() {
    let (me, peer, mut rates) = (NodeId(1), NodeId(2), Rates::default());
    rates.speaks(Now::default());
    let mut queueing = |second: u64, there: u64, back: u64| {
        let asked = Instant(0) + Duration::from_secs(second);
        let heard = vec![(me, (asked, Duration::ZERO))];
        let now = Now { mono: asked + Duration::from_millis(there + back), ..Now::default() };
        rates.heard(
            now,
            (me, peer),
            &Reading { sent: asked + Duration::from_millis(there), heard, ..Reading::default() },
        );
        rates.queueing(peer).expect("just heard").as_millis()
    };
    assert_eq!(queueing(1, 100, 100), 0);
    assert_eq!(queueing(2, 300, 100), 0, "a full uplink would follow the leadership");
    assert_eq!([queueing(3, 100, 200), queueing(1_003, 100, 200)], [100, 0]);
}

#[test]
fn a_wrong_clock_stays_so_across_a_restart_until_it_has_agreed_for_long() {
    let (peer, mut rates) = (NodeId(2), Rates::default());
    let mut is_wrong = |exchanges: usize, faster| {
        let all = (1..=exchanges as u64).map(|n| exchange(n * 1_000_000, (10, 10), faster));
        rates.forget(peer);
        rates.peers.insert(peer, all.collect());
        rates.judge(Some(Drift { ppm: 500 }), 3);
        rates.is_wrong(peer)
    };
    assert!(!is_wrong(2, 0) && is_wrong(2, 10_000));
    assert!(is_wrong(0, 0) && is_wrong(KEPT - 1, 0) && !is_wrong(KEPT, 0));
}
