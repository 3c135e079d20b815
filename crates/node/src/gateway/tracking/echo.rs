//! A node that hears its leaders need not be heard by them. Heartbeats come on, entries do not, and what its clients
//! keep would stay for good. So while any keep something, it asks each node that leads for it a question in every
//! interval, about one group. The catalog's leader always counts: else keys would change their group unnoticed.

use crate::catalog::CATALOG_GROUP;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{NodeId, Now};

/// So many questions in a row may go unanswered: one is lost whenever a leader changes.
const PATIENCE: u32 = 2;

/// How many questions each leader has left open; none stands for that of a catalog without one.
#[derive(Clone, Debug, Default)]
pub(super) struct Unanswered(BTreeMap<Option<NodeId>, u32>);

impl Node {
    /// An interval is over: asks anew. Whether some leader has not answered for long.
    pub(crate) fn is_unheard(&mut self, now: Now, out: &mut Effects<Node>) -> bool {
        let Unanswered(before) = core::mem::take(&mut self.gateway.tracked.unanswered);
        // Nodes without levels do not know the question.
        if self.level == 0 || self.gateway.conns.values().all(|conn| conn.tracking.is_none()) {
            return false;
        }
        let mut asked: BTreeMap<Option<NodeId>, GroupId> = BTreeMap::new();
        for (id, group) in self.groups.iter() {
            let leader = group.leader_node();
            let follows = !group.raft.is_leading() && !group.info.is_witness();
            // A witness that leads answers no such question, and takes no writes. A lost leader has told already.
            let answers = |leader| group.full_nodes().any(|node| node == leader);
            if follows && (*id == CATALOG_GROUP || leader.is_some_and(answers)) {
                asked.entry(leader).or_insert(*id);
            }
        }
        let open = |leader| before.get(leader).map_or(0, |open| PATIENCE.min(*open));
        self.gateway.tracked.unanswered.0 = asked.keys().map(|it| (*it, open(it) + 1)).collect();
        for (_, id) in asked.iter().filter(|(leader, _)| leader.is_some()) {
            self.ask_commit(now, *id, out);
        }
        asked.keys().any(|leader| open(leader) == PATIENCE)
    }

    /// A group's leader has answered.
    pub(crate) fn echoed(&mut self, id: GroupId) {
        if let Some(group) = self.groups.get(&id) {
            self.gateway.tracked.unanswered.0.remove(&group.leader_node());
        }
    }
}
