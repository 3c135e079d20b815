//! Moves reach the catalog in waves (docs/decisions/2027-01-10-waves.md).
//!
//! Whatever a round changes in the catalog, each node then looks at all partitions, and one whose replicas have other
//! members writes down all that it holds. A node that leaves takes two changes for each of its replicas: one by one,
//! thousands of them would keep all nodes busy with nothing else. So what the catalog's leader plans and what groups
//! report waits for company, the longer the more partitions there are. Any other change takes it along at once.

use crate::catalog::{CATALOG_GROUP, Change};
use crate::message::GroupId;
use crate::proposal::Operation;
use crate::quorum::is_leaderless;
use crate::state::{Node, Timer};
use stdx::{Duration, Now};

/// Between two waves, for each partition: some fifteen times what a look at it takes. For all that there can be, that
/// is less than the time after which a request is sent again.
const EACH: Duration = Duration::from_micros(32);

impl Node {
    /// Whether it begins or ends a move under Raft. Others are not held: requests to registers wait for their end.
    pub(super) fn is_for_wave(&self, operation: &Operation) -> bool {
        let Operation::Catalog(change) = operation else { return false };
        let (Change::MoveAsPlanned { name, .. } | Change::Moved { name, .. }) = &**change else {
            return false;
        };
        self.catalog().named(name).is_some_and(|(it, _)| !is_leaderless(it.contract.replication))
    }

    /// Whether a round that is due waits for the next wave.
    pub(super) fn awaits_wave(&mut self, now: Now, id: GroupId) -> bool {
        let waits = now.mono < self.gathered.next_wave && !self.gathered.waiting[&id].is_urgent;
        if waits {
            self.timers.no_later(Timer::Rounds, self.gathered.next_wave);
        }
        waits
    }

    /// A round has begun.
    pub(super) fn note_wave(&mut self, now: Now, id: GroupId) {
        if id == CATALOG_GROUP {
            self.gathered.next_wave = now.mono + EACH * self.catalog().count();
        }
    }
}
