//! MONITOR: every command that comes through this node, as it comes. What scripts call is not seen here: they run where
//! their keys are.

use super::Conn;
use crate::api::ConnId;
use crate::state::Node;
use core::fmt::Write;
use data::Spec;
use stdx::Now;
use wire::resp::{Args, Reply};

/// An argument as Redis quotes it.
fn quote(arg: &[u8], line: &mut String) {
    line.push_str(" \"");
    for byte in arg {
        match byte {
            b'"' | b'\\' => line.extend(['\\', char::from(*byte)]),
            b'\n' => line.push_str("\\n"),
            b'\r' => line.push_str("\\r"),
            b'\t' => line.push_str("\\t"),
            7 => line.push_str("\\a"),
            8 => line.push_str("\\b"),
            b' '..=b'~' => line.push(char::from(*byte)),
            _ => _ = write!(line, "\\x{byte:02x}"),
        }
    }
    line.push('"');
}

impl Conn {
    /// The selected database, as Redis numbers it where it has a number.
    pub(super) fn database(&self) -> &str {
        match self.keyspace.strip_prefix("db") {
            _ if self.keyspace == "default" => "0",
            Some(number) if number.bytes().all(|byte| byte.is_ascii_digit()) => number,
            _ => &self.keyspace,
        }
    }
}

impl Node {
    /// Tells who watches of a command that is about to run, or to be queued.
    pub(super) fn tell_monitors(&mut self, now: Now, id: ConnId, spec: &Spec, args: &Args) {
        if self.gateway.monitors.is_empty() {
            return;
        }
        let conn = self.conn(id);
        if conn.front() <= conn.shown {
            return; // It is taken anew.
        }
        conn.shown = conn.front();
        let sub = data::subcommand(spec, args.try_get(1).unwrap_or_default());
        if sub.map_or(spec.has("admin"), |sub| sub.flags.contains("admin")) {
            return;
        }
        let (conn, micros) = (&self.gateway.conns[&id], now.wall.0);
        let (seconds, rest) = (micros / 1_000_000, micros % 1_000_000);
        let mut line = format!("{seconds}.{rest:06} [{} {}]", conn.database(), conn.address);
        quote(args.name(), &mut line);
        let open = if spec.name == "hello" { 1 } else { super::slow::open_words(args) };
        for (at, arg) in args.iter().enumerate().skip(1) {
            quote(if at < open { arg } else { b"(redacted)" }, &mut line);
        }
        let line = Reply::simple(line);
        let monitors = core::mem::take(&mut self.gateway.monitors);
        // Who stops to watch hears of that from its reply.
        for id in monitors.iter().filter(|other| **other != id || spec.name != "reset") {
            self.gateway.notify(*id, |conn| line.encode(conn.version, &mut conn.out));
        }
        self.gateway.monitors = monitors;
    }
}
