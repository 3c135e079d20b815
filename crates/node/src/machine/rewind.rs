//! A group's time is set back, when an operator says that the clocks which stamped its log were ahead.
//!
//! Invariants: no key that was due comes back. No expiry is changed, so none comes sooner than it would have.

use super::{Keys, Machine};
use crate::clocks::LEAP;
use stdx::{Duration, WallClock};
use wire::resp::Reply;

fn lead(time: WallClock, wall: WallClock) -> Option<Duration> {
    Some(Duration::from_micros(time.0.saturating_sub(wall.0))).filter(|it| *it > LEAP)
}

impl Machine {
    /// By how much its time is ahead of a clock, if by more than a leap.
    pub(crate) fn ahead_of(&self, wall: WallClock) -> Option<Duration> {
        lead(self.time, wall)
    }
}

impl Keys {
    /// Sets `time` back `to` the present, unless that is about to catch up.
    pub(super) fn rewind(&mut self, time: &mut WallClock, to: WallClock) -> Reply {
        if lead(*time, to).is_none() {
            return Reply::ok();
        }
        if self.db.due_upto(time.millis(), 1) > 0 {
            return Reply::err("TRYAGAIN keys that have expired are still being removed");
        }
        self.waiters.rewind(to.millis());
        *time = to;
        Reply::ok()
    }
}
