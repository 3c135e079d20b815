//! Arguments of library functions, counted from 0 here and from 1 in errors.

use crate::number;
use crate::table::Table;
use crate::value::Value;
use crate::vm::{Fault, Vm};
use alloc::borrow::Cow;

fn wrong(args: &[Value], i: usize, expected: &str) -> Fault {
    let got = args.get(i).map_or("no value", Value::kind);
    Fault::Argument(i + 1, format!("{expected} expected, got {got}"))
}

pub(super) fn any(args: &[Value], i: usize) -> Result<&Value, Fault> {
    args.get(i).ok_or_else(|| Fault::Argument(i + 1, "value expected".into()))
}

pub(super) fn number(vm: &mut Vm<'_>, args: &[Value], i: usize) -> Result<f64, Fault> {
    vm.number(args.get(i).unwrap_or(&Value::Nil))?.ok_or_else(|| wrong(args, i, "number"))
}

pub(super) fn integer(vm: &mut Vm<'_>, args: &[Value], i: usize) -> Result<i64, Fault> {
    Ok(number::integer(number(vm, args, i)?))
}

/// As [`integer`], where nil or nothing means `usual`.
pub(super) fn integer_or(
    vm: &mut Vm<'_>,
    args: &[Value],
    i: usize,
    usual: i64,
) -> Result<i64, Fault> {
    if is_none(args, i) { Ok(usual) } else { integer(vm, args, i) }
}

pub(super) fn is_none(args: &[Value], i: usize) -> bool {
    args.get(i).is_none_or(Value::is_nil)
}

pub(super) fn text<'a>(
    vm: &mut Vm<'_>,
    args: &'a [Value],
    i: usize,
) -> Result<Cow<'a, [u8]>, Fault> {
    vm.toll(args.get(i).and_then(crate::price::spelling).unwrap_or(0), 0)?;
    args.get(i).and_then(Value::to_bytes).ok_or_else(|| wrong(args, i, "string"))
}

pub(super) fn table(args: &[Value], i: usize) -> Result<&Table, Fault> {
    match args.get(i) {
        Some(Value::Table(table)) => Ok(table),
        _ => Err(wrong(args, i, "table")),
    }
}

pub(super) fn function(args: &[Value], i: usize) -> Result<&Value, Fault> {
    match args.get(i) {
        Some(value @ (Value::Function(_) | Value::Native(..) | Value::Host(_))) => Ok(value),
        _ => Err(wrong(args, i, "function")),
    }
}
