//! `atoll backup verify`: every part of a folder, and that none is missing.

use super::common::{self, Common};
use super::parts::{complete, parts};
use super::{manifest, read, unfinished};
use crate::{Failure, out};
use std::path::Path;
use stdx::Planted;

pub(super) fn run(dir: &Path) -> Result<(), Failure> {
    let all = if dir.join(manifest::NAME).is_file() { Vec::new() } else { complete(dir)? };
    for dir in parts(dir)? {
        read::verify(&dir, Planted::NONE)?
            .iter()
            .for_each(|line| out::line(format_args!("{line}")));
    }
    unfinished::tell(dir);
    let Some(common) = Common::read(dir)? else {
        if all.iter().any(|parts| parts[0].0.starts_with(dir.join(parts[0].1.whose()))) {
            out::line(format_args!(
                "NO {}: keys only, or the run did not end and keyspaces are missing",
                common::NAME
            ));
        }
        return Ok(());
    };
    common.describe(dir);
    common.tell_failed();
    common.misses_none(&all)
}
