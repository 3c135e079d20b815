//! Where things go, as pure values: keys to partitions, partitions to nodes, and what moves when either changes.
//!
//! | file | what |
//! | --- | --- |
//! | `key` | [`decisive`]: what of a key decides its place (`{tag}`); [`position`]: where that is |
//! | `scheme` | [`Scheme`]: key to partition, by modulo, range, directory or ring |
//! | `slice` | [`Slice`]: some keys of a keyspace, which go from one partition to another |
//! | `ring` | [`Ring`]: consistent hashing with weighted virtual nodes, and preference lists |
//! | `spread` | [`Spread`]: which nodes hold each partition; the [`Plan`] that makes it even with the fewest moves |
//!
//! The ring is that of Karger et al. (STOC 1997), with the preference lists of Dynamo (DeCandia et al., SOSP 2007,
//! sections 4.3 and 6.2).
//!
//! Invariants
//! - The same arguments give the same answer on every node and in every release: positions are xxh3 with its
//!   standard secret, pinned by a test.
//! - No two replicas of a partition are on one node; nor in one zone, while another zone could take one.
//! - A plan moves what must move and what evens out, and nothing else.
#![forbid(unsafe_code)]
extern crate alloc;

mod key;
mod ring;
mod scheme;
mod slice;
mod spread;

#[cfg(test)]
mod tests;

pub use key::{decisive, name, own, position};
pub use ring::{Ring, TOKENS, distance};
pub use scheme::{Scheme, SchemeError};
pub use slice::Slice;
pub use spread::{Move, Plan, Spread};

use alloc::string::String;
use alloc::vec::Vec;
use stdx::NodeId;

/// A node that may hold something.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// Who.
    pub node: NodeId,
    /// Where it stands. An empty name is nowhere in particular: a zone of its own.
    pub zone: String,
    /// How much it takes, compared with others; 0: nothing new.
    pub weight: u32,
}

impl Host {
    /// A node like any other, in no particular zone.
    pub fn plain(node: NodeId) -> Host {
        Host { node, zone: String::new(), weight: 1 }
    }
}

/// The number of each host's zone, and how many there are. Hosts in no particular zone have one each.
fn zones(hosts: &[Host]) -> (Vec<usize>, usize) {
    let mut names = alloc::collections::BTreeMap::new();
    let mut count = 0;
    let mut next = || {
        count += 1;
        count - 1
    };
    let numbers = hosts.iter().map(|host| match host.zone.as_str() {
        "" => next(),
        name => *names.entry(name).or_insert_with(&mut next),
    });
    let numbers = numbers.collect();
    (numbers, count)
}
