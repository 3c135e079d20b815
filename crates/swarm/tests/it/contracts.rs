//! Every combination of consistency, replication, N, R, W, tolerated faults and partitioning, in a cluster of five:
//! each is accepted or refused with a code and the nearest one that is not, and what is accepted is kept under faults.
//!
//! `testdata/matrix.txt` counts them; `UPDATE=1 cargo test -p swarm matrix` writes it anew when more is served.

use crate::quorums;
use node::contract::{Code, Contract, Replication, built, parse};
use sim::Fault;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use stdx::Planted;
use swarm::{Options, Plan, Workload, run_plan};

const NODES: u16 = 5;
const CONSISTENCIES: [&str; 5] =
    ["linearizable", "sequential", "bounded STALENESS 5s", "causal", "eventual"];
const FAULTS: [&str; 2] = ["crash", "byzantine f=1"];
/// The keys of the swarm's clients fall into all of them.
const PLACES: [&str; 5] = [
    "PARTITIONS 1",
    "PARTITIONS 2 PARTITION BY modulo",
    "PARTITIONS 3 PARTITION BY ring",
    "PARTITIONS 4 PARTITION BY range AT k2,k3,k4",
    "PARTITIONS 5 PARTITION BY directory AT k1=0,k3=4",
];

/// How REPLICATION begins, and all that may follow.
fn replications() -> Vec<(&'static str, Vec<String>)> {
    let sizes = || (1..=NODES).map(|n| format!("N={n}"));
    let each = |n| (1..=n).flat_map(move |r| (1..=n).map(move |w| format!("N={n} R={r} W={w}")));
    let quorums = || (1..=NODES).flat_map(each);
    let counted = ["raft", "paxos", "pbft", "multileader"];
    let leaders = ["leader async", "leader semisync 1", "leader sync"];
    let overlapping = ["abd", "quorum STRICT", "quorum SLOPPY", "quorum PARTIAL"];
    let counted = counted.into_iter().chain(leaders).map(|kind| (kind, sizes().collect()));
    counted.chain(overlapping.map(|kind| (kind, quorums().collect()))).collect()
}

/// Accepted, not built, invalid.
type Verdicts = [u32; 3];

fn verdict(words: &str) -> Result<Contract, (Code, Option<String>)> {
    let contract = parse(&[words], NODES);
    let served = contract.and_then(|contract| built(&contract, NODES).map(|()| contract));
    served.map_err(|error| (error.code, error.nearest))
}

/// Counts a combination, if what is said of it is right.
fn settle(words: &str, accepted: &mut Vec<Contract>, verdicts: &mut Verdicts) {
    let (code, nearest) = match verdict(words) {
        Ok(contract) => {
            accepted.push(contract);
            verdicts[0] += 1;
            return;
        }
        Err(refusal) => refusal,
    };
    let nearest = nearest.unwrap_or_else(|| panic!("`{words}`: refused, and nothing is near"));
    let then = verdict(&nearest);
    match code {
        Code::NotBuilt => {
            verdicts[1] += 1;
            assert!(then.is_ok(), "`{words}`: `{nearest}` is not served either: {then:?}");
        }
        Code::Invalid => {
            verdicts[2] += 1;
            let valid = then.is_ok() || then.as_ref().is_err_and(|it| it.0 == Code::NotBuilt);
            assert!(valid, "`{words}`: `{nearest}` is not valid either: {then:?}");
        }
        Code::Syntax => panic!("`{words}` is a sentence"),
    }
}

/// All that is accepted, and the table of all there is.
fn matrix() -> (Vec<Contract>, String) {
    let (mut accepted, mut sum) = (Vec::new(), Verdicts::default());
    let mut text = String::from(
        "# Contracts in a cluster of five nodes: accepted, not built, invalid; of every N, R and W,\n\
         # with one partition and with several, by modulo, ring, range and directory.\n\
         # `UPDATE=1 cargo test -p swarm matrix` writes this.\n",
    );
    for faults in FAULTS {
        let _ = write!(text, "\n{:18}", format!("FAULTS {faults}"));
        for consistency in CONSISTENCIES {
            let _ = write!(text, "{:>16}", consistency.split(' ').next().unwrap_or_default());
        }
        for (kind, sizes) in replications() {
            let _ = write!(text, "\n{kind:18}");
            for consistency in CONSISTENCIES {
                let mut verdicts = Verdicts::default();
                for (size, places) in sizes.iter().flat_map(|size| PLACES.map(|it| (size, it))) {
                    let replication = format!("REPLICATION {kind} {size} FAULTS {faults}");
                    let words = format!("CONSISTENCY {consistency} {replication} {places}");
                    settle(&words, &mut accepted, &mut verdicts);
                }
                let [ok, later, never] = verdicts;
                let _ = write!(text, "{:>16}", format!("{ok} {later} {never}"));
                sum.iter_mut().zip(verdicts).for_each(|(sum, count)| *sum += count);
            }
        }
        text.push('\n');
    }
    let [ok, later, never] = sum;
    let _ = writeln!(text, "\n{ok} accepted, {later} not built, {never} invalid");
    (accepted, text)
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a person says that it may change")]
fn the_matrix_is_settled() {
    let (_, text) = matrix();
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/matrix.txt");
    if std::env::var("UPDATE").is_ok() {
        std::fs::write(file, &text).expect("a writable tree");
    }
    let pinned = std::fs::read_to_string(file).unwrap_or_default();
    assert_eq!(text, pinned, "UPDATE=1 pins the new one");
}

/// A run of a cluster of five whose `default` promises this, with whatever else the seed draws; adds what fails.
fn linearizable(contract: &Contract, seeds: Range<u64>, failed: &mut Vec<String>) {
    crate::quiet();
    let options = Options { moves: Some(false), partitions: Some(false), ..Options::default() };
    let fits = |plan: &Plan| {
        let stays = |fault: &Fault| !matches!(fault, Fault::CrashStop(_) | Fault::FailStop(_));
        // Of fewer than three replicas none may be gone for good.
        let bears = contract.replication.replicas() > 2;
        let alone = contract.partitions > 1 && plan.setup.workload == Workload::Transactions;
        let survives = bears || plan.faults.iter().all(|(_, fault)| stays(fault));
        plan.setup.world.nodes == u64::from(NODES) && survives && !alone
    };
    let plans = (seeds.start * 1_000..).map(|seed| Plan::of(seed, &options)).filter(fits);
    for mut plan in plans.take((seeds.end - seeds.start) as usize) {
        let drawn = plan.setup.node.default_contract.take().unwrap_or_default();
        let (table, reads) = (drawn.table, drawn.reads);
        plan.setup.node.default_contract = Some(Contract { table, reads, ..contract.clone() });
        let report = run_plan(&plan, 0);
        if !report.verdict.is_ok() {
            failed.push(format!("`{contract}`, seed {}: {}", plan.seed, report.verdict));
        }
    }
}

/// Of the contracts that differ in their partitioning alone one, each of [`PLACES`] in turn.
fn is_sampled(nth: usize) -> bool {
    nth % PLACES.len() == nth / PLACES.len() % PLACES.len()
}

/// Runs so many seeds of each accepted contract that is `chosen` by its number, all others for each.
fn keep(seeds: u64, over_quorums: bool, chosen: fn(usize) -> bool) {
    let (accepted, _) = matrix();
    let (mut kept, mut failed) = (BTreeMap::new(), Vec::new());
    for (nth, contract) in accepted.iter().enumerate().filter(|(nth, _)| chosen(*nth)) {
        let first = nth as u64 * seeds;
        let range = first..first + seeds;
        match contract.replication {
            Replication::Raft { .. } if !over_quorums => linearizable(contract, range, &mut failed),
            Replication::Quorum { .. } if over_quorums => {
                failed.extend(range.filter_map(|seed| quorums::kept(contract, seed).err()));
            }
            Replication::Abd { .. } if over_quorums => range.for_each(|seed| {
                let create = format!("KEYSPACE CREATE r {contract}");
                let kept = swarm::quorums::registers(seed, true, &create, Planted::NONE);
                failed.extend(kept.err().map(|why| format!("`{contract}`, seed {seed}: {why}")));
            }),
            Replication::Raft { .. } | Replication::Quorum { .. } | Replication::Abd { .. } => {
                continue;
            }
            _ => panic!("`{contract}` is served, and nobody checks what it promises"),
        }
        let kind = contract.replication.to_string();
        let kind = kind.split(' ').next().unwrap_or_default().to_string();
        let consistency = format!("{:?}", contract.consistency).to_lowercase();
        let (contracts, runs) = kept.entry((consistency, kind)).or_insert((0, 0));
        (*contracts, *runs) = (*contracts + 1, *runs + seeds);
        let (done, all, failed) = (nth + 1, accepted.len(), failed.len());
        println!("{done} of {all} contracts, {failed} runs failed: `{contract}`");
    }
    for ((consistency, kind), (contracts, runs)) in kept {
        println!("CONTRACTS | {consistency} | {kind} | {contracts} | {runs} |");
    }
    failed.iter().for_each(|what| println!("FAILED {what}"));
    assert!(failed.is_empty(), "{} runs failed", failed.len());
}

#[test]
fn every_accepted_contract_over_raft_is_kept() {
    keep(1, false, |_| true);
}

#[test]
fn every_accepted_replication_over_quorums_is_kept() {
    keep(1, true, is_sampled);
}

#[test]
#[ignore = "minutes: cargo xtask campaign --contracts"]
fn twenty_seeds_of_every_accepted_contract_over_raft() {
    keep(20, false, |_| true);
}

#[test]
#[ignore = "minutes: cargo xtask campaign --contracts"]
fn twenty_seeds_of_every_accepted_contract_over_quorums() {
    keep(20, true, |_| true);
}
