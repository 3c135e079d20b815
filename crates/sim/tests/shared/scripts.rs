//! Scripts in `testdata`, compared with what the core makes of them; `UPDATE=1` writes the output anew, to be read as a
//! diff. The protocols' tests take this file in by `#[path]`: `sim` itself reads no files.
#![expect(clippy::disallowed_methods, reason = "UPDATE=1 is the one switch of these tests")]

use std::path::Path;
use std::string::String;
use std::vec::Vec;
use std::{env, fs, println};

/// Runs every script in this folder of the crate; there are at least so many.
#[expect(clippy::print_stdout, reason = "the output that differs is the message")]
pub(super) fn check(folder: &str, least: usize, run: impl Fn(&str) -> String) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let mut scripts: Vec<_> = fs::read_dir(folder)
        .expect("testdata")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|ext| ext == "txt"))
        .collect();
    scripts.sort();
    assert!(scripts.len() >= least, "scripts are missing: {scripts:?}");
    let mut differ = Vec::new();
    for path in scripts {
        let text = fs::read_to_string(&path).expect("a script");
        let made = run(&text);
        if made == text {
            continue;
        }
        if env::var("UPDATE").is_ok() {
            fs::write(&path, &made).expect("a script");
        } else {
            println!("--- {} prints\n{made}", path.display());
            differ.push(path);
        }
    }
    assert!(differ.is_empty(), "UPDATE=1 and read the diff: {differ:?}");
}
