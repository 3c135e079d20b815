//! Disks that hang, that are lost, and that are put back from an older copy.

use super::*;
use crate::{DEFAULT_GROUP, Event};
use stdx::Mutant;

impl Trio {
    pub(super) fn led_by(&self) -> Option<usize> {
        // Of two, the one in the later term: the other may not know yet.
        let led = (0..3).filter_map(|n| {
            let raft = &self.nodes[n].0.core().groups[&DEFAULT_GROUP].raft;
            raft.is_leading().then_some((raft.term(), n))
        });
        led.max().map(|(_, n)| n)
    }

    pub(super) fn turns(&mut self, turns: usize) {
        (0..turns).for_each(|_| self.turn());
    }

    /// The disk goes on where it hung.
    pub(super) fn unstick(&mut self) {
        let n = self.stuck.take().expect("one is stuck");
        let Some(batch) = self.waiting.take() else { return };
        let (host, log) = &mut self.nodes[n];
        log.append(&batch).unwrap();
        let mut actions = VecDeque::new();
        host.synced(log.sync().unwrap(), &mut actions);
        // What the sync lets go leaves with the next turn; a further write must not be lost.
        for action in actions {
            match action {
                Action::Send { to, message } => {
                    self.mail.push_back((NodeId(n as u64 + 1), to, message));
                }
                Action::Write(batch) => {
                    log.append(&batch).unwrap();
                    let mut more = VecDeque::new();
                    host.synced(log.sync().unwrap(), &mut more);
                    assert!(!more.iter().any(|action| matches!(action, Action::Write(_))));
                    self.mail.extend(more.into_iter().filter_map(|action| match action {
                        Action::Send { to, message } => Some((NodeId(n as u64 + 1), to, message)),
                        _ => None,
                    }));
                }
                Action::Release(_) | Action::Output(_) => {}
            }
        }
    }

    /// What a node has on its disk.
    pub(super) fn disk(&self, n: usize) -> SimDisk {
        self.nodes[n].1.disk().clone()
    }

    pub(super) fn open(
        &self,
        n: usize,
        disk: SimDisk,
        level: u16,
    ) -> Result<crate::Opened<SimDisk>, crate::OpenError> {
        let now = Now { mono: Instant(self.now), wall: WallClock(1_000_000), ..Now::default() };
        let log = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
        let config = Config { level, ..config(n as u64 + 1) };
        crate::open(disk, log, config, now, Prng::new(1_000 + self.now))
    }

    /// Starts a node anew on this disk, whatever it had.
    fn start_on(&mut self, n: usize, disk: SimDisk) {
        self.start_as(n, disk, crate::LEVEL);
    }

    /// The same, with a version that speaks this feature level.
    pub(super) fn start_as(&mut self, n: usize, disk: SimDisk, level: u16) {
        let opened = self.open(n, disk, level).unwrap();
        self.nodes[n] = (opened.host, opened.log);
        for conn in 1..=2 {
            self.ask(n, Request::Open { conn: ConnId(conn), address: format!("10.0.0.1:{conn}") });
        }
    }

    fn refusals(&self, of: usize) -> Vec<&str> {
        let mut reasons = Vec::new();
        for told in &self.events {
            if let Event::PeerRefused { peer, reason } = &told.1
                && peer.0 == of as u64 + 1
            {
                reasons.push(reason.as_str());
            }
        }
        reasons
    }
}

/// Writes go on through the other two while a leader's disk hangs; how long it leads on, in milliseconds.
fn leads_on(planted: Planted) -> Option<u64> {
    let mut trio = Trio::with(256 << 10, |n| Config { planted, ..config(n) });
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let sick = trio.led_by().expect("one leads");
    let (other, hung) = ((sick + 1) % 3, trio.now);
    trio.stuck = Some(sick);
    for i in 0..10_000 {
        if i % 50 == 0 && !trio.nodes[other].0.core().waits(ConnId(1)) {
            trio.commands(other, 1, &[&format!("SET k{i} v")]);
        }
        trio.turn();
        if trio.led_by() != Some(sick) {
            break;
        }
    }
    if trio.led_by() == Some(sick) {
        return None;
    }
    let led = (trio.now - hung) / 1_000_000;
    // Another leads, soon; the sick one does not come back while its disk hangs, nor drives terms up.
    trio.turns(3_000);
    let healthy = trio.led_by().expect("another leads");
    let term = trio.nodes[healthy].0.core().groups[&DEFAULT_GROUP].raft.term();
    trio.turns(10_000);
    assert_eq!(trio.led_by(), Some(healthy));
    assert_eq!(trio.nodes[healthy].0.core().groups[&DEFAULT_GROUP].raft.term(), term);
    assert_eq!(trio.run(healthy, 2, &["SET b 2", "GET b"]), "+OK $1 2");
    // Its disk works again: it follows.
    trio.unstick();
    trio.turns(3_000);
    let applied = |n: usize| trio.nodes[n].0.core().groups[&DEFAULT_GROUP].machine.applied();
    assert_eq!(applied(sick), applied(healthy));
    Some(led)
}

#[test]
fn a_leader_whose_disk_hangs_lets_another_lead() {
    let led = leads_on(Planted::NONE).expect("it leads no more");
    assert!((2_400..3_200).contains(&led), "{led} ms: four of the longest election timeouts");
    // Without that its node still sees, after a while, that its disk is slower than those of its peers.
    let late = leads_on(Planted::one(Mutant::LeadWithoutDisk));
    assert!(late.is_none_or(|led| led > 3_200), "{late:?} ms");
}

#[test]
fn a_lost_disk_is_refused_and_told() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let n = (trio.led_by().expect("one leads") + 1) % 3;
    trio.start_on(n, SimDisk::default());
    trio.turns(3_000);
    let refusals = trio.refusals(n);
    assert!(!refusals.is_empty(), "nobody was told");
    assert!(refusals[0].contains("must come back under a new id"), "{refusals:?}");
    // It hears the others, who do not listen: it gives no vote and no acknowledgement.
    let other = (n + 1) % 3;
    assert_eq!(trio.run(other, 1, &["SET b 2", "GET a"]), "+OK $1 1");
    trio.stuck = Some((n + 2) % 3);
    trio.turns(1_000);
    trio.commands(other, 1, &["SET c 3"]);
    trio.turns(3_000);
    assert!(
        trio.nodes[other].0.core().waits(ConnId(1))
            || trio.replies.iter().any(|(_, _, text)| {
                text.starts_with("-CLUSTERDOWN") || text.starts_with("-UNKNOWN")
            }),
        "one disk of three committed: {:?}",
        trio.replies
    );
}

/// A copy made in this life, in the last, or in an earlier one.
#[test]
fn a_copy_of_a_disk_is_refused_and_stops() {
    for restarts in 0..3 {
        let mut trio = Trio::new();
        assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
        let n = (trio.led_by().expect("one leads") + 1) % 3;
        let other = (n + 1) % 3;
        let copy = trio.disk(n);
        assert_eq!(trio.run(other, 1, &["SET b 2"]), "+OK");
        trio.turns(1_000);
        for _ in 0..restarts {
            let own = trio.disk(n);
            trio.start_on(n, own);
            trio.turns(1_000);
        }
        assert!(trio.refusals(n).is_empty() && trio.stops.is_empty(), "a restart is no loss");
        let honest = trio.disk(n);
        trio.start_on(n, copy);
        // Before it may vote: a node that has just started gives no vote for 300 ms.
        trio.turns(250);
        let [(stopped, reason)] = &trio.stops[..] else { panic!("{:?}", trio.stops) };
        assert!(*stopped == n && reason.contains("promises of this node"), "{reason}");
        if restarts == 0 {
            let refusals = trio.refusals(n);
            assert!(refusals[0].contains("but it has promised on records up to"), "{refusals:?}");
        }
        // The folder says so from now on.
        let error = trio.open(n, trio.disk(n), crate::LEVEL).expect_err("it was disowned");
        assert!(matches!(error, crate::OpenError::Disowned(_)), "{error}");
        assert_eq!(trio.run(other, 1, &["SET c 3", "GET b"]), "+OK $1 2");
        // The right one is welcome.
        trio.start_on(n, honest);
        trio.turns(3_000);
        assert_eq!(trio.stops.len(), 1, "{:?}", trio.stops);
        let applied = |n: usize| trio.nodes[n].0.core().groups[&DEFAULT_GROUP].machine.applied();
        assert_eq!(applied(n), applied(other));
    }
}

/// A leader sleeps through its own end, and is asked beside a copy. The only node that knows better is heard late,
/// but within an election timeout.
fn read_beside_a_copy(planted: Planted) -> String {
    let mut cluster = leaders::Cluster::new(3, move |n| Config { planted, ..config(n) });
    cluster.does("SET a old");
    cluster.pass(3_000);
    let deposed = cluster.leaders()[&DEFAULT_GROUP];
    let (copied, knows) = ((deposed + 1) % 3, (deposed + 2) % 3);
    let copy = cluster.nodes[copied].as_ref().unwrap().1.disk().clone();
    let asleep = cluster.nodes[deposed].take();
    assert_eq!(cluster.says_at(knows, "SET a new"), "+OK");
    cluster.crash(copied);
    cluster.down[copied] = Some(copy);
    let side = |nodes: &[usize]| nodes.iter().map(|n| NodeId(*n as u64 + 1)).collect();
    cluster.sides = vec![side(&[deposed, copied]), side(&[knows])];
    cluster.start(copied);
    let starting = cluster.nodes[copied].take();
    cluster.pass(400); // To read its log takes a node longer than its probation.
    (cluster.nodes[copied], cluster.nodes[deposed]) = (starting, asleep);
    cluster.heard[deposed].clear();
    cluster.ask(deposed, "GET a");
    cluster.pass(200);
    cluster.sides.clear();
    cluster.pass(95);
    assert!(cluster.told.iter().any(|told| matches!(told, (n, Output::Stop(_)) if *n == copied)));
    cluster.pass(3_000);
    cluster.heard[deposed].replace("\r\n", " ")
}

#[test]
fn a_copy_and_a_deposed_leader_are_no_majority() {
    assert_eq!(read_beside_a_copy(Planted::NONE), "$3 new ");
    assert_eq!(read_beside_a_copy(Planted::one(Mutant::NoProbation)), "$3 old ");
}

/// The copy is as old as the last stop of its node: both begin where the same log ended.
#[test]
fn a_copy_made_between_two_lives_is_refused() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let n = (trio.led_by().expect("one leads") + 1) % 3;
    let copy = trio.disk(n);
    trio.start_on(n, copy.clone());
    trio.turns(1_000);
    assert_eq!(trio.run((n + 1) % 3, 1, &["SET b 2"]), "+OK");
    trio.turns(500);
    trio.start_on(n, copy);
    trio.turns(250);
    assert_eq!(trio.stops.len(), 1, "{:?}", trio.stops);
}

/// What peers remember outlives their own restart.
#[test]
fn a_copy_is_refused_by_peers_that_have_restarted() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let n = (trio.led_by().expect("one leads") + 1) % 3;
    let copy = trio.disk(n);
    assert_eq!(trio.run((n + 1) % 3, 1, &["SET b 2"]), "+OK");
    trio.turns(1_000);
    trio.start_on(n, copy);
    for peer in [(n + 1) % 3, (n + 2) % 3] {
        let own = trio.disk(peer);
        trio.start_on(peer, own);
    }
    trio.turns(250);
    assert_eq!(trio.stops.len(), 1, "{:?}", trio.stops);
    assert_eq!(trio.stops[0].0, n);
}

/// Two of three founders, which serve at level 0.
fn without_the_last_founder() -> leaders::Cluster {
    let mut cluster = leaders::Cluster::new(3, config);
    cluster.crash(2);
    cluster.down[2] = Some(SimDisk::default());
    assert_eq!(cluster.says_at(0, "SET a old"), "+OK");
    cluster
}

impl leaders::Cluster {
    fn stopped(&self) -> Vec<usize> {
        self.told.iter().filter(|(_, it)| matches!(it, Output::Stop(_))).map(|it| it.0).collect()
    }
}

/// As in the swarm's seed 900479 at 53233ff0.
#[test]
fn a_copy_is_refused_before_a_new_cluster_has_a_level() {
    for (copied, restarts) in [(0, false), (1, false), (0, true), (1, true)] {
        let (mut cluster, knows) = (without_the_last_founder(), 1 - copied);
        let copy = cluster.nodes[copied].as_ref().unwrap().1.disk().clone();
        assert_eq!(cluster.says_at(knows, "SET a new"), "+OK");
        // A leader acknowledges to nobody, and notes are not taken at once.
        if restarts || cluster.leaders()[&DEFAULT_GROUP] == copied {
            cluster.pass(1_000);
        }
        cluster.crash(copied);
        if restarts {
            cluster.crash(knows);
            cluster.start(knows);
        }
        cluster.down[copied] = Some(copy);
        cluster.start(copied);
        cluster.pass(250);
        assert_eq!((cluster.core(knows).level(), cluster.stopped()), (0, vec![copied]));
    }
}

/// The third has never seen the disk that was lost, and the only one who has is heard late.
#[test]
fn an_emptied_founder_and_a_late_one_are_no_majority() {
    for waits in (0..600).step_by(150) {
        let mut cluster = without_the_last_founder();
        cluster.crash(1);
        cluster.down[1] = Some(SimDisk::default());
        cluster.sides = vec![[NodeId(1)].into(), [NodeId(2), NodeId(3)].into()];
        cluster.start(2);
        cluster.pass(600 + waits);
        cluster.start(1);
        cluster.ask(2, "GET a");
        cluster.pass(200);
        cluster.sides.clear();
        cluster.pass(95);
        assert_eq!(cluster.stopped(), [1]);
        cluster.pass(3_000);
        assert_eq!(cluster.heard[2], "$3\r\nold\r\n");
    }
}

#[test]
fn a_leap_of_the_clock_is_withheld_before_a_new_cluster_has_a_level() {
    let mut cluster = without_the_last_founder();
    cluster.pass(5_000);
    let (mut node, now) = (cluster.core(0).clone(), cluster.time());
    let tomorrow = Now { wall: WallClock(now.wall.0 + 86_400_000_000), ..now };
    assert_eq!([node.steady(tomorrow).wall, node.steady(tomorrow).wall], [now.wall; 2]);
}

/// Idle nodes do not write about each other: what they note is nothing that others need note.
#[test]
fn idle_nodes_write_nothing() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    trio.turns(3_000);
    let durable = |trio: &Trio| -> Vec<_> { trio.nodes.iter().map(|n| n.0.durable()).collect() };
    let before = durable(&trio);
    trio.turns(5_000);
    assert_eq!(durable(&trio), before);
}

/// Peers without feature levels recognize a copy only if its node has started twice or more since it was made.
#[test]
fn without_levels_an_older_copy_is_refused_and_told() {
    let mut trio = Trio::with(256 << 10, |n| Config { level: 0, ..config(n) });
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let n = (trio.led_by().expect("one leads") + 1) % 3;
    let copy = trio.disk(n);
    for _ in 0..2 {
        let own = trio.disk(n);
        trio.start_as(n, own, 0);
        trio.turns(1_000);
    }
    assert!(trio.refusals(n).is_empty(), "a restart is no loss");
    trio.start_as(n, copy, 0);
    trio.turns(5_000);
    assert!(trio.refusals(n).is_empty(), "packets of a life that is over may be late ones");
    trio.turns(8_000);
    let refusals = trio.refusals(n);
    assert!(!refusals.is_empty(), "nobody was told");
    assert!(refusals[0].contains("restored from an older copy"), "{refusals:?}");
    assert_eq!(trio.run((n + 1) % 3, 1, &["SET b 2", "GET a"]), "+OK $1 1");
}

#[test]
fn a_start_keeps_no_more_of_a_table_on_disk_in_memory_than_a_running_node() {
    let config = |n| on_disk(Config { snapshot_bytes: 32 << 10, ..config(n) });
    let (mut trio, value) = (Trio::with(256 << 10, config), "v".repeat(1_000));
    for key in 0..300 {
        assert_eq!(trio.run(0, 1, &[&format!("SET {key} {value}")]), "+OK");
    }
    for n in 0..3 {
        trio.restart_on(n, config(n as u64 + 1), |disk, _| disk);
        let machine = &trio.nodes[n].0.core().groups[&DEFAULT_GROUP].machine;
        let (all, in_memory) = (machine.bytes(), machine.in_memory());
        assert!(all > 100_000 && in_memory <= 4096, "{in_memory} of {all} bytes");
    }
    for key in 0..300 {
        assert_eq!(trio.run(1, 1, &[&format!("STRLEN {key}")]), ":1000");
    }
}

#[test]
fn a_follower_whose_engine_hangs_takes_no_more_than_it_may_hold() {
    let config = |n| on_disk(Config { snapshot_bytes: 256 << 10, ..config(n) });
    let (mut trio, value) = (Trio::with(256 << 10, config), "v".repeat(20_000));
    trio.run(0, 1, &["SET first 1"]);
    fn group(trio: &Trio, n: usize) -> &crate::Group {
        &trio.nodes[n].0.core().groups[&DEFAULT_GROUP]
    }
    let leader = (0..3).find(|n| group(&trio, *n).raft.is_leading()).unwrap();
    let slow = (leader + 1) % 3;
    let table = storage::TableId { group: 99, serial: 0 };
    trio.engines[slow].1.push_front((u64::MAX, Answer::Written { table, batch: 0 }));
    for key in 0..100 {
        assert_eq!(trio.run(leader, 1, &[&format!("SET {key} {value}")]), "+OK");
        (0..20).for_each(|_| trio.turn());
        let it = group(&trio, slow);
        let staged = it.staging.as_ref().map_or(0, |it| it.loading.machine.in_memory());
        let held = it.queue.len() as u64 * 20_000 + staged + it.machine.in_memory();
        assert!(held < 1_000_000, "{held} bytes after {key} keys");
    }
    trio.engines[slow].1.pop_front();
    let caught_up = |_| {
        trio.turn();
        group(&trio, slow).machine.applied() == group(&trio, leader).machine.applied()
    };
    assert!((0..20_000).any(caught_up));
}

/// The first and the second node acknowledge a write. The third has not read yet how far the second's log has got, when
/// the first is lost and the second is put back on a copy. What the third answers to a read then.
fn read_behind_a_backlog(bug: Planted) -> String {
    let mut cluster = leaders::Cluster::new(3, leaders::planted(bug));
    cluster.pass(3_000);
    cluster.does("KEYSPACE LEADER default TO 1");
    cluster.does("SET k old");
    cluster.pass(2_000);
    let copy = cluster.running(1).1.disk().clone();
    cluster.running(2).0.set_batch(4);
    (cluster.stands, cluster.cut) = (Some(2), vec![(NodeId(1), NodeId(3))]);
    cluster.pass(2_000);
    (0..20).for_each(|_| cluster.does("SET k new"));
    cluster.pass(1_000);
    [0, 1].into_iter().for_each(|n| cluster.crash(n));
    cluster.down[1] = Some(copy);
    cluster.start(1);
    cluster.pass(1_000);
    cluster.stands = None;
    cluster.pass(3_000);
    cluster.timed(2, "GET k").0
}

#[test]
fn a_copy_is_compared_with_promises_that_wait_in_a_backlog() {
    let answer = read_behind_a_backlog(Planted::NONE);
    assert!(answer.starts_with("-CLUSTERDOWN"), "{answer}");
    assert_eq!(read_behind_a_backlog(Planted::one(Mutant::NewLifeOvertakes)), "$3\r\nold\r\n");
}
