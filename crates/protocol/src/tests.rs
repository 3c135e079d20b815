//! A two-verb core shows what the loop promises.
extern crate std;

use crate::*;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

#[derive(Clone, Default)]
struct Core {
    heard: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq)]
struct Number(u64);
impl Wire for Number {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
    fn decode(from: &mut wire::Reader<'_>) -> Result<Self, wire::WireError> {
        u64::decode(from).map(Number)
    }
}
impl Record for Number {}

#[derive(Clone)]
enum Ask {
    Persist(u64),
    Say(u64),
    SayEarly(u64),
}

const ME: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);

impl Protocol for Core {
    type Config = ();
    type Message = Number;
    type Request = Ask;
    type Record = Number;
    type Output = u64;

    fn recover((): (), _: Now, _: Prng, records: impl Iterator<Item = (Position, Number)>) -> Core {
        Core { heard: records.map(|(_, n)| n.0).collect() }
    }
    fn step(&mut self, _: Now, input: Input<Core>, out: &mut Effects<Core>) {
        match input {
            Input::Message { message, .. } => self.heard.push(message.0),
            Input::Request(Ask::Persist(n)) => {
                out.persist(Number(n));
                out.send(ME, Number(n));
            }
            Input::Request(Ask::Say(n)) => {
                out.send(PEER, Number(n));
                out.output(n);
            }
            Input::Request(Ask::SayEarly(n)) => out.send_early(PEER, Number(n)),
            Input::Deadline => {}
        }
    }
    fn is_urgent(&self, _: NodeId, message: &Number) -> bool {
        message.0 >= 900
    }
    fn topic(&self, message: &Number) -> Option<Topic> {
        // Digits: the subject, the kind of refrain or 9 for none, a count.
        let refrain = Some((message.0 / 10 % 10) as u8).filter(|kind| *kind != 9);
        let subject = [message.0 / 100, 0, 0, 0];
        (100..900).contains(&message.0).then_some(Topic { subject, refrain })
    }
    fn deadline(&self) -> Option<Instant> {
        None
    }
    fn check(&self) {}
    fn digest(&self, _: &Renaming, _: &mut Digest) {}
}

fn kinds(actions: &mut VecDeque<Action<Core>>) -> Vec<std::string::String> {
    actions
        .drain(..)
        .map(|a| match a {
            Action::Send { message, .. } => std::format!("send {}", message.0),
            Action::Output(n) => std::format!("output {n}"),
            Action::Write(b) => std::format!("write to {}", b.end().0),
            Action::Release(p) => std::format!("release {}", p.0),
        })
        .collect()
}

fn host() -> Host<Core> {
    Host::new(ME, Core::default(), Position(0), 64, Planted::NONE)
}

#[test]
fn a_recordless_batch_does_not_overtake_the_sync_before_it() {
    let (mut host, mut actions) = (host(), VecDeque::new());
    let clock = &mut Now::default;
    host.request(Ask::Persist(7)).ok().unwrap();
    host.turn(clock, &mut actions);
    assert_eq!(kinds(&mut actions), ["write to 1"]);
    host.request(Ask::Say(8)).ok().unwrap();
    host.request(Ask::SayEarly(9)).ok().unwrap();
    host.turn(clock, &mut actions);
    assert_eq!(kinds(&mut actions), ["send 9"]);
    host.synced(Position(1), &mut actions);
    assert_eq!(kinds(&mut actions), ["send 8", "output 8"]);
    host.turn(clock, &mut actions);
    assert_eq!(host.core().heard, [7], "it heard of its own durability");
}

#[test]
fn behind_a_disk_that_hangs_only_so_many_messages_wait() {
    const MANY: usize = 40_000;
    let (mut host, mut actions) = (host(), VecDeque::new());
    let asks = (0..MANY as u64).map(Ask::Say);
    for ask in [Ask::Persist(7)].into_iter().chain(asks).chain([Ask::Persist(8)]) {
        host.request(ask).ok().unwrap();
        host.turn(&mut Now::default, &mut actions);
    }
    host.synced(Position(1), &mut actions);
    host.synced(Position(2), &mut actions);
    host.turn(&mut Now::default, &mut actions);
    let kinds = kinds(&mut actions);
    let count = |kind| kinds.iter().filter(|it| it.starts_with(kind)).count();
    assert_eq!((count("send"), count("output")), (1 << 15, MANY));
    assert_eq!(host.core().heard, [7, 8], "what it says to itself is never lost");
}

#[test]
fn messages_pass_requests_that_take_all_the_time_and_do_not_keep_them_out() {
    let (mut host, mut actions) = (host(), VecDeque::new());
    (0..5).for_each(|n| host.request(Ask::SayEarly(n)).ok().unwrap());
    (0..4).for_each(|n| assert!(host.receive(PEER, Number(n))));
    let mut turn = |host: &mut Host<Core>| {
        host.turn_while(&mut Now::default, &mut || false, &mut actions);
        (actions.len(), host.waiting())
    };
    assert_eq!([(); 3].map(|()| turn(&mut host)), [(2, 0..4), (2, 2..4), (2, 4..4)]);
    assert!(host.receive(PEER, Number(4)));
    assert_eq!([(); 2].map(|()| turn(&mut host)), [(4, 4..5), (5, 5..5)]);
    assert!(host.core().heard.is_sorted());
    let sent: Vec<_> = (0..5).map(|n| std::format!("send {n}")).collect();
    assert_eq!(kinds(&mut actions), sent);
}

#[test]
fn urgent_messages_overtake_a_backlog_of_a_whole_turn() {
    let mut host = host();
    host.set_batch(3);
    [1, 900, 2, 3, 901, 4, 902].into_iter().for_each(|n| assert!(host.receive(PEER, Number(n))));
    let mut turn = || {
        host.turn(&mut Now::default, &mut VecDeque::new());
        host.waiting()
    };
    assert_eq!([(); 3].map(|()| turn()), [1..5, 4..5, 5..5]);
    assert_eq!(host.core().heard, [901, 902, 1, 900, 2, 3, 4]);
}

#[test]
fn in_a_backlog_the_newest_on_a_topic_takes_the_place_of_the_oldest() {
    let mut host = host();
    host.set_batch(2);
    let mut hear = |all: &[(NodeId, u64)]| {
        all.iter().for_each(|(from, n)| assert!(host.receive(*from, Number(*n))));
        while host.ready() {
            host.turn(&mut Now::default, &mut VecDeque::new());
        }
        assert!(host.waiting().is_empty());
    };
    hear(&[(PEER, 101), (PEER, 102)]);
    hear(&[
        (PEER, 1),
        (PEER, 1),
        (PEER, 103),
        (PEER, 201),
        (NodeId(3), 104),
        (PEER, 1),
        (PEER, 105),
    ]);
    hear(&[(PEER, 2), (PEER, 3), (PEER, 106)]);
    assert_eq!(host.core().heard, [101, 102, 1, 1, 105, 201, 104, 1, 2, 3, 106]);
}

#[test]
fn a_refrain_overtakes_only_refrains_and_other_subjects() {
    for (came, heard) in [
        (&[1, 1, 101, 111, 190, 102, 112, 103][..], &[1, 1, 101, 111, 190, 103, 112][..]),
        (&[1, 1, 101, 290, 111, 102], &[1, 1, 102, 290, 111]),
        (&[101, 1, 102, 103], &[101, 1, 103]), // The first came before the backlog.
        (&[1, 1, 101, 900, 102], &[900, 1, 1, 102]),
        // A turn passes at 0, and leaves less than a backlog.
        (&[1, 1, 101, 0, 190, 102], &[1, 1, 101, 190, 102]),
        (&[1, 101, 102, 190, 103, 0, 0, 104], &[1, 101, 102, 190, 104]),
    ] {
        let mut host = host();
        host.set_batch(2);
        for number in came.iter().chain(&[0; 4]) {
            match number {
                0 => host.turn(&mut Now::default, &mut VecDeque::new()),
                _ => assert!(host.receive(PEER, Number(*number))),
            }
        }
        assert_eq!(host.core().heard, heard);
    }
}

#[test]
fn one_write_at_a_time_and_the_next_takes_all_that_gathered() {
    let (mut host, mut actions) = (host(), VecDeque::new());
    for n in 0..3 {
        host.request(Ask::Persist(n)).ok().unwrap();
        host.turn(&mut Now::default, &mut actions);
    }
    assert_eq!(kinds(&mut actions), ["write to 1"]);
    host.synced(Position(1), &mut actions);
    assert_eq!(kinds(&mut actions), ["write to 3"]);
}

#[test]
fn a_failed_sync_stops_the_node() {
    let (mut host, mut actions) = (host(), VecDeque::new());
    host.request(Ask::Persist(1)).ok().unwrap();
    host.request(Ask::Say(2)).ok().unwrap();
    host.turn(&mut Now::default, &mut actions);
    actions.clear();
    host.sync_failed();
    assert!(host.request(Ask::SayEarly(3)).is_err());
    host.turn(&mut Now::default, &mut actions);
    assert!(actions.is_empty());
}

#[test]
fn a_message_that_claims_to_come_from_oneself_is_dropped() {
    let mut host = host();
    assert!(!host.receive(ME, Number(1)));
    assert!(host.receive(PEER, Number(1)));
}

fn digest(host: &Host<Core>) -> u64 {
    let mut digest = Digest::default();
    host.digest(&Renaming::default(), &mut digest);
    core::hash::Hasher::finish(&digest)
}

#[test]
fn a_copy_goes_on_as_the_original_does() {
    let (mut host, mut actions) = (host(), VecDeque::new());
    host.request(Ask::Persist(7)).ok().unwrap();
    host.request(Ask::Say(8)).ok().unwrap();
    host.turn(&mut Now::default, &mut actions);
    let mut copy = host.clone();
    assert_eq!(digest(&copy), digest(&host));
    let go_on = |host: &mut Host<Core>| {
        let mut actions = VecDeque::new();
        host.synced(Position(1), &mut actions);
        host.turn(&mut Now::default, &mut actions);
        kinds(&mut actions)
    };
    assert_eq!(go_on(&mut copy), ["send 8", "output 8"]);
    assert_ne!(digest(&copy), digest(&host), "what was held back is gone");
    assert_eq!(go_on(&mut host), ["send 8", "output 8"]);
    assert_eq!(digest(&copy), digest(&host));
}

#[test]
fn a_digest_tells_what_is_held_back_but_not_how_long_the_log_is() {
    let asked = |durable: u64, asks: &[Ask]| {
        let mut host = Host::new(ME, Core::default(), Position(durable), 64, Planted::NONE);
        for ask in asks {
            host.request(ask.clone()).ok().unwrap();
            host.turn(&mut Now::default, &mut VecDeque::new());
        }
        digest(&host)
    };
    let (write, say) = (Ask::Persist(1), Ask::Say(2));
    let held = [write.clone(), say];
    assert_eq!(asked(0, &held), asked(5, &held));
    let all = [
        asked(0, &[]),
        asked(0, core::slice::from_ref(&write)),
        asked(0, &held),
        asked(0, &[write.clone(), Ask::Say(3)]),
        asked(0, &[write.clone(), write.clone()]),
        asked(0, &[write.clone(), Ask::Persist(2)]),
    ];
    let different = all.iter().collect::<std::collections::BTreeSet<_>>();
    assert_eq!(different.len(), all.len(), "{all:?}");
}

#[test]
fn majorities() {
    assert_eq!([1, 2, 3, 4, 5].map(quorum::majority), [1, 2, 2, 3, 3]);
    assert_eq!(quorum::committed(&mut [5, 9, 7]), 7);
    assert_eq!(quorum::committed(&mut [5, 9, 7, 1]), 5);
}

#[test]
fn turns_are_no_shorter_for_what_waits_for_the_disk() {
    let (mut host, mut actions) = (host(), VecDeque::new());
    for _ in 0..20_000 {
        (0..10).for_each(|_| host.request(Ask::Persist(u64::MAX)).ok().unwrap());
        host.turn(&mut Now::default, &mut actions);
        assert!(!host.ready());
    }
}
