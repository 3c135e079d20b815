//! `cargo xtask pgo`: the release build, guided by a profile of itself (docs/decisions/2026-12-26-pgo.md).
//!
//! Builds a binary that counts what it executes, puts [`TRAINING`] on three processes of it, and builds again by
//! those counts: `target/pgo/atoll`. `LLVM_PROFDATA` names LLVM's `llvm-profdata`, if it is neither the toolchain's nor
//! on the path.

use crate::measure::cluster::{Client, Cluster};
use crate::measure::{Folder, target, tell};
use crate::{Context, Outcome};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What is declared beside `default`.
const KEYSPACES: [&str; 4] = [
    "lease READS lease DRIFT=500ppm",
    "disk TABLE disk",
    "parts PARTITIONS 64",
    "quorum CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 CONFLICT lww",
];

/// Words for `atoll bench`, and whether it goes through all nodes instead of the leader of `default`. What none of
/// these reaches is compiled for size.
const TRAINING: [(&str, bool); 14] = [
    ("--workload a --load -P 16", false),
    ("--workload a --clients 16", false),
    ("--workload b -P 16", false),
    ("--workload e", false),
    ("--workload f --clients 1", false),
    ("--mix set=1 --load -P 16", false),
    ("--mix set=1 --clients 16", false),
    ("--mix get=1 -P 16", false),
    ("--mix set=2,insert=1,incr=1,del=1 --value 16..2000 -P 8", false),
    ("--workload a --clients 256", true),
    ("--workload b --load -P 16 --keys 10000 --prefix lease:", true),
    ("--workload a --load -P 4 --keys 10000 --prefix disk:", true),
    ("--workload a --load --keys 10000 --prefix parts:", true),
    ("--workload a --load --keys 10000 --prefix quorum:", true),
];

pub(crate) fn run(context: &Context) -> Outcome {
    if let Some(word) = context.arguments.first() {
        return Err(format!("unexpected `{word}`"));
    }
    let root = context.root.canonicalize().map_err(|e| e.to_string())?;
    let merger = profdata()?; // Before the first build, which is long.
    let home = target(&root).join("pgo");
    // Nothing of an earlier run may be taken for this one's: cargo looks at its flags, not at what they name.
    if home.exists() {
        fs::remove_dir_all(&home).map_err(|e| format!("{}: {e}", home.display()))?;
    }
    let counts = home.join("counts");

    let counting = build(&root, &home, &format!("-Cprofile-generate={}", counts.display()))?;
    train(&counting, &home.join("cluster"))?;
    let profile = home.join("atoll.profdata");
    tell(Command::new(merger).arg("merge").arg("-o").arg(&profile).arg(&counts))?;
    let guided = build(&root, &home, &format!("-Cprofile-use={}", profile.display()))?;

    let binary = home.join("atoll");
    fs::rename(guided, &binary).map_err(|e| format!("{}: {e}", binary.display()))?;
    println!("{}", binary.display());
    Ok(())
}

/// An `llvm-profdata` that is no older than the compiler's LLVM: else it may not read the counts.
fn profdata() -> Result<PathBuf, String> {
    let libraries = tell(Command::new("rustc").args(["--print", "target-libdir"]))?;
    let places = match std::env::var_os("LLVM_PROFDATA") {
        Some(named) => vec![named.into()],
        None => vec![Path::new(&libraries).join("../bin/llvm-profdata"), "llvm-profdata".into()],
    };
    let major = |command: &mut Command| {
        let told = tell(command).ok()?;
        let version = told.split_once("LLVM version")?.1.trim_start_matches([':', ' ']);
        version.split('.').next()?.parse::<u32>().ok()
    };
    let ours = major(Command::new("rustc").arg("-vV")).ok_or("`rustc -vV` names no LLVM")?;
    let fits = |place: &&PathBuf| major(Command::new(place).arg("--version")) >= Some(ours);
    places.iter().find(fits).cloned().ok_or(format!(
        "none of {places:?} is of LLVM {ours} or later: `rustup component add llvm-tools`, or name one in \
         LLVM_PROFDATA"
    ))
}

/// The release build with one more flag than `RUSTFLAGS` has; where its binary is.
fn build(root: &Path, home: &Path, flag: &str) -> Result<PathBuf, String> {
    // With a target named, build scripts and macros get no flags.
    let host = tell(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--release", "-p", "cli", "--target", &host, "--target-dir"]).arg(home);
    let given = std::env::var("RUSTFLAGS").unwrap_or_default();
    let flags: Vec<&str> = given.split_whitespace().chain([flag]).collect();
    let built = cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")).current_dir(root).status();
    if !built.map_err(|e| format!("cargo: {e}"))?.success() {
        return Err(format!("the build with {flag} failed"));
    }
    Ok(home.join(host).join("release/atoll"))
}

/// A process writes its counts when it ends in order.
fn train(binary: &Path, folder: &Path) -> Outcome {
    let data = Folder(folder.to_path_buf());
    let mut cluster = Cluster::start(binary, &data.0)?;
    let mut client = Client::connect(cluster.clients[0])?;
    for clauses in KEYSPACES {
        let words = ["KEYSPACE", "CREATE"].into_iter().chain(clauses.split(' '));
        client.call(&words.collect::<Vec<_>>())?;
    }
    for (words, everywhere) in TRAINING {
        eprintln!("training: atoll bench {words}");
        let leader = [cluster.clients[cluster.leader()?]];
        let mut bench = Command::new(binary);
        bench.args(["bench", "--seconds", "2", "--warm-up", "0"]).args(words.split(' '));
        for address in if everywhere { &cluster.clients[..] } else { &leader } {
            bench.args(["--addr", &address.to_string()]);
        }
        let report = tell(&mut bench)?;
        let summary = report.lines().find(|line| line.contains("operations a second"));
        if !summary.is_some_and(|line| line.ends_with("no errors")) {
            return Err(format!("a profile of errors is of no use:\n{report}"));
        }
    }
    // A start from the disk and a follower that catches up; then faults, the other protocols and the checkers.
    cluster.terminate(0)?;
    cluster.launch(0)?;
    cluster.wait_ready()?;
    (0..3).try_for_each(|node| cluster.terminate(node))?;
    tell(Command::new(binary).args(["sim", "bench", "--runs", "1"])).map(drop)
}
