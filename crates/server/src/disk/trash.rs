//! Files that have lost their names give their blocks back a slice at a time, on a thread of their own.
//!
//! A file system frees a file when its last handle is closed. That takes a second a gigabyte where the device is told
//! of it (`discard`), and meanwhile every sync on that device waits: long enough for an election. RocksDB's
//! `DeleteScheduler` does the same for the same reason.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// So many bytes are freed at a time.
pub(super) const SLICE: u64 = 4 << 20;
/// So many files wait at most. One more is freed by the caller.
const MOST: usize = 4096;

/// Where the removed files of one folder go. Its thread begins with the first of them.
#[derive(Debug, Default)]
pub(super) struct Trash(Option<mpsc::SyncSender<File>>);

impl Trash {
    /// Takes the last handle of a file that was removed from `folder`. Whatever fails here, the file is closed, and so
    /// freed at once.
    pub(super) fn put(&mut self, folder: &Path, file: File) {
        if file.metadata().is_ok_and(|it| it.len() > SLICE) {
            let _ = self.0.get_or_insert_with(|| spawn(folder.to_path_buf())).try_send(file);
        }
    }

    #[cfg(test)]
    pub(super) fn is_in_use(&self) -> bool {
        self.0.is_some()
    }
}

fn spawn(folder: PathBuf) -> mpsc::SyncSender<File> {
    let (files, inbox) = mpsc::sync_channel(MOST);
    let _ = std::thread::Builder::new().name("trash".into()).spawn(move || {
        for file in inbox {
            if let Err(error) = cut(&folder, &file, std::thread::sleep) {
                tracing::warn!(folder = %folder.display(), %error, "a removed file is freed at once");
            }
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
