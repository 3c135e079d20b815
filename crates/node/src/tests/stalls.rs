//! Disks that are slow, or stand still: reads wait for none, and nobody is deposed for it.

use super::config;
use super::leaders::Cluster;
use super::narrow::{REGISTERS, VERSIONS};
use crate::{Config, ConnId, GroupId, Request};
use stdx::NodeId;

const RAFT: &str = "READS index";
const LEASE: &str = "READS lease DRIFT=500ppm";
/// Of the keyspace `k`.
const GROUP: GroupId = 2;
const OLD: &str = "$1\r\n1\r\n";
/// In milliseconds: two round trips, and a turn.
const AT_ONCE: u64 = 5;

/// With `k:old` on all disks.
pub(super) fn declared(contract: &str, config: fn(u64) -> Config) -> Cluster {
    let mut cluster = Cluster::new(3, config);
    cluster.pass(3_000);
    assert_eq!(cluster.timed(0, &format!("KEYSPACE CREATE k {contract}")).0, "+OK\r\n");
    cluster.run(0, "SET k:old 1");
    cluster.pass(15_000);
    cluster
}

/// Five replicas, which go around no cut link.
fn five() -> Cluster {
    let mut cluster = Cluster::new(5, |n| {
        let member = |n| crate::Member { node: NodeId(n), address: super::address(n) };
        let planted = stdx::Planted::one(stdx::Mutant::NoDetour);
        Config { members: (1..=5).map(member).collect(), planted, ..config(n) }
    });
    cluster.pass(3_000);
    cluster.run(0, "KEYSPACE CREATE k REPLICATION raft N=5");
    cluster.pass(15_000);
    cluster
}

impl Cluster {
    /// The answer, and after how many milliseconds.
    pub(super) fn timed(&mut self, n: usize, line: &str) -> (String, u64) {
        let began = self.now();
        self.run(n, line);
        (String::from_utf8_lossy(&self.last).into(), self.now() - began)
    }

    /// Another client writes, and is gone when all replicas have heard of it.
    fn write_aside(&mut self, n: usize, key: &str) {
        let conn = ConnId(self.now());
        let commands = vec![["SET", key, "2"].into_iter().map(str::as_bytes).collect()];
        let open = Request::Open { conn, address: String::new() };
        for request in [open, Request::Commands { conn, commands }, Request::Closed { conn }] {
            self.nodes[n].as_mut().unwrap().0.request(request).unwrap();
            self.pass(10);
        }
    }

    fn shows_stall(&self, n: usize) -> bool {
        self.core(n).groups[&GROUP].status(self.time(), false).stalled
    }

    fn reads_at_once(&mut self, n: usize) -> bool {
        let (said, took) = self.timed(n, "GET k:old");
        assert_eq!(said, OLD);
        took <= AT_ONCE
    }
}

#[test]
fn reads_do_not_wait_for_the_writes_of_other_keys() {
    for contract in [RAFT, LEASE, VERSIONS, REGISTERS] {
        let mut cluster = declared(contract, config);
        cluster.delays = vec![400; 3];
        for n in (0..3).cycle().take(30) {
            cluster.write_aside(0, "k:new");
            assert!(cluster.reads_at_once(n), "{contract}");
        }
    }
}

/// An older release would close the link.
#[test]
fn they_do_until_all_nodes_understand_the_questions() {
    for contract in [RAFT, VERSIONS] {
        let mut cluster =
            declared(contract, |n| Config { level: 14 + u16::from(n < 3), ..config(n) });
        cluster.delays = vec![200; 3];
        cluster.write_aside(0, "k:new");
        assert!(!cluster.reads_at_once(0), "{contract}");
    }
}

/// It would hold its later reads to a write that a crash may take away.
#[test]
fn a_session_waits_for_the_writes_of_its_partition_and_no_others() {
    let mut cluster = declared(VERSIONS, config);
    cluster.run(0, "ATOLL SESSION ON");
    cluster.delays = vec![200; 3];
    cluster.write_aside(0, "elsewhere");
    assert!(cluster.reads_at_once(0));
    cluster.write_aside(0, "k:new");
    assert!(!cluster.reads_at_once(0));
}

#[test]
fn a_read_that_needs_disks_avoids_the_slow_one() {
    for slow in [0, 1] {
        let mut cluster = declared(VERSIONS, config);
        cluster.delays[slow] = 200;
        for round in 0..200 {
            cluster.run(0, "SET k:old 1");
            assert!(cluster.reads_at_once(0) || round < 100, "disk {slow}, round {round}");
        }
    }
}

#[test]
fn reads_ask_the_nearest_follower() {
    for far in [1, 2] {
        let mut cluster = declared(RAFT, config);
        let leader = cluster.leaders()[&GROUP];
        let id = |n: usize| NodeId(n as u64 % 3 + 1);
        cluster.slow = Some(((id(leader + far), id(leader)), 20));
        for round in 0..40 {
            assert!(cluster.reads_at_once(leader) || round < 3, "round {round}");
            cluster.pass(37);
        }
    }
}

/// Who asks a follower that has just died is answered with the next heartbeat, not with the next sync.
#[test]
fn a_read_turns_to_another_follower_whatever_its_disk_does() {
    for dies in [1, 2] {
        let mut cluster = declared(RAFT, config);
        let leader = cluster.leaders()[&GROUP];
        cluster.delays = vec![1_000; 3];
        cluster.write_aside(leader, "k:new");
        cluster.crash((leader + dies) % 3);
        assert!(cluster.timed(leader, "GET k:old").1 <= 50 + AT_ONCE);
        assert!(cluster.reads_at_once(leader));
    }
}

#[test]
fn syncs_that_outlast_an_election_timeout_depose_nobody() {
    for one_is_down in [false, true] {
        let mut cluster = declared(RAFT, config);
        let (leader, term) =
            (cluster.leaders()[&GROUP], cluster.core(0).groups[&GROUP].raft.term());
        if one_is_down {
            cluster.crash((leader + 2) % 3);
        }
        cluster.delays = vec![1_500; 3];
        for n in [leader, (leader + 1) % 3].repeat(5) {
            assert_eq!(cluster.timed(n, "SET k:new 2").0, "+OK\r\n");
        }
        assert_eq!(cluster.core(leader).groups[&GROUP].raft.term(), term);
    }
}

#[test]
fn while_all_disks_hang_reads_go_on_and_writes_are_known_not_to_be_done() {
    let mut cluster = declared(RAFT, config);
    let (leader, term) = (cluster.leaders()[&GROUP], cluster.core(0).groups[&GROUP].raft.term());
    cluster.delays = vec![25_000; 3];
    cluster.delays[leader] += 500;
    assert!(cluster.timed(0, "SET k:new 2").0.starts_with("-UNKNOWN"));
    cluster.delays = vec![0; 3];
    for n in 0..3 {
        let refused = "-CLUSTERDOWN no quorum: too many disks of keyspace k do not sync\r\n";
        assert_eq!(cluster.timed(n, "SET k:old 2").0, refused);
        assert!(cluster.shows_stall(n));
        assert!(cluster.reads_at_once(n));
    }
    cluster.pass(3_000);
    assert_eq!(cluster.timed((leader + 1) % 3, "SET k:new 3").0, "+OK\r\n");
    cluster.pass(3_000);
    assert!(!cluster.shows_stall(leader));
    let told = cluster.told.iter().filter_map(|it| match it {
        (n, crate::Output::Event(crate::Event::Disk { hangs })) if *n == leader => Some(*hangs),
        _ => None,
    });
    assert_eq!(told.collect::<Vec<_>>(), [true, false]);
    assert!(cluster.reads_at_once(0));
    assert_eq!(cluster.core(leader).groups[&GROUP].raft.term(), term);
}

/// Of five it reaches two, and the disk of one of those hangs. The other would vote for nobody while it hears a leader.
#[test]
fn a_stalled_leader_gives_way_to_a_majority_whose_disks_work() {
    let mut cluster = five();
    let leader = cluster.leaders()[&GROUP];
    let [id, _, _, far, farther] = [0, 1, 2, 3, 4].map(|n| NodeId((leader as u64 + n) % 5 + 1));
    cluster.delays[(leader + 1) % 5] = 60_000;
    cluster.cut = vec![(id, far), (far, id), (id, farther), (farther, id)];
    assert_eq!(cluster.timed((leader + 2) % 5, "SET k:new 2").0, "+OK\r\n");
    assert_ne!(cluster.leaders()[&GROUP], leader);
}

/// No majority overtakes its disk, and the follower that hears it would vote for nobody else.
#[test]
fn a_leader_whose_disk_hangs_gives_way_though_it_reaches_one_follower_only() {
    let straight = |n| Config { planted: stdx::Planted::one(stdx::Mutant::NoDetour), ..config(n) };
    for config in [config, straight] {
        let mut cluster = declared(RAFT, config);
        let (leader, began) = (cluster.leaders()[&GROUP], cluster.now());
        let [id, far] = [0, 2].map(|n| NodeId((leader as u64 + n) % 3 + 1));
        cluster.delays[leader] = 60_000;
        cluster.cut = vec![(id, far), (far, id)];
        while cluster.timed((leader + 1) % 3, "SET k:new 2").0 != "+OK\r\n" {
            assert!(cluster.now() - began < 10_000);
        }
    }
}

#[test]
fn slow_disks_elect_a_leader_that_stays() {
    for sync in [400, 700, 1_500] {
        for phase in [0, 1, 2, 6, 11] {
            let mut cluster = declared(RAFT, config);
            let leader = cluster.leaders()[&GROUP];
            cluster.delays = vec![sync; 3];
            (0..phase).for_each(|_| cluster.write_aside(leader, "k:new"));
            cluster.crash(leader);
            let began = cluster.now();
            while cluster.timed((leader + 1) % 3, "GET k:old").0 != OLD {
                assert!(cluster.now() - began < 40 * sync, "syncs of {sync} ms, phase {phase}");
            }
            assert_eq!(cluster.timed((leader + 1) % 3, "SET k:old 2").0, "+OK\r\n");
        }
    }
}

#[test]
fn the_leaders_own_disk_counts_as_one_that_hangs() {
    let mut cluster = declared(RAFT, config);
    let leader = cluster.leaders()[&GROUP];
    cluster.delays = vec![60_000; 3];
    cluster.delays[(leader + 1) % 3] = 0;
    cluster.run(leader, "SET k:new 2");
    for n in 0..3 {
        assert!(cluster.timed(n, "SET k:old 2").0.starts_with("-CLUSTERDOWN"));
        assert!(cluster.reads_at_once(n));
    }
}

/// With its leader, and where that one's log ends. The waiter is at the next node.
fn stalled_with_a_waiter() -> (Cluster, usize, u64) {
    let mut cluster = declared(RAFT, config);
    let leader = cluster.leaders()[&GROUP];
    cluster.ask((leader + 1) % 3, "BLPOP k:queue 0");
    cluster.pass(100);
    cluster.delays = vec![100_000; 3];
    cluster.run(leader, "SET k:new 2");
    let last = cluster.core(leader).groups[&GROUP].raft.last_index();
    (cluster, leader, last)
}

#[test]
fn a_stalled_group_dismisses_the_waiters_of_a_dead_node_once() {
    let (mut cluster, leader, last) = stalled_with_a_waiter();
    cluster.crash((leader + 1) % 3);
    cluster.pass(30_000);
    assert!(cluster.reads_at_once(leader));
    assert_eq!(cluster.core(leader).groups[&GROUP].raft.last_index(), last + 1);
}

/// Or the first element after the stall might go to it.
#[test]
fn a_waiter_that_goes_away_during_a_stall_is_logged_at_once() {
    let (mut cluster, leader, last) = stalled_with_a_waiter();
    let gone = Request::Closed { conn: ConnId(1) };
    cluster.nodes[(leader + 1) % 3].as_mut().unwrap().0.request(gone).unwrap();
    cluster.pass(100);
    assert_eq!(cluster.core(leader).groups[&GROUP].raft.last_index(), last + 1);
}

/// The first voter to be done would stand itself before the second is.
#[test]
fn unlike_slow_disks_of_five_elect_a_leader_that_stays() {
    for turn in 0..5 {
        let mut cluster = five();
        let leader = cluster.leaders()[&GROUP];
        cluster.delays = vec![700, 850, 1_000, 1_150, 1_300];
        cluster.delays.rotate_left(turn);
        cluster.crash(leader);
        let tries =
            (0..8).position(|_| cluster.timed((leader + 1) % 5, "SET k:new 2").0 == "+OK\r\n");
        let elected = cluster.leaders().get(&GROUP).copied();
        cluster.pass(5_000);
        assert!(
            tries.is_some() && cluster.leaders().get(&GROUP).copied() == elected,
            "{turn}: {tries:?}"
        );
    }
}

#[test]
fn a_quiet_group_is_not_handed_over_while_most_disks_hang() {
    let mut cluster = declared(RAFT, config);
    let leader = cluster.leaders()[&GROUP];
    cluster.delays = vec![60_000; 3];
    cluster.delays[(leader + 1) % 3] = 0;
    cluster.run(leader, "SET elsewhere 2");
    cluster.pass(10_000);
    assert!(cluster.reads_at_once(leader));
}

#[test]
fn a_node_whose_disk_hangs_is_not_listed_as_up() {
    let mut cluster = declared(RAFT, config);
    let stuck = |cluster: &mut Cluster, n| cluster.timed(n, "NODE LIST").0.matches("stuck").count();
    cluster.delays[2] = 8_000;
    cluster.timed(0, "SET k:new 2");
    cluster.pass(5_000);
    cluster.delays[2] = 0;
    assert_eq!([0, 1].map(|n| stuck(&mut cluster, n)), [1, 1]);
    cluster.pass(10_000);
    assert_eq!([0, 1, 2].map(|n| stuck(&mut cluster, n)), [0, 0, 0]);
}

#[test]
fn a_learner_whose_disk_hangs_keeps_no_leader_whose_disk_does_too() {
    let member = |n| crate::Member { node: NodeId(n), address: super::address(n) };
    let mut cluster =
        Cluster::new(4, move |n| Config { members: (1..=4).map(member).collect(), ..config(n) });
    cluster.does("KEYSPACE CREATE k REPLICATION raft N=3");
    cluster.says("KEYSPACE MOVE k TO 1,2,3");
    cluster.pass(15_000);
    cluster.does("KEYSPACE LEADER k TO 1");
    cluster.delays[3] = 60_000;
    cluster.does("KEYSPACE MOVE k TO 1,2,4");
    cluster.pass(3_000);
    assert_eq!(cluster.leaders()[&GROUP], 0);
    cluster.delays[0] = 2_000;
    for _ in 0..100 {
        cluster.write_aside(1, "k:new");
        cluster.pass(170);
    }
    assert_ne!(cluster.leaders()[&GROUP], 0);
}
