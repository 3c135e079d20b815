//! The one reply to a transaction, which must fit a frame between nodes however much its commands have to say.
//!
//! From [`Edition::Ninth`] on, one that writes and meets this limit, or another that Redis lacks, is taken back whole
//! (`docs/decisions/2027-01-03-savepoints.md`).
//!
//! Where no savepoint holds, nothing may be removed that the client will not see. From [`Edition::Eighth`] on
//! (`docs/decisions/2027-01-03-transactions.md`):
//! - Each command has the room that those before it have left. One that removes what it shows weighs that first, and
//!   is refused (`commands::answer`); of any other the reply gives way to an error. The replies around it stand.
//! - A key that was not shown in full is not changed by the commands that follow: `LRANGE`, then `DEL`.
//! - When not even refusals have room any more, it ends: its reply has fewer elements than it has commands.

use crate::commands::LONGEST_REPLY;
use crate::spec::{Spec, command_keys, lookup};
use crate::work::EARLIER_STAYS;
use crate::{Context, Db};
use alloc::collections::BTreeSet;
use stdx::{Bytes, Edition, Mutant};
use wire::resp::{Args, Reply};

/// Each command has room for a reply of this weight.
pub(crate) const SHORT: usize = 512;
/// It is set aside for so many of the commands to come. Only if more follow can the transaction end early.
pub(crate) const SPARED: usize = 1 << 13;

const TOO_LONG: &str = "the replies are too long together; ask for fewer elements";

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
    /// Has `run` execute the `commands`, and answers what the client hears; `Err` if they were taken back.
    pub fn execute<'a>(
        db: &mut Db,
        commands: impl ExactSizeIterator<Item = (Context, &'a Args)> + Clone,
        mut run: impl FnMut(&mut Db, Context, &Args) -> Reply,
    ) -> Result<Reply, Reply> {
        let is_saved = needs_savepoint(db, commands.clone().map(|(_, args)| args));
        if is_saved {
            db.save();
        }
        let mut all = Transaction::new(db, commands.len());
        for (cx, args) in commands {
            if !all.goes_on(db) {
                if is_saved && db.roll_back() {
                    return Err(taken_back(args, TOO_LONG));
                }
                break;
            }
            let cx = all.context(db, cx);
            let reply = all.refusal(db, args).unwrap_or_else(|| run(db, cx, args));
            if is_saved
                && let Some(why) = all.hindrance(db, &reply)
                && db.roll_back()
            {
                db.work().reply(&reply);
                return Err(taken_back(args, why));
            }
            all.push(db, args, reply);
        }
        db.release();
        Ok(all.reply())
    }

    /// Which of our limits the next command has met, if any.
    fn hindrance<'r>(&self, db: &Db, reply: &'r Reply) -> Option<&'r str> {
        let work = db.work();
        let is_met = work.take_hindered() || work.withheld() > 0;
        match reply {
            Reply::Error(text) if is_met => Some(text),
            _ => (is_met || reply.weight() > self.room()).then_some(TOO_LONG),
        }
    }

    /// Of so many commands, each to be [answered](Transaction::push) while it [goes on](Transaction::goes_on).
    pub fn new(db: &Db, commands: usize) -> Transaction {
        db.work().take_withheld(); // By what came before it in a pipeline.
        db.work().take_hindered();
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
    fn refusal(&self, db: &Db, args: &Args) -> Option<Reply> {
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

/// Whether commands that write might meet a limit. Many clients wrap each pipeline in a transaction, and behind a
/// savepoint only bitmaps are changed where they stand. On disk no value is anyway.
fn needs_savepoint<'a>(db: &Db, mut commands: impl Iterator<Item = &'a Args> + Clone) -> bool {
    db.edition() >= Edition::Ninth
        && !db.planted().is(Mutant::HalveTransaction)
        && (db.misses() || !commands.clone().all(is_modest))
        && commands.any(|args| lookup(args.name()).is_some_and(Spec::is_write))
}

/// Whether it answers numbers or a word, and adds about what its arguments are; those of bits may add more.
/// **To change this list takes a new [`Edition`].**
fn is_modest(args: &Args) -> bool {
    lookup(args.name()).is_some_and(|spec| match spec.name {
        "set" => !(3..args.len()).any(|at| args.is(at, "get")),
        "setex" | "psetex" | "setnx" | "mset" | "incr" | "incrby" | "decr" | "decrby" => true,
        "del" | "unlink" | "exists" | "expire" | "pexpire" | "expireat" | "pexpireat" => true,
        "hset" | "hmset" | "hdel" | "hincrby" | "sadd" | "srem" | "zadd" | "zrem" => true,
        "lpush" | "rpush" | "ltrim" | "xadd" | "xack" | "setbit" | "getbit" | "bitfield" => true,
        _ => false,
    })
}

/// Clients take `EXECABORT` to mean that nothing was done.
fn taken_back(at: &Args, why: &str) -> Reply {
    let name = lookup(at.name()).map_or("?", Spec::public_name).to_uppercase();
    Reply::err(format!("EXECABORT Transaction taken back at {name}: {}", reason(why)))
}

/// An error as a part of another, which says for itself what stays and must be [`SHORT`].
pub(crate) fn reason(error: &str) -> String {
    error[..error.floor_char_boundary(SHORT - 100)].replace(EARLIER_STAYS, "")
}

/// Whether a consumer of a group was given a part of its backlog: the stream knows which, and keeps the rest for it.
fn is_a_page(args: &Args, reply: &Reply) -> bool {
    !reply.is_error() && (args.is(0, "xreadgroup") || args.is(0, "xautoclaim"))
}

/// What stands for a reply that weighs more than `room`. An error must not turn into "done".
pub fn shortened(reply: Reply, room: usize) -> Reply {
    let Reply::Error(mut text) = reply else { return too_long(reply.weight(), room) };
    text.truncate(text.floor_char_boundary(SHORT - Reply::Null.weight()));
    Reply::Error(text)
}

/// What a command did stands; only its reply, of `weight` bytes, is too long to give.
#[cold]
pub fn too_long(weight: usize, room: usize) -> Reply {
    Reply::err(format!("ERR done, but the reply has {weight} bytes, more than {room}"))
}
