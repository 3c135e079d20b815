//! Ways around a link that is cut while both its ends live. Alfatafta, Alkhatib, Alquraan, Al-Kiswany, *Toward a
//! Generic Fault Tolerance Technique for Partial Network Partitioning*, OSDI 2020; that one member in between mostly
//! does: Andersen, Balakrishnan, Kaashoek, Morris, *Resilient Overlay Networks*, SOSP 2001.
//!
//! A probe that only a helper answers has found such a way, there and back. From then on the target is asked in every
//! period, directly and through a helper. After a whole period in which only a helper answered, that one is the way:
//! until another answers in its place, the target does, or it is given up. Whether to go that way is for the host to
//! say, which sees more of the link than these questions.

use crate::step::Handled;
use crate::watch::Watch;
use crate::{Gossip, Ignored, Message};
use alloc::vec;
use alloc::vec::Vec;
use protocol::{Effects, NodeId};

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
        let detours = &mut self.probing()?.detours;
        let ended = detours.remove(&from);
        match detours.values_mut().find(|detour| detour.asked == Some(number)) {
            Some(detour) => detour.answered = detour.answered.or(Some(from)),
            None if ended.is_some() => {}
            None => return Err(Ignored::LateAnswer),
        }
        Ok(())
    }
}
