//! Scripts (testdata), bytes (golden), small rules (units), and random worlds in which each planted bug is found.

mod configuration;
#[path = "../../sim/tests/shared/golden.rs"]
mod golden;
mod language;
mod leases;
mod mutants;
mod samples;
#[path = "../../sim/tests/shared/scripts.rs"]
mod scripts;
mod units;
mod world;

#[test]
fn scripts_print_what_they_say() {
    scripts::check("testdata", 30, |text| sim::script::run(&language::Words::default(), text, 1));
}

#[test]
fn a_planted_bug_changes_the_story() {
    use protocol::{Mutant, Planted};
    for (mutant, text) in [
        (Mutant::WitnessForgets, include_str!("../testdata/witness.txt")),
        (Mutant::WitnessServes, include_str!("../testdata/witness.txt")),
        (Mutant::ChangeBeforeStored, include_str!("../testdata/witness_change.txt")),
        (Mutant::WitnessTakesSnapshot, include_str!("../testdata/witness_snapshot.txt")),
        (Mutant::LearnerWaitsInSilence, include_str!("../testdata/quiet_learner.txt")),
        (Mutant::ExcuseForEver, include_str!("../testdata/excuse.txt")),
        (Mutant::SpoilLateElection, include_str!("../testdata/late_election.txt")),
        (Mutant::NeverCede, include_str!("../testdata/crossed_pre_votes.txt")),
        (Mutant::AlwaysCede, include_str!("../testdata/crossed_pre_votes.txt")),
        (Mutant::WitnessNeverCedes, include_str!("../testdata/witness_cedes.txt")),
        (Mutant::WitnessesSplit, include_str!("../testdata/witness_rivals.txt")),
        (Mutant::StandInRests, include_str!("../testdata/witness_restless.txt")),
        (Mutant::GapStartsOver, include_str!("../testdata/snapshot_window.txt")),
        (Mutant::PeerUpUnheard, include_str!("../testdata/absent.txt")),
        (Mutant::RestThroughLostRound, include_str!("../testdata/crowded_reads.txt")),
        (Mutant::ConfirmSilencesQuestion, include_str!("../testdata/crowded_reads.txt")),
    ] {
        let told = sim::script::run(&language::Words(Planted::one(mutant)), text, 1);
        assert_ne!(told, text, "{mutant:?} goes unnoticed");
    }
}

#[test]
#[should_panic(expected = "it would vote for itself")]
fn a_learner_that_counts_votes_is_stopped() {
    let words = language::Words(protocol::Planted::one(protocol::Mutant::LearnerCountsPreVotes));
    sim::script::run(&words, include_str!("../testdata/quiet_learner.txt"), 1);
}

#[test]
fn a_script_that_errs_says_so() {
    let script = "nodes 3\nrequest 1 fly\ndeliver 1->2\n----\n";
    let made = sim::script::run(&language::Words::default(), script, 1);
    assert!(made.contains("error: no such request: fly"), "{made}");
    assert!(made.contains("error: nothing in flight 1->2"), "{made}");
}
