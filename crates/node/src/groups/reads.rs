//! Reads of a replica: confirmed by its core, answered once its state is there. All that a turn brings share one
//! question to the core (Ongaro's thesis, section 6.4): the first would else begin a round that the others must sit
//! out. Reads and questions are numbered from one count, so a question is about lower numbers only.
//! Long ones take turns with the node's other work (`docs/decisions/2027-01-04-crowds.md`).

use crate::backup::Export;
use crate::group::{Asker, Group, PendingRead, Proof};
use crate::machine::NotYet;
use crate::message::GroupId;
use crate::proposal::{Body, Item, Operation, Outcome};
use crate::state::Node;
use alloc::collections::BTreeSet;
use protocol::{Effects, Input};
use stdx::{Duration, Mutant, NodeId, Now, WallClock};
use wire::resp::Reply;

/// More reads of one group do not wait: who is refused asks again.
const MOST: usize = 1 << 16;
/// After so much [`data::Work`], some milliseconds, the other reads of a group wait for the next turn: a hundred that
/// each walk all keys would else keep the node from its heartbeats.
const TOIL: u64 = 1 << 22;
/// What a byte of a backup counts for.
const BYTE: u64 = 4;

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
        if asker.node != self.identity.node && self.freight.carries(now, asker) {
            return; // Asked again because its answer is long.
        }
        let planted = self.config.planted;
        let mut served = self.groups.get_mut(&id);
        served.iter_mut().for_each(|group| group.drop_old_reads(now, self.config.request_timeout));
        let served = served.filter(|group| !group.is_quarantined() && group.reads.len() < MOST);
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
        let unproven = planted.is(Mutant::ReadAtFollower).then(|| group.machine.applied());
        let proof = unproven.map_or(Proof::Wanted { here }, Proof::Index);
        let came = now.mono;
        let read = PendingRead {
            asker,
            body,
            came,
            wall: None,
            seed: None,
            loading: None,
            shortfalls: 0,
            proof,
        };
        group.reads.insert(context, read);
        if unproven.is_some() {
            return self.run_read(now, id, context, out);
        }
        self.unasked.insert((id, here));
    }

    /// The turn ends: asks the cores about the reads that it has brought.
    pub(crate) fn ask_reads(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some((id, here)) = self.unasked.pop_first() {
            let Some(group) = self.groups.get_mut(&id) else { continue };
            if group.is_quarantined() {
                self.run_reads(now, id, out); // Since they came: its core may not answer any more.
                continue;
            }
            if group.view.is_some() && !self.give_chunks(now, (id, here), out) {
                continue;
            }
            let Some(group) = self.groups.get_mut(&id) else { continue };
            group.next_context += 1;
            let context = group.next_context;
            let new = group.reads.values_mut().filter(|it| it.proof == Proof::Wanted { here });
            new.for_each(|read| read.proof = Proof::Asked(context));
            let request = match here {
                true => raft::Request::ReadHere { context },
                false => raft::Request::Read { context },
            };
            self.drive(now, id, Input::Request(request), out);
        }
    }

    /// Answers those who ask for a chunk of the view: what is frozen cannot be stale. Whether other reads are left.
    fn give_chunks(
        &mut self,
        now: Now,
        (id, here): (GroupId, bool),
        out: &mut Effects<Node>,
    ) -> bool {
        let group = self.groups.get_mut(&id).expect("just seen");
        let view =
            group.view.as_ref().filter(|_| !self.config.planted.is(Mutant::ConfirmEachChunk));
        let is_chunk = |read: &PendingRead| match read.body.operation {
            Operation::Export(Export::Chunk { backup, .. }) => {
                view.is_some_and(|it| it.serves(backup))
            }
            _ => false,
        };
        let new = || group.reads.iter().filter(|(_, it)| it.proof == Proof::Wanted { here });
        let chunks: Vec<u64> = new().filter(|(_, it)| is_chunk(it)).map(|it| *it.0).collect();
        let is_more = new().count() > chunks.len();
        for number in &chunks {
            group.reads.get_mut(number).expect("just seen").proof = Proof::Index(0);
        }
        chunks.into_iter().for_each(|number| self.run_read(now, id, number, out));
        is_more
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
        let index = if planted.is(Mutant::ReadBeforeApply) { 0 } else { index };
        let hasty = planted.is(Mutant::ReadRidesOnEarlierQuestion);
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let numbers = match hasty {
            true => group.reads.keys().copied().collect(),
            false => group.asked_under(context),
        };
        for number in &numbers {
            group.reads.get_mut(number).expect("just seen").proof = Proof::Index(index);
        }
        if let (Some(keys), 2..) = (group.machine.keys(), numbers.len()) {
            // A batch of several commands sees to its own.
            let batches = numbers.iter().filter_map(|it| group.reads[it].body.operation.batch());
            let single = batches.filter(|(items, _)| items.len() == 1);
            keys.db.touch(single.flat_map(|(items, _)| Item::named(items)));
        }
        numbers.into_iter().for_each(|number| self.run_read(now, id, number, out));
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
        let numbers = group.asked_under(context);
        let refused: Vec<_> = numbers.iter().filter_map(|it| group.reads.remove(it)).collect();
        for read in refused {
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

    /// Another turn has come: if reads were put off, they go on.
    pub(super) fn resume_reads(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        if let Some(group) = self.groups.get_mut(&id).filter(|group| group.is_weary()) {
            group.toil = 0;
            group.drop_repeated_reads();
            group.drop_old_reads(now, self.config.request_timeout);
            self.run_reads(now, id, out);
        }
    }

    fn run_read(&mut self, now: Now, id: GroupId, context: u64, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id).filter(|group| !group.is_weary()) else {
            return;
        };
        let seed = self.rng.next_u64();
        if group.is_quarantined() {
            if let Some(read) = group.reads.remove(&context) {
                self.answer_read(now, id, read.asker, Outcome::NotLeader(None), out);
            }
            return;
        }
        let applied = group.machine.applied();
        let Some(read) = group.reads.get_mut(&context) else { return };
        if !matches!(read.proof, Proof::Index(index) if index <= applied) || read.loading.is_some()
        {
            return; // Not confirmed, or not there yet.
        }
        // No later than what a tick would commit, though the clock was set back.
        let wall = self.clocks.for_log(now, group.machine.time());
        let wall = wall.min(*read.wall.get_or_insert(wall));
        let seed = *read.seed.get_or_insert(seed);
        if let Operation::Survey { keyspace, slice } = &read.body.operation {
            // The disk is spared a sample that nobody would go by.
            if (slice.is_some() || self.config.sizes.is_too_large(group.machine.bytes()))
                && let Err(ticket) = group.machine.prepare_read(&read.body.operation, seed, 0, 0)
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
        if let Operation::Lead { node, begun } = read.body.operation {
            let read = group.reads.remove(&context).expect("just seen");
            let outcome = self.lead_at(now, id, (node, begun), out);
            return self.answer_read(now, id, read.asker, outcome, out);
        }
        if let Operation::Export(export) = &read.body.operation
            && group.machine.stale(&read.body).is_none()
        {
            let (asker, export) = (read.asker, export.clone());
            group.reads.remove(&context);
            return self.read_export(now, (id, asker), &export, out);
        }
        self.read_state(now, (id, context), (wall, seed), out);
    }

    fn read_export(
        &mut self,
        now: Now,
        (id, asker): (GroupId, Asker),
        export: &Export,
        out: &mut Effects<Node>,
    ) {
        let reply = self.export(now, id, export);
        if let (Some(Reply::Bulk(chunk)), Some(group)) =
            (reply.field("chunk"), self.groups.get_mut(&id))
        {
            group.toil += chunk.len() as u64 * BYTE;
            if group.is_weary() {
                self.go_on_later(id, out);
            }
        }
        self.answer_read(now, id, asker, Outcome::Done(vec![reply]), out);
    }

    fn read_state(
        &mut self,
        now: Now,
        (id, context): (GroupId, u64),
        (wall, seed): (WallClock, u64),
        out: &mut Effects<Node>,
    ) {
        let group = self.groups.get_mut(&id).expect("it has the read");
        let read = group.reads.get_mut(&context).expect("it is ready");
        let found = group.machine.read(wall, seed, self.level, &read.body, read.shortfalls);
        // These two are found before any work is begun.
        if !matches!(found, Ok(Outcome::Stale(_)) | Err(NotYet::Missing(_))) {
            group.toil += group.machine.work();
        }
        let is_last = group.toil > TOIL;
        match found {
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
                read.shortfalls = read.shortfalls.saturating_add(1);
                if let Some(keys) = group.machine.keys_mut() {
                    keys.db.look_again();
                }
                self.run_read(now, id, context, out);
            }
            Err(NotYet::Due) => {
                self.tick(now, id, out);
                let group = self.groups.get_mut(&id).expect("just seen");
                // Tried in vain in every turn, it would leave none to those behind it.
                if let (true, Some(tick), Some(read)) =
                    (is_last, group.tick, group.reads.get_mut(&context))
                {
                    read.proof = Proof::Index(tick);
                }
            }
        }
        if is_last {
            self.go_on_later(id, out);
        }
    }
}

impl Group {
    /// Whether reads wait for the next turn.
    fn is_weary(&self) -> bool {
        self.toil > TOIL
    }

    /// The leader has changed: the tick that they wait for may never be applied, and their gateways ask again.
    pub(super) fn drop_parked_reads(&mut self) {
        if let Some(tick) = self.tick {
            self.reads.retain(|read| read.proof != Proof::Index(tick));
        }
    }

    /// Who asks again while its read stands in line would make the line longer.
    fn drop_repeated_reads(&mut self) {
        let (mut in_line, applied) = (BTreeSet::new(), self.machine.applied());
        self.reads.retain(|PendingRead { asker, proof, .. }| {
            let asker = (asker.node, asker.life, asker.number);
            let is_ready = matches!(proof, Proof::Index(index) if *index <= applied);
            if is_ready { in_line.insert(asker) } else { !in_line.contains(&asker) }
        });
    }

    /// Whoever still waits for a read so old has asked again since. One that waits for its load is let finish.
    fn drop_old_reads(&mut self, now: Now, patience: Duration) {
        let old = self.reads.iter().take_while(|(_, read)| now.mono.since(read.came) > patience);
        let old = old.filter(|(_, read)| read.loading.is_none()).map(|(number, _)| *number);
        for number in old.collect::<Vec<_>>() {
            self.reads.remove(&number);
        }
    }

    /// The numbers of the reads that the question of this context was about.
    fn asked_under(&self, context: u64) -> Vec<u64> {
        let before = self.reads.iter().take_while(|(number, _)| **number < context);
        let asked = before.filter(|(_, read)| read.proof == Proof::Asked(context));
        asked.map(|(number, _)| *number).collect()
    }
}
