//! Which entries are recent: the last `snapshot-bytes` that the node has committed, in whichever groups.
//!
//! A follower is behind by some time, so it lacks most of the busiest groups. Each group may therefore keep much of
//! what is recent, while all together keep no more than the window. What is older is weighed against the group's state
//! alone (`compaction`).
//!
//! Invariant: the grains in the window weigh less than it and one grain. What a group has committed since its last
//! grain is recent too; of all groups together that is half a window and a command each, unless they become more.

use crate::catalog::CATALOG_GROUP;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::{BTreeSet, VecDeque};
use protocol::{Effects, Input};
use raft::{Entry, Kind};
use stdx::{Mutant, Now};

/// So many bytes of entries grow old at once, and one more entry: a core frees them in one step.
const GRAIN: u64 = 256 << 10;
/// So often in a window the log is told what has left memory. Each time may cost a sync.
const NOTES: u64 = 8;

/// Entries in a row of one group.
#[derive(Clone, Copy, Debug)]
struct Grain {
    group: GroupId,
    last: u64,
    bytes: u64,
}

/// What a node has committed lately.
#[derive(Clone, Debug, Default)]
pub(crate) struct Window {
    /// The oldest first, and their bytes.
    grains: VecDeque<Grain>,
    bytes: u64,
    /// Whose grains came or went since the last notes, and the bytes that came.
    stirred: BTreeSet<GroupId>,
    unnoted: u64,
}

impl Window {
    fn push(&mut self, grain: Grain) {
        self.bytes += grain.bytes;
        self.unnoted += grain.bytes;
        self.stirred.insert(grain.group);
        self.grains.push_back(grain);
    }

    /// The oldest grain, if `width` bytes are left without it.
    fn pop(&mut self, width: u64) -> Option<Grain> {
        let grain = self.grains.pop_front_if(|it| self.bytes - it.bytes >= width)?;
        self.bytes -= grain.bytes;
        self.stirred.insert(grain.group);
        Some(grain)
    }
}

impl Node {
    /// A group has committed `entries`: as many of the oldest are recent no more.
    pub(crate) fn slide_window(
        &mut self,
        now: Now,
        (id, entries): (GroupId, &[Entry]),
        out: &mut Effects<Node>,
    ) {
        let width = self.config.snapshot_bytes.max(1);
        let least = GRAIN.min(width / (2 * self.census.len() as u64));
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        // There is one catalog, and a witness keeps nothing that is committed.
        if id == CATALOG_GROUP || group.info.is_witness() {
            return;
        }
        for entry in entries {
            // The newest command never grows old: a backup knows the log by it.
            if group.loose > least && matches!(entry.kind, Kind::Command(_)) {
                let bytes = core::mem::take(&mut group.loose);
                self.window.push(Grain { group: id, last: entry.index - 1, bytes });
            }
            group.loose += entry.bytes() as u64;
        }
        while let Some(grain) = self.window.pop(width) {
            self.age(now, grain, out);
        }
        if self.window.unnoted > width / NOTES {
            self.window.unnoted = 0;
            self.thin_crowds(out);
            for id in core::mem::take(&mut self.window.stirred) {
                self.note_applied(id, out);
            }
        }
    }

    fn age(&mut self, now: Now, Grain { group, last, .. }: Grain, out: &mut Effects<Node>) {
        let Some(held) = self.groups.get(&group) else { return };
        if last >= held.machine.applied() {
            // Another round: its queue has these anyway, and a transfer or a backup goes on from what is applied.
            self.window.push(Grain { group, last, bytes: 0 });
        } else if last > held.raft.base().index && !self.config.planted.is(Mutant::NeverAge) {
            self.drive(now, group, Input::Request(raft::Request::Age { upto: last }), out);
            if last > self.groups[&group].raft.base().index {
                self.stop_waiting(now, group, out);
            }
        }
    }
}
