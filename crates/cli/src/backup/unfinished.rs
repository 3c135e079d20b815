//! `_UNFINISHED`: the last run into a folder did not succeed, so what it holds is older than its schedule says.
//!
//! Made before the run, since one that is killed says nothing; and empty, since the disk may be full.

use crate::{Failure, out};
use std::path::Path;

/// No keyspace can have this name.
const NAME: &str = "_UNFINISHED";

/// Does `run`. A folder that holds a backup is marked until a run has succeeded.
pub(super) fn during(dir: &Path, run: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
    let mark = dir.join(NAME);
    if super::parts(dir).is_ok() {
        let _ = std::fs::File::create(&mark); // The run says why the folder cannot be written.
    }
    run()?;
    match std::fs::remove_file(&mark) {
        Err(e) if mark.exists() => Err(format!("{}: {e}", mark.display())),
        _ => Ok(()),
    }
}

/// Who reads a folder need not have seen its last run end.
pub(crate) fn tell(dir: &Path) {
    if dir.join(NAME).exists() {
        out::line(format_args!(
            "WARNING: {}: the last run has failed, or is under way: what is there may be of an earlier one",
            dir.display()
        ));
    }
}
