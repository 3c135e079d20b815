//! Streams: entries in the order of their ids. An id that a client leaves to us is made of the group's time, which no
//! change of leaders turns back, and never lies below one that was given before.

mod groups;
mod ids;
mod info;
mod pending;
mod read;
mod trim;

pub use groups::may_queue;
pub(super) use read::{Reading, lost};

use super::answer::listed;
use super::{integer, key, rows, syntax};
use crate::spec::{Group, Keys, Run, lookup, wrong_arity};
use crate::value::stream::Fields;
use crate::value::{Head, Id, Stream};
use crate::view::{View, Writer};
use groups::{xack, xgroup};
use ids::{interval, strict};
use info::xinfo;
use pending::{xautoclaim, xclaim, xpending};
use read::{xread, xreadgroup};
use stdx::{Edition, Mutant};
use wire::resp::{Args, Reply};

rows! { Group::Stream, level 1;
    "xadd", -5, "write denyoom fast", &[key("RW update", 1, 0, 1)], "5.0.0",
        "O(1) when adding a new entry, O(N) when trimming where N being the number of entries evicted.",
        "Append a new entry to a stream.", Run::Write(xadd);
    "xlen", 2, "readonly fast", &[key("RO", 1, 0, 1)], "5.0.0",
        "O(log(N))", "Return the number of entries in a stream.", Run::Read(xlen);
    "xrange", -4, "readonly", &[key("RO access", 1, 0, 1)], "5.0.0",
        "O(log(N)+M) with M being the number of entries returned",
        "Return the entries of a stream within a range of ids.", Run::Read(xrange);
    "xrevrange", -4, "readonly", &[key("RO access", 1, 0, 1)], "5.0.0",
        "O(log(N)+M) with M being the number of entries returned",
        "Return the entries of a stream within a range of ids, the last first.", Run::Read(xrevrange);
    "xdel", -3, "write fast", &[key("RW delete", 1, 0, 1)], "5.0.0",
        "O(log(N)) for each entry", "Remove entries from a stream.", Run::Write(xdel);
    "xtrim", -4, "write", &[key("RW delete", 1, 0, 1)], "5.0.0",
        "O(log(N)+M) with M being the number of entries removed",
        "Remove the first entries of a stream.", Run::Write(xtrim);
    "xsetid", -3, "write denyoom fast", &[key("RW update", 1, 0, 1)], "5.0.0",
        "O(log(N))", "Set the last id of a stream.", Run::Write(xsetid);
    "xack", -4, "write fast", &[key("RW update", 1, 0, 1)], "5.0.0",
        "O(log(N)) for each entry", "Acknowledge entries of a consumer group.", Run::Write(xack);
    "xgroup", -2, "write denyoom", &[key("RW update", 2, 0, 1)], "5.0.0",
        "O(log(N)); O(M) to remove M pending entries",
        "Make, change and remove consumer groups and their consumers.", Run::Write(xgroup);
    "xpending", -3, "readonly", &[key("RO access", 1, 0, 1)], "5.0.0",
        "O(log(N)+M) with M being the number of entries returned",
        "Return what a consumer group has to acknowledge.", Run::Read(xpending);
    "xclaim", -6, "write fast", &[key("RW update", 1, 0, 1)], "5.0.0",
        "O(log(N)) for each entry",
        "Give pending entries to another consumer.", Run::Write(xclaim);
    "xautoclaim", -6, "write fast", &[key("RW access delete", 1, 0, 1)], "6.2.0",
        "O(log(N)) for each entry",
        "Give entries that have been pending for long to another consumer.", Run::Write(xautoclaim);
    "xinfo", -2, "readonly", &[key("RO access", 2, 0, 1)], "5.0.0",
        "O(log(N)) for each group or consumer",
        "Describe a stream, its groups or their consumers.", Run::Read(xinfo);
}

/// Those that may wait for an entry.
pub(super) mod waiting {
    use super::{BEHIND_STREAMS, Keys, Run, rows, xread, xreadgroup};
    use crate::spec::Group;

    rows! { Group::Stream, level 1, blocking true;
        "xread", -4, "readonly blocking movablekeys", &[BEHIND_STREAMS], "5.0.0",
            "O(log(N)+M) for each stream, with M being the number of entries returned",
            "Return entries behind given ids of several streams, or block until there are any.",
            Run::Read(xread);
        "xreadgroup", -7, "write blocking movablekeys",
            &[Keys { flags: "RO access", first: 4, ..BEHIND_STREAMS }], "5.0.0",
            "O(log(N)+M) for each stream, with M being the number of entries returned",
            "Return entries that no consumer of the group has had, or block until there are any.",
            Run::Write(xreadgroup);
    }
}

/// The first half of what is behind the word STREAMS.
const BEHIND_STREAMS: Keys =
    Keys { last: -1, limit: 2, behind: Some("streams"), ..key("RO access", 1, 0, 1) };

/// An entry as it is answered.
fn shown((id, fields): (Id, Fields<'_>)) -> Reply {
    let fields = fields.flatten().map(Reply::bulk);
    Reply::Array(vec![bulk(id), Reply::Array(fields.collect())])
}

fn bulk(id: Id) -> Reply {
    Reply::bulk(id.to_string())
}

/// What XADD was told of the new id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    /// `*`
    Any,
    /// `ms-*`
    At(u64),
    /// `ms-seq`
    This(Id),
}

impl Wanted {
    /// The id that follows `last`, if there is one that was asked for.
    fn behind(self, last: Id, now_ms: u64) -> Option<Id> {
        let id = match self {
            Wanted::Any if now_ms > last.ms => Id { ms: now_ms, seq: 0 },
            Wanted::Any => last.next()?,
            Wanted::At(ms) if ms == last.ms => Id { ms, seq: last.seq.checked_add(1)? },
            Wanted::At(ms) => Id { ms, seq: 0 },
            Wanted::This(id) => id,
        };
        (id > last).then_some(id)
    }
}

fn xadd(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (trim, added) = trim::parse(args, true)?;
    let fields = added.at + 1;
    if args.len() < fields + 2 || !(args.len() - fields).is_multiple_of(2) {
        return Err(wrong_arity(lookup(args.name()).expect("it is this command's own row")));
    }
    if added.wanted == Wanted::This(Id::default()) {
        return Err(Reply::err("ERR The ID specified in XADD must be greater than 0-0"));
    }
    let most = db.max_value().saturating_add(super::LONGEST_REPLY / 2);
    if args.bytes_len() > most && db.view().edition() >= Edition::Seventh {
        // It could be neither answered nor restored.
        return Err(db
            .work()
            .hinder(Reply::err(format!("ERR an entry and its key have {most} bytes at most"))));
    }
    let key = args.get(1);
    if added.only_old && db.collection::<Stream>(key)?.is_none() {
        return Ok(Reply::Null);
    }
    let (now, back) = (db.cx().now_ms, db.planted().is(Mutant::StreamIdsTurnBack));
    let (id, trimmed) = db.edit(key, |stream: &mut Stream| {
        let Head { last, .. } = stream.head();
        if last == Id::MAX {
            return Err(Reply::err(
                "ERR The stream has exhausted the last possible ID, unable to add more items",
            ));
        }
        let id = match added.wanted {
            Wanted::Any if back => Some(Id { ms: now, seq: last.seq.wrapping_add(1) }),
            wanted => wanted.behind(last, now),
        };
        let id = id.ok_or_else(|| {
            let text =
                "The ID specified in XADD is equal or smaller than the target stream top item";
            Reply::err(format!("ERR {text}"))
        })?;
        let pairs = (fields..args.len()).step_by(2).map(|i| (args.get(i), args.get(i + 1)));
        stream.add(id, pairs);
        let trimmed = trim.is_some_and(|trim| trim.apply(stream) > 0);
        Ok(((bulk(id), trimmed), true))
    })?;
    if trimmed {
        db.say(key, "xtrim");
    }
    Ok(id)
}

fn xlen(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::int(db.collection(args.get(1))?.map_or(0, Stream::len)))
}

fn range(db: &View<'_>, args: &Args, back: bool) -> Result<Reply, Reply> {
    let (first, last) = if back { (3, 2) } else { (2, 3) };
    let (from, to) = interval(args, first, last)?;
    let mut count = None;
    let mut i = 4;
    while i < args.len() {
        if !args.is(i, "count") || i + 1 == args.len() {
            return Err(syntax());
        }
        count = Some(usize::try_from(integer(args, i + 1)?).unwrap_or(0));
        i += 2;
    }
    let Some(stream) = db.collection::<Stream>(args.get(1))? else {
        return Ok(Reply::Array(Vec::new()));
    };
    let most = match count {
        Some(0) => return Ok(Reply::NullArray),
        count => count.unwrap_or(usize::MAX),
    };
    let entries: Vec<Reply> = if back {
        let all = stream.entries_back(to).take_while(|(id, _)| *id >= from);
        listed(db, all.take(most).map(shown))?
    } else {
        listed(db, stream.entries(from).take_while(|(id, _)| *id <= to).take(most).map(shown))?
    };
    Ok(Reply::Array(entries))
}

fn xrange(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    range(db, args, false)
}

fn xrevrange(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    range(db, args, true)
}

fn xdel(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    if db.collection::<Stream>(args.get(1))?.is_none() {
        return Ok(Reply::int(0));
    }
    let ids = (2..args.len()).map(|i| strict(args.get(i))).collect::<Result<Vec<Id>, _>>()?;
    db.edit(args.get(1), |stream: &mut Stream| {
        let gone = ids.iter().filter(|id| stream.delete(**id)).count();
        Ok((Reply::int(gone), gone > 0))
    })
}

fn xtrim(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (trim, _) = trim::parse(args, false)?;
    if db.collection::<Stream>(args.get(1))?.is_none() {
        return Ok(Reply::int(0));
    }
    db.edit(args.get(1), |stream: &mut Stream| {
        let gone = trim.map_or(0, |trim| trim.apply(stream));
        Ok((Reply::int(gone), gone > 0))
    })
}

fn xsetid(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let last = strict(args.get(2))?;
    let (mut added, mut deleted, mut i) = (None, Id::default(), 3);
    while i < args.len() {
        match () {
            () if args.is(i, "entriesadded") && i + 1 < args.len() => {
                let count = u64::try_from(integer(args, i + 1)?);
                let positive = |_| Reply::err("ERR entries_added must be positive");
                added = Some(count.map_err(positive)?);
            }
            () if args.is(i, "maxdeletedid") && i + 1 < args.len() => {
                deleted = strict(args.get(i + 1))?;
                if last < deleted {
                    return Err(smaller("the provided max_deleted_entry_id"));
                }
            }
            () => return Err(syntax()),
        }
        i += 2;
    }
    let key = args.get(1);
    if db.collection::<Stream>(key)?.is_none() {
        return Err(Reply::err("ERR no such key"));
    }
    db.edit(key, |stream: &mut Stream| {
        if stream.ends().is_some_and(|(_, newest)| last < newest) {
            return Err(smaller("the target stream top item"));
        }
        if !stream.is_empty() && added.is_some_and(|added| added < stream.len() as u64) {
            let text =
                "The entries_added specified in XSETID is smaller than the target stream length";
            return Err(Reply::err(format!("ERR {text}")));
        }
        let head = stream.head();
        let deleted = if deleted == Id::default() { head.deleted } else { deleted };
        stream.set_head(Head { last, deleted, added: added.unwrap_or(head.added) });
        Ok((Reply::ok(), true))
    })
}

fn smaller(than: &str) -> Reply {
    Reply::err(format!("ERR The ID specified in XSETID is smaller than {than}"))
}
