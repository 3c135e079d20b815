//! An owner that catches up has a clock in pieces: who pays for them.

use super::away::Cluster;
use super::limits::key;
use crate::{Known, Message, Session};
use clock::{Dot, Dots};
use protocol::{Input, NodeId, Prng};
use std::vec::Vec;

const KEYS: u64 = 8_000;

/// Owners 2 and 3 have missed all keys. Half of them have come to 2: fetched, or as hints from 4.
fn halfway(hinted: bool) -> Cluster {
    let mut cluster = Cluster::new(3, 1);
    cluster.cores.iter_mut().for_each(|it| it.config.sloppy = false);
    cluster.cores[0].config.sloppy = hinted;
    cluster.away = std::vec![2, 3];
    cluster.fill(1, 0..KEYS, 1 + usize::from(hinted));
    cluster.until(&[1], |it| it.core(1).counts().operations == 0);
    cluster.away = std::vec![3];
    let is_halfway = |it: &Cluster| it.core(2).counts().keys as u64 >= KEYS / 2;
    assert!(cluster.until(&[if hinted { 4 } else { 2 }], is_halfway));
    assert!(cluster.core(2).clock().pieces() as u64 > KEYS / 5);
    cluster.away.clear();
    cluster
}

/// A hundred of the keys that have come.
fn arrived(cluster: &Cluster) -> Vec<u64> {
    let has = |nth: &u64| !cluster.core(2).look(&key(*nth)).standing.is_empty();
    (0..KEYS).filter(has).step_by(30).take(100).collect()
}

fn logged(cluster: &Cluster, id: usize) -> usize {
    cluster.logs[id - 1].iter().map(|it| wire::encode(it).len()).sum()
}

#[test]
fn requests_do_not_carry_the_pieces() {
    let costs = [false, true].map(|hinted| {
        let mut cluster = halfway(hinted);
        cluster.fill(2, arrived(&cluster).into_iter(), 3);
        cluster.restart(2);
        let before = (cluster.sent, logged(&cluster, 3));
        cluster.fill(2, KEYS..KEYS + 100, 3);
        cluster.fill(4, KEYS + 100..KEYS + 200, 3);
        ((cluster.sent - before.0) / 200, (logged(&cluster, 3) - before.1) / 200)
    });
    assert!(costs.iter().all(|it| it.0 < 500 && it.1 < 150), "sent, and logged by 3: {costs:?}");
}

#[test]
fn another_that_lags_does_not_keep_them_with_each_key() {
    let costs = [false, true].map(|hinted| {
        let mut cluster = halfway(hinted);
        cluster.away = std::vec![1, 4];
        assert!(cluster.until(&[3], |it| it.core(3).has_met(NodeId(2))));
        assert_eq!(cluster.core(3).clock(), cluster.core(2).clock());
        logged(&cluster, 3) / cluster.core(3).counts().keys
    });
    assert!(costs.iter().all(|it| *it < 100), "bytes of log a key: {costs:?}");
}

#[test]
fn nor_does_a_session_or_what_it_writes() {
    let (mut cluster, session) = (halfway(false), &mut Session::default());
    cluster.read(2, KEYS, session);
    cluster.write(2, KEYS, 3, session);
    let (_, version) = cluster.core(1).look(&key(KEYS)).standing.pop_last().expect("it is there");
    let ranges = [session.ranges(), version.after.pieces()];
    assert!(ranges.iter().all(|it| *it < 32), "{ranges:?}");
}

/// At that owner it is not even asked twice, which would bring all the pieces.
#[test]
fn a_session_goes_on_where_only_the_pieces_say_what_it_has_read() {
    for id in [2, 4] {
        let (mut cluster, session) = (halfway(false), &mut Session::default());
        cluster.away = std::vec![1, 3];
        cluster.read(id, arrived(&cluster)[50], session);
        cluster.write(id, KEYS, 1, session);
        cluster.read(id, KEYS + 1, session);
        assert!(id == 4 || session.ranges() < 32, "{} ranges", session.ranges());
    }
}

#[test]
fn what_is_replaced_meanwhile_stays_so() {
    for (hinted, restarts) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut cluster = halfway(hinted);
        let keys = arrived(&cluster);
        cluster.away = std::vec![1, 3, 4];
        cluster.fill(2, keys.iter().copied(), 1);
        if restarts {
            cluster.restart(2);
        }
        cluster.away.clear();
        cluster.until(&[1, 2, 3, 4], |_| false);
        for core in &cluster.cores[..3] {
            assert_eq!((core.counts().keys as u64, core.counts().unsettled), (KEYS, 0));
            for known in keys.iter().map(|nth| core.look(&key(*nth))) {
                assert!(known.standing.keys().map(|dot| dot.node).eq([NodeId(2)]), "{known:?}");
            }
        }
    }
}

/// Random worlds have too few keys for a range that only a key's own `seen` tells, or for a start amid such ranges.
#[test]
fn a_key_says_of_its_writes_with_the_brief_what_it_says_with_the_clock() {
    const FEW: u64 = 10;
    let dot = |count| Dot { node: NodeId(2), count };
    for seed in 0..100 {
        let (mut cluster, mut prng) = (Cluster::new(2, 0), Prng::new(seed));
        for _ in 0..100 {
            let count = prng.range(FEW + 1, 100);
            let mut known = super::limits::known(1);
            let (_, version) = known.standing.pop_last().expect("one");
            let past = (count - FEW..=count - FEW + prng.below(3)).map(dot).collect();
            let (key, known) = (key(count % FEW), Known::write(dot(count), version, &past));
            let message =
                Message::Store { ticket: 0, key, known, owed: None, is_new: false, under: None };
            cluster.step(1, Input::Message { from: NodeId(2), message });
            if prng.chance(1, 20) {
                cluster.logs[0].retain(|_| prng.chance(3, 4)); // It holds whichever records are left.
                cluster.restart(1);
            }
            for count in 0..=100 {
                let place = crate::table::place(&self::key(count % FEW));
                let told = |spare| cluster.core(1).known(&place, spare, &Dots::default()).seen;
                let [brief, all] = [0, usize::MAX].map(|spare| told(spare).contains(dot(count)));
                assert_eq!(brief, all, "seed {seed}, write {count}");
            }
        }
    }
}

/// The writes that only 3 has leave 40 gaps, which stay while it is away.
#[test]
fn a_session_is_as_short_as_the_clock_of_one_that_has_caught_up() {
    let mut cluster = Cluster::new(3, 1);
    cluster.cores.iter_mut().for_each(|it| it.config.sloppy = false);
    for first in (0..2_000).step_by(50) {
        cluster.away = std::vec![1, 2];
        cluster.fill(3, first..first + 1, 1);
        cluster.away = std::vec![2];
        cluster.fill(3, first + 1..first + 50, 2);
    }
    cluster.away = std::vec![3];
    assert!(cluster.until(&[2], |it| it.core(2).has_met(NodeId(1))));
    assert_eq!(cluster.core(2).clock().pieces(), 40);
    assert!(cluster.core(2).table.clock.brief(0).is_none(), "others' sessions hear only the brief");
    let session = &mut Session::default();
    (1..2_000).step_by(2).for_each(|nth| _ = cluster.read(2, nth, session));
    assert!(session.ranges() < 100, "{} ranges", session.ranges());
}
