//! Scripts. What the crate `lua` leaves to its host is here: `redis.call` and its kind, how values become replies, and
//! which keys a script may touch. A script is a function of its text, the state and the context, as any command is; a
//! [`Caller`] checks what it calls, and notes its effects, which are what is replicated.
//!
//! **Keys.** KEYS decides where a script runs. It may touch others, as scripts do that make up names, if they are
//! surely in the same place ([`Reach`]). Which rule holds depends on the keyspace, so the gateway says it by the
//! command that it sends. Where values may have to be loaded first, only KEYS can be loaded, and only they may be
//! touched.
//!
//! **Errors.** What a script has written before an error of its own stays, as in Redis. So that it is the same
//! everywhere, a script is limited by steps and bytes, never by time; one that a limit ends is taken back (`ending`).

mod caller;
mod convert;
mod ending;
mod library;
mod redis;

pub use caller::{Adds, Budget, Caller, Denial, OUT_OF_MEMORY, Permit, is_script, publishes};
pub use library::{Library, dump, restore};
pub use lua::Cache;

use crate::name::keyspace_of;
use crate::number;
use crate::spec::lookup;
use crate::view::{View, Writer};
use alloc::rc::Rc;
use library::Registry;
use lua::{Failure, Limits, Value, Vm};
use redis::Redis;
use stdx::Edition;
use wire::resp::{Args, Reply};

/// Its own steps take a second or so, and a few where a price is low. For its calls see `work`.
const LIMITS: Limits = Limits { steps: 20_000_000, bytes: 64 << 20, edition: Edition::NEWEST };
/// What errors call a script.
const CHUNK: &str = "user_script";

/// The state as a script sees it.
#[derive(Debug)]
pub(super) enum Access<'s, 'd> {
    Read(&'s View<'d>),
    Write(&'s mut Writer<'d>),
}

impl Access<'_, '_> {
    fn work(&self) -> &crate::Work {
        match self {
            Access::Read(view) => view.work(),
            Access::Write(writer) => writer.work(),
        }
    }
}

/// The name under which a script is known: the SHA-1 of its text, in hexadecimal.
pub fn digest(script: &[u8]) -> String {
    sha1_smol::Sha1::from(script).digest().to_string()
}

/// The reply to a digest that nobody knows: clients look for its first word, and send the script.
pub fn unknown() -> Reply {
    Reply::err("NOSCRIPT No matching script. Please use EVAL.")
}

/// The reply to FCALL of a function that no library has.
pub fn no_function() -> Reply {
    Reply::err("ERR Function not found")
}

/// Whether a text is a script; else what is wrong with it.
pub fn check(script: &[u8]) -> Result<(), Reply> {
    let (body, _) = header(script)?;
    lua::check(CHUNK, body, LIMITS).map_err(|text| malformed(&text))
}

fn malformed(text: &str) -> Reply {
    one_line(&format!("ERR Error compiling script (new function): {text}"))
}

fn one_line(text: &str) -> Reply {
    Reply::err(text.replace(['\r', '\n'], " "))
}

/// Of `EVAL script numkeys key... argument...`: the script behind its first line, what that says, and `numkeys`.
fn parse(args: &Args) -> Result<(&[u8], Header, usize), Reply> {
    let parsed = header(args.get(1));
    let calls = parsed.as_ref().is_ok_and(|(_, header)| header.calls.is_some());
    let no_number = match calls {
        true => "ERR Bad number of keys provided",
        false => "ERR value is not an integer or out of range",
    };
    let count = args.try_get(2).and_then(number::integer);
    let count = count.ok_or_else(|| Reply::err(no_number))?;
    let count =
        usize::try_from(count).map_err(|_| Reply::err("ERR Number of keys can't be negative"))?;
    if count > args.len() - 3 {
        return Err(Reply::err("ERR Number of keys can't be greater than number of args"));
    }
    parsed.map(|(body, header)| (body, header, count))
}

/// Runs a script as logs below feature level 4 mean it: it may call anything, and publishes nothing.
pub(super) fn run(access: Access<'_, '_>, args: &Args, reach: Reach) -> Result<Reply, Reply> {
    run_for(None, access, args, reach)
}

fn run_for(
    caller: Option<&mut Caller<'_>>,
    access: Access<'_, '_>,
    args: &Args,
    reach: Reach,
) -> Result<Reply, Reply> {
    let script = args.get(1);
    let (body, header, count) = parse(args)?;
    let budget = caller.as_ref().and_then(|caller| caller.budget);
    let steps = budget.map_or(LIMITS.steps, |budget| budget.steps.min(LIMITS.steps));
    if matches!(access, Access::Read(_)) && header.writes == Some(true) {
        return Err(Reply::err("ERR Can not execute a script with write flag using *_ro command."));
    }
    let writes = !matches!(access, Access::Read(_)) && header.writes != Some(false);
    let keys = Named::new(reach, (3..3 + count).map(|i| args.get(i)));
    let (seed, cache) = match &access {
        Access::Read(view) => (view.cx().seed, view.cache()),
        Access::Write(writer) => (writer.cx().seed, writer.view().cache()),
    };
    let mut redis = Redis::new(access, keys, writes);
    let registry = Rc::new(Registry::default());
    redis.registry = header.calls.is_some().then(|| Rc::clone(&registry));
    redis.caller = caller;
    let limits = Limits { steps, edition: redis.edition, ..LIMITS };
    let mut vm = Vm::new(&mut redis, limits, &cache);
    vm.seed(seed);
    let table = |range: core::ops::Range<usize>| {
        let values = range.map(|i| vm.heap().string(args.get(i))).collect();
        Value::Table(vm.heap().list(values))
    };
    let (keys, rest) = (table(3..3 + count), table(3 + count..args.len()));
    vm.globals().set_field("redis", redis::library(vm.heap(), header.calls.is_some()));
    let done = if let Some(function) = &header.calls {
        vm.globals().freeze();
        vm.run(library::CHUNK, body).and_then(|_| {
            registry.is_closed.set(true);
            let function = registry.get(function).unwrap_or(Value::Nil);
            vm.run_function(&function, vec![keys, rest])
        })
    } else {
        vm.globals().set_field("KEYS", keys);
        vm.globals().set_field("ARGV", rest);
        vm.globals().freeze();
        vm.run(CHUNK, body)
    };
    let mut converted = 0;
    let reply = match done {
        Ok(value) => convert::reply(&value, &mut converted),
        Err(Failure::Syntax(text)) => Ok(malformed(&text)),
        Err(Failure::Spent(what, line)) => {
            let fate = if limits.edition < Edition::Ninth { ending::STAYS } else { "" };
            Err(Reply::err(format!("ERR script ended in line {line}: {what}{fate}")))
        }
        Err(Failure::Error(value, line)) => Ok(failed(&value, Some((line, script, &header)))),
    };
    // Reading the text takes its time, too.
    let taken = steps - vm.steps() + script.len() as u64;
    drop(vm);
    let converted = if limits.edition >= Edition::Eighteenth { converted as u64 } else { 0 };
    Ok(redis.finish(reply, taken + converted))
}

/// An error that nothing in the script caught.
fn failed(value: &Value, place: Option<(u32, &[u8], &Header)>) -> Reply {
    let text = match value {
        Value::Table(table) => match table.field("err").to_bytes() {
            Some(text) => String::from_utf8_lossy(&text).into_owned(),
            None => "ERR unknown error".into(), // It ends redis-server 7.0.15.
        },
        value => format!("ERR {}", String::from_utf8_lossy(&value.show())),
    };
    let place = place.filter(|(line, ..)| *line > 0);
    let place = place.map_or(String::new(), |(line, script, header)| match &header.calls {
        Some(function) => format!(" script: {function}, on @{}:{line}.", library::CHUNK),
        None => format!(" script: {}, on @{CHUNK}:{line}.", digest(script)),
    });
    one_line(&(text + &place))
}

/// What the first line of a script says of it.
#[derive(Clone, Debug, Default, PartialEq)]
struct Header {
    /// Whether it may write, if it says so.
    writes: Option<bool>,
    /// It is a library, of which this function is called: said by the gateway, in place of FCALL.
    calls: Option<String>,
}

/// Whether a script promises in its first line to write nothing.
pub fn is_read(script: &[u8]) -> bool {
    header(script).is_ok_and(|(_, header)| header.writes == Some(false))
}

/// `#!lua flags=...`: what it says, and the script behind, whose lines keep their numbers.
fn header(script: &[u8]) -> Result<(&[u8], Header), Reply> {
    if !script.starts_with(b"#!") {
        return Ok((script, Header::default()));
    }
    let end = script.iter().position(|byte| *byte == b'\n');
    let end = end.ok_or_else(|| Reply::err("ERR Invalid script shebang"))?;
    let line = String::from_utf8_lossy(&script[..end]);
    let mut words = line.split_ascii_whitespace();
    let engine = words.next().unwrap_or_default();
    if engine != "#!lua" {
        return Err(Reply::err(format!("ERR Unexpected engine in script shebang: {engine}")));
    }
    let mut header = Header { writes: Some(true), calls: None };
    for word in words {
        if let Some(function) = word.strip_prefix(library::CALLS) {
            header.calls = Some(function.into());
            continue;
        }
        let named = word.strip_prefix("flags=");
        let named =
            named.ok_or_else(|| Reply::err(format!("ERR Unknown lua shebang option: {word}")))?;
        for flag in named.split(',').filter(|flag| !flag.is_empty()) {
            match flag {
                "no-writes" => header.writes = Some(false),
                flag if library::FLAGS.contains(&flag) => {}
                _ => {
                    return Err(Reply::err(format!(
                        "ERR Unexpected flag in script shebang: {flag}"
                    )));
                }
            }
        }
    }
    Ok((&script[end..], header))
}

/// Which keys a script may touch beside KEYS, and SORT beside the one that it sorts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// EVAL, in `default`: all that no other keyspace has, each of which `default` was told of.
    Free,
    /// EVAL_NEAR, in other keyspaces: those that begin like one of KEYS, since the text before the first `:` may name
    /// a keyspace; without KEYS, those that name none.
    Near,
    /// EVAL_TAG, in one of several partitions: of these, those that have the `{tag}` of one of KEYS.
    Tagged,
    /// EVAL_TAG_OWN, there, for keys that begin with the keyspace's name. That does not count for the place of a key
    /// without a tag: `orders:7` is not where `orders:{orders:7}` is.
    TaggedOwn,
}

impl Reach {
    /// A command that touches keys which it does not name, under the name that keeps it to this reach; `None` if it may
    /// keep its own.
    pub fn bound(self, args: &Args) -> Option<Args> {
        let suffix = match self {
            Reach::Free => return None,
            Reach::Near => "near",
            Reach::Tagged => "tag",
            Reach::TaggedOwn => "tag_own",
        };
        // A client may ask for less than this, never for more.
        let said =
            |spec: &crate::Spec| if self.is_tagged() { spec.public_name() } else { spec.name };
        let name = match lookup(args.name()).map(said) {
            Some(name @ ("eval" | "sort")) => format!("{name}_{suffix}"),
            Some(name @ ("eval_ro" | "sort_ro")) => format!("{}_{suffix}_ro", &name[..4]),
            _ => return None,
        };
        Some([name.as_bytes()].into_iter().chain(args.iter().skip(1)).collect())
    }

    fn is_tagged(self) -> bool {
        matches!(self, Reach::Tagged | Reach::TaggedOwn)
    }

    fn home(self, key: &[u8]) -> Home<'_> {
        let tag = if self.is_tagged() { placement::decisive(key) } else { &[] };
        (keyspace_of(key), tag, self == Reach::TaggedOwn && tag == key)
    }
}

/// What places a key: it must be as with one of KEYS.
type Home<'k> = (Option<&'k str>, &'k [u8], bool);

/// The keys that a script or SORT was given, and what they let it reach. To find a home takes a pass over its key,
/// which nobody pays for at each look: so it is found once.
#[derive(Debug)]
pub(super) struct Named<'k> {
    reach: Reach,
    /// In order.
    keys: Vec<(Home<'k>, &'k [u8])>,
}

impl<'k> Named<'k> {
    pub(super) fn new(reach: Reach, keys: impl IntoIterator<Item = &'k [u8]>) -> Named<'k> {
        let mut keys: Vec<_> = keys.into_iter().map(|key| (reach.home(key), key)).collect();
        keys.sort_unstable();
        Named { reach, keys }
    }

    fn contains(&self, key: &[u8]) -> bool {
        let sought = (self.reach.home(key), key);
        self.keys.binary_search_by(|known| known.cmp(&sought)).is_ok()
    }

    /// Whether a key is surely where they are.
    pub(super) fn covers(&self, key: &[u8], is_foreign: &dyn Fn(&str) -> bool) -> bool {
        let here = self.reach.home(key);
        match self.reach {
            Reach::Free => here.0.is_none_or(|name| !is_foreign(name)),
            Reach::Near if self.keys.is_empty() => here.0.is_none(),
            _ => self.keys.binary_search_by(|(known, _)| known.cmp(&here)).is_ok(),
        }
    }
}
