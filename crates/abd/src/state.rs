//! One replica, and what must hold for it.

use crate::query::Heard;
use crate::table::Table;
use crate::{Change, Configuration, Standing, Tag, Version};
use alloc::collections::BTreeMap;
use core::fmt;
use protocol::{Instant, NodeId, NodeSet, Now, Position, Prng};
use stdx::{Bytes, Duration, Patience, Pending, Planted};

/// What a replica is told when it starts.
#[derive(Clone, Debug)]
pub struct Config {
    /// This replica. One that is no owner coordinates, and keeps nothing.
    pub id: NodeId,
    /// Higher than in any earlier life.
    pub life: u64,
    /// Its writes of this life are counted from here: far from where the same node counts in other partitions.
    pub sequence: u64,
    /// The N that keep the registers, if its records do not say that there are newer ones.
    pub configuration: Configuration,
    /// R: so many answer a query.
    pub answers: usize,
    /// W: so many hold what an operation has ended with.
    pub acks: usize,
    /// Who has not answered for so long is asked again; for longer, where answers take longer ([`Patience`]).
    pub patience: Duration,
    /// An operation fails after this.
    pub give_up: Duration,
    /// The log may outweigh what it keeps by so much, beyond its double.
    pub spare_log: u64,
    /// Who fetches registers gets about so many bytes at a time; more where writes would outrun it.
    pub chunk_bytes: usize,
    /// And all of them together so many a second, of what was here when the first one asked; 0: no limit.
    pub fetch_rate: u64,
    /// A named bug, for tests.
    pub planted: Planted,
}

/// A replica of the registers of one partition.
#[derive(Clone, Debug)]
pub struct Abd {
    pub(crate) config: Config,
    /// Its epoch, and what it has promised.
    pub(crate) standing: Standing,
    /// This replica is about to be an owner.
    pub(crate) change: Option<Joining>,
    /// Others are, and fetch from this one.
    pub(crate) pace: Option<crate::pace::Pace>,
    /// Who was refused because of a seal: they are told when there is another epoch.
    pub(crate) refused: NodeSet,
    /// What an owner holds; empty elsewhere.
    pub(crate) table: Table,
    /// What is coordinated here, by ticket.
    pub(crate) operations: Pending<Operation>,
    /// When old owners that have not answered are asked again.
    pub(crate) fetch_again: Option<Instant>,
    /// How long each phase takes: most queries wait for no disk, and all stores do.
    pub(crate) queries: Patience,
    pub(crate) stores: Patience,
    /// The last ticket given out.
    pub(crate) tickets: u64,
    /// Writes that began here in this life.
    pub(crate) writes: u64,
    /// The last step wrote nothing: `check` has seen this table.
    pub(crate) is_unchanged: bool,
    pub(crate) ignored: Option<Ignored>,
}

/// A read or a write on its way.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    /// The host's name for it.
    pub(crate) context: u64,
    pub(crate) key: Bytes,
    pub(crate) wish: Wish,
    pub(crate) phase: Phase,
}

#[derive(Clone, Debug)]
pub(crate) enum Wish {
    Read,
    Write(Option<Bytes>),
}

/// Both kinds of operation go through these.
#[derive(Clone, Debug)]
pub(crate) enum Phase {
    /// Waits until R owners have said what they hold.
    Query(Heard),
    /// Waits until W owners hold `version` durably.
    Store { version: Version, holders: NodeSet },
}

/// An owner to be, on its way there.
#[derive(Clone, Debug)]
pub(crate) struct Joining {
    pub(crate) wanted: Change,
    /// When it heard of that.
    pub(crate) since: Instant,
    /// The old owners, but for itself.
    pub(crate) sources: BTreeMap<NodeId, Source>,
    /// Owners to be that have seen all once.
    pub(crate) near: NodeSet,
    /// They are enough: the old owners are sealed.
    pub(crate) seals: bool,
    /// This replica has all that there will be of the old epoch.
    pub(crate) is_ready: bool,
    /// Owners to be that have said so.
    pub(crate) ready: NodeSet,
}

/// An old owner, as one to be sees it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Source {
    /// The first of its records that was not fetched.
    pub(crate) next: Position,
    pub(crate) met: Met,
}

/// How much of what an old owner holds was fetched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Met {
    #[default]
    Some,
    /// All that there was at some moment.
    Once,
    /// All that there was when it was sealed.
    Sealed,
}

impl Joining {
    pub(crate) fn new(wanted: Change, me: NodeId, since: Instant) -> Joining {
        let others = wanted.from.iter().filter(|owner| *owner != me);
        Joining {
            sources: others.map(|owner| (owner, Source::default())).collect(),
            wanted,
            since,
            near: NodeSet::new(),
            seals: false,
            is_ready: false,
            ready: NodeSet::new(),
        }
    }

    fn check(&self, me: NodeId) {
        let Change { from, to, .. } = &self.wanted;
        assert!(to.contains(me) && !self.sources.contains_key(&me), "it joins by itself");
        assert!(self.sources.keys().all(|owner| from.contains(*owner)), "a stranger is asked");
        assert_eq!(self.near.overlap(to), self.near.len(), "a stranger is near");
        assert_eq!(self.ready.overlap(&self.near), self.ready.len(), "ready, and not near");
        assert!(self.seals || !self.is_ready, "it is ready before anybody is sealed");
    }

    /// Of how many old owners so much is here. `me` may be one, and knows all that it holds.
    pub(crate) fn met(&self, least: Met, me: NodeId) -> usize {
        let own = self.wanted.from.contains(me) && (self.seals || least < Met::Sealed);
        self.sources.values().filter(|source| source.met >= least).count() + usize::from(own)
    }
}

/// Why an input changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ignored {
    /// An answer to what nobody asks, or asks any more.
    NotAsked,
    /// Registers are fetched faster than they may leave.
    TooSoon,
    /// Only an owner holds registers.
    NotAnOwner,
    /// No honest replica says such a thing.
    Malformed,
    /// One of the two is in another epoch.
    OtherEpoch,
    /// It has promised not to answer in this epoch.
    Sealed,
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Ignored::NotAsked => "nobody asks",
            Ignored::NotAnOwner => "not an owner",
            Ignored::Malformed => "malformed",
            Ignored::OtherEpoch => "another epoch",
            Ignored::Sealed => "sealed",
            Ignored::TooSoon => "too soon",
        })
    }
}

impl Abd {
    /// Before its records.
    pub(crate) fn new(config: Config, _: Now, mut rng: Prng) -> Abd {
        let (n, r, w) = (config.configuration.owners.len(), config.answers, config.acks);
        assert!((1..=n).contains(&r) && (1..=n).contains(&w), "R={r} and W={w} of N={n}");
        assert!(r + w > n, "R+W={} <= N={n}: a query could miss what was stored", r + w);
        let standing = Standing { configuration: config.configuration.clone(), promised: 0 };
        Abd {
            standing,
            change: None,
            pace: None,
            refused: NodeSet::new(),
            table: Table::default(),
            operations: Pending::default(),
            fetch_again: None,
            queries: Patience::new(config.patience, config.give_up),
            stores: Patience::new(config.patience, config.give_up),
            // Answers to what an earlier life has asked are answers to nothing.
            tickets: rng.next_u64() >> 16,
            writes: config.sequence,
            is_unchanged: false,
            ignored: None,
            config,
        }
    }

    /// Why the last input changed nothing, if it did not.
    pub fn ignored(&self) -> Option<Ignored> {
        self.ignored
    }

    /// The newest version of a register that this replica holds.
    pub fn look(&self, key: &Bytes) -> Version {
        self.table.get(key)
    }

    /// All registers that were ever written, deleted ones included, in the order of their hashes.
    pub fn registers(&self) -> impl ExactSizeIterator<Item = (&Bytes, &Version)> {
        self.table.iter()
    }

    /// Reads and writes coordinated here.
    pub fn operations(&self) -> usize {
        self.operations.count()
    }

    /// Every invariant this replica can see.
    pub(crate) fn assert_invariants(&self) {
        assert!(self.keeps() || self.table.len() == 0, "it holds registers that it need not keep");
        let (Config { answers, acks, .. }, owners) = (&self.config, self.owners());
        if let Some(operation) = self.operations.last() {
            match &operation.phase {
                Phase::Query(heard) => assert!(heard.len() < *answers, "it has heard enough"),
                Phase::Store { version, holders } => {
                    assert!(version.tag > Tag::default(), "what nobody wrote is stored");
                    assert!(holders.len() < *acks, "it is done, and goes on");
                    assert_eq!(holders.overlap(owners), holders.len(), "a stranger holds it");
                }
            }
        }
        if let Some(joining) = &self.change {
            assert!(joining.wanted.epoch > self.epoch(), "it joins an epoch that is over");
            assert!(self.fetch_again.is_some(), "it waits for ever to join");
            joining.check(self.config.id);
            let promised = self.standing.promised >= joining.wanted.epoch;
            assert!(promised || !joining.seals, "it seals others, and answers itself");
        }
        assert!(
            self.change.is_some() || self.fetch_again.is_none(),
            "it fetches, and joins nothing"
        );
        assert!(self.refused.is_empty() || self.is_sealed(), "refused, and by no promise");
        if !self.is_unchanged {
            self.table.check();
        }
    }
}
