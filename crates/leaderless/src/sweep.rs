//! What an owner does now and then: it asks the others whether they still hold hints, compares itself with each owner
//! (`compare`), and cleans up (`clean`).
//!
//! A sweep is whole if everybody has answered and nobody held a hint. Then everything that was acknowledged before it
//! began is known here: it was on a disk by then; a hint of it has come home, or there was none; and after that every
//! owner was asked.
//!
//! That holds only while the others forget nothing. One that is retired does (`members`), and may be a learner again
//! before this one has heard of either. So answers name their *incarnation*, and a sweep hears one of each replica.

use crate::compare::Comparison;
use crate::fence::LAST_DOT;
use crate::state::Timer;
use crate::step::Handled;
use crate::{Ignored, Leaderless, Message};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use clock::{Dots, Hybrid};
use protocol::{Effects, Mutant, NodeId, NodeSet, Now};
use stdx::Duration;

/// Pauses grow up to this while nothing happens.
const LONGEST: Duration = Duration::from_secs(60);
/// A question is asked so many times before its owner is given up.
const TRIES: u32 = 3;

/// What a whole sweep has found out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Whole {
    /// What all owners had seen.
    pub(crate) seen: Option<Dots>,
    /// Nobody writes anything with an earlier stamp any more.
    pub(crate) horizon: Option<Hybrid>,
    /// Up to which dot the writes of each replica had been acknowledged or given up.
    pub(crate) settled: BTreeMap<NodeId, u64>,
}

impl Whole {
    fn hear(&mut self, id: NodeId, (settled, horizon): (u64, Hybrid), clock: Option<&Dots>) {
        self.settled.insert(id, settled);
        self.horizon = Some(self.horizon.map_or(horizon, |before| before.min(horizon)));
        match (&mut self.seen, clock) {
            (Some(seen), Some(clock)) => seen.intersect(clock),
            (None, Some(clock)) => self.seen = Some(clock.clone()),
            (_, None) => {}
        }
    }
}

/// Where the sweep is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sweep {
    /// Names the question after hints, or whether a retired owner may forget.
    pub(crate) ticket: u64,
    /// Who has yet to answer it.
    waiting: NodeSet,
    /// Which incarnation of each replica has answered first.
    pub(crate) heard: BTreeMap<NodeId, Option<u64>>,
    /// Owners still to be compared with.
    rest: Vec<NodeId>,
    /// The comparison under way.
    pub(crate) comparison: Option<Comparison>,
    /// What was found so far, as long as the sweep may still be whole.
    pub(crate) found: Option<Whole>,
    /// What the last whole one found.
    pub(crate) last: Option<Whole>,
    /// The rest after this one.
    pause: Duration,
    /// Whether anything has changed since it began.
    pub(crate) news: bool,
    /// So many more times it tries again at once, until one is whole: clients may be waiting for it (`slice`).
    hasty: u32,
}

impl Sweep {
    /// One that somebody waits for.
    pub(crate) fn awaited() -> Sweep {
        Sweep { hasty: 5 * TRIES, ..Sweep::default() }
    }

    /// Whether it tries again at once.
    fn insists(&mut self) -> bool {
        let insists = self.last.is_none() && self.hasty > 0;
        self.hasty -= u32::from(insists);
        insists
    }
}

impl Leaderless {
    /// Whether all replicas understand incarnations. Without them a sweep goes on with one that has forgotten.
    pub fn set_incarnations(&mut self, incarnations: bool) {
        self.incarnations = incarnations;
    }

    pub(crate) fn named_incarnation(&self) -> Option<u64> {
        self.incarnations.then_some(self.incarnation)
    }

    /// It is time for the next sweep, or somebody did not answer.
    pub(crate) fn sweep_due(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        if !self.config.owns() {
            return self.ask_to_leave(now, out);
        }
        if let Some(comparison) = &mut self.sweep.comparison {
            if !core::mem::take(&mut comparison.pause).is_zero() {
                self.be_patient(now);
                return self.compare(out);
            }
            comparison.tries += 1;
            if comparison.tries < TRIES {
                self.be_patient(now);
                return self.compare(out);
            }
            self.silent.insert(comparison.with);
            return self.give_up_comparison(now, out);
        }
        if !self.sweep.waiting.is_empty() && self.sweep.insists() {
            return self.ask_for_hints(now, out);
        }
        if !self.sweep.waiting.is_empty() {
            let silent = core::mem::take(&mut self.sweep.waiting);
            silent.iter().for_each(|id| _ = self.silent.insert(id));
            self.sweep.found = None;
            return self.next_owner(now, out);
        }
        self.begin_sweep(now, out);
    }

    fn begin_sweep(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.config.owns(), "only owners sweep");
        assert!(self.sweep.rest.is_empty(), "the last sweep is not over");
        let (me, ticket) = (self.config.id, self.ticket());
        let mut rest = self.config.keepers();
        rest.remove(me);
        // One that was an other lately may still hold hints as well, and so may this one.
        let all: NodeSet = rest.iter().chain(self.config.others.iter()).collect();
        let guests = core::mem::take(&mut self.guests);
        let sweep = &mut self.sweep;
        (sweep.news, sweep.ticket) = (false, ticket);
        sweep.heard.clear();
        sweep.found = (self.hints.len() == 0).then(Whole::default);
        sweep.rest = rest.iter().chain(guests.iter()).collect();
        self.rng.shuffle(&mut sweep.rest);
        sweep.waiting = all;
        self.ask_for_hints(now, out);
    }

    fn ask_for_hints(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.sweep.comparison.is_none(), "it compares before all have answered");
        let (ticket, stamp) = (self.sweep.ticket, self.stamp);
        let fence = self.fences.then(|| self.fence());
        let is_own = fence.as_ref().is_none_or(|fence| self.raise(fence, out));
        assert!(is_own, "it disagrees with itself about the members");
        for id in self.sweep.waiting.iter() {
            // Early: a question promises nothing.
            out.send_early(id, Message::Owing { ticket, stamp, fence: fence.clone() });
        }
        self.be_patient(now);
        if self.sweep.waiting.is_empty() {
            self.next_owner(now, out);
        }
    }

    fn be_patient(&mut self, now: Now) {
        let patience = match &self.sweep.comparison {
            Some(it) => self.patience(now, [it.with]).max(self.config.patience * it.patience()),
            None => self.patience(now, self.sweep.waiting.iter()),
        };
        self.timers.set(Timer::Sweep, Some(now.mono + patience));
    }

    /// An owner asks whether hints are held here.
    pub(crate) fn on_owing(
        &mut self,
        from: NodeId,
        (ticket, fence): (u64, Option<crate::Fence>),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let is_covered = fence.is_none_or(|fence| self.raise(&fence, out));
        // What a retired owner knows is as good as a hint; so is what one knows whom the sweep passes over.
        let hints = self.hints.len() as u64 + u64::from(self.is_retired() || !is_covered);
        let ((settled, horizon), incarnation) = (self.outlook(), self.named_incarnation());
        out.send(from, Message::Owes { ticket, hints, settled, horizon, incarnation });
        Ok(())
    }

    /// The answer.
    pub(crate) fn on_owes(
        &mut self,
        now: Now,
        (from, incarnation): (NodeId, Option<u64>),
        (ticket, hints): (u64, u64),
        said: (u64, Hybrid),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if ticket != self.sweep.ticket || !self.sweep.waiting.remove(from) {
            return Err(Ignored::NotAsked);
        }
        let before = self.sweep.heard.insert(from, incarnation);
        assert!(before.is_none(), "it was waited for, and had answered");
        if hints > 0 && !self.config.planted.is(Mutant::CloseDespiteHints) {
            self.sweep.found = None;
        }
        if let Some(found) = &mut self.sweep.found {
            found.hear(from, said, None);
        }
        if self.sweep.waiting.is_empty() {
            self.next_owner(now, out);
        }
        Ok(())
    }

    /// What it has fetched stays; the other's clock is not taken over, and the sweep is not whole.
    pub(crate) fn give_up_comparison(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.sweep.comparison.is_some(), "there is none to give up");
        (self.sweep.comparison, self.sweep.found) = (None, None);
        self.next_owner(now, out);
    }

    /// Compares itself with the next owner, or ends the sweep.
    fn next_owner(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.sweep.comparison.is_none(), "one comparison at a time");
        match self.sweep.rest.pop() {
            Some(owner) => {
                self.sweep.comparison = Some(Comparison::new(owner, now.mono));
                self.be_patient(now);
                self.compare(out);
            }
            None => self.end_sweep(now, out),
        }
    }

    /// A question of the comparison was answered. Was it the last?
    pub(crate) fn compared(&mut self, now: Now, over: bool, out: &mut Effects<Leaderless>) {
        self.be_patient(now);
        if !over {
            let pause = self.sweep.comparison.as_ref().map_or(Duration::ZERO, |it| it.pause);
            if !pause.is_zero() {
                self.timers.set(Timer::Sweep, Some(now.mono + pause));
            }
            return;
        }
        assert!(self.sweep.waiting.is_empty(), "it compares before all have answered");
        let Comparison { with, said, begun, .. } =
            self.sweep.comparison.take().expect("it was just answered");
        self.caught_up(with, begun);
        let (clock, settled, horizon) = said.expect("every comparison begins with sums");
        assert_ne!(with, self.config.id, "it has met itself");
        if self.met.insert(with) {
            self.met_at = self.log.end();
        }
        if let Some(found) = &mut self.sweep.found {
            found.hear(with, (settled, horizon), Some(&clock));
        }
        self.next_owner(now, out);
    }

    /// Replicas whose dots are in the clock, and who can no longer say what they have settled: it is all. Only fences
    /// show that the others have stopped hearing them, too.
    fn gone(&self) -> impl Iterator<Item = NodeId> {
        let closes = self.fences && !self.config.planted.is(Mutant::LeaveGapsOfGone);
        let all = self.table.clock.all().ranges().map(|(id, ..)| id);
        all.filter(move |id| closes && self.config.is_gone(*id))
    }

    fn end_sweep(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.sweep.waiting.is_empty(), "somebody has yet to answer");
        let found = self.sweep.found.take();
        let quiet = found.is_some() && !self.sweep.news && self.table.graves() == 0;
        if let Some(mut found) = found {
            let outlook = self.outlook();
            found.hear(self.config.id, outlook, Some(self.table.clock.all()));
            found.settled.extend(self.gone().map(|id| (id, LAST_DOT)));
            let before = self.sweep.last.replace(found);
            if let Some(before) = before {
                self.clean(now, before, out);
            }
        }
        self.free_expired(now);
        if self.sweep.insists() {
            return self.be_patient(now);
        }
        let shortest = self.config.sweep;
        let longest =
            LONGEST.min(self.config.staleness.map_or(LONGEST, |age| age / 4)).max(shortest);
        let pause = if quiet { (2 * self.sweep.pause).clamp(shortest, longest) } else { shortest };
        self.sweep.pause = pause;
        // What has expired is freed when one ends.
        let pause =
            self.table.due.overdue_in(now.wall).map_or(pause, |it| it.clamp(shortest, pause));
        let pause = self.rng.span(pause * 3 / 4, pause * 5 / 4);
        self.timers.set(Timer::Sweep, Some(now.mono + pause));
    }

    /// Something has changed: the next sweep comes soon.
    pub(crate) fn hurry(&mut self, now: Now) {
        self.sweep.news = true;
        let soon = now.mono + self.config.sweep;
        if self.sweep.pause > self.config.sweep
            && self.timers.get(Timer::Sweep).is_some_and(|at| at > soon)
        {
            self.sweep.pause = self.config.sweep;
            self.timers.set(Timer::Sweep, Some(soon));
        }
    }
}
