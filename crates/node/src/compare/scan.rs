//! Whether each sum is that of the entries themselves: some groups in each period, a slice of each at a time.
//!
//! Invariants: no step scans more than a slice of each; over time no group has more than [`SLICES`] in a turn.

use crate::message::GroupId;
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{Duration, Now};

/// In bytes, as [`data::Db::check_sum`] counts them: about a thousand small keys.
const SLICE: usize = 1 << 20;
/// So many in a group's turn. In each period it is that of so many groups.
const SLICES: u64 = 16;
const GROUPS: usize = 8;
/// Between two.
const PAUSE: Duration = Duration::from_millis(10);

/// How far it is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scan {
    /// Those whose turn it is, and the first after them.
    pub(crate) groups: Vec<GroupId>,
    next: GroupId,
    /// How many each of them has had in this turn.
    slices: u64,
    /// A collection is read to its end: its group pays for that by leaving out so many turns.
    debts: BTreeMap<GroupId, u64>,
}

impl Node {
    /// A period begins.
    pub(super) fn begin_scan(&mut self, now: Now, out: &mut Effects<Node>) {
        let Scan { groups, next, slices, debts } = &mut self.census.scan;
        if !groups.is_empty() {
            return;
        }
        *groups = self.groups.around(*next).map(|(id, _)| *id).take(GROUPS).collect();
        (*next, *slices) = (groups.last().map_or(0, |last| last + 1), 0);
        debts.retain(|id, turns| *turns > 0 && self.groups.get(id).is_some());
        groups.retain(|id| {
            if let Some(keys) = self.groups.get_mut(id).and_then(|it| it.machine.keys_mut()) {
                keys.db.weigh_patched();
                self.sweep.add(keys.db.take_remains()); // Else only writes would free them.
            }
            debts.get_mut(id).map(|turns| *turns -= 1).is_none()
        });
        self.scan_on(now, out);
    }

    pub(crate) fn scan_on(&mut self, now: Now, out: &mut Effects<Node>) {
        self.census.scan.slices += 1;
        let mut groups = core::mem::take(&mut self.census.scan.groups);
        let debt = self.census.scan.slices.div_ceil(SLICES) - 1;
        self.census.scan.debts.extend(groups.iter().filter(|_| debt > 0).map(|id| (*id, debt)));
        groups.retain(|id| self.scan_slice(*id, out));
        self.timers.set(Timer::Scan, (!groups.is_empty()).then_some(now.mono + PAUSE));
        self.census.scan.groups = groups;
    }

    /// Whether the group's turn goes on.
    fn scan_slice(&mut self, id: GroupId, out: &mut Effects<Node>) -> bool {
        let Some(group) = self.groups.get_mut(&id) else { return false };
        let Some(keys) = group.machine.keys_mut() else { return false };
        let is_over = self.census.scan.slices > SLICES;
        let verdict = if is_over { keys.db.finish_audit(SLICE) } else { keys.db.check_sum(SLICE) };
        let Some(is_right) = verdict else {
            return self.census.scan.slices < SLICES || keys.db.is_audited();
        };
        if !is_right {
            self.revised(id, out);
        }
        false
    }
}
