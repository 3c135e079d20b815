//! Who is there, and who is alive: membership by gossip and three failure detectors behind one interface, as a sans-IO
//! core.
//!
//! - **Heartbeat**: everybody tells everybody; silent for a fixed time is down.
//! - **Phi accrual**: the same messages, judged by how they used to arrive. Hayashibara, Défago, Yared, Katayama, *The
//!   φ Accrual Failure Detector*, SRDS 2004 ("phi").
//! - **SWIM**: everybody asks one other at a time, news rides along. Das, Gupta, Motivala, *SWIM: Scalable
//!   Weakly-consistent Infection-style Process Group Membership Protocol*, DSN 2002 ("SWIM"); with the refinements of
//!   Dadgar, Phillips, Currey, *Lifeguard: Local Health Awareness for More Accurate Failure Detection*, 2018.
//!
//! | paper | what | file |
//! | --- | --- | --- |
//! | SWIM 3, 4 | the arrows, requests, outputs | `message` |
//! | SWIM 4.2 | what is known of a member, and what overrides what | `member` |
//! | SWIM 4.1 | which news rides along, and how often | `rumors` |
//! | SWIM 4.2 | hearing of others and of oneself: refutation, giving up | `learn` |
//! | Lifeguard IV.B | how long a suspicion lasts | `suspicion` |
//! | SWIM 3.1, 4.3 | ping, ping-req; whom to ask next | `probe` |
//! | Lifeguard IV.A | how far this member trusts itself | `health` |
//! | | ways around a link that is cut | `detour` |
//! | phi 4 | listening: heartbeats, silence | `listen` |
//! | phi 3, 4.2 | the level of suspicion: arithmetic | `phi` |
//! | | joining through seeds, and what gossip has missed | `pull` |
//! | | the one interface of the detectors | `watch` |
//! | | the state and its invariants | `state` |
//! | | the table of all that can happen | `step` |
//! | | what a member is told when it starts | `config` |
//!
//! What is known of a member is the greatest claim ever heard, ordered by incarnation, then standing: alive, suspect,
//! dead, left. So views converge whatever order news arrives in, and only the member itself can contradict what is
//! said of it, by a higher incarnation. An incarnation begins with the member's life, which its host raises durably
//! before each start: who comes back is never taken for who was there before.
//!
//! Invariants of one member (asserted after each step, `state`): it is alive or has left in its own list, in its own
//! incarnation; a rumor is about a member that is known, there is one at most of each, and none is told more often
//! than its limit; whoever is suspected has a deadline and an accuser, nobody else has; whom it watches is who may be
//! alive. Of the group (asserted in `tests`): no claim about a member is greater than the member's own incarnation;
//! views never go back; once faults end all agree on who is there; two clusters never hear of each other's members.
//!
//! Nothing here outlives a crash but the life, so there are no records, and everything leaves early: a member that
//! forgets what it said comes back in a new life.
#![no_std]
#![forbid(unsafe_code)]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod config;
mod detour;
mod health;
mod learn;
mod listen;
mod member;
mod message;
mod phi;
mod probe;
mod pull;
mod rumors;
mod state;
mod step;
mod suspicion;
mod watch;

#[cfg(test)]
mod tests;

pub use config::{Config, Detector, Swim};
pub use listen::Ear;
pub use member::{Incarnation, Member, Standing};
pub use message::{Message, Nothing, Output, Packet, Request, Rumor};
pub use phi::Phi;
pub use state::{Gossip, Ignored};
