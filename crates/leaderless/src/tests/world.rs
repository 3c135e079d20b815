//! Random worlds: loss, duplication, reordering, partitions, crashes that lose what was not synced. Then everything
//! heals, and all replicas must hold the same, which must be what the clients' own books say (`truth`).

use super::moving::Catalog;
use super::truth::{Past, Truth, Waits, Wrote};
use crate::{Config, Guarantees, Known, Leaderless, Message, Output, Record, Request, Session};
use clock::{Dot, Dots};
use protocol::{Mutant, NodeId, NodeSet, Planted, Prng, Protocol};
use sim::script::{Event, World};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use std::vec::Vec;
use stdx::{Bytes, WallClock};

/// What runs saw; each must be above zero over all seeds.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub written: u64,
    pub read: u64,
    pub failed: u64,
    pub siblings: u64,
    pub hints: u64,
    pub repairs: u64,
    pub lost_records: u64,
    pub restarts: u64,
    pub released: u64,
    pub tombstones: u64,
    pub moves: u64,
    pub cancels: u64,
    pub briefs: u64,
}

/// How one seed's world is: parts in a thousand.
#[derive(Clone, Copy, Debug)]
struct Mood {
    lose: u64,
    /// Writes, repairs and hints on their way home, on top of that.
    lose_stores: u64,
    duplicate: u64,
    overtake: u64,
    crash: u64,
    restart: u64,
    /// The network is cut in two, or healed.
    cut: u64,
    /// A message of long ago arrives again.
    echo: u64,
    /// Keys get another owner; and somebody hears of the last change.
    moves: u64,
}

/// What a seed's replicas are told.
#[derive(Clone, Copy, Debug)]
struct Sort {
    answers: usize,
    acks: usize,
    sloppy: bool,
    latest_wins: bool,
    sweeps: bool,
    /// By how much a read may lag.
    staleness: Option<Duration>,
    /// Reads wait for their repairs, and any two sets of so many owners meet.
    repairs_first: bool,
    /// Quorums meet while owners change, if they do otherwise.
    joint: bool,
}

pub(super) struct Trial {
    world: World<Leaderless>,
    prng: Prng,
    nodes: Vec<NodeId>,
    catalog: Catalog,
    sort: Sort,
    mood: Mood,
    faults: bool,
    /// Nodes on the other side of a cut.
    apart: BTreeSet<NodeId>,
    truth: Truth,
    waiting: BTreeMap<u64, Waits>,
    /// What each client last read of a key.
    saw: BTreeMap<(usize, Bytes), Vec<Dot>>,
    numbers: u64,
    /// Since it began.
    elapsed: Duration,
    /// What each client goes on with, and its own books about it.
    sessions: [Session; 3],
    pasts: BTreeMap<(usize, Bytes), Past>,
    /// What readers have been shown, by key.
    shown: BTreeMap<Bytes, Past>,
    old: Vec<(NodeId, NodeId, Message)>,
    pub seen: Seen,
}

/// Of [`Mood::moves`], in worlds that are about nothing else.
const EAGER: u64 = 5;
const KEYS: [&[u8]; 3] = [b"a", b"b", b"c"];

/// Versions carry their write's number in a time at which they will never expire.
fn tag(number: u64) -> Option<WallClock> {
    Some(WallClock(u64::MAX - number))
}

fn number_of(version: &crate::Version) -> u64 {
    u64::MAX - version.expires.expect("every write has a tag").0
}

impl Mood {
    fn new(prng: &mut Prng, faults: bool) -> Mood {
        let calm = Mood {
            lose: 0,
            lose_stores: 0,
            duplicate: 0,
            overtake: 0,
            crash: 0,
            restart: 0,
            cut: 0,
            echo: 0,
            moves: 0,
        };
        if !faults {
            return calm;
        }
        Mood {
            lose: *prng.pick(&[0, 20, 200]),
            lose_stores: *prng.pick(&[0, 0, 500, 900]),
            duplicate: *prng.pick(&[0, 20, 200]),
            overtake: *prng.pick(&[0, 100, 700]),
            crash: *prng.pick(&[0, 3, 10]),
            restart: *prng.pick(&[10, 50]),
            cut: *prng.pick(&[0, 5, 15]),
            echo: *prng.pick(&[0, 20, 100]),
            moves: 0,
        }
    }
}

impl Trial {
    pub(super) fn new(seed: u64, faults: bool, planted: Planted) -> Trial {
        let mut prng = Prng::new(seed);
        // In some worlds hints are all there is for long.
        let hinted = faults && prng.chance(1, 4);
        let (mut owned, mut spare) = (*prng.pick(&[1, 3, 3, 3, 4]), *prng.pick(&[0, 1, 2, 2]));
        (owned, spare) = if hinted { (3, 1) } else { (owned, spare) };
        let owners: NodeSet = (1..=owned).map(NodeId).collect();
        let others: NodeSet = (owned + 1..=owned + spare).map(NodeId).collect();
        let nodes: Vec<NodeId> = (1..=owned + spare).map(NodeId).collect();
        let count = owners.len();
        let mut sort = Sort {
            answers: prng.index(count) + 1,
            acks: *prng.pick(&[1, 1 + prng.clone().index(count)]),
            sloppy: prng.chance(1, 2),
            // Without faults stamps are as good as causes, and a calm world is to show nothing else.
            latest_wins: prng.chance(1, 3) && faults,
            sweeps: prng.chance(4, 5),
            staleness: None,
            repairs_first: false,
            joint: false,
        };
        let mut mood = Mood::new(&mut prng, faults);
        if hinted {
            sort = Sort { acks: 1, sloppy: true, latest_wins: false, sweeps: true, ..sort };
            mood = Mood { lose_stores: 900, lose: 0, cut: 5, crash: 0, ..mood };
        }
        // Only sweeps ask those that were taken for absent while others stand in for them.
        sort.sloppy &= sort.sweeps;
        let bound = Duration::from_millis(*prng.fork(2).pick(&[0, 30, 100, 300]));
        sort.staleness = (!sort.sloppy && !bound.is_zero()).then_some(bound);
        let meet = 2 * sort.answers > count && !sort.sloppy;
        sort.repairs_first = meet && prng.fork(3).chance(3, 4);
        let patience = if hinted { 400 } else { *prng.pick(&[20, 100, 400]) };
        let patience = Duration::from_millis(patience);
        let pause = if hinted { 50 } else { *prng.pick(&[50, 200]) };
        let pause = if sort.sweeps { pause } else { 0 };
        let (spare_log, chunk) = (*prng.pick(&[0, 300, 10_000]), *prng.pick(&[1, 100, 10_000]));
        let all: NodeSet = nodes.iter().copied().collect();
        sort.joint = !sort.sloppy && prng.fork(4).chance(5, 6);
        let catalog = Catalog::new(&owners, &all, sort.joint);
        if sort.sweeps && faults && !hinted && !others.is_empty() && prng.fork(2).chance(1, 2) {
            mood.moves = 20;
        }
        let heard = catalog.heard.clone();
        let configure = move |id: NodeId| Config {
            sloppy: sort.sloppy,
            latest_wins: sort.latest_wins,
            acks: sort.acks,
            staleness: sort.staleness,
            repairs_first: sort.repairs_first,
            give_up: Duration::from_secs(1),
            patience,
            sweep: Duration::from_millis(pause),
            hint_age: Duration::from_secs(2),
            chunk_bytes: chunk,
            spare_log,
            // Some tell all of their clocks, as older releases do.
            spare_ranges: if (seed + id.0).is_multiple_of(5) { usize::MAX } else { 0 },
            planted,
            ..Catalog::configure(&heard, id)
        };
        Trial {
            world: World::new(&all, configure, prng.fork(1), planted),
            mood,
            prng,
            nodes,
            catalog,
            sort,
            faults,
            apart: BTreeSet::new(),
            truth: Truth::default(),
            waiting: BTreeMap::new(),
            saw: BTreeMap::new(),
            numbers: 0,
            elapsed: Duration::ZERO,
            sessions: Default::default(),
            pasts: BTreeMap::new(),
            shown: BTreeMap::new(),
            old: Vec::new(),
            seen: Seen::default(),
        }
    }

    /// Faults first, then a healed world in which everything must become one again.
    pub(super) fn run(mut self, steps: usize) -> Seen {
        for _ in 0..steps {
            self.act();
            self.judge();
            self.briefs_say_all();
        }
        self.heal();
        self.seen
    }

    /// Of its own writes a key says with the brief what it says with the clock.
    fn briefs_say_all(&mut self) {
        let cores = self.nodes.iter().filter_map(|id| self.world.core(*id));
        for table in cores.map(|core| &core.table) {
            let Some(brief) = table.clock.brief(0) else { continue };
            assert!(table.clock.all().covers(brief), "a brief says more than its clock");
            self.seen.briefs += 1;
            for write in self.truth.writes.values() {
                let Some((dot, _)) = write.dot else { continue };
                if table.clock.all().contains(dot) && !brief.contains(dot) {
                    let known = table.whole(&crate::table::place(&write.key), 0, &Dots::default());
                    assert!(known.seen.contains(dot), "{dot:?} was seen, and is not told");
                }
            }
        }
    }

    fn act(&mut self) {
        let node = *self.prng.pick(&self.nodes);
        let Mood { crash, restart, cut, echo, moves, .. } = self.mood;
        if self.prng.chance(moves, 1000) {
            self.catalog.announce(&mut self.prng);
            self.seen.cancels = self.catalog.cancels;
        } else if moves > 0 && self.prng.chance(1, 20) {
            self.follow(node);
        }
        if self.mood.moves == EAGER {
            self.hasten();
        }
        if self.prng.chance(crash, 1000) {
            self.world.crash(node);
        } else if self.prng.chance(restart, 1000) {
            self.seen.restarts += u64::from(self.world.restart(node));
        } else if self.prng.chance(cut, 1000) {
            let (kind, owners) = (self.prng.below(4), self.catalog.owners.clone());
            let away = self.nodes.iter().copied().filter(|id| match kind {
                0 => self.prng.chance(1, 2),
                1 => !owners.contains(*id), // They are on their own, with hints only.
                _ => false,
            });
            self.apart = away.collect();
        } else if self.prng.chance(echo, 1000) && !self.old.is_empty() {
            let (from, to, message) = self.prng.pick(&self.old).clone();
            self.world.inject(from, to, message);
        }
        // Without faults time passes, and clients ask, only when everything has arrived.
        let busy = self.world.links().next().is_some()
            || self.nodes.iter().any(|id| self.world.is_writing(*id));
        match self.prng.below(if busy && !self.faults { 8 } else { 10 }) {
            0..6 => self.network(),
            6..8 => _ = self.world.sync(node),
            8 => self.time(20),
            _ => self.ask(node),
        }
    }

    /// A replica hears what the catalog says; a new owner that knows all that the others do ends its move.
    fn follow(&mut self, node: NodeId) {
        if self.mood.moves == EAGER && self.apart.contains(&node) {
            return;
        }
        let members = self.catalog.members();
        self.catalog.heard.borrow_mut().insert(node, members.clone());
        let Some(core) = self.world.core(node) else { return };
        let (known, joint) = (core.members(), self.catalog.joint());
        if known != members && joint.as_ref() != Some(&known) {
            self.world.request(node, Request::Members(members));
            return;
        }
        let Some((_, from)) = self.catalog.move_underway.filter(|(to, _)| *to == node) else {
            return;
        };
        // Who leaves is passed over, as if it were silent, where it is no quorum by itself.
        let Sort { answers, acks, staleness, .. } = self.sort;
        let asks_two = answers > 1 || staleness.is_some() && acks < members.owners.len();
        let is_spared = joint.is_some() && acks > 1 && asks_two;
        if !members.owners.iter().all(|id| core.has_met(id) || is_spared && id == from) {
            return;
        }
        match joint {
            Some(joint) if joint != known => _ = self.world.request(node, Request::Members(joint)),
            Some(_) if self.world.is_writing(node) => {}
            _ => {
                self.catalog.end();
                self.seen.moves += 1;
            }
        }
    }

    /// A move ends as soon as it may, and just then some are cut off, from the catalog as well.
    fn hasten(&mut self) {
        let (Some((learner, _)), before) = (self.catalog.move_underway, self.seen.moves) else {
            return;
        };
        self.follow(learner);
        if self.seen.moves > before {
            let away = self.nodes.iter().copied().filter(|_| self.prng.chance(1, 2));
            self.apart = away.collect();
        }
    }

    /// Whether quorums that meet do so throughout.
    fn is_steady(&self) -> bool {
        self.sort.joint || self.mood.moves == 0
    }

    fn network(&mut self) {
        let links: Vec<((NodeId, NodeId), usize)> = self.world.links().collect();
        if links.is_empty() {
            return;
        }
        let ((from, to), count) = *self.prng.pick(&links);
        const CROWDED: usize = 50;
        let cut = self.apart.contains(&from) != self.apart.contains(&to);
        let first = self.world.in_flight(from, to).next();
        let stores = matches!(first, Some(Message::Store { .. }));
        let lost = stores && self.prng.chance(self.mood.lose_stores, 1000);
        if lost {
            self.world.lose(from, to, 0);
            return;
        }
        if cut || count > CROWDED || self.prng.chance(self.mood.lose, 1000) {
            let place = self.prng.index(count);
            self.world.lose(from, to, place);
            return;
        }
        let place = if self.prng.chance(self.mood.overtake, 1000) { count - 1 } else { 0 };
        if self.prng.chance(self.mood.duplicate, 1000) {
            self.world.duplicate(from, to, place);
        }
        self.world.deliver(from, to, place);
    }

    fn time(&mut self, most: u64) {
        let span = Duration::from_millis(self.prng.range(1, most));
        self.elapsed += span;
        for id in self.nodes.clone() {
            self.world.wait(id, span);
            let now = self.world.now(id).expect("a node").mono;
            let due = |core: &Leaderless| core.deadline().is_some_and(|at| at <= now);
            if self.world.core(id).is_some_and(due) {
                self.world.deadline(id);
            }
        }
    }

    fn ask(&mut self, node: NodeId) {
        if self.world.core(node).is_none() {
            return;
        }
        let key: Bytes = (*self.prng.pick(&KEYS)).into();
        let client = self.prng.index(3);
        self.numbers += 1;
        let context = self.numbers;
        if self.prng.chance(1, 2) {
            let overlap = self.sort.answers + self.sort.acks > self.catalog.owners.len();
            let lag =
                if overlap { Duration::ZERO } else { self.sort.staleness.unwrap_or_default() };
            let floor = self.truth.floor(&key, (self.elapsed, lag));
            let past = self.pasts.get(&(client, key.clone())).cloned().unwrap_or_default();
            let goes_on = self.sort.repairs_first && self.is_steady();
            let shown = self.shown.get(&key).filter(|_| goes_on).cloned().unwrap_or_default();
            let waits = Waits::Read { key: key.clone(), floor, client, past, shown };
            self.waiting.insert(context, waits);
            let (answers, at_once) =
                (self.sort.answers, if context.is_multiple_of(4) { 9 } else { 0 });
            let floor = self.sessions[client].floor(Guarantees::ALL);
            let alone = context.is_multiple_of(3);
            self.world
                .request(node, Request::Read { context, key, answers, at_once, floor, alone });
            return;
        }
        self.write(node, (client, context), key);
    }

    /// What is acknowledged of a key, if any two writes meet.
    fn met_by_writes(&self, key: &Bytes) -> Vec<Dot> {
        let Sort { acks, sloppy, .. } = self.sort;
        let meet = 2 * acks > self.catalog.owners.len() && !sloppy && self.is_steady();
        let acked = self.truth.floor(key, (self.elapsed, Duration::ZERO));
        acked.iter().filter(|_| meet).filter_map(|it| Some(it.dot?.0)).collect()
    }

    fn write(&mut self, node: NodeId, (client, context): (usize, u64), key: Bytes) {
        let core = self.world.core(node).expect("it runs");
        let read = self.saw.remove(&(client, key.clone()));
        // An only owner that is joint asks first, as others do.
        let owner = core.is_owner() && core.config.weigh([node]) > 0;
        let known = core.look(&key);
        let after = self.sessions[client].past(Guarantees::ALL);
        let knows = owner && known.seen.covers(&after);
        let here: Vec<Dot> = known.standing.keys().copied().collect();
        // Without faults, nobody writes who has not seen the newest.
        let fresh = |saw: &Vec<Dot>| self.faults || owner && *saw == here;
        let saw = read.filter(fresh).filter(|_| self.prng.chance(2, 3));
        let deletes = self.prng.chance(1, 3);
        let seen: BTreeSet<Dot> = saw.clone().unwrap_or(here).into_iter().collect();
        let mut replaces = if saw.is_some() || knows { seen.clone() } else { BTreeSet::new() };
        let asks = deletes && saw.is_none() && !self.sort.latest_wins && self.sort.acks > 1;
        replaces.extend(self.met_by_writes(&key).into_iter().filter(|_| asks));
        let write = Wrote {
            key: key.clone(),
            deletes,
            saw: seen,
            replaces,
            before: self.met_by(client),
            blind: saw.is_none() && !knows || asks,
            dot: None,
            lasts: false,
            acked: false,
            acked_at: Duration::ZERO,
        };
        self.truth.writes.insert(context, write);
        self.waiting.insert(context, Waits::Write { number: context, client });
        let value = (!deletes).then(|| context.to_le_bytes().as_slice().into());
        let (expires, acks) = (tag(context), self.sort.acks);
        self.world.request(
            node,
            Request::Write {
                context,
                key,
                value,
                expires,
                saw,
                after,
                beats: Default::default(),
                acks,
            },
        );
    }

    /// What a client has written and read so far, by key.
    fn met_by(&self, client: usize) -> BTreeMap<Bytes, BTreeSet<Dot>> {
        let pasts = self.pasts.iter().filter(|((whose, _), _)| *whose == client);
        pasts.map(|((_, key), past)| (key.clone(), past.met.clone())).collect()
    }

    /// A client has read a key: from now on it misses nothing that the writers had met before.
    fn heard_of(&mut self, client: usize, known: &Known) {
        for version in known.standing.values() {
            for (key, met) in &self.truth.writes[&number_of(version)].before {
                self.pasts.entry((client, key.clone())).or_default().met.extend(met);
            }
        }
    }

    /// Judges what happened since the last call.
    fn judge(&mut self) {
        // A write that waits for the disk may be replaced by one that does not, before it is in any message.
        let cores = self.nodes.iter().filter_map(|id| self.world.core(*id));
        for (_, operation) in cores.flat_map(|core| core.operations.iter()) {
            if let crate::operation::Task::Spread { write, dot, .. } = &operation.task {
                let version = &write.standing[dot];
                self.truth.exists(number_of(version), (*dot, version.stamp), false);
            }
        }
        for event in std::mem::take(&mut self.world.events) {
            match event {
                Event::Output(_, output) => self.output(&output),
                Event::Crashed(_, lost) => self.seen.lost_records += lost as u64,
                Event::Wrote(_, records) => records.iter().for_each(|record| self.record(record)),
                Event::Released(..) => self.seen.released += 1,
                Event::Sent(from, to, message) => {
                    let repair = matches!(message, Message::Store { ticket: 0, .. });
                    self.seen.repairs += u64::from(repair);
                    if let Message::Store { known, .. } = &message {
                        for (dot, version) in known.standing.iter() {
                            let made = (*dot, version.stamp);
                            self.truth.exists(number_of(version), made, false);
                        }
                    }
                    self.remember(from, to, message);
                }
                Event::Delivered(..)
                | Event::Dropped(..)
                | Event::Synced(..)
                | Event::Restarted(..) => {}
            }
        }
    }

    fn record(&mut self, record: &Record) {
        let known = match record {
            Record::Key { known, .. } => known,
            Record::Hint { known, .. } => {
                self.seen.hints += 1;
                known
            }
            Record::Clock { .. } | Record::Left { .. } => return,
        };
        for (dot, version) in known.standing.iter() {
            self.truth.exists(number_of(version), (*dot, version.stamp), true);
            self.seen.tombstones += u64::from(version.value.is_none());
        }
    }

    fn remember(&mut self, from: NodeId, to: NodeId, message: Message) {
        const KEPT: usize = 64;
        if self.old.len() < KEPT {
            self.old.push((from, to, message));
        } else if self.prng.chance(1, 40) {
            let place = self.prng.index(KEPT);
            self.old[place] = (from, to, message);
        }
    }

    fn output(&mut self, output: &Output) {
        let (Output::Read { context, .. }
        | Output::Written { context, .. }
        | Output::Failed { context, .. }) = output
        else {
            panic!("nobody asked for a list: {output:?}")
        };
        let waits = self.waiting.remove(context).expect("an answer to nothing");
        match (waits, output) {
            (_, Output::Failed { .. }) => {
                assert!(self.faults, "without faults {output:?}");
                self.seen.failed += 1;
            }
            (Waits::Read { key, floor, client, past, shown }, Output::Read { known, .. }) => {
                past.goes_on(known);
                shown.goes_on(known);
                self.shown.entry(key.clone()).or_default().read(known);
                self.sessions[client].read(known);
                self.pasts.entry((client, key.clone())).or_default().read(known);
                self.heard_of(client, known);
                let overlap = self.sort.answers + self.sort.acks > self.catalog.owners.len();
                let overlap = (overlap || self.sort.staleness.is_some()) && self.is_steady();
                // Where the latest wins, a deletion takes what it has beaten with it.
                if overlap && !self.sort.sloppy && !self.sort.latest_wins {
                    self.truth.meets(known, &floor);
                }
                self.seen.read += 1;
                self.seen.siblings += u64::from(known.standing.len() > 1);
                self.saw.insert((client, key), known.standing.keys().copied().collect());
            }
            (Waits::Write { number, client }, Output::Written { dot, seen, .. }) => {
                self.sessions[client].wrote(*dot, seen);
                let key = self.truth.writes[&number].key.clone();
                self.pasts.entry((client, key)).or_default().wrote(*dot);
                self.seen.written += 1;
                self.truth.acked(self.elapsed, number, output);
            }
            (waits, output) => panic!("{waits:?} is answered by {output:?}"),
        }
    }

    /// Everybody comes back, nothing is lost any more, and clients are quiet.
    fn heal(&mut self) {
        self.apart.clear();
        self.old.clear();
        for id in self.nodes.clone() {
            self.world.restart(id);
        }
        const ROUNDS: u64 = 600;
        for _ in 0..ROUNDS {
            self.nodes.clone().into_iter().for_each(|id| self.follow(id));
            self.settle();
            self.time(50);
        }
        self.settle();
        if !self.sort.sweeps {
            self.read_all();
        }
        self.converged();
    }

    /// Delivers and syncs until nothing is left.
    fn settle(&mut self) {
        loop {
            let links: Vec<((NodeId, NodeId), usize)> = self.world.links().collect();
            let mut moved = !links.is_empty();
            for ((from, to), _) in links {
                self.world.deliver(from, to, 0);
            }
            for id in self.nodes.clone() {
                moved |= self.world.sync(id);
            }
            self.judge();
            if !moved {
                return;
            }
        }
    }

    /// Without anti-entropy, reads that ask every owner bring all together. Once each has asked, none takes another for
    /// absent any more.
    fn read_all(&mut self) {
        let owners: Vec<NodeId> =
            self.catalog.owners.iter().chain(self.catalog.owners.iter()).collect();
        for (at, key) in owners.into_iter().flat_map(|at| KEYS.map(|key| (at, key))) {
            self.numbers += 1;
            let (context, key): (u64, Bytes) = (self.numbers, key.into());
            let (floor, past, shown) = Default::default();
            let wait = Waits::Read { key: key.clone(), floor, client: 0, past, shown };
            self.waiting.insert(context, wait);
            let owned = self.catalog.owners.len();
            let (answers, at_once, floor) = (owned, 0, Dots::default());
            self.world
                .request(at, Request::Read { context, key, answers, at_once, floor, alone: false });
            self.settle();
        }
    }

    fn converged(&self) {
        let core = |id| self.world.core(id).expect("everybody is up");
        let owners = &self.catalog.owners;
        let first = core(owners.iter().next().expect("some"));
        for id in &self.nodes {
            assert!(!core(*id).owes(), "{id} holds what others may lack");
            let counts = core(*id).counts();
            assert_eq!((counts.hints, counts.operations), (0, 0), "{id} is not done: {counts:?}");
        }
        for key in KEYS.map(Bytes::from) {
            let known: Known = first.look(&key);
            for owner in owners.iter() {
                let there = core(owner).look(&key);
                assert_eq!(there.standing, known.standing, "{owner} and 1 differ");
            }
            self.truth.end(&key, &known, self.sort.latest_wins);
        }
        if !self.sort.sweeps {
            return;
        }
        for owner in owners.iter() {
            let (counts, clock) = (core(owner).counts(), core(owner).clock());
            assert_eq!((counts.tombstones, counts.unsettled), (0, 0), "{owner} keeps {counts:?}");
            assert_eq!(clock, first.clock(), "{owner} and 1 have seen different things");
            let ranges = clock.pieces();
            assert!(ranges <= self.nodes.len(), "a clock in pieces: {clock}");
        }
    }
}

pub(super) fn run(seed: u64, faults: bool, planted: Planted) -> Seen {
    Trial::new(seed, faults, planted).run(if faults { 1500 } else { 2000 })
}

#[test]
fn random_worlds_lose_nothing_and_converge() {
    let mut sum = Seen::default();
    for seed in 0..300 {
        let seen = std::panic::catch_unwind(|| run(seed, seed % 10 > 0, Planted::NONE));
        let seen = seen.unwrap_or_else(|_| panic!("seed {seed}"));
        sum.written += seen.written;
        sum.read += seen.read;
        sum.failed += seen.failed;
        sum.siblings += seen.siblings;
        sum.hints += seen.hints;
        sum.repairs += seen.repairs;
        sum.lost_records += seen.lost_records;
        sum.restarts += seen.restarts;
        sum.released += seen.released;
        sum.tombstones += seen.tombstones;
        sum.moves += seen.moves;
        sum.cancels += seen.cancels;
        sum.briefs += seen.briefs;
    }
    assert!(sum.briefs > 1000 && sum.cancels > 50, "{sum:?}");
    assert!(sum.written > 3000 && sum.read > 3000 && sum.failed > 100, "{sum:?}");
    assert!(sum.siblings > 300 && sum.hints > 300 && sum.repairs > 300, "{sum:?}");
    assert!(sum.lost_records > 50 && sum.restarts > 100, "{sum:?}");
    assert!(sum.released > 300 && sum.tombstones > 300 && sum.moves > 50, "{sum:?}");
}

/// The seeds of worlds with moves, in which reads must meet writes.
fn with_joint_quorums() -> impl Iterator<Item = u64> {
    (0..).filter(|seed| {
        let Trial { sort, mood, catalog, .. } = Trial::new(*seed, true, Planted::NONE);
        let meet = sort.answers + sort.acks > catalog.owners.len() || sort.staleness.is_some();
        sort.joint && meet && !sort.latest_wins && mood.moves > 0 && mood.lose_stores < 900
    })
}

fn run_moves(seed: u64, planted: Planted) -> Seen {
    let mut trial = Trial::new(seed, true, planted);
    trial.mood = Mood { moves: EAGER, cut: 3, lose: trial.mood.lose.min(20), ..trial.mood };
    trial.run(4000)
}

#[test]
fn reads_meet_writes_while_owners_change() {
    let run = |seed| std::panic::catch_unwind(|| run_moves(seed, Planted::NONE)).map_err(|_| seed);
    let moves: u64 = with_joint_quorums().take(40).map(|seed| run(seed).unwrap().moves).sum();
    assert!(moves > 30, "{moves}");
    let recorded = [
        (454, Mutant::NoJointQuorum),
        (1805, Mutant::AnswerOlderEpoch),
        (1695, Mutant::ForgetEpoch),
    ];
    for (seed, mutant) in recorded {
        let is_found = std::panic::catch_unwind(|| run_moves(seed, Planted::one(mutant))).is_err();
        assert!(is_found && run(seed).is_ok(), "{mutant:?}");
    }
}

#[test]
fn equal_seeds_give_equal_runs() {
    let digest = |seed| {
        let mut trial = Trial::new(seed, true, Planted::NONE);
        let mut into = protocol::Digest::default();
        for _ in 0..1000 {
            trial.act();
            trial.judge();
        }
        for id in &trial.nodes {
            if let Some(core) = trial.world.core(*id) {
                core.digest(&protocol::Renaming::default(), &mut into);
            }
        }
        core::hash::Hasher::finish(&into)
    };
    assert_eq!(digest(7), digest(7));
    assert_ne!(digest(7), digest(8));
}

pub(super) const MUTANTS: [Mutant; 15] = [
    Mutant::DeleteUnasked,
    Mutant::RepairFromOutline,
    Mutant::AnswerBeforeRepair,
    Mutant::HintReplacesHint,
    Mutant::IgnoreAge,
    Mutant::IgnoreSession,
    Mutant::ForgetBefore,
    Mutant::SkipReadRepair,
    Mutant::HintAsNewWrite,
    Mutant::StoredBeforeSync,
    Mutant::AnswerBeforeSync,
    Mutant::IgnoreContext,
    Mutant::AdoptClockEarly,
    Mutant::BuryEarly,
    Mutant::DotsStartAnew,
];
