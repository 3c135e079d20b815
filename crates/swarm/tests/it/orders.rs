//! Orders of operators that come late, amid the faults of any profile.

use crate::{recorded, seeds::hold};
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

#[test]
fn no_order_undoes_a_later_one() {
    hold(0..20, &["orders obeyed", "orders of unknown outcome"], Options::orders);
}

#[test]
fn one_that_does_is_found() {
    for bug in [Mutant::ObeyLateOrder, Mutant::SkipIdleOrder] {
        let seed = recorded::seed("orders", bug, 0..1_000, |seed| {
            let options = Options { planted: Planted::one(bug), ..Options::orders(seed) };
            run_seed(seed, options).verdict.to_string().contains("refused or overruled")
        });
        hold(seed..seed + 1, &[], Options::orders);
    }
}
