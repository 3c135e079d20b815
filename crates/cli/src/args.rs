//! The command line. What is not built is not here.

use crate::logging::{Format, Level};
use crate::login::Login;
use clap::{Parser, Subcommand};
use std::path::PathBuf;

/// A key-value store in which every keyspace declares its guarantee.
#[derive(Debug, Parser)]
#[command(name = "atoll", version, propagate_version = true)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) tls: Tls,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// How to reach nodes that speak TLS.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "TLS")]
pub(crate) struct Tls {
    /// Speak TLS with nodes whose certificates come from the one in this PEM file
    #[arg(long, value_name = "FILE", global = true)]
    pub(crate) tls_authority: Option<PathBuf>,
    /// The certificate to show, if nodes want one
    #[arg(
        long,
        value_name = "FILE",
        global = true,
        requires = "tls_authority",
        requires = "tls_key"
    )]
    pub(crate) tls_certificate: Option<PathBuf>,
    /// Its key
    #[arg(long, value_name = "FILE", global = true, requires = "tls_certificate")]
    pub(crate) tls_key: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a whole cluster in this process, to try things out
    Dev(Dev),
    /// Run one node of a cluster
    Serve(Serve),
    /// Declare keyspaces, show them, move them to other nodes
    Keyspace(Keyspace),
    /// Show the nodes of a cluster; let one join, take one out, replace one, spread what they hold
    Node(Nodes),
    /// Show what each partition has to do, which keys are asked most, and what could be done about it
    Top(crate::top::Top),
    /// Write a keyspace into a folder while it is served, and later what was committed since
    Backup(crate::backup::Backup),
    /// Fill a new keyspace from a backup, as of any log position in it
    Restore(crate::restore::Restore),
    /// Make a backup from the folders of stopped nodes, when a majority is lost for good
    Salvage(crate::salvage::Salvage),
    /// Judge a recorded history: which consistency levels hold, and what breaks the others
    ///
    /// Exits with 0 if what was asked for holds (without --model: every level that speaks of the history), 1 on a
    /// violation, 2 if nobody knows, 64 on a wrong command line, 65 if the history cannot be read (docs/checking.md).
    Check(Check),
    /// Put load on a server: throughput and latencies, in words, as data and as a page
    ///
    /// YCSB's workloads and free mixes; closed loop, or arrivals at a fixed rate; two runs compared; or, with
    /// --history, what was asked and answered, for `check` (docs/load.md).
    Bench(Box<crate::bench::args::Bench>),
    /// Run whole clusters in a deterministic simulator, under faults, from seeds
    Sim(Sim),
    /// Make certificates to try TLS out (docs/tls.md)
    Certificates(crate::certificates::Certificates),
    /// Print the version
    Version,
}

/// `atoll dev`
#[derive(Debug, clap::Args)]
pub(crate) struct Dev {
    /// How many nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub(crate) nodes: u16,
    /// Where the data lives; without it in a temporary folder, removed at the end
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// The first node's port for clients; the others follow, peers at +100, http at +200
    #[arg(long, default_value_t = 7001, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    pub(crate) port: u16,
    /// A port at which the first node serves etcd clients (docs/etcd.md)
    #[arg(long, value_name = "PORT")]
    pub(crate) etcd: Option<u16>,
    /// What the keyspace `default` promises, in the words of docs/contract.md; part of the cluster from its first start
    #[arg(long, value_name = "CLAUSES")]
    pub(crate) default_contract: Option<String>,
    #[command(flatten)]
    pub(crate) log: Log,
}

/// `atoll serve`
#[derive(Debug, clap::Args)]
pub(crate) struct Serve {
    /// The node's configuration (docs/configuration.md)
    #[arg(long)]
    pub(crate) config: PathBuf,
    /// Join in the place of this node, whose disk is lost; no matter once the folder knows the cluster
    #[arg(long, value_name = "NODE")]
    pub(crate) replace: Option<u64>,
    #[command(flatten)]
    pub(crate) log: Log,
}

/// How to log, over what the configuration says.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Log {
    /// How much to log, to stderr
    #[arg(long)]
    pub(crate) log_level: Option<Level>,
    /// How to write the log
    #[arg(long)]
    pub(crate) log_format: Option<Format>,
}

/// `atoll keyspace`
#[derive(Debug, clap::Args)]
pub(crate) struct Keyspace {
    /// Any node's address for clients
    #[arg(long, global = true, default_value = "127.0.0.1:7001")]
    pub(crate) addr: String,
    #[command(flatten)]
    pub(crate) login: Login,
    #[command(subcommand)]
    pub(crate) verb: KeyspaceVerb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum KeyspaceVerb {
    /// Declare a keyspace: its keys are those that begin with `NAME:`
    Create {
        /// A letter, then up to 63 letters, digits, `_`, `.` or `-`
        name: String,
        /// The contract's clauses (docs/contract.md); without any: linearizable, by Raft
        contract: Vec<String>,
    },
    /// Move a keyspace to other nodes while it is served; `show` tells how far it is
    ///
    /// New replicas fetch the data first, then the members change in one step, then the old replicas go. Any 1 to 7
    /// nodes of the cluster will do; an even number bears no more failures than one less.
    Move {
        /// Its name
        name: String,
        /// The nodes that shall hold it, such as 1,2,4
        #[arg(
            long,
            value_name = "NODES",
            value_delimiter = ',',
            required_unless_present = "cancel"
        )]
        to: Vec<u64>,
        /// Give up the move that is under way, if its members have not begun to change
        #[arg(long, conflicts_with = "to")]
        cancel: bool,
        /// Only tell what would be moved, and how many bytes each new replica fetches
        #[arg(long, conflicts_with = "cancel")]
        dry_run: bool,
    },
    /// Let another node lead a keyspace, or one of its partitions
    ///
    /// It does so when this returns, and goes on until it stops, fails or is slow, whatever the contract's ZONE and
    /// however many others it leads.
    Leader {
        /// Its name, or a partition's
        name: String,
        /// A node that has a replica of it
        #[arg(long, value_name = "NODE")]
        to: u64,
    },
    /// Set a keyspace's time back to the present, after clocks that were ahead have been set right
    ///
    /// Keys expire again. Those that were given a time to live meanwhile last longer by as much as it was ahead.
    Rewind {
        /// Its name, or a partition's
        name: String,
    },
    /// Split a range in two at a key while it is served; `show` tells how far it is
    Split(Cut),
    /// Join the two ranges that meet at a key
    Merge(Cut),
    /// Send all keys of a name to another partition of a directory
    Place {
        /// The keyspace
        name: String,
        /// The name and the number of the partition, such as `alice=2`
        #[arg(required_unless_present = "cancel")]
        place: Option<String>,
        /// Give it up, if the keys have not changed hands
        #[arg(long, conflicts_with = "place")]
        cancel: bool,
        /// Only say what would go
        #[arg(long, conflicts_with = "cancel")]
        dry_run: bool,
    },
    /// What a contract costs, what it outlives, and what would move to one node more
    Explain {
        /// Its name
        name: String,
        /// Also who could read and write if the network split so: nodes that still reach each other, such as `1,2|3`
        #[arg(long, value_name = "SIDES")]
        partition: Option<String>,
    },
    /// Change what may change of a contract: READS, ZONE, and how many replicas there are
    Alter {
        /// Its name
        name: String,
        /// Clauses, such as `READS index`, `ZONE eu` (`ZONE none` for any) or `REPLICATION raft N=5`
        #[arg(required = true)]
        contract: Vec<String>,
        /// Only show which replicas would move
        #[arg(long)]
        dry_run: bool,
    },
    /// Drop a keyspace with all its keys; the name is free afterwards
    Drop {
        /// Its name
        name: String,
        /// Do not wait for these nodes, such as 4,5: they are off for good. Salvage what is left first
        #[arg(long, value_name = "NODES", value_delimiter = ',')]
        without: Vec<String>,
    },
    /// Name all keyspaces
    List,
    /// Show a keyspace's contract, replicas, leader, newest move, and CAP and PACELC classes
    Show {
        /// Its name
        name: String,
    },
}

/// `atoll keyspace split` and `merge`
#[derive(Debug, clap::Args)]
pub(crate) struct Cut {
    /// The keyspace
    pub(crate) name: String,
    /// The key, without the keyspace's name
    #[arg(long, value_name = "KEY", required_unless_present = "cancel")]
    pub(crate) at: Option<String>,
    /// Give it up, if the keys have not changed hands
    #[arg(long, conflicts_with = "at")]
    pub(crate) cancel: bool,
    /// Only say what would go
    #[arg(long, conflicts_with = "cancel")]
    pub(crate) dry_run: bool,
}

/// `atoll node`
#[derive(Debug, clap::Args)]
pub(crate) struct Nodes {
    /// Any node's address for clients
    #[arg(long, global = true, default_value = "127.0.0.1:7001")]
    pub(crate) addr: String,
    #[command(flatten)]
    pub(crate) login: Login,
    #[command(subcommand)]
    pub(crate) verb: NodeVerb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum NodeVerb {
    /// Run the first node of a new cluster here, which all others join; `atoll serve` starts it again later
    Bootstrap {
        #[command(flatten)]
        serve: Serve,
    },
    /// Run a new node here, which joins a cluster that runs; the same line starts it again later
    ///
    /// As `atoll serve` does, with a `seed` in the configuration: the cluster is asked once, when the folder is empty.
    /// It is asked as `default` with the `requirepass` of the configuration, or as `--user` (docs/users.md).
    Join {
        /// Any node's address for clients, such as 10.0.0.1:7001
        // It takes the place of the others' `--addr`, which means the same.
        #[arg(id = "addr", value_name = "SEED", value_parser = crate::config::host_and_port)]
        seed: String,
        #[command(flatten)]
        serve: Serve,
    },
    /// Show all nodes: where they are reached, what they hold, whether they are heard
    List,
    /// Take a node out: all it holds goes to others while it is served, then the node goes; `list` tells how far it is
    Decommission {
        /// Its number
        node: u64,
        #[command(flatten)]
        how: How,
    },
    /// Take the node out that is asked (`--addr`)
    Leave {
        /// Only tell what would be moved
        #[arg(long)]
        dry_run: bool,
    },
    /// Let a node that has joined take the place of one that is lost
    Replace {
        /// The number of the lost one
        node: u64,
        /// The number of the other
        #[arg(long, value_name = "NODE")]
        by: u64,
        /// Only tell what would be moved
        #[arg(long)]
        dry_run: bool,
    },
    /// Let a node hold so many times the replicas of one with weight 1; they move at once
    Weight {
        /// Its number
        node: u64,
        /// 1 to 16
        weight: u32,
        /// Only tell what would be moved
        #[arg(long)]
        dry_run: bool,
    },
    /// Spread replicas evenly over all nodes, one keyspace after the other
    Rebalance {
        #[command(flatten)]
        how: How,
    },
}

/// Whether a change of nodes is only looked at, or taken back.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct How {
    /// Only tell what would be moved
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Stop: what is moved already stays where it is
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) cancel: bool,
}

/// `atoll check`
#[derive(Debug, clap::Args)]
pub(crate) struct Check {
    /// The history; `-` is standard input
    pub(crate) file: PathBuf,
    /// Judge this level only, by itself; without it, the map of all levels is printed
    #[arg(long, value_name = "LEVEL")]
    pub(crate) model: Option<check::Level>,
    /// What the file is; without it, its content tells
    #[arg(long, value_parser = format)]
    pub(crate) format: Option<check::format::Format>,
    /// What an answer of nil means; without it, what it means to the file's source
    #[arg(long)]
    pub(crate) nil: Option<Nil>,
    /// What a failed compare-and-set means; without it, what it means to the file's source
    #[arg(long)]
    pub(crate) failed_cas: Option<FailedCas>,
    /// What a Jepsen history is about, where its words do not tell: register, counter, set, list, queue
    #[arg(long, value_parser = object)]
    pub(crate) object: Option<check::format::Object>,
    /// By how much a read may lag: nanoseconds in what `bench` writes; events in files whose clock is their order
    #[arg(long, value_name = "TIME")]
    pub(crate) staleness: Option<u64>,
    /// Seconds after which the verdict is `unknown`
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    pub(crate) time: u64,
    /// MiB of memory beyond which the verdict is `unknown`
    #[arg(long, value_name = "MIB", default_value_t = 4_096)]
    pub(crate) memory: u64,
    /// Draw a violation into this HTML file: that of the strongest level which tells the operation at fault
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Print one JSON object instead of text
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum Nil {
    /// Nothing was there
    Absent,
    /// Not known
    Unknown,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum FailedCas {
    /// It did nothing
    NoEffect,
    /// It did nothing and saw another value
    Observed,
}

fn format(text: &str) -> Result<check::format::Format, String> {
    use check::format::Format;
    let names = || Format::ALL.map(Format::name).join(", ");
    Format::from_name(text).ok_or_else(|| format!("expected one of {}", names()))
}

fn object(text: &str) -> Result<check::format::Object, String> {
    use check::format::Object;
    let names = || Object::ALL.map(Object::name).join(", ");
    Object::from_name(text).ok_or_else(|| format!("expected one of {}", names()))
}

/// `atoll sim`
#[derive(Debug, clap::Args)]
pub(crate) struct Sim {
    #[command(subcommand)]
    pub(crate) verb: SimVerb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SimVerb {
    /// Run many seeds, each twice
    ///
    /// Exits with 0 if all held, 1 if a promise was broken, 2 if a checker gave up, 3 if a healed cluster made
    /// no progress.
    ///
    /// A seed that fails is shrunk to the fewest faults, requests and nodes that still fail, saved as a file for
    /// `replay`, and told in words.
    Run(SimRun),
    /// Measure how fast the simulator itself is, on one core
    Bench {
        /// How many runs of each kind
        #[arg(long, default_value_t = 6)]
        runs: u64,
    },
    /// Take every schedule of a small group of bare cores
    ///
    /// Exits with 0 if all schedules within the bounds were taken and all held, 1 if something was violated, 2 if
    /// a limit stopped the search.
    Explore(crate::sim::explore::Explore),
    /// Compare the failure detectors: detection time, wrong verdicts, messages, and how fast news spreads
    ///
    /// Exits with 1 if a node did not notice a crash.
    Detectors(crate::sim::detectors::Detectors),
    /// Run a saved failure again: its verdict and its story
    ///
    /// Exits as `run` does, and with 65 if the file cannot be read.
    Replay(Replay),
    /// Sum up the shards of a campaign; says what is missing (exit code 4)
    Merge {
        /// The folder that `run --out` wrote to
        dir: PathBuf,
    },
}

/// `atoll sim run`
#[derive(Debug, clap::Args)]
pub(crate) struct SimRun {
    /// Which seeds: from the first up to, not including, the last
    #[arg(long, value_name = "A..B", value_parser = seeds, default_value = "0..100")]
    pub(crate) seeds: (u64, u64),
    /// This one alone
    #[arg(long, value_name = "N", conflicts_with_all = ["seeds", "shard"])]
    pub(crate) seed: Option<u64>,
    /// How many at a time
    #[arg(long, default_value_t = std::thread::available_parallelism().map_or(1, usize::from))]
    pub(crate) jobs: usize,
    /// Where the shard's file goes; without it nothing is written
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// Save a failing seed as it is
    #[arg(long)]
    pub(crate) no_shrink: bool,
    /// How many runs the search for a smaller failure may take
    #[arg(long, value_name = "RUNS", default_value_t = 1_000, conflicts_with = "no_shrink")]
    pub(crate) shrink_runs: usize,
    /// Only every n-th seed, from the i-th on; in a Slurm array or a Kubernetes Indexed Job, its place there
    #[arg(long, value_name = "i/n", value_parser = shard)]
    pub(crate) shard: Option<(u64, u64)>,
}

/// `atoll sim replay`
#[derive(Debug, clap::Args)]
pub(crate) struct Replay {
    /// What `run` has saved
    pub(crate) file: PathBuf,
    /// Go through it step by step: Enter for the next, a number for so many, q to leave
    #[arg(long)]
    pub(crate) step: bool,
    /// Draw it as a space-time diagram into this HTML file
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
}

fn seeds(text: &str) -> Result<(u64, u64), String> {
    let pair = text.split_once("..").and_then(|(a, b)| Some((a.parse().ok()?, b.parse().ok()?)));
    pair.filter(|(from, to)| from < to).ok_or("expected A..B, A below B, such as 0..1000".into())
}

fn shard(text: &str) -> Result<(u64, u64), String> {
    let pair = text.split_once('/').and_then(|(i, n)| Some((i.parse().ok()?, n.parse().ok()?)));
    pair.filter(|(i, n)| i < n).ok_or("expected i/n, i from 0 up to n - 1, such as 0/8".into())
}

#[cfg(test)]
mod tests;
