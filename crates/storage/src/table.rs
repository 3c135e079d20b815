//! State in memory or beyond it, behind one small trait.

mod ask;
mod backend;
mod cached;
mod engine;
mod frozen;
mod key;
mod memory;
mod missing;
mod prefetch;
mod shared;
mod stored;

pub use ask::{Answer, Ask, Needs, Stretch, TableId, Window};
pub use cached::{CachedTable, Forgotten, Scanned};
pub use engine::{Engine, EngineConfig, EngineError, Warming};
pub use memory::{Cleared, MemoryTable};
pub use missing::MissingTable;
pub use prefetch::{prefetch, prefetch_shared};

use stdx::Bytes;
pub use stored::{Build, Built, Stored};

/// The hash whose order tables are iterated in: XXH3, 64 bits, no seed. Specified and stable, since cursors
/// of SCAN are positions in it on every node, for ever.
pub fn hash_of(key: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(key)
}

/// What an entry counts for in [`Table::bytes`].
pub trait Weigh: 'static {
    /// Which entries the engine decodes as it loads them.
    const BUILD: Build = Build::NOTHING;

    /// About how many bytes it holds.
    fn weight(&self) -> usize;

    /// What it keeps elsewhere will be read soon ([`prefetch`]).
    fn touch(&self) {}
}

impl Weigh for Vec<u8> {
    fn weight(&self) -> usize {
        self.len()
    }
}

impl Weigh for Bytes {
    fn weight(&self) -> usize {
        self.len()
    }
}

/// Names a load under way: hand it back with [`Table::loaded`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// The answer to [`Table::get`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookup<V> {
    /// What the table holds under the key, if anything.
    Ready(Option<V>),
    /// Not in memory: the load is asked for as an output and comes back as a request; until then the group
    /// that applies pauses, and others go on.
    Missing(Ticket),
}

impl<V> Lookup<V> {
    /// The value of a table that never misses. Panics on `Missing`.
    pub fn ready(self) -> Option<V> {
        match self {
            Lookup::Ready(value) => value,
            Lookup::Missing(ticket) => panic!("{ticket:?} is not loaded"),
        }
    }
}

/// Keys and entries in the order of [`hash_of`], then of the key.
pub trait Table: Clone {
    /// What stands under a key.
    type Entry: Clone + Weigh;

    /// Looks a key up. Asking for one that is missing changes nothing: the same ticket is answered again.
    fn get(&self, key: &[u8]) -> Lookup<&Self::Entry>;
    /// The load of `ticket` is done: its keys are ready for a while.
    fn loaded(&mut self, ticket: Ticket);
    /// These keys will be looked up, all of them, soon: a hint that changes nothing.
    fn touch<'a>(&self, keys: impl Iterator<Item = &'a [u8]>);
    /// Puts an entry under a key; answers what stood there, if it is in memory.
    fn insert(&mut self, key: &[u8], entry: Self::Entry) -> Option<Self::Entry>;
    /// Changes what stands under a key where it stands; `None` if nothing does.
    fn change<R>(&mut self, key: &[u8], change: impl FnOnce(&mut Self::Entry) -> R) -> Option<R>;
    /// Removes a key; answers what stood there, if it is in memory.
    fn remove(&mut self, key: &[u8]) -> Option<Self::Entry>;
    /// How many keys there are.
    fn len(&self) -> usize;
    /// Whether there is no key.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// Bytes of all keys and weights of all entries.
    fn bytes(&self) -> u64;
    /// Removes everything. A frozen view stays as it is.
    fn clear(&mut self);
    /// Visits every key of the lowest hash that is at least `from`, and answers the cursor of the next step;
    /// 0 when there is none. A key that is there from the first step to the last is visited exactly once,
    /// whatever else comes and goes.
    fn scan(&self, from: u64, each: &mut dyn FnMut(&[u8], &Self::Entry)) -> u64;
    /// Begins a consistent view of what the table holds now. Panics if there is one already.
    fn freeze(&mut self);
    /// Whether there is a frozen view.
    fn is_frozen(&self) -> bool;
    /// Reads on in the frozen view until at least `max_bytes` were visited or it ends: in order of hash, all
    /// keys of one hash in one step. False once the view has ended. Panics without [`Table::freeze`].
    fn chunk(&mut self, max_bytes: usize, each: &mut dyn FnMut(&[u8], &Self::Entry)) -> bool;
    /// Ends the frozen view, read to its end or not; nothing happens without one.
    fn thaw(&mut self);
}
