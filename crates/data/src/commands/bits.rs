//! Strings, bit by bit: the first bit is the highest of the first byte.

use super::repeats::Room;
use super::{integer, key, rows, syntax};
use crate::entry::Entry;
use crate::spec::{Group, Run};
use crate::view::{View, Writer};
use wire::resp::{Args, Reply};

mod field;

use field::{bitfield, bitfield_ro};

rows! { Group::Bitmap, level 1;
    "setbit", 4, "write denyoom", &[key("RW access update", 1, 0, 1)], "2.2.0",
        "O(1)",
        "Sets or clears the bit at offset in the string value stored at key.", Run::Write(setbit);
    "getbit", 3, "readonly fast", &[key("RO access", 1, 0, 1)], "2.2.0",
        "O(1)",
        "Returns the bit value at offset in the string value stored at key.", Run::Read(getbit);
    "bitcount", -2, "readonly", &[key("RO access", 1, 0, 1)], "2.6.0",
        "O(N)", "Count set bits in a string.", Run::Read(bitcount);
    "bitpos", -3, "readonly", &[key("RO access", 1, 0, 1)], "2.8.7",
        "O(N)", "Find first bit set or clear in a string.", Run::Read(bitpos);
    "bitop", -4, "write denyoom", &[key("OW update", 2, 0, 1), key("RO access", 3, -1, 1)], "2.6.0",
        "O(N)", "Perform bitwise operations between strings.", Run::Write(bitop);
    "bitfield", -2, "write denyoom", &[key("RW access update variable_flags", 1, 0, 1)], "3.2.0",
        "O(1) for each subcommand specified",
        "Perform arbitrary bitfield integer operations on strings.", Run::Write(bitfield);
    "bitfield_ro", -2, "readonly fast", &[key("RO access", 1, 0, 1)], "6.0.0",
        "O(1) for each subcommand specified",
        "Perform arbitrary bitfield integer operations on strings. Read-only variant of BITFIELD.",
        Run::Read(bitfield_ro);
}

/// A bit's place that a string may have.
fn offset(text: &[u8], db: &View<'_>) -> Result<usize, Reply> {
    let place = crate::number::integer(text).and_then(|place| usize::try_from(place).ok());
    let refusal = || Reply::err("ERR bit offset is not an integer or out of range");
    match place {
        Some(place) if place / 8 < db.max_value() => Ok(place),
        Some(place) if u32::try_from(place).is_ok() => Err(db.work().hinder(refusal())), // Redis takes it.
        _ => Err(refusal()),
    }
}

/// Behind its end a string has zeros.
fn byte_at(bytes: &[u8], at: usize) -> u8 {
    bytes.get(at).copied().unwrap_or(0)
}

/// Bits that are as they were are not written: no WATCH breaks, and nobody is told.
fn setbit(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let at = offset(args.get(2), &db.view())?;
    let on = match args.get(3) {
        b"0" => false,
        b"1" => true,
        _ => return Err(Reply::err("ERR bit is not an integer or out of range")),
    };
    let (old, mask) = (db.bytes(args.get(1))?, 0x80 >> (at % 8));
    let was = byte_at(old, at / 8) & mask != 0;
    if was != on || old.len() <= at / 8 {
        let byte = [byte_at(old, at / 8) ^ (mask * u8::from(was != on))];
        db.patch(args.get(1), at / 8 + 1, [(at / 8, &byte[..])].into_iter())?;
    }
    Ok(Reply::int(i64::from(was)))
}

fn getbit(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let at = offset(args.get(2), db)?;
    let byte = db.string(args.get(1))?.and_then(|bytes| bytes.get(at / 8).copied()).unwrap_or(0);
    Ok(Reply::int(i64::from(byte >> (7 - at % 8) & 1)))
}

/// Whether argument `i` says that a range is one of bits.
fn counts_bits(args: &Args, i: usize) -> Result<bool, Reply> {
    match () {
        () if args.len() == i => Ok(false),
        () if args.len() > i + 1 => Err(syntax()),
        () if args.is(i, "bit") => Ok(true),
        () if args.is(i, "byte") => Ok(false),
        () => Err(syntax()),
    }
}

/// The bits from one place to another, both included, of `len` units.
fn range((from, to): (i64, i64), len: usize, unit: usize) -> core::ops::Range<usize> {
    let len = i64::try_from(len).unwrap_or(i64::MAX);
    let place = |i: i64| if i < 0 { i.saturating_add(len).max(0) } else { i };
    let end = place(to).saturating_add(1).min(len);
    let index = |i: i64| usize::try_from(i).expect("between 0 and the length") * unit;
    let from = place(from).min(len);
    index(from)..index(end.max(from))
}

/// A byte with the bits outside of a range as `outside` is.
fn masked(bytes: &[u8], i: usize, range: &core::ops::Range<usize>, outside: bool) -> u8 {
    let inside = |bit: usize| range.contains(&(i * 8 + bit));
    if range.start <= i * 8 && i * 8 + 8 <= range.end {
        return bytes[i];
    }
    (0..8).fold(0, |byte, bit| {
        let was = bytes[i] >> (7 - bit) & 1 == 1;
        byte << 1 | u8::from(if inside(bit) { was } else { outside })
    })
}

/// The bytes that lie wholly within a range of bits.
fn inner(range: &core::ops::Range<usize>) -> core::ops::Range<usize> {
    let start = range.start.div_ceil(8);
    start..start.max(range.end / 8)
}

/// The bytes that a range of bits touches, but for the first `words` of eight [inner] ones.
fn around(range: &core::ops::Range<usize>, words: usize) -> impl Iterator<Item = usize> {
    let first = inner(range).start;
    (range.start / 8..first).chain(first + 8 * words..range.end.div_ceil(8))
}

fn bitcount(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let Some(bytes) = db.string(args.get(1))? else { return Ok(Reply::int(0)) };
    let range = if args.len() == 2 {
        0..bytes.len() * 8
    } else if args.len() < 4 {
        return Err(syntax());
    } else {
        let ends = (integer(args, 2)?, integer(args, 3)?);
        let bits = counts_bits(args, 4)?;
        if ends.0 < 0 && ends.1 < 0 && ends.0 > ends.1 {
            return Ok(Reply::int(0));
        }
        range(ends, if bits { bytes.len() * 8 } else { bytes.len() }, if bits { 1 } else { 8 })
    };
    let whole = range.start / 8..range.end.div_ceil(8);
    db.work().bytes(whole.len());
    let (words, _) = bytes[inner(&range)].as_chunks();
    let within = words.iter().map(|word| u64::from_ne_bytes(*word).count_ones() as usize);
    let around = around(&range, words.len()).map(|i| masked(bytes, i, &range, false).count_ones());
    Ok(Reply::int(within.sum::<usize>() + around.sum::<u32>() as usize))
}

fn bitpos(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let wanted = match integer(args, 2)? {
        bit @ (0 | 1) => bit == 1,
        _ => return Err(Reply::err("ERR The bit argument must be 1 or 0.")),
    };
    let Some(bytes) = db.string(args.get(1))? else {
        return Ok(Reply::int(if wanted { -1 } else { 0 }));
    };
    let from = if args.len() > 3 { integer(args, 3)? } else { 0 };
    let bits = args.len() > 5 && counts_bits(args, 5)?;
    let to = if args.len() > 4 { integer(args, 4)? } else { -1 };
    let range = range(
        (from, to),
        if bits { bytes.len() * 8 } else { bytes.len() },
        if bits { 1 } else { 8 },
    );
    let skipped = if wanted { 0 } else { 0xff };
    let differs = |i| Some((i, masked(bytes, i, &range, !wanted))).filter(|it| it.1 != skipped);
    // The first byte apart: only what lies before the one that is found is paid for.
    let found = around(&range, 0).take(1).find_map(differs).or_else(|| {
        let (words, _) = bytes[inner(&range)].as_chunks();
        let passed = words.iter().take_while(|word| **word == [skipped; 8]).count();
        around(&range, passed).find_map(differs)
    });
    db.work().bytes(found.map_or(range.end.div_ceil(8), |(i, _)| i + 1) - range.start / 8);
    Ok(match found {
        Some((i, byte)) => {
            let bit = if wanted { byte.leading_zeros() } else { byte.leading_ones() };
            Reply::int(i * 8 + bit as usize)
        }
        // Behind a string whose end was not given, zeros go on.
        None if !wanted && args.len() < 5 && !range.is_empty() => Reply::int(bytes.len() * 8),
        None => Reply::int(-1),
    })
}

/// Behind its end `more` has zeros.
fn fold(all: &mut [u8], more: &[u8], how: impl Fn(u8, u8) -> u8) {
    let (beside, behind) = all.split_at_mut(more.len());
    beside.iter_mut().zip(more).for_each(|(one, other)| *one = how(*one, *other));
    behind.iter_mut().for_each(|one| *one = how(*one, 0));
}

fn bitop(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    /// So many bytes take about a second.
    const FOLDED: usize = 1 << 30;
    let fold: fn(&mut [u8], &[u8]) = match () {
        () if args.is(1, "and") => |all, more| fold(all, more, |one, other| one & other),
        () if args.is(1, "or") => |all, more| fold(all, more, |one, other| one | other),
        () if args.is(1, "xor") || args.is(1, "not") => {
            |all, more| fold(all, more, |one, other| one ^ other)
        }
        () => return Err(syntax()),
    };
    if args.is(1, "not") && args.len() != 4 {
        return Err(Reply::err("ERR BITOP NOT must be called with a single source key."));
    }
    let sources = args.iter().skip(3).map(|key| db.get(key).map(Entry::string).transpose());
    let sources = sources.collect::<Result<Vec<_>, Reply>>()?;
    let len = sources.iter().flatten().map(|bytes| bytes.len()).max().unwrap_or(0);
    Room::of(FOLDED.max(db.max_value().saturating_mul(4)))
        .take(db.work(), sources.iter().map(|_| len))?;
    db.work().bytes(len * sources.len());
    let mut result = vec![if args.is(1, "and") || args.is(1, "not") { 0xff } else { 0 }; len];
    sources.iter().for_each(|source| fold(&mut result, source.map_or(&[], |bytes| bytes)));
    db.remove(args.get(2));
    if len > 0 {
        db.put(args.get(2), &result, None);
    }
    Ok(Reply::int(len))
}
