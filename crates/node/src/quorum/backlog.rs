//! Values for which a link has no room wait here, not ahead of all else that goes to that node
//! (docs/decisions/2026-12-31-backlog.md). Nothing else would hold them back: a quorum does without the slowest.
//!
//! As a [`Meter`] finds room, these go:
//!
//! 1. copies of writes that a client still *awaits* after a heartbeat, without the repetitions that wait beside them;
//! 2. the other copies, in order. Too many *spare* ones are lost together: a clock then has one gap, not thousands;
//! 3. *pieces* by which a replica catches up, the newest first: who has asked long ago is about to give up. They have
//!    a share of the link whatever is written.
//!
//! Nothing here bears on safety: to the cores it is a network that delays, reorders and loses.

use crate::message::{Content, GroupId, Packet};
use crate::pacing::Meter;
use crate::state::Node;
use alloc::collections::{BTreeMap, VecDeque};
use protocol::Effects;
use stdx::{Duration, Instant, NodeId, Now};

/// In chunks: so much memory the spare copies for one link may take.
const SPARE: u64 = 256;
/// About the bytes beside keys and values that a message has on a link, and in memory.
const FRAME: u64 = 64;
const KEPT: u64 = 1 << 10;
/// In heartbeats: a piece that has waited so long is asked for again, if at all.
const STALE: u32 = 20;
/// Behind a piece, copies go first for so many times its bytes.
const SHARE: u64 = 7;

/// The group, the receiver, and the ticket of a copy: of two with one name, one will do.
type Name = (GroupId, NodeId, Option<u64>);

/// A message with values, on its way to a link.
#[derive(Clone, Debug)]
pub(super) struct Parcel {
    name: Name,
    bytes: u64,
    since: Instant,
    /// Whether it tells of what is stored here, and so leaves behind the records so far.
    is_piece: bool,
    packet: Packet,
}

impl Parcel {
    /// Gives the packet back if it need not wait for room.
    #[expect(clippy::result_large_err, reason = "no error, and smaller than the parcel")]
    pub(super) fn of(since: Instant, packet: Packet, is_piece: bool) -> Result<Parcel, Packet> {
        let (name, bytes) = match &packet.content {
            Content::Quorum { group, from, to, message } if from != to => {
                ((*group, *to, message.stores()), message.cargo())
            }
            Content::Register { group, from, to, message } if from != to => {
                ((*group, *to, message.stores()), message.cargo())
            }
            _ => return Err(packet),
        };
        let Some(bytes) = bytes else { return Err(packet) };
        Ok(Parcel { name, bytes: bytes as u64 + FRAME, since, is_piece, packet })
    }

    fn send(self, meter: &mut Meter, out: &mut Effects<Node>) {
        meter.let_go(self.bytes);
        match self.is_piece {
            true => out.send(self.name.1, self.packet),
            false => out.send_early(self.name.1, self.packet), // The core argued for it.
        }
    }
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

/// What waits for one link.
#[derive(Clone, Debug, Default)]
pub(super) struct Backlog {
    meter: Meter,
    /// Copies of which it is too early to say whether the other replicas will do.
    fresh: VecDeque<Parcel>,
    awaited: Line,
    spare: VecDeque<Parcel>,
    spare_memory: u64,
    pieces: Line,
    /// So many bytes of copies go before the next piece.
    owed: u64,
}

impl Backlog {
    fn len(&self) -> usize {
        self.fresh.len() + self.awaited.parcels.len() + self.spare.len() + self.pieces.parcels.len()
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
        while self.pieces.oldest_if(|it| now.since(it.since) >= heartbeat * STALE).is_some() {}
    }

    fn set_aside(&mut self, parcel: Parcel, most: u64) {
        if self.spare_memory >= most {
            (self.spare, self.spare_memory) = (VecDeque::new(), 0);
        }
        self.spare_memory += parcel.bytes + KEPT;
        self.spare.push_back(parcel);
    }

    fn next(&mut self) -> Option<Parcel> {
        let is_piece_due = self.owed == 0 && !self.pieces.parcels.is_empty();
        if !is_piece_due && let Some(copy) = self.next_copy() {
            self.owed = self.owed.saturating_sub(copy.bytes);
            return Some(copy);
        }
        self.pieces.newest().inspect(|piece| self.owed = piece.bytes * SHARE)
    }

    fn next_copy(&mut self) -> Option<Parcel> {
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
            let hop = self.via(parcel.name.1).unwrap_or(parcel.name.1);
            let backlog = self.quorums.backlogs.entry(hop).or_default();
            if backlog.len() == 0 && backlog.meter.has_room(now.mono, out.link(hop), &self.config) {
                parcel.send(&mut backlog.meter, out);
                continue;
            }
            match parcel.is_piece {
                true => backlog.pieces.push(parcel),
                false => backlog.fresh.push_back(parcel),
            }
        }
    }

    /// The turn ends: serves the backlogs as far as there is room.
    pub(crate) fn work_off_backlogs(&mut self, now: Now, out: &mut Effects<Node>) {
        let (members, config) = (&self.quorums.members, &self.config);
        let limits = (config.heartbeat, SPARE * config.chunk_bytes as u64);
        let is_awaited = |parcel: &Parcel| {
            let (group, to, ticket) = parcel.name;
            members.get(&group).zip(ticket).is_some_and(|(it, ticket)| it.core.awaits(ticket, to))
        };
        for (hop, backlog) in &mut self.quorums.backlogs {
            while backlog.len() > 0 {
                backlog.sort(now.mono, limits, is_awaited);
                let has_room = backlog.meter.has_room(now.mono, out.link(*hop), config);
                let Some(parcel) = has_room.then(|| backlog.next()).flatten() else { break };
                parcel.send(&mut backlog.meter, out);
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
