//! Tables on disk: what is to be loaded before entries are applied and reads answered, what goes to the engine
//! and comes back, and how much memory that takes.
//!
//! The engine belongs to the machine around the node. What it is asked promises nothing, and its files are
//! scratch that a start fills anew from the log, so every ask leaves early. An answer is a request like any
//! other. While a load is under way its group applies nothing; other groups go on.

use crate::api::Output;
use crate::compare::Compared;
use crate::contract::TableKind;
use crate::group::Group;
use crate::machine::{Keys, Machine, Portion};
use crate::message::GroupId;
use crate::proposal::{Item, Operation, Proposal};
use crate::staging::Staging;
use crate::state::{Node, Timer};
use alloc::collections::BTreeSet;
use data::Db;
use protocol::Effects;
use raft::Kind;
use stdx::{Duration, Edition, Instant, Mutant, Now, Prng};
use storage::{Answer, Ask, Needs, Stretch};
use wire::resp::{Args, Reply};

/// How many entries behind the one that waits have their keys loaded with it ...
const AHEAD: usize = 256;
/// ... and how many keys at most.
const KEYS_AHEAD: usize = 1024;
/// A log may always be so many bytes ahead of its state, and a witness of the others.
pub(crate) const LEAST_BACKLOG: u64 = 256 << 10;
/// So many chunks may come during one sync of a sound disk: what a few leaders have in flight.
const BURST: u64 = 64;
/// Every table has this much memory, however many there are.
const LEAST_CACHE: u64 = 16 << 10;
/// The cache yields to what else counts towards the ceiling: by so many parts of itself, down to so many.
const PARTS: u64 = 8;
const LEAST_PARTS: u64 = 2;

/// What a node remembers of its engine.
#[derive(Clone, Debug, Default)]
pub(crate) struct Asked {
    /// How much each table was last told to keep.
    limit: u64,
    /// How many parts of that they have yielded.
    yielded: u64,
    /// What all of them hold in memory, but for their indexes of expiries.
    cached: u64,
    /// How many loads and writes it has yet to answer, and since when it has answered none.
    open: u64,
    since: Instant,
    /// Tables of replicas that are not served; a start fills some before it finds them damaged.
    pub(crate) strays: Vec<storage::TableId>,
}

impl Asked {
    fn asked(&mut self, now: Now, ask: &Ask) {
        if matches!(ask, Ask::Load { .. } | Ask::Write { .. }) {
            self.since = if self.open == 0 { now.mono } else { self.since };
            self.open += 1;
        }
    }

    fn answered(&mut self, now: Now, answer: &Answer) {
        let is_counted = !matches!(answer, Answer::Chunk { .. });
        (self.open, self.since) = (self.open.saturating_sub(u64::from(is_counted)), now.mono);
    }

    /// For how long it has owed an answer, and given none.
    pub(crate) fn silence(&self, now: Now) -> Duration {
        if self.open == 0 { Duration::ZERO } else { now.mono.since(self.since) }
    }
}

impl Operation {
    /// Client commands, and whether those that add are refused for want of memory.
    pub fn batch(&self) -> Option<(&[Item], bool)> {
        match self {
            Operation::Batch(items) => Some((items, false)),
            Operation::BatchFull(items) => Some((items, true)),
            _ => None,
        }
    }
}

impl Item {
    /// What its client hears if none of it is executed.
    pub(crate) fn refusal(&self, why: &str) -> Reply {
        match self {
            Item::Exec { .. } => discarded(why),
            _ => Reply::err(why.to_string()),
        }
    }

    /// Whether any of its commands [`may_add`].
    pub(crate) fn may_add(&self, edition: Edition) -> bool {
        let adds =
            |args: &Args| data::lookup(args.name()).is_some_and(|it| may_add(it, args, edition));
        self.commands().any(adds)
    }
}

/// Whether a command may add to the state (`denyoom` in Redis' words), as a script may.
pub(crate) fn may_add(spec: &data::Spec, args: &Args, edition: Edition) -> bool {
    if spec.name == "xgroup" && edition >= Edition::Thirteenth {
        return args.len() > 1 && (args.is(1, "create") || args.is(1, "createconsumer"));
    }
    spec.has("denyoom") || spec.group == data::Group::Scripting && spec.is_write()
}

impl Keys {
    /// What a portion of a client's request could look at. Each command has a seed of its own.
    pub(crate) fn needs_of_client(
        &self,
        operation: &Operation,
        portion: Portion,
        mut seed: u64,
    ) -> Needs {
        let mut needs = Needs::default();
        let next = |seed: u64| Prng::new(seed).next_u64();
        match operation {
            _ if portion.is_refused() => {}
            Operation::Batch(items) | Operation::BatchFull(items) => {
                for item in portion.of(items) {
                    let mut own = seed;
                    for args in item.commands() {
                        self.db.needs(args, own, &mut needs);
                        own = next(own);
                    }
                    needs.keys.extend(item.watches().iter().map(|(key, _)| key.to_vec()));
                    seed = next(seed);
                }
            }
            Operation::Wait { args, .. } => self.db.needs(args, seed, &mut needs),
            Operation::Modified(names) => needs.keys.extend(names.iter().map(|key| key.to_vec())),
            _ => {}
        }
        needs
    }
}

impl Machine {
    /// The same of any operation.
    fn needs(&mut self, operation: &Operation, portion: Portion, seed: u64) -> Needs {
        let Some(keys) = self.keys_mut() else { return Needs::default() };
        let mut needs = keys.needs_of_client(operation, portion, seed);
        match operation {
            Operation::CountPrefix { cursor, .. } => {
                needs.stretches.push(Stretch::outlines(*cursor, crate::machine::COUNT_STEP));
            }
            Operation::Survey { .. } => {
                needs.stretches.push(Stretch::outlines(0, crate::resize::SAMPLE));
            }
            _ if keys.db.table_id().is_some() => keys.needs_of_slice(operation, &mut needs),
            _ => {}
        }
        needs
    }

    /// Makes resident what a portion of a read looks at, or answers which load to wait for.
    pub(crate) fn prepare_read(
        &mut self,
        operation: &Operation,
        seed: u64,
        now_ms: u64,
        shortfalls: u8,
    ) -> Result<Portion, u64> {
        let portion = self.portion_of_read(operation, seed);
        if self.keys().is_none_or(|keys| !keys.db.misses()) {
            return Ok(portion);
        }
        let needs = self.needs(operation, portion, seed);
        let db = &mut self.keys_mut().expect("just seen").db;
        db.prepare_read(needs, now_ms, shortfalls).map(|()| portion)
    }

    /// Makes resident what applying `proposal` looks at, or answers which load to wait for; that one brings
    /// the keys of `behind` as well.
    pub(crate) fn prepare_entry<'a>(
        &mut self,
        proposal: &Proposal,
        behind: impl Iterator<Item = &'a raft::Entry>,
    ) -> Result<(), u64> {
        if self.keys().is_none_or(|keys| !keys.db.misses()) {
            return Ok(());
        }
        let now_ms = self.time().max(proposal.stamp).millis();
        let portion = self.portion_of_entry(proposal);
        let mut needs = self.needs(&proposal.body.operation, portion, proposal.seed);
        let mut behind = behind.take(AHEAD);
        let keys = self.keys_mut().expect("just seen");
        keys.waiters.reach(&mut needs.keys);
        let db = &mut keys.db;
        db.needs_of_expiry(now_ms, portion.expired, &mut needs);
        db.prepare(needs, (now_ms, proposal.edition), &mut || {
            let mut ahead = Vec::new();
            while ahead.len() < KEYS_AHEAD
                && let Some(entry) = behind.next()
            {
                ahead.extend(keys_of(entry));
            }
            ahead
        })
    }

    /// The table, if it is on disk.
    pub(crate) fn table_mut(&mut self) -> Option<&mut Db> {
        self.keys_mut().map(|keys| &mut keys.db).filter(|db| db.table_id().is_some())
    }

    /// The serial number of its table, if that is on disk.
    fn serial(&self) -> Option<u64> {
        self.keys().and_then(|keys| keys.db.table_id()).map(|id| id.serial)
    }

    /// Whether its engine has so much to write that whoever has more waits for an answer.
    pub(crate) fn is_behind(&self, limit: u64) -> bool {
        self.keys().is_some_and(|keys| keys.db.is_behind(limit))
    }

    /// About how many bytes of its keys are in memory.
    pub(crate) fn in_memory(&self) -> u64 {
        self.keys().map_or(0, |keys| keys.db.in_memory())
    }
}

/// The answer to an EXEC of which nothing is executed.
pub(crate) fn discarded(why: &str) -> Reply {
    Reply::err(format!("EXECABORT Transaction discarded because of: {why}"))
}

/// As Redis at its `maxmemory`.
pub(crate) fn out_of_memory(item: &Item) -> Reply {
    item.refusal(data::script::OUT_OF_MEMORY)
}

fn keys_of(entry: &raft::Entry) -> Vec<Vec<u8>> {
    let Kind::Command(payload) = &entry.kind else { return Vec::new() };
    let Ok(proposal) = wire::decode_shared::<Proposal>(payload) else { return Vec::new() };
    let Some((items, _)) = proposal.body.operation.batch() else { return Vec::new() };
    let named = items.iter().flat_map(|item| item.commands().flat_map(data::command_keys));
    named.map(<[u8]>::to_vec).collect()
}

/// How many bytes each of so many tables on disk may keep in memory.
pub(crate) fn cache_share(config: &crate::Config, tables: usize) -> u64 {
    let cache = config.tables.cache;
    (cache / tables.max(1) as u64).max(LEAST_CACHE.min(cache))
}

impl Node {
    /// How many bytes each table on disk may keep in memory.
    pub(crate) fn cache_limit(&self) -> u64 {
        cache_share(&self.config, self.on_disk.len())
    }

    /// Whether writes that add to a table in memory are to be refused.
    pub(crate) fn is_full(&self) -> bool {
        let limit = self.config.tables.memory;
        // Nodes without levels cannot read the word that says so in the log.
        limit > 0 && self.used > limit && self.level > 0 && self.claimed() > limit
    }

    /// What counts towards the ceiling. Not what tables on disk hold beyond the least of their shares, such as a large
    /// collection that is being written: they give it back whatever is refused to others.
    pub(crate) fn claimed(&self) -> u64 {
        let least = self.cache_limit() / PARTS * LEAST_PARTS;
        let on_loan = self.on_disk.iter().map(|id| self.groups[id].cached.saturating_sub(least));
        self.used - on_loan.sum::<u64>()
    }

    /// How many bytes each table on disk keeps in memory, beside what else there is now.
    pub(crate) fn cache_kept(&self) -> u64 {
        self.cache_limit() - self.cache_limit() / PARTS * self.engine.yielded
    }

    /// The cache grows a little later than it shrinks, since each change is told to all tables.
    fn yield_cache(&mut self) {
        let crate::TablesConfig { memory, cache } = self.config.tables;
        let part = (cache / PARTS).max(1);
        let wanted = self.used - self.engine.cached + cache;
        let over = |margin: u64| match memory {
            0 => 0,
            _ => (wanted + margin).saturating_sub(memory).div_ceil(part).min(PARTS - LEAST_PARTS),
        };
        self.engine.yielded = self.engine.yielded.clamp(over(0), over(part / 4));
    }

    /// Whether writes that add to this group are to be refused. A table on disk grows in memory only by its index of
    /// expiries, and goes on while that is small.
    pub(crate) fn lacks_room(&self, id: GroupId) -> bool {
        let index = || self.groups[&id].machine.keys().map_or(0, |keys| keys.db.expiry_bytes());
        self.is_full() && (!self.on_disk.contains(&id) || index() > self.cache_limit() / 4)
    }

    /// A group is there, or has another state: its table is tended from now on.
    pub(crate) fn tend_from_now(&mut self, id: GroupId) {
        let group = &self.groups[&id];
        if group.info.table() == TableKind::Disk {
            self.on_disk.insert(id);
        }
        self.weigh(id);
    }

    /// Counts what a group has in memory.
    pub(crate) fn weigh(&mut self, id: GroupId) {
        let group = self.groups.get_mut(&id).expect("only groups that are here are weighed");
        self.census.weigh(id, group);
        self.sweep.collect(&mut group.machine);
        let log = if group.info.is_witness() { group.raft.bytes_in_memory() as u64 } else { 0 };
        let before = core::mem::replace(&mut group.weight, group.machine.in_memory() + log);
        self.used = self.used - before + group.weight;
        let table = group.machine.table_mut();
        let cached = table.map_or(0, |db| db.in_memory().saturating_sub(db.expiry_bytes()));
        self.engine.cached += cached;
        self.engine.cached -= core::mem::replace(&mut group.cached, cached);
    }

    /// The group is served no more: its tables go.
    pub(crate) fn tend_no_more(&mut self, id: GroupId, out: &mut Effects<Node>) {
        self.lose_track(Some(id));
        self.on_disk.remove(&id);
        self.sweep.shrinking.remove(&id);
        let group = self.groups.get_mut(&id).expect("served until now");
        self.used -= core::mem::take(&mut group.weight);
        self.engine.cached -= core::mem::take(&mut group.cached);
        self.engine.strays.extend(core::mem::take(&mut group.tables));
        self.drop_stray_tables(out);
    }

    /// The engine forgets the tables of replicas that are not served.
    pub(crate) fn drop_stray_tables(&mut self, out: &mut Effects<Node>) {
        for table in self.engine.strays.drain(..) {
            out.output_early(Output::Table(Ask::Drop { table })); // Early: it promises nothing (module).
        }
    }

    /// The step is over: each table on disk that it has touched gives back memory, and asks what it has to ask. All do
    /// when their share of the cache has changed.
    pub(crate) fn tend(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.on_disk.is_empty() {
            return drop(self.groups.touched());
        }
        self.yield_cache();
        let limit = self.cache_kept();
        let mut ids: BTreeSet<GroupId> =
            self.groups.touched().filter(|id| self.on_disk.contains(id)).collect();
        if core::mem::replace(&mut self.engine.limit, limit) != limit {
            ids.clone_from(&self.on_disk);
        }
        if self.timers.get(Timer::Sweep).is_none() {
            ids.append(&mut self.sweep.shrinking);
        }
        for id in ids {
            let group = self.groups.get_mut(&id).expect("tended since it was here");
            let mut live = Vec::new();
            let mut asks = Vec::new();
            for machine in machines(&mut group.machine, &mut group.staging, &mut group.compared) {
                live.extend(machine.serial());
                let Some(db) = machine.table_mut() else { continue };
                if !db.trim_some(limit) {
                    self.sweep.shrinking.insert(id);
                }
                asks.extend(db.take_asks());
            }
            match group.raft.spooled().zip(group.spool.as_mut()) {
                Some((needless, spool)) => {
                    live.push(spool.table.serial);
                    asks.extend(spool.take_asks(needless));
                }
                None => group.spool = None,
            }
            for ask in asks {
                group.tables.insert(ask.table());
                self.engine.asked(now, &ask);
                out.output_early(Output::Table(ask)); // Early: it promises nothing (module).
            }
            // Of a state that another has replaced, a snapshot that was given up, or a spool that nobody needs.
            group.tables.retain(|table| {
                let kept = live.contains(&table.serial);
                if !kept {
                    out.output_early(Output::Table(Ask::Drop { table: *table }));
                }
                kept
            });
            self.weigh(id);
        }
        drop(self.groups.touched());
    }

    /// How many bytes of a group's writes may wait to be applied. Tables on disk wait for one engine: each has what the
    /// others leave, or its share of the cache.
    pub(crate) fn backlog_limit(&self, id: GroupId) -> u64 {
        let whole = self.config.snapshot_bytes / 2;
        if !self.on_disk.contains(&id) || self.config.planted.is(Mutant::BacklogEach) {
            return whole.max(LEAST_BACKLOG);
        }
        let others = self.census.queued - self.groups[&id].counted.queued;
        whole.saturating_sub(others).max(self.cache_limit()).max(LEAST_BACKLOG)
    }

    /// Whether so much waits for the disk that a replica takes no more. Nobody else would slow down for it: a quorum
    /// does without the slowest.
    pub(crate) fn outruns_disk(&self, out: &Effects<Node>) -> bool {
        let least = (BURST * self.config.chunk_bytes as u64).max(2 * LEAST_BACKLOG);
        out.unwritten() as u64 > self.config.snapshot_bytes.max(least)
    }

    /// Whether a follower's state is so far behind that this is to be lost, and sent again. Its log would take it at
    /// once, and memory would hold what is not applied, or what the engine or the disk has not taken.
    pub(crate) fn would_swamp(
        &self,
        group: &Group,
        message: &raft::Message,
        out: &Effects<Node>,
    ) -> bool {
        let id = group.info.group;
        let limit = self.backlog_limit(id);
        match message {
            raft::Message::Append { entries, .. } => {
                let is_full = group.queue.bytes() as u64 > limit
                    || self.outruns_disk(out)
                    || self.stays_behind(id)
                    || group.is_being_rebuilt() && self.has_enough_to_rebuild(id);
                is_full && !entries.is_empty()
            }
            raft::Message::Chunk { .. } => {
                // A node that joins receives many at once, and none has a backlog.
                let share = limit / self.census.staging.len().max(1) as u64;
                let limit = share.max(self.cache_limit()).max(LEAST_BACKLOG);
                self.outruns_disk(out)
                    || self.takes_no_snapshot(id, self.identity.node)
                    || group.staging.is_none() && self.is_too_cramped(id)
                    || group.staging.as_ref().is_some_and(|it| it.loading.machine.is_behind(limit))
            }
            _ => false,
        }
    }

    /// The engine has answered.
    pub(crate) fn table_answered(&mut self, now: Now, answer: Answer, out: &mut Effects<Node>) {
        self.engine.answered(now, &answer);
        let (table, id) = (answer.table(), answer.table().group);
        let Some(group) = self.groups.get_mut(&id) else { return };
        if group.spool_table() == Some(table) {
            return self.spool_answered(now, answer, out);
        }
        let mut all = machines(&mut group.machine, &mut group.staging, &mut group.compared);
        let Some(machine) = all.find(|machine| machine.serial() == Some(table.serial)) else {
            return; // Of a state that is gone.
        };
        let db = machine.table_mut().expect("found by its table");
        let before = db.in_memory();
        let ticket = db.answer(answer);
        let loaded = db.in_memory().saturating_sub(before);
        drop(all);
        if ticket.is_some() && ticket == group.paused {
            group.effort += loaded / crate::compaction::LOADED_A_BYTE;
        }
        match ticket {
            Some(ticket) => self.loaded(now, id, ticket, out),
            None => self.apply(now, id, out), // It may have waited until something was written.
        }
        self.view_read(now, id, out);
        self.fetch_next(now, id, out);
    }
}

/// The state, the one that a snapshot brings, and the one that a replica in quarantine will have.
fn machines<'a>(
    live: &'a mut Machine,
    staging: &'a mut Option<Box<Staging>>,
    compared: &'a mut Compared,
) -> impl Iterator<Item = &'a mut Machine> {
    let staged = staging.as_deref_mut().map(Staging::machine_mut);
    core::iter::once(live).chain(staged).chain(compared.machine_mut())
}

impl Group {
    /// How much of its state may be in memory, if that is `limit` for a table on disk: the measure of the entries that
    /// are kept beside it.
    pub(crate) fn state_in_memory(&self, limit: u64) -> u64 {
        let bytes = self.machine.bytes();
        if self.machine.serial().is_some() { bytes.min(limit) } else { bytes }
    }
}
