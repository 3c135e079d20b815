//! From a folder to a state: every byte that is used is checked on the way.

use super::chunks::{Kind, Reader};
use super::manifest::{File, Manifest};
use super::sums::Sums;
use crate::Failure;
use node::Replay;
use node::contract::TableKind;
use std::io::BufReader;
use std::path::Path;
use stdx::Planted;

/// Hands every chunk of a file to `each`; damage and what `each` refuses are named by file and offset.
pub(super) fn chunks(
    dir: &Path,
    file: &File,
    planted: Planted,
    mut each: impl FnMut(u64, Vec<u8>) -> Result<(), String>,
) -> Result<(), Failure> {
    let path = dir.join(&file.name);
    let named = |what: &dyn std::fmt::Display| format!("{}: {what}", path.display());
    let opened = std::fs::File::open(&path).map_err(|e| named(&e))?;
    let from = BufReader::with_capacity(1 << 20, opened);
    let mut reader =
        Reader::new(from, file.kind, file.written()?, planted).map_err(|damage| named(&damage))?;
    let mut number = 0;
    while let Some(chunk) = reader.next().map_err(|damage| named(&damage))? {
        each(number, chunk).map_err(|why| named(&format!("chunk {number}: {why}")))?;
        number += 1;
    }
    Ok(())
}

/// The state as of `at`, unless it had only a part of its keys there.
pub(crate) fn state(
    (dir, manifest): (&Path, &Manifest),
    at: u64,
    sums: &mut Sums,
    planted: Planted,
) -> Result<Replay, Failure> {
    let (state, has_closed) = replay((dir, manifest), at, sums, planted)?;
    let file = manifest.chain(at)?.last().expect("it has a full state");
    let amid = |what| {
        format!(
            "{}: at position {at} the keyspace {what}: name another by --at, or add --partial",
            dir.display()
        )
    };
    if state.is_partial() {
        return Err(amid("was being restored"));
    }
    // A file begins and ends with all keys at home: so they are before the first stage in it, and in the last.
    let mut at_its_end =
        || replay((dir, manifest), file.index, sums, planted).map(|(it, _)| it.closed_since());
    if has_closed && at < file.index && at_its_end()? != state.closed_since() {
        return Err(amid("may have been split, with keys that are in no backup"));
    }
    Ok(state)
}

/// What the files make of it up to `at`; and whether a stage of a split or merge began in the last of them. The sums
/// that it passes are noted.
pub(crate) fn replay(
    (dir, manifest): (&Path, &Manifest),
    at: u64,
    sums: &mut Sums,
    planted: Planted,
) -> Result<(Replay, bool), Failure> {
    let chain = manifest.chain(at)?;
    let table =
        if manifest.contract.contains("TABLE disk") { TableKind::Disk } else { TableKind::Memory };
    let mut state: Option<Replay> = None;
    let mut before = None;
    for file in chain {
        before = state.as_ref().and_then(Replay::closed_since);
        let term = file.term;
        chunks(dir, file, planted, |number, chunk| {
            match &mut state {
                None if number == 0 => {
                    state = Some(Replay::begin(&chunk, term, table).map_err(text)?);
                }
                None => return Err("no state to add to".into()),
                Some(state) if file.kind == Kind::Full => state.load(&chunk).map_err(text)?,
                Some(state) => state.apply(&chunk, at).map_err(text)?,
            }
            Ok(())
        })?;
        let reached = state.as_ref().map_or((0, 0), |state| (state.index(), state.keys()));
        let expected = file.index.min(at);
        if reached.0 != expected || (file.kind == Kind::Full && reached.1 != file.keys) {
            return Err(format!(
                "{}: reaches position {} with {} keys; the manifest says {} and {}",
                dir.join(&file.name).display(),
                reached.0,
                reached.1,
                file.index,
                file.keys
            ));
        }
        if let Some(state) = state.as_ref().filter(|_| file.index <= at) {
            sums.note(file, state.sum());
        }
    }
    let state = state.ok_or_else(|| format!("{}: no full state", dir.display()))?;
    let has_closed = state.closed_since() != before;
    Ok((state, has_closed))
}

/// The sums that follow `at`, as far as they can be read: a difference shows only at the end of a later file.
pub(crate) fn sums_after((dir, manifest): (&Path, &Manifest), at: u64) -> Sums {
    let mut sums = Sums::default();
    let later = manifest.files.iter().skip_while(|file| file.index <= at);
    let run = later.take_while(|file| file.kind == Kind::Log);
    if let Some(last) = run.filter(|file| file.state.is_some()).last() {
        // Damage beyond `at` does not keep that position from being restored.
        let _ = replay((dir, manifest), last.index, &mut sums, Planted::NONE);
    }
    sums
}

/// Checks everything in the folder: every byte, and that each run of files makes a state. Answers what it found.
pub(crate) fn verify(dir: &Path, planted: Planted) -> Result<Vec<String>, Failure> {
    let manifest = Manifest::read(dir)?;
    let mut said = vec![format!(
        "{}: keyspace {} of cluster {}",
        dir.display(),
        manifest.keyspace,
        manifest.cluster
    )];
    // Each full state with the entries up to the next one.
    for (at, file) in manifest.files.iter().enumerate() {
        let next = manifest.files.get(at + 1);
        said.push(format!(
            "  {}: position {}, {} bytes in {} chunks",
            file.name, file.index, file.bytes, file.chunks
        ));
        if next.is_some_and(|next| next.kind == Kind::Log) {
            continue;
        }
        let mut sums = Sums::default();
        let state = state((dir, &manifest), file.index, &mut sums, planted)?;
        if let Some(why) = sums.doubt(file.index) {
            return Err(format!("{}: {why}; take another folder", dir.display()));
        }
        said.extend(sums.doubt(0).map(|why| format!("  WARNING: {why}; later they agree")));
        said.push(format!("  whole: {} keys at position {}", state.keys(), state.index()));
    }
    if let Some(&[at]) = super::moment::of(&[dir])?.as_deref() {
        manifest.chain(at).map_err(|why| format!("{}: of the moment: {why}", dir.display()))?;
        said.push(format!("  the moment of all partitions: position {at}"));
    }
    Ok(said)
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
