//! A large collection from a table on disk, cut into [parts](super::parts) as it is. To make its trees first would
//! take a second for a million elements, in one step.

use super::parts::{LARGE, width};
use wire::{Reader, Wire};

/// Kind and version of the entry; kind, version and form of the value.
const HEAD: usize = 5;

/// The bytes of a whole entry.
#[derive(Clone, Debug)]
pub(crate) struct Encoded {
    bytes: Vec<u8>,
    /// Where its elements are. The entry's history is behind them.
    elements: core::ops::Range<usize>,
}

impl Encoded {
    /// Whether these bytes of an entry can be cut.
    pub(crate) fn is_large(entry: &[u8]) -> bool {
        matches!(entry, [_, _, 2..=6, _, LARGE, ..])
    }

    /// Whether these bytes of an entry take more than a few microseconds to decode.
    pub(crate) fn takes_long(entry: &[u8]) -> bool {
        matches!(entry, [_, _, 2..=6, ..]) && entry.len() > 256
    }

    /// Of such an entry, as the table wrote it.
    pub(crate) fn new(bytes: Vec<u8>) -> Encoded {
        let mut from = Reader::new(&bytes[HEAD..]);
        let count = from.count().expect("as the table wrote it");
        let first = bytes.len() - from.remaining();
        (0..count).for_each(|_| pass(&bytes, &mut from));
        Encoded { elements: first..bytes.len() - from.remaining(), bytes }
    }

    /// As [`crate::Entry::encode_part`], with places counted in bytes.
    pub(crate) fn encode_part(
        &self,
        at: usize,
        max_bytes: usize,
        out: &mut Vec<u8>,
    ) -> Option<usize> {
        let rest = &self.bytes[self.elements.clone()][at..];
        let (mut from, mut count, mut taken) = (Reader::new(rest), 0_usize, 0);
        while taken < max_bytes.min(rest.len()) {
            pass(&self.bytes, &mut from);
            (count, taken) = (count + 1, rest.len() - from.remaining());
        }
        let goes_on = taken < rest.len();
        out.push(if goes_on { crate::entry::PART } else { self.bytes[0] });
        out.extend_from_slice(&self.bytes[1..HEAD]);
        count.encode(out);
        out.extend_from_slice(&rest[..taken]);
        out.extend_from_slice(&self.bytes[self.elements.end..]);
        goes_on.then_some(at + taken)
    }
}

/// Over one element of `entry`.
fn pass(entry: &[u8], from: &mut Reader<'_>) {
    (0..width(entry[2])).for_each(|_| _ = from.bytes().expect("as the table wrote it"));
}
