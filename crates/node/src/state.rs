//! The node: its identity, its replicas, its gateway.

use crate::api::{Config, Event, ReplicaStatus, Status};
use crate::catalog::{CATALOG_GROUP, Catalog};
use crate::census::Census;
use crate::gateway::Gateway;
use crate::gather::Gathered;
use crate::group::{Group, Scratch};
use crate::invitation::Cluster;
use crate::leaders::Leaders;
use crate::message::{Content, GroupId, Identity, Lost, Packet};
use crate::moves::Moves;
use crate::throttle::Throttle;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use protocol::Effects;
use stdx::{Instant, NodeId, Now, Position, Prng, Timers};
use storage::Damage;

/// After so many steps one group is looked at more deeply.
const DEEP_EVERY: u64 = 64;

/// A whole node as one [`protocol::Protocol`].
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) config: Config,
    pub(crate) identity: Identity,
    /// The cluster and its nodes, durably, by the newest register seen: after a start the catalog is older for a while.
    pub(crate) cluster: Cluster,
    /// The highest identity seen of each peer, durably.
    pub(crate) peers: BTreeMap<NodeId, crate::identity::Known>,
    /// Peers whose refusal was reported already.
    pub(crate) refused: BTreeSet<NodeId>,
    /// Peers of which only packets of an earlier life come, and since when.
    pub(crate) outlived: BTreeMap<NodeId, Instant>,
    pub(crate) vouching: crate::identity::Vouching,
    pub(crate) disks: crate::space::Disks,
    /// The feature level in force, durably.
    pub(crate) level: u16,
    /// Waits for its end.
    pub(crate) stopped: bool,
    pub(crate) groups: crate::census::Groups,
    /// What is known of all of them without a look at each.
    pub(crate) census: Census,
    /// Which of their entries are recent.
    pub(crate) window: crate::window::Window,
    /// By the node that receives them.
    pub(crate) crowds: BTreeMap<NodeId, crate::snapshot::Crowd>,
    /// What a core emits while it is driven.
    pub(crate) effects: Scratch<raft::Raft>,
    /// The replicas of keyspaces over quorums.
    pub(crate) quorums: crate::quorum::Quorums,
    /// Groups whose records are damaged, and where: they exist but are not served.
    pub(crate) damaged: BTreeMap<GroupId, Lost>,
    /// What the log could not give back at this start: a replica whose creation may have been in it must not be
    /// created again.
    pub(crate) suspect: Vec<Damage>,
    /// Groups that have records, but none that says that they exist.
    pub(crate) orphans: BTreeSet<GroupId>,
    /// If something is missing: the replicas whose creation it may be ([`Node::foreseen_replicas`]).
    pub(crate) foreseen: BTreeMap<GroupId, NodeId>,
    /// At the catalog's leader: damaged partitions whose move was given up lately.
    pub(crate) unrepaired_until: BTreeMap<GroupId, Instant>,
    /// There too: since when partitions are known to be lost.
    pub(crate) lost_since: BTreeMap<GroupId, Instant>,
    /// When the sound replicas of damaged partitions that are dropped may give themselves up (`repair`).
    pub(crate) closing_until: BTreeMap<GroupId, Instant>,
    /// Who leads groups that have no replica here, as far as their members said.
    pub(crate) hints: BTreeMap<GroupId, NodeId>,
    /// Who is heard here, and who answers anybody.
    pub(crate) alive: crate::peers::Peers,
    pub(crate) liveness: crate::liveness::Liveness,
    pub(crate) detours: crate::detour::Detours,
    pub(crate) leaders: Leaders,
    pub(crate) leisure: crate::groups::Leisure,
    pub(crate) clocks: crate::clocks::Clocks,
    pub(crate) rates: crate::rates::Rates,
    pub(crate) throttle: Throttle,
    pub(crate) pacers: BTreeMap<NodeId, crate::pacing::Pacer>,
    pub(crate) freight: crate::freight::Freight,
    pub(crate) unclaimed: crate::answers::Unclaimed,
    /// The code of scripts, for all groups.
    pub(crate) compiled: data::script::Cache,
    pub(crate) sweep: crate::sweep::Sweep,
    pub(crate) timers: Timers<Timer>,
    pub(crate) rng: Prng,
    /// What the cores have said and nobody has handled yet; empty between steps.
    pub(crate) said: VecDeque<(GroupId, raft::Output)>,
    pub(crate) gateway: Gateway,
    /// Client writes that are proposed when the turn ends.
    pub(crate) gathered: Gathered,
    pub(crate) swells: Vec<crate::gather::Swell>,
    /// The groups whose cores are asked about reads then, and whether a follower may answer those.
    pub(crate) unasked: BTreeSet<(GroupId, bool)>,
    /// The groups here in which clients wait for elements.
    pub(crate) awaited: BTreeSet<GroupId>,
    /// Where the newest `Base` record stands.
    pub(crate) base_at: Position,
    /// Bytes of entries and chunks persisted in this life, to see who pins the log.
    pub(crate) logged: u64,
    pub(crate) steps: u64,
    pub(crate) overdue: crate::overdue::Overdue,
    pub(crate) swamp: crate::swamp::Swamp,
    pub(crate) timeouts: crate::timeouts::Timeouts,
    /// What is to be remembered of groups that were moved.
    pub(crate) moves: Moves,
    /// The groups whose tables are on disk.
    pub(crate) on_disk: BTreeSet<GroupId>,
    pub(crate) engine: crate::tables::Asked,
    /// Bytes of keys and entries in memory, of all groups.
    pub(crate) used: u64,
    /// Names tables.
    pub(crate) tables: u64,
}

/// What a node waits for. Deadlines are state: each name has at most one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// A group's consensus wants its deadline.
    Raft(GroupId),
    /// A replica over quorums wants its deadline.
    Quorum(GroupId),
    /// One of them keeps the log long.
    Shorten,
    /// A key of a group that is led here is due.
    Expiry(GroupId),
    /// The earliest request must be answered with an error.
    Request,
    /// Requests without an answer are sent again.
    Retry,
    /// Writes have waited long enough for a copy or a learner.
    Rounds,
    /// CLIENT PAUSE ends.
    Pause,
    /// Publishers go on.
    Publish,
    /// A node that has started waits for the catalog no longer.
    News,
    /// Replicas are compared.
    Compare,
    /// More entries are compared with their sums.
    Scan,
    /// Groups wait for a turn that serves their deadlines.
    Overdue,
    /// To ask how large partitions are.
    Sizes,
    /// To ask again where keys over quorums change hands.
    Handover,
    /// Whether those who drive such things still do.
    Reshard,
    /// Moves of groups that are led here go on.
    Move,
    /// Damaged replicas are reported, or replaced.
    Repair,
    /// The catalog's group may follow the register.
    Nodes,
    /// To say that this node lives, and to look who does not.
    Alive,
    /// Gossip wants its deadline.
    Gossip,
    /// To look whether leaders are where they should be.
    Leaders,
    /// The next chunk of a snapshot may be sent.
    Transfer,
    /// A link that groups or parcels wait for may have room. Parcels go when the turn ends.
    Pace,
    /// Nobody reads on in the view of a backup.
    Backup(GroupId),
    /// More of what nobody needs is freed.
    Sweep,
    /// A replica in quarantine renews its place in the line for its leader's view.
    Rebuild(GroupId),
}

impl Node {
    /// A packet from this node in this life.
    pub(crate) fn packet(&self, content: Content) -> Packet {
        let Identity { cluster, disk, life, .. } = self.identity;
        Packet { cluster, disk, life, vouched: Position(0), content }
    }

    /// The catalog as this node knows it.
    pub(crate) fn catalog(&self) -> &Catalog {
        let group = self.groups.get(&CATALOG_GROUP).expect("every member holds the catalog");
        group.machine.as_catalog().expect("the catalog's group holds the catalog")
    }

    /// Tells the operator. Early: it promises nothing.
    pub(crate) fn event(out: &mut Effects<Node>, event: Event) {
        out.output_early(crate::Output::Event(event));
    }

    /// What `/metrics`, `/readyz`, INFO and the CLI show.
    pub fn status(&self, now: Now) -> Status {
        let served =
            self.groups().map(|(id, it)| it.status(now, self.census.behind.contains_key(&id)));
        let replicas: Vec<ReplicaStatus> = served.chain(self.lost()).collect();
        Status {
            ready: self.is_ready(now),
            replicas,
            peers: self.peers_heard(now).collect(),
            clients: self.gateway.conns.len(),
            commands: self.gateway.counters.commands,
            no_quorum: self.gateway.counters.no_quorum,
            unknown: self.gateway.counters.unknown,
            forwarded: self.gateway.counters.forwarded,
            level: self.level,
            speaks: self.config.level,
            traffic: self.traffic(now),
            is_public: self.lets_anybody_in() && !self.catalog().has_users(),
            clock_ahead_ms: self.clocks.off.map_or(0, |micros| micros / 1000),
            clock_faster_ppm: self.rates.off.unwrap_or(0),
            time_ahead: self.time_ahead(now),
            headroom: self.headroom(),
            vitals: self.vitals(now),
        }
    }

    /// A part of [`Node::status`].
    pub fn vitals(&self, now: Now) -> crate::Vitals {
        let others = self.started().filter(|node| *node != self.identity.node);
        crate::Vitals {
            memory_used: self.claimed(),
            memory_limit: self.config.tables.memory,
            answering: others.map(|node| (node, self.answers(now, node))).collect(),
            disk_hangs: self.leaders.is_stuck,
            delay: self.leaders.delay,
            slowness: self.leaders.slowness(),
            is_swamped: self.swamp.holds(self.identity.node),
        }
    }

    fn lost(&self) -> impl Iterator<Item = ReplicaStatus> + '_ {
        self.damaged.values().map(|lost| ReplicaStatus {
            keyspace: lost.info.keyspace.name.clone(),
            damaged: Some(lost.place.clone()),
            is_leaderless: crate::quorum::is_leaderless(lost.info.keyspace.contract.replication),
            ..ReplicaStatus::default()
        })
    }

    /// This node's identity in this life.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// The feature level in force, as far as this node knows.
    pub fn level(&self) -> u16 {
        self.level
    }

    /// The replica of a group, to look at.
    pub fn group(&self, group: GroupId) -> Option<&Group> {
        self.groups.get(&group).map(|group| &**group)
    }

    /// All replicas, to look at.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        self.groups.iter().map(|(id, group)| (*id, &**group))
    }

    /// The replicas that are damaged, and not served.
    pub fn damaged(&self) -> impl Iterator<Item = &crate::Replica> {
        self.damaged.values().map(|lost| &lost.info)
    }

    pub(crate) fn check_all(&self) {
        if self.stopped {
            return;
        }
        assert!(self.said.is_empty(), "a core's word was not heard");
        assert!(self.identity.life > 0, "a node without a life");
        let next = self.gateway.deadlines.first().map(|(at, _)| *at);
        let wakes = |next| self.timers.get(Timer::Request).is_some_and(|at| at <= next);
        assert!(next.is_none_or(wakes), "a deadline that wakes nobody");
        self.gateway.check();
        // A group was checked when it was driven; deeper looks take turns.
        if self.steps.is_multiple_of(DEEP_EVERY) {
            self.check_one(self.steps / DEEP_EVERY);
        }
    }
}
