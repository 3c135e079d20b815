//! XGROUP and XACK: who shares a stream out, and what is done with.

use super::{Stream, ids};
use crate::commands::integer;
use crate::value::{Id, LONGEST_NAME, Progress};
use crate::view::Writer;
use wire::resp::{Args, Reply};

/// Refuses an XGROUP or XINFO that Redis would not queue in a transaction. In a log it is an error like any other.
pub fn may_queue(args: &Args) -> Result<(), Reply> {
    match () {
        () if args.is(0, "xgroup") => known(args, &SUBCOMMANDS),
        () if args.is(0, "xinfo") => known(args, &super::info::SUBCOMMANDS),
        () => Ok(()),
    }
}

/// What Redis says of a subcommand before it looks at anything else; each is given with its arity.
pub(super) fn known(args: &Args, all: &[(&str, i32)]) -> Result<(), Reply> {
    let Some((sub, arity)) = all.iter().find(|(sub, _)| args.is(1, sub)) else {
        let sub = String::from_utf8_lossy(args.get(1));
        let name = String::from_utf8_lossy(args.name()).to_uppercase();
        return Err(Reply::err(format!("ERR unknown subcommand '{sub}'. Try {name} HELP.")));
    };
    let least = arity.unsigned_abs() as usize;
    if if *arity < 0 { args.len() >= least } else { args.len() == least } {
        return Ok(());
    }
    let name = String::from_utf8_lossy(args.name()).to_lowercase();
    Err(Reply::err(format!("ERR wrong number of arguments for '{name}|{sub}' command")))
}

/// What is said of a subcommand with other options than it has.
pub(super) fn unknown(args: &Args) -> Reply {
    let (name, sub) = (String::from_utf8_lossy(args.name()), String::from_utf8_lossy(args.get(1)));
    let text = format!("ERR unknown subcommand or wrong number of arguments for '{sub}'.");
    Reply::err(format!("{text} Try {} HELP.", name.to_uppercase()))
}

/// Refuses a name of a group or consumer that is too long to be kept with each pending entry.
pub(super) fn short(name: &[u8]) -> Result<(), Reply> {
    if name.len() > LONGEST_NAME {
        return Err(Reply::err(format!(
            "ERR a group or consumer has a name of {LONGEST_NAME} bytes at most"
        )));
    }
    Ok(())
}

pub(super) fn no_group(group: &[u8], key: &[u8]) -> Reply {
    Reply::err(format!(
        "NOGROUP No such consumer group '{}' for key name '{}'",
        String::from_utf8_lossy(group),
        String::from_utf8_lossy(key)
    ))
}

pub(super) fn help(name: &str, lines: &[&'static str]) -> Reply {
    let first = format!("{name} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
    let lines = lines.iter().copied().chain(["HELP", "    Print this help."]);
    Reply::Array([Reply::simple(first)].into_iter().chain(lines.map(Reply::simple)).collect())
}

const HELP: [&str; 14] = [
    "CREATE <key> <groupname> <id|$> [option]",
    "    Create a new consumer group. Options are:",
    "    * MKSTREAM",
    "      Create the empty stream if it does not exist.",
    "    * ENTRIESREAD entries_read",
    "      Set the group's entries_read counter (internal use).",
    "CREATECONSUMER <key> <groupname> <consumer>",
    "    Create a new consumer in the specified group.",
    "DELCONSUMER <key> <groupname> <consumer>",
    "    Remove the specified consumer.",
    "DESTROY <key> <groupname>",
    "    Remove the specified group.",
    "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
    "    Set the current group ID and entries_read counter.",
];

const SUBCOMMANDS: [(&str, i32); 6] = [
    ("create", -5),
    ("setid", -5),
    ("destroy", 4),
    ("createconsumer", 5),
    ("delconsumer", 5),
    ("help", 2),
];

/// What follows the id of CREATE and SETID.
#[derive(Debug, Default)]
struct Options {
    makes: bool,
    read: Option<u64>,
}

impl Options {
    fn parse(args: &Args) -> Result<Options, Reply> {
        let (creates, sets) = (args.is(1, "create"), args.is(1, "setid"));
        let (mut options, mut i) = (Options::default(), 5);
        while i < args.len() {
            match () {
                () if creates && args.is(i, "mkstream") => options.makes = true,
                () if (creates || sets) && args.is(i, "entriesread") && i + 1 < args.len() => {
                    i += 1;
                    let count = integer(args, i)?;
                    if count < -1 {
                        let text = "ERR value for ENTRIESREAD must be positive or -1";
                        return Err(Reply::err(text));
                    }
                    options.read = u64::try_from(count).ok();
                }
                () => return Err(unknown(args)),
            }
            i += 1;
        }
        Ok(options)
    }
}

pub(super) fn xgroup(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    known(args, &SUBCOMMANDS)?;
    if args.is(1, "help") {
        return Ok(help("XGROUP", &HELP));
    }
    let options = Options::parse(args)?;
    let (key, group) = (args.get(2), args.get(3));
    let stream = db.collection::<Stream>(key)?;
    let is_there = stream.is_some_and(|stream| stream.group(group).is_some());
    if stream.is_none() && !options.makes {
        return Err(Reply::err(
            "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the \
             MKSTREAM option to create an empty stream automatically.",
        ));
    }
    let needs_group = ["setid", "createconsumer", "delconsumer"].iter().any(|sub| args.is(1, sub));
    if needs_group && !is_there {
        return Err(no_group(group, key));
    }
    match () {
        () if args.is(1, "create") && (5..=8).contains(&args.len()) => {
            let last = last(args, stream, ids::strict)?;
            short(group)?;
            if is_there {
                return Err(Reply::err("BUSYGROUP Consumer Group name already exists"));
            }
            place(db, args, Progress { last, read: options.read })
        }
        () if args.is(1, "setid") && matches!(args.len(), 5 | 7) => {
            let last = last(args, stream, |text| ids::any(text, 0))?;
            place(db, args, Progress { last, read: options.read })
        }
        () if args.is(1, "destroy") && args.len() == 4 => db.edit(key, |stream: &mut Stream| {
            let gone = stream.remove_group(group);
            Ok((Reply::int(i64::from(gone)), gone))
        }),
        () if args.is(1, "createconsumer") && args.len() == 5 => {
            let (name, now_ms) = (args.get(4), db.cx().now_ms);
            short(name)?;
            db.edit(key, |stream: &mut Stream| {
                let is_new = !stream.has_consumer(group, name);
                if is_new {
                    stream.see(group, name, now_ms);
                }
                Ok((Reply::int(i64::from(is_new)), is_new))
            })
        }
        () if args.is(1, "delconsumer") && args.len() == 5 => {
            let name = args.get(4);
            db.edit(key, |stream: &mut Stream| {
                let was_there = stream.has_consumer(group, name);
                Ok((Reply::int(stream.remove_consumer(group, name)), was_there))
            })
        }
        () => Err(unknown(args)),
    }
}

/// Argument 4 as the last entry that a group has had.
fn last(
    args: &Args,
    stream: Option<&Stream>,
    read: fn(&[u8]) -> Result<Id, Reply>,
) -> Result<Id, Reply> {
    match args.get(4) {
        b"$" => Ok(stream.map_or(Id::default(), |stream| stream.head().last)),
        text => read(text),
    }
}

fn place(db: &mut Writer<'_>, args: &Args, group: Progress) -> Result<Reply, Reply> {
    db.edit(args.get(2), |stream: &mut Stream| {
        stream.set_group(args.get(3), group);
        Ok((Reply::ok(), true))
    })
}

/// Changes a stream for a consumer of one of its groups, which is made by that if there was none of this name.
pub(super) fn edit_for<R>(
    db: &mut Writer<'_>,
    key: &[u8],
    (group, name): (&[u8], &[u8]),
    change: impl FnOnce(&mut Stream) -> Result<(R, bool), Reply>,
) -> Result<R, Reply> {
    short(name)?;
    let mut is_new = false;
    let result = db.edit(key, |stream: &mut Stream| {
        let known = stream.has_consumer(group, name);
        let result = change(stream);
        is_new = !known && stream.has_consumer(group, name);
        result
    })?;
    if is_new {
        db.say(key, "xgroup-createconsumer");
    }
    Ok(result)
}

pub(super) fn xack(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (key, group) = (args.get(1), args.get(2));
    let stream = db.collection::<Stream>(key)?;
    if stream.is_none_or(|stream| stream.group(group).is_none()) {
        return Ok(Reply::int(0));
    }
    let ids = (3..args.len()).map(|i| ids::strict(args.get(i))).collect::<Result<Vec<Id>, _>>()?;
    db.edit(key, |stream: &mut Stream| {
        let done = ids.iter().filter(|id| stream.acknowledge(group, **id)).count();
        Ok((Reply::int(done), done > 0))
    })
}
