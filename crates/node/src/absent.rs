//! Gateways that are gone while their clients wait for elements: whatever they were given would be lost, so the leader
//! of the group ends their wait. One that was only cut off hears so, and its clients wait anew: they lose their place
//! among those who wait, and with `XREAD` for `$` what came meanwhile. The sooner, the fewer elements go to the dead.
//!
//! Only a gateway's own word frees what a group keeps for it. One that was struck out says no more, so the leader
//! speaks for it: by an entry of a life later than any, which frees what earlier ones left and keeps out what is late.

use crate::catalog::Nodes;
use crate::group::{Asker, Group};
use crate::message::GroupId;
use crate::proposal::{Body, Operation, Outcome, Session};
use crate::session::LAST_LIFE;
use crate::state::Node;
use protocol::Effects;
use stdx::{NodeId, Now};

/// Every node says now and then that it lives (`peers`): it is gone if it should have done so that often.
const SILENT: u32 = 3;

impl Node {
    /// Looks at the groups led here in which clients wait.
    pub(crate) fn dismiss_absent(&mut self, now: Now, out: &mut Effects<Node>) {
        self.awaited.retain(|id| self.groups.get(id).is_some_and(|group| group.has_waiters()));
        let mut gone: Vec<(GroupId, NodeId, u64)> = Vec::new();
        for id in &self.awaited {
            let Some(group) = self.groups.get(id).filter(|group| group.raft.is_leading()) else {
                continue;
            };
            let Some(keys) = group.machine.keys() else { continue };
            gone.extend(keys.waiters.gateways().map(|(node, life)| (*id, node, life)));
        }
        gone.retain(|(_, node, life)| self.is_absent(now, *node, *life));
        for (id, node, life) in gone {
            self.dismiss(now, id, (node, life), out);
        }
    }

    /// This node leads from now on. Who led `before` may have died, and that its clients wait may stand in entries that
    /// are not applied here yet: their wait ends before anything is pushed.
    pub(crate) fn dismiss_unheard(
        &mut self,
        now: Now,
        id: GroupId,
        before: NodeId,
        out: &mut Effects<Node>,
    ) {
        if self.level == 0 || self.groups[&id].machine.keys().is_none() {
            return; // Nobody waits there.
        }
        // A leader that has died was heard last up to a heartbeat after what its followers count from; one that has
        // handed over has voted just now.
        let lately = self.config.election.0 / 2;
        if before == self.identity.node || self.alive.is_heard(now, before, lately) {
            return;
        }
        if let Some(life) = self.peers.get(&before).map(|known| known.identity.life) {
            self.dismiss(now, id, (before, life), out);
        }
    }

    /// Whether nobody reads there what is given to clients of that life.
    fn is_absent(&mut self, now: Now, node: NodeId, life: u64) -> bool {
        if node == self.identity.node {
            return life != self.identity.life;
        }
        if self.cluster.nodes.is_gone(node) {
            return true;
        }
        let silence = self.alive.silence(now, node, &self.config);
        self.peers.get(&node).is_some_and(|known| known.identity.life > life)
            || silence >= self.config.heartbeat * self.often() * SILENT
            || silence >= self.config.election.1 && self.is_doubted(node)
    }

    fn dismiss(
        &mut self,
        now: Now,
        id: GroupId,
        (node, life): (NodeId, u64),
        out: &mut Effects<Node>,
    ) {
        let asker = Asker { node, life, number: 0 };
        // As if its request had come too early: nothing was taken, and it may be made again.
        let operation = Operation::Unblock { asker, outcome: Outcome::Stale(0) };
        self.propose_chore(now, id, operation, out); // Who leads next looks as well.
    }

    /// Nodes may have been struck out: the groups led here that keep anything for them are seen to at the next period.
    pub(crate) fn note_gone(&mut self) {
        let keeps = |id: &GroupId| self.groups[id].remembered_gone(&self.cluster.nodes).count() > 0;
        let keeping: Vec<GroupId> = self.census.led_by(self.identity.node).filter(keeps).collect();
        self.census.unsettled.extend(keeping);
    }

    /// Has a group that is led here forget the requests of nodes that are gone. Every release applies that alike.
    pub(crate) fn forget_gone(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get(&id) else { return };
        for node in group.remembered_gone(&self.cluster.nodes).collect::<Vec<_>>() {
            let session = Some(Session { node, life: LAST_LIFE, sequence: 1, low_water: 1 });
            self.propose_once(now, id, Body { session, epoch: 0, operation: Operation::Tick }, out);
        }
    }

    /// Notes if anybody waits in a group. That nobody does any more is seen at the next look, whatever became of it.
    pub(crate) fn note_awaited(&mut self, id: GroupId) {
        if self.groups[&id].has_waiters() {
            self.awaited.insert(id);
        }
    }
}

impl Group {
    /// As the leader: the nodes that are gone, and for which outcomes may still be kept.
    pub(crate) fn remembered_gone(&self, nodes: &Nodes) -> impl Iterator<Item = NodeId> {
        // Before its first change a register is this node's list of founders, from which one may be missing.
        let counts = self.raft.is_leading() && nodes.version() > 0;
        self.machine.gateways().filter(move |it| counts && nodes.is_gone(*it))
    }

    pub(crate) fn has_waiters(&self) -> bool {
        self.machine.keys().is_some_and(|keys| keys.waiters.gateways().next().is_some())
    }
}
