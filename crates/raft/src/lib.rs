//! Raft as a sans-IO core: Diego Ongaro, *Consensus: Bridging Theory and Practice*, Stanford 2014 ("the
//! thesis"; section numbers everywhere are its own).
//!
//! A [`Raft`] is one replica. It has no socket, file or clock: a [`protocol::Host`] feeds it, and says what is to be
//! sent and written. Three of them elect a leader and commit a command:
//!
//! ```
//! use protocol::{Action, Host, Protocol};
//! use raft::{Config, Kind, Output, Raft, Request};
//! use std::collections::{BTreeMap, VecDeque};
//! use stdx::{Bytes, Duration, NodeId, NodeSet, Now, Planted, Position, Prng};
//!
//! let (mut now, voters) = (Now::default(), NodeSet::from_iter([1, 2, 3].map(NodeId)));
//! let mut hosts = BTreeMap::new();
//! for id in voters.iter() {
//!     let raft = Raft::recover(Config::new(id, voters.clone()), now, Prng::new(id.0), std::iter::empty());
//!     hosts.insert(id, Host::new(id, raft, Position(0), 1024, Planted::NONE));
//! }
//! let command = Bytes::from(&b"x = 1"[..]);
//! let mut request = Some(Request::Propose { context: 1, payloads: vec![command.clone()] });
//! let mut applied = Vec::new();
//! for id in [1, 2, 3].map(NodeId).repeat(1_000) {
//!     now.mono = now.mono + Duration::from_millis(1);
//!     let (host, mut actions) = (hosts.get_mut(&id).unwrap(), VecDeque::new());
//!     if let Some(request) = request.take_if(|_| host.core().is_leading()) {
//!         host.request(request).unwrap();
//!     }
//!     host.turn(&mut || now, &mut actions);
//!     while let Some(action) = actions.pop_front() {
//!         match action {
//!             Action::Send { to, message } => _ = hosts.get_mut(&to).unwrap().receive(id, message),
//!             // A server appends the batch to its log, and syncs that first.
//!             Action::Write(batch) => hosts.get_mut(&id).unwrap().synced(batch.end(), &mut actions),
//!             Action::Output(Output::Committed { entries }) => applied.extend(entries),
//!             Action::Output(_) | Action::Release(_) => {}
//!         }
//!     }
//! }
//! assert_eq!(applied.iter().filter(|it| it.kind == Kind::Command(command.clone())).count(), 3);
//! ```
//!
//! Read `step`, `election`, `replicate`, `follow` and `commit` first: they are the Raft of the paper. A condition such
//! as `planted.is(Mutant::VoteTwice)` switches on a deliberate bug that the tests must find; read it as false.
//!
//! | section | what | file |
//! | --- | --- | --- |
//! | figure 3.1 | the arrows | `message` |
//! | | requests and outputs; why an input changed nothing | `host`, `ignored` |
//! | figure 3.1 | entries, marks, records | `entry` |
//! | figure 3.1 | the state, its roles, its invariants | `state` |
//! | 3.3 | terms: what every message passes first; the table of all that can happen | `step` |
//! | 3.10 | leadership transfer, priority, stepping down | `handover` |
//! | 4 | who is a member, whose agreement counts: arithmetic | `configuration` |
//! | 4 | membership changes by joint consensus, learners that catch up | `membership` |
//! | 3.4, 3.6.1, 4.2.3, 9.6 | elections, pre-vote, disruptive servers | `election` |
//! | 3.5, 10.2 | replication, the leader: probing, pipelining, batching, parallel write | `replicate` |
//! | 3.5 | replication, the follower: the consistency check | `follow` |
//! | | what a follower is sent next: room on its link, and loss | `flow` |
//! | | followers that no commit waits for get entries in batches | `thrift` |
//! | 3.6.2 | the commit rule | `commit` |
//! | 6.4 | reads without the log, heartbeats | `read` |
//! | 6.2 | answers that wait for no disk; check-quorum | `confirm` |
//! | 10.2.1 | a leader whose own disk hangs | `sick` |
//! | 6.4 | reads at followers | `follower_read` |
//! | 6.4.1 | leases: reads that ask nobody | `lease` |
//! | | groups without anything to do | `quiet` |
//! | | peers that are late because their nodes cannot keep up | `excuse` |
//! | | witnesses: a vote and a log, no state | `witness` |
//! | | what a replica is told when it starts | `config` |
//! | 5 | compaction and snapshots in chunks | `snapshot` |
//! | | how many chunks are on their way to a follower | `transfer` |
//! | | entries that have left memory while a follower lacks them | `spool` |
//! | 3.8 | what is on disk, and coming back from it | `recover` |
//! | | the entries in memory | `log` |
//! | | state digests for the explorer | `digest` |
//!
//! Invariants of one replica (asserted after each step, `state`): `mark <= commit <= last`; terms never fall along
//! the log nor exceed the current one; hard state in memory is what was persisted; a leader voted for itself and
//! its log ends with its own term; `matched < next <= last + 1` for each follower; the configuration in force is the
//! latest in the log, and a leader's followers are its members; who votes in no configuration since the last committed
//! one stands only as [`Raft::may_stand`] says;
//! a leader whom its committed configuration does not know is handing over. Nothing at or below the
//! commit index is ever truncated. Of the group (asserted in `tests`): election safety, log matching, leader
//! completeness, state machine safety (figure 3.2).
//!
//! Promises (votes, pre-votes, acknowledgements) leave by `send`, after what they rest on is durable. What a
//! leader says (AppendEntries, heartbeats, chunks) leaves early: forgetting it contradicts nobody. All outputs
//! leave early: commits are counted from durable acknowledgements, reads are confirmed by a quorum, the rest are
//! hints. So does one answer of a follower, which rests on nothing that is not durable (`confirm`).
#![no_std]
#![forbid(unsafe_code)]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod commit;
mod config;
mod configuration;
mod confirm;
mod digest;
mod election;
mod entry;
mod excuse;
mod flow;
mod follow;
mod follower_read;
mod handover;
mod host;
mod ignored;
mod lease;
mod log;
mod membership;
mod message;
mod quiet;
mod read;
mod recover;
mod replicate;
mod sick;
mod snapshot;
mod spool;
mod state;
mod step;
mod thrift;
mod transfer;
mod witness;

#[cfg(test)]
mod tests;

pub use config::{Config, Inflight};
pub use configuration::Configuration;
pub use entry::{Entry, Kind, LogId, Mark, Record};
pub use host::{Output, Refusal, Request};
pub use ignored::Ignored;
pub use lease::Drift;
pub use message::Message;
pub use state::Raft;
