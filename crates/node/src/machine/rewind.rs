//! A group's time is set back, when an operator says that the clocks which stamped its log were ahead.
//!
//! Invariants: no key that was due comes back. No expiry is changed, so none comes sooner than it would have.

use super::{Keys, Machine};
use crate::clocks::LEAP;
use stdx::{Duration, Now, WallClock};
use wire::resp::Reply;

fn lead(time: WallClock, wall: WallClock) -> Duration {
    Duration::from_micros(time.0.saturating_sub(wall.0))
}

impl Machine {
    /// Whether its time is so far ahead that it is not about to catch up.
    pub(crate) fn has_leapt(&self, now: Now) -> bool {
        lead(self.time, now.wall) > LEAP
    }

    /// For people: how far its time is ahead, if a right clock cannot have stamped it.
    pub(crate) fn ahead_of(&self, now: Now) -> Option<String> {
        let ahead = lead(self.time, now.wall);
        let remedy = if self.has_leapt(now) { " (KEYSPACE REWIND)" } else { "" };
        (ahead > now.wall_error.saturating_mul(2).max(Duration::from_secs(1)))
            .then(|| format!("{} s ahead: it stands still{remedy}", ahead.as_secs()))
    }
}

impl Keys {
    /// Sets `time` back `to` the present, unless that is about to catch up.
    pub(super) fn rewind(&mut self, time: &mut WallClock, to: WallClock) -> Reply {
        if lead(*time, to) <= LEAP {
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
