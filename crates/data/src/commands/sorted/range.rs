//! Members between two bounds: ranks, scores, or members of one score in the order of their bytes.

use super::{pair, store, syntax};
use crate::commands::answer::listed;
use crate::commands::{integer, lists};
use crate::value::SortedSet;
use crate::view::{View, Writer};
use core::ops::Range;
use stdx::Edition;
use wire::resp::{Args, Reply};

/// What a range is given by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Lex,
}

/// A range, read from two arguments.
enum Bounds<'a> {
    Rank(i64, i64),
    /// The score, and whether it is left out.
    Score((f64, bool), (f64, bool)),
    Lex(Edge<'a>, Edge<'a>),
}

/// Where a range of members ends.
enum Edge<'a> {
    Lowest,
    Highest,
    /// The member, and whether it is left out.
    At(&'a [u8], bool),
}

impl<'a> Edge<'a> {
    fn parse(text: &'a [u8]) -> Result<Edge<'a>, Reply> {
        match text {
            b"-" => Ok(Edge::Lowest),
            b"+" => Ok(Edge::Highest),
            [b'[', member @ ..] => Ok(Edge::At(member, false)),
            [b'(', member @ ..] => Ok(Edge::At(member, true)),
            _ => Err(Reply::err("ERR min or max not valid string range item")),
        }
    }

    /// How many members stand before this edge; `upper` if it ends a range. They have one score, or their scores have
    /// the order of the members: else Redis does not say either what comes out.
    fn rank(&self, set: &SortedSet, upper: bool) -> usize {
        let (edge, out) = match self {
            Edge::Lowest => return 0,
            Edge::Highest => return set.len(),
            Edge::At(member, out) => (*member, *out),
        };
        let (mut low, mut high) = (0, set.len());
        while low < high {
            let middle = usize::midpoint(low, high);
            let member = set.get(middle).0;
            if member < edge || (member == edge && out != upper) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }
}

/// A score, and whether it is left out.
fn bound(text: &[u8]) -> Result<(f64, bool), Reply> {
    let (text, out) = text.strip_prefix(b"(").map_or((text, false), |rest| (rest, true));
    let number = crate::number::lenient(text).map(|number| (number, out));
    number.ok_or_else(|| Reply::err("ERR min or max is not a float"))
}

impl<'a> Bounds<'a> {
    fn parse(args: &'a Args, by: By, min: usize, max: usize) -> Result<Bounds<'a>, Reply> {
        Ok(match by {
            By::Rank => Bounds::Rank(integer(args, min)?, integer(args, max)?),
            By::Score => Bounds::Score(bound(args.get(min))?, bound(args.get(max))?),
            By::Lex => Bounds::Lex(Edge::parse(args.get(min))?, Edge::parse(args.get(max))?),
        })
    }

    /// The ranks between them.
    fn ranks(&self, set: &SortedSet) -> Range<usize> {
        let (from, to) = match self {
            Bounds::Rank(from, to) => return lists::range(*from, *to, set.len()),
            Bounds::Score((min, min_out), (max, max_out)) => {
                (set.bound(*min, *min_out), set.bound(*max, !max_out))
            }
            Bounds::Lex(min, max) => (min.rank(set, false), max.rank(set, true)),
        };
        from..to.max(from)
    }
}

/// A request for members in a range, whichever command says it.
struct Query<'a> {
    bounds: Bounds<'a>,
    reverse: bool,
    with_scores: bool,
    /// How many to skip, and how many to answer; negative: none, and all.
    limit: Option<(i64, i64)>,
}

impl Query<'_> {
    /// The range begins at argument `from`; a command that says in its name by what, says so here.
    fn parse(
        edition: Edition,
        args: &Args,
        from: usize,
        said: Option<(By, bool)>,
    ) -> Result<Query<'_>, Reply> {
        let (mut by, mut reverse) = said.unwrap_or((By::Rank, false));
        let (mut with_scores, mut limit, mut i) = (false, None, from + 2);
        let stores = from > 2;
        while i < args.len() {
            let may = |is_new: bool| said.is_none() && (is_new || edition < Edition::Twelfth);
            match () {
                () if args.is(i, "withscores") && !stores => with_scores = true,
                () if args.is(i, "limit") && i + 2 < args.len() => {
                    limit = Some((integer(args, i + 1)?, integer(args, i + 2)?));
                    i += 2;
                }
                () if args.is(i, "rev") && may(!reverse) => reverse = true,
                () if args.is(i, "byscore") && may(by == By::Rank) => by = By::Score,
                () if args.is(i, "bylex") && may(by == By::Rank) => by = By::Lex,
                () => return Err(syntax()),
            }
            i += 1;
        }
        if by == By::Rank && edition >= Edition::Third {
            limit.take_if(|(_, count)| *count == -1); // Redis cannot tell it from none.
        }
        if limit.is_some() && by == By::Rank {
            return Err(Reply::err(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            ));
        }
        if with_scores && by == By::Lex {
            let text = "ERR syntax error, WITHSCORES not supported in combination with BYLEX";
            return Err(Reply::err(text));
        }
        // Backwards, the higher bound is given first.
        let swapped = usize::from(reverse && by != By::Rank);
        let bounds = Bounds::parse(args, by, from + swapped, from + 1 - swapped)?;
        Ok(Query { bounds, reverse, with_scores, limit })
    }

    /// The members asked for, in the order asked for.
    fn members<'a>(&self, set: &'a SortedSet) -> Vec<(&'a [u8], f64)> {
        let mut ranks = self.bounds.ranks(set);
        if let (Bounds::Rank(..), true) = (&self.bounds, self.reverse) {
            ranks = set.len() - ranks.end..set.len() - ranks.start;
        }
        let (skipped, most) = self.limit.unwrap_or((0, -1));
        let most = usize::try_from(most).unwrap_or(usize::MAX).min(ranks.len());
        let skipped = usize::try_from(skipped).unwrap_or(usize::MAX).min(ranks.len());
        let most = most.min(ranks.len() - skipped);
        if self.reverse {
            set.iter_back(ranks.end - skipped).take(most).collect()
        } else {
            set.iter(ranks.start + skipped).take(most).collect()
        }
    }

    fn answer(&self, db: &View<'_>, key: &[u8]) -> Result<Reply, Reply> {
        let set = db.collection(key)?;
        let members = set.map_or(Vec::new(), |set| self.members(set)).into_iter();
        Ok(if self.with_scores {
            Reply::Pairs(listed(db, members.map(pair))?)
        } else {
            Reply::Array(listed(db, members.map(|(member, _)| Reply::bulk(member)))?)
        })
    }
}

pub(super) fn zrange(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Query::parse(db.edition(), args, 2, None)?.answer(db, args.get(1))
}

pub(super) fn zrevrange(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Query::parse(db.edition(), args, 2, Some((By::Rank, true)))?.answer(db, args.get(1))
}

pub(super) fn zrangebyscore(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Query::parse(db.edition(), args, 2, Some((By::Score, false)))?.answer(db, args.get(1))
}

pub(super) fn zrevrangebyscore(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Query::parse(db.edition(), args, 2, Some((By::Score, true)))?.answer(db, args.get(1))
}

pub(super) fn zrangebylex(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Query::parse(db.edition(), args, 2, Some((By::Lex, false)))?.answer(db, args.get(1))
}

pub(super) fn zrevrangebylex(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    Query::parse(db.edition(), args, 2, Some((By::Lex, true)))?.answer(db, args.get(1))
}

pub(super) fn zrangestore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let query = Query::parse(db.view().edition(), args, 3, None)?;
    let source = db.collection(args.get(2))?;
    let result = SortedSet::of_distinct(source.into_iter().flat_map(|set| query.members(set)));
    Ok(store(db, args.get(1), result))
}

fn count(db: &View<'_>, args: &Args, by: By) -> Result<Reply, Reply> {
    let bounds = Bounds::parse(args, by, 2, 3)?;
    Ok(Reply::int(db.collection(args.get(1))?.map_or(0, |set| bounds.ranks(set).len())))
}

pub(super) fn zcount(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    count(db, args, By::Score)
}

pub(super) fn zlexcount(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    count(db, args, By::Lex)
}

fn remove(db: &mut Writer<'_>, args: &Args, by: By) -> Result<Reply, Reply> {
    let bounds = Bounds::parse(args, by, 2, 3)?;
    db.edit(args.get(1), |set: &mut SortedSet| {
        let ranks = bounds.ranks(set);
        set.remove_range(ranks.start, ranks.end);
        Ok((Reply::int(ranks.len()), !ranks.is_empty()))
    })
}

pub(super) fn zremrangebyrank(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    remove(db, args, By::Rank)
}

pub(super) fn zremrangebyscore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    remove(db, args, By::Score)
}

pub(super) fn zremrangebylex(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    remove(db, args, By::Lex)
}
