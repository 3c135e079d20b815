//! `atoll salvage`: a backup from the folders of stopped nodes, when no majority is left to give one.

use crate::backup::chunks::Kind;
use crate::backup::common::{self, Common};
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
    /// Only this keyspace, and no users or functions
    #[arg(long)]
    keyspace: Option<String>,
    /// Take what these folders have though other nodes may have acknowledged more
    #[arg(long)]
    minority: bool,
    /// The same, and even where the folders show that something is missing
    #[arg(long)]
    partial: bool,
    /// Where the backups go, each keyspace into a new folder of its name
    dir: PathBuf,
}

pub(crate) fn run(args: &Salvage) -> Result<(), Failure> {
    // That of a node which was bootstrapped, or told where to join, names no others.
    let (file, _) = serve::configuration(&args.config, Begin::Configured)
        .or_else(|why| serve::configuration(&args.config, Begin::Bootstrap).map_err(|_| why))?;
    let options = serve::options(file);
    let paths = if args.from.is_empty() { std::slice::from_ref(&options.dir) } else { &args.from };
    let mut folders = paths.iter().map(|path| Folder::open(path)).collect::<Result<Vec<_>, _>>()?;
    let mut salvage = node::Salvage::new(&options.config);
    let (catalog, is_current) = catalog(&mut salvage, &mut folders, args)?;
    let keyspaces: Vec<&Keyspace> = match &args.keyspace {
        Some(name) => vec![catalog.get(name).ok_or_else(|| format!("no such keyspace: {name}"))?],
        None => catalog.iter().collect(),
    };
    let groups: BTreeSet<GroupId> =
        keyspaces.iter().flat_map(|it| &it.partitions).map(|it| it.group).collect();
    for folder in &mut folders {
        folder.read(&mut salvage, |group| groups.contains(&group))?;
    }
    let job = Job { args, options: &options, salvage, catalog: &catalog, is_current };
    let (mut tried, mut missing) = (Vec::new(), Vec::new());
    for keyspace in keyspaces {
        let (name, outcome) = (keyspace.name.as_str(), job.keyspace(keyspace));
        tried.push((name, outcome.is_ok()));
        missing.extend(outcome.err().map(|why| format!("keyspace {name} is not salvaged: {why}")));
    }
    missing.extend(write_common(args, &catalog, &tried).err());
    if missing.is_empty() { Ok(()) } else { Err(missing.join("\n")) }
}

/// Has `_CLUSTER` say which keyspaces are beside it, and which are not. Its users and functions are no more replaced
/// than those are: this salvage may be from older folders than the last.
fn write_common(args: &Salvage, catalog: &Catalog, tried: &[(&str, bool)]) -> Result<(), Failure> {
    let names = catalog.iter().map(|it| it.name.as_str());
    let there: Vec<&str> = names.filter(|name| args.dir.join(name).exists()).collect();
    if there.is_empty() {
        return Ok(());
    }
    let users = catalog.users().map(|(name, user)| user.line(name));
    let libraries = catalog.libraries().iter().map(|(name, it)| (name.clone(), &it.code()[..]));
    // It has spoken of keyspaces that are all gone: somebody begins anew.
    let is_anew = args.keyspace.is_none() && there.iter().all(|it| tried.contains(&(it, true)));
    let earlier = if is_anew { None } else { Common::read(&args.dir)? };
    let common = match (earlier, &args.keyspace) {
        (None, Some(_)) => return Ok(()),
        (None, None) => Common::new(users, libraries)?,
        (Some(earlier), None) if earlier.is_bare() => earlier.with(Common::new(users, libraries)?),
        (Some(earlier), _) => {
            let path = args.dir.join(common::NAME);
            out::line(format_args!("{}: keeps the users and functions it has", path.display()));
            earlier
        }
    };
    common.salvaged(&there, tried).write(&args.dir)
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
        let config = LogConfig { may_be_short: true, ..LogConfig::default() };
        let (log, recovery) = Log::open(disk, config).map_err(|why| named(&why))?;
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
        let read = into.read((&mut self.log, &self.recovery), wanted);
        read.map_err(|why| format!("{}: {why}", self.path.display()))
    }

    /// What cannot be read, and no damage accounts for: the newest segment, or a sector.
    fn blind_spot(&self) -> Option<String> {
        if let Some(file) = &self.recovery.missed {
            return Some(format!(
                "{} is lost in whole or part, the end of its log",
                self.path.join(file).display()
            ));
        }
        let (file, at) = self.log.disk().unreadable().find(|(file, at)| {
            let mut damage = self.recovery.damage.iter().filter(|it| it.file == *file);
            storage::log::is_segment(file)
                && !damage.any(|it| (it.offset..it.offset + it.len).contains(at))
        })?;
        let file = self.path.join(file);
        Some(format!(
            "{} cannot be read at offset {at}, which may be the end of its log",
            file.display()
        ))
    }

    fn describe(&self, node: Option<NodeId>, salvage: &node::Salvage) {
        let whose = node.map_or("of an unknown node".into(), |node| format!("node {node}"));
        let damage = match &self.recovery.damage[..] {
            [] => "no damage seen".into(),
            [only] => only.to_string(),
            [first, more @ ..] => format!("{first}, and {} more such places", more.len()),
        };
        let torn = if self.recovery.torn.is_some() { "; its last write is torn" } else { "" };
        let is_short = node.is_some_and(|node| salvage.is_short(node, self.recovery.next));
        let short = if is_short { "; it is an older copy, or has lost its end" } else { "" };
        out::line(format_args!("{}: {whose}; {damage}{torn}{short}", self.path.display()));
    }
}

/// Reads the folders a first time: what there was, and whether that is the last word.
fn catalog(
    salvage: &mut node::Salvage,
    folders: &mut [Folder<'_>],
    args: &Salvage,
) -> Result<(Catalog, bool), Failure> {
    let read = |it: &mut Folder<'_>| it.read(salvage, |group| group == CATALOG_GROUP);
    let nodes: Vec<_> = folders.iter_mut().map(read).collect::<Result<_, _>>()?;
    folders.iter().zip(nodes).for_each(|(folder, node)| folder.describe(node, salvage));
    let blind: Vec<String> = folders.iter().filter_map(Folder::blind_spot).collect();
    blind.iter().try_for_each(|loss| args.tolerate(loss))?;
    let found = salvage.catalog().map_err(|why| format!("the catalog: {why}"))?;
    let found = found.ok_or("nothing is left of the catalog: add the folder of any other node")?;
    args.accept("the catalog", &found)?;
    if !found.is_whole {
        out::line(format_args!(
            "the catalog: may be behind, in its keyspaces, users and functions"
        ));
    }
    Ok((found.state, found.is_whole && blind.is_empty()))
}

impl Salvage {
    /// Less than all that was acknowledged is taken only by one who says so.
    fn accept<State>(&self, what: &str, it: &Salvaged<State>) -> Result<(), Failure> {
        match it.loss {
            Some(loss) => self.tolerate(&format!("{what}: {loss}")),
            None if it.is_whole || self.minority || self.partial => Ok(()),
            None => Err(format!(
                "{what}: too few of its replicas can be read to their end, so others may have acknowledged more; add \
                 their folders, or take what these have with --minority"
            )),
        }
    }

    fn tolerate(&self, loss: &str) -> Result<(), Failure> {
        if !self.partial {
            return Err(format!("{loss}; try other folders, or take what there is with --partial"));
        }
        out::line(format_args!("LOSS: {loss}"));
        Ok(())
    }
}

/// All folders are read.
struct Job<'a> {
    args: &'a Salvage,
    options: &'a server::NodeOptions,
    salvage: node::Salvage,
    catalog: &'a Catalog,
    /// Else a partition that is whole need not be the one that has served its keys last.
    is_current: bool,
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
        let parts: Vec<(u64, bool)> = write_folder(&dir, |dir| {
            let place = |nth| if count == 1 { dir.to_owned() } else { folder_of(dir, nth) };
            (0..count).map(|nth| self.partition(keyspace, nth, &place(nth))).collect()
        })?;
        let keys: u64 = parts.iter().map(|(keys, _)| keys).sum();
        let is_whole = self.is_current && parts.iter().all(|(_, is_whole)| *is_whole);
        let verdict = if is_whole {
            "with every acknowledged write"
        } else {
            "acknowledged writes MAY BE MISSING"
        };
        out::line(format_args!(
            "{}: keyspace {}, {keys} keys; {verdict}",
            dir.display(),
            keyspace.name
        ));
        if keyspace.can_be_cut() && !is_whole {
            out::line(format_args!(
                "  if these nodes have missed a part of a split, a merge or a placing, its keys are missing or old"
            ));
        }
        Ok(())
    }

    /// Answers how many keys it has, and whether it is whole.
    fn partition(
        &self,
        keyspace: &Keyspace,
        nth: usize,
        dir: &Path,
    ) -> Result<(u64, bool), Failure> {
        let partition = &keyspace.partitions[nth];
        let name = &partition.name;
        let it = self
            .salvage
            .partition(self.catalog, (keyspace, partition))
            .map_err(|why| format!("{name}: {why}"))?;
        let nodes: Vec<String> = partition.members.iter().map(|(_, it)| it.to_string()).collect();
        self.args.accept(&format!("{name}, of nodes {}", nodes.join(" ")), &it)?;
        let Salvaged { state, is_whole, .. } = it;
        let (index, keys, age) = (state.index(), state.keys(), self.age(state.time()));
        let behind = if is_whole { "" } else { "; may be behind" };
        out::line(format_args!("{name}: position {index}, {keys} keys{age}{behind}"));
        let cluster = self.options.config.cluster.clone();
        save(state, Manifest::new(cluster, name.clone(), keyspace.contract.to_string()), dir)?;
        Ok((keys, is_whole))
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
