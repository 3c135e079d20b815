//! A reply as bytes for a client.

use super::{Reply, Version};
use alloc::string::String;
use alloc::vec::Vec;

/// `value` in decimal, without going through `core::fmt` (a third of the cost of a small reply).
fn decimal(value: u64, out: &mut Vec<u8>) {
    let mut digits = [0u8; 20];
    let mut at = digits.len();
    let mut rest = value;
    loop {
        at -= 1;
        digits[at] = b'0' + (rest % 10) as u8;
        rest /= 10;
        if rest == 0 {
            break;
        }
    }
    // One by one: a copy would read at once what was just written in pieces, and wait for it.
    digits[at..].iter().for_each(|digit| out.push(*digit));
}

/// `<kind><count>\r\n`
#[inline]
pub(super) fn header(kind: u8, count: usize, out: &mut Vec<u8>) {
    let digit = |worth: usize| b'0' + (count / worth % 10) as u8;
    match count {
        0..10 => out.extend_from_slice(&[kind, digit(1), b'\r', b'\n']),
        10..100 => out.extend_from_slice(&[kind, digit(10), digit(1), b'\r', b'\n']),
        100..1000 => out.extend_from_slice(&[kind, digit(100), digit(10), digit(1), b'\r', b'\n']),
        _ => {
            out.push(kind);
            decimal(count as u64, out);
            out.extend_from_slice(b"\r\n");
        }
    }
}

/// `$<length>\r\n<bytes>\r\n`
#[inline]
pub(super) fn bulk(bytes: &[u8], out: &mut Vec<u8>) {
    out.reserve(bytes.len() + 16);
    header(b'$', bytes.len(), out);
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}

/// A command as a client sends it: an array of bulk strings.
pub fn command(words: &[&[u8]], out: &mut Vec<u8>) {
    header(b'*', words.len(), out);
    words.iter().for_each(|word| bulk(word, out));
}

/// Something that answers no command: a push, which a client of RESP2 reads as an array.
pub fn push(items: &[Reply], version: Version, out: &mut Vec<u8>) {
    all(if version == Version::Resp3 { b'>' } else { b'*' }, items, version, out);
}

/// What stands before a reply in RESP3 and says more about it; clients that do not ask for it skip it.
pub fn attribute(pairs: &[(Reply, Reply)], out: &mut Vec<u8>) {
    header(b'|', pairs.len(), out);
    for (name, value) in pairs {
        name.encode(Version::Resp3, out);
        value.encode(Version::Resp3, out);
    }
}

/// `<kind><text>\r\n`; a line break inside would let a value forge replies, so it becomes a space.
fn line(kind: u8, text: &str, out: &mut Vec<u8>) {
    out.push(kind);
    if text.bytes().any(|b| b == b'\r' || b == b'\n') {
        let clean: String = text.replace(['\r', '\n'], " ");
        out.extend_from_slice(clean.as_bytes());
    } else {
        out.extend_from_slice(text.as_bytes());
    }
    out.extend_from_slice(b"\r\n");
}

impl Reply {
    /// Appends the reply as a client of `version` reads it.
    pub fn encode(&self, version: Version, out: &mut Vec<u8>) {
        let three = version == Version::Resp3;
        match self {
            Reply::Simple(text) if text == "OK" => out.extend_from_slice(b"+OK\r\n"),
            Reply::Simple(text) => line(b'+', text, out),
            Reply::Error(text) => line(b'-', text, out),
            Reply::Int(value) => int(*value, out),
            Reply::Bulk(bytes) => bulk(bytes, out),
            Reply::Null | Reply::NullArray if three => out.extend_from_slice(b"_\r\n"),
            Reply::Null => out.extend_from_slice(b"$-1\r\n"),
            Reply::NullArray => out.extend_from_slice(b"*-1\r\n"),
            Reply::Bool(value) if three => {
                out.extend_from_slice(if *value { b"#t\r\n" } else { b"#f\r\n" });
            }
            Reply::Bool(value) => int(i64::from(*value), out),
            Reply::Double(text) if three => line(b',', text, out),
            Reply::Double(text) => bulk(text.as_bytes(), out),
            Reply::Array(items) => all(b'*', items, version, out),
            Reply::Set(items) => all(if three { b'~' } else { b'*' }, items, version, out),
            Reply::Named(pairs) if !three => {
                header(b'*', pairs.len(), out);
                for (name, value) in pairs {
                    header(b'*', 2, out);
                    name.encode(version, out);
                    value.encode(version, out);
                }
            }
            Reply::Map(pairs) | Reply::Named(pairs) => {
                let (kind, each) = if three { (b'%', 1) } else { (b'*', 2) };
                header(kind, pairs.len() * each, out);
                for (key, value) in pairs {
                    key.encode(version, out);
                    value.encode(version, out);
                }
            }
            Reply::Pairs(pairs) => {
                header(b'*', if three { pairs.len() } else { pairs.len() * 2 }, out);
                for (one, other) in pairs {
                    if three {
                        header(b'*', 2, out);
                    }
                    one.encode(version, out);
                    other.encode(version, out);
                }
            }
            Reply::Verbatim(text) if three => {
                header(b'=', text.len() + 4, out);
                out.extend_from_slice(b"txt:");
                out.extend_from_slice(text.as_bytes());
                out.extend_from_slice(b"\r\n");
            }
            Reply::Verbatim(text) => bulk(text.as_bytes(), out),
        }
    }
}

fn int(value: i64, out: &mut Vec<u8>) {
    out.push(b':');
    if value < 0 {
        out.push(b'-');
    }
    decimal(value.unsigned_abs(), out);
    out.extend_from_slice(b"\r\n");
}

fn all(kind: u8, items: &[Reply], version: Version, out: &mut Vec<u8>) {
    header(kind, items.len(), out);
    for item in items {
        item.encode(version, out);
    }
}
