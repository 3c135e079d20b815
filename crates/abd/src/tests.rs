//! Scripts (testdata), bytes (golden), and random worlds whose histories are judged, with planted bugs.

mod explore;
mod far;
#[path = "../../sim/tests/shared/golden.rs"]
mod golden;
mod language;
mod moves;
mod mutants;
mod samples;
#[path = "../../sim/tests/shared/scripts.rs"]
mod scripts;
mod world;

#[test]
fn scripts_print_what_they_say() {
    scripts::check("testdata", 6, |text| sim::script::run(&language::Words, text, 1));
}
