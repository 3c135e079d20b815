//! What outlives a crash and what is rebuilt from it: the write-ahead log, state tables, and the small
//! [`Disk`] both stand on. Sans-IO: the server hands in a real folder, the simulator one that forgets.
//!
//! The log follows ARIES' write-ahead rule (Mohan et al., TODS 1992) with group commit, and the recovery
//! argument of "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan et al., FAST 2018): a torn
//! tail is cut, damage before it is never mistaken for one.
//!
//! | file | what |
//! | --- | --- |
//! | `checksum` | [`crc32c`]: of everything that is stored |
//! | `disk` | [`Disk`]: the blocking verbs over named files |
//! | `log` | [`Log`]: append, sync, release, replay; one per node, one sync for all its groups |
//! | `log/anchor` | where the log ends |
//! | `log/layout` | the bytes of a batch on disk, and their checksums |
//! | `log/roster` | [`Groups`]: whose records a damaged batch held |
//! | `log/scan` | every batch header that verifies, file by file |
//! | `log/recover` | what of them is the log: kept, torn, damaged |
//! | `log/scrub` | [`Log::scrub`]: the log is read back while it is in use |
//! | `log/slots` | segment files: written with zeros ahead of time, recycled when released |
//! | `log/staging` | the memory from which the disk takes a write |
//! | `table` | [`Table`]: state in the order of a fixed hash; [`hash_of`] |
//! | `table/memory` | [`MemoryTable`]: the one in memory; `key`: a key as it keeps it |
//! | `table/prefetch` | [`prefetch`]: memory that will be read soon |
//! | `table/frozen` | the consistent view of a table that goes on changing |
//! | `table/ask` | [`Ask`], [`Answer`]: what a table on disk asks of the engine, and hears |
//! | `table/stored` | [`Stored`], [`Build`]: entries that the engine decodes on its own thread |
//! | `table/cached` | [`CachedTable`]: the part of a table on disk that is in memory |
//! | `table/engine` | [`Engine`]: tables on disk, in redb; `backend`: redb's verbs over a [`Disk`] |
//! | `table/engine/warming` | [`Warming`]: the pages that asks will read, to be fetched side by side |
//! | `table/missing` | [`MissingTable`]: a table whose keys are not always there, for the simulator |
//!
//! Invariants:
//! - A batch is never acknowledged before it, the length of its file and the file's name are synced.
//! - Nothing is appended after a cut before whatever past it could be read as valid was erased, durably.
//! - No sector but that of a header begins as one, whatever the records hold.
//! - A segment is overwritten only once two durable headers say that it is not needed, so that losing the
//!   last batch (which may pass for a torn one) never makes a recycled segment look damaged.
//! - What is in memory of a table on disk goes before what the engine holds; nothing unwritten is forgotten.
//! - A frozen view shows exactly what the table held when it was frozen.
#![forbid(unsafe_code)]

mod checksum;
pub mod disk;
pub mod log;
pub mod table;

pub use checksum::{crc32c, crc32c_append};
pub use disk::{Disk, DiskError, ReadAt};
pub use log::{Damage, Flaw, Groups, Log, LogConfig, LogError, Recovery, Scrubbed, Space, Torn};
pub use table::{
    Answer, Ask, Build, CachedTable, Cleared, Engine, EngineConfig, EngineError, Forgotten, Lookup,
    MemoryTable, MissingTable, Needs, Scanned, Stored, Stretch, Table, TableId, Ticket, Warming,
    Weigh, Window, hash_of, prefetch, prefetch_shared,
};
