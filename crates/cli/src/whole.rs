//! Files for people and programs that are there whole or not at all.

use crate::Failure;
use std::ffi::OsString;
use std::io::Write;
use std::path::Path;

/// Begins the name of a folder that is not whole yet.
const PARTIAL: &str = ".atoll-backup-";
/// The file that says so of a folder which is filled in its place. No keyspace can have this name.
pub(crate) const UNFINISHED: &str = "_UNFINISHED";

/// Writes `bytes` to `path`, whose folder is made if need be. What is there already is replaced at once and as a
/// whole; the file may be read by whom the umask says, as any file that a program writes. What is no file
/// (/dev/stdout) is written to.
pub(crate) fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let failed = |error: std::io::Error| format!("{}: {error}", path.display());
    if std::fs::metadata(path).is_ok_and(|there| !there.is_file() && !there.is_dir()) {
        return std::fs::write(path, bytes).map_err(failed);
    }
    let dir = parent_of(path);
    std::fs::create_dir_all(dir).map_err(failed)?;
    named(dir).and_then(|file| persist(file, path, bytes)).map_err(failed)
}

/// The same for the folder of a backup, which `fill` makes under another name.
pub(crate) fn write_folder<T>(
    dir: &Path,
    fill: impl FnOnce(&Path) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    let parent = parent_of(dir);
    make_folder(parent)?;
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o777));
    let partial = builder.prefix(PARTIAL).tempdir_in(parent).map_err(failed)?;
    let filled = fill(partial.path())?;
    sync_folder(partial.path())?;
    std::fs::rename(partial.path(), dir).map_err(failed)?;
    let _ = partial.keep(); // It has another name now.
    sync_folder(parent)?;
    Ok(filled)
}

/// The same where an empty folder may be there. That is not replaced: it may be private, a link or a mount point.
/// `last` says that it is whole.
pub(crate) fn fill_folder<T>(
    dir: &Path,
    last: &str,
    fill: impl FnOnce(&Path) -> Result<T, Failure>,
) -> Result<T, Failure> {
    if !dir.exists() {
        return write_folder(dir, fill);
    }
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    if !names_in(dir).map_err(failed)?.is_empty() {
        return Err(format!("{}: holds something that is no backup", dir.display()));
    }
    let partial = tempfile::Builder::new().prefix(PARTIAL).tempdir_in(dir).map_err(failed)?;
    let filled = fill(partial.path())?;
    let mut names = names_in(partial.path()).map_err(failed)?;
    names.sort_by_key(|name| name == last);
    for name in names {
        std::fs::rename(partial.path().join(&name), dir.join(&name)).map_err(failed)?;
        sync_folder(dir)?;
    }
    Ok(filled)
}

/// What a folder holds, but for what a run that was cut off has left, and what the file system keeps for itself.
pub(crate) fn names_in(dir: &Path) -> std::io::Result<Vec<OsString>> {
    let names = std::fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name()));
    let mut names = names.collect::<std::io::Result<Vec<_>>>()?;
    let is_left =
        |name: &OsString| name.to_string_lossy().starts_with(PARTIAL) || name == UNFINISHED;
    names.retain(|name| !is_left(name) && name != "lost+found");
    Ok(names)
}

/// The same for a secret: nobody but the owner may read it.
pub(crate) fn write_secret(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let dir = parent_of(path);
    let written = tempfile::NamedTempFile::new_in(dir).and_then(|file| persist(file, path, bytes));
    written.map_err(|error| format!("{}: {error}", path.display()))
}

fn persist(mut file: tempfile::NamedTempFile, path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist(path).map_err(|error| error.error)?;
    Ok(())
}

fn parent_of(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Makes a folder and those above it, so that they stay if the power goes.
pub(crate) fn make_folder(dir: &Path) -> Result<(), Failure> {
    let new: Vec<&Path> =
        dir.ancestors().take_while(|it| !it.as_os_str().is_empty() && !it.exists()).collect();
    std::fs::create_dir_all(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    new.into_iter().try_for_each(|it| sync_folder(parent_of(it)))
}

/// What was renamed into a folder, or out of it, stays so if the power goes.
pub(crate) fn sync_folder(dir: &Path) -> Result<(), Failure> {
    let synced = std::fs::File::open(dir).and_then(|folder| folder.sync_all());
    synced.map_err(|error| format!("{}: {error}", dir.display()))
}

/// A file that nobody knows of yet: a temporary one would be its owner's alone.
pub(crate) fn named(dir: &Path) -> std::io::Result<tempfile::NamedTempFile> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
    builder.tempfile_in(dir)
}

#[cfg(test)]
mod tests;
