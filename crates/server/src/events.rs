//! What a node tells its operator, as lines of the log.

use node::{Event, Shortage, Slowness};
use stdx::{Duration, NodeId};
use tracing::{error, info, warn};

/// Says what happened to whoever reads the log.
pub(crate) fn report(event: Event) {
    match event {
        Event::Leader { keyspace, term, leader } => led(&keyspace, term, leader),
        Event::ReplicaCreated { keyspace } => info!(keyspace, "replica created"),
        Event::ReplicaDeleted { keyspace } => info!(keyspace, "replica deleted"),
        Event::Snapshot { keyspace, index, bytes, received } => {
            info!(keyspace, index, bytes, received, "snapshot");
        }
        Event::PeerRefused { peer, reason } => error!(%peer, reason, "peer refused"),
        Event::Detour { peer, via } => detour(peer, via),
        Event::MessageDamaged { peer, keyspace, reason } => {
            error!(%peer, keyspace, reason, "damaged on its way: dropped");
        }
        Event::TornTail { place } => torn_tail(&place),
        Event::Diverged { keyspace, index } => diverged(&keyspace, index),
        Event::Trusted { keyspace } => {
            warn!(keyspace, "an operator trusts this replica: its state is given as it is");
        }
        Event::Distrusted { keyspace } => {
            warn!(keyspace, "an operator distrusts this replica: not served, being rebuilt");
        }
        Event::Rebuilt { keyspace, index } => {
            warn!(keyspace, index, "a replica that had diverged is rebuilt from the leader");
        }
        Event::NoMajority { keyspace, index } => {
            error!(
                keyspace,
                index, "replicas differ and no majority agrees: say ATOLL REBUILD to the wrong one"
            );
        }
        Event::Outrun { keyspace, node, sent, logged } => warn!(
            keyspace,
            node = node.map(|node| node.0),
            sent,
            logged,
            "writes outran a snapshot, it begins anew; if that goes on, raise `transfer-rate` or `snapshot-bytes`"
        ),
        Event::CopyEnded { keyspace } => copy_ended(&keyspace),
        Event::Unspooled { keyspace, bytes } => {
            warn!(
                keyspace,
                bytes, "a replica is too far behind for the log: it will be sent a snapshot"
            );
        }
        Event::WitnessFull { keyspace, bytes } => error!(
            keyspace,
            bytes,
            "the witness has no room for more: bring back the replica that is away, or raise `memory` here"
        ),
        Event::Unsplit { partition, reason } => warn!(partition, reason, "too large, not split"),
        Event::Disk { hangs: true } => error!("the disk hangs: nothing becomes durable here"),
        Event::Disk { hangs: false } => warn!("the disk syncs again"),
        Event::Slowness { is, delay, usual } => slowness(is, delay, usual),
        Event::Space { shortage, free, wanted } => space(shortage, free, wanted),
        Event::Clock { ahead_ms } => clock(ahead_ms),
        Event::ClockRate { node, faster_ppm } => clock_rate(node, faster_ppm),
        Event::SumWrong { keyspace } => {
            error!(keyspace, "the digest of a table was not that of its entries; made anew");
        }
        Event::SlowListener { client, bytes } => {
            warn!(client, bytes, "closed: it does not read what is published fast enough");
        }
        Event::MessagesLost => warn!("messages of other nodes are lost: too much is published"),
        Event::Damaged { keyspace, place } => {
            error!(keyspace, place, "damaged: replica not served");
        }
    }
}

fn led(keyspace: &str, term: u64, leader: Option<NodeId>) {
    match leader {
        Some(leader) => info!(keyspace, term, %leader, "leader"),
        None => info!(keyspace, term, "no leader known"),
    }
}

fn diverged(keyspace: &str, index: u64) {
    error!(keyspace, index, "this replica differs from a majority: not served, being rebuilt");
}

fn torn_tail(place: &str) {
    warn!(
        place,
        "cut off a write that a crash interrupted; it was never acknowledged, unless the file was damaged or cut later"
    );
}

fn copy_ended(keyspace: &str) {
    warn!(
        keyspace,
        "no disk space for what is written during a transfer or backup, which is given up; if that goes on, raise \
         `transfer-rate` or add space"
    );
}

fn slowness(is: Option<Slowness>, delay: Duration, usual: Duration) {
    let (delay_ms, peers_ms) = (delay.as_millis(), usual.as_millis());
    match is {
        Some(Slowness::Starved) => {
            warn!(delay_ms, peers_ms, "its machine often does not let this node run: others lead");
        }
        Some(Slowness::Slow) => {
            warn!(delay_ms, peers_ms, "the disk, processor or links here are slow: others lead");
        }
        None => warn!(delay_ms, peers_ms, "this node keeps up again, and may lead"),
    }
}

fn space(shortage: Shortage, free: u64, wanted: u64) {
    match shortage {
        Shortage::Nothing => warn!(free, wanted, "the disk has room again"),
        Shortage::Growth => {
            error!(free, wanted, "the disk is short of room: delete keys, or add space");
        }
        Shortage::Writes => {
            error!(free, wanted, "the disk is nearly full: flush or drop a keyspace, or add space");
        }
    }
}

fn clock(ahead_ms: Option<i64>) {
    match ahead_ms {
        Some(ahead_ms) => error!(
            ahead_ms,
            "the clock of this node is wrong: it goes by the others, and hands over what it leads; see to its \
             time service"
        ),
        None => warn!("the clock of this node is right again"),
    }
}

fn clock_rate(node: NodeId, faster_ppm: Option<i64>) {
    match faster_ppm {
        Some(faster_ppm) => {
            error!(%node, faster_ppm, "its clock runs apart from the one here: no lease rests on it");
        }
        None => warn!(%node, "its clock runs as the one here again"),
    }
}

fn detour(peer: NodeId, via: Option<NodeId>) {
    match via {
        Some(via) => {
            warn!(%peer, %via, "it answers others, not this node: going by way of another; see to the network");
        }
        None => info!(%peer, "no detour any more"),
    }
}
