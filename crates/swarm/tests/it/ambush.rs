//! Nodes that are struck just as they take a rare step.

use crate::{mutants::fails, recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, Plan, run_plan};

#[test]
fn promises_are_kept_by_nodes_that_are_ambushed() {
    hold(0..20, &["ambushes", "replicas deleted"], Options::ambushed);
}

#[test]
fn an_ambush_finds_what_the_same_world_hides_without() {
    let bug = Mutant::MovedTooSoon;
    let seed = recorded::seed("ambushed", bug, 0..1_000, |seed| {
        let mut plan =
            Plan::of(seed, &Options { planted: Planted::one(bug), ..Options::ambushed(seed) });
        let is_found = fails(&run_plan(&plan, 0));
        plan.setup.ambush = false;
        is_found && !plan.setup.uneven && !fails(&run_plan(&plan, 0))
    });
    hold(seed..seed + 1, &["ambushes"], Options::ambushed);
}
