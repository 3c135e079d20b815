//! Clusters in several zones and with a ceiling of memory, whose operator replaces nodes that are only away.

use crate::moves::now_and_then;
use crate::options::Options;
use crate::plan::Request;
use crate::run::Run;
use crate::setup::{Draw, Setup, Workload};
use sim::Fault;
use stdx::{Duration, NodeId, Prng};

/// The operator's number among the clients; even, for who is odd may read from replicas.
const OPERATOR: u64 = 66;
/// How long the operator takes to start a node again.
pub(crate) const RESTART: Duration = Duration::from_secs(1);

impl Options {
    /// The worlds of [`Options::rot`], cramped and with any profile. Every seventh has keys in bulk.
    pub fn cramped(seed: u64) -> Options {
        let workload = (seed % 7 == 6).then_some(Workload::Bulk);
        Options { profile: None, cramped: true, workload, ..Options::rot(seed) }
    }
}

/// A ceiling near what the workload holds.
pub(crate) fn cramp(setup: &mut Setup, prng: &mut Prng) {
    let least = if setup.workload == Workload::Bulk { 16 << 10 } else { 500 };
    setup.node.tables.memory = prng.range(least, 2 * least) << prng.below(5);
}

/// Where a node stands. Only clusters with a ceiling have zones: two or three.
pub(crate) fn zone(config: &node::Config, node: NodeId) -> String {
    match config.tables.memory {
        0 => String::new(),
        drawn => format!("zone{}", node.0 % (2 + drawn.count_ones() as u64 % 2)),
    }
}

/// Leaders are called to a zone. Founders that crash are replaced by newcomers, if they are silent for long enough.
pub(crate) fn requests(draw: &Draw, faults: &[(Duration, Fault)], mut prng: Prng) -> Vec<Request> {
    let (founders, nodes) = (draw.setup.node.members.len() as u64, draw.setup.world.nodes);
    let mut all = now_and_then(draw, OPERATOR, prng.fork(1), |prng| {
        format!("KEYSPACE ALTER default ZONE zone{}", prng.below(3)).split(' ').collect()
    });
    for (at, fault) in faults.iter().filter(|_| founders < nodes) {
        let (Fault::Crash(node) | Fault::CrashStop(node) | Fault::FailStop(node)) = fault else {
            continue;
        };
        for timeouts in (1..8).filter(|_| node.0 <= founders) {
            let line = format!("NODE REPLACE {node} BY {}", prng.range(founders + 1, nodes));
            let (at, commands) =
                (*at + draw.setup.node.election.1 * timeouts, vec![line.split(' ').collect()]);
            all.push(Request { at, client: OPERATOR, db: 0, commands });
        }
    }
    all.retain(|it| it.at < draw.setup.length);
    all
}

impl Run<'_> {
    /// Beside a replica that is gone, a full witness stops writes by design, and with them reads of keys that have
    /// expired. The operator does what docs/contract.md says, and starts it with more memory; whether there was one.
    pub(crate) fn relieve_witnesses(&mut self) -> bool {
        let living = self.living();
        if !self.world.ids().any(|id| self.world.is_gone(id)) {
            return false;
        }
        let is_full = |id: &NodeId| {
            self.world.core(*id).is_some_and(|core| core.groups().any(|(_, it)| it.told_full))
        };
        let full: Vec<NodeId> = living.into_iter().filter(is_full).collect();
        let mut any = false;
        for id in full {
            if self.world.boot_mut().roomy.insert(id) {
                self.world.apply(&Fault::Crash(id));
                self.world.schedule(self.world.now() + RESTART, Fault::Restart(id));
                self.counters.add("witnesses given more memory", 1);
                any = true;
            }
        }
        any
    }
}
