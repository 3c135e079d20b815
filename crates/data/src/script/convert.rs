//! Replies to values and back, as Redis converts them.

use super::redis::BYTES_A_STEP;
use lua::{Heap, Value};
use stdx::Bytes;
use wire::resp::Reply;

/// How deep a script's reply may nest: it travels between nodes, where 16 is the most, and maybe within EXEC's.
const DEPTH: usize = 12;
/// What a reply may weigh; tables may contain the same table many times.
const WEIGHT: usize = 64 << 20;
/// Steps of a script that one part of a reply takes.
const STEPS: usize = 4;

/// What a command answered, as the script sees it: in RESP3's types if it asked for them.
pub(super) fn value(heap: &Heap, reply: Reply, resp3: bool) -> Value {
    let list = |replies: Vec<Reply>| {
        let values = replies.into_iter().map(|reply| value(heap, reply, resp3)).collect();
        Value::Table(heap.list(values))
    };
    let flat =
        |pairs: Vec<(Reply, Reply)>| pairs.into_iter().flat_map(<[Reply; 2]>::from).collect();
    match reply {
        Reply::Simple(text) => tagged(heap, "ok", heap.string(&*text)),
        Reply::Error(text) => error(heap, &text),
        Reply::Int(number) => Value::Number(number as f64),
        Reply::Bulk(bytes) => heap.string(&*bytes),
        Reply::Null | Reply::NullArray if resp3 => Value::Nil,
        Reply::Null | Reply::NullArray => Value::Bool(false),
        Reply::Bool(value) if resp3 => Value::Bool(value),
        Reply::Bool(value) => Value::Number(value.into()),
        Reply::Double(text) if resp3 => {
            let number = text.parse().unwrap_or(f64::NAN);
            tagged(heap, "double", Value::Number(number))
        }
        Reply::Double(text) => heap.string(text),
        Reply::Verbatim(text) if resp3 => {
            let parts = tagged(heap, "string", heap.string(text));
            if let Value::Table(table) = &parts {
                table.set_field("format", heap.string("txt"));
            }
            tagged(heap, "verbatim_string", parts)
        }
        Reply::Verbatim(text) => heap.string(text),
        Reply::Map(pairs) | Reply::Named(pairs) if resp3 => {
            let map = heap.table();
            for (key, entry) in pairs {
                map.set(&value(heap, key, resp3), value(heap, entry, resp3));
            }
            tagged(heap, "map", Value::Table(map))
        }
        Reply::Set(members) if resp3 => {
            let set = heap.table();
            for member in members {
                set.set(&value(heap, member, resp3), Value::Bool(true));
            }
            tagged(heap, "set", Value::Table(set))
        }
        Reply::Pairs(pairs) if resp3 => list(in_twos(pairs)),
        Reply::Named(pairs) => list(in_twos(pairs)),
        Reply::Array(replies) | Reply::Set(replies) => list(replies),
        Reply::Map(pairs) | Reply::Pairs(pairs) => list(flat(pairs)),
    }
}

fn in_twos(pairs: Vec<(Reply, Reply)>) -> Vec<Reply> {
    pairs.into_iter().map(|pair| Reply::Array(<[Reply; 2]>::from(pair).into())).collect()
}

fn tagged(heap: &Heap, name: &str, value: Value) -> Value {
    let table = heap.table();
    table.set_field(name, value);
    Value::Table(table)
}

/// An error as scripts have it.
pub(super) fn error(heap: &Heap, text: &str) -> Value {
    tagged(heap, "err", heap.string(text))
}

/// What a script returned, as its client sees it; `Err` if it is too deep or too long. Either way it takes `steps`.
pub(super) fn reply(value: &Value, steps: &mut usize) -> Result<Reply, Reply> {
    let deep = "ERR reached lua stack limit";
    convert(value, 0, &mut Account { left: WEIGHT, steps }).ok_or_else(|| Reply::err(deep))
}

/// Of a reply that is being made.
struct Account<'a> {
    /// Of its [`WEIGHT`].
    left: usize,
    steps: &'a mut usize,
}

impl Account<'_> {
    /// `None` if it is too long now.
    fn add(&mut self, weight: usize, steps: usize) -> Option<()> {
        *self.steps += steps;
        self.left = self.left.checked_sub(weight)?;
        Some(())
    }
}

/// `None` if it is too deep or too long.
fn convert(value: &Value, depth: usize, account: &mut Account<'_>) -> Option<Reply> {
    let reply = unweighed(value, depth, account)?;
    let length = match &reply {
        Reply::Bulk(bytes) => bytes.len(),
        Reply::Simple(text) => text.len(),
        Reply::Error(text) | Reply::Verbatim(text) => text.len(),
        _ => 0,
    };
    account.add(size_of::<Reply>() + length, STEPS + length / BYTES_A_STEP)?;
    Some(reply)
}

fn unweighed(value: &Value, depth: usize, account: &mut Account<'_>) -> Option<Reply> {
    let table = match value {
        Value::String(text) => return Some(Reply::bulk(&**text)),
        Value::Number(number) => return Some(Reply::Int(whole(*number))),
        Value::Bool(true) => return Some(Reply::Int(1)),
        Value::Table(table) => table,
        _ => return Some(Reply::Null),
    };
    if depth == DEPTH {
        return None;
    }
    let line = |name: &str| match table.field(name) {
        Value::String(text) => Some(String::from_utf8_lossy(&text).replace(['\r', '\n'], " ")),
        _ => None,
    };
    if let Some(text) = line("err") {
        return Some(Reply::err(text));
    }
    if let Some(text) = line("ok") {
        return Some(Reply::simple(text));
    }
    if let Value::Number(number) = table.field("double") {
        account.add(0, lua::spelling(&Value::Number(number)).unwrap_or(0))?;
        return Some(Reply::Double(lua::general(number, 17, false)));
    }
    if let Value::Table(map) = table.field("map") {
        account.add(map.len(), map.len() / BYTES_A_STEP)?; // What was removed from a list must be passed.
        let mut pairs = Vec::new();
        let mut key = Value::Nil;
        while let Some((next, value)) = map.next(&key) {
            pairs.push((convert(&next, depth + 1, account)?, convert(&value, depth + 1, account)?));
            key = next;
        }
        return Some(Reply::Map(pairs));
    }
    if let Value::Table(set) = table.field("set") {
        account.add(set.len(), set.len() / BYTES_A_STEP)?;
        let (mut members, mut key) = (Vec::new(), Value::Nil);
        while let Some((next, _)) = set.next(&key) {
            members.push(convert(&next, depth + 1, account)?);
            key = next;
        }
        return Some(Reply::Set(members));
    }
    if let Value::String(digits) = table.field("big_number") {
        return Some(Reply::Bulk(Bytes::from(&*digits)));
    }
    if let Value::Table(parts) = table.field("verbatim_string")
        && let (Value::String(text), Value::String(_)) =
            (parts.field("string"), parts.field("format"))
    {
        return Some(Reply::Verbatim(String::from_utf8_lossy(&text).into_owned()));
    }
    let mut replies = Vec::new();
    for place in 1.. {
        let value = table.at(place);
        if value.is_nil() {
            break;
        }
        replies.push(convert(&value, depth + 1, account)?);
    }
    Some(Reply::Array(replies))
}

/// Cut off towards zero; what no integer holds is the lowest one, as on x86.
fn whole(number: f64) -> i64 {
    let outside = !(-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&number);
    if outside { i64::MIN } else { number as i64 }
}
