//! The verdict on what the clients saw.

use crate::describe;
use crate::model::{Answer, Command, Part, Strings, elements};
use crate::report::Verdict;
use crate::setup::Workload;
use check::Key;
use check::{Budget, History, Outcome, linearizable};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use stdx::{Bytes, Duration, NodeId};

/// A verdict, and the operations it is about.
#[derive(Debug)]
pub(crate) struct Finding {
    pub(crate) verdict: Verdict,
    /// By their numbers in the history.
    pub(crate) guilty: Vec<usize>,
}

impl From<Verdict> for Finding {
    fn from(verdict: Verdict) -> Finding {
        Finding { verdict, guilty: Vec::new() }
    }
}

pub(crate) type Operations = History<Vec<Part>, Vec<Answer>>;
type Operation = check::Operation<Vec<Part>, Vec<Answer>>;

/// What clients did and saw, and which of their writes expire.
#[derive(Debug, Default)]
pub(crate) struct Seen {
    pub(crate) history: History<Vec<Part>, Vec<Answer>>,
    /// The number of a write in the history, and its expiry in milliseconds; or of a wait, and its timeout.
    pub(crate) expiries: Vec<(usize, u64)>,
    /// The node that each operation was sent to.
    pub(crate) through: Vec<NodeId>,
    /// Those that were answered `UNKNOWN`, and when.
    pub(crate) given_up: BTreeMap<usize, u64>,
}

impl Seen {
    /// Whether an order of all operations exists that the specification allows. Clocks differ by up to `error`.
    /// A search gives up after so many `steps`.
    pub(crate) fn judge(&self, workload: Workload, error: Duration, steps: u64) -> Finding {
        let without_search = match workload {
            Workload::Append => Some(self.appends()),
            Workload::Counters => self.additions(steps),
            Workload::Queues => Some(self.queues(error)),
            _ => self.overlooked().map(Err),
        };
        match without_search {
            Some(Ok(())) => return Verdict::Ok.into(),
            Some(Err((why, guilty))) => {
                let verdict = Verdict::Unsafe(format!("not linearizable: {why}"));
                return Finding { verdict, guilty };
            }
            None => {}
        }
        let mut history = self.with_expiries(error);
        if workload == Workload::Collections {
            crate::elements::place_pushes(history.to_mut());
        }
        let budget = || Budget { steps, memory: 3_000_000, ..Budget::default() };
        if self.ordered_without_unseen(history.as_ref(), budget) {
            return Verdict::Ok.into();
        }
        match linearizable(&Strings, history.as_ref(), budget()) {
            check::Verdict::Ok => Verdict::Ok.into(),
            check::Verdict::Unknown { judged, of, .. } => {
                Verdict::Undecided(format!("{judged} of {of} operations judged within the budget"))
                    .into()
            }
            check::Verdict::Violation(violation) => {
                let stuck = describe::operation(&violation.operations[violation.stuck]);
                let mut text = format!("not linearizable: no order of these allows {stuck}");
                let mut guilty = Vec::new();
                for (i, op) in violation.operations.iter().enumerate() {
                    let mark = if i == violation.stuck { '>' } else { ' ' };
                    text.push_str(&format!("\n{mark} {}", describe::operation(op)));
                    let same = |other: &Operation| {
                        (other.process, other.invoked, &other.op)
                            == (op.process, op.invoked, &op.op)
                    };
                    guilty.extend(self.history.operations.iter().position(same));
                }
                Finding { verdict: Verdict::Unsafe(text), guilty }
            }
        }
    }

    /// A transaction that was executed although its key was changed wholly between the watched GET and EXEC. The
    /// model compares values, and so misses a key that came and went.
    fn overlooked(&self) -> Option<(String, Vec<usize>)> {
        let all = &self.history.operations;
        all.iter().enumerate().find_map(|(number, exec)| {
            let ([Part { key, command: Command::Guard(_) }, ..], Outcome::Ok(_)) =
                (&exec.op[..], &exec.outcome)
            else {
                return None;
            };
            let get = [Part { key: key.clone(), command: Command::Get }];
            let read =
                all[..number].iter().rposition(|op| op.process == exec.process && op.op == get)?;
            let since = all[read].returned?;
            let between = |op: &Operation| {
                since < op.invoked && op.returned.is_some_and(|at| at < exec.invoked)
            };
            let write = (read..number).find(|at| between(&all[*at]) && changed(&all[*at], key))?;
            let text = format!("the WATCH of operation {number} has missed operation {write}");
            Some((text, vec![read, write, number]))
        })
    }

    /// The operations on the keys of these.
    pub(crate) fn related(&self, guilty: &[usize]) -> Vec<usize> {
        let all = &self.history.operations;
        let keys: BTreeSet<&Key> =
            guilty.iter().flat_map(|number| &all[*number].op).map(|part| &part.key).collect();
        let touches = |number: &usize| all[*number].op.iter().any(|part| keys.contains(&part.key));
        (0..all.len()).filter(touches).collect()
    }

    /// What clients did, and what time did.
    fn with_expiries(&self, error: Duration) -> Cow<'_, Operations> {
        if self.expiries.is_empty() {
            return Cow::Borrowed(&self.history);
        }
        let replaced = self.replaced();
        let mut history = self.history.clone();
        for (number, millis) in &self.expiries {
            self.expire(*number, Duration::from_millis(*millis), error, &replaced, &mut history);
        }
        Cow::Owned(history)
    }

    /// Whether an order is found without the writes that nobody saw and nobody was told of. That search is short, and
    /// what it finds is an order of all, since what is unknown need not have happened. An answer may show all the same
    /// that one did (`DEL` counted a key): then the last of them on its keys is put back.
    fn ordered_without_unseen(&self, history: &Operations, budget: impl Fn() -> Budget) -> bool {
        const TRIES: usize = 4;
        let mut unseen = self.unseen(history);
        for _ in 0..TRIES {
            let rest = history.operations.iter().enumerate().filter(|(i, _)| !unseen.contains(i));
            let rest = History { operations: rest.map(|(_, op)| op.clone()).collect() };
            let violation = match linearizable(&Strings, &rest, budget()) {
                check::Verdict::Ok => return true,
                check::Verdict::Unknown { .. } => return false,
                check::Verdict::Violation(violation) => violation,
            };
            let stuck = &violation.operations[violation.stuck];
            let touches = |i: &&usize| {
                let op = &history.operations[**i];
                let same = |part: &Part| stuck.op.iter().any(|other| other.key == part.key);
                stuck.returned.is_none_or(|end| op.invoked < end) && op.op.iter().any(same)
            };
            let last =
                unseen.iter().filter(touches).max_by_key(|i| history.operations[**i].invoked);
            let Some(last) = last.copied() else { return false };
            unseen.remove(&last);
        }
        false
    }

    /// The operations without an answer that have left no trace, by their numbers in `history`.
    fn unseen(&self, history: &Operations) -> BTreeSet<usize> {
        let mut seen: BTreeSet<&[u8]> = BTreeSet::new();
        for op in &self.history.operations {
            let Outcome::Ok(answers) = &op.outcome else { continue };
            // An acknowledged value that nobody saw may have expired: that is not left out.
            for part in op.op.iter().filter(|_| !self.expiries.is_empty()) {
                if let Command::Set(value) | Command::SetNx(value) | Command::GetSet(value) =
                    &part.command
                {
                    seen.insert(value);
                }
            }
            for answer in answers {
                if let Answer::Value(Some(value)) = answer {
                    seen.insert(value);
                    seen.extend(elements(value));
                }
            }
        }
        let unseen = |part: &Part| match &part.command {
            Command::Set(value) | Command::SetNx(value) | Command::GetSet(value) => {
                !seen.contains(&value[..])
            }
            Command::Get | Command::Exists | Command::Elements | Command::Guard(_) => true,
            Command::Expire(value) | Command::Push(value) => !seen.contains(&value[..]),
            Command::GetDel | Command::Del | Command::Drop | Command::Shift => false,
            Command::Incr(_) | Command::Append(_) => false,
            Command::Put(_) | Command::PutNew(_) | Command::PushBehind(..) => false,
        };
        let all = history.operations.iter().enumerate();
        all.filter(|(_, op)| op.outcome == Outcome::Unknown && op.op.iter().all(unseen))
            .map(|(i, _)| i)
            .collect()
    }

    /// By key, the certain writes that leave nothing of what was there before: when each was invoked, and when
    /// the first to return of it and those after it did.
    fn replaced(&self) -> BTreeMap<&Key, Vec<(u64, u64)>> {
        let mut all: BTreeMap<&Key, Vec<(u64, u64)>> = BTreeMap::new();
        for op in &self.history.operations {
            let (Outcome::Ok(_), Some(returned)) = (&op.outcome, op.returned) else { continue };
            for Part { key, command } in &op.op {
                if matches!(command, Command::Set(_) | Command::GetSet(_) | Command::GetDel) {
                    all.entry(key).or_default().push((op.invoked, returned));
                }
            }
        }
        for times in all.values_mut() {
            times.sort_unstable();
            let mut first = u64::MAX;
            for (_, returned) in times.iter_mut().rev() {
                first = first.min(*returned);
                *returned = first;
            }
        }
        all
    }

    /// Adds the moment at which a written value goes away by itself: once, no earlier than its time after the
    /// write began and no later than its time after the write ended, as far as clocks agree.
    fn expire(
        &self,
        number: usize,
        after: Duration,
        error: Duration,
        replaced: &BTreeMap<&Key, Vec<(u64, u64)>>,
        history: &mut Operations,
    ) {
        let op = &self.history.operations[number];
        let [Part { key, command }] = op.op.as_slice() else { return };
        let (Command::Set(value) | Command::SetNx(value) | Command::GetSet(value)) = command else {
            return;
        };
        let not_set = Outcome::Ok(vec![Answer::Value(None)]);
        let refused = matches!(command, Command::SetNx(_)) && op.outcome == not_set;
        if refused || op.outcome == Outcome::Failed {
            return;
        }
        let nanos = |span: Duration| u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
        let value: Bytes = value.clone();
        let parts = vec![Part { key: key.clone(), command: Command::Expire(value) }];
        let least = (op.invoked + nanos(after)).saturating_sub(nanos(error)).max(op.invoked);
        let written = op.returned.filter(|_| matches!(op.outcome, Outcome::Ok(_)));
        let is_replaced_by = |time: u64| {
            written.zip(replaced.get(key)).is_some_and(|(written, times)| {
                let after = times.partition_point(|(invoked, _)| *invoked <= written);
                times.get(after).is_some_and(|(_, returned)| *returned < time)
            })
        };
        // Values are unique: the expiry of one that is replaced does nothing. If it needed a place all the same,
        // the search would try each subset of such expiries.
        if is_replaced_by(least) {
            return;
        }
        let due = written.map(|written| (written, written + nanos(after) + nanos(error)));
        let due = due.filter(|(_, most)| !is_replaced_by(*most));
        // While the write is under way it may happen, but does not count: placed before the write it would do nothing.
        if due.is_none_or(|(written, _)| least <= written) {
            history.invoked(u64::MAX, parts.clone(), least);
        }
        if let Some((written, most)) = due {
            let gone = history.invoked(u64::MAX, parts, least.max(written + 1));
            history.returned(gone, most, Outcome::Ok(vec![Answer::Done]));
        }
    }
}

/// Whether its answer says that an operation has set or removed a key.
fn changed(op: &Operation, key: &Key) -> bool {
    let Outcome::Ok(answers) = &op.outcome else { return false };
    op.op.iter().zip(answers).filter(|(part, _)| part.key == *key).any(|(part, answer)| match part
        .command
    {
        Command::Set(_) | Command::GetSet(_) => true,
        Command::SetNx(_) | Command::GetDel => *answer != Answer::Value(None),
        Command::Del => *answer != Answer::Int(0),
        _ => false,
    })
}

#[cfg(test)]
mod tests;
