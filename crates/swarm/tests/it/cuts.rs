//! Partitions that are split, joined and given names while clients write, read and scan, amid everything else.

use crate::mutants::fails;
use crate::recorded;
use crate::seeds::hold;
use stdx::{Mutant, Planted};
use swarm::{Options, Workload, run_seed};

fn options(seed: u64, planted: Planted) -> Options {
    // Of one partition, several, and some that move as well.
    let (partitions, moves) = (Some(seed.is_multiple_of(3)), Some(seed % 4 == 1));
    Options { planted, partitions, moves, cuts: Some(true), witness: false, ..Options::default() }
}

#[test]
fn partitions_come_and_go_under_faults() {
    let events = ["splits and merges announced", "whole scans", "moves announced", "elections"];
    hold(3_000..3_048, &events, |seed| Options { witness: true, ..options(seed, Planted::NONE) });
}

/// They need no fault, only somebody who splits: so they have no place in the table of `mutants`.
#[test]
fn bugs_of_handing_over_are_found() {
    crate::quiet();
    for (mutant, workload) in [
        (Mutant::LoseBorder, None),
        (Mutant::HandOverOpen, Some(Workload::Append)),
        (Mutant::ServeStale, Some(Workload::Append)),
        (Mutant::HandOverEarly, Some(Workload::Append)),
        (Mutant::SliceEndsWithLoad, Some(Workload::Append)),
        (Mutant::ScanFarthest, Some(Workload::Counters)),
    ] {
        recorded::seed("cuts", mutant, 3_000..3_300, |seed| {
            fails(&run_seed(seed, Options { workload, ..options(seed, Planted::one(mutant)) }))
        });
    }
}

/// The driver led the group that gets the keys, appended a long piece, and lost term and entry.
#[test]
fn a_long_piece_goes_to_the_next_leader() {
    hold(1_701_098..1_701_099, &[], |_| Options::default());
}
