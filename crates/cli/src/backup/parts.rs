//! Keyspaces and their partitions: as a cluster has them, and as a folder does.

use super::folder_of;
use super::manifest::{self, Manifest};
use crate::Failure;
use crate::client::{Client, Fields};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use wire::resp::Reply;

/// How a keyspace is cut.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Partitions {
    /// Their names, in the order of the contract.
    pub(crate) names: Vec<String>,
    /// What the contract says of them.
    pub(crate) cut: String,
    /// Whether keys are on their way from one to another.
    pub(super) between: bool,
    /// Of several: since when they are so. Keys may have gone elsewhere and come back.
    epoch: Option<u64>,
}

/// How a keyspace is cut now.
pub(crate) fn partitions(client: &mut Client, keyspace: &str) -> Result<Partitions, Failure> {
    let shown = client.fields(&[b"KEYSPACE", b"SHOW", keyspace.as_bytes()])?;
    let mut names = shown.names(&format!("{keyspace}/"));
    if names.is_empty() {
        names.push(keyspace.to_owned()); // The only one has the keyspace's name.
    }
    let (cut, between) = (cut_of(&shown.text("contract")?).to_owned(), shown.get("keys").is_ok());
    Ok(Partitions { names, cut, between, epoch: shown.number("epoch").ok() })
}

/// What the canonical text of a contract says of partitions. Bounds and zones may be named like clauses.
pub(crate) fn cut_of(contract: &str) -> &str {
    let from = contract.find(" PARTITIONS ").map_or(0, |blank| blank + 1);
    let to = contract.find(&format!(" TABLE {}", table_of(contract))).unwrap_or(contract.len());
    contract.get(from..to).unwrap_or_default()
}

/// Whether two cuts put each key into the same partition.
pub(crate) fn are_alike(one: &str, other: &str) -> bool {
    one == other || [one, other].iter().all(|cut| cut.starts_with("PARTITIONS 1 "))
}

/// Where a contract says that keys are kept.
pub(crate) fn table_of(contract: &str) -> &'static str {
    if contract.contains("TABLE disk") { "disk" } else { "memory" }
}

/// What a keyspace promises now.
pub(crate) fn contract_of(client: &mut Client, keyspace: &str) -> Result<String, Failure> {
    client.fields(&[b"KEYSPACE", b"SHOW", keyspace.as_bytes()])?.text("contract")
}

/// The backup in `dir`, or those in its folders.
pub(crate) fn parts(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let found = within(dir)?;
    if found.is_empty() { Err(no_manifest(dir)) } else { Ok(found) }
}

fn no_manifest(dir: &Path) -> Failure {
    format!("{}: no {} there", dir.display(), manifest::NAME)
}

/// A folder that may be a backup and cannot be read is not passed over.
pub(super) fn within(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    if dir.join(manifest::NAME).is_file() {
        return Ok(vec![dir.to_owned()]);
    }
    let names = crate::whole::names_in(dir).map_err(failed)?;
    let mut paths: Vec<PathBuf> = names.iter().map(|name| dir.join(name)).collect();
    if paths.iter().any(|it| it.is_file() && it.extension().is_some_and(|it| it == "atoll")) {
        return Err(no_manifest(dir));
    }
    paths.retain(|path| path.is_dir());
    paths.sort();
    Ok(paths.iter().map(|dir| within(dir)).collect::<Result<Vec<_>, _>>()?.concat())
}

/// Those backups in `dir` that can be read, whatever else is there.
pub(super) fn readable(dir: &Path) -> Vec<Part> {
    if let Ok(manifest) = Manifest::read(dir) {
        return vec![(dir.to_owned(), manifest)];
    }
    let mut names = crate::whole::names_in(dir).unwrap_or_default();
    names.sort();
    names.iter().flat_map(|name| readable(&dir.join(name))).collect()
}

/// Refuses a backup that no run for `keyspace` into `dir` would add to: a restore might take it instead of the newer.
pub(super) fn belongs(
    (part, held): (&Path, &Manifest),
    keyspace: &str,
    dir: &Path,
) -> Result<(), Failure> {
    let folder = if expected(held) > 1 { part.parent() } else { Some(part) };
    if held.whose() == keyspace && folder == Some(dir) {
        return Ok(());
    }
    Err(format!(
        "{}: holds another backup, of keyspace {}: move it out, or take another folder",
        part.display(),
        held.whose()
    ))
}

/// A partition's folder, and what is in it.
pub(crate) type Part = (PathBuf, Manifest);

/// The backups in `dir`, keyspace by keyspace. Refused if a partition is missing.
pub(crate) fn complete(dir: &Path) -> Result<Vec<Vec<Part>>, Failure> {
    let read = |dir: PathBuf| Manifest::read(&dir).map(|manifest| (dir, manifest));
    let all = parts(dir)?.into_iter().map(read).collect::<Result<Vec<Part>, Failure>>()?;
    let together = |one: &Part, next: &Part| {
        expected(&one.1) > 1 && one.1.whose() == next.1.whose() && one.0.parent() == next.0.parent()
    };
    let whole = |parts: &[Part]| {
        let (name, expected, count) = (parts[0].1.whose(), expected(&parts[0].1), parts.len());
        if count != expected {
            let dir = dir.display();
            return Err(format!(
                "{dir}: keyspace {name} has {expected} partitions, the backup {count}: back it up again, or \
                 move its folder away"
            ));
        }
        are_in_place(parts).map(|()| parts.to_vec())
    };
    all.chunk_by(together).map(whole).collect()
}

/// Several partitions are told apart by their order alone: a copy of one must not stand in for another.
fn are_in_place(parts: &[Part]) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    for (nth, (dir, manifest)) in parts.iter().enumerate().filter(|_| parts.len() > 1) {
        let (place, name) = (folder_of(Path::new(""), nth), &manifest.keyspace);
        if !dir.ends_with(&place) || !seen.insert(name) {
            return Err(format!(
                "{}: has partition {name}; expected the folder {} as the backup has made it",
                dir.display(),
                place.display()
            ));
        }
    }
    Ok(())
}

/// How many partitions the keyspace had.
fn expected(manifest: &Manifest) -> usize {
    cut_of(&manifest.contract).split(' ').nth(1).and_then(|count| count.parse().ok()).unwrap_or(1)
}

/// All keyspaces.
pub(crate) fn keyspaces(client: &mut Client) -> Result<Vec<String>, Failure> {
    match client.ask(&["KEYSPACE", "LIST"])? {
        Reply::Array(names) => Ok(names.iter().map(crate::client::text).collect()),
        other => Err(format!("KEYSPACE LIST was answered with {other:?}")),
    }
}

/// Fails unless the node knows all that the catalog has decided so far.
pub(crate) fn is_up_to_date(client: &mut Client) -> Result<(), Failure> {
    confirmed(client, "default").map(|_| ())
}

/// What is shown of a keyspace, on that condition.
pub(crate) fn confirmed(client: &mut Client, keyspace: &str) -> Result<Fields, Failure> {
    let shown = client.fields(&[b"KEYSPACE", b"SHOW", keyspace.as_bytes()])?;
    shown.text("unconfirmed").map_or(Ok(shown), Err)
}
