//! The protocol's words in scripts. `3.1` is the tag of a write with count 3 that replica 1 has coordinated.

use crate::{
    Abd, Change, Config, Configuration, Failure, Message, Output, Record, Request, Standing, Tag,
    Version,
};
use protocol::{NodeId, NodeSet, Planted};
use sim::script::Language;
use std::format;
use std::string::{String, ToString};
use std::time::Duration;
use std::vec::Vec;

#[derive(Clone)]
pub(super) struct Words;

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn version(version: &Version) -> String {
    let Tag { count, writer, .. } = version.tag;
    match &version.value {
        _ if count == 0 => "nothing".into(),
        Some(value) => format!("{}@{count}.{writer}", text(value)),
        None => format!("deleted@{count}.{writer}"),
    }
}

/// `1,2,3`
fn set(nodes: &NodeSet) -> String {
    let all: Vec<String> = nodes.iter().map(|id| id.to_string()).collect();
    all.join(",")
}

fn nodes(words: &str) -> Result<NodeSet, String> {
    let one = |word: &str| word.parse().map(NodeId).map_err(|_| format!("`{word}` is no node"));
    words.split(',').map(one).collect()
}

fn standing(Standing { configuration, promised }: &Standing) -> String {
    let Configuration { epoch, owners } = configuration;
    let sealed = if promised > epoch { format!(", sealed for {promised}") } else { String::new() };
    format!("epoch {epoch} of {}{sealed}", set(owners))
}

impl Language for Words {
    type Core = Abd;

    /// `nodes 4 owners 3`: the others coordinate. R and W are majorities of the owners.
    fn config(&self, id: NodeId, nodes: &NodeSet, words: &[String]) -> Config {
        let owners = words.get(1).map_or(nodes.len() as u64, |n| n.parse().expect("a number"));
        let majority = protocol::quorum::majority(usize::try_from(owners).expect("few"));
        Config {
            id,
            life: 1,
            configuration: Configuration { epoch: 0, owners: (1..=owners).map(NodeId).collect() },
            answers: majority,
            acks: majority,
            patience: Duration::from_millis(100),
            give_up: Duration::from_secs(5),
            spare_log: 1 << 20,
            chunk_bytes: 1 << 20,
            sequence: 0,
            fetch_rate: 0,
            planted: Planted::NONE,
        }
    }

    fn request(&self, _: &NodeSet, words: &[&str]) -> Result<Request, String> {
        let key = |key: &str| key.as_bytes().into();
        Ok(match words {
            ["write", at, value] => {
                let value = Some(value.as_bytes().into());
                Request::Write { context: 0, key: key(at), value }
            }
            ["delete", at] => Request::Write { context: 0, key: key(at), value: None },
            ["read", at] => Request::Read { context: 0, key: key(at) },
            ["opened", epoch, owners] => Request::Opened(Configuration {
                epoch: epoch.parse().map_err(|_| "an epoch")?,
                owners: nodes(owners)?,
            }),
            ["change", epoch, from, to] => Request::Change(Change {
                epoch: epoch.parse().map_err(|_| "an epoch")?,
                from: nodes(from)?,
                to: nodes(to)?,
            }),
            _ => return Err(format!("no such request: {}", words.join(" "))),
        })
    }

    fn message(&self, message: &Message) -> String {
        match message {
            Message::Query { key, .. } => format!("Query {}", text(key)),
            Message::Answer { version: held, .. } => format!("Answer {}", version(held)),
            Message::Store { key, version: held, .. } => {
                format!("Store {}: {}", text(key), version(held))
            }
            Message::Stored { .. } => "Stored".into(),
            Message::QueryIn { epoch, key, .. } => format!("Query {} in epoch {epoch}", text(key)),
            Message::StoreIn { epoch, key, version: held, .. } => {
                format!("Store {}: {} in epoch {epoch}", text(key), version(held))
            }
            Message::Configured(Configuration { epoch, owners }) => {
                format!("Configured: epoch {epoch} of {}", set(owners))
            }
            Message::Fetch { next, seal, .. } => {
                format!("Fetch from {}{}", next.0, if *seal { ", seal" } else { "" })
            }
            Message::Chunk { registers, last, sealed, .. } => {
                let all: Vec<String> = registers
                    .iter()
                    .map(|(key, it)| format!("{}: {}", text(key), version(it)))
                    .collect();
                let (last, sealed) =
                    (if *last { "; all" } else { "" }, if *sealed { ", sealed" } else { "" });
                format!("Chunk [{}]{last}{sealed}", all.join(", "))
            }
            Message::Near { epoch } => format!("Near {epoch}"),
            Message::Ready { epoch } => format!("Ready {epoch}"),
        }
    }

    fn record(&self, record: &Record) -> String {
        match record {
            Record::Register { key, version: held } => format!("{}: {}", text(key), version(held)),
            Record::Standing(it) => standing(it),
            Record::Forgotten(keys) => format!("{} forgotten", keys.len()),
        }
    }

    fn output(&self, output: &Output) -> String {
        match output {
            Output::Read { value: Some(value), .. } => format!("reads {}", text(value)),
            Output::Read { value: None, .. } => "reads nothing".into(),
            Output::Written { .. } => "written".into(),
            Output::Failed { failure: Failure::TooFew { have, need }, .. } => {
                format!("failed: {have} of {need} answered")
            }
            Output::Failed { failure: Failure::Unknown { have, need }, .. } => {
                format!("unknown: {have} of {need} hold it")
            }
        }
    }

    fn state(&self, core: &Abd) -> String {
        let all = core
            .registers()
            .collect::<alloc::collections::BTreeMap<_, _>>()
            .into_iter()
            .map(|(key, held)| format!("{}: {}", text(key), version(held)));
        let prepared = core.prepared().map(|epoch| format!("epoch {epoch} may open"));
        let now = Standing {
            configuration: core.configuration().clone(),
            promised: core.standing.promised,
        };
        let changed = (now.configuration.epoch > 0 || core.is_sealed()).then(|| standing(&now));
        let all: Vec<String> = all.chain(changed).chain(prepared).collect();
        if all.is_empty() { "nothing".into() } else { all.join(", ") }
    }

    fn ignored(&self, core: &Abd) -> Option<String> {
        core.ignored().map(|why| why.to_string())
    }
}
