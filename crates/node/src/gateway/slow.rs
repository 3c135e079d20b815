//! SLOWLOG and LATENCY: what took long at this node, from when it took a command to when its answer was there. That is
//! what a client waits for, other nodes and their disks included; Redis counts the execution alone.
//!
//! Both are this node's own, in memory, and bounded. Commands that wait for an element are not counted: they are meant
//! to take long. Those that travelled together took the time of all.

use super::{Busy, What};
use crate::api::ConnId;
use crate::state::Node;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use stdx::{Duration, Now};
use wire::resp::{Args, Reply};

/// SLOWLOG repeats so many arguments of a command, and so many bytes of each, as Redis does.
const ARGUMENTS: usize = 32;
const ARGUMENT_BYTES: usize = 128;
/// So many seconds with something slow are remembered of each event.
const SAMPLES: usize = 160;

/// From when on something is slow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// In microseconds; nothing is, if it is negative.
    pub(super) slower_than: i64,
    /// How many slow commands are remembered.
    pub(super) entries: i64,
    /// In milliseconds, for LATENCY; nothing is, if it is 0.
    pub(super) threshold: i64,
}

/// A slow command.
#[derive(Clone, Debug)]
struct Entry {
    number: u64,
    /// Seconds since 1970.
    at: u64,
    micros: u64,
    command: Shortened,
    /// Its address and its name.
    client: Rc<(String, String)>,
}

/// What SLOWLOG repeats of a command. It is put into words when it is asked for: where replicas are far, or a node is
/// overloaded, every write is slow.
#[derive(Clone, Debug)]
struct Shortened {
    /// The beginnings of the arguments that are repeated, side by side.
    heads: Vec<u8>,
    /// How long each of them is; none for a secret.
    lengths: Vec<Option<usize>>,
    /// How many are not repeated.
    more: usize,
}

/// The slowest command of each second that had a slow one.
#[derive(Clone, Debug, Default)]
struct Samples {
    /// When, and how many milliseconds.
    seconds: VecDeque<(u64, u64)>,
    worst: u64,
}

/// What took long.
#[derive(Clone, Debug)]
pub(crate) struct Slow {
    pub(super) bounds: Bounds,
    /// The newest first.
    log: VecDeque<Entry>,
    next: u64,
    events: BTreeMap<&'static str, Samples>,
}

impl Default for Slow {
    fn default() -> Slow {
        let bounds = Bounds { slower_than: 10_000, entries: 128, threshold: 0 };
        Slow { bounds, log: VecDeque::new(), next: 0, events: BTreeMap::new() }
    }
}

impl Slow {
    /// Whether what takes no time at all is to be noted as well.
    pub(super) fn is_thorough(&self) -> bool {
        self.bounds.slower_than == 0 && self.bounds.entries > 0
    }

    fn logs(&self, took: Duration) -> bool {
        let bound = u128::try_from(self.bounds.slower_than);
        self.bounds.entries > 0 && bound.is_ok_and(|bound| took.as_micros() >= bound)
    }

    fn samples(&self, took: Duration) -> bool {
        let threshold = u128::try_from(self.bounds.threshold).unwrap_or(0);
        threshold > 0 && took.as_millis() >= threshold
    }

    fn sample(&mut self, event: &'static str, at: u64, took: Duration) {
        let millis = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        let samples = self.events.entry(event).or_default();
        samples.worst = samples.worst.max(millis);
        match samples.seconds.back_mut() {
            Some((second, worst)) if *second == at => *worst = millis.max(*worst),
            _ => samples.seconds.push_back((at, millis)),
        }
        if samples.seconds.len() > SAMPLES {
            samples.seconds.pop_front();
        }
    }

    fn fit(&mut self) {
        self.log.truncate(usize::try_from(self.bounds.entries).unwrap_or(0));
    }

    /// SLOWLOG and its subcommands.
    pub(super) fn slowlog(&mut self, args: &Args) -> Result<Reply, Reply> {
        self.fit();
        let shown = |count: usize| {
            let entries = self.log.iter().take(count);
            Reply::Array(entries.map(Entry::reply).collect())
        };
        match args.len() {
            2 if args.is(1, "len") => Ok(Reply::int(self.log.len())),
            2 if args.is(1, "reset") => {
                self.log.clear();
                Ok(Reply::ok())
            }
            2 if args.is(1, "get") => Ok(shown(10)),
            3 if args.is(1, "get") => match data::integer(args.get(2)) {
                Some(-1) => Ok(shown(usize::MAX)),
                Some(count @ 0..) => Ok(shown(usize::try_from(count).unwrap_or(usize::MAX))),
                _ => Err(Reply::err("ERR count should be greater than or equal to -1")),
            },
            2 if args.is(1, "help") => Ok(super::lines(&SLOWLOG_HELP)),
            _ => Err(super::no_subcommand(args, &["len", "reset", "get", "help"])),
        }
    }

    /// LATENCY and its subcommands.
    pub(super) fn latency(&mut self, args: &Args) -> Result<Reply, Reply> {
        let row = |(at, millis): &(u64, u64)| [Reply::int(*at), Reply::int(*millis)];
        match args.len() {
            2 if args.is(1, "latest") => {
                let latest = |(event, samples): (&&str, &Samples)| {
                    let newest = row(samples.seconds.back()?);
                    let all = [Reply::bulk(*event)].into_iter().chain(newest);
                    Some(Reply::Array(all.chain([Reply::int(samples.worst)]).collect()))
                };
                Ok(Reply::Array(self.events.iter().filter_map(latest).collect()))
            }
            3 if args.is(1, "history") => {
                let event = self.events.iter().find(|(event, _)| args.is(2, event));
                let seconds = event.into_iter().flat_map(|(_, samples)| &samples.seconds);
                Ok(Reply::Array(seconds.map(|one| Reply::Array(row(one).into())).collect()))
            }
            2.. if args.is(1, "reset") => {
                let before = self.events.len();
                let named = |event: &str| (2..args.len()).any(|i| args.is(i, event));
                self.events.retain(|event, _| args.len() > 2 && !named(event));
                Ok(Reply::int(before - self.events.len()))
            }
            2 if args.is(1, "doctor") => Ok(Reply::Verbatim(self.doctor())),
            2 if args.is(1, "help") => Ok(super::lines(&LATENCY_HELP)),
            2.. if args.is(1, "graph") => Err(Reply::err(
                "ERR graphs are not drawn here: see LATENCY HISTORY, LATENCY HISTOGRAM and /metrics",
            )),
            _ => Err(super::no_subcommand(args, &["latest", "history", "doctor", "help"])),
        }
    }

    /// What the numbers say, in a few sentences.
    fn doctor(&self) -> String {
        if self.bounds.threshold <= 0 {
            return "Nothing is watched: CONFIG SET latency-monitor-threshold <milliseconds> begins it.\n".into();
        }
        if self.events.is_empty() {
            let threshold = self.bounds.threshold;
            return format!("No command took {threshold} ms or more at this node.\n");
        }
        let line = |(event, samples): (&&str, &Samples)| {
            let seconds = samples.seconds.iter();
            let mean =
                seconds.clone().map(|(_, ms)| *ms).sum::<u64>() / seconds.len().max(1) as u64;
            format!(
                "{event}: slow in {} seconds, {mean} ms on average of their slowest, {} ms at worst.\n",
                seconds.len(),
                samples.worst
            )
        };
        let advice = "Writes wait for the disks of a majority: compare with the log's sync times in /metrics, and \
                      look for the commands in SLOWLOG.\n";
        self.events.iter().map(line).chain([advice.into()]).collect()
    }
}

impl Entry {
    fn reply(&self) -> Reply {
        Reply::Array(vec![
            Reply::int(self.number),
            Reply::int(self.at),
            Reply::int(self.micros),
            self.command.reply(),
            Reply::bulk(&self.client.0),
            Reply::bulk(&self.client.1),
        ])
    }
}

/// How many words of a command are no secret: passwords, and who has them, are not repeated.
pub(super) fn open_words(args: &Args) -> usize {
    let is_secret = |at| args.is(at, "requirepass") || args.is(at, "masterauth");
    match () {
        () if args.is(0, "auth") => 1,
        () if args.is(0, "hello") => 3,
        () if args.is(0, "acl") && !args.is(1, "cat") => 2,
        () if args.is(0, "migrate") => 6,
        () if args.is(0, "config") && (2..args.len()).any(is_secret) => 2,
        () => usize::MAX,
    }
}

impl Shortened {
    fn new(args: &Args) -> Shortened {
        let open = open_words(args);
        let count = if args.len() <= ARGUMENTS { args.len() } else { ARGUMENTS - 1 };
        let mut heads = Vec::with_capacity(args.bytes_len().min(count * ARGUMENT_BYTES));
        let keep = |(at, arg): (usize, &[u8])| {
            let arg = (at < open).then_some(arg)?;
            heads.extend_from_slice(&arg[..arg.len().min(ARGUMENT_BYTES)]);
            Some(arg.len())
        };
        let lengths = args.iter().take(count).enumerate().map(keep).collect();
        Shortened { heads, lengths, more: args.len() - count }
    }

    fn reply(&self) -> Reply {
        let mut heads = &self.heads[..];
        let one = |length: &Option<usize>| {
            let Some(length) = *length else { return Reply::bulk("(redacted)") };
            let head = heads.split_off(..length.min(ARGUMENT_BYTES)).expect("kept with its length");
            match length - head.len() {
                0 => Reply::bulk(head),
                more => Reply::bulk([head, format!("... ({more} more bytes)").as_bytes()].concat()),
            }
        };
        let end = (self.more > 0).then(|| format!("... ({} more arguments)", self.more));
        Reply::Array(self.lengths.iter().map(one).chain(end.map(Reply::bulk)).collect())
    }
}

impl Node {
    /// For how long a connection has waited, through all stages of its command.
    pub(super) fn took(&self, now: Now, id: ConnId, busy: &Busy) -> Duration {
        let usual = self.config.request_timeout;
        let whole = self.gateway.conns.get(&id).and_then(|conn| conn.timeout).unwrap_or(usual);
        // The deadline has been the same since the command was taken first, however often it was taken anew.
        let took = (now.mono + whole).since(busy.deadline);
        // But for `lose_patience`.
        let has_ended = self.gateway.conns.get(&id).is_some_and(|conn| conn.ended);
        if has_ended { now.mono.since(busy.since) } else { took }
    }

    /// What a connection waited for is there, or its time is over: how long that took.
    pub(super) fn time(&mut self, now: Now, id: ConnId, busy: &Busy) {
        let asked = matches!(
            busy.what,
            What::Batch(_)
                | What::Dealt
                | What::Exec { .. }
                | What::Relay { .. }
                | What::Spread(..)
                | What::Watch
        );
        let took = self.took(now, id, busy);
        let slow = &self.gateway.slow;
        if asked && (slow.logs(took) || slow.samples(took)) {
            self.note_slow(now, id, took, busy.ended().map(|(args, _)| args));
        }
    }

    /// Notes a command that was answered here, if those are wanted.
    pub(super) fn time_local(&mut self, now: Now, id: ConnId, args: &Args) {
        let waits = |conn: &super::Conn| conn.busy.is_some() || conn.multi.is_some();
        let here = data::lookup(args.name()).is_some_and(|spec| spec.is_gateway());
        if here && !self.gateway.conns.get(&id).is_none_or(waits) {
            self.note_slow(now, id, Duration::ZERO, [args]);
        }
    }

    fn note_slow<'a>(
        &mut self,
        now: Now,
        id: ConnId,
        took: Duration,
        commands: impl IntoIterator<Item = &'a Args>,
    ) {
        let super::Gateway { slow, conns, .. } = &mut self.gateway;
        let at = now.wall.millis() / 1000;
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let conn = conns.get(&id).filter(|_| slow.logs(took));
        let client = conn.map(|conn| Rc::new((conn.address.clone(), conn.name.clone())));
        for args in commands {
            let Some(spec) = data::lookup(args.name()).filter(|it| !it.blocking) else { continue };
            if slow.samples(took) {
                slow.sample(if spec.has("fast") { "fast-command" } else { "command" }, at, took);
            }
            let Some(client) = client.clone() else { continue };
            let (number, command) = (slow.next, Shortened::new(args));
            slow.next += 1;
            slow.log.push_front(Entry { number, at, micros, command, client });
            slow.fit();
        }
    }
}

const SLOWLOG_HELP: [&str; 12] = [
    "SLOWLOG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "GET [<count>]",
    "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
    "    Entries are made of:",
    "    id, timestamp, time in microseconds, arguments array, client IP and port,",
    "    client name",
    "LEN",
    "    Return the length of the slowlog.",
    "RESET",
    "    Reset the slowlog.",
    "HELP",
    "    Prints this help.",
];

const LATENCY_HELP: [&str; 15] = [
    "LATENCY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "DOCTOR",
    "    Return a human readable latency analysis report.",
    "HISTORY <event>",
    "    Return time-latency samples for the <event> class.",
    "LATEST",
    "    Return the latest latency samples for all events.",
    "RESET [<event> ...]",
    "    Reset latency data of one or more <event> classes.",
    "    (default: reset all data for all event classes)",
    "HISTOGRAM [COMMAND ...]",
    "    Return a cumulative distribution of latencies in the format of a histogram for the specified command names.",
    "    If no commands are specified then all histograms are replied.",
    "HELP",
    "    Prints this help.",
];
