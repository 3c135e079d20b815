//! Pops that wait for an element, and reads of streams that wait for an entry. Executed, each takes what is there or
//! answers nil at once, as within MULTI: that a client waits, and who is served first, is the node's (`waiters` there),
//! which asks here what it needs to know.

use super::streams::Reading;
use super::{lists, sorted, streams};
use crate::number;
use crate::spec::{Group, Keys, Spec, keys, lookup};
use crate::value::{Id, List, SortedSet, Stream};
use crate::view::{View, Writer};
use crate::{Context, Db};
use wire::resp::{Args, Reply};

pub(super) mod of_lists {
    use super::{blmove, blmpop, blpop, brpop, brpoplpush};
    use crate::commands::{counted, key, rows};
    use crate::spec::{Group, Run};

    rows! { Group::List, level 1, blocking true;
        "blpop", -3, "write noscript blocking", &[key("RW access delete", 1, -2, 1)], "2.0.0",
            "O(N) where N is the number of provided keys.",
            "Remove and get the first element in a list, or block until one is available.",
            Run::Write(blpop);
        "brpop", -3, "write noscript blocking", &[key("RW access delete", 1, -2, 1)], "2.0.0",
            "O(N) where N is the number of provided keys.",
            "Remove and get the last element in a list, or block until one is available.",
            Run::Write(brpop);
        "blmove", 6, "write denyoom noscript blocking",
            &[key("RW access delete", 1, 0, 1), key("RW insert", 2, 0, 1)], "6.2.0",
            "O(1)",
            "Pop an element from a list, push it to another list and return it; or block until one is available.",
            Run::Write(blmove);
        "brpoplpush", 4, "write denyoom noscript blocking",
            &[key("RW access delete", 1, 0, 1), key("RW insert", 2, 0, 1)], "2.2.0",
            "O(1)",
            "Pop an element from a list, push it to another list and return it; or block until one is available.",
            Run::Write(brpoplpush);
        "blmpop", -5, "write blocking", &[counted("RW access delete", 2)], "7.0.0",
            "O(N+M) where N is the number of provided keys and M is the number of elements returned.",
            "Pop elements from a list, or block until one is available.", Run::Write(blmpop);
    }
}

pub(super) mod of_sorted {
    use super::{bzmpop, bzpopmax, bzpopmin};
    use crate::commands::{counted, key, rows};
    use crate::spec::{Group, Run};

    rows! { Group::SortedSet, level 1, blocking true;
        "bzpopmin", -3, "write noscript fast blocking",
            &[key("RW access delete", 1, -2, 1)], "5.0.0",
            "O(log(N)) with N being the number of elements in the sorted set.",
            "Remove and return the member with the lowest score from one or more sorted sets, or block until one \
             is available.", Run::Write(bzpopmin);
        "bzpopmax", -3, "write noscript fast blocking",
            &[key("RW access delete", 1, -2, 1)], "5.0.0",
            "O(log(N)) with N being the number of elements in the sorted set.",
            "Remove and return the member with the highest score from one or more sorted sets, or block until one \
             is available.", Run::Write(bzpopmax);
        "bzmpop", -5, "write blocking", &[counted("RW access delete", 2)], "7.0.0",
            "O(K) + O(M*log(N))",
            "Remove and return members with scores in a sorted set or block until one is available.",
            Run::Write(bzmpop);
    }
}

fn is_of_streams(args: &Args) -> bool {
    lookup(args.name()).is_some_and(|spec| spec.group == Group::Stream)
}

/// Whether a command waits if it finds nothing: XREAD only does if it is told to.
pub fn may_wait(spec: &Spec, args: &Args) -> bool {
    let told = || Reading::parse(args).is_ok_and(|reading| reading.block.is_some());
    spec.blocking && (spec.group != Group::Stream || told())
}

/// How many milliseconds a command that may wait does so at most; `None` for as long as it takes.
pub fn patience(args: &Args) -> Result<Option<u64>, Reply> {
    if is_of_streams(args) {
        return Ok(Reading::parse(args)?.block.filter(|millis| *millis > 0));
    }
    let seconds = number::float(args.get(timeout_at(args)));
    let text = "ERR timeout is not a float or out of range";
    let millis = (seconds.ok_or_else(|| Reply::err(text))? * 1000.0).ceil();
    match () {
        () if millis > i64::MAX as f64 => Err(Reply::err("ERR timeout is out of range")),
        () if millis < 0.0 => Err(Reply::err("ERR timeout is negative")),
        () => Ok((millis > 0.0).then_some(millis as u64)),
    }
}

/// Which argument of a pop is its timeout.
fn timeout_at(args: &Args) -> usize {
    if args.is(0, "blmpop") || args.is(0, "bzmpop") { 1 } else { args.len() - 1 }
}

/// The same command that may wait, with another [`patience`].
pub fn with_patience(args: &Args, millis: u64) -> Args {
    let (at, timeout) = match Reading::parse(args) {
        Ok(reading) if is_of_streams(args) => (reading.block_at, millis.to_string()),
        _ => (timeout_at(args), format!("{}.{:03}", millis / 1000, millis % 1000)),
    };
    args.iter().take(at).chain([timeout.as_bytes()]).chain(args.iter().skip(at + 1)).collect()
}

/// Whether `key` holds something that the command `args` waits for.
pub fn offers(db: &Db, cx: Context, args: &Args, key: &[u8]) -> bool {
    let group = lookup(args.name()).map(|spec| spec.group);
    let view = View::new(db, cx);
    view.get(key).is_some_and(|entry| match group {
        Some(Group::List) => entry.collection::<List>().is_ok(),
        Some(Group::Stream) => entry.collection::<Stream>().is_ok_and(|stream| {
            db.work().surcharge(args.bytes_len());
            Reading::parse(args).is_ok_and(|reading| reading.finds(args, key, stream))
        }),
        _ => entry.collection::<SortedSet>().is_ok(),
    })
}

/// What a client hears that waits in vain: for entries of a group that is gone, or whose stream `key` is.
pub fn lost(db: &Db, cx: Context, args: &Args, key: &[u8]) -> Option<Reply> {
    let stream = View::new(db, cx).collection::<Stream>(key).ok().flatten();
    args.is(0, "xreadgroup").then(|| streams::lost(args, stream))?
}

/// The consumer group of a command that waits, if it has one. [`offers`] and [`lost`] say the same of all who wait in
/// one group: who asks for its history is answered at once.
pub fn consumer_group(args: &Args) -> Option<&[u8]> {
    let reading = args.is(0, "xreadgroup").then(|| Reading::parse(args).ok())??;
    reading.group.map(|(group, _)| group)
}

/// The command of a client that waits from now on: `$` is the last entry that there is now.
pub fn settled(db: &Db, cx: Context, args: &Args) -> Args {
    let view = View::new(db, cx);
    let last = |key: &[u8]| {
        let stream = view.collection::<Stream>(key).ok().flatten();
        stream.map_or(Id::default(), |stream| stream.head().last)
    };
    match Reading::parse(args) {
        Ok(reading) if is_of_streams(args) => reading.settled(args, last),
        _ => args.iter().collect(),
    }
}

/// The keys that a command waits for: where it would put an element is none of them.
pub fn awaited(args: &Args) -> impl Iterator<Item = &[u8]> {
    let spec = lookup(args.name());
    let sources = if spec.is_some_and(|spec| moves(spec.keys)) { 1 } else { usize::MAX };
    let all = spec.into_iter().flat_map(|spec| keys(spec, args));
    all.take(sources).map(|index| args.get(index))
}

/// The same command as if it had named, of the keys it waits for, this one alone.
pub fn only(args: &Args, key: &[u8]) -> Args {
    let Some(spec) = lookup(args.name()).filter(|spec| !moves(spec.keys)) else {
        return args.clone();
    };
    if let Group::Stream = spec.group {
        return Reading::parse(args).map_or_else(|_| args.clone(), |it| it.only(args, key));
    }
    let named: Vec<usize> = keys(spec, args).collect();
    let (Some(first), Some(last)) = (named.first(), named.last()) else { return args.clone() };
    let before = args.iter().take(*first);
    let mut words: Vec<&[u8]> = before.chain([key]).chain(args.iter().skip(last + 1)).collect();
    if spec.keys[0].counted {
        words[spec.keys[0].first] = b"1";
    }
    words.into_iter().collect()
}

fn moves(keys: &[Keys]) -> bool {
    keys.len() > 1
}

/// Takes one element of the first list that there is.
fn pop_list(db: &mut Writer<'_>, args: &Args, side: lists::Side) -> Result<Reply, Reply> {
    patience(args)?;
    for key in awaited(args) {
        if let Some(element) = side.pop_one(db, key)? {
            return Ok(Reply::Array(vec![Reply::bulk(key), element]));
        }
    }
    Ok(Reply::NullArray)
}

fn blpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop_list(db, args, lists::Side::Left)
}

fn brpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop_list(db, args, lists::Side::Right)
}

fn blmove(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let moved = lists::sides(args)?;
    patience(args)?;
    lists::move_between(db, args, moved)
}

fn brpoplpush(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    patience(args)?;
    lists::rpoplpush(db, args)
}

/// The command without its timeout, which is its first argument.
fn untimed(args: &Args) -> Result<Args, Reply> {
    patience(args)?;
    Ok(args.iter().take(1).chain(args.iter().skip(2)).collect())
}

fn blmpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    lists::lmpop(db, &untimed(args)?)
}

fn bzmpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    sorted::zmpop(db, &untimed(args)?)
}

/// Takes the outermost member of the first sorted set that there is.
fn pop_sorted(db: &mut Writer<'_>, args: &Args, end: sorted::End) -> Result<Reply, Reply> {
    patience(args)?;
    for key in awaited(args) {
        if db.collection::<SortedSet>(key)?.is_some() {
            let popped = end.pop(db, (key, 1), |pair| pair)?;
            let member = popped.into_iter().flat_map(<[Reply; 2]>::from);
            return Ok(Reply::Array([Reply::bulk(key)].into_iter().chain(member).collect()));
        }
    }
    Ok(Reply::NullArray)
}

fn bzpopmin(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop_sorted(db, args, sorted::End::Min)
}

fn bzpopmax(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop_sorted(db, args, sorted::End::Max)
}
