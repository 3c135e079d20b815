//! Keyspaces over quorums (`REPLICATION quorum`, `REPLICATION abd`): replicas without a leader beside the Raft groups,
//! on the same log.
//!
//! | file | what |
//! | --- | --- |
//! | `mod` | the replicas of this node: created, recovered, driven; which of their records the log may forget |
//! | `served` | the protocols that serve them, as one |
//! | `parcel`, `backlog` | the messages that can fill a link; how they wait for it |
//! | `beaten` | ATOLL BEATEN: where the latest wins, what has lost |
//! | `contract` | what of such a contract is served |
//! | `run`, `waves` | a batch of commands: what its keys need of the core, in which order, and its replies |
//! | `answer` | what the core has said of one key |
//! | `plan` | a command: what it reads or writes, or why it is refused |
//! | `owners` | their keys go to other nodes |
//! | `epochs` | so do registers, from one epoch to the next |
//! | `handover` | some keys go to another partition: what the driver asks |
//! | `slices` | what each node does for that |
//! | `gate` | writers give way to it, and to the disk |
//! | `strays` | what requests have to mind afterwards |
//! | `survey` | how large and how busy a partition is |
//! | `leave` | replicas of keyspaces that were dropped, or may have been |
//! | `memory` | what they keep counts towards the ceiling |
//! | `offer` | what becomes of a command, whatever its arguments |
//! | `with`, `numbers` | R and W for one request; for all requests of a connection |
//! | `register` | linearizable registers: GET, SET, DEL, and why nothing else |
//! | `session` | ATOLL SESSION: the four session guarantees, with a token |
//! | `show` | KEYSPACE SHOW |
//! | `walk` | SCAN, KEYS, DBSIZE, RANDOMKEY, FLUSHDB: commands that go through all keys |
//! | `unlisted` | keyspaces that a catalog does not name yet |
//!
//! A keyspace is cut into partitions, each a group of its own. The N members that the catalog names own its keys. Every
//! other node has a replica as well, which owns nothing: it coordinates, and stands in for owners that are cut off. So
//! the gateway of any node asks the replica beside it, and no request depends on another node's gateway, nor on the
//! catalog once the keyspace is known here. Each replica has the id of its node, which never comes back, and keeps it
//! whether it owns keys or not.
//!
//! Invariants: a replica exists only by a record; a command is answered once, when the core has answered for each of
//! its keys.

mod answer;
mod backlog;
mod beaten;
mod contract;
mod epochs;
mod gate;
mod handover;
mod leave;
mod memory;
mod numbers;
mod offer;
mod owners;
mod parcel;
mod plan;
mod register;
mod run;
mod served;
mod session;
mod show;
mod slices;
mod strays;
mod survey;
mod unlisted;
mod walk;
mod waves;
mod with;

pub(crate) use contract::built;
pub(crate) use numbers::Numbers;
pub(crate) use plan::addressed;
pub(crate) use run::Fate;
pub(crate) use session::Sessions;
pub use slices::{Given, Piece, Question};

use crate::api::{Config, Event};
use crate::catalog::Served;
use crate::contract::{Conflict, QuorumMode, Reads, Replication, Staleness};
use crate::gateway::{Route, route};
use crate::heat::Heat;
use crate::message::{Content, GroupId, Record, Replica};
use crate::state::{Node, Timer};
use abd::Abd;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use data::Spec;
use leaderless::Leaderless;
use protocol::{Effects, Protocol};
use run::Running;
use served::{Core, Said, Scratches, Step, Word};
use stdx::{Duration, Instant, NodeId, Now, Numbered, Position};
use unlisted::Unlisted;
use wire::resp::Args;

/// At most so much is logged between two places of which it is noted how much had been.
const STRIDE: u64 = 1 << 20;
/// Between two parts of what a core writes once more.
const PAUSE: Duration = Duration::from_millis(1);
/// A node's writes to the registers of one partition, in one life, are counted in so many bits.
const SEQUENCE_BITS: u32 = 40;

/// A replica of a keyspace over quorums.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) info: Replica,
    pub(crate) core: Core,
    /// The oldest record that it needs.
    pinned: Option<Position>,
    /// About how many bytes it needs of the log, and keeps in memory.
    weight: u64,
    memory: u64,
    /// What clients of this node ask of it.
    pub(crate) heat: Heat,
    /// What they ask, and other replicas.
    load: Heat,
    /// The stage of a handover for which it has begun to sweep.
    swept_for: u64,
    /// Where the log ended when it last gave a piece of a slice.
    gave_at: Position,
}

/// All of them on this node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quorums {
    pub(crate) members: BTreeMap<GroupId, Box<Member>>,
    pub(crate) unlisted: Unlisted,
    /// Until when at most requests wait for the catalog after a start (`leave`).
    pub(crate) wary_until: Instant,
    /// What this node drives, by keyspace.
    handing: BTreeMap<String, handover::Handing>,
    /// What the catalog said last of where keys have gone, and since which index.
    cuts: Option<(Vec<u64>, u64)>,
    announced: owners::Announced,
    effects: Scratches,
    /// The oldest record that each of them needs.
    pins: BTreeSet<(Position, GroupId)>,
    /// What the cores have said and nobody has handled yet; empty between steps.
    said: VecDeque<(GroupId, Said)>,
    /// Likewise their parcels; and those that wait, by link.
    parcels: VecDeque<parcel::Parcel>,
    backlogs: BTreeMap<(NodeId, backlog::Lane), backlog::Backlog>,
    /// Batches of commands, by the number of the gateway's request.
    running: Numbered<u64, Running>,
    /// Of partitions that are written while their keys are copied.
    gates: BTreeMap<GroupId, gate::Gate>,
    /// What the cores were asked, for which key of which command of which batch.
    asked: Numbered<u64, run::Part>,
    contexts: u64,
    /// The sum of the members' weights.
    pub(crate) weight: u64,
    /// Places in the log, and how much had been logged before them.
    marks: VecDeque<(Position, u64)>,
}

impl Quorums {
    pub(crate) fn holds(&self, id: GroupId) -> bool {
        self.members.contains_key(&id)
    }

    /// In which order SCAN finds keys in these groups: each kind has a hash of its own. Some may be gone by now.
    pub(crate) fn order(&self, mut groups: impl Iterator<Item = GroupId>) -> fn(&[u8]) -> u64 {
        if groups.any(|id| self.holds(id)) { leaderless::hash } else { storage::hash_of }
    }

    /// Their groups.
    pub(crate) fn ids(&self) -> impl Iterator<Item = GroupId> {
        self.members.keys().copied()
    }

    /// The oldest record that any of them needs, and whose it is.
    pub(crate) fn oldest(&self) -> Option<(Position, GroupId)> {
        self.pins.first().copied()
    }

    /// The oldest record that a replica needs may be another now.
    fn pin(&mut self, id: GroupId) {
        let Some(member) = self.members.get_mut(&id) else { return };
        let oldest = member.core.oldest_record();
        let before = core::mem::replace(&mut member.pinned, oldest);
        if before != oldest {
            before.iter().for_each(|at| _ = self.pins.remove(&(*at, id)));
            self.pins.extend(oldest.map(|at| (at, id)));
        }
    }

    /// A replica is no more.
    fn remove(&mut self, id: GroupId) -> Option<Box<Member>> {
        let member = self.members.remove(&id)?;
        member.pinned.iter().for_each(|at| _ = self.pins.remove(&(*at, id)));
        self.weight -= member.weight;
        self.gates.remove(&id);
        self.unlisted.remove(&member.info.keyspace.name);
        Some(member)
    }

    /// Nor is what these were asked; they are in order.
    fn forget(&mut self, gone: &[GroupId]) {
        self.running.retain(|running| gone.binary_search(&running.group()).is_err());
        self.asked.retain(|part| self.running.contains_key(&part.number()));
    }

    /// So much was logged before `at`.
    pub(crate) fn mark(&mut self, at: Position, logged: u64, config: &Config) {
        let stride = STRIDE.min(config.snapshot_bytes);
        if self.marks.back().is_none_or(|(_, before)| logged - before >= stride) {
            self.marks.push_back((at, logged));
        }
    }

    /// Forgets marks before the oldest record; true if there were any: the log has become shorter by as much.
    fn trim(&mut self) -> bool {
        let oldest = self.oldest().map_or(Position(u64::MAX), |(at, _)| at);
        let before = self.marks.len();
        while self.marks.get(1).is_some_and(|(at, _)| *at <= oldest) {
            self.marks.pop_front();
        }
        self.marks.len() < before
    }
}

/// Whether nobody leads a keyspace, and quorums answer for it.
pub(crate) fn is_leaderless(replication: Replication) -> bool {
    matches!(replication, Replication::Quorum { .. } | Replication::Abd { .. })
}

impl Node {
    /// Where a command goes, by the catalog or by what is served here.
    pub(crate) fn route_of(&self, selected: &str, spec: &Spec, args: &Args) -> Route {
        let unlisted = self.quorums.unlisted.route(self.catalog(), spec, args);
        unlisted.unwrap_or_else(|| route(self.catalog(), selected, spec, args))
    }

    /// The replicas of keyspaces with REPLICATION quorum, to look at.
    pub fn quorums(&self) -> impl Iterator<Item = (GroupId, &Leaderless)> {
        let members = self.quorums.members.iter();
        members.filter_map(|(id, member)| Some((*id, member.core.versions()?)))
    }

    /// The replicas of keyspaces with REPLICATION abd, to look at.
    pub fn registers(&self) -> impl Iterator<Item = (GroupId, &Abd)> {
        let members = self.quorums.members.iter();
        members.filter_map(|(id, member)| Some((*id, member.core.registers()?)))
    }

    fn versions_config(&self, now: Now, info: &Replica, mode: QuorumMode) -> leaderless::Config {
        let contract = &info.keyspace.contract;
        let staleness = match contract.staleness {
            Some(Staleness::Age(age)) => Some(age),
            Some(Staleness::Versions(_)) | None => None, // Versions are not counted here: `contract` refuses it.
        };
        let sweep = self.config.heartbeat * 20;
        let Replication::Quorum { w, .. } = contract.replication else {
            panic!("{} keeps no versions", info.keyspace.name)
        };
        leaderless::Config {
            sloppy: mode == QuorumMode::Sloppy,
            latest_wins: info.keyspace.contract.conflict == Some(Conflict::Lww),
            patience: self.config.heartbeat * 2,
            // Before the gateway gives up, so that the answer says how many were missing.
            give_up: self.config.request_timeout * 4 / 5,
            sweep: staleness.map_or(sweep, |age| sweep.min(age / 4).max(self.config.heartbeat)),
            acks: w.into(),
            staleness,
            repairs_first: contract.reads == Reads::Repaired,
            chunk_bytes: self.config.chunk_bytes,
            fetch_rate: self.config.transfer_rate,
            spare_log: self.config.snapshot_bytes,
            // A 1,024th of a chunk, at 16 bytes each: simulated nodes, whose chunks are small, always send briefs.
            spare_ranges: self.config.chunk_bytes >> 14,
            // Two clocks that are right differ by no more.
            max_ahead: now.wall_error * 2,
            planted: self.config.planted,
            ..leaderless::Config::new(info.replica, info.owners(), Default::default())
        }
        .among(self.members_of(info))
    }

    fn register_config(&self, info: &Replica, (r, w): (u16, u16)) -> abd::Config {
        abd::Config {
            id: info.replica,
            life: self.identity.life,
            sequence: info.group << SEQUENCE_BITS,
            // Those that the keyspace had when this replica was created; newer ones are in its records.
            configuration: abd::Configuration { epoch: 0, owners: info.owners() },
            answers: r.into(),
            acks: w.into(),
            patience: self.config.heartbeat * 2,
            give_up: self.config.request_timeout * 4 / 5,
            spare_log: self.config.snapshot_bytes,
            chunk_bytes: self.config.chunk_bytes,
            fetch_rate: self.config.transfer_rate,
            planted: self.config.planted,
        }
    }

    /// Creates the replicas of active keyspaces over quorums that do not exist yet: one on every node.
    pub(crate) fn create_quorums(&mut self, now: Now, out: &mut Effects<Node>) {
        let me = self.identity.node;
        let mut unlisted = core::mem::take(&mut self.quorums.unlisted);
        unlisted.listed(self.catalog());
        self.quorums.unlisted = unlisted;
        // A newcomer was not asked when keys changed hands: it coordinates by no catalog older than that, ever.
        let saved = self.save_cuts(out);
        if self.catalog().register().get(me).is_none() {
            return;
        }
        let mut missing: Vec<Replica> = self
            .catalog()
            .partitions()
            .filter(|(keyspace, _)| keyspace.active)
            .filter(|(keyspace, _)| is_leaderless(keyspace.contract.replication))
            .filter(|(_, it)| {
                !self.quorums.holds(it.group) && !self.damaged.contains_key(&it.group)
            })
            .filter(|(_, it)| !self.moves.gone.contains_key(&it.group))
            .filter(|(keyspace, _)| saved || keyspace.cut_since().is_none())
            .map(|(keyspace, partition)| {
                let members = partition.serving().clone();
                let keyspace = Served { members, ..keyspace.served(partition) };
                Replica { group: keyspace.group, replica: me, keyspace }
            })
            .collect();
        self.sort_out_lost(now, &mut missing, out);
        for info in missing {
            out.persist(Record::Created(Box::new(info.clone())));
            let keyspace = info.keyspace.name.clone();
            self.revive_quorum(now, info);
            self.quorums.unlisted.remove(&keyspace); // The catalog has just named it.
            Node::event(out, Event::ReplicaCreated { keyspace });
        }
    }

    /// A replica without keys: a new one, or one that is to [recall](Node::recall) them.
    pub(crate) fn revive_quorum(&mut self, now: Now, info: Replica) {
        let rng = self.rng.fork(info.group);
        self.rng.next_u64();
        let core = match info.keyspace.contract.replication {
            Replication::Quorum { mode, .. } => {
                let config = self.versions_config(now, &info, mode);
                Core::Versions(Leaderless::recover(config, now, rng, core::iter::empty()))
            }
            Replication::Abd { r, w, .. } => {
                let config = self.register_config(&info, (r, w));
                Core::Registers(Abd::recover(config, now, rng, core::iter::empty()))
            }
            _ => panic!("{} is no keyspace over quorums", info.keyspace.name),
        };
        if core.versions().is_none_or(|core| core.members().learner.is_some()) {
            // What the catalog says of its owners may be old by now, and no news.
            self.timers.set(Timer::Move, Some(now.mono + self.config.heartbeat));
        }
        if self.quorums.cuts.is_none() {
            self.quorums.cuts = Some((self.cuts(), 0)); // The node starts: so its snapshot says.
        }
        let id = info.group;
        self.quorums.unlisted.add(&info.keyspace);
        self.timers.set(Timer::Quorum(id), core.deadline());
        let (heat, load) = (Heat::default(), Heat::default());
        let member = Member {
            info,
            core,
            pinned: None,
            weight: 0,
            memory: 0,
            heat,
            load,
            swept_for: 0,
            gave_at: Position(0),
        };
        self.quorums.members.insert(id, Box::new(member));
        self.quorums.pin(id);
        self.weigh_quorum(id);
    }

    /// The node starts: a replica over quorums takes its next record. Most are replaced by later ones, so they are not
    /// collected first.
    pub(crate) fn recall(&mut self, now: Now, (at, record): (Position, Record)) {
        let (Record::Quorum { group, .. } | Record::Register { group, .. }) = &record else {
            return;
        };
        let Some(member) = self.quorums.members.get_mut(group) else { return };
        match (&mut member.core, record) {
            (Core::Versions(core), Record::Quorum { record, .. }) => core.recall(now, at, &record),
            (Core::Registers(core), Record::Register { record, .. }) => core.recall(at, record),
            _ => {} // Of no protocol that serves it.
        }
        drop(member.core.take_litter()); // Later records may need the room.
    }

    /// The log has no more records for them.
    pub(crate) fn recalled(&mut self, now: Now) {
        for id in self.quorums.ids().collect::<Vec<_>>() {
            let core = &mut self.quorums.members.get_mut(&id).expect("just listed").core;
            if let Core::Versions(core) = core {
                core.recalled(now);
            }
            self.timers.set(Timer::Quorum(id), core.deadline());
            self.quorums.pin(id);
            self.weigh_quorum(id);
        }
    }

    /// Steps a core and passes on what it emits; what it says is queued for [`Node::settle_quorums`].
    fn drive_quorum(&mut self, now: Now, id: GroupId, word: Word, out: &mut Effects<Node>) {
        let (before, logged) = (out.reached(), self.logged);
        let released = self.step_quorum(now, id, word, out);
        self.quorums.pin(id);
        self.weigh_quorum(id);
        if out.reached() > before {
            self.quorums.mark(before, logged, &self.config);
            self.watch_pins(now);
        }
        if released && self.quorums.trim() {
            self.release_log(out);
            self.maybe_snapshot(now, crate::CATALOG_GROUP, out);
        }
    }

    /// True if the core needs less of the log than before.
    fn step_quorum(&mut self, now: Now, id: GroupId, word: Word, out: &mut Effects<Node>) -> bool {
        let now = self.clocks.for_quorums(now);
        let Quorums { members, effects, said, parcels, .. } = &mut self.quorums;
        let Some(member) = members.get_mut(&id) else { return false };
        let (identity, vouching, logged) = (self.identity, &self.vouching, &mut self.logged);
        let (info, trusts_clock, level) = (&member.info, self.clocks.is_trusted(), self.level);
        let step =
            Step { now, identity, vouching, info, logged, said, parcels, trusts_clock, level };
        let released = step.take(&mut member.core, word, effects, out);
        // It moves on with each answer; to ring early costs one look.
        member
            .core
            .deadline()
            .into_iter()
            .for_each(|at| self.timers.no_later(Timer::Quorum(id), at));
        self.post_parcels(now, out);
        released
    }

    /// A replica on another node, or this one, says something.
    pub(crate) fn quorum_message(
        &mut self,
        now: Now,
        from: NodeId,
        content: Content,
        out: &mut Effects<Node>,
    ) {
        let Some((id, sender, to, word)) = served::heard(from, content) else { return };
        if word.brings_data() && self.outruns_disk(out) {
            return; // As if it were lost.
        }
        self.disks.writes += u64::from(word.brings_data());
        let Some(member) = self.quorums.members.get_mut(&id) else { return }; // Not created here yet, or damaged.
        if member.info.replica == to && from == sender {
            if let Some((key, writes)) = word.asks_for().filter(|_| from != to) {
                member.load.note_key(now, key, writes);
            }
            self.drive_quorum(now, id, word, out);
            self.settle_quorums(now, out);
            self.open_epoch(now, id, out);
        }
    }

    /// A core wants its deadline.
    pub(crate) fn quorum_due(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(member) = self.quorums.members.get(&id) else { return };
        self.drive_quorum(now, id, member.core.due(), out);
        self.settle_quorums(now, out);
    }

    /// More was logged: a core may keep too much of it by now.
    pub(crate) fn watch_pins(&mut self, now: Now) {
        if self.pinning_quorum().is_some() {
            self.timers.no_later(Timer::Shorten, now.mono + PAUSE);
        }
    }

    /// Has that core write some of its keys once more.
    pub(crate) fn shorten(&mut self, now: Now, out: &mut Effects<Node>) {
        let Some(id) = self.pinning_quorum() else { return };
        self.shorten_quorum(now, id, out);
    }

    /// The same of any core: about a chunk of its oldest records.
    pub(crate) fn shorten_quorum(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        self.drive_quorum(now, id, self.quorums.members[&id].core.shorten(), out);
        self.settle_quorums(now, out);
    }

    /// Whose oldest record keeps the log several times as long as it need be. To write all that cores keep anew then
    /// costs a quarter of what was logged at most.
    fn pinning_quorum(&self) -> Option<GroupId> {
        let ((oldest, id), marks) = (self.quorums.oldest()?, &self.quorums.marks);
        let mark = marks.partition_point(|(at, _)| *at <= oldest).checked_sub(1)?;
        let least = self.config.snapshot_bytes.max(self.quorums.weight);
        (self.logged - marks[mark].1 > 4 * least).then_some(id)
    }
}
