//! The one reply to a transaction, which must fit a frame between nodes however much its commands have to say.
//!
//! Nothing is taken back, so nothing may be removed that the client will not see. From [`Edition::Eighth`] on
//! (`docs/decisions/2027-01-03-transactions.md`):
//! - Each command has the room that those before it have left. One that removes what it shows weighs that first, and
//!   is refused (`commands::answer`); of any other the reply gives way to an error. The replies around it stand.
//! - A key that was not shown in full is not changed by the commands that follow: `LRANGE`, then `DEL`.
//! - When not even refusals have room any more, it ends: its reply has fewer elements than it has commands.

use crate::commands::LONGEST_REPLY;
use crate::spec::{Spec, command_keys, lookup};
use crate::{Context, Db};
use alloc::collections::BTreeSet;
use stdx::{Bytes, Edition, Mutant};
use wire::resp::{Args, Reply};

/// Each command has room for a reply of this weight.
pub(crate) const SHORT: usize = 512;
/// It is set aside for so many of the commands to come. Only if more follow can the transaction end early.
pub(crate) const SPARED: usize = 1 << 13;

/// The replies to the commands of a transaction, so far.
#[derive(Debug)]
pub struct Transaction {
    /// None is added once they are too long, as they may be in older editions.
    list: Vec<Reply>,
    bytes: usize,
    longest: usize,
    /// How many commands are not answered yet.
    left: usize,
    /// If commands did not show all that they were asked for: their keys.
    unshown: Option<BTreeSet<Bytes>>,
    /// Some commands were too much work.
    is_cut: bool,
}

impl Transaction {
    /// Of so many commands, each to be [answered](Transaction::push) while it [goes on](Transaction::goes_on).
    pub fn new(db: &Db, commands: usize) -> Transaction {
        db.work().take_withheld(); // By what came before it in a pipeline.
        Transaction {
            list: Vec::new(),
            bytes: Reply::Array(Vec::new()).weight(),
            longest: db.max_value().saturating_add(LONGEST_REPLY),
            left: commands,
            unshown: None,
            is_cut: false,
        }
    }

    /// Whether the next command can be answered.
    pub fn goes_on(&self, db: &Db) -> bool {
        self.bytes + SHORT <= self.longest || db.edition() < Edition::Eighth
    }

    /// What the next reply may weigh.
    fn room(&self) -> usize {
        let spared = SHORT * (self.left - 1).min(SPARED);
        self.longest.saturating_sub(self.bytes + spared).max(SHORT)
    }

    /// What the next command is run with.
    pub fn context(&self, db: &Db, cx: Context) -> Context {
        let shares = db.edition() >= Edition::Eighth && !db.planted().is(Mutant::RoomForEach);
        Context { taken: if shares { self.longest - self.room() } else { 0 }, ..cx }
    }

    /// The answer to the next command, if it is not to be run.
    pub fn refusal(&self, db: &Db, args: &Args) -> Option<Reply> {
        const TEXT: &str = "ERR not done: an earlier reply about the same key was too long";
        db.work().check().err().or_else(|| self.changes_unshown(db, args).then(|| Reply::err(TEXT)))
    }

    fn changes_unshown(&self, db: &Db, args: &Args) -> bool {
        let heeds = !db.planted().is(Mutant::ChangeUnshown);
        let Some(unshown) = self.unshown.as_ref().filter(|_| heeds) else { return false };
        // Who names no key may change any.
        let mut keys = command_keys(args).peekable();
        lookup(args.name()).is_some_and(Spec::is_write)
            && (keys.peek().is_none() || keys.any(|key| unshown.contains(key)))
    }

    /// The next command was `args`.
    pub fn push(&mut self, db: &Db, args: &Args, mut reply: Reply) {
        self.is_cut |= reply.is_error() && db.work().is_spent();
        db.work().reply(&reply);
        if db.edition() >= Edition::Eighth && reply.weight() > self.room() {
            db.work().withhold();
            reply = shortened(reply, self.room());
        }
        if db.work().take_withheld() && !is_a_page(args, &reply) {
            self.unshown.get_or_insert_default().extend(command_keys(args).map(Bytes::from));
        }
        self.left -= 1;
        self.bytes += reply.weight();
        if self.bytes <= self.longest {
            self.list.push(reply);
        }
    }

    /// What its client hears.
    pub fn reply(self) -> Reply {
        match self.bytes > self.longest {
            false => Reply::Array(self.list),
            true if self.is_cut => Reply::err(
                "UNKNOWN too much work at once: only the first commands were done, and their replies are too long",
            ),
            true => too_long(self.bytes, self.longest),
        }
    }
}

/// Whether a consumer of a group was given a part of its backlog: the stream knows which, and keeps the rest for it.
fn is_a_page(args: &Args, reply: &Reply) -> bool {
    !reply.is_error() && (args.is(0, "xreadgroup") || args.is(0, "xautoclaim"))
}

/// What stands for a reply that weighs more than `room`. An error must not turn into "done".
fn shortened(reply: Reply, room: usize) -> Reply {
    let Reply::Error(mut text) = reply else { return too_long(reply.weight(), room) };
    text.truncate(text.floor_char_boundary(SHORT - Reply::Null.weight()));
    Reply::Error(text)
}

/// What a command did stands; only its reply, of `weight` bytes, is too long to give.
#[cold]
pub fn too_long(weight: usize, room: usize) -> Reply {
    Reply::err(format!("ERR done, but the reply has {weight} bytes, more than {room}"))
}
