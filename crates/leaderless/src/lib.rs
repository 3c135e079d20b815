//! Leaderless replication as a sans-IO core: DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store*
//! (SOSP 2007; section numbers are its own), with the causality of *Dotted Version Vectors* (Preguiça et al., PODC
//! 2012) and the clocks shared by all keys of *DottedDB* (Gonçalves et al., SRDS 2017).
//!
//! | section | what | file |
//! | --- | --- | --- |
//! | | messages, requests, outputs, records | `message` |
//! | | the state, its invariants | `state` |
//! | | the table of all that can happen | `step` |
//! | 4.5 | any replica coordinates: whom to ask, sloppy quorums | `operation` |
//! | 4.4, 4.5 | writes: a dot, what it replaces, W that have it | `write` |
//! | 4.5 | reads: R that answer | `read` |
//! | 4.5 | read repair, in the background or before the answer | `repair` |
//! | | which keys there are, a piece at a time | `list` |
//! | 4.6 | hinted handoff | `hints` |
//! | 4.7 | anti-entropy by Merkle trees | `tree`, `compare`, `sweep` |
//! | | tombstones and gaps in clocks: what may be forgotten, and when | `clean` |
//! | | writes that come too late | `fence` |
//! | | what an owner knows of its keys, with one clock for all | `table`, `keep` |
//! | | values that expire, there and in hints | `due` |
//! | | which part of a clock in pieces goes with one key | `seen` |
//! | | where the latest wins: what has lost | `beaten` |
//! | | keys get other owners | `members` |
//! | | quorums that meet meanwhile | `epoch` |
//! | | some keys go to another partition | `slice` |
//! | | where dots come from | `counter` |
//! | | which records are needed; coming back from them | `log`, `recover` |
//! | | how old an answer can be; how likely a read misses a write (Bailis et al. 2012) | `age`, `lag` |
//! | | what a client has seen, to go on with elsewhere (Terry et al. 1994) | `session` |
//! | | what a replica is told when it starts | `config` |
//! | | state digests for the explorer | `digest` |
//!
//! A partition has N owners, which keep its keys, and others, which coordinate and keep hints.
//!
//! Invariants
//! - What an owner knows is its keys and its clock together: a write in the clock stands, or was replaced. So nothing
//!   rises from the dead: a write that comes late is recognised, whatever became of its key.
//! - Copies merge to the same whatever they hear, in whatever order and however often (`clock::Siblings`).
//! - A write that was acknowledged stands at every owner in the end, or was replaced by one whose writer had seen it.
//! - Where the host numbers configurations, a question is answered only under that of its asker.
//! - Dots come from one durable counter for each replica, never for each key.
//! - What others are told, and what is acknowledged, is durable here. Questions and writes leave early: nobody counts
//!   on them before an answer. A read waits only for the records that it rests on.
#![no_std]
#![forbid(unsafe_code)]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod age;
mod beaten;
mod clean;
mod compare;
mod config;
mod counter;
mod digest;
mod due;
mod epoch;
mod fence;
mod hints;
mod keep;
mod lag;
mod list;
mod log;
mod members;
mod message;
mod operation;
mod read;
mod recover;
mod repair;
mod seen;
mod session;
mod slice;
mod state;
mod step;
mod sweep;
mod table;
mod tree;
mod write;

#[cfg(test)]
mod tests;

pub use beaten::Beaten;
pub use config::Config;
pub use epoch::{Configuration, Under};
pub use fence::Fence;
pub use list::{hash, outline};
pub use message::{Failure, Known, Members, Message, Output, Part, Record, Request, Version};
pub use session::{Guarantees, Session};
pub use slice::{is_mark, mark};
pub use state::{Counts, Ignored, Leaderless};
