//! The real machine around a node: sockets, threads, disk, clocks and HTTP.
//!
//! A node is one OS thread with a single-threaded runtime: its sockets, its parser and its shard of the
//! cluster all live there, so nothing on the way of a command takes a lock or changes core. Beside it stand
//! one plain thread for the log and one for tables on disk, because only those block; a write costs one wake of
//! the log's and one back. tokio
//! lives in this crate and nowhere below.
//!
//! | file | what |
//! | --- | --- |
//! | `options` | [`NodeOptions`]: what a node is started with; [`StartError`] |
//! | `handle` | [`Listeners`], [`start`], [`NodeHandle`]: the threads of a node, from outside |
//! | `founding` | [`Founds`]: whether an empty folder becomes a new cluster |
//! | `descriptors` | connections leave some to the log |
//! | `shard` | the loop around [`protocol::Host`]: inputs in, actions out, in order; `served`: what it asks of a core |
//! | `courtesy` | others have the processor first while nobody waits for the node |
//! | `busy_poll` | a thread whose waits are short stays awake through them |
//! | `events` | what a node tells its operator; [`stderr`]: the thread that writes it |
//! | `vigil` | warnings of silent peers and full memory |
//! | `journal` | the log thread; `scrub`: when it reads the log back; `space`: when it looks how much room there is |
//! | `tables` | the thread of the tables on disk, and its helpers; `disk/chill`: when those are needed |
//! | `client` | accepting clients, reading commands; `conn`: a connection's queues and limits; `replies`: its bytes |
//! | `etcd` | gRPC for etcd clients; `lines`: their connections to the node |
//! | `tls` | [`TlsOptions`]: who speaks TLS, and the certificates; `socket`: a connection, plain or under TLS |
//! | `sideline` | the threads of handshakes |
//! | `links`, `peer` | links to and from other nodes; `greeting`: how they begin; `outbound`: what waits to be sent |
//! | `whereabouts` | where a peer's name leads; `lobby`: who has connected and is not known |
//! | `http`, `metrics` | `/metrics`, `/livez`, `/readyz` |
//! | `disk` | [`FileDisk`], the real [`storage::Disk`], its `handles` and `trash`; `brake`: one slow on demand |
//! | `disk/untouched` | [`Untouched`]: one that is only read |
//! | `clock` | time, and the first seed |
//!
//! Invariants
//! - Actions are carried out in the order the host gave them; a reply is in a socket only after its action.
//! - A failed write or sync ends the process: nothing that waited for it ever leaves ([`protocol::Host::sync_failed`]).
//! - Every queue is bounded: commands and bytes per connection, replies per connection, bytes per peer, inputs of
//!   the host. A client that asks too much is not read; one that reads too little is closed; a message to a peer
//!   that cannot take it is dropped and counted, which the protocols stand.
#![forbid(unsafe_code)]

extern crate alloc;

mod alarm;
mod brake;
mod busy_poll;
mod client;
mod clock;
mod conn;
mod courtesy;
mod descriptors;
mod disk;
mod etcd;
mod events;
mod founding;
mod greeting;
mod handle;
mod http;
mod journal;
mod lines;
mod links;
mod lobby;
mod metrics;
mod options;
mod outbound;
mod peer;
mod replies;
mod scrub;
mod served;
mod shard;
mod sideline;
mod socket;
mod space;
pub mod stderr;
mod tables;
#[cfg(test)]
mod tests;
mod tls;
mod vigil;
mod whereabouts;

pub use disk::{FileDisk, FolderError, Untouched};
pub use founding::Founds;
pub use handle::{Invite, Listeners, NodeHandle, join, start};
pub use options::{Addresses, LARGEST_VALUE, NodeOptions, StartError};
pub use tls::{Secured, TlsError, TlsFiles, TlsOptions, client_config, name_of};
