//! A node that only follows applies at leisure: in short slices, between which the machine lets whoever else wants its
//! processor go first (docs/decisions/2026-12-26-leisure.md). No commit waits for its state, but where cores are
//! shared, a leader or a client would wait behind a follower that applies a whole batch.
//!
//! It ends when somebody asks the node for anything, and when much is left to apply: a new leader must catch up first.

use crate::api::Request;
use crate::catalog::CATALOG_GROUP;
use crate::message::{Content, GroupId};
use crate::state::Node;
use protocol::Input;
use raft::Entry;
use stdx::{Duration, Instant, Now};

/// An entry takes about as long to apply as so many of its bytes.
const ENTRY: usize = 1 << 10;
/// With more than so many bytes left, some 10 ms, there is no leisure.
const BEHIND: usize = 4 << 20;
/// Nor for so long after the node was asked.
const ASKED: Duration = Duration::from_millis(100);

/// How many more bytes one step applies, and how many it counts for an entry itself.
#[derive(Clone, Copy, Debug)]
pub(super) struct Allowance {
    bytes: usize,
    each: usize,
}

impl Allowance {
    /// A node that has much to catch up with must still send heartbeats. A round of thousands of small writes fits: a
    /// leader that hands over has no other step to answer them in.
    pub(super) const STEP: Allowance = Allowance { bytes: 256 << 10, each: 0 };
    /// At leisure: some 80 us.
    pub(super) const SLICE: Allowance = Allowance { bytes: 32 << 10, each: ENTRY };

    pub(super) fn spend(&mut self, entry: &Entry) {
        self.bytes = self.bytes.saturating_sub(self.each + entry.bytes());
    }

    /// A short entry may have been much work. A step's allowance is as much as ends a pipeline.
    pub(super) fn spend_work(&mut self, work: u64) {
        self.bytes = self.bytes.saturating_sub((work >> 8) as usize);
    }

    pub(super) fn is_spent(self) -> bool {
        self.bytes == 0
    }
}

/// Whether a node has time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leisure {
    from: Instant,
    is_stopping: bool,
    /// Whether what was put off last was put off at leisure.
    pub(super) gives_way: bool,
}

impl Leisure {
    /// Ends it if a client wants something, be it through another node, and for good if the node is to stop.
    pub(crate) fn note(&mut self, now: Now, input: &Input<Node>) {
        use Content::{Quorum, Read, Register, Write};
        self.is_stopping |= matches!(input, Input::Request(Request::Resign));
        let is_asked = match input {
            Input::Message { message, .. } => matches!(
                message.content,
                Write { .. } | Read { .. } | Quorum { .. } | Register { .. }
            ),
            Input::Request(request) => matches!(request, Request::Commands { .. }),
            Input::Deadline => false,
        };
        if is_asked {
            (self.from, self.gives_way) = (now.mono + ASKED, false);
        }
    }
}

impl Node {
    /// Whether nobody waits for what this node does in its next turn, as far as it has seen.
    pub fn gives_way(&self) -> bool {
        self.leisure.gives_way
    }

    /// Whether the committed entries of a group may take their time.
    pub(super) fn has_leisure(&self, now: Now, id: GroupId) -> bool {
        let Some(group) = self.groups.get(&id) else { return false };
        self.leisure.from <= now.mono
            && !self.leisure.is_stopping
            && !group.raft.is_leading()
            && group.queue.bytes() + ENTRY * group.queue.len() <= BEHIND
            && id != CATALOG_GROUP // Every node routes by it.
            && !self.on_disk.contains(&id) // A long queue would be taken for a slow engine.
            && !self.is_tracked(id) // Clients wait to hear what has changed.
    }
}
