//! A replica that is a witness (`raft::witness`; `catalog::witness` places it). Its state is that of an empty keyspace:
//! it passes over what is committed, so its snapshots are a few bytes, and all they do is let the log go.
//!
//! What it keeps for a replica that is away counts towards the node's ceiling of memory. There it takes no more
//! commands: writes stop rather than rest on one disk. It does take a new leader's log up to its first entry, without
//! which that serves no reads; changes of members; and what overwrites entries of its own.
//!
//! The move that replaces the missing replica would wait for ever behind the commands that it has refused. So during
//! a move it takes as many more as a leader may hold, and the leader adds none.

use crate::api::Event;
use crate::contract::TableKind;
use crate::group::Group;
use crate::machine::Machine;
use crate::message::{GroupId, Replica};
use crate::seal::Chunks;
use crate::state::Node;
use crate::tables::LEAST_BACKLOG;
use data::Db;
use protocol::{Effects, Input};
use stdx::{NodeId, Now};

impl Replica {
    /// Whether it has a vote and a log, but no keys.
    pub fn is_witness(&self) -> bool {
        self.keyspace.contract.is_witness(self.replica)
    }

    /// Where its keys are; none need no engine.
    pub(crate) fn table(&self) -> TableKind {
        if self.is_witness() { TableKind::Memory } else { self.keyspace.contract.table }
    }
}

impl Group {
    /// The nodes whose sums say which state is right. A learner has a copy of the leader's, or nothing yet: it counts
    /// only where one replica would be its own judge.
    pub(crate) fn judges(&self) -> Vec<NodeId> {
        let votes = |node: &NodeId| {
            self.info
                .keyspace
                .replica_on(*node)
                .is_some_and(|it| self.raft.configuration().votes(it))
        };
        let voters: Vec<NodeId> = self.full_nodes().filter(votes).collect();
        if voters.len() > 1 { voters } else { self.full_nodes().collect() }
    }

    /// The nodes of the replicas that hold keys.
    pub(crate) fn full_nodes(&self) -> impl Iterator<Item = NodeId> {
        let members = self.info.keyspace.members.iter();
        members.filter(|(replica, _)| !self.raft.is_witness(*replica)).map(|(_, node)| *node)
    }
}

impl Node {
    /// Whether the witness here drops a message for want of room; the leader sends it again. One that lets it forget
    /// something only loses its entries: a new leader has no other way to say so.
    pub(crate) fn has_no_room(
        &mut self,
        id: GroupId,
        message: &mut raft::Message,
        out: &mut Effects<Node>,
    ) -> bool {
        let raft::Message::Append { term, entries, commit, .. } = message else { return false };
        let is_full = self.is_full() && !self.makes_room_for_move(id);
        let group = self.groups.get_mut(&id).expect("it has a message");
        let bytes = group.raft.bytes_in_memory() as u64;
        let is_full = is_full && bytes > LEAST_BACKLOG;
        if !core::mem::replace(&mut group.told_full, is_full) && is_full {
            let keyspace = group.info.keyspace.name.clone();
            Node::event(out, Event::WitnessFull { keyspace, bytes });
        }
        if is_full {
            let is_needed = |it: &raft::Entry| {
                crate::backup::command(it).is_none()
                    || it.term < *term
                    || group.raft.term_at(it.index).is_some_and(|own| own != it.term)
            };
            entries.truncate(entries.iter().rposition(is_needed).map_or(0, |last| last + 1));
        }
        is_full && entries.is_empty() && *commit <= group.raft.commit_index()
    }

    fn makes_room_for_move(&self, id: GroupId) -> bool {
        self.used <= self.config.tables.memory + 2 * self.backlog_limit(id) && self.is_moving(id)
    }

    fn is_moving(&self, id: GroupId) -> bool {
        self.catalog().partition(id).is_some_and(|it| it.move_underway().is_some())
    }

    /// Whether writes to a group that is led here would keep its move from passing the witness.
    pub(crate) fn spares_witness(&self, group: &Group) -> bool {
        let id = group.info.group;
        let has_one = group.info.keyspace.contract.witness.is_some();
        has_one && self.is_moving(id) && self.full_witness(id).is_some()
    }

    /// The node of a group's witness, if it has no room and the others are no majority.
    pub(crate) fn full_witness(&self, id: GroupId) -> Option<NodeId> {
        let (keyspace, partition) = self.catalog().served_by(id)?;
        let voters = partition.serving();
        let witness = keyspace.contract.witness_of(voters)?;
        let is_own = witness == self.identity.node;
        let is_full = if is_own { self.is_full() } else { self.leaders.is_full(witness) };
        let counts =
            |node| node != witness && !self.is_dead(node) && !partition.is_damaged(voters, node);
        let others = voters.iter().filter(|(_, node)| counts(*node)).count();
        (is_full && others < protocol::quorum::majority(voters.len())).then_some(witness)
    }

    /// Gives the core a snapshot for the witness `to`: one chunk, of no view, that says how far this replica is.
    pub(crate) fn send_mark(
        &mut self,
        now: Now,
        id: GroupId,
        (to, transfer): (NodeId, u64),
        out: &mut Effects<Node>,
    ) {
        let (mark, planted) = (self.groups[&id].applied_mark(), self.config.planted);
        let mut hollow = Machine::keyspace(Db::new(self.config.max_value), planted);
        hollow.skip_to(mark.index);
        let bytes = Chunks::new(id, mark.index, planted).seal(&hollow.freeze(), true);
        let request = raft::Request::Chunk { to, transfer, mark, seq: 0, bytes, last: true };
        self.drive(now, id, Input::Request(request), out);
    }
}
