//! File descriptors. Connections must not take them all: a log that cannot open its next file stops the node.

use rustix::process::{Resource, getrlimit, setrlimit};
use std::os::fd::AsRawFd;

/// This part of them is kept for files and for links between nodes.
const KEPT_PART: usize = 4;

/// Raises the limit to what the machine allows: the usual soft limit of 1024 is for programs that use `select`.
pub(crate) fn raise_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// Whether a connection, or a file that waits to be freed, may stay. Nothing is counted: the kernel gives out the
/// lowest number that is free.
pub(crate) fn can_spare(stream: &impl AsRawFd) -> bool {
    let all = all();
    usize::try_from(stream.as_raw_fd()).is_ok_and(|number| number < all - all / KEPT_PART)
}

/// How many files of tables may be open: half of what is kept.
pub(crate) fn for_tables() -> usize {
    all() / KEPT_PART / 2
}

/// How many files of the log may be open, with two descriptors each.
pub(crate) fn for_log() -> usize {
    (all() / KEPT_PART / 32).max(4)
}

/// How many of what is kept go to strangers who greet at the port for peers; and as many to HTTP, since a probe that
/// fails has a healthy node killed.
pub(crate) fn for_strangers() -> usize {
    (all() / KEPT_PART / 8).clamp(4, 64)
}

fn all() -> usize {
    let all = getrlimit(Resource::Nofile).current;
    all.and_then(|all| usize::try_from(all).ok()).unwrap_or(usize::MAX)
}
