//! `bit`: operations on 32 bits, as in Mike Pall's BitOp.

use super::{Results, Run, args, number, one};
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) static ALL: &[(&str, Run)] = &[
    ("arshift", |vm, given| {
        shift(vm, &given, |bits, by| (bits.cast_signed() >> by).cast_unsigned())
    }),
    ("band", |vm, given| fold(vm, &given, |one, other| one & other)),
    ("bnot", |vm, given| result(!bits(vm, &given, 0)?)),
    ("bor", |vm, given| fold(vm, &given, |one, other| one | other)),
    ("bswap", |vm, given| result(bits(vm, &given, 0)?.swap_bytes())),
    ("bxor", |vm, given| fold(vm, &given, |one, other| one ^ other)),
    ("lshift", |vm, given| shift(vm, &given, |bits, by| bits << by)),
    ("rol", |vm, given| shift(vm, &given, u32::rotate_left)),
    ("ror", |vm, given| shift(vm, &given, u32::rotate_right)),
    ("rshift", |vm, given| shift(vm, &given, |bits, by| bits >> by)),
    ("tobit", |vm, given| result(bits(vm, &given, 0)?)),
    ("tohex", to_hex),
];

/// The lowest 32 bits of a number, rounded: added to 2^52 + 2^51, it has them there.
fn bits(vm: &mut Vm<'_>, given: &[Value], i: usize) -> Result<u32, Fault> {
    Ok((args::number(vm, given, i)? + 6_755_399_441_055_744.0).to_bits() as u32)
}

fn result(bits: u32) -> Results {
    number(bits.cast_signed())
}

fn shift(vm: &mut Vm<'_>, given: &[Value], shifted: fn(u32, u32) -> u32) -> Results {
    result(shifted(bits(vm, given, 0)?, bits(vm, given, 1)? & 31))
}

fn fold(vm: &mut Vm<'_>, given: &[Value], join: fn(u32, u32) -> u32) -> Results {
    let mut all = bits(vm, given, 0)?;
    for i in 1..given.len() {
        all = join(all, bits(vm, given, i)?);
    }
    result(all)
}

fn to_hex(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let bits = bits(vm, &given, 0)?;
    let digits =
        if args::is_none(&given, 1) { 8 } else { self::bits(vm, &given, 1)?.cast_signed() };
    let count = digits.unsigned_abs().min(8) as usize;
    let text = if digits < 0 { format!("{bits:08X}") } else { format!("{bits:08x}") };
    one(vm.heap.string(&text[8 - count..]))
}
