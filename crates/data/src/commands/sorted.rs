//! Sorted sets: members by score.

mod range;
mod together;

use super::answer::{Answer, Element, listed};
use super::choose::Choice;
use super::{at_least, counted, key, keys_behind, not_a_float, rows, scan, syntax};
use crate::number;
use crate::spec::{Group, Run, arity_ok_in, lookup, wrong_arity};
use crate::value::{Kind, SortedSet};
use crate::view::{View, Writer};
use range::{
    zcount, zlexcount, zrange, zrangebylex, zrangebyscore, zrangestore, zremrangebylex,
    zremrangebyrank, zremrangebyscore, zrevrange, zrevrangebylex, zrevrangebyscore,
};
use stdx::Mutant;
use together::{zdiff, zdiffstore, zinter, zintercard, zinterstore, zunion, zunionstore};
use wire::resp::{Args, Reply};

rows! { Group::SortedSet, level 1;
    "zadd", -4, "write denyoom fast", &[key("RW update", 1, 0, 1)], "1.2.0",
        "O(log(N)) for each item added, where N is the number of elements in the sorted set",
        "Add one or more members to a sorted set, or update its score if it already exists.",
        Run::Write(zadd);
    "zincrby", 4, "write denyoom fast", &[key("RW access update", 1, 0, 1)], "1.2.0",
        "O(log(N)) where N is the number of elements in the sorted set",
        "Increment the score of a member in a sorted set.", Run::Write(zincrby);
    "zscore", 3, "readonly fast", &[key("RO access", 1, 0, 1)], "1.2.0",
        "O(1)",
        "Get the score associated with the given member in a sorted set.", Run::Read(zscore);
    "zmscore", -3, "readonly fast", &[key("RO access", 1, 0, 1)], "6.2.0",
        "O(N) where N is the number of members being requested",
        "Get the score associated with the given members in a sorted set.", Run::Read(zmscore);
    "zrank", -3, "readonly fast", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(log(N))", "Determine the index of a member in a sorted set.", Run::Read(zrank);
    "zrevrank", -3, "readonly fast", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(log(N))",
        "Determine the index of a member in a sorted set, with scores ordered from high to low.",
        Run::Read(zrevrank);
    "zcard", 2, "readonly fast", &[key("RO", 1, 0, 1)], "1.2.0",
        "O(1)", "Get the number of members in a sorted set.", Run::Read(zcard);
    "zcount", 4, "readonly fast", &[key("RO access", 1, 0, 1)], "2.0.0",
        "O(log(N)) with N being the number of elements in the sorted set",
        "Count the members in a sorted set with scores within the given values.", Run::Read(zcount);
    "zlexcount", 4, "readonly fast", &[key("RO access", 1, 0, 1)], "2.8.9",
        "O(log(N)) with N being the number of elements in the sorted set",
        "Count the number of members in a sorted set between a given lexicographical range.",
        Run::Read(zlexcount);
    "zrange", -4, "readonly", &[key("RO access", 1, 0, 1)], "1.2.0",
        "O(log(N)+M)", "Return a range of members in a sorted set.", Run::Read(zrange);
    "zrangestore", -5, "write denyoom",
        &[key("OW update", 1, 0, 1), key("RO access", 2, 0, 1)], "6.2.0",
        "O(log(N)+M)",
        "Store a range of members from sorted set into another key.", Run::Write(zrangestore);
    "zrangebyscore", -4, "readonly", &[key("RO access", 1, 0, 1)], "1.0.5",
        "O(log(N)+M)",
        "Return a range of members in a sorted set, by score.", Run::Read(zrangebyscore);
    "zrevrange", -4, "readonly", &[key("RO access", 1, 0, 1)], "1.2.0",
        "O(log(N)+M)",
        "Return a range of members in a sorted set, by index, with scores ordered from high to low.",
        Run::Read(zrevrange);
    "zrevrangebyscore", -4, "readonly", &[key("RO access", 1, 0, 1)], "2.2.0",
        "O(log(N)+M)",
        "Return a range of members in a sorted set, by score, with scores ordered from high to low.",
        Run::Read(zrevrangebyscore);
    "zrangebylex", -4, "readonly", &[key("RO access", 1, 0, 1)], "2.8.9",
        "O(log(N)+M)",
        "Return a range of members in a sorted set, by lexicographical range.",
        Run::Read(zrangebylex);
    "zrevrangebylex", -4, "readonly", &[key("RO access", 1, 0, 1)], "2.8.9",
        "O(log(N)+M)",
        "Return a range of members in a sorted set, by lexicographical range, ordered from higher to lower strings.",
        Run::Read(zrevrangebylex);
    "zrem", -3, "write fast", &[key("RW delete", 1, 0, 1)], "1.2.0",
        "O(M*log(N))", "Remove one or more members from a sorted set.", Run::Write(zrem);
    "zremrangebyrank", 4, "write", &[key("RW delete", 1, 0, 1)], "2.0.0",
        "O(log(N)+M)",
        "Remove all members in a sorted set within the given indexes.", Run::Write(zremrangebyrank);
    "zremrangebyscore", 4, "write", &[key("RW delete", 1, 0, 1)], "1.2.0",
        "O(log(N)+M)",
        "Remove all members in a sorted set within the given scores.", Run::Write(zremrangebyscore);
    "zremrangebylex", 4, "write", &[key("RW delete", 1, 0, 1)], "2.8.9",
        "O(log(N)+M)",
        "Remove all members in a sorted set between the given lexicographical range.",
        Run::Write(zremrangebylex);
    "zpopmin", -2, "write fast", &[key("RW access delete", 1, 0, 1)], "5.0.0",
        "O(log(N)*M)",
        "Remove and return members with the lowest scores in a sorted set.", Run::Write(zpopmin);
    "zpopmax", -2, "write fast", &[key("RW access delete", 1, 0, 1)], "5.0.0",
        "O(log(N)*M)",
        "Remove and return members with the highest scores in a sorted set.", Run::Write(zpopmax);
    "zmpop", -4, "write", &[counted("RW access delete", 1)], "7.0.0",
        "O(K) + O(M*log(N))",
        "Remove and return members with scores in a sorted set.", Run::Write(zmpop);
    "zrandmember", -2, "readonly", &[key("RO access", 1, 0, 1)], "6.2.0",
        "O(N) where N is the number of elements returned",
        "Get one or multiple random elements from a sorted set.", Run::Read(zrandmember);
    "zscan", -3, "readonly", &[key("RO access", 1, 0, 1)], "2.8.0",
        "O(1) for every call",
        "Incrementally iterate sorted sets elements and associated scores.", Run::Read(zscan);
    "zunion", -3, "readonly", &[counted("RO access", 1)], "6.2.0",
        "O(N)+O(M*log(M))", "Add multiple sorted sets.", Run::Read(zunion);
    "zinter", -3, "readonly", &[counted("RO access", 1)], "6.2.0",
        "O(N*K)+O(M*log(M))", "Intersect multiple sorted sets.", Run::Read(zinter);
    "zdiff", -3, "readonly", &[counted("RO access", 1)], "6.2.0",
        "O(L + (N-K)log(N))", "Subtract multiple sorted sets.", Run::Read(zdiff);
    "zintercard", -3, "readonly", &[counted("RO access", 1)], "7.0.0",
        "O(N*K)",
        "Intersect multiple sorted sets and return the cardinality of the result.",
        Run::Read(zintercard);
    "zunionstore", -4, "write denyoom",
        &[key("OW update", 1, 0, 1), counted("RO access", 2)], "2.0.0",
        "O(N)+O(M log(M))",
        "Add multiple sorted sets and store the resulting sorted set in a new key.",
        Run::Write(zunionstore);
    "zinterstore", -4, "write denyoom",
        &[key("OW update", 1, 0, 1), counted("RO access", 2)], "2.0.0",
        "O(N*K)+O(M*log(M))",
        "Intersect multiple sorted sets and store the resulting sorted set in a new key.",
        Run::Write(zinterstore);
    "zdiffstore", -4, "write denyoom",
        &[key("OW update", 1, 0, 1), counted("RO access", 2)], "6.2.0",
        "O(L + (N-K)log(N))",
        "Subtract multiple sorted sets and store the resulting sorted set in a new key.",
        Run::Write(zdiffstore);
}

/// Puts a result under a key, whatever was there; nothing is kept of an empty one.
pub(super) fn store(db: &mut Writer<'_>, key: &[u8], result: SortedSet) -> Reply {
    let len = result.len();
    db.remove(key);
    if len > 0 {
        db.store(key, result.into_value(), None);
    }
    Reply::int(len)
}

fn double(score: f64) -> Reply {
    Reply::Double(number::show_float(score))
}

fn pair((member, score): (&[u8], f64)) -> (Reply, Reply) {
    (Reply::bulk(member), double(score))
}

/// When ZADD adds, when it changes a score, and what it answers.
#[derive(Debug, Default)]
struct Options {
    nx: bool,
    xx: bool,
    gt: bool,
    lt: bool,
    /// The answer counts changed members as well.
    ch: bool,
    incr: bool,
}

/// What became of a member.
enum Done {
    Nothing,
    Added(f64),
    Changed(f64),
    Same(f64),
}

impl Options {
    /// From argument 2 on; answers where scores begin.
    fn parse(args: &Args) -> Result<(Options, usize), Reply> {
        let mut options = Options::default();
        let mut i = 2;
        loop {
            match () {
                () if args.is(i, "nx") => options.nx = true,
                () if args.is(i, "xx") => options.xx = true,
                () if args.is(i, "gt") => options.gt = true,
                () if args.is(i, "lt") => options.lt = true,
                () if args.is(i, "ch") => options.ch = true,
                () if args.is(i, "incr") => options.incr = true,
                () => break,
            }
            i += 1;
        }
        let left = args.len() - i;
        match () {
            () if left == 0 || !left.is_multiple_of(2) => Err(syntax()),
            () if options.nx && options.xx => {
                Err(Reply::err("ERR XX and NX options at the same time are not compatible"))
            }
            () if (options.gt && options.lt) || (options.nx && (options.gt || options.lt)) => {
                let text = "ERR GT, LT, and/or NX options at the same time are not compatible";
                Err(Reply::err(text))
            }
            () if options.incr && left > 2 => {
                Err(Reply::err("ERR INCR option supports a single increment-element pair"))
            }
            () => Ok((options, i)),
        }
    }

    fn put(&self, set: &mut SortedSet, member: &[u8], score: f64) -> Result<Done, Reply> {
        let Some(was) = set.score(member) else {
            if self.xx {
                return Ok(Done::Nothing);
            }
            set.set(member, score);
            return Ok(Done::Added(score));
        };
        let score = if self.incr { was + score } else { score };
        match () {
            () if self.nx => Ok(Done::Nothing),
            () if score.is_nan() => Err(Reply::err("ERR resulting score is not a number (NaN)")),
            () if (self.lt && score >= was) || (self.gt && score <= was) => Ok(Done::Nothing),
            () if score == was => Ok(Done::Same(score)),
            () => {
                set.set(member, score);
                Ok(Done::Changed(score))
            }
        }
    }
}

fn score(args: &Args, i: usize) -> Result<f64, Reply> {
    number::float(args.get(i)).ok_or_else(not_a_float)
}

pub(super) fn zadd(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (options, from) = Options::parse(args)?;
    add(db, args, &options, from)
}

fn zincrby(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    add(db, args, &Options { incr: true, ..Options::default() }, 2)
}

/// Puts the scores and members from argument `from` on.
fn add(db: &mut Writer<'_>, args: &Args, options: &Options, from: usize) -> Result<Reply, Reply> {
    let pairs = (from..args.len()).step_by(2).map(|i| Ok((score(args, i)?, args.get(i + 1))));
    let pairs = pairs.collect::<Result<Vec<_>, Reply>>()?;
    db.edit(args.get(1), |set: &mut SortedSet| {
        let (mut added, mut changed, mut now) = (0, 0, None);
        for (score, member) in pairs {
            now = match options.put(set, member, score)? {
                Done::Nothing => None,
                Done::Same(score) => Some(score),
                Done::Added(score) => {
                    added += 1;
                    Some(score)
                }
                Done::Changed(score) => {
                    changed += 1;
                    Some(score)
                }
            };
        }
        let reply = match () {
            () if options.incr => now.map_or(Reply::Null, double),
            () if options.ch => Reply::int(added + changed),
            () => Reply::int(added),
        };
        Ok((reply, added + changed > 0))
    })
}

fn zrem(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    db.edit(args.get(1), |set: &mut SortedSet| {
        let gone = args.iter().skip(2).filter(|member| set.remove(member).is_some()).count();
        Ok((Reply::int(gone), gone > 0))
    })
}

fn zcard(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::int(db.collection(args.get(1))?.map_or(0, SortedSet::len)))
}

fn score_of(set: Option<&SortedSet>, member: &[u8]) -> Reply {
    set.and_then(|set| set.score(member)).map_or(Reply::Null, double)
}

fn zscore(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(score_of(db.collection(args.get(1))?, args.get(2)))
}

fn zmscore(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let set = db.collection(args.get(1))?;
    Ok(Reply::Array(args.iter().skip(2).map(|member| score_of(set, member)).collect()))
}

fn rank(db: &View<'_>, args: &Args, show: fn(usize, usize) -> usize) -> Result<Reply, Reply> {
    let spec = lookup(args.name()).expect("it is run");
    if args.len() > 4 || !arity_ok_in(spec, args, db.edition()) {
        return Err(wrong_arity(spec));
    }
    let with_score = args.len() == 4;
    if with_score && !args.is(3, "withscore") {
        return Err(syntax());
    }
    let set = db.collection::<SortedSet>(args.get(1))?;
    let Some((set, score)) = set.and_then(|set| Some((set, set.score(args.get(2))?))) else {
        return Ok(if with_score { Reply::NullArray } else { Reply::Null });
    };
    let rank = match db.planted() {
        planted if planted.is(Mutant::RankIgnoresTies) => set.bound(score, false),
        _ => set.rank(score, args.get(2)),
    };
    let rank = Reply::int(show(rank, set.len()));
    Ok(if with_score { Reply::Array(vec![rank, double(score)]) } else { rank })
}

fn zrank(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    rank(db, args, |rank, _| rank)
}

fn zrevrank(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    rank(db, args, |rank, len| len - 1 - rank)
}

/// Which end members are popped from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Min,
    Max,
}

impl End {
    /// Takes up to `count` members, the outermost first. `show` gets each with its score.
    pub(super) fn pop<T: Element>(
        self,
        db: &mut Writer<'_>,
        (key, count): (&[u8], usize),
        show: impl Fn((Reply, Reply)) -> T,
    ) -> Result<Vec<T>, Reply> {
        let Some(set) = db.collection::<SortedSet>(key)? else { return Ok(Vec::new()) };
        let (len, count) = (set.len(), count.min(set.len()));
        let (view, mut answer) = (db.view(), Answer::new(&db.view()));
        answer.name(key);
        let popped = match self {
            End::Min => answer.all(&view, set.iter(0).take(count).map(pair).map(show))?,
            End::Max => answer.all(&view, set.iter_back(len).take(count).map(pair).map(show))?,
        };
        let from = if self == End::Min { 0 } else { len - count };
        db.edit(key, |set: &mut SortedSet| {
            set.remove_range(from, from + count);
            Ok((popped, count > 0))
        })
    }
}

fn pop(db: &mut Writer<'_>, args: &Args, end: End) -> Result<Reply, Reply> {
    if args.len() > 3 {
        return Err(syntax());
    }
    let counts = args.len() == 3;
    let positive = "value is out of range, must be positive";
    let count = if counts { at_least(args, 2, 0, positive)? } else { 1 };
    let popped = end.pop(db, (args.get(1), count), |pair| pair)?;
    Ok(if counts {
        Reply::Pairs(popped)
    } else {
        Reply::Array(popped.into_iter().flat_map(<[Reply; 2]>::from).collect())
    })
}

fn zpopmin(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop(db, args, End::Min)
}

fn zpopmax(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    pop(db, args, End::Max)
}

pub(super) fn zmpop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (keys, at) = keys_behind(args, 1, "syntax error")?;
    let end = match () {
        () if args.is(at, "min") => End::Min,
        () if args.is(at, "max") => End::Max,
        () => return Err(syntax()),
    };
    let count = super::count_behind(args, at + 1)?;
    for key in keys.map(|i| args.get(i)) {
        if db.collection::<SortedSet>(key)?.is_some() {
            let popped =
                end.pop(db, (key, count), |(member, score)| Reply::Array(vec![member, score]))?;
            return Ok(Reply::Array(vec![Reply::bulk(key), Reply::Array(popped)]));
        }
    }
    Ok(Reply::NullArray)
}

fn zrandmember(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let choice = Choice::parse(args, Some("withscores"))?;
    let Some(set) = db.collection::<SortedSet>(args.get(1))? else {
        return Ok(choice.count.map_or(Reply::Null, |_| Reply::Array(Vec::new())));
    };
    let chosen = choice.of(db, set.len(), |rank| set.get(rank).0.len())?;
    let mut chosen = chosen.into_iter().map(|rank| pair(set.get(rank)));
    Ok(match choice.count {
        None => chosen.next().map_or(Reply::Null, |(member, _)| member),
        Some(_) if choice.with => Reply::Pairs(listed(db, chosen)?),
        Some(_) => Reply::Array(listed(db, chosen.map(|(member, _)| member))?),
    })
}

fn zscan(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    scan::cursor(args, 2)?;
    let Some(set) = db.collection::<SortedSet>(args.get(1))? else { return Ok(scan::nothing()) };
    let go = |from, count, each: &mut dyn FnMut([&[u8]; 2])| set.scan(from, count, each);
    scan::elements(db.work(), args, go, |[member, score]| {
        [Reply::bulk(member), Reply::bulk(number::show_float(SortedSet::number(score)))]
    })
}
