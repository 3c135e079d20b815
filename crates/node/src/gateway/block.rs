//! Commands that wait for an element: BLPOP and its kind. Who waits, and who is served, is the group's state
//! (`machine::waiters`); the gateway asks once, and hears twice if there is nothing at first.
//!
//! A request that waits holds back no low-water mark, since it may last for days. So its group keeps how it ended until
//! told that this is known: the next request to wait says so for all before it. Where a client gave up, or is gone,
//! that is said at once, and what is pushed meanwhile goes to others; so it is when much is kept, since a crowd that
//! was served may never wait again.

use super::{Conn, Gateway, Op, Owner, What};
use crate::api::{ConnId, Output};
use crate::message::GroupId;
use crate::proposal::{Operation, Outcome};
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use protocol::Effects;
use stdx::{Duration, Instant, Mutant, Now};
use wire::resp::{Args, Reply};

/// A client that would wait for ever is told so after a year.
const FOR_EVER: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// One request tells its group of no more than so many others.
const MOST_TOLD: usize = 256;
/// A group keeps replies of about so many bytes for a gateway that has heard them.
const MOST_KEPT: usize = 256 << 10;

/// What groups have to hear of requests that waited.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waits {
    /// How these ended is known, or nobody wants to know.
    over: BTreeMap<GroupId, BTreeSet<u64>>,
    /// The bytes of their replies, since a group was last told of all.
    kept: BTreeMap<GroupId, usize>,
    /// The same of other writes, which sessions keep until the next: since none was last under way.
    remembered: BTreeMap<GroupId, usize>,
    /// Groups that may still serve one of them, or keep much.
    at_once: BTreeSet<GroupId>,
    /// The node is stopping.
    are_ended: bool,
}

impl Waits {
    /// Nobody waits any more for what a request may still be given. Of one that never left, its group need not hear:
    /// those are held behind the first that it has yet to hear of (`writes`), so an outage leaves no trail of them.
    pub(super) fn given_up(&mut self, number: u64, op: &Op) {
        if let Operation::Wait { over, .. } = &op.operation
            && (op.sent || !over.is_empty())
        {
            let own = op.sent.then_some(&number);
            self.over.entry(op.group).or_default().extend(over.iter().chain(own));
            self.at_once.insert(op.group);
        }
    }

    /// A request has heard how its wait ended.
    fn heard(&mut self, number: u64, group: GroupId, outcome: &Outcome) {
        let (over, kept) =
            (self.over.entry(group).or_default(), self.kept.entry(group).or_default());
        over.insert(number);
        *kept += crate::machine::memorable(outcome).weight();
        if over.len() > MOST_TOLD || *kept > MOST_KEPT {
            self.at_once.insert(group);
        }
    }

    /// Groups that are no more need hear nothing.
    pub(super) fn forget_groups(&mut self, is_past: impl Fn(GroupId) -> bool) {
        self.over.retain(|group, _| !is_past(*group));
        self.at_once.retain(|group| !is_past(*group));
        self.kept.retain(|group, _| !is_past(*group));
        self.remembered.retain(|group, _| !is_past(*group));
    }

    /// Some of what a group has to hear: the request that says it is sent until it is answered.
    fn take(&mut self, group: GroupId) -> Vec<u64> {
        let Some(all) = self.over.get_mut(&group) else { return Vec::new() };
        let some = core::iter::from_fn(|| all.pop_first()).take(MOST_TOLD).collect();
        if all.is_empty() {
            self.over.remove(&group);
            self.kept.remove(&group);
        }
        some
    }
}

impl Conn {
    /// Since when the command that was taken last has waited, if it is taken anew.
    fn blocked_since(&self) -> Option<Instant> {
        self.blocked.filter(|(number, _)| *number == self.front()).map(|(_, since)| since)
    }
}

impl Gateway {
    /// A write is answered.
    fn wrote(&mut self, group: GroupId, outcome: &Outcome) {
        const SHORT: usize = 1 << 10;
        if outcome.weight() > SHORT {
            let remembered = self.waits.remembered.entry(group).or_default();
            *remembered += crate::machine::memorable(outcome).weight();
        }
        self.follow_crowd(group);
    }

    /// A write has ended, answered or not. The last of a crowd is followed by one more, whose low-water mark passes
    /// them all.
    pub(super) fn follow_crowd(&mut self, group: GroupId) {
        let remembered = &mut self.waits.remembered;
        if let Some(bytes) = remembered.get(&group).copied()
            && self.writes.low_water(group).is_none()
        {
            remembered.remove(&group);
            self.waits.at_once.extend((bytes > MOST_KEPT).then_some(group));
        }
    }

    /// A request is answered: takes it, unless it only hears that it waits.
    pub(super) fn take_answered(
        &mut self,
        now: Now,
        number: u64,
        outcome: Outcome,
    ) -> Option<(Op, Outcome)> {
        if outcome == Outcome::Waits {
            let op = self.ops.get_mut(&number)?;
            (op.waits, op.is_reminded, op.tried) = (true, false, Some(now.mono));
            self.writes.close(op.group, number);
            return None;
        }
        let op = self.take(number)?;
        if op.write {
            self.wrote(op.group, &outcome);
        }
        if matches!(op.operation, Operation::Wait { .. }) {
            self.waits.heard(number, op.group, &outcome);
            if outcome == Outcome::Forgotten {
                let text = "UNKNOWN outcome: what was taken for this client was lost on its way, and is too long \
                            to be kept";
                return Some((op, Outcome::Done(vec![Reply::err(text)])));
            }
        }
        Some((op, outcome))
    }
}

impl Node {
    /// Sends a command on its way that may wait for an element.
    pub(crate) fn block(
        &mut self,
        now: Now,
        id: ConnId,
        group: GroupId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let args = args.alone(); // It may wait for hours, and came with others.
        let whole = data::patience(&args)?;
        let usual = self.config.request_timeout;
        let conn = self.conn(id);
        let since = conn.blocked_since().unwrap_or(now.mono);
        conn.blocked = Some((conn.front(), since));
        let waited = now.mono.since(since).as_millis() as u64;
        let left = whole.map(|millis| millis.saturating_sub(waited).max(1)); // 0 is for ever.
        let patience = left.map_or(FOR_EVER, Duration::from_millis);
        conn.limit = Some(now.mono + patience.min(FOR_EVER) + conn.timeout.unwrap_or(usual));
        self.wait(now, id, What::Relay { write: true }, vec![args.clone()]);
        let args = match left {
            Some(left) if waited > 0 => data::with_patience(&args, left),
            _ => args,
        };
        let operation = Operation::Wait { args, over: self.gateway.waits.take(group) };
        self.send_parts(now, id, true, vec![(group, Vec::new(), operation)], out);
        Ok(())
    }

    /// A client says no more. Whether it still reads nobody can ask, so nothing is taken for it that comes later: it
    /// would be lost with a worker that has died.
    pub(crate) fn ended(&mut self, id: ConnId, out: &mut Effects<Node>) {
        let Some(conn) = self.gateway.conns.get_mut(&id) else { return };
        conn.ended = true;
        let mut asked = conn.busy.iter().flat_map(|busy| &busy.parts).filter_map(|part| part.op);
        if let Some(number) = asked.find(|it| self.gateway.ops.get(it).is_some_and(|op| op.waits)) {
            self.hang_up_if_ended(number, out);
        }
        self.lose_patience(id);
    }

    /// Gives up a request that may wait, with its connection, if that says no more.
    pub(super) fn hang_up_if_ended(&mut self, number: u64, out: &mut Effects<Node>) {
        if let Some(&Op { owner: Owner::Conn(id, _), operation: Operation::Wait { .. }, .. }) =
            self.gateway.ops.get(&number)
            && self.gateway.conns.get(&id).is_some_and(|conn| conn.ended)
        {
            out.output_early(Output::Close { conn: id, flush: true }); // It promises nothing.
            self.closed(id, out);
        }
    }

    /// Whether a key of the command is in a keyspace that is announced and not decided.
    pub(crate) fn is_being_declared(&self, args: &Args) -> bool {
        let mut names = data::command_keys(args).filter_map(crate::contract::keyspace_of);
        names.any(|name| self.catalog().get(name).is_some_and(|keyspace| !keyspace.active))
    }

    /// Takes the commands anew once the catalog has moved on.
    pub(crate) fn wait_for_catalog(&mut self, now: Now, id: ConnId, commands: Vec<Args>) {
        let epoch = self.catalog().epoch + 1;
        self.wait(now, id, What::Epoch { epoch, fresh: false }, commands);
        self.gateway.waiting.insert(id);
    }

    /// Tells the groups for whose elements clients wait no longer.
    pub(crate) fn leave(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some(group) = self.gateway.waits.at_once.pop_first() {
            // Release 0.1 knows no such entry.
            let listens =
                self.level > 0 && !self.quorums.holds(group) && !self.catalog().is_past(group);
            loop {
                let operation = Operation::Leave { over: self.gateway.waits.take(group) };
                if !listens || self.config.planted.is(Mutant::LeaveInSilence) {
                    break;
                }
                self.request(now, group, (Owner::Nobody, true, operation), out);
                if !self.gateway.waits.over.contains_key(&group) {
                    break;
                }
            }
        }
    }

    /// The node is stopping: nobody waits here from now on.
    pub(crate) fn drain(&mut self, now: Now, out: &mut Effects<Node>) {
        self.gateway.waits.are_ended = true;
        for number in self.gateway.ops.keys().copied().collect::<Vec<_>>() {
            self.send_away(now, number, out);
        }
    }

    /// Ends a wait if the node is stopping. Through the log: an element may be on its way to the client.
    pub(super) fn send_away(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        if self.gateway.waits.are_ended {
            self.end_wait(now, number, Reply::err(super::hang_up::STOPPING), out);
        }
    }

    /// Whether that request waits, and nobody has ended it yet. It hears `reply`, unless it is served first.
    fn end_wait(&mut self, now: Now, number: u64, reply: Reply, out: &mut Effects<Node>) -> bool {
        let ops = &self.gateway.ops;
        let is_ending = |op: &Op| op.unblocker.is_some_and(|it| ops.contains_key(&it));
        let waits = |op: &&Op| op.waits && op.forgotten.is_none() && !is_ending(op);
        let Some(op) = ops.get(&number).filter(waits) else { return false };
        let operation =
            Operation::Unblock { asker: self.asker(number), outcome: Outcome::Done(vec![reply]) };
        let unblocker = self.request(now, op.group, (Owner::Nobody, true, operation), out);
        if let Some(op) = self.gateway.ops.get_mut(&number) {
            op.unblocker = Some(unblocker);
        }
        true
    }

    /// CLIENT UNBLOCK id [TIMEOUT | ERROR]: 1 if that client waits.
    pub(crate) fn unblock(
        &mut self,
        now: Now,
        args: &Args,
        out: &mut Effects<Node>,
    ) -> Result<Reply, Reply> {
        let id = core::str::from_utf8(args.get(2)).ok().and_then(|text| text.parse().ok());
        let id = id.ok_or_else(|| Reply::err("ERR value is not an integer or out of range"))?;
        let reply = match () {
            () if args.len() == 3 || args.is(3, "timeout") => Reply::NullArray,
            () if args.is(3, "error") => {
                Reply::err("UNBLOCKED client unblocked via CLIENT UNBLOCK")
            }
            () => {
                return Err(Reply::err("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"));
            }
        };
        let busy = self.gateway.conns.get(&ConnId(id)).and_then(|conn| conn.busy.as_ref());
        let asked = busy.and_then(|busy| busy.parts.first()?.op);
        Ok(Reply::Int(asked.is_some_and(|number| self.end_wait(now, number, reply, out)).into()))
    }
}
