//! Hashes: fields and values under one key.

use super::answer::{Element, listed};
use super::choose::Choice;
use super::repeats::Room;
use super::{integer, key, not_a_float, pairs, rows, scan};
use crate::number;
use crate::spec::{Group, Run};
use crate::value::Hash;
use crate::view::{View, Writer};
use stdx::Mutant;
use wire::resp::{Args, Reply};

rows! { Group::Hash, level 1;
    "hset", -4, "write denyoom fast", &[key("RW update", 1, 0, 1)], "2.0.0",
        "O(1)", "Set the string value of a hash field.", Run::Write(hset);
    "hmset", -4, "write denyoom fast", &[key("RW update", 1, 0, 1)], "2.0.0",
        "O(N) where N is the number of fields being set",
        "Set multiple hash fields to multiple values.", Run::Write(hmset);
    "hsetnx", 4, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "2.0.0",
        "O(1)",
        "Set the value of a hash field, only if the field does not exist.", Run::Write(hsetnx);
    "hget", 3, "readonly fast", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(1)", "Get the value of a hash field.", Run::Read(hget);
    "hmget", -3, "readonly fast", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(N) where N is the number of fields being requested",
        "Get the values of all the given hash fields.", Run::Read(hmget);
    "hgetall", 2, "readonly", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(N) where N is the size of the hash",
        "Get all the fields and values in a hash.", Run::Read(hgetall);
    "hdel", -3, "write fast", &[key("RW delete", 1, 0, 1)], "2.0.0",
        "O(N) where N is the number of fields to be removed",
        "Delete one or more hash fields.", Run::Write(hdel);
    "hexists", 3, "readonly fast", &[key("RO", 1, 0, 1)], "2.0.0",
        "O(1)", "Determine if a hash field exists.", Run::Read(hexists);
    "hlen", 2, "readonly fast", &[key("RO", 1, 0, 1)], "2.0.0",
        "O(1)", "Get the number of fields in a hash.", Run::Read(hlen);
    "hkeys", 2, "readonly", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(N) where N is the size of the hash", "Get all the fields in a hash.", Run::Read(hkeys);
    "hvals", 2, "readonly", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(N) where N is the size of the hash", "Get all the values in a hash.", Run::Read(hvals);
    "hstrlen", 3, "readonly fast", &[key("RO", 1, 0, 1)], "3.2.0",
        "O(1)", "Get the length of the value of a hash field.", Run::Read(hstrlen);
    "hincrby", 4, "write denyoom fast", &[key("RW access update", 1, 0, 1)], "2.0.0",
        "O(1)",
        "Increment the integer value of a hash field by the given number.", Run::Write(hincrby);
    "hincrbyfloat", 4, "write denyoom fast", &[key("RW access update", 1, 0, 1)], "2.6.0",
        "O(1)",
        "Increment the float value of a hash field by the given amount.", Run::Write(hincrbyfloat);
    "hscan", -3, "readonly", &[key("RO access", 1, 0, 1)], "2.8.0",
        "O(1) for every call",
        "Incrementally iterate hash fields and associated values.", Run::Read(hscan);
    "hrandfield", -2, "readonly", &[key("RO access", 1, 0, 1)], "6.2.0",
        "O(N) where N is the number of fields returned",
        "Get one or multiple random fields from a hash.", Run::Read(hrandfield);
}

fn hset(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (pairs, all) = (pairs(args, 2)?, db.planted().is(Mutant::CountOverwrittenFields));
    db.edit(args.get(1), |hash: &mut Hash| {
        let new = pairs.filter(|(field, value)| hash.set(field, value) || all).count();
        Ok((Reply::int(new), true))
    })
}

fn hmset(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    hset(db, args)?;
    Ok(Reply::ok())
}

fn hsetnx(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    db.edit(args.get(1), |hash: &mut Hash| {
        let is_new = hash.get(args.get(2)).is_none() && hash.set(args.get(2), args.get(3));
        Ok((Reply::int(i64::from(is_new)), is_new))
    })
}

fn hdel(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    db.edit(args.get(1), |hash: &mut Hash| {
        let gone = args.iter().skip(2).filter(|field| hash.remove(field)).count();
        Ok((Reply::int(gone), gone > 0))
    })
}

fn hincrby(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let by = integer(args, 3)?;
    db.edit(args.get(1), |hash: &mut Hash| {
        let was = hash.get(args.get(2)).map_or(Some(0), number::integer);
        let was = was.ok_or_else(|| Reply::err("ERR hash value is not an integer"))?;
        let sum = was.checked_add(by);
        let sum = sum.ok_or_else(|| Reply::err("ERR increment or decrement would overflow"))?;
        hash.set(args.get(2), sum.to_string().as_bytes());
        Ok((Reply::int(sum), true))
    })
}

fn hincrbyfloat(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let by = args.get(3);
    if number::float(by).ok_or_else(not_a_float)?.is_infinite() {
        return Err(Reply::err("ERR value is NaN or Infinity"));
    }
    let hash: Option<&Hash> = db.collection(args.get(1))?;
    db.work().float(hash.and_then(|hash| hash.get(args.get(2))).unwrap_or_default());
    db.edit(args.get(1), |hash: &mut Hash| {
        let was = hash.get(args.get(2)).unwrap_or(b"0");
        number::float(was).ok_or_else(|| Reply::err("ERR hash value is not a float"))?;
        let sum = number::add_floats(was, by)
            .ok_or_else(|| Reply::err("ERR increment would produce NaN or Infinity"))?;
        hash.set(args.get(2), sum.as_bytes());
        Ok((Reply::bulk(sum), true))
    })
}

fn value(hash: Option<&Hash>, field: &[u8]) -> Reply {
    hash.and_then(|hash| hash.get(field)).map_or(Reply::Null, Reply::bulk)
}

fn hget(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(value(db.collection(args.get(1))?, args.get(2)))
}

fn hmget(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let hash: Option<&Hash> = db.collection(args.get(1))?;
    let values: Vec<_> = args.iter().skip(2).map(|field| hash?.get(field)).collect();
    Room::for_copies(db.max_value())
        .take(db.work(), values.iter().flatten().map(|value| value.len()))?;
    Ok(Reply::Array(values.into_iter().map(|it| it.map_or(Reply::Null, Reply::bulk)).collect()))
}

fn hexists(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let hash: Option<&Hash> = db.collection(args.get(1))?;
    Ok(Reply::int(i64::from(hash.is_some_and(|hash| hash.get(args.get(2)).is_some()))))
}

fn hstrlen(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let hash: Option<&Hash> = db.collection(args.get(1))?;
    Ok(Reply::int(hash.and_then(|hash| hash.get(args.get(2))).map_or(0, <[u8]>::len)))
}

fn hlen(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::int(db.collection(args.get(1))?.map_or(0, Hash::len)))
}

/// What `show` makes of each field and value.
fn all<R: Element>(
    db: &View<'_>,
    args: &Args,
    show: impl Fn((&[u8], &[u8])) -> R,
) -> Result<Vec<R>, Reply> {
    let hash: Option<&Hash> = db.collection(args.get(1))?;
    listed(db, hash.into_iter().flat_map(Hash::iter).map(show))
}

fn hgetall(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let show = |(field, value): (&[u8], &[u8])| (Reply::bulk(field), Reply::bulk(value));
    Ok(Reply::Map(all(db, args, show)?))
}

fn hkeys(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::Array(all(db, args, |(field, _)| Reply::bulk(field))?))
}

fn hvals(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::Array(all(db, args, |(_, value)| Reply::bulk(value))?))
}

fn hscan(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    scan::cursor(args, 2)?;
    let Some(hash) = db.collection::<Hash>(args.get(1))? else { return Ok(scan::nothing()) };
    scan::elements(
        db.work(),
        args,
        |from, count, each| hash.0.scan(from, count, each),
        |e| e.map(Reply::bulk),
    )
}

fn hrandfield(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let choice = Choice::parse(args, Some("withvalues"))?;
    let Some(hash) = db.collection::<Hash>(args.get(1))? else {
        return Ok(choice.count.map_or(Reply::Null, |_| Reply::Array(Vec::new())));
    };
    let shown = |at| {
        let [field, value] = hash.0.get(at);
        [field, if choice.with { value } else { &[] }]
    };
    let chosen = choice.of(db, hash.len(), |at| shown(at).iter().map(|part| part.len()).sum())?;
    let mut chosen = chosen.into_iter().map(|at| shown(at).map(Reply::bulk));
    Ok(match choice.count {
        None => chosen.next().map_or(Reply::Null, |[field, _]| field),
        Some(_) if choice.with => Reply::Pairs(listed(db, chosen.map(Into::into))?),
        Some(_) => Reply::Array(listed(db, chosen.map(|[field, _]| field))?),
    })
}
