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
    /// What the machine has said of the node's work at the last turn.
    worked: Option<Duration>,
    /// In this interval: when it began, by how much turns were late, and by how much without working.
    since: Instant,
    late: Stalls,
    stood: Stalls,
}

impl Pulse {
    /// All that was persisted when it was sent is durable.
    pub(crate) fn returned(&mut self, now: Now) {
        let Some(sent) = self.sent.take() else { return };
        self.count += 1;
        self.sum += now.mono.since(sent);
    }

    /// How long it took in this interval, or when something was last written; and how much of that it stood still.
    pub(super) fn take(&mut self, now: Instant, worked: Option<Duration>) -> (Duration, Duration) {
        let (count, sum) = (core::mem::take(&mut self.count), core::mem::take(&mut self.sum));
        self.mean = sum.checked_div(count).unwrap_or(self.mean);
        let durable = self.sent.map_or(self.mean, |sent| self.mean.max(now.since(sent)));
        self.turned(now, worked);
        let interval = now.since(core::mem::replace(&mut self.since, now));
        (durable + self.late.take(interval), self.stood.take(interval))
    }

    /// A turn has come, and the node has `worked` so long in all. Answers by how much it is late for another reason
    /// than that: by nothing, if the machine does not tell.
    pub(super) fn turned(&mut self, now: Instant, worked: Option<Duration>) -> Duration {
        let late = self.due.take().map_or(Duration::ZERO, |due| now.since(due));
        let before = core::mem::replace(&mut self.worked, worked);
        let work = worked.zip(before).map_or(late, |(all, before)| all.saturating_sub(before));
        let stood = late.saturating_sub(work);
        self.late.add(late);
        self.stood.add(stood);
        stood
    }
}

/// The sum of the squares of their microseconds.
#[derive(Clone, Debug, Default)]
struct Stalls(u128);

impl Stalls {
    fn add(&mut self, stall: Duration) {
        self.0 += stall.as_micros().pow(2);
    }

    /// The mean residual time: a stall is met in proportion to its length, and half of it is left then.
    fn take(&mut self, interval: Duration) -> Duration {
        let mean = core::mem::take(&mut self.0).checked_div(2 * interval.as_micros()).unwrap_or(0);
        Duration::from_micros(u64::try_from(mean).expect("less than the interval"))
    }
}
