//! What is wrong must not spread: a copy of a state would be its second vote, and the sound replica be overwritten.
//!
//! A copy comes with the sum that its sender has kept of the entries. The receiver makes its own of those that arrive
//! (Saltzer, Reed and Clark: from the write to the last replica). If the two differ it takes nothing, and the sender's
//! sum becomes that of what it really holds, as after a scan.
//!
//! A replica whose sum was made anew is in doubt until a majority has the same. It is given no lead and hands over the
//! one that it has. Where two others could outvote it, it gives its state to nobody, unless an operator trusts it.
//! Nor does a leader that differs from another judge, and has no majority, fill the replica that would decide.
//!
//! A node's own snapshots are copies too, for its next life: a start makes a sum that would fit anything.

use crate::api::Event;
use crate::group::Group;
use crate::level::COPIES;
use crate::machine::Machine;
use crate::message::{Content, GroupId};
use crate::snapshot::Purpose;
use crate::state::Node;
use protocol::Effects;
use stdx::{Mutant, NodeId, Now};

impl Node {
    /// The entries of the replica here were not what its sum said, which is now theirs.
    pub(crate) fn revised(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let planted = self.config.planted;
        let group = self.groups.get_mut(&id).expect("its sum was made anew");
        Node::event(out, Event::SumWrong { keyspace: group.info.keyspace.name.clone() });
        group.compared.lent = None;
        if planted.is(Mutant::KeepNewSum) {
            return;
        }
        (group.compared.is_revised, group.compared.is_unheard) = (true, false); // It says it unasked.
        self.census.unsettled.insert(id);
        let has_company = group.full_nodes().count() > 1;
        if has_company && self.level >= COPIES && !planted.is(Mutant::SpreadInDoubt) {
            (group.compared.doubt, group.compared.is_trusted) =
                (Some(group.machine.applied()), false);
            self.tell_fitness(id, out);
        }
    }

    /// As the leader: a majority has the sum of `node`, which may be waiting for that.
    pub(super) fn tell_agreed(
        &mut self,
        id: GroupId,
        node: NodeId,
        (index, sum): (u64, u64),
        out: &mut Effects<Node>,
    ) {
        let Some(group) = self.groups.get(&id).filter(|_| self.level >= COPIES) else { return };
        if node == self.identity.node {
            self.agreed(id, (index, sum), out);
        } else if group.info.keyspace.replica_on(node).is_some_and(|it| group.raft.shuns(it)) {
            // Early: it says what a majority of replicas has computed.
            out.send_early(node, self.packet(Content::Agreed { group: id, index, sum }));
        }
    }

    /// A majority has this replica's `sum` at `index`.
    pub(crate) fn agreed(
        &mut self,
        id: GroupId,
        (index, sum): (u64, u64),
        out: &mut Effects<Node>,
    ) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let machine = &group.machine;
        let is_of_new_sum =
            |since: &mut u64| index > *since || (index, sum) == (machine.applied(), machine.sum());
        if group.compared.doubt.take_if(is_of_new_sum).is_some() {
            // Its snapshot may bring the doubt back, also one that is being written.
            group.compared.is_unsaved = true;
            if group.view.as_ref().is_some_and(|it| matches!(it.purpose, Purpose::Write { .. })) {
                self.end_view(id);
            }
            self.census.unsettled.insert(id);
            self.tell_fitness(id, out);
        }
    }

    /// An operator says that this replica is right. That holds while it leads, and until more is found against it.
    pub(crate) fn trust(
        &mut self,
        (id, name): (GroupId, &str),
        out: &mut Effects<Node>,
    ) -> Result<(), String> {
        let me = self.identity.node;
        let Some(group) = self.groups.get_mut(&id).filter(|it| it.raft.is_leading()) else {
            return Err(format!(
                "ERR node {me} does not lead {name}: only a leader gives its state"
            ));
        };
        if group.is_quarantined() {
            return Err(format!("ERR {name} is in quarantine at node {me}"));
        }
        if group.is_fit() && !group.is_disputed() {
            return Err(format!("ERR nothing speaks against {name} at node {me}"));
        }
        group.compared.is_trusted = true;
        Node::event(out, Event::Trusted { keyspace: group.info.keyspace.name.clone() });
        Ok(())
    }

    /// Whether a snapshot for the replica `to` would only bring the leader's state a second vote.
    pub(crate) fn would_break_tie(&self, now: Now, id: GroupId, to: NodeId) -> bool {
        !self.groups[&id].compared.is_trusted && self.rivals(now, id).any(|it| it != to)
    }

    /// The voters with another sum than this leader's, while no majority says who is right. Not those that are gone, or
    /// do not trust themselves.
    pub(crate) fn rivals(&self, now: Now, id: GroupId) -> impl Iterator<Item = NodeId> {
        let group = &self.groups[&id];
        let (sums, planted) = (&group.compared.sums, self.config.planted);
        let first = group.compared.rival.filter(|_| !planted.is(Mutant::SpreadInDoubt));
        let own = first.and(sums.get(&self.identity.node));
        let more = sums.iter().filter(move |(_, sum)| own.is_some_and(|own| own != *sum));
        let nodes = first.into_iter().chain(more.map(|(node, _)| *node));
        nodes
            .filter(move |node| self.can_judge(now, id, *node))
            .filter_map(|node| group.info.keyspace.replica_on(node))
            .filter(|it| group.raft.configuration().votes(*it) && !group.raft.shuns(*it))
    }

    /// The state is about to be copied: what its entries are to sum up to. Nothing is promised of one in doubt, which
    /// is given only for want of a better.
    pub(crate) fn lend(&mut self, id: GroupId) -> Option<u64> {
        let group = self.groups.get_mut(&id).expect("it is being frozen");
        let is_sure = group.compared.doubt.is_none() && self.level >= COPIES;
        let keys = group.machine.keys().filter(|_| is_sure)?;
        group.compared.lent = Some(group.machine.applied());
        Some(keys.db.true_sum()).filter(|_| !self.config.planted.is(Mutant::TrustCopies))
    }

    /// What the entries of a snapshot in the own log are to sum up to. In doubt, what they do not.
    pub(crate) fn sum_for_start(&self, id: GroupId) -> Option<u64> {
        let group = &self.groups[&id];
        let is_said = self.level >= COPIES && !self.config.planted.is(Mutant::TrustOwnSnapshot);
        let sum = group.machine.keys().filter(|_| is_said)?.db.true_sum();
        Some(if group.compared.doubt.is_some() { !sum } else { sum })
    }

    /// A whole `copy` has come from the leader: whether it is not what was `promised`. Then the leader is told.
    pub(crate) fn is_miscopied(
        &self,
        id: GroupId,
        (copy, promised): (&Machine, Option<u64>),
        out: &mut Effects<Node>,
    ) -> bool {
        let Some(by) = copy.excess(promised) else { return false };
        let group = &self.groups[&id];
        if let Some(peer) = group.leader_node() {
            let keyspace = group.info.keyspace.name.clone();
            let reason = "the entries of a state are not what the sender's sum says".into();
            Node::event(out, Event::MessageDamaged { peer, keyspace, reason });
            // Early: it speaks of committed state.
            let content = Content::Miscopied { group: id, index: copy.applied(), by };
            out.send_early(peer, self.packet(content));
        }
        true
    }

    /// The entries that were given away at `index` sum up to so much more than was promised.
    pub(crate) fn miscopied(
        &mut self,
        id: GroupId,
        (index, by): (u64, u64),
        out: &mut Effects<Node>,
    ) {
        let group = self.groups.get_mut(&id).filter(|it| it.compared.lent == Some(index));
        let Some(keys) = group.and_then(|it| it.machine.keys_mut()) else { return };
        keys.db.revise_sum(by);
        self.revised(id, out);
    }
}

impl Machine {
    /// By how much its entries sum up to more than was `promised`, if at all.
    pub(crate) fn excess(&self, promised: Option<u64>) -> Option<u64> {
        Some(self.keys()?.db.true_sum().wrapping_sub(promised?)).filter(|by| *by != 0)
    }
}

impl Group {
    /// Whether it leads, and has found that replicas differ and that no majority says how.
    pub(crate) fn is_disputed(&self) -> bool {
        self.raft.is_leading() && (self.compared.is_disputed || self.compared.rival.is_some())
    }

    /// As the leader `me`: a sum has come.
    pub(super) fn look_for_rival(&mut self, me: NodeId, judges: &[NodeId]) {
        let (sums, before) = (&self.compared.sums, self.compared.rival);
        let Some(own) = sums.get(&me) else { return };
        let others = judges.iter().copied().filter(|it| *it != me && sums.contains_key(it));
        if others.clone().next().is_none() {
            return;
        }
        // Among five an ally may answer first, and decides nothing.
        let differs =
            before.into_iter().chain(others).find(|it| sums.get(it).is_some_and(|it| it != own));
        let rival = differs.or(before.filter(|it| !sums.contains_key(it)));
        self.compared.rival = rival.filter(|_| self.right_sum() != Some(*own));
        // Trust is of no more use, or was given without knowing of this one.
        self.compared.is_trusted &= self.compared.rival.is_some() && before.is_some();
    }

    /// Whether another had better lead.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.compared.doubt.is_some() && !self.compared.is_trusted
    }

    /// Whether its state is for nobody yet.
    pub(crate) fn withholds(&self) -> bool {
        let voters = || self.raft.voters().iter().filter(|it| !self.raft.is_witness(*it)).count();
        self.is_in_doubt() && voters() > 2
    }
}
