//! What the caller wants of a run, and the kinds of worlds that have no file of their own.

use crate::pace::Pace;
use crate::setup::{Profile, Workload};
use stdx::Planted;

/// What the caller wants of a run; the rest is drawn.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The planted bug; needs the feature `mutants` of `stdx`.
    pub planted: Planted,
    /// Whether anything goes wrong at all.
    pub faults: bool,
    /// Not drawn, but this.
    pub workload: Option<Workload>,
    /// Not drawn, but this.
    pub profile: Option<Profile>,
    /// Whether reads of `default` are by lease; not drawn, but this.
    pub leases: Option<bool>,
    /// Whether keyspaces move from nodes to nodes; not drawn, but this.
    pub moves: Option<bool>,
    /// Whether nodes come and go; not drawn, but this. Only where keyspaces move.
    pub joins: Option<bool>,
    /// Whether partitions are split and joined; not drawn, but this.
    pub cuts: Option<bool>,
    /// Whether `default` has several partitions; not drawn, but this.
    pub partitions: Option<bool>,
    /// Whether each partition of `default` has a replica that is a witness; never drawn.
    pub witness_replica: bool,
    /// Whether an operator has replicas rebuilt; never drawn.
    pub rebuilds: bool,
    /// Whether one takes backups and restores them; never drawn.
    pub backups: bool,
    /// Whether links carry little, beside what else goes wrong; never drawn.
    pub narrow: bool,
    /// Whether disks stall together, likewise.
    pub stalls: bool,
    /// Whether nodes sleep through elections, likewise.
    pub sleepy: bool,
    /// Whether nodes cannot keep up, likewise.
    pub starved: bool,
    /// Whether clients set short deadlines, likewise.
    pub hasty: bool,
    /// Whether there are zones and a ceiling of memory, likewise.
    pub cramped: bool,
    /// Whether each life of a node has an election timeout of its own, likewise.
    pub uneven: bool,
    /// Whether operators give orders that come late, likewise.
    pub orders: bool,
    /// Whether nodes are struck just as they take a rare step, likewise.
    pub ambush: bool,
    /// Neither cluster nor load is drawn, but this.
    pub pace: Option<Pace>,
    /// Whether the onlooker compares each applied entry with what is durable on a majority. Off where a planted
    /// bug must show in what clients and replicas see.
    pub witness: bool,
    /// How many moments of its story to keep; 0 is fastest.
    pub story: usize,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            planted: Planted::NONE,
            faults: true,
            workload: None,
            profile: None,
            leases: None,
            moves: None,
            joins: None,
            cuts: None,
            partitions: None,
            witness_replica: false,
            rebuilds: false,
            backups: false,
            narrow: false,
            stalls: false,
            sleepy: false,
            starved: false,
            hasty: false,
            cramped: false,
            uneven: false,
            orders: false,
            ambush: false,
            pace: None,
            witness: true,
            story: 0,
        }
    }
}

impl Options {
    /// Logs rot. In every third world members and partitions change, and every fourth has a witness.
    pub fn rot(seed: u64) -> Options {
        let always = seed.is_multiple_of(3).then_some(true);
        Options {
            profile: Some(Profile::Rot),
            moves: always,
            joins: always,
            cuts: always,
            witness_replica: seed.is_multiple_of(4),
            ..Options::default()
        }
    }

    /// The same worlds, with narrow links and any profile.
    pub fn narrow(seed: u64) -> Options {
        Options { profile: None, narrow: true, ..Options::rot(seed) }
    }

    /// Or with disks that stall together.
    pub fn stalls(seed: u64) -> Options {
        Options { profile: None, stalls: true, ..Options::rot(seed) }
    }

    /// Or with clients that append, and give up soon.
    pub fn hasty(seed: u64) -> Options {
        Options {
            profile: None,
            hasty: true,
            workload: Some(Workload::Append),
            ..Options::rot(seed)
        }
    }

    /// Or with workers; in every fifth, replicas are rebuilt.
    pub fn queues(seed: u64) -> Options {
        let (workload, rebuilds) = (Some(Workload::Queues), seed % 5 == 4);
        Options { profile: None, workload, rebuilds, ..Options::rot(seed) }
    }

    /// Or with backups; in every third world partitions change though members do not.
    pub fn backups(seed: u64) -> Options {
        let cuts = (seed % 3 < 2).then_some(true);
        Options { profile: None, backups: true, cuts, ..Options::rot(seed) }
    }
}
