//! Keyspaces over quorums: seeds that must pass, planted bugs that must not, and what plain quorums do not promise.
#![expect(clippy::disallowed_methods, reason = "UPDATE=1 writes the counterexample anew")]

use crate::recorded;
use check::kv::Kv;
use check::{Budget, History, linearizable, text};
use sim::Fault;
use stdx::{Duration, Mutant, NodeId, Planted};
use swarm::quorums::{Cluster, Counts, Kind, NODES, record, run, run_as};

fn keeps(seeds: impl Iterator<Item = u64>) -> Counts {
    let mut sum = Counts::new();
    for seed in seeds {
        let counts =
            run(seed, true, Planted::NONE).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        counts.into_iter().for_each(|(name, count)| *sum.entry(name).or_default() += count);
    }
    println!("{sum:#?}");
    sum
}

#[test]
fn promises_over_quorums_are_kept() {
    let sum = keeps(0..40);
    assert!(sum["operations answered"] > 1_000 && sum["owners replaced"] > 5, "{sum:#?}");
    assert!(sum["partitions"] > 40 && sum["newcomers"] > 0, "{sum:#?}");
}

#[test]
fn promises_over_quorums_are_kept_while_keys_change_hands() {
    let sum = keeps(72..88);
    assert!(sum["handovers"] > 30 && sum["owners replaced"] > 0, "{sum:#?}");
}

#[test]
fn promises_over_quorums_are_kept_while_nodes_leave() {
    // Each sort of quorum, of scheme and of network among them.
    let sum = keeps((128..256).step_by(13));
    assert!(sum["nodes struck out"] > 5 && sum["handovers"] > 0, "{sum:#?}");
}

#[test]
fn bugs_of_leaving_are_found() {
    for mutant in [Mutant::StrikeSilent, Mutant::FreeWhileOwner, Mutant::LeaveGapsOfGone] {
        let seed = found(mutant, Kind::LeftVersions);
        let sound = run_as(Kind::LeftVersions, seed, true, Planted::NONE);
        assert_eq!(sound.err(), None, "without {mutant:?}");
    }
}

/// Some need no fault, only somebody who splits: so they have no place in the table below.
#[test]
fn bugs_of_handing_over_between_quorums_are_found() {
    for (mutant, kind) in [
        (Mutant::HandOverEarly, Kind::CutVersions),
        (Mutant::HandOverEarly, Kind::CutRegisters),
        (Mutant::ForgetCut, Kind::CutVersions),
        (Mutant::ForeignContext, Kind::CutVersions),
        (Mutant::HandOverOpen, Kind::CutRegisters),
        (Mutant::HandOverUnswept, Kind::CutVersions),
    ] {
        let seed = found(mutant, kind);
        assert_eq!(run_as(kind, seed, true, Planted::NONE).err(), None, "without {mutant:?}");
    }
}

#[test]
#[ignore = "minutes: before keyspaces over quorums are changed"]
fn promises_over_quorums_are_kept_in_five_hundred_seeds() {
    keeps(0..500);
}

/// How many seeds a bug may hide in.
const SEEDS: u64 = 1_000;

/// Bugs, and where they live. Others need a coincidence that bare cores meet sooner:
/// `AnswerBeforeRepair`, `BuryEarly`, `CloseDespiteHints`, `LeaveUnheard` and `IgnoreSession` (`leaderless`),
/// `AnswerBeforeSync` of versions, `ShareTags` (`abd`).
const FOUND: &[(Mutant, Kind)] = &[
    (Mutant::SkipReadRepair, Kind::Versions),
    (Mutant::HintAsNewWrite, Kind::Versions),
    (Mutant::StoredBeforeSync, Kind::Versions),
    (Mutant::IgnoreContext, Kind::Versions),
    (Mutant::AdoptClockEarly, Kind::Versions),
    (Mutant::DotsStartAnew, Kind::Versions),
    (Mutant::ListFarthest, Kind::Versions),
    (Mutant::SkipWriteBack, Kind::Registers),
    (Mutant::TagUnasked, Kind::Registers),
    (Mutant::KeepOlderVersion, Kind::Registers),
    (Mutant::StoredBeforeSync, Kind::Registers),
    (Mutant::AnswerBeforeSync, Kind::Registers),
];

fn fails(mutant: Mutant, kind: Kind, seed: u64, faults: bool) -> Option<String> {
    crate::quiet();
    run_as(kind, seed, faults, Planted::one(mutant)).err()
}

fn found(mutant: Mutant, kind: Kind) -> u64 {
    recorded::seed("quorums", (mutant, kind), 0..SEEDS, |it| {
        fails(mutant, kind, it, true).is_some()
    })
}

#[test]
fn planted_bugs_over_quorums_are_found() {
    FOUND.iter().for_each(|(mutant, kind)| _ = found(*mutant, *kind));
}

#[test]
fn without_faults_no_planted_bug_over_quorums_shows() {
    for (mutant, kind) in FOUND {
        let shown = fails(*mutant, *kind, 0, false);
        assert_eq!(shown, None, "{mutant:?}");
    }
}

/// W=1 writes to whoever is nearest, R=1 reads from whoever is nearest: nothing says that the two meet.
#[test]
fn one_and_one_are_not_linearizable() {
    let create = "KEYSPACE CREATE r CONSISTENCY eventual REPLICATION quorum N=3 R=1 W=1 PARTIAL CONFLICT lww";
    let found = (0..50).find_map(|seed| {
        let history = record(seed, true, create, Planted::NONE);
        linearizable(&Kv, &history, Budget::default()).violation().cloned()
    });
    let smallest = found.expect("reads of one replica go back in time");
    println!("{}", smallest.reason);
    let made = text::write(&History { operations: smallest.operations });
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/one_and_one.jsonl");
    if std::env::var("UPDATE").is_ok() {
        std::fs::write(path, &made).expect("testdata");
    }
    // The one that docs/quorums.md draws stays a counterexample, whatever seeds find.
    let kept = std::fs::read_to_string(path).expect("UPDATE=1 writes it");
    let kept = text::read(&kept).expect("a history");
    assert!(linearizable(&Kv, &kept, Budget::default()).violation().is_some());
}

#[test]
fn both_sides_of_a_cut_go_on_where_that_was_chosen() {
    let create = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 SLOPPY";
    let mut cluster: Cluster<()> = Cluster::new(1, false, create, Planted::NONE);
    let ask = |cluster: &mut Cluster<()>, node, line: &str| {
        cluster.ask(node, line).unwrap_or_else(|| panic!("no answer to {line}"))
    };
    // The side of one owner: whoever else is there stands in.
    let owners = ask(&mut cluster, NodeId(1), "KEYSPACE SHOW cart");
    let owners: Vec<u64> = owners.split("owners $5 ").nth(1).expect("a row")[..5]
        .split(' ')
        .map(|word| word.parse().expect("a node"))
        .collect();
    let other = (1..=NODES).rfind(|node| !owners.contains(node)).expect("two own nothing");
    let (few, with, many) = (NodeId(other), NodeId(owners[2]), NodeId(owners[0]));
    assert_eq!(ask(&mut cluster, few, "SET cart:0 both"), "+OK");
    assert_eq!(ask(&mut cluster, few, "SET a 1"), "+OK");
    cluster.world.apply(&Fault::Isolate([few, with].into_iter().collect()));
    cluster.pass(Duration::from_secs(1));
    assert_eq!(ask(&mut cluster, few, "GET cart:0"), "$4 both");
    assert_eq!(ask(&mut cluster, few, "SET cart:0 few"), "+OK");
    assert_eq!(ask(&mut cluster, few, "GET cart:0"), "$3 few");
    assert_eq!(ask(&mut cluster, many, "SET cart:0 many"), "+OK");
    assert_eq!(ask(&mut cluster, many, "SET a 2"), "+OK");
    let raft = ask(&mut cluster, few, "GET a");
    assert!(raft.starts_with("-CLUSTERDOWN no quorum"), "{raft}");
    cluster.world.apply(&Fault::HealAll);
    cluster.pass(Duration::from_secs(20));
    let all = ask(&mut cluster, few, "ATOLL WITH R=1 GET cart:0");
    assert!(all.starts_with("-SIBLINGS 2"), "each replica has heard of both: {all}");
    let all = ask(&mut cluster, few, "ATOLL CONTEXT cart:0");
    assert!(all.contains("few") && all.contains("many") && !all.contains("both"), "{all}");
    assert_eq!(ask(&mut cluster, few, "GET a"), "$1 2");
}

#[test]
fn a_scan_misses_no_key_though_a_partition_that_has_answered_is_merged_away() {
    assert_eq!(run(103_008, true, Planted::NONE).err(), None);
}
