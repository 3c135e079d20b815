//! Scripts (testdata), bytes (golden), small rules (units), and random worlds in which each planted bug is found.

mod away;
mod cancels;
mod explosion;
mod far;
#[path = "../../sim/tests/shared/golden.rs"]
mod golden;
mod gone;
mod hinted;
mod hot_hints;
mod joint;
mod language;
mod limits;
mod moving;
mod mutants;
mod pieces;
mod samples;
#[path = "../../sim/tests/shared/scripts.rs"]
mod scripts;
mod truth;
mod units;
mod world;

#[test]
fn scripts_print_what_they_say() {
    scripts::check("testdata", 8, |text| sim::script::run(&language::Words, text, 1));
}
