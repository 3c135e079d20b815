//! What this replica coordinates: whom it has asked, who answered, and whom to ask next.

use crate::age::Ages;
use crate::list::Listed;
use crate::table::Place;
use crate::write::Wish;
use crate::{Known, Leaderless};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use clock::{Dot, Dots};
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet, Now};
use stdx::Duration;

/// A read or a write on its way.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    /// The host's name for it.
    pub(crate) context: u64,
    pub(crate) place: Place,
    /// Who was asked.
    pub(crate) asked: NodeSet,
    pub(crate) task: Task,
}

#[derive(Clone, Debug)]
pub(crate) enum Task {
    /// Waits for what replicas know of the key. If `need` have answered and it goes on, they are behind.
    Gather { need: usize, heard: BTreeMap<NodeId, Known>, ages: Ages, then: Then },
    /// Waits until so many owners have what a read will show.
    Repair {
        need: usize,
        known: Known,
        /// Who has it.
        holders: NodeSet,
        /// How old it could be when they had answered.
        age: Option<Duration>,
    },
    /// Waits for lists of keys from the place on; whoever answers must have seen `floor` together.
    List { need: usize, most: u64, floor: Dots, heard: BTreeMap<NodeId, Listed> },
    /// Waits until every owner, or somebody for it, has a write durably; answers as soon as enough do.
    Spread {
        need: usize,
        write: Known,
        dot: Dot,
        /// It leaves once the log is durable up to here.
        rests_on: protocol::Position,
        replaced: usize,
        /// Who has it.
        acks: NodeSet,
        /// Owners that have not said so, with who was asked to stand in for them.
        missing: BTreeMap<NodeId, Option<NodeId>>,
        /// When it was sent first.
        begun: Instant,
        /// When owners had it: half way between that and their word.
        had: Vec<Instant>,
        /// When its client had its answer.
        answered: Option<Instant>,
    },
}

/// What the copies are gathered for.
#[derive(Clone, Debug)]
pub(crate) enum Then {
    /// To answer a read, by `answers` replicas that together have seen `floor`; of `at_once` that are asked first.
    Answer { answers: usize, at_once: usize, floor: Dots, alone: bool },
    /// To know what a write replaces.
    Write(Wish),
}

impl Then {
    /// How many are asked at first.
    pub(crate) fn at_once(&self) -> usize {
        match self {
            Then::Answer { at_once, .. } => *at_once,
            Then::Write(_) => 1,
        }
    }

    /// Whether it replaces all that so many say: only a deletion without a context asks more than one (`write`).
    pub(crate) fn needs_no_values(&self, need: usize) -> bool {
        matches!(self, Then::Write(_)) && need > 1
    }

    /// What they must have seen together.
    pub(crate) fn floor(&self) -> Dots {
        match self {
            Then::Answer { floor, .. } => floor.clone(),
            Then::Write(wish) => wish.floor(),
        }
    }
}

impl Leaderless {
    /// Whether a client has no answer yet that `node` could bring nearer by its own to this ticket.
    pub fn awaits(&self, ticket: u64, node: NodeId) -> bool {
        match self.operations.get(&ticket).map(|it| &it.task) {
            Some(
                Task::Spread { acks: have, answered: None, .. }
                | Task::Repair { holders: have, .. },
            ) => !have.contains(node),
            Some(Task::Gather { need, heard, .. }) => {
                !heard.contains_key(&node) || heard.len() >= *need
            }
            _ => false,
        }
    }

    /// A name for a question.
    pub(crate) fn ticket(&mut self) -> u64 {
        self.tickets += 1;
        self.tickets
    }

    pub(crate) fn begin(&mut self, now: Now, ticket: u64, operation: Operation) {
        assert!(ticket > 0, "0 wants no answer");
        let again = self.again(now, &operation);
        self.operations.begin(ticket, operation, again, now.mono + self.config.give_up);
    }

    /// How long to wait for all of these. Who has been silent for an operation's time is not slow, but gone.
    pub(crate) fn patience(&self, now: Now, with: impl IntoIterator<Item = NodeId>) -> Duration {
        let is_there =
            |id: &NodeId| !self.silent.contains(id) || self.patience.has_heard(now.mono, *id);
        let learns = !self.config.planted.is(Mutant::FixedPatience);
        self.patience.with(with.into_iter().filter(|id| learns && is_there(id)))
    }

    /// A read does not wait longer for one that is slow: it asks another.
    fn again(&self, now: Now, operation: &Operation) -> Instant {
        let patience = match &operation.task {
            Task::Gather { .. } | Task::List { .. } => self.config.patience,
            Task::Repair { holders, .. } => {
                self.patience(now, operation.asked.iter().filter(|id| !holders.contains(*id)))
            }
            Task::Spread { missing, .. } => {
                let awaited = missing.iter().map(|(owner, instead)| instead.unwrap_or(*owner));
                self.patience(
                    now,
                    awaited.filter(|id| self.config.learner != Some(*id) || self.config.votes(*id)),
                )
            }
        };
        now.mono + patience
    }

    pub(crate) fn end(&mut self, ticket: u64) -> Operation {
        let operation = self.operations.end(ticket);
        self.count_lag(&operation);
        operation
    }

    /// Nothing more will be heard of it.
    pub(crate) fn count_lag(&mut self, operation: &Operation) {
        if let Task::Spread { had, answered: Some(at), .. } = &operation.task {
            self.lags.count(*at, had);
        }
    }

    /// Whom to ask what they know, the best first: this replica, owners, then whoever may stand in; of all these
    /// those that have answered lately, and whose disks leave time to. Equals take turns by chance.
    pub(crate) fn preference(&mut self, now: Now) -> Vec<NodeId> {
        let mut owners: Vec<NodeId> = self.config.voters().collect();
        self.rng.shuffle(&mut owners);
        let mut others: Vec<NodeId> = Vec::new();
        if self.config.sloppy {
            others.extend(self.config.others.iter());
            self.rng.shuffle(&mut others);
        }
        let mut all: Vec<NodeId> = owners.into_iter().chain(others).collect();
        let me = self.config.id;
        let rank = |id: &NodeId| {
            let owner = self.config.owners.contains(*id);
            let is_slow = self.patience.with([*id]) > self.config.patience
                && self.patience.has_heard(now.mono, *id);
            (self.silent.contains(id), !owner, is_slow, *id != me)
        };
        all.sort_by_cached_key(rank); // Stable.
        assert!(!all.is_empty(), "nobody to ask");
        all
    }

    /// Somebody has not answered for a while.
    pub(crate) fn out_of_patience(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let Some(operation) = self.operations.get(&ticket) else { return };
        let quiet: Vec<NodeId> = match &operation.task {
            Task::List { heard, .. } => {
                operation.asked.iter().filter(|id| !heard.contains_key(id)).collect()
            }
            Task::Gather { heard, .. } => {
                operation.asked.iter().filter(|id| !heard.contains_key(id)).collect()
            }
            Task::Spread { acks: have, .. } | Task::Repair { holders: have, .. } => {
                operation.asked.iter().filter(|id| !have.contains(*id)).collect()
            }
        };
        let me = self.config.id;
        self.silent.extend(quiet.into_iter().filter(|id| *id != me));
        self.ask_again(now, ticket, out);
        if let Some(operation) = self.operations.get(&ticket) {
            self.operations.remind(ticket, self.again(now, operation));
        }
    }

    /// Turns to those who have not been asked, or have not said enough.
    pub(crate) fn ask_again(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        match self.operations[&ticket].task {
            Task::Gather { .. } => self.ask_more(now, ticket, out),
            Task::Repair { .. } => self.repair_more(now, ticket, out),
            Task::List { .. } => self.list_more(now, ticket, out),
            Task::Spread { .. } => self.spread_again(now, ticket, out),
        }
    }
}
