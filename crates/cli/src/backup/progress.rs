//! A line a second, for whoever waits.

use crate::out;
use std::time::{Duration, Instant};

/// What is being done, and when that is said next.
pub(crate) struct Progress {
    what: String,
    next: Instant,
}

impl Progress {
    const EVERY: Duration = Duration::from_secs(1);

    pub(crate) fn new(what: String) -> Progress {
        Progress { what, next: Instant::now() + Progress::EVERY }
    }

    /// So much is done.
    pub(crate) fn saw(&mut self, bytes: u64) {
        if Instant::now() >= self.next {
            out::line(format_args!("{}: {bytes} bytes so far", self.what));
            self.next = Instant::now() + Progress::EVERY;
        }
    }
}
