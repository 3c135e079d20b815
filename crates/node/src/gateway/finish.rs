//! From outcomes to replies: parts are gathered, merged and encoded.

use super::tracking::Tracking;
use super::{Busy, Conn, Muted, Part, What};
use crate::api::{ConnId, Output};
use crate::catalog::CATALOG_GROUP;
use crate::proposal::{Item, Operation, Outcome};
use crate::state::Node;
use data::Run;
use protocol::Effects;
use stdx::{Bytes, Now};
use wire::resp::{Args, Reply};

/// The machine is asked to report once a client has been given this many bytes...
const REPORT_BYTES: usize = 4 << 20;
/// ...and a client that has not read this many is served no further until it has.
const UNREAD_BYTES: usize = 16 << 20;

impl Conn {
    /// Whether the client must read before it is served again.
    pub(crate) fn behind(&self) -> bool {
        self.given + self.out.len() > UNREAD_BYTES
    }

    /// What was to be reported has been written.
    pub(crate) fn written(&mut self) {
        if let Some(bytes) = self.reported.take() {
            self.given -= bytes;
        }
    }

    /// Whether the next reply reaches the client.
    pub(crate) fn is_heard(&self) -> bool {
        matches!(self.muted, Muted::No | Muted::Next)
    }

    /// Encodes the reply to one command.
    #[inline]
    pub(crate) fn reply(&mut self, reply: &Reply) {
        self.answered += 1;
        self.without_evidence();
        if let Reply::Error(text) = reply {
            self.erred = Some(text.to_string());
            self.may_hang_up(text);
        }
        match self.muted {
            Muted::No | Muted::Next => reply.encode(self.version, &mut self.out),
            Muted::Yes => {}
            Muted::This => self.muted = Muted::No,
        }
    }

    fn reply_to_batch(&mut self, mut busy: Busy) {
        let replies = &busy.parts[0].replies;
        let done = replies.len().min(busy.commands.len());
        // Room for all of them at once; a line's marks and length take a little more.
        self.out.reserve(replies.iter().map(|it| it.weight() + 8).sum());
        let all = replies[..done].iter().enumerate();
        all.for_each(|(place, reply)| self.reply_with_evidence(place, reply));
        // The batch ended early because its replies are long, or its time short: the rest goes on its own.
        let rest = busy.commands.split_off(done);
        if !rest.is_empty() {
            assert!(done > 0, "a batch that did nothing would go round for ever");
            self.requeue(rest, None); // What was done shows that the deadline was kept.
        }
    }

    /// Hands over what is encoded. Early: an answer speaks of what a majority holds durably, of a confirmed
    /// read, or of something that was not done.
    pub(crate) fn flush(&mut self, conn: ConnId, out: &mut Effects<Node>) {
        let due = self.reported.is_none() && self.given + self.out.len() > REPORT_BYTES;
        // A client that is behind is heard of again only by a report, even if there is nothing new for it.
        let reports = due && (self.behind() || !self.spliced.is_empty());
        if !self.spliced.is_empty() {
            self.flush_spliced(conn, out);
        }
        if self.answered > 0 || !self.out.is_empty() || reports {
            let bytes = core::mem::take(&mut self.out);
            let answered = core::mem::take(&mut self.answered);
            self.given += bytes.len();
            if due {
                self.reported = Some(self.given);
            }
            out.output_early(Output::Reply { conn, bytes, answered, report: due });
        }
    }

    /// Says what others are told too, behind all that was said.
    pub(super) fn splice(&mut self, shared: Bytes) {
        self.given += self.out.len() + shared.len();
        self.spliced.push((core::mem::take(&mut self.out), shared));
    }

    #[cold]
    fn flush_spliced(&mut self, conn: ConnId, out: &mut Effects<Node>) {
        for (bytes, shared) in core::mem::take(&mut self.spliced) {
            if !bytes.is_empty() {
                out.output_early(Output::Reply { conn, bytes, answered: 0, report: false });
            }
            out.output_early(Output::Shared { conn, bytes: shared });
        }
    }
}

impl Node {
    /// One part of what a connection waits for is answered.
    pub(crate) fn part_done(
        &mut self,
        now: Now,
        id: ConnId,
        part: usize,
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        let epoch = self.catalog().epoch;
        let Some(conn) = self.gateway.conns.get_mut(&id) else { return };
        let Some(busy) = &mut conn.busy else { return };
        busy.parts[part].op = None;
        if let What::Dealt = busy.what {
            let replies = self.played(id, part, outcome);
            let busy = self.conn(id).busy.as_mut().expect("just seen");
            busy.parts[part].replies = replies;
            if busy.is_answered() {
                self.complete(now, id, out);
            }
            return;
        }
        match outcome {
            // Not an answer to what was asked: only the deadline can say more.
            Outcome::Done(replies) if !busy.fits(replies.len()) => return,
            // Of the parts of a command only a tally has three.
            Outcome::Done(step)
                if step.len() == 3 && matches!(busy.what, What::Spread(_, Some(_))) =>
            {
                if !self.tally_on(now, (id, part), &step) {
                    return self.rerouted(now, id, part, epoch, out);
                }
                if self.conn(id).busy.as_ref().is_some_and(Busy::is_answered) {
                    self.complete(now, id, out);
                }
                return;
            }
            Outcome::Done(replies) => busy.parts[part].replies = replies,
            // Taken anew, it might end as if none of its chunks had been added.
            Outcome::Stale(_)
                if matches!(busy.what, What::Relay { .. }) && busy.parts.len() > 1 =>
            {
                busy.parts[part].replies =
                    vec![Reply::err("UNKNOWN outcome: keyspaces have changed")];
            }
            Outcome::Stale(newer) => {
                self.rerouted(now, id, part, newer.max(epoch), out);
                return;
            }
            // Our own number came back as forgotten although we still wait: only the deadline can say more.
            Outcome::Forgotten | Outcome::NotLeader(_) | Outcome::Waits => return,
        }
        if busy.is_answered() {
            self.complete(now, id, out);
        }
    }

    /// The routing of a part was out of date and nothing of it was done.
    fn rerouted(&mut self, now: Now, id: ConnId, part: usize, epoch: u64, out: &mut Effects<Node>) {
        let conn = self.gateway.conns.get_mut(&id).expect("just seen");
        let busy = conn.busy.as_mut().expect("just seen");
        if let What::Exec { queued, .. } = &busy.what {
            (conn.multi, conn.watches) = (Some(queued.0.clone()), queued.1.clone());
        }
        let reads = |args: &Args| {
            data::lookup(args.name()).is_some_and(|spec| matches!(spec.run, Run::Read(_)))
        };
        if busy.parts[part].group == CATALOG_GROUP {
            conn.overtaken = Some((busy.deadline, now.mono));
        }
        let spreads = matches!(busy.what, What::Spread(..));
        if !spreads || busy.parts.len() == 1 || busy.commands.iter().all(reads) {
            busy.what = What::Epoch { epoch, fresh: false };
            busy.said.take().into_iter().for_each(|said| busy.commands = vec![*said]);
            conn.tracking.iter_mut().for_each(Tracking::again);
            let others = core::mem::take(&mut busy.parts);
            for number in others.into_iter().filter_map(|part| part.op) {
                self.forget(number);
            }
            self.gateway.waiting.insert(id);
            self.wake_waiting(now);
            return;
        }
        // Of several parts this one did nothing, and the others stand.
        let part = &mut busy.parts[part];
        (part.op, part.is_void, part.stale) = (Some(0), true, Some(epoch));
        self.gateway.waiting.insert(id);
        self.spread_anew(now, id, out);
    }

    /// Everything a connection waited for has come.
    pub(super) fn complete(&mut self, now: Now, id: ConnId, out: &mut Effects<Node>) {
        let mut busy = self.release(id).expect("completed what was under way");
        self.time(now, id, &busy);
        let took = now.mono.since(busy.since);
        let is_run = matches!(busy.what, What::Batch(_) | What::Dealt);
        let single = busy.commands.first().filter(|_| !is_run).cloned();
        if is_run {
            self.gateway.stats.completed(&busy, took);
        }
        let conn = self.gateway.conns.get_mut(&id).expect("just seen");
        match busy.what.clone() {
            What::Batch(_) => conn.reply_to_batch(busy),
            What::Dealt => conn.collect(busy),
            What::Relay { .. } => {
                // Only chunks of a restore are several: how far they have come, or why the first was refused.
                let reach = |it: &&Reply| if let Reply::Int(next) = it { *next } else { i64::MIN };
                let replies = busy.parts.iter().rev().filter_map(|part| part.replies.first());
                let reply = replies.max_by_key(reach).unwrap_or(&Reply::Null);
                let refusal = conn.backup.as_mut().and_then(|it| it.admit(reply).err());
                conn.reply_with_evidence(0, refusal.as_ref().unwrap_or(reply));
            }
            What::Exec { local, deferred, sent, .. } => {
                let said = busy.parts.into_iter().flat_map(|part| part.replies).next();
                let reply = self.exec_answered(now, id, (said, sent), (local, deferred), out);
                self.conn(id).reply_with_evidence(0, &reply);
            }
            What::Spread(merge, stray) => {
                stray.iter().for_each(|stray| merge.sift(&mut busy.parts, stray));
                let order = self.quorums.order(busy.parts.iter().map(|part| part.group));
                let parts = (&busy.parts[..], busy.writes(), order);
                let reply = merge.reply(parts, &mut self.rng, self.config.planted);
                conn.demand_evidence(busy.parts.iter().filter(|it| !it.is_void).count());
                conn.reply_with_evidence(0, &reply);
            }
            What::Watch => {
                let error = busy.parts.iter().flat_map(|p| &p.replies).find(|r| r.is_error());
                for part in &busy.parts {
                    conn.watched(part.group, &busy.commands[0], part);
                }
                conn.reply(error.unwrap_or(&Reply::ok()));
            }
            What::Announce { name, implicit } => {
                self.announced(now, id, (name, implicit), busy, out);
                return;
            }
            What::Invite { disk } => self.invited(id, disk, &busy),
            What::Refresh => {
                self.refreshed(now, id, busy);
                return;
            }
            What::Drop { name } => {
                self.known_since(now, id, busy, |epoch| What::Gone { name, epoch });
                return;
            }
            What::Change { reply } => {
                self.known_since(now, id, busy, |epoch| What::Known { epoch, reply });
                return;
            }
            What::Decide { .. }
            | What::Gone { .. }
            | What::Known { .. }
            | What::Epoch { .. }
            | What::Level(_) => {
                unreachable_wait(&busy.parts);
            }
        }
        single.iter().for_each(|args| self.count_reply(id, args, took));
        self.confirm(id);
        self.gateway.ready.push_back(id);
    }

    /// The leader has said how new its catalog is. It may be ahead of the one here.
    fn refreshed(&mut self, now: Now, id: ConnId, mut busy: Busy) {
        let newest = match busy.parts.first().and_then(|part| part.replies.first()) {
            Some(Reply::Int(epoch)) => epoch.unsigned_abs(),
            _ => self.catalog().epoch,
        };
        busy.what = What::Epoch { epoch: newest, fresh: true };
        busy.parts.clear();
        self.gateway.deadlines.insert((busy.deadline, id));
        self.conn(id).is_unconfirmed = false;
        self.conn(id).busy = Some(busy);
        self.arm_deadlines();
        self.gateway.waiting.insert(id);
        self.wake_waiting(now);
    }

    /// Takes what a connection waits for off it, and off all lists.
    pub(crate) fn release(&mut self, id: ConnId) -> Option<Busy> {
        let busy = self.gateway.conns.get_mut(&id)?.busy.take()?;
        self.gateway.deadlines.remove(&(busy.deadline, id));
        self.gateway.waiting.remove(&id);
        Some(busy)
    }
}

impl Busy {
    pub(super) fn is_answered(&self) -> bool {
        self.parts.iter().all(|part| part.op.is_none())
    }

    fn writes(&self) -> bool {
        let writes = |args: &Args| {
            data::lookup(args.name()).is_some_and(|spec| matches!(spec.run, Run::Write(_)))
        };
        self.commands.iter().any(writes)
    }

    /// Whether a part may have so many replies. A batch may end early, but not before its first command.
    fn fits(&self, replies: usize) -> bool {
        match self.what {
            What::Batch(_) => (1..=self.commands.len()).contains(&replies),
            _ => replies > 0,
        }
    }
}

fn unreachable_wait(parts: &[Part]) {
    assert!(parts.is_empty(), "a wait for the catalog has no parts to complete");
}

/// The request that carries commands to a group.
pub(crate) fn batch(commands: &[Args]) -> Operation {
    Operation::Batch(commands.iter().cloned().map(Item::Command).collect())
}
