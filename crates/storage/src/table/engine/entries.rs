//! The encoded entries of a table by place: hash and key.
//!
//! redb has no overflow pages. A large value makes its leaf large, for its neighbours too, and a leaf that is changed
//! where it is never shrinks. So large entries lie in a tree of their own, where each has a leaf to itself.
//!
//! Nor does redb store more than 3 GiB under a key, and a collection has no bound. So they lie there in pieces.
//!
//! Invariant: every place is in `all`; one that is in `large` too has no bytes there. Its pieces are numbered from 0,
//! and all but the last are full.
//!
//! A scan wants outlines only. Those of the largest entries are kept apart, or it would read the whole table.

use super::EngineError;
use crate::table::backend::BLOCK;
use redb::{
    AccessGuard, ReadableTable, ReadableTableMetadata, Table, TableDefinition, WriteTransaction,
};

/// A longer entry has its outline kept.
const OUTLINED: usize = 4 * BLOCK;
/// Leaves come in powers of two, and hold the place too.
const PIECE: usize = (1 << 20) - BLOCK;

/// Bytes of the file.
pub(super) enum Found<'a> {
    InPage(AccessGuard<'a, &'static [u8]>),
    Joined(Vec<u8>),
}

impl Found<'_> {
    pub(super) fn value(&self) -> &[u8] {
        match self {
            Found::InPage(guard) => guard.value(),
            Found::Joined(bytes) => bytes,
        }
    }

    pub(super) fn into_vec(self) -> Vec<u8> {
        match self {
            Found::InPage(guard) => guard.value().to_vec(),
            Found::Joined(bytes) => bytes,
        }
    }
}

pub(super) struct Entries<'a> {
    all: Table<'a, &'static [u8], &'static [u8]>,
    large: Table<'a, (&'static [u8], u64), &'static [u8]>,
    outlines: Table<'a, &'static [u8], &'static [u8]>,
}

impl Entries<'_> {
    pub(super) fn of(transaction: &WriteTransaction) -> Result<Entries<'_>, EngineError> {
        let open = |name| transaction.open_table(TableDefinition::new(name));
        let large = transaction.open_table(TableDefinition::new("large"))?;
        Ok(Entries { all: open("all")?, large, outlines: open("outlines")? })
    }

    pub(super) fn get(&self, place: &[u8]) -> Result<Option<Found<'_>>, EngineError> {
        self.all.get(place)?.map(|found| self.whole(place, Found::InPage(found))).transpose()
    }

    pub(super) fn contains(&self, place: &[u8]) -> redb::Result<bool> {
        Ok(self.all.get(place)?.is_some())
    }

    /// Places and entries, in order, from this place on. Unless `whole`, an entry may be its outline.
    pub(super) fn from(
        &self,
        place: &[u8],
        whole: bool,
    ) -> Result<impl Iterator<Item = Result<(Found<'_>, Found<'_>), EngineError>>, EngineError>
    {
        Ok(self.all.range::<&[u8]>(place..)?.map(move |next| {
            let (place, found) = next?;
            let (place, found) = (Found::InPage(place), Found::InPage(found));
            let may_have = !whole && found.value().is_empty();
            let outline = if may_have { self.outlines.get(place.value())? } else { None };
            let entry =
                outline.map(Found::InPage).map_or_else(|| self.whole(place.value(), found), Ok)?;
            Ok((place, entry))
        }))
    }

    fn whole<'a>(&'a self, place: &[u8], found: Found<'a>) -> Result<Found<'a>, EngineError> {
        let first = if found.value().is_empty() { self.large.get((place, 0))? } else { None };
        match first {
            None => Ok(found),
            Some(only) if only.value().len() < PIECE => Ok(Found::InPage(only)),
            Some(_) => {
                let mut joined = Vec::new();
                for piece in self.large.range((place, 0)..(place, u64::MAX))? {
                    joined.extend_from_slice(piece?.1.value());
                }
                Ok(Found::Joined(joined))
            }
        }
    }

    /// How far apart the hashes of neighbours are on average.
    pub(super) fn gap(&self) -> Result<u64, EngineError> {
        Ok(u64::MAX / self.all.len()?.max(1))
    }

    /// Reads the leaf of a place, and the first piece of its entry if that is large. Answers the bytes of that piece.
    pub(super) fn touch(&self, place: &[u8]) -> redb::Result<usize> {
        let is_large = self.all.get(place)?.is_some_and(|it| it.value().is_empty());
        let piece = if is_large { self.large.get((place, 0))? } else { None };
        Ok(piece.map_or(0, |it| it.value().len()))
    }

    /// Reads the leaves of so many places at most with these hashes. Answers those whose large entries
    /// [`Entries::from`] would read.
    pub(super) fn pass(
        &self,
        hashes: [u64; 2],
        most: usize,
        whole: bool,
    ) -> redb::Result<Vec<Vec<u8>>> {
        let ([from, to], mut large) = (hashes.map(u64::to_be_bytes), Vec::new());
        for next in self.all.range(&from[..]..&to[..])?.take(most) {
            let (place, entry) = next?;
            if entry.value().is_empty() && (whole || self.outlines.get(place.value())?.is_none()) {
                large.push(place.value().to_vec());
            }
        }
        Ok(large)
    }

    /// Sets or removes an entry.
    pub(super) fn put(
        &mut self,
        place: &[u8],
        entry: Option<&[u8]>,
        outline: fn(&[u8]) -> Option<Vec<u8>>,
    ) -> Result<(), EngineError> {
        let large = entry.filter(|entry| entry.len() > BLOCK);
        let before = match entry {
            Some(entry) => self.all.insert(place, if large.is_some() { &[] } else { entry })?,
            None => self.all.remove(place)?,
        };
        let was_large = before.is_some_and(|it| it.value().is_empty());
        let mut number = 0;
        for piece in large.unwrap_or_default().chunks(PIECE) {
            self.put_piece((place, number), piece)?;
            number += 1;
        }
        while was_large && self.large.remove((place, number))?.is_some() {
            number += 1;
        }
        if let Some(outline) = large.filter(|entry| entry.len() > OUTLINED).and_then(outline) {
            self.outlines.insert(place, &*outline)?;
        } else if was_large {
            self.outlines.remove(place)?;
        }
        Ok(())
    }

    /// Gives a piece a new leaf if half of the old one would do.
    fn put_piece(&mut self, at: (&[u8], u64), piece: &[u8]) -> Result<(), EngineError> {
        let leaf =
            self.large.insert(at, piece)?.map_or(0, |it| it.value().len().next_power_of_two());
        if piece.len() <= leaf / 2 {
            self.large.remove(at)?;
            self.large.insert(at, piece)?;
        }
        Ok(())
    }
}
