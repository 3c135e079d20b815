//! Several hardships at once; and one that only those worlds have: election timeouts that differ.

use crate::{mutants::fails, recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, Profile, run_seed};

#[test]
fn promises_are_kept_amid_several_hardships() {
    hold(0..30, &["elections"], Options::crossed);
}

#[test]
fn a_lease_that_outlasts_a_peers_timeout_is_found() {
    let world = |seed, planted| {
        let (profile, leases) = (Some(Profile::Churn), Some(true));
        run_seed(seed, Options { planted, profile, leases, uneven: true, ..Options::default() })
    };
    for bug in [Mutant::LeaseOfOwnTimeout, Mutant::TimeoutOfEarlierLife] {
        let seed =
            recorded::seed("uneven", bug, 0..1_000, |it| fails(&world(it, Planted::one(bug))));
        assert!(!fails(&world(seed, Planted::NONE)), "seed {seed} fails without the bug");
    }
}
