use super::*;

#[test]
fn elements_that_grow_where_they_stand_split_their_leaf() {
    let mut tree = Tree::<1>::new(Order::Position);
    (0..64).for_each(|_| tree.push(&[b"x"]));
    (0..64u8).for_each(|at| tree.replace(at.into(), &[&[at; 10_000]]));
    tree.check();
    for at in 0..64u8 {
        assert_eq!(tree.get(at.into()), [[at; 10_000]]);
        assert!(tree.root.leaf(at.into()).0.len() <= 8, "the leaf of {at}");
    }
}

impl<const W: usize> Tree<W> {
    /// The last bit of an element changes, and no digest hears of it.
    pub(crate) fn flip(&mut self, at: usize) {
        let (weight, mut parts) = (self.weight, self.get(at).map(<[u8]>::to_vec));
        *parts[W - 1].last_mut().unwrap() ^= 1;
        self.replace(at, &parts.each_ref().map(Vec::as_slice));
        self.weight = weight;
    }
}

#[test]
fn a_long_element_is_not_copied_for_short_ones_that_come_and_go_beside_it() {
    let mut tree = Tree::new(Order::Position);
    tree.push(&[&[7; 8 * LEAF_BYTES][..]]);
    let before = tree.clone(); // So whatever is written is copied first.
    for at in [0, 1, 0, 1] {
        tree.insert(at, &[b"short"]);
        tree.check();
        tree.remove(at, at + 1, |_| ());
        assert_eq!(tree.get(0)[0].as_ptr(), before.get(0)[0].as_ptr());
    }
}
