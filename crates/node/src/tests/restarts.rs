//! One node after the other is stopped and started, and clients hardly notice.

use super::leaders::{Cluster, planted};
use super::*;
use crate::DEFAULT_GROUP;

impl Cluster {
    /// As by SIGTERM.
    fn stop(&mut self, n: usize) {
        self.nodes[n].as_mut().unwrap().0.request(Request::Resign).unwrap();
        self.pass(20);
        self.crash(n);
    }

    fn start_until_ready(&mut self, n: usize) {
        self.start(n);
        assert!((0..60_000).any(|_| {
            self.pass(1);
            self.core(n).is_ready(self.time())
        }));
    }
}

#[test]
fn a_node_is_ready_once_it_has_what_it_missed() {
    for keyspace in ["before", "meanwhile"] {
        let slow = |n| Config {
            snapshot_bytes: 32 << 10,
            transfer_rate: 100_000,
            ..planted(Planted::NONE)(n)
        };
        let mut cluster = Cluster::new(3, slow);
        cluster.pass(3_000);
        cluster.run(0, "KEYSPACE CREATE before");
        cluster.pass(1_000);
        cluster.stop(2);
        cluster.pass(3_000);
        cluster.run(0, "KEYSPACE CREATE meanwhile");
        (0..300).for_each(|it| cluster.run(0, &format!("SET {keyspace}:{it} {it:01000}")));
        cluster.start_until_ready(2);
        let replicas = cluster.core(2).status(cluster.time()).replicas;
        assert_eq!(replicas.iter().map(|it| it.keys).sum::<u64>(), 300, "{keyspace}");
    }
}

#[test]
fn so_is_one_that_takes_itself_for_a_learner_and_votes_by_now() {
    [false, true].into_iter().for_each(has_missed_its_promotion);
}

fn has_missed_its_promotion(moves_again: bool) {
    let member = |n| Member { node: NodeId(n), address: address(n) };
    let mut cluster = Cluster::new(4, move |n| Config {
        members: (1..=4).map(member).collect(),
        snapshot_bytes: 32 << 10,
        transfer_rate: 100_000,
        ..planted(Planted::NONE)(n)
    });
    cluster.pass(3_000);
    cluster.says("KEYSPACE MOVE default TO 1,2,3");
    let fill = |it: &mut Cluster, keys: core::ops::Range<u32>| {
        keys.for_each(|key| it.run(0, &format!("SET k{key} {key:01000}")));
    };
    fill(&mut cluster, 0..300);
    let steward = cluster.leaders()[&crate::CATALOG_GROUP];
    let leader = usize::from(steward == 0);
    cluster.does(&format!("KEYSPACE LEADER default TO {}", leader + 1));
    cluster.does("KEYSPACE MOVE default TO 1,2,4");
    cluster.does("ACL SETUSER somebody"); // So that node 4 saves a catalog in which it moves.
    while !cluster.core(leader).groups[&DEFAULT_GROUP].raft.configuration().is_joint() {
        cluster.pass(1);
    }
    cluster.crash(3);
    fill(&mut cluster, 300..600);
    if moves_again {
        cluster.does("KEYSPACE MOVE default TO 1,2,3,4");
    } else {
        cluster.slow = Some(((NodeId(steward as u64 + 1), NodeId(4)), 100));
    }
    cluster.start_until_ready(3);
    assert_eq!(cluster.core(3).groups[&DEFAULT_GROUP].status(cluster.time(), false).keys, 600);
}

#[test]
fn the_last_to_be_stopped_hands_over_to_those_who_have_just_started() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.run(0, "KEYSPACE LEADER default TO 1");
    for n in [1, 2] {
        cluster.stop(n);
        cluster.start_until_ready(n);
    }
    cluster.stop(0);
    assert!(cluster.leaders().contains_key(&DEFAULT_GROUP));
}

#[test]
fn a_node_without_a_replica_does_not_wait_for_a_leader_that_was_stopped() {
    let members: Vec<_> =
        (1..=5).map(|n| Member { node: NodeId(n), address: address(n) }).collect();
    let mut cluster =
        Cluster::new(5, move |n| Config { members: members.clone(), ..planted(Planted::NONE)(n) });
    for _ in 0..6 {
        cluster.pass(4_000);
        let abroad = (0..5).find(|n| cluster.core(*n).group(DEFAULT_GROUP).is_none()).unwrap();
        cluster.run(abroad, "SET a 1");
        let leader = cluster.leaders()[&DEFAULT_GROUP];
        cluster.stop(leader);
        assert!(cluster.time_of(abroad, "SET a 2") < 50);
        cluster.start_until_ready(leader);
    }
}

impl Cluster {
    #[track_caller]
    fn stays_ready(&mut self, nodes: &[usize], millis: u64) {
        for _ in 0..millis {
            self.pass(1);
            assert!(nodes.iter().all(|n| self.core(*n).is_ready(self.time())));
        }
    }
}

#[test]
fn nodes_stay_ready_through_an_election_but_not_without_a_majority() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE new PARTITIONS 6");
    cluster.stays_ready(&[0, 1, 2], 2_000);
    cluster.crash(2);
    cluster.stays_ready(&[0, 1], 3_000);
    cluster.crash(1);
    cluster.pass(6_000);
    assert!(!cluster.core(0).is_ready(cluster.time()));
}

#[test]
fn a_move_from_a_dead_node_makes_no_other_unready() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE one REPLICATION raft N=1");
    cluster.says("KEYSPACE MOVE one TO 3");
    cluster.stays_ready(&[0, 1, 2], 4_000);
    cluster.crash(2);
    cluster.does("KEYSPACE MOVE one TO 1");
    cluster.stays_ready(&[0, 1], 4_000);
    cluster.crash(0);
    cluster.start_until_ready(0);
}

#[test]
fn while_time_stands_still_what_is_due_is_removed_and_no_write_undoes_a_rewind() {
    const DAY: u64 = 86_400_000;
    let mut cluster = Cluster::new(3, config);
    (0..200).for_each(|n| cluster.does(&format!("SET k{n} v EX 600")));
    let is_ahead = |it: &Cluster| {
        (0..3).any(|n| it.core(n).groups[&DEFAULT_GROUP].machine.time().millis() > DAY)
    };
    for ahead in [DAY, 0] {
        (0..3).for_each(|n| cluster.crash(n));
        cluster.ahead = ahead;
        (0..3).for_each(|n| cluster.start(n));
        assert!((0..5_000).any(|_| {
            cluster.pass(1);
            is_ahead(&cluster)
        }));
    }
    cluster.pass(10_000);
    assert!(is_ahead(&cluster));
    cluster.delays = vec![20; 3];
    cluster.ask(0, "KEYSPACE REWIND default");
    cluster.pass(12);
    cluster.ask(1, &format!("SET a {}", "v".repeat(100_000))); // So long that it waits for no other round.
    cluster.pass(1_000);
    assert!(!is_ahead(&cluster), "{}", cluster.heard[0]);
}

/// Else the next node is stopped, and writes wait for the witness.
#[test]
fn a_witness_is_ready_once_its_log_has_what_it_missed() {
    let (mut cluster, id) = (Cluster::new(3, planted(Planted::NONE)), DEFAULT_GROUP + 1);
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE k REPLICATION raft N=3 WITNESS");
    cluster.pass(1_000);
    let witness = (0..3).find(|n| cluster.core(*n).groups[&id].info.is_witness()).unwrap();
    let leader = cluster.leaders()[&id];
    let last = |it: &Cluster, n| it.core(n).groups[&id].raft.last_index();
    cluster.stop(witness);
    (0..200).for_each(|it| cluster.run(leader, &format!("SET k:{it} {it:03000}")));
    let link = |from| ((NodeId(from), NodeId(witness as u64 + 1)), narrow::Narrow::default());
    cluster.narrow.extend((1..=3).filter(|it| *it != witness as u64 + 1).map(link));
    cluster.start_until_ready(witness);
    assert_eq!(last(&cluster, witness), last(&cluster, leader));
    // Now it is told of no commit.
    cluster.stop(3 - witness - leader);
    cluster.run(leader, "SET k:a 1");
    cluster.stop(witness);
    cluster.start_until_ready(witness);
}

#[test]
fn a_node_that_starts_without_the_catalogs_majority_knows_its_keyspaces() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE own REPLICATION raft N=1");
    cluster.run(0, "KEYSPACE MOVE own TO 1");
    cluster.comes_to_rest();
    cluster.does("SET own:a 1");
    cluster.pass(2_000);
    (0..3).for_each(|n| cluster.crash(n));
    cluster.start(0);
    assert_eq!(cluster.says("GET own:a"), "$1 1");
}

#[test]
fn a_node_that_starts_calls_no_function_that_was_replaced_meanwhile() {
    let load = |version: u64| -> Args {
        let text = format!(
            "#!lua name=lib\nredis.register_function('f', function() return {version} end)"
        );
        ["FUNCTION", "LOAD", "REPLACE", &text].iter().collect()
    };
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.call(0, &load(1));
    let asked = [&["FCALL f 0"][..], &["MULTI", "FCALL f 0", "EXEC"], &["SET a 1", "FCALL f 1 a"]];
    for (version, lines) in (2..).zip(asked) {
        cluster.pass(3_000);
        cluster.stop(2);
        cluster.call(0, &load(version));
        cluster.pass(2_000); // Nothing is on its way any more.
        cluster.start(2);
        cluster.heard[2].clear();
        cluster.ask_all(2, lines);
        cluster.pass(3_000);
        assert!(cluster.heard[2].ends_with(&format!(":{version}\r\n")), "{}", cluster.heard[2]);
    }
    (0..3).for_each(|n| cluster.crash(n));
    cluster.start(0);
    assert!(cluster.says("FUNCTION LIST").contains("lib"), "alone, it goes by what it knows");
}

/// Each start would do them again.
#[test]
fn short_entries_that_cost_much_are_followed_by_a_snapshot() {
    let work = ["EVAL", "for i = 1, 1e6 do end return redis.call('incr', KEYS[1])", "1", "n"];
    for (has_to_load, command) in [(false, &work[..]), (true, &["SETBIT", "long", "1", "1"])] {
        let mut cluster = Cluster::new(3, move |n| {
            let config = planted(Planted::NONE)(n);
            Config {
                snapshot_bytes: 256 << 10,
                ..if has_to_load { on_disk(config) } else { config }
            }
        });
        cluster.pass(3_000);
        cluster.run(0, "SETBIT long 4000000 1");
        cluster.pass(3_000);
        let mark = |it: &Cluster| it.core(0).groups[&DEFAULT_GROUP].raft.mark().index;
        let before = mark(&cluster);
        for _ in 0..20 {
            cluster.call(0, &command.iter().collect());
            cluster.pass(100);
        }
        assert!(mark(&cluster) > before, "{command:?}");
    }
}

/// No entry follows its snapshot. Pipelines were taken command by command until the next.
#[test]
fn a_follower_that_starts_acts_on_the_catalog_of_its_snapshot() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE q CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2");
    cluster.pass(3_000);
    let follower = (cluster.leaders()[&crate::CATALOG_GROUP] + 1) % 3;
    cluster.crash(follower);
    cluster.start_until_ready(follower);
    assert!(cluster.core(follower).quorums.unlisted.is_empty());
}

#[test]
fn a_node_that_starts_lets_in_who_may_come_by_now() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    for (old, new) in [("a", "b"), ("b", "c")] {
        cluster.does(&format!("ACL SETUSER u on resetpass >{old} ~* +@all"));
        cluster.pass(1_000);
        cluster.stop(2);
        cluster.does(&format!("ACL SETUSER u resetpass >{new}"));
        cluster.pass(2_000); // Nothing is on its way any more.
        cluster.start(2);
        let (tried, said) = if old == "a" { (old, "-WRONGPASS") } else { (new, "+OK") };
        assert!(cluster.says_at(2, &format!("AUTH u {tried}")).starts_with(said), "{tried}");
    }
}

#[test]
fn who_comes_early_needs_the_password_that_was_set_meanwhile() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.stop(2);
    cluster.does("ACL SETUSER default resetpass >secret");
    cluster.start(2);
    assert!(cluster.says_at(2, "SET a 1").starts_with("-NOAUTH"));
}

/// The third node starts, and has missed that `default` was changed so.
fn missing(before: &str, meanwhile: &str) -> Cluster {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does("ACL SETUSER low on >pw ~* +@all");
    cluster.does(&format!("ACL SETUSER default {before}"));
    cluster.pass(1_000);
    cluster.stop(2);
    cluster.does(&format!("ACL SETUSER default {meanwhile}"));
    cluster.pass(100);
    cluster
}

#[test]
fn no_command_makes_an_early_admission_last() {
    let tricks =
        [&["ATOLL WITH DEADLINE 1", "NODE LIST"][..], &["RESET"], &["CLIENT PAUSE 100000"]];
    for lines in tricks {
        let mut cluster = missing("nopass", "resetpass >secret");
        cluster.start(2);
        cluster.ask_all(2, lines);
        cluster.pass(3_000);
        assert!(cluster.says_at(2, "GET a").starts_with("-NOAUTH"), "{lines:?}");
        assert_eq!(cluster.says_at(2, "AUTH secret"), "+OK");
        cluster.run(2, "ATOLL WITH DEADLINE 5000");
        assert_eq!(cluster.says_at(2, "SET a 1"), "+OK", "{lines:?}");
    }
}

#[test]
fn who_was_served_by_an_old_catalog_goes_when_news_come_late() {
    let mut cluster = missing("nopass", "resetpass >secret");
    (0..2).for_each(|n| cluster.crash(n));
    cluster.start(2);
    assert_eq!(cluster.says_at(2, "AUTH default anything"), "+OK");
    cluster.ask_all(2, &["MULTI", "AUTH low pw", "SET a 1", "EXEC"]);
    cluster.pass(8_000);
    assert!(cluster.heard[2].contains("+QUEUED\r\n-CLUSTERDOWN"), "{}", cluster.heard[2]);
    assert!(cluster.says_at(2, "SUBSCRIBE news").contains("subscribe"));
    cluster.start(0);
    cluster.pass(5_000);
    assert!(cluster.core(2).gateway.conns.is_empty());
}

#[test]
fn who_was_served_by_rights_that_are_gone_goes_as_well() {
    for (meanwhile, stays) in [("-@admin", false), ("nopass", true)] {
        let mut cluster = missing("nopass", meanwhile);
        (0..2).for_each(|n| cluster.crash(n));
        cluster.start(2);
        assert_eq!(cluster.says_at(2, "MONITOR"), "+OK");
        cluster.start(0);
        cluster.pass(5_000);
        assert_eq!(cluster.core(2).gateway.conns.len(), usize::from(stays));
    }
}

#[test]
fn who_comes_early_needs_no_password_that_was_removed_meanwhile() {
    let mut cluster = missing("resetpass >secret", "nopass");
    cluster.start(2);
    assert_eq!(cluster.says_at(2, "SET a 1"), "+OK");
}

#[test]
fn who_came_early_by_right_stays_when_a_password_is_set_later() {
    let mut cluster = missing("nopass", "nopass");
    cluster.start(2);
    cluster.pass(3_000);
    cluster.does("ACL SETUSER default resetpass >secret");
    cluster.pass(100);
    assert_eq!(cluster.says_at(2, "SET a 1"), "+OK");
}

/// The catalog has a majority in time, the keyspace later.
#[test]
fn a_command_that_has_waited_for_news_has_its_whole_time() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(3_000);
    cluster.does("KEYSPACE CREATE far REPLICATION raft N=1");
    cluster.run(0, "KEYSPACE MOVE far TO 3");
    cluster.comes_to_rest();
    cluster.does("SET far:a 1");
    [0, 2].into_iter().for_each(|n| cluster.crash(n));
    cluster.start(0);
    cluster.heard[0].clear();
    cluster.ask(0, "GET far:a");
    cluster.pass(2_000);
    cluster.start(2);
    cluster.pass(3_000);
    assert_eq!(cluster.heard[0], "$1\r\n1\r\n");
}

/// The keys of the other partition, which had an hour to live, were gone with the merge.
#[test]
fn a_partition_whose_time_has_leapt_is_merged_only_when_that_is_set_back() {
    for merge_bytes in [0, 1 << 20] {
        let sizes = crate::Sizes { merge_bytes, ..Default::default() };
        let mut cluster = Cluster::new(3, config);
        cluster.does("KEYSPACE CREATE r PARTITIONS 2 PARTITION BY range AT m");
        for (ahead, line) in [(86_400_000, "SET r:a 1"), (0, "SET r:z 1 EX 3600")] {
            (0..3).for_each(|n| cluster.crash(n));
            cluster.ahead = ahead;
            if ahead == 0 {
                cluster.configure = Box::new(move |n| Config { sizes, ..config(n) });
            }
            (0..3).for_each(|n| cluster.start(n));
            cluster.pass(3_000);
            cluster.does(line);
        }
        cluster.pass(10_000);
        assert!(cluster.says("KEYSPACE SHOW r").contains("r/0 is 86"));
        assert!(cluster.says("KEYSPACE MERGE r AT m").contains("keys would expire early"));
        cluster.does("KEYSPACE REWIND r");
        cluster.pass(200); // Until the replica that is asked has applied it.
        if merge_bytes == 0 {
            cluster.does("KEYSPACE MERGE r AT m");
        }
        cluster.pass(10_000);
        assert_eq!(cluster.core(0).catalog().get("r").unwrap().partitions.len(), 1);
        assert_eq!(cluster.says("EXISTS r:z"), ":1");
    }
}
