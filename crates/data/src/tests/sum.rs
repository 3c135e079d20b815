//! The sum that is kept is that of the entries, whatever changes them and wherever a scan is.

use crate::{Context, Db, execute};
use stdx::{Mutant, Planted, Prng};
use wire::resp::Args;

fn random(db: &mut Db, prng: &mut Prng, index: u64) {
    let key = prng.below(200);
    let line = match prng.below(8) {
        0 => format!("DEL k{key}"),
        1 => format!("SET k{key} v PX {}", 1 + prng.below(50)),
        2 if prng.chance(1, 60) => "FLUSHALL".into(),
        3 => format!("APPEND k{key} x"),
        _ => format!("SET k{key} {}", prng.below(1_000)),
    };
    let cx = Context { now_ms: index, committed_ms: index, index, seed: 0, taken: 0 };
    execute(db, cx, &line.split(' ').map(str::as_bytes).collect::<Args>());
    if prng.chance(1, 10) {
        db.expire_due(index, 4);
    }
}

/// Whether any scan finds the sum wrong.
fn wrong(planted: Planted, seed: u64) -> bool {
    let mut prng = Prng::new(seed);
    let mut db = Db::default();
    db.plant(planted);
    let (mut wrong, mut ends) = (false, 0);
    for index in 1..4_000 {
        random(&mut db, &mut prng, index);
        if prng.chance(1, 3) {
            let slice = 1 + prng.index(20_000);
            let end = db.check_sum(slice);
            ends += u64::from(end.is_some());
            wrong |= end == Some(false);
        }
    }
    assert!(ends > 10, "seed {seed}: the scans came to no end");
    wrong
}

#[test]
fn a_scan_amid_writes_agrees_with_the_sum() {
    for seed in 0..20 {
        assert!(!wrong(Planted::NONE, seed), "seed {seed}");
    }
}

#[test]
fn a_sum_that_skips_removals_is_found_by_the_scan() {
    for seed in 0..5 {
        assert!(wrong(Planted::one(Mutant::SumSkipsRemovals), seed), "seed {seed}");
    }
}

#[test]
fn equal_states_have_equal_sums_whatever_came_first() {
    let mut prng = Prng::new(3);
    let mut db = Db::default();
    (1..2_000).for_each(|index| random(&mut db, &mut prng, index));
    let mut chunks = Vec::new();
    db.freeze();
    while let storage::Lookup::Ready(Some(chunk)) = db.chunk(500) {
        chunks.push(chunk);
    }
    db.thaw();
    let mut other = Db::default();
    other.set_removals(&db.removals()).unwrap();
    chunks.iter().rev().for_each(|chunk| other.load_chunk(chunk).unwrap());
    assert_eq!((other.sum(), other.digest()), (db.sum(), db.digest()));
    execute(
        &mut other,
        Context { index: 5_000, ..Context::default() },
        &["SET", "k1", "?"].iter().collect(),
    );
    assert_ne!(other.sum(), db.sum());
}

/// Beside a table that writes each string anew; amid scans and rehearsals, and under a snapshot.
#[test]
fn strings_that_are_patched_are_as_if_written_anew() {
    for seed in 0..20 {
        let (mut prng, mut db, mut twin) = (Prng::new(seed), Db::default(), Db::as_if_on_disk());
        let mut shown = Vec::new();
        for index in 1..1_000 {
            let (key, at, bit) = (prng.below(8), prng.below(500), prng.below(2));
            let line = match prng.below(12) {
                0 => format!("PEXPIRE {key} {at}"),
                1 => format!("COPY {key} {bit} REPLACE"),
                2 => format!("GET {key}"),
                3 => format!("SET {key} {}", "v".repeat(500)),
                4..6 => format!("SETRANGE {key} {at} {index}"),
                6..8 => format!("BITFIELD {key} INCRBY i9 #{at} 3 INCRBY i9 #{at} -{}", 3 + bit),
                _ => format!("SETBIT {key} {} {bit}", 7 * at),
            };
            let (cx, args) = (super::at(index, index), super::args(&line));
            match prng.below(20) {
                0..4 => assert_ne!(db.check_sum(4_000), Some(false), "seed {seed}, {index}"),
                4 => {
                    db.rehearse();
                    execute(&mut db, cx, &args);
                    db.take_back();
                }
                _ => {}
            }
            shown.push([&mut db, &mut twin].map(|it| {
                it.listen(true);
                (execute(it, cx, &args), it.take_events(), it.sum())
            }));
        }
        assert!(shown.iter().all(|[one, other]| one == other), "seed {seed}");
        let digest = db.digest();
        db.freeze();
        (0..8).for_each(|key| {
            _ = super::run(&mut db, super::at(0, 1_000), &format!("SETRANGE {key} 0 !"));
        });
        let chunks = super::replicas::snapshot(&mut db, &mut prng);
        assert_eq!(
            super::replicas::load(&chunks, &twin.removals()).digest(),
            digest,
            "seed {seed}"
        );
    }
}

#[test]
fn a_bit_of_a_long_string_is_set_in_its_place() {
    let mut db = Db::default();
    let places = ["SETBIT b 99999 1", "SETBIT b 7 1", "SETRANGE b 9 x", "BITFIELD b SET u8 3 7"]
        .map(|line| {
            super::run(&mut db, super::at(1, 1), line);
            (db.entry(b"b").unwrap().string().unwrap().as_ptr(), db.work().done())
        });
    assert_eq!(places, [places[0]; 4]);
    super::run(&mut db, super::at(1, 2), "SETBIT b 99999 0");
    assert_eq!(db.work().done(), 2 * places[0].1, "each entry pays once");
}
