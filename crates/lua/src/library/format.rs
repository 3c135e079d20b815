//! `string.format`, as C's `printf` writes numbers.

use super::{Results, args, one};
use crate::number::{general, integer, odd, scientific};
use crate::value::Value;
use crate::vm::{Fault, Vm};

/// What stands between `%` and its letter.
#[derive(Debug, Default)]
struct Directive {
    left: bool,
    plus: bool,
    blank: bool,
    alternate: bool,
    zeros: bool,
    width: usize,
    precision: Option<usize>,
}

pub(super) fn format(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    one(vm.build(|vm, out| write(vm, &given, out))?)
}

fn write(vm: &mut Vm<'_>, given: &[Value], out: &mut Vec<u8>) -> Result<(), Fault> {
    let template = args::text(vm, given, 0)?;
    let (mut rest, mut next) = (&template[..], 1);
    while let Some((byte, after)) = rest.split_first() {
        rest = after;
        if *byte != b'%' {
            out.push(*byte);
            continue;
        }
        if let Some(after) = rest.strip_prefix(b"%") {
            out.push(b'%');
            rest = after;
            continue;
        }
        let directive = Directive::read(&mut rest)?;
        let letter = rest.first().copied().unwrap_or(0);
        rest = rest.get(1..).unwrap_or_default();
        vm.surcharge(2)?;
        let text = directive.write(vm, letter, given, next)?;
        vm.room(out.len() + text.len())?;
        out.extend_from_slice(&text);
        next += 1;
    }
    Ok(())
}

fn digits(from: &mut &[u8]) -> Result<usize, Fault> {
    let count = from.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if count > 2 {
        return Err(Fault::Text("invalid format (width or precision too long)".into()));
    }
    let (digits, rest) = from.split_at(count);
    *from = rest;
    Ok(digits.iter().fold(0, |number, digit| number * 10 + usize::from(digit - b'0')))
}

impl Directive {
    fn read(from: &mut &[u8]) -> Result<Directive, Fault> {
        let mut read = Directive::default();
        for count in 0.. {
            let flag = match from.first() {
                Some(b'-') => &mut read.left,
                Some(b'+') => &mut read.plus,
                Some(b' ') => &mut read.blank,
                Some(b'#') => &mut read.alternate,
                Some(b'0') => &mut read.zeros,
                _ => break,
            };
            *flag = true;
            *from = &from[1..];
            if count == 5 {
                return Err(Fault::Text("invalid format (repeated flags)".into()));
            }
        }
        read.width = digits(from)?;
        if let Some(rest) = from.strip_prefix(b".") {
            *from = rest;
            read.precision = Some(digits(from)?);
        }
        Ok(read)
    }

    fn write(
        &self,
        vm: &mut Vm<'_>,
        letter: u8,
        given: &[Value],
        i: usize,
    ) -> Result<Vec<u8>, Fault> {
        let precision = self.precision.unwrap_or(6);
        let mut number = |text: fn(f64, &Directive, usize) -> String| {
            let value = args::number(vm, given, i)?;
            vm.spell(&Value::Number(value))?;
            vm.surcharge(precision)?;
            let text = if value.is_finite() {
                text(value.abs(), self, precision)
            } else {
                odd(value.abs()).into()
            };
            let text = text.trim_start_matches('-').to_string();
            let negative = value.is_nan() || value.is_sign_negative();
            Ok(self.signed(negative, text, value.is_finite()))
        };
        let text = match letter {
            b'c' => vec![args::integer(vm, given, i)? as u8],
            b'd' | b'i' => {
                let value = args::integer(vm, given, i)?;
                self.signed(
                    value < 0,
                    self.whole(value.unsigned_abs().to_string()),
                    self.precision.is_none(),
                )
            }
            b'u' | b'o' | b'x' | b'X' => {
                let value = args::number(vm, given, i)?;
                // What is too large for 63 bits may still fit into 64.
                let bits = if value < 0.0 { integer(value).cast_unsigned() } else { value as u64 };
                let (prefix, digits) = match letter {
                    b'u' => ("", bits.to_string()),
                    b'o' => ("0", format!("{bits:o}")),
                    b'x' => ("0x", format!("{bits:x}")),
                    _ => ("0X", format!("{bits:X}")),
                };
                let prefix = if self.alternate && bits != 0 { prefix } else { "" };
                self.filled(prefix, self.whole(digits), self.precision.is_none())
            }
            b'e' => number(|value, _, precision| scientific(value, precision))?,
            b'E' => {
                number(|value, _, precision| scientific(value, precision))?.to_ascii_uppercase()
            }
            b'f' => number(|value, _, precision| format!("{value:.precision$}"))?,
            b'g' => number(|value, this, precision| general(value, precision, this.alternate))?,
            b'G' => number(|value, this, precision| general(value, precision, this.alternate))?
                .to_ascii_uppercase(),
            b'q' | b's' => {
                let text = args::text(vm, given, i)?;
                vm.spell(&given[i])?;
                if letter == b'q' {
                    vm.toll(0, text.len() + 3 * text.iter().filter(|byte| **byte == 0).count())?;
                    return Ok(quoted(&text));
                }
                text[..text.len().min(self.precision.unwrap_or(usize::MAX))].to_vec()
            }
            other => {
                let option = char::from(other);
                return Err(Fault::Text(format!("invalid option '%{option}' to 'format'")));
            }
        };
        Ok(self.padded(text))
    }

    /// An integer's digits: at least as many as the precision says.
    fn whole(&self, digits: String) -> String {
        match self.precision {
            Some(0) if digits == "0" => String::new(),
            Some(least) => format!("{digits:0>least$}"),
            None => digits,
        }
    }

    fn signed(&self, negative: bool, digits: String, zeros: bool) -> Vec<u8> {
        let sign = match () {
            () if negative => "-",
            () if self.plus => "+",
            () if self.blank => " ",
            () => "",
        };
        self.filled(sign, digits, zeros)
    }

    /// With zeros between the sign and the digits, if they are asked for and `may` be there.
    fn filled(&self, sign: &str, digits: String, may: bool) -> Vec<u8> {
        let width =
            if self.zeros && !self.left && may { self.width.saturating_sub(sign.len()) } else { 0 };
        format!("{sign}{digits:0>width$}").into_bytes()
    }

    fn padded(&self, text: Vec<u8>) -> Vec<u8> {
        let blanks = vec![b' '; self.width.saturating_sub(text.len())];
        if self.left { [text, blanks].concat() } else { [blanks, text].concat() }
    }
}

/// As Lua reads it back.
fn quoted(text: &[u8]) -> Vec<u8> {
    let mut out = vec![b'"'];
    for byte in text {
        match byte {
            b'"' | b'\\' | b'\n' => out.extend([b'\\', *byte]),
            b'\r' => out.extend(b"\\r"),
            0 => out.extend(b"\\000"),
            other => out.push(*other),
        }
    }
    out.push(b'"');
    out
}
