//! A collection as bytes: a form, a count, then the strings of its elements, each behind its length, in the order in
//! which they are kept. A large one may be cut anywhere between two elements; its parts are collections of the same
//! form, and each is read behind the one before.

use super::dict::Dict;
use super::run::Element;
use super::tree::Tree;
use super::{Collection, Hash, List, Set, SortedSet, Stream, Value};
use alloc::boxed::Box;
use alloc::vec::Vec;
use stdx::Bytes;
use wire::{Reader, Wire, WireError};

const VERSION: u8 = 1;
/// Few elements.
const SMALL: u8 = 0;
/// Many elements, or there once were.
pub(super) const LARGE: u8 = 1;
/// A small set in which only integers ever were.
const INTEGERS: u8 = 2;

/// How many strings an element has.
pub(super) fn width(kind: u8) -> usize {
    if matches!(kind, 2 | 4 | 6) { 2 } else { 1 }
}

impl Collection {
    /// As [`Value::encode_part`], without kind and form; how many elements it wrote.
    #[inline(never)]
    fn encode_from(&self, from: usize, max_bytes: usize, out: &mut Vec<u8>) -> usize {
        match self {
            Collection::Hash(hash) => keyed(&hash.0, from, max_bytes, out),
            Collection::Set(set) => keyed(&set.members, from, max_bytes, out),
            Collection::SortedSet(set) => part_of(&set.by_score, from, max_bytes, out),
            Collection::List(list) => part_of(&list.tree, from, max_bytes, out),
            Collection::Stream(stream) => part_of(&stream.records, from, max_bytes, out),
        }
    }
}

impl Value {
    /// Which kind and form of bytes it has.
    fn form(&self) -> (u8, u8) {
        let dict = |is_small| if is_small { SMALL } else { LARGE };
        let Value::Collection(collection) = self else { return (1, SMALL) };
        match &**collection {
            Collection::Hash(hash) => (2, dict(matches!(hash.0, Dict::Small(_)))),
            Collection::Set(set) if !set.mixed => (3, INTEGERS),
            Collection::Set(set) => (3, dict(matches!(set.members, Dict::Small(_)))),
            Collection::SortedSet(set) => (4, dict(set.by_member.is_none())),
            Collection::List(_) => (5, LARGE),
            Collection::Stream(_) => (6, LARGE),
        }
    }

    /// Whether its parts can be written one by one.
    pub(crate) fn is_large(&self) -> bool {
        self.form().1 == LARGE
    }

    /// Writes the elements from `from` on, until they have `max_bytes`; where the next part begins.
    #[inline]
    pub(crate) fn encode_part(&self, from: usize, max_bytes: usize, out: &mut Vec<u8>) -> usize {
        let (kind, form) = self.form();
        out.extend_from_slice(&[kind, VERSION]);
        match self {
            Value::String(bytes) => {
                bytes.encode(out);
                0
            }
            Value::Collection(collection) => {
                out.push(form);
                from + collection.encode_from(from, max_bytes, out)
            }
        }
    }

    /// What a digest is made of: a large collection keeps one of its elements.
    pub(crate) fn encode_brief(&self, out: &mut Vec<u8>) {
        let Value::Collection(collection) = self else { return self.encode(out) };
        let Some(sum) = collection.kept_digest() else { return self.encode(out) };
        let (kind, form) = self.form();
        out.extend_from_slice(&[kind, VERSION, form]);
        self.len().encode(out);
        sum.encode(out);
    }

    /// What no part can show by itself. Where this fails, the value could be written and not be read again.
    pub(crate) fn is_sound(&self, came_in_parts: bool) -> bool {
        let Value::Collection(collection) = self else { return true };
        match &**collection {
            Collection::Stream(stream) => stream.is_sound(),
            _ => !came_in_parts || self.do_parts_agree(),
        }
    }

    /// Whether it claims to be small, and is far from that: it would be digested whole at each change, and never cut.
    pub(crate) fn is_bloated(&self) -> bool {
        matches!(self, Value::Collection(_)) && !self.is_large() && self.bytes_len() > 256 << 10
    }

    /// Also before the last has come. Small ones have no order by which [`Value::extend`] would have noticed.
    pub(crate) fn do_parts_agree(&self) -> bool {
        self.is_large() || wire::decode_all::<Value>(&wire::encode(self)).is_ok()
    }

    /// Adds the elements of a further part.
    pub(crate) fn extend(&mut self, part: &Value) -> Result<(), WireError> {
        if self.form() != part.form() {
            return Err(WireError::Invalid("part of another value"));
        }
        let (Value::Collection(whole), Value::Collection(part)) = (self, part) else {
            return Err(WireError::Invalid("string in parts"));
        };
        let fits = match (&mut **whole, &**part) {
            (Collection::Hash(whole), Collection::Hash(part)) => {
                part.0.iter(0).all(|element| whole.0.push(&element))
            }
            (Collection::Set(whole), Collection::Set(part)) => {
                part.members.iter(0).all(|element| whole.members.push(&element))
            }
            (Collection::SortedSet(whole), Collection::SortedSet(part)) => {
                part.elements(0).all(|element| whole.push(element))
            }
            (Collection::List(whole), Collection::List(part)) => {
                part.iter(0).for_each(|element| whole.insert(whole.len(), element));
                true
            }
            (Collection::Stream(whole), Collection::Stream(part)) => {
                part.records(0).all(|element| whole.push(&element))
            }
            _ => false,
        };
        if fits { Ok(()) } else { Err(WireError::Invalid("order of elements")) }
    }
}

/// As [`elements`]: few are written as they are kept, since each change of them makes their digest anew.
fn keyed<const W: usize>(
    dict: &Dict<W>,
    from: usize,
    max_bytes: usize,
    out: &mut Vec<u8>,
) -> usize {
    match dict {
        Dict::Small(run) if from == 0 && run.bytes_len() <= max_bytes => {
            run.encode(out);
            run.len()
        }
        Dict::Small(_) => elements(dict.iter(from), max_bytes, out),
        Dict::Large(tree) => part_of(tree, from, max_bytes, out),
    }
}

/// As [`elements`]. A table on disk writes values whole, in one step: then leaf by leaf.
fn part_of<const W: usize>(
    tree: &Tree<W>,
    from: usize,
    max_bytes: usize,
    out: &mut Vec<u8>,
) -> usize {
    if from > 0 || tree.bytes_len() > max_bytes {
        return elements(tree.iter(from), max_bytes, out);
    }
    tree.encode(out);
    tree.len()
}

/// Writes the count and the elements; answers the count.
fn elements<'a, const W: usize>(
    from: impl Iterator<Item = Element<'a, W>>,
    max_bytes: usize,
    out: &mut Vec<u8>,
) -> usize {
    let (mut count, mut body) = (0, Vec::new());
    for element in from {
        if body.len() >= max_bytes {
            break;
        }
        for part in element {
            part.len().encode(&mut body);
            body.extend_from_slice(part);
        }
        count += 1;
    }
    count.encode(out);
    out.extend_from_slice(&body);
    count
}

fn strings<const W: usize>(
    from: &mut Reader<'_>,
    mut each: impl FnMut(Element<'_, W>) -> bool,
) -> Result<(), WireError> {
    let count = from.count()?;
    for _ in 0..count {
        let mut element = [&[][..]; W];
        for part in &mut element {
            *part = from.bytes()?;
        }
        if !each(element) {
            return Err(WireError::Invalid("order of elements"));
        }
    }
    Ok(())
}

fn dict<const W: usize>(form: u8, from: &mut Reader<'_>) -> Result<Dict<W>, WireError> {
    let mut dict = Dict::default();
    if form == LARGE {
        dict.grow();
    }
    strings(from, |element| dict.push(&element))?;
    if dict.is_sound() { Ok(dict) } else { Err(WireError::Invalid("collection with a key twice")) }
}

fn sorted(form: u8, from: &mut Reader<'_>) -> Result<SortedSet, WireError> {
    let mut set = SortedSet::default();
    if form != LARGE {
        return strings(from, |element| set.push(element)).map(|()| set);
    }
    strings(from, |element| set.push_unnamed(element))?;
    if set.name_all() { Ok(set) } else { Err(WireError::Invalid("collection with a key twice")) }
}

impl Value {
    /// The type alone: elements are passed over, not taken in.
    pub(crate) fn decode_outline(from: &mut Reader<'_>) -> Result<Value, WireError> {
        let mut ahead = from.clone();
        let (kind, _) = (u8::decode(&mut ahead)?, u8::decode(&mut ahead)?);
        if !(2..=6).contains(&kind) {
            return Ok(match Value::decode(from)? {
                Value::String(_) => Value::String(Bytes::from([])),
                other @ Value::Collection(_) => other,
            });
        }
        let form = u8::decode(&mut ahead)?;
        for _ in 0..ahead.count()? * width(kind) {
            ahead.bytes()?;
        }
        *from = ahead;
        Value::decode(&mut Reader::new(&[kind, VERSION, form, 0]))
    }
}

/// Kind and version byte, then the string, or the collection's form and elements.
impl Wire for Value {
    fn encode(&self, out: &mut Vec<u8>) {
        self.encode_part(0, usize::MAX, out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Value, WireError> {
        let (kind, version) = (u8::decode(from)?, u8::decode(from)?);
        if version != VERSION {
            return Err(WireError::UnknownVersion("Value", version));
        }
        if kind == 1 {
            return Ok(Value::String(Bytes::decode(from)?));
        }
        let form = u8::decode(from)?;
        let collection = match (kind, form) {
            (2, SMALL | LARGE) => Collection::Hash(Hash(dict(form, from)?)),
            (3, SMALL | LARGE | INTEGERS) => {
                Collection::Set(Set { members: dict(form, from)?, mixed: form != INTEGERS })
            }
            (4, SMALL | LARGE) => Collection::SortedSet(sorted(form, from)?),
            (5, LARGE) => {
                let mut list = List::default();
                strings(from, |[element]| {
                    list.insert(list.len(), element);
                    true
                })?;
                Collection::List(list)
            }
            (6, LARGE) => {
                let mut stream = Stream::bare();
                strings(from, |element| stream.push(&element))?;
                Collection::Stream(stream)
            }
            (2..=6, _) => return Err(WireError::Invalid("form of a collection")),
            _ => return Err(WireError::UnknownKind("Value", kind)),
        };
        Ok(Value::Collection(Box::new(collection)))
    }
}

/// Two values are equal if their bytes are.
impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::String(one), Value::String(other)) => one == other,
            _ => self.form() == other.form() && wire::encode(self) == wire::encode(other),
        }
    }
}

impl Eq for Value {}
