//! That the indexes agree with the entries.

use super::{Db, Sizes};
use stdx::Bytes;
use storage::Lookup;

/// How many further keys [`Db::check`] looks up; each would cost a hash.
const CHECKED: usize = 16;

impl Db {
    /// Asserts that the index of expiries agrees with the entries, at a cost that does not grow with them: the
    /// first and last few of the index. [`Db::check_all`] looks at everything.
    pub fn check(&self) {
        assert!(self.expiries.len() <= self.table.len(), "more expiries than keys");
        let ends =
            self.expiries.iter().take(CHECKED).chain(self.expiries.iter().rev().take(CHECKED));
        for (at, key) in ends {
            if let Lookup::Ready(entry) = self.table.lookup(key) {
                let stored = entry.and_then(|entry| entry.expiry);
                assert_eq!(stored, Some(*at), "expiry of {:?}", key.escape_ascii().to_string());
            }
        }
    }

    /// Asserts that exactly the entries with an expiry are in its index, and those of etcd clients in theirs.
    pub fn check_all(&self) {
        self.check();
        let (mut expiring, mut keys) = (0, 0);
        let mut sizes = Sizes::new(self.misses());
        self.each(|key, entry| {
            keys += 1;
            sizes.add(key, entry.value.logical_len());
            assert_eq!(self.ordered.contains(key), self.is_ordered(key), "order of {key:?}");
            assert!(entry.created <= entry.modified && entry.version >= 1, "history of {key:?}");
            assert!(!entry.value.is_gone(), "nothing is left under {key:?}");
            entry.value.check();
            if let Some(at) = entry.expiry {
                expiring += 1;
                assert!(
                    self.expiries.contains(&(at, Bytes::from(key))),
                    "not in the index: {key:?}"
                );
            }
        });
        assert!(self.ordered.iter().all(|key| self.table.peek(key).is_some()), "ordered and gone");
        assert_eq!(sizes, self.sizes, "lengths of values were counted wrong");
        assert_eq!(keys, self.table.len(), "a scan visits every key once");
        assert_eq!(expiring, self.expiries.len(), "the index holds what no entry has");
        self.expiries.check();
    }
}
