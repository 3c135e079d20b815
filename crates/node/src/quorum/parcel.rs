//! The messages over quorums that can fill a link, as `backlog` sees them.
//!
//! Invariant: what its core did not send early leaves behind all records so far, however long it has waited for room.

use crate::message::{Content, GroupId, Packet};
use crate::pacing::Meter;
use crate::state::Node;
use protocol::Effects;
use stdx::{Instant, NodeId};
use {abd::Message as Registers, leaderless::Message as Versions};

/// About the bytes that a message has on a link beside keys and values.
const FRAME: u64 = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// After a key. Worth nothing once enough others have answered.
    Question,
    /// Of a write. Worth having even then.
    Copy,
    /// To a question. Whether anybody still waits for it, only who asked knows.
    Answer,
    /// By which a replica catches up: fetched keys, or a hint.
    Piece,
}

/// Of two parcels with one name, one will do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub(super) group: GroupId,
    pub(super) to: NodeId,
    pub(super) kind: Kind,
    /// 0 for a read repair that nobody waits for; and for fetched keys, of which one piece is asked for at a time.
    pub(super) ticket: u64,
    /// Of a copy: one that is refused as outdated is sent again under its ticket.
    epoch: u64,
}

/// Such a message, on its way to a link.
#[derive(Clone, Debug)]
pub(super) struct Parcel {
    pub(super) name: Name,
    pub(super) bytes: u64,
    pub(super) since: Instant,
    is_early: bool,
    packet: Packet,
}

fn of_versions(message: &Versions, is_early: bool) -> Option<(Kind, u64)> {
    Some(match *message {
        Versions::Read { ticket, .. } => (Kind::Question, ticket),
        Versions::Answer { ticket, .. } => (Kind::Answer, ticket),
        Versions::Store { ticket, is_new: true, .. } => (Kind::Copy, ticket),
        // A hint leaves only when it is durable.
        Versions::Store { ticket, .. } => (if is_early { Kind::Copy } else { Kind::Piece }, ticket),
        Versions::Fetched { .. } => (Kind::Piece, 0),
        _ => return None,
    })
}

fn of_registers(message: &Registers) -> Option<(Kind, u64)> {
    Some(match *message {
        Registers::Query { ticket, .. } | Registers::QueryIn { ticket, .. } => {
            (Kind::Question, ticket)
        }
        Registers::Answer { ticket, .. } => (Kind::Answer, ticket),
        Registers::Store { ticket, .. } | Registers::StoreIn { ticket, .. } => (Kind::Copy, ticket),
        Registers::Chunk { .. } => (Kind::Piece, 0),
        _ => return None,
    })
}

impl Parcel {
    /// Gives the packet back if it need not wait for room.
    #[expect(clippy::result_large_err, reason = "no error, and smaller than the parcel")]
    pub(super) fn of(since: Instant, packet: Packet, is_early: bool) -> Result<Parcel, Packet> {
        let (group, to, what, cargo) = match &packet.content {
            Content::Quorum { group, from, to, message } if from != to => {
                (*group, *to, of_versions(message, is_early), message.cargo())
            }
            Content::Register { group, from, to, message } if from != to => {
                (*group, *to, of_registers(message), message.cargo())
            }
            _ => return Err(packet),
        };
        let Some((kind, ticket)) = what else { return Err(packet) };
        let epoch = match &packet.content {
            Content::Quorum { message: Versions::Store { under: Some(it), .. }, .. } => it.epoch,
            _ => 0,
        };
        let name = Name { group, to, kind, ticket, epoch };
        Ok(Parcel { name, bytes: cargo as u64 + FRAME, since, is_early, packet })
    }

    pub(super) fn send(self, meter: &mut Meter, out: &mut Effects<Node>) {
        meter.let_go(self.bytes);
        match self.is_early {
            true => out.send_early(self.name.to, self.packet), // The core argued for it.
            false => out.send(self.name.to, self.packet),
        }
    }
}
