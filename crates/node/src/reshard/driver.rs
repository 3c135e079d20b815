//! Who drives a handover: the catalog's leader begins each attempt, and sees it through even if others lead by then.
//! Only it knows how far the copy is, which may take longer than any leader lasts.
//!
//! A driver says that it is one with how it fares (`progress`). Once nobody does, the leader begins anew.
//!
//! Nothing here bears on safety: an attempt has an epoch that was told to one node alone, and whoever was deposed could
//! always go on without knowing.

use crate::catalog::{Handover, Reshard};
use crate::state::{Node, Timer};
use stdx::{Instant, Now};

/// In times of a request: a driver that does not lead gives up after so long without an answer. It may be deaf.
const PATIENCE: u32 = 3;

/// What a node has begun.
#[derive(Clone, Copy)]
pub(crate) struct Attempt {
    /// The stage that it was at last.
    pub(crate) epoch: u64,
    /// When it last got further.
    pub(crate) answered: Instant,
}

impl Reshard {
    /// Whether this stage goes on with what was copied in the one of that epoch.
    fn continues(&self, epoch: u64) -> bool {
        match self.stage {
            Handover::Ahead => self.epoch == epoch,
            Handover::Between { after: 0 } | Handover::Clearing(_) => false,
            Handover::Between { after } => after == epoch || self.epoch == epoch,
        }
    }

    /// Whether any node can take it up without loss.
    pub(crate) fn is_anybodys(&self) -> bool {
        !self.continues(self.epoch)
    }
}

impl Node {
    /// Whether this node is to drive a stage.
    pub(crate) fn drives(&self, now: Now, way: &Reshard, own: Option<Attempt>) -> bool {
        let patience = self.config.request_timeout * PATIENCE;
        match own.filter(|it| way.continues(it.epoch)) {
            Some(own) => self.leads_catalog() || now.mono.since(own.answered) < patience,
            None => self.leads_catalog() && (way.is_anybodys() || !self.is_driven(now, way)),
        }
    }

    /// Whether it is left to another. While clients wait, not for long, and only to one that was heard just now.
    fn is_driven(&self, now: Now, way: &Reshard) -> bool {
        let since = self.gateway.stages.get(&way.epoch).copied().unwrap_or(now.mono);
        let is_early = now.mono.since(since) < self.config.request_timeout / 2;
        self.leaders.drivers(way.to).any(|node| {
            way.stage == Handover::Ahead
                || is_early && self.alive.is_heard(now, node, self.config.election.1)
        })
    }

    /// Notes since when each stage is known here, and looks again soon while there is any.
    pub(super) fn watch_stages(&mut self, now: Now) {
        let since = |epoch| self.gateway.stages.get(&epoch).copied().unwrap_or(now.mono);
        let stages = self.catalog().reshards().map(|(_, way)| (way.epoch, since(way.epoch)));
        self.gateway.stages = stages.collect();
        let again = now.mono + self.config.usual_election().0;
        self.timers.set(Timer::Reshard, (!self.gateway.stages.is_empty()).then_some(again));
    }
}
