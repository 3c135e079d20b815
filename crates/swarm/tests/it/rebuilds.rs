//! A replica is rebuilt whatever else goes wrong, and no client sees it.

use crate::seeds::hold;
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

/// In every third world members change, and partitions.
fn options(seed: u64) -> Options {
    let always = seed.is_multiple_of(3).then_some(true);
    Options { rebuilds: true, moves: always, joins: always, cuts: always, ..Options::default() }
}

#[test]
fn replicas_are_rebuilt_amid_faults() {
    hold(0..20, &["replicas rebuilt"], options);
    hold(980..981, &[], options); // The head of one leader's state, and the keys of the next one's.
}

#[test]
fn a_rebuild_that_skips_an_entry_is_found() {
    crate::quiet();
    let planted = Planted::one(Mutant::RebuildSkipsEntry);
    let holds = |seed| run_seed(seed, Options { planted, ..options(seed) }).verdict.is_ok();
    assert!(!(0..20).all(holds));
}
