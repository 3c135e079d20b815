//! Keyspaces with a witness keep what those without one do, under the same faults.

use crate::recorded;
use crate::seeds::hold;
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

/// In every second world members change.
fn options(seed: u64) -> Options {
    let always = seed.is_multiple_of(2).then_some(true);
    Options { witness_replica: true, moves: always, joins: always, ..Options::default() }
}

#[test]
fn keyspaces_with_a_witness_keep_their_promise() {
    hold(7_000..7_030, &["elections won by a witness"], options);
}

#[test]
fn bugs_of_witnesses_are_found() {
    crate::quiet();
    use Mutant::{WitnessForgets, WitnessNeverStands, WitnessServes};
    for mutant in [WitnessForgets, WitnessNeverStands, WitnessServes] {
        let holds =
            |seed, planted| run_seed(seed, Options { planted, ..options(seed) }).verdict.is_ok();
        let seed =
            recorded::seed("witnesses", mutant, 0..500, |it| !holds(it, Planted::one(mutant)));
        assert!(holds(seed, Planted::NONE), "seed {seed} fails without {mutant:?}, too");
    }
}
