//! The open files of a folder. A log has thirty segments a gigabyte, and a process may have a thousand descriptors:
//! so the file that was used longest ago is closed for the next.

use super::{LOCK, is_at};
use std::collections::BTreeMap;
use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

/// An open file.
#[derive(Debug)]
pub(super) struct Handle {
    /// Shared with its readers.
    pub(super) file: Arc<File>,
    direct: Direct,
    /// It must stay open.
    pub(super) is_unsynced: bool,
    used: u64,
}

/// The way past the page cache.
#[derive(Debug)]
enum Direct {
    Untried,
    Open(File),
    None,
}

impl Handle {
    /// Writes past the page cache if that can be done; false if nothing was written.
    pub(super) fn write_direct(
        &mut self,
        offset: u64,
        bytes: &[u8],
        path: impl FnOnce() -> io::Result<PathBuf>,
    ) -> io::Result<bool> {
        if let Direct::Untried = self.direct {
            let path = path()?;
            // Or one file would be written, and another synced.
            self.direct = if is_at(&self.file, &path) { open_direct(&path)? } else { Direct::None };
        }
        let Direct::Open(direct) = &self.direct else { return Ok(false) };
        match direct.write_all_at(bytes, offset) {
            // The device has larger sectors: written the other way, from now on.
            Err(e) if e.kind() == io::ErrorKind::InvalidInput => {
                self.direct = Direct::None;
                Ok(false)
            }
            written => written.map(|()| true),
        }
    }

    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()?;
        self.is_unsynced = false;
        Ok(())
    }

    fn is_lent(&self) -> bool {
        Arc::strong_count(&self.file) > 1
    }
}

fn open_direct(path: &Path) -> io::Result<Direct> {
    let flags = rustix::fs::OFlags::DIRECT.bits().cast_signed();
    match OpenOptions::new().write(true).custom_flags(flags).open(path) {
        Err(e) if e.kind() == io::ErrorKind::InvalidInput => Ok(Direct::None),
        opened => opened.map(Direct::Open),
    }
}

/// Which file it is, whatever its name. With its birth: the number of one that is removed goes to the next.
type Inode = (u64, u64, Option<SystemTime>);

fn inode(found: io::Result<Metadata>) -> Option<Inode> {
    found.ok().map(|it| (it.dev(), it.ino(), it.created().ok()))
}

#[derive(Debug)]
pub(super) struct Handles {
    open: BTreeMap<String, Handle>,
    /// If somebody has removed or replaced one of these, nothing else is taken for it.
    closed: BTreeMap<String, Option<Inode>>,
    most: usize,
    uses: u64,
}

impl Handles {
    pub(super) fn new(most: usize) -> Handles {
        Handles { open: BTreeMap::new(), closed: BTreeMap::new(), most, uses: 0 }
    }

    pub(super) fn open(&self, name: &str) -> Option<&File> {
        self.open.get(name).map(|it| &*it.file)
    }

    pub(super) fn has_closed(&self, name: &str) -> bool {
        self.closed.contains_key(name)
    }

    pub(super) fn has_opened(&self, name: &str) -> bool {
        self.open.contains_key(name) || self.has_closed(name)
    }

    /// Whether the file that was opened by this name, if any was, is no longer found by it.
    pub(super) fn is_displaced(&self, name: &str, path: &Path) -> bool {
        let closed = || self.closed.get(name).is_some_and(|it| *it != inode(path.metadata()));
        self.open(name).map_or_else(closed, |open| !is_at(open, path))
    }

    /// Whether one more may be kept open by a reader.
    pub(super) fn can_lend(&self) -> bool {
        self.open.values().filter(|it| it.is_lent()).count() < self.most / 2
    }

    /// The file, which is opened at `path` if it is not open.
    pub(super) fn get(
        &mut self,
        name: &str,
        create: bool,
        path: impl FnOnce() -> io::Result<PathBuf>,
    ) -> io::Result<&mut Handle> {
        assert!(!name.contains('/') && name != LOCK, "not a name of a flat file: {name}");
        if !self.open.contains_key(name) {
            while self.open.len() >= self.most && self.close_one() {}
            let path = path()?;
            if self.is_displaced(name, &path) {
                return Err(io::Error::new(io::ErrorKind::NotFound, "it was removed or replaced"));
            }
            let mut options = OpenOptions::new();
            let file =
                Arc::new(options.read(true).write(true).create(create).truncate(false).open(path)?);
            self.closed.remove(name);
            let handle = Handle { file, direct: Direct::Untried, is_unsynced: false, used: 0 };
            self.open.insert(name.to_owned(), handle);
        }
        self.uses += 1;
        let handle = self.open.get_mut(name).expect("it is open");
        handle.used = self.uses;
        Ok(handle)
    }

    /// False if all must stay open.
    fn close_one(&mut self) -> bool {
        let idle = self.open.iter().filter(|(_, it)| !it.is_unsynced && !it.is_lent());
        let Some((name, oldest)) = idle.min_by_key(|(_, it)| it.used) else { return false };
        let (name, was) = (name.clone(), inode(oldest.file.metadata()));
        self.open.remove(&name);
        self.closed.insert(name, was);
        true
    }

    /// The file is no more; its handle, if it was open.
    pub(super) fn remove(&mut self, name: &str) -> Option<Arc<File>> {
        self.closed.remove(name);
        self.open.remove(name).map(|it| it.file)
    }
}
