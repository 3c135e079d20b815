//! Splits, moves and handovers under writers that leave them no room. Times are turns, of a millisecond.

use super::*;
use crate::DEFAULT_GROUP;
use crate::catalog::Handover;
use stdx::Mutant;

/// A client that writes new keys, 40 at a time and without a break, to the part of `orders` that leaves.
struct Writer {
    trio: Trio,
    written: usize,
    /// With so many keys it begins to overwrite them.
    most: usize,
}

impl Writer {
    fn new(clauses: &str, keys: usize, config: impl Fn(u64) -> Config) -> Writer {
        let mut trio = Trio::with(1 << 20, config);
        trio.turns(1_500);
        assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE CREATE orders {clauses}")]), "+OK");
        let mut writer = Writer { trio, written: 0, most: usize::MAX };
        while writer.written < keys {
            writer.write();
        }
        assert_eq!(writer.trio.run(0, 1, &["KEYSPACE SPLIT orders AT b"]), "+OK");
        writer
    }

    /// How long it took.
    fn write(&mut self) -> u64 {
        let pair = |n| format!("orders:k{} v", n % self.most);
        let pairs: Vec<_> = (self.written..).take(40).map(pair).collect();
        let began = self.trio.now;
        assert_eq!(self.trio.run(0, 1, &[&format!("MSET {}", pairs.join(" "))]), "+OK");
        self.written += pairs.len();
        (self.trio.now - began) / 1_000_000
    }

    fn is_copied(&self) -> bool {
        let mut ways = self.trio.nodes[0].0.core().catalog().reshards();
        ways.any(|(_, way)| !matches!(way.stage, Handover::Clearing(_)))
    }

    fn backlog(&self) -> u64 {
        let groups = self.trio.nodes.iter().flat_map(|(host, _)| host.core().groups());
        groups.filter_map(|(_, it)| Some(it.machine.keys()?.db.lag().keys)).sum()
    }

    /// The longest write and the largest backlog; `None` if the split is not over when so many keys were written.
    fn outlast(&mut self, keys: usize) -> Option<(u64, u64)> {
        let (mut longest, mut largest) = (0, 0);
        while self.is_copied() {
            if self.written > keys {
                return None;
            }
            (longest, largest) = (longest.max(self.write()), largest.max(self.backlog()));
        }
        self.trio.resharded();
        self.trio.shares_are(&[("orders/0", 0), ("orders/1", self.written.min(self.most))]);
        Some((longest, largest))
    }
}

fn narrow(node: u64) -> Config {
    let tables = TablesConfig { memory: 0, cache: 16 << 10 };
    Config { tables, chunk_bytes: 1_000, misses: (0, 1), ..config(node) }
}

fn tiny(node: u64) -> Config {
    Config { chunk_bytes: 250, ..narrow(node) }
}

#[test]
fn writers_are_slowed_down_until_the_copy_has_caught_up() {
    for table in ["TABLE memory", "TABLE disk"] {
        let ended = Writer::new(table, 400, tiny).outlast(4_000);
        assert!(ended.is_some_and(|(longest, _)| longest < 400), "{table}: {ended:?}");
    }
    let planted = Planted::one(Mutant::OutrunCopy);
    let mut writer = Writer::new("TABLE memory", 400, |n| Config { planted, ..tiny(n) });
    assert_eq!(writer.outlast(4_000), None);
}

#[test]
fn a_copy_that_is_outrun_goes_faster_than_snapshots() {
    let mut writer =
        Writer::new("TABLE memory", 400, |n| Config { transfer_rate: 5_000, ..tiny(n) });
    let ended = writer.outlast(12_000);
    assert!(ended.is_some_and(|(longest, _)| longest < 400), "{ended:?}");
}

#[test]
fn a_crowd_of_changes_goes_before_the_first_pass_is_over() {
    let mut writer = Writer::new("TABLE memory", 1_200, |n| Config { chunk_bytes: 100, ..tiny(n) });
    writer.most = 1_200;
    let ended = writer.outlast(10_000);
    assert!(ended.is_some_and(|(_, largest)| (400..500).contains(&largest)), "{ended:?}");
}

#[test]
fn writers_wait_once_for_a_copy_that_stands_still() {
    for (planted, waits) in [(Planted::NONE, 1..2), (Planted::one(Mutant::NoPardon), 5..11)] {
        let mut writer = Writer::new("TABLE memory", 400, |n| Config { planted, ..tiny(n) });
        while writer.backlog() < 200 {
            assert!(writer.is_copied(), "the copy is not outrun");
            writer.write();
        }
        // The catalog is 0, `default` 1, `orders` 2.
        writer.trio.loses = |it| matches!(it, crate::Content::Raft { group: 3, .. });
        let times: Vec<u64> = (0..10).map(|_| writer.write()).collect();
        assert!(times.iter().all(|time| *time < 1_020), "{times:?}");
        assert!(waits.contains(&times.iter().filter(|time| **time > 50).count()), "{times:?}");
        writer.trio.loses = |_| false;
        writer.most = writer.written;
        assert!(writer.outlast(20_000).is_some());
    }
}

fn args(line: &str) -> Args {
    line.split(' ').map(str::as_bytes).collect()
}

impl Trio {
    /// So many clients of a node write, each a new key as soon as it may, until `done`; whether that was in time.
    fn saturate(
        &mut self,
        n: usize,
        (clients, size): (u64, usize),
        turns: u64,
        done: impl Fn(&Trio) -> bool,
    ) -> bool {
        let conns = || (10..10 + clients).map(ConnId);
        conns().for_each(|conn| self.ask(n, Request::Open { conn, address: String::new() }));
        (0..turns).any(|turn| {
            self.turn();
            for conn in conns() {
                if !self.nodes[n].0.core().waits(conn) && turn >= conn.0 {
                    let line = format!("SET orders:k{turn}-{} {}", conn.0, "v".repeat(size));
                    let commands = vec![args(&line)];
                    self.ask(n, Request::Commands { conn, commands });
                }
            }
            done(self)
        })
    }
}

const QUORUM: &str = "CONSISTENCY eventual REPLICATION quorum CONFLICT lww";

/// A split over quorums ends under so many clients with values so long, and not with this bug.
fn splits_under(load: (u64, usize), mutant: Mutant) {
    for (planted, ends) in [(Planted::NONE, true), (Planted::one(mutant), false)] {
        for clauses in ["REPLICATION abd", QUORUM] {
            let mut trio = Writer::new(clauses, 0, |n| Config { planted, ..narrow(n) }).trio;
            let is_split = |trio: &Trio| {
                trio.nodes[0].0.core().catalog().get("orders").unwrap().scheme.partitions() == 2
            };
            assert_eq!(trio.saturate(0, load, 2_500, is_split), ends, "{clauses}");
            assert!(trio.replies.iter().all(|(.., it)| !it.starts_with('-')), "{clauses}");
        }
    }
}

#[test]
fn keys_over_quorums_go_in_larger_pieces_when_they_are_outrun() {
    splits_under((4, 600), Mutant::FixedPieces);
}

#[test]
fn writers_over_quorums_give_way_when_they_outrun_the_largest_pieces() {
    splits_under((12, 4_000), Mutant::OutrunCopy);
}

#[test]
fn a_write_that_needs_nobody_else_is_not_kept_for_long_behind_one_that_does() {
    let mut writer = Writer::new(QUORUM, 0, narrow);
    writer.trio.cut = Some(NodeId(3));
    writer.trio.turns(2_000);
    assert!(writer.is_copied());
    let trio = &mut writer.trio;
    trio.commands(0, 2, &[&format!("ATOLL WITH W=3 SET orders:a {}", "v".repeat(5_000))]);
    let began = trio.now;
    assert_eq!(trio.run(0, 1, &["SET orders:b 1"]), "+OK");
    let took = (trio.now - began) / 1_000_000;
    assert!((625..645).contains(&took), "{took}");
}

#[test]
fn a_table_on_disk_moves_though_it_is_never_idle() {
    for (planted, ends) in [(Planted::NONE, true), (Planted::one(Mutant::MoveWhenIdle), false)] {
        let mut trio = Trio::with(1 << 20, |n| on_disk(Config { planted, ..config(n) }));
        trio.sets(0, 40);
        let leader = trio.leader(DEFAULT_GROUP);
        let line = format!("KEYSPACE MOVE default TO {}", leader + 1);
        assert_eq!(trio.run(leader, 1, &[&line]), "+OK");
        let is_moved = |trio: &Trio| trio.holders(DEFAULT_GROUP).len() == 1;
        assert_eq!(trio.saturate(leader, (40, 300), 2_000, is_moved), ends);
    }
}

#[test]
fn a_replica_with_much_to_apply_does_not_take_over() {
    for (planted, serves) in [(Planted::NONE, true), (Planted::one(Mutant::LeadUnapplied), false)] {
        let mut trio = Trio::with(1 << 20, |n| on_disk(Config { planted, ..narrow(n) }));
        trio.turns(2_000);
        let (leader, heir) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
        trio.sets(leader, 40);
        // Its engine takes two seconds for an answer.
        trio.ask(leader, Request::Commands { conn: ConnId(2), commands: vec![args("SET b 1")] });
        while trio.engines[heir].1.is_empty() {
            trio.turn();
        }
        trio.engines[heir].1[0].0 += 2_000_000_000;
        for key in 0..10 {
            trio.run(leader, 1, &[&format!("SET {key} {}", "v".repeat(10_000))]);
        }
        let (line, began) = (format!("KEYSPACE LEADER default TO {}", heir + 1), trio.now);
        let said = trio.run(leader, 1, &[&line, "SET a 1"]);
        let took = (trio.now - began) / 1_000_000;
        assert_eq!((said.contains("in vain"), took < 1_000), (serves, serves), "{said}, {took}");
        trio.turns(6_000);
        assert_eq!(trio.run(leader, 1, &[&line]), "+OK");
    }
}

#[test]
fn a_leader_stays_while_its_keys_are_copied() {
    for (planted, stays) in [(Planted::NONE, true), (Planted::one(Mutant::UprootCopy), false)] {
        let mut trio = Trio::with(1 << 20, |n| Config {
            planted,
            transfer_rate: 1_000,
            zone: format!("z{n}"),
            ..narrow(n)
        });
        trio.sets(0, 40);
        trio.turns(3_000);
        let (leader, other) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
        let alter = format!("KEYSPACE ALTER default ZONE z{}", other + 1);
        assert_eq!(trio.run(0, 1, &[&alter, "KEYSPACE SPLIT default AT b"]), "+OK +OK");
        trio.turns(5_000);
        assert_eq!(trio.leader(DEFAULT_GROUP) == leader, stays);
        trio.resharded();
        trio.turns(3_000);
        assert_eq!(trio.leader(DEFAULT_GROUP), other);
    }
}

/// A round has four times as much as all the chunks that may travel together, or eight times the largest.
#[test]
fn a_snapshot_keeps_up_with_rounds_that_are_larger_than_its_chunks() {
    let bugs = [Mutant::FixedPieces, Mutant::StopAndWait].map(Planted::one);
    for (planted, comes) in [(Planted::NONE, true), (bugs[0], false), (bugs[1], false)] {
        let mut trio =
            Trio::with(1 << 20, |n| Config { planted, snapshot_bytes: 64 << 10, ..narrow(n) });
        trio.turns(2_000);
        let (leader, lagging) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
        trio.cut = Some(NodeId(lagging as u64 + 1));
        for round in 0..1_200 {
            let pair = |n| format!(" {}-{n} {}", round % 8, "v".repeat(200));
            let line = format!("MSET{}", (0..320).map(pair).collect::<String>());
            assert_eq!(trio.run(leader, 1, &[&line]), "+OK");
            trio.cut = trio.cut.filter(|_| round < 100);
        }
        assert_eq!(trio.applied(lagging) + 10 > trio.applied(leader), comes);
    }
}

#[test]
fn chunks_do_not_grow_where_they_are_slow_to_leave() {
    let slow = |n| Config { snapshot_bytes: 64 << 10, transfer_rate: 5_000, ..narrow(n) };
    let mut trio = Trio::with(1 << 20, slow);
    trio.turns(2_000);
    let (leader, lagging) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    trio.cut = Some(NodeId(lagging as u64 + 1));
    trio.sets(leader, 600);
    trio.cut = None;
    trio.loses = |it| {
        if let crate::Content::Raft { message: raft::Message::Chunk { bytes, .. }, .. } = it {
            assert!(bytes.len() < 2_000, "{} bytes", bytes.len());
        }
        false
    };
    trio.sets(leader, 400);
    trio.turns(5_000);
    assert!(trio.received(lagging));
}

/// A table on disk goes from one replica to two. Its leader, and the learner, which is far behind.
fn with_a_learner(planted: Planted) -> (Trio, usize, usize) {
    let mut trio = Trio::with(1 << 20, |n| {
        on_disk(Config { planted, snapshot_bytes: 512 << 10, ..config(n) })
    });
    trio.turns(2_000);
    let (leader, learner) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    let alone = format!("KEYSPACE MOVE default TO {}", leader + 1);
    assert_eq!(trio.run(leader, 1, &[&alone]), "+OK");
    trio.turns(2_000);
    trio.sets(leader, 1_000);
    assert!(trio.run(leader, 1, &[&format!("{alone} {}", learner + 1)]).starts_with("+OK"));
    (trio, leader, learner)
}

impl Trio {
    /// One client writes for so long, while the syncs of `slow` take so long; how often.
    fn writes_beside(&mut self, leader: usize, (slow, sync): (usize, u64), turns: u64) -> u64 {
        let before = self.applied(leader);
        for _ in 0..turns {
            self.stuck = Some(slow);
            self.turn();
            if (self.now / 1_000_000).is_multiple_of(sync) && self.waiting.is_some() {
                self.unstick();
            }
            if !self.nodes[leader].0.core().waits(ConnId(1)) {
                let commands = vec![args(&format!("SET k0 {}", "v".repeat(600)))];
                self.ask(leader, Request::Commands { conn: ConnId(1), commands });
            }
        }
        self.applied(leader) - before
    }
}

#[test]
fn writers_give_way_to_a_learner_that_does_not_gain() {
    for (planted, voters) in [(Planted::NONE, 2), (Planted::one(Mutant::OutrunLearner), 1)] {
        let (mut trio, leader, learner) = with_a_learner(planted);
        let writes = trio.writes_beside(leader, (learner, 200), 4_000);
        assert!(writes > 1_300, "{writes} of 2,000");
        trio.writes_beside(leader, (learner, 200), 8_000);
        assert_eq!(trio.group(leader).raft.voters().len(), voters);
    }
}

#[test]
fn but_not_for_long_if_that_is_in_vain() {
    let (mut trio, leader, learner) = with_a_learner(Planted::NONE);
    let [tried, then] = [11_000, 2_000].map(|it| trio.writes_beside(leader, (learner, 1_000), it));
    assert!((1_500..5_000).contains(&tried) && then == 1_000, "{tried} of 5,500, {then} of 1,000");
    // By each snapshot that reaches it, it gains for a moment, and is waited for so long.
    let later = trio.writes_beside(leader, (learner, 1_000), 20_000);
    assert!(trio.received(learner) && later > 9_000, "{later} of 10,000");
}
