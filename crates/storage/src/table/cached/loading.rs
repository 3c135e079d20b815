//! What is missing is loaded, and nothing else: a value may have many megabytes, and a pipeline or a thousand clients
//! may name it a thousand times.
//!
//! Invariant: a load *pins* all keys of its operation until it is answered. A pinned key is in memory and stays there,
//! or comes with a load that has left. So nobody asks for it again, and one answer brings all keys together.

use super::{CachedTable, OVERHEAD, Slot, State, cost};
use crate::table::ask::{Ask, Needs, Stretch, Window};
use crate::table::{Stored, Ticket, Weigh, hash_of};
use core::cmp::Reverse;
use std::collections::BTreeMap;
use stdx::{Bytes, Mutant};
use wire::Wire;

/// So many keys more than a scan needs are loaded, and an eighth: some may be removed.
const SPARE: usize = 16;
/// So many keys may be loaded ahead however small the cache is: the step of their answer can use them. Not long ones,
/// of which a step takes on one, and forgets the others.
const LEAST_AHEAD: u64 = 32;
const LEAST_BYTES_AHEAD: u64 = 256 << 10;
/// To load so many keys in vain is quicker than to wait until the engine has heard of their removal.
const FEW_REMOVALS: usize = 4096;

/// The loads whose answers count.
#[derive(Clone, Debug, Default)]
pub(super) struct Loads {
    /// What each has pinned.
    open: BTreeMap<Ticket, Vec<Bytes>>,
    pins: BTreeMap<Bytes, Pin>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Pin {
    loads: usize,
    /// The hand of the clock has taken its place in the ring.
    passed: bool,
}

impl Loads {
    /// The hand of the clock is at a key: whether that stays, and gets a place when it is pinned no more.
    pub(super) fn spares(&mut self, key: &[u8]) -> bool {
        self.pins.get_mut(key).map(|pin| pin.passed = true).is_some()
    }
}

impl<E: Clone + Weigh + Wire> CachedTable<E> {
    /// Whether all of `needs` is in memory; else what is missing is asked for, and with it the keys that `ahead` says
    /// will be needed next. Ask again in the step of the answer: only a stretch may then take another load.
    pub fn want(
        &mut self,
        needs: &Needs,
        ahead: &mut dyn FnMut() -> Vec<Vec<u8>>,
    ) -> Result<(), Ticket> {
        if self.pristine {
            return Ok(());
        }
        let mut stretches = needs.stretches.clone();
        stretches.sort_unstable_by_key(|it| (it.from, it.values, Reverse(it.count)));
        stretches.dedup_by_key(|it| (it.from, it.values));
        let mut there = stretches.iter().all(|stretch| self.has_seen(*stretch));
        for key in &needs.keys {
            match self.slots.get_mut(hash_of(key), key) {
                Some(slot) => slot.used = true,
                None => there = false,
            }
        }
        if there {
            return Ok(());
        }
        let (table, build) = (self.id, E::BUILD);
        let (pinned, mut keys) = self.pin(&needs.keys);
        let is_held = self.widen(&mut stretches);
        if is_held && !keys.is_empty() {
            // Others count on their being on the way.
            let needs = Needs { keys: core::mem::take(&mut keys), stretches: Vec::new() };
            let ticket = self.open(Vec::new());
            self.asks.push(Ask::Load { table, ticket, needs, ahead: Vec::new(), build });
        }
        let (ticket, needs) = (self.open(pinned), Needs { keys, stretches });
        let lacking = ahead().into_iter().filter(|key| self.lacks(key));
        let ahead = lacking.take(self.room_ahead()).collect();
        let place = if is_held { self.queue.end() } else { 0 };
        self.ask_at(place, Ask::Load { table, ticket, needs, ahead, build });
        Err(ticket)
    }

    /// So many keys of the usual weight take half of what writers leave (`is_behind`): more might not stay until used.
    fn room_ahead(&self) -> usize {
        let usual = OVERHEAD + self.bytes / (self.len as u64).max(1);
        let least = LEAST_AHEAD.min(LEAST_BYTES_AHEAD / usual);
        usize::try_from(least.max(self.limit / 8 / usual)).unwrap_or(usize::MAX)
    }

    fn open(&mut self, pinned: Vec<Bytes>) -> Ticket {
        let ticket = Ticket(self.name());
        self.loads.open.insert(ticket, pinned);
        ticket
    }

    /// Neither in memory nor on its way.
    fn lacks(&self, key: &[u8]) -> bool {
        self.slots.slot(hash_of(key), key).is_none() && !self.loads.pins.contains_key(key)
    }

    /// Answers all of them, and those that are to be asked for.
    fn pin(&mut self, keys: &[Vec<u8>]) -> (Vec<Bytes>, Vec<Vec<u8>>) {
        let pinned: Vec<Bytes> = keys.iter().map(|key| Bytes::from(&key[..])).collect();
        let mut missing = Vec::new();
        for key in &pinned {
            if self.lacks(key) || self.planted.is(Mutant::LoadEachMention) {
                missing.push(key.to_vec());
            }
            self.loads.pins.entry(key.clone()).or_default().loads += 1;
        }
        (pinned, missing)
    }

    fn unpin(&mut self, key: Bytes) {
        let pin = self.loads.pins.get_mut(&key).expect("its load was open");
        pin.loads -= 1;
        if pin.loads == 0 && self.loads.pins.remove(&key).is_some_and(|pin| pin.passed) {
            let place = self.name();
            let slot = self.slots.get_mut(hash_of(&key), &key);
            if let Some(slot) = slot.filter(|slot| slot.state == State::Clean) {
                slot.place = place;
                self.ring.push_back((key, place));
            }
        }
    }

    /// The engine counts keys that are removed, and may end too early. If it has, makes up for that, or answers that it
    /// must first have all that is dirty.
    fn widen(&self, stretches: &mut [Stretch]) -> bool {
        let is_wary = self.has_tried(stretches) && !self.planted.is(Mutant::ScanBeforeRemovals);
        let removals = if is_wary { self.queue.removals } else { 0 };
        let has_values = stretches.iter().any(|it| it.values.is_some());
        let is_held = removals > if has_values { 0 } else { FEW_REMOVALS };
        let spare = SPARE + if is_held { 0 } else { removals };
        for stretch in stretches.iter_mut().filter(|it| it.values.is_none()) {
            stretch.count = stretch.count.saturating_add(spare + stretch.count / 8);
        }
        is_held
    }

    pub(super) fn loaded(
        &mut self,
        ticket: Ticket,
        entries: Vec<(Vec<u8>, Option<Stored>)>,
        windows: Vec<Window>,
    ) {
        let Some(pinned) = self.loads.open.remove(&ticket) else {
            return; // Asked for before the table was cleared.
        };
        entries.into_iter().for_each(|(key, entry)| self.bring(&key, entry));
        windows.into_iter().for_each(|window| self.seen.add(window));
        pinned.into_iter().for_each(|key| self.unpin(key));
    }

    /// A loaded key; what is in memory goes before it (`cached`).
    fn bring(&mut self, key: &[u8], stored: Option<Stored>) {
        let hash = hash_of(key);
        let stale = self.planted.is(Mutant::LoadBeforeOverwrite);
        if self.slots.slot(hash, key).is_some() && !stale {
            return;
        }
        let entry = stored.map(Stored::into_entry::<E>);
        let place = self.name();
        self.costs.clean += cost(key.len(), entry.as_ref());
        let slot = Slot { entry, state: State::Clean, used: true, place };
        if let Some(before) = self.slots.insert(hash, key, slot) {
            *self.costs.of(before.state) -= cost(key.len(), before.entry.as_ref());
        }
        self.ring.push_back((Bytes::from(key), place));
    }
}
