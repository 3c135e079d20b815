//! How much of a request is taken on at once where values are loaded. All that it names is in memory together, and a
//! `DEL` of a thousand keys may name more than a node has: on every replica, and again at each start.
//!
//! Invariant: a portion follows from the state before an entry and from the entry, so it is the same when keys are
//! loaded for it and when it is applied, and on every replica.

use super::{EXPIRE_PER_ENTRY, Machine};
use crate::proposal::{Item, Operation, Proposal};
use data::{Burden, Db};
use stdx::Edition;
use storage::Needs;
use wire::resp::Reply;

/// A pipeline, and the removal of what is due, takes on no more bytes if it can help it.
const ENOUGH: usize = 8 << 20;
/// One that writes takes on more: what it leaves is in the log twice.
const ENOUGH_TO_WRITE: usize = 32 << 20;
/// So many bytes are loaded beside the longest value, so that none is too long to be read and removed.
const MOST: usize = 512 << 20;
/// A pipeline that names its values more often than this stays together: each part would load and write them anew.
const REPEATS: usize = 3;

/// What is done now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Portion {
    /// So many keys that are due are removed.
    pub(crate) expired: usize,
    /// So many items of a batch are executed. The gateway sends the rest again, as it does after long replies.
    items: usize,
    /// The item behind them is refused, or what is no batch: it names so many bytes.
    refused: Option<usize>,
}

impl Portion {
    const WHOLE: Portion = Portion { expired: EXPIRE_PER_ENTRY, items: usize::MAX, refused: None };

    pub(crate) fn of(self, items: &[Item]) -> &[Item] {
        &items[..self.items.min(items.len())]
    }

    pub(crate) fn is_refused(self) -> bool {
        self.refused.is_some()
    }

    /// Adds the refusal, if there is one, to the replies of what was executed.
    #[inline]
    pub(super) fn answer(self, operation: &Operation, mut replies: Vec<Reply>) -> Vec<Reply> {
        if let Some(bytes) = self.refused {
            assert_eq!(replies.len(), self.items, "a refusal in another's place");
            let text = format!(
                "OOM up to {bytes} bytes would be loaded from disk, more than {MOST} beside the longest value: \
                 nothing was done; name fewer keys at once"
            );
            replies.push(match operation.batch() {
                Some((items, _)) => items[self.items].refusal(&text),
                None => Reply::err(text),
            });
        }
        replies
    }
}

impl Machine {
    /// Of the entry that is applied next.
    #[inline]
    pub(crate) fn portion_of_entry(&self, proposal: &Proposal) -> Portion {
        let keys = self.keys().filter(|it| it.db.misses() && proposal.edition >= Edition::Fourth);
        let Some(keys) = keys else { return Portion::WHOLE };
        let now_ms = self.time.max(proposal.stamp).millis();
        let operation = &proposal.body.operation;
        let burden = |portion| {
            let mut needs = keys.needs_of_client(operation, portion, proposal.seed);
            keys.waiters.reach(&mut needs.keys);
            keys.db.burden(needs, now_ms, proposal.edition)
        };
        let portion = match !keys.waiters.has_movers() && is_plainly_light(&keys.db, operation) {
            true => Portion::WHOLE,
            false => fit(operation, ENOUGH_TO_WRITE, &burden),
        };
        let is_light = |count: &usize| {
            let mut needs = Needs::default();
            keys.db.needs_of_expiry(now_ms, *count, &mut needs);
            needs.is_empty() || keys.db.burden(needs, now_ms, proposal.edition).bytes <= ENOUGH
        };
        Portion { expired: (1..=EXPIRE_PER_ENTRY).rfind(is_light).unwrap_or(1), ..portion }
    }

    /// Of a read. It loads keys that are due only as it meets them, so they do not count.
    #[inline]
    pub(crate) fn portion_of_read(&self, operation: &Operation, seed: u64) -> Portion {
        let keys = self.keys().filter(|it| it.db.misses() && !is_plainly_light(&it.db, operation));
        let Some(keys) = keys else { return Portion::WHOLE };
        fit(operation, ENOUGH, &|it| {
            keys.db.burden(keys.needs_of_client(operation, it, seed), 0, Edition::NEWEST)
        })
    }
}

/// Then [`fit`] would take all of it, and its keys need not be gathered. Nearly all batches are.
fn is_plainly_light(db: &Db, operation: &Operation) -> bool {
    let Some((items, _)) = operation.batch() else { return false };
    let each = items.iter().flat_map(|item| item.commands()).map(|args| db.burden_at_most(args));
    items.iter().all(|item| item.watches().is_empty())
        && each.sum::<Option<usize>>().is_some_and(|bytes| bytes <= ENOUGH)
}

/// Halves a pipeline until it is light, or one command.
fn fit(operation: &Operation, enough: usize, burden: &dyn Fn(Portion) -> Burden) -> Portion {
    let all = operation.batch().map_or(&[][..], |(items, _)| items);
    let head = all.iter().take_while(|it| matches!(it, Item::Index | Item::Caller(_))).count();
    let mut commands = all.len() - head;
    loop {
        let portion = Portion { items: head + commands, ..Portion::WHOLE };
        let Burden { bytes, longest, repeated } = burden(portion);
        let fits = bytes - longest <= MOST;
        if fits && (commands <= 1 || bytes - longest <= enough || repeated > REPEATS * bytes) {
            return portion;
        }
        if commands <= 1 {
            return Portion { items: head, refused: Some(bytes), ..portion };
        }
        commands /= 2;
    }
}

#[cfg(test)]
mod tests;
