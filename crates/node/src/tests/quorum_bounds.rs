//! Keyspaces over quorums beside others, with long values, and with clients that go away.

use super::quorums::DECLARE;
use super::{Trio, config};
use crate::message::Content;
use crate::proposal::Outcome;
use crate::{Config, ConnId, Request};
use stdx::{Instant, NodeId, Now};

const QUORUM: &str = "CONSISTENCY eventual REPLICATION quorum N=3";

fn declared(config: impl Fn(u64) -> Config, keyspaces: &[String]) -> Trio {
    let mut trio = Trio::with(256 << 10, config);
    trio.turns(2_000);
    for keyspace in keyspaces {
        assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE CREATE {keyspace}")]), "+OK");
    }
    trio.turns(100);
    trio
}

#[test]
fn an_idle_one_does_not_keep_the_log_of_the_others_nor_fill_it() {
    for contract in [&format!("{QUORUM} R=2 W=2"), "REPLICATION abd N=3"] {
        let small = |n| Config { snapshot_bytes: 64 << 10, ..config(n) };
        let mut trio = declared(small, &[format!("a {contract}")]);
        let value = "v".repeat(20_000);
        assert_eq!(trio.run(0, 1, &[&format!("SET a:1 {value}")]), "+OK");
        for _ in 0..200 {
            assert_eq!(trio.run(0, 1, &[&format!("SET busy {value}")]), "+OK");
            trio.turns(10);
            let bytes = trio.nodes[0].1.live_bytes();
            assert!(bytes < 2 << 20, "{contract}: {bytes} bytes of log");
        }
        trio.start_again(0, small(1));
        assert_eq!(trio.run(0, 1, &["GET a:1"]), format!("$20000 {value}"));
    }
}

#[test]
fn a_drop_leaves_alone_what_another_is_still_asked() {
    let keyspaces = ["a", "b"].map(|name| format!("{name} {QUORUM} R=2 W=3"));
    let mut trio = declared(config, &keyspaces);
    trio.loses = |it| matches!(it, Content::Quorum { to: NodeId(3), .. });
    trio.commands(0, 2, &["GET a:2", "SET a:1 x"]);
    trio.ask(0, Request::Closed { conn: ConnId(2) });
    assert_eq!(trio.run(0, 1, &["KEYSPACE DROP b"]), "+OK");
    trio.turns(5_000);
    assert_eq!(trio.run(0, 1, &["GET a:1"]), "$1 x");
}

/// An answer holds all that stands, and must fit a frame between nodes.
#[test]
fn siblings_are_bounded_by_their_bytes() {
    let large = |n| Config { max_value: 16 << 20, snapshot_bytes: 256 << 20, ..config(n) };
    let mut trio = declared(large, &[format!("a {QUORUM} R=2 W=2 CONFLICT siblings")]);
    let set = format!("ATOLL WITH CONTEXT=- SET a:1 {}", "v".repeat(11 << 20));
    let said = [(); 4].map(|()| trio.run(0, 1, &[&set]));
    assert!(said[..3] == ["+OK"; 3] && said[3].starts_with("-SIBLINGS 3"), "{said:?}");
}

#[test]
fn a_read_that_is_routed_anew_keeps_its_numbers() {
    let mut trio = declared(config, &[format!("a {QUORUM} R=1 W=3 PARTITIONS 4")]);
    trio.cut = Some(NodeId(3));
    trio.commands(0, 1, &["ATOLL WITH R=3 MGET a:1 a:2 a:3 a:4 a:5"]);
    trio.turns(10);
    let node = trio.nodes[0].0.core();
    let (number, op) = node.gateway.ops.iter().next().expect("it is under way");
    let (life, outcome) = (node.identity().life, Outcome::Stale(0));
    let stale = Content::Answer { group: op.group, number: *number, life, outcome };
    let packet = trio.nodes[1].0.core().packet(stale);
    trio.mail.push_back((NodeId(2), NodeId(1), packet));
    trio.replies.clear();
    trio.turns(6_000);
    assert!(trio.given(0, 1).contains("-CLUSTERDOWN"), "two of three were enough");
}

#[test]
fn many_partitions_that_outweigh_each_of_them_come_to_rest() {
    let small = |n| Config { snapshot_bytes: 16 << 10, ..config(n) };
    let mut trio = declared(small, &[format!("a {QUORUM} R=2 W=2 PARTITIONS 16")]);
    for key in 0..200 {
        assert_eq!(trio.run(0, 1, &[&format!("SET a:{key} {}", "v".repeat(1_000))]), "+OK");
    }
    trio.turns(3_000);
    let before = trio.nodes[0].0.core().logged;
    trio.turns(3_000);
    assert_eq!(trio.nodes[0].0.core().logged, before);
}

#[test]
fn registers_that_are_read_all_the_time_do_not_keep_the_log() {
    let small = |n| Config { snapshot_bytes: 64 << 10, ..config(n) };
    let mut trio = declared(small, &["a REPLICATION abd N=3".into()]);
    assert_eq!(trio.run(0, 1, &["SET a:1 v"]), "+OK");
    (10..18)
        .for_each(|conn| trio.ask(0, Request::Open { conn: ConnId(conn), address: String::new() }));
    let set = format!("SET busy {}", "v".repeat(20_000));
    for turn in 0..1_600 {
        trio.commands(0, 10 + turn % 8, &["GET a:1"]);
        trio.commands(0, 1, &[set.as_str()][..usize::from(turn % 8 == 0)]);
        trio.turn();
    }
    let bytes = trio.nodes.iter().map(|(_, log)| log.live_bytes()).max().unwrap();
    assert!(bytes < 2 << 20, "{bytes} bytes of log");
}

/// How many MiB wait for a disk that hangs while some 10 are written through this node.
fn behind_a_hanging_disk(contract: &str, through: usize, snapshot_bytes: u64) -> u64 {
    let mut trio = declared(|n| Config { snapshot_bytes, ..config(n) }, &[format!("a {contract}")]);
    assert_eq!(trio.run(through, 1, &["SET a:0 v"]), "+OK");
    let before = trio.nodes[2].0.core().logged;
    trio.stuck = Some(2);
    for key in 1..=100 {
        trio.run(through, 1, &[&format!("SET a:{key} {}", "v".repeat(100_000))]);
        // With much to write a turn takes one input: the command may not have been looked at.
        while trio.replies.is_empty() {
            trio.turn();
        }
        let (.., reply) = trio.replies.remove(0);
        if reply != "+OK" {
            assert!(through == 2 && reply.starts_with("-CLUSTERDOWN"), "{through}, {key}: {reply}");
            assert_eq!(trio.run(0, 1, &[&format!("GET a:{key}")]), "$-1");
            break;
        }
    }
    let logged = trio.nodes[2].0.core().logged - before;
    trio.unstick();
    trio.turns(5_000);
    let keys = |n: usize| trio.nodes[n].0.core().quorums().map(|(_, it)| it.counts().keys).next();
    assert_eq!(keys(2), keys(0), "anti-entropy brings the rest");
    assert_eq!(trio.run(2, 1, &["SET a:0 w"]), "+OK");
    logged >> 20
}

#[test]
fn a_replica_whose_disk_hangs_takes_only_so_much() {
    for contract in [&format!("{QUORUM} R=2 W=2"), "REPLICATION abd N=3"] {
        for through in [0, 2] {
            let taken =
                [2 << 20, 64 << 20].map(|room| behind_a_hanging_disk(contract, through, room));
            assert_eq!(taken, [2, 9], "{contract} through {through}");
        }
    }
}

/// It has no dots yet. Stamped when the disk was back, the write beat what others had written long after it.
#[test]
fn a_write_does_not_wait_for_ever_for_its_dot() {
    let mut trio = declared(config, &[format!("a {QUORUM} R=2 W=2 CONFLICT lww")]);
    trio.stuck = Some(2);
    let said = trio.run(2, 1, &["SET a:k old"]);
    trio.turns(10_000);
    assert_eq!(trio.run(0, 1, &["SET a:k new"]), "+OK");
    trio.turns(1_000);
    trio.unstick();
    trio.turns(3_000);
    assert_eq!(trio.run(0, 1, &["GET a:k"]), "$3 new");
    assert!(said.starts_with("-CLUSTERDOWN the disk of this node does not sync"), "{said}");
    assert_eq!(trio.run(2, 1, &["SET a:k newer"]), "+OK");
}

/// Node 3 gets no writes, and catches up with nothing.
fn starved(content: &Content) -> bool {
    use leaderless::Message::{Fetched, Store};
    matches!(content, Content::Quorum { to: NodeId(3), message: Store { .. } | Fetched { .. }, .. })
}

impl Trio {
    /// The session at node 1 goes on at node 3.
    fn resume(&mut self) {
        let token = self.run(0, 1, &["ATOLL SESSION TOKEN"]);
        let from = format!("ATOLL SESSION FROM {}", token.split_once(' ').unwrap().1);
        assert_eq!(self.run(2, 1, &[&from]), "+OK");
    }
}

#[test]
fn a_bound_on_staleness_holds_for_walks_and_refuses_no_read_for_its_w() {
    let mut trio = declared(
        config,
        &["a CONSISTENCY bounded STALENESS 1s REPLICATION quorum N=3 R=2 W=2".into()],
    );
    trio.loses = starved;
    assert_eq!(trio.run(0, 1, &["SET a:1 x"]), "+OK");
    trio.turns(3_000);
    assert_eq!(trio.run(2, 1, &["ATOLL WITH R=1 W=1", "KEYS a:*"]), "+OK *1 $3 a:1");
}

#[test]
fn a_write_that_expires_leaves_no_earlier_one_of_its_session() {
    let mut trio = declared(config, &[format!("a {QUORUM} R=2 W=2 CONFLICT siblings SESSION ryw")]);
    trio.loses = starved;
    assert_eq!(trio.run(0, 1, &["SET a:1 old"]), "+OK");
    trio.resume();
    assert_eq!(trio.run(2, 1, &["SET a:1 new PX 100"]), "+OK");
    trio.turns(1_000);
    assert_eq!(trio.run(2, 1, &["GET a:1"]), "$-1");
}

#[test]
fn who_has_listed_a_key_does_not_miss_what_came_before_it() {
    let mut trio = declared(config, &[format!("a {QUORUM} R=2 W=2 SESSION all")]);
    trio.loses = starved;
    assert_eq!(trio.run(0, 1, &["SET a:1 x"]), "+OK");
    trio.loses = |_| false;
    assert_eq!(trio.run(0, 1, &["SET a:2 y"]), "+OK");
    assert_eq!(trio.run(2, 1, &["ATOLL WITH R=1", "KEYS a:*"]), "+OK *1 $3 a:2");
    assert_eq!(trio.run(2, 1, &["GET a:1"]), "$1 x");
}

#[test]
fn a_session_waits_for_what_is_on_its_way_though_an_owner_is_silent() {
    use leaderless::Message::{Answer, Listed};
    for (read, shown) in [("GET a:1", "$1 x"), ("KEYS a:*", "*1 $3 a:1")] {
        let mut trio = declared(config, &[format!("a {QUORUM} R=2 W=2 SESSION ryw")]);
        trio.loses = |it| matches!(it, Content::Quorum { from: NodeId(1), to: NodeId(2 | 3), .. });
        assert_eq!(trio.run(0, 1, &["ATOLL WITH W=1 SET a:1 x"]), "+OK");
        trio.resume();
        trio.loses = |it| {
            matches!(
                it,
                Content::Quorum {
                    from: NodeId(1),
                    to: NodeId(3),
                    message: Answer { .. } | Listed { .. },
                    ..
                }
            )
        };
        assert_eq!(trio.run(2, 1, &[read]), shown);
    }
}

#[test]
fn a_context_is_for_one_key_and_a_refused_write_takes_no_dot() {
    let mut trio = declared(
        config,
        &[format!("a {QUORUM} R=2 W=2 CONFLICT siblings PARTITIONS 2 PARTITION BY range AT 5")],
    );
    assert!(trio.run(0, 1, &["ATOLL WITH CONTEXT=- DEL a:1 a:9"]).contains("one write of one key"));
    for n in 0..70 {
        assert_eq!(trio.run(0, 1, &["ATOLL WITH CONTEXT=- SET a:1 x"]) == "+OK", n < 64);
    }
    assert_eq!(trio.run(0, 1, &["SET a:2 x", "ATOLL CONTEXT a:2"]), "+OK *2 $4 1.65 $1 x");
}

#[test]
fn a_read_of_many_keys_ends_once_their_values_are_too_long() {
    let mut trio = declared(config, &[format!("a {QUORUM} R=1 W=3")]);
    assert_eq!(trio.run(0, 1, &[&format!("SET a:1 {}", "v".repeat(1 << 20))]), "+OK");
    // More than are asked for at once.
    let keys = " a:1".repeat(40) + &" a:2".repeat(5_000);
    trio.commands(0, 1, &[&format!("MGET{keys}"), &format!("EXISTS{keys}")]);
    trio.replies.clear();
    trio.turns(1_000);
    let said = trio.given(0, 1);
    assert!(said.starts_with("-ERR the values") && said.ends_with(" :40"), "{said:.80}");
    assert!(trio.run(0, 1, &[&format!("MGET{}", " a:1".repeat(32))]).starts_with("*32 "));
}

#[test]
fn long_options_are_not_copied_for_each_partition() {
    let mut trio = declared(config, &[format!("a {QUORUM} R=2 W=2 PARTITIONS 4")]);
    for options in [["R=1"; 50].join(" "), format!("R={:0200}", 1)] {
        let said = trio.run(0, 1, &[&format!("ATOLL WITH {options} MGET a:1 a:2 a:3 a:4 a:5")]);
        assert_eq!(said, "-ERR expected at most 128 bytes of R=, N= and W=");
    }
}

#[test]
fn to_wait_for_more_replicas_than_there_are_is_refused() {
    let mut trio = Trio::with_cart("");
    let lines = ["ATOLL WITH W=4 SET cart:1 x", "ATOLL WITH R=9 W=3 DEL cart:1", "GET cart:1"];
    assert_eq!(trio.run(0, 1, &lines), "-ERR W=4: keyspace cart has N=3 replicas :0 $-1");
    let said = trio.run(0, 1, &["ATOLL WITH R=4", "SET cart:1 x", "GET cart:1"]);
    assert_eq!(said, "+OK +OK -ERR R=4: keyspace cart has N=3 replicas");
}

#[test]
fn what_has_expired_is_freed_a_minute_later_however_quiet_it_is() {
    let mut trio = Trio::with_cart("");
    let lines: Vec<_> = (1..=4).map(|n| format!("SET cart:{n} x EX {}", 10 * n)).collect();
    trio.run(0, 1, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    trio.turns(63_000);
    for left in (0..4).rev() {
        trio.turns(10_000);
        let counts = trio.nodes[0].0.core().quorums().next().unwrap().1.counts();
        assert_eq!(counts.keys - counts.tombstones, left);
    }
}

#[test]
fn a_lost_node_is_taken_out_if_its_keyspaces_can_do_without_it_by_their_own_rules() {
    let registers = "KEYSPACE CREATE cart CONSISTENCY linearizable REPLICATION abd N=2 R=1 W=2";
    for (declare, refused) in [(registers, true), (&format!("{DECLARE} N=2 R=1 W=2"), false)] {
        let mut trio = Trio::new();
        trio.turns(1_500);
        assert_eq!(trio.run(0, 1, &[declare]), "+OK");
        let cart = trio.nodes[0].0.core().catalog().get("cart").unwrap();
        let lost = cart.partitions[0].members.iter().map(|it| it.1).max().unwrap();
        trio.cut = Some(lost);
        trio.turns(5_000);
        let now = Now { mono: Instant(trio.now), ..Now::default() };
        assert_eq!(trio.nodes[0].0.core().movable(now, lost).is_err(), refused, "{declare}");
    }
}

/// An older node could not read that question, and would close its link.
#[test]
fn a_deletion_asks_for_an_outline_only_once_all_nodes_know_that() {
    use leaderless::Message::Read;
    for (level, said) in [(28, ":1"), (29, "-CLUSTERDOWN")] {
        let mut trio = Trio::with(1 << 20, |n| Config { level, ..config(n) });
        trio.turns(1_500);
        assert_eq!(trio.run(0, 1, &[&format!("{DECLARE} N=3 CONFLICT siblings")]), "+OK");
        assert_eq!(trio.run(0, 1, &["SET cart:1 x"]), "+OK");
        trio.loses = |it| matches!(it, Content::Quorum { message: Read { outline: true, .. }, .. });
        assert!(trio.run(0, 1, &["DEL cart:1"]).starts_with(said), "{level}");
    }
}
