//! Lists: elements in a row, cheap at both ends.

use super::answer::{Answer, fits, listed};
use super::{at_least, counted, integer, key, keys_behind, rows, syntax};
use crate::spec::{Group, Run, lookup, wrong_arity};
use crate::value::List;
use crate::view::{View, Writer};
use core::ops::Range;
use stdx::Mutant;
use wire::resp::{Args, Reply};

rows! { Group::List, level 1;
    "lpush", -3, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "1.0.0",
        "O(1)", "Prepend one or multiple elements to a list.", Run::Write(lpush);
    "rpush", -3, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "1.0.0",
        "O(1)", "Append one or multiple elements to a list.", Run::Write(rpush);
    "lpushx", -3, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "2.2.0",
        "O(1)", "Prepend an element to a list, only if the list exists.", Run::Write(lpushx);
    "rpushx", -3, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "2.2.0",
        "O(1)", "Append an element to a list, only if the list exists.", Run::Write(rpushx);
    "lpop", -2, "write fast", &[key("RW access delete", 1, 0, 1)], "1.0.0",
        "O(N) where N is the number of elements returned",
        "Remove and get the first elements in a list.", Run::Write(lpop);
    "rpop", -2, "write fast", &[key("RW access delete", 1, 0, 1)], "1.0.0",
        "O(N) where N is the number of elements returned",
        "Remove and get the last elements in a list.", Run::Write(rpop);
    "llen", 2, "readonly fast", &[key("RO", 1, 0, 1)], "1.0.0",
        "O(1)", "Get the length of a list.", Run::Read(llen);
    "lrange", 4, "readonly", &[key("RO access", 1, 0, 1)], "1.0.0",
        "O(S+N)", "Get a range of elements from a list.", Run::Read(lrange);
    "lindex", 3, "readonly", &[key("RO access", 1, 0, 1)], "1.0.0",
        "O(N) where N is the number of elements to traverse to get to the element at index",
        "Get an element from a list by its index.", Run::Read(lindex);
    "lset", 4, "write denyoom", &[key("RW update", 1, 0, 1)], "1.0.0",
        "O(N) where N is the length of the list",
        "Set the value of an element in a list by its index.", Run::Write(lset);
    "lrem", 4, "write", &[key("RW delete", 1, 0, 1)], "1.0.0",
        "O(N+M) where N is the length of the list and M is the number of elements removed",
        "Remove elements from a list.", Run::Write(lrem);
    "ltrim", 4, "write", &[key("RW delete", 1, 0, 1)], "1.0.0",
        "O(N) where N is the number of elements to be removed by the operation",
        "Trim a list to the specified range.", Run::Write(ltrim);
    "linsert", 5, "write denyoom", &[key("RW insert", 1, 0, 1)], "2.2.0",
        "O(N) where N is the number of elements to traverse before seeing the value pivot",
        "Insert an element before or after another element in a list.", Run::Write(linsert);
    "lpos", -3, "readonly", &[key("RO access", 1, 0, 1)], "6.0.6",
        "O(N) where N is the number of elements in the list, for the average case",
        "Return the index of matching elements on a list.", Run::Read(lpos);
    "lmove", 5, "write denyoom",
        &[key("RW access delete", 1, 0, 1), key("RW insert", 2, 0, 1)], "6.2.0",
        "O(1)",
        "Pop an element from a list, push it to another list and return it.", Run::Write(lmove);
    "rpoplpush", 3, "write denyoom",
        &[key("RW access delete", 1, 0, 1), key("RW insert", 2, 0, 1)], "1.2.0",
        "O(1)",
        "Remove the last element in a list, prepend it to another list and return it.",
        Run::Write(rpoplpush);
    "lmpop", -4, "write", &[counted("RW access delete", 1)], "7.0.0",
        "O(N+M) where N is the number of provided keys and M is the number of elements returned",
        "Pop elements from a list.", Run::Write(lmpop);
}

/// An end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Left,
    Right,
}

impl Side {
    fn parse(args: &Args, i: usize) -> Result<Side, Reply> {
        match () {
            () if args.is(i, "left") => Ok(Side::Left),
            () if args.is(i, "right") => Ok(Side::Right),
            () => Err(syntax()),
        }
    }

    fn push(self, list: &mut List, element: &[u8]) {
        list.insert(if self == Side::Left { 0 } else { list.len() }, element);
    }

    /// Removes up to `count` elements, after `each` has seen them from left to right.
    fn remove(self, list: &mut List, count: usize, each: impl FnMut(&[u8])) {
        let count = count.min(list.len());
        let from = if self == Side::Left { 0 } else { list.len() - count };
        list.remove(from, from + count, each);
    }

    /// Takes the outermost element.
    fn pop(self, list: &mut List) -> Reply {
        let mut popped = Reply::Null;
        self.remove(list, 1, |element| popped = Reply::bulk(element));
        popped
    }

    /// The same for a client, if there is a list.
    pub(super) fn pop_one(self, db: &mut Writer<'_>, key: &[u8]) -> Result<Option<Reply>, Reply> {
        let Some(list) = db.collection::<List>(key)? else { return Ok(None) };
        let outermost = match self {
            Side::Left => list.iter(0).next(),
            Side::Right => list.iter_back(list.len()).next(),
        };
        fits(&db.view(), key.len() + outermost.map_or(0, <[u8]>::len))?;
        db.change(key, |list| Ok((self.pop(list), true)))
    }

    /// Takes up to `count` elements, the outermost first, if there is a list.
    fn pop_many(
        self,
        db: &mut Writer<'_>,
        key: &[u8],
        count: usize,
    ) -> Result<Option<Reply>, Reply> {
        let Some(list) = db.collection::<List>(key)? else { return Ok(None) };
        let (view, mut answer) = (db.view(), Answer::new(&db.view()));
        answer.name(key);
        let popped = match self {
            Side::Left => answer.all(&view, list.iter(0).take(count).map(Reply::bulk))?,
            Side::Right => {
                answer.all(&view, list.iter_back(list.len()).take(count).map(Reply::bulk))?
            }
        };
        db.change(key, |list| {
            self.remove(list, count, |_| {});
            Ok((Reply::Array(popped), count > 0))
        })
    }
}

fn push(db: &mut Writer<'_>, args: &Args, side: Side) -> Result<Reply, Reply> {
    db.edit(args.get(1), |list: &mut List| {
        args.iter().skip(2).for_each(|element| side.push(list, element));
        Ok((Reply::int(list.len()), true))
    })
}

fn lpush(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    push(db, args, Side::Left)
}

fn rpush(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    push(db, args, Side::Right)
}

fn push_if_there(db: &mut Writer<'_>, args: &Args, side: Side) -> Result<Reply, Reply> {
    let is_there = db.collection::<List>(args.get(1))?.is_some();
    let is_there = is_there || db.planted().is(Mutant::PushToNothing);
    if is_there { push(db, args, side) } else { Ok(Reply::int(0)) }
}

fn lpushx(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    push_if_there(db, args, Side::Left)
}

fn rpushx(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    push_if_there(db, args, Side::Right)
}

fn pop(db: &mut Writer<'_>, args: &Args, side: Side) -> Result<Reply, Reply> {
    if args.len() > 3 {
        return Err(wrong_arity(lookup(args.name()).expect("it is this command's own row")));
    }
    if args.len() == 2 {
        return Ok(side.pop_one(db, args.get(1))?.unwrap_or(Reply::Null));
    }
    let count = at_least(args, 2, 0, "value is out of range, must be positive")?;
    Ok(side.pop_many(db, args.get(1), count)?.unwrap_or(Reply::NullArray))
}

fn lpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop(db, args, Side::Left)
}

fn rpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let other = db.planted().is(Mutant::PopOtherEnd);
    pop(db, args, if other { Side::Left } else { Side::Right })
}

pub(super) fn lmpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (keys, at) = keys_behind(args, 1, "syntax error")?;
    let side = Side::parse(args, at)?;
    let count = super::count_behind(args, at + 1)?;
    for key in keys.map(|i| args.get(i)) {
        if let Some(popped) = side.pop_many(db, key, count)? {
            return Ok(Reply::Array(vec![Reply::bulk(key), popped]));
        }
    }
    Ok(Reply::NullArray)
}

pub(super) fn move_between(
    db: &mut Writer<'_>,
    args: &Args,
    sides: (Side, Side),
) -> Result<Reply, Reply> {
    let (from, to) = (args.get(1), args.get(2));
    if db.collection::<List>(from)?.is_none() {
        return Ok(Reply::Null);
    }
    db.collection::<List>(to)?;
    if from == to {
        // In one step, so that a list of one element is not gone in between.
        return db.edit(from, |list| {
            let element = sides.0.pop(list);
            let Reply::Bulk(bytes) = &element else { unreachable!("an element is a string") };
            sides.1.push(list, bytes);
            Ok((element, true))
        });
    }
    let element = db.edit(from, |list| Ok((sides.0.pop(list), true)))?;
    let Reply::Bulk(bytes) = &element else { unreachable!("an element is a string") };
    db.edit(to, |list| {
        sides.1.push(list, bytes);
        Ok(((), true))
    })?;
    Ok(element)
}

/// From which end of the one list to which of the other.
pub(super) fn sides(args: &Args) -> Result<(Side, Side), Reply> {
    Ok((Side::parse(args, 3)?, Side::parse(args, 4)?))
}

fn lmove(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    move_between(db, args, sides(args)?)
}

pub(super) fn rpoplpush(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    move_between(db, args, (Side::Right, Side::Left))
}

fn llen(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::int(db.collection(args.get(1))?.map_or(0, List::len)))
}

/// An index, which from the end on is negative. `None` if there is no such element.
fn place(index: i64, len: usize) -> Option<usize> {
    let from_end = usize::try_from(index.unsigned_abs()).ok()?;
    if index < 0 { len.checked_sub(from_end) } else { (from_end < len).then_some(from_end) }
}

/// The indexes from one to another, both included, of `len` elements.
pub(super) fn range(from: i64, to: i64, len: usize) -> Range<usize> {
    let len = i64::try_from(len).unwrap_or(i64::MAX);
    let place = |i: i64| if i < 0 { (i + len).max(0) } else { i.min(len) };
    let (from, to) =
        (place(from), if to < -len { 0 } else { place(to).saturating_add(1).min(len) });
    let index = |i: i64| usize::try_from(i).expect("between 0 and the length");
    index(from)..index(to.max(from))
}

fn lrange(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let (from, to) = (integer(args, 2)?, integer(args, 3)?);
    let Some(list) = db.collection::<List>(args.get(1))? else { return Ok(Reply::Array(vec![])) };
    let range = range(from, to, list.len());
    listed(db, list.iter(range.start).take(range.len()).map(Reply::bulk)).map(Reply::Array)
}

fn lindex(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let Some(list) = db.collection::<List>(args.get(1))? else { return Ok(Reply::Null) };
    let element = place(integer(args, 2)?, list.len()).and_then(|at| list.get(at));
    Ok(element.map_or(Reply::Null, Reply::bulk))
}

fn lset(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let Some(list) = db.collection::<List>(args.get(1))? else {
        return Err(Reply::err("ERR no such key"));
    };
    let at = place(integer(args, 2)?, list.len());
    let at = at.ok_or_else(|| Reply::err("ERR index out of range"))?;
    db.edit(args.get(1), |list: &mut List| {
        list.replace(at, args.get(3));
        Ok((Reply::ok(), true))
    })
}

fn lrem(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (count, planted) = (integer(args, 2)?, db.planted());
    let mut passed = 0;
    let reply = db.edit(args.get(1), |list: &mut List| {
        let most = if planted.is(Mutant::RemoveFirstMatchOnly) {
            1
        } else if count == 0 {
            usize::MAX
        } else {
            count.unsigned_abs() as usize
        };
        let mut is = |element: &[u8]| {
            passed += 1;
            element == args.get(3)
        };
        let mut found: Vec<usize> = if count < 0 {
            let last = list.len() - usize::from(!list.is_empty());
            let all = list.iter_back(list.len()).enumerate();
            all.filter(|(_, one)| is(one)).take(most).map(|(i, _)| last - i).collect()
        } else {
            let all = list.iter(0).enumerate();
            all.filter(|(_, one)| is(one)).take(most).map(|(i, _)| i).collect()
        };
        found.sort_unstable();
        list.remove_all(&found);
        Ok((Reply::int(found.len()), !found.is_empty()))
    });
    db.work().passed(passed, args.get(3));
    reply
}

fn ltrim(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (from, to) = (integer(args, 2)?, integer(args, 3)?);
    let more = usize::from(db.planted().is(Mutant::TrimKeepsOneMore));
    db.edit(args.get(1), |list: &mut List| {
        let kept = range(from, to, list.len());
        list.remove((kept.end + more).min(list.len()), list.len(), |_| ());
        list.remove(0, kept.start, |_| ());
        Ok((Reply::ok(), true))
    })
}

fn linsert(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let after = match () {
        () if args.is(2, "before") => 0,
        () if args.is(2, "after") => 1,
        () => return Err(syntax()),
    };
    let Some(list) = db.collection::<List>(args.get(1))? else { return Ok(Reply::int(0)) };
    let found = list.iter(0).position(|element| element == args.get(3));
    db.work().passed(found.unwrap_or(list.len()), args.get(3));
    let Some(at) = found else { return Ok(Reply::int(-1)) };
    db.edit(args.get(1), |list: &mut List| {
        list.insert(at + after, args.get(4));
        Ok((Reply::int(list.len()), true))
    })
}

/// What follows the element of LPOS.
struct Search {
    /// Which match is the first that counts; negative: from the end.
    rank: i64,
    /// How many are wanted, 0 for all; `None`: one, not in an array.
    count: Option<usize>,
    /// How many elements are compared, 0 for all.
    most: usize,
}

impl Search {
    fn parse(args: &Args) -> Result<Search, Reply> {
        let mut search = Search { rank: 1, count: None, most: 0 };
        for i in (3..args.len()).step_by(2) {
            match () {
                () if i + 1 >= args.len() => return Err(syntax()),
                () if args.is(i, "rank") => {
                    search.rank = integer(args, i + 1)?;
                    if search.rank == i64::MIN {
                        let text = "ERR value is out of range, value must between \
                            -9223372036854775807 and 9223372036854775807";
                        return Err(Reply::err(text));
                    }
                    if search.rank == 0 {
                        return Err(Reply::err(
                            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second \
                             ... or use negative to start from the end of the list",
                        ));
                    }
                }
                () if args.is(i, "count") => {
                    search.count = Some(at_least(args, i + 1, 0, "COUNT can't be negative")?);
                }
                () if args.is(i, "maxlen") => {
                    search.most = at_least(args, i + 1, 0, "MAXLEN can't be negative")?;
                }
                () => return Err(syntax()),
            }
        }
        Ok(search)
    }
}

fn lpos(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let search = Search::parse(args)?;
    let list: Option<&List> = db.collection(args.get(1))?;
    let all = |count: usize| if count == 0 { usize::MAX } else { count };
    let skipped = usize::try_from(search.rank.unsigned_abs() - 1).unwrap_or(usize::MAX);
    let most = (all(search.most), all(search.count.unwrap_or(1)));
    let pick = |(i, element): (usize, &[u8])| {
        db.work().passed(1, args.get(2));
        (element == args.get(2)).then_some(i)
    };
    let found: Vec<Reply> = match list {
        None => Vec::new(),
        Some(list) if search.rank > 0 => {
            let found = list.iter(0).enumerate().take(most.0).filter_map(pick);
            listed(db, found.skip(skipped).take(most.1).map(Reply::int))?
        }
        Some(list) => {
            let found = list.iter_back(list.len()).enumerate().take(most.0).filter_map(pick);
            let last = list.len() - 1;
            listed(db, found.skip(skipped).take(most.1).map(|i| Reply::int(last - i)))?
        }
    };
    Ok(match search.count {
        Some(_) => Reply::Array(found),
        None => found.into_iter().next().unwrap_or(Reply::Null),
    })
}
