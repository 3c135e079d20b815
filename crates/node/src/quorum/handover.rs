//! Keys over quorums change hands between partitions, in the stages of `crate::reshard`. There is no log that could
//! refuse what was routed the old way, so every node promises not to send it. The driver asks one question
//! after the other (`slices` answers), each until all have answered whom it concerns.
//!
//! | stage | steps |
//! | --- | --- |
//! | ahead | all nodes know; the new owners sweep and forget leftovers; copy; then as between, still serving |
//! | between | all nodes hold requests back, and have none under way; who gives sweeps; copy what has changed |
//! | clearing | the owners forget the keys; one that does not answer for long is passed over |
//!
//! **Nothing is lost.** Every request is coordinated by the node that has routed it. So once all have answered between,
//! nothing more is acknowledged of the slice; after a whole sweep an old owner knows all that was, and any R owners
//! of registers do together; and a copy is done when all new owners have it durably.
//!
//! **Nothing rises from the dead** where keys come back: after their sweep all new owners have seen what they forget.
//!
//! **Nobody goes back.** A node answers only when a restart would find the catalog that it answers by.
//!
//! **Crashes.** An old owner gives by the places of its records and a new one takes any piece twice, so the copy goes
//! on where it was. Another driver (`reshard`) begins anew, under an epoch of its own; so does one that waits too
//! long between, and meanwhile the keys are served where they were.

use super::is_leaderless;
use super::slices::{Given, Question, STEPS};
use crate::catalog::{CATALOG_GROUP, Change, Cut, Handover, Keyspace, Reshard};
use crate::contract::Replication;
use crate::gateway::Owner;
use crate::message::{Content, GroupId};
use crate::progress::ITSELF;
use crate::proposal::{Operation, Outcome};
use crate::reshard::Attempt;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, VecDeque};
use protocol::Effects;
use stdx::{Duration, Instant, Mutant, NodeId, Now, Position};
use wire::resp::Reply;

/// A question is repeated after so long; one that costs nothing to answer, so soon at first.
const AGAIN: Duration = Duration::from_millis(300);
const SOON: Duration = Duration::from_millis(5);
/// A question is taken for stuck after so many times as long as clients are made to wait at most.
const STUCK: u32 = 5;

/// How far its driver is with a keyspace.
#[derive(Clone, Debug, Default)]
pub(super) struct Handing {
    /// The epoch of the stage, and when it was taken up.
    epoch: u64,
    begun: Instant,
    /// What is left of it, behind the questions that are open.
    steps: VecDeque<Step>,
    open: BTreeMap<NodeId, Open>,
    /// When the last of them was opened.
    asked: Instant,
    /// When any was last answered, or the stage begun.
    answered: Instant,
    /// How many attempts have taken too long between.
    failures: u32,
    /// The request by which the catalog is told to go on; nothing else is done meanwhile.
    request: Option<u64>,
    /// The version of the register of nodes when that was made.
    register: u64,
    /// Of each old owner that gives: the next record, and where they ended at first.
    cursors: BTreeMap<NodeId, (Position, Position)>,
    /// The last dot given to a copy (`leaderless::Request::Take`).
    dot: u64,
    /// Bytes that were copied, and that were looked at for it.
    copied: u64,
    passed: u64,
    /// So many times longer a piece may take before it is asked for or sent again: the last one was large.
    slowness: u32,
    /// How long the last piece took to be given, and to be taken. Copies would fill a link that is narrow.
    given_in: Duration,
    taken_in: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Drain,
    Forget(GroupId),
    Sweep(GroupId),
    /// From this owner, until it has no more.
    Copy(NodeId),
}

/// A question that a node has not answered.
#[derive(Clone, Debug)]
struct Open {
    ticket: u64,
    question: Question,
    /// When it is sent next, and how long after that.
    due: Instant,
    pause: Duration,
}

fn owners(keyspace: &Keyspace, group: GroupId) -> impl Iterator<Item = NodeId> + Clone {
    let partition = keyspace.partitions.iter().filter(move |it| it.group == group);
    partition.flat_map(|it| &it.members).map(|(_, node)| *node)
}

/// From how many old owners keys are copied.
fn givers(keyspace: &Keyspace) -> usize {
    if let Replication::Abd { r, .. } = keyspace.contract.replication { r.into() } else { 1 }
}

impl Node {
    /// Keyspaces over quorums whose keys change hands.
    pub(super) fn handovers(&self) -> impl Iterator<Item = (&Keyspace, &Reshard)> {
        self.catalog().reshards().filter(|(it, _)| is_leaderless(it.contract.replication))
    }

    /// Goes on with those that this node drives; saves a catalog that must not be forgotten.
    pub(crate) fn drive_handovers(&mut self, now: Now, out: &mut Effects<Node>) {
        let saved = self.save_cuts(out);
        let own = |name| {
            self.quorums
                .handing
                .get(name)
                .map(|it| Attempt { epoch: it.epoch, answered: it.answered })
        };
        let underway: Vec<String> = self
            .handovers()
            .filter(|(it, way)| self.drives(now, way, own(&it.name)))
            .map(|(it, _)| it.name.clone())
            .collect();
        // Sent again after a long cut, its word to give up would end the attempt of another.
        let ended = self.quorums.handing.extract_if(.., |name, _| !underway.contains(name));
        let requests: Vec<u64> = ended.filter_map(|(_, it)| it.request).collect();
        requests.into_iter().for_each(|number| _ = self.forget(number));
        underway.iter().for_each(|name| self.hand_on(now, name, out));
        let open = self.quorums.handing.values().flat_map(|it| it.open.values());
        let again = (!saved || !underway.is_empty()).then_some(now.mono + AGAIN);
        self.timers.set(Timer::Handover, open.map(|it| it.due).chain(again).min());
    }

    fn hand_on(&mut self, now: Now, name: &str, out: &mut Effects<Node>) {
        let Some(way) = self.catalog().get(name).and_then(|it| it.reshard.clone()) else { return };
        let mut it = self.quorums.handing.remove(name).unwrap_or_default();
        let change = it
            .request
            .is_none()
            .then(|| self.go_on_handing(now, (name, &way), &mut it, out))
            .flatten();
        if let Some(change) = &change {
            if !matches!(change, Change::Resharded { .. }) {
                // Given up, whatever the catalog answers: open questions must never pass for answered.
                it = Handing { failures: it.failures, ..Handing::default() };
            }
            it.request = Some(self.gateway.next + 1); // The answer may come before the number is known here.
            it.register = self.catalog().register().version();
        }
        self.quorums.handing.insert(name.into(), it);
        if let Some(change) = change {
            let request =
                (Owner::Handover(name.into()), true, Operation::Catalog(Box::new(change)));
            self.request(now, CATALOG_GROUP, request, out);
        }
    }

    /// Asks what is due; or answers what the catalog is to be told.
    fn go_on_handing(
        &mut self,
        now: Now,
        (name, way): (&str, &Reshard),
        it: &mut Handing,
        out: &mut Effects<Node>,
    ) -> Option<Change> {
        let (epoch, clears) = (way.epoch, matches!(way.stage, Handover::Clearing(_)));
        // Who was struck out since would not be asked, though owners that say they are drained may still admit it.
        let asks_all = it.register == self.catalog().register().version()
            || self.config.planted.is(Mutant::HandOverUnasked);
        let follows = way.stage == Handover::Between { after: it.epoch } && asks_all;
        if it.epoch != epoch && (clears || follows) {
            self.begin_stage(now, name, it);
        }
        let (patience, is_done) =
            (self.config.request_timeout * 3 / 4, it.open.is_empty() && it.steps.is_empty());
        let is_between = matches!(way.stage, Handover::Between { .. });
        let is_late = is_between && !is_done && now.mono > it.begun + patience;
        if it.epoch != epoch || is_late {
            it.failures += u32::from(is_late && it.epoch == epoch);
            return Some(Change::CopyAnew { name: name.into(), epoch });
        }
        // Who is down, or damaged, may never answer; and no owner is replaced before this is over.
        let is_stuck = !it.open.is_empty() && now.mono > it.asked + patience * STUCK;
        if (is_stuck || it.failures > 0)
            && !clears
            && self.catalog().register().leaving().next().is_some()
        {
            return Some(Change::Cut { name: name.into(), cut: Cut::Cancel });
        }
        // Who was struck out just now may still write the old way, to owners that have not heard of it.
        let is_awaited = |node| is_between || self.catalog().register().get(node).is_some();
        // What an owner keeps that is stuck, nobody is shown.
        it.open.retain(|node, _| is_awaited(*node) && !(clears && is_stuck));
        // Each failure has made clients wait: the more there were, the longer they are left in peace.
        let rest = patience * 2 * it.failures;
        if way.stage == Handover::Ahead && now.mono < it.begun + rest {
            return None;
        }
        if it.open.is_empty() {
            let Some(step) = it.steps.front().copied() else {
                return Some(Change::Resharded { name: name.into(), epoch });
            };
            self.begin_step(now, (name, way), step, it);
        }
        for (node, open) in it.open.iter_mut().filter(|(_, open)| open.due <= now.mono) {
            (open.due, open.pause) =
                (now.mono + open.pause, open.pause.max(AGAIN.min(open.pause * 5 / 4)));
            let (ticket, question) = (open.ticket, open.question.clone());
            // Early: a question promises nothing, and what it carries is durable where it comes from.
            out.send_early(*node, self.packet(Content::Hand { epoch, ticket, question }));
        }
        None
    }

    fn begin_stage(&self, now: Now, name: &str, it: &mut Handing) {
        let keyspace = self.catalog().get(name).expect("its keys change hands");
        let way = keyspace.reshard.as_ref().expect("its keys change hands");
        let copy: Vec<Step> =
            owners(keyspace, way.from).take(givers(keyspace)).map(Step::Copy).collect();
        let served = &keyspace.partitions[..keyspace.scheme.partitions() as usize];
        let mut steps = match way.stage {
            Handover::Ahead => [
                &[Step::Drain, Step::Sweep(way.to), Step::Forget(way.to)],
                &*copy,
                &[Step::Sweep(way.from), Step::Drain],
                &copy,
            ]
            .concat(),
            Handover::Between { .. } => [&[Step::Drain, Step::Sweep(way.from)], &*copy].concat(),
            Handover::Clearing(group) if served.iter().any(|it| it.group == group) => {
                vec![Step::Forget(group)]
            }
            Handover::Clearing(_) => Vec::new(), // It goes as a whole.
        };
        let (bug, ahead) = (|it| self.config.planted.is(it), way.stage == Handover::Ahead);
        steps.retain(|step| match step {
            Step::Drain => ahead || !bug(Mutant::HandOverOpen),
            Step::Copy(_) => ahead || !bug(Mutant::HandOverEarly),
            Step::Sweep(_) => !bug(Mutant::HandOverUnswept),
            Step::Forget(_) => true,
        });
        (it.epoch, it.begun, it.steps) = (way.epoch, now.mono, steps.into());
        it.answered = now.mono;
        it.open.clear();
    }

    /// Opens the questions of a step, unless it has to wait for its turn (`throttle`).
    fn begin_step(
        &mut self,
        now: Now,
        (name, way): (&str, &Reshard),
        step: Step,
        it: &mut Handing,
    ) {
        let keyspace = self.catalog().get(name).expect("its keys change hands");
        let (nodes, question) = match step {
            Step::Drain => {
                (self.catalog().register().iter().map(|it| it.0).collect(), Question::Drain)
            }
            Step::Forget(group) => {
                (owners(keyspace, group).collect(), Question::Forget(Position(0)))
            }
            Step::Sweep(group) => {
                let most = if group == way.from { givers(keyspace) } else { usize::MAX };
                (owners(keyspace, group).take(most).collect(), Question::Sweep(group))
            }
            Step::Copy(node) => {
                let (next, end) = it.cursors.get(&node).copied().unwrap_or_default();
                // What was written since goes at once, or writes could outrun the copy for ever.
                if next < end && self.must_wait(now, way.to, (ITSELF, way.epoch, 0)) {
                    return;
                }
                (vec![node], Question::Give(next))
            }
        };
        it.steps.pop_front();
        self.open_question(now, it, nodes, &question);
    }

    fn open_question(
        &mut self,
        now: Now,
        it: &mut Handing,
        nodes: Vec<NodeId>,
        question: &Question,
    ) {
        let ticket = self.rng.next_u64();
        let after = |took: Duration| {
            (2 * took).min(self.config.request_timeout).max(AGAIN * it.slowness.max(1))
        };
        let pause = match question {
            Question::Drain | Question::Sweep(_) => SOON,
            Question::Forget(_) => AGAIN,
            Question::Give(_) => after(it.given_in),
            Question::Take { .. } => after(it.taken_in),
        };
        let open = |node| (node, Open { ticket, question: question.clone(), due: now.mono, pause });
        it.asked = now.mono;
        it.open.extend(nodes.into_iter().map(open));
    }

    /// A node has done what it was asked, durably.
    pub(crate) fn handed(
        &mut self,
        now: Now,
        (from, ticket): (NodeId, u64),
        given: Option<Given>,
        out: &mut Effects<Node>,
    ) {
        let asked =
            |_: &String, it: &mut Handing| it.open.get(&from).is_some_and(|it| it.ticket == ticket);
        let Some((name, mut it)) = self.quorums.handing.extract_if(.., asked).next() else {
            return; // Answered before, or of a stage that is over.
        };
        it.answered = now.mono;
        match (it.open.remove(&from).expect("just seen").question, given) {
            (Question::Forget(_), Some(given)) if !given.last => {
                self.open_question(now, &mut it, vec![from], &Question::Forget(given.next));
            }
            (Question::Give(_), Some(given)) => self.pass_on(now, (&name, from), given, &mut it),
            (Question::Take { .. }, _) => it.taken_in = now.mono.since(it.asked),
            _ => {}
        }
        self.quorums.handing.insert(name, it);
        self.drive_handovers(now, out);
    }

    /// An old owner has given a piece: it goes to all new ones.
    fn pass_on(&mut self, now: Now, (name, from): (&str, NodeId), given: Given, it: &mut Handing) {
        let Given { piece, bytes, passed, next, last, end } = given;
        let cursor = it.cursors.entry(from).or_insert((Position(0), end));
        if cursor.0 < cursor.1 {
            (it.copied, it.passed) = (it.copied + bytes, it.passed + passed);
            let takers =
                self.catalog().get(name).map_or(1, |it| it.contract.replication.replicas());
            self.sent(now, bytes as usize * usize::from(takers));
        }
        (cursor.0, it.given_in) = (next, now.mono.since(it.asked));
        it.slowness = (bytes as usize / self.config.chunk_bytes).min(STEPS) as u32 / 2;
        if !last {
            it.steps.push_front(Step::Copy(from));
        }
        let way = self.handovers().find(|(keyspace, _)| keyspace.name == name);
        if let Some((keyspace, way)) = way.filter(|_| bytes > 0) {
            let (nodes, after) = (owners(keyspace, way.to).collect(), it.dot);
            it.dot += piece.versions();
            self.open_question(now, it, nodes, &Question::Take { after, piece });
        }
    }

    /// The catalog has answered. An epoch that it names is this leader's alone: no other gives its dots.
    pub(crate) fn handover_told(
        &mut self,
        now: Now,
        (name, number): (&str, u64),
        outcome: &Outcome,
    ) {
        let asked = |it: &&mut Handing| it.request == Some(number);
        let Some(it) = self.quorums.handing.get_mut(name).filter(asked) else { return };
        it.request = None;
        let failures = it.failures;
        let way = self.catalog().get(name).and_then(|it| it.reshard.as_ref());
        if let Some(way) = way.filter(|way| *outcome == Outcome::Done(vec![Reply::int(way.epoch)]))
        {
            let mut it =
                Handing { dot: leaderless::mark(way.epoch).count, failures, ..Handing::default() };
            self.begin_stage(now, name, &mut it);
            self.quorums.handing.insert(name.into(), it);
        }
        self.timers.set(Timer::Handover, Some(now.mono + SOON));
    }

    /// So many bytes of a keyspace were copied ahead, of about so many.
    pub(crate) fn handed_ahead(&self, keyspace: &Keyspace, way: &Reshard) -> Option<(u64, u64)> {
        let (it, from) =
            (self.quorums.handing.get(&keyspace.name)?, self.catalog().partition(way.from)?);
        let all = self.bytes_of(from).or_else(|| self.bytes_told(from)).unwrap_or(0)
            * givers(keyspace) as u64;
        // Keys go in the order in which they were written: it is a guess that the rest is like those before.
        let of =
            (u128::from(it.copied) * u128::from(all)).checked_div(it.passed.into()).unwrap_or(0);
        Some((it.copied, u64::try_from(of).ok()?.max(it.copied)))
    }
}
