//! Clients that wait for elements: who is served, once, whatever happens to messages, leaders and snapshots.

use super::hostile::small;
use super::*;
use crate::Content;
use crate::proposal::Operation;
use alloc::collections::BTreeSet;
use stdx::Mutant;

impl Trio {
    /// Sends a command and lets it reach its group, whether or not it is answered.
    fn send(&mut self, n: usize, conn: u64, line: &str) {
        self.commands(n, conn, &[line]);
        self.turns(20);
    }

    /// What a connection was told since this was last asked.
    pub(super) fn given(&mut self, n: usize, conn: u64) -> String {
        let (mine, others) = core::mem::take(&mut self.replies)
            .into_iter()
            .partition(|(at, c, _)| (*at, *c) == (n, ConnId(conn)));
        self.replies = others;
        let mine: Vec<(usize, ConnId, String)> = mine;
        mine.into_iter().map(|(.., text)| text).collect::<Vec<_>>().join(" ")
    }
}

/// A trio whose leaders are elected and where they shall stay, at the newest level.
fn settled() -> Trio {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    for n in 0..3 {
        assert_eq!(trio.run(n, 1, &["LLEN none"]), ":0");
    }
    trio.turns(3_000);
    trio.replies.clear();
    trio
}

#[test]
fn what_is_pushed_anywhere_goes_to_who_has_waited_longest() {
    let mut trio = settled();
    trio.send(1, 1, "BLPOP jobs 0");
    trio.send(2, 1, "BRPOP other jobs 0");
    trio.send(1, 2, "BLMPOP 0 2 none jobs LEFT COUNT 5");
    assert_eq!([trio.given(1, 1), trio.given(2, 1), trio.given(1, 2)], ["", "", ""]);
    trio.send(0, 2, "RPUSH jobs one");
    assert_eq!([trio.given(0, 2), trio.given(1, 1)], [":1", "*2 $4 jobs $3 one"]);
    trio.send(2, 2, "RPUSH jobs two three four");
    assert_eq!([trio.given(2, 2), trio.given(2, 1)], [":3", "*2 $4 jobs $4 four"]);
    assert_eq!(trio.given(1, 2), "*2 $4 jobs *2 $3 two $5 three");
    trio.send(0, 2, "EXISTS jobs");
    assert_eq!(trio.given(0, 2), ":0");
}

#[test]
fn nothing_waits_where_something_is_or_in_a_transaction() {
    let mut trio = settled();
    assert_eq!(
        trio.run(0, 1, &["RPUSH q a b", "BLPOP q 1", "BRPOP q 0"]),
        ":2 *2 $1 q $1 a *2 $1 q $1 b"
    );
    let replies = trio.run(1, 1, &["MULTI", "BLPOP q 0", "BLMOVE q r LEFT LEFT 0", "EXEC"]);
    assert_eq!(replies, "+OK +QUEUED +QUEUED *2 *-1 $-1");
    assert_eq!(trio.run(1, 1, &["BLPOP q x"]), "-ERR timeout is not a float or out of range");
    assert_eq!(trio.run(1, 1, &["BLPOP a 0"])[..10], *"-WRONGTYPE");
    // A transaction is over before anybody is served.
    trio.send(2, 1, "BLPOP q 0");
    assert_eq!(
        trio.run(0, 1, &["MULTI", "RPUSH q x", "DEL q", "EXEC"]),
        "+OK +QUEUED +QUEUED *2 :1 :1"
    );
    assert_eq!(trio.given(2, 1), "");
    assert_eq!(trio.run(0, 1, &["ZADD q 1 m", "DEL q", "ZADD z 2 m"]), ":1 :1 :1");
    assert_eq!(trio.run(0, 1, &["BZPOPMIN z 0"]), "*3 $1 z $1 m $1 2");
    assert_eq!(trio.given(2, 1), "");
}

#[test]
fn a_wait_ends_in_time_and_the_element_stays() {
    let mut trio = settled();
    let before = trio.now;
    assert_eq!(trio.run(1, 1, &["BLPOP q 0.2", "PING"]), "*-1 +PONG");
    let took = (trio.now - before) / 1_000_000;
    assert!((200..260).contains(&took), "{took} ms");
    assert_eq!(trio.run(0, 1, &["RPUSH q a", "LLEN q"]), ":1 :1");
}

#[test]
fn who_is_gone_is_given_nothing() {
    let mut trio = settled();
    trio.send(1, 1, "BLPOP q 0");
    trio.send(2, 1, "BLPOP q 0");
    trio.ask(1, Request::Closed { conn: ConnId(1) });
    trio.turns(20);
    trio.send(0, 1, "RPUSH q a");
    assert_eq!(trio.given(2, 1), "*2 $1 q $1 a");
    // Nor is who says no more, and maybe died: whether it began to wait before that or after.
    for ends_first in [false, true] {
        trio.ask(1, Request::Open { conn: ConnId(7), address: "gone:1".into() });
        trio.commands(1, 7, &["BLPOP q 0"]);
        if !ends_first {
            trio.turns(20);
        }
        trio.ask(1, Request::Ended { conn: ConnId(7) });
        trio.turns(20);
        assert!(!trio.nodes[1].0.core().gateway.conns.contains_key(&ConnId(7)), "{ends_first}");
        assert_eq!(trio.run(0, 1, &["RPUSH q a", "LPOP q"]), ":1 $1 a");
    }
    // What it asked before, and need not wait for, it is told.
    trio.ask(1, Request::Open { conn: ConnId(7), address: "half:1".into() });
    trio.commands(1, 7, &["RPUSH q b", "LPOP q"]);
    trio.ask(1, Request::Ended { conn: ConnId(7) });
    trio.turns(40);
    assert_eq!(trio.given(1, 7), ":1 $1 b");
    // A client that is unblocked hears why.
    trio.send(2, 1, "BLPOP q 0");
    trio.send(2, 2, "CLIENT UNBLOCK 1 ERROR");
    trio.turns(20);
    assert_eq!(trio.given(2, 2), ":1");
    assert_eq!(trio.given(2, 1), "-UNBLOCKED client unblocked via CLIENT UNBLOCK");
    trio.send(2, 2, "CLIENT UNBLOCK 1");
    assert_eq!(trio.given(2, 2), ":0");
    // A node that is gone is missed, and what its clients waited for goes to others.
    trio.send(2, 1, "BLPOP q 0");
    trio.cut = Some(NodeId(3));
    trio.turns(6_000);
    assert_eq!(trio.run(0, 1, &["RPUSH q b", "LLEN q"]), ":1 :1");
    // It was only cut off: its client waits anew, and finds what is there.
    trio.cut = None;
    trio.turns(6_000);
    assert_eq!(trio.given(2, 1), "*2 $1 q $1 b");
}

#[test]
fn nothing_is_given_to_clients_of_a_node_that_has_just_died() {
    let mut trio = settled();
    let leader = trio.leader(crate::DEFAULT_GROUP);
    trio.send(leader, 1, "BLPOP q 0");
    trio.cut = Some(NodeId(leader as u64 + 1));
    // Who leads next has not even applied that somebody waits.
    assert_eq!(trio.run((leader + 1) % 3, 1, &["RPUSH q a", "LLEN q"]), ":1 :1");
    trio.cut = None;
    trio.turns(3_000);
    assert_eq!(trio.given(leader, 1), "*2 $1 q $1 a", "it was only cut off");
    // A node that leads nothing is missed a little later.
    let leader = trio.leader(crate::DEFAULT_GROUP);
    let other = (leader + 1) % 3;
    trio.send(other, 1, "BLPOP q 0");
    trio.cut = Some(NodeId(other as u64 + 1));
    trio.turns(1_000);
    assert_eq!(trio.run(leader, 1, &["RPUSH q b", "LLEN q"]), ":1 :1");
}

#[test]
fn moved_elements_serve_who_waits_for_them() {
    let mut trio = settled();
    trio.send(0, 2, "BRPOPLPUSH b c 0");
    trio.send(1, 2, "BLMOVE a1 b RIGHT LEFT 0");
    trio.send(2, 2, "BLPOP c 0");
    trio.send(0, 1, "RPUSH a1 x");
    assert_eq!([trio.given(1, 2), trio.given(0, 2)], ["$1 x", "$1 x"]);
    assert_eq!(trio.given(2, 2), "*2 $1 c $1 x");
}

#[test]
fn who_waits_follows_the_key_into_its_keyspace() {
    let mut trio = settled();
    trio.send(1, 1, "BLPOP job:1 0");
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE job", "RPUSH job:1 x"]), "+OK :1");
    trio.turns(50);
    assert_eq!(trio.given(1, 1), "*2 $5 job:1 $1 x");
}

/// Clients of all nodes push and pop while messages are lost, nodes are cut off and snapshots sent; then every element
/// has been given to one client, or is still there and nobody waits. What is wrong, if anything.
fn everything_once(seed: u64, planted: Planted) -> Result<(), String> {
    let mut trio = Trio::with(64 << 10, |n| Config { planted, ..small(1024)(n) });
    let mut rng = Prng::new(seed);
    trio.run(0, 1, &["SET a 1"]);
    trio.replies.clear();
    let mut pushed = 0;
    for step in 0..300 {
        let (n, conn) = (rng.below(3) as usize, 1 + rng.below(2));
        if !trio.nodes[n].0.core().waits(ConnId(conn)) {
            let key = rng.below(2);
            let line = match rng.below(5) {
                0 | 1 => {
                    pushed += 1;
                    format!("RPUSH q{key} e{pushed}")
                }
                2 => format!("SET filler{step} {}", "v".repeat(200)),
                _ => format!("BLPOP q{key} q{} {}", 1 - key, rng.below(2) * 5),
            };
            trio.commands(n, conn, &[&line]);
        }
        if rng.below(40) == 0 {
            trio.cut = if trio.cut.is_some() { None } else { Some(NodeId(1 + rng.below(3))) };
        }
        for _ in 0..rng.below(100) {
            let mut lost = Prng::new(rng.next_u64());
            trio.mail.retain(|(from, to, _)| from == to || lost.below(20) > 0);
            trio.turn();
        }
    }
    trio.cut = None;
    trio.turns(8_000);
    // Whoever waits still is given what it needs to go.
    for _ in 0..12 {
        for n in 0..3 {
            let free = (1..=2).find(|conn| !trio.nodes[n].0.core().waits(ConnId(*conn)));
            if let Some(conn) = free {
                pushed += 1;
                trio.commands(n, conn, &[&format!("RPUSH q0 e{pushed}")]);
                trio.turns(50);
            }
        }
    }
    trio.turns(3_000);
    let waits = |n: usize| (1..=2).any(|c| trio.nodes[n].0.core().waits(ConnId(c)));
    if (0..3).any(waits) {
        return Err("a client waits beside elements".into());
    }
    let told: Vec<String> = trio.replies.drain(..).map(|(.., text)| text).collect();
    let mut given = BTreeSet::new();
    let elements =
        told.iter().flat_map(|text| text.split(' ')).filter(|word| word.starts_with('e'));
    for element in elements {
        if !given.insert(element.to_string()) {
            return Err(format!("{element} was given twice"));
        }
    }
    let left = trio.run(0, 1, &["LRANGE q0 0 -1", "LRANGE q1 0 -1"]);
    let left = left.split(' ').filter(|word| word.starts_with('e')).map(String::from);
    let all = given.len() + left.filter(|element| !given.contains(element)).count();
    // A push without an answer may have been given up by nobody: all connections were served.
    if all != pushed {
        Err(format!("{} of {pushed} elements were lost", pushed - all))
    } else {
        Ok(())
    }
}

#[test]
fn every_element_goes_to_one_client_whatever_happens() {
    for seed in 0..4 {
        assert_eq!(everything_once(seed, Planted::NONE), Ok(()), "seed {seed}");
    }
}

#[test]
fn planted_bugs_are_found() {
    for mutant in [Mutant::WaitAgain, Mutant::SnapshotWithoutWaiters] {
        let run = |seed| std::panic::catch_unwind(|| everything_once(seed, Planted::one(mutant)));
        let found = (0..60).find(|seed| !matches!(run(*seed), Ok(Ok(()))));
        assert!(found.is_some(), "{mutant:?} was not found");
    }
}

/// What clients hear that wait for two entries of a stream: two that read it, and two consumers of one group.
fn readers(planted: Planted) -> [String; 4] {
    let mut trio = Trio::with(64 << 10, |n| Config { planted, ..small(1024)(n) });
    trio.run(0, 1, &["XADD log 1-1 f old", "XGROUP CREATE log g $"]);
    trio.send(1, 1, "XREAD BLOCK 0 STREAMS log $");
    trio.send(2, 1, "XREAD BLOCK 60000 STREAMS other log 0 1");
    trio.given(2, 1);
    trio.send(2, 1, "XREAD BLOCK 60000 STREAMS other log 0 1-1");
    trio.send(1, 2, "XREADGROUP GROUP g a BLOCK 0 STREAMS log >");
    trio.send(2, 2, "XREADGROUP GROUP g b BLOCK 0 STREAMS log >");
    trio.send(0, 2, "XADD log 7-1 f one");
    trio.send(0, 2, "XADD log 7-2 f two");
    [(1, 1), (2, 1), (1, 2), (2, 2)].map(|(n, conn)| trio.given(n, conn))
}

#[test]
fn an_entry_goes_to_all_who_read_and_to_one_of_a_group() {
    let told = |entry: &str| format!("*1 *2 $3 log *1 *2 $3 {entry}");
    let (one, two) = (told("7-1 *2 $1 f $3 one"), told("7-2 *2 $1 f $3 two"));
    let expected = [one.clone(), one.clone(), one, two];
    assert_eq!(readers(Planted::NONE), expected);
    let heard = std::panic::catch_unwind(|| readers(Planted::one(Mutant::EntryWakesOne)));
    assert!(heard.is_err() || heard.is_ok_and(|heard| heard != expected), "it is not found");
}

#[test]
fn each_group_serves_its_consumers_in_their_order_and_only_one_that_is_gone_turns_them_out() {
    let mut trio = settled();
    trio.run(0, 1, &["XGROUP CREATE s g 0 MKSTREAM", "XGROUP CREATE s h 0"]);
    for (conn, group) in (10..).zip(["h", "g", "g", "h", "h", "g", "h"]) {
        trio.ask(1, Request::Open { conn: ConnId(conn), address: "here".into() });
        trio.send(
            1,
            conn,
            &format!("XREADGROUP GROUP {group} c{conn} COUNT 1 BLOCK 0 STREAMS s >"),
        );
    }
    let script = "redis.call('xadd','s','1-1','f','one')redis.call('xadd','s','1-2','f','two')";
    trio.send(0, 1, &format!("EVAL {script} 1 s"));
    trio.send(0, 1, "XGROUP DESTROY s h");
    let heard = (10..17).map(|conn| trio.given(1, conn).rsplit(' ').next().map(String::from));
    let heard: Vec<String> = heard.flatten().collect();
    assert_eq!(heard, ["one", "one", "two", "two", "exists", "", "exists"]);
}

#[test]
fn who_waits_for_a_group_hears_that_it_is_gone() {
    let mut trio = settled();
    for (gone, said) in [
        (
            "XGROUP DESTROY s g",
            "-NOGROUP the consumer group this client was blocked on no longer exists",
        ),
        ("DEL s", "-UNBLOCKED the stream key no longer exists"),
        ("FLUSHDB", "-UNBLOCKED the stream key no longer exists"),
    ] {
        trio.run(0, 1, &["XGROUP CREATE s g 0 MKSTREAM"]);
        trio.send(1, 1, "XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
        trio.send(0, 1, gone);
        assert_eq!(trio.given(1, 1), said, "{gone}");
    }
    // Without BLOCK nobody waits, and without anything new neither does a transaction.
    trio.replies.clear();
    assert_eq!(
        trio.run(2, 1, &["XREAD STREAMS s 0", "MULTI", "XREAD BLOCK 0 STREAMS s $", "EXEC"]),
        "*-1 +OK +QUEUED *1 *-1"
    );
}

#[test]
fn who_waits_is_told_of_a_drop_that_its_node_has_missed() {
    let mut trio = settled();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE a", "KEYSPACE LEADER a TO 1"]), "+OK +OK");
    trio.send(2, 1, "BLPOP a:q 0");
    trio.cut = Some(NodeId(3));
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["KEYSPACE DROP a"]), "+OK");
    trio.turns(100);
    trio.cut = None;
    trio.turns(5_000);
    assert_eq!(trio.given(2, 1), "-UNKNOWN outcome: the partition has ended while this waited");
}

#[test]
fn a_script_that_flushes_a_table_on_disk_ends_the_wait_for_a_group() {
    let mut trio = settled();
    assert_eq!(
        trio.run(0, 1, &["KEYSPACE CREATE d TABLE disk", "XGROUP CREATE d:s g 0 MKSTREAM"]),
        "+OK +OK"
    );
    trio.send(1, 1, "XREADGROUP GROUP g a BLOCK 0 STREAMS d:s >");
    trio.send(0, 1, "EVAL redis.call('flushdb') 1 d:other");
    assert_eq!(trio.given(1, 1), "-UNBLOCKED the stream key no longer exists");
}

#[test]
fn a_split_makes_no_wait_longer() {
    let mut trio = Trio::after(&[]);
    let lines = ["BLPOP z 8", "BZMPOP 8 1 a MIN", "XREAD COUNT 1 BLOCK 8000 STREAMS z 0"];
    let told_after = |trio: &mut Trio, since: u64, millis: u64| {
        while trio.now < since + millis * 1_000_000 {
            trio.turn();
        }
        [0, 1, 2].map(|n| trio.given(n, 1))
    };
    // The second time each has its whole timeout again.
    for change in ["KEYSPACE SPLIT default AT m", "KEYSPACE MERGE default AT m"] {
        let since = trio.now;
        (0..3).for_each(|n| trio.commands(n, 1, &[lines[n]]));
        assert_eq!(told_after(&mut trio, since, 2_000), [""; 3]);
        trio.does(&[change]);
        assert_eq!(told_after(&mut trio, since, 7_990), [""; 3]);
        assert_eq!(told_after(&mut trio, since, 8_200), ["*-1"; 3]);
    }
}

#[test]
fn a_write_that_ended_unknown_is_not_applied_over_a_later_one() {
    let mut trio = settled();
    let n = trio.follower(crate::DEFAULT_GROUP);
    assert_eq!(trio.run(n, 2, &["ATOLL WITH DEADLINE 50"]), "+OK");
    trio.replies.clear();
    trio.loses = |it| matches!(it, Content::Write { .. });
    trio.send(n, 1, "SET other 1"); // It keeps the low-water mark where it is.
    trio.loses = |_| false;
    trio.commands(n, 2, &["SET k old"]);
    trio.turn();
    let late = core::mem::take(&mut trio.mail);
    trio.turns(60);
    assert!(trio.given(n, 2).starts_with("-UNKNOWN"));
    assert_eq!(trio.run(n, 2, &["ATOLL WITH DEADLINE 5000"]), "+OK");
    trio.replies.clear();
    trio.commands(n, 2, &["SET k new"]);
    assert!((0..1_000).any(|_| {
        trio.turn();
        trio.given(n, 2) == "+OK"
    }));
    trio.mail.extend(late);
    trio.turns(1_000);
    assert_eq!(trio.run(n, 2, &["GET k"]), "$3 new");
}

#[test]
fn a_wait_that_ended_unknown_takes_nothing_that_is_pushed_later() {
    let mut trio = settled();
    let n = trio.follower(crate::DEFAULT_GROUP);
    assert_eq!(trio.run(n, 1, &["ATOLL WITH DEADLINE 1000"]), "+OK");
    trio.replies.clear();
    trio.loses = |it| matches!(it, Content::Write { .. });
    trio.commands(n, 1, &["BLPOP q 3", "RPUSH q x"]);
    trio.turns(2_000);
    trio.loses = |it| matches!(it, Content::Write { body, .. } if matches!(body.operation, Operation::Leave { .. }));
    trio.turns(2_100);
    trio.loses = |_| false;
    trio.turns(1_000);
    let said = trio.given(n, 1);
    assert!(said.starts_with("-UNKNOWN") && said.ends_with(" :1"), "{said}");
    assert_eq!(trio.run(n, 1, &["LLEN q"]), ":1");
}

#[test]
fn writers_do_not_wait_a_round_for_each_client_that_leaves() {
    let mut trio = settled();
    let n = trio.follower(crate::DEFAULT_GROUP);
    for conn in 100..200 {
        trio.ask(n, Request::Open { conn: ConnId(conn), address: String::new() });
    }
    (100..150).for_each(|conn| trio.send(n, conn, "BLPOP q 0"));
    for conn in 100..150 {
        trio.ask(n, Request::Closed { conn: ConnId(conn) });
        trio.commands(n, conn + 50, &["SET a 1"]);
    }
    trio.turns(100);
    assert!((150..200).all(|conn| trio.given(n, conn) == "+OK"));
}

#[test]
fn a_node_that_stops_ends_all_waits_and_loses_no_element() {
    let mut trio = settled();
    let (leader, n) = (trio.leader(crate::DEFAULT_GROUP), trio.follower(crate::DEFAULT_GROUP));
    trio.send(n, 1, "BLPOP q 0");
    trio.commands(n, 2, &["BLPOP q 0", "BLPOP q 0"]);
    trio.turns(20);
    trio.commands(leader, 1, &["RPUSH q first"]);
    trio.ask(n, Request::Drain);
    trio.turns(50);
    assert!(trio.given(n, 1).ends_with("first"));
    assert_eq!(trio.given(n, 2).matches("-UNBLOCKED this node is stopping").count(), 2);
    assert_eq!(trio.run(leader, 1, &["RPUSH q second", "LLEN q"]), ":1 :1");
}

#[test]
fn a_client_that_is_killed_takes_nothing_that_is_pushed_right_after() {
    let mut trio = settled();
    trio.send(0, 2, "BLPOP q 0");
    assert_eq!(trio.run(0, 1, &["CLIENT KILL ID 2", "RPUSH q x", "LLEN q"]), ":1 :1 :1");
}

#[test]
fn who_goes_while_its_command_is_held_up_is_given_nothing() {
    for is_paused in [false, true] {
        let mut trio = settled();
        let leader = trio.leader(crate::DEFAULT_GROUP);
        let n = (leader + 1) % 3;
        match is_paused {
            true => assert_eq!(trio.run(n, 1, &["CLIENT PAUSE 1000 WRITE"]), "+OK"),
            false => trio.cut = Some(NodeId(leader as u64 + 1)),
        }
        trio.send(n, 1, "BLPOP q 0");
        trio.ask(n, Request::Ended { conn: ConnId(1) });
        assert_eq!(trio.run(n, 2, &["RPUSH q a"]), ":1");
        assert_eq!(trio.run(n, 2, &["LLEN q"]), ":1", "paused: {is_paused}");
        assert!(!trio.nodes[n].0.core().gateway.conns.contains_key(&ConnId(1)));
    }
}

#[test]
fn who_says_no_more_behind_its_command_gets_what_is_there() {
    let mut trio = settled();
    for n in 0..3 {
        trio.commands(n, 1, &["RPUSH q a", "BLPOP q 0"]);
        trio.ask(n, Request::Ended { conn: ConnId(1) });
        trio.turns(60);
        assert_eq!(trio.given(n, 1), ":1 *2 $1 q $1 a");
    }
}

#[test]
fn what_a_crowd_was_given_is_not_kept_for_it() {
    for (crowd, bytes) in [(40, 15_000), (300, 1)] {
        let mut trio = settled();
        let leader = (0..3).find(|n| trio.group(*n).raft.is_leading()).unwrap();
        let empty = trio.group(leader).machine.bytes();
        for conn in 10..10 + crowd {
            trio.ask(1, Request::Open { conn: ConnId(conn), address: String::new() });
            trio.commands(1, conn, &["XREAD BLOCK 0 STREAMS s 0"]);
        }
        trio.turns(200);
        assert!(trio.group(leader).machine.bytes() > empty + crowd, "who waits counts");
        let add = format!("XADD s 1-1 f {}", "v".repeat(bytes));
        assert_eq!(trio.run(0, 1, &[&add, "DEL s"]), "$3 1-1 :1");
        trio.turns(200);
        assert!((10..10 + crowd).all(|conn| trio.given(1, conn).contains("1-1")));
        let kept = wire::encode(&trio.group(leader).machine.keys().unwrap().waiters).len();
        assert!(kept < bytes * crowd as usize / 2, "{kept} bytes for {crowd}");
    }
}

#[test]
fn nor_is_what_a_crowd_has_taken_without_waiting() {
    assert!(!keeps_for_a_crowd(crate::LEVEL, "SET last x"));
    assert!(!keeps_for_a_crowd(crate::LEVEL, "SET lost x"), "its last write was given up");
    assert!(keeps_for_a_crowd(0, "SET last x"), "release 0.1 could not read what ends that");
}

fn keeps_for_a_crowd(level: u16, last: &str) -> bool {
    let mut trio = Trio::with(1 << 20, |n| Config { level, ..config(n) });
    trio.turns(3_000);
    let leader = (0..3).find(|n| trio.group(*n).raft.is_leading()).unwrap();
    let (at, value) = ((leader + 1) % 3, "v".repeat(15_000));
    assert_eq!(trio.run(leader, 1, &[&format!("SET long {value}")]), "+OK");
    for conn in 10..50 {
        trio.ask(at, Request::Open { conn: ConnId(conn), address: String::new() });
        trio.commands(at, conn, &["SET long x NX GET"]);
    }
    trio.loses = |it| wire::encode(it).windows(4).any(|bytes| bytes == b"lost");
    trio.commands(at, 1, &[last]);
    trio.turns(6_000);
    assert_eq!(trio.given(at, 1).starts_with("-UNKNOWN"), last.contains("lost"));
    assert!((10..50).all(|conn| trio.given(at, conn).ends_with(&value)));
    trio.group(leader).machine.clone().freeze().len() > value.len()
}

#[test]
fn a_key_that_is_watched_again_counts_once_and_from_the_first_time() {
    let mut trio = settled();
    assert_eq!(trio.run(0, 1, &["WATCH a", "SET a 2"]), "+OK +OK");
    (0..100).for_each(|_| assert_eq!(trio.run(0, 1, &["WATCH a b"]), "+OK"));
    assert!(trio.nodes[0].0.core().gateway.conns[&ConnId(1)].watches.len() < 10);
    assert_eq!(trio.run(0, 1, &["MULTI", "SET b 1", "EXEC"]), "+OK +QUEUED *-1");
}

#[test]
fn an_entry_reaches_wherever_its_element_may_be_moved_and_no_further() {
    let mut trio = settled();
    let leader = (0..3).find(|n| trio.group(*n).raft.is_leading()).unwrap();
    let waits = ["BLPOP q 0", "BRPOPLPUSH q r 0", "BRPOPLPUSH r s 0", "BRPOPLPUSH far away 0"];
    for (conn, line) in (10..).zip(waits) {
        trio.ask(leader, Request::Open { conn: ConnId(conn), address: String::new() });
        trio.send(leader, conn, line);
    }
    let mut keys = vec![b"q".to_vec()];
    trio.group(leader).machine.keys().unwrap().waiters.reach(&mut keys);
    assert_eq!(keys.concat(), b"qqrrs", "in this order: it decides where an entry ends");
}

#[test]
fn a_reader_waits_in_a_database_that_nobody_has_written() {
    let mut trio = settled();
    assert_eq!(trio.run(1, 2, &["SELECT 3"]), "+OK");
    trio.replies.clear();
    trio.send(1, 2, "XREAD BLOCK 0 STREAMS s $");
    trio.turns(2_000);
    assert_eq!(trio.given(1, 2), "");
    trio.commands(0, 1, &["SELECT 3", "XADD s 1-1 f v"]);
    trio.turns(100);
    assert!(trio.given(1, 2).contains("1-1"));
}

/// Each begins a moment later than the one before, so that one meets every stage of the declaration.
#[test]
fn nobody_is_refused_while_a_first_write_declares_a_database() {
    let mut trio = settled();
    let asked: [&[&str]; 6] = [
        &["INCR n"],
        &["GET n"],
        &["DBSIZE"],
        &["WATCH n"],
        &["MULTI", "INCR n", "EXEC"],
        &["BLPOP none 0.1"],
    ];
    for conn in 18..126 {
        let n = conn as usize % 3;
        trio.ask(n, Request::Open { conn: ConnId(conn), address: String::new() });
        trio.commands(n, conn, &[&["SELECT 3"], asked[conn as usize / 3 % 6]].concat());
        trio.turns(usize::from(conn % 6 == 0));
    }
    trio.turns(3_000);
    let refused: Vec<_> = trio.replies.iter().filter(|(.., it)| it.contains("AGAIN")).collect();
    assert!(refused.is_empty(), "{refused:?}");
    assert_eq!(trio.run(0, 1, &["SELECT 3", "GET n"]), "+OK $2 36");
}

#[test]
fn empty_keys_count_towards_what_may_wait() {
    let mut trio = Trio::after(&[]);
    trio.commands(0, 2, &[&format!("BLPOP {} 0", "k".repeat((8 << 20) - 500))]);
    trio.turns(500);
    let said = trio.run(0, 1, &[&format!("BLPOP {}0.01", " ".repeat(1_000))]);
    assert!(said.starts_with("-ERR the commands that wait here have"), "{said}");
}

#[test]
fn who_waits_is_looked_at_once_for_a_write_and_that_is_paid_for() {
    let mut trio = Trio::after(&["XADD w 1-1 f v"]);
    trio.commands(0, 2, &[&format!("XREAD BLOCK 0 STREAMS w {}9", "0".repeat(100_000))]);
    trio.turns(500);
    assert_eq!(trio.run(0, 1, &[&format!("MSETNX{}", " w 1".repeat(100))]), ":0");
    let done = trio
        .group(trio.leader(crate::DEFAULT_GROUP))
        .machine
        .keys()
        .expect("of keys")
        .db
        .work()
        .done();
    assert!((100_000..200_000).contains(&done), "{done}");
}
