//! A copy made piece by piece while everything changes is what is there in the end.

use super::random_command;
use crate::{Attempt, Changed, Context, Db, Left, execute};
use placement::Slice;
use stdx::{Mutant, Planted, Prng};

/// The entries alone, whenever they were written.
fn content(db: &Db) -> u64 {
    let (chunk, next) = db.slice(0, usize::MAX, &wanted).expect("in memory");
    assert_eq!(next, 0, "more than a step");
    let mut alone = Db::default();
    alone.receive(&chunk, 1).expect("just written");
    alone.digest()
}

fn slice() -> Slice {
    Slice::Range { from: b"5".into(), to: None }
}

fn wanted(key: &[u8]) -> bool {
    slice().holds(placement::own("orders", key))
}

fn follow(db: &mut Db, epoch: u64, name: u64) -> Option<u64> {
    db.follow(Attempt { epoch, name, in_parts: true }, ("orders", &slice()), 60)
}

fn set(db: &mut Db, rest: &str) {
    execute(db, Context { index: 1, ..Context::default() }, &super::args(&format!("SET {rest}")));
}

fn piece(db: &mut Db, name: u64, number: u64) -> Option<Changed> {
    _ = db.choose_changed((name, number), 60)?;
    db.changed(60)
}

/// A state that random commands change, and what is copied of it.
struct Copied {
    prng: Prng,
    from: Db,
    to: Db,
    index: u64,
}

impl Copied {
    fn change(&mut self) {
        for _ in 0..self.prng.below(20) {
            self.index += 1;
            let now_ms = self.index / 4;
            let cx = Context {
                now_ms,
                committed_ms: now_ms,
                index: self.index,
                seed: self.index,
                taken: 0,
            };
            self.from.expire_due(now_ms, 4);
            execute(&mut self.from, cx, &random_command(&mut self.prng));
        }
    }

    fn catch_up(&mut self, since: u64, number: u64) -> Option<Left> {
        let asked = |from: &mut Db| piece(from, since, number);
        let mut piece = asked(&mut self.from)?;
        if self.prng.chance(1, 4) {
            // The answer was lost, and somebody has written meanwhile.
            self.change();
            piece = asked(&mut self.from)?;
        }
        self.to.catch_up(&piece.gone, &piece.chunk, self.index).expect("just written");
        Some(piece.left)
    }

    fn copy(&mut self) -> Option<()> {
        let (since, mut at, mut number) = (self.index, 0, 1);
        follow(&mut self.from, 1, since);
        loop {
            let (chunk, next) = self.from.slice_ahead(at, 60, &wanted).expect("in memory");
            self.to.receive(&chunk, self.index).expect("just written");
            if self.prng.chance(1, 4) {
                self.from.slice_ahead(0, 60, &wanted); // The first request, once more.
            }
            self.change();
            let mut changes = self.prng.chance(1, 4);
            while changes {
                changes = self.catch_up(since, number)? == Left::Parts;
                number += 1;
            }
            at = next;
            if at == 0 {
                break;
            }
        }
        while self.catch_up(since, number)? != Left::Nothing || number < 5 {
            number += 1;
        }
        // Nothing changes any more.
        loop {
            number += 1;
            let piece = piece(&mut self.from, since, number)?;
            self.to.catch_up(&piece.gone, &piece.chunk, self.index).expect("just written");
            if piece.left == Left::Nothing {
                return Some(());
            }
        }
    }
}

/// The seeds whose copy differs.
fn miscopied(planted: Planted) -> Vec<u64> {
    let (mut whole, mut wrong) = (0, Vec::new());
    for seed in 0..300 {
        let (prng, from, to) = (Prng::new(seed), Db::default(), Db::default());
        let mut it = Copied { prng, from, to, index: 1 };
        it.from.sum.planted = planted;
        (0..20).for_each(|_| it.change());
        if it.copy().is_some() {
            whole += 1;
            wrong.extend((content(&it.to) != content(&it.from)).then_some(seed));
        } else {
            assert!(!it.from.follows(it.index), "seed {seed}: it was not all flushed");
        }
    }
    assert!(whole > 100, "{whole} of 300 copies came to an end");
    wrong
}

#[test]
fn what_changes_while_it_is_copied_is_copied_again() {
    assert_eq!(miscopied(Planted::NONE), [0; 0]);
    assert!(!miscopied(Planted::one(Mutant::PassGoesBack)).is_empty());
}

#[test]
fn only_what_was_copied_is_remembered() {
    let mut db = Db::default();
    let write = |db: &mut Db| (100..1_000).for_each(|n| set(db, &format!("orders:{n} v")));
    write(&mut db);
    follow(&mut db, 1, 1);
    let (mut at, mut to) = (0, Db::default());
    while to.len() < 500 {
        let (chunk, next) = db.slice_ahead(at, 2_000, &wanted).expect("in memory");
        to.receive(&chunk, 1).expect("just written");
        write(&mut db);
        assert_eq!(db.lag().keys, to.len() as u64);
        at = next;
    }
}

#[test]
fn a_busy_key_keeps_no_other_waiting() {
    let (mut db, mut to) = (Db::default(), Db::default());
    follow(&mut db, 1, 1);
    db.slice_ahead(0, 60, &wanted);
    for number in 1..=20 {
        (0..20).for_each(|n| set(&mut db, &format!("k{n} v")));
        let given = piece(&mut db, 1, number).expect("it is followed");
        to.catch_up(&given.gone, &given.chunk, 1).expect("just written");
    }
    assert_eq!(to.len(), 20);
}

#[test]
fn nobody_remembers_what_was_before() {
    let mut db = Db::default();
    assert!(!db.follows(3) && piece(&mut db, 3, 1).is_none());
    assert_eq!(follow(&mut db, 1, 2), Some(2));
    assert_eq!(follow(&mut db, 2, 3), Some(3));
    assert_eq!(follow(&mut db, 1, 5), None, "an earlier one, late");
    assert!(db.follows(3) && !db.follows(2));
    assert!(piece(&mut db, 3, 2).is_none(), "the second before the first");
    assert!(piece(&mut db, 3, 1).is_some());
    assert_eq!(follow(&mut db, 2, 4), Some(3), "its first request has come again");
    assert!(piece(&mut db, 3, 2).is_some());
    db.clear();
    assert!(!db.follows(3), "all keys went, and it knows of none");
}

#[test]
fn long_collections_of_every_kind_go_in_parts() {
    let (mut from, mut to) = (Db::default(), Db::default());
    let grow = |db: &mut Db, n: u64| {
        for line in ["RPUSH l #", "SADD s m#", "HSET h # v", "ZADD z # m#", "XADD x #-1 f v"] {
            let line = line.replace('#', &format!("{n:09}"));
            let cx = Context { index: n, ..Context::default() };
            assert!(!execute(db, cx, &super::args(&line)).is_error(), "{line}");
        }
    };
    (1..2_000).for_each(|n| grow(&mut from, n));
    follow(&mut from, 1, 1);
    assert_eq!(from.slice_ahead(0, 60, &wanted), Some((Db::empty_chunk(), 0)));
    for number in 1.. {
        let given = piece(&mut from, 1, number).expect("it is followed");
        assert!(given.chunk.len() < 10_000, "{} bytes", given.chunk.len());
        to.catch_up(&given.gone, &given.chunk, 1).expect("just written");
        if number < 9 {
            grow(&mut from, 2_000 + number);
        } else if given.left == Left::Nothing {
            break;
        }
    }
    to.check_all();
    assert_eq!(content(&to), content(&from));
}

/// A hundred keys that were all copied.
fn passed(value: &str) -> Db {
    let mut db = Db::default();
    (0..100).for_each(|n| set(&mut db, &format!("k{n} {value}")));
    follow(&mut db, 1, 1);
    db.slice_ahead(0, usize::MAX, &wanted);
    db
}

#[test]
fn keys_that_outgrow_their_piece_push_others_into_the_next() {
    for (planted, left) in [(Planted::NONE, 2), (Planted::one(Mutant::ForgetChosen), 1)] {
        let mut db = passed("v");
        db.sum.planted = planted;
        ["a v", "b v"].iter().for_each(|rest| set(&mut db, rest));
        let key = db.choose_changed((1, 1), 500).and_then(Iterator::last).expect("both")[0];
        set(&mut db, &format!("{} {}", char::from(key), "v".repeat(500)));
        db.changed(500);
        assert_eq!(db.lag().keys, left);
    }
}

#[test]
fn writers_pay_for_what_they_overwrite_but_not_for_what_expires() {
    let mut db = passed("v");
    (0..10).for_each(|n| set(&mut db, &format!("k{n} w")));
    assert!(db.outruns_copy());
    let mut db = passed("v PX 5");
    db.expire_due(9, 100);
    assert_eq!((db.lag().keys, db.outruns_copy()), (100, false));
}

#[test]
fn a_step_earns_though_it_finds_nothing_but_not_twice() {
    let mut db = Db::default();
    (0..100).for_each(|n| set(&mut db, &format!("k{n} v")));
    follow(&mut db, 1, 1);
    let (_, at) = db.slice_ahead(0, 500, &wanted).expect("in memory");
    for n in (0..100).filter(|n| storage::hash_of(format!("k{n}").as_bytes()) < at).take(5) {
        set(&mut db, &format!("k{n} {}", "v".repeat(60)));
    }
    piece(&mut db, 1, 1); // Of five pieces, four were saved up; this pays for half a one.
    db.slice_ahead(0, 500, &wanted);
    assert!(db.outruns_copy());
    db.slice_ahead(at, 500, &|_| false);
    assert!(!db.outruns_copy());
}
