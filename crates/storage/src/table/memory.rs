//! The table in memory: 1024 shards by the top bits of the hash, each a vector of small sorted buckets that
//! doubles on its own, so that no insert waits for more than its own shard to grow. A small table has one shard: a
//! node may hold thousands.

mod cleared;

pub use cleared::Cleared;

use super::frozen::Frozen;
use super::key::Key;
use super::{Lookup, Table, Ticket, Weigh, hash_of, prefetch};

const SHARD_BITS: u32 = 10;
/// A table with so many keys is spread over the shards.
const SMALL: usize = 512;
/// A shard doubles when its buckets hold more than this on average.
const LOAD: usize = 6;
/// So many slots of a bucket have a tag.
const TAGS: usize = 8;
/// So many keys are touched at once: more than a processor has reads under way.
const TOUCHED: usize = 32;

/// A table that is all in memory and never misses.
#[derive(Clone, Debug)]
pub struct MemoryTable<E> {
    map: Map<E>,
    bytes: u64,
    frozen: Option<Frozen<E>>,
    /// What it held when it was cleared last, once no view needs that; or what a view had yet to show.
    cleared: Option<Cleared<E>>,
}

/// A key, its hash and what stands under it.
#[derive(Clone, Debug)]
pub(super) struct Slot<E> {
    hash: u64,
    pub(super) key: Key,
    pub(super) entry: E,
}

impl<E> Slot<E> {
    fn is(&self, hash: u64, key: &[u8]) -> bool {
        self.hash == hash && self.key.is(key)
    }
}

/// Slots, sorted by hash, then key.
#[derive(Clone, Debug)]
struct Bucket<E> {
    /// The lowest byte of the first slots' hashes. They stand beside the vector, so that of the slots, which are
    /// elsewhere and mostly not in the processor's caches, only the one that is looked for is read.
    tags: [u8; TAGS],
    slots: Vec<Slot<E>>,
}

impl<E> Bucket<E> {
    fn new(slots: Vec<Slot<E>>) -> Bucket<E> {
        let mut bucket = Bucket { tags: [0; TAGS], slots };
        bucket.tag();
        bucket
    }

    /// Slots came, went or moved.
    fn tag(&mut self) {
        self.tags = [0; TAGS];
        self.tags.iter_mut().zip(&self.slots).for_each(|(tag, slot)| *tag = slot.hash as u8);
    }

    /// The first slot with the tag of `hash`, if one has it: nearly always the one that is looked for. Without a
    /// branch, which would be guessed wrong and end what the processor reads ahead.
    fn likely(&self, hash: u64) -> Option<&Slot<E>> {
        self.slots.get(self.first(hash))
    }

    fn first(&self, hash: u64) -> usize {
        const ONES: u64 = u64::from_le_bytes([1; TAGS]);
        let differ = u64::from_le_bytes(self.tags) ^ ((hash & 0xff) * ONES);
        let equal = differ.wrapping_sub(ONES) & !differ & (ONES << 7);
        equal.trailing_zeros() as usize / 8
    }

    #[inline]
    fn position(&self, hash: u64, key: &[u8]) -> Option<usize> {
        let first = self.first(hash);
        let is_first = self.slots.get(first)?.is(hash, key);
        if is_first { Some(first) } else { self.behind(first, hash, key) }
    }

    #[inline(never)]
    fn behind(&self, first: usize, hash: u64, key: &[u8]) -> Option<usize> {
        let mut rest = self.slots.iter().enumerate().skip(first + 1);
        rest.find(|(_, slot)| slot.is(hash, key)).map(|(at, _)| at)
    }
}

/// The shards, without accounting and views.
#[derive(Clone, Debug)]
pub(super) struct Map<E> {
    /// None at first, then one, then all of them.
    shards: Vec<Shard<E>>,
    /// One bit a shard: whether it holds anything. A scan of a small table reads this instead of them all.
    occupied: [u64; (1 << SHARD_BITS) / 64],
    len: usize,
}

#[derive(Clone, Debug)]
struct Shard<E> {
    /// How many bits of a hash say that it belongs here.
    bits: u32,
    /// None, or a power of two of them.
    buckets: Vec<Bucket<E>>,
    len: usize,
}

impl<E> Shard<E> {
    fn new(bits: u32) -> Shard<E> {
        Shard { bits, buckets: Vec::new(), len: 0 }
    }

    fn bucket(&self, hash: u64) -> usize {
        let bits = self.buckets.len().trailing_zeros();
        let index = (hash << self.bits).checked_shr(u64::BITS - bits).unwrap_or(0);
        usize::try_from(index).expect("fewer buckets than a usize counts")
    }

    /// Splits every bucket in two. Buckets stay sorted, and so does the shard.
    fn grow(&mut self) {
        if self.buckets.is_empty() {
            self.buckets.push(Bucket::new(Vec::new()));
            return;
        }
        let bits = self.buckets.len().trailing_zeros();
        let half = 1u64 << (u64::BITS - self.bits - bits - 1);
        self.buckets.iter().for_each(|bucket| prefetch(&bucket.slots[..]));
        let mut doubled = Vec::with_capacity(self.buckets.len() * 2);
        for Bucket { mut slots, .. } in self.buckets.drain(..) {
            let upper = slots.split_off(slots.partition_point(|slot| slot.hash & half == 0));
            doubled.push(Bucket::new(slots));
            doubled.push(Bucket::new(upper));
        }
        self.buckets = doubled;
    }
}

impl<E> Default for Map<E> {
    fn default() -> Map<E> {
        Map { shards: Vec::new(), occupied: [0; (1 << SHARD_BITS) / 64], len: 0 }
    }
}

impl<E> Map<E> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    fn shard_of(&self, hash: u64) -> usize {
        let bits = if self.shards.len() > 1 { SHARD_BITS } else { 0 };
        let shard = hash.checked_shr(u64::BITS - bits).unwrap_or(0);
        usize::try_from(shard).expect("ten bits")
    }

    /// From one shard to all.
    fn spread(&mut self) {
        let small = core::mem::take(&mut self.shards);
        self.shards.resize_with(1 << SHARD_BITS, || Shard::new(SHARD_BITS));
        (self.occupied, self.len) = ([0; _], 0);
        let buckets = small.into_iter().flat_map(|shard| shard.buckets);
        for slot in buckets.flat_map(|bucket| bucket.slots) {
            self.insert(slot.hash, &slot.key, slot.entry);
        }
    }

    fn bucket(&self, hash: u64) -> Option<&Bucket<E>> {
        let shard = self.shards.get(self.shard_of(hash))?;
        shard.buckets.get(shard.bucket(hash))
    }

    /// What stands under a key, with the key as it is kept.
    pub(super) fn slot(&self, hash: u64, key: &[u8]) -> Option<&Slot<E>> {
        let bucket = self.bucket(hash)?;
        Some(&bucket.slots[bucket.position(hash, key)?])
    }

    pub(super) fn get_mut(&mut self, hash: u64, key: &[u8]) -> Option<&mut E> {
        let at = self.shard_of(hash);
        let shard = self.shards.get_mut(at)?;
        let index = shard.bucket(hash);
        let bucket = shard.buckets.get_mut(index)?;
        let at = bucket.position(hash, key)?;
        Some(&mut bucket.slots[at].entry)
    }

    pub(super) fn insert(&mut self, hash: u64, key: &[u8], entry: E) -> Option<E> {
        if let Some(stands) = self.get_mut(hash, key) {
            return Some(core::mem::replace(stands, entry));
        }
        if self.shards.is_empty() {
            self.shards.push(Shard::new(0));
        } else if self.shards.len() == 1 && self.len == SMALL {
            self.spread();
        }
        let at = self.shard_of(hash);
        self.occupied[at / 64] |= 1 << (at % 64);
        let shard = &mut self.shards[at];
        if shard.len >= shard.buckets.len() * LOAD && shard.buckets.len() < 1 << 40 {
            shard.grow();
        }
        let index = shard.bucket(hash);
        let bucket = &mut shard.buckets[index];
        let at = bucket.slots.partition_point(|slot| (slot.hash, &*slot.key) < (hash, key));
        if bucket.slots.len() == bucket.slots.capacity() {
            bucket.slots.reserve_exact(2); // Doubling would leave a third of the table empty.
        }
        bucket.slots.insert(at, Slot { hash, key: Key::from(key), entry });
        bucket.tag();
        shard.len += 1;
        self.len += 1;
        None
    }

    pub(super) fn remove(&mut self, hash: u64, key: &[u8]) -> Option<Slot<E>> {
        let number = self.shard_of(hash);
        let shard = self.shards.get_mut(number)?;
        let index = shard.bucket(hash);
        let bucket = shard.buckets.get_mut(index)?;
        let slot = bucket.slots.remove(bucket.position(hash, key)?);
        if bucket.slots.capacity() > 3 * bucket.slots.len() {
            bucket.slots.shrink_to_fit(); // Only keys that are there count towards a node's memory.
        }
        bucket.tag();
        shard.len -= 1;
        if shard.len == 0 {
            self.occupied[number / 64] &= !(1 << (number % 64));
        }
        self.len -= 1;
        Some(slot)
    }

    /// The lowest hash in the map that is at least `from`.
    pub(super) fn first_from(&self, from: u64) -> Option<u64> {
        let first = self.shard_of(from);
        let mut next = first;
        while let Some(index) = self.occupied_from(next) {
            next = index + 1;
            let shard = &self.shards[index];
            let bucket = if index == first { shard.bucket(from) } else { 0 };
            for bucket in &shard.buckets[bucket..] {
                if let Some(slot) = bucket.slots.iter().find(|slot| slot.hash >= from) {
                    return Some(slot.hash);
                }
            }
        }
        None
    }

    /// The lowest shard from `first` on that holds anything.
    fn occupied_from(&self, first: usize) -> Option<usize> {
        let mut word = first / 64;
        let mut bits = self.occupied.get(word)? & (u64::MAX << (first % 64));
        while bits == 0 {
            word += 1;
            bits = *self.occupied.get(word)?;
        }
        Some(word * 64 + bits.trailing_zeros() as usize)
    }

    /// All keys of one hash.
    pub(super) fn at(&self, hash: u64) -> &[Slot<E>] {
        let slots = self.bucket(hash).map_or(&[][..], |bucket| &bucket.slots);
        let from = slots.iter().position(|slot| slot.hash == hash).unwrap_or(slots.len());
        let len = slots[from..].iter().take_while(|slot| slot.hash == hash).count();
        &slots[from..from + len]
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = &Slot<E>> {
        self.shards.iter().flat_map(|shard| shard.buckets.iter().flat_map(|bucket| &bucket.slots))
    }
}

impl<E: Weigh> Map<E> {
    /// Asks for what looking up each of these will read, one level of the table at a time: the keys need nothing of
    /// each other, so the processor waits for memory once a level, not once for each key.
    fn touch(&self, hashes: &[u64]) {
        let mut buckets = [None; TOUCHED];
        for (bucket, hash) in buckets.iter_mut().zip(hashes) {
            *bucket = self.bucket(*hash).inspect(|bucket| prefetch(*bucket));
        }
        let mut slots = [None; TOUCHED];
        for ((slot, bucket), hash) in slots.iter_mut().zip(buckets).zip(hashes) {
            let Some(bucket) = bucket else { continue };
            *slot = bucket.likely(*hash);
            // A key that is not there may be about to come, which moves the others.
            slot.map_or_else(|| prefetch(&bucket.slots[..]), prefetch);
        }
        slots[..hashes.len()].iter().flatten().for_each(|slot| slot.entry.touch());
    }

    /// A walk in order of hash has come to `hash`. At the first key of a bucket it asks for the values of the next,
    /// and for the slots of the one after that.
    pub(super) fn touch_after(&self, hash: u64) {
        let Some(shard) = self.shards.get(self.shard_of(hash)) else { return };
        let Some([here, next, rest @ ..]) = shard.buckets.get(shard.bucket(hash)..) else { return };
        if here.slots.first().is_some_and(|first| first.hash == hash) {
            rest.iter().take(1).for_each(|later| prefetch(&later.slots[..]));
            next.slots.iter().for_each(|slot| slot.entry.touch());
        }
    }
}

impl<E> Default for MemoryTable<E> {
    fn default() -> MemoryTable<E> {
        MemoryTable { map: Map::default(), bytes: 0, frozen: None, cleared: None }
    }
}

impl<E: Clone + Weigh> MemoryTable<E> {
    /// An empty table.
    pub fn new() -> MemoryTable<E> {
        MemoryTable::default()
    }

    /// Every key and entry, in order of hash.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &E)> {
        self.map.slots().map(|slot| (&*slot.key, &slot.entry))
    }

    /// Counts everything again: deep, for tests.
    pub fn check(&self) {
        let mut last = None;
        let (mut len, mut bytes) = (0, 0);
        for slot in self.map.slots() {
            assert_eq!(slot.hash, hash_of(&slot.key), "a key under another's hash");
            let place = Some((slot.hash, &*slot.key));
            assert!(last < place, "out of order, or twice");
            last = place;
            len += 1;
            bytes += weight(slot.key.len(), &slot.entry);
        }
        assert_eq!(len, self.map.len, "keys were counted wrong");
        for (number, shard) in self.map.shards.iter().enumerate() {
            let noted = self.map.occupied[number / 64] & 1 << (number % 64) != 0;
            assert_eq!(noted, shard.len > 0, "shard {number} is noted wrong");
        }
        assert_eq!(bytes, self.bytes, "bytes were counted wrong");
    }

    /// What a clearing or a thaw has left to be freed. Of two since the last call, the smaller is freed already.
    pub fn take_cleared(&mut self) -> Option<Cleared<E>> {
        self.cleared.take()
    }

    fn give_up(&mut self, lost: Option<impl Into<Cleared<E>>>) {
        let waiting = self.cleared.as_ref().map_or(0, |cleared| cleared.len);
        if let Some(lost) = lost.map(Into::into).filter(|it| it.len > waiting) {
            self.cleared = Some(lost);
        }
    }

    fn before_write(&mut self, hash: u64, key: &[u8]) {
        if let Some(frozen) = &mut self.frozen {
            frozen.before_write(&self.map, hash, key);
        }
    }
}

fn weight<E: Weigh>(key: usize, entry: &E) -> u64 {
    (key + entry.weight()) as u64
}

impl<E: Clone + Weigh> Table for MemoryTable<E> {
    type Entry = E;

    fn get(&self, key: &[u8]) -> Lookup<&E> {
        Lookup::Ready(self.map.slot(hash_of(key), key).map(|slot| &slot.entry))
    }

    fn touch<'a>(&self, mut keys: impl Iterator<Item = &'a [u8]>) {
        loop {
            let (mut hashes, mut count) = ([0; TOUCHED], 0);
            for (hash, key) in hashes.iter_mut().zip(keys.by_ref()) {
                *hash = hash_of(key);
                count += 1;
            }
            self.map.touch(&hashes[..count]);
            if count < TOUCHED {
                return;
            }
        }
    }

    fn loaded(&mut self, _: Ticket) {}

    fn insert(&mut self, key: &[u8], entry: E) -> Option<E> {
        let hash = hash_of(key);
        self.before_write(hash, key);
        self.bytes += weight(key.len(), &entry);
        let before = self.map.insert(hash, key, entry);
        self.bytes -= before.as_ref().map_or(0, |before| weight(key.len(), before));
        before
    }

    fn change<R>(&mut self, key: &[u8], change: impl FnOnce(&mut E) -> R) -> Option<R> {
        let hash = hash_of(key);
        self.before_write(hash, key);
        let entry = self.map.get_mut(hash, key)?;
        let before = entry.weight() as u64;
        let result = change(entry);
        self.bytes = self.bytes - before + entry.weight() as u64;
        Some(result)
    }

    fn remove(&mut self, key: &[u8]) -> Option<E> {
        let hash = hash_of(key);
        self.before_write(hash, key);
        let slot = self.map.remove(hash, key)?;
        self.bytes -= weight(key.len(), &slot.entry);
        Some(slot.entry)
    }

    fn len(&self) -> usize {
        self.map.len
    }

    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn clear(&mut self) {
        let mut map = Some(core::mem::take(&mut self.map));
        if let Some(frozen) = &mut self.frozen {
            frozen.keep(&mut map);
        }
        self.give_up(map);
        self.bytes = 0;
    }

    fn scan(&self, from: u64, each: &mut dyn FnMut(&[u8], &E)) -> u64 {
        let Some(hash) = self.map.first_from(from) else {
            return 0;
        };
        for slot in self.map.at(hash) {
            each(&slot.key, &slot.entry);
        }
        let next = hash.checked_add(1).and_then(|after| self.map.first_from(after));
        next.unwrap_or(0)
    }

    fn freeze(&mut self) {
        assert!(self.frozen.is_none(), "one frozen view at a time");
        self.frozen = Some(Frozen::new());
    }

    fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    fn chunk(&mut self, max_bytes: usize, each: &mut dyn FnMut(&[u8], &E)) -> bool {
        let frozen = self.frozen.as_mut().expect("a chunk of a view that was not frozen");
        frozen.chunk(&self.map, max_bytes, each)
    }

    fn thaw(&mut self) {
        let view = self.frozen.take();
        self.give_up(view);
    }
}
