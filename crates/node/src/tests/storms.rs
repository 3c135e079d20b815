//! Very many groups: when all wake at once on slow machines, are dropped, or lose a node.

use super::leaders::{Cluster, planted};
use super::placement::{cluster, rests};
use super::*;
use stdx::Mutant;

impl Cluster {
    /// Writes to another keyspace until nearly all groups are quiet.
    fn weathers(&mut self) -> Result<(), String> {
        let began = self.now();
        while self.now() - began < 8_000 {
            let (answer, took) = self.timed(0, &format!("SET other:{} v", self.now()));
            if answer != "+OK\r\n" || took > 2_000 {
                return Err(format!("{answer:?} after {took} ms"));
            }
            self.pass(100);
            let awake = self.core(0).groups().filter(|(_, it)| !it.raft.is_quiet()).count();
            if awake < 50 && self.now() - began > 2_000 {
                return Ok(());
            }
        }
        Err("it does not end".into())
    }
}

/// On the real binary, with a tenth of a core for each node, no write passed for as long as anybody watched.
fn storms(bug: Planted, costs: [u64; 3]) -> Result<(), String> {
    let mut cluster = Cluster::new(3, planted(bug));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE other PARTITIONS 4");
    cluster.costs = costs.into();
    cluster.run(0, "KEYSPACE CREATE many PARTITIONS 1000");
    cluster.weathers()?;
    cluster.crash(2);
    cluster.weathers()?;
    cluster.start(2);
    cluster.weathers()
}

#[test]
fn groups_that_wake_together_come_to_rest_and_let_others_be_served() {
    assert_eq!(storms(Planted::NONE, [80_000; 3]), Ok(()));
    assert!(storms(Planted::one(Mutant::ServeAllDeadlines), [80_000; 3]).is_err());
}

#[test]
fn fast_nodes_do_not_flood_slow_ones() {
    for costs in [[1_000, 1_000, 120_000], [2_000, 60_000, 60_000]] {
        assert_eq!(storms(Planted::NONE, costs), Ok(()), "{costs:?}");
        assert!(storms(Planted::one(Mutant::Flood), costs).is_err(), "{costs:?}");
    }
}

/// How many of 200 groups are left with a node that pays `cost`, after so many `turns` of 10 ms with so many `writes`.
fn left_with_a_slow_leader(bug: Planted, cost: u64, (turns, writes): (u64, u64)) -> usize {
    let mut cluster = Cluster::new(3, planted(bug));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE many PARTITIONS 600");
    cluster.pass(3_000);
    cluster.costs = vec![1_000, 1_000, cost];
    for turn in 0..turns {
        let keys: Vec<String> = (0..writes).map(|it| format!("many:{}", turn * 100 + it)).collect();
        let conn = ConnId(2 + turn);
        let del = ["DEL"].into_iter().chain(keys.iter().map(String::as_str));
        let host = &mut cluster.nodes[turn as usize % 2].as_mut().unwrap().0;
        host.request(Request::Open { conn, address: "a".into() }).unwrap();
        let commands = vec![del.map(str::as_bytes).collect()];
        host.request(Request::Commands { conn, commands }).unwrap();
        cluster.pass(10);
    }
    let led = |n| cluster.core(n).groups().filter(|(_, it)| it.raft.is_leading()).count();
    602_usize.saturating_sub(led(0) + led(1))
}

/// On the real binary a node with a twentieth of a core kept its last groups for good, and all clients waited for them.
#[test]
fn a_leader_that_cannot_keep_up_is_not_excused() {
    let bugs = [Planted::NONE, Planted::one(Mutant::ExcuseSlowLeader)];
    let left = bugs.map(|bug| left_with_a_slow_leader(bug, 400_000, (400, 100)));
    assert!(left[0] < 10 && left[1] > 50, "{left:?}");
}

/// It is just quick enough to send heartbeats, so nobody stands against it.
#[test]
fn a_leader_that_cannot_keep_up_does_not_wait_to_hear_its_heir() {
    let bugs = [Planted::NONE, Planted::one(Mutant::AwaitHeir)];
    let left = bugs.map(|bug| left_with_a_slow_leader(bug, 100_000, (600, 20)));
    assert!(left[0] == 0 && left[1] > 50, "{left:?}");
}

/// Its last word may be that it is swamped; and after a start it is so again, and leads nobody.
#[test]
fn a_swamped_leader_that_falls_is_not_waited_for() {
    for comes_back in [false, true] {
        let mut cluster = Cluster::new(3, planted(Planted::NONE));
        cluster.pass(3_000);
        cluster.does("KEYSPACE CREATE other");
        cluster.does("KEYSPACE LEADER other TO 3");
        cluster.costs = vec![1_000, 1_000, 120_000];
        cluster.ask(1, "KEYSPACE CREATE many PARTITIONS 1000");
        while !cluster.core(0).swamp.delays(NodeId(1), || Some(NodeId(3))) {
            assert!(cluster.now() < 10_000, "it keeps up");
            cluster.pass(1);
        }
        let is_swamped = |n| cluster.core(n).vitals(Now::default()).is_swamped;
        assert_eq!([0, 2].map(is_swamped), [false, true]);
        cluster.crash(2);
        if comes_back {
            cluster.start(2);
        }
        let (answer, took) = cluster.timed(0, "SET other:k v");
        assert!(answer == "+OK\r\n" && took < 1_500, "{answer} after {took} ms");
    }
}

/// One after the other, they outlasted the request.
#[test]
fn partitions_are_fenced_and_closed_side_by_side() {
    let contract = Contract { partitions: 500, ..Contract::default() };
    let mut cluster =
        Cluster::new(3, move |n| Config { default_contract: Some(contract.clone()), ..config(n) });
    cluster.pass(4_000);
    cluster.does("SET taken:1 v");
    cluster.delays = vec![5; 3];
    for (line, expected) in [
        ("KEYSPACE CREATE taken", "1 keys of keyspace default"),
        ("KEYSPACE CREATE many PARTITIONS 500", "+OK"),
        ("KEYSPACE DROP many", "+OK"),
    ] {
        let (answer, took) = cluster.timed(0, line);
        assert!(answer.contains(expected) && took < 2_000, "{line}: {answer} after {took} ms");
    }
}

#[test]
fn small_replicas_of_a_lost_node_are_made_anew_side_by_side() {
    let mut cluster = cluster(&[""; 4], |it| it);
    cluster.does("KEYSPACE CREATE many PARTITIONS 200");
    cluster.pass(4_000);
    cluster.crash(3);
    cluster.pass(5_000);
    cluster.does("NODE DECOMMISSION 4");
    cluster.pass(8_000);
    assert!(cluster.core(0).catalog().register().is_gone(NodeId(4)) && rests(cluster.core(0)));
}
