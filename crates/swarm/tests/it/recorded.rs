//! Which seed last found each planted bug. A change of the code moves schedules, and a search takes up to a minute: so
//! that seed is tried first. `UPDATE=1 cargo test -p swarm` writes down those that have moved.
#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "no part of a run")]

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;
use std::sync::Mutex;

/// Lines of a name and a seed.
static FILE: Mutex<&str> = Mutex::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/seeds.txt"));

fn read(path: &str) -> BTreeMap<String, u64> {
    let row = |line: &str| {
        let (name, seed) = line.rsplit_once(' ').expect("a name and a seed");
        (name.to_owned(), seed.parse().expect("a seed"))
    };
    std::fs::read_to_string(path).expect("it is committed").lines().map(row).collect()
}

/// One of `seeds` that `finds` a bug in a kind of world. Panics if none does.
pub(crate) fn seed(
    world: &str,
    bug: impl Debug,
    seeds: Range<u64>,
    finds: impl Fn(u64) -> bool,
) -> u64 {
    crate::quiet();
    let name = format!("{world} {bug:?}");
    let known = read(&FILE.lock().unwrap()).remove(&name).filter(|it| seeds.contains(it));
    let found = known.into_iter().chain(seeds.clone()).find(|it| finds(*it));
    let found = found.unwrap_or_else(|| panic!("{name} hides in all of the seeds {seeds:?}"));
    if known != Some(found) && std::env::var("UPDATE").is_ok() {
        let path = FILE.lock().unwrap();
        let mut all = read(&path);
        all.insert(name, found);
        let lines: Vec<_> = all.iter().map(|(name, seed)| format!("{name} {seed}\n")).collect();
        std::fs::write(*path, lines.concat()).expect("the tree can be written to");
    }
    found
}
