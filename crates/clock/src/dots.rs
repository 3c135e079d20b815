//! Sets of events, in ranges: what somebody has seen.

use crate::{Causal, Order};
use alloc::vec::Vec;
use core::fmt;
use stdx::NodeId;
use wire::{Reader, Wire, WireError, wire_struct};

/// One event, numbered by its node. No two events have the same.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dot {
    /// Whose.
    pub node: NodeId,
    /// Grows from event to event, and need not do so by one.
    pub count: u64,
}
wire_struct!(Dot { node, count });

impl fmt::Debug for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.count)
    }
}

/// A node's events from the first number to the last, both included.
type Range = (NodeId, u64, u64);

/// A set of dots. Where nothing is missing it takes one range a node, as a version vector does; gaps cost a range each.
///
/// Ranges are sorted, and at least one number lies between two of a node: equal sets are equal values.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dots(Vec<Range>);

impl Dots {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether `dot` is in it.
    pub fn contains(&self, Dot { node, count }: Dot) -> bool {
        self.holds((node, count, count))
    }

    /// Whether all of a node's dots from the first to the last are in it.
    pub fn holds(&self, (node, first, last): Range) -> bool {
        let at = self.0.partition_point(|(n, _, end)| (*n, *end) < (node, first));
        self.0.get(at).is_some_and(|(n, start, end)| *n == node && *start <= first && last <= *end)
    }

    /// Adds one.
    pub fn insert(&mut self, Dot { node, count }: Dot) {
        self.fill(node, count, count);
    }

    /// Adds all of `node` from `first` to `last`.
    pub fn fill(&mut self, node: NodeId, first: u64, last: u64) {
        assert!(first <= last, "a range from {first} to {last}");
        // Those that the new one overlaps or touches become part of it.
        let (below, above) = (first.saturating_sub(1), last.saturating_add(1));
        let from = self.0.partition_point(|(n, _, end)| (*n, *end) < (node, below));
        let to = self.0.partition_point(|(n, start, _)| (*n, *start) <= (node, above));
        let joined = &self.0[from..to];
        let start = joined.first().map_or(first, |(_, start, _)| first.min(*start));
        let end = joined.last().map_or(last, |(_, _, end)| last.max(*end));
        match to - from {
            0 => self.0.insert(from, (node, start, end)),
            1 => self.0[from] = (node, start, end),
            _ => drop(self.0.splice(from..to, [(node, start, end)])),
        }
    }

    /// Adds all of `other`.
    pub fn merge(&mut self, other: &Dots) {
        if self.is_empty() {
            return self.0.extend_from_slice(&other.0);
        }
        for range in &other.0 {
            if !self.holds(*range) {
                self.fill(range.0, range.1, range.2);
            }
        }
    }

    /// Whether all of `other` is in it.
    pub fn covers(&self, other: &Dots) -> bool {
        other.0.iter().all(|range| self.holds(*range))
    }

    /// Removes all of `other`.
    pub fn subtract(&mut self, other: &Dots) {
        for (node, first, last) in other.0.iter().copied() {
            let from = self.0.partition_point(|(n, _, end)| (*n, *end) < (node, first));
            let to = self.0.partition_point(|(n, start, _)| (*n, *start) <= (node, last));
            if from == to {
                continue;
            }
            let (start, end) = (self.0[from].1, self.0[to - 1].2);
            let before = (start < first).then(|| (node, start, first - 1));
            let after = (last < end).then(|| (node, last + 1, end));
            self.0.splice(from..to, before.into_iter().chain(after));
        }
    }

    /// Removes the ranges that are wholly in `other`. Unlike [`Dots::subtract`] it cuts no holes: however many gaps
    /// `other` has, this does not grow.
    pub fn shed(&mut self, other: &Dots) {
        self.0.retain(|range| !other.holds(*range));
    }

    /// Keeps only what is in `other` as well.
    pub fn intersect(&mut self, other: &Dots) {
        let mut only_here = self.clone();
        only_here.subtract(other);
        self.subtract(&only_here);
    }

    /// First and last number of the range that `dot` is in, if any, and of all later ones of its node.
    pub fn onwards(&self, Dot { node, count }: Dot) -> impl Iterator<Item = (u64, u64)> + '_ {
        let at = self.0.partition_point(|(n, _, end)| (*n, *end) < (node, count));
        self.0[at..]
            .iter()
            .map_while(move |(n, first, last)| (*n == node).then_some((*first, *last)))
    }

    /// Node, first and last number of each range, in ascending order.
    pub fn ranges(&self) -> impl Iterator<Item = (NodeId, u64, u64)> + '_ {
        self.0.iter().copied()
    }
}

/// More is known where more dots are.
impl Causal for Dots {
    fn order(&self, other: &Dots) -> Order {
        Order::of(self.covers(other), other.covers(self))
    }
}

impl FromIterator<Dot> for Dots {
    fn from_iter<I: IntoIterator<Item = Dot>>(from: I) -> Dots {
        let mut dots = Dots::default();
        from.into_iter().for_each(|dot| dots.insert(dot));
        dots
    }
}

/// `1.1-7,9 2.1-3`
impl fmt::Display for Dots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut before = None;
        for (node, first, last) in self.ranges() {
            match before {
                Some(same) if same == node => f.write_str(",")?,
                Some(_) => write!(f, " {node}.")?,
                None => write!(f, "{node}.")?,
            }
            before = Some(node);
            if first == last { write!(f, "{first}")? } else { write!(f, "{first}-{last}")? }
        }
        Ok(())
    }
}

impl fmt::Debug for Dots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{self}]")
    }
}

/// Each range as node, first number and length. One encoding for each set: ranges that are out of order, or would be
/// one, are refused.
impl Wire for Dots {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.len().encode(out);
        for (node, first, last) in &self.0 {
            node.encode(out);
            first.encode(out);
            (last - first).encode(out);
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Dots, WireError> {
        const BAD: WireError = WireError::Invalid("dots");
        let count = from.count()?;
        let mut ranges: Vec<Range> = Vec::with_capacity(count.min(16));
        for _ in 0..count {
            let (node, first) = (NodeId::decode(from)?, u64::decode(from)?);
            let last = first.checked_add(u64::decode(from)?).ok_or(BAD)?;
            let follows = ranges.last().is_none_or(|(before, _, end)| {
                *before < node || (*before == node && end.saturating_add(1) < first)
            });
            if !follows {
                return Err(BAD);
            }
            ranges.push((node, first, last));
        }
        Ok(Dots(ranges))
    }
}
