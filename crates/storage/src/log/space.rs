//! How much room a log has, and how much of it may be held by segments that are only kept ready.

use super::{Log, LogError};
use crate::Disk;
use stdx::Position;

/// A reading of a log and its disk. All sizes are bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// What the log could still write: what is free on the disk, and the segments that are ready.
    pub free: u64,
    /// How much of that is to stay free.
    pub reserve: u64,
    /// What the segments in use hold.
    pub live: u64,
    /// A release up to here frees the oldest segment; none if that is the only one.
    pub oldest_end: Option<Position>,
}

impl<D: Disk> Log<D> {
    /// The disk has `free` bytes. Until this is called again, ready segments leave twice the `reserve` to other files,
    /// but for one; those that are too many are removed. After an error the node stops.
    pub fn ration(&mut self, free: u64, reserve: u64) -> Result<Space, LogError> {
        if self.failed {
            return Err(LogError::Stopped);
        }
        let free = free.saturating_add(self.slots.spare_bytes());
        let result = self.slots.limit(&mut self.disk, free.saturating_sub(2 * reserve));
        self.failed = result.is_err();
        let oldest_end = (self.segments() > 1).then(|| self.segment_end());
        result.map(|()| Space { free, reserve, live: self.live_bytes(), oldest_end })
    }
}
