//! Workers that wait for elements, and clients that use all else beside them.

use crate::{recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

#[test]
fn each_element_goes_to_one_worker_in_order() {
    let events = ["bystanders answered", "copies invalidated", "stops begun", "contracts altered"];
    hold(0..30, &events, Options::queues);
}

#[test]
fn planted_bugs_are_found() {
    for (mutant, words) in [
        (Mutant::AckBeforeSync, "not linearizable: element"),
        (Mutant::WaitAgain, ""),
        (Mutant::SnapshotWithoutWaiters, ""),
        (Mutant::LeaveInSilence, "never rid of a group in which clients wait"),
        (Mutant::ConfirmNothing, "stale copy"),
        (Mutant::TrackTheLost, "stale copy"),
    ] {
        recorded::seed("queues", mutant, 0..1_000, |seed| {
            let options =
                Options { planted: Planted::one(mutant), witness: false, ..Options::queues(seed) };
            let verdict = run_seed(seed, options).verdict;
            !verdict.is_ok() && verdict.to_string().contains(words)
        });
    }
}
