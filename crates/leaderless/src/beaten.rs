//! Where the latest wins: values that lost against one written at the same time, by somebody who had not seen them.
//!
//! Readers do not see them, and the next write takes them away. So each owner counts them when it meets them, and keeps
//! the last ones for whoever wants to compare or to write one again. A start finds those again that nothing has
//! replaced since, as they stand beside what has beaten them; the others were in memory only.

use crate::table::{Held, Place};
use crate::{Known, Leaderless, Version};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use clock::Dot;
use protocol::Now;
use stdx::Bytes;

/// So many are kept at most, and so many bytes of them.
const MOST: usize = 1024;
const BYTES: usize = 1 << 20;

/// A value that lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Beaten {
    /// Names the write.
    pub dot: Dot,
    /// Of which key.
    pub key: Bytes,
    /// What was written.
    pub version: Version,
}

/// The last ones that an owner has met.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quarantine {
    count: u64,
    kept: VecDeque<Beaten>,
    bytes: usize,
}

impl Beaten {
    fn bytes(&self) -> usize {
        self.key.len() + self.version.value.as_ref().map_or(0, |value| value.len())
    }
}

impl Quarantine {
    fn add(&mut self, beaten: Beaten) {
        self.count += 1;
        self.bytes += beaten.bytes();
        self.kept.push_back(beaten);
        while self.kept.len() > MOST || self.bytes > BYTES {
            self.bytes -= self.kept.pop_front().map_or(0, |oldest| oldest.bytes());
        }
        assert!(
            self.kept.len() <= MOST && self.bytes <= BYTES,
            "more is kept than there is room for"
        );
        assert!(self.count >= self.kept.len() as u64, "more is kept than was met");
    }
}

impl Leaderless {
    /// How many values have lost since this owner started, and the last of them, the oldest first.
    pub fn beaten(&self) -> (u64, impl Iterator<Item = &Beaten>) {
        (self.quarantine.count, self.quarantine.kept.iter())
    }

    /// The values of a key that another one beats just now.
    fn losers(now: Now, Known { standing, .. }: &Known) -> Vec<(Dot, Version)> {
        let latest = standing.values().map(|version| version.stamp).max();
        let lost =
            |version: &Version| Some(version.stamp) < latest && version.at(now.wall).is_some();
        let losers = standing.iter().filter(|(_, version)| lost(version));
        let losers: Vec<(Dot, Version)> = losers.map(|(dot, it)| (*dot, it.clone())).collect();
        assert!(losers.is_empty() || losers.len() < standing.len(), "the latest loses");
        losers
    }

    /// After a start: notes what has lost and still stands.
    pub(crate) fn note_standing_losers(&mut self, now: Now) {
        let several = |(_, held): &(&Place, &Held)| held.known.standing.len() > 1;
        let all = self.table.between(0, u64::MAX).filter(|_| self.config.latest_wins);
        let keys: Vec<(Bytes, Known)> =
            all.filter(several).map(|((_, key), held)| (key.clone(), held.known.clone())).collect();
        assert!(self.config.latest_wins || keys.is_empty(), "nobody loses where all stand");
        keys.iter().for_each(|(key, known)| self.note_losers(now, key, &Known::default(), known));
    }

    /// A key has changed: notes which of its values have lost by that.
    pub(crate) fn note_losers(&mut self, now: Now, key: &Bytes, before: &Known, after: &Known) {
        if !self.config.latest_wins || after.standing.len() < 2 {
            return;
        }
        let before = Self::losers(now, before);
        for (dot, version) in Self::losers(now, after) {
            if !before.iter().any(|(known, _)| *known == dot) {
                let key = key.clone();
                self.quarantine.add(Beaten { dot, key, version });
            }
        }
    }
}
