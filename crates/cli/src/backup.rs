//! `atoll backup`: a keyspace into a folder, while it is served; and what was committed since, the next time.

pub(crate) mod chunks;
pub(crate) mod common;
mod increment;
mod listing;
pub(crate) mod manifest;
pub(crate) mod moment;
mod origin;
pub(crate) mod parts;
mod progress;
pub(crate) mod read;
pub(crate) mod sums;
#[cfg(test)]
mod tests;
pub(crate) mod unfinished;
mod verify;

use crate::client::{Client, Fields};
use crate::login::Login;
use crate::whole::{fill_folder, named, sync_folder};
use crate::{Failure, out};
use chunks::{Kind, Written};
use common::Common;
use manifest::{File, Manifest};
use origin::Origin;
use parts::{Partitions, contract_of, cut_of, keyspaces, partitions, parts, table_of};
pub(crate) use progress::Progress;
use std::fs::TryLockError;
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// So long it waits for a keyspace without a word.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(10);
/// So many bytes are synced at a time: a node's log on the same disk waits behind them.
const UNSYNCED: u64 = 8 << 20;

/// `atoll backup`
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Backup {
    /// Any node's address for clients
    #[arg(long, default_value = "127.0.0.1:7001")]
    addr: String,
    #[command(flatten)]
    login: Login,
    /// The keyspace
    #[arg(long, required_unless_present = "all")]
    keyspace: Option<String>,
    /// Users, functions and every keyspace, each into a folder of its name; each is consistent by itself
    #[arg(long, conflicts_with = "keyspace")]
    all: bool,
    /// Without users and functions
    #[arg(long)]
    keys_only: bool,
    /// Each partition as of a moment of its own, so that writes are never held
    #[arg(long)]
    apart: bool,
    /// Where it goes: a new folder, or one that an earlier run has made and this one adds to
    #[arg(required = true)]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    verb: Option<Verb>,
}

#[derive(Debug, clap::Subcommand)]
enum Verb {
    /// Check every byte of a backup, and that a state can be made of it, without a server
    Verify {
        /// The folder
        dir: PathBuf,
    },
    /// List the commands that a backup holds, with their positions: `restore --at` takes the one before a mistake
    Log {
        /// The folder
        dir: PathBuf,
    },
}

pub(crate) fn run(args: &Backup) -> Result<(), Failure> {
    match &args.verb {
        Some(Verb::Verify { dir }) => return verify::run(dir),
        Some(Verb::Log { dir }) => return listing::print(dir),
        None => {}
    }
    let dir = args.dir.as_deref().ok_or("a folder is missing")?;
    unfinished::during(dir, || back_up(args, dir))
}

fn back_up(args: &Backup, dir: &Path) -> Result<(), Failure> {
    let mut client = Client::connect(&args.addr, &args.login)?;
    if !args.all {
        return whole(&mut client, args.keyspace.as_deref().unwrap_or("default"), dir, args.apart);
    }
    let doubt = parts::is_up_to_date(&mut client).err();
    let mut names = keyspaces(&mut client)?;
    if names.iter().all(|name| name != "default") {
        names.push("default".into()); // It is being renewed, and must not pass for dropped.
    }
    all(args, (&names, doubt), &Origin::of(&mut client)?, dir)
}

/// One that fails does not keep the others from their backups; nor does a `doubt` that these are all.
fn all(
    args: &Backup,
    (names, doubt): (&[String], Option<Failure>),
    origin: &Origin,
    dir: &Path,
) -> Result<(), Failure> {
    let (mut taken, mut missing) = (Vec::new(), Vec::new());
    let mut earlier = Vec::new();
    // What cannot be read fails by itself, below.
    for (part, held) in parts::readable(dir) {
        origin.may_add_to(&part, &held)?;
        earlier.push(held.whose().to_owned());
        let is_at = |dir: &Path| parts::belongs((&part, &held), held.whose(), dir);
        match is_at(&dir.join(held.whose())) {
            Err(why) if is_at(dir).is_ok() => return Err(why), // The whole folder is that keyspace's.
            stray => missing.extend(stray.err()),
        }
    }
    unfinished::begin(dir)?;
    for name in names {
        // A connection of its own frees what a failure has left frozen.
        let (client, dir) = (Client::connect(&args.addr, &args.login), dir.join(name));
        match unfinished::during(&dir, || whole(&mut client?, name, &dir, args.apart)) {
            Ok(()) => taken.push(name.clone()),
            Err(why) => missing.push(format!("keyspace {name} is not backed up: {why}")),
        }
    }
    // A node that is cut off may know older users than the folder has.
    let has_users = !Common::read(dir).is_ok_and(|it| it.is_none_or(|it| it.is_bare()));
    let may_write = !taken.is_empty() && (doubt.is_none() || !has_users);
    if args.keys_only && has_users {
        let path = dir.join(common::NAME);
        out::line(format_args!(
            "{}: OF AN EARLIER RUN; a restore brings its users back",
            path.display()
        ));
    }
    missing.extend(
        doubt.map(|why| format!("newer keyspaces, users and functions may be missing: {why}")),
    );
    // One that has failed this time must not pass for dropped.
    let there =
        names.iter().filter(|it| taken.contains(it) || earlier.contains(it)).cloned().collect();
    if may_write {
        missing.extend(write_common(args, there, dir).err());
    }
    let failed = names.iter().filter(|it| !taken.contains(it)).cloned().collect();
    missing.extend(Common::note_failed(dir, failed).err());
    for part in parts(dir).unwrap_or_default() {
        let held = Manifest::read(&part)?;
        if !names.iter().any(|name| name == held.whose()) {
            let (part, name) = (part.display(), held.whose());
            out::line(format_args!("{part}: keyspace {name} is no more; a restore brings it back"));
        }
    }
    if missing.is_empty() { Ok(()) } else { Err(missing.join("\n")) }
}

/// Writes `_CLUSTER`. Without users and functions it still says which keyspaces are `there`.
fn write_common(args: &Backup, there: Vec<String>, dir: &Path) -> Result<(), Failure> {
    if args.keys_only {
        // One that cannot be read may be another's, and all that is left of its users.
        let Ok(earlier) = Common::read(dir) else { return Ok(()) };
        let common = earlier.map_or_else(|| Common::new(std::iter::empty(), []), Ok)?;
        return common.beside(there).write(dir);
    }
    let client = Client::connect(&args.addr, &args.login);
    client.and_then(|mut it| Common::of(&mut it)?.beside(there).write(dir)).map_err(|why| {
        format!("users and functions are not backed up: {why}; --keys-only does without")
    })
}

/// A keyspace; each of several partitions into a folder of its own, since each has a log of its own.
fn whole(client: &mut Client, keyspace: &str, dir: &Path, apart: bool) -> Result<(), Failure> {
    let began = Instant::now();
    let before = loop {
        let now = partitions(client, keyspace)?;
        if !now.between || began.elapsed() > PATIENCE {
            break now;
        }
        std::thread::sleep(PAUSE);
    };
    let (contract, origin) = (contract_of(client, keyspace)?, Origin::of(client)?);
    let form = |contract: &str| format!("{} TABLE {}", cut_of(contract), table_of(contract));
    let earlier = if dir.exists() { parts::within(dir)? } else { Vec::new() };
    for part in earlier {
        let held = Manifest::read(&part)?;
        parts::belongs((&part, &held), keyspace, dir)?;
        origin.may_add_to(&part, &held)?;
        if form(&held.contract) != form(&contract) {
            return Err(format!(
                "{}: of keyspace {keyspace} as it was cut and kept then (`{}`), now it is `{}`: take another folder",
                dir.display(),
                form(&held.contract),
                form(&contract)
            ));
        }
    }
    let mut source = Source { client, keyspace, before: &before };
    source.is_as_before(dir)?;
    let _held = hold_folder(dir, before.names.len() > 1)?;
    let taken = match &before.names[..] {
        [only] => take(&mut source, only, dir),
        names if apart => folders(names, dir)
            .try_for_each(|(name, dir)| take(&mut source, name, &dir))
            .and_then(|()| moment::remove(dir)),
        names => together(&mut source, names, dir),
    };
    taken.map_err(
        |why| if source.was_cut() == Ok(true) { source.cut_meanwhile(dir) } else { why },
    )?;
    match &before.names[..] {
        [_] => promise(dir, &contract, &origin),
        names => folders(names, dir).try_for_each(|(_, dir)| promise(&dir, &contract, &origin)),
    }
}

/// Keeps other runs out, where the file system has locks. Of two first runs of one partition only one can rename its
/// folder.
fn hold_folder(dir: &Path, is_of_several: bool) -> Result<Option<std::fs::File>, Failure> {
    if is_of_several {
        unfinished::begin(dir)?;
    }
    let folder = std::fs::File::open(dir).ok();
    if let Some(Err(TryLockError::WouldBlock)) = folder.as_ref().map(std::fs::File::try_lock) {
        return Err(format!("{}: another backup is adding to it", dir.display()));
    }
    Ok(folder)
}

/// A restore is to promise what the keyspace did last, not what it did at the first run. And later runs are to know
/// its cluster again.
fn promise(dir: &Path, contract: &str, origin: &Origin) -> Result<(), Failure> {
    let mut manifest = Manifest::read(dir)?;
    let before = manifest.clone();
    manifest.contract = contract.into();
    manifest.origin.0.extend(origin.0.clone());
    if manifest == before {
        return Ok(());
    }
    manifest.write(dir)?;
    sync_folder(dir)
}

/// A keyspace that is being backed up, and how it was cut when that began.
struct Source<'a> {
    client: &'a mut Client,
    keyspace: &'a str,
    before: &'a Partitions,
}

impl Source<'_> {
    /// Asked before a manifest names what was read: keys that changed hands meanwhile may be in two parts, or in none.
    fn is_as_before(&mut self, dir: &Path) -> Result<(), Failure> {
        if self.was_cut()? { Err(self.cut_meanwhile(dir)) } else { Ok(()) }
    }

    fn was_cut(&mut self) -> Result<bool, Failure> {
        Ok(self.before.between || partitions(self.client, self.keyspace)? != *self.before)
    }

    fn cut_meanwhile(&self, dir: &Path) -> Failure {
        format!(
            "{}: partitions of keyspace {} were split or merged meanwhile, or it was altered: earlier runs stand; run \
             it again",
            dir.display(),
            self.keyspace
        )
    }
}

fn folders<'a>(names: &'a [String], dir: &Path) -> impl Iterator<Item = (&'a String, PathBuf)> {
    names.iter().enumerate().map(move |(nth, name)| (name, folder_of(dir, nth)))
}

/// Where the `nth` of several partitions goes.
pub(crate) fn folder_of(dir: &Path, nth: usize) -> PathBuf {
    dir.join(format!("{nth:04}"))
}

/// Takes each partition, and then adds its log up to a moment that is common to all. One whose log does not reach
/// back is taken anew, beyond that moment: then another is found.
fn together(source: &mut Source<'_>, names: &[String], dir: &Path) -> Result<(), Failure> {
    const TRIES: usize = 3;
    let failed = |why: &str| {
        let dir = dir.display();
        format!(
            "{dir}: each partition is whole, but they are not of one moment: {why}; run again, or say --apart"
        )
    };
    let position = |dir: &Path| Manifest::read(dir).map(|it| it.last().index);
    // Of an earlier run it is 0: whether that was of this very log is seen when it is added to.
    let mut reached = vec![0; names.len()];
    // Those of a first run that was cut off too, and first: they may be of an earlier keyspace of this name.
    if folders(names, dir).any(|(_, dir)| !dir.join(manifest::NAME).is_file()) {
        for ((name, dir), reached) in folders(names, dir).zip(&mut reached) {
            *reached = take(source, name, &dir).and_then(|()| position(&dir))?;
        }
    }
    for _ in 0..TRIES {
        let Some(moment) = moment::find(source.client, names).map_err(|why| failed(&why))? else {
            continue;
        };
        for (((name, dir), upto), reached) in folders(names, dir).zip(&moment).zip(&mut reached) {
            if reached != upto {
                *reached =
                    increment::add(source, name, &dir, *upto).and_then(|()| position(&dir))?;
            }
        }
        if reached == moment {
            moment::write(dir, &moment)?;
            out::line(format_args!(
                "{}: {} partitions as of one moment",
                dir.display(),
                names.len()
            ));
            return Ok(());
        }
    }
    Err(failed("they are written faster than they are read"))
}

fn take(source: &mut Source<'_>, keyspace: &str, dir: &Path) -> Result<(), Failure> {
    if dir.join(manifest::NAME).is_file() {
        return increment::add(source, keyspace, dir, 0);
    }
    let file = fill_folder(dir, manifest::NAME, |partial| {
        let said = begin(source.client, keyspace)?;
        let file = full(source.client, &said, partial)?;
        // Not the name that its leader says: that may not have heard yet that a merge has left only one partition.
        let mut manifest =
            Manifest::new(said.text("cluster")?, keyspace.into(), said.text("contract")?);
        manifest.group = Some(said.number("group")?);
        manifest.files.push(file.clone());
        source.is_as_before(dir)?;
        manifest.write(partial)?;
        Ok(file)
    })?;
    out::line(format_args!(
        "{}: keyspace {keyspace} at position {}: {} keys, {} bytes",
        dir.display(),
        file.index,
        file.keys,
        file.bytes
    ));
    Ok(())
}

/// Asks again while another backup is under way, or a chunk is still being read from disk.
fn patiently(client: &mut Client, args: &[&[u8]]) -> Result<Fields, Failure> {
    let began = Instant::now();
    loop {
        match client.fields(args) {
            Err(text) if text.starts_with("TRYAGAIN") && began.elapsed() < PATIENCE => {
                std::thread::sleep(PAUSE);
            }
            other => return other,
        }
    }
}

/// Has a view of the state frozen; what the node says of it. A view that is there ends in any case, but that of a large
/// table takes long.
fn begin(client: &mut Client, keyspace: &str) -> Result<Fields, Failure> {
    loop {
        match patiently(client, &[b"ATOLL", b"BACKUP", b"BEGIN", keyspace.as_bytes()]) {
            Err(text) if text.contains("another snapshot or backup") => {
                out::line(format_args!(
                    "{keyspace}: waiting for another snapshot or backup to end"
                ));
            }
            other => return other,
        }
    }
}

/// The state that was begun, as a file in `dir`.
fn full(client: &mut Client, said: &Fields, dir: &Path) -> Result<File, Failure> {
    let (keyspace, keys) = (said.text("keyspace")?, said.number("keys")?);
    let name = format!("full-{}.atoll", said.number("index")?);
    let mut progress = Progress::new(format!("{keyspace}: about {} bytes", said.number("bytes")?));
    let mut found = 0;
    let written = write(dir, &name, Kind::Full, |put| {
        put(said.blob("chunk")?)?;
        for seq in (1_u64..).take_while(|_| keys > 0) {
            let number = seq.to_string();
            let part = patiently(client, &[b"ATOLL", b"BACKUP", b"CHUNK", number.as_bytes()])?;
            // Older gateways do not see to it.
            if part.text("view").ok() != said.text("view").ok() {
                return Err(format!(
                    "chunk {seq} is of another state: the leader changed; try again"
                ));
            }
            let chunk = part.blob("chunk")?;
            found += node::keys_in(chunk).map_err(|e| format!("chunk {seq}: {e}"))?;
            progress.saw(put(chunk)?);
            if part.number("last")? == 1 {
                break;
            }
        }
        if found != keys {
            return Err(format!("the node announced {keys} keys and gave {found}"));
        }
        client.ask(&["ATOLL", "BACKUP", "END"]).map(|_| ())
    })?;
    let file = Place { after: 0, keys, ..Place::of(said)? }.file(name, Kind::Full, written);
    Ok(File { state: sum_of(said), ..file })
}

/// What the keyspace sums up to, if the node says it.
fn sum_of(said: &Fields) -> Option<String> {
    said.number("sum").ok().map(|sum| format!("{sum:016x}"))
}

/// A position, as a node says it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Place {
    after: u64,
    index: u64,
    term: u64,
    tail: String,
    time: u64,
    keys: u64,
}

impl Place {
    /// No log goes on from there: it need not have been committed.
    pub(crate) fn salvaged(state: &node::Replay) -> Place {
        let (index, term, time, keys) = (state.index(), state.term(), state.time().0, state.keys());
        Place { after: 0, index, term, tail: "0".into(), time, keys }
    }

    fn of(said: &Fields) -> Result<Place, Failure> {
        Ok(Place {
            index: said.number("index")?,
            term: said.number("term")?,
            tail: said.text("tail")?,
            time: said.number("time")?,
            ..Place::default()
        })
    }

    pub(crate) fn file(self, name: String, kind: Kind, written: Written) -> File {
        let Place { after, index, term, tail, time, keys } = self;
        let Written { bytes, chunks, sum } = written;
        let checksum = format!("{sum:016x}");
        File {
            name,
            kind,
            after,
            index,
            term,
            tail,
            time,
            keys,
            bytes,
            chunks,
            checksum,
            state: None,
        }
    }
}

/// A file that is there whole, and on the disk, or not at all. `put` answers how many bytes there are by now.
pub(crate) fn write(
    dir: &Path,
    name: &str,
    kind: Kind,
    fill: impl FnOnce(&mut dyn FnMut(&[u8]) -> Result<u64, Failure>) -> Result<(), Failure>,
) -> Result<Written, Failure> {
    let path = dir.join(name);
    let failed = |e: std::io::Error| format!("{}: {e}", path.display());
    let file = named(dir).map_err(failed)?;
    let buffer = BufWriter::with_capacity(1 << 20, file.as_file());
    let (mut writer, mut synced) = (chunks::Writer::new(buffer, kind).map_err(failed)?, 0);
    fill(&mut |chunk| {
        writer.put(chunk).map_err(failed)?;
        if writer.written.bytes >= synced + UNSYNCED {
            file.as_file().sync_data().map_err(failed)?;
            synced = writer.written.bytes;
        }
        Ok(writer.written.bytes)
    })?;
    let (buffer, written) = writer.finish().map_err(failed)?;
    buffer.into_inner().map_err(|e| failed(e.into_error()))?;
    file.as_file().sync_all().map_err(failed)?;
    file.persist(&path).map_err(|e| failed(e.error))?;
    Ok(written)
}
