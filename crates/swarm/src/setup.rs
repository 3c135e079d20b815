//! The configuration of a run: drawn from the seed, the faults as well as the cluster and its clients.

use crate::joins::members;
use crate::mix::{mixed, nemesis};
use crate::options::Options;
use crate::schedule::power;
use node::{Address, Config, TablesConfig};
use sim::{NemesisConfig, Ntp, Spread, WorldConfig};
use stdx::{Duration, NodeId, Planted, Prng, WallClock};

/// What goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Profile {
    /// Nothing.
    Calm,
    /// A bad network, nothing else.
    Rough,
    /// Nodes crash and pause.
    Crashes,
    /// The network splits in every way.
    Partitions,
    /// The power of all nodes fails at one moment, more than once.
    Power,
    /// Pauses and wrong clocks.
    Clocks,
    /// Leaders come and go: short timeouts, short faults, one on the heels of the other.
    Churn,
    /// Everything, of each kind or not as the seed says (Groce et al. 2012, "Swarm Testing").
    Mixed,
    /// Disks that are slow, full, or fail to sync; crashes.
    Disks,
    /// What links carry is damaged; crashes. Only on request.
    Damaged,
    /// Reads by lease beside clocks that run apart: leaders that pause or are cut off, in one direction or both.
    Leases,
    /// A node starts again on an earlier copy of its disk, while a second is late and the third is away.
    Restored,
    /// Nodes of an older version are replaced one by one.
    Upgrades,
    /// Bits flip in the logs of nodes that have crashed; pauses and cuts. Only on request.
    Rot,
    /// Logs are scrubbed and found damaged, amid the faults of `Churn`. Only on request.
    Misreads,
}

impl Profile {
    /// All but the calm one.
    pub const FAULTY: [Profile; 14] = [
        Profile::Rough,
        Profile::Crashes,
        Profile::Partitions,
        Profile::Power,
        Profile::Clocks,
        Profile::Churn,
        Profile::Mixed,
        Profile::Disks,
        Profile::Damaged,
        Profile::Leases,
        Profile::Restored,
        Profile::Upgrades,
        Profile::Rot,
        Profile::Misreads,
    ];

    /// How often it is drawn: what finds more bugs, more often.
    fn weight(self) -> u64 {
        match self {
            // On request, and drawn apart from the others.
            Profile::Calm | Profile::Damaged | Profile::Leases => 0,
            Profile::Restored | Profile::Upgrades | Profile::Rot | Profile::Misreads => 0,
            Profile::Rough | Profile::Clocks => 1,
            Profile::Partitions => 2,
            Profile::Mixed => 3,
            Profile::Crashes => 6,
            Profile::Disks => 9,
            Profile::Power => 14,
            Profile::Churn => 10,
        }
    }
}

/// What clients do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Workload {
    /// Unique values written, read, conditionally written, deleted.
    Registers,
    /// INCRBY and GET: shows what happened twice.
    Counters,
    /// APPEND and GET: shows order, loss and repetition.
    Append,
    /// Keys with an expiry.
    Expiry,
    /// WATCH, MULTI, EXEC, MSET, MGET.
    Transactions,
    /// Keyspaces declared while their keys are written; SELECT.
    Keyspaces,
    /// Fields of hashes, members of sets and sorted sets, elements of lists. Not drawn: the caller wants it.
    Collections,
    /// Thousands of keys, long pipelines and values, long lives. Not drawn either.
    Bulk,
    /// Workers that wait for elements, beside clients that use all else. Nor is this.
    Queues,
}

impl Workload {
    /// All that are drawn.
    pub const ALL: [Workload; 6] = [
        Workload::Registers,
        Workload::Counters,
        Workload::Append,
        Workload::Expiry,
        Workload::Transactions,
        Workload::Keyspaces,
    ];

    /// How often it is drawn. Nothing is overwritten where values only grow: what is lost, doubled or out of order
    /// stays visible.
    fn weight(self) -> u64 {
        match self {
            Workload::Registers | Workload::Expiry | Workload::Collections => 2,
            Workload::Transactions | Workload::Keyspaces | Workload::Bulk | Workload::Queues => 2,
            Workload::Counters => 3,
            Workload::Append => 6,
        }
    }

    /// Whether keys or waits expire: then clocks must not jump, or nobody could say when.
    pub(crate) fn expires(self) -> bool {
        matches!(self, Workload::Expiry | Workload::Bulk | Workload::Queues)
    }
}

/// One of `all`, as often as its weight says.
fn weighted<T: Copy>(all: &[T], weight: fn(T) -> u64, prng: &mut Prng) -> T {
    let mut drawn = prng.below(all.iter().map(|one| weight(*one)).sum());
    for one in all {
        match drawn.checked_sub(weight(*one)) {
            None => return *one,
            Some(rest) => drawn = rest,
        }
    }
    unreachable!("drawn below the sum")
}

/// A run's constants.
#[derive(Clone, Debug)]
pub struct Setup {
    /// What goes wrong.
    pub profile: Profile,
    /// What clients do.
    pub workload: Workload,
    /// What the world is like.
    pub world: WorldConfig,
    /// What every node is told, but for its number.
    pub node: Config,
    /// The size of a log's segments.
    pub segment_bytes: u64,
    /// Faults and load end after this long.
    pub length: Duration,
    /// [`Options::witness`].
    pub witness: bool,
    /// [`Options::uneven`].
    pub uneven: bool,
    /// [`Options::ambush`].
    pub ambush: bool,
    /// Whether every second client sends READONLY first: replicas of its node answer what it reads.
    pub read_here: bool,
    /// Links that are cut, from the first node to the second, when all else is healed: progress is demanded all the
    /// same, if there is a way around them.
    pub stay_cut: Vec<(NodeId, NodeId)>,
}

/// What a plan is made from.
#[derive(Clone, Debug)]
pub(crate) struct Draw {
    pub(crate) setup: Setup,
    pub(crate) nemesis: Option<NemesisConfig>,
    /// So long before the end the nemesis rests.
    pub(crate) lull: Duration,
    /// Power cuts: when, and for how long.
    pub(crate) power: Vec<(Duration, Duration)>,
    pub(crate) clients: u64,
    /// Between two requests of a client.
    pub(crate) think: Duration,
    /// Longer values make snapshots come sooner.
    pub(crate) padding: usize,
    pub(crate) moves: bool,
    pub(crate) cuts: bool,
}

pub(crate) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

impl Draw {
    pub(crate) fn of(seed: u64, options: &Options) -> Draw {
        if let Some(pace) = options.pace {
            return pace.draw(seed, options);
        }
        let prng = &mut Prng::new(seed).fork(100);
        // What came later is drawn apart, so that it does not shift what was there.
        let mix = &mut Prng::new(seed).fork(103);
        let drawn = weighted(&Profile::FAULTY, Profile::weight, prng);
        let reads = &mut Prng::new(seed).fork(104);
        let drawn = if reads.chance(1, 16) { Profile::Leases } else { drawn };
        let drawn = match Prng::new(seed).fork(105).below(32) {
            0 => Profile::Restored,
            1 => Profile::Upgrades,
            _ => drawn,
        };
        let profile = options.profile.unwrap_or(drawn);
        let profile = if options.faults { profile } else { Profile::Calm };
        let drawn = weighted(&Workload::ALL, Workload::weight, prng);
        let workload = options.workload.unwrap_or(drawn);
        let length = ms(prng.range(4_500, 8_000));
        let mut world = world(profile, workload, options.planted, prng);
        let moves = crate::moves::drawn(seed, options, (profile, &mut world.nodes));
        let founders = crate::joins::founders(seed, options, (moves, world.nodes));
        if profile == Profile::Clocks && !workload.expires() && mix.chance(1, 2) {
            let (poll, error) = (ms(mix.range(50, 1_000)), ms(mix.range(1, 100)));
            world.clock.ntp = Some(Ntp { poll, error });
        }
        let mut setup = Setup {
            profile,
            workload,
            node: node_config(profile, founders, options.planted, prng),
            world,
            segment_bytes: 1 << prng.range(14, 18),
            length,
            // What was durable on a disk that is gone is durable no more.
            witness: options.witness && profile != Profile::Restored,
            uneven: options.uneven,
            // A copy of a disk that starts again and again is not told from the disk.
            ambush: options.ambush && profile != Profile::Restored,
            read_here: reads.chance(1, 3),
            stay_cut: Vec::new(),
        };
        setup.stay_cut = crate::peace::stay_cut(&setup, &mut Prng::new(seed).fork(122));
        setup.node.replace_after = crate::joins::replace_after(seed, &setup);
        let leases = reads.chance(1, 3) || profile == Profile::Leases;
        setup.promise(seed, options, leases);
        let cuts = crate::cuts::drawn(seed, options, &mut setup);
        if profile == Profile::Upgrades {
            // What the older version knows.
            (setup.node.default_contract, setup.node.tables) = (None, TablesConfig::default());
        }
        let nemesis = nemesis(profile, workload, prng).map(|faults| mixed(profile, faults, mix));
        // Among few requests each finds a node that has slept, and keys that nobody has overwritten.
        let sparse = profile == Profile::Clocks && workload == Workload::Expiry;
        let rare = if sparse { *mix.pick(&[1, 4, 4]) } else { 1 };
        Draw {
            setup,
            nemesis,
            // A leader that stays shows what the node that crashes last has lost.
            lull: if mix.chance(1, 2) { ms(500) } else { Duration::ZERO },
            power: power(profile, length, prng),
            clients: prng.range(3, 6),
            think: ms(prng.range(5, 40)) * rare,
            padding: if prng.chance(1, 3) { 0 } else { prng.index(400) },
            moves,
            cuts,
        }
    }
}

impl Setup {
    /// By how much the wall clocks of two nodes may differ: what expiry may be early or late.
    pub(crate) fn clock_error(&self) -> Duration {
        self.world.clock.skew * 2 + ms(2)
    }

    /// How long a client waits before it gives up a connection.
    pub(crate) fn patience(&self) -> Duration {
        self.node.request_timeout + self.node.request_timeout / 2
    }
}

fn world(profile: Profile, workload: Workload, planted: Planted, prng: &mut Prng) -> WorldConfig {
    let rough = WorldConfig::rough(prng);
    let bad = match profile {
        Profile::Calm => false,
        Profile::Rough | Profile::Mixed => true,
        _ => prng.chance(1, 2),
    };
    let mut config = if bad { rough } else { WorldConfig::default() };
    config.nodes = if prng.chance(1, 6) { 5 } else { 3 };
    config.planted = planted;
    if matches!(profile, Profile::Restored | Profile::Upgrades) {
        config.nodes = 3;
    }
    if profile == Profile::Clocks {
        config.clock.drift_ppm = prng.below(20_000);
    }
    if profile == Profile::Leases {
        config.clock.drift_ppm = *prng.pick(&[100, 20_000, 100_000]);
        config.net.delay = Spread::micros(50, 2_000, 9_000);
    }
    if matches!(profile, Profile::Churn | Profile::Misreads) {
        config.net.late_ppm = 700_000;
        config.net.reorder_ppm = prng.below(300_000);
    }
    if !bad && profile != Profile::Calm {
        // Slower disks than a test would like: more that is written and not yet synced.
        config.disk.sync.max = Duration::from_micros(prng.range(500, 15_000));
    }
    if matches!(profile, Profile::Power | Profile::Crashes | Profile::Disks) {
        // The longer a sync, the more there is to lose; what is sent twice is acknowledged twice.
        config.disk.sync.max = Duration::from_micros(prng.range(10_000, 60_000));
        config.net.duplicate_ppm = if prng.chance(1, 4) { 0 } else { prng.below(500_000) };
    }
    let slow = match profile {
        Profile::Calm | Profile::Rough => false,
        Profile::Power => prng.chance(2, 3),
        _ => !bad && prng.chance(1, 3),
    };
    if slow {
        // Slow nodes on a fast network: what waits for the next turn falls behind what peers answer.
        config.turn = Spread { min: Duration::from_micros(500), ..Spread::micros(0, 5_000, 9_000) };
        config.net.delay = Spread::micros(10, 100, 1_000);
    }
    if workload.expires() {
        // A small error makes a small one show.
        let none = profile != Profile::Calm && prng.chance(3, 4);
        config.clock.skew = if none { Duration::ZERO } else { ms(prng.range(20, 120)) };
    }
    config
}

fn node_config(profile: Profile, nodes: u64, planted: Planted, prng: &mut Prng) -> Config {
    let election = match profile {
        Profile::Churn | Profile::Misreads | Profile::Leases => prng.range(50, 120),
        // A leader that pauses leads on.
        Profile::Clocks => prng.range(250, 500),
        _ => prng.range(90, 300),
    };
    let request_timeout = ms(prng.range(600, 2_500));
    // The less timeouts differ, the more often two nodes stand at once.
    let drawn = *prng.pick(&[1, 8, 12, 16, 20, 24]);
    let apart = if profile == Profile::Calm { 1 } else { drawn };
    Config {
        cluster: "swarm".into(),
        node: NodeId(1),
        members: members(nodes),
        address: Address::default(),
        invitation: None,
        zone: String::new(),
        request_timeout,
        // Pipelines are judged key by key in either case.
        clients: node::ClientsConfig { is_ordered_by_key: election % 5 < 2, ..Default::default() },
        max_value: 1 << 20,
        election: (ms(election), ms(election + election / apart)),
        usual_election: None,
        heartbeat: ms(election / 6),
        // A quarter of the clusters is crowded: always, or as its timers come and go.
        crowd: match election % 8 {
            1 => 0,
            5 => 8,
            _ => node::CROWD,
        },
        detector: crate::joins::detector(election),
        replace_after: None,
        rebalance: true,
        snapshot_bytes: prng.range(1 << 10, 12 << 10),
        // Of a third of the clusters, told by a number drawn already; a snapshot takes some tenths of a second.
        transfer_rate: if election % 3 == 0 { 32 << 10 } else { 0 },
        chunk_bytes: usize::try_from(prng.range(128, 1024)).expect("small"),
        default_contract: None,
        misses: *prng.pick(&[(0, 1), (1, 4), (9, 10), (9, 10)]),
        tables: crate::engines::tables(prng),
        sizes: Default::default(),
        level: node::LEVEL,
        version: "swarm",
        started: WallClock(0),
        planted,
    }
}
