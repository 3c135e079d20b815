//! Whether reads have lately waited for the disk. Their time tells, on any file system. They are counted and not
//! summed, since one that lost its core may take as long as a hundred that went to the disk.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

/// The kernel's cache answers sooner than this and a nanosecond a byte, and no flash does.
const CACHED: Duration = Duration::from_micros(30);
/// A slow read outweighs so many others.
const SLOW: u32 = 32;
const COLD: u32 = 8 * SLOW;
/// Outlasts the reads of a batch that was warmed, which are all fast.
const COLDEST: u32 = 1 << 15;
/// To wake a helper pays for so many microseconds of waiting.
const WORTH: usize = 500;

/// What reads have found.
#[derive(Debug, Default)]
pub(crate) struct Chill {
    /// Rises with slow reads, and falls with fast ones.
    degree: AtomicU32,
    /// Microseconds. Each slow read moves it a step, so it stays near their median (Ma et al., *Frugal Streaming*).
    wait: AtomicU32,
}

impl Chill {
    pub(crate) fn note(&self, bytes: usize, took: Duration) {
        let is_slow = took > CACHED + Duration::from_nanos(bytes as u64);
        let next = |it: u32| if is_slow { Some(COLDEST.min(it + SLOW)) } else { it.checked_sub(1) };
        let _ = self.degree.fetch_update(Relaxed, Relaxed, next);
        if is_slow {
            let wait = self.wait.load(Relaxed);
            let (step, is_longer) = (wait / 8 + 1, took.as_micros() > wait.into());
            self.wait
                .store(if is_longer { wait.saturating_add(step) } else { wait - step }, Relaxed);
        }
    }

    /// Lookups count as fast reads too: those that the engine answers from its own pages make none.
    pub(crate) fn fade(&self, lookups: usize) {
        let lookups = u32::try_from(lookups).unwrap_or(u32::MAX);
        let _ = self.degree.fetch_update(Relaxed, Relaxed, |it| Some(it.saturating_sub(lookups)));
    }

    /// Among how many threads so many lookups are worth dividing.
    pub(crate) fn depth(&self, lookups: usize) -> usize {
        lookups * (self.wait.load(Relaxed) as usize).min(WORTH) / WORTH
    }

    pub(crate) fn is_cold(&self) -> bool {
        self.degree.load(Relaxed) >= COLD
    }
}
