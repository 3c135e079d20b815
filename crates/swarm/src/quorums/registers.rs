//! One value for each key: what clients of all nodes wrote and read, as a history. Of REPLICATION abd it is
//! linearizable whatever happens, and whoever keeps the keys; of plain quorums it is not.

use super::cluster::{Cluster, NODES};
use super::cuts::Cutter;
use super::departures::Usher;
use super::{Counts, Ordeal, PATIENCE, error, says_something};
use check::Bytes;
use check::kv::{Command, Kv, KvOp, Reply};
use check::{Budget, Key, Model, Outcome, Verdict, linearizable};
use sim::Fault;
use stdx::{Duration, NodeId, NodeSet, Planted};

/// Who asked what when, and what came back.
pub type History = check::History<KvOp, Reply>;

const KEYS: u64 = 3;
/// A move is over so long after everything was healed.
const SETTLED: Duration = Duration::from_secs(20);

/// Registers whose clients rely on the order of a pipeline.
struct Pipelined;

impl Model for Pipelined {
    type Op = KvOp;
    type Result = Reply;
    type State = Option<Bytes>;

    fn initial(&self) -> Self::State {
        Kv.initial()
    }
    fn step(&self, state: &Self::State, op: &KvOp, result: Option<&Reply>) -> Option<Self::State> {
        Kv.step(state, op, result)
    }
    fn is_read(&self, op: &KvOp) -> bool {
        Kv.is_read(op)
    }
    fn is_pipelined(&self, _: &KvOp) -> bool {
        true
    }
    fn keys(&self, op: &KvOp) -> Vec<Key> {
        Kv.keys(op)
    }
    fn cannot_tell(&self, writer: &KvOp, op: &KvOp, result: Option<&Reply>) -> bool {
        Kv.cannot_tell(writer, op, result)
    }
}

/// What came back. What a node that went down was asked may have been done.
pub(super) fn outcome(text: Option<&str>) -> Result<Outcome<Reply>, String> {
    let Some(text) = text else { return Ok(Outcome::Unknown) };
    Ok(match text.split(' ').collect::<Vec<_>>()[..] {
        ["+OK"] => Outcome::Ok(Reply::Done),
        ["$-1"] => Outcome::Ok(Reply::Value(None)),
        [length, value] if length == format!("${}", value.len()) => {
            Outcome::Ok(Reply::Value(Some(Bytes::from(value.as_bytes()))))
        }
        _ => error(text)?,
    })
}

/// Notes what has come back since the last time.
fn hear(cluster: &mut Cluster<usize>, history: &mut History) -> Result<(), String> {
    for answer in std::mem::take(&mut cluster.answers) {
        match outcome(answer.text.as_deref())? {
            Outcome::Unknown => {}
            known => history.returned(answer.waits, answer.at.0, known),
        }
    }
    Ok(())
}

/// Clients of a keyspace `r`, which `create` declares, under the faults of a seed.
pub fn record(seed: u64, faults: bool, create: &str, planted: Planted) -> History {
    let mut cluster: Cluster<usize> = Cluster::new(seed, faults, create, planted);
    clients(&mut cluster, (faults, 1), &mut None, (&mut None, &mut None))
        .expect("replies that make sense")
}

/// An operator who has the keys moved, and what came of it.
struct Operator {
    /// The newest epoch that was seen, and its owners.
    epoch: u64,
    owners: NodeSet,
    replaced: u64,
}

impl Operator {
    /// Wants three others now and then, and sometimes thinks better of it.
    fn operate(&mut self, cluster: &mut Cluster<usize>) {
        let world = &cluster.world;
        let cores = world.ids().filter_map(|id| Some(world.core(id)?.registers().next()?.1));
        let newest = cores.map(|core| core.configuration()).max_by_key(|it| it.epoch);
        if let Some(newest) = newest.filter(|it| it.epoch > self.epoch || self.owners.is_empty()) {
            let staying = newest.owners.overlap(&self.owners);
            self.replaced += if self.owners.is_empty() { 0 } else { (3 - staying) as u64 };
            (self.epoch, self.owners) = (newest.epoch, newest.owners.clone());
        }
        let node = NodeId(cluster.prng.range(1, NODES));
        if !cluster.prng.chance(1, 25) || cluster.is_busy(node) {
            return;
        }
        let mut nodes: Vec<String> = (1..=NODES).map(|node| node.to_string()).collect();
        while nodes.len() > 3 {
            nodes.remove(cluster.prng.index(nodes.len()));
        }
        let what = match cluster.prng.below(8) {
            0 => "CANCEL".into(),
            _ => format!("TO {}", nodes.join(",")),
        };
        cluster.send(node, &format!("KEYSPACE MOVE r {what}"), None);
    }
}

fn clients(
    cluster: &mut Cluster<usize>,
    (faults, depth): (bool, u64),
    operator: &mut Option<Operator>,
    (cutter, usher): (&mut Option<Cutter>, &mut Option<Usher>),
) -> Result<History, String> {
    let rounds = if cutter.is_some() || usher.is_some() { 2_000 } else { 720 };
    let mut history = History::new();
    let says = |history: &History| {
        let counts = [history.len(), history.answered(), history.overlapping()];
        says_something(counts.map(|count| count as u64))
    };
    let (mut round, mut healed) = (0, None);
    while healed.is_none_or(|since| round < since + 80) {
        round += 1;
        let pause = cluster.prng.range(1, 14);
        cluster.pass(Duration::from_millis(pause));
        operator.iter_mut().for_each(|operator| operator.operate(cluster));
        hear(cluster, &mut history)?;
        usher.iter_mut().for_each(|usher| usher.operate(cluster, faults));
        if let Some(cutter) = cutter {
            cutter.operate(cluster, faults);
        } else if faults && usher.is_none() && cluster.prng.chance(1, 60) {
            cluster.misfortune();
        }
        let enough =
            round == rounds && !faults || round >= rounds && round % 80 == 0 && says(&history);
        if healed.is_none() && (enough || round == rounds * PATIENCE) {
            healed = Some(round);
            cluster.world.apply(&Fault::HealAll);
        }
        let (node, key) = (cluster.anywhere(), cluster.prng.below(KEYS));
        if cluster.is_busy(node) {
            continue;
        }
        let more = if depth > 1 { cluster.prng.below(depth) } else { 0 };
        let keys = (0..more).map(|_| cluster.prng.below(KEYS)).chain([key]).collect();
        ask(cluster, node, (keys, round * depth), &mut history);
    }
    Ok(history)
}

/// Clients go on while [disks crawl](Cluster::crawl), and then the power fails.
fn brownout(cluster: &mut Cluster<usize>, history: &mut History) -> Result<(), String> {
    /// Beyond all values that were written before.
    const FIRST: u64 = 1 << 32;
    cluster.crawl();
    for round in 0..cluster.prng.range(10, 60) {
        let (node, key) = (NodeId(cluster.prng.range(1, NODES)), cluster.prng.below(KEYS));
        if !cluster.is_busy(node) {
            ask(cluster, node, (vec![key], FIRST + round), history);
        }
        cluster.pass(Duration::from_millis(5));
        hear(cluster, history)?;
    }
    cluster.world.apply(&Fault::PowerOff);
    Ok(())
}

/// Reads or writes each of the keys in one pipeline; values count from `first`.
fn ask(
    cluster: &mut Cluster<usize>,
    node: NodeId,
    (keys, first): (Vec<u64>, u64),
    history: &mut History,
) {
    let (before, mut lines) = (history.len(), Vec::new());
    for (key, value) in keys.into_iter().zip(first..) {
        let key = format!("r:{key}");
        let (line, command) = if cluster.prng.chance(2, 3) {
            (format!("GET {key}"), Command::Get)
        } else {
            (
                format!("SET {key} {value}"),
                Command::Set(Bytes::from(value.to_string().into_bytes())),
            )
        };
        let number = history.invoked(node.0, KvOp::new(&key, command), cluster.world.now().0);
        lines.push((line, Some(number)));
    }
    if !cluster.pipe(node, lines) {
        history.operations.truncate(before); // Nobody was there to be asked.
    }
}

/// Soon after everything is healed no move is under way any more, and every node reads and writes. What they read is
/// judged with all else: a write that had no answer may show only now.
pub(super) fn serves(cluster: &mut Cluster<usize>, history: &mut History) -> Result<(), String> {
    cluster.world.apply(&Fault::HealAll);
    cluster.pass(SETTLED);
    hear(cluster, history)?;
    if let Some(way) = cluster.keyspace("r").and_then(|it| it.reshard.as_ref()) {
        return Err(format!("a handover does not end: {way:?}"));
    }
    let register = cluster.catalog().ok_or("no node is up")?.register().clone();
    for node in (1..=NODES).map(NodeId).filter(|it| !register.is_gone(*it)) {
        let last = format!("last{node}");
        let set = Command::Set(Bytes::from(last.as_bytes()));
        // Each is read before one is written, which would hide what was lost.
        let reads = (0..KEYS).map(|key| (key, Command::Get));
        for (key, command) in reads.chain([(0, set), (0, Command::Get)]) {
            let key = format!("r:{key}");
            let line = match command {
                Command::Get => format!("GET {key}"),
                _ => format!("SET {key} {last}"),
            };
            let begun = cluster.world.now().0;
            let number = history.invoked(node.0, KvOp::new(&key, command), begun);
            let answer = cluster.ask(node, &line);
            let known = outcome(answer.as_deref())?;
            if !matches!(known, Outcome::Ok(_)) {
                return Err(format!("node {node} after everything was healed: {answer:?}"));
            }
            history.returned(number, cluster.world.now().0, known);
        }
        let shown = cluster.ask(node, "KEYSPACE SHOW r").unwrap_or_default();
        if shown.contains(" move ") && !shown.contains(": done") && !shown.contains(": given up") {
            return Err(format!("a move does not end: {shown}"));
        }
    }
    Ok(())
}

/// Runs one seed of REPLICATION abd: whether the keyspace `r`, which `create` declares, is linearizable.
pub fn registers(
    seed: u64,
    faults: bool,
    create: &str,
    planted: Planted,
) -> Result<Counts, String> {
    judged(seed, Ordeal { faults, ..Ordeal::default() }, create, planted)
}

/// As [`registers`], through any ordeal.
pub(super) fn judged(
    seed: u64,
    Ordeal { faults, cuts, departures }: Ordeal,
    create: &str,
    planted: Planted,
) -> Result<Counts, String> {
    let mut cluster: Cluster<usize> = Cluster::new(seed, faults, create, planted);
    // In every other seed the keys move.
    let moves = faults && seed / 4 % 2 == 1;
    let (epoch, owners, replaced) = (0, NodeSet::new(), 0);
    let mut operator = moves.then_some(Operator { epoch, owners, replaced });
    let mut cutter = cuts.then(|| Cutter::new("r"));
    let mut usher = departures.then(|| Usher::new(&mut cluster, 2));
    // In every third, clients send pipelines.
    let depth = if seed % 3 == 2 { 16 } else { 1 };
    let mut history =
        clients(&mut cluster, (faults, depth), &mut operator, (&mut cutter, &mut usher))?;
    if faults {
        brownout(&mut cluster, &mut history)?;
    }
    let struck = usher.map_or(Ok(0), |usher| usher.see_off(&mut cluster))?;
    serves(&mut cluster, &mut history)?;
    match linearizable(&Pipelined, &history, Budget::default()) {
        Verdict::Ok => Ok(Counts::from([
            ("operations", history.len() as u64),
            ("operations answered", history.answered() as u64),
            ("operations overlapping", history.overlapping() as u64),
            ("handovers", cutter.map_or(0, |cutter| cutter.handovers())),
            ("nodes struck out", struck),
            ("owners replaced", operator.map_or(0, |operator| operator.replaced)),
        ])),
        Verdict::Violation(violation) => Err(format!("not linearizable: {}", violation.reason)),
        Verdict::Unknown { judged, of, .. } => Err(format!("no verdict: {judged} of {of} judged")),
    }
}
