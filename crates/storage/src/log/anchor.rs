//! Which segment is the newest, said outside of it. Each names the one before, so any other is missed; without the
//! newest the log would only seem shorter.
//!
//! Invariant: the anchor names no segment beyond the newest of which a header is durable. It may name an older one, or
//! be torn or gone: then it proves less.

use super::layout::SECTOR;
use super::{LogError, slots};
use crate::{Disk, DiskError, crc32c};

pub(super) const FILE: &str = "anchor";
const LEN: usize = 12;

/// A segment that was synced. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Anchor {
    pub(super) sequence: u64,
    pub(super) slot: u32,
}

impl Anchor {
    pub(super) fn read(disk: &mut impl Disk) -> Option<Anchor> {
        let mut bytes = [0; LEN + 4];
        disk.read_at(FILE, 0, &mut bytes).ok()?;
        let (body, sum) = bytes.split_at(LEN);
        let sequence = u64::from_le_bytes(*body.first_chunk()?);
        let slot = u32::from_le_bytes(*body.last_chunk()?);
        (sum == crc32c(body).to_le_bytes()).then_some(Anchor { sequence, slot })
    }

    /// Durably, but for the name of its file.
    pub(super) fn write(self, disk: &mut impl Disk) -> Result<(), DiskError> {
        let mut bytes = [&self.sequence.to_le_bytes()[..], &self.slot.to_le_bytes()].concat();
        bytes.extend(crc32c(&bytes).to_le_bytes());
        bytes.resize(SECTOR as usize, 0);
        disk.write_at(FILE, 0, &bytes)?;
        disk.sync(FILE)
    }

    /// Its file, if the newest segment `found` is an older one.
    pub(super) fn missed(self, found: u64) -> Option<String> {
        (found < self.sequence).then(|| slots::name(self.slot))
    }

    /// Before recovery erases what follows the segment that is `kept` last.
    pub(super) fn yield_to(self, kept: u64, disk: &mut impl Disk) -> Result<(), LogError> {
        if kept < self.sequence {
            Anchor::default().write(disk)?;
        }
        Ok(())
    }
}
