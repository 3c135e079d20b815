//! Many groups: what they cost when they are declared and when they are idle, and what is kept to count them.

use super::leaders::Cluster;
use super::liveness::id;
use super::*;
use crate::Event;
use crate::catalog::MAX_PARTITIONS;
use crate::level::QUIET_READS;
use stdx::Mutant;

fn plain(n: u64) -> Config {
    Config { misses: (0, 1), snapshot_bytes: 1 << 20, ..config(n) }
}

#[test]
fn declaring_a_keyspace_costs_nothing_in_those_there_are() {
    let mut cluster = Cluster::new(3, plain);
    cluster.pass(2_000);
    for i in 0..40 {
        cluster.run(0, &format!("KEYSPACE CREATE k{i}"));
    }
    cluster.pass(5_000);
    let last = |cluster: &Cluster| -> Vec<u64> {
        let groups = cluster.core(0).groups().filter(|(id, _)| *id > crate::DEFAULT_GROUP);
        groups.map(|(_, group)| group.raft.last_index()).collect()
    };
    let (before, began) = (last(&cluster), cluster.now());
    assert_eq!(before.len(), 40);
    cluster.run(0, "KEYSPACE CREATE another");
    assert!(cluster.now() - began < 100, "it took {} ms", cluster.now() - began);
    assert_eq!(last(&cluster)[..40], before, "no entry in groups that hold no other's keys");
    assert!((0..3).all(|n| cluster.core(n).catalog().iter().count() == 42));
}

/// Keys with the prefix of nobody are at home where they were selected, until somebody declares the prefix.
#[test]
fn a_selected_keyspace_that_holds_others_keys_is_fenced() {
    let mut trio = Trio::new();
    let create = |name: &str| format!("KEYSPACE CREATE {name}");
    assert_eq!(trio.run(0, 1, &[&create("shop"), &create("idle")]), "+OK +OK");
    // A read alone makes the catalog know; so does a transaction, and a watch.
    assert_eq!(trio.run(0, 1, &["SELECT shop", "SET user:1 x", "GET user:1"]), "+OK +OK $1 x");
    assert_eq!(trio.run(1, 1, &["GET user:1", "SELECT shop", "GET user:1"]), "$-1 +OK $1 x");
    let exec = ["SELECT idle", "MULTI", "SET cart:1 y", "EXEC", "MGET cart:1 a"];
    assert_eq!(trio.run(1, 2, &exec), "+OK +OK +QUEUED *1 +OK *2 $1 y $-1");
    for (name, holder) in [("user", "shop"), ("cart", "idle")] {
        let refused = trio.run(2, 1, &[&create(name)]);
        assert!(refused.contains(&format!("1 keys of keyspace {holder}")), "{refused}");
    }
    assert_eq!(trio.run(2, 1, &["SELECT shop", "WATCH late:1", "UNWATCH"]), "+OK +OK +OK");
    assert_eq!(trio.run(0, 2, &["SELECT shop", "DEL user:1"]), "+OK :1");
    assert_eq!(trio.run(2, 2, &[&create("user")]), "+OK");
    trio.turns(100); // The others hear of it.
    // Now they have a home of their own, from wherever they are asked for.
    assert_eq!(trio.run(0, 2, &["SET user:1 z", "DBSIZE"]), "+OK :0");
    assert_eq!(trio.run(1, 2, &["SELECT 0", "GET user:1"]), "+OK $1 z");
}

#[test]
fn there_is_a_limit_and_it_is_told() {
    let contract = Contract::standard(1);
    let mut catalog = crate::Catalog::founding(&[NodeId(1)], &contract);
    let create = |i: u64| crate::catalog::Change::CreatePure {
        name: format!("k{i}"),
        contract: contract.clone(),
    };
    for i in 1..MAX_PARTITIONS {
        assert!(matches!(catalog.change(create(i)), crate::catalog::Changed::Announced(_)));
    }
    assert_eq!(catalog.change(create(0)), crate::catalog::Changed::Full);
    catalog.check();
    let bytes = wire::encode(&catalog).len() as u64;
    assert!(bytes < 2 * catalog.bytes() && catalog.bytes() < 3 * bytes, "{bytes} bytes");
}

/// So many keyspaces `k0`, `k1` and so on, at rest.
fn declared(groups: u64, clauses: &str, config: impl Fn(u64) -> Config + 'static) -> Cluster {
    let mut cluster = Cluster::new(3, config);
    (0..groups).for_each(|i| cluster.run(0, format!("KEYSPACE CREATE k{i} {clauses}").trim_end()));
    cluster.pass(10_000);
    cluster
}

/// How many messages a command costs where each of so many groups gets one in 800 ms.
fn messages_each(cluster: &mut Cluster, groups: u64, command: &str) -> usize {
    for _ in 0..5 {
        cluster.messages = 0;
        for i in 0..groups {
            cluster.ask(0, &format!("{command} k{i}:a"));
            cluster.pass(800 / groups);
        }
    }
    cluster.messages / usize::try_from(groups).unwrap()
}

#[test]
fn on_crowded_nodes_a_write_costs_two_rounds_and_a_lost_leader_is_still_missed() {
    let few = messages_each(&mut declared(4, "", plain), 4, "INCR");
    assert!(few > 30, "{few} messages a write: heartbeats go on where there is room for them");
    let mut cluster = declared(200, "", plain);
    let many = messages_each(&mut cluster, 200, "INCR");
    assert!(many <= 8, "{many} messages a write");
    cluster.crash(2);
    cluster.pass(2_000);
    assert_eq!(cluster.leaders().len(), 202, "a group is led by nobody");
    cluster.heard[1].clear();
    (0..200).for_each(|i| cluster.run(1, &format!("GET k{i}:a")));
    assert_eq!(cluster.heard[1], "$1\r\n5\r\n".repeat(200));
}

fn always_crowded(n: u64) -> Config {
    Config { crowd: 0, ..plain(n) }
}

/// A follower of an older level would be woken, and stand when nothing follows.
#[test]
fn on_crowded_nodes_a_read_costs_one_round_once_all_can_rest_through_it() {
    let lease = "READS lease DRIFT=500ppm";
    for (clauses, level, expected) in
        [("", QUIET_READS, 2..=3), (lease, QUIET_READS, 4..=4), ("", QUIET_READS - 1, 30..=60)]
    {
        let mut cluster = declared(20, clauses, move |n| Config { level, ..always_crowded(n) });
        let each = messages_each(&mut cluster, 20, "GET");
        assert!(expected.contains(&each), "{each} messages a read: {clauses} at level {level}");
    }
}

/// A cluster whose `k0` is quiet, and its leader.
fn read_in_rest(clauses: &str) -> (Cluster, usize) {
    read_in_rest_with(clauses, Planted::NONE)
}

fn read_in_rest_with(clauses: &str, planted: Planted) -> (Cluster, usize) {
    let mut cluster = declared(1, clauses, move |n| Config { planted, ..always_crowded(n) });
    let (group, leader) = cluster.leaders().pop_last().expect("groups are led");
    cluster.run(leader, "SET k0:a old");
    cluster.pass(1_000);
    cluster.run(leader, "GET k0:a");
    assert!((0..3).all(|n| cluster.core(n).groups[&group].raft.is_quiet()), "a read wakes it");
    (cluster, leader)
}

/// How many milliseconds a read of `k0` takes.
fn read_time(cluster: &mut Cluster, n: usize) -> u64 {
    let began = cluster.now();
    cluster.run(n, "GET k0:a");
    cluster.now() - began
}

#[test]
fn reads_keep_up_the_lease_of_a_quiet_group() {
    let (mut cluster, leader) = read_in_rest("READS lease DRIFT=500ppm");
    cluster.slow = Some(((id(leader), id((leader + 1) % 3)), 20));
    cluster.cut = vec![(id((leader + 2) % 3), id(leader))];
    for _ in 0..50 {
        assert!(read_time(&mut cluster, leader) < 20, "it has waited for a round");
        cluster.pass(20);
    }
}

#[test]
fn a_quiet_leader_finds_the_follower_that_is_quicker_by_now() {
    let (mut cluster, leader) = read_in_rest("");
    for slow in [1, 2, 1].map(|it| (leader + it) % 3) {
        cluster.slow = Some(((id(leader), id(slow)), 20));
        let late = (0..30).filter(|_| read_time(&mut cluster, leader) >= 20).count();
        assert!(late <= 8, "{late} reads have waited for the slow one");
        cluster.pass(100);
    }
}

/// Whether a follower gives up its quiet leader after a read that had to be sent twice.
fn stands_after_a_late_answer(planted: Planted) -> bool {
    let (mut cluster, leader) = read_in_rest_with("", planted);
    let follower = (leader + 1) % 3;
    cluster.told.clear();
    cluster.cut = vec![(id(follower), id(leader))];
    cluster.ask(follower, "GET k0:a");
    cluster.pass(5);
    cluster.cut.clear();
    cluster.pass(2_000);
    assert_eq!(cluster.last, b"$3\r\nold\r\n");
    let is_lost = |it: &Output| matches!(it, Output::Event(Event::Leader { leader: None, .. }));
    cluster.told.iter().any(|(_, it)| is_lost(it))
}

#[test]
fn a_late_answer_to_a_read_costs_no_follower_its_leader() {
    assert!(!stands_after_a_late_answer(Planted::NONE));
    assert!(stands_after_a_late_answer(Planted::one(Mutant::DoubtInSilence)));
}

#[test]
fn a_read_whose_round_is_lost_waits_for_a_heartbeat_s_time() {
    for (planted, is_soon) in
        [(Planted::NONE, true), (Planted::one(Mutant::RestThroughLostRound), false)]
    {
        let (mut cluster, leader) = read_in_rest_with("", planted);
        cluster.heard[leader].clear();
        cluster.cut = [1, 2].map(|it| (id(leader), id((leader + it) % 3))).into();
        cluster.ask(leader, "GET k0:a");
        cluster.pass(5);
        cluster.cut.clear();
        cluster.pass(55);
        assert_eq!(cluster.heard[leader] == "$3\r\nold\r\n", is_soon);
    }
}

#[test]
fn a_quiet_leader_that_was_replaced_answers_no_read() {
    for clauses in ["", "READS lease DRIFT=500ppm"] {
        let (mut cluster, leader) = read_in_rest(clauses);
        let others = [1, 2].map(|it| (leader + it) % 3);
        cluster.sides = vec![[id(leader)].into(), others.map(id).into()];
        cluster.run(others[0], "SET k0:a new");
        assert_eq!(cluster.last, b"+OK\r\n");
        cluster.run(leader, "GET k0:a");
        assert!(cluster.last.starts_with(b"-"), "{}", cluster.heard[leader]);
    }
}

#[test]
fn a_keyspace_is_declared_at_any_node_without_waiting_for_a_heartbeat() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["KEYSPACE CREATE first"]);
    let took = [0, 1, 2].map(|n| {
        trio.turns(100);
        let before = trio.now;
        assert_eq!(trio.run(n, 1, &[&format!("KEYSPACE CREATE k{n}")]), "+OK");
        (trio.now - before) / 1_000_000
    });
    // A message takes a millisecond: one to the catalog's leader, and one back.
    let quickest = took.iter().min().unwrap();
    assert!(took.iter().all(|took| *took <= quickest + 2), "{took:?} ms");
}

/// Each write is moved a dozen times on each node in one of these. A variant that is large and rare belongs in a box.
#[test]
fn what_each_write_is_moved_in_stays_small() {
    let sizes = [size_of::<raft::Entry>(), size_of::<raft::Message>(), size_of::<Packet>()];
    assert!(sizes[0] <= 40 && sizes[1] <= 72 && sizes[2] <= 200, "{sizes:?} bytes");
}

#[test]
fn two_thousand_groups_rest_as_cheaply_as_ten_and_share_their_syncs() {
    let roomy = |n| Config { snapshot_bytes: 128 << 20, misses: (0, 1), ..config(n) };
    let mut cluster = Cluster::new(3, roomy);
    cluster.pass(3_000);
    // Each declaration looks at all keyspaces: most groups are partitions of one.
    let [few, many] = [(0..10, 1), (10..300, 1_700)].map(|(more, partitions)| {
        more.for_each(|group| cluster.run(0, &format!("KEYSPACE CREATE k{group}")));
        cluster.run(0, &format!("KEYSPACE CREATE of{partitions} PARTITIONS {partitions}"));
        cluster.pass(30_000);
        (cluster.packets, cluster.syncs) = (0, 0);
        cluster.pass(10_000);
        (cluster.packets, cluster.syncs)
    });
    assert_eq!(cluster.leaders().len(), 2_003);
    assert!(many.0 <= few.0 + few.0 / 10 && many.1 == 0, "packets and syncs: {few:?}, {many:?}");
    cluster.heard[0].clear();
    (100..300).for_each(|it| cluster.join_crowd(0, it..it + 1, &format!("SET k{it}:a 1")));
    cluster.pass(100);
    assert_eq!(cluster.heard[0].matches("+OK").count(), 200);
    assert!(cluster.syncs <= 12, "{} syncs for 600 entries", cluster.syncs);
}

#[test]
fn a_declaration_that_is_refused_fences_no_further_keyspace() {
    let mut trio = Trio::new();
    trio.does(&["KEYSPACE CREATE shop", "SET taken:1 v", "SELECT shop", "SET user:1 x"]);
    let shop = trio.nodes[0].0.core().catalog().get("shop").unwrap().partitions[0].group;
    let mut logged = |line: &str| {
        let last = |trio: &Trio| trio.nodes[0].0.core().groups[&shop].raft.last_index();
        let before = last(&trio);
        let said = trio.run(0, 1, &[line]);
        trio.turns(500);
        (said.starts_with('+'), last(&trio) > before)
    };
    assert_eq!(logged("KEYSPACE CREATE taken"), (false, false));
    assert_eq!(logged("KEYSPACE CREATE free"), (true, true));
}

#[test]
fn who_was_refused_is_not_told_that_anothers_declaration_is_theirs() {
    let mut trio = Trio::after(&["SET cart:1 x"]);
    let (leader, behind) = (trio.leader(crate::CATALOG_GROUP), trio.follower(crate::CATALOG_GROUP));
    let commands = vec!["KEYSPACE CREATE cart".split(' ').collect()];
    trio.ask(behind, Request::Commands { conn: ConnId(1), commands });
    while trio.nodes[behind].0.core().gateway.waiting.is_empty() {
        trio.turn();
    }
    trio.cut = Some(NodeId(behind as u64 + 1));
    trio.turns(1_000);
    let lines = ["DEL cart:1", "KEYSPACE CREATE cart READS lease DRIFT=500ppm"];
    assert_eq!(trio.run(leader, 2, &lines), ":1 +OK");
    trio.cut = None;
    let said = trio.run(behind, 1, &[]);
    assert!(said.starts_with("-UNKNOWN outcome: keyspace cart was changed"), "{said}");
}
