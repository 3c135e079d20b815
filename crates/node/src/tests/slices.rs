//! Keys that change hands though they are not in memory, or fit into no piece.

use super::*;

/// So little of a table on disk is in memory that nearly every key has to be loaded.
fn small(node: u64) -> Config {
    let tables = TablesConfig { memory: 0, cache: 4096 };
    Config { tables, misses: (0, 1), snapshot_bytes: 20_000, ..config(node) }
}

/// `orders`, with 300 counters that each stand at their own number.
fn filled(clauses: &str, config: impl Fn(u64) -> Config) -> Trio {
    let mut trio = Trio::with(256 << 10, config);
    trio.turns(1_500);
    let create = format!("KEYSPACE CREATE orders {clauses}");
    assert_eq!(trio.run(0, 1, &[&create]), "+OK");
    for key in 0..300 {
        assert_eq!(trio.run(0, 1, &[&format!("SET orders:{key:03} {key}")]), "+OK");
    }
    trio
}

impl Trio {
    fn cuts(&mut self, line: &str) {
        assert_eq!(self.run(1, 1, &[&format!("KEYSPACE {line}")]), "+OK", "{line}");
    }

    fn is_cutting(&self) -> bool {
        self.nodes[1].0.core().catalog().reshards().next().is_some()
    }

    /// Counts all counters up, round by round, while keys change hands; how many rounds that took.
    fn count_meanwhile(&mut self) -> usize {
        let lines: Vec<String> = (0..300).map(|key| format!("INCR orders:{key:03}")).collect();
        let mut rounds = 0;
        while self.is_cutting() && rounds < 5 {
            self.run(rounds % 3, 1, &lines.iter().map(String::as_str).collect::<Vec<_>>());
            rounds += 1;
        }
        self.resharded();
        rounds
    }

    /// How many counters were not counted up so often.
    fn miscounted(&mut self, rounds: usize) -> usize {
        let wrong = |key: &usize| {
            self.run(2, 1, &[&format!("INCRBY orders:{key:03} 0")]) != format!(":{}", key + rounds)
        };
        (0..300).filter(wrong).count()
    }
}

#[test]
fn ranges_on_disk_are_split_and_merged_while_they_are_written() {
    let mut trio = filled("TABLE disk", small);
    let said = trio.run(1, 1, &["KEYSPACE SPLIT orders AT 100 DRYRUN"]);
    assert!(said.contains("keys that would go :200"), "{said}");
    trio.cuts("SPLIT orders AT 100");
    let mut rounds = trio.count_meanwhile();
    trio.shares_are(&[("orders/0", 100), ("orders/1", 200)]);
    trio.cuts("MERGE orders AT 100");
    assert_eq!(trio.run(1, 1, &["SELECT orders", "DBSIZE"]), "+OK :300");
    rounds += trio.count_meanwhile();
    trio.shares_are(&[("orders", 300)]);
    assert!(rounds > 2, "nothing was written meanwhile");
    assert_eq!(trio.miscounted(rounds), 0);
}

#[test]
fn a_slice_that_ends_with_its_load_loses_keys() {
    let planted = Planted::one(stdx::Mutant::SliceEndsWithLoad);
    for (planted, loses) in [(Planted::NONE, false), (planted, true)] {
        let mut trio = filled("TABLE disk", |n| Config { planted, chunk_bytes: 256, ..small(n) });
        trio.cuts("SPLIT orders AT 100");
        trio.turns(50);
        let rounds = if loses { 0 } else { trio.count_meanwhile() };
        trio.resharded();
        assert_eq!(trio.miscounted(rounds) > 0, loses);
    }
}

#[test]
fn a_name_on_disk_goes_elsewhere() {
    let mut trio = filled("PARTITIONS 2 PARTITION BY directory AT 007=0 TABLE disk", small);
    trio.turns(200);
    let before = trio.shares();
    trio.cuts("PLACE orders 007=1");
    trio.resharded();
    trio.shares_are(&[("orders/0", before[0].1 - 1), ("orders/1", before[1].1 + 1)]);
    assert_eq!(trio.miscounted(0), 0);
}

#[test]
fn a_range_on_disk_follows_its_size() {
    let sizes = crate::Sizes { split_bytes: 16_000, ..Default::default() };
    let mut trio = filled("PARTITION BY range TABLE disk", |n| Config { sizes, ..small(n) });
    trio.turns(3_000);
    trio.resharded();
    assert!(trio.shares().len() > 1, "{:?}", trio.shares());
    assert_eq!(trio.miscounted(0), 0);
}

#[test]
fn nothing_on_disk_is_split_while_a_node_is_older() {
    let older = |n| Config { level: if n == 3 { 4 } else { crate::LEVEL }, ..small(n) };
    let said = filled("TABLE disk", older).run(0, 1, &["KEYSPACE SPLIT orders AT 100"]);
    assert!(said.contains("with TABLE disk needs feature level 5"), "{said}");
}

/// Two partitions; in the second a list of 200 KB, which is 50 pieces.
fn with_a_long_list(table: &str) -> Trio {
    let mut trio = filled(&format!("PARTITIONS 2 PARTITION BY range AT a TABLE {table}"), small);
    for round in 0..100 {
        let elements: Vec<String> = (0..20).map(|n| format!("{:0100}", round * 20 + n)).collect();
        trio.run(0, 1, &[&format!("RPUSH orders:list {}", elements.join(" "))]);
    }
    trio
}

/// In one entry, 90 MB were more than a link carries: its group never committed again.
#[test]
fn a_long_collection_goes_in_parts() {
    for table in ["memory", "disk"] {
        let mut trio = with_a_long_list(table);
        let before = trio.run(0, 1, &["LRANGE orders:list 0 -1"]);
        trio.cuts("MERGE orders AT a");
        while trio.is_cutting() {
            trio.turn();
            let longest = trio.mail.iter().map(|(_, _, it)| wire::encode(it).len()).max();
            assert!(longest < Some(50_000), "a packet of {longest:?} bytes");
        }
        assert!(trio.run(0, 1, &["LRANGE orders:list 0 -1"]) == before, "{table}");
    }
}

#[test]
fn half_a_collection_outlives_restarts_and_is_dropped_with_its_merge() {
    for (table, turns) in [("memory", 60), ("memory", 150), ("disk", 150), ("disk", 250)] {
        let mut trio = with_a_long_list(table);
        trio.cuts("MERGE orders AT a");
        trio.turns(turns);
        trio.cuts("MERGE orders CANCEL");
        trio.resharded();
        trio.shares_are(&[("orders/0", 300), ("orders/1", 1)]);
        trio.cuts("MERGE orders AT a");
        for n in 0..3 {
            trio.turns(turns / 2);
            assert_eq!(trio.run(n, 1, &["RPUSH orders:list x"]), format!(":{}", 2_001 + n));
            trio.start_again(n, small(n as u64 + 1));
        }
        trio.turns(1_000);
        trio.resharded();
        trio.shares_are(&[("orders", 301)]);
        assert_eq!(trio.run(0, 1, &["LLEN orders:list"]), ":2003", "{table}, {turns}");
    }
}
