use super::{COUNTERS, Heat, PERIOD, middle};
use crate::proposal::{Item, Operation};
use stdx::{Duration, Instant, Now, Prng};

fn at(span: Duration) -> Now {
    Now { mono: Instant(0) + span, ..Now::default() }
}

fn get(key: &str) -> Item {
    Item::Command(["GET", key].into_iter().map(str::as_bytes).collect())
}

/// Whatever else is asked, a key with more than its share of the counters is found, and no other is said to be hot.
#[test]
fn a_hot_key_is_found_among_very_many() {
    for seed in 0..50 {
        let (mut heat, prng) = (Heat::default(), &mut Prng::new(seed));
        for turn in 0..8_000 {
            let others = prng.next_u64().to_string();
            // In pipelines of a fixed rhythm as well.
            let key = if turn % 4 == 0 { "hot" } else { &others };
            heat.note(at(PERIOD * 2), &Operation::Batch(vec![get(key)]), false);
        }
        let hot = heat.hot(at(PERIOD * 3));
        let [(key, share)] = &hot[..] else { panic!("seed {seed}: {hot:?}") };
        assert_eq!((&**key, (15..=35).contains(share)), (&b"hot"[..], true), "{share} %");
        assert_eq!(heat.rates(at(PERIOD * 3)), (1_600, 0));
        assert!(heat.now.counters.len() <= COUNTERS);
        assert_eq!(heat.rates(at(PERIOD * 4)), (0, 0), "it rests");
    }
}

#[test]
fn the_middle_is_short_and_between() {
    let of = |keys: &[&str]| middle(keys.iter().map(|key| key.as_bytes()).collect());
    assert_eq!(of(&["apple", "banana", "melon", "peach"]), Some("m".into()));
    assert_eq!(of(&["user:1001", "user:1002", "user:1003"]), Some("user:1002".into()));
    assert_eq!(of(&["a", "a", "a", "b"]), Some("b".into()));
    assert_eq!(of(&["a", "b", "b", "b"]), Some("b".into()));
    assert_eq!(of(&["a", "a"]), None);
    assert_eq!(of(&[]), None);
    assert_eq!(middle(vec![b"a\xff", b"b\xff"]), Some("b".into()), "what follows may be no text");
}
