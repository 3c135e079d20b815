//! One measurement: a load on a running system, and what it showed.

use super::system::System;
use super::tools::Tools;
use crate::measure::tell;
use std::fmt;
use std::fs;
use std::process::Command;
use std::time::Duration;

/// Before each window of kvload, in seconds.
const WARM: &str = "0.3";
const KEYS: &str = "10000";
/// redis-benchmark's keys; connections and value size are those of the baselines.
const RANDOM: &str = "100000";
/// Of the kernel's times in /proc.
const TICKS_PER_SECOND: f64 = 100.0;

/// What a system is asked to do. All values have 256 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Load {
    /// kvload: writes, so many clients, each waiting for its answer, at the leader.
    Put(usize),
    /// The same at another node, which forwards.
    Away(usize),
    /// kvload: linearizable reads.
    Get(usize),
    /// kvload: half and half.
    Mixed(usize),
    /// redis-benchmark, 50 connections: its test and how many requests each sends at once.
    Bench(&'static str, usize),
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Load::Put(clients) => write!(f, "SET, {clients} clients"),
            Load::Away(clients) => write!(f, "SET through a follower, {clients} clients"),
            Load::Get(clients) => write!(f, "GET, {clients} clients"),
            Load::Mixed(clients) => write!(f, "GET and SET, {clients} clients"),
            Load::Bench(test, pipeline) => write!(f, "{} -P {pipeline}", test.to_uppercase()),
        }
    }
}

impl Load {
    /// The same, not forwarded.
    pub(crate) fn at_the_leader(self) -> Load {
        if let Load::Away(clients) = self { Load::Put(clients) } else { self }
    }
}

/// What one load showed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sample {
    pub(crate) per_second: f64,
    /// In microseconds.
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// Processor time of all servers, and of the client, for one operation, in microseconds.
    pub(crate) servers: f64,
    pub(crate) client: f64,
    /// The part of the cores' time that the machine's host has withheld, from 0 to 1.
    pub(crate) stolen: f64,
    /// Instead of all those, of [`super::rows::LIMITS`]: F and R in microseconds.
    pub(crate) sync: f64,
    pub(crate) round_trip: f64,
}

/// Puts there what these loads will read.
pub(crate) fn fill(tools: &Tools, system: &System, loads: &[Load]) -> Result<(), String> {
    if system.name == "canned" {
        return Ok(());
    }
    tell(kvload(tools, system, false).args(["--fill", "--clients", "64"]))?;
    let is_bench = |load: &&Load| matches!(load, Load::Bench(..));
    match loads.iter().find(is_bench) {
        Some(Load::Bench("get", _)) => bench(system, "set", 16, 2.0).map(|_| ()),
        _ => Ok(()),
    }
}

/// Waits, a few seconds at most, until these processes hardly work or write: what a load leaves to do (zeros ahead, a
/// snapshot, a collection of garbage) must not slow down the other system.
pub(crate) fn let_settle(pids: &[u32]) {
    const LOOK: Duration = Duration::from_millis(200);
    let written = |pid: &u32| {
        let io = fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
        io.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse::<u64>().ok())
    };
    let work = || (busy(pids), pids.iter().filter_map(written).sum::<u64>());
    for _ in 0..15 {
        let before = work();
        std::thread::sleep(LOOK);
        let after = work();
        if after.0 - before.0 < 0.025 && after.1.saturating_sub(before.1) < 1 << 20 {
            return;
        }
    }
}

fn kvload(tools: &Tools, system: &System, away: bool) -> Command {
    let mut addresses: Vec<String> = system.addresses.iter().map(ToString::to_string).collect();
    if away {
        addresses.rotate_left(1);
    }
    let mut command = Command::new(&tools.kvload);
    command.args(["--backend", system.backend, "--addrs", &addresses.join(",")]);
    command.args(["--keys", KEYS]).args(system.load);
    command
}

/// Runs one load for about `secs` seconds.
pub(crate) fn run(tools: &Tools, system: &System, load: Load, secs: f64) -> Result<Sample, String> {
    let look = || ticks(&fs::read_to_string("/proc/stat").unwrap_or_default());
    let (before, sample, after) = (look(), drive(tools, system, load, secs)?, look());
    Ok(Sample { stolen: (after.0 - before.0) / (after.1 - before.1), ..sample })
}

/// Of /proc/stat: the ticks that were stolen, and all. Those of guests, behind them, are counted twice.
fn ticks(stat: &str) -> (f64, f64) {
    let kinds = stat.split_whitespace().skip(1).take(8).filter_map(|it| it.parse().ok());
    kinds.fold((0.0, 0.0), |(_, all), it: f64| (it, all + it))
}

fn drive(tools: &Tools, system: &System, load: Load, secs: f64) -> Result<Sample, String> {
    let (op, clients) = match load {
        Load::Bench(test, pipeline) => return bench(system, test, pipeline, secs),
        Load::Put(clients) | Load::Away(clients) => ("put", clients),
        Load::Get(clients) => ("get", clients),
        Load::Mixed(clients) => ("mixed", clients),
    };
    let mut command = kvload(tools, system, matches!(load, Load::Away(_)));
    let pids: Vec<String> = system.pids.iter().map(ToString::to_string).collect();
    command.args(["--op", op, "--clients", &clients.to_string(), "--warm", WARM]);
    command.args(["--secs", &secs.to_string(), "--pids", &pids.join(",")]);
    let line = tell(&mut command)?;
    let field = |name: &str| -> Result<f64, String> {
        let found = line.split('\t').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
        found.and_then(|text| text.parse().ok()).ok_or(format!("no {name} in `{line}`"))
    };
    if field("errs")? > 0.0 {
        return Err(format!("{} under {load}: errors: {line}", system.name));
    }
    let per_second = field("ops/s")?;
    let each = |cores: f64| cores * 1e6 / per_second.max(1.0);
    let (servers, client) = (each(field("srvcpu")?), each(field("clicpu")?));
    Ok(Sample {
        per_second,
        p50: field("p50us")?,
        p99: field("p99us")?,
        servers,
        client,
        ..Sample::default()
    })
}

/// As many requests as take about `secs` seconds on a machine like the baselines'.
fn count(test: &str, pipeline: usize, secs: f64) -> usize {
    let per_second = match (test, pipeline) {
        ("set", 1) => 35_000.0,
        ("get", 1) => 85_000.0,
        ("set", _) => 250_000.0,
        _ => 600_000.0,
    };
    (per_second * secs) as usize
}

fn bench(system: &System, test: &str, pipeline: usize, secs: f64) -> Result<Sample, String> {
    let requests = count(test, pipeline, secs);
    let (host, port) =
        (system.addresses[0].ip().to_string(), system.addresses[0].port().to_string());
    let before = (busy(&system.pids), seconds("self", CHILDREN));
    let mut command = Command::new("redis-benchmark");
    command.args(["-h", &host, "-p", &port, "-t", test, "-d", "256", "-c", "50", "-r", RANDOM]);
    command.args(["-n", &requests.to_string(), "-P", &pipeline.to_string()]);
    let told = tell(command.args(system.bench))?;
    let servers = (busy(&system.pids) - before.0) * 1e6 / requests as f64;
    let client = (seconds("self", CHILDREN) - before.1) * 1e6 / requests as f64;
    let sample = summary(&told).ok_or(format!("redis-benchmark on {}: `{told}`", system.name))?;
    Ok(Sample { servers, client, ..sample })
}

/// Of what redis-benchmark has printed. With threads, which `--cluster` brings, it stops its clock at the next quarter
/// of a second after the last reply. Its last line of progress has no such error.
fn summary(told: &str) -> Option<Sample> {
    let number = |text: &str, n| text.split_whitespace().nth(n)?.trim_end_matches(')').parse().ok();
    let after = |words| Some(told.rsplit_once(words)?.1);
    let mut per_second: f64 = number(after("throughput summary:")?, 0)?;
    if told.contains("multi-thread: yes") {
        per_second = per_second.max(number(after("rps=")?, 2)?);
    }
    // Mean, least, p50, p95, p99, most; in milliseconds.
    let (p50, p99) = (number(after("max")?, 2)? * 1e3, number(after("max")?, 4)? * 1e3);
    Some(Sample { per_second, p50, p99, ..Sample::default() })
}

/// Where in a process' `stat`, after its name, two times begin: its own as a user and in the kernel; its children's.
const OWN: usize = 11;
const CHILDREN: usize = 13;

/// Their sum in seconds.
fn seconds(process: &str, first: usize) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    let after = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let times = after.split_whitespace().skip(first).take(2);
    times.filter_map(|time| time.parse::<f64>().ok()).sum::<f64>() / TICKS_PER_SECOND
}

/// Processor seconds that these processes have used.
fn busy(pids: &[u32]) -> f64 {
    pids.iter().map(|pid| seconds(&pid.to_string(), OWN)).sum()
}

#[cfg(test)]
mod tests;
