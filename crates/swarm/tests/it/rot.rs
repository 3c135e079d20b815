//! Logs rot, one node after the other, and no client sees it.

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
    for (mutant, seeds) in [
        (Mutant::HideDamage, [1, 2]),
        (Mutant::DamageOutlivesReplica, [7, 17]),
        (Mutant::WaitForDamaged, [14, 38]),
        (Mutant::ForgetDamage, [483, 813]),
    ] {
        let holds = |seed, planted| {
            run_seed(seed, Options { planted, ..Options::rot(seed) }).verdict.is_ok()
        };
        let finds = |seed| !holds(seed, Planted::one(mutant)) && holds(seed, Planted::NONE);
        assert!(seeds.into_iter().any(finds), "{mutant:?} goes unnoticed");
    }
}

#[test]
fn damaged_segments_are_vacated_amid_faults() {
    hold(0..24, &["segments vacated", "crashes amid vacating"], Options::misreads);
}

#[test]
fn planted_bugs_of_vacating_are_found() {
    crate::quiet();
    for mutant in [Mutant::VacateAtOnce, Mutant::VacateInSilence] {
        let options = |seed| Options { planted: Planted::one(mutant), ..Options::misreads(seed) };
        let finds = |seed| !run_seed(seed, options(seed)).verdict.is_ok();
        assert!((0..240).any(finds), "{mutant:?} goes unnoticed");
    }
}
