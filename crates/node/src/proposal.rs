//! What is replicated: a command as the leader proposes it, and what became of it.

use placement::Slice;
use stdx::{Bytes, Edition, NodeId, WallClock};
use wire::resp::{Args, Reply};
use wire::{Reader, Wire, WireError, wire_enum, wire_struct};

use crate::backup::Export;
use crate::catalog::Change;
use crate::group::Asker;
use crate::restore::Load;
use crate::user::User;

/// One entry of a group's log. Executing it depends on nothing else but the state before it.
#[derive(Clone, Debug, PartialEq)]
pub struct Proposal {
    /// The leader's clock when it proposed; the group's time is the highest stamp applied.
    pub stamp: WallClock,
    /// Chance for commands that want some.
    pub seed: u64,
    /// The longest value a command may make, in bytes: as the leader is configured, so that replicas agree.
    pub limit: usize,
    /// By which rules it is applied ([`data::Db::begin`]).
    pub edition: Edition,
    /// What to do.
    pub body: Body,
}

/// No limit has bits from here on: they say the edition. A sealed limit takes ten bytes anyway.
const EDITION_AT: u32 = 56;

fn mark(edition: Edition) -> u64 {
    match edition {
        Edition::First => 0,
        Edition::Second => 0x40,
        Edition::Third => 0x41,
        Edition::Fourth => 0x42,
        Edition::Fifth => 0x43,
        Edition::Sixth => 0x44,
        Edition::Seventh => 0x45,
        Edition::Eighth => 0x46,
        Edition::Ninth => 0x47,
        Edition::Tenth => 0x48,
        Edition::Eleventh => 0x49,
        Edition::Twelfth => 0x4a,
        Edition::Thirteenth => 0x4b,
        Edition::Fourteenth => 0x4c,
        Edition::Fifteenth => 0x4d,
        Edition::Sixteenth => 0x4e,
        Edition::Seventeenth => 0x4f,
        Edition::Eighteenth => 0x50,
    }
}

impl Proposal {
    /// `limit` and `edition`, as they are written.
    pub(crate) fn limits(&self) -> u64 {
        self.limit as u64 | mark(self.edition) << EDITION_AT
    }
}

impl Wire for Proposal {
    fn encode(&self, out: &mut Vec<u8>) {
        self.stamp.encode(out);
        (self.seed, self.limits()).encode(out);
        self.body.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Proposal, WireError> {
        let stamp = WallClock::decode(from)?;
        let (seed, limits) = <(u64, u64)>::decode(from)?;
        let edition = Edition::ALL.into_iter().find(|it| mark(*it) == limits >> EDITION_AT);
        let edition = edition.ok_or(WireError::Invalid("edition"))?;
        let limit =
            usize::try_from(limits % (1 << EDITION_AT)).map_err(|_| WireError::Invalid("limit"))?;
        Ok(Proposal { stamp, seed, limit, edition, body: Body::decode(from)? })
    }
}

/// A request of a gateway, the same bytes however often it is sent.
#[derive(Clone, Debug, PartialEq)]
pub struct Body {
    /// Who asks, so that a retry is executed once. `None` for what may be executed twice.
    pub session: Option<Session>,
    /// The catalog epoch the gateway routed it by.
    pub epoch: u64,
    /// What to do.
    pub operation: Operation,
}

wire_struct!(Body { session, epoch, operation });

/// A gateway's life and where its request stands in it (Ongaro's thesis, section 6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Session {
    /// The gateway.
    pub node: NodeId,
    /// Its life.
    pub life: u64,
    /// Counts the gateway's writes to this group in this life.
    pub sequence: u64,
    /// Every request below is answered or given up: it need not be remembered and must not be executed.
    pub low_water: u64,
}

wire_struct!(Session { node, life, sequence, low_water });

/// What a group can be asked.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// Client commands of one connection, in order; each is atomic by itself.
    Batch(Vec<Item>),
    /// Nothing but the time: expires what is due at the stamp.
    Tick,
    /// From `epoch` on, keys with this prefix belong to the keyspace `name`.
    Fence {
        /// The keyspace being declared.
        name: String,
        /// The catalog epoch that declared it.
        epoch: u64,
    },
    /// A change of the catalog.
    Catalog(Box<Change>),
    /// Read only: how many keys have the prefix `name:`, scanned from `cursor`.
    CountPrefix {
        /// The keyspace being declared.
        name: String,
        /// Where the last step ended; 0 at first.
        cursor: u64,
    },
    /// Read only: the modify index of each key, 0 for an absent one (WATCH).
    Modified(Vec<Bytes>),
    /// Read only: nothing, once the state is as new as the question.
    Barrier,
    /// A batch that a leader without memory to spare proposed: commands that add are refused. It decided, since
    /// replicas may have unequal memory; and it is told in the log, since what a retry finds done must not be
    /// refused.
    BatchFull(Vec<Item>),
    /// A piece of a backup, for a keyspace that is being restored.
    Load(Load),
    /// Read only: how far a keyspace has been restored.
    Loaded,
    /// Read only: a step of a backup. Answered by the leader's node, not by the state.
    Export(Export),
    /// The members of this group are what the move announced by `epoch` was to lead to, or what they were before it:
    /// nobody acts on that move any more.
    Settle {
        /// The epoch.
        epoch: u64,
    },
    /// Read only: the keys of a slice from a position on, which leave this group for another.
    Give {
        /// The keyspace.
        keyspace: String,
        /// Which keys.
        slice: Slice,
        /// Where the last piece ended; 0 at first.
        at: u64,
        /// A piece has about so many bytes.
        bytes: usize,
    },
    /// Read only: as `Give`, while the keys are still served here. What changes from the first piece on is remembered.
    Follow {
        /// The keyspace.
        keyspace: String,
        /// Which keys.
        slice: Slice,
        /// Where the last piece ended; 0 at first.
        at: u64,
        /// A piece has about so many bytes.
        bytes: usize,
        /// What was answered first: the name under which changes are remembered.
        copy: u64,
    },
    /// Read only: a piece of what has changed since then.
    Changes {
        /// The keyspace.
        keyspace: String,
        /// Which keys.
        slice: Slice,
        /// As in `Follow`.
        copy: u64,
        /// Which piece, from 1.
        number: u64,
        /// It has about so many bytes.
        bytes: usize,
    },
    /// Read only: how large the partition is, and how much it has to do. Answered by the leader's node, not by the
    /// state.
    Survey {
        /// The keyspace.
        keyspace: String,
        /// Also how much of it these keys take.
        slice: Option<Slice>,
    },
    /// Such keys, for the group that gets them.
    TakeIn {
        /// The epoch that announced it.
        epoch: u64,
        /// The time of the group that gives them.
        time: WallClock,
        /// As [`data::Db::slice`] wrote them.
        chunk: Bytes,
    },
    /// Keys that were copied before, as they are now.
    Renew {
        /// The epoch of the present stage.
        epoch: u64,
        /// The time of the group that gives them.
        time: WallClock,
        /// As [`data::Db::changed`] wrote them.
        chunk: Bytes,
        /// They are there no more.
        gone: Vec<Bytes>,
    },
    /// Another group serves the keys of a slice: those from a position on are forgotten here.
    Forget {
        /// The epoch that said so.
        epoch: u64,
        /// The keyspace.
        keyspace: String,
        /// Which keys.
        slice: Slice,
        /// Where the last step ended; 0 at first.
        at: u64,
    },
    /// Read only: as `Give`, without the values. With `Discard` it is what `Forget` is, for a table on disk.
    Names {
        /// The keyspace.
        keyspace: String,
        /// Which keys.
        slice: Slice,
        /// Where the last step ended; 0 at first.
        at: u64,
        /// About so many bytes are looked at.
        bytes: usize,
    },
    /// Another group serves these keys: they are forgotten here.
    Discard {
        /// The epoch that said so.
        epoch: u64,
        /// As `Names` has answered.
        keys: Vec<Bytes>,
        /// No others are left of their slice.
        last: bool,
    },
    /// Read only: a step of DBSIZE or RANDOMKEY in a group that holds copies of keys which another serves.
    Tally {
        /// The keyspace.
        keyspace: String,
        /// These keys do not count.
        beside: Slice,
        /// Where the last step ended; 0 at first.
        at: u64,
    },
    /// A command that waits for an element, if there is none.
    Wait {
        /// The command.
        args: Args,
        /// See `Leave`.
        over: Vec<u64>,
    },
    /// Of earlier requests to wait, by their numbers in this session: the gateway knows how they ended, or nobody there
    /// waits any more.
    Leave {
        /// The numbers.
        over: Vec<u64>,
    },
    /// Whoever still waits under this number (under any of the gateway's life, if it is 0) ceases to, and hears why.
    Unblock {
        /// The request.
        asker: Asker,
        /// What it hears.
        outcome: Outcome,
    },
    /// Read only: OK, if a node leads this group. Answered by the leader's node; another hands over, and says
    /// [`Outcome::Waits`].
    Lead {
        /// The node.
        node: NodeId,
        /// Whether the gateway has heard that: nobody hands over a second time.
        begun: bool,
    },
    /// The group's time goes back, if it is far ahead of both the leader's clock and the gateway's.
    Rewind {
        /// The gateway's.
        to: WallClock,
    },
}

impl Operation {
    /// Whether it changes who may do what.
    pub(crate) fn is_about_users(&self) -> bool {
        matches!(self, Operation::Catalog(change) if matches!(**change, Change::Users { .. } | Change::Amend { .. }))
    }

    /// Whether it begins an epoch of the catalog, if any, in which every key lives in the group where it did.
    pub(crate) fn moves_no_key(&self) -> bool {
        use Change::{Amend, Libraries, Move, MoveAsPlanned, Moved, Recall, Settings, Users};
        let Operation::Catalog(change) = self else { return false };
        matches!(**change, Users { .. } | Amend { .. } | Libraries { .. } | Settings { .. })
            || matches!(**change, Move { .. } | MoveAsPlanned { .. } | Moved { .. } | Recall { .. })
    }

    /// As a leader proposes it that has no memory to spare.
    pub(crate) fn without_room(self) -> Operation {
        // By the oldest edition, in which most may: the entry's own decides what is refused.
        let may_add = |item: &Item| item.may_add(Edition::First);
        match self {
            Operation::Batch(items) if items.iter().any(may_add) => Operation::BatchFull(items),
            operation => operation,
        }
    }

    /// Whether it is a batch whose scripts have not been replaced by their effects.
    pub(crate) fn has_scripts(&self) -> bool {
        self.batch().is_some_and(|(items, _)| Item::caller(items).is_some())
    }

    /// Whether a client asks for it, and not the cluster itself.
    pub(crate) fn is_a_clients(&self) -> bool {
        match self {
            Operation::Batch(_) | Operation::BatchFull(_) | Operation::Modified(_) => true,
            Operation::Load(_) | Operation::Loaded => true,
            Operation::Export(export) => !export.is_of_a_view(),
            Operation::Wait { .. } | Operation::Tally { .. } | Operation::Rewind { .. } => true,
            Operation::Leave { .. } | Operation::Unblock { .. } | Operation::Lead { .. } => false,
            Operation::Survey { .. } | Operation::Names { .. } | Operation::Discard { .. } => false,
            Operation::Give { .. } | Operation::TakeIn { .. } | Operation::Forget { .. } => false,
            Operation::Follow { .. } | Operation::Changes { .. } | Operation::Renew { .. } => false,
            Operation::Tick | Operation::Fence { .. } | Operation::Catalog(_) => false,
            Operation::CountPrefix { .. } | Operation::Barrier | Operation::Settle { .. } => false,
        }
    }

    /// About how many bytes it takes in a proposal, a little more rather than less.
    pub(crate) fn bytes(&self) -> usize {
        const AROUND: usize = 128;
        const EACH: usize = 16;
        let names = |keys: &[Bytes]| keys.iter().map(|key| EACH + key.len()).sum::<usize>();
        let items = match self {
            Operation::Batch(items) => items,
            Operation::TakeIn { chunk, .. } | Operation::Load(Load::Chunk { bytes: chunk, .. }) => {
                return AROUND + chunk.len();
            }
            Operation::Renew { chunk, gone, .. } => return AROUND + chunk.len() + names(gone),
            Operation::Discard { keys, .. } => return AROUND + names(keys),
            _ => return AROUND,
        };
        let all = items.iter().flat_map(Item::commands);
        AROUND + all.map(|args| EACH + 4 * args.len() + args.bytes_len()).sum::<usize>()
    }
}

wire_enum!(Operation, version 1 {
    1 => Batch(items),
    2 => Tick,
    3 => Fence { name, epoch },
    4 => Catalog(change),
    5 => CountPrefix { name, cursor },
    6 => Modified(keys),
    7 => Barrier,
    8 => BatchFull(items),
    20 => Load(load),
    21 => Loaded,
    22 => Export(export),
    30 => Settle { epoch },
    31 => Give { keyspace, slice, at, bytes },
    32 => TakeIn { epoch, time, chunk },
    33 => Forget { epoch, keyspace, slice, at },
    34 => Survey { keyspace, slice },
    35 => Follow { keyspace, slice, at, bytes, copy },
    36 => Changes { keyspace, slice, copy, number, bytes },
    37 => Renew { epoch, time, chunk, gone },
    38 => Names { keyspace, slice, at, bytes },
    39 => Discard { epoch, keys, last },
    40 => Tally { keyspace, beside, at },
    41 => Lead { node, begun },
    42 => Rewind { to },
    60 => Wait { args, over },
    61 => Leave { over },
    62 => Unblock { asker, outcome },
});

/// One command of a batch, or one transaction.
#[derive(Clone, Debug, PartialEq)]
pub enum Item {
    /// A command.
    Command(Args),
    /// MULTI ... EXEC: nothing is executed unless every watched key still has the modify index seen.
    Exec {
        /// Key and modify index.
        watches: Vec<(Bytes, u64)>,
        /// The queued commands.
        commands: Vec<Args>,
    },
    /// Which state do the replies of this batch show? Its index. The first item, if it is there (`evidence`).
    Index,
    /// The batch has scripts, and this user's rights bound what they call, if any do. Before all commands; its reply
    /// is what they were refused.
    Caller(Option<Box<User>>),
    /// What an item did when the leader rehearsed it (`machine::rehearsal`): it stands in the log in its place.
    Effects {
        /// Those that write or publish, in order.
        commands: Vec<Args>,
        /// The seed of each.
        seeds: Vec<u64>,
        /// What the client hears.
        reply: Box<Reply>,
    },
}

wire_enum!(Item, version 1 {
    1 => Command(args),
    2 => Exec { watches, commands },
    70 => Index,
    71 => Caller(user),
    72 => Effects { commands, seeds, reply },
});

/// What became of a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// Executed: a reply per item.
    Done(Vec<Reply>),
    /// Not executed here and not appended: ask this node, if one is known.
    NotLeader(Option<NodeId>),
    /// Not executed: the catalog has moved to this epoch and a key belongs elsewhere.
    Stale(u64),
    /// Executed before, and the gateway had given it up: nobody waits for it.
    Forgotten,
    /// Nothing is there yet: another answer follows when the wait is over.
    Waits,
}

wire_enum!(Outcome, version 1 {
    1 => Done(replies),
    2 => NotLeader(leader),
    3 => Stale(epoch),
    4 => Forgotten,
    60 => Waits,
});
