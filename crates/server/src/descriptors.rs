//! File descriptors. Connections must not take them all: a log that cannot open its next file stops the node.

use rustix::process::{Resource, getrlimit, setrlimit};
use std::os::fd::AsRawFd;
use tokio::net::TcpStream;

/// This part of them is kept for files and for links between nodes.
const KEPT_PART: u64 = 4;

/// Raises the limit to what the machine allows: the usual soft limit of 1024 is for programs that use `select`.
pub(crate) fn raise_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// Whether a connection may stay. Nothing is counted: the kernel gives out the lowest number that is free.
pub(crate) fn can_spare(stream: &TcpStream) -> bool {
    let number = u64::from(stream.as_raw_fd().cast_unsigned());
    getrlimit(Resource::Nofile).current.is_none_or(|all| number < all - all / KEPT_PART)
}

/// How many files of tables may be open: half of what is kept.
pub(crate) fn for_tables() -> usize {
    let all = getrlimit(Resource::Nofile).current;
    all.and_then(|all| usize::try_from(all / KEPT_PART / 2).ok()).unwrap_or(usize::MAX)
}
