//! BITFIELD: integers of any width at any bit.

use super::{byte_at, offset, syntax};
use crate::commands::answer::fits;
use crate::commands::integer;
use crate::view::{View, Writer};
use alloc::collections::BTreeMap;
use wire::resp::{Args, Reply};

/// What becomes of a value that does not fit.
#[derive(Clone, Copy, Debug)]
enum Overflow {
    Wrap,
    Saturate,
    Fail,
}

/// An integer in a string.
#[derive(Clone, Copy, Debug)]
struct Field {
    signed: bool,
    bits: usize,
    at: usize,
}

#[derive(Clone, Copy, Debug)]
enum Operation {
    Get,
    Set(i64),
    Add(i64),
}

/// A string under the bytes that a command has written so far.
struct Draft<'a> {
    old: &'a [u8],
    new: BTreeMap<usize, u8>,
}

impl Draft<'_> {
    fn of(old: &[u8]) -> Draft<'_> {
        Draft { old, new: BTreeMap::new() }
    }

    fn byte(&self, at: usize) -> u8 {
        self.new.get(&at).copied().unwrap_or_else(|| byte_at(self.old, at))
    }
}

impl Field {
    fn parse(args: &Args, i: usize, db: &View<'_>) -> Result<Field, Reply> {
        let invalid = || {
            Reply::err(
                "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
            )
        };
        let (signed, width) = match args.get(i) {
            [b'i', width @ ..] => (true, width),
            [b'u', width @ ..] => (false, width),
            _ => return Err(invalid()),
        };
        let most = if signed { 64 } else { 63 };
        let bits = crate::number::integer(width).and_then(|bits| usize::try_from(bits).ok());
        let bits = bits.filter(|bits| (1..=most).contains(bits)).ok_or_else(invalid)?;
        let at = match args.get(i + 1) {
            [b'#', number @ ..] => offset(number, db)?.saturating_mul(bits),
            place => offset(place, db)?,
        };
        offset(at.to_string().as_bytes(), db)?;
        Ok(Field { signed, bits, at })
    }

    /// The bytes that it lies in, nine at most; and how many bits of the last are behind it.
    fn span(self) -> (core::ops::Range<usize>, usize) {
        let end = (self.at + self.bits).div_ceil(8);
        (self.at / 8..end, 8 * end - self.at - self.bits)
    }

    fn around(self, draft: &Draft<'_>) -> i128 {
        self.span().0.fold(0, |all, at| all << 8 | i128::from(draft.byte(at)))
    }

    fn read(self, draft: &Draft<'_>) -> i128 {
        self.wrap(self.around(draft) >> self.span().1)
    }

    fn write(self, draft: &mut Draft<'_>, value: i128) {
        let (places, behind) = self.span();
        let mask = ((1 << self.bits) - 1) << behind;
        let all = self.around(draft) & !mask | value << behind & mask;
        draft.new.extend(places.rev().zip(all.to_le_bytes()));
    }

    fn bounds(self) -> (i128, i128) {
        if self.signed {
            (-(1 << (self.bits - 1)), (1 << (self.bits - 1)) - 1)
        } else {
            (0, (1 << self.bits) - 1)
        }
    }

    /// The lowest bits, as they are read back.
    fn wrap(self, value: i128) -> i128 {
        let low = value & ((1 << self.bits) - 1);
        if self.signed && low >> (self.bits - 1) == 1 { low - (1 << self.bits) } else { low }
    }

    fn fit(self, value: i128, overflow: Overflow) -> Option<i128> {
        let (least, most) = self.bounds();
        match overflow {
            _ if (least..=most).contains(&value) => Some(value),
            Overflow::Wrap => Some(self.wrap(value)),
            Overflow::Saturate => Some(value.clamp(least, most)),
            Overflow::Fail => None,
        }
    }

    /// What a client means by a number: without sign, a negative one is a large one.
    fn given(self, value: i64) -> i128 {
        if self.signed { i128::from(value) } else { i128::from(value.cast_unsigned()) }
    }
}

type Step = (Field, Operation, Overflow);

fn parse(args: &Args, db: &View<'_>, only_get: bool) -> Result<Vec<Step>, Reply> {
    let (mut steps, mut overflow, mut i) = (Vec::new(), Overflow::Wrap, 2);
    while i < args.len() {
        let left = args.len() - i - 1;
        if args.is(i, "overflow") && left >= 1 {
            overflow = match () {
                () if args.is(i + 1, "wrap") => Overflow::Wrap,
                () if args.is(i + 1, "sat") => Overflow::Saturate,
                () if args.is(i + 1, "fail") => Overflow::Fail,
                () => return Err(Reply::err("ERR Invalid OVERFLOW type specified")),
            };
            i += 2;
            continue;
        }
        let (operation, width) = match () {
            () if args.is(i, "get") && left >= 2 => (Operation::Get, 3),
            () if args.is(i, "set") && left >= 3 => (Operation::Set(0), 4),
            () if args.is(i, "incrby") && left >= 3 => (Operation::Add(0), 4),
            () => return Err(syntax()),
        };
        let field = Field::parse(args, i + 1, db)?;
        let operation = match operation {
            Operation::Get => Operation::Get,
            Operation::Set(_) => Operation::Set(integer(args, i + 3)?),
            Operation::Add(_) => Operation::Add(integer(args, i + 3)?),
        };
        if only_get && !matches!(operation, Operation::Get) {
            return Err(Reply::err("ERR BITFIELD_RO only supports the GET subcommand"));
        }
        steps.push((field, operation, overflow));
        i += width;
    }
    Ok(steps)
}

fn number(value: i128) -> Reply {
    Reply::Int(i64::try_from(value).expect("a field has 64 bits with its sign, or 63"))
}

fn run(draft: &mut Draft<'_>, (field, operation, overflow): Step) -> Reply {
    let was = field.read(draft);
    let now = match operation {
        Operation::Get => return number(was),
        Operation::Set(value) => field.fit(field.given(value), overflow),
        Operation::Add(by) => field.fit(was + i128::from(by), overflow),
    };
    let Some(now) = now else { return Reply::Null };
    field.write(draft, now);
    number(if matches!(operation, Operation::Set(_)) { was } else { now })
}

pub(super) fn bitfield(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let steps = parse(args, &db.view(), false)?;
    let writes = steps.iter().filter(|(_, operation, _)| !matches!(operation, Operation::Get));
    let len = writes.map(|(field, ..)| (field.at + field.bits).div_ceil(8)).max();
    fits(&db.view(), steps.len() * Reply::Null.weight())?;
    let mut draft = Draft::of(db.bytes(args.get(1))?);
    let replies = steps.into_iter().map(|step| run(&mut draft, step)).collect();
    let Draft { old, new } = draft;
    // As with SETBIT, what stays as it was is not written.
    if let Some(len) = len
        && (old.len() < len || new.iter().any(|(at, byte)| old[*at] != *byte))
    {
        db.patch(
            args.get(1),
            len,
            new.iter().map(|(at, byte)| (*at, core::slice::from_ref(byte))),
        )?;
    }
    Ok(Reply::Array(replies))
}

pub(super) fn bitfield_ro(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let steps = parse(args, db, true)?;
    let draft = Draft::of(db.string(args.get(1))?.map_or(&[], |bytes| bytes));
    Ok(Reply::Array(steps.into_iter().map(|(field, ..)| number(field.read(&draft))).collect()))
}
