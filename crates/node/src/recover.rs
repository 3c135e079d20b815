//! From the records of the log to a running node (architecture.md section 3, Identity).

mod redo;
mod sorted;

pub(crate) use sorted::{Outline, Sorted};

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
use crate::quorum::is_leaderless;
use crate::snapshot::Kept;
use crate::staging::Staging;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, BTreeSet};
use data::Db;
use data::script::Cache;
use protocol::{Effects, Protocol};
use raft::Raft;
use sorted::Found;
use stdx::{Duration, Mutant, NodeId, Now, Position, Prng};
use storage::{Damage, Groups, TableId};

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

/// Rebuilds a node from a log that fits into memory.
pub(crate) fn recover(
    start: Start,
    now: Now,
    rng: Prng,
    records: impl Iterator<Item = (Position, Record)>,
) -> Node {
    let records: Vec<(Position, Record)> = records.collect();
    let mut sorted = Sorted::new(&records);
    for record in records.iter().cloned() {
        sorted.take(&start.config, record, None).expect("only an engine fails");
    }
    let mut node = rebuild(start, (now, rng), &records, sorted);
    records.into_iter().for_each(|record| node.recall(now, record));
    node.recalled(now);
    node
}

/// The node of a log with this outline, all of whose records were sorted. Its replicas over quorums are empty until
/// [`Node::recall`] has given them theirs.
pub(crate) fn rebuild(
    start: Start,
    (now, rng): (Now, Prng),
    outline: &[(Position, Record)],
    sorted: Sorted,
) -> Node {
    let Start { config, identity, cluster, damage } = start;
    let Sorted { found, moves, base_at, logged, orphans, quorums, compiled, .. } = sorted;
    let others = Others::of(outline);
    let mut node = Node {
        base_at: others.oldest(base_at),
        config,
        identity,
        cluster,
        peers: others.peers,
        refused: Default::default(),
        outlived: Default::default(),
        vouching: crate::identity::Vouching::new(others.level.is_some()),
        timeouts: crate::timeouts::Timeouts::new(others.timeout.map(|(_, timeout)| timeout)),
        level: others.level.unwrap_or(0),
        disks: Default::default(),
        stopped: false,
        groups: Default::default(),
        census: Default::default(),
        window: Default::default(),
        crowds: Default::default(),
        effects: Default::default(),
        quorums,
        damaged: BTreeMap::new(),
        suspect: damage,
        orphans,
        foreseen: BTreeMap::new(),
        unrepaired_until: BTreeMap::new(),
        lost_since: BTreeMap::new(),
        closing_until: BTreeMap::new(),
        hints: BTreeMap::new(),
        alive: Default::default(),
        liveness: Default::default(),
        detours: Default::default(),
        clocks: Default::default(),
        rates: Default::default(),
        leaders: Default::default(),
        leisure: Default::default(),
        throttle: Default::default(),
        pacers: Default::default(),
        swells: Vec::new(),
        freight: Default::default(),
        unclaimed: Default::default(),
        compiled,
        sweep: Default::default(),
        timers: Default::default(),
        rng,
        said: Default::default(),
        gateway: Gateway::default(),
        gathered: Gathered::default(),
        unasked: BTreeSet::new(),
        awaited: BTreeSet::new(),
        logged,
        steps: 0,
        overdue: Default::default(),
        swamp: Default::default(),
        moves,
        on_disk: BTreeSet::new(),
        engine: Default::default(),
        used: 0,
        tables: 0,
    };
    node.begin(now, found);
    node
}

/// What the log says of peers and of the cluster.
#[derive(Debug, Default)]
struct Others {
    peers: BTreeMap<NodeId, Known>,
    /// By its newest notes.
    level: Option<u16>,
    timeout: Option<(Position, Duration)>,
    moves_at: Option<Position>,
    cluster_at: Option<Position>,
}

impl Others {
    fn of(records: &[(Position, Record)]) -> Others {
        let mut others = Others::default();
        records.iter().for_each(|(at, record)| others.learn(*at, record));
        others
    }

    /// The newest records of moves, nodes and timeout are older than the base that a start writes, and needed too.
    fn oldest(&self, base_at: Position) -> Position {
        let timeout_at = self.timeout.map(|(at, _)| at);
        [self.moves_at, self.cluster_at, timeout_at].into_iter().flatten().fold(base_at, Ord::min)
    }

    fn learn(&mut self, at: Position, record: &Record) {
        match record {
            Record::Moves(_) => self.moves_at = Some(at),
            Record::Cluster(_) => self.cluster_at = Some(at),
            Record::Timeout(timeout) => self.timeout = Some((at, *timeout)),
            Record::Base { peers, .. } => peers.iter().for_each(|peer| self.meet(*peer)),
            Record::Peer(peer) => self.meet(*peer),
            Record::Noted { level, vouched } => {
                self.level = Some(*level);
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
        self.foreseen = self.foreseen_replicas();
        self.listen_on(now);
        self.place_leaders_on(now);
        self.gossip_on(now);
    }

    fn revive(&mut self, now: Now, id: GroupId, mut found: Found) {
        if id == CATALOG_GROUP {
            found.info.keyspace.members = self.cluster.nodes.places();
        }
        let place = self.suspected(id, found.since).or(found.damaged);
        if let Some(place) = place {
            self.engine.strays.extend(found.tables);
            self.damaged.insert(id, Lost { info: found.info, place });
            return;
        }
        if is_leaderless(found.info.keyspace.contract.replication) {
            return self.revive_quorum(now, found.info);
        }
        let machine = match found.machine {
            Some(machine) => machine,
            None => self.first_machine(&found.info),
        };
        let counts = !self.config.planted.is(Mutant::ForgetRedone);
        let redone = found.redo.as_ref().filter(|_| counts).map_or(0, |redo| redo.bytes);
        let records = found.redo.map_or(found.records, |redo| redo.records(self.config.planted));
        let raft_config = self.raft_config(&found.info);
        let rng = self.rng.fork(id);
        self.rng.next_u64();
        let mut raft = Raft::recover(raft_config, now, rng, records.into_iter());
        assert_eq!(raft.mark().index, machine.applied(), "core and state start from one snapshot");
        // Up to an index that the log reaches it is one of our own, or was overtaken; a whole one was installed.
        let part = |it: &Staging| it.loading.index > raft.last_index() && !it.loading.whole();
        let staging = found.staging.filter(part).map(Box::new);
        if let Some(staging) = &staging {
            raft.has_staged(now.mono, staging.reached());
        }
        self.timers.set(Timer::Raft(id), raft.deadline());
        let new = Group::new(found.info, raft, machine, found.kept);
        self.hold(id, Group { staging, redone, tables: found.tables, ..new });
        self.census.miscopied.extend(found.is_miscopied.then_some(id));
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
        let serial = self.new_table(info.group).serial;
        empty_db((&self.config, &self.compiled), info, serial)
    }

    /// A name that no table has had in this life.
    pub(crate) fn new_table(&mut self, group: GroupId) -> TableId {
        self.tables += 1;
        TableId { group, serial: 1 << 63 | self.tables }
    }

    fn raft_config(&self, info: &Replica) -> raft::Config {
        let voters = if self.config.planted.is(Mutant::JoinAsFounder) {
            info.keyspace.members.iter().map(|(replica, _)| *replica).collect()
        } else if info.group == CATALOG_GROUP {
            self.cluster.founding.nodes.iter().copied().collect()
        } else {
            self.moves.founders(info)
        };
        // Every node routes by the catalog, and a client that declares a keyspace waits until its node has heard of it.
        let leeway =
            if info.group == CATALOG_GROUP { Duration::ZERO } else { self.config.heartbeat };
        raft::Config {
            election: self.config.election,
            heartbeat: self.config.heartbeat,
            tell_within: leeway / 5,
            spare_for: leeway / 10,
            // Small in the simulator, so that snapshots are sent and appends take several messages.
            keep_bytes: usize::try_from(self.config.snapshot_bytes)
                .map_or(16 << 20, |b| b.min(16 << 20)),
            max_append_bytes: self.config.append_bytes(),
            spools: info.table() == TableKind::Disk && !self.config.planted.is(Mutant::NoSpool),
            paces: true,
            lease: info.keyspace.contract.lease(),
            first: info.group > DEFAULT_GROUP
                && info.keyspace.members.first().is_some_and(|(id, _)| *id == info.replica),
            witnesses: info.keyspace.contract.witnesses(),
            planted: self.config.planted,
            ..raft::Config::new(info.replica, voters)
        }
    }

    /// Creates the replicas that the catalog places here and that do not exist yet.
    pub(crate) fn create_replicas(&mut self, now: Now, out: &mut Effects<Node>) {
        let me = self.identity.node;
        let mut missing: Vec<Replica> = self
            .catalog()
            .partitions()
            .filter(|(it, _)| self.catalog().has_replicas(it))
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
        self.sort_out_lost(now, &mut missing, out);
        let founders = |info: &Replica| {
            let it = self.catalog().partition(info.group)?.newest_move.as_ref()?;
            Some((info.group, it.founders.clone()))
        };
        let founders: Vec<_> = missing.iter().filter_map(founders).collect();
        if !founders.is_empty() {
            // First: the record of a replica that joins would else mean that it founds the group. In the same batch:
            // `damage::founder_on` counts on it.
            self.moves.founders.extend(founders);
            if !self.config.planted.is(Mutant::ForgetFounders) {
                out.persist(Record::Moves(self.moves.clone()));
            }
        }
        for info in missing {
            let id = info.group;
            let at = out.persist(Record::Created(Box::new(info.clone())));
            let machine = Machine::keyspace(self.empty_db(&info), self.config.planted);
            let rng = self.rng.fork(id);
            self.rng.next_u64();
            let config = self.raft_config(&info);
            let raft = Raft::recover(config, now, rng, core::iter::empty());
            self.timers.set(Timer::Raft(id), raft.deadline());
            let keyspace = info.keyspace.name.clone();
            let kept = Kept::new(at, self.logged);
            let mut group = Group::new(info, raft, machine, kept);
            group.raft.set_lease(self.rates.lease(&group, group.info.keyspace.contract.lease()));
            self.hold(id, group);
            Node::event(out, Event::ReplicaCreated { keyspace });
        }
    }
}

/// `serial` tells the tables of a group apart.
fn empty_db((config, compiled): (&Config, &Cache), info: &Replica, serial: u64) -> Db {
    let mut db = match info.table() {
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
    db.share(compiled);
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
pub(crate) fn touches_identity(groups: &Groups) -> bool {
    groups.covers(crate::NODE_RECORDS) || groups.covers(tag(CATALOG_GROUP))
}
