//! In which order the commands of a batch run: side by side if they share no key, else as the client has sent them.
//!
//! A batch is taken in *stretches*, and a stretch in *waves*. A wave begins when the one before it is answered; a
//! command is in the first wave behind all earlier ones that have a key of it.
//!
//! Invariant: between two stretches all commands so far are answered and no other has begun. So a batch may end there.

use super::plan::{Plan, Task};
use alloc::collections::{BTreeMap, VecDeque};
use stdx::Digest;

/// So many waves has a stretch at most: each may take a sync.
const WAVES: usize = 4;

/// Commands that run side by side, each with its place in the batch.
pub(super) type Wave = Vec<(usize, Plan)>;

/// Commands in a row, while they are sorted into waves.
pub(super) struct Stretch {
    pub(super) waves: VecDeque<Wave>,
    /// By its hash, the first wave in which a key is free. Two keys with one hash only wait for each other.
    free: BTreeMap<u64, usize>,
    /// The first wave behind all commands that run alone.
    floor: usize,
    /// For so many more keys, and for so many that are read. The last command may have more.
    room: usize,
    readable: usize,
    /// All run alone.
    is_ordered: bool,
}

impl Stretch {
    pub(super) fn new((room, readable): (usize, usize), is_ordered: bool) -> Stretch {
        Stretch {
            waves: VecDeque::new(),
            free: BTreeMap::new(),
            floor: 0,
            room,
            readable,
            is_ordered,
        }
    }

    /// Adds the next command; false if the stretch ends before it.
    pub(super) fn takes(&mut self, place: usize, plan: Plan) -> bool {
        assert!(!plan.keys.is_empty(), "nobody would answer for it");
        let hashes = || plan.keys.iter().map(|key| Digest::of(key));
        let is_alone = self.is_ordered || matches!(plan.task, Task::Walk(_));
        let wave = match is_alone {
            true => self.waves.len(),
            false => {
                hashes().filter_map(|it| self.free.get(&it).copied()).fold(self.floor, usize::max)
            }
        };
        let reads = if plan.writes() { 0 } else { plan.keys.len() };
        if self.room == 0 || reads > 0 && self.readable == 0 || wave == WAVES {
            return false;
        }
        self.room = self.room.saturating_sub(plan.keys.len());
        self.readable = self.readable.saturating_sub(reads);
        if is_alone {
            self.floor = wave + 1;
        } else if self.room > 0 {
            self.free.extend(hashes().map(|it| (it, wave + 1)));
        }
        if wave == self.waves.len() {
            self.waves.push_back(Wave::new());
        }
        self.waves[wave].push((place, plan));
        true
    }
}
