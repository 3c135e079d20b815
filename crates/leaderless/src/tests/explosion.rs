//! Riak's explosion of siblings: writers take turns, and each says what it has seen, which is never the others'
//! newest. With one version vector a key every write made another sibling, and so did nodes that crashed, and hints
//! on their way home. With a dot for each write one of each writer stands, whatever happens (Preguiça et al., section
//! 5).

use crate::{Config, Leaderless, Output, Request};
use clock::Dot;
use protocol::{Mutant, NodeId, NodeSet, Planted, Prng, Protocol};
use sim::script::{Event, World};
use std::collections::BTreeSet;
use std::vec::Vec;
use stdx::{Bytes, Duration};

const WRITERS: usize = 3;
const NODES: u64 = 5;
const KEY: &[u8] = b"cart";

/// Who goes on writing one key, with the context of its own last write and of what it has read now and then.
#[derive(Default)]
struct Writer {
    /// The node that it waits for.
    waits: Option<NodeId>,
    saw: BTreeSet<Dot>,
    writes: u64,
}

struct Shop {
    world: World<Leaderless>,
    prng: Prng,
    writers: [Writer; WRITERS],
    hints: usize,
    crashes: u64,
    most: usize,
}

impl Shop {
    fn new(seed: u64, planted: Planted) -> Shop {
        let all: NodeSet = (1..=NODES).map(NodeId).collect();
        let configure = move |id| {
            let owners = (1..=3).map(NodeId).collect();
            let sweep = Duration::from_millis(300);
            // Nobody gives up: a write of which its writer knows nothing would be one writer more.
            let give_up = Duration::from_secs(1 << 20);
            let others = (4..=NODES).map(NodeId).collect();
            Config { sweep, give_up, planted, ..Config::new(id, owners, others) }
        };
        let prng = Prng::new(seed);
        let world = World::new(&all, configure, prng.clone().fork(1), planted);
        Shop { world, prng, writers: Default::default(), hints: 0, crashes: 0, most: 0 }
    }

    fn act(&mut self) {
        let node = NodeId(self.prng.range(1, NODES));
        match self.prng.below(100) {
            0..60 => self.network(),
            60..80 => _ = self.world.sync(node),
            80..88 => self.time(),
            88 if self.writers.iter().all(|writer| writer.waits != Some(node)) => {
                self.crashes += u64::from(self.world.crash(node));
            }
            88..91 => _ = self.world.restart(node),
            _ => self.go_on(node),
        }
        self.hear();
        for id in (1..=3).map(NodeId) {
            let Some(core) = self.world.core(id) else { continue };
            let standing = core.look(&KEY.into()).standing.len();
            assert!(standing <= WRITERS, "{standing} versions of {WRITERS} writers stand at {id}");
            self.most = self.most.max(standing);
        }
        let cores = (1..=NODES).filter_map(|id| self.world.core(NodeId(id)));
        self.hints = self.hints.max(cores.map(|core| core.counts().hints).sum());
    }

    fn network(&mut self) {
        let links: Vec<((NodeId, NodeId), usize)> = self.world.links().collect();
        if links.is_empty() {
            return;
        }
        let ((from, to), count) = *self.prng.pick(&links);
        match self.prng.below(20) {
            0 => _ = self.world.lose(from, to, 0),
            1 => _ = self.world.duplicate(from, to, 0),
            2 => _ = self.world.deliver(from, to, count - 1),
            _ => _ = self.world.deliver(from, to, 0),
        }
    }

    fn time(&mut self) {
        let span = Duration::from_millis(self.prng.range(1, 60));
        for id in (1..=NODES).map(NodeId) {
            self.world.wait(id, span);
            let now = self.world.now(id).expect("a node").mono;
            let due = |core: &Leaderless| core.deadline().is_some_and(|at| at <= now);
            if self.world.core(id).is_some_and(due) {
                self.world.deadline(id);
            }
        }
    }

    fn go_on(&mut self, node: NodeId) {
        let number = self.prng.index(WRITERS);
        let writer = &mut self.writers[number];
        if writer.waits.is_some() || self.world.core(node).is_none() {
            return;
        }
        writer.waits = Some(node);
        writer.writes += 1;
        let (context, key) = (number as u64, Bytes::from(KEY));
        if self.prng.chance(1, 4) {
            let floor = writer.saw.iter().copied().collect();
            let read = Request::Read { context, key, answers: 1, at_once: 0, floor, alone: false };
            self.world.request(node, read);
            return;
        }
        let value = Some(writer.writes.to_le_bytes().as_slice().into());
        let saw = Some(writer.saw.iter().copied().collect());
        let (expires, after) = (None, Default::default());
        let write = Request::Write {
            context,
            key,
            value,
            expires,
            saw,
            after,
            beats: Default::default(),
            acks: 1,
        };
        self.world.request(node, write);
    }

    fn hear(&mut self) {
        for event in std::mem::take(&mut self.world.events) {
            let Event::Output(_, output) = event else { continue };
            let (context, saw) = match output {
                Output::Written { context, dot, .. } => (context, BTreeSet::from([dot])),
                Output::Read { context, known, .. } => {
                    (context, known.standing.keys().copied().collect())
                }
                other => panic!("{other:?}"),
            };
            let writer = &mut self.writers[usize::try_from(context).expect("few")];
            (writer.saw, writer.waits) = (saw, None);
        }
    }
}

fn run(seed: u64, planted: Planted) -> Shop {
    let mut shop = Shop::new(seed, planted);
    (0..4_000).for_each(|_| shop.act());
    shop
}

#[test]
fn siblings_are_no_more_than_their_writers() {
    let (mut writes, mut hints, mut crashes, mut most) = (0, 0, 0, 0);
    for seed in 0..50 {
        let shop = run(seed, Planted::NONE);
        writes += shop.writers.iter().map(|writer| writer.writes).sum::<u64>();
        (hints, crashes) = (hints + shop.hints, crashes + shop.crashes);
        most = most.max(shop.most);
    }
    assert!(writes > 2_000 && hints > 50 && crashes > 100, "{writes} {hints} {crashes}");
    assert_eq!(most, WRITERS, "they never met");
    // As it was with Riak: a hint that comes home as a write of its keeper's makes another sibling.
    let explodes = |seed| {
        let planted = Planted::one(Mutant::HintAsNewWrite);
        std::panic::catch_unwind(|| run(seed, planted)).is_err()
    };
    assert!((0..50).any(explodes), "HintAsNewWrite makes no siblings");
}
