//! The index of expiries. It is in memory wherever the entries are, and has a copy of each key.

use alloc::collections::BTreeSet;
use core::ops::Deref;
use stdx::Bytes;

/// Bytes of a key's place, beside its own (docs/performance.md, "Memory of a key").
const PLACE: usize = 58;

/// Keys by the millisecond at which they are due.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expiries {
    keys: BTreeSet<(u64, Bytes)>,
    bytes: usize,
}

impl Deref for Expiries {
    type Target = BTreeSet<(u64, Bytes)>;

    fn deref(&self) -> &Self::Target {
        &self.keys
    }
}

impl Expiries {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn insert(&mut self, at: u64, key: Bytes) {
        let bytes = PLACE + key.len();
        self.bytes += if self.keys.insert((at, key)) { bytes } else { 0 };
    }

    pub(super) fn remove(&mut self, at: u64, key: &[u8]) {
        assert!(self.keys.remove(&(at, Bytes::from(key))), "an expiry was missing in the index");
        self.bytes -= PLACE + key.len();
    }

    pub(super) fn pop_due(&mut self, now_ms: u64) -> Option<Bytes> {
        self.keys.first().filter(|(at, _)| *at <= now_ms)?;
        let (_, key) = self.keys.pop_first()?;
        self.bytes -= PLACE + key.len();
        Some(key)
    }

    /// Counts again: deep, for tests.
    pub(super) fn check(&self) {
        let bytes: usize = self.keys.iter().map(|(_, key)| PLACE + key.len()).sum();
        assert_eq!(bytes, self.bytes, "the index of expiries was weighed wrong");
    }
}
