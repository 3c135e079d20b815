//! Numbers as C reads and writes them, whatever the machine's C library.

/// As `%.14g`, which is how Lua shows a number.
pub(crate) fn show(number: f64) -> String {
    let whole = number as i64;
    if whole as f64 == number
        && whole.unsigned_abs() < 100_000_000_000_000
        && (whole != 0 || number.is_sign_positive())
    {
        return whole.to_string();
    }
    general(number, 14, false)
}

/// As `%.{precision}g`; `keep` is C's `#`.
pub fn general(number: f64, precision: usize, keep: bool) -> String {
    if !number.is_finite() {
        return odd(number).into();
    }
    let precision = precision.max(1);
    let scientific = format!("{number:.*e}", precision - 1);
    let (digits, exponent) = scientific.split_once('e').expect("it was asked for");
    let exponent: i32 = exponent.parse().expect("a number");
    let trim = |text: &str| match text.contains('.') && !keep {
        true => text.trim_end_matches('0').trim_end_matches('.').to_string(),
        false => text.to_string(),
    };
    if exponent < -4 || exponent >= precision as i32 {
        return trim(digits) + &power(exponent);
    }
    let places = (precision as i32 - 1 - exponent) as usize;
    trim(&format!("{number:.places$}"))
}

/// As `%.{precision}e`.
pub(crate) fn scientific(number: f64, precision: usize) -> String {
    if !number.is_finite() {
        return odd(number).into();
    }
    let text = format!("{number:.precision$e}");
    let (digits, exponent) = text.split_once('e').expect("it was asked for");
    digits.to_string() + &power(exponent.parse().expect("a number"))
}

fn power(exponent: i32) -> String {
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("e{sign}{:02}", exponent.unsigned_abs())
}

/// The sign of what is no number differs from machine to machine: here it has the one that x86 gives to 0/0.
pub(crate) fn odd(number: f64) -> &'static str {
    match () {
        () if number.is_nan() => "-nan",
        () if number > 0.0 => "inf",
        () => "-inf",
    }
}

/// No longer text is a number: each operation of a script may read one.
pub(crate) const LONGEST: usize = 1024;

/// A number as `strtod` reads it, with blanks around it and nothing else.
pub(crate) fn parse(text: &[u8]) -> Option<f64> {
    if text.len() > LONGEST {
        return None;
    }
    let text =
        core::str::from_utf8(text).ok()?.trim_matches([' ', '\t', '\n', '\r', '\x0b', '\x0c']);
    let (negative, digits) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    if digits.starts_with(['+', '-']) {
        return None;
    }
    let value = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(hex) => hexadecimal(hex)?,
        None => digits.parse().ok()?,
    };
    Some(if negative { -value } else { value })
}

fn hexadecimal(text: &str) -> Option<f64> {
    let (digits, exponent) = match text.split_once(['p', 'P']) {
        Some((digits, exponent)) => (digits, exponent.parse::<i32>().ok()?),
        None => (text, 0),
    };
    let (whole, part) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty() && part.is_empty() {
        return None;
    }
    let mut value = 0.0;
    for digit in whole.chars().chain(part.chars()) {
        value = value * 16.0 + f64::from(digit.to_digit(16)?);
    }
    let places = i32::try_from(part.len()).ok()?.checked_mul(4)?;
    Some(libm::scalbn(value, exponent.checked_sub(places)?))
}

/// What is no number has one form here: the sign and the rest of it would tell processors apart.
pub(crate) fn plain(number: f64) -> f64 {
    if number.is_nan() { f64::from_bits(0xfff8_0000_0000_0000) } else { number }
}

/// A number as an integer, cut off towards zero and held within 64 bits: where C leaves it to the machine, this does
/// not.
pub(crate) fn integer(number: f64) -> i64 {
    number as i64
}
