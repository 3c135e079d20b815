//! `cjson`, as lua-cjson 2.1 with the settings it comes with.

use super::{Results, Run, args, one};
use crate::heap::Heap;
use crate::number;
use crate::table::Table;
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) static ALL: &[(&str, Run)] = &[("decode", decode), ("encode", encode)];

const DEPTH: usize = 1_000;

fn fail<T>(text: impl Into<String>) -> Result<T, Fault> {
    Err(Fault::Text(text.into()))
}

fn encode(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    if given.len() != 1 {
        return Err(Fault::Argument(1, "expected 1 argument".into()));
    }
    one(vm.build(|vm, out| write(vm, &given[0], out, 0))?)
}

fn write(vm: &mut Vm<'_>, value: &Value, out: &mut Vec<u8>, depth: usize) -> Result<(), Fault> {
    vm.spend(1)?;
    vm.room(out.len())?;
    vm.spell(value)?;
    match value {
        Value::Nil | Value::Null => out.extend(b"null"),
        Value::Bool(value) => out.extend(value.to_string().as_bytes()),
        Value::Number(number) if !number.is_finite() => {
            return fail("Cannot serialise number: must not be NaN or Inf");
        }
        Value::Number(number) => out.extend(number::show(*number).as_bytes()),
        Value::String(text) => {
            vm.spend(text.len() / 16)?;
            quote(vm, text, out)?;
        }
        Value::Table(_) if depth == DEPTH => {
            return fail(format!("Cannot serialise, excessive depth ({})", DEPTH + 1));
        }
        Value::Table(table) => match length(vm, table)? {
            Some(length) => {
                out.push(b'[');
                for place in 1..=length {
                    if place > 1 {
                        out.push(b',');
                    }
                    write(vm, &table.at(place), out, depth + 1)?;
                }
                out.push(b']');
            }
            None => write_object(vm, table, out, depth)?,
        },
        other => return fail(format!("Cannot serialise {}: type not supported", other.kind())),
    }
    Ok(())
}

fn write_object(
    vm: &mut Vm<'_>,
    table: &Table,
    out: &mut Vec<u8>,
    depth: usize,
) -> Result<(), Fault> {
    out.push(b'{');
    let (mut key, mut first) = (Value::Nil, true);
    while let Some((next, value)) = vm.next(table, &key)? {
        if !core::mem::take(&mut first) {
            out.push(b',');
        }
        vm.spell(&next)?;
        match &next {
            Value::Number(number) => {
                out.extend(format!("\"{}\"", number::show(*number)).as_bytes());
            }
            Value::String(name) => quote(vm, name, out)?,
            _ => return fail("Cannot serialise table: table key must be a number or string"),
        }
        out.push(b':');
        write(vm, &value, out, depth + 1)?;
        key = next;
    }
    out.push(b'}');
    Ok(())
}

/// How long a table is as an array, if it is one: its keys are positions, most of them taken.
fn length(vm: &mut Vm<'_>, table: &Table) -> Result<Option<usize>, Fault> {
    const SAFE: usize = 10;
    const RATIO: usize = 2;
    let (mut key, mut highest, mut count) = (Value::Nil, 0, 0);
    while let Some((next, _)) = vm.next(table, &key)? {
        vm.spend(1)?;
        match next {
            Value::Number(number) if number >= 1.0 && number == libm::floor(number) => {
                highest = highest.max(number as usize);
            }
            _ => return Ok(None),
        }
        count += 1;
        key = next;
    }
    if highest > SAFE && highest > count * RATIO {
        return fail("Cannot serialise table: excessively sparse array");
    }
    Ok((count > 0).then_some(highest))
}

fn quote(vm: &mut Vm<'_>, text: &[u8], out: &mut Vec<u8>) -> Result<(), Fault> {
    if vm.edition >= stdx::Edition::Sixth {
        let long = text.iter().filter(|it| matches!(it, 0..=7 | 11 | 14..=31 | 127)).count();
        vm.room(out.len() + text.len() + 5 * long)?;
    }
    let hex = |digit: u8| b"0123456789abcdef"[usize::from(digit)];
    out.push(b'"');
    for byte in text {
        match byte {
            b'"' | b'\\' | b'/' => out.extend([b'\\', *byte]),
            8 => out.extend(b"\\b"),
            9 => out.extend(b"\\t"),
            10 => out.extend(b"\\n"),
            12 => out.extend(b"\\f"),
            13 => out.extend(b"\\r"),
            0..=31 | 127 => out.extend([b'\\', b'u', b'0', b'0', hex(byte >> 4), hex(byte & 15)]),
            other => out.push(*other),
        }
    }
    out.push(b'"');
    Ok(())
}

fn decode(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    if given.len() != 1 {
        return Err(Fault::Argument(1, "expected 1 argument".into()));
    }
    let text = args::text(vm, &given, 0)?;
    if text.len() > 1 && (text[0] == 0 || text[1] == 0) {
        return fail("JSON parser does not support UTF-16 or UTF-32");
    }
    vm.spend(text.len())?;
    let heap = vm.heap.clone();
    let mut reader = Reader { heap: &heap, vm, text: &text, at: 0, began: 0 };
    let first = reader.token()?;
    let value = reader.value(first, 0)?;
    match reader.token()? {
        Token::End => one(value),
        other => Err(reader.unexpected("the end", &other)),
    }
}

#[derive(Debug, PartialEq)]
enum Token {
    Sign(u8),
    Text(Vec<u8>),
    Number(f64),
    Bool(bool),
    Null,
    End,
    Wrong(&'static str),
}

struct Reader<'a, 'h> {
    heap: &'a Heap,
    vm: &'a mut Vm<'h>,
    text: &'a [u8],
    at: usize,
    began: usize,
}

impl Reader<'_, '_> {
    fn unexpected(&self, expected: &str, found: &Token) -> Fault {
        let found = match found {
            Token::Sign(b'{') => "T_OBJ_BEGIN",
            Token::Sign(b'}') => "T_OBJ_END",
            Token::Sign(b'[') => "T_ARR_BEGIN",
            Token::Sign(b']') => "T_ARR_END",
            Token::Sign(b':') => "T_COLON",
            Token::Sign(_) => "T_COMMA",
            Token::Text(_) => "T_STRING",
            Token::Number(_) => "T_NUMBER",
            Token::Bool(_) => "T_BOOLEAN",
            Token::Null => "T_NULL",
            Token::End => "T_END",
            Token::Wrong(what) => what,
        };
        Fault::Text(format!(
            "Expected {expected} but found {found} at character {}",
            self.began + 1
        ))
    }

    fn token(&mut self) -> Result<Token, Fault> {
        while matches!(self.text.get(self.at), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
        self.vm.room(0)?;
        self.began = self.at;
        let rest = &self.text[self.at..];
        let words = [
            (&b"true"[..], Token::Bool(true)),
            (b"false", Token::Bool(false)),
            (b"null", Token::Null),
        ];
        let Some(first) = rest.first() else { return Ok(Token::End) };
        if let Some((word, token)) = words.into_iter().find(|(word, _)| rest.starts_with(word)) {
            self.at += word.len();
            return Ok(token);
        }
        Ok(match first {
            b'{' | b'}' | b'[' | b']' | b':' | b',' => {
                self.at += 1;
                Token::Sign(*first)
            }
            b'"' => self.quoted(),
            _ => {
                let ends = |byte: &u8| !byte.is_ascii_alphanumeric() && !b"+-.".contains(byte);
                let length = rest.iter().position(ends).unwrap_or(rest.len());
                self.at += length;
                self.vm.toll(crate::price::rounding(&rest[..length]), 0)?;
                let number = if first == &b'+' { None } else { number::parse(&rest[..length]) };
                number.map_or(Token::Wrong("invalid token"), Token::Number)
            }
        })
    }

    fn quoted(&mut self) -> Token {
        let mut out = Vec::new();
        self.at += 1;
        while let Some(byte) = self.text.get(self.at) {
            self.at += 1;
            match byte {
                b'"' => return Token::Text(out),
                b'\\' => {
                    let Some(escaped) = self.text.get(self.at) else { break };
                    self.at += 1;
                    match escaped {
                        b'"' | b'\\' | b'/' => out.push(*escaped),
                        b'b' => out.push(8),
                        b'f' => out.push(12),
                        b'n' => out.push(b'\n'),
                        b'r' => out.push(b'\r'),
                        b't' => out.push(b'\t'),
                        b'u' => match self.unicode() {
                            Some(char) => out.extend(char.encode_utf8(&mut [0; 4]).as_bytes()),
                            None => return Token::Wrong("invalid unicode escape code"),
                        },
                        _ => return Token::Wrong("invalid escape code"),
                    }
                }
                other => out.push(*other),
            }
        }
        Token::Wrong("unexpected end of string")
    }

    /// What follows `\u`: one code, or two that are a pair.
    fn unicode(&mut self) -> Option<char> {
        let mut code = || {
            let digits = core::str::from_utf8(self.text.get(self.at..self.at + 4)?).ok()?;
            self.at += 4;
            u32::from_str_radix(digits, 16).ok()
        };
        let first = code()?;
        if !(0xd800..0xdc00).contains(&first) {
            return char::from_u32(first);
        }
        self.text[self.at..].starts_with(b"\\u").then_some(())?;
        self.at += 2;
        let digits = core::str::from_utf8(self.text.get(self.at..self.at + 4)?).ok()?;
        self.at += 4;
        let second = u32::from_str_radix(digits, 16).ok()?.checked_sub(0xdc00)?;
        char::from_u32(0x1_0000 + ((first - 0xd800) << 10) + second)
    }

    fn value(&mut self, token: Token, depth: usize) -> Result<Value, Fault> {
        Ok(match token {
            Token::Text(text) => self.heap.string(text),
            Token::Number(number) => Value::Number(number),
            Token::Bool(value) => Value::Bool(value),
            Token::Null => Value::Null,
            Token::Sign(b'{' | b'[') if depth == DEPTH => {
                let at = self.at;
                let depth = DEPTH + 1;
                return fail(format!(
                    "Found too many nested data structures ({depth}) at character {at}"
                ));
            }
            Token::Sign(b'{') => self.object(depth)?,
            Token::Sign(b'[') => self.array(depth)?,
            other => return Err(self.unexpected("value", &other)),
        })
    }

    fn object(&mut self, depth: usize) -> Result<Value, Fault> {
        let table = self.heap.table();
        let mut token = self.token()?;
        if token == Token::Sign(b'}') {
            return Ok(Value::Table(table));
        }
        loop {
            let Token::Text(name) = token else {
                return Err(self.unexpected("object key string", &token));
            };
            let colon = self.token()?;
            if colon != Token::Sign(b':') {
                return Err(self.unexpected("colon", &colon));
            }
            let first = self.token()?;
            let value = self.value(first, depth + 1)?;
            table.set(&self.heap.string(name), value);
            match self.token()? {
                Token::Sign(b'}') => return Ok(Value::Table(table)),
                Token::Sign(b',') => token = self.token()?,
                other => return Err(self.unexpected("comma or object end", &other)),
            }
        }
    }

    fn array(&mut self, depth: usize) -> Result<Value, Fault> {
        let mut values = Vec::new();
        let mut token = self.token()?;
        if token == Token::Sign(b']') {
            return Ok(Value::Table(self.heap.table()));
        }
        loop {
            values.push(self.value(token, depth + 1)?);
            self.vm.toll(0, 16 * values.len())?;
            match self.token()? {
                Token::Sign(b']') => return Ok(Value::Table(self.heap.list(values))),
                Token::Sign(b',') => token = self.token()?,
                other => return Err(self.unexpected("comma or array end", &other)),
            }
        }
    }
}
