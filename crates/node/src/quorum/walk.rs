//! SCAN, KEYS, DBSIZE, RANDOMKEY and FLUSHDB: commands that name no key go through all there are, in the order of
//! their hashes. No owner knows all of them at one moment; but each step is what a read of every key in it would
//! find, so a key that is there throughout is met.

use super::answer::Answer;
use super::plan::{Plan, Task, at};
use clock::Dots;
use data::{Db, Spec};
use stdx::{Bytes, Digest, Now};
use wire::resp::{Args, Reply};

/// So many keys are asked for at a time if the command does not say.
const STEP: u64 = 1024;

/// How far such a command is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Walk {
    args: Args,
    /// From which hash on it goes on; none if it is through.
    next: Option<u64>,
    /// RANDOMKEY: where it looks once more, if the first keys that it finds are not all there are.
    leap: Option<u64>,
    /// Kept of those that were found, if the reply is about them.
    found: Vec<Bytes>,
    /// How many were found.
    count: u64,
    /// Whether its keys are being deleted just now.
    deletes: bool,
    /// What those had seen who named them: a replica that has seen less would leave values standing.
    pub(super) seen: Dots,
}

/// What stands for the key that such a command does not name.
pub(super) fn anywhere() -> Vec<Bytes> {
    vec![Bytes::from([0u8; 0].as_slice())]
}

impl Walk {
    /// An error if its cursor is none, or it would delete with words that mean nothing.
    pub(super) fn of(spec: &Spec, args: &Args, now: Now) -> Result<Walk, Reply> {
        let cursor = || core::str::from_utf8(args.get(1)).ok()?.parse::<u64>().ok();
        let first = match spec.name {
            "scan" => cursor().ok_or_else(|| Reply::err("ERR invalid cursor"))?,
            "flushdb" | "flushall" => {
                match data::execute(&mut Db::default(), Default::default(), args) {
                    error @ Reply::Error(_) => return Err(error),
                    _ => 0,
                }
            }
            _ => 0,
        };
        let (args, next, found) = (args.clone(), Some(first), Vec::new());
        let leap = Some(Digest::of(&now.mono.0.to_le_bytes()));
        Ok(Walk { args, next, leap, found, count: 0, deletes: false, seen: Dots::default() })
    }

    /// Whether it deletes what it finds.
    pub(super) fn clears(&self) -> bool {
        self.args.name().eq_ignore_ascii_case(b"flushdb")
            || self.args.name().eq_ignore_ascii_case(b"flushall")
    }

    fn scans(&self) -> bool {
        self.args.is(0, "scan")
    }

    /// How many keys it wants at a time.
    fn step(&self) -> u64 {
        let count = (2..self.args.len()).rfind(|at| self.scans() && self.args.is(*at, "count"));
        let said = count
            .and_then(|at| core::str::from_utf8(self.args.try_get(at + 1)?).ok()?.parse().ok());
        match said {
            Some(count) => count,
            None if self.scans() => 10,
            None => STEP,
        }
    }

    /// Whether something of it was done, if it deletes.
    pub(super) fn has_deleted(&self) -> bool {
        self.count > 0
    }

    /// From which hash on keys are listed next, and how many; none while those that were are deleted.
    pub(super) fn lists(&self) -> Option<(u64, u64)> {
        (!self.deletes).then(|| (self.next.expect("it is not through"), self.step()))
    }

    /// The core has answered all that it was asked. The keys to ask about next; none if it is through.
    pub(super) fn goes_on(&mut self, answers: &mut [Option<Answer>]) -> Option<Vec<Bytes>> {
        if let Some(Some(Answer::Listed(next, keys, seen))) = answers.first_mut() {
            let keys = core::mem::take(keys);
            self.next = *next;
            if self.clears() && !keys.is_empty() {
                (self.deletes, self.seen) = (true, core::mem::take(seen));
                return Some(keys);
            }
            self.count += keys.len() as u64;
            if self.args.is(0, "keys") {
                self.found.extend(keys.into_iter().filter(|key| data::glob(self.args.get(1), key)));
            } else if self.args.is(0, "randomkey") {
                self.draw(keys);
            } else if !self.args.is(0, "dbsize") {
                self.found.extend(keys);
            }
        } else {
            self.count += answers.len() as u64;
            self.deletes = false;
        }
        (self.next.is_some() && !self.scans()).then(anywhere)
    }

    /// RANDOMKEY has a step's keys: it goes on only until it has some, and then leaps.
    fn draw(&mut self, keys: Vec<Bytes>) {
        if !keys.is_empty() {
            self.next = self.next.and(self.leap.take());
            self.found = keys;
        } else if !self.found.is_empty() {
            self.next = None;
        }
    }

    /// What the client hears. SCAN runs as elsewhere, on a table that holds nothing but these keys.
    pub(super) fn reply(&self, now: Now, seed: u64) -> Reply {
        if self.clears() {
            return Reply::ok();
        }
        if self.args.is(0, "dbsize") {
            return Reply::int(self.count);
        }
        let mut found = self.found.iter().cloned().map(Reply::Bulk);
        if self.args.is(0, "keys") {
            return Reply::Array(found.collect());
        }
        if self.args.is(0, "randomkey") {
            return found.nth(seed as usize % self.found.len().max(1)).unwrap_or(Reply::Null);
        }
        let mut table = Db::default();
        for key in &self.found {
            let set = [&b"set"[..], key, b""].into_iter().collect();
            data::execute(&mut table, at(now), &set);
        }
        // All of them, by the same words.
        let words = self.args.iter().skip(2).chain([&b"count"[..], b"1000000000"]);
        let args = [&b"scan"[..], b"0"].into_iter().chain(words).collect();
        match data::read(&table, at(now), &args).expect("nothing expires") {
            Reply::Array(mut parts) if parts.len() == 2 => {
                parts[0] = Reply::bulk(self.next.unwrap_or(0).to_string());
                Reply::Array(parts)
            }
            error => error,
        }
    }
}

/// About which of its keys a command asks next, if it goes through all keys and has come to the end of a step.
pub(super) fn asks_next(plan: &mut Plan, answers: &mut Vec<Option<Answer>>) -> Vec<usize> {
    let Task::Walk(walk) = &mut plan.task else { return Vec::new() };
    let ready = |answer: &Option<Answer>| !matches!(answer, None | Some(Answer::Failed(_)));
    let next = if answers.iter().all(ready) { walk.goes_on(answers) } else { None };
    let Some(keys) = next else { return Vec::new() };
    plan.keys = keys;
    *answers = vec![None; plan.keys.len()];
    (0..plan.keys.len()).collect()
}
