//! What one entry of the log may add. A few bytes of SETRANGE or COPY make megabytes, on every replica and at every
//! replay; and whether memory is full is decided only between entries.
//! And how large a collection on disk may become.

use super::Db;
use crate::spec::Spec;
use crate::value::Value;
use crate::work::{EARLIER_STAYS, Work};
use std::collections::BTreeMap;
use stdx::Edition;
use wire::resp::{Args, Reply};

/// So many bytes an entry adds beside the longest value, before commands that add are refused.
const MOST: usize = 256 << 20;
/// After so many it begins no other command of a pipeline, which thus is never refused.
const ENOUGH: usize = 32 << 20;
/// On disk a collection is read and written whole, which takes six times its size in memory.
const MOST_ON_DISK: usize = 512 << 20;
/// What a key takes beside its name and its value.
pub(super) const EACH: usize = 128;

/// Of the entry that is being applied: no part of the state.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Growth {
    edition: Edition,
    /// What it has added, less what it has removed.
    bytes: i64,
}

impl Growth {
    pub(super) fn add(&mut self, key: &[u8], value: &Value) {
        self.resize(0, EACH + key.len() + value.logical_len());
    }

    pub(super) fn take(&mut self, key: &[u8], value: &Value) {
        self.resize(EACH + key.len() + value.logical_len(), 0);
    }

    pub(super) fn resize(&mut self, before: usize, after: usize) {
        self.bytes += after as i64 - before as i64;
    }

    fn exceeds(&self, most: usize) -> bool {
        self.edition.is_strict() && self.bytes > most as i64
    }
}

impl Db {
    /// An entry or a read begins. It goes by the rules of `edition`.
    pub fn begin(&mut self, edition: Edition) {
        self.growth = Growth { edition, bytes: 0 };
        self.work = Work::new(edition, self.is_rehearsed());
        if self.unweighed.is_much() {
            self.weigh_patched();
        }
    }

    /// Since [`Db::begin`].
    pub fn work(&self) -> &Work {
        &self.work
    }

    /// As [`Db::begin`] was told.
    pub fn edition(&self) -> Edition {
        self.growth.edition
    }

    /// Whether the rest of a pipeline is left to another entry or read.
    pub fn has_done_enough(&self) -> bool {
        self.growth.exceeds(ENOUGH) || self.work.is_enough()
    }

    /// How many entries of streams a command may make pending for a consumer; one at least, which costs about what the
    /// command does. Each holds both names twice.
    pub(crate) fn room_for_pending(&self, group: &[u8], consumer: &[u8]) -> usize {
        if self.edition() < Edition::Third {
            return usize::MAX;
        }
        let grown = usize::try_from(self.growth.bytes).unwrap_or(0);
        let left = self.max_value.saturating_add(MOST).saturating_sub(grown);
        (left / (EACH + 2 * (group.len() + consumer.len()))).max(1)
    }

    /// Refuses a command that may add, once the entry has added too much or its collections are too large. Those that
    /// wait only move an element, and may be another client's.
    pub(crate) fn refusal(&self, spec: &Spec, args: &Args, now_ms: u64) -> Option<Reply> {
        let most = self.max_value.saturating_add(MOST);
        let adds = || spec.has("denyoom") && !spec.has("blocking");
        if self.growth.exceeds(most) && adds() {
            return Some(Reply::err(format!(
                "OOM more than {most} bytes were added at once{EARLIER_STAYS}"
            )));
        }
        // XGROUP is also how pending entries are removed.
        if !self.misses() || self.edition() < Edition::Third || !adds() || spec.name == "xgroup" {
            return None;
        }
        let size = |key| {
            let entry = self.get(key).filter(|it| !it.is_due(now_ms))?;
            matches!(entry.value, Value::Collection(_)).then(|| (key, entry.value.logical_len()))
        };
        let named: BTreeMap<_, _> =
            crate::keys(spec, args).map(|at| args.get(at)).filter_map(size).collect();
        let bytes: usize = named.values().sum();
        (bytes > MOST_ON_DISK).then(|| {
            Reply::err(format!(
                "OOM the collections of this command have {bytes} bytes, and with TABLE disk none \
                 grows beyond {MOST_ON_DISK}: nothing was done; remove elements or delete them"
            ))
        })
    }
}
