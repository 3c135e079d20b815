//! What textbooks and papers show.

use crate::{Ahead, Causal, Dot, Dots, Dotted, Hybrid, Interval, Lamport, Order, Siblings, Vector};
use std::collections::BTreeMap;
use std::string::ToString;
use stdx::{Duration, NodeId, WallClock};

fn vector(counts: [u64; 3]) -> Vector {
    (1..).map(NodeId).zip(counts).collect()
}

fn dot(node: u64, count: u64) -> Dot {
    Dot { node: NodeId(node), count }
}

#[test]
fn vector_clocks_tell_causes_from_coincidence() {
    // P1: event A, then event B. P2: event C, after A's message has come.
    let (p1, p2) = (NodeId(1), NodeId(2));
    let mut first = Vector::default();
    first.tick(p1);
    let a = first.clone();
    first.tick(p1);
    let b = first;
    let mut second = Vector::default();
    second.merge(&a);
    second.tick(p2);
    let c = second;
    assert_eq!((&a, &b, &c), (&vector([1, 0, 0]), &vector([2, 0, 0]), &vector([1, 1, 0])));
    assert_eq!(a.order(&c), Order::Before);
    assert_eq!(a.order(&b), Order::Before);
    assert_eq!(b.order(&c), Order::Concurrent);
    assert_eq!(c.order(&a), Order::After);
}

#[test]
fn lamport_clocks_follow_causes_and_order_everything() {
    let (mut one, mut two) = (Lamport::new(NodeId(1)), Lamport::new(NodeId(2)));
    let sent = one.tick();
    let aside = two.tick();
    let arrived = two.receive(sent);
    assert_eq!(sent.order(&arrived), Order::Before);
    // Neither caused the other, and still one is first: the node's id decides.
    assert_eq!(sent.order(&aside), Order::Before);
}

/// The anomaly that gives dotted version vectors their reason: two clients write through one server, neither having
/// seen the other's value. As version vectors the writes are {1: 1} and {1: 2}, and the second seems to replace the
/// first.
#[test]
fn dotted_version_vectors_keep_what_vectors_lose() {
    let (nothing, server) = (Dots::default(), NodeId(1));
    let first = Dotted { dot: dot(1, 1), past: nothing.clone() };
    let second = Dotted { dot: dot(1, 2), past: nothing.clone() };
    let as_vectors = [1, 2].map(|count| Vector::from_iter([(server, count)]));
    assert_eq!(as_vectors[0].order(&as_vectors[1]), Order::Before);
    assert_eq!(first.order(&second), Order::Concurrent);
    let third = Dotted { dot: dot(1, 3), past: [first.dot].into_iter().collect() };
    assert_eq!(third.order(&first), Order::After);
    assert_eq!(third.order(&second), Order::Concurrent);

    let mut copy = Siblings::write(first.dot, "first", &nothing);
    copy.merge(&Siblings::write(second.dot, "second", &nothing));
    assert_eq!(copy.standing.len(), 2);
    copy.merge(&Siblings::write(third.dot, "third", &third.past));
    let stands = BTreeMap::from([(second.dot, "second"), (third.dot, "third")]);
    assert!(copy.standing.iter().eq(&stands));
    // What was replaced does not come back, however late it comes.
    copy.merge(&Siblings::write(first.dot, "first", &nothing));
    assert!(copy.standing.iter().eq(&stands));
}

#[test]
fn hybrid_clocks_stay_close_to_physical_time_and_never_go_back() {
    let (second, bound) = (1_000_000, Duration::from_millis(500));
    let (mut fast, mut slow) = (Hybrid::new(NodeId(1)), Hybrid::new(NodeId(2)));
    let sent = fast.tick(WallClock(10 * second));
    // The other clock is 300 ms behind: the answer is still later than the question.
    let there = WallClock(10 * second - 300_000);
    slow.hear(there, sent, bound).unwrap();
    let answer = slow.tick(there);
    assert_eq!(sent.order(&answer), Order::Before);
    assert_eq!((answer.wall, answer.count), (sent.wall, 1));
    // Its clock is set back by an hour: stamps still grow.
    let later = slow.tick(WallClock(0));
    assert_eq!(answer.order(&later), Order::Before);
    // A clock that is a minute ahead is not believed.
    let wild = fast.tick(WallClock(70 * second));
    let by = Duration::from_millis(60_300);
    let refused = slow.hear(there, wild, bound).unwrap_err();
    assert_eq!(refused, Ahead { by, bound });
    assert_eq!(refused.to_string(), "a stamp 60.3s ahead of the clock here; 500ms is allowed");
    assert_eq!(slow, later);
}

#[test]
fn intervals_order_only_what_physical_clocks_can() {
    let error = Duration::from_millis(5);
    let at = |millis| Interval::new(WallClock::from_millis(millis), error);
    assert_eq!(at(100).order(&at(111)), Order::Before);
    assert_eq!(at(111).order(&at(100)), Order::After);
    assert_eq!(at(100).order(&at(110)), Order::Concurrent);
    assert_eq!(at(100).order(&at(100)), Order::Concurrent);
}

#[test]
fn dots_are_shown_in_ranges() {
    let mut dots: Dots =
        [dot(1, 3), dot(1, 1), dot(2, 7), dot(1, 2), dot(1, 5)].into_iter().collect();
    assert_eq!(dots.to_string(), "1.1-3,5 2.7");
    dots.fill(NodeId(1), 4, 9);
    assert_eq!(dots.to_string(), "1.1-9 2.7");
}
