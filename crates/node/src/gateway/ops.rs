//! Requests to groups: sent to whoever leads, sent again under the same number, answered once, or given up.

use super::{Gateway, Op, Owner};
use crate::message::{Content, GroupId};
use crate::proposal::{Body, Operation, Outcome, Session};
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{Duration, Instant, Mutant, NodeId, Now};

/// A request without an answer is sent again after this long: a lost message costs no more than an election.
pub(super) const RETRY: Duration = Duration::from_millis(300);
/// What lets others go first waits so long.
const SOON: Duration = Duration::from_micros(100);
/// One that waits for an element is asked about after this long, in case the answer was lost.
const ASK_AGAIN: Duration = Duration::from_secs(2);

impl Op {
    /// How long it goes without an answer before it is sent again.
    fn patience(&self) -> Duration {
        if self.waits && !self.is_reminded { ASK_AGAIN } else { RETRY }
    }
}

impl Gateway {
    pub(super) fn take(&mut self, number: u64) -> Option<Op> {
        let op = self.ops.remove(&number)?;
        self.writes.close(op.group, number);
        Some(op)
    }
}

impl Node {
    /// Makes a request of `group` and sends it if a leader is known.
    pub(crate) fn request(
        &mut self,
        now: Now,
        group: GroupId,
        asked: (Owner, bool, Operation),
        out: &mut Effects<Node>,
    ) -> u64 {
        let number = self.enter(now.mono + RETRY, group, asked);
        self.submit(now, number, out);
        number
    }

    /// As [`Node::request`], but it is sent in a later step: a long chain of reads that are each answered at once would
    /// hold up everything else.
    pub(crate) fn request_soon(
        &mut self,
        now: Now,
        group: GroupId,
        asked: (Owner, bool, Operation),
    ) -> u64 {
        self.enter(now.mono + SOON, group, asked)
    }

    /// Gives a request its number. If it was not sent by `due`, it is then.
    fn enter(
        &mut self,
        due: Instant,
        group: GroupId,
        (owner, write, operation): (Owner, bool, Operation),
    ) -> u64 {
        self.gateway.next += 1;
        let number = self.gateway.next;
        let epoch = self.catalog().epoch;
        let author = match &owner {
            Owner::Conn(id, _) => Some(*id),
            _ => None,
        };
        let reads_here = |id| self.gateway.conns.get(&id).is_some_and(|conn| conn.read_here);
        let here = !write && author.is_some_and(reads_here);
        let (sent, appended, tried, asked, waits) = (false, None, None, None, false);
        let op = Op {
            group,
            owner,
            write,
            here,
            epoch,
            operation,
            sent,
            appended,
            tried,
            asked,
            waits,
            rebuffs: 0,
            hurried: 0,
            again: None,
            is_reminded: false,
            unblocker: None,
            forgotten: None,
        };
        self.gateway.ops.insert(number, op);
        if write {
            self.gateway.writes.open(number, &self.gateway.ops[&number]);
            author.into_iter().for_each(|id| self.sign(id, group, number));
        }
        self.timers.no_later(Timer::Retry, due);
        number
    }

    /// Forgets a request. If it is still on its way its group will ignore it once it has seen a later request
    /// of this session, whose low-water mark is higher (`writes`).
    pub(crate) fn forget(&mut self, number: u64) -> Option<Op> {
        let op = self.gateway.take(number)?;
        self.gateway.waits.given_up(number, &op);
        self.gateway.follow_crowd(op.group);
        self.gateway.tracked.unsign(op.group, number);
        let fences = !self.config.planted.is(Mutant::OvertakeUnknown);
        if fences && op.write && op.sent && op.forgotten.is_none() && !self.quorums.holds(op.group)
        {
            self.gateway.writes.fence(op.group, number);
        }
        Some(op)
    }

    fn body(&self, number: u64, op: &Op) -> Body {
        let low_water = self.gateway.writes.low_water(op.group).unwrap_or(number);
        let session = op.write.then_some(Session {
            node: self.identity.node,
            life: self.identity.life,
            sequence: number,
            low_water,
        });
        Body { session, epoch: op.epoch, operation: op.operation.clone() }
    }

    /// Sends a request to whoever leads its group, if anyone is known to.
    pub(super) fn submit(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        let Some(op) = self.gateway.ops.get(&number) else { return };
        let (id, write) = (op.group, op.write);
        if self.gateway.writes.is_held(id, number) {
            return;
        }
        if self.quorums.holds(id) {
            let me = self.identity.node;
            let owns =
                || self.catalog().partition(id).is_some_and(|it| it.replica_on(me).is_some());
            return match op.operation {
                Operation::Survey { .. } if owns() => self.send_to(now, number, me, out),
                Operation::Survey { .. } => self.submit_abroad(now, number, out),
                _ => self.ask_quorum(now, number, out),
            };
        }
        let Some(group) = self.groups.get(&id).filter(|_| self.follows(id)) else {
            self.submit_abroad(now, number, out);
            return;
        };
        // Clients only: that one waits no more must not be overtaken by what it waited for.
        let is_new = write && !op.sent && matches!(op.owner, Owner::Conn(..));
        if is_new && group.raft.is_stalled(now.mono) {
            return; // It has not left this node: if its time runs out, it is known not to be done.
        }
        let leading = group.raft.is_leading();
        // A second try goes to the leader: the first one may have been lost on its way there.
        let here = op.here
            && op.tried.is_none()
            && self.clocks.off.is_none() // Expiry is judged by it.
            && group.keeps_up()
            && !self.census.behind.contains_key(&id)
            && group.leader_node().is_some_and(|node| self.alive.understands(node));
        if leading || here {
            let term = group.raft.term();
            if op.appended == Some(term) {
                return; // It is in our log: either it commits or the term ends.
            }
            let body = self.body(number, op);
            let known = body.session.as_ref().filter(|_| op.waits);
            if let Some(outcome) = known.and_then(|session| group.waited(session)) {
                self.mark(now, number, Some(term));
                return self.resolve(now, number, outcome, out);
            }
            if !write {
                self.mark(now, number, None);
                self.start_read(now, id, (self.asker(number), !leading), body, out);
            } else if self.takes_writes(group) {
                let op = self.gateway.ops.get_mut(&number).expect("just seen");
                (op.appended, op.tried) = (Some(term), Some(now.mono)); // As good as appended, but not sent.
                self.gather_write(id, body);
            }
            return;
        }
        let Some(leader) = group.leader_node() else {
            // Nobody to ask: it has not left this node, and the retry or a new leader will find it.
            if self.gateway.ops[&number].owner == Owner::Register && self.may_have_moved() {
                let all = self.cluster.nodes.others(self.identity.node); // But none would ever be heard.
                all.into_iter().for_each(|node| self.send_to(now, number, node, out));
            }
            return;
        };
        self.send_to(now, number, leader, out);
    }

    /// At a retry, or to a new leader. Not a wait whose client has gone meanwhile: it would take the next push along.
    fn submit_late(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        self.hang_up_if_ended(number, out);
        // What one leader has not kept, the next has hardly kept either: they have the same room.
        match self.gateway.ops.get(&number).is_some_and(|op| op.forgotten.is_some()) {
            true => self.resolve(now, number, Outcome::Forgotten, out),
            false => self.submit(now, number, out),
        }
    }

    /// Sends the writes that were held behind one that was given up.
    pub(crate) fn submit_freed(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some(number) = self.gateway.writes.freed.pop_front() {
            self.submit(now, number, out);
        }
    }

    /// See [`Node::send_to`].
    pub(crate) fn send_at_once(
        &mut self,
        now: Now,
        number: u64,
        node: NodeId,
        out: &mut Effects<Node>,
    ) {
        let op = &self.gateway.ops[&number];
        let (group, body) = (op.group, self.body(number, op));
        let content = if op.write {
            Content::Write { group, body }
        } else {
            Content::Read { group, ticket: number, body }
        };
        // Early: a request promises nothing, and its number is never used again, since a new life has a
        // session of its own.
        out.send_early(node, self.packet(content));
        self.gateway.counters.forwarded += 1;
        self.mark(now, number, None);
    }

    pub(crate) fn mark(&mut self, now: Now, number: u64, appended: Option<u64>) {
        if let Some(op) = self.gateway.ops.get_mut(&number) {
            op.sent = true;
            op.appended = appended;
            op.tried = Some(now.mono);
        }
    }

    /// Our own replica does not lead after all.
    pub(crate) fn not_appended(&mut self, number: u64) {
        if let Some(op) = self.gateway.ops.get_mut(&number) {
            op.appended = None;
        }
    }

    /// A group has a leader: what waits for one goes to it.
    pub(crate) fn resubmit_group(&mut self, now: Now, group: GroupId, out: &mut Effects<Node>) {
        let numbers: Vec<u64> = self
            .gateway
            .ops
            .iter()
            .filter(|(_, op)| op.group == group)
            .map(|(number, _)| *number)
            .collect();
        for number in numbers {
            self.submit_late(now, number, out);
        }
    }

    /// Longer for a leader that is far, or whose link is full: copies would fill it more. One more try is left.
    fn patience_with(&self, now: Now, op: &Op) -> Duration {
        let leader = self.groups.get(&op.group).and_then(|it| it.leader_node());
        let leader = leader.or_else(|| self.hints.get(&op.group).copied());
        let leader = leader.filter(|it| self.alive.is_heard(now, *it, self.config.election.1));
        let round_trip = leader.and_then(|it| self.rates.round_trip(it)).unwrap_or_default();
        (2 * round_trip).min(self.config.request_timeout / 2).max(op.patience())
    }

    /// Sends again what has had no answer for a while.
    pub(crate) fn retry(&mut self, now: Now, out: &mut Effects<Node>) {
        let overdue: Vec<u64> = self
            .gateway
            .ops
            .iter()
            .filter(|(_, op)| {
                op.tried.is_none_or(|at| at + self.patience_with(now, op) <= now.mono)
                    || op.again.is_some_and(|at| at <= now.mono)
            })
            .filter(|(number, op)| {
                let lives = |node| self.alive.is_heard(now, node, self.told_within() * 2);
                !(self.freight.carries(now, self.asker(**number)) && op.asked.is_some_and(lives))
            })
            .map(|(number, _)| *number)
            .collect();
        for number in overdue {
            if self.config.planted.is(Mutant::RetryAstray) {
                self.go_astray(number);
            }
            if let Some(op) = self.gateway.ops.get_mut(&number).filter(|op| op.tried.is_some())
                && op.again.take().is_none()
            {
                op.rebuffs = 0;
                // One that may wait is answered from the state, by a leader that sleeps on.
                let (id, wakes) = (op.group, !matches!(op.operation, Operation::Wait { .. }));
                if !self.follows(id) {
                    self.take_silence(now, number);
                } else if wakes {
                    self.doubt_leader(now, id, out);
                }
            }
            self.submit_late(now, number, out);
        }
        let next = self.gateway.ops.values().map(Op::patience).min();
        let next = next.map(|patience| now.mono + patience / 2);
        let soon = self.timers.get(Timer::Retry).filter(|at| *at == now.mono + SOON);
        let again = self.gateway.ops.values().filter_map(|op| op.again).filter(|at| *at > now.mono);
        self.timers.set(Timer::Retry, soon.or(again.chain(next).min()));
    }

    /// The planted bug: what was sent once goes to the keyspace's next partition now.
    fn go_astray(&mut self, number: u64) {
        let Some(op) = self.gateway.ops.get(&number).filter(|op| op.sent) else { return };
        let (before, write) = (op.group, op.write);
        let name = self.catalog().partition(before).map(|partition| partition.name.clone());
        let keyspace = name.and_then(|name| self.catalog().get(name.split('/').next()?));
        let Some(groups) = keyspace.map(|keyspace| keyspace.partitions.iter().map(|it| it.group))
        else {
            return;
        };
        let next = groups.clone().find(|group| *group > before).or(groups.min()).unwrap_or(before);
        self.gateway.ops.get_mut(&number).expect("just seen").group = next;
        if write {
            self.gateway.writes.close(before, number);
            self.gateway.writes.open(number, &self.gateway.ops[&number]);
        }
    }

    /// Another node answers a request.
    pub(crate) fn answered(
        &mut self,
        now: Now,
        from: NodeId,
        (group, number): (GroupId, u64),
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        let Some(op) = self.gateway.ops.get(&number) else { return }; // Answered before, or given up.
        if op.group != group {
            return; // Not an answer to this.
        }
        if matches!(outcome, Outcome::Done(_)) {
            self.hints.insert(group, from);
        }
        self.resolve(now, number, outcome, out);
    }

    /// What became of a request.
    pub(crate) fn resolve(
        &mut self,
        now: Now,
        number: u64,
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        if let Outcome::NotLeader(leader) = outcome {
            self.freight.forget(self.asker(number));
            self.redirect(now, number, leader, out);
            return;
        }
        if outcome == Outcome::Waits
            && let Some(Op { operation: Operation::Lead { begun, .. }, .. }) =
                self.gateway.ops.get_mut(&number)
        {
            *begun = true; // The next leader, or the retry, asks how it has ended.
            return;
        }
        if outcome == Outcome::Forgotten
            && let Some(op @ Op { owner: Owner::Conn(..), .. }) = self.gateway.ops.get_mut(&number)
            && now.mono < *op.forgotten.get_or_insert(now.mono) + self.config.request_timeout
        {
            // The answer to a retry is short. The first may yet come, from an earlier leader or the replica here.
            self.gateway.writes.close(op.group, number);
            return;
        }
        let answered = self.gateway.take_answered(now, number, outcome);
        let Some((op, outcome)) = answered else {
            // Before, or given up; or it waits.
            self.hang_up_if_ended(number, out);
            return self.send_away(now, number, out);
        };
        match op.owner {
            Owner::Conn(conn, part) => {
                let mut outcome = self.take_index(&op, outcome);
                if op.operation.has_scripts() {
                    self.take_denials(now, conn, &mut outcome);
                }
                self.part_done(now, conn, part, outcome, out);
            }
            Owner::Rebuild(id, backup) => self.rebuild_step(now, (id, backup), &outcome, out),
            Owner::Move(_) | Owner::Register | Owner::Steward => {} // Seen in the catalog.
            Owner::Nobody => {}
            Owner::Survey => self.surveyed(now, number, &outcome, out),
            Owner::Handover(name) => self.handover_told(now, (&name, number), &outcome),
            Owner::Reshard(name) => self.reshard_step(now, (&name, number), &outcome, out),
            Owner::Declaration(name) => self.declaration_step(now, (&name, number), outcome, out),
        }
    }
}
