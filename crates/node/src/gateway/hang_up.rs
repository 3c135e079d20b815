//! Errors that close the connection instead.
//!
//! A lone Redis that is away says nothing, so what is written for one dials again after a closed connection and gives
//! up after an error that it does not know. A closed connection is never untrue: its command may or may not have been
//! done.

use super::{Conn, Muted};

/// What a client that waits for an element hears of a node that stops.
pub(super) const STOPPING: &str = "UNBLOCKED this node is stopping: nothing was taken; ask another";
/// More than `UNKNOWN` and `TRYAGAIN`, which scripts use for errors of their own: such a one would be sent again, and
/// again. One that begins like these is taken for ours.
const UNAVAILABLE: [&str; 4] =
    ["CLUSTERDOWN ", "UNKNOWN outcome", "TRYAGAIN keys", "TRYAGAIN the keyspace"];

/// When a client is hung up on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum HangUp {
    /// Each error is said.
    #[default]
    Never,
    /// If it waits for an element at a node that stops.
    Stopping,
    /// Also in place of `CLUSTERDOWN`, `UNKNOWN outcome`, and `TRYAGAIN` for a keyspace that changes.
    Unavailable,
}

impl Conn {
    /// This error is next. If it closes the connection, no later reply is said either: it would pass for this one.
    #[cold]
    pub(super) fn may_hang_up(&mut self, error: &str) {
        // Operators and the gateway for etcd know these errors, and have no other way to hear why.
        let knows =
            ["atoll", "etcd", "keyspace", "node"].iter().any(|it| self.last.starts_with(it));
        let from = match error {
            STOPPING => HangUp::Stopping,
            _ if !knows && UNAVAILABLE.iter().any(|it| error.starts_with(it)) => {
                HangUp::Unavailable
            }
            _ => return,
        };
        if self.hang_up >= from {
            (self.muted, self.closing) = (Muted::Yes, true);
        }
    }
}
