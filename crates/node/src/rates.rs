//! How fast the clocks of other nodes run, compared with the one here; and the leases that rest on it.
//! The same exchanges show how long messages take, for `leaders` and the gateway.
//!
//! `READS lease DRIFT=d` declares what a monotonic clock gains or loses at most. Whether that is so can be measured by
//! what nodes tell each other anyway (`clocks::Reading`). Of an [`Exchange`] four moments are known: this node spoke,
//! the peer heard it and answered, and that came here; each by the clock where it happened. Between two exchanges the
//! peer's time from hearing the first word to its second answer has passed *within* the time here from the first word
//! to the second answer; and its time from the first answer to hearing the second word *around* the time here between
//! the same. So its rate has bounds that are certain, however long messages were under way.
//!
//! A lease is safe if the clocks of all who promise and of who leads keep the bound. Where the clocks of a leader and a
//! voter certainly differ by more than two that keep it can, one of them does not, and it does not matter which: the
//! leader answers no reads by itself, but asks a majority (ReadIndex) as if there were no lease, until they have agreed
//! for [`KEPT`] intervals. A node that differs from most others is wrong itself, and says so.
//!
//! **What this cannot do.** A clock that begins to run wrong is found by the next exchange at the earliest, about a
//! second later, and one that hardly exceeds the bound after up to [`KEPT`] of them. Reads that are answered by a lease
//! before that may be stale. Clocks that are wrong together are not found.

use crate::api::Event;
use crate::clocks::Reading;
use crate::group::Group;
use crate::state::Node;
use alloc::collections::{BTreeMap, VecDeque};
use protocol::Effects;
use raft::Drift;
use stdx::{Duration, Instant, Mutant, NodeId, Now};

/// So many exchanges with each peer are compared with the newest.
const KEPT: usize = 32;
/// The shortest round trip is forgotten by this part of the time that passes: routes change.
const FADE: u32 = 10_000;
const MILLION: i128 = 1_000_000;

/// This node says something, the peer hears it and answers later on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Exchange {
    /// When this node spoke, by its own clock.
    asked: Instant,
    /// When the peer heard it, and when it spoke, by the peer's clock.
    heard: Instant,
    said: Instant,
    /// When that came here.
    came: Instant,
}

/// By how many parts of a million `long` exceeds `short`; 0 if it does not.
fn excess(long: Duration, short: Duration) -> i64 {
    let of = |span: Duration| i128::try_from(span.as_nanos()).unwrap_or(i128::MAX / MILLION);
    let (long, short) = (of(long), of(short));
    let more = (long - short).max(0) * MILLION / short.max(1);
    i64::try_from(more).unwrap_or(i64::MAX)
}

impl Exchange {
    fn round_trip(self) -> Duration {
        self.came.since(self.asked).saturating_sub(self.said.since(self.heard))
    }

    /// By how much the peer's clock certainly ran faster than the one here since `first`; below zero: slower.
    pub(crate) fn faster_since(self, first: Exchange) -> i64 {
        let faster = excess(self.said.since(first.heard), self.came.since(first.asked));
        let slower = excess(self.asked.since(first.came), self.heard.since(first.said));
        // Faster and slower at once is no clock, but a peer that contradicts itself.
        if faster > 0 && slower > 0 { 0 } else { faster - slower }
    }
}

/// What is known of the clocks of others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rates {
    peers: BTreeMap<NodeId, VecDeque<Exchange>>,
    /// The exchange with each that has met the shortest queues.
    quickest: BTreeMap<NodeId, Exchange>,
    /// Whose clock certainly runs faster than the one here, by so many parts of a million, or slower, if below zero.
    measured: BTreeMap<NodeId, i64>,
    /// Those of them that do so by more than leases here allow.
    differ: BTreeMap<NodeId, i64>,
    /// The clock here runs so much faster than those of most others.
    pub(crate) off: Option<i64>,
    /// When this node spoke first in this life: what it said before that was by another clock, perhaps.
    began: Option<Instant>,
}

/// By how much two clocks may differ that gain or lose `drift` at most: one gains, the other loses.
fn allowed(drift: Drift) -> i64 {
    let (million, drift) = (MILLION.unsigned_abs(), u128::from(drift.ppm));
    let drift = drift.min(million - 1);
    i64::try_from((2 * drift * million).div_ceil(million - drift)).unwrap_or(i64::MAX)
}

impl Rates {
    /// This node says what its clocks show.
    pub(crate) fn speaks(&mut self, now: Now) {
        self.began.get_or_insert(now.mono);
    }

    /// A peer says what its clocks show, and when it has heard what of this node.
    pub(crate) fn heard(&mut self, now: Now, (me, from): (NodeId, NodeId), reading: &Reading) {
        let Some((_, (asked, held))) = reading.heard.iter().find(|(node, _)| *node == me) else {
            return;
        };
        if self.began.is_none_or(|began| *asked < began) || *asked > now.mono {
            return;
        }
        let heard = Instant(reading.sent.since(Instant(0) + *held).as_nanos() as u64);
        let next = Exchange { asked: *asked, heard, said: reading.sent, came: now.mono };
        let all = self.peers.entry(from).or_default();
        // One that was overtaken tells nothing new.
        if all.back().is_none_or(|last| last.said < next.said && last.asked <= next.asked) {
            all.push_back(next);
            all.drain(..all.len().saturating_sub(KEPT));
            let quickest = self.quickest.entry(from).or_insert(next);
            if next.round_trip() <= quickest.round_trip() + next.came.since(quickest.came) / FADE {
                *quickest = next;
            }
        }
    }

    /// How long the last word to a peer and its answer were under way.
    pub(crate) fn round_trip(&self, peer: NodeId) -> Option<Duration> {
        Some(self.peers.get(&peer)?.back()?.round_trip())
    }

    /// How much longer than at best that answer took on its way here (as in LEDBAT, RFC 6817). Clocks that drift
    /// apart lengthen no round trip.
    pub(crate) fn queueing(&self, peer: NodeId) -> Option<Duration> {
        let (last, best) = (self.peers.get(&peer)?.back()?, self.quickest.get(&peer)?);
        let inbound = last.came.since(best.came).saturating_sub(last.said.since(best.said));
        Some(inbound.min(last.round_trip().saturating_sub(best.round_trip())))
    }

    /// The peer lives another life, perhaps by another clock.
    pub(crate) fn forget(&mut self, peer: NodeId) {
        self.peers.remove(&peer);
        self.quickest.remove(&peer);
    }

    /// The largest certain difference of a peer's rate, among those between its newest exchange and the earlier ones.
    fn faster(all: &VecDeque<Exchange>) -> i64 {
        let Some(newest) = all.back() else { return 0 };
        let since = all.iter().map(|first| newest.faster_since(*first));
        since.max_by_key(|faster| faster.saturating_abs()).unwrap_or(0)
    }

    /// Looks at all peers anew: whose clock differs by more than `drift` allows, in a cluster of so many nodes.
    fn judge(&mut self, drift: Option<Drift>, nodes: usize) {
        let limit = drift.map_or(i64::MAX, allowed);
        // To start again, or to be silent for long, mends no clock.
        self.measured.retain(|node, by| {
            by.saturating_abs() > limit && self.peers.get(node).is_none_or(|all| all.len() < KEPT)
        });
        for (node, all) in &self.peers {
            let by = self.measured.entry(*node).or_default();
            *by = core::cmp::max_by_key(*by, Rates::faster(all), |it| it.saturating_abs());
        }
        self.differ.clone_from(&self.measured);
        self.differ.retain(|_, by| by.saturating_abs() > limit);
        let mut others: Vec<i64> = self.differ.values().copied().collect();
        others.sort_unstable();
        let most = 2 * others.len() > nodes;
        self.off = most.then(|| others[others.len() / 2].saturating_neg());
    }

    /// Whether a peer's clock runs wrong, as far as this node can tell: not if its own does.
    pub(crate) fn is_wrong(&self, node: NodeId) -> bool {
        self.off.is_none() && self.differ.contains_key(&node)
    }

    /// The lease that a group may have: the one declared, if no clock that it rests on is known to break its bound.
    pub(crate) fn lease(&self, group: &Group, declared: Option<Drift>) -> Option<Drift> {
        let voters = group.raft.configuration().electors();
        let mut nodes = voters.iter().filter_map(|it| group.info.keyspace.node_of(it));
        declared.filter(|drift| {
            let breaks =
                |node| self.measured.get(&node).is_some_and(|by| by.abs() > allowed(*drift));
            !nodes.any(breaks)
        })
    }
}

impl Node {
    /// Looks whose clock runs wrong, takes the leases that rest on it, and tells the operator when that changes.
    pub(crate) fn look_at_rates(&mut self, now: Now, holds: Duration, out: &mut Effects<Node>) {
        let known = |all: &VecDeque<Exchange>| {
            all.back().is_some_and(|it| now.mono.since(it.came) < holds * 8)
        };
        self.rates.peers.retain(|_, all| known(all));
        self.rates.measured.retain(|node, _| self.cluster.nodes.get(*node).is_some());
        let declared = self.groups.values().filter_map(|it| it.info.keyspace.contract.lease());
        let strictest = declared.min_by_key(|drift| drift.ppm);
        if self.config.planted.is(Mutant::TrustRates) {
            return;
        }
        let before = core::mem::take(&mut self.rates.differ);
        self.rates.judge(strictest, self.cluster.nodes.len());
        for group in self.groups.values_mut() {
            if let declared @ Some(_) = group.info.keyspace.contract.lease() {
                let lease = self.rates.lease(group, declared);
                group.raft.set_lease(lease);
            }
        }
        let differ = &self.rates.differ;
        let news = differ.iter().filter(|(node, _)| !before.contains_key(node));
        let over = before.keys().filter(|node| !differ.contains_key(node));
        let news = news.map(|(node, faster)| (*node, Some(*faster)));
        for (node, faster_ppm) in news.chain(over.map(|node| (*node, None))) {
            Node::event(out, Event::ClockRate { node, faster_ppm });
        }
    }
}

#[cfg(test)]
mod tests;
