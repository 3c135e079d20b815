//! What a key holds.

use crate::value::{Encoded, Kind, Value};
use alloc::vec::Vec;
use stdx::Bytes;
use storage::Stored;
use wire::resp::Reply;
use wire::{Reader, Wire, WireError};

/// A value with its history: what WATCH, expiry and (later) etcd's transactions compare.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The value.
    pub value: Value,
    /// The log index at which the key came into being.
    pub created: u64,
    /// The log index of the last write to it.
    pub modified: u64,
    /// How many writes it has seen since it was created; 1 at first.
    pub version: u64,
    /// From when on it is absent, in milliseconds since 1970.
    pub expiry: Option<u64>,
}

impl Entry {
    /// Whether the key is absent at `now_ms` although it is stored.
    pub fn is_due(&self, now_ms: u64) -> bool {
        self.expiry.is_some_and(|at| at <= now_ms)
    }
}

/// A whole entry, or the last part of one.
const WHOLE: u8 = 1;
/// An entry whose value goes on in the part behind it.
pub(crate) const PART: u8 = 2;
const VERSION: u8 = 1;

impl Entry {
    /// Writes the elements of the value from `from` on, until they have `max_bytes`. Answers where the next part
    /// begins; none after the last, and after a string or a small collection.
    pub(crate) fn encode_part(
        &self,
        from: usize,
        max_bytes: usize,
        out: &mut Vec<u8>,
    ) -> Option<usize> {
        let head = out.len();
        out.extend_from_slice(&[WHOLE, VERSION]);
        let next = self.value.encode_part(from, max_bytes, out);
        self.encode_history(out);
        let goes_on = next < self.value.len();
        if goes_on {
            out[head] = PART;
        }
        goes_on.then_some(next)
    }

    /// Whether it has more than so many bytes, and can be written in parts.
    pub(crate) fn is_longer(&self, max_bytes: usize) -> bool {
        self.value.is_large() && self.value.bytes_len() > max_bytes
    }

    /// What its digest is made of, in bytes that do not grow with the value.
    pub(crate) fn encode_brief(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&[WHOLE, VERSION]);
        self.value.encode_brief(out);
        self.encode_history(out);
    }

    fn encode_history(&self, out: &mut Vec<u8>) {
        self.created.encode(out);
        self.modified.encode(out);
        self.version.encode(out);
        self.expiry.encode(out);
    }

    /// A whole entry, or a part and whether it goes on.
    pub(crate) fn decode_part(from: &mut Reader<'_>) -> Result<(Entry, bool), WireError> {
        Entry::decode_with(from, Value::decode)
    }

    /// On the engine's thread: decodes a collection that takes long. Strings cannot leave the thread that made them.
    pub(crate) fn build(encoded: Vec<u8>) -> Stored {
        let entry = Encoded::takes_long(&encoded).then(|| wire::decode_all(&encoded));
        let Some(Ok(Entry { value: Value::Collection(all), created, modified, version, expiry })) =
            entry
        else {
            return Stored::Encoded(encoded);
        };
        Stored::built(move || {
            let value = Value::Collection(all.clone()); // Its trees are shared, not copied.
            Entry { value, created, modified, version, expiry }
        })
    }

    /// An entry with nothing in its value but the type.
    pub(crate) fn decode_outline(from: &mut Reader<'_>) -> Result<Entry, WireError> {
        Ok(Entry::decode_with(from, Value::decode_outline)?.0)
    }

    fn decode_with(
        from: &mut Reader<'_>,
        value: fn(&mut Reader<'_>) -> Result<Value, WireError>,
    ) -> Result<(Entry, bool), WireError> {
        let kind = u8::decode(from)?;
        match (kind, u8::decode(from)?) {
            (WHOLE | PART, VERSION) => {}
            (WHOLE | PART, version) => return Err(WireError::UnknownVersion("Entry", version)),
            (kind, _) => return Err(WireError::UnknownKind("Entry", kind)),
        }
        let entry = Entry {
            value: value(from)?,
            created: u64::decode(from)?,
            modified: u64::decode(from)?,
            version: u64::decode(from)?,
            expiry: Option::decode(from)?,
        };
        Ok((entry, kind == PART))
    }
}

/// Kind and version byte, then the fields; by hand because `wire_struct!` writes neither.
impl Wire for Entry {
    fn encode(&self, out: &mut Vec<u8>) {
        self.encode_part(0, usize::MAX, out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Entry, WireError> {
        match Entry::decode_part(from)? {
            (entry, false) => Ok(entry),
            (_, true) => Err(WireError::UnknownKind("Entry", PART)),
        }
    }
}

impl Entry {
    /// The string, or the reply to a command that wants one where something else is.
    pub fn string(&self) -> Result<&Bytes, Reply> {
        match &self.value {
            Value::String(bytes) => Ok(bytes),
            Value::Collection(_) => Err(wrong_type()),
        }
    }

    /// The collection, if it is of this type, or the reply to a command that wants one.
    pub fn collection<K: Kind>(&self) -> Result<&K, Reply> {
        match &self.value {
            Value::String(_) => Err(wrong_type()),
            Value::Collection(collection) => K::of(collection).ok_or_else(wrong_type),
        }
    }
}

/// What Redis answers to a command for another type.
pub(crate) fn wrong_type() -> Reply {
    Reply::err("WRONGTYPE Operation against a key holding the wrong kind of value")
}
