//! `atoll backup verify`: every part of a folder, and that none is missing.

use super::common::{self, Common};
use super::manifest::Manifest;
use super::parts::{complete, parts};
use super::{manifest, read, unfinished};
use crate::{Failure, out};
use std::path::Path;
use stdx::Planted;

pub(super) fn run(dir: &Path) -> Result<(), Failure> {
    // One partition of several may be verified by itself.
    let is_one = dir.join(manifest::NAME).is_file();
    let all = if is_one { vec![vec![(dir.into(), Manifest::read(dir)?)]] } else { complete(dir)? };
    for dir in parts(dir)? {
        read::verify(&dir, Planted::NONE)?
            .iter()
            .for_each(|line| out::line(format_args!("{line}")));
    }
    unfinished::tell(dir, &all);
    let Some(common) = Common::read(dir)? else {
        if all.iter().any(|parts| parts[0].0.starts_with(dir.join(parts[0].1.whose()))) {
            out::line(format_args!(
                "NO {}: users and functions are missing; and keyspaces, if the run did not end",
                common::NAME
            ));
        }
        return Ok(());
    };
    common.describe(dir);
    common.tell_failed();
    common.misses_none(&all)
}
