//! Keys by position: what was loaded of a stretch, under what is in memory.

use super::CachedTable;
use crate::table::ask::{Stretch, Window};
use crate::table::{Weigh, hash_of};
use std::collections::BTreeMap;
use stdx::Mutant;
use wire::Wire;

/// How a step of a scan ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scanned {
    /// The next step is from here.
    Next(u64),
    /// There is no further key.
    End,
    /// What follows was not loaded: ask for more ([`super::CachedTable::want`]).
    Unknown,
}

/// A stretch that was loaded. Good for one step: what changes within it is in memory, and goes before it.
#[derive(Clone, Debug)]
pub(super) struct Seen<E> {
    asked: Stretch,
    to: Option<u64>,
    keys: Vec<(u64, Vec<u8>, E)>,
}

/// The stretches of one step, of which a transaction may have many thousands.
#[derive(Clone, Debug)]
pub(super) struct Sights<E> {
    /// By where they begin.
    all: BTreeMap<u64, Vec<Seen<E>>>,
    /// Those that lie in no other, of outlines and with values: the later one begins, the further it reaches.
    outermost: [BTreeMap<u64, usize>; 2],
}

impl<E> Default for Sights<E> {
    fn default() -> Sights<E> {
        Sights { all: BTreeMap::new(), outermost: Default::default() }
    }
}

impl<E: Clone + Weigh + Wire> Sights<E> {
    pub(super) fn add(&mut self, Window { asked, to, keys }: Window) {
        let keys = keys.into_iter().map(|(key, entry)| (hash_of(&key), key, entry.into_entry()));
        let new = Seen { asked, to, keys: keys.collect() };
        let (from, has_values) = (asked.from, asked.values.is_some());
        if self.furthest(from, has_values).is_none_or(|it| it.reach() < new.reach()) {
            let outermost = &mut self.outermost[usize::from(has_values)];
            while let Some((at, nth)) = outermost.range(from..).next()
                && self.all[at][*nth].reach() <= new.reach()
            {
                let within = *at;
                outermost.remove(&within);
            }
            outermost.insert(from, self.all.get(&from).map_or(0, Vec::len));
        }
        self.all.entry(from).or_default().push(new);
    }

    pub(super) fn clear(&mut self) {
        *self = Sights::default();
    }

    fn beginning_at(&self, hash: u64) -> &[Seen<E>] {
        self.all.get(&hash).map_or(&[], Vec::as_slice)
    }

    /// Of those that cover a hash. Of another, all keys may be before it.
    fn furthest(&self, hash: u64, has_values: bool) -> Option<&Seen<E>> {
        let (from, nth) = self.outermost[usize::from(has_values)].range(..=hash).next_back()?;
        Some(&self.all[from][*nth]).filter(|it| it.to.is_none_or(|to| hash < to))
    }
}

impl<E> Seen<E> {
    fn from(&self, hash: u64) -> &[(u64, Vec<u8>, E)] {
        &self.keys[self.keys.partition_point(|(at, ..)| *at < hash)..]
    }

    fn reach(&self) -> (bool, Option<u64>) {
        (self.to.is_none(), self.to)
    }
}

impl<E: Clone + Weigh + Wire> CachedTable<E> {
    pub(super) fn has_seen(&self, stretch: Stretch) -> bool {
        // With values, a step ends wherever the load has.
        let count = if stretch.values.is_some() { 1 } else { stretch.count };
        let suffices = |seen: &Seen<E>| match seen.to {
            None => true,
            Some(_) if self.planted.is(Mutant::CountRemoved) => seen.asked.count >= stretch.count,
            Some(_) => self.still_shows(seen, count),
        };
        let mut begun = self.seen.beginning_at(stretch.from).iter();
        begun.any(|seen| seen.asked.values == stretch.values && suffices(seen))
    }

    /// Whether one of them was loaded for this step, and is too short.
    pub(super) fn has_tried(&self, stretches: &[Stretch]) -> bool {
        let was_loaded = |it: &&Stretch| !self.seen.beginning_at(it.from).is_empty();
        stretches.iter().filter(was_loaded).any(|it| !self.has_seen(*it))
    }

    /// Whether so many keys are left of a stretch. It may have been loaded for an earlier entry of this step, or for a
    /// read, while others removed keys.
    fn still_shows(&self, seen: &Seen<E>, count: usize) -> bool {
        let (mut shown, mut from) = (0, Some(seen.asked.from));
        while shown < count
            && let Some(hash) = from.and_then(|from| self.first_visible(from, Some(seen)))
        {
            self.visit(hash, Some(seen), &mut |_, _| shown += 1);
            from = hash.checked_add(1);
        }
        shown >= count
    }

    /// Visits every key of the lowest hash that is at least `from`. Entries may be outlines.
    pub fn scan(&self, from: u64, each: &mut dyn FnMut(&[u8], &E)) -> Scanned {
        self.scan_of(from, false, each)
    }

    /// As [`CachedTable::scan`], within stretches that were loaded with their values.
    pub fn scan_values(&self, from: u64, each: &mut dyn FnMut(&[u8], &E)) -> Scanned {
        self.scan_of(from, true, each)
    }

    fn scan_of(&self, from: u64, has_values: bool, each: &mut dyn FnMut(&[u8], &E)) -> Scanned {
        let seen = self.seen.furthest(from, has_values);
        if seen.is_none() && !self.pristine {
            return Scanned::Unknown;
        }
        let edge = seen.and_then(|seen| seen.to).map_or(Scanned::End, Scanned::Next);
        let Some(hash) = self.first_visible(from, seen) else {
            // All of it is gone by now: what lies behind is unknown, unless there is nothing.
            return if edge == Scanned::End { Scanned::End } else { Scanned::Unknown };
        };
        self.visit(hash, seen, each);
        let next = hash.checked_add(1).and_then(|after| self.first_visible(after, seen));
        next.map_or(edge, Scanned::Next)
    }

    /// The lowest hash from `from` on under which a key stands.
    fn first_visible(&self, from: u64, seen: Option<&Seen<E>>) -> Option<u64> {
        let (mut at, cached) = (from, self.slots.present.first_from(from));
        loop {
            let stored = seen.and_then(|seen| seen.from(at).first()).map(|(hash, ..)| *hash);
            let hash = cached.into_iter().chain(stored).min()?;
            if seen.and_then(|seen| seen.to).is_some_and(|to| hash >= to) {
                return None;
            }
            let mut any = false;
            self.visit(hash, seen, &mut |_, _| any = true);
            if any {
                return Some(hash);
            }
            at = hash.checked_add(1)?;
        }
    }

    /// In order of keys: replicas have different ones in memory, and must answer alike.
    fn visit(&self, hash: u64, seen: Option<&Seen<E>>, each: &mut dyn FnMut(&[u8], &E)) {
        let stored = seen.map_or(&[][..], |seen| seen.from(hash));
        let stored = stored.iter().take_while(|(at, ..)| *at == hash);
        let mut stored =
            stored.filter(|(_, key, _)| self.slots.absent.slot(hash, key).is_none()).peekable();
        for slot in self.slots.present.at(hash) {
            while let Some((_, key, entry)) = stored.next_if(|(_, key, _)| **key < *slot.key) {
                each(key, entry);
            }
            stored.next_if(|(_, key, _)| **key == *slot.key);
            if let Some(entry) = &slot.entry.entry {
                each(&slot.key, entry);
            }
        }
        stored.for_each(|(_, key, entry)| each(key, entry));
    }
}
