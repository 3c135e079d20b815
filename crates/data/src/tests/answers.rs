//! Replies that would be too long.

use super::{args, at};
use crate::{Db, LONGEST_REPLY, execute};
use stdx::Edition;
use wire::resp::Reply;

const MAX_VALUE: usize = 4 << 20;
/// Eight fit a reply.
const ELEMENTS: usize = 10;

fn run_by(edition: Edition, db: &mut Db, line: &str) -> Reply {
    db.begin(edition);
    execute(db, at(1, 1), &args(line))
}

fn run(db: &mut Db, line: &str) -> Reply {
    let reply = run_by(Edition::Seventh, db, line);
    assert!(reply.weight() <= MAX_VALUE + LONGEST_REPLY, "{line}");
    reply
}

/// After each line was run for each element: `#` is its number, and its bytes come last.
fn filled(lines: &[&str]) -> Db {
    let mut db = Db::new(MAX_VALUE);
    for (line, n) in lines.iter().flat_map(|it| (1..=ELEMENTS).map(move |n| (it, n))) {
        let (head, element) = (args(&line.replace('#', &n.to_string())), vec![n as u8; MAX_VALUE]);
        let command = head.iter().chain([&element[..]]).collect();
        assert!(!execute(&mut db, at(1, 1), &command).is_error());
    }
    run(&mut db, "XGROUP CREATE x g 0 MKSTREAM");
    db
}

fn elements(reply: &Reply) -> usize {
    reply.weight() / MAX_VALUE
}

#[test]
fn what_cannot_be_answered_is_not_taken() {
    for (fill, lines) in [
        (
            "RPUSH k",
            "LPOP k 9, RPOP k 9, LMPOP 1 k LEFT COUNT 9, BLMPOP 0 1 k RIGHT COUNT 9, LRANGE k 0 8",
        ),
        ("SADD k", "SPOP k 9, SRANDMEMBER k 9, SMEMBERS k, SUNION k"),
        (
            "ZADD k #",
            "ZPOPMIN k 9, ZPOPMAX k 9, ZMPOP 1 k MIN COUNT 9, ZRANGE k 0 8, ZUNION 1 k WITHSCORES",
        ),
        ("HSET k #", "HGETALL k, HVALS k, HRANDFIELD k 9 WITHVALUES"),
        (
            "XADD x # f",
            "XRANGE x - +, XREVRANGE x + -, XINFO STREAM x FULL, XCLAIM x g c 0 1 2 3 1 2 3 1 2 3 FORCE",
        ),
    ] {
        let mut db = filled(&[fill]);
        let before = db.digest();
        for line in lines.split(", ") {
            assert!(
                elements(&run_by(Edition::Sixth, &mut db.clone(), line)) > 8,
                "old logs: {line}"
            );
            let said = run(&mut db, line);
            assert!(matches!(said, Reply::Error(it) if it.contains("nothing was done")), "{line}");
            assert!(db.work().is_enough(), "{line} could be repeated for nothing");
        }
        assert_eq!(db.digest(), before, "{fill}");
    }
    assert_eq!(elements(&run(&mut filled(&["RPUSH k"]), "LPOP k 8")), 8);
}

#[test]
fn a_backlog_is_read_in_parts_and_only_what_is_shown_is_given() {
    let mut db = filled(&["XADD x # f", "XADD y # f"]);
    run(&mut db, "XGROUP CREATE y g 0");
    let new = "XREADGROUP GROUP g c STREAMS x y > >";
    assert_eq!(elements(&run_by(Edition::Sixth, &mut db.clone(), new)), 20);
    for (line, shown) in [
        ("XREAD STREAMS x y 0 0", 8),
        (new, 8),
        (new, 8),
        (new, 4),
        (new, 0),
        ("XREADGROUP GROUP g c STREAMS x 0", 8),
        ("XAUTOCLAIM x g d 0 0", 8),
        ("XREADGROUP GROUP g c STREAMS x 0", 2),
    ] {
        assert_eq!(elements(&run(&mut db, line)), shown, "{line}");
    }
    let said = run(&mut db, "XAUTOCLAIM y g d 0 0");
    assert!(matches!(said, Reply::Array(it) if it[0] == Reply::bulk("9-0")));
    let said = run(&mut db, "XREADGROUP GROUP g d STREAMS x y 0 0");
    assert!(matches!(said, Reply::Named(it) if it.len() == 1), "as if nothing were pending in y");
}

#[test]
fn prices_of_the_seventh_edition_stay_as_they_are() {
    let mut db = filled(&[]);
    for line in ["SET s text", "HSET h f text", "XADD x 1 f v", "XREADGROUP GROUP g c STREAMS x >"]
    {
        run(&mut db, line);
    }
    for (line, price) in
        [("INCRBYFLOAT s 1", 8), ("HINCRBYFLOAT h f 1", 8), ("XAUTOCLAIM x g d 9 0", 2_048)]
    {
        for (edition, price) in [(Edition::Sixth, 0), (Edition::Seventh, price)] {
            run_by(edition, &mut db, line);
            assert_eq!(db.work().done(), price, "{line}");
        }
    }
}

#[test]
fn millions_of_empty_elements_are_neither_sorted_nor_listed() {
    let mut db = Db::new(MAX_VALUE);
    let push = ["RPUSH", "l"].into_iter().chain(core::iter::repeat_n("", 1 << 20)).collect();
    (0..8).for_each(|_| _ = execute(&mut db, at(1, 1), &push));
    run(&mut db, "RPUSH l x");
    let sort = "SORT l BY nosort LIMIT 0 1";
    assert!(run(&mut db, sort).is_error() && !run_by(Edition::Sixth, &mut db, sort).is_error());
    assert!(run(&mut db, "LRANGE l 0 -1").is_error());
}

#[test]
fn no_entry_is_added_that_might_not_be_answered() {
    let line = format!("XADD x * {}", ["x".repeat(MAX_VALUE).as_str(); 6].join(" "));
    let mut db = Db::new(MAX_VALUE);
    assert!(run(&mut db, &line).is_error() && !run_by(Edition::Sixth, &mut db, &line).is_error());
}
