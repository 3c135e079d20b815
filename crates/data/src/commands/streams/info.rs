//! XINFO: what a stream remembers.

use super::groups::{help, known, no_group, unknown};
use super::trim::TOGETHER;
use super::{Stream, bulk, shown};
use crate::commands::answer::listed;
use crate::commands::integer;
use crate::value::{Id, Progress};
use crate::view::View;
use wire::resp::{Args, Reply};

pub(super) const SUBCOMMANDS: [(&str, i32); 4] =
    [("stream", -3), ("groups", 3), ("consumers", 4), ("help", 2)];
const HELP: [&str; 6] = [
    "CONSUMERS <key> <groupname>",
    "    Show consumers of <groupname>.",
    "GROUPS <key>",
    "    Show the stream consumer groups.",
    "STREAM <key> [FULL [COUNT <count>]",
    "    Show information about the stream.",
];
/// FULL shows so many of everything.
const USUAL_COUNT: usize = 10;

fn map<const N: usize>(pairs: [(&str, Reply); N]) -> Reply {
    Reply::Map(pairs.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
}

fn number(known: Option<i64>) -> Reply {
    known.map_or(Reply::Null, Reply::Int)
}

pub(super) fn xinfo(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    known(args, &SUBCOMMANDS)?;
    if args.is(1, "help") {
        return Ok(help("XINFO", &HELP));
    }
    let stream = db.collection::<Stream>(args.get(2))?;
    let stream = stream.ok_or_else(|| Reply::err("ERR no such key"))?;
    match () {
        () if args.is(1, "groups") => {
            let groups = stream.groups().into_iter();
            Ok(Reply::Array(groups.map(|(name, group)| brief(stream, &name, &group)).collect()))
        }
        () if args.is(1, "consumers") => consumers(db, stream, args),
        () => about(db, stream, args),
    }
}

fn brief(stream: &Stream, name: &[u8], group: &Progress) -> Reply {
    map([
        ("name", Reply::bulk(name)),
        ("consumers", Reply::int(stream.consumers_len(name))),
        ("pending", Reply::int(stream.pending_len(name))),
        ("last-delivered-id", bulk(group.last)),
        ("entries-read", number(group.read.map(u64::cast_signed))),
        ("lag", number(stream.lag(group))),
    ])
}

fn consumers(db: &View<'_>, stream: &Stream, args: &Args) -> Result<Reply, Reply> {
    let group = args.get(3);
    if stream.group(group).is_none() {
        return Err(no_group(group, args.get(2)));
    }
    let all = stream.consumers(group).into_iter().map(|(name, seen)| {
        map([
            ("name", Reply::bulk(&name)),
            ("pending", Reply::int(stream.owned_len(group, &name))),
            ("idle", Reply::int(db.cx().now_ms.saturating_sub(seen))),
        ])
    });
    Ok(Reply::Array(all.collect()))
}

fn about(db: &View<'_>, stream: &Stream, args: &Args) -> Result<Reply, Reply> {
    let full = args.len() > 3;
    let counts = args.len() == 6 && args.is(4, "count");
    if full && (!args.is(3, "full") || args.len() != 4 && !counts) {
        return Err(unknown(args));
    }
    let most = match args.len() {
        6 => usize::try_from(integer(args, 5)?).unwrap_or(USUAL_COUNT),
        _ => USUAL_COUNT,
    };
    let most = if most == 0 { usize::MAX } else { most };
    let (head, ends) = (stream.head(), stream.ends());
    let first = ends.map_or(Id::default(), |(first, _)| first);
    let Reply::Map(mut all) = map([
        ("length", Reply::int(stream.len())),
        ("radix-tree-keys", Reply::int(stream.len().div_ceil(TOGETHER))),
        ("radix-tree-nodes", Reply::int(stream.len().div_ceil(TOGETHER) + 1)),
        ("last-generated-id", bulk(head.last)),
        ("max-deleted-entry-id", bulk(head.deleted)),
        ("entries-added", Reply::Int(head.added.cast_signed())),
        ("recorded-first-entry-id", bulk(first)),
    ]) else {
        unreachable!("a map was made")
    };
    let mut add = |name: &str, value| all.push((Reply::bulk(name), value));
    if full {
        add("entries", Reply::Array(listed(db, stream.entries(first).take(most).map(shown))?));
        let groups = stream.groups().into_iter();
        let groups = groups.map(|(name, group)| whole(stream, &name, &group, most));
        add("groups", Reply::Array(groups.collect()));
    } else {
        let groups = stream.groups().len();
        db.work().listed(groups);
        add("groups", Reply::int(groups));
        add("first-entry", stream.entries(first).next().map_or(Reply::Null, shown));
        add("last-entry", stream.entries_back(Id::MAX).next().map_or(Reply::Null, shown));
    }
    Ok(Reply::Map(all))
}

fn whole(stream: &Stream, name: &[u8], group: &Progress, most: usize) -> Reply {
    let pending = stream.pending(name, Id::default()).take(most).map(|(id, it)| {
        let given = [Reply::int(it.time), Reply::int(it.count)];
        Reply::Array([bulk(id), Reply::bulk(&it.consumer)].into_iter().chain(given).collect())
    });
    let consumers = stream.consumers(name).into_iter().map(|(consumer, seen)| {
        let owned = stream.owned(name, &consumer, Id::default()).take(most);
        let owned = owned.filter_map(|id| Some((id, stream.pends(name, id)?))).map(|(id, it)| {
            Reply::Array(vec![bulk(id), Reply::int(it.time), Reply::int(it.count)])
        });
        map([
            ("name", Reply::bulk(&consumer)),
            ("seen-time", Reply::int(seen)),
            ("pel-count", Reply::int(stream.owned_len(name, &consumer))),
            ("pending", Reply::Array(owned.collect())),
        ])
    });
    map([
        ("name", Reply::bulk(name)),
        ("last-delivered-id", bulk(group.last)),
        ("entries-read", number(group.read.map(u64::cast_signed))),
        ("lag", number(stream.lag(group))),
        ("pel-count", Reply::int(stream.pending_len(name))),
        ("pending", Reply::Array(pending.collect())),
        ("consumers", Reply::Array(consumers.collect())),
    ])
}
