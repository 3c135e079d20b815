//! What one log says of its own node: who that is, and which replicas it holds.

use crate::message::{GroupId, Identity, Lost, Replica};
use crate::moves::Moves;
use alloc::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Holder {
    pub(super) identity: Option<Identity>,
    /// The newest of each group, lost and deleted ones too.
    pub(super) replicas: BTreeMap<GroupId, Replica>,
    /// Those of which nothing was released that they needed. The records of the others go, and any damage with them.
    served: BTreeSet<GroupId>,
    pub(super) moves: Moves,
    /// A peer has told it that this log lacks its end.
    pub(super) is_disowned: bool,
}

impl Holder {
    pub(super) fn rebase(&mut self, identity: Identity, held: Vec<Replica>, lost: Vec<Lost>) {
        self.identity = Some(identity);
        self.served = held.iter().map(|it| it.group).collect();
        self.served.retain(|group| lost.iter().all(|it| it.info.group != *group));
        let all = held.into_iter().chain(lost.into_iter().map(|it| it.info));
        self.replicas.extend(all.map(|it| (it.group, it)));
    }

    /// Answers the replica whose place it takes.
    pub(super) fn create(&mut self, replica: Replica) -> Option<Replica> {
        self.served.insert(replica.group);
        self.replicas.insert(replica.group, replica)
    }

    pub(super) fn has_deleted(&self, it: &Replica) -> bool {
        self.moves.is_gone(it.group, it.replica)
    }

    pub(super) fn serves(&self, it: &Replica) -> bool {
        self.served.contains(&it.group) && !self.has_deleted(it)
    }
}
