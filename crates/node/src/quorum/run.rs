//! A batch of commands: each asks the core for each of its keys, and the replies go back together. Commands that
//! share no key run side by side; those that do, one after the other, in the order in which the client sent them.

use super::offer::{sorry, too_few, wrong_clock};
use super::plan::{Plan, Task, context, inner, is_lww};
use super::served::{Core, Said, Word};
use super::{Quorums, register, walk};
use crate::api::ConnId;
use crate::contract::{Contract, Replication};
use crate::evidence::Rest;
use crate::gateway::{Route, What, partly_done};
use crate::message::GroupId;
use crate::proposal::{Item, Operation, Outcome};
use crate::state::Node;
use crate::tables::out_of_memory;
use abd::Tag;
use alloc::collections::BTreeSet;
use clock::{Dot, Dots};
use data::Run;
use leaderless::{Failure, Known, Output, Request};
use protocol::{Effects, Input};
use stdx::{Bytes, Duration, NodeSet, Now};
use wire::resp::{Args, Reply};

/// Which key of which command of which batch the core was asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Part {
    number: u64,
    command: usize,
    key: usize,
}

/// A batch on its way.
#[derive(Clone, Debug)]
pub(super) struct Running {
    group: GroupId,
    commands: Vec<Command>,
}

impl Part {
    pub(super) fn number(self) -> u64 {
        self.number
    }
}

impl Running {
    pub(super) fn group(&self) -> GroupId {
        self.group
    }
}

#[derive(Clone, Debug)]
enum Command {
    /// Waits for earlier ones that have a key of it.
    Waits(Plan),
    /// By key, what the core has answered.
    Asked(Plan, Vec<Option<Answer>>),
    Done(Reply),
}

#[derive(Clone, Debug)]
pub(super) enum Answer {
    Known(Known, Basis),
    Written {
        replaced: usize,
        basis: Basis,
    },
    /// Where the next keys begin, and these.
    Listed(Option<u64>, Vec<Bytes>),
    Failed(Failure),
}

/// What an answer rests on: a version, and who has it.
#[derive(Clone, Debug)]
pub(super) enum Basis {
    /// All that stands, and nothing is missing that was acknowledged earlier than so long ago.
    Standing(NodeSet, Option<Duration>),
    /// A write.
    Dot(Dot, NodeSet),
    /// What a register holds.
    Tag(Tag, NodeSet),
}

impl Answer {
    fn rests_on(&self) -> Option<Rest> {
        let now = Some(Duration::ZERO);
        let (version, holders, age) = match self {
            Answer::Known(known, Basis::Standing(holders, age)) => (context(known), holders, *age),
            Answer::Known(_, basis) | Answer::Written { basis, .. } => match basis {
                Basis::Standing(holders, age) => (String::new(), holders, *age),
                Basis::Dot(dot, holders) => (format!("{dot:?}"), holders, now),
                Basis::Tag(tag, holders) => {
                    let Tag { count, writer, life, sequence } = tag;
                    (format!("{count}.{writer}.{life}.{sequence}"), holders, now)
                }
            },
            Answer::Listed(..) | Answer::Failed(_) => return None,
        };
        Some(Rest { version, holders: Some(holders.clone()), age })
    }
}

impl Command {
    fn keys(&self) -> &[Bytes] {
        match self {
            Command::Waits(plan) | Command::Asked(plan, _) => &plan.keys,
            Command::Done(_) => &[],
        }
    }

    /// Whether it is about all keys, and so runs alone.
    fn walks(&self) -> bool {
        let (Command::Waits(plan) | Command::Asked(plan, _)) = self else { return false };
        matches!(plan.task, Task::Walk(_))
    }
}

impl Quorums {
    /// A command that a core was asked for, and what it has answered so far.
    fn command(&mut self, of: Part) -> Option<(&mut Plan, &mut Vec<Option<Answer>>)> {
        match &mut self.running.get_mut(&of.number)?.commands[of.command] {
            Command::Asked(plan, answers) => Some((plan, answers)),
            Command::Waits(_) | Command::Done(_) => None,
        }
    }
}

impl Node {
    /// ATOLL CONTEXT key, and ATOLL WITH R=1 ... before a command: the command begins at `at`.
    pub(crate) fn quorum_command(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        at: usize,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let command = inner(&args, at);
        if command.is_empty() && args.is(1, "with") {
            return self.set_numbers(id, &args);
        }
        let words = (!command.is_empty()).then(|| data::lookup(command.name())).flatten();
        let spec = words.ok_or_else(|| Reply::err("ERR expected a command after the options"))?;
        if !data::arity_ok(spec, &command) {
            return Err(data::misused(spec, &command));
        }
        self.permit(now, id, spec, &command)?;
        match self.route_of(&self.gateway.conns[&id].keyspace, spec, &command) {
            Route::One(group) if self.quorums.holds(group) => {
                let write = matches!(spec.run, Run::Write(_));
                let operation = Operation::Batch(vec![Item::Command(args.clone())]);
                self.wait(now, id, What::Relay { write }, vec![args]);
                self.send_parts(now, id, write, vec![(group, Vec::new(), operation)], out);
                Ok(())
            }
            // Each part of it with the same words before it.
            Route::Many(groups, merge) if groups.iter().all(|(it, _)| self.quorums.holds(*it)) => {
                let write = matches!(spec.run, Run::Write(_));
                let share = |(group, keys): (GroupId, Vec<usize>)| {
                    let own = keys.iter().map(|at| command.get(*at));
                    let words = match keys.is_empty() {
                        true => args.clone(), // It is about all keys.
                        false => args.iter().take(at + 1).chain(own).collect(),
                    };
                    let operation = Operation::Batch(vec![Item::Command(words)]);
                    (group, keys, operation)
                };
                let parts = groups.into_iter().map(share).collect();
                self.wait(now, id, What::Spread(merge, None), vec![command]);
                self.conn(id).busy.as_mut().expect("it waits").said = Some(Box::new(args));
                self.send_parts(now, id, write, parts, out);
                Ok(())
            }
            Route::Soon => {
                self.wait_for_catalog(now, id, vec![args]);
                Ok(())
            }
            Route::Refused(error) => Err(error),
            _ if !core::mem::take(&mut self.conn(id).fresh) => {
                self.refresh(now, id, args, out); // This node's catalog may be behind.
                Ok(())
            }
            _ => Err(Reply::err(
                "ERR R=, W= and contexts are for keys of one keyspace with REPLICATION quorum; others have one \
                 order of writes",
            )),
        }
    }

    /// Begins a request of the gateway, unless that has given it up.
    pub(super) fn run_batch(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        assert!(!self.quorums.running.contains_key(&number), "a batch is begun twice");
        let Some(op) = self.gateway.ops.get(&number) else { return };
        let (group, operation) = (op.group, op.operation.clone());
        if let Some(epoch) = self.outdated(group, op.epoch) {
            return self.resolve(now, number, Outcome::Stale(epoch), out);
        }
        let member = self.quorums.members.get_mut(&group).expect("it is held here");
        member.heat.note(now, &operation, op.write);
        member.load.note(now, &operation, op.write);
        self.mark(now, number, None);
        let member = &self.quorums.members[&group];
        let keyspace = &member.info.keyspace;
        let stamps = is_lww(keyspace.contract.conflict.as_ref());
        let off = self.clocks.off.filter(|_| stamps);
        let (name, least) = (&keyspace.name, least_acks(&keyspace.contract));
        let refuse = |what: &str| {
            Command::Done(Reply::err(format!(
                "ERR {what} not offered by keyspace {name}, which is over quorums: its replicas decide nothing together"
            )))
        };
        let registers = matches!(member.core, Core::Registers(_));
        let (numbers, mark) = (self.numbers_of(number), self.mark_of(group));
        let planned = |args: &Args| match registers {
            true => register::plan(args, name),
            false => Plan::of(args, name, now)?.with(numbers).marked(mark, self.config.planted),
        };
        let full = self.is_quorum_full(group);
        let early = self.level < crate::level::WALK;
        let plan = |item: Item| match item {
            Item::Command(args) => match planned(&args) {
                Ok(plan) if plan.options.acks.is_some_and(|acks| acks < least) => {
                    Command::Done(too_few(name, least))
                }
                Ok(plan) if early && matches!(plan.task, Task::Walk(_)) => {
                    refuse("until all nodes speak feature level 3 this is")
                }
                Ok(plan) if off.is_some() && plan.writes() => {
                    Command::Done(wrong_clock(name, off.unwrap_or_default()))
                }
                Ok(Plan { task: Task::Set { .. }, .. }) if full => {
                    Command::Done(out_of_memory(&Item::Command(args)))
                }
                Ok(plan) => Command::Waits(plan),
                Err(error) => Command::Done(error),
            },
            Item::Exec { .. } => refuse("transactions are"),
            Item::Index | Item::Caller(_) | Item::Effects { .. } => refuse("this is"),
        };
        let commands = match operation {
            Operation::Batch(items) | Operation::BatchFull(items) => {
                items.into_iter().map(plan).collect()
            }
            Operation::Modified(_) => vec![refuse("WATCH is")],
            _ => vec![refuse("this is")],
        };
        self.quorums.running.insert(number, Running { group, commands });
        self.go_on_running(now, number, out);
        self.settle_quorums(now, out);
    }

    /// Begins the commands of a batch that need wait for none before them; answers it if all are done.
    fn go_on_running(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        let Some(running) = self.quorums.running.get_mut(&number) else { return };
        let group = running.group;
        let ordered = self.is_ordered(number, group);
        let running = self.quorums.running.get_mut(&number).expect("just seen");
        let (mut busy, mut begun, mut alone) = (BTreeSet::new(), Vec::new(), ordered);
        for (at, command) in running.commands.iter_mut().enumerate() {
            let apart = command.keys().iter().all(|key| !busy.contains(key));
            alone |= command.walks();
            let free = apart && (busy.is_empty() || !alone);
            busy.extend(command.keys().iter().cloned());
            if let Command::Waits(plan) = command
                && free
            {
                begun.push((at, plan.clone()));
                *command = Command::Asked(plan.clone(), vec![None; plan.keys.len()]);
            }
        }
        if running.commands.iter().all(|command| matches!(command, Command::Done(_))) {
            let done = self.quorums.running.remove(&number).expect("just seen").commands;
            let reply = |command| match command {
                Command::Done(reply) => reply,
                Command::Waits(_) | Command::Asked(..) => unreachable!("all are done"),
            };
            return self.resolve(
                now,
                number,
                Outcome::Done(done.into_iter().map(reply).collect()),
                out,
            );
        }
        for (command, plan) in begun {
            for key in 0..plan.keys.len() {
                self.ask_core(now, group, Part { number, command, key }, &plan, out);
            }
        }
    }

    /// Asks the core about one key of a command.
    fn ask_core(
        &mut self,
        now: Now,
        group: GroupId,
        part: Part,
        plan: &Plan,
        out: &mut Effects<Node>,
    ) {
        self.quorums.contexts += 1;
        let context = self.quorums.contexts;
        self.quorums.asked.insert(context, part);
        let word = self.quorum_request((group, context), part, plan);
        self.drive_quorum(now, group, word, out);
    }

    fn quorum_request(
        &mut self,
        (group, context): (GroupId, u64),
        Part { number, key, .. }: Part,
        plan: &Plan,
    ) -> Word {
        let contract = &self.quorums.members[&group].info.keyspace.contract;
        let Replication::Quorum { r, w, .. } = contract.replication else {
            let request = register::request(context, &plan.task, plan.keys[key].clone());
            return Word::Registers(Input::Request(request));
        };
        let (key, options) = (plan.keys[key].clone(), &plan.options);
        let acks = options.acks.unwrap_or(w.into());
        let (value, expires) = match &plan.task {
            Task::Read(_) | Task::Versions => {
                let answers = options.answers.unwrap_or(r.into());
                let floor = self.floor_of(number, group);
                let at_once = options.at_once.unwrap_or(0);
                let alone = self.reads_alone(number, group);
                let read = Request::Read { context, key, answers, at_once, floor, alone };
                return Word::Versions(Input::Request(read));
            }
            Task::Set { value, expires } => (Some(value.clone()), *expires),
            Task::Delete => (None, None),
            Task::Walk(walk) => {
                if let Some((first, most)) = walk.lists() {
                    let answers = options.answers.unwrap_or(r.into());
                    let floor = self.floor_of(number, group);
                    let list = Request::List { context, first, most, answers, floor };
                    return Word::Versions(Input::Request(list));
                }
                (None, None)
            }
        };
        let (saw, after) = (options.saw.clone(), self.past_of(number, group));
        let beats = self.beats_of(number, group);
        let write = Request::Write { context, key, value, expires, saw, after, beats, acks };
        Word::Versions(Input::Request(write))
    }

    /// Handles what the cores have said, and what follows from it, until nothing is left.
    pub(super) fn settle_quorums(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some((group, said)) = self.quorums.said.pop_front() {
            let (context, answer) = match said {
                Said::Versions(output) => self.versions_answer(group, output),
                Said::Registers(output) => register::answer(output),
            };
            // What was given up is forgotten whenever a replica goes.
            let Some(part) = self.quorums.asked.remove(&context) else { continue };
            if !self.gateway.ops.contains_key(&part.number) {
                self.quorums.running.remove(&part.number); // Given up, or its client is gone.
                continue;
            }
            if let Some((_, answers)) = self.quorums.command(part) {
                answers[part.key] = Some(answer);
            }
            let mut missed = self.missed_with(part);
            let asked = self.quorums.command(part);
            missed.extend(asked.into_iter().flat_map(|(plan, all)| walk::asks_next(plan, all)));
            for (key, plan) in &missed {
                self.ask_core(now, group, Part { key: *key, ..part }, plan, out);
            }
            self.quorum_answered(now, part);
            if self.quorums.command(part).is_none() {
                self.go_on_running(now, part.number, out);
            }
        }
    }

    fn versions_answer(&mut self, group: GroupId, output: Output) -> (u64, Answer) {
        let (Output::Read { context, .. }
        | Output::Listed { context, .. }
        | Output::Written { context, .. }
        | Output::Failed { context, .. }) = &output;
        if let Some(part) = self.quorums.asked.get(context) {
            self.session_goes_on(part.number, group, &output);
        }
        match output {
            Output::Read { context, known, holders, age } => {
                (context, Answer::Known(known, Basis::Standing(holders, age)))
            }
            Output::Listed { context, next, keys, .. } => {
                (context, Answer::Listed(next, self.without_strays(group, keys)))
            }
            Output::Written { context, replaced, dot, holders, .. } => {
                (context, Answer::Written { replaced, basis: Basis::Dot(dot, holders) })
            }
            Output::Failed { context, failure } => (context, Answer::Failed(failure)),
        }
    }

    /// Keys of a command that were read at the same time as others, and miss what comes before these: they are to be
    /// read again.
    fn missed_with(&mut self, Part { number, command, .. }: Part) -> Vec<(usize, Plan)> {
        let Some(running) = self.quorums.running.get(&number) else { return Vec::new() };
        let (group, several) = (running.group, running.commands[command].keys().len() > 1);
        let before = if several { self.before_of(number, group) } else { Dots::default() };
        let running = self.quorums.running.get_mut(&number).expect("just seen");
        let Command::Asked(plan, answers) = &mut running.commands[command] else {
            return Vec::new();
        };
        if before.is_empty() || answers.iter().rev().any(Option::is_none) {
            return Vec::new();
        }
        let mut missed = Vec::new();
        for (key, answer) in answers.iter_mut().enumerate() {
            let misses = |known: &Known| !known.seen.covers(&before);
            if matches!(answer, Some(Answer::Known(known, ..)) if misses(known)) {
                *answer = None;
                missed.push((key, plan.clone()));
            }
        }
        missed
    }

    /// Answers a command if the core has answered for each of its keys.
    fn quorum_answered(&mut self, now: Now, part: Part) {
        let Some(running) = self.quorums.running.get_mut(&part.number) else { return };
        let keyspace = &self.quorums.members[&running.group].info.keyspace;
        let command = &mut running.commands[part.command];
        let Command::Asked(plan, answers) = command else { return };
        // From the end: they come about in order.
        if answers.iter().rev().any(Option::is_none) {
            return;
        }
        let failed = failed(&keyspace.name, plan, answers);
        if failed.is_none() {
            let rests = || answers.iter().flatten().filter_map(Answer::rests_on).collect();
            self.gateway.note_evidence(part.number, part.command, &keyspace.contract, rests);
        }
        let mut known = Vec::new();
        let mut deleted = 0;
        for answer in answers.iter_mut().filter_map(Option::take) {
            match answer {
                Answer::Known(all, ..) => known.push(all),
                Answer::Written { replaced, .. } => deleted += i64::from(replaced > 0),
                Answer::Listed(..) | Answer::Failed(_) => {}
            }
        }
        let lww = is_lww(keyspace.contract.conflict.as_ref());
        let seed = self.rng.next_u64();
        let reply = failed.unwrap_or_else(|| match &plan.task {
            Task::Delete => Reply::Int(deleted),
            Task::Walk(walk) => walk.reply(now, seed),
            _ => plan.answer(&known, lww, now),
        });
        let counters = &mut self.gateway.counters;
        if let Reply::Error(text) = &reply {
            counters.no_quorum += u64::from(text.starts_with("CLUSTERDOWN"));
            counters.unknown += u64::from(text.starts_with("UNKNOWN"));
        }
        *command = Command::Done(reply);
    }
}

/// What is said if a key of a command could not be read or written. Of several that are written some may be done.
fn failed(name: &str, plan: &Plan, answers: &[Option<Answer>]) -> Option<Reply> {
    let mut failed = plan.keys.iter().zip(answers).filter_map(|(key, answer)| match answer {
        Some(Answer::Failed(failure)) => Some((key, *failure)),
        _ => None,
    });
    let denies = |failure| !matches!(failure, Failure::Unknown { .. });
    let (key, failure) = failed.next()?;
    let error = sorry(name, key, failure);
    let all = 1 + failed.filter(|(_, other)| denies(*other)).count() == answers.len();
    let before = matches!(&plan.task, Task::Walk(walk) if walk.has_deleted());
    let partly = plan.writes() && denies(failure) && (before || !all);
    Some(if partly { partly_done(&error) } else { error })
}

/// How many replicas must have a write whatever its request says. That a read lags by at most so much follows from how
/// many have what is acknowledged.
fn least_acks(contract: &Contract) -> usize {
    match contract.replication {
        Replication::Quorum { w, .. } if contract.staleness.is_some() => w.into(),
        _ => 1,
    }
}
