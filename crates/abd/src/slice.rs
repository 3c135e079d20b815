//! Some registers go to another partition, with their tags. The host carries them from R owners here to all owners
//! there, and lets nobody ask for them while it carries the last. To a register that is one long read: a query, and a
//! store.
//!
//! The highest tag wins, so a copy may come twice, late, or be left over from an attempt that was given up. For that
//! tags must differ between partitions as well ([`crate::Config::sequence`]).

use crate::step::Handled;
use crate::{Abd, Ignored, Record, Version};
use alloc::vec::Vec;
use protocol::Effects;
use stdx::Bytes;

impl Abd {
    /// Takes in registers of another partition.
    pub(crate) fn on_take(
        &mut self,
        registers: &[(Bytes, Version)],
        out: &mut Effects<Abd>,
    ) -> Handled {
        if !self.is_owner() {
            return Err(Ignored::NotAnOwner);
        }
        if !registers.iter().all(|(_, it)| it.tag.is_given()) {
            return Err(Ignored::Malformed);
        }
        registers.iter().for_each(|(key, version)| self.keep(key, version, out));
        Ok(())
    }

    /// Forgets registers that another partition serves.
    pub(crate) fn on_forget(&mut self, keys: Vec<Bytes>, out: &mut Effects<Abd>) {
        if !keys.is_empty() {
            let record = Record::Forgotten(keys);
            let at = out.persist(record.clone());
            self.wrote(at, record);
        }
    }
}
