//! Nodes that sleep through an election, amid the faults of any profile.

use crate::{mutants::fails, recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

#[test]
fn promises_are_kept_by_nodes_that_wake_to_reads() {
    hold(0..24, &["pauses", "clogs"], Options::sleepy);
}

#[test]
fn a_leader_that_reads_on_after_its_sleep_is_found() {
    for mutant in [Mutant::LeaseAcrossPause, Mutant::TrustRest] {
        let planted = Planted::one(mutant);
        recorded::seed("sleepy", mutant, 0..1_000, |seed| {
            fails(&run_seed(seed, Options { planted, ..Options::sleepy(seed) }))
        });
    }
}
