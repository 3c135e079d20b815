//! A damaged replica under Raft is replaced by a new one on the same node, and nobody has to ask for it.
//!
//! | who | does what |
//! | --- | --- |
//! | its node | notes the loss (`damage`); when that is durable, tells the catalog's leader until the catalog knows |
//! | the catalog's leader | moves the partition to the nodes that it is on, once those that are sound can agree |
//! | all | as in any move (`moves`), which gives a damaged replica's node a new one (`catalog::damage`) |
//!
//! **Why a new replica.** The old one has forgotten votes and acknowledgements. Filled again under its id, it could
//! help to elect a leader that lacks what it once helped to commit (Alagappan et al., *Protocol-Aware Recovery for
//! Consensus-Based Storage*, FAST 2018). To Raft it has crashed for good, and another joins.
//!
//! **A damaged partition that is dropped** may have no majority to close it. Its sound replicas give themselves up, as
//! if they were damaged too, until the catalog sees that it is lost.

use crate::catalog::{CATALOG_GROUP, Change, Stage};
use crate::message::{Content, Replica};
use crate::proposal::Operation;
use crate::quorum::is_leaderless;
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{Mutant, NodeId, Now};

/// In election timeouts: after a move that was given up no repair begins for so long. An operator may want the
/// partition elsewhere, and a disk that spoils each new replica must not keep a leader sending.
const RESPITE: u32 = 20;
/// In election timeouts: so long a damaged partition that is dropped has to close. And to find out who is up: a node
/// that starts believes it of all.
const GRACE: u32 = 10;

impl Node {
    /// Takes the steps that are this node's; looks again after an election timeout, if some may be left.
    pub(crate) fn drive_repairs(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.level < crate::level::REPAIRS {
            return;
        }
        self.give_up_dropped(now, out);
        let group = &self.groups[&CATALOG_GROUP];
        let replicas = self.unreported();
        let repairs = self.leads_catalog() && !self.catalog().damaged().is_empty();
        let again = repairs || !replicas.is_empty() || !self.closing_until.is_empty();
        self.timers.set(Timer::Repair, again.then(|| now.mono + self.config.usual_election().1));
        if let Some(leader) = group.leader_node().filter(|_| !replicas.is_empty()) {
            // A promise that they never speak again, though the next start may find nothing wrong with them.
            out.send(leader, self.packet(Content::Damaged { replicas }));
        }
        if repairs {
            self.repair_next(now, out);
            self.close_lost(now, out);
        }
    }

    fn repair_next(&mut self, now: Now, out: &mut Effects<Node>) {
        let until = now.mono + self.config.election.1 * RESPITE;
        let recalled = self.catalog().moves().filter(|(_, it)| it.stage == Stage::Recalled);
        let recalled: Vec<_> = recalled.map(|(partition, _)| (partition.group, until)).collect();
        self.unrepaired_until.extend(recalled);
        self.unrepaired_until.retain(|_, until| *until > now.mono);
        // With nothing on its way, a step meets the very catalog for which it was chosen.
        let group = &self.groups[&CATALOG_GROUP];
        if group.machine.applied() < group.raft.last_index() {
            return;
        }
        let up = |node| node == self.identity.node || self.answers(now, node);
        let is_due = |group| !self.unrepaired_until.contains_key(&group);
        if let Some(change) = self.catalog().next_repair(&up, is_due, self.config.planted) {
            self.propose_change(now, change, out);
        }
    }

    /// Only if enough are up to do the same: else a group that could yet close would be neither closed nor known to be
    /// lost.
    fn give_up_dropped(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.level < crate::level::DROP_DAMAGED {
            return; // The catalog's leader may wait for nothing but the group.
        }
        let damaged = self.catalog().partitions().filter(|(_, it)| !it.damaged.is_empty());
        let dropped = damaged.filter(|(keyspace, _)| self.catalog().is_dropping(&keyspace.name));
        let held = dropped.map(|(_, it)| it.group).filter(|id| self.groups.contains_key(id));
        let grace = now.mono + self.config.election.1 * GRACE;
        let until = |id| self.closing_until.get(&id).copied().unwrap_or(grace);
        self.closing_until = held.map(|id| (id, until(id))).collect();
        let is_hasty = self.config.planted.is(Mutant::GiveUpInVain);
        let up = |node| node == self.identity.node || self.answers(now, node) || is_hasty;
        let ends = |id: &_| self.catalog().partition(*id).is_some_and(|it| it.is_lost_without(up));
        let late = self.closing_until.iter().filter(|(_, until)| **until <= now.mono);
        let due: Vec<_> = late.map(|(id, _)| *id).filter(ends).collect();
        if !due.is_empty() {
            self.give_up(now, &due, "another replica, and the keyspace is dropped", out);
        }
    }

    /// A keyspace that is dropped waits for its groups to close. One that is lost cannot, and need not: it commits and
    /// confirms nothing that is asked from now on. Only its last lease must have run out, which is shorter than one
    /// and a half of the usual longest election timeouts (`timeouts`); two allow for this node's clock.
    fn close_lost(&mut self, now: Now, out: &mut Effects<Node>) {
        let is_hasty = self.config.planted.is(Mutant::DropUnclosed);
        let all = self.catalog().partitions().map(|(_, partition)| partition);
        let lost = all.filter(|it| it.is_lost() || is_hasty && !it.damaged.is_empty());
        let since = |group| self.lost_since.get(&group).copied().unwrap_or(now.mono);
        self.lost_since = lost.map(|it| (it.group, since(it.group))).collect();
        for (group, since) in self.lost_since.clone() {
            if now.mono >= since + self.config.usual_election().1 * 2
                || self.config.planted.is(Mutant::CloseLostAtOnce)
            {
                self.count_as_closed(now, group, out);
            }
        }
    }

    /// The replicas that the catalog still counts on, and that are damaged here; or were deleted, by a catalog that
    /// differed from the others.
    fn unreported(&self) -> Vec<NodeId> {
        let is_news = |info: &&Replica| {
            let partition = self.catalog().partition(info.group);
            !is_leaderless(info.keyspace.contract.replication)
                && partition.is_some_and(|it| it.counts_on(info.replica))
                && !self.config.planted.is(Mutant::HideDamage)
        };
        let missed = self.moves.gone.keys().filter_map(|id| {
            let (keyspace, partition) = self.catalog().served_by(*id)?;
            let replica = partition.replica_on(self.identity.node)?;
            let is_missed = self.moves.is_gone(*id, replica) && partition.counts_on(replica);
            let is_held =
                self.groups.contains_key(id) || is_leaderless(keyspace.contract.replication);
            (is_missed && !is_held).then_some(replica)
        });
        self.damaged().filter(is_news).map(|info| info.replica).chain(missed).collect()
    }

    /// A node says which of its replicas are damaged.
    pub(crate) fn hear_damaged(
        &mut self,
        now: Now,
        replicas: Vec<NodeId>,
        out: &mut Effects<Node>,
    ) {
        if self.catalog().partitions().any(|(_, it)| replicas.iter().any(|id| it.counts_on(*id))) {
            self.propose_change(now, Change::Damaged { replicas }, out);
        }
    }

    /// Once, if the catalog is led here. Whoever wants the change looks later whether it was made.
    pub(crate) fn propose_change(&mut self, now: Now, change: Change, out: &mut Effects<Node>) {
        self.propose_chore(now, CATALOG_GROUP, Operation::Catalog(Box::new(change)), out);
    }
}
