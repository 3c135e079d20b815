//! Seeds that every change must pass, each run twice: safety, then progress, and the same run both times.

use std::ops::Range;
use stdx::{Mutant, Planted};
use swarm::{Counters, Options, Profile, REQUIRED, run_seed};

/// What so many seeds in a row have met.
fn pass(seeds: Range<u64>) -> (u64, Counters) {
    crate::quiet();
    let (mut covering, mut counters) = (0, Counters::default());
    for seed in seeds {
        let report = run_seed(seed, Options::default());
        let replay = format!("SEED={seed} cargo test -p swarm story -- --nocapture");
        let (profile, workload) = (report.profile, report.workload);
        assert!(
            report.verdict.is_ok(),
            "seed {seed} ({profile:?}, {workload:?}): {}\nreplay: {replay}",
            report.verdict
        );
        let again = run_seed(seed, Options::default());
        assert_eq!(report.digest, again.digest, "seed {seed} ran differently the second time");
        assert_eq!(report, again, "seed {seed} was judged differently the second time");
        covering += u64::from(report.covers);
        counters.merge(&report.counters);
    }
    (covering, counters)
}

#[test]
fn seeds_0_to_100() {
    let (covering, counters) = pass(0..100);
    assert!(covering >= 80, "only {covering} of 100 seeds have enough operations");
    for name in REQUIRED {
        assert!(counters.get(name) > 0, "{name} never happened, so it was not tested");
    }
}

/// What is damaged on its way is dropped where it arrives, sent again, and seen by nobody.
#[test]
fn damaged_messages_are_lost_messages() {
    crate::quiet();
    let mut counters = Counters::default();
    for seed in 0..12 {
        let options = Options { profile: Some(Profile::Damaged), ..Options::default() };
        let report = run_seed(seed, options);
        assert!(report.verdict.is_ok(), "seed {seed}: {}", report.verdict);
        counters.merge(&report.counters);
    }
    for name in ["damaged messages", "damaged messages dropped", "snapshots installed"] {
        assert!(counters.get(name) > 0, "{name} never happened, so it was not tested");
    }
}

fn all_pass(profile: Profile, seeds: Range<u64>) -> Counters {
    crate::quiet();
    let mut counters = Counters::default();
    for seed in seeds {
        let report = run_seed(seed, Options { profile: Some(profile), ..Options::default() });
        assert!(report.verdict.is_ok(), "{profile:?}, seed {seed}: {}", report.verdict);
        counters.merge(&report.counters);
    }
    counters
}

/// A node that comes back on an earlier copy of its disk is told so and stops; nothing acknowledged is lost.
#[test]
fn disks_put_back_from_a_copy_are_refused() {
    let counters = all_pass(Profile::Restored, 0..24);
    assert_eq!(counters.get("disks put back from a copy"), 24);
    assert_eq!(counters.get("copies of disks refused"), 24);
}

/// Nodes that speak no feature level are replaced one by one under load; then the level rises.
#[test]
fn a_cluster_is_upgraded_under_load() {
    let counters = all_pass(Profile::Upgrades, 0..24);
    assert!(counters.get("restarts") >= 24 * 3, "a node was not replaced");
}

/// Keyspaces go from nodes to nodes while everything else goes wrong; and each gets where it was to go.
#[test]
fn keyspaces_move_under_faults() {
    crate::quiet();
    let mut counters = Counters::default();
    for seed in 1_000..1_030 {
        let report = run_seed(seed, Options { moves: Some(true), ..Options::default() });
        assert!(report.verdict.is_ok(), "seed {seed}: {}", report.verdict);
        counters.merge(&report.counters);
    }
    for name in [
        "moves announced",
        "leaders chosen",
        "replicas created",
        "replicas deleted",
        "snapshots installed",
    ] {
        assert!(counters.get(name) > 0, "{name} never happened, so it was not tested");
    }
}

/// Runs all of them, and demands that each of `events` happened to one at least.
pub(crate) fn hold(seeds: Range<u64>, events: &[&str], options: impl Fn(u64) -> Options) {
    crate::quiet();
    let mut counters = Counters::default();
    for seed in seeds {
        let report = run_seed(seed, options(seed));
        assert!(report.verdict.is_ok(), "seed {seed}: {}", report.verdict);
        counters.merge(&report.counters);
    }
    for name in events {
        assert!(counters.get(name) > 0, "{name} never happened, so it was not tested");
    }
}

/// Three nodes found a cluster, others join it, any of them leave, and keyspaces follow; amid everything else.
#[test]
fn nodes_come_and_go_under_faults() {
    let events = ["nodes invited", "nodes struck out", "replicas created", "replicas deleted"];
    hold(2_000..2_040, &events, |_| Options {
        moves: Some(true),
        joins: Some(true),
        ..Options::default()
    });
}

/// Keyspaces of several groups, placed in every way, whole or in part on their way to other nodes.
#[test]
fn partitions_hold_under_faults() {
    let events = ["moves announced", "replicas deleted", "elections", "snapshots installed"];
    hold(2_000..2_030, &events, |seed| Options {
        partitions: Some(true),
        moves: Some(seed % 2 == 0),
        ..Options::default()
    });
}

/// Thousands of keys, long pipelines and values, long lives.
#[test]
fn bulk_holds_under_faults() {
    let events = ["snapshots installed", "loads of tables on disk", "answered unknown"];
    hold(8..16, &events, |_| Options {
        workload: Some(swarm::Workload::Bulk),
        ..Options::default()
    });
}

#[test]
fn a_calm_cluster_answers_everything() {
    crate::quiet();
    for seed in 0..6 {
        let report = run_seed(seed, Options { faults: false, ..Options::default() });
        assert!(report.verdict.is_ok(), "calm seed {seed}: {}", report.verdict);
        let failed = report.counters.get("deadlines that expired");
        assert_eq!(failed, 0, "calm seed {seed}: {failed} requests without an answer");
        assert!(report.counters.get("operations") >= 200, "calm seed {seed} did too little");
    }
}

/// One seed with its story: `SEED=7 cargo test -p swarm story -- --nocapture`.
#[test]
#[expect(clippy::disallowed_methods, reason = "a person says which seed")]
fn story() {
    let Some(seed) = std::env::var("SEED").ok().and_then(|seed| seed.parse().ok()) else { return };
    crate::quiet();
    let report = run_seed(seed, Options { story: 1_000_000, ..Options::default() });
    report.lines().for_each(|line| println!("{line}"));
    report.counters.rows().for_each(|(name, times)| println!("{name}: {times}"));
    println!("{:?}, {:?}: {}", report.profile, report.workload, report.verdict);
}

/// Leases and reads at followers, in the world made for them; and there a leader that asks nobody is found.
#[test]
fn leases_hold_while_clocks_keep_to_the_bound() {
    crate::quiet();
    let profile = Some(Profile::Leases);
    for seed in 0..40 {
        let report = run_seed(seed, Options { profile, ..Options::default() });
        assert!(report.verdict.is_ok(), "seed {seed}: {}", report.verdict);
    }
    let planted = Planted::one(Mutant::ReadWithoutQuorum);
    let options = Options { planted, profile, witness: false, ..Options::default() };
    // A checker that gives up has found nothing. From the far end: the history of seed 10 takes it two minutes.
    let finds = |seed: &u64| crate::mutants::fails(&run_seed(*seed, options));
    let found = (0..40).rev().filter(finds).take(5).count();
    assert!(found > 4, "a leader that asks nobody was found in {found} of 40 seeds only");
}

#[test]
fn promises_are_kept_at_the_ceiling_of_memory() {
    hold(0..13, &["answered no memory"], Options::cramped);
}
