//! The table of commands: name, arity, flags, keys and words of each, beside the function that runs it.

use crate::commands;
use crate::number;
use crate::subcommands::{Sub, full_name, subcommand};
use crate::view::{View, Writer};
use wire::resp::{Args, Reply};

/// A read-only command. `Err` is an error reply, so that `?` works.
pub type ReadFn = fn(&View<'_>, &Args) -> Result<Reply, Reply>;
/// A command that may write. An error reply means that nothing was changed.
pub type WriteFn = fn(&mut Writer<'_>, &Args) -> Result<Reply, Reply>;

/// Who runs a command, and how.
#[derive(Clone, Copy, Debug)]
pub enum Run {
    /// This crate, from a state nobody changes meanwhile.
    Read(ReadFn),
    /// This crate, from the log.
    Write(WriteFn),
    /// The node: the command is about connections or the cluster.
    Gateway,
}

/// What Redis calls a command's group; each but `Server` and `Cluster` is an ACL category as well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// Strings.
    String,
    /// Strings, bit by bit.
    Bitmap,
    /// Hashes.
    Hash,
    /// Sets.
    Set,
    /// Sorted sets.
    SortedSet,
    /// Lists.
    List,
    /// Places, in sorted sets.
    Geo,
    /// Streams.
    Stream,
    /// Estimates of how many there are.
    HyperLogLog,
    /// Keys of any type.
    Generic,
    /// The connection.
    Connection,
    /// Channels and who listens to them.
    PubSub,
    /// MULTI and its friends.
    Transactions,
    /// Scripts.
    Scripting,
    /// The server.
    Server,
    /// The cluster, ours included.
    Cluster,
}

impl Group {
    /// The name in COMMAND DOCS.
    pub fn name(self) -> &'static str {
        match self {
            Group::String => "string",
            Group::Bitmap => "bitmap",
            Group::Hash => "hash",
            Group::Set => "set",
            Group::SortedSet => "sorted-set",
            Group::List => "list",
            Group::Geo => "geo",
            Group::Stream => "stream",
            Group::HyperLogLog => "hyperloglog",
            Group::Generic => "generic",
            Group::Connection => "connection",
            Group::PubSub => "pubsub",
            Group::Transactions => "transactions",
            Group::Scripting => "scripting",
            Group::Server => "server",
            Group::Cluster => "cluster",
        }
    }

    /// The ACL category of its commands.
    pub fn category(self) -> Option<&'static str> {
        match self {
            Group::String => Some("string"),
            Group::Bitmap => Some("bitmap"),
            Group::Hash => Some("hash"),
            Group::Set => Some("set"),
            Group::SortedSet => Some("sortedset"),
            Group::List => Some("list"),
            Group::Geo => Some("geo"),
            Group::Stream => Some("stream"),
            Group::HyperLogLog => Some("hyperloglog"),
            Group::Generic => Some("keyspace"),
            Group::Connection => Some("connection"),
            Group::PubSub => Some("pubsub"),
            Group::Transactions => Some("transaction"),
            Group::Scripting => Some("scripting"),
            Group::Server | Group::Cluster => None,
        }
    }
}

/// Which arguments are keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keys {
    /// What the command does to them, in Redis' words.
    pub flags: &'static str,
    /// The first one's index.
    pub first: usize,
    /// How far the last one is from the first; negative counts from the end of the command, -1 being its last
    /// argument.
    pub last: i32,
    /// How far one is from the next.
    pub step: usize,
    /// `first` is the index of their number instead, and they follow it.
    pub counted: bool,
    /// There is one behind the last such word from `first` on instead; with a limit, all from the first such word on.
    pub behind: Option<&'static str>,
    /// Only so manieth part of them are keys, as many other arguments of each follow. 0 if all are.
    pub limit: usize,
}

/// One command.
#[derive(Clone, Copy, Debug)]
pub struct Spec {
    /// In lower case.
    pub name: &'static str,
    /// How many arguments, the name included; negative: at least as many.
    pub arity: i32,
    /// Redis' flags, separated by blanks. `dangerous` is an ACL category and not shown among them.
    pub flags: &'static str,
    /// Its keys.
    pub keys: &'static [Keys],
    /// Its group.
    pub group: Group,
    /// The version of Redis (or of Atoll, for its own) that brought it.
    pub since: &'static str,
    /// The feature level that nodes must speak to execute it.
    pub level: u16,
    /// Whether its client may have to wait for what it asks.
    pub blocking: bool,
    /// What it costs.
    pub complexity: &'static str,
    /// What it does.
    pub summary: &'static str,
    /// Its subcommands, if it is a container whose are known here.
    pub subs: &'static [Sub],
    /// Who runs it.
    pub run: Run,
}

impl Spec {
    /// Whether `flag` is among the flags.
    pub fn has(&self, flag: &str) -> bool {
        self.flags.split(' ').any(|one| one == flag)
    }

    /// The name by which rights speak of it: `sort` of `sort_near` and `sort_tag`, which do no less.
    pub fn public_name(&self) -> &'static str {
        match self.name {
            "eval_near" | "eval_tag" | "eval_tag_own" => "eval",
            "eval_near_ro" | "eval_tag_ro" | "eval_tag_own_ro" => "eval_ro",
            "sort_near" | "sort_tag" | "sort_tag_own" => "sort",
            "sort_near_ro" | "sort_tag_ro" | "sort_tag_own_ro" => "sort_ro",
            "etcd_del" => "etcd",
            name => name,
        }
    }

    /// Whether it carries a request of an etcd client, and so reaches every key that begins like the one it names.
    pub fn is_etcd(&self) -> bool {
        self.name.starts_with("etcd")
    }

    /// Whether it must go through the log.
    pub fn is_write(&self) -> bool {
        matches!(self.run, Run::Write(_))
    }

    /// Whether it reads keys and writes none.
    pub fn is_read(&self) -> bool {
        matches!(self.run, Run::Read(_))
    }

    /// Whether the node runs it.
    pub fn is_gateway(&self) -> bool {
        matches!(self.run, Run::Gateway)
    }
}

/// All commands, family by family.
pub fn table() -> impl Iterator<Item = &'static Spec> {
    commands::FAMILIES.iter().flat_map(|family| family.iter())
}

/// A power of two, well above the number of commands: most names are found at the first look.
const SLOTS: usize = 512;

/// Every command in the first free slot from its [`word`]'s on, so that a lookup compares one or two numbers.
static INDEX: [Option<(u64, &'static Spec)>; SLOTS] = {
    let mut slots = [None; SLOTS];
    let (mut family, mut row) = (0, 0);
    while family < commands::FAMILIES.len() {
        if row == commands::FAMILIES[family].len() {
            family += 1;
            row = 0;
            continue;
        }
        let spec = &commands::FAMILIES[family][row];
        let word = word(spec.name.as_bytes());
        let mut at = slot(word);
        while slots[at].is_some() {
            at = (at + 1) % SLOTS;
        }
        slots[at] = Some((word, spec));
        row += 1;
    }
    slots
};

/// So many letters of a name are one number.
const WORD: usize = size_of::<u64>();

/// The first letters of a name in lower case, as a number.
const fn word(name: &[u8]) -> u64 {
    let (mut word, mut i) = (0, 0);
    while i < name.len() && i < WORD {
        word = word << 8 | name[i].to_ascii_lowercase() as u64;
        i += 1;
    }
    word
}

/// Where a word is looked for (Knuth's multiplicative hashing).
const fn slot(word: u64) -> usize {
    (word.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - SLOTS.ilog2())) as usize
}

/// The command of this name, whatever the case of its letters.
pub fn lookup(name: &[u8]) -> Option<&'static Spec> {
    let word = word(name);
    let mut at = slot(word);
    while let Some((known, spec)) = INDEX[at] {
        let mut rest = spec.name.bytes().zip(name).skip(WORD);
        if known == word
            && spec.name.len() == name.len()
            && rest.all(|(known, letter)| known == letter.to_ascii_lowercase())
        {
            return Some(spec);
        }
        at = (at + 1) % SLOTS;
    }
    None
}

/// Whether the number of arguments is one that the command takes, and its subcommand if it is a container's.
#[inline]
pub fn arity_ok(spec: &Spec, args: &Args) -> bool {
    takes(spec.arity, args) && (spec.subs.is_empty() || subcommand_takes(spec, args))
}

/// The same, as an entry of some edition has it.
pub(crate) fn arity_ok_in(spec: &Spec, args: &Args, edition: stdx::Edition) -> bool {
    let is_too_new = || matches!(spec.name, "zrank" | "zrevrank") && args.len() > 3;
    arity_ok(spec, args) && (edition >= stdx::Edition::Eleventh || !is_too_new())
}

#[cold]
fn subcommand_takes(spec: &Spec, args: &Args) -> bool {
    args.len() == 1 || subcommand(spec, args.get(1)).is_some_and(|sub| takes(sub.arity, args))
}

fn takes(arity: i32, args: &Args) -> bool {
    let least = arity.unsigned_abs() as usize;
    if arity < 0 { args.len() >= least } else { args.len() == least }
}

/// The reply to a command that [`arity_ok`] refuses.
#[cold]
pub fn misused(spec: &Spec, args: &Args) -> Reply {
    let Some(sub) = args.try_get(1).filter(|_| !spec.subs.is_empty()) else {
        return wrong_arity(spec);
    };
    if subcommand(spec, sub).is_some() {
        let name = full_name(spec, args);
        return Reply::err(format!("ERR wrong number of arguments for '{name}' command"));
    }
    let sub = String::from_utf8_lossy(&sub[..sub.len().min(REPEATED)]);
    let name = spec.name.to_uppercase();
    Reply::err(format!("ERR unknown subcommand '{sub}'. Try {name} HELP."))
}

/// The indexes of the arguments that are keys, in the order of the table. Only those that exist.
pub fn keys(spec: &Spec, args: &Args) -> impl Iterator<Item = usize> + use<> {
    let len = args.len();
    let specs: &'static [Keys] = spec.keys;
    let counted = specs.last().filter(|keys| keys.counted).map_or(0, |keys| count(args, keys));
    let mut named = Vec::new();
    for (keys, word) in specs.iter().filter_map(|keys| Some((keys, keys.behind?))) {
        let first = if keys.limit == 0 { keys.first } else { 1 };
        let mut all = options(args, first).filter(|at| args.is(*at, word)).map(|at| at + 1);
        match keys.limit {
            // Who says STORE twice means the last one.
            0 => named.extend(all.last()),
            limit => {
                named.extend(all.next().into_iter().flat_map(|at| at..at + (len - at) / limit));
            }
        }
    }
    let ranges = specs.iter().filter(|keys| keys.behind.is_none()).flat_map(move |keys| {
        if keys.counted {
            let first = keys.first + 1;
            return (first..first.saturating_add(counted).min(len)).step_by(1);
        }
        let last = if keys.last < 0 {
            len.checked_sub(keys.last.unsigned_abs() as usize)
        } else {
            Some(keys.first + keys.last.unsigned_abs() as usize)
        };
        let end = last.map_or(0, |last| (last + 1).min(len));
        (keys.first..end).step_by(keys.step)
    });
    ranges.chain(named)
}

/// Where the options stand that something follows, from `first` on. Their operands may be the same words, and are
/// passed over as the command does: a key that is mistaken for another escapes routing and rights.
fn options(args: &Args, first: usize) -> impl Iterator<Item = usize> {
    let operands = |at| {
        let is_one_of = |words: &[&str]| words.iter().any(|word| args.is(at, word));
        let one = is_one_of(&["by", "get", "store", "storedist"]);
        if is_one_of(&["group"]) { 2 } else { usize::from(one) }
    };
    let all = core::iter::successors(Some(first), move |at| Some(at + 1 + operands(*at)));
    all.take_while(|at| at + 1 < args.len())
}

/// How many keys follow their number.
fn count(args: &Args, keys: &Keys) -> usize {
    let number = args.try_get(keys.first).and_then(number::integer);
    number.and_then(|number| usize::try_from(number).ok()).unwrap_or(0)
}

/// The keys that a command names; none if it is unknown.
pub fn command_keys(args: &Args) -> impl Iterator<Item = &[u8]> {
    let spec = lookup(args.name());
    spec.into_iter().flat_map(move |spec| keys(spec, args)).map(move |index| args.get(index))
}

/// The reply to a command with too few or too many arguments.
pub fn wrong_arity(spec: &Spec) -> Reply {
    Reply::err(format!("ERR wrong number of arguments for '{}' command", spec.name))
}

/// How many bytes of a name, and of all arguments, the reply to an unknown command repeats.
const REPEATED: usize = 128;

/// The reply to a command that does not exist: clients look for its first two words.
#[cold]
pub fn unknown(args: &Args) -> Reply {
    let name = &args.name()[..args.name().len().min(REPEATED)];
    let mut rest = Vec::new();
    for arg in args.iter().skip(1) {
        if rest.len() >= REPEATED {
            break;
        }
        let part = arg.len().min(REPEATED - rest.len());
        rest.push(b'\'');
        rest.extend_from_slice(&arg[..part]);
        rest.extend_from_slice(b"' ");
    }
    let (name, rest) = (String::from_utf8_lossy(name), String::from_utf8_lossy(&rest));
    Reply::err(format!("ERR unknown command '{name}', with args beginning with: {rest}"))
}
