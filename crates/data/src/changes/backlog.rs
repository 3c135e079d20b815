//! The keys that a copy has yet to catch up with, and whether it gains on their writers.
//!
//! Copying ahead is pre-copy migration (Clark et al., NSDI 2005), which ends only if less changes than is copied. So
//! writers have *credit*: a key that joins the backlog costs its size, and what is copied earns half of its own. While
//! they keep within that, the backlog is at most half of the first pass, and gone once twice its size was copied.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use stdx::Bytes;
use storage::hash_of;

/// No more credit is saved up than so many pieces.
const BURST: i64 = 4;

/// How far a copy is behind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// So many keys have changed since they were copied.
    pub keys: u64,
    /// About their size; a key counts for a piece at most.
    pub bytes: u64,
    /// Writers have spent more than was earned: the next piece should not wait.
    pub presses: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Backlog {
    /// By hash, as a table on disk has them. Each with the most bytes that it had meanwhile: so many may have to be
    /// loaded, here or by the receiver.
    keys: BTreeMap<(u64, Bytes), usize>,
    /// Keys are taken from this hash on, round and round: a busy one goes once a round, and keeps no other waiting.
    hand: u64,
    /// The size of a piece.
    piece: usize,
    /// What all keys cost.
    bytes: i64,
    /// None from a pardon to the next piece.
    credit: Option<i64>,
    /// What it would be without pardons.
    balance: i64,
}

pub(super) fn signed(bytes: usize) -> i64 {
    i64::from(u32::try_from(bytes).unwrap_or(u32::MAX))
}

impl Backlog {
    pub(super) fn new(piece: usize) -> Backlog {
        let balance = BURST * signed(piece);
        Backlog { keys: BTreeMap::new(), hand: 0, piece, bytes: 0, credit: Some(balance), balance }
    }

    pub(super) fn len(&self) -> usize {
        self.keys.len()
    }

    pub(super) fn clear(&mut self) {
        *self = Backlog::new(self.piece);
    }

    /// A piece at most: one write to a long collection must not stop all others until it has gone.
    pub(super) fn cost(&self, key: &[u8], size: usize) -> i64 {
        signed((key.len() + size).min(self.piece))
    }

    /// A writer has changed a key, and pays if it is new here or has grown.
    pub(super) fn charge(&mut self, key: &[u8], size: usize) {
        let cost = self.put(key, size);
        self.balance -= cost;
        self.credit = self.credit.map(|credit| credit - cost);
    }

    /// Answers by how much the backlog has grown.
    pub(super) fn put(&mut self, key: &[u8], size: usize) -> i64 {
        let before = match self.keys.entry((hash_of(key), Bytes::from(key))) {
            Entry::Occupied(known) if *known.get() >= size => return 0,
            Entry::Occupied(mut known) => Some(known.insert(size)),
            Entry::Vacant(place) => {
                place.insert(size);
                None
            }
        };
        let grown = self.cost(key, size) - before.map_or(0, |size| self.cost(key, size));
        self.bytes += grown;
        grown
    }

    /// The next key in turn, and its size.
    pub(super) fn take(&mut self) -> Option<(Bytes, usize)> {
        let next = self.keys.range((self.hand, Bytes::default())..).next();
        let place = next.or(self.keys.first_key_value())?.0.clone();
        let size = self.keys.remove(&place).expect("just seen");
        let (hash, key) = place;
        self.hand = hash.wrapping_add(1);
        self.bytes -= self.cost(&key, size);
        Some((key, size))
    }

    /// A piece has left, with keys of this cost.
    pub(super) fn earn(&mut self, cost: i64) {
        let most = BURST * signed(self.piece);
        let earned = |before: i64| most.min(before + cost / 2);
        self.balance = earned(self.balance);
        self.credit = Some(earned(self.credit.unwrap_or(0)));
    }

    pub(super) fn is_overdrawn(&self) -> bool {
        self.credit.is_some_and(|credit| credit < 0) && !self.keys.is_empty()
    }

    pub(super) fn pardon(&mut self) {
        self.credit = None;
    }

    pub(super) fn lag(&self) -> Lag {
        let presses = self.balance < BURST * signed(self.piece);
        let bytes = u64::try_from(self.bytes).expect("a key takes away what it has added");
        Lag { keys: self.keys.len() as u64, bytes, presses }
    }
}
