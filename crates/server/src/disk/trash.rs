//! Files that have lost their names give their blocks back a slice at a time, on a thread of their own.
//!
//! A file system frees a file when its last handle is closed. That takes a second a gigabyte where the device is told
//! of it (`discard`), and meanwhile every sync on that device waits: long enough for an election. RocksDB's
//! `DeleteScheduler` does the same for the same reason.
//!
//! A disk is not full while blocks are on their way back: a write that finds no room waits for the next slice.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

/// So many bytes are freed at a time.
pub(super) const SLICE: u64 = 4 << 20;
/// So many files wait at most, and so many when descriptors are scarce. One more is freed by the caller.
const MOST: usize = 4096;
const FEW: usize = 4;

/// Of all folders of the process: a log may need the room of a table.
pub(crate) static BACKLOG: Backlog = Backlog::new();

/// What is yet to be freed.
#[derive(Debug)]
pub(crate) struct Backlog {
    counts: Mutex<Counts>,
    moved: Condvar,
}

#[derive(Debug)]
struct Counts {
    files: usize,
    /// What they still take.
    bytes: u64,
    /// How often room has come back.
    freed: u64,
}

impl Backlog {
    pub(super) const fn new() -> Backlog {
        Backlog {
            counts: Mutex::new(Counts { files: 0, bytes: 0, freed: 0 }),
            moved: Condvar::new(),
        }
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many bytes are on their way back.
    pub(crate) fn bytes(&self) -> u64 {
        self.counts().bytes
    }

    /// A file of which so many bytes were `counted` now has so many `left`.
    fn recount(&self, counted: &mut u64, left: u64) {
        let mut counts = self.counts();
        counts.bytes = counts.bytes - std::mem::replace(counted, left) + left;
    }

    pub(super) fn add(&self) {
        self.counts().files += 1;
    }

    /// Room has come back, and so many files are gone for good.
    pub(super) fn freed(&self, files: usize) {
        let mut counts = self.counts();
        (counts.files, counts.freed) = (counts.files - files, counts.freed + 1);
        self.moved.notify_all();
    }

    /// Calls `write` again for as long as it finds the disk full and room comes back. Never for a sync: one that has
    /// failed may have lost its pages.
    pub(super) fn with_room(&self, mut write: impl FnMut() -> io::Result<()>) -> io::Result<()> {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        loop {
            let before = self.counts().freed;
            let error = match write() {
                Err(error) if matches!(error.kind(), StorageFull | QuotaExceeded) => error,
                done => return done,
            };
            let is_pending = |it: &mut Counts| it.files > 0 && it.freed == before;
            let counts = self.moved.wait_while(self.counts(), is_pending);
            if counts.unwrap_or_else(PoisonError::into_inner).freed == before {
                return Err(error);
            }
        }
    }
}

/// Where the removed files of one folder go. Its thread begins with the first of them.
#[derive(Debug, Default)]
pub(super) struct Trash(Option<mpsc::SyncSender<(File, u64)>>);

impl Trash {
    /// Takes the last handle of a file that was removed from `folder`. Whatever fails here, the file is closed, and so
    /// freed at once.
    pub(super) fn put(&mut self, folder: &Path, file: File) {
        let may_wait = crate::descriptors::can_spare(&file) || BACKLOG.counts().files < FEW;
        if may_wait && file.metadata().is_ok_and(|it| it.len() > SLICE) {
            BACKLOG.add();
            let mut counted = 0;
            BACKLOG.recount(&mut counted, to_be_freed(&file));
            if self
                .0
                .get_or_insert_with(|| spawn(folder.to_path_buf()))
                .try_send((file, counted))
                .is_err()
            {
                BACKLOG.recount(&mut counted, 0);
                BACKLOG.freed(1);
            }
        }
    }

    #[cfg(test)]
    pub(super) fn is_in_use(&self) -> bool {
        self.0.is_some()
    }
}

/// Not its length: a table's file has holes.
fn to_be_freed(file: &File) -> u64 {
    file.metadata().ok().filter(|it| it.nlink() == 0).map_or(0, |it| it.blocks() * 512)
}

fn spawn(folder: PathBuf) -> mpsc::SyncSender<(File, u64)> {
    let (files, inbox) = mpsc::sync_channel(MOST);
    let _ = std::thread::Builder::new().name("trash".into()).spawn(move || {
        for (file, mut counted) in inbox {
            let rest = |span| {
                BACKLOG.recount(&mut counted, to_be_freed(&file));
                BACKLOG.freed(0);
                std::thread::sleep(span);
            };
            if let Err(error) = cut(&folder, &file, rest) {
                tracing::warn!(folder = %folder.display(), %error, "a removed file is freed at once");
            }
            drop(file);
            BACKLOG.recount(&mut counted, 0);
            BACKLOG.freed(1);
        }
    });
    files
}

/// Cuts `file` down to nothing, and leaves the device to others for as long as each slice took.
pub(super) fn cut(folder: &Path, file: &File, mut rest: impl FnMut(Duration)) -> io::Result<()> {
    let found = file.metadata()?;
    if found.nlink() > 0 {
        return Ok(()); // Somebody's copy, made with hard links.
    }
    // Or a power failure could bring the name back, on a part of the file.
    File::open(folder)?.sync_all()?;
    for slices in (0..found.len().div_ceil(SLICE)).rev() {
        let began = Instant::now();
        file.set_len(slices * SLICE)?;
        rest(began.elapsed());
    }
    Ok(())
}
