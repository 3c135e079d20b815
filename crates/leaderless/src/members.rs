//! Keys get other owners, one at a time, while they are read and written.
//!
//! 1. The new one is a **learner**: writes reach it, and it compares itself with the owners, but it does not count, and
//!    nobody reads from it.
//! 2. When it has been through all owners ([`Leaderless::has_met`]), the host says that it is one, and who is none any
//!    more.
//! 3. Who is **retired** takes nothing more, and asks the owners whether they know all that it knows. Whoever does not
//!    compares itself with it. When a majority does, it forgets.
//!
//! Replicas hear of a change one after the other, so for a while some count with other owners than the rest: that
//! quorums overlap all the same is the matter of `epoch`. Even without it nothing is lost, since the retired one goes
//! only when what it knows is known, and until then no sweep is whole: no tombstone is forgotten, no gap is closed.

use crate::operation::Task;
use crate::state::Timer;
use crate::step::Handled;
use crate::sweep::Sweep;
use crate::{Config, Ignored, Leaderless, Members, Message, Record};
use alloc::vec::Vec;
use clock::Dots;
use protocol::{Effects, Mutant, NodeId, Now, Position, quorum};
use stdx::Litter;

impl Leaderless {
    /// Who is there, as far as is known here.
    pub fn members(&self) -> Members {
        let Config { epoch, learner, replaced, next, leaves, gives, .. } = self.config;
        let (owners, others) = (self.config.owners.clone(), self.config.others.clone());
        Members { epoch, owners, learner, replaced, others, next, leaves, gives }
    }

    /// Whether this replica has taken over all that `owner` knew, since it is a learner.
    pub fn has_met(&self, owner: NodeId) -> bool {
        self.met.contains(owner)
    }

    /// What it has taken over from those is in the records before this place. Until they are durable nobody must hear
    /// that it has met them.
    pub fn met_at(&self) -> Position {
        self.met_at
    }

    /// Whether it may hold what nobody else does: a hint, or what it knew as an owner.
    pub fn owes(&self) -> bool {
        self.hints.len() > 0 || self.is_retired()
    }

    /// Whether this replica was an owner, and is needed still.
    pub(crate) fn is_retired(&self) -> bool {
        !self.config.owns() && !self.table.clock.all().is_empty()
    }

    /// Nodes have come or gone, or keys have other owners. A sweep that is under way has asked others than these, and
    /// proves nothing.
    pub(crate) fn meet(&mut self, now: Now, members: Members, out: &mut Effects<Leaderless>) {
        let members = match self.config.under() {
            Some(known) if known.epoch > members.epoch => members.under(&known),
            _ => members,
        };
        if members == self.members() {
            return;
        }
        let is_newer = members.epoch > self.config.epoch;
        self.config = self.config.clone().among(members);
        self.check_members();
        let keepers = self.config.keepers();
        for operation in self.operations.values_mut() {
            if let Task::Spread { missing, acks, .. } = &mut operation.task {
                // What is on its way goes to those who are to have it now.
                let instead =
                    |id| missing.get(&id).copied().flatten().filter(|by| !keepers.contains(*by));
                let lack = keepers.iter().filter(|id| !acks.contains(*id));
                *missing = lack.map(|id| (id, instead(id))).collect();
            }
        }
        // The learner that has a write may be an owner now, and nobody else be left to answer.
        let tickets: Vec<u64> = self.operations.iter().map(|(ticket, _)| ticket).collect();
        for ticket in tickets {
            match self.operations[&ticket].task {
                Task::Repair { .. } => self.count_repairs(ticket, out),
                _ => self.count_acks(now, ticket, out),
            }
        }
        if is_newer {
            self.enter_epoch(now, out);
        }
        (self.sweep, self.cleaning) = (Sweep::default(), None);
        self.met = Default::default();
        self.timers.set(Timer::Clean, None);
        self.sweep_on(now);
        if self.sweeps() && self.config.votes(self.config.id) && !self.is_owner() {
            // Joint quorums are the harder ones to get, and last until the learner has met all again.
            self.timers.set(Timer::Sweep, Some(now.mono));
        }
    }

    pub(crate) fn check_members(&self) {
        let Config { owners, learner, replaced, epoch, .. } = &self.config;
        assert!(!owners.is_empty(), "a partition without owners");
        assert!(learner.is_none_or(|id| !owners.contains(id)), "an owner learns to be one");
        let is_joint = |id| owners.contains(id) && learner.is_some() && *epoch > 0;
        assert!(replaced.is_none_or(is_joint), "{replaced:?} is joint with nobody");
        let keepers = self.config.keepers();
        assert!(self.config.id != crate::slice::IMPORTER, "its dots would be taken for copies");
        assert_eq!(keepers.overlap(&self.config.others), 0, "an owner that is none");
        let known = self.config.owns() || self.config.others.contains(self.config.id);
        assert!(known, "{} is a stranger", self.config.id);
    }

    /// Arms the next sweep, of an owner or of one that wants to forget.
    pub(crate) fn sweep_on(&mut self, now: Now) {
        let sweeps = self.sweeps();
        self.timers.set(Timer::Sweep, sweeps.then(|| now.mono + self.config.sweep));
    }

    pub(crate) fn sweeps(&self) -> bool {
        !self.config.sweep.is_zero() && (self.config.owns() || self.is_retired())
    }

    /// A retired owner asks whether it may forget.
    pub(crate) fn ask_to_leave(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(self.is_retired(), "it has nothing to forget");
        let ticket = self.ticket();
        self.sweep.ticket = ticket;
        self.met = Default::default();
        for owner in self.config.owners.iter() {
            let clock = self.table.clock.all().clone();
            out.send(owner, Message::Leave { ticket, clock });
        }
        self.sweep_on(now);
    }

    /// One that was an owner asks. What it knows and this one does not is fetched with the next sweep.
    pub(crate) fn on_leave(
        &mut self,
        now: Now,
        from: NodeId,
        (ticket, clock): (u64, &Dots),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.config.owners.contains(self.config.id) || self.config.keeps(from) {
            return Err(Ignored::NotAnOwner);
        }
        if self.table.clock.all().covers(clock) || self.config.planted.is(Mutant::LeaveUnheard) {
            out.send(from, Message::Left { ticket });
        } else {
            self.guests.insert(from);
            self.hurry(now);
        }
        Ok(())
    }

    /// An owner knows all that this one did.
    pub(crate) fn on_left(
        &mut self,
        now: Now,
        from: NodeId,
        ticket: u64,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.is_retired() || ticket != self.sweep.ticket {
            return Err(Ignored::NotAsked);
        }
        assert!(!self.config.owns(), "an owner forgets");
        self.met.insert(from);
        if self.met.len() >= quorum::majority(self.config.owners.len()) {
            self.forget_keys();
            let record = Record::Left { given: self.counter.written };
            self.log.wrote(out.reached(), None, &record);
            out.persist(record);
            if !self.fenced.is_empty() || self.config.epoch > 0 {
                self.write_clock(out); // That record has taken the place of the one with these.
            }
            self.sweep_on(now);
        }
        Ok(())
    }

    /// All that it knew as an owner is void.
    pub(crate) fn forget_keys(&mut self) {
        core::mem::take(&mut self.table).throw_into(&mut self.litter);
        self.log.forget_keys(self.hints.iter().filter_map(|(_, it)| it.at), &mut self.litter);
        self.touched = None;
        self.incarnation += 1;
        self.compared.clear();
        assert!(!self.is_retired(), "it has forgotten, and knows something");
    }

    /// What it has given up since the last call: the host frees that when it has time.
    pub fn take_litter(&mut self) -> Litter {
        core::mem::take(&mut self.litter)
    }

    /// Nobody needs the replica any more.
    pub fn dissolve(mut self) -> Litter {
        self.litter.add(core::mem::take(&mut self.hints.keys));
        self.litter.add(core::mem::take(&mut self.hints.due.0));
        self.forget_keys();
        self.litter
    }
}
