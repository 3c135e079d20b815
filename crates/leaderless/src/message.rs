//! Everything a core says, hears and persists.

use crate::{Configuration, Under};
use alloc::boxed::Box;
use alloc::vec::Vec;
use clock::{Dot, Dots, Hybrid, Siblings};
use protocol::{NodeId, NodeSet};
use stdx::{Bytes, Duration, WallClock};
use wire::{absent, wire_enum, wire_struct};

/// One write's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// None is a deletion, and whatever has expired: a tombstone.
    pub value: Option<Bytes>,
    /// When it becomes a tombstone by itself.
    pub expires: Option<WallClock>,
    /// When it was written: decides between concurrent versions where the latest wins, and nothing else.
    pub stamp: Hybrid,
    /// What comes before it, of any key: whoever reads it in a session does not miss that afterwards.
    pub after: Dots,
}
wire_struct!(Version { value, expires, stamp, after });

impl Version {
    /// The value, if there is one at `now`.
    pub fn at(&self, now: WallClock) -> Option<&Bytes> {
        self.value.as_ref().filter(|_| self.expires.is_none_or(|at| at > now))
    }
}

/// What one replica knows of a key: the versions that stand, and what it has seen.
pub type Known = Siblings<Version>;

/// A part of the keys: those whose hash begins with these bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    /// How many bytes of the hash are given.
    pub depth: u64,
    /// The bytes.
    pub prefix: u64,
}
wire_struct!(Part { depth, prefix });

/// Between replicas. A ticket names the question that an answer belongs to.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// What do you know of a key?
    Read {
        /// Names the question.
        ticket: u64,
        /// The key.
        key: Bytes,
        /// See [`Request::Read`].
        alone: bool,
        /// The answer leaves values out ([`crate::outline`]): they are about to be deleted.
        outline: bool,
        /// The asker's configuration.
        under: Under,
    },
    /// The answer. All of it is durable where it comes from; if the key was read alone, all that bears on it.
    Answer {
        /// As asked.
        ticket: u64,
        /// What is known.
        known: Known,
        /// How long ago the answering owner knew all that others had.
        ages: Vec<(NodeId, Duration)>,
    },
    /// Take this over: a write, a repair, or a hint that comes home.
    Store {
        /// Names the question; 0 if nobody waits for an answer.
        ticket: u64,
        /// The key.
        key: Bytes,
        /// What is to be known.
        known: Known,
        /// The owner that the receiver stands in for.
        owed: Option<NodeId>,
        /// It is a write, from its coordinator (`fence`).
        is_new: bool,
        /// The asker's configuration.
        under: Under,
    },
    /// It is durable here.
    Stored {
        /// As asked.
        ticket: u64,
    },
    /// How many hints do you hold?
    Owing {
        /// Names the question.
        ticket: u64,
        /// The asker's clock: later writes have later stamps.
        stamp: Hybrid,
        /// Unless some replica would not understand it.
        fence: Option<crate::Fence>,
    },
    /// The answer.
    Owes {
        /// As asked.
        ticket: u64,
        /// So many.
        hints: u64,
        /// Of its own dots, all up to this one have been acknowledged or given up.
        settled: u64,
        /// It will write nothing with an earlier stamp, and has nothing on its way with one.
        horizon: Hybrid,
        /// Within one of these its table loses no knowledge. None if some replica would not understand it.
        incarnation: Option<u64>,
    },
    /// Anti-entropy: do you hold the same in a part of the keys?
    Compare {
        /// Names the question.
        ticket: u64,
        /// The part.
        part: Part,
        /// The sum of the asker's.
        sum: u64,
        /// The asker's clock: later writes have later stamps.
        stamp: Hybrid,
        /// The asker's configuration.
        under: Under,
    },
    /// The answer to `Compare`, and what everything that the answering owner holds rests on.
    Compared {
        /// As asked.
        ticket: u64,
        /// All writes that it has seen, of any key.
        clock: Dots,
        /// As in `Owes`.
        settled: u64,
        /// As in `Owes`.
        horizon: Hybrid,
        /// None if the sums are equal; else those of the parts within, without the empty ones.
        sums: Option<Vec<(u64, u64)>>,
        /// As in `Owes`.
        incarnation: Option<u64>,
    },
    /// Anti-entropy: what do you know of the keys with these hashes, other than I?
    Fetch {
        /// Names the question.
        ticket: u64,
        /// The lowest hash.
        first: u64,
        /// The highest hash.
        last: u64,
        /// The asker's keys among them: hash and sum, in ascending order.
        have: Vec<(u64, u64)>,
    },
    /// The answer to `Fetch`.
    Fetched {
        /// As asked.
        ticket: u64,
        /// Up to which hash it goes: the rest would have made it too long.
        last: u64,
        /// The clock of the answering owner, or its brief (`seen`): for each key here this is known beside what is
        /// said of it.
        clock: Dots,
        /// Where more or other things are known.
        keys: Vec<(Bytes, Known)>,
        /// Hashes of the asker's keys of which there is nothing.
        gone: Vec<u64>,
        /// As in `Owes`.
        incarnation: Option<u64>,
    },
    /// To oneself: dots up to this one may be given.
    Reserved {
        /// The last one.
        upto: u64,
    },
    /// Which keys do you have, from this hash on?
    List {
        /// Names the question.
        ticket: u64,
        /// The lowest hash.
        first: u64,
        /// So many are enough.
        most: u64,
        /// The asker's configuration.
        under: Under,
    },
    /// The answer to `List`.
    Listed {
        /// As asked.
        ticket: u64,
        /// Up to which hash it goes.
        last: u64,
        /// All writes that the answering owner has seen, of any key.
        clock: Dots,
        /// What it knows of each, without the values.
        keys: Vec<(Bytes, Known)>,
    },
    /// I am an owner no more. Do you know all that I know?
    Leave {
        /// Names the question.
        ticket: u64,
        /// All writes that the asker has seen.
        clock: Dots,
    },
    /// Yes, durably.
    Left {
        /// As asked.
        ticket: u64,
    },
    /// In place of an answer: ask under this configuration.
    Newer {
        /// That of who was asked.
        configuration: Box<Configuration>,
    },
}

/// About the bytes of a range of dots. A write carries the clock of its replica, or its brief (`seen`).
pub(crate) const RANGE: usize = 8;

/// Of a key and the values that stand.
pub(crate) fn bytes(key: &[u8], known: &Known) -> usize {
    let values = known.standing.values().flat_map(|it| &it.value);
    key.len() + values.map(|it| it.len()).sum::<usize>() + RANGE * crate::log::before(known)
}

impl Message {
    /// Under which configuration it asks, if its answer counts towards a quorum or an age.
    pub(crate) fn under(&self) -> Option<&Under> {
        match self {
            Message::Read { under, .. }
            | Message::Store { under, .. }
            | Message::Compare { under, .. }
            | Message::List { under, .. } => Some(under),
            _ => None,
        }
    }

    /// About how many bytes of keys and values it carries, if it reads, writes or fetches them.
    pub fn cargo(&self) -> usize {
        let whole = |key, known: &Known| bytes(key, known) + RANGE * known.seen.pieces();
        match self {
            Message::Read { key, .. } => key.len(),
            Message::Answer { known, .. } => whole(b"".as_slice(), known),
            Message::Store { key, known, .. } => whole(key, known),
            Message::Fetched { keys, .. } => keys.iter().map(|(key, it)| bytes(key, it)).sum(),
            _ => 0,
        }
    }
}
wire_enum!(Message, version 1 {
    23 => Read { ticket, key, alone, outline, under } if under.is_some(),
    19 => Read { ticket, key, alone, outline, under: absent } if *outline,
    16 => Read { ticket, key, alone, outline: absent, under: absent } if *alone,
    1 => Read { ticket, key, alone: absent, outline: absent, under: absent },
    2 => Answer { ticket, known, ages },
    24 => Store { ticket, key, known, owed, is_new, under } if under.is_some(),
    17 => Store { ticket, key, known, owed, is_new, under: absent } if *is_new,
    3 => Store { ticket, key, known, owed, is_new: absent, under: absent },
    4 => Stored { ticket },
    18 => Owing { ticket, stamp, fence } if fence.is_some(),
    5 => Owing { ticket, stamp, fence: absent },
    22 => Owes { ticket, hints, settled, horizon, incarnation } if incarnation.is_some(),
    6 => Owes { ticket, hints, settled, horizon, incarnation: absent },
    25 => Compare { ticket, part, sum, stamp, under } if under.is_some(),
    7 => Compare { ticket, part, sum, stamp, under: absent },
    20 => Compared { ticket, clock, settled, horizon, sums, incarnation } if incarnation.is_some(),
    8 => Compared { ticket, clock, settled, horizon, sums, incarnation: absent },
    9 => Fetch { ticket, first, last, have },
    21 => Fetched { ticket, last, clock, keys, gone, incarnation } if incarnation.is_some(),
    10 => Fetched { ticket, last, clock, keys, gone, incarnation: absent },
    11 => Reserved { upto },
    12 => Leave { ticket, clock },
    13 => Left { ticket },
    26 => List { ticket, first, most, under } if under.is_some(),
    14 => List { ticket, first, most, under: absent },
    15 => Listed { ticket, last, clock, keys },
    27 => Newer { configuration },
});

/// From the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Read a key. Answered by [`Output::Read`] or [`Output::Failed`].
    Read {
        /// The host's name for it.
        context: u64,
        /// The key.
        key: Bytes,
        /// How many replicas must answer.
        answers: usize,
        /// How many are asked at once, if that is more: the fastest answer.
        at_once: usize,
        /// What the reader has written or read before: together, those that answer must have seen it.
        floor: Dots,
        /// The reader concludes nothing about other keys from what was seen, as a [`crate::Session`] would: so their
        /// writes are not waited for, and the answer may have seen some that a crash takes away.
        alone: bool,
    },
    /// Write a key. Answered by [`Output::Written`] or [`Output::Failed`].
    Write {
        /// The host's name for it.
        context: u64,
        /// The key.
        key: Bytes,
        /// The value; none deletes.
        value: Option<Bytes>,
        /// When it expires.
        expires: Option<WallClock>,
        /// The versions that the writer saw: they are replaced, and no others. Without it whatever the coordinator
        /// knows is.
        saw: Option<Vec<Dot>>,
        /// What comes before it: whoever says what there is to replace must have seen that, and it is kept with the
        /// write ([`Version::after`]).
        after: Dots,
        /// What it must not lose to by its stamp, where the latest wins: that must have been seen too, and is not kept.
        beats: Dots,
        /// How many replicas must have it durably.
        acks: usize,
    },
    /// Which keys have a value? Answered by [`Output::Listed`] or [`Output::Failed`].
    List {
        /// The host's name for it.
        context: u64,
        /// From which hash on ([`crate::hash`]).
        first: u64,
        /// So many are enough.
        most: u64,
        /// How many owners must answer.
        answers: usize,
        /// As of [`Request::Read`].
        floor: Dots,
    },
    /// Nodes have come or gone, or keys have other owners.
    Members(Members),
    /// Find out all that was acknowledged so far ([`crate::Leaderless::has_swept`]).
    Sweep,
    /// Keys of another partition, which nobody writes here yet. Every owner is told the same.
    Take {
        /// The count of the attempt's [`crate::mark`], and one more for each version that it has brought before.
        after: u64,
        /// Each with all that stands of it.
        keys: Vec<(Bytes, Vec<Version>)>,
    },
    /// Another partition serves these keys. Every owner is told before an attempt brings any, if only of none.
    Forget {
        /// Higher than that of any copies that are to be forgotten.
        attempt: u64,
        /// The keys.
        keys: Vec<Bytes>,
    },
    /// This replica keeps the log of the whole node long: write some of what is oldest once more.
    Shorten,
}

/// Who is there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Counts up with each change of the next three, where quorums are to meet throughout (`epoch`); else 0. They are
    /// no news to a replica that knows a higher one.
    pub epoch: u64,
    /// The N that keep the data.
    pub owners: NodeSet,
    /// One that will be an owner soon.
    pub learner: Option<NodeId>,
    /// The owner whose place it takes, once the two are joint.
    pub replaced: Option<NodeId>,
    /// The others. They coordinate, and keep hints.
    pub others: NodeSet,
    /// Ids below this one were given out: who has one and is not named here is gone for good.
    pub next: u64,
    /// This replica will be gone soon: it takes no more hints.
    pub leaves: bool,
    /// Keys are being copied to another partition, which must hear of deletions: no tombstone is buried.
    pub gives: bool,
}

/// To the host. All leave early: what they say is durable at the replicas that said so, or nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// What so many replicas know together.
    Read {
        /// The host's name for it.
        context: u64,
        /// Expired versions and tombstones included.
        known: Known,
        /// Those of the replicas asked that have all that stands.
        holders: NodeSet,
        /// No write is missing that was acknowledged earlier than so long ago, by as many replicas as is the rule; none
        /// if nothing can be said.
        age: Option<Duration>,
    },
    /// The keys from a hash on, in the order of their hashes.
    Listed {
        /// The host's name for it.
        context: u64,
        /// Where the next ones begin; none if there are no more.
        next: Option<u64>,
        /// Those that have a value.
        keys: Vec<Bytes>,
        /// All writes that those who answered had seen.
        seen: Dots,
        /// What comes before the versions that they have listed ([`Version::after`]).
        after: Dots,
    },
    /// As many as asked for have it durably.
    Written {
        /// The host's name for it.
        context: u64,
        /// Names the write.
        dot: Dot,
        /// How many values it replaced, as far as the coordinator knew.
        replaced: usize,
        /// What its coordinator had seen: of this key all, the write included.
        seen: Dots,
        /// Who has it.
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

/// Why an operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Too few replicas answered. Nothing was written.
    TooFew {
        /// So many did.
        have: usize,
        /// So many must.
        need: usize,
    },
    /// Too few replicas said that they have the write: it may or may not last.
    Unknown {
        /// So many did.
        have: usize,
        /// So many must.
        need: usize,
    },
    /// So many versions stand side by side that no more are taken. Nothing was written.
    Siblings(usize),
    /// Replicas answered, but they have not seen all that the client has. Nothing was written.
    Behind,
    /// The disk here has not synced in time, so the write has no dot. Nothing was written.
    Stalled,
}

/// What must outlive a crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// What is known of a key, in place of what was before.
    Key {
        /// The key.
        key: Bytes,
        /// All of it, but for what the clock says.
        known: Known,
    },
    /// What is known of a key on behalf of owners, in place of what was before.
    Hint {
        /// The key.
        key: Bytes,
        /// All of it.
        known: Known,
        /// To be told to these; to nobody means forgotten.
        owed: Vec<NodeId>,
    },
    /// What a replica remembers beside keys and hints.
    Clock {
        /// The writes that are taken from their coordinators no more.
        fenced: Dots,
        /// All writes seen, but for those in later records.
        seen: Dots,
        /// Up to here it may have given dots.
        given: u64,
        /// It answers under no older configuration.
        under: Under,
    },
    /// It was an owner, and others know all that it knew: what was said of keys before is void.
    Left {
        /// Up to here it may have given dots.
        given: u64,
    },
}
wire_enum!(Record, version 1 {
    1 => Key { key, known },
    2 => Hint { key, known, owed },
    6 => Clock { seen, given, fenced, under } if under.is_some(),
    5 => Clock { seen, given, fenced, under: absent } if !fenced.is_empty(),
    3 => Clock { seen, given, fenced: absent, under: absent },
    4 => Left { given },
});

impl protocol::Record for Record {}
