//! What a key holds: a string, or a collection.
//!
//! | file | what |
//! | --- | --- |
//! | `run` | strings in one buffer: small collections, and the leaves of large ones |
//! | `tree` | large ones: a counted B+ tree of runs, shared between versions |
//! | `dict` | elements by a key of their own: the fields of a hash, the members of a set |
//! | `hash`, `set`, `sorted`, `list`, `stream` | the five types |
//! | `parts`, `encoded` | a collection as bytes, whole or in parts; parts of those bytes |
//! | `audit` | whether a large one is what its digest says |
//!
//! A collection's form follows from the commands that made it, as in Redis, and is kept by snapshots: the order of
//! what HGETALL answers is the same on every replica.

mod audit;
mod dict;
mod encoded;
mod hash;
mod list;
mod parts;
pub(crate) mod run;
mod set;
mod sorted;
pub(crate) mod stream;
pub(crate) mod tree;

pub(crate) use audit::Audit;
pub(crate) use encoded::Encoded;
pub use hash::Hash;
pub use list::List;
pub use set::Set;
pub use sorted::SortedSet;
pub(crate) use stream::LONGEST_NAME;
pub use stream::{Head, Id, Pending, Progress, Stream};

use alloc::boxed::Box;
use stdx::Bytes;

/// A value, one variant per type of Redis that is built. It is as large as the reference to a string: every key pays
/// for it.
#[derive(Clone, Debug)]
pub enum Value {
    /// A string of bytes; numbers are strings as well.
    String(Bytes),
    /// Anything that has elements.
    Collection(Box<Collection>),
}

const _: () = assert!(size_of::<Value>() == size_of::<Bytes>(), "strings pay for collections");

/// What has elements. An empty one is never stored, but for streams, which remember their last id.
#[derive(Clone, Debug)]
pub enum Collection {
    /// Fields and values.
    Hash(Hash),
    /// Members.
    Set(Set),
    /// Members with scores.
    SortedSet(SortedSet),
    /// Elements in a row.
    List(List),
    /// Entries with ids.
    Stream(Stream),
}

/// A type of collection, for whoever wants a value of that type and no other.
pub trait Kind: Default {
    /// The collection, if it is of this type.
    fn of(value: &Collection) -> Option<&Self>;
    /// The collection, if it is of this type.
    fn of_mut(value: &mut Collection) -> Option<&mut Self>;
    /// As a value.
    fn into_value(self) -> Value;
}

macro_rules! kinds {
    ($($name:ident)*) => {$(
        impl Kind for $name {
            fn of(value: &Collection) -> Option<&$name> {
                if let Collection::$name(one) = value { Some(one) } else { None }
            }
            fn of_mut(value: &mut Collection) -> Option<&mut $name> {
                if let Collection::$name(one) = value { Some(one) } else { None }
            }
            fn into_value(self) -> Value {
                Value::Collection(Box::new(Collection::$name(self)))
            }
        }
    )*};
}
kinds!(Hash Set SortedSet List Stream);

impl Value {
    /// The name that TYPE answers and SCAN's TYPE takes.
    pub fn type_name(&self) -> &'static str {
        match self {
            Value::String(_) => "string",
            Value::Collection(collection) => match &**collection {
                Collection::Hash(_) => "hash",
                Collection::Set(_) => "set",
                Collection::SortedSet(_) => "zset",
                Collection::List(_) => "list",
                Collection::Stream(_) => "stream",
            },
        }
    }

    /// What OBJECT ENCODING answers: the names that Redis 7.0 has for these forms.
    pub fn encoding(&self) -> &'static str {
        const EMBEDDED: usize = 44;
        match self {
            Value::String(bytes) if crate::number::integer(bytes).is_some() => "int",
            Value::String(bytes) if bytes.len() <= EMBEDDED => "embstr",
            Value::String(_) => "raw",
            Value::Collection(collection) => match &**collection {
                Collection::Hash(Hash(dict::Dict::Small(_))) => "listpack",
                Collection::Set(set) if !set.mixed => "intset",
                Collection::Hash(_) | Collection::Set(_) => "hashtable",
                Collection::SortedSet(set) if set.by_member.is_none() => "listpack",
                Collection::SortedSet(_) => "skiplist",
                Collection::List(_) => "quicklist",
                Collection::Stream(_) => "stream",
            },
        }
    }

    /// How many bytes it holds.
    pub fn bytes_len(&self) -> usize {
        match self {
            Value::String(bytes) => bytes.len(),
            Value::Collection(collection) => {
                size_of::<Collection>()
                    + match &**collection {
                        Collection::Hash(hash) => hash.0.bytes_len(),
                        Collection::Set(set) => set.members.bytes_len(),
                        Collection::SortedSet(set) => set.bytes_len(),
                        Collection::List(list) => list.bytes_len(),
                        Collection::Stream(stream) => stream.bytes_len(),
                    }
            }
        }
    }

    /// The bytes of its elements: the same on every replica, whatever form it has there.
    pub(crate) fn logical_len(&self) -> usize {
        match self {
            Value::String(bytes) => bytes.len(),
            Value::Collection(collection) => match &**collection {
                Collection::SortedSet(set) => set.logical_len(),
                _ => self.bytes_len() - size_of::<Collection>(),
            },
        }
    }

    /// How many elements it has; a string has none, a stream more than entries.
    #[expect(clippy::len_without_is_empty, reason = "an empty collection is never stored")]
    pub fn len(&self) -> usize {
        match self {
            Value::String(_) => 0,
            Value::Collection(collection) => match &**collection {
                Collection::Hash(hash) => hash.len(),
                Collection::Set(set) => set.len(),
                Collection::SortedSet(set) => set.len(),
                Collection::List(list) => list.len(),
                Collection::Stream(stream) => stream.records_len(),
            },
        }
    }

    /// Whether nothing is left of it: then its key goes. A string may be empty.
    pub(crate) fn is_gone(&self) -> bool {
        matches!(self, Value::Collection(_)) && self.len() == 0
    }

    /// Asserts that it is what it says: deep, for tests.
    pub fn check(&self) {
        let Value::Collection(collection) = self else { return };
        match &**collection {
            Collection::Hash(hash) => hash.0.check(),
            Collection::Set(set) => set.members.check(),
            Collection::SortedSet(set) => set.check(),
            Collection::List(list) => list.check(),
            Collection::Stream(stream) => stream.check(),
        }
    }
}

/// Collections that are gone, while their memory is given back in bounded steps.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remains {
    ones: tree::Scrap<1>,
    twos: tree::Scrap<2>,
}

impl Remains {
    /// So many nodes are freed in a step: about 50 us.
    const STEP: usize = 256;

    /// Nobody needs the value any more.
    pub(crate) fn take(&mut self, value: Value) {
        if self.add(value) {
            self.free();
        }
    }

    /// `new` may have been made of a copy of `old`. What was copied is freed at once: steps would not keep up with a
    /// transaction that changes a thousand leaves.
    pub(crate) fn supersede(&mut self, old: Value, new: Option<&Value>) {
        let mut own = Remains::default();
        if own.add(old) {
            new.into_iter().for_each(|new| own.make_room(new));
            self.ones.append(own.ones);
            self.twos.append(own.twos);
            self.free();
        }
    }

    /// Drops what is small; true if it has kept the value instead.
    pub(crate) fn add(&mut self, value: Value) -> bool {
        let Value::Collection(collection) = value else { return false };
        match *collection {
            Collection::Hash(Hash(dict::Dict::Large(tree))) => self.twos.add(tree),
            Collection::Set(Set { members: dict::Dict::Large(tree), .. }) => self.ones.add(tree),
            Collection::SortedSet(set) => set.into_trees().for_each(|tree| self.twos.add(tree)),
            Collection::List(list) => self.ones.add(list.into_tree()),
            Collection::Stream(stream) => self.twos.add(stream.into_tree()),
            Collection::Hash(_) | Collection::Set(_) => return false,
        }
        true
    }

    /// Gives back some of the memory.
    pub(crate) fn free(&mut self) {
        _ = (0..Remains::STEP).all(|_| self.free_one());
    }

    /// A value was made at once: as much is given back, or `SUNIONSTORE` again and again would
    /// leave more than steps free. An element lies in two leaves at most.
    pub(crate) fn make_room(&mut self, value: &Value) {
        _ = (0..3 * value.len()).all(|_| self.free_one());
    }

    /// So many bytes have come, by a command, a copy or a load: more than that is given back, so that nobody can outrun
    /// the steps. A leaf has some hundred bytes at least.
    #[inline]
    pub(crate) fn keep_up_with(&mut self, bytes: usize) {
        _ = (0..bytes / 64).all(|_| self.free_one());
    }

    /// Frees a node; false if there is none.
    pub(crate) fn free_one(&mut self) -> bool {
        self.ones.free() || self.twos.free()
    }
}
