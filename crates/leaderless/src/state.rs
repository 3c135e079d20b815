//! One replica, and what must hold for it.

use crate::beaten::Quarantine;
use crate::clean::Cleaning;
use crate::counter::Counter;
use crate::hints::Hints;
use crate::lag::Lags;
use crate::log::Log;
use crate::operation::Operation;
use crate::sweep::Sweep;
use crate::table::{Place, Table, place};
use crate::{Config, Known};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use clock::{Dots, Hybrid};
use core::fmt;
use protocol::{Instant, NodeId, NodeSet, Now, Position, Prng};
use stdx::{Bytes, Duration, Litter, Patience, Pending, Timers};

/// After so many steps more is checked than what was touched: so many keys, and the hints if they are no more.
const DEEP_EVERY: u64 = 1024;
const DEEP: usize = 1024;

/// A replica of one partition: an owner of its keys, or one that helps.
#[derive(Clone, Debug)]
pub struct Leaderless {
    pub(crate) config: Config,
    /// The epoch of the configuration in its log.
    pub(crate) written_epoch: u64,
    /// What an owner knows; empty elsewhere.
    pub(crate) table: Table,
    /// Another after each start, and each time that the table is forgotten; and whether answers say it (`sweep`).
    pub(crate) incarnation: u64,
    pub(crate) incarnations: bool,
    /// Where the latest wins: what has lost.
    pub(crate) quarantine: Quarantine,
    /// What is kept for owners; empty at owners.
    pub(crate) hints: Hints,
    /// What is coordinated here, by ticket.
    pub(crate) operations: Pending<Operation>,
    /// Questions that were answered without all of the clock: who asked, and the ticket.
    pub(crate) briefed: BTreeSet<(NodeId, u64)>,
    /// Replicas that were asked something, did not answer in time, and have not been heard since.
    pub(crate) silent: BTreeSet<NodeId>,
    pub(crate) patience: Patience,
    pub(crate) timers: Timers<Timer>,
    pub(crate) sweep: Sweep,
    pub(crate) cleaning: Option<Cleaning>,
    /// When this owner last began to compare itself with each other one, and did so to the end.
    pub(crate) compared: BTreeMap<NodeId, Instant>,
    pub(crate) lags: Lags,
    /// Of a learner: owners whose knowledge it has taken over. Of one that is retired: those that have taken over its
    /// own.
    pub(crate) met: NodeSet,
    /// Where the log ended when it last met one more.
    pub(crate) met_at: Position,
    /// Retired owners with which the next sweep compares.
    pub(crate) guests: NodeSet,
    pub(crate) stamp: Hybrid,
    pub(crate) trusts_clock: bool,
    /// Whether it asks for outlines where those will do.
    pub(crate) outlines: bool,
    /// Whether it raises fences, and those that were raised here.
    pub(crate) fences: bool,
    pub(crate) fenced: Dots,
    pub(crate) counter: Counter,
    /// The last ticket given out.
    pub(crate) tickets: u64,
    pub(crate) log: Log,
    pub(crate) litter: Litter,
    pub(crate) rng: Prng,
    /// The key that this step wrote last: what `check` looks at.
    pub(crate) touched: Option<Place>,
    pub(crate) ignored: Option<Ignored>,
    pub(crate) steps: u64,
}

/// What a replica waits for, beside its operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// Hints are brought home.
    Handoff,
    /// The next sweep, or the next try of its question.
    Sweep,
    /// More keys are cleaned up.
    Clean,
    /// A write has waited too long for its dot.
    Dots,
}

/// Why an input changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ignored {
    /// Whoever says it does not belong here.
    Stranger,
    /// An answer to what nobody asks, or asks any more.
    NotAsked,
    /// A request that only an owner can meet, or for an owner that is none.
    NotAnOwner,
    /// A write that its coordinator has long settled.
    Fenced,
    /// It is said under an older configuration, or names one that is no news.
    Outdated,
    /// No honest replica says this.
    Malformed,
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Ignored::Stranger => "it comes from a stranger",
            Ignored::NotAsked => "nobody asks",
            Ignored::NotAnOwner => "not an owner",
            Ignored::Fenced => "fenced off",
            Ignored::Outdated => "outdated",
            Ignored::Malformed => "malformed",
        })
    }
}

impl Leaderless {
    /// Before its records.
    pub(crate) fn new(config: Config, now: Now, mut rng: Prng) -> Leaderless {
        assert!(!config.owners.is_empty(), "a partition without owners");
        assert!(config.staleness.is_none() || !config.sloppy, "a bound that nobody can keep");
        // Answers to what an earlier life has asked are answers to nothing.
        let tickets = rng.next_u64() >> 16;
        let mut core = Leaderless {
            written_epoch: 0,
            table: Table::default(),
            incarnation: tickets,
            incarnations: true,
            quarantine: Quarantine::default(),
            hints: Hints::default(),
            litter: Litter::default(),
            operations: Pending::default(),
            briefed: BTreeSet::new(),
            silent: BTreeSet::new(),
            patience: Patience::new(config.patience, config.give_up),
            timers: Timers::default(),
            sweep: Sweep::default(),
            cleaning: None,
            compared: BTreeMap::new(),
            lags: Lags::default(),
            met: NodeSet::new(),
            met_at: Position::default(),
            guests: NodeSet::new(),
            stamp: Hybrid::new(config.id),
            trusts_clock: true,
            outlines: true,
            fences: true,
            fenced: Dots::default(),
            counter: Counter::default(),
            tickets,
            log: Log::default(),
            rng,
            touched: None,
            ignored: None,
            steps: 0,
            config,
        };
        core.check_members();
        core.sweep_on(now);
        core
    }

    /// Why the last input changed nothing, if it did not.
    pub fn ignored(&self) -> Option<Ignored> {
        self.ignored
    }

    /// Whether this replica keeps the data, and counts.
    pub fn is_owner(&self) -> bool {
        self.config.owners.contains(self.config.id)
    }

    /// What this replica knows of a key, as an owner or for owners.
    pub fn look(&self, key: &Bytes) -> Known {
        self.known(&place(key), usize::MAX, &Dots::default())
    }

    /// All keys and what stands of them, with what each has seen beyond the clock.
    pub fn keys(&self) -> impl Iterator<Item = (&Bytes, &Known)> {
        self.table.between(0, u64::MAX).map(|((_, key), held)| (key, &held.known))
    }

    /// All writes that an owner has seen.
    pub fn clock(&self) -> &Dots {
        self.table.clock.all()
    }

    /// For some moments after an acknowledgement: how likely `answers` owners, chosen by chance, all lack the write;
    /// and on how many writes that rests, all coordinated here.
    pub fn misses(&self, answers: usize) -> (Vec<(Duration, f64)>, u64) {
        (self.lags.misses(self.config.owners.len(), answers), self.lags.writes())
    }

    /// How much is where.
    pub fn counts(&self) -> Counts {
        Counts {
            keys: self.table.len(),
            tombstones: self.table.graves(),
            unsettled: self.table.unsettled(),
            hints: self.hints.len(),
            operations: self.operations.count(),
        }
    }

    /// Every invariant this replica can see.
    pub(crate) fn assert_invariants(&self) {
        let owns = self.config.owns();
        assert!(owns || self.is_retired() || self.table.len() == 0, "only owners have a table");
        assert!(!self.silent.contains(&self.config.id), "silent towards itself");
        assert_eq!(
            self.cleaning.is_some(),
            self.timers.get(Timer::Clean).is_some(),
            "not cleaning"
        );
        assert!(self.hints.len() == 0 || self.timers.get(Timer::Handoff).is_some(), "a hint rots");
        let sweeps = self.sweeps();
        assert_eq!(sweeps, self.timers.get(Timer::Sweep).is_some(), "it sweeps, or it does not");
        assert!(self.sweep.comparison.is_none() || sweeps, "a comparison outside of a sweep");
        if let Some(place) = &self.touched {
            self.table.check(place, self.table.held(place));
        }
        if self.steps.is_multiple_of(DEEP_EVERY) {
            if self.hints.len() <= DEEP {
                self.hints.check();
            }
            let from = Prng::new(self.steps).next_u64();
            let keys = self.table.between(from, u64::MAX).chain(self.table.between(0, from));
            keys.take(DEEP).for_each(|(place, held)| self.table.check(place, Some(held)));
        }
    }
}

/// How much is where, for whoever watches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Keys of which anything is known, tombstones included.
    pub keys: usize,
    /// Keys of which a tombstone stands.
    pub tombstones: usize,
    /// Keys that have seen what the clock has not.
    pub unsettled: usize,
    /// Keys held for owners.
    pub hints: usize,
    /// Reads and writes coordinated here.
    pub operations: usize,
}
