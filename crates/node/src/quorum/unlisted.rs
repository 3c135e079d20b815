//! Keyspaces that are served here and that the catalog known here does not serve. After a start without a majority it
//! is older than they are; they are served all the same, since a keyspace keeps its name until it is dropped.

use crate::catalog::{Catalog, Served};
use crate::contract::keyspace_of;
use crate::gateway::{Route, gathered, named_by_pattern, share_out};
use crate::message::GroupId;
use alloc::collections::BTreeMap;
use data::Spec;
use placement::{Scheme, own};
use wire::resp::Args;

/// By name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unlisted(BTreeMap<String, Parts>);

#[derive(Clone, Debug)]
struct Parts {
    scheme: Scheme,
    /// By number. One is not here if the node went down while they were created.
    groups: BTreeMap<u32, GroupId>,
}

/// `cart/3`; a keyspace of one partition is that partition.
fn numbered(name: &str) -> (&str, u32) {
    let parts = name.split_once('/').and_then(|(name, nth)| Some((name, nth.parse().ok()?)));
    parts.unwrap_or((name, 0))
}

impl Unlisted {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A partition is served here.
    pub(super) fn add(&mut self, it: &Served) {
        let (name, number) = numbered(&it.name);
        let new = || Parts { scheme: it.contract.scheme(), groups: BTreeMap::new() };
        self.0.entry(name.into()).or_insert_with(new).groups.insert(number, it.group);
    }

    /// The catalog serves some of them now.
    pub(super) fn listed(&mut self, catalog: &Catalog) {
        self.0.retain(|name, parts| {
            let Some(known) = catalog.get(name) else { return true };
            let is_announced = !known.active && !catalog.is_dropping(name);
            // It may know an earlier one of that name, or this one from before it was served.
            let is_ahead = |group: &GroupId| {
                catalog.is_to_come(*group) || is_announced && catalog.partition(*group).is_some()
            };
            parts.groups.values().all(is_ahead)
        });
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.0.remove(numbered(name).0);
    }

    /// Where a command goes whose keys are all in one of these, or that is about all keys of one.
    pub(super) fn route(&self, catalog: &Catalog, spec: &Spec, args: &Args) -> Option<Route> {
        if self.is_empty() {
            return None;
        }
        // Where keys have changed hands only the catalog knows the way; it was saved for that (`slices`).
        let is_cut = |name| catalog.get(name).is_some_and(|it| it.cut_since().is_some());
        let parts = |name| self.0.get(name).filter(|_| !is_cut(name));
        if let Some(parts) = named_by_pattern(spec, args).and_then(parts) {
            let groups: Vec<GroupId> = parts.groups.values().copied().collect();
            let all = groups.len() == parts.scheme.partitions() as usize;
            let to = || share_out(groups, spec).unwrap_or_else(Route::Refused);
            return Some(if all { to() } else { Route::Soon });
        }
        let mut places: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
        for at in data::keys(spec, args) {
            let key = args.get(at);
            let name = keyspace_of(key)?;
            let parts = parts(name)?;
            let group = parts.groups.get(&parts.scheme.partition_of(own(name, key)))?;
            places.entry(*group).or_default().push(at);
        }
        (!places.is_empty()).then(|| gathered(catalog, spec, places))
    }
}
