//! No command ends a node, however it is spoilt: each of `testdata/mangled.txt`, with each word changed in each way.

use super::{Trio, cluster::with_slots};
use crate::{Config, ConnId, Request};
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::resp::Args;

const COMMANDS: &str = include_str!("../../testdata/mangled.txt");

/// The edges of numbers, and what parsers split at.
const WORDS: &str = "0 -1 256 65536 4294967296 9223372036854775807 -9223372036854775808 18446744073709551615 \
                     18446744073709551616 nan inf 1e308 * , = | : /";
/// No text, a letter of two bytes, one whose lower case is longer, the end of a line.
const MARKS: [&[u8]; 4] = [b"\xff", "é".as_bytes(), "İ".as_bytes(), b"\r\n"];

type Words = Vec<Vec<u8>>;

/// Each line as its commands.
fn lines() -> impl Iterator<Item = Vec<Words>> {
    let word = |it: &str| it.replace('·', " ").replace("\\n", "\n").into_bytes();
    let command = move |it: &str| it.split(' ').map(word).collect();
    let lines = COMMANDS.lines().filter(|it| !it.is_empty() && !it.starts_with('#'));
    lines.map(move |it| it.split(" ; ").map(command).collect())
}

fn spoilt(word: &[u8]) -> Words {
    let mut all: Words = WORDS.split(' ').map(Vec::from).collect();
    all.extend([
        Vec::new(),
        word[..1].into(),
        word[1..].into(),
        word[..word.len() - 1].into(),
        word.repeat(70),
    ]);
    for mark in MARKS {
        let places = [0, 1, word.len() / 2, word.len()];
        all.extend(places.map(|at| [&word[..at], mark, &word[at..]].concat()));
    }
    // `N=3`, `2s`, `1,2`: the number within.
    if let Some(at) = word.iter().position(u8::is_ascii_digit) {
        let end = at + word[at..].iter().take_while(|it| it.is_ascii_digit()).count();
        all.extend(WORDS.split(' ').map(|it| [&word[..at], it.as_bytes(), &word[end..]].concat()));
    }
    all.sort();
    all.dedup();
    all
}

fn mangled(command: &Words) -> Vec<Words> {
    let mut all = vec![command.clone()];
    for at in 1..command.len() {
        let with = |words: &[Vec<u8>]| [&command[..at], words, &command[at + 1..]].concat();
        all.extend([
            command[..at].to_vec(),
            with(&[]),
            with(&[command[at].clone(), command[at].clone()]),
        ]);
        // A keyword that is spoilt is only unknown.
        let is_keyword = command[at].iter().all(u8::is_ascii_uppercase);
        let words = if is_keyword { vec![b"\xff".to_vec()] } else { spoilt(&command[at]) };
        all.extend(words.into_iter().map(|word| with(&[word])));
    }
    all
}

impl Trio {
    fn with_all_kinds() -> Trio {
        let mut trio = Trio::with(256 << 10, |n| Config { misses: (0, 1), ..with_slots(n) });
        for line in [
            "KEYSPACE CREATE r PARTITIONS 2 PARTITION BY range AT m",
            "KEYSPACE CREATE d PARTITIONS 2 PARTITION BY directory AT a=0,b=1",
            "KEYSPACE CREATE q CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 CONFLICT siblings",
            "SET q:k v",
        ] {
            assert_eq!(trio.run(0, 1, &[line]), "+OK");
        }
        trio
    }

    /// Through a connection of their own, which does not wait long.
    fn suffers(&mut self, conn: ConnId, commands: &[&Words]) {
        let commands = commands.iter().map(|it| it.iter().map(Vec::as_slice).collect::<Args>());
        self.ask(0, Request::Open { conn, address: String::new() });
        self.ask(0, Request::Commands { conn, commands: commands.collect() });
        for _ in 0..100 {
            self.turn();
            let core = self.nodes[0].0.core();
            if !core.gateway.conns.contains_key(&conn) || !core.waits(conn) {
                break;
            }
        }
        self.ask(0, Request::Closed { conn });
        self.replies.clear();
        assert!(self.stops.is_empty(), "{:?}", self.stops);
    }
}

#[test]
fn no_spoilt_command_ends_a_node() {
    let mut fatal = Vec::new();
    for line in lines() {
        let (last, before) = line.split_last().expect("no line is empty");
        let mut trio = Trio::with_all_kinds();
        for (conn, command) in (10..).zip(mangled(last)) {
            let all: Vec<&Words> = before.iter().chain([&command]).collect();
            if catch_unwind(AssertUnwindSafe(|| trio.suffers(ConnId(conn), &all))).is_err() {
                fatal.push(format!("{:.200}", command.join(&b' ').escape_ascii().to_string()));
                trio = Trio::with_all_kinds();
            }
        }
        trio.turns(300);
    }
    assert!(fatal.is_empty(), "{fatal:#?}");
}

#[test]
fn all_that_a_gateway_answers_is_spoilt() {
    let commands: Vec<Words> = lines().filter_map(|mut it| it.pop()).collect();
    let is_there = |names: &[&str]| {
        let begins =
            |it: &Words| names.iter().zip(it).all(|(a, b)| a.as_bytes().eq_ignore_ascii_case(b));
        commands.iter().any(|it| it.len() >= names.len() && begins(it))
    };
    // What takes no argument cannot be spoilt.
    let mut missing = Vec::new();
    for spec in data::table().filter(|it| it.is_gateway() && it.arity != 1 && !it.is_etcd()) {
        let subs =
            spec.subs.iter().filter(|sub| sub.arity != 2).map(|sub| vec![spec.name, sub.name]);
        missing.extend(subs.chain([vec![spec.name]]).filter(|names| !is_there(names)));
    }
    assert!(missing.is_empty(), "{missing:?}");
}
