//! What a node hears from and says to the machine around it (`server`, or `swarm` in the simulator).

mod status;

pub use status::{PeerStatus, ReplicaStatus, Slowness, Status, Vitals};

use crate::contract::Contract;
use crate::gateway::HangUp;
use crate::invitation::Invitation;
use crate::resize::Sizes;
use alloc::collections::BTreeMap;
use stdx::{Bytes, Duration, NodeId, Planted, Position, WallClock};
use storage::{Answer, Ask};
use wire::resp::Args;
use wire::wire_struct;

/// A client connection, numbered by the machine around the node; never reused within a life.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnId(pub u64);

impl From<ConnId> for u64 {
    fn from(id: ConnId) -> u64 {
        id.0
    }
}

/// From the machine to the node.
#[derive(Clone, Debug)]
pub enum Request {
    /// A client connected from `address` (text, for CLIENT LIST).
    Open {
        /// The connection.
        conn: ConnId,
        /// Its address, `ip:port`.
        address: String,
    },
    /// Complete commands a client sent, in order. Replies come in the same order.
    Commands {
        /// The connection.
        conn: ConnId,
        /// As parsed from RESP; none is empty.
        commands: Vec<Args>,
    },
    /// The bytes of the [`Output::Reply`] that asked for a `report` were written to the client.
    Written {
        /// The connection.
        conn: ConnId,
    },
    /// The client has closed its half: it says no more, but may still read what it asked for.
    Ended {
        /// The connection.
        conn: ConnId,
    },
    /// The client is gone, or broke the protocol.
    Closed {
        /// The connection.
        conn: ConnId,
    },
    /// Another node of the cluster says that this one was struck out.
    Dismissed,
    /// At a peer's address runs a cluster of this name that has no such node.
    Unwanted,
    /// The same, but it had one and has struck that out. This node does not know its own cluster's number to compare.
    Former,
    /// The node is about to be stopped: others are to lead what it leads ([`crate::Node::is_resigning`]).
    Resign,
    /// No more commands will come: clients that wait for an element are told to go elsewhere.
    Drain,
    /// The log has a [flaw](storage::Flaw). Said every few dozen milliseconds until it is gone.
    Vacate {
        /// The node is to need no record below this.
        before: Position,
    },
    /// How much room the disk has. Said some ten times a second, or never.
    Space(storage::Space),
    /// What the engine answers to an [`Output::Table`], in the order of those.
    Table(Answer),
}

/// From the node to the machine.
#[derive(Clone, Debug)]
pub enum Output {
    /// Bytes for a client: the replies to its next `answered` commands, encoded for its protocol version.
    Reply {
        /// The connection.
        conn: ConnId,
        /// RESP2 or RESP3.
        bytes: Vec<u8>,
        /// How many commands these bytes answer.
        answered: usize,
        /// Whether [`Request::Written`] is wanted once they are written: a client that does not read is not
        /// served further.
        report: bool,
    },
    /// Bytes that answer no command, and that many clients get: a long message, which is not copied for each.
    Shared {
        /// The connection; they stand in order with its replies.
        conn: ConnId,
        /// RESP2 or RESP3.
        bytes: Bytes,
    },
    /// Close the connection.
    Close {
        /// The connection.
        conn: ConnId,
        /// Whether everything before is to be written first (QUIT), or not (CLIENT KILL: its client may not read).
        flush: bool,
    },
    /// Whether a client has yet to say who it is; none has unless this was said. Of such a one little is read.
    Stranger {
        /// The connection.
        conn: ConnId,
        /// From now on.
        is: bool,
    },
    /// For the engine of tables on disk, which carries out one after the other ([`storage::Engine`]). Its files
    /// are of no use to a later life.
    Table(Ask),
    /// Something an operator wants to read: the machine logs it.
    Event(Event),
    /// The other nodes, and where they are reached from now on.
    Neighbours(Neighbours),
    /// The cluster does without this node from now on, as somebody wanted: the machine ends it in good order.
    Dismissed,
    /// The node must not go on, for this reason: the machine ends it and does not start it again by itself.
    Stop(String),
}

/// What happened, for the log of the machine; never needed for correctness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A replica of this node learned of a leader (or of having none) in a term.
    Leader {
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// Raft's term.
        term: u64,
        /// The node that leads, if known.
        leader: Option<NodeId>,
    },
    /// A replica was created here.
    ReplicaCreated {
        /// The keyspace, or `catalog`.
        keyspace: String,
    },
    /// A replica was deleted here: its keyspace has moved to other nodes, or was dropped.
    ReplicaDeleted {
        /// The keyspace.
        keyspace: String,
    },
    /// A snapshot was installed or written here: keyspace, index, bytes.
    Snapshot {
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// Up to which index.
        index: u64,
        /// Size of its chunks.
        bytes: u64,
        /// True if it came from a leader.
        received: bool,
    },
    /// A peer was refused: its disk was lost or restored, or it is of another cluster.
    PeerRefused {
        /// Who.
        peer: NodeId,
        /// Why, and what to do.
        reason: String,
    },
    /// A peer answers other nodes and not this one: what is said to it goes by way of another. Or that is over.
    Detour {
        /// Who.
        peer: NodeId,
        /// Through whom. None: the link works again, or the peer is given up.
        via: Option<NodeId>,
    },
    /// The log ended in a write that a crash had cut short: it was never acknowledged, and is gone.
    TornTail {
        /// File and offset.
        place: String,
    },
    /// A replica here holds something else than a majority does: it is not read from until it is rebuilt.
    Diverged {
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// Where it was seen.
        index: u64,
    },
    /// The same, because an operator says so (`ATOLL REBUILD`).
    Distrusted {
        /// The keyspace, or `catalog`.
        keyspace: String,
    },
    /// An operator says that this replica is right, whatever speaks against it (`ATOLL TRUST`).
    Trusted {
        /// The keyspace, or `catalog`.
        keyspace: String,
    },
    /// A replica that had diverged has the leader's state again.
    Rebuilt {
        /// The keyspace.
        keyspace: String,
        /// From which index on it goes by its own log again.
        index: u64,
    },
    /// Replicas differ and no majority agrees: the operator must decide.
    NoMajority {
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// Where it was seen.
        index: u64,
    },
    /// A snapshot on its way to a follower was given up, and begins anew: too much was written meanwhile.
    Outrun {
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// The follower's node, if known.
        node: Option<NodeId>,
        /// Bytes of the snapshot that had left.
        sent: u64,
        /// Bytes of entries that were kept for it.
        logged: u64,
    },
    /// A snapshot that was being sent or received, or a backup, was given up: the disk has no room for the log that
    /// it kept.
    CopyEnded {
        /// The keyspace, or `catalog`.
        keyspace: String,
    },
    /// Entries that were kept on disk for a follower have become too many: it will need a snapshot.
    Unspooled {
        /// The keyspace.
        keyspace: String,
        /// How much was kept.
        bytes: u64,
    },
    /// A witness takes no more entries: the node is at its ceiling of memory, and others lack what it keeps.
    WitnessFull {
        /// The keyspace.
        keyspace: String,
        /// How much it keeps.
        bytes: u64,
    },
    /// The digest kept of a table was not that of its entries: it has been made anew from them.
    SumWrong {
        /// The keyspace.
        keyspace: String,
    },
    /// A peer's message brought something else than was sealed: dropped, and expected again.
    MessageDamaged {
        /// Who sent it.
        peer: NodeId,
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// What is wrong with it.
        reason: String,
    },
    /// A partition is larger than `split-bytes`, and stays so. Told once by each leader of the catalog.
    Unsplit {
        /// Which.
        partition: String,
        /// Why.
        reason: String,
    },
    /// A sync of the log here has not ended for four election timeouts; or that is over.
    Disk {
        /// Which of the two.
        hangs: bool,
    },
    /// This node has found itself unfit to lead, or no longer.
    Slowness {
        /// Why, if it is.
        is: Option<Slowness>,
        /// How long it takes.
        delay: Duration,
        /// How long the better half of its peers take.
        usual: Duration,
    },
    /// The disk here has become short of room, or that is over.
    Space {
        /// For what.
        shortage: crate::Shortage,
        /// Bytes that are free.
        free: u64,
        /// Bytes that must be for states to grow.
        wanted: u64,
    },
    /// The clock of this node is wrong, or right again.
    Clock {
        /// By how much it is ahead of most others; below zero: behind them. None: right again.
        ahead_ms: Option<i64>,
    },
    /// The monotonic clock of another node runs faster than the one here, or slower, than leases allow: reads of
    /// keyspaces that have voters on both ask a majority. Or that is over.
    ClockRate {
        /// Whose.
        node: NodeId,
        /// By so many parts of a million at least; below zero: slower. None: it is over.
        faster_ppm: Option<i64>,
    },
    /// A client was closed that did not read what was published fast enough.
    SlowListener {
        /// Its address.
        client: String,
        /// What it had not read.
        bytes: usize,
    },
    /// Other nodes publish faster than the listeners here can be told; said once until they have caught up.
    MessagesLost,
    /// Replicas that are not served because the log, or what it gave back, is damaged: keyspace and where.
    Damaged {
        /// The keyspace, or `catalog`.
        keyspace: String,
        /// File and offset.
        place: String,
    },
}

/// What a node is told when it starts. Everything but `node` and `requirepass` is the same on all nodes.
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster's name; nodes of different clusters refuse each other.
    pub cluster: String,
    /// This node; at least 1. 0 if the log knows: the cluster has given a number to a node that joined it.
    pub node: NodeId,
    /// The founding members, this node included; of a node that joined later, or is about to, nobody.
    pub members: Vec<Member>,
    /// Where others reach this node, if it is no founding member.
    pub address: Address,
    /// For the first start of a node that joins.
    pub invitation: Option<Invitation>,
    /// Where this node stands; keyspaces may prefer a zone for their leaders. Empty: nowhere in particular.
    pub zone: String,
    /// What `default` promises, if not the standard: decided when the cluster is founded, and part of its identity
    /// from then on.
    pub default_contract: Option<Contract>,
    /// How long a request may take before it is answered with an error.
    pub request_timeout: Duration,
    /// How clients are met.
    pub clients: ClientsConfig,
    /// The largest bulk string accepted, in bytes.
    pub max_value: usize,
    /// Raft's election timeout is drawn from this range.
    pub election: (Duration, Duration),
    /// What that was before [`Config::patient`]: the same on all nodes, and none has less.
    pub usual_election: Option<(Duration, Duration)>,
    /// Raft's heartbeat interval, the same on all nodes.
    pub heartbeat: Duration,
    /// With so many timers, nearly each of a group that was awake lately, the node is crowded
    /// ([`raft::Config::crowded`]): [`CROWD`], but for the simulator, which has few groups.
    pub crowd: usize,
    /// How a silent peer is judged.
    pub detector: Detector,
    /// A node that is silent for so long is given up by itself: what it holds is made anew on others. None: never.
    pub replace_after: Option<Duration>,
    /// Whether replicas are spread anew when this node joins, or is first seen in its zone.
    pub rebalance: bool,
    /// A group is snapshotted when its log holds more bytes than this and than its state.
    pub snapshot_bytes: u64,
    /// Snapshots leave this node for its peers no faster than so many bytes a second; 0: as fast as they can.
    pub transfer_rate: u64,
    /// How many bytes of state a snapshot chunk carries.
    pub chunk_bytes: usize,
    /// About this share of all keys (parts, of) is not in memory until loaded: for the simulator.
    pub misses: (u64, u64),
    /// How much memory tables take.
    pub tables: TablesConfig,
    /// When ranges split and merge by themselves.
    pub sizes: Sizes,
    /// The highest feature level this node speaks: [`crate::LEVEL`], except where a test is to have an older node.
    pub level: u16,
    /// The version shown by INFO and HELLO as `atoll_version`.
    pub version: &'static str,
    /// When the process started, for INFO.
    pub started: WallClock,
    /// The bug a test plants, if any.
    pub planted: Planted,
}

/// The usual [`Config::crowd`].
pub const CROWD: usize = 48;

/// How clients are met.
#[derive(Clone, Debug, Default)]
pub struct ClientsConfig {
    /// The password clients must give, if any.
    pub requirepass: Option<String>,
    /// Whether CLUSTER answers clients that want a Redis cluster, and INFO and HELLO say that this is one.
    pub cluster_mode: bool,
    /// Whether pipelined commands that share no key may overtake each other, unless a client says otherwise.
    pub is_ordered_by_key: bool,
    /// Which errors close the connection instead.
    pub hang_up: HangUp,
    /// Chance that nobody can guess, from the kernel: what ACL GENPASS makes passwords of. The server fills it in; a
    /// simulated node needs none.
    pub secret: [u8; 32],
    /// How many clients the server admits, for CONFIG GET. It fills that in, too.
    pub most: Option<usize>,
}

/// How it is found out who does not answer (`liveness`), and how a silent peer is judged that leads here (`peers`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detector {
    /// Each node asks one other at a time and tells what it has found out (SWIM); leaders are judged as by `Phi`.
    #[default]
    Swim,
    /// Each listens to all others. A leader is given up by Raft's shortest election timeout, whatever the network is
    /// like.
    Heartbeat,
    /// The same, judged by how packets used to arrive (phi accrual): as soon as that where they are steady, later where
    /// they are not, but no later than the longest election timeout.
    Phi,
}

/// How much memory tables take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TablesConfig {
    /// With more bytes of keys and entries in memory than this, the groups led here refuse writes that add to a
    /// table in memory; 0 for no limit.
    pub memory: u64,
    /// How many bytes the tables on disk keep in memory, all together.
    pub cache: u64,
}

impl Default for TablesConfig {
    fn default() -> TablesConfig {
        TablesConfig { memory: 0, cache: 256 << 20 }
    }
}

impl Config {
    /// How many bytes of entries go to a follower in one message.
    pub(crate) fn append_bytes(&self) -> usize {
        self.chunk_bytes.min(1 << 20)
    }

    /// Where others reach this node.
    pub(crate) fn reached(&self) -> &Address {
        let founder = self.members.iter().find(|member| member.node == self.node);
        founder.map_or(&self.address, |member| &member.address)
    }

    /// What a contract without words promises here.
    pub(crate) fn standard_contract(&self) -> Contract {
        Contract::standard(u16::try_from(self.members.len()).unwrap_or(u16::MAX))
    }

    /// The contract of `default`.
    pub(crate) fn default_contract(&self) -> Contract {
        self.default_contract.clone().unwrap_or_else(|| self.standard_contract())
    }
}

/// A founding member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its id.
    pub node: NodeId,
    /// Where it is reached.
    pub address: Address,
}

/// Where a node is reached, `host:port` each; empty where it is not known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Address {
    /// By other nodes.
    pub peer: String,
    /// By clients.
    pub client: String,
}

wire_struct!(Address { peer, client });

/// Whom a node speaks with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Neighbours {
    /// The cluster's id, once it has one.
    pub cluster: Option<u64>,
    /// Numbers below this one were given out: who has one and is not named is a node no more.
    pub next: u64,
    /// The other nodes, and where they listen for this one; empty where it is not known.
    pub nodes: BTreeMap<NodeId, String>,
}
