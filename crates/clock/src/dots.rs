//! Sets of events, in ranges: what somebody has seen.

mod ranges;

use crate::{Causal, Order};
use alloc::vec::Vec;
use core::fmt;
use ranges::{Range, Ranges};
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

/// A set of dots. Where nothing is missing it takes one range a node, as a version vector does; gaps cost a range each.
///
/// Ranges are sorted, and at least one number lies between two of a node: equal sets are equal values.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dots(Ranges);

impl Dots {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.pieces() == 0
    }

    /// How many ranges it takes.
    pub fn pieces(&self) -> usize {
        self.0.len()
    }

    /// Whether `dot` is in it.
    pub fn contains(&self, Dot { node, count }: Dot) -> bool {
        self.holds((node, count, count))
    }

    /// Whether all of a node's dots from the first to the last are in it.
    pub fn holds(&self, (node, first, last): Range) -> bool {
        self.onwards(Dot { node, count: first })
            .next()
            .is_some_and(|(start, end)| start <= first && last <= end)
    }

    /// Adds one.
    pub fn insert(&mut self, Dot { node, count }: Dot) {
        self.fill(node, count, count);
    }

    /// Adds all of `node` from `first` to `last`.
    pub fn fill(&mut self, node: NodeId, first: u64, last: u64) {
        assert!(first <= last, "a range from {first} to {last}");
        // Those that the new one overlaps or touches become part of it.
        self.0.replace((node, first.saturating_sub(1), last.saturating_add(1)), |joined| {
            let (start, end) = joined.unwrap_or((first, last));
            [Some((start.min(first), end.max(last))), None]
        });
    }

    /// Adds all of `other`.
    pub fn merge(&mut self, other: &Dots) {
        if self.is_empty() {
            return self.clone_from(other);
        }
        for range in other.ranges() {
            if !self.holds(range) {
                self.fill(range.0, range.1, range.2);
            }
        }
    }

    /// Whether all of `other` is in it.
    pub fn covers(&self, other: &Dots) -> bool {
        other.ranges().all(|range| self.holds(range))
    }

    /// Removes all of `other`.
    pub fn subtract(&mut self, other: &Dots) {
        for range @ (_, first, last) in other.ranges() {
            self.0.replace(range, |cut| {
                let (start, end) = cut.unwrap_or((first, last));
                [(start < first).then(|| (start, first - 1)), (last < end).then(|| (last + 1, end))]
            });
        }
    }

    /// Removes the ranges that are wholly in `other`. Unlike [`Dots::subtract`] it cuts no holes: however many gaps
    /// `other` has, this does not grow.
    pub fn shed(&mut self, other: &Dots) {
        self.0.retain(|range| !other.holds(range));
    }

    /// Keeps only what is in `other` as well.
    pub fn intersect(&mut self, other: &Dots) {
        let mut both = Vec::new();
        for (node, first, last) in self.ranges() {
            let met = other.onwards(Dot { node, count: first }).take_while(|it| it.0 <= last);
            both.extend(met.map(|(start, end)| (node, start.max(first), end.min(last))));
        }
        self.0 = Ranges::Few(both);
    }

    /// First and last number of the range that `dot` is in, if any, and of all later ones of its node.
    pub fn onwards(&self, Dot { node, count }: Dot) -> impl Iterator<Item = (u64, u64)> + '_ {
        self.0
            .from(node, count)
            .map_while(move |(n, first, last)| (n == node).then_some((first, last)))
    }

    /// Node, first and last number of each range, in ascending order.
    pub fn ranges(&self) -> impl Iterator<Item = (NodeId, u64, u64)> + '_ {
        self.0.iter()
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
        for (node, first, last) in self.ranges() {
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
        Ok(Dots(Ranges::Few(ranges)))
    }
}

#[cfg(test)]
mod tests;
