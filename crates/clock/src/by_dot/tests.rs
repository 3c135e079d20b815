//! Beside the map that it stands for.

use super::*;
use alloc::collections::BTreeMap;
use stdx::{NodeId, Prng};

#[test]
fn it_holds_and_encodes_what_a_tree_would() {
    let (mut prng, mut ours, mut tree) = (Prng::new(1), ByDot::default(), BTreeMap::new());
    for value in 0..2_000_u64 {
        let dot = Dot { node: NodeId(prng.below(3)), count: prng.below(6) };
        assert_eq!(ours.contains_key(&dot), tree.contains_key(&dot));
        ours.insert(dot, value);
        tree.insert(dot, value);
        ours.retain(|_, it| *it + 9 > value);
        tree.retain(|_, it| *it + 9 > value);
        assert_eq!((ours[&dot], wire::encode(&ours)), (value, wire::encode(&tree)));
        assert_eq!(wire::decode_all(&wire::encode(&tree)).as_ref(), Ok(&ours));
    }
    ours.0.reverse();
    assert!(wire::decode_all::<ByDot<u64>>(&wire::encode(&ours)).is_err());
}
