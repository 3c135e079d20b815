//! How long an answer is waited for: twice what that node's have taken lately (RFC 793, section 3.7).
//!
//! With a fixed time, one that is far away or busy is always late, and is asked again and again, which makes it busier.
//!
//! Questions have tickets that count up, so a ticket tells when it was given, also in an answer that comes too late.
//! Where a question was repeated that overstates the time, which feeds on itself only if very many are lost.

use crate::{Duration, Instant, NodeId};
use alloc::collections::{BTreeMap, VecDeque};

/// An answer counts for this part of the mean.
const GAIN: u64 = 4;
/// Tickets that are given within this part of the least patience have one time.
const GRAIN: u64 = 8;

/// How long the answers of others take. Spans are nanoseconds in here: to divide a `Duration` is dear.
#[derive(Clone, Debug, Default)]
pub struct Patience {
    least: u64,
    give_up: u64,
    /// Tickets from this one on were given then, or a little later; as far back as `give_up`. And the last.
    given: VecDeque<(u64, Instant)>,
    last: u64,
    /// The moving mean of each node, and when it last moved.
    means: BTreeMap<NodeId, (u64, Instant)>,
}

fn nanos(span: Duration) -> u64 {
    (Instant(0) + span).0
}

fn age(now: Instant, then: Instant) -> u64 {
    now.0.saturating_sub(then.0)
}

impl Patience {
    /// For questions that are waited for `least` at least, and fail after `give_up`.
    pub fn new(least: Duration, give_up: Duration) -> Patience {
        Patience { least: nanos(least), give_up: nanos(give_up), ..Patience::default() }
    }

    /// The tickets behind `before` and up to `last` were given just now; perhaps none.
    pub fn asked(&mut self, now: Instant, before: u64, last: u64) {
        assert!(self.last <= before && before <= last, "a ticket is given twice");
        self.last = last;
        if last > before && self.given.back().is_none_or(|it| age(now, it.1) > self.least / GRAIN) {
            while self.given.pop_front_if(|it| age(now, it.1) > self.give_up).is_some() {}
            self.given.push_back((before + 1, now));
        }
    }

    /// A node has answered, whether or not anybody still waits for that.
    pub fn answered(&mut self, now: Instant, from: NodeId, ticket: u64) {
        let known = self.given.partition_point(|(first, _)| *first <= ticket).checked_sub(1);
        let Some(known) = known.filter(|_| ticket <= self.last) else {
            return; // Asked long ago, or in another life.
        };
        // One answer that has outlasted an outage says little.
        let took = age(now, self.given[known].1).min(2 * self.nanos_with([from]));
        let (mean, at) = self.means.entry(from).or_default();
        (*mean, *at) = (*mean - *mean / GAIN + took / GAIN, now);
    }

    /// Whether a node has answered anything within `give_up`.
    pub fn has_heard(&self, now: Instant, node: NodeId) -> bool {
        self.means.get(&node).is_some_and(|(_, at)| age(now, *at) <= self.give_up)
    }

    /// How long to wait for all of these. Beyond the least, a third of `give_up` at most: two more tries are left.
    pub fn with(&self, nodes: impl IntoIterator<Item = NodeId>) -> Duration {
        Duration::from_nanos(self.nanos_with(nodes))
    }

    fn nanos_with(&self, nodes: impl IntoIterator<Item = NodeId>) -> u64 {
        let slowest = nodes.into_iter().filter_map(|it| Some(self.means.get(&it)?.0)).max();
        (2 * slowest.unwrap_or_default()).min(self.give_up / 3).max(self.least)
    }
}
