//! How long a node takes: its disk, and its turns.

use stdx::{Duration, Instant, Now, Position};

/// How long records take to be durable: one at a time is followed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pulse {
    /// When the one that is followed was persisted.
    pub(super) sent: Option<Instant>,
    pub(super) last: Instant,
    /// Where the log ended with the last turn.
    pub(super) reached: Position,
    /// In this interval: how many returned, and how long they took together.
    count: u32,
    sum: Duration,
    /// How long they took in the last interval in which any did.
    mean: Duration,
    /// When the next turn is due at the latest.
    pub(super) due: Option<Instant>,
    /// In this interval: when it began, and the sum of the squares of the microseconds by which turns were late.
    since: Instant,
    stalls: u128,
}

impl Pulse {
    /// All that was persisted when it was sent is durable.
    pub(crate) fn returned(&mut self, now: Now) {
        let Some(sent) = self.sent.take() else { return };
        self.count += 1;
        self.sum += now.mono.since(sent);
    }

    /// How long it took in this interval, or when something was last written.
    pub(super) fn take(&mut self, now: Instant) -> Duration {
        let (count, sum) = (core::mem::take(&mut self.count), core::mem::take(&mut self.sum));
        self.mean = sum.checked_div(count).unwrap_or(self.mean);
        self.sent.map_or(self.mean, |sent| self.mean.max(now.since(sent))) + self.take_stalls(now)
    }

    /// A turn has come.
    pub(super) fn turned(&mut self, now: Instant) {
        self.stalls += self.due.take().map_or(0, |due| now.since(due).as_micros().pow(2));
    }

    /// The mean residual time: a stall is met in proportion to its length, and half of it is left then.
    fn take_stalls(&mut self, now: Instant) -> Duration {
        self.turned(now);
        let interval = now.since(core::mem::replace(&mut self.since, now)).as_micros();
        let mean = core::mem::take(&mut self.stalls).checked_div(2 * interval).unwrap_or(0);
        Duration::from_micros(u64::try_from(mean).expect("less than the interval"))
    }
}
