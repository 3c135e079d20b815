//! Prefixes whose keys live elsewhere since some epoch.

use alloc::collections::BTreeMap;

/// The name whose fence closes a group: no keyspace has it. From its epoch on everything belongs elsewhere.
pub(crate) const CLOSED: &str = "";

/// Before a name, which never begins so: the keyspace that it was fenced for, up to this epoch, is gone.
pub(crate) const LIFTED: &str = "-";

/// Which prefixes belong to other keyspaces, and since which epoch. `default` has one for every keyspace that was
/// ever declared, and looks here at each request: the newest is known without a look at all.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fences {
    pub(super) by_name: BTreeMap<String, u64>,
    newest: u64,
}

impl From<BTreeMap<String, u64>> for Fences {
    fn from(by_name: BTreeMap<String, u64>) -> Fences {
        let newest = by_name.values().copied().max().unwrap_or(0);
        Fences { by_name, newest }
    }
}

impl Fences {
    /// Keys that begin with `name:` belong to the keyspace `name` from `epoch` on.
    pub(crate) fn put(&mut self, name: &str, epoch: u64) {
        let fence = self.by_name.entry(name.into()).or_default();
        *fence = (*fence).max(epoch);
        self.newest = self.newest.max(epoch);
    }

    /// Whether keys with this prefix may live elsewhere, whoever asks.
    pub(crate) fn stands(&self, name: &str) -> bool {
        data::is_name(name) && self.by_name.get(name) > self.by_name.get(&[LIFTED, name].concat())
    }

    /// Each name with its epoch.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.by_name.iter().map(|(name, epoch)| (name.as_str(), *epoch))
    }

    /// Since when `name` is fenced, if that is news to a request that was routed by `epoch`.
    pub(crate) fn later(&self, epoch: u64, name: &str) -> Option<u64> {
        self.by_name.get(name).copied().filter(|since| *since > epoch)
    }

    /// Whether there is anything that a request routed by `epoch` may not know.
    pub(crate) fn any_later(&self, epoch: u64) -> bool {
        self.newest > epoch
    }
}
