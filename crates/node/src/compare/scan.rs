//! Whether each sum is that of the entries themselves: some groups in each period, a slice of each at a time.
//!
//! Invariants: no step looks at more than a slice of each; over time no period has more than [`SLICES`] such steps.

use crate::api::Event;
use crate::message::GroupId;
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{Duration, Mutant, Now};

/// In bytes, as [`data::Db::check_sum`] counts them: about a thousand small keys.
const SLICE: usize = 1 << 20;
/// So many in a period, of each of so many groups.
const SLICES: i64 = 16;
const GROUPS: usize = 8;
/// Between two.
const PAUSE: Duration = Duration::from_millis(10);

/// How far it is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scan {
    /// Those whose turn it is, and the first after them.
    pub(crate) groups: Vec<GroupId>,
    next: GroupId,
    /// Slices left. A collection is read to its end, and later periods pay for that.
    credit: i64,
}

impl Node {
    /// A period begins.
    pub(super) fn begin_scan(&mut self, now: Now, out: &mut Effects<Node>) {
        let scan = &mut self.census.scan;
        scan.credit = SLICES.min(scan.credit + SLICES);
        if scan.credit > 0 && scan.groups.is_empty() {
            scan.groups = self.groups.around(scan.next).map(|(id, _)| *id).take(GROUPS).collect();
            scan.next = scan.groups.last().map_or(0, |last| last + 1);
            for id in &scan.groups {
                let keys = self.groups.get_mut(id).and_then(|it| it.machine.keys_mut());
                keys.into_iter().for_each(|it| it.db.weigh_patched());
            }
            self.scan_on(now, out);
        }
    }

    pub(crate) fn scan_on(&mut self, now: Now, out: &mut Effects<Node>) {
        self.census.scan.credit -= 1;
        let mut groups = core::mem::take(&mut self.census.scan.groups);
        groups.retain(|id| self.scan_slice(*id, out));
        self.timers.set(Timer::Scan, (!groups.is_empty()).then_some(now.mono + PAUSE));
        self.census.scan.groups = groups;
    }

    /// Whether the group's turn goes on.
    fn scan_slice(&mut self, id: GroupId, out: &mut Effects<Node>) -> bool {
        let Some(group) = self.groups.get_mut(&id) else { return false };
        let Some(keys) = group.machine.keys_mut() else { return false };
        let Some(is_right) = keys.db.check_sum(SLICE) else {
            return self.census.scan.credit > 0 || keys.db.is_audited();
        };
        if !is_right {
            Node::event(out, Event::SumWrong { keyspace: group.info.keyspace.name.clone() });
            group.compared.is_revised = !self.config.planted.is(Mutant::KeepNewSum);
            self.census.unsettled.insert(id);
        }
        false
    }
}
