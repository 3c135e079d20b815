//! What etcd's documentation says; `oracles/etcd` compares with etcd itself.

use super::message::*;
use super::{Error, PREFIX, command};
use crate::{Context, Db, Unready, execute, read};
use prost::Message;
use stdx::{Edition, Mutant, Planted, Prng};
use wire::resp::{Args, Reply};

#[derive(Default)]
struct Store {
    db: Db,
    cx: Context,
}

impl Store {
    fn entry(&mut self, args: &Args) -> Reply {
        self.cx.index += 1;
        let before = self.db.digest();
        let reply = execute(&mut self.db, self.cx, args);
        self.db.check_all();
        assert!(!reply.is_error() || self.db.digest() == before, "a refusal has changed something");
        reply
    }

    fn ask(&mut self, request: Request) -> Result<Response, Reply> {
        let args = command(request)?;
        let reads = args.is(0, "etcd_ro");
        match if reads { read(&self.db, self.cx, &args).unwrap() } else { self.entry(&args) } {
            Reply::Bulk(bytes) => Ok(ResponseOp::decode(&*bytes).unwrap().response.unwrap()),
            error => Err(error),
        }
    }

    /// `key=value created/modified/version` of each, and the count.
    fn shows(&mut self, range: RangeRequest) -> String {
        let Ok(Response::Range(found)) = self.ask(Request::Range(range)) else { panic!("refused") };
        let one = |it: &KeyValue| {
            let (key, value) = (it.key.escape_ascii(), it.value.escape_ascii());
            format!("{key}={value} {}/{}/{}, ", it.create_revision, it.mod_revision, it.version)
        };
        let more = if found.more { "more " } else { "" };
        format!("{}{more}of {}", found.kvs.iter().map(one).collect::<String>(), found.count)
    }
}

fn filled() -> Store {
    let mut store = Store::default();
    for (key, value) in [("c", "1"), ("a", "2"), ("b", "3"), ("c", "0")] {
        store.ask(put(key, value)).unwrap();
    }
    store
}

fn put(key: &str, value: &str) -> Request {
    Request::Put(PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() })
}

fn delete(key: &str, end: &str) -> Request {
    Request::DeleteRange(DeleteRangeRequest {
        key: key.into(),
        range_end: end.into(),
        prev_kv: true,
    })
}

fn range(key: &str, end: &str) -> RangeRequest {
    RangeRequest { key: key.into(), range_end: end.into(), ..RangeRequest::default() }
}

fn all() -> RangeRequest {
    range("\0", "\0")
}

/// If `key` was last written at `revision`.
fn txn((key, revision): (&str, i64), success: &[Request], failure: &[Request]) -> Request {
    let ops =
        |all: &[Request]| all.iter().map(|it| RequestOp { request: Some(it.clone()) }).collect();
    let (target, operand) = (CompareTarget::Mod.into(), Some(Operand::Mod(revision)));
    let compare = vec![Compare { key: key.into(), target, operand, ..Compare::default() }];
    Request::Txn(TxnRequest { compare, success: ops(success), failure: ops(failure) })
}

#[test]
fn ranges_are_filtered_then_sorted_then_cut() {
    let mut store = filled();
    let (by_value, down) = (SortTarget::Value.into(), SortOrder::Descend.into());
    for (asked, shown) in [
        (all(), "a=2 2/2/1, b=3 3/3/1, c=0 1/4/2, of 3"),
        (range("b", ""), "b=3 3/3/1, of 1"),
        (range("aa", "c"), "b=3 3/3/1, of 1"),
        (range("c", "a"), "of 0"),
        (
            RangeRequest { limit: 1, sort_target: by_value, keys_only: true, ..all() },
            "c= 1/4/2, more of 3",
        ),
        (
            RangeRequest { limit: 2, sort_order: down, max_mod_revision: 3, ..all() },
            "b=3 3/3/1, a=2 2/2/1, of 3",
        ),
        (RangeRequest { count_only: true, revision: 4, ..all() }, "of 3"),
    ] {
        assert_eq!(store.shows(asked), shown);
    }
    store.ask(delete("b", "\0")).unwrap();
    store.ask(put("c", "new")).unwrap();
    assert_eq!(store.shows(all()), "a=2 2/2/1, c=new 6/6/1, of 2");
}

#[test]
fn nested_conditions_see_the_state_before_the_request() {
    let shown = |planted| {
        let mut store = filled();
        store.db.plant(planted);
        let inner = txn(("a", 2), &[put("b", "before")], &[put("b", "after")]);
        store.ask(txn(("none", 0), &[put("a", "x"), inner], &[])).unwrap();
        store.shows(range("a", "c"))
    };
    assert_eq!(shown(Planted::NONE), "a=x 2/5/2, b=before 3/5/2, of 2");
    assert_ne!(shown(Planted::one(Mutant::CompareLate)), shown(Planted::NONE));
}

#[test]
fn a_refusal_anywhere_in_a_transaction_leaves_all_undone() {
    let blank = || PutRequest { key: "z".into(), ..PutRequest::default() };
    for (second, error) in [
        (put("", ""), Error::NO_KEY),
        (put("a", "again"), Error::DUPLICATE),
        (txn(("a", 9), &[delete("\0", "\0")], &[]), Error::DUPLICATE),
        (txn(("a", 9), &vec![Request::Range(all()); 127], &[]), Error::TOO_MANY),
        (put("z", &"x".repeat(super::MAX_REQUEST)), Error::TOO_LARGE),
        (Request::Put(PutRequest { lease: 7, ignore_value: true, ..blank() }), Error::NO_LEASE),
        (Request::Put(PutRequest { ignore_value: true, ..blank() }), Error::NOT_FOUND),
        (Request::Range(RangeRequest { revision: 3, ..all() }), Error::COMPACTED),
        (Request::Range(RangeRequest { revision: 9, ..all() }), Error::FUTURE),
    ] {
        assert_eq!(filled().ask(txn(("a", 2), &[put("a", "x"), second], &[])), Err(error.into()));
    }
}

#[test]
fn what_redis_clients_write_is_seen_and_expires() {
    let mut store = Store::default();
    for line in [
        "SET etcd:a 1 PX 10",
        "SET etcd:b 2",
        "SADD etcd:c x",
        "SET other 3",
        "RENAME etcd:b etcd:d",
    ] {
        store.entry(&line.split(' ').collect());
    }
    assert_eq!(store.shows(all()), "a=1 1/1/1, d=2 5/5/1, of 2");
    store.cx.now_ms = 10;
    assert_eq!(
        read(&store.db, store.cx, &command(Request::Range(all())).unwrap()),
        Err(Unready::Due)
    );
    store.db.expire_due(10, 1);
    store.db.check_all();
    store.entry(&["FLUSHDB"].iter().collect());
    assert_eq!(store.shows(all()), "of 0");
}

#[test]
fn a_response_and_the_work_for_it_are_bounded() {
    let mut store = Store::default();
    store.ask(put("a", &"x".repeat(1 << 20))).unwrap();
    let said = store.ask(txn(("a", 1), &vec![Request::Range(all()); 100], &[]));
    assert_eq!(said, Err(Reply::err("ERR done, but the response has more than 33554432 bytes")));
    for key in 0..2_000 {
        execute(&mut store.db, store.cx, &command(put(&key.to_string(), "")).unwrap());
    }
    let counts = vec![Request::Range(RangeRequest { count_only: true, ..all() }); 100];
    assert_eq!(store.ask(txn(("a", 1), &counts, &[])), Err(Error::TOO_MANY.into()));
}

#[test]
fn any_bytes_under_any_of_the_commands_end_in_a_reply() {
    let inner = txn(("c", 4), &[delete("b", "c")], &[Request::Range(all())]);
    let whole = command(txn(("a", 2), &[put("a", "x"), inner], &[put("b", "y")])).unwrap();
    let (mut prng, mut done) = (Prng::new(1), 0);
    for _ in 0..10_000 {
        let mut bytes = whole.get(2).to_vec();
        let at = prng.index(bytes.len());
        bytes[at] = prng.next_u64() as u8;
        let name = prng.pick(&["etcd", "etcd_del", "etcd_ro"]).as_bytes();
        done += usize::from(!filled().entry(&[name, PREFIX, &bytes].iter().collect()).is_error());
    }
    assert!(done > 100, "only {done} were requests");
}

#[test]
fn long_values_that_are_sorted_count_in_a_strict_entry() {
    let mut store = Store::default();
    for key in ["a", "b", "c", "d"] {
        store.ask(put(key, &key.repeat(1 << 20))).unwrap();
    }
    let sorted = RangeRequest { sort_target: SortTarget::Value.into(), keys_only: true, ..all() };
    let request = txn(("a", 1), &vec![Request::Range(sorted); 100], &[]);
    assert!(store.ask(request.clone()).is_ok());
    store.db.begin(Edition::NEWEST);
    assert_eq!(store.ask(request), Err(Error::TOO_MANY.into()));
}
