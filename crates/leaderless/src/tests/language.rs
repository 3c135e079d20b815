//! The protocol's words in scripts. `3.1` is the first write that replica 3 has coordinated.

use crate::{Config, Failure, Known, Leaderless, Members, Message, Output, Record, Request};
use clock::{Dot, Dots};
use protocol::{NodeId, NodeSet};
use sim::script::Language;
use std::collections::BTreeMap;
use std::format;
use std::string::{String, ToString};
use std::time::Duration;
use std::vec::Vec;
use stdx::Bytes;

#[derive(Clone)]
pub(super) struct Words;

fn number(word: &str) -> Result<u64, String> {
    word.parse().map_err(|_| format!("`{word}` is no number"))
}

fn size(word: &str) -> Result<usize, String> {
    word.parse().map_err(|_| format!("`{word}` is no number"))
}

fn dot(dot: Dot) -> String {
    format!("{dot:?}")
}

fn read_dot(word: &str) -> Result<Dot, String> {
    let (node, count) = word.split_once('.').ok_or("REPLICA.COUNT")?;
    Ok(Dot { node: NodeId(number(node)?), count: number(count)? })
}

fn read_dots<T: FromIterator<Dot>>(words: &str) -> Result<T, String> {
    words.split(',').map(read_dot).collect()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn known(known: &Known) -> String {
    let stands = known.standing.iter().map(|(at, version)| {
        let value = version.value.as_ref().map_or("deleted".into(), |value| text(value));
        let after = &version.after;
        let after = if after.is_empty() { String::new() } else { format!(" (after {after})") };
        format!("{}={value}{after}", dot(*at))
    });
    let stands: Vec<String> = stands.collect();
    let stands = if stands.is_empty() { "nothing".into() } else { stands.join(" ") };
    if known.seen.is_empty() { stands } else { format!("{stands} [seen {}]", known.seen) }
}

fn who(owed: &[NodeId]) -> String {
    owed.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn configuration(it: &crate::Configuration) -> String {
    let learner = it.learner.map_or(String::new(), |id| format!(" learner {id}"));
    let replaced = it.replaced.map_or(String::new(), |id| format!(" for {id}"));
    format!("epoch {} of {}{learner}{replaced}", it.epoch, who(&Vec::from_iter(it.owners.iter())))
}

/// `acks 2`, `answers 2`, `saw 1.1,2.1`, or `saw nothing`.
fn options<'a>(words: &[&'a str]) -> BTreeMap<&'a str, &'a str> {
    words.chunks_exact(2).map(|pair| (pair[0], pair[1])).collect()
}

fn write(key: &str, value: Option<&str>, rest: &[&str]) -> Result<Request, String> {
    let options = options(rest);
    let saw = match options.get("saw") {
        None => None,
        Some(&"nothing") => Some(Vec::new()),
        Some(dots) => Some(read_dots(dots)?),
    };
    Ok(Request::Write {
        context: 0,
        beats: Default::default(),
        key: key.as_bytes().into(),
        value: value.map(|value| Bytes::from(value.as_bytes())),
        expires: None,
        saw,
        after: options.get("after").map_or(Ok(Dots::default()), |dots| read_dots(dots))?,
        acks: size(options.get("acks").unwrap_or(&"2"))?,
    })
}

impl Language for Words {
    type Core = Leaderless;

    /// `nodes 5 owners 3`: the others help. `sweep 1000`: with anti-entropy. `strict`: nobody stands in.
    fn config(&self, id: NodeId, nodes: &NodeSet, words: &[String]) -> Config {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let says = |word: &str| words.contains(&word);
        let (strict, repairs_first) = (says("strict"), says("repairs-first"));
        let options = options(&words);
        let number =
            |name, default| options.get(name).map_or(default, |n| n.parse().expect("a number"));
        let owners = number("owners", nodes.len() as u64);
        let (owners, others) = nodes.iter().partition::<Vec<_>, _>(|id| id.0 <= owners);
        let sweep = Duration::from_millis(number("sweep", 0));
        let (owners, others) = (owners.into_iter().collect(), others.into_iter().collect());
        Config { sloppy: !strict, sweep, repairs_first, ..Config::new(id, owners, others) }
    }

    fn request(&self, nodes: &NodeSet, words: &[&str]) -> Result<Request, String> {
        Ok(match words {
            ["write", key, value, rest @ ..] => write(key, Some(value), rest)?,
            ["delete", key, rest @ ..] => write(key, None, rest)?,
            ["read", key, rest @ ..] => Request::Read {
                alone: rest.contains(&"alone"),
                context: 0,
                key: key.as_bytes().into(),
                answers: size(options(rest).get("answers").unwrap_or(&"2"))?,
                at_once: size(options(rest).get("at-once").unwrap_or(&"0"))?,
                floor: options(rest).get("after").map_or(Ok(Dots::default()), |d| read_dots(d))?,
            },
            ["forget", key] => Request::Forget { attempt: 0, keys: [key.as_bytes().into()].into() },
            ["list", rest @ ..] => Request::List {
                context: 0,
                first: 0,
                most: size(options(rest).get("most").unwrap_or(&"10"))? as u64,
                answers: 2,
                floor: Dots::default(),
            },
            ["members", owners, rest @ ..] => {
                let list = |word: &str| -> Result<NodeSet, String> {
                    word.split(',').map(|id| number(id).map(NodeId)).collect()
                };
                let (owners, options) = (list(owners)?, options(rest));
                let learner = options.get("learner").map(|id| number(id)).transpose()?;
                let learner = learner.map(NodeId);
                let keeps = |id: &NodeId| owners.contains(*id) || learner == Some(*id);
                let others = nodes.iter().filter(|id| !keeps(id)).collect();
                let epoch = number(options.get("epoch").unwrap_or(&"0"))?;
                let replaced = options.get("for").map(|id| number(id).map(NodeId)).transpose()?;
                let members = Members { owners, learner, others, ..Members::default() };
                Request::Members(Members { epoch, replaced, ..members })
            }
            _ => return Err(format!("no such request: {}", words.join(" "))),
        })
    }

    fn message(&self, message: &Message) -> String {
        match message {
            Message::Read { key, outline: true, .. } => format!("Read {} in outline", text(key)),
            Message::Read { key, .. } => format!("Read {}", text(key)),
            Message::Answer { known: all, .. } => format!("Answer {}", known(all)),
            Message::Store { key, known: all, owed, .. } => {
                let owed = owed.map_or(String::new(), |owner| format!(" for {owner}"));
                format!("Store {}{owed}: {}", text(key), known(all))
            }
            Message::Stored { .. } => "Stored".into(),
            Message::Owing { .. } => "Owing?".into(),
            Message::Owes { hints, .. } => format!("Owes {hints}"),
            Message::Compare { part, .. } => format!("Compare {}", place(part.depth, part.prefix)),
            Message::Compared { clock, sums, .. } => {
                let parts = sums.as_ref().map(|sums| sums.len());
                let said =
                    parts.map_or("the same".into(), |parts| format!("differs, {parts} parts"));
                format!("Compared: {said} [seen {}]", clock)
            }
            Message::Leave { clock, .. } => format!("Leave? [seen {clock}]"),
            Message::Newer { configuration: it } => format!("Newer: {}", configuration(it)),
            Message::Left { .. } => "Left".into(),
            Message::Reserved { upto } => format!("Reserved up to {upto}"),
            Message::List { most, .. } => format!("List {most} keys"),
            Message::Listed { keys, .. } => format!("Listed {} keys", keys.len()),
            Message::Fetch { have, .. } => format!("Fetch, having {} keys", have.len()),
            Message::Fetched { keys, gone, clock, .. } => {
                let keys = keys.iter().map(|(key, all)| format!("{}: {}", text(key), known(all)));
                let keys = keys.collect::<Vec<_>>().join(", ");
                format!("Fetched ({keys}), {} gone [seen {}]", gone.len(), clock)
            }
        }
    }

    fn record(&self, record: &Record) -> String {
        match record {
            Record::Key { key, known: all } => format!("{}: {}", text(key), known(all)),
            Record::Hint { key, owed, .. } if owed.is_empty() => {
                format!("no hint of {}", text(key))
            }
            Record::Hint { key, known: all, owed } => {
                format!("hint of {} for {}: {}", text(key), who(owed), known(all))
            }
            Record::Left { given } => format!("no keys any more, dots up to {given}"),
            Record::Clock { seen, given, under: Some(under), .. } => {
                format!("clock [{seen}], dots up to {given}, {}", configuration(under))
            }
            Record::Clock { seen, given, fenced, .. } if !fenced.is_empty() => {
                format!("clock [{seen}], dots up to {given}, fenced [{fenced}]")
            }
            Record::Clock { seen, given, .. } => format!("clock [{seen}], dots up to {given}"),
        }
    }

    fn output(&self, output: &Output) -> String {
        match output {
            Output::Read { known: all, .. } => {
                let standing = all.standing.clone();
                format!("reads {}", known(&Known { standing, ..Known::default() }))
            }
            Output::Listed { keys, next, .. } => {
                let keys: Vec<String> = keys.iter().map(|key| text(key)).collect();
                let more = if next.is_some() { ", and more" } else { "" };
                format!("lists {}{more}", keys.join(" "))
            }
            Output::Written { dot: at, replaced, .. } => {
                format!("written as {}, replacing {replaced}", dot(*at))
            }
            Output::Failed { failure, .. } => match failure {
                Failure::TooFew { have, need } => format!("failed: {have} of {need} answered"),
                Failure::Unknown { have, need } => format!("unknown: {have} of {need} have it"),
                Failure::Siblings(count) => format!("refused: {count} siblings"),
                Failure::Behind => "failed: all are behind".into(),
                Failure::Stalled => "failed: the disk does not sync".into(),
            },
        }
    }

    fn state(&self, core: &Leaderless) -> String {
        let keys: Vec<String> =
            core.keys().map(|(key, all)| format!("{}: {}", text(key), known(all))).collect();
        let hints: Vec<String> = core
            .hints
            .iter()
            .map(|((_, key), hint)| format!("hint of {}: {}", text(key), known(&hint.known)))
            .collect();
        let all = [keys, hints].concat();
        let all = if all.is_empty() { "nothing".into() } else { all.join(", ") };
        format!("{all}; clock [{}]", core.clock())
    }

    fn ignored(&self, core: &Leaderless) -> Option<String> {
        core.ignored().map(|why| why.to_string())
    }
}

fn place(depth: u64, prefix: u64) -> String {
    if depth == 0 { "all".into() } else { format!("part {prefix:x}") }
}
