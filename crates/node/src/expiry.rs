//! Keys that expire: time moves in a group by entries only, so a leader commits it when a key is due.

use crate::machine::EXPIRE_PER_ENTRY;
use crate::message::GroupId;
use crate::proposal::{Body, Operation, Outcome};
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{Duration, Now};

/// An overdue key waits at least this long for the next tick, so that a burst of them shares one.
const EXPIRY_PAUSE: Duration = Duration::from_millis(100);
/// As does one whose client has waited long enough for an element, and keys that entries so far have left over.
const TIMEOUT_PAUSE: Duration = Duration::from_millis(5);
/// An entry removes a few keys and may bring a thousand, so up to so many ticks go together.
const TICKS: usize = 256;
/// And so many of all groups that are led here, two of each at least: their commits come in one turn.
const TICKS_OF_ALL: usize = 2 * TICKS;
/// Where each waits for its keys to be loaded, and requests behind them all.
const TICKS_ON_DISK: usize = 8;
/// And up to so many more for the keys that have come since the last: else writers would outrun them.
const TICKS_TO_KEEP_UP: usize = 512;

impl Node {
    /// Commits the time, unless a tick is on its way. If this replica no longer leads, the reads that wait
    /// for it are refused, since they were confirmed by a leader who cannot act any more.
    pub(crate) fn tick(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        if self.groups[&id].tick.is_some() {
            return;
        }
        let keys = self.groups[&id].machine.keys();
        let most = if self.on_disk.contains(&id) { TICKS_ON_DISK } else { TICKS };
        let most = (TICKS_OF_ALL / self.census.overdue.len().max(1)).clamp(2, most);
        let expiring = keys.map_or(0, |it| it.db.expiring());
        let come = self.groups[&id].expiring.map_or(0, |left| expiring.saturating_sub(left));
        let most = most + (come / EXPIRE_PER_ENTRY).min(TICKS_TO_KEEP_UP);
        let time = self.groups[&id].machine.time().millis();
        let left_over = keys.map_or(0, |it| it.db.due_upto(time, most * EXPIRE_PER_ENTRY));
        let ticks = left_over.div_ceil(EXPIRE_PER_ENTRY).max(1);
        let body = Body { session: None, epoch: 0, operation: Operation::Tick };
        let proposed = self.propose(now, id, vec![body; ticks], out);
        let group = self.groups.get_mut(&id).expect("just seen");
        group.expiring = (left_over > 0).then(|| expiring - left_over);
        match proposed {
            Ok(_) => group.tick = Some(group.raft.last_index()),
            Err(leader) => {
                for read in core::mem::take(&mut group.reads).values() {
                    self.answer_read(now, id, read.asker, Outcome::NotLeader(leader), out);
                }
            }
        }
    }

    /// Sets the timer for the next key, or client's patience, that falls due in a group led here.
    pub(crate) fn watch_expiry(&mut self, now: Now, id: GroupId) {
        let group = &self.groups[&id];
        let expiry = group.machine.next_expiry();
        let is_left_over = expiry.is_some_and(|at| at <= group.machine.time().millis());
        let dues = [
            (expiry, if is_left_over { TIMEOUT_PAUSE } else { EXPIRY_PAUSE }),
            (group.machine.next_timeout(), TIMEOUT_PAUSE),
        ];
        let dues = dues.into_iter().filter(|_| group.raft.is_leading());
        let waits = dues.filter_map(|(due, pause)| {
            let (due, wall) = (due?, self.clocks.for_log(now, group.machine.time()));
            let due = if is_left_over { 0 } else { due };
            let wait = Duration::from_millis(due.saturating_sub(wall.millis()));
            // Another's time may be left at any moment.
            let wait = if wall == now.wall { wait } else { wait.min(self.leaders_interval()) };
            Some(now.mono + wait.max(pause))
        });
        let deadline = waits.min();
        if is_left_over && group.raft.is_leading() {
            self.census.overdue.insert(id);
        } else if self.census.overdue.remove(&id) || group.expiring.is_some() {
            self.groups.get_mut(&id).expect("just seen").expiring = None;
        }
        // An earlier deadline that still stands is kept: it only costs a look.
        match (self.timers.get(Timer::Expiry(id)), deadline) {
            (Some(before), Some(after)) if before <= after => {}
            _ => self.timers.set(Timer::Expiry(id), deadline),
        }
    }

    /// A key may be due in a group led here.
    pub(crate) fn expiry_passed(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get(&id) else { return };
        let dues = [group.machine.next_expiry(), group.machine.next_timeout()];
        let wall = self.clocks.for_log(now, group.machine.time()).max(group.machine.time());
        let due = dues.iter().flatten().any(|at| *at <= wall.millis());
        if due && group.raft.is_leading() {
            self.tick(now, id, out);
        }
        self.watch_expiry(now, id);
    }
}
