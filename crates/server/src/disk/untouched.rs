//! The folder of a stopped node, for one who must leave it as it is: it may be all that is left of a cluster.

use super::{FolderError, LOCK, SECTOR, files_in, is_alone, refused};
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use storage::{Disk, DiskError};

/// A [`Disk`] on which nothing is ever written: what recovery would tidy up stays. Sectors that the medium does not
/// give back read as zeros, so the log finds damage there and goes on.
#[derive(Debug)]
pub struct Untouched {
    folder: PathBuf,
    unreadable: BTreeSet<(String, u64)>,
    /// No node starts here meanwhile. A copy may have none.
    _lock: Option<File>,
    _own: File,
}

impl Untouched {
    /// Refused while a node runs there. It may be mounted read-only.
    pub fn open(folder: &Path) -> Result<Untouched, FolderError> {
        std::fs::read_dir(folder).map_err(|e| FolderError::Io(folder.into(), "read", e))?;
        let lock = File::open(folder.join(LOCK)).ok();
        lock.iter().try_for_each(File::try_lock_shared).map_err(|why| refused(folder, why))?;
        let own = File::open(folder).map_err(|e| FolderError::Io(folder.into(), "read", e))?;
        is_alone(folder, own.try_lock_shared())?;
        Ok(Untouched { folder: folder.into(), unreadable: BTreeSet::new(), _lock: lock, _own: own })
    }

    /// File and offset of each sector that was read as zeros, and the start of each file that has only a name. At the
    /// end of a log nothing else tells of them.
    pub fn unreadable(&self) -> impl Iterator<Item = &(String, u64)> {
        self.unreadable.iter()
    }
}

/// Fills `into` from `offset` by `read`; if the medium fails, sector by sector. Answers where those fail.
pub(super) fn read_around(
    read: impl Fn(&mut [u8], u64) -> io::Result<()>,
    offset: u64,
    into: &mut [u8],
) -> io::Result<Vec<u64>> {
    let mut bad = Vec::new();
    let is_bad = |read: io::Result<()>| match read {
        Err(e) if rustix::io::Errno::from_io_error(&e) == Some(rustix::io::Errno::IO) => Ok(true),
        other => other.map(|()| false),
    };
    if is_bad(read(into, offset))? {
        for (sector, at) in into.chunks_mut(SECTOR).zip((offset..).step_by(SECTOR)) {
            if is_bad(read(sector, at))? {
                sector.fill(0);
                bad.push(at);
            }
        }
    }
    Ok(bad)
}

impl Disk for Untouched {
    fn list(&mut self) -> Result<Vec<(String, u64)>, DiskError> {
        let file = self.folder.display().to_string();
        let pass_over = |name: &str| {
            self.unreadable.insert((name.into(), 0));
            false
        };
        files_in(&self.folder, pass_over).map_err(|e| DiskError {
            verb: "list",
            file,
            reason: e.to_string(),
        })
    }

    fn read_at(&mut self, file: &str, offset: u64, into: &mut [u8]) -> Result<(), DiskError> {
        File::open(self.folder.join(file))
            .and_then(|it| read_around(|into, at| it.read_exact_at(into, at), offset, into))
            .map(|bad| self.unreadable.extend(bad.into_iter().map(|at| (file.into(), at))))
            .map_err(|e| DiskError { verb: "read", file: file.into(), reason: e.to_string() })
    }

    fn write_at(&mut self, _: &str, _: u64, _: &[u8]) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync_folder(&mut self) -> Result<(), DiskError> {
        Ok(())
    }

    fn remove(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }
}
