//! Sorted ranges. Most sets have a few; the clock of a replica that catches up has millions, and in a vector each new
//! one would move half of them.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};
use stdx::NodeId;

/// A node's events from the first number to the last, both included.
pub(super) type Range = (NodeId, u64, u64);
/// Those two numbers, if there are any.
type Span = Option<(u64, u64)>;

/// A vector that is longer becomes a tree when it changes; a tree a vector at a quarter of that.
const MANY: usize = 1024;

/// They do not overlap. The form does not show.
#[derive(Clone)]
pub(super) enum Ranges {
    Few(Vec<Range>),
    /// First numbers, by node and last number.
    #[expect(
        clippy::box_collection,
        reason = "every key has sets, and pays for the larger variant"
    )]
    Many(Box<BTreeMap<(NodeId, u64), u64>>),
}

impl Ranges {
    pub(super) fn len(&self) -> usize {
        match self {
            Ranges::Few(all) => all.len(),
            Ranges::Many(all) => all.len(),
        }
    }

    #[inline]
    pub(super) fn iter(&self) -> impl Iterator<Item = Range> + '_ {
        self.from(NodeId(0), 0)
    }

    /// All but those that end before this event.
    #[inline]
    pub(super) fn from(&self, node: NodeId, count: u64) -> impl Iterator<Item = Range> + '_ {
        let (mut few, mut many) = match self {
            Ranges::Few(all) => (all[before(all, node, count)..].iter(), None),
            Ranges::Many(all) => ([].iter(), Some(all.range((node, count)..))),
        };
        core::iter::from_fn(move || match &mut many {
            None => few.next().copied(),
            Some(many) => many.next().map(|((node, last), first)| (*node, *first, *last)),
        })
    }

    /// Takes out all that overlap a range. `with` hears from where to where they reached, and says what stands there.
    pub(super) fn replace(
        &mut self,
        (node, first, last): Range,
        with: impl FnOnce(Span) -> [Span; 2],
    ) {
        self.reform();
        let met = self.from(node, first).take_while(|(n, start, _)| *n == node && *start <= last);
        let (count, reach) =
            met.fold((0, None), |(count, reach): (usize, Span), (_, start, end)| {
                (count + 1, Some((reach.map_or(start, |it| it.0), end)))
            });
        let new = with(reach).into_iter().flatten();
        match self {
            Ranges::Few(all) => {
                let at = before(all, node, first);
                let mut old = at..at + count;
                for (start, end) in new.rev() {
                    match old.next_back() {
                        Some(place) => all[place] = (node, start, end),
                        None => all.insert(at, (node, start, end)),
                    }
                }
                all.drain(old);
            }
            Ranges::Many(all) => {
                all.extract_if((node, first).., |_, _| true).take(count).for_each(drop);
                all.extend(new.map(|(start, end)| ((node, end), start)));
            }
        }
    }

    pub(super) fn retain(&mut self, stays: impl Fn(Range) -> bool) {
        match self {
            Ranges::Few(all) => all.retain(|it| stays(*it)),
            Ranges::Many(_) => *self = Ranges::Few(self.iter().filter(|it| stays(*it)).collect()),
        }
    }

    fn reform(&mut self) {
        match self {
            Ranges::Few(all) if all.len() > MANY => {
                let all = all.iter().map(|(node, first, last)| ((*node, *last), *first));
                *self = Ranges::Many(Box::new(all.collect()));
            }
            Ranges::Many(all) if all.len() < MANY / 4 => *self = Ranges::Few(self.iter().collect()),
            Ranges::Few(_) | Ranges::Many(_) => {}
        }
    }
}

/// How many end before this event.
#[inline]
fn before(all: &[Range], node: NodeId, count: u64) -> usize {
    all.partition_point(|(n, _, end)| (*n, *end) < (node, count))
}

impl Default for Ranges {
    fn default() -> Ranges {
        Ranges::Few(Vec::new())
    }
}

impl Ord for Ranges {
    fn cmp(&self, other: &Ranges) -> Ordering {
        self.iter().cmp(other.iter())
    }
}

impl PartialOrd for Ranges {
    fn partial_cmp(&self, other: &Ranges) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Ranges {
    fn eq(&self, other: &Ranges) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl Eq for Ranges {}

impl Hash for Ranges {
    fn hash<H: Hasher>(&self, into: &mut H) {
        self.len().hash(into);
        self.iter().for_each(|range| range.hash(into));
    }
}
