//! One of everything that goes to a peer or to disk, for its golden bytes.

use super::golden::{self, line};
use crate::{Configuration, Known, Message, Part, Record, Version};
use clock::{Dot, Dots, Hybrid};
use protocol::NodeId;
use std::boxed::Box;
use std::string::String;
use std::vec;
use std::vec::Vec;
use stdx::{Bytes, Duration, WallClock};

fn samples() -> (Vec<Message>, Vec<Record>) {
    let (ticket, settled) = (1 << 40, 1 << 40 | 9);
    let key: Bytes = b"cart:7".as_slice().into();
    let dot = |node, count| Dot { node: NodeId(node), count };
    let mut clock: Dots = [dot(1, ticket + 1), dot(2, ticket + 5)].into_iter().collect();
    clock.fill(NodeId(3), 0, ticket - 1);
    let stamp = Hybrid { wall: WallClock(1_700_000_000_000_000), count: 2, node: NodeId(1) };
    let value = Some(b"abc".as_slice().into());
    let version = Version { value, expires: Some(WallClock(9)), stamp, after: clock.clone() };
    let mut known = Known::write(dot(1, ticket + 2), version, &clock);
    let tombstone = Version { value: None, expires: None, stamp, after: Dots::default() };
    known.merge(&Known::write(dot(2, ticket + 6), tombstone, &clock));
    let part = Part { depth: 1, prefix: 200 };
    let messages = vec![
        Message::Read { ticket, key: key.clone(), alone: false, outline: false, under: None },
        Message::Answer {
            ticket,
            known: known.clone(),
            ages: vec![(NodeId(2), Duration::from_millis(1500))],
        },
        Message::Store {
            ticket,
            key: key.clone(),
            known: known.clone(),
            owed: None,
            is_new: false,
            under: None,
        },
        Message::Store {
            ticket,
            key: key.clone(),
            known: known.clone(),
            owed: Some(NodeId(2)),
            is_new: false,
            under: None,
        },
        Message::Stored { ticket },
        Message::Owing { ticket, stamp, fence: None },
        Message::Owes { ticket, hints: 3, settled, horizon: stamp, incarnation: None },
        Message::Compare { ticket, part, sum: u64::MAX, stamp, under: None },
        Message::Compared {
            ticket,
            clock: clock.clone(),
            settled,
            horizon: stamp,
            sums: None,
            incarnation: None,
        },
        Message::Compared {
            ticket,
            clock: clock.clone(),
            settled,
            horizon: stamp,
            sums: Some(vec![(7, 1 << 60)]),
            incarnation: None,
        },
        Message::Fetch { ticket, first: 5, last: u64::MAX, have: vec![(6, 7)] },
        Message::Fetched {
            ticket,
            last: 1 << 50,
            clock: clock.clone(),
            keys: vec![(key.clone(), known.clone())],
            gone: vec![8],
            incarnation: None,
        },
        Message::Reserved { upto: 1 << 16 },
    ];
    let records = vec![
        Record::Key { key: key.clone(), known: known.clone() },
        Record::Hint { key, known, owed: vec![NodeId(2), NodeId(3)] },
        Record::Clock { seen: clock, given: 1 << 16, fenced: Default::default(), under: None },
        Record::Left { given: 1 << 16 },
    ];
    (messages, records)
}

#[test]
fn bytes_are_pinned() {
    let (messages, records) = samples();
    let mut made: Vec<String> = messages.iter().map(line).chain(records.iter().map(line)).collect();
    // Later ones.
    let (ticket, clock) = (300, [Dot { node: NodeId(1), count: 300 }].into_iter().collect());
    made.push(line(&Message::Leave { ticket, clock }));
    made.push(line(&Message::Left { ticket }));
    made.push(line(&Message::List { ticket, first: 5, most: 10, under: None }));
    let (clock, keys) = (Dots::default(), vec![(b"cart:7".as_slice().into(), Known::default())]);
    made.push(line(&Message::Listed { ticket, last: 1 << 50, clock, keys }));
    made.push(line(&Message::Read {
        ticket,
        key: b"cart:7".as_slice().into(),
        alone: true,
        outline: false,
        under: None,
    }));
    let settled: Dots = [Dot { node: NodeId(1), count: 1 }].into_iter().collect();
    made.push(line(&Record::Clock {
        seen: Dots::default(),
        given: 9,
        fenced: settled.clone(),
        under: None,
    }));
    let fence = Some(crate::Fence { settled, members: 7 });
    made.push(line(&Message::Owing { ticket, stamp: Hybrid::default(), fence }));
    let (key, known) = (b"cart:7".as_slice().into(), Known::default());
    made.push(line(&Message::Store { ticket, key, known, owed: None, is_new: true, under: None }));
    let key = b"cart:7".as_slice().into();
    made.push(line(&Message::Read { ticket, key, alone: false, outline: true, under: None }));
    let (clock, horizon, incarnation) = (Dots::default, Hybrid::default(), Some(1 << 40));
    let (settled, sums) = (9, None);
    made.push(line(&Message::Compared {
        ticket,
        clock: clock(),
        settled,
        horizon,
        sums,
        incarnation,
    }));
    let (last, keys, gone) = (1 << 50, Vec::new(), vec![8]);
    made.push(line(&Message::Fetched { ticket, last, clock: clock(), keys, gone, incarnation }));
    made.push(line(&Message::Owes { ticket, hints: 3, settled, horizon, incarnation }));
    made.extend(under_a_configuration());
    golden::check(&made);
}

fn under_a_configuration() -> [String; 6] {
    let (owners, learner, replaced) = ((1..=3).map(NodeId).collect(), NodeId(4), NodeId(3));
    let (learner, replaced) = (Some(learner), Some(replaced));
    let configuration = Box::new(Configuration { epoch: 22, owners, learner, replaced });
    let (ticket, under) = (300, || Some(configuration.clone()));
    let (key, known) = (|| b"cart:7".as_slice().into(), Known::default());
    let (part, stamp, none) = (Part::ALL, Hybrid::default(), Dots::default);
    [
        line(&Message::Read { ticket, key: key(), alone: true, outline: false, under: under() }),
        line(&Message::Store {
            ticket,
            key: key(),
            known,
            owed: None,
            is_new: true,
            under: under(),
        }),
        line(&Message::Compare { ticket, part, sum: 5, stamp, under: under() }),
        line(&Message::List { ticket, first: 5, most: 10, under: under() }),
        line(&Record::Clock { seen: none(), given: 9, fenced: none(), under: under() }),
        line(&Message::Newer { configuration }),
    ]
}
