//! Who answers: found out by all, at a price that does not grow with their number.

use super::leaders::Cluster;
use super::nodes::{joiner, newcomer};
use super::*;
use crate::{Content, Detector};
use stdx::Mutant;

pub(super) fn cluster(nodes: u64, detector: Detector, planted: Planted) -> Cluster {
    at_level(crate::LEVEL, nodes, detector, planted)
}

fn at_level(level: u16, nodes: u64, detector: Detector, planted: Planted) -> Cluster {
    let member = |n: u64| Member { node: NodeId(n), address: address(n) };
    let members: Vec<Member> = (1..=nodes).map(member).collect();
    let members = move || members.clone();
    let mut cluster = Cluster::new(nodes, move |n| Config {
        members: members(),
        detector,
        planted,
        level,
        misses: (0, 1),
        ..config(n)
    });
    cluster.run(0, "SET a 1");
    cluster.pass(5_000);
    cluster
}

/// Whom each other node takes for dead, if they agree.
fn dead(cluster: &Cluster, but: usize, nodes: u64) -> Option<Vec<u64>> {
    let seen = |n: usize| -> Vec<u64> {
        let (core, now) = (cluster.core(n), cluster.time());
        (1..=nodes).filter(|of| *of != n as u64 + 1 && !core.answers(now, NodeId(*of))).collect()
    };
    let size = usize::try_from(nodes).expect("few");
    let mut all = (0..size).filter(|n| *n != but).map(seen);
    let first = all.next().expect("several");
    all.all(|other| other == first).then_some(first)
}

#[test]
fn who_crashes_is_missed_by_all_and_welcome_again() {
    for detector in [Detector::Swim, Detector::Phi, Detector::Heartbeat] {
        let mut cluster = cluster(5, detector, Planted::NONE);
        assert_eq!(dead(&cluster, 4, 5), Some(vec![]), "{detector:?}");
        cluster.crash(4);
        cluster.pass(5_000);
        assert_eq!(dead(&cluster, 4, 5), Some(vec![5]), "{detector:?}");
        cluster.start(4);
        cluster.pass(3_000);
        assert_eq!(dead(&cluster, 4, 5), Some(vec![]), "{detector:?}");
    }
}

/// The fifth node has been alone for long enough to give so many others up.
fn with_one_cut_off(dead: usize) -> Cluster {
    let mut cluster = cluster(5, Detector::Swim, Planted::NONE);
    cluster.sides = vec![(1..=4).map(NodeId).collect(), [NodeId(5)].into()];
    let is_time = |it: &Cluster| (0..4).filter(|n| it.core(4).is_dead(id(*n))).count() >= dead;
    assert!((0..60_000).any(|_| {
        cluster.pass(1);
        is_time(&cluster)
    }));
    cluster
}

#[test]
fn after_a_partition_all_are_soon_right_and_nobody_believes_old_deaths_for_long() {
    let mut cluster = with_one_cut_off(4);
    cluster.sides.clear();
    let (mut wrong, mut slandered) = (0, 0);
    for _ in 0..15_000 {
        cluster.pass(1);
        let misses = |n: usize, most| {
            (1..=most).any(|of| !cluster.core(n).answers(cluster.time(), NodeId(of)))
        };
        wrong += u64::from((0..5).any(|n| misses(n, 5)));
        slandered += u64::from((0..4).any(|n| misses(n, 4)));
    }
    assert!(
        wrong < 1_700 && slandered < 30,
        "{wrong} ms, and {slandered} among those who were together"
    );
}

#[test]
fn who_was_cut_off_takes_no_word_that_others_are_lost() {
    for dead in [1, 4] {
        let mut cluster = with_one_cut_off(dead);
        let late = (0..4).map(id).find(|it| cluster.core(4).is_dead(*it)).unwrap();
        let other = late.0 % 4 + 1;
        // One link is slow to come back, and so are the ways around it.
        cluster.sides = vec![(0..5).map(id).filter(|it| *it != late).collect(), [late].into()];
        cluster.run(4, "SET a 2");
        let replace = format!("NODE REPLACE {late} BY {other}");
        for line in [&replace, &format!("KEYSPACE DROP default WITHOUT {late}")] {
            let said = cluster.says_at(4, line);
            assert!(said.starts_with("-TRYAGAIN this node was cut off"), "{line}: {said}");
        }
        cluster.pass(10_000);
        assert!(!cluster.says_at(4, &replace).starts_with("-TRYAGAIN"));
    }
}

#[test]
fn time_in_which_a_node_was_cut_off_counts_against_nobody() {
    let mut cluster = with_one_cut_off(4);
    cluster.pass(60_000);
    let (mut core, now) = (cluster.core(4).clone(), cluster.time());
    assert!((0..4).all(|n| core.silence(now, id(n)) < Duration::from_secs(4)));
}

#[test]
fn a_founder_that_seems_struck_out_ends_only_if_it_hears_no_majority() {
    let mut cluster = with_one_cut_off(1);
    let mut stops = |n: usize, verdict| {
        cluster.nodes[n].as_mut().unwrap().0.request(verdict).unwrap();
        cluster.pass(10);
        cluster.told.iter().any(|(_, it)| matches!(it, Output::Stop(_)))
    };
    assert!(!stops(4, Request::Unwanted), "any lone node of the cluster's name says that");
    assert!(!stops(0, Request::Former));
    assert!(stops(4, Request::Former));
}

#[test]
fn a_death_that_is_never_confirmed_is_seen_by_this_test() {
    let mut cluster = cluster(5, Detector::Swim, Planted::one(Mutant::NeverConfirm));
    cluster.crash(4);
    cluster.pass(10_000);
    assert_eq!(dead(&cluster, 4, 5), Some(vec![]));
}

pub(super) fn id(n: usize) -> NodeId {
    NodeId(n as u64 + 1)
}

/// What the client of a follower hears whose quiet leader hears no follower, but is heard, and answers other nodes.
/// Without detours, which would give it its ears back.
fn beside_a_deaf_leader(planted: Planted) -> String {
    let mut cluster = at_level(crate::level::DETOURS - 1, 5, Detector::Swim, planted);
    cluster.run(0, "KEYSPACE CREATE few REPLICATION raft N=3");
    cluster.pass(10_000);
    let (group, leader) = cluster.leaders().pop_last().expect("groups are led");
    let follows = |n: &usize| *n != leader && cluster.core(*n).group(group).is_some();
    let followers: Vec<usize> = (0..5).filter(follows).collect();
    assert!(cluster.core(leader).groups[&group].raft.is_quiet());
    cluster.cut = followers.iter().map(|n| (id(*n), id(leader))).collect();
    cluster.run(followers[0], "SET few:a 1");
    String::from_utf8_lossy(&cluster.last).into_owned()
}

#[test]
fn a_quiet_leader_that_hears_no_follower_is_replaced() {
    assert_eq!(beside_a_deaf_leader(Planted::NONE), "+OK\r\n");
    assert!(beside_a_deaf_leader(Planted::one(Mutant::TrustDeafLeader)).starts_with("-UNKNOWN"));
}

/// Whether some node takes writes again under a cut that lasts, and goes on doing so under one leader.
fn serves_despite(level: u16, cut: &[(NodeId, NodeId)]) -> bool {
    let mut cluster = at_level(level, 3, Detector::Swim, Planted::NONE);
    cluster.cut = cut.to_vec();
    let mut write_for = |seconds: usize| {
        cluster.heard.fill(String::new());
        for _ in 0..seconds {
            (0..3).for_each(|n| cluster.ask(n, "SET a 1"));
            cluster.pass(1_000);
        }
        let served = cluster.heard.iter().any(|heard| heard.matches("+OK").count() >= seconds);
        (served, cluster.leaders().remove(&crate::DEFAULT_GROUP))
    };
    let (_, leader) = write_for(8);
    write_for(8) == (true, leader)
}

/// The swarm leaves one link cut at most when it asks for progress. Here links stay cut, in one direction or both:
/// in every way that leaves two of three nodes their link.
#[test]
fn a_majority_is_served_whichever_other_links_stay_cut() {
    let links =
        [(0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)].map(|(from, to)| (id(from), id(to)));
    let cuts = (0..64).filter(|cut| [3, 12, 48].iter().any(|pair| cut & pair == 0));
    for cut in cuts {
        let cut: Vec<_> =
            (0..6).filter(|link| cut >> link & 1 == 1).map(|link| links[link]).collect();
        for level in [crate::level::DETOURS - 1, crate::LEVEL] {
            assert!(serves_despite(level, &cut), "{cut:?} at level {level}");
        }
    }
    assert!(!serves_despite(crate::LEVEL, &links));
}

#[test]
fn groups_rest_without_a_node_that_was_heard_after_it_was_given_up() {
    let mut cluster = cluster(5, Detector::Swim, Planted::NONE);
    cluster.cut = (0..4).map(|n| (id(n), id(4))).collect();
    cluster.pass(15_000);
    assert_eq!(dead(&cluster, 4, 5), Some(vec![5]));
    cluster.crash(4);
    cluster.run(0, "SET a 2");
    cluster.pass(5_000);
    assert!((0..4).all(|n| cluster.core(n).groups().all(|(_, group)| group.raft.is_quiet())));
}

/// Packets that a node of an idle cluster sends in an interval of gossip: all, and those that say who answers.
fn load(nodes: usize, detector: Detector) -> (f64, f64) {
    const INTERVALS: usize = 60;
    let mut trio = Trio::with(256 << 10, move |n| Config { detector, ..config(n) });
    trio.turns(500);
    for number in 4..=nodes as u64 {
        let invitation = trio.ask_to_join(0, newcomer(number, 1_000 + number)).unwrap();
        trio.start_new(Config { detector, ..joiner(number, Some(invitation)) });
    }
    trio.turns(8_000);
    let (mut all, mut gossip) = (0, 0);
    for _ in 0..INTERVALS * 200 {
        trio.turn();
        let sent = || trio.mail.iter().filter(|(from, to, _)| from != to);
        all += sent().count();
        gossip += sent().filter(|it| matches!(it.2.content, Content::Gossip(_))).count();
    }
    let of = (nodes * INTERVALS) as f64;
    (all as f64 / of, gossip as f64 / of)
}

#[test]
#[expect(clippy::print_stdout, reason = "the figures are the result")]
fn a_node_says_no_more_in_a_large_cluster() {
    for nodes in [5, 10, 40] {
        let (all, gossip) = load(nodes, Detector::Swim);
        println!("{nodes} nodes: {all:.2} packets a node and interval, {gossip:.2} of them gossip");
        assert!((1.9..2.4).contains(&gossip), "{nodes} nodes: {gossip}");
        // The rest says that leaders live, mostly the catalog's, which has a follower on every node.
        assert!(all < 12.0, "{nodes} nodes: {all}");
    }
    let (_, listening) = load(10, Detector::Phi);
    assert!(listening > 8.0, "each tells all others: {listening}");
}

/// They lead something here, so it is their ears that miss them, not gossip, which has said its word before.
#[test]
fn a_quiet_leader_misses_followers_that_were_given_up_while_they_were_heard() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["KEYSPACE CREATE k PARTITIONS 6"]);
    trio.turns(10_000);
    trio.loses = |it| matches!(it, Content::Gossip(_));
    trio.turns(20_000);
    let led = |trio: &Trio| {
        trio.nodes[0].0.core().groups().filter(|(_, it)| it.raft.is_leading()).count()
    };
    assert!((1..3).all(|n| trio.nodes[0].0.core().is_dead(id(n))) && led(&trio) > 0);
    trio.cut = Some(id(0));
    trio.turns(5_000);
    assert_eq!(led(&trio), 0);
}
