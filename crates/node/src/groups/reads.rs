//! Reads of a replica: confirmed by its core, answered once its state is there.

use crate::group::{Asker, PendingRead};
use crate::machine::NotYet;
use crate::message::GroupId;
use crate::proposal::{Body, Operation, Outcome};
use crate::state::Node;
use protocol::{Effects, Input};
use stdx::{Mutant, NodeId, Now};

impl Node {
    /// Someone asks for a linearizable read; answered once confirmed and applied. A follower asks its leader if the
    /// read is to be answered `here`, and refuses it otherwise.
    pub(crate) fn start_read(
        &mut self,
        now: Now,
        id: GroupId,
        (asker, here): (Asker, bool),
        body: Body,
        out: &mut Effects<Node>,
    ) {
        if let Operation::Survey { keyspace, slice } = &body.operation
            && self.quorums.holds(id)
        {
            let outcome = self.survey(now, id, (keyspace, slice.as_ref()));
            return self.answer_read(now, id, asker, outcome, out);
        }
        let planted = self.config.planted;
        let served = self.groups.get_mut(&id).filter(|group| !group.is_quarantined());
        let Some(group) = served else {
            self.answer_read(now, id, asker, Outcome::NotLeader(None), out);
            return;
        };
        let loads = |read: &PendingRead| read.loading.is_some() && read.asker == asker;
        if self.on_disk.contains(&id) && group.reads.values().any(loads) {
            return; // Asked again because the disk is slow: a second load would make it slower.
        }
        group.next_context += 1;
        let context = group.next_context;
        let index = planted.is(Mutant::ReadAtFollower).then(|| group.machine.applied());
        let read = PendingRead { asker, body, wall: None, seed: None, loading: None, index };
        group.reads.insert(context, read);
        if index.is_some() {
            self.run_read(now, id, context, out);
            return;
        }
        let request = if here {
            raft::Request::ReadHere { context }
        } else {
            raft::Request::Read { context }
        };
        self.drive(now, id, Input::Request(request), out);
    }

    pub(super) fn read_ready(
        &mut self,
        now: Now,
        id: GroupId,
        context: u64,
        index: u64,
        out: &mut Effects<Node>,
    ) {
        let planted = self.config.planted;
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let Some(read) = group.reads.get_mut(&context) else { return };
        read.index = Some(if planted.is(Mutant::ReadBeforeApply) { 0 } else { index });
        self.run_read(now, id, context, out);
    }

    pub(super) fn read_refused(
        &mut self,
        now: Now,
        id: GroupId,
        context: u64,
        leader: Option<NodeId>,
        out: &mut Effects<Node>,
    ) {
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let leader = leader.and_then(|replica| group.info.keyspace.node_of(replica));
        if let Some(read) = group.reads.remove(&context) {
            self.answer_read(now, id, read.asker, Outcome::NotLeader(leader), out);
        }
    }

    /// Answers the confirmed reads that the state has reached.
    pub(super) fn run_reads(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get(&id) else { return };
        let contexts: Vec<u64> = group.reads.keys().copied().collect();
        for context in contexts {
            self.run_read(now, id, context, out);
        }
    }

    fn run_read(&mut self, now: Now, id: GroupId, context: u64, out: &mut Effects<Node>) {
        let seed = self.rng.next_u64();
        let Some(group) = self.groups.get_mut(&id) else { return };
        if group.is_quarantined() {
            if let Some(read) = group.reads.remove(&context) {
                self.answer_read(now, id, read.asker, Outcome::NotLeader(None), out);
            }
            return;
        }
        let applied = group.machine.applied();
        let Some(read) = group.reads.get_mut(&context) else { return };
        if read.index.is_none_or(|index| index > applied) || read.loading.is_some() {
            return; // Not confirmed, or not there yet.
        }
        let wall = *read.wall.get_or_insert(now.wall);
        let seed = *read.seed.get_or_insert(seed);
        if let Operation::Survey { keyspace, slice } = &read.body.operation {
            // The disk is spared a sample that nobody would go by.
            if (slice.is_some() || self.config.sizes.is_too_large(group.machine.bytes()))
                && let Err(ticket) = group.machine.prepare_read(&read.body.operation, seed, 0)
            {
                read.loading = Some(ticket);
                return self.load(id, ticket, out);
            }
            let (asker, keyspace, slice) = (read.asker, keyspace.clone(), slice.clone());
            group.reads.remove(&context);
            let outcome = self.survey(now, id, (&keyspace, slice.as_ref()));
            self.answer_read(now, id, asker, outcome, out);
            return;
        }
        if let Operation::Export(export) = &read.body.operation {
            let (asker, export) = (read.asker, export.clone());
            group.reads.remove(&context);
            let outcome = self.export(now, id, &export);
            self.answer_read(now, id, asker, outcome, out);
            return;
        }
        match group.machine.read(wall, seed, self.level, &read.body) {
            Ok(outcome) => {
                let read = group.reads.remove(&context).expect("just seen");
                let outcome = group.attest(&read.body.operation, outcome);
                group.heat.note(now, &read.body.operation, false);
                self.answer_read(now, id, read.asker, outcome, out);
            }
            Err(NotYet::Missing(ticket)) => {
                read.loading = Some(ticket);
                self.load(id, ticket, out);
            }
            Err(NotYet::Short) => {
                if let Some(keys) = group.machine.keys_mut() {
                    keys.db.look_again();
                }
                self.run_read(now, id, context, out);
            }
            Err(NotYet::Due) => self.tick(now, id, out),
        }
    }
}
