//! A node that only follows applies in slices and gives way between them; not once somebody waits for it.

use super::rounds::crowded;
use super::{Trio, config, on_disk};
use crate::{Config, ConnId, DEFAULT_GROUP, Request};

const WRITES: u64 = 200;

/// A trio at rest, its leader and a follower.
fn at_rest() -> (Trio, usize, usize) {
    at_rest_with(config)
}

fn at_rest_with(config: impl Fn(u64) -> Config) -> (Trio, usize, usize) {
    let roomy =
        |n| Config { chunk_bytes: 1 << 20, snapshot_bytes: 64 << 20, misses: (0, 1), ..config(n) };
    let (mut trio, leader) = crowded(roomy);
    trio.turns(200);
    (trio, leader, (leader + 1) % 3)
}

/// Of a turn of a node in which it applied anything: how many entries, how many were left, whether it then gave way.
type Slice = (u64, usize, bool);

/// All clients of the leader write a value of so many bytes at once: how node `n` applies them.
fn slices(trio: &mut Trio, leader: usize, bytes: usize, n: usize) -> Vec<Slice> {
    for conn in (10..10 + WRITES).map(ConnId) {
        let key = format!("k{}", conn.0);
        let commands = vec![[&b"SET"[..], key.as_bytes(), &vec![7; bytes]].iter().collect()];
        trio.ask(leader, Request::Commands { conn, commands });
    }
    let look = |trio: &Trio| {
        let node = trio.nodes[n].0.core();
        let group = node.group(DEFAULT_GROUP).expect("all have it");
        (group.machine.applied(), group.queue.len(), node.gives_way())
    };
    let mut all: Vec<Slice> = Vec::new();
    for _ in 0..1_000 {
        let (before, ..) = look(trio);
        trio.turn();
        let (after, left, gives_way) = look(trio);
        all.extend((after > before).then_some((after - before, left, gives_way)));
    }
    assert_eq!(all.iter().map(|(entries, ..)| entries).sum::<u64>(), WRITES, "{all:?}");
    assert!(!look(trio).2, "it gives way with nothing to do");
    let keys = |n: usize| trio.nodes[n].0.core().group(DEFAULT_GROUP).unwrap().machine.sum();
    assert_eq!(keys(n), keys(leader), "it has applied something else than the leader");
    all
}

#[test]
fn a_follower_applies_in_slices_and_gives_way_between_them() {
    let (mut trio, leader, follower) = at_rest();
    let all = slices(&mut trio, leader, 1, follower);
    let is_short = |(entries, left, gives_way): &Slice| *entries <= 32 && *gives_way == (*left > 0);
    assert!(all.iter().all(is_short), "{all:?}");
}

#[test]
fn a_leader_does_not() {
    let (mut trio, leader, _) = at_rest();
    assert_eq!(slices(&mut trio, leader, 1, leader), [(WRITES, 0, false)]);
}

#[test]
fn nor_a_follower_with_a_client_until_that_is_silent() {
    let (mut trio, leader, follower) = at_rest();
    assert_eq!(trio.run(follower, 1, &["PING"]), "+PONG");
    assert_eq!(slices(&mut trio, leader, 1, follower), [(WRITES, 0, false)]);
    assert!(slices(&mut trio, leader, 1, follower).len() > 1);
}

#[test]
fn nor_one_that_is_far_behind() {
    const BYTES: usize = 40 << 10;
    let (mut trio, leader, follower) = at_rest();
    let all = slices(&mut trio, leader, BYTES, follower);
    let is_far = |(_, left, _): &&Slice| left * BYTES > 4 << 20;
    assert!(all.iter().any(|it| is_far(&it)), "it never was: {all:?}");
    assert!(all.iter().filter(is_far).all(|(.., gives_way)| !gives_way), "{all:?}");
    assert!(all.iter().any(|(entries, ..)| *entries > 1), "it never hurried: {all:?}");
}

#[test]
fn nor_one_that_is_to_stop() {
    let (mut trio, leader, follower) = at_rest();
    trio.ask(follower, Request::Resign);
    trio.turns(200);
    assert_eq!(slices(&mut trio, leader, 1, follower), [(WRITES, 0, false)]);
}

#[test]
fn nor_one_whose_silent_client_keeps_copies() {
    let (mut trio, leader, follower) = at_rest();
    trio.run(follower, 1, &["HELLO 3"]);
    assert_eq!(trio.run(follower, 1, &["CLIENT TRACKING ON BCAST"]), "+OK");
    trio.turns(200);
    assert_eq!(slices(&mut trio, leader, 1, follower), [(WRITES, 0, false)]);
}

#[test]
fn nor_one_whose_table_is_on_disk() {
    let (mut trio, leader, follower) = at_rest_with(|n| on_disk(config(n)));
    let all = slices(&mut trio, leader, 1, follower);
    assert!(all.iter().all(|(.., gives_way)| !gives_way), "{all:?}");
}
