//! Links that stay cut while both their ends live.

use super::leaders::Cluster;
use super::liveness::{cluster, id};
use super::*;
use crate::{Content, DEFAULT_GROUP, Detector};
use stdx::Mutant;

impl Cluster {
    /// Who reaches whom through whom.
    fn detours(&self) -> Vec<(usize, u64, u64)> {
        let running = (0..self.nodes.len()).filter(|n| self.nodes[*n].is_some());
        let peers = running.flat_map(|n| {
            self.core(n).status(self.time()).peers.into_iter().map(move |it| (n, it))
        });
        peers.filter_map(|(n, peer)| Some((n, peer.node.0, peer.via?.0))).collect()
    }

    /// Whether each node that runs has a write answered, and has applied as much as the others soon after.
    fn serves_all(&mut self) -> bool {
        let running: Vec<usize> =
            (0..self.nodes.len()).filter(|n| self.nodes[*n].is_some()).collect();
        let mut writes = |n: &usize| {
            self.run(*n, "SET a 1");
            self.last == b"+OK\r\n"
        };
        let are_answered = running.iter().all(&mut writes);
        self.pass(1_000);
        let replicas = running.iter().filter_map(|n| self.core(*n).group(DEFAULT_GROUP));
        let applied: Vec<u64> = replicas.map(|group| group.machine.applied()).collect();
        are_answered && applied.iter().all(|it| *it == applied[0])
    }
}

/// Every way to cut links among three nodes such that one of them keeps both of its own.
fn bridges() -> impl Iterator<Item = Vec<(NodeId, NodeId)>> {
    let ways = |(a, b)| [vec![(a, b)], vec![(b, a)], vec![(a, b), (b, a)]];
    [(0, 1), (0, 2), (1, 2)].map(|(a, b)| (id(a), id(b))).into_iter().flat_map(ways)
}

fn is_bridged(cut: Vec<(NodeId, NodeId)>, planted: Planted) -> bool {
    let mut cluster = cluster(3, Detector::Swim, planted);
    cluster.cut = cut;
    cluster.pass(1_500);
    cluster.serves_all()
}

#[test]
fn every_node_serves_while_a_link_stays_cut() {
    bridges().for_each(|cut| assert!(is_bridged(cut.clone(), Planted::NONE), "{cut:?}"));
    assert!(!bridges().all(|cut| is_bridged(cut, Planted::one(Mutant::NoDetour))));
}

/// How many milliseconds a write takes whose majority is the leader and a slow disk behind a detour.
fn acknowledged_across(planted: Planted) -> u64 {
    let mut cluster = cluster(3, Detector::Swim, planted);
    let leader = cluster.leaders()[&DEFAULT_GROUP];
    let (apart, between) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.cut = vec![(id(leader), id(apart)), (id(apart), id(leader))];
    cluster.pass(3_000);
    // The ends may have changed their roles.
    let leader = cluster.leaders()[&DEFAULT_GROUP];
    assert_ne!(leader, between);
    cluster.delays = vec![50; 3];
    (cluster.delays[leader], cluster.delays[between]) = (0, 150);
    let began = cluster.now();
    cluster.run(leader, "SET a 1");
    cluster.now() - began
}

#[test]
fn a_promise_waits_for_the_disk_whichever_way_it_takes() {
    let took = acknowledged_across(Planted::NONE);
    assert!((50..150).contains(&took), "{took} ms");
    assert!(acknowledged_across(Planted::one(Mutant::DetourBeforeSync)) < 50);
}

/// The detours that are left a second after the link was mended.
fn left_over(planted: Planted) -> usize {
    let mut cluster = cluster(3, Detector::Swim, planted);
    cluster.cut = vec![(id(0), id(1))];
    cluster.pass(1_500);
    assert_eq!(cluster.detours(), [(0, 2, 3), (1, 1, 3)]);
    cluster.cut.clear();
    cluster.pass(1_000);
    cluster.detours().len()
}

#[test]
fn a_detour_ends_when_the_link_is_mended() {
    assert_eq!(left_over(Planted::NONE), 0);
    assert_eq!(left_over(Planted::one(Mutant::KeepDetour)), 2);
}

#[test]
fn another_passes_packets_on_when_the_first_has_crashed() {
    let mut cluster = cluster(5, Detector::Swim, Planted::NONE);
    let leader = cluster.leaders()[&DEFAULT_GROUP];
    let apart = (leader + 1) % 5;
    cluster.cut = vec![(id(leader), id(apart)), (id(apart), id(leader))];
    cluster.pass(3_000);
    let first = cluster.core(leader).via(id(apart)).expect("a way was found");
    cluster.crash(first.0 as usize - 1);
    cluster.pass(1_500);
    assert!(cluster.detours().iter().all(|(.., via)| *via != first.0), "{:?}", cluster.detours());
    assert_eq!(cluster.detours().len(), 2);
    assert!(cluster.serves_all());
}

#[test]
fn no_way_is_kept_to_a_node_that_has_crashed() {
    let mut cluster = cluster(3, Detector::Swim, Planted::NONE);
    cluster.cut = vec![(id(0), id(1))];
    cluster.pass(1_500);
    cluster.crash(1);
    cluster.pass(5_000);
    assert_eq!(cluster.detours(), []);
}

/// Whether any way is taken around a link on which all waits ever longer, and something arrives all the time.
fn goes_around_a_full_link(planted: Planted) -> bool {
    let mut cluster = cluster(3, Detector::Swim, planted);
    let leader = cluster.leaders()[&DEFAULT_GROUP];
    let link = (id(leader), id((leader + 1) % 3));
    // It fills: a quarter of what is said gets through.
    (0..400).any(|step| {
        cluster.slow = Some((link, (step * 30).min(2_000)));
        cluster.ask(leader, "SET a 1");
        cluster.pass(10);
        !cluster.detours().is_empty()
    })
}

#[test]
fn what_fills_one_link_is_kept_from_the_others() {
    assert!(!goes_around_a_full_link(Planted::NONE));
    assert!(goes_around_a_full_link(Planted::one(Mutant::DetourWhenFull)));
}

/// Each asks the other in its turn, which among many nodes may be seconds apart.
#[test]
fn the_other_end_answers_the_way_that_it_is_asked() {
    let mut cluster = cluster(7, Detector::Swim, Planted::NONE);
    cluster.cut = vec![(id(0), id(1)), (id(1), id(0))];
    let is_found = |_| {
        cluster.pass(1);
        !cluster.detours().is_empty()
    };
    assert!((0..5_000).any(is_found));
    cluster.pass(3);
    assert_eq!(cluster.detours().len(), 2);
}

#[test]
fn either_end_may_be_started_again_while_the_link_stays_cut() {
    for end in 0..2 {
        let mut cluster = cluster(3, Detector::Swim, Planted::NONE);
        cluster.cut = vec![(id(0), id(1)), (id(1), id(0))];
        cluster.pass(1_500);
        cluster.crash(end);
        cluster.pass(5_000);
        cluster.start(end);
        cluster.pass(3_000);
        assert!(cluster.serves_all(), "node {}", end + 1);
    }
}

/// What a listener hears of messages that are published in each millisecond across a slow detour, and then the link.
fn published_across(planted: Planted) -> Vec<u64> {
    let mut cluster = cluster(3, Detector::Swim, planted);
    cluster.run(1, "SUBSCRIBE news");
    (cluster.cut, cluster.slow) = (vec![(id(0), id(1))], Some(((id(2), id(1)), 20)));
    cluster.pass(2_000);
    for number in 0..1_000 {
        cluster.cut.retain(|_| number < 100);
        cluster.ask(0, &format!("PUBLISH news n{number}"));
        cluster.pass(1);
    }
    cluster.pass(100);
    cluster.heard[1].lines().filter_map(|line| line.strip_prefix('n')?.parse().ok()).collect()
}

#[test]
fn what_is_published_goes_around_and_keeps_its_order() {
    let heard = published_across(Planted::NONE);
    assert!(heard.is_sorted() && heard.len() > 970, "{heard:?}");
    assert_eq!((heard[0], heard[99], heard.last()), (0, 99, Some(&999)));
    assert!(!published_across(Planted::one(Mutant::PublishOutOfOrder)).is_sorted());
}

#[test]
fn a_copy_of_a_disk_is_told_so_around_a_cut() {
    let mut cluster = cluster(3, Detector::Swim, Planted::NONE);
    cluster.crash(2);
    let copy = cluster.nodes[1].as_ref().expect("it runs").1.disk().copy();
    (0..20).for_each(|_| cluster.run(0, "SET a 2"));
    cluster.crash(1);
    (cluster.cut, cluster.down[1]) = (vec![(id(0), id(1)), (id(1), id(0))], Some(copy));
    cluster.start(1);
    cluster.start(2);
    cluster.pass(15_000);
    assert!(
        cluster
            .told
            .iter()
            .any(|it| matches!(it, (1, Output::Stop(why)) if why.contains("node 1 has heard")))
    );
}

#[test]
fn groups_rest_across_a_detour() {
    let mut cluster = cluster(3, Detector::Swim, Planted::NONE);
    let leader = cluster.leaders()[&DEFAULT_GROUP];
    cluster.cut = vec![(id(leader), id((leader + 1) % 3))];
    cluster.pass(6_000);
    for _ in 0..2_000 {
        cluster.pass(10);
        assert!((0..3).all(|n| cluster.core(n).groups().all(|(_, group)| group.raft.is_quiet())));
    }
}

#[test]
fn older_nodes_are_not_asked_to_pass_packets_on() {
    let level = |n| if n == 3 { crate::level::DETOURS - 1 } else { crate::LEVEL };
    let mut cluster = Cluster::new(3, move |n| Config { level: level(n), ..config(n) });
    cluster.pass(5_000);
    cluster.cut = vec![(id(0), id(1))];
    cluster.pass(3_000);
    assert_eq!(cluster.detours(), []);
}

/// What node 2 hands node 1 as a packet of `from` for `to`: how many such leave node 1, and whether it has stopped.
fn handed(from: u64, to: u64, wrap: impl Fn(&Trio) -> Vec<u8>) -> (usize, bool) {
    handed_with(Planted::NONE, (from, to), wrap)
}

fn handed_with(
    planted: Planted,
    (from, to): (u64, u64),
    wrap: impl Fn(&Trio) -> Vec<u8>,
) -> (usize, bool) {
    let mut trio = Trio::with(256 << 10, |n| Config { planted, ..config(n) });
    trio.turns(1_000);
    let content =
        Content::Relayed { from: NodeId(from), to: NodeId(to), wrapped: wrap(&trio).into() };
    let packet = trio.nodes[1].0.core().packet(content);
    trio.mail.push_back((NodeId(2), NodeId(1), packet));
    trio.turn();
    let passed =
        trio.mail.iter().filter(|it| matches!(it.2.content, Content::Relayed { .. })).count();
    trio.turns(10);
    (passed, trio.stops.iter().any(|(n, _)| *n == 0))
}

#[test]
fn a_packet_is_passed_on_once_and_admitted_as_its_sender_is() {
    // It stops node 1 if it is believed.
    let order = |trio: &Trio, n: usize| {
        let disk = trio.nodes[0].0.core().identity().disk;
        trio.nodes[n].0.core().packet(Content::Dismissed { disk })
    };
    let of = |n| move |trio: &Trio| wire::encode(&order(trio, n));
    assert_eq!(handed(3, 1, of(2)), (0, true));
    assert_eq!(handed(2, 3, of(1)), (1, false));
    assert_eq!(handed(1, 1, of(0)), (0, false), "in its own name");
    assert_eq!(handed(3, 2, of(2)), (0, false), "it was passed on before");
    assert_eq!(handed(2, 2, of(1)), (0, false), "back");
    assert_eq!(handed(2, 9, of(1)), (0, false), "to nobody");
    assert_eq!(handed(3, 1, |_| vec![1, 2, 3]), (0, false), "no packet");
    let other_disk = |trio: &Trio| wire::encode(&Packet { disk: 7, ..order(trio, 2) });
    assert_eq!(handed(3, 1, other_disk), (0, false));
    assert_eq!(handed_with(Planted::one(Mutant::TrustRelayed), (3, 1), other_disk), (0, true));
    let twice = |trio: &Trio| {
        let content =
            Content::Relayed { from: NodeId(3), to: NodeId(1), wrapped: of(2)(trio).into() };
        wire::encode(&trio.nodes[2].0.core().packet(content))
    };
    assert_eq!(handed(3, 1, twice), (0, false), "wrapped twice");
}

#[test]
fn a_link_that_fails_for_a_moment_deposes_no_quiet_leader() {
    let mut cluster = placement::cluster(&[""; 3], |it| it);
    cluster.does("KEYSPACE CREATE many PARTITIONS 30");
    cluster.does("KEYSPACE CREATE witnessed PARTITIONS 30 REPLICATION raft N=3 WITNESS");
    cluster.pass(20_000);
    let terms = |node: &Node| node.groups().map(|(_, it)| it.raft.term()).sum::<u64>();
    let before = terms(cluster.core(2));
    for millis in [400, 700] {
        assert!(cluster.core(2).groups().all(|(_, it)| it.raft.is_quiet()));
        cluster.cut = vec![(NodeId(1), NodeId(2)), (NodeId(2), NodeId(1))];
        cluster.pass(millis);
        cluster.cut.clear();
        cluster.pass(15_000);
        assert_eq!(terms(cluster.core(2)), before, "cut for {millis} ms");
    }
}

/// The link between the leader and a client's node is cut for 1.5 s and works for one: in how many of ten such times a
/// write waits.
fn flapping(nodes: usize, both_ways: bool, planted: Planted) -> (Cluster, usize, usize) {
    let mut cluster = cluster(nodes as _, Detector::Swim, planted);
    cluster.does("KEYSPACE LEADER default TO 1");
    let mut waits = 0;
    for _ in 0..10 {
        cluster.cut = [(id(0), id(1)), (id(1), id(0))][..1 + usize::from(both_ways)].to_vec();
        let began = cluster.now();
        cluster.run(1, "SET a 1");
        waits += usize::from(cluster.now() - began > 50);
        cluster.pass((began + 1_500).saturating_sub(cluster.now()));
        cluster.cut.clear();
        cluster.pass(1_000);
    }
    let via = cluster.core(1).via(id(0)).map_or(0, |it| it.0 as usize - 1);
    (cluster, waits, via)
}

#[test]
fn a_link_that_flaps_is_left_alone_until_it_has_been_steady() {
    for (nodes, both_ways) in [(3, true), (3, false), (5, true), (5, false)] {
        let (mut cluster, waits, _) = flapping(nodes, both_ways, Planted::NONE);
        assert!(waits <= 4, "{waits} of {nodes} nodes, both ways: {both_ways}");
        cluster.pass(41_000);
        assert_eq!(cluster.detours(), []);
    }
    assert_eq!(flapping(3, true, Planted::one(Mutant::TrustFlapping)).1, 10);
}

#[test]
fn a_way_that_is_only_held_is_left_when_it_fails() {
    let (mut cluster, _, via) = flapping(3, true, Planted::NONE);
    assert_eq!(via, 2);
    cluster.crash(via);
    cluster.pass(280);
    assert_eq!(cluster.detours(), []);
    assert!(cluster.serves_all());
}

#[test]
fn a_node_in_between_that_pauses_now_and_then_does_not_prolong_a_hold() {
    let (mut cluster, _, via) = flapping(3, true, Planted::NONE);
    for _ in 0..8 {
        cluster.stands = Some(via);
        cluster.pass(400);
        cluster.stands = None;
        cluster.pass(9_000);
    }
    assert_eq!(cluster.detours(), []);
}

/// Longer than a helper waits before its `Nack`, and than a period. The swarm found it, with a helper that was busy.
#[test]
fn a_way_is_found_though_it_is_long() {
    let finds = |planted| {
        let mut cluster = cluster(3, Detector::Swim, planted);
        cluster.far = Some(100);
        cluster.pass(5_000);
        cluster.cut = vec![(id(1), id(0)), (id(0), id(1))];
        cluster.pass(3_000);
        cluster.detours() == [(0, 2, 3), (1, 1, 3)] && cluster.serves_all()
    };
    let bugs = [Mutant::ForgetLateWay, Mutant::DropLateAnswer].map(Planted::one);
    assert_eq!([Planted::NONE, bugs[0], bugs[1]].map(finds), [true, false, false]);
}

#[test]
fn a_long_way_takes_the_place_of_one_that_is_dead() {
    let mut cluster = cluster(4, Detector::Swim, Planted::NONE);
    cluster.slow = Some(((id(2), id(0)), 260));
    cluster.cut = vec![(id(1), id(0))];
    cluster.pass(6_000);
    assert!(cluster.detours().contains(&(0, 2, 4)), "{:?}", cluster.detours());
    cluster.crash(3);
    cluster.pass(15_000);
    assert_eq!(cluster.detours(), [(0, 2, 3), (1, 1, 3)]);
}
