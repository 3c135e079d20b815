//! Clients, each with one command under way, and what they learn.
//!
//! Those of a node that is paused or cut off soon hang in a write, and ask nothing while another leader takes over. So
//! beside faults there are probes: they stay with a node and only read, in turn, whatever has become of the others.

use super::args::{Bench, HistoryMix};
use super::load::answer::Error;
use super::nemesis::LASTS_LONG;
use crate::Failure;
use crate::client::Client;
use crate::login::Login;
use check::Bytes;
use check::kv::{Command, KvOp, Reply};
use check::{History, Operation, Outcome};
use clap::ValueEnum;
use std::collections::BTreeSet;
use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use stdx::Prng;
use wire::resp::Reply as Wire;

/// A client without a connection tries the next address after this long.
const RECONNECT: Duration = Duration::from_millis(20);
const CLIENTS: u64 = 6;
const KEYS: u64 = 3;
const SECONDS: u64 = 10;
/// Each node has so many probes, which take a turn so often: if all hang, the last began long after an election.
const PROBES: u32 = 12;
const TURN: Duration = Duration::from_millis(250);

/// What all clients share.
pub(crate) struct Recorder {
    addresses: Vec<String>,
    clients: u64,
    /// Of all nodes together.
    probes: u64,
    keys: u64,
    prefix: String,
    mix: HistoryMix,
    seed: u64,
    login: Login,
    patience: Duration,
    origin: Instant,
    until: Instant,
    /// Where clients meet before their last reads, and how long they wait then.
    settle: Option<(Barrier, Duration)>,
    /// Whether any client could write when it was over.
    has_written: AtomicBool,
}

type Record = Operation<KvOp, Reply>;

/// What was asked and answered.
pub(crate) struct Recorded {
    /// By clients.
    pub(crate) history: History<KvOp, Reply>,
    /// The kind and the time of every error in that.
    pub(crate) errors: Vec<(Error, u64)>,
    /// By probes. They are judged, but fill no gap: a cluster that only reads does not serve.
    probed: Vec<Record>,
}

impl Recorded {
    /// All that is to be judged.
    pub(crate) fn whole(&self) -> History<KvOp, Reply> {
        in_order([&self.history.operations[..], &self.probed].concat())
    }
}

fn in_order(mut operations: Vec<Record>) -> History<KvOp, Reply> {
    operations.sort_by_key(|operation| (operation.invoked, operation.process));
    History { operations }
}

impl Recorder {
    pub(crate) fn new(args: &Bench, addresses: Vec<String>) -> Result<Recorder, Failure> {
        let origin = Instant::now();
        let mix = args.mix.as_deref().unwrap_or("registers");
        let mix = HistoryMix::from_str(mix, false).map_err(|_| {
            format!(
                "--mix {mix}: with --history expected one of registers, swaps, counters, appends"
            )
        })?;
        let clients = args.clients.unwrap_or(CLIENTS.max(addresses.len() as u64));
        if clients < args.addr.len() as u64 {
            return Err(format!("--clients {clients}: expected one for each --addr at least"));
        }
        let probes = if args.nemesis.is_empty() { 0 } else { PROBES };
        Ok(Recorder {
            probes: u64::from(probes) * addresses.len() as u64,
            addresses,
            clients,
            settle: args.settle.map(|it| (Barrier::new(clients as usize), Duration::from_secs(it))),
            keys: args.keys.unwrap_or(KEYS),
            prefix: args.prefix.clone().unwrap_or_default(),
            mix,
            seed: args.seed,
            login: args.login.clone(),
            patience: Duration::from_secs(args.patience),
            origin,
            has_written: AtomicBool::new(false),
            until: origin + Duration::from_secs(args.seconds.unwrap_or(SECONDS)),
        })
    }

    /// Refuses keys that are there: they may be somebody's, and a checker takes their values for garbage. And a server
    /// that does not answer: clients would pass it over, and the verdict seem to be about it.
    pub(crate) fn has_new_keys(&self) -> Result<(), Failure> {
        let connect = |at: &String| Client::within(at, &self.login, self.patience);
        let clients = self.addresses.iter().map(connect).collect::<Result<Vec<_>, _>>()?;
        let mut client = clients.into_iter().next().ok_or("no address")?;
        super::load::tell_of_prefix(&self.prefix, &mut client);
        let names = (0..self.keys).map(|key| format!("k{key}")).chain(["last".into()]);
        for key in names.map(|name| format!("{}{name}", self.prefix)) {
            match client.ask(&["EXISTS", &key]) {
                Ok(Wire::Int(0)) => {}
                Ok(_) => {
                    return Err(format!(
                        "the key {key} exists and would be overwritten: choose another --prefix"
                    ));
                }
                Err(why) => return Err(format!("cannot tell whether the key {key} exists: {why}")),
            }
        }
        Ok(())
    }

    /// When the history began, and when clients stop asking.
    pub(crate) fn times(&self) -> (Instant, Instant) {
        (self.origin, self.until)
    }

    /// Runs all clients, and `meanwhile` beside them; every client reads every key at the end. Answers too
    /// what `meanwhile` did.
    pub(crate) fn run<T>(&self, meanwhile: impl FnOnce() -> T) -> (Recorded, T) {
        std::thread::scope(|scope| {
            let begin = |process| {
                scope.spawn(move || {
                    let caller = Caller::new(self, process);
                    if caller.is_probe { caller.probe() } else { caller.run() }
                })
            };
            let callers: Vec<_> = (0..self.clients + self.probes).map(begin).collect();
            let done = meanwhile();
            let mut all = callers.into_iter().map(|it| it.join().expect("no caller panics"));
            let (operations, errors): (Vec<_>, Vec<_>) =
                all.by_ref().take(self.clients as usize).unzip();
            let probed = all.flat_map(|(records, _)| records).collect();
            (
                Recorded {
                    history: in_order(operations.concat()),
                    errors: errors.concat(),
                    probed,
                },
                done,
            )
        })
    }

    /// Refuses a history in which all has failed.
    pub(crate) fn has_answers(&self, history: &History<KvOp, Reply>) -> Result<(), Failure> {
        match history.answered() {
            0 => Err(format!("nothing was answered; is a server at {:?}?", self.addresses)),
            _ => Ok(()),
        }
    }

    /// Refuses a history in which a key was not read at the end: a write that was lost might not show in it.
    /// And one in which nothing could be written then, or before: it is easy to be consistent so.
    pub(crate) fn is_whole(&self, history: &History<KvOp, Reply>) -> Result<(), Failure> {
        let end = (self.until - self.origin).as_nanos();
        let last = history.operations.iter().filter(|it| u128::from(it.invoked) >= end);
        let read =
            last.filter(|it| it.op.command == Command::Get && matches!(it.outcome, Outcome::Ok(_)));
        let is_tested = |it: &Record| {
            let is_write = it.op.command != Command::Get && matches!(it.outcome, Outcome::Ok(_));
            is_write && u128::from(it.invoked) < end
        };
        match self.keys - read.map(|it| &it.op.key).collect::<BTreeSet<_>>().len() as u64 {
            0 if !self.has_written.load(Relaxed) => {
                Err("nothing could be written at the end".into())
            }
            0 if !history.operations.iter().any(is_tested) => {
                Err("no write was answered before the end: nothing could have been lost".into())
            }
            0 => Ok(()),
            unread => Err(format!(
                "{unread} keys could not be read at the end: what was lost may not show"
            )),
        }
    }

    /// Refuses a cluster of which a node reads or writes no more. Clients would have left it, or waited there.
    pub(crate) fn is_served_everywhere(&self) -> Result<(), Failure> {
        let key = format!("{}none", self.prefix);
        for address in &self.addresses {
            let serves = || {
                let mut client = Client::within(address, &self.login, self.patience)?;
                client.ask(&["GET", &key]).and_then(|_| client.ask(&["DEL", &key]))
            };
            let until = Instant::now() + 5 * self.patience;
            while let Err(why) = serves() {
                if Instant::now() >= until {
                    return Err(format!("{address} does not serve at the end: {why}"));
                }
                std::thread::sleep(RECONNECT);
            }
        }
        Ok(())
    }

    fn now(&self) -> u64 {
        u64::try_from(self.origin.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

struct Caller<'a> {
    of: &'a Recorder,
    process: u64,
    is_probe: bool,
    prng: Prng,
    at: usize,
    number: u64,
    connection: Option<Client>,
    records: Vec<Record>,
    errors: Vec<(Error, u64)>,
}

impl<'a> Caller<'a> {
    fn new(of: &'a Recorder, process: u64) -> Caller<'a> {
        let prng = Prng::new(of.seed).fork(process);
        let at = usize::try_from(process).unwrap_or(0);
        Caller {
            of,
            process,
            is_probe: process >= of.clients,
            prng,
            at,
            number: 0,
            connection: None,
            records: Vec::new(),
            errors: Vec::new(),
        }
    }

    fn run(mut self) -> (Vec<Record>, Vec<(Error, u64)>) {
        while Instant::now() < self.of.until {
            let op = self.draw();
            self.perform(op, self.of.until);
        }
        if let Some((all, pause)) = &self.of.settle {
            all.wait();
            std::thread::sleep(*pause);
        }
        let mut last = Instant::now() + self.of.patience;
        for key in 0..self.of.keys {
            let read = KvOp::new(format!("{}k{key}", self.of.prefix), Command::Get);
            while Instant::now() < last {
                if self.perform(read.clone(), last) {
                    last = Instant::now() + self.of.patience;
                    break;
                }
                std::thread::sleep(RECONNECT);
            }
        }
        // A key of its own: others may be reading theirs still, and must see what is lost.
        let key = format!("{}last", self.of.prefix);
        while Instant::now() < last && !self.of.has_written.load(Relaxed) {
            match self.draw().command {
                Command::Get => {}
                write if self.perform(KvOp::new(key.clone(), write.clone()), last) => {
                    self.of.has_written.store(true, Relaxed);
                }
                _ => std::thread::sleep(RECONNECT),
            }
        }
        (self.records, self.errors)
    }

    fn probe(mut self) -> (Vec<Record>, Vec<(Error, u64)>) {
        let nth = (self.process - self.of.clients) / self.of.addresses.len() as u64;
        let turns =
            (nth as u32..).step_by(PROBES as usize).map(|turn| self.of.origin + TURN * turn);
        for turn in turns.take_while(|turn| *turn < self.of.until) {
            // Ahead of time: a node that is paused greets nobody.
            if self.connect(turn) {
                std::thread::sleep(turn.saturating_duration_since(Instant::now()));
                let read = KvOp { command: Command::Get, ..self.draw() };
                self.perform(read, turn);
            }
        }
        (self.records, self.errors)
    }

    fn draw(&mut self) -> KvOp {
        self.number += 1;
        let key = format!("{}k{}", self.of.prefix, self.prng.below(self.of.keys));
        // Unique in the whole history: each read names its write.
        let unique = (self.process + 1) * 1_000_000_000 + self.number;
        let text = Bytes::from(unique.to_string().into_bytes());
        let read = self.prng.chance(1, 2);
        let command = match self.of.mix {
            _ if read => Command::Get,
            HistoryMix::Registers => Command::Set(text),
            HistoryMix::Swaps => Command::GetSet(text),
            HistoryMix::Counters => Command::Incr(1),
            HistoryMix::Appends => Command::Append(Bytes::from(format!("{unique} ").into_bytes())),
        };
        KvOp::new(key, command)
    }

    /// Whether it has a connection by then.
    fn connect(&mut self, until: Instant) -> bool {
        let patience = self.of.patience + if self.is_probe { LASTS_LONG } else { Duration::ZERO };
        while self.connection.is_none() {
            if Instant::now() >= until {
                return false;
            }
            let address = &self.of.addresses[self.at % self.of.addresses.len()];
            self.connection = Client::within(address, &self.of.login, patience).ok();
            if self.connection.is_none() {
                self.at += usize::from(!self.is_probe);
                std::thread::sleep(RECONNECT);
            }
        }
        true
    }

    /// Whether it succeeded.
    fn perform(&mut self, op: KvOp, until: Instant) -> bool {
        self.connect(until);
        let Some(client) = &mut self.connection else { return false };
        let words = words(&op);
        let invoked = self.of.now();
        let answer = client.answer(&words.iter().map(Vec::as_slice).collect::<Vec<_>>());
        let returned = self.of.now();
        let outcome = match answer {
            Ok(reply) => {
                let error =
                    if let Wire::Error(text) = &reply { Error::of(text) } else { Error::Answer };
                let outcome = meaning(&op, reply);
                if !matches!(outcome, Outcome::Ok(_)) {
                    self.errors.push((error, returned));
                }
                outcome
            }
            Err(_) => {
                self.errors.push((Error::Unknown, returned));
                self.connection = None;
                // Any other: if all went to the next, repeated faults would gather all clients on one node.
                let others = self.of.addresses.len().saturating_sub(1).max(1);
                self.at += if self.is_probe { 0 } else { 1 + self.prng.index(others) };
                Outcome::Unknown
            }
        };
        let returned = (outcome != Outcome::Unknown).then_some(returned);
        let succeeded = matches!(outcome, Outcome::Ok(_));
        self.records.push(Operation { process: self.process, op, invoked, returned, outcome });
        if self.records.last().is_some_and(|record| record.outcome == Outcome::Unknown) {
            // A process has one operation at a time; one whose end nobody knows is still under way.
            self.process += self.of.clients + self.of.probes;
        }
        succeeded
    }
}

fn words(op: &KvOp) -> Vec<Vec<u8>> {
    let key = op.key.to_vec();
    match &op.command {
        Command::Set(value) => vec![b"SET".to_vec(), key, value.to_vec()],
        Command::GetSet(value) => vec![b"GETSET".to_vec(), key, value.to_vec()],
        Command::Incr(by) => vec![b"INCRBY".to_vec(), key, by.to_string().into_bytes()],
        Command::Append(text) => vec![b"APPEND".to_vec(), key, text.to_vec()],
        _ => vec![b"GET".to_vec(), key],
    }
}

/// Errors that say the command was not executed: those of Redis, and Atoll's own (docs/compatibility.md).
/// Whatever else a server says leaves the outcome unknown.
const REFUSALS: [&str; 15] = [
    "ERR",
    "WRONGTYPE",
    "CLUSTERDOWN",
    "TRYAGAIN",
    "BEHIND",
    "LOADING",
    "READONLY",
    "MOVED",
    "ASK",
    "OOM",
    "NOAUTH",
    "NOREPLICAS",
    "MASTERDOWN",
    "MISCONF",
    "BUSY",
];

pub(crate) fn meaning(op: &KvOp, reply: Wire) -> Outcome<Reply> {
    match reply {
        Wire::Simple(_) => Outcome::Ok(Reply::Done),
        Wire::Null => Outcome::Ok(Reply::Value(None)),
        Wire::Bulk(bytes) => Outcome::Ok(Reply::Value(Some(bytes[..].into()))),
        Wire::Int(value) => Outcome::Ok(Reply::Int(value)),
        Wire::Error(text) => {
            let kind = text.split(' ').next().unwrap_or_default();
            if REFUSALS.contains(&kind) { Outcome::Failed } else { Outcome::Unknown }
        }
        _ if op.command == Command::Get => Outcome::Failed,
        _ => Outcome::Unknown,
    }
}
