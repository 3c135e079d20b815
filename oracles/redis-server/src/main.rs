//! The same random commands to the crate `data` and to a redis-server of its own; every reply must be the same.
//!
//! `cargo run --release -p redis-server [commands] [first seed] [port]`; with the word `values`, what collections cost; with the word
//! `scripts`, so many random Lua programs; with `scripted`, the commands are called by scripts; with
//! `streams`, all are for streams; with `disk`, a table on disk must answer the same; with `mutants`, each of eight planted
//! bugs must make a difference. Where Redis chooses at random (SPOP and its
//! kind) the choice is ours: what we popped is removed there, and must have been there. Of what Redis answers in no
//! particular order, the order is not compared; floats are compared as numbers.

mod events;
mod ours;
mod scripts;
mod values;
#[path = "../../../crates/data/src/tests/workload.rs"]
mod workload;

use data::Context;
use ours::Ours;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Duration;
use stdx::{Mutant, Planted, Prng};
use wire::resp::{Args, Incoming, Reply, ReplyParser, Version};
use workload::Workload;

#[global_allocator]
static ALLOCATOR: values::Counting = values::Counting;

/// So many commands between two empty states.
const ROUND: u64 = 2_000;
/// So many commands are sent together.
const BATCH: u64 = 500;
/// So many differences are shown.
const SHOWN: usize = 12;

struct Server {
    process: Child,
    stream: TcpStream,
    parser: ReplyParser,
    events: events::Listener,
}

impl Server {
    fn start(port: u16) -> Server {
        let port = port.to_string();
        let process = Command::new("redis-server")
            .args(["--port", &port, "--save", "", "--appendonly", "no", "--bind", "127.0.0.1"])
            .args(["--notify-keyspace-events", "EAn"])
            .stdout(Stdio::null())
            .spawn()
            .expect("redis-server is installed: apt-get install redis-server");
        let address = format!("127.0.0.1:{port}");
        let stream = (0..200).find_map(|_| {
            std::thread::sleep(Duration::from_millis(20));
            TcpStream::connect(&address).ok()
        });
        let stream = stream.expect("it listens after four seconds");
        stream.set_nodelay(true).expect("a socket");
        let events = events::Listener::new(&address);
        Server { process, stream, parser: ReplyParser::new(), events }
    }

    /// Sends commands together; answers as many replies.
    fn ask(&mut self, commands: &[Args]) -> Vec<Reply> {
        let mut bytes = Vec::new();
        commands.iter().for_each(|command| command.encode_resp(&mut bytes));
        self.stream.write_all(&bytes).expect("it reads");
        let (mut replies, mut buffer) = (Vec::new(), vec![0; 1 << 16]);
        while replies.len() < commands.len() {
            while let Some(Incoming::Reply(reply)) = self.parser.next().expect("RESP") {
                replies.push(reply);
            }
            if replies.len() < commands.len() {
                let count = self.stream.read(&mut buffer).expect("it answers");
                assert!(count > 0, "it closed the connection");
                self.parser.feed(&buffer[..count]);
            }
        }
        replies
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn args(line: &str) -> Args {
    line.split(' ').collect()
}

/// A reply as a client reads it, which is how it is compared.
fn read_back(reply: &Reply, version: Version) -> Reply {
    let mut bytes = Vec::new();
    reply.encode(version, &mut bytes);
    let mut parser = ReplyParser::new();
    parser.feed(&bytes);
    match parser.next() {
        Ok(Some(Incoming::Reply(reply))) => reply,
        other => panic!("{reply:?} is read as {other:?}"),
    }
}

fn text(reply: &Reply) -> Option<&[u8]> {
    match reply {
        Reply::Bulk(bytes) => Some(bytes),
        Reply::Double(text) => Some(text.as_bytes()),
        _ => None,
    }
}

/// Equal, floats by their value.
fn same(one: &Reply, other: &Reply) -> bool {
    let all = |one: &[Reply], other: &[Reply]| {
        one.len() == other.len() && one.iter().zip(other).all(|(one, other)| same(one, other))
    };
    match (one, other) {
        (Reply::Array(one), Reply::Array(other)) | (Reply::Set(one), Reply::Set(other)) => {
            all(one, other)
        }
        (Reply::Map(one), Reply::Map(other)) => {
            let pairs = one.iter().zip(other);
            one.len() == other.len()
                && pairs.into_iter().all(|(a, b)| same(&a.0, &b.0) && same(&a.1, &b.1))
        }
        _ if one == other => true,
        _ => {
            let number = |reply| std::str::from_utf8(text(reply)?).ok()?.parse::<f64>().ok();
            core::mem::discriminant(one) == core::mem::discriminant(other)
                && number(one).is_some_and(|value| number(other) == Some(value))
        }
    }
}

fn sort(items: &mut [Reply]) {
    items.sort_by(|one, other| text(one).cmp(&text(other)));
}

/// Brings what has no order into one; `wide` if elements come in twos.
fn in_order(reply: Reply, wide: bool) -> Reply {
    match reply {
        Reply::Map(mut pairs) => {
            pairs.sort_by(|one, other| text(&one.0).cmp(&text(&other.0)));
            Reply::Map(pairs)
        }
        Reply::Array(items) if wide => {
            let mut pairs: Vec<Vec<Reply>> = items.chunks(2).map(<[Reply]>::to_vec).collect();
            pairs.sort_by(|one, other| text(&one[0]).cmp(&text(&other[0])));
            Reply::Array(pairs.concat())
        }
        Reply::Array(mut items) => {
            sort(&mut items);
            Reply::Array(items)
        }
        Reply::Set(mut items) => {
            sort(&mut items);
            Reply::Set(items)
        }
        other => other,
    }
}

/// What is compared of a reply to this command.
fn comparable(command: &Args, reply: Reply) -> Reply {
    let name = String::from_utf8_lossy(command.name()).to_ascii_lowercase();
    match name.as_str() {
        "hkeys" | "hvals" | "smembers" | "sinter" | "sunion" | "sdiff" => in_order(reply, false),
        "hgetall" => in_order(reply, true),
        // Of a string and a sorted set, Redis says how it came about as well.
        "object" => match text(&reply) {
            Some(b"int" | b"embstr" | b"raw") => Reply::simple("string"),
            Some(b"listpack" | b"skiplist") => Reply::simple("few"),
            // Of a small number, which it shares, it says more than anybody has.
            None if matches!(reply, Reply::Int(_)) => Reply::simple("count"),
            _ => reply,
        },
        "xpending" | "xinfo" => timeless(reply),
        "hscan" | "sscan" | "zscan" => match reply {
            Reply::Array(mut parts) if parts.len() == 2 => {
                let found = parts.pop().expect("two parts");
                parts.push(in_order(found, name != "sscan"));
                Reply::Array(parts)
            }
            other => other,
        },
        "hrandfield" | "srandmember" | "zrandmember" => match reply {
            Reply::Array(items) => Reply::int(items.len()),
            Reply::Bulk(_) => Reply::simple("one"),
            other => other,
        },
        _ => reply,
    }
}

/// A reply about streams without what depends on the hour, or on how Redis keeps entries.
fn timeless(reply: Reply) -> Reply {
    const NAMES: [&[u8]; 4] = [b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes"];
    let masked = |name: &Reply| text(name).is_some_and(|name| NAMES.contains(&name));
    match reply {
        Reply::Map(pairs) => {
            let pairs = pairs.into_iter().map(|(name, value)| {
                let value = if masked(&name) { Reply::Null } else { timeless(value) };
                (name, value)
            });
            in_order(Reply::Map(pairs.collect()), false)
        }
        Reply::Array(mut items) => {
            for i in 1..items.len() {
                if masked(&items[i - 1]) {
                    items[i] = Reply::Null;
                }
            }
            // A pending entry: its id, its consumer maybe, when, and how often.
            let id = items.first().and_then(text).is_some_and(|id| id.contains(&b'-'));
            if id && let [.., time @ Reply::Int(_), Reply::Int(_)] = &mut items[..] {
                *time = Reply::Null;
            }
            Reply::Array(items.into_iter().map(timeless).collect())
        }
        other => other,
    }
}

/// What Redis is asked instead, and what it must answer, if the choice was ours.
fn instead(command: &Args, ours: &Reply) -> Option<(Args, Reply)> {
    if command.name().eq_ignore_ascii_case(b"xadd")
        && let (Reply::Bulk(id), Some(at)) = (ours, command.iter().position(|arg| arg == b"*"))
    {
        let words = command.iter().enumerate();
        let named = words.map(|(i, word)| if i == at { &**id } else { word }).collect();
        return Some((named, ours.clone()));
    }
    if !command.name().eq_ignore_ascii_case(b"spop") {
        return None;
    }
    let popped = match ours {
        Reply::Set(members) => members.as_slice(),
        Reply::Bulk(_) => core::slice::from_ref(ours),
        _ => return None,
    };
    let members = popped.iter().filter_map(text);
    let mut remove: Args = [&b"SREM"[..], command.get(1)].into_iter().chain(members).collect();
    if remove.len() == 2 {
        remove.push(b"nobody");
    }
    Some((remove, Reply::int(popped.len())))
}

fn shorten(text: &str, most: usize) -> String {
    text.chars().take(most).collect()
}

/// The last commands that named a key of this one.
fn history(before: &[Args], command: &Args) -> String {
    let keys: Vec<&[u8]> = data::command_keys(command).collect();
    let near = before.iter().rev().filter(|one| data::command_keys(one).any(|k| keys.contains(&k)));
    let mut lines: Vec<_> = near.take(8).map(|one| shorten(&format!("    {one:?}"), 300)).collect();
    lines.reverse();
    lines.join("\n")
}

/// Every value, in the form that `ours` or Redis gives it, is taken by both: what comes then shows whether it is the
/// same.
fn exchange(server: &mut Server, tables: &mut Ours, ours: bool) -> Result<(), String> {
    let mut dumps: Vec<Args> = Vec::new();
    tables.db.each(|key, _| dumps.push([b"DUMP", key].into_iter().collect()));
    let cx = Context { now_ms: 1, committed_ms: 1, index: 1, seed: 0, taken: 0 };
    let payloads: Vec<Reply> = match ours {
        true => dumps.iter().map(|dump| tables.execute(cx, dump)).collect(),
        false => server.ask(&dumps),
    };
    let restores: Vec<Args> = core::iter::zip(&dumps, &payloads)
        .map(|(dump, payload)| {
            let payload = text(payload).unwrap_or_default();
            [b"RESTORE", dump.get(1), b"0", payload, b"REPLACE"].into_iter().collect()
        })
        .collect();
    for (restore, theirs) in core::iter::zip(&restores, server.ask(&restores)) {
        let here = tables.execute(cx, restore);
        if here != Reply::ok() || theirs != Reply::simple("OK") {
            let text = shorten(&format!("{restore:?}"), 600);
            return Err(format!(
                "dumped by us: {ours}: {text}\n  ours:  {here:?}\n  Redis: {theirs:?}"
            ));
        }
    }
    Ok(())
}

/// One round from an empty state; the first difference, with the commands before it that named the same keys.
fn round(server: &mut Server, seed: u64, planted: Planted) -> Result<(), String> {
    let (scripted, streams) = (said("scripted"), said("streams"));
    let mut prng = Prng::new(seed);
    let workload = match seed % 3 {
        0 => Workload { names: 12, keys: 2, wrong: 6 },
        1 => Workload { names: 40, keys: 2, wrong: 1 },
        _ => Workload { names: 3_000, keys: 2, wrong: 0 },
    };
    let version = if seed % 2 == 0 { Version::Resp3 } else { Version::Resp2 };
    let hello = if version == Version::Resp3 { "HELLO 3" } else { "HELLO 2" };
    server.ask(&[args("FLUSHALL"), args(hello)]);
    let (mut tables, mut log) = (Ours::new(said("disk"), planted), Vec::new());
    for batch in 0..ROUND / BATCH {
        let (mut asked, mut named, mut expected) = (Vec::new(), Vec::new(), Vec::new());
        let mut told = Vec::new();
        for i in 0..BATCH {
            let command = match streams {
                true => workload.of_streams(&mut prng),
                false => workload.command(&mut prng),
            };
            let index = batch * BATCH + i + 1;
            let cx = Context { now_ms: 1, committed_ms: 1, index, seed: prng.next_u64(), taken: 0 };
            let sent =
                |it: &Args| if scripted { scripts::wrapped(it, version) } else { it.clone() };
            let ours = tables.execute(cx, &sent(&command));
            told.extend(tables.db.take_events().into_iter().map(|event| (event, command.clone())));
            let (there, ours) = match instead(&command, &ours) {
                Some(other) => other,
                None => (command.clone(), read_back(&ours, version)),
            };
            asked.push(sent(&there));
            named.push(there);
            expected.push(ours);
            log.push(command);
        }
        for (i, theirs) in server.ask(&asked).into_iter().enumerate() {
            let (command, ours) = (&named[i], expected[i].clone());
            let theirs = comparable(command, theirs);
            let ours = comparable(command, ours);
            if !same(&ours, &theirs) {
                let before = &log[..log.len() - asked.len() + i];
                let cut = |reply: &Reply| shorten(&format!("{reply:?}"), 600);
                return Err(format!(
                    "seed {seed}: {command:?}\n  ours:  {}\n  Redis: {}\n  after:\n{}",
                    cut(&ours),
                    cut(&theirs),
                    history(before, command)
                ));
            }
        }
        tables.db.check_all();
        let at_seed = |error| format!("seed {seed}: {error}");
        events::compare(server, &told).map_err(at_seed)?;
        exchange(server, &mut tables, batch % 2 == 0).map_err(at_seed)?;
        let restored = tables.db.take_events().into_iter().map(|event| (event, args("RESTORE")));
        events::compare(server, &restored.collect::<Vec<_>>()).map_err(at_seed)?;
        tables.db.check_all();
    }
    Ok(())
}

fn said(word: &str) -> bool {
    std::env::args().any(|arg| arg == word)
}

/// Whether every planted bug shows within so many rounds.
fn mutants_are_found(port: u16, rounds: u64) -> bool {
    let found = [
        Mutant::CountOverwrittenFields,
        Mutant::PushToNothing,
        Mutant::KeepEmptyCollection,
        Mutant::RankIgnoresTies,
        Mutant::TrimKeepsOneMore,
        Mutant::PopOtherEnd,
        Mutant::EmptyResultKeepsTarget,
        Mutant::RemoveFirstMatchOnly,
    ]
    .map(|mutant| {
        // One of its own: a round that was broken off leaves notifications behind.
        let mut server = Server::start(port);
        let search =
            || (0..rounds).find_map(|it| round(&mut server, it, Planted::one(mutant)).err());
        let found = catch_unwind(AssertUnwindSafe(search));
        let found = found.unwrap_or_else(|_| Some("a command of ours has panicked".into()));
        let said = found.as_deref().and_then(|text| text.lines().next()).unwrap_or("NOT FOUND");
        println!("{mutant:?}: {}", shorten(said, 80));
        found.is_some()
    });
    !found.contains(&false)
}

fn main() -> ExitCode {
    let given: Vec<u64> = std::env::args().skip(1).filter_map(|arg| arg.parse().ok()).collect();
    let commands = given.first().copied().unwrap_or(1_000_000);
    let first = given.get(1).copied().unwrap_or(0);
    let port = given.get(2).copied().unwrap_or(31_998);
    let port = u16::try_from(port).expect("a port");
    if said("mutants") {
        return ExitCode::from(u8::from(!mutants_are_found(port, commands.div_ceil(ROUND))));
    }
    let mut server = Server::start(port);
    if said("values") {
        values::run(&mut server);
        return ExitCode::SUCCESS;
    }
    if said("scripts") {
        return ExitCode::from(u8::from(scripts::run(&mut server, commands, first) > 0));
    }
    let mut differences = BTreeMap::new();
    let rounds = commands.div_ceil(ROUND);
    for seed in first..first + rounds {
        if let Err(difference) = round(&mut server, seed, Planted::NONE) {
            let name = difference.split('"').nth(1).unwrap_or_default().to_string();
            differences.entry(name).or_insert(difference);
            if differences.len() >= SHOWN {
                break;
            }
        }
    }
    differences.values().for_each(|difference| println!("{difference}"));
    println!("{} commands in {rounds} rounds, {} differ", rounds * ROUND, differences.len());
    ExitCode::from(u8::from(!differences.is_empty()))
}
