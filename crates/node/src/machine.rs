//! The replicated state of one group: a function of its log and nothing else.
//!
//! Invariants: two replicas that applied the same index are equal, and so are their snapshots byte for byte;
//! `time` is the highest stamp applied, and goes back only by `rewind`; nothing here reads another clock.

pub(crate) use data::LONGEST_REPLY;
pub(crate) use replies::{BATCH_REPLIES, is_memorable, memorable, unshared};

use crate::catalog::{Catalog, Changed};
use crate::group::Asker;
use crate::proposal::{Body, Operation, Outcome, Proposal};
use crate::restore::Loading;
use crate::session::Sessions;

mod batch;
mod digest;
mod fences;
mod header;
mod portion;
mod rehearsal;
mod replies;
mod rewind;
mod slices;
mod waiters;

pub(crate) use fences::{CLOSED, Fences, LIFTED};
pub(crate) use portion::Portion;
use rehearsal::Stage;
use replies::Replies;
pub(crate) use waiters::Waiters;

use data::{Attempt, Context, Db, Unready};
use stdx::{Bytes, Mutant, NodeId, Planted, WallClock};
use wire::resp::{Args, Reply};

/// How many due keys one entry removes beyond those its own command touches.
pub(crate) const EXPIRE_PER_ENTRY: usize = 16;
/// How many keys one `CountPrefix` step looks at.
pub(crate) const COUNT_STEP: usize = 20_000;

/// The state machine of a group.
#[derive(Clone, Debug)]
pub struct Machine {
    applied: u64,
    time: WallClock,
    sessions: Sessions,
    state: State,
    /// What scripts of the last entry have published: no part of the state.
    published: Vec<Args>,
    planted: Planted,
}

/// What a group holds.
#[derive(Clone, Debug)]
pub(crate) enum State {
    /// The catalog.
    Catalog(Box<Catalog>),
    /// A keyspace.
    Keyspace(Box<Keys>),
}

/// A keyspace's data.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    /// The keys.
    pub(crate) db: Db,
    /// Prefixes that belong to other keyspaces, and since which epoch.
    pub(crate) fences: Fences,
    /// The backup it was or is being restored from.
    pub(crate) loading: Option<Loading>,
    /// The epoch of the newest move of which it is decided who the members are; 0 before the first.
    pub(crate) moved: u64,
    /// Clients that wait for an element.
    pub(crate) waiters: Waiters,
}

/// Why a read cannot be answered yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotYet {
    /// A key it touches is due: commit a tick first.
    Due,
    /// A key it touches has to be loaded.
    Missing(u64),
    /// So many keys went meanwhile that more must be loaded.
    Short,
}

impl Machine {
    /// The empty state of a keyspace.
    pub fn keyspace(db: Db, planted: Planted) -> Machine {
        let (fences, waiters) = (Fences::default(), Waiters::default());
        let keys = Keys { db, fences, loading: None, moved: 0, waiters };
        Machine::of(State::Keyspace(Box::new(keys)), planted)
    }

    /// The state of a new cluster's catalog.
    pub fn catalog(catalog: Catalog, planted: Planted) -> Machine {
        Machine::of(State::Catalog(Box::new(catalog)), planted)
    }

    fn of(state: State, planted: Planted) -> Machine {
        let (applied, time) = (0, WallClock(0));
        Machine {
            applied,
            time,
            sessions: Sessions::default(),
            state,
            published: Vec::new(),
            planted,
        }
    }

    /// The index of the last entry applied.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The highest stamp applied.
    pub fn time(&self) -> WallClock {
        self.time
    }

    /// The epoch of the newest move that this group has settled.
    pub(crate) fn moved(&self) -> u64 {
        self.keys().map_or(0, |keys| keys.moved)
    }

    /// See [`Sessions::holds`].
    pub(crate) fn remembers(&self, asker: Asker) -> bool {
        self.sessions.holds(asker)
    }

    /// See [`Sessions::gateways`].
    pub(crate) fn gateways(&self) -> impl Iterator<Item = NodeId> {
        self.sessions.gateways()
    }

    /// The keys, if this is a keyspace.
    pub(crate) fn keys(&self) -> Option<&Keys> {
        match &self.state {
            State::Keyspace(keys) => Some(keys),
            State::Catalog(_) => None,
        }
    }

    /// The keys, if this is a keyspace.
    pub(crate) fn keys_mut(&mut self) -> Option<&mut Keys> {
        match &mut self.state {
            State::Keyspace(keys) => Some(keys),
            State::Catalog(_) => None,
        }
    }

    /// Its keys, if it has any.
    pub(crate) fn into_db(self) -> Option<Db> {
        match self.state {
            State::Keyspace(keys) => Some(keys.db),
            State::Catalog(_) => None,
        }
    }

    /// The catalog, if this is its group.
    pub fn as_catalog(&self) -> Option<&Catalog> {
        match &self.state {
            State::Catalog(catalog) => Some(catalog),
            State::Keyspace(_) => None,
        }
    }

    /// Bytes of state, roughly: what a snapshot would weigh.
    pub fn bytes(&self) -> u64 {
        match &self.state {
            State::Keyspace(keys) => keys.db.bytes() + keys.waiters.bytes(),
            State::Catalog(catalog) => catalog.bytes(),
        }
    }

    /// Nothing to do at `index` (a leader's no-op).
    pub fn skip(&mut self, index: u64) {
        assert_eq!(index, self.applied + 1, "an index was skipped");
        self.applied = index;
    }

    /// Nothing was to do up to `index`: for a witness.
    pub(crate) fn skip_to(&mut self, index: u64) {
        assert_eq!(self.applied, 0, "a state that has begun");
        self.applied = index;
    }

    /// Applies the entry at `index`.
    pub fn apply(&mut self, index: u64, proposal: &Proposal) -> Outcome {
        self.play(index, proposal, None)
    }

    /// How much [work](data::Work) the last entry was.
    pub(crate) fn work(&self) -> u64 {
        self.keys().map_or(0, |keys| keys.db.work().done())
    }

    /// The commands by which scripts of the last entry have published.
    pub(crate) fn take_published(&mut self) -> Vec<Args> {
        core::mem::take(&mut self.published)
    }

    /// Applies an entry; on a stage if it is only rehearsed.
    fn play(&mut self, index: u64, proposal: &Proposal, stage: Option<&mut Stage>) -> Outcome {
        let portion = self.portion_of_entry(proposal);
        self.skip(index);
        self.published.clear();
        self.time = self.time.max(proposal.stamp);
        if let State::Keyspace(keys) = &mut self.state {
            keys.db.set_max_value(proposal.limit);
            keys.db.expect(proposal.edition);
            keys.db.expire_due(self.time.millis(), portion.expired);
            keys.db.begin(proposal.edition);
            keys.waiters.time_out(self.time.millis());
        }
        let Some(session) = &proposal.body.session else {
            return self.execute(index, proposal, portion, stage);
        };
        if let Some(outcome) = self.waited(session) {
            return outcome;
        }
        if !self.planted.is(Mutant::ForgetSessions)
            && let Err(outcome) = self.sessions.admit(session)
        {
            return outcome;
        }
        self.heed(session, &proposal.body.operation);
        let skips = self.planted.is(Mutant::SkipCommand) && index.is_multiple_of(32);
        let outcome =
            if skips { Outcome::Forgotten } else { self.execute(index, proposal, portion, stage) };
        // A stale request did nothing: it comes back under another number, routed anew.
        let again = outcome == Outcome::Waits && self.planted.is(Mutant::WaitAgain);
        if !self.planted.is(Mutant::ForgetSessions) && !again {
            self.sessions.remember(session, memorable(&outcome));
        }
        outcome
    }

    fn execute(
        &mut self,
        index: u64,
        proposal: &Proposal,
        portion: Portion,
        stage: Option<&mut Stage>,
    ) -> Outcome {
        if let Some(epoch) = self.stale(&proposal.body) {
            return Outcome::Stale(epoch);
        }
        let (time, planted) = (self.time.millis(), self.planted);
        let cx = Context { now_ms: time, committed_ms: time, index, seed: proposal.seed, taken: 0 };
        let operation = &proposal.body.operation;
        if let State::Keyspace(keys) = &mut self.state
            && let Some(reply) = keys.change_hands(index, operation, &mut self.time, planted)
        {
            return Outcome::Done(vec![reply]);
        }
        match (&mut self.state, operation) {
            (State::Keyspace(keys), Operation::Load(load)) => {
                Outcome::Done(vec![keys.load(index, load, &mut self.time)])
            }
            (State::Keyspace(keys), Operation::Batch(items) | Operation::BatchFull(items)) => {
                if keys.is_partial(planted) {
                    return Outcome::Done(vec![crate::restore::partial(); items.len()]);
                }
                let full = matches!(operation, Operation::BatchFull(_));
                let replies = keys.batch(cx, (portion.of(items), full), &mut self.published, stage);
                Outcome::Done(portion.answer(operation, replies))
            }
            (State::Keyspace(_), Operation::Fence { name, .. })
                if planted.is(Mutant::SkipFence) && name != CLOSED
                    || planted.is(Mutant::SkipClose) && name == CLOSED =>
            {
                Outcome::Done(vec![Reply::ok()])
            }
            (State::Keyspace(keys), Operation::Fence { name, epoch }) => {
                keys.fence(name, *epoch);
                Outcome::Done(vec![Reply::ok()])
            }
            (State::Catalog(catalog), Operation::Catalog(change)) => {
                let done = catalog.obey(change, proposal, planted);
                done.map_or(Outcome::Stale(catalog.epoch), |it| Outcome::Done(vec![changed(&it)]))
            }
            (State::Keyspace(keys), Operation::Wait { .. } | Operation::Rewind { .. })
                if keys.is_partial(planted) =>
            {
                Outcome::Done(vec![crate::restore::partial()])
            }
            _ if portion.is_refused() => Outcome::Done(portion.answer(operation, Vec::new())),
            (State::Keyspace(keys), Operation::Wait { args, .. }) => {
                let asker = proposal.body.session.as_ref().map(Asker::from);
                asker.map_or(Outcome::Forgotten, |asker| keys.pop_or_wait(cx, asker, args))
            }
            (State::Keyspace(keys), Operation::Unblock { asker, outcome }) => {
                keys.waiters.unblock(*asker, outcome);
                Outcome::Done(vec![Reply::ok()])
            }
            (State::Keyspace(keys), Operation::Rewind { to }) => {
                Outcome::Done(vec![keys.rewind(&mut self.time, proposal.stamp.max(*to))])
            }
            (_, Operation::Leave { .. } | Operation::Tick) => Outcome::Done(vec![Reply::ok()]),
            (_, operation) => Outcome::Done(vec![misplaced(operation)]),
        }
    }

    /// The epoch from which one of the keys belongs elsewhere, if the request was routed by an older one.
    pub(crate) fn stale(&self, body: &Body) -> Option<u64> {
        let keys = self.keys()?;
        if !keys.fences.any_later(body.epoch) || self.planted.is(Mutant::ServeStale) {
            return None;
        }
        let closed = keys.fences.later(body.epoch, CLOSED);
        if closed.is_some() && body.operation.is_a_clients() {
            return closed;
        }
        let fenced = |key: &[u8]| keys.fences.later(body.epoch, crate::contract::keyspace_of(key)?);
        match &body.operation {
            Operation::Batch(items) | Operation::BatchFull(items) => {
                items.iter().find_map(|item| {
                    let watched = item.watches().iter().find_map(|(key, _)| fenced(key));
                    let mut named = item.commands().flat_map(data::command_keys);
                    watched.or_else(|| named.find_map(fenced))
                })
            }
            Operation::Modified(keys) => keys.iter().find_map(|key| fenced(key)),
            Operation::Wait { args, .. } => data::command_keys(args).find_map(fenced),
            _ => None,
        }
    }

    /// The same of the keyspace that KEYS or SCAN name. For reads alone: older releases apply entries without it.
    fn stale_pattern(&self, body: &Body) -> Option<u64> {
        let fences = Some(&self.keys()?.fences).filter(|it| it.any_later(body.epoch))?;
        let mut commands = body.operation.batch()?.0.iter().flat_map(|item| item.commands());
        commands.find_map(|args| {
            let name = crate::gateway::named_by_pattern(data::lookup(args.name())?, args)?;
            fences.later(body.epoch, name)
        })
    }

    /// Answers a confirmed read from the state as it is. `wall` is the leader's clock: a key that is due by it
    /// but not yet by the group's time has its expiry committed first. `level` is the feature level in force.
    /// `shortfalls` is how often it has been [`NotYet::Short`].
    pub(crate) fn read(
        &mut self,
        wall: WallClock,
        seed: u64,
        level: u16,
        body: &Body,
        shortfalls: u8,
    ) -> Result<Outcome, NotYet> {
        if let Some(epoch) = self.stale(body).or_else(|| self.stale_pattern(body)) {
            return Ok(Outcome::Stale(epoch));
        }
        let now_ms = self.time.max(wall).millis();
        let portion = self
            .prepare_read(&body.operation, seed, now_ms, shortfalls)
            .map_err(NotYet::Missing)?;
        let attempt =
            Attempt { epoch: body.epoch, name: seed, in_parts: level >= crate::level::PARTS };
        if let State::Keyspace(keys) = &mut self.state
            && let Some(reply) =
                keys.read_slice(&body.operation, attempt, self.time, self.planted)?
        {
            return Ok(Outcome::Done(vec![reply]));
        }
        if let Some(keys) = self.keys_mut() {
            keys.db.begin(crate::level::edition(level));
        }
        let early = self.planted.is(Mutant::ReadBeforeExpiry);
        let committed_ms = if early { now_ms } else { self.time.millis() };
        let cx = Context { now_ms, committed_ms, index: self.applied, seed, taken: 0 };
        let keys = match &self.state {
            State::Keyspace(keys) => keys,
            // How new the asker's own catalog must be.
            State::Catalog(catalog) => return Ok(Outcome::Done(vec![Reply::int(catalog.epoch)])),
        };
        match &body.operation {
            Operation::Batch(items) if keys.is_partial(self.planted) => {
                Ok(Outcome::Done(vec![crate::restore::partial(); items.len()]))
            }
            Operation::Loaded => Ok(Outcome::Done(vec![keys.progress(self.time)])),
            Operation::Batch(items) => match keys.read_batch(cx, portion.of(items)) {
                Ok(replies) => Ok(Outcome::Done(portion.answer(&body.operation, replies))),
                Err(Unready::Due) => Err(NotYet::Due),
                Err(Unready::Short) => Err(NotYet::Short),
            },
            it if portion.is_refused() => Ok(Outcome::Done(portion.answer(it, Vec::new()))),
            Operation::CountPrefix { name, cursor } => {
                let prefix = [name.as_bytes(), b":"].concat();
                let counted = keys.db.count_prefix(&prefix, *cursor, COUNT_STEP);
                let (count, next) = counted.ok_or(NotYet::Short)?;
                Ok(Outcome::Done(vec![Reply::int(count), Reply::bulk(next.to_string())]))
            }
            Operation::Tally { keyspace, beside, at } => {
                keys.tally(cx, (keyspace, beside), *at).map(Outcome::Done)
            }
            Operation::Modified(names) => {
                let is_settled = |key: &Bytes| {
                    keys.db.modified(key, now_ms) == keys.db.modified(key, committed_ms)
                };
                if !names.iter().all(is_settled) {
                    return Err(NotYet::Due); // By the next leader's clock it may live.
                }
                let modified = |key: &Bytes| Reply::int(keys.db.modified(key, now_ms));
                Ok(Outcome::Done(names.iter().map(modified).collect()))
            }
            Operation::Barrier => Ok(Outcome::Done(vec![Reply::ok()])),
            operation => Ok(Outcome::Done(vec![misplaced(operation)])),
        }
    }

    /// When the leader should commit a tick although nobody asks, in the group's time.
    pub fn next_expiry(&self) -> Option<u64> {
        self.keys().and_then(|keys| keys.db.next_expiry())
    }

    /// When it should commit one because somebody has waited long enough.
    pub(crate) fn next_timeout(&self) -> Option<u64> {
        self.keys().and_then(|keys| keys.waiters.next_timeout())
    }

    /// Asserts what one state can see of itself.
    pub fn check(&self) {
        self.sessions.check();
        match &self.state {
            State::Catalog(catalog) => catalog.check(),
            State::Keyspace(keys) => {
                keys.db.check();
                keys.check_waiters(self.time.millis());
            }
        }
    }
}

fn changed(what: &Changed) -> Reply {
    match what {
        Changed::Announced(epoch) => Reply::int(*epoch),
        Changed::Invited(node) => Reply::int(node.0),
        Changed::Exists => Reply::err("ERR keyspace exists already"),
        Changed::Full => {
            let most = crate::catalog::MAX_PARTITIONS;
            Reply::err(format!("ERR no more than {most} keyspaces, or partitions of them"))
        }
        Changed::Decided => Reply::ok(),
        Changed::Moving(nodes) => Reply::Simple(crate::catalog::arithmetic(*nodes).into()),
        Changed::Refused(why) => Reply::err(format!("ERR {why}")),
    }
}

fn misplaced(operation: &Operation) -> Reply {
    Reply::err(format!("ERR this group cannot do {operation:?}"))
}
