//! Many clients' writes share a record, a message and a sync; their reads, a round.

use super::{Trio, config};
use crate::{Config, ConnId, Content, DEFAULT_GROUP, Request};
use alloc::collections::VecDeque;
use protocol::Action;
use raft::Message;
use stdx::{Instant, Mutant, NodeId, Now, Planted, WallClock};
use wire::resp::Args;

/// So many write at a time.
const CLIENTS: u64 = 20;
const TIMES: u64 = 10;

/// A trio whose `leader` has as many clients as may write.
pub(super) fn crowded(config: impl Fn(u64) -> Config) -> (Trio, usize) {
    let mut trio = Trio::with(256 << 10, config);
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let leads = |n: &usize| {
        let group = trio.nodes[*n].0.core().group(DEFAULT_GROUP);
        group.is_some_and(|group| group.raft.is_leading())
    };
    let leader = (0..3).find(leads).expect("somebody leads");
    for conn in (10..10 + TIMES * CLIENTS).map(ConnId) {
        trio.ask(leader, Request::Open { conn, address: "10.0.0.2:1".into() });
    }
    (0..20).for_each(|_| trio.turn());
    (trio, leader)
}

impl Trio {
    /// Those who are the `time`th ask for a write each.
    fn write(&mut self, n: usize, time: u64) {
        for conn in (10 + time * CLIENTS..10 + (time + 1) * CLIENTS).map(ConnId) {
            let command: Args = ["INCR", "a"].iter().map(|word| word.as_bytes()).collect();
            self.ask(n, Request::Commands { conn, commands: vec![command] });
        }
    }

    /// The same, and one turn of the node, whose actions are left to the caller.
    fn write_now(&mut self, n: usize, time: u64) -> VecDeque<Action<crate::Node>> {
        self.write(n, time);
        let wall = WallClock(1_000_000 + self.now / 1_000);
        let now = Now { mono: Instant(self.now), wall, ..Now::default() };
        let mut actions = VecDeque::new();
        self.nodes[n].0.turn(&mut || now, &mut actions);
        actions
    }
}

/// The entries of each AppendEntries.
fn appends(actions: &VecDeque<Action<crate::Node>>) -> Vec<usize> {
    let entries = |action: &Action<crate::Node>| {
        let Action::Send { message: packet, .. } = action else { return None };
        let Content::Raft { message: Message::Append { entries, .. }, .. } = &packet.content else {
            return None;
        };
        Some(entries.len())
    };
    actions.iter().filter_map(entries).collect()
}

#[test]
fn writes_of_one_turn_share_a_record_and_a_message() {
    let (mut trio, leader) = crowded(config);
    let actions = trio.write_now(leader, 0);
    assert_eq!(appends(&actions), [CLIENTS as usize; 2], "one message to each follower");
    let records = actions.iter().find_map(|action| match action {
        Action::Write(batch) => Some(batch.len()),
        _ => None,
    });
    assert_eq!(records, Some(1), "one record");
}

#[test]
fn what_arrives_during_a_round_waits_for_the_next() {
    let (mut trio, leader) = crowded(config);
    // Rounds of this trio take some milliseconds: so many may overlap, and no more.
    let under_way =
        (0..TIMES).take_while(|time| !appends(&trio.write_now(leader, *time)).is_empty()).count();
    assert!((2..=6).contains(&under_way), "{under_way} rounds at a time");
}

#[test]
fn everybody_is_answered_once() {
    let (mut trio, leader) = crowded(config);
    trio.replies.clear();
    for time in 0..TIMES {
        trio.write(leader, time);
        trio.turn();
    }
    (0..100).for_each(|_| trio.turn());
    let all = TIMES * CLIENTS;
    assert_eq!(trio.replies.len() as u64, all);
    assert_eq!(trio.run(leader, 1, &["GET a"]), format!("$3 {}", all + 1));
}

/// What is refused for good while it waits for its round is never done.
fn refused_while_it_waits(planted: Planted) -> String {
    let (mut trio, leader) = crowded(|n| Config { planted, ..config(n) });
    trio.run(leader, 1, &["ATOLL WITH DEADLINE 50"]);
    // Rounds are under way to followers that cannot be heard, as many as may be.
    trio.cut = Some(NodeId(leader as u64 + 1));
    for time in 0..TIMES {
        trio.write(leader, time);
        trio.turn();
    }
    let refused = trio.run(leader, 1, &["SET late 1"]);
    assert!(refused.starts_with("-CLUSTERDOWN"), "nothing of it was proposed: {refused}");
    trio.cut = None;
    (0..2_000).for_each(|_| trio.turn());
    trio.run(leader, 2, &["GET late"])
}

#[test]
fn what_was_refused_is_not_proposed_later() {
    assert_eq!(refused_while_it_waits(Planted::NONE), "$-1");
    assert_eq!(refused_while_it_waits(Planted::one(Mutant::ProposeForgotten)), "$1 1");
}

impl Trio {
    fn get(&mut self, n: usize, conn: u64) {
        let commands = vec![["GET", "a"].iter().collect()];
        self.ask(n, Request::Commands { conn: ConnId(conn), commands });
    }

    /// Takes the messages of consensus that are such out of the mail.
    fn intercept(&mut self, is: fn(&Message) -> bool) -> VecDeque<(NodeId, NodeId, crate::Packet)> {
        let (taken, left) = core::mem::take(&mut self.mail).into_iter().partition(
            |(_, _, it)| matches!(&it.content, Content::Raft { message, .. } if is(message)),
        );
        self.mail = left;
        taken
    }
}

#[test]
fn reads_of_one_turn_are_confirmed_by_one_round_trip() {
    let (mut trio, leader) = crowded(|n| Config { misses: (0, 1), ..config(n) });
    trio.replies.clear();
    (10..10 + CLIENTS).for_each(|conn| trio.get(leader, conn));
    trio.turns(3);
    assert_eq!(trio.replies.len() as u64, CLIENTS);
}

#[test]
fn long_reads_take_turns_and_none_is_done_twice() {
    const READS: u64 = 520;
    let (mut trio, leader) =
        crowded(|n| Config { misses: (0, 1), max_value: 8 << 20, ..config(n) });
    let follower = (leader + 1) % 3;
    assert_eq!(trio.run(leader, 1, &["SETRANGE long 4200000 x"]), ":4200001");
    trio.turns(1_000);
    trio.replies.clear();
    for conn in (1_000..1_000 + READS).map(ConnId) {
        trio.ask(follower, Request::Open { conn, address: "here".into() });
        let commands = vec![["BITCOUNT", "long"].iter().collect()];
        trio.ask(follower, Request::Commands { conn, commands });
        if conn.0 % 100 == 0 {
            trio.turn();
        }
    }
    for _ in 0..READS + 10 {
        let before = trio.replies.len();
        trio.turn();
        assert!(trio.replies.len() <= before + 1, "the node did nothing else for long");
    }
    assert_eq!(trio.replies.iter().filter(|(.., said)| said == ":4").count() as u64, READS);
    assert!(trio.nodes[leader].0.core().groups.values().all(|group| group.reads.is_empty()));
}

#[test]
fn long_reads_that_meet_a_due_key_take_turns_too_and_let_others_pass() {
    let (mut trio, leader) =
        crowded(|n| Config { misses: (0, 1), max_value: 8 << 20, ..config(n) });
    trio.run(leader, 1, &["SETRANGE long 4200000 x"]);
    trio.turns(1_000);
    trio.run(leader, 1, &["SET due 1 PX 10"]);
    // No tick is committed, and reads are confirmed.
    trio.loses = |it| matches!(it, Content::Raft { message: Message::Append { .. }, .. });
    trio.turns(20);
    trio.replies.clear();
    for conn in (10..20).map(ConnId) {
        let commands = vec![["BITCOUNT", "long"].iter().collect(), ["GET", "due"].iter().collect()];
        trio.ask(leader, Request::Commands { conn, commands });
    }
    trio.get(leader, 1);
    trio.turns(8);
    assert!(trio.replies.is_empty(), "all were tried in one turn");
    trio.turns(10);
    assert_eq!(trio.replies, [(leader, ConnId(1), "$1 1".into())]);
    trio.loses = |_| false;
    trio.turns(1_000);
    assert_eq!(trio.replies.iter().filter(|(.., said)| said == ":4 $-1").count(), 10);
}

/// What a follower answers to a read that comes after a write, while the answer to an earlier question is on its way.
fn read_behind_another(planted: Planted) -> String {
    let (mut trio, leader) = crowded(|n| Config { planted, misses: (0, 1), ..config(n) });
    let follower = (leader + 1) % 3;
    trio.turns(1_000);
    (1..=2).for_each(|conn| assert_eq!(trio.run(follower, conn, &["READONLY"]), "+OK"));
    trio.get(follower, 1);
    let mut answer = VecDeque::new();
    while answer.is_empty() {
        trio.turn();
        answer = trio.intercept(|message| matches!(message, Message::ReadIndexReply { .. }));
    }
    trio.cut = Some(NodeId(follower as u64 + 1));
    assert_eq!(trio.run(leader, 1, &["SET a 2"]), "+OK");
    trio.get(follower, 2);
    trio.turn();
    (trio.cut, trio.mail) = (None, answer);
    trio.turns(1_000);
    let (.., reply) = trio.replies.iter().find(|(_, conn, _)| *conn == ConnId(2)).unwrap();
    reply.clone()
}

#[test]
fn a_read_is_confirmed_by_no_question_from_before_it() {
    assert_eq!(read_behind_another(Planted::NONE), "$1 2");
    assert_eq!(read_behind_another(Planted::one(Mutant::ReadRidesOnEarlierQuestion)), "$1 1");
}
