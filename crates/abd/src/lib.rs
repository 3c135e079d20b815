//! Linearizable registers without a leader, as a sans-IO core: Attiya, Bar-Noy and Dolev, *Sharing Memory Robustly in
//! Message-Passing Systems* (JACM 1995), with the many writers of Lynch and Shvartsman (*Robust Emulation of Shared
//! Memory Using Dynamic Quorum-Acknowledged Broadcasts*, FTCS 1997).
//!
//! | paper | what | file |
//! | --- | --- | --- |
//! | tags, arrows | messages, requests, outputs, records | `message` |
//! | query | R replicas say what is the newest that they hold | `query` |
//! | propagation | W replicas hold it before anybody hears of it | `store` |
//! | reconfiguration | epochs: who the owners are; seals; operations that go on in the next one | `epoch` |
//! | | the keys go to other owners: fetch, seal, report | `change` |
//! | | how much an old owner gives, how fast, and who gains on its writes | `pace` |
//! | | some keys go to another partition | `slice` |
//! | | the state, its invariants | `state` |
//! | | the table of all that can happen | `step` |
//! | | the registers of an owner, and which records they need | `table` |
//!
//! A register holds what was written with the highest tag. Each operation has the same two phases: ask R owners for
//! their newest version, then make sure that W have one. A write stores its value under a higher tag than all it has
//! heard of; a read stores what it has found, and only then answers with it. Any node coordinates.
//!
//! Invariants
//! - R+W > N: who asks R owners hears of every version that W owners have.
//! - So tags follow real time: an operation that begins after another has ended sees its tag, or a higher one. That is
//!   all of linearizability (Lynch, *Distributed Algorithms*, lemma 13.16).
//! - The tag that an owner holds never falls, across crashes too: it says that it holds one only when that is durable.
//! - No two writes have one tag. Deletions are versions like any other and are kept: without their tags a write that
//!   comes late would rise from the dead.
//!
//! Owners change from one epoch to the next (RAMBO: Lynch and Shvartsman, DISC 2002; Gilbert, Lynch and Shvartsman,
//! *Distributed Computing* 2010). Who they are is decided elsewhere, by consensus, so epochs have one order and at most
//! one is open, as in *Vertical Paxos* (Lamport, Malkhi, Zhou, PODC 2009); without that it takes the bookkeeping of
//! *Dynamic Atomic Storage without Consensus* (Aguilera, Keidar, Malkhi, Shraer, JACM 2011).
//!
//! - An owner answers in its own epoch only, and never again in one that it was sealed in, across crashes too.
//! - S owners are sealed before the next epoch opens, S > N - min(R, W): so S meets every R owners and every W owners.
//!   Hence no phase of an operation ends any more whose answers were not all given before, and every version that W
//!   owners had acknowledged is held by one of the S. `change` has the whole argument.
//! - W of the new owners hold, durably, all that such an S held, before the next epoch opens.
//! - An operation that is under way goes on in the next epoch. What it has heard does not count there; the tag that it
//!   has given does, for a write with two tags could be done, overwritten, and done again.
//!
//! What it cannot do: read and then write as one step. That takes consensus (Herlihy, *Wait-Free Synchronization*,
//! 1991), and registers need none: no leader, no election, and any minority may be gone without a pause.
#![no_std]
#![forbid(unsafe_code)]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod change;
mod epoch;
mod message;
mod pace;
mod query;
mod slice;
mod state;
mod step;
mod store;
mod table;

#[cfg(test)]
mod tests;

pub use message::{
    Change, Configuration, Failure, Message, Output, Record, Request, Standing, Tag, Version,
};
pub use state::{Abd, Config, Ignored};
