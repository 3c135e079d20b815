//! What a sender says again and again takes one place in a backlog: the newest stands in that of the oldest.
//!
//! To a core that is a network which loses the older and lets the newer overtake. But a core may tell by a refrain that
//! comes through that something before it was lost. So **no refrain overtakes what is said once on its subject**: that
//! closes the places before it.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use stdx::NodeId;

/// What a message is about: see [`crate::Protocol::topic`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Topic {
    /// Messages of one sender on different subjects have nothing to do with each other.
    pub subject: [u64; 4],
    /// Its kind, if it is repeated, and the newest is worth all before it.
    pub refrain: Option<u8>,
}

/// The refrains in a queue whose messages are numbered as they come.
#[derive(Clone)]
pub(crate) struct Refrains<M> {
    /// By their numbers; each with the newest that has come for its place.
    waiting: BTreeMap<u64, ((NodeId, Topic), Option<M>)>,
    /// Those of them whose place may still be taken.
    open: BTreeMap<(NodeId, Topic), u64>,
}

impl<M> Refrains<M> {
    pub(crate) fn new() -> Refrains<M> {
        Refrains { waiting: BTreeMap::new(), open: BTreeMap::new() }
    }

    /// Whether any waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Takes a message, or gives it back: then it must be queued, as that `number`.
    pub(crate) fn offer(&mut self, key: (NodeId, Topic), message: M, number: u64) -> Option<M> {
        let (from, topic) = key;
        if topic.refrain.is_none() {
            let last = (from, Topic { refrain: Some(u8::MAX), ..topic });
            self.open.extract_if(key..=last, |_, _| true).for_each(drop);
            return Some(message);
        }
        match self.open.entry(key) {
            Entry::Occupied(place) => {
                self.waiting.get_mut(place.get()).expect("an open place is taken").1 =
                    Some(message);
                None
            }
            Entry::Vacant(place) => {
                self.waiting.insert(*place.insert(number), (key, None));
                Some(message)
            }
        }
    }

    /// The message of that `number` leaves the queue: which has come for its place, if any.
    pub(crate) fn leave(&mut self, number: u64) -> Option<M> {
        let (key, newest) = self.waiting.remove(&number)?;
        if self.open.get(&key) == Some(&number) {
            self.open.remove(&key);
        }
        newest
    }
}
