//! Replicas whose answers take longer than the least patience lasts. Times are milliseconds.

use super::limits::{hears, key};
use crate::{Config, Leaderless, Message, Request};
use protocol::{Input, Mutant, NodeId, Now, Planted, Prng, Protocol};
use std::collections::VecDeque;
use std::vec::Vec;
use stdx::Instant;

/// Owners 1 and 2, and 3 that stands in.
struct Far {
    cores: Vec<Leaderless>,
    mail: VecDeque<(u64, NodeId, NodeId, Message)>,
    now: u64,
    one_way: u64,
    away: Option<NodeId>,
    /// How many writes were sent.
    stores: u64,
}

impl Far {
    fn new(round_trip: u64, planted: Planted) -> Far {
        let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        let core = |id| {
            let config = Config { planted, ..Config::new(NodeId(id), ids(&[1, 2]), ids(&[3])) };
            Leaderless::recover(config, Now::default(), Prng::new(id), std::iter::empty())
        };
        let (cores, mail) = ((1..=3).map(core).collect(), VecDeque::new());
        Far { cores, mail, now: 0, one_way: round_trip / 2, away: None, stores: 0 }
    }

    fn step(&mut self, from: NodeId, input: Input<Leaderless>) {
        let core = &mut self.cores[from.0 as usize - 1];
        for (to, message) in hears(core, Instant(self.now * 1_000_000), input) {
            self.stores += u64::from(matches!(message, Message::Store { .. }));
            if to == from {
                self.step(to, Input::Message { from, message });
            } else if ![Some(from), Some(to)].contains(&self.away) {
                self.mail.push_back((self.now + self.one_way, from, to, message));
            }
        }
    }

    fn pass(&mut self, time: u64) {
        for _ in 0..time {
            self.now += 1;
            while let Some((_, from, to, message)) = self.mail.pop_front_if(|it| it.0 <= self.now) {
                self.step(to, Input::Message { from, message });
            }
            (1..=3).for_each(|id| self.step(NodeId(id), Input::Deadline));
        }
    }

    /// Owner 1 writes so many new keys, one in ten milliseconds.
    fn write(&mut self, keys: u64, value: Option<&[u8]>) {
        for _ in 0..keys {
            let (context, key, value) = (self.now, key(self.now), value.map(Into::into));
            let (expires, saw, after, beats) = Default::default();
            let write = Request::Write { context, key, value, expires, saw, after, beats, acks: 2 };
            self.step(NodeId(1), Input::Request(write));
            self.pass(10);
        }
    }
}

/// It holds at each distance, and not with a fixed patience.
fn needs_patience(holds: impl Fn(Far) -> bool) {
    for round_trip in [150, 400, 1_000] {
        assert!(holds(Far::new(round_trip, Planted::NONE)), "{round_trip}");
        assert!(!holds(Far::new(round_trip, Planted::one(Mutant::FixedPatience))), "{round_trip}");
    }
}

#[test]
fn hints_come_home() {
    needs_patience(|mut far| {
        far.away = Some(NodeId(2));
        far.write(200, Some(b"v"));
        far.pass(10_000);
        assert_eq!(far.cores[2].counts().hints, 200);
        far.away = None;
        far.pass(15_000);
        far.cores[2].counts().hints == 0 && far.cores[1].counts().keys == 200
    });
}

#[test]
fn tombstones_go() {
    needs_patience(|mut far| {
        far.write(1, None);
        for _ in 0..1_000 {
            far.pass(u64::from(far.cores[0].counts().tombstones == 0)); // It asks first.
        }
        assert_eq!(far.cores[0].counts().tombstones, 1);
        far.pass(60_000);
        far.cores.iter().all(|it| it.counts().tombstones == 0)
    });
}

#[test]
fn a_write_is_sent_once() {
    needs_patience(|mut far| {
        far.write(10, Some(b"v"));
        far.pass(20_000);
        far.stores = 0;
        far.write(300, Some(b"v"));
        far.stores == 300
    });
}

#[test]
fn a_sweep_amid_writes_takes_a_few_round_trips() {
    let mut far = Far::new(400, Planted::NONE);
    far.write(1_000, Some(b"v"));
    for id in [1, 2] {
        far.step(NodeId(id), Input::Request(Request::Sweep));
        far.write(5 * 40, Some(b"v"));
        assert!(far.cores[id as usize - 1].has_swept(), "{id}");
    }
}

#[test]
fn who_was_slow_is_not_waited_for_once_it_is_fast_or_gone() {
    for away in [None, Some(NodeId(2))] {
        let mut far = Far::new(400, Planted::NONE);
        let patience = |far: &Far| {
            let now = Now { mono: Instant(far.now * 1_000_000), ..Now::default() };
            far.cores[0].patience(now, [NodeId(2)]).as_millis()
        };
        far.write(200, Some(b"v"));
        assert!((790..850).contains(&patience(&far)), "{}", patience(&far));
        (far.away, far.one_way) = (away, 1);
        far.write(600, Some(b"v"));
        assert_eq!(patience(&far), 100);
    }
}

/// As when a write that was given up comes after one owner has closed its gap, and before the other has.
#[test]
fn what_no_clock_shows_is_found_amid_writes() {
    // At both ends of the tree: in a fixed order, writes on their way would always hide one.
    for part in [0, 255] {
        let nth =
            (0..).find(|nth| crate::hash(&key(u64::MAX - nth)) >> 56 == part).expect("some key");
        let mut far = Far::new(150, Planted::NONE);
        let (dot, key) = (clock::Dot { node: NodeId(9), count: 1 }, key(u64::MAX - nth));
        far.cores[1].table.clock.merge(&[dot].into_iter().collect());
        let (_, version) = super::limits::known(1).standing.pop_last().expect("one");
        let known = crate::Known::write(dot, version, &Default::default());
        let message = Message::Store {
            ticket: 0,
            key: key.clone(),
            known,
            owed: None,
            is_new: false,
            under: None,
        };
        far.step(NodeId(1), Input::Message { from: NodeId(3), message });
        assert!(!far.cores[0].look(&key).standing.is_empty());
        let is_gone = (0..200).any(|_| {
            far.write(100, Some(b"v"));
            far.cores[0].look(&key).standing.is_empty()
        });
        assert!(is_gone, "{nth}");
    }
}

#[test]
fn a_sweep_amid_writes_does_not_end_before_it_has_what_was_missed() {
    for planted in [Planted::NONE, Planted::one(Mutant::CompareHalfway)] {
        let mut far = Far::new(150, planted);
        far.cores[0].config.sloppy = false;
        far.away = Some(NodeId(2));
        far.write(20, Some(b"v"));
        far.pass(6_000);
        far.away = None;
        assert!((0..6_000).any(|_| {
            far.write(1, Some(b"v"));
            far.cores[1].has_swept()
        }));
        let has = |nth: u64| !far.cores[1].look(&key(10 * nth)).standing.is_empty();
        assert_eq!((0..20).all(has), planted == Planted::NONE);
    }
}
