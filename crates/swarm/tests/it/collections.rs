//! Hashes, sets, sorted sets and lists under the same faults as strings.

use crate::mutants::fails;
use crate::recorded;
use stdx::{Mutant, Planted};
use swarm::{Counters, Options, Workload, run_seed};

fn options() -> Options {
    Options { workload: Some(Workload::Collections), ..Options::default() }
}

#[test]
fn collections_are_linearizable() {
    crate::quiet();
    let (mut covering, mut counters) = (0, Counters::default());
    for seed in 0..20 {
        let report = run_seed(seed, options());
        assert!(report.verdict.is_ok(), "seed {seed}, {:?}: {}", report.profile, report.verdict);
        covering += u64::from(report.covers);
        counters.merge(&report.counters);
    }
    assert!(covering >= 15, "only {covering} of 20 seeds have enough operations");
    for name in ["snapshots installed", "answered unknown"] {
        assert!(counters.get(name) > 0, "{name} never happened, so it was not tested");
    }
}

/// A push that is executed twice, or lost after its answer, shows in the list.
#[test]
fn what_breaks_strings_breaks_collections() {
    crate::quiet();
    for mutant in [Mutant::ForgetSessions, Mutant::AckBeforeSync, Mutant::ReadWithoutQuorum] {
        let planted = Planted::one(mutant);
        let options = Options { planted, witness: false, ..options() };
        recorded::seed("collections", mutant, 0..100, |it| fails(&run_seed(it, options)));
    }
}
