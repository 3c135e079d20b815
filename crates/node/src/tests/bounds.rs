//! Where something does not move, what waits for it stays bounded; and it is all there when it moves again.

use super::{Trio, config, on_disk};
use crate::message::Content;
use crate::{Config, DEFAULT_GROUP, Group, GroupId};
use stdx::{Duration, NodeId};
use storage::{Answer, TableId};

/// The first keyspace that is declared.
const STUCK: GroupId = 2;

fn tight(n: u64) -> Config {
    let request_timeout = Duration::from_millis(500);
    Config { snapshot_bytes: 64 << 10, misses: (0, 1), request_timeout, ..config(n) }
}

impl Trio {
    fn replica(&self, n: usize, group: GroupId) -> &Group {
        &self.nodes[n].0.core().groups[&group]
    }

    /// Writes 4 MB over one key of `default`; the longest that a log is then.
    fn churn(&mut self) -> u64 {
        let set = format!("SET busy {}", "v".repeat(20_000));
        (0..200).for_each(|_| assert_eq!(self.run(0, 2, &[&set]), "+OK"));
        self.nodes.iter().map(|(_, log)| log.live_bytes()).max().unwrap()
    }

    fn restart_all(&mut self) {
        for n in 0..3 {
            assert_eq!(self.restart_on(n, tight(n as u64 + 1), |disk, _| disk), []);
        }
        self.turns(2_000);
    }
}

fn of_stuck(content: &Content) -> bool {
    matches!(content, Content::Raft { group: STUCK, .. })
}

/// Heartbeats pass, so whoever leads goes on.
fn entries(content: &Content) -> bool {
    matches!(content, Content::Raft { message: raft::Message::Append { .. }, .. })
}

/// With an entry that it cannot commit; or, started again before its first snapshot, with none that it can apply.
#[test]
fn a_group_without_a_majority_does_not_keep_the_log_of_the_others() {
    for restarts in [false, true] {
        let mut trio = Trio::with(256 << 10, tight);
        trio.turns(2_000);
        assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a", "SET a:done 1"]), "+OK +OK");
        let leader = trio.leader(STUCK);
        trio.loses = of_stuck;
        assert!(trio.run(leader, 1, &["SET a:open 1"]).starts_with("-UNKNOWN"));
        let logs = |trio: &Trio| {
            let raft = |n| &trio.replica(n, STUCK).raft;
            [0, 1, 2].map(|n| (raft(n).term(), raft(n).last_index()))
        };
        let before = logs(&trio);
        if restarts {
            trio.restart_all();
        }
        let bytes = trio.churn();
        assert!(bytes < 1 << 20, "{bytes} bytes of log");
        trio.restart_all();
        assert_eq!(logs(&trio), before);
        trio.loses = |_| false;
        trio.turns(2_000);
        assert_eq!(trio.run(0, 1, &["GET a:done"]), "$1 1");
    }
}

/// Who catches up gets entries faster than it applies them.
#[test]
fn a_follower_takes_no_more_than_it_may_hold_unapplied() {
    let roomy = |n| Config { snapshot_bytes: 4 << 20, chunk_bytes: 256 << 10, ..tight(n) };
    let mut trio = Trio::with(256 << 10, roomy);
    trio.turns(2_000);
    let (leader, slow) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    let value = "v".repeat(100_000);
    trio.cut = Some(NodeId(slow as u64 + 1));
    (0..40)
        .for_each(|key| assert_eq!(trio.run(leader, 1, &[&format!("SET {key} {value}")]), "+OK"));
    trio.cut = None;
    let waiting = (0..3_000).map(|_| {
        trio.turn();
        trio.replica(slow, DEFAULT_GROUP).queue.len()
    });
    let most = waiting.max().unwrap();
    assert!((20..25).contains(&most), "{most} entries waited, where 2 MiB may");
    assert_eq!(trio.replica(slow, DEFAULT_GROUP).machine.keys().unwrap().db.len(), 40);
}

#[test]
fn a_leader_that_cannot_commit_takes_no_more_than_it_may_hold() {
    for forwards in [false, true] {
        let mut trio = Trio::with(256 << 10, tight);
        trio.turns(2_000);
        let leader = trio.leader(DEFAULT_GROUP);
        let through = if forwards { trio.follower(DEFAULT_GROUP) } else { leader };
        trio.loses = entries;
        let set = |key: usize| format!("SET {key} {}", "v".repeat(100_000));
        let said: Vec<String> = (0..12).map(|key| trio.run(through, 1, &[&set(key)])).collect();
        let raft = &trio.replica(leader, DEFAULT_GROUP).raft;
        assert!(raft.is_leading() && raft.log_bytes() < 512 << 10, "{} bytes", raft.log_bytes());
        trio.loses = |_| false;
        trio.turns(2_000);
        // Who was told that nothing was done was told the truth.
        for (key, said) in said.iter().enumerate().filter(|(_, it)| !it.starts_with("-UNKNOWN")) {
            assert_eq!(trio.run(through, 1, &[&format!("EXISTS {key}")]), ":0", "{said}");
        }
        assert_eq!(said[11].starts_with("-UNKNOWN"), forwards, "{}", said[11]);
        assert_eq!(trio.run(through, 1, &[&set(0)]), "+OK");
    }
}

#[test]
fn nor_when_it_is_elected_again() {
    let mut trio = Trio::with(256 << 10, tight);
    trio.turns(2_000);
    trio.loses = entries;
    let set = format!("SET a {}", "v".repeat(100_000));
    for _ in 0..8 {
        let leader = trio.leader(DEFAULT_GROUP);
        (0..3).for_each(|_| _ = trio.run(leader, 1, &[&set]));
        let bytes = trio.replica(leader, DEFAULT_GROUP).raft.log_bytes();
        assert!(bytes < 512 << 10, "{bytes} bytes");
        trio.restart_all();
    }
}

#[test]
fn a_keyspace_of_many_partitions_is_dropped_with_few_records() {
    let mut trio = Trio::with(256 << 10, tight);
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a PARTITIONS 64"]), "+OK");
    trio.turns(2_000);
    let before = trio.nodes[0].1.live_bytes();
    assert_eq!(trio.run(0, 1, &["KEYSPACE DROP a"]), "+OK");
    trio.turns(1_000);
    let bytes = trio.nodes[0].1.live_bytes().saturating_sub(before);
    assert!(trio.nodes[0].0.core().groups.len() == 2 && bytes < 48 << 10, "{bytes} bytes");
}

/// The read of a key that is due waits for an entry that removes it.
#[test]
fn reads_that_nobody_waits_for_any_more_do_not_pile_up() {
    let mut trio = Trio::with(256 << 10, tight);
    trio.turns(2_000);
    let leader = trio.leader(DEFAULT_GROUP);
    assert_eq!(trio.run(leader, 1, &["SET due 1 PX 50"]), "+OK");
    trio.loses = entries;
    trio.turns(100);
    for _ in 0..20 {
        assert!(trio.run(leader, 1, &["GET due"]).starts_with('-'));
    }
    let waiting = trio.replica(leader, DEFAULT_GROUP).reads.len();
    assert!(waiting <= 3, "{waiting} reads");
    trio.loses = |_| false;
    trio.turns(1_000);
    assert_eq!(trio.run(leader, 1, &["GET due"]), "$-1");
}

/// An entry may turn out to be damaged. Its replica is gone then, and quiet followers would never miss it.
#[test]
fn a_leader_does_not_go_quiet_before_it_has_applied_all() {
    // Or it would hand over, for its engine hangs.
    let planted = stdx::Planted::one(stdx::Mutant::IgnoreSlowness);
    let mut trio = Trio::with(256 << 10, |n| on_disk(Config { planted, ..tight(n) }));
    trio.turns(2_000);
    let (leader, value) = (trio.leader(DEFAULT_GROUP), "v".repeat(20_000));
    let never = Answer::Written { table: TableId { group: 99, serial: 0 }, batch: 0 };
    trio.engines[leader].1.push_front((u64::MAX, never));
    for key in 0..4 {
        trio.run(leader, 1, &[&format!("SET {key} {value}")]);
    }
    trio.turns(3_000);
    let group = trio.replica(leader, DEFAULT_GROUP);
    assert!(!group.queue.is_empty() && group.raft.is_leading() && !group.raft.is_quiet());
    trio.engines[leader].1.pop_front();
    trio.turns(3_000);
    assert!(trio.replica(leader, DEFAULT_GROUP).raft.is_quiet());
}
