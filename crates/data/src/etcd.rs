//! etcd's KV service (<https://etcd.io/docs/v3.5/learning/api/>) on the strings whose keys begin with [`PREFIX`].
//!
//! A request travels and is logged as one command, `ETCD etcd: BYTES`, so that routing, sessions and rights are those
//! of any other. Its reply is the response's bytes, or `ERR` and the text of an [`Error`].
//!
//! | file | what |
//! | --- | --- |
//! | `message` | requests and responses |
//! | `valid` | what is refused whatever the state is |
//! | `range` | reading: ranges and conditions |
//! | `apply` | a request from its bytes to its reply |
//!
//! Invariants
//! - A revision is an index of the group's log: revisions grow, with gaps, and the writes of a request share one.
//! - All conditions of a request, nested ones too, see the state before it; a refused request changes nothing.
//! - No history is kept: to a client every revision but the newest is compacted.

mod apply;
pub mod message;
mod range;
#[cfg(test)]
mod tests;
mod valid;

pub(crate) use apply::{read, write};
pub use valid::MAX_REQUEST;

use message::{Request, RequestOp};
use wire::resp::{Args, Reply};

/// The keyspace of etcd clients.
pub const KEYSPACE: &str = "etcd";
/// What they are answered while there is none.
pub const UNDECLARED: &str = "ERR no such keyspace: etcd (declare it with KEYSPACE CREATE etcd)";
/// What stands before an etcd client's key. Such keys are also kept in order.
pub const PREFIX: &[u8] = b"etcd:";

/// The most that a request may do; each has a command of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    Read,
    /// Served when memory is full, too.
    Delete,
    Put,
}

/// The command that does `request`, unless no state would allow it.
pub fn command(request: Request) -> Result<Args, Error> {
    let op = RequestOp { request: Some(request) };
    let name: &[u8] = match valid::access(&op)? {
        Access::Read => b"ETCD_RO",
        Access::Delete => b"ETCD_DEL",
        Access::Put => b"ETCD",
    };
    // Only now: each level of nesting goes through all that is below it.
    let bytes = prost::Message::encode_to_vec(&op);
    valid::size(&bytes)?;
    Ok([name, PREFIX, &bytes].into_iter().collect())
}

/// Why a request is refused. Clients compare etcd's texts, so they are the same to the letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Error(pub &'static str);

impl Error {
    /// A revision before the newest.
    pub const COMPACTED: Error = Error("etcdserver: mvcc: required revision has been compacted");
    /// One after it.
    pub const FUTURE: Error = Error("etcdserver: mvcc: required revision is a future revision");
    /// None is ever granted.
    pub const NO_LEASE: Error = Error("etcdserver: requested lease not found");
    const NO_KEY: Error = Error("etcdserver: key is not provided");
    const NOT_FOUND: Error = Error("etcdserver: key not found");
    const VALUE_GIVEN: Error = Error("etcdserver: value is provided");
    const LEASE_GIVEN: Error = Error("etcdserver: lease is provided");
    const DUPLICATE: Error = Error("etcdserver: duplicate key given in txn request");
    const TOO_MANY: Error = Error("etcdserver: too many operations in txn request");
    const TOO_LARGE: Error = Error("etcdserver: request is too large");
    const SORT: Error = Error("etcdserver: invalid sort option");
    const COMPARE: Error = Error("etcdserver: invalid compare option");
}

impl From<Error> for Reply {
    fn from(Error(text): Error) -> Reply {
        Reply::err(format!("ERR {text}"))
    }
}
