//! The library `redis`.

use super::convert::{error, value};
use super::ending::Ending;
use super::library::{Registry, named_length};
use super::{Access, Budget, Caller, Named, OUT_OF_MEMORY, Reach, publishes};
use crate::spec::{Group, Run, Spec, arity_ok_in, keys, lookup};
use alloc::borrow::Cow;
use alloc::rc::Rc;
use lua::{Fault, Heap, Host, Value};
use stdx::{Edition, Mutant, Planted, Prng};
use wire::resp::{Args, Reply};

/// Its functions, in the order of their numbers.
const FUNCTIONS: [&str; 13] = [
    "call",
    "pcall",
    "error_reply",
    "status_reply",
    "sha1hex",
    "log",
    "setresp",
    "replicate_commands",
    "set_repl",
    "breakpoint",
    "debug",
    "acl_check_cmd",
    REGISTER,
];
/// Only libraries of functions have it.
const REGISTER: &str = "register_function";
const NUMBERS: [(&str, u32); 10] = [
    ("LOG_DEBUG", 0),
    ("LOG_VERBOSE", 1),
    ("LOG_NOTICE", 2),
    ("LOG_WARNING", 3),
    ("REPL_NONE", 0),
    ("REPL_AOF", 1),
    ("REPL_SLAVE", 2),
    ("REPL_REPLICA", 2),
    ("REPL_ALL", 3),
    ("REDIS_VERSION_NUM", 0x0007_0204),
];
const REDIS_VERSION: &str = "7.2.4";
/// So many bytes of arguments take about as long as a step of a script.
pub(super) const BYTES_A_STEP: usize = 32;
const TOO_MUCH: Fault = Fault::Spent("the commands that it calls are too much work");

/// As a script has it; `registers` if it is a library of functions.
pub(super) fn library(heap: &Heap, registers: bool) -> Value {
    let library = heap.table();
    let functions = FUNCTIONS.iter().enumerate();
    for (nth, name) in functions.filter(|(_, name)| registers || **name != REGISTER) {
        library.set_field(name, Value::Host(nth as u8));
    }
    for (name, number) in NUMBERS {
        library.set_field(name, Value::Number(number.into()));
    }
    library.set_field("REDIS_VERSION", heap.string(REDIS_VERSION));
    library.freeze();
    Value::Table(library)
}

/// What a script reaches beyond its own values.
#[derive(Debug)]
pub(super) struct Redis<'s, 'd, 'c> {
    pub(super) caller: Option<&'s mut Caller<'c>>,
    access: Access<'s, 'd>,
    keys: Named<'s>,
    writes: bool,
    resp3: bool,
    /// The next command's, as in a transaction.
    seed: u64,
    planted: Planted,
    /// Where a library of functions registers them.
    pub(super) registry: Option<Rc<Registry>>,
    /// A read cannot be answered yet: the script is broken off, and nobody sees what it said.
    unready: bool,
    /// The bytes of all arguments so far.
    passed: usize,
    /// See [`crate::Db::begin`].
    pub(super) edition: Edition,
    max_value: usize,
    ending: Ending,
}

type Answer = Result<Reply, String>;

impl<'s, 'd> Redis<'s, 'd, '_> {
    pub(super) fn new(access: Access<'s, 'd>, keys: Named<'s>, writes: bool) -> Self {
        let view = match &access {
            Access::Read(view) => *view,
            Access::Write(writer) => &writer.view(),
        };
        let (cx, planted) = (view.cx(), view.planted());
        let (edition, max_value) = (view.edition(), view.max_value());
        let (resp3, seed, registry, unready) = (false, cx.seed, None, false);
        Redis {
            caller: None,
            access,
            keys,
            writes,
            resp3,
            seed,
            planted,
            registry,
            unready,
            passed: 0,
            edition,
            max_value,
            ending: Ending::default(),
        }
    }

    /// The library that is only being read, and not called yet.
    fn open_registry(&self) -> Option<&Registry> {
        self.registry.as_deref().filter(|registry| !registry.is_closed.get())
    }

    /// What the client hears of a script that took so many steps, and has ended by itself or (`Err`) at a limit.
    pub(super) fn finish(mut self, reply: Result<Reply, Reply>, steps: u64) -> Reply {
        self.access.work().script(steps);
        if let Some(caller) = &mut self.caller {
            caller.spend(steps, 0);
        }
        let reply = reply.unwrap_or_else(|error| self.hinder(error));
        if self.unready {
            return Reply::Null;
        }
        let lacks_room = self.ending.lacks_room;
        let reply = self.ending.settle(self.access, self.caller, reply);
        if lacks_room { Reply::err(OUT_OF_MEMORY) } else { reply }
    }

    /// An error that Redis would not have made.
    fn hinder<T>(&mut self, error: T) -> T {
        self.ending.is_hindered = true;
        error
    }

    /// One command. An error of this kind is about the call, not from the command.
    fn execute(&mut self, args: &Args) -> Answer {
        let unknown = "ERR Unknown Redis command called from script";
        let spec = known(args).ok_or(unknown)?;
        if spec.has("noscript") || matches!(spec.group, Group::Scripting | Group::Cluster) {
            return Err("ERR This Redis command is not allowed from script".into());
        }
        if !arity_ok_in(spec, args, self.edition) {
            return Err("ERR Wrong number of args calling Redis command from script".into());
        }
        if self.edition.is_strict() && args.iter().any(|word| word.len() > self.max_value) {
            return Err(self.hinder(format!(
                "ERR an argument is longer than max-value ({} bytes)",
                self.max_value
            )));
        }
        if spec.group == Group::Stream && crate::may_wait(spec, args) {
            let name = String::from_utf8_lossy(args.name());
            return Err(format!(
                "ERR {name} command is not allowed with BLOCK option from scripts"
            ));
        }
        if let Some(caller) = &mut self.caller {
            caller.admit(spec, args)?;
        }
        let publishes = self.caller.is_some() && publishes(args);
        if spec.is_write() || publishes {
            if !self.writes {
                return Err("ERR Write commands are not allowed from read-only scripts.".into());
            }
            let refuses = self.caller.as_ref().and_then(|caller| caller.refuses);
            if refuses.is_some_and(|it| it(spec, args))
                && self.ending.may_be_refused(&mut self.access)
            {
                self.ending.lacks_room = true;
                return Err(OUT_OF_MEMORY.into());
            }
            self.ending.prepare(&mut self.access, self.caller.as_deref());
        }
        let answer = match (&mut self.caller, &spec.run) {
            (Some(caller), _) if publishes => caller.publish(args),
            (_, Run::Gateway) => self.answer(spec, args),
            _ => self.may_touch(spec, args).and_then(|()| self.run(args)),
        };
        answer.map_err(|text| self.hinder(text))
    }

    /// A command on keys that are at hand.
    fn run(&mut self, args: &Args) -> Answer {
        let seed = self.seed;
        if !self.planted.is(Mutant::ScriptDrawsOnce) {
            self.seed = Prng::new(seed).next_u64();
        }
        let bound = self.keys.reach.bound(args);
        let args = bound.as_ref().unwrap_or(args);
        if let Some(caller) = &mut self.caller {
            caller.note(seed, args);
        }
        match &mut self.access {
            Access::Write(writer) => Ok(writer.run(seed, args)),
            Access::Read(view) => view.run(seed, args).ok_or_else(|| {
                self.unready = true;
                String::new()
            }),
        }
    }

    /// Commands that the node answers, as far as they depend on nothing it has.
    fn answer(&self, spec: &Spec, args: &Args) -> Answer {
        match spec.name {
            "ping" if args.len() == 1 => Ok(Reply::simple("PONG")),
            "ping" | "echo" => Ok(Reply::bulk(args.get(1))),
            "time" => {
                let now = match &self.access {
                    Access::Read(view) => view.cx().now_ms,
                    Access::Write(writer) => writer.cx().now_ms,
                };
                let parts = [now / 1_000, now % 1_000 * 1_000];
                Ok(Reply::Array(parts.iter().map(|part| Reply::bulk(part.to_string())).collect()))
            }
            name => Err(format!("ERR {} is not available to scripts here", name.to_uppercase())),
        }
    }

    /// Whether all keys of a command are surely where this script runs, and at hand.
    fn may_touch(&self, spec: &Spec, args: &Args) -> Result<(), String> {
        let misses = match &self.access {
            Access::Read(view) => view.misses(),
            Access::Write(writer) => writer.misses(),
        };
        let mut named = keys(spec, args).map(|i| args.get(i)).peekable();
        let loads = matches!(spec.name, "scan" | "keys" | "randomkey");
        if spec.name == "flushall"
            || named.peek().is_none() && (self.keys.reach.is_tagged() || misses && loads)
        {
            let name = spec.name.to_uppercase();
            return Err(format!("ERR {name} goes beyond the keys that a script may touch here"));
        }
        let stranger = named.find(|key| !self.keys.contains(key) && (misses || !self.is_near(key)));
        let Some(key) = stranger else { return Ok(()) };
        let key = String::from_utf8_lossy(key);
        Err(match (misses, self.keys.reach) {
            (true, _) => {
                format!("ERR script touches '{key}': with TABLE disk it must be one of KEYS")
            }
            (_, Reach::Tagged | Reach::TaggedOwn) => format!(
                "CROSSSLOT script touches '{key}', which may be in another partition: name it in KEYS, or give it \
                 the {{tag}} of one of them"
            ),
            (_, Reach::Free) => {
                format!("CROSSSLOT script touches '{key}', which lives in another keyspace")
            }
            (_, Reach::Near) => format!(
                "CROSSSLOT script touches '{key}', which may be in another keyspace: name it in KEYS, or one that \
                 begins with the same text before the first ':'"
            ),
        })
    }

    /// Whether this key is surely where the script runs.
    fn is_near(&self, key: &[u8]) -> bool {
        if self.planted.is(Mutant::ScriptStrays) {
            return true;
        }
        self.keys.covers(key, &|name| match &self.access {
            Access::Read(view) => view.is_foreign(name),
            Access::Write(writer) => writer.is_foreign(name),
        })
    }

    /// `redis.call` and `redis.pcall`.
    fn call(&mut self, heap: &Heap, given: &[Value]) -> Result<Value, Fault> {
        if self.access.work().is_spent() {
            return Err(TOO_MUCH);
        }
        self.ending.is_hindered |= length(given) > super::LIMITS.bytes;
        self.access.work().take_hindered(); // By what came before the script.
        let withheld = self.access.work().withheld();
        let answer = command(given).map_err(String::from).and_then(|args| self.execute(&args));
        let budget = self.caller.as_ref().and_then(|caller| caller.budget);
        let work = self.access.work();
        let is_cut = work.withheld() > withheld && self.edition >= Edition::Ninth;
        if let Ok(reply) = &answer {
            self.ending.is_hindered |= is_cut || work.take_hindered();
            work.reply(reply);
        }
        let is_harmless = self.ending.would_leave_nothing(&mut self.access);
        match answer {
            _ if self.unready => Err(Fault::Spent("what it read is being made ready")),
            _ if self.ending.lacks_room => Err(Fault::Spent("memory is full")),
            _ if budget.is_some_and(Budget::is_spent) => Err(Fault::Spent("it is not rehearsed")),
            // Its parts may be one value, shared; the script would get a copy of each.
            Ok(reply) if reply.weight() > super::LIMITS.bytes => {
                Err(Fault::Spent("a reply is too long for it"))
            }
            // It would take a part of a stream for all of it, and might trim the rest.
            Ok(reply) if is_cut && self.writes && is_harmless && !reply.is_error() => {
                Err(Fault::Spent("a reply is too long for it"))
            }
            Ok(reply) => Ok(value(heap, reply, self.resp3)),
            Err(text) => Ok(error(heap, &text)),
        }
    }

    /// Arguments are copied or hashed, which the interpreter does not count.
    fn pass(&mut self, bytes: usize) -> Result<(), Fault> {
        self.access.work().bytes(bytes);
        match &mut self.caller {
            Some(caller) => caller.spend((bytes / BYTES_A_STEP) as u64, 0),
            None if self.edition.is_strict() => {}
            None => return Ok(()),
        }
        self.passed += bytes;
        if (self.passed / BYTES_A_STEP) as u64 > super::LIMITS.steps {
            return Err(Fault::Spent("it passes too many bytes to commands"));
        }
        Ok(())
    }

    /// Pays for so many arguments of any of its functions: `acl_check_cmd` looks at each, too.
    fn count(&self, arguments: usize) -> Result<(), Fault> {
        let work = self.access.work();
        work.arguments(arguments);
        if self.edition >= Edition::Eighteenth && work.is_spent() { Err(TOO_MUCH) } else { Ok(()) }
    }

    /// `redis.acl_check_cmd`.
    fn may_call(&self, given: &[Value]) -> Result<Value, &'static str> {
        let Some(caller) = &self.caller else { return Ok(Value::Bool(true)) };
        let args = command(given)?;
        let spec = known(&args).ok_or("ERR Invalid command passed to redis.acl_check_cmd()")?;
        if !arity_ok_in(spec, &args, self.edition) {
            return Err("ERR Wrong number of args for redis.acl_check_cmd()");
        }
        Ok(Value::Bool((caller.permit)(spec, &args).is_ok()))
    }
}

/// The command that a script means by these values.
fn command(given: &[Value]) -> Result<Args, &'static str> {
    if given.is_empty() {
        return Err("ERR Please specify at least one argument for this redis lib call");
    }
    // One long string may be given thousands of times.
    if length(given) > super::LIMITS.bytes {
        return Err("ERR the arguments of this call are longer than a script's memory");
    }
    let words = given.iter().map(|value| match value {
        // The same text, many times as fast; but for the sign of a zero.
        Value::Number(it) if (1.0..1e14).contains(&it.abs()) && *it as i64 as f64 == *it => {
            Ok(Cow::Owned((*it as i64).to_string().into_bytes()))
        }
        Value::Number(number) => Ok(Cow::Owned(lua::general(*number, 17, false).into_bytes())),
        Value::String(text) => Ok(Cow::Borrowed(&**text)),
        _ => Err("ERR Lua redis lib command arguments must be strings or integers"),
    });
    words.collect()
}

/// The bytes of all strings among them.
pub(super) fn length(values: &[Value]) -> usize {
    values.iter().map(|value| if let Value::String(text) = value { text.len() } else { 0 }).sum()
}

fn is_error(value: &Value) -> bool {
    matches!(value, Value::Table(table) if !table.field("err").is_nil())
}

impl Host for Redis<'_, '_, '_> {
    fn call(&mut self, heap: &Heap, function: u8, given: &[Value]) -> Result<Vec<Value>, Fault> {
        let walks = self.edition.is_strict() && FUNCTIONS[usize::from(function)] == REGISTER;
        self.pass(length(given) + if walks { named_length(given) } else { 0 })?;
        self.count(given.len())?;
        let throw = |text: &str| Err(Fault::Thrown(error(heap, text)));
        let line = |name: &str| match given {
            [Value::String(text)] => {
                let text = String::from_utf8_lossy(text);
                let text = text.strip_prefix('-').filter(|_| name == "err").unwrap_or(&text);
                let coded = name == "ok" || text.contains(' ');
                let text = if coded { text.to_string() } else { format!("ERR {text}") };
                let table = heap.table();
                table.set_field(name, heap.string(text));
                Value::Table(table)
            }
            _ => error(heap, "ERR wrong number or type of arguments"),
        };
        let value = match FUNCTIONS[usize::from(function)] {
            // Until its functions are called, a library has nothing to do with keys.
            name @ ("call" | "pcall") if self.open_registry().is_some() => {
                let text = "Script attempted to access nonexistent global variable";
                return Err(Fault::Text(format!("{text} '{name}'")));
            }
            REGISTER => {
                let Some(registry) = self.open_registry() else {
                    let text = format!("attempt to call field '{REGISTER}' (a nil value)");
                    return Err(Fault::Text(text));
                };
                return match registry.register(given) {
                    Ok(()) => Ok(Vec::new()),
                    Err(text) => throw(&format!("ERR {text}")),
                };
            }
            "call" => {
                let value = Redis::call(self, heap, given)?;
                if is_error(&value) {
                    return Err(Fault::Thrown(value));
                }
                value
            }
            "pcall" => Redis::call(self, heap, given)?,
            "error_reply" => line("err"),
            "status_reply" => line("ok"),
            "sha1hex" => match given {
                [value] => heap.string(super::digest(&value.to_bytes().unwrap_or_default())),
                _ => return throw("ERR wrong number of arguments"),
            },
            "log" => match given {
                [] | [_] => return throw("ERR redis.log() requires two arguments or more."),
                [Value::Number(level), ..] if (0.0..4.0).contains(level) => return Ok(Vec::new()),
                [Value::Number(_), ..] => return throw("ERR Invalid debug level."),
                _ => return throw("ERR First argument must be a number (log level)."),
            },
            "setresp" => match given {
                [Value::Number(version)] if *version == 2.0 || *version == 3.0 => {
                    self.resp3 = *version == 3.0;
                    return Ok(Vec::new());
                }
                [_] => return throw("ERR RESP version must be 2 or 3."),
                _ => return throw("ERR redis.setresp() requires one argument."),
            },
            "acl_check_cmd" => return self.may_call(given).map_or_else(throw, |it| Ok(vec![it])),
            "replicate_commands" => Value::Bool(true),
            "breakpoint" => Value::Bool(false),
            _ => return Ok(Vec::new()), // Everything is replicated, and nobody debugs.
        };
        Ok(vec![value])
    }
}

/// Scripts in the log must hear the same on nodes of every level, also on those that know neither ROLE nor etcd.
fn known(args: &Args) -> Option<&'static Spec> {
    lookup(args.name()).filter(|spec| !spec.is_etcd() && spec.name != "role")
}
