//! Three nodes, wired by hand, so that each phase of a request can be told from the next.

use crate::kernel::Kernel;
use crate::meter::{Metered, Phase, during};
use node::{Address, Config, ConnId, Member, Output, Packet, Request, TablesConfig};
use protocol::{Action, Host};
use std::collections::{BTreeMap, VecDeque};
use stdx::{Duration, Instant, NodeId, Now, Planted, Prng, WallClock};
use storage::{Disk, DiskError, Log, LogConfig};
use wire::Batch;
use wire::frame::FrameReader;
use wire::resp::{Limits, Parser};

const INPUTS: usize = 1 << 12;
const LEADER: usize = 0;
const KEYS: u64 = 100_000;

/// Files that forget: nothing is read back, and what a kernel does with bytes is for [`Kernel`] to do.
#[derive(Clone, Default)]
struct Files(BTreeMap<String, u64>);

impl Disk for Files {
    fn list(&mut self) -> Result<Vec<(String, u64)>, DiskError> {
        Ok(self.0.iter().map(|(name, len)| (name.clone(), *len)).collect())
    }

    fn read_at(&mut self, file: &str, _: u64, into: &mut [u8]) -> Result<(), DiskError> {
        assert_eq!(file, "anchor", "a log does without that one only");
        into.fill(0);
        Ok(())
    }

    fn write_at(&mut self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let end = offset + bytes.len() as u64;
        match self.0.get_mut(file) {
            Some(len) => *len = end.max(*len),
            None => drop(self.0.insert(file.to_owned(), end)),
        }
        Ok(())
    }

    fn sync(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync_folder(&mut self) -> Result<(), DiskError> {
        Ok(())
    }

    fn remove(&mut self, file: &str) -> Result<(), DiskError> {
        self.0.remove(file);
        Ok(())
    }
}

struct Member3 {
    host: Host<Metered>,
    log: Log<Files>,
    actions: VecDeque<Action<Metered>>,
    /// Frames to each of the others.
    outbox: [Vec<u8>; 3],
    /// Frames from each of the others.
    frames: [FrameReader; 3],
    writes: Vec<Batch>,
}

pub(crate) struct Cluster {
    nodes: Vec<Member3>,
    parsers: Vec<Parser>,
    now: u64,
    answered: u64,
    rng: Prng,
    text: Vec<u8>,
    /// Without one, bytes travel and become durable for nothing.
    pub(crate) kernel: Option<Kernel>,
}

fn config(node: u64, others_wait: u64) -> Config {
    let member = |n: u64| Member { node: NodeId(n), address: Address::default() };
    let wait = Duration::from_millis(if node == 1 { 600 } else { others_wait });
    Config {
        cluster: "budget".into(),
        node: NodeId(node),
        members: (1..=3).map(member).collect(),
        request_timeout: Duration::from_secs(5),
        address: Address::default(),
        invitation: None,
        default_contract: None,
        clients: Default::default(),
        zone: String::new(),
        max_value: 16 << 20,
        election: (Duration::from_millis(300), wait),
        usual_election: None,
        heartbeat: Duration::from_millis(50),
        crowd: node::CROWD,
        detector: node::Detector::default(),
        replace_after: None,
        rebalance: false,
        snapshot_bytes: 128 << 20,
        transfer_rate: 0,
        chunk_bytes: 256 << 10,
        misses: (0, 1),
        level: node::LEVEL,
        tables: TablesConfig::default(),
        sizes: Default::default(),
        version: "budget",
        started: WallClock(0),
        planted: Planted::NONE,
    }
}

impl Cluster {
    /// The first asks for votes long before the others would.
    pub(crate) fn new(connections: u64) -> Cluster {
        Cluster::with(connections, 600_000)
    }

    /// Any may lead, and lets its groups rest: that takes its longest election timeout.
    pub(crate) fn of_equals() -> Cluster {
        Cluster::with(1, 600)
    }

    fn with(connections: u64, others_wait: u64) -> Cluster {
        let now = Now { mono: Instant(1), wall: WallClock(1_000_000), ..Now::default() };
        let start = |n: u64| {
            let log = LogConfig::default();
            let opened =
                node::open(Files::default(), log, config(n, others_wait), now, Prng::new(n));
            let opened = opened.expect("an empty disk");
            let (actions, outbox, writes) = Default::default();
            let frames = [(); 3].map(|()| FrameReader::new(64 << 20));
            let (durable, core) = (opened.host.durable(), Metered::new(opened.host.into_core()));
            let host = Host::new(NodeId(n), core, durable, INPUTS, Planted::NONE);
            Member3 { host, log: opened.log, actions, outbox, frames, writes }
        };
        let nodes = (1..=3).map(start).collect();
        let parsers = (0..connections).map(|_| Parser::new(Limits::default())).collect();
        let (answered, rng, text) = (0, Prng::new(7), Vec::new());
        let mut cluster = Cluster { nodes, parsers, now: 1, answered, rng, text, kernel: None };
        for conn in 1..=connections {
            let open = Request::Open { conn: ConnId(conn), address: String::new() };
            cluster.nodes[LEADER].host.request(open).expect("room");
        }
        // Until the election is over.
        for _ in 0..2000 {
            cluster.now += 1_000_000;
            cluster.pass();
        }
        cluster
    }

    /// Every connection asks for `pipeline` commands; ends when all are answered.
    pub(crate) fn round(&mut self, set: bool, pipeline: u64) {
        let expected = self.answered + self.parsers.len() as u64 * pipeline;
        let value = [b'x'; 256];
        self.now += 500_000;
        for conn in 0..self.parsers.len() {
            self.text.clear();
            for _ in 0..pipeline {
                let key = format!("key:{:012}", self.rng.next_u64() % KEYS);
                if set {
                    self.text.extend_from_slice(b"*3\r\n$3\r\nSET\r\n$16\r\n");
                    self.text.extend_from_slice(key.as_bytes());
                    self.text.extend_from_slice(b"\r\n$256\r\n");
                    self.text.extend_from_slice(&value);
                } else {
                    self.text.extend_from_slice(b"*2\r\n$3\r\nGET\r\n$16\r\n");
                    self.text.extend_from_slice(key.as_bytes());
                }
                self.text.extend_from_slice(b"\r\n");
            }
            if let Some(kernel) = &mut self.kernel {
                kernel.carry(&self.text, Phase::Other, Phase::Parse);
            }
            during(Phase::Parse, || {
                let mut commands = Vec::new();
                self.parsers[conn].parse(&self.text, &mut commands).expect("well formed");
                let request = Request::Commands { conn: ConnId(conn as u64 + 1), commands };
                self.nodes[LEADER].host.request(request).expect("room");
            });
        }
        self.turn(LEADER);
        for _ in 0..100 {
            if self.answered >= expected {
                break;
            }
            self.pass();
        }
        assert_eq!(self.answered, expected, "everything asked is answered");
        // What is left of the round: followers hear what is committed.
        self.pass();
    }

    /// One command of the first connection, until it is answered.
    pub(crate) fn command(&mut self, words: &[&str]) {
        let expected = self.answered + 1;
        let commands = vec![words.iter().map(|word| word.as_bytes()).collect()];
        let request = Request::Commands { conn: ConnId(1), commands };
        self.nodes[LEADER].host.request(request).expect("room");
        for _ in 0..100_000 {
            if self.answered == expected {
                return;
            }
            self.now += 100_000;
            self.pass();
        }
        panic!("no answer to {words:?}");
    }

    /// Time passes, and nobody asks for anything.
    pub(crate) fn idle(&mut self, millis: u64) {
        for _ in 0..millis {
            self.now += 1_000_000;
            self.pass();
        }
    }

    /// How many replicas have a deadline.
    pub(crate) fn awake(&self) -> usize {
        let groups = self.nodes.iter().flat_map(|node| node.host.core().0.groups());
        groups.filter(|(_, group)| !group.raft.is_quiet()).count()
    }

    /// Frames travel, disks write, everybody turns.
    fn pass(&mut self) {
        for n in 0..self.nodes.len() {
            self.write(n);
            self.hear(n);
        }
        (0..self.nodes.len()).for_each(|n| self.turn(n));
    }

    fn write(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        for batch in core::mem::take(&mut node.writes) {
            if let Some(kernel) = &mut self.kernel {
                kernel.sync(batch.bytes_len());
            }
            during(Phase::Append, || {
                node.log.append(&batch).expect("a good disk");
                let durable = node.log.sync().expect("a good disk");
                node.host.reuse(batch);
                node.host.synced(durable, &mut node.actions);
            });
        }
        self.carry_out(n);
    }

    fn hear(&mut self, n: usize) {
        for from in (0..self.nodes.len()).filter(|from| *from != n) {
            let mut bytes = core::mem::take(&mut self.nodes[from].outbox[n]);
            if let Some(kernel) = &mut self.kernel {
                kernel.carry(&bytes, Phase::Send, Phase::Receive);
            }
            let node = &mut self.nodes[n];
            during(Phase::Receive, || {
                node.frames[from].feed(&bytes);
                while let Some(frame) = node.frames[from].next().expect("good frames") {
                    let packet = wire::decode_all::<Packet>(frame.body).expect("good packets");
                    node.host.receive(NodeId(from as u64 + 1), packet);
                }
            });
            bytes.clear();
            self.nodes[from].outbox[n] = bytes;
        }
    }

    fn turn(&mut self, n: usize) {
        let wall = WallClock(1_000_000 + self.now / 1000);
        let now = Now { mono: Instant(self.now), wall, ..Now::default() };
        let node = &mut self.nodes[n];
        let mut due = node.host.deadline().is_some_and(|at| at <= now.mono);
        while core::mem::take(&mut due) || node.host.ready() {
            // Beside the steps, which say their own phase, a turn encodes records.
            during(Phase::Append, || node.host.turn(&mut || now, &mut node.actions));
        }
        self.carry_out(n);
    }

    fn carry_out(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        while let Some(action) = node.actions.pop_front() {
            match action {
                Action::Send { to, message } => {
                    let outbox = &mut node.outbox[to.0 as usize - 1];
                    let encode = move |body: &mut Vec<u8>| wire::Wire::encode(&message, body);
                    during(Phase::Send, || wire::frame::put(1, encode, outbox));
                }
                Action::Output(Output::Reply { answered, bytes, .. }) => {
                    self.answered += answered as u64;
                    if let Some(kernel) = &mut self.kernel {
                        kernel.carry(&bytes, Phase::Reply, Phase::Other);
                    }
                }
                Action::Output(_) => {}
                Action::Write(batch) => node.writes.push(batch),
                Action::Release(before) => node.log.release(before),
            }
        }
    }
}
