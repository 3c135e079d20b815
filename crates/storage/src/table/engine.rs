//! Tables on disk: redb over a [`Disk`], one file for each table.
//!
//! The node's log is the truth about every table, and these files are its scratch: a start removes what an
//! earlier life left and fills new ones from the log. So nothing here is ever synced, and a torn or half
//! written file cannot be served, because no file outlives the process that wrote it. Within a life, every
//! block that is read back is checked (`backend`).

mod entries;
mod store;
mod view;
mod warming;

pub use warming::Warming;

use super::ask::{Answer, Ask, Needs, Stretch, TableId, Window};
use super::hash_of;
use super::shared::Shared;
use super::stored::{Build, Stored};
use crate::{Disk, DiskError};
use core::fmt;
use core::ops::DerefMut;
use entries::{Entries, Found};
use std::collections::BTreeMap;
use stdx::Planted;
use store::Store;
use view::View;

const HASH: usize = size_of::<u64>();
/// Files of tables are called so, and a number.
const PREFIX: &str = "table-";
/// An answer of so many bytes takes no key that is not needed yet.
const BYTES_AHEAD: usize = 2 << 20;

/// Why an engine can do no more: the node stops, as it does when its log fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EngineError {
    /// The disk failed, or what redb read of it makes no sense.
    Redb(String),
    /// The disk failed.
    Disk(DiskError),
    /// An entry that nobody can read: the file and the key.
    Unreadable(String, String),
}

impl fmt::Display for EngineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EngineError::Redb(error) => write!(f, "table: {error}"),
            EngineError::Disk(error) => write!(f, "table: {error}"),
            EngineError::Unreadable(file, key) => {
                write!(f, "{file}: what it holds under {key} is no entry")
            }
        }
    }
}

impl std::error::Error for EngineError {}

impl<E: Into<redb::Error>> From<E> for EngineError {
    fn from(error: E) -> EngineError {
        EngineError::Redb(error.into().to_string())
    }
}

type Outline = fn(&[u8]) -> Option<Vec<u8>>;

/// What an engine is told.
#[derive(Clone, Copy, Debug)]
pub struct EngineConfig {
    /// How many bytes of each table's pages redb may keep in memory.
    pub page_bytes: usize,
    /// Makes an encoded entry small: without its value, so an outline is its own. `None` if it cannot be read.
    pub outline: Outline,
    /// The bug a test plants, if any.
    pub planted: Planted,
}

/// One table.
struct Held {
    store: Store,
    view: Option<View>,
}

/// The tables of one node, of one life. Its calls block on the disk; the machine gives it a thread of its own.
pub struct Engine<D: Disk + Send + 'static> {
    disk: Shared<D>,
    config: EngineConfig,
    tables: BTreeMap<TableId, Held>,
    files: u64,
}

impl<D: Disk + Send + 'static> fmt::Debug for Engine<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").field("tables", &self.tables.len()).finish_non_exhaustive()
    }
}

fn place(hash: u64, key: &[u8]) -> Vec<u8> {
    let mut place = Vec::with_capacity(HASH + key.len());
    place.extend_from_slice(&hash.to_be_bytes());
    place.extend_from_slice(key);
    place
}

fn hash_at(place: &[u8]) -> u64 {
    u64::from_be_bytes(place[..HASH].try_into().expect("every place begins with a hash"))
}

impl<D: Disk + Send + 'static> Engine<D> {
    /// An engine without tables: whatever an earlier life left in `disk` is removed.
    pub fn new(mut disk: D, config: EngineConfig) -> Result<Engine<D>, EngineError> {
        for (name, _) in disk.list().map_err(EngineError::Disk)? {
            if name.starts_with(PREFIX) {
                disk.remove(&name).map_err(EngineError::Disk)?;
            }
        }
        Ok(Engine { disk: Shared::new(disk), config, tables: BTreeMap::new(), files: 0 })
    }

    /// The disk, to look at and to damage.
    pub fn disk(&self) -> impl DerefMut<Target = D> {
        self.disk.lock()
    }

    /// Does what is asked. After an error the engine is used no more.
    pub fn carry_out(&mut self, ask: Ask) -> Result<Option<Answer>, EngineError> {
        match ask {
            Ask::Load { table, ticket, needs, ahead, build } => {
                let (entries, windows) = self.load(table, (needs, ahead), build)?;
                return Ok(Some(Answer::Loaded { table, ticket, entries, windows }));
            }
            Ask::Write { table, batch, entries } => {
                self.write(table, &entries)?;
                return Ok(Some(Answer::Written { table, batch }));
            }
            Ask::Clear { table } => self.clear(table)?,
            Ask::Freeze { table, view } => self.freeze(table, view)?,
            Ask::Chunk { table, max_bytes } => return self.chunk(table, max_bytes),
            Ask::Thaw { table } => {
                let view = self.tables.get_mut(&table).and_then(|held| held.view.take());
                self.forget(view)?;
            }
            Ask::Drop { table } => {
                if let Some(mut held) = self.tables.remove(&table) {
                    self.forget(held.view.take())?;
                    self.remove(held.store)?;
                }
            }
        }
        Ok(None)
    }

    fn open(&mut self) -> Result<Store, EngineError> {
        self.files += 1;
        let file = format!("{PREFIX}{:08}", self.files);
        Store::create(self.disk.clone(), file, self.config.page_bytes)
    }

    fn held(&mut self, table: TableId) -> Result<&mut Held, EngineError> {
        if !self.tables.contains_key(&table) {
            let store = self.open()?;
            self.tables.insert(table, Held { store, view: None });
        }
        Ok(self.tables.get_mut(&table).expect("just put there"))
    }

    fn remove(&mut self, store: Store) -> Result<(), EngineError> {
        let file = store.file.clone();
        drop(store);
        self.disk.lock().remove(&file).map_err(EngineError::Disk)
    }

    fn forget(&mut self, view: Option<View>) -> Result<(), EngineError> {
        let stores = view.into_iter().flat_map(|view| [view.images, view.cleared]);
        stores.flatten().try_for_each(|store| self.remove(store))
    }

    #[expect(clippy::type_complexity, reason = "the two halves of an answer")]
    fn load(
        &mut self,
        table: TableId,
        (needs, ahead): (Needs, Vec<Vec<u8>>),
        build: Build,
    ) -> Result<(Vec<(Vec<u8>, Option<Stored>)>, Vec<Window>), EngineError> {
        let outline = self.config.outline;
        let held = &self.held(table)?.store;
        let entries = held.entries()?;
        let (needed, mut bytes) = (needs.keys.len(), 0);
        let mut found = Vec::with_capacity(needed + ahead.len());
        for key in needs.keys.into_iter().chain(ahead) {
            if found.len() >= needed && bytes >= BYTES_AHEAD {
                break;
            }
            let stored = entries.get(place(hash_of(&key), &key).as_slice())?;
            bytes += stored.as_ref().map_or(0, |it| it.value().len());
            found.push((key, stored.map(Found::into_vec).map(build.0)));
        }
        let mut windows = Vec::with_capacity(needs.stretches.len());
        for stretch in &needs.stretches {
            windows.push(window(&entries, &held.file, *stretch, (outline, build))?);
        }
        Ok((found, windows))
    }

    fn write(
        &mut self,
        table: TableId,
        entries: &[(Vec<u8>, Option<Vec<u8>>)],
    ) -> Result<(), EngineError> {
        let view = self.held(table)?.view.as_ref();
        if view.is_some_and(|view| view.is_exposed() && view.images.is_none()) {
            let images = Some(self.open()?);
            self.held(table)?.view.as_mut().expect("just seen").images = images;
        }
        let outline = self.config.outline;
        let Held { store, view } = self.held(table)?;
        for (key, entry) in entries.iter().filter_map(|(key, it)| Some((key, it.as_ref()?))) {
            store.written = (store.written.0 + 1, store.written.1 + key.len() + entry.len());
        }
        let view = view.as_ref().filter(|view| view.is_exposed());
        let kept = view.and_then(|view| view.images.as_ref());
        let mut keeping = view.zip(kept.map(Store::entries).transpose()?);
        let mut stored = store.entries()?;
        for (key, entry) in entries {
            let place = place(hash_of(key), key);
            if let Some((view, images)) = &mut keeping {
                view.keep(images, &place, &stored)?;
            }
            stored.put(&place, entry.as_deref(), outline)?;
        }
        Ok(())
    }

    /// A new file instead of the old: no key is looked at, and the disk frees the file when it likes.
    fn clear(&mut self, table: TableId) -> Result<(), EngineError> {
        let Some(Held { store, mut view }) = self.tables.remove(&table) else { return Ok(()) };
        match view.as_mut().filter(|view| view.cleared.is_none()) {
            Some(view) => view.cleared = Some(store),
            None => self.remove(store)?,
        }
        if view.is_some() {
            self.held(table)?.view = view;
        }
        Ok(())
    }

    fn freeze(&mut self, table: TableId, number: u64) -> Result<(), EngineError> {
        let view = View::new(number, self.config.planted);
        let before = self.held(table)?.view.replace(view);
        self.forget(before)
    }

    fn chunk(&mut self, table: TableId, max_bytes: usize) -> Result<Option<Answer>, EngineError> {
        let Held { store, view: Some(view) } = self.held(table)? else { return Ok(None) };
        let entries = view.read(store, max_bytes)?;
        Ok(Some(Answer::Chunk { table, view: view.number, entries }))
    }
}

fn window(
    entries: &Entries<'_>,
    file: &str,
    asked: Stretch,
    (outline, build): (Outline, Build),
) -> Result<Window, EngineError> {
    let (mut keys, mut last, mut bytes) = (Vec::new(), asked.from, 0);
    let from = asked.from.to_be_bytes();
    for stored in entries.from(&from, asked.values.is_some())? {
        let (at, value) = stored?;
        let hash = hash_at(at.value());
        let full = keys.len() >= asked.count || asked.values.is_some_and(|most| bytes > most);
        if full && hash != last {
            return Ok(Window { asked, to: Some(hash), keys });
        }
        last = hash;
        let key = &at.value()[HASH..];
        let unreadable =
            || EngineError::Unreadable(file.to_string(), key.escape_ascii().to_string());
        let shown = match asked.values {
            Some(_) => value.into_vec(),
            None => outline(value.value()).ok_or_else(unreadable)?,
        };
        bytes += key.len() + shown.len();
        keys.push((key.to_vec(), build.0(shown)));
    }
    Ok(Window { asked, to: None, keys })
}
