//! After the faults: the healed cluster must settle, answer everybody, agree, and leave no loose ends.

use crate::client::Probe;
use crate::report::Verdict;
use crate::rot::unrepaired;
use crate::run::{PEACE, Run, TICK};
use crate::setup::{Profile, Setup, Workload};
use crate::workload::{Source, keys};
use node::{CATALOG_GROUP, Catalog, Detector, Node, Request};
use std::collections::{BTreeMap, BTreeSet};
use stdx::{Duration, NodeId, Prng};

/// Longer than a node keeps anything for one that may come back.
const TIED_UP: Duration = Duration::from_secs(150);

/// In half of the clusters that can find a way around it, one link is cut for the peace: one way, or both. Not where
/// nodes come and go: who passes packets on may leave, and a newcomer needs its own link to the catalog's leader.
pub(crate) fn stay_cut(setup: &Setup, prng: &mut Prng) -> Vec<(NodeId, NodeId)> {
    let nodes = setup.world.nodes;
    let can = setup.node.detector == Detector::Swim && setup.node.members.len() as u64 == nodes;
    if !can || setup.profile == Profile::Calm || prng.chance(1, 2) {
        return Vec::new();
    }
    let one = prng.below(nodes);
    let (one, other) = (NodeId(one + 1), NodeId((one + prng.range(1, nodes - 1)) % nodes + 1));
    [(one, other), (other, one)][..1 + prng.index(2)].to_vec()
}

impl Run<'_> {
    /// Ends all faults but [`Setup::stay_cut`]; those too, unless a third node lives and all know of detours.
    pub(crate) fn make_peace(&mut self) {
        self.world.calm();
        let knows = |id: &NodeId| {
            let core = self.world.core(*id).filter(|_| !self.world.is_put_back(*id));
            core.is_some_and(|core| core.level() == node::LEVEL)
        };
        let living = self.living();
        if living.len() < 3 || !living.iter().all(knows) {
            return;
        }
        let matters = |(from, to): &&(NodeId, NodeId)| living.contains(from) && living.contains(to);
        for (from, to) in self.plan.setup.stay_cut.iter().filter(matters) {
            let alone = |node: &NodeId| [*node].into_iter().collect();
            self.world.apply(&sim::Fault::OneWay(alone(from), alone(to)));
            self.counters.add("links that stay cut", 1);
        }
    }

    /// Waits until every group has one leader that all its members know.
    pub(crate) fn settle(&mut self) -> Result<(), Verdict> {
        let waits = |run: &Self| (!run.quiet()).then(|| "a client still waits".into());
        let open = |run: &Self| run.unsettled().or_else(|| waits(run));
        let Some(what) = self.wait(self.patience(), open)? else { return Ok(()) };
        Err(Verdict::Stuck(format!("{:?} after the last fault: {what}", self.patience())))
    }

    /// Runs until nothing is `open`, or says what still is after `patience`.
    fn wait(
        &mut self,
        patience: Duration,
        open: impl Fn(&Self) -> Option<String>,
    ) -> Result<Option<String>, Verdict> {
        loop {
            let end = self.world.now() + patience;
            while self.world.now() < end {
                self.go(self.world.now() + TICK)?;
                if open(self).is_none() {
                    return Ok(None);
                }
            }
            if !self.relieve_witnesses() && !self.lift_quarantine() {
                return Ok(open(self));
            }
        }
    }

    /// A replica was told to rebuild, and another is gone: the third may lack what only a snapshot of the first has.
    /// The operator does what docs/replicas.md says, and restarts that node. Once, and only if nobody else can lead.
    fn lift_quarantine(&mut self) -> bool {
        const LIFTED: &str = "quarantines lifted by a restart";
        let is_one_gone = self.world.ids().any(|id| self.world.is_gone(id));
        if !is_one_gone || self.counters.get("rebuilds begun") == 0 || self.counters.get(LIFTED) > 0
        {
            return false;
        }
        let living = self.living();
        let replicas = || {
            let cores = living.iter().filter_map(|id| Some((*id, self.world.core(*id)?)));
            cores.flat_map(|(id, core)| core.groups().map(move |(group, it)| (id, group, it)))
        };
        let needed = replicas().find(|(_, group, it)| {
            let mut sound = replicas().filter(|(_, of, it)| of == group && !it.is_quarantined());
            it.is_quarantined()
                && sound.all(|(.., other)| other.raft.last_index() < it.raft.commit_index())
        });
        let Some((id, ..)) = needed else { return false };
        self.world.apply(&sim::Fault::Crash(id));
        self.world.schedule(self.world.now() + crate::cramped::RESTART, sim::Fault::Restart(id));
        self.counters.add(LIFTED, 1);
        true
    }

    /// A node that crashed amid a rebuild has left a view at its leader. That is dropped after 30 s, and whoever was
    /// refused meanwhile asks again within 10. A patient leader takes as long to ask an heir a second time.
    fn patience(&self) -> Duration {
        let views = self.counters.get("rebuilds begun") > 0
            || self.plan.clients().contains(&crate::backups::ARCHIVIST);
        PEACE + Duration::from_secs(if views || self.setup.uneven { 40 } else { 0 })
    }

    /// The nodes that did not stop for good: a majority, which must do without the others.
    pub(crate) fn living(&self) -> Vec<NodeId> {
        let there = |id: &NodeId| !self.world.is_gone(*id) && !self.is_awaited(*id);
        self.world.ids().filter(there).collect()
    }

    /// Whether all is answered that was asked on a connection that is still there.
    fn quiet(&self) -> bool {
        self.clients.iter().all(|client| !client.waits()) && self.deserted.is_empty()
    }

    /// A node that lives and is taken for dead, or the other way round.
    fn mistaken(&self, id: NodeId, core: &Node) -> Option<String> {
        let named = core.neighbours().nodes;
        let others = self.world.ids().filter(|of| named.contains_key(of) && !self.is_awaited(*of));
        let lives = |of: &NodeId| !self.world.is_gone(*of);
        let now = self.world.clock(id);
        let mut wrong = others.filter(|of| core.answers(now, *of) != lives(of));
        let of = wrong.next()?;
        let (is, said) = if lives(&of) { ("lives", "dead") } else { ("is gone", "up") };
        Some(format!("node {of} {is}, and node {id} takes it to be {said}"))
    }

    /// What is not as it should be.
    fn unsettled(&self) -> Option<String> {
        for id in self.living() {
            let Some(core) = self.world.core(id) else { return Some(format!("node {id} is down")) };
            for (group, replica) in core.groups() {
                if replica.leader_node().is_none() {
                    return Some(format!("node {id} knows no leader of group {group}"));
                }
                if replica.is_quarantined() {
                    return Some(format!("node {id} has not rebuilt group {group}"));
                }
            }
            // With all leaders known, the time does not matter.
            if !core.is_ready(stdx::Now::default()) {
                return Some(format!("node {id} is not ready"));
            }
            if self.vacating.contains(&id) {
                return Some(format!("node {id} still needs a damaged part of its log"));
            }
            if let Some(text) = self.mistaken(id, core) {
                return Some(text);
            }
            let catalog = core.group(CATALOG_GROUP).and_then(|group| group.machine.as_catalog());
            if let Some(text) = catalog.and_then(|catalog| left_over(id, core, catalog)) {
                return Some(text);
            }
            // Nothing moves while it is restored.
            let repairable = catalog.filter(|_| self.archivist.brought.is_none());
            if let Some(replica) = repairable.and_then(|catalog| unrepaired(core, catalog)) {
                return Some(format!("node {id} knows replica {replica} to be damaged still"));
            }
            for (partition, it) in catalog.into_iter().flat_map(Catalog::moves) {
                if it.is_underway() {
                    return Some(format!("keyspace {} is still on its way: {it}", partition.name));
                }
            }
            let all = catalog.into_iter().flat_map(Catalog::partitions);
            for (_, partition) in all.filter(|(keyspace, _)| keyspace.active) {
                let here = core.group(partition.group).map(|group| group.info.replica);
                let awaits_repair = core.damaged().any(|it| it.keyspace.group == partition.group);
                if here != partition.replica_on(id) && !awaits_repair {
                    return Some(format!("node {id} has not followed keyspace {}", partition.name));
                }
            }
        }
        None
    }

    /// Every key is read through every node, and written, and read again. A node that leaves meanwhile takes its last
    /// reads along, which alone may have told of other writes: then the others are asked once more.
    pub(crate) fn probe(&mut self) -> Result<(), Verdict> {
        let mut round = 0;
        loop {
            let asked = self.living();
            self.probe_through(&asked, round)?;
            if asked == self.living() {
                return Ok(());
            }
            round += 1;
        }
    }

    fn probe_through(&mut self, nodes: &[NodeId], round: u64) -> Result<(), Verdict> {
        let workload = self.setup.workload;
        let several = workload == Workload::Keyspaces;
        let first = self.clients.len();
        for id in nodes.iter().copied() {
            for db in 0..=u64::from(several) {
                let number = round * 1_000 + 100 + id.0 * 10 + db;
                let client = self.client(number);
                let prng = self.clients[client].prng.fork(1);
                let mut source = Source { workload, prng, client: number, next: 0, padding: 0 };
                // Each is read before it is written, or the probe would hide what was lost.
                let mut agenda = Vec::new();
                for name in keys(workload, db).iter().map(|name| name.as_bytes()) {
                    agenda.extend(source.last_reads(name));
                    agenda.push(source.last_write(name));
                    agenda.extend(source.last_reads(name));
                }
                if id == nodes[0] {
                    agenda.extend(self.other_keys().iter().flat_map(|it| source.last_reads(it)));
                }
                let probe = Probe { home: id, db, source, agenda, refused: false };
                self.clients[client].probe = Some(probe);
                self.probe_in(client, TICK);
            }
        }
        // Keys of several partitions are read one after the other, perhaps over a detour.
        let keys = u32::try_from(self.other_keys().len()).expect("some thousands");
        let left = self.wait(self.patience() + TICK * keys, |run| run.unanswered(first))?;
        left.map_or(Ok(()), |text| Err(Verdict::Stuck(text)))
    }

    /// The keys that were written in bulk. One node reads them; that all hold the same, the onlooker sees.
    fn other_keys(&self) -> BTreeSet<&[u8]> {
        let is_bulk = self.setup.workload == Workload::Bulk;
        let asked = self.asked.iter().filter(|_| is_bulk);
        let commands = asked.flat_map(|number| &self.plan.requests[*number].commands);
        commands.filter(|command| command.is(0, "SET")).map(|command| command.get(1)).collect()
    }

    /// A probe, from the `first` on, that still has something to ask.
    fn unanswered(&self, first: usize) -> Option<String> {
        let probes = self.clients[first..].iter().filter_map(|client| client.probe.as_ref());
        // A node that was leaving may have done so by now.
        let probes = probes.filter(|probe| !self.world.is_gone(probe.home));
        let mut left = probes.filter_map(|probe| Some((probe.home, probe.agenda.last()?)));
        left.next().map(|(home, asked)| format!("node {home} has not answered {asked:?}"))
    }

    /// Every replica of a group reaches the same index, and is then equal (which the onlooker compares).
    pub(crate) fn converge(&mut self) -> Result<(), Verdict> {
        match self.wait(self.patience(), Self::apart)? {
            None => self.watch.compare(&self.world, 1).map_err(Verdict::Unsafe),
            Some(text) => Err(Verdict::Stuck(format!("replicas do not catch up: {text}"))),
        }
    }

    fn apart(&self) -> Option<String> {
        let mut applied: BTreeMap<u64, (NodeId, u64)> = BTreeMap::new();
        let awaited = self.world.ids().filter(|id| self.is_awaited(*id)).count();
        let all = self.living().len() + awaited == self.world.ids().count();
        for id in self.living() {
            let Some(core) = self.world.core(id) else { return Some(format!("node {id} is down")) };
            let level = core.level();
            if all && level < node::LEVEL {
                return Some(format!("node {id} is at feature level {level}, and all speak more"));
            }
            // A witness waits for those who are gone.
            for (group, replica) in core.groups().filter(|(_, it)| all || !it.info.is_witness()) {
                let here = replica.machine.applied();
                let (first, there) = *applied.entry(group).or_insert((id, here));
                if there != here {
                    return Some(format!(
                        "group {group}: node {first} applied {there}, node {id} {here}"
                    ));
                }
            }
        }
        None
    }

    /// All clients go, and all that the nodes have begun must end.
    pub(crate) fn tie_up(&mut self) -> Result<(), Verdict> {
        self.outlast(|run| {
            run.bystanders.values().filter_map(|it| Some((it.node, it.due()?))).collect()
        })?;
        while let Some(conn) = self.bystanders.keys().next() {
            self.send_off(*conn);
        }
        for link in self.clients.iter_mut().filter_map(|it| it.link.take()) {
            let _ = self.world.request(link.node, Request::Closed { conn: link.conn });
        }
        self.clients.iter_mut().for_each(|it| it.round += 1); // No probe comes back.
        self.outlast(Run::loose_ends)?;
        self.outlast(Run::loose_ends) // Those that came of ending the first.
    }

    /// Waits until each of what is `open` at some node has ended.
    fn outlast(&mut self, open: fn(&Self) -> BTreeSet<(NodeId, String)>) -> Result<(), Verdict> {
        let (mut left, end) = (open(self), self.world.now() + TIED_UP);
        while let Some((node, what)) = left.first() {
            if self.world.now() >= end {
                return Err(Verdict::Stuck(format!("node {node} is never rid of {what}")));
            }
            self.go(self.world.now() + TICK)?;
            left = &left & &open(self);
        }
        Ok(())
    }

    fn loose_ends(&self) -> BTreeSet<(NodeId, String)> {
        let cores = self.living().into_iter().filter_map(|id| Some((id, self.world.core(id)?)));
        cores.flat_map(|(id, core)| core.loose_ends().into_iter().map(move |it| (id, it))).collect()
    }

    /// Puts together what world, history and logs have counted.
    pub(crate) fn finish_counting(&mut self) {
        for (name, times) in self.world.counters().rows() {
            self.counters.add(name, times);
        }
        let truncated = self.world.boot().shadow.truncated;
        let history = &self.seen.history;
        let count = |n: usize| n as u64;
        self.counters.add("uncommitted entries truncated", truncated);
        self.counters.add("simulated milliseconds", self.world.now().0 / 1_000_000);
        self.counters.add("operations", count(history.len()));
        self.counters.add("operations overlapping", count(history.overlapping()));
        self.counters.add("operations answered", count(history.answered()));
    }
}

/// A keyspace that was dropped, and is not gone; one whose keys have not changed hands.
fn left_over(id: NodeId, core: &Node, catalog: &Catalog) -> Option<String> {
    if let Some(keyspace) = catalog.iter().find(|it| catalog.is_dropping(&it.name)) {
        return Some(format!("keyspace {} is still being dropped", keyspace.name));
    }
    if let Some((keyspace, _)) = catalog.reshards().next() {
        return Some(format!("keys of keyspace {} are still being handed over", keyspace.name));
    }
    let named = |group: u64| group == CATALOG_GROUP || catalog.partition(group).is_some();
    let (group, _) = core.groups().find(|(group, _)| !named(*group))?;
    Some(format!("node {id} still holds group {group}, which was dropped"))
}
