//! Writers give way to a learner that does not gain on them. Where they saturate the leader, a replica that is no
//! faster stays as far behind as its snapshot left it, and its move never ends (thesis, section 4.2.1, aborts then).
//!
//! While the log grows by more than [`SHARE`] of what the last learner takes, the group rests after each round. That
//! delays writes and refuses none, and by a multiple of their own time only: how slow the learner is does not count.
//! Nobody gives way to a voter.

use stdx::{Duration, Instant};

/// So many entries may be written for so many that the learner takes.
const SHARE: (u64, u64) = (2, 3);
/// A rest is so many times as long as the round before it took to be applied, and an election timeout at most: where
/// writes come at a fixed rate, each rest makes the next round longer.
const REST: u32 = 3;
/// In election timeouts: who has gained nothing after so long is not waited for, until it is tried again.
const TRIAL: u32 = 32;
const AGAIN: u32 = 200;

/// Where the last learner's log ends, and the leader's.
#[derive(Clone, Copy, Debug)]
pub(super) struct Gap {
    pub(super) matched: u64,
    pub(super) last: u64,
}

/// A learner on its way to the end of the log.
#[derive(Clone, Debug)]
pub(super) struct Chase {
    /// The shortest election timeout.
    timeout: Duration,
    since: Instant,
    first: Gap,
    round: Round,
}

/// The latest round of writes.
#[derive(Clone, Copy, Debug)]
enum Round {
    Open { last: u64, began: Instant },
    Applied { rests_until: Instant },
}

impl Chase {
    pub(super) fn new(now: Instant, first: Gap, timeout: Duration) -> Chase {
        Chase { timeout, since: now, first, round: Round::Applied { rests_until: now } }
    }

    pub(super) fn proposed(&mut self, now: Instant, last: u64) {
        self.round = Round::Open { last, began: now };
    }

    pub(super) fn applied(&mut self, now: Instant, index: u64) {
        if let Round::Open { last, began } = self.round
            && last <= index
        {
            self.round =
                Round::Applied { rests_until: now + self.timeout.min(now.since(began) * REST) };
        }
    }

    /// Until when no round should begin, as far as is known now.
    pub(super) fn rest(&mut self, now: Instant, gap: Gap) -> Option<Instant> {
        if gap.matched < self.first.matched || now.since(self.since) > self.timeout * AGAIN {
            (self.since, self.first) = (now, gap);
        }
        let (taken, written) = (gap.matched - self.first.matched, gap.last - self.first.last);
        let is_in_vain = written >= taken && now.since(self.since) > self.timeout * TRIAL;
        if written * SHARE.1 <= taken * SHARE.0 || is_in_vain {
            return None;
        }
        match self.round {
            Round::Open { .. } => Some(now + self.timeout),
            Round::Applied { rests_until } => (now < rests_until).then_some(rests_until),
        }
    }
}
