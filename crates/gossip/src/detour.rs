//! Ways around a link that is cut while both its ends live. Alfatafta, Alkhatib, Alquraan, Al-Kiswany, *Toward a
//! Generic Fault Tolerance Technique for Partial Network Partitioning*, OSDI 2020; that one member in between mostly
//! does: Andersen, Balakrishnan, Kaashoek, Morris, *Resilient Overlay Networks*, SOSP 2001.
//!
//! A probe that only a helper answers has found such a way, there and back. From then on the target is asked in every
//! period, directly and through a helper. After a whole period in which only a helper answered, that one is the way:
//! until another answers in its place, the target does, or it is given up. Whether to go that way is for the host to
//! say, which sees more of the link than these questions.
//!
//! A way may be far, or the helper busy; and busy for the very reason that no way is known, since what is not answered
//! is repeated. So until one is known, a helper's answer counts however late it comes. It ends no suspicion.

use crate::probe::Probe;
use crate::step::Handled;
use crate::watch::Watch;
use crate::{Gossip, Ignored, Message};
use alloc::vec;
use alloc::vec::Vec;
use protocol::{Effects, Mutant, NodeId};

/// So many questions are remembered that were put to helpers in vain.
pub(crate) const MOST_OPEN: usize = 64;

/// A member that answered others, and not this one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Detour {
    /// This period's question; none before the first.
    asked: Option<u64>,
    /// The helper that was the first to answer it.
    answered: Option<NodeId>,
    /// The last that was the first. One that is late once may be busy with what it passes on: it stays.
    via: Option<NodeId>,
}

impl Detour {
    /// A probe was answered by `helper`.
    pub(crate) fn found(helper: NodeId) -> Detour {
        Detour { asked: None, answered: Some(helper), via: None }
    }

    pub(crate) fn check(&self, target: NodeId) {
        assert!(![self.via, self.answered].contains(&Some(target)), "to {target} by way of itself");
        assert!(self.asked.is_some() || self.via.is_none(), "one probe has shown a way");
    }
}

impl Probe {
    /// Helpers are asked question `number` about `target`.
    pub(crate) fn await_helpers(&mut self, number: u64, target: NodeId) {
        self.open.insert(number, target);
        if self.open.len() > MOST_OPEN {
            self.open.pop_first();
        }
    }

    /// `helper` is given up: a late way is better than that one.
    pub(crate) fn forget_ways_through(&mut self, helper: NodeId) {
        for detour in self.detours.values_mut() {
            detour.via.take_if(|it| *it == helper);
            detour.answered.take_if(|it| *it == helper);
        }
    }
}

impl Gossip {
    /// The members that answer only by way of another, and of whom. Only SWIM finds out.
    pub fn detours(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let probe = match &self.watch {
            Watch::Probe(probe) => Some(probe),
            Watch::Listen(_) => None,
        };
        let all = probe.into_iter().flat_map(|probe| &probe.detours);
        all.filter_map(|(target, detour)| Some((*target, detour.via?)))
    }

    /// A period ends: both ways to each are tried again.
    pub(crate) fn try_detours(&mut self, out: &mut Effects<Gossip>) {
        let Watch::Probe(probe) = &mut self.watch else { return };
        for (target, detour) in core::mem::take(&mut probe.detours) {
            self.try_detour(target, detour, out);
        }
    }

    fn try_detour(&mut self, target: NodeId, last: Detour, out: &mut Effects<Gossip>) {
        let Watch::Probe(probe) = &mut self.watch else { return };
        let via = last.answered.or(last.via).filter(|_| last.asked.is_some());
        let number = probe.number();
        probe.detours.insert(target, Detour { asked: Some(number), answered: None, via });
        probe.await_helpers(number, target);
        let helpers = match last.answered {
            Some(helper) => vec![helper],
            None => probe.helpers(target, &mut self.prng),
        };
        // News is told only so often, and this is lost most likely.
        self.send(target, (Message::Ping { number }, Vec::new()), out);
        for helper in helpers {
            self.say(helper, Message::PingReq { number, target }, out);
        }
    }

    /// An acknowledgement has come. Whatever it answers, the link to its sender works both ways.
    pub(crate) fn on_way_back(&mut self, from: NodeId, number: u64) -> Handled {
        let is_hasty = self.config.planted.is(Mutant::ForgetLateWay);
        let probe = self.probing()?;
        let ended = probe.detours.remove(&from);
        probe.open.retain(|_, target| *target != from);
        let is_timely = probe.is_asking(number)
            || probe.detours.values().any(|detour| detour.asked == Some(number));
        let Some(target) = probe.open.remove(&number).filter(|_| is_timely || !is_hasty) else {
            return ended.map(drop).ok_or(Ignored::LateAnswer);
        };
        let detour = probe.detours.entry(target).or_insert(Detour::found(from));
        if detour.asked == Some(number) || detour.via.is_none() {
            detour.answered = detour.answered.or(Some(from));
        }
        Ok(())
    }
}
