//! Looking for work again and again before sleeping, while waits are short.
//!
//! A write passes eight waits: for the client's command, for each log's thread, for the follower, and back. A core
//! with nothing to run halts, and to wake it takes longer than the work that it is woken for; on a virtual machine
//! half of a write's time went there. So a thread whose waits have lately been short stays awake through the next,
//! as Linux' `haltpoll` governor does for a whole core (docs/decisions/2026-12-27-busy-polling.md).
//!
//! Invariants
//! - Nobody is kept from a core: between two looks the thread gives way.
//! - Only time that nobody else wants is used. A thread that was kept from looking for long has met a program that only
//!   computes, or a host that stops the machine for its quota. A sleeper would have been woken at once by the first,
//!   and have spared the second. So it sleeps through its waits for a while (docs/decisions/2027-01-08-tails.md).
//! - No wait is polled for longer than the limit, and none by a thread that spends most of its waiting in longer ones.

use crate::clock;
use prometheus_client::metrics::counter::Counter;
use std::num::NonZero;
use std::sync::atomic::AtomicU64;
use stdx::{Duration, Instant};

/// A thread polls while its credit is above so many limits, and saves up to twice as many.
const ENOUGH: u32 = 16;
/// A longer wait costs no more than so many limits: one pause of a client does not end polling.
const DEAREST: u32 = 4;
/// Longer than a turn of a peer or a client on the same core; no longer than a slice of the scheduler.
const AWAY: Duration = Duration::from_micros(1_500);
/// After such an absence it does not poll for so many times as long: one request in a hundred is not to meet one.
const ABSTAIN: u32 = 500;
/// But the whole machine may have stood still, once.
const LONGEST: Duration = Duration::from_secs(5);

/// Longer than the sync of a good disk, and than the time between two rounds of a few dozen clients.
const USUAL: Duration = Duration::from_millis(1);

/// Seconds for which the threads of a node have polled.
pub(crate) type Polled = Counter<f64, AtomicU64>;

/// The limit on this machine, unless the operator names one.
pub(crate) fn usual() -> Duration {
    // The standard library counts a control group's quota in; the kernel's mask does not.
    let paid = std::thread::available_parallelism().map_or(1, NonZero::get);
    let cores = rustix::thread::sched_getaffinity(None).map_or(0, |mask| mask.count());
    usual_with(paid, cores as usize)
}

/// None under a quota: polling would use it up, and the kernel would then stop the whole node for the rest of its
/// period. None on a single core, where a quota cannot be seen this way.
fn usual_with(paid: usize, cores: usize) -> Duration {
    if paid > 1 && paid == cores { USUAL } else { Duration::ZERO }
}

/// The waits of one thread.
#[derive(Debug)]
pub(crate) struct BusyPoll {
    /// For how long a wait is polled at most; zero: never.
    limit: Duration,
    /// The time of waits within the limit, less that of longer ones. Their number would mislead: a few requests a
    /// second bring many waits of almost nothing each.
    credit: Duration,
    /// When the wait under way began, and when it was last polled.
    began: Instant,
    looked: Instant,
    /// Whether it is awake for the next look; and before when it will not be.
    is_awake: bool,
    abstains_until: Instant,
    seconds: Polled,
}

impl BusyPoll {
    /// Of a thread that has been idle.
    pub(crate) fn new(limit: Duration, seconds: Polled) -> BusyPoll {
        let [began, looked, abstains_until] = [Instant(0); 3];
        let (credit, is_awake) = (Duration::ZERO, false);
        BusyPoll { limit, credit, began, looked, is_awake, abstains_until, seconds }
    }

    /// There is nothing to do.
    pub(crate) fn begin(&mut self, now: Instant) {
        (self.began, self.looked) = (now, now);
    }

    /// Whether to look once more instead of sleeping. If so, others have had the core meanwhile.
    pub(crate) fn again(&mut self) -> bool {
        let is_due = self.is_due(clock::mono());
        if is_due {
            std::thread::yield_now();
        }
        is_due
    }

    fn is_due(&mut self, now: Instant) -> bool {
        self.come_back(now);
        let pays = self.credit > self.limit * ENOUGH && now >= self.abstains_until;
        self.is_awake = pays && now.since(self.began) < self.limit;
        if self.is_awake {
            self.looked = now;
        }
        self.is_awake
    }

    fn come_back(&mut self, now: Instant) {
        let away = now.since(self.looked);
        if std::mem::take(&mut self.is_awake) && away > AWAY {
            self.abstains_until = now + away.saturating_mul(ABSTAIN).min(LONGEST);
        }
    }

    /// There is something to do.
    pub(crate) fn end(&mut self, now: Instant) {
        self.come_back(now);
        let waited = now.since(self.began);
        self.credit = if waited < self.limit {
            (self.credit + waited).min(self.limit * 2 * ENOUGH)
        } else {
            self.credit.saturating_sub(waited.min(self.limit * DEAREST))
        };
        self.seconds.inc_by(self.looked.since(self.began).as_secs_f64());
    }
}

#[cfg(test)]
mod tests;
