//! A whole node as one sans-IO machine: `Node` implements [`protocol::Protocol`], and what the server runs is
//! what the simulator runs, RESP commands to log records.
//!
//! | file | what |
//! | --- | --- |
//! | `api` | [`Request`], [`Output`], [`Config`], [`Status`]: the machine's side |
//! | `open` | [`open`]: reads the log, durably raises the life, recovers the core |
//! | `recover` | from records to replicas, without holding them all; replicas that the catalog creates |
//! | `identity` | who is heard: lives, and logs that lack what they promised |
//! | `level` | which features all nodes understand |
//! | `message` | [`Packet`] between nodes, [`Record`] in the log |
//! | `state`, `step` | [`Node`] and all that can happen to it |
//! | `moves` | replicas that come and go: keyspaces that move to other nodes |
//! | `progress` | how far they are |
//! | `reshard` | keys that go from one partition to another: splits, merges, names of a directory |
//! | `resize`, `heat` | ranges that split and merge by themselves; which partitions and keys are asked most |
//! | `nodes`, `invitation` | nodes that come and go: the register followed; how a newcomer begins |
//! | `farewell` | when a node that leaves is struck out |
//! | `liveness` | who answers, by the gossip of all |
//! | `detour` | around a link that is cut |
//! | `flaps` | a peer or a link that fails again and again is trusted later each time |
//! | `overdue` | how many deadlines of groups a turn serves |
//! | `swamp` | nodes that cannot keep up say so, and are excused |
//! | `peers` | who is alive, for groups without anything to do |
//! | `leaders` | where leaders live: spread evenly, in the zone preferred, not on a slow node; or as an operator says |
//! | `census` | what is known of all groups without a look at each |
//! | `group`, `groups` | a replica: consensus core, state machine, reads; how they are driven, or at leisure |
//! | `answers` | gateways that ask them, and what they hear |
//! | `clocks` | whose clock is wrong, and what is kept from it |
//! | `rates` | whose clock runs too fast or too slow for leases |
//! | `timeouts` | nodes whose election timeouts differ, and what leases rest on then |
//! | `evidence` | ATOLL EVIDENCE: what a reply rests on |
//! | `gather` | writes of one turn, proposed together; when they give way to a copy or a learner; waves of moves |
//! | `absent` | gateways that are gone: their clients cease to wait, and what was kept for them is freed |
//! | `notify` | changes of keys are published |
//! | `expiry` | a leader commits the time when a key is due |
//! | `seal`, `damage` | checksums from end to end, and what becomes of a replica whose own do not hold |
//! | `repair` | a damaged replica is replaced by a new one |
//! | `space` | a disk that fills: the log is cleaned, and writes are refused while there is room to delete |
//! | `vacate` | what stands in a part of the log that cannot be read back is written anew |
//! | `compaction` | when a snapshot is due, and how much log stays in memory |
//! | `window` | which entries are recent, of all groups together |
//! | `snapshot`, `staging` | written and sent, received; who is next; which records may go |
//! | `spool` | entries on disk, for followers that are far behind a table that is there too |
//! | `compare` | whether replicas hold the same; one that does not is rebuilt |
//! | `witness` | a replica with a vote and a log, and no keys |
//! | `sweep` | what was flushed, dropped, replaced or evicted is freed some at a time |
//! | `pacing` | followers that are behind take turns on the link to their node |
//! | `freight` | so do long requests and answers |
//! | `readiness` | whether a node that has started has caught up |
//! | `loose_ends` | what it has begun and not ended |
//! | `throttle` | how fast snapshots leave this node |
//! | `machine` | the replicated state of a group; as a snapshot |
//! | `backup`, `restore`, `replay` | a keyspace given away in chunks and entries; filled from them; a state from them |
//! | `salvage` | [`Salvage`]: states from the logs of stopped nodes, without a majority |
//! | `proposal`, `session` | what is replicated; exactly once |
//! | `catalog`, `contract` | which keyspaces there are and what they promise |
//! | `quorum` | keyspaces over quorums: replicas without a leader |
//! | `gateway` | client connections and their requests |
//!
//! Invariants
//! - A write is answered when it is applied, and applied when a majority holds it durably. A read is answered
//!   from a state that has applied everything committed when the read arrived.
//! - A request that might have been appended anywhere is never answered `CLUSTERDOWN`, only `UNKNOWN`.
//! - A replica exists only by a record; a peer is heard only in the newest life known of it, on the disk known,
//!   and only if its log began that life with all that it had promised on.
//! - A node is one disk, as the register says: no other is heard under its number, and no number is given out twice.
//! - A gateway's session (node, life) and a request's number in it are never reused, so that a retry is
//!   executed once.
#![forbid(unsafe_code)]
extern crate alloc;

mod absent;
mod answers;
mod api;
mod backup;
mod catalog;
mod census;
mod clocks;
mod compaction;
mod compare;
pub mod contract;
mod damage;
mod detour;
mod evidence;
mod expiry;
mod farewell;
mod flaps;
mod freight;
mod gateway;
mod gather;
mod group;
mod groups;
mod heat;
mod identity;
mod invitation;
mod leaders;
mod level;
mod liveness;
mod loose_ends;
mod machine;
mod message;
mod moves;
mod nodes;
mod notify;
mod open;
mod overdue;
mod pacing;
mod peers;
mod progress;
mod proposal;
mod quorum;
mod rates;
mod readiness;
mod recover;
mod repair;
mod replay;
mod reshard;
mod resize;
mod restore;
mod salvage;
mod seal;
mod session;
mod snapshot;
mod space;
mod spool;
mod staging;
mod state;
mod step;
mod swamp;
mod sweep;
mod tables;
#[cfg(test)]
mod tests;
mod throttle;
mod timeouts;
mod user;
mod vacate;
mod window;
mod witness;

pub use api::{
    Address, CROWD, ClientsConfig, Config, ConnId, Detector, Event, Member, Neighbours, Output,
    PeerStatus, ReplicaStatus, Request, Slowness, Status, TablesConfig, Vitals,
};
pub use backup::{Export, Place, VOUCHED};
pub use catalog::{
    CATALOG_GROUP, Catalog, Cut, DEFAULT_GROUP, Handover, Keyspace, Move, NodeChange, Nodes,
    Partition, Planned, Registered, Reshard, Served, Stage, Standing,
};
pub use clocks::LEAP;
pub use gateway::HangUp;
pub use group::{Asker, Group};
pub use heat::Traffic;
pub use invitation::{Cluster, Founding, Invitation, Letter, Newcomer};
pub use level::LEVEL;
pub use machine::Machine;
pub use message::{Content, GroupId, Identity, Packet, Record, Replica};
pub use moves::Moves;
pub use open::{Engine, OpenError, Opened, open, start};
pub use proposal::{Body, Item, Operation, Outcome, Proposal, Session};
pub use quorum::{Given, Piece, Question};
pub use recover::Start;
pub use replay::{Listed, Replay, ReplayError, commands_in, keys_in, no_keys};
pub use resize::Sizes;
pub use restore::{Load, Loading};
pub use salvage::{Loss, Salvage, Salvaged};
pub use space::Shortage;
pub use state::Node;
pub use user::{KeyPattern, Rights, User};

/// The tag under which the log keeps records of the node itself.
pub const NODE_RECORDS: u64 = 63;
