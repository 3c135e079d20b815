use super::{FEW, Numbered};
use crate::Prng;
use alloc::collections::BTreeMap;

#[test]
fn it_answers_as_a_tree_does() {
    for seed in 0..200 {
        let mut rng = Prng::new(seed);
        let (mut ours, mut tree) = (Numbered::default(), BTreeMap::new());
        let mut newest = if seed % 2 == 0 { 0 } else { u64::MAX - 10_000 };
        for step in 0..1_000 {
            let old = newest.saturating_sub(rng.next_u64() % 60);
            match rng.next_u64() % 20 {
                0..8 => {
                    newest += 1 + rng.next_u64() % (1 + seed % 3);
                    assert_eq!(ours.insert(newest, step), tree.insert(newest, step), "seed {seed}");
                }
                8 => assert_eq!(ours.insert(old, step), tree.insert(old, step), "seed {seed}"),
                9 if seed % 5 == 0 => {
                    ours.remove_below(old);
                    tree = tree.split_off(&old);
                }
                10 if seed % 7 == 0 => {
                    ours.retain(|it| it % 5 != step % 5);
                    tree.retain(|_, it| *it % 5 != step % 5);
                }
                _ => assert_eq!(ours.remove(&old), tree.remove(&old), "seed {seed}"),
            }
            assert_eq!(ours.get(&old), tree.get(&old), "seed {seed}");
            assert_eq!(ours.len(), tree.len(), "seed {seed}");
            assert!(ours.iter().eq(&tree), "seed {seed}");
            assert!(ours.around(old).eq(tree.range(old..).chain(tree.range(..old))), "seed {seed}");
            assert_eq!(ours.last().as_ref(), tree.keys().last(), "seed {seed}");
        }
    }
}

#[test]
fn one_that_stays_keeps_no_room_for_those_that_went() {
    let mut map: Numbered<u64, ()> = (0..10_000).map(|number| (number, ())).collect();
    (1..9_999).for_each(|number| assert!(map.remove(&number).is_some()));
    assert!(map.keys().eq(&[0, 9_999]));
    assert!(map.keys.len() <= 4 + FEW, "{} places", map.keys.len());
    assert!(map.values.capacity() < 200, "room for {}", map.values.capacity());
}
