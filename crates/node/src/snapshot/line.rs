//! Who gets a group's next view. It has one at a time, and under load its own snapshot is due whenever the last has
//! ended: whoever only asks now and then would never find it free.
//!
//! Followers and backups are served in the order in which they first asked. The group's own snapshot, which bounds its
//! log, goes before them, but not twice in a row. Nobody is called: who waits asks again, or loses its place.

use super::Purpose;
use stdx::{Instant, NodeId};

/// Who stands in line. A transfer that starts over keeps its place, and backups share one: each try has a new name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claimant {
    Follower(NodeId),
    Backup,
}

/// Those who wait, each once, and until when their places are kept.
#[derive(Clone, Debug, Default)]
pub(crate) struct Line {
    places: Vec<(Claimant, Instant)>,
    was_own: bool,
}

impl Line {
    /// Takes a place or renews it; whether it is the first.
    pub(crate) fn join(&mut self, who: Claimant, now: Instant, until: Instant) -> bool {
        self.places.retain(|(_, kept)| now < *kept);
        match self.places.iter_mut().find(|(whose, _)| *whose == who) {
            Some((_, kept)) => *kept = until,
            None => self.places.push((who, until)),
        }
        self.places[0].0 == who
    }

    pub(crate) fn leave(&mut self, who: Claimant) {
        self.places.retain(|(whose, _)| *whose != who);
    }

    /// Whether the group's own snapshot has to let somebody go first.
    pub(crate) fn is_reserved(&self, now: Instant) -> bool {
        self.was_own && self.places.iter().any(|(_, kept)| now < *kept)
    }

    /// A view was frozen.
    pub(crate) fn serve(&mut self, purpose: Purpose) {
        self.was_own = matches!(purpose, Purpose::Write { .. });
        match purpose {
            Purpose::Write { .. } => {}
            Purpose::Send { to, .. } => self.leave(Claimant::Follower(to)),
            Purpose::Backup { .. } => self.leave(Claimant::Backup),
        }
    }
}
