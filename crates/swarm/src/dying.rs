//! A node that crashes while it starts: its disk does so many things, and then nothing more.

use sim::SimDisk;
use storage::{Disk, DiskError};

/// The disk of a start that will not get far.
#[derive(Debug)]
pub(crate) struct Dying<'a> {
    pub(crate) disk: &'a mut SimDisk,
    /// How many more writes, syncs and removals it does.
    pub(crate) left: u64,
}

impl Dying<'_> {
    fn change(&mut self) -> Result<&mut SimDisk, DiskError> {
        let crashed =
            || DiskError { verb: "change", file: String::new(), reason: "crashed".into() };
        self.left = self.left.checked_sub(1).ok_or_else(crashed)?;
        Ok(self.disk)
    }
}

impl Disk for Dying<'_> {
    fn list(&mut self) -> Result<Vec<(String, u64)>, DiskError> {
        self.disk.list()
    }

    fn read_at(&mut self, file: &str, offset: u64, into: &mut [u8]) -> Result<(), DiskError> {
        self.disk.read_at(file, offset, into)
    }

    fn write_at(&mut self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.change()?.write_at(file, offset, bytes)
    }

    fn sync(&mut self, file: &str) -> Result<(), DiskError> {
        self.change()?.sync(file)
    }

    fn sync_folder(&mut self) -> Result<(), DiskError> {
        self.change()?.sync_folder()
    }

    fn remove(&mut self, file: &str) -> Result<(), DiskError> {
        self.change()?.remove(file)
    }
}
