//! Do replicas that applied the same entries hold the same? Raft promises the same log; a bug in a command, a
//! flipped bit in memory or a table that lies would still make them differ, in silence.
//!
//! Every [`PERIOD`] the leader says what its state sums up to at an index (a sum kept by each change, so this
//! costs no scan). Each replica compares when its own state is at that very index, and answers with its own sum.
//! A replica that differs from what a majority has is told so. It is in quarantine from then on: it answers no
//! reads, proposes nothing, gives no snapshot or backup, and leads only to pass its log on; it still votes and
//! acknowledges, since its log is not in doubt. It fetches the state from the leader as a backup does
//! (`backup`), applies what its own log holds after that, and is a replica as any again. If more is written
//! meanwhile than its memory may hold, it takes no more, and catches up afterwards. If no sum has a
//! majority, nobody is believed: an event says so, and the operator names the replica that is to be rebuilt. A witness
//! has no sum, and does not count.
//!
//! Meanwhile a scan in slices, of some groups in each period, compares the sum with the entries themselves, so that a
//! sum that is wrong, or entries that changed under it, do not stay hidden. Whoever finds that makes the sum anew and
//! tells the leader, who would not ask again while nothing is written. It is in `doubt` then.

mod doubt;
mod rebuild;
mod scan;
mod vetting;

use crate::api::Event;
use crate::group::Group;
use crate::machine::Machine;
use crate::message::{Content, GroupId};
use crate::proposal::{Outcome, Session};
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, BTreeSet};
use protocol::{Effects, Input};
use rebuild::Rebuild;
pub(crate) use scan::Scan;
use stdx::{Duration, Mutant, NodeId, Now};
use vetting::Vetting;

/// How often replicas are compared.
pub(crate) const PERIOD: Duration = Duration::from_secs(10);

/// What a group knows about its replicas being equal.
#[derive(Clone, Debug, Default)]
pub(crate) struct Compared {
    /// As the leader: the index under comparison, and the sums that came.
    index: u64,
    pub(crate) sums: BTreeMap<NodeId, u64>,
    /// As a follower: compare once the state is at this index, and tell this node.
    pub(crate) due: Option<(u64, NodeId)>,
    /// Its sum was made anew since it was last asked for.
    is_revised: bool,
    /// What was applied then, until a majority has agreed.
    pub(crate) doubt: Option<u64>,
    /// As the leader: a judge that has another sum, while none has its own.
    rival: Option<NodeId>,
    /// As the leader: an operator has said since that this replica is right.
    pub(crate) is_trusted: bool,
    /// The index of the last copy that was given with a sum.
    lent: Option<u64>,
    /// As the leader: no sum has a majority. A copy of this state must not come to decide it.
    pub(crate) is_disputed: bool,
    vetting: Vetting,
    /// As the leader: the nodes that were told that they differ, and have not given its own sum since.
    wrong: BTreeSet<NodeId>,
    /// It was rebuilt, and a start would still bring back what it had before.
    pub(crate) is_unsaved: bool,
    /// It was rebuilt, and has given no sum since: a verdict is about the state that it had before.
    pub(crate) is_unheard: bool,
    /// This replica is not what a majority is.
    pub(crate) quarantined: bool,
    /// The state that it will have instead.
    rebuild: Option<Box<Rebuild>>,
}

impl Node {
    /// A period is over.
    pub(crate) fn compare(&mut self, now: Now, out: &mut Effects<Node>) {
        self.timers.set(Timer::Compare, Some(now.mono + PERIOD));
        self.begin_scan(now, out);
        self.save_users(out); // If something was in the way.
        self.lift_fences(now, out); // After a start `default` may catch up later than the catalog.
        // Only those of which something is new since all replicas were equal.
        for id in core::mem::take(&mut self.census.unsettled) {
            self.ask_for_sums(now, id, out);
            self.tell_revised(id, out);
            self.rebuild(now, id, out); // In quarantine, and refused the last time.
            if self.groups.get(&id).is_some_and(|group| group.compared.is_unsaved) {
                self.snapshot_now(id, out); // Something was in the way.
            }
            self.forget_gone(now, id, out);
            let open = |it: &Group| {
                let Compared { is_revised, is_unsaved, .. } = it.compared;
                let remembers = it.remembered_gone(&self.cluster.nodes).next().is_some();
                !it.is_fit() || is_revised || is_unsaved || it.compares() || remembers
            };
            if self.groups.get(&id).is_some_and(|group| open(group)) {
                self.census.unsettled.insert(id);
            }
        }
    }

    /// A follower says its sum unasked. If the leader last asked about another index, it will ask again anyway.
    fn tell_revised(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let is_open = |it: &Compared| it.is_revised || it.doubt.is_some();
        let group = self.groups.get(&id).filter(|it| is_open(&it.compared) && self.level > 0);
        let Some(group) = group.filter(|it| !it.raft.is_leading()) else { return };
        let Some(leader) = group.leader_node() else { return };
        let (index, sum) = (group.machine.applied(), group.machine.sum());
        // Early: it speaks of committed state.
        out.send_early(leader, self.packet(Content::Sum { group: id, index, sum }));
    }

    /// Whether a sum may be expected of the replica on `node`.
    fn can_judge(&self, now: Now, id: GroupId, node: NodeId) -> bool {
        let is_sound =
            self.catalog().partition(id).is_none_or(|it| !it.is_damaged(it.serving(), node));
        is_sound && (node == self.identity.node || self.answers(now, node))
    }

    fn ask_for_sums(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let me = self.identity.node;
        // A party that is lost must be replaced, right or wrong.
        let is_there = |node: &NodeId| self.can_judge(now, id, *node);
        let are_parties = |judges: &[NodeId]| judges.len() > 1 && judges.iter().all(is_there);
        let stays = |it: &Group| it.compared.is_disputed && are_parties(&it.judges());
        let is_disputed = self.groups.get(&id).is_some_and(|group| stays(group));
        let Some(group) = self.groups.get_mut(&id) else { return };
        // Followers may have applied more than their leader, but not more than it has committed.
        let index = group.raft.commit_index();
        if !group.raft.is_leading() || group.compared.quarantined || self.level == 0 {
            return; // Nodes without levels do not know the question.
        }
        group.compared.is_disputed = is_disputed;
        // Only a sum replaces a rival, and none comes where the leader was left alone.
        group.compared.rival = group.compared.rival.filter(|it| group.judges().contains(it));
        if !group.compares() {
            return; // Nothing has changed since all were equal.
        }
        (group.compared.index, group.compared.is_revised) = (index, false);
        let is_there = group.machine.applied() == index;
        group.compared.sums = is_there.then(|| (me, group.machine.sum())).into_iter().collect();
        group.compared.due = (!is_there).then_some((index, me));
        let members: Vec<NodeId> = group.full_nodes().collect();
        for node in members.into_iter().filter(|node| *node != me) {
            // Early: it asks about committed state.
            out.send_early(node, self.packet(Content::Compare { group: id, index }));
        }
    }

    /// Leaders compare nodes, and one whose catalog is behind may mean a replica that a witness has succeeded here.
    fn has_sum(&self, id: GroupId) -> bool {
        let takes_part = self.config.planted.is(Mutant::WitnessSums);
        self.groups.get(&id).is_some_and(|it| !it.info.is_witness() || takes_part)
    }

    /// A leader wants this replica's sum at `index`.
    pub(crate) fn compare_at(
        &mut self,
        id: GroupId,
        (index, from): (u64, NodeId),
        out: &mut Effects<Node>,
    ) {
        if !self.has_sum(id) {
            return;
        }
        let group = self.groups.get_mut(&id).expect("just seen");
        if group.machine.applied() <= index && group.info.keyspace.replica_on(from).is_some() {
            group.compared.due = Some((index, from));
            self.sum_if_due(id, out);
        }
    }

    /// The state has moved: it may be at the index that a leader asked about.
    pub(crate) fn sum_if_due(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some((index, from)) = group.compared.due else { return };
        if group.machine.applied() < index {
            return;
        }
        group.compared.due = None;
        // A learner's sum lets it vote.
        let is_premature =
            group.compared.is_unsaved && !group.raft.configuration().votes(group.info.replica);
        if group.machine.applied() == index && !is_premature {
            (group.compared.is_revised, group.compared.is_unheard) = (false, false);
            let sum = group.machine.sum();
            let content = Content::Sum { group: id, index, sum };
            out.send_early(from, self.packet(content)); // Early: it speaks of committed state.
        }
    }

    /// A replica has answered the leader.
    pub(crate) fn summed(
        &mut self,
        now: Now,
        id: GroupId,
        (from, index, sum): (NodeId, u64, u64),
        out: &mut Effects<Node>,
    ) {
        let me = self.identity.node;
        let Some(group) = self.groups.get_mut(&id) else { return };
        let judges = group.judges();
        let known = group.info.keyspace.replica_on(from).is_some();
        if !group.raft.is_leading() || group.compared.index != index || !known {
            return;
        }
        group.compared.sums.insert(from, sum);
        self.census.unsettled.insert(id); // It may have come unasked.
        let sums = group.compared.sums.clone();
        let keyspace = group.info.keyspace.name.clone();
        let agrees = |node: &NodeId| sums.get(node).is_some_and(|it| Some(it) == sums.get(&me));
        group.compared.wrong.retain(|node| !agrees(node));
        let is_old_rival = group.compared.rival == Some(from) && !group.compared.is_disputed;
        group.look_for_rival(me, &judges);
        match group.right_sum() {
            Some(right) => {
                let wrong = sums.iter().filter(|(_, sum)| **sum != right).map(|(node, _)| node);
                group.compared.wrong.extend(wrong.clone());
                group.compared.is_disputed = false;
                // Nobody could lead in place of an only voter: its turn comes when the others vote.
                let is_alone = group.raft.voters().iter().eq([group.info.replica]);
                for node in wrong.filter(|node| **node != me || !is_alone) {
                    if *node == me {
                        self.quarantine(now, id, index, out);
                    } else {
                        // Early: it says what a majority of replicas has computed.
                        out.send_early(*node, self.packet(Content::Diverged { group: id, index }));
                    }
                }
                for (node, _) in sums.iter().filter(|(_, sum)| **sum == right) {
                    self.tell_agreed(id, *node, (index, right), out);
                }
            }
            None if judges.iter().all(|it| sums.contains_key(it)) => {
                group.compared.is_disputed = true;
                Node::event(out, Event::NoMajority { keyspace, index });
            }
            // For a whole period nobody has come who could decide it.
            None if is_old_rival && group.compared.rival.is_some() => {
                Node::event(out, Event::NoMajority { keyspace, index });
            }
            None => {}
        }
    }

    /// A peer is in a new life: what its log brought back was compared with nothing yet.
    pub(crate) fn forget_sums(&mut self, node: NodeId) {
        for id in self.census.led_by(self.identity.node).collect::<Vec<_>>() {
            let group = self.groups.get_mut(&id).expect("led here");
            if group.info.keyspace.replica_on(node).is_some() {
                group.compared.vetting = Vetting::default();
            }
            if group.compared.sums.remove(&node).is_some() {
                self.census.unsettled.insert(id);
            }
        }
    }

    /// This replica is not what a majority is at `index`.
    pub(crate) fn quarantine(
        &mut self,
        now: Now,
        id: GroupId,
        index: u64,
        out: &mut Effects<Node>,
    ) {
        if self.has_sum(id) {
            self.set_aside(now, id, |keyspace| Event::Diverged { keyspace, index }, out);
        }
    }

    /// An operator says that this replica is wrong. It must follow a leader, whose state it takes.
    pub(crate) fn distrust(
        &mut self,
        now: Now,
        (id, name): (GroupId, &str),
        out: &mut Effects<Node>,
    ) -> Result<(), String> {
        let me = self.identity.node;
        let served = self.groups.get(&id).filter(|_| !self.halted(id));
        let Some(group) = served.filter(|group| !group.info.is_witness()) else {
            return Err(format!("ERR node {me} holds no state of {name}: ask a node that does"));
        };
        if group.machine.keys().is_some_and(|keys| keys.is_partial(self.config.planted)) {
            return Err(format!("TRYAGAIN {name} is being restored"));
        }
        // After a start its log may know of a move that its catalog does not.
        let moving = self.catalog().partition(id).and_then(|it| it.move_underway());
        let only = [(group.info.replica, me)];
        let is_heir = moving.is_some_and(|it| it.to == only)
            || group.raft.voters().iter().eq([group.info.replica]);
        if is_heir && !group.raft.is_leading() {
            return Err(format!("ERR {name} is being moved to node {me} alone: cancel that first"));
        }
        match group.leader_node() {
            None => return Err(format!("TRYAGAIN node {me} knows no leader of {name}")),
            Some(leader) if leader == me => {
                return Err(format!(
                    "ERR node {me} leads {name}: let a replica that is right lead"
                ));
            }
            Some(leader) if group.full_nodes().all(|node| node != leader) => {
                return Err(format!("TRYAGAIN a witness leads {name}"));
            }
            Some(_) => self.set_aside(now, id, |keyspace| Event::Distrusted { keyspace }, out),
        }
        Ok(())
    }

    fn set_aside(
        &mut self,
        now: Now,
        id: GroupId,
        why: impl FnOnce(String) -> Event,
        out: &mut Effects<Node>,
    ) {
        // Nobody is to get this state, not a client, a follower, or a start that finds it as a snapshot.
        self.end_view(id);
        self.forget_answers(id);
        // Its log is whole, only its state is not: another may lead at once.
        self.drive(now, id, Input::Request(raft::Request::StepDown), out);
        let Some(group) = self.groups.get_mut(&id) else { return };
        self.census.unsettled.insert(id);
        if !core::mem::replace(&mut group.compared.quarantined, true) {
            Node::event(out, why(group.info.keyspace.name.clone()));
            self.lose_track(Some(id));
            self.tell_fitness(id, out);
        }
        self.rebuild(now, id, out);
    }
}

impl Group {
    /// As the leader: the sum that a majority has.
    fn right_sum(&self) -> Option<u64> {
        let (judges, sums) = (self.judges(), &self.compared.sums);
        let has = |sum: &u64| judges.iter().filter(|it| sums.get(it) == Some(sum)).count();
        sums.values().copied().find(|sum| has(sum) >= protocol::quorum::majority(judges.len()))
    }

    /// What is known of a request that waits or has waited, if this replica is to be believed.
    pub(crate) fn waited(&self, session: &Session) -> Option<Outcome> {
        self.machine.waited(session).filter(|_| !self.is_quarantined())
    }

    /// Whether it fetches a state. It will go on from its own log, wherever that state ends.
    pub(crate) fn is_being_rebuilt(&self) -> bool {
        self.compared.rebuild.is_some()
    }

    /// The index of the state that it fetches, once the head has come.
    pub(crate) fn fetched_at(&self) -> Option<u64> {
        self.compared.machine().map(Machine::applied)
    }

    /// Whether this replica leads, and has yet to see that all hold what it holds.
    fn compares(&self) -> bool {
        let Compared { sums, index, is_revised, .. } = &self.compared;
        let all = sums.len() == self.full_nodes().count() && !is_revised;
        let equal = sums.values().all(|sum| Some(sum) == sums.values().next());
        let serves = self.raft.is_leading() && !self.info.is_witness();
        serves && !(*index == self.machine.applied() && all && equal)
    }

    /// Whether it may be given the lead.
    pub(crate) fn is_fit(&self) -> bool {
        !self.compared.quarantined && self.compared.doubt.is_none()
    }

    /// Whether this replica must not be read from.
    pub fn is_quarantined(&self) -> bool {
        self.compared.quarantined
    }
}
