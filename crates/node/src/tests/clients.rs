//! What a node says of its settings and its clients: CONFIG, INFO's counts, MONITOR, and SORT by other keys.

use super::*;

#[test]
fn settings_are_taken_all_or_none() {
    let mut trio = Trio::new();
    let set = "CONFIG SET hash-max-ziplist-entries 8 maxmemory-samples 1kb";
    let get = "CONFIG GET hash-max-listpack-entries maxmemory-s*";
    assert_eq!(
        trio.run(0, 1, &[set, get]),
        "+OK *4 $25 hash-max-listpack-entries $1 8 $17 maxmemory-samples $4 1024"
    );
    for wrong in ["hz x", "timeout 7", "hz 11", "nonsense 1", "activerehashing 1"] {
        let refused = trio.run(0, 1, &[&format!("CONFIG SET hz 20 {wrong}"), "CONFIG GET hz"]);
        assert!(refused.starts_with("-ERR ") && refused.ends_with("*2 $2 hz $2 10"), "{refused}");
    }
}

#[test]
fn each_command_of_a_pipeline_is_counted_under_its_own_name() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["GET a", "get b", "GET c", "GET d"]);
    trio.run(0, 1, &["GET a", "GET b", "GET c", "STRLEN d", "GET e"]);
    let info = trio.run(0, 1, &["INFO commandstats"]);
    assert!(info.contains("_get:calls=8,") && info.contains("_strlen:calls=1,"), "{info}");
}

#[test]
fn commands_and_errors_are_counted() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["SET a x", "INCR a", "GET a", "GET a", "GET", "CLIENT ID", "nonsense"]);
    let info = trio.run(0, 1, &["INFO commandstats errorstats"]);
    for (name, ends) in [
        ("cmdstat_get:calls=2,", "rejected_calls=1,failed_calls=0"),
        ("cmdstat_incr:calls=1,", "rejected_calls=0,failed_calls=1"),
        ("cmdstat_client|id:calls=1,", "rejected_calls=0,failed_calls=0"),
    ] {
        let line = info.split(['\r', '\n', ' ']).find(|line| line.starts_with(name));
        assert!(line.is_some_and(|line| line.ends_with(ends)), "{name} {ends}: {info}");
    }
    assert!(info.contains("errorstat_ERR:count=3"), "{info}");
    let reset = trio.run(0, 1, &["CONFIG RESETSTAT", "INFO errorstats"]);
    assert!(!reset.contains("errorstat_"), "{reset}");
}

/// Whatever a command has waited for, and whoever made its error.
#[test]
fn every_error_that_a_client_hears_is_counted_once() {
    let mut trio = Trio::after(&["KEYSPACE CREATE k PARTITIONS 4", "CONFIG RESETSTAT"]);
    let mut heard = trio.run(0, 1, &["KEYSPACE CREATE k", "KEYSPACE DROP l", "KEYSPACE CREATE l"]);
    trio.cut = Some(NodeId(1));
    let late =
        ["SET a 1", "SET b 1", "MGET k:1 k:2 k:3", "GET k:1", "GET k:2", "WATCH a", "DBSIZE"];
    heard += &trio.run(0, 1, &["ATOLL WITH DEADLINE 50"]);
    for lines in [&late[..], &["MULTI", "INCR a", "EXEC"], &["KEYSPACE CREATE m"]] {
        heard += &format!(" {}", trio.run(0, 1, lines));
    }
    let info = trio.run(0, 1, &["INFO all"]);
    let times = |code| heard.matches(&format!("-{code} ")).count();
    let late = times("CLUSTERDOWN") + times("UNKNOWN");
    assert_eq!((times("ERR"), late), (2, 9), "{heard}");
    assert!(info.contains("total_error_replies:11 "), "{info}");
    assert!(info.contains(&format!("CLUSTERDOWN:count={} ", times("CLUSTERDOWN"))), "{info}");
    for calls in ["set:calls=2,", "mget:calls=1,", "exec:calls=1,", "keyspace:calls=4,"] {
        assert!(info.contains(&format!("cmdstat_{calls}")), "{calls} {info}");
    }
}

#[test]
fn who_monitors_sees_what_passes() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 2, &["MONITOR"]), "+OK");
    trio.run(0, 1, &["SET a b\"", "GET a", "AUTH u secret", "CONFIG GET hz"]);
    let seen = trio.replies.iter().filter(|(_, conn, _)| *conn == ConnId(2));
    let seen: Vec<&str> = seen.map(|(_, _, text)| &**text).collect();
    let seen = seen.join(" ");
    assert!(seen.contains(r#"] "SET" "a" "b\"""#) && seen.contains(r#"] "GET" "a""#), "{seen}");
    assert!(seen.contains("(redacted)") && !seen.contains("secret"), "{seen}");
    assert!(!seen.contains("CONFIG"), "administration is not shown: {seen}");
}

#[test]
fn sort_looks_at_keys_that_are_surely_there() {
    let whole = |node| Config { misses: (0, 1), ..config(node) };
    let mut trio = Trio::with(1 << 20, whole);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE orders PARTITIONS 4"]), "+OK");
    trio.turns(500);
    trio.run(1, 1, &["RPUSH l 1 2", "MSET w:1 9 w:2 8", "RPUSH orders:{t}l 1 2"]);
    trio.run(1, 1, &["MSET orders:{t}1 9 orders:{t}2 8"]);
    assert_eq!(trio.run(1, 1, &["SORT l BY w:*"]), "*2 $1 2 $1 1");
    assert_eq!(trio.run(1, 1, &["SORT orders:{t}l BY orders:{t}*"]), "*2 $1 2 $1 1");
    for strays in ["SORT orders:{t}l BY orders:*", "SORT l GET orders:*", "SORT orders:{t}l BY w:*"]
    {
        let refused = trio.run(1, 1, &[strays]);
        assert!(refused.starts_with("-CROSSSLOT SORT by"), "{strays}: {refused}");
    }
}

#[test]
fn the_body_of_an_http_request_is_not_executed() {
    let mut trio = Trio::after(&["SET a 1"]);
    for (n, head) in ["POST / HTTP/1.1", "Host: localhost"].into_iter().enumerate() {
        let commands = ["GET a", head, "SET a 2"].map(|line| line.split(' ').collect()).into();
        trio.ask(n, Request::Commands { conn: ConnId(2), commands });
    }
    trio.turns(500);
    assert_eq!(trio.run(2, 1, &["GET a"]), "$1 1");
}

#[test]
fn what_a_client_leaves_behind_in_an_outage_is_not_written_over_its_next_word() {
    // The end is heard while the request waits, or before it is made.
    for patience in [1_000, 0] {
        let mut trio = Trio::new();
        assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE b", "SET a 0", "SET b:k 0"]), "+OK +OK +OK");
        trio.cut = Some(NodeId(1));
        let conn = ConnId(1);
        if patience == 0 {
            trio.ask(0, Request::Ended { conn });
        }
        trio.commands(0, 1, &["SET a 1", "SET b:k old"]);
        if patience > 0 {
            trio.turns(patience);
            trio.ask(0, Request::Ended { conn });
        }
        trio.commands(0, 2, &["SET b:k new"]);
        trio.turns(1_020 - patience);
        assert!(!trio.nodes[0].0.core().gateway.conns.contains_key(&conn), "it keeps its place");
        trio.cut = None;
        trio.turns(3_000);
        assert_eq!(trio.given(0, 2), "+OK");
        assert_eq!(trio.run(1, 1, &["GET b:k"]), "$3 new");
    }
}

#[test]
fn a_request_does_not_count_as_slow_because_its_client_has_ended() {
    let mut trio = Trio::new();
    trio.run(0, 2, &["SET a 0", "CONFIG SET slowlog-log-slower-than 500000", "SLOWLOG RESET"]);
    trio.commands(0, 1, &["SET a 1"]);
    trio.ask(0, Request::Ended { conn: ConnId(1) });
    trio.turns(50);
    assert_eq!(trio.run(0, 2, &["SLOWLOG LEN", "GET a"]), ":0 $1 1");
}
