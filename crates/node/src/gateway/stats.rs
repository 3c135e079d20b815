//! INFO's `commandstats`, `errorstats` and `latencystats`, and LATENCY HISTOGRAM: what clients asked for at this node,
//! how long they waited for it, and which errors they heard. Calls of scripts are not counted: they run where their
//! keys are.

use super::{Busy, What};
use crate::api::ConnId;
use crate::state::Node;
use alloc::collections::BTreeMap;
use core::fmt::Write;
use data::Spec;
use stdx::Duration;
use wire::resp::{Args, Reply};

/// So many kinds of errors are told apart.
const KINDS: usize = 128;
/// By so many bytes.
const LONGEST_KIND: usize = 64;

/// What has happened since the process started, or CONFIG RESETSTAT.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stats {
    commands: BTreeMap<String, Calls>,
    errors: BTreeMap<String, u64>,
    /// All of them together.
    pub(super) refusals: u64,
}

#[derive(Clone, Debug, Default)]
struct Calls {
    done: u64,
    /// From when each was taken to its answer.
    micros: u64,
    spread: Spread,
    rejected: u64,
    failed: u64,
}

impl Calls {
    /// So many were done, each in this time.
    fn add(&mut self, took: Duration, count: u64) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.done += count;
        self.micros += micros * count;
        self.spread.add(micros, count);
    }
}

/// How many calls took how many microseconds: to an eighth, so that some hundred numbers are enough for any.
#[derive(Clone, Debug, Default)]
struct Spread(BTreeMap<u64, u64>);

impl Spread {
    fn add(&mut self, micros: u64, calls: u64) {
        let rest = micros.max(1).ilog2().saturating_sub(3);
        *self.0.entry(micros | ((1 << rest) - 1)).or_default() += calls;
    }

    /// How many microseconds so many percent of all calls took at most.
    fn percentile(&self, percent: f64) -> u64 {
        let all = self.0.values().sum::<u64>() as f64;
        let mut count = 0;
        let reached = |(_, more): &(&u64, &u64)| {
            count += **more;
            count as f64 * 100.0 >= percent * all
        };
        self.0.iter().find(reached).map_or(0, |(micros, _)| *micros)
    }

    /// How many calls took at most each power of two, where there are more than for the one before.
    fn doubling(&self) -> Vec<(Reply, Reply)> {
        let mut rows: BTreeMap<u64, u64> = BTreeMap::new();
        let mut count = 0;
        for (micros, more) in &self.0 {
            count += more;
            rows.insert(micros.checked_next_power_of_two().unwrap_or(u64::MAX), count);
        }
        rows.into_iter().map(|(micros, count)| (Reply::int(micros), Reply::int(count))).collect()
    }
}

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// After so long.
    Done(Duration),
    /// Before it began.
    Rejected,
}

impl Stats {
    /// A command has ended, `name` being empty if there is none such; with which error, if any.
    pub(super) fn count(&mut self, name: &str, end: End, error: Option<&str>) {
        if let Some(text) = error {
            self.refusals += 1;
            // A script may begin its error with any word.
            let code = text[..text.floor_char_boundary(LONGEST_KIND)]
                .split(' ')
                .next()
                .unwrap_or_default();
            if let Some(count) = self.errors.get_mut(code) {
                *count += 1;
            } else if self.errors.len() < KINDS {
                self.errors.insert(code.into(), 1);
            }
        }
        if name.is_empty() {
            return;
        }
        let calls = self.calls(name);
        match end {
            End::Rejected => calls.rejected += 1,
            End::Done(took) => {
                calls.add(took, 1);
                calls.failed += u64::from(error.is_some());
            }
        }
    }

    fn calls(&mut self, name: &str) -> &mut Calls {
        if !self.commands.contains_key(name) {
            self.commands.insert(name.into(), Calls::default());
        }
        self.commands.get_mut(name).expect("just made")
    }

    /// A command as a group or EXEC has answered it.
    pub(super) fn answered(
        &mut self,
        spec: &Spec,
        args: &Args,
        took: Duration,
        reply: Option<&Reply>,
    ) {
        let error = match reply {
            Some(Reply::Error(text)) => Some(&**text),
            _ => None,
        };
        if spec.subs.is_empty() {
            self.count(spec.name, End::Done(took), error);
        } else {
            self.count(&data::full_name(spec, args), End::Done(took), error);
        }
    }

    /// Batches were answered.
    pub(super) fn completed(&mut self, busy: &Busy, took: Duration) {
        let replies: &[Reply] = busy.parts.first().map_or(&[], |part| &part.replies);
        // Most pipelines ask the same again and again, and hear no error.
        if let What::Batch(Some(spec)) = busy.what
            && spec.subs.is_empty()
            && !replies.iter().any(Reply::is_error)
        {
            return self.calls(spec.name).add(took, replies.len() as u64);
        }
        for (args, reply) in busy.ended() {
            if let Some(spec) = data::lookup(args.name()) {
                self.answered(spec, args, took, reply);
            }
        }
    }

    /// The rows of `commandstats`.
    pub(super) fn command_rows(&self, text: &mut String) {
        for (name, calls) in &self.commands {
            let Calls { done, micros, rejected, failed, .. } = calls;
            let each = if *done == 0 { 0.0 } else { *micros as f64 / *done as f64 };
            let _ = write!(
                text,
                "cmdstat_{name}:calls={done},usec={micros},usec_per_call={each:.2},rejected_calls={rejected},\
                 failed_calls={failed}\r\n"
            );
        }
    }

    /// The rows of `latencystats`: of each command that was done, these percentiles.
    pub(super) fn latency_rows(&self, percentiles: &[f64], text: &mut String) {
        let shown = |(_, calls): &(&String, &Calls)| calls.done > 0 && !percentiles.is_empty();
        for (name, calls) in self.commands.iter().filter(shown) {
            let one =
                |percent: &f64| format!("p{percent}={}.000", calls.spread.percentile(*percent));
            let all = percentiles.iter().map(one).collect::<Vec<_>>().join(",");
            let _ = write!(text, "latency_percentiles_usec_{name}:{all}\r\n");
        }
    }

    /// LATENCY HISTOGRAM [command...]: a command stands for its subcommands as well.
    pub(super) fn histogram(&self, args: &Args) -> Reply {
        let asked = |name: &str| {
            let whole = name.split('|').next().unwrap_or_default();
            args.len() == 2 || (2..args.len()).any(|at| args.is(at, name) || args.is(at, whole))
        };
        let done = self.commands.iter().filter(|(name, calls)| calls.done > 0 && asked(name));
        let row = |(name, calls): (&String, &Calls)| {
            let spread = Reply::Map(calls.spread.doubling());
            let rows = [("calls", Reply::int(calls.done)), ("histogram_usec", spread)]
                .map(|(name, value)| (Reply::bulk(name), value));
            (Reply::bulk(name), Reply::Map(rows.into()))
        };
        Reply::Map(done.map(row).collect())
    }

    /// The rows of `errorstats`.
    pub(super) fn error_rows(&self, text: &mut String) {
        for (code, count) in &self.errors {
            let _ = write!(text, "errorstat_{code}:count={count}\r\n");
        }
    }
}

impl Node {
    /// Counts a command that has waited, by the reply that its connection was given just now.
    pub(super) fn count_reply(&mut self, id: ConnId, args: &Args, took: Duration) {
        let reply = self.conn(id).erred.take().map(Reply::err);
        if let Some(spec) = data::lookup(args.name()) {
            self.gateway.stats.answered(spec, args, took, reply.as_ref());
        }
    }

    /// An error in place of what a command was waiting for.
    pub(super) fn fail(&mut self, id: ConnId, args: &Args, took: Duration, error: &Reply) {
        self.conn(id).failed(args, error);
        self.count_reply(id, args, took);
    }
}
