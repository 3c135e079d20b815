//! Between nodes: every packet says which cluster, disk and life of its sender it comes from.

use crate::catalog::{Nodes, Served};
use crate::invitation::Cluster;
use crate::leaders::Standing;
use crate::moves::Moves;
use crate::proposal::{Body, Outcome};
use crate::quorum::{Given, Question};
use stdx::{Bytes, Duration, NodeId, Position};
use wire::{Reader, Wire, WireError, wire_enum, wire_struct};

/// The number of a group; the catalog gives them out and never reuses one.
pub type GroupId = u64;

/// One message, with the identity of its sender (architecture.md section 3, Identity).
#[derive(Clone, Debug, PartialEq)]
pub struct Packet {
    /// A digest of the cluster's name.
    pub cluster: u64,
    /// Drawn when the sender's disk was formatted: another one under the same node id is a lost disk.
    pub disk: u64,
    /// Raised durably at each start, and names the place where its log ended then (`identity`).
    pub life: u64,
    /// If it is a promise: that the sender's log holds everything before this. Else 0.
    pub vouched: Position,
    /// What it says.
    pub content: Content,
}

/// Kind and version of what stands before the content of a packet that vouches; no content has this kind. Other
/// packets are those of release 0.1.
const VOUCHED: [u8; 2] = [24, 1];

impl Wire for Packet {
    fn encode(&self, out: &mut Vec<u8>) {
        self.cluster.encode(out);
        self.disk.encode(out);
        self.life.encode(out);
        if self.vouched > Position(0) {
            out.extend_from_slice(&VOUCHED);
            self.vouched.encode(out);
        }
        self.content.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Packet, WireError> {
        let (cluster, disk, life) = (u64::decode(from)?, u64::decode(from)?, u64::decode(from)?);
        let mut ahead = from.clone();
        let mut vouched = Position(0);
        if ahead.take(2) == Ok(&VOUCHED) {
            vouched = Position::decode(&mut ahead)?;
            *from = ahead;
        }
        Ok(Packet { cluster, disk, life, vouched, content: Content::decode(from)? })
    }
}

/// What nodes say to each other, and to themselves.
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// A message of a group's consensus.
    Raft {
        /// The group.
        group: GroupId,
        /// The sending replica.
        from: NodeId,
        /// The replica it is meant for; another one on the same node ignores it.
        to: NodeId,
        /// The protocol's own message.
        message: raft::Message,
    },
    /// A gateway asks the leader of `group` to commit `body`.
    Write {
        /// The group.
        group: GroupId,
        /// Names the request within the gateway's life, and is the session's sequence number.
        body: Body,
    },
    /// A gateway asks the leader of `group` for a linearizable read.
    Read {
        /// The group.
        group: GroupId,
        /// Names the request within the gateway's life; not part of the session.
        ticket: u64,
        /// What to read, and the epoch it was routed by.
        body: Body,
    },
    /// What became of a `Write` (by sequence number) or a `Read` (by ticket).
    Answer {
        /// The group.
        group: GroupId,
        /// Sequence number or ticket.
        number: u64,
        /// The gateway's life that asked.
        life: u64,
        /// The answer.
        outcome: Outcome,
    },
    /// A leader asks what a replica's state sums up to at an index.
    Compare {
        /// The group.
        group: GroupId,
        /// Once exactly this is applied.
        index: u64,
    },
    /// The answer to `Compare`.
    Sum {
        /// The group.
        group: GroupId,
        /// What was applied.
        index: u64,
        /// Of the state.
        sum: u64,
    },
    /// The leader tells a replica that a majority has another state.
    Diverged {
        /// The group.
        group: GroupId,
        /// Where it was seen.
        index: u64,
    },
    /// The leader tells a replica in doubt that a majority has its state.
    Agreed {
        /// The group.
        group: GroupId,
        /// Where it was seen.
        index: u64,
        /// Of the state.
        sum: u64,
    },
    /// To the leader: the entries of a state that it has given are not what it said.
    Miscopied {
        /// The group.
        group: GroupId,
        /// Of the state.
        index: u64,
        /// They sum up to so much more, modulo 2^64.
        by: u64,
    },
    /// To the leader: an entry has come with its seal broken.
    Unsealed {
        /// The group.
        group: GroupId,
        /// The entry.
        index: u64,
    },
    /// To the catalog's leader: replicas of the sender will never speak again.
    Damaged {
        /// Their ids.
        replicas: Vec<NodeId>,
    },
    /// Whoever runs on this disk, in this life, is heard by nobody: its log lacks what it has promised on.
    Disowned {
        /// The disk.
        disk: u64,
        /// The life.
        life: u64,
    },
    /// Whoever runs on this disk is a node no more.
    Dismissed {
        /// The disk.
        disk: u64,
    },
    /// What the sender holds.
    Holds {
        /// Its version of the register of nodes: whoever knows a newer one answers with that.
        version: u64,
        /// How much data.
        held: crate::progress::Held,
    },
    /// Who is a node, to one that does not know it.
    Nodes(Nodes),
    /// To oneself: a snapshot chunk of `group` is durable, the next may follow.
    ChunkDurable {
        /// The group.
        group: GroupId,
    },
    /// To oneself: more is committed than one step may apply; go on with `group`. To a peer, of a group that there
    /// is not: this node lives (`peers`).
    Applying {
        /// The group.
        group: GroupId,
    },
    /// How a node fares as a leader, said to its peers now and then.
    Standing(Standing),
    /// A message between replicas of a keyspace over quorums.
    Quorum {
        /// The group.
        group: GroupId,
        /// The sending replica.
        from: NodeId,
        /// The replica it is meant for.
        to: NodeId,
        /// The protocol's own message.
        message: leaderless::Message,
    },
    /// A message between replicas of registers.
    Register {
        /// The group.
        group: GroupId,
        /// The sending replica.
        from: NodeId,
        /// The replica it is meant for.
        to: NodeId,
        /// The protocol's own message.
        message: abd::Message,
    },
    /// A client of the sender has published a message.
    Publish {
        /// Whether to a sharded channel.
        sharded: bool,
        /// The channel.
        channel: Bytes,
        /// The message.
        message: Bytes,
    },
    /// The same since there are detours, on which one may overtake another.
    Published {
        /// How many the sender has published in this life, with this one.
        number: u64,
        /// Whether to a sharded channel.
        sharded: bool,
        /// The channel.
        channel: Bytes,
        /// The message.
        message: Bytes,
    },
    /// The sender may be struck out of the register of this version (`farewell`).
    Farewell(u64),
    /// Who answers (`liveness`).
    Gossip(gossip::Packet),
    /// A packet on its way around a link that is cut (`detour`).
    Relayed {
        /// Whose it is.
        from: NodeId,
        /// For whom.
        to: NodeId,
        /// A [`Packet`].
        wrapped: Bytes,
    },
    /// Nothing of the receiver comes over its link to the sender: it is to answer the way that this came.
    Unheard,
    /// The sender has more messages to read than it can (`swamp`).
    Swamped,
    /// The sender's shortest election timeout is no less than this, in this life (`timeouts`).
    Timeout(Duration),
    /// What the sender's clock shows, to a peer that it meets (`clocks`).
    Time(stdx::WallClock),
    /// What the sender's disk has no room for (`space`).
    Shortage(crate::Shortage),
    /// How many bytes of states, those that it has included, the sender's disk could hold without one.
    Capacity(u64),
    /// Whether the sender's replica could lead: neither in quarantine nor in doubt.
    Fitness {
        /// Its group.
        group: GroupId,
        /// Whether it could.
        is_fit: bool,
    },
    /// From the catalog's leader: keys over quorums change hands.
    Hand {
        /// The epoch that began the stage.
        epoch: u64,
        /// Names the answer.
        ticket: u64,
        /// What is to be done.
        question: Question,
    },
    /// It is done, and durable.
    Handed {
        /// As asked.
        ticket: u64,
        /// If keys were gone through.
        given: Option<Given>,
    },
    /// To oneself: all that was persisted when it was said is durable.
    Synced,
    /// To oneself: a missing table entry was loaded.
    Loaded {
        /// The group.
        group: GroupId,
        /// Which miss.
        ticket: u64,
    },
}

wire_enum!(Content, version 1 {
    1 => Raft { group, from, to, message },
    2 => Write { group, body },
    3 => Read { group, ticket, body },
    4 => Answer { group, number, life, outcome },
    5 => ChunkDurable { group },
    6 => Loaded { group, ticket },
    7 => Applying { group },
    20 => Compare { group, index },
    21 => Sum { group, index, sum },
    22 => Diverged { group, index },
    23 => Disowned { disk, life },
    25 => Damaged { replicas },
    30 => Standing(standing),
    31 => Synced,
    40 => Quorum { group, from, to, message },
    41 => Register { group, from, to, message },
    42 => Hand { epoch, ticket, question },
    43 => Handed { ticket, given },
    50 => Dismissed { disk },
    51 => Nodes(nodes),
    52 => Holds { version, held },
    53 => Farewell(version),
    60 => Publish { sharded, channel, message },
    61 => Published { number, sharded, channel, message },
    70 => Gossip(packet),
    71 => Relayed { from, to, wrapped },
    72 => Unheard,
    73 => Time(wall),
    74 => Shortage(shortage),
    75 => Capacity(bytes),
    76 => Fitness { group, is_fit },
    77 => Agreed { group, index, sum },
    78 => Miscopied { group, index, by },
    79 => Unsealed { group, index },
    80 => Swamped,
    81 => Timeout(timeout),
});

/// What a node writes to its log.
#[derive(Clone, Debug, PartialEq)]
pub enum Record {
    /// Who this node is and what it holds: first in every log, rewritten whenever older records are released.
    Base {
        /// The identity, with this life.
        identity: Identity,
        /// The highest identity seen of each peer.
        peers: Vec<Identity>,
        /// All replicas this node holds.
        replicas: Vec<Replica>,
        /// Replicas whose records are damaged: they exist, so they are never created again, and are not served.
        lost: Vec<Lost>,
    },
    /// A replica exists from here on. Without this record none votes, accepts or acknowledges.
    Created(Box<Replica>),
    /// A peer was seen in a new life or for the first time.
    Peer(Identity),
    /// What is in force in the cluster, and how far the logs of peers must reach; each replaces the one before.
    Noted {
        /// The feature level; a node that does not speak it does not start.
        level: u16,
        /// Of each peer.
        vouched: Vec<(NodeId, Position)>,
    },
    /// Peers may count on so long a shortest election timeout; the newest counts.
    Timeout(Duration),
    /// A peer has heard more of this node than this log holds: it does not open again.
    Disowned {
        /// Who.
        by: NodeId,
    },
    /// This node was struck out of the cluster: it does not open again.
    Dismissed,
    /// What is to be remembered of groups that were moved; the newest counts.
    Moves(Moves),
    /// What is known of the cluster and its nodes; the newest counts. The first record of a node that joined.
    Cluster(Cluster),
    /// A record of a group's consensus.
    Raft {
        /// The group.
        group: GroupId,
        /// Raft's own record.
        record: raft::Record,
    },
    /// A record of a replica over quorums.
    Quorum {
        /// The group.
        group: GroupId,
        /// The protocol's own record.
        record: leaderless::Record,
    },
    /// A record of a replica of registers.
    Register {
        /// The group.
        group: GroupId,
        /// The protocol's own record.
        record: abd::Record,
    },
    /// A piece of a snapshot of a group; valid once raft's mark for `index` follows.
    Chunk {
        /// The group.
        group: GroupId,
        /// The index the snapshot reaches.
        index: u64,
        /// Zero for the first.
        seq: u64,
        /// As `machine::Machine` wrote it.
        bytes: Bytes,
    },
    /// A keyspace has applied so much, so the entries up to there are committed (`recover::redo`).
    Applied {
        /// The group.
        group: GroupId,
        /// As of a snapshot that is not written.
        mark: raft::Mark,
    },
}

wire_enum!(Record, version 1 {
    1 => Base { identity, peers, replicas, lost },
    2 => Created(replica),
    3 => Peer(identity),
    4 => Raft { group, record },
    5 => Chunk { group, index, seq, bytes },
    6 => Applied { group, mark },
    20 => Noted { level, vouched },
    21 => Disowned { by },
    22 => Timeout(timeout),
    30 => Moves(moves),
    40 => Quorum { group, record },
    41 => Register { group, record },
    50 => Cluster(cluster),
    51 => Dismissed,
});

impl protocol::Record for Record {
    fn group(&self) -> u64 {
        match self {
            Record::Base { .. }
            | Record::Peer(_)
            | Record::Disowned { .. }
            | Record::Timeout(_)
            | Record::Moves(_)
            | Record::Cluster(_)
            | Record::Dismissed => crate::NODE_RECORDS,
            Record::Noted { .. } => NOTES,
            Record::Created(replica) => tag(replica.group),
            Record::Raft { group, .. }
            | Record::Chunk { group, .. }
            | Record::Applied { group, .. }
            | Record::Quorum { group, .. }
            | Record::Register { group, .. } => tag(*group),
        }
    }
}

/// The tag of notes, which a node can do without: damage there must not stop it. Group 62 shares it.
const NOTES: u64 = 62;

/// The tag of a group's records in the log, for good. The log may report damage by tags modulo 64: those of the catalog
/// and of the node's own records must not be shared, since damage there stops the whole node.
pub(crate) fn tag(group: GroupId) -> u64 {
    const SHARED: u64 = 62;
    match group.checked_sub(1) {
        None => 0,
        Some(nth) => nth / SHARED * 64 + 1 + nth % SHARED,
    }
}

/// A replica that cannot be served, and where its records are damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lost {
    /// Which.
    pub info: Replica,
    /// File and offset.
    pub place: String,
}

wire_struct!(Lost { info, place });

/// A node, its disk and its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The node.
    pub node: NodeId,
    /// A digest of the cluster's name.
    pub cluster: u64,
    /// Drawn when the disk was formatted.
    pub disk: u64,
    /// Raised durably at each start.
    pub life: u64,
}

wire_struct!(Identity { node, cluster, disk, life });

/// A replica of a group on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The group.
    pub group: GroupId,
    /// This replica's own id within the group.
    pub replica: NodeId,
    /// What the group serves, members included.
    pub keyspace: Served,
}

wire_struct!(Replica { group, replica, keyspace });
