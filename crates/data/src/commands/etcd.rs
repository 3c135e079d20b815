//! The commands that carry requests of etcd clients ([`crate::etcd`]).

use super::{key, rows};
use crate::etcd::{Access, read, write};
use crate::spec::{Group, Run};

const COST: &str = "O(N) where N is the number of keys in its ranges";

rows! { Group::Server, level 6;
    "etcd", 3, "write denyoom noscript", &[key("RW access update", 1, 0, 1)], "0.2.0",
        COST, "Do a request of etcd's KV service on the keys that begin with etcd:.",
        Run::Write(|db, args| write(db, args, Access::Put));
    "etcd_del", 3, "write noscript", &[key("RW access delete", 1, 0, 1)], "0.2.0",
        COST, "As ETCD, of a request that puts nothing.",
        Run::Write(|db, args| write(db, args, Access::Delete));
    "etcd_ro", 3, "readonly noscript", &[key("RO access", 1, 0, 1)], "0.2.0",
        COST, "As ETCD, of a request that only reads.",
        Run::Read(read);
}
