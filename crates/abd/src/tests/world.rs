//! Random worlds: loss, duplication, reordering, cuts, crashes that lose what was not synced. What the clients were
//! told is judged: is there one order of all reads and writes that respects real time? Meanwhile a catalog has other
//! owners; nodes hear of it late, not at all, or once more what was true long ago.

use crate::{Abd, Change, Config, Configuration, Failure, Output, Request};
use check::{Budget, History, Model, Outcome, linearizable};
use protocol::{NodeId, NodeSet, Planted, Prng, Protocol};
use sim::script::{Event, World};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use std::vec::Vec;
use stdx::Bytes;

const KEYS: [&[u8]; 2] = [b"a", b"b"];

/// What a client asks: a register, and what to write, where none deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ask {
    Read(Bytes),
    Write(Bytes, Option<u64>),
}

/// A register that can be deleted. A write answers nothing.
struct Register;

impl Model for Register {
    type Op = Ask;
    type Result = Option<u64>;
    type State = Option<u64>;

    fn initial(&self) -> Option<u64> {
        None
    }

    fn step(
        &self,
        held: &Option<u64>,
        ask: &Ask,
        said: Option<&Option<u64>>,
    ) -> Option<Option<u64>> {
        match ask {
            Ask::Read(_) => said.is_none_or(|said| said == held).then_some(*held),
            Ask::Write(_, value) => Some(*value),
        }
    }

    fn is_read(&self, ask: &Ask) -> bool {
        matches!(ask, Ask::Read(_))
    }

    fn keys(&self, (Ask::Read(key) | Ask::Write(key, _)): &Ask) -> Vec<check::Key> {
        std::vec![key[..].into()]
    }

    fn cannot_tell(&self, writer: &Ask, ask: &Ask, said: Option<&Option<u64>>) -> bool {
        let Ask::Write(_, value) = writer else { return false };
        matches!(ask, Ask::Write(..)) || said != Some(value)
    }
}

/// So many wait for an answer at once.
const CLIENTS: usize = 4;

/// How one seed's world is: parts in a thousand.
#[derive(Clone, Copy, Debug, Default)]
struct Mood {
    lose: u64,
    duplicate: u64,
    overtake: u64,
    crash: u64,
    cut: u64,
    change: u64,
    /// How soon nodes hear of it.
    hear: u64,
}

/// Decides who the owners are; consensus of its own.
struct Catalog {
    epoch: u64,
    open: Configuration,
    underway: Option<Change>,
    /// All that it has ever said.
    said: Vec<Request>,
    /// The owners now, for replicas that are created now.
    owners: Rc<RefCell<NodeSet>>,
}

/// What runs saw; each must be above zero over all seeds.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub answered: usize,
    pub overlapping: usize,
    pub failed: u64,
    pub unknown: u64,
    pub lost_records: usize,
    pub restarts: u64,
    pub released: u64,
    pub changes: u64,
    pub given_up: u64,
}

struct Trial {
    catalog: Catalog,
    world: World<Abd>,
    prng: Prng,
    nodes: Vec<NodeId>,
    mood: Mood,
    faults: bool,
    /// Nodes on the other side of a cut.
    apart: BTreeSet<NodeId>,
    history: History<Ask, Option<u64>>,
    /// Who waits at which node, by context, with the number in the history.
    waiting: BTreeMap<u64, (NodeId, usize)>,
    moment: u64,
    seen: Seen,
}

impl Trial {
    fn new(seed: u64, faults: bool, planted: Planted) -> Trial {
        let mut prng = Prng::new(seed);
        let owned = *prng.pick(&[1, 2, 3, 3, 3, 5]);
        let owners: NodeSet = (1..=owned).map(NodeId).collect();
        let nodes: NodeSet = (1..=owned + prng.below(3)).map(NodeId).collect();
        let acks = owners.len() / 2 + 1 + prng.index(owners.len().div_ceil(2));
        let patience = Duration::from_millis(*prng.pick(&[20, 100]));
        let spare_log = *prng.pick(&[0, 300, 10_000]);
        let chunk_bytes = *prng.pick(&[0, 200, 10_000]);
        let lives = Cell::new(0);
        let (now, founders) = (Rc::new(RefCell::new(owners.clone())), owners.clone());
        let catalog = Catalog {
            epoch: 0,
            open: Configuration { epoch: 0, owners: owners.clone() },
            underway: None,
            said: Vec::new(),
            owners: Rc::clone(&now),
        };
        let configure = move |id| {
            lives.set(lives.get() + 1);
            // Who is created late knows who the owners are, and not since when.
            let owners =
                if founders.contains(id) { founders.clone() } else { now.borrow().clone() };
            Config {
                id,
                life: lives.get(),
                answers: owners.len() + 1 - acks,
                acks,
                configuration: Configuration { epoch: 0, owners },
                patience,
                give_up: Duration::from_secs(1),
                spare_log,
                chunk_bytes,
                sequence: 0,
                fetch_rate: chunk_bytes as u64 * 5,
                planted,
            }
        };
        let mood = Mood {
            lose: *prng.pick(&[0, 50, 300]),
            duplicate: *prng.pick(&[0, 50, 200]),
            overtake: *prng.pick(&[0, 100, 700]),
            crash: *prng.pick(&[0, 5, 20]),
            cut: *prng.pick(&[0, 5, 15]),
            change: *prng.pick(&[0, 10, 50]),
            hear: *prng.pick(&[5, 20, 100]),
        };
        Trial {
            catalog,
            world: World::new(&nodes, configure, prng.fork(1), planted),
            prng,
            nodes: nodes.iter().collect(),
            mood: if faults { mood } else { Mood::default() },
            faults,
            apart: BTreeSet::new(),
            history: History::new(),
            waiting: BTreeMap::new(),
            moment: 0,
            seen: Seen::default(),
        }
    }

    fn act(&mut self) {
        let node = *self.prng.pick(&self.nodes);
        let Mood { crash, cut, .. } = self.mood;
        if self.prng.chance(crash, 1000) {
            self.world.crash(node);
        } else if self.prng.chance(20, 1000) {
            self.seen.restarts += u64::from(self.world.restart(node));
        } else if self.prng.chance(cut, 1000) {
            let heal = self.prng.chance(1, 2);
            let away = self.nodes.iter().filter(|_| !heal && self.prng.chance(1, 2));
            self.apart = away.copied().collect();
        }
        self.decide();
        // Without faults clients ask, one at a time, only when everything has arrived.
        let busy = self.world.links().next().is_some()
            || self.nodes.iter().any(|id| self.world.is_writing(*id));
        match self.prng.below(if busy && !self.faults { 8 } else { 10 }) {
            0..6 => self.network(),
            6..8 => _ = self.world.sync(node),
            8 => self.time(),
            _ => self.ask(node),
        }
        self.hear();
    }

    /// The catalog has other owners, or tells a node something.
    fn decide(&mut self) {
        let catalog = &mut self.catalog;
        if let Some(Change { epoch, to, .. }) = catalog.underway.clone() {
            let prepared =
                |id: &NodeId| self.world.core(*id).and_then(Abd::prepared) == Some(epoch);
            let done = self.nodes.iter().any(prepared);
            if done || self.prng.chance(self.mood.change, 50_000) {
                let owners = if done { to } else { catalog.open.owners.clone() };
                *catalog.owners.borrow_mut() = owners.clone();
                catalog.open = Configuration { epoch, owners };
                catalog.said.push(Request::Opened(catalog.open.clone()));
                catalog.underway = None;
                self.seen.changes += u64::from(done);
                self.seen.given_up += u64::from(!done);
            }
        } else if self.prng.chance(self.mood.change, 1000) {
            let from = catalog.open.owners.clone();
            let mut to = NodeSet::new();
            while to.len() < from.len() {
                to.insert(*self.prng.pick(&self.nodes));
            }
            catalog.epoch += 1;
            let change = Change { epoch: catalog.epoch, from, to };
            catalog.said.push(Request::Change(change.clone()));
            catalog.underway = Some(change);
        }
        if !catalog.said.is_empty() && self.prng.chance(self.mood.hear, 1000) {
            let newest = catalog.said.len() - 1;
            let old = self.prng.chance(1, 5);
            let said = if old { self.prng.index(newest + 1) } else { newest };
            let node = *self.prng.pick(&self.nodes);
            self.world.request(node, catalog.said[said].clone());
        }
    }

    fn network(&mut self) {
        let links: Vec<((NodeId, NodeId), usize)> = self.world.links().collect();
        if links.is_empty() {
            return;
        }
        let ((from, to), count) = *self.prng.pick(&links);
        let cut = self.apart.contains(&from) != self.apart.contains(&to);
        let place = if self.prng.chance(self.mood.overtake, 1000) { count - 1 } else { 0 };
        if cut || self.prng.chance(self.mood.lose, 1000) {
            self.world.lose(from, to, place);
            return;
        }
        if self.prng.chance(self.mood.duplicate, 1000) {
            self.world.duplicate(from, to, place);
        }
        self.world.deliver(from, to, place);
    }

    fn time(&mut self) {
        let span = Duration::from_millis(self.prng.range(1, 20));
        for id in self.nodes.clone() {
            self.world.wait(id, span);
            let now = self.world.now(id).expect("a node").mono;
            let due = |core: &Abd| core.deadline().is_some_and(|at| at <= now);
            if self.world.core(id).is_some_and(due) {
                self.world.deadline(id);
            }
        }
    }

    fn ask(&mut self, node: NodeId) {
        let key: Bytes = (*self.prng.pick(&KEYS)).into();
        let context = self.history.len() as u64;
        let (ask, request) = if self.prng.chance(3, 5) {
            (Ask::Read(key.clone()), Request::Read { context, key })
        } else {
            let value = self.prng.chance(4, 5).then_some(context);
            let bytes = value.map(|number| number.to_le_bytes().as_slice().into());
            (Ask::Write(key.clone(), value), Request::Write { context, key, value: bytes })
        };
        if self.world.core(node).is_none() || self.waiting.len() == CLIENTS {
            return;
        }
        let number = self.history.invoked(context, ask, self.moment);
        self.waiting.insert(context, (node, number));
        self.world.request(node, request);
    }

    /// What happened since the last call. What a crash leaves unanswered stays unknown.
    fn hear(&mut self) {
        self.moment += 1;
        for event in std::mem::take(&mut self.world.events) {
            match event {
                Event::Output(_, output) => self.output(output),
                Event::Crashed(node, lost) => {
                    self.seen.lost_records += lost;
                    self.waiting.retain(|_, (at, _)| *at != node);
                }
                Event::Released(..) => self.seen.released += 1,
                _ => {}
            }
        }
    }

    fn output(&mut self, output: Output) {
        let (context, outcome) = match output {
            Output::Read { context, value, .. } => {
                let number = |bytes: Bytes| u64::from_le_bytes((*bytes).try_into().expect("8"));
                (context, Outcome::Ok(value.map(number)))
            }
            Output::Written { context, .. } => (context, Outcome::Ok(None)),
            Output::Failed { context, failure } => {
                assert!(self.faults, "without faults {failure:?}");
                match failure {
                    Failure::TooFew { .. } => {
                        self.seen.failed += 1;
                        (context, Outcome::Failed)
                    }
                    Failure::Unknown { .. } => {
                        self.seen.unknown += 1;
                        self.waiting.remove(&context).expect("an answer to nothing");
                        return;
                    }
                }
            }
        };
        let (_, number) = self.waiting.remove(&context).expect("an answer to nothing");
        self.history.returned(number, self.moment, outcome);
    }
}

pub(super) fn run(seed: u64, faults: bool, planted: Planted) -> Seen {
    let mut trial = Trial::new(seed, faults, planted);
    (0..2500).for_each(|_| trial.act());
    let verdict = linearizable(&Register, &trial.history, Budget::default());
    assert!(verdict.is_ok(), "{verdict:#?}");
    let (answered, overlapping) = (trial.history.answered(), trial.history.overlapping());
    Seen { answered, overlapping, ..trial.seen }
}

#[test]
fn every_history_is_linearizable() {
    let mut sum = Seen::default();
    for seed in 0..600 {
        let seen = std::panic::catch_unwind(|| run(seed, seed % 10 > 0, Planted::NONE));
        let seen = seen.unwrap_or_else(|_| panic!("seed {seed}"));
        sum.answered += seen.answered;
        sum.overlapping += seen.overlapping;
        sum.failed += seen.failed;
        sum.unknown += seen.unknown;
        sum.lost_records += seen.lost_records;
        sum.restarts += seen.restarts;
        sum.released += seen.released;
        sum.changes += seen.changes;
        sum.given_up += seen.given_up;
    }
    assert!(sum.answered > 20_000 && sum.overlapping > 20_000, "{sum:?}");
    assert!(sum.failed > 50 && sum.unknown > 50 && sum.released > 300, "{sum:?}");
    assert!(sum.changes > 1_000 && sum.given_up > 50, "{sum:?}");
    assert!(sum.lost_records > 50 && sum.restarts > 100, "{sum:?}");
}
