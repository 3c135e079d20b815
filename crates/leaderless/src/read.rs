//! Reads: as many replicas as asked for say what they know.

use crate::age::{self, Ages};
use crate::operation::{Operation, Task, Then};
use crate::step::Handled;
use crate::table::{Place, place};
use crate::{Failure, Ignored, Known, Leaderless, Message, Output};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use clock::Dots;
use protocol::{Effects, Mutant, NodeId, Now};
use stdx::{Bytes, Duration};

/// So many questions are remembered, and then none: whoever is forgotten asks once more.
const BRIEFED: usize = 1 << 16;

impl Leaderless {
    /// The host wants to read.
    pub(crate) fn on_read(
        &mut self,
        now: Now,
        context: u64,
        key: &Bytes,
        (answers, at_once, floor, alone): (usize, usize, Dots, bool),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let answers = answers.clamp(1, self.config.owners.len());
        let then = Then::Answer { answers, at_once, floor, alone };
        self.gather(now, (context, place(key), answers), then, out);
        Ok(())
    }

    /// Whether all replicas understand a question for an outline.
    pub fn set_outlines(&mut self, outlines: bool) {
        self.outlines = outlines;
    }

    /// Asks replicas for what they know of a key.
    pub(crate) fn gather(
        &mut self,
        now: Now,
        (context, place, need): (u64, Place, usize),
        then: Then,
        out: &mut Effects<Leaderless>,
    ) {
        let ticket = self.ticket();
        let task = Task::Gather { need, heard: BTreeMap::new(), ages: Ages::new(), then };
        self.begin(now, ticket, Operation { context, place, asked: Default::default(), task });
        self.ask_more(now, ticket, out);
    }

    /// Asks as many as are missing, those first that are likely to answer soon, and more owners if the reader wants the
    /// fastest; once some have not answered, all owners that are left, and only then whoever stands in for them.
    pub(crate) fn ask_more(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let order = self.preference(now);
        assert!(!order.is_empty(), "nobody to ask");
        let operation = self.operations.get_mut(&ticket).expect("it is under way");
        let Task::Gather { need, heard, then, .. } = &operation.task else { return };
        assert!(heard.len() <= operation.asked.len(), "more have answered than were asked");
        let fresh = order.iter().copied().filter(|id| !operation.asked.contains(*id));
        let is_behind = self.config.weigh(heard.keys().copied()) >= *need;
        let missing = self.config.surely(*need).saturating_sub(heard.len()).max(1);
        let more = fresh.clone().skip(missing).filter(|id| self.config.votes(*id));
        let more = more.take(then.at_once().saturating_sub(*need));
        let mut chosen: Vec<NodeId> = fresh.clone().take(missing).chain(more).collect();
        if !operation.asked.is_empty() {
            let owners: Vec<NodeId> = fresh.filter(|id| self.config.votes(*id)).collect();
            if !owners.is_empty() {
                chosen = owners;
            } else if is_behind && !chosen.is_empty() {
                chosen.extend(self.config.owners.iter());
            }
        }
        if chosen.is_empty() {
            // Everybody was asked: the question or the answer may have been lost, or what was missing have come.
            chosen = order.into_iter().filter(|id| is_behind || !heard.contains_key(id)).collect();
        }
        chosen.iter().for_each(|id| _ = operation.asked.insert(*id));
        let place = operation.place.clone();
        let alone = matches!(then, Then::Answer { alone: true, .. });
        let outline = self.outlines && then.needs_no_values(*need);
        for id in chosen {
            if id == self.config.id {
                self.answer(now, id, (ticket, &place, (alone, outline)), out);
            } else {
                let (key, under) = (place.1.clone(), self.config.under());
                // Early: a question promises nothing.
                out.send_early(id, Message::Read { ticket, key, alone, outline, under });
            }
        }
    }

    /// What this replica knows of a key: as an owner ([`crate::table::Table::whole`]), and for owners.
    pub(crate) fn known(&self, place: &Place, spare: usize, wanted: &Dots) -> Known {
        let mut known = self.table.whole(place, spare, wanted);
        if self.hints.is_kept(place) {
            known.merge(&self.hints.known(place));
        }
        if !self.config.owns() {
            known.seen.merge(&self.hints.met);
        }
        known
    }

    /// Whether its table may be read. Not before a learner is joint: it may be a former owner's, and empty.
    pub(crate) fn is_read(&self) -> bool {
        self.config.votes(self.config.id)
            || self.config.owns() && self.config.planted.is(Mutant::ReadAtLearner)
    }

    /// Another replica asks.
    pub(crate) fn on_asked(
        &mut self,
        now: Now,
        from: NodeId,
        (ticket, key, how): (u64, &Bytes, (bool, bool)),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        // Who takes it for an owner still would count what it has forgotten, or missed since, as an owner's word.
        let stands_in = self.config.sloppy && self.config.staleness.is_none();
        if !stands_in && !self.is_read() {
            return Err(Ignored::NotAnOwner);
        }
        self.answer(now, from, (ticket, &place(key), how), out);
        Ok(())
    }

    /// What a question is answered with. It does not say what its session has met of other keys, and that may be in no
    /// brief. But then it is asked again, and gets all of the clock.
    fn known_for(&mut self, (asker, ticket): (NodeId, u64), place: &Place) -> Known {
        let (mut spare, mut floor) = (self.config.spare_ranges, Dots::default());
        let is_in_pieces = self.table.clock.brief(spare).is_some();
        if !is_in_pieces || self.briefed.len() == BRIEFED {
            self.briefed.clear();
        }
        if is_in_pieces && !self.briefed.insert((asker, ticket)) {
            spare = usize::MAX;
        }
        assert!(self.briefed.len() <= BRIEFED, "more is remembered than there is room for");
        if is_in_pieces
            && asker == self.config.id
            && let Some(Task::Gather { then, .. }) = self.operations.get(&ticket).map(|it| &it.task)
        {
            floor = then.floor();
        }
        self.known(place, spare, &floor)
    }

    /// Says what it knows of a key, once that is durable.
    fn answer(
        &mut self,
        now: Now,
        to: NodeId,
        (ticket, place, (alone, outline)): (u64, &Place, (bool, bool)),
        out: &mut Effects<Leaderless>,
    ) {
        assert!(self.log.end() <= out.reached(), "a record that was not persisted");
        let is_durable =
            self.log.end() <= out.durable() || alone && self.records_end(place) <= out.durable();
        let known = self.known_for((to, ticket), place);
        let known = if outline { crate::outline(&known) } else { known };
        let answer = Message::Answer { ticket, known, ages: self.ages(now) };
        if is_durable || self.config.planted.is(Mutant::AnswerBeforeSync) {
            // Early: a crash takes nothing away that it rests on.
            out.send_early(to, answer);
        } else {
            out.send(to, answer);
        }
    }

    /// A replica says what it knows.
    pub(crate) fn on_answer(
        &mut self,
        now: Now,
        from: NodeId,
        (ticket, known, others): (u64, Known, Vec<(NodeId, Duration)>),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        self.hear_of(now, &known);
        let operation = self.operations.get_mut(&ticket).ok_or(Ignored::NotAsked)?;
        let Task::Gather { need, heard, ages, .. } = &mut operation.task else {
            return Err(Ignored::Malformed);
        };
        if !operation.asked.contains(from) {
            return Err(Ignored::NotAsked);
        }
        // An answer may overtake an earlier one, and its ages would vouch for that.
        heard.entry(from).and_modify(|before| before.merge(&known)).or_insert(known);
        age::hear(ages, from, others);
        if self.config.weigh(heard.keys().copied()) < *need {
            return Ok(());
        }
        if self.is_behind(ticket) {
            return self.ask_others(now, ticket, out);
        }
        let Operation { context, place, task, .. } = self.end(ticket);
        let Task::Gather { heard, ages, then, need } = task else { unreachable!("just seen") };
        // What is kept here for owners counts as well, though for no answer.
        let mut all = self.hints.known(&place);
        heard.values().for_each(|known| all.merge(known));
        assert!(heard.len() >= need, "too few have answered");
        let lacks_values = then.needs_no_values(need);
        match then {
            Then::Answer { answers, .. } => {
                assert!(!heard.is_empty(), "an answer that rests on nobody");
                let age = self.config.age(&ages);
                self.repair_and_answer(now, (context, place, answers), (&heard, all, age), out);
            }
            Then::Write(wish) => {
                if lacks_values && !self.config.planted.is(Mutant::RepairFromOutline) {
                    // Whatever was answered: none of them must be carried along as a sibling.
                    all.standing.keys().for_each(|dot| all.seen.insert(*dot));
                } else {
                    self.repair(now, (&place, 0), (&heard, &all), out);
                }
                // What hints have met is in pieces while they go home, and adds nothing to the hint of this key.
                let spare = self.config.spare_ranges;
                all.merge(&self.table.whole(&place, spare, &Dots::default()));
                if !self.config.owns() && self.hints.met.pieces() <= spare {
                    all.seen.merge(&self.hints.met);
                }
                self.write(now, (context, place), wish, &all, out);
            }
        }
        Ok(())
    }

    /// Whether those that answered have not seen all that the client has, or may lag by more than was declared. What is
    /// kept here for owners counts.
    fn is_behind(&self, ticket: u64) -> bool {
        let operation = &self.operations[&ticket];
        let Task::Gather { heard, ages, then, .. } = &operation.task else { return false };
        if matches!(then, Then::Answer { .. }) && self.config.is_stale(ages) {
            return true;
        }
        let floor = then.floor();
        if floor.is_empty() || self.config.planted.is(Mutant::IgnoreSession) {
            return false;
        }
        let mut seen = self.hints.known(&operation.place).seen;
        heard.values().for_each(|known| seen.merge(&known.seen));
        !seen.covers(&floor)
    }

    /// Somebody who knows more may be left. Else what is missing is on its way, and all are asked again when patience
    /// is over.
    pub(crate) fn ask_others(
        &mut self,
        now: Now,
        ticket: u64,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let asked = &self.operations[&ticket].asked;
        assert!(!asked.is_empty(), "nobody was asked, and all are behind");
        if self.config.voters().any(|id| !asked.contains(id)) {
            self.ask_again(now, ticket, out);
        }
        Ok(())
    }

    /// Too few answered in time.
    pub(crate) fn fail(&self, operation: Operation, out: &mut Effects<Leaderless>) {
        let context = operation.context;
        let of_read = |have, need| {
            if have >= need { Failure::Behind } else { Failure::TooFew { have, need } }
        };
        let failure = match operation.task {
            Task::Gather { need, heard, .. } => of_read(self.config.weigh(heard.into_keys()), need),
            Task::List { need, heard, .. } => of_read(self.config.weigh(heard.into_keys()), need),
            Task::Spread { answered: Some(_), .. } => return,
            Task::Repair { need, holders, .. } => {
                Failure::TooFew { have: self.config.tally(&holders), need }
            }
            Task::Spread { need, acks, .. } => {
                Failure::Unknown { have: self.config.tally(&acks), need }
            }
        };
        // Early: it says only what was not heard.
        out.output_early(Output::Failed { context, failure });
    }
}
