//! Libraries of functions: what FUNCTION LOAD takes, and how FCALL runs one.
//!
//! A function is called by a script that says so in its first line ([`Library::call`]) and has the text of its library
//! behind that. So the log has all that is executed, whatever becomes of the library, and each call begins with the
//! library as it was written: what it keeps in local variables is gone afterwards, on every replica.

use super::redis::{Redis, length, library};
use super::{Access, LIMITS, Named, Reach, failed, one_line};
use crate::db::Db;
use crate::view::View;
use crate::{Context, rdb};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::cell::{Cell, RefCell};
use lua::{Failure, Limits, Table, Value, Vm};
use stdx::Bytes;
use wire::resp::Reply;
use wire::wire_struct;

/// What errors call a library.
pub(super) const CHUNK: &str = "user_function";
/// What a function may declare.
pub(super) const FLAGS: [&str; 5] =
    ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];
/// The word that says which function a script calls.
pub(super) const CALLS: &str = "calls=";

/// A library of functions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Library {
    code: Bytes,
    functions: BTreeMap<String, Function>,
}

/// What is known of a function without its library's being run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Function {
    description: Option<String>,
    flags: Vec<String>,
}

wire_struct!(Library { code, functions });
wire_struct!(Function { description, flags });

/// What a library has registered so far.
#[derive(Debug, Default)]
pub(super) struct Registry {
    /// Its functions are being called, so it registers no more.
    pub(super) is_closed: Cell<bool>,
    functions: RefCell<BTreeMap<String, (Value, Function)>>,
    /// What was copied out of Lua for them, where one string may stand for any number of copies.
    bytes: Cell<usize>,
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Of names, descriptions and flags of one library. More than any that was ever loaded: each call registers them anew.
const MOST_BYTES: usize = 128 << 20;

const BAD_NAME: &str = "Library names can only contain letters, numbers, or underscores(_) and must be at least one \
                        character long";

impl Registry {
    /// The function of this name, as a value that can be called.
    pub(super) fn get(&self, name: &str) -> Option<Value> {
        self.functions.borrow().get(name).map(|(callback, _)| callback.clone())
    }

    /// `redis.register_function(name, callback)`, or with a table of named arguments.
    pub(super) fn register(&self, given: &[Value]) -> Result<(), String> {
        let (name, callback, function) = match given {
            [Value::Table(named)] => by_name(named)?,
            [Value::String(name), callback @ Value::Function(_)] => {
                (text(name), callback.clone(), Function::default())
            }
            [_] => {
                return Err("calling redis.register_function with a single argument is only applicable to Lua table \
                            (representing named arguments)."
                    .into());
            }
            [Value::String(_), _] => {
                return Err("second argument to redis.register_function must be a function".into());
            }
            [_, _] => {
                return Err("first argument to redis.register_function must be a string".into());
            }
            _ => return Err("wrong number of arguments to redis.register_function".into()),
        };
        if !is_name(&name) {
            return Err(BAD_NAME.into());
        }
        let texts = [&name].into_iter().chain(&function.description).chain(&function.flags);
        self.bytes.set(texts.fold(self.bytes.get(), |sum, text| sum + text.len()));
        if self.bytes.get() > MOST_BYTES {
            return Err(format!("names, descriptions and flags have more than {MOST_BYTES} bytes"));
        }
        match self.functions.borrow_mut().insert(name, (callback, function)) {
            None => Ok(()),
            Some(_) => Err("Function already exists in the library".into()),
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// What it costs to go through named arguments, in bytes: their strings, and the places of their lists.
pub(super) fn named_length(given: &[Value]) -> usize {
    /// [`by_name`] knows four names, and ends at any other.
    const SEEN: usize = 5;
    /// A flag is copied and kept.
    const FLAG: usize = 512;
    let [Value::Table(named)] = given else { return 0 };
    let entries = core::iter::successors(named.next(&Value::Nil), |(key, _)| named.next(key));
    let mut bytes = named.len() * size_of::<u64>();
    for (key, value) in entries.take(SEEN) {
        if let Value::Table(list) = &value {
            bytes += listed(list).map(|flag| FLAG + length(&[flag])).sum::<usize>();
        }
        bytes += length(&[key, value]);
    }
    bytes
}

fn listed(list: &Table) -> impl Iterator<Item = Value> {
    (1..).map(|at| list.at(at)).take_while(|flag| !flag.is_nil())
}

/// Named arguments of `redis.register_function`.
fn by_name(named: &Table) -> Result<(String, Value, Function), String> {
    const CALL: &str = "redis.register_function";
    let mut function = Function::default();
    let (mut name, mut callback, mut key) = (None, None, Value::Nil);
    while let Some((next, value)) = named.next(&key) {
        let word = next.to_bytes().map(|word| text(&word)).unwrap_or_default();
        let string = || match &value {
            Value::String(bytes) => Ok(text(bytes)),
            _ => Err(format!("{word} argument given to {CALL} must be a string")),
        };
        match word.as_str() {
            "function_name" => name = Some(string()?),
            "description" => function.description = Some(string()?),
            "flags" => function.flags = flags(&value)?,
            "callback" if matches!(value, Value::Function(_)) => callback = Some(value),
            "callback" => {
                return Err(format!("callback argument given to {CALL} must be a function"));
            }
            _ => return Err(format!("unknown argument given to {CALL}")),
        }
        key = next;
    }
    let name = name.ok_or_else(|| format!("{CALL} must get a function name argument"))?;
    let callback = callback.ok_or_else(|| format!("{CALL} must get a callback argument"))?;
    Ok((name, callback, function))
}

fn flags(value: &Value) -> Result<Vec<String>, String> {
    let Value::Table(list) = value else {
        let wrong =
            "flags argument to redis.register_function must be a table representing function flags";
        return Err(wrong.into());
    };
    let known = listed(list).map(|flag| {
        let flag = flag.to_bytes().map(|flag| text(&flag)).unwrap_or_default();
        FLAGS.contains(&flag.as_str()).then_some(flag).ok_or_else(|| "unknown flag given".into())
    });
    known.collect()
}

impl Library {
    /// A library by its text, which is run once to see what it registers; and its name.
    pub fn load(code: &[u8]) -> Result<(String, Library), Reply> {
        Library::run(code, &mut 0)
    }

    /// Adds to `spent` what that took, in steps.
    fn run(code: &[u8], spent: &mut u64) -> Result<(String, Library), Reply> {
        /// It runs at one node, while others wait for that.
        const STEPS: u64 = LIMITS.steps / 10;
        /// To set up a machine.
        const EACH: u64 = 1_000;
        let (name, body) = head(code).map_err(|why| Reply::err(format!("ERR {why}")))?;
        let (db, registry) = (Db::default(), Rc::new(Registry::default()));
        let view = View::new(&db, Context::default());
        let mut redis = Redis::new(Access::Read(&view), Named::new(Reach::Near, []), false);
        redis.registry = Some(Rc::clone(&registry));
        redis.edition = stdx::Edition::NEWEST; // No log depends on it.
        let cache = view.cache();
        let mut vm = Vm::new(&mut redis, Limits { steps: STEPS, ..LIMITS }, &cache);
        let table = library(vm.heap(), true);
        vm.globals().set_field("redis", table);
        vm.globals().freeze();
        let error = |text: &str| one_line(&format!("ERR Error registering functions: {text}"));
        match vm.run(CHUNK, body) {
            Ok(_) => {}
            Err(Failure::Syntax(text)) => {
                return Err(one_line(&format!("ERR Error compiling function: {text}")));
            }
            Err(Failure::Spent(what, line)) => {
                return Err(error(&format!("ERR it ended in line {line}: {what}")));
            }
            Err(Failure::Error(value, _)) => {
                let Reply::Error(text) = failed(&value, None) else { unreachable!("it is one") };
                return Err(error(&text));
            }
        }
        *spent += EACH + STEPS - vm.steps() + registry.bytes.get() as u64;
        drop(vm);
        let functions = registry.functions.take().into_iter();
        let functions: BTreeMap<_, _> = functions.map(|(name, (_, it))| (name, it)).collect();
        if functions.is_empty() {
            return Err(Reply::err("ERR No functions registered"));
        }
        Ok((name, Library { code: Bytes::from(code), functions }))
    }

    /// The names of its functions.
    pub fn functions(&self) -> impl Iterator<Item = &str> {
        self.functions.keys().map(String::as_str)
    }

    /// How many bytes it has.
    pub fn bytes_len(&self) -> usize {
        self.code.len()
    }

    /// Its text.
    pub fn code(&self) -> &Bytes {
        &self.code
    }

    /// A script that calls one of its functions, if it has that: EVAL runs it, as it runs others.
    pub fn call(&self, function: &str) -> Option<Vec<u8>> {
        let flags = self.functions.get(function)?.flags.join(",");
        let (_, body) = head(&self.code).expect("it was loaded");
        let first = format!("#!lua {CALLS}{function} flags={flags}");
        Some([first.as_bytes(), body].concat())
    }

    /// As FUNCTION LIST shows it.
    pub fn shown(&self, name: &str, with_code: bool) -> Reply {
        let map = |rows: Vec<(&str, Reply)>| {
            Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
        };
        let one = |(name, function): (&String, &Function)| {
            let flags = function.flags.iter().cloned().map(Reply::simple);
            map(vec![
                ("name", Reply::bulk(name)),
                ("description", function.description.as_ref().map_or(Reply::Null, Reply::bulk)),
                ("flags", Reply::Set(flags.collect())),
            ])
        };
        let mut rows = vec![
            ("library_name", Reply::bulk(name)),
            ("engine", Reply::bulk("LUA")),
            ("functions", Reply::Array(self.functions.iter().map(one).collect())),
        ];
        rows.extend(with_code.then(|| ("library_code", Reply::Bulk(self.code.clone()))));
        map(rows)
    }
}

/// The name in the first line, and what is behind it.
fn head(code: &[u8]) -> Result<(String, &[u8]), String> {
    let line = code.strip_prefix(b"#!").ok_or("Missing library metadata")?;
    let end = line.iter().position(|byte| *byte == b'\n').ok_or("Invalid library metadata")?;
    let (line, body) = line.split_at(end);
    let line = text(line);
    let (engine, rest) = line.split_once(' ').unwrap_or((&line, ""));
    let mut name = None;
    for word in rest.split_ascii_whitespace() {
        let given = word
            .strip_prefix("name=")
            .ok_or_else(|| format!("Invalid metadata value given: {word}"))?;
        let quoted = given.strip_prefix('"').and_then(|given| given.strip_suffix('"'));
        if name.replace(quoted.unwrap_or(given).to_owned()).is_some() {
            return Err("Invalid metadata value, name argument was given multiple times".into());
        }
    }
    let name = name.ok_or("Library name was not given")?;
    if !is_name(&name) {
        return Err(BAD_NAME.into());
    }
    if !engine.eq_ignore_ascii_case("lua") {
        return Err(format!("Engine '{engine}' not found"));
    }
    Ok((name, body))
}

/// FUNCTION DUMP: the texts of libraries.
pub fn dump<'a>(libraries: impl Iterator<Item = &'a Library>) -> Vec<u8> {
    rdb::libraries(libraries.map(|library| &*library.code))
}

/// FUNCTION RESTORE: the libraries of a payload, and their names.
pub fn restore(payload: &[u8]) -> Result<Vec<(String, Library)>, Reply> {
    /// What they may have together, unfolded.
    const MOST: usize = 16 << 20;
    let body = rdb::open(payload, stdx::Edition::NEWEST)
        .ok_or_else(|| Reply::err("ERR DUMP payload version or checksum are wrong"))?;
    let codes = rdb::codes(body, MOST)
        .ok_or_else(|| Reply::err("ERR given payload has no functions, or something else"))?;
    // Beyond what it takes to compile them, all together may do what one script may.
    let (mut spent, most) = (0, LIMITS.steps + 2 * body.len() as u64);
    let load = |code| match spent > most {
        true => Err(Reply::err(
            "ERR these libraries take too long to load at once: use FUNCTION LOAD for each",
        )),
        false => Library::run(code, &mut spent),
    };
    codes.iter().map(|code| &code[..]).map(load).collect()
}
