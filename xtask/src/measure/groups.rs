//! `cargo xtask measure groups`: what many groups cost. Memory and network are counted (`bench/budget`); the rest is
//! measured on three processes of the release binary. About seven minutes; prints Markdown.

use super::cluster::{Client, Cluster};
use super::{Folder, Outcome, binary, head, tell};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

const GROUPS: [usize; 4] = [1, 10, 100, 1_000];
/// Each of them has one request outstanding.
const CLIENTS: &str = "256";
const SECONDS: &str = "6";
/// Each number of groups is measured so often, in turns.
const ROUNDS: usize = 5;
const IDLE: Duration = Duration::from_secs(10);
/// A tick of a process' clock.
const TICKS: f64 = 100.0;

pub(super) fn run(root: &Path) -> Outcome {
    let root = root.canonicalize().map_err(|e| e.to_string())?;
    let binary = binary(&root)?;
    println!("{}", super::budget(&root, &["groups"])?);
    let folder = tell(Command::new("mktemp").args(["-d", "-t", "atoll-groups-XXXXXX"]))?;
    let folder = Folder(PathBuf::from(folder));
    println!("\n{}", head(&root, &binary, &folder.0, "measure groups"));
    let cluster = Cluster::start(&binary, &folder.0.join("cluster"))?;
    declare(&cluster)?;
    throughput(&binary, &cluster, "set")?;
    throughput(&binary, &cluster, "get")?;
    seldom_read(&binary, &cluster)
}

/// Declares all keyspaces, then lets them rest.
fn declare(cluster: &Cluster) -> Outcome {
    let all = GROUPS[GROUPS.len() - 1];
    let before = resident(cluster)?;
    let mut client = Client::connect(cluster.clients[0])?;
    let began = Instant::now();
    for group in 0..all {
        client.call(&["KEYSPACE", "CREATE", &format!("g{group:04}")])?;
    }
    let took = began.elapsed();
    cluster.wait_ready()?;
    // Elections are over, leaders spread, and groups gone quiet.
    std::thread::sleep(IDLE);
    let after = resident(cluster)?;
    let (busy, since) = (processor(cluster)?, Instant::now());
    std::thread::sleep(IDLE);
    let busy = (processor(cluster)? - busy) / since.elapsed().as_secs_f64();
    println!("| {all} keyspaces on three nodes | |\n| --- | --- |");
    println!("| declared one after the other in | {:.1} s |", took.as_secs_f64());
    println!("| resident memory a replica | {:.1} KiB |", (after - before) / (3 * all) as f64);
    println!("| processor time while idle, a node | {:.2} % of a core |\n", busy * 100.0 / 3.0);
    Ok(())
}

fn throughput(binary: &Path, cluster: &Cluster, kind: &str) -> Outcome {
    let mut rates = GROUPS.map(|_| Vec::new());
    for _ in 0..ROUNDS {
        for (groups, rates) in GROUPS.iter().zip(&mut rates) {
            rates.push(load(binary, cluster, (kind, *groups), &[])?);
        }
    }
    let kind = kind.to_uppercase();
    println!(
        "| groups | {kind}s a second, median of {ROUNDS} | of one group |\n| --- | --- | --- |"
    );
    let median = |mut all: Vec<f64>| {
        all.sort_by(f64::total_cmp);
        all[all.len() / 2]
    };
    let medians = rates.map(median);
    for (groups, rate) in GROUPS.iter().zip(medians) {
        println!("| {groups} | {rate:.0} | {:.2} |", rate / medians[0]);
    }
    println!();
    Ok(())
}

/// Each group is read once a second: what that costs beyond the reads shows beside the same rate on one group.
fn seldom_read(binary: &Path, cluster: &Cluster) -> Outcome {
    let all = GROUPS[GROUPS.len() - 1];
    println!("| {all} GETs a second over | cores that three nodes use |\n| --- | --- |");
    for groups in [1, all] {
        let (before, since) = (processor(cluster)?, Instant::now());
        load(binary, cluster, ("get", groups), &["--rate", &all.to_string()])?;
        let cores = (processor(cluster)? - before) / since.elapsed().as_secs_f64();
        println!("| {groups} groups | {cores:.2} |");
    }
    Ok(())
}

/// Commands of one kind a second over so many groups, through all three nodes. Values have 256 bytes.
fn load(
    binary: &Path,
    cluster: &Cluster,
    (kind, groups): (&str, usize),
    more: &[&str],
) -> Result<f64, String> {
    let mut bench = Command::new(binary);
    bench.args(["bench", "--mix", &format!("{kind}=100"), "--prefix", "g", "--clients", CLIENTS]);
    bench.args(["--seconds", SECONDS, "--warm-up", "2", "--keyspaces", &groups.to_string()]);
    bench.args(more);
    for client in &cluster.clients {
        bench.args(["--addr", &client.to_string()]);
    }
    let report = tell(&mut bench)?;
    let row = report.lines().find(|line| line.split_whitespace().next() == Some(kind));
    let rate = row.and_then(|row| row.split_whitespace().nth(2)?.parse().ok());
    rate.ok_or_else(|| format!("no throughput in the report of `atoll bench`:\n{report}"))
}

/// Of all nodes, in KiB.
fn resident(cluster: &Cluster) -> Result<f64, String> {
    let of = |pid: &u32| {
        let path = format!("/proc/{pid}/status");
        let text = fs::read_to_string(&path).map_err(|e| format!("{path}: {e}"))?;
        let line = text.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let size = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
        size.ok_or_else(|| format!("{path}: no VmRSS"))
    };
    cluster.pids().iter().map(of).sum()
}

/// Of all nodes, in seconds.
fn processor(cluster: &Cluster) -> Result<f64, String> {
    let of = |pid: &u32| {
        let path = format!("/proc/{pid}/stat");
        let text = fs::read_to_string(&path).map_err(|e| format!("{path}: {e}"))?;
        // After the name in parentheses come state, ten other fields, and the times of user and system.
        let fields = text.rsplit_once(')').map_or("", |(_, rest)| rest).split_whitespace();
        let ticks: f64 =
            fields.skip(11).take(2).filter_map(|field| field.parse::<f64>().ok()).sum();
        Ok::<f64, String>(ticks / TICKS)
    };
    cluster.pids().iter().map(of).sum()
}
