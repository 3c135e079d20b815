//! Parcels for which a link has no room wait here, not ahead of all else that goes to that node
//! (docs/decisions/2026-12-31-backlog.md). Nothing else would hold them back: a quorum does without the slowest.
//!
//! Reads and writes each have a [`Lane`]. As its [`Meter`] finds room, these go:
//!
//! 1. questions and copies that a client still *awaits* after a heartbeat;
//! 2. the other copies, in order. Too many *spare* ones are lost together: a clock then has one gap, not thousands;
//! 3. answers and pieces, the newest first: who has asked long ago has given up, or is about to. These *replies* have a
//!    share of the lane whatever else waits.
//!
//! Cores repeat what has no answer yet. Of what waits, no name leaves twice within [`STALE`].
//!
//! Nothing here bears on safety: to the cores it is a network that delays, reorders and loses.

use super::parcel::{Kind, Name, Parcel};
use crate::pacing::Meter;
use crate::state::Node;
use alloc::collections::{BTreeMap, VecDeque};
use protocol::Effects;
use stdx::{Duration, Instant, Now, Timers};

/// In chunks: so much memory the spare copies for one link may take.
const SPARE: u64 = 256;
/// About the bytes that a copy has in memory beyond those on a link.
const KEPT: u64 = 1 << 10;
/// In heartbeats: a reply that has waited so long is asked for again, if at all.
const STALE: u32 = 20;
/// Behind a reply, other parcels go first for so many times its bytes.
const SHARE: u64 = 7;

/// A read does not wait behind what a replica catches up by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Reads,
    Writes,
}

/// Parcels in the order in which they came, one of each name.
#[derive(Clone, Debug, Default)]
struct Line {
    parcels: BTreeMap<u64, Parcel>,
    places: BTreeMap<Name, u64>,
}

impl Line {
    /// In place of an earlier one.
    fn push(&mut self, parcel: Parcel) {
        let place = self.parcels.last_key_value().map_or(0, |(last, _)| last + 1);
        if let Some(earlier) = self.places.insert(parcel.name, place) {
            self.parcels.remove(&earlier);
        }
        self.parcels.insert(place, parcel);
        assert_eq!(self.parcels.len(), self.places.len(), "a parcel without its name");
    }

    fn oldest_if(&mut self, is_taken: impl Fn(&Parcel) -> bool) -> Option<Parcel> {
        let parcel = self.parcels.first_entry().filter(|it| is_taken(it.get()))?.remove();
        self.places.remove(&parcel.name);
        Some(parcel)
    }

    fn newest(&mut self) -> Option<Parcel> {
        let (_, parcel) = self.parcels.pop_last()?;
        self.places.remove(&parcel.name);
        Some(parcel)
    }
}

/// What waits in one lane of a link.
#[derive(Clone, Debug, Default)]
pub(super) struct Backlog {
    meter: Meter,
    /// Those of which it is too early to say whether the other replicas will do.
    fresh: VecDeque<Parcel>,
    awaited: Line,
    spare: VecDeque<Parcel>,
    spare_memory: u64,
    replies: Line,
    /// So many bytes of the others go before the next reply.
    owed: u64,
    /// What has left lately, and until when it may be on its way.
    gone: Timers<Name>,
}

impl Backlog {
    fn len(&self) -> usize {
        self.fresh.len()
            + self.awaited.parcels.len()
            + self.spare.len()
            + self.replies.parcels.len()
    }

    fn push(&mut self, parcel: Parcel) {
        match parcel.name.kind {
            Kind::Answer | Kind::Piece => self.replies.push(parcel),
            Kind::Question | Kind::Copy => self.fresh.push_back(parcel),
        }
    }

    /// Notes that a parcel leaves; false if its like has, and may still be on its way.
    fn is_first(&mut self, now: Instant, name: Name, within: Duration) -> bool {
        while self.gone.expired(now).is_some() {}
        let is_first = self.gone.get(name).is_none();
        if is_first && name.ticket > 0 {
            self.gone.set(name, Some(now + within));
        }
        is_first
    }

    /// Moves on what has had its time. Afterwards the first of the awaited is awaited.
    fn sort(
        &mut self,
        now: Instant,
        (heartbeat, most): (Duration, u64),
        is_awaited: impl Fn(&Parcel) -> bool,
    ) {
        while let Some(parcel) = self.awaited.oldest_if(|it| !is_awaited(it)) {
            self.set_aside(parcel, most);
        }
        while let Some(parcel) = self.fresh.pop_front_if(|it| now.since(it.since) >= heartbeat) {
            if !is_awaited(&parcel) {
                self.set_aside(parcel, most);
            } else if !self.awaited.places.contains_key(&parcel.name) {
                self.awaited.push(parcel);
            }
        }
        while self.replies.oldest_if(|it| now.since(it.since) >= heartbeat * STALE).is_some() {}
    }

    fn set_aside(&mut self, parcel: Parcel, most: u64) {
        // Each read that finds a replica behind would repair it once more.
        if parcel.name.kind == Kind::Question || parcel.name.ticket == 0 {
            return;
        }
        if self.spare_memory >= most {
            (self.spare, self.spare_memory) = (VecDeque::new(), 0);
        }
        self.spare_memory += parcel.bytes + KEPT;
        self.spare.push_back(parcel);
    }

    fn next(&mut self) -> Option<Parcel> {
        let is_reply_due = self.owed == 0 && !self.replies.parcels.is_empty();
        if !is_reply_due && let Some(request) = self.next_request() {
            self.owed = self.owed.saturating_sub(request.bytes);
            return Some(request);
        }
        self.replies.newest().inspect(|it| self.owed = it.bytes * SHARE)
    }

    fn next_request(&mut self) -> Option<Parcel> {
        self.awaited
            .oldest_if(|_| true)
            .or_else(|| self.spare.pop_front().inspect(|it| self.spare_memory -= it.bytes + KEPT))
            .or_else(|| self.fresh.pop_front())
    }
}

impl Node {
    /// Sends what a core has just said, or keeps it until its link has room.
    pub(super) fn post_parcels(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some(parcel) = self.quorums.parcels.pop_front() {
            let Name { to, kind, .. } = parcel.name;
            let hop = self.via(to).unwrap_or(to);
            let lane = match kind {
                Kind::Question | Kind::Answer => Lane::Reads,
                Kind::Copy | Kind::Piece => Lane::Writes,
            };
            let backlog = self.quorums.backlogs.entry((hop, lane)).or_default();
            if backlog.len() == 0 && backlog.meter.has_room(now.mono, out.link(hop), &self.config) {
                parcel.send(&mut backlog.meter, out);
            } else {
                backlog.push(parcel);
            }
        }
    }

    /// The turn ends: serves the backlogs as far as there is room.
    pub(crate) fn work_off_backlogs(&mut self, now: Now, out: &mut Effects<Node>) {
        let (members, config) = (&self.quorums.members, &self.config);
        let limits = (config.heartbeat, SPARE * config.chunk_bytes as u64);
        let is_awaited = |parcel: &Parcel| {
            let Name { group, to, ticket, .. } = parcel.name;
            members.get(&group).is_some_and(|it| it.core.awaits(ticket, to))
        };
        for ((hop, _), backlog) in &mut self.quorums.backlogs {
            while backlog.len() > 0 {
                backlog.sort(now.mono, limits, is_awaited);
                let has_room = backlog.meter.has_room(now.mono, out.link(*hop), config);
                let Some(parcel) = has_room.then(|| backlog.next()).flatten() else { break };
                if backlog.is_first(now.mono, parcel.name, config.heartbeat * STALE) {
                    parcel.send(&mut backlog.meter, out);
                }
            }
        }
        if self.parcels_waiting() > 0 {
            self.look_at_links_soon(now);
        }
    }

    /// How many messages wait in all backlogs.
    pub fn parcels_waiting(&self) -> usize {
        self.quorums.backlogs.values().map(Backlog::len).sum()
    }
}

#[cfg(test)]
mod tests;
