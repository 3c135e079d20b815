//! What took long, and the settings that say what long is.

use super::*;

#[test]
fn slow_commands_are_noted_at_the_node_that_was_asked() {
    let mut trio = Trio::new();
    let begin = ["CLIENT SETNAME me", "CONFIG SET slowlog-log-slower-than 1000", "SLOWLOG LEN"];
    assert_eq!(trio.run(1, 1, &begin), "+OK +OK :0");
    // A write takes some turns of a millisecond each, a PING none.
    assert_eq!(trio.run(1, 1, &["SET a 1", "PING"]), "+OK +PONG");
    let slow = trio.run(1, 1, &["SLOWLOG GET"]);
    assert!(slow.starts_with("*1 *6 :0 :"), "{slow}");
    assert!(slow.ends_with("*3 $3 SET $1 a $1 1 $10 10.0.0.1:1 $2 me"), "{slow}");
    assert_eq!(trio.run(0, 1, &["SLOWLOG LEN"]), ":0");
    // What got no answer in time is slow for sure.
    trio.cut = Some(NodeId(2));
    trio.run(1, 1, &["ATOLL WITH DEADLINE 50", "SET b 1"]);
    trio.cut = None;
    assert!(trio.run(1, 1, &["SLOWLOG GET 1"]).contains("SET $1 b"));
    assert_eq!(trio.run(1, 1, &["SLOWLOG RESET", "SLOWLOG LEN"]), "+OK :0");
}

#[test]
fn the_slow_log_is_bounded_and_keeps_secrets() {
    let mut trio = Trio::new();
    let all = "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 3";
    assert_eq!(
        trio.run(0, 1, &[all, "PING", "PING", "PING", "SLOWLOG LEN"]),
        "+OK +PONG +PONG +PONG :3"
    );
    let long = format!("ECHO {}", "x".repeat(130));
    trio.run(0, 1, &["ACL SETUSER a >hidden", "AUTH a hidden", &long]);
    let noted = trio.run(0, 1, &["SLOWLOG GET -1"]);
    assert!(noted.contains("xx... (2 more bytes)") && noted.contains("(redacted)"), "{noted}");
    assert!(!noted.contains("hidden"), "{noted}");
    let many = format!("DEL{}", " k".repeat(40));
    trio.run(0, 1, &[&many]);
    assert!(trio.run(0, 1, &["SLOWLOG GET 1"]).contains("... (10 more arguments)"));
    let none = ["CONFIG SET slowlog-max-len 0", "PING", "SLOWLOG LEN", "SLOWLOG GET -2"];
    let most = "-ERR count should be greater than or equal to -1";
    assert_eq!(trio.run(0, 1, &none), format!("+OK +PONG :0 {most}"));
}

#[test]
fn latency_is_sampled_once_it_is_asked_for() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1", "LATENCY LATEST"]), "+OK *0");
    trio.run(1, 1, &["CONFIG SET latency-monitor-threshold 1", "SET a 1", "GET a"]);
    let latest = trio.run(1, 1, &["LATENCY LATEST"]);
    assert!(latest.starts_with("*2 *4 $7 command :"), "{latest}");
    assert!(latest.contains("*4 $12 fast-command :"), "{latest}");
    assert!(trio.run(1, 1, &["LATENCY HISTORY command"]).starts_with("*1 *2 :"));
    assert_eq!(trio.run(1, 1, &["LATENCY RESET command", "LATENCY RESET"]), ":1 :1");
}

#[test]
fn latencies_are_counted_by_command() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["SET a 1", "SET a 2", "GET a", "CLIENT ID", "GET", "nonsense"]);
    let all = trio.run(0, 1, &["LATENCY HISTOGRAM"]);
    assert!(all.starts_with("*6 $9 client|id "), "only what was done: {all}");
    let sets = trio.run(0, 1, &["LATENCY HISTOGRAM set nobody client"]);
    assert!(sets.contains("$3 set *4 $5 calls :2 $14 histogram_usec *2 :"), "{sets}");
    assert!(sets.ends_with(" :2") && sets.contains("$9 client|id"), "{sets}");
    let shown = |trio: &mut Trio| trio.run(0, 1, &["INFO latencystats"]);
    assert!(
        shown(&mut trio).contains("latency_percentiles_usec_client|id:p50=0.000,p99=0.000,p99.9=")
    );
    let set = "CONFIG SET latency-tracking-info-percentiles";
    for wrong in ["a", "101", "-1"] {
        assert!(trio.run(0, 1, &[&format!("{set} {wrong}")]).starts_with("-ERR CONFIG SET failed"));
    }
    assert_eq!(trio.run(0, 1, &[&format!("{set} 100.0")]), "+OK");
    assert!(shown(&mut trio).contains("latency_percentiles_usec_get:p100="));
    trio.run(0, 1, &["CONFIG SET latency-tracking no"]);
    assert!(!shown(&mut trio).contains("usec_get"));
}

#[test]
fn settings_are_changed_all_or_none() {
    let mut trio = Trio::new();
    let set = "CONFIG SET slowlog-max-len 5";
    for (rest, why) in [
        ("slowlog-max-len 6", "duplicate parameter"),
        ("latency-monitor-threshold x", "argument couldn't be parsed into an integer"),
        ("latency-monitor-threshold -1", "argument must be between 0 and 9223372036854775807"),
        ("appendonly no", "can't set immutable config"),
        ("nonsense 1", "Unknown option or number of arguments for CONFIG SET - 'nonsense'"),
    ] {
        let refused = trio.run(0, 1, &[&format!("{set} {rest}")]);
        assert!(refused.starts_with("-ERR") && refused.contains(why), "{refused}");
    }
    let get = "CONFIG GET slowlog-max-len";
    assert_eq!(
        trio.run(0, 1, &[get, set, get]),
        "*2 $15 slowlog-max-len $3 128 +OK *2 $15 slowlog-max-len $1 5"
    );
}

#[test]
fn passwords_are_new_each_time() {
    let mut trio = Trio::new();
    let [one, other] = [0, 0].map(|_| trio.run(0, 1, &["ACL GENPASS"]));
    assert!(one != other && one.len() == "$64 ".len() + 64, "{one}");
    assert!(trio.run(0, 1, &["ACL GENPASS 5"]).starts_with("$2 "));
    for bits in ["0", "4097", "x"] {
        assert!(trio.run(0, 1, &[&format!("ACL GENPASS {bits}")]).starts_with("-ERR"));
    }
}

#[test]
fn passwords_in_refused_commands_and_in_settings_are_not_shown() {
    let mut trio = Trio::with(256 << 10, |n| {
        let mut config = config(n);
        config.clients.requirepass = Some("hidden".into());
        config
    });
    trio.run(0, 1, &["AUTH hidden", "CONFIG SET slowlog-log-slower-than 0"]);
    trio.run(0, 1, &["CONFIG SET hz 9 requirepass hidden2", "MIGRATE h 1 k 0 9 AUTH hidden3"]);
    assert!(trio.run(0, 1, &["CONFIG GET requirepass"]).ends_with("(redacted)"));
    let noted = trio.run(0, 1, &["SLOWLOG GET -1"]);
    assert!(noted.contains("MIGRATE") && !noted.contains("hidden"), "{noted}");
}
