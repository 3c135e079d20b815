//! What an owner knows of its keys, and the clock that they share.
//!
//! For each key, everything in the clock was seen: it stands, or was replaced. So a key keeps only what it has seen
//! beyond the clock, which is nothing as soon as the clock has caught up; and a key of which nothing stands need not be
//! kept at all (Gonçalves et al., *DottedDB*, 2017). A write that comes late is recognised by the clock alone.

use crate::due::{Due, expired};
use crate::seen::Seen;
use crate::tree::{Tree, weight};
use crate::{Known, Version};
use alloc::collections::{BTreeMap, BTreeSet};
use clock::{Dot, Dots, Hybrid};
use core::ops::Bound;
use protocol::Position;
use stdx::{Bytes, Digest, Litter, WallClock};

/// A key behind its hash.
pub(crate) type Place = (u64, Bytes);

/// Where a key stands.
pub(crate) fn place(key: &Bytes) -> Place {
    (Digest::of(key), key.clone())
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Held {
    /// Without the ranges that the clock holds.
    pub(crate) known: Known,
    /// Its newest record.
    pub(crate) at: Option<Position>,
}

/// All keys of an owner.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    keys: BTreeMap<Place, Held>,
    pub(crate) clock: Seen,
    pub(crate) tree: Tree,
    /// Those that have seen what the clock has not.
    unsettled: BTreeSet<Place>,
    /// The last of them that was looked at.
    settled: Option<Place>,
    /// Those of which a tombstone stands.
    graves: BTreeSet<Place>,
    pub(crate) due: Due,
}

/// The sum of what stands.
pub(crate) fn sum(known: &Known) -> u64 {
    known.standing.keys().fold(0, |sum: u64, dot| sum.wrapping_add(weight(*dot)))
}

impl Table {
    pub(crate) fn throw_into(self, litter: &mut Litter) {
        litter.add(self.keys);
        litter.add(self.due.0);
        litter.add(self.unsettled.into_iter().chain(self.graves));
    }

    /// How many keys there are, tombstones included.
    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// How many tombstones there are.
    pub(crate) fn graves(&self) -> usize {
        self.graves.len()
    }

    /// How many keys have seen what the clock has not.
    pub(crate) fn unsettled(&self) -> usize {
        self.unsettled.len()
    }

    /// What is kept with a key.
    pub(crate) fn held(&self, place: &Place) -> Option<&Held> {
        self.keys.get(place)
    }

    /// All that is known of a key. Of the writes of other keys, where they take more than `spare` ranges, some only:
    /// among them those that enclose one of `wanted`, by which a session is shortened.
    pub(crate) fn whole(&self, place: &Place, spare: usize, wanted: &Dots) -> Known {
        let mut known = self.keys.get(place).map(|held| held.known.clone()).unwrap_or_default();
        let Some(brief) = self.clock.brief(spare) else {
            known.seen.merge(self.clock.all());
            return known;
        };
        known.seen.merge(brief);
        known.standing.keys().for_each(|dot| known.seen.insert(*dot));
        let seen = wanted.ranges().filter(|range| self.clock.all().holds(*range));
        for (node, count, _) in seen {
            let (first, last) = self.clock.all().onwards(Dot { node, count }).next().expect("held");
            known.seen.fill(node, first, last);
        }
        known
    }

    /// Keys with hashes in a range, in order.
    pub(crate) fn between(&self, first: u64, last: u64) -> impl Iterator<Item = (&Place, &Held)> {
        let empty = || Bytes::from([0u8; 0].as_slice());
        let end = match last.checked_add(1) {
            Some(next) => Bound::Excluded((next, empty())),
            None => Bound::Unbounded,
        };
        let range = (Bound::Included((first, empty())), end);
        // A range that ends before it begins would be a panic.
        let range = if first <= last { Some(self.keys.range(range)) } else { None };
        range.into_iter().flatten()
    }

    /// Takes over what somebody else knows of a key; what was kept before and what is now, unless that is the same.
    pub(crate) fn merge(&mut self, place: &Place, other: &Known) -> Option<(Known, Known)> {
        let nothing = Known::default();
        let before = self.keys.get(place).map_or(&nothing, |held| &held.known);
        let mut after = before.clone();
        after.merge_knowing(self.clock.all(), other);
        see(&mut self.clock, &mut after);
        let stands = |dot| after.standing.contains_key(dot) || after.seen.contains(*dot);
        let heard = other.standing.keys().all(|dot| stands(dot) || self.clock.all().contains(*dot));
        assert!(heard, "a write was told, and is neither here nor replaced");
        (after != *before).then(|| (self.put(place, &after), after))
    }

    /// As a record says.
    pub(crate) fn recover(
        &mut self,
        place: &Place,
        mut known: Known,
        at: Position,
    ) -> Option<Position> {
        see(&mut self.clock, &mut known);
        self.put(place, &known);
        self.wrote(place, at)
    }

    /// The newest record of a key stands there now; where did the one before?
    pub(crate) fn wrote(&mut self, place: &Place, at: Position) -> Option<Position> {
        let before = self.keys.get_mut(place).and_then(|held| held.at.replace(at));
        assert!(before.is_none_or(|before| before < at), "a record before the last one");
        before
    }

    /// Sets what is kept with a key; what was before.
    fn put(&mut self, place: &Place, known: &Known) -> Known {
        let seen = known.standing.keys().all(|dot| self.clock.all().contains(*dot));
        assert!(seen, "it stands, and the clock has not seen it");
        let held = self.keys.entry(place.clone()).or_default();
        let is_named = |dot: &Dot| known.standing.contains_key(dot) || known.seen.contains(*dot);
        let fallen = held.known.standing.keys().copied().filter(|dot| !is_named(dot));
        fallen.for_each(|dot| self.clock.inherit((dot.node, dot.count, dot.count)));
        let shed = held.known.seen.ranges().filter(|range| !known.seen.holds(*range));
        shed.for_each(|range| self.clock.inherit(range));
        self.tree.change(place.0, sum(&held.known), sum(known));
        self.due.change(place, &held.known, known);
        let dead = |version: &Version| version.value.is_none();
        note(&mut self.graves, place, known.standing.values().any(dead));
        note(&mut self.unsettled, place, !known.seen.is_empty());
        core::mem::replace(&mut held.known, known.clone()) // Without the room that merging has left in it.
    }

    /// Removes a key of which nothing is worth keeping, and says where its newest record stands.
    pub(crate) fn drop_empty(&mut self, place: &Place) -> Option<Position> {
        let held = self.keys.get(place)?;
        if !held.known.standing.is_empty() || !held.known.seen.is_empty() {
            return None;
        }
        assert!(!self.graves.contains(place), "a grave of nothing");
        assert!(!self.unsettled.contains(place), "unsettled, and nothing is seen");
        self.keys.remove(place)?.at
    }

    /// Looks at one more key that had seen what the clock had not; answers it if it has changed.
    pub(crate) fn settle(&mut self) -> Option<Place> {
        let after = self.settled.take().map_or(Bound::Unbounded, Bound::Excluded);
        let next = self.unsettled.range((after, Bound::Unbounded)).next();
        let place = next.or_else(|| self.unsettled.first())?.clone();
        self.settled = Some(place.clone());
        let mut known = self.keys.get(&place).expect("it is kept").known.clone();
        known.seen.shed(self.clock.all());
        let done = known.seen.is_empty();
        if done {
            self.put(&place, &known);
        }
        done.then_some(place)
    }

    /// What expired long ago becomes a tombstone. At most one key.
    pub(crate) fn expire(&mut self, now: WallClock) -> Option<Place> {
        let (at, place) = self.due.overdue(now)?.clone();
        let known = expired(&self.keys.get(&place).expect("it is kept").known, at);
        let before = self.put(&place, &known);
        assert_eq!(sum(&before), sum(&known), "trees would differ by what each clock shows");
        Some(place)
    }

    /// The next key after `last` of which a tombstone stands.
    pub(crate) fn next_grave(&self, last: Option<&Place>) -> Option<Place> {
        let after = last.map_or(Bound::Unbounded, Bound::Excluded);
        self.graves.range((after, Bound::Unbounded)).next().cloned()
    }

    /// Drops the tombstones of a key that everybody has seen. With a `horizon`, the latest wins: only those before it
    /// go, and they take what they have beaten with them. False if nothing changed.
    pub(crate) fn bury(
        &mut self,
        place: &Place,
        everybody: &Dots,
        horizon: Option<Hybrid>,
    ) -> bool {
        let held = self.keys.get(place).expect("it has a tombstone");
        let mut known = held.known.clone();
        if !known.seen.is_empty() {
            return false; // What it had replaced may still come from somewhere, and must find it.
        }
        let past = |stamp: Hybrid| horizon.is_none_or(|horizon| stamp < horizon);
        let over = |dot, version: &Version| {
            version.value.is_none() && everybody.contains(dot) && past(version.stamp)
        };
        let stamps = known.standing.iter().filter(|(dot, v)| over(**dot, v)).map(|(_, v)| v.stamp);
        let Some(newest) = stamps.max() else { return false };
        let beaten = |stamp: Hybrid| horizon.is_some() && stamp < newest;
        known.standing.retain(|dot, version| !over(*dot, version) && !beaten(version.stamp));
        self.put(place, &known);
        true
    }

    /// What must hold for a key whatever happened.
    pub(crate) fn check(&self, place: &Place, held: Option<&Held>) {
        let Some(held) = held else {
            assert!(!self.graves.contains(place), "a grave of nothing");
            assert!(!self.unsettled.contains(place), "unsettled, and not there");
            return;
        };
        let known = &held.known;
        assert!(held.at.is_some(), "a key without a record");
        assert!(!known.standing.is_empty() || !known.seen.is_empty(), "an empty key is kept");
        let both = known.standing.keys().find(|dot| known.seen.contains(**dot));
        assert!(both.is_none(), "{both:?} stands, and is counted as replaced");
        let grave = known.standing.values().any(|version| version.value.is_none());
        assert_eq!(self.graves.contains(place), grave, "its grave is not on the list");
        assert_eq!(self.unsettled.contains(place), !known.seen.is_empty(), "its list is wrong");
    }
}

/// What stands is seen, by all keys together.
fn see(clock: &mut Seen, known: &mut Known) {
    known.standing.keys().for_each(|dot| clock.stands(*dot));
    if !clock.all().covers(&known.seen) {
        known.seen.subtract(&known.standing.keys().copied().collect());
    }
    // Keys are fetched by their hashes, so a clock that catches up has about as many gaps as there are keys.
    known.seen.shed(clock.all());
}

fn note(list: &mut BTreeSet<Place>, place: &Place, is: bool) {
    if is {
        list.insert(place.clone());
    } else {
        list.remove(place);
    }
}
