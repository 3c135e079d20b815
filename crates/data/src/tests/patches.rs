//! Patches of a long string are taken back without a copy of it.

use super::{args, at, run};
use crate::{Db, execute};
use stdx::{Edition, Prng};
use wire::resp::Reply;

const LEN: u64 = 4_000;
/// Its expiry is patched as well.
const LONGER: u64 = 20_000;

/// Two strings that are patched.
fn bitmaps() -> Db {
    let mut db = Db::default();
    db.begin(Edition::NEWEST);
    for (key, len) in [LEN, LONGER].into_iter().enumerate() {
        run(&mut db, at(1, 1), &format!("SETRANGE {key} {} x", len - 1));
    }
    db
}

/// Most patch the same few bytes; some write more than is noted, or do something else to the key.
fn command(prng: &mut Prng) -> String {
    let (key, place, n) = (prng.below(2), prng.below(12), prng.below(1_000));
    match prng.below(28) {
        0 | 24 | 25 => format!("PEXPIRE {key} {}", 1 + n),
        26 => format!("PERSIST {key}"),
        27 => format!("GETEX {key} PX {}", 1 + n % 20),
        1 => format!("COPY {key} {} REPLACE", 1 - key),
        2 => format!("SET {key} {}", n.to_string().repeat(1_000)),
        3 => format!("SETRANGE {key} {LEN} {n}"),
        4 => format!("DEL {key}"),
        5..8 => format!("SETRANGE {key} {place} {}", n.to_string().repeat(100)),
        8..14 => format!("SETRANGE {key} {place} {n}"),
        14..19 => format!("BITFIELD {key} INCRBY i19 {place} {n} INCRBY u9 #{place} 3"),
        _ => format!("SETBIT {key} {} {}", n % 96, n % 2),
    }
}

#[test]
fn whatever_follows_a_patch_is_taken_back_with_it() {
    for seed in 0..200 {
        let (prng, mut db, mut twin) = (&mut Prng::new(seed), bitmaps(), bitmaps());
        for index in 2..30 {
            let lines: Vec<String> = (0..prng.range(1, 8)).map(|_| command(prng)).collect();
            let apply = |db: &mut Db| {
                for line in &lines {
                    execute(db, at(index, index), &args(line));
                    db.weigh_patched();
                }
            };
            let (is_rehearsed, stays) = (prng.chance(1, 2), prng.chance(1, 2));
            (if is_rehearsed { Db::rehearse } else { Db::save })(&mut db);
            apply(&mut db);
            if is_rehearsed {
                db.take_back();
            } else if stays {
                db.release();
                apply(&mut twin);
            } else {
                assert!(db.roll_back());
            }
            assert_ne!(db.check_sum(4_000), Some(false), "seed {seed}, {index}");
            assert_eq!((db.sum(), db.digest()), (twin.sum(), twin.digest()), "{seed}, {index}");
            db.check_all();
        }
    }
}

#[test]
fn the_string_stays_where_it_is_and_is_not_digested() {
    let mut db = bitmaps();
    let seen = |db: &Db| (db.entry(b"0").unwrap().string().unwrap().as_ptr(), db.sum.all());
    let before = seen(&db);
    for (index, end) in (2..).zip(["", "error()", "return('x'):rep(1e12)"]) {
        let script = args(&format!("EVAL redis.call('setbit',0,{index},1){end} 0"));
        db.rehearse();
        execute(&mut db, at(2, index), &script);
        db.take_back();
        db.begin(Edition::NEWEST);
        execute(&mut db, at(2, index), &script);
        assert_eq!(seen(&db), before, "{end}");
    }
    assert_eq!(db.entry(b"0").unwrap().string().unwrap()[0], 0b0011_0000);
}

/// The figures are those of e0ebefd4, which kept each string whole: replicas must count alike.
#[test]
fn a_key_is_paid_for_once_however_it_is_kept() {
    let long = format!("SETRANGE 0 0 {}", "v".repeat(1_000));
    let paid = ["SETBIT 0 1 1", "SETBIT 0 1 1,SETBIT 0 2 1,DEL 0", &long].map(|lines| {
        let mut db = bitmaps();
        db.begin(Edition::Ninth);
        db.save();
        lines.split(',').for_each(|line| _ = execute(&mut db, at(2, 2), &args(line)));
        db.work().done()
    });
    assert_eq!(paid, [2_128; 3]);
}

#[test]
fn a_new_expiry_does_what_it_did_and_is_paid_for_once() {
    let mut pair = [bitmaps(), bitmaps()];
    let prng = &mut Prng::new(1);
    for index in 2..2_000 {
        let (line, mut editions) =
            (args(&command(prng)), [Edition::Eleventh, Edition::Twelfth].into_iter());
        let [old, new] = pair.each_mut().map(|db| {
            db.begin(editions.next().unwrap());
            run(db, at(index, index), &format!("SETRANGE 1 {LONGER} x"));
            (execute(db, at(index, index), &line), db.sum(), db.expiring())
        });
        assert_eq!(old, new, "{line:?}");
    }
    let paid = [Edition::Eleventh, Edition::Twelfth].map(|edition| {
        let mut db = bitmaps();
        db.begin(edition);
        for n in 1..=10 {
            execute(&mut db, at(2, 2), &args(&format!("SETBIT 1 {n} 1")));
            execute(&mut db, at(2, 2), &args(&format!("EXPIRE 1 {n}")));
        }
        db.work().done()
    });
    assert_eq!(paid, [11 * LONGER / 4, LONGER / 4]);
}

/// They go through words of eight bytes; what they pay is a part of the log's meaning.
#[test]
fn bits_are_counted_and_found_as_one_by_one() {
    const BITS: usize = 200;
    let (prng, mut db) = (&mut Prng::new(1), Db::default());
    for _ in 0..2_000 {
        let (usual, from) = (prng.chance(1, 2), prng.index(BITS));
        let (to, wanted) = (from + prng.index(BITS - from), prng.chance(1, 2));
        let bits: Vec<bool> = (0..BITS).map(|_| usual != prng.chance(1, 100)).collect();
        for (place, bit) in bits.iter().enumerate() {
            execute(&mut db, at(1, 1), &args(&format!("SETBIT b {place} {}", u8::from(*bit))));
        }
        let mut ask = |line: String| {
            db.begin(Edition::NEWEST);
            let reply = execute(&mut db, at(1, 1), &args(&format!("{line} {from} {to} BIT")));
            (reply, from / 8 + db.work().done() as usize - 1)
        };
        let count = bits[from..=to].iter().filter(|it| **it).count();
        assert_eq!(ask("BITCOUNT b".into()), (Reply::int(count), to / 8));
        let found = (from..=to).find(|place| bits[*place] == wanted);
        let expected = (found.map_or(Reply::Int(-1), Reply::int), found.unwrap_or(to) / 8);
        assert_eq!(ask(format!("BITPOS b {}", u8::from(wanted))), expected);
    }
}
