//! Driving the replicas: inputs to their cores, what the cores say, entries applied.

mod ahead;
mod leisure;
mod reads;

use crate::api::Event;
use crate::catalog::CATALOG_GROUP;
use crate::gather::Rounds;
use crate::group::{Asker, Queue};
use crate::level::{DISKLESS_READS, QUIET_READS};
use crate::message::{Content, GroupId, Record};
use crate::proposal::{Body, Operation, Proposal};
use crate::seal;
use crate::state::{Node, Timer};
use ahead::Ahead;
use alloc::collections::VecDeque;
use leisure::Allowance;
pub(crate) use leisure::Leisure;
use protocol::{Effects, Input, Protocol};
use raft::{Entry, Kind, Raft};
use stdx::{NodeId, Now, Position};

/// Entries of so many bytes are applied a turn after their commit: disks and peers get this turn's work first, and do
/// it meanwhile.
const LATER_BYTES: usize = 16 << 10;

impl Node {
    /// Steps a group's core and passes on what it emits; what it says is queued for [`Node::settle`].
    pub(crate) fn drive(
        &mut self,
        now: Now,
        id: GroupId,
        input: Input<Raft>,
        out: &mut Effects<Node>,
    ) {
        if self.halted(id) || self.declines(id, &input) {
            return;
        }
        // Declarations wait until every node has heard of the catalog's commits.
        let is_crowded = self.is_crowded() && id != CATALOG_GROUP;
        let Some(group) = self.groups.get_mut(&id) else { return };
        let effects = &mut self.effects.0;
        effects.rebase(out);
        group.raft.set_crowded(is_crowded);
        let ends = || group.leader_node().into_iter().chain([self.identity.node]);
        group.raft.set_swamped(self.swamp.lag(ends));
        group.raft.set_promise(self.timeouts.shared(&self.config));
        group.raft.set_unfit(group.is_quarantined());
        group.raft.set_confirms(self.level >= DISKLESS_READS, self.level >= QUIET_READS);
        group.raft.step(now, input, effects);
        group.raft.check();
        self.census.look(id, group);
        if group.staging.is_some() && !group.raft.may_receive() {
            self.sweep.unstage(group.staging.take());
        }
        let said = effects.drain();
        for record in said.records {
            if let raft::Record::Entries { entries } = &record {
                self.logged += entries.iter().map(|e| e.bytes() as u64).sum::<u64>();
            }
            out.persist(Record::Raft { group: id, record });
        }
        let from = group.info.replica;
        let members = &group.info.keyspace;
        let identity = self.identity;
        let address = |to: NodeId, message: raft::Message| {
            let node = members.node_of(to)?;
            let content = Content::Raft { group: id, from, to, message };
            let (cluster, disk, life) = (identity.cluster, identity.disk, identity.life);
            Some((
                node,
                crate::message::Packet { cluster, disk, life, vouched: Position(0), content },
            ))
        };
        for (stamp, to, message) in said.sends {
            if let Some((node, mut packet)) = address(to, message) {
                // A promise says which records it rests on.
                packet.vouched = self.vouching.to(node, stamp, (self.level, &self.alive));
                out.forward(stamp, node, packet);
            }
        }
        for (to, message) in said.early_sends {
            if let Some((node, packet)) = address(to, message) {
                self.alive.told(now, node);
                out.send_early(node, packet); // The core argued for it.
            }
        }
        assert_eq!(said.outputs.len(), 0, "raft's outputs are all early (its lib.rs says why)");
        self.said.extend(said.early_outputs.map(|output| (id, output)));
        // Nearly every message moves a deadline on, and few are reached: to ring early costs one look.
        if let Some(deadline) = group.raft.deadline() {
            self.timers.no_later(Timer::Raft(id), deadline);
        }
    }

    /// See [`crate::Config::crowd`].
    pub(crate) fn is_crowded(&self) -> bool {
        self.timers.len() >= self.config.crowd
    }

    /// Handles all that the cores have said, and what follows from it, until nothing is left.
    pub(crate) fn settle(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some((id, output)) = self.said.pop_front() {
            match output {
                raft::Output::Committed { entries } => self.committed(now, id, entries, out),
                raft::Output::ReadReady { context: crate::readiness::CONTEXT, index } => {
                    self.echoed(id);
                    self.set_goal(now, id, index, out);
                }
                raft::Output::ReadReady { context, index } => {
                    self.read_ready(now, id, context, index, out);
                }
                raft::Output::ReadRefused { context, leader } => {
                    self.read_refused(now, id, context, leader, out);
                }
                // Proposals are answered within the same step: `propose` looks for these itself.
                raft::Output::Appended { .. } | raft::Output::Refused { .. } => {}
                raft::Output::ChangeRefused { .. } => {}
                raft::Output::NeedChunk { to, transfer, seq } => {
                    self.need_chunk(now, id, (to, transfer, seq), out);
                }
                raft::Output::Spool { prev, entries } => self.spool(now, id, (prev, entries), out),
                raft::Output::NeedEntries { to, next } => {
                    self.need_entries(now, id, (to, next), out);
                }
                raft::Output::NeedRoom { to, is_last } => {
                    self.need_room(now, (id, to), is_last, out);
                }
                raft::Output::TransferOver { to, transfer } => self.transfer_over(id, to, transfer),
                raft::Output::Chunk { mark, seq, bytes, last, .. } => {
                    self.stage_chunk(now, id, (mark, seq, bytes, last), out);
                }
                raft::Output::Install { mark } => {
                    self.install(id, &mark, out);
                    self.lose_track(Some(id));
                    self.run_reads(now, id, out);
                    if id == CATALOG_GROUP {
                        self.catalog_changed(now, out);
                    }
                    self.look_at_goal(now, id, out);
                }
                raft::Output::Discard { .. } => {
                    let group = self.groups.get_mut(&id).expect("its core just spoke");
                    self.sweep.unstage(group.staging.take());
                }
                raft::Output::Leader { term, leader, leading } => {
                    self.leader_changed(now, id, (term, leader, leading), out);
                }
            }
        }
    }

    fn leader_changed(
        &mut self,
        now: Now,
        id: GroupId,
        (term, leader, leading): (u64, Option<NodeId>, bool),
        out: &mut Effects<Node>,
    ) {
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        group.drop_parked_reads();
        (group.tick, group.chosen, group.led_since) = (None, false, now.mono);
        group.compared.is_trusted = false;
        group.orphaned = leader.is_none().then(|| group.orphaned.unwrap_or(now.mono));
        group.rounds = Rounds::new(&group.raft);
        group.forwarded.clear();
        if leading {
            self.census.unsettled.insert(id);
            group.elections += 1;
        } else if group.view.as_deref().is_some_and(crate::snapshot::View::is_backup) {
            group.view = None; // Its steps go to whoever leads now, and fail there.
            self.sweep.thaw(&mut group.machine);
        }
        let (keyspace, is_lost) = (group.info.keyspace.name.clone(), leader.is_none());
        let leader = leader.and_then(|replica| group.info.keyspace.node_of(replica));
        let before = group.led_last;
        // A witness has no clients that wait, and dismisses nobody's.
        let serves = |node: &NodeId| group.full_nodes().any(|it| it == *node);
        group.led_last = leader.filter(serves).or(before);
        Node::event(out, Event::Leader { keyspace, term, leader });
        self.watch_expiry(now, id);
        if id == CATALOG_GROUP && !leading {
            self.forget_steps();
        }
        if is_lost {
            self.lose_track(Some(id));
        } else {
            self.ask_for_goal(now, id, out);
        }
        if let Some(before) = before.filter(|_| leading) {
            self.dismiss_unheard(now, id, before, out);
        }
        if leader.is_some() {
            self.rebuild(now, id, out);
            self.resubmit_group(now, id, out);
        }
        if id == CATALOG_GROUP {
            self.watch_sizes(now, out);
            self.raise_level(now, out);
            self.drive_reshards(now, out);
            self.drive_declarations(now, out);
            self.drive_nodes(now, out);
            self.drive_repairs(now, out);
        }
        // That looks at all partitions, and a node may win a thousand elections at once.
        if leading && self.catalog().is_moving(id) {
            self.drive_moves(now, out);
        }
    }

    /// Asks the core to append an entry for each of `bodies`; the index of the first, or who leads instead.
    pub(crate) fn propose(
        &mut self,
        now: Now,
        id: GroupId,
        bodies: Vec<Body>,
        out: &mut Effects<Node>,
    ) -> Result<u64, Option<NodeId>> {
        self.propose_first(now, id, &mut bodies.into(), out)
    }

    /// [`Node::propose_once`], in nobody's name.
    pub(crate) fn propose_chore(
        &mut self,
        now: Now,
        id: GroupId,
        operation: Operation,
        out: &mut Effects<Node>,
    ) {
        self.propose_once(now, id, Body { session: None, epoch: 0, operation }, out);
    }

    /// For what is asked again and again until it is applied. Once between two commits: disks may hang for long.
    pub(crate) fn propose_once(
        &mut self,
        now: Now,
        id: GroupId,
        body: Body,
        out: &mut Effects<Node>,
    ) {
        if self.groups.get(&id).is_none_or(|it| it.rounds.chores.contains(&body)) {
            return;
        }
        if self.propose(now, id, vec![body.clone()], out).is_ok() {
            self.groups.get_mut(&id).expect("just seen").rounds.chores.push(body);
        }
    }

    /// See [`Raft::is_stalled`]; not without a replica here.
    pub(crate) fn is_stalled(&self, now: Now, id: GroupId) -> bool {
        self.groups.get(&id).is_some_and(|group| group.raft.is_stalled(now.mono))
    }

    /// As [`Node::propose`], but that a rehearsal may leave some of `bodies` for later.
    pub(crate) fn propose_first(
        &mut self,
        now: Now,
        id: GroupId,
        bodies: &mut VecDeque<Body>,
        out: &mut Effects<Node>,
    ) -> Result<u64, Option<NodeId>> {
        if self.halted(id) {
            return Err(None);
        }
        let full = self.lacks_room(id);
        let (limit, edition) = (self.config.max_value, crate::level::edition(self.level));
        let Some(group) = self.groups.get_mut(&id) else { return Err(None) };
        if group.is_quarantined() {
            return Err(None);
        }
        let stamp = self.clocks.for_log(now, group.machine.time());
        let rng = &mut self.rng;
        let mut propose = |mut body: Body| {
            if full {
                body.operation = body.operation.without_room();
            }
            Proposal { stamp, seed: rng.next_u64(), limit, edition, body }
        };
        let scripts = bodies.iter().any(|body| body.operation.has_scripts());
        let payloads = if scripts && group.may_rehearse(self.config.planted) {
            group.machine.rehearse(id, bodies, &mut propose)
        } else {
            let mut room = Vec::new();
            let sealed = |it: Proposal| seal::command(id, &it, &mut room);
            bodies.drain(..).map(propose).map(sealed).collect()
        };
        group.next_context += 1;
        let context = group.next_context;
        let before = self.said.len();
        self.drive(now, id, Input::Request(raft::Request::Propose { context, payloads }), out);
        let answer = self.said.iter().skip(before).find_map(|(_, output)| match output {
            raft::Output::Appended { context: c, index, .. } if *c == context => Some(Ok(*index)),
            raft::Output::Refused { context: c, leader } if *c == context => Some(Err(*leader)),
            _ => None,
        });
        let group = self.groups.get_mut(&id).expect("just driven");
        let answer = answer.expect("a proposal is answered within its step");
        answer.map_err(|leader| leader.and_then(|replica| group.info.keyspace.node_of(replica)))
    }

    fn committed(&mut self, now: Now, id: GroupId, entries: Vec<Entry>, out: &mut Effects<Node>) {
        self.disks.writes += 1;
        self.slide_window(now, (id, &entries), out);
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let entries = Queue::from(entries);
        let bytes = entries.bytes();
        group.queue.append(entries);
        group.round_trips(now.mono);
        // Who hands over must answer while it leads, and a move may end its leadership.
        if bytes >= LATER_BYTES && !group.raft.is_handing_over() && !self.catalog().is_moving(id) {
            self.apply_later(now, id, out);
        }
        self.rebuilt(now, id, out); // If it waited for these.
        self.apply(now, id, out);
    }

    /// Applies what is committed, until a key must be loaded; then what waited for it.
    pub(crate) fn apply(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let planted = self.config.planted;
        let mut left = if self.has_leisure(now, id) { Allowance::SLICE } else { Allowance::STEP };
        let (mut applied, mut ahead) = (false, Ahead::default());
        let limit = self.cache_kept();
        loop {
            let wants = self.wants(id);
            let Some(group) = self.groups.get_mut(&id) else { return };
            if group.paused.is_some() || group.applying || group.machine.is_behind(limit) {
                break;
            }
            if left.is_spent() && !group.queue.is_empty() {
                self.apply_later(now, id, out);
                break;
            }
            let Some(entry) = group.queue.pop_front() else { break };
            left.spend(&entry);
            let (Kind::Command(payload), false) = (&entry.kind, group.info.is_witness()) else {
                group.machine.skip(entry.index);
                group.applied_term = entry.term;
                applied = true;
                self.sum_if_due(id, out);
                continue;
            };
            let proposal = match ahead.open(group, (entry.index, payload), left, planted) {
                Ok(proposal) => proposal,
                // It would differ from every replica that can read it: serving no more is the only safe answer.
                Err(broken) => {
                    let place = format!("entry {} of group {id}: {broken}", entry.index);
                    return self.serve_no_more(now, id, place, out);
                }
            };
            if let Err(ticket) = group.machine.prepare_entry(&proposal, group.queue.iter()) {
                group.queue.push_front(entry);
                group.paused = Some(ticket);
                self.load(id, ticket, out);
                break;
            }
            let epoch = group.machine.as_catalog().map(|it| it.epoch);
            let (outcome, heard) = group.apply_heard(&entry, &proposal, wants, planted);
            left.spend_work(if group.raft.is_handing_over() { 0 } else { group.machine.work() });
            self.sweep.keep_up_with(group.machine.work());
            if group.raft.is_leading() {
                group.heat.note(now, &proposal.body.operation, true);
            }
            let news = group.machine.take_news();
            group.applied_term = entry.term;
            applied = true;
            let asked = group.compared.due.is_some_and(|(index, _)| index == entry.index);
            let asker = proposal.body.session.as_ref().map(Asker::from);
            if let Some(Asker { node, life, number }) = asker {
                group.forwarded.remove(&(node, life, number));
            }
            // What those do whom it has woken is not its own.
            let author = asker.and_then(|asker| self.author(id, asker)).filter(|_| news.is_empty());
            for (asker, outcome) in asker.map(|asker| (asker, outcome)).into_iter().chain(news) {
                self.answer_write(now, id, asker, outcome, out);
            }
            self.happened(id, author, heard, out); // Behind the answers, as Redis tells it.
            if let Some(before) = epoch {
                self.follow_entry((entry.index, before), &proposal.body.operation, out);
            }
            if asked {
                self.sum_if_due(id, out);
            }
        }
        if applied {
            self.applied(now, id, out);
        }
    }

    /// The catalog's entry at `index` was applied in the epoch `before`.
    fn follow_entry(
        &mut self,
        (index, before): (u64, u64),
        by: &Operation,
        out: &mut Effects<Node>,
    ) {
        if by.moves_no_key() {
            self.keys_stay(before);
        }
        if by.is_about_users() {
            self.gateway.users_changed = index;
            self.follow_users(out); // The next entry may make another of that name.
        }
    }

    fn applied(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let group = self.groups.get_mut(&id).expect("just applied");
        group.rounds.applied(now.mono, group.machine.applied());
        if group.tick.is_some_and(|index| index <= group.machine.applied()) {
            group.tick = None;
        }
        self.weigh(id);
        self.note_awaited(id);
        self.census.unsettled.insert(id);
        self.begin_scripts(now, id, out);
        self.run_reads(now, id, out);
        self.watch_expiry(now, id);
        if id == CATALOG_GROUP {
            self.catalog_changed(now, out);
        }
        self.look_at_goal(now, id, out);
        self.maybe_snapshot(now, id, out);
    }

    fn apply_later(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        self.leisure.gives_way = self.has_leisure(now, id);
        self.groups.get_mut(&id).expect("it has entries to apply").applying = true;
        self.go_on_later(id, out);
    }

    fn go_on_later(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        if !core::mem::replace(&mut group.goes_on, true) {
            // Early: it promises nothing.
            out.send_early(self.identity.node, self.packet(Content::Applying { group: id }));
        }
    }

    /// The next turn has come for a group that had more to apply, or to read, than one step may.
    pub(crate) fn go_on(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        self.leisure.gives_way = false;
        if let Some(group) = self.groups.get_mut(&id) {
            (group.applying, group.goes_on) = (false, false);
            self.apply(now, id, out);
            self.resume_reads(now, id, out);
        }
    }

    /// A table in memory has what it misses (in the simulator) once the node says so to itself; one on disk
    /// has asked its engine.
    fn load(&self, id: GroupId, ticket: u64, out: &mut Effects<Node>) {
        if !self.on_disk.contains(&id) {
            // Early: a load promises nothing.
            let content = Content::Loaded { group: id, ticket };
            out.send_early(self.identity.node, self.packet(content));
        }
    }

    /// A missing entry was loaded.
    pub(crate) fn loaded(&mut self, now: Now, id: GroupId, ticket: u64, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        if let Some(keys) = group.machine.keys_mut() {
            keys.db.loaded(ticket);
        }
        if group.paused == Some(ticket) {
            group.paused = None;
        }
        let waiting = group.reads.values_mut().filter(|read| read.loading == Some(ticket));
        waiting.for_each(|read| read.loading = None);
        self.apply(now, id, out);
        self.run_reads(now, id, out);
    }
}
