//! What FLUSHDB removes is not freed by it: somebody takes it, and frees it piece by piece.

use super::{args, at};
use crate::{Db, Flushed, execute};
use stdx::Planted;
use storage::TableId;

const KEYS: usize = 2_000;

fn run(db: &mut Db, line: &str) {
    assert!(!execute(db, at(1, 1), &args(line)).is_error(), "{line}");
}

fn filled(options: &str) -> Db {
    let mut db = Db::default();
    (0..KEYS).for_each(|i| run(&mut db, &format!("SET k{i} v{options}")));
    db
}

fn pieces(all: impl IntoIterator<Item = Flushed>) -> usize {
    all.into_iter().map(|mut it| (0..).take_while(|_| it.free_one()).count()).sum()
}

#[test]
fn each_key_and_each_expiry_is_a_piece() {
    for (options, each) in [("", 1), (" EX 100", 2)] {
        let mut db = filled(options);
        run(&mut db, "FLUSHDB");
        db.check_all();
        assert_eq!(pieces(db.take_flushed()), each * KEYS);
        assert!(db.take_flushed().is_none() && db.is_empty());
    }
}

#[test]
fn so_is_what_a_table_on_disk_has_in_memory() {
    let mut db = Db::on_disk(1 << 20, TableId { group: 1, serial: 1 }, Planted::NONE);
    (0..KEYS).for_each(|i| run(&mut db, &format!("SET k{i} v")));
    ["FLUSHDB", "SET k v", "FLUSHDB"].iter().for_each(|line| run(&mut db, line));
    // Each key, and its place among those that are to be written.
    assert_eq!(pieces(db.take_flushed()), 2 * KEYS);
    run(&mut db, "SET later v");
    assert_eq!(pieces(db.dissolve()), 2);
}

#[test]
fn a_large_collection_is_many() {
    let mut db = Db::default();
    (0..20_000).for_each(|i| run(&mut db, &format!("SADD s m{i}")));
    run(&mut db, "FLUSHDB");
    assert!(pieces(db.take_flushed()) > 100);
}

#[test]
fn a_second_flush_does_not_free_the_first() {
    let mut db = filled(" EX 100");
    ["FLUSHDB", "SET k v EX 100", "FLUSHDB"].iter().for_each(|line| run(&mut db, line));
    assert_eq!(pieces(db.take_flushed()), 2 * KEYS);
}

#[test]
fn what_a_view_shows_follows_when_it_is_thawed() {
    let mut db = filled("");
    db.freeze();
    run(&mut db, "FLUSHDB");
    assert_eq!(pieces(db.take_flushed()), 0);
    let chunks = core::iter::from_fn(|| db.chunk(1 << 10).ready());
    assert_eq!(chunks.map(|chunk| crate::entries(&chunk).unwrap().count()).sum::<usize>(), KEYS);
    db.thaw();
    assert_eq!(pieces(db.take_flushed()), KEYS);
}

#[test]
fn a_state_that_is_dissolved_gives_up_all_it_holds() {
    let mut db = filled(" EX 100");
    db.freeze();
    run(&mut db, "FLUSHDB");
    run(&mut db, "SET later v");
    assert_eq!(pieces(db.dissolve()), 2 * KEYS + 1);
}

#[test]
fn what_a_savepoint_has_copied_goes_at_once_and_what_was_deleted_in_steps() {
    let mut db = Db::default();
    (0..60_000).for_each(|i| run(&mut db, &format!("HSET h f{i} v")));
    for end in [|db: &mut Db| assert!(db.roll_back()), Db::release] {
        db.save();
        (0..5_000).for_each(|i| run(&mut db, &format!("HSET h f{i} w")));
        end(&mut db);
        assert_eq!(pieces(db.take_remains()), 0);
    }
    db.save();
    ["DEL h", "HSET h f v"].iter().for_each(|line| run(&mut db, line));
    db.release();
    assert!(pieces(db.take_remains()) > 500);
}

/// With one list of 4 MB that was deleted and filled again and again, a node grew by 50 MB a second.
#[test]
fn what_was_deleted_goes_as_fast_as_values_grow() {
    let (mut db, push) = (Db::default(), format!("RPUSH l{}", format!(" {:01000}", 0).repeat(100)));
    for _ in 0..5 {
        run(&mut db, "DEL l");
        (0..40).for_each(|_| run(&mut db, &push));
    }
    assert_eq!(pieces(db.take_remains()), 0);
}

#[test]
fn what_a_change_on_disk_has_copied_goes_at_once() {
    let mut db = Db::on_disk(1 << 20, TableId { group: 1, serial: 1 }, Default::default());
    (0..60_000).for_each(|i| run(&mut db, &format!("HSET h f{i} v")));
    let fields: String = (0..2_000).map(|i| format!(" f{i} w")).collect();
    run(&mut db, &format!("HSET h{fields}"));
    assert_eq!(pieces(db.take_remains()), 0);
}

#[test]
fn what_was_deleted_goes_as_fast_as_copies_come() {
    let mut db = Db::default();
    (0..3_000).for_each(|_| run(&mut db, &format!("RPUSH l {:01000} a", 0)));
    for _ in 0..5 {
        ["COPY l copy", "LREM copy 0 a", "DEL copy"].iter().for_each(|line| run(&mut db, line));
    }
    assert!((1..4_000).contains(&pieces(db.take_remains())), "of the last one only");
}
