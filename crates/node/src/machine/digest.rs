//! What replicas compare.

use super::{Machine, State};
use crate::catalog::Beside;
use data::Db;

impl Machine {
    /// As [`Machine::digest`], at a cost that does not grow with the keys.
    pub fn sum(&self) -> u64 {
        self.digest_with(Db::sum)
    }

    /// The same on every replica at the same index.
    pub fn digest(&self) -> u64 {
        self.digest_with(Db::digest)
    }

    fn digest_with(&self, of: impl Fn(&Db) -> u64) -> u64 {
        use core::hash::Hasher;
        let mut digest = stdx::Digest::default();
        digest.write_u64(self.applied);
        digest.write_u64(self.time.0);
        digest.write(&wire::encode(&self.sessions));
        match &self.state {
            State::Catalog(catalog) => {
                digest.write(&wire::encode(&**catalog));
                let beside = catalog.beside();
                let Beside { sealed, level, pure, moves, dropping, others, nodes, users, .. } =
                    &beside;
                digest.write(&wire::encode(sealed));
                digest.write_u64(u64::from(*level));
                digest.write(&wire::encode(pure));
                // As release 0.1 sums up what it knows, too.
                if !moves.is_empty() {
                    digest.write(&wire::encode(moves));
                }
                if !others.is_empty() || !dropping.is_empty() {
                    digest.write(&wire::encode(&(others.clone(), dropping.clone())));
                }
                catalog.damaged().iter().for_each(|replica| digest.write_u64(replica.0));
                if nodes.version() > 0 {
                    digest.write(&wire::encode(nodes));
                }
                if !beside.numbers.is_empty() || !beside.reshards.is_empty() {
                    digest.write(&wire::encode(&beside));
                }
                if !users.is_empty() {
                    digest.write(&wire::encode(users));
                }
                catalog.imports().values().for_each(|epoch| digest.write_u64(*epoch));
                catalog.shared().into_iter().for_each(|it| digest.write(&wire::encode(it)));
                catalog.orders().into_iter().for_each(|it| digest.write(&wire::encode(it)));
            }
            State::Keyspace(keys) => {
                digest.write_u64(of(&keys.db));
                digest.write(&wire::encode(&keys.loading));
                if keys.moved > 0 {
                    digest.write_u64(keys.moved);
                }
                if !keys.waiters.is_empty() {
                    digest.write(&wire::encode(&keys.waiters));
                }
            }
        }
        digest.finish()
    }
}
