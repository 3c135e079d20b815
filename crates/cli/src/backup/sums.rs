//! What a backup sums up to at the ends of its files, beside what the keyspace did there.
//!
//! A full state from a replica that differs comes with that replica's sum, so the two agree. It shows with a later
//! leader's sum, and the doubt reaches back to the full state. It ends only where the sums agree again: the key was
//! written over, or it was that leader who differed.

use super::manifest::File;
use std::collections::BTreeMap;

/// By position: the backup's and the keyspace's. Of one full state and the entries that follow it.
#[derive(Debug, Default)]
pub(crate) struct Sums(BTreeMap<u64, (String, String)>);

impl Sums {
    /// The files up to this one have made a state that sums up to `own`.
    pub(super) fn note(&mut self, file: &File, own: u64) {
        if let Some(served) = &file.state {
            self.0.insert(file.index, (format!("{own:016x}"), served.clone()));
        }
    }

    /// Why the keyspace may have held something else at this position.
    pub(crate) fn doubt(&self, position: u64) -> Option<String> {
        let newest_first = self.0.iter().rev();
        let (at, (own, served)) = newest_first
            .take_while(|(at, (own, served))| **at > position || own != served)
            .find(|(_, (own, served))| own != served)?;
        Some(format!(
            "at position {at} it sums up to {own}, the keyspace did to {served}: a replica that it was taken from has \
             differed from the others"
        ))
    }
}
