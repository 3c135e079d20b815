//! Nodes that cannot keep up, amid the faults of any profile.

use crate::{mutants::fails, recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, Plan, Profile, run_plan, run_seed};

#[test]
fn promises_are_kept_by_nodes_that_cannot_keep_up() {
    let events = ["nodes found slow", "ticks of swamped nodes", "ticks of abdicating nodes"];
    hold(0..16, &events, Options::starved);
}

#[test]
fn a_flood_is_found() {
    for bug in [Mutant::Flood, Mutant::QueueRepeats] {
        let planted = Planted::one(bug);
        recorded::seed("starved", bug, 0..40_000, |seed| {
            let plan = Plan::of(seed, &Options { planted, ..Options::starved(seed) });
            // One world in 25, whose nodes are short of time even when all faults have ended.
            let world = &plan.setup.world;
            world.batch == 4 && world.turn.max.as_millis() >= 5 && fails(&run_plan(&plan, 0))
        });
    }
}

#[test]
fn a_copy_that_is_believed_behind_a_backlog_is_found() {
    let bug = Mutant::NewLifeOvertakes;
    let world = |seed, planted| {
        run_seed(
            seed,
            Options { planted, profile: Some(Profile::Restored), ..Options::starved(seed) },
        )
    };
    let seed = recorded::seed("starved", bug, 0..4_000, |it| fails(&world(it, Planted::one(bug))));
    assert!(!fails(&world(seed, Planted::NONE)), "seed {seed} fails without the bug");
}
