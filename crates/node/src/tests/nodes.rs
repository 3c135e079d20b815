//! Nodes that join a cluster that runs.

use super::placement::cluster;
use super::*;
use crate::catalog::Standing;
use crate::{
    CATALOG_GROUP, Cluster, DEFAULT_GROUP, Invitation, LEVEL, Letter, Newcomer, OpenError,
};
use stdx::Mutant;
use wire::resp::{Incoming, Reply, ReplyParser};

/// The configuration of a node that has joined, or is about to.
pub(super) fn joiner(number: u64, invitation: Option<Invitation>) -> Config {
    let (node, members) = (NodeId(0), Vec::new());
    Config { node, members, address: address(number), invitation, ..config(1) }
}

pub(super) fn newcomer(number: u64, disk: u64) -> Newcomer {
    let (cluster, zone) = (String::from("test"), String::new());
    Newcomer { cluster, disk, address: address(number), zone, level: LEVEL, replaces: None }
}

impl Trio {
    /// What node `n` answers to one that wants to join.
    pub(super) fn ask_to_join(
        &mut self,
        n: usize,
        newcomer: Newcomer,
    ) -> Result<Invitation, String> {
        let letter = wire::encode(&Letter::Newcomer(newcomer));
        let command = [&b"NODE"[..], b"JOIN", &letter].into_iter().collect();
        self.run_all(n, ConnId(1), vec![command]);
        let mut parser = ReplyParser::new();
        parser.feed(&self.raw);
        match parser.next() {
            Ok(Some(Incoming::Reply(Reply::Bulk(bytes)))) => match wire::decode_all(&bytes) {
                Ok(Letter::Invitation(invitation)) => Ok(invitation),
                other => panic!("an invitation was expected, not {other:?}"),
            },
            Ok(Some(Incoming::Reply(Reply::Error(text)))) => Err(text.to_string()),
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn start_new(&mut self, config: Config) {
        let now = Now { mono: Instant(self.now), wall: WallClock(1_000_000), ..Now::default() };
        let log = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
        let opened = crate::open(SimDisk::default(), log, config, now, Prng::new(self.now));
        let opened = opened.unwrap();
        let n = self.nodes.len();
        assert_eq!(opened.host.core().identity().node.0, n as u64 + 1, "its place in this test");
        self.nodes.push((opened.host, opened.log));
        self.engines.push(engine());
        for conn in 1..=2 {
            self.ask(n, Request::Open { conn: ConnId(conn), address: "10.0.0.1:9".into() });
        }
    }

    /// One more node, which asks node `n`.
    pub(super) fn join(&mut self, n: usize) {
        let number = self.nodes.len() as u64 + 1;
        let invitation = self.ask_to_join(n, newcomer(number, 1_000 + number)).unwrap();
        self.start_new(joiner(number, Some(invitation)));
    }

    /// Who votes in the catalog's group and who learns, by the node that leads it.
    pub(super) fn electorate(&self) -> (Vec<u64>, Vec<u64>) {
        let groups = self.nodes.iter().map(|(host, _)| &host.core().groups[&CATALOG_GROUP]);
        let leader = groups.filter(|group| group.raft.is_leading()).max_by_key(|g| g.raft.term());
        let members = leader.expect("somebody leads").raft.configuration();
        let ids = |set: &stdx::NodeSet| set.iter().map(|id| id.0).collect();
        (ids(&members.voters), ids(&members.learners))
    }

    pub(super) fn registered(&self, n: usize) -> usize {
        let register = self.nodes[n].0.core().catalog().register();
        register
            .iter()
            .filter(|(_, it)| it.disk.is_some() && it.standing == Standing::Member)
            .count()
    }
}

#[test]
fn a_node_joins_and_holds_what_is_moved_to_it() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1", "KEYSPACE CREATE account"]), "+OK +OK");
    trio.turns(1_000);
    trio.join(1);
    trio.turns(2_000);
    assert_eq!(trio.electorate(), (vec![1, 2, 3], vec![4]));
    // It serves like any other, and everybody knows it.
    assert_eq!(trio.run(3, 1, &["INCR a", "GET a", "SET account:1 x"]), ":2 $1 2 +OK");
    for n in 0..4 {
        assert_eq!(trio.registered(n), 4, "as node {} knows", n + 1);
        let listed = trio.run(n, 1, &["NODE LIST"]);
        assert!(listed.contains("$1 4") || listed.contains(":4 $5 state $2 up"), "{listed}");
    }
    assert_eq!(trio.run(2, 1, &["KEYSPACE MOVE default TO 4"]), "+OK");
    trio.moved();
    assert_eq!(trio.holders(DEFAULT_GROUP), [(4, 7)]);
    assert_eq!(trio.run(0, 1, &["INCR a"]), ":3");
    // It starts again by its own log, without being told anything.
    trio.start_again(3, joiner(4, None));
    assert_eq!(trio.run(1, 1, &["INCR a"]), ":4");
    assert_eq!(trio.run(3, 1, &["GET a", "KEYSPACE LIST"]), "$1 4 *2 $7 account $7 default");
    assert_eq!(trio.stops, []);
}

/// Who replaces nodes by a script takes out the next one as soon as `/readyz` allows.
#[test]
fn a_newcomer_is_ready_only_when_it_can_be_given_replicas() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    trio.join(1);
    let is_ready = (0..2_000).any(|_| {
        trio.turn();
        trio.nodes[3].0.core().is_ready(Now { mono: Instant(trio.now), ..Now::default() })
    });
    assert_eq!((is_ready, trio.registered(3)), (true, 4));
}

/// A node is away while two join, until one of them leads the catalog. It would refuse to hear that one, of whom only
/// the leader could tell it. Whom it follows then.
fn comes_back_to_a_newcomer(trio: &mut Trio, away: usize) -> Option<NodeId> {
    trio.turns(1_000);
    let known = trio.nodes.len();
    trio.cut = Some(NodeId(away as u64 + 1));
    for _ in 0..2 {
        trio.join(1);
        trio.turns(3_000);
    }
    let leads = |trio: &Trio, n: &usize| {
        *n != away && trio.nodes[*n].0.core().groups[&CATALOG_GROUP].raft.is_leading()
    };
    for time in 0.. {
        let leader = (0..known + 2).find(|n| leads(trio, n));
        if leader.is_some_and(|n| n >= known) {
            break;
        }
        assert!(time < 100, "no newcomer ever leads");
        if let Some(n) = leader {
            let id = n as u64 + 1;
            trio.start_again(n, if n < 3 { config(id) } else { joiner(id, None) });
        }
        trio.turns(1_000);
    }
    trio.cut = None;
    trio.turns(if trio.by_address { 15_000 } else { 5_000 });
    assert_eq!(trio.registered(away), known + 2);
    trio.nodes[away].0.core().groups[&CATALOG_GROUP].leader_node()
}

#[test]
fn who_was_away_hears_of_newcomers_from_those_it_knows() {
    let follows = comes_back_to_a_newcomer(&mut Trio::new(), 0);
    assert!(follows.is_some_and(|leader| leader.0 > 3), "node 1 follows {follows:?}");
    // One without a vote, too.
    let mut trio = Trio::new();
    trio.turns(1_000);
    trio.join(1);
    let follows = comes_back_to_a_newcomer(&mut trio, 3);
    assert!(follows.is_some_and(|leader| leader.0 > 4), "node 4 follows {follows:?}");
}

#[test]
fn of_five_nodes_all_vote_in_the_catalog_and_of_six_five() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    for (count, voters, learners) in [
        (4, vec![1, 2, 3], vec![4]),
        (5, vec![1, 2, 3, 4, 5], vec![]),
        (6, vec![1, 2, 3, 4, 5], vec![6]),
    ] {
        trio.join(count - 2);
        trio.turns(6_000);
        assert_eq!(trio.electorate(), (voters, learners), "of {count}");
    }
    // Two of five may fail.
    assert_eq!(trio.run(5, 1, &["KEYSPACE CREATE account"]), "+OK");
}

#[test]
fn who_asks_again_is_the_same_node_until_its_disk_is_another() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    let ask = |trio: &mut Trio, n, disk| trio.ask_to_join(n, newcomer(4, disk)).map(|it| it.node.0);
    assert_eq!(ask(&mut trio, 0, 77), Ok(4));
    assert_eq!(ask(&mut trio, 1, 77), Ok(4));
    // It crashed before it had written anything: nobody will ever be node 4.
    assert_eq!(ask(&mut trio, 2, 78), Ok(5));
    trio.turns(100);
    let numbers = |trio: &Trio| -> Vec<u64> {
        trio.nodes[0].0.core().catalog().register().iter().map(|(node, _)| node.0).collect()
    };
    assert_eq!(numbers(&trio), [1, 2, 3, 5]);
    // Where a node is reached, no other can be.
    let refused = ask(&mut trio, 0, 79);
    assert_eq!(refused, Ok(6), "that node has not started either");
    let taken = trio.ask_to_join(0, newcomer(2, 80)).unwrap_err();
    assert!(taken.contains("node 2 is reached at 127.0.0.1:7102"), "{taken}");
}

#[test]
fn an_heir_that_asks_again_is_the_same_node_though_the_lost_one_is_gone() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    trio.ask_to_join(0, newcomer(4, 77)).unwrap();
    for _ in 0..2 {
        trio.turns(100);
        let heir = Newcomer { replaces: Some(NodeId(4)), ..newcomer(5, 78) };
        assert_eq!(trio.ask_to_join(0, heir).map(|it| it.node), Ok(NodeId(5)));
        assert!(trio.nodes[0].0.core().catalog().register().is_gone(NodeId(4)));
    }
}

#[test]
fn who_does_not_belong_is_told_why() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    let other = Newcomer { cluster: "blue".into(), ..newcomer(4, 9) };
    let refused = trio.ask_to_join(0, other).unwrap_err();
    assert!(
        refused.contains("this is cluster `test`, the new node is configured for `blue`"),
        "{refused}"
    );
    let old = Newcomer { level: 0, ..newcomer(4, 9) };
    let refused = trio.ask_to_join(0, old).unwrap_err();
    let levels = format!("the cluster is at feature level {LEVEL}, the new node speaks 0");
    assert!(refused.contains(&levels), "{refused}");
    let (mut far, zone) = (newcomer(4, 9), "z".repeat(1 << 20));
    far.address.client = zone.clone();
    assert!(trio.ask_to_join(0, far).unwrap_err().contains("has 1048576 bytes"));
    let refused = trio.ask_to_join(0, Newcomer { zone, ..newcomer(4, 9) }).unwrap_err();
    assert!(refused.contains("is no zone's name"), "{refused}");
    let said = trio.run(0, 1, &["NODE JOIN please", "NODE LEAP"]);
    assert!(
        said.contains("start one by `atoll node join`") && said.contains("ERR usage: NODE LIST"),
        "{said}"
    );
    let log = LogConfig::default();
    let error = crate::open(SimDisk::default(), log, joiner(4, None), Now::default(), Prng::new(1));
    assert!(matches!(error, Err(OpenError::Uninvited)));
    let (log, mut founder) = (LogConfig { segment_bytes: 256 << 10, ..log }, Trio::new());
    founder.turns(100);
    let error = crate::open(founder.disk(0), log, joiner(4, None), Now::default(), Prng::new(1));
    assert!(error.unwrap_err().to_string().contains("this is a founder's folder"));
}

/// Two clusters of one name, whose fourth nodes have changed places: same number, same address, another disk.
#[test]
fn a_node_of_another_cluster_is_not_heard() {
    let strangers_heard = |planted| {
        let [mut ours, mut theirs] = [41, 42].map(|disk| {
            let mut trio = Trio::with(256 << 10, |n| Config { planted, ..config(n) });
            trio.turns(1_000);
            let invitation = trio.ask_to_join(0, newcomer(4, disk)).unwrap();
            let config = Config { planted, ..joiner(4, Some(invitation)) };
            trio.start_new(config);
            trio
        });
        core::mem::swap(&mut ours.nodes[3], &mut theirs.nodes[3]);
        ours.turns(3_000);
        (0..3).filter(|n| ours.nodes[*n].0.core().peers.contains_key(&NodeId(4))).count()
    };
    assert_eq!(strangers_heard(Planted::NONE), 0);
    assert!(strangers_heard(Planted::one(Mutant::HearAnyDisk)) > 0, "the test does not see it");
}

/// An invitation is all that a first start needs; it is not needed twice.
#[test]
fn a_crash_right_after_the_first_start_is_no_harm() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    trio.join(0);
    trio.start_again(3, joiner(4, None));
    trio.turns(2_000);
    assert_eq!(trio.registered(0), 4);
    let Cluster { founding, nodes } = &trio.nodes[3].0.core().cluster;
    assert_eq!((founding.nodes.len(), nodes.len()), (3, 4));
}

impl Trio {
    /// Its entries take several steps then, and it is not saved for a quarter of a minute.
    pub(super) fn swell_the_catalog(&mut self) {
        for name in ["a", "b", "c"] {
            let text =
                format!("#!lua name={name}\nredis.register_function('{name}', function() end)");
            let text = format!("{text} -- {}", "x".repeat(270_000));
            let load = ["FUNCTION", "LOAD", &text].into_iter().collect();
            assert_eq!(self.run_all(0, ConnId(1), vec![load]), format!("$1 {name}"));
        }
    }
}

/// Five nodes start at once. Two have joined after so much was logged that the leader is some steps without them: how
/// often it changes the members, until all five vote.
fn changes_after_a_start(planted: Planted) -> usize {
    let founder = |n| Config { planted, chunk_bytes: 1 << 20, ..config(n) };
    let mut trio = Trio::with(256 << 10, founder);
    trio.turns(2_000);
    trio.swell_the_catalog();
    (0..2).for_each(|_| trio.join(0));
    trio.turns(5_000);
    let changes = |trio: &Trio| {
        let entries = trio.nodes[0].0.core().groups[&CATALOG_GROUP].raft.entries();
        entries.filter(|entry| matches!(entry.kind, raft::Kind::Config(_))).count()
    };
    let before = changes(&trio);
    for (n, number) in (0..5).zip(1..) {
        let config = if n < 3 { founder(number) } else { joiner(number, None) };
        trio.start_again(n, Config { planted, ..config });
        trio.turns(7); // They draw the same timeouts.
    }
    trio.turns(5_000);
    assert_eq!(trio.electorate(), (vec![1, 2, 3, 4, 5], vec![]));
    changes(&trio) - before
}

#[test]
fn a_leader_of_the_catalog_goes_by_no_register_that_is_past() {
    assert_eq!(changes_after_a_start(Planted::NONE), 0);
    // Whom it has thrown out comes back, as a learner first.
    assert!(changes_after_a_start(Planted::one(Mutant::StewardTooSoon)) > 0);
}

#[test]
fn a_dry_run_of_many_partitions_shows_its_beginning() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE many PARTITIONS 400"]), "+OK");
    let invitation = trio.ask_to_join(0, newcomer(4, 1_004)).unwrap();
    trio.start_new(joiner(4, Some(invitation)));
    trio.turns(500);
    let said = trio.run(0, 1, &["NODE REBALANCE DRYRUN"]);
    assert!(said.starts_with("*164 ") && said.ends_with("+and more"), "{said:.80}");
}

#[test]
fn the_catalog_rests_without_one_that_was_invited_and_wakes_when_it_comes() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    let invitation = trio.ask_to_join(0, newcomer(4, 1_004)).unwrap();
    trio.turns(5_000);
    assert!(trio.nodes.iter().all(|(host, _)| host.core().groups[&CATALOG_GROUP].raft.is_quiet()));
    trio.start_new(joiner(4, Some(invitation)));
    assert_eq!(trio.run(3, 1, &["KEYSPACE CREATE k", "SET k:a 1"]), "+OK +OK");
}

/// The node that invites may not have applied that yet. What is older than a base is released.
#[test]
fn a_newcomer_that_knows_only_the_founders_writes_them_with_its_base() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    let cluster = trio.nodes[0].0.core().cluster.clone();
    assert_eq!(cluster.nodes.version(), 0);
    let invitation = trio.ask_to_join(0, newcomer(4, 1_004)).unwrap();
    trio.start_new(joiner(4, Some(Invitation { cluster, ..invitation })));
    let mut out = protocol::Effects::new(trio.nodes[3].0.durable());
    trio.nodes[3].0.core().clone().write_base(&mut out);
    assert!(out.drain().records.any(|it| matches!(it, crate::message::Record::Cluster(_))));
}

#[test]
fn founders_do_not_come_or_go_by_the_configuration() {
    let (trio, mut config) = (Trio::after(&[]), config(1));
    config.members.truncate(1);
    let log = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
    let refused = crate::open(trio.disk(0), log, config, Now::default(), Prng::new(1)).err();
    assert!(refused.unwrap().to_string().contains("founded by nodes 1, 2, 3"));
}

#[test]
fn a_node_that_hears_nobody_at_its_new_address_tells_it() {
    let mut cluster = cluster(&["a", "b", "c"], |it| it);
    cluster.cut = vec![(NodeId(1), NodeId(3)), (NodeId(2), NodeId(3))];
    // A mistake, and back.
    for at in [9, 3] {
        let mut moved = (cluster.configure)(3);
        moved.members[2].address = address(at);
        cluster.crash(2);
        cluster.configure = Box::new(move |_| moved.clone());
        cluster.start(2);
        cluster.pass(15_000);
        assert_eq!(cluster.core(0).neighbours().nodes[&NodeId(3)], address(at).peer);
    }
}

#[test]
fn another_members_address_is_taken_only_where_a_majority_is_left_to_correct_it() {
    for (zones, told) in [(&["a", "b", "c"][..], 3), (&["a", "b", "c", "d", "e"], 2)] {
        let mut cluster = cluster(zones, |it| it);
        let mut moved = (cluster.configure)(3);
        moved.members[2].address = address(2);
        cluster.crash(2);
        cluster.configure = Box::new(move |_| moved.clone());
        cluster.start(2);
        cluster.pass(5_000);
        assert_eq!(cluster.core(0).neighbours().nodes[&NodeId(3)], address(told).peer);
    }
}

#[test]
fn a_founder_that_missed_the_first_join_tells_newcomers_where_it_is() {
    // Gossip would find a detour.
    let mut trio =
        Trio::with(256 << 10, |n| Config { detector: crate::Detector::Phi, ..config(n) });
    trio.by_address = true;
    trio.loses = |it| matches!(it, crate::Content::Relayed { .. });
    assert!(comes_back_to_a_newcomer(&mut trio, 0).is_some());
}

#[test]
fn a_newcomer_corrects_the_address_that_it_asked_with() {
    let mut trio = Trio { by_address: true, ..Trio::new() };
    trio.turns(1_000);
    let invitation = trio.ask_to_join(0, newcomer(9, 1_004)).unwrap();
    trio.start_new(joiner(9, Some(invitation)));
    trio.turns(15_000);
    assert_eq!(trio.registered(0), 3, "nothing is placed where nobody gets to");
    trio.start_again(3, joiner(4, None));
    trio.turns(15_000);
    assert_eq!(trio.registered(3), 4);
}

#[test]
fn who_was_away_while_all_it_knew_have_left_is_called_back() {
    let mut trio = Trio { by_address: true, ..Trio::four(Planted::NONE) };
    trio.cut = Some(NodeId(4));
    for _ in 5..=9 {
        trio.join(0);
        trio.turns(2_000);
    }
    for founder in 1..=3 {
        assert_eq!(trio.run(4, 1, &[&format!("NODE DECOMMISSION {founder}")]), "+OK");
        trio.settled();
    }
    (0..3).for_each(|n| trio.ask(n, Request::Dismissed)); // As their links would tell them.
    trio.turns(2_000);
    trio.cut = None;
    assert!((0..3_000).any(|_| {
        trio.turn();
        trio.nodes[3]
            .0
            .core()
            .vouching
            .is_on_probation(Now { mono: Instant(trio.now), ..Now::default() })
    }));
    trio.turns(1_000);
    assert_eq!(trio.run(3, 1, &["INCR a"]), ":2");
}

#[test]
fn the_register_of_another_cluster_is_not_believed() {
    let mut ours = Trio::four(Planted::NONE);
    let mut theirs = Trio::new();
    for number in 4..20 {
        theirs.ask_to_join(0, newcomer(number, number)).unwrap();
    }
    let (before, stranger) = (ours.nodes[3].0.core().cluster.clone(), theirs.nodes[0].0.core());
    assert!(stranger.cluster.nodes.version() > before.nodes.version());
    let packet = stranger.packet(crate::Content::Nodes(stranger.cluster.nodes.clone()));
    ours.nodes[3].0.receive(NodeId(9), packet);
    ours.turns(10);
    assert_eq!(ours.nodes[3].0.core().cluster, before);
}
