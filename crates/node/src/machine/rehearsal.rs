//! Scripts are replicated as their effects: the leader runs a round's requests on its own state, takes all of it back,
//! and proposes the commands that the scripts called (`docs/decisions/2026-12-25-scripts-as-effects.md`).
//!
//! It does so when it has applied its whole log, and appends the round in the same step. By Log Matching (Ongaro's
//! thesis, section 3.5) whoever applies one of these entries has applied the same ones before it: effects meet the
//! state that they were computed on, so they need no precondition and never conflict.
//!
//! What cannot be rehearsed goes into the log as it is, and ends the round: every replica runs such a script, with the
//! same result.

use super::Machine;
use crate::message::GroupId;
use crate::proposal::{Body, Item, Operation, Proposal};
use crate::seal;
use alloc::collections::VecDeque;
use data::script::Budget;
use stdx::{Bytes, Mutant};

/// Of one round. A leader sends no heartbeat meanwhile: this is a tenth of what a script may take. And effects with
/// their replies stay below what would end a batch early.
const BUDGET: Budget = Budget { steps: 2_000_000, bytes: 2 << 20 };

/// Where requests are rehearsed.
#[derive(Debug)]
pub(super) struct Stage {
    pub(super) budget: Budget,
    /// What stands for the items of the last request, if it had scripts and was executed.
    pub(super) items: Vec<Item>,
}

impl Stage {
    /// Whether the rest is left to the next round, so that each script has half of the budget at least.
    pub(super) fn is_enough(left: Budget) -> bool {
        left.steps < BUDGET.steps / 2 || left.bytes < BUDGET.bytes / 2
    }
}

/// Whether it changes nothing but what a rehearsal takes back.
fn can_be_taken_back(operation: &Operation) -> bool {
    use Operation::{Batch, BatchFull, Leave, Tick, Unblock, Wait};
    matches!(
        operation,
        Batch(_) | BatchFull(_) | Tick | Wait { .. } | Leave { .. } | Unblock { .. }
    )
}

impl Machine {
    /// Whether it can rehearse: all its keys are at hand.
    pub(crate) fn rehearses(&self) -> bool {
        self.keys().is_some_and(|keys| !keys.db.misses())
    }

    /// Takes requests from the front of `bodies`, one at least, and answers the entries that must follow the last one
    /// applied, sealed for `group`. The state stays as it is.
    pub(crate) fn rehearse(
        &mut self,
        group: GroupId,
        bodies: &mut VecDeque<Body>,
        propose: &mut dyn FnMut(Body) -> Proposal,
    ) -> Vec<Bytes> {
        let (applied, time, sessions) = (self.applied, self.time, self.sessions.clone());
        let keys = self.keys_mut().expect("only keyspaces rehearse");
        keys.waiters.rehearse();
        keys.db.rehearse();
        let mut stage = Stage { budget: BUDGET, items: Vec::new() };
        let (mut payloads, mut work) = (Vec::new(), 0);
        while let Some(body) = bodies.pop_front() {
            let (payload, is_known) = self.rehearse_one(group, propose(body), &mut stage);
            payloads.push(payload);
            work += self.work();
            if !is_known || work > data::Work::ENOUGH || Stage::is_enough(stage.budget) {
                break;
            }
        }
        let keys = self.keys_mut().expect("just seen");
        keys.db.take_back();
        keys.waiters.take_back();
        (self.applied, self.time) = (applied, time);
        if !self.planted.is(Mutant::KeepRehearsed) {
            self.sessions = sessions;
        }
        payloads
    }

    /// The entry for a proposal, and whether the state is now what it will be after that entry.
    fn rehearse_one(
        &mut self,
        group: GroupId,
        mut proposal: Proposal,
        stage: &mut Stage,
    ) -> (Bytes, bool) {
        let sealed = |it: &Proposal| seal::command(group, it, &mut Vec::new());
        let is_whole = |it: &Machine| {
            it.keys().is_some_and(|keys| !keys.db.is_spoilt() && !keys.db.work().is_spent())
        };
        if !can_be_taken_back(&proposal.body.operation) {
            return (sealed(&proposal), false);
        }
        if !proposal.body.operation.has_scripts() {
            // The seal is a part of the seed.
            let payload = sealed(&proposal);
            let Ok(proposal) = seal::open(group, &payload, self.planted) else {
                return (payload, false);
            };
            if !self.planted.is(Mutant::RehearseScriptsOnly) {
                self.apply(self.applied + 1, &proposal);
            }
            return (payload, is_whole(self));
        }
        self.play(self.applied + 1, &proposal, Some(stage));
        let items = core::mem::take(&mut stage.items);
        let is_known = is_whole(self) && !stage.budget.is_spent();
        // Without any it was a retry, or routed wrong: the replicas will not execute it either.
        if is_known && !items.is_empty() {
            proposal.body.operation = Operation::Batch(items);
            // Its effects name keys that it did not: replicas may refuse what was done here.
            if self.stale(&proposal.body).is_some() {
                return (sealed(&proposal), false);
            }
        }
        (sealed(&proposal), is_known)
    }
}

#[cfg(test)]
mod tests;
