//! Replicas come and go: a keyspace moves to other nodes while it is served.
//!
//! | who | does what |
//! | --- | --- |
//! | the catalog | announces the move; each new replica gets an id that nobody had (`catalog/moves.rs`) |
//! | a new node | creates its replica, by a record; it does not count until the group's log says so |
//! | the group's leader | has learners; when they have caught up, changes the voters in one joint step |
//! | the group | commits that the move is over (`Operation::Settle`): from then on no leader acts on it |
//! | its leader | tells the catalog |
//! | a node left out | deletes its replica and remembers that it was there ([`Moves::gone`]) |
//!
//! Each step is taken by looking at what there is, so it may be taken again, by whoever leads then, after any crash.
//!
//! **Why the group settles.** Whoever leads may know an old catalog, and take up a move that another leader ended long
//! ago, whose new replicas may be deleted by now. What the group's own log has settled, every later leader has
//! applied before it may change anything (raft refuses changes before an entry of its own term is committed).
//!
//! **Why tombstones.** A node that starts knows, for a while, an older catalog, and finds older records in its log.
//! Either would bring a deleted replica back, empty or with holes, and it would vote again: for a server that has not
//! heard of the move, it is one of three. Ids only grow, so one number per group tells all that were here.

use crate::api::Event;
use crate::catalog::{CATALOG_GROUP, Change, Move, Stage};
use crate::gateway::Owner;
use crate::group::{Asker, Group};
use crate::message::{GroupId, Replica};
use crate::proposal::{Operation, Outcome};
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use protocol::{Effects, Input};
use stdx::{Duration, Instant, Mutant, NodeId, NodeSet, Now, Numbered, Planted};
use wire::wire_struct;

/// A move that deposes a leader waits so long at most for whoever fetches its state.
const FOR_A_BACKUP: Duration = Duration::from_secs(10 * 60);
/// In election timeouts: how long a replica that has declined to lead is not asked again.
const ASK_AGAIN: u32 = 10;

/// What a node remembers of groups that were moved; durable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moves {
    /// The voters with which the log of a group begins, where they are not simply its members.
    pub founders: BTreeMap<GroupId, Vec<NodeId>>,
    /// The newest replica of each group that was deleted here: neither it nor one before it comes back.
    pub gone: BTreeMap<GroupId, NodeId>,
}

wire_struct!(Moves { founders, gone });

impl Moves {
    /// Whether a replica of this node was deleted.
    pub(crate) fn is_gone(&self, group: GroupId, replica: NodeId) -> bool {
        self.gone.get(&group).is_some_and(|newest| replica <= *newest)
    }

    /// The founding voters of a replica's group.
    pub(crate) fn founders(&self, info: &Replica) -> NodeSet {
        match self.founders.get(&info.group) {
            Some(founders) => founders.iter().copied().collect(),
            None => info.keyspace.members.iter().map(|(replica, _)| *replica).collect(),
        }
    }
}

impl Node {
    /// The catalog has moved: replicas that it no longer names go, the others learn where all are.
    pub(crate) fn follow_moves(&mut self, now: Now, out: &mut Effects<Node>) {
        let (mut gone, mut members) = (Vec::new(), Vec::new());
        for (partition, it) in self.catalog().moves() {
            let id = partition.group;
            let held = self.groups.get(&id).map(|group| &group.info);
            let Some(info) = held.or(self.damaged.get(&id).map(|lost| &lost.info)) else {
                continue;
            };
            // Damaged. Over quorums a node never gets another replica: to delete this would only hide the loss.
            if crate::quorum::is_leaderless(info.keyspace.contract.replication) {
                continue;
            }
            if self.catalog().is_gone(partition, info.replica) {
                gone.push(id);
                continue;
            }
            if held.is_none() {
                continue; // Damaged: it speaks to nobody.
            }
            let known = &info.keyspace.members;
            let is_named = |place| partition.members.contains(place);
            if known.len() == partition.members.len()
                && known.is_sorted()
                && known.iter().all(is_named)
            {
                continue; // As nearly all are.
            }
            let mut all = partition.members.clone();
            // What this catalog does not know yet, a newer one has said before the last start.
            let newer = |place: &&(NodeId, NodeId)| {
                !all.contains(place) && !self.catalog().is_gone(partition, place.0)
            };
            let newer: Vec<(NodeId, NodeId)> = known.iter().filter(newer).copied().collect();
            all.extend(newer);
            all.sort_unstable();
            if all != *known {
                members.push((id, all, it.founders.clone()));
            }
        }
        let learnt = !members.is_empty();
        for (id, all, founders) in members {
            self.moves.founders.insert(id, founders);
            // Nobody would miss a quiet leader that has no address any more.
            let quiet = self.groups.get(&id).filter(|group| group.raft.is_quiet());
            let leader = quiet.and_then(|group| group.raft.leader());
            if let Some(peer) = leader.filter(|it| all.iter().all(|(replica, _)| replica != it)) {
                self.drive(now, id, Input::Request(raft::Request::PeerDown { peer }), out);
            }
            if let Some(group) = self.groups.get_mut(&id) {
                group.info.keyspace.members = all;
                self.census.look(id, group); // Its leader may have had no address until now.
            }
        }
        if gone.is_empty() && learnt {
            self.write_base(out); // Else the deletion does.
        }
        self.delete_replicas(now, &gone, out);
    }

    /// The members of these groups have agreed to do without the replicas here, and the catalog knows. One record
    /// says so for all: it names every replica that is left.
    pub(crate) fn delete_replicas(&mut self, now: Now, ids: &[GroupId], out: &mut Effects<Node>) {
        if ids.is_empty() {
            return;
        }
        let askers: Vec<Vec<Asker>> = ids.iter().map(|id| self.drop_replica(*id, out)).collect();
        self.write_base(out);
        self.release_log(out);
        for (id, askers) in ids.iter().copied().zip(askers) {
            for asker in askers {
                self.answer_read(now, id, asker, Outcome::NotLeader(None), out);
            }
            self.resubmit_group(now, id, out);
        }
    }

    /// Takes a replica out of memory; who was waiting to read it.
    pub(crate) fn drop_replica(&mut self, id: GroupId, out: &mut Effects<Node>) -> Vec<Asker> {
        assert_ne!(id, CATALOG_GROUP, "every node holds the catalog");
        self.give_up_rebuild(id, out);
        let lost = self.damaged.remove(&id).map(|lost| lost.info);
        self.said.retain(|(said, _)| *said != id);
        for timer in [Timer::Raft(id), Timer::Expiry(id), Timer::Backup(id), Timer::Rebuild(id)] {
            self.timers.set(timer, None);
        }
        if self.groups.contains_key(&id) {
            self.tend_no_more(id, out);
        }
        let group = self.groups.remove(&id);
        let (held, reads) = group.map_or((None, Numbered::default()), |group| {
            self.census.remove(id, &group);
            let (info, reads) = self.sweep.dissolve(*group);
            (Some(info), reads)
        });
        let info = held.or(lost).expect("only what is here is deleted");
        if !self.config.planted.is(Mutant::ForgetTombstone) {
            self.moves.gone.insert(id, info.replica);
        }
        Node::event(out, Event::ReplicaDeleted { keyspace: info.keyspace.name });
        reads.values().map(|read| read.asker).collect()
    }

    /// Whether the replica here is the one to ask who leads. Before a move has admitted it, and after one has left it
    /// behind, it hears of nobody.
    pub(crate) fn follows(&self, id: GroupId) -> bool {
        let Some(group) = self.groups.get(&id) else { return false };
        group.leader_node().is_some() || !self.catalog().is_moving(id)
    }

    /// Takes every move of a group that is led here one step further, if it can go; looks again after a heartbeat.
    pub(crate) fn drive_moves(&mut self, now: Now, out: &mut Effects<Node>) {
        let led = |id: &GroupId| self.groups.get(id).is_some_and(|group| group.raft.is_leading());
        let underway = self.catalog().moves().filter(|(_, it)| it.is_underway());
        let due: Vec<(GroupId, String, Move)> = underway
            .map(|(partition, it)| (partition.group, partition.name.clone(), it.clone()))
            .filter(|(id, ..)| led(id))
            .collect();
        let again = (!due.is_empty()).then(|| now.mono + self.config.heartbeat);
        self.timers.set(Timer::Move, again);
        for (id, name, it) in due {
            self.drive_move(now, id, (name, &it), out);
        }
        self.drive_owners(now, out);
    }

    fn drive_move(
        &mut self,
        now: Now,
        id: GroupId,
        (name, it): (String, &Move),
        out: &mut Effects<Node>,
    ) {
        let group = &self.groups[&id];
        let step = it.next(group, self.rivals(now, id).next().is_some(), self.config.planted);
        let hasty = self.config.planted.is(Mutant::MovedTooSoon)
            && *group.raft.voters() == replicas(&it.to);
        if hasty || step == Some(Step::Report) {
            let given_up = *group.raft.voters() == replicas(&it.from);
            let asked = self.gateway.ops.values().any(|op| op.owner == Owner::Move(id));
            if !asked {
                let change = Change::Moved { name, epoch: it.epoch, given_up };
                let request = (Owner::Move(id), true, Operation::Catalog(Box::new(change)));
                self.request(now, CATALOG_GROUP, request, out);
            }
            return;
        }
        let decides = match &step {
            Some(Step::Change { voters, .. }) => voters != group.raft.voters(),
            other => matches!(other, Some(Step::HandOver(_))),
        };
        // From the first step on, so that the sums come while learners catch up.
        if step.is_some() && !self.vet(now, id, it, out) && decides {
            return;
        }
        let is_patient = |since: Instant| now.mono.since(since) < FOR_A_BACKUP;
        let is_careless = self.config.planted.is(Mutant::LeaveToAnybody);
        if decides && !is_careless && it.held_up(&self.groups[&id]).is_some_and(is_patient) {
            return;
        }
        match step {
            None | Some(Step::Report) => {}
            Some(Step::Settle) => {
                let operation = Operation::Settle { epoch: it.epoch };
                // Refused, it is tried again by whoever leads then.
                self.propose_chore(now, id, operation, out);
            }
            Some(Step::HandOver(heir)) => self.leave_to(now, id, heir, out),
            Some(Step::Change { voters, learners }) => {
                // Nobody waits for the answer: what it came to is seen in the configuration.
                let change = raft::Request::Change { context: 0, voters, learners };
                self.drive(now, id, Input::Request(change), out);
            }
        }
    }

    /// Asks a replica to lead; seldom, since writes wait for one that declines.
    fn leave_to(&mut self, now: Now, id: GroupId, to: NodeId, out: &mut Effects<Node>) {
        let group = self.groups.get_mut(&id).expect("led here");
        if now.mono >= group.asks_heir && group.raft.could_lead(now.mono, to) {
            group.asks_heir = now.mono + self.config.election.1 * ASK_AGAIN;
            self.drive(now, id, Input::Request(raft::Request::Transfer { to }), out);
        }
    }
}

/// What the leader of a group does next about a move.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// Ask for these members. Refused until the learners have caught up, and whenever something else is under way.
    Change { voters: NodeSet, learners: NodeSet },
    /// Let this replica lead, which is to be the only one. In quarantine it declines, and so keeps those that it
    /// is rebuilt from.
    HandOver(NodeId),
    /// Commit that the move is over.
    Settle,
    /// Tell the catalog.
    Report,
}

fn replicas(places: &[(NodeId, NodeId)]) -> NodeSet {
    places.iter().map(|(replica, _)| *replica).collect()
}

impl Move {
    /// Goes only by the group's own log and state, this move, and whether its leader [has a rival](Node::rivals).
    fn next(&self, group: &Group, has_rival: bool, planted: Planted) -> Option<Step> {
        let (raft, state) = (&group.raft, &group.machine);
        // Whether an earlier leader has settled it is known once an entry of this term is applied. All that is
        // committed may never be, on a busy disk.
        let current = raft.is_settled() && group.applied_term == raft.term();
        let is_busy = planted.is(Mutant::MoveWhenIdle) && !group.queue.is_empty();
        if !current || is_busy || group.is_quarantined() {
            return None;
        }
        if state.moved() >= self.epoch {
            return Some(Step::Report);
        }
        let (from, to) = (replicas(&self.from), replicas(&self.to));
        let now = raft.configuration();
        let new: NodeSet = to.iter().filter(|id| !from.contains(*id)).collect();
        let none = NodeSet::new();
        // What a crash brought back would be the only copy.
        let is_heir = to.iter().eq([group.info.replica]) && self.stage == Stage::Underway;
        if is_heir && group.compared.is_unsaved {
            return None;
        }
        if now.voters == to {
            return Some(Step::Settle);
        }
        if now.voters != from {
            return None; // A move of which this node's catalog does not know yet.
        }
        let is_left_to_another = to.len() == 1
            && new.is_empty()
            && !to.contains(group.info.replica)
            && !planted.is(Mutant::LeaveToAnybody);
        Some(match self.stage {
            Stage::Recalled if now.learners.is_empty() => Step::Settle,
            Stage::Recalled => Step::Change { voters: from, learners: none },
            _ if now.learners != new => Step::Change { voters: from, learners: new },
            _ if (group.compared.is_disputed || has_rival) && self.would_decide(group) => {
                return None;
            }
            _ if is_left_to_another => Step::HandOver(self.to[0].0),
            _ => Step::Change { voters: to, learners: none },
        })
    }

    /// Whether a new voter would decide a dispute by being a copy of one side, which no operator has chosen.
    fn would_decide(&self, group: &Group) -> bool {
        !group.has_trusted_learners() && self.to.iter().any(|it| !self.from.contains(it))
    }

    /// Since when a backup or a rebuild reads from this replica, if that is to go: it would have to begin anew.
    fn held_up(&self, group: &Group) -> Option<Instant> {
        group.fetched_since().filter(|_| !replicas(&self.to).contains(group.info.replica))
    }

    /// How far it is, in words; as the replica here sees it, if there is one.
    pub(crate) fn progress(&self, group: Option<&Group>) -> &'static str {
        let members = group.map(|group| group.raft.configuration());
        match (self.stage, members) {
            (Stage::Done, _) => "done",
            (Stage::GivenUp, _) => "given up",
            (_, Some(now)) if now.is_joint() => "both sides must agree",
            (_, Some(now)) if now.voters == replicas(&self.to) => "the old replicas go",
            (Stage::Recalled, _) => "being given up",
            _ if group.is_some_and(|it| it.is_disputed() && self.would_decide(it)) => {
                "waits: its replicas differ"
            }
            _ if group.and_then(|it| self.held_up(it)).is_some() => {
                "waits for a backup or a rebuild"
            }
            (Stage::Underway, Some(now)) if !now.learners.is_empty() => "new replicas catch up",
            (Stage::Underway, _) => "announced",
        }
    }
}
