//! One of everything that goes to a peer or to disk, for its golden bytes.

use super::golden::{self, line};
use crate::{Configuration, Entry, Kind, LogId, Mark, Message, Record};
use alloc::boxed::Box;
use protocol::NodeId;
use std::string::String;
use std::vec;
use std::vec::Vec;

fn samples() -> (Vec<Message>, Vec<Record>) {
    let last = LogId { term: 3, index: 300 };
    let configuration = Configuration::of((1..=3).map(NodeId).collect());
    let mark = Mark { index: 200, term: 2, configuration: Box::new(configuration) };
    let entries = vec![
        Entry { index: 301, term: 3, kind: Kind::Noop },
        Entry { index: 302, term: 3, kind: Kind::Command(b"abc".as_slice().into()) },
    ];
    let term = 4;
    let chunk = b"xyz".as_slice().into();
    let messages = vec![
        Message::PreVote { term, last },
        Message::PreVoteReply { term, granted: true },
        Message::Vote { term, last, transfer: false },
        Message::VoteReply { term, granted: false },
        Message::Append { term, prev: last, entries: entries.clone(), commit: 299 },
        Message::AppendAck { term, matched: 302 },
        Message::AppendReject { term, prev: 300, hint: last },
        Message::Heartbeat { term, commit: 299, round: 7 },
        Message::HeartbeatAck { term, round: 7, priority: 0 },
        Message::Commit { term, commit: 300 },
        Message::Chunk { term, transfer: 1, mark: mark.clone(), seq: 2, bytes: chunk, last: true },
        Message::ChunkAck { term, transfer: 1, next: 3 },
        Message::Durable { term, index: 302 },
        Message::Voted { term },
    ];
    let records = vec![
        Record::Hard { term, vote: Some(NodeId(2)) },
        Record::Hard { term, vote: None },
        Record::Entries { entries },
        Record::Mark { mark, term, vote: None, keeps_suffix: true },
    ];
    (messages, records)
}

/// What release 0.1 could not say: later kinds, after all of its lines.
fn newer() -> (Vec<Message>, Vec<Record>) {
    let (term, last) = (4, LogId { term: 3, index: 300 });
    let ids = |from, to| (from..=to).map(NodeId).collect();
    let configuration =
        Configuration { voters: ids(2, 4), outgoing: ids(1, 3), learners: ids(5, 5) };
    let mark = Mark { index: 200, term: 2, configuration: Box::new(configuration.clone()) };
    let ticket = 1 << 40;
    let bytes = b"xyz".as_slice().into();
    let entries = vec![Entry { index: 303, term: 3, kind: Kind::Config(Box::new(configuration)) }];
    let messages = vec![
        Message::Vote { term, last, transfer: true },
        Message::HeartbeatAck { term, round: 7, priority: 2 },
        Message::TimeoutNow { term },
        Message::Chunk { term, transfer: 1, mark: mark.clone(), seq: 2, bytes, last: true },
        Message::ReadIndex { term, ticket },
        Message::ReadIndexReply { term, ticket, index: 302 },
        Message::Quiet { term, index: 302 },
        Message::QuietAck { term, index: 302 },
    ];
    let records = vec![
        Record::Entries { entries },
        Record::Mark { mark, term, vote: Some(NodeId(2)), keeps_suffix: false },
    ];
    (messages, records)
}

#[test]
fn bytes_are_pinned() {
    let (messages, records) = samples();
    let (later, also) = newer();
    let first = messages.iter().map(line).chain(records.iter().map(line));
    let confirms = [
        Message::Confirm { term: 4, round: 7, stalled: true },
        Message::Confirmed { term: 4, round: 7 },
    ];
    let second = later.iter().map(line).chain(also.iter().map(line));
    let made: Vec<String> = first.chain(second).chain(confirms.iter().map(line)).collect();
    golden::check(&made);
}
