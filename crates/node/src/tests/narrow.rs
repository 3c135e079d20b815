//! A node behind links that carry little: it catches up at their speed, is heard meanwhile, and slows nobody.

mod backups;
mod far;

use super::leaders::{Cluster, planted};
use super::*;
use crate::{Content, DEFAULT_GROUP};
use protocol::Link;

/// Bytes a millisecond: a chunk takes 80.
const RATE: u64 = 200;
const CHUNK: usize = 16 << 10;
const GROUPS: u64 = 24;

/// A link that carries [`RATE`], in order.
#[derive(Default)]
pub(super) struct Narrow {
    pub(super) bytes: Link,
    /// Whether its sender is kept in the dark about it.
    pub(super) is_untold: bool,
    is_stalled: bool,
    /// It only counts.
    is_wide: bool,
    queue: VecDeque<(u64, Packet)>,
    /// The most bytes that have waited, and the bytes of all messages that have a value in them.
    longest: u64,
    bulk: u64,
    forwarded: usize,
}

impl Narrow {
    pub(super) fn push(&mut self, packet: Packet) {
        let bytes = wire::encode(&packet).len() as u64;
        self.bytes.queued += bytes;
        self.bulk += if bytes > 1_000 { bytes } else { 0 };
        self.forwarded += usize::from(matches!(packet.content, Content::Write { .. }));
        self.longest = self.longest.max(self.bytes.queued - self.bytes.carried);
        self.queue.push_back((self.bytes.queued, packet));
    }

    /// What arrives in this millisecond.
    pub(super) fn carry(&mut self) -> impl Iterator<Item = Packet> {
        let rate = if self.is_wide { self.bytes.queued } else { RATE };
        let rate = if self.is_stalled { 0 } else { rate };
        self.bytes.carried = self.bytes.queued.min(self.bytes.carried + rate);
        let arrived = self.queue.partition_point(|(end, _)| *end <= self.bytes.carried);
        self.queue.drain(..arrived).map(|(_, packet)| packet)
    }
}

impl Cluster {
    /// With so many keyspaces, all led by the first node.
    fn led_by_first(groups: u64, table: &str, snapshot_bytes: u64) -> Cluster {
        let config =
            move |n| Config { chunk_bytes: CHUNK, snapshot_bytes, ..planted(Planted::NONE)(n) };
        let mut cluster = Cluster::new(3, config);
        cluster.pass(3_000);
        for group in 0..groups {
            cluster.run(0, &format!("KEYSPACE CREATE k{group} TABLE {table}"));
            cluster.run(0, &format!("KEYSPACE LEADER k{group} TO 1"));
        }
        cluster.pass(3_000);
        cluster
    }

    /// Writes 4,000 bytes to so many keys of each keyspace.
    fn fill_each(&mut self, groups: u64, keys: u64) {
        for i in 0..groups * keys {
            self.run(0, &format!("SET k{}:{i} {}", i % groups, "v".repeat(4_000)));
        }
    }

    /// The same while the third is down; then it is back, and its link is narrow.
    fn leave_behind(&mut self, groups: u64, keys: u64) {
        self.crash(2);
        self.pass(2_000);
        self.fill_each(groups, keys);
        self.pass(2_000);
        self.start(2);
        self.link();
    }

    /// From the first node to the third.
    fn link(&mut self) -> &mut Narrow {
        self.narrow.entry((NodeId(1), NodeId(3))).or_default()
    }

    fn lagging(&self) -> Vec<u64> {
        let applied = |n: usize, id: &u64| self.core(n).groups[id].machine.applied();
        self.core(0)
            .groups()
            .map(|(id, _)| id)
            .filter(|id| applied(2, id) < applied(0, id))
            .collect()
    }

    /// How many milliseconds the third takes to have all.
    fn catch_up(&mut self) -> u64 {
        let began = self.now();
        while !self.lagging().is_empty() {
            assert!(self.now() - began < 60_000, "it does not catch up");
            self.pass(10);
        }
        self.now() - began
    }

    fn snapshots_received(&self) -> usize {
        let received = |it: &&(usize, Output)| {
            let Output::Event(crate::Event::Snapshot { received, keyspace, .. }) = &it.1 else {
                return false;
            };
            *received && keyspace.starts_with('k')
        };
        self.told.iter().filter(received).count()
    }
}

/// By snapshots, by entries and from spools. A machine that does not tell of its links is the planted bug.
#[test]
fn many_groups_catch_up_at_the_speed_of_their_link_and_keep_its_queue_short() {
    const DATA: u64 = GROUPS * 20 * 4_000;
    for (table, log, snapshots) in
        [("memory", 32 << 10, 24), ("memory", 8 << 20, 0), ("disk", 128 << 10, 0)]
    {
        for is_untold in [false, true] {
            let mut cluster = Cluster::led_by_first(GROUPS, table, log);
            cluster.leave_behind(GROUPS, 20);
            cluster.link().is_untold = is_untold;
            let took = cluster.catch_up();
            let Narrow { longest, bulk, .. } = *cluster.link();
            let told =
                format!("{table} {log} {is_untold}: {took} ms, {bulk} bytes, {longest} waited");
            assert_eq!(cluster.snapshots_received(), snapshots, "{told}");
            assert!(bulk < DATA * 21 / 20, "copies: {told}");
            assert!(took < DATA / RATE * 3 / 2, "slow: {told}");
            assert_eq!(longest / RATE > 300, is_untold, "{told}");
        }
    }
}

#[test]
fn a_follower_that_has_caught_up_does_not_wait_for_the_others() {
    let mut cluster = Cluster::led_by_first(GROUPS + 1, "memory", 8 << 20);
    cluster.leave_behind(GROUPS, 20);
    cluster.pass(2_000);
    for _ in 0..4 {
        cluster.run(0, &format!("SET k{GROUPS}:a {}", "v".repeat(2_000)));
    }
    cluster.pass(700);
    assert_eq!(cluster.lagging().len() as u64, GROUPS);
}

/// Each stall is longer than an election timeout, and a group's turn comes only after several.
#[test]
fn transfers_go_on_after_their_leader_was_missed() {
    let mut cluster = Cluster::led_by_first(GROUPS, "memory", 16 << 10);
    cluster.leave_behind(GROUPS, 10);
    cluster.cut = vec![(NodeId(2), NodeId(3))]; // No detour.
    for _ in 0..40 {
        for (is_stalled, millis) in [(false, 300), (true, 700)] {
            cluster.link().is_stalled = is_stalled;
            cluster.pass(millis);
        }
    }
    assert_eq!(cluster.snapshots_received() as u64, GROUPS);
    assert!(cluster.link().bulk < GROUPS * 42_000, "{} bytes", cluster.link().bulk);
}

/// It would keep the log of its node, and the group from snapshots of its own.
#[test]
fn a_part_of_a_snapshot_is_not_kept_for_ever() {
    let mut cluster = Cluster::led_by_first(1, "memory", 16 << 10);
    cluster.leave_behind(1, 200);
    cluster.pass(2_000);
    (0..2).for_each(|n| cluster.crash(n));
    for is_kept in [true, false] {
        cluster.pass(5_000);
        assert_eq!(cluster.core(2).groups[&(DEFAULT_GROUP + 1)].staging.is_some(), is_kept);
    }
}

#[test]
fn groups_do_not_each_keep_a_whole_log_for_a_follower_that_is_slow_in_all() {
    const LOG: usize = 256 << 10;
    let mut cluster = Cluster::led_by_first(GROUPS, "memory", LOG as u64);
    cluster.leave_behind(1, 1_000); // Its transfer keeps the oldest record: nobody is asked to move on.
    cluster.pass(1_000);
    let mut most = 0;
    for group in (1..GROUPS).cycle().take(1_400) {
        cluster.run(0, &format!("SET k{group}:a {}", "v".repeat(4_000)));
        let others = cluster.core(0).groups().filter(|(id, _)| *id > DEFAULT_GROUP + 1);
        most = most.max(others.map(|(_, it)| it.raft.bytes_in_memory()).sum());
    }
    assert!(most < 10 * LOG, "{most} bytes");
}

#[test]
fn a_follower_takes_no_more_while_its_disk_hangs() {
    let mut cluster = Cluster::led_by_first(GROUPS, "memory", 1 << 20);
    cluster.delays[2] = 10_000;
    for group in (0..GROUPS).cycle().take(200) {
        cluster.run(0, &format!("SET k{group}:a {}", "v".repeat(15_000)));
    }
    assert!(cluster.core(2).logged < 1_200_000, "{} bytes", cluster.core(2).logged);
    cluster.delays[2] = 0;
    cluster.catch_up();
}

#[test]
fn a_command_is_not_forwarded_again_and_again_to_a_leader_that_is_far() {
    let mut cluster = Cluster::led_by_first(1, "memory", 1 << 20);
    cluster.run(0, "KEYSPACE LEADER k0 TO 3");
    cluster.slow = Some(((NodeId(3), NodeId(1)), 600));
    cluster.pass(10_000);
    cluster.link();
    cluster.fill_each(1, 5);
    assert_eq!(cluster.link().forwarded, 5);
}

/// Its heartbeats are thinned out. Were a later one answered ahead of entries, those would be taken for lost.
#[test]
fn entries_are_not_sent_again_for_waiting_in_a_backlog() {
    const WRITES: u64 = 3_000;
    let copies = |bug| {
        let mut cluster = Cluster::new(3, planted(bug));
        cluster.pass(3_000);
        cluster.does("KEYSPACE CREATE k0 PARTITIONS 300");
        cluster.pass(5_000);
        cluster.costs = vec![1_000, 1_000, 800_000];
        for from in [1, 2] {
            let link = Narrow { is_wide: true, is_untold: true, ..Narrow::default() };
            cluster.narrow.insert((NodeId(from), NodeId(3)), link);
        }
        for key in 0..WRITES {
            cluster.ask(0, &format!("SET k0:{key} {}", "v".repeat(2_000)));
            cluster.pass(1);
        }
        cluster.pass(20_000);
        cluster.narrow.values().map(|it| it.bulk).sum::<u64>() * 100 / (WRITES * 2_000)
    };
    let percent = [Planted::NONE, Planted::one(stdx::Mutant::OvertakeEntries)].map(copies);
    assert!(percent[0] < 108 && percent[1] > 116, "{percent:?}");
}

/// How many keyspaces the third of three nodes leads.
fn led_by_third(cluster: &Cluster) -> usize {
    cluster.leaders().into_iter().filter(|(id, by)| *id >= DEFAULT_GROUP && *by == 2).count()
}

fn evenly_led() -> Cluster {
    let mut cluster =
        Cluster::new(3, |n| Config { chunk_bytes: CHUNK, ..planted(Planted::NONE)(n) });
    (0..8).for_each(|group| cluster.run(0, &format!("KEYSPACE CREATE k{group}")));
    cluster.pass(20_000);
    assert_eq!(led_by_third(&cluster), 3);
    cluster
}

#[test]
fn a_node_leads_nothing_while_its_links_are_full() {
    let mut cluster = evenly_led();
    cluster.narrow.extend([1, 2].map(|from| ((NodeId(from), NodeId(3)), Narrow::default())));
    let groups = cluster.leaders().into_iter().filter(|(id, by)| *id > DEFAULT_GROUP && *by < 2);
    for (id, _) in groups.collect::<Vec<_>>().into_iter().cycle().take(1_000) {
        let group = id - DEFAULT_GROUP - 1;
        cluster.run(0, &format!("SET k{group}:{} {}", cluster.now(), "v".repeat(8_000)));
    }
    cluster.pass(3_000);
    assert_eq!(led_by_third(&cluster), 0);
    cluster.pass(70_000);
    assert_eq!(led_by_third(&cluster), 3);
}

/// In one of the phases it runs just when its peers speak: only its timers show the stalls.
#[test]
fn a_node_leads_nothing_while_it_stands_still_most_of_the_time() {
    for phase in 0..8 {
        let mut cluster = evenly_led();
        cluster.pass(25 * phase);
        for round in 0..150 {
            for (stands, millis) in [(Some(2), 175), (None, 25)] {
                cluster.stands = stands;
                cluster.pass(millis);
            }
            assert!(round < 40 || led_by_third(&cluster) == 0, "phase {phase}, round {round}");
        }
        cluster.pass(30_000);
        assert_eq!(led_by_third(&cluster), 3);
    }
}

#[test]
fn leaders_are_elected_though_two_syncs_outlast_an_election_timeout() {
    let mut cluster = evenly_led();
    cluster.delays = vec![250; 3];
    cluster.crash(2);
    for _ in 0..200 {
        cluster.ask(0, "SET a 1");
        cluster.pass(100);
    }
    assert_eq!(cluster.leaders().len(), 10);
}

pub(super) const VERSIONS: &str = "CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2";
pub(super) const REGISTERS: &str = "CONSISTENCY linearizable REPLICATION abd N=3";

impl Cluster {
    /// With keyspaces over quorums; both links to the third node are narrow, and the first leads `default`.
    fn over_quorums(groups: u64, contract: &str) -> Cluster {
        let mut cluster = Cluster::led_by_first(0, "", 8 << 20);
        (0..groups).for_each(|it| cluster.run(0, &format!("KEYSPACE CREATE k{it} {contract}")));
        cluster.run(0, "KEYSPACE LEADER default TO 1");
        cluster.pass(2_000);
        cluster.narrow.extend([1, 2].map(|from| ((NodeId(from), NodeId(3)), Narrow::default())));
        cluster
    }

    /// How many milliseconds a write takes that succeeds.
    pub(super) fn time_of(&mut self, n: usize, line: &str) -> u64 {
        let began = self.now();
        self.run(n, line);
        assert_eq!(String::from_utf8_lossy(&self.last), "+OK\r\n");
        self.now() - began
    }

    /// Reads the first keys of `fill_each` in one pipeline, and finds all.
    fn read(&mut self, n: usize, keys: usize) {
        self.heard[n].clear();
        (0..keys).for_each(|it| self.ask(n, &format!("GET k0:{it}")));
        let is_done = |_| {
            self.nodes[n]
                .as_mut()
                .unwrap()
                .0
                .request(Request::Written { conn: ConnId(1) })
                .unwrap();
            self.pass(1);
            self.heard[n].len() >= keys * 4_000
        };
        assert!((0..10_000).any(is_done));
        assert_eq!(self.heard[n].matches("$4000").count(), keys);
    }

    fn keys_at_third(&self) -> u64 {
        let versions = self.core(2).quorums().map(|(_, it)| it.counts().keys);
        let registers = self.core(2).registers().map(|(_, it)| it.registers().count());
        versions.chain(registers).sum::<usize>() as u64
    }
}

#[test]
fn writes_over_quorums_that_outrun_a_link_hold_up_nothing_else() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = Cluster::over_quorums(1, contract);
        cluster.fill_each(1, 2_500);
        assert!((1..1_000).contains(&cluster.core(0).parcels_waiting()), "{contract}");
        assert!(cluster.link().longest / RATE < 200, "{} bytes", cluster.link().longest);
        assert!(cluster.time_of(2, "SET a 1") < 200 && cluster.time_of(2, "SET k0:a 1") < 400);
    }
}

#[test]
fn a_copy_that_a_client_waits_for_overtakes_the_spare_ones_and_none_is_lost() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = Cluster::over_quorums(1, contract);
        cluster.fill_each(1, 500);
        cluster.crash(1);
        assert!(cluster.time_of(0, "SET k0:a 1") < 400, "{contract}");
        assert!(cluster.core(0).parcels_waiting() > 200, "{contract}");
        cluster.pass(12_000);
        assert_eq!((cluster.keys_at_third(), cluster.core(0).parcels_waiting()), (501, 0));
    }
}

#[test]
fn a_copy_that_waits_is_not_repeated() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = Cluster::over_quorums(1, contract);
        cluster.crash(1);
        let lines: Vec<_> =
            (0..60).map(|it| format!("SET k0:{it} {}", "v".repeat(4_000))).collect();
        cluster.ask_all(0, &lines.iter().map(String::as_str).collect::<Vec<_>>());
        cluster.pass(10_000);
        assert!(cluster.heard[0].ends_with(&"+OK\r\n".repeat(60)), "{}", cluster.heard[0]);
        assert!(cluster.link().bulk < 90 * 4_000, "{} bytes", cluster.link().bulk);
    }
}

#[test]
fn many_partitions_over_quorums_catch_up_at_the_speed_of_their_links() {
    const KEYS: u64 = 10;
    const DATA: u64 = GROUPS * KEYS * CHUNK as u64;
    let mut cluster = Cluster::over_quorums(GROUPS, VERSIONS);
    let links = core::mem::take(&mut cluster.narrow);
    cluster.crash(2);
    for i in 0..GROUPS * KEYS {
        cluster.run(0, &format!("SET k{}:{i} {}", i % GROUPS, "v".repeat(CHUNK)));
    }
    cluster.pass(2_000);
    cluster.narrow = links;
    cluster.start(2);
    let began = cluster.now();
    while cluster.keys_at_third() < GROUPS * KEYS && cluster.now() - began < 100_000 {
        cluster.pass(100);
    }
    let (took, longest) = (cluster.now() - began, cluster.link().longest / RATE);
    let bulk: u64 = cluster.narrow.values().map(|it| it.bulk).sum();
    let told = format!("{took} ms, {bulk} of {DATA} bytes, a queue of {longest} ms");
    assert!(took < DATA / RATE && bulk < DATA * 3 / 2 && longest < 300, "{told}");
}

/// By the questions to the third node, or by its answers.
#[test]
fn reads_over_quorums_that_outrun_a_link_hold_up_nothing_else() {
    for (contract, link) in [(REGISTERS, (1, 3)), (REGISTERS, (3, 1)), (VERSIONS, (3, 1))] {
        let mut cluster = Cluster::over_quorums(1, contract);
        cluster.narrow.clear();
        cluster.fill_each(1, 60);
        cluster.narrow.insert((NodeId(link.0), NodeId(link.1)), Narrow::default());
        (0..150).for_each(|_| cluster.read(0, 60));
        let longest = cluster.narrow.values().map(|it| it.longest / RATE).max();
        assert!(longest < Some(200), "{contract} {link:?}: {longest:?} ms");
        assert!(cluster.time_of(2, "SET a 1") < 200);
        cluster.pass(1_500);
        assert!((0..3).all(|n| cluster.core(n).parcels_waiting() == 0), "{contract} {link:?}");
    }
}

#[test]
fn a_split_over_quorums_does_not_repeat_pieces_that_take_long() {
    let election = (Duration::from_secs(2), Duration::from_secs(4));
    for (contract, givers) in [(VERSIONS, 1), (REGISTERS, 2)] {
        let mut cluster = Cluster::new(3, move |n| Config {
            chunk_bytes: 6 * CHUNK,
            election,
            ..planted(Planted::NONE)(n)
        });
        cluster.pass(10_000);
        cluster.run(0, &format!("KEYSPACE CREATE k0 {contract} PARTITION BY range"));
        cluster.fill_each(1, 500);
        // All of them, or there would be a way around.
        let links = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
        cluster.narrow.extend(links.map(|(a, b)| ((NodeId(a), NodeId(b)), Narrow::default())));
        cluster.time_of(0, "KEYSPACE SPLIT k0 AT 0");
        cluster.pass(60_000);
        let bulk = cluster.narrow.values().map(|it| it.bulk).max().unwrap();
        assert!((200..240).contains(&(bulk / givers / 10_000)), "{contract}: {bulk} bytes");
        assert_eq!(cluster.core(0).catalog().reshards().count(), 0);
    }
}

#[test]
fn an_answer_on_its_way_is_not_sent_again_ahead_of_the_others() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = Cluster::over_quorums(1, contract);
        cluster.fill_each(1, 60);
        cluster.pass(5_000);
        cluster.crash(1);
        let before = cluster.link().bulk;
        cluster.read(2, 60);
        cluster.pass(5_000);
        let sent = (cluster.link().bulk - before) / 4_000;
        assert!(sent < 70, "{contract}: {sent} answers");
    }
}

#[test]
fn reads_do_not_wait_for_a_share_beside_spare_copies() {
    let mut cluster = Cluster::over_quorums(1, VERSIONS);
    cluster.fill_each(1, 700);
    cluster.crash(1);
    let began = cluster.now();
    cluster.read(2, 10);
    assert!(cluster.now() - began < 800, "{}", cluster.now() - began);
}

/// The second node has a write that a crash would take from it: it must not count as one that holds it.
#[test]
fn an_answer_waits_for_the_disk_as_well_as_for_room() {
    for contract in [VERSIONS, REGISTERS] {
        let mut cluster = Cluster::over_quorums(1, contract);
        cluster.fill_each(1, 1);
        cluster.crash(2);
        cluster.delays[1] = 60_000;
        cluster.run(0, "SET k0:0 unsynced");
        cluster.run(0, "GET k0:0");
        let said = String::from_utf8_lossy(&cluster.last);
        assert!(said.starts_with("-CLUSTERDOWN"), "{contract}: {said}");
    }
}

impl Cluster {
    /// So many new clients of a node say the same at once.
    fn crowd(&mut self, n: usize, clients: u64, line: &str) {
        self.heard[n].clear();
        self.join_crowd(n, 100..100 + clients, line);
    }

    pub(super) fn join_crowd(&mut self, n: usize, conns: core::ops::Range<u64>, line: &str) {
        let host = &mut self.nodes[n].as_mut().unwrap().0;
        for conn in conns.map(ConnId) {
            let commands = vec![line.split(' ').map(str::as_bytes).collect()];
            host.request(Request::Open { conn, address: String::new() }).unwrap();
            host.request(Request::Commands { conn, commands }).unwrap();
        }
    }
}

/// Each takes the link for a tenth of a second.
#[test]
fn long_answers_and_requests_travel_once_and_hold_up_nothing_else() {
    let set = format!("SET k0:a {}", "v".repeat(20_000));
    for (leader, n, line, answer) in [(1, 2, "GET k0:a", "$20000"), (3, 0, &set, "+OK")] {
        let mut cluster = Cluster::led_by_first(1, "memory", 8 << 20);
        cluster.run(0, &set);
        cluster.run(0, &format!("KEYSPACE LEADER k0 TO {leader}"));
        cluster.pass(1_000);
        cluster.link();
        cluster.crowd(n, 30, line);
        cluster.pass(3_500);
        assert_eq!(cluster.heard[n].matches(answer).count(), 30);
        let Narrow { bulk, longest, .. } = *cluster.link();
        assert!(
            bulk < 31 * 20_000 && longest / RATE < 300,
            "{answer}: {bulk} bytes, {longest} at once"
        );
    }
}

#[test]
fn long_writes_that_a_link_has_no_time_for_are_known_not_to_be_done() {
    let mut cluster = Cluster::led_by_first(1, "memory", 8 << 20);
    cluster.run(0, "KEYSPACE LEADER k0 TO 3");
    cluster.link();
    cluster.crowd(0, 100, &format!("RPUSH k0:a {}", "v".repeat(20_000)));
    cluster.pass(12_000);
    let [unknown, refused] =
        ["-UNKNOWN", "-CLUSTERDOWN"].map(|it| cluster.heard[0].matches(it).count());
    assert!(unknown <= 3 && (45..55).contains(&refused), "{}", cluster.heard[0]);
    cluster.run(2, "LLEN k0:a");
    assert_eq!(cluster.last, format!(":{}\r\n", 100 - refused).as_bytes());
}

#[test]
fn a_leader_that_commits_slowly_is_not_sent_more_than_it_takes() {
    let mut cluster = Cluster::led_by_first(1, "memory", 128 << 10);
    cluster.run(0, "KEYSPACE LEADER k0 TO 3");
    cluster.delays = vec![450; 3];
    cluster.link();
    cluster.crowd(0, 5, &format!("SET k0:a {}", "v".repeat(20_000)));
    cluster.pass(500);
    assert_eq!(cluster.link().forwarded, 1);
}

#[test]
fn a_long_write_that_is_lost_with_its_link_is_sent_again_at_once() {
    let mut cluster = Cluster::led_by_first(1, "memory", 8 << 20);
    cluster.run(0, "KEYSPACE LEADER k0 TO 3");
    cluster.link();
    cluster.crowd(0, 1, &format!("SET k0:a {}", "v".repeat(60_000)));
    cluster.pass(280);
    *cluster.link() = Narrow::default();
    cluster.pass(600);
    assert_eq!(cluster.heard[0], "+OK\r\n");
}

#[test]
fn behind_more_long_writes_than_a_link_has_time_for_the_newest_goes_first() {
    let mut cluster = Cluster::led_by_first(1, "memory", 8 << 20);
    cluster.run(0, "KEYSPACE LEADER k0 TO 3");
    cluster.link();
    cluster.crowd(0, 100, &format!("RPUSH k0:a {}", "v".repeat(20_000)));
    cluster.pass(3_000);
    cluster.ask(0, &format!("SET k0:b {}", "v".repeat(20_000)));
    cluster.pass(500);
    assert!(cluster.heard[0].contains("+OK"));
}

#[test]
fn a_piece_of_a_restore_travels_once() {
    let mut cluster = Cluster::led_by_first(0, "memory", 8 << 20);
    cluster.does("ATOLL RESTORE CREATE r");
    cluster.does("KEYSPACE LEADER r TO 3");
    cluster.does(&format!("SET a {}", "v".repeat(200_000)));
    cluster.pass(1_000);
    let mut machine = cluster.core(0).groups[&DEFAULT_GROUP].machine.clone();
    machine.freeze();
    let chunk = machine.chunk(1 << 20).ready().unwrap();
    cluster.link();
    let words = "ATOLL RESTORE CHUNK r 9 0 1".split(' ').map(str::as_bytes);
    cluster.call(0, &words.chain([&chunk[..]]).collect());
    assert!(!cluster.last.starts_with(b"-"), "{}", cluster.heard[0]);
    assert!((200_000..210_000).contains(&cluster.link().bulk), "{}", cluster.link().bulk);
}

/// Writes take two thirds of the link: between two snapshots of the leader, the third can just get one.
#[test]
fn what_was_written_during_a_snapshot_is_kept_until_its_follower_has_it() {
    let snapshots = |bug| {
        let config =
            move |n| Config { chunk_bytes: CHUNK, snapshot_bytes: 32 << 10, ..planted(bug)(n) };
        let mut cluster = Cluster::new(3, config);
        cluster.does("KEYSPACE CREATE k0");
        cluster.does("KEYSPACE LEADER k0 TO 1");
        cluster.leave_behind(1, 200);
        for i in 0..1_000 {
            cluster.ask(0, &format!("SET k0:{} {}", i % 200, "v".repeat(4_000)));
            cluster.pass(32);
        }
        cluster.snapshots_received()
    };
    let counts = [Planted::NONE, Planted::one(stdx::Mutant::CompactBehindTransfer)].map(snapshots);
    assert!(counts[0] == 1 && counts[1] > 2, "{counts:?}");
}

/// So many clients of the third node, which has no replica, take an element that is too long to be remembered.
fn popping(clients: u64, line: &str) -> Cluster {
    popping_with(8 << 20, clients, line)
}

/// Room for two such answers.
const LITTLE: u64 = 32 << 10;

fn popping_with(room: u64, clients: u64, line: &str) -> Cluster {
    popping_at(Cluster::led_by_first(1, "memory", room), clients, line)
}

/// The second keyspace has one more element. A write to it says nothing of the answers of the first.
fn popping_beside_another(room: u64, clients: u64) -> Cluster {
    let mut cluster = Cluster::led_by_first(2, "memory", room);
    cluster.does("KEYSPACE MOVE k1 TO 1,2");
    cluster.run(0, &format!("RPUSH k1:q {}", "v".repeat(20_001)));
    popping_at(cluster, clients, "BLPOP k0:q 0")
}

fn popping_at(mut cluster: Cluster, clients: u64, line: &str) -> Cluster {
    cluster.does("KEYSPACE MOVE k0 TO 1,2");
    (0..clients).for_each(|_| cluster.run(0, &format!("RPUSH k0:q {}", "v".repeat(20_000))));
    cluster.pass(3_000);
    cluster.link();
    cluster.crowd(2, clients, line);
    cluster
}

#[test]
fn what_is_popped_takes_its_turn_and_arrives_though_the_next_leader_has_forgotten_it() {
    for line in ["LPOP k0:q", "BLPOP k0:q 0"] {
        let mut cluster = popping_with(LITTLE, 30, line);
        cluster.pass(500);
        cluster.ask(0, "KEYSPACE LEADER k0 TO 2");
        cluster.pass(4_000);
        assert_eq!(cluster.leaders().values().last(), Some(&1));
        assert_eq!(cluster.heard[2].matches("$20000").count(), 30, "{line}");
        assert!(cluster.link().longest / RATE < 300, "{line}");
    }
}

#[test]
fn what_is_popped_is_not_dropped_for_having_waited_long() {
    for room in [LITTLE, 8 << 20] {
        let mut cluster = popping_with(room, 80, "BLPOP k0:q 0");
        cluster.pass(10_000);
        assert_eq!(cluster.heard[2].matches("$20000").count(), 80);
        assert!(cluster.link().bulk < 81 * 20_100, "{} bytes", cluster.link().bulk);
        assert_eq!(cluster.link().longest / RATE > 300, room == LITTLE);
    }
}

#[test]
fn what_is_popped_beside_a_replica_that_lags_outlives_its_link() {
    let mut cluster = Cluster::led_by_first(1, "memory", 8 << 20);
    cluster.run(0, &format!("RPUSH k0:q {}", "v".repeat(20_000)));
    cluster.leave_behind(1, 1_000);
    cluster.pass(2_000);
    cluster.ask(2, "LPOP k0:q");
    cluster.pass(60);
    *cluster.link() = Narrow::default();
    cluster.pass(6_000);
    assert!(cluster.heard[2].contains("$20000"), "{}", cluster.heard[2]);
}

/// Else the clients that have waited longest would meet their deadlines.
#[test]
fn nor_does_it_lose_its_place() {
    let mut cluster = popping(80, "BLPOP k0:q 0");
    cluster.pass(3_000);
    (0..10).for_each(|_| cluster.run(0, &format!("RPUSH k0:later {}", "v".repeat(20_001))));
    cluster.join_crowd(2, 1_000..1_010, "BLPOP k0:later 0");
    cluster.pass(8_000);
    let (first, later) = cluster.heard[2].split_once("$20001").unwrap();
    assert_eq!([first.matches("$20000").count(), later.matches("$20001").count()], [80, 9]);
}

/// Their gateway has not written to their group again, so it has not said that it has them.
#[test]
fn answers_that_have_long_arrived_make_room_for_one_that_is_lost() {
    let mut cluster = popping_beside_another(LITTLE, 2);
    cluster.pass(11_000);
    cluster.ask(2, "LPOP k1:q");
    cluster.pass(60);
    *cluster.link() = Narrow::default();
    cluster.pass(4_000);
    assert!(cluster.heard[2].contains("$20001"), "{:.100}", cluster.heard[2].replace('v', ""));
}

/// They would go out of turn, all at once.
#[test]
fn answers_that_still_wait_make_no_room() {
    let mut cluster = popping_beside_another(200 * 20_000, 200);
    cluster.pass(11_000);
    cluster.ask(2, "BLPOP k1:q 0");
    cluster.pass(12_000);
    assert_eq!(cluster.heard[2].matches("$2000").count(), 201);
    assert!(cluster.link().longest / RATE <= 300, "{} bytes", cluster.link().longest);
}

#[test]
fn nor_because_it_is_kept_where_nobody_asks_any_more() {
    let mut cluster = popping(80, "BLPOP k0:q 0");
    cluster.pass(500);
    cluster.run(1, "ATOLL REBUILD k0");
    cluster.pass(3_500);
    cluster.ask(0, "KEYSPACE LEADER k0 TO 2");
    cluster.pass(6_000);
    assert_eq!((cluster.leaders().values().last(), cluster.core(1).unclaimed.bytes), (Some(&1), 0));
    assert_eq!(cluster.heard[2].matches("$20000").count(), 80);
}

#[test]
fn what_is_popped_outlives_its_link_and_its_leader() {
    for (line, crashes) in
        ["LPOP k0:q", "BLPOP k0:q 0"].into_iter().flat_map(|it| [(it, false), (it, true)])
    {
        let mut cluster = popping(5, line);
        cluster.pass(60);
        *cluster.link() = Narrow::default();
        if crashes {
            cluster.crash(0);
            cluster.pass(1_000);
            cluster.start(0);
        }
        cluster.pass(4_000);
        assert_eq!(cluster.heard[2].matches("$20000").count(), 5, "{line} {crashes}");
    }
}

#[test]
fn an_element_for_one_who_has_waited_is_kept_though_later_writes_pass_it() {
    let mut cluster = popping(1, "BLPOP k0:later 0");
    cluster.pass(100);
    cluster.run(0, "LMOVE k0:q k0:later LEFT LEFT");
    cluster.pass(60);
    *cluster.link() = Narrow::default();
    cluster.run(2, "SET k0:a 1");
    cluster.does("KEYSPACE LEADER k0 TO 2");
    cluster.pass(4_000);
    assert!(cluster.heard[2].contains("$20000"), "{}", cluster.heard[2]);
    // Nor does it keep theirs from going.
    (0..5).for_each(|_| cluster.run(2, &format!("GETSET k0:a {}", "v".repeat(20_000))));
    assert_eq!(cluster.core(1).unclaimed.bytes / 20_000, 2);
}

#[test]
fn a_long_answer_that_is_lost_and_had_no_room_is_said_to_be() {
    for line in ["LPOP k0:q", "BLPOP k0:q 0"] {
        let mut cluster = popping_with(LITTLE, 3, line);
        for _ in 0..20 {
            cluster.pass(50);
            *cluster.link() = Narrow::default();
        }
        cluster.pass(7_000);
        let said =
            ["$20000", "-UNKNOWN", "was lost"].map(|it| cluster.heard[2].matches(it).count());
        assert_eq!(said, [2, 1, 1], "{line}");
    }
}

#[test]
fn answers_are_kept_until_the_next_write_of_their_gateway_a_quarantine_or_a_minute() {
    let kept = |it: &Cluster| [0, 1].map(|n| it.core(n).unclaimed.bytes.div_ceil(20_100));
    for (n, line, left) in [(2, "SET k0:a 1", [0, 0]), (1, "ATOLL REBUILD k0", [20, 0])] {
        let mut cluster = popping(20, "LPOP k0:q");
        let entries = |it: &Cluster| it.core(0).groups[&(DEFAULT_GROUP + 1)].raft.last_index();
        let before = entries(&cluster);
        cluster.pass(30_000);
        assert_eq!(
            (kept(&cluster), entries(&cluster) - before),
            ([20, 20], 20),
            "no retry is proposed"
        );
        cluster.run(n, line);
        cluster.pass(200);
        assert_eq!(kept(&cluster), left);
        cluster.pass(45_000);
        assert_eq!(kept(&cluster), [0, 0]);
    }
}

#[test]
fn what_is_popped_goes_before_reads_and_before_its_node_stops() {
    let mut cluster = popping(40, "LINDEX k0:q 0");
    cluster.pass(100);
    cluster.ask(2, "LPOP k0:q 5");
    cluster.pass(20);
    cluster.nodes[0].as_mut().unwrap().0.request(Request::Resign).unwrap();
    cluster.pass(300);
    assert!(cluster.core(0).is_resigning());
    cluster.pass(1_000);
    assert!(cluster.heard[2].contains("*5") && !cluster.core(0).is_resigning());
}
