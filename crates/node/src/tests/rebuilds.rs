//! A rebuild takes as long as the state is large, and needs no more memory for that: not at the leader, and not at the
//! replica.

use super::hostile::small;
use super::*;
use crate::gateway::Owner;
use crate::message::Content;
use crate::proposal::Outcome;
use crate::{DEFAULT_GROUP, Event, LEVEL};
use stdx::Mutant;

/// What may be kept in entries for a copy of the tables of `large`, and one write more.
const ROOM: usize = 4 * 4096 + 512;

fn has_entries(content: &Content) -> bool {
    let Content::Raft { message, .. } = content else { return false };
    matches!(message, raft::Message::Append { entries, .. } if !entries.is_empty())
}

impl Trio {
    /// Tells `n` that it differs from the majority.
    pub(super) fn accuse(&mut self, n: usize, leader: usize) {
        let word = Content::Diverged { group: DEFAULT_GROUP, index: self.applied(n) };
        let word = self.nodes[leader].0.core().packet(word);
        self.mail.push_back((NodeId(leader as u64 + 1), NodeId(n as u64 + 1), word));
        self.turn();
        assert!(self.group(n).is_being_rebuilt());
    }

    /// Who leads a large table on disk, and who has just begun to fetch it.
    fn rebuilding(planted: Planted) -> (Trio, usize, usize) {
        let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, planted);
        trio.cut = None;
        trio.turns(10_000); // Until the leader's own snapshots are over.
        trio.accuse(follower, leader);
        (trio, leader, follower)
    }

    /// A table in memory that takes many seconds to be copied; who leads it, and a follower.
    pub(super) fn with_slow_copies() -> (Trio, usize, usize) {
        let mut trio = Trio::with(256 << 10, |n| Config { transfer_rate: 1_000, ..small(4096)(n) });
        (0..600).for_each(|key| assert_eq!(trio.run(0, 1, &[&format!("SET s{key} v")]), "+OK"));
        trio.turns(10_000);
        let leader = trio.led_by().expect("one leads");
        (trio, leader, (leader + 1) % 3)
    }

    /// Writes every `pause` ms while `n` fetches the state; the most bytes of entries that the leader held, and `n`.
    fn writes_during_a_rebuild(&mut self, leader: usize, n: usize, pause: usize) -> [usize; 2] {
        let mut most = [0; 2];
        while self.group(n).is_being_rebuilt() {
            self.sets(leader, 1);
            self.turns(pause);
            for (most, n) in most.iter_mut().zip([leader, n]) {
                *most = self.group(n).raft.bytes_in_memory().max(*most);
            }
        }
        most
    }

    fn was_rebuilt(&self, n: usize) -> bool {
        self.events.iter().any(|(at, event)| *at == n && matches!(event, Event::Rebuilt { .. }))
    }
}

#[test]
fn a_busy_table_on_disk_is_rebuilt_in_the_memory_that_there_is() {
    let (mut trio, leader, follower) = Trio::rebuilding(Planted::NONE);
    let most = trio.writes_during_a_rebuild(leader, follower, 25);
    assert!(trio.was_rebuilt(follower) && most.iter().all(|it| *it < ROOM), "{most:?} bytes");
    trio.agrees(follower, leader);
    assert!(!trio.received(follower), "what it did not take was spooled");

    let (mut trio, leader, follower) = Trio::rebuilding(Planted::one(Mutant::HoldWholeBackup));
    assert!(trio.writes_during_a_rebuild(leader, follower, 25)[0] > 2 * ROOM);
    let (mut trio, leader, follower) = Trio::rebuilding(Planted::one(Mutant::RebuildTakesAll));
    assert!(trio.writes_during_a_rebuild(leader, follower, 25)[1] > 2 * ROOM);
}

/// Whether the first attempt succeeds although one entry is more than the replica has room for.
fn is_rebuilt_beside_a_large_write(planted: Planted) -> bool {
    let (mut trio, leader, follower) = Trio::rebuilding(planted);
    trio.turns(100);
    assert_eq!(trio.run(leader, 1, &[&format!("SET k0 {}", "v".repeat(ROOM))]), "+OK");
    while trio.group(follower).is_being_rebuilt() {
        trio.turn();
    }
    trio.was_rebuilt(follower)
}

#[test]
fn what_follows_the_state_is_kept_however_large_it_is() {
    assert!(is_rebuilt_beside_a_large_write(Planted::NONE));
    assert!(!is_rebuilt_beside_a_large_write(Planted::one(Mutant::TrimBehindRebuild)));
}

/// Whether the other two go on when the leader is lost while the replica takes no entries.
fn goes_on_without_the_leader(planted: Planted) -> bool {
    let (mut trio, leader, follower) = Trio::rebuilding(planted);
    while !trio.nodes[follower].0.core().has_enough_to_rebuild(DEFAULT_GROUP) {
        trio.sets(leader, 1);
    }
    trio.cut = Some(NodeId(leader as u64 + 1));
    trio.turns(30_000);
    let third = 3 - leader - follower;
    assert_eq!(trio.led_by(), Some(third));
    trio.was_rebuilt(follower) && trio.run(third, 1, &["SET k0 v"]) == "+OK"
}

#[test]
fn a_full_replica_lets_a_new_leader_begin() {
    assert!(goes_on_without_the_leader(Planted::NONE));
    assert!(!goes_on_without_the_leader(Planted::one(Mutant::RebuildStarvesLeader)));
}

/// There is no spool: it may need a snapshot afterwards.
#[test]
fn so_is_a_busy_table_in_memory() {
    let mut trio = Trio::with(256 << 10, |n| Config { chunk_bytes: 4, ..small(4096)(n) });
    (0..600).for_each(|key| assert_eq!(trio.run(0, 1, &[&format!("SET s{key} v")]), "+OK"));
    trio.turns(10_000);
    let leader = trio.led_by().expect("one leads");
    let follower = (leader + 1) % 3;
    trio.accuse(follower, leader);
    let before = trio.group(leader).raft.log_bytes();
    let most = trio.writes_during_a_rebuild(leader, follower, 0);
    let room = usize::try_from(4 * trio.group(leader).machine.bytes()).expect("small") + 512;
    assert!(trio.group(leader).raft.log_bytes() - before > room, "all that was written fits");
    assert!(trio.was_rebuilt(follower) && most.iter().all(|it| *it < room), "{most:?} of {room}");
    trio.turns(10_000);
    trio.agrees(follower, leader);
}

#[test]
fn writes_wait_for_a_rebuild_if_they_need_that_replica_and_it_is_full() {
    let (mut trio, leader, follower) = Trio::rebuilding(Planted::NONE);
    trio.cut = Some(NodeId((3 - leader - follower) as u64 + 1));
    let term = trio.group(leader).raft.term();
    let most = trio.writes_during_a_rebuild(leader, follower, 5);
    assert!(trio.was_rebuilt(follower) && most.iter().all(|it| *it < ROOM), "{most:?} bytes");
    assert_eq!(trio.group(leader).raft.term(), term);
    trio.agrees(follower, leader);
}

/// It needs the entries up to the state before it can take that over, however many they are.
#[test]
fn a_replica_that_is_far_behind_what_it_fetches_goes_on_taking_entries() {
    let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, Planted::NONE);
    trio.sets(leader, 150);
    trio.loses = has_entries;
    trio.cut = None;
    trio.turns(10_000);
    trio.accuse(follower, leader);
    trio.turns(200);
    assert!(trio.group(follower).compared.machine().is_some());
    trio.loses = |_| false;
    trio.turns(10_000);
    assert!(trio.was_rebuilt(follower) && !trio.received(follower));
    trio.agrees(follower, leader);
}

/// The leader's answer to its last word comes before the entries do.
#[test]
fn a_whole_state_waits_for_the_log() {
    let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, Planted::NONE);
    trio.sets(leader, 5);
    trio.loses = has_entries;
    trio.cut = None;
    trio.turns(10_000);
    trio.accuse(follower, leader);
    trio.turns(8_000);
    assert!(trio.group(leader).view.is_none() && !trio.was_rebuilt(follower));
    trio.loses = |_| false;
    trio.turns(500);
    assert!(trio.was_rebuilt(follower));
}

/// The most that a replica holds of the state it fetches while its engine stands still for five seconds.
fn fetched_beside_a_slow_engine(planted: Planted) -> u64 {
    let (mut trio, leader, follower) = Trio::rebuilding(planted);
    let mut most = 0;
    for _ in 0..5_000 {
        trio.engines[follower].1.iter_mut().for_each(|(heard, _)| *heard = u64::MAX);
        trio.turn();
        most = most.max(trio.group(follower).compared.machine().map_or(0, |it| it.in_memory()));
    }
    trio.engines[follower].1.iter_mut().for_each(|(heard, _)| *heard = 0);
    trio.turns(8_000);
    assert!(trio.was_rebuilt(follower));
    trio.agrees(follower, leader);
    most
}

#[test]
fn a_replica_fetches_no_faster_than_its_engine_writes() {
    let ours = fetched_beside_a_slow_engine(Planted::NONE);
    let hasty = fetched_beside_a_slow_engine(Planted::one(Mutant::RebuildOutrunsEngine));
    assert!(ours < 2 * 4096 && hasty > 10 * 4096, "{ours} and {hasty} bytes");
}

/// How many milliseconds it takes to fetch 40,000 bytes, at 10,000 a second.
fn takes(planted: Planted) -> usize {
    let slow = |n| Config { planted, transfer_rate: 10_000, chunk_bytes: 1_000, ..config(n) };
    let mut trio = Trio::with(256 << 10, slow);
    let value = "v".repeat(400);
    (0..100).for_each(|key| assert_eq!(trio.run(0, 1, &[&format!("SET s{key} {value}")]), "+OK"));
    let leader = trio.led_by().expect("one leads");
    let follower = (leader + 1) % 3;
    trio.accuse(follower, leader);
    let done = |_: &usize| {
        trio.turn();
        trio.was_rebuilt(follower)
    };
    (0..10_000).find(done).expect("it is rebuilt")
}

#[test]
fn a_state_is_fetched_no_faster_than_allowed() {
    let (ours, hasty) = (takes(Planted::NONE), takes(Planted::one(Mutant::SendAtOnce)));
    assert!((3_800..5_000).contains(&ours) && hasty < 1_000, "{ours} and {hasty} ms");
}

/// A request that was sent twice may be refused once, and granted once. The leader would keep that view for half a
/// minute, and give no other.
#[test]
fn an_attempt_that_is_refused_leaves_no_view_behind() {
    let (mut trio, leader, follower) = Trio::rebuilding(Planted::NONE);
    trio.loses = |it| matches!(it, Content::Answer { .. });
    trio.turns(100);
    assert!(trio.group(leader).view.is_some());
    let ops = &trio.nodes[follower].0.core().gateway.ops;
    let (ticket, _) = ops.iter().find(|(_, op)| matches!(op.owner, Owner::Rebuild(..))).unwrap();
    let outcome = Outcome::Done(vec![wire::resp::Reply::err("ERR no")]);
    let life = trio.nodes[follower].0.core().identity.life;
    let refusal = Content::Answer { group: DEFAULT_GROUP, number: *ticket, life, outcome };
    let refusal = trio.nodes[leader].0.core().packet(refusal);
    trio.nodes[follower].0.receive(NodeId(leader as u64 + 1), refusal);
    trio.turns(100);
    assert!(!trio.group(follower).is_being_rebuilt() && trio.group(leader).view.is_none());
}

/// What a follower's client is told if the leader's first answer is lost, and all keys go before it is asked again.
fn begun_twice(planted: Planted) -> String {
    let mut trio = Trio::with(256 << 10, |n| Config { planted, ..config(n) });
    assert_eq!(trio.run(0, 1, &["MSET a 1 b 2 c 3"]), "+OK");
    let leader = trio.led_by().expect("one leads");
    let follower = (leader + 1) % 3;
    trio.loses = |it| matches!(it, Content::Answer { .. });
    trio.commands(follower, 2, &["ATOLL BACKUP BEGIN default"]);
    while trio.group(leader).view.is_none() {
        trio.turn();
    }
    assert_eq!(trio.run(leader, 1, &["DEL a b c"]), ":3");
    trio.loses = |_| false;
    trio.turns(2_000);
    trio.replies.last().expect("it is answered").2.clone()
}

/// The swarm's seed 874 with rebuilds: a replica took an empty state for a full one. So would a backup have.
#[test]
fn who_asks_twice_for_a_state_is_told_of_the_same() {
    let (ours, anew) =
        (begun_twice(Planted::NONE), begun_twice(Planted::one(Mutant::CountKeysAnew)));
    assert!(ours.contains("keys :3") && anew.contains("keys :0"), "{ours} and {anew}");
}

#[test]
fn a_replica_that_is_moved_away_amid_its_rebuild_leaves_no_view_behind() {
    let slow = |n| Config { transfer_rate: 10, chunk_bytes: 100, ..config(n) };
    let mut trio = Trio::with(256 << 10, slow);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]), "+OK");
    trio.sets(0, 20);
    trio.accuse(2, 0);
    trio.turns(100);
    assert!(trio.group(0).view.is_some());
    assert!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1,2"]).starts_with("+OK"));
    trio.turns(3_000);
    assert!(trio.nodes[2].0.core().group(DEFAULT_GROUP).is_none() && trio.group(0).view.is_none());
}

#[test]
fn replicas_in_quarantine_are_not_ready_and_say_why_nobody_leads() {
    let (mut trio, leader, follower) = Trio::rebuilding(Planted::NONE);
    trio.accuse(3 - leader - follower, leader);
    trio.cut = Some(NodeId(leader as u64 + 1));
    for _ in 0..100 {
        trio.turns(50);
        let now = Now { mono: Instant(trio.now), ..Now::default() };
        assert!(!trio.nodes[follower].0.core().is_ready(now));
    }
    let said = trio.run(follower, 1, &["GET count"]);
    assert!(said.contains("default is in quarantine here"), "{said}");
}
