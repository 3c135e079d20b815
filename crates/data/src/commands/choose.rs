//! Elements chosen at random, from the seed that the log or the read brings: every replica chooses the same.

use super::repeats::Room;
use super::{integer, syntax};
use crate::View;
use std::collections::BTreeSet;
use stdx::Prng;
use wire::resp::{Args, Reply};

/// With repetition, no more elements are chosen at once.
const MOST: u64 = 1 << 20;

/// What follows the key of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
pub(super) struct Choice {
    /// How many; negative: with repetition. `None`: one, not in an array.
    pub(super) count: Option<i64>,
    /// With what belongs to the element.
    pub(super) with: bool,
}

impl Choice {
    /// `with` is the word that asks for what belongs to the element.
    pub(super) fn parse(args: &Args, with: Option<&str>) -> Result<Choice, Reply> {
        if args.len() == 2 {
            return Ok(Choice { count: None, with: false });
        }
        let count = integer(args, 2)?;
        let too_long = args.len() > 4 || (args.len() == 4 && with.is_none_or(|w| !args.is(3, w)));
        if too_long {
            return Err(syntax());
        }
        if count < 0 && count.unsigned_abs() > MOST {
            let text = format!("ERR value is out of range, at most {MOST} with repetition");
            return Err(Reply::err(text));
        }
        let with = args.len() == 4;
        if with && count.unsigned_abs() > i64::MAX.unsigned_abs() / 2 {
            return Err(Reply::err("ERR value is out of range"));
        }
        Ok(Choice { count: Some(count), with })
    }

    /// The indexes of the chosen among `len` elements, each of so many `bytes`.
    pub(super) fn of(
        &self,
        db: &View<'_>,
        len: usize,
        bytes: impl Fn(usize) -> usize,
    ) -> Result<Vec<usize>, Reply> {
        let seed = db.cx().seed;
        let count = self.count.unwrap_or(-1);
        let size = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
        db.work().chosen(if count < 0 { size } else { size.min(len) });
        if count < 0 {
            let mut prng = Prng::new(seed);
            let chosen: Vec<usize> = (0..size).map(|_| prng.index(len)).collect();
            Room::for_copies(db.max_value()).take(db.work(), chosen.iter().copied().map(bytes))?;
            return Ok(chosen);
        }
        Ok(distinct(len, size, seed))
    }
}

/// At most `count` different indexes below `len`: all in order if that many are wanted, else in random order
/// (Floyd's sampling, as Bentley 1987 tells it).
pub(super) fn distinct(len: usize, count: usize, seed: u64) -> Vec<usize> {
    if count >= len {
        return (0..len).collect();
    }
    let mut prng = Prng::new(seed);
    let mut chosen = BTreeSet::new();
    for last in len - count..len {
        let one = prng.index(last + 1);
        chosen.insert(if chosen.contains(&one) { last } else { one });
    }
    let mut chosen: Vec<usize> = chosen.into_iter().collect();
    prng.shuffle(&mut chosen);
    chosen
}
