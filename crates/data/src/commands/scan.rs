//! Going through all keys: in the order of their hashes, so that a cursor means the same on every node.

use super::{integer, rows, syntax};
use crate::spec::{Group, Run};
use crate::view::{KEYS_LIMIT, SCAN_LIMIT, View};
use crate::work::Work;
use stdx::Edition;
use wire::resp::{Args, Reply};

rows! { Group::Generic;
    "keys", 2, "readonly dangerous",
        &[], "1.0.0",
        "O(N) with N being the number of keys in the database",
        "Find all keys matching the given pattern.", Run::Read(keys);
    "scan", -2, "readonly", &[], "2.8.0",
        "O(1) for every call", "Incrementally iterate the keys space.", Run::Read(scan);
    "randomkey", 1, "readonly", &[], "1.0.0",
        "O(1)", "Return a random key from the keyspace.", Run::Read(randomkey);
    "dbsize", 1, "readonly fast", &[], "1.0.0",
        "O(1)", "Return the number of keys in the selected database.", Run::Read(dbsize);
}

fn dbsize(db: &View<'_>, _: &Args) -> Result<Reply, Reply> {
    Ok(Reply::int(db.count()))
}

fn keys(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let pattern = args.get(1);
    if db.misses() && db.stored() > KEYS_LIMIT {
        let text = format!("ERR KEYS of more than {KEYS_LIMIT} keys on disk: use SCAN");
        return Err(db.work().hinder(Reply::err(text)));
    }
    let (mut found, mut cursor) = (Vec::new(), 0);
    loop {
        cursor = db.scan(cursor, &mut |key, _| {
            if db.work().glob(pattern, key) {
                found.push(Reply::bulk(key));
            }
        });
        if cursor == 0 {
            return db.work().check().map(|()| Reply::Array(found));
        }
    }
}

/// The cursor of a scan, which is argument `i`.
pub(super) fn cursor(args: &Args, i: usize) -> Result<u64, Reply> {
    let cursor = std::str::from_utf8(args.get(i)).ok().and_then(|text| text.parse().ok());
    cursor.ok_or_else(|| Reply::err("ERR invalid cursor"))
}

/// What follows the cursor of a scan.
pub(super) struct Options<'a> {
    count: i64,
    pattern: Option<&'a [u8]>,
    type_name: Option<&'a [u8]>,
}

impl Options<'_> {
    /// From argument `from` on; what is scanned has types only if it is the whole keyspace.
    fn parse(args: &Args, from: usize, typed: bool) -> Result<Options<'_>, Reply> {
        let mut options = Options { count: 10, pattern: None, type_name: None };
        for i in (from..args.len()).step_by(2) {
            if i + 1 >= args.len() {
                return Err(syntax());
            } else if args.is(i, "count") {
                options.count = integer(args, i + 1)?;
                if options.count < 1 {
                    return Err(syntax());
                }
            } else if args.is(i, "match") {
                options.pattern = args.try_get(i + 1);
            } else if args.is(i, "type") && typed {
                options.type_name = args.try_get(i + 1);
            } else {
                return Err(syntax());
            }
        }
        Ok(options)
    }

    fn names(&self, key: &[u8], work: &Work) -> bool {
        self.pattern.is_none_or(|pattern| work.glob(pattern, key))
    }
}

fn answer(cursor: u64, found: Vec<Reply>) -> Reply {
    Reply::Array(vec![Reply::bulk(cursor.to_string()), Reply::Array(found)])
}

/// What a scan of an absent collection answers, whatever its options are.
pub(super) fn nothing() -> Reply {
    answer(0, Vec::new())
}

/// HSCAN, SSCAN and ZSCAN: `scan` goes through the collection from a cursor on, a number of elements at least, and
/// answers the next cursor; `show` says what of an element is answered.
pub(super) fn elements<const W: usize>(
    work: &Work,
    args: &Args,
    scan: impl FnOnce(u64, usize, &mut dyn FnMut([&[u8]; W])) -> u64,
    show: impl Fn([&[u8]; W]) -> [Reply; W],
) -> Result<Reply, Reply> {
    let (cursor, options) = (cursor(args, 2)?, Options::parse(args, 3, false)?);
    let count = usize::try_from(options.count).unwrap_or(usize::MAX);
    let mut found = Vec::new();
    let next = scan(cursor, count, &mut |element| {
        work.elements(1);
        work.hashed(element[0]);
        if options.names(element[0], work) {
            found.extend(show(element));
        }
    });
    work.check().map(|()| answer(next, found))
}

/// COUNT counts the keys looked at, up to a limit if they are on disk; all keys of one hash are answered
/// together. Those that are due have a limit of their own: millions may expire at once.
fn scan(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let mut cursor = cursor(args, 1)?;
    let options = Options::parse(args, 2, true)?;
    let at_most = if db.misses() { SCAN_LIMIT } else { usize::MAX };
    let count = usize::try_from(options.count).unwrap_or(usize::MAX).min(at_most);
    let most_due = if db.edition() < Edition::Fifth { usize::MAX } else { count.max(SCAN_LIMIT) };
    let (mut found, mut seen, mut due, mut empty) = (Vec::new(), 0, 0, 0);
    loop {
        let before = seen;
        cursor = db.scan_counting(cursor, &mut due, &mut |key, entry| {
            seen += 1;
            let typed = options
                .type_name
                .is_none_or(|name| entry.value.type_name().as_bytes().eq_ignore_ascii_case(name));
            if typed && options.names(key, db.work()) {
                found.push(Reply::bulk(key));
            }
        });
        empty += usize::from(seen == before);
        let passed = if db.edition() < Edition::Fourteenth { empty } else { due };
        if cursor == 0 || seen >= count || passed >= most_due {
            return db.work().check().map(|()| answer(cursor, found));
        }
    }
}

/// The first living key from a position that the seed names. Not quite uniform: a key is the likelier the
/// larger the gap before its hash, as in Redis one is in a shorter chain. Amid too many that are due, any will do.
fn randomkey(db: &View<'_>, _: &Args) -> Result<Reply, Reply> {
    let most_due = if db.edition() < Edition::Fourteenth { usize::MAX } else { SCAN_LIMIT };
    let (mut found, mut due) = (None, 0);
    for mut cursor in [db.cx().seed, 0] {
        while found.is_none() && due < most_due {
            cursor = db.scan_counting(cursor, &mut due, &mut |key, _| {
                found.get_or_insert_with(|| Reply::bulk(key));
            });
            if cursor == 0 {
                break;
            }
        }
    }
    if found.is_some() || due < most_due {
        return Ok(found.unwrap_or(Reply::Null));
    }
    let lost = Reply::err("ERR nearly all keys have just expired: ask again when they are removed");
    db.any_left()
        .map(|key| key.map_or(Reply::Null, Reply::bulk))
        .map_err(|()| db.work().hinder(lost))
}
