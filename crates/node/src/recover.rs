//! From the records of the log to a running node (architecture.md section 3, Identity).

use crate::api::{Config, Event};
use crate::catalog::{CATALOG_GROUP, DEFAULT_GROUP, Served};
use crate::contract::{Contract, TableKind};
use crate::gateway::Gateway;
use crate::gather::Gathered;
use crate::group::Group;
use crate::identity::Known;
use crate::invitation::Cluster;
use crate::machine::Machine;
use crate::message::{GroupId, Identity, Lost, Record, Replica, tag};
use crate::moves::Moves;
use crate::quorum::{self, Quorums, is_leaderless};
use crate::snapshot::Kept;
use crate::staging::Staging;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, BTreeSet};
use data::Db;
use protocol::{Effects, Protocol};
use raft::Raft;
use stdx::{Mutant, NodeId, Now, Position, Prng};
use storage::{Damage, GroupMask, TableId};

/// What [`crate::open`] knows before the records are read.
#[derive(Clone, Debug)]
pub struct Start {
    /// As configured.
    pub config: Config,
    /// With the life of this start, durable already.
    pub identity: Identity,
    /// What is known of the cluster.
    pub cluster: Cluster,
    /// What the log could not give back.
    pub damage: Vec<Damage>,
}

/// What the log says of one group.
#[derive(Debug)]
struct Found {
    info: Replica,
    /// Records before this are of a replica that was deleted.
    since: Position,
    records: Vec<(Position, raft::Record)>,
    /// Those of a replica over quorums.
    quorum: Vec<(Position, quorum::Logged)>,
    machine: Option<Machine>,
    kept: Kept,
    staging: Option<Staging>,
    damaged: Option<String>,
}

/// Rebuilds a node.
pub(crate) fn recover(
    start: Start,
    now: Now,
    rng: Prng,
    records: impl Iterator<Item = (Position, Record)>,
) -> Node {
    let Start { config, identity, cluster, damage } = start;
    let records: Vec<(Position, Record)> = records.collect();
    let ((mut found, moves), others) = (named(&records), Others::of(&records));
    let Sorted { base_at, logged, orphans, quorums } =
        Sorted::new(&config, records, &mut found, &moves);
    let base_at = others.oldest(base_at);
    let mut node = Node {
        config,
        identity,
        cluster,
        peers: others.peers,
        refused: Default::default(),
        outlived: Default::default(),
        vouching: Default::default(),
        level: others.level,
        stopped: false,
        groups: BTreeMap::new(),
        census: Default::default(),
        effects: Default::default(),
        quorums,
        damaged: BTreeMap::new(),
        suspect: damage,
        orphans,
        hints: BTreeMap::new(),
        alive: Default::default(),
        liveness: Default::default(),
        clocks: Default::default(),
        rates: Default::default(),
        leaders: Default::default(),
        throttle: Default::default(),
        timers: Default::default(),
        rng,
        said: Default::default(),
        gateway: Gateway::default(),
        gathered: Gathered::default(),
        awaited: BTreeSet::new(),
        base_at,
        logged,
        steps: 0,
        moves,
        cleared: BTreeSet::new(),
        on_disk: BTreeSet::new(),
        used: 0,
        tables: 0,
    };
    node.begin(now, found);
    node
}

/// What the records say beside what each group takes of them.
#[derive(Debug, Default)]
struct Sorted {
    base_at: Position,
    logged: u64,
    orphans: BTreeSet<GroupId>,
    quorums: Quorums,
}

impl Sorted {
    /// Gives each group its records.
    fn new(
        config: &Config,
        records: Vec<(Position, Record)>,
        found: &mut BTreeMap<GroupId, Found>,
        moves: &Moves,
    ) -> Sorted {
        let mut sorted = Sorted::default();
        for (at, record) in records {
            match record {
                Record::Base { lost, .. } => {
                    sorted.base_at = at;
                    lost.into_iter().for_each(|lost| mark_lost(found, lost));
                }
                // One that is disowned does not come this far.
                Record::Created(_) | Record::Disowned { .. } | Record::Dismissed => {}
                Record::Peer(_) | Record::Noted { .. } | Record::Moves(_) | Record::Cluster(_) => {}
                Record::Raft { group, record } => match found.get_mut(&group) {
                    Some(found) => found.raft_record(at, record, &mut sorted.logged),
                    None if moves.gone.contains_key(&group) => {}
                    None => _ = sorted.orphans.insert(group),
                },
                Record::Quorum { group, record } => {
                    let record = quorum::Logged::Versions(record);
                    sorted.over_quorums((found, moves), config, (at, group), record);
                }
                Record::Register { group, record } => {
                    let record = quorum::Logged::Registers(record);
                    sorted.over_quorums((found, moves), config, (at, group), record);
                }
                Record::Chunk { group, index, seq, bytes } => {
                    sorted.logged += bytes.len() as u64;
                    if let Some(found) = found.get_mut(&group) {
                        found.chunk(config, at, (index, seq), &bytes);
                    }
                }
            }
        }
        sorted
    }

    /// A record of a replica over quorums.
    fn over_quorums(
        &mut self,
        (found, moves): (&mut BTreeMap<GroupId, Found>, &Moves),
        config: &Config,
        (at, group): (Position, GroupId),
        record: quorum::Logged,
    ) {
        self.quorums.mark(at, self.logged, config);
        self.logged += record.size();
        match found.get_mut(&group) {
            Some(found) => found.quorum.push((at, record)),
            None if moves.gone.contains_key(&group) => {}
            None => _ = self.orphans.insert(group),
        }
    }
}

/// What the log says of peers and of the cluster.
#[derive(Debug, Default)]
struct Others {
    peers: BTreeMap<NodeId, Known>,
    level: u16,
    moves_at: Option<Position>,
    cluster_at: Option<Position>,
}

impl Others {
    fn of(records: &[(Position, Record)]) -> Others {
        let mut others = Others::default();
        records.iter().for_each(|(at, record)| others.learn(*at, record));
        others
    }

    /// The newest records of moves and nodes are older than the base that a start writes, and needed as well.
    fn oldest(&self, base_at: Position) -> Position {
        [self.moves_at, self.cluster_at].into_iter().flatten().fold(base_at, Ord::min)
    }

    fn learn(&mut self, at: Position, record: &Record) {
        match record {
            Record::Moves(_) => self.moves_at = Some(at),
            Record::Cluster(_) => self.cluster_at = Some(at),
            Record::Base { peers, .. } => peers.iter().for_each(|peer| self.meet(*peer)),
            Record::Peer(peer) => self.meet(*peer),
            Record::Noted { level, vouched } => {
                self.level = *level;
                for (node, vouched) in vouched {
                    if let Some(peer) = self.peers.get_mut(node) {
                        peer.vouched = *vouched;
                    }
                }
            }
            _ => {}
        }
    }

    fn meet(&mut self, identity: Identity) {
        let vouched = self.peers.get(&identity.node).map_or(Position(0), |known| known.vouched);
        self.peers.insert(identity.node, Known { identity, vouched });
    }
}

/// Which replicas exist. This comes first: the newest `Base` stands after records of groups that it names, whose
/// snapshots are older than it is. And what is known of groups that were moved.
fn named(records: &[(Position, Record)]) -> (BTreeMap<GroupId, Found>, Moves) {
    let oldest = records.first().map_or(Position(0), |(at, _)| *at);
    let mut found: BTreeMap<GroupId, Found> = BTreeMap::new();
    let mut moves = Moves::default();
    for (at, record) in records {
        let (named, lost, since) = match record {
            Record::Base { replicas, lost, .. } => (replicas.as_slice(), lost.as_slice(), oldest),
            Record::Created(info) => (core::slice::from_ref(info), &[][..], *at),
            Record::Moves(newest) => {
                found.retain(|id, found| !newest.is_gone(*id, found.info.replica));
                moves = newest.clone();
                continue;
            }
            _ => continue,
        };
        for info in named.iter().chain(lost.iter().map(|lost| &lost.info)) {
            match found.get_mut(&info.group) {
                Some(known) if known.info.replica == info.replica => known.info = info.clone(),
                _ => {
                    let new = Found { since, ..Found::new(info.clone(), oldest) };
                    found.insert(info.group, new);
                }
            }
        }
    }
    (found, moves)
}

/// A `Base` names a replica that is lost; if it was not deleted since, it stays so.
fn mark_lost(found: &mut BTreeMap<GroupId, Found>, Lost { info, place }: Lost) {
    let held = found.get_mut(&info.group).filter(|held| held.info.replica == info.replica);
    if let Some(found) = held {
        found.damaged = Some(place);
    }
}

impl Found {
    fn new(info: Replica, at: Position) -> Found {
        let kept = Kept::new(at, 0);
        let (records, quorum) = (Vec::new(), Vec::new());
        let (machine, staging, damaged) = (None, None, None);
        Found { info, since: at, records, quorum, machine, kept, staging, damaged }
    }

    fn raft_record(&mut self, at: Position, record: raft::Record, logged: &mut u64) {
        if at < self.since {
            return;
        }
        if let raft::Record::Entries { entries } = &record {
            *logged += entries.iter().map(|e| e.bytes() as u64).sum::<u64>();
        }
        if let raft::Record::Mark { mark, .. } = &record {
            match self.staging.take() {
                Some(Staging { loading, first, .. })
                    if loading.index == mark.index && loading.whole() =>
                {
                    self.machine = Some(loading.machine);
                    self.kept = Kept::new(first, *logged);
                    // An older mark may have outlived the first chunks of its snapshot, which were released.
                    self.damaged = None;
                }
                _ => {
                    let id = self.info.group;
                    let place =
                        format!("group {id}: the snapshot up to {} is not whole", mark.index);
                    self.damaged = Some(place);
                }
            }
        }
        self.records.push((at, record));
    }

    fn chunk(&mut self, config: &Config, at: Position, (index, seq): (u64, u64), bytes: &[u8]) {
        if at < self.since {
            return;
        }
        if seq == 0 {
            // Positions name tables, since none is given twice; those made later count from another number.
            let db = empty_db(config, &self.info, at.0);
            let place = (self.info.group, index);
            self.staging = Staging::begin(place, (at, bytes), db, config.planted).ok();
        } else if let Some(staging) = &mut self.staging
            && (staging.loading.index != index || staging.add(bytes).is_err())
        {
            self.staging = None; // Its mark, if one follows, will find it missing.
        }
    }
}

impl Node {
    /// With the replicas that the log gave back.
    fn begin(&mut self, now: Now, found: BTreeMap<GroupId, Found>) {
        self.timers.set(Timer::Compare, Some(now.mono + crate::compare::PERIOD));
        for (id, found) in found {
            self.revive(now, id, found);
        }
        if self.groups.contains_key(&CATALOG_GROUP) {
            self.gateway.notified = self.catalog().notified(); // No entry need follow its snapshot.
        }
        self.listen_on(now);
        self.place_leaders_on(now);
        self.gossip_on(now);
    }

    fn revive(&mut self, now: Now, id: GroupId, mut found: Found) {
        if id == CATALOG_GROUP {
            found.info.keyspace.members = self.cluster.nodes.places();
        }
        let place = self.suspected(id).or(found.damaged);
        if let Some(place) = place {
            self.damaged.insert(id, Lost { info: found.info, place });
            return;
        }
        if is_leaderless(found.info.keyspace.contract.replication) {
            return self.revive_quorum(now, found.info, found.quorum);
        }
        let machine = match found.machine {
            Some(machine) => machine,
            None => self.first_machine(&found.info),
        };
        let raft_config = self.raft_config(&found.info);
        let rng = self.rng.fork(id);
        self.rng.next_u64();
        let mut raft = Raft::recover(raft_config, now, rng, found.records.into_iter());
        assert_eq!(raft.mark().index, machine.applied(), "core and state start from one snapshot");
        // Up to an index that the log reaches it is one of our own, or was overtaken; a whole one was installed.
        let part = |it: &Staging| it.loading.index > raft.last_index() && !it.loading.whole();
        let staging = found.staging.filter(part);
        if let Some(staging) = &staging {
            raft.has_staged(staging.reached());
        }
        self.timers.set(Timer::Raft(id), raft.deadline());
        self.hold(id, Group { staging, ..Group::new(found.info, raft, machine, found.kept) });
    }

    fn first_machine(&mut self, info: &Replica) -> Machine {
        if info.group == CATALOG_GROUP {
            Machine::catalog(self.cluster.founding.catalog(), self.config.planted)
        } else {
            Machine::keyspace(self.empty_db(info), self.config.planted)
        }
    }

    /// A table for a group without any keys.
    pub(crate) fn empty_db(&mut self, info: &Replica) -> Db {
        self.tables += 1;
        empty_db(&self.config, info, 1 << 63 | self.tables)
    }

    fn raft_config(&self, info: &Replica) -> raft::Config {
        let voters = if self.config.planted.is(Mutant::JoinAsFounder) {
            info.keyspace.members.iter().map(|(replica, _)| *replica).collect()
        } else if info.group == CATALOG_GROUP {
            self.cluster.founding.nodes.iter().copied().collect()
        } else {
            self.moves.founders(info)
        };
        raft::Config {
            election: self.config.election,
            heartbeat: self.config.heartbeat,
            tell_within: self.config.heartbeat / 5,
            // Small in the simulator, so that snapshots are sent and appends take several messages.
            keep_bytes: usize::try_from(self.config.snapshot_bytes)
                .map_or(16 << 20, |b| b.min(16 << 20)),
            max_append_bytes: self.config.chunk_bytes.min(1 << 20),
            lease: info.keyspace.contract.lease(),
            first: info.group > DEFAULT_GROUP
                && info.keyspace.members.first().is_some_and(|(id, _)| *id == info.replica),
            planted: self.config.planted,
            ..raft::Config::new(info.replica, voters)
        }
    }

    /// Creates the replicas that the catalog places here and that do not exist yet.
    pub(crate) fn create_replicas(&mut self, now: Now, out: &mut Effects<Node>) {
        let me = self.identity.node;
        let missing: Vec<Replica> = self
            .catalog()
            .partitions()
            // One that is dropped at once is still to be closed.
            .filter(|(it, _)| it.active || self.catalog().is_dropping(&it.name))
            .filter(|(_, partition)| !self.groups.contains_key(&partition.group))
            .filter(|(_, partition)| !self.damaged.contains_key(&partition.group))
            .filter(|(keyspace, _)| !is_leaderless(keyspace.contract.replication))
            .filter_map(|(keyspace, partition)| {
                let replica = partition.replica_on(me)?;
                let keyspace = keyspace.served(partition);
                Some(Replica { group: partition.group, replica, keyspace })
            })
            .filter(|info| !self.moves.is_gone(info.group, info.replica))
            .collect();
        for info in missing {
            let id = info.group;
            if self.is_lost_before_it_begins(&info, out) {
                continue;
            }
            let partition = self.catalog().partition(id);
            if let Some(it) = partition.and_then(|partition| partition.newest_move.as_ref()) {
                let founders = it.founders.clone();
                // First: the record of a replica that joins would else mean that it founds the group.
                self.moves.founders.insert(id, founders);
                out.persist(Record::Moves(self.moves.clone()));
            }
            let at = out.persist(Record::Created(info.clone()));
            let machine = Machine::keyspace(self.empty_db(&info), self.config.planted);
            let rng = self.rng.fork(id);
            self.rng.next_u64();
            let config = self.raft_config(&info);
            let raft = Raft::recover(config, now, rng, core::iter::empty());
            self.timers.set(Timer::Raft(id), raft.deadline());
            let keyspace = info.keyspace.name.clone();
            let kept = Kept::new(at, self.logged);
            self.hold(id, Group::new(info, raft, machine, kept));
            Node::event(out, Event::ReplicaCreated { keyspace });
        }
    }
}

/// `serial` tells the tables of a group apart.
fn empty_db(config: &Config, info: &Replica, serial: u64) -> Db {
    let mut db = match info.keyspace.contract.table {
        TableKind::Memory => {
            let (part, whole) = config.misses;
            let prng = &mut Prng::new(serial ^ info.group);
            Db::missing(config.max_value, prng, part, whole.max(1))
        }
        TableKind::Disk => {
            let id = TableId { group: info.group, serial };
            Db::on_disk(config.max_value, id, config.planted)
        }
    };
    db.plant(config.planted);
    db
}

/// What a node holds from its first start on: the catalog, and a founding one its share of `default`.
pub(crate) fn first_replicas(me: NodeId, cluster: &Cluster) -> Vec<Replica> {
    let own = Served {
        name: "catalog".into(),
        group: CATALOG_GROUP,
        contract: Contract::default(),
        members: cluster.nodes.places(),
        epoch: 1,
        active: true,
    };
    let replica = Replica { group: CATALOG_GROUP, replica: me, keyspace: own };
    let catalog = cluster.founding.catalog();
    let others = catalog.partitions().filter_map(|(keyspace, partition)| {
        let replica = partition.replica_on(me)?;
        Some(Replica { group: partition.group, replica, keyspace: keyspace.served(partition) })
    });
    core::iter::once(replica).chain(others).collect()
}

/// Whether damage makes it impossible to know what this node is.
pub(crate) fn touches_identity(groups: GroupMask) -> bool {
    groups.covers(crate::NODE_RECORDS) || groups.covers(tag(CATALOG_GROUP))
}
