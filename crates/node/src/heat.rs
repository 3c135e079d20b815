//! What is asked most: how much each partition that is led here has to do, and which of its keys take the greatest
//! part.
//!
//! Every command is counted, and one in sixteen looked at. Their keys go through a sketch of a few counters
//! (Metwally, Agrawal and El Abbadi 2005, "Space-Saving"): whoever is not among them takes the place of the least,
//! and inherits its count as what it may be wrong by. So a key that takes more than one in [`COUNTERS`] of the
//! commands is there for certain, whatever else is asked, and memory is bounded.
//!
//! Nothing here is replicated, and nothing depends on it but advice, and splits that are right wherever they are made.

use crate::catalog::Cut;
use crate::message::{GroupId, Replica};
use crate::proposal::{Item, Operation};
use crate::state::Node;
use alloc::string::String;
use alloc::vec::Vec;
use placement::{decisive, own};
use stdx::{Bytes, Duration, Instant, Now};

/// Shares and rates are those of a whole period; until it is over, of the one before.
const PERIOD: Duration = Duration::from_secs(5);
/// One in so many commands is looked at, on average: the gaps differ, so that no rhythm of a client hides a key.
const EVERY: u64 = 16;
/// How many keys are told apart.
const COUNTERS: usize = 16;
/// How many of the newest keys are kept, to find the middle of the load.
const NEWEST: usize = 64;
/// A longer key is known by its beginning.
const LONGEST: usize = 256;

/// One period of one group.
#[derive(Clone, Debug, Default)]
struct Period {
    reads: u64,
    writes: u64,
    /// How many commands were looked at.
    seen: u64,
    counters: Vec<Counter>,
    newest: Vec<Bytes>,
}

#[derive(Clone, Debug)]
struct Counter {
    key: Bytes,
    /// Of the key: most looks are at one that no counter has.
    hash: u64,
    count: u64,
    /// So much of the count may be of others.
    inherited: u64,
}

/// What is known of one group.
#[derive(Clone, Debug, Default)]
pub(crate) struct Heat {
    began: Instant,
    now: Period,
    before: Period,
    /// So many commands are passed over before the next look.
    pass: u64,
    /// Draws the gaps.
    draw: u64,
}

/// How much a partition has to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Its name.
    pub partition: String,
    /// Commands a second that only read.
    pub reads: u64,
    /// Others.
    pub writes: u64,
    /// Keys that take a great part of the commands: which, and how many in a hundred at least.
    pub hot: Vec<(Bytes, u64)>,
    /// What could be done about it.
    pub advice: Option<String>,
}

impl Period {
    fn look(&mut self, key: &[u8]) {
        let key = Bytes::from(&key[..key.len().min(LONGEST)]);
        let hash = storage::hash_of(&key);
        self.seen += 1;
        let place = (self.seen % NEWEST as u64) as usize;
        match self.newest.get_mut(place) {
            Some(old) => *old = Bytes::clone(&key),
            None => self.newest.push(Bytes::clone(&key)),
        }
        if let Some(counter) = self.counters.iter_mut().find(|it| it.hash == hash && it.key == key)
        {
            counter.count += 1;
            return;
        }
        let mut new = Counter { key, hash, count: 1, inherited: 0 };
        if self.counters.len() < COUNTERS {
            self.counters.push(new);
            return;
        }
        let least = self.counters.iter_mut().min_by_key(|counter| counter.count);
        let least = least.expect("there are some");
        (new.count, new.inherited) = (least.count + 1, least.count);
        *least = new;
    }

    /// Keys with at least `percent` of the commands, the hottest first.
    fn hot(&self, percent: u64) -> Vec<(Bytes, u64)> {
        let share = |it: &Counter| (it.count - it.inherited) * 100 / self.seen.max(1);
        let all = self.counters.iter().map(|counter| (counter.key.clone(), share(counter)));
        let mut all: Vec<(Bytes, u64)> = all.filter(|(_, share)| *share >= percent).collect();
        all.sort_by(|a, b| b.1.cmp(&a.1).then(a.0.cmp(&b.0)));
        all
    }
}

impl Heat {
    /// A leader has answered these.
    pub(crate) fn note(&mut self, now: Now, operation: &Operation, writes: bool) {
        let (Operation::Batch(items) | Operation::BatchFull(items)) = operation else { return };
        let items = items.strip_prefix(&[Item::Index]).unwrap_or(items);
        // Nor is the first of a batch with scripts a command.
        let scripts = matches!(items, [Item::Caller(_) | Item::Effects { .. }, ..]);
        self.note_items(now, &items[usize::from(scripts)..], writes);
    }

    /// These commands were asked.
    pub(crate) fn note_items(&mut self, now: Now, items: &[Item], writes: bool) {
        let key = |nth: usize| items[nth].commands().flat_map(data::command_keys).next();
        self.count(now, (items.len() as u64, writes), key);
    }

    /// One key was asked for.
    pub(crate) fn note_key(&mut self, now: Now, key: &[u8], writes: bool) {
        self.count(now, (1, writes), |_| Some(key));
    }

    fn count<'a>(
        &mut self,
        now: Now,
        (count, writes): (u64, bool),
        key: impl Fn(usize) -> Option<&'a [u8]>,
    ) {
        self.turn(now);
        *(if writes { &mut self.now.writes } else { &mut self.now.reads }) += count;
        while self.pass < count {
            if let Some(key) = key(self.pass as usize) {
                self.now.look(key);
            }
            // Knuth's linear congruential generator: gaps need no better chance.
            self.draw = self.draw.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            self.pass += 1 + (self.draw >> 33) % (2 * EVERY - 1);
        }
        self.pass -= count;
    }

    /// A period ends; if nothing came for a whole one, that was one of rest.
    fn turn(&mut self, now: Now) {
        let age = now.mono.since(self.began);
        if age >= PERIOD {
            let last = core::mem::take(&mut self.now);
            self.before = if age < PERIOD * 2 { last } else { Period::default() };
            self.began = now.mono;
        }
    }

    /// The newest period that is over, unless it was one of rest.
    fn whole(&self, now: Now) -> Option<&Period> {
        match now.mono.since(self.began) {
            age if age < PERIOD => Some(&self.before),
            age if age < PERIOD * 2 => Some(&self.now),
            _ => None,
        }
    }

    /// Reads and writes a second.
    pub(crate) fn rates(&self, now: Now) -> (u64, u64) {
        let whole = self.whole(now).map(|it| (it.reads, it.writes));
        let (reads, writes) = whole.unwrap_or_default();
        (reads / PERIOD.as_secs(), writes / PERIOD.as_secs())
    }

    /// Keys that take a tenth of the commands or more, the hottest first.
    pub(crate) fn hot(&self, now: Now) -> Vec<(Bytes, u64)> {
        self.whole(now).map(|it| it.hot(10)).unwrap_or_default()
    }

    /// The newest keys that were looked at.
    pub(crate) fn newest(&self, now: Now) -> &[Bytes] {
        self.whole(now).map_or(&[], |it| &it.newest)
    }
}

/// A text between the lower and the upper half of these keys, as short as can be; none if they do not differ, or no
/// text does it.
pub(crate) fn middle(mut keys: Vec<&[u8]>) -> Option<String> {
    keys.sort_unstable();
    let half = keys.len() / 2;
    let first = *keys.first()?;
    // Where the upper half begins; or behind it, if all below are one key.
    let at = (half..keys.len()).find(|at| *at > 0 && keys[*at] > first)?;
    let at = (1..=at).rev().find(|at| keys[at - 1] < keys[*at])?;
    let (below, above) = (keys[at - 1], keys[at]);
    let text = above.utf8_chunks().next()?.valid();
    let ends = text.char_indices().map(|(start, c)| start + c.len_utf8());
    let mut prefixes = ends.map(|end| &text[..end]);
    prefixes.find(|prefix| prefix.as_bytes() > below).map(String::from)
}

/// A partition with fewer commands a second needs no advice.
const BUSY: u64 = 1000;

impl Node {
    /// How much the partitions that are led here have to do, and what this node's clients ask of those over quorums;
    /// the busiest first.
    pub fn traffic(&self, now: Now) -> Vec<Traffic> {
        let led = self.groups().filter(|(_, group)| group.raft.is_leading());
        let led = led.filter(|(_, group)| group.machine.keys().is_some());
        let led = led.map(|(_, group)| (&group.info, &group.heat));
        let asked = self.quorums.members.values().filter(|it| it.heat.rates(now) != (0, 0));
        let asked = asked.map(|member| (&member.info, &member.heat));
        let one = |(info, heat): (&Replica, &Heat)| {
            let (reads, writes) = heat.rates(now);
            let hot = heat.hot(now);
            let advice = self.advice(now, info.group, reads + writes, &hot);
            Traffic { partition: info.keyspace.name.clone(), reads, writes, hot, advice }
        };
        let mut all: Vec<Traffic> = led.chain(asked).map(one).collect();
        all.sort_by_key(|load| core::cmp::Reverse(load.reads + load.writes));
        all
    }

    fn advice(&self, now: Now, id: GroupId, rate: u64, hot: &[(Bytes, u64)]) -> Option<String> {
        let (keyspace, _) = self.catalog().served_by(id)?;
        let name = &keyspace.name;
        if rate < BUSY {
            return None;
        }
        if let Some((key, share)) = hot.first().filter(|(_, share)| *share >= 30) {
            let key = String::from_utf8_lossy(key);
            return Some(format!(
                "{key} takes {share} % of the commands: spread it over several keys, no split helps"
            ));
        }
        let newest = group_keys(self.groups.get(&id)?.heat.newest(now), name);
        let cut = Cut::Split { at: middle(newest)? };
        let Cut::Split { at } = &cut else { return None };
        // Not where the keyspace is cut by hash, or is being split already.
        self.catalog().preview(name, &cut).ok()?;
        Some(format!("split it where half of its load is: KEYSPACE SPLIT {name} AT {at}"))
    }
}

/// What of these keys decides where they are.
pub(crate) fn group_keys<'a>(keys: &'a [Bytes], keyspace: &str) -> Vec<&'a [u8]> {
    keys.iter().map(|key| decisive(own(keyspace, key))).collect()
}

#[cfg(test)]
mod tests;
