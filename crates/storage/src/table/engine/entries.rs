//! The encoded entries of a table by place: hash and key.
//!
//! redb has no overflow pages. A large value makes its leaf large, for its neighbours too, and a leaf that is changed
//! where it is never shrinks. So large entries lie in a tree of their own, where each has a leaf to itself.
//!
//! Invariant: every place is in `all`; one that is in `large` too has no bytes there.
//!
//! A scan wants outlines only. Those of the largest entries are kept apart, or it would read the whole table.

use super::EngineError;
use crate::table::backend::BLOCK;
use redb::{AccessGuard, ReadableTable, Table, TableDefinition, WriteTransaction};

/// A longer entry has its outline kept.
const OUTLINED: usize = 4 * BLOCK;

/// Bytes in a page.
type Found<'a> = AccessGuard<'a, &'static [u8]>;

pub(super) struct Entries<'a> {
    all: Table<'a, &'static [u8], &'static [u8]>,
    large: Table<'a, &'static [u8], &'static [u8]>,
    outlines: Table<'a, &'static [u8], &'static [u8]>,
}

impl Entries<'_> {
    pub(super) fn of(transaction: &WriteTransaction) -> Result<Entries<'_>, EngineError> {
        let open = |name| transaction.open_table(TableDefinition::new(name));
        Ok(Entries { all: open("all")?, large: open("large")?, outlines: open("outlines")? })
    }

    pub(super) fn get(&self, place: &[u8]) -> Result<Option<Found<'_>>, EngineError> {
        self.all.get(place)?.map(|found| self.whole(place, found)).transpose()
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
            let may_have = !whole && found.value().is_empty();
            let outline = if may_have { self.outlines.get(place.value())? } else { None };
            let entry = outline.map_or_else(|| self.whole(place.value(), found), Ok)?;
            Ok((place, entry))
        }))
    }

    fn whole<'a>(&'a self, place: &[u8], found: Found<'a>) -> Result<Found<'a>, EngineError> {
        let large = if found.value().is_empty() { self.large.get(place)? } else { None };
        Ok(large.unwrap_or(found))
    }

    /// Sets or removes an entry, and shows what stood there to `keep`.
    pub(super) fn put(
        &mut self,
        place: &[u8],
        entry: Option<&[u8]>,
        outline: fn(&[u8]) -> Option<Vec<u8>>,
        keep: impl FnOnce(Option<&[u8]>) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let large = entry.filter(|entry| entry.len() > BLOCK);
        let before = match entry {
            Some(entry) => self.all.insert(place, if large.is_some() { &[] } else { entry })?,
            None => self.all.remove(place)?,
        };
        let before = before.as_ref().map(Found::value);
        let was_large = match (large, before) {
            (Some(entry), _) => self.large.insert(place, entry)?,
            (None, Some([])) => self.large.remove(place)?,
            (None, _) => None,
        };
        keep(was_large.as_ref().map(Found::value).or(before))?;
        if let Some(outline) = large.filter(|entry| entry.len() > OUTLINED).and_then(outline) {
            self.outlines.insert(place, &*outline)?;
        } else if was_large.is_some() {
            self.outlines.remove(place)?;
        }
        // Leaves come in powers of two.
        let leaf = was_large.map_or(0, |it| it.value().len().next_power_of_two());
        if let Some(shrunk) = large.filter(|entry| entry.len() <= leaf / 2) {
            self.large.remove(place)?;
            self.large.insert(place, shrunk)?;
        }
        Ok(())
    }
}
