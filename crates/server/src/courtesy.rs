//! Letting others have the processor first, as long as they give it back.
//!
//! A leader or a client on the same core soon waits for this node, and so returns it. A program that only computes
//! keeps it for a whole slice of the scheduler each time, while entries that a commit waits for lie in the socket:
//! beside such programs a follower that always gave way cost a third of the throughput.

use stdx::{Duration, Instant};

/// Giving way may take so long on average.
const DEAR: Duration = Duration::from_micros(800);
/// The average is that of about so many times.
const TIMES: u32 = 32;
/// A longer one counts as this: the whole machine may have stood still.
const LONGEST: Duration = Duration::from_millis(4);
/// Once it was too dear, it is not tried for so long.
const PAUSE: Duration = Duration::from_secs(2);

/// What giving way has cost lately.
#[derive(Debug, Default)]
pub(crate) struct Courtesy {
    average: Duration,
    paused_until: Instant,
}

impl Courtesy {
    /// Lets whoever waits for this core run, unless that was too dear; true if it did.
    pub(crate) fn give_way(&mut self) -> bool {
        let before = crate::clock::mono();
        let is_cheap = self.paused_until <= before;
        if is_cheap {
            std::thread::yield_now();
            self.took(before, crate::clock::mono());
        }
        is_cheap
    }

    fn took(&mut self, from: Instant, to: Instant) {
        self.average = (self.average * (TIMES - 1) + to.since(from).min(LONGEST)) / TIMES;
        if self.average > DEAR {
            // A few more tries tell whether it still is.
            (self.average, self.paused_until) = (DEAR / 2, to + PAUSE);
        }
    }
}

#[cfg(test)]
mod tests;
