//! Election timeouts that are long, differ between nodes, and change with a restart.

use super::leaders::{Cluster, planted};
use super::*;
use crate::DEFAULT_GROUP;
use stdx::Mutant;

/// In milliseconds.
const USUAL: u64 = 300;
const LONG: u64 = 5_000;
const LEASE: u64 = 900;

const STALE: &str = "$3\r\nold\r\n";

/// Reads of `default` are by lease, and its log is cleaned often.
fn patient(bug: Planted, timeouts: [u64; 3]) -> impl Fn(u64) -> Config {
    let contract = crate::contract::parse(&["READS lease DRIFT=500ppm"], 3).unwrap();
    move |n| {
        let default_contract = Some(contract.clone());
        let config = Config { default_contract, snapshot_bytes: 16 << 10, ..planted(bug)(n) };
        config.patient(Duration::from_millis(timeouts[n as usize - 1]))
    }
}

impl Cluster {
    /// The first node leads, has a long timeout, and holds a lease; the others have `others`.
    fn leased(bug: Planted, others: u64) -> Cluster {
        let mut cluster = Cluster::new(3, patient(bug, [LONG, others, others]));
        cluster.pass(4 * LONG);
        cluster.renew();
        cluster
    }

    fn renew(&mut self) {
        self.run(0, "KEYSPACE LEADER default TO 1");
        self.pass(2_000);
        self.time_of(0, "SET a old");
        self.pass(1_000);
        let raft = &self.core(0).group(DEFAULT_GROUP).unwrap().raft;
        assert!(raft.lease_holds(self.time().mono));
    }

    fn restart_with(&mut self, nodes: &[usize], timeout: u64) {
        self.configure = Box::new(patient(self.core(0).config.planted, [timeout; 3]));
        for n in nodes {
            self.crash(*n);
            self.start(*n);
        }
    }

    fn cut_off_the_first(&mut self) {
        self.sides = vec![[NodeId(1)].into(), [NodeId(2), NodeId(3)].into()];
    }

    /// As soon as the others can.
    fn overwrite(&mut self) {
        while self.leaders()[&DEFAULT_GROUP] == 0 {
            assert!(self.now() < 600_000, "nobody is elected");
            self.pass(1);
        }
        self.time_of(self.leaders()[&DEFAULT_GROUP], "SET a new");
    }

    fn read_at_the_first(&mut self) -> String {
        self.run(0, "GET a");
        String::from_utf8_lossy(&self.last).into()
    }
}

/// The story ends with a stale read with each bug, and not without.
fn only_with(bugs: &[Mutant], story: fn(Planted) -> Cluster) {
    assert_ne!(story(Planted::NONE).read_at_the_first(), STALE);
    for bug in bugs {
        assert_eq!(story(Planted::one(*bug)).read_at_the_first(), STALE, "{bug:?}");
    }
}

#[test]
fn a_lease_is_no_longer_than_the_patience_of_the_followers() {
    only_with(&[Mutant::LeaseOfOwnTimeout], |bug| {
        let mut cluster = Cluster::leased(bug, USUAL);
        cluster.cut_off_the_first();
        cluster.overwrite();
        cluster
    });
}

#[test]
fn what_a_follower_said_in_its_last_life_is_not_counted_on() {
    only_with(&[Mutant::TimeoutOfEarlierLife], |bug| {
        let mut cluster = Cluster::leased(bug, LONG);
        for n in [1, 2] {
            cluster.restart_with(&[n], USUAL);
            cluster.pass(2 * LONG);
        }
        cluster.renew();
        cluster.cut_off_the_first();
        cluster.overwrite();
        cluster
    });
}

#[test]
fn a_long_promise_outlives_restarts_with_a_short_timeout() {
    only_with(&[Mutant::ForgetLongTimeout, Mutant::NoteShortTimeout], |bug| {
        let mut cluster = Cluster::leased(bug, LONG);
        // And the part of the log in which it was first noted.
        let line = format!("SET b {}", "x".repeat(8 << 10));
        (0..300).for_each(|_| cluster.run(0, &line));
        cluster.renew();
        cluster.cut_off_the_first();
        for _ in 0..2 {
            cluster.restart_with(&[1, 2], USUAL);
            cluster.pass(70);
        }
        cluster.overwrite();
        cluster
    });
}

/// The leader has appended the configuration without itself, and does not hear that it is committed.
#[test]
fn it_also_binds_a_replica_that_has_just_become_the_only_voter() {
    only_with(&[Mutant::ForgetLongTimeout, Mutant::StandWhileBound], |bug| {
        let mut cluster = Cluster::leased(bug, LONG);
        cluster.run(0, "KEYSPACE MOVE default TO 1");
        cluster.pass(5_000);
        cluster.ask(2, "KEYSPACE MOVE default TO 2");
        let is_alone = |it: &crate::Group| {
            !it.raft.configuration().is_joint() && it.raft.voters().iter().eq([it.info.replica])
        };
        while !cluster.core(1).group(DEFAULT_GROUP).is_some_and(is_alone) {
            assert!(cluster.now() < 600_000, "it does not move");
            cluster.pass(1);
        }
        cluster.cut_off_the_first();
        cluster.pass(5);
        cluster.restart_with(&[1], USUAL);
        while !cluster.core(1).group(DEFAULT_GROUP).unwrap().raft.is_leading() {
            assert!(cluster.now() < 600_000, "it is not elected");
            cluster.pass(1);
        }
        cluster.time_of(2, "SET a new");
        cluster
    });
}

#[test]
fn a_lease_that_has_run_out_stays_so_when_timeouts_grow() {
    only_with(&[Mutant::ReviveLease], |bug| {
        let mut cluster = Cluster::leased(bug, USUAL);
        cluster.cut_off_the_first();
        cluster.overwrite();
        cluster.restart_with(&[1, 2], LONG);
        cluster.sides.clear();
        cluster.pass(120);
        cluster
    });
}

#[test]
fn a_lease_ends_before_a_node_with_the_usual_timeouts_has_waited_it_out() {
    let mut cluster = Cluster::leased(Planted::NONE, LONG);
    cluster.cut_off_the_first();
    for (passes, holds) in [(LEASE - 100, true), (100, false)] {
        cluster.pass(passes);
        let raft = &cluster.core(0).group(DEFAULT_GROUP).unwrap().raft;
        assert_eq!(raft.lease_holds(cluster.time().mono), holds);
    }
}

#[test]
fn a_timeout_that_was_shortened_is_served_once() {
    let mut cluster = Cluster::leased(Planted::NONE, LONG);
    for (waits, is_long) in [(LEASE - 100, true), (USUAL + 100, false)] {
        cluster.restart_with(&[1], USUAL);
        cluster.pass(waits);
        assert_eq!(cluster.core(1).vouching.is_on_probation(cluster.time()), is_long);
        cluster.pass(1_000);
    }
}

#[test]
fn nothing_is_noted_while_an_upgrade_can_be_taken_back() {
    let level = |n| crate::level::TIMEOUTS - u16::from(n == 3);
    let mut cluster = Cluster::new(3, move |n| Config {
        level: level(n),
        ..patient(Planted::NONE, [LONG; 3])(n)
    });
    cluster.pass(4 * LONG);
    cluster.time_of(0, "SET a 1");
    for core in [0, 1].map(|n| cluster.core(n)) {
        assert_eq!(core.timeouts.record(), None);
        assert_eq!(core.timeouts.shared(&core.config), Duration::from_millis(USUAL));
    }
}

/// Of 100 looks at nodes that are 400 ms apart: how often one was doubted, and how often the leader had a lease.
fn far_apart(timeout: u64) -> (usize, usize) {
    let mut cluster = Cluster::new(3, patient(Planted::NONE, [timeout; 3]));
    cluster.pass(4 * LONG);
    cluster.far = Some(200);
    let (mut doubted, mut leased) = (0, 0);
    for _ in 0..100 {
        cluster.ask(0, "GET a");
        cluster.pass(430);
        let has_lease = |n: usize| {
            cluster.core(n).group(DEFAULT_GROUP).unwrap().raft.lease_holds(cluster.time().mono)
        };
        let doubts = |n: usize| (1..=3).any(|of| cluster.core(n).is_doubted(NodeId(of)));
        doubted += usize::from((0..3).any(doubts));
        leased += usize::from((0..3).any(has_lease));
    }
    (doubted, leased)
}

#[test]
fn far_nodes_with_a_long_timeout_doubt_nobody_and_hold_leases() {
    let (doubted, leased) = far_apart(USUAL);
    assert!(doubted > 0 && leased == 0, "{doubted}, {leased}");
    let (doubted, leased) = far_apart(3_000);
    assert!(doubted == 0 && leased >= 98, "{doubted}, {leased}");
}
