//! What several sorted sets make together. Sets take part as well: each of their members has the score 1.

use super::store;
use super::{at_least, pair, syntax};
use crate::commands::answer::listed;
use crate::commands::integer;
use crate::entry::{Entry, wrong_type};
use crate::value::{Collection, SortedSet, Value};
use crate::view::{View, Writer};
use crate::work::Work;
use std::collections::BTreeMap;
use storage::hash_of;
use wire::resp::{Args, Reply};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Together {
    Inter,
    Union,
    Diff,
}

/// How scores of one member become one.
#[derive(Clone, Copy, Debug)]
enum Aggregate {
    Sum,
    Min,
    Max,
}

impl Aggregate {
    fn of(self, one: f64, other: f64) -> f64 {
        match self {
            // Of opposite infinities, Redis makes 0.
            Aggregate::Sum => number(one + other),
            Aggregate::Min => one.min(other),
            Aggregate::Max => one.max(other),
        }
    }
}

fn number(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}

/// One that takes part.
#[derive(Clone, Copy, Debug)]
struct Input<'a> {
    value: Option<&'a Collection>,
    weight: f64,
}

impl<'a> Input<'a> {
    fn of(entry: Option<&'a Entry>, weight: f64) -> Result<Input<'a>, Reply> {
        let value = match entry.map(|entry| &entry.value) {
            None => None,
            Some(Value::Collection(collection)) => match &**collection {
                Collection::Set(_) | Collection::SortedSet(_) => Some(&**collection),
                Collection::Hash(_) | Collection::List(_) | Collection::Stream(_) => {
                    return Err(wrong_type());
                }
            },
            Some(Value::String(_)) => return Err(wrong_type()),
        };
        Ok(Input { value, weight })
    }

    fn len(self) -> usize {
        match self.value {
            Some(Collection::Set(set)) => set.len(),
            Some(Collection::SortedSet(set)) => set.len(),
            _ => 0,
        }
    }

    fn score(self, member: &[u8]) -> Option<f64> {
        let score = match self.value {
            Some(Collection::Set(set)) => set.contains(member).then_some(1.0),
            Some(Collection::SortedSet(set)) => set.score(member),
            _ => None,
        };
        score.map(|score| number(score * self.weight))
    }

    fn iter(self) -> impl Iterator<Item = (&'a [u8], f64)> {
        let (set, sorted) = match self.value {
            Some(Collection::Set(set)) => (Some(set), None),
            Some(Collection::SortedSet(set)) => (None, Some(set)),
            _ => (None, None),
        };
        let members = set.into_iter().flat_map(|set| set.iter()).map(|member| (member, 1.0));
        let all = members.chain(sorted.into_iter().flat_map(|set| set.iter(0)));
        all.map(move |(member, score)| (member, number(score * self.weight)))
    }
}

/// A command, read whole.
struct Query {
    what: Together,
    /// The indexes of the keys, each with its weight.
    keys: Vec<(usize, f64)>,
    aggregate: Aggregate,
    with_scores: bool,
    /// How many members are counted at most.
    limit: usize,
}

impl Query {
    /// The number of keys is argument `at`. A command that only counts knows other options than one that answers.
    fn parse<'a>(
        args: &Args,
        (what, at, counts): (Together, usize, bool),
        look: impl Fn(&[u8]) -> Option<&'a Entry>,
    ) -> Result<Query, Reply> {
        let number = integer(args, at)?;
        if number < 1 {
            let name = String::from_utf8_lossy(args.name()).to_ascii_lowercase();
            let text = format!("ERR at least 1 input key is needed for '{name}' command");
            return Err(Reply::err(text));
        }
        let end = usize::try_from(number).unwrap_or(usize::MAX).saturating_add(at + 1);
        if end > args.len() {
            return Err(syntax());
        }
        let mut keys: Vec<_> = (at + 1..end).map(|i| (i, 1.0)).collect();
        for (i, weight) in &keys {
            Input::of(look(args.get(*i)), *weight)?; // Before anything behind them is read, as in Redis.
        }
        let (mut aggregate, mut with_scores, mut limit) = (Aggregate::Sum, false, 0);
        let (mut i, scored) = (end, what != Together::Diff && !counts);
        while i < args.len() {
            let left = args.len() - i - 1;
            match () {
                () if scored && args.is(i, "weights") && left >= keys.len() => {
                    for (_, weight) in &mut keys {
                        i += 1;
                        let text = "ERR weight value is not a float";
                        let given = crate::number::float(args.get(i));
                        *weight = given.ok_or_else(|| Reply::err(text))?;
                    }
                }
                () if scored && args.is(i, "aggregate") && left >= 1 => {
                    i += 1;
                    aggregate = match () {
                        () if args.is(i, "sum") => Aggregate::Sum,
                        () if args.is(i, "min") => Aggregate::Min,
                        () if args.is(i, "max") => Aggregate::Max,
                        () => return Err(syntax()),
                    };
                }
                () if args.is(i, "withscores") && at == 1 && !counts => with_scores = true,
                () if args.is(i, "limit") && counts && left >= 1 => {
                    i += 1;
                    limit = at_least(args, i, 0, "LIMIT can't be negative")?;
                }
                () => return Err(syntax()),
            }
            i += 1;
        }
        let limit = if limit == 0 { usize::MAX } else { limit };
        Ok(Query { what, keys, aggregate, with_scores, limit })
    }

    /// Each once, in no order.
    fn members<'a>(
        &self,
        args: &Args,
        look: impl Fn(&[u8]) -> Option<&'a Entry>,
        work: &Work,
    ) -> Result<Vec<(&'a [u8], f64)>, Reply> {
        let inputs = self.keys.iter().map(|(i, weight)| Input::of(look(args.get(*i)), *weight));
        let mut inputs = inputs.collect::<Result<Vec<Input<'_>>, Reply>>()?;
        let goes_on = |(member, _): &(&[u8], f64)| {
            work.element(member);
            work.elements(2);
            !work.is_spent()
        };
        let find = |input: &Input<'_>, member| {
            work.element(member);
            if work.is_spent() { None } else { input.score(member) }
        };
        let members = match self.what {
            Together::Union => {
                let mut all = BTreeMap::new();
                for (member, score) in inputs.iter().flat_map(|it| it.iter()).take_while(goes_on) {
                    let add = |was: &mut f64| *was = self.aggregate.of(*was, score);
                    // By a number first: names would be fetched from all over memory.
                    all.entry((hash_of(member), member)).and_modify(add).or_insert(score);
                }
                all.into_iter().map(|((_, member), score)| (member, score)).collect()
            }
            Together::Inter => {
                inputs.sort_by_key(|input| input.len());
                let in_all = |(member, score)| {
                    let mut others = inputs[1..].iter().map(|input| find(input, member));
                    let add = |was, score: Option<f64>| Some(self.aggregate.of(was, score?));
                    Some((member, others.try_fold(score, add)?))
                };
                inputs[0].iter().take_while(goes_on).filter_map(in_all).take(self.limit).collect()
            }
            Together::Diff => {
                let is_in_none = |(member, _): &(&'a [u8], f64)| {
                    inputs[1..].iter().all(|input| find(input, member).is_none())
                };
                inputs[0].iter().take_while(goes_on).filter(is_in_none).collect()
            }
        };
        work.check().map(|()| members)
    }
}

fn answer(db: &View<'_>, args: &Args, what: Together) -> Result<Reply, Reply> {
    let query = Query::parse(args, (what, 1, false), |key| db.get(key))?;
    let result = SortedSet::of_distinct(query.members(args, |key| db.get(key), db.work())?);
    Ok(if query.with_scores {
        Reply::Pairs(listed(db, result.iter(0).map(pair))?)
    } else {
        Reply::Array(listed(db, result.iter(0).map(|(member, _)| Reply::bulk(member)))?)
    })
}

fn keep(db: &mut Writer<'_>, args: &Args, what: Together) -> Result<Reply, Reply> {
    let query = Query::parse(args, (what, 2, false), |key| db.get(key))?;
    let result = SortedSet::of_distinct(query.members(args, |key| db.get(key), db.work())?);
    Ok(store(db, args.get(1), result))
}

pub(super) fn zunion(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    answer(db, args, Together::Union)
}

pub(super) fn zinter(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    answer(db, args, Together::Inter)
}

pub(super) fn zdiff(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    answer(db, args, Together::Diff)
}

pub(super) fn zintercard(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let query = Query::parse(args, (Together::Inter, 1, true), |key| db.get(key))?;
    Ok(Reply::int(query.members(args, |key| db.get(key), db.work())?.len()))
}

pub(super) fn zunionstore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    keep(db, args, Together::Union)
}

pub(super) fn zinterstore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    keep(db, args, Together::Inter)
}

pub(super) fn zdiffstore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    keep(db, args, Together::Diff)
}
