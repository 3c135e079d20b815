//! What a node may keep in memory, where its control group has a limit. The kernel does not refuse what is too much:
//! it kills the process, or drops the pages of its code until it stands still. And all replicas get there together.
//!
//! No library: `sysinfo` looks at the root of the hierarchy alone, and so misses the limit of a systemd unit.

use crate::nodes::{self, SNAPSHOT_BYTES};
use std::path::Path;

/// Tables get this part of a limit. They take a third more than is counted, entries a quarter of them, and a snapshot
/// keeps what is overwritten meanwhile: up to all once more.
const TABLES_PART: u64 = 3;
/// `snapshot-bytes` is this part at most: several bounds for entries are multiples of it.
const LOG_PART: u64 = 16;
/// The least that `memory` may be.
pub(crate) const LEAST_MEMORY: u64 = 16 << 20;
const MIB: u64 = 1 << 20;
/// Version 1 says "none" by a number near 2 to the 63.
const NONE: u64 = 1 << 62;

/// In bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Budget {
    /// The ceiling for tables; 0 if there is none.
    pub(crate) memory: u64,
    /// Of that, what tables on disk may cache.
    pub(crate) cache: u64,
    pub(crate) snapshot_bytes: u64,
    /// So much is touched at the start.
    pub(crate) touched: u64,
}

impl Budget {
    /// What the configuration says goes before what follows from the `limit`.
    pub(crate) fn new(
        memory: Option<u64>,
        snapshot_bytes: Option<u64>,
        limit: Option<u64>,
    ) -> Budget {
        let part = |part| limit.map(|limit| limit / part / MIB * MIB);
        let usual = part(LOG_PART).map_or(SNAPSHOT_BYTES, |it| it.clamp(MIB, SNAPSHOT_BYTES));
        let snapshot_bytes = snapshot_bytes.unwrap_or(usual);
        let ceiling = memory.or(part(TABLES_PART).map(|it| it.max(LEAST_MEMORY))).unwrap_or(0);
        Budget {
            memory: ceiling,
            // A limit enlarges nothing.
            cache: nodes::tables(ceiling).cache.min(nodes::tables(memory.unwrap_or(0)).cache),
            snapshot_bytes,
            // No more than usual, however long a log the configuration allows: it may never be needed.
            touched: snapshot_bytes.min(usual),
        }
    }

    /// Whether it is likely to outgrow `limit`.
    pub(crate) fn is_risky(&self, limit: u64) -> bool {
        self.memory == 0 || self.memory + self.snapshot_bytes > limit / 3 * 2
    }
}

/// The bytes that this process's control group and those above it may have; none where nothing says so.
pub(crate) fn limit() -> Option<u64> {
    let own = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    limit_among(&own, Path::new("/sys/fs/cgroup"))
}

/// `own` has a line `number:controllers:path` for each hierarchy; version 2 names no controllers. A container may have
/// its own group mounted as the `root`, where the path leads nowhere: the way up ends there all the same.
fn limit_among(own: &str, root: &Path) -> Option<u64> {
    let of_line = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let (root, files): (_, &[&str]) = match controllers {
            "" => (root.to_owned(), &["memory.max", "memory.high"]),
            "memory" => (root.join("memory"), &["memory.limit_in_bytes"]),
            _ => return None,
        };
        let groups = Path::new(path.trim_start_matches('/')).ancestors().map(|it| root.join(it));
        let paths = groups.flat_map(|group| files.iter().map(move |file| group.join(file)));
        paths.filter_map(|it| std::fs::read_to_string(it).ok()?.trim().parse::<u64>().ok()).min()
    };
    own.lines().filter_map(of_line).min().filter(|bytes| *bytes < NONE)
}

#[cfg(test)]
mod tests;
