//! What a command could look at, before it is executed: its keys, and for the few that go through keys by
//! position, so many of them that it cannot see the end of what was loaded.

use crate::db::{Burden, Db};
use crate::entry::Entry;
use crate::spec::command_keys;
use crate::store::Store;
use crate::view::{KEYS_LIMIT, SCAN_LIMIT};
use stdx::Edition;
use storage::{Needs, Stretch, Ticket};
use wire::resp::Args;
use wire::{Reader, Wire};

/// So many keys that are due come with a load, if there is room.
const DUE_AHEAD: usize = 128;
/// About what a key takes that is loaded by position.
const OUTLINE: usize = 128;

impl Db {
    /// Whether keys may have to be loaded: else there is nothing to prepare.
    pub fn misses(&self) -> bool {
        self.table.misses()
    }

    /// Whether the entry that is being applied has removed all keys: then none has to be loaded for the rest of it.
    pub fn was_cleared_by(&self, index: u64) -> bool {
        self.cleared_by == Some(index)
    }

    /// Adds what `args` could look at, executed with `seed`.
    pub fn needs(&self, args: &Args, seed: u64, into: &mut Needs) {
        into.keys.extend(command_keys(args).map(<[u8]>::to_vec));
        stretches(args, seed, |from, count| into.stretches.push(Stretch::outlines(from, count)));
    }

    /// The needs of `args` add no more bytes than this to any [burden](Db::burden), unless they go by position. Much
    /// cheaper to know than that.
    pub fn burden_at_most(&self, args: &Args) -> Option<usize> {
        let mut by_name = true;
        stretches(args, 0, |_, _| by_name = false);
        by_name.then(|| command_keys(args).map(|key| self.sizes.at_most(key)).sum())
    }

    /// Adds the keys that [`Db::expire_due`] would remove.
    pub fn needs_of_expiry(&self, now_ms: u64, limit: usize, into: &mut Needs) {
        into.keys.extend(self.due_keys(now_ms).take(limit).map(|key| key.to_vec()));
    }

    /// Makes everything in `needs` resident, or answers the ticket of a load to wait for. After `Ok`, executing
    /// what they are the needs of, at `now_ms` and by `edition`, does not miss. A load brings what `ahead` says as
    /// well, and keys that later entries will find due.
    pub fn prepare(
        &mut self,
        needs: Needs,
        (now_ms, edition): (u64, Edition),
        ahead: &mut dyn FnMut() -> Vec<Vec<u8>>,
    ) -> Result<(), u64> {
        let needs = self.padded(needs, now_ms, most_due(edition));
        let ahead = &mut || {
            let due = self.expiries.iter().take(DUE_AHEAD).take_while(|(at, _)| *at <= now_ms);
            ahead().into_iter().chain(due.map(|(_, key)| key.to_vec())).collect()
        };
        self.table.want(&needs, ahead).map_err(|Ticket(ticket)| ticket)
    }

    /// The same for a read, which may fall short, and has so many times. Of millions of keys that expire together few
    /// lie in its way: it reckons with more of them each time.
    pub fn prepare_read(&mut self, needs: Needs, now_ms: u64, shortfalls: u8) -> Result<(), u64> {
        let needs = self.padded(needs, now_ms, 4_usize.saturating_pow(2 + u32::from(shortfalls)));
        self.table.want(&needs, &mut Vec::new).map_err(|Ticket(ticket)| ticket)
    }

    /// What [`Db::prepare`] would load at `now_ms` if nothing were in memory: the same on every replica.
    pub fn burden(&self, needs: Needs, now_ms: u64, edition: Edition) -> Burden {
        let Needs { keys, mut stretches } = self.padded(needs, now_ms, most_due(edition));
        let mut burden = self.sizes.burden(keys.iter().map(Vec::as_slice));
        stretches.sort_unstable();
        stretches.dedup();
        for stretch in stretches {
            let long = if edition < Edition::Fifth { 0 } else { self.sizes.of_keys(stretch.count) };
            let bytes = OUTLINE * stretch.count.min(self.len()) + long;
            (burden.bytes, burden.longest) = (burden.bytes + bytes, burden.longest.max(bytes));
        }
        burden
    }

    fn padded(&self, mut needs: Needs, now_ms: u64, most_due: usize) -> Needs {
        // Of the keys that a scan meets, so many may be gone or due before it is executed; and the cursor it
        // answers is the next one's.
        let due = if needs.stretches.is_empty() { 0 } else { self.due_upto(now_ms, most_due) };
        let passed = needs.keys.len() + due + 1;
        let len = self.len();
        let named = needs.keys.len();
        needs.stretches.retain_mut(|stretch| {
            if stretch.count == usize::MAX {
                // With more, KEYS is refused, whatever is removed before it is executed.
                return len.saturating_sub(named) <= KEYS_LIMIT;
            }
            // With values, a step ends wherever the load has (`slice`).
            if stretch.values.is_none() {
                stretch.count += passed;
            }
            true
        });
        needs
    }

    /// A read met the end of what was loaded for it: it is to be loaded again.
    pub fn look_again(&mut self) {
        if let Store::Disk(table) = &mut self.table {
            table.look_again();
        }
    }

    /// A step is over: of a table on disk, at most about `limit` bytes stay in memory.
    pub fn trim(&mut self, limit: u64) {
        if let Store::Disk(table) = &mut self.table {
            table.trim(limit);
        }
    }

    /// As [`Db::trim`], a part at a time. Whether it is done.
    pub fn trim_some(&mut self, limit: u64) -> bool {
        let Store::Disk(table) = &mut self.table else { return true };
        table.trim_some(limit)
    }
}

/// How many due keys a command passes on disk, at most.
fn most_due(edition: Edition) -> usize {
    if edition < Edition::Fourteenth { usize::MAX } else { SCAN_LIMIT }
}

/// Tells from which hashes on a command looks at how many keys.
fn stretches(args: &Args, seed: u64, mut from: impl FnMut(u64, usize)) {
    let name = args.name();
    if name.eq_ignore_ascii_case(b"keys") {
        from(0, usize::MAX);
    } else if name.eq_ignore_ascii_case(b"randomkey") {
        from(seed, 1);
        from(0, 1);
    } else if name.eq_ignore_ascii_case(b"scan")
        && let Some(cursor) = args.try_get(1)
        && let Ok(cursor) = std::str::from_utf8(cursor).unwrap_or_default().parse()
    {
        from(cursor, count_of(args).min(SCAN_LIMIT));
    }
}

/// COUNT of a SCAN; if it is malformed, nothing is looked at.
fn count_of(args: &Args) -> usize {
    const USUAL: usize = 10;
    let at = (2..args.len()).step_by(2).rfind(|at| args.is(*at, "count"));
    let count = at.and_then(|at| std::str::from_utf8(args.try_get(at + 1)?).ok()?.parse().ok());
    count.unwrap_or(USUAL)
}

/// An encoded entry without the elements of its value, as KEYS and SCAN want it; `None` if it is none.
pub fn outline(encoded: &[u8]) -> Option<Vec<u8>> {
    let entry = Entry::decode_outline(&mut Reader::new(encoded)).ok()?;
    let mut out = Vec::new();
    entry.encode(&mut out);
    Some(out)
}
