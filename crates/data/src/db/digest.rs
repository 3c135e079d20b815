//! What replicas compare.

use super::{Db, encode};
use crate::store::Kept;
use crate::value::Audit;
use core::hash::Hasher;
use stdx::{Bytes, Digest};
use storage::Scanned;

/// A key takes as long to look at as so many more bytes.
const EACH: usize = 1 << 10;

/// The large collections at the hash that the scan has just passed. It waits for them.
#[derive(Clone, Debug, Default)]
pub(super) struct Audits {
    open: Vec<(Bytes, Audit)>,
    /// What the scan says afterwards.
    verdict: Option<bool>,
}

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
        for (place, number) in (0..).zip(self.removals.numbers()).filter(|(_, it)| *it > 0) {
            digest.write_u64(place);
            digest.write_u64(number);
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
        self.removals.numbers().for_each(|number| digest.write_u64(number));
        digest.finish()
    }

    /// A copy has shown that the entries sum up to so much more than [`Db::true_sum`] said, modulo 2^64.
    pub fn revise_sum(&mut self, by: u64) {
        self.sum.revise(by);
    }

    /// Goes on comparing the sum with what is stored, some `bytes` a time, and no less than one string. Says that it
    /// was right at the end of the table; that it was wrong there, or at the end of a large collection. From then on it
    /// is right. Not so of a table on disk, which is taken to be: its blocks have checksums.
    pub fn check_sum(&mut self, mut bytes: usize) -> Option<bool> {
        if self.disk().is_some() {
            return Some(true);
        }
        loop {
            let met = self.audits.take().map_or_else(|| self.meet_next(&mut bytes), |it| *it);
            let verdict = self.audit(met, &mut bytes);
            if verdict.is_some() || bytes == 0 {
                return verdict;
            }
        }
    }

    /// Whether [`Db::check_sum`] is amid a collection. It should go on soon: what is written over meanwhile is kept.
    pub fn is_audited(&self) -> bool {
        self.audits.is_some()
    }

    /// As [`Db::check_sum`], no further than to the end of that collection.
    pub fn finish_audit(&mut self, mut bytes: usize) -> Option<bool> {
        let audits = self.audits.take()?;
        self.audit(*audits, &mut bytes)
    }

    fn meet_next(&mut self, left: &mut usize) -> Audits {
        let (sum, mut open) = (&mut self.sum, Vec::new());
        let scanned = self.table.scan(sum.cursor(), &mut |key, entry| {
            let patched = self.unweighed.keys.get(key).and_then(|key| self.table.kept(key));
            let weight = patched.map_or_else(|| sum.weigh(key, entry), |it| it.weight);
            sum.met(weight);
            let audit = Audit::of(&entry.value);
            let digested = if audit.is_some() { 0 } else { entry.value.bytes_len() };
            *left = left.saturating_sub(EACH + key.len() + digested);
            open.extend(audit.map(|it| (Bytes::from(key), it)));
        });
        let next = if let Scanned::Next(next) = scanned { next } else { 0 };
        Audits { open, verdict: sum.reached(next) }
    }

    fn audit(&mut self, mut audits: Audits, left: &mut usize) -> Option<bool> {
        while let Some((_, audit)) = audits.open.last_mut() {
            let Some(is_right) = audit.step(left) else {
                self.audits = Some(Box::new(audits));
                return None;
            };
            let (key, audit) = audits.open.pop().expect("just seen");
            self.remains.add(audit.into_value());
            _ = (0..2).all(|_| self.remains.free_one()); // Its roots: the rest is mostly shared.
            if !is_right {
                audits.verdict = Some(false);
                self.table.change(&key, |Kept { entry, weight }| {
                    entry.value.digest_anew();
                    self.sum.reweigh(&key, entry, weight);
                });
            }
        }
        audits.verdict
    }
}
