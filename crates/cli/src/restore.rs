//! `atoll restore`: a backup into a cluster where its keyspace is not, or is empty.
//!
//! The state is made here, from checked bytes, before the cluster is asked for anything; then it goes into the
//! keyspace's log piece by piece. The keyspace is not served until the last piece is applied. What was cut off
//! goes on when it is run again: the cluster knows how far it was, and of which backup and position.

use crate::backup::common::Common;
use crate::backup::manifest::{File, Manifest};
use crate::backup::parts::{Part, complete, contract_of, cut_of, keyspaces, partitions, table_of};
use crate::backup::{Progress, moment, read};
use crate::client::Client;
use crate::{Failure, out};
use node::Replay;
use node::contract::keyspace_of;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use stdx::Planted;
use wire::resp::Reply;

/// About how many bytes of state go into one entry. Also what makes a restore resumable: pieces have numbers.
const CHUNK: usize = 256 << 10;
/// How long an argument is at most: the least `max-value` there is.
const PART: usize = 1 << 10;
/// How long to go on asking a cluster that does not answer.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(200);

/// `atoll restore`
#[derive(Debug, clap::Args)]
pub(crate) struct Restore {
    /// What `atoll backup` has made
    dir: PathBuf,
    /// Any node's address for clients
    #[arg(long, default_value = "127.0.0.1:7001")]
    addr: String,
    /// The cluster's password
    #[arg(long)]
    password: Option<String>,
    /// The log position to restore; without it the last one in the backup
    #[arg(long, value_name = "INDEX")]
    at: Option<u64>,
    /// Clauses in place of the contract in the backup, such as 'REPLICATION raft N=1' for a smaller cluster
    #[arg(long, value_name = "CLAUSES")]
    contract: Option<String>,
    /// Without the users and functions that a backup of all keyspaces has
    #[arg(long)]
    keys_only: bool,
}

pub(crate) fn run(args: &Restore) -> Result<(), Failure> {
    let all = complete(&args.dir)?;
    let common = if args.keys_only { None } else { Common::read(&args.dir)? };
    match (&all[..], args.at) {
        ([_, _, ..], Some(_)) => {
            Err(format!("--at is of one keyspace: name a folder within {}", args.dir.display()))
        }
        ([parts], Some(_)) if parts.len() > 1 => {
            Err("--at is for a keyspace of one partition: each has positions of its own".into())
        }
        _ => {
            all.iter().try_for_each(|parts| restore(args, parts, all.len() > 1 || common.is_some()))
        }
    }?;
    let Some(common) = common else { return Ok(()) };
    common.restore(&mut Client::connect(&args.addr, args.password.as_deref())?)
}

/// A keyspace, from the backups of all its partitions; as one of `several`, unless that was done before.
fn restore(args: &Restore, parts: &[Part], several: bool) -> Result<(), Failure> {
    let keyspace = parts[0].1.whose();
    let (mut sealed, mut changed, mut all, mut last) = (false, false, 0, 0);
    let position = |dir, manifest: &Manifest| {
        moment::of(dir).map(|moment| args.at.or(moment).unwrap_or(manifest.last().index))
    };
    // The later ones are made twice, since only one is to be in memory.
    for (dir, manifest) in &parts[1..] {
        read::state(dir, manifest, position(dir, manifest)?, Planted::NONE)?;
    }
    let mut target = Target {
        addr: &args.addr,
        password: args.password.as_deref(),
        client: Client::connect(&args.addr, args.password.as_deref())?,
    };
    for (nth, (dir, manifest)) in parts.iter().enumerate() {
        let at = position(dir, manifest)?;
        let state = read::state(dir, manifest, at, Planted::NONE)?;
        let (name, keys) = (&manifest.keyspace, state.keys());
        out::line(format_args!(
            "{}: whole; {keys} keys of keyspace {name} at position {at}",
            dir.display()
        ));
        let names = keyspaces(&mut target.client)?;
        reachable(&state, keyspace, &names)?;
        let contract = args.contract.as_ref().unwrap_or(&manifest.contract);
        let id = backup_id(manifest, at)?;
        if nth == 0 {
            sealed = match target.prepare(keyspace, &names, contract)? {
                Found::Closed => true,
                Found::Default => false,
                // An earlier run has come this far, and perhaps not to the next keyspace.
                Found::Open if several && target.holds(keyspace, id)? => break,
                Found::Open => return Err(format!("keyspace {keyspace} exists already")),
            };
        } else if sealed && !target.is_being_restored(keyspace)? {
            return Err(format!("keyspace {keyspace} was opened or dropped meanwhile"));
        }
        // By its place: a partition that was split off has a number of its own, and a new keyspace counts them through.
        let name = target.fits(keyspace, (&manifest.contract, parts.len()), nth)?;
        changed |= target.load((&name, sealed), id, state)?;
        (all, last) = (all + keys, at);
    }
    if sealed {
        target.until_done(&[b"ATOLL", b"RESTORE", b"OPEN", keyspace.as_bytes()])?;
    } else if !changed {
        out::line(format_args!("keyspace {keyspace} was restored from this before: left as it is"));
        return Ok(());
    }
    let place = match parts.len() {
        1 => format!("as of position {last}"),
        count if moment::of(&parts[0].0)?.is_some() => {
            format!("with {count} partitions as of one moment")
        }
        count => format!("with {count} partitions, each as of its own position"),
    };
    out::line(format_args!("keyspace {keyspace} is restored {place}: {all} keys"));
    Ok(())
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
             cluster has"
        )),
    }
}

/// What there is of a keyspace in the cluster.
enum Found {
    /// To be filled, and opened afterwards.
    Closed,
    /// Every cluster has it: it is filled while it is empty.
    Default,
    Open,
}

/// The cluster, through one node.
struct Target<'a> {
    addr: &'a str,
    password: Option<&'a str>,
    client: Client,
}

impl Target<'_> {
    /// The name of the `nth` partition. Refuses those that would hold keys of others: they must be cut as they were,
    /// and all be here.
    fn fits(
        &mut self,
        name: &str,
        (before, count): (&str, usize),
        nth: usize,
    ) -> Result<String, Failure> {
        let (cut, mut now) = (cut_of(before), partitions(&mut self.client, name)?);
        if now.cut != cut {
            return Err(format!("the backup has `{cut}`, keyspace {name} `{}`", now.cut));
        }
        let expected = now.names.len();
        if count != expected {
            return Err(format!("keyspace {name} has {expected} partitions, the backup {count}"));
        }
        Ok(now.names.swap_remove(nth))
    }

    /// Sees to it that there is such a keyspace.
    fn prepare(&mut self, name: &str, names: &[String], contract: &str) -> Result<Found, Failure> {
        if !names.iter().any(|known| known == name) && name != "default" {
            let mut words = vec!["ATOLL", "RESTORE", "CREATE", name];
            words.extend(contract.split_whitespace());
            match self.client.ask(&words) {
                Err(why) if why.contains("exists already") => {} // It is not listed while it is being declared.
                created => return created.map(|_| Found::Closed),
            }
        }
        if self.is_being_restored(name)? {
            out::line(format_args!("keyspace {name} is being restored already: going on"));
            return Ok(Found::Closed);
        }
        if name != "default" {
            return Ok(Found::Open);
        }
        let own = contract_of(&mut self.client, name)?;
        if (table_of(contract), table_of(&own)) == ("disk", "memory") {
            return Err(format!(
                "keyspace default keeps its contract, `{own}`: found the cluster with `TABLE disk`; or, if it \
                 fits, restore its folder alone with --contract 'TABLE memory'"
            ));
        }
        if own != contract {
            out::line(format_args!("keyspace default keeps its contract, `{own}`"));
        }
        Ok(Found::Default)
    }

    /// Whether the keyspace was restored from the backup whose first partition has this id.
    fn holds(&mut self, name: &str, backup: u64) -> Result<bool, Failure> {
        let first = partitions(&mut self.client, name)?.names.swap_remove(0);
        // One over quorums does not know the question.
        let status = self.until_done(&[b"ATOLL", b"RESTORE", b"STATUS", first.as_bytes()]);
        Ok(status.and_then(|status| status.number("backup")) == Ok(backup))
    }

    /// A restore that was cut off early has left a declaration: what for shows only once that is through.
    fn is_being_restored(&mut self, name: &str) -> Result<bool, Failure> {
        let since = Instant::now();
        while since.elapsed() < PATIENCE {
            let shown = self.client.fields(&[b"KEYSPACE", b"SHOW", name.as_bytes()])?;
            let state = shown.text("state")?;
            if state != "being declared" {
                return Ok(state == "being restored");
            }
            std::thread::sleep(PAUSE);
        }
        Err(format!("keyspace {name} is still being declared: try again when it is"))
    }

    /// Gives the keyspace the pieces that it has not; false if it had all.
    fn load(
        &mut self,
        (name, sealed): (&str, bool),
        backup: u64,
        state: Replay,
    ) -> Result<bool, Failure> {
        let status = [b"ATOLL", b"RESTORE".as_slice(), b"STATUS", name.as_bytes()];
        let status = self.until_done(&status)?;
        let mine = status.number("backup")? == backup;
        let held = status.number("keys")?;
        if status.number("whole")? == 1 && held > 0 {
            let way =
                if sealed { "of another restore: KEYSPACE DROP makes room" } else { "already" };
            let other = format!("keyspace {name} holds {held} keys {way}");
            return if mine { Ok(false) } else { Err(other) };
        }
        let goes_on = mine && status.number("whole")? == 0;
        let next = if goes_on { status.number("next")? } else { 0 };
        let id = backup.to_string();
        let time = state.time().0.to_string();
        let words = |what: &'static str| ["ATOLL", "RESTORE", what, name, &id].map(str::as_bytes);
        let mut progress = Progress::new(format!("keyspace {name}"));
        let (mut chunks, mut bytes) = (0_u64, 0_u64);
        for chunk in state.chunks(CHUNK) {
            bytes += chunk.len() as u64;
            if chunks >= next {
                let seq = chunks.to_string();
                let mut line = words("CHUNK").to_vec();
                line.extend([seq.as_bytes(), time.as_bytes()]);
                line.extend(chunk.chunks(PART));
                self.until_done(&line)?;
                progress.saw(bytes);
            }
            chunks += 1;
        }
        let count = chunks.to_string();
        self.until_done(&[&words("WHOLE")[..], &[count.as_bytes()]].concat())?;
        Ok(true)
    }

    /// Asks until it is done: every piece may be said twice, so whatever became of the first time is no matter.
    fn until_done(&mut self, words: &[&[u8]]) -> Result<crate::client::Fields, Failure> {
        let until = Instant::now() + PATIENCE;
        loop {
            let why = match self.client.answer(words) {
                Ok(Reply::Error(text)) => {
                    let later = ["TRYAGAIN", "CLUSTERDOWN", "UNKNOWN"];
                    if !later.iter().any(|word| text.starts_with(word)) {
                        return Err(text);
                    }
                    text
                }
                Ok(reply) => return Ok(crate::client::Fields::of(reply)),
                Err(lost) => {
                    if let Ok(client) = Client::connect(self.addr, self.password) {
                        self.client = client;
                    }
                    lost
                }
            };
            if Instant::now() > until {
                return Err(format!("{why}; run it again to go on where it was"));
            }
            std::thread::sleep(PAUSE);
        }
    }
}
