//! Each planted bug is found by the verdict on histories, which names none of them, while worlds without faults stay
//! green with it.

use super::world;
use crate::{Abd, Change, Config, Configuration, Request};
use protocol::{Mutant, NodeId, NodeSet, Planted, Prng};
use sim::script::World;
use std::boxed::Box;
use std::cell::Cell;
use std::panic;
use std::time::Duration;
use std::vec::Vec;

std::thread_local! {
    static EXPECTED: Cell<bool> = const { Cell::new(false) };
}

/// The most seeds any of them may need.
const BUDGET: u64 = 300;

const MUTANTS: [Mutant; 10] = [
    Mutant::SkipWriteBack,
    Mutant::TagUnasked,
    Mutant::ShareTags,
    Mutant::KeepOlderVersion,
    Mutant::StoredBeforeSync,
    Mutant::AnswerBeforeSync,
    Mutant::ForgetSeal,
    Mutant::OpenUnsealed,
    Mutant::CountOldAnswers,
    Mutant::TagAnew,
];

fn found(seed: u64, faults: bool, mutant: Mutant) -> bool {
    panic::catch_unwind(|| world::run(seed, faults, Planted::one(mutant))).is_err()
}

#[test]
#[expect(clippy::print_stdout, reason = "the seeds needed are the result")]
fn each_planted_bug_is_found() {
    // Expected panics are not printed; those of other tests at the same time are.
    let hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if !EXPECTED.get() {
            hook(info);
        }
    }));
    EXPECTED.set(true);
    let needed = MUTANTS.map(|mutant| (0..BUDGET).find(|seed| found(1000 + seed, true, mutant)));
    let quiet = MUTANTS.map(|mutant| (0..20).find(|seed| found(*seed, false, mutant)));
    EXPECTED.set(false);
    for ((mutant, seeds), calm) in MUTANTS.iter().zip(needed).zip(quiet) {
        std::println!("{mutant:?}: seeds needed {:?}", seeds.map(|seeds| seeds + 1));
        assert!(seeds.is_some(), "{mutant:?} is not found");
        assert_eq!(calm, None, "{mutant:?} is found without faults");
    }
}

/// R=1, W=3: whoever is left out could still answer that there is nothing. The worlds above meet that rarely.
fn may_open_without(silent: NodeId, planted: Planted) -> bool {
    let nodes: NodeSet = (1..=4).map(NodeId).collect();
    let (from, to) = ([1, 2, 3].map(NodeId), [2, 3, 4].map(NodeId));
    let (from, to): (NodeSet, NodeSet) = (from.into_iter().collect(), to.into_iter().collect());
    let owners = from.clone();
    let configure = move |id| Config {
        id,
        life: 1,
        configuration: Configuration { epoch: 0, owners: owners.clone() },
        answers: 1,
        acks: 3,
        patience: Duration::from_millis(100),
        give_up: Duration::from_secs(1),
        spare_log: 0,
        chunk_bytes: 0,
        sequence: 0,
        fetch_rate: 0,
        planted,
    };
    let mut world: World<Abd> = World::new(&nodes, configure, Prng::new(1), planted);
    for id in to.iter() {
        let change = Change { epoch: 1, from: from.clone(), to: to.clone() };
        world.request(id, Request::Change(change));
    }
    for _ in 0..100 {
        let links: Vec<(NodeId, NodeId)> = world.links().map(|(link, _)| link).collect();
        for (from, to) in links {
            let cut = from == silent || to == silent;
            _ = if cut { world.lose(from, to, 0) } else { world.deliver(from, to, 0) };
        }
        nodes.iter().for_each(|id| _ = world.sync(id));
    }
    to.iter().any(|id| world.core(id).and_then(Abd::prepared).is_some())
}

#[test]
fn no_single_owner_is_left_out_where_one_answers_a_read() {
    assert!(may_open_without(NodeId(5), Planted::NONE), "all are there");
    assert!(!may_open_without(NodeId(1), Planted::NONE), "owner 1 may still answer");
    assert!(may_open_without(NodeId(1), Planted::one(Mutant::SealForWritesOnly)), "a bug hides");
}
