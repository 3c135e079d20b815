//! Splits under writers that change more than can be copied. Times are turns, of a millisecond.

use super::*;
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
    fn new(table: &str, keys: usize, config: impl Fn(u64) -> Config) -> Writer {
        let mut trio = Trio::with(1 << 20, config);
        trio.turns(1_500);
        assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE CREATE orders TABLE {table}")]), "+OK");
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

#[test]
fn writers_are_slowed_down_until_the_copy_has_caught_up() {
    for table in ["memory", "disk"] {
        let ended = Writer::new(table, 400, narrow).outlast(4_000);
        assert!(ended.is_some_and(|(longest, _)| longest < 400), "{table}: {ended:?}");
    }
    let planted = Planted::one(Mutant::OutrunCopy);
    let mut writer = Writer::new("memory", 400, |n| Config { planted, ..narrow(n) });
    assert_eq!(writer.outlast(4_000), None);
}

#[test]
fn a_copy_that_is_outrun_goes_faster_than_snapshots() {
    let mut writer = Writer::new("memory", 400, |n| Config { transfer_rate: 5_000, ..narrow(n) });
    let ended = writer.outlast(12_000);
    assert!(ended.is_some_and(|(longest, _)| longest < 400), "{ended:?}");
}

#[test]
fn a_crowd_of_changes_goes_before_the_first_pass_is_over() {
    let mut writer = Writer::new("memory", 1_200, |n| Config { chunk_bytes: 100, ..narrow(n) });
    writer.most = 1_200;
    let ended = writer.outlast(10_000);
    assert!(ended.is_some_and(|(_, largest)| (400..500).contains(&largest)), "{ended:?}");
}

#[test]
fn writers_wait_once_for_a_copy_that_stands_still() {
    for (planted, waits) in [(Planted::NONE, 1..2), (Planted::one(Mutant::NoPardon), 5..11)] {
        let mut writer = Writer::new("memory", 400, |n| Config { planted, ..narrow(n) });
        while writer.backlog() < 200 {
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
