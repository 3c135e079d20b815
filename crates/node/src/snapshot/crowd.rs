//! Snapshots that are sent to one node at the same time share the memory for what is written meanwhile.
//!
//! They share its link and `transfer-rate` as well, so each takes as long as all, and keeps its entries for as long.
//! When together they keep more than the largest alone might, those that have come least far are given up, and no more
//! run at once from then on than are left. Each that ends makes room for one more (as in TCP's slow start). The last is
//! never given up here, and tables on disk do not count: their entries go to the `spool`.

use super::Purpose;
use crate::census::Groups;
use crate::compaction::TOO_LONG;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{Mutant, NodeId};

/// The tables in memory that are sent to one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Crowd {
    /// For which replica, and how long the group's log was at first. Some may have ended.
    begun: BTreeMap<GroupId, (NodeId, usize)>,
    /// How many there may be, if there ever were too many.
    most: Option<usize>,
}

impl Crowd {
    fn forget_ended(&mut self, groups: &Groups) {
        let before = self.begun.len();
        self.begun.retain(|id, (follower, _)| {
            let purpose = groups.get(id).and_then(|it| Some(it.view.as_ref()?.purpose));
            matches!(purpose, Some(Purpose::Send { to, .. }) if to == *follower)
        });
        self.most = self.most.map(|most| most + before - self.begun.len());
    }

    fn is_full(&self) -> bool {
        self.most.is_some_and(|most| self.begun.len() >= most)
    }

    /// Takes out those that have to be given up; with their followers, and the bytes that were kept for them.
    fn thin(&mut self, groups: &Groups, snapshot_bytes: u64) -> Vec<(GroupId, NodeId, u64)> {
        self.forget_ended(groups);
        let weigh = |(id, (to, begun)): (&GroupId, &(NodeId, usize))| {
            (*id, *to, groups[id].raft.log_bytes().saturating_sub(*begun) as u64)
        };
        let mut all: Vec<_> = self.begun.iter().map(weigh).collect();
        let states = self.begun.keys().map(|id| groups[id].machine.bytes());
        let room = TOO_LONG * states.fold(snapshot_bytes, u64::max);
        all.sort_by_key(|(id, ..)| groups[id].view.as_ref().map(|view| view.bytes));
        let mut kept: u64 = all.iter().map(|(.., logged)| logged).sum();
        all.pop();
        all.retain(|(id, _, logged)| {
            let goes = kept > room && *logged > 0;
            if goes {
                kept -= logged;
                self.begun.remove(id);
                self.most = Some(self.begun.len());
            }
            goes
        });
        all
    }
}

impl Node {
    /// To whose crowd a group's transfer to this replica belongs, if to any.
    fn crowded_at(&self, id: GroupId, to: NodeId) -> Option<NodeId> {
        let counts = id != crate::CATALOG_GROUP && !self.on_disk.contains(&id);
        let node = self.groups[&id].info.keyspace.node_of(to);
        node.filter(|_| counts && !self.config.planted.is(Mutant::KeepView))
    }

    /// Whether a transfer may begin now.
    pub(super) fn has_room_to_send(&mut self, id: GroupId, to: NodeId) -> bool {
        let crowd = self.crowded_at(id, to).and_then(|node| self.crowds.get_mut(&node));
        let Some(crowd) = crowd.filter(|it| it.is_full()) else { return true };
        crowd.forget_ended(&self.groups);
        !crowd.is_full()
    }

    /// It has begun.
    pub(super) fn join_crowd(&mut self, id: GroupId, to: NodeId) {
        let Some(node) = self.crowded_at(id, to) else { return };
        let begun = (to, self.groups[&id].raft.log_bytes());
        self.crowds.entry(node).or_default().begun.insert(id, begun);
    }

    /// More was written: gives up as many transfers as it takes.
    pub(crate) fn thin_crowds(&mut self, out: &mut Effects<Node>) {
        let thin = |it: &mut Crowd| it.thin(&self.groups, self.config.snapshot_bytes);
        for (id, to, logged) in self.crowds.values_mut().flat_map(thin).collect::<Vec<_>>() {
            self.give_up_sending(id, logged, out);
            self.groups.get_mut(&id).expect("just weighed").raft.abandon_transfer(to);
        }
    }
}
