//! Small rules.

use crate::message::Part;
use crate::tree::{Tree, weight};
use crate::{
    Config, Failure, Ignored, Known, Leaderless, Message, Output, Record, Request, Version,
};
use clock::{Dot, Dots, Hybrid};
use protocol::{Effects, Input, NodeId, NodeSet, Now, Position, Prng, Protocol};
use std::collections::BTreeMap;
use std::vec::Vec;
use stdx::{Bytes, Duration, Instant, WallClock};

fn ids(from: u64, to: u64) -> NodeSet {
    (from..=to).map(NodeId).collect()
}

fn alone(max_siblings: usize) -> Leaderless {
    let config = Config { max_siblings, ..Config::new(NodeId(1), ids(1, 1), ids(2, 2)) };
    Leaderless::recover(config, Now::default(), Prng::new(1), std::iter::empty())
}

/// Steps, lets everything become durable and hears of it; what came out.
fn drive(core: &mut Leaderless, input: Input<Leaderless>) -> Vec<Output> {
    let me = NodeId(1);
    let (mut inputs, mut outputs) = (std::vec![input], Vec::new());
    let mut effects = Effects::new(Position(core.steps * 1000));
    while let Some(input) = inputs.pop() {
        core.step(Now::default(), input, &mut effects);
        core.check();
        let said = effects.drain();
        outputs.extend(said.early_outputs);
        let own = said.sends.filter(|(_, to, _)| *to == me);
        inputs.extend(own.map(|(_, from, message)| Input::Message { from, message }));
    }
    outputs
}

fn write(key: &[u8], saw: Option<Vec<Dot>>) -> Input<Leaderless> {
    let (key, value) = (key.into(), Some(b"x".as_slice().into()));
    let after = Dots::default();
    Input::Request(Request::Write {
        context: 1,
        key,
        value,
        expires: None,
        saw,
        after,
        beats: Default::default(),
        acks: 1,
    })
}

#[test]
fn siblings_are_capped_and_a_write_that_saw_them_is_not() {
    let mut core = alone(3);
    for _ in 0..3 {
        // A client that never reads, and says so: the classic way to an explosion of siblings.
        assert!(matches!(
            drive(&mut core, write(b"k", Some(Vec::new())))[..],
            [Output::Written { .. }]
        ));
    }
    let refused = Output::Failed { context: 1, failure: Failure::Siblings(3) };
    assert_eq!(drive(&mut core, write(b"k", Some(Vec::new()))), [refused]);
    let written = drive(&mut core, write(b"k", None));
    assert!(matches!(written[..], [Output::Written { replaced: 3, .. }]), "{written:?}");
    assert_eq!(core.look(&b"k".as_slice().into()).standing.len(), 1);
}

#[test]
fn a_claim_to_have_seen_the_future_is_not_believed() {
    let mut core = alone(64);
    let Output::Written { dot, .. } = drive(&mut core, write(b"k", None))[0] else { panic!() };
    let next = Dot { count: dot.count + 1, ..dot };
    assert_eq!(drive(&mut core, write(b"k", Some(std::vec![next]))), []);
    let (mut effects, far) = (Effects::new(Position(1 << 30)), Instant(1 << 40));
    core.step(Now { mono: far, ..Now::default() }, Input::Deadline, &mut effects);
    let said: Vec<Output> = effects.drain().early_outputs.collect();
    assert_eq!(said, [Output::Failed { context: 1, failure: Failure::Behind }]);
}

#[test]
fn sums_are_those_of_what_stands() {
    for seed in 0..100 {
        let prng = &mut Prng::new(seed);
        let (mut tree, mut plain) = (Tree::default(), BTreeMap::new());
        for count in 0..100 {
            let hash = prng.below(16) << 60 | prng.below(3) << 48;
            let after = if prng.chance(1, 4) { 0 } else { weight(Dot { node: NodeId(1), count }) };
            let before = plain.insert(hash, after).unwrap_or(0);
            tree.change(hash, before, after);
        }
        let sum = |part: Part| {
            let (first, last) = part.range().expect("a part");
            plain.range(first..=last).fold(0u64, |sum, (_, one)| sum.wrapping_add(*one))
        };
        assert_eq!(tree.sum(Part::ALL), sum(Part::ALL), "seed {seed}");
        for byte in 0..256 {
            let part = Part::ALL.child(byte);
            assert_eq!(tree.sum(part), sum(part), "seed {seed}");
            let within: BTreeMap<u64, u64> = tree.within(part).collect();
            assert!(within.iter().all(|(byte, one)| *one == sum(part.child(*byte))), "seed {seed}");
        }
    }
}

/// Whatever a peer says, it is answered, taken in or ignored.
#[test]
fn nothing_that_a_peer_says_brings_a_replica_down() {
    for seed in 0..300 {
        let prng = &mut Prng::new(seed);
        let mut core = alone(2);
        for _ in 0..30 {
            let message = nonsense(prng);
            let from = NodeId(prng.range(1, 3));
            drive(&mut core, Input::Message { from, message });
            if prng.chance(1, 3) {
                drive(&mut core, write(b"k", None));
            }
            let far = Now { mono: Instant(prng.below(1 << 40)), ..Now::default() };
            core.step(far, Input::Deadline, &mut Effects::new(Position(core.steps * 1000)));
            core.check();
        }
    }
    let mut core = alone(2);
    drive(&mut core, Input::Message { from: NodeId(9), message: Message::Stored { ticket: 1 } });
    assert_eq!(core.ignored(), Some(Ignored::Stranger));
}

fn nonsense(prng: &mut Prng) -> Message {
    let ticket = *prng.pick(&[0, 1, (1 << 40) + 1, (1 << 40) + 2, u64::MAX]);
    let some = *prng.pick(&[0, 1, 255, 1 << 40, u64::MAX - 1, u64::MAX]);
    let more = some.saturating_add(prng.below(3));
    let mut clock = Dots::default();
    clock.fill(NodeId(prng.range(1, 3)), some, more);
    let key: Bytes = (*prng.pick(&[b"k".as_slice(), b""])).into();
    let stamp = Hybrid { wall: WallClock(some), count: some, node: NodeId(2) };
    let (expires, after) = (Some(WallClock(some)), clock.clone());
    let version = Version { value: None, expires, stamp, after };
    let dot = Dot { node: NodeId(prng.range(1, 3)), count: some };
    let known = Known { standing: clock::ByDot::one(dot, version), seen: clock.clone() };
    let (part, settled) = (Part { depth: some, prefix: some }, some);
    match prng.below(11) {
        0 => Message::Read {
            ticket,
            key,
            alone: ticket.is_multiple_of(2),
            outline: ticket % 3 == 1,
            under: None,
        },
        1 => Message::Answer {
            ticket,
            known,
            ages: std::vec![(NodeId(2), Duration::from_nanos(some))],
        },
        2 => {
            Message::Store { ticket, key, known, owed: Some(NodeId(1)), is_new: false, under: None }
        }
        3 => Message::Stored { ticket },
        4 => Message::Owes { ticket, hints: 0, settled, horizon: stamp, incarnation: Some(some) },
        5 => Message::Compare { ticket, part, sum: 1, stamp, under: None },
        6 => Message::Compared {
            ticket,
            clock,
            settled,
            horizon: stamp,
            sums: Some(std::vec![(some, 1)]),
            incarnation: Some(some),
        },
        9 => Message::Leave { ticket, clock },
        10 => Message::Left { ticket },
        7 => Message::Fetch { ticket, first: some, last: 9, have: std::vec![(some, 1)] },
        _ => {
            let keys = std::vec![(key, known)];
            Message::Fetched {
                ticket,
                last: some,
                clock,
                keys,
                gone: std::vec![some],
                incarnation: Some(some),
            }
        }
    }
}

/// Ten keys differ: finding and mending them moves less than a hundredth of the data.
#[test]
fn anti_entropy_moves_little_more_than_what_differs() {
    assert!(moved(100_000) < 100_000);
}

#[test]
#[ignore = "ten seconds: the figure of docs/benchmarks.md"]
#[expect(clippy::print_stdout, reason = "the figure is the result")]
fn anti_entropy_over_a_million_keys() {
    let moved = moved(1_000_000);
    std::println!("{moved} bytes moved");
    assert!(moved < 1_000_000);
}

/// Bytes of all messages until two owners of so many keys, with values of 100 bytes, agree again on ten.
fn moved(keys: u64) -> usize {
    let record = |number: u64, value: u64| {
        let dot = Dot { node: NodeId(1), count: number + value * keys + 1 };
        let value = Some([value as u8; 100].as_slice().into());
        let (stamp, after) = (Hybrid::default(), Dots::default());
        let version = Version { value, expires: None, stamp, after };
        let known = Known { standing: clock::ByDot::one(dot, version), seen: Dots::default() };
        (Position(dot.count), Record::Key { key: number.to_le_bytes().as_slice().into(), known })
    };
    let core = |id, changed: u64| {
        let changes = (0..changed).map(|nth| record(nth * 7_919, 1));
        let config = Config::new(NodeId(id), ids(1, 2), NodeSet::new());
        let records = (0..keys).map(|number| record(number, 0)).chain(changes);
        Leaderless::recover(config, Now::default(), Prng::new(id), records)
    };
    let mut cores = [core(1, 10), core(2, 0)];
    let mut mail: Vec<(usize, Message)> = Vec::new();
    let mut moved = 0;
    let due = Now { mono: Instant(1 << 31), ..Now::default() };
    let mut step =
        |cores: &mut [Leaderless; 2], at: usize, input, mail: &mut Vec<(usize, Message)>| {
            let mut effects = Effects::new(Position(1 << 40 | cores[at].steps << 20));
            cores[at].step(due, input, &mut effects);
            let said = effects.drain();
            let sends = said.sends.map(|(_, to, message)| (to, message));
            for (to, message) in sends.chain(said.early_sends) {
                moved += wire::encode(&message).len();
                mail.push((usize::try_from(to.0).expect("small") - 1, message));
            }
        };
    step(&mut cores, 1, Input::Deadline, &mut mail);
    while let Some((to, message)) = mail.pop() {
        let from = NodeId(2 - to as u64);
        step(&mut cores, to, Input::Message { from, message }, &mut mail);
    }
    let [one, two] = &cores;
    assert!(
        one.keys()
            .map(|(_, known)| &known.standing)
            .eq(two.keys().map(|(_, known)| &known.standing))
    );
    moved
}

#[test]
fn who_owns_nothing_vouches_for_no_age() {
    let staleness = Some(Duration::from_secs(1));
    let config =
        Config { staleness, sloppy: false, ..Config::new(NodeId(1), ids(2, 4), ids(1, 1)) };
    let mut core = Leaderless::recover(config, Now::default(), Prng::new(1), std::iter::empty());
    let message = Message::Read {
        ticket: 1,
        key: b"k".as_slice().into(),
        alone: false,
        outline: false,
        under: None,
    };
    let mut effects = Effects::new(Position(0));
    core.step(Now::default(), Input::Message { from: NodeId(2), message }, &mut effects);
    let said = effects.drain();
    assert_eq!(said.early_sends.count() + said.sends.count(), 0);
}

#[test]
fn a_start_takes_over_no_stamp_of_another_from_far_ahead() {
    let wall = WallClock(86_400_000_000);
    for node in [NodeId(1), NodeId(2)] {
        let stamp = Hybrid { wall, count: 0, node };
        let version = Version { value: None, expires: None, stamp, after: Dots::default() };
        let known = Known::write(Dot { node, count: 1 }, version, &Dots::default());
        let records = [(Position(0), Record::Key { key: b"k".as_slice().into(), known })];
        let config = Config::new(NodeId(1), ids(1, 2), NodeSet::new());
        let core = Leaderless::recover(config, Now::default(), Prng::new(1), records.into_iter());
        assert_eq!(core.stamp.wall == wall, node == NodeId(1));
    }
}
