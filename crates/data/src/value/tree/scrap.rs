//! Freeing a tree in steps.

use super::{Node, Tree};
use alloc::sync::Arc;

/// Nodes that no tree needs any more, taken apart a few at a time: what a million elements were in is not freed at
/// once.
#[derive(Clone, Debug)]
pub(crate) struct Scrap<const W: usize>(Vec<Arc<Node<W>>>);

impl<const W: usize> Default for Scrap<W> {
    fn default() -> Scrap<W> {
        Scrap(Vec::new())
    }
}

impl<const W: usize> Scrap<W> {
    pub(crate) fn add(&mut self, tree: Tree<W>) {
        self.0.push(tree.root.node);
    }

    pub(crate) fn append(&mut self, other: Scrap<W>) {
        self.0.extend(other.0);
    }

    /// Frees a node; false if there is none.
    pub(crate) fn free(&mut self) -> bool {
        let Some(node) = self.0.pop() else { return false };
        // What a snapshot still shares, it frees.
        if let Ok(Node::Inner(children)) = Arc::try_unwrap(node) {
            let nodes = children.into_iter().map(|child| child.node);
            self.0.extend(nodes.filter(|node| Arc::strong_count(node) == 1));
        }
        true
    }
}
