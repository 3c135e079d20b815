//! File descriptors. Connections must not take them all: a log that cannot open its next file stops the node.

use rustix::process::{Resource, getrlimit, setrlimit};
use std::os::fd::AsRawFd;
use tokio::net::TcpStream;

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

/// Whether a client may stay.
pub(crate) fn can_spare(stream: &TcpStream) -> bool {
    leaves(stream, kept())
}

/// The same of HTTP, which may take an eighth of what is kept: a probe that fails has a healthy node killed.
pub(crate) fn can_spare_for_http(stream: &TcpStream) -> bool {
    let kept = kept();
    leaves(stream, kept - kept / 8)
}

/// How many files of tables may be open: half of what is kept.
pub(crate) fn for_tables() -> usize {
    kept() / 2
}

/// How many strangers may be greeting at the port for peers.
pub(crate) fn for_greeters() -> usize {
    (kept() / 8).clamp(4, 64)
}

/// Nothing is counted: the kernel gives out the lowest number that is free.
fn leaves(stream: &TcpStream, free: usize) -> bool {
    usize::try_from(stream.as_raw_fd()).is_ok_and(|number| number < all().saturating_sub(free))
}

fn kept() -> usize {
    all() / KEPT_PART
}

fn all() -> usize {
    let all = getrlimit(Resource::Nofile).current;
    all.and_then(|all| usize::try_from(all).ok()).unwrap_or(usize::MAX)
}
