//! Each planted bug is found by the checks of [`super::world`], which name none of them, while worlds without faults
//! stay green with it.

use super::{hinted, world};
use protocol::{Mutant, Planted};
use std::boxed::Box;
use std::cell::Cell;
use std::panic;
use std::vec::Vec;

std::thread_local! {
    static EXPECTED: Cell<bool> = const { Cell::new(false) };
}

/// The most seeds any of them may need.
const BUDGET: u64 = 500;
/// Those that need many, and the seed that found each last: it is tried first.
const LATE: [(Mutant, u64); 4] = [
    (Mutant::DeleteUnasked, 203),
    (Mutant::RepairFromOutline, 203),
    (Mutant::HintReplacesHint, 100),
    (Mutant::AnswerBeforeSync, 139),
];

fn found(seed: u64, faults: bool, mutant: Mutant) -> bool {
    panic::catch_unwind(|| world::run(seed, faults, Planted::one(mutant))).is_err()
}

#[test]
#[expect(clippy::print_stdout, reason = "the seeds needed are the result")]
fn each_planted_bug_is_found() {
    // Expected panics are not printed; those of other tests at the same time are.
    let hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if !EXPECTED.get() {
            hook(info);
        }
    }));
    EXPECTED.set(true);
    let first = |mutant| {
        let known = LATE.iter().filter(|(it, _)| *it == mutant).map(|(_, seed)| *seed);
        known.chain(0..BUDGET).find(|seed| found(1000 + seed, true, mutant))
    };
    let needed: Vec<(Mutant, Option<u64>)> =
        world::MUTANTS.iter().map(|mutant| (*mutant, first(*mutant))).collect();
    let calm = |mutant| (0..20).filter(|seed| found(*seed, false, mutant)).collect();
    let quiet: Vec<(Mutant, Vec<u64>)> =
        world::MUTANTS.iter().map(|mutant| (*mutant, calm(*mutant))).collect();
    let told = |(mutant, story): &(Mutant, fn(Planted))| {
        panic::catch_unwind(|| story(Planted::one(*mutant))).is_err()
    };
    let all_told = hinted::MUTANTS.iter().all(told);
    EXPECTED.set(false);
    assert!(all_told, "not found by its story");
    for (mutant, seeds) in &needed {
        std::println!("{mutant:?}: seeds needed {:?}", seeds.map(|seeds| seeds + 1));
    }
    assert!(needed.iter().all(|(_, seeds)| seeds.is_some()), "not found: {needed:?}");
    assert!(quiet.iter().all(|(_, found)| found.is_empty()), "found without faults: {quiet:?}");
}
