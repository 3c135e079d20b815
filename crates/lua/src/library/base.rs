//! What every script has without a name before it.

use super::{Results, Run, args, one};
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) const NEXT: u8 = 0;
pub(super) const ABSENT: u8 = 1;

pub(super) static ALL: &[(&str, Run)] = &[
    ("next", next),
    ("", absent),
    ("assert", assert),
    ("collectgarbage", collect),
    ("error", error),
    ("getmetatable", get_meta),
    ("ipairs", ipairs),
    ("", ipairs_next),
    ("load", load),
    ("loadstring", load_string),
    ("pairs", pairs),
    ("pcall", pcall),
    ("rawequal", raw_equal),
    ("rawget", raw_get),
    ("rawset", raw_set),
    ("select", select),
    ("setmetatable", set_meta),
    ("tonumber", to_number),
    ("tostring", to_string),
    ("type", kind),
    ("unpack", unpack),
    ("xpcall", xpcall),
];
const IPAIRS_NEXT: u8 = 7;
/// As in Lua 5.1.
const UNPACKED: usize = 8_000;

fn next(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let table = args::table(&given, 0)?;
    Ok(match vm.next(table, given.get(1).unwrap_or(&Value::Nil))? {
        Some((key, value)) => vec![key, value],
        None => vec![Value::Nil],
    })
}

/// Asked for a global that is not there.
fn absent(_: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let name = given.get(1).map(Value::show).unwrap_or_default();
    let name = String::from_utf8_lossy(&name);
    Err(Fault::Text(format!("Script attempted to access nonexistent global variable '{name}'")))
}

fn assert(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    if args::any(&given, 0)?.is_true() {
        return Ok(given);
    }
    if args::is_none(&given, 1) {
        return Err(Fault::Text("assertion failed!".into()));
    }
    let text = args::text(vm, &given, 1)?;
    vm.toll(0, 3 * text.len())?; // A byte that is no UTF-8 becomes three.
    Err(Fault::Text(String::from_utf8_lossy(&text).into_owned()))
}

/// There is nothing to collect, and how much is in use is no business of a script's.
fn collect(_: &mut Vm<'_>, _: Vec<Value>) -> Results {
    super::number(0)
}

fn error(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let level = args::integer_or(vm, &given, 1, 1)?;
    let value = given.into_iter().next().unwrap_or(Value::Nil);
    let place = match usize::try_from(level.wrapping_sub(1)) {
        Ok(outwards) => vm.place(outwards),
        Err(_) => String::new(),
    };
    vm.spell(&value)?;
    Err(Fault::Thrown(match value.to_bytes() {
        Some(text) if !place.is_empty() => vm.heap.string([place.as_bytes(), &text].concat()),
        _ => value,
    }))
}

fn get_meta(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let protected = vm.meta(args::any(&given, 0)?, "__metatable");
    one(match &given[0] {
        _ if !protected.is_nil() => protected,
        Value::Table(table) => table.meta().map_or(Value::Nil, Value::Table),
        _ => Value::Nil,
    })
}

fn set_meta(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let table = args::table(&given, 0)?;
    let meta = match given.get(1) {
        Some(Value::Nil) => None,
        Some(Value::Table(meta)) => Some(meta.clone()),
        _ => return Err(Fault::Argument(2, "nil or table expected".into())),
    };
    if table.is_frozen() {
        return Err(Fault::Text("Attempt to modify a readonly table".into()));
    }
    if !vm.meta(&given[0], "__metatable").is_nil() {
        return Err(Fault::Text("cannot change a protected metatable".into()));
    }
    table.set_meta(meta);
    one(given[0].clone())
}

fn pairs(_: &mut Vm<'_>, given: Vec<Value>) -> Results {
    args::table(&given, 0)?;
    Ok(vec![Value::Native(0, NEXT), given[0].clone(), Value::Nil])
}

fn ipairs(_: &mut Vm<'_>, given: Vec<Value>) -> Results {
    args::table(&given, 0)?;
    Ok(vec![Value::Native(0, IPAIRS_NEXT), given[0].clone(), Value::Number(0.0)])
}

fn ipairs_next(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let index = Value::Number(args::number(vm, &given, 1)? + 1.0);
    let value = args::table(&given, 0)?.get(&index);
    if value.is_nil() { one(Value::Nil) } else { Ok(vec![index, value]) }
}

fn load_string(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let source = args::text(vm, &given, 0)?;
    let name = if args::is_none(&given, 1) { source.clone() } else { args::text(vm, &given, 1)? };
    let first = name.split(|byte| *byte == b'\n').next().unwrap_or_default();
    vm.read(first.len())?;
    let first = String::from_utf8_lossy(first);
    let chunk = match first.strip_prefix(['@', '=']) {
        Some(name) => name.to_string(),
        None => format!("[string \"{first}\"]"),
    };
    match vm.load(&chunk, &source) {
        Ok(function) => one(function),
        Err(Fault::Text(text)) => Ok(vec![Value::Nil, vm.heap.string(text)]),
        Err(fault) => Err(fault),
    }
}

/// The pieces that a function answers, up to an empty one.
fn load(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let function = args::function(&given, 0)?;
    let mut source = Vec::new();
    loop {
        let piece = vm.call(function, Vec::new())?.into_iter().next().unwrap_or(Value::Nil);
        vm.toll(crate::price::spelling(&piece).unwrap_or(0), 0)?;
        match piece.to_bytes() {
            Some(piece) if !piece.is_empty() => {
                vm.spend(piece.len())?; // The heap does not know of it, and `function` may load, too.
                source.extend_from_slice(&piece);
            }
            None if !piece.is_nil() => {
                return Err(Fault::Text("reader function must return a string".into()));
            }
            _ => break,
        }
    }
    let name = given.get(1).cloned().unwrap_or_else(|| vm.heap.string("=(load)"));
    load_string(vm, vec![vm.heap.string(source), name])
}

/// As Redis has it: an error that is a table with a text in `err` is that text.
fn pcall(vm: &mut Vm<'_>, mut given: Vec<Value>) -> Results {
    args::any(&given, 0)?;
    let function = given.remove(0);
    Ok(match vm.protected(&function, given)? {
        Ok(mut results) => {
            results.insert(0, Value::Bool(true));
            results
        }
        Err(error) => {
            let text =
                if let Value::Table(table) = &error { table.field("err") } else { Value::Nil };
            let text = text.to_bytes().is_some().then_some(text);
            vec![Value::Bool(false), text.unwrap_or(error)]
        }
    })
}

fn xpcall(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    args::any(&given, 1)?;
    match vm.protected(&given[0], Vec::new())? {
        Ok(mut results) => {
            results.insert(0, Value::Bool(true));
            Ok(results)
        }
        Err(error) => {
            let mut handled = vm.call(&given[1], vec![error])?;
            handled.insert(0, Value::Bool(false));
            Ok(handled)
        }
    }
}

fn raw_equal(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    vm.compare(given.get(1).unwrap_or(&Value::Nil))?;
    one(Value::Bool(args::any(&given, 0)?.same(args::any(&given, 1)?)))
}

fn raw_get(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    vm.compare(given.get(1).unwrap_or(&Value::Nil))?;
    one(args::table(&given, 0)?.get(args::any(&given, 1)?))
}

fn raw_set(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    vm.compare(given.get(1).unwrap_or(&Value::Nil))?;
    vm.assign(args::table(&given, 0)?, args::any(&given, 1)?, args::any(&given, 2)?.clone())?;
    one(given[0].clone())
}

fn select(vm: &mut Vm<'_>, mut given: Vec<Value>) -> Results {
    let count = given.len() as i64;
    if matches!(given.first(), Some(Value::String(text)) if **text == *b"#") {
        return super::number((count - 1) as f64);
    }
    let from = args::integer(vm, &given, 0)?;
    let from = if from < 0 { count + from } else { from.min(count) };
    if from < 1 {
        return Err(Fault::Argument(1, "index out of range".into()));
    }
    Ok(given.split_off(from as usize))
}

fn to_number(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let base = args::integer_or(vm, &given, 1, 10)?;
    if base == 10 {
        return one(vm.number(args::any(&given, 0)?)?.map_or(Value::Nil, Value::Number));
    }
    let base = u32::try_from(base).ok().filter(|base| (2..=36).contains(base));
    let base = base.ok_or_else(|| Fault::Argument(2, "base out of range".into()))?;
    let text = args::text(vm, &given, 0)?;
    vm.read(text.len())?;
    let text = core::str::from_utf8(&text)
        .unwrap_or("?")
        .trim_matches([' ', '\t', '\n', '\r', '\x0b', '\x0c']);
    let (negative, digits) = text.strip_prefix('-').map_or((false, text), |rest| (true, rest));
    let digits = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(rest) if base == 16 => rest,
        _ => digits,
    };
    // As C does it: in 64 bits, and held there.
    let value = digits.chars().try_fold(0_u64, |value, digit| {
        let digit = digit.to_digit(base)?;
        Some(value.saturating_mul(u64::from(base)).saturating_add(u64::from(digit)))
    });
    one(match value {
        Some(value) if !digits.is_empty() => {
            let value = if negative { value.wrapping_neg() } else { value };
            Value::Number(value as f64)
        }
        _ => Value::Nil,
    })
}

fn to_string(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let value = args::any(&given, 0)?;
    let function = vm.meta(value, "__tostring");
    if !function.is_nil() {
        return vm.call(&function, vec![value.clone()]);
    }
    vm.spell(value)?;
    one(match value {
        Value::String(_) => value.clone(),
        _ => vm.heap.string(value.show()),
    })
}

fn kind(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    one(vm.heap.string(args::any(&given, 0)?.kind()))
}

fn unpack(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let table = args::table(&given, 0)?;
    let from = args::integer_or(vm, &given, 1, 1)?;
    let to = args::integer_or(vm, &given, 2, table.len() as i64)?;
    if from > to {
        return Ok(Vec::new());
    }
    if to.saturating_sub(from) >= UNPACKED as i64 {
        return Err(Fault::Text("too many results to unpack".into()));
    }
    vm.toll(if table.is_sparse() { (from..=to).count() } else { 0 }, 0)?;
    Ok((from..=to).map(|place| table.get(&Value::Number(place as f64))).collect())
}
