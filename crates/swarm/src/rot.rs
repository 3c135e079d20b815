//! Bits flip in the logs of nodes that are down ([`Profile::Rot`]). The replicas that are touched must never speak
//! again, and new ones must take their places.
//!
//! Progress is promised while a majority is sound, so one node rots at a time: as often as it goes down, which also
//! hits the replicas that replace others. Once all is repaired it may be another's turn. Left out is what ends a whole
//! node, as `Restored` does: damage to the catalog, to the node's own records, or to the last batch.

use crate::report::Verdict;
use crate::run::Run;
use crate::setup::Profile;
use node::{CATALOG_GROUP, Catalog, GroupId, NODE_RECORDS, Node};
use sim::disk::{Crash, Fault};
use sim::{SimDisk, What};
use std::collections::BTreeSet;
use stdx::{NodeId, Prng};
use storage::{Damage, Groups, Log, LogConfig, LogError};

/// So many bits are tried: most of a log's files is zeros, or released.
const TRIES: usize = 24;

/// What has rotted so far.
#[derive(Debug, Default)]
pub(crate) struct Rot {
    /// The node whose damage is not repaired yet.
    victim: Option<NodeId>,
    /// All that ever were.
    victims: BTreeSet<NodeId>,
    /// Replicas that their nodes have found damaged.
    lost: BTreeSet<(GroupId, NodeId)>,
    /// Groups that were dropped with a damaged replica: the others give themselves up.
    dropped: BTreeSet<GroupId>,
    /// How far any node has applied the catalog: one that is behind does not know what it lacks.
    newest: u64,
}

impl Rot {
    /// Whether a node has reason to speak of damage in this place.
    pub(crate) fn has_touched(&self, node: NodeId, place: &str) -> bool {
        self.victims.contains(&node) || !self.victims.is_empty() && place.ends_with("is dropped")
    }

    /// How many that are new.
    fn note_dropped(&mut self, core: &Node) -> u64 {
        let catalog = core.group(CATALOG_GROUP).and_then(|group| group.machine.as_catalog());
        let Some(catalog) = catalog else { return 0 };
        let dropped = catalog.partitions().filter(|(it, _)| catalog.is_dropping(&it.name));
        let is_damaged = |group: &GroupId| self.lost.iter().any(|(of, _)| of == group);
        let damaged = dropped.map(|(_, it)| it.group).filter(is_damaged);
        damaged.map(|group| u64::from(self.dropped.insert(group))).sum()
    }

    fn is_repaired(&self, core: &Node) -> bool {
        let machine = core.group(CATALOG_GROUP).map(|group| &group.machine);
        let catalog =
            machine.filter(|it| it.applied() == self.newest).and_then(|it| it.as_catalog());
        catalog.is_some_and(|catalog| unrepaired(core, catalog).is_none())
            && !core.foresees_damage()
    }
}

/// A replica that this node knows to be damaged.
pub(crate) fn unrepaired(core: &Node, catalog: &Catalog) -> Option<NodeId> {
    core.damaged().map(|info| info.replica).chain(catalog.damaged()).next()
}

/// A flip that a start would take for damage to keyspaces only, whatever of the disk is not synced; and to which.
fn flip(disk: &SimDisk, config: LogConfig, prng: &mut Prng) -> Option<(Fault, Vec<Groups>)> {
    let mut trial = disk.clone();
    trial.crash_as(prng, Crash::LoseAll);
    trial.forget_faults();
    trial.make_room();
    let (file, byte) = trial.place(prng.next_u64()).filter(|it| disk.content(&it.0).is_some())?;
    let fault = Fault::BitFlip { file, bit: byte * 8 + prng.below(8) };
    let (_, before) = Log::open(trial.clone(), config).expect("no flip before has ended the node");
    trial.inject(fault.clone());
    let (_, after) = match Log::open(trial, config) {
        Err(LogError::Missing { .. }) => return None,
        opened => opened.expect("only a flip in the last batch keeps a log from opening"),
    };
    if after.next != before.next {
        return None; // The last batch. Old damage that it had released may look new then.
    }
    // By positions: an older damage is another value once the header that has its roster is hit.
    let is_new = |it: &Damage| before.damage.iter().all(|old| old.positions != it.positions);
    let groups: Vec<_> = after.damage.into_iter().filter(is_new).map(|it| it.groups).collect();
    let ends_node = |it: &Groups| it.covers(CATALOG_GROUP) || it.covers(NODE_RECORDS);
    (!groups.is_empty() && !groups.iter().any(ends_node)).then_some((fault, groups))
}

impl Run<'_> {
    /// A node has gone down.
    pub(crate) fn let_rot(&mut self, node: NodeId) {
        let prng = &mut self.prng.fork(node.0).fork(self.world.now().0);
        let is_spared = self.rot.victim.is_some_and(|it| it != node) || prng.chance(1, 3);
        if self.setup.profile != Profile::Rot || is_spared || self.world.core(node).is_some() {
            return;
        }
        let config = self.world.boot().log;
        let found = (0..TRIES).find_map(|_| flip(self.world.disk(node)?, config, prng));
        let Some((fault, groups)) = found else { return };
        self.world.record(Some(node), || What::Note("has a bit flipped in its log".into()));
        self.world.damage(node).expect("it is down").inject(fault);
        groups.iter().for_each(|it| self.watch.excuse(node, it));
        self.rot.victim = Some(node);
        self.rot.victims.insert(node);
        self.counters.add("logs damaged", 1);
    }

    /// Only what has rotted is given up, and it stays so.
    pub(crate) fn watch_rot(&mut self) -> Result<(), Verdict> {
        if self.setup.profile != Profile::Rot {
            return Ok(());
        }
        let rot = &mut self.rot;
        for (node, core) in self.world.ids().filter_map(|id| Some((id, self.world.core(id)?))) {
            let wrong = |what: String| Err(Verdict::Unsafe(format!("node {node} {what}")));
            self.counters.add("damaged partitions dropped", rot.note_dropped(core));
            for info in core.damaged().filter(|info| !rot.dropped.contains(&info.group)) {
                if rot.lost.insert((info.group, info.replica)) && rot.victim != Some(node) {
                    return wrong(format!("gives up a sound replica of group {}", info.group));
                }
            }
            for (group, replica) in core.groups() {
                if rot.lost.contains(&(group, replica.info.replica)) {
                    return wrong(format!("serves its damaged replica of group {group} again"));
                }
                if group == CATALOG_GROUP {
                    rot.newest = rot.newest.max(replica.machine.applied());
                }
            }
        }
        if rot.victim.and_then(|it| self.world.core(it)).is_some_and(|it| rot.is_repaired(it)) {
            rot.victim = None;
            self.counters.add("nodes repaired", 1);
        }
        Ok(())
    }
}
