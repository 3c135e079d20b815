//! What the logs of stopped nodes still hold of a cluster that has lost its majority (docs/salvage.md).
//!
//! | file | what |
//! | --- | --- |
//! | here | [`Salvage`]: whose logs they are; the catalog, and each partition by it |
//! | `trail` | one group in one log: which snapshots are whole, which entry follows which |
//! | `pool` | one group in all logs: the most up-to-date Raft log that can be pieced together |
//!
//! Invariants
//! - A state is what some leader's log gives, up to one of its entries: none is left out in between.
//! - If undamaged logs include one of every majority of a group, all that it has committed is in its state (Ongaro and
//!   Ousterhout, *In Search of an Understandable Consensus Algorithm*, 2014, section 5.4.1).
//! - Nobody votes or serves by it: it becomes a backup, for a cluster or keyspace with a history of its own.

mod pool;
mod trail;

use crate::api::Config;
use crate::catalog::{CATALOG_GROUP, Catalog, Handover, Keyspace, Partition, Reshard};
use crate::contract::TableKind;
use crate::invitation::{Cluster, Founding};
use crate::machine::{Keys, Machine};
use crate::message::{GroupId, Identity, Record, Replica};
use crate::open::{OpenError, read};
use crate::quorum::is_leaderless;
use crate::replay::{Replay, ReplayError, empty_db};
use alloc::collections::BTreeMap;
use placement::Scheme;
use pool::Pool;
use stdx::{Bytes, Mutant, NodeId, Planted};
use storage::{Damage, Disk, Log};
use trail::Trail;

/// What the logs that were read hold of the groups that were wanted. All of that is in memory.
#[derive(Debug)]
pub struct Salvage {
    cluster: String,
    founding: Founding,
    disks: BTreeMap<NodeId, u64>,
    pools: BTreeMap<GroupId, Pool>,
    planted: Planted,
}

/// The state of a group, and what is known to be wrong with it.
#[derive(Debug)]
pub struct Salvaged<State> {
    /// As of position 0 if nothing is left.
    pub state: State,
    /// None does not say that other nodes had no more.
    pub loss: Option<Loss>,
}

/// What the logs themselves show to be missing of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// They hold no state of it.
    All,
    /// They tell of this position, and lack something on the way there.
    Before(u64),
    /// Each that has its last entry is damaged behind it.
    End,
    /// The catalog has seen keys change hands and the group has not, or the other way round.
    OutOfStep,
}

impl core::fmt::Display for Loss {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Loss::All => f.write_str("nothing is left of it"),
            Loss::Before(known) => write!(f, "it breaks off before position {known}"),
            Loss::End => f.write_str("it ends at damage, which may have held later entries"),
            Loss::OutOfStep => f.write_str(
                "it is out of step with the catalog: keys of a split, a merge or a new keyspace may be missing",
            ),
        }
    }
}

impl Salvage {
    /// For the cluster of a node with this configuration.
    pub fn new(config: &Config) -> Salvage {
        Salvage {
            cluster: config.cluster.clone(),
            founding: Cluster::of(config).founding,
            disks: BTreeMap::new(),
            pools: BTreeMap::new(),
            planted: config.planted,
        }
    }

    /// Adds what a log with this damage holds of the `wanted` groups; answers whose it is, if it still says so. After
    /// an error, as for a log of another cluster, nothing more is to be asked.
    pub fn read<D: Disk>(
        &mut self,
        (log, damage): (&mut Log<D>, &[Damage]),
        wanted: impl Fn(GroupId) -> bool,
    ) -> Result<Option<NodeId>, OpenError> {
        let mut trails = BTreeMap::<GroupId, Trail>::new();
        let mut replicas = BTreeMap::<GroupId, Replica>::new();
        let (mut own, mut ended, mut ahead) = (None, Vec::new(), damage.iter().peekable());
        read(log, |(at, record)| {
            while let Some(lost) = ahead.next_if(|it| it.positions.end <= at) {
                trails.values_mut().for_each(|trail| trail.pass(lost));
            }
            match record {
                Record::Base { identity, peers, replicas: held, lost } => {
                    own = Some(identity);
                    let all = held.into_iter().chain(lost.into_iter().map(|it| it.info));
                    replicas.extend(all.map(|it| (it.group, it)));
                    peers.iter().chain(&own).try_for_each(|it| self.meet(it))?;
                }
                Record::Peer(peer) => self.meet(&peer)?,
                Record::Cluster(cluster) => self.founding = cluster.founding,
                Record::Created(replica) => {
                    let group = replica.group;
                    let before = replicas.insert(group, *replica);
                    ended.extend(trails.remove(&group).map(|trail| (trail, before)));
                }
                Record::Raft { group, .. }
                | Record::Chunk { group, .. }
                | Record::Applied { group, .. }
                    if wanted(group) =>
                {
                    let trail =
                        trails.entry(group).or_insert_with(|| Trail::new(group, self.planted));
                    trail.follow(record, self.pools.entry(group).or_default());
                }
                _ => {}
            }
            Ok(())
        })?;
        ahead.for_each(|lost| trails.values_mut().for_each(|trail| trail.pass(lost)));
        ended.extend(trails.into_iter().map(|(group, trail)| (trail, replicas.remove(&group))));
        let node = own.map(|own| self.admit(&own)).transpose()?;
        self.end(ended, damage);
        Ok(node)
    }

    /// A log is read. It has named the replica of each trail, or not; another one can hide only in damage to the node's
    /// own records (`damage::founder_on`). A keyspace has a witness from its declaration on, or never.
    fn end(&mut self, trails: Vec<(Trail, Option<Replica>)>, damage: &[Damage]) {
        let is_sure = !damage.iter().any(|it| it.groups.covers(crate::NODE_RECORDS));
        let catalog = self.catalog().ok().flatten();
        for (trail, replica) in trails {
            let served = catalog.as_ref().and_then(|it| it.state.served_by(trail.group));
            let is_full = trail.group == CATALOG_GROUP
                || served.is_some_and(|(keyspace, _)| keyspace.contract.witness.is_none())
                || is_sure && replica.is_some_and(|it| !it.is_witness());
            let pool = self.pools.entry(trail.group).or_default();
            trail.end(is_full, pool);
        }
    }

    /// Clusters of one name have entries of the same indexes and terms. Their disks tell them apart.
    fn meet(&mut self, Identity { node, disk, .. }: &Identity) -> Result<(), OpenError> {
        if self.disks.entry(*node).or_insert(*disk) == disk {
            return Ok(());
        }
        Err(OpenError::Foreign(format!(
            "it knows another disk of node {node} than a folder before it: one of them was emptied, or is of another \
             cluster"
        )))
    }

    fn admit(&self, own: &Identity) -> Result<NodeId, OpenError> {
        if own.cluster == self.founding.digest(&self.cluster) {
            return Ok(own.node);
        }
        Err(OpenError::of_another_cluster(&self.cluster))
    }

    /// The newest catalog, once its group was read; none if nothing of that is left.
    pub fn catalog(&self) -> Result<Option<Salvaged<Catalog>>, ReplayError> {
        let pool = self.pools.get(&CATALOG_GROUP).filter(|_| !self.founding.nodes.is_empty());
        let Some(pool) = pool else { return Ok(None) };
        let first = |_| Machine::catalog(self.founding.catalog(), Planted::NONE);
        let Salvaged { state, loss } =
            pool.replay((empty_db(TableKind::Memory), first), u64::MAX, self.planted)?;
        let catalog = state.machine.as_catalog().filter(|_| state.index() > 0);
        Ok(catalog.map(|it| Salvaged { state: it.clone(), loss }))
    }

    /// A group of keys as its replicas were, with no entry later than `upto` unless its snapshot is.
    pub fn group(
        &self,
        (group, table): (GroupId, TableKind),
        upto: u64,
    ) -> Result<Salvaged<Replay>, ReplayError> {
        let (nothing, first) = (Pool::default(), |db| Machine::keyspace(db, Planted::NONE));
        let pool = self.pools.get(&group).unwrap_or(&nothing);
        pool.replay((empty_db(table), first), upto, self.planted)
    }

    /// A partition of the catalog, without keys that another one serves: amid a split they are in two.
    pub fn partition(
        &self,
        catalog: &Catalog,
        (keyspace, partition): (&Keyspace, &Partition),
    ) -> Result<Salvaged<Replay>, ReplayError> {
        let mut it = self.group((partition.group, keyspace.contract.table), u64::MAX)?;
        let keys = it.state.machine.keys_mut().ok_or(ReplayError::NotAKeyspace)?;
        if keys.is_partial(Planted::NONE) {
            return Err(ReplayError::Partial);
        }
        let mut strays = Vec::new();
        if keyspace.can_be_cut() && !self.planted.is(Mutant::SalvageStrays) {
            keys.db.each(|key, _| {
                if keyspace.partition_of(key).group != partition.group {
                    strays.push(Bytes::from(key));
                }
            });
            keys.db.discard(&strays, true);
        }
        let way =
            keyspace.reshard.as_ref().filter(|it| [it.from, it.to].contains(&partition.group));
        let is_behind =
            way.map_or(!strays.is_empty(), |way| lacks_slice(partition.group, keys, way));
        if is_behind || keys.fences.any_later(catalog.epoch) {
            it.loss.get_or_insert(Loss::OutOfStep);
        }
        Ok(it)
    }
}

/// Whether a group serves a slice that has not all arrived in this state of it (`crate::reshard`).
fn lacks_slice(group: GroupId, keys: &Keys, way: &Reshard) -> bool {
    let closed = keys.fences.later(0, crate::machine::CLOSED);
    let has_settled = closed.is_some_and(|epoch| epoch >= way.epoch || epoch == keys.moved);
    group == way.to && way.stage == Handover::Clearing(way.from) && !has_settled
}

impl Catalog {
    /// Why a keyspace is not to be salvaged, if it is not.
    pub fn unsalvageable(&self, keyspace: &Keyspace) -> Option<&'static str> {
        if is_leaderless(keyspace.contract.replication) {
            Some("it is over quorums, and has no backups")
        } else if self.is_dropping(&keyspace.name) {
            Some("it was being dropped")
        } else if !keyspace.active {
            Some("it was being declared, and had no keys")
        } else if self.is_sealed(&keyspace.name) {
            Some("it was being restored: take that backup")
        } else {
            None
        }
    }
}

impl Keyspace {
    /// Whether keys can change hands between its partitions.
    pub fn can_be_cut(&self) -> bool {
        matches!(self.scheme, Scheme::Range { .. } | Scheme::Directory { .. })
    }
}
