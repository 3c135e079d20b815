//! A state in chunks, and back.
//!
//! A chunk is a kind byte, a version byte, then keys and entries until it ends. A large collection that would make a
//! chunk too long goes into several, as parts that follow each other; whoever loads them puts it together beside the
//! table, and only the last part makes it a key. So no step of either side takes longer for it.

use crate::db::{Db, encode};
use crate::entry::{Entry, PART};
use crate::store::Store;
use crate::value::Encoded;
use std::collections::VecDeque;
use stdx::{Bytes, Edition};
use storage::{Lookup, Table};
use wire::{Reader, Wire, WireError, decode_all};

const KIND: u8 = 2;
/// Of a table on disk: the same, in order of hash and key.
const SORTED: u8 = 3;
const VERSION: u8 = 1;

/// What is read of a state beside the frozen table.
#[derive(Clone, Debug, Default)]
pub(crate) struct View {
    /// A collection that is written part by part, and what comes behind it. It shares its elements with the table.
    leaving: VecDeque<Leaving>,
    /// The value that was arriving when the view began: it ends the view, and goes on arriving there.
    unfinished: Option<Leaving>,
}

#[derive(Clone, Debug)]
struct Leaving {
    key: Bytes,
    entry: Source,
    /// Where the next part begins.
    next: usize,
    /// Whether all of it is here.
    whole: bool,
}

#[derive(Clone, Debug)]
enum Source {
    Memory(Entry),
    Disk(Box<Encoded>),
}

/// How long a part of a value is where so many bytes are `left`. Each repeats the key: one that is long would else be
/// written once for every element.
pub(crate) fn room(key: &[u8], left: usize) -> usize {
    const MOST: usize = 8 << 20;
    left.max(key.len().clamp(1, MOST))
}

impl View {
    /// Whether entries wait for a later chunk. A table gives all keys of one hash at once, and a client can make so
    /// many that they fit no frame.
    fn defers(&self, max_bytes: usize, out: &[u8]) -> bool {
        const OVER: usize = 1 << 20;
        !self.leaving.is_empty() || out.len() > max_bytes.saturating_add(OVER)
    }

    /// Writes an entry, or as much of it as fits.
    fn write(&mut self, key: &[u8], entry: &Entry, max_bytes: usize, out: &mut Vec<u8>) {
        if entry.is_longer(max_bytes) || self.defers(max_bytes, out) {
            let (key, entry) = (Bytes::from(key), Source::Memory(entry.clone()));
            self.leaving.push_back(Leaving { key, entry, next: 0, whole: true });
        } else {
            encode(key, entry, out);
        }
    }

    /// The same of its bytes.
    fn write_encoded(&mut self, key: &[u8], entry: Vec<u8>, max_bytes: usize, out: &mut Vec<u8>) {
        if entry.len() > max_bytes && Encoded::is_large(&entry) {
            let (key, entry) = (Bytes::from(key), Source::Disk(Box::new(Encoded::new(entry))));
            self.leaving.push_back(Leaving { key, entry, next: 0, whole: true });
        } else if self.defers(max_bytes, out) {
            self.write(key, &decode_all(&entry).expect("as the table wrote it"), max_bytes, out);
        } else {
            key.len().encode(out);
            out.extend_from_slice(key);
            out.extend_from_slice(&entry);
        }
    }

    /// Goes on with what is leaving.
    fn leave(&mut self, max_bytes: usize, out: &mut Vec<u8>) {
        while out.len() < max_bytes.max(3)
            && let Some(one) = self.leaving.pop_front()
        {
            one.key.encode(out);
            let (head, room) = (out.len(), room(&one.key, max_bytes.saturating_sub(out.len())));
            let next = match &one.entry {
                Source::Memory(entry) => entry.encode_part(one.next, room, out),
                Source::Disk(entry) => entry.encode_part(one.next, room, out),
            };
            if !one.whole {
                out[head] = PART;
            }
            if let Some(next) = next {
                self.leaving.push_front(Leaving { next, ..one });
            }
        }
    }
}

impl Db {
    /// Begins a consistent view of the state as it is now; commands go on meanwhile.
    pub fn freeze(&mut self) {
        match &mut self.table {
            Store::Memory(table) => table.freeze(),
            Store::Disk(table) => table.freeze(),
        }
        let arriving = self.arriving.as_deref().cloned();
        let unfinished = arriving.map(|(key, entry)| Leaving {
            key,
            entry: Source::Memory(entry),
            next: 0,
            whole: false,
        });
        self.view = View { leaving: VecDeque::new(), unfinished };
    }

    /// The next chunk of the frozen view, of about `max_bytes`; `Ready(None)` once all was given, or if nothing
    /// is frozen. A missing one is on its way from the engine: it is there when the ticket is answered.
    pub fn chunk(&mut self, max_bytes: usize) -> Lookup<Vec<u8>> {
        let sorted = matches!(self.table, Store::Disk(_));
        let mut out = vec![if sorted { SORTED } else { KIND }, VERSION];
        let view = &mut self.view;
        if view.leaving.is_empty() {
            match &mut self.table {
                Store::Memory(table) if table.is_frozen() => {
                    out.reserve(max_bytes.min(usize::try_from(table.bytes()).unwrap_or(max_bytes)));
                    table.chunk(max_bytes, &mut |key, kept| {
                        view.write(key, &kept.entry, max_bytes, &mut out);
                    });
                }
                Store::Disk(table) if table.is_frozen() => match table.chunk(max_bytes) {
                    Lookup::Missing(ticket) => return Lookup::Missing(ticket),
                    Lookup::Ready(entries) => {
                        for (key, entry) in entries.unwrap_or_default() {
                            view.write_encoded(&key, entry, max_bytes, &mut out);
                        }
                    }
                },
                Store::Memory(_) | Store::Disk(_) => {}
            }
            if out.len() == 2 && view.leaving.is_empty() {
                view.leaving.extend(view.unfinished.take());
            }
        }
        view.leave(max_bytes, &mut out);
        Lookup::Ready((out.len() > 2).then_some(out))
    }

    /// Whether some parts of a collection have come, and not the last: it is no key yet, but a view has them.
    pub fn is_assembling(&self) -> bool {
        self.arriving.is_some()
    }

    /// A chunk without keys.
    pub fn empty_chunk() -> Vec<u8> {
        vec![KIND, VERSION]
    }

    /// Drops the frozen view.
    pub fn thaw(&mut self) {
        self.table.thaw();
        self.view = View::default();
    }

    /// Adds what a chunk holds to a fresh state. Damaged chunks are refused; what was added before the damage
    /// stays, so the state must then be thrown away.
    pub fn load_chunk(&mut self, chunk: &[u8]) -> Result<(), WireError> {
        entries(chunk)?.try_for_each(|part| self.load(part?, false))
    }

    fn load(&mut self, part: Part, may_be_forged: bool) -> Result<(), WireError> {
        const FORGED: WireError = WireError::Invalid("value whose parts do not agree");
        let came_in_parts = self.is_assembling();
        let is_strict = may_be_forged && self.edition() >= Edition::Eighteenth;
        let Some((key, entry)) = self.assemble(part)? else {
            // What has come so far is in each snapshot.
            let is_forged = |it: &Entry| it.value.is_bloated() || !it.value.do_parts_agree();
            let forged = self.arriving.take_if(|it| is_strict && is_forged(&it.1));
            return forged.map_or(Ok(()), |_| Err(FORGED));
        };
        if is_strict && entry.value.is_bloated()
            || may_be_forged && !entry.value.is_sound(came_in_parts)
        {
            return Err(FORGED);
        }
        if self.append(key, entry) { Ok(()) } else { Err(WireError::Invalid("key given twice")) }
    }

    /// The entry that this part makes whole, if it does.
    pub(crate) fn assemble(&mut self, part: Part) -> Result<Option<(Bytes, Entry)>, WireError> {
        let Part { key, mut entry, goes_on } = part;
        if let Some((of, Entry { mut value, .. })) = self.arriving.take().map(|one| *one) {
            if of != key {
                return Err(WireError::Invalid("value without its end"));
            }
            value.extend(&entry.value)?;
            entry.value = value;
        }
        if goes_on {
            self.arriving = Some(Box::new((key, entry)));
            return Ok(None);
        }
        Ok(Some((key, entry)))
    }

    /// As [`Db::insert`], for an entry of a snapshot; false if its key was there, or is out of order.
    fn append(&mut self, key: Bytes, entry: Entry) -> bool {
        let Store::Disk(table) = &mut self.table else {
            let before = self.len();
            self.insert(&key, entry);
            return self.len() > before;
        };
        if !table.append(key.clone(), entry.clone()) {
            return false;
        }
        let weight = self.sum.weigh(&key, &entry);
        self.sum.add(&key, weight);
        self.sizes.add(&key, entry.value.logical_len());
        if let Some(at) = entry.expiry {
            self.expiries.insert(at, key);
        }
        true
    }

    /// Adds a part of another log's state, as if it had been written at `index` of this one: its indexes name
    /// entries that this log does not have, and a later write at an index below them would look like none. The
    /// number of writes and the expiry stay. It comes from a client, so it may be anything.
    pub fn adopt(&mut self, part: Part, index: u64) -> Result<(), WireError> {
        let entry = Entry { created: index, modified: index, ..part.entry };
        self.load(Part { entry, ..part }, self.edition() >= Edition::Seventeenth)
    }
}

/// A key and its entry, or a part of that.
#[derive(Clone, Debug)]
pub struct Part {
    /// The key.
    pub key: Bytes,
    /// The entry; of a value in parts, with the elements of this one.
    pub entry: Entry,
    /// The value goes on in the part behind this one, which is of the same key.
    pub goes_on: bool,
}

impl Wire for Part {
    fn encode(&self, out: &mut Vec<u8>) {
        self.key.encode(out);
        let head = out.len();
        self.entry.encode(out);
        if self.goes_on {
            out[head] = PART;
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Part, WireError> {
        let key = Bytes::decode(from)?;
        let (entry, goes_on) = Entry::decode_part(from)?;
        if entry.version == 0 || entry.created > entry.modified {
            return Err(WireError::Invalid("history of an entry"));
        }
        if entry.value.is_gone() {
            return Err(WireError::Invalid("empty collection"));
        }
        Ok(Part { key, entry, goes_on })
    }
}

/// The keys and entries of a chunk, each as it can be read: the first error is the last item of use.
pub fn entries(chunk: &[u8]) -> Result<impl Iterator<Item = Result<Part, WireError>>, WireError> {
    let mut from = Reader::new(chunk);
    match (u8::decode(&mut from)?, u8::decode(&mut from)?) {
        (KIND | SORTED, VERSION) => {}
        (KIND | SORTED, version) => return Err(WireError::UnknownVersion("chunk", version)),
        (kind, _) => return Err(WireError::UnknownKind("chunk", kind)),
    }
    Ok(core::iter::from_fn(move || (from.remaining() > 0).then(|| Part::decode(&mut from))))
}
