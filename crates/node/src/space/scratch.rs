//! Files of the engine that only help a follower to catch up: the leader's spool, and the second table of who receives
//! a snapshot. To remove them takes no room, unlike anything that shortens the log.

use crate::message::GroupId;
use crate::state::Node;
use protocol::Effects;
use stdx::{Duration, Instant, Now};
use storage::Space;

/// So many times its state a table takes while it is received: chunks in the log, and pages that may be half empty.
const RECEIVED: u64 = 3;
/// That is an estimate: after so long a table is tried again though it seems too large.
const WARY: Duration = Duration::from_secs(300);

/// What tables that are received have done to this disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Cramp {
    /// Since when no chunk is taken for want of room, and no snapshot is about to make any.
    since: Option<Instant>,
    /// When a table was last removed for that, if lately.
    relieved: Option<Instant>,
}

impl Node {
    pub(super) fn drop_scratch(&mut self, now: Now, space: Space, out: &mut Effects<Node>) {
        if let Some(id) = self.dispensable_spool(space) {
            self.drop_spool(now, id, out);
        }
        let is_stuck =
            self.disks.of(self.identity.node) == super::Shortage::Writes && self.owed(None) == 0;
        let staged = |id: &GroupId| Some((self.groups[id].staging.as_ref()?.bytes, *id));
        let least = self.census.staging.iter().filter_map(staged).min().filter(|_| is_stuck);
        let (patience, cramp) = (2 * self.leaders_interval(), &mut self.disks.cramp);
        cramp.relieved.take_if(|at| now.mono.since(*at) > WARY);
        cramp.since = least.and(cramp.since.or(Some(now.mono)));
        if let Some((_, id)) = least
            && cramp.since.take_if(|at| now.mono.since(*at) > patience).is_some()
        {
            cramp.relieved = Some(now.mono);
            self.end_copy(now, id, out);
        }
    }

    /// The longest of those for the dead, if together they matter and writes would soon be refused. One for the living
    /// goes only when its leader is so short that it hands over: its transfer would begin again and again.
    fn dispensable_spool(&self, space: Space) -> Option<GroupId> {
        let spools = self.on_disk.iter().filter_map(|id| {
            let group = &self.groups[id];
            let bytes = group.spool.as_ref()?.bytes();
            self.spools_for_the_dead(group).then_some((bytes, *id))
        });
        let is_due = !self.is_ample(space)
            && spools.clone().map(|(bytes, _)| bytes).sum::<u64>() > space.reserve / 4
            && space.free < self.wanted(space) + space.reserve;
        is_due.then(|| spools.max())?.map(|(_, id)| id)
    }

    /// Whether to begin to receive a table would end as it has before: with a full disk, and more to clean.
    pub(crate) fn is_too_cramped(&self, id: GroupId) -> bool {
        let Some(space) = self.disks.own.filter(|_| self.disks.cramp.relieved.is_some()) else {
            return false;
        };
        let size = |id: &GroupId| {
            let told = self.catalog().partition(*id).and_then(|it| self.bytes_told(it));
            told.unwrap_or(self.groups[id].machine.bytes())
        };
        let all: u64 =
            self.census.staging.iter().filter(|it| **it != id).chain([&id]).map(size).sum();
        self.on_disk.contains(&id) && space.free < space.reserve / 2 + RECEIVED * all
    }
}
