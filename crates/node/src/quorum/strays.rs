//! What requests have to mind where keys have changed hands (`handover`).

use super::plan::Plan;
use crate::message::GroupId;
use crate::state::Node;
use clock::Dot;
use stdx::{Bytes, Mutant, Planted};
use wire::resp::Reply;

impl Plan {
    /// In a partition that has this mark. Dots of one partition name other writes in another: so a context carries the
    /// mark, and one with another is refused.
    pub(super) fn marked(mut self, mark: Option<Dot>, planted: Planted) -> Result<Plan, Reply> {
        self.options.mark = mark;
        let Some(saw) = &mut self.options.saw else { return Ok(self) };
        let said = saw.pop_if(|dot| leaderless::is_mark(*dot));
        if said == mark || saw.is_empty() || planted.is(Mutant::ForeignContext) {
            return Ok(self);
        }
        Err(Reply::err(
            "ERR stale context: partitions were split or merged since it was read. Nothing was written; ask \
             ATOLL CONTEXT again",
        ))
    }
}

impl Node {
    /// What every owner of a partition has seen since keys last came to it from another.
    pub(super) fn mark_of(&self, group: GroupId) -> Option<Dot> {
        let imported = self.catalog().partition(group)?.imported;
        (imported > 0).then(|| leaderless::mark(imported))
    }

    /// The epoch that a request must be routed by anew, if it has waited for its replica while keys changed hands.
    pub(super) fn outdated(&self, group: GroupId, routed: u64) -> Option<u64> {
        let catalog = Some(self.catalog()).filter(|it| it.epoch > routed)?;
        catalog.served_by(group)?.0.cut_since().filter(|since| *since > routed)
    }

    /// Of the keys that a partition has listed, those that it serves.
    pub(super) fn without_strays(&self, group: GroupId, mut keys: Vec<Bytes>) -> Vec<Bytes> {
        if let Some((keyspace, _)) = self.catalog().served_by(group) {
            keys.retain(|key| keyspace.partition_of(key).group == group);
        }
        keys
    }
}
