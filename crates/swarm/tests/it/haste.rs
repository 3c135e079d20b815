//! Writes that end as unknown, amid the faults of any profile.

use crate::{recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

#[test]
fn promises_are_kept_to_clients_that_give_up_soon() {
    let events = [
        "answered unknown",
        "connections closed amid a request",
        "half-closed connections answered",
    ];
    hold(0..40, &events, Options::hasty);
}

#[test]
fn a_write_that_takes_effect_too_late_is_found() {
    let planted = Planted::one(Mutant::OvertakeUnknown);
    recorded::seed("hasty", Mutant::OvertakeUnknown, 0..1_000, |seed| {
        let report = run_seed(seed, Options { planted, ..Options::hasty(seed) });
        report.verdict.to_string().contains("had given it up")
    });
}
