//! The writes that are under way, and those that must not overtake one that was given up.
//!
//! A write that ended as unknown may still be on its way, and must not be applied over one that a client sends after
//! hearing so. Its group ignores it once it has seen a higher low-water mark (`session`). But that mark is the oldest
//! open write of any connection: so new writes are held here until all that are older than the lost one have ended.
//! And, where that waited for an element, until its group has heard that it does no more (`block`).

use super::{Op, Owner};
use crate::message::GroupId;
use crate::proposal::Operation;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use stdx::Numbered;

/// Writes by their numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Writes {
    open: BTreeSet<(GroupId, u64)>,
    /// What the low-water mark of a group has yet to pass.
    fences: BTreeMap<GroupId, u64>,
    /// The open ones that end waits. A fence behind each would let the writes between them go one round at a time.
    leaves: BTreeSet<(GroupId, u64)>,
    /// Each with the fence that stood when it came: later ones do not keep it waiting.
    held: BTreeMap<(GroupId, u64), Option<u64>>,
    /// Held no more, and not sent yet.
    pub(super) freed: VecDeque<u64>,
}

impl Writes {
    pub(super) fn check(&self, ops: &Numbered<u64, Op>) {
        assert!(self.open.len() <= ops.len(), "a write that is no request");
        if let Some((group, number)) = self.open.first() {
            let op = ops.get(number).expect("every write is a request");
            assert!(op.write && op.group == *group, "a write under another's name");
        }
        if let Some(((group, number), fence)) = self.held.first_key_value() {
            assert!(self.must_wait((*group, *number), *fence), "a write is held for nothing");
            assert!(!ops[number].sent, "a write has passed a fence");
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.fences.is_empty() && self.leaves.is_empty()
    }

    /// The oldest that is open.
    pub(super) fn low_water(&self, group: GroupId) -> Option<u64> {
        self.open.range((group, 0)..).next().filter(|it| it.0 == group).map(|it| it.1)
    }

    fn has_passed(&self, group: GroupId, fence: u64) -> bool {
        self.low_water(group).is_none_or(|low| low > fence)
    }

    fn must_wait(&self, (group, number): (GroupId, u64), fence: Option<u64>) -> bool {
        fence.is_some_and(|it| !self.has_passed(group, it))
            || !self.leaves.is_empty()
                && self.leaves.range((group, 0)..(group, number)).next().is_some()
    }

    pub(super) fn open(&mut self, number: u64, op: &Op) {
        let (name, fence) = ((op.group, number), self.fences.get(&op.group).copied());
        self.open.insert(name);
        if matches!(&op.operation, Operation::Leave { over } if !over.is_empty()) {
            self.leaves.insert(name);
        } else if matches!(op.owner, Owner::Conn(..)) && !op.sent && self.must_wait(name, fence) {
            self.held.insert(name, fence);
        }
    }

    /// Clients' writes from now on wait for all up to `number`.
    pub(super) fn fence(&mut self, group: GroupId, number: u64) {
        if !self.has_passed(group, number) {
            let fence = self.fences.entry(group).or_default();
            *fence = number.max(*fence);
        }
    }

    pub(super) fn is_held(&self, group: GroupId, number: u64) -> bool {
        self.held.contains_key(&(group, number))
    }

    pub(super) fn close(&mut self, group: GroupId, number: u64) {
        self.open.remove(&(group, number));
        if self.fences.is_empty() && self.leaves.is_empty() {
            return;
        }
        self.leaves.remove(&(group, number));
        self.held.remove(&(group, number));
        while let Some((&first, &fence)) = self.held.range((group, 0)..=(group, u64::MAX)).next()
            && !self.must_wait(first, fence)
        {
            self.held.remove(&first);
            self.freed.push_back(first.1);
        }
        if self.fences.get(&group).is_some_and(|last| self.has_passed(group, *last)) {
            self.fences.remove(&group);
        }
    }
}
