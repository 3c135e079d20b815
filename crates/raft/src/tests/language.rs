//! Raft's words in scripts.

use crate::state::{Flow, Role};
use crate::{
    Config, Configuration, Drift, Entry, Kind, LogId, Mark, Message, Output, Raft, Record, Request,
};
use alloc::boxed::Box;
use protocol::{NodeId, NodeSet, Planted};
use sim::script::Language;
use std::format;
use std::string::{String, ToString};
use std::vec::Vec;

#[derive(Clone, Default)]
pub(super) struct Words(pub(super) Planted);

fn id(id: LogId) -> String {
    format!("{}/{}", id.term, id.index)
}

fn at(term: u64, index: u64) -> String {
    id(LogId { term, index })
}

fn bytes(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn entry(entry: &Entry) -> String {
    let place = at(entry.term, entry.index);
    match &entry.kind {
        Kind::Noop => format!("{place} noop"),
        Kind::Command(payload) => format!("{place} {}", bytes(payload)),
        Kind::Config(members) => format!("{place} members {members}"),
    }
}

fn entries(entries: &[Entry]) -> String {
    let shown: Vec<String> = entries.iter().map(entry).collect();
    format!("[{}]", shown.join(", "))
}

fn who(node: Option<NodeId>) -> String {
    node.map_or("nobody".into(), |id| id.to_string())
}

fn number(word: &str) -> Result<u64, String> {
    word.parse().map_err(|_| format!("`{word}` is no number"))
}

fn ids(word: &str) -> Result<NodeSet, String> {
    word.split(',').map(|id| number(id).map(NodeId)).collect()
}

/// `1,2,3 learning 4`, or `2,3,4 from 1,2,3`.
fn members(words: &[&str]) -> Result<Configuration, String> {
    let [voters, rest @ ..] = words else { return Err("VOTERS".into()) };
    let mut members = Configuration::of(ids(voters)?);
    for pair in rest.chunks(2) {
        match pair {
            ["from", old] => members.outgoing = ids(old)?,
            ["learning", learners] => members.learners = ids(learners)?,
            _ => return Err(format!("`{}` is no part of a configuration", pair.join(" "))),
        }
    }
    Ok(members)
}

/// `2/7`, and the members as of it unless they are all nodes.
fn mark(nodes: &NodeSet, word: &str, of: &[&str]) -> Result<Mark, String> {
    let (term, index) = word.split_once('/').ok_or("TERM/INDEX")?;
    let configuration = match of {
        [] => Configuration::of(nodes.clone()),
        ["of", words @ ..] => members(words)?,
        _ => return Err(format!("`{}` after a mark", of.join(" "))),
    };
    Ok(Mark { term: number(term)?, index: number(index)?, configuration: Box::new(configuration) })
}

fn shown(mark: &Mark) -> String {
    at(mark.term, mark.index)
}

impl Language for Words {
    type Core = Raft;

    /// `one-by-one`: an AppendEntries carries one entry. `lease`: leases, with clocks that are 10 % off at most.
    /// `founded-by 1,2`: the others join later. `prefer 2,2,1`: each mention of a node is one more for its priority.
    /// `declared`: a new group, in which node 1 stands first. `thrifty`: followers are spared for 4 ms. `narrow`: two
    /// messages may be on their way to a follower. `crowded`: the host has many groups at work. `witnesses`: 3
    /// and 5 are; 1 to 3 found the group; then `shunning 1,2`. `spooling`: the host takes entries that leave memory.
    /// `paced`: as `one-by-one`, and the host says when a link has room.
    fn config(&self, id: NodeId, nodes: &NodeSet, options: &[String]) -> Config {
        let mut config =
            Config { keep_bytes: 0, planted: self.0, ..Config::new(id, nodes.clone()) };
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        match options.as_slice() {
            [] => {}
            ["one-by-one"] => config.max_append_bytes = 1,
            ["lease"] => config.lease = Some(Drift { ppm: 100_000 }),
            ["thrifty"] => config.spare_for = stdx::Duration::from_millis(4),
            ["spooling"] => config.spools = true,
            ["paced"] => (config.paces, config.max_append_bytes) = (true, 1),
            ["crowded"] => config.crowded = true,
            ["crowded", "lease"] => {
                (config.crowded, config.lease) = (true, Some(Drift { ppm: 100_000 }));
                config.tell_within = stdx::Duration::from_millis(10);
            }
            ["witnesses", shunned @ ..] => {
                if let ["shunning", who] = shunned {
                    config.shunned = ids(who).expect("ids");
                }
                config.voters = ids("1,2,3").expect("ids");
                config.witnesses = Some(|id| matches!(id.0, 3 | 5));
            }
            ["narrow"] => config.max_inflight.messages = 2,
            ["declared"] => config.first = id == NodeId(1),
            ["founded-by", voters] => config.voters = ids(voters).expect("ids"),
            ["prefer", wanted] => {
                let mentions = wanted.split(',').filter(|word| *word == id.to_string());
                config.priority = u8::try_from(mentions.count()).expect("a few");
            }
            _ => panic!("no such option: {options:?}"),
        }
        config
    }

    fn request(&self, nodes: &NodeSet, words: &[&str]) -> Result<Request, String> {
        Ok(match words {
            ["propose", payload] => {
                Request::Propose { context: 0, payloads: [payload.as_bytes().into()].into() }
            }
            ["read", context] => Request::Read { context: number(context)? },
            ["read-here", context] => Request::ReadHere { context: number(context)? },
            ["go-quiet"] => Request::GoQuiet { without: NodeSet::new() },
            ["go-quiet", "without", silent] => Request::GoQuiet { without: ids(silent)? },
            ["excuse", late] => Request::Excuse { peers: ids(late)?, lag: stdx::Duration::ZERO },
            ["peer-down", peer] => Request::PeerDown { peer: NodeId(number(peer)?) },
            ["peer-up", peer] => Request::PeerUp { peer: NodeId(number(peer)?) },
            ["change", to @ ..] => {
                let Configuration { voters, learners, .. } = members(to)?;
                Request::Change { context: 0, voters, learners }
            }
            ["transfer", to] => Request::Transfer { to: NodeId(number(to)?) },
            ["abdicate", to] => Request::Abdicate { to: NodeId(number(to)?) },
            ["step-down"] => Request::StepDown,
            ["compact", upto, of @ ..] => Request::Compact { mark: mark(nodes, upto, of)? },
            ["installed", upto, of @ ..] => Request::Installed { mark: mark(nodes, upto, of)? },
            ["room", to] => Request::Room { to: NodeId(number(to)?) },
            ["unspool", upto] => Request::Unspool { upto: number(upto)? },
            ["entry", payload, "after", prev, "for", to] => {
                let Mark { term, index, .. } = mark(nodes, prev, &[])?;
                let kind = Kind::Command(payload.as_bytes().into());
                let entries = [Entry { term, index: index + 1, kind }].into();
                Request::Entries { to: NodeId(number(to)?), prev: LogId { term, index }, entries }
            }
            ["unreachable", peer] => Request::Unreachable { peer: NodeId(number(peer)?) },
            ["chunk", seq, payload, "of", upto, "for", to, "transfer", transfer, rest @ ..] => {
                let (last, of) = match rest {
                    ["last", of @ ..] => (true, of),
                    of => (false, of),
                };
                Request::Chunk {
                    to: NodeId(number(to)?),
                    transfer: number(transfer)?,
                    mark: mark(nodes, upto, of)?,
                    seq: number(seq)?,
                    bytes: payload.as_bytes().into(),
                    last,
                }
            }
            _ => return Err(format!("no such request: {}", words.join(" "))),
        })
    }

    fn message(&self, message: &Message) -> String {
        match message {
            Message::PreVote { term, last } => format!("PreVote t{term} log ends {}", id(*last)),
            Message::PreVoteReply { term, granted } => {
                format!("PreVoteReply t{term} {}", if *granted { "yes" } else { "no" })
            }
            Message::Vote { term, last, transfer } => {
                let transfer = if *transfer { " (transfer)" } else { "" };
                format!("Vote t{term} log ends {}{transfer}", id(*last))
            }
            Message::VoteReply { term, granted } => {
                format!("VoteReply t{term} {}", if *granted { "yes" } else { "no" })
            }
            Message::Append { term, prev, entries: sent, commit } => {
                format!("Append t{term} after {} {} commit {commit}", id(*prev), entries(sent))
            }
            Message::AppendAck { term, matched } => format!("AppendAck t{term} upto {matched}"),
            Message::AppendReject { term, prev, hint } => {
                format!("AppendReject t{term} at {prev} hint {}", id(*hint))
            }
            Message::Heartbeat { term, commit, round } => {
                format!("Heartbeat t{term} round {round} commit {commit}")
            }
            Message::HeartbeatAck { term, round, priority } => {
                let wish = if *priority == 0 { "".into() } else { format!(" priority {priority}") };
                format!("HeartbeatAck t{term} round {round}{wish}")
            }
            Message::Commit { term, commit } => format!("Commit t{term} {commit}"),
            Message::Chunk { term, transfer, mark, seq, bytes: chunk, last } => format!(
                "Chunk t{term} transfer {transfer} of {} #{seq} `{}`{}",
                shown(mark),
                bytes(chunk),
                if *last { " last" } else { "" }
            ),
            Message::ChunkAck { term, transfer, next } => {
                format!("ChunkAck t{term} transfer {transfer} next {next}")
            }
            Message::ReadIndex { term, .. } => format!("ReadIndex t{term}"),
            Message::ReadIndexReply { term, index, .. } => {
                format!("ReadIndexReply t{term} index {index}")
            }
            Message::Confirm { term, round, stalled } => {
                format!("Confirm t{term} round {round}{}", if *stalled { ", stalled" } else { "" })
            }
            Message::Confirmed { term, round } => format!("Confirmed t{term} round {round}"),
            Message::Quiet { term, index } => format!("Quiet t{term} at {index}"),
            Message::QuietAck { term, index } => format!("QuietAck t{term} at {index}"),
            Message::TimeoutNow { term } => format!("TimeoutNow t{term}"),
            Message::Durable { term, index } => format!("Durable {}", at(*term, *index)),
            Message::Voted { term } => format!("Voted t{term}"),
        }
    }

    fn record(&self, record: &Record) -> String {
        match record {
            Record::Hard { term, vote } => format!("term {term} vote {}", who(*vote)),
            Record::Entries { entries: new } => entries(new),
            Record::Mark { mark, keeps_suffix, .. } => {
                let suffix = if *keeps_suffix { "keeping" } else { "dropping" };
                format!("mark {} {suffix} what follows", shown(mark))
            }
        }
    }

    fn output(&self, output: &Output) -> String {
        match output {
            Output::Appended { term, index, .. } => format!("appended {}", at(*term, *index)),
            Output::Refused { leader, .. } => format!("refused, {} leads", who(*leader)),
            Output::ChangeRefused { reason, .. } => format!("change refused: {reason}"),
            Output::Committed { entries: new } => format!("committed {}", entries(new)),
            Output::ReadReady { context, index } => format!("read {context} ready at {index}"),
            Output::ReadRefused { context, leader } => {
                format!("read {context} refused, {} leads", who(*leader))
            }
            Output::NeedChunk { to, transfer, seq } => {
                format!("needs chunk {seq} for {to} (transfer {transfer})")
            }
            Output::Spool { prev, entries: gone } => {
                format!("spool {} after {}", entries(gone), id(*prev))
            }
            Output::NeedRoom { to, .. } => format!("needs room for {to}"),
            Output::NeedEntries { to, next } => format!("needs entries from {next} on for {to}"),
            Output::TransferOver { to, transfer } => format!("transfer {transfer} to {to} over"),
            Output::Chunk { from, mark, seq, bytes: chunk, last } => format!(
                "chunk {seq} of {} from {from} `{}`{}",
                shown(mark),
                bytes(chunk),
                if *last { " last" } else { "" }
            ),
            Output::Install { mark } => format!("install {}", shown(mark)),
            Output::Discard { mark } => format!("discard {}", shown(mark)),
            Output::Leader { term, leader, .. } => format!("term {term}, {} leads", who(*leader)),
        }
    }

    fn state(&self, core: &Raft) -> String {
        let role = match &core.role {
            Role::Follower { leader, .. } => format!("follower of {}", who(*leader)),
            Role::PreCandidate { .. } => "pre-candidate".into(),
            Role::Candidate { .. } => "candidate".into(),
            Role::Leader(leader) => {
                let followers = leader.followers.iter().map(|(id, progress)| {
                    let flow = match progress.flow {
                        Flow::Probe { .. } => "probe",
                        Flow::Replicate { .. } => "replicate",
                        Flow::Snapshot(_) => "snapshot",
                    };
                    format!("{id}:{flow}@{}", progress.matched)
                });
                format!("leader ({})", followers.collect::<Vec<_>>().join(" "))
            }
        };
        let log: Vec<Entry> = core.log.entries().cloned().collect();
        let (term, commit, mark) = (core.term, core.commit, core.mark());
        let mark = if mark.index == 0 { String::new() } else { shown(mark) + " | " };
        let members = core.configuration();
        let of = if members.is_plain() { String::new() } else { format!(" of {members}") };
        format!("t{term} {role}{of} commit {commit} log {mark}{}", entries(&log))
    }

    fn ignored(&self, core: &Raft) -> Option<String> {
        core.ignored().map(|why| why.to_string())
    }
}
