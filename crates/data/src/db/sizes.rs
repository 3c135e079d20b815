//! How long the values of a table on disk are, known without loading them.
//!
//! Invariant: it follows from the contents alone. What is in a replica's cache does not show, so all replicas, and a
//! replay in memory, draw the same conclusions.

use alloc::collections::BTreeMap;
use storage::hash_of;

/// A value of more than 2 to this power bytes has its own place, which takes less than 1 % of that.
const LONG: usize = 12;
/// A key of so many bytes is not counted.
const SHORT_KEY: usize = 64;

/// `None` where nothing is ever loaded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sizes(Option<Box<Known>>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Known {
    /// Bytes by the hash of their keys.
    long: BTreeMap<u64, usize>,
    /// How many others there are, by the power of two that they do not exceed.
    short: [usize; LONG + 1],
    /// How many long keys there are, by the power of two that they do not exceed.
    keys: BTreeMap<usize, usize>,
}

/// So many bytes of values are loaded for something, at most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Burden {
    /// Each value once.
    pub bytes: usize,
    /// Of them, one value's.
    pub longest: usize,
    /// So many more if long ones were loaded each time that they are named.
    pub repeated: usize,
}

impl Sizes {
    pub(super) fn new(is_kept: bool) -> Sizes {
        Sizes(is_kept.then(Box::default))
    }

    /// There is a key more, with a value of this logical length.
    #[inline]
    pub(crate) fn add(&mut self, key: &[u8], len: usize) {
        if let Some(known) = &mut self.0 {
            known.resize(key, 0, len);
            known.count_key(key, 1);
        }
    }

    /// There is one less.
    #[inline]
    pub(crate) fn remove(&mut self, key: &[u8], len: usize) {
        if let Some(known) = &mut self.0 {
            known.resize(key, len, 0);
            known.count_key(key, -1);
        }
    }

    /// Among so many keys the long ones have no more bytes than this.
    pub(crate) fn of_keys(&self, mut count: usize) -> usize {
        let mut bytes = 0;
        for (len, there) in self.0.iter().flat_map(|known| known.keys.iter().rev()) {
            bytes += len * count.min(*there);
            count = count.saturating_sub(*there);
        }
        bytes
    }

    /// The value under `key` has another logical length.
    #[inline]
    pub(crate) fn resize(&mut self, key: &[u8], before: usize, after: usize) {
        if let Some(known) = &mut self.0 {
            known.resize(key, before, after);
        }
    }

    /// A key adds no more than this to the bytes of any [burden](Sizes::burden).
    pub(crate) fn at_most(&self, key: &[u8]) -> usize {
        let long = self.0.as_ref().map(|known| &known.long).filter(|long| !long.is_empty());
        long.and_then(|long| long.get(&hash_of(key))).map_or(1 << LONG, |len| *len)
    }

    /// Of these keys' values. Those that are not long are taken to be the longest of the short.
    pub(crate) fn burden<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) -> Burden {
        let Some(known) = &self.0 else { return Burden::default() };
        let mut hashes: Vec<_> = keys.map(|key| (hash_of(key), key)).collect();
        hashes.sort_unstable();
        let (mut burden, mut others) = (Burden::default(), 0);
        for same in hashes.chunk_by(|one, other| one.0 == other.0) {
            others += same.chunk_by(|one, other| one == other).count();
            if let Some(&len) = known.long.get(&same[0].0) {
                others -= 1;
                burden.bytes += len;
                burden.longest = burden.longest.max(len);
                burden.repeated += len * (same.len() - 1);
            }
        }
        for (power, &count) in known.short.iter().enumerate().rev() {
            burden.bytes += count.min(others) << power;
            others = others.saturating_sub(count);
        }
        burden
    }
}

impl Known {
    fn count_key(&mut self, key: &[u8], more: isize) {
        if key.len() > SHORT_KEY {
            let count = self.keys.entry(key.len().next_power_of_two()).or_default();
            *count = count.checked_add_signed(more).expect("it was counted");
            self.keys.retain(|_, count| *count > 0);
        }
    }

    fn resize(&mut self, key: &[u8], before: usize, after: usize) {
        let power = |len: usize| (len > 0).then(|| len.next_power_of_two().ilog2() as usize);
        match power(after) {
            None => {}
            Some(power @ ..=LONG) => self.short[power] += 1,
            Some(_) => *self.long.entry(hash_of(key)).or_default() += after,
        }
        match power(before) {
            None => {}
            Some(power @ ..=LONG) => self.short[power] -= 1,
            Some(_) => {
                let hash = hash_of(key);
                let left = self.long.remove(&hash).expect("it was counted") - before;
                self.long.extend((left > 0).then_some((hash, left)));
            }
        }
    }
}
