//! Random worlds: loss, duplication, reordering, crashes that lose what was not synced. What figure 3.2 of the thesis
//! promises is checked after every event.

mod heal;
mod judge;
pub(super) mod members;

use crate::{Config, Configuration, Inflight, Kind, Mark, Message, Output, Raft, Request};
use alloc::boxed::Box;
use protocol::{Mutant, NodeId, NodeSet, Planted, Prng};
use sim::script::{Event, World};
use std::collections::BTreeMap;
use std::time::Duration;
use std::vec::Vec;

/// A committed entry, as first heard of, and the term of who said so.
struct Fixed {
    term: u64,
    kind: Kind,
    told_in: u64,
}

/// What runs saw; each must be above zero over all seeds.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub elections: u64,
    pub committed: u64,
    pub reads: u64,
    pub truncated: u64,
    pub installed: u64,
    pub compactions: u64,
    pub lost_records: u64,
    pub restarts: u64,
    /// Changes that were begun, and refused; joint configurations committed; elections for a leader that asked for it;
    /// leaders that their configuration removed.
    pub changes: u64,
    pub refused: u64,
    pub joint: u64,
    pub handed_over: u64,
    pub removed: u64,
    /// Elections that a witness has won.
    pub stood_in: u64,
    /// Entries that came back from a spool; spools that ran full.
    pub unspooled: u64,
    pub overrun: u64,
    /// Chunks that were asked for while others travelled.
    pub together: u64,
}

impl Seen {
    fn add(&mut self, other: &Seen) {
        self.elections += other.elections;
        self.committed += other.committed;
        self.reads += other.reads;
        self.truncated += other.truncated;
        self.installed += other.installed;
        self.compactions += other.compactions;
        self.lost_records += other.lost_records;
        self.restarts += other.restarts;
        self.changes += other.changes;
        self.refused += other.refused;
        self.joint += other.joint;
        self.handed_over += other.handed_over;
        self.removed += other.removed;
        self.stood_in += other.stood_in;
        self.unspooled += other.unspooled;
        self.overrun += other.overrun;
        self.together += other.together;
    }
}

pub(super) struct Trial {
    world: World<Raft>,
    prng: Prng,
    nodes: Vec<NodeId>,
    founders: NodeSet,
    faults: bool,
    /// Whether members change.
    changes: bool,
    witnesses: bool,
    /// How each log was last seen: its commit index, and the terms of the entries after it.
    logs: BTreeMap<NodeId, (u64, Vec<u64>)>,
    mood: Mood,
    chain: Vec<Fixed>,
    leaders: BTreeMap<u64, NodeId>,
    applied: BTreeMap<NodeId, u64>,
    last: BTreeMap<NodeId, u64>,
    /// Context of a read in flight: its node, and what was committed when it was asked.
    reads: BTreeMap<u64, (NodeId, u64)>,
    contexts: u64,
    /// Some of the messages sent, to come again.
    old: Vec<(NodeId, NodeId, Message)>,
    /// What each host has spooled, and answers that are on their way from a host's disk.
    spools: BTreeMap<NodeId, (crate::LogId, Vec<crate::Entry>)>,
    loads: Vec<(NodeId, Request)>,
    pub seen: Seen,
}

/// Of the snapshot up to `index`. Some have enough for several to travel at once.
fn chunks(index: u64) -> u64 {
    if index.is_multiple_of(3) { 12 } else { 3 }
}

/// In worlds with witnesses: one of the founders, and one who may join.
fn is_witness(id: NodeId) -> bool {
    id.0.is_multiple_of(3)
}

/// How one seed's world is: parts in a thousand.
struct Mood {
    lose: u64,
    duplicate: u64,
    /// The newest message overtakes the others.
    overtake: u64,
    crash: u64,
    restart: u64,
    /// A clock runs ahead to its deadline.
    rush: u64,
    compact: u64,
    /// A leader is cut off or crashes, and another stands.
    depose: u64,
    /// A message of long ago arrives again.
    echo: u64,
    /// The most milliseconds that pass at once.
    hop: u64,
}

impl Mood {
    fn new(prng: &mut Prng, faults: bool) -> Mood {
        if !faults {
            let (lose, duplicate, overtake, crash, rush) = (0, 0, 0, 0, 0);
            return Mood {
                lose,
                duplicate,
                overtake,
                crash,
                restart: 0,
                rush,
                compact: 10,
                depose: 0,
                echo: 0,
                hop: 2,
            };
        }
        Mood {
            lose: *prng.pick(&[0, 20, 150]),
            duplicate: *prng.pick(&[0, 20, 200]),
            overtake: *prng.pick(&[0, 100, 700]),
            crash: *prng.pick(&[0, 2, 10]),
            restart: *prng.pick(&[5, 50]),
            rush: *prng.pick(&[0, 2, 10, 30]),
            compact: *prng.pick(&[0, 2, 20]),
            depose: *prng.pick(&[0, 10, 30]),
            echo: *prng.pick(&[0, 0, 50, 200]),
            hop: *prng.pick(&[20, 60, 300]),
        }
    }
}

impl Trial {
    pub(super) fn new(seed: u64, sort: Sort, planted: Planted) -> Trial {
        let Sort { faults, changes, witnesses, spools } = sort;
        let mut prng = Prng::new(seed);
        let founders: NodeSet = (1..=*prng.pick(&[3, 3, 5])).map(NodeId).collect();
        let spare = if changes { 2 + u64::from(witnesses) } else { 0 };
        let nodes: Vec<NodeId> = (1..=founders.len() as u64 + spare).map(NodeId).collect();
        let voters: NodeSet = nodes.iter().copied().collect();
        let inflight = Inflight { messages: 1 + prng.index(4), bytes: 200 };
        let (append, keep) = (*prng.pick(&[1, 1, 100, 1000]), *prng.pick(&[0, 100]));
        let all = founders.clone();
        let configure = move |id: NodeId| Config {
            priority: if changes { u8::try_from(id.0 % 3).expect("small") } else { 0 },
            max_append_bytes: append,
            max_inflight: inflight,
            keep_bytes: keep,
            spare_for: Duration::from_millis(seed % 2 * 40),
            hold_bytes: if seed.is_multiple_of(3) || spools { 300 } else { usize::MAX },
            spools,
            paces: spools && seed % 4 < 2,
            witnesses: witnesses.then_some(is_witness),
            planted,
            ..Config::new(id, all.clone())
        };
        let world = World::new(&voters, configure, prng.fork(1), planted);
        Trial {
            mood: Mood::new(&mut prng, faults),
            world,
            founders,
            faults,
            changes,
            witnesses,
            logs: nodes.iter().map(|id| (*id, (0, Vec::new()))).collect(),
            chain: Vec::new(),
            leaders: BTreeMap::new(),
            applied: nodes.iter().map(|id| (*id, 0)).collect(),
            last: BTreeMap::new(),
            reads: BTreeMap::new(),
            contexts: 0,
            old: Vec::new(),
            spools: BTreeMap::new(),
            loads: Vec::new(),
            seen: Seen::default(),
            prng,
            nodes,
        }
    }

    /// Faults first, then a healed world that must make progress.
    pub(super) fn run(mut self, steps: usize) -> Seen {
        for step in 0..steps {
            self.act();
            self.judge();
            if step % 32 == 0 {
                self.logs_match();
            }
        }
        self.heal();
        self.seen
    }

    fn act(&mut self) {
        let node = *self.prng.pick(&self.nodes);
        let Mood { crash, restart, rush, compact, depose, .. } = self.mood;
        if self.prng.chance(crash, 1000) {
            self.world.crash(node);
        } else if self.prng.chance(restart, 1000) {
            self.restart(node);
        } else if self.prng.chance(compact, 1000) {
            self.compact(node);
        } else if self.prng.chance(rush, 1000) {
            self.world.deadline(node);
        } else if self.prng.chance(depose, 1000) {
            let stands = |id: &NodeId| self.world.core(*id).is_some_and(|core| !core.is_leading());
            let heirs: Vec<NodeId> = self.nodes.iter().copied().filter(stands).collect();
            if !heirs.is_empty() {
                let heir = *self.prng.pick(&heirs);
                self.depose(heir);
            }
        } else if self.prng.chance(self.mood.echo, 1000) && !self.old.is_empty() {
            // Above all what a leader was told when it led before.
            let leads_again = |(_, to, message): &&(NodeId, NodeId, Message)| {
                let core = self.world.core(*to).filter(|_| message.is_answer());
                core.is_some_and(|it| it.is_leading() && it.term() > message.term())
            };
            for (from, to, message) in
                self.old.iter().filter(leads_again).cloned().collect::<Vec<_>>()
            {
                self.world.inject(from, to, message);
                self.world.deliver(from, to, 0);
            }
            let (from, to, message) = self.prng.pick(&self.old).clone();
            self.world.inject(from, to, message);
        } else if self.faults && self.prng.chance(1, 1000) {
            let peer = *self.prng.pick(&self.nodes);
            self.world.request(node, Request::Unreachable { peer });
        }
        // Without faults time passes only when everything has arrived.
        let busy = self.world.links().next().is_some()
            || self.nodes.iter().any(|id| self.world.is_writing(*id));
        let choices = if busy && !self.faults { 8 } else { 10 };
        match self.prng.below(choices) {
            0..6 => self.network(),
            6..8 => {
                self.world.sync(node);
            }
            8 => self.time(),
            _ => self.ask(),
        }
    }

    /// Whoever leads falls silent, and `heir`, if it is another, stands as soon as a leader is not missed.
    fn depose(&mut self, heir: NodeId) {
        for node in self.nodes.clone() {
            self.world.wait(node, Duration::from_millis(300));
            if node == heir || !self.world.core(node).is_some_and(Raft::is_leading) {
                continue;
            }
            if self.prng.chance(1, 2) {
                self.world.crash(node);
            }
            for to in self.nodes.clone() {
                while self.prng.chance(7, 8) && self.world.lose(node, to, 0) {}
            }
        }
        self.world.deadline(heir);
    }

    fn restart(&mut self, node: NodeId) {
        if self.world.restart(node) {
            let core = self.world.core(node).expect("it is up");
            self.applied.insert(node, core.mark().index);
            self.seen.restarts += 1;
        }
    }

    fn network(&mut self) {
        let links: Vec<((NodeId, NodeId), usize)> = self.world.links().collect();
        if links.is_empty() {
            return;
        }
        let ((from, to), count) = *self.prng.pick(&links);
        const CROWDED: usize = 30;
        let overtakes = self.prng.chance(self.mood.overtake, 1000);
        let place = if overtakes { count - 1 } else { 0 };
        if count > CROWDED || self.prng.chance(self.mood.lose, 1000) {
            let place = self.prng.index(count);
            self.world.lose(from, to, place);
            return;
        }
        if self.prng.chance(self.mood.duplicate, 1000) {
            self.world.duplicate(from, to, place);
        }
        self.world.deliver(from, to, place);
    }

    fn time(&mut self) {
        let span = Duration::from_millis(self.prng.range(0, self.mood.hop));
        for id in self.nodes.clone() {
            self.world.wait(id, span);
            let now = self.world.now(id).expect("a node").mono;
            let due = |core: &Raft| protocol::Protocol::deadline(core).is_some_and(|at| at <= now);
            if self.world.core(id).is_some_and(due) {
                self.world.deadline(id);
            }
        }
    }

    fn ask(&mut self) {
        let leads = |id: &NodeId| self.world.core(*id).is_some_and(Raft::is_leading);
        let leaders: Vec<NodeId> = self.nodes.iter().copied().filter(leads).collect();
        let anyone = leaders.is_empty() || self.prng.chance(1, 10);
        let node = *self.prng.pick(if anyone { &self.nodes } else { &leaders });
        self.contexts += 1;
        let context = self.contexts;
        if self.changes && self.prng.chance(1, 5) {
            self.reorganize(node, context);
        } else if self.prng.chance(1, 2) {
            let burst = if self.prng.chance(1, 8) { 8 } else { 1 };
            for _ in 0..burst {
                let payload = context.to_le_bytes().as_slice().into();
                self.world.request(node, Request::Propose { context, payloads: [payload].into() });
            }
        } else {
            self.reads.insert(context, (node, self.chain.len() as u64));
            self.world.request(node, Request::Read { context });
        }
    }

    fn remember(&mut self, from: NodeId, to: NodeId, message: Message) {
        const KEPT: usize = 64;
        if self.mood.echo == 0 {
            return;
        }
        if self.old.len() < KEPT {
            self.old.push((from, to, message));
        } else if self
            .prng
            .chance(if matches!(message, Message::AppendAck { .. }) { 8 } else { 1 }, 40)
        {
            let place = self.prng.index(KEPT);
            self.old[place] = (from, to, message);
        }
    }

    fn mark(&self, index: u64) -> Mark {
        let at = usize::try_from(index).expect("small") - 1;
        let configuration = self.members_at(index);
        Mark { index, term: self.chain[at].term, configuration: Box::new(configuration) }
    }

    fn compact(&mut self, node: NodeId) {
        let applied = self.applied[&node];
        if applied > 0 && self.world.core(node).is_some_and(|core| core.mark().index < applied) {
            let mark = self.mark(applied);
            self.world.request(node, Request::Compact { mark });
            self.seen.compactions += 1;
        }
    }
}

/// What kind of world a seed is for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sort {
    /// Messages are lost, nodes crash, clocks run ahead.
    pub faults: bool,
    /// Members change and leaders hand over.
    pub changes: bool,
    /// Some replicas have no state.
    pub witnesses: bool,
    /// Few entries stay in memory, and hosts spool.
    pub spools: bool,
}

pub(super) fn run(seed: u64, sort: Sort, planted: Planted) -> Seen {
    Trial::new(seed, sort, planted).run(if sort.faults { 4000 } else { 6000 })
}

#[test]
fn random_worlds_are_safe_and_recover() {
    let mut sum = Seen::default();
    for seed in 0..300 {
        sum.add(&run(
            seed,
            Sort { faults: true, changes: false, witnesses: false, spools: false },
            Planted::NONE,
        ));
    }
    assert!(sum.elections > 300 && sum.committed > 3000 && sum.reads > 300, "{sum:?}");
    assert!(sum.truncated > 20 && sum.installed > 20 && sum.compactions > 300, "{sum:?}");
    assert!(sum.lost_records > 100 && sum.restarts > 300 && sum.together > 50, "{sum:?}");
}

#[test]
fn groups_whose_members_change_are_safe_and_recover() {
    let mut sum = Seen::default();
    for seed in 0..400 {
        let faults = seed % 4 > 0;
        sum.add(&run(
            seed,
            Sort { faults, changes: true, witnesses: false, spools: false },
            Planted::NONE,
        ));
    }
    assert!(sum.changes > 600 && sum.joint > 300 && sum.refused > 300, "{sum:?}");
    assert!(sum.handed_over > 100 && sum.removed > 30, "{sum:?}");
    assert!(sum.truncated > 20 && sum.installed > 20 && sum.lost_records > 100, "{sum:?}");
}

#[test]
fn groups_with_a_witness_go_on_with_any_majority() {
    let mut sum = Seen::default();
    for seed in 0..240 {
        let sort =
            Sort { faults: seed % 8 > 0, changes: seed % 3 > 0, witnesses: true, spools: false };
        sum.add(&run(seed, sort, Planted::NONE));
    }
    assert!(sum.stood_in > 200 && sum.joint > 40 && sum.installed > 100, "{sum:?}");
}

#[test]
fn followers_that_are_fed_from_a_spool_get_the_same_log() {
    let mut sum = Seen::default();
    for seed in 0..200 {
        let sort =
            Sort { faults: true, changes: seed % 2 > 0, witnesses: seed % 5 == 0, spools: true };
        sum.add(&run(seed, sort, Planted::NONE));
    }
    assert!(sum.unspooled > 1_000 && sum.overrun > 20 && sum.installed > 20, "{sum:?}");
}

#[test]
fn equal_seeds_give_equal_runs() {
    let digest = |seed| {
        let sort = Sort { faults: true, changes: true, witnesses: false, spools: false };
        let mut trial = Trial::new(seed, sort, Planted::NONE);
        let mut into = protocol::Digest::default();
        for _ in 0..1000 {
            trial.act();
            trial.judge();
        }
        for id in &trial.nodes {
            if let Some(core) = trial.world.core(*id) {
                protocol::Protocol::digest(core, &protocol::Renaming::default(), &mut into);
            }
        }
        core::hash::Hasher::finish(&into)
    };
    assert_eq!(digest(7), digest(7));
    assert_ne!(digest(7), digest(8));
}

/// Bugs found in worlds whose members stay.
pub(super) const MUTANTS: [Mutant; 10] = [
    Mutant::InstallOverNewer,
    Mutant::SpareTheQuickest,
    Mutant::VoteTwice,
    Mutant::ForgetVote,
    Mutant::AckBeforeSync,
    Mutant::CommitEarlierTerm,
    Mutant::ReadWithoutQuorum,
    Mutant::ReadBeforeNoop,
    Mutant::TruncateCommitted,
    Mutant::CountStaleAck,
];

/// Bugs found in worlds whose members change.
pub(super) const CHANGE_MUTANTS: [Mutant; 8] = [
    Mutant::CountItselfRemoved,
    Mutant::CountNewHalfOnly,
    Mutant::ConfigurationWhenCommitted,
    Mutant::KeepTruncatedConfiguration,
    Mutant::CountLearners,
    Mutant::CountStrangersVote,
    Mutant::TransferWithoutLog,
    Mutant::LeaveJointEarly,
];

/// Bugs found in worlds with witnesses. Two others take more coincidence than these bring about: they have scripts.
pub(super) const WITNESS_MUTANTS: [Mutant; 1] = [Mutant::WitnessNeverStands];
