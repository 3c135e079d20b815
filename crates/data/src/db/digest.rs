//! What replicas compare.

use super::{Db, encode};
use core::hash::Hasher;
use stdx::Digest;
use storage::Scanned;

impl Db {
    /// The same on every replica that applied the same log.
    pub fn digest(&self) -> u64 {
        let mut digest = Digest::default();
        let mut bytes = Vec::new();
        match self.disk() {
            Some(_) => digest.write_u64(self.sum.all()), // Its entries are not in memory.
            None => self.each(|key, entry| {
                bytes.clear();
                encode(key, entry, &mut bytes);
                digest.write(&bytes);
            }),
        }
        if let Some((key, entry)) = self.arriving.as_deref() {
            digest.write_u64(crate::sum::weigh(key, entry, &mut bytes));
        }
        digest.write_u64(self.table.len() as u64);
        for (bucket, count) in self.removals.iter().enumerate().filter(|(_, count)| **count > 0) {
            digest.write_u64(bucket as u64);
            digest.write_u64(*count);
        }
        digest.finish()
    }

    /// As [`Db::digest`], without looking at the entries: kept up to date by each change.
    pub fn sum(&self) -> u64 {
        let mut digest = Digest::default();
        digest.write_u64(self.true_sum());
        digest.write_u64(self.table.len() as u64);
        if let Some((key, entry)) = self.arriving.as_deref() {
            digest.write_u64(crate::sum::weigh(key, entry, &mut Vec::new()));
        }
        self.removals().iter().for_each(|count| digest.write_u64(*count));
        digest.finish()
    }

    /// Goes on comparing the sum with what is stored, some `limit` keys a time. At the end of the table: whether it
    /// was right; from then on it is. A table on disk is never looked through.
    pub fn check_sum(&mut self, limit: usize) -> Option<bool> {
        self.remains.free(); // Also where nobody writes.
        if self.disk().is_some() {
            return None; // Only what is in memory could be looked at; blocks on disk have checksums.
        }
        self.weigh_patched();
        let mut seen = 0;
        loop {
            let (table, sum) = (&self.table, &mut self.sum);
            let next = match table.scan(sum.cursor(), &mut |key, entry| {
                seen += 1;
                sum.met(key, entry);
            }) {
                Scanned::Next(next) => next,
                Scanned::End => 0,
                Scanned::Unknown => return None,
            };
            let end = self.sum.reached(next);
            if end.is_some() || seen >= limit {
                return end;
            }
        }
    }
}
