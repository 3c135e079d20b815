//! Hashes, sets, sorted sets and lists, for the model of strings: a field or member is a key of its own, and a list is
//! the string of its elements, each of which ends with a blank.

use crate::judge::Operations;
use crate::model::{Answer, Command, Part, elements};
use crate::workload::{Source, args};
use check::Key;
use check::Outcome;
use std::collections::BTreeMap;
use stdx::Bytes;
use wire::resp::Args;

/// The keys of this workload: one of each type.
pub(crate) const KEYS: [&str; 4] = ["hash", "set", "sorted", "list"];
const FIELDS: [&[u8]; 3] = [b"a", b"b", b"c"];

impl Source {
    fn field(&mut self) -> &'static [u8] {
        self.prng.pick::<&[u8]>(&FIELDS)
    }

    /// An element that no other push has.
    pub(crate) fn element(&mut self) -> String {
        self.next += 1;
        format!("{}:{:04} ", self.client, self.next)
    }

    /// A command on one element, or on the whole list.
    pub(crate) fn of_collection(&mut self, name: &[u8]) -> Args {
        let field = self.field();
        let verb = self.prng.below(40);
        match (name, verb) {
            (b"hash", 0..=15) => args(&[b"HGET", name, field]),
            (b"hash", 16..=27) => args(&[b"HSET", name, field, &self.value()]),
            (b"hash", 28..=31) => args(&[b"HSETNX", name, field, &self.value()]),
            (b"hash", _) => args(&[b"HDEL", name, field]),
            (b"set", 0..=15) => args(&[b"SISMEMBER", name, field]),
            (b"set", 16..=27) => args(&[b"SADD", name, field]),
            (b"set", _) => args(&[b"SREM", name, field]),
            (b"sorted", 0..=15) => args(&[b"ZSCORE", name, field]),
            (b"sorted", 16..=31) => {
                let score = self.prng.range(1, 1 << 40).to_string();
                args(&[b"ZADD", name, score.as_bytes(), field])
            }
            (b"sorted", _) => args(&[b"ZREM", name, field]),
            (_, 0..=15) => args(&[b"LRANGE", name, b"0", b"-1"]),
            (_, 16..=38) => args(&[b"RPUSH", name, self.element().as_bytes()]),
            (_, _) => args(&[b"LPOP", name]),
        }
    }

    /// What shows at the end that the cluster takes writes.
    pub(crate) fn last_of_collection(&mut self, name: &[u8]) -> Args {
        match name {
            b"list" => args(&[b"RPUSH", name, self.element().as_bytes()]),
            b"set" => args(&[b"SADD", name, b"a"]),
            b"sorted" => {
                let score = self.prng.range(1, 1 << 40).to_string();
                args(&[b"ZADD", name, score.as_bytes(), b"a"])
            }
            _ => args(&[b"HSET", name, b"a", &self.value()]),
        }
    }
}

/// What shows all that a collection holds.
pub(crate) fn reads(name: &[u8]) -> Vec<Args> {
    let verb: &[u8] = match name {
        b"hash" => b"HGET",
        b"set" => b"SISMEMBER",
        b"sorted" => b"ZSCORE",
        _ => return vec![args(&[b"LRANGE", name, b"0", b"-1"])],
    };
    FIELDS.map(|field| args(&[verb, name, field])).into()
}

/// What the command means to the model, if it is one of these; `key` is the collection as the model knows it.
pub(crate) fn operation(args: &Args, key: &Key) -> Option<Part> {
    let value = |i: usize| Bytes::from(args.get(i));
    let of = |i: usize, command| {
        let key = Key::from([&key[..], b"/", args.get(i)].concat());
        Some(Part { key, command })
    };
    let whole = |command| Some(Part { key: key.clone(), command });
    let is = |name: &str, len: usize| args.is(0, name) && args.len() == len;
    match () {
        () if is("HGET", 3) || is("ZSCORE", 3) => of(2, Command::Get),
        () if is("SISMEMBER", 3) => of(2, Command::Exists),
        () if is("HDEL", 3) || is("SREM", 3) || is("ZREM", 3) => of(2, Command::Del),
        () if is("HSET", 4) => of(2, Command::Put(value(3))),
        () if is("HSETNX", 4) => of(2, Command::PutNew(value(3))),
        () if is("SADD", 3) => of(2, Command::PutNew(Bytes::from(b"".as_slice()))),
        () if is("ZADD", 4) => of(3, Command::Put(value(2))),
        () if is("LRANGE", 4) => whole(Command::Elements),
        () if is("RPUSH", 3) => whole(Command::Push(value(2))),
        () if is("LPOP", 2) => whole(Command::Shift),
        () => None,
    }
}

/// A push of unknown outcome whose element was read behind another came right after that one's, elements being unique.
/// Told so, the search need not try such pushes in every order.
pub(crate) fn place_pushes(history: &mut Operations) {
    let mut before: BTreeMap<Bytes, Bytes> = BTreeMap::new();
    for operation in &history.operations {
        if let [Part { command: Command::Elements, .. }] = &operation.op[..]
            && let Outcome::Ok(answers) = &operation.outcome
            && let [Answer::Value(Some(list))] = &answers[..]
        {
            let all = || elements(list).map(Bytes::from);
            before.extend(all().skip(1).zip(all()));
        }
    }
    let unknown = history.operations.iter_mut().filter(|it| it.outcome == Outcome::Unknown);
    for Part { command, .. } in unknown.flat_map(|it| &mut it.op) {
        if let Command::Push(element) = command
            && let Some(last) = before.get(element)
        {
            *command = Command::PushBehind(last.clone(), element.clone());
        }
    }
}
