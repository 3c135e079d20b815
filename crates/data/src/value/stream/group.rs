//! Groups of consumers: each entry goes to one consumer of a group, and stays pending until acknowledged. It is then
//! under two keys: one finds the next of the group, the other the next of its consumer.

use super::record::{self, GROUPS};
use super::{Head, Id, Pending, Progress, Stream};

/// Bytes of the name of a group or a consumer: each pending entry has both, twice.
pub(crate) const LONGEST_NAME: usize = 512;

impl Stream {
    /// How far a group is.
    pub fn group(&self, name: &[u8]) -> Option<Progress> {
        wire::decode_all(self.search(&record::group(name)).1?).ok()
    }

    /// Makes a group, or says how far it is now.
    pub fn set_group(&mut self, name: &[u8], group: Progress) {
        self.put(&record::group(name), &wire::encode(&group));
    }

    /// Removes a group and all it knows; whether it was there.
    pub fn remove_group(&mut self, name: &[u8]) -> bool {
        let key = record::group(name);
        let (from, found) = self.search(&key);
        let found = found.is_some();
        let to = self.search(&record::behind(key)).0;
        self.records.remove(from, to, |_| ());
        found
    }

    /// The names in keys that begin with `from`, each with what is under the first of its keys.
    fn named(&self, from: &[u8], key: impl Fn(&[u8]) -> Vec<u8>) -> Vec<(Vec<u8>, &[u8])> {
        let (mut all, mut at) = (Vec::new(), self.search(from).0);
        while at < self.records.len()
            && let [found, value] = self.records.get(at)
            && let Some(name) = record::last_name(found, from)
        {
            at = self.search(&record::behind(key(&name))).0;
            all.push((name, value));
        }
        all
    }

    /// All groups, by name.
    pub fn groups(&self) -> Vec<(Vec<u8>, Progress)> {
        let all = self.named(GROUPS, record::group).into_iter();
        all.map(|(name, value)| (name, wire::decode_all(value).unwrap_or_default())).collect()
    }

    /// The consumers of a group by name, and when each was last seen.
    pub fn consumers(&self, group: &[u8]) -> Vec<(Vec<u8>, u64)> {
        let all = self.named(&record::consumers(group), |name| record::consumer(group, name));
        let seen = |value| wire::decode_all(value).unwrap_or_default();
        all.into_iter().map(|(name, value)| (name, seen(value))).collect()
    }

    /// How many those are. Between them stands each pending entry, once.
    pub fn consumers_len(&self, group: &[u8]) -> usize {
        let to = self.search(&record::pending(group, Id::default())).0;
        to - self.search(&record::consumers(group)).0 - self.pending_len(group)
    }

    /// Whether a group has such a consumer.
    pub fn has_consumer(&self, group: &[u8], name: &[u8]) -> bool {
        self.search(&record::consumer(group, name)).1.is_some()
    }

    /// A consumer is heard of, maybe for the first time.
    pub fn see(&mut self, group: &[u8], name: &[u8], now_ms: u64) {
        self.put(&record::consumer(group, name), &wire::encode(&now_ms));
    }

    /// Removes a consumer and what it has to acknowledge; how much that was.
    pub fn remove_consumer(&mut self, group: &[u8], name: &[u8]) -> usize {
        let owned: Vec<Id> = self.owned(group, name, Id::default()).collect();
        for id in &owned {
            self.take(&record::pending(group, *id));
        }
        let key = record::consumer(group, name);
        let (from, to) = (self.search(&key).0, self.search(&record::behind(key)).0);
        self.records.remove(from, to, |_| ());
        owned.len()
    }

    /// How many entries a group has to acknowledge.
    pub fn pending_len(&self, group: &[u8]) -> usize {
        let to = self.search(&record::behind(record::group(group))).0;
        to - self.search(&record::pending(group, Id::default())).0
    }

    /// How many of them a consumer has to.
    pub fn owned_len(&self, group: &[u8], name: &[u8]) -> usize {
        let to = self.search(&record::behind(record::consumer(group, name))).0;
        to - self.search(&record::owned(group, name, Id::default())).0
    }

    /// What a group has to acknowledge, from an id on.
    pub fn pending(&self, group: &[u8], from: Id) -> impl Iterator<Item = (Id, Pending)> {
        let first = record::pending(group, Id::default());
        let prefix = first[..first.len() - 16].to_vec();
        let all = self.records.iter(self.search(&record::pending(group, from)).0);
        all.map_while(move |[key, value]| {
            let id = key.starts_with(&prefix).then(|| Id::ending(key))?;
            Some((id?, wire::decode_all(value).ok()?))
        })
    }

    /// The last entry that a group has to acknowledge.
    pub fn last_pending(&self, group: &[u8]) -> Option<Id> {
        let to = self.search(&record::behind(record::group(group))).0;
        let [key, _] = self.records.iter_back(to).next().filter(|_| self.pending_len(group) > 0)?;
        Id::ending(key)
    }

    /// What a consumer has to acknowledge, from an id on.
    pub fn owned(&self, group: &[u8], name: &[u8], from: Id) -> impl Iterator<Item = Id> {
        let prefix = record::consumer(group, name);
        let all = self.records.iter(self.search(&record::owned(group, name, from)).0);
        all.map_while(move |[key, _]| key.starts_with(&prefix).then(|| Id::ending(key))?)
    }

    /// Who has to acknowledge an entry.
    pub fn pends(&self, group: &[u8], id: Id) -> Option<Pending> {
        wire::decode_all(self.search(&record::pending(group, id)).1?).ok()
    }

    /// An entry was given to a consumer, whoever had it before.
    pub fn give(&mut self, group: &[u8], id: Id, to: &Pending) {
        if let Some(before) = self.pends(group, id)
            && before.consumer != to.consumer
        {
            self.take(&record::owned(group, &before.consumer, id));
        }
        self.put(&record::pending(group, id), &wire::encode(to));
        self.put(&record::owned(group, &to.consumer, id), b"");
    }

    /// Nobody has to acknowledge an entry any more; whether somebody had to.
    pub fn acknowledge(&mut self, group: &[u8], id: Id) -> bool {
        let Some(pending) = self.pends(group, id) else { return false };
        self.take(&record::owned(group, &pending.consumer, id));
        self.take(&record::pending(group, id))
    }

    /// The how manieth entry ever added an id is, as far as what is left says it.
    pub fn count_upto(&self, id: Id) -> Option<u64> {
        let Head { last, deleted, added } = self.head();
        let len = self.len() as u64;
        if added == 0 || id == last || (len == 0 && id < last) {
            return Some(added);
        }
        let (first, _) = self.ends().filter(|_| id < last)?;
        let before = added.wrapping_sub(len);
        match id.cmp(&first) {
            _ if deleted >= first => None, // Some behind it are gone.
            core::cmp::Ordering::Less => Some(before),
            core::cmp::Ordering::Equal => Some(before.wrapping_add(1)),
            core::cmp::Ordering::Greater => None,
        }
    }

    /// Whether an entry from this id on was deleted, so that what is left cannot be counted.
    pub fn has_gaps(&self, from: Id) -> bool {
        let deleted = self.head().deleted;
        self.ends().is_some_and(|(first, _)| first <= deleted) && from <= deleted
    }

    /// How many entries a group has yet to read, if that is known.
    pub fn lag(&self, group: &Progress) -> Option<i64> {
        let added = self.head().added;
        let read = match group.read {
            _ if added == 0 => return Some(0),
            Some(read) if !self.has_gaps(group.last) => read,
            _ => self.count_upto(group.last)?,
        };
        Some(added.wrapping_sub(read).cast_signed())
    }

    /// A group has read an entry behind all that it had read before. [`Stream::set_group`] stores that.
    pub fn advance(&self, group: &mut Progress, id: Id) {
        group.read = match group.read {
            Some(read) if !self.has_gaps(id) => Some(read.wrapping_add(1)),
            read if self.head().added == 0 => read,
            _ => self.count_upto(id),
        };
        group.last = id;
    }

    /// Whether each entry that a group has to acknowledge stands with its consumer, and only there.
    pub(super) fn is_sound_group(&self, group: &[u8]) -> bool {
        let mut owned = 0;
        for (name, _) in self.consumers(group) {
            let is_its = |id| self.pends(group, id).is_some_and(|it| it.consumer == name);
            if !self.has_consumer(group, &name)
                || !self.owned(group, &name, Id::default()).all(is_its)
            {
                return false;
            }
            owned += self.owned_len(group, &name);
        }
        let pending = self.pending(group, Id::default()).count();
        pending == self.pending_len(group) && pending == owned
    }
}
