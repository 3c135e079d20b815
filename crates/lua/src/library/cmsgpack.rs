//! `cmsgpack`, as lua-cmsgpack 0.4.

use super::{Results, Run, args, one};
use crate::number;
use crate::table::Table;
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) static ALL: &[(&str, Run)] = &[
    ("pack", pack),
    ("unpack", |vm, given| unpack(vm, &given, usize::MAX, false)),
    ("unpack_limit", |vm, given| {
        let limit = usize::try_from(args::integer(vm, &given, 1)?).unwrap_or(0);
        unpack(vm, &given, limit, true)
    }),
    ("unpack_one", |vm, given| unpack(vm, &given, 1, true)),
];

/// Tables within tables further down are packed as nil.
const PACKED_DEPTH: usize = 16;
const DEPTH: usize = 1_000;

fn pack(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    if given.is_empty() {
        return Err(Fault::Argument(0, "MessagePack pack needs input.".into()));
    }
    let mut out = Vec::new();
    for value in &given {
        write(vm, value, &mut out, 0)?;
    }
    one(vm.string(out)?)
}

/// The head of something of this length: the first of these that holds it, and the length in as many bytes.
fn head(length: usize, kinds: [Option<u8>; 3], out: &mut Vec<u8>) {
    match (u8::try_from(length), u16::try_from(length), kinds) {
        (Ok(length), _, [Some(kind), ..]) => out.extend([kind, length]),
        (_, Ok(length), [_, Some(kind), _]) => {
            out.push(kind);
            out.extend(length.to_be_bytes());
        }
        (_, _, kinds) => {
            out.extend(kinds[2]);
            out.extend((length as u32).to_be_bytes());
        }
    }
}

fn write(vm: &mut Vm<'_>, value: &Value, out: &mut Vec<u8>, depth: usize) -> Result<(), Fault> {
    vm.spend(1)?;
    vm.room(out.len())?;
    match value {
        Value::Bool(value) => out.push(0xc2 + u8::from(*value)),
        Value::Number(number) => write_number(*number, out),
        Value::String(text) => {
            vm.room(out.len() + text.len())?;
            vm.spend(text.len() / 16)?;
            match text.len() {
                length @ 0..32 => out.push(0xa0 | length as u8),
                length => head(length, [Some(0xd9), Some(0xda), Some(0xdb)], out),
            }
            out.extend_from_slice(text);
        }
        Value::Table(table) if depth < PACKED_DEPTH => write_table(vm, table, out, depth)?,
        _ => out.push(0xc0),
    }
    Ok(())
}

fn write_number(number: f64, out: &mut Vec<u8>) {
    let whole = number::integer(number);
    if whole as f64 != number || whole == i64::MAX {
        if f64::from(number as f32) == number {
            out.push(0xca);
            out.extend((number as f32).to_be_bytes());
        } else {
            out.push(0xcb);
            out.extend(number::plain(number).to_be_bytes());
        }
        return;
    }
    let bytes = whole.to_be_bytes();
    let (kind, length) = match whole {
        -32..128 => return out.push(bytes[7]),
        128..0x100 => (0xcc, 1),
        0x100..0x1_0000 => (0xcd, 2),
        0x1_0000..0x1_0000_0000 => (0xce, 4),
        0x1_0000_0000.. => (0xcf, 8),
        -0x80..-32 => (0xd0, 1),
        -0x8000..-0x80 => (0xd1, 2),
        -0x8000_0000..-0x8000 => (0xd2, 4),
        _ => (0xd3, 8),
    };
    out.push(kind);
    out.extend_from_slice(&bytes[8 - length..]);
}

fn write_table(
    vm: &mut Vm<'_>,
    table: &Table,
    out: &mut Vec<u8>,
    depth: usize,
) -> Result<(), Fault> {
    let (mut key, mut entries, mut highest, mut places) = (Value::Nil, 0, 0.0_f64, true);
    while let Some((next, _)) = vm.next(table, &key)? {
        vm.spend(1)?;
        let place = vm.number(&next)?.filter(|place| *place > 0.0 && libm::floor(*place) == *place);
        places &= place.is_some();
        highest = highest.max(place.unwrap_or(0.0));
        entries += 1;
        key = next;
    }
    if places && highest == f64::from(entries) {
        let length = entries as usize;
        match length {
            0..16 => out.push(0x90 | length as u8),
            _ => head(length, [None, Some(0xdc), Some(0xdd)], out),
        }
        return (1..=length).try_for_each(|place| write(vm, &table.at(place), out, depth + 1));
    }
    match entries as usize {
        length @ 0..16 => out.push(0x80 | length as u8),
        length => head(length, [None, Some(0xde), Some(0xdf)], out),
    }
    key = Value::Nil;
    while let Some((next, value)) = vm.next(table, &key)? {
        write(vm, &next, out, depth + 1)?;
        write(vm, &value, out, depth + 1)?;
        key = next;
    }
    Ok(())
}

/// Up to `limit` values, from the offset that may follow; before them where to go on, if that is told, -1 at the end.
fn unpack(vm: &mut Vm<'_>, given: &[Value], limit: usize, tells: bool) -> Results {
    let text = args::text(vm, given, 0)?;
    let offset = if tells {
        args::integer_or(vm, given, if limit == 1 && given.len() < 3 { 1 } else { 2 }, 0)?
    } else {
        0
    };
    let Some(offset) = usize::try_from(offset).ok().filter(|offset| *offset <= text.len()) else {
        let (offset, length) = (offset, text.len());
        return Err(Fault::Text(format!(
            "Start offset {offset} greater than input length {length}."
        )));
    };
    let mut reader = Reader { vm, rest: &text[offset..] };
    let mut values = Vec::new();
    while !reader.rest.is_empty() && values.len() < limit {
        if values.len() == 8_000 {
            return Err(Fault::Text("too many results to unpack".into()));
        }
        values.push(reader.value(0)?);
    }
    if tells {
        let rest = reader.rest.len();
        let next = if rest == 0 { -1.0 } else { (text.len() - rest) as f64 };
        values.insert(0, Value::Number(next));
    }
    Ok(values)
}

struct Reader<'a, 'h> {
    vm: &'a mut Vm<'h>,
    rest: &'a [u8],
}

impl<'a> Reader<'a, '_> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], Fault> {
        let missing = || Fault::Text("Missing bytes in input.".into());
        let (taken, rest) = self.rest.split_at_checked(count).ok_or_else(missing)?;
        self.rest = rest;
        Ok(taken)
    }

    /// An unsigned number of so many bytes.
    fn number(&mut self, count: usize) -> Result<u64, Fault> {
        Ok(self.take(count)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn string(&mut self, length: u64) -> Result<Value, Fault> {
        let bytes = self.take(usize::try_from(length).unwrap_or(usize::MAX))?;
        self.vm.string(bytes.to_vec())
    }

    fn value(&mut self, depth: usize) -> Result<Value, Fault> {
        self.vm.spend(1)?;
        if depth == DEPTH {
            return Err(Fault::Text("Bad data format in input.".into()));
        }
        let kind = self.take(1)?[0];
        let whole = |number: i64| Ok(Value::Number(number as f64));
        match kind {
            0x00..0x80 => whole(kind.into()),
            0x80..0x90 => self.map(u64::from(kind & 15), depth),
            0x90..0xa0 => self.array(u64::from(kind & 15), depth),
            0xa0..0xc0 => self.string(u64::from(kind & 31)),
            0xc0 => Ok(Value::Nil),
            0xc2 | 0xc3 => Ok(Value::Bool(kind == 0xc3)),
            0xca => Ok(Value::Number(number::plain(f32::from_bits(self.number(4)? as u32).into()))),
            0xcb => Ok(Value::Number(number::plain(f64::from_bits(self.number(8)?)))),
            0xcc..=0xcf => Ok(Value::Number(self.number(1 << (kind - 0xcc))? as f64)),
            0xd0 => whole((self.number(1)? as i8).into()),
            0xd1 => whole((self.number(2)? as i16).into()),
            0xd2 => whole((self.number(4)? as i32).into()),
            0xd3 => whole(self.number(8)? as i64),
            0xc4..=0xc6 | 0xd9..=0xdb => {
                let width = 1 << ((kind - if kind < 0xd0 { 0xc4 } else { 0xd9 }) as u32);
                let length = self.number(width)?;
                self.string(length)
            }
            0xdc | 0xdd => {
                let length = self.number(2 << (kind - 0xdc))?;
                self.array(length, depth)
            }
            0xde | 0xdf => {
                let length = self.number(2 << (kind - 0xde))?;
                self.map(length, depth)
            }
            0xe0.. => whole((kind as i8).into()),
            _ => Err(Fault::Text("Bad data format in input.".into())),
        }
    }

    fn array(&mut self, length: u64, depth: usize) -> Result<Value, Fault> {
        let table = self.vm.heap.table();
        for place in 1..=length {
            let value = self.value(depth + 1)?;
            table.set(&Value::Number(place as f64), value);
        }
        Ok(Value::Table(table))
    }

    fn map(&mut self, length: u64, depth: usize) -> Result<Value, Fault> {
        let table = self.vm.heap.table();
        for _ in 0..length {
            let (key, value) = (self.value(depth + 1)?, self.value(depth + 1)?);
            self.vm.assign(&table, &key, value)?;
        }
        Ok(Value::Table(table))
    }
}
