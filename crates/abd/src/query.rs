//! The first phase: R owners say what is the newest version that they hold.

use crate::state::{Operation, Phase, Wish};
use crate::step::Handled;
use crate::{Abd, Ignored, Message, Tag, Version};
use alloc::collections::BTreeMap;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet, Now};
use stdx::{Bytes, Patience};

/// Who holds what.
pub(crate) type Heard = BTreeMap<NodeId, Version>;

impl Abd {
    /// The host wants to read or to write.
    pub(crate) fn begin(
        &mut self,
        now: Now,
        (context, key, wish): (u64, Bytes, Wish),
        out: &mut Effects<Abd>,
    ) {
        let ticket = self.next_ticket();
        let writes = matches!(wish, Wish::Write(_)) && self.is_owner();
        let newest =
            (writes && self.config.planted.is(Mutant::TagUnasked)).then(|| self.table.get(&key));
        let operation = Operation { context, key, wish, phase: Phase::Query(Heard::new()) };
        self.operations.begin(ticket, operation, self.again(now), now.mono + self.config.give_up);
        match newest {
            Some(newest) => self.propagate(ticket, newest, NodeSet::new(), out),
            None => self.ask(ticket, out),
        }
    }

    /// An operation is asked again if it takes much longer than the owners that answer have taken lately.
    pub(crate) fn again(&self, now: Now) -> Instant {
        let learns = !self.config.planted.is(Mutant::FixedPatience);
        let longest = |phase: &Patience| {
            phase.with(self.owners().iter().filter(|id| learns && phase.has_heard(now.mono, *id)))
        };
        now.mono + longest(&self.queries).max(longest(&self.stores))
    }

    /// Names an operation in an epoch.
    pub(crate) fn next_ticket(&mut self) -> u64 {
        self.tickets += 1;
        self.tickets
    }

    /// Asks all owners that have not answered.
    pub(crate) fn ask(&self, ticket: u64, out: &mut Effects<Abd>) {
        let Operation { key, phase: Phase::Query(heard), .. } = &self.operations[&ticket] else {
            unreachable!("it has been answered");
        };
        let epoch = self.epoch();
        for owner in self.owners().iter().filter(|owner| !heard.contains_key(owner)) {
            if owner == self.config.id {
                if !self.is_sealed() {
                    self.answer(owner, ticket, key, out);
                }
                continue;
            }
            let key = key.clone();
            let query = match epoch {
                0 => Message::Query { ticket, key },
                _ => Message::QueryIn { epoch, ticket, key },
            };
            out.send_early(owner, query); // Early: a question promises nothing.
        }
    }

    /// Another replica asks.
    pub(crate) fn on_query(
        &mut self,
        from: NodeId,
        (epoch, ticket, key): (u64, u64, &Bytes),
        out: &mut Effects<Abd>,
    ) -> Handled {
        self.admit(from, epoch, out)?;
        self.answer(from, ticket, key, out);
        Ok(())
    }

    /// Says what a register holds, once that is durable: the writes of others are not waited for.
    fn answer(&self, to: NodeId, ticket: u64, key: &Bytes, out: &mut Effects<Abd>) {
        assert!(self.is_owner() && !self.is_sealed(), "it answers, and must not");
        let (version, rests_on) = self.table.find(key);
        let answer = Message::Answer { ticket, version };
        if rests_on.is_none_or(|at| at < out.durable())
            || self.config.planted.is(Mutant::AnswerBeforeSync)
        {
            // Early: after a crash it is in this epoch and holds this tag, or later ones.
            out.send_early(to, answer);
        } else {
            out.send(to, answer);
        }
    }

    /// An owner says what it holds.
    pub(crate) fn on_answer(
        &mut self,
        from: NodeId,
        (ticket, version): (u64, Version),
        out: &mut Effects<Abd>,
    ) -> Handled {
        let operation = self.operations.get_mut(&ticket).ok_or(Ignored::NotAsked)?;
        let Phase::Query(heard) = &mut operation.phase else { return Err(Ignored::NotAsked) };
        if !self.standing.configuration.owners.contains(from) {
            return Err(Ignored::NotAnOwner);
        }
        if !version.tag.is_given() && version != Version::default() {
            return Err(Ignored::Malformed);
        }
        heard.insert(from, version);
        if heard.len() < self.config.answers {
            return Ok(());
        }
        let heard = core::mem::take(heard);
        let newest = heard.values().max_by_key(|version| version.tag).expect("R > 0").clone();
        let holds = |(id, version): (&NodeId, &Version)| (version.tag == newest.tag).then_some(*id);
        let holders: NodeSet = heard.iter().filter_map(holds).collect();
        assert!(!holders.is_empty(), "the newest, and nobody holds it");
        self.propagate(ticket, newest, holders, out);
        Ok(())
    }

    /// A tag that no write has had, higher than `newest`.
    pub(crate) fn next_tag(&mut self, newest: Tag) -> Tag {
        self.writes += 1;
        assert!(newest == Tag::default() || newest.is_given(), "a tag that no write can follow");
        let shared = self.config.planted.is(Mutant::ShareTags);
        let sequence = if shared { 0 } else { self.writes };
        let (writer, life) = (self.config.id, self.config.life);
        Tag { count: newest.count + 1, writer, life, sequence }
    }
}
