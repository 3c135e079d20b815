//! The commands, one file per family: its rows, then its functions.

mod answer;
mod bits;
mod blocking;
mod choose;
mod dump;
mod etcd;
mod expiry;
mod gateway;
mod generic;
mod geo;
mod hashes;
mod inspect;
mod lcs;
mod lists;
mod loglog;
mod repeats;
mod scan;
mod scripts;
mod set;
mod sets;
mod sort;
mod sorted;
mod streams;
mod strings;

pub use answer::LONGEST_REPLY;
pub use blocking::{
    awaited, consumer_group, lost, may_wait, offers, only, patience, settled, with_patience,
};
pub use streams::may_queue;

use crate::number;
use crate::spec::{Keys, Spec, lookup, wrong_arity};
use core::ops::Range;
use wire::resp::{Args, Reply};

/// Every family's rows.
pub(crate) static FAMILIES: [&[Spec]; 29] = [
    set::ROWS,
    strings::ROWS,
    generic::ROWS,
    expiry::ROWS,
    gateway::connection::ROWS,
    gateway::transactions::ROWS,
    gateway::server::ROWS,
    scan::ROWS,
    hashes::ROWS,
    sets::ROWS,
    lists::ROWS,
    sorted::ROWS,
    geo::ROWS,
    bits::ROWS,
    inspect::ROWS,
    sort::ROWS,
    lcs::ROWS,
    blocking::of_lists::ROWS,
    blocking::of_sorted::ROWS,
    loglog::ROWS,
    streams::ROWS,
    streams::waiting::ROWS,
    gateway::pubsub::ROWS,
    scripts::ROWS,
    gateway::cluster::ROWS,
    dump::ROWS,
    etcd::ROWS,
    sort::own::ROWS,
    scripts::own::ROWS,
];

/// Writes a family's rows, each on a few lines. All need the same feature level, 0 if it is not said, and all may wait
/// or none.
macro_rules! rows {
    ($group:expr $(, level $level:literal)? $(, blocking $blocking:literal)?;
        $($name:literal, $arity:literal, $flags:literal, $keys:expr, $since:literal,
        $complexity:expr, $summary:literal, $run:expr;)*) => {
        const LEVEL: u16 = 0 $(+ $level)?;
        const BLOCKING: bool = false $(|| $blocking)?;
        pub(in crate::commands) const ROWS: &[crate::spec::Spec] = &[$(crate::spec::Spec {
            name: $name,
            arity: $arity,
            flags: $flags,
            keys: $keys,
            group: $group,
            since: $since,
            level: LEVEL,
            blocking: BLOCKING,
            complexity: $complexity,
            summary: $summary,
            subs: crate::subcommands::subcommands($name),
            run: $run,
        }),*];
    };
}
use rows;

/// Keys from `first`, as [`Keys`] describes them.
const fn key(flags: &'static str, first: usize, last: i32, step: usize) -> Keys {
    assert!(first > 0 && step > 0, "the name is no key, and steps go on");
    Keys { flags, first, last, step, counted: false, behind: None, limit: 0 }
}

/// Keys behind their number, which is argument `at`.
const fn counted(flags: &'static str, at: usize) -> Keys {
    Keys { flags, first: at, last: 0, step: 1, counted: true, behind: None, limit: 0 }
}

fn syntax() -> Reply {
    Reply::err("ERR syntax error")
}

fn not_a_float() -> Reply {
    Reply::err("ERR value is not a valid float")
}

/// Arguments from `from` on in pairs, which the table's arity cannot say.
fn pairs(args: &Args, from: usize) -> Result<impl Iterator<Item = (&[u8], &[u8])>, Reply> {
    if !(args.len() - from).is_multiple_of(2) {
        let spec = lookup(args.name()).expect("it is this command's own row");
        return Err(wrong_arity(spec));
    }
    Ok((from..args.len()).step_by(2).map(|i| (args.get(i), args.get(i + 1))))
}

/// Argument `i` as an integer that is not less; `text` is said of everything else.
fn at_least(args: &Args, i: usize, least: usize, text: &str) -> Result<usize, Reply> {
    let number = args.try_get(i).and_then(number::integer);
    let number = number.and_then(|number| usize::try_from(number).ok());
    number.filter(|number| *number >= least).ok_or_else(|| Reply::err(format!("ERR {text}")))
}

/// The indexes of the keys whose number is argument `i`, and that of the argument behind them; `missing` is said if
/// there are fewer.
fn keys_behind(args: &Args, i: usize, missing: &str) -> Result<(Range<usize>, usize), Reply> {
    let number = at_least(args, i, 1, "numkeys should be greater than 0")?;
    let end = number.saturating_add(i + 1);
    if end > args.len() {
        return Err(Reply::err(format!("ERR {missing}")));
    }
    Ok((i + 1..end, end))
}

/// COUNT and a number, which may be all that follows, from argument `i` on; 1 if nothing does.
fn count_behind(args: &Args, i: usize) -> Result<usize, Reply> {
    match args.len() - i {
        0 => Ok(1),
        2 if args.is(i, "count") => at_least(args, i + 1, 1, "count should be greater than 0"),
        _ => Err(syntax()),
    }
}

/// Argument `i` as an integer.
fn integer(args: &Args, i: usize) -> Result<i64, Reply> {
    args.try_get(i)
        .and_then(number::integer)
        .ok_or_else(|| Reply::err("ERR value is not an integer or out of range"))
}
