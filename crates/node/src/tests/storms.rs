//! Very many groups: when all wake at once on slow machines, are dropped, or lose a node.

use super::leaders::{Cluster, planted};
use super::placement::{cluster, rests};
use super::*;
use alloc::collections::BTreeSet;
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
    assert_eq!(storms(Planted::NONE, [100_000; 3]), Ok(()));
    assert!(storms(Planted::one(Mutant::ServeAllDeadlines), [100_000; 3]).is_err());
}

#[test]
fn fast_nodes_do_not_flood_slow_ones() {
    for costs in [[1_000, 1_000, 240_000], [2_000, 120_000, 120_000]] {
        assert_eq!(storms(Planted::NONE, costs), Ok(()), "{costs:?}");
        assert!(storms(Planted::one(Mutant::Flood), costs).is_err(), "{costs:?}");
    }
}

/// Three nodes whose many groups rest.
fn at_rest(bug: Planted, partitions: u64) -> Cluster {
    let mut cluster = Cluster::new(3, planted(bug));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE other PARTITIONS 4");
    cluster.does(&format!("KEYSPACE CREATE many PARTITIONS {partitions}"));
    cluster.pass(5_000);
    cluster
}

impl Cluster {
    /// How many groups no node leads.
    fn unled(&self) -> usize {
        let running = (0..self.nodes.len()).filter(|n| self.nodes[*n].is_some());
        let groups = running.flat_map(|n| self.core(n).groups());
        let led: BTreeSet<_> = groups.filter(|it| it.1.raft.is_leading()).map(|it| it.0).collect();
        self.core(0).groups().filter(|it| !led.contains(&it.0)).count()
    }

    /// The same, added up over so many `seconds`.
    fn outage(&mut self, seconds: u64) -> usize {
        let second = |_| {
            self.pass(1_000);
            self.unled()
        };
        (0..seconds).map(second).sum()
    }
}

/// On the real binary no node served for as long as anybody watched.
#[test]
fn two_nodes_do_not_flood_the_one_that_is_their_only_way() {
    let outage = |bug, cost| {
        let mut cluster = at_rest(bug, 1_000);
        cluster.costs = vec![1_000, 1_000, cost];
        cluster.cut = vec![(NodeId(1), NodeId(2)), (NodeId(2), NodeId(1))];
        cluster.pass(20_000);
        cluster.outage(10)
    };
    assert_eq!(outage(Planted::NONE, 240_000), 0);
    for bug in [Mutant::FloodDetour, Mutant::GossipInLine, Mutant::QueueRepeats] {
        assert!(outage(Planted::one(bug), 240_000) > 500, "{bug:?}");
    }
    // Behind a slower node some groups wait for a leader anyway.
    let slower = [Planted::NONE, Planted::one(Mutant::IgnoreLag)].map(|bug| outage(bug, 300_000));
    assert!(slower[0] < 3_000 && slower[1] > 6_000, "{slower:?}");
}

#[test]
fn a_majority_that_needs_a_swamped_node_elects_its_leaders() {
    let outage = |bug| {
        let mut cluster = at_rest(bug, 1_000);
        cluster.costs = vec![1_000, 1_000, 500_000];
        cluster.crash(1);
        cluster.pass(20_000);
        cluster.outage(10)
    };
    let bugs = [Mutant::CountOnTheDead, Mutant::QueueRepeats];
    assert_eq!(outage(Planted::NONE), 0);
    bugs.into_iter().for_each(|bug| assert!(outage(Planted::one(bug)) > 500, "{bug:?}"));
}

/// It falls among the elections that it has begun, and the swamp outlasts it.
#[test]
fn nobody_waits_for_a_candidate_that_has_fallen() {
    let waiting = |bug| {
        let mut cluster = at_rest(bug, 1_000);
        cluster.costs = vec![200_000, 1_000, 200_000];
        cluster.ask(1, "KEYSPACE CREATE more PARTITIONS 1000");
        let backers = |cluster: &Cluster| {
            let backs = |it: &crate::group::Group| it.info.keyspace.node_of(it.raft.backed()?);
            cluster.core(0).groups().filter(|it| backs(it.1) == Some(NodeId(2))).count()
        };
        while backers(&cluster) < 100 {
            assert!(cluster.now() < 20_000, "elections are too quick");
            cluster.pass(1);
        }
        cluster.crash(1);
        cluster.pass(8_000);
        backers(&cluster)
    };
    let waiting = [Planted::NONE, Planted::one(Mutant::BackTheDead)].map(waiting);
    assert!(waiting[0] < 50 && waiting[1] > 100, "{waiting:?}");
}

/// On the real binary, with a round trip of 200 ms, the last of a hundred groups took 14 to 27 s.
#[test]
fn far_voters_do_not_split_their_votes() {
    let unled = |bug| {
        let mut cluster = at_rest(bug, 300);
        cluster.far = Some(100);
        cluster.pass(3_000);
        cluster.crash(2);
        cluster.pass(1_500);
        cluster.unled()
    };
    let unled = [Planted::NONE, Planted::one(Mutant::NeverCede)].map(unled);
    assert!(unled[0] == 0 && unled[1] > 10, "{unled:?}");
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
    let left = bugs.map(|bug| left_with_a_slow_leader(bug, 120_000, (600, 20)));
    assert!(left[0] == 0 && left[1] > 30, "{left:?}");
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
        while !cluster.core(0).swamp.holds(NodeId(3)) {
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

#[test]
fn repetitions_do_not_pile_up_in_a_backlog() {
    let costs = [1_000, 1_000, 240_000]; // Without the bug: `fast_nodes_do_not_flood_slow_ones`.
    assert_eq!(storms(Planted::one(Mutant::QueueRepeats), costs), Err("it does not end".into()));
}

/// Else a new life would take a place in a backlog ahead of the promises of the last.
#[test]
fn no_two_lives_share_a_topic() {
    let packet =
        |life, content| Packet { cluster: 1, disk: 2, life, vouched: Default::default(), content };
    let (from, to) = (NodeId(1), NodeId(2));
    let beat = |life, round| {
        let message = raft::Message::Heartbeat { term: 1, commit: 0, round };
        packet(life, crate::Content::Raft { group: 1, from, to, message })
    };
    let around = |life, inner: &Packet| {
        packet(life, crate::Content::Relayed { from, to, wrapped: wire::encode(inner).into() })
    };
    let topics = |round| {
        let (old, new) = (beat(1, round), beat(2, round));
        let all = [around(1, &old), around(1, &new), around(2, &old), old, new];
        all.map(|it| crate::swamp::topic(&it).unwrap())
    };
    assert_eq!(topics(1), topics(2));
    assert_eq!(BTreeSet::from(topics(1)).len(), 5);
}

/// Else `Quiet` would overtake a heartbeat, and the follower expect more from a leader that says no more.
#[test]
fn a_leaders_last_word_is_heard_last() {
    let said = [
        raft::Message::Heartbeat { term: 1, commit: 0, round: 1 },
        raft::Message::Quiet { term: 1, index: 0 },
        raft::Message::Commit { term: 1, commit: 0 },
        raft::Message::ReadIndexReply { term: 1, ticket: 1, index: 0 },
    ];
    let [beat, quiet, commit, index] = said.map(|message| {
        let content = crate::Content::Raft { group: 1, from: NodeId(1), to: NodeId(2), message };
        let packet = Packet { cluster: 1, disk: 2, life: 3, vouched: Default::default(), content };
        crate::swamp::topic(&packet).unwrap()
    });
    assert_eq!(beat, quiet);
    // The same holds of these, and each must arrive.
    assert_eq!([commit, index], [protocol::Topic { refrain: None, ..quiet }; 2]);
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
