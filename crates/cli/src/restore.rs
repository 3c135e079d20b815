//! `atoll restore`: a backup into a cluster where its keyspace is not, or is empty.
//!
//! The state is made here, from checked bytes, before anything changes in the cluster; then it goes into the
//! keyspace's log piece by piece. The keyspace is not served until the last piece is applied. What was cut off
//! goes on when it is run again: the cluster knows how far it was, and of which backup and position.

mod stride;
mod target;

use crate::backup::common::Common;
use crate::backup::manifest::{File, Manifest};
use crate::backup::parts::{Part, are_alike, complete, cut_of, table_of};
use crate::backup::sums::Sums;
use crate::backup::{moment, read, unfinished};
use crate::client::Client;
use crate::login::Login;
use crate::{Failure, out};
use node::contract::{Contract, keyspace_of};
use node::{LEAP, Replay};
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use stdx::Planted;
use target::{Target, Wanted};

/// About how many bytes of state go into one entry. Also what makes a restore resumable: pieces have numbers.
const CHUNK: usize = 256 << 10;

/// `atoll restore`
#[derive(Debug, clap::Args)]
pub(crate) struct Restore {
    /// What `atoll backup` has made
    dir: PathBuf,
    /// Any node's address for clients
    #[arg(long, default_value = "127.0.0.1:7001")]
    addr: String,
    #[command(flatten)]
    login: Login,
    /// The log position to restore; without it the last one in the backup
    #[arg(long, value_name = "INDEX")]
    at: Option<u64>,
    /// Though keys may be missing there, since the keyspace was split or being restored
    #[arg(long, requires = "at")]
    partial: bool,
    /// Clauses in place of the contract in the backup, such as 'REPLICATION raft N=1' for a smaller cluster
    #[arg(long, value_name = "CLAUSES")]
    contract: Option<String>,
    /// Without the users and functions that a backup of all keyspaces has
    #[arg(long)]
    keys_only: bool,
    /// Give up a restore that has not ended: its keyspace is dropped, or `default` is served again
    #[arg(long, conflicts_with_all = ["at", "contract"])]
    abandon: bool,
}

pub(crate) fn run(args: &Restore) -> Result<(), Failure> {
    let all = complete(&args.dir)?;
    if args.abandon {
        return all.iter().map(|parts| parts[0].1.whose()).try_for_each(|name| {
            let said = Target::connect(args, name)?.abandon()?;
            out::line(format_args!("keyspace {name} {said}"));
            Ok(())
        });
    }
    let common = if args.keys_only { None } else { Common::read(&args.dir)? };
    match (&all[..], args.at) {
        ([_, _, ..], Some(_)) => {
            Err(format!("--at is of one keyspace: name a folder within {}", args.dir.display()))
        }
        ([parts], Some(_)) if parts.len() > 1 => {
            Err("--at is for a keyspace of one partition: each has positions of its own".into())
        }
        _ => Ok(()),
    }?;
    let several = all.len() > 1 || common.is_some();
    // One that was dropped comes last: keys with its prefix may have been written since, and are in `default`.
    let last_run = Common::read(&args.dir).ok().flatten();
    last_run.iter().for_each(Common::tell_failed);
    unfinished::tell(&args.dir, &all);
    let is_old = |parts: &&Vec<Part>| {
        last_run.as_ref().is_some_and(|it| it.has_left_out(parts[0].1.whose()))
    };
    let (old, last): (Vec<_>, Vec<_>) = all.iter().partition(is_old);
    last.iter().try_for_each(|parts| restore(args, parts, several))?;
    let failed = old.iter().filter_map(|parts| {
        let why = restore(args, parts, several).err()?;
        Some(format!("keyspace {}, of an earlier run, is not restored: {why}", parts[0].1.whose()))
    });
    let mut failed: Vec<Failure> = failed.collect();
    if let Some(common) = common {
        if !common.is_bare() {
            let client = Client::connect(&args.addr, &args.login);
            failed.extend(client.and_then(|mut it| common.restore(&mut it)).err());
        }
        failed.extend(common.misses_none(&all).err());
    }
    if failed.is_empty() { Ok(()) } else { Err(failed.join("\n")) }
}

/// A keyspace, from the backups of all its partitions; as one of `several`, unless that was done before.
fn restore(args: &Restore, parts: &[Part], several: bool) -> Result<(), Failure> {
    let (keyspace, before) = (parts[0].1.whose(), &parts[0].1.contract);
    let contract = contract(args, &parts[0].1)?;
    let state = |(dir, manifest): &Part, at, sums: &mut Sums| match args.partial {
        true => read::replay((dir, manifest), at, sums, Planted::NONE).map(|(state, _)| state),
        false => read::state((dir, manifest), at, sums, Planted::NONE),
    };
    let moment = moment::of(&parts.iter().map(|(dir, _)| dir.as_path()).collect::<Vec<_>>())?;
    let names = Target::connect(args, keyspace)?.keyspaces()?;
    let (mut wanted, mut only) = (Vec::new(), None);
    for (nth, part @ (dir, manifest)) in parts.iter().enumerate() {
        let at = args.at.or(moment.as_ref().map(|it| it[nth])).unwrap_or(manifest.last().index);
        let mut sums = read::sums_after((dir, manifest), at);
        let (state, id) = (state(part, at, &mut sums)?, backup_id(manifest, at)?);
        // It may be all that is left.
        if let Some(why) = sums.doubt(at) {
            out::line(format_args!("WARNING: {}: {why}", dir.display()));
        }
        let (dir, name, keys) = (dir.display(), &manifest.keyspace, state.keys());
        out::line(format_args!("{dir}: whole; {keys} keys of keyspace {name} at position {at}"));
        let expiry = tell_of_time(&state, keyspace);
        reachable(&state, keyspace, &names)?;
        wanted.push(Wanted { id, at, keys, expiry });
        // Several are made twice, since only one is to be in memory.
        only = (parts.len() == 1).then_some(state);
    }
    let mut target = Target::connect(args, keyspace)?;
    if !target.close(&contract, &wanted)? {
        if !several && (keyspace != "default" || wanted.iter().any(|it| it.keys > 0)) {
            return Err(format!("keyspace {keyspace} exists already"));
        }
        out::line(format_args!("keyspace {keyspace} was restored from this before: left as it is"));
        return Ok(());
    }
    for (nth, part) in parts.iter().enumerate() {
        let Wanted { id, at, .. } = wanted[nth];
        let state = only.take().map_or_else(|| state(part, at, &mut Sums::default()), Ok)?;
        // By its place: a partition that was split off has a number of its own, and a new keyspace counts them through.
        let name = target.partitions(before)?.swap_remove(nth);
        target.fill(&name, id, state)?;
    }
    target.partitions(before)?;
    target.open_filled(&wanted)?;
    let all: u64 = wanted.iter().map(|it| it.keys).sum();
    let place = match parts.len() {
        1 => format!("as of position {}", wanted[0].at),
        count if moment.is_some() => {
            format!("with {count} partitions as of one moment")
        }
        count => format!("with {count} partitions, each as of its own position"),
    };
    out::line(format_args!("keyspace {keyspace} is restored {place}: {all} keys"));
    Ok(())
}

/// Since 1970.
fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// A state keeps its time, and each key its expiry. When the first expires of those that have not yet.
fn tell_of_time(state: &Replay, keyspace: &str) -> Option<Duration> {
    let (now, time) = (now(), Duration::from_micros(state.time().0));
    let ahead = time.saturating_sub(now);
    if ahead > LEAP {
        out::line(format_args!(
            "WARNING: its time is {} s ahead: nothing expires until KEYSPACE REWIND {keyspace}",
            ahead.as_secs()
        ));
    }
    let (mut due, mut first) = (0_u64, None::<Duration>);
    state.each(|_, entry| match entry.expiry.map(Duration::from_millis) {
        Some(at) if at <= now.max(time) => due += 1,
        Some(at) => first = Some(first.map_or(at, |it| it.min(at))),
        None => {}
    });
    if due > 0 {
        out::line(format_args!("{due} of them have expired by now, and will be gone at once"));
    }
    first
}

/// The clauses by which it is declared. It stays cut as it was, since each partition is filled by itself.
fn contract(args: &Restore, manifest: &Manifest) -> Result<String, Failure> {
    let Some(own) = &args.contract else { return Ok(manifest.contract.clone()) };
    let says = |word: &str| own.split_ascii_whitespace().any(|it| it.eq_ignore_ascii_case(word));
    let mut clauses = own.clone();
    if !says("PARTITION") && !says("PARTITIONS") {
        clauses = format!("{clauses} {}", cut_of(&manifest.contract));
    }
    if !says("TABLE") {
        clauses = format!("{clauses} TABLE {}", table_of(&manifest.contract));
    }
    is_cut_alike(&manifest.contract, (manifest.whose(), &spelt_out(&clauses)?))?;
    Ok(clauses)
}

fn parse(clauses: &str, members: u16) -> Result<Contract, Failure> {
    let words: Vec<&str> = clauses.split_ascii_whitespace().collect();
    node::contract::parse(&words, members).map_err(|e| format!("`{clauses}`: {e}"))
}

/// With all that goes without saying, in a cluster of many nodes.
fn spelt_out(clauses: &str) -> Result<String, Failure> {
    parse(clauses, u16::MAX).map(|it| it.to_string())
}

/// Whether these clauses may have declared that contract.
fn means(clauses: &str, contract: &str) -> bool {
    parse(contract, u16::MAX).is_ok_and(|it| parse(clauses, it.replication.replicas()) == Ok(it))
}

fn is_cut_alike(clauses: &str, (name, contract): (&str, &str)) -> Result<(), Failure> {
    let before = spelt_out(clauses)?;
    let (before, now) = (cut_of(&before), cut_of(contract));
    if are_alike(before, now) {
        Ok(())
    } else {
        let mend = if name == "default" {
            ": split it alike, or found the cluster with that `default-contract`"
        } else {
            ""
        };
        Err(format!("the backup has `{before}`, keyspace {name} `{now}`{mend}"))
    }
}

/// Names what is being restored: pieces of two backups, or of two positions, are never mixed.
fn backup_id(manifest: &Manifest, at: u64) -> Result<u64, Failure> {
    let sums: Vec<&str> = manifest.chain(at)?.iter().map(|f: &File| f.checksum.as_str()).collect();
    let text = format!("{} {at} {CHUNK} {}", manifest.keyspace, sums.join(" "));
    Ok(storage::hash_of(text.as_bytes()).max(1))
}

/// Refuses keys that would belong to another keyspace of the cluster, before anything is done there. The
/// cluster refuses them as well, should one be declared meanwhile.
fn reachable(state: &Replay, name: &str, names: &[String]) -> Result<(), Failure> {
    let (mut count, mut example) = (0_u64, None);
    state.each(|key, _| {
        let other = keyspace_of(key).filter(|of| *of != name);
        if let Some(other) = other.filter(|of| names.iter().any(|known| known == of)) {
            count += 1;
            example.get_or_insert((key.escape_ascii().to_string(), other.to_owned()));
        }
    });
    match example {
        None => Ok(()),
        Some((key, other)) => Err(format!(
            "{count} keys of the backup would be unreachable: `{key}` belongs to keyspace {other}, which this \
             cluster has; drop that first"
        )),
    }
}
