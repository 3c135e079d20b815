//! One moment in the logs of several partitions, by a double collect (Afek et al., *Atomic Snapshots of Shared Memory*,
//! JACM 1993): each is asked where it is, and then each again. If nothing was written to any between its two answers,
//! all were there at once. That writes are held meanwhile only makes it succeed.

use crate::Failure;
use crate::client::Client;
use crate::whole::{sync_folder, write_whole};
use std::path::Path;

/// The file beside the folders of partitions with their positions at the last moment that all have reached.
pub(super) const NAME: &str = "MOMENT";
/// Each question holds a partition's writes for so many milliseconds: its next comes sooner.
const HOLD: &str = "1000";
/// Writes under way end during the first rounds of questions.
const COLLECTS: usize = 6;

/// A position of each partition, all of one moment; none if they did not stand still.
pub(super) fn find(client: &mut Client, names: &[String]) -> Result<Option<Vec<u64>>, Failure> {
    let mut collect = |millis: &str| {
        let ask = |name: &String| {
            let said =
                client.fields(&["ATOLL", "BACKUP", "HOLD", name, millis].map(str::as_bytes))?;
            Ok((said.number("index")?, said.number("written")?))
        };
        names.iter().map(ask).collect()
    };
    let found = still(|| collect(HOLD));
    let _ = collect("0"); // A hold also ends by itself.
    found
}

/// `collect` says of each partition its position, and that of its last write.
pub(super) fn still(
    mut collect: impl FnMut() -> Result<Vec<(u64, u64)>, Failure>,
) -> Result<Option<Vec<u64>>, Failure> {
    let mut before = collect()?;
    for _ in 1..COLLECTS {
        let after = collect()?;
        if before.iter().zip(&after).all(|((index, _), (_, written))| written <= index) {
            return Ok(Some(before.into_iter().map(|(index, _)| index).collect()));
        }
        before = after;
    }
    Ok(None)
}

fn text(positions: &[u64]) -> String {
    let line = positions.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
    format!("{line}\nxxh3 {:016x}\n", storage::hash_of(line.as_bytes()))
}

pub(super) fn write(dir: &Path, positions: &[u64]) -> Result<(), Failure> {
    write_whole(&dir.join(NAME), text(positions).as_bytes())?;
    sync_folder(dir)
}

/// The partitions have gone on from it, each by itself.
pub(super) fn remove(dir: &Path) -> Result<(), Failure> {
    let path = dir.join(NAME);
    if path.exists() {
        std::fs::remove_file(&path).map_err(|e| format!("{}: {e}", path.display()))?;
    }
    sync_folder(dir)
}

/// The positions of the partitions in these folders at the moment of their backup, if that has one. All from one
/// reading, since a run may replace the file at any time.
pub(crate) fn of(parts: &[&Path]) -> Result<Option<Vec<u64>>, Failure> {
    let nth = |part: &&Path| part.file_name()?.to_str()?.parse::<usize>().ok();
    let places: Option<Vec<usize>> = parts.iter().map(nth).collect();
    let path = parts.first().map(|part| part.with_file_name(NAME)).filter(|path| path.exists());
    let Some((places, path)) = places.zip(path) else { return Ok(None) };
    let found = std::fs::read_to_string(&path).map_err(|e| format!("{}: {e}", path.display()))?;
    let positions: Vec<u64> =
        found.split_whitespace().map_while(|word| word.parse().ok()).collect();
    let theirs: Option<Vec<u64>> = places.iter().map(|nth| positions.get(*nth).copied()).collect();
    let theirs = theirs.filter(|_| text(&positions) == found);
    theirs.map(Some).ok_or_else(|| format!("{}: damaged, or of another backup", path.display()))
}
