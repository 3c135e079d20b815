//! Feature levels: the cluster uses what all its nodes understand, and nothing else.
//!
//! A level is a release's new messages, records and meanings of commands, taken together. Each node says the highest
//! that it speaks ([`word`]). When all members have said so, each in its present life, the catalog's leader commits
//! [`Change::Raise`]; from then on the level is in force, for good: a log may hold what only that level explains.
//! Each node notes it in its own log (`Record::Noted`), so that a binary that does not know it refuses to start there
//! by name ([`crate::OpenError::Level`]); release 0.1, which knows no levels, refuses that record.
//!
//! | level | brings |
//! | --- | --- |
//! | 0 | release 0.1 |
//! | 1 | leases, tables on disk, restored, pure, altered and dropped keyspaces, partitions, moves, zones, quorums, |
//! | | `-OOM`; the register of nodes and their gossip; vouched logs (`identity`); every command whose row in `data` |
//! | | says so: hashes, sets, sorted sets, lists, streams, waiting for elements, publish and subscribe, scripts |
//! | 2 | linearizable registers go to other owners |
//! | 3 | keys are copied before they change hands; over quorums: reads that wait for their repairs; |
//! | | SCAN, KEYS, DBSIZE, FLUSHDB |
//! | 4 | scripts are replicated as effects, publish, and are checked call by call; replicas are placed by zone and |
//! | | weight, and spread when a node joins; nodes tell each other who is there, and what they hold |
//! | 5 | partitions on disk or over quorums are split, merged and placed; long collections go in parts; |
//! | | DBSIZE and RANDOMKEY meanwhile; another N spares silent nodes; who stays keeps what was on its way |
//! | 6 | requests of etcd clients; backups of several partitions as of one moment |
//! | 7 | an operator says who is to lead |
//! | 8 | witnesses |
//! | 9 | splits, merges and placings that leave more than 64 bytes after AT |
//! | 10 | packets go around a link that is cut |
//! | 11 | the log says how far a table on disk has applied it |
//! | 12 | the catalog knows of damaged replicas, and has them replaced |
//! | 13 | a damaged keyspace is dropped amid a move |
//! | 14 | the log says how far a table in memory has applied it |
//! | 15 | reads do not wait for the syncs of other writes; a planned move lapses when the register changes |
//! | 16 | `default` is closed while it is restored; fences of keyspaces that are gone are lifted; `EVAL_TAG_OWN`; |
//! | | users and contracts change only from what the gateway knew; no split into fewer replicas; |
//! | | several owners of a partition leave |
//! | 17 | strict entries: what one adds is bounded; scripts pay for all they do, and keep to `max-value`; |
//! | | a node may leave while a move takes up all nodes; over quorums, late writes are fenced off |
//! | 18 | entries of the third [`Edition`]; nodes that meet tell each other the time |
//! | 19 | entries of the fourth |
//! | 20 | nodes tell each other that their disks are short of room |
//! | 21 | and how much those could hold |
//! | 22 | a keyspace is dropped without nodes that are lost; N is counted anew after a merge |
//! | 23 | a `default` that is lost is dropped for a new one; declarations go around nodes that are down; |
//! | | entries of the fifth edition |
//! | 24 | entries of the sixth; a split that waits for a drop says so |
//! | 25 | entries of the seventh; an operator sets a keyspace's time back |
//! | 26 | on a crowded node, groups stay quiet while they are read |
//! | 27 | entries of the eighth edition |
//! | 28 | entries of the ninth |
//! | 29 | entries of the tenth; more replicas than zones are spread evenly over those; |
//! | | over quorums, deletions ask for outlines |
//! | 30 | entries of the eleventh edition |
//! | 31 | entries of the twelfth; a replica says that it is in quarantine |
//! | 32 | entries of the thirteenth |
//! | 33 | entries of the fourteenth |
//! | 34 | copies of a state come with its sum; a leader is told of an entry that comes broken |
//! | 35 | a node says that it cannot keep up; a move that meets a drop says so |
//! | 36 | a node notes and says an election timeout that is longer than usual |
//! | 37 | entries of the fifteenth edition |
//! | 38 | entries of the sixteenth; the catalog notes operators' orders, and obeys none that was overtaken |
//! | 39 | entries of the seventeenth |
//! | 40 | over quorums, the answers to a sweep name the incarnation of their table |
//! | 41 | over quorums that meet, replicas number their configurations, and a move goes through a joint one |
//! | 42 | a node that leaves is struck out by its farewell, or when it was given up |
//! | 43 | one that was given up and is back is awaited again |
//! | 44 | entries of the eighteenth edition; a keyspace's move passes over no partition that is going elsewhere |
//!
//! Quiet groups and reads at followers are older than levels: their nodes say and hear level 1 and use them pair by
//! pair, before it is in force. So do the founders of a new cluster vouch for their logs.

use crate::api::Output;
use crate::catalog::{Change, Registered, Standing};
use crate::contract::{Contract, Reads, TableKind, default_replicas};
use crate::message::{Content, GroupId, Packet};
use crate::peers::ALIVE;
use crate::state::Node;
use protocol::Effects;
use stdx::{Edition, Mutant, NodeId, Now, Position};

/// The highest level that this code speaks.
pub const LEVEL: u16 = 44;

/// The newest rules for entries that all nodes know at a level.
pub(crate) fn edition(level: u16) -> Edition {
    match level {
        ..STRICT => Edition::First,
        STRICT => Edition::Second,
        18 => Edition::Third,
        19..=22 => Edition::Fourth,
        23 => Edition::Fifth,
        24 => Edition::Sixth,
        25 | 26 => Edition::Seventh,
        27 => Edition::Eighth,
        28 => Edition::Ninth,
        29 => Edition::Tenth,
        30 => Edition::Eleventh,
        31 => Edition::Twelfth,
        32 => Edition::Thirteenth,
        33..=36 => Edition::Fourteenth,
        37 => Edition::Fifteenth,
        38 => Edition::Sixteenth,
        39..=43 => Edition::Seventeenth,
        _ => Edition::Eighteenth,
    }
}

/// How a node says its level: as `Applying` of a group that there is not, which release 0.1 ignores.
pub(crate) fn word(level: u16) -> GroupId {
    assert!(level > 0, "level 0 has no word for itself");
    ALIVE - u64::from(level - 1)
}

/// The level said, if it is one. No group has a number that high.
pub(crate) fn heard(group: GroupId) -> Option<u16> {
    u16::try_from(ALIVE - group).ok()?.checked_add(1)
}

/// The level that a contract needs in a cluster of `members` nodes, and the words that need it.
pub(crate) fn needed(contract: &Contract, members: u16) -> Option<(u16, &'static str)> {
    if contract.witness.is_some() {
        return Some((8, "WITNESS"));
    }
    if contract.reads == Reads::Repaired {
        return Some((3, "READS repaired"));
    }
    if crate::quorum::is_leaderless(contract.replication) {
        return Some((1, "a keyspace over quorums"));
    }
    if contract.replication.replicas() != default_replicas(members) {
        return Some((1, "another N than the default"));
    }
    if contract.table == TableKind::Disk {
        return Some((1, "TABLE disk"));
    }
    if contract.zone.is_some() {
        return Some((1, "ZONE"));
    }
    if contract.partitions > 1 || !contract.places.is_empty() {
        return Some((1, "PARTITIONS"));
    }
    matches!(contract.reads, Reads::Lease { .. }).then_some((1, "READS lease"))
}

/// The level that it takes to split, merge or place keys under a contract.
pub(crate) fn to_cut(contract: &Contract) -> (u16, &'static str) {
    match contract.table {
        _ if crate::quorum::is_leaderless(contract.replication) => {
            (5, "KEYSPACE SPLIT over quorums")
        }
        TableKind::Disk => (5, "KEYSPACE SPLIT with TABLE disk"),
        TableKind::Memory => SPLIT,
    }
}

/// Why something must wait for a level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Early {
    /// All members speak it: the catalog's leader is about to raise it.
    Soon(u16),
    /// Some do not: which, in words for the client.
    Refused(String),
}

/// Commands that go through all keys of a keyspace over quorums ask replicas a question of this level.
pub(crate) const WALK: u16 = 3;
/// Moves of keyspaces are words of this level.
pub(crate) const MOVE: (u16, &str) = (1, "KEYSPACE MOVE");
/// Of linearizable registers they are of a later one: replicas meet epochs then.
pub(crate) const MOVE_REGISTERS: (u16, &str) = (2, "KEYSPACE MOVE of linearizable registers");
/// So is everything that nodes say to the register.
pub(crate) const NODES: (u16, &str) = (1, "NODE");
/// So are their ends, and changes of their contracts.
pub(crate) const DROP: (u16, &str) = (1, "KEYSPACE DROP");
pub(crate) const ALTER: (u16, &str) = (1, "KEYSPACE ALTER");
/// So are splits and merges of their partitions.
pub(crate) const SPLIT: (u16, &str) = (1, "KEYSPACE SPLIT");
/// From this level on nodes tell each other who is there, and how much they hold.
pub(crate) const INTRODUCE: u16 = 4;
/// And the catalog places replicas by zone and weight.
pub(crate) const ZONES: (u16, &str) = (4, "NODE WEIGHT");
/// From this level on keys are served while they are copied.
pub(crate) const AHEAD: u16 = 3;
/// From this level on long collections change hands in parts.
pub(crate) const PARTS: u16 = 5;
/// And a partition can count its own keys among copies of another's.
pub(crate) const TALLY: u16 = 5;
/// And another N goes by zones, weights and who is up; partitions of more than seven replicas move.
pub(crate) const RESIZE: u16 = 5;
/// And a node that stays after all keeps what is on its way from it.
pub(crate) const STAY: u16 = 5;
/// From this level on a batch says whose scripts it has.
pub(crate) const CALLERS: u16 = 4;
/// And everything that is said of users.
pub(crate) const USERS: (u16, &str) = (1, "ACL SETUSER");
/// And what CONFIG SET tells all nodes.
pub(crate) const SETTINGS: (u16, &str) = (1, "CONFIG SET of notify-keyspace-events");
/// And libraries of functions.
pub(crate) const FUNCTIONS: (u16, &str) = (1, "FUNCTION");
/// And cuts that leave many bounds or names.
pub(crate) const PLACES: u16 = 9;
/// And packets that others pass on.
pub(crate) const DETOURS: u16 = 10;
/// And notes of what is applied.
pub(crate) const APPLIED: u16 = 11;
/// And which replicas are damaged.
pub(crate) const REPAIRS: u16 = 12;
/// And that the move of a damaged partition does not stand in the way of a drop.
pub(crate) const DROP_DAMAGED: u16 = 13;
/// And notes of what a table in memory has applied.
pub(crate) const APPLIED_IN_MEMORY: u16 = 14;
/// And questions whose answers wait for no disk.
pub(crate) const DISKLESS_READS: u16 = 15;
/// And moves that lapse with their reason.
pub(crate) const AS_PLANNED: u16 = 15;
/// And fences that are lifted.
pub(crate) const LIFT: u16 = 16;
/// And `EVAL_TAG_OWN` and its kind.
pub(crate) const OWN_TAGS: u16 = 16;
/// And changes of a user or contract that say what it was.
pub(crate) const AMEND: u16 = 16;
/// And splits that wait for enough nodes.
pub(crate) const FULL_SPLITS: u16 = 16;
/// And owners that leave one after the other.
pub(crate) const IN_TURNS: u16 = 16;
/// And entries that are strict.
pub(crate) const STRICT: u16 = 17;
/// And fences before gaps in clocks are closed.
pub(crate) const FENCED_GAPS: u16 = 17;
/// And a node that leaves while a move takes up all nodes.
pub(crate) const LEAVE_AMID_MOVE: u16 = 17;
/// And the time, as a greeting.
pub(crate) const TIME: u16 = 18;
/// And that a disk is short of room.
pub(crate) const SHORTAGE: u16 = 20;
/// And how much it could hold.
pub(crate) const CAPACITY: u16 = 21;
/// And drops that do not wait for nodes that are lost.
pub(crate) const DROP_WITHOUT: (u16, &str) = (22, "KEYSPACE DROP WITHOUT");
/// And an N that is counted anew after a merge.
pub(crate) const RECOUNT: u16 = 22;
/// And a new `default` for one that is lost.
pub(crate) const RENEW: u16 = 23;
/// And declarations that say who is down.
pub(crate) const CREATE_WITHOUT: u16 = 23;
/// And a refusal that does not call a drop a declaration.
pub(crate) const NAMES_DROP: u16 = 24;
/// Nor to a move.
pub(crate) const MOVE_NAMES_DROP: u16 = 35;
/// And a time that goes back.
pub(crate) const REWIND: (u16, &str) = (25, "KEYSPACE REWIND");
/// And deletions over quorums that fetch no values.
pub(crate) const OUTLINES: u16 = 29;
/// And the word of a replica in quarantine.
pub(crate) const FITNESS: u16 = 31;
/// And copies that are checked against their sender's sum, which hears of what comes broken.
pub(crate) const COPIES: u16 = 34;
/// And the word of a node that cannot keep up.
pub(crate) const SWAMPED: u16 = 35;
/// And that of one whose election timeout is long.
pub(crate) const TIMEOUTS: u16 = 36;
/// And notes of the last order about each subject.
pub(crate) const ORDERS: u16 = 38;
/// And sweeps over quorums that notice who has forgotten its keys.
pub(crate) const INCARNATIONS: u16 = 40;
/// And joint quorums while an owner is replaced.
pub(crate) const JOINT_QUORUMS: u16 = 41;
/// And farewells of nodes that leave.
pub(crate) const FAREWELLS: u16 = 42;
/// And word that one who was given up is back.
pub(crate) const RETURNS: u16 = 43;
/// And that the move of a keyspace is refused while one of its partitions is on its way elsewhere.
pub(crate) const WHOLE_MOVE: u16 = 44;
/// And replicas that are even over zones.
pub(crate) const EVEN_ZONES: u16 = 29;
/// And rounds for reads that wake no follower.
pub(crate) const QUIET_READS: u16 = 26;
/// And who is to lead.
pub(crate) const LEADER: (u16, &str) = (7, "KEYSPACE LEADER");
/// A restored keyspace is declared by a word of this level.
pub(crate) const RESTORE: (u16, &str) = (1, "ATOLL RESTORE");
/// And `default` is closed for it.
pub(crate) const SEAL: (u16, &str) = (16, "a restore of keyspace default");

/// Whether a node without levels could not read the packet, and would close the link.
pub(crate) fn is_news(packet: &Packet) -> bool {
    use raft::Message::{Confirm, Quiet, QuietAck, ReadIndex, ReadIndexReply};
    let of_raft = |message: &raft::Message| {
        matches!(
            message,
            Confirm { .. }
                | Quiet { .. }
                | QuietAck { .. }
                | ReadIndex { .. }
                | ReadIndexReply { .. }
        )
    };
    match &packet.content {
        Content::Raft { message, .. } => packet.vouched > Position(0) || of_raft(message),
        Content::Compare { .. } | Content::Sum { .. } | Content::Diverged { .. } => true,
        Content::Disowned { .. } | Content::Standing(_) | Content::Time(_) => true,
        Content::Quorum { .. } | Content::Register { .. } | Content::Publish { .. } => true,
        Content::Gossip(_) | Content::Relayed { .. } | Content::Unheard | Content::Timeout(_) => {
            true
        }
        Content::Published { .. } | Content::Damaged { .. } | Content::Swamped => true,
        Content::Farewell(_) => true,
        Content::Shortage(_) | Content::Capacity(_) | Content::Fitness { .. } => true,
        Content::Miscopied { .. } | Content::Agreed { .. } | Content::Unsealed { .. } => true,
        _ => packet.vouched > Position(0),
    }
}

impl Node {
    /// Whether the level in force does not allow yet what needs this one.
    pub(crate) fn too_early(&self, now: Now, needed: Option<(u16, &str)>) -> Option<Early> {
        let (level, what) = needed.filter(|(level, _)| *level > self.level)?;
        let old: Vec<String> = self
            .started()
            .filter(|node| self.level_of(now, *node) < level)
            .map(|node| node.to_string())
            .collect();
        if old.is_empty() {
            return Some(Early::Soon(level));
        }
        Some(Early::Refused(format!(
            "ERR {what} needs feature level {level}, the cluster is at {}; not heard to speak it: node {}; \
             upgrade and start every node first",
            self.level,
            old.join(", ")
        )))
    }

    /// All nodes but those that were only invited.
    pub(crate) fn started(&self) -> impl Iterator<Item = NodeId> {
        let invited = |it: &Registered| it.standing == Standing::Invited;
        let nodes = self.cluster.nodes.iter();
        nodes.filter(move |(_, it)| !invited(it)).map(|(node, _)| node)
    }

    /// What a member has said in its present life, or this node speaks. One that has fallen silent may come back as an
    /// older binary. Not so at level 0: a new cluster would stay there for a founder that fails, and cannot replace it.
    fn level_of(&self, now: Now, node: NodeId) -> u16 {
        if node == self.identity.node {
            return self.config.level;
        }
        let holds = self.level == 0 || self.alive.is_heard(now, node, self.lately());
        if holds { self.alive.level(node) } else { 0 }
    }

    /// On the catalog's leader: raises the level to what all members speak.
    pub(crate) fn raise_level(&mut self, now: Now, out: &mut Effects<Node>) {
        if !self.leads_catalog() {
            return;
        }
        let common = self.started().map(|node| self.level_of(now, node)).min().unwrap_or(0);
        let early = self.config.planted.is(Mutant::RaiseEarly);
        let level = if early { self.config.level } else { common };
        if level > self.catalog().level() {
            // If it is lost, or not taken now, a member's next word or the next leader raises it.
            self.propose_change(now, Change::Raise { level }, out);
        }
    }

    /// The catalog has moved: what it says of the level holds here from now on, and after every restart.
    pub(crate) fn adopt_level(&mut self, now: Now, out: &mut Effects<Node>) {
        let level = self.catalog().level();
        if level <= self.level {
            return;
        }
        if level > self.config.level {
            let speaks = self.config.level;
            let why = crate::OpenError::Level { level, speaks };
            return self.stop(Output::Stop(why.to_string()), out);
        }
        self.level = level;
        self.note(out);
        self.gossip_on(now);
    }
}
