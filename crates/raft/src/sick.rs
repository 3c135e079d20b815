//! A leader whose disk takes no more: section 10.2.1 lets a leader commit what a majority of other disks holds
//! before its own does, so a disk that hangs would go unnoticed, while all that it should write piles up in memory
//! and every entry needs each of the disks that are left.
//!
//! Nothing here keeps such a replica from winning again: its pre-votes wait, as every promise does, for what it
//! has not yet written, and its own vote counts when it is durable.

use crate::Raft;
use crate::state::Leader;
use protocol::{Instant, Mutant, NodeSet};
use stdx::Duration;

/// So many of the longest election timeouts without a durable step, while entries wait, are too many: far above
/// what a slow disk takes for one sync.
const PATIENCE: u32 = 4;

/// A leader's own disk, as of its last heartbeat.
#[derive(Clone, Debug)]
pub(crate) struct Disk {
    /// How far it was.
    upto: u64,
    /// Since when it has owed the next step; and since when a majority without it has been further.
    owes: Instant,
    trails: Instant,
}

impl Disk {
    pub(crate) fn new(upto: u64, now: Instant) -> Disk {
        Disk { upto, owes: now, trails: now }
    }
}

impl Leader {
    /// Since when its own disk has owed it the same step, of a log that ends at `last`.
    pub(crate) fn owed_since(&self, last: u64) -> Option<Instant> {
        assert!(self.disk.upto <= self.own, "a disk goes back");
        (self.own < last && self.disk.upto == self.own).then_some(self.disk.owes)
    }
}

impl Raft {
    /// A disk that owes one step for so long hangs.
    pub(crate) fn disk_patience(&self) -> Duration {
        self.config.election.1 * PATIENCE
    }

    /// At the leader's deadline.
    pub(crate) fn watch_disk(&mut self, now: Instant) {
        let Some(leader) = self.leads() else { return };
        let ahead = leader.followers.iter().filter(|(_, it)| it.matched > leader.own);
        let ahead: NodeSet = ahead.map(|(id, _)| *id).collect();
        let (trails, last) = (self.reached(&ahead), self.log.last().index);
        let leader = self.leader_mut().expect("just seen");
        if leader.owed_since(last).is_none() {
            leader.disk = Disk::new(leader.own, now);
        } else if !trails {
            leader.disk.trails = now;
        }
    }

    /// Whether this leader should let another lead: its disk hangs, and all that time a majority of the voters, without
    /// it, has been ahead of that disk. Where all disks stall together, the last to come back is no worse for it.
    pub(crate) fn leads_without_disk(&self, now: Instant) -> bool {
        self.leads().is_some_and(|it| now.since(it.disk.trails) >= self.disk_patience())
            && !self.config.planted.is(Mutant::LeadWithoutDisk)
    }
}
