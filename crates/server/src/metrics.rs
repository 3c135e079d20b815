//! What a node counts, in Prometheus' words: base units, `_total` on counters.

use crate::tls::Outlook;
use node::{PeerStatus, ReplicaStatus, Status, Vitals};
use prometheus_client::encoding::{EncodeLabelSet, text};
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use std::sync::atomic::AtomicU64;
use stdx::{Duration, NodeId};

/// Kept by the log thread, read at each scrape.
#[derive(Clone, Debug)]
pub(crate) struct LogMetrics {
    syncs: Counter,
    bytes: Counter,
    seconds: Histogram,
    pub(crate) scrub: ScrubMetrics,
}

/// Kept by the task that scrubs.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScrubMetrics {
    pub(crate) bytes: Counter,
    pub(crate) passes: Counter,
    pub(crate) flaws: Counter,
    pub(crate) flawed: Gauge,
}

impl Default for LogMetrics {
    fn default() -> LogMetrics {
        LogMetrics {
            syncs: Counter::default(),
            bytes: Counter::default(),
            // 50 us to 1.6 s: from a good NVMe drive to one that should be replaced.
            seconds: Histogram::new(exponential_buckets(50e-6, 2.0, 16)),
            scrub: ScrubMetrics::default(),
        }
    }
}

impl LogMetrics {
    /// One append and sync, done.
    pub(crate) fn wrote(&self, took: Duration, bytes: usize) {
        self.syncs.inc();
        self.bytes.inc_by(bytes as u64);
        self.seconds.observe(took.as_secs_f64());
    }
}

/// What the machine itself knows at a scrape.
#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) clients: usize,
    pub(crate) refused: u64,
    /// Seconds of busy polling.
    pub(crate) polled: f64,
    pub(crate) peers: Vec<PeerMetrics>,
    pub(crate) log: LogMetrics,
    pub(crate) tls: Option<Outlook>,
}

/// One link to a peer.
#[derive(Debug)]
pub(crate) struct PeerMetrics {
    pub(crate) peer: NodeId,
    pub(crate) up: bool,
    pub(crate) dropped: u64,
    pub(crate) sent: u64,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct ByKeyspace {
    keyspace: String,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct ByKind {
    kind: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct ByPeer {
    peer: u64,
}

/// The text of `/metrics`. A registry per scrape: the values live in the node's status, so there is no second
/// copy that could disagree with it.
pub(crate) fn render(status: &Status, machine: Machine) -> String {
    let mut registry = Registry::default();
    let Machine { clients, refused, polled, peers, log, tls } = machine;
    let count = ConstCounter::new(status.commands);
    registry.register("atoll_commands", "Commands answered", count);
    let open = ConstGauge::new(i64::try_from(clients).unwrap_or(i64::MAX));
    registry.register(
        "atoll_clients",
        "Places taken of max-clients: connections, and calls of etcd clients",
        open,
    );
    let count = ConstCounter::new(refused);
    registry.register("atoll_clients_refused", "Clients refused at max-clients", count);
    let count = ConstCounter::new(status.forwarded);
    registry.register("atoll_forwarded", "Requests forwarded to another node", count);
    let ready = ConstGauge::new(i64::from(status.ready));
    registry.register("atoll_ready", "Whether every replica here knows a leader", ready);

    let level = ConstGauge::new(i64::from(status.level));
    registry.register("atoll_feature_level", "Feature level in force in the cluster", level);
    let level = ConstGauge::new(i64::from(status.speaks));
    registry.register("atoll_feature_level_spoken", "Highest level this node speaks", level);

    let ahead = ConstGauge::new(status.clock_ahead_ms);
    let help = "By how much this node's clock is ahead of most others, if it is wrong; else 0";
    registry.register("atoll_clock_ahead_milliseconds", help, ahead);
    let faster = ConstGauge::new(status.clock_faster_ppm);
    let help =
        "By how much this node's clock runs faster than most others, if leases forbid it; else 0";
    registry.register("atoll_clock_faster_ppm", help, faster);
    let ahead = ConstGauge::new(status.time_ahead.as_secs_f64());
    let help =
        "For how long nothing expires in a keyspace here, since a wrong clock has stamped it";
    registry.register("atoll_keyspace_time_ahead_seconds", help, ahead);

    if let Some((shortage, bytes)) = status.headroom {
        let help = "What the disk has no room for: 0 nothing, 1 commands that add, 2 any write";
        registry.register("atoll_disk_shortage", help, ConstGauge::new(shortage as i64));
        let help = "How much more is free than must be for keyspaces to grow";
        registry.register("atoll_disk_headroom_bytes", help, ConstGauge::new(bytes));
    }

    let errors = Family::<ByKind, Counter>::default();
    errors.get_or_create(&ByKind { kind: "no_quorum" }).inc_by(status.no_quorum);
    errors.get_or_create(&ByKind { kind: "unknown" }).inc_by(status.unknown);
    registry.register("atoll_errors", "Requests answered with an error of the cluster", errors);

    registry.register("atoll_log_syncs", "Syncs of the write-ahead log", log.syncs);
    registry.register("atoll_log_written_bytes", "Bytes of records written", log.bytes);
    let (help, unit) = ("Time of one append and sync of the log", Unit::Seconds);
    registry.register_with_unit("atoll_log_sync", help, unit, log.seconds);
    let help = "Time for which threads without work stayed awake";
    registry.register_with_unit("atoll_busy_poll", help, Unit::Seconds, ConstCounter::new(polled));
    let count = ConstCounter::new(crate::stderr::lost());
    registry.register("atoll_stderr_lost_lines", "Lines that standard error did not take", count);
    scrubbed(&mut registry, log.scrub);
    certificates(&mut registry, tls);
    replicas(&mut registry, &status.replicas);
    heard(&mut registry, &status.peers);
    vitals(&mut registry, &status.vitals);
    links(&mut registry, &peers);

    let mut out = String::new();
    text::encode(&mut out, &registry).expect("writing to a string cannot fail");
    out
}

fn certificates(registry: &mut Registry, tls: Option<Outlook>) {
    let Some(Outlook { end, is_spoiled }) = tls else { return };
    let help =
        "Whether the files of TLS cannot be used, so that the node would not start, or be let in";
    registry.register("atoll_tls_files_unusable", help, ConstGauge::new(i64::from(is_spoiled)));
    if let Some(end) = end {
        let help = "When the first of the certificates that this node shows ends, since 1970";
        registry.register("atoll_tls_expiry_timestamp_seconds", help, ConstGauge::new(end));
    }
}

fn vitals(registry: &mut Registry, vitals: &Vitals) {
    let bytes = |count: u64| ConstGauge::new(i64::try_from(count).unwrap_or(i64::MAX));
    let help = "What counts towards the ceiling";
    registry.register("atoll_memory_used_bytes", help, bytes(vitals.memory_used));
    let help = "Above this, writes that add are refused; 0 without a ceiling";
    registry.register("atoll_memory_limit_bytes", help, bytes(vitals.memory_limit));
    let silent = Family::<ByPeer, Gauge<i64>>::default();
    for (node, answers) in &vitals.answering {
        silent.get_or_create(&ByPeer { peer: node.0 }).set(i64::from(!answers));
    }
    registry.register("atoll_peer_silent", "1 while the peer is given up for dead", silent);
    let hangs = ConstGauge::new(i64::from(vitals.disk_hangs));
    registry.register("atoll_disk_hangs", "1 while a sync of the log does not return", hangs);
    let swamped = ConstGauge::new(i64::from(vitals.is_swamped));
    registry.register("atoll_swamped", "1 while it cannot keep up with its peers", swamped);
    let help = "How long its records take to be durable, or messages wait for it";
    registry.register("atoll_delay_seconds", help, ConstGauge::new(vitals.delay.as_secs_f64()));
    let slow = ConstGauge::new(match vitals.slowness {
        None => 0_i64,
        Some(node::Slowness::Starved) => 1,
        Some(node::Slowness::Slow) => 2,
    });
    registry.register("atoll_slow", "It lets others lead: 1 while starved, 2 while slow", slow);
}

fn scrubbed(registry: &mut Registry, scrub: ScrubMetrics) {
    registry.register("atoll_log_scrubbed_bytes", "Bytes of the log read back", scrub.bytes);
    registry.register("atoll_log_scrubs", "Passes over the whole log", scrub.passes);
    registry.register("atoll_log_flaws", "Files of the log found damaged in use", scrub.flaws);
    registry.register("atoll_log_flawed", "1 while such a file is still needed", scrub.flawed);
}

type Gauges = Family<ByKeyspace, Gauge<i64>>;

fn replicas(registry: &mut Registry, replicas: &[ReplicaStatus]) {
    let mut gauge = |name: &str, help: &str, of: &dyn Fn(&ReplicaStatus) -> Option<u64>| {
        let family = Gauges::default();
        for (replica, value) in replicas.iter().filter_map(|it| Some((it, of(it)?))) {
            let label = ByKeyspace { keyspace: replica.keyspace.clone() };
            family.get_or_create(&label).set(i64::try_from(value).unwrap_or(i64::MAX));
        }
        registry.register(name, help, family);
    };
    let mut raft = |name: &str, help: &str, of: fn(&ReplicaStatus) -> u64| {
        gauge(name, help, &|r| (!r.is_leaderless).then(|| of(r)));
    };
    raft("atoll_raft_term", "Raft's current term", |r| r.term);
    raft("atoll_raft_applied_index", "Index applied", |r| r.applied);
    raft("atoll_raft_last_index", "Last index in the log", |r| r.last);
    raft("atoll_raft_leader", "Whether this node leads", |r| u64::from(r.leading));
    raft("atoll_raft_spooled_bytes", "Entries kept on disk for followers", |r| r.spooled);
    raft("atoll_raft_stalled", "Whether too many disks do not sync", |r| u64::from(r.stalled));
    gauge("atoll_keys", "Keys in the keyspace", &|r| Some(r.keys));
    let help = "Whether the replica differs from a majority and is rebuilt";
    gauge("atoll_quarantined", help, &|r| Some(u64::from(r.quarantined)));
    let help = "Whether its entries were not what its sum said, and no majority has agreed since";
    gauge("atoll_in_doubt", help, &|r| Some(u64::from(r.in_doubt)));
    let help = "Whether it leads, replicas differ, and no majority says which is right";
    gauge("atoll_disputed", help, &|r| Some(u64::from(r.disputed)));
    let help = "Whether the log is damaged and the replica not served";
    gauge("atoll_damaged", help, &|r| Some(u64::from(r.damaged.is_some())));
    let mut counter = |name: &str, help: &str, of: &dyn Fn(&ReplicaStatus) -> u64| {
        let family = Family::<ByKeyspace, Counter<u64, AtomicU64>>::default();
        for replica in replicas {
            let label = ByKeyspace { keyspace: replica.keyspace.clone() };
            family.get_or_create(&label).inc_by(of(replica));
        }
        registry.register(name, help, family);
    };
    counter("atoll_raft_elections", "Elections won", &|r| r.elections);
    counter("atoll_raft_snapshots", "Snapshots written or installed", &|r| r.snapshots);
}

fn heard(registry: &mut Registry, peers: &[PeerStatus]) {
    let suspicion = Family::<ByPeer, Gauge<f64, AtomicU64>>::default();
    let detour = Family::<ByPeer, Gauge<i64>>::default();
    for peer in peers {
        let label = ByPeer { peer: peer.node.0 };
        suspicion.get_or_create(&label).set(peer.suspicion);
        detour.get_or_create(&label).set(i64::from(peer.via.is_some()));
    }
    let help = "How suspect the peer is: phi, or with the fixed timeout its silence in timeouts";
    registry.register("atoll_peer_suspicion", help, suspicion);
    registry.register("atoll_peer_detour", "1 while the peer is reached by way of another", detour);
}

fn links(registry: &mut Registry, peers: &[PeerMetrics]) {
    let (up, dropped, sent) = (
        Family::<ByPeer, Gauge<i64>>::default(),
        Family::<ByPeer, Counter>::default(),
        Family::<ByPeer, Counter>::default(),
    );
    for link in peers {
        let label = ByPeer { peer: link.peer.0 };
        up.get_or_create(&label).set(i64::from(link.up));
        dropped.get_or_create(&label).inc_by(link.dropped);
        sent.get_or_create(&label).inc_by(link.sent);
    }
    registry.register("atoll_peer_up", "Whether the link to the peer is up", up);
    registry.register("atoll_peer_dropped", "Messages dropped on the way to the peer", dropped);
    registry.register("atoll_peer_sent_bytes", "Bytes queued for the peer", sent);
}
