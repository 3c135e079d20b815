//! A batch of commands: each asks the core for each of its keys, and the replies go back together.
//!
//! Unlike an entry of a log, a batch takes the longer the more commands it has. So it runs in stretches (`waves`),
//! short ones while many keys are under way, and ends early rather than late: the gateway sends the rest anew.

use super::answer::{Answer, Basis};
use super::offer::{sorry, too_few, wrong_clock};
use super::plan::{Plan, Task, is_lww};
use super::served::{Core, Said, Word};
use super::waves::{Stretch, Wave};
use super::{Quorums, register, walk};
use crate::contract::{Contract, Replication};
use crate::gateway::{Owner, What, partly_done};
use crate::machine::{BATCH_REPLIES, LONGEST_REPLY};
use crate::message::GroupId;
use crate::proposal::{Item, Operation, Outcome};
use crate::state::Node;
use crate::tables::out_of_memory;
use alloc::collections::VecDeque;
use clock::Dots;
use leaderless::{Failure, Output};
use protocol::{Effects, Input};
use stdx::{Instant, Now};
use wire::resp::Reply;

/// About so many keys are under way at a node. More would only wait for each other, until replicas pass for silent.
const WINDOW: usize = 8192;
/// So many keys a batch reads before it has an idea of their size.
const FIRST_READS: usize = 16;
/// Stretches begin within this part of the time that a batch has left at first: each has most of it.
const EARLY: u32 = 8;

/// Which key of which command of a batch's present wave the core was asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Part {
    number: u64,
    command: usize,
    key: usize,
}

/// A batch on its way.
#[derive(Clone, Debug, Default)]
pub(super) struct Running {
    group: GroupId,
    /// To the commands of all stretches so far.
    replies: Vec<Option<Reply>>,
    /// The present wave, and those that are left of its stretch.
    commands: Vec<Command>,
    waves: VecDeque<Wave>,
    /// What the core is yet to be asked for this wave, and how many answers it owes.
    unasked: VecDeque<Part>,
    owed: usize,
    /// Replicas were waited for in vain.
    has_failed: bool,
    begun: Instant,
    /// When the core has last answered.
    heard: Option<Instant>,
    /// How many keys were read, and the bytes of those replies.
    read: usize,
    read_bytes: usize,
    /// So many bytes one reply may have.
    longest: usize,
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

    fn begin(&mut self, number: u64, wave: Wave) {
        assert!(self.commands.iter().all(|it| it.missing == 0), "a wave overtakes another");
        self.commands = Vec::with_capacity(wave.len());
        for (command, (place, plan)) in wave.into_iter().enumerate() {
            let missing = plan.keys.len();
            self.unasked.extend((0..missing).map(|key| Part { number, command, key }));
            let answers = vec![None; missing];
            self.commands.push(Command { place, plan, answers, missing, bytes: 0 });
        }
    }

    /// How many keys a stretch may read, if they are like those so far.
    fn readable(&self) -> usize {
        (BATCH_REPLIES * self.read).checked_div(self.read_bytes).unwrap_or(FIRST_READS).max(1)
    }

    /// Notes an answer of the core; true if its command has all now.
    fn hears(&mut self, now: Now, part: Part, mut answer: Answer) -> bool {
        self.has_failed |=
            matches!(answer, Answer::Failed(why) if !matches!(why, Failure::Siblings(_)));
        self.owed -= 1;
        self.heard = Some(now.mono);
        let command = &mut self.commands[part.command];
        if let Answer::Known(known, _) = &mut answer
            && command.plan.only_counts()
        {
            *known = leaderless::outline(known);
        }
        command.missing -= 1;
        if command.exceeds(self.longest) {
            return command.missing == 0;
        }
        command.bytes += answer.bytes();
        // A key that is read again counts once.
        command.bytes -= command.answers[part.key].replace(answer).map_or(0, |it| it.bytes());
        if command.exceeds(self.longest) {
            command.answers.fill(None);
            let before = self.unasked.len();
            self.unasked.retain(|it| it.command != part.command);
            command.missing -= before - self.unasked.len();
            self.read_bytes += command.bytes; // Its reply is short, and yet the batch has read enough.
        }
        command.missing == 0
    }
}

#[derive(Clone, Debug)]
struct Command {
    /// In its batch.
    place: usize,
    plan: Plan,
    /// By key, what the core has answered; and for how many it has not.
    answers: Vec<Option<Answer>>,
    missing: usize,
    /// Of the values in these answers. Once they are too many, none is kept.
    bytes: usize,
}

impl Command {
    /// Whether it has read too much. One key never has: its siblings must be seen to be replaced.
    fn exceeds(&self, longest: usize) -> bool {
        self.bytes > longest && self.answers.len() > 1
    }

    /// Keys that were read at the same time as others, and miss what comes `before` these.
    fn missed(&self, before: &Dots) -> impl Iterator<Item = usize> {
        (0..self.answers.len()).filter(|key| match &self.answers[*key] {
            Some(Answer::Known(known, _)) => !known.seen.covers(before),
            _ => false,
        })
    }
}

/// What is known of a command whose time is over.
pub(crate) enum Fate {
    Answered(Reply),
    Open { sent: bool },
}

impl Quorums {
    /// How many keys a batch may have under way: some of what is free, or a fair share, and one at least. Who fills
    /// the window may lack a quorum.
    pub(super) fn room(&self) -> usize {
        let free = WINDOW.saturating_sub(self.asked.len());
        (free / 8).max(WINDOW / 2 / self.running.len()).max(1)
    }

    /// Whether so many batches run that each has a single key under way.
    pub(crate) fn is_crowded(&self) -> bool {
        self.running.len() > WINDOW / 4
    }

    /// Whether a batch has lacked nothing but time: its replicas have answered, also after `lately`.
    pub(crate) fn advances(&self, number: u64, lately: Instant) -> bool {
        self.running.get(&number).is_some_and(|it| !it.has_failed && it.heard > Some(lately))
    }

    /// Of the command at a place in a batch, if that runs.
    pub(crate) fn fate(&self, number: u64, place: usize) -> Option<Fate> {
        let Running { replies, commands, .. } = self.running.get(&number)?;
        let sent = commands.binary_search_by_key(&place, |it| it.place).is_ok();
        Some(replies.get(place).cloned().flatten().map_or(Fate::Open { sent }, Fate::Answered))
    }
}

impl Operation {
    fn items(&self) -> &[Item] {
        if let Operation::Batch(items) | Operation::BatchFull(items) = self { items } else { &[] }
    }
}

/// What a keyspace over quorums has no means for.
fn not_offered(what: &str, name: &str) -> Reply {
    Reply::err(format!(
        "ERR {what} not offered by keyspace {name}, which is over quorums: its replicas decide nothing together"
    ))
}

impl Node {
    /// Begins a request of the gateway, unless that has given it up.
    pub(super) fn run_batch(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        assert!(!self.quorums.running.contains_key(&number), "a batch is begun twice");
        let Some(op) = self.gateway.ops.get(&number) else { return };
        let group = op.group;
        if let Some(epoch) = self.outdated(group, op.epoch) {
            return self.resolve(now, number, Outcome::Stale(epoch), out);
        }
        let member = &self.quorums.members[&group];
        let refuse = |what| vec![Some(not_offered(what, &member.info.keyspace.name))];
        let replies = match &op.operation {
            Operation::Batch(items) | Operation::BatchFull(items) => {
                Vec::with_capacity(items.len())
            }
            Operation::Modified(_) => refuse("WATCH is"),
            _ => refuse("this is"),
        };
        self.mark(now, number, None);
        let longest = self.config.max_value + LONGEST_REPLY;
        let running = Running { group, replies, begun: now.mono, longest, ..Running::default() };
        self.quorums.running.insert(number, running);
        self.go_on_running(now, number, out);
        self.settle_quorums(now, out);
    }

    fn running(&mut self, number: u64) -> &mut Running {
        self.quorums.running.get_mut(&number).expect("it runs")
    }

    /// Asks the core all that need wait for no answer; answers the batch when it is over.
    fn go_on_running(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        loop {
            let room = self.room_for(number);
            let running = self.running(number);
            if let Some(part) = running.unasked.pop_front_if(|_| running.owed < room) {
                running.owed += 1;
                self.ask_core(now, part, out);
            } else if running.owed > 0 {
                return;
            } else if let Some(wave) = running.waves.pop_front() {
                running.begin(number, wave);
            } else if self.is_over(now, number) {
                let replies = self.quorums.running.remove(&number).expect("it runs").replies;
                let replies = replies.into_iter().map(|it| it.expect("its stretch is over"));
                return self.resolve(now, number, Outcome::Done(replies.collect()), out);
            } else {
                self.take_stretch(now, number);
            }
        }
    }

    /// Between two stretches. Without a quorum it does not end early: each stretch would take a request's whole time.
    fn is_over(&self, now: Now, number: u64) -> bool {
        let (op, running) = (&self.gateway.ops[&number], &self.quorums.running[&number]);
        let is_late = || {
            let Owner::Conn(id, _) = op.owner else { return false };
            let busy = self.gateway.conns.get(&id).and_then(|conn| conn.busy.as_ref());
            busy.is_some_and(|it| {
                matches!(it.what, What::Batch(_) | What::Dealt)
                    && now.mono > running.begun + it.deadline.since(running.begun) / EARLY
            })
        };
        running.replies.len() >= op.operation.items().len()
            || running.read_bytes > BATCH_REPLIES
            || !running.replies.is_empty() && !running.has_failed && is_late()
    }

    fn take_stretch(&mut self, now: Now, number: u64) {
        let Running { group, ref replies, .. } = self.quorums.running[&number];
        let (first, mut replies) = (replies.len(), Vec::new());
        let room = (self.quorums.room(), self.quorums.running[&number].readable());
        let mut stretch = Stretch::new(room, self.is_ordered(number, group));
        let op = &self.gateway.ops[&number];
        let rest = &op.operation.items()[first..];
        for plan in rest.iter().map(self.planner(now, number, group)) {
            match plan.map(|plan| stretch.takes(first + replies.len(), plan)) {
                Ok(false) => break,
                taken => replies.push(taken.err()),
            }
        }
        assert!(!replies.is_empty(), "a stretch of nothing");
        let member = self.quorums.members.get_mut(&group).expect("it is held here");
        member.heat.note_items(now, &rest[..replies.len()], op.write);
        member.load.note_items(now, &rest[..replies.len()], op.write);
        let running = self.running(number);
        running.replies.append(&mut replies);
        running.waves = stretch.waves;
    }

    /// What an item of this batch needs of the core just now, or why it is refused.
    fn planner(
        &self,
        now: Now,
        number: u64,
        group: GroupId,
    ) -> impl Fn(&Item) -> Result<Plan, Reply> {
        let member = &self.quorums.members[&group];
        let keyspace = &member.info.keyspace;
        let (off, stamps) = (self.clocks.doubt(now), is_lww(keyspace.contract.conflict.as_ref()));
        let (name, least) = (&keyspace.name, least_acks(&keyspace.contract));
        let (numbers, mark) = (self.numbers_of(number), self.mark_of(group));
        let is_full = self.is_quorum_full(group);
        let is_outrun =
            matches!(member.core, Core::Versions(_)) && self.is_ahead_of_catalog(number);
        move |item| {
            let plan = match (item, &member.core) {
                (Item::Command(args), Core::Registers(_)) => register::plan(args, name)?,
                (Item::Command(args), Core::Versions(_)) => {
                    Plan::of(args, name, now)?.with(numbers).marked(mark, self.config.planted)?
                }
                (Item::Exec { .. }, _) => return Err(not_offered("transactions are", name)),
                _ => return Err(not_offered("this is", name)),
            };
            plan.is_within(keyspace.contract.replication.replicas(), name)?;
            match (&plan.task, off) {
                _ if is_outrun => Err(Reply::err(
                    "BEHIND the session has met a partition that this node has not heard of; retry later, or elsewhere",
                )),
                _ if plan.writes() && plan.options.acks.is_some_and(|acks| acks < least) => {
                    Err(too_few(name, least))
                }
                (Task::Walk(_), _) if self.level < crate::level::WALK => {
                    Err(not_offered("until all nodes speak feature level 3 this is", name))
                }
                (Task::Set { expires: Some(_), .. }, Some(off)) => Err(wrong_clock(name, off)),
                (_, Some(off)) if stamps && plan.writes() => Err(wrong_clock(name, off)),
                (Task::Set { .. }, _) if is_full => Err(out_of_memory(item)),
                _ => Ok(plan),
            }
        }
    }

    /// Asks the core about one key of a command.
    fn ask_core(&mut self, now: Now, part: Part, out: &mut Effects<Node>) {
        let Quorums { contexts, asked, running, members, .. } = &mut self.quorums;
        *contexts += 1;
        asked.insert(*contexts, part);
        let Running { group, ref commands, .. } = running[&part.number];
        let plan = &commands[part.command].plan;
        let key = plan.keys[part.key].clone();
        let word = match members[&group].info.keyspace.contract.replication {
            Replication::Quorum { r, w, .. } => {
                let mut request = plan.request(*contexts, key, (r, w));
                self.within_session(part.number, group, &mut request);
                Word::Versions(Input::Request(request))
            }
            _ => Word::Registers(Input::Request(register::request(*contexts, &plan.task, key))),
        };
        self.drive_quorum(now, group, word, out);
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
            if self.running(part.number).hears(now, part, answer) && !self.asks_on(group, part) {
                self.quorum_answered(now, part);
            }
            self.go_on_running(now, part.number, out);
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
            Output::Listed { context, next, keys, seen, .. } => {
                (context, Answer::Listed(next, self.without_strays(group, keys), seen))
            }
            Output::Written { context, replaced, dot, holders, .. } => {
                (context, Answer::Written { replaced, basis: Basis::Dot(dot, holders) })
            }
            Output::Failed { context, failure } => (context, Answer::Failed(failure)),
        }
    }

    /// The core has answered for each key of a command. True if some are to be read again, or others are next.
    fn asks_on(&mut self, group: GroupId, part: Part) -> bool {
        let several = self.running(part.number).commands[part.command].answers.len() > 1;
        let before = if several { self.before_of(part.number, group) } else { Dots::default() };
        let Running { commands, unasked, .. } = self.running(part.number);
        let command = &mut commands[part.command];
        let mut keys = walk::asks_next(&mut command.plan, &mut command.answers);
        keys.extend(command.missed(&before));
        command.missing = keys.len();
        unasked.extend(keys.into_iter().map(|key| Part { key, ..part }));
        command.missing > 0
    }

    /// Answers a command that has nothing more to ask.
    fn quorum_answered(&mut self, now: Now, part: Part) {
        let now = self.clocks.for_quorums(now);
        let running = self.quorums.running.get_mut(&part.number).expect("it runs");
        let keyspace = &self.quorums.members[&running.group].info.keyspace;
        let command = &mut running.commands[part.command];
        let too_long = command.exceeds(running.longest).then(|| too_long(running.longest));
        let Command { place, plan, answers, .. } = command;
        let failed = too_long.or_else(|| failed(&keyspace.name, plan, answers));
        if failed.is_none() {
            let rests = || answers.iter().flatten().filter_map(Answer::rests_on).collect();
            self.gateway.note_evidence(part.number, *place, &keyspace.contract, rests);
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
        if !plan.writes() {
            running.read += plan.keys.len();
            running.read_bytes += reply.weight();
        }
        running.replies[*place] = Some(reply);
    }
}

fn too_long(longest: usize) -> Reply {
    Reply::err(format!("ERR the values of these keys have more than {longest} bytes together"))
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
