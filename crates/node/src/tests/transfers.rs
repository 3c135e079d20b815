//! Followers that are far behind: what they cost the others, and how fast they catch up.

use super::hostile::small;
use super::*;
use crate::message::Content;
use crate::{DEFAULT_GROUP, Event};
use raft::Message;
use stdx::Mutant;

impl Trio {
    /// Sets keys through `n` one after the other; the most milliseconds one took.
    pub(super) fn sets(&mut self, n: usize, count: usize) -> u64 {
        let value = "v".repeat(300);
        let set = |trio: &mut Trio, i: usize| {
            let before = trio.now;
            assert_eq!(trio.run(n, 1, &[&format!("SET k{} {value}", i % 40)]), "+OK");
            (trio.now - before) / 1_000_000
        };
        (0..count).map(|i| set(self, i)).max().unwrap_or(0)
    }

    pub(super) fn received(&self, n: usize) -> bool {
        let received = |event: &Event| matches!(event, Event::Snapshot { received: true, .. });
        self.events.iter().any(|(at, event)| *at == n && received(event))
    }

    pub(super) fn applied(&self, n: usize) -> u64 {
        self.nodes[n].0.core().groups[&DEFAULT_GROUP].machine.applied()
    }
}

/// Bytes a second at which a follower that was cut off got its snapshot, and how long a write took meanwhile.
fn catches_up(transfer_rate: u64, planted: Planted) -> (u64, u64) {
    let limited = |n: u64| Config { transfer_rate, planted, ..small(2048)(n) };
    let mut trio = Trio::with(64 << 10, limited);
    trio.sets(0, 1);
    let leader = trio.led_by().expect("one leads");
    let lagging = (leader + 1) % 3;
    for i in 0..120 {
        let value = "v".repeat(300);
        trio.commands(leader, 1, &[&format!("SET k{} {value}", i % 40)]);
        loop {
            trio.mail.retain(|(_, to, _)| to.0 as usize != lagging + 1);
            trio.turn();
            if !trio.nodes[leader].0.core().waits(ConnId(1)) {
                break;
            }
        }
    }
    let (mut bytes, mut first, mut last, mut slowest) = (0, None, 0, 0);
    for i in 0..20_000 {
        if trio.received(lagging) {
            break;
        }
        if i % 200 == 0 && first.is_some() {
            trio.commands(leader, 2, &["SET small 1"]);
            slowest = slowest.max(1);
        }
        let waits = trio.nodes[leader].0.core().waits(ConnId(2));
        slowest = if waits { slowest + 1 } else { slowest };
        trio.turn();
        for (_, to, packet) in &trio.mail {
            if let Content::Raft { group: DEFAULT_GROUP, message, .. } = &packet.content
                && let Message::Chunk { bytes: chunk, .. } = message
                && to.0 as usize == lagging + 1
            {
                first.get_or_insert(trio.now);
                (bytes, last) = (bytes + chunk.len() as u64, trio.now);
            }
        }
    }
    let at = |n: usize| (trio.applied(n), trio.places(n));
    assert!(
        trio.received(lagging),
        "no snapshot: {bytes} {first:?} {last} {:?}",
        [at(0), at(1), at(2)]
    );
    trio.turns(1_000);
    assert_eq!(trio.applied(lagging), trio.applied(leader));
    assert!(bytes > 8_000, "{bytes} bytes are no test");
    (bytes * 1_000_000_000 / (last - first.expect("sent")).max(1), slowest)
}

#[test]
fn a_snapshot_leaves_no_faster_than_it_may() {
    const RATE: u64 = 10_000;
    let (rate, waited) = catches_up(RATE, Planted::NONE);
    assert!(rate <= RATE * 21 / 20, "{rate} bytes a second");
    assert!(rate >= RATE / 2, "{rate} bytes a second: it waits longer than it must");
    assert!(waited < 100, "writes waited {waited} ms in all");
    let (rate, _) = catches_up(RATE, Planted::one(Mutant::SendAtOnce));
    assert!(rate > 2 * RATE, "{rate} bytes a second without the bound");
    assert!(catches_up(0, Planted::NONE).0 > 2 * RATE);
}

/// How much longer than it may be the leader's log gets, in percent of the bound.
fn log_for_a_slow_follower(planted: Planted) -> usize {
    let mut trio = Trio::with(64 << 10, |n| Config { planted, ..small(4096)(n) });
    trio.sets(0, 40);
    let leader = trio.led_by().expect("one leads");
    let slow = (leader + 1) % 3;
    let usual = trio.sets(leader, 100);
    // From here on each of its syncs takes a hundred times as long as anybody else's.
    trio.stuck = Some(slow);
    let (mut worst, mut most, mut sent) = (0, 0, 0);
    for i in 0..600 {
        worst = worst.max(trio.sets(leader, 1));
        if i % 50 == 49 {
            trio.unstick();
            trio.stuck = Some(slow);
        }
        let group = &trio.nodes[leader].0.core().groups[&DEFAULT_GROUP];
        let log: usize = group.raft.entries().map(raft::Entry::bytes).sum();
        // What is kept behind the mark; what may outweigh the state; what comes while our snapshot is written.
        let bound = 4096 + 6 * group.machine.bytes().max(4096) as usize;
        most = most.max(100 * log / bound);
        let to = |(_, to, packet): &&(NodeId, NodeId, Packet)| {
            let raft = matches!(packet.content, Content::Raft { group: DEFAULT_GROUP, .. });
            to.0 as usize == slow + 1 && raft
        };
        sent += trio.mail.iter().filter(to).count();
    }
    assert_eq!(trio.led_by(), Some(leader), "it leads on");
    assert!(worst <= usual, "a write took {worst} ms, {usual} ms without the slow one");
    assert!(sent < 3_000, "{sent} messages to a follower that answers none");
    assert!(trio.applied(slow) < trio.applied(leader), "it is behind");
    let to = Some(NodeId(slow as u64 + 1));
    let told = |it: &(usize, Event)| matches!(it.1, Event::Outrun { node, .. } if node == to);
    assert_eq!(trio.events.iter().any(told), planted == Planted::NONE, "the operator hears of it");
    trio.unstick();
    trio.turns(5_000);
    assert_eq!(trio.applied(slow), trio.applied(leader));
    assert!(trio.received(slow), "it came back by a snapshot");
    most
}

#[test]
fn a_slow_follower_costs_the_others_nothing() {
    let most = log_for_a_slow_follower(Planted::NONE);
    assert!(most < 100, "{most} % of what the log of a leader may weigh");
    let most = log_for_a_slow_follower(Planted::one(Mutant::KeepView));
    assert!(most > 100, "{most} %: the bound is not what keeps it short");
}

impl Trio {
    /// Which chunks are on their way to a node.
    fn chunks(&self, to: usize) -> Vec<u64> {
        let chunk = |(_, node, packet): &(NodeId, NodeId, Packet)| match &packet.content {
            Content::Raft { group: DEFAULT_GROUP, message: Message::Chunk { seq, .. }, .. } => {
                (node.0 as usize == to + 1).then_some(*seq)
            }
            _ => None,
        };
        self.mail.iter().filter_map(chunk).collect()
    }
}

/// It finds the chunks in its log that were durable, and is sent the others.
#[test]
fn a_snapshot_goes_on_after_its_follower_was_started_again() {
    let slow = |n| Config { transfer_rate: 10_000, ..small(2048)(n) };
    let mut trio = Trio::with(64 << 10, slow);
    trio.sets(0, 40);
    let leader = trio.led_by().expect("one leads");
    let lagging = (leader + 1) % 3;
    trio.cut = Some(NodeId(lagging as u64 + 1));
    trio.sets(leader, 200);
    trio.cut = None;
    while trio.chunks(lagging).iter().all(|seq| *seq < 20) {
        trio.turn();
    }
    trio.start_again(lagging, slow(lagging as u64 + 1));
    let mut sent = Vec::new();
    while !trio.received(lagging) {
        trio.turn();
        sent.extend(trio.chunks(lagging));
    }
    assert!(sent.iter().all(|seq| *seq >= 20), "sent again: {sent:?}");
    trio.turns(1_000);
    assert_eq!(trio.applied(lagging), trio.applied(leader));
    assert_eq!(trio.run(lagging, 1, &["DBSIZE"]), ":40");
}

#[test]
fn a_transfer_is_not_begun_anew_because_its_chunks_wait_for_their_turn() {
    let mut trio = Trio::with(64 << 10, |n| Config { transfer_rate: 100, ..small(2048)(n) });
    trio.sets(0, 8);
    let leader = trio.led_by().expect("one leads");
    let lagging = (leader + 1) % 3;
    trio.cut = Some(NodeId(lagging as u64 + 1));
    for key in (0..3).cycle().take(30) {
        trio.run(leader, 1, &[&format!("SET long{key} {}", "v".repeat(400))]);
    }
    trio.cut = None;
    let mut sent = Vec::new();
    for _ in 0..60_000 {
        trio.turn();
        sent.extend(trio.chunks(lagging));
    }
    assert!(trio.received(lagging) && sent.is_sorted() && sent.len() > 3, "{sent:?}");
}

/// A transfer is begun anew, and ends while its first chunk waits for its turn: whether a view stays frozen.
fn stays_frozen(planted: Planted) -> bool {
    let mut trio =
        Trio::with(64 << 10, |n| Config { transfer_rate: 10, planted, ..small(2048)(n) });
    trio.sets(0, 40);
    let leader = trio.led_by().expect("one leads");
    let lagging = (leader + 1) % 3;
    trio.cut = Some(NodeId(lagging as u64 + 1));
    trio.sets(leader, 200);
    trio.cut = None;
    let is_frozen = |trio: &Trio| trio.nodes[leader].0.core().groups[&DEFAULT_GROUP].view.is_some();
    trio.loses = |it| matches!(it, Content::Raft { message: Message::ChunkAck { .. }, .. });
    trio.turns(2_000);
    assert!(is_frozen(&trio));
    trio.turns(2_000); // For longer than the core goes on trying.
    assert!(!trio.received(lagging));
    trio.cut = Some(NodeId(leader as u64 + 1));
    trio.turns(1_000);
    is_frozen(&trio)
}

#[test]
fn a_view_ends_with_the_last_transfer_to_its_follower() {
    assert!(!stays_frozen(Planted::NONE));
    assert!(stays_frozen(Planted::one(Mutant::KeepEarlierView)));
}

/// More is written during each snapshot of a table on disk than calls for the next, at a leader that keeps its log for
/// backups. Who leads, and who has missed all of it.
fn never_without_a_view(planted: Planted) -> (Trio, usize, usize) {
    let mut trio = Trio::with(64 << 10, |n| on_disk(Config { planted, ..small(32 << 10)(n) }));
    trio.sets(0, 1);
    let leader = trio.led_by().expect("one leads");
    let lagging = (leader + 1) % 3;
    trio.run(leader, 2, &["ATOLL BACKUP BEGIN default", "ATOLL BACKUP END"]);
    trio.cut = Some(NodeId(lagging as u64 + 1));
    for key in 0..150 {
        trio.run(leader, 1, &[&format!("SET long{key} {}", "v".repeat(300))]);
    }
    trio.sets(leader, 600);
    (trio, leader, lagging)
}

#[test]
fn snapshots_of_a_busy_table_leave_room_for_a_follower() {
    for planted in [Planted::NONE, Planted::one(Mutant::HogView)] {
        let (mut trio, leader, lagging) = never_without_a_view(planted);
        trio.cut = None;
        let is_served = (0..200).any(|_| {
            trio.sets(leader, 10);
            trio.received(lagging)
        });
        assert_eq!(is_served, planted == Planted::NONE);
    }
}

impl Trio {
    fn gets_view(&mut self, n: usize) -> bool {
        !self.run(n, 2, &["ATOLL BACKUP BEGIN default"]).starts_with("-TRYAGAIN")
    }

    /// One backup follows the other at once; whether `done` within two seconds.
    fn amid_backups(&mut self, n: usize, done: impl Fn(&Trio) -> bool) -> bool {
        (0..4).any(|_| {
            self.turns(490);
            self.run(n, 2, &["ATOLL BACKUP END"]);
            self.gets_view(n);
            done(self)
        })
    }
}

#[test]
fn a_backup_waits_for_one_snapshot_at_most() {
    let (mut trio, leader, _) = never_without_a_view(Planted::NONE);
    for _ in 0..5 {
        while trio.group(leader).view.is_none() {
            trio.sets(leader, 1);
        }
        let before = trio.group(leader).snapshots;
        while trio.group(leader).snapshots == before {
            assert!(!trio.gets_view(leader) || trio.group(leader).snapshots > before);
            trio.sets(leader, 5);
        }
        // It calls for the next at once.
        trio.run(leader, 1, &[&format!("SET k0 {}", "v".repeat(40_000))]);
        assert!(trio.group(leader).view.as_ref().is_none_or(|view| view.is_backup()));
        trio.run(leader, 2, &["ATOLL BACKUP END"]);
    }
}

#[test]
fn a_follower_is_served_amid_backups_and_a_rebuild_after_one() {
    for planted in [Planted::NONE, Planted::one(Mutant::HogView)] {
        let mut trio = Trio::with(64 << 10, |n| Config { planted, ..small(4096)(n) });
        trio.turns(2_000);
        let (leader, other) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
        trio.cut = Some(NodeId(other as u64 + 1));
        trio.sets(leader, 200);
        trio.turns(500);
        assert!(trio.gets_view(leader));
        trio.cut = None;
        assert_eq!(trio.amid_backups(leader, |it| it.received(other)), planted == Planted::NONE);
        trio.run(leader, 2, &["ATOLL BACKUP END"]);
        trio.turns(2_000);
        assert!(trio.gets_view(leader));
        trio.accuse(other, leader);
        trio.turns(100);
        trio.run(leader, 2, &["ATOLL BACKUP END"]);
        trio.turns(600);
        assert!(!trio.group(other).is_quarantined(), "it has not asked again");
    }
}

/// A leader that has just started applies a long log, a part in each turn; what is committed leaves memory sooner.
#[test]
fn a_snapshot_waits_until_the_state_is_where_the_log_begins() {
    let roomy =
        |n| Config { snapshot_bytes: 64 << 20, transfer_rate: 0, misses: (0, 1), ..config(n) };
    let mut cluster = leaders::Cluster::new(3, roomy);
    cluster.run(0, "SET a 1");
    cluster.crash(2);
    let line = format!("SET a {}", "v".repeat(100_000));
    (0..450).for_each(|_| cluster.run(0, &line));
    for n in [0, 1] {
        cluster.crash(n);
        cluster.start(n);
    }
    let lags = |group: &crate::Group| {
        group.raft.is_leading() && group.raft.term_at(group.machine.applied()).is_none()
    };
    let is_due = |_: &u32| {
        cluster.pass(1);
        (0..2).any(|n| cluster.core(n).group(DEFAULT_GROUP).is_some_and(lags))
    };
    (0..5_000).find(is_due).expect("applying never lags, so nothing is tested");
    cluster.start(2);
    cluster.pass(3_000);
    let applied = |n| cluster.core(n).group(DEFAULT_GROUP).map(|it| it.machine.applied());
    assert_eq!(applied(2), applied(0));
}
