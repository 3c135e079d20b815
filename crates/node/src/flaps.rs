//! What fails again and again is trusted later each time, so that it costs little more than if it stayed away.
//! Villamizar, Chandra, Govindan, *BGP Route Flap Damping*, RFC 2439; with a count that is forgiven at once in place of
//! their decaying figure of merit. One failure costs nothing: it may be an upgrade.

use crate::api::Config;
use stdx::{Duration, Instant, Mutant, Now};

/// After its second failure it is held down for so many heartbeats, and twice as long after each further one.
const FIRST: u32 = 100;
const DOUBLINGS: u32 = 3;

/// The recent failures of one peer, or one link.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Flaps {
    count: u32,
    /// When the last was last seen to go on.
    last: Instant,
}

impl Flaps {
    /// It has failed once more. Those before are forgiven if twice the longest hold has passed.
    pub(crate) fn add(&mut self, now: Now, config: &Config) {
        let is_forgiven = self.since(now) > config.heartbeat * (FIRST << DOUBLINGS) * 2;
        self.count = if is_forgiven { 1 } else { self.count.saturating_add(1) };
        self.go_on(now);
    }

    /// The last failure is not over.
    pub(crate) fn go_on(&mut self, now: Now) {
        self.last = now.mono;
    }

    /// For how long it has not failed.
    pub(crate) fn since(&self, now: Now) -> Duration {
        now.mono.since(self.last)
    }

    /// Whether it is not to be relied on yet.
    pub(crate) fn is_held_down(&self, now: Now, config: &Config) -> bool {
        let hold = |doublings: u32| config.heartbeat * (FIRST << doublings.min(DOUBLINGS));
        self.count.checked_sub(2).is_some_and(|it| self.since(now) < hold(it))
            && !config.planted.is(Mutant::TrustFlapping)
    }
}
