//! What DUMP answers and RESTORE takes: a value in the form of Redis' snapshots, the version of that form, and a
//! checksum of both. All that Redis 7.2 writes is read, and as much of later ones; what is written are the oldest
//! forms, which every version reads and turns into what it likes best.
//!
//! | file | what |
//! | --- | --- |
//! | `read` | lengths, strings, values |
//! | `packed` | small collections in one string: listpacks, ziplists, zipmaps, sets of integers |
//! | `stream` | streams, with their groups |
//! | `lzf` | compressed strings |
//! | `write` | values as bytes |
//!
//! A payload comes from a client: nothing in it may panic, and what it unfolds to is bounded before it is made.

mod lzf;
mod packed;
mod read;
mod stream;
mod write;

use crate::value::Value;
use stdx::Edition;

/// Of Redis 7.0: what is written.
const VERSION: u16 = 10;
/// Of Redis 8.8. A payload of a later one is refused, as there.
const NEWEST: u16 = 14;
const FOOTER: usize = size_of::<u16>() + size_of::<u64>();

/// CRC-64 of Jones, bit by bit from the lowest one.
static CRC: [u64; 256] = {
    const POLYNOMIAL: u64 = 0x95ac_9329_ac4b_c9b5;
    let (mut table, mut byte) = ([0; 256], 0);
    while byte < 256 {
        let (mut sum, mut bit) = (byte as u64, 0);
        while bit < 8 {
            sum = if sum & 1 == 1 { (sum >> 1) ^ POLYNOMIAL } else { sum >> 1 };
            bit += 1;
        }
        table[byte] = sum;
        byte += 1;
    }
    table
};

fn checksum(bytes: &[u8]) -> u64 {
    let next = |sum: u64, byte: &u8| CRC[usize::from(sum as u8 ^ byte)] ^ (sum >> 8);
    bytes.iter().fold(0, next)
}

/// Adds version and checksum.
pub(crate) fn seal(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    let sum = checksum(&bytes);
    bytes.extend_from_slice(&sum.to_le_bytes());
    bytes
}

/// What is before version and checksum, if they are right.
pub(crate) fn open(payload: &[u8], edition: Edition) -> Option<&[u8]> {
    let (summed, sum) = payload.split_last_chunk()?;
    let (body, version) = summed.split_last_chunk()?;
    let known =
        u16::from_le_bytes(*version) <= if edition >= Edition::Eleventh { NEWEST } else { VERSION };
    (known && u64::from_le_bytes(*sum) == checksum(summed)).then_some(body)
}

/// A value as DUMP answers it.
pub(crate) fn dump(value: &Value) -> Vec<u8> {
    let mut out = Vec::with_capacity(value.bytes_len() + value.len() + 2 * FOOTER);
    write::value(value, &mut out);
    seal(out)
}

/// The value that a body of [`open`] is, if it is one and has no more than `most` bytes in memory. None of its
/// strings unfolds beyond `longest`: a snapshot does not cut them, and its chunks must fit a frame between nodes.
/// Else how many bytes it has unfolded in vain.
pub(crate) fn value(body: &[u8], most: usize, longest: usize) -> Result<Value, usize> {
    let mut from = read::Source::new(body, most);
    from.longest = longest;
    from.value().filter(|value| from.is_empty() && !value.is_gone()).ok_or(most - from.room)
}

/// Whether the form of such a body is known.
pub(crate) fn is_known(body: &[u8], edition: Edition) -> bool {
    edition >= Edition::Eleventh || !matches!(body, [20 | 21, ..])
}

/// What a snapshot has in front of a library of functions.
const LIBRARY: u8 = 245;

/// Libraries of functions, as FUNCTION DUMP answers them.
pub(crate) fn libraries<'a>(codes: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut out = Vec::new();
    for code in codes {
        out.push(LIBRARY);
        write::string(code, &mut out);
    }
    seal(out)
}

/// The texts of such libraries, if the body of [`open`] is that and they have no more than `most` bytes.
pub(crate) fn codes(body: &[u8], most: usize) -> Option<Vec<Vec<u8>>> {
    let (mut from, mut codes) = (read::Source::new(body, most), Vec::new());
    while !from.is_empty() {
        (from.byte()? == LIBRARY).then_some(())?;
        codes.push(from.string()?.into_owned());
    }
    Some(codes)
}

#[cfg(test)]
mod tests;
