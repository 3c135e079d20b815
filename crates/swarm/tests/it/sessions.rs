//! Session guarantees over quorums of one, where any replica may answer with anything it has. Clients wander: each
//! request goes to another node on another connection, and takes its session's token along. What they see is judged by
//! `check`, which knows nothing of tokens. With a guarantee left out its anomaly is there.

use check::txn::{Fate, Transactions};
use check::{Budget, Judgement, Level, Op, Value, session};
use node::{ConnId, Output, Request};
use sim::{Event, Fault, World, WorldConfig};
use std::collections::BTreeMap;
use stdx::{Duration, Mutant, NodeId, Planted, Prng};
use swarm::quorums::Nodes;
use wire::resp::Args;

const NODES: u64 = 3;
const CREATE: &str =
    "KEYSPACE CREATE k CONSISTENCY eventual REPLICATION quorum N=3 R=1 W=1 PARTIAL CONFLICT lww";
const KEYS: [&str; 3] = ["k:0", "k:1", "k:2"];
const GUARANTEES: [(&str, Level); 4] = [
    ("ryw", Level::ReadYourWrites),
    ("mr", Level::MonotonicReads),
    ("mw", Level::MonotonicWrites),
    ("wfr", Level::WritesFollowReads),
];

/// What a client has asked.
#[derive(Clone, Copy)]
enum Asked {
    Get(usize),
    MGet,
    Set(usize, i64),
}

/// One request under way, on a connection of its own.
struct Call {
    client: usize,
    asked: Asked,
    since: u64,
    heard: String,
}

struct Trial {
    world: World<Nodes>,
    nodes: u64,
    /// Whether keys go to other owners, and nodes crash and come back.
    restless: bool,
    /// Whether partitions are split and merged.
    cuts: bool,
    prng: Prng,
    conns: u64,
    calls: BTreeMap<(NodeId, ConnId), Call>,
    /// By client: what to begin its next request with.
    sessions: Vec<String>,
    history: Transactions,
    written: i64,
    seen: Seen,
}

/// What happened beside what was asked.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    behind: u64,
    /// Owners replaced.
    moves: usize,
    crashes: usize,
    /// Partitions that were split off.
    splits: u64,
}

impl Trial {
    fn new(seed: u64, guarantees: &str, planted: Planted) -> Trial {
        Trial::of(seed, (NODES, CREATE), guarantees, planted)
    }

    fn of(seed: u64, (nodes, create): (u64, &str), guarantees: &str, planted: Planted) -> Trial {
        let config = WorldConfig { nodes, ..WorldConfig::default() };
        let mut trial = Trial {
            world: World::new(seed, config, Nodes::new(nodes, planted)),
            nodes,
            restless: false,
            cuts: false,
            prng: Prng::new(seed),
            conns: 0,
            calls: BTreeMap::new(),
            sessions: vec![format!("ATOLL SESSION ON {guarantees}"); 4],
            history: Transactions::new(),
            written: 0,
            seen: Seen::default(),
        };
        trial.pass(Duration::from_secs(3));
        trial.send(NodeId(1), &[create]);
        trial.pass(Duration::from_secs(1));
        trial
    }

    fn pass(&mut self, span: Duration) {
        let until = self.world.now() + span;
        while let Some(event) = self.world.run_until(until) {
            swarm::quorums::assert_no_alarm(&event);
            match event {
                Event::Output { node, output: Output::Reply { conn, bytes, .. } } => {
                    self.hear((node, conn), &String::from_utf8_lossy(&bytes));
                }
                Event::Down { node, .. } => self.cut_off(node),
                _ => {}
            }
        }
    }

    /// Who waited for that node hears nothing more. What it wrote may be there or not, and its session goes on from
    /// where it was.
    fn cut_off(&mut self, node: NodeId) {
        self.seen.crashes += 1;
        let gone: Vec<Call> =
            self.calls.extract_if(.., |(at, _), _| *at == node).map(|(_, call)| call).collect();
        for call in gone {
            self.note(&call, &["-UNKNOWN".into()], self.world.now().0);
        }
    }

    /// None if the node is down.
    fn send(&mut self, node: NodeId, lines: &[&str]) -> Option<ConnId> {
        self.conns += 1;
        let conn = ConnId(self.conns);
        let words = |line: &&str| line.split(' ').map(str::as_bytes).collect::<Args>();
        let commands = lines.iter().map(words).collect();
        let open = Request::Open { conn, address: "10.0.0.1:1".into() };
        self.world.request(node, open).ok()?;
        self.world.request(node, Request::Commands { conn, commands }).ok()?;
        Some(conn)
    }

    /// A client that is not waiting asks somebody something.
    fn act(&mut self) {
        let client = self.prng.index(self.sessions.len());
        if self.calls.values().any(|call| call.client == client) {
            return;
        }
        let (node, key) = (NodeId(self.prng.range(1, self.nodes)), self.prng.index(KEYS.len()));
        let (line, asked) = match self.prng.below(10) {
            0..4 => (format!("GET {}", KEYS[key]), Asked::Get(key)),
            4..6 => (format!("MGET {}", KEYS.join(" ")), Asked::MGet),
            _ => {
                self.written += 1;
                (format!("SET {} {}", KEYS[key], self.written), Asked::Set(key, self.written))
            }
        };
        self.call((client, node), &line, asked);
    }

    fn call(&mut self, (client, node): (usize, NodeId), line: &str, asked: Asked) {
        let session = self.sessions[client].clone();
        let sent = self.send(node, &[&session, line, "ATOLL SESSION TOKEN"]);
        let Some(conn) = sent else { return };
        let since = self.world.now().0;
        self.calls.insert((node, conn), Call { client, asked, since, heard: String::new() });
    }

    fn hear(&mut self, from: (NodeId, ConnId), text: &str) {
        let Some(call) = self.calls.get_mut(&from) else { return };
        call.heard.push_str(text);
        let lines: Vec<&str> = call.heard.lines().collect();
        let token = lines.last().filter(|last| last.len() > 7 && lines.len() > 3);
        let Some(token) = token.filter(|token| token.bytes().all(|b| b.is_ascii_hexdigit())) else {
            return;
        };
        assert_eq!(lines[0], "+OK", "the session does not go on");
        self.sessions[call.client] = format!("ATOLL SESSION FROM {token}");
        let answer: Vec<String> = lines[1..lines.len() - 2].iter().map(|l| (*l).into()).collect();
        let call = self.calls.remove(&from).expect("just seen");
        self.note(&call, &answer, self.world.now().0);
    }

    /// Puts an answered call into the history.
    fn note(&mut self, call: &Call, answer: &[String], now: u64) {
        let keys = KEYS.map(|key| self.history.key(&key.as_bytes().into()));
        let refused = answer.first().is_some_and(|line| line.starts_with('-'));
        self.seen.behind += u64::from(refused && answer[0].starts_with("-BEHIND"));
        let mut values =
            answer.iter().filter(|line| !line.starts_with(['*', '$']) || *line == "$-1");
        let mut read = |key: usize, history: &mut Transactions| {
            let text = values.next().expect("a value for each key");
            let value = text.parse().map_or(Value::Nil, Value::Int);
            Op::Read { key: keys[key], value: Some(history.value(&value)) }
        };
        let ops = match call.asked {
            _ if refused && !matches!(call.asked, Asked::Set(..)) => return,
            Asked::Get(key) => vec![read(key, &mut self.history)],
            Asked::MGet => (0..KEYS.len()).map(|key| read(key, &mut self.history)).collect(),
            Asked::Set(key, value) => {
                let value = self.history.value(&Value::Int(value));
                vec![Op::Write { key: keys[key], value }]
            }
        };
        let unknown = refused && answer[0].starts_with("-UNKNOWN");
        let fate = match (unknown, refused) {
            (true, _) => Fate::Unknown,
            (false, true) => return, // Nothing was written.
            (false, false) => Fate::Committed,
        };
        let line = u32::try_from(self.history.txns.len() + 1).expect("few");
        self.history.push(call.client as u64, (call.since, now), fate, line, ops);
    }

    /// A node goes down or comes back, or one owner of the keys is replaced.
    fn stir(&mut self) {
        let node = NodeId(self.prng.range(1, self.nodes));
        match self.prng.below(4) {
            0 => self.world.apply(&Fault::Crash(node)),
            1 => self.world.apply(&Fault::Restart(node)),
            _ => {
                let known = self.world.core(node).and_then(|core| core.quorums().next());
                let Some(members) = known.map(|(_, core)| core.members()) else { return };
                let others: Vec<NodeId> = members.others.iter().collect();
                let mut owners: Vec<NodeId> = members.owners.iter().collect();
                if members.learner.is_some() || others.is_empty() {
                    return;
                }
                let place = self.prng.index(owners.len());
                owners[place] = *self.prng.pick(&others);
                let owners: Vec<String> = owners.iter().map(ToString::to_string).collect();
                self.send(node, &[&format!("KEYSPACE MOVE k TO {}", owners.join(","))]);
                self.seen.moves += 1;
            }
        }
    }

    /// Clients wander while nodes are cut off now and then.
    fn run(mut self) -> (Transactions, Seen) {
        for _ in 0..500 {
            let pause = self.prng.range(100, 20_000);
            self.pass(Duration::from_micros(pause));
            self.act();
            if self.restless && self.prng.chance(1, 20) {
                self.stir();
            }
            if self.cuts && self.prng.chance(1, 5) {
                let (verb, at) = (*self.prng.pick(&["SPLIT", "MERGE"]), self.prng.range(1, 2));
                self.send(NodeId(1), &[&format!("KEYSPACE {verb} k AT {at}")]);
                let newest = self.world.core(NodeId(1)).and_then(|core| core.quorums().last());
                self.seen.splits = self.seen.splits.max(newest.map_or(0, |(group, _)| group - 2));
            }
            if self.prng.chance(1, 80) {
                let alone = NodeId(self.prng.range(1, self.nodes));
                let cut = Fault::Isolate([alone].into_iter().collect());
                let fault = if self.prng.chance(1, 2) { cut } else { Fault::HealAll };
                self.world.apply(&fault);
            }
        }
        self.world.apply(&Fault::HealAll);
        self.pass(Duration::from_secs(5));
        assert!(self.calls.is_empty(), "a client has no answer");
        self.history.sort();
        (self.history, self.seen)
    }
}

fn judge(seed: u64, guarantees: &str, planted: Planted, level: Level) -> Judgement {
    let (history, _) = Trial::new(seed, guarantees, planted).run();
    session::judge(&history, level, &mut Budget::default())
}

#[test]
fn sessions_have_what_they_chose() {
    let (mut calls, mut behind) = (0, 0);
    for seed in 0..8 {
        let (history, refused) = Trial::new(seed, "ryw mr mw wfr", Planted::NONE).run();
        for (name, level) in GUARANTEES {
            let judgement = session::judge(&history, level, &mut Budget::default());
            assert_eq!(judgement, Judgement::Holds, "{name}, seed {seed}");
        }
        calls += history.txns.len();
        behind += refused.behind;
    }
    println!(
        "{calls} calls; {behind} more would have been older than the session, and were refused"
    );
    assert!(calls > 1_500 && behind > 5, "{calls} calls, {behind} refused");
}

/// Without each guarantee, and with the three others, some seed shows its anomaly.
#[test]
fn without_a_guarantee_its_anomaly_is_there() {
    for (name, level) in GUARANTEES {
        let others = GUARANTEES.iter().filter(|(other, _)| *other != name).map(|(name, _)| *name);
        let others = others.collect::<Vec<_>>().join(" ");
        let shows =
            |seed| matches!(judge(seed, &others, Planted::NONE, level), Judgement::Fails(_));
        let seed = crate::recorded::seed("without", level, 0..2_000, shows);
        assert_eq!(judge(seed, "ryw mr mw wfr", Planted::NONE, level), Judgement::Holds);
    }
}

#[test]
fn a_write_that_forgets_what_came_before_is_found() {
    // Monotonic reads would hide it most of the time: replicas hear of a client's writes in their order.
    let fails = |seed: &u64, planted| {
        let judgement = judge(*seed, "mw wfr", planted, Level::MonotonicWrites);
        matches!(judgement, Judgement::Fails(_))
    };
    let found = (0..100).find(|seed| fails(seed, Planted::one(Mutant::ForgetBefore)));
    let found = found.expect("a seed finds it");
    println!("ForgetBefore: seeds needed {}", found + 1);
    assert!(!fails(&found, Planted::NONE));
}

/// What binds one key holds across partitions, on a token that speaks of each of them.
#[test]
fn a_session_knows_what_it_has_met_of_each_partition() {
    let create = format!("{CREATE} PARTITIONS 3 PARTITION BY range AT 1,2");
    let run = |seed, planted| {
        let (history, _) = Trial::of(seed, (NODES, &create), "ryw mr", planted).run();
        let levels = [Level::ReadYourWrites, Level::MonotonicReads];
        levels.map(|level| session::judge(&history, level, &mut Budget::default()))
    };
    for seed in 0..8 {
        assert_eq!(run(seed, Planted::NONE), [Judgement::Holds, Judgement::Holds], "seed {seed}");
    }
    let fails = |seed: &u64| {
        let found = run(*seed, Planted::one(Mutant::SessionAstray));
        found.iter().any(|judgement| matches!(judgement, Judgement::Fails(_)))
    };
    let found = (0..100).find(fails).expect("a seed finds it");
    println!("SessionAstray: seeds needed {}", found + 1);
}

/// A token names writes, not replicas: it goes on when the keys have other owners, and when nodes have been down.
#[test]
fn a_session_outlives_owners_and_restarts() {
    let (mut calls, mut moves, mut crashes) = (0, 0, 0);
    for seed in 0..8 {
        let mut trial = Trial::of(seed, (5, CREATE), "ryw mr mw wfr", Planted::NONE);
        trial.restless = true;
        let (history, stirred) = trial.run();
        for (name, level) in GUARANTEES {
            let judgement = session::judge(&history, level, &mut Budget::default());
            assert_eq!(judgement, Judgement::Holds, "{name}, seed {seed}");
        }
        calls += history.txns.len();
        moves += stirred.moves;
        crashes += stirred.crashes;
    }
    println!("{calls} calls, {moves} owners replaced, {crashes} crashes");
    assert!(calls > 1_000 && moves > 10 && crashes > 10, "{calls} {moves} {crashes}");
}

/// Nor does it name keys: it goes on when they are in another partition, whoever stands in for its owners.
#[test]
fn a_session_outlives_splits_and_merges() {
    let create = CREATE.replace("PARTIAL", "SLOPPY");
    let mut splits = 0;
    for seed in 0..16 {
        let trial = Trial::of(seed, (5, &create), "ryw mr", Planted::NONE);
        let (history, seen) = Trial { cuts: true, ..trial }.run();
        for level in [Level::ReadYourWrites, Level::MonotonicReads] {
            let judgement = session::judge(&history, level, &mut Budget::default());
            assert_eq!(judgement, Judgement::Holds, "{level:?}, seed {seed}");
        }
        splits += seen.splits;
    }
    assert!(splits > 32, "{splits}");
}

/// Client 0 still reads its writes after these steps, which node 1 takes cut off. Clocks differ by the seed, and that
/// of node 2 is `behind` by so many microseconds more.
fn reads_its_writes_after(behind: i64, steps: &[((usize, NodeId), &str, Asked)]) {
    for seed in 0..16 {
        let mut trial = Trial::new(seed, "ryw", Planted::NONE);
        trial.world.apply(&Fault::Isolate([NodeId(1)].into_iter().collect()));
        trial.world.apply(&Fault::ClockJump(NodeId(2), -behind));
        for (who, line, asked) in steps {
            trial.call(*who, line, *asked);
            while !trial.calls.is_empty() {
                trial.pass(Duration::from_millis(1));
            }
        }
        trial.world.apply(&Fault::HealAll);
        trial.pass(Duration::from_secs(5));
        trial.call((0, NodeId(3)), "GET k:0", Asked::Get(0));
        trial.pass(Duration::from_secs(1));
        let judgement =
            session::judge(&trial.history, Level::ReadYourWrites, &mut Budget::default());
        assert_eq!(judgement, Judgement::Holds, "seed {seed}");
    }
}

/// The second write goes to a node that has not heard of the first, and whose clock is behind in every other seed.
#[test]
fn a_write_never_loses_to_an_earlier_one_of_its_session() {
    let first = ((0, NodeId(1)), "SET k:0 1", Asked::Set(0, 1));
    reads_its_writes_after(0, &[first, ((0, NodeId(2)), "SET k:0 2", Asked::Set(0, 2))]);
}

/// Another has written what the session reads; then it writes at a node that has not heard of that.
#[test]
fn nor_to_what_its_session_has_read() {
    let steps = [
        ((1, NodeId(1)), "SET k:0 1", Asked::Set(0, 1)),
        ((0, NodeId(1)), "GET k:0", Asked::Get(0)),
        ((0, NodeId(2)), "SET k:0 2", Asked::Set(0, 2)),
    ];
    reads_its_writes_after(150_000, &steps);
}
