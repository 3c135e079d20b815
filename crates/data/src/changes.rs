//! Which keys have changed since somebody began to copy them. No part of the state: another replica knows nothing of
//! it, nor does this one after a start or a snapshot, and then the copy begins anew.
//!
//! A collection that is longer than a piece is left out of the first pass and owed. It goes among the changes, a part a
//! piece, as it was at its first part; if it changes after that, it goes again.

use crate::db::{Db, encode};
use crate::entry::Entry;
use alloc::collections::{BTreeMap, BTreeSet};
use stdx::{Bytes, Mutant};
use storage::Weigh;
use wire::Wire;

/// So many keys are remembered.
const MOST: usize = 4 << 20;

/// A copy that is made while its keys are served.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    /// The same whenever its first request is repeated, and higher for a later attempt.
    pub epoch: u64,
    /// What it will be known by, drawn at random: never the same at two replicas, nor twice at one.
    pub name: u64,
    /// Whether the receiver can put a collection together from parts.
    pub in_parts: bool,
}

/// What a copy has to catch up with.
#[derive(Clone, Debug)]
pub(crate) struct Changes {
    attempt: Attempt,
    /// On disk, each with the most bytes that it had meanwhile: so many may have to be loaded, here or by the receiver.
    keys: BTreeMap<Bytes, usize>,
    /// Long collections that the first pass has left out.
    owed: BTreeSet<Bytes>,
    /// Those that have changed. They go last: a busy queue would let nothing else through.
    long: BTreeSet<Bytes>,
    /// One that is on its way, and the element that its next part begins with. It shares its elements with the table.
    leaving: Option<(Bytes, Entry, usize)>,
    /// The number of the present piece; its keys until it is made; and then the piece, for whoever asks again.
    number: u64,
    chosen: Vec<Bytes>,
    made: Option<Changed>,
    /// All keys went at once, or more changed than are remembered.
    lost: bool,
}

impl Changes {
    pub(crate) fn note(&mut self, key: &[u8]) {
        if self.keys.len() >= MOST {
            self.lose();
        }
        if !self.lost && !self.keys.contains_key(key) {
            self.keys.insert(Bytes::from(key), 0);
        }
    }

    pub(crate) fn lose(&mut self) {
        (self.lost, self.keys) = (true, BTreeMap::new());
    }

    /// Goes on to the next piece.
    fn choose(&mut self, max_bytes: usize, wanted: &dyn Fn(&[u8]) -> bool) {
        (self.number, self.made) = (self.number + 1, None);
        if self.leaving.is_some() {
            return;
        }
        let mut bytes = 0;
        while self.owed.is_empty()
            && bytes < max_bytes
            && let Some((key, size)) = self.keys.pop_first()
        {
            if wanted(&key) && !self.long.contains(&key) {
                bytes += key.len() + size;
                self.chosen.push(key);
            }
        }
        if self.chosen.is_empty()
            && let Some(key) = self.owed.first().or(self.long.first()).cloned()
        {
            self.keys.remove(&key);
            self.chosen.push(key);
        }
    }

    /// A piece of about `max_bytes`. Keys that do not fit stay chosen.
    fn make<'a>(&mut self, max_bytes: usize, find: impl Fn(&[u8]) -> Option<&'a Entry>) -> Changed {
        let (mut chunk, mut gone) = (Db::empty_chunk(), Vec::new());
        let in_parts = self.attempt.in_parts;
        let is_long = |entry: &Entry| in_parts && entry.is_longer(max_bytes);
        while let Some(key) = self.chosen.pop() {
            let has_waited = self.owed.remove(&key) | self.long.remove(&key);
            match find(&key) {
                Some(entry) if is_long(entry) && has_waited => {
                    self.leaving = Some((key, entry.clone(), 0));
                }
                Some(entry) if is_long(entry) => _ = self.long.insert(key),
                Some(entry) => encode(&key, entry, &mut chunk),
                None => gone.push(key),
            }
            if chunk.len() >= max_bytes || self.leaving.is_some() {
                break;
            }
        }
        if let Some((key, entry, from)) = self.leaving.take() {
            key.encode(&mut chunk);
            let next = entry.encode_part(from, crate::snapshot::room(&key, max_bytes), &mut chunk);
            self.leaving = next.map(|next| (key, entry, next));
        }
        Changed { chunk: chunk.into(), gone, left: Left::Nothing }
    }

    fn left(&self) -> Left {
        if self.leaving.is_some() || !self.owed.is_empty() {
            Left::Parts
        } else if self.keys.is_empty() && self.long.is_empty() {
            Left::Nothing
        } else {
            Left::Changes
        }
    }
}

/// A piece of what has changed.
#[derive(Clone, Debug)]
pub struct Changed {
    /// The keys that are there, as [`Db::slice`] writes them; the last may go on in the next piece.
    pub chunk: Bytes,
    /// Those that are there no more.
    pub gone: Vec<Bytes>,
    /// What further pieces would bring.
    pub left: Left,
}

/// What is still to be copied. The numbers are what nodes tell each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Left {
    /// The copy is as the keys are now.
    Nothing = 0,
    /// Keys that have changed: there may always be some.
    Changes = 1,
    /// Parts of long collections: these come to an end, whatever is written.
    Parts = 2,
}

impl Db {
    /// From now on it is remembered which keys change, unless it is for this attempt already; an earlier one is
    /// followed no more. Answers the name to ask by; `None` if a later one has begun.
    pub fn follow(&mut self, attempt: Attempt) -> Option<u64> {
        self.sum.changes.take_if(|it| it.lost || it.attempt.epoch < attempt.epoch);
        let begun = || Changes {
            attempt,
            keys: BTreeMap::new(),
            long: BTreeSet::new(),
            owed: BTreeSet::new(),
            leaving: None,
            number: 0,
            chosen: Vec::new(),
            made: None,
            lost: false,
        };
        let followed = self.sum.changes.get_or_insert_with(|| begun().into()).attempt;
        (followed.epoch == attempt.epoch).then_some(followed.name)
    }

    /// A key changes to this entry, or from it.
    pub(crate) fn note_size(&mut self, key: &[u8], entry: &Entry) {
        let Some(changes) = &mut self.sum.changes else { return };
        changes.note(key);
        changes.keys.get_mut(key).into_iter().for_each(|most| *most = entry.weight().max(*most));
    }

    /// Nobody copies anything.
    pub fn unfollow(&mut self) {
        self.sum.changes = None;
    }

    /// Whether all changes are remembered for the attempt of this name.
    pub fn follows(&self, name: u64) -> bool {
        self.sum.changes.as_ref().is_some_and(|it| it.attempt.name == name && !it.lost)
    }

    /// As [`Db::slice`], for the first pass of the attempt that is followed.
    pub fn slice_ahead(
        &mut self,
        at: u64,
        max_bytes: usize,
        wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Option<(Vec<u8>, u64)> {
        let mut changes = self.sum.changes.take().expect("an attempt is followed");
        let mut out = Db::empty_chunk();
        let next = self.step(at, wanted, &mut |key, entry| {
            if changes.attempt.in_parts && entry.is_longer(max_bytes) {
                changes.owed.insert(Bytes::from(key));
            } else {
                encode(key, entry, &mut out);
            }
            out.len() >= max_bytes
        });
        self.sum.changes = Some(changes);
        Some((out, next?))
    }

    /// Chooses the keys of the `number`th piece, from 1, among the `wanted` ones that have changed. They stay the same
    /// while they are loaded, and are none once it is made. `None` if that is not remembered.
    pub fn choose_changed(
        &mut self,
        (name, number): (u64, u64),
        max_bytes: usize,
        wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Option<&[Bytes]> {
        let follows = self.follows(name);
        let changes = self.sum.changes.as_mut().filter(|_| follows)?;
        if changes.number + 1 == number {
            changes.choose(max_bytes, wanted);
        }
        (changes.number == number).then_some(&changes.chosen)
    }

    /// The piece whose keys were chosen, of about `max_bytes`; the same for whoever asks again. On disk, they are
    /// resident. `None` if nothing is followed.
    pub fn changed(&mut self, max_bytes: usize) -> Option<Changed> {
        let forgets = self.planted().is(Mutant::ForgetChosen);
        let changes = self.sum.changes.as_mut()?;
        let made = changes.made.take();
        let made = made.unwrap_or_else(|| changes.make(max_bytes, |key| self.table.peek(key)));
        for key in changes.chosen.drain(..).filter(|_| !forgets) {
            let size = self.table.peek(&key).map_or(0, Weigh::weight);
            changes.keys.entry(key).or_insert(size);
        }
        changes.made = Some(made.clone());
        Some(Changed { left: changes.left(), ..made })
    }

    /// Takes in a piece that [`Db::changed`] gave, as [`Db::receive`] does: each once, in their order.
    pub fn catch_up(
        &mut self,
        gone: &[Bytes],
        chunk: &[u8],
        index: u64,
    ) -> Result<(), wire::WireError> {
        gone.iter().for_each(|key| _ = self.remove(key));
        self.receive(chunk, index)
    }
}
