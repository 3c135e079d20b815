use super::*;

/// Whether as many writes as are under way begin a round, where one takes so many microseconds.
fn overlaps(writes: u64, micros: u64) -> bool {
    let rounds = Rounds {
        under_way: [(writes, Instant(0), 0)].into(),
        shortest: Some(Duration::from_micros(micros)),
        ..Rounds::default()
    };
    rounds.may_begin(writes as usize, 0)
}

#[test]
fn a_short_round_of_many_is_waited_for() {
    assert!(overlaps(1, 300) && overlaps(16, 300));
    assert!(!overlaps(32, 300));
    assert!(overlaps(32, 2_000), "the disk is slow, not the leader");
}

#[test]
fn a_rest_is_bounded_and_a_learner_that_gained_nothing_is_tried_again() {
    let at = |millis: u64| Instant(millis * 1_000_000);
    let mut chase = Chase::new(at(0), Gap { matched: 1, last: 1 }, Duration::from_millis(300));
    let mut rest = |began, applied| {
        chase.proposed(at(began), applied);
        chase.applied(at(applied), applied);
        chase.rest(at(applied), Gap { matched: 1, last: applied })
    };
    assert_eq!(rest(0, 10), Some(at(40)));
    assert_eq!(rest(100, 900), Some(at(1_200)));
    assert_eq!([rest(10_000, 10_010), rest(59_000, 59_010), rest(60_000, 60_010)], [None; 3]);
    assert_eq!(rest(60_010, 60_020), Some(at(60_050)));
}

/// Or for dozens of rounds a write would wait for three syncs.
#[test]
fn rounds_overlap_as_soon_as_disks_have_become_slow() {
    let mut rounds = Rounds { shortest: Some(Duration::from_micros(300)), ..Rounds::default() };
    let slow = Instant(200_000_000);
    rounds.under_way = [(1, Instant(0), 0), (3, slow, 0), (5, slow, 0)].into();
    rounds.committed(slow, 1);
    assert!(rounds.may_begin(1, 1));
    rounds.committed(slow + Duration::from_micros(300), 3);
    assert!(!rounds.may_begin(1, 3));
}
