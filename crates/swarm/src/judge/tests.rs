//! Histories that were once called linearizable.

use super::*;

const MS: u64 = 1_000_000;

impl Seen {
    /// One more answered command of client 1 on the one key, between two times in milliseconds.
    fn then(mut self, command: Command, (from, to): (u64, u64), answer: Answer) -> Seen {
        let parts = vec![Part { key: Key::from(&b"k"[..]), command }];
        let number = self.history.invoked(1, parts, from * MS);
        self.history.returned(number, to * MS, Outcome::Ok(vec![answer]));
        self
    }

    /// The last command is another client's.
    fn by(mut self, client: u64) -> Seen {
        self.history.operations.last_mut().unwrap().process = client;
        self
    }

    fn passes(&self, workload: Workload) -> bool {
        self.judge(workload, Duration::from_millis(2), 100_000).verdict.is_ok()
    }
}

fn value(text: &str) -> Bytes {
    Bytes::from(text.as_bytes())
}

#[test]
fn a_key_must_expire_although_its_write_took_longer_than_it_was_to_live() {
    let read = |at: u64, found: Option<Bytes>| {
        let mut seen = Seen::default().then(Command::Set(value("v")), (0, 50), Answer::Done);
        seen.expiries.push((0, 20));
        seen.then(Command::Get, (at, at + 1), Answer::Value(found)).passes(Workload::Expiry)
    };
    assert!(read(51, None) && read(51, Some(value("v"))) && read(100, None));
    assert!(!read(100, Some(value("v"))));
}

#[test]
fn a_key_that_is_replaced_expires_in_its_time_or_not_at_all() {
    let replaced = |at: u64, found: Option<Bytes>| {
        let mut seen = Seen::default().then(Command::Set(value("v")), (0, 10), Answer::Done);
        seen.expiries.push((0, 20));
        let seen = seen.then(Command::GetSet(value("w")), (at, at + 1), Answer::Value(found));
        seen.passes(Workload::Expiry)
    };
    let times = [16, 18, 30, 33];
    assert_eq!(times.map(|at| replaced(at, None)), [false, true, true, true]);
    assert_eq!(times.map(|at| replaced(at, Some(value("v")))), [true, true, true, false]);
}

/// Seed 342 of `--rot` was judged for minutes.
#[test]
fn expiries_of_replaced_values_do_not_multiply_a_search() {
    let mut seen = Seen::default();
    for nth in 0..40 {
        seen.expiries.push((seen.history.len(), 1));
        seen =
            seen.then(Command::Set(value(&nth.to_string())), (2 * nth, 2 * nth + 1), Answer::Done);
    }
    let seen = seen.then(Command::Del, (80, 81), Answer::Int(1));
    let seen = seen.then(Command::Exists, (82, 83), Answer::Int(1));
    let found = seen.judge(Workload::Expiry, Duration::from_millis(200), 10_000).verdict;
    assert!(matches!(found, Verdict::Unsafe(_)), "{found:?}");
}

#[test]
fn a_pipeline_keeps_its_order() {
    let writes = [
        (Workload::Registers, Command::Set(value("1")), Answer::Done, "1"),
        (Workload::Append, Command::Append(value("a ")), Answer::Int(2), "a "),
        (Workload::Counters, Command::Incr(1), Answer::Int(1), "1"),
    ];
    for (workload, write, answer, written) in writes {
        let shown = Answer::Value(Some(value(written)));
        let read = |found: Answer| {
            let seen = Seen::default().then(write.clone(), (0, 5), answer.clone());
            let seen = seen.then(Command::Get, (0, 5), found);
            seen.then(Command::Get, (6, 7), shown.clone()).passes(workload)
        };
        assert!(read(shown.clone()), "{workload:?}");
        assert!(!read(Answer::Value(None)), "{workload:?}");
    }
}

/// Of two equal operations the search tries the one first that returns first. Found by seed 1636 of `--large`.
#[test]
fn an_operation_of_a_pipeline_is_not_put_off_for_its_like() {
    let mut seen = Seen::default()
        .then(Command::Set(value("a")), (0, 1), Answer::Done)
        .then(Command::Del, (2, 9), Answer::Int(1))
        .then(Command::GetSet(value("b")), (2, 9), Answer::Value(None))
        .then(Command::Del, (3, 8), Answer::Int(1))
        .then(Command::Get, (10, 11), Answer::Value(None));
    seen.history.operations[3].process = 2;
    assert!(seen.passes(Workload::Registers));
}

#[test]
fn a_value_is_whole_tokens_that_were_appended() {
    let read = |first: &str, last: &str| {
        Seen::default()
            .then(Command::Get, (0, 5), Answer::Value(Some(value(first))))
            .by(2)
            .then(Command::Append(value("ab ")), (0, 5), Answer::Int(3))
            .then(Command::Get, (6, 7), Answer::Value(Some(value(last))))
            .passes(Workload::Append)
    };
    assert!(read("ab ", "ab "));
    assert_eq!([read("a", "ab "), read("", "ab "), read("ab ", "ab c ")], [false; 3]);
}

#[test]
fn watch_notices_a_key_that_came_and_went() {
    let executed = |at: u64| {
        Seen::default()
            .then(Command::Get, (0, 1), Answer::Value(None))
            .then(Command::Set(value("v")), (2, 3), Answer::Done)
            .by(2)
            .then(Command::Del, (4, 5), Answer::Int(1))
            .by(2)
            .then(Command::Guard(None), (at, 7), Answer::Done)
            .passes(Workload::Transactions)
    };
    assert_eq!([3, 4, 6].map(executed), [true, false, false]);
}

#[test]
fn the_last_reads_leave_out_no_element() {
    let (workload, prng) = (Workload::Collections, stdx::Prng::new(0));
    let mut source = crate::workload::Source { workload, prng, client: 1, next: 0, padding: 0 };
    for name in crate::elements::KEYS.map(str::as_bytes) {
        let key = |args| crate::elements::operation(&args, &name.into()).unwrap().key;
        let touched: BTreeSet<Key> = (0..100).map(|_| key(source.of_collection(name))).collect();
        assert_eq!(touched, source.last_reads(name).into_iter().map(key).collect());
    }
}
