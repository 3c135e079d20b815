//! Five whole nodes with a keyspace over quorums beside Raft's: clients write at every node while nodes crash, the
//! power fails and the network is cut. When all is healed the replicas must hold the same, and what the clients' own
//! books say.

use leaderless::Leaderless;
use node::contract::{Contract, QuorumMode, Replication};
use node::{ConnId, GroupId, Node, Output, Request};
use sim::{Event, Fault, World, WorldConfig};
use std::collections::{BTreeMap, BTreeSet};
use stdx::{Duration, NodeId, NodeSet, Prng};
use swarm::quorums::{Books, NODES, Nodes};
use wire::resp::Args;

const SLOPPY: &str = "CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 SLOPPY";

/// What a client waits for.
enum Waits {
    Read { key: u64, floor: BTreeSet<u64> },
    Write { number: u64 },
    Other,
}

pub(super) struct Cluster {
    pub world: World<Nodes>,
    owners: usize,
    partitions: usize,
    /// Whether a read meets every write that was acknowledged before it.
    overlap: bool,
    prng: Prng,
    /// By connection: one on each node, with what it waits for.
    waits: BTreeMap<(NodeId, ConnId), Waits>,
    last: BTreeMap<NodeId, String>,
    conns: BTreeMap<NodeId, u64>,
    /// What each node's client last read of a key: what to say, and the numbers it stands for.
    read: BTreeMap<(NodeId, u64), (String, BTreeSet<u64>)>,
    books: Books,
}

impl Cluster {
    /// With a keyspace `cart` that goes on wherever it can.
    pub(super) fn sloppy(config: WorldConfig) -> Cluster {
        Cluster::new(1, config, &contract(SLOPPY))
    }

    fn new(seed: u64, config: WorldConfig, contract: &Contract) -> Cluster {
        let Replication::Quorum { n, mode, .. } = contract.replication else {
            panic!("`{contract}` is not over quorums");
        };
        let config = WorldConfig { nodes: NODES, ..config };
        let mut cluster = Cluster {
            world: World::new(seed, config, Nodes::new(NODES, config.planted)),
            owners: n.into(),
            partitions: usize::try_from(contract.partitions).expect("few"),
            overlap: mode == QuorumMode::Strict,
            prng: Prng::new(seed),
            waits: BTreeMap::new(),
            last: BTreeMap::new(),
            conns: BTreeMap::new(),
            read: BTreeMap::new(),
            books: Books::default(),
        };
        cluster.pass(Duration::from_secs(3));
        // On a rough network nobody may know at first whether it was declared.
        let create = format!("KEYSPACE CREATE cart {contract}");
        let said =
            (0..10).map(|_| cluster.ask(NodeId(1), &create)).find(|it| !it.contains("UNKNOWN"));
        let said = said.expect("a majority is up");
        assert!(said == "+OK" || said.contains("exists"), "{create}: {said}");
        cluster.pass(Duration::from_secs(1));
        cluster
    }

    pub(super) fn pass(&mut self, span: Duration) {
        let until = self.world.now() + span;
        while let Some(event) = self.world.run_until(until) {
            self.hear(event);
        }
    }

    fn hear(&mut self, event: Event<Node>) {
        swarm::quorums::assert_no_alarm(&event);
        match event {
            Event::Output { node, output: Output::Reply { conn, bytes, .. } } => {
                let text =
                    String::from_utf8_lossy(&bytes).replace("\r\n", " ").trim_end().to_string();
                match self.waits.remove(&(node, conn)) {
                    Some(Waits::Read { key, floor }) => self.heard(node, (key, &floor), &text),
                    Some(Waits::Write { number }) => {
                        self.books.answered(number, &text).unwrap();
                    }
                    Some(Waits::Other) => _ = self.last.insert(node, text),
                    None => {}
                }
            }
            Event::Down { node, .. } => {
                // Numbers go on: a node that is up again may have been asked before this was heard.
                self.waits.retain(|(at, _), _| *at != node);
            }
            Event::Output { .. } | Event::Up { .. } | Event::Token(_) => {}
        }
    }

    /// `*3 $7 4.1,6.1 $1 7 $1 9`; else it was refused.
    fn heard(&mut self, node: NodeId, (key, floor): (u64, &BTreeSet<u64>), text: &str) {
        let words: Vec<&str> = text.split(' ').collect();
        if words[0].starts_with('*') {
            let numbers = words[3..].iter().skip(1).step_by(2);
            let numbers = numbers.map(|word| word.parse().expect("only numbers are written"));
            let standing = numbers.collect();
            self.books.read(key, floor, &standing).unwrap();
            self.read.insert((node, key), (words[2].into(), standing));
        }
    }

    fn send(&mut self, node: NodeId, line: &str, waits: Waits) {
        let conn = ConnId(*self.conns.entry(node).or_insert(0));
        if self.waits.contains_key(&(node, conn)) {
            return;
        }
        let conn = ConnId(conn.0 + 1);
        self.conns.insert(node, conn.0);
        let address = "10.0.0.1:1".into();
        let args = line.split(' ').map(str::as_bytes).collect::<Args>();
        let opened = self.world.request(node, Request::Open { conn, address }).is_ok();
        let commands = vec![args];
        if opened && self.world.request(node, Request::Commands { conn, commands }).is_ok() {
            self.waits.insert((node, conn), waits);
        }
    }

    /// Asks, and waits for the answer.
    pub(super) fn ask(&mut self, node: NodeId, line: &str) -> String {
        self.last.remove(&node);
        // What it was asked before is answered first, or given up.
        while self.waits.keys().any(|(at, _)| *at == node) {
            self.pass(Duration::from_millis(100));
        }
        self.send(node, line, Waits::Other);
        let until = self.world.now() + Duration::from_secs(10);
        while !self.last.contains_key(&node) {
            let event =
                self.world.run_until(until).unwrap_or_else(|| panic!("no answer to {line}"));
            self.hear(event);
        }
        self.last.remove(&node).expect("just seen")
    }

    /// Somebody reads, or writes having seen what it last read.
    fn act(&mut self) {
        let (node, key) = (NodeId(self.prng.range(1, NODES)), self.prng.below(4));
        if self.prng.chance(1, 2) {
            let floor = if self.overlap { self.books.acked(key) } else { BTreeSet::new() };
            let waits = Waits::Read { key, floor };
            return self.send(node, &format!("ATOLL CONTEXT cart:{key}"), waits);
        }
        let number = self.books.number();
        let (context, saw) =
            self.read.remove(&(node, key)).unwrap_or(("-".into(), BTreeSet::new()));
        let line = match self.prng.chance(1, 4) {
            true => format!("ATOLL WITH CONTEXT={context} DEL cart:{key}"),
            false => format!("ATOLL WITH CONTEXT={context} SET cart:{key} {number}"),
        };
        let deletes = line.contains(" DEL ");
        let before = self.waits.len();
        self.send(node, &line, Waits::Write { number });
        // One that was not taken was not made.
        if self.waits.len() > before {
            self.books.sent(key, saw, deletes);
        }
    }

    fn misfortune(&mut self) -> Fault {
        let node = NodeId(self.prng.range(1, NODES));
        match self.prng.below(8) {
            0 | 1 => Fault::Crash(node),
            2 | 3 => Fault::Restart(node),
            4 | 5 => {
                let away = (1..=NODES).map(NodeId).filter(|_| self.prng.chance(2, 5));
                Fault::Isolate(away.collect::<NodeSet>())
            }
            6 => Fault::PowerOff,
            _ => Fault::HealAll,
        }
    }

    /// The replicas of each partition on all nodes that are up.
    fn replicas(&self) -> BTreeMap<GroupId, Vec<&Leaderless>> {
        let mut all: BTreeMap<GroupId, Vec<&Leaderless>> = BTreeMap::new();
        let nodes = self.world.ids().filter_map(|id| self.world.core(id));
        let here = nodes.flat_map(|node| node.quorums());
        here.for_each(|(group, core)| all.entry(group).or_default().push(core));
        all
    }

    fn converged(&self) -> bool {
        let state = |core: &Leaderless| {
            let keys = core.keys().map(|(key, known)| (key.clone(), known.standing.clone()));
            (keys.collect::<Vec<_>>(), core.clock().clone())
        };
        let idle = |core: &Leaderless| {
            let counts = core.counts();
            counts.hints + counts.tombstones + counts.unsettled + counts.operations == 0
        };
        let equal = |cores: &Vec<&Leaderless>| {
            let owners = cores.iter().filter(|core| core.is_owner());
            let all: Vec<_> = owners.map(|core| state(core)).collect();
            cores.len() as u64 == NODES
                && all.len() == self.owners
                && all.iter().all(|state| *state == all[0])
                && cores.iter().all(|core| idle(core))
        };
        let all = self.replicas();
        all.len() == self.partitions && all.values().all(equal)
    }

    /// Everything mends, and soon all hold the same; how long it took.
    fn heal(&mut self) -> Duration {
        self.world.apply(&Fault::HealAll);
        let since = self.world.now();
        while !self.converged() {
            let took = self.world.now().since(since);
            assert!(took < Duration::from_secs(120), "they do not converge");
            self.pass(Duration::from_millis(100));
        }
        self.world.now().since(since)
    }

    /// What the owners hold, all the same. A client may be answered by one that stood in, and knows less.
    fn held(&self, key: u64) -> BTreeSet<u64> {
        let name = format!("cart:{key}").as_bytes().into();
        let all = self.replicas();
        let owners = all.values().filter_map(|cores| cores.iter().find(|core| core.is_owner()));
        // One partition has it, the others know nothing of it.
        let known = owners.map(|owner| owner.look(&name).standing);
        let standing = known.reduce(|one, other| if one.is_empty() { other } else { one });
        let standing = standing.expect("there is one owner at least");
        let values = standing.values().filter_map(|version| version.value.as_ref());
        let numbers = values.map(|value| String::from_utf8_lossy(value).parse());
        numbers.collect::<Result<_, _>>().expect("only numbers are written")
    }

    /// What is there is what the books say.
    fn judge(&mut self) {
        for key in 0..4 {
            let node = NodeId(self.prng.range(1, NODES));
            let text = self.ask(node, &format!("ATOLL WITH R={} GET cart:{key}", self.owners));
            assert!(!text.starts_with("-CLUSTERDOWN"), "{text}");
            self.books.read(key, &self.books.acked(key), &self.held(key)).unwrap();
        }
    }
}

fn contract(words: &str) -> Contract {
    node::contract::parse(&[words], NODES as u16).expect("a valid contract")
}

#[test]
fn both_sides_of_a_cut_go_on_where_that_was_chosen() {
    let mut cluster = Cluster::new(1, WorldConfig::default(), &contract(SLOPPY));
    // The side of one owner: whoever else is there stands in.
    let owners = cluster.ask(NodeId(1), "KEYSPACE SHOW cart");
    let owners: Vec<u64> = owners.split("owners $5 ").nth(1).expect("a row")[..5]
        .split(' ')
        .map(|word| word.parse().expect("a node"))
        .collect();
    let other = (1..=NODES).rfind(|node| !owners.contains(node)).expect("two own nothing");
    let (few, with, many) = (NodeId(other), NodeId(owners[2]), NodeId(owners[0]));
    assert_eq!(cluster.ask(few, "SET cart:0 both"), "+OK");
    assert_eq!(cluster.ask(few, "SET a 1"), "+OK");
    cluster.world.apply(&Fault::Isolate([few, with].into_iter().collect()));
    cluster.pass(Duration::from_secs(1));
    assert_eq!(cluster.ask(few, "GET cart:0"), "$4 both");
    assert_eq!(cluster.ask(few, "SET cart:0 few"), "+OK");
    assert_eq!(cluster.ask(few, "GET cart:0"), "$3 few");
    assert_eq!(cluster.ask(many, "SET cart:0 many"), "+OK");
    assert_eq!(cluster.ask(many, "SET a 2"), "+OK");
    let raft = cluster.ask(few, "GET a");
    assert!(raft.starts_with("-CLUSTERDOWN no quorum"), "{raft}");
    let took = cluster.heal();
    assert!(took < Duration::from_secs(20), "it took {took:?} to converge");
    let all = cluster.ask(few, "ATOLL CONTEXT cart:0");
    assert!(all.contains("few") && all.contains("many") && !all.contains("both"), "{all}");
    assert_eq!(cluster.ask(few, "GET a"), "$1 2");
}

/// Misfortunes and clients of one seed; how many writes were acknowledged, and how long the replicas took to converge.
fn run(seed: u64, contract: &Contract) -> (usize, Duration) {
    let mut config = WorldConfig::rough(&mut Prng::new(seed));
    config.disk.fail_ppm = 0;
    let mut cluster = Cluster::new(seed, config, contract);
    for _ in 0..400 {
        let pause = cluster.prng.range(1, 40);
        cluster.pass(Duration::from_millis(pause));
        cluster.act();
        if cluster.prng.chance(1, 25) {
            let fault = cluster.misfortune();
            cluster.world.apply(&fault);
        }
    }
    let took = cluster.heal();
    cluster.judge();
    ((0..4).map(|key| cluster.books.acked(key).len()).sum(), took)
}

/// One seed with a keyspace of this contract: nothing acknowledged is lost, a read meets what it must, replicas
/// converge; or why not.
pub(crate) fn kept(contract: &Contract, seed: u64) -> Result<(usize, Duration), String> {
    std::panic::catch_unwind(|| run(seed, contract)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let why = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no text");
        format!("`{contract}`, seed {seed}: {why}")
    })
}

#[test]
fn nothing_acknowledged_is_lost_and_replicas_converge() {
    let sloppy = contract(SLOPPY);
    let runs = (0..40).map(|seed| kept(&sloppy, seed)).collect::<Result<Vec<_>, _>>();
    let runs = runs.unwrap_or_else(|why| panic!("{why}"));
    let acked: usize = runs.iter().map(|(acked, _)| acked).sum();
    let slowest = runs.iter().map(|(_, took)| *took).max().expect("some");
    println!("{acked} writes acknowledged; at most {slowest:?} to converge");
    assert!(acked > 1_000, "{acked}");
}
