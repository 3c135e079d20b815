//! Followers that are behind take turns on the link to their node (docs/decisions/2026-12-31-pacing.md).
//!
//! Heartbeats, votes and clients' commands wait behind whatever is queued for a link. So of what followers catch up
//! by, no more waits there than the link has carried in the last [`SPAN`] heartbeats, or a chunk; and one message. The
//! rest stays in the groups' logs, and the groups stand in line, for a message each. A follower that lacks only one
//! goes first (as sparse flows do in RFC 8290): who has caught up stays so, and can commit or lead at once.
//!
//! Only what was let go here counts as waiting: other traffic can make the line slow, but not stop it.
//! Quorums have [`Meter`]s of their own (`quorum::backlog`), and so have long requests and answers (`freight`).

use crate::api::Config;
use crate::message::GroupId;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeSet, VecDeque};
use protocol::{Effects, Input, Link};
use stdx::{Instant, NodeId, Now};

/// In heartbeats: well below an election timeout.
const SPAN: u32 = 2;
/// So often in a heartbeat a link is looked at while groups wait for it.
const LOOKS: u32 = 25;

/// A group's follower.
type To = (GroupId, NodeId);

/// What was let onto one link, of one kind of traffic, and is still there.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meter {
    /// The link at the last look.
    seen: Link,
    /// Bytes that the machine has yet to queue, and the turn that let them go.
    fresh: u64,
    turn: Instant,
    /// Bytes that it has queued, by how much the link must have carried for them to be gone.
    queued: VecDeque<(u64, u64)>,
    /// The sum of both.
    waiting: u64,
    /// When this span began and what the link had carried by then; how much it carried in the one before.
    began: (Instant, u64),
    lately: u64,
}

/// Who waits for one link.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pacer {
    meter: Meter,
    /// Those who lack one message, and the others; and all, by their line.
    lines: [VecDeque<To>; 2],
    in_line: BTreeSet<(usize, To)>,
}

impl Pacer {
    fn join(&mut self, to: To, is_last: bool) {
        let line = usize::from(!is_last);
        if self.in_line.insert((line, to)) {
            self.lines[line].push_back(to);
        }
    }

    fn next(&mut self) -> Option<To> {
        let line = usize::from(self.lines[0].is_empty());
        let to = self.lines[line].pop_front()?;
        assert!(self.in_line.remove(&(line, to)), "twice in one line");
        Some(to)
    }
}

impl Meter {
    /// A message goes.
    pub(crate) fn let_go(&mut self, bytes: u64) {
        (self.fresh, self.waiting) = (self.fresh + bytes, self.waiting + bytes);
    }

    /// Bytes that were let go, and were still there at the last look.
    pub(crate) fn waiting(&self) -> u64 {
        self.waiting
    }

    /// Whether another may. A link of which the machine says nothing has no limit.
    pub(crate) fn has_room(&mut self, now: Instant, link: Option<Link>, config: &Config) -> bool {
        let Some(link) = link else { return true };
        let (span, least) = (config.heartbeat * SPAN, config.chunk_bytes as u64);
        if link.carried < core::mem::replace(&mut self.seen, link).carried {
            self.queued.clear(); // It is a new link.
            (self.waiting, self.began) = (self.fresh, (now, link.carried));
        }
        if core::mem::replace(&mut self.turn, now) < now && self.fresh > 0 {
            self.queued.push_back((link.queued, core::mem::take(&mut self.fresh)));
        }
        let is_gone = |(end, _): &mut (u64, u64)| link.queued.min(*end) <= link.carried;
        while let Some((_, bytes)) = self.queued.pop_front_if(is_gone) {
            self.waiting -= bytes;
        }
        let took = now.since(self.began.0);
        if took > span {
            let carried = u128::from(link.carried - self.began.1);
            let lately = u64::try_from(carried * span.as_nanos() / took.as_nanos());
            (self.lately, self.began) = (lately.expect("a part of it"), (now, link.carried));
        }
        self.waiting < least.max(self.lately).max(link.carried - self.began.1)
    }
}

impl Node {
    /// A leader here has a message for a follower that is behind.
    pub(crate) fn need_room(&mut self, now: Now, to: To, is_last: bool, out: &mut Effects<Node>) {
        let node = self.groups.get(&to.0).and_then(|it| it.info.keyspace.node_of(to.1));
        let Some(hop) = node.map(|node| self.via(node).unwrap_or(node)) else { return };
        if self.pacers.entry(hop).or_default().in_line.is_empty() && self.has_room(now, hop, out) {
            return self.give_room(now, hop, to, out);
        }
        self.pacer(hop).join(to, is_last);
        self.look_at_links_soon(now);
    }

    /// Something waits for room.
    pub(crate) fn look_at_links_soon(&mut self, now: Now) {
        self.timers.no_later(Timer::Pace, now.mono + self.config.heartbeat / LOOKS);
    }

    /// Serves the lines as far as there is room.
    pub(crate) fn pace(&mut self, now: Now, out: &mut Effects<Node>) {
        for hop in self.pacers.keys().copied().collect::<Vec<_>>() {
            while self.has_room(now, hop, out)
                && let Some(to) = self.pacer(hop).next()
            {
                self.give_room(now, hop, to, out);
                self.settle(now, out);
            }
        }
        if self.pacers.values().any(|pacer| !pacer.in_line.is_empty()) {
            self.look_at_links_soon(now);
        }
    }

    fn pacer(&mut self, hop: NodeId) -> &mut Pacer {
        self.pacers.get_mut(&hop).expect("made when room was first needed")
    }

    fn has_room(&mut self, now: Now, hop: NodeId, out: &Effects<Node>) -> bool {
        self.pacers.entry(hop).or_default().meter.has_room(now.mono, out.link(hop), &self.config)
    }

    fn give_room(&mut self, now: Now, hop: NodeId, (id, to): To, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get(&id) else { return };
        let bytes = group.raft.room_needed(to) as u64;
        self.pacer(hop).meter.let_go(bytes);
        self.drive(now, id, Input::Request(raft::Request::Room { to }), out);
    }
}
