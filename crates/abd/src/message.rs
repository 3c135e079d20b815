//! Everything a core says, hears and persists.

use alloc::vec::Vec;
use protocol::{NodeId, NodeSet, Position};
use stdx::Bytes;
use wire::{wire_enum, wire_struct};

/// Orders the writes of a register. No two have the same one, since a replica counts those of a life, and no life comes
/// twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag {
    /// Higher than that of each write which had ended before this one began.
    pub count: u64,
    /// The replica that coordinated it.
    pub writer: NodeId,
    /// In which of its lives.
    pub life: u64,
    /// Its how manieth write since then.
    pub sequence: u64,
}
wire_struct!(Tag { count, writer, life, sequence });

impl Tag {
    /// Whether a write can have it. One beyond could not be followed by another.
    pub(crate) fn is_given(self) -> bool {
        (1..u64::MAX / 2).contains(&self.count)
    }
}

/// What a register holds. The default is what it holds before anybody has written: nothing, with the lowest tag.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// Which write it is of.
    pub tag: Tag,
    /// None after a deletion.
    pub value: Option<Bytes>,
}
wire_struct!(Version { tag, value });

impl Version {
    pub(crate) fn size(&self) -> usize {
        self.value.as_ref().map_or(0, |value| value.len())
    }
}

/// Who keeps the registers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// Counts the configurations, with gaps; the founders' is 0. A replica that was created later and does not know
    /// better says 0 as well: no quorum answers it there, and one of the owners tells it.
    pub epoch: u64,
    /// The N owners.
    pub owners: NodeSet,
}
wire_struct!(Configuration { epoch, owners });

/// Other owners that are wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The epoch that will be theirs, if it comes to that.
    pub epoch: u64,
    /// The owners now.
    pub from: NodeSet,
    /// Those to be: as many.
    pub to: NodeSet,
}

/// In which epoch a replica is, and what it has promised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standing {
    /// The newest that it knows to be open.
    pub configuration: Configuration,
    /// It will never answer in an epoch before this one.
    pub promised: u64,
}
wire_struct!(Standing { configuration, promised });

/// Between replicas. A ticket names the operation that an answer belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// What is the newest version of this register that you hold? In epoch 0, as in the next but one.
    Query {
        /// Names the operation.
        ticket: u64,
        /// The register.
        key: Bytes,
    },
    /// The answer. It is durable where it comes from.
    Answer {
        /// As asked.
        ticket: u64,
        /// The newest.
        version: Version,
    },
    /// Hold this, or something newer.
    Store {
        /// Names the operation.
        ticket: u64,
        /// The register.
        key: Bytes,
        /// What to hold.
        version: Version,
    },
    /// So it does, durably.
    Stored {
        /// As asked.
        ticket: u64,
    },
    /// [`Message::Query`] in a later epoch.
    QueryIn {
        /// That of who asks.
        epoch: u64,
        /// Names the operation.
        ticket: u64,
        /// The register.
        key: Bytes,
    },
    /// [`Message::Store`] in a later epoch.
    StoreIn {
        /// That of who asks.
        epoch: u64,
        /// Names the operation.
        ticket: u64,
        /// The register.
        key: Bytes,
        /// What to hold.
        version: Version,
    },
    /// These are the owners, as far as the sender knows. Whoever knows newer ones says so.
    Configured(Configuration),
    /// From an owner to be: what is in your log from this place on?
    Fetch {
        /// The epoch to be.
        epoch: u64,
        /// The first record that it has not seen.
        next: Position,
        /// Never answer in an earlier epoch again.
        seal: bool,
    },
    /// The answer: the registers whose newest records stand between two places. All is durable.
    Chunk {
        /// As asked.
        epoch: u64,
        /// As asked.
        start: Position,
        /// The first record that is not in it.
        next: Position,
        /// In the order of their records; deleted ones as well.
        registers: Vec<(Bytes, Version)>,
        /// Whether there were no more when it was read.
        last: bool,
        /// Whether the sender had promised by then what `seal` asks for.
        sealed: bool,
    },
    /// From one owner to be to the others: I have seen all that the owners had a moment ago.
    Near {
        /// The epoch to be.
        epoch: u64,
    },
    /// From one owner to be to the others: I hold, durably, all that was acknowledged before this epoch.
    Ready {
        /// The epoch to be.
        epoch: u64,
    },
}

impl Message {
    /// About how many bytes of keys and values it carries, if it reads, writes or fetches them.
    pub fn cargo(&self) -> usize {
        match self {
            Message::Query { key, .. } | Message::QueryIn { key, .. } => key.len(),
            Message::Answer { version, .. } => version.size(),
            Message::Store { key, version, .. } | Message::StoreIn { key, version, .. } => {
                key.len() + version.size()
            }
            Message::Chunk { registers, .. } => {
                registers.iter().map(|(key, it)| key.len() + it.size()).sum()
            }
            _ => 0,
        }
    }
}
wire_enum!(Message, version 1 {
    1 => Query { ticket, key },
    2 => Answer { ticket, version },
    3 => Store { ticket, key, version },
    4 => Stored { ticket },
    5 => QueryIn { epoch, ticket, key },
    6 => StoreIn { epoch, ticket, key, version },
    7 => Configured(configuration),
    8 => Fetch { epoch, next, seal },
    9 => Chunk { epoch, start, next, registers, last, sealed },
    10 => Near { epoch },
    11 => Ready { epoch },
});

/// From the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Read a register. Answered by [`Output::Read`] or [`Output::Failed`].
    Read {
        /// The host's name for it.
        context: u64,
        /// The register.
        key: Bytes,
    },
    /// Write a register. Answered by [`Output::Written`] or [`Output::Failed`].
    Write {
        /// The host's name for it.
        context: u64,
        /// The register.
        key: Bytes,
        /// The value; none deletes.
        value: Option<Bytes>,
    },
    /// An epoch was opened; perhaps long ago.
    Opened(Configuration),
    /// Other owners are wanted, and this replica is one of them.
    Change(Change),
    /// Registers of another partition, which nobody asks for here yet.
    Take(Vec<(Bytes, Version)>),
    /// Another partition serves these.
    Forget(Vec<Bytes>),
    /// This replica keeps the log of the whole node long: write some of what is oldest once more.
    Shorten,
}

/// To the host. All leave early: what they say is durable at the replicas that said so, or nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// What the register held at some moment since the request.
    Read {
        /// The host's name for it.
        context: u64,
        /// None if there was nothing.
        value: Option<Bytes>,
        /// Which write it is of.
        tag: Tag,
        /// Owners that have said that they hold it, or something newer.
        holders: NodeSet,
    },
    /// The register has held it at some moment since the request.
    Written {
        /// The host's name for it.
        context: u64,
        /// Names the write.
        tag: Tag,
        /// Owners that have said that they hold it, or something newer.
        holders: NodeSet,
    },
    /// It did not come to that.
    Failed {
        /// The host's name for it.
        context: u64,
        /// Why.
        failure: Failure,
    },
}

/// Why an operation failed: so many owners answered, so many must.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Nothing was written.
    TooFew {
        /// So many did.
        have: usize,
        /// So many must.
        need: usize,
    },
    /// A write has left, and too few have said that they hold it: it may last, or not.
    Unknown {
        /// So many did.
        have: usize,
        /// So many must.
        need: usize,
    },
}

/// What must outlive a crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// What a register holds, in place of what it held before.
    Register {
        /// The register.
        key: Bytes,
        /// All of it.
        version: Version,
    },
    /// In which epoch the replica is, and what it has promised. If it has to keep no registers any more, those before
    /// this record are gone.
    Standing(Standing),
    /// What earlier records say of these registers is void: another partition serves them.
    Forgotten(Vec<Bytes>),
}
wire_enum!(Record, version 1 {
    1 => Register { key, version },
    2 => Standing(standing),
    3 => Forgotten(keys),
});

impl protocol::Record for Record {}

impl Record {
    /// About how long it is.
    pub fn size(&self) -> u64 {
        const FRAME: usize = 64;
        let content = match self {
            Record::Register { key, version } => version.size() + key.len(),
            Record::Forgotten(keys) => keys.iter().map(|key| key.len()).sum(),
            Record::Standing(standing) => 8 * standing.configuration.owners.len(),
        };
        (FRAME + content) as u64
    }
}
