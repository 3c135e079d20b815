//! Epochs: who the owners are, what a replica has promised, and how operations go from one to the next.
//!
//! Who opens an epoch has consensus for it, so two replicas never know two sets of owners for one. They hear of it one
//! after the other. Whoever asks in another epoch than the one asked is in is told, or tells: so an operation needs the
//! owners to go on, and nobody else.

use crate::state::{Operation, Phase, Wish};
use crate::step::Handled;
use crate::{Abd, Configuration, Ignored, Message, Record, Standing};
use alloc::vec::Vec;
use protocol::{Effects, Mutant, NodeId, NodeSet, Position};

impl Abd {
    /// Who the owners are, as far as is known here.
    pub fn configuration(&self) -> &Configuration {
        &self.standing.configuration
    }

    /// Whether this replica is one of them.
    pub fn is_owner(&self) -> bool {
        self.owners().contains(self.config.id)
    }

    /// Whether it has promised to answer nobody before there is another epoch.
    pub fn is_sealed(&self) -> bool {
        self.standing.promised > self.epoch()
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.standing.configuration.epoch
    }

    pub(crate) fn owners(&self) -> &NodeSet {
        &self.standing.configuration.owners
    }

    /// Whether others count on what it holds: as an owner, or because it may be one soon.
    pub(crate) fn keeps(&self) -> bool {
        self.is_owner() || self.is_sealed()
    }

    /// Takes the next record of a log that is not in memory at once. Only before the first step.
    pub fn recall(&mut self, at: Position, record: Record) {
        self.wrote(at, record);
    }

    /// A record of this replica: written now, or found at its start.
    pub(crate) fn wrote(&mut self, at: Position, record: Record) {
        let bytes = record.size();
        match record {
            Record::Register { key, version } => self.table.wrote(at, bytes, key, version),
            Record::Forgotten(keys) => keys.iter().for_each(|key| self.table.forget(key)),
            Record::Standing(standing) => {
                self.standing = standing;
                self.table.stands(at, bytes);
                if !self.keeps() {
                    self.table.clear();
                }
            }
        }
    }

    /// Writes down in which epoch it is, and what it has promised.
    pub(crate) fn stand(&mut self, standing: Standing, out: &mut Effects<Abd>) {
        assert!(standing.promised >= self.standing.promised, "a promise is taken back");
        assert!(standing.configuration.epoch >= self.epoch(), "back to an earlier epoch");
        let record = Record::Standing(standing);
        let at = out.persist(record.clone());
        self.wrote(at, record);
    }

    /// Never answers in an epoch before this one again. What is sent from now on says so only when it is durable.
    pub(crate) fn promise(&mut self, epoch: u64, out: &mut Effects<Abd>) {
        if epoch <= self.standing.promised {
            return;
        }
        if self.config.planted.is(Mutant::ForgetSeal) && self.is_owner() {
            self.standing.promised = epoch;
            return;
        }
        self.stand(Standing { promised: epoch, ..self.standing.clone() }, out);
    }

    /// Whether an owner answers somebody who asks in this epoch.
    pub(crate) fn admit(&mut self, from: NodeId, epoch: u64, out: &mut Effects<Abd>) -> Handled {
        if epoch != self.epoch() {
            self.tell(from, out);
            return Err(Ignored::OtherEpoch);
        }
        if !self.is_owner() {
            return Err(Ignored::NotAnOwner);
        }
        if self.is_sealed() {
            self.refused.insert(from);
            return Err(Ignored::Sealed);
        }
        Ok(())
    }

    /// Says who the owners are.
    pub(crate) fn tell(&self, to: NodeId, out: &mut Effects<Abd>) {
        if to != self.config.id {
            // Early: others have decided it, and hold it.
            out.send_early(to, Message::Configured(self.configuration().clone()));
        }
    }

    /// Another replica says who the owners are.
    pub(crate) fn on_configured(
        &mut self,
        from: NodeId,
        configuration: Configuration,
        out: &mut Effects<Abd>,
    ) -> Handled {
        if configuration.epoch < self.epoch() {
            self.tell(from, out);
        }
        self.on_opened(configuration, out)
    }

    /// An epoch was opened.
    pub(crate) fn on_opened(
        &mut self,
        configuration: Configuration,
        out: &mut Effects<Abd>,
    ) -> Handled {
        if configuration.epoch <= self.epoch() {
            return Err(Ignored::OtherEpoch);
        }
        if configuration.owners.len() != self.owners().len() {
            return Err(Ignored::Malformed);
        }
        let later = |it: &u64| *it > configuration.epoch;
        let wanted = self.change.as_ref().map(|joining| joining.wanted.epoch).filter(later);
        if wanted.is_none() {
            self.change = None;
            self.fetch_again = None;
        }
        let mut promised = self.standing.promised;
        if !configuration.owners.contains(self.config.id) {
            // It goes on fetching for a later epoch, and must not lose what it has.
            promised = promised.max(wanted.unwrap_or(0));
        }
        self.stand(Standing { configuration, promised }, out);
        assert!(self.keeps() || self.table.len() == 0, "others keep the registers");
        for waiting in core::mem::take(&mut self.refused).iter() {
            self.tell(waiting, out);
        }
        self.carry_over(out);
        Ok(())
    }

    /// What is under way goes on in the new epoch. Each operation gets another ticket, so no answer of an earlier epoch
    /// counts: an owner of both may have given it before it fetched what others held.
    fn carry_over(&mut self, out: &mut Effects<Abd>) {
        let tickets: Vec<u64> = self.operations.iter().map(|(ticket, _)| ticket).collect();
        for before in tickets {
            let counts = self.config.planted.is(Mutant::CountOldAnswers);
            let ticket = if counts { before } else { self.next_ticket() };
            let tags_anew = self.config.planted.is(Mutant::TagAnew);
            let operation = self.operations.get_mut(&before).expect("it is under way");
            match &mut operation.phase {
                Phase::Query(_) | Phase::Store { .. } if counts => {}
                Phase::Query(heard) => heard.clear(),
                Phase::Store { .. } if tags_anew && matches!(operation.wish, Wish::Write(_)) => {
                    operation.phase = Phase::Query(Default::default());
                }
                // With the tag that it has: owners may hold it already, and others have read it.
                Phase::Store { holders, .. } => holders.clear(),
            }
            self.operations.rename(before, ticket);
            self.ask_again(ticket, out);
        }
    }

    /// Asks all owners that an operation still waits for.
    pub(crate) fn ask_again(&mut self, ticket: u64, out: &mut Effects<Abd>) {
        let Operation { phase, .. } = &self.operations[&ticket];
        match phase {
            Phase::Query(_) => self.ask(ticket, out),
            Phase::Store { .. } => self.spread(ticket, out),
        }
    }
}
