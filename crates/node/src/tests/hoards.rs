//! What a client can make its own node keep is bounded, also while nothing is committed.

use super::Trio;
use crate::{ConnId, DEFAULT_GROUP, Request};
use stdx::NodeId;
use wire::resp::Args;

impl Trio {
    fn requests(&self, n: usize) -> usize {
        self.nodes[n].0.core().gateway.ops.len()
    }

    /// What the first node answers, to a client that reads it.
    fn read(&mut self, words: &[&[u8]]) -> String {
        let said = self.run_all(0, ConnId(1), vec![words.iter().copied().collect::<Args>()]);
        self.ask(0, Request::Written { conn: ConnId(1) });
        said
    }
}

#[test]
fn what_the_gateway_shows_in_a_transaction_ends_and_what_it_does_goes_on() {
    // Behind what acts they are made later, and elsewhere.
    for first in ["PING", "PUBLISH c m"] {
        let mut trio = Trio::after(&[]);
        let last = ["INFO", "CONFIG GET *", "CONFIG SET slowlog-max-len 7", "INCR n", "EXEC"];
        let said = trio.run(0, 1, &[&["MULTI", first][..], &["COMMAND"; 1_000], &last].concat());
        let refused = said.matches("-ERR not done: the replies are too long").count();
        assert!((100..1_000).contains(&refused) && said.len() < 64 << 20, "{refused}");
        assert!(said.ends_with("too long -ERR not done: the replies are too long +OK :1"));
    }
}

#[test]
fn a_name_is_not_looked_up_a_million_times() {
    let mut trio = Trio::after(&[]);
    for sub in ["INFO", "DOCS"] {
        let mut ask = |times| trio.run(0, 1, &[&format!("COMMAND {sub}{}", " get".repeat(times))]);
        assert!(ask(1_024).starts_with('*'));
        assert!(ask(1_025).starts_with("-ERR more than 1024 names"));
    }
}

#[test]
fn what_a_connection_says_of_itself_is_short() {
    let mut trio = Trio::after(&[]);
    for command in
        ["CLIENT SETNAME", "CLIENT SETINFO lib-name", "CLIENT SETINFO lib-ver", "HELLO 2 SETNAME"]
    {
        let mut say = |bytes| trio.run(0, 1, &[&format!("{command} {}", "a".repeat(bytes))]);
        assert!(!say(1_024).starts_with('-'));
        assert!(say(1_025).ends_with("cannot have more than 1024 bytes."));
    }
}

/// A client that has sent MULTI behind its WATCH would not see an error in time.
#[test]
fn watches_beyond_an_entry_are_not_kept_and_their_transaction_is_not_done() {
    let mut trio = Trio::after(&[]);
    for byte in b'a'..b'm' {
        assert_eq!(trio.read(&[b"WATCH", &vec![byte; 4 << 20]]), "+OK");
    }
    assert_eq!(trio.nodes[0].0.core().gateway.conns[&ConnId(1)].watches.len(), 8);
    let said = trio.run(0, 1, &["MULTI", "INCR n", "EXEC"]);
    assert!(said.ends_with("-ERR transaction of more than 33554432 bytes"), "{said}");
    assert_eq!(trio.run(0, 1, &["WATCH n", "MULTI", "INCR n", "EXEC"]), "+OK +OK +QUEUED *1 :1");
}

#[test]
fn subscriptions_have_a_limit_and_give_their_room_back() {
    let mut trio = Trio::after(&[]);
    let name = |byte| vec![byte; 15 << 20];
    for byte in (b'a'..=b'h').chain(*b"a") {
        assert!(trio.read(&[b"SUBSCRIBE", &name(byte)]).starts_with("*3"));
    }
    let refused = trio.read(&[b"PSUBSCRIBE", b"short", &name(b'i')]);
    assert!(refused.starts_with("-ERR the subscriptions of one connection"), "{refused:.80}");
    assert!(trio.read(&[b"UNSUBSCRIBE", &name(b'a')]).ends_with(":7"));
    assert!(trio.read(&[b"PSUBSCRIBE", &name(b'i')]).ends_with(":8"));
    assert_eq!(trio.read(&[b"RESET"]), "+RESET");
    assert!(trio.read(&[b"SUBSCRIBE", &name(b'a')]).ends_with(":1"));
}

/// Workers that give up and come again, as they do all through an outage.
#[test]
fn waits_that_are_given_up_without_a_quorum_leave_no_trail() {
    for leads in [false, true] {
        let mut trio = Trio::after(&["SET a 1"]);
        let n = if leads { trio.leader(DEFAULT_GROUP) } else { trio.follower(DEFAULT_GROUP) };
        trio.cut = Some(NodeId(n as u64 + 1));
        for conn in 100..400 {
            trio.ask(n, Request::Open { conn: ConnId(conn), address: String::new() });
            trio.commands(n, conn, &["BLPOP q 0"]);
            trio.turns(10);
            trio.ask(n, Request::Closed { conn: ConnId(conn) });
        }
        trio.turn();
        assert!(trio.requests(n) < 5, "{}", trio.requests(n));
        trio.cut = None;
        trio.turns(3_000);
        assert_eq!(trio.run(n, 1, &["RPUSH q x", "LLEN q"]), ":1 :1");
    }
}

#[test]
fn a_client_is_unblocked_once() {
    let mut trio = Trio::after(&[]);
    let n = trio.follower(DEFAULT_GROUP);
    trio.commands(n, 2, &["BLPOP q 0"]);
    trio.turns(100);
    trio.cut = Some(NodeId(n as u64 + 1));
    let before = trio.requests(n);
    let said = trio.run(n, 1, &["CLIENT UNBLOCK 2 ERROR", "CLIENT UNBLOCK 2", "CLIENT UNBLOCK 2"]);
    assert_eq!((&*said, trio.requests(n)), (":1 :0 :0", before + 1));
    trio.cut = None;
    trio.turns(2_000);
    assert!(trio.given(n, 2).starts_with("-UNBLOCKED"));
}
