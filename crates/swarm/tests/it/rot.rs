//! Logs rot, one node after the other, and no client sees it.

use crate::recorded;
use crate::seeds::hold;
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

#[test]
fn damaged_replicas_are_replaced_amid_faults() {
    hold(
        0..24,
        &[
            "logs damaged",
            "nodes repaired",
            "salvaged states compared",
            "salvaged whole from some disks",
        ],
        Options::rot,
    );
}

#[test]
fn planted_bugs_of_repairs_are_found() {
    crate::quiet();
    for mutant in [
        Mutant::HideDamage,
        Mutant::DamageOutlivesReplica,
        Mutant::WaitForDamaged,
        Mutant::ForgetDamage,
    ] {
        let holds = |seed, planted| {
            run_seed(seed, Options { planted, ..Options::rot(seed) }).verdict.is_ok()
        };
        let finds = |seed| !holds(seed, Planted::one(mutant)) && holds(seed, Planted::NONE);
        // That one shows in fewer than one of a thousand worlds: `node/src/tests/repairs.rs` goes straight for it.
        let seeds = if mutant == Mutant::ForgetDamage { 5_000 } else { 1_000 };
        recorded::seed("rot", mutant, 0..seeds, finds);
    }
}

#[test]
fn damaged_segments_are_vacated_amid_faults() {
    hold(
        0..24,
        &["segments vacated", "crashes amid vacating", "answered no space"],
        Options::misreads,
    );
    hold(778..779, &[], Options::misreads); // A newcomer released the only record that named its cluster.
}

#[test]
fn planted_bugs_of_vacating_are_found() {
    crate::quiet();
    for mutant in [Mutant::VacateAtOnce, Mutant::VacateInSilence] {
        let options = |seed| Options { planted: Planted::one(mutant), ..Options::misreads(seed) };
        let finds = |seed| !run_seed(seed, options(seed)).verdict.is_ok();
        recorded::seed("misreads", mutant, 0..600, finds);
    }
}
