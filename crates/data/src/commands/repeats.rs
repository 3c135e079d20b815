//! Commands that may use one value many times. A short one could take all memory; and it would on every replica, and
//! again whenever the log is replayed. So they are refused beforehand. For their time see `crate::work`.

use crate::work::Work;
use std::collections::BTreeMap;
use wire::resp::Reply;

/// So many bytes are copied beside the longest value.
const COPIED: usize = 128 << 20;
/// What a copy costs beside its bytes.
const EACH: usize = 32;
/// So often a stream or an entry is named in one command.
const TIMES: usize = 8;

/// How many more bytes a command may go through.
pub(super) struct Room {
    left: usize,
    all: usize,
}

impl Room {
    pub(super) fn of(all: usize) -> Room {
        Room { left: all, all }
    }

    /// For copies, where a value has up to `max_value` bytes.
    pub(super) fn for_copies(max_value: usize) -> Room {
        Room::of(max_value.saturating_add(COPIED))
    }

    pub(super) fn take(
        &mut self,
        work: &Work,
        mut lengths: impl Iterator<Item = usize>,
    ) -> Result<(), Reply> {
        let left = lengths.try_fold(self.left, |left, len| left.checked_sub(len + EACH));
        let refused = || {
            work.withhold();
            Reply::err(format!("ERR it would go through more than {} bytes", self.all))
        };
        self.left = left.ok_or_else(refused)?;
        Ok(())
    }
}

/// Refuses names of `what` among which one is given again and again.
pub(super) fn seldom<T: Ord>(what: &str, mut names: impl Iterator<Item = T>) -> Result<(), Reply> {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    if names.any(|name| *counts.entry(name).and_modify(|count| *count += 1).or_insert(1) > TIMES) {
        return Err(Reply::err(format!("ERR {what} is named more than {TIMES} times")));
    }
    Ok(())
}
