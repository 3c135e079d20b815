//! Hinted handoff (Dynamo, section 4.6): a replica that is no owner keeps writes for owners that do not answer, and
//! brings them home.
//!
//! A hint is what its keeper knows of a key, with all that it replaced: bringing it home is an ordinary merge,
//! however late it happens and however often. It is kept until the owner it is for has it durably. After
//! [`crate::Config::hint_age`] any owner will do, since anti-entropy tells the others; none is ever dropped for its
//! age alone, because it may be the only copy of an acknowledged write.

use crate::due::{Due, expired};
use crate::log::Thing;
use crate::state::Timer;
use crate::step::Handled;
use crate::table::Place;
use crate::{Ignored, Known, Leaderless, Message, Record};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use clock::Dots;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet, Now, Position};
use stdx::Duration;

/// So many hints are offered at once.
const OFFERS: usize = 64;
/// Among so many: all may be for an owner that is away.
const LOOKED_AT: usize = 16 * OFFERS;
/// So soon the next are looked at, if an owner that is there has got none of its own.
const SOON: Duration = Duration::from_millis(1);
/// What a hint counts as beside its key, and each version beside its value.
const FRAME: usize = 128;
/// So many ranges name the writes of one hint exactly.
const EXACT: usize = 16;
/// What all hints have met has a range for each [`FRAME`] that is counted, and so many more, at most.
const SPARE: usize = 1024;

#[derive(Clone, Debug)]
pub(crate) struct Hint {
    pub(crate) known: Known,
    /// The writes of it that were taken in, in this life; if they are many, all between them as well. It is only ever
    /// taken out of [`Hints::met`], where too little makes a session wait and too much would remove a value.
    pub(crate) met: Dots,
    /// Who has yet to be told.
    pub(crate) owed: NodeSet,
    /// When the first of it was taken in, in this life.
    since: Instant,
    /// Its newest record.
    pub(crate) at: Option<Position>,
    /// Counts its changes: an answer to an older offer does not settle a newer one.
    changes: u64,
    bytes: usize,
}

/// A hint that was sent home.
#[derive(Clone, Debug)]
struct Offer {
    place: Place,
    to: NodeId,
    changes: u64,
    /// Until then it may still be on its way, or its answer.
    until: Instant,
}

/// All hints of a replica.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hints {
    pub(crate) keys: BTreeMap<Place, Hint>,
    /// What all of them have met: a session that has written here goes on here, whichever key it reads.
    pub(crate) met: Dots,
    bytes: usize,
    pub(crate) due: Due,
    /// How many each owner is owed, if any.
    debts: BTreeMap<NodeId, usize>,
    offers: BTreeMap<u64, Offer>,
    /// Where the next are looked for.
    cursor: Place,
    changes: u64,
}

fn bytes(place: &Place, known: &Known) -> usize {
    let values = known.standing.values().map(|v| FRAME + v.value.as_ref().map_or(0, |v| v.len()));
    FRAME + place.1.len() + values.sum::<usize>()
}

/// One range a node, from its first dot to its last.
fn hull(dots: &Dots) -> Dots {
    let (mut hull, mut firsts) = (Dots::default(), BTreeMap::new());
    for (node, first, last) in dots.ranges() {
        hull.fill(node, *firsts.entry(node).or_insert(first), last);
    }
    assert!(hull.covers(dots), "a write would count as met when its hint is gone");
    hull
}

impl Hints {
    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    pub(crate) fn is_kept(&self, place: &Place) -> bool {
        self.keys.contains_key(place)
    }

    /// What is known of a key here.
    pub(crate) fn known(&self, place: &Place) -> Known {
        self.keys.get(place).map(|hint| hint.known.clone()).unwrap_or_default()
    }

    /// All, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Place, &Hint)> {
        self.keys.iter()
    }

    fn put(&mut self, place: &Place, known: Known, owed: NodeSet, now: Instant) {
        assert!(!owed.is_empty(), "a hint for nobody");
        let old = self.keys.get(place);
        let (since, at) = old.map_or((now, None), |old| (old.since, old.at));
        let mut met = old.map(|old| old.met.clone()).unwrap_or_default();
        for dot in known.standing.keys() {
            met.insert(*dot);
            self.met.insert(*dot);
        }
        if met.pieces() > EXACT {
            met = hull(&met);
        }
        self.due.change(place, old.map_or(&Known::default(), |old| &old.known), &known);
        self.changes += 1;
        let (bytes, changes) = (bytes(place, &known), self.changes);
        let hint = Hint { known, met, owed, since, at, changes, bytes };
        self.bytes += hint.bytes;
        hint.owed.iter().for_each(|owner| *self.debts.entry(owner).or_default() += 1);
        if let Some(old) = self.keys.insert(place.clone(), hint) {
            self.bytes -= old.bytes;
            self.discharge(&old.owed);
        }
        if self.met.pieces() > SPARE + self.bytes / FRAME {
            // Where several take turns to stand in, it has gaps without end. What stands is left, in order.
            let standing = self.keys.values().flat_map(|hint| hint.known.standing.keys());
            self.met = standing.copied().collect::<BTreeSet<_>>().into_iter().collect();
            assert!(self.met.pieces() < self.bytes / FRAME, "more stands than is counted");
        }
    }

    fn discharge(&mut self, owners: &NodeSet) {
        self.debts.retain(|owner, hints| {
            *hints -= usize::from(owners.contains(*owner));
            *hints > 0
        });
    }

    fn remove(&mut self, place: &Place) -> Option<Position> {
        let hint = self.keys.remove(place)?;
        self.discharge(&hint.owed);
        self.due.change(place, &hint.known, &Known::default());
        self.met.subtract(&hint.met);
        self.bytes -= hint.bytes;
        hint.at
    }

    fn wrote(&mut self, place: &Place, at: Position) -> Option<Position> {
        let before = self.keys.get_mut(place).and_then(|hint| hint.at.replace(at));
        assert!(before.is_none_or(|before| before < at), "a record before the last one");
        before
    }

    /// As a record says; where did the record before it stand?
    pub(crate) fn recover(
        &mut self,
        place: &Place,
        (known, owed): (Known, NodeSet),
        (now, at): (Instant, Position),
    ) -> Option<Position> {
        if owed.is_empty() {
            return self.remove(place);
        }
        self.put(place, known, owed, now);
        self.wrote(place, at)
    }

    pub(crate) fn check(&self) {
        assert!(self.keys.values().all(|hint| !hint.owed.is_empty()), "a hint for nobody");
        let bytes: usize = self.keys.values().map(|hint| hint.bytes).sum();
        assert_eq!(bytes, self.bytes, "hints are counted wrongly");
        let owed: usize = self.keys.values().map(|hint| hint.owed.len()).sum();
        assert_eq!(owed, self.debts.values().sum(), "what is owed is counted wrongly");
        assert!(!self.keys.is_empty() || self.met.is_empty(), "it claims to hold what is gone");
        assert!(self.due.0.iter().all(|(_, it)| self.is_kept(it)), "what is gone is to expire");
    }
}

impl Leaderless {
    /// Keeps a write for `owner`; false if there is no room.
    pub(crate) fn keep_hint(
        &mut self,
        now: Now,
        place: &Place,
        (known, owner): (&Known, NodeId),
        out: &mut Effects<Leaderless>,
    ) -> bool {
        assert!(!self.config.owns(), "an owner needs no hints");
        assert!(self.config.keeps(owner), "a hint for {owner}, which owns nothing");
        let mut both = self.hints.known(place);
        both.merge(known);
        if self.config.planted.is(Mutant::HintReplacesHint) {
            both = known.clone();
        }
        if self.config.leaves || self.hints.bytes + bytes(place, &both) > self.config.max_hints {
            return false;
        }
        let owed = self.hints.keys.get(place).map(|hint| hint.owed.clone());
        let mut owed = owed.unwrap_or_default();
        owed.insert(owner);
        self.hints.put(place, both, owed, now.mono);
        assert!(self.hints.bytes <= self.config.max_hints, "more hints than there is room for");
        self.write_hint(place, out);
        if self.timers.get(Timer::Handoff).is_none() {
            self.timers.set(Timer::Handoff, Some(now.mono + self.config.patience));
        }
        true
    }

    /// Persists a hint, or that it is gone.
    pub(crate) fn write_hint(&mut self, place: &Place, out: &mut Effects<Leaderless>) {
        let hint = self.hints.keys.get(place);
        let known = hint.map(|hint| hint.known.clone()).unwrap_or_default();
        let owed: Vec<NodeId> = hint.into_iter().flat_map(|hint| hint.owed.iter()).collect();
        let thing = (!owed.is_empty()).then(|| Thing::Hint(place.clone()));
        let record = Record::Hint { key: place.1.clone(), known, owed };
        let at = out.reached();
        self.log.wrote(at, thing, &record);
        let before = self.hints.wrote(place, at);
        self.log.forget(before);
        out.persist(record);
    }

    /// Sends some hints home.
    pub(crate) fn hand_off(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        // Whoever did not take the last ones is not there: it is tried again later, after others.
        let ignored = self.hints.offers.extract_if(.., |_, offer| offer.until <= now.mono);
        let me = self.config.id; // It may have become an owner.
        self.silent.extend(ignored.map(|(_, offer)| offer.to).filter(|to| *to != me));
        let again = (self.hints.len() > 0).then(|| now.mono + self.config.patience);
        self.timers.set(Timer::Handoff, again);
        if self.trusts_clock && (0..LOOKED_AT).all(|_| self.expire_hint(now)) {
            self.timers.no_later(Timer::Handoff, now.mono + SOON);
        }
        self.offer(now, out);
    }

    /// Frees the next value that has expired; false if there is none left. Its tombstone is owed as the value was: it
    /// has replaced others.
    fn expire_hint(&mut self, now: Now) -> bool {
        let Some((expiry, place)) = self.hints.due.overdue(now.wall).cloned() else { return false };
        let Hint { known, owed, at, .. } = &self.hints.keys[&place];
        let (known, owed, at) = (expired(known, expiry), owed.clone(), *at);
        let (key, whom) = (place.1.clone(), owed.iter().collect());
        self.log.shrink(at, &Record::Hint { key, known: known.clone(), owed: whom });
        self.hints.put(&place, known, owed, now.mono);
        true
    }

    /// Whether any owner will do: it is old, or one that it is for owns nothing any more.
    fn is_for_any(&self, now: Now, hint: &Hint) -> bool {
        assert!(!hint.owed.is_empty(), "a hint for nobody");
        let gone = hint.owed.iter().any(|owner| !self.config.keeps(owner));
        gone || now.mono.since(hint.since) >= self.config.hint_age
    }

    fn offer(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        let mut chosen: Vec<Offer> = Vec::new();
        let busy: NodeSet = self.hints.offers.values().map(|offer| offer.to).collect();
        let mut bytes: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut onwards = self.hints.keys.range(&self.hints.cursor..);
        for (place, hint) in onwards.by_ref().take(LOOKED_AT) {
            let aims = if self.is_for_any(now, hint) { &self.config.owners } else { &hint.owed };
            let aims = || aims.iter().filter(|owner| !busy.contains(*owner));
            let to = aims().find(|owner| !self.silent.contains(owner));
            // One that is silent is tried with a single hint.
            let tried = || aims().find(|owner| !bytes.contains_key(owner));
            let Some(to) = to.or_else(tried) else { continue };
            let values = hint.known.standing.values().flat_map(|it| &it.value);
            let sent = bytes.entry(to).or_default();
            *sent += values.map(|it| it.len()).sum::<usize>();
            // A link has the usual patience for each MiB.
            let carried = self.config.patience * u32::try_from(*sent >> 20).unwrap_or(u32::MAX);
            let until = now.mono + carried.max(self.patience(now, [to]));
            chosen.push(Offer { place: place.clone(), to, changes: hint.changes, until });
            if chosen.len() == OFFERS {
                break;
            }
        }
        if chosen.len() < OFFERS {
            self.hints.cursor = onwards.next().map(|(place, _)| place.clone()).unwrap_or_default();
        }
        let is_there = |owner| self.config.keeps(owner) && !self.silent.contains(&owner);
        let is_passed_over = |owner: &NodeId| !busy.contains(*owner) && !bytes.contains_key(owner);
        let is_due = self.hints.debts.keys().any(|it| is_there(*it) && is_passed_over(it));
        if is_due && chosen.len() < OFFERS && self.hints.len() > LOOKED_AT {
            self.timers.no_later(Timer::Handoff, now.mono + SOON);
        }
        assert!(chosen.len() <= OFFERS, "too much at once");
        assert!(chosen.iter().all(|it| !busy.contains(it.to)), "more, before the last has arrived");
        for offer in chosen {
            let ticket = self.ticket();
            let (place, to) = (offer.place.clone(), offer.to);
            let mut known = self.hints.known(&place);
            if self.config.planted.is(Mutant::HintAsNewWrite) {
                let latest = known.standing.pop_last().expect("a hint is of a write");
                let dot = self.next_dot().unwrap_or(latest.0);
                known = Known::write(dot, latest.1, &Default::default());
            }
            self.hints.offers.insert(ticket, offer);
            // After it is durable here: else it could be known there alone, and forgotten as a hint.
            let (key, under) = (place.1, self.config.under());
            out.send(to, Message::Store { ticket, key, known, owed: None, is_new: false, under });
        }
    }

    /// An owner has a hint durably.
    pub(crate) fn on_handed_over(
        &mut self,
        now: Now,
        ticket: u64,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let offer = self.hints.offers.remove(&ticket).ok_or(Ignored::NotAsked)?;
        let any = self.hints.keys.get(&offer.place).is_some_and(|hint| self.is_for_any(now, hint));
        let hint = self.hints.keys.get_mut(&offer.place);
        let careless = self.config.planted.is(Mutant::SettleNewerHint);
        if let Some(hint) = hint.filter(|hint| hint.changes == offer.changes || careless) {
            let told: NodeSet = hint.owed.iter().filter(|it| any || *it == offer.to).collect();
            told.iter().for_each(|owner| _ = hint.owed.remove(owner));
            let is_settled = hint.owed.is_empty();
            self.hints.discharge(&told);
            if is_settled {
                let before = self.hints.remove(&offer.place);
                self.log.forget(before);
            }
            self.write_hint(&offer.place, out);
        }
        // An owner that answers does not wait for one that does not.
        if self.hints.offers.values().all(|it| it.to != offer.to) {
            self.offer(now, out);
        }
        Ok(())
    }
}
