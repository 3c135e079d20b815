//! `cargo xtask bench-peers`: ours beside its peers and beside the bare lower bound, on this machine.
//!
//! The two figures of a ratio are taken one right after the other, each first in turn, since the speed of a shared
//! machine changes twofold within a minute: `--reps N` (5), `--secs S` for each window (1.2), `--systems A,B` of
//! [`system::NAMES`], `--rows WORD` for the rows that contain it. Prints Markdown; `ATOLL` names a binary, else a
//! release build is made. `--earlier BINARY` measures another build of ours beside it.
//! `--install` runs `bench/install.sh` for the peers first.
//! Data goes below `DATA` (/var/tmp): it must be on the disk to be measured.

mod limits;
mod load;
mod page;
mod rows;
mod system;
mod tools;

use crate::measure::{Folder, head, tell};
use crate::{Context, Outcome};
use load::{Load, Sample};
use rows::{Figures, Pair};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Set in the process that runs apart from the scheduler's group of its caller.
const APART: &str = "ATOLL_BENCH_APART";

struct Options {
    reps: usize,
    secs: f64,
    systems: Vec<&'static str>,
    rows: String,
    earlier: Option<PathBuf>,
    install: bool,
}

pub(crate) fn run(context: &Context) -> Outcome {
    if let [flag, path] = context.arguments.as_slice()
        && flag == "--sync"
    {
        println!("{}", limits::sync(path.as_ref())?);
        return Ok(());
    }
    let options = parse(&context.arguments)?;
    if std::env::var_os(APART).is_none() {
        return apart(context);
    }
    // Group scheduling gives each session an equal share whatever its niceness: this one asks for a larger one.
    // Without the right to, the figures are noisier, and the page says how busy the machine was.
    let _ = std::fs::write("/proc/self/autogroup", "-20");
    let root = context.root.canonicalize().map_err(|e| e.to_string())?;
    if options.install {
        tell(Command::new("bash").arg(root.join("bench/install.sh")))?;
    }
    let tools = tools::prepare(&root, &options.systems, options.earlier.clone())?;
    let data = std::env::var_os("DATA").map_or_else(|| PathBuf::from("/var/tmp"), PathBuf::from);
    let folder = tell(Command::new("mktemp").arg("-d").arg(data.join("atoll-peers-XXXXXX")))?;
    let folder = Folder(PathBuf::from(folder));
    let command = format!("bench-peers {}", context.arguments.join(" "));
    let head = head(&root, &tools.atoll, &folder.0, command.trim());
    let mut figures = Figures::default();
    for rep in 0..options.reps {
        figures.logs.push(limits::log_and_bare(&folder.0)?);
        for pair in rows::pairs().into_iter().filter(|pair| options.has(*pair)) {
            eprintln!("repeat {} of {}: {} beside {}", rep + 1, options.reps, pair.0, pair.1);
            let data = Folder(folder.0.join("systems"));
            match side_by_side(pair, rep % 2 == 0, (&tools, &data.0), &options) {
                Ok(all) => all.into_iter().for_each(|(load, both)| figures.add(pair, load, both)),
                // The others' figures stand: an hour of a quiet machine is dear.
                Err(reason) => {
                    eprintln!("{reason}");
                    figures.failed.push((pair, reason));
                }
            }
        }
    }
    println!("{}", page::markdown(&head, &figures, options.reps));
    Ok(())
}

/// Starts two systems, puts each load on one and then on the other, and stops them.
fn side_by_side(
    pair @ (ours, theirs): Pair,
    ours_first: bool,
    (tools, folder): (&tools::Tools, &Path),
    options: &Options,
) -> Result<Vec<(Load, [Sample; 2])>, String> {
    let loads: Vec<Load> = rows::loads(pair).filter(|load| options.wants(*load)).collect();
    if loads.is_empty() {
        return Ok(Vec::new());
    }
    let start = |name| {
        let system = system::start(name, tools, folder)?;
        load::fill(tools, &system, &loads).map(|()| system)
    };
    let ours = start(ours)?;
    let peer = system::NAMES.contains(&theirs).then(|| start(theirs)).transpose()?;
    let pids = [&ours].into_iter().chain(&peer).flat_map(|it| it.pids.clone()).collect::<Vec<_>>();
    let measure = |load: Load, is_ours: bool| {
        load::let_settle(&pids);
        match &peer {
            _ if is_ours => load::run(tools, &ours, load, options.secs),
            Some(peer) => load::run(tools, peer, load, options.secs),
            None if theirs == rows::LIMITS => limits::measure(folder),
            None => load::run(tools, &ours, load.at_the_leader(), options.secs),
        }
    };
    let both = |load: Load| {
        let (first, second) = (measure(load, ours_first)?, measure(load, !ours_first)?);
        Ok((load, if ours_first { [first, second] } else { [second, first] }))
    };
    loads.iter().copied().map(both).collect()
}

impl Options {
    fn wants(&self, load: Load) -> bool {
        load.to_string().to_lowercase().contains(&self.rows)
    }

    fn has(&self, (ours, theirs): Pair) -> bool {
        let has = |name| self.systems.contains(name) || !system::NAMES.contains(name);
        has(&ours) && has(&theirs)
    }
}

/// Runs the same command in a session of its own.
fn apart(context: &Context) -> Outcome {
    let program = std::env::current_exe().map_err(|e| e.to_string())?;
    let mut command = Command::new("setsid");
    command.arg("-w").arg(program).arg("bench-peers").args(&context.arguments).env(APART, "1");
    let status = command.status().map_err(|e| format!("setsid: {e}"))?;
    if status.success() { Ok(()) } else { Err(format!("ended with {status}")) }
}

fn parse(words: &[String]) -> Result<Options, String> {
    let every = system::NAMES.to_vec();
    let mut options = Options {
        reps: 5,
        secs: 1.2,
        systems: every,
        rows: String::new(),
        earlier: None,
        install: false,
    };
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if word == "--install" {
            options.install = true;
            continue;
        }
        let value = words.next().ok_or(format!("{word} needs a value"))?;
        let bad = || format!("{word}: `{value}` is no number");
        match word.as_str() {
            "--reps" => options.reps = value.parse::<usize>().map_err(|_| bad())?.max(1),
            "--secs" => options.secs = value.parse().map_err(|_| bad())?,
            "--earlier" => options.earlier = Some(value.into()),
            "--rows" => options.rows = value.to_lowercase(),
            "--systems" => {
                let known = |name: &str| system::NAMES.into_iter().find(|known| *known == name);
                let all = value.split(',').map(|name| {
                    known(name).ok_or(format!("`{name}`: one of {}", system::NAMES.join(", ")))
                });
                options.systems = all.collect::<Result<Vec<&str>, String>>()?;
            }
            _ => return Err(format!("unexpected `{word}`")),
        }
    }
    if options.earlier.is_none() && options.systems == system::NAMES {
        options.systems.retain(|name| !system::is_earlier(name));
    }
    match (&options.earlier, options.systems.iter().any(|name| system::is_earlier(name))) {
        (Some(_), false) => Err("--earlier needs `earlier` or `earlier-lease` in --systems".into()),
        (None, true) => Err("`earlier` in --systems needs --earlier BINARY".into()),
        _ => Ok(options),
    }
}
