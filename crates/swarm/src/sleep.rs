//! Nodes that sleep through an election, and wake to reads before they hear of it (Kleppmann, "How to do distributed
//! locking", 2016).
//!
//! A drawn pause hardly does that. A simulated node takes its inputs in the order in which they came, so word of the
//! new term stands before any read that could be stale; a real one reads its sockets in any order. And its clients
//! asked as it fell asleep, when nothing had been written without it.

use crate::options::Options;
use crate::plan::Request;
use crate::setup::{Draw, Profile, ms};
use crate::workload::Source;
use sim::Fault;
use stdx::{Duration, NodeId, Prng};
use wire::resp::Args;

/// Clients that come for one read are numbered from here on.
const LATECOMER: u64 = 500;
/// So many come shortly before a node wakes, each to any node.
const LATECOMERS: usize = 6;
/// A pause begins within so long.
const DROWSY: Duration = ms(60);

impl Options {
    /// The worlds of [`Options::rot`], with nodes that sleep through elections; half of them hold leases. Other faults
    /// cut most sleeps short, so three worlds in five have none but a rough network.
    pub fn sleepy(seed: u64) -> Options {
        let leases = (seed % 2 == 1).then_some(true);
        let profile = (seed % 5 < 3).then_some(Profile::Rough);
        Options { profile, sleepy: true, leases, ..Options::rot(seed) }
    }
}

/// One node's sleep.
pub(crate) struct Sleep {
    node: NodeId,
    from: Duration,
    until: Duration,
    /// Its peers are heard again.
    hears: Duration,
}

/// One after the other, as many as the run has time for.
pub(crate) fn sleeps(draw: &Draw, mut prng: Prng) -> Vec<Sleep> {
    let timeout = draw.setup.node.election.1;
    let (mut all, mut at) = (Vec::new(), Duration::ZERO);
    loop {
        let from = at + prng.span(timeout * 3, timeout * 5);
        let until = from + prng.span(timeout * 3, timeout * 6);
        at = until + DROWSY + prng.span(Duration::ZERO, timeout);
        if at >= draw.setup.length {
            return all;
        }
        let node = NodeId(prng.range(1, draw.setup.world.nodes));
        all.push(Sleep { node, from, until, hears: at });
    }
}

impl Sleep {
    pub(crate) fn faults(&self, nodes: u64) -> impl Iterator<Item = (Duration, Fault)> {
        let peers = (1..=nodes).map(NodeId).filter(|peer| *peer != self.node);
        let unread = peers.flat_map(|peer| {
            [
                (self.from, Fault::Clog(peer, self.node)),
                (self.hears, Fault::Release(peer, self.node)),
            ]
        });
        unread.chain([(self.from, Fault::Pause(self.node, self.until - self.from))])
    }
}

/// Before every other sleep nobody asks for anything, so that groups go quiet; and latecomers read at the end of each.
pub(crate) fn surround(requests: &mut Vec<Request>, draw: &Draw, sleeps: &[Sleep], mut prng: Prng) {
    let (timeout, workload) = (draw.setup.node.election.1, draw.setup.workload);
    let reads = |args: &Args| data::lookup(args.name()).is_some_and(data::Spec::is_read);
    let mut clients = LATECOMER..;
    for sleep in sleeps {
        if prng.chance(1, 2) {
            let lull = sleep.from - timeout * 2..sleep.from + DROWSY;
            requests.retain(|request| !lull.contains(&request.at));
        }
        for client in clients.by_ref().take(LATECOMERS) {
            let mut source =
                Source { workload, prng: prng.fork(client), client, next: 0, padding: 0 };
            let read = (0..16).flat_map(|_| source.requests(0)).find(|it| it.iter().all(reads));
            let at = sleep.until - prng.span(Duration::ZERO, timeout / 2);
            requests.extend(read.map(|commands| Request { at, client, db: 0, commands }));
        }
    }
}
