//! Entries in memory are bounded for a node, not for each of its groups: while it runs, and when it starts.

use super::*;
use crate::backup::BackedUp;
use crate::level::APPLIED_IN_MEMORY;
use crate::message::Record;
use crate::{DEFAULT_GROUP, Group, LEVEL};
use stdx::Mutant;

const WINDOW: usize = 64 << 10;
/// The first letters of the keys of twelve partitions.
const LETTERS: core::ops::RangeInclusive<char> = 'a'..='l';

fn narrow(level: u16, planted: Planted) -> impl Fn(u64) -> Config {
    let tables = TablesConfig { memory: 0, cache: 4096 };
    move |n| Config { level, planted, tables, snapshot_bytes: WINDOW as u64, ..config(n) }
}

impl Trio {
    fn with_twelve(table: &str, config: impl Fn(u64) -> Config) -> Trio {
        let mut trio = Trio::with(256 << 10, config);
        trio.turns(1_500);
        let bounds: String = LETTERS.skip(1).map(|it| format!(" {it}")).collect();
        let create = format!("KEYSPACE CREATE o PARTITION BY range AT{bounds} TABLE {table}");
        assert_eq!(trio.run(0, 1, &[&create]), "+OK");
        trio
    }

    /// Writes 40 KB to so many keys of a partition, and counts that there.
    fn write_to(&mut self, letter: char, keys: usize) {
        for key in (0..keys).cycle().take(40) {
            let set = format!("SET o:{letter}{key} {}", "v".repeat(1_000));
            let reply = self.run(0, 1, &[&set, &format!("INCR o:{letter}")]);
            assert!(reply.starts_with("+OK :"), "{reply}");
        }
    }

    fn twelve(&self, n: usize) -> impl Iterator<Item = &Group> {
        let groups = self.nodes[n].0.core().groups.values();
        groups.map(|it| &**it).filter(|it| it.info.group > DEFAULT_GROUP)
    }

    fn bytes_held(&self, n: usize) -> usize {
        self.twelve(n).map(|it| it.raft.bytes_in_memory()).sum()
    }
}

/// What a node holds when its partitions were written one after the other, each to be idle from then on.
fn held_by_twelve(planted: Planted) -> usize {
    let mut trio = Trio::with_twelve("memory", narrow(LEVEL, planted));
    LETTERS.for_each(|letter| trio.write_to(letter, 1));
    (0..3).map(|n| trio.bytes_held(n)).max().expect("three")
}

#[test]
fn groups_share_one_window() {
    let (ours, each) =
        (held_by_twelve(Planted::NONE), held_by_twelve(Planted::one(Mutant::NeverAge)));
    assert!(
        (WINDOW..WINDOW * 3 / 2).contains(&ours) && each > 7 * WINDOW,
        "{ours} and {each} bytes"
    );
}

/// With equal shares it would keep a twelfth.
#[test]
fn a_busy_group_beside_idle_ones_keeps_what_its_follower_lacks() {
    let mut trio = Trio::with_twelve("memory", narrow(LEVEL, Planted::NONE));
    LETTERS.for_each(|letter| trio.write_to(letter, 1));
    trio.cut = Some(NodeId(3));
    trio.turns(2_000);
    trio.write_to('a', 1);
    trio.cut = None;
    trio.turns(3_000);
    let applied = |n| trio.twelve(n).map(|it| it.machine.applied()).collect::<Vec<_>>();
    assert_eq!(applied(2), applied(0));
    assert!(!trio.received(2));
}

#[test]
fn a_backup_of_a_partition_that_was_idle_for_long_can_be_continued() {
    let mut trio = Trio::with_twelve("memory", narrow(LEVEL, Planted::NONE));
    trio.write_to('a', 1);
    trio.run(0, 1, &[&format!("SET o:a {}", "v".repeat(10_000))]);
    LETTERS.skip(1).for_each(|letter| trio.write_to(letter, 1));
    let begun = trio.run(0, 2, &["ATOLL BACKUP BEGIN o/0", "ATOLL BACKUP END"]);
    let field = |name| {
        let mut words = begun.split(' ').skip_while(|it| *it != name).skip(1);
        words.find(|it| !it.starts_with('$')).expect("a value").trim_start_matches(':')
    };
    trio.run(0, 1, &["SET o:a 1"]);
    let place = ["index", "term", "tail"].map(field).join(" ");
    let log = trio.run(0, 2, &[&format!("ATOLL BACKUP LOG o/0 {place} 0")]);
    assert!(log.starts_with('*'), "{log}");
}

#[test]
fn partitions_share_what_is_kept_for_backups() {
    let mut trio = Trio::with_twelve("disk", narrow(LEVEL, Planted::NONE));
    for (part, letter) in LETTERS.enumerate() {
        trio.run(0, 2, &[&format!("ATOLL BACKUP BEGIN o/{part}"), "ATOLL BACKUP END"]);
        trio.write_to(letter, 40);
    }
    let last = trio.twelve(0).map(|it| it.info.group).max().expect("twelve");
    let is_old = |it: &&Group| it.backed_up == BackedUp::Copied && it.info.group + 2 <= last;
    let old = (0..3).flat_map(|n| trio.twelve(n)).filter(is_old);
    let held: Vec<_> = old.map(|it| it.raft.bytes_in_memory()).collect();
    let share = 4 * WINDOW / 12;
    assert!(
        held.len() == 10 && held.iter().all(|it| (share - 2_000..=share).contains(it)),
        "{held:?}"
    );
}

/// What a node holds before and after a start, if none of its partitions has a snapshot. Two starts lose nothing.
fn held_across_a_start(table: &str, level: u16) -> (usize, usize) {
    let config = narrow(level, Planted::NONE);
    let mut trio = Trio::with_twelve(table, &config);
    LETTERS.for_each(|letter| trio.write_to(letter, 40));
    assert!(trio.twelve(0).all(|it| it.raft.mark().index == 0));
    let (before, mut after) = (trio.bytes_held(0), 0);
    for life in 1..=2 {
        for n in 0..3 {
            assert_eq!(trio.restart_on(n, config(n as u64 + 1), |disk, _| disk), []);
        }
        after = after.max(trio.bytes_held(0));
        for letter in LETTERS {
            let lines = [format!("INCR o:{letter}"), format!("STRLEN o:{letter}0")];
            assert_eq!(trio.run(0, 1, &[&lines[0], &lines[1]]), format!(":{} :1000", 40 + life));
        }
        trio.sets(0, 600); // `default` and the catalog move on: only the partitions keep the old log.
    }
    (before, after)
}

#[test]
fn a_start_holds_no_more_than_the_node_did() {
    for table in ["memory", "disk"] {
        let (before, after) = held_across_a_start(table, LEVEL);
        assert!(
            (before..before + WINDOW / 4).contains(&after),
            "{table}: {before}, then {after} bytes"
        );
    }
}

/// As after `Request::Rewrite`: no note can be followed, and there is no mark to carry term and vote.
#[test]
fn a_start_keeps_term_and_vote_without_a_snapshot_or_a_note_to_follow() {
    let entries_last = |disk, config| {
        seals::changed(disk, config, |mut records| {
            records.sort_by_key(|it| {
                matches!(it, Record::Raft { group, record: raft::Record::Entries { .. } } if *group > DEFAULT_GROUP)
            });
            records
        })
    };
    let state = |trio: &Trio| -> Vec<_> {
        trio.twelve(0).map(|it| (it.raft.term(), it.raft.vote(), it.raft.last_index())).collect()
    };
    for planted in [Planted::NONE, Planted::one(Mutant::RedoForgetsVote)] {
        let mut trio = Trio::with_twelve("memory", narrow(LEVEL, planted));
        LETTERS.for_each(|letter| trio.write_to(letter, 40));
        let before = state(&trio);
        assert_eq!(trio.restart_on(0, narrow(LEVEL, planted)(1), entries_last), []);
        assert!(trio.twelve(0).all(|it| it.raft.mark().index == 0));
        assert_eq!(state(&trio) == before, planted == Planted::NONE);
    }
}

/// An older version could not start from them.
#[test]
fn tables_in_memory_have_no_notes_below_their_level() {
    let (_, after) = held_across_a_start("memory", APPLIED_IN_MEMORY - 1);
    assert!(after > 7 * WINDOW, "{after} bytes");
}

/// How many bytes wait at a follower whose engine hangs, when 2 MB were written to each of six partitions.
fn backlog(planted: Planted) -> usize {
    let config = |n| Config { snapshot_bytes: 4 << 20, ..narrow(LEVEL, planted)(n) };
    let mut trio = Trio::with_twelve("disk", config);
    trio.turns(3_000);
    let followed = LETTERS.zip(trio.twelve(2)).filter(|(_, it)| !it.raft.is_leading());
    for letter in followed.map(|(letter, _)| letter).take(6).collect::<Vec<_>>() {
        for _ in 0..20 {
            trio.commands(0, 1, &[&format!("SET o:{letter} {}", "v".repeat(100_000))]);
            for _ in 0..40 {
                trio.turn();
                trio.engines[2].1.iter_mut().for_each(|(heard, _)| *heard = u64::MAX);
            }
        }
    }
    let keeps = |it: &Group| it.raft.base().index <= it.machine.applied();
    assert!(trio.twelve(2).all(keeps), "what is not applied has grown old");
    let queued = trio.twelve(2).map(|it| it.queue.bytes()).sum();
    trio.engines[2].1.iter_mut().for_each(|(heard, _)| *heard = 0);
    trio.turns(5_000);
    let applied = |n| trio.twelve(n).map(|it| it.machine.applied()).collect::<Vec<_>>();
    assert_eq!(applied(2), applied(0), "it catches up");
    queued
}

#[test]
fn tables_on_disk_share_one_backlog() {
    let (ours, each) = (backlog(Planted::NONE), backlog(Planted::one(Mutant::BacklogEach)));
    assert!(ours < 5 << 20 && each > 10 << 20, "{ours} and {each} bytes");
}

/// The most that a leader holds while a follower that was away gets all partitions slowly, and all are written.
fn held_for_transfers(planted: Planted) -> usize {
    let config =
        |n| Config { transfer_rate: 1_000, chunk_bytes: 1_000, ..narrow(LEVEL, planted)(n) };
    let mut trio = Trio::with_twelve("memory", config);
    trio.cut = Some(NodeId(3));
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER o TO 1"]), "+OK");
    LETTERS.for_each(|letter| trio.write_to(letter, 4));
    trio.cut = None;
    let (mut most, mut given_up) = (0, Vec::new());
    for letter in LETTERS.cycle().take(1_500) {
        assert_eq!(trio.run(0, 1, &[&format!("SET o:{letter}0 {}", "v".repeat(1_000))]), "+OK");
        trio.turns(30);
        most = most.max(trio.bytes_held(0));
        // What was given up lets go of its entries at the next try, not after eight.
        for (_, event) in trio.events.drain(..) {
            if let crate::Event::Outrun { keyspace, .. } = event {
                given_up.push((trio.now, keyspace));
            }
        }
        for (_, name) in given_up.iter().filter(|it| (trio.now - it.0) / 100_000_000 == 10) {
            let group =
                trio.twelve(0).find(|it| it.info.keyspace.name == *name).expect("one of them");
            assert!(group.raft.bytes_in_memory() < WINDOW / 4, "{name}, a second later");
        }
    }
    assert!(given_up.len() < 12, "they begin again at once: {given_up:?}");
    trio.turns(70_000);
    let applied = |n| trio.twelve(n).map(|it| it.machine.applied()).collect::<Vec<_>>();
    assert_eq!(applied(2), applied(0), "it catches up");
    most
}

#[test]
fn transfers_share_what_is_kept_for_them() {
    let (ours, each) =
        (held_for_transfers(Planted::NONE), held_for_transfers(Planted::one(Mutant::KeepView)));
    assert!(ours < 7 * WINDOW && each > 12 * WINDOW, "{ours} and {each} bytes");
}
