//! Where leaders live, judged by who truly leads at a moment that no node knows: spread evenly after a crash and a
//! return, not on a slow node, in the zone preferred; and at rest once they are there.

use super::*;
use crate::{Content, DEFAULT_GROUP, GroupId};
use alloc::collections::{BTreeMap, BTreeSet};
use stdx::Mutant;
use wire::Batch;

const SECOND: u64 = 1_000;

/// Nodes that crash and come back, with disks of any speed.
pub(super) struct Cluster {
    pub(super) nodes: Vec<Option<(Host<Node>, Log<SimDisk>)>>,
    pub(super) down: Vec<Option<SimDisk>>,
    pub(super) configure: Box<dyn Fn(u64) -> Config>,
    pub(super) mail: VecDeque<(NodeId, NodeId, Packet)>,
    pub(super) engines: Vec<Engine<SimDisk>>,
    /// The write under way at each node, and when it ends.
    writes: Vec<Option<(u64, Batch)>>,
    /// How long each disk takes, in milliseconds.
    pub(super) delays: Vec<u64>,
    /// In milliseconds.
    now: u64,
    /// By so many all wall clocks are ahead.
    pub(super) ahead: u64,
    answers: usize,
    asked: u64,
    /// If there are any, only nodes of the same side hear each other.
    pub(super) sides: Vec<BTreeSet<NodeId>>,
    /// Links that carry nothing, in this direction.
    pub(super) cut: Vec<(NodeId, NodeId)>,
    /// A link that takes so many milliseconds, and what is on it with when it arrives.
    pub(super) slow: Option<((NodeId, NodeId), u64)>,
    /// Or all links take so many.
    pub(super) far: Option<u64>,
    late: VecDeque<(u64, (NodeId, NodeId, Packet))>,
    pub(super) narrow: BTreeMap<(NodeId, NodeId), narrow::Narrow>,
    /// A node that gets no turns.
    pub(super) stands: Option<usize>,
    /// The milliseconds of processor time that each is told to have had, if they are told.
    pub(super) worked: Vec<u64>,
    /// So many nanoseconds a node works for each input and each packet that it sends; and what each has yet to work.
    pub(super) costs: Vec<u64>,
    owed: Vec<u64>,
    /// All that each node has answered.
    pub(super) heard: Vec<String>,
    /// The newest reply of any node, as it was sent.
    pub(super) last: Vec<u8>,
    /// How many messages of consensus were sent.
    pub(super) messages: usize,
    /// How many packets of any kind, and how many writes all logs have synced.
    pub(super) packets: usize,
    pub(super) syncs: usize,
    /// What nodes have told their operators.
    pub(super) told: Vec<(usize, Output)>,
}

impl Cluster {
    pub(super) fn new(count: u64, configure: impl Fn(u64) -> Config + 'static) -> Cluster {
        Cluster::configured(count, Box::new(configure))
    }

    /// Apart, so that it is compiled once and not for each test.
    fn configured(count: u64, configure: Box<dyn Fn(u64) -> Config>) -> Cluster {
        let size = usize::try_from(count).unwrap();
        let mut cluster = Cluster {
            nodes: (0..size).map(|_| None).collect(),
            down: (0..size).map(|_| Some(SimDisk::default())).collect(),
            configure,
            mail: VecDeque::new(),
            engines: (0..size).map(|_| engine().0).collect(),
            writes: (0..size).map(|_| None).collect(),
            delays: vec![0; size],
            now: 1,
            ahead: 0,
            answers: 0,
            asked: 0,
            sides: Vec::new(),
            cut: Vec::new(),
            slow: None,
            far: None,
            late: VecDeque::new(),
            narrow: BTreeMap::new(),
            stands: None,
            worked: Vec::new(),
            costs: vec![0; size],
            owed: vec![0; size],
            heard: vec![String::new(); size],
            last: Vec::new(),
            messages: 0,
            packets: 0,
            syncs: 0,
            told: Vec::new(),
        };
        (0..size).for_each(|n| cluster.start(n));
        cluster
    }

    pub(super) fn time(&self) -> Now {
        let mono = Instant(self.now * 1_000_000);
        Now { mono, wall: WallClock(1_000_000 + (self.now + self.ahead) * 1_000), ..Now::default() }
    }

    pub(super) fn start(&mut self, n: usize) {
        let disk = self.down[n].take().expect("it is down");
        let log = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
        let (config, seed) = ((self.configure)(n as u64 + 1), Prng::new(self.now * 8 + n as u64));
        let opened = crate::open(disk, log, config, self.time(), seed).unwrap();
        self.nodes[n] = Some((opened.host, opened.log));
        let open = Request::Open { conn: ConnId(1), address: String::new() };
        self.nodes[n].as_mut().unwrap().0.request(open).unwrap();
    }

    pub(super) fn crash(&mut self, n: usize) {
        let (_, log) = self.nodes[n].take().expect("it runs");
        let mut disk = log.into_disk();
        disk.crash(&mut Prng::new(self.now));
        (self.down[n], self.writes[n]) = (Some(disk), None);
        self.engines[n] = engine().0;
        self.mail.retain(|(from, to, _)| ![from.0, to.0].contains(&(n as u64 + 1)));
    }

    /// What arrives now.
    fn arrivals(&mut self) -> VecDeque<(NodeId, NodeId, Packet)> {
        let mut mail = VecDeque::new();
        for (from, to, packet) in self.mail.drain(..) {
            match self.narrow.get_mut(&(from, to)) {
                Some(link) => link.push(packet),
                None => mail.push_back((from, to, packet)),
            }
        }
        for ((from, to), link) in &mut self.narrow {
            mail.extend(link.carry().map(|packet| (*from, *to, packet)));
        }
        if let Some((link, takes)) = self.slow {
            let held;
            (held, mail) = mail.into_iter().partition(|(from, to, _)| (*from, *to) == link);
            self.late.extend(held.into_iter().map(|it| (self.now + takes, it)));
        } else if let Some(takes) = self.far {
            self.late.extend(mail.drain(..).map(|it| (self.now + takes, it)));
        }
        while let Some((_, it)) = self.late.pop_front_if(|(at, _)| *at <= self.now) {
            mail.push_back(it);
        }
        mail
    }

    /// A millisecond passes.
    fn turn(&mut self) {
        self.now += 1;
        let now = self.time();
        for (from, to, packet) in self.arrivals() {
            let mut sides = self.sides.iter().filter(|side| side.contains(&from)).peekable();
            let is_apart = sides.peek().is_some() && !sides.any(|side| side.contains(&to));
            if is_apart || self.cut.contains(&(from, to)) {
                continue;
            }
            if let Some((host, _)) = &mut self.nodes[to.0 as usize - 1] {
                host.receive(from, packet);
            }
        }
        for n in 0..self.nodes.len() {
            self.owed[n] = self.owed[n].saturating_sub(1_000_000);
            if self.stands != Some(n) && self.owed[n] < 1_000_000 {
                self.turn_of(n, now);
            }
        }
    }

    fn turn_of(&mut self, n: usize, now: Now) {
        let Some((host, log)) = &mut self.nodes[n] else { return };
        let own = self.narrow.iter().filter(|(ends, it)| ends.0.0 == n as u64 + 1 && !it.is_untold);
        host.tell_links(own.map(|((_, to), it)| (*to, it.bytes)));
        self.worked.get(n).into_iter().for_each(|it| host.tell_work(Duration::from_millis(*it)));
        let mut actions = VecDeque::new();
        if self.writes[n].as_ref().is_some_and(|(ends, _)| *ends <= self.now) {
            let (_, batch) = self.writes[n].take().unwrap();
            log.append(&batch).unwrap();
            self.syncs += 1;
            host.synced(log.sync().unwrap(), &mut actions);
        }
        let room = host.room();
        host.turn(&mut || now, &mut actions);
        self.owed[n] += self.costs[n] * (host.room().saturating_sub(room) + actions.len()) as u64;
        while let Some(action) = actions.pop_front() {
            match action {
                Action::Send { to, message } => {
                    self.packets += 1;
                    self.messages += usize::from(matches!(message.content, Content::Raft { .. }));
                    self.mail.push_back((NodeId(n as u64 + 1), to, message));
                }
                Action::Write(batch) => {
                    self.writes[n] = Some((self.now + self.delays[n], batch));
                }
                Action::Release(before) => log.release(before),
                Action::Output(Output::Reply { answered, bytes, .. }) => {
                    self.answers += answered;
                    self.heard[n].push_str(&String::from_utf8_lossy(&bytes));
                    self.last = bytes.to_vec();
                }
                Action::Output(told @ (Output::Event(_) | Output::Stop(_))) => {
                    self.told.push((n, told));
                }
                Action::Output(Output::Table(ask)) => {
                    let answer = self.engines[n].carry_out(ask).unwrap();
                    answer.into_iter().for_each(|it| host.request(Request::Table(it)).unwrap());
                }
                Action::Output(_) => {}
            }
        }
    }

    pub(super) fn pass(&mut self, millis: u64) {
        (0..millis).for_each(|_| self.turn());
    }

    /// Time passes in which no node gets a turn.
    pub(super) fn sleep(&mut self, millis: u64) {
        self.now += millis;
    }

    /// A command to a node; its answer is not looked at.
    pub(super) fn ask(&mut self, n: usize, line: &str) {
        self.ask_all(n, &[line]);
    }

    /// Commands in one pipeline.
    pub(super) fn ask_all(&mut self, n: usize, lines: &[&str]) {
        let command = |line: &&str| line.split(' ').map(str::as_bytes).collect::<Args>();
        self.request(n, lines.iter().map(command).collect());
    }

    fn request(&mut self, n: usize, commands: Vec<Args>) {
        let host = &mut self.nodes[n].as_mut().expect("it runs").0;
        host.request(Request::Commands { conn: ConnId(1), commands }).unwrap();
    }

    /// The same, until it is answered.
    pub(super) fn run(&mut self, n: usize, line: &str) {
        self.call(n, &line.split(' ').map(str::as_bytes).collect());
    }

    /// A command of any bytes, until it is answered.
    pub(super) fn call(&mut self, n: usize, command: &Args) {
        let before = self.answers;
        self.request(n, vec![command.clone()]);
        for _ in 0..20_000 {
            self.turn();
            if self.answers > before {
                return;
            }
        }
        panic!("no answer to {command:?}");
    }

    /// As [`Cluster::pass`], with a write every ten milliseconds to one of `keyspaces`.
    fn write_for(&mut self, millis: u64, keyspaces: u64) {
        for _ in 0..millis / 10 {
            self.asked += 1;
            self.ask(0, &format!("SET k{}:a {}", self.asked % keyspaces, self.asked));
            self.pass(10);
        }
    }

    pub(super) fn now(&self) -> u64 {
        self.now
    }

    pub(super) fn core(&self, n: usize) -> &Node {
        self.nodes[n].as_ref().expect("it runs").0.core()
    }

    /// Who truly leads each group: of several who think so, the one in the latest term.
    pub(super) fn leaders(&self) -> BTreeMap<GroupId, usize> {
        let mut leaders: BTreeMap<GroupId, (u64, usize)> = BTreeMap::new();
        for n in (0..self.nodes.len()).filter(|n| self.nodes[*n].is_some()) {
            for (id, group) in self.core(n).groups().filter(|(_, g)| g.raft.is_leading()) {
                let led = leaders.entry(id).or_default();
                *led = (*led).max((group.raft.term(), n));
            }
        }
        leaders.into_iter().map(|(id, (_, n))| (id, n)).collect()
    }

    /// How many keyspaces each node leads.
    fn spread(&self) -> Vec<usize> {
        let leaders = self.leaders();
        let led = |n| leaders.iter().filter(|(id, by)| **id >= DEFAULT_GROUP && **by == n).count();
        (0..self.nodes.len()).map(led).collect()
    }

    /// Nobody leads more than its share by more than one.
    fn even(&self) -> Result<(), String> {
        let spread = self.spread();
        let (most, least) = (spread.iter().max().unwrap(), spread.iter().min().unwrap());
        let all = self.core(0).groups().count() - 1;
        let even = most - least <= 1 && spread.iter().sum::<usize>() == all;
        if even { Ok(()) } else { Err(format!("{spread:?} of {all} led")) }
    }

    /// Nothing moves for so long.
    fn rests(&mut self, millis: u64) -> Result<(), String> {
        let before = self.leaders();
        for _ in 0..millis / 100 {
            self.pass(100);
            if self.leaders() != before {
                return Err("leaders wander".into());
            }
        }
        Ok(())
    }
}

pub(super) fn planted(planted: Planted) -> impl Fn(u64) -> Config {
    move |n| Config { planted, misses: (0, 1), ..config(n) }
}

fn evens_out(bug: Planted) -> Result<(), String> {
    let mut cluster = Cluster::new(3, planted(bug));
    for i in 0..11 {
        cluster.run(0, &format!("KEYSPACE CREATE k{i}"));
    }
    cluster.pass(20 * SECOND);
    cluster.even()?;
    cluster.crash(2);
    cluster.pass(5 * SECOND);
    if cluster.spread()[..2].iter().sum::<usize>() != 12 {
        return Err("a group is led by nobody".into());
    }
    cluster.start(2);
    cluster.pass(20 * SECOND);
    cluster.even()?;
    cluster.rests(30 * SECOND)
}

#[test]
fn leaders_even_out_after_a_crash_and_a_return_and_rest() {
    assert_eq!(evens_out(Planted::NONE), Ok(()));
    let found = evens_out(Planted::one(Mutant::HoardLeaders));
    assert!(found.is_err_and(|error| error.contains("led")), "a node keeps what it leads");
    assert!(evens_out(Planted::one(Mutant::RestlessLeaders)).is_err(), "leaders never rest");
}

#[test]
fn a_node_that_comes_and_goes_leads_nothing_until_it_stays() {
    let deafen = |cluster: &mut Cluster| {
        cluster.cut = vec![(NodeId(1), NodeId(3)), (NodeId(2), NodeId(3))];
        (0..11).for_each(|i| cluster.run(0, &format!("SET k{i}:a 1")));
        cluster.pass(4 * SECOND);
        cluster.cut.clear();
    };
    let restart = |cluster: &mut Cluster| {
        cluster.crash(2);
        cluster.pass(SECOND);
        cluster.start(2);
    };
    for fails in [deafen, restart] {
        for (bug, leads) in [(Planted::NONE, false), (Planted::one(Mutant::TrustFlapping), true)] {
            let mut cluster = Cluster::new(3, planted(bug));
            (0..11).for_each(|i| cluster.run(0, &format!("KEYSPACE CREATE k{i}")));
            let mut led = 0;
            for round in 0..12 {
                fails(&mut cluster);
                cluster.pass(4 * SECOND);
                led += cluster.spread()[2] * usize::from(round > 2);
            }
            assert_eq!(led > 0, leads, "{led}");
            cluster.pass(50 * SECOND);
            cluster.even().unwrap();
        }
    }
}

#[test]
fn a_node_that_was_cut_off_does_not_blame_the_others() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    (0..11).for_each(|i| cluster.run(0, &format!("KEYSPACE CREATE k{i}")));
    cluster.pass(20 * SECOND);
    for millis in [SECOND, 4 * SECOND, 700, 8 * SECOND] {
        cluster.sides = vec![[NodeId(1), NodeId(2)].into(), [NodeId(3)].into()];
        cluster.pass(millis);
        cluster.sides.clear();
        cluster.pass(2 * SECOND);
    }
    let blames = |n, node| {
        let core = cluster.core(n);
        core.liveness.absences.is_unsteady(cluster.time(), NodeId(node), &core.config)
    };
    assert_eq!(
        [blames(0, 3), blames(1, 3), blames(2, 1), blames(2, 2)],
        [true, true, false, false]
    );
}

#[test]
fn the_leader_of_an_only_keyspace_stays_where_it_is() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.run(0, "SET a 1");
    for _ in 0..3 {
        let leader = cluster.leaders()[&DEFAULT_GROUP];
        cluster.crash(leader);
        cluster.pass(3 * SECOND);
        assert_ne!(cluster.leaders()[&DEFAULT_GROUP], leader);
        cluster.start(leader);
        assert_eq!(cluster.rests(30 * SECOND), Ok(()));
    }
}

fn leaves_a_slow_node(bug: Planted) -> Result<(), String> {
    let mut cluster = Cluster::new(3, planted(bug));
    for i in 0..8 {
        cluster.run(0, &format!("KEYSPACE CREATE k{i}"));
    }
    cluster.write_for(20 * SECOND, 8);
    cluster.even()?;
    cluster.delays[1] = 200;
    cluster.write_for(15 * SECOND, 8);
    for _ in 0..20 {
        if cluster.spread()[1] > 0 {
            return Err(format!("the slow one leads: {:?}", cluster.spread()));
        }
        cluster.write_for(SECOND, 8);
    }
    // All disks alike are nobody's fault: what is slow everywhere is as good as anywhere.
    cluster.delays = vec![200; 3];
    cluster.write_for(50 * SECOND, 8);
    cluster.even()?;
    cluster.delays = vec![0; 3];
    cluster.write_for(20 * SECOND, 8);
    cluster.even()
}

#[test]
fn a_slow_node_loses_its_leaders_until_it_is_as_fast_as_the_others() {
    assert_eq!(leaves_a_slow_node(Planted::NONE), Ok(()));
    let found = leaves_a_slow_node(Planted::one(Mutant::IgnoreSlowness));
    assert!(found.is_err_and(|error| error.contains("the slow one leads")));
}

fn lives_in_its_zone(bug: Planted) -> Result<(), String> {
    let zoned = planted(bug);
    let zone = |n: u64| ["eu", "us", "us"][n as usize - 1].to_owned();
    let mut cluster = Cluster::new(3, move |n| Config { zone: zone(n), ..zoned(n) });
    for i in 0..4 {
        cluster.run(0, &format!("KEYSPACE CREATE e{i} ZONE eu"));
        cluster.run(0, &format!("KEYSPACE CREATE u{i} ZONE us"));
        cluster.run(0, &format!("KEYSPACE CREATE nowhere{i} ZONE mars"));
    }
    let right = |cluster: &Cluster| {
        let leaders = cluster.leaders();
        let catalog = cluster.core(0).catalog();
        let at_home = |name: &str| {
            let group = catalog.get(name).expect("declared").partitions[0].group;
            let eu = leaders.get(&group).is_some_and(|n| *n == 0);
            leaders.contains_key(&group) && eu == name.starts_with('e')
        };
        let names = (0..4).flat_map(|i| [format!("e{i}"), format!("u{i}")]);
        let astray: Vec<String> = names.filter(|name| !at_home(name)).collect();
        if astray.is_empty() { Ok(()) } else { Err(format!("{astray:?} are led elsewhere")) }
    };
    cluster.pass(20 * SECOND);
    right(&cluster)?;
    let spread = cluster.spread();
    if spread.iter().max().unwrap() - spread.iter().min().unwrap() > 1 {
        return Err(format!("uneven within what the zones allow: {spread:?}"));
    }
    cluster.crash(0);
    cluster.pass(5 * SECOND);
    if cluster.spread() != [0, cluster.spread()[1], 13 - cluster.spread()[1]] {
        return Err("a zone is preferred, not required".into());
    }
    cluster.start(0);
    cluster.pass(20 * SECOND);
    right(&cluster)?;
    cluster.rests(20 * SECOND)
}

#[test]
fn leaders_live_in_the_zone_that_their_keyspace_prefers() {
    assert_eq!(lives_in_its_zone(Planted::NONE), Ok(()));
    let found = lives_in_its_zone(Planted::one(Mutant::IgnoreZone));
    assert!(found.is_err_and(|error| error.contains("are led elsewhere")));
}

#[test]
fn who_resigns_hands_over_all_at_once_and_is_missed_by_nobody() {
    // With the third node down an heir needs the vote of the one that resigns.
    for third_is_down in [false, true] {
        let mut cluster = Cluster::new(3, planted(Planted::NONE));
        (0..210).for_each(|i| cluster.run(0, &format!("KEYSPACE CREATE k{i}")));
        if third_is_down {
            cluster.crash(2);
        }
        cluster.pass(12 * SECOND);
        assert!(cluster.spread()[1] > 64, "more than in an interval: {:?}", cluster.spread());
        cluster.nodes[1].as_mut().unwrap().0.request(Request::Resign).unwrap();
        cluster.pass(1);
        assert!(cluster.core(1).is_resigning());
        cluster.pass(20);
        assert!(!cluster.core(1).is_resigning());
        let leaders = cluster.leaders();
        assert!(leaders.len() == 212 && leaders.values().all(|n| *n != 1), "{leaders:?}");
        cluster.pass(3 * SECOND);
        assert_eq!(cluster.spread()[1], 0, "something was handed back");
    }
}

/// Of four nodes the first leads `k0`, which takes two minutes to be copied; the last has no replica of it.
pub(super) fn slowly_copied(bug: Planted, level: u16) -> (Cluster, GroupId) {
    let slowly = move |it| Config {
        level,
        transfer_rate: 100,
        chunk_bytes: 100,
        rebalance: false,
        planted: bug,
        ..it
    };
    let mut cluster = placement::cluster(&[""; 4], slowly);
    cluster.does("KEYSPACE CREATE k0");
    cluster.run(0, "KEYSPACE MOVE k0 TO 1 2 3");
    cluster.comes_to_rest();
    (0..100).for_each(|key| cluster.does(&format!("SET k0:{key} {}", "v".repeat(100))));
    cluster.does("KEYSPACE LEADER k0 TO 1");
    cluster.does("KEYSPACE LEADER default TO 3");
    cluster.pass(3 * SECOND);
    let (group, _) = cluster.leaders().pop_last().expect("groups are led");
    (cluster, group)
}

#[test]
fn who_has_to_go_passes_over_a_replica_that_is_being_rebuilt() {
    for (bug, goes) in [(Planted::NONE, true), (Planted::one(Mutant::HeirInQuarantine), false)] {
        let (mut cluster, group) = slowly_copied(bug, crate::LEVEL);
        cluster.run(1, "ATOLL REBUILD k0");
        cluster.pass(20 * SECOND);
        cluster.nodes[0].as_mut().unwrap().0.request(Request::Resign).unwrap();
        cluster.pass(20);
        assert_eq!(cluster.leaders()[&group] == 2, goes);
        cluster.pass(SECOND);
        let fetches = cluster.core(2).groups[&group].fetched_since().is_some();
        assert!(fetches || !goes, "the rebuild does not go on under the next leader");

        // Where it cannot say so, that is found out by trying.
        let (mut cluster, group) = slowly_copied(bug, crate::level::FITNESS - 1);
        cluster.run(1, "ATOLL REBUILD k0");
        cluster.delays[0] = 200;
        cluster.write_for(25 * SECOND, 1);
        assert_eq!(cluster.leaders()[&group] == 2, goes);
    }
}

#[test]
fn the_word_of_a_replica_in_quarantine_ends_with_its_life() {
    let (mut cluster, _) = slowly_copied(Planted::NONE, crate::LEVEL);
    cluster.run(1, "ATOLL REBUILD k0");
    cluster.pass(10);
    assert!(cluster.says("KEYSPACE LEADER k0 TO 2").contains("is being rebuilt"));
    cluster.crash(1);
    cluster.start(1);
    cluster.pass(2 * SECOND);
    cluster.does("KEYSPACE LEADER k0 TO 2");
}

#[test]
fn a_move_that_leaves_the_leader_out_waits_for_a_backup() {
    let (mut cluster, group) = slowly_copied(Planted::NONE, crate::LEVEL);
    cluster.run(3, "ATOLL BACKUP BEGIN k0");
    cluster.does("KEYSPACE MOVE k0 TO 2 3");
    cluster.pass(20 * SECOND);
    assert_eq!(cluster.leaders()[&group], 0);
    assert!(cluster.says("KEYSPACE SHOW k0").contains("waits for a backup"));
    cluster.run(3, "ATOLL BACKUP END");
    cluster.comes_to_rest();
    assert_ne!(cluster.leaders()[&group], 0);
}

#[test]
fn a_node_without_a_replica_finds_a_new_leader_for_all_its_requests_at_once() {
    let (mut cluster, _) = slowly_copied(Planted::NONE, crate::LEVEL);
    for (round, to) in (1..).zip([2, 3, 1, 2]) {
        cluster.run(3, "GET k0:a");
        cluster.ask(0, &format!("KEYSPACE LEADER k0 TO {to}"));
        cluster.pass(if round < 3 { SECOND } else { round }); // After the handover, or amid it.
        cluster.heard[3].clear();
        cluster.join_crowd(3, 100 * round..100 * round + 16, "SET k0:a 1");
        cluster.pass(if round < 3 { 20 } else { 150 });
        assert_eq!(cluster.heard[3], "+OK\r\n".repeat(16), "round {round}");
        cluster.pass(SECOND);
    }
}

impl Cluster {
    /// How many elections there are in so long a time.
    fn elections(&mut self, millis: u64) -> u64 {
        let terms =
            |it: &Cluster| it.core(0).groups().map(|(_, group)| group.raft.term()).sum::<u64>();
        let before = terms(self);
        self.pass(millis);
        terms(self) - before
    }
}

/// Elections in the third minute in which node 5 reaches node 1 only, and there are no detours.
fn beside_an_outsider(bug: Planted) -> u64 {
    let members: Vec<Member> =
        (1..=5).map(|n| Member { node: NodeId(n), address: address(n) }).collect();
    let mut cluster = Cluster::new(5, move |n| Config {
        members: members.clone(),
        level: crate::level::DETOURS - 1,
        ..planted(bug)(n)
    });
    cluster.run(0, "KEYSPACE CREATE k REPLICATION raft N=5 PARTITIONS 16");
    cluster.pass(10 * SECOND);
    cluster.sides = vec![(1..=4).map(NodeId).collect(), [1, 5].map(NodeId).into()];
    cluster.pass(120 * SECOND);
    cluster.elections(60 * SECOND)
}

#[test]
fn a_node_that_cannot_win_is_seldom_handed_anything() {
    let (now, before) =
        (beside_an_outsider(Planted::NONE), beside_an_outsider(Planted::one(Mutant::GiveAgain)));
    assert!(now <= 4 && before > 20, "{now} elections, {before} with the bug");
}

/// Its vote for itself takes longer than it waits for votes: it deposes the leader, and does not win.
#[test]
fn a_slow_node_is_not_healed_by_having_nothing_to_write() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.run(0, "KEYSPACE CREATE k PARTITIONS 8");
    cluster.pass(10 * SECOND);
    cluster.delays[1] = 700;
    cluster.write_for(15 * SECOND, 1);
    cluster.pass(5 * SECOND);
    assert_eq!((cluster.spread()[1], cluster.elections(60 * SECOND)), (0, 0));
    cluster.delays[1] = 0;
    cluster.pass(30 * SECOND);
    assert_eq!(cluster.even(), Ok(()));
}

#[test]
fn a_leader_whose_engine_hangs_lets_another_lead() {
    let mut trio = Trio::with(256 << 10, |n| on_disk(config(n)));
    for key in 0..60 {
        trio.run(0, 1, &[&format!("SET k{key} {}", "v".repeat(200))]);
    }
    trio.turns(100);
    let hung = trio.led_by().expect("one leads");
    // Answers come in order, and this one never does.
    let table = storage::TableId { group: DEFAULT_GROUP, serial: 0 };
    trio.engines[hung].1.push_front((u64::MAX, Answer::Written { table, batch: 0 }));
    trio.commands(hung, 2, &["APPEND k0 x"]);
    trio.turns(8_000);
    assert_eq!(trio.run((hung + 1) % 3, 1, &["STRLEN k0"]), ":201");
}

/// Whether the leader stays while it sends a snapshot, though a node of the preferred zone is back.
fn finishes_its_transfer(bug: Planted) -> bool {
    let members: Vec<Member> =
        (1..=5).map(|n| Member { node: NodeId(n), address: address(n) }).collect();
    let mut cluster = Cluster::new(5, move |n| Config {
        members: members.clone(),
        zone: if n == 4 { "eu" } else { "us" }.into(),
        transfer_rate: 100_000,
        ..planted(bug)(n)
    });
    cluster.does("KEYSPACE CREATE k REPLICATION raft N=5 ZONE eu");
    cluster.crash(4);
    (0..300).for_each(|key| cluster.does(&format!("SET k:{} {}", key % 100, "v".repeat(16_000))));
    cluster.pass(SECOND);
    cluster.crash(3);
    cluster.start(4);
    cluster.pass(3 * SECOND);
    cluster.start(3);
    cluster.pass(8 * SECOND);
    let id = cluster.core(0).catalog().get("k").unwrap().partitions[0].group;
    let has_stayed = cluster.leaders()[&id] != 3;
    cluster.pass(12 * SECOND);
    assert_eq!(cluster.leaders()[&id], 3);
    has_stayed
}

#[test]
fn a_leader_goes_home_only_after_the_snapshot_that_it_sends() {
    assert!(finishes_its_transfer(Planted::NONE));
    assert!(!finishes_its_transfer(Planted::one(Mutant::UprootCopy)));
}

#[test]
fn a_move_waits_for_a_backup_ten_minutes_at_most() {
    let (mut cluster, group) = slowly_copied(Planted::NONE, crate::LEVEL);
    cluster.run(3, "ATOLL BACKUP BEGIN k0");
    cluster.does("KEYSPACE MOVE k0 TO 2 3");
    let is_left = |_: &u64| {
        cluster.run(3, "ATOLL BACKUP CHUNK 1"); // Else its view would be dropped.
        cluster.pass(10 * SECOND);
        cluster.leaders()[&group] != 0
    };
    let seconds = (10..700).step_by(10).find(is_left);
    assert!(matches!(seconds, Some(590..=620)), "{seconds:?}");
}
