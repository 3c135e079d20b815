//! Keyspace notifications: what both sides say happened to which key.

use crate::{Server, args, shorten, text};
use std::io::{Read, Write};
use std::net::TcpStream;
use wire::resp::{Args, Incoming, Reply, ReplyParser};

const MARK: &str = "__keyevent@0__:mark";

/// A connection that hears all events.
pub(crate) struct Listener {
    stream: TcpStream,
    parser: ReplyParser,
}

/// What happened, and to which key.
type Told = (String, Vec<u8>);

impl Listener {
    pub(crate) fn new(address: &str) -> Listener {
        let mut stream = TcpStream::connect(address).expect("it listens");
        let mut subscribe = Vec::new();
        args("PSUBSCRIBE __keyevent@0__:*").encode_resp(&mut subscribe);
        stream.write_all(&subscribe).expect("it reads");
        Listener { stream, parser: ReplyParser::new() }
    }

    /// Everything that was told before the mark.
    fn until_mark(&mut self) -> Vec<Told> {
        let (mut told, mut buffer) = (Vec::new(), vec![0; 1 << 16]);
        loop {
            while let Some(Incoming::Reply(Reply::Array(parts))) = self.parser.next().expect("RESP")
            {
                let [_, _, channel, key] = &parts[..] else { continue }; // It is subscribed.
                let (channel, key) = (text(channel).expect("text"), text(key).expect("text"));
                if channel == MARK.as_bytes() {
                    return told;
                }
                let name = channel.split(|byte| *byte == b':').nth(1).unwrap_or_default();
                told.push((String::from_utf8_lossy(name).into_owned(), key.to_vec()));
            }
            let count = self.stream.read(&mut buffer).expect("it tells");
            assert!(count > 0, "it closed the connection");
            self.parser.feed(&buffer[..count]);
        }
    }
}

/// Compares what both have told since the last time; `ours` with the command that was the cause.
pub(crate) fn compare(server: &mut Server, ours: &[(data::Event, Args)]) -> Result<(), String> {
    server.ask(&[["PUBLISH", MARK, ""].into_iter().collect()]);
    let theirs = server.events.until_mark();
    let same = |(event, _): &(data::Event, Args), told: &Told| {
        // What was popped at random here is removed there.
        let name = if event.name == "spop" { "srem" } else { event.name };
        name == told.0 && *event.key == *told.1
    };
    // A BITFIELD whose writes all fail may make its string longer all the same; Redis does not tell of that.
    let fails = |cause: &Args| (0..cause.len()).any(|at| cause.is(at, "fail"));
    let mut ours = ours.to_vec();
    let mut at = 0;
    while at < ours.len().max(theirs.len()) {
        match (ours.get(at), theirs.get(at)) {
            (Some(one), Some(other)) if same(one, other) => at += 1,
            (Some((_, cause)), _) if fails(cause) => _ = ours.remove(at),
            // What Redis told was taken for such a one's, and is this one's.
            (Some(one), _) if at > 0 && fails(&ours[at - 1].1) && same(one, &theirs[at - 1]) => {
                ours.remove(at - 1);
            }
            _ => break,
        }
    }
    if at == ours.len() && at == theirs.len() {
        return Ok(());
    }
    let show = |told: Option<&Told>| {
        told.map(|it| (it.0.clone(), String::from_utf8_lossy(&it.1).into_owned()))
    };
    let near = ours[at.saturating_sub(1)..ours.len().min(at + 2)].iter();
    let near: Vec<String> = near
        .map(|(event, cause)| {
            let key = String::from_utf8_lossy(&event.key);
            shorten(&format!("    {} {key} of {cause:?}", event.name), 300)
        })
        .collect();
    Err(format!(
        "event {at} differs\n  ours, around it:\n{}\n  Redis: {:?} then {:?}",
        near.join("\n"),
        show(theirs.get(at)),
        show(theirs.get(at + 1))
    ))
}
