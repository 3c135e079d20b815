//! Byte strings one after the other, each behind its length: what small collections and the leaves of large ones
//! are made of. A string costs its bytes and one more, and all of them one allocation.

use wire::{Reader, Wire};

/// `W` strings are an element: a field and its value, or a member alone.
pub(crate) type Element<'a, const W: usize> = [&'a [u8]; W];

/// Elements in one buffer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Run<const W: usize> {
    bytes: Vec<u8>,
    len: u32,
    /// If not 0, every element takes so many bytes, as ids and numbers mostly do: then none is looked for.
    each: u32,
}

/// A buffer that is full grows by this part of itself, not to twice its size: most runs stay as they are.
const SLACK: usize = 16;
/// But by so many bytes once it has them: else a run of short elements would be moved for nearly each.
const LEAST_SLACK: usize = 24;
/// One that is half empty, and so many bytes more, shrinks: every bound on memory goes by length.
const MOST_SLACK: usize = 64;

/// The first string, and what follows it. Most are short, and whoever looks for one passes many.
#[inline]
fn split(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes {
        [len @ 0..0x80, rest @ ..] => rest.split_at(usize::from(*len)),
        _ => split_long(bytes),
    }
}

#[cold]
fn split_long(bytes: &[u8]) -> (&[u8], &[u8]) {
    let mut from = Reader::new(bytes);
    let part = from.bytes().expect("a run holds whole strings");
    (part, &bytes[bytes.len() - from.remaining()..])
}

/// How many bytes an element takes in a run.
pub(crate) fn cost<const W: usize>(element: &Element<'_, W>) -> usize {
    let prefix = |len: usize| (usize::BITS - (len | 1).leading_zeros()).div_ceil(7) as usize;
    element.iter().map(|part| prefix(part.len()) + part.len()).sum()
}

impl<const W: usize> Run<W> {
    /// How many elements there are.
    pub(crate) fn len(&self) -> usize {
        self.len as usize
    }

    /// How many bytes they take.
    pub(crate) fn bytes_len(&self) -> usize {
        self.bytes.len()
    }

    /// Each string behind its length.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// From the first to the last.
    pub(crate) fn iter(&self) -> Elements<'_, W> {
        Elements { rest: &self.bytes }
    }

    /// Element `at`. Panics if there is none.
    pub(crate) fn get(&self, at: usize) -> Element<'_, W> {
        within(&self.bytes[self.offset(at)..]).next().expect("an element of the run")
    }

    /// The element whose first string is `key`, and its index.
    pub(crate) fn find(&self, key: &[u8]) -> Option<(usize, Element<'_, W>)> {
        // The ends first: keys that belong together mostly begin alike.
        let is = |one: &[u8]| one.last() == key.last() && one == key;
        self.iter().enumerate().find(|(_, element)| is(element[0]))
    }

    /// The count and the elements, as a collection is written.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.len().encode(out);
        out.extend_from_slice(&self.bytes);
    }

    /// Where element `at` begins; the end of the bytes for the one after the last.
    fn offset(&self, at: usize) -> usize {
        if at == self.len() {
            return self.bytes.len();
        }
        if self.each > 0 {
            return at * self.each as usize;
        }
        let rest = (0..at * W).fold(&self.bytes[..], |rest, _| split(rest).1);
        self.bytes.len() - rest.len()
    }

    /// Puts an element before element `at`.
    pub(crate) fn insert(&mut self, at: usize, element: &Element<'_, W>) {
        self.insert_at(self.offset(at), element);
    }

    fn insert_at(&mut self, offset: usize, element: &Element<'_, W>) {
        let (len, more) = (self.bytes.len(), cost(element));
        if self.bytes.capacity() < len + more {
            self.bytes.reserve_exact(more + (len / SLACK).max(len.min(LEAST_SLACK)));
        }
        put(element, &mut self.bytes);
        assert_eq!(self.bytes.len(), len + more, "an element costs what was counted");
        if offset < len {
            self.bytes[offset..].rotate_right(more);
        }
        let alike = self.len == 0 || self.each as usize == more;
        self.each = if alike { u32::try_from(more).unwrap_or(0) } else { 0 };
        self.len += 1;
    }

    /// Removes the elements of a range, after `each` has seen them.
    pub(crate) fn remove(&mut self, from: usize, to: usize, each: impl FnMut(Element<'_, W>)) {
        self.remove_at(self.offset(from), to - from, each);
    }

    fn remove_at(&mut self, offset: usize, count: usize, each: impl FnMut(Element<'_, W>)) {
        let mut from = within(&self.bytes[offset..]);
        from.by_ref().take(count).for_each(each);
        let end = self.bytes.len() - from.rest.len();
        self.bytes.drain(offset..end);
        let left = self.bytes.len();
        if self.bytes.capacity() > 2 * left + MOST_SLACK {
            self.bytes.shrink_to(left + left / SLACK);
        }
        self.len -= u32::try_from(count).expect("a part of the run");
    }

    /// Puts an element where another is, after `each` has seen that.
    pub(crate) fn replace(
        &mut self,
        at: usize,
        element: &Element<'_, W>,
        mut each: impl FnMut(Element<'_, W>),
    ) {
        let mut offset = self.offset(at);
        let before = within(&self.bytes[offset..]).next().expect("an element of the run");
        each(before);
        if before.map(<[u8]>::len) != element.map(<[u8]>::len) {
            self.remove_at(offset, 1, |_| ());
            return self.insert_at(offset, element);
        }
        for part in element {
            offset += cost(&[part]);
            self.bytes[offset - part.len()..offset].copy_from_slice(part);
        }
    }

    /// Takes the elements from `at` on.
    pub(crate) fn split_off(&mut self, at: usize) -> Run<W> {
        let bytes = self.bytes.split_off(self.offset(at));
        self.bytes.shrink_to(self.bytes.len() + self.bytes.len() / SLACK);
        let len = self.len - u32::try_from(at).expect("a part of the run");
        self.len -= len;
        Run { bytes, len, each: self.each }
    }

    /// Puts the elements of another run behind these.
    pub(crate) fn append(&mut self, other: &Run<W>) {
        self.bytes.extend_from_slice(&other.bytes);
        self.len += other.len;
        if self.each != other.each {
            self.each = 0;
        }
    }
}

/// The elements in a string that [`put`] wrote. Panics at one that is not whole ([`is_whole`]).
pub(crate) fn within<const W: usize>(bytes: &[u8]) -> Elements<'_, W> {
    Elements { rest: bytes }
}

/// Writes an element behind others.
pub(crate) fn put<const W: usize>(element: &Element<'_, W>, into: &mut Vec<u8>) {
    element.iter().for_each(|part| {
        part.len().encode(into);
        into.extend_from_slice(part);
    });
}

/// Whether bytes from elsewhere are elements of `width` strings and nothing else.
pub(crate) fn is_whole(bytes: &[u8], width: usize) -> bool {
    let (mut from, mut count) = (Reader::new(bytes), 0);
    while from.remaining() > 0 {
        if from.bytes().is_err() {
            return false;
        }
        count += 1;
    }
    count % width == 0
}

/// The elements of a run, one after the other.
#[derive(Clone, Debug)]
pub(crate) struct Elements<'a, const W: usize> {
    rest: &'a [u8],
}

impl<'a, const W: usize> Iterator for Elements<'a, W> {
    type Item = Element<'a, W>;

    fn next(&mut self) -> Option<Element<'a, W>> {
        if self.rest.is_empty() {
            return None;
        }
        Some(core::array::from_fn(|_| {
            let (part, rest) = split(self.rest);
            self.rest = rest;
            part
        }))
    }
}

#[cfg(test)]
mod tests;
