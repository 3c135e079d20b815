//! What commands cost, and what they leave behind.

use super::{args, at};
use crate::{Db, FLUSHED, execute};
use stdx::Edition;
use wire::resp::Reply;

/// As an entry of its own.
fn run(db: &mut Db, line: &str) -> Reply {
    db.begin(Edition::Fourth);
    execute(db, at(1, 1), &args(line))
}

/// Values of a thousand elements or bytes.
fn filled() -> Db {
    let mut db = Db::as_if_on_disk();
    for n in 0..1_000 {
        for line in ["RPUSH l", "SADD s", "ZADD z 1", "GEOADD g 1 1", "PFADD p"] {
            run(&mut db, &format!("{line} {n}"));
        }
    }
    run(&mut db, "SETRANGE b 999 x");
    db
}

/// Logs of the fourth edition rest on these. The last column: whether it stops by itself when no more may be done.
const PRICES: &[(&str, u64, bool)] = &[
    ("SET a abcdefghijkl", 3, false),
    ("EXPIRE s 100", 0, false),
    ("SETBIT b 0 1", 250, false),
    ("PFADD p 1", 16_384, false),
    ("LTRIM l 10 -1", 320, false),
    ("BITCOUNT b", 1_000, false),
    ("BITPOS b 1", 1_000, false),
    ("BITOP OR a b b", 2_250, false),
    ("LCS b b LEN", 4_008_004, false),
    ("LPOS l 9", 80, false),
    ("LREM l 0 x", 8_000, false),
    ("LINSERT l AFTER x y", 8_000, false),
    ("GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 1 km COUNT 1", 128_000, false),
    ("ZRANGESTORE a z 0 -1", 140_890, false),
    ("PFMERGE p p", 33_248, true),
    ("PFCOUNT p p", 32_768, true),
    ("SORT l STORE z", 267_890, true),
    ("SUNIONSTORE z s s", 387_890, true),
    ("SDIFFSTORE z s s", 256_000, true),
    ("SINTERCARD 2 s s LIMIT 1", 384, true),
    ("ZUNIONSTORE l 2 z s", 908_890, true),
    ("ZINTERSTORE l 2 z s", 652_890, true),
    ("ZDIFFSTORE l 2 z s", 512_000, true),
    ("SSCAN s 0 COUNT 1000 MATCH x", 129_000, true),
    ("SCAN 0", 768, true),
    ("KEYS x", 774, true),
    ("EVAL redis.call('lrange','l',0,-1) 1 l", 398_439, true),
];

#[test]
fn prices_stay_as_they_are() {
    let filled = filled();
    let changed = PRICES.iter().filter_map(|(line, price, _)| {
        let mut db = filled.clone();
        assert!(!run(&mut db, line).is_error(), "{line}");
        Some((*line, db.work().done())).filter(|(_, done)| done != price)
    });
    assert_eq!(Vec::from_iter(changed), []);
}

#[test]
fn a_command_that_runs_out_of_work_changes_nothing() {
    let filled = filled();
    for (line, _, stops) in PRICES {
        for edition in [Edition::Third, Edition::Fourth] {
            let mut db = filled.clone();
            db.begin(edition);
            db.work().bytes((1 << 33) - 1);
            let is_refused = execute(&mut db, at(1, 1), &args(line)).is_error();
            assert_eq!(is_refused, *stops && edition == Edition::Fourth, "{line}");
            assert!(!is_refused || db.digest() == filled.digest(), "{line}");
        }
    }
}

#[test]
fn a_pattern_that_would_take_hours_is_given_up() {
    let (mut db, long) = (Db::default(), "a".repeat(2 << 20));
    run(&mut db, &format!("SADD s {long}{long}"));
    db.work().bytes((1 << 33) - (1 << 24));
    assert!(execute(&mut db, at(1, 1), &args(&format!("SSCAN s 0 MATCH *{long}b"))).is_error());
}

#[test]
fn short_values_count_as_the_longest_of_them() {
    let mut db = Db::as_if_on_disk();
    for (key, len) in [("a", 10), ("b", 100), ("c", 4_096), ("d", 4_097)] {
        run(&mut db, &format!("SETRANGE {key} {} x", len - 1));
    }
    let bytes = |keys: &str| db.sizes.burden(keys.split(' ').map(str::as_bytes)).bytes;
    assert_eq!(["a a", "d d", "a b d", "u v w x y z"].map(bytes), [4_096, 4_097, 8_321, 4_240]);
}

#[test]
fn what_is_stored_again_and_again_is_freed_as_fast() {
    let mut db = Db::default();
    let line = format!("RPUSH l {}", "x".repeat(1_000));
    (0..2_000).for_each(|_| _ = run(&mut db, &line));
    (0..20).for_each(|_| _ = run(&mut db, "SORT l BY nosort STORE to"));
    assert!(!(0..3_000).all(|_| db.remains.free_one()));
}

#[test]
fn copies_of_a_stream_are_not_all_read_at_once() {
    let mut db = Db::new(1 << 20);
    run(&mut db, &format!("XADD 0 1-1 f {}", "x".repeat(1 << 20)));
    run(&mut db, "XGROUP CREATE 0 g 0");
    (1..200).for_each(|n| _ = run(&mut db, &format!("COPY 0 {n}")));
    let names = Vec::from_iter((0..200).map(|n| n.to_string())).join(" ");
    assert!(run(&mut db, &format!("XREAD STREAMS {names}{}", " 0".repeat(200))).is_error());
    let read = run(&mut db, &format!("XREADGROUP GROUP g c STREAMS {names}{}", " >".repeat(200)));
    assert_eq!(read.weight() >> 20, 129);
}

#[test]
fn events_beyond_their_bound_invalidate_everything() {
    let (mut db, line) = (Db::default(), args(&format!("INCR {}", "k".repeat(1 << 20))));
    db.listen(true);
    (0..300).for_each(|_| _ = execute(&mut db, at(1, 1), &line));
    let events = db.take_events();
    assert_eq!((events.len(), events[255].name), (256, FLUSHED));
    execute(&mut db, at(1, 2), &line);
    assert_eq!(db.take_events().len(), 1);
}

#[test]
fn a_scan_passes_a_thousand_keys_that_are_due_and_misses_no_other() {
    let mut db = Db::default();
    (0..3_500).for_each(|n| _ = run(&mut db, &format!("SET due{n} v PX 5")));
    (0..5).for_each(|n| _ = run(&mut db, &format!("SET {n} v")));
    for (edition, expected) in [(Edition::Fourth, 1), (Edition::Fifth, 4)] {
        let (mut cursor, mut steps, mut found) = (String::from("0"), 0, 0);
        while steps == 0 || cursor != "0" {
            db.begin(edition);
            let reply = execute(&mut db, at(10, 2), &args(&format!("SCAN {cursor}")));
            let Reply::Array(step) = reply else { panic!("{reply:?}") };
            let [Reply::Bulk(next), Reply::Array(keys)] = &step[..] else { panic!("{step:?}") };
            (cursor, steps, found) =
                (next.escape_ascii().to_string(), steps + 1, found + keys.len());
        }
        assert_eq!((steps, found), (expected, 5));
    }
}

#[test]
fn a_scan_is_taken_to_load_the_longest_keys() {
    let mut db = Db::as_if_on_disk();
    for len in [1, 2, 100, 200, 1_000, 3_000] {
        run(&mut db, &format!("SET {} v", "k".repeat(len)));
    }
    run(&mut db, &format!("DEL {}", "k".repeat(3_000)));
    db.check_all();
    let mut needs = storage::Needs::default();
    db.needs(&args("SCAN 0 COUNT 1"), 0, &mut needs);
    let bytes = |edition| db.burden(needs.clone(), 1, edition).bytes;
    assert_eq!([Edition::Fourth, Edition::Fifth].map(bytes), [256, 256 + 1_024 + 256]);
}

#[test]
fn scripts_pay_for_their_results_and_for_each_argument() {
    for (script, more) in [
        ("return 1", 4 * 32),
        ("return ('x'):rep(3200)", (4 + 100) * 32),
        ("return {1, {double = 1e300}}", (3 * 4 + 132) * 32),
        ("redis.call('exists','','')", 4 * 32 + 3 * 256),
        // Too deep, with three parts made at each depth.
        ("local t = {1, 2, 3} t[4] = t return t", 12 * 3 * 4 * 32),
    ] {
        let [old, new] = [Edition::Seventeenth, Edition::Eighteenth].map(|edition| {
            let mut db = Db::default();
            db.begin(edition);
            execute(&mut db, at(1, 1), &["EVAL", script, "0"].iter().collect());
            db.work().done()
        });
        assert_eq!(new - old, more, "{script}");
    }
}

#[test]
fn commands_pay_for_what_they_pass_and_do_not_show() {
    let mut db = Db::default();
    for line in ["XADD x 1-1 f v", "XGROUP CREATE x g 0", "XGROUP CREATE x h 0"] {
        run(&mut db, line);
    }
    run(&mut db, "XREADGROUP GROUP g c STREAMS x >");
    run(&mut db, &format!("SADD s {}", "m".repeat(400)));
    // A list of one string, and one byte too many.
    let payload = crate::rdb::seal(b"\x01\x01\x04fourx".to_vec());
    let restore = [&b"RESTORE"[..], b"r", b"0", &payload].into_iter().collect();
    for (args, more) in [
        (args("XPENDING x g"), 2_048),
        (args("XINFO STREAM x"), 2 * 2_048),
        (args("SSCAN s 0 MATCH y"), 100),
        (restore, 8 * (4 + 24)),
    ] {
        let [old, new] = [Edition::Seventeenth, Edition::Eighteenth].map(|edition| {
            db.begin(edition);
            execute(&mut db, at(1, 1), &args);
            db.work().done()
        });
        assert_eq!(new - old, more, "{args:?}");
    }
}

#[test]
fn a_script_that_only_asks_for_rights_runs_out_of_work() {
    let script = "for i = 1, 9 do redis.acl_check_cmd('get', 'a') end";
    let ends = [Edition::Seventeenth, Edition::Eighteenth].map(|edition| {
        let mut db = Db::default();
        db.begin(edition);
        db.work().bytes((1 << 33) - 1_000);
        execute(&mut db, at(1, 1), &["EVAL", script, "0"].iter().collect()).is_error()
    });
    assert_eq!(ends, [false, true]);
}
