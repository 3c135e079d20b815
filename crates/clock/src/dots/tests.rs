use super::*;
use alloc::collections::BTreeSet;
use stdx::Prng;

/// From a vector to a tree, and back.
#[test]
fn a_set_in_many_pieces_is_the_same_in_either_form() {
    let (mut prng, mut dots, mut model) = (Prng::new(1), Dots::default(), BTreeSet::new());
    let mut forms = Vec::new();
    for step in 0..20_000 {
        let (node, first) = (NodeId(prng.below(3)), prng.below(8_000));
        let last = first + prng.below(2 + step / 1_000);
        let some = || (first..=last).map(|count| Dot { node, count });
        assert_eq!(dots.holds((node, first, last)), some().all(|it| model.contains(&it)));
        if step < 10_000 && prng.chance(1, 3) {
            dots.subtract(&some().collect());
            some().for_each(|it| _ = model.remove(&it));
        } else {
            dots.fill(node, first, last);
            model.extend(some());
        }
        forms.push(matches!(dots.0, Ranges::Many(_)));
        if step % 500 == 0 {
            let all = dots
                .ranges()
                .flat_map(|(node, a, b)| (a..=b).map(move |count| Dot { node, count }));
            assert!(all.eq(model.iter().copied()), "step {step}");
            let (read, mut shed): (Dots, _) =
                (wire::decode_all(&wire::encode(&dots)).unwrap(), dots.clone());
            shed.shed(&read);
            assert!(read == dots && read.cmp(&dots).is_eq() && shed.is_empty(), "step {step}");
        }
    }
    forms.dedup();
    assert_eq!(forms, [false, true, false]);
    assert_eq!(size_of::<Dots>(), size_of::<Vec<Range>>());
}
