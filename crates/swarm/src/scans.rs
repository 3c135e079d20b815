//! Redis' guarantee of SCAN: what is there from the first step to the last is met. Checked where keys, once written,
//! stay: under INCRBY and APPEND.

use crate::model::{Command, Part};
use check::Key;
use std::collections::BTreeSet;
use stdx::Bytes;
use wire::resp::{Args, Reply};

/// The one scan under way, and what it must meet.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    /// Keys that are there for good.
    pub(crate) there: BTreeSet<Key>,
    /// Those of them that were when this scan began, and were not met yet.
    wanted: BTreeSet<Key>,
    /// Where it goes on; 0 before it begins.
    cursor: Bytes,
}

impl Scan {
    /// A write was acknowledged.
    pub(crate) fn written(&mut self, parts: &[Part]) {
        let stays = |part: &&Part| matches!(part.command, Command::Incr(_) | Command::Append(_));
        self.there.extend(parts.iter().filter(stays).map(|part| part.key.clone()));
    }

    /// `SCAN 0` is how a plan has it; a scan goes on where it is.
    pub(crate) fn said(&mut self, commands: &[Args]) -> Option<Vec<Args>> {
        let command = commands.first().filter(|command| command.is(0, "SCAN"))?;
        if self.cursor.is_empty() || *self.cursor == *b"0" {
            self.wanted = self.there.clone();
            self.cursor = Bytes::from(&b"0"[..]);
        }
        let words = [command.name(), &self.cursor];
        Some(vec![words.into_iter().chain(command.iter().skip(2)).collect()])
    }

    /// What a step has met. After an error it is asked again.
    pub(crate) fn step(&mut self, reply: &Reply) -> Result<bool, String> {
        let Reply::Array(step) = reply else { return Ok(false) };
        let [Reply::Bulk(next), Reply::Array(found)] = &step[..] else {
            return Err(format!("no step of SCAN: {reply:?}"));
        };
        for key in found {
            if let Reply::Bulk(key) = key {
                self.wanted.remove(&key[..]);
            }
        }
        self.cursor = next.clone();
        if **next != *b"0" {
            return Ok(false);
        }
        match self.wanted.first() {
            None => Ok(true),
            Some(key) => Err(format!("a scan did not meet {key:?}, which was there throughout")),
        }
    }
}
