//! Five whole nodes, and one client at each. A sixth may join them.

use node::{
    Address, CATALOG_GROUP, Catalog, Config, ConnId, Invitation, Keyspace, Letter, Newcomer, Node,
    OpenError, Output, Request, TablesConfig,
};
use sim::{Boot, BootFailed, Booted, Event, Fault, Start, World, WorldConfig};
use std::collections::{BTreeMap, VecDeque};
use stdx::{Duration, Instant, NodeId, NodeSet, Planted, Prng, WallClock};
use storage::{Log, LogConfig};
use wire::resp::{Args, Incoming, Reply, ReplyParser};

/// So many.
pub const NODES: u64 = 5;
/// The number of the node that may join.
pub(super) const NEWCOMER: NodeId = NodeId(NODES + 1);
/// Longer than any request may take.
const PATIENCE: Duration = Duration::from_secs(10);
/// Nodes that found a cluster, and how they start.
#[derive(Clone, Debug)]
pub struct Nodes {
    count: u64,
    planted: Planted,
    chunk_bytes: usize,
    /// Of the one that joins later.
    invitation: Option<Invitation>,
}

impl Nodes {
    /// So many, and the bug that a test plants, if any.
    pub fn new(count: u64, planted: Planted) -> Nodes {
        Nodes { count, planted, chunk_bytes: 4096, invitation: None }
    }
}

fn config(node: NodeId, of: &Nodes) -> Config {
    let founds = node.0 <= of.count;
    Config {
        cluster: "quorums".into(),
        node: if founds { node } else { NodeId(0) },
        members: if founds { crate::members(of.count) } else { Vec::new() },
        address: Address::default(),
        invitation: of.invitation.clone().filter(|_| !founds),
        zone: String::new(),
        request_timeout: Duration::from_secs(2),
        clients: node::ClientsConfig { is_ordered_by_key: node.0 % 2 == 1, ..Default::default() },
        max_value: 1 << 20,
        election: (Duration::from_millis(300), Duration::from_millis(600)),
        usual_election: None,
        heartbeat: Duration::from_millis(50),
        crowd: node::CROWD,
        detector: node::Detector::default(),
        replace_after: None,
        rebalance: false,
        snapshot_bytes: 16 << 10,
        transfer_rate: 0,
        chunk_bytes: of.chunk_bytes,
        default_contract: None,
        misses: (0, 1),
        tables: TablesConfig::default(),
        sizes: Default::default(),
        level: node::LEVEL,
        version: "test",
        started: WallClock(0),
        planted: of.planted,
    }
}

impl Boot for Nodes {
    type Core = Node;

    fn boot(&mut self, start: Start) -> Result<Booted<Node>, BootFailed> {
        if start.node.0 > self.count && self.invitation.is_none() {
            let disk = Some(Box::new(start.disk));
            return Err(BootFailed { reason: crate::boot::AWAITED.into(), disk });
        }
        let failed = |reason: String| BootFailed { reason, disk: None };
        let log = LogConfig { segment_bytes: 64 << 10, ..LogConfig::default() };
        let opened = Log::open(start.disk, log).map_err(|error| failed(error.to_string()))?;
        let recovered = opened.1.next;
        let node = node::start(
            opened,
            config(start.node, self),
            start.now,
            start.rng,
            None,
            &mut |_, _| {},
        );
        let node = node.map_err(|error| failed(error.to_string()))?;
        assert!(!node.events.iter().any(is_alarm), "{:?}", node.events);
        let durable = node.host.durable();
        Ok(Booted { core: node.host.into_core(), log: node.log, recovered, durable })
    }
}

fn is_alarm(told: &node::Event) -> bool {
    use node::Event::{Damaged, Diverged, MessageDamaged, NoMajority, PeerRefused, SumWrong};
    matches!(
        told,
        Damaged { .. }
            | Diverged { .. }
            | MessageDamaged { .. }
            | NoMajority { .. }
            | PeerRefused { .. }
            | SumWrong { .. }
    )
}

/// Panics if a node stops, does not start or calls for its operator: no fault of these worlds is a reason to.
pub fn assert_no_alarm(event: &Event<Node>) {
    match event {
        Event::Output { node, output: Output::Stop(why) }
        | Event::Down { node, why: sim::Why::BootFailed(why) } => {
            assert!(why == crate::boot::AWAITED, "node {node} is down for good: {why}");
        }
        Event::Output { node, output: Output::Dismissed } => panic!("node {node} is dismissed"),
        Event::Output { node, output: Output::Event(told) } => {
            assert!(!is_alarm(told), "node {node}: {told:?}");
        }
        _ => {}
    }
}

/// Who ends, or does not start, because it was struck out.
fn dismissed(event: &Event<Node>) -> Option<NodeId> {
    match event {
        Event::Output { node, output: Output::Dismissed } => Some(*node),
        Event::Down { node, why: sim::Why::BootFailed(why) } => {
            (*why == OpenError::Dismissed.to_string()).then_some(*node)
        }
        _ => None,
    }
}

/// Who is not heard, because it was struck out.
fn refused(event: &Event<Node>) -> Option<NodeId> {
    let Event::Output { output: Output::Event(told), .. } = event else { return None };
    let node::Event::PeerRefused { peer, reason } = told else { return None };
    reason.contains("struck out").then_some(*peer)
}

/// An answer to what `W` says.
pub(super) struct Answer<W> {
    pub(super) node: NodeId,
    pub(super) at: Instant,
    pub(super) waits: W,
    /// `+OK`, `$4 milk`; none if the node went down first.
    pub(super) text: Option<String>,
}

/// So many replies, each as one line. Only the last may be an array.
fn replies(text: &str, count: usize) -> impl Iterator<Item = String> {
    let mut lines = text.split("\r\n").peekable();
    (1..=count).map(move |nth| {
        let is_bulk = lines.peek().is_some_and(|it| it.starts_with('$') && *it != "$-1");
        let length = if nth == count { usize::MAX } else { 1 + usize::from(is_bulk) };
        lines.by_ref().take(length).collect::<Vec<_>>().join(" ").trim_end().into()
    })
}

/// Five nodes with one keyspace over quorums. A client at each asks one thing at a time, and `W` says what it waits
/// for.
#[expect(missing_debug_implementations, reason = "a whole cluster is not for printing")]
pub struct Cluster<W> {
    /// The nodes, their disks and their network.
    pub world: World<Nodes>,
    pub(super) prng: Prng,
    /// Links that carry little while there are faults; how often values were seen to wait for one.
    narrow: Vec<Fault>,
    pub(super) backlogs: u64,
    /// One connection on each node, with what it waits for; none is [`Cluster::ask`].
    waits: BTreeMap<(NodeId, ConnId), VecDeque<Option<W>>>,
    last: BTreeMap<NodeId, String>,
    conns: BTreeMap<NodeId, u64>,
    /// Whether a newcomer has ever asked to be let in.
    knocked: bool,
    /// Where the newcomer has asked to be let in.
    door: Option<(NodeId, ConnId)>,
    /// Founders that may be taken out, and end then.
    pub(super) leavers: NodeSet,
    /// Those that nobody has taken yet.
    pub(super) answers: Vec<Answer<W>>,
}

impl<W> Cluster<W> {
    /// With one keyspace declared. With `faults` network, disks and clocks are as bad as the seed says; every fifth
    /// seed has narrow links.
    pub fn new(seed: u64, faults: bool, create: &str, planted: Planted) -> Cluster<W> {
        let mut config = WorldConfig::default();
        if faults {
            config = WorldConfig::rough(&mut Prng::new(seed));
            config.disk.fail_ppm = 0;
        }
        if !faults || seed % 5 != 4 {
            return Cluster::within(seed, config, create, planted);
        }
        // Values are short, and only what is beyond a chunk waits for room.
        let nodes = Nodes { chunk_bytes: 128, ..Nodes::new(NODES, planted) };
        let narrow = crate::schedule::narrow_links(NODES, &mut Prng::new(seed).fork(10));
        Cluster { narrow, ..Cluster::of(seed, config, create, nodes) }
    }

    /// In such a world, but for the number of its nodes.
    pub fn within(seed: u64, config: WorldConfig, create: &str, planted: Planted) -> Cluster<W> {
        Cluster::of(seed, config, create, Nodes::new(NODES, planted))
    }

    fn of(seed: u64, config: WorldConfig, create: &str, nodes: Nodes) -> Cluster<W> {
        let config = WorldConfig { nodes: NEWCOMER.0, ..config };
        let mut cluster = Cluster {
            world: World::new(seed, config, nodes),
            narrow: Vec::new(),
            backlogs: 0,
            prng: Prng::new(seed),
            waits: BTreeMap::new(),
            last: BTreeMap::new(),
            conns: BTreeMap::new(),
            knocked: false,
            door: None,
            leavers: NodeSet::new(),
            answers: Vec::new(),
        };
        cluster.pass(Duration::from_secs(3));
        let declared = cluster.ask(NodeId(1), create);
        // On a rough network the outcome may be unknown: it is asked again until it is there.
        let is_there = |said: Option<String>| {
            said.is_some_and(|it| it == "+OK" || it.contains("exists already"))
        };
        let again = |_| {
            cluster.pass(PATIENCE);
            is_there(cluster.ask(NodeId(1), create))
        };
        assert!(is_there(declared.clone()) || (0..3).any(again), "{create}: {declared:?}");
        cluster.pass(Duration::from_secs(1));
        cluster
    }

    /// Time passes.
    pub fn pass(&mut self, span: Duration) {
        let until = self.world.now() + span;
        while let Some(event) = self.world.run_until(until) {
            self.hear(event);
        }
    }

    fn hear(&mut self, event: Event<Node>) {
        if let Some(node) = dismissed(&event).filter(|node| self.leavers.contains(*node)) {
            return self.world.crash_stop(node);
        }
        if !refused(&event).is_some_and(|node| self.leavers.contains(node)) {
            assert_no_alarm(&event);
        }
        let at = self.world.now();
        match event {
            Event::Output { node, output: Output::Reply { conn, bytes, .. } }
                if self.door == Some((node, conn)) =>
            {
                self.door = None;
                self.let_in(&bytes);
            }
            Event::Output { node, output: Output::Reply { conn, bytes, answered, .. } } => {
                for text in replies(&String::from_utf8_lossy(&bytes), answered) {
                    match self.waits.get_mut(&(node, conn)).and_then(VecDeque::pop_front) {
                        Some(Some(waits)) => {
                            self.answers.push(Answer { node, at, waits, text: Some(text) });
                        }
                        Some(None) => _ = self.last.insert(node, text),
                        None => {}
                    }
                }
                self.waits.retain(|_, waits| !waits.is_empty());
            }
            Event::Down { node, .. } => {
                // Numbers go on: a node that is up again may have been asked before this was heard.
                if self.door.is_some_and(|(at, _)| at == node) {
                    self.door = None; // That connection is closed.
                }
                let gone = self.waits.extract_if(.., |(there, _), _| *there == node);
                let gone = gone.flat_map(|(_, waits)| waits).flatten();
                self.answers.extend(gone.map(|waits| Answer { node, at, waits, text: None }));
            }
            Event::Output { .. } | Event::Up { .. } | Event::Token(_) => {}
        }
    }

    /// Whether a client there waits for an answer.
    pub(super) fn is_busy(&self, node: NodeId) -> bool {
        self.waits.keys().any(|(at, _)| *at == node)
    }

    /// False if the node is down: then nothing was asked.
    pub(super) fn send(&mut self, node: NodeId, line: &str, waits: Option<W>) -> bool {
        self.pipe(node, vec![(line.into(), waits)])
    }

    /// The same with a pipeline.
    pub(super) fn pipe(&mut self, node: NodeId, lines: Vec<(String, Option<W>)>) -> bool {
        assert!(!self.is_busy(node), "a client asks one thing at a time");
        let command = |line: String| line.split(' ').map(str::as_bytes).collect::<Args>();
        let (commands, waits) =
            lines.into_iter().map(|(line, waits)| (command(line), waits)).unzip();
        let taken = self.open(node, commands);
        self.waits.extend(taken.map(|conn| ((node, conn), waits)));
        taken.is_some()
    }

    /// Commands on a connection of their own; none if the node is down.
    fn open(&mut self, node: NodeId, commands: Vec<Args>) -> Option<ConnId> {
        let conn = self.conns.entry(node).or_insert(0);
        *conn += 1;
        let (conn, address) = (ConnId(*conn), "10.0.0.1:1".into());
        let opened = self.world.request(node, Request::Open { conn, address }).is_ok();
        let taken =
            opened && self.world.request(node, Request::Commands { conn, commands }).is_ok();
        taken.then_some(conn)
    }

    /// A newcomer asks that node to be let in; once it is, it starts.
    pub(super) fn join(&mut self, node: NodeId) {
        if self.world.boot_mut().invitation.is_some() {
            return;
        }
        self.knocked = true;
        let place = NEWCOMER.0;
        let address =
            Address { peer: format!("node{place}:7000"), client: format!("node{place}:6379") };
        let (cluster, disk, zone) = ("quorums".into(), 10_000 + place, String::new());
        let newcomer =
            Newcomer { cluster, disk, address, zone, level: node::LEVEL, replaces: None };
        let letter = wire::encode(&Letter::Newcomer(newcomer));
        let words = [&b"NODE"[..], b"JOIN", &letter];
        self.door = self.open(node, vec![words.into_iter().collect()]).map(|conn| (node, conn));
    }

    /// A newcomer that has heard nothing asks again. Whoever was invited and never comes may hold hints, for all that
    /// the others know: while he stays away no tombstone goes.
    pub(super) fn insist(&mut self) {
        if self.knocked {
            self.join(self.anchor());
        }
    }

    /// A node to be asked: the newcomer too, where it may have to take over.
    pub(super) fn anywhere(&mut self) -> NodeId {
        NodeId(self.prng.range(1, if self.leavers.is_empty() { NODES } else { NEWCOMER.0 }))
    }

    /// A founder that stays.
    pub(super) fn anchor(&self) -> NodeId {
        (1..=NODES).map(NodeId).find(|it| !self.leavers.contains(*it)).expect("most stay")
    }

    /// The founders, but for leavers that are down.
    pub(super) fn founders(&self) -> Vec<NodeId> {
        let is_there = |it: &NodeId| self.world.is_up(*it) || !self.leavers.contains(*it);
        (1..=NODES).map(NodeId).filter(is_there).collect()
    }

    /// The newest among the nodes that are up.
    pub(super) fn catalog(&self) -> Option<&Catalog> {
        let nodes = self.world.ids().filter_map(|id| self.world.core(id));
        let catalogs = nodes.filter_map(|node| Some(&node.group(CATALOG_GROUP)?.machine));
        catalogs.max_by_key(|it| it.applied())?.as_catalog()
    }

    /// As that catalog has it.
    pub(super) fn keyspace(&self, name: &str) -> Option<&Keyspace> {
        self.catalog()?.get(name)
    }

    fn let_in(&mut self, reply: &[u8]) {
        let mut parser = ReplyParser::default();
        parser.feed(reply);
        let Ok(Some(Incoming::Reply(Reply::Bulk(letter)))) = parser.next() else { return };
        if let Ok(Letter::Invitation(invitation)) = wire::decode_all(&letter) {
            assert_eq!(invitation.node, NEWCOMER, "numbers are given out in turn");
            self.world.boot_mut().invitation.get_or_insert(invitation);
            self.world.restart(NEWCOMER);
        }
    }

    /// Asks, and waits for the answer; none if there is none for long.
    pub fn ask(&mut self, node: NodeId, line: &str) -> Option<String> {
        let until = self.world.now() + PATIENCE;
        // What was asked there before is answered first, or given up.
        while self.is_busy(node) && self.world.now() < until {
            self.pass(Duration::from_millis(100));
        }
        self.last.remove(&node);
        if self.is_busy(node) || !self.send(node, line, None) {
            return None;
        }
        while !self.last.contains_key(&node) {
            let event = self.world.run_until(until)?;
            self.hear(event);
        }
        self.last.remove(&node)
    }

    /// A fault by chance.
    pub(super) fn misfortune(&mut self) {
        let node = NodeId(self.prng.range(1, NODES));
        let fault = match self.prng.below(8) {
            0 | 1 => Fault::Crash(node),
            2 | 3 => Fault::Restart(node),
            4 | 5 => {
                let away = (1..=NODES).map(NodeId).filter(|_| self.prng.chance(2, 5));
                Fault::Isolate(away.collect::<NodeSet>())
            }
            6 => Fault::PowerOff,
            _ => Fault::HealAll,
        };
        self.befall(&fault);
    }

    /// All disks are slow until healed. If the power fails now, what was shown or acknowledged before it was durable is
    /// gone. Other crashes seldom meet that moment.
    pub(super) fn crawl(&mut self) {
        let sync = Duration::from_millis(self.prng.range(20, 400));
        let slow = sim::Spread { min: sync / 2, max: sync, ..WorldConfig::default().disk.sync };
        (1..=NODES).for_each(|node| self.world.apply(&Fault::SlowDisk(NodeId(node), slow)));
    }

    /// Carries out a fault. Narrow links stay so.
    pub(super) fn befall(&mut self, fault: &Fault) {
        self.world.apply(fault);
        self.narrow.iter().for_each(|link| self.world.apply(link));
        let cores = self.world.ids().filter_map(|id| self.world.core(id));
        self.backlogs += cores.filter(|it| it.parcels_waiting() > 0).count() as u64;
    }
}
