//! `atoll backup log`: a line for each command, so that `grep` finds the position of a mistake.

use super::chunks::Kind;
use super::manifest::Manifest;
use super::{parts, read};
use crate::{Failure, out};
use node::Listed;
use std::path::Path;
use stdx::{Planted, WallClock};
use time::OffsetDateTime;

/// Of a command's first argument so many bytes are shown, and nothing of the others: values may be secret.
const SHOWN: usize = 100;

pub(super) fn print(dir: &Path) -> Result<(), Failure> {
    for dir in parts(dir)? {
        let manifest = Manifest::read(&dir)?;
        let line = |index: u64, time: WallClock, what: &str| {
            out::line(format_args!("{} {index} {} {what}", manifest.keyspace, utc(time)));
        };
        for file in &manifest.files {
            if file.kind == Kind::Full {
                line(
                    file.index,
                    WallClock(file.time),
                    &format!("(a full state: {} keys)", file.keys),
                );
                continue;
            }
            read::chunks(&dir, file, Planted::NONE, |_, piece| {
                let listed = node::commands_in(&piece).map_err(|e| e.to_string())?;
                for Listed { index, time, commands } in listed {
                    commands.iter().for_each(|args| line(index, time, &words(args)));
                }
                Ok(())
            })?;
        }
    }
    Ok(())
}

fn words(args: &wire::resp::Args) -> String {
    let name = args.name().to_ascii_uppercase();
    let first = args.try_get(1).unwrap_or_default();
    let text =
        format!("{} {}", name.escape_ascii(), first[..first.len().min(SHOWN)].escape_ascii());
    text.trim_end().to_owned()
}

/// RFC 3339, to the millisecond.
fn utc(time: WallClock) -> String {
    let Ok(it) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(time.0) * 1_000) else {
        return format!("{}us", time.0);
    };
    let (hour, minute, second, milli) = it.to_hms_milli();
    format!("{}T{hour:02}:{minute:02}:{second:02}.{milli:03}Z", it.date())
}
