//! Keyspaces over quorums through the gateway: what commands mean, what is refused, what goes on when a node is cut
//! off, and what a node finds that starts again.

use super::*;

pub(super) const DECLARE: &str = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum";
const CART: &str =
    "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 CONFLICT siblings";

impl Trio {
    /// Three nodes that have heard of each other's level, and the keyspace `cart`.
    pub(super) fn with_cart(more: &str) -> Trio {
        let mut trio = Trio::new();
        trio.turns(1_500);
        assert_eq!(
            trio.run(0, 1, &[&CART.replace("CONFLICT", &format!("{more} CONFLICT"))]),
            "+OK"
        );
        trio
    }

    /// What a replica has of everything.
    fn counts(&self, n: usize) -> leaderless::Counts {
        self.nodes[n].0.core().quorums().next().expect("one on every node").1.counts()
    }

    /// Lets anti-entropy find and repair what differs.
    fn converge(&mut self) {
        for _ in 0..100_000 {
            self.turn();
            let states = |n: usize| {
                let (_, core) = self.nodes[n].0.core().quorums().next().expect("one");
                let keys = core.keys().map(|(key, known)| (key.clone(), known.standing.clone()));
                (keys.collect::<Vec<_>>(), core.clock().clone())
            };
            if self.counts(0).tombstones == 0 && states(0) == states(1) && states(1) == states(2) {
                return;
            }
        }
        panic!("they do not converge: {:?}", [0, 1, 2].map(|n| self.counts(n)));
    }
}

/// docs/quorums.md says by name what KEYSPACE SHOW does.
#[test]
fn the_list_of_commands_is_that_of_the_docs() {
    let mut trio = Trio::with_cart("");
    let shown = trio.run(0, 1, &["KEYSPACE SHOW cart"]);
    let row = |name: &str| {
        let (_, rest) = shown.split_once(&format!(" {name} $")).expect("a row");
        let words = rest.split(' ').skip(1).take_while(|word| !word.starts_with('$'));
        words.collect::<Vec<&str>>().join(" ")
    };
    let docs = include_str!("../../../../docs/quorums.md").split_whitespace();
    let docs = docs.collect::<Vec<&str>>().join(" ");
    for name in ["reads", "writes"] {
        let line = format!("{name} {}", row(name));
        assert!(docs.contains(&line), "docs/quorums.md lacks: {line}");
    }
    assert!(row("refuses").contains("append") && row("refuses").contains("incr"), "{shown}");
}

#[test]
fn any_node_coordinates() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk"]), "+OK");
    assert_eq!(
        trio.run(1, 1, &["GET cart:1", "STRLEN cart:1", "EXISTS cart:1 cart:2"]),
        "$4 milk :4 :1"
    );
    assert_eq!(
        trio.run(2, 1, &["SET cart:1 eggs", "GET cart:1", "DEL cart:1", "GET cart:1"]),
        "+OK $4 eggs :1 $-1"
    );
    // With keys of other keyspaces, each by itself.
    assert_eq!(
        trio.run(1, 1, &["SET a 1", "SET cart:2 x", "MGET a cart:2 cart:1"]),
        "+OK +OK *3 $1 1 $1 x $-1"
    );
    assert_eq!(trio.run(2, 1, &["DEL a cart:2 cart:1"]), ":2");
    trio.converge();
    assert_eq!([0, 1, 2].map(|n| trio.counts(n).keys), [0; 3], "deletions leave something behind");
}

#[test]
fn keys_expire() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk PX 2000", "SETEX cart:2 100 eggs"]), "+OK +OK");
    assert_eq!(trio.run(1, 1, &["GET cart:1", "TTL cart:2"]), "$4 milk :100");
    trio.turns(2_100);
    assert_eq!(trio.run(1, 1, &["GET cart:1", "EXISTS cart:1 cart:2"]), "$-1 :1");
    // It is forgotten when no clock can take it for alive any more, and all have swept twice.
    let gone = (0..300_000).any(|_| {
        trio.turn();
        trio.counts(0).keys == 1
    });
    assert!(gone, "{:?}", trio.counts(0));
}

#[test]
fn what_cannot_be_honest_is_refused() {
    let mut trio = Trio::with_cart("");
    let refused = |trio: &mut Trio, line: &str, why: &str| {
        let reply = trio.run(1, 1, &[line]);
        assert!(reply.starts_with('-') && reply.contains(why), "{line}: {reply}");
    };
    refused(&mut trio, "INCR cart:1", "it reads and then writes");
    refused(&mut trio, "SET cart:1 x NX", "it reads and then writes");
    refused(&mut trio, "APPEND cart:1 x", "not offered by keyspace cart");
    refused(&mut trio, "SET cart:1 x EX nonsense", "not an integer");
    refused(&mut trio, "WATCH cart:1", "decide nothing together");
    refused(&mut trio, "KEYSPACE MOVE cart TO 1,2", "one is replaced at a time");
    refused(
        &mut trio,
        "KEYSPACE CREATE big CONSISTENCY eventual REPLICATION quorum N=5 R=3 W=3 CONFLICT lww",
        "3",
    );
    refused(
        &mut trio,
        "KEYSPACE CREATE s CONSISTENCY eventual REPLICATION quorum CONFLICT lww TABLE disk",
        "not-built",
    );
    refused(&mut trio, "ATOLL WITH R=2 GET a", "one keyspace with REPLICATION quorum");
    refused(&mut trio, "ATOLL WITH R=0 GET cart:1", "expected R=n");
    assert!(
        trio.run(1, 1, &["SELECT cart", "SET other:1 x", "SELECT 0"])
            .contains("begin with `cart:`")
    );
    assert_eq!(trio.run(1, 1, &["MULTI", "SET cart:1 x"]), "+OK +QUEUED");
    refused(&mut trio, "EXEC", "transactions are not offered");
    let shown = trio.run(1, 1, &["KEYSPACE SHOW cart"]);
    assert!(shown.contains("R+W=4 > N=3: reads and writes meet"), "{shown}");
}

#[test]
fn concurrent_writes_are_kept_and_replaced_by_who_saw_them() {
    let mut trio = Trio::with_cart("");
    let nothing = "ATOLL WITH CONTEXT=- SET cart:1";
    assert_eq!(trio.run(0, 1, &[&format!("{nothing} milk")]), "+OK");
    assert_eq!(trio.run(1, 1, &[&format!("{nothing} eggs")]), "+OK");
    let plain = trio.run(2, 1, &["GET cart:1"]);
    assert!(plain.starts_with("-SIBLINGS 2 versions of cart:1"), "{plain}");
    let all = trio.run(2, 1, &["ATOLL CONTEXT cart:1"]);
    let words: Vec<&str> = all.split(' ').collect();
    assert_eq!((words[0], &words[3..]), ("*3", &["$4", "milk", "$4", "eggs"][..]), "{all}");
    let both = format!("ATOLL WITH W=3 CONTEXT={} SET cart:1 milk,eggs", words[2]);
    assert_eq!(trio.run(2, 1, &[&both, "GET cart:1"]), "+OK $9 milk,eggs");
    // A SET without a context replaces what its coordinator knows.
    assert_eq!(trio.run(0, 1, &["SET cart:1 bread", "GET cart:1"]), "+OK $5 bread");
    trio.converge();
}

#[test]
fn the_latest_wins_where_that_was_chosen() {
    let mut trio = Trio::new();
    trio.turns(1_500);
    assert_eq!(trio.run(0, 1, &[&CART.replace("siblings", "lww")]), "+OK");
    let nothing = "ATOLL WITH CONTEXT=- SET cart:1";
    assert_eq!(trio.run(0, 1, &[&format!("{nothing} milk")]), "+OK");
    assert_eq!(trio.run(1, 1, &[&format!("{nothing} eggs"), "GET cart:1"]), "+OK $4 eggs");
    assert!(trio.run(2, 1, &["ATOLL CONTEXT cart:1"]).contains("milk"), "what lost is shown");
    trio.turns(100);
    let own = trio.disk(1);
    trio.start_as(1, own, crate::LEVEL);
    trio.turns(100);
    let lost = trio.run(1, 1, &["ATOLL BEATEN cart"]);
    assert!(lost.ends_with("$6 cart:1 $4 milk $4 eggs"), "a start finds it again: {lost}");
    assert_eq!(trio.run(2, 1, &["SET cart:1 bread"]), "+OK");
    trio.turns(100);
    let lost = trio.run(1, 1, &["ATOLL BEATEN cart"]);
    let words: Vec<&str> = lost.split(' ').collect();
    assert_eq!(words[..2], ["*2", ":1"], "{lost}");
    assert!(lost.ends_with("$6 cart:1 $4 milk $5 bread"), "what lost, beside what stands: {lost}");
    let replay = format!("ATOLL BEATEN cart REPLAY {}", words[4]);
    assert_eq!(trio.run(1, 1, &[&replay, "GET cart:1"]), "+OK $4 milk");
    assert!(trio.run(1, 1, &["ATOLL BEATEN cart REPLAY 9.9"]).contains("no write 9.9"));
    assert_eq!(trio.run(2, 1, &["DEL cart:1", "GET cart:1"]), ":1 $-1");
    trio.converge();
    assert_eq!(trio.counts(1).keys, 0);
}

#[test]
fn a_node_that_is_cut_off_serves_what_it_was_allowed_to() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk", "SET a 1"]), "+OK +OK");
    trio.turns(100);
    trio.cut = Some(NodeId(3));
    // One replica is enough for who says so. Of the others two must answer, and Raft's keyspaces need a majority.
    assert_eq!(
        trio.run(2, 1, &["ATOLL WITH R=1 GET cart:1", "ATOLL WITH W=1 SET cart:2 eggs"]),
        "$4 milk +OK"
    );
    let few = trio.run(2, 1, &["GET cart:1"]);
    assert_eq!(few, "-CLUSTERDOWN no quorum: of keyspace cart 1 replicas answered, 2 must");
    let unknown = trio.run(2, 1, &["SET cart:3 x"]);
    assert!(unknown.starts_with("-UNKNOWN outcome: of keyspace cart 1 replicas"), "{unknown}");
    assert!(trio.run(2, 1, &["GET a"]).starts_with("-CLUSTERDOWN no quorum: keyspace default"));
    // Who looks for the cause is shown what the node knows.
    assert_eq!(trio.run(2, 1, &["KEYSPACE LIST"]), "*2 $4 cart $7 default");
    let nodes = trio.run(2, 1, &["NODE LIST"]);
    assert_eq!(nodes.matches("silent").count(), 2, "{nodes}");
    assert_eq!(trio.run(0, 1, &["SET cart:1 bread", "GET cart:2"]), "+OK $-1");
    trio.cut = None;
    trio.converge();
    assert_eq!(trio.run(0, 1, &["MGET cart:1 cart:2 cart:3"]), "*3 $5 bread $4 eggs $1 x");
}

#[test]
fn a_connection_may_say_how_many_replicas_must_answer() {
    let mut trio = Trio::with_cart("");
    trio.cut = Some(NodeId(3));
    let few = "-CLUSTERDOWN no quorum: of keyspace cart 1 replicas answered, 2 must";
    assert_eq!(trio.run(2, 1, &["GET cart:1", "ATOLL WITH R=1 W=1"]), format!("{few} +OK"));
    assert_eq!(trio.run(2, 1, &["SET cart:1 a", "GET cart:1"]), "+OK $1 a");
    assert_eq!(trio.run(2, 1, &["ATOLL WITH R=2 GET cart:1"]), few, "a request knows better");
    assert_eq!(trio.run(2, 1, &["ATOLL WITH R=contract", "GET cart:1"]), format!("+OK {few}"));
    for wrong in ["R=0", "R=x", "N=0", "CONTEXT=1.1"] {
        let refused = trio.run(2, 1, &[&format!("ATOLL WITH {wrong}")]);
        assert!(refused.contains("expected R=n"), "{refused}");
    }
    assert_eq!(trio.run(2, 1, &["RESET", "SET cart:1 b"])[..15], *"+RESET -UNKNOWN");
}

/// Of three that are asked at once the fastest answers. A write has no choice.
#[test]
fn a_request_may_ask_more_replicas_than_must_answer() {
    let mut trio = Trio::with_cart("READS repaired");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk"]), "+OK");
    let lines = ["ATOLL WITH R=1 N=3 GET cart:1", "ATOLL WITH N=3", "GET cart:1"];
    assert_eq!(trio.run(1, 1, &lines), "$4 milk +OK $4 milk");
    let refused = trio.run(1, 1, &["ATOLL WITH N=2 SET cart:1 x"]);
    assert!(refused.contains("N= goes with reads"), "{refused}");
}

#[test]
fn a_node_that_starts_on_its_own_goes_on() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk"]), "+OK");
    trio.cut = Some(NodeId(1));
    let own = trio.disk(0);
    trio.start_as(0, own, crate::LEVEL);
    // Nobody tells it what of the catalog is committed.
    let lines = ["ATOLL WITH R=1 GET cart:1", "ATOLL WITH W=1 SET cart:1 eggs"];
    assert_eq!(trio.run(0, 1, &lines), "$4 milk +OK");
}

#[test]
fn a_session_goes_on_elsewhere() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["SET cart:1 old"]), "+OK");
    trio.turns(100);
    trio.cut = Some(NodeId(1));
    let written = trio.run(
        0,
        1,
        &["ATOLL SESSION ON", "ATOLL WITH W=1 SET cart:1 new", "ATOLL SESSION TOKEN"],
    );
    let token = written.split(' ').next_back().expect("a token").to_string();
    let on = format!("ATOLL SESSION FROM {token}");
    assert_eq!(trio.run(1, 1, &["ATOLL WITH R=1 GET cart:1", &on]), "$3 old +OK");
    let behind = trio.run(1, 1, &["ATOLL WITH R=1 GET cart:1"]);
    assert!(behind.starts_with("-BEHIND keyspace cart"), "never older data: {behind}");
    trio.cut = None;
    assert_eq!(trio.run(1, 1, &["ATOLL WITH R=1 GET cart:1", "ATOLL SESSION OFF"]), "$3 new +OK");
    assert!(trio.run(2, 1, &["ATOLL SESSION FROM 00ff"]).contains("no token"));
}

#[test]
fn a_session_deletes_what_it_wrote_at_an_owner_that_lags() {
    use crate::Content::Quorum;
    use leaderless::Message::{Fetched, Store};
    let mut trio = Trio::with_cart("SESSION ryw");
    trio.loses =
        |it| matches!(it, Quorum { to: NodeId(3), message: Store { .. } | Fetched { .. }, .. });
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk"]), "+OK");
    let token = trio.run(0, 1, &["ATOLL SESSION TOKEN"]);
    let on = format!("ATOLL SESSION FROM {}", token.split_once(' ').expect("a token").1);
    assert_eq!(trio.run(2, 1, &[&on]), "+OK");
    assert_eq!(trio.counts(2).keys, 0, "it does not lag");
    assert_eq!(trio.run(2, 1, &["DEL cart:1", "GET cart:1"]), ":1 $-1");
}

#[test]
fn replies_say_what_they_rest_on() {
    let mut trio = Trio::with_cart("");
    let lines =
        ["ATOLL EVIDENCE ON", "SET cart:1 milk", "ATOLL EVIDENCE LAST", "MGET cart:1 cart:2"];
    let written = trio.run(0, 1, &lines);
    assert!(
        written.starts_with("+OK +OK *10 $5 level $8 eventual $7 session $4 none"),
        "{written}"
    );
    assert!(written.ends_with("$6 age_ms :0 *2 $4 milk $-1"), "{written}");
    let read = trio.run(0, 1, &["ATOLL EVIDENCE LAST"]);
    assert!(
        read.contains("$6 age_ms :0"),
        "two of three answer, two of three have a write: {read}"
    );
    // In RESP3 it comes before the reply. One replica alone has compared itself with others a while ago.
    trio.turns(3_000);
    let read = trio.run(0, 1, &["HELLO 3", "ATOLL WITH R=1 GET cart:1", "PING"]);
    let (_, read) = read.split_once(" |5 $5 level ").expect("an attribute");
    assert!(read.ends_with("$4 milk +PONG"), "{read}");
    assert!(!read.contains("age_ms :0 ") && !read.contains("unknown"), "{read}");
    assert!(trio.run(0, 1, &["ATOLL EVIDENCE OFF", "ATOLL EVIDENCE LAST"]).contains("comes first"));
}

#[test]
fn a_bounded_read_lags_by_no_more_than_was_declared() {
    let mut trio = Trio::new();
    trio.turns(1_500);
    let bounded = CART.replace("eventual", "bounded STALENESS 2s");
    assert_eq!(trio.run(0, 1, &[&bounded, "SET cart:1 milk"]), "+OK +OK");
    trio.turns(3_000);
    trio.cut = Some(NodeId(3));
    assert_eq!(trio.run(0, 1, &["SET cart:1 eggs"]), "+OK");
    // It has compared itself with the others a moment ago: that is recent enough, and older than the eggs.
    assert_eq!(trio.run(2, 1, &["ATOLL WITH R=1 GET cart:1"]), "$4 milk");
    trio.turns(2_000);
    let behind = trio.run(2, 1, &["ATOLL WITH R=1 GET cart:1"]);
    assert!(behind.starts_with("-BEHIND keyspace cart"), "never older than declared: {behind}");
    trio.cut = None;
    assert_eq!(trio.run(2, 1, &["ATOLL WITH R=1 GET cart:1"]), "$4 eggs");
    let refused = trio.run(0, 1, &["ATOLL WITH W=1 SET cart:1 x"]);
    assert!(refused.contains("waits for W=2 replicas at least"), "{refused}");
}

/// It may have been replaced meanwhile.
#[test]
fn an_owner_that_all_writes_wait_for_does_not_vouch_alone_for_long() {
    let mut trio = Trio::new();
    trio.turns(1_500);
    let all = "KEYSPACE CREATE all CONSISTENCY bounded STALENESS 2s REPLICATION quorum N=3 R=1 W=3";
    assert_eq!(trio.run(0, 1, &[all, "SET all:1 milk"]), "+OK +OK");
    trio.turns(3_000);
    trio.cut = Some(NodeId(3));
    assert_eq!(trio.run(2, 1, &["GET all:1"]), "$4 milk");
    trio.turns(2_000);
    assert!(trio.run(2, 1, &["GET all:1"]).starts_with("-BEHIND keyspace all"));
    assert_eq!(trio.run(0, 1, &["GET all:1"]), "$4 milk");
    let listed = trio.run(2, 1, &["KEYS all:*"]);
    assert!(listed.starts_with("-CLUSTERDOWN"), "{listed}");
    assert_eq!(trio.run(0, 1, &["KEYS all:*"]), "*1 $5 all:1");
}

#[test]
fn tombstones_that_were_gone_are_not_back_after_a_start() {
    let mut trio = Trio::new();
    trio.turns(1_500);
    assert_eq!(trio.run(0, 1, &[CART]), "+OK");
    for key in 0..100 {
        trio.run(0, 1, &[&format!("SET cart:{key} v"), &format!("DEL cart:{key}")]);
    }
    let graves = |trio: &Trio| trio.counts(0).tombstones;
    assert!(graves(&trio) > 0);
    trio.turns(30_000);
    assert_eq!(graves(&trio), 0);
    let own = trio.disk(0);
    trio.start_as(0, own, crate::LEVEL);
    assert_eq!(graves(&trio), 0);
}

#[test]
fn a_start_finds_everything_again_and_the_log_stays_short() {
    let small = |n: u64| Config { snapshot_bytes: 4 << 10, ..config(n) };
    let mut trio = Trio::with(16 << 10, small);
    trio.turns(1_500);
    assert_eq!(trio.run(0, 1, &[CART]), "+OK");
    let long = "x".repeat(500);
    assert_eq!(trio.run(0, 1, &["SET cart:old 1"]), "+OK");
    for round in 0..600 {
        assert_eq!(
            trio.run(round % 3, 1, &[&format!("SET cart:{} {round}{long}", round % 7)]),
            "+OK"
        );
    }
    for n in 0..3 {
        let own = trio.disk(n);
        trio.start_as(n, own, crate::LEVEL);
        trio.turns(50);
    }
    trio.converge();
    for n in 0..3 {
        let replies = trio.run(n, 1, &["GET cart:old", "STRLEN cart:4", "GET default"]);
        assert_eq!(replies, "$1 1 :503 $-1");
        let kept = trio.nodes[n].1.live_bytes();
        assert!(kept < 400_000, "300 KB written to each node, {kept} kept");
    }
}

#[test]
fn a_node_that_joins_coordinates_as_well() {
    let mut trio = Trio::with_cart("SLOPPY");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk"]), "+OK");
    trio.join(1);
    trio.turns(2_000);
    assert_eq!(trio.run(3, 1, &["GET cart:1", "SET cart:1 eggs"]), "$4 milk +OK");
    // It stands in for an owner, and brings home what it keeps.
    trio.cut = Some(NodeId(1));
    assert_eq!(trio.run(3, 1, &["ATOLL WITH W=3 SET cart:1 bread"]), "+OK");
    trio.cut = None;
    trio.converge();
    assert_eq!(trio.run(0, 1, &["ATOLL WITH R=1 GET cart:1"]), "$5 bread");
    assert_eq!(trio.stops, []);
}

#[test]
fn a_keyspace_is_dropped_and_its_name_is_free_again() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["SET cart:1 milk", "KEYSPACE DROP cart"]), "+OK +OK");
    trio.turns(500);
    assert_eq!([0, 1, 2].map(|n| trio.nodes[n].0.core().quorums().count()), [0; 3]);
    // Its keys have no home of their own any more.
    assert_eq!(trio.run(1, 1, &["GET cart:1", "SET cart:1 x", "DEL cart:1"]), "$-1 +OK :1");
    let own = trio.disk(1);
    trio.start_as(1, own, crate::LEVEL);
    trio.turns(500);
    assert_eq!(trio.nodes[1].0.core().quorums().count(), 0, "nothing comes back from the log");
    assert_eq!(trio.run(1, 1, &[CART, "GET cart:1", "SET cart:1 new"]), "+OK $-1 +OK");
    assert_eq!(trio.run(2, 1, &["GET cart:1"]), "$3 new");
}

#[test]
fn what_is_kept_counts_towards_the_ceiling_of_memory() {
    let full = |n| {
        let tables = TablesConfig { memory: 20_000, ..TablesConfig::default() };
        Config { tables, ..config(n) }
    };
    let mut trio = Trio::with(1 << 20, full);
    trio.turns(1_500);
    assert_eq!(trio.run(0, 1, &[CART]), "+OK");
    let value = "v".repeat(500);
    let refused = (0..200).find(|i| {
        let reply = trio.run(0, 1, &[&format!("SET cart:{i} {value}")]);
        assert!(reply == "+OK" || reply.starts_with("-OOM"), "{reply}");
        reply != "+OK"
    });
    let kept = refused.expect("a ceiling that is reached");
    assert!((10..40).contains(&kept), "{kept} keys of 500 bytes under 20,000");
    assert_eq!(trio.run(0, 1, &["GET cart:0", "DEL cart:0"]), format!("$500 {value} :1"));
    for i in 1..kept {
        trio.run(0, 1, &[&format!("DEL cart:{i}")]);
    }
    trio.converge();
    assert_eq!(trio.run(0, 1, &["SET cart:0 again"]), "+OK", "there is room again");
}

#[test]
fn short_keys_count_for_what_they_take_in_memory_until_they_are_dropped() {
    for (create, least) in [
        (CART, 400),
        ("KEYSPACE CREATE cart REPLICATION abd N=3", 200),
        ("KEYSPACE CREATE cart", 150),
    ] {
        let mut trio = Trio::with(1 << 20, config);
        trio.turns(1_500);
        let used = |trio: &Trio| trio.nodes[0].0.core().used;
        let before = used(&trio);
        assert_eq!(trio.run(0, 1, &[create]), "+OK");
        (0..50).for_each(|i| assert_eq!(trio.run(0, 1, &[&format!("SET cart:{i} v")]), "+OK"));
        assert!(used(&trio) > before + 50 * least, "{create}: {}", used(&trio));
        assert_eq!(trio.run(0, 1, &["KEYSPACE DROP cart"]), "+OK");
        trio.turns(3_000);
        assert_eq!(used(&trio), before);
    }
}

#[test]
fn a_write_that_one_keyspace_refuses_does_not_deny_what_another_did() {
    let mut trio = Trio::after(&["KEYSPACE CREATE reg REPLICATION abd", "SET a 1"]);
    let said = trio.run(0, 1, &["UNLINK a reg:b"]);
    assert!(said.starts_with("-UNKNOWN outcome: done for some"), "{said}");
}

#[test]
fn over_quorums_commands_mean_what_they_do_elsewhere_or_are_refused() {
    let mut trio =
        Trio::after(&[&format!("{DECLARE} N=3 R=2 W=2 CONFLICT lww PARTITIONS 2"), "SET cart:1 x"]);
    trio.run(0, 1, &["SELECT cart"]);
    for line in ["FLUSHDB other", "FLUSHALL typo"] {
        assert_eq!(trio.run(0, 1, &[line, "GET cart:1"]), "-ERR syntax error $1 x");
    }
    assert_eq!(trio.run(0, 1, &["ATOLL WITH R=3 RANDOMKEY"]), "$6 cart:1");
    assert!(
        trio.run(0, 1, &["EVAL_RO return(redis.call('get','cart:1')) 1 cart:2"])
            .starts_with("-ERR")
    );
}

#[test]
fn an_owner_that_is_behind_flushes_what_it_has_missed() {
    let mut trio = Trio::after(&[&format!("{DECLARE} N=3 R=2 W=2 CONFLICT siblings")]);
    trio.without_the_third(&["SET cart:1 x", "PING", "PING", "PING", "PING"]);
    assert_eq!(trio.run(2, 1, &["SELECT cart", "FLUSHDB", "GET cart:1"]), "+OK +OK $-1");
}

#[test]
fn a_write_that_lost_is_replayed_where_its_key_is_now_and_still_expires() {
    let create = format!("{DECLARE} N=3 R=2 W=2 CONFLICT lww");
    let mut trio = Trio::after(&[&create, "ATOLL WITH CONTEXT=- SET cart:z milk EX 1000"]);
    trio.does(&["ATOLL WITH CONTEXT=- SET cart:z eggs", "SET cart:z bread"]);
    let lost = trio.run(0, 1, &["ATOLL BEATEN cart"]);
    trio.does(&["KEYSPACE SPLIT cart AT m"]);
    trio.resharded();
    let replay = format!("ATOLL BEATEN cart REPLAY {}", lost.split(' ').nth(4).unwrap());
    let said = trio.run(0, 1, &[&replay, "GET cart:z", "TTL cart:z"]);
    assert!(said.starts_with("+OK $4 milk :9"), "{said}");
}

impl Trio {
    /// The first node starts cut off, with the catalog that it has saved.
    fn serves_on_its_own(&mut self) {
        self.cut = Some(NodeId(1));
        self.start_as(0, self.disk(0), crate::LEVEL);
        assert_eq!(self.run(0, 1, &["ATOLL WITH R=1 GET cart:1"]), "$4 milk");
    }
}

#[test]
fn whichever_catalog_a_node_has_saved_it_goes_on_on_its_own() {
    let (mut announced, mut earlier) = (0, 0);
    for wait in (0..1_200).step_by(50) {
        let mut trio = Trio::with_cart("");
        trio.turns(2_400 + wait);
        assert_eq!(trio.run(0, 1, &["KEYSPACE DROP cart"]), "+OK");
        trio.loses = |it| matches!(it, crate::Content::Raft { group: crate::DEFAULT_GROUP, .. });
        trio.commands(0, 2, &[CART]);
        trio.turns(100);
        trio.loses = |_| false;
        assert_eq!(trio.run(0, 2, &["ATOLL WITH W=3 SET cart:1 milk"]), "+OK +OK");
        let epoch = trio.nodes[0].0.core().catalog().get("cart").unwrap().epoch;
        trio.serves_on_its_own();
        let saved = trio.nodes[0].0.core().catalog().get("cart");
        announced += usize::from(saved.is_some_and(|it| it.epoch == epoch && !it.active));
        earlier += usize::from(saved.is_some_and(|it| it.epoch < epoch));
    }
    assert!(announced > 0 && earlier > 0, "{announced} {earlier}");
}

/// A session that has written every other of the first node's dots in these partitions, so many in each.
fn token(met: impl Iterator<Item = (crate::GroupId, u64)>) -> String {
    use crate::quorum::Sessions;
    let session = |ranges: u64| {
        let wrote: clock::Dots =
            (0..ranges).map(|n| clock::Dot { node: NodeId(1), count: 2 * n + 1 }).collect();
        let none = clock::Dots::default();
        wire::decode_all(&wire::encode(&(wrote, (none.clone(), none)))).unwrap()
    };
    let met = met.map(|(group, ranges)| (group, session(ranges))).collect();
    let bytes = wire::encode(&Sessions::Of { chosen: crate::contract::Session::ALL, met });
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn a_token_is_rid_of_what_says_nothing_and_is_bounded() {
    let mut trio = Trio::with_cart("");
    let from = |ranges| format!("ATOLL SESSION FROM {}", token((0..70_000).map(|it| (it, ranges))));
    let said = trio.run(0, 1, &[&from(0), "ATOLL SESSION TOKEN"]);
    assert!(said.starts_with("+OK") && said.len() < 20);
    assert!(trio.run(0, 1, &[&from(1)]).contains("no token"));
}

#[test]
fn a_long_session_has_fewer_keys_under_way_and_counts_where_it_is_stored() {
    let mut trio = Trio::with_cart("");
    assert!(!trio.run(0, 1, &["SET cart:1 milk"; 1_300]).contains('-'));
    let group = trio.nodes[0].0.core().catalog().get("cart").unwrap().partitions[0].group;
    let from = format!("ATOLL SESSION FROM {}", token([(group, 640)].into_iter()));
    let used = trio.nodes[0].0.core().used;
    assert_eq!(trio.run(0, 1, &[&from, "SET cart:2 x", &from]), "+OK +OK +OK");
    assert!(trio.nodes[0].0.core().used > used + 640 * 16);

    trio.cut = Some(NodeId(1));
    let keys: String = (0..1_000).map(|n| format!(" cart:{n}")).collect();
    trio.commands(0, 1, &[&format!("EXISTS{keys}")]);
    let mut asked = alloc::collections::BTreeSet::new();
    for _ in 0..50 {
        use leaderless::Message::Read;
        trio.turn();
        asked.extend(trio.mail.iter().filter_map(|(_, _, packet)| match &packet.content {
            crate::Content::Quorum { message: Read { key, .. }, .. } => Some(key.clone()),
            _ => None,
        }));
    }
    assert!(matches!(asked.len(), 1..500), "{}", asked.len());
}
