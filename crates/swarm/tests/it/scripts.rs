//! Scripts that read and write, among commands that add to the same counters.

use crate::mutants::fails;
use crate::recorded;
use stdx::{Mutant, Planted};
use swarm::{Options, Workload, run_seed};

/// They need no fault, only clients that ask at once.
#[test]
fn bugs_of_rehearsals_are_found() {
    crate::quiet();
    let options = Options { workload: Some(Workload::Counters), ..Options::default() };
    for mutant in [Mutant::RehearseEarly, Mutant::RehearseScriptsOnly, Mutant::KeepRehearsed] {
        let planted = Options { planted: Planted::one(mutant), ..options };
        let seed = recorded::seed("scripts", mutant, 0..100, |it| fails(&run_seed(it, planted)));
        assert!(run_seed(seed, options).verdict.is_ok(), "seed {seed} fails without {mutant:?}");
    }
}
