//! A Merkle tree over the hashes of keys, kept up to date with every write: two replicas find what they hold
//! differently by comparing a few sums.
//!
//! A sum counts which writes stand, by their dots. A dot belongs to one write of one key, so nothing else need go in;
//! and sums add up, so a write changes one number on each level.

use crate::message::Part;
use clock::Dot;
use core::hash::{Hash, Hasher};
use stdx::{Digest, Numbered};

/// Parts of this depth are not divided further: 65,536 of them.
pub(crate) const LEAVES: u64 = 2;

/// What a standing write adds to the sums.
pub(crate) fn weight(dot: Dot) -> u64 {
    let mut digest = Digest::default();
    dot.hash(&mut digest);
    digest.finish()
}

/// The sum of a part, and those within it by their byte; where nothing stands there is no entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sums<T> {
    sum: u64,
    within: Numbered<u8, T>,
}

/// All of them, down to the [`LEAVES`].
pub(crate) type Tree = Sums<Sums<u64>>;

impl Part {
    /// All keys.
    pub(crate) const ALL: Part = Part { depth: 0, prefix: 0 };

    /// Its first and last hash, unless there is no such part.
    pub(crate) fn range(self) -> Option<(u64, u64)> {
        let Part { depth, prefix } = self;
        if depth == 0 {
            return (prefix == 0).then_some((0, u64::MAX));
        }
        if depth > LEAVES || prefix >> (8 * depth) > 0 {
            return None;
        }
        let shift = 64 - 8 * depth;
        Some((prefix << shift, prefix << shift | ((1 << shift) - 1)))
    }

    /// One of the 256 parts within.
    pub(crate) fn child(self, byte: u64) -> Part {
        assert!(byte < 256 && self.depth < LEAVES, "{self:?} has no part {byte}");
        Part { depth: self.depth + 1, prefix: self.prefix << 8 | byte }
    }
}

impl<T: Default> Sums<T> {
    /// Adds to a part within by `add`, which says whether anything is left there.
    fn add(&mut self, byte: u8, more: u64, add: impl FnOnce(&mut T) -> bool) {
        self.sum = self.sum.wrapping_add(more);
        if !self.within.contains_key(&byte) {
            self.within.insert(byte, T::default());
        }
        if !self.within.get_mut(&byte).is_some_and(add) {
            self.within.remove(&byte);
        }
        assert!(self.sum == 0 || !self.within.is_empty(), "a sum of nothing");
    }
}

impl Tree {
    /// The sum of what stands for keys with this hash was `before` and is `after`.
    pub(crate) fn change(&mut self, hash: u64, before: u64, after: u64) {
        let (more, [first, second, ..]) = (after.wrapping_sub(before), hash.to_be_bytes());
        self.add(first, more, |branch| {
            branch.add(second, more, |leaf| {
                *leaf = leaf.wrapping_add(more);
                *leaf != 0
            });
            !branch.within.is_empty()
        });
    }

    /// The sum of a part.
    pub(crate) fn sum(&self, part: Part) -> u64 {
        let Some((hash, _)) = part.range() else { return 0 };
        let [first, second, ..] = hash.to_be_bytes();
        match (part.depth, self.within.get(&first)) {
            (0, _) => self.sum,
            (_, None) => 0,
            (1, Some(branch)) => branch.sum,
            (_, Some(branch)) => branch.within.get(&second).copied().unwrap_or(0),
        }
    }

    /// The sums of the parts within, by their byte, without the empty ones.
    pub(crate) fn within(&self, part: Part) -> impl Iterator<Item = (u64, u64)> + '_ {
        (0..256).map(move |byte| (byte, self.sum(part.child(byte)))).filter(|(_, sum)| *sum != 0)
    }
}
