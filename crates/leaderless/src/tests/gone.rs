//! Replica 4 has written, and is no member for the owners 1, 2 and 3: no more, or not yet.

use super::away::Cluster;
use super::cancels::both;
use super::limits::key;
use crate::{Config, Known, Members, Message, Request};
use clock::Dot;
use protocol::{Input, Mutant, NodeId};
use std::vec::Vec;

const OWNERS: [u64; 3] = [1, 2, 3];

/// The owners know of the ids below `next`, and sweep for long.
fn go_on_without(cluster: &mut Cluster, next: u64) {
    let owners = OWNERS.into_iter().map(NodeId).collect();
    let members = Members { owners, next, ..Members::default() };
    for id in OWNERS {
        cluster.cores[id as usize - 1].set_fences(true);
        cluster.step(id, Input::Request(Request::Members(members.clone())));
    }
    cluster.until(&OWNERS, |_| false);
}

#[test]
fn the_gaps_of_one_that_is_gone_are_closed_and_its_writes_stay() {
    let left = both(Mutant::LeaveGapsOfGone, |mut cluster| {
        cluster.fill(4, 0..1, 3);
        cluster.restart(4); // It skips dots.
        cluster.fill(4, 1..2, 3);
        go_on_without(&mut cluster, 5);
        let ranges = cluster.core(1).clock().ranges().filter(|(id, ..)| *id == NodeId(4));
        (ranges.count(), cluster.core(1).counts().keys)
    });
    assert_eq!(left, [(1, 2), (2, 2)]);
}

#[test]
fn the_next_writes_of_one_that_is_not_known_yet_are_not_taken_for_replaced() {
    let is_seen = both(Mutant::CloseOfNewcomer, |mut cluster| {
        cluster.fill(4, 0..1, 3);
        go_on_without(&mut cluster, 4);
        let count = cluster.core(4).counter.given + 1;
        cluster.core(1).clock().contains(Dot { node: NodeId(4), count })
    });
    assert_eq!(is_seen, [false, true]);
}

/// That write counts as replaced by now, and would still remove what it had replaced.
#[test]
fn a_late_repair_with_what_only_the_one_that_is_gone_had_removes_nothing() {
    let standing = both(Mutant::RepairFromGone, |mut cluster| {
        cluster.fill(4, 0..1, 3);
        let Known { standing, seen } = cluster.core(1).look(&key(0));
        let (dot, version) = standing.iter().next().expect("it was written");
        let known = Known::write(Dot { count: dot.count + 1, ..*dot }, version.clone(), &seen);
        go_on_without(&mut cluster, 5);
        let (owed, under) = (None, None);
        let message = Message::Store { ticket: 0, key: key(0), known, owed, is_new: false, under };
        cluster.step(1, Input::Message { from: NodeId(2), message });
        cluster.core(1).look(&key(0)).standing.len()
    });
    assert_eq!(standing, [1, 0]);
}

/// All that they write from then on would count as replaced.
#[test]
fn no_member_is_gone_and_neither_is_the_importer() {
    let one = |id| [NodeId(id)].into_iter().collect();
    let config = Config::new(NodeId(1), one(1), one(2));
    let config = Config { learner: Some(NodeId(3)), next: 5, ..config };
    assert_eq!(Vec::from_iter((0..7).filter(|id| config.is_gone(NodeId(*id)))), [4]);
}
