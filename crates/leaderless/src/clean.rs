//! What a whole sweep allows to forget, given what the whole one before it had found: every owner has met all writes
//! that are older than what all had seen by then.
//!
//! - **Tombstones** that all owners have seen go. No timer does this: a replica may be away for any length of time, and
//!   while it is, no sweep is whole.
//! - **Gaps** in the clock are closed, up to what every replica had settled by then. A dot that is missing here was
//!   never acknowledged: a crash came first, or too few replicas had it in time. From now on it counts as seen, and
//!   it cannot turn up any more (`fence`). So a clock keeps one range for each replica, however often
//!   replicas crash. One that is gone for good has settled all its dots: else what had seen its gaps would never go.
//!
//! Values that have **expired** go after any sweep: their dots go on standing, so no other owner need know.

use crate::state::Timer;
use crate::sweep::Whole;
use crate::table::Place;
use crate::{Leaderless, Record};
use clock::{Dots, Hybrid};
use protocol::{Effects, Mutant, Now};
use stdx::Duration;

/// So many keys are looked at in one step...
const KEYS: usize = 256;
/// ...and then others have their turn.
const PAUSE: Duration = Duration::from_millis(1);

/// Keys that are being looked through.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cleaning {
    /// What all owners have seen.
    seen: Dots,
    /// Nobody writes anything with an earlier stamp.
    horizon: Hybrid,
    /// The last key with a tombstone that was looked at.
    last: Option<Place>,
    /// How many keys that had seen more than the clock are still to be looked at.
    unsettled: usize,
}

impl Leaderless {
    /// Whether values may be removed because the clock says that they have expired: all owners follow the first.
    pub fn trust_clock(&mut self, trusts: bool) {
        self.trusts_clock = trusts;
    }

    /// Two whole sweeps have passed.
    pub(crate) fn clean(&mut self, now: Now, before: Whole, out: &mut Effects<Leaderless>) {
        let mut closed = self.table.clock.all().clone();
        for (id, settled) in before.settled {
            closed.fill(id, 0, settled);
        }
        assert!(closed.covers(self.table.clock.all()), "a clock forgets");
        if closed != *self.table.clock.all() {
            self.table.clock.merge(&closed);
            self.write_clock(out);
        }
        let (seen, horizon) = (before.seen.unwrap_or_default(), before.horizon.unwrap_or_default());
        self.cleaning =
            Some(Cleaning { seen, horizon, last: None, unsettled: self.table.unsettled() });
        self.timers.set(Timer::Clean, Some(now.mono));
    }

    /// A sweep has ended, whole or not.
    pub(crate) fn free_expired(&mut self, now: Now) {
        if self.cleaning.is_none() && self.table.due.overdue(now.wall).is_some() {
            self.cleaning = Some(Cleaning::default());
            self.timers.set(Timer::Clean, Some(now.mono));
        }
    }

    /// Looks at some more keys.
    pub(crate) fn go_on_cleaning(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.cleaning.is_some(), "nothing to clean");
        for _ in 0..KEYS {
            let settled = self.settle_next();
            let expired = self.trusts_clock && self.expire_next(now);
            let buried = self.bury_next(out);
            if !settled && !expired && !buried {
                self.cleaning = None;
                return;
            }
        }
        self.timers.set(Timer::Clean, Some(now.mono + PAUSE));
    }

    /// Frees the next value that has expired; false if there is none left. It takes no record: after a start the value
    /// expires again, or is back if the clock was wrong and it is not buried yet.
    fn expire_next(&mut self, now: Now) -> bool {
        let Some(place) = self.table.expire(now.wall) else { return false };
        let held = self.table.held(&place).expect("its tombstone stands");
        self.log.shrink(held.at, &Record::Key { key: place.1, known: held.known.clone() });
        true
    }

    /// Looks at the next key that had seen more than the clock; false if there is none left.
    fn settle_next(&mut self) -> bool {
        let Some(Cleaning { unsettled: left @ 1.., .. }) = &mut self.cleaning else { return false };
        *left -= 1;
        if let Some(place) = self.table.settle() {
            self.drop_empty(&place);
        }
        true
    }

    /// Looks at the next tombstone; false if there is none left.
    fn bury_next(&mut self, out: &mut Effects<Leaderless>) -> bool {
        if self.config.gives && !self.config.planted.is(Mutant::BuryWhileGiving) {
            return false;
        }
        let Some(Cleaning { seen, horizon, last, .. }) = &mut self.cleaning else { return false };
        if seen.is_empty() {
            return false; // None can go, and while an owner is away they are many.
        }
        let Some(place) = self.table.next_grave(last.as_ref()) else { return false };
        // Where the latest wins, a tombstone goes on beating what is older until nothing older can come.
        let mut before = self.config.latest_wins.then_some(*horizon);
        if self.config.planted.is(Mutant::BuryEarly) {
            *seen = self.table.clock.all().clone();
            before = before.map(|_| self.stamp);
        }
        self.table.bury(&place, seen, before);
        *last = Some(place.clone());
        self.drop_empty(&place);
        if self.table.held(&place).is_none() {
            self.write_burial(place, out);
        }
        true
    }
}
