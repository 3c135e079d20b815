//! Everything a member says and hears.

use crate::{Incarnation, Member, Standing};
use alloc::vec::Vec;
use protocol::{NodeId, NodeSet, Record};
use stdx::Bytes;
use wire::{Reader, Wire, WireError, wire_enum, wire_struct};

/// Between members: one arrow, and the news that rides along (SWIM 4.1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The arrow.
    pub message: Message,
    /// The sender's cluster.
    pub cluster: u64,
    /// The sender's incarnation.
    pub incarnation: Incarnation,
    /// The news.
    pub rumors: Vec<Rumor>,
}

wire_struct!(Packet { message, cluster, incarnation, rumors });

/// What is said of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rumor {
    /// Of whom.
    pub node: NodeId,
    /// What.
    pub member: Member,
    /// Who saw it: of a suspicion, an accuser.
    pub by: NodeId,
}

wire_struct!(Rumor { node, member, by });

/// The arrows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// I live. Not answered (heartbeat and phi).
    Heartbeat,
    /// Do you live? (SWIM 3.1)
    Ping {
        /// Names the question.
        number: u64,
    },
    /// Ping this one for me.
    PingReq {
        /// Names the question.
        number: u64,
        /// Whom.
        target: NodeId,
    },
    /// I live; or whom you asked about does.
    Ack {
        /// The question answered.
        number: u64,
    },
    /// I do, but whom you asked about has not answered me yet (Lifeguard).
    Nack {
        /// The question.
        number: u64,
    },
    /// Who is there? Its sender is the first rumor that rides along.
    Pull {
        /// Only who comes after this one.
        after: NodeId,
    },
    /// They are, in the order of their ids.
    Page {
        /// Some of them.
        members: Vec<Rumor>,
        /// Whether more come after the last.
        more: bool,
    },
    /// You have asked another cluster: the one of this packet.
    Foreign,
}

wire_enum!(Message, version 1 {
    1 => Heartbeat,
    2 => Ping { number },
    3 => PingReq { number, target },
    4 => Ack { number },
    5 => Nack { number },
    6 => Pull { after },
    7 => Page { members, more },
    8 => Foreign,
});

/// From the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// The others are to be told this about the member from now on; what is longer than [`crate::Config::MAX_META`] is
    /// not.
    Describe {
        /// What.
        meta: Bytes,
    },
    /// Who belongs to the cluster is decided elsewhere, and these do, this member among them. From then on nobody else
    /// is taken up, whoever speaks of them.
    Belong {
        /// All of them.
        nodes: NodeSet,
    },
    /// The host has heard from this one by other ways. If it was given up it is told, and may contradict at once.
    Heard {
        /// From whom.
        node: NodeId,
    },
    /// The member is about to go for good. The host stops it once it has said [`Output::Told`].
    Leave,
}

/// To the host. All are early: what is said of others is a guess by nature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Another member is seen like this from now on.
    Seen {
        /// Whom.
        node: NodeId,
        /// In which incarnation.
        incarnation: Incarnation,
        /// How it stands.
        standing: Standing,
    },
    /// A seed belongs to another cluster: somebody has mixed up addresses.
    Foreign {
        /// The seed.
        seed: NodeId,
        /// Its cluster.
        cluster: u64,
    },
    /// The others have seen a later life of this member than it knows of: its disk was lost or put back, or another
    /// process goes by its id. It must not go on.
    Outlived {
        /// What they have seen.
        life: u64,
    },
    /// Enough others know that this member leaves.
    Told,
}

/// There is nothing to record (see the crate's head), and no value of this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nothing {}

impl Wire for Nothing {
    fn encode(&self, _: &mut Vec<u8>) {
        match *self {}
    }
    fn decode(_: &mut Reader<'_>) -> Result<Nothing, WireError> {
        Err(WireError::Invalid("record of a protocol that has none"))
    }
}

impl Record for Nothing {}
