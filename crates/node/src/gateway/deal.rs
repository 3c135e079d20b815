//! Pipelines of a client that wants order by key alone: their commands are *dealt* to their groups, a batch for each,
//! and these go side by side (docs/decisions/2026-12-31-pipelines.md).
//!
//! **Order.** A deal is routed by one catalog, so commands that share a key are in one batch; a group does a prefix of
//! its batch; and nothing more is taken until all have answered or are given up.
//!
//! **Once.** Then all commands go back to the queue. Those that are answered find their reply in [`Conn::ahead`] when
//! it is their turn. The others are known not to be done, and are taken anew.

use super::batch::{BATCH_BYTES, BATCH_COMMANDS, Pipeline};
use super::expire::may_write;
use super::{Busy, Conn, What};
use crate::api::ConnId;
use crate::contract::Session;
use crate::message::GroupId;
use crate::proposal::{Item, Operation, Outcome};
use crate::state::Node;
use protocol::Effects;
use stdx::Now;
use wire::resp::{Args, Reply};

/// To so many groups at most: each may answer with megabytes.
const GROUPS: usize = 64;
/// Nothing is dealt while replies of so many bytes wait for their turn.
const AHEAD_BYTES: usize = 4 << 20;

/// What one group is dealt.
#[derive(Default)]
struct Hand {
    group: GroupId,
    /// Of its commands, among all.
    places: Vec<usize>,
    items: Vec<Item>,
    write: bool,
}

impl Conn {
    /// The number of the first command in the queue, if all are counted from 0.
    pub(super) fn front(&self) -> u64 {
        self.received - self.queue.len() as u64
    }

    /// How many commands are queued before the first that is answered.
    pub(super) fn unanswered(&self) -> usize {
        self.ahead
            .range(self.front()..)
            .next()
            .map_or(usize::MAX, |(at, _)| (at - self.front()) as usize)
    }

    /// Replies to the first command in the queue; false if it is not answered yet.
    pub(super) fn catches_up(&mut self) -> bool {
        let front = self.front();
        let Some(first) = self.ahead.first_entry() else { return false };
        assert!(*first.key() >= front, "a command was answered, and taken again");
        if *first.key() > front {
            return false;
        }
        let reply = first.remove();
        self.ahead_bytes -= reply.weight();
        self.queue.pop_front();
        self.reply(&reply);
        true
    }

    /// All groups have answered.
    pub(super) fn collect(&mut self, Busy { commands, parts, .. }: Busy) {
        self.requeue(commands, None);
        let first = self.front();
        for part in parts {
            self.was_stale |= part.replies.is_empty();
            for (place, reply) in part.keys.into_iter().zip(part.replies) {
                self.ahead_bytes += reply.weight();
                let before = self.ahead.insert(first + place as u64, reply);
                assert!(before.is_none(), "a command was done twice");
            }
        }
    }

    /// Sessions, evidence and tracking follow one batch at a time. Only a single one waits for a newer catalog, and
    /// none shares the little time that it may have left then.
    fn deals(&mut self) -> bool {
        self.is_ordered_by_key
            && !core::mem::take(&mut self.was_stale)
            && self.limit.is_none()
            && self.session.is_none()
            && self.evidence.is_none()
            && self.tracking.is_none()
            && self.ahead_bytes < AHEAD_BYTES
    }
}

impl Node {
    /// ATOLL WITH ORDER key | all
    pub(super) fn with_order(&mut self, id: ConnId, args: &Args) -> Result<Reply, Reply> {
        if args.len() != 4 || !args.is(3, "key") && !args.is(3, "all") {
            return Err(Reply::err("ERR usage: ATOLL WITH ORDER key | all"));
        }
        self.conn(id).is_ordered_by_key = args.is(3, "key");
        Ok(Reply::ok())
    }

    /// Not a group that promises a session. Nor any over quorums, if more batches would only wait for each other.
    fn is_dealt_to(&self, group: GroupId) -> bool {
        let Some(member) = self.quorums.members.get(&group) else { return true };
        member.info.keyspace.contract.session == Session::NONE && !self.quorums.is_crowded()
    }

    /// Sends the commands that are queued behind a batch along with it; gives it back if none may go.
    pub(super) fn deal(
        &mut self,
        now: Now,
        (id, group): (ConnId, GroupId),
        mut first: Pipeline,
        out: &mut Effects<Node>,
    ) -> Option<Pipeline> {
        if !self.conn(id).deals()
|| !self.quorums.unlisted.is_empty() // A key may have two ways.
            || !self.is_dealt_to(group)
            || first.only.is_some_and(data::Spec::is_etcd)
            || first.only.is_some_and(|spec| self.names_unknown(spec, &first.commands[0]))
        {
            return Some(first);
        }
        let gathered = first.commands.len();
        let mut hands = self.deal_on(now, (id, group), &mut first.commands);
        if first.commands.len() == gathered {
            return Some(first);
        }
        hands[0].places.splice(..0, 0..gathered);
        hands[0].items.splice(..0, first.items);
        hands[0].write |= first.write;
        let writes: Vec<bool> = hands.iter().map(|it| it.write).collect();
        let parts = hands.into_iter().map(|it| (it.group, it.places, Operation::Batch(it.items)));
        self.wait(now, id, What::Dealt, first.commands);
        self.send_each(now, id, |nth| writes[nth], parts.collect(), out);
        None
    }

    /// Takes more `commands` from the queue. The first hand is that of `group`, and may be empty.
    fn deal_on(
        &mut self,
        now: Now,
        (id, group): (ConnId, GroupId),
        commands: &mut Vec<Args>,
    ) -> Vec<Hand> {
        let mut hands = vec![Hand { group, ..Hand::default() }];
        let mut bytes: usize = commands.iter().map(Args::bytes_len).sum();
        while commands.len() < BATCH_COMMANDS && bytes < BATCH_BYTES {
            let conn = self.conn(id);
            if conn.unanswered() == 0 {
                commands.push(conn.queue.pop_front().expect("it waits for its turn"));
                continue;
            }
            let hand_of =
                |group| hands.iter().position(|it| it.group == group).unwrap_or(hands.len());
            let fits = |node: &Node, group| hand_of(group) < GROUPS && node.is_dealt_to(group);
            let Some((group, (spec, args))) = self.next_for(now, id, fits) else { break };
            let nth = hand_of(group);
            if nth == hands.len() {
                hands.push(Hand { group, ..Hand::default() });
            }
            let sent = self.for_group(group, spec, &args);
            bytes += sent.bytes_len();
            hands[nth].places.push(commands.len());
            hands[nth].items.push(Item::Command(sent));
            hands[nth].write |= spec.is_write();
            commands.push(args);
        }
        hands
    }

    /// The replies of a group to what it was dealt. Commands that get none were not done.
    pub(super) fn played(&mut self, id: ConnId, nth: usize, outcome: Outcome) -> Vec<Reply> {
        let busy = self.gateway.conns[&id].busy.as_ref().expect("it waits for this");
        match outcome {
            Outcome::Done(replies) if (1..=busy.parts[nth].keys.len()).contains(&replies.len()) => {
                replies
            }
            Outcome::Stale(_) => Vec::new(),
            _ => {
                let lost =
                    |args| self.gateway.counters.too_late(may_write(args), "the answer was lost");
                busy.commands_of(nth).map(lost).collect()
            }
        }
    }
}

impl Busy {
    /// The commands that are not taken anew; each with its reply, if it has one of its own.
    pub(super) fn ended(&self) -> impl Iterator<Item = (&Args, Option<&Reply>)> {
        let has_replies = match self.what {
            What::Batch(_) => self.parts.iter().any(|it| !it.replies.is_empty()),
            _ => matches!(self.what, What::Dealt),
        };
        let (parts, others) =
            if has_replies { (&self.parts[..], &[][..]) } else { (&[][..], &self.commands[..]) };
        let answered = parts
            .iter()
            .enumerate()
            .flat_map(|(nth, part)| self.commands_of(nth).zip(part.replies.iter().map(Some)));
        answered.chain(others.iter().map(|args| (args, None)))
    }

    /// The commands of a part that is a batch.
    pub(super) fn commands_of(&self, nth: usize) -> impl Iterator<Item = &Args> {
        let (places, all) = match self.what {
            What::Dealt => (&self.parts[nth].keys[..], &[][..]),
            _ => (&[][..], &self.commands[..]),
        };
        places.iter().map(|place| &self.commands[*place]).chain(all)
    }
}
