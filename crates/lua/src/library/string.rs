//! `string`

use super::format::format;
use super::pattern::{Capture, Matcher};
use super::{Results, Run, args, number, one};
use crate::heap::Heap;
use crate::value::Value;
use crate::vm::{Fault, Vm};
use stdx::Edition;

pub(super) static ALL: &[(&str, Run)] = &[
    ("byte", byte),
    ("char", char),
    ("find", |vm, given| search(vm, &given, true)),
    ("format", format),
    ("gfind", gmatch),
    ("gmatch", gmatch),
    ("", gmatch_next),
    ("gsub", gsub),
    ("len", |vm, given| number(args::text(vm, &given, 0)?.len() as f64)),
    ("lower", |vm, given| change(vm, &given, |text| text.to_ascii_lowercase())),
    ("match", |vm, given| search(vm, &given, false)),
    ("rep", repeat),
    ("reverse", |vm, given| change(vm, &given, |text| text.iter().rev().copied().collect())),
    ("sub", sub),
    ("upper", |vm, given| change(vm, &given, |text| text.to_ascii_uppercase())),
];
/// Which of them, in which family.
const GMATCH_NEXT: Value = Value::Native(1, 6);

fn change(vm: &mut Vm<'_>, given: &[Value], changed: fn(&[u8]) -> Vec<u8>) -> Results {
    let text = args::text(vm, given, 0)?;
    vm.room(text.len())?;
    one(vm.string(changed(&text))?)
}

/// A position counted from the end if it is negative, 0 being before the first.
fn place(position: i64, length: usize) -> usize {
    let place = if position < 0 { position.saturating_add(length as i64 + 1) } else { position };
    usize::try_from(place).unwrap_or(0)
}

/// The bytes from one position to another, both included.
fn part(text: &[u8], from: i64, to: i64) -> &[u8] {
    let from = place(from, text.len()).max(1);
    let to = place(to, text.len()).min(text.len());
    if from <= to { &text[from - 1..to] } else { &[] }
}

fn sub(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let text = args::text(vm, &given, 0)?;
    let part = part(&text, args::integer(vm, &given, 1)?, args::integer_or(vm, &given, 2, -1)?);
    one(vm.string(part.to_vec())?)
}

fn byte(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let text = args::text(vm, &given, 0)?;
    let from = args::integer_or(vm, &given, 1, 1)?;
    let from = place(from, text.len()) as i64;
    let part = part(&text, from, args::integer_or(vm, &given, 2, from)?);
    vm.spend(part.len())?;
    if part.len() >= 8_000 {
        return Err(Fault::Text("string slice too long".into()));
    }
    Ok(part.iter().map(|byte| Value::Number((*byte).into())).collect())
}

fn char(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let byte = |i| {
        let code = u8::try_from(args::integer(vm, &given, i)?);
        code.map_err(|_| Fault::Argument(i + 1, "invalid value".into()))
    };
    let bytes = (0..given.len()).map(byte).collect::<Result<Vec<u8>, Fault>>()?;
    one(vm.heap.string(bytes))
}

fn repeat(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let text = args::text(vm, &given, 0)?;
    let count = usize::try_from(args::integer(vm, &given, 1)?).unwrap_or(0);
    vm.room(text.len().saturating_mul(count))?;
    let count = if text.is_empty() { 0 } else { count };
    one(vm.string(text.repeat(count))?)
}

/// The value of a capture; the whole match, if the pattern captures nothing.
fn captured(heap: &Heap, subject: &[u8], capture: Capture) -> Result<Value, Fault> {
    match capture {
        Capture::Part(start, end) => Ok(heap.string(&subject[start..end])),
        Capture::Place(at) => Ok(Value::Number((at + 1) as f64)),
        Capture::Open(_) => Err(Fault::Text("unfinished capture".into())),
    }
}

fn all_captured(matcher: &mut Matcher<'_, '_, '_>, whole: (usize, usize)) -> Results {
    if matcher.vm.edition.is_strict() {
        // Captures may lie within each other, and each is a copy.
        let length = |it: &Capture| if let Capture::Part(from, to) = it { to - from } else { 0 };
        let bytes = matcher.captures.iter().map(length).sum();
        matcher.vm.room(bytes)?;
        matcher.vm.read(bytes)?;
    }
    let (heap, subject) = (&matcher.vm.heap, matcher.subject);
    if matcher.captures.is_empty() {
        return one(captured(heap, subject, Capture::Part(whole.0, whole.1))?);
    }
    matcher.captures.iter().map(|capture| captured(heap, subject, *capture)).collect()
}

fn search(vm: &mut Vm<'_>, given: &[Value], find: bool) -> Results {
    let (text, pattern) = (args::text(vm, given, 0)?, args::text(vm, given, 1)?);
    let start =
        place(args::integer_or(vm, given, 2, 1)?, text.len()).saturating_sub(1).min(text.len());
    let plain = given.get(3).is_some_and(Value::is_true);
    vm.read(pattern.len())?;
    let special = pattern.iter().any(|byte| b"^$*+?.([%-".contains(byte));
    if find && (plain || !special) {
        let (rest, pays_first) = (text.len() - start, vm.edition < Edition::Third);
        vm.spend(if pays_first { rest / 8 } else { 0 })?;
        let found = match pattern.len() {
            0 => Some(0),
            _ => position(vm, &text[start..], &pattern)?,
        };
        vm.spend(if pays_first { 0 } else { found.unwrap_or(rest) / 8 })?;
        return Ok(match found {
            Some(at) => {
                let first = start + at + 1;
                [first, first + pattern.len() - 1].map(|at| Value::Number(at as f64)).into()
            }
            None => vec![Value::Nil],
        });
    }
    let anchored = pattern.first() == Some(&b'^');
    let from = usize::from(anchored);
    let last = if anchored { start } else { text.len() };
    let mut matcher = Matcher::new(vm, &text, &pattern);
    for at in start..=last {
        matcher.captures.clear();
        if let Some(end) = matcher.matches(at, from)? {
            let mut results = Vec::new();
            if find {
                results.extend([at + 1, end].map(|at| Value::Number(at as f64)));
            }
            if !find || !matcher.captures.is_empty() {
                results.extend(all_captured(&mut matcher, (at, end))?);
            }
            return Ok(results);
        }
    }
    one(Value::Nil)
}

/// Where `part` is in `text`. Candidates are found by their first byte.
fn position(vm: &mut Vm<'_>, text: &[u8], part: &[u8]) -> Result<Option<usize>, Fault> {
    for (at, there) in text.windows(part.len()).enumerate().filter(|(_, there)| there[0] == part[0])
    {
        let same = there.iter().zip(part).take_while(|(one, other)| one == other).count();
        if same == part.len() {
            return Ok(Some(at));
        }
        vm.spend(same / 8)?;
    }
    Ok(None)
}

/// The iterator's state is a table: subject, pattern, and where to go on.
fn gmatch(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (text, pattern) = (args::text(vm, &given, 0)?, args::text(vm, &given, 1)?);
    vm.read(text.len() + pattern.len())?;
    let state = vec![vm.heap.string(text), vm.heap.string(pattern), Value::Number(0.0)];
    let state = vm.heap.list(state);
    let meta = vm.heap.table();
    meta.set_field("__call", GMATCH_NEXT);
    state.set_meta(Some(meta));
    one(Value::Table(state))
}

fn gmatch_next(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let state = args::table(&given, 0)?.clone();
    let parts = [state.at(1), state.at(2)];
    let (text, pattern) = (args::text(vm, &parts, 0)?, args::text(vm, &parts, 1)?);
    let start = usize::try_from(args::integer(vm, &[state.at(3)], 0)?).unwrap_or(usize::MAX);
    let mut matcher = Matcher::new(vm, &text, &pattern);
    for at in start..=text.len() {
        matcher.captures.clear();
        if let Some(end) = matcher.matches(at, 0)? {
            let next = if end == at { end + 1 } else { end };
            state.set(&Value::Number(3.0), Value::Number(next as f64));
            return all_captured(&mut matcher, (at, end));
        }
    }
    one(Value::Nil)
}

fn gsub(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (text, pattern) = (args::text(vm, &given, 0)?, args::text(vm, &given, 1)?);
    let with = given.get(2).cloned().unwrap_or(Value::Nil);
    if matches!(with, Value::Nil | Value::Null | Value::Bool(_)) {
        let kind = given.get(2).map_or("no value", Value::kind);
        return Err(Fault::Argument(3, format!("string/function/table expected, got {kind}")));
    }
    let most = args::integer_or(vm, &given, 3, i64::MAX)?;
    let anchored = pattern.first() == Some(&b'^');
    let (mut out, mut at, mut count) = (Vec::new(), 0, 0);
    while count < most {
        let mut matcher = Matcher::new(vm, &text, &pattern);
        let end = matcher.matches(at, usize::from(anchored))?;
        if let Some(end) = end {
            count += 1;
            let captures = all_captured(&mut matcher, (at, end))?;
            let new = replacement(vm, &with, captures, &text[at..end])?;
            vm.room(out.len() + new.len())?;
            vm.spend(new.len() / 16)?;
            out.extend_from_slice(&new);
        }
        match end {
            Some(end) if end > at => at = end,
            _ if at < text.len() => {
                out.push(text[at]);
                at += 1;
            }
            _ => break,
        }
        if anchored {
            break;
        }
    }
    out.extend_from_slice(text.get(at..).unwrap_or_default());
    Ok(vec![vm.string(out)?, Value::Number(count as f64)])
}

/// What a match is replaced with.
fn replacement(
    vm: &mut Vm<'_>,
    with: &Value,
    captures: Vec<Value>,
    whole: &[u8],
) -> Result<Vec<u8>, Fault> {
    let new = match with {
        Value::Table(_) => vm.index(with, &captures[0])?,
        Value::String(_) | Value::Number(_) => {
            vm.spell(with)?;
            let template = with.to_bytes().expect("it has some");
            vm.spend(template.len() / 16)?;
            return fill(vm, &template, &captures, whole);
        }
        function => vm.call(function, captures)?.into_iter().next().unwrap_or(Value::Nil),
    };
    vm.spell(&new)?;
    match new.to_bytes() {
        Some(bytes) => Ok(bytes.into_owned()),
        None if !new.is_true() => Ok(whole.to_vec()),
        None => Err(Fault::Text(format!("invalid replacement value (a {})", new.kind()))),
    }
}

fn fill(
    vm: &mut Vm<'_>,
    template: &[u8],
    captures: &[Value],
    whole: &[u8],
) -> Result<Vec<u8>, Fault> {
    let (mut out, mut bytes) = (Vec::new(), template.iter());
    while let Some(byte) = bytes.next() {
        vm.room(out.len())?;
        match (byte, if *byte == b'%' { bytes.next() } else { None }) {
            (b'%', Some(b'0')) => out.extend_from_slice(whole),
            (b'%', Some(digit)) if digit.is_ascii_digit() => {
                let capture = captures.get(usize::from(digit - b'1'));
                let invalid = || vm.wasted(out.len(), Fault::Text("invalid capture index".into()));
                let capture = capture.ok_or_else(invalid)?;
                out.extend_from_slice(&capture.to_bytes().expect("a string or a place"));
            }
            (b'%', other) => out.extend(other),
            (byte, _) => out.push(*byte),
        }
    }
    Ok(out)
}
