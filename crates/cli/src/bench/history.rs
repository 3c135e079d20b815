//! `atoll bench --history`: clients that write down what they asked and what they got, for `atoll check`.
//! Against any Redis server, or against a cluster of its own in which things are made to go wrong.

use super::args::{Bench, Trouble};
use super::cluster::{Cluster, Disks, Wires};
use super::course;
use super::nemesis::{self, Program};
use super::recorder::{Recorded, Recorder};
use crate::whole::write_whole;
use crate::{Failure, out};
use check::kv::{KvOp, Reply};
use check::{History, Outcome};
use std::fmt::Write as _;
use std::path::Path;

pub(crate) fn run(args: &Bench, path: &Path) -> Result<(), Failure> {
    if args.upgrade_from.is_some() && !args.nemesis.contains(&Trouble::Restart) {
        return Err("--upgrade-from: nodes are upgraded by --nemesis restart; add that".into());
    }
    if args.nodes == 1 && args.nemesis.contains(&Trouble::Partition) {
        return Err("--nemesis partition: one node has no links to cut".into());
    }
    let mut cluster = None;
    let addresses = if args.addr.is_empty() {
        let started = Cluster::start(args, wires(args), disks(args))?;
        out::line(format_args!("{} nodes are up, in processes of their own", args.nodes));
        let addresses = started.addresses();
        cluster = Some(started);
        addresses
    } else if args.nemesis.is_empty() {
        args.addr.clone()
    } else {
        return Err("--nemesis acts on a cluster of its own: leave --addr out".into());
    };
    if cluster.is_none() || args.prefix.is_some() {
        Recorder::new(args, addresses.clone())?.has_new_keys()?; // Apart: its time runs from when it is made.
    }
    let recorder = Recorder::new(args, addresses)?;
    let (origin, until) = recorder.times();
    let program = Program { troubles: &args.nemesis, seed: args.seed, origin, until };
    let (recorded, done) = match &mut cluster {
        Some(cluster) => recorder.run(|| nemesis::run(cluster, program)),
        None => recorder.run(|| Ok(Vec::new())),
    };
    write(path, &recorded.whole())?;
    let Recorded { history, errors, .. } = recorded;
    let done = done?; // Only now: that of a run in which a node has failed is wanted most.
    recorder.has_answers(&history)?;
    let end = u64::try_from((until - origin).as_nanos()).unwrap_or(u64::MAX);
    let course = course::Course::of(&history, &errors, &done, end);
    out::line(format_args!("{}", course.text().trim_end()));
    if let Some(page) = &args.html {
        write_whole(page, course.page().as_bytes())?;
    }
    if let Some(cluster) = cluster {
        let served = recorder.is_served_everywhere();
        let upgraded = if args.upgrade_from.is_some() { upgraded(&cluster) } else { Ok(()) };
        cluster.stop().and(served).and(upgraded)?;
    }
    if !args.nemesis.is_empty() && done.is_empty() {
        return Err("no fault had time to happen: give it more --seconds".into());
    }
    for trouble in args.nemesis.iter().filter(|it| done.iter().all(|done| done.trouble != **it)) {
        out::line(format_args!(
            "WARNING: {} has not happened: give it more --seconds",
            trouble.name()
        ));
    }
    recorder.is_whole(&history)
}

fn upgraded(cluster: &Cluster) -> Result<(), Failure> {
    if !cluster.is_upgraded() {
        return Err("the upgrade had no time to end: give it more --seconds".into());
    }
    cluster.wait_raised()?;
    out::line(format_args!("all nodes are upgraded, and at feature level {}", node::LEVEL));
    Ok(())
}

/// Links cost time: only what cuts them needs them.
fn wires(args: &Bench) -> Wires {
    let cut = args.nemesis.iter().any(|trouble| matches!(trouble, Trouble::Partition));
    if cut { Wires::Links } else { Wires::Direct }
}

fn disks(args: &Bench) -> Disks {
    let full = args.nemesis.iter().any(|trouble| matches!(trouble, Trouble::FullDisk));
    if full { Disks::Small } else { Disks::Shared }
}

fn write(path: &Path, history: &History<KvOp, Reply>) -> Result<(), Failure> {
    let mut text = String::new();
    for operation in &history.operations {
        let _ = writeln!(text, "{}", check::text::write_operation(operation));
    }
    write_whole(path, text.as_bytes())?;
    summary(path, history);
    Ok(())
}

fn summary(path: &Path, history: &History<KvOp, Reply>) {
    let count = |what: fn(&Outcome<Reply>) -> bool| {
        history.operations.iter().filter(|op| what(&op.outcome)).count()
    };
    let path = path.display();
    out::line(format_args!(
        "{} operations: {} answered, {} refused, {} of unknown outcome; written to {path}\n\
         judge them:  atoll check {path}",
        history.len(),
        history.answered(),
        count(|outcome| *outcome == Outcome::Failed),
        count(|outcome| *outcome == Outcome::Unknown),
    ));
}
