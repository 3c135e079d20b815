//! The real disk: flat files in one folder, owned by one process.

mod chill;
mod handles;
mod trash;
mod untouched;

pub(crate) use chill::Chill;
pub use untouched::Untouched;

use handles::{Handle, Handles};
use rustix::fs::{Advice, fadvise};
use std::fmt;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use storage::{Disk, DiskError, ReadAt};
pub(crate) use trash::BACKLOG;
use trash::Trash;

/// Held for as long as the folder is open; its content is the pid of the owner, for the error message.
const LOCK: &str = "lock";

/// What the kernel asks of a direct write: its place in the file, its length and its place in memory are whole sectors.
const SECTOR: usize = 512;
/// Memory at such an address is at the begin of a sector of any device.
const PAGE: usize = 4096;

/// A folder on a file system, behind [`storage::Disk`]. Handles stay open, unless it is told to spare them.
#[derive(Debug)]
pub struct FileDisk {
    folder: PathBuf,
    /// The folder itself, whatever has its name now.
    own: File,
    handles: Handles,
    /// What its [readers](Disk::reader) have found.
    pub(crate) chill: Arc<Chill>,
    /// Whether whole sectors are written past the page cache.
    is_direct: bool,
    /// Whether nothing is ever synced.
    is_scratch: bool,
    trash: Trash,
    _lock: File,
}

/// Why a data folder cannot be used.
#[derive(Debug)]
pub enum FolderError {
    /// The machine refused: folder, verb, reason.
    Io(PathBuf, &'static str, io::Error),
    /// Another process has it open: folder and, if it could be read, its pid.
    Locked(PathBuf, Option<u32>),
}

impl fmt::Display for FolderError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FolderError::Io(folder, verb, e) => {
                write!(f, "cannot {verb} the data folder {}: {e}", folder.display())
            }
            FolderError::Locked(folder, pid) => {
                let folder = folder.display();
                write!(f, "the data folder {folder} is in use by ")?;
                match pid {
                    Some(pid) => write!(f, "process {pid}")?,
                    None => f.write_str("another process")?,
                }
                f.write_str(": stop that one, or give this node a folder of its own")
            }
        }
    }
}

impl std::error::Error for FolderError {}

impl FileDisk {
    /// Opens `folder`, creating it if needed, and locks it against other processes. The kernel frees the lock
    /// when the process ends, however it ends.
    pub fn open(folder: &Path) -> Result<FileDisk, FolderError> {
        let io = |verb| move |e| FolderError::Io(folder.to_path_buf(), verb, e);
        let parent =
            folder.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let missing = parent.ancestors().take_while(|it| !it.exists()).count();
        std::fs::create_dir_all(parent).map_err(io("create"))?;
        // It will hold every value, and the hashes of passwords.
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .map_err(io("create"))?;
        let path = folder.join(LOCK);
        let mut lock = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(io("lock"))?;
        lock.try_lock().map_err(|why| refused(folder, why))?;
        let own = File::open(folder).map_err(io("open"))?;
        is_alone(folder, own.try_lock())?;
        // Only for a message: a full disk must not keep a node from starting.
        let _ = lock.set_len(0).and_then(|()| writeln!(lock, "{}", std::process::id()));
        // The folder's own name must be durable too, or a first power failure takes the node with it.
        for above in parent.ancestors().take(missing + 1) {
            sync_above(&own, &Path::new(".").join(above)).map_err(io("sync the parent of"))?;
        }
        let folder = folder.to_path_buf();
        Ok(FileDisk {
            own,
            folder,
            handles: Handles::new(usize::MAX),
            chill: Arc::default(),
            is_direct: false,
            is_scratch: false,
            trash: Trash::default(),
            _lock: lock,
        })
    }

    /// Writes whole sectors that begin at a page of memory past the page cache from now on. For what is synced at
    /// once and not read again, as a log is: it spares a third of the processor time of a write and its sync, which
    /// with several nodes on a machine is what bounds them (docs/performance.md). Nothing else changes: durable is
    /// what was synced.
    #[must_use]
    pub fn direct(self) -> FileDisk {
        FileDisk { is_direct: true, ..self }
    }

    /// Keeps no more files open than this, two at least, beside those that wait for a sync: an error of the kernel's
    /// writing may go unheard while one is closed.
    #[must_use]
    pub(crate) fn sparing(self, most_open: usize) -> FileDisk {
        FileDisk { handles: Handles::new(most_open.max(2)), ..self }
    }

    /// For files that wait for no sync.
    #[must_use]
    pub(crate) fn scratch(self) -> FileDisk {
        FileDisk { is_scratch: true, ..self }
    }

    fn write(&mut self, file: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let whole = offset.is_multiple_of(SECTOR as u64)
            && bytes.len().is_multiple_of(SECTOR)
            && bytes.as_ptr().align_offset(PAGE) == 0;
        let path = || Ok(within(&self.own, &self.folder)?.join(file));
        let handle = self.handles.get(file, true, path)?;
        handle.is_unsynced = !self.is_scratch;
        if self.is_direct && whole && handle.write_direct(offset, bytes, path)? {
            return Ok(());
        }
        handle.file.write_all_at(bytes, offset)
    }

    fn failed(&self, verb: &'static str, file: &str) -> impl FnOnce(io::Error) -> DiskError {
        move |e| {
            let file = self.folder.join(file).display().to_string();
            DiskError { verb, file, reason: e.to_string() }
        }
    }

    fn handle(&mut self, file: &str, create: bool) -> io::Result<&mut Handle> {
        self.handles.get(file, create, || Ok(within(&self.own, &self.folder)?.join(file)))
    }
}

/// The folder is locked as well as its file, which looks like one that is left over, and gets removed. Not every file
/// system can do that.
fn is_alone(folder: &Path, locked: Result<(), TryLockError>) -> Result<(), FolderError> {
    match locked {
        Err(why @ TryLockError::WouldBlock) => Err(refused(folder, why)),
        Ok(()) | Err(TryLockError::Error(_)) => Ok(()),
    }
}

/// Syncs a folder above the `own` one. If it may only be passed through, or is of an image that knows no syncs
/// (squashfs), the whole file system of the own.
fn sync_above(own: &File, above: &Path) -> io::Result<()> {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem};
    match File::open(above).and_then(|it| it.sync_all()) {
        Err(e) if matches!(e.kind(), PermissionDenied | InvalidInput | ReadOnlyFilesystem) => {
            Ok(rustix::fs::syncfs(own)?)
        }
        synced => synced,
    }
}

/// Why a folder's lock is not to be had.
fn refused(folder: &Path, why: TryLockError) -> FolderError {
    match why {
        TryLockError::WouldBlock => {
            let owner = std::fs::read_to_string(folder.join(LOCK)).unwrap_or_default();
            FolderError::Locked(folder.into(), owner.trim().parse().ok())
        }
        TryLockError::Error(e) => FolderError::Io(folder.into(), "lock", e),
    }
}

/// A link that leads nowhere, or a file whose inode cannot be read, is passed over, unless it is `needed`.
fn files_in(folder: &Path, mut needed: impl FnMut(&str) -> bool) -> io::Result<Vec<(String, u64)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        // Names that are not UTF-8 and folders are not ours.
        let Ok(name) = entry.file_name().into_string() else { continue };
        // Through a link, as it would be opened: else it would be taken for new, and written with zeros.
        let data = match std::fs::metadata(entry.path()) {
            Ok(data) => data,
            Err(_) if !needed(&name) => continue,
            Err(e) => return Err(io::Error::other(format!("{}: {e}", entry.path().display()))),
        };
        if data.is_file() && name != LOCK {
            found.push((name, data.len()));
        }
    }
    found.sort();
    Ok(found)
}

/// Whether an open file is still found by this name.
fn is_at(open: &File, path: &Path) -> bool {
    let [open, named] = [open.metadata(), std::fs::metadata(path)];
    matches!((open, named), (Ok(a), Ok(b)) if (a.dev(), a.ino()) == (b.dev(), b.ino()))
}

/// The name of a folder, unless it is another's by now: its files are not to be touched.
fn within<'a>(own: &File, name: &'a Path) -> io::Result<&'a Path> {
    is_at(own, name)
        .then_some(name)
        .ok_or_else(|| io::Error::other("the folder was moved or replaced"))
}

/// What is not found is as nothing.
fn unless_gone<T: Default>(done: io::Result<T>) -> io::Result<T> {
    done.or_else(|e| if e.kind() == io::ErrorKind::NotFound { Ok(T::default()) } else { Err(e) })
}

impl Disk for FileDisk {
    fn list(&mut self) -> Result<Vec<(String, u64)>, DiskError> {
        let needed = |name: &str| storage::log::is_its_own(name) && !self.handles.has_opened(name);
        let mut all =
            unless_gone(files_in(&self.folder, needed)).map_err(self.failed("list", ""))?;
        all.retain(|(name, _)| !self.handles.is_displaced(name, &self.folder.join(name)));
        Ok(all)
    }

    fn read_at(&mut self, file: &str, offset: u64, into: &mut [u8]) -> Result<(), DiskError> {
        let done = self.handle(file, false).and_then(|it| it.file.read_exact_at(into, offset));
        done.map_err(self.failed("read", file))
    }

    fn reader(&mut self, file: &str) -> Option<ReadAt> {
        if !self.handles.can_lend() {
            return None;
        }
        let handle = Arc::clone(&self.handle(file, true).ok()?.file); // The first write will say why not.
        let (chill, file) = (Arc::clone(&self.chill), self.folder.join(file).display().to_string());
        Some(Box::new(move |offset, into| {
            let begun = Instant::now();
            let read = handle.read_exact_at(into, offset);
            chill.note(into.len(), begun.elapsed());
            read.map_err(|e| DiskError { verb: "read", file: file.clone(), reason: e.to_string() })
        }))
    }

    fn uncache(&mut self, file: &str) {
        let Ok(handle) = self.handle(file, false) else { return }; // The read will say why.
        for advice in [Advice::Random, Advice::DontNeed] {
            let _ = fadvise(&handle.file, 0, None, advice);
        }
    }

    fn write_at(&mut self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let done = BACKLOG.with_room(|| self.write(file, offset, bytes));
        done.map_err(self.failed("write", file))
    }

    /// `fdatasync`: data, and the length if it changed, but not the times, so that a write into a segment
    /// that was written with zeros costs no journal commit.
    fn sync(&mut self, file: &str) -> Result<(), DiskError> {
        let done = self.handle(file, false).and_then(Handle::sync);
        done.map_err(self.failed("sync", file))
    }

    fn sync_folder(&mut self) -> Result<(), DiskError> {
        self.own.sync_all().map_err(self.failed("sync", ""))
    }

    /// The name goes at once, the blocks [afterwards](trash). Not so of a file that was never opened, as the tables of
    /// an earlier life: a start needs their room.
    fn remove(&mut self, file: &str) -> Result<(), DiskError> {
        if self.handles.has_closed(file) {
            let _ = self.handle(file, false); // If it is opened no more, its blocks go at once.
        }
        let path = self.folder.join(file);
        // A name that leads nowhere is nobody else's file, and would keep the next start from listing any.
        let is_anothers = self.handles.is_displaced(file, &path) && path.metadata().is_ok();
        let last = self.handles.remove(file);
        if !is_anothers {
            unless_gone(std::fs::remove_file(path)).map_err(self.failed("remove", file))?;
        }
        if let Some(last) = last.and_then(Arc::into_inner) {
            self.trash.put(&self.folder, last);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
