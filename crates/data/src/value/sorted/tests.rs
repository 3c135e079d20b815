use super::*;
use crate::value::{Kind, Value};
use stdx::Prng;

/// Replicas of two releases may each take one of the ways, and are compared.
#[test]
fn built_at_once_or_read_it_is_what_it_is_when_built_member_by_member() {
    let prng = &mut Prng::new(1);
    let scores = [0.0, -0.0, 1.5, -7.0, f64::INFINITY, f64::NEG_INFINITY];
    for (count, longest) in [(0, 1), (5, 64), (5, 65), (128, 8), (129, 8), (5_000, 300)] {
        let name = |n: usize| format!("{n:0width$}", width = longest >> (n % 3));
        let members: Vec<_> = (0..count).map(|n| (name(n), *prng.pick(&scores))).collect();
        let members = || members.iter().map(|(name, score)| (name.as_bytes(), *score));
        let mut slowly = SortedSet::default();
        members().for_each(|(name, score)| _ = slowly.set(name, score));
        let at_once = SortedSet::of_distinct(members());
        at_once.check();
        let slowly = slowly.into_value();
        let read: Value = wire::decode_all(&wire::encode(&slowly)).unwrap();
        let brief = |value: &Value| {
            let mut bytes = Vec::new();
            value.encode_brief(&mut bytes);
            (bytes, value.bytes_len())
        };
        for other in [at_once.into_value(), read] {
            assert_eq!(other, slowly);
            assert_eq!(brief(&other), brief(&slowly));
        }
    }
}

#[test]
fn a_member_with_two_scores_is_not_read() {
    let mut set = SortedSet::default();
    assert!([1.0, 2.0].into_iter().all(|score| set.push_unnamed([b"m", &bytes(score)])));
    assert!(!set.name_all());
    assert!(wire::decode_all::<Value>(&wire::encode(&set.into_value())).is_err());
}
