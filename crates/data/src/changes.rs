//! Which keys have changed since somebody began to copy them. No part of the state: another replica knows nothing of
//! it, nor does this one after a start or a snapshot, and then the copy begins anew.
//!
//! Invariant: a key of the slice is at the receiver as it is here, or on its way there, or remembered, or where the
//! first pass has not come yet. Pieces of changes may go between those of the first pass.
//!
//! A collection that is longer than a piece is left out of the first pass and owed. It goes among the changes, a part a
//! piece, as it was at its first part; if it changes after that, it goes again.

mod backlog;

pub use backlog::Lag;

use crate::db::{Db, encode};
use crate::entry::Entry;
use alloc::collections::BTreeSet;
use backlog::{Backlog, signed};
use placement::{Slice, own};
use stdx::{Bytes, Mutant};
use storage::{Weigh, hash_of};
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
    keyspace: String,
    slice: Slice,
    /// The highest hash that the first pass has come to.
    passed: u64,
    backlog: Backlog,
    /// Long collections that the first pass has left out.
    owed: BTreeSet<Bytes>,
    /// Those that have changed. They go last: a busy queue would let nothing else through.
    long: BTreeSet<Bytes>,
    /// One that is on its way, and the element that its next part begins with. It shares its elements with the table.
    leaving: Option<(Bytes, Entry, usize)>,
    /// The number of the present piece; its keys until it is made; and then the piece, for whoever asks again.
    number: u64,
    chosen: Vec<(Bytes, usize)>,
    made: Option<Changed>,
    /// All keys went at once, or more changed than are remembered.
    lost: bool,
}

impl Changes {
    /// Whether a change of this key is to be remembered.
    fn minds(&self, key: &[u8]) -> bool {
        let goes_anyway =
            hash_of(key) > self.passed || self.owed.contains(key) || self.long.contains(key);
        !self.lost && !goes_anyway && self.slice.holds(own(&self.keyspace, key))
    }

    /// A key changes, from or to so many bytes; 0 if that is said apart.
    pub(crate) fn note(&mut self, key: &[u8], size: usize) {
        if !self.minds(key) {
            return;
        }
        self.backlog.charge(key, size);
        if self.backlog.len() > MOST {
            self.lose();
        }
    }

    pub(crate) fn lose(&mut self) {
        self.lost = true;
        self.backlog.clear();
    }

    /// Goes on to the next piece.
    fn choose(&mut self, max_bytes: usize) {
        (self.number, self.made) = (self.number + 1, None);
        if self.leaving.is_some() {
            return;
        }
        let mut bytes = 0;
        while self.owed.is_empty()
            && bytes < max_bytes
            && let Some((key, size)) = self.backlog.take()
        {
            if !self.long.contains(&key) {
                bytes += key.len() + size;
                self.chosen.push((key, size));
            }
        }
        if self.chosen.is_empty() {
            self.chosen.extend(self.owed.first().or(self.long.first()).map(|key| (key.clone(), 0)));
        }
    }

    /// A piece of about `max_bytes`. Keys that do not fit stay chosen.
    fn make<'a>(&mut self, max_bytes: usize, find: impl Fn(&[u8]) -> Option<&'a Entry>) -> Changed {
        let (mut chunk, mut gone) = (Db::empty_chunk(), Vec::new());
        let in_parts = self.attempt.in_parts;
        let is_long = |entry: &Entry| in_parts && entry.is_longer(max_bytes);
        let mut cost = 0;
        while let Some((key, size)) = self.chosen.pop() {
            cost += self.backlog.cost(&key, size);
            let has_waited = self.owed.remove(&key) | self.long.remove(&key);
            match find(&key) {
                Some(entry) if is_long(entry) && has_waited => {
                    self.leaving = Some((key, entry.clone(), 0));
                }
                Some(entry) if is_long(entry) => _ = self.long.insert(key),
                Some(entry) => {
                    // It was long when pieces were shorter.
                    cost += if has_waited { signed(entry.weight()) } else { 0 };
                    encode(&key, entry, &mut chunk);
                }
                None => gone.push(key),
            }
            if chunk.len() >= max_bytes || self.leaving.is_some() {
                break;
            }
        }
        if let Some((key, entry, from)) = self.leaving.take() {
            cost += signed(max_bytes);
            key.encode(&mut chunk);
            let next = entry.encode_part(from, crate::snapshot::room(&key, max_bytes), &mut chunk);
            self.leaving = next.map(|next| (key, entry, next));
        }
        self.backlog.earn(cost);
        Changed { chunk: chunk.into(), gone, left: Left::Nothing }
    }

    fn left(&self) -> Left {
        if self.leaving.is_some() || !self.owed.is_empty() {
            Left::Parts
        } else if self.backlog.len() == 0 && self.long.is_empty() {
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
    /// From now on it is remembered which keys of a slice change, unless it is for this attempt already; an earlier one
    /// is followed no more. Its pieces have about `max_bytes`. Answers the name to ask by; `None` if a later one has
    /// begun.
    pub fn follow(
        &mut self,
        attempt: Attempt,
        (keyspace, slice): (&str, &Slice),
        max_bytes: usize,
    ) -> Option<u64> {
        self.sum.changes.take_if(|it| it.lost || it.attempt.epoch < attempt.epoch);
        let begun = || Changes {
            attempt,
            keyspace: keyspace.into(),
            slice: slice.clone(),
            passed: 0,
            backlog: Backlog::new(max_bytes),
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
        changes.note(key, entry.weight());
    }

    /// An entry expires. Writers do not pay for that: to hold them would not stop it.
    pub(crate) fn note_expiry(&mut self, key: &[u8], entry: &Entry) {
        if let Some(changes) = self.sum.changes.as_mut().filter(|it| it.minds(key)) {
            changes.backlog.put(key, entry.weight());
        }
    }

    /// How far the copy is behind that is followed.
    pub fn lag(&self) -> Lag {
        self.sum.changes.as_ref().map(|it| it.backlog.lag()).unwrap_or_default()
    }

    /// Whether writers should wait for further pieces of a copy: it would not end otherwise.
    pub fn outruns_copy(&self) -> bool {
        self.sum.changes.as_ref().is_some_and(|it| it.backlog.is_overdrawn())
    }

    /// They have waited long enough: they owe nothing, and what they write before the next piece is free.
    pub fn pardon_writers(&mut self) {
        self.sum.changes.iter_mut().for_each(|it| it.backlog.pardon());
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
        let (mut out, mut cost) = (Db::empty_chunk(), 0);
        let next = self.step(at, wanted, &mut |key, entry| {
            if changes.attempt.in_parts && entry.is_longer(max_bytes) {
                changes.owed.insert(Bytes::from(key));
            } else {
                encode(key, entry, &mut out);
                cost += changes.backlog.cost(key, entry.weight());
            }
            out.len() >= max_bytes
        });
        // A request may come again long after later ones.
        if let Some(passed) = next.map(|next| next.wrapping_sub(1))
            && (passed > changes.passed || self.planted().is(Mutant::PassGoesBack))
        {
            changes.passed = passed;
            // A step that finds few keys of the slice is no less work.
            changes.backlog.earn(cost.max(signed(max_bytes)));
        }
        self.sum.changes = Some(changes);
        Some((out, next?))
    }

    /// Chooses the keys of the `number`th piece, from 1, among those that have changed. They stay the same
    /// while they are loaded, and are none once it is made. `None` if that is not remembered.
    pub fn choose_changed(
        &mut self,
        (name, number): (u64, u64),
        max_bytes: usize,
    ) -> Option<impl Iterator<Item = &Bytes>> {
        let follows = self.follows(name);
        let changes = self.sum.changes.as_mut().filter(|_| follows)?;
        if changes.number + 1 == number {
            changes.choose(max_bytes);
        }
        (changes.number == number).then(|| changes.chosen.iter().map(|(key, _)| key))
    }

    /// The piece whose keys were chosen, of about `max_bytes`; the same for whoever asks again. On disk, they are
    /// resident. `None` if nothing is followed.
    pub fn changed(&mut self, max_bytes: usize) -> Option<Changed> {
        let forgets = self.planted().is(Mutant::ForgetChosen);
        let changes = self.sum.changes.as_mut()?;
        let made = changes.made.take();
        let made = made.unwrap_or_else(|| changes.make(max_bytes, |key| self.table.peek(key)));
        for (key, _) in changes.chosen.drain(..).filter(|_| !forgets) {
            changes.backlog.put(&key, self.table.peek(&key).map_or(0, Weigh::weight));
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
