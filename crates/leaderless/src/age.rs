//! How old an answer can be, without comparing any two clocks.
//!
//! An owner that has compared itself with another (`sweep`) knows all that the other had on disk when that began, and
//! says with each answer how long ago it was. What was acknowledged is on W owners: once all but W - 1 of them are
//! accounted for, nothing is missing that was acknowledged before the oldest of these moments. Where others stand in
//! for owners nothing follows from that.

use crate::{Config, Leaderless};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use protocol::{Instant, Mutant, NodeId, Now};
use stdx::Duration;

/// How long ago everything was known that each owner had. What an owner says itself is new.
pub(crate) type Ages = BTreeMap<NodeId, Duration>;

impl Leaderless {
    /// This owner has compared itself with another since `begun`.
    pub(crate) fn caught_up(&mut self, with: NodeId, begun: Instant) {
        assert_ne!(with, self.config.id, "it compares itself with itself");
        self.compared.insert(with, begun);
    }

    /// For each owner that this one has compared itself with: how long ago.
    pub(crate) fn ages(&self, now: Now) -> Vec<(NodeId, Duration)> {
        self.compared.iter().map(|(id, begun)| (*id, now.mono.since(*begun))).collect()
    }
}

/// An owner has answered, and says how old its knowledge of others is.
pub(crate) fn hear(ages: &mut Ages, from: NodeId, others: Vec<(NodeId, Duration)>) {
    for (id, age) in others.into_iter().chain([(from, Duration::ZERO)]) {
        let known = ages.entry(id).or_insert(age);
        *known = age.min(*known);
    }
}

impl Config {
    /// No write is missing that was acknowledged earlier than so long before the question; none if nothing can be said.
    pub(crate) fn age(&self, ages: &Ages) -> Option<Duration> {
        if self.sloppy {
            return None;
        }
        let before = self.age_without(self.learner, ages)?;
        let after = self.replaced.map_or(Some(before), |id| self.age_without(Some(id), ages))?;
        Some(before.max(after))
    }

    /// The same by the owners on one side of a joint configuration.
    fn age_without(&self, other: Option<NodeId>, ages: &Ages) -> Option<Duration> {
        let owners = ages.iter().filter(|(id, _)| self.keeps(**id) && other != Some(**id));
        let mut known: Vec<Duration> = owners.map(|(_, age)| *age).collect();
        known.sort_unstable();
        known.get(self.may_miss()).copied()
    }

    /// How many owners may lack an acknowledged write.
    pub(crate) fn may_miss(&self) -> usize {
        assert!(self.acks > 0, "acknowledged by nobody");
        // An owner that is asked for every write misses none, unless it was replaced: only another could tell it that.
        let least = usize::from(self.staleness.is_some() && self.owners.len() > 1);
        self.owners.len().saturating_sub(self.acks).max(least)
    }

    /// Whether an answer may lag by more than was declared.
    pub(crate) fn is_stale(&self, ages: &Ages) -> bool {
        let Some(bound) = self.staleness.filter(|_| !self.planted.is(Mutant::IgnoreAge)) else {
            return false;
        };
        self.age(ages).is_none_or(|age| age > bound)
    }
}
