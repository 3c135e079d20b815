//! The ceiling of memory: what is refused at it, what goes on, and that a refusal is an outcome like any other.

use super::*;
use crate::DEFAULT_GROUP;

const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.";

fn ceiling(bytes: u64) -> impl Fn(u64) -> Config {
    move |n| {
        let tables = TablesConfig { memory: bytes, ..TablesConfig::default() };
        Config { tables, ..config(n) }
    }
}

/// Fills `default` through node 0 until a write is refused; how many were not.
fn fill(trio: &mut Trio) -> usize {
    let value = "v".repeat(500);
    let full = (0..200).find(|i| {
        let reply = trio.run(0, 1, &[&format!("SET k{i} {value}")]);
        assert!(reply == "+OK" || reply == OOM, "{reply}");
        reply == OOM
    });
    full.expect("a ceiling that is reached")
}

#[test]
fn at_the_ceiling_what_adds_is_refused_and_all_else_goes_on() {
    let mut trio = Trio::with(1 << 20, ceiling(20_000));
    let kept = fill(&mut trio);
    assert!((10..40).contains(&kept), "{kept} keys of 500 bytes under 20,000");
    assert_eq!(trio.run(0, 1, &["APPEND k0 more"]), OOM);
    assert_eq!(trio.run(1, 1, &["INCR n"]), OOM, "whoever is asked");
    assert_eq!(trio.run(2, 1, &["EXISTS k0 k1 n"]), ":2", "reads go on, and nothing was added");
    assert_eq!(trio.run(0, 1, &["PEXPIRE k1 3600000"]), ":1");
    for i in 0..kept {
        assert_eq!(trio.run(0, 1, &[&format!("DEL k{i}")]), ":1", "deletes go on");
    }
    assert_eq!(trio.run(0, 1, &["SET k0 again"]), "+OK", "there is room again");
}

/// A full cluster at `level` with two jobs, and what it answers to each script and to a look at those after it.
/// The same whether they are rehearsed or, where values may have to be loaded, go into the log as text.
fn scripts_at_the_ceiling(level: u16, scripts: &[&str]) -> Vec<String> {
    let [rehearsed, as_text] = [(0, 1), config(1).misses]
        .map(|misses| scripts_with(&|n| Config { level, misses, ..ceiling(20_000)(n) }, scripts));
    assert_eq!(rehearsed, as_text);
    rehearsed
}

fn scripts_with(config: &dyn Fn(u64) -> Config, scripts: &[&str]) -> Vec<String> {
    let mut trio = Trio::with(1 << 20, config);
    trio.run(0, 1, &["RPUSH jobs a b"]);
    trio.turns(3_000);
    fill(&mut trio);
    let mut run = |script: &&str| {
        let look = ["LRANGE", "jobs", "0", "-1"].into_iter().collect();
        trio.run_all(
            1,
            ConnId(1),
            vec![["EVAL", script, "2", "jobs", "k"].into_iter().collect(), look],
        )
    };
    let answers = scripts.iter().map(&mut run).collect();
    trio.turns(100);
    let digests = [0, 1, 2].map(|n| trio.group(n).machine.digest());
    assert_eq!(digests, [digests[0]; 3]);
    answers
}

const BOTH_JOBS: &str = "*2 $1 a $1 b";

#[test]
fn at_the_ceiling_a_script_that_adds_nothing_is_done() {
    let scripts = ["#!lua flags=no-writes\nreturn 7", "return redis.call('lpop', 'jobs')"];
    let done = [format!(":7 {BOTH_JOBS}"), "$1 a *1 $1 b".into()];
    assert_eq!(scripts_at_the_ceiling(crate::LEVEL, &scripts), done);
    assert_eq!(scripts_at_the_ceiling(37, &scripts), vec![format!("{OOM} {BOTH_JOBS}"); 2]);
}

/// Redis would let the later ones pass its ceiling, as often as they are called.
#[test]
fn and_one_that_would_add_leaves_no_trace() {
    let scripts = [
        "redis.call('rpush', 'jobs', 'c')",
        "redis.call('lpop', 'jobs') redis.call('rpush', 'jobs', 'c')",
        "redis.call('del', 'jobs') redis.pcall('set', 'k', 'v') return 1",
        "redis.call('del', 'jobs') pcall(redis.call, 'set', 'k', 'v') return 1",
        "redis.call('del', 'jobs') xpcall(function() redis.call('incr', 'k') end, tostring) return 1",
    ];
    let refused = vec![format!("{OOM} {BOTH_JOBS}"); scripts.len()];
    assert_eq!(scripts_at_the_ceiling(crate::LEVEL, &scripts), refused);
}

/// A flush is not taken back, so the script must not be said to have done nothing.
#[test]
fn unless_it_has_flushed() {
    let script = "redis.call('flushdb') return redis.call('rpush', 'jobs', 'c')";
    assert_eq!(scripts_at_the_ceiling(crate::LEVEL, &[script]), [":1 *1 $1 c"]);
}

/// Pending entries may be what fills it.
#[test]
fn at_the_ceiling_consumers_and_their_groups_can_be_removed() {
    let mut trio = Trio::with(1 << 20, ceiling(20_000));
    trio.run(
        0,
        1,
        &["XGROUP CREATE s g 0 MKSTREAM", "XADD s 1 f v", "XREADGROUP GROUP g c STREAMS s >"],
    );
    trio.turns(3_000);
    fill(&mut trio);
    assert_eq!(trio.run(0, 1, &["XGROUP CREATE s h 0"]), OOM);
    assert_eq!(trio.run(0, 1, &["XGROUP CREATECONSUMER s g d"]), OOM);
    let removals = ["XGROUP SETID s g 0", "XGROUP DELCONSUMER s g c", "XGROUP DESTROY s g"];
    assert_eq!(trio.run(0, 1, &removals), "+OK :1 :1");
}

/// The leader decides and the log carries it: replicas with ceilings of their own hold the same all the same.
#[test]
fn a_refusal_is_replicated_and_not_judged_by_each_replica() {
    let mut trio = Trio::with(1 << 20, |n| ceiling(10_000 * n)(n));
    let value = "v".repeat(500);
    let mut refused = 0;
    for i in 0..100 {
        let reply = trio.run(0, 1, &[&format!("SET k{i} {value}")]);
        assert!(reply == "+OK" || reply == OOM, "{reply}");
        refused += usize::from(reply == OOM);
    }
    assert!(refused > 30, "{refused} of 100 refused");
    let applied =
        |trio: &Trio, n: usize| trio.nodes[n].0.core().groups[&DEFAULT_GROUP].machine.applied();
    while (1..3).any(|n| applied(&trio, n) != applied(&trio, 0)) {
        trio.turn();
    }
    let digest = |n: usize| trio.nodes[n].0.core().groups[&DEFAULT_GROUP].machine.digest();
    assert_eq!([digest(1), digest(2)], [digest(0), digest(0)]);
}

/// What a node that leads nothing has in memory is no reason to refuse what goes through it.
#[test]
fn whoever_leads_decides() {
    let mut trio = Trio::with(1 << 20, |n| ceiling(if n == 1 { 10_000 } else { 0 })(n));
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.depose(0, DEFAULT_GROUP);
    let value = "v".repeat(500);
    for i in 0..60 {
        assert_eq!(trio.run(0, 1, &[&format!("SET k{i} {value}")]), "+OK");
    }
    assert!(trio.nodes[0].0.core().is_full());
    assert_eq!(trio.run(0, 1, &["CONFIG GET maxmemory"]), "*2 $9 maxmemory $5 10000");
}

#[test]
fn the_expiries_of_a_table_on_disk_meet_the_ceiling_and_its_values_do_not() {
    let tables = TablesConfig { memory: 20_000, cache: 10_000 };
    let mut trio = Trio::with(1 << 20, |n| Config { tables, ..on_disk(config(n)) });
    let huge = format!("SET huge {}", "v".repeat(50_000));
    for n in 0..100 {
        assert_eq!(trio.run(0, 1, &[&format!("SET {n:0200} {n:0500}")]), "+OK");
    }
    assert_eq!(trio.run(0, 1, &[&huge]), "+OK");
    trio.turns(100);
    let kept = (0..300).find(|n| trio.run(0, 1, &[&format!("SET {n:0200} v EX 20")]) == OOM);
    assert!(kept.is_some_and(|it| (30..80).contains(&it)), "{kept:?} keys of 200 bytes");
    trio.turns(21_000);
    assert_eq!(trio.run(0, 1, &["SET again v EX 20"]), "+OK");
}

#[test]
fn a_table_on_disk_with_few_expiries_goes_on_while_others_have_filled_the_node() {
    let tables = TablesConfig { memory: 20_000, cache: 10_000 };
    let mut trio = Trio::with(1 << 20, |n| Config { tables, ..config(n) });
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE d TABLE disk"]), "+OK");
    fill(&mut trio);
    for n in 0..10 {
        assert_eq!(trio.run(0, 1, &[&format!("SET d:{n} v EX 20")]), "+OK");
    }
}

#[test]
fn short_commands_that_make_long_values_do_not_all_slip_under_the_ceiling_at_once() {
    for line in [
        "SETRANGE @ 100000 x",
        "SETBIT @ 800000 1",
        "BITFIELD @ SET i64 #12500 1",
        "BITOP NOT @ a",
        "COPY a @",
    ] {
        let mut trio = Trio::with(1 << 20, |n| Config { misses: (0, 1), ..ceiling(950_000)(n) });
        trio.turns(2_000);
        trio.commands(0, 1, &["SETRANGE a 100000 x"]);
        for conn in 100..200 {
            trio.ask(0, Request::Open { conn: ConnId(conn), address: String::new() });
            trio.commands(0, conn, &[&line.replace('@', &conn.to_string())]);
        }
        trio.turns(200);
        assert_eq!(trio.replies.iter().filter(|it| it.2 == OOM).count(), 91, "{line}");
    }
}

#[test]
fn a_large_collection_on_its_way_to_disk_does_not_fill_the_memory_of_others() {
    let tables = TablesConfig { memory: 20_000, cache: 10_000 };
    let mut trio = Trio::with(1 << 20, move |n| Config { tables, ..config(n) });
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE d TABLE disk"]), "+OK");
    let mut most = 0;
    for _ in 0..20 {
        let commands = vec![["RPUSH", "d:list", &"v".repeat(4_000)].iter().collect()];
        trio.ask(0, Request::Commands { conn: ConnId(2), commands });
        for _ in 0..50 {
            trio.turn();
            for (host, _) in &trio.nodes {
                most = host.core().used.max(most);
                assert!(!host.core().is_full());
            }
        }
    }
    assert!(most > 60_000, "{most} bytes");
}

/// Reads of absent keys on disk had writes to memory refused for good.
#[test]
fn the_cache_yields_to_tables_in_memory_and_grows_again() {
    let tables = TablesConfig { memory: 100_000, cache: 50_000 };
    let mut trio = Trio::with(1 << 20, |n| Config { tables, misses: (0, 1), ..config(n) });
    trio.turns(3_000);
    trio.does(&["KEYSPACE CREATE d TABLE disk"]);
    let churn = |trio: &mut Trio| {
        (0..150).for_each(|i| trio.does(&[&format!("SET d:{i} {}", "v".repeat(500))]));
        trio.turns(1_000);
        trio.nodes[0].0.core().used
    };
    let alone = churn(&mut trio);
    assert!(alone > 30_000, "{alone}");
    (0..120).for_each(|i| trio.does(&[&format!("SET k{i} {}", "v".repeat(500))]));
    let beside = churn(&mut trio);
    assert!(beside <= 100_000, "{beside}");
    trio.does(&["SET k0 more", "FLUSHDB"]);
    assert!(churn(&mut trio) > 30_000);
}

#[test]
fn what_waits_for_the_engine_is_bounded_by_the_cache_that_is_left() {
    let tables = TablesConfig { memory: 100_000, cache: 50_000 };
    let mut trio = Trio::with(1 << 20, |n| Config { tables, misses: (0, 1), ..config(n) });
    trio.turns(3_000);
    trio.does(&["KEYSPACE CREATE d TABLE disk"]);
    let set = |key: String| format!("SET {key} {}", "v".repeat(500));
    (0..120).for_each(|i| _ = trio.run(0, 1, &[&set(format!("k{i}"))]));
    let group = trio.nodes[0].0.core().catalog().get("d").unwrap().partitions[0].group;
    let n = trio.follower(group);
    let cached = |trio: &Trio| trio.nodes[n].0.core().groups[&group].cached;
    let mut most = 0;
    for i in 0..150 {
        // The engine loads, and never says that it has written.
        let line = set(format!("d:{i}"));
        trio.commands(trio.leader(group), 1, &[&line]);
        for _ in 0..20 {
            trio.turn();
            trio.engines[n].1.retain(|(_, it)| !matches!(it, Answer::Written { .. }));
            most = cached(&trio).max(most);
        }
    }
    let kept = trio.nodes[n].0.core().cache_kept();
    assert!(kept <= 25_000 && (kept / 2..kept + 2_000).contains(&most), "{most} of {kept}");
}
