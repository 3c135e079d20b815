//! Keyspaces over quorums in whole clusters: clients ask at every node while nodes crash, the power fails and the
//! network is cut; then all is healed.
//!
//! | file | what |
//! | --- | --- |
//! | `cluster` | five whole nodes, and one client at each |
//! | `versions` | REPLICATION quorum: replicas converge, nothing acknowledged is lost, nothing rises from the dead |
//! | `books` | what was written there, and what a read may show after it |
//! | `former` | where a read may miss a write all the same |
//! | `registers` | one value for each key: is what the clients saw linearizable? |
//! | `cuts` | either, while partitions are split, merged and given names |
//! | `departures` | any of these, while nodes are taken out |

mod books;
mod cluster;
mod cuts;
mod departures;
mod former;
mod registers;
#[cfg(test)]
mod tests;
mod versions;

pub use books::Books;
pub use cluster::{Cluster, NODES, Nodes, assert_no_alarm};
pub use registers::{History, record, registers};

use crate::client::{Refusal, refusal};
use crate::run::{catching, words};
use check::Outcome;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use stdx::Planted;
use versions::versions;

/// What happened in a run, by name: for whoever sums up many.
pub type Counts = BTreeMap<&'static str, u64>;

/// What must have happened in some seed of many, else it was not tested.
pub const REQUIRED: &[&str] = &[
    "operations answered",
    "operations overlapping",
    "owners replaced",
    "tombstones",
    "hints",
    "handovers",
    "nodes struck out",
    "backlogs",
];

/// Whether a run was one that says something: 200 operations, a third of them overlapping and half answered.
pub fn covers(counts: &Counts) -> bool {
    let of = |name| counts.get(name).copied().unwrap_or(0);
    says_something([of("operations"), of("operations answered"), of("operations overlapping")])
}

fn says_something([all, answered, overlapping]: [u64; 3]) -> bool {
    all >= 200 && overlapping * 3 >= all && answered * 2 >= all
}

/// What a reply means that is not the one hoped for: it must be an error, which is held to its word.
fn error<R>(text: &str) -> Result<Outcome<R>, String> {
    let text = text.strip_prefix('-').ok_or_else(|| format!("a reply of no known kind: {text}"))?;
    if text.starts_with("BEHIND ") || text.starts_with("ERR stale context") {
        return Ok(Outcome::Failed); // Only quorums say these.
    }
    match refusal(text)? {
        Refusal::Unknown => Ok(Outcome::Unknown),
        Refusal::Invalid => Err(format!("a valid command is answered {text}")),
        _ => Ok(Outcome::Failed),
    }
}

/// A run goes on until it says something, but no longer than so many times as long as most.
const PATIENCE: u64 = 10;

const REGISTERS: &str = "KEYSPACE CREATE r CONSISTENCY linearizable REPLICATION abd N=3";

/// What is judged, by the seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `versions`.
    Versions,
    /// `registers`, of REPLICATION abd.
    Registers,
    /// `versions`, with `cuts`.
    CutVersions,
    /// `registers`, with `cuts`.
    CutRegisters,
    /// `versions`, with `departures`; with `cuts` too, by the seed.
    LeftVersions,
    /// `registers`, with `departures`; with `cuts` too, by the seed.
    LeftRegisters,
}

/// What goes on beside the clients.
#[derive(Clone, Copy, Default)]
struct Ordeal {
    faults: bool,
    cuts: bool,
    departures: bool,
}

fn is_cut(seed: u64) -> bool {
    seed / 64 % 2 == 1
}

impl Kind {
    /// Three of four seeds are of versions, where more can go wrong. Of each 128 the last 64 are cut; in the last 128
    /// of each 256 nodes leave.
    pub fn of(seed: u64) -> Kind {
        match (seed % 4, is_cut(seed), seed / 128 % 2 == 1) {
            (3, _, true) => Kind::LeftRegisters,
            (3, true, _) => Kind::CutRegisters,
            (3, ..) => Kind::Registers,
            (_, _, true) => Kind::LeftVersions,
            (_, true, _) => Kind::CutVersions,
            _ => Kind::Versions,
        }
    }
}

/// Runs one seed; the error says what was promised and not kept.
pub fn run(seed: u64, faults: bool, planted: Planted) -> Result<Counts, String> {
    run_as(Kind::of(seed), seed, faults, planted)
}

/// As [`run`], of one kind.
pub fn run_as(kind: Kind, seed: u64, faults: bool, planted: Planted) -> Result<Counts, String> {
    let departures = matches!(kind, Kind::LeftVersions | Kind::LeftRegisters);
    let cuts = matches!(kind, Kind::CutVersions | Kind::CutRegisters) || departures && is_cut(seed);
    let ordeal = Ordeal { faults, cuts, departures };
    let work = || match kind {
        Kind::Versions | Kind::CutVersions | Kind::LeftVersions => versions(seed, ordeal, planted),
        _ if cuts => {
            let create = format!("{REGISTERS} {}", cuts::scheme(seed));
            registers::judged(seed, ordeal, &create, planted)
        }
        _ => registers::judged(seed, ordeal, REGISTERS, planted),
    };
    let caught = catching(|| catch_unwind(AssertUnwindSafe(work)));
    caught.unwrap_or_else(|panic| Err(format!("an invariant failed: {}", words(&*panic))))
}
