//! Streams: nodes of entries, each a listpack under the id of its first one, then what the stream remembers, and its
//! groups. Written is what Redis 7.0 writes, but that each entry has fields of its own; read is the form before it as
//! well.
//!
//! A node says how many entries it has, how many are deleted, and fields that its entries may have in common. An entry
//! says whether it is deleted and has those, how far its id is from the node's, what it holds, and how many elements
//! of the listpack that were.

use super::packed::{self, Listpack};
use super::read::{Items, Source};
use super::write::{length, string};
use crate::number::integer;
use crate::value::stream::{Head, Id, Pending, Progress};
use crate::value::{Kind, LONGEST_NAME, Stream, Value};
use alloc::collections::BTreeMap;

/// So many entries make a node, as in Redis.
const NODE: usize = 100;
/// An entry that is only still there until its node is written anew.
const DELETED: i64 = 1;
/// An entry with the fields of its node.
const SAME_FIELDS: i64 = 2;
/// How many entries a group has read is not known.
const UNKNOWN: u64 = u64::MAX;
/// What an entry costs that is to be acknowledged, beside the names in its keys.
const EACH: usize = 64;

fn id(Id { ms, seq }: Id, out: &mut Vec<u8>) {
    length(ms, out);
    length(seq, out);
}

/// A stream, behind its type.
pub(super) fn write(stream: &Stream, out: &mut Vec<u8>) {
    let entries: Vec<_> = stream.entries(Id::default()).collect();
    length(entries.len().div_ceil(NODE) as u64, out);
    for node in entries.chunks(NODE) {
        let first = node[0].0;
        let mut pack = Listpack::default();
        [node.len() as i64, 0, 0, 0].into_iter().for_each(|number| pack.number(number));
        for (id, fields) in node {
            let fields: Vec<_> = fields.clone().collect();
            let from_first = |own: u64, first: u64| own.wrapping_sub(first).cast_signed();
            let (ms, seq) = (from_first(id.ms, first.ms), from_first(id.seq, first.seq));
            let head = [0, ms, seq, fields.len() as i64];
            head.into_iter().for_each(|number| pack.number(number));
            fields.iter().flatten().for_each(|one| pack.string(one));
            pack.number((head.len() + 2 * fields.len()) as i64);
        }
        string(&first.bytes(), out);
        string(&pack.finish(), out);
    }
    length(entries.len() as u64, out);
    let Head { last, deleted, added } = stream.head();
    let first = stream.ends().map_or(Id::default(), |(first, _)| first);
    [last, first, deleted].into_iter().for_each(|one| id(one, out));
    length(added, out);
    let groups = stream.groups();
    length(groups.len() as u64, out);
    groups.iter().for_each(|(name, progress)| group(stream, name, progress, out));
}

fn group(stream: &Stream, name: &[u8], progress: &Progress, out: &mut Vec<u8>) {
    string(name, out);
    id(progress.last, out);
    length(progress.read.unwrap_or(UNKNOWN), out);
    length(stream.pending_len(name) as u64, out);
    for (id, pending) in stream.pending(name, Id::default()) {
        out.extend_from_slice(&id.bytes());
        out.extend_from_slice(&pending.time.to_le_bytes());
        length(pending.count, out);
    }
    let consumers = stream.consumers(name);
    length(consumers.len() as u64, out);
    for (consumer, seen) in consumers {
        string(&consumer, out);
        out.extend_from_slice(&seen.to_le_bytes());
        length(stream.owned_len(name, &consumer) as u64, out);
        let owned = stream.owned(name, &consumer, Id::default());
        owned.for_each(|id| out.extend_from_slice(&id.bytes()));
    }
}

/// The next elements of a node.
struct Elements<'a>(core::slice::Iter<'a, Vec<u8>>);

impl<'a> Elements<'a> {
    fn number(&mut self) -> Option<i64> {
        integer(self.0.next()?)
    }

    fn count(&mut self) -> Option<usize> {
        self.number()?.try_into().ok()
    }

    fn string(&mut self) -> Option<&'a [u8]> {
        self.0.next().map(|one| &**one)
    }
}

/// Since which version of Redis a stream is written so.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    Of5,
    Of7,
    Of72,
}

impl Source<'_> {
    pub(super) fn stream(&mut self, form: Form) -> Option<Value> {
        let mut stream = Stream::default();
        for _ in 0..self.length()? {
            let first = Id::ending(&self.string()?)?;
            let items = self.unpacked(packed::listpack)?;
            self.entries(&mut stream, first, &items)?;
        }
        let len = self.length()?;
        let mut head = Head { last: self.id()?, added: len as u64, ..Head::default() };
        if form >= Form::Of7 {
            self.id()?; // The first entry is found without it.
            (head.deleted, head.added) = (self.id()?, self.length()? as u64);
        }
        let newest = stream.ends().map_or(Id::default(), |(_, newest)| newest);
        (stream.len() == len && newest <= head.last).then_some(())?;
        stream.set_head(head);
        for _ in 0..self.length()? {
            self.group(&mut stream, form)?;
        }
        Some(stream.into_value())
    }

    fn id(&mut self) -> Option<Id> {
        Some(Id { ms: self.length()? as u64, seq: self.length()? as u64 })
    }

    /// The entries of one node, behind all that there are.
    fn entries(&mut self, stream: &mut Stream, first: Id, items: &Items) -> Option<()> {
        let mut from = Elements(items.iter());
        let (_count, _deleted, common) = (from.number()?, from.number()?, from.count()?);
        let common: Vec<&[u8]> = (0..common).map(|_| from.string()).collect::<Option<_>>()?;
        from.number()?;
        while !from.0.as_slice().is_empty() {
            let flags = from.number()?;
            let ms = first.ms.wrapping_add_signed(from.number()?);
            let id = Id { ms, seq: first.seq.wrapping_add_signed(from.number()?) };
            let fields: Vec<(&[u8], &[u8])> = if flags & SAME_FIELDS == 0 {
                let count = from.count()?;
                (0..count).map(|_| from.string().zip(from.string())).collect::<Option<_>>()?
            } else {
                common.iter().map(|field| Some((*field, from.string()?))).collect::<Option<_>>()?
            };
            from.number()?;
            if flags & DELETED != 0 {
                continue;
            }
            (id > stream.head().last && !fields.is_empty()).then_some(())?;
            // What is in common is written out for each.
            self.claim(fields.iter().map(|(field, value)| field.len() + value.len()).sum())?;
            stream.add(id, fields.into_iter());
        }
        Some(())
    }

    /// A group: how far it is, what it has to acknowledge, and which of its consumers has to.
    fn group(&mut self, stream: &mut Stream, form: Form) -> Option<()> {
        let name = self.string()?.into_owned();
        let last = self.id()?;
        let read = match form >= Form::Of7 {
            true => Some(self.length()? as u64).filter(|read| *read != UNKNOWN),
            false => stream.count_upto(last),
        };
        (name.len() <= LONGEST_NAME && stream.group(&name).is_none()).then_some(())?;
        stream.set_group(&name, Progress { last, read });
        let mut pending = BTreeMap::new();
        for _ in 0..self.length()? {
            let id = Id::ending(self.take(16)?)?;
            let given = (self.time()?, self.length()? as u64);
            pending.insert(id, given).is_none().then_some(())?;
        }
        for _ in 0..self.length()? {
            let consumer = self.string()?.into_owned();
            (consumer.len() <= LONGEST_NAME).then_some(())?;
            self.claim(name.len())?;
            (!stream.has_consumer(&name, &consumer)).then_some(())?;
            stream.see(&name, &consumer, self.time()?);
            if form >= Form::Of72 {
                self.take(8)?; // When it was last given something.
            }
            for _ in 0..self.length()? {
                let id = Id::ending(self.take(16)?)?;
                let (time, count) = pending.remove(&id)?;
                self.claim(2 * (name.len() + consumer.len()) + EACH)?;
                stream.give(&name, id, &Pending { time, count, consumer: consumer.clone() });
            }
        }
        pending.is_empty().then_some(())
    }

    /// Milliseconds since 1970.
    fn time(&mut self) -> Option<u64> {
        i64::from_le_bytes(self.array()?).try_into().ok()
    }
}
