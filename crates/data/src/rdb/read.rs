//! Lengths, strings, values. `None` anywhere means that the bytes are no such thing.

use super::stream::Form;
use super::{lzf, packed};
use crate::value::{Hash, Kind, List, Set, SortedSet, Value};
use alloc::borrow::Cow;
use stdx::Bytes;

/// What an element costs beside its bytes, while it is read and later.
const EACH: usize = 24;

/// The rest of a payload, and of the memory that it may take.
#[derive(Debug)]
pub(super) struct Source<'a> {
    rest: &'a [u8],
    pub(super) room: usize,
    /// No string unfolds to more.
    pub(super) longest: usize,
}

/// Strings one after the other, as a collection of the older forms has them.
pub(super) type Items = Vec<Vec<u8>>;

impl<'a> Source<'a> {
    pub(super) fn new(rest: &'a [u8], room: usize) -> Source<'a> {
        Source { rest, room, longest: room }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    pub(super) fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(count)?;
        self.rest = rest;
        Some(taken)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    pub(super) fn byte(&mut self) -> Option<u8> {
        self.array().map(|[byte]| byte)
    }

    /// A length, or (`Err`) how the string in its place is written.
    fn length_or_form(&mut self) -> Option<Result<usize, u8>> {
        let first = self.byte()?;
        let low = first & 0x3f;
        let length = match (first >> 6, low) {
            (0, _) => u64::from(low),
            (1, _) => u64::from(low) << 8 | u64::from(self.byte()?),
            (2, 0) => u32::from_be_bytes(self.array()?).into(),
            (2, 1) => u64::from_be_bytes(self.array()?),
            (2, _) => return None,
            _ => return Some(Err(low)),
        };
        usize::try_from(length).ok().map(Ok)
    }

    pub(super) fn length(&mut self) -> Option<usize> {
        self.length_or_form()?.ok()
    }

    /// Room for a string of `len` bytes is taken.
    pub(super) fn claim(&mut self, len: usize) -> Option<()> {
        self.room = self.room.checked_sub(len.checked_add(EACH)?)?;
        Some(())
    }

    pub(super) fn string(&mut self) -> Option<Cow<'a, [u8]>> {
        let number = match self.length_or_form()? {
            Ok(len) => {
                self.claim(len)?;
                return self.take(len).map(Cow::Borrowed);
            }
            Err(0) => i64::from(i8::from_le_bytes(self.array()?)),
            Err(1) => i64::from(i16::from_le_bytes(self.array()?)),
            Err(2) => i64::from(i32::from_le_bytes(self.array()?)),
            Err(3) => {
                let (folded, len) = (self.length()?, self.length()?);
                self.claim(len).filter(|()| len <= self.longest)?;
                return lzf::unfold(self.take(folded)?, len).map(Cow::Owned);
            }
            Err(_) => return None,
        };
        self.claim(0)?;
        Some(Cow::Owned(number.to_string().into_bytes()))
    }

    /// So many strings. Each takes a byte at least, so the count needs no bound of its own.
    fn strings(&mut self, count: usize) -> Option<Items> {
        (0..count).map(|_| self.string().map(Cow::into_owned)).collect()
    }

    /// What a small collection in one string holds.
    pub(super) fn unpacked(
        &mut self,
        unpack: fn(&mut Source<'_>) -> Option<Items>,
    ) -> Option<Items> {
        let packed = self.string()?;
        let mut from = Source::new(&packed, self.room);
        let Some(items) = unpack(&mut from) else {
            self.room = from.room;
            return None;
        };
        items.iter().try_for_each(|item| self.claim(item.len()))?;
        from.is_empty().then_some(items)
    }

    /// The nodes of a list; of the newer form, some are one long element.
    fn nodes(&mut self, newer: bool) -> Option<Items> {
        const PLAIN: usize = 1;
        const PACKED: usize = 2;
        let mut all = Vec::new();
        for _ in 0..self.length()? {
            match newer.then(|| self.length()) {
                None => all.extend(self.unpacked(packed::ziplist)?),
                Some(Some(PLAIN)) => all.push(self.string()?.into_owned()),
                Some(Some(PACKED)) => all.extend(self.unpacked(packed::listpack)?),
                Some(_) => return None,
            }
        }
        Some(all)
    }

    /// Members with scores, written out or as a float has them.
    fn scored(&mut self, binary: bool) -> Option<Value> {
        let mut set = SortedSet::default();
        for _ in 0..self.length()? {
            let member = self.string()?;
            let score = if binary { f64::from_le_bytes(self.array()?) } else { self.score()? };
            add(&mut set, &member, score)?;
        }
        Some(set.into_value())
    }

    fn score(&mut self) -> Option<f64> {
        match self.byte()? {
            253 => None, // Not a number.
            254 => Some(f64::INFINITY),
            255 => Some(f64::NEG_INFINITY),
            len => crate::number::float(self.take(len.into())?),
        }
    }

    /// A value: its type and form, and what that says.
    pub(super) fn value(&mut self) -> Option<Value> {
        match self.byte()? {
            0 => Some(Value::String(Bytes::from(&*self.string()?))),
            1 => {
                let count = self.length()?;
                self.strings(count).map(list)
            }
            2 => {
                let count = self.length()?;
                set(&self.strings(count)?)
            }
            3 => self.scored(false),
            4 => {
                let count = self.length()?.checked_mul(2)?;
                hash(&self.strings(count)?)
            }
            5 => self.scored(true),
            9 => hash(&self.unpacked(packed::zipmap)?),
            10 => self.unpacked(packed::ziplist).map(list),
            11 => set(&self.unpacked(packed::integers)?),
            12 => sorted(&self.unpacked(packed::ziplist)?),
            13 => hash(&self.unpacked(packed::ziplist)?),
            14 => self.nodes(false).map(list),
            16 => hash(&self.unpacked(packed::listpack)?),
            17 => sorted(&self.unpacked(packed::listpack)?),
            18 => self.nodes(true).map(list),
            20 => set(&self.unpacked(packed::listpack)?),
            15 => self.stream(Form::Of5),
            19 => self.stream(Form::Of7),
            21 => self.stream(Form::Of72),
            _ => None, // Modules, fields that expire, and what a snapshot has beside values.
        }
    }
}

fn list(items: Items) -> Value {
    let mut list = List::default();
    items.into_iter().for_each(|item| list.insert(list.len(), &item));
    list.into_value()
}

fn set(items: &[Vec<u8>]) -> Option<Value> {
    let mut set = Set::default();
    items.iter().all(|item| set.insert(item)).then(|| set.into_value())
}

/// Fields and values in turns; each field once.
fn hash(items: &[Vec<u8>]) -> Option<Value> {
    let mut hash = Hash::default();
    let (pairs, odd) = items.as_chunks::<2>();
    let all = pairs.iter().all(|[field, value]| hash.set(field, value));
    (all && odd.is_empty()).then(|| hash.into_value())
}

fn sorted(items: &[Vec<u8>]) -> Option<Value> {
    let mut set = SortedSet::default();
    let (pairs, odd) = items.as_chunks::<2>();
    pairs
        .iter()
        .try_for_each(|[member, score]| add(&mut set, member, crate::number::float(score)?))?;
    odd.is_empty().then(|| set.into_value())
}

fn add(set: &mut SortedSet, member: &[u8], score: f64) -> Option<()> {
    (!score.is_nan() && set.set(member, score).is_none()).then_some(())
}
