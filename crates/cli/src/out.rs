//! Text for people. A reader that went away (`atoll keyspace list | head`) is no failure.

use std::fmt;
use std::io::Write;

/// One line on stdout.
pub(crate) fn line(text: fmt::Arguments<'_>) {
    let _ = writeln!(std::io::stdout().lock(), "{text}");
}

/// What a person wants to know and a script that reads the answer does not, on stderr.
pub(crate) fn note(text: fmt::Arguments<'_>) {
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}

/// Why the command failed, on stderr.
pub(crate) fn error(text: &str) {
    let _ = server::stderr::Stderr.write_all(format!("atoll: {text}\n").as_bytes());
}
