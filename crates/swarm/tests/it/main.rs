//! Whole clusters in the simulator: seeds that must pass, and planted bugs that must not.
#![expect(clippy::print_stdout, reason = "a story and a table are for whoever asked for them")]

mod ambush;
mod backups;
mod clocks;
mod collections;
mod contracts;
mod crossed;
mod cuts;
mod evidence;
mod explore;
mod haste;
mod mutants;
mod narrow;
mod orders;
mod promises;
mod queues;
mod quorums;
mod rates;
mod rebuilds;
mod recorded;
mod rot;
mod scripts;
mod seeds;
mod sessions;
mod shrinking;
mod sleep;
mod staleness;
mod stalls;
mod starved;
mod witnesses;

use std::sync::Once;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A failed invariant is a verdict here: its message is in the report, and need not be printed as well.
fn quiet() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let loud = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if !swarm::running() {
                loud(info);
            }
        }));
    });
}
