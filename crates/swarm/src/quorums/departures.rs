//! An operator who takes two nodes out, lets one in and changes its mind; and faults that meet those who leave.
//!
//! To take out a silent node gives up what only it has (docs/decisions/2027-01-09-farewells.md). So the order
//! goes to the node itself, which gives up nothing. Only where every write is on two nodes may one of them be taken out
//! by others, or die for good. No loss is ever excused.

use super::cluster::{Cluster, NEWCOMER, NODES};
use node::{CATALOG_GROUP, Standing};
use sim::{Fault, Spread, WorldConfig};
use stdx::{Duration, NodeId, Prng};

/// Whoever leaves is gone so long after everything was healed, or never will be.
const GONE: Duration = Duration::from_secs(120);
/// An order that is still on its way is in the register after so long.
const HEARD: Duration = Duration::from_secs(5);
/// Less than a round trip and a sync.
const GLANCE: Duration = Duration::from_micros(250);

/// Instead of the usual ones, in half of the seeds: with these few nodes have a write, or one.
pub(super) fn quorums(seed: u64) -> Option<&'static str> {
    let few = [
        "N=3 R=3 W=1 PARTIAL",
        "N=3 R=1 W=1 PARTIAL",
        "N=2 R=1 W=2 STRICT",
        "N=2 R=1 W=1 SLOPPY",
        "N=1 R=1 W=1 STRICT",
        "N=1 R=1 W=1 SLOPPY",
    ];
    (seed / 32 % 2 == 1).then(|| *Prng::new(seed).fork(11).pick(&few))
}

pub(super) struct Usher {
    leavers: [NodeId; 2],
    /// The one whose disk is not needed, if there is one.
    spare: Option<NodeId>,
    dead: Option<NodeId>,
}

impl Usher {
    /// For a keyspace that has each write on so many nodes before it is acknowledged.
    pub(super) fn new<W>(cluster: &mut Cluster<W>, copies: u64) -> Usher {
        let mut founders: Vec<NodeId> = (1..=NODES).map(NodeId).collect();
        cluster.prng.shuffle(&mut founders);
        let leavers = [founders[0], founders[1]];
        cluster.leavers = leavers.into_iter().collect();
        Usher { leavers, spare: (copies > 1).then_some(leavers[0]), dead: None }
    }

    /// Some milliseconds have passed.
    pub(super) fn operate<W>(&mut self, cluster: &mut Cluster<W>, faults: bool) {
        let leaver = *cluster.prng.pick(&self.leavers);
        let other = NodeId(cluster.prng.range(1, NODES));
        let asked = if self.spare == Some(leaver) { other } else { leaver };
        match cluster.prng.below(600) {
            0..3 if !cluster.is_busy(asked) => {
                cluster.send(asked, &format!("NODE DECOMMISSION {leaver}"), None);
                if faults && cluster.prng.chance(1, 2) {
                    let moment = Duration::from_micros(cluster.prng.below(20_000));
                    cluster.pass(moment);
                    self.trouble(cluster, leaver);
                }
            }
            3 if !cluster.is_busy(other) && self.dead != Some(leaver) => {
                cluster.send(other, &format!("NODE DECOMMISSION {leaver} CANCEL"), None);
            }
            4 if cluster.prng.chance(1, 3) => cluster.join(other),
            41 if self.dead == Some(leaver) && !cluster.is_busy(other) => {
                let heir = cluster.anywhere();
                cluster.send(other, &format!("NODE REPLACE {leaver} BY {heir}"), None);
            }
            5..8 if faults => self.trouble(cluster, leaver),
            8..10 if faults => cluster.misfortune(),
            10..17 => cluster.befall(&Fault::HealAll),
            17..41 => {
                let has_news = lull(cluster);
                if has_news && faults && cluster.prng.chance(1, 2) {
                    let victim = learner(cluster).filter(|_| cluster.prng.chance(1, 2));
                    self.trouble(cluster, victim.unwrap_or(leaver));
                }
            }
            _ => {}
        }
    }

    fn trouble<W>(&mut self, cluster: &mut Cluster<W>, victim: NodeId) {
        let alone = Fault::Isolate([victim].into_iter().collect());
        let sync = Duration::from_millis(cluster.prng.range(100, 3_000));
        let slow = Spread { min: sync / 2, max: sync, ..WorldConfig::default().disk.sync };
        let faults = match cluster.prng.below(12) {
            0 if self.spare == Some(victim) => {
                self.dead = self.spare;
                vec![Fault::CrashStop(victim)]
            }
            0..3 => vec![Fault::Crash(victim)],
            3..5 => vec![Fault::SlowDisk(victim, slow)],
            // It comes back with no more of the catalog than it has saved.
            5..8 => vec![alone, Fault::Crash(victim), Fault::Restart(victim)],
            _ => vec![alone],
        };
        faults.iter().for_each(|fault| cluster.befall(fault));
    }

    /// Everything mends; soon those who leave are struck out and have ended, and no other has. How many they are.
    pub(super) fn see_off<W>(&self, cluster: &mut Cluster<W>) -> Result<u64, String> {
        let since = cluster.world.now();
        loop {
            cluster.world.apply(&Fault::HealAll);
            cluster.insist();
            cluster.pass(HEARD);
            let register = cluster.catalog().ok_or("no node is up")?.register().clone();
            let is_settled = |node: &NodeId| match register.get(*node).map(|it| it.standing) {
                Some(standing) => standing == Standing::Member && cluster.world.is_up(*node),
                None => !cluster.world.is_up(*node),
            };
            let Some(node) = (1..=NEWCOMER.0).map(NodeId).find(|node| !is_settled(node)) else {
                return Ok(self.leavers.iter().filter(|it| register.is_gone(**it)).count() as u64);
            };
            if cluster.world.now().since(since) > GONE {
                let (standing, is_up) =
                    (register.get(node).map(|it| it.standing), cluster.world.is_up(node));
                return Err(format!("node {node} is still {standing:?}, and up: {is_up}"));
            }
            if let Some(dead) = self.dead {
                cluster.ask(cluster.anchor(), &format!("NODE DECOMMISSION {dead}"));
            }
        }
    }
}

/// No client asks for a while: it takes seconds until a node is known to be silent, or has said farewell. True if that
/// ends early because the catalog's log grows. A node that fails just then has reported, and does not know the outcome.
fn lull<W>(cluster: &mut Cluster<W>) -> bool {
    let logged = |cluster: &Cluster<W>| {
        let nodes = cluster.world.ids().filter_map(|id| cluster.world.core(id));
        nodes.filter_map(|it| Some(it.group(CATALOG_GROUP)?.raft.last_index())).max()
    };
    let (before, glances) = (logged(cluster), cluster.prng.range(400, 6_000));
    (0..glances).any(|_| {
        cluster.pass(GLANCE);
        logged(cluster) > before
    })
}

/// A node that is to own keys.
fn learner<W>(cluster: &Cluster<W>) -> Option<NodeId> {
    let nodes = cluster.world.ids().filter_map(|id| cluster.world.core(id));
    nodes.flat_map(|it| it.quorums()).find_map(|(_, core)| core.members().learner)
}
