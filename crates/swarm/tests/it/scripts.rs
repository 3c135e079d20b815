//! Scripts that read and write, among commands that add to the same counters.

use stdx::{Mutant, Planted};
use swarm::{Options, Verdict, Workload, run_seed};

/// They need no fault, only clients that ask at once.
#[test]
fn bugs_of_rehearsals_are_found() {
    crate::quiet();
    let options = Options { workload: Some(Workload::Counters), ..Options::default() };
    for mutant in [Mutant::RehearseEarly, Mutant::RehearseScriptsOnly, Mutant::KeepRehearsed] {
        let breaks = |seed: &u64| {
            let report = run_seed(*seed, Options { planted: Planted::one(mutant), ..options });
            !matches!(report.verdict, Verdict::Ok | Verdict::Undecided(_))
        };
        let seed = (0..100).find(breaks).unwrap_or_else(|| panic!("{mutant:?} is not found"));
        println!("{mutant:?}: seed {seed}");
        assert!(run_seed(seed, options).verdict.is_ok(), "seed {seed} fails without {mutant:?}");
    }
}
