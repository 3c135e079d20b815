//! Read repair (section 4.5): whoever has answered and knows less than the others is told.
//!
//! As a rule in the background: no answer waits for it. With [`crate::Config::repairs_first`] an answer does, until
//! as many owners as a read asks have what it shows. Where any two sets of so many meet (2R > N), and nobody stands
//! in for them, no read that begins afterwards shows anything older, whoever it is for.

use crate::operation::{Operation, Task};
use crate::step::Handled;
use crate::table::Place;
use crate::{Ignored, Known, Leaderless, Message, Output};
use alloc::collections::BTreeMap;
use protocol::{Effects, Mutant, NodeId, NodeSet, Now};
use stdx::Duration;

/// Whether a replica knows of all that stands, and of nothing that was replaced.
fn is_current(known: &Known, all: &Known) -> bool {
    known.standing.keys().eq(all.standing.keys())
}

impl Leaderless {
    /// Answers a read; before that, if it must be, those that lack something have it.
    pub(crate) fn repair_and_answer(
        &mut self,
        now: Now,
        (context, place, need): (u64, Place, usize),
        (heard, all, age): (&BTreeMap<NodeId, Known>, Known, Option<Duration>),
        out: &mut Effects<Leaderless>,
    ) {
        let having = |has: fn(&Known, &Known) -> bool| -> NodeSet {
            heard.iter().filter(|(_, known)| has(known, &all)).map(|(id, _)| *id).collect()
        };
        let current = having(is_current);
        let early = self.config.planted.is(Mutant::AnswerBeforeRepair);
        if !self.config.repairs_first || early || self.config.tally(&current) >= need {
            self.repair(now, (&place, 0), (heard, &all), out);
            let holders = having(|known, all| {
                all.standing.keys().all(|dot| known.standing.contains_key(dot))
            });
            // Early: all of it is durable where it comes from, but for a hint here that nobody was promised yet.
            return out.output_early(Output::Read { context, known: all, holders, age });
        }
        assert!(!self.config.sloppy, "who stands in for an owner is not asked again");
        let ticket = self.ticket();
        let asked = heard.keys().copied().collect();
        let task = Task::Repair { need, known: all.clone(), holders: current, age };
        self.begin(now, ticket, Operation { context, place: place.clone(), asked, task });
        self.repair(now, (&place, ticket), (heard, &all), out);
    }

    /// Tells the owners among those that answered what the others knew.
    pub(crate) fn repair(
        &mut self,
        now: Now,
        (place, ticket): (&Place, u64),
        (heard, all): (&BTreeMap<NodeId, Known>, &Known),
        out: &mut Effects<Leaderless>,
    ) {
        // A hint that a crash may yet take must not live on in a repair, which no fence stops.
        let is_unsure = self.hints.is_kept(place) && self.records_end(place) > out.durable();
        if is_unsure || self.config.planted.is(Mutant::SkipReadRepair) {
            return;
        }
        for (id, known) in heard {
            if self.config.votes(*id) && !is_current(known, all) {
                self.tell(now, *id, (ticket, place, all), out);
            }
        }
    }

    fn tell(
        &mut self,
        now: Now,
        to: NodeId,
        (ticket, place, all): (u64, &Place, &Known),
        out: &mut Effects<Leaderless>,
    ) {
        if to == self.config.id {
            self.take(now, to, (ticket, place, all, None), out);
        } else {
            let (key, known, under) = (place.1.clone(), all.clone(), self.config.under());
            // Early: what is repaired is durable elsewhere.
            out.send_early(
                to,
                Message::Store { ticket, key, known, owed: None, is_new: false, under },
            );
        }
    }

    /// Somebody has not said that it has what a read will show: any other owner will do.
    pub(crate) fn repair_more(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let operation = self.operations.get_mut(&ticket).expect("it is under way");
        let Task::Repair { need, known, holders, .. } = &operation.task else { return };
        assert!(self.config.tally(holders) < *need, "enough have it");
        let others: NodeSet = self.config.voters().filter(|id| !holders.contains(*id)).collect();
        others.iter().for_each(|id| _ = operation.asked.insert(id));
        let (place, known) = (operation.place.clone(), known.clone());
        for id in others.iter() {
            self.tell(now, id, (ticket, &place, &known), out);
        }
    }

    /// An owner has what a read will show.
    pub(crate) fn on_repaired(
        &mut self,
        from: NodeId,
        ticket: u64,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let operation = self.operations.get_mut(&ticket).ok_or(Ignored::NotAsked)?;
        let Task::Repair { holders, .. } = &mut operation.task else {
            return Err(Ignored::Malformed);
        };
        if !operation.asked.contains(from) || !holders.insert(from) {
            return Err(Ignored::NotAsked);
        }
        self.count_repairs(ticket, out);
        Ok(())
    }

    /// A read is answered when enough have what it shows.
    pub(crate) fn count_repairs(&mut self, ticket: u64, out: &mut Effects<Leaderless>) {
        let Task::Repair { need, holders, .. } = &self.operations[&ticket].task else { return };
        if self.config.tally(holders) < *need {
            return;
        }
        let Operation { context, task, .. } = self.end(ticket);
        let Task::Repair { known, holders, age, .. } = task else { unreachable!("just seen") };
        assert!(!holders.is_empty(), "an answer that rests on nobody");
        // Early: so many disks have it.
        out.output_early(Output::Read { context, known, holders, age });
    }
}
