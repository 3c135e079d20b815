//! Text for people. A reader that went away (`atoll keyspace list | head`) is no failure.

use std::fmt;
use std::io::{Error, ErrorKind, Write};
use std::sync::OnceLock;

static LOST: OnceLock<Error> = OnceLock::new();

/// One line on stdout.
pub(crate) fn line(text: fmt::Arguments<'_>) {
    if let Err(error) = writeln!(std::io::stdout().lock(), "{text}")
        && error.kind() != ErrorKind::BrokenPipe
    {
        LOST.get_or_init(|| error);
    }
}

/// Why a line did not reach its reader, if one did not. The command goes on: a listing is less than what it lists.
pub(crate) fn lost() -> Option<&'static Error> {
    LOST.get()
}

/// What a person wants to know and a script that reads the answer does not, on stderr.
pub(crate) fn note(text: fmt::Arguments<'_>) {
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}

/// Why the command failed, on stderr.
pub(crate) fn error(text: &str) {
    let _ = server::stderr::Stderr.write_all(format!("atoll: {text}\n").as_bytes());
}
