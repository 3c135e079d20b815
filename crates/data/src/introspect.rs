//! The answers of COMMAND, from the table: what clients and `redis-cli` learn commands from.

use crate::glob::glob;
use crate::spec::{Keys, Spec, arity_ok, keys, lookup, misused, table};
use crate::subcommands::{Sub, narrowed, subcommand};
use stdx::Edition;
use wire::resp::{Args, Reply};

/// More than there are commands and subcommands. One name can bring a thousand times its length.
const MOST_NAMES: usize = 1 << 10;

/// Answers COMMAND and its subcommands. Two answers depend on the client's protocol in Redis too (maps and
/// sets), which the encoder sees to.
pub fn introspect(args: &Args) -> Reply {
    let Some(sub) = args.try_get(1) else {
        return Reply::Array(table().map(entry).collect());
    };
    let sub = String::from_utf8_lossy(sub).to_ascii_lowercase();
    match (sub.as_str(), args.len()) {
        ("count", 2) => Reply::int(table().count()),
        ("info" | "docs", len) if len - 2 > MOST_NAMES => Reply::err(format!(
            "ERR more than {MOST_NAMES} names: give none to hear of all commands"
        )),
        ("info", 2) => Reply::Array(table().map(entry).collect()),
        ("info", _) => {
            let each = |name: &[u8]| named(name).unwrap_or(Reply::Null);
            Reply::Array(args.iter().skip(2).map(each).collect())
        }
        ("docs", 2) => Reply::Map(table().map(docs).collect()),
        ("docs", _) => Reply::Map(args.iter().skip(2).filter_map(lookup).map(docs).collect()),
        ("list", _) => list(args),
        ("getkeys", 3..) => get_keys(args, false),
        ("getkeysandflags", 3..) => get_keys(args, true),
        ("help", 2) => help(),
        _ => misused(lookup(b"command").expect("its own row"), args),
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(' ').filter(|word| !word.is_empty())
}

/// All categories of ACL, in Redis' order.
pub const CATEGORIES: [&str; 21] = [
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
];

/// The categories of a command, or of its subcommand of this name. What scripts in a log may call rests on them.
pub fn categories_of(spec: &Spec, sub: &[u8], edition: Edition) -> Vec<&'static str> {
    let of = if edition < Edition::Seventh { implied } else { categories };
    subcommand(spec, sub).map_or_else(|| of(spec), |sub| of(&narrowed(spec, sub)))
}

/// The categories of ACL that a command is in, without `@`.
pub fn categories(spec: &Spec) -> Vec<&'static str> {
    let (more, fewer) = match spec.public_name() {
        "eval" | "evalsha" | "fcall" | "eval_ro" | "evalsha_ro" | "fcall_ro" => ("", "read write"),
        "sort" | "sort_ro" => ("set sortedset list dangerous", "keyspace"),
        "asking" | "command" | "readonly" | "readwrite" | "wait" => ("connection", ""),
        "memory" => ("", "keyspace"),
        "migrate" => ("keyspace write", ""),
        _ => return implied(spec),
    };
    let kept = implied(spec).into_iter().filter(|it| words(fewer).all(|not| not != *it));
    kept.chain(words(more)).collect()
}

/// Those that follow from its group and its flags.
fn implied(spec: &Spec) -> Vec<&'static str> {
    let mut all = Vec::new();
    all.extend(spec.group.category());
    for (flag, category) in [
        ("write", "write"),
        ("readonly", "read"),
        ("admin", "admin"),
        ("dangerous", "dangerous"),
        ("blocking", "blocking"),
    ] {
        if spec.has(flag) {
            all.push(category);
        }
    }
    all.push(if spec.has("fast") { "fast" } else { "slow" });
    all
}

/// The entry of a command, or of a subcommand such as `client|kill`.
fn named(name: &[u8]) -> Option<Reply> {
    let Some(bar) = name.iter().position(|byte| *byte == b'|') else {
        return lookup(name).map(entry);
    };
    let spec = lookup(&name[..bar])?;
    subcommand(spec, &name[bar + 1..]).map(|sub| sub_entry(spec, sub))
}

fn entry(spec: &'static Spec) -> Reply {
    let subs = spec.subs.iter().map(|sub| sub_entry(spec, sub));
    full_entry(spec, Reply::bulk(spec.name), subs.collect())
}

fn sub_entry(spec: &'static Spec, sub: &Sub) -> Reply {
    let name = Reply::bulk(format!("{}|{}", spec.name, sub.name));
    let keys = if sub.flags.contains("readonly") { spec.keys } else { &[] };
    full_entry(&Spec { keys, ..narrowed(spec, sub) }, name, Vec::new())
}

/// One entry of COMMAND and COMMAND INFO: ten elements since Redis 7.
fn full_entry(spec: &Spec, name: Reply, subs: Vec<Reply>) -> Reply {
    // Who knows first, last and step alone does not find all of its keys.
    let movable = spec.keys.iter().any(|keys| keys.counted || keys.behind.is_some());
    let movable = movable && !spec.has("movablekeys");
    let flags = words(spec.flags).filter(|flag| *flag != "dangerous");
    let flags = flags.chain(movable.then_some("movablekeys")).map(Reply::simple);
    let categories = categories(spec).into_iter().map(|name| Reply::simple(format!("@{name}")));
    // The oldest form knows one range only: from the first key to the last of all specifications.
    let plain = |keys: &&Keys| !keys.counted && keys.behind.is_none();
    let plain: Vec<&Keys> = spec.keys.iter().filter(plain).collect();
    let (first, last, step) = match plain[..] {
        [] => (0, 0, 0),
        [one] if one.last < 0 => (one.first, i64::from(one.last), one.step),
        [one, ..] => {
            let other = plain.last().unwrap_or(&one);
            let from = if other.last < 0 { 0 } else { other.first as i64 };
            (one.first, from + i64::from(other.last), one.step)
        }
    };
    Reply::Array(vec![
        name,
        Reply::int(spec.arity),
        Reply::Set(flags.collect()),
        Reply::int(first),
        Reply::int(last),
        Reply::int(step),
        Reply::Set(categories.collect()),
        Reply::Array(Vec::new()),
        Reply::Array(spec.keys.iter().map(key_spec).collect()),
        Reply::Array(subs),
    ])
}

fn map<const N: usize>(pairs: [(&str, Reply); N]) -> Reply {
    Reply::Map(pairs.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
}

fn key_spec(keys: &Keys) -> Reply {
    map([
        ("flags", Reply::Set(words(keys.flags).map(Reply::simple).collect())),
        ("begin_search", begin_search(keys)),
        ("find_keys", find_keys(keys)),
    ])
}

fn begin_search(keys: &Keys) -> Reply {
    let (kind, spec) = match keys.behind {
        None => ("index", map([("index", Reply::int(keys.first))])),
        Some(word) => {
            let word = Reply::bulk(word.to_uppercase());
            ("keyword", map([("keyword", word), ("startfrom", Reply::int(keys.first))]))
        }
    };
    map([("type", Reply::bulk(kind)), ("spec", spec)])
}

fn find_keys(keys: &Keys) -> Reply {
    if keys.counted {
        let spec = [("keynumidx", 0), ("firstkey", 1), ("keystep", 1)];
        return map([
            ("type", Reply::bulk("keynum")),
            ("spec", map(spec.map(|(name, value)| (name, Reply::int(value))))),
        ]);
    }
    let spec = [
        ("lastkey", Reply::int(keys.last)),
        ("keystep", Reply::int(keys.step)),
        ("limit", Reply::int(keys.limit)),
    ];
    map([("type", Reply::bulk("range")), ("spec", map(spec))])
}

fn docs(spec: &'static Spec) -> (Reply, Reply) {
    let docs = map([
        ("summary", Reply::bulk(spec.summary)),
        ("since", Reply::bulk(spec.since)),
        ("group", Reply::bulk(spec.group.name())),
        ("complexity", Reply::bulk(spec.complexity)),
    ]);
    (Reply::bulk(spec.name), docs)
}

/// COMMAND LIST: subcommands as well.
fn list(args: &Args) -> Reply {
    let names = |keep: &dyn Fn(&str, &Spec) -> bool| {
        let mut all = Vec::new();
        for spec in table() {
            all.extend(keep(spec.name, spec).then(|| Reply::bulk(spec.name)));
            for sub in spec.subs {
                let name = format!("{}|{}", spec.name, sub.name);
                all.extend(keep(&name, &narrowed(spec, sub)).then(|| Reply::bulk(name)));
            }
        }
        Reply::Array(all)
    };
    if args.len() == 2 {
        return names(&|_, _| true);
    }
    if args.len() != 5 || !args.is(2, "filterby") {
        return Reply::err("ERR syntax error");
    }
    let by = args.get(4);
    match () {
        () if args.is(3, "pattern") => {
            let pattern = by.to_ascii_lowercase();
            names(&|name, _| glob(&pattern, name.as_bytes()))
        }
        () if args.is(3, "aclcat") => {
            let is = |name: &str| name.as_bytes().eq_ignore_ascii_case(by);
            names(&|_, spec| categories(spec).into_iter().any(is))
        }
        // There are no modules, so none brought a command.
        () if args.is(3, "module") => names(&|_, _| false),
        () => Reply::err("ERR syntax error"),
    }
}

/// The indexes of the arguments that are keys, each with what is done to it.
pub fn flagged_keys<'a>(
    spec: &'static Spec,
    args: &'a Args,
) -> impl Iterator<Item = (usize, &'static str)> + use<'a> {
    spec.keys.iter().flat_map(move |range| {
        let one = Spec { keys: std::slice::from_ref(range), ..*spec };
        let flags = flags_of(spec, range, args);
        keys(&one, args).map(move |index| (index, flags))
    })
}

/// What two commands do to their key depends on their other arguments.
fn flags_of(spec: &Spec, keys: &'static Keys, args: &Args) -> &'static str {
    let says = |words: &[&str]| (2..args.len()).any(|i| words.iter().any(|word| args.is(i, word)));
    match spec.name {
        "set" if !(3..args.len()).any(|i| args.is(i, "get")) => "OW update",
        "set" => "RW access update",
        "bitfield" if !says(&["set", "incrby"]) => "RO access",
        "bitfield" => "RW access update",
        _ => keys.flags,
    }
}

/// The keys of the command that follows.
fn get_keys(args: &Args, with_flags: bool) -> Reply {
    let inner: Args = args.iter().skip(2).collect();
    let Some(spec) = lookup(inner.name()) else {
        return Reply::err("ERR Invalid command specified");
    };
    if spec.keys.is_empty() {
        return Reply::err("ERR The command has no key arguments");
    }
    if !arity_ok(spec, &inner) {
        return Reply::err("ERR Invalid number of arguments specified for command");
    }
    Reply::Array(
        flagged_keys(spec, &inner)
            .map(|(index, flags)| {
                let key = Reply::bulk(inner.get(index));
                if !with_flags {
                    return key;
                }
                let flags = Reply::Set(words(flags).map(Reply::simple).collect());
                Reply::Array(vec![key, flags])
            })
            .collect(),
    )
}

fn help() -> Reply {
    let lines = [
        "COMMAND <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "(no subcommand)",
        "    Return details about all commands.",
        "COUNT",
        "    Return the total number of commands in this server.",
        "DOCS [<command-name> ...]",
        "    Return documentation details about multiple commands.",
        "GETKEYS <full-command>",
        "    Return the keys from a full command.",
        "GETKEYSANDFLAGS <full-command>",
        "    Return the keys and the access flags from a full command.",
        "INFO [<command-name> ...]",
        "    Return details about multiple commands.",
        "LIST [FILTERBY (MODULE <module-name>|ACLCAT <cat>|PATTERN <pattern>)]",
        "    Return a list of all commands, filtered.",
        "HELP",
        "    Print this help.",
    ];
    Reply::Array(lines.into_iter().map(Reply::simple).collect())
}
