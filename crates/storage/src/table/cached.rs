//! A table whose entries are on disk, with a part of them in memory: what was read lately, and what was
//! written and the engine does not hold yet.
//!
//! Nothing here waits. What is not in memory is asked for ([`CachedTable::take_asks`]), and the machine brings
//! the answer. The engine does what it is asked in order, and answers in order; from that follows what makes
//! the cache exact: when the answer to a load arrives, everything written since the load was asked for is
//! still in memory, because the answer to its write comes later. So what is in memory always goes before what
//! was loaded.

mod forgotten;
mod loading;
mod reading;
mod scan;
mod slots;
mod writing;

pub use forgotten::Forgotten;
pub use scan::Scanned;

use super::ask::{Answer, Ask, TableId};
use super::{Lookup, Ticket, Weigh, hash_of};
use loading::Loads;
use reading::Reading;
use scan::Sights;
use slots::Slots;
use std::collections::VecDeque;
use stdx::{Bytes, Mutant, Planted};
use wire::Wire;
use writing::{Batch, Queue, UNDER_WAY};

/// What a key in memory costs beside its own bytes and its entry's.
const OVERHEAD: u64 = 128;

/// So many places of the ring are looked at in one step, at most, to find the stale ones: more than a batch has keys.
const SWEPT: usize = 2 * (UNDER_WAY / OVERHEAD) as usize;

/// The hand of the clock passes so many places in a step, and [`EAGER`] for each key that may have come since the last.
/// A whole round, because all keys are used or the limit has fallen, takes longer than followers wait for a leader.
const PASSED: u64 = 256;
const EAGER: u64 = 4;

/// Where a key in memory stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// As the engine has it. May be forgotten.
    Clean,
    /// Newer than what the engine has; waits in the queue.
    Dirty,
    /// On its way to the engine, in this batch.
    Sent(u64),
}

/// A key in memory.
#[derive(Clone, Debug)]
struct Slot<E> {
    /// `None`: there is no such key.
    entry: Option<E>,
    state: State,
    /// Asked for since the hand of the clock last passed.
    used: bool,
    /// Names its place in the ring while it is clean, and in the queue while it is dirty.
    place: u64,
}

/// Bytes in memory, by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Costs {
    clean: u64,
    dirty: u64,
    sent: u64,
}

impl Costs {
    fn of(&mut self, state: State) -> &mut u64 {
        match state {
            State::Clean => &mut self.clean,
            State::Dirty => &mut self.dirty,
            State::Sent(_) => &mut self.sent,
        }
    }

    fn all(self) -> u64 {
        self.clean + self.dirty + self.sent
    }
}

/// The table. A key must be in memory ([`CachedTable::want`]) before it is read or written.
#[derive(Clone, Debug)]
pub struct CachedTable<E> {
    id: TableId,
    planted: Planted,
    slots: Slots<E>,
    costs: Costs,
    len: usize,
    bytes: u64,
    /// The engine holds nothing: what is not in memory does not exist.
    pristine: bool,
    /// How much it was last told to keep in memory.
    limit: u64,
    /// So much more may be unwritten, because the limit has fallen: writers go on at half of the engine's speed.
    grace: u64,
    /// How much was in memory when the last step ended.
    trimmed: u64,
    queue: Queue<E>,
    sent: VecDeque<Batch>,
    /// Clean keys, in the order in which the hand of the clock meets them (Corbató 1968). A place that its
    /// slot does not name is stale.
    ring: VecDeque<(Bytes, u64)>,
    /// Names tickets, batches, views and places.
    names: u64,
    loads: Loads,
    /// What was loaded by position, for the step that it was loaded for.
    seen: Sights<E>,
    reading: Option<Reading>,
    /// The last key of a snapshot that is being loaded.
    filled: Option<(u64, Bytes)>,
    asks: Vec<Ask>,
    /// What was in memory when it was cleared last.
    forgotten: Option<Box<Forgotten<E>>>,
}

fn cost<E: Weigh>(key: usize, entry: Option<&E>) -> u64 {
    (key + entry.map_or(0, Weigh::weight)) as u64 + OVERHEAD
}

impl<E: Clone + Weigh + Wire> CachedTable<E> {
    /// An empty table, which the engine has not heard of.
    pub fn new(id: TableId, planted: Planted) -> CachedTable<E> {
        CachedTable {
            id,
            planted,
            slots: Slots::default(),
            costs: Costs::default(),
            len: 0,
            bytes: 0,
            pristine: true,
            limit: u64::MAX,
            grace: 0,
            trimmed: 0,
            queue: Queue::new(),
            sent: VecDeque::new(),
            ring: VecDeque::new(),
            names: 0,
            loads: Loads::default(),
            seen: Sights::default(),
            reading: None,
            filled: None,
            asks: Vec::new(),
            forgotten: None,
        }
    }

    /// Its name.
    pub fn id(&self) -> TableId {
        self.id
    }

    /// What the engine is to do, in this order.
    pub fn take_asks(&mut self) -> Vec<Ask> {
        self.pace();
        core::mem::take(&mut self.asks)
    }

    fn name(&mut self) -> u64 {
        self.names += 1;
        self.names
    }

    /// Forgets what was loaded by position, so that it is asked for again.
    pub fn look_again(&mut self) {
        self.seen.clear();
    }

    /// What the engine answers; the ticket of the load that is done, or of the view that can be read on.
    pub fn answer(&mut self, answer: Answer) -> Option<Ticket> {
        assert_eq!(answer.table(), self.id, "an answer for another table");
        match answer {
            Answer::Loaded { ticket, entries, windows, .. } => {
                self.loaded(ticket, entries, windows);
                Some(ticket)
            }
            Answer::Written { batch, .. } => {
                if self.sent.front().is_some_and(|first| first.number == batch) {
                    let batch = self.sent.pop_front().expect("just seen");
                    self.written(batch);
                }
                None
            }
            Answer::Chunk { view, entries, .. } => {
                let reading = self.reading.as_mut().filter(|reading| reading.view == view)?;
                reading.ready = Some(entries);
                Some(Ticket(view))
            }
        }
    }

    /// Looks a key up.
    pub fn get(&self, key: &[u8]) -> Lookup<&E> {
        match self.slots.slot(hash_of(key), key) {
            Some(slot) => Lookup::Ready(slot.entry.entry.as_ref()),
            None if self.pristine => Lookup::Ready(None),
            None => Lookup::Missing(Ticket(0)),
        }
    }

    /// Puts an entry under a key that is in memory; answers what stood there.
    pub fn insert(&mut self, key: Bytes, entry: E) -> Option<E> {
        assert!(!matches!(self.get(&key), Lookup::Missing(_)), "written without a look");
        self.put(key, Some(entry))
    }

    /// Removes a key that is in memory; answers what stood there.
    pub fn remove(&mut self, key: &[u8]) -> Option<E> {
        self.get(key).ready()?;
        self.put(Bytes::from(key), None)
    }

    /// Puts an entry after all that were put there so: for a table that is filled in order of hash and key.
    /// False if the key is out of order, or there already.
    pub fn append(&mut self, key: Bytes, entry: E) -> bool {
        let place = (hash_of(&key), key.clone());
        if self.len == 0 {
            self.filled = None; // Whatever it was filled with is gone, and however it came about is not asked.
        }
        if self.filled.as_ref().is_some_and(|last| *last >= place) {
            return false;
        }
        self.filled = Some(place);
        self.put(key, Some(entry)).is_none()
    }

    fn put(&mut self, key: Bytes, entry: Option<E>) -> Option<E> {
        if let Some(entry) = &entry {
            self.count(&key, entry, true);
        }
        let hash = hash_of(&key);
        let place = self.place_for(hash, &key);
        self.queue.removals += usize::from(entry.is_none());
        self.costs.dirty += cost(key.len(), entry.as_ref());
        let before =
            self.slots.insert(hash, &key, Slot { entry, state: State::Dirty, used: true, place });
        let before = before.and_then(|before| {
            *self.costs.of(before.state) -= cost(key.len(), before.entry.as_ref());
            before.entry
        });
        if let Some(before) = &before {
            self.count(&key, before, false);
        }
        if place == self.queue.end() {
            self.queue.keys.push_back(key);
        }
        before
    }

    fn count(&mut self, key: &[u8], entry: &E, more: bool) {
        let weight = (key.len() + entry.weight()) as u64;
        if more {
            self.len += 1;
            self.bytes += weight;
        } else {
            self.len -= 1;
            self.bytes -= weight;
        }
    }

    /// How many keys there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no key.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Bytes of all keys and weights of all entries, on disk or in memory.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// About how many bytes are in memory.
    pub fn in_memory(&self) -> u64 {
        self.costs.all()
    }

    /// Removes everything. A frozen view stays as it is.
    pub fn clear(&mut self) {
        self.hold_no_more();
        if !self.pristine {
            self.asks.push(Ask::Clear { table: self.id });
        }
        *self = CachedTable {
            names: self.names,
            reading: self.reading.take(),
            asks: core::mem::take(&mut self.asks),
            forgotten: self.forget_all(),
            ..CachedTable::new(self.id, self.planted)
        };
    }

    /// Three quarters of `limit` are dirty or under way: whoever writes should wait for an answer. Without the
    /// rest, what is loaded would be evicted before it is used, and the engine fall further behind by loading it again.
    pub fn is_behind(&self, limit: u64) -> bool {
        self.costs.dirty + self.costs.sent > (limit - limit / 4).saturating_add(self.grace)
            && !self.sent.is_empty()
    }

    /// The step is over: forgets what was loaded by position, writes if much is dirty, and brings what is in
    /// memory below `limit` bytes as far as it is clean.
    pub fn trim(&mut self, limit: u64) {
        while !self.trim_some(limit) {}
    }

    /// As [`CachedTable::trim`], in a time that goes by what the step has brought into memory. Whether it is done.
    pub fn trim_some(&mut self, limit: u64) -> bool {
        if limit != self.limit && self.limit < u64::MAX && !self.planted.is(Mutant::ShrinkAtOnce) {
            let needed = (self.costs.dirty + self.costs.sent).saturating_sub(limit / 2);
            self.grace = needed.min(self.limit.saturating_add(self.grace).saturating_sub(limit));
        }
        self.limit = limit;
        self.seen.clear();
        self.sweep();
        let is_tight = self.costs.all() > limit || self.costs.dirty > limit / 4;
        while is_tight && self.costs.dirty > limit / 8 && self.has_room() {
            self.send(self.window() / 2);
        }
        self.evict(PASSED + EAGER * self.costs.all().saturating_sub(self.trimmed) / OVERHEAD);
        self.trimmed = self.costs.all();
        self.trimmed <= limit || self.ring.is_empty()
    }

    /// Moves the hand of the clock until all fits, by so many places at most.
    fn evict(&mut self, places: u64) {
        for _ in 0..places {
            if self.costs.all() <= self.limit {
                break;
            }
            if self.planted.is(Mutant::EvictUnwritten)
                && let Some((key, _)) = self.queue.pop()
            {
                self.forget(&key);
                continue;
            }
            let Some((key, place)) = self.ring.pop_front() else { break };
            let Some(slot) = self.slots.get_mut(hash_of(&key), &key) else { continue };
            if slot.state != State::Clean || slot.place != place {
                continue; // It has another place, or none.
            }
            if self.loads.spares(&key) && !self.planted.is(Mutant::EvictPinned) {
                continue;
            }
            if core::mem::take(&mut slot.used) {
                self.ring.push_back((key, place));
                continue;
            }
            self.forget(&key);
        }
    }

    /// Drops stale places once they are most of the ring: while all fits, the hand of the clock does not pass them.
    fn sweep(&mut self) {
        for _ in 0..SWEPT {
            if self.ring.len() <= 2 * self.slots.len() {
                return;
            }
            let (key, place) = self.ring.pop_front().expect("it is long");
            let slot = self.slots.slot(hash_of(&key), &key).map(|slot| &slot.entry);
            if slot.is_some_and(|slot| slot.state == State::Clean && slot.place == place) {
                self.ring.push_back((key, place));
            }
        }
    }

    fn forget(&mut self, key: &[u8]) {
        let slot = self.slots.remove(hash_of(key), key).expect("in memory");
        *self.costs.of(slot.entry.state) -= cost(key.len(), slot.entry.entry.as_ref());
    }

    /// Counts everything in memory again: deep, for tests.
    pub fn check(&self) {
        let mut costs = Costs::default();
        let mut removals = 0;
        for slot in self.slots.iter() {
            *costs.of(slot.entry.state) += cost(slot.key.len(), slot.entry.entry.as_ref());
            if slot.entry.state == State::Dirty {
                assert!(self.queue.is_at(slot.entry.place, &slot.key), "a dirty key waits nowhere");
                removals += usize::from(slot.entry.entry.is_none());
            }
        }
        let images = self.queue.images.iter().map(|(key, entry)| cost(key.len(), entry.as_ref()));
        costs.dirty += images.sum::<u64>();
        costs.sent += self.sent.iter().map(|batch| batch.images).sum::<u64>();
        assert_eq!(costs, self.costs, "bytes in memory were counted wrong");
        assert!(self.ring.len() <= 4 * self.slots.len() + SWEPT, "stale places pile up");
        assert!(
            self.slots.present.slots().all(|it| it.entry.entry.is_some()),
            "in the way of scans"
        );
        assert_eq!(removals, self.queue.removals, "removals were counted wrong");
        assert!(!self.pristine || self.sent.is_empty(), "something is under way to nobody");
    }
}
