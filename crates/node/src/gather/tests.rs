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
