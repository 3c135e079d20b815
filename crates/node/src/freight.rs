//! Long requests to a leader, and long answers, take turns on their link
//! (docs/decisions/2027-01-02-freight.md).
//!
//! Sent at once they would stand ahead of heartbeats, be late, be asked for again, and so fill the link with copies.
//! Here each waits until the link's [`Meter`] has room, and is not repeated while it waits or travels. A request that
//! waits has not left this node: if its time runs out, it is known not to be done.
//!
//! Nothing here bears on safety: to gateways and groups it is a network that delays, reorders and loses. But
//! the answer to a write may hold the only copy of what was popped: it goes first, and is never dropped. It waits on
//! if it is kept anyway (`answers::unclaimed`); else it goes out of turn.

use crate::group::Asker;
use crate::message::GroupId;
use crate::pacing::Meter;
use crate::proposal::Outcome;
use crate::state::Node;
use alloc::collections::{BTreeMap, VecDeque};
use protocol::Effects;
use stdx::{Duration, Instant, NodeId, Now, Timers};

/// What has more bytes than this, or than a chunk, is long.
const LONG: usize = 16 << 10;
/// However fast a link is, no more is let onto it: the machine drops messages at four times as much.
const ON_LINK: u64 = 16 << 20;
/// Beyond so many bytes that wait for one link, no answer joins. Requests are their clients', and bounded there.
const IN_LINE: u64 = 256 << 20;
/// A gateway leaves a group no more unanswered than this part of `snapshot_bytes`: a quarter of the backlog beyond
/// which the leader drops writes.
const UNANSWERED: u64 = 8;
/// A request that has arrived is given this part of its time, and what it takes to pass it on to two followers.
const PATIENCE: u32 = 8;

/// A request if the asker is this node, else the answer to one.
#[derive(Clone, Debug)]
struct Load {
    asker: Asker,
    group: GroupId,
    to: NodeId,
    bytes: u64,
    /// Since when it waits; once it has left, since when it travels.
    since: Instant,
    answer: Option<Outcome>,
    /// Of the answer to a write: since when. It keeps its place by that, though `since` is renewed.
    owed: Option<Instant>,
}

/// What waits for one link, and what is on it.
#[derive(Clone, Debug, Default)]
struct Lane {
    meter: Meter,
    line: VecDeque<Load>,
    /// Bytes of the answers in it.
    held: u64,
    /// By the link at the last look.
    carried: u64,
    travelling: VecDeque<Load>,
}

/// All long messages of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Freight {
    lanes: BTreeMap<NodeId, Lane>,
    /// Until when a copy of each would be needless. A load counts only while this is what it has set.
    under_way: Timers<Asker>,
    /// Requests that have left and may yet be answered, with their bytes.
    unanswered: BTreeMap<Asker, (GroupId, u64)>,
}

impl Freight {
    pub(crate) fn is_empty(&self) -> bool {
        self.unanswered.is_empty()
            && self.lanes.values().all(|it| it.line.is_empty() && it.travelling.is_empty())
    }

    /// Whether a long request of this name, or a long answer to it, is on its way.
    pub(crate) fn carries(&self, now: Now, asker: Asker) -> bool {
        self.under_way.get(asker).is_some_and(|until| now.mono < until)
    }

    /// Whether answers to writes wait or travel.
    pub(crate) fn owes(&self) -> bool {
        self.lanes
            .values()
            .flat_map(|it| it.line.iter().chain(&it.travelling))
            .any(|it| it.owed.is_some())
    }

    /// It was refused or lost: another copy may go.
    pub(crate) fn forget(&mut self, asker: Asker) {
        self.under_way.set(asker, None);
    }

    /// Whether requests to a group wait for their turn.
    pub(crate) fn is_jammed(&self, group: GroupId) -> bool {
        self.lanes
            .values()
            .flat_map(|it| &it.line)
            .any(|it| it.group == group && it.answer.is_none())
    }
}

impl Load {
    fn held(&self) -> u64 {
        if self.answer.is_some() { self.bytes } else { 0 }
    }
}

impl Lane {
    fn take(&mut self, at: usize) -> Option<Load> {
        self.line.remove(at).inspect(|it| self.held -= it.held())
    }

    /// The oldest that `may_go`. The newest once that has waited for `long`: under overload all would else leave just
    /// too late (Maurer, "Fail at Scale", 2015).
    fn next(
        &mut self,
        now: Instant,
        long: Duration,
        may_go: impl Fn(&Load) -> bool,
    ) -> Option<Load> {
        if let Some((_, at)) =
            self.line.iter().zip(0..).filter_map(|(it, at)| Some((it.owed?, at))).min()
        {
            return self.take(at);
        }
        let oldest = self.line.iter().position(&may_go)?;
        let is_late = now.since(self.line[oldest].since) > long;
        self.take(if is_late { self.line.iter().rposition(may_go)? } else { oldest })
    }

    /// Those that the link has carried, as of the meter's last look.
    fn arrivals(&mut self) -> impl Iterator<Item = Load> {
        let mut carried =
            self.travelling.iter().map(|it| it.bytes).sum::<u64>() - self.meter.waiting();
        core::iter::from_fn(move || {
            self.travelling.pop_front_if(|_| carried > 0).inspect(|it| carried -= it.bytes)
        })
    }
}

impl Node {
    /// This gateway's request of that number.
    pub(crate) fn asker(&self, number: u64) -> Asker {
        Asker { node: self.identity.node, life: self.identity.life, number }
    }

    /// The link that so many bytes for a node must wait for, if any.
    fn lane_for(&self, to: NodeId, bytes: usize, out: &Effects<Node>) -> Option<NodeId> {
        let is_long = bytes > LONG.min(self.config.chunk_bytes);
        is_long.then(|| self.via(to).unwrap_or(to)).filter(|hop| out.link(*hop).is_some())
    }

    /// Sends a request to another node; a long one in its turn, and in place of a copy that waits.
    pub(crate) fn send_to(&mut self, now: Now, number: u64, to: NodeId, out: &mut Effects<Node>) {
        let op = self.gateway.ops.get_mut(&number).expect("only requests are sent");
        op.asked = Some(to);
        let (group, bytes, asker) = (op.group, op.operation.bytes(), self.asker(number));
        let Some(hop) = self.lane_for(to, bytes, out) else {
            return self.send_at_once(now, number, to, out);
        };
        self.freight.unanswered.remove(&asker);
        let load = Load {
            asker,
            group,
            to,
            bytes: bytes as u64,
            since: now.mono,
            answer: None,
            owed: None,
        };
        self.line_up(hop, load);
    }

    /// Answers another node; at length in its turn, and once.
    pub(crate) fn send_back(
        &mut self,
        now: Now,
        (group, asker, answers_write): (GroupId, Asker, bool),
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        let weight = outcome.weight();
        let Some(hop) = self.lane_for(asker.node, weight, out) else {
            return self.send_answer(group, asker, outcome, out);
        };
        let held = self.freight.lanes.get(&hop).map_or(0, |it| it.held);
        let has_room = held < IN_LINE || self.is_kept(group, asker);
        if has_room && !self.freight.carries(now, asker) {
            let (to, bytes, answer) = (asker.node, weight as u64, Some(outcome));
            let owed = answers_write.then_some(now.mono);
            self.line_up(hop, Load { asker, group, to, bytes, since: now.mono, answer, owed });
        } else if !has_room && answers_write {
            self.send_answer(group, asker, outcome, out);
        }
    }

    /// Such an answer takes no more memory for waiting. It is not left to a retry: the next leader may lack it.
    fn is_kept(&self, id: GroupId, asker: Asker) -> bool {
        self.unclaimed.get(id, asker).is_some()
    }

    fn line_up(&mut self, hop: NodeId, load: Load) {
        self.freight.under_way.set(load.asker, Some(load.since + self.config.request_timeout));
        let lane = self.freight.lanes.entry(hop).or_default();
        lane.held += load.held();
        lane.line.push_back(load);
    }

    /// The turn ends: serves the lanes as far as there is room.
    pub(crate) fn move_freight(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.freight.lanes.is_empty() {
            return;
        }
        let Freight { lanes, under_way, unanswered } = &mut self.freight;
        while under_way.expired(now.mono).is_some() {}
        let ops = &self.gateway.ops;
        unanswered.retain(|it, _| ops.contains_key(&it.number) && under_way.get(*it).is_some());
        let mut lanes = core::mem::take(lanes);
        lanes.retain(|hop, _| out.link(*hop).is_some());
        for (hop, lane) in &mut lanes {
            self.clear_lane(now, *hop, lane, out);
            self.serve_lane(now, *hop, lane, out);
        }
        self.freight.lanes = lanes;
    }

    /// Whether it was neither forgotten, nor has a later copy taken its place.
    fn counts(&self, load: &Load) -> bool {
        self.freight.under_way.get(load.asker) == Some(load.since + self.config.request_timeout)
    }

    /// Forgets what is too old, was on a link that broke, or is for one that is gone around.
    fn clear_lane(&mut self, now: Now, hop: NodeId, lane: &mut Lane, out: &mut Effects<Node>) {
        let carried = out.link(hop).unwrap_or_default().carried;
        let has_broken = carried < core::mem::replace(&mut lane.carried, carried);
        let is_astray = |load: &Load| self.via(load.to).unwrap_or(load.to) != hop;
        let is_old = |load: &Load| now.mono.since(load.since) >= self.config.request_timeout;
        let mut lost: Vec<Load> =
            lane.travelling.iter().filter(|it| has_broken || is_astray(it)).cloned().collect();
        while lane.line.front().is_some_and(|it| is_old(it) || is_astray(it)) {
            lost.extend(lane.take(0));
        }
        let waits_on = |it: &mut Load| {
            it.answer.is_some() && !is_astray(it) && self.is_kept(it.group, it.asker)
        };
        for load in lost.extract_if(.., waits_on).collect::<Vec<_>>() {
            self.freight.under_way.set(load.asker, Some(now.mono + self.config.request_timeout));
            lane.held += load.held();
            lane.line.push_back(Load { since: now.mono, ..load });
        }
        for load in lost.iter_mut().filter(|it| it.owed.is_some()) {
            if let Some(outcome) = load.answer.take() {
                self.send_answer(load.group, load.asker, outcome, out);
            }
        }
        lost.retain(|it| self.counts(it));
        lost.iter().for_each(|it| self.freight.forget(it.asker));
    }

    /// Whether a request that has waited would still be sent there.
    fn is_still_due(&self, now: Now, &Load { asker, group, to, .. }: &Load) -> bool {
        let Some(op) = self.gateway.ops.get(&asker.number) else { return false };
        match self.groups.get(&group).filter(|_| self.follows(group)) {
            // What this node appended in a term that it leads no more may be lost.
            here if !op.operation.is_a_clients() => {
                !here.is_some_and(|it| it.raft.is_leading() && op.appended == Some(it.raft.term()))
            }
            Some(it) => it.leader_node() == Some(to) && !(op.write && it.raft.is_stalled(now.mono)),
            None => true,
        }
    }

    fn serve_lane(&mut self, now: Now, hop: NodeId, lane: &mut Lane, out: &mut Effects<Node>) {
        let (timeout, most) =
            (self.config.request_timeout, self.config.snapshot_bytes / UNANSWERED);
        let mut unanswered: BTreeMap<GroupId, u64> = BTreeMap::new();
        for (group, bytes) in self.freight.unanswered.values().filter(|_| !lane.line.is_empty()) {
            *unanswered.entry(*group).or_default() += bytes;
        }
        while lane.meter.has_room(now.mono, out.link(hop), &self.config)
            && lane.meter.waiting() < ON_LINK
            && let Some(mut load) = lane.next(now.mono, timeout / 2, |it| {
                it.answer.is_some() || unanswered.get(&it.group).is_none_or(|it| *it < most)
            })
        {
            let Load { asker, group, to, bytes, .. } = load;
            if !self.counts(&load) || self.freight.unanswered.contains_key(&asker) {
                continue;
            }
            if let Some(outcome) = load.answer.take() {
                self.send_answer(group, asker, outcome, out);
            } else if self.is_still_due(now, &load) {
                self.send_at_once(now, asker.number, to, out);
                self.freight.unanswered.insert(asker, (group, bytes));
                *unanswered.entry(group).or_default() += bytes;
            } else {
                self.freight.forget(asker);
                continue;
            }
            self.freight.under_way.set(asker, Some(now.mono + timeout));
            lane.meter.let_go(bytes);
            lane.travelling.push_back(Load { since: now.mono, ..load });
        }
        for load @ Load { asker, since, .. } in lane.arrivals() {
            if !self.counts(&load) {
                continue;
            }
            let rest = match asker.node == self.identity.node {
                true => timeout / PATIENCE + (2 * now.mono.since(since)).min(timeout / 2),
                false => 2 * self.config.heartbeat, // The question may be on its way once more.
            };
            self.freight.under_way.no_later(asker, now.mono + rest);
        }
        if !lane.line.is_empty() || !lane.travelling.is_empty() {
            self.look_at_links_soon(now);
        }
    }
}
