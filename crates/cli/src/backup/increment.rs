//! Bringing a backup up to date.

use super::origin::Origin;
use super::{
    Client, Failure, File, Kind, Manifest, Place, Progress, Source, begin, full, sync_folder, write,
};
use crate::out;
use std::path::Path;

/// Adds to a backup what was committed since, `upto` a position unless that is 0; or a new full state if the log does
/// not reach back, or is cut while it is read.
pub(super) fn add(
    source: &mut Source<'_>,
    keyspace: &str,
    dir: &Path,
    upto: u64,
) -> Result<(), Failure> {
    let (client, mut manifest) = (&mut *source.client, Manifest::read(dir)?);
    if manifest.keyspace != keyspace {
        let (dir, held) = (dir.display(), &manifest.keyspace);
        return Err(format!("{dir}: holds keyspace {held}, not {keyspace}: take another folder"));
    }
    let last = manifest.last().clone();
    let is_known = Origin::of(client)?.is_surely(&manifest.origin);
    match entries(client, (keyspace, dir), (&last, manifest.group.filter(|_| is_known)), upto) {
        Ok(Some(file)) => manifest.files.push(file),
        Ok(None) => {
            nothing_new(dir, last.index);
            return Ok(());
        }
        Err(text) if text.starts_with("GONE") => {
            let said = begin(client, keyspace)?;
            // The log of an idle keyspace may hold no command to know it by; its time is that of the last one.
            let now = Place::of(&said)?;
            let is_same = (now.index, now.term, now.time) == (last.index, last.term, last.time);
            if is_same && said.text("cluster")? == manifest.cluster {
                nothing_new(dir, now.index);
                return client.ask(&["ATOLL", "BACKUP", "END"]).map(|_| ());
            }
            if manifest.group.is_some_and(|group| said.number("group") != Ok(group)) {
                return Err(format!(
                    "{}: of an earlier {keyspace} than this: take another folder",
                    dir.display()
                ));
            }
            out::line(format_args!("{}: {text}; taking a full state", dir.display()));
            let fits = manifest.admits(&said.text("cluster")?, said.number("index")?);
            fits.map_err(|why| format!("{}: {why}", dir.display()))?;
            manifest.files.push(full(client, &said, dir)?);
        }
        Err(text) => return Err(text),
    }
    added(source, &manifest, dir)
}

/// The entries behind `last`, as a file in `dir`; `None` if there are none. They are of this `group`, if cluster and
/// group are known: else only a command before them can show that.
fn entries(
    client: &mut Client,
    (keyspace, dir): (&str, &Path),
    (last, group): (&File, Option<u64>),
    upto: u64,
) -> Result<Option<File>, Failure> {
    let log = |client: &mut Client, from: &Place, upto: u64| {
        let [index, term, upto] = [from.index, from.term, upto].map(|n| n.to_string());
        let words = [b"ATOLL", b"BACKUP".as_slice(), b"LOG", keyspace.as_bytes()];
        let vouched = node::VOUCHED.to_string();
        let has_none = from.tail == "0";
        let tail = if has_none { group.map_or("0", |_| &vouched) } else { &from.tail };
        let rest = [&index, &term, tail, &upto].map(str::as_bytes);
        let said = client.fields(&[words, rest].concat())?;
        if has_none && said.number("group").ok() != group {
            return Err(format!("GONE position {index} is of another log"));
        }
        Ok(said)
    };
    let start =
        Place { index: last.index, term: last.term, tail: last.tail.clone(), ..Place::default() };
    let first = log(client, &start, upto)?;
    let upto = first.number("upto")?;
    if upto == start.index {
        return Ok(None);
    }
    let name = format!("log-{}-{upto}.atoll", start.index + 1);
    let mut place = Place::of(&first)?;
    let mut progress = Progress::new(format!("{keyspace}: entries up to {upto}"));
    let written = write(dir, &name, Kind::Log, |put| {
        put(first.blob("chunk")?)?;
        while place.index < upto {
            let part = log(client, &place, upto)?;
            progress.saw(put(part.blob("chunk")?)?);
            let next = Place::of(&part)?;
            if next.index <= place.index {
                return Err(format!("the node gave no entry after position {}", place.index));
            }
            place = next;
        }
        Ok(())
    })?;
    let state = super::sum_of(&first);
    Ok(Some(File { state, ..Place { after: last.index, ..place }.file(name, Kind::Log, written) }))
}

fn nothing_new(dir: &Path, since: u64) {
    out::line(format_args!("{}: nothing new since position {since}", dir.display()));
}

fn added(source: &mut Source<'_>, manifest: &Manifest, dir: &Path) -> Result<(), Failure> {
    source.is_as_before(dir)?;
    let file = manifest.last();
    sync_folder(dir)?;
    manifest.write(dir)?;
    sync_folder(dir)?;
    out::line(format_args!(
        "{}: now up to position {} by {} ({} bytes)",
        dir.display(),
        file.index,
        file.name,
        file.bytes
    ));
    Ok(())
}
