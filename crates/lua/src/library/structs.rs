//! `struct`, as Roberto Ierusalimschy's library packs values.

use super::{Results, Run, args, number, one};
use crate::number::{integer, plain};
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) static ALL: &[(&str, Run)] = &[("pack", pack), ("size", size), ("unpack", unpack)];

/// One letter of a format.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Part {
    /// An integer of so many bytes, signed or not.
    Int(usize, bool),
    Float,
    Double,
    /// So many bytes; 0: as many as the number before says.
    Chars(usize),
    /// Up to a zero.
    Text,
    Pad,
}

struct Format<'a> {
    rest: &'a [u8],
    little: bool,
    align: usize,
}

impl<'a> Format<'a> {
    fn new(text: &'a [u8]) -> Format<'a> {
        Format { rest: text, little: true, align: 1 }
    }

    fn number(&mut self, usual: usize) -> Result<usize, Fault> {
        let count = self.rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let (digits, rest) = self.rest.split_at(count);
        self.rest = rest;
        if digits.is_empty() {
            return Ok(usual);
        }
        let number = core::str::from_utf8(digits).expect("digits").parse::<u32>();
        number
            .map(|number| number as usize)
            .map_err(|_| Fault::Text("integral size overflow".into()))
    }

    fn size_of_int(&mut self, usual: usize) -> Result<usize, Fault> {
        let size = self.number(usual)?;
        if size > 32 || size == 0 {
            return Err(Fault::Text(format!("integral size {size} is larger than limit of 32")));
        }
        Ok(size)
    }

    /// The next part, and how many bytes lie before it if it is at `at`.
    fn next(&mut self, at: usize) -> Result<Option<(Part, usize)>, Fault> {
        while let Some((letter, rest)) = self.rest.split_first() {
            self.rest = rest;
            let part = match letter {
                b'b' | b'B' => Part::Int(1, *letter == b'b'),
                b'h' | b'H' => Part::Int(2, *letter == b'h'),
                b'l' | b'L' => Part::Int(8, *letter == b'l'),
                b'i' | b'I' => Part::Int(self.size_of_int(4)?, *letter == b'i'),
                b'T' => Part::Int(8, false),
                b'f' => Part::Float,
                b'd' => Part::Double,
                b'c' => Part::Chars(self.number(1)?),
                b's' => Part::Text,
                b'x' => Part::Pad,
                b' ' => continue,
                b'<' | b'>' => {
                    self.little = *letter == b'<';
                    continue;
                }
                b'!' => {
                    self.align = self.number(8)?;
                    if !self.align.is_power_of_two() {
                        return Err(Fault::Text("alignment is not a power of 2".into()));
                    }
                    continue;
                }
                other => {
                    let option = char::from(*other);
                    return Err(Fault::Argument(1, format!("invalid format option '{option}'")));
                }
            };
            let size = match part {
                Part::Int(size, _) => size,
                Part::Float => 4,
                Part::Double => 8,
                _ => 1,
            };
            let align = size.min(self.align);
            let before = if align > 1 && align.is_power_of_two() {
                (align - (at & (align - 1))) & (align - 1)
            } else {
                0
            };
            return Ok(Some((part, before)));
        }
        Ok(None)
    }

    /// Least significant byte first, or as the format says.
    fn ordered(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        if !self.little {
            bytes.reverse();
        }
        bytes
    }
}

fn pack(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    one(vm.build(|vm, out| write(vm, &given, out))?)
}

fn write(vm: &mut Vm<'_>, given: &[Value], out: &mut Vec<u8>) -> Result<(), Fault> {
    let text = args::text(vm, given, 0)?;
    vm.read(text.len())?;
    let (mut format, mut i) = (Format::new(&text), 1);
    while let Some((part, before)) = format.next(out.len())? {
        vm.spend(1)?;
        out.resize(out.len() + before, 0);
        match part {
            Part::Pad => {
                out.push(0);
                continue;
            }
            Part::Int(size, _) => {
                let value = integer(args::number(vm, given, i)?);
                let mut bytes = value.to_le_bytes().to_vec();
                bytes.resize(size, if value < 0 { 255 } else { 0 });
                out.extend(format.ordered(bytes));
            }
            Part::Float => {
                let value = plain(args::number(vm, given, i)?) as f32;
                out.extend(format.ordered(value.to_le_bytes().into()));
            }
            Part::Double => {
                let value = plain(args::number(vm, given, i)?);
                out.extend(format.ordered(value.to_le_bytes().into()));
            }
            Part::Chars(count) => {
                let text = args::text(vm, given, i)?;
                let count = if count == 0 { text.len() } else { count };
                let part = text
                    .get(..count)
                    .ok_or_else(|| Fault::Argument(i + 1, "string too short".into()))?;
                vm.room(out.len() + count)?;
                out.extend_from_slice(part);
            }
            Part::Text => {
                let text = args::text(vm, given, i)?;
                vm.room(out.len() + text.len())?;
                out.extend_from_slice(&text);
                out.push(0);
            }
        }
        i += 1;
    }
    Ok(())
}

fn unpack(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (text, data) = (args::text(vm, &given, 0)?, args::text(vm, &given, 1)?);
    let start = args::integer_or(vm, &given, 2, 1)?;
    let start = usize::try_from(start.wrapping_sub(1))
        .map_err(|_| Fault::Argument(3, "offset must be 1 or greater".into()))?;
    vm.read(text.len())?;
    let (mut format, mut at, mut values) = (Format::new(&text), start, Vec::new());
    let short = || Fault::Argument(2, "data string too short".into());
    while let Some((part, before)) = format.next(at)? {
        vm.spend(1)?;
        at += before;
        if vm.edition >= stdx::Edition::Sixth {
            vm.room(16 * values.len())?; // As in a list.
        }
        let rest = data.get(at..).ok_or_else(short)?;
        let size = match (part, values.last()) {
            (Part::Int(size, _), _) => size,
            (Part::Float, _) => 4,
            (Part::Double, _) => 8,
            (Part::Pad, _) => 1,
            (Part::Chars(0), Some(Value::Number(size))) => {
                let size = *size as usize;
                values.pop();
                size
            }
            (Part::Chars(0), _) => {
                return Err(Fault::Text("format 'c0' needs a previous size".into()));
            }
            (Part::Chars(count), _) => count,
            (Part::Text, _) => {
                let end = rest.iter().position(|byte| *byte == 0);
                let unfinished = || Fault::Text("unfinished string in data".into());
                end.ok_or_else(|| vm.wasted(rest.len(), unfinished()))? + 1
            }
        };
        let bytes = rest.get(..size).ok_or_else(short)?;
        at += size;
        match part {
            Part::Pad => continue,
            Part::Chars(_) => values.push(vm.string(bytes.to_vec())?),
            Part::Text => values.push(vm.string(bytes[..size - 1].to_vec())?),
            _ => values.push(Value::Number(read(part, &format.ordered(bytes.to_vec())))),
        }
    }
    values.push(Value::Number((at + 1) as f64));
    Ok(values)
}

/// A number whose least significant byte is first.
fn read(part: Part, bytes: &[u8]) -> f64 {
    let mut low = [0; 8];
    let count = bytes.len().min(8);
    low[..count].copy_from_slice(&bytes[..count]);
    let bits = u64::from_le_bytes(low);
    match part {
        Part::Float => plain(f32::from_bits(bits as u32).into()),
        Part::Double => plain(f64::from_bits(bits)),
        Part::Int(_, true) => {
            let above = 64 - 8 * count as u32;
            ((bits << above).cast_signed() >> above) as f64
        }
        _ => bits as f64,
    }
}

fn size(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let text = args::text(vm, &given, 0)?;
    vm.read(text.len())?;
    let (mut format, mut at) = (Format::new(&text), 0_usize);
    while let Some((part, before)) = format.next(at)? {
        at += before;
        at = at.saturating_add(match part {
            Part::Int(size, _) => size,
            Part::Float => 4,
            Part::Double => 8,
            Part::Pad => 1,
            Part::Chars(count) if count > 0 => count,
            Part::Chars(_) => return Err(Fault::Argument(1, "variable-length format".into())),
            Part::Text => return Err(Fault::Argument(1, "variable-size format".into())),
        });
    }
    number(at as f64)
}
