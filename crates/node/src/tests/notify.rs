//! Changes of keys are published once, by whoever leads, if somebody asked for it.

use super::*;
use stdx::Mutant;

const KEYSPACE: &str = "CONFIG SET notify-keyspace-events K$gx";

/// What a listener at each node hears while keys change and their leader does.
fn heard(planted: Planted) -> Vec<String> {
    let mut trio = Trio::with(1 << 20, |node| Config { planted, ..config(node) });
    for n in 0..3 {
        trio.run(n, 2, &["PSUBSCRIBE __key*"]);
    }
    assert_eq!(trio.run(0, 1, &["SET a 1", KEYSPACE]), "+OK +OK");
    trio.turns(100); // Until the others have heard of it.
    assert_eq!(trio.run(0, 1, &["SET a 2", "LPUSH l 1"]), "+OK :1");
    trio.turns(100);
    let first: Vec<String> = (0..3).map(|n| trio.given(n, 2)).collect();
    assert_eq!(
        trio.run(1, 1, &["SELECT 3", "SET a 3 PX 50", "SELECT 0", "DEL a"])[..8],
        *"+OK +OK "
    );
    trio.turns(200);
    (0..3).map(|n| format!("{} {}", first[n], trio.given(n, 2))).collect()
}

#[test]
fn each_change_is_told_once_to_every_listener() {
    let message = |database: u8, event: &str| {
        let (len, channel) = (event.len(), format!("__keyspace@{database}__:a"));
        format!("*4 $8 pmessage $6 __key* $16 {channel} ${len} {event}")
    };
    let expected = [(0, "set"), (3, "set"), (3, "expire"), (0, "del"), (3, "expired")];
    let expected = expected.map(|(database, event)| message(database, event)).join(" ");
    for (n, heard) in heard(Planted::NONE).into_iter().enumerate() {
        assert_eq!(heard, expected, "node {n}");
    }
    let twice = heard(Planted::one(Mutant::AllTell));
    assert!(twice.iter().any(|heard| *heard != expected), "the planted bug is not found");
}

#[test]
fn the_setting_is_the_clusters_and_outlives_its_nodes() {
    let mut trio = Trio::new();
    let get = "CONFIG GET notify-keyspace-events";
    assert_eq!(trio.run(0, 1, &[KEYSPACE, get]), "+OK *2 $22 notify-keyspace-events $4 g$xK");
    trio.turns(100);
    assert_eq!(trio.run(2, 1, &[get]), "*2 $22 notify-keyspace-events $4 g$xK");
    let wrong = trio.run(2, 1, &["CONFIG SET notify-keyspace-events Km"]);
    assert!(wrong.contains("Invalid event class character"), "{wrong}");
    assert_eq!(trio.run(2, 1, &["CONFIG SET notify-keyspace-events KEA", get])[..4], *"+OK ");
}

#[test]
fn consumers_are_told_of_once() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["CONFIG SET notify-keyspace-events Kt"]), "+OK");
    trio.run(0, 2, &["PSUBSCRIBE *"]);
    let mut heard = String::new();
    for line in [
        "XGROUP CREATE s g $ MKSTREAM",
        "XADD s 1 f v",
        "XREADGROUP GROUP g a STREAMS s >",
        "XREADGROUP GROUP g a STREAMS s 0",
        "XCLAIM s g b 0 1-0 FORCE",
        "XGROUP DELCONSUMER s g b",
    ] {
        trio.run(0, 1, &[line]);
        trio.turns(100);
        heard = format!("{heard} {}", trio.given(0, 2));
    }
    let told = heard.split(' ').filter(|word| word.starts_with('x')).collect::<Vec<_>>();
    let new = "xgroup-createconsumer";
    assert_eq!(told, ["xgroup-create", "xadd", new, new, "xgroup-delconsumer"], "{heard}");
}

#[test]
fn events_are_named_by_what_was_done_in_any_keyspace() {
    let mut trio = Trio::after(&["CONFIG SET notify-keyspace-events Klz"]);
    trio.run(0, 2, &["PSUBSCRIBE *"]);
    trio.run(0, 1, &["SELECT 1", "RPUSH l 2 1", "SORT l STORE d", "ZADD z 1 incr"]);
    trio.turns(100);
    let heard = trio.given(0, 2);
    assert!(heard.contains(":d $9 sortstore") && heard.ends_with(":z $4 zadd"), "{heard}");
}
