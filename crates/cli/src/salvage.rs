//! `atoll salvage`: a backup from the folders of stopped nodes, when no majority is left to give one.

use crate::backup::chunks::Kind;
use crate::backup::manifest::Manifest;
use crate::backup::{Place, folder_of, write};
use crate::config::Begin;
use crate::nodes::CHUNK_BYTES;
use crate::whole::{sync_folder, write_folder};
use crate::{Failure, out, serve};
use node::{CATALOG_GROUP, Catalog, GroupId, Keyspace, Replay, Salvaged};
use server::{FolderError, Untouched};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use stdx::{NodeId, WallClock};
use storage::{Log, LogConfig, Recovery};

/// `atoll salvage`
#[derive(Debug, clap::Args)]
pub(crate) struct Salvage {
    /// The configuration of one of the nodes
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// A node's data folder, or a copy; say it for each that is left, damaged ones too [default: that of --config]
    #[arg(long, value_name = "FOLDER")]
    from: Vec<PathBuf>,
    /// Only this keyspace
    #[arg(long)]
    keyspace: Option<String>,
    /// Take what there is even where the folders show that something is missing
    #[arg(long)]
    partial: bool,
    /// Where the backups go, each keyspace into a new folder of its name
    dir: PathBuf,
}

pub(crate) fn run(args: &Salvage) -> Result<(), Failure> {
    // That of a node which was bootstrapped, or told where to join, names no others.
    let file = serve::configuration(&args.config, Begin::Configured)
        .or_else(|why| serve::configuration(&args.config, Begin::Bootstrap).map_err(|_| why))?;
    let options = serve::options(file);
    let paths = if args.from.is_empty() { std::slice::from_ref(&options.dir) } else { &args.from };
    let mut folders = paths.iter().map(|path| Folder::open(path)).collect::<Result<Vec<_>, _>>()?;
    let mut salvage = node::Salvage::new(&options.config);
    let catalog = catalog(&mut salvage, &mut folders, args.partial)?;
    let keyspaces: Vec<&Keyspace> = match &args.keyspace {
        Some(name) => vec![catalog.get(name).ok_or_else(|| format!("no such keyspace: {name}"))?],
        None => catalog.iter().collect(),
    };
    let groups: BTreeSet<GroupId> =
        keyspaces.iter().flat_map(|it| &it.partitions).map(|it| it.group).collect();
    for folder in &mut folders {
        folder.read(&mut salvage, |group| groups.contains(&group))?;
    }
    let job = Job { args, options: &options, salvage, catalog: &catalog };
    let failed = |it: &&Keyspace| {
        job.keyspace(it).err().map(|why| format!("keyspace {} is not salvaged: {why}", it.name))
    };
    let missing: Vec<String> = keyspaces.iter().filter_map(failed).collect();
    out::line(format_args!(
        "acknowledged writes that only other nodes had are missing; writes that were never acknowledged may be there"
    ));
    if missing.is_empty() { Ok(()) } else { Err(missing.join("\n")) }
}

/// The log of a stopped node.
struct Folder<'a> {
    path: &'a Path,
    log: Log<Untouched>,
    recovery: Recovery,
}

impl Folder<'_> {
    fn open(path: &Path) -> Result<Folder<'_>, Failure> {
        let named = |why: &dyn Display| format!("{}: {why}", path.display());
        let disk = Untouched::open(path).map_err(|why| match why {
            FolderError::Locked(..) => named(&"a node runs there: stop it first"),
            FolderError::Io(..) => why.to_string(),
        })?;
        let (log, recovery) = Log::open(disk, LogConfig::default()).map_err(|why| named(&why))?;
        if recovery.next.0 == 0 {
            return Err(named(&"no log there: expected a node's data folder, with files wal-*"));
        }
        Ok(Folder { path, log, recovery })
    }

    fn read(
        &mut self,
        into: &mut node::Salvage,
        wanted: impl Fn(GroupId) -> bool,
    ) -> Result<Option<NodeId>, Failure> {
        let read = into.read((&mut self.log, &self.recovery.damage), wanted);
        read.map_err(|why| format!("{}: {why}", self.path.display()))
    }

    /// A sector that the medium has not given back, and that no damage accounts for.
    fn blind_spot(&self) -> Option<String> {
        let (file, at) = self.log.disk().unreadable().find(|(file, at)| {
            let mut damage = self.recovery.damage.iter().filter(|it| it.file == *file);
            !damage.any(|it| (it.offset..it.offset + it.len).contains(at))
        })?;
        let file = self.path.join(file);
        Some(format!(
            "{} cannot be read at offset {at}, which may be the end of its log",
            file.display()
        ))
    }

    fn describe(&self, node: Option<NodeId>) {
        let whose = node.map_or("of an unknown node".into(), |node| format!("node {node}"));
        let damage = match &self.recovery.damage[..] {
            [] => "no damage".into(),
            [only] => only.to_string(),
            [first, more @ ..] => format!("{first}, and {} more such places", more.len()),
        };
        let torn = if self.recovery.torn.is_some() { "; its last write is torn" } else { "" };
        out::line(format_args!("{}: {whose}; {damage}{torn}", self.path.display()));
    }
}

/// Reads the folders a first time, for what there was.
fn catalog(
    salvage: &mut node::Salvage,
    folders: &mut [Folder<'_>],
    partial: bool,
) -> Result<Catalog, Failure> {
    for folder in folders {
        let node = folder.read(salvage, |group| group == CATALOG_GROUP)?;
        folder.describe(node);
        folder.blind_spot().map_or(Ok(()), |loss| tolerate(&loss, partial))?;
    }
    let found = salvage.catalog().map_err(|why| format!("the catalog: {why}"))?;
    let found = found.ok_or("nothing is left of the catalog: add the folder of any other node")?;
    found.loss.map_or(Ok(()), |loss| tolerate(&format!("the catalog: {loss}"), partial))?;
    Ok(found.state)
}

/// A loss that is known is taken only by one who says so.
fn tolerate(loss: &str, partial: bool) -> Result<(), Failure> {
    if !partial {
        return Err(format!("{loss}; try other folders, or take what there is with --partial"));
    }
    out::line(format_args!("LOSS: {loss}"));
    Ok(())
}

/// All folders are read.
struct Job<'a> {
    args: &'a Salvage,
    options: &'a server::NodeOptions,
    salvage: node::Salvage,
    catalog: &'a Catalog,
}

impl Job<'_> {
    fn keyspace(&self, keyspace: &Keyspace) -> Result<(), Failure> {
        if let Some(why) = self.catalog.unsalvageable(keyspace) {
            return Err(why.into());
        }
        let dir = self.args.dir.join(&keyspace.name);
        if dir.exists() {
            return Err(format!("{} exists already", dir.display()));
        }
        // Amid a split or a merge there is one more, which serves no keys.
        let count = keyspace.scheme.partitions() as usize;
        let keys: u64 = write_folder(&dir, |dir| {
            let place = |nth| if count == 1 { dir.to_owned() } else { folder_of(dir, nth) };
            (0..count).map(|nth| self.partition(keyspace, nth, &place(nth))).sum()
        })?;
        out::line(format_args!("{}: keyspace {}, {keys} keys", dir.display(), keyspace.name));
        if keyspace.can_be_cut() {
            out::line(format_args!(
                "  if these nodes have missed a part of a split, a merge or a placing, its keys are missing or old"
            ));
        }
        Ok(())
    }

    /// Answers how many keys it has.
    fn partition(&self, keyspace: &Keyspace, nth: usize, dir: &Path) -> Result<u64, Failure> {
        let partition = &keyspace.partitions[nth];
        let name = &partition.name;
        let Salvaged { state, loss } = self
            .salvage
            .partition(self.catalog, (keyspace, partition))
            .map_err(|why| format!("{name}: {why}"))?;
        let (index, keys) = (state.index(), state.keys());
        let nodes: Vec<String> = partition.members.iter().map(|(_, it)| it.to_string()).collect();
        if let Some(loss) = loss {
            tolerate(&format!("{name}, of nodes {}: {loss}", nodes.join(" ")), self.args.partial)?;
        }
        out::line(format_args!("{name}: position {index}, {keys} keys{}", self.age(state.time())));
        let cluster = self.options.config.cluster.clone();
        save(state, Manifest::new(cluster, name.clone(), keyspace.contract.to_string()), dir)?;
        Ok(keys)
    }

    fn age(&self, written: WallClock) -> String {
        let seconds = self.options.config.started.millis().saturating_sub(written.millis()) / 1_000;
        if written.0 == 0 { String::new() } else { format!(", last written {seconds} s ago") }
    }
}

/// A state as a full backup.
fn save(state: Replay, mut manifest: Manifest, dir: &Path) -> Result<(), Failure> {
    std::fs::create_dir_all(dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    let (name, place) = (format!("full-{}.atoll", state.index()), Place::salvaged(&state));
    let written = write(dir, &name, Kind::Full, |put| {
        state.full(CHUNK_BYTES).try_for_each(|chunk| put(&chunk).map(|_| ()))
    })?;
    manifest.files.push(place.file(name, Kind::Full, written));
    manifest.write(dir)?;
    sync_folder(dir)
}
