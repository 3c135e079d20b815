//! One file of redb, and its one transaction, which is never committed.
//!
//! A commit is for other readers and for a later life, and the file has neither. Without one redb changes a leaf where
//! it is; after one it copies the leaf and the branches above it, and sums each copy. The price is redb's set of the
//! transaction's pages, in memory (docs/decisions/2026-12-31-one-transaction.md).

use super::EngineError;
use super::entries::Entries;
use crate::Disk;
use crate::table::backend::{File, Plug};
use crate::table::shared::Shared;
use redb::{Database, WriteTransaction};

/// The file, open.
pub(super) struct Store {
    /// `None` only while it is dropped.
    transaction: Option<WriteTransaction>,
    _database: Database,
    plug: Plug,
    pub(super) file: String,
    /// How many entries were ever written, and their bytes: for a guess of what one weighs.
    pub(super) written: (usize, usize),
}

impl Store {
    /// A new file, of which redb keeps so many bytes in memory.
    pub(super) fn create<D: Disk + Send + 'static>(
        disk: Shared<D>,
        file: String,
        page_bytes: usize,
    ) -> Result<Store, EngineError> {
        let backend = File::new(disk, file.clone());
        let plug = backend.plug();
        let database =
            Database::builder().set_cache_size(page_bytes).create_with_backend(backend)?;
        let transaction = Some(database.begin_write()?);
        Ok(Store { transaction, _database: database, plug, file, written: (0, 0) })
    }

    fn transaction(&self) -> &WriteTransaction {
        self.transaction.as_ref().expect("it is not dropped")
    }

    pub(super) fn entries(&self) -> Result<Entries<'_>, EngineError> {
        Entries::of(self.transaction())
    }
}

/// A rollback frees the pages one by one, and all tables of the node would wait for it. redb spares that only a file
/// that has failed; so the file is made to fail, and a commit finds out.
impl Drop for Store {
    fn drop(&mut self) {
        self.plug.pull();
        let _ = self.transaction.take().map(WriteTransaction::commit);
    }
}
