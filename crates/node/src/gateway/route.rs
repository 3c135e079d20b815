//! Which group serves a command: key to keyspace to partition to group, by the catalog this node knows.

use super::spread::{Merge, Shares};
use crate::catalog::{Catalog, Keyspace};
use crate::contract::{PartitionBy, Replication, TableKind, check_name, is_numbered, keyspace_of};
use crate::message::GroupId;
use crate::quorum::is_leaderless;
use alloc::collections::BTreeMap;
use data::Spec;
use wire::resp::{Args, Reply};

/// Where a command goes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Route {
    /// To one group.
    One(GroupId),
    /// To several, with the positions of each one's keys; they act each by itself.
    Many(Shares, Merge),
    /// To the keyspace `db<number>`, which nobody has written yet.
    Undeclared(String),
    /// To the selected keyspace, which holds no keys with a prefix like this yet: it must be told first.
    Pure(String),
    /// Keys of it are being handed over, or its `db<number>` is being declared: where to will be known soon.
    Soon,
    /// Nowhere.
    Refused(Reply),
}

/// Commands whose keys may lie in several groups, each key by itself (architecture.md section 4).
fn spreads(spec: &Spec) -> Option<Merge> {
    match spec.name {
        "mget" => Some(Merge::Place),
        "del" | "unlink" | "exists" | "touch" => Some(Merge::Sum),
        _ => None,
    }
}

/// Refuses what a keyspace cannot serve yet.
fn serves(catalog: &Catalog, keyspace: &Keyspace) -> Result<(), Reply> {
    if catalog.is_sealed(&keyspace.name) {
        return Err(crate::restore::partial());
    }
    if keyspace.active {
        return Ok(());
    }
    let how = if catalog.is_dropping(&keyspace.name) { "dropped" } else { "declared" };
    Err(Reply::err(format!("TRYAGAIN keyspace {} is being {how}", keyspace.name)))
}

/// A `db<number>` that somebody's first write declares. Others wait for it: to them it has always been there.
pub(super) fn is_coming(catalog: &Catalog, keyspace: &Keyspace) -> bool {
    let Keyspace { name, active, .. } = keyspace;
    !active && is_numbered(name) && !catalog.is_dropping(name) && !catalog.is_sealed(name)
}

/// The selected keyspace is not there: a `db<number>` comes with its first key, any other was dropped.
fn missing(selected: &str) -> Result<Route, Reply> {
    if check_name(selected).is_err() {
        return Ok(Route::Undeclared(selected.into()));
    }
    Err(Reply::err(format!("ERR the selected keyspace {selected} was dropped: SELECT another")))
}

/// Where one key lives: in the keyspace its prefix names if that is declared, else in the selected one.
pub(crate) fn locate(catalog: &Catalog, selected: &str, key: &[u8]) -> Result<Route, Reply> {
    let named = keyspace_of(key);
    let home = named.and_then(|name| catalog.get(name));
    let stranger = home.is_none() && named.is_some();
    let leaderless = |it: &&Keyspace| is_leaderless(it.contract.replication);
    if stranger && let Some(selected) = catalog.get(selected).filter(leaderless) {
        // Nobody could fence it if a keyspace of that name were declared.
        return Err(Reply::err(format!(
            "ERR keyspace {0} (REPLICATION quorum) takes keys that begin with `{0}:`, or have no such prefix",
            selected.name
        )));
    }
    if stranger && selected != "default" && catalog.is_pure(selected) {
        return Ok(Route::Pure(selected.into()));
    }
    let Some(keyspace) = home.or_else(|| catalog.get(selected)) else { return missing(selected) };
    if is_coming(catalog, keyspace) {
        return Ok(Route::Soon);
    }
    serves(catalog, keyspace)?;
    if keyspace.is_between(key) {
        return Ok(Route::Soon);
    }
    Ok(Route::One(keyspace.partition_of(key).group))
}

/// Where a command goes that names no key: to every partition of its keyspace.
fn everywhere(level: u16, keyspace: &Keyspace, spec: &Spec) -> Result<Route, Reply> {
    // Keys that stray are taken out of answers that name them, and are not counted (`spread`).
    let tallied = matches!(spec.name, "dbsize" | "randomkey") && level >= crate::level::TALLY;
    let sifted = (tallied || matches!(spec.name, "scan" | "keys")) && keyspace.stray().is_some();
    let partitions = keyspace.distinct().or(sifted.then_some(&keyspace.partitions));
    let Some(partitions) = partitions else { return Ok(Route::Soon) };
    share_out(partitions.iter().map(|it| it.group).collect(), spec)
}

/// A command that is about all keys goes to all these groups.
pub(crate) fn share_out(groups: Vec<GroupId>, spec: &Spec) -> Result<Route, Reply> {
    if let [only] = groups[..] {
        return Ok(Route::One(only));
    }
    let merge = match spec.name {
        "dbsize" => Merge::Sum,
        "keys" => Merge::Join,
        "randomkey" => Merge::Draw,
        "flushdb" => Merge::AllOk,
        "scan" => Merge::Scan,
        name => {
            let (name, count) = (name.to_uppercase(), groups.len());
            let text = format!("CROSSSLOT {name} cannot act on {count} partitions at once");
            return Err(Reply::err(text));
        }
    };
    Ok(Route::Many(groups.into_iter().map(|group| (group, Vec::new())).collect(), merge))
}

/// Where a command goes.
pub(crate) fn route(catalog: &Catalog, selected: &str, spec: &Spec, args: &Args) -> Route {
    plan(catalog, selected, spec, args).unwrap_or_else(Route::Refused)
}

fn plan(catalog: &Catalog, selected: &str, spec: &Spec, args: &Args) -> Result<Route, Reply> {
    if spec.name == "flushall" {
        let registers = |it: &Keyspace| matches!(it.contract.replication, Replication::Abd { .. });
        let unable = |it: &&Keyspace| it.active && registers(it);
        if let Some(it) = catalog.iter().find(unable) {
            let reason = "registers are written one by one; FLUSHDB empties one keyspace";
            return Err(Reply::err(format!(
                "ERR keyspace {} offers no FLUSHALL: {reason}",
                it.name
            )));
        }
        // Others that are being restored are as if they were declared later.
        catalog.get("default").map_or(Ok(()), |it| serves(catalog, it))?;
        if catalog.reshards().next().is_some() {
            return Ok(Route::Soon);
        }
        let served = |k: &Keyspace| k.active && !catalog.is_sealed(&k.name);
        let groups = catalog.partitions().filter(|(keyspace, _)| served(keyspace));
        let groups = groups.map(|(_, partition)| (partition.group, Vec::new()));
        return Ok(Route::Many(groups.collect(), Merge::AllOk));
    }
    if spec.is_etcd() {
        // A probe must not declare it: that would stand in the way of a restore, or give it too few replicas.
        if catalog.get(data::etcd::KEYSPACE).is_none() && !matches!(spec.run, data::Run::Write(_)) {
            return Ok(Route::Undeclared(data::etcd::KEYSPACE.into()));
        }
        return in_one_log(catalog);
    }
    let mut positions = data::keys(spec, args);
    let Some(first) = positions.next() else {
        let named = named_by_pattern(spec, args).and_then(|name| catalog.get(name));
        let Some(keyspace) = named.or_else(|| catalog.get(selected)) else {
            return missing(selected);
        };
        if is_coming(catalog, keyspace) {
            return Ok(Route::Soon);
        }
        serves(catalog, keyspace)?;
        return everywhere(catalog.level(), keyspace, spec);
    };
    let Some(second) = positions.next() else {
        return locate(catalog, selected, args.get(first)); // Most commands name one key.
    };
    let mut places: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
    let mut undeclared = None;
    for position in [first, second].into_iter().chain(positions) {
        match locate(catalog, selected, args.get(position))? {
            Route::One(group) => places.entry(group).or_default().push(position),
            route @ (Route::Pure(_) | Route::Soon) => return Ok(route),
            other => undeclared = Some(other),
        }
    }
    match (places.len(), undeclared) {
        (0, Some(route)) => Ok(route),
        (_, Some(route)) if spreads(spec).is_some() => Ok(route),
        (_, None) => Ok(gathered(catalog, spec, places)),
        _ => Err(cross(catalog, places.keys().copied())),
    }
}

/// Revisions of etcd are indexes of one log, and its ranges are read from one table.
pub(super) fn in_one_log(catalog: &Catalog) -> Result<Route, Reply> {
    let keyspace =
        catalog.get(data::etcd::KEYSPACE).ok_or_else(|| Reply::err(data::etcd::UNDECLARED))?;
    serves(catalog, keyspace)?;
    let Keyspace { name, contract, partitions, reshard, .. } = keyspace;
    let is_fixed = matches!(contract.partition_by, PartitionBy::Modulo | PartitionBy::Ring)
        && reshard.is_none();
    let is_raft = matches!(contract.replication, Replication::Raft { .. });
    if is_raft && is_fixed && contract.partitions == 1 && contract.table == TableKind::Memory {
        return Ok(Route::One(partitions[0].group));
    }
    Err(Reply::err(format!(
        "ERR keyspace {name} cannot serve etcd clients: they need REPLICATION raft, TABLE memory and one partition \
         that is never split, as KEYSPACE CREATE etcd declares"
    )))
}

/// Where a command goes whose keys are in these groups.
pub(crate) fn gathered(
    catalog: &Catalog,
    spec: &Spec,
    places: BTreeMap<GroupId, Vec<usize>>,
) -> Route {
    match (places.len(), spreads(spec)) {
        (1, _) => Route::One(*places.keys().next().expect("one")),
        (_, Some(merge)) => Route::Many(places.into_iter().collect(), merge),
        _ => Route::Refused(cross(catalog, places.keys().copied())),
    }
}

/// A pattern whose text before the first `:` is free of wildcards names a keyspace.
pub(crate) fn named_by_pattern<'a>(spec: &Spec, args: &'a Args) -> Option<&'a str> {
    let pattern = match spec.name {
        "keys" => args.try_get(1),
        "scan" => (2..args.len()).find(|i| args.is(*i, "match")).and_then(|i| args.try_get(i + 1)),
        _ => None,
    };
    pattern.and_then(keyspace_of)
}

/// Several groups for what must be atomic.
pub(crate) fn cross(catalog: &Catalog, groups: impl Iterator<Item = GroupId>) -> Reply {
    let names: Vec<&str> =
        groups.filter_map(|g| catalog.partition(g)).map(|it| it.name.as_str()).collect();
    Reply::err(format!(
        "CROSSSLOT keys of one atomic command lie in several places ({}); transactions across \
         keyspaces and partitions are not built yet",
        names.join(", ")
    ))
}
