//! Reading: the keys of a range, and conditions on them.

use super::PREFIX;
use super::message::{
    Compare, CompareResult, CompareTarget, KeyValue, Operand, RangeRequest, SortOrder, SortTarget,
};
use crate::view::View;
use stdx::Bytes;

/// `key` and `range_end` of a request: without an end that key alone; with a zero byte, all from it on.
#[derive(Clone, Copy)]
pub(super) struct Span<'a>(pub(super) &'a [u8], pub(super) &'a [u8]);

impl Span<'_> {
    pub(super) fn contains(self, key: &[u8]) -> bool {
        match self {
            Span(only, []) => key == only,
            Span(from, [0]) => from <= key,
            Span(from, end) => from <= key && key < end,
        }
    }

    /// Its keys as they are stored, in order.
    pub(super) fn keys<'a>(self, view: &View<'a>) -> impl Iterator<Item = &'a Bytes> {
        view.ordered(stored(self.0)).take_while(move |key| self.contains(&key[PREFIX.len()..]))
    }

    /// Its strings, in the order of their keys. Collections, which only Redis clients make, are not seen.
    pub(super) fn found<'a>(self, view: &View<'a>) -> impl Iterator<Item = Found<'a>> {
        self.keys(view).filter_map(|key| {
            let entry = view.get(key)?;
            Some(Found {
                key: &key[PREFIX.len()..],
                value: entry.string().ok()?,
                created: entry.created.cast_signed(),
                modified: entry.modified.cast_signed(),
                version: entry.version.cast_signed(),
            })
        })
    }
}

/// An etcd client's key as it is stored.
pub(super) fn stored(key: &[u8]) -> Vec<u8> {
    [PREFIX, key].concat()
}

/// A [`KeyValue`] that is not copied yet.
#[derive(Clone, Copy, Default)]
pub(super) struct Found<'a> {
    pub(super) key: &'a [u8],
    pub(super) value: &'a [u8],
    created: i64,
    modified: i64,
    version: i64,
}

impl From<Found<'_>> for KeyValue {
    fn from(it: Found<'_>) -> KeyValue {
        let (key, value, version) = (it.key.to_vec(), it.value.to_vec(), it.version);
        KeyValue { key, value, version, create_revision: it.created, mod_revision: it.modified }
    }
}

impl RangeRequest {
    /// How many keys the range has, and those that pass the filters, sorted; ties in the order of keys.
    pub(super) fn select<'a>(&self, view: &View<'a>) -> (usize, Vec<Found<'a>>) {
        let within = |at, min, max| at >= min && (max == 0 || at <= max);
        let passes = |it: &Found<'_>| {
            !self.count_only
                && within(it.modified, self.min_mod_revision, self.max_mod_revision)
                && within(it.created, self.min_create_revision, self.max_create_revision)
        };
        let mut count = 0;
        let all = Span(&self.key, &self.range_end).found(view).inspect(|_| count += 1);
        let mut found: Vec<Found<'a>> = all.filter(passes).collect();
        found.sort_by(|a, b| {
            let order = match self.sort_target() {
                SortTarget::Key => a.key.cmp(b.key),
                SortTarget::Version => a.version.cmp(&b.version),
                SortTarget::Create => a.created.cmp(&b.created),
                SortTarget::Mod => a.modified.cmp(&b.modified),
                SortTarget::Value => a.value.cmp(b.value),
            };
            if self.sort_order() == SortOrder::Descend { order.reverse() } else { order }
        });
        if self.keys_only {
            found.iter_mut().for_each(|it| it.value = &[]);
        }
        (count, found)
    }
}

impl Compare {
    /// Of an absent key every number is 0, and nothing holds of its value.
    pub(super) fn holds(&self, view: &View<'_>) -> bool {
        let mut found = Span(&self.key, &self.range_end).found(view).peekable();
        match found.peek() {
            None => self.target() != CompareTarget::Value && self.holds_of(Found::default()),
            Some(_) => found.all(|it| self.holds_of(it)),
        }
    }

    fn holds_of(&self, it: Found<'_>) -> bool {
        // An operand of another kind than the target counts as none.
        let (number, value): (i64, &[u8]) = match (self.target(), &self.operand) {
            (CompareTarget::Version, Some(Operand::Version(number)))
            | (CompareTarget::Create, Some(Operand::Create(number)))
            | (CompareTarget::Mod, Some(Operand::Mod(number)))
            | (CompareTarget::Lease, Some(Operand::Lease(number))) => (*number, &[]),
            (CompareTarget::Value, Some(Operand::Value(value))) => (0, value),
            _ => (0, &[]),
        };
        let order = match self.target() {
            CompareTarget::Version => it.version.cmp(&number),
            CompareTarget::Create => it.created.cmp(&number),
            CompareTarget::Mod => it.modified.cmp(&number),
            CompareTarget::Lease => 0.cmp(&number),
            CompareTarget::Value => it.value.cmp(value),
        };
        match self.result() {
            CompareResult::Equal => order.is_eq(),
            CompareResult::Greater => order.is_gt(),
            CompareResult::Less => order.is_lt(),
            CompareResult::NotEqual => order.is_ne(),
        }
    }
}
