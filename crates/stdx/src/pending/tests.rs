use super::{Due, Pending};
use crate::Instant;
use alloc::vec::Vec;

fn due(pending: &mut Pending<char>, now: u64) -> Vec<Due<char>> {
    core::iter::from_fn(|| pending.expired(Instant(now))).collect()
}

fn two() -> Pending<char> {
    let mut pending = Pending::default();
    pending.begin(1, 'a', Instant(20), Instant(100));
    pending.begin(2, 'b', Instant(10), Instant(110));
    pending
}

#[test]
fn each_is_looked_at_once_unless_reminded_and_no_reminder_puts_off_its_end() {
    let mut pending = two();
    assert_eq!(due(&mut pending, 9), []);
    assert_eq!(due(&mut pending, 20), [Due::Again(2), Due::Again(1)]);
    assert_eq!(pending.next(), Some(Instant(100)));
    pending.remind(1, Instant(101));
    pending.remind(2, Instant(110));
    assert_eq!(due(&mut pending, 110), [Due::GivenUp('a'), Due::Again(2), Due::GivenUp('b')]);
    assert_eq!((pending.count(), pending.next()), (0, None));
}

#[test]
fn deadlines_go_with_their_operation() {
    let mut pending = two();
    pending.rename(1, 3);
    assert_eq!((pending.end(2), pending.get(&1)), ('b', None));
    assert_eq!(due(&mut pending, 500), [Due::Again(3), Due::GivenUp('a')]);
}
