//! Planted bugs: each must be found by a check that does not name it, and only where something goes wrong.

use crate::recorded;
use stdx::{Mutant, Planted};
use swarm::{Options, Plan, Profile, Report, Verdict, Workload, on_disk, run_plan, run_seed};

/// How many seeds a bug may hide in.
const SEEDS: u64 = 500;
/// The seeds in which it must not show without faults.
const CALM: std::ops::Range<u64> = 0..3;

/// Bugs that take a fault. Three are missing; docs/proof.md says why: `KeepPastTail`,
/// `CommitEarlierTerm`, `CountStaleAck`.
const FOUND: &[Mutant] = &[
    Mutant::VoteTwice,
    Mutant::ForgetVote,
    Mutant::AckBeforeSync,
    Mutant::ReadWithoutQuorum,
    Mutant::ReadBeforeNoop,
    Mutant::TruncateCommitted,
    Mutant::OvertakeSync,
    Mutant::NowBeforeBatch,
    Mutant::NoQuorumOnTimeout,
    Mutant::ForgetSessions,
    Mutant::SnapshotWithoutSessions,
    Mutant::ReadBeforeApply,
    Mutant::ReadAtFollower,
    Mutant::ReleaseEarly,
    Mutant::ReadAfterStepDown,
    Mutant::ReadBeforeExpiry,
    Mutant::InstallPart,
    Mutant::AnswerOfEarlierLife,
    Mutant::SameLife,
    Mutant::HearRestored,
    Mutant::RaiseEarly,
    Mutant::ForgetLastRecord,
    Mutant::CountTorn,
    Mutant::SkipSettle,
    Mutant::SkipFolderSync,
    Mutant::SkipFence,
    Mutant::TrustMessages,
    Mutant::TrustSeals,
    Mutant::JoinAsFounder,
    Mutant::ForgetTombstone,
    Mutant::MovedTooSoon,
    Mutant::RetryAstray,
    Mutant::NoDetour,
];

/// Whether keyspaces must move for a bug to show.
fn moves(mutant: Mutant) -> Option<bool> {
    use Mutant::{ForgetTombstone, JoinAsFounder, MovedTooSoon};
    matches!(mutant, ForgetTombstone | JoinAsFounder | MovedTooSoon).then_some(true)
}

fn run(mutant: Mutant, seed: u64) -> Report {
    crate::quiet();
    // Some need a coincidence that only one kind of fault or load brings about: they are looked for there.
    let (profile, workload) = match mutant {
        Mutant::OvertakeSync => (Some(Profile::Power), None),
        Mutant::NowBeforeBatch => (Some(Profile::Clocks), Some(Workload::Expiry)),
        Mutant::ReadAfterStepDown => (Some(Profile::Churn), Some(Workload::Append)),
        Mutant::ReadBeforeExpiry | Mutant::LoadBeforeOverwrite => (None, Some(Workload::Expiry)),
        Mutant::TrustMessages | Mutant::TrustSeals => (Some(Profile::Damaged), None),
        Mutant::HearRestored => (Some(Profile::Restored), None),
        Mutant::RaiseEarly => (Some(Profile::Upgrades), None),
        Mutant::ForgetSessions => (None, Some(Workload::Counters)),
        _ => (None, None),
    };
    let planted = Planted::one(mutant);
    let (moves, partitions) = (moves(mutant), Some(mutant == Mutant::RetryAstray));
    let options = Options { planted, witness: false, moves, partitions, ..Options::default() };
    let mut plan = Plan::of(seed, &Options { profile, workload, ..options });
    if mutant == Mutant::LoadBeforeOverwrite {
        let setup = &mut plan.setup;
        setup.node.tables = node::TablesConfig { memory: 0, cache: 600 }; // Room for a few keys.
        setup.node.default_contract =
            Some(on_disk(setup.node.default_contract.take(), &setup.world));
    }
    run_plan(&plan, 0)
}

/// Whether a check has found something. One that gave up has not.
pub(crate) fn fails(report: &Report) -> bool {
    !matches!(report.verdict, Verdict::Ok | Verdict::Undecided(_))
}

/// The first of `seeds` that finds the bug.
fn search(mutant: Mutant, seeds: std::ops::Range<u64>) -> Option<u64> {
    seeds.into_iter().find(|seed| fails(&run(mutant, *seed)))
}

/// All bugs whose place in the table is `share` modulo the number of tests, which run at the same time.
fn still_found(share: usize) {
    FOUND.iter().copied().skip(share).step_by(3).for_each(is_found);
}

fn is_found(mutant: Mutant) {
    recorded::seed("swarm", mutant, 0..SEEDS, |seed| fails(&run(mutant, seed)));
}

#[test]
fn every_mutant_is_found_a() {
    still_found(0);
}

#[test]
fn every_mutant_is_found_b() {
    still_found(1);
}

#[test]
fn every_mutant_is_found_c() {
    still_found(2);
}

fn hides_without_faults(mutant: Mutant, seed: u64) {
    crate::quiet();
    let (planted, moves) = (Planted::one(mutant), moves(mutant));
    let options = Options { planted, witness: false, faults: false, ..Options::default() };
    // Who splits keyspaces sends requests elsewhere, as faults do.
    let report = run_seed(seed, Options { moves, cuts: Some(false), ..options });
    assert!(report.verdict.is_ok(), "{mutant:?}, calm seed {seed}: {}", report.verdict);
}

/// One calm seed each; [`seeds_needed`] runs them all.
#[test]
fn without_faults_no_mutant_shows() {
    FOUND.iter().zip(CALM.cycle()).for_each(|(mutant, seed)| hides_without_faults(*mutant, seed));
}

/// Bugs of tables on disk show without any fault, as soon as little enough is in memory: so they have no place
/// in the table above. The checks find them all the same, and none of them knows of tables. `EvictUnwritten` takes
/// hundreds of seeds here: `storage/tests/it/on_disk.rs` finds it within twelve.
#[test]
fn bugs_of_tables_on_disk_are_found() {
    is_found(Mutant::LoadBeforeOverwrite);
    is_found(Mutant::FreezeSeesLater);
}

/// A node that was struck out hears so from others only: without that it would wait for ever, faults or none.
#[test]
fn a_node_that_is_not_fenced_is_found() {
    crate::quiet();
    let planted = Planted::one(Mutant::ForgetStruck);
    let options = Options { planted, moves: Some(true), joins: Some(true), ..Options::default() };
    recorded::seed("swarm", Mutant::ForgetStruck, 2_000..2_100, |it| fails(&run_seed(it, options)));
}

/// Its client loses patience and goes elsewhere, so no history shows it.
#[test]
fn a_request_that_is_never_answered_is_found() {
    crate::quiet();
    let options = Options { planted: Planted::one(Mutant::ExpireSilently), ..Options::default() };
    let finds = |seed| run_seed(seed, options).verdict.to_string().contains("still waits");
    recorded::seed("swarm", Mutant::ExpireSilently, 0..400, finds);
}

/// "No reply precedes the sync of its record on a majority" has teeth: the onlooker sees the first
/// acknowledgement that is early, whether or not anything is lost by it.
#[test]
fn the_onlooker_sees_every_early_acknowledgement() {
    crate::quiet();
    for mutant in [Mutant::AckBeforeSync, Mutant::OvertakeSync] {
        let planted = Planted::one(mutant);
        let found = (0..20).find(|seed| {
            let report = run_seed(*seed, Options { planted, ..Options::default() });
            report.verdict.to_string().contains("durable only on")
        });
        assert!(found.is_some(), "{mutant:?}: nobody saw that what is applied is not durable");
    }
}

/// The bugs of the table, or those that `MUTANTS` names.
#[expect(clippy::disallowed_methods, reason = "a person says which bugs")]
fn asked() -> Vec<Mutant> {
    let names = std::env::var("MUTANTS").unwrap_or_default();
    let named = |mutant: &Mutant| {
        names.is_empty() || names.split(',').any(|name| name == format!("{mutant:?}"))
    };
    FOUND.iter().copied().filter(named).collect()
}

/// `cargo xtask campaign --mutants`: the median of the seeds needed over 20 disjoint ranges.
#[test]
#[ignore = "minutes: cargo xtask campaign --mutants"]
fn seeds_needed() {
    for mutant in asked() {
        CALM.for_each(|seed| hides_without_faults(mutant, seed));
        let mut by = None;
        let mut needed: Vec<Option<u64>> = (0..20)
            .map(|range| {
                let from = 10_000 + range * SEEDS;
                let seed = search(mutant, from..from + SEEDS)?;
                by.get_or_insert(seed);
                Some(seed - from + 1)
            })
            .collect();
        let found = needed.iter().flatten().count();
        // A range in which it was not found counts as the longest.
        needed.sort_unstable_by_key(|needed| needed.unwrap_or(u64::MAX));
        let median = needed[9].map_or_else(|| format!("> {SEEDS}"), |median| median.to_string());
        let verdict = by.map(|seed| run(mutant, seed).verdict.to_string()).unwrap_or_default();
        let by: String = verdict.lines().next().unwrap_or_default().chars().take(90).collect();
        println!("MUTANT | {mutant:?} | {median} | {found} of 20 | {by} |");
    }
}

/// How many of 40 seeds of each profile find each bug: what to look at before the mix of faults is changed.
#[test]
#[ignore = "minutes: for tuning the mix of faults"]
fn found_by_profile() {
    for mutant in asked() {
        for profile in Profile::FAULTY {
            let planted = Planted::one(mutant);
            let moves = moves(mutant);
            let options = Options { planted, witness: false, moves, ..Options::default() };
            let options = Options { profile: Some(profile), ..options };
            let found = (20_000..20_040).filter(|seed| fails(&run_seed(*seed, options))).count();
            println!("{mutant:?} {profile:?} {found} of 40");
        }
    }
}
