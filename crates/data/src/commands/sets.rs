//! Sets: members under one key.

use super::answer::{Answer, listed};
use super::choose::{Choice, distinct};
use super::{at_least, counted, key, keys_behind, rows, scan, syntax};
use crate::spec::{Group, Run};
use crate::value::{Kind, Set};
use crate::view::{View, Writer};
use crate::work::Work;
use stdx::Mutant;
use wire::resp::{Args, Reply};

rows! { Group::Set, level 1;
    "sadd", -3, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "1.0.0",
        "O(1)", "Add one or more members to a set.", Run::Write(sadd);
    "srem", -3, "write fast", &[key("RW delete", 1, 0, 1)], "1.0.0",
        "O(N) where N is the number of members to be removed",
        "Remove one or more members from a set.", Run::Write(srem);
    "sismember", 3, "readonly fast", &[key("RO", 1, 0, 1)], "1.0.0",
        "O(1)", "Determine if a given value is a member of a set.", Run::Read(sismember);
    "smismember", -3, "readonly fast", &[key("RO access", 1, 0, 1)], "6.2.0",
        "O(N) where N is the number of elements being checked for membership",
        "Returns the membership associated with the given elements for a set.",
        Run::Read(smismember);
    "smembers", 2, "readonly", &[key("RO access", 1, 0, 1)], "1.0.0",
        "O(N) where N is the set cardinality", "Get all the members in a set.", Run::Read(smembers);
    "scard", 2, "readonly fast", &[key("RO", 1, 0, 1)], "1.0.0",
        "O(1)", "Get the number of members in a set.", Run::Read(scard);
    "spop", -2, "write fast", &[key("RW access delete", 1, 0, 1)], "1.0.0",
        "Without the count argument O(1), otherwise O(N)",
        "Remove and return one or multiple random members from a set.", Run::Write(spop);
    "srandmember", -2, "readonly", &[key("RO access", 1, 0, 1)], "1.0.0",
        "Without the count argument O(1), otherwise O(N)",
        "Get one or multiple random members from a set.", Run::Read(srandmember);
    "smove", 4, "write fast",
        &[key("RW access delete", 1, 0, 1), key("RW insert", 2, 0, 1)], "1.0.0",
        "O(1)", "Move a member from one set to another.", Run::Write(smove);
    "sscan", -3, "readonly", &[key("RO access", 1, 0, 1)], "2.8.0",
        "O(1) for every call", "Incrementally iterate Set elements.", Run::Read(sscan);
    "sinter", -2, "readonly", &[key("RO access", 1, -1, 1)], "1.0.0",
        "O(N*M)", "Intersect multiple sets.", Run::Read(sinter);
    "sintercard", -3, "readonly", &[counted("RO access", 1)], "7.0.0",
        "O(N*M)",
        "Intersect multiple sets and return the cardinality of the result.", Run::Read(sintercard);
    "sunion", -2, "readonly", &[key("RO access", 1, -1, 1)], "1.0.0",
        "O(N) where N is the total number of elements in all given sets",
        "Add multiple sets.", Run::Read(sunion);
    "sdiff", -2, "readonly", &[key("RO access", 1, -1, 1)], "1.0.0",
        "O(N) where N is the total number of elements in all given sets",
        "Subtract multiple sets.", Run::Read(sdiff);
    "sinterstore", -3, "write denyoom",
        &[key("RW update", 1, 0, 1), key("RO access", 2, -1, 1)], "1.0.0",
        "O(N*M)",
        "Intersect multiple sets and store the resulting set in a key.", Run::Write(sinterstore);
    "sunionstore", -3, "write denyoom",
        &[key("OW update", 1, 0, 1), key("RO access", 2, -1, 1)], "1.0.0",
        "O(N) where N is the total number of elements in all given sets",
        "Add multiple sets and store the resulting set in a key.", Run::Write(sunionstore);
    "sdiffstore", -3, "write denyoom",
        &[key("OW update", 1, 0, 1), key("RO access", 2, -1, 1)], "1.0.0",
        "O(N) where N is the total number of elements in all given sets",
        "Subtract multiple sets and store the resulting set in a key.", Run::Write(sdiffstore);
}

fn sadd(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    db.edit(args.get(1), |set: &mut Set| {
        let new = args.iter().skip(2).filter(|member| set.insert(member)).count();
        Ok((Reply::int(new), new > 0))
    })
}

fn srem(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    db.edit(args.get(1), |set: &mut Set| {
        let gone = args.iter().skip(2).filter(|member| set.remove(member)).count();
        Ok((Reply::int(gone), gone > 0))
    })
}

fn is_member(set: Option<&Set>, member: &[u8]) -> Reply {
    Reply::int(i64::from(set.is_some_and(|set| set.contains(member))))
}

fn sismember(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(is_member(db.collection(args.get(1))?, args.get(2)))
}

fn smismember(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let set = db.collection(args.get(1))?;
    Ok(Reply::Array(args.iter().skip(2).map(|member| is_member(set, member)).collect()))
}

fn scard(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Ok(Reply::int(db.collection(args.get(1))?.map_or(0, Set::len)))
}

fn smembers(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let set: Option<&Set> = db.collection(args.get(1))?;
    listed(db, set.into_iter().flat_map(Set::iter).map(Reply::bulk)).map(Reply::Set)
}

fn smove(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let (from, to, member) = (args.get(1), args.get(2), args.get(3));
    let Some(set) = db.collection::<Set>(from)? else { return Ok(Reply::int(0)) };
    let is_member = set.contains(member);
    db.collection::<Set>(to)?;
    if is_member && from != to {
        db.edit(from, |set: &mut Set| Ok(((), set.remove(member))))?;
        db.edit(to, |set: &mut Set| Ok(((), set.insert(member))))?;
    }
    Ok(Reply::int(i64::from(is_member)))
}

fn spop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    if args.len() > 3 {
        return Err(syntax());
    }
    let wanted = if args.len() == 3 {
        Some(at_least(args, 2, 0, "value is out of range, must be positive")?)
    } else {
        None
    };
    let set = db.collection::<Set>(args.get(1))?;
    let count = wanted.unwrap_or(1).min(set.map_or(0, Set::len));
    Answer::new(&db.view()).admit(&db.view(), count)?;
    let chosen = set.into_iter().flat_map(|set| {
        let places = distinct(set.len(), wanted.unwrap_or(1), db.cx().seed);
        places.into_iter().map(|at| Reply::bulk(set.members.get(at)[0]))
    });
    let members = listed(&db.view(), chosen)?;
    let popped = db.edit(args.get(1), |set: &mut Set| {
        if members.len() == set.len() {
            *set = Set::default();
        }
        for member in &members {
            let Reply::Bulk(member) = member else { unreachable!("just made so") };
            set.remove(member);
        }
        let popped = !members.is_empty();
        Ok((members, popped))
    })?;
    Ok(match wanted {
        Some(_) => Reply::Set(popped),
        None => popped.into_iter().next().unwrap_or(Reply::Null),
    })
}

fn srandmember(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let choice = Choice::parse(args, None)?;
    let Some(set) = db.collection::<Set>(args.get(1))? else {
        return Ok(choice.count.map_or(Reply::Null, |_| Reply::Array(Vec::new())));
    };
    let chosen = choice.of(db, set.len(), |at| set.members.get(at)[0].len())?;
    let mut chosen = chosen.into_iter().map(|at| Reply::bulk(set.members.get(at)[0]));
    Ok(match choice.count {
        None => chosen.next().unwrap_or(Reply::Null),
        Some(_) => Reply::Array(listed(db, chosen)?),
    })
}

fn sscan(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    scan::cursor(args, 2)?;
    let Some(set) = db.collection::<Set>(args.get(1))? else { return Ok(scan::nothing()) };
    let go = |from, count, each: &mut dyn FnMut([&[u8]; 1])| set.members.scan(from, count, each);
    scan::elements(db.work(), args, go, |element| element.map(Reply::bulk))
}

/// What two and more sets make together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Together {
    Inter,
    Union,
    Diff,
}

impl Together {
    /// The members, at most `limit` of them, in an order that follows from those of the sets.
    fn members<'a>(
        self,
        sets: &[Option<&'a Set>],
        limit: usize,
        work: &Work,
    ) -> Result<Vec<&'a [u8]>, Reply> {
        let has = |set: &Option<&Set>, member: &[u8]| {
            work.element(member);
            !work.is_spent() && set.is_some_and(|set| set.contains(member))
        };
        let goes_on = |member: &&[u8]| {
            work.element(member);
            !work.is_spent()
        };
        let members = match self {
            Together::Inter => {
                // The smallest, since each of its members is looked for in the others.
                let least =
                    sets.iter().min_by_key(|set| set.map_or(0, Set::len)).copied().flatten();
                let all = least.into_iter().flat_map(Set::iter).take_while(goes_on);
                all.filter(|one| sets.iter().all(|set| has(set, one))).take(limit).collect()
            }
            Together::Diff => {
                let all = sets[0].into_iter().flat_map(Set::iter).take_while(goes_on);
                all.filter(|one| !sets[1..].iter().any(|set| has(set, one))).take(limit).collect()
            }
            Together::Union => {
                let mut seen = Set::default();
                let all = sets.iter().flatten().flat_map(|set| set.iter()).take_while(goes_on);
                all.filter(|one| seen.insert(one)).take(limit).collect()
            }
        };
        work.check().map(|()| members)
    }

    fn answer(self, db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
        let sets = args.iter().skip(1).map(|key| db.collection(key)).collect::<Result<Vec<_>, _>>();
        let members = self.members(&sets?, usize::MAX, db.work())?;
        listed(db, members.into_iter().map(Reply::bulk)).map(Reply::Set)
    }

    /// Puts the members under the first key, whatever was there.
    fn store(self, db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
        let sets = args.iter().skip(2).map(|key| db.collection(key)).collect::<Result<Vec<_>, _>>();
        let mut set = Set::default();
        self.members(&sets?, usize::MAX, db.work())?
            .into_iter()
            .for_each(|member| _ = set.insert(member));
        let len = set.len();
        if !db.planted().is(Mutant::EmptyResultKeepsTarget) {
            db.remove(args.get(1));
        }
        if len > 0 {
            db.store(args.get(1), set.into_value(), None);
        }
        Ok(Reply::int(len))
    }
}

fn sinter(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Together::Inter.answer(db, args)
}

fn sunion(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Together::Union.answer(db, args)
}

fn sdiff(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Together::Diff.answer(db, args)
}

fn sinterstore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    Together::Inter.store(db, args)
}

fn sunionstore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    Together::Union.store(db, args)
}

fn sdiffstore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    Together::Diff.store(db, args)
}

fn sintercard(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let missing = "Number of keys can't be greater than number of args";
    let (keys, rest) = keys_behind(args, 1, missing)?;
    let mut limit = 0;
    for i in (rest..args.len()).step_by(2) {
        if !args.is(i, "limit") || i + 1 >= args.len() {
            return Err(syntax());
        }
        limit = at_least(args, i + 1, 0, "LIMIT can't be negative")?;
    }
    let sets = keys.map(|i| db.collection(args.get(i))).collect::<Result<Vec<_>, _>>()?;
    let limit = if limit == 0 { usize::MAX } else { limit };
    Ok(Reply::int(Together::Inter.members(&sets, limit, db.work())?.len()))
}
