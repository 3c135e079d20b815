//! Messages reach whoever listens, at any node, in the shapes of both protocols.

use super::*;
use alloc::collections::BTreeMap;

/// A trio at the newest level.
fn trio() -> Trio {
    let mut trio = Trio::new();
    for n in 0..3 {
        assert_eq!(trio.run(n, 1, &["LLEN none"]), ":0");
    }
    trio.replies.clear();
    trio
}

#[test]
fn a_message_reaches_the_listeners_of_all_nodes_once() {
    let mut trio = trio();
    assert_eq!(trio.run(0, 1, &["SUBSCRIBE news"]), "*3 $9 subscribe $4 news :1");
    let both = trio.run(1, 1, &["HELLO 3", "PSUBSCRIBE n*", "SSUBSCRIBE news"]);
    assert!(both.ends_with(">3 $10 psubscribe $2 n* :1 >3 $10 ssubscribe $4 news :1"), "{both}");
    trio.replies.clear();
    // The answer counts who listens where it was published.
    trio.commands(2, 1, &["PUBLISH news one", "SPUBLISH news two"]);
    trio.turns(10);
    assert_eq!(trio.given(2, 1), ":0 :0");
    assert_eq!(trio.given(0, 1), "*3 $7 message $4 news $3 one");
    let pushed = ">4 $8 pmessage $2 n* $4 news $3 one >3 $8 smessage $4 news $3 two";
    assert_eq!(trio.given(1, 1), pushed);
    assert_eq!(trio.run(1, 2, &["PUBLISH news three", "PUBSUB NUMPAT"]), ":1 :1");
    assert_eq!(
        trio.run(0, 2, &["PUBSUB CHANNELS", "PUBSUB NUMSUB news x"]),
        "*1 $4 news *4 $4 news :1 $1 x :0"
    );
    // A client that is gone listens no more.
    trio.ask(0, Request::Closed { conn: ConnId(1) });
    assert_eq!(trio.run(0, 2, &["PUBSUB CHANNELS"]), "*0");
}

#[test]
fn a_listener_of_the_old_protocol_is_confined() {
    let mut trio = trio();
    trio.run(0, 1, &["SUBSCRIBE a"]);
    let refused = trio.run(0, 1, &["GET a", "PING", "CLIENT ID"]);
    let text =
        "only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
    let expected = format!(
        "-ERR Can't execute 'get': {text} *2 $4 pong $0  -ERR Can't execute 'client|id': {text}"
    );
    assert_eq!(refused, expected);
    assert_eq!(
        trio.run(0, 1, &["UNSUBSCRIBE", "UNSUBSCRIBE", "GET a"]),
        "*3 $11 unsubscribe $1 a :0 *3 $11 unsubscribe $-1 :0 $-1"
    );
    assert_eq!(
        trio.run(0, 1, &["SUBSCRIBE a", "RESET", "GET a"]),
        "*3 $9 subscribe $1 a :1 +RESET $-1"
    );
}

#[test]
fn a_transaction_publishes_if_it_is_executed() {
    let mut trio = trio();
    trio.run(0, 2, &["SUBSCRIBE a"]);
    let done =
        trio.run(0, 1, &["WATCH k", "MULTI", "PUBLISH a x", "SET k 1", "PUBLISH a y", "EXEC"]);
    assert_eq!(done, "+OK +OK +QUEUED +QUEUED +QUEUED *3 :1 +OK :1");
    assert_eq!(trio.given(0, 2), "*3 $7 message $1 a $1 x *3 $7 message $1 a $1 y");
    trio.run(0, 1, &["WATCH k"]);
    trio.run(1, 1, &["SET k 2"]);
    assert_eq!(
        trio.run(0, 1, &["MULTI", "PUBLISH a z", "SET k 3", "EXEC"]),
        "+OK +QUEUED +QUEUED *-1"
    );
    assert_eq!(trio.given(0, 2), "");
}

#[test]
fn a_listener_that_does_not_read_is_closed_and_others_are_not() {
    let mut trio = trio();
    trio.run(0, 1, &["SUBSCRIBE a"]);
    let message = format!("PUBLISH a {}", "x".repeat(1 << 19));
    // Nobody says that anything was written.
    for _ in 0..80 {
        trio.run(1, 1, &[&message]);
    }
    trio.turns(10);
    let closed = trio.events.iter().filter_map(|(node, event)| match event {
        crate::Event::SlowListener { bytes, .. } => Some((*node, *bytes > 32 << 20)),
        _ => None,
    });
    assert_eq!(closed.collect::<Vec<_>>(), [(0, true)]);
    assert_eq!(trio.run(0, 2, &["PUBSUB NUMSUB a"]), "*2 $1 a :0");
}

#[test]
fn a_message_is_not_copied_for_the_patterns_of_a_listener_that_is_too_slow() {
    let mut trio = trio();
    let patterns: Vec<String> = (0..64).map(|n| format!("[a{n}]")).collect();
    trio.run(0, 1, &[&format!("PSUBSCRIBE {}", patterns.join(" "))]);
    assert_eq!(trio.run(0, 2, &[&format!("PUBLISH a {}", "x".repeat(1 << 20))]), ":64");
    let closed = trio.events.iter().filter_map(|(_, event)| match event {
        crate::Event::SlowListener { bytes, .. } => Some(bytes >> 20),
        _ => None,
    });
    assert_eq!(closed.collect::<Vec<_>>(), [32]);
    assert_eq!(trio.run(0, 2, &["PUBSUB NUMPAT"]), ":0");
}

#[test]
fn pipelines_to_many_listeners_take_turns_and_keep_their_order() {
    let mut trio = with_listeners(200);
    let filler = "x".repeat(20_000);
    for conn in [1, 2] {
        let lines = (0..6).map(|n| format!("PUBLISH c {filler}-{conn}{n}")).collect::<Vec<_>>();
        trio.commands(0, conn, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    }
    let heard = |trio: &Trio| marks(trio, 299).join(" ");
    trio.turn();
    assert_eq!(heard(&trio), "10 11 12");
    trio.turns(5);
    assert_eq!(heard(&trio), "10 11 12 20 21 13 14 22 23 15 24 25");

    // One whose every message uses up a turn keeps nobody out.
    trio.replies.clear();
    for turn in 0..3 {
        trio.commands(0, 1, &[&format!("PUBLISH c {}-1{turn}", filler.repeat(3))]);
        if turn == 0 {
            trio.commands(0, 2, &["PUBLISH c -20"]);
        }
        trio.turn();
    }
    assert!(heard(&trio).starts_with("10 20 11"), "{}", heard(&trio));
}

/// So many listen to `c` at the first node, from connection 100 on.
fn with_listeners(count: u64) -> Trio {
    let mut trio = trio();
    for conn in (100..100 + count).map(ConnId) {
        trio.ask(0, Request::Open { conn, address: "here".into() });
        trio.commands(0, conn.0, &["SUBSCRIBE c"]);
        trio.turn();
    }
    trio.replies.clear();
    trio
}

/// What follows each dash that a listener has heard.
fn marks(trio: &Trio, listener: u64) -> Vec<&str> {
    let said = trio.replies.iter().filter(|(_, conn, _)| conn.0 == listener);
    said.flat_map(|(.., text)| text.split('-').skip(1).map(|end| &end[..2])).collect()
}

#[test]
fn a_long_message_is_held_once_for_each_protocol_and_keeps_its_place() {
    let mut trio = with_listeners(3);
    trio.run(0, 1, &["HELLO 3", "SUBSCRIBE c"]);
    let long = "x".repeat(5 << 20);
    let lines = ["PUBLISH c a", &format!("PUBLISH c {long}"), "PUBLISH c z"];
    trio.commands(0, 1, &lines);
    let (mut actions, mut heard) = (VecDeque::new(), BTreeMap::<u64, Vec<u8>>::new());
    let (mut shared, mut reports) = (Vec::new(), 0);
    for turn in 0..4 {
        let now = Now { mono: Instant(trio.now + turn * 1_000_000), ..Now::default() };
        trio.nodes[0].0.turn(&mut || now, &mut actions);
    }
    for action in actions {
        if let Action::Output(Output::Shared { bytes, .. }) = &action {
            shared.push(bytes.clone());
        }
        if let Action::Output(Output::Reply { conn, bytes, report, .. }) = unshared(action) {
            heard.entry(conn.0).or_default().extend(bytes);
            reports += usize::from(report);
        }
    }
    assert_eq!((shared.len(), reports), (4, 4), "else those who read would be taken for slow");
    shared.dedup_by_key(|it| it.as_ptr());
    assert_eq!(shared.len(), 2);
    let text =
        |conn| String::from_utf8_lossy(&heard[&conn]).replace(&long, "…").replace("\r\n", " ");
    let told = ["$1 a", "$5242880 …", "$1 z"].map(|it| format!("3 $7 message $1 c {it} "));
    assert_eq!(text(102), told.iter().map(|it| format!("*{it}")).collect::<String>());
    assert_eq!(text(1), told.iter().map(|it| format!(">{it}:4 ")).collect::<String>());
}

#[test]
fn messages_of_another_node_wait_for_their_turn_and_keep_their_order() {
    let mut trio = with_listeners(200);
    let lines: Vec<_> = (10..30).map(|n| format!("PUBLISH c {}-{n}", "x".repeat(10_000))).collect();
    trio.commands(1, 1, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    trio.turns(2);
    assert_eq!(marks(&trio, 299), ["10", "11", "12", "13", "14"]);
    trio.commands(1, 1, &["PUBLISH c -30"]);
    trio.turns(5);
    assert_eq!(marks(&trio, 299), (10..=30).map(|n| n.to_string()).collect::<Vec<_>>());
}

#[test]
fn those_that_find_no_room_are_lost_and_that_is_said_once() {
    let mut trio = with_listeners(9);
    let flood = format!("PUBLISH c {}", "x".repeat(1 << 20));
    for floods in 1..=2 {
        trio.commands(1, 1, &[flood.as_str(); 70]);
        trio.turns(100);
        let lost = trio.events.iter().filter(|it| it.1 == crate::Event::MessagesLost);
        assert_eq!(lost.count(), floods);
        for conn in (200 * floods as u64..).take(9).map(ConnId) {
            trio.ask(0, Request::Open { conn, address: "here".into() });
            trio.run(0, conn.0, &["SUBSCRIBE c"]); // The others were too slow.
        }
    }
}

/// The machine writes 16 MiB in a round.
#[test]
fn a_message_that_costs_many_turns_is_followed_by_as_many_from_any_node() {
    for publisher in [0, 1] {
        let mut trio = with_listeners(100);
        let lines = [10, 11].map(|n| format!("PUBLISH c {}-{n}", "x".repeat(800_000)));
        trio.commands(publisher, 1, &[&lines[0], &lines[1]]);
        trio.turns(9);
        assert_eq!(marks(&trio, 199), ["10"]);
        trio.turns(3);
        assert_eq!(marks(&trio, 199), ["10", "11"]);
    }
}

#[test]
fn what_scripts_publish_keeps_no_publisher_waiting() {
    let mut trio = with_listeners(100);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]), "+OK");
    let script = "EVAL redis.call('publish','c',string.rep('x',800000)) 0";
    assert_eq!(trio.run(0, 1, &[script]), "$-1");
    trio.commands(0, 1, &["PUBLISH c -10"]);
    trio.turn();
    assert_eq!(marks(&trio, 199), ["10"]);
}
