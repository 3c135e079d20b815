//! Keyspace notifications: what happened to which key, in the words of Redis 7.0.
//!
//! Commands say nothing of it. Their changes are noted where they are made (`view`, `db`), while somebody listens, and
//! get their names from the command that made them ([`named`]): most events are called like it.

use crate::spec::{Group, Spec, keys};
use core::fmt;
use stdx::Bytes;
use wire::resp::Args;

/// Something that happened to a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// What kind of event it is: a letter of [`Classes`].
    pub class: char,
    /// What Redis calls it.
    pub name: &'static str,
    /// The key.
    pub key: Bytes,
}

/// The event that says that all keys are gone.
pub const FLUSHED: &str = "flushed";

/// The letters of `notify-keyspace-events`, in the order in which Redis shows them.
const LETTERS: &str = "g$lshzxetdnKE";
/// So many of them are meant by `A`.
const ALL: u16 = (1 << 10) - 1;

/// Which events somebody wants, and on which channels: `notify-keyspace-events`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Classes(u16);

impl Classes {
    /// From its letters. `m` is none of them: a key that is missed leaves no trace in what is replicated.
    pub fn parse(text: &[u8]) -> Option<Classes> {
        let all = text.iter().try_fold(0, |all, letter| match letter {
            b'A' => Some(all | ALL),
            letter => LETTERS.find(char::from(*letter)).map(|at| all | 1 << at),
        });
        all.map(Classes)
    }

    /// Whether a letter is among them.
    pub fn has(self, letter: char) -> bool {
        LETTERS.find(letter).is_some_and(|at| self.0 & 1 << at != 0)
    }

    /// Whether any event goes to any channel.
    pub fn is_heard(self) -> bool {
        // Asked for every entry, and mostly there is no letter at all.
        self.0 != 0
            && (self.has('K') || self.has('E'))
            && LETTERS[..11].chars().any(|letter| self.has(letter))
    }
}

impl fmt::Display for Classes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = self.0 & ALL == ALL;
        f.write_str(if all { "A" } else { "" })?;
        let shown = LETTERS.chars().skip(if all { 10 } else { 0 });
        shown.filter(|letter| self.has(*letter)).try_for_each(|letter| write!(f, "{letter}"))
    }
}

/// A change of what is under a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// It was written.
    Written {
        /// Nothing was there.
        new: bool,
        /// It has an expiry now.
        expires: bool,
    },
    /// It was removed by a command.
    Removed,
    /// Its time was over.
    Expired,
    /// What is not seen from the outside, in Redis' words.
    Said(&'static str),
}

/// What was heard since somebody took it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Heard {
    /// Of the command under way.
    changes: Vec<(Bytes, Change)>,
    events: Vec<Event>,
    /// What they take.
    bytes: usize,
}

/// How much was heard at some moment between two commands.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Mark {
    events: usize,
    bytes: usize,
}

/// The events of one entry take no more bytes: a script may write under one long key again and again.
const MOST: usize = 256 << 20;

impl Heard {
    #[inline(never)]
    pub(crate) fn note(&mut self, key: &[u8], change: Change) {
        match change {
            Change::Expired => self.say('x', "expired", key),
            _ => self.changes.push((Bytes::from(key), change)),
        }
    }

    /// All keys are gone. Redis does not tell of each, so the class is one that nobody can ask for.
    pub(crate) fn clear(&mut self) {
        self.say('*', FLUSHED, b"");
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark { events: self.events.len(), bytes: self.bytes }
    }

    pub(crate) fn forget_since(&mut self, mark: Mark) {
        self.events.truncate(mark.events);
        self.bytes = mark.bytes;
    }

    pub(crate) fn take(&mut self) -> Vec<Event> {
        if core::mem::take(&mut self.bytes) > MOST {
            // Any key may have changed unheard: clients must forget what they have cached.
            self.events.push(Event { class: '*', name: FLUSHED, key: Bytes::default() });
        }
        core::mem::take(&mut self.events)
    }

    fn say(&mut self, class: char, name: &'static str, key: &[u8]) {
        self.bytes += size_of::<Event>() + key.len();
        if self.bytes <= MOST {
            self.events.push(Event { class, name, key: Bytes::from(key) });
        }
    }

    /// A command is done: what it changed gets its names.
    pub(crate) fn name(&mut self, spec: &Spec, args: &Args) {
        let changes = core::mem::take(&mut self.changes);
        if changes.is_empty() {
            return;
        }
        if let Some((pushed, popped)) = sides(spec, args) {
            return self.name_move(&changes, (pushed, popped), args);
        }
        let mut replaced = false;
        for (at, (key, change)) in changes.iter().enumerate() {
            let written_next =
                matches!(changes.get(at + 1), Some((next, Change::Written { .. })) if next == key);
            match change {
                Change::Removed if written_next => {
                    replaced = true;
                    continue;
                }
                // Whatever the new key held is gone before.
                Change::Removed if spec.name.starts_with("rename") => {
                    self.say('n', "new", args.get(2));
                    self.say('g', "rename_from", key);
                }
                Change::Removed => self.say('g', "del", key),
                Change::Expired => unreachable!("said at once"),
                Change::Said(name) => self.say(class(spec.group), name, key),
                Change::Written { new, expires } => {
                    // These remove what was there before, without a word.
                    let anew = ["copy", "restore"].contains(&spec.name);
                    let renamed = spec.name.starts_with("rename");
                    if anew || (*new && !replaced && !renamed) {
                        self.say('n', "new", key);
                    }
                    // A consumer that reads writes down what it has had: no news.
                    if ["xreadgroup", "xclaim", "xautoclaim", "xack"].contains(&spec.name) {
                        continue;
                    }
                    let (class, name) = named(spec, args, key, *expires);
                    self.say(class, name, key);
                    let keeps =
                        spec.name == "set" && (3..args.len()).any(|i| args.is(i, "keepttl"));
                    if *expires && name == "set" && !keeps {
                        self.say('g', "expire", key);
                    }
                }
            }
            replaced = false;
        }
    }

    /// An element went from one list to another: Redis tells of its arrival first.
    fn name_move(
        &mut self,
        changes: &[(Bytes, Change)],
        (pushed, popped): (&'static str, &'static str),
        args: &Args,
    ) {
        let (from, to) = (args.get(1), args.get(2));
        let new = changes.iter().any(|(key, change)| {
            **key == *to && matches!(change, Change::Written { new: true, .. })
        });
        if new {
            self.say('n', "new", to);
        }
        self.say('l', pushed, to);
        self.say('l', popped, from);
        if from != to && changes.contains(&(Bytes::from(from), Change::Removed)) {
            self.say('g', "del", from);
        }
    }
}

/// What a command that moves an element does at both ends.
fn sides(spec: &Spec, args: &Args) -> Option<(&'static str, &'static str)> {
    let left = |i, left, right| if args.is(i, "left") { left } else { right };
    match spec.name {
        "rpoplpush" | "brpoplpush" => Some(("lpush", "rpop")),
        "lmove" | "blmove" => Some((left(4, "lpush", "rpush"), left(3, "lpop", "rpop"))),
        _ => None,
    }
}

/// What it is called that a command has written a key.
fn named(spec: &Spec, args: &Args, key: &[u8], expires: bool) -> (char, &'static str) {
    // Behind the keys.
    let then = |word| {
        let last = keys(spec, args).last();
        last.is_some_and(|last| args.is(last + 1, word))
    };
    let is_flag =
        |i: &usize| ["nx", "xx", "gt", "lt", "ch", "incr"].iter().any(|it| args.is(*i, it));
    let name = match spec.name {
        "expire" | "pexpire" | "expireat" | "pexpireat" => return ('g', "expire"),
        "getex" => return ('g', if expires { "expire" } else { "persist" }),
        "rename" | "renamenx" => return ('g', "rename_to"),
        "copy" => return ('g', "copy_to"),
        "persist" | "restore" => return ('g', spec.name),
        _ if spec.public_name() == "sort" => return ('l', "sortstore"),
        "setnx" | "setex" | "psetex" | "getset" | "mset" | "msetnx" | "bitop" => "set",
        "etcd" => return ('$', "set"),
        "incr" | "decr" | "decrby" => "incrby",
        "bitfield" => "setbit",
        "hmset" | "hsetnx" => "hset",
        "lpushx" => "lpush",
        "rpushx" => "rpush",
        "blpop" => "lpop",
        "brpop" => "rpop",
        "lmpop" | "blmpop" => {
            if then("left") {
                "lpop"
            } else {
                "rpop"
            }
        }
        "bzpopmin" => "zpopmin",
        "bzpopmax" => "zpopmax",
        "zmpop" | "bzmpop" => {
            if then("min") {
                "zpopmin"
            } else {
                "zpopmax"
            }
        }
        "smove" => {
            if key == args.get(1) {
                "srem"
            } else {
                "sadd"
            }
        }
        "zincrby" => "zincr",
        "zadd" if (2..args.len()).take_while(is_flag).any(|i| args.is(i, "incr")) => "zincr",
        "geoadd" => "zadd",
        "georadius" | "georadiusbymember" => "georadiusstore",
        "pfmerge" => "pfadd",
        "xgroup" => match () {
            () if args.is(1, "create") => "xgroup-create",
            () if args.is(1, "createconsumer") => "xgroup-createconsumer",
            () if args.is(1, "delconsumer") => "xgroup-delconsumer",
            () if args.is(1, "destroy") => "xgroup-destroy",
            () => "xgroup-setid",
        },
        name => name,
    };
    (class(spec.group), name)
}

/// The letter of a type's events.
fn class(group: Group) -> char {
    match group {
        Group::List => 'l',
        Group::Set => 's',
        Group::Hash => 'h',
        Group::SortedSet | Group::Geo => 'z',
        Group::Stream => 't',
        Group::String | Group::Bitmap => '$',
        _ => 'g',
    }
}
