//! A large collection: a B+ tree (Comer 1979) whose leaves are runs and whose inner nodes count what is below
//! them, so that an element is found by its index as fast as by its place in the order.
//!
//! Nodes are shared and copied when written (Driscoll et al. 1989): a clone costs nothing, whatever it holds, and
//! a write to a tree that was cloned copies the few nodes above one element. That is how a snapshot reads a value of
//! a million fields while commands change it. Their counts are atomic since the engine of tables on disk builds trees
//! on its own thread; no two threads ever share one.
//!
//! What is found by key is kept in the order of an unkeyed hash of the key, then of the key: the order that cursors
//! of SCAN are positions in.

mod scrap;
mod search;

pub(crate) use scrap::Scrap;

use super::run::{Element, Run, cost};
use alloc::sync::Arc;
use storage::hash_of;
use wire::Wire;

/// A leaf with more elements or bytes is split.
const LEAF: usize = 64;
const LEAF_BYTES: usize = 1024;
/// An inner node with more children is split.
const FAN: usize = 48;
/// A node with less in it, in hundredths, joins a neighbour if both have no more than this.
const SPARSE: usize = 25;
const JOINED: usize = 75;

/// What elements are ordered by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// Nothing: each stands where it was put.
    Position,
    /// The hash of the first string, then that string.
    Hash,
    /// The number that the second string is, then the first string.
    Score,
    /// The first string, byte by byte.
    Bytes,
}

impl Order {
    /// The number that comes first in the order.
    pub(crate) fn place<const W: usize>(self, element: &Element<'_, W>) -> u64 {
        match self {
            Order::Position => 0,
            Order::Hash => hash_of(element[0]),
            Order::Score => {
                u64::from_be_bytes(element[W - 1].try_into().expect("a score has eight bytes"))
            }
            Order::Bytes => {
                let mut first = [0; 8];
                first.iter_mut().zip(element[0]).for_each(|(to, from)| *to = *from);
                u64::from_be_bytes(first)
            }
        }
    }

    /// Whether the same elements always stand in the same order, so that their sum says all.
    fn is_by_key(self) -> bool {
        matches!(self, Order::Hash | Order::Bytes)
    }
}

/// Of an element, by itself.
pub(crate) fn digest<const W: usize>(element: &Element<'_, W>) -> u64 {
    element.iter().fold(0, |seed: u64, part| {
        (seed.rotate_left(23) ^ hash_of(part)).wrapping_mul(0x9fb2_1c65_1e98_df25)
    })
}

/// The tree.
#[derive(Clone, Debug)]
pub(crate) struct Tree<const W: usize> {
    root: Child<W>,
    order: Order,
    weight: Weight,
}

/// What all elements are together.
#[derive(Clone, Copy, Debug, Default)]
struct Weight {
    bytes: usize,
    /// The sum of their digests, if they are in the order of their keys.
    sum: u64,
}

impl Weight {
    fn add<const W: usize>(&mut self, order: Order, element: &Element<'_, W>) {
        self.bytes += cost(element);
        self.sum = self.sum.wrapping_add(if order.is_by_key() { digest(element) } else { 0 });
    }

    fn take<const W: usize>(&mut self, order: Order, element: &Element<'_, W>) {
        self.bytes -= cost(element);
        self.sum = self.sum.wrapping_sub(if order.is_by_key() { digest(element) } else { 0 });
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Child<const W: usize> {
    /// Of the first element below.
    place: u64,
    /// How many elements are below.
    len: usize,
    node: Arc<Node<W>>,
}

#[derive(Clone, Debug)]
pub(crate) enum Node<const W: usize> {
    Leaf(Run<W>),
    Inner(Vec<Child<W>>),
}

impl<const W: usize> Node<W> {
    /// How full it is, in hundredths.
    fn load(&self) -> usize {
        match self {
            Node::Leaf(run) => {
                (run.len() * 100 / LEAF).max(run.bytes_len().saturating_mul(100) / LEAF_BYTES)
            }
            Node::Inner(children) => children.len() * 100 / FAN,
        }
    }

    fn count(&self) -> usize {
        match self {
            Node::Leaf(run) => run.len(),
            Node::Inner(children) => children.len(),
        }
    }

    /// That of its first element.
    fn place(&self, order: Order) -> u64 {
        match self {
            Node::Leaf(run) => run.iter().next().map_or(0, |element| order.place(&element)),
            Node::Inner(children) => children.first().map_or(0, |child| child.place),
        }
    }

    fn split_off(&mut self, at: usize) -> Node<W> {
        match self {
            Node::Leaf(run) => Node::Leaf(run.split_off(at)),
            Node::Inner(children) => Node::Inner(children.split_off(at)),
        }
    }
}

/// Where in a node an insertion was, which says where to split it: what grows at an end leaves full nodes behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    First,
    Last,
    Neither,
}

impl<const W: usize> Child<W> {
    fn of(node: Node<W>, order: Order) -> Child<W> {
        let len = match &node {
            Node::Leaf(run) => run.len(),
            Node::Inner(children) => children.iter().map(|child| child.len).sum(),
        };
        Child { place: node.place(order), len, node: Arc::new(node) }
    }

    /// The child that holds element `at` of `len`, and how many stand before it; at the seam of two, the first.
    fn find(children: &[Child<W>], len: usize, at: usize) -> (usize, usize) {
        let last = children.len() - 1;
        if at > len - children[last].len {
            return (last, len - children[last].len); // Lists and streams grow there.
        }
        let mut before = 0;
        for (i, child) in children.iter().enumerate() {
            if at <= before + child.len {
                return (i, before);
            }
            before += child.len;
        }
        unreachable!("element {at} of {before}");
    }

    /// Puts an element before element `at`; what was split off, if that made the node too large.
    fn insert(
        &mut self,
        order: Order,
        at: usize,
        element: &Element<'_, W>,
        end: End,
    ) -> Option<Child<W>> {
        // A leaf with megabytes is not copied, only to be split off again.
        let is_long = matches!(&*self.node, Node::Leaf(run) if run.bytes_len() > 4 * LEAF_BYTES);
        if is_long && (at == 0 || at == self.len) {
            let mut run = Run::default();
            run.insert(0, element);
            let new = Child::of(Node::Leaf(run), order);
            return Some(if at == 0 { core::mem::replace(self, new) } else { new });
        }
        let node = Arc::make_mut(&mut self.node);
        match node {
            Node::Leaf(run) => run.insert(at, element),
            Node::Inner(children) => {
                let (i, before) = Child::find(children, self.len, at);
                if let Some(more) = children[i].insert(order, at - before, element, end) {
                    children.insert(i + 1, more);
                }
            }
        }
        self.len += 1;
        if at == 0 {
            self.place = node.place(order);
        }
        let count = node.count();
        if node.load() <= 100 || count == 1 {
            return None;
        }
        let more = Child::of(
            node.split_off(match end {
                End::First => 1,
                End::Last => count - 1,
                End::Neither => count / 2,
            }),
            order,
        );
        self.len -= more.len;
        Some(more)
    }

    /// Removes the elements of a range, after `each` has seen them.
    fn remove(
        &mut self,
        order: Order,
        from: usize,
        to: usize,
        each: &mut impl FnMut(Element<'_, W>),
    ) {
        let node = Arc::make_mut(&mut self.node);
        match node {
            Node::Leaf(run) => run.remove(from, to, each),
            Node::Inner(children) => {
                let (first, before) = Child::find(children, self.len, from + 1);
                let (mut i, mut at, mut left) = (first, from - before, to - from);
                while left > 0 {
                    let child = &mut children[i];
                    let count = left.min(child.len - at);
                    child.remove(order, at, at + count, each);
                    if child.len > 0 {
                        i += 1;
                    } else {
                        children.remove(i);
                    }
                    (at, left) = (0, left - count);
                }
                // Other nodes are not looked at, which costs a read of memory, if enough remains in these.
                if i == first || children[first..i].iter().any(|c| c.node.load() < SPARSE) {
                    Child::join(children, first);
                }
            }
        }
        self.len -= to - from;
        if from == 0 {
            self.place = node.place(order);
        }
    }

    /// Neighbours of child `at` and it become one if one is nearly empty.
    fn join(children: &mut Vec<Child<W>>, at: usize) {
        for i in [at, at.saturating_sub(1)] {
            let Some([one, two]) = children.get(i..i + 2) else { continue };
            let (one, two) = (one.node.load(), two.node.load());
            if one.min(two) >= SPARSE || one + two > JOINED {
                continue;
            }
            let right = children.remove(i + 1);
            children[i].len += right.len;
            match (Arc::make_mut(&mut children[i].node), &*right.node) {
                (Node::Leaf(left), Node::Leaf(right)) => left.append(right),
                (Node::Inner(left), Node::Inner(right)) => left.extend(right.iter().cloned()),
                _ => unreachable!("all leaves are at one depth"),
            }
        }
    }

    /// The leaf with element `at`, and how many elements stand before it.
    fn leaf(&self, mut at: usize) -> (&Run<W>, usize) {
        let (mut child, mut passed) = (self, 0);
        loop {
            match &*child.node {
                Node::Leaf(run) => return (run, passed),
                Node::Inner(children) => {
                    // At a seam the second: an element is asked for, not a gap.
                    let (i, before) = Child::find(children, child.len, at + 1);
                    (child, passed, at) = (&children[i], passed + before, at - before);
                }
            }
        }
    }

    fn first(&self) -> Element<'_, W> {
        self.leaf(0).0.get(0)
    }
}

impl<const W: usize> Tree<W> {
    /// An empty tree.
    pub(crate) fn new(order: Order) -> Tree<W> {
        Tree {
            root: Child::of(Node::Leaf(Run::default()), order),
            order,
            weight: Weight::default(),
        }
    }

    /// How many elements there are.
    pub(crate) fn len(&self) -> usize {
        self.root.len
    }

    /// How many bytes they take, whatever the tree looks like.
    pub(crate) fn bytes_len(&self) -> usize {
        self.weight.bytes
    }

    /// The same for the same elements, however they came here; kept for those in the order of their keys only.
    pub(crate) fn sum(&self) -> u64 {
        self.weight.sum
    }

    /// Makes that of the elements as they are.
    pub(crate) fn sum_anew(&mut self) {
        self.weight.sum = self.iter(0).map(|it| digest(&it)).fold(0, u64::wrapping_add);
    }

    /// Puts an element before element `at`; the caller sees to the order.
    pub(crate) fn insert(&mut self, at: usize, element: &Element<'_, W>) {
        assert!(at <= self.len(), "element {at} of {}", self.len());
        let end = match at {
            _ if at == self.len() => End::Last,
            0 => End::First,
            _ => End::Neither,
        };
        self.weight.add(self.order, element);
        if let Some(more) = self.root.insert(self.order, at, element, end) {
            let below = core::mem::replace(&mut self.root, more.clone());
            self.root = Child::of(Node::Inner(vec![below, more]), self.order);
        }
    }

    /// Puts an element after all others.
    pub(crate) fn push(&mut self, element: &Element<'_, W>) {
        self.insert(self.len(), element);
    }

    /// Removes the elements of a range, after `each` has seen them.
    pub(crate) fn remove(&mut self, from: usize, to: usize, mut each: impl FnMut(Element<'_, W>)) {
        assert!(from <= to && to <= self.len(), "{from}..{to} of {}", self.len());
        let (order, weight) = (self.order, &mut self.weight);
        if from < to {
            self.root.remove(order, from, to, &mut |element| {
                weight.take(order, &element);
                each(element);
            });
        }
        if self.len() == 0 {
            *self = Tree::new(order);
        }
        while let Node::Inner(children) = &*self.root.node
            && let [only] = &children[..]
        {
            self.root = only.clone();
        }
    }

    /// Puts an element where one is whose place in the order is the same.
    pub(crate) fn replace(&mut self, at: usize, element: &Element<'_, W>) {
        if !self.replace_in_leaf(at, element) {
            self.remove(at, at + 1, |_| ());
            self.insert(at, element);
        }
    }

    /// The same, unless the leaf would have to be split.
    fn replace_in_leaf(&mut self, at: usize, element: &Element<'_, W>) -> bool {
        let (order, weight) = (self.order, &mut self.weight);
        let (mut child, mut at) = (&mut self.root, at);
        loop {
            match Arc::make_mut(&mut child.node) {
                Node::Leaf(run) => {
                    let is_crowded =
                        run.len() > 1 && run.bytes_len() + cost(element) > 2 * LEAF_BYTES;
                    if is_crowded && cost(element) > cost(&run.get(at)) {
                        return false;
                    }
                    weight.add(order, element);
                    run.replace(at, element, |before| weight.take(order, &before));
                    return true;
                }
                Node::Inner(children) => {
                    let (i, before) = Child::find(children, child.len, at + 1);
                    (child, at) = (&mut children[i], at - before);
                }
            }
        }
    }

    /// Element `at`. Panics if there is none.
    pub(crate) fn get(&self, at: usize) -> Element<'_, W> {
        let (run, before) = self.root.leaf(at);
        run.get(at - before)
    }

    /// The elements from `at` on.
    pub(crate) fn iter(&self, at: usize) -> impl Iterator<Item = Element<'_, W>> {
        let mut next = at;
        let leaves = core::iter::from_fn(move || {
            let (run, before) = (next < self.len()).then(|| self.root.leaf(next))?;
            let skipped = next - before;
            next = before + run.len();
            Some(run.iter().skip(skipped))
        });
        leaves.flatten()
    }

    /// The count and all elements, as a collection is written: leaves have them in that form.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.len().encode(out);
        let mut next = 0;
        while next < self.len() {
            let (run, _) = self.root.leaf(next);
            out.extend_from_slice(run.bytes());
            next += run.len();
        }
    }

    /// The elements before `at`, backwards.
    pub(crate) fn iter_back(&self, at: usize) -> impl Iterator<Item = Element<'_, W>> {
        let mut next = at;
        let leaves = core::iter::from_fn(move || {
            let (run, before) = (next > 0).then(|| self.root.leaf(next - 1))?;
            let elements: Vec<_> = run.iter().take(next - before).collect();
            next = before;
            Some(elements.into_iter().rev())
        });
        leaves.flatten()
    }

    /// Visits about `count` elements in the order of their hashes from a cursor on; answers the next cursor, 0 at the
    /// end. What stays from the first call to the last is visited, once, whatever else comes and goes: a cursor is a
    /// place in that order, and all elements of one hash are visited together.
    pub(crate) fn scan(
        &self,
        cursor: u64,
        count: usize,
        each: &mut dyn FnMut(Element<'_, W>),
    ) -> u64 {
        assert_eq!(self.order, Order::Hash, "a cursor is a hash");
        let (from, _) = self.search(cursor, b"");
        let (mut seen, mut last) = (0, None);
        for element in self.iter(from) {
            let hash = hash_of(element[0]);
            if seen >= count && last != Some(hash) {
                return hash;
            }
            (seen, last) = (seen + 1, Some(hash));
            each(element);
        }
        0
    }

    /// Counts everything again: deep, for tests.
    pub(crate) fn check(&self) {
        let mut last = None;
        let (mut len, mut bytes, mut sum) = (0, 0, 0u64);
        for element in self.iter(0) {
            (len, bytes) = (len + 1, bytes + cost(&element));
            sum = sum.wrapping_add(digest(&element));
            let place = Some((self.order.place(&element), element[0]));
            assert!(self.order == Order::Position || last < place, "out of order, or twice");
            last = place;
        }
        assert_eq!((len, bytes), (self.len(), self.weight.bytes), "elements were counted wrong");
        assert!(
            !self.order.is_by_key() || sum == self.weight.sum,
            "the sum is not that of the elements"
        );
    }
}

#[cfg(test)]
mod tests;
