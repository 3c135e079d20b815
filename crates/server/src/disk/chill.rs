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

/// Rises with slow reads, and falls with fast ones.
#[derive(Debug, Default)]
pub(crate) struct Chill(AtomicU32);

impl Chill {
    pub(crate) fn note(&self, bytes: usize, took: Duration) {
        let is_slow = took > CACHED + Duration::from_nanos(bytes as u64);
        let next = |it: u32| if is_slow { Some(COLDEST.min(it + SLOW)) } else { it.checked_sub(1) };
        let _ = self.0.fetch_update(Relaxed, Relaxed, next);
    }

    /// Lookups count as fast reads too: those that the engine answers from its own pages make none.
    pub(crate) fn fade(&self, lookups: usize) {
        let lookups = u32::try_from(lookups).unwrap_or(u32::MAX);
        let _ = self.0.fetch_update(Relaxed, Relaxed, |it| Some(it.saturating_sub(lookups)));
    }

    pub(crate) fn is_cold(&self) -> bool {
        self.0.load(Relaxed) >= COLD
    }
}
