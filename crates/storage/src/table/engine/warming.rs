//! An engine reads one page after the other, and a disk serves dozens at once in the time of one. So where pages are
//! cold, the machine has helpers look up what the next asks will need, and throw it away: the kernel keeps it.
//!
//! Invariant: it is advice. Nothing is written while it lasts, and no answer depends on it; asks are carried out
//! afterwards, in order, as in the simulator.

use super::entries::Entries;
use super::store::Store;
use super::{BYTES_AHEAD, Engine, EngineError, Held, hash_at, place};
use crate::table::shared::Shared;
use crate::{Ask, Disk, Stretch, hash_of};
use core::fmt;
use redb::StorageError;
use std::collections::{BTreeMap, VecDeque};

/// So many trips at most: more pages might not stay until they are used.
const TRIPS: usize = 8192;
/// A stretch is divided into so many trips at most ...
const PARTS: usize = 64;
/// ... of about so many bytes of entries at least: each reads a leaf that its neighbour reads too.
const PART: usize = 8 << 10;
/// For all asks together, about so many bytes of stretches are warmed at most, and so many of large entries.
const MOST: usize = 2 * BYTES_AHEAD;

/// What one helper does at a time.
enum Trip {
    Place(Vec<u8>),
    /// Without the entry, if that is large.
    Leaf(Vec<u8>),
    Stretch {
        hashes: [u64; 2],
        most: usize,
        with_values: bool,
    },
}

/// What is left to do.
#[derive(Default)]
struct Left<'a> {
    /// With the name of its file.
    trips: VecDeque<(&'a str, Trip)>,
    /// Bytes of large entries that were read.
    large: usize,
    failure: Option<StorageError>,
}

/// The pages that some asks will read. Any number of helpers may [work](Warming::work) on it at once.
pub struct Warming<'a> {
    files: BTreeMap<&'a str, Entries<'a>>,
    left: Shared<Left<'a>>,
    /// Bytes of stretches that may still be planned.
    room: usize,
}

impl fmt::Debug for Warming<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Warming").field("trips", &self.trips()).finish_non_exhaustive()
    }
}

impl<D: Disk + Send + 'static> Engine<D> {
    /// Hands `helpers` what `asks` will read. An error is one that carrying them out could meet, and as final.
    pub fn warm(
        &mut self,
        asks: &[Ask],
        helpers: impl FnOnce(&Warming<'_>),
    ) -> Result<(), EngineError> {
        let mut warming =
            Warming { files: BTreeMap::new(), left: Shared::new(Left::default()), room: MOST };
        for ask in asks {
            if let Some(held) = self.tables.get(&ask.table()) {
                warming.plan(held, ask)?;
            }
        }
        helpers(&warming);
        let failure = warming.left.lock().failure.take();
        failure.map_or(Ok(()), |it| Err(it.into()))
    }
}

impl<'a> Warming<'a> {
    /// So many helpers would find something to do.
    pub fn trips(&self) -> usize {
        self.left.lock().trips.len()
    }

    /// Makes trips until none is left. Blocks on the disk.
    pub fn work(&self) {
        while let Some((file, trip)) = self.next() {
            match self.make(file, &trip) {
                // Another helper has met the cause, and tells it.
                Ok(()) | Err(StorageError::PreviousIo) => {}
                Err(error) => self.left.lock().failure = Some(error),
            }
        }
    }

    fn next(&self) -> Option<(&'a str, Trip)> {
        let mut left = self.left.lock();
        left.trips.pop_front().filter(|_| left.large < MOST && left.failure.is_none())
    }

    fn make(&self, file: &'a str, trip: &Trip) -> redb::Result<()> {
        match trip {
            Trip::Place(place) => {
                let bytes = self.files[file].touch(place)?;
                self.left.lock().large += bytes;
            }
            Trip::Leaf(place) => _ = self.files[file].contains(place)?,
            Trip::Stretch { hashes, most, with_values } => {
                let large = self.files[file].pass(*hashes, *most, *with_values)?;
                for place in large.into_iter().rev() {
                    self.left.lock().trips.push_front((file, Trip::Place(place)));
                }
            }
        }
        Ok(())
    }

    fn plan(&mut self, Held { store, view }: &'a Held, ask: &Ask) -> Result<(), EngineError> {
        let place_of = |key: &Vec<u8>| place(hash_of(key), key);
        match (ask, view) {
            (Ask::Load { needs, ahead, .. }, _) => {
                self.add(store, needs.keys.iter().chain(ahead).map(place_of).map(Trip::Place))?;
                needs.stretches.iter().try_for_each(|it| self.add_stretch(store, None, *it))
            }
            (Ask::Write { entries, .. }, _) => {
                let places = || entries.iter().map(|(key, _)| place_of(key));
                if let Some(view) = view.as_ref().filter(|view| view.is_exposed())
                    && let Some(images) = &view.images
                {
                    self.add(images, places().filter(|it| view.is_before(it)).map(Trip::Leaf))?;
                }
                self.add(store, places().map(Trip::Place))
            }
            (Ask::Chunk { max_bytes, .. }, Some(view)) => {
                let Some(next) = &view.next else { return Ok(()) };
                let from = if next.is_empty() { 0 } else { hash_at(next) };
                let stretch = Stretch { from, count: usize::MAX, values: Some(*max_bytes) };
                let shown = view.cleared.as_ref().unwrap_or(store);
                self.add_stretch(shown, view.images.as_ref(), stretch)
            }
            _ => Ok(()),
        }
    }

    /// Hashes are even, so it is known about where a stretch will end, and where each of its parts begins.
    fn add_stretch(
        &mut self,
        store: &'a Store,
        images: Option<&'a Store>,
        stretch: Stretch,
    ) -> Result<(), EngineError> {
        let weight = (store.written.1 / store.written.0.max(1)).max(1);
        let count = stretch.count.min(stretch.values.unwrap_or(MOST).min(self.room) / weight);
        self.room -= count * weight;
        let parts = (count * weight / PART).min(count).min(PARTS);
        if parts < 2 {
            return Ok(());
        }
        let each = (count + count / 8).div_ceil(parts);
        let width = self.open(store)?.gap()?.saturating_mul(each as u64);
        let border = |nth: u64| stretch.from.saturating_add(width.saturating_mul(nth));
        let with_values = stretch.values.is_some();
        let part =
            |nth| Trip::Stretch { hashes: [nth, nth + 1].map(border), most: 4 * each, with_values };
        let mut stores = [store].into_iter().chain(images);
        stores.try_for_each(|store| self.add(store, (0..parts as u64).map(part)))
    }

    fn add(
        &mut self,
        store: &'a Store,
        trips: impl Iterator<Item = Trip>,
    ) -> Result<(), EngineError> {
        self.open(store)?;
        let room = TRIPS - self.trips();
        self.left.lock().trips.extend(trips.take(room).map(|trip| (&*store.file, trip)));
        Ok(())
    }

    fn open(&mut self, store: &'a Store) -> Result<&Entries<'a>, EngineError> {
        if !self.files.contains_key(&*store.file) {
            self.files.insert(&store.file, store.entries()?);
        }
        Ok(&self.files[&*store.file])
    }
}
