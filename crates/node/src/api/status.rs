//! What a node shows of itself.

use crate::heat::Traffic;
use stdx::{Duration, NodeId};

/// What `/readyz`, `/metrics`, INFO and the CLI show of a node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Status {
    /// See [`crate::Node::is_ready`].
    pub ready: bool,
    /// One per replica of this node.
    pub replicas: Vec<ReplicaStatus>,
    /// One per other node that was heard in this life.
    pub peers: Vec<PeerStatus>,
    /// Open client connections.
    pub clients: usize,
    /// Commands answered since start.
    pub commands: u64,
    /// Requests that ended with `CLUSTERDOWN`, since start.
    pub no_quorum: u64,
    /// Requests that ended with `UNKNOWN`, since start.
    pub unknown: u64,
    /// Proposals forwarded to another node, since start.
    pub forwarded: u64,
    /// The feature level in force in the cluster.
    pub level: u16,
    /// The highest that this node speaks.
    pub speaks: u16,
    /// How much the partitions that it leads have to do, the busiest first.
    pub traffic: Vec<Traffic>,
    /// Whether any client may see any key: there is no password, and there are no users.
    pub is_public: bool,
    /// By how much this node's clock is ahead of most others, if it is wrong; else 0.
    pub clock_ahead_ms: i64,
    /// By how many parts of a million this node's monotonic clock runs faster than those of most others at least, if
    /// that is more than leases here allow; else 0.
    pub clock_faster_ppm: i64,
    /// By how much the time of a keyspace here is ahead, at most: for so long nothing expires in it.
    pub time_ahead: Duration,
    /// What the disk has no room for, and by how many bytes more is free than must be; none if nobody looks.
    pub headroom: Option<(crate::Shortage, i64)>,
    /// Memory, and who answers.
    pub vitals: Vitals,
}

/// What an operator is warned of, and costs the same to look at however many groups there are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Vitals {
    /// The bytes that count towards `memory`.
    pub memory_used: u64,
    /// That ceiling; 0 if there is none.
    pub memory_limit: u64,
    /// Each other node that has been started, and whether it answers anybody.
    pub answering: Vec<(NodeId, bool)>,
    /// Whether a sync of the log has not returned for four of the longest election timeouts.
    pub disk_hangs: bool,
    /// Whether it has lately told its peers that it cannot keep up with them.
    pub is_swamped: bool,
    /// How long its records took lately to be durable, or messages waited for it. Not measured while it is alone.
    pub delay: Duration,
    /// Why it lets others lead for that, if it does.
    pub slowness: Option<Slowness>,
}

/// How a node falls short of its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slowness {
    /// Its machine often does not let it run.
    Starved,
    /// It takes longer than a heartbeat's interval: for its disk, its processor or its links.
    Slow,
}

/// Another node, as it is heard here.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PeerStatus {
    /// Which.
    pub node: NodeId,
    /// How suspect it is: phi, of which 1 stands for a likelihood of one in ten that it is only late, 2 of one in a
    /// hundred; or, with the fixed timeout, its silence in timeouts.
    pub suspicion: f64,
    /// For how long nothing was heard of it.
    pub silence: Duration,
    /// Through whom it is reached, if the link to it is cut.
    pub via: Option<NodeId>,
}

/// One replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// The keyspace, or `catalog`.
    pub keyspace: String,
    /// Raft's term.
    pub term: u64,
    /// The node that leads, if known.
    pub leader: Option<NodeId>,
    /// Whether this node leads.
    pub leading: bool,
    /// Committed and applied index.
    pub applied: u64,
    /// Last index in the log.
    pub last: u64,
    /// Keys in the keyspace.
    pub keys: u64,
    /// Elections this replica has won since the process started.
    pub elections: u64,
    /// Snapshots written or installed since the process started.
    pub snapshots: u64,
    /// Bytes of entries that it keeps on disk for followers that lack them.
    pub spooled: u64,
    /// Whether it differs from what a majority holds, and is being rebuilt.
    pub quarantined: bool,
    /// Whether its entries were not what its sum said, and no majority has agreed with it since.
    pub in_doubt: bool,
    /// Whether it leads, replicas differ, and no majority says which is right.
    pub disputed: bool,
    /// Whether its group takes no writes, because too many disks do not sync.
    pub stalled: bool,
    /// Whether it has yet to catch up since its node started.
    pub behind: bool,
    /// Why it is not served, if so.
    pub damaged: Option<String>,
    /// Whether it is a damaged one over quorums, which nobody leads.
    pub is_leaderless: bool,
}
