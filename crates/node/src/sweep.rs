//! Freeing what was flushed, dropped or replaced, some at a time: in one step a few million keys would keep the node
//! from its heartbeats for longer than its followers wait.
//!
//! What was flushed does not count as used memory. It goes several times faster than a node takes writes.

use crate::group::{Group, PendingRead};
use crate::machine::Machine;
use crate::message::{GroupId, Replica};
use crate::staging::Staging;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeSet, VecDeque};
use data::{Db, Flushed};
use stdx::{Duration, Litter, Now, Numbered};

/// So many pieces are freed at a time for each state that waits: about a millisecond.
pub(crate) const PIECES: usize = 4096;
/// But for no more states than so many.
const MOST: usize = 8;
/// So much work of an entry may have made a piece: the next time one more is freed.
const WORK_A_PIECE: u64 = 512;
/// Between two times.
const PAUSE: Duration = Duration::from_micros(500);

/// What is to be freed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sweep {
    /// Oldest first.
    flushed: VecDeque<Flushed>,
    /// So many more pieces are freed the next time.
    owed: usize,
    litter: Litter,
    /// Whose tables on disk have more in memory than their share: they are tended again after each pause.
    pub(crate) shrinking: BTreeSet<GroupId>,
}

impl Sweep {
    /// Takes what FLUSHDB has left in a state.
    pub(crate) fn collect(&mut self, machine: &mut Machine) {
        self.add(machine.keys_mut().and_then(|keys| keys.db.take_flushed()));
    }

    /// An entry was applied. A script may write more keys than a turn frees.
    pub(crate) fn keep_up_with(&mut self, work: u64) {
        self.owed += (work / WORK_A_PIECE) as usize;
    }

    pub(crate) fn add(&mut self, flushed: Option<Flushed>) {
        self.flushed.extend(flushed);
    }

    /// Ends a state's view, and takes what only that has kept.
    pub(crate) fn thaw(&mut self, machine: &mut Machine) {
        machine.thaw();
        self.collect(machine);
    }

    /// Takes what else was given up.
    pub(crate) fn pick_up(&mut self, litter: Litter) {
        if !litter.is_empty() {
            self.litter.add(litter);
        }
    }

    /// Takes states that nobody needs.
    pub(crate) fn discard(&mut self, machines: impl IntoIterator<Item = Machine>) {
        self.flushed
            .extend(machines.into_iter().filter_map(Machine::into_db).flat_map(Db::dissolve));
    }

    /// Takes what has come of a snapshot that is not installed.
    pub(crate) fn unstage(&mut self, staging: Option<Box<Staging>>) {
        self.discard(staging.map(|staging| staging.loading.machine));
    }

    /// Takes every state of a replica that goes; answers which it was, and who waited to read it.
    pub(crate) fn dissolve(&mut self, mut group: Group) -> (Replica, Numbered<u64, PendingRead>) {
        self.unstage(group.staging);
        self.discard(group.compared.give_up().into_iter().chain([group.machine]));
        (group.info, group.reads)
    }

    pub(crate) fn is_done(&self) -> bool {
        self.flushed.is_empty() && self.litter.is_empty() && self.shrinking.is_empty()
    }
}

impl Node {
    pub(crate) fn is_swept(&self) -> bool {
        self.sweep.is_done() && self.gateway.tracked.stale.is_empty()
    }

    /// Frees some, unless it has just done so.
    pub(crate) fn sweep(&mut self, now: Now) {
        if self.timers.get(Timer::Sweep).is_some() {
            return;
        }
        let owed = core::mem::take(&mut self.sweep.owed);
        if self.is_swept() {
            return;
        }
        self.sweep.litter.nth(PIECES - 1);
        self.gateway.sweep_readers(PIECES);
        let waiting = &mut self.sweep.flushed;
        for _ in 0..PIECES * waiting.len().min(MOST) + owed {
            let Some(oldest) = waiting.front_mut() else { break };
            if !oldest.free_one() {
                waiting.pop_front();
            }
        }
        self.timers.set(Timer::Sweep, (!self.is_swept()).then_some(now.mono + PAUSE));
    }
}
