use super::*;

/// Entry `n` stands at position `2n`; each mark comes when half as much again is logged.
#[test]
fn a_long_log_takes_few_notes_and_is_released_up_to_nearly_its_mark() {
    const BETWEEN: u64 = 1_000_000;
    let mut kept = Kept::default();
    for index in 1..=4 * BETWEEN {
        kept.entries(Position(2 * index), index, index);
        assert!(kept.entries.len() < 12_000, "{} notes at {index}", kept.entries.len());
        if index > BETWEEN && index % BETWEEN == BETWEEN / 2 {
            let mark = index - BETWEEN / 2;
            kept.mark(Position(2 * index + 1), mark, true);
            let oldest = kept.oldest().expect("the mark at least").0 / 2;
            assert!((mark - BETWEEN / 1_000..=mark + 1).contains(&oldest), "{oldest} for {mark}");
        }
    }
}
