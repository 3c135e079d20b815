//! All that can happen to a node, on one screen.

use crate::api::Request;
use crate::group::Asker;
use crate::message::{Content, GroupId, Packet, Record};
use crate::state::{Node, Timer};
use core::hash::Hasher;
use protocol::{Effects, Input, Protocol, Renaming, Topic};
use stdx::{Digest, Instant, Mutant, NodeId, Now, Position, Prng};

impl Protocol for Node {
    type Config = crate::Start;
    type Message = Packet;
    type Request = Request;
    type Record = Record;
    type Output = crate::Output;

    fn recover(
        config: Self::Config,
        now: Now,
        rng: Prng,
        records: impl Iterator<Item = (Position, Record)>,
    ) -> Node {
        crate::recover::recover(config, now, rng, records)
    }

    fn step(&mut self, now: Now, input: Input<Node>, out: &mut Effects<Node>) {
        if self.stopped {
            return;
        }
        let now = self.steady(now);
        if self.steps == 0 {
            self.vouching.begin(now, self.timeouts.owed(&self.config), &self.config);
            self.timeouts.begin(now, &self.config);
            self.expect_news(now);
            core::mem::take(&mut self.census.miscopied)
                .into_iter()
                .for_each(|id| self.revised(id, out));
            self.face_damage(now, out);
        }
        self.steps += 1;
        self.discount_sleep(now);
        self.leisure.note(now, &input);
        match input {
            Input::Message { from, message } => self.packet_from(now, (from, from), message, out),
            Input::Request(Request::Open { conn, address }) => self.open(now, conn, address),
            Input::Request(Request::Commands { conn, commands }) => self.commands(conn, commands),
            Input::Request(Request::Written { conn }) => self.written(conn),
            Input::Request(Request::Ended { conn }) => self.ended(conn, out),
            Input::Request(Request::Closed { conn }) => self.closed(conn, out),
            Input::Request(Request::Dismissed) => self.dismissed(out),
            Input::Request(Request::Unwanted) => self.unwanted(out),
            Input::Request(Request::Former) => self.former(now, out),
            Input::Request(Request::Resign) => self.resign(now, out),
            Input::Request(Request::Drain) => self.drain(now, out),
            Input::Request(Request::Vacate { before }) => self.vacate(now, before, out),
            Input::Request(Request::Space(space)) => self.face_space(now, space, out),
            Input::Request(Request::Table(answer)) => self.table_answered(now, answer, out),
            Input::Deadline => self.expired(now, out),
        }
        self.follow_up(now, out);
    }

    fn end_turn(&mut self, now: Now, out: &mut Effects<Node>) {
        let now = self.steady(now);
        while !self.stopped {
            if self.admit_writes(now, out) {
                self.follow_up(now, out);
                continue;
            }
            // Reads first: behind entries, a follower would confirm them only after its sync.
            if self.unasked.is_empty() {
                self.begin_rounds(now, out);
                self.settle(now, out);
            }
            if self.unasked.is_empty() {
                self.work_off_backlogs(now, out);
                self.move_freight(now, out);
                return self.feel_pulse(now, out);
            }
            self.ask_reads(now, out);
            self.follow_up(now, out);
        }
    }

    fn route(&self, to: NodeId, packet: &mut Packet) -> NodeId {
        self.first_hop(to, packet)
    }

    fn is_urgent(&self, from: NodeId, packet: &Packet) -> bool {
        crate::swamp::overtakes(&packet.content)
            && self.may_pass_promises(from, packet)
            && !self.config.planted.is(Mutant::GossipInLine)
    }

    fn topic(&self, packet: &Packet) -> Option<Topic> {
        let planted = self.config.planted;
        let topic = crate::swamp::topic(packet).filter(|_| !planted.is(Mutant::QueueRepeats));
        topic.filter(|it| it.refrain.is_some() || !planted.is(Mutant::OvertakeEntries))
    }

    fn deadline(&self) -> Option<Instant> {
        self.timers.next()
    }

    fn check(&self) {
        self.check_all();
    }

    fn digest(&self, names: &Renaming, into: &mut Digest) {
        for (id, group) in self.groups.iter() {
            into.write_u64(*id);
            group.raft.digest(names, into);
            into.write_u64(group.machine.digest());
        }
    }
}

impl Node {
    /// All that follows from what the cores were given.
    fn follow_up(&mut self, now: Now, out: &mut Effects<Node>) {
        self.settle(now, out);
        self.leave(now, out); // Before a client that has waited in vain goes on.
        self.pump_all(now, out);
        self.shed(out);
        self.leave(now, out);
        self.submit_freed(now, out);
        self.tend(now, out);
        self.breathe(now);
        self.sweep(now);
        if self.stopped {
            self.fall_silent();
        }
    }

    fn consensus(
        &mut self,
        now: Now,
        from: NodeId,
        (group, sender, to, mut message): (GroupId, NodeId, NodeId, raft::Message),
        out: &mut Effects<Node>,
    ) {
        let Some(held) = self.groups.get(&group) else { return }; // Not created here yet, or damaged.
        let member = held.info.keyspace.node_of(sender) == Some(from);
        let is_deaf = from != self.identity.node && self.vouching.is_on_probation(now);
        let expected = member && held.info.replica == to && !is_deaf;
        let expected = expected && !self.would_swamp(held, &message, out);
        let is_witness = held.info.is_witness();
        if !expected || is_witness && self.has_no_room(group, &mut message, out) {
            return;
        }
        if let raft::Message::Chunk { seq: 0, term, mark, .. } = &message
            && *term >= self.groups[&group].raft.term()
            && self.sheds_transfers(now, group, mark.index, out)
        {
            return;
        }
        if matches!(message, raft::Message::PreVote { .. })
            && self.asks_leader_first(now, group, sender, out)
        {
            return;
        }
        if !self.unsealed(from, group, &message, out) {
            self.drive(now, group, Input::Message { from: sender, message }, out);
        }
        if is_witness {
            self.weigh(group);
            self.look_at_goal(now, group, out);
        }
    }

    /// `by` has handed it over: its sender, or who has passed it on.
    fn packet_from(
        &mut self,
        now: Now,
        (from, by): (NodeId, NodeId),
        packet: Packet,
        out: &mut Effects<Node>,
    ) {
        if from != self.identity.node {
            let before = self.peers.get(&from).map(|known| known.identity.life);
            let is_trusted = by != from && self.config.planted.is(Mutant::TrustRelayed);
            if !is_trusted && !self.admit(now, from, &packet, out) {
                return;
            }
            self.hear(now, (from, by), (before, packet.life), out);
        }
        self.admitted(now, (from, by), packet, out);
    }

    fn admitted(
        &mut self,
        now: Now,
        (from, by): (NodeId, NodeId),
        packet: Packet,
        out: &mut Effects<Node>,
    ) {
        let (is_own, planted) = (from == self.identity.node, self.config.planted);
        match packet.content {
            Content::Raft { group, from: sender, to, message } => {
                self.consensus(now, from, (group, sender, to, message), out);
            }
            content @ (Content::Quorum { .. } | Content::Register { .. }) => {
                self.quorum_message(now, from, content, out);
            }
            Content::Hand { epoch, ticket, question } => {
                self.hand(now, (from, epoch, ticket), question, out);
            }
            Content::Handed { ticket, given } => self.handed(now, (from, ticket), given, out),
            Content::Write { group, body } => self.forwarded_write(now, group, from, body, out),
            Content::Read { group, ticket, body } => {
                let asker = Asker { node: from, life: packet.life, number: ticket };
                self.forwarded_read(now, group, (asker, body), out);
            }
            Content::Answer { group, number, life, outcome, .. } => {
                if life == self.identity.life || planted.is(Mutant::AnswerOfEarlierLife) {
                    self.answered(now, from, (group, number), outcome, out);
                }
            }
            Content::Compare { group, index } => self.compare_at(group, (index, from), out),
            Content::Sum { group, index, sum } => self.summed(now, group, (from, index, sum), out),
            Content::Diverged { group, index } => self.outvoted(now, from, (group, index), out),
            Content::Agreed { group, index, sum } => self.agreed(group, (index, sum), out),
            Content::Miscopied { group, index, by } => self.miscopied(group, (index, by), out),
            Content::Unsealed { group, index } => self.check_sent(group, index, out),
            Content::Damaged { replicas } => self.hear_damaged(now, replicas, out),
            Content::Relayed { from: first, to, wrapped } => {
                if let Some(packet) = self.relayed(from, (first, to, wrapped), out) {
                    self.packet_from(now, (first, from), packet, out);
                }
            }
            Content::Unheard => self.hear_unheard(now, (from, by), out),
            // What a node says to itself, another cannot say for it.
            Content::ChunkDurable { group } if is_own => self.chunk_durable(now, group, out),
            Content::Loaded { group, ticket } if is_own => self.loaded(now, group, ticket, out),
            Content::Synced if is_own => self.leaders.pulse.returned(now),
            Content::Applying { group } if is_own => self.go_on(now, group, out),
            Content::ChunkDurable { .. } | Content::Loaded { .. } | Content::Synced => {}
            Content::Publish { sharded, channel, message } => {
                self.hear_published((from, None), (sharded, channel, message), out);
            }
            Content::Published { number, sharded, channel, message } => {
                self.hear_published((from, Some(number)), (sharded, channel, message), out);
            }
            Content::Holds { version, held } => self.hear_holds(from, (version, held), out),
            Content::Farewell(version) => self.hear_farewell(from, version),
            Content::Nodes(register) => self.meet_nodes(now, register, out),
            Content::Gossip(message) => self.hear_gossip(now, from, message, out),
            Content::Shortage(shortage) => self.disks.hear(now, from, shortage),
            Content::Capacity(bytes) => self.disks.hear_capacity(now, from, bytes),
            Content::Fitness { group, is_fit } => self.hear_fitness(now, (group, from), is_fit),
            Content::Swamped => self.swamp.hear(now, from),
            Content::Timeout(timeout) => self.timeouts.hear(from, timeout),
            Content::Time(wall) => self.clocks.tell(now, from, wall),
            Content::Standing(standing) => self.hear_standing(now, from, standing),
            Content::Applying { group } => self.hear_alive(now, (from, group), out),
            Content::Dismissed { disk } => self.hear_dismissed(disk, out),
            Content::Disowned { disk, life } => self.hear_disowned(from, (disk, life), out),
        }
    }

    fn forwarded_read(
        &mut self,
        now: Now,
        group: GroupId,
        (asker, body): (Asker, crate::Body),
        out: &mut Effects<Node>,
    ) {
        self.start_read(now, group, (asker, false), body, out);
        self.asked_astray(now, group, out);
    }

    fn hear_dismissed(&mut self, disk: u64, out: &mut Effects<Node>) {
        if disk == self.identity.disk {
            self.dismissed(out);
        }
    }

    /// Only its leader tells a replica that it differs, and only by a sum that this state has given.
    fn outvoted(
        &mut self,
        now: Now,
        from: NodeId,
        (group, index): (GroupId, u64),
        out: &mut Effects<Node>,
    ) {
        let judged = self.groups.get(&group).filter(|it| !it.compared.is_unheard);
        if judged.and_then(|it| it.leader_node()) == Some(from) {
            self.quarantine(now, group, index, out);
        }
    }

    fn expired(&mut self, now: Now, out: &mut Effects<Node>) {
        self.ration_deadlines(out);
        self.look_at_backlog(now, out);
        while let Some(timer) = self.timers.expired(now.mono) {
            match timer {
                Timer::Raft(group) => self.ring(now, group, out),
                Timer::Overdue => {} // When all have rung.
                Timer::Quorum(group) => self.quorum_due(now, group, out),
                Timer::Shorten => self.shorten(now, out),
                Timer::Expiry(group) => self.expiry_passed(now, group, out),
                Timer::Request => self.deadlines(now, out),
                Timer::Retry => self.retry(now, out),
                Timer::Rounds => {} // They begin when this turn ends.
                Timer::Pause => self.unpause(),
                Timer::Publish => self.publish_on(),
                Timer::News => self.go_on_uninformed(),
                Timer::Compare => {
                    self.compare(now, out);
                    self.expire_answers(now);
                    if self.may_have_moved() {
                        self.register(now, true, out);
                    }
                }
                Timer::Scan => self.scan_on(now, out),
                Timer::Handover => self.drive_handovers(now, out),
                Timer::Reshard => self.drive_reshards(now, out),
                Timer::Sizes => self.watch_sizes(now, out),
                Timer::Move => self.drive_moves(now, out),
                Timer::Repair => self.drive_repairs(now, out),
                Timer::Nodes => self.drive_nodes(now, out),
                Timer::Alive => self.alive(now, out),
                Timer::Gossip => self.gossip(now, Input::Deadline, out),
                Timer::Leaders => self.place_leaders(now, out),
                Timer::Transfer => self.go_on_sending(now, out),
                Timer::Pace => self.pace(now, out),
                Timer::Sweep => {} // When this step ends.
                Timer::Rebuild(group) => self.rebuild(now, group, out),
                Timer::Backup(group) => self.drop_view(group, None),
            }
            self.settle(now, out);
        }
        self.serve_overdue(now, out);
    }
}
