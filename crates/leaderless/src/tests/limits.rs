//! What is bounded: hints, by their bytes; anti-entropy, by its rate. And what a hint's keeper may forget.

use crate::{Config, Known, Leaderless, Message, Record, Version};
use clock::{Dot, Dots, Hybrid};
use protocol::{Effects, Input, Mutant, NodeId, NodeSet, Now, Planted, Position, Prng, Protocol};
use std::collections::VecDeque;
use std::vec::Vec;
use stdx::{Bytes, Duration, Instant};

const OWNER: NodeId = NodeId(1);

pub(super) fn key(number: u64) -> Bytes {
    number.to_le_bytes().as_slice().into()
}

/// A write of a hundred bytes.
pub(super) fn known(count: u64) -> Known {
    let value = Some([7; 100].as_slice().into());
    let (stamp, after) = (Hybrid::default(), Dots::default());
    let version = Version { value, expires: None, stamp, after };
    Known {
        standing: clock::ByDot::one(Dot { node: OWNER, count }, version),
        seen: Dots::default(),
    }
}

/// What it says in return, all durable.
pub(super) fn hears(
    core: &mut Leaderless,
    at: Instant,
    input: Input<Leaderless>,
) -> Vec<(NodeId, Message)> {
    let mut effects = Effects::new(Position(core.steps << 20 | 1 << 40));
    core.step(Now { mono: at, ..Now::default() }, input, &mut effects);
    core.check();
    let said = effects.drain();
    said.sends.map(|(_, to, message)| (to, message)).chain(said.early_sends).collect()
}

/// One that owns nothing, and stands in for the owner.
fn helper(max_hints: usize, planted: Planted) -> Leaderless {
    let helper = NodeId(2);
    let owners: NodeSet = [OWNER].into_iter().collect();
    let config = Config::new(helper, owners, [helper].into_iter().collect());
    let config = Config { max_hints, planted, ..config };
    Leaderless::recover(config, Now::default(), Prng::new(1), std::iter::empty())
}

/// It is to keep a write for the owner: whether it does.
fn store(core: &mut Leaderless, key: Bytes, count: u64) -> bool {
    let (ticket, known) = (count, known(count));
    let message =
        Message::Store { ticket, key, known, owed: Some(OWNER), is_new: false, under: None };
    let said = hears(core, Instant(1), Input::Message { from: OWNER, message });
    said.contains(&(OWNER, Message::Stored { ticket }))
}

/// Of two writes of a key the owner has taken the first when the second comes: is that one still kept?
fn keeps_the_second(planted: Planted) -> bool {
    let mut core = helper(usize::MAX, planted);
    assert!(store(&mut core, key(1), 1));
    let due = core.deadline().expect("it offers it");
    let offers = hears(&mut core, due, Input::Deadline);
    let [(_, Message::Store { ticket, .. })] = offers[..] else { panic!("{offers:?}") };
    assert!(store(&mut core, key(1), 2));
    let message = Message::Stored { ticket };
    hears(&mut core, due, Input::Message { from: OWNER, message });
    core.counts().hints == 1
}

#[test]
fn what_came_after_an_offer_is_not_settled_by_it() {
    assert!(keeps_the_second(Planted::NONE), "the only copy of an acknowledged write is gone");
    assert!(!keeps_the_second(Planted::one(Mutant::SettleNewerHint)));
}

/// The owner is away, and another stands in until it has no room; when the owner has taken some, there is room again.
#[test]
fn hints_have_a_bound_and_none_is_dropped_for_it() {
    const MOST: usize = 10_000;
    let mut core = helper(MOST, Planted::NONE);
    let store = |core: &mut Leaderless, number: u64| store(core, key(number), number);
    let taken = (1..1_000).take_while(|number| store(&mut core, *number)).count();
    assert!((20..MOST / 100).contains(&taken), "{taken} hints of 100 bytes within {MOST}");
    assert!(!store(&mut core, 2_000), "no room, and none is thrown away for it");
    assert_eq!(core.counts().hints, taken);
    let due = core.deadline().expect("it offers them");
    let offers = hears(&mut core, due, Input::Deadline);
    assert!(offers.iter().all(|(to, _)| *to == OWNER) && !offers.is_empty());
    for (_, offer) in offers {
        let Message::Store { ticket, .. } = offer else { panic!("{offer:?} is no offer") };
        let stored = Message::Stored { ticket };
        hears(&mut core, Instant(1 << 31), Input::Message { from: OWNER, message: stored });
    }
    assert!(core.counts().hints < taken && store(&mut core, 3_000), "there is room again");
}

/// One of two owners, with these keys.
fn owner(id: u64, fetch_rate: u64, keys: impl Iterator<Item = (u64, Known)>) -> Leaderless {
    let owners = [OWNER, NodeId(2)].into_iter().collect();
    let config = Config::new(NodeId(id), owners, NodeSet::new());
    let config = Config { fetch_rate, chunk_bytes: 10_000, ..config };
    let record = |(nth, known)| (Position(nth), Record::Key { key: key(nth), known });
    Leaderless::recover(config, Now::default(), Prng::new(id), keys.map(record))
}

/// How long an owner that has nothing needs for a hundred thousand bytes of another, if every so many answers are lost.
fn fetching(fetch_rate: u64, lost: u32) -> Duration {
    const KEYS: u64 = 1_000;
    let core = |id, keys: u64| owner(id, fetch_rate, (1..=keys).map(|nth| (nth, known(nth))));
    let (mut full, mut empty) = (core(1, KEYS), core(2, 0));
    let begun = empty.deadline().expect("it sweeps");
    let (mut now, mut answers) = (begun, 0);
    while empty.keys().count() < KEYS as usize {
        now = now.max(empty.deadline().expect("it goes on"));
        let mut mail = VecDeque::from(hears(&mut empty, now, Input::Deadline));
        while let Some((to, message)) = mail.pop_front() {
            answers += u32::from(to != OWNER);
            if to != OWNER && answers % lost == 0 {
                continue;
            }
            let (core, from) =
                if to == OWNER { (&mut full, NodeId(2)) } else { (&mut empty, OWNER) };
            mail.extend(hears(core, now, Input::Message { from, message }));
        }
        let kept = empty.table.between(0, u64::MAX).map(|(_, it)| it.known.seen.pieces());
        assert!(kept.max() <= Some(2), "a key keeps the gaps of a clock that is catching up");
    }
    now.since(begun)
}

#[test]
fn anti_entropy_keeps_to_its_rate() {
    assert_eq!(fetching(0, u32::MAX), Duration::ZERO, "nothing holds it back");
    let took = fetching(100_000, u32::MAX);
    let (least, most) = (Duration::from_millis(900), Duration::from_millis(1_200));
    assert!(least <= took && took <= most, "108,000 bytes at 100,000 a second took {took:?}");
}

/// A write of 16 MiB.
fn long() -> Known {
    let mut known = known(1);
    known.standing.values_mut().for_each(|it| it.value = Some(std::vec![7; 16 << 20].into()));
    known
}

/// Whether node 2 is `done` within ten seconds of asking the owner, over a link of 1 Gbit/s.
fn gets_through(
    mut asker: Leaderless,
    mut owner: Leaderless,
    done: fn(&Leaderless) -> bool,
) -> bool {
    let (mut mail, mut free) = (VecDeque::<(Instant, _, _)>::new(), Instant(0));
    for now in (1..10_000).map(|millis| Instant(0) + Duration::from_millis(millis)) {
        let mut said = Vec::new();
        if asker.deadline().is_some_and(|due| due <= now) {
            said = hears(&mut asker, now, Input::Deadline);
        }
        while let Some((_, to, message)) = mail.pop_front_if(|(at, ..)| *at <= now) {
            let (core, from) =
                if to == OWNER { (&mut owner, NodeId(2)) } else { (&mut asker, OWNER) };
            said.extend(hears(core, now, Input::Message { from, message }));
        }
        for (to, message) in said {
            free = free.max(now) + Duration::from_nanos(8 * wire::encode(&message).len() as u64);
            mail.push_back((free, to, message));
        }
    }
    done(&asker)
}

#[test]
fn a_value_that_takes_longer_than_patience_lasts_is_fetched_and_handed_off() {
    let (full, empty) = (owner(1, 0, [(1, long())].into_iter()), |id| owner(id, 0, [].into_iter()));
    assert!(gets_through(empty(2), full, |it| it.has_met(OWNER)));
    let mut helper = helper(usize::MAX, Planted::NONE);
    let message = Message::Store {
        ticket: 1,
        key: key(1),
        known: long(),
        owed: Some(OWNER),
        is_new: false,
        under: None,
    };
    hears(&mut helper, Instant(1), Input::Message { from: OWNER, message });
    assert!(gets_through(helper, empty(1), |it| it.counts().hints == 0));
}

#[test]
fn a_lost_answer_costs_one_patience_and_not_the_comparison() {
    let patience = owner(1, 0, core::iter::empty()).config.patience;
    assert_eq!(fetching(0, 100), 2 * 4 * patience, "two of 256 answers with keys");
}
