//! Which keys were removed: WATCH of an absent key must notice one that came and went.
//!
//! Removals are counted by bucket of the key's hash, and WATCH notes that count. If it has grown by the time of EXEC,
//! the hashes of the latest removals tell whether all of those were other keys'. Where they do not reach back so far,
//! EXEC fails: it may do so in vain, but never succeeds in vain.
//!
//! Invariant: once hashes are kept, none is left out. Both are part of the replicated state.

use std::collections::VecDeque;
use wire::WireError;

const BUCKETS: usize = 256;
/// So many hashes count. More are kept until the next entry, so that a savepoint has them to go back to.
const RECENT: usize = 4096;
/// In place of a hash: any key may have been removed here, or before.
const ANY: u64 = 0;

#[derive(Clone, Debug, Default)]
pub(super) struct Removals {
    /// Empty until a key is removed: most groups are small and idle.
    counts: Vec<u64>,
    /// The oldest first. Empty until an entry of the tenth edition is applied.
    hashes: VecDeque<u64>,
}

/// What a savepoint goes back to.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    counts: Vec<u64>,
    hashes: usize,
}

fn bucket(hash: u64) -> usize {
    (hash % BUCKETS as u64) as usize
}

impl Removals {
    /// How many keys of the bucket of this one were removed.
    pub(super) fn count(&self, key: &[u8]) -> u64 {
        self.counts.get(bucket(storage::hash_of(key))).copied().unwrap_or(0)
    }

    /// Whether the latest so many of those surely were other keys.
    pub(super) fn were_others(&self, key: &[u8], latest: u64) -> bool {
        let own = storage::hash_of(key);
        let since = self.hashes.iter().rev().take(RECENT).take_while(|it| ![own, ANY].contains(it));
        let mut others = since.filter(|hash| bucket(**hash) == bucket(own)).zip(1..);
        others.any(|(_, count)| count == latest)
    }

    pub(super) fn note(&mut self, key: &[u8]) {
        let hash = storage::hash_of(key);
        self.counts.resize(BUCKETS, 0);
        self.counts[bucket(hash)] += 1;
        self.append(hash);
    }

    pub(super) fn note_all(&mut self) {
        self.counts.resize(BUCKETS, 0);
        self.counts.iter_mut().for_each(|count| *count += 1);
        self.append(ANY);
    }

    fn append(&mut self, hash: u64) {
        if !self.hashes.is_empty() {
            self.hashes.push_back(hash);
        }
    }

    /// Hashes are kept from now on.
    pub(super) fn keep_hashes(&mut self) {
        if self.hashes.is_empty() {
            self.hashes.push_back(ANY);
        }
    }

    /// Forgets those that count no more. No [`Mark`] is held.
    pub(super) fn trim(&mut self) {
        if self.hashes.len() > RECENT {
            self.hashes.drain(..self.hashes.len() - RECENT);
            self.hashes.shrink_to(2 * RECENT);
        }
    }

    pub(super) fn mark(&self) -> Mark {
        Mark { counts: self.counts.clone(), hashes: self.hashes.len() }
    }

    pub(super) fn go_back(&mut self, to: Mark) {
        self.counts = to.counts;
        self.hashes.truncate(to.hashes);
    }

    /// All counts, then the hashes that count.
    pub(super) fn numbers(&self) -> impl Iterator<Item = u64> {
        let counts = (0..BUCKETS).map(|at| self.counts.get(at).copied().unwrap_or(0));
        counts.chain(self.hashes.range(self.hashes.len().saturating_sub(RECENT)..).copied())
    }

    /// From [`Removals::numbers`].
    pub(super) fn of(numbers: &[u64]) -> Result<Removals, WireError> {
        let parts = numbers.split_at_checked(BUCKETS).filter(|(_, hashes)| hashes.len() <= RECENT);
        let (counts, hashes) = parts.ok_or(WireError::Invalid("count of removal buckets"))?;
        let counts = if counts.iter().all(|it| *it == 0) { Vec::new() } else { counts.to_vec() };
        Ok(Removals { counts, hashes: hashes.iter().copied().collect() })
    }
}
