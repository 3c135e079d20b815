//! From a key to its element, or to where that would stand.

use super::{Child, Element, Node, Order, Run, Tree, hash_of};

impl<const W: usize> Tree<W> {
    /// The only leaf that may have a key, the place of its first element, and how many stand before that.
    fn leaf_for(&self, place: u64, key: &[u8]) -> (&Run<W>, u64, usize) {
        let (mut child, mut before) = (&self.root, 0);
        let after = |child: &Child<W>| {
            child.place > place || (child.place == place && child.first()[0] > key)
        };
        loop {
            let children = match &*child.node {
                Node::Leaf(run) => return (run, child.place, before),
                Node::Inner(children) => children,
            };
            let i = children.partition_point(|child| !after(child)).saturating_sub(1);
            before += children[..i].iter().map(|child| child.len).sum::<usize>();
            child = &children[i];
        }
    }

    /// The index and the element of a key, in the order of hashes. Unlike [`Tree::search`] it hashes no other key,
    /// which may have megabytes.
    pub(crate) fn find(&self, key: &[u8]) -> Option<(usize, Element<'_, W>)> {
        assert!(self.order == Order::Hash, "elsewhere a key does not tell its place");
        let (run, _, before) = self.leaf_for(hash_of(key), key);
        run.find(key).map(|(i, found)| (before + i, found))
    }

    /// How many elements stand before this place in the order, and the element there if its key is `key`.
    pub(crate) fn search(&self, place: u64, key: &[u8]) -> (usize, Option<Element<'_, W>>) {
        let (run, first, before) = self.leaf_for(place, key);
        if self.order == Order::Hash
            && !key.is_empty() // Else a place is asked for, of whatever stands there.
            && let Some((i, found)) = run.find(key)
        {
            return (before + i, Some(found)); // Most keys that are looked for are there.
        }
        for (i, element) in run.iter().enumerate() {
            let own = if i == 0 { first } else { self.order.place(&element) };
            let order = (own, element[0]).cmp(&(place, key));
            if order.is_ge() {
                return (before + i, order.is_eq().then_some(element));
            }
        }
        (before + run.len(), None)
    }
}
