//! Segment files. A file's name is only a slot: what it holds is told by the headers in it. Slots are written
//! with zeros before use, since syncing a write into a written file takes half the time of one that grows it
//! (`fallocate` alone does not help), and recycled after.

use super::{LogConfig, LogError, Staging, layout};
use crate::Disk;
use stdx::{Mutant, Planted, Position};

/// So many ready slots are kept in any case; more only if they would be prepared again.
const SPARES: usize = 2;

/// A segment in use.
#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    pub(super) sequence: u64,
    pub(super) slot: u32,
    /// The slot of the segment before, 0 if unknown.
    pub(super) previous: u32,
    pub(super) size: u64,
    pub(super) used: u64,
    /// The longest that its file was seen to be.
    pub(super) len: u64,
    pub(super) first: Position,
    pub(super) end: Position,
}

impl Segment {
    /// No batch fits any more, and only segments of the usual size are recycled.
    pub(super) fn condemn(&mut self) {
        self.size = 0;
    }
}

/// Which slots exist and which are ready.
#[derive(Clone, Debug)]
pub(super) struct Slots {
    segment_bytes: u64,
    piece_bytes: u64,
    ahead: usize,
    /// So many are kept ready at most.
    spares: usize,
    /// And the disk has room for so many.
    room: usize,
    highest: u32,
    /// With the lengths of their files: one that grew with its batches may never have become whole.
    ready: Vec<(u32, u64)>,
    /// Slots with their lengths that a start has found released. They wait for the first sync: what has released them
    /// may be a file of another node, and then this one does not start.
    released: Vec<(u32, u64)>,
    /// The slot that is being written with zeros, and how far.
    filling: Option<(u32, u64)>,
    folder_dirty: bool,
    planted: Planted,
}

/// The file of a slot.
pub(super) fn name(slot: u32) -> String {
    format!("wal-{slot:06}")
}

/// The file of the slot asked for last, which is mostly asked for again.
#[derive(Clone, Debug, Default)]
pub(super) struct Name {
    slot: u32,
    name: String,
}

impl Name {
    pub(super) fn of(&mut self, slot: u32) -> &str {
        if self.slot != slot || self.name.is_empty() {
            *self = Name { slot, name: name(slot) };
        }
        &self.name
    }
}

/// The slot of a file, if it is one.
pub(super) fn slot_of(file: &str) -> Option<u32> {
    let slot = file.strip_prefix("wal-")?.parse().ok()?;
    (slot > 0 && name(slot) == file).then_some(slot)
}

impl Slots {
    pub(super) fn new(config: LogConfig) -> Slots {
        Slots {
            segment_bytes: layout::padded(config.segment_bytes.max(layout::SECTOR)),
            piece_bytes: layout::padded(config.piece_bytes.max(layout::SECTOR)),
            ahead: config.ahead.max(1),
            spares: SPARES.max(config.ahead),
            room: usize::MAX,
            highest: 0,
            ready: Vec::new(),
            released: Vec::new(),
            filling: None,
            folder_dirty: false,
            planted: config.planted,
        }
    }

    pub(super) fn segment_bytes(&self) -> u64 {
        self.segment_bytes
    }

    /// A slot found in the folder.
    pub(super) fn found(&mut self, slot: u32) {
        self.highest = self.highest.max(slot);
    }

    /// A slot found that holds only what was released.
    pub(super) fn found_released(&mut self, slot: u32, len: u64) {
        if self.would_keep(len) {
            self.ready.push((slot, len));
        } else {
            self.released.push((slot, len));
        }
    }

    fn would_keep(&self, size: u64) -> bool {
        size == self.segment_bytes && self.ready.len() < self.spares.min(self.room)
    }

    /// What the slots take that are ready, or getting so.
    pub(super) fn spare_bytes(&self) -> u64 {
        self.ready.iter().chain(&self.filling).map(|(_, len)| len).sum()
    }

    /// From now on no more slots are ready than fit into `bytes`, or one.
    pub(super) fn limit(&mut self, disk: &mut impl Disk, bytes: u64) -> Result<(), LogError> {
        self.room = usize::try_from(bytes / self.segment_bytes).unwrap_or(usize::MAX).max(1);
        self.keep_only(disk, self.room)
    }

    fn keep_only(&mut self, disk: &mut impl Disk, count: usize) -> Result<(), LogError> {
        for (slot, _) in self.ready.split_off(count.min(self.ready.len())) {
            self.discard(disk, slot)?;
        }
        Ok(())
    }

    /// Does without the spares that are gone.
    pub(super) fn forget_missing(
        &mut self,
        disk: &mut impl Disk,
        is_missing: impl Fn(u32) -> bool,
    ) {
        let begun = self.filling.take_if(|(slot, _)| is_missing(*slot));
        for (slot, _) in self.ready.extract_if(.., |(slot, _)| is_missing(*slot)).chain(begun) {
            let _ = disk.remove(&name(slot)); // Closes it.
        }
    }

    /// The folder has a new name in it.
    pub(super) fn made_file(&mut self) {
        self.folder_dirty = true;
    }

    /// A slot for `size` bytes, in a file of `len`, holds nothing that is needed: it becomes a spare, or goes.
    pub(super) fn offer(
        &mut self,
        disk: &mut impl Disk,
        slot: u32,
        size: u64,
        len: u64,
    ) -> Result<(), LogError> {
        assert!(self.ready.iter().all(|it| it.0 != slot), "a slot is ready or in use, never both");
        if !self.would_keep(size) {
            return self.discard(disk, slot);
        }
        self.ready.push((slot, len));
        Ok(())
    }

    fn discard(&mut self, disk: &mut impl Disk, slot: u32) -> Result<(), LogError> {
        self.folder_dirty = true;
        Ok(disk.remove(&name(slot))?)
    }

    /// A slot for a segment of at least `size` bytes. If none is ready, its file grows with what is appended: no
    /// commit waits for a whole segment of zeros. With the length of that file.
    pub(super) fn take<D: Disk>(
        &mut self,
        disk: &mut D,
        size: u64,
    ) -> Result<(u32, u64), LogError> {
        if size > self.segment_bytes {
            self.folder_dirty = true;
            self.highest += 1;
            return Ok((self.highest, 0));
        }
        if self.ready.is_empty() {
            self.prepare(disk)?;
        }
        let begun = self.filling.take_if(|_| self.ready.is_empty());
        Ok(begun.unwrap_or_else(|| self.ready.remove(0)))
    }

    /// Writes and syncs one piece of zeros ahead, if any is missing.
    pub(super) fn prepare<D: Disk>(&mut self, disk: &mut D) -> Result<(), LogError> {
        if self.is_prepared() {
            return Ok(());
        }
        let (slot, done) = self.filling.unwrap_or_else(|| {
            self.highest += 1;
            (self.highest, 0)
        });
        let len = (self.segment_bytes - done).min(self.piece_bytes);
        let mut zeros = Staging::default();
        let out = zeros.begin(len);
        append_zeros(out, len);
        self.filling = Some((slot, done + len));
        self.folder_dirty = true;
        disk.write_at(&name(slot), done, zeros.write())?;
        // Piece by piece: one sync of a whole segment's zeros would hold up the commits behind it.
        disk.sync(&name(slot))?;
        if done + len < self.segment_bytes {
            return Ok(());
        }
        self.filling = None;
        self.sync_folder(disk)?;
        self.ready.push((slot, self.segment_bytes));
        Ok(())
    }

    /// Whether as many slots are ready as should be.
    pub(super) fn is_prepared(&self) -> bool {
        self.filling.is_none() && self.ready.len() >= self.ahead || self.ready.len() >= self.room
    }

    /// Whether no slot is ready, and the next has fewer zeros than the one in use has `used` bytes.
    pub(super) fn is_short(&self, used: u64) -> bool {
        self.ready.is_empty() && self.filling.is_none_or(|(_, done)| done < used)
    }

    /// Recycles released segments, but for those whose size is their own or that are too many. A log grows again by
    /// what snapshots have released, at once or group by group: that is kept, or all of it would be written twice,
    /// zeros first. Not many more than are `in_use`, though: then it was a keyspace that is gone.
    pub(super) fn give_back<D: Disk>(
        &mut self,
        disk: &mut D,
        mut released: impl Iterator<Item = Segment>,
        in_use: usize,
    ) -> Result<(), LogError> {
        self.spares = (self.ahead + 4 * in_use).max(SPARES);
        self.keep_only(disk, self.spares)?;
        for (slot, len) in core::mem::take(&mut self.released) {
            self.offer(disk, slot, len, len)?;
        }
        released.try_for_each(|it| self.offer(disk, it.slot, it.size, it.len.max(it.used)))
    }

    /// Makes the names of new files durable, if there are any.
    pub(super) fn sync_folder<D: Disk>(&mut self, disk: &mut D) -> Result<(), LogError> {
        if self.folder_dirty {
            if !self.planted.is(Mutant::SkipFolderSync) {
                disk.sync_folder()?;
            }
            self.folder_dirty = false;
        }
        Ok(())
    }
}

/// Apart from what is generic over the disk, which is compiled with the server: in a build for tests that is not
/// optimised, and would write whole segments byte by byte.
#[inline(never)]
fn append_zeros(out: &mut Vec<u8>, len: u64) {
    out.resize(out.len() + usize::try_from(len).expect("a piece is small"), 0);
}
