//! What `core` could hold but does not: seeded randomness, time as plain values, node ids and sets of them;
//! and names that several crates share: planted bugs, editions.
//!
//! Everything above this crate is deterministic because it can only get time and chance from here, as
//! arguments. Nothing in it reads a clock, an environment or an entropy source.
#![no_std]
#![forbid(unsafe_code)]
extern crate alloc;

mod digest;
mod edition;
mod litter;
mod mutant;
mod node;
mod numbered;
mod patience;
mod pending;
mod planted;
mod position;
mod prng;
mod time;
mod timers;

pub use digest::Digest;
pub use edition::Edition;
pub use litter::Litter;
pub use mutant::Mutant;
pub use node::{NodeId, NodeSet};
pub use numbered::Numbered;
pub use patience::Patience;
pub use pending::{Due, Pending};
pub use planted::Planted;
pub use position::Position;
pub use prng::Prng;
pub use time::{Instant, Now, WallClock};
pub use timers::Timers;

pub use core::time::Duration;

/// A reference-counted, immutable byte string: shared between log, network and table without copying. It stays on
/// its thread, as a node does: atomic counts are dear (docs/decisions/2026-12-26-bytes-on-one-thread.md).
pub type Bytes = alloc::rc::Rc<[u8]>;
