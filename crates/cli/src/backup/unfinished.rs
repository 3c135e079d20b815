//! `_UNFINISHED`: the last run into a folder did not succeed, so what it holds is older than its schedule says; or, of
//! a first run, not all there is, or not of one moment.
//!
//! Made before the run, since one that is killed says nothing; and empty, since the disk may be full.

use super::parts::{Part, readable};
use crate::whole::{UNFINISHED, make_folder, sync_folder};
use crate::{Failure, out};
use std::path::Path;

/// Does `run`. A folder that holds a backup is marked until a run has succeeded.
pub(super) fn during(dir: &Path, run: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
    let mark = dir.join(UNFINISHED);
    if !readable(dir).is_empty() {
        let _ = std::fs::File::create(&mark); // The run says why the folder cannot be written.
    }
    run()?;
    match std::fs::remove_file(&mark) {
        Err(e) if mark.exists() => Err(format!("{}: {e}", mark.display())),
        _ => Ok(()),
    }
}

/// Within [`during`]: makes a folder that is filled part by part, and marks it before the first is there.
pub(super) fn begin(dir: &Path) -> Result<(), Failure> {
    make_folder(dir)?;
    std::fs::File::create(dir.join(UNFINISHED)).map_err(|e| format!("{}: {e}", dir.display()))?;
    sync_folder(dir)
}

/// Who reads a folder, which has `all` these keyspaces, need not have seen its last run end.
pub(crate) fn tell(dir: &Path, all: &[Vec<Part>]) {
    let is_marked = |dir: &&Path| dir.join(UNFINISHED).exists();
    // A run with `--all` may have failed before it came to this keyspace.
    let own = dir.canonicalize().unwrap_or_default();
    let above = own.parent().filter(|_| all.iter().all(|parts| own.ends_with(parts[0].1.whose())));
    if let Some(dir) = [dir].into_iter().chain(above).find(is_marked) {
        out::line(format_args!(
            "WARNING: {}: the last run has failed, or is under way: what is there may be of an earlier one, or not all",
            dir.display()
        ));
    }
    let parted = all.iter().filter(|parts| parts.len() > 1).filter_map(|parts| parts[0].0.parent());
    for dir in parted.filter(is_marked).filter(|dir| !dir.join(super::moment::NAME).exists()) {
        out::line(format_args!(
            "WARNING: {}: its partitions are NOT OF ONE MOMENT: together they may be a state that never was",
            dir.display()
        ));
    }
}
