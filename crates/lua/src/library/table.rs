//! `table`

use super::{Results, Run, args, number, one, sort};
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) static ALL: &[(&str, Run)] = &[
    ("concat", concat),
    ("foreach", for_each),
    ("foreachi", for_each_place),
    ("getn", length),
    ("insert", insert),
    ("maxn", highest),
    ("remove", remove),
    ("sort", sort::sort),
];

fn at(place: i64) -> Value {
    Value::Number(place as f64)
}

fn concat(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    one(vm.build(|vm, out| join(vm, &given, out))?)
}

fn join(vm: &mut Vm<'_>, given: &[Value], out: &mut Vec<u8>) -> Result<(), Fault> {
    let table = args::table(given, 0)?;
    let between =
        if args::is_none(given, 1) { Default::default() } else { args::text(vm, given, 1)? };
    let from = args::integer_or(vm, given, 2, 1)?;
    let to = args::integer_or(vm, given, 3, table.len() as i64)?;
    for place in from..=to {
        vm.spend(1)?;
        let part = table.get(&at(place));
        vm.spell(&part)?;
        let Some(bytes) = part.to_bytes() else {
            let kind = part.kind();
            let text = format!("invalid value ({kind}) at index {place} in table for 'concat'");
            return Err(Fault::Text(text));
        };
        vm.room(out.len() + bytes.len() + between.len())?;
        out.extend_from_slice(&bytes);
        if place < to {
            out.extend_from_slice(&between);
        }
    }
    Ok(())
}

fn for_each(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (table, function) = (args::table(&given, 0)?, args::function(&given, 1)?);
    let mut key = Value::Nil;
    while let Some((next, value)) = vm.next(table, &key)? {
        vm.spend(1)?;
        let result = vm.call(function, vec![next.clone(), value])?.into_iter().next();
        if let Some(result) = result.filter(|result| !result.is_nil()) {
            return one(result);
        }
        key = next;
    }
    Ok(Vec::new())
}

fn for_each_place(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (table, function) = (args::table(&given, 0)?, args::function(&given, 1)?);
    for place in 1..=table.len() {
        vm.spend(1)?;
        let result = vm.call(function, vec![at(place as i64), table.at(place)])?.into_iter().next();
        if let Some(result) = result.filter(|result| !result.is_nil()) {
            return one(result);
        }
    }
    Ok(Vec::new())
}

fn length(_: &mut Vm<'_>, given: Vec<Value>) -> Results {
    number(args::table(&given, 0)?.len() as f64)
}

fn highest(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (table, mut key, mut highest) = (args::table(&given, 0)?, Value::Nil, 0.0_f64);
    while let Some((next, _)) = vm.next(table, &key)? {
        vm.spend(1)?;
        if let Value::Number(number) = next {
            highest = highest.max(number);
        }
        key = next;
    }
    number(highest)
}

fn insert(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let table = args::table(&given, 0)?;
    let end = table.len() as i64 + 1;
    let place = match given.len() {
        2 => end,
        3 => args::integer(vm, &given, 1)?,
        _ => return Err(Fault::Text("wrong number of arguments to 'insert'".into())),
    };
    vm.spend(usize::try_from(end.saturating_sub(place)).unwrap_or(0))?;
    for moved in (place.saturating_add(1)..=end).rev() {
        vm.assign(table, &at(moved), table.get(&at(moved - 1)))?;
    }
    vm.assign(table, &at(place), given[given.len() - 1].clone())?;
    Ok(Vec::new())
}

fn remove(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let table = args::table(&given, 0)?;
    let end = table.len() as i64;
    let place = args::integer_or(vm, &given, 1, end)?;
    if place < 1 || place > end {
        return Ok(Vec::new());
    }
    let removed = table.get(&at(place));
    vm.spend((end - place) as usize)?;
    for moved in place..end {
        vm.assign(table, &at(moved), table.get(&at(moved + 1)))?;
    }
    vm.assign(table, &at(end), Value::Nil)?;
    one(removed)
}
