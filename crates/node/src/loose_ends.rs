//! What a node has begun and not ended. Among sound nodes whose clients are gone each of these ends by itself: the
//! simulator waits for that, since a request that nobody answers or a view that nobody frees breaks no history.

use crate::group::Group;
use crate::state::Node;

/// The names of those that are so.
fn named<const N: usize>(all: [(&'static str, bool); N]) -> impl Iterator<Item = &'static str> {
    all.into_iter().filter_map(|(name, is)| is.then_some(name))
}

impl Node {
    /// Each in words, the same for as long as it lasts. Looks at every group.
    pub fn loose_ends(&self) -> Vec<String> {
        let gateway = &self.gateway;
        let own = named([
            ("a connection", !gateway.conns.is_empty()),
            ("a deadline of a connection", !gateway.deadlines.is_empty()),
            ("a connection that waits for the catalog", !gateway.waiting.is_empty()),
            ("a declaration", !gateway.declarations.is_empty()),
            ("a handover", !gateway.reshards.is_empty()),
            ("a write, or its fence", !gateway.writes.is_empty()),
            ("freight", !self.freight.is_empty()),
            ("a group in which clients wait", !self.awaited.is_empty()),
        ]);
        let requests = gateway.ops.iter();
        let requests = requests.map(|(number, op)| {
            format!("request {number} of {:?} to group {}", op.owner, op.group)
        });
        let groups = self.groups().flat_map(|(id, group)| {
            group.loose_ends(self).map(move |what| format!("{what} of group {id}"))
        });
        own.map(String::from).chain(requests).chain(groups).collect()
    }
}

impl Group {
    fn loose_ends(&self, node: &Node) -> impl Iterator<Item = &'static str> {
        named([
            ("an entry to apply", self.queue.bytes() > 0),
            ("a load", self.paused.is_some()),
            ("a read", !self.reads.is_empty()),
            ("a forwarded write", !self.forwarded.is_empty()),
            ("a tick", self.tick.is_some()),
            ("one who waits", self.has_waiters()),
            (
                "outcomes of a node that is gone",
                self.remembered_gone(&node.cluster.nodes).count() > 0,
            ),
            ("a view", self.view.is_some()),
            ("a part of a snapshot", self.staging.is_some()),
            ("a spool", self.spool.is_some() && !node.spools_for_the_dead(self)),
            ("a second table", self.tables.len() > 1 + usize::from(self.spool.is_some())),
            ("a comparison", self.compared.due.is_some()),
            ("an unsaved rebuild", self.compared.is_unsaved),
        ])
    }
}
