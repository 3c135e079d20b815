//! Scripts (testdata), bytes (golden), small rules (units), and random worlds in which each planted bug is found.

mod golden;
mod language;
mod mutants;
#[path = "../../sim/tests/shared/scripts.rs"]
mod scripts;
mod units;
mod world;

#[test]
fn scripts_print_what_they_say() {
    scripts::check("testdata", 8, |text| sim::script::run(&language::Words::default(), text, 1));
}
