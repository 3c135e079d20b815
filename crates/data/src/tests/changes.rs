//! A copy made piece by piece while everything changes is what is there in the end.

use super::random_command;
use crate::{Attempt, Changed, Context, Db, Left, execute};
use stdx::Prng;

/// The entries alone, whenever they were written.
fn content(db: &Db) -> u64 {
    let (chunk, next) = db.slice(0, usize::MAX, &|_| true).expect("in memory");
    assert_eq!(next, 0, "more than a step");
    let mut alone = Db::default();
    alone.receive(&chunk, 1).expect("just written");
    alone.digest()
}

fn attempt(epoch: u64, name: u64) -> Attempt {
    Attempt { epoch, name, in_parts: true }
}

fn piece(db: &mut Db, name: u64, number: u64) -> Option<Changed> {
    db.choose_changed((name, number), 60, &|_| true)?;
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
            let cx = Context { now_ms, committed_ms: now_ms, index: self.index, seed: self.index };
            self.from.expire_due(now_ms, 4);
            execute(&mut self.from, cx, &random_command(&mut self.prng));
        }
    }

    /// Whether there is more.
    fn catch_up(&mut self, since: u64, number: u64) -> Option<bool> {
        let asked = |from: &mut Db| piece(from, since, number);
        let mut piece = asked(&mut self.from)?;
        if self.prng.chance(1, 4) {
            // The answer was lost, and somebody has written meanwhile.
            self.change();
            piece = asked(&mut self.from)?;
        }
        self.to.catch_up(&piece.gone, &piece.chunk, self.index).expect("just written");
        Some(piece.left != Left::Nothing)
    }

    fn copy(&mut self) -> Option<()> {
        let (since, mut at) = (self.index, 0);
        self.from.follow(attempt(1, since));
        loop {
            let (chunk, next) = self.from.slice_ahead(at, 60, &|_| true).expect("in memory");
            self.to.receive(&chunk, self.index).expect("just written");
            self.change();
            at = next;
            if at == 0 {
                break;
            }
        }
        let mut number = 1;
        while self.catch_up(since, number)? || number < 5 {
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

#[test]
fn what_changes_while_it_is_copied_is_copied_again() {
    let mut whole = 0;
    for seed in 0..300 {
        let (prng, from, to) = (Prng::new(seed), Db::default(), Db::default());
        let mut it = Copied { prng, from, to, index: 1 };
        (0..20).for_each(|_| it.change());
        if it.copy().is_some() {
            whole += 1;
            assert_eq!(content(&it.to), content(&it.from), "seed {seed}");
        } else {
            assert!(!it.from.follows(it.index), "seed {seed}: it was not all flushed");
        }
    }
    assert!(whole > 100, "{whole} of 300 copies came to an end");
}

#[test]
fn nobody_remembers_what_was_before() {
    let mut db = Db::default();
    assert!(!db.follows(3) && piece(&mut db, 3, 1).is_none());
    assert_eq!(db.follow(attempt(1, 2)), Some(2));
    assert_eq!(db.follow(attempt(2, 3)), Some(3));
    assert_eq!(db.follow(attempt(1, 5)), None, "an earlier one, late");
    assert!(db.follows(3) && !db.follows(2));
    assert!(piece(&mut db, 3, 2).is_none(), "the second before the first");
    assert!(piece(&mut db, 3, 1).is_some());
    assert_eq!(db.follow(attempt(2, 4)), Some(3), "its first request has come again");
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
    from.follow(attempt(1, 1));
    assert_eq!(from.slice_ahead(0, 60, &|_| true), Some((Db::empty_chunk(), 0)));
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
