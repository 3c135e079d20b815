//! The protocols that serve keyspaces over quorums, as one: `leaderless` keeps versions side by side, `abd` registers.

use super::parcel::Parcel;
use crate::group::Scratch;
use crate::identity::Vouching;
use crate::message::{Content, GroupId, Identity, Packet, Record, Replica};
use crate::state::Node;
use abd::Abd;
use alloc::collections::VecDeque;
use leaderless::Leaderless;
use protocol::{Effects, Input, Protocol};
use stdx::{Instant, NodeId, NodeSet, Now, Position};

/// A replica's protocol.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "`Member` is in a box already")]
pub(crate) enum Core {
    /// REPLICATION quorum.
    Versions(Leaderless),
    /// REPLICATION abd.
    Registers(Abd),
}

/// What a core is told.
pub(crate) enum Word {
    Versions(Input<Leaderless>),
    Registers(Input<Abd>),
}

/// What the replica `to` of a group hears of another, if it is for one of these.
pub(super) fn heard(from: NodeId, content: Content) -> Option<(GroupId, NodeId, NodeId, Word)> {
    match content {
        Content::Quorum { group, from: sender, to, message } => {
            Some((group, sender, to, Word::Versions(Input::Message { from, message })))
        }
        Content::Register { group, from: sender, to, message } => {
            Some((group, sender, to, Word::Registers(Input::Message { from, message })))
        }
        _ => None,
    }
}

/// What a core says to the gateway.
#[derive(Clone, Debug)]
pub(super) enum Said {
    Versions(leaderless::Output),
    Registers(abd::Output),
}

/// Effects that are empty between steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Scratches {
    versions: Scratch<Leaderless>,
    registers: Scratch<Abd>,
}

impl Replica {
    /// Who keeps the keys.
    pub(super) fn owners(&self) -> NodeSet {
        self.keyspace.members.iter().map(|(_, node)| *node).collect()
    }
}

impl Core {
    /// The replica, if it keeps versions.
    pub(crate) fn versions(&self) -> Option<&Leaderless> {
        match self {
            Core::Versions(core) => Some(core),
            Core::Registers(_) => None,
        }
    }

    /// The replica, if it keeps registers.
    pub(crate) fn registers(&self) -> Option<&Abd> {
        match self {
            Core::Versions(_) => None,
            Core::Registers(core) => Some(core),
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        match self {
            Core::Versions(core) => core.deadline(),
            Core::Registers(core) => core.deadline(),
        }
    }

    /// The oldest record that it needs.
    pub(super) fn oldest_record(&self) -> Option<Position> {
        match self {
            Core::Versions(core) => core.oldest_record(),
            Core::Registers(core) => core.oldest_record(),
        }
    }

    /// About how many bytes of the log it needs.
    pub(super) fn log_weight(&self) -> u64 {
        match self {
            Core::Versions(core) => core.log_weight(),
            Core::Registers(core) => core.log_weight(),
        }
    }

    /// Whether a client waits for what `node` says to this ticket.
    pub(super) fn awaits(&self, ticket: u64, node: NodeId) -> bool {
        match self {
            Core::Versions(core) => core.awaits(ticket, node),
            Core::Registers(core) => core.awaits(ticket, node),
        }
    }

    /// Its deadline has come.
    pub(super) fn due(&self) -> Word {
        match self {
            Core::Versions(_) => Word::Versions(Input::Deadline),
            Core::Registers(_) => Word::Registers(Input::Deadline),
        }
    }

    /// It is to write some of its oldest records once more.
    pub(super) fn shorten(&self) -> Word {
        match self {
            Core::Versions(_) => Word::Versions(Input::Request(leaderless::Request::Shorten)),
            Core::Registers(_) => Word::Registers(Input::Request(abd::Request::Shorten)),
        }
    }
}

/// A protocol whose messages and records travel with those of a node.
trait Served: Protocol {
    fn content(group: GroupId, from: NodeId, to: NodeId, message: Self::Message) -> Content;
    /// With its size.
    fn record(group: GroupId, record: Self::Record) -> (Record, u64);
    fn said(output: Self::Output) -> Said;
}

impl Served for Leaderless {
    fn content(group: GroupId, from: NodeId, to: NodeId, message: Self::Message) -> Content {
        Content::Quorum { group, from, to, message }
    }
    fn record(group: GroupId, record: Self::Record) -> (Record, u64) {
        let size = record.size();
        (Record::Quorum { group, record }, size)
    }
    fn said(output: Self::Output) -> Said {
        Said::Versions(output)
    }
}

impl Served for Abd {
    fn content(group: GroupId, from: NodeId, to: NodeId, message: Self::Message) -> Content {
        Content::Register { group, from, to, message }
    }
    fn record(group: GroupId, record: Self::Record) -> (Record, u64) {
        let size = record.size();
        (Record::Register { group, record }, size)
    }
    fn said(output: Self::Output) -> Said {
        Said::Registers(output)
    }
}

/// One step of a core, with all of the node that it may touch.
pub(super) struct Step<'a> {
    pub(super) now: Now,
    pub(super) identity: Identity,
    pub(super) vouching: &'a Vouching,
    pub(super) info: &'a Replica,
    pub(super) logged: &'a mut u64,
    pub(super) said: &'a mut VecDeque<(GroupId, Said)>,
    pub(super) parcels: &'a mut VecDeque<Parcel>,
    pub(super) trusts_clock: bool,
    pub(super) level: u16,
}

impl Step<'_> {
    /// True if the core needs less of the log than before.
    pub(super) fn take(
        self,
        core: &mut Core,
        word: Word,
        effects: &mut Scratches,
        out: &mut Effects<Node>,
    ) -> bool {
        match (core, word) {
            (Core::Versions(core), Word::Versions(input)) => {
                core.trust_clock(self.trusts_clock);
                core.set_fences(self.level >= crate::level::FENCED_GAPS);
                core.set_outlines(self.level >= crate::level::OUTLINES);
                core.set_incarnations(self.level >= crate::level::INCARNATIONS);
                self.step(core, input, &mut effects.versions.0, out)
            }
            (Core::Registers(core), Word::Registers(input)) => {
                self.step(core, input, &mut effects.registers.0, out)
            }
            // Only a peer can be so wrong about a keyspace.
            (Core::Versions(_), Word::Registers(_)) | (Core::Registers(_), Word::Versions(_)) => {
                false
            }
        }
    }

    /// Steps a core and passes on what it emits.
    fn step<P: Served>(
        self,
        core: &mut P,
        input: Input<P>,
        effects: &mut Effects<P>,
        out: &mut Effects<Node>,
    ) -> bool {
        effects.rebase(out);
        core.step(self.now, input, effects);
        core.check();
        if effects.is_empty() {
            return false;
        }
        let (group, from, identity) = (self.info.group, self.info.replica, self.identity);
        let drained = effects.drain();
        for record in drained.records {
            let (record, size) = P::record(group, record);
            *self.logged += size;
            out.persist(record);
        }
        let packet = |to: NodeId, message: P::Message, vouched: Position| {
            let content = P::content(group, from, to, message);
            let (cluster, disk, life) = (identity.cluster, identity.disk, identity.life);
            Packet { cluster, disk, life, vouched, content }
        };
        for (stamp, to, message) in drained.sends {
            // A promise says which records it rests on.
            match Parcel::of(self.now.mono, packet(to, message, self.vouching.upto(stamp)), false) {
                Ok(parcel) => self.parcels.push_back(parcel),
                Err(packet) => out.forward(stamp, to, packet),
            }
        }
        // An early answer rests on records as well.
        let vouched = self.vouching.upto(out.reached()).min(out.durable());
        for (to, message) in drained.early_sends {
            match Parcel::of(self.now.mono, packet(to, message, vouched), true) {
                Ok(parcel) => self.parcels.push_back(parcel),
                Err(packet) => out.send_early(to, packet), // The core argued for it.
            }
        }
        assert_eq!(drained.outputs.len(), 0, "outputs are all early (both cores say why)");
        self.said.extend(drained.early_outputs.map(|output| (group, P::said(output))));
        drained.release.is_some()
    }
}

impl Word {
    /// Whether it is a message with values that are to be logged here.
    pub(super) fn brings_data(&self) -> bool {
        use {abd::Message as Registers, leaderless::Message as Versions};
        match self {
            Word::Versions(Input::Message { message, .. }) => {
                matches!(message, Versions::Store { .. } | Versions::Fetched { .. })
            }
            Word::Registers(Input::Message { message, .. }) => {
                matches!(
                    message,
                    Registers::Store { .. } | Registers::StoreIn { .. } | Registers::Chunk { .. }
                )
            }
            Word::Versions(_) | Word::Registers(_) => false,
        }
    }
}
