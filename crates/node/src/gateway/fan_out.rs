//! Many listeners: what is told to them takes turns with consensus, and a long message is held once for all.
//!
//! After [`TURN_BYTES`] the publishers of this node wait, which slows them down. Those of other nodes cannot be, so
//! their messages wait here instead, and not on the link in front of heartbeats. What finds no room is lost, as it
//! would be on a link that is full.
//!
//! Each breath pays off one turn's worth of either. So a message that costs many is followed by as many rounds of the
//! machine, in which that writes it: else listeners would pass for slow that were never offered a byte.

use super::Gateway;
use super::pubsub::Kind;
use crate::api::{ConnId, Event};
use crate::state::{Node, Timer};
use alloc::collections::{BTreeSet, VecDeque};
use protocol::Effects;
use stdx::{Bytes, Duration, Now};
use wire::resp::{Args, Reply, Version};

/// To tell a listener takes as long as to copy so many bytes.
const TELLING: usize = 128;
/// Some 10 ms.
const TURN_BYTES: usize = 8 << 20;
/// Long enough for the machine to look at its sockets.
const BREATH: Duration = Duration::from_micros(100);
/// From so many bytes on a message is shared. That costs each listener a system call more.
const LONG: usize = 16 << 10;
/// So many bytes of other nodes' messages may wait: as many as on a link.
const BACKLOG_BYTES: usize = 64 << 20;

/// A channel, and what was published there.
pub(crate) type Message = (Kind, Bytes, Bytes);

fn weight((_, channel, message): &Message) -> usize {
    TELLING + channel.len() + message.len()
}

/// What was told to listeners and is not paid off, and what waits for that.
#[derive(Clone, Debug, Default)]
pub(crate) struct FanOut {
    /// What the last message has cost.
    cost: usize,
    /// Of what clients have published here, and of other nodes' messages. Notifications and scripts owe nothing: they
    /// cannot be held back, and would keep publishers out for good.
    bytes: usize,
    foreign: usize,
    waiting: VecDeque<ConnId>,
    /// Who was last let through.
    last: Option<ConnId>,
    /// Messages of other nodes, and their weight.
    backlog: VecDeque<Message>,
    backlog_bytes: usize,
    /// One was lost since the backlog was last empty.
    has_lost: bool,
}

impl FanOut {
    /// A message is about to be told. That nobody listens is not found out for nothing.
    pub(super) fn begin(&mut self) {
        self.cost = TELLING;
    }

    /// It was a client's of this node.
    pub(super) fn charge(&mut self) {
        self.bytes += self.cost;
    }
}

impl Gateway {
    /// Pushes the same to each.
    pub(super) fn tell_each(&mut self, to: &BTreeSet<ConnId>, items: &[Reply]) {
        let bytes: usize = items.iter().map(Reply::weight).sum();
        self.fan_out.cost += to.difference(&self.lagging).count() * (TELLING + bytes);
        if bytes < LONG || to.len() == 1 {
            return to.iter().for_each(|id| self.notify(*id, |conn| conn.push(items)));
        }
        let mut frames = [None, None];
        let frame = |version| {
            let mut frame = Vec::with_capacity(bytes + TELLING);
            wire::resp::push(items, version, &mut frame);
            Bytes::from(frame)
        };
        for id in to {
            self.notify(*id, |conn| {
                let known = &mut frames[usize::from(conn.version == Version::Resp3)];
                conn.splice(known.get_or_insert_with(|| frame(conn.version)).clone());
            });
        }
    }

    fn deliver_foreign(&mut self, message: &Message) {
        self.deliver(message.0, &message.1, &message.2);
        self.fan_out.foreign += self.fan_out.cost;
    }
}

impl Node {
    /// Whether the next command of a connection publishes, and has to wait for that.
    pub(super) fn waits_to_publish(&mut self, id: ConnId) -> bool {
        let Gateway { fan_out, conns, .. } = &mut self.gateway;
        let publishes = |args: &Args| args.is(0, "publish") || args.is(0, "spublish");
        if !conns[&id].queue.front().is_some_and(publishes) {
            return false;
        }
        if fan_out.bytes <= TURN_BYTES {
            fan_out.last = Some(id);
            return false;
        }
        fan_out.waiting.push_back(id);
        true
    }

    /// Another node's message is told, now or in its turn.
    pub(super) fn fan_out(&mut self, message: Message, out: &mut Effects<Node>) {
        let fan_out = &mut self.gateway.fan_out;
        if fan_out.foreign <= TURN_BYTES {
            assert!(fan_out.backlog.is_empty(), "a message overtakes others");
            self.gateway.deliver_foreign(&message);
        } else if fan_out.backlog_bytes < BACKLOG_BYTES {
            fan_out.backlog_bytes += weight(&message);
            fan_out.backlog.push_back(message);
        } else if !core::mem::replace(&mut fan_out.has_lost, true) {
            Node::event(out, Event::MessagesLost);
        }
    }

    /// A step ends. If too much is owed, a breath follows.
    pub(crate) fn breathe(&mut self, now: Now) {
        if self.gateway.fan_out.bytes.max(self.gateway.fan_out.foreign) > TURN_BYTES {
            self.timers.no_later(Timer::Publish, now.mono + BREATH);
        }
    }

    /// It is over. Publishers go on in their order, but who has used up the last turn comes last.
    pub(crate) fn publish_on(&mut self) {
        let gateway = &mut self.gateway;
        gateway.fan_out.foreign = gateway.fan_out.foreign.saturating_sub(TURN_BYTES);
        while gateway.fan_out.foreign <= TURN_BYTES
            && let Some(message) = gateway.fan_out.backlog.pop_front()
        {
            gateway.fan_out.backlog_bytes -= weight(&message);
            gateway.deliver_foreign(&message);
        }
        let FanOut { bytes, waiting, last, backlog, has_lost, .. } = &mut gateway.fan_out;
        *has_lost &= !backlog.is_empty();
        *bytes = bytes.saturating_sub(TURN_BYTES);
        if *bytes <= TURN_BYTES {
            let (mut waiting, last) = (core::mem::take(waiting), last.take());
            let mut seen = BTreeSet::from_iter(last);
            waiting.retain(|id| seen.insert(*id));
            gateway.ready.extend(waiting.into_iter().chain(last));
        }
    }
}
