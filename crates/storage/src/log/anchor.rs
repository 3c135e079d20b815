//! Where the log ends, said outside of it. Each batch speaks of those before, so any other is missed; without the
//! newest the log would only seem shorter.
//!
//! Invariant: the anchor says only what is durable. It may be old, torn or gone: then it proves less.

use super::layout::SECTOR;
use super::scan::File;
use super::{Log, LogError, slots};
use crate::{Disk, DiskError, crc32c};
use stdx::Position;

pub(super) const FILE: &str = "anchor";
/// So much of its sector is used.
const LEN: usize = 36;

/// Bytes 0 to 12 name the segment and have a checksum behind them, which is all that older releases read. This one is
/// of those and of bytes 16 to 32. It leaves the first out: whatever ends in its own CRC has the same remainder.
fn second_sum(bytes: &[u8]) -> [u8; 4] {
    crc32c(&[&bytes[..12], &bytes[16..32]].concat()).to_le_bytes()
}

/// A segment that was synced. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Anchor {
    pub(super) sequence: u64,
    pub(super) slot: u32,
    /// Its file is no shorter.
    len: u64,
    /// Nor does the log end before this.
    durable: Position,
}

impl Anchor {
    /// One that is there and cannot be read is an error: it might have forbidden a cut.
    pub(super) fn read(disk: &mut impl Disk) -> Result<Anchor, DiskError> {
        let mut bytes = [0; LEN];
        if disk.list()?.iter().any(|(file, len)| file == FILE && *len >= LEN as u64) {
            disk.read_at(FILE, 0, &mut bytes)?;
        }
        Ok(Anchor::parse(bytes).unwrap_or_default())
    }

    fn parse(bytes: [u8; LEN]) -> Option<Anchor> {
        let long = |at: usize| bytes[at..].first_chunk().copied().map(u64::from_le_bytes);
        let (sequence, slot) = (long(0)?, u32::from_le_bytes(*bytes[8..].first_chunk()?));
        let (len, durable) =
            if bytes[32..] == second_sum(&bytes) { (long(16)?, long(24)?) } else { (0, 0) };
        (bytes[12..16] == crc32c(&bytes[..12]).to_le_bytes()).then_some(Anchor {
            sequence,
            slot,
            len,
            durable: Position(durable),
        })
    }

    /// Durably, but for the name of its file.
    pub(super) fn write(self, disk: &mut impl Disk) -> Result<(), DiskError> {
        let mut bytes = [&self.sequence.to_le_bytes()[..], &self.slot.to_le_bytes()].concat();
        bytes.extend(crc32c(&bytes).to_le_bytes());
        bytes.extend([self.len, self.durable.0].into_iter().flat_map(u64::to_le_bytes));
        bytes.extend(second_sum(&bytes));
        bytes.resize(SECTOR as usize, 0);
        disk.write_at(FILE, 0, &bytes)?;
        disk.sync(FILE)
    }

    /// Its file, if a start has found less: `newest` is an older segment, `next` an earlier position, or the file
    /// was cut. Behind a newer segment, the headers of that one tell.
    pub(super) fn missed(self, newest: u64, next: Position, files: &[File]) -> Option<String> {
        let is_cut = files.iter().any(|file| file.slot == self.slot && file.len < self.len);
        (newest < self.sequence || next < self.durable || newest == self.sequence && is_cut)
            .then(|| slots::name(self.slot))
    }
}

impl<D: Disk> Log<D> {
    /// Notes beside the log how far it is durable, unless that is done: a start that finds less is then refused, and
    /// does not take the loss for a torn tail. It costs a sync, so it is for now and then, and for the end.
    pub fn note_end(&mut self) -> Result<(), LogError> {
        if self.failed {
            return Err(LogError::Stopped);
        }
        let result = match self.anchor {
            None if self.dirty.is_empty() => self.move_anchor(), // Removed, or of another life.
            Some(old) if old.durable < self.durable => {
                self.set_anchor(Anchor { durable: self.durable, ..old })
            }
            _ => Ok(()),
        };
        self.failed = result.is_err();
        result
    }

    /// All is synced, and not acknowledged yet: names the newest segment.
    pub(super) fn move_anchor(&mut self) -> Result<(), LogError> {
        let named = self.anchor.map(|it| it.sequence);
        let Some(newest) = self.segments.back().filter(|it| Some(it.sequence) != named) else {
            return Ok(());
        };
        let (sequence, slot, len) = (newest.sequence, newest.slot, newest.len);
        self.set_anchor(Anchor { sequence, slot, len, durable: self.next })
    }

    fn set_anchor(&mut self, anchor: Anchor) -> Result<(), LogError> {
        anchor.write(&mut self.disk)?;
        if self.anchor.replace(anchor).is_none() {
            self.slots.made_file();
        }
        self.slots.sync_folder(&mut self.disk)
    }
}
