//! LCS: what two strings have in common, in order.

use super::{integer, key, rows, syntax};
use crate::entry::Entry;
use crate::spec::{Group, Run};
use crate::view::View;
use wire::resp::{Args, Reply};

rows! { Group::String, level 1;
    "lcs", -3, "readonly", &[key("RO access", 1, 1, 1)], "7.0.0",
        "O(N*M) where N and M are the lengths of s1 and s2",
        "Find longest common substring.", Run::Read(lcs);
}

/// The table of common lengths may have so many cells.
const CELLS: usize = 64 << 20;

#[derive(Default)]
struct Options {
    len: bool,
    idx: bool,
    with_match_len: bool,
    min_match_len: usize,
}

impl Options {
    fn parse(args: &Args) -> Result<Options, Reply> {
        let (mut options, mut i) = (Options::default(), 3);
        while i < args.len() {
            match () {
                () if args.is(i, "idx") => options.idx = true,
                () if args.is(i, "len") => options.len = true,
                () if args.is(i, "withmatchlen") => options.with_match_len = true,
                () if args.is(i, "minmatchlen") && i + 1 < args.len() => {
                    i += 1;
                    options.min_match_len = usize::try_from(integer(args, i)?).unwrap_or(0);
                }
                () => return Err(syntax()),
            }
            i += 1;
        }
        if options.len && options.idx {
            let text = "ERR If you want both the length and indexes, please just use IDX.";
            return Err(Reply::err(text));
        }
        Ok(options)
    }
}

/// The length of what the first bytes of both have in common, for every pair of lengths.
struct Table {
    cells: Vec<u32>,
    width: usize,
}

impl Table {
    fn of(a: &[u8], b: &[u8]) -> Result<Table, Reply> {
        let width = b.len() + 1;
        let size = (a.len() + 1).checked_mul(width).filter(|size| *size <= CELLS);
        let size = size.ok_or_else(|| {
            let text = format!("ERR the strings are too long to compare: {CELLS} pairs of bytes");
            Reply::err(text)
        })?;
        let mut table = Table { cells: vec![0; size], width };
        for i in 1..=a.len() {
            for j in 1..=b.len() {
                table.cells[i * width + j] = if a[i - 1] == b[j - 1] {
                    table.at(i - 1, j - 1) + 1
                } else {
                    table.at(i - 1, j).max(table.at(i, j - 1))
                };
            }
        }
        Ok(table)
    }

    fn at(&self, i: usize, j: usize) -> u32 {
        self.cells[i * self.width + j]
    }

    /// The common bytes, and where they stand without a gap in both: begins and a length, the last first.
    fn matches(&self, a: &[u8], b: &[u8]) -> (Vec<u8>, Vec<(usize, usize, usize)>) {
        let (mut i, mut j) = (a.len(), b.len());
        let (mut common, mut ranges) = (Vec::new(), Vec::<(usize, usize, usize)>::new());
        while i > 0 && j > 0 {
            if a[i - 1] == b[j - 1] {
                (i, j) = (i - 1, j - 1);
                common.push(a[i]);
                match ranges.last_mut() {
                    Some((x, y, len)) if (*x, *y) == (i + 1, j + 1) => {
                        (*x, *y, *len) = (i, j, *len + 1);
                    }
                    _ => ranges.push((i, j, 1)),
                }
            } else if self.at(i - 1, j) > self.at(i, j - 1) {
                i -= 1;
            } else {
                j -= 1;
            }
        }
        common.reverse();
        (common, ranges)
    }
}

fn lcs(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let string = |i| match db.get(args.get(i)).map(Entry::string) {
        None => Ok(&[][..]),
        Some(Ok(bytes)) => Ok(&bytes[..]),
        Some(Err(_)) => Err(Reply::err("ERR The specified keys must contain string values")),
    };
    let (a, b) = (string(1)?, string(2)?);
    let options = Options::parse(args)?;
    let table = Table::of(a, b)?;
    db.work().bytes(size_of_val(&table.cells[..]));
    let len = Reply::int(table.at(a.len(), b.len()));
    if options.len {
        return Ok(len);
    }
    let (common, ranges) = table.matches(a, b);
    if !options.idx {
        return Ok(Reply::bulk(common));
    }
    let range =
        |from: usize, len: usize| Reply::Array(vec![Reply::int(from), Reply::int(from + len - 1)]);
    let long = ranges.into_iter().filter(|(_, _, len)| *len >= options.min_match_len);
    let shown = long.map(|(x, y, len)| {
        let mut one = vec![range(x, len), range(y, len)];
        one.extend(options.with_match_len.then(|| Reply::int(len)));
        Reply::Array(one)
    });
    let matches = Reply::Array(shown.collect());
    Ok(Reply::Map(vec![(Reply::bulk("matches"), matches), (Reply::bulk("len"), len)]))
}
