//! Clients' writes, gathered: all that go to one group are proposed together when the turn ends. One record, one
//! message to each follower and one acknowledgement carry them, however many clients wrote (Ongaro's thesis, section
//! 10.2.2). Each stays an entry of its own.
//!
//! A round costs three nodes a sync and several wake-ups whatever it carries, so few large ones let the processors do
//! more. While some are on their way to a majority, the writes that arrive wait until they are as many as those under
//! way, or until nothing is: few clients are not kept waiting, and many make rounds of half their number, one
//! after the other ([`FEW`]). Far replicas would make them wait for up to two round trips instead of one; so one more
//! round may be under way for each [`ROUND_TRIP`] that a round takes at its best.
//!
//! A round with scripts waits until all before it are applied: it is rehearsed first (`machine::rehearsal`).
//!
//! No round begins while writers outrun a copy of their keys (`reshard`) or a learner (`chase`), for a part of their
//! time ([`PATIENCE`]). Nor does one take more than memory may have room for (`swell`). Moves
//! reach the catalog in waves (`wave`).
//!
//! Clients that give up write again, so a leader that is heard and cannot commit would take writes for ever. Beyond a
//! backlog it takes none ([`Node::takes_writes`]): gateways send them again, until their time is up.

mod chase;
mod swell;
mod wave;

use crate::group::{Asker, Group};
use crate::message::GroupId;
use crate::proposal::{Body, Outcome, Session};
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, VecDeque};
use chase::{Chase, Gap};
use protocol::Effects;
use raft::{Entry, Raft};
use stdx::{Duration, Instant, Mutant, Now, Planted};
pub(crate) use swell::Swell;

/// So many bytes of a group wait for no other round: beside them, what a round costs by itself is little.
const ENOUGH: usize = 64 << 10;
/// Rounds that are shorter overlap only for as many writes as are under way.
const ROUND_TRIP: Duration = Duration::from_millis(3);
/// And not behind more than so many, or than one for each [`EACH`] that a round takes: to answer those takes the leader
/// as long as their round did, so the next is over by then, however late it began.
const FEW: u128 = 16;
const EACH: Duration = Duration::from_micros(50);
/// More rounds are never under way.
const MOST: u128 = 16;
/// A write waits for a copy no longer than this part of a request's time: the copy may stand still.
const PATIENCE: u32 = 5;

/// Writes that wait for their round.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gathered {
    waiting: BTreeMap<GroupId, Waiting>,
    /// If the catalog is led here: the next wave of moves begins no sooner.
    next_wave: Instant,
}

impl Gathered {
    pub(crate) fn has(&self, id: GroupId) -> bool {
        self.waiting.contains_key(&id)
    }
}

/// Those of one group, in the order in which they came.
#[derive(Clone, Debug, Default)]
struct Waiting {
    bodies: VecDeque<Body>,
    bytes: usize,
    scripts: bool,
    /// Whether any does not wait for a wave.
    is_urgent: bool,
    /// Until when they wait for a copy, if they have had to.
    patient_until: Option<Instant>,
}

/// The rounds of a group that this node leads.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rounds {
    /// The last index of each, when it began and its bytes, oldest first.
    under_way: VecDeque<(u64, Instant, usize)>,
    /// Their sum.
    bytes: usize,
    /// Of the entries that this leader found uncommitted; the first commit of its term is theirs, too.
    inherited: usize,
    /// What a round takes when nothing holds it up: the shortest seen, slowly forgotten; at once when one takes many
    /// times as long.
    shortest: Option<Duration>,
    /// None begins before, for a backup. No timer ends that: requests that wait are sent again, which makes a turn.
    pub(crate) held_until: Instant,
    /// Since when that has kept writes waiting, at most.
    pub(crate) held_since: Option<Instant>,
    /// Where the state was when that was asked for, and its sum.
    pub(crate) held_at: (u64, u64),
    /// While a learner catches up.
    chase: Option<Box<Chase>>,
    /// What the node itself has proposed since the last commit.
    pub(crate) chores: Vec<Body>,
}

impl Rounds {
    /// When a leader has come or gone.
    pub(crate) fn new(raft: &Raft) -> Rounds {
        let led = raft.is_leading().then(|| raft.entries()).into_iter().flatten();
        let open = led.filter(|entry| entry.index > raft.commit_index());
        Rounds { inherited: open.map(Entry::bytes).sum(), ..Rounds::default() }
    }

    /// What is committed up to `index` is on its way no more.
    fn committed(&mut self, now: Instant, index: u64) {
        (self.inherited, self.chores) = (0, Vec::new());
        while let Some((last, began, bytes)) = self.under_way.front()
            && *last <= index
        {
            self.bytes -= bytes;
            let took = now.since(*began);
            let forgotten =
                |best: Duration| (best + best / 16 + Duration::from_micros(1)).max(took / 16);
            self.shortest = Some(self.shortest.map_or(took, |best| took.min(forgotten(best))));
            self.under_way.pop_front();
        }
    }

    /// The state has reached `index`.
    pub(crate) fn applied(&mut self, now: Instant, index: u64) {
        self.chase.iter_mut().for_each(|chase| chase.applied(now, index));
    }

    /// Whether another may begin with so many writes; everything up to `commit` is committed.
    fn may_begin(&self, writes: usize, commit: u64) -> bool {
        let entries = self.under_way.back().map_or(0, |(last, ..)| last.saturating_sub(commit));
        let shortest = self.shortest.unwrap_or_default().as_nanos();
        if writes as u64 >= entries && u128::from(entries) <= FEW.max(shortest / EACH.as_nanos()) {
            return true;
        }
        let more = shortest / ROUND_TRIP.as_nanos();
        (self.under_way.len() as u128) < (1 + more).min(MOST)
    }
}

impl Node {
    /// Whether a group that is led here has room for another write.
    pub(crate) fn takes_writes(&self, group: &Group) -> bool {
        let id = group.info.group;
        let gathered = self.gathered.waiting.get(&id).map_or(0, |waiting| waiting.bytes);
        let logged = group.rounds.inherited + group.rounds.bytes + group.queue.bytes();
        (gathered + logged) as u64 <= self.backlog_limit(id) && !self.spares_witness(group)
    }

    /// Leaves a client's write to a group that is led here for the group's next round.
    pub(crate) fn gather_write(&mut self, id: GroupId, body: Body) {
        assert!(body.session.is_some(), "nobody could be told what became of it");
        let is_urgent = !self.is_for_wave(&body.operation);
        let waiting = self.gathered.waiting.entry(id).or_default();
        waiting.is_urgent |= is_urgent;
        waiting.bytes += body.operation.bytes();
        waiting.scripts |= body.operation.has_scripts();
        waiting.bodies.push_back(body);
    }

    /// The turn ends: begins the rounds that may begin.
    pub(crate) fn begin_rounds(&mut self, now: Now, out: &mut Effects<Node>) {
        // Who does not lead any more refuses them at once.
        let due = |(id, waiting): &(&GroupId, &Waiting)| {
            let Some(group) = self.groups.get(id).filter(|group| group.raft.is_leading()) else {
                return true;
            };
            if now.mono < group.rounds.held_until {
                return false;
            }
            if waiting.scripts && group.machine.rehearses() && !group.is_quarantined() {
                return group.may_rehearse(self.config.planted);
            }
            let (writes, commit) = (waiting.bodies.len(), group.raft.commit_index());
            waiting.bytes >= ENOUGH || group.rounds.may_begin(writes, commit)
        };
        let due: Vec<GroupId> =
            self.gathered.waiting.iter().filter(due).map(|(id, _)| *id).collect();
        for id in due {
            if self.holds_back(now, id) {
                continue;
            }
            let (count @ 1.., swell) = self.fitting(id) else { continue };
            let mut waiting = self.gathered.waiting.remove(&id).expect("just seen");
            let (rest, patient_until) = (waiting.bodies.split_off(count), waiting.patient_until);
            self.begin_round(now, id, waiting, out);
            self.note_swell(swell);
            rest.into_iter().for_each(|body| self.gather_write(id, body));
            if let Some(rest) = self.gathered.waiting.get_mut(&id).filter(|it| !it.scripts) {
                rest.patient_until = patient_until;
                self.timers.no_later(Timer::Rounds, now.mono + ROUND_TRIP); // That round may have been empty.
            }
        }
    }

    /// Entries were applied. Scripts that waited for that go at once: by the end of the turn the log may have grown
    /// again, and so every time while many keys expire.
    pub(crate) fn begin_scripts(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        if self.gathered.waiting.get(&id).is_some_and(|waiting| waiting.scripts)
            && self.groups[&id].rounds.held_until <= now.mono
            && self.groups[&id].may_rehearse(self.config.planted)
            && !self.holds_back(now, id)
        {
            let waiting = self.gathered.waiting.remove(&id).expect("just seen");
            self.begin_round(now, id, waiting, out);
        }
    }

    /// Whether a round that is due lets a copy or a learner catch up first, or is a wave that comes too soon.
    fn holds_back(&mut self, now: Now, id: GroupId) -> bool {
        let Some(group) = self.groups.get_mut(&id).filter(|it| it.raft.is_leading()) else {
            return false;
        };
        let rest = group.rest(now.mono, self.config.election.0);
        let rest = rest.filter(|_| !self.config.planted.is(Mutant::OutrunLearner));
        let outruns = self.outruns_copy(&self.groups[&id]);
        if !outruns && rest.is_none() {
            return self.awaits_wave(now, id);
        }
        let waiting = self.gathered.waiting.get_mut(&id).expect("it is due");
        let patience = self.config.request_timeout / PATIENCE;
        let until = *waiting.patient_until.get_or_insert(now.mono + patience);
        if now.mono < until {
            self.timers.no_later(Timer::Rounds, rest.map_or(until, |rest| rest.min(until)));
            return true;
        }
        let keys = self.groups.get_mut(&id).and_then(|group| group.machine.keys_mut());
        if outruns && !self.config.planted.is(Mutant::NoPardon) {
            keys.expect("they are copied").db.pardon_writers();
        }
        false
    }

    fn begin_round(&mut self, now: Now, id: GroupId, waiting: Waiting, out: &mut Effects<Node>) {
        let Waiting { mut bodies, patient_until, .. } = waiting;
        // Whoever gave up waiting was told that nothing was done, and nothing will be.
        let (me, ops) = (self.identity.node, &self.gateway.ops);
        let given_up =
            |session: Session| session.node == me && !ops.contains_key(&session.sequence);
        if !self.config.planted.is(Mutant::ProposeForgotten) {
            bodies.retain(|body| !body.session.is_some_and(given_up));
        }
        if bodies.is_empty() {
            return;
        }
        let mut sessions: Vec<Session> = bodies.iter().filter_map(|body| body.session).collect();
        let logged = self.logged;
        let proposed = self.propose_first(now, id, &mut bodies, out);
        if proposed.is_ok() {
            self.note_wave(now, id);
            sessions.truncate(sessions.len() - bodies.len());
            bodies.into_iter().for_each(|body| self.gather_write(id, body));
            self.gathered.waiting.entry(id).and_modify(|rest| rest.patient_until = patient_until);
        }
        let mut term = None;
        if let Some(group) = self.groups.get_mut(&id) {
            group.rounds.held_since = None;
            match proposed {
                Ok(_) => {
                    term = Some(group.raft.term());
                    let bytes = usize::try_from(self.logged - logged).expect("they are in memory");
                    let last = group.raft.last_index();
                    group.rounds.under_way.push_back((last, now.mono, bytes));
                    group.rounds.chase.iter_mut().for_each(|chase| chase.proposed(now.mono, last));
                    group.rounds.bytes += bytes;
                }
                Err(_) => group.forwarded.clear(), // All that was appended belongs to a term that is over.
            }
        }
        for Session { node, life, sequence: number, .. } in sessions {
            match proposed {
                Ok(_) if node == self.identity.node => self.mark(now, number, term),
                Ok(_) => {}
                // Ours waits for the next leader, or for the retry.
                Err(_) if node == self.identity.node => self.not_appended(number),
                Err(leader) => {
                    let asker = Asker { node, life, number };
                    self.send_answer(id, asker, Outcome::NotLeader(leader), out);
                }
            }
        }
    }
}

impl Group {
    /// Whether its state is the one that the next entry will meet, and scripts can be tried on it.
    pub(crate) fn may_rehearse(&self, planted: Planted) -> bool {
        let is_last = self.machine.applied() == self.raft.last_index();
        let is_last = is_last || planted.is(Mutant::RehearseEarly);
        is_last && self.raft.is_leading() && self.machine.rehearses()
    }

    /// Until when its writers give way to a learner.
    fn rest(&mut self, now: Instant, timeout: Duration) -> Option<Instant> {
        // No sooner: one that falls silent now and then would be on trial for ever.
        self.rounds.chase.take_if(|_| self.raft.configuration().learners.is_empty());
        let gap = Gap { matched: self.raft.last_learner(now)?, last: self.raft.last_index() };
        let begin = || Box::new(Chase::new(now, gap, timeout));
        self.rounds.chase.get_or_insert_with(begin).rest(now, gap)
    }

    /// The core has committed more.
    pub(crate) fn round_trips(&mut self, now: Instant) {
        self.rounds.committed(now, self.raft.commit_index());
    }
}

#[cfg(test)]
mod tests;
