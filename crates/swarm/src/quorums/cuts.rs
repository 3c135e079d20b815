//! An operator who splits, merges and places, and faults that leave the time for it: every node has to take part.

use super::cluster::{Cluster, NODES};
use node::Handover;
use sim::Fault;
use std::collections::BTreeSet;
use stdx::NodeId;

/// Of one keyspace, whose keys are digits or begin with `k`.
pub(super) struct Cutter {
    name: &'static str,
    /// The attempts by which keys have changed hands.
    imports: BTreeSet<u64>,
}

/// By the seed: how the keyspace is cut at first.
pub(super) fn scheme(seed: u64) -> &'static str {
    match seed % 3 {
        0 => "PARTITIONS 1",
        1 => "PARTITIONS 2 PARTITION BY range AT 2",
        _ => "PARTITIONS 2 PARTITION BY directory",
    }
}

impl Cutter {
    pub(super) fn new(name: &'static str) -> Cutter {
        Cutter { name, imports: BTreeSet::new() }
    }

    /// How often keys have changed hands.
    pub(super) fn handovers(&self) -> u64 {
        self.imports.len() as u64
    }

    /// Some milliseconds have passed.
    pub(super) fn operate<W>(&mut self, cluster: &mut Cluster<W>, faults: bool) {
        let keyspace = cluster.keyspace(self.name);
        let partitions = keyspace.into_iter().flat_map(|it| &it.partitions);
        self.imports.extend(partitions.map(|it| it.imported).filter(|epoch| *epoch > 0));
        let stage = keyspace.and_then(|it| it.reshard.as_ref()).map(|it| it.stage);
        let node = NodeId(cluster.prng.range(1, NODES));
        if cluster.prng.chance(1, if stage.is_none() { 5 } else { 1_000 }) && !cluster.is_busy(node)
        {
            let (name, key) = (self.name, *cluster.prng.pick(&["1", "2", "k5"]));
            let line = match cluster.prng.below(3) {
                _ if stage.is_some() => format!("KEYSPACE SPLIT {name} CANCEL"),
                0 => format!("KEYSPACE SPLIT {name} AT {key}"),
                1 => format!("KEYSPACE MERGE {name} AT {key}"),
                _ => format!("KEYSPACE PLACE {name} {key}={}", cluster.prng.below(2)),
            };
            cluster.send(node, &line, None);
        }
        if faults {
            let is_tender = matches!(stage, Some(Handover::Between { .. } | Handover::Clearing(_)));
            trouble(cluster, node, if is_tender { 150 } else { 500 });
        }
    }
}

/// A fault in one of so many rounds; it does not last long.
fn trouble<W>(cluster: &mut Cluster<W>, node: NodeId, rounds: u64) {
    match cluster.prng.below(2 * rounds) {
        0 => cluster.misfortune(),
        // It comes back with no more of the catalog than it has saved.
        1 => {
            cluster.world.apply(&Fault::Isolate([node].into_iter().collect()));
            cluster.world.apply(&Fault::Crash(node));
            cluster.world.apply(&Fault::Restart(node));
        }
        _ if cluster.prng.chance(1, 80) => cluster.befall(&Fault::HealAll),
        _ => {}
    }
}
