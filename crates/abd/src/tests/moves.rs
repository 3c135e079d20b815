//! Moves from 1, 2 and 3 to 1, 2 and 4 over links that take time: whether they end, and what 4 holds then.

use super::language::Words;
use crate::{Abd, Change, Config, Message, Request, Tag, Version};
use protocol::{Effects, Input, NodeId, Now, Position, Prng, Protocol};
use sim::script::Language;
use std::collections::BTreeMap;
use std::vec::Vec;
use stdx::Duration;

const OLD: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const NEW: NodeId = NodeId(4);
/// So many registers are there before the move.
const COLD: u64 = 500;
/// Bytes.
const REGISTER: usize = 100;
const CHUNK: usize = 1_000;
const NEVER: u64 = u64::MAX;

/// Times are in milliseconds.
#[derive(Clone, Copy)]
struct Scene {
    /// One way: between old owners, and between one of them and 4.
    delays: (u64, u64),
    /// So long a register occupies a link to 4.
    narrow: u64,
    /// New registers in each millisecond.
    writes: u64,
    fetch_rate: u64,
    /// When 4 hears of the move, and from when on no message reaches it.
    hears: u64,
    deaf: u64,
}

const CALM: Scene =
    Scene { delays: (1, 1), narrow: 0, writes: 0, fetch_rate: 0, hears: 0, deaf: NEVER };

#[derive(Debug, Default)]
struct Outcome {
    took: u64,
    /// So long an old owner was sealed.
    pause: u64,
    written: u64,
    /// The first so many of them are with 4.
    held: u64,
    /// The registers in the largest chunk for 4.
    largest: u64,
}

struct Trial {
    scene: Scene,
    cores: BTreeMap<NodeId, (Abd, Effects<Abd>)>,
    arrivals: BTreeMap<u64, Vec<(NodeId, NodeId, Message)>>,
    /// Until when the link from each node to 4 is occupied.
    busy: BTreeMap<NodeId, u64>,
    now: Now,
    seen: Outcome,
}

impl Trial {
    fn new(scene: Scene) -> Trial {
        let now = Now::default();
        let core = |id| {
            let config = Words.config(id, &OLD.into_iter().collect(), &[]);
            let config = Config { chunk_bytes: CHUNK, fetch_rate: scene.fetch_rate, ..config };
            let core = Abd::recover(config, now, Prng::new(1), std::iter::empty());
            (id, (core, Effects::new(Position(0))))
        };
        let cores = OLD.into_iter().chain([NEW]).map(core).collect();
        let (arrivals, busy, seen) = Default::default();
        Trial { scene, cores, arrivals, busy, now, seen }
    }

    fn step(&mut self, id: NodeId, input: Input<Abd>) {
        let (core, out) = self.cores.get_mut(&id).expect("a node");
        core.step(self.now, input, out);
        core.check();
        let said = out.drain();
        for (to, message) in said.early_sends.chain(said.sends.map(|(_, to, it)| (to, it))) {
            let mut leaves = self.seen.took;
            if let (NEW, Message::Chunk { registers, .. }) = (to, &message) {
                let (busy, count) = (self.busy.entry(id).or_default(), registers.len() as u64);
                if *busy > leaves {
                    continue; // Nor does a node let repeated chunks pile up.
                }
                leaves += count * self.scene.narrow;
                *busy = leaves;
                self.seen.largest = self.seen.largest.max(count);
            }
            let (near, far) = self.scene.delays;
            let at = leaves + if to == NEW || id == NEW { far } else { near };
            if to != NEW || at < self.scene.deaf {
                self.arrivals.entry(at).or_default().push((id, to, message));
            }
        }
    }

    fn write(&mut self) {
        let tag = Tag { count: 1, writer: OLD[0], life: 1, ..Tag::default() };
        let version = Version { tag, value: Some([0; REGISTER - 8].as_slice().into()) };
        for id in OLD {
            let key = self.seen.written.to_be_bytes().as_slice().into();
            let message = Message::Store { ticket: 0, key, version: version.clone() };
            self.step(id, Input::Message { from: OLD[0], message });
        }
        self.seen.written += 1;
    }

    fn millisecond(&mut self) {
        let to = [OLD[0], OLD[1], NEW];
        for id in to {
            if self.seen.took == if id == NEW { self.scene.hears } else { 0 } {
                let (from, to) = (OLD.into_iter().collect(), to.into_iter().collect());
                self.step(id, Input::Request(Request::Change(Change { epoch: 1, from, to })));
            }
            if self.cores[&id].0.deadline().is_some_and(|at| at <= self.now.mono) {
                self.step(id, Input::Deadline);
            }
        }
        if OLD.iter().any(|id| self.cores[id].0.is_sealed()) {
            self.seen.pause += 1;
        } else {
            (0..self.scene.writes).for_each(|_| self.write());
        }
        for (from, to, message) in self.arrivals.remove(&self.seen.took).unwrap_or_default() {
            self.step(to, Input::Message { from, message });
        }
        self.seen.took += 1;
        self.now.mono = self.now.mono + Duration::from_millis(1);
    }

    /// Until the epoch may open.
    fn finish(mut self) -> Outcome {
        while self.cores.values().all(|(core, _)| core.prepared().is_none()) {
            assert!(self.seen.took < 60_000, "it does not end: {:?}", self.seen);
            self.millisecond();
        }
        let look = |nth: &u64| self.cores[&NEW].0.look(&nth.to_be_bytes().as_slice().into());
        let held = (0..self.seen.written).take_while(|nth| look(nth).value.is_some()).count();
        Outcome { held: held as u64, ..self.seen }
    }
}

fn filled(scene: Scene) -> Trial {
    let mut trial = Trial::new(scene);
    (0..COLD).for_each(|_| trial.write());
    trial
}

#[test]
fn writes_of_several_chunks_a_round_trip_do_not_outrun_a_move() {
    // The longer round trip outlasts the patience: each question is repeated.
    for delay in [20, 60] {
        let seen = filled(Scene { delays: (delay, delay), writes: 1, ..CALM }).finish();
        assert!(seen.took < 50 * delay && seen.pause <= 8 * delay, "{seen:?}");
        assert!(seen.largest as usize <= 16 * CHUNK / REGISTER + 1, "{seen:?}");
    }
}

#[test]
fn a_far_new_owner_is_waited_for_while_the_old_ones_serve() {
    let seen = filled(Scene { delays: (1, 100), ..CALM }).finish();
    assert!(seen.held == COLD && seen.pause < 10, "{seen:?}");
    assert!(seen.took < 10_000, "it is waited for when it has all: {seen:?}");
    assert!(seen.largest as usize <= CHUNK / REGISTER + 1, "nobody writes: {seen:?}");
}

#[test]
fn a_new_owner_is_waited_for_while_it_gains_on_the_writes() {
    let seen = filled(Scene { delays: (1, 70), writes: 1, fetch_rate: 1 << 20, ..CALM }).finish();
    assert!(seen.written - seen.held < 400, "more than the last moment is missing: {seen:?}");
}

#[test]
fn a_new_owner_that_hears_late_or_is_paced_is_waited_for() {
    for (hears, fetch_rate) in [(300, 0), (10, 5_000)] {
        let seen = filled(Scene { hears, fetch_rate, ..CALM }).finish();
        assert_eq!(seen.held, COLD, "{seen:?}");
    }
}

#[test]
fn a_new_owner_that_is_down_or_asks_in_vain_is_left_behind() {
    let seen = filled(Scene { hears: NEVER, ..CALM }).finish();
    assert!(seen.took < 1_000 && seen.pause < 10, "{seen:?}");
    let seen = filled(Scene { deaf: 20, ..CALM }).finish();
    assert!(seen.took < 6_000 && seen.pause < 10, "{seen:?}");
}

#[test]
fn a_link_too_narrow_for_the_writes_is_neither_blocked_nor_waited_for() {
    let seen = filled(Scene { narrow: 10, writes: 1, ..CALM }).finish();
    assert!(seen.held >= COLD && seen.took < 12_000, "{seen:?}");
    assert!(seen.largest * 10 < 500, "a chunk occupies the link for too long: {seen:?}");
}

#[test]
fn nobody_is_waited_for_behind_a_seal() {
    let mut trial = filled(Scene { delays: (1, 100), ..CALM });
    // As after a start in the midst of a move.
    for id in OLD {
        let message = Message::Fetch { epoch: 1, next: Position(0), seal: true };
        trial.step(id, Input::Message { from: OLD[0], message });
    }
    let seen = trial.finish();
    assert!(seen.pause < 30, "clients wait for 4, or for small chunks: {seen:?}");
}
