//! Versions side by side: what was acknowledged stands until somebody who saw it replaces it, and all owners of a
//! partition hold the same soon after everything is healed. There are up to eight partitions, by the seed.

use super::cluster::{Cluster, NEWCOMER, NODES};
use super::cuts::{self, Cutter};
use super::departures::{self, Usher};
use super::former::Newest;
use super::{Books, Counts, Ordeal, PATIENCE, says_something};
use clock::Dot;
use leaderless::Leaderless;
use node::GroupId;
use sim::Fault;
use std::collections::{BTreeMap, BTreeSet};
use stdx::{Bytes, Duration, NodeId, Planted};

const KEYS: u64 = 4;
/// By the seed.
const QUORUMS: [&str; 4] = [
    "N=3 R=3 W=2 STRICT",
    "N=3 R=2 W=2 SLOPPY",
    "N=3 R=2 W=2 STRICT READS repaired",
    "N=3 R=1 W=1 SLOPPY",
];
/// Replicas have converged after so long, or never will.
const CONVERGED: Duration = Duration::from_secs(60);
/// What a read found out is known to all whom it asked after so long, before they compare themselves.
const REPAIRED: Duration = Duration::from_millis(200);

/// What a client waits for.
enum Waits {
    /// A key that stays.
    Lay {
        number: u64,
    },
    Scan,
    /// With the writes that it must meet.
    Read {
        key: u64,
        floor: BTreeSet<u64>,
    },
    Write {
        number: u64,
    },
    Move,
}

/// `4.12`, as `ATOLL CONTEXT` says it.
fn dot(word: &str) -> Option<Dot> {
    let (node, count) = word.split_once('.')?;
    Some(Dot { node: NodeId(node.parse().ok()?), count: count.parse().ok()? })
}

/// Somebody goes through all keys, at one node after the other.
#[derive(Default)]
struct Scan {
    cursor: String,
    /// One step is under way.
    waits: bool,
    /// Keys that were there before it began.
    there: BTreeSet<u64>,
    found: BTreeSet<u64>,
}

struct Clients {
    cluster: Cluster<Waits>,
    partitions: usize,
    cutter: Option<Cutter>,
    usher: Option<Usher>,
    /// What each node's client last read of a key: what to say, and the numbers it stands for.
    read: BTreeMap<(NodeId, u64), (String, BTreeSet<u64>)>,
    books: Books,
    /// Whether a read meets every write that was acknowledged before it.
    overlap: bool,
    /// Only where one owner may answer it alone.
    newest: Option<Newest>,
    /// Whether no read may show less than one before it.
    monotonic: bool,
    /// The first promise that was not kept.
    broken: Option<String>,
    /// Reads and writes that were sent, that had an answer other than an error, and that began while another was under
    /// way.
    operations: [u64; 3],
    /// Keys that are written once, and acknowledged.
    laid: BTreeSet<u64>,
    scan: Scan,
    scans: u64,
    moves: u64,
    /// As many as were seen at a time.
    hints: u64,
    tombstones: u64,
}

impl Clients {
    fn pass(&mut self, span: Duration) {
        self.cluster.pass(span);
        self.newest.iter_mut().for_each(|it| it.look(&self.cluster));
        self.partitions =
            self.cluster.keyspace("cart").map_or(self.partitions, |it| it.partitions.len());
        for answer in std::mem::take(&mut self.cluster.answers) {
            if matches!(answer.waits, Waits::Scan) {
                self.scan.waits = false;
            }
            let Some(text) = answer.text else { continue };
            let asked = matches!(answer.waits, Waits::Read { .. } | Waits::Write { .. });
            let counts = asked && !text.starts_with('-');
            self.operations[1] += u64::from(counts);
            if text.starts_with('-') && !matches!(answer.waits, Waits::Move) {
                self.note(super::error::<()>(&text).map(drop));
            }
            match answer.waits {
                Waits::Read { key, floor } => {
                    if self.heard(answer.node, key, &text) {
                        let kept = self.books.read(key, &floor, &self.read[&(answer.node, key)].1);
                        self.note(kept);
                    }
                }
                Waits::Lay { number } if text == "+OK" => _ = self.laid.insert(number),
                Waits::Lay { .. } => {}
                Waits::Scan => self.scanned(&text),
                Waits::Move => self.moves += u64::from(text.starts_with("+OK")),
                Waits::Write { number } => {
                    let kept = self.books.answered(number, &text);
                    self.note(kept);
                }
            }
        }
    }

    fn meets(&self, node: NodeId) -> bool {
        self.overlap && !self.newest.iter().any(|it| it.may_ask_former(&self.cluster, node))
    }

    fn note(&mut self, kept: Result<(), String>) {
        self.broken = self.broken.take().or(kept.err());
    }

    /// `*3 $7 4.1,6.1 $1 7 $1 9`; false if it is another answer.
    fn heard(&mut self, node: NodeId, key: u64, text: &str) -> bool {
        let words: Vec<&str> = text.split(' ').collect();
        if !words[0].starts_with('*') {
            return false;
        }
        let numbers = words[3..].iter().skip(1).step_by(2);
        let numbers = numbers.map(|word| word.parse().expect("only numbers are written"));
        self.read.insert((node, key), (words[2].into(), numbers.collect()));
        true
    }

    /// `*2 $3 123 *1 $7 cart:k4`: a step, if it was answered.
    fn scanned(&mut self, text: &str) {
        let words: Vec<&str> = text.split(' ').collect();
        if words[0] != "*2" {
            return;
        }
        let keys = words.iter().filter_map(|word| word.strip_prefix("cart:k")?.parse::<u64>().ok());
        self.scan.found.extend(keys);
        self.scan.cursor = words[2].into();
        if words[2] == "0" {
            self.scans += 1;
            let missed: Vec<&u64> = self.scan.there.difference(&self.scan.found).collect();
            if !missed.is_empty() {
                let what = format!("a scan has missed {missed:?}, which were there before");
                self.broken.get_or_insert(what);
            }
        }
    }

    /// Somebody lays a key that stays, or goes on scanning.
    fn scan(&mut self, calm: bool) {
        let node = self.cluster.anywhere();
        if self.cluster.is_busy(node) || calm {
            return;
        }
        let number = self.cluster.prng.below(1000);
        if self.cluster.prng.chance(1, 3) {
            let line = format!("SET cart:k{number} x");
            self.cluster.send(node, &line, Some(Waits::Lay { number }));
            return;
        }
        if self.scan.waits || !self.meets(node) {
            return;
        }
        if self.scan.cursor.is_empty() || self.scan.cursor == "0" {
            let there = self.laid.clone();
            self.scan = Scan { cursor: "0".into(), there, ..Scan::default() };
        }
        let line = format!("SCAN {} MATCH cart:* COUNT 3", self.scan.cursor);
        self.scan.waits = self.cluster.send(node, &line, Some(Waits::Scan));
    }

    /// Somebody reads, or writes having seen what it last read. In a calm world it waits for all others, and writes
    /// only on top of the newest.
    fn act(&mut self, calm: bool) {
        let (node, key) = (self.cluster.anywhere(), self.cluster.prng.below(KEYS));
        let busy = |node| self.cluster.is_busy(NodeId(node));
        if busy(node.0) || calm && (1..=NODES).any(busy) {
            return;
        }
        let overlaps = (1..=NODES).any(busy);
        let blind = calm && !self.read.contains_key(&(node, key));
        if self.cluster.prng.chance(1, 2) || blind {
            let line = format!("ATOLL CONTEXT cart:{key}");
            let mut floor = if self.meets(node) { self.books.acked(key) } else { BTreeSet::new() };
            floor.extend(self.books.shown(key).filter(|_| self.monotonic));
            let sent = self.cluster.send(node, &line, Some(Waits::Read { key, floor }));
            return self.count(sent, overlaps);
        }
        let number = self.books.number();
        let (context, saw) =
            self.read.remove(&(node, key)).unwrap_or(("-".into(), BTreeSet::new()));
        let deletes = self.cluster.prng.chance(1, 4);
        let line = match deletes {
            true => format!("ATOLL WITH CONTEXT={context} DEL cart:{key}"),
            false => format!("ATOLL WITH CONTEXT={context} SET cart:{key} {number}"),
        };
        let sent = self.cluster.send(node, &line, Some(Waits::Write { number }));
        self.count(sent, overlaps);
        if sent {
            self.books.sent(key, saw, deletes);
            self.read.retain(|(_, other), _| !calm || *other != key);
        }
    }

    fn count(&mut self, sent: bool, overlaps: bool) {
        self.operations[0] += u64::from(sent);
        self.operations[2] += u64::from(sent && overlaps);
    }

    /// The replicas of each partition on all nodes that are up.
    fn replicas(&self) -> BTreeMap<GroupId, Vec<&Leaderless>> {
        let world = &self.cluster.world;
        let mut all: BTreeMap<GroupId, Vec<&Leaderless>> = BTreeMap::new();
        let here = world.ids().filter_map(|id| world.core(id)).flat_map(|node| node.quorums());
        here.for_each(|(group, core)| all.entry(group).or_default().push(core));
        all
    }

    /// What there is just now.
    fn look_around(&mut self) {
        let most = |of: fn(&Leaderless) -> usize| {
            let all = self.replicas();
            all.values().flatten().map(|core| of(core) as u64).max().unwrap_or(0)
        };
        let hints = most(|core| core.counts().hints);
        let tombstones = most(|core| core.counts().tombstones);
        self.hints = self.hints.max(hints);
        self.tombstones = self.tombstones.max(tombstones);
    }

    /// An operator has one of the owners of a partition replaced, or lets a node in and shares out anew.
    fn operate(&mut self) {
        let node = self.cluster.anywhere();
        let (nth, what) = (self.cluster.prng.index(self.partitions), self.cluster.prng.below(8));
        let world = &self.cluster.world;
        let known = world.core(node).and_then(|node| node.quorums().nth(nth));
        let Some(members) = known.map(|(_, core)| core.members()) else { return };
        if self.cluster.is_busy(node) {
            return;
        }
        match what {
            0 => return self.cluster.join(node),
            1 => _ = self.cluster.send(node, "NODE REBALANCE", Some(Waits::Move)),
            _ => {}
        }
        let others: Vec<NodeId> = members.others.iter().collect();
        let mut owners: Vec<NodeId> = members.owners.iter().collect();
        if others.is_empty() || members.learner.is_some() || what == 1 {
            return;
        }
        let place = self.cluster.prng.index(owners.len());
        owners[place] = *self.cluster.prng.pick(&others);
        let owners: Vec<String> = owners.iter().map(ToString::to_string).collect();
        let name = if self.partitions == 1 { "cart".into() } else { format!("cart/{nth}") };
        let line = format!("KEYSPACE MOVE {name} TO {}", owners.join(","));
        self.cluster.send(node, &line, Some(Waits::Move));
    }

    fn converged(&self) -> bool {
        let nodes = self.cluster.founders().len() + usize::from(self.cluster.world.is_up(NEWCOMER));
        let state = |core: &Leaderless| {
            let keys = core.keys().map(|(key, known)| (key.clone(), known.standing.clone()));
            (keys.collect::<Vec<_>>(), core.clock().clone())
        };
        let idle = |core: &Leaderless| {
            let counts = core.counts();
            counts.hints + counts.tombstones + counts.unsettled + counts.operations == 0
        };
        let wanted =
            self.cluster.keyspace("cart").map(|it| it.contract.replication.replicas().into());
        let equal = |cores: &Vec<&Leaderless>| {
            let owners = cores.iter().filter(|core| core.is_owner());
            let all: Vec<_> = owners.map(|core| state(core)).collect();
            cores.len() == nodes
                && Some(all.len()) == wanted
                && all.iter().all(|state| *state == all[0])
                && cores.iter().all(|core| idle(core) && core.members().learner.is_none())
                && cores.iter().all(|core| !core.owes())
        };
        let all = self.replicas();
        let rests = self.cluster.keyspace("cart").is_some_and(|it| it.reshard.is_none());
        rests && all.len() == self.partitions && all.values().all(equal)
    }

    /// Everything mends, and soon all hold the same; how long it took.
    fn heal(&mut self) -> Result<Duration, String> {
        self.cluster.world.apply(&Fault::HealAll);
        let (since, mut tries) = (self.cluster.world.now(), 0);
        while !self.converged() {
            let took = self.cluster.world.now().since(since);
            if took > CONVERGED {
                let way = self.cluster.keyspace("cart").and_then(|it| it.reshard.as_ref());
                let way =
                    way.map_or(String::new(), |it| format!("; keys are still {:?}", it.stage));
                return Err(format!(
                    "replicas still differ {took:?} after everything was healed{way}"
                ));
            }
            if tries % 10 == 0 {
                self.cluster.insist();
            }
            tries += 1;
            self.pass(Duration::from_millis(100));
        }
        Ok(self.cluster.world.now().since(since))
    }

    /// A node that keeps a key in the partition that serves it, if there is one.
    fn keeper(&self, key: &str) -> Option<NodeId> {
        let name = Bytes::from(format!("cart:{key}").into_bytes());
        let group = self.cluster.keyspace("cart")?.partition_of(&name).group;
        let world = &self.cluster.world;
        let keeps = |node: &NodeId| {
            let mut cores = world.core(*node).into_iter().flat_map(|node| node.quorums());
            cores.any(|(id, core)| {
                id == group && core.is_owner() && !core.look(&name).standing.is_empty()
            })
        };
        world.ids().find(keeps)
    }

    /// What somebody reads of a key, now that nothing is in the way.
    fn look(&mut self, node: NodeId, key: u64) -> Result<(String, BTreeSet<u64>), String> {
        let line = format!("ATOLL CONTEXT cart:{key}");
        let text = self.cluster.ask(node, &line).ok_or("no answer after everything was healed")?;
        if !self.heard(node, key, &text) {
            return Err(format!("after everything was healed: {text}"));
        }
        Ok(self.read.remove(&(node, key)).expect("it was just heard"))
    }

    /// Of a key that all owners were asked for, all know what was found, long before they compare themselves.
    fn repaired(&mut self) -> Result<(), String> {
        for key in 0..KEYS {
            let node = self.cluster.anywhere();
            let (context, _) = self.look(node, key)?;
            self.pass(REPAIRED);
            let name = Bytes::from(format!("cart:{key}").into_bytes());
            let all = self.replicas();
            let holds = |cores: &&Vec<&Leaderless>| {
                cores.iter().any(|core| !core.look(&name).standing.is_empty())
            };
            let of_key = all.values().find(holds).into_iter().flatten();
            for core in of_key.filter(|core| core.is_owner()) {
                let seen = core.look(&name).seen;
                let missed = context.split(',').filter_map(dot).find(|dot| !seen.contains(*dot));
                if let Some(missed) = missed {
                    return Err(format!(
                        "a read of cart:{key} found {missed:?}, and an owner lacks it still"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Whether somebody has more to do than to replace owners, and chooses the faults for it.
    fn is_operated(&self) -> bool {
        self.cutter.is_some() || self.usher.is_some()
    }

    /// Clients ask while things go wrong, until it is a run that says something.
    fn live(&mut self, faults: bool, moves: bool) {
        let (least, most) =
            if self.is_operated() { (1_500, 1_500) } else { (1_000, 1_000 * PATIENCE) };
        let mut rounds = 0;
        while rounds < least || faults && rounds < most && !says_something(self.operations) {
            rounds += 1;
            let pause = self.cluster.prng.range(1, 8);
            self.pass(Duration::from_millis(pause));
            self.act(!faults);
            if self.usher.is_some() {
                self.act(!faults); // Its lulls let all operations end.
            }
            if self.overlap || self.is_operated() {
                self.scan(!faults);
            }
            self.look_around();
            self.usher.iter_mut().for_each(|it| it.operate(&mut self.cluster, faults));
            self.cutter.iter_mut().for_each(|it| it.operate(&mut self.cluster, faults));
            if faults && !self.is_operated() && self.cluster.prng.chance(1, 60) {
                self.cluster.misfortune();
            }
            match rounds {
                300 if faults => self.cluster.crawl(),
                350 if faults => self.cluster.befall(&Fault::PowerOff),
                351 if faults => self.cluster.befall(&Fault::HealAll),
                _ => {}
            }
            if moves && self.cluster.prng.chance(1, 100) {
                self.operate();
            }
        }
    }

    /// What is there is what the books say.
    fn judge(&mut self) -> Result<(), String> {
        if let Some(lost) = self.laid.iter().find(|it| self.keeper(&format!("k{it}")).is_none()) {
            return Err(format!("cart:k{lost} was acknowledged, and is lost"));
        }
        for key in 0..KEYS {
            // Messages may still be lost: whoever misses an owner's answer then asks who stands in for it, and that is
            // nobody who has the key any more.
            let founders = self.cluster.founders();
            let anybody = *self.cluster.prng.pick(&founders);
            let (_, standing) = self.look(self.keeper(&key.to_string()).unwrap_or(anybody), key)?;
            self.books.read(key, &self.books.acked(key), &standing)?;
        }
        Ok(())
    }
}

/// Runs one seed of REPLICATION quorum.
pub(super) fn versions(
    seed: u64,
    Ordeal { faults, cuts, departures }: Ordeal,
    planted: Planted,
) -> Result<Counts, String> {
    let usual = QUORUMS[usize::try_from(seed / 4 % 4).expect("few")];
    let quorums = departures::quorums(seed).filter(|_| departures).unwrap_or(usual);
    // Some networks lose nothing by themselves: there, what a read sends has arrived soon.
    let rough = faults && seed.is_multiple_of(2);
    let moves = faults && seed / 16 % 2 == 1;
    let partitions = if (seed / 2).is_multiple_of(2) { 1 } else { 2 + seed / 8 % 7 };
    let scheme = if cuts { cuts::scheme(seed).into() } else { format!("PARTITIONS {partitions}") };
    let create =
        format!("KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum {quorums} {scheme}");
    let mut cluster = Cluster::new(seed, rough, &create, planted);
    let copies = if quorums.contains("W=1") { 1 } else { 2 };
    let mut clients = Clients {
        usher: departures.then(|| Usher::new(&mut cluster, copies)),
        cluster,
        partitions: usize::try_from(partitions).expect("few"),
        cutter: cuts.then(|| Cutter::new("cart")),
        read: BTreeMap::new(),
        books: Books::default(),
        overlap: quorums.contains("STRICT"),
        newest: quorums.contains("R=1 W=2 STRICT").then(Newest::default),
        monotonic: quorums.contains("repaired"),
        broken: None,
        operations: [0; 3],
        laid: BTreeSet::new(),
        scan: Scan::default(),
        scans: 0,
        moves: 0,
        hints: 0,
        tombstones: 0,
    };
    clients.live(faults, moves);
    clients.cluster.world.apply(&Fault::HealAll);
    if !rough && !moves && !clients.is_operated() && quorums.contains("R=3") {
        clients.repaired()?;
    }
    let struck = clients.usher.as_ref().map_or(Ok(0), |it| it.see_off(&mut clients.cluster))?;
    let took = clients.heal()?;
    if let Some(broken) = clients.broken {
        return Err(broken);
    }
    clients.judge()?;
    let [operations, answered, overlapping] = clients.operations;
    Ok(Counts::from([
        ("operations", operations),
        ("operations answered", answered),
        ("operations overlapping", overlapping),
        ("partitions", clients.partitions as u64),
        ("handovers", clients.cutter.map_or(0, |cutter| cutter.handovers())),
        ("backlogs", clients.cluster.backlogs),
        ("scans", clients.scans),
        ("newcomers", u64::from(clients.cluster.world.is_up(NEWCOMER))),
        ("nodes struck out", struck),
        ("owners replaced", clients.moves),
        ("hints", clients.hints),
        ("tombstones", clients.tombstones),
        ("milliseconds until replicas were equal", u64::try_from(took.as_millis()).unwrap_or(0)),
    ]))
}
