//! Keys over quorums go to other nodes: one owner leaves, and another takes its place (`leaderless::members` says how).
//!
//! The catalog announces it. The new owner's node reports when it knows all that the others do; then the catalog names
//! it instead of the old one, and each node follows when it hears. The old one forgets its keys when others have them.
//!
//! A replica remembers who the owners are, by the epoch of its keyspace: a catalog that is older than that, as it is
//! for a while after a start, says nothing new.
//!
//! Where quorums are meant to meet, each move numbers three configurations (`leaderless::epoch`). The catalog says when
//! the first and the last begin. The joint one between them is begun by the new owner, once it has caught up: so a
//! long copy, or one to a node that is lost meanwhile, makes no quorum harder to get.

use super::served::Word;
use crate::catalog::{CATALOG_GROUP, Change, Move};
use crate::contract::{Contract, QuorumMode, Reads, Replication};
use crate::gateway::Owner;
use crate::level::JOINT_QUORUMS;
use crate::message::{GroupId, Replica};
use crate::proposal::Operation;
use crate::state::{Node, Timer};
use alloc::string::String;
use leaderless::{Leaderless, Members, Request};
use protocol::quorum::majority;
use protocol::{Effects, Input};
use stdx::{Mutant, NodeId, Now, Position};

/// The configurations of a move, in their order.
#[derive(Clone, Copy)]
enum Phase {
    Learning,
    Joint,
    /// Done, or given up.
    Over,
}

impl Phase {
    fn epoch(self, of: &Move) -> u64 {
        of.epoch * 3 + self as u64
    }
}

/// The newest move that this node was about to report.
#[derive(Clone, Debug, Default)]
pub(super) struct Announced {
    epoch: u64,
    /// The catalog had it at this index.
    index: u64,
    /// A snapshot with that stands in the log before this position.
    saved: Option<Position>,
}

/// Whether a contract rests on any two of its quorums having a replica in common.
fn quorums_meet(contract: &Contract) -> bool {
    matches!(contract.replication, Replication::Quorum { mode: QuorumMode::Strict, .. })
        || contract.reads == Reads::Repaired
}

impl Node {
    /// Who is there for a keyspace: its owners, who will be one, and all other nodes.
    pub(super) fn members_of(&self, info: &Replica) -> Members {
        let partition = self.catalog().partition(info.group);
        // By the catalog's own level: one that is older may lack moves that no replica has numbered.
        let numbers =
            self.catalog().level() >= JOINT_QUORUMS && quorums_meet(&info.keyspace.contract);
        let numbered = partition.filter(|_| numbers).and_then(|partition| {
            let it = partition.newest_move.as_ref()?;
            let phase = if it.is_underway() { Phase::Learning } else { Phase::Over };
            Some((phase.epoch(it), partition.serving().iter().map(|(_, node)| *node).collect()))
        });
        let (epoch, owners) = numbered.unwrap_or_else(|| (0, info.owners()));
        let underway = partition.and_then(|partition| partition.move_underway());
        let joins =
            |it: &Move| it.to.iter().map(|(_, node)| *node).find(|node| !owners.contains(*node));
        let learner = underway.and_then(joins);
        let nodes = self.cluster.nodes.iter().map(|(node, _)| node).chain([self.identity.node]);
        let others =
            nodes.filter(|node| !owners.contains(*node) && learner != Some(*node)).collect();
        let way = self.catalog().served_by(info.group).and_then(|(it, _)| it.reshard.as_ref());
        let gives = way.is_some_and(|way| way.from == info.group);
        let (next, leaves) = (self.cluster.nodes.next(), self.is_leaving());
        Members { epoch, owners, learner, replaced: None, others, next, leaves, gives }
    }

    /// The catalog has moved: replicas learn of other owners, and of nodes that have come or gone.
    pub(crate) fn follow_owners(&mut self, now: Now, out: &mut Effects<Node>) {
        self.rename_quorums();
        let mut newer = Vec::new();
        let versions = self.quorums.members.iter().filter(|(_, it)| it.core.versions().is_some());
        for (id, member) in versions {
            let named = self.catalog().served_by(*id);
            let known = member.info.keyspace.epoch;
            if let Some((keyspace, partition)) = named.filter(|(it, _)| it.epoch > known) {
                newer.push((*id, keyspace.epoch, partition.serving().clone()));
            }
        }
        let learnt = !newer.is_empty();
        for (id, epoch, members) in newer {
            let known = &mut self.quorums.members.get_mut(&id).expect("just seen").info.keyspace;
            (known.epoch, known.members) = (epoch, members);
        }
        if learnt {
            self.write_base(out);
        }
        let members = self.quorums.members.iter();
        let changed: Vec<(GroupId, Members)> = members
            .filter_map(|(id, member)| {
                let members = self.members_of(&member.info);
                (member.core.versions()?.members() != members).then_some((*id, members))
            })
            .collect();
        for (id, members) in changed {
            let word = Word::Versions(Input::Request(Request::Members(members)));
            self.drive_quorum(now, id, word, out);
        }
    }

    /// The only partition has the name of its keyspace, one of several has not.
    fn rename_quorums(&mut self) {
        let renamed = self.quorums.members.iter().filter_map(|(id, member)| {
            let name = &self.catalog().partition(*id)?.name;
            (*name != member.info.keyspace.name).then(|| (*id, name.clone()))
        });
        let names: Vec<(GroupId, String)> = renamed.collect();
        for (id, name) in names {
            self.quorums.members.entry(id).and_modify(|member| member.info.keyspace.name = name);
        }
    }

    /// On a node that is to own keys: reports when it knows all that their owners do.
    pub(crate) fn drive_owners(&mut self, now: Now, out: &mut Effects<Node>) {
        self.drive_epochs(now, out);
        let me = self.identity.node;
        let underway = self.catalog().moves().filter(|(_, it)| it.is_underway());
        let learns = |id: &GroupId| {
            let member = self.quorums.members.get(id)?;
            let core = member.core.versions()?;
            (core.members().learner == Some(me)).then_some((member, core))
        };
        let mut waits = false;
        let mut done: Vec<(GroupId, String, Move)> = Vec::new();
        for (partition, it) in underway {
            let Some((member, core)) = learns(&partition.group) else { continue };
            waits = true;
            let is_durable =
                core.met_at() <= out.durable() || self.config.planted.is(Mutant::ReportBeforeSync);
            if is_durable && self.has_met_all(now, (&member.info, core), it) {
                done.push((partition.group, partition.name.clone(), it.clone()));
            }
        }
        if waits {
            let again = now.mono + self.config.heartbeat;
            let next = self.timers.get(Timer::Move).map_or(again, |at| at.min(again));
            self.timers.set(Timer::Move, Some(next));
        }
        for (id, name, it) in done {
            self.end_phase(now, id, (name, &it), out);
        }
    }

    /// Whether the learner of a move knows all that the owners do who can be waited for.
    fn has_met_all(&self, now: Now, (info, core): (&Replica, &Leaderless), it: &Move) -> bool {
        let stays = |owner: NodeId| it.to.iter().any(|(_, node)| *node == owner);
        // Whoever leaves and is silent is not waited for: should it come back, it brings home what it knows.
        let owners = info.owners();
        let count = owners.iter().filter(|owner| core.has_met(*owner)).count();
        // Nor is one whose turn comes next, or two that are lost would wait for each other.
        let is_next =
            |owner| !self.catalog().register().is_member(owner) && count >= majority(owners.len());
        let met = |owner| {
            core.has_met(owner) || (!stays(owner) || is_next(owner)) && !self.answers(now, owner)
        };
        owners.iter().all(met) && count > 0
    }

    /// The learner here has met all under its configuration: the next one begins.
    fn end_phase(
        &mut self,
        now: Now,
        id: GroupId,
        (name, it): (String, &Move),
        out: &mut Effects<Node>,
    ) {
        let members = self.quorums.members[&id].core.versions().expect("it learns").members();
        let (joint, skips) = (Phase::Joint.epoch(it), self.config.planted.is(Mutant::SkipJoint));
        let hurries = self.config.planted.is(Mutant::ReportBeforeSnapshot);
        if members.epoch == 0 && !hurries && !self.save_move(it, out) {
            return;
        }
        if members.epoch == 0 || members.epoch == joint || skips {
            self.report_owners(now, id, (name, it.epoch), out);
        } else if members.epoch == Phase::Learning.epoch(it) {
            let leaves = |owner: &NodeId| it.to.iter().all(|(_, node)| node != owner);
            let replaced = members.owners.iter().find(leaves);
            let request = Request::Members(Members { epoch: joint, replaced, ..members });
            self.drive_quorum(now, id, Word::Versions(Input::Request(request)), out);
        }
    }

    /// Whether a snapshot of the catalog on the disk has this move; else one is begun. Where configurations have no
    /// numbers nothing else says that this node learns: after a start it would pass for a former owner and forget its
    /// keys, while its report makes it an owner.
    fn save_move(&mut self, it: &Move, out: &mut Effects<Node>) -> bool {
        let (group, newest) = (&self.groups[&CATALOG_GROUP], &mut self.quorums.announced);
        if newest.epoch < it.epoch {
            *newest = Announced { epoch: it.epoch, index: group.machine.applied(), saved: None };
        }
        if group.raft.mark().index < newest.index {
            self.snapshot_now(CATALOG_GROUP, out);
            return false;
        }
        *newest.saved.get_or_insert(out.reached()) <= out.durable()
    }

    /// Tells the catalog that the owners after a move may take over.
    pub(super) fn report_owners(
        &mut self,
        now: Now,
        id: GroupId,
        (name, epoch): (String, u64),
        out: &mut Effects<Node>,
    ) {
        if !self.gateway.ops.values().any(|op| op.owner == Owner::Move(id)) {
            let change = Change::Moved { name, epoch, given_up: false };
            let request = (Owner::Move(id), true, Operation::Catalog(Box::new(change)));
            self.request(now, CATALOG_GROUP, request, out);
        }
    }
}
