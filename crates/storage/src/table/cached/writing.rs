//! What is dirty goes to the engine in the order in which it became so.
//!
//! A view, and some loads by position, need the engine to have all that was written before them. That may be a quarter
//! of the cache and more: seconds of work, behind which each load of each table of the node would wait. So such an ask
//! is *held* at its place in the queue, and what stands before it goes a small batch at a time.
//!
//! Invariants
//! - A held ask leaves after all that was dirty when it was made, or when the table is cleared.
//! - Nothing that was written after a freeze leaves before it: a key that is overwritten meanwhile leaves a
//!   before-image, and queues anew.

use super::{CachedTable, State, cost};
use crate::table::ask::Ask;
use crate::table::{Weigh, hash_of};
use std::collections::VecDeque;
use stdx::{Bytes, Mutant};
use wire::Wire;

/// No table sends more while this much is on its way to the engine: each load waits behind it.
pub(super) const UNDER_WAY: u64 = 1 << 20;
/// Below this, batches would cost more than their keys.
const LEAST_UNDER_WAY: u64 = 32 << 10;

/// What waits to be sent.
#[derive(Clone, Debug)]
pub(super) struct Queue<E> {
    /// Oldest first. A place that its slot does not name is stale.
    pub(super) keys: VecDeque<Bytes>,
    /// The place of the first.
    first: u64,
    /// These go before all keys.
    pub(super) images: VecDeque<(Bytes, Option<E>)>,
    /// In order of the places before which they stand.
    held: VecDeque<(u64, Ask)>,
    /// The place of the newest freeze.
    pub(super) frozen: u64,
    /// How many dirty keys have no entry.
    pub(super) removals: usize,
    /// How many bytes were dirty after the last batch towards a held ask, or before one was held.
    paced: u64,
}

impl<E> Queue<E> {
    pub(super) fn new() -> Queue<E> {
        let (keys, images, held) = Default::default();
        Queue { keys, first: 0, images, held, frozen: 0, removals: 0, paced: 0 }
    }

    /// The place of the next to come.
    pub(super) fn end(&self) -> u64 {
        self.first + self.keys.len() as u64
    }

    pub(super) fn is_at(&self, place: u64, key: &[u8]) -> bool {
        let nth = place.checked_sub(self.first).and_then(|nth| usize::try_from(nth).ok());
        nth.and_then(|nth| self.keys.get(nth)).is_some_and(|it| **it == *key)
    }

    /// The first key and its place, unless an ask stands before it.
    pub(super) fn pop(&mut self) -> Option<(Bytes, u64)> {
        let place = self.first;
        let key = self.keys.pop_front_if(|_| self.held.front().is_none_or(|it| it.0 > place))?;
        self.first += 1;
        Some((key, place))
    }
}

/// A batch under way.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) number: u64,
    keys: Vec<Bytes>,
    bytes: u64,
    /// What its before-images cost.
    pub(super) images: u64,
}

impl<E: Clone + Weigh + Wire> CachedTable<E> {
    /// How much it may have on the way. All tables of a node have one engine, and share it as they do the cache.
    pub(super) fn window(&self) -> u64 {
        (self.limit / 256).clamp(LEAST_UNDER_WAY, UNDER_WAY)
    }

    /// What was overwritten since it left is still on its way.
    pub(super) fn has_room(&self) -> bool {
        let sent = self.sent.iter().map(|batch| batch.bytes).sum();
        let forgets = self.planted.is(Mutant::ForgetOverwrittenBatch);
        (if forgets { self.costs.sent } else { sent }) < self.window()
    }

    /// A key is about to be written: the place that it has in the queue, or else the end.
    pub(super) fn place_for(&mut self, hash: u64, key: &Bytes) -> u64 {
        let slot = self.slots.slot(hash, key).map(|slot| &slot.entry);
        if let Some(slot) = slot.filter(|slot| slot.state == State::Dirty) {
            self.queue.removals -= usize::from(slot.entry.is_none());
            if slot.place >= self.queue.frozen || self.planted.is(Mutant::OverwriteBeforeFreeze) {
                return slot.place;
            }
            self.costs.dirty += cost(key.len(), slot.entry.as_ref());
            self.queue.images.push_back((key.clone(), slot.entry.clone()));
        }
        self.queue.end()
    }

    /// Asks once all before this place of the queue is sent, and after whatever else was asked there.
    pub(super) fn ask_at(&mut self, place: u64, ask: Ask) {
        if self.queue.held.is_empty() {
            self.queue.paced = self.costs.dirty;
        }
        let nth = self.queue.held.partition_point(|it| it.0 <= place);
        self.queue.held.insert(nth, (place, ask));
        self.release();
    }

    fn release(&mut self) {
        let Queue { held, first, .. } = &mut self.queue;
        while let Some((_, ask)) = held.pop_front_if(|it| it.0 <= *first) {
            self.asks.push(ask);
        }
    }

    /// Works towards the held asks, one batch under way at a time. Each is longer than what was written since the one
    /// before: the queue shrinks unless the engine is outrun, and the next step of a scan or a split waits for less.
    pub(super) fn pace(&mut self) {
        let at_once = self.planted.is(Mutant::FlushAtOnce);
        while !self.queue.held.is_empty() && (self.sent.is_empty() || at_once) {
            let grown = self.costs.dirty.saturating_sub(self.queue.paced).min(4 * self.window());
            self.send(grown + (self.limit / 16).clamp(1, self.window() / 4));
            self.queue.paced = self.costs.dirty;
        }
    }

    /// The table is about to be cleared: only a view still needs what stands before it.
    pub(super) fn hold_no_more(&mut self) {
        while self.reading.is_some() && self.queue.first < self.queue.frozen {
            self.send(UNDER_WAY);
        }
        self.asks.extend(self.queue.held.drain(..).map(|(_, ask)| ask));
    }

    /// Sends the oldest as one batch of about `most` bytes, or up to an ask that is held, and then that too.
    pub(super) fn send(&mut self, most: u64) {
        let mut batch = Batch { number: self.name(), keys: Vec::new(), bytes: 0, images: 0 };
        let (mut entries, mut bytes) = (Vec::new(), 0);
        let mut add = |key: &[u8], entry: Option<&E>| {
            let cost = cost(key.len(), entry);
            let room = usize::try_from(cost).expect("it is in memory");
            entries.push((key.to_vec(), entry.map(|entry| wire::encode_sized(entry, room))));
            cost
        };
        while bytes < most
            && let Some((key, entry)) = self.queue.images.pop_front()
        {
            bytes += add(&key, entry.as_ref());
        }
        batch.images = bytes;
        while bytes < most
            && let Some((key, place)) = self.queue.pop()
        {
            let slot = self.slots.get_mut(hash_of(&key), &key).expect("it is dirty");
            assert_eq!(slot.state, State::Dirty, "queued and not dirty");
            if slot.place == place {
                slot.state = State::Sent(batch.number);
                self.queue.removals -= usize::from(slot.entry.is_none());
                bytes += add(&key, slot.entry.as_ref());
                batch.keys.push(key);
            }
        }
        batch.bytes = bytes;
        self.costs.dirty -= bytes;
        self.costs.sent += bytes;
        if !entries.is_empty() {
            self.pristine = false;
            self.asks.push(Ask::Write { table: self.id, batch: batch.number, entries });
            self.sent.push_back(batch);
        }
        self.release();
    }

    pub(super) fn written(&mut self, batch: Batch) {
        self.costs.sent -= batch.images;
        self.grace = self.grace.saturating_sub(batch.bytes / 2);
        for key in batch.keys {
            let place = self.name();
            let Some(slot) = self.slots.get_mut(hash_of(&key), &key) else { continue };
            if slot.state != State::Sent(batch.number) {
                continue; // Overwritten since.
            }
            let cost = cost(key.len(), slot.entry.as_ref());
            self.costs.sent -= cost;
            self.costs.clean += cost;
            (slot.state, slot.place) = (State::Clean, place);
            self.ring.push_back((key, place));
        }
    }
}
