//! What the logs of stopped nodes still hold of a cluster that has lost its majority (docs/salvage.md).
//!
//! | file | what |
//! | --- | --- |
//! | here | [`Salvage`]: whose logs they are; the catalog, and each partition by it |
//! | `holder` | what one log says of its node |
//! | `trail` | one group in one log: which snapshots are whole, which entry follows which |
//! | `pool` | one group in all logs: the most up-to-date Raft log that can be pieced together |
//!
//! Invariants
//! - A state is what some leader's log gives, up to one of its entries: none is left out in between.
//! - A state is called whole only by proof: the logs show where a replica of every majority ends, and it reaches that
//!   far. Then it has all that was committed (Ongaro and Ousterhout, *In Search of an Understandable Consensus
//!   Algorithm*, 2014, section 5.4.1).
//! - Nobody votes or serves by it: it becomes a backup, for a cluster or keyspace with a history of its own.

mod holder;
mod pool;
mod trail;

use crate::api::Config;
use crate::catalog::{CATALOG_GROUP, Catalog, Handover, Keyspace, Partition, Reshard};
use crate::contract::TableKind;
use crate::invitation::{Cluster, Founding};
use crate::machine::{Keys, Machine};
use crate::message::{GroupId, Identity, Record, Replica, tag};
use crate::open::{OpenError, read};
use crate::quorum::is_leaderless;
use crate::replay::{Replay, ReplayError, empty_db};
use alloc::collections::BTreeMap;
use data::Db;
use holder::Holder;
use placement::Scheme;
use pool::{Pool, Voter};
use stdx::{Bytes, Mutant, NodeId, Planted, Position};
use storage::{Disk, Log, Recovery};
use trail::Trail;

/// What the logs that were read hold of the groups that were wanted. All of that is in memory.
#[derive(Debug)]
pub struct Salvage {
    cluster: String,
    founding: Founding,
    disks: BTreeMap<NodeId, u64>,
    /// How far the log of each node must reach, by what its peers have heard of it (`crate::identity`).
    vouched: BTreeMap<NodeId, Position>,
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
    /// Whether the logs prove that the group has committed no more.
    pub is_whole: bool,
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
            vouched: BTreeMap::new(),
            pools: BTreeMap::new(),
            planted: config.planted,
        }
    }

    /// Adds what a log that was found so holds of the `wanted` groups; answers whose it is, if it still says so. After
    /// an error, as for a log of another cluster, nothing more is to be asked.
    pub fn read<D: Disk>(
        &mut self,
        (log, found): (&mut Log<D>, &Recovery),
        wanted: impl Fn(GroupId) -> bool,
    ) -> Result<Option<NodeId>, OpenError> {
        let mut trails = BTreeMap::<GroupId, Trail>::new();
        let (mut holder, mut ended) = (Holder::default(), Vec::new());
        let mut ahead = found.damage.iter().peekable();
        read(log, |(at, record)| {
            while let Some(lost) = ahead.next_if(|it| it.positions.end <= at) {
                trails.values_mut().for_each(|trail| trail.pass(lost));
            }
            match record {
                Record::Base { identity, peers, replicas, lost } => {
                    holder.rebase(identity, replicas, lost);
                    peers.iter().chain([&identity]).try_for_each(|it| self.meet(it))?;
                }
                Record::Moves(moves) => holder.moves = moves,
                Record::Disowned { .. } => holder.is_disowned = true,
                Record::Noted { vouched, .. } => self.hear_vouched(vouched),
                Record::Peer(peer) => self.meet(&peer)?,
                Record::Cluster(cluster) => self.founding = cluster.founding,
                Record::Created(replica) => {
                    let (trail, before) = (trails.remove(&replica.group), holder.create(*replica));
                    ended.extend(trail.map(|trail| (trail, before)));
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
        // That a replica has no entries counts as well.
        for group in holder.replicas.keys().filter(|group| wanted(**group)) {
            trails.entry(*group).or_insert_with(|| Trail::new(*group, self.planted));
        }
        ended.extend(trails.into_iter().map(|(group, it)| (it, holder.replicas.remove(&group))));
        let node = holder.identity.map(|own| self.admit(&own)).transpose()?;
        self.end(ended, &holder, found);
        Ok(node)
    }

    /// A log is read. It has named the replica of each trail, or not; another one can hide only in damage to the node's
    /// own records (`damage::founder_on`), and comes only by a move. A keyspace has a witness from its declaration on,
    /// or never.
    fn end(&mut self, trails: Vec<(Trail, Option<Replica>)>, holder: &Holder, found: &Recovery) {
        let is_spared = |tag| !found.damage.iter().any(|it| it.groups.covers(tag));
        let is_sure = is_spared(crate::NODE_RECORDS);
        // A last batch that has rotted looks torn, and may have been acknowledged.
        let node = holder
            .identity
            .filter(|_| !holder.is_disowned && found.torn.is_none())
            .map(|it| it.node);
        let catalog = self.catalog().ok().flatten();
        let trusts_all = self.planted.is(Mutant::SalvageTrustsLost);
        for (trail, replica) in trails {
            let group = trail.group;
            let served = catalog.as_ref().and_then(|it| it.state.served_by(group));
            let has_stayed =
                group == CATALOG_GROUP || served.is_some_and(|(_, it)| it.newest_move.is_none());
            let is_kept = replica.as_ref().is_some_and(|it| holder.serves(it));
            let replica = replica.filter(|_| is_sure || has_stayed);
            let is_full = group == CATALOG_GROUP
                || served.is_some_and(|(keyspace, _)| keyspace.contract.witness.is_none())
                || is_sure && replica.as_ref().is_some_and(|it| !it.is_witness());
            let pool = self.pools.entry(group).or_default();
            if trail.shows_end() || is_spared(tag(group)) && (is_kept || trusts_all) {
                pool.hear_sound_end(trail.last());
                if let Some((node, it)) = node.zip(replica.filter(|it| !holder.has_deleted(it))) {
                    let voter = Voter { replica: it.replica, node, end: found.next };
                    let founders = match group {
                        CATALOG_GROUP => self.founding.nodes.iter().copied().collect(),
                        _ => holder.moves.founders(&it),
                    };
                    pool.add_voter(voter, founders);
                }
            }
            trail.end(is_full, pool);
        }
    }

    fn hear_vouched(&mut self, vouched: Vec<(NodeId, Position)>) {
        for (node, end) in vouched {
            self.vouched.entry(node).and_modify(|it| *it = end.max(*it)).or_insert(end);
        }
    }

    /// Whether another log knows that one of `node` went on beyond `end`: that is an older copy, or has lost its end.
    pub fn is_short(&self, node: NodeId, end: Position) -> bool {
        let is_short = self.vouched.get(&node).is_some_and(|vouched| end < *vouched);
        is_short && !self.planted.is(Mutant::SalvageTrustsShort)
    }

    fn replay(
        &self,
        pool: &Pool,
        (table, first): (TableKind, impl FnOnce(Db) -> Machine),
        upto: u64,
    ) -> Result<Salvaged<Replay>, ReplayError> {
        let chain = pool.chain(self.planted);
        let state = pool.replay(&chain, (empty_db(table), first), upto)?;
        let loss = pool.loss(&chain);
        let counts = |it: &Voter| !self.is_short(it.node, it.end);
        let is_whole = loss.is_none() && pool.meets_every_majority(&chain, counts, self.planted);
        Ok(Salvaged { state, loss, is_whole })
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
        let Salvaged { state, loss, is_whole } =
            self.replay(pool, (TableKind::Memory, first), u64::MAX)?;
        let catalog = state.machine.as_catalog().filter(|_| state.index() > 0);
        Ok(catalog.map(|it| Salvaged { state: it.clone(), loss, is_whole }))
    }

    /// A group of keys as its replicas were, with no entry later than `upto` unless its snapshot is.
    pub fn group(
        &self,
        (group, table): (GroupId, TableKind),
        upto: u64,
    ) -> Result<Salvaged<Replay>, ReplayError> {
        let (nothing, first) = (Pool::default(), |db| Machine::keyspace(db, Planted::NONE));
        let pool = self.pools.get(&group).unwrap_or(&nothing);
        self.replay(pool, (table, first), upto)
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
            it.is_whole = false;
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
