//! Some keys leave a state for another, step by step: read, taken in, removed.
//!
//! Each step goes on from a position in the order of hashes and looks at a bounded number of keys, so none takes long,
//! and nobody has to remember how far it is. On disk it also ends where the stretch does that was loaded for it, which
//! differs from replica to replica: so there a step is only ever read, and keys are removed by name ([`Db::discard`]).

use crate::db::{Db, encode};
use crate::entry::Entry;
use crate::snapshot::entries;
use stdx::{Bytes, Mutant, Prng};
use storage::{Scanned, Stretch};
use wire::WireError;

/// One step looks at about so many keys.
const STEP: usize = 20_000;

impl Db {
    /// What is to be loaded from disk for a step from this position on: about `max_bytes`.
    pub fn stretch_of_step(at: u64, max_bytes: usize) -> Stretch {
        Stretch { from: at, count: STEP, values: Some(max_bytes) }
    }

    /// Visits the keys of a step that are `wanted`, until `full`; the position of the next step, 0 at the end. `None`
    /// if no key is left of those that were loaded.
    pub(crate) fn step(
        &self,
        mut at: u64,
        wanted: &dyn Fn(&[u8]) -> bool,
        visit: &mut dyn FnMut(&[u8], &Entry) -> bool,
    ) -> Option<u64> {
        let (mut seen, mut full) = (0, false);
        while seen < STEP && !full {
            let next = self.table.scan_values(at, &mut |key, entry| {
                seen += 1;
                if wanted(key) {
                    full |= visit(key, entry);
                }
            });
            match next {
                Scanned::Next(next) => at = next,
                Scanned::End => return Some(0),
                Scanned::Unknown if self.planted().is(Mutant::SliceEndsWithLoad) => return Some(0),
                Scanned::Unknown => return (seen > 0).then_some(at),
            }
        }
        Some(at)
    }

    /// A chunk with the `wanted` keys from a position on, of about `max_bytes`, and the position of the next one; 0
    /// when there is none. `None` if the step is to be loaded again.
    pub fn slice(
        &self,
        at: u64,
        max_bytes: usize,
        wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Option<(Vec<u8>, u64)> {
        let mut out = Db::empty_chunk();
        let next = self.step(at, wanted, &mut |key, entry| {
            encode(key, entry, &mut out);
            out.len() >= max_bytes
        })?;
        Some((out, next))
    }

    /// Takes in what [`Db::slice`] gave, as if it had been written at `index` of this log (see [`Db::adopt`]). What is
    /// there already is replaced: a chunk of whole values may come twice. On disk, its keys are resident.
    pub fn receive(&mut self, chunk: &[u8], index: u64) -> Result<(), WireError> {
        for part in entries(chunk)? {
            if let Some((key, entry)) = self.assemble(part?)? {
                self.insert(&key, Entry { created: index, modified: index, ..entry });
            }
        }
        Ok(())
    }

    /// About so many keys, as good as drawn: the first in the order of hashes. On disk, those that were loaded.
    pub fn sample(&self, count: usize) -> Vec<Bytes> {
        let (mut all, mut next) = (Vec::new(), Scanned::Next(0));
        while let Scanned::Next(at) = next
            && all.len() < count
        {
            next = self.table.scan(at, &mut |key, _| all.push(Bytes::from(key)));
        }
        all
    }

    /// As [`Db::slice`], without the entries.
    pub fn names(
        &self,
        at: u64,
        max_bytes: usize,
        wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Option<(Vec<Bytes>, u64)> {
        let (mut names, mut bytes) = (Vec::new(), 0);
        let next = self.step(at, wanted, &mut |key, _| {
            names.push(Bytes::from(key));
            bytes += key.len();
            bytes >= max_bytes
        })?;
        Some((names, next))
    }

    /// Of the keys of a step, as [`Db::slice`] makes them: how many are `wanted` and not due at `now_ms`, one of those
    /// drawn by `seed`, and the position of the next step.
    pub fn tally(
        &self,
        at: u64,
        (now_ms, seed): (u64, u64),
        wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Option<(u64, Option<Bytes>, u64)> {
        let (mut count, mut drawn, mut prng) = (0, None, Prng::new(seed));
        let next = self.step(at, wanted, &mut |key, entry| {
            if !entry.is_due(now_ms) {
                count += 1;
                if prng.chance(1, count) {
                    drawn = Some(Bytes::from(key));
                }
            }
            false
        })?;
        Some((count, drawn, next))
    }

    /// Removes keys that another state has now; the `last` of them, or not. On disk, they are resident.
    pub fn discard(&mut self, keys: &[Bytes], last: bool) {
        keys.iter().for_each(|key| _ = self.remove(key));
        if last {
            // Absent keys have left, too: whoever watched one here may meet it again after it was written elsewhere.
            self.all_removed();
            self.arriving = None;
        }
    }
}
