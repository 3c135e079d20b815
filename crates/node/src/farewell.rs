//! When a node that leaves is struck out (docs/decisions/2027-01-09-farewells.md).
//!
//! That cannot be undone, and over quorums a node may be the only one with a write: as a stand-in, or as a former
//! owner. So it goes by its own word, a *farewell*: under this version of the register it leaves, takes no more writes,
//! also after a crash, and owes none. That stays true for as long as the version does, and the strike names it too. No
//! time comes into it.
//!
//! Without a farewell goes only who is silent and was given up: by an operator who took it out while it was silent, or
//! by `replace-after`, and has not been back since. Or where no keyspace has such writes.

use crate::catalog::{CATALOG_GROUP, NodeChange, Registered, Standing};
use crate::contract::Replication;
use crate::level::{FAREWELLS, RETURNS};
use crate::message::Content;
use crate::state::Node;
use leaderless::Leaderless;
use protocol::Effects;
use stdx::{Mutant, NodeId, Now};

impl Node {
    /// By the register that is on the disk: after a start the catalog is that of its last snapshot.
    pub(crate) fn is_leaving(&self) -> bool {
        let register = match self.config.planted.is(Mutant::ForgetLeaving) {
            true => self.catalog().register(),
            false => &self.cluster.nodes,
        };
        register.leaving().any(|node| node == self.identity.node)
    }

    /// Whether this node leaves the cluster, and holds nothing that others may lack.
    pub(crate) fn is_free(&self) -> bool {
        // It must have refused to take more before it has nothing.
        let done = |core: &Leaderless| core.members().leaves && !core.owes();
        // So must an owner be none, or one to be: the catalog's leader hears of that before it does.
        let early = self.config.planted.is(Mutant::FreeWhileOwner);
        self.is_leaving()
            && self.catalog().register().version() == self.cluster.nodes.version()
            && (early || !self.catalog().holds_any(self.identity.node))
            && self.quorums().all(|(_, core)| done(core))
    }

    /// In each interval: tells the catalog's leader, if this node is free.
    pub(crate) fn say_farewell(&self, out: &mut Effects<Node>) {
        let leader = self.groups[&CATALOG_GROUP].leader_node();
        let Some(leader) = leader.filter(|_| self.level >= FAREWELLS && self.is_free()) else {
            return;
        };
        let packet = self.packet(Content::Farewell(self.cluster.nodes.version()));
        if self.config.planted.is(Mutant::FarewellBeforeSync) {
            out.send_early(leader, packet);
        } else {
            out.send(leader, packet);
        }
    }

    /// A node is free under this version of the register.
    pub(crate) fn hear_farewell(&mut self, from: NodeId, version: u64) {
        let is_current = version == self.cluster.nodes.version();
        if is_current || self.config.planted.is(Mutant::BelieveOldFarewell) {
            self.leaders.farewells.insert(from);
        }
    }

    /// On the catalog's leader: one that was given up and is back, so that it may take writes again. It has shown that
    /// by acknowledging the entry that gave it up: a detector may still believe in one that has just died.
    pub(crate) fn next_return(&self) -> Option<NodeChange> {
        let (group, register) = (&self.groups[&CATALOG_GROUP], self.catalog().register());
        let is_back = |(node, it): &(NodeId, &Registered)| {
            matches!(it.standing, Standing::Leaving { awaited: false, .. })
                && group.raft.matched(*node).is_some_and(|it| it >= group.machine.applied())
        };
        let (node, _) = register.iter().find(is_back)?;
        (self.level >= RETURNS && self.has_lone_writes())
            .then_some(NodeChange::Await { node, register: register.version() })
    }

    /// Whether a keyspace may have acknowledged writes on nodes that the catalog does not name for it.
    fn has_lone_writes(&self) -> bool {
        let mut all = self.catalog().iter();
        all.any(|it| matches!(it.contract.replication, Replication::Quorum { .. }))
    }

    /// Whether a node that leaves is waited for when it falls silent.
    pub(crate) fn awaits(&self, standing: Standing) -> bool {
        matches!(standing, Standing::Leaving { awaited: true, .. })
            && self.has_lone_writes()
            && !self.config.planted.is(Mutant::StrikeSilent)
    }

    /// On the catalog's leader: the next node to go for good.
    pub(crate) fn next_strike(&mut self, now: Now) -> Option<NodeChange> {
        let raft = &self.groups[&CATALOG_GROUP].raft;
        // The strike outlives this leader, and the next one may still count on a voter whose leaving is not committed.
        if !raft.is_settled() && !self.config.planted.is(Mutant::StrikeUnsettled) {
            return None;
        }
        let (catalog, members) = (self.catalog(), raft.configuration());
        let register = (self.level >= FAREWELLS).then_some(catalog.register().version());
        let is_empty = |node: &NodeId| !catalog.holds_any(*node) && !members.votes(*node);
        let empty: Vec<NodeId> = catalog.register().leaving().filter(is_empty).collect();
        let node =
            empty.into_iter().find(|it| self.has_said_farewell(*it) || self.is_lost(now, *it));
        node.map(|node| NodeChange::Strike { node, register })
    }

    /// Older releases say it with how they fare, for some seconds and of no version.
    fn has_said_farewell(&self, node: NodeId) -> bool {
        if self.level < FAREWELLS {
            self.leaders.is_free(node)
        } else {
            self.leaders.farewells.contains(node)
        }
    }

    /// Whether nobody waits any longer for what a node that leaves may bring home.
    fn is_lost(&mut self, now: Now, node: NodeId) -> bool {
        if !self.has_lone_writes() {
            // Also one that speaks and hears nobody: it will never know that it leaves.
            return node != self.identity.node && !self.answers(now, node);
        }
        let standing = self.catalog().register().get(node).map(|it| it.standing);
        let patience = self.config.replace_after;
        self.is_there(now, node) == Ok(false)
            && (!standing.is_some_and(|it| self.awaits(it))
                || patience.is_some_and(|it| self.silence(now, node) >= it))
    }
}
