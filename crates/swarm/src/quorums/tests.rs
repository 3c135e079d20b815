//! Histories that once passed.

use super::registers::{outcome, serves};
use super::*;
use check::kv::{Command, Kv, KvOp, Reply};
use check::{Budget, linearizable};

const REFUSALS: [&str; 3] = ["-CLUSTERDOWN no", "-BEHIND no", "-TRYAGAIN no"];
const UNKNOWN: &str = "-UNKNOWN outcome";

/// Whether key 0 may hold these after an acknowledged 0 and `writes`, each of which saw the one before.
fn may_hold(writes: &[(&str, &str)], standing: &[u64]) -> bool {
    let mut books = Books::default();
    for (verb, reply) in [("SET", "+OK")].iter().chain(writes) {
        let number = books.number();
        books.sent(0, number.checked_sub(1).into_iter().collect(), *verb == "DEL");
        books.answered(number, reply).unwrap();
    }
    books.read(0, &books.acked(0), &standing.iter().copied().collect()).is_ok()
}

#[test]
fn a_refused_write_neither_shows_nor_excuses_a_loss() {
    for refusal in REFUSALS {
        assert!(may_hold(&[("SET", refusal)], &[0]));
        assert!(!may_hold(&[("SET", refusal)], &[0, 1]) && !may_hold(&[("DEL", refusal)], &[]));
        let mut books = Books::default();
        books.sent(0, [].into(), false);
        books.read(0, &[].into(), &[0].into()).unwrap();
        assert!(books.answered(0, refusal).is_err(), "it was shown before it was refused");
    }
}

#[test]
fn what_stands_was_written_to_that_key() {
    assert!(!may_hold(&[], &[0, 7]) && !may_hold(&[("DEL", ":1")], &[1]));
    let mut books = Books::default();
    books.sent(1, [].into(), false);
    assert!(books.read(0, &[].into(), &[0].into()).is_err());
}

#[test]
fn an_unknown_write_happens_whole_or_not_at_all() {
    let set = ("SET", UNKNOWN);
    assert!(may_hold(&[set], &[0]) && may_hold(&[set], &[1]) && may_hold(&[set, set], &[2]));
    assert!(!may_hold(&[set], &[]) && !may_hold(&[set], &[0, 1]) && !may_hold(&[set, set], &[]));
    assert!(may_hold(&[set, ("DEL", UNKNOWN)], &[]));
}

#[test]
fn what_was_deleted_stays_away() {
    assert!(may_hold(&[("DEL", ":1")], &[]) && !may_hold(&[("DEL", ":1")], &[0]));
}

#[test]
fn only_silence_and_unknown_leave_the_outcome_of_a_register_open() {
    assert!(REFUSALS.iter().all(|text| outcome(Some(text)) == Ok(Outcome::Failed)));
    assert!([None, Some(UNKNOWN)].iter().all(|text| outcome(*text) == Ok(Outcome::Unknown)));
    assert!(["", ":1", "$2 1", "-WHAT now"].iter().all(|text| outcome(Some(text)).is_err()));
}

#[test]
fn a_lost_register_is_missed_at_the_end() {
    for key in ["r:0", "r:1", "r:2"] {
        let mut history = History::new();
        let lost = history.invoked(1, KvOp::new(key, Command::Set(b"1"[..].into())), 0);
        history.returned(lost, 1, Outcome::Ok(Reply::Done));
        serves(&mut Cluster::new(0, false, REGISTERS, Planted::NONE), &mut history).unwrap();
        assert!(linearizable(&Kv, &history, Budget::default()).violation().is_some(), "{key}");
    }
}
