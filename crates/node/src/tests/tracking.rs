//! Clients keep what they have read, and hear when it is no longer so.

use super::*;
use crate::Content;
use crate::DEFAULT_GROUP;
use alloc::collections::BTreeMap;
use raft::Message;
use stdx::Mutant;

/// A trio at the newest level: the catalog changes no more.
fn trio(planted: Planted) -> Trio {
    let mut trio = Trio::with(1 << 20, |node| Config { planted, misses: (0, 1), ..config(node) });
    for n in 0..3 {
        assert_eq!(trio.run(n, 2, &["LLEN none"]), ":0");
    }
    trio.turns(200);
    trio
}

/// What a client of RESP3 hears of a key.
const A: &str = ">2 $10 invalidate *1 $1 a";
/// What it hears of all keys.
const ALL: &str = ">2 $10 invalidate _";

#[test]
fn a_client_hears_of_writes_through_other_nodes() {
    let mut trio = trio(Planted::NONE);
    trio.run(0, 1, &["SET a 1", "HELLO 3", "CLIENT TRACKING ON"]);
    assert_eq!(trio.run(0, 1, &["GET a", "GET a"]), "$1 1 $1 1");
    trio.run(1, 1, &["SET a 2", "SET a 3"]);
    trio.turns(100);
    assert_eq!(trio.given(0, 1), A, "once, until it reads again");
    for reads in [&["MULTI", "GET a", "EXEC"][..], &["EVAL return(redis.call('get','a')) 1 a"]] {
        trio.run(0, 1, reads);
        trio.run(1, 1, &["SET a 3"]);
        trio.turns(100);
        assert!(trio.given(0, 1).ends_with(A), "{reads:?}");
    }
    assert_eq!(trio.run(0, 1, &["SET a 4 PX 50"]), "+OK");
    trio.turns(20); // A follower applies it later, and would tell who has read the key meanwhile.
    assert_eq!(trio.run(0, 1, &["GET a"]), "$1 4");
    trio.replies.clear();
    trio.turns(200);
    assert_eq!(trio.given(0, 1), A, "it has expired");
    trio.run(0, 1, &["GET a", "GET b", "FLUSHDB"]);
    trio.turns(10);
    assert!(trio.given(0, 1).ends_with(ALL), "all keys are gone");
    assert_eq!(trio.run(0, 1, &["CLIENT TRACKING OFF", "GET a", "SET a 1"]), "+OK _ +OK");
}

/// Applications give such orders at each start.
#[test]
fn users_libraries_and_settings_empty_no_cache() {
    let mut trio = trio(Planted::NONE);
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON", "GET a"]);
    let orders = [
        "ACL SETUSER eve",
        "ACL DELUSER bob",
        "FUNCTION FLUSH",
        "CONFIG SET notify-keyspace-events Kg",
    ];
    trio.run(1, 1, &orders);
    trio.turns(100);
    assert_eq!(trio.given(0, 1), "");
    assert!(trio.run(1, 1, &["SET a 1"]) == "+OK");
    trio.turns(100);
    assert_eq!(trio.given(0, 1), A);
}

/// A node that leaves has thousands of them.
#[test]
fn nor_do_moves_of_other_keys() {
    let mut trio = trio(Planted::NONE);
    trio.does(&["KEYSPACE CREATE k"]);
    trio.turns(3_000);
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON", "GET a"]);
    for nodes in ["2,3", "1,2,3"] {
        assert!(trio.run(1, 1, &[&format!("KEYSPACE MOVE k TO {nodes}")]).starts_with("+OK"));
        trio.moved();
    }
    assert_eq!(trio.given(0, 1), "");
    assert_eq!(trio.run(1, 1, &["SET a 1"]), "+OK");
    trio.turns(100);
    assert_eq!(trio.given(0, 1), A);
}

/// A node that was behind applies both in one step.
#[test]
fn nor_do_they_hide_a_change_of_keyspaces() {
    let mut trio = trio(Planted::NONE);
    let leader = trio.leader(crate::CATALOG_GROUP);
    let follower = (leader + 1) % 3;
    trio.run(follower, 1, &["HELLO 3", "CLIENT TRACKING ON", "GET a"]);
    trio.cut = Some(NodeId(follower as u64 + 1));
    let orders = ["KEYSPACE ALTER default READS lease DRIFT=500ppm", "FUNCTION FLUSH"];
    assert!(!trio.run(leader, 1, &orders).contains('-'));
    assert_eq!(trio.given(follower, 1), "");
    trio.cut = None;
    let epoch = |trio: &Trio, n: usize| trio.nodes[n].0.core().catalog().epoch;
    while epoch(&trio, follower) < epoch(&trio, leader) {
        assert_eq!(trio.given(follower, 1), "", "for another reason");
        assert!(trio.now < 60_000_000_000, "it does not catch up");
        trio.turn();
    }
    assert_eq!(trio.given(follower, 1), ALL);
}

#[test]
fn modes_say_what_is_told() {
    let mut trio = trio(Planted::NONE);
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON OPTIN", "SET a 1"]);
    // Whether a client hears of what it reads after it has said `caching`.
    let mut hears = |caching: &str| {
        trio.run(0, 1, &[caching, "GET a", "GET b"]);
        trio.run(1, 1, &["SET a 2"]);
        trio.turns(100);
        trio.given(0, 1).ends_with(A)
    };
    assert!(!hears("PING") && hears("CLIENT CACHING YES"));
    assert!(!hears("CLIENT TRACKING OFF") && hears("CLIENT TRACKING ON OPTOUT"));
    assert!(!hears("CLIENT CACHING NO") && hears("PING"));
    trio.run(0, 1, &["CLIENT CACHING NO", "PING", "GET a"]);
    trio.run(1, 1, &["SET a 3"]);
    trio.turns(100);
    assert!(trio.given(0, 1).ends_with(A), "that was said for the PING");
    let info = trio.run(0, 1, &["CLIENT CACHING NO", "CLIENT TRACKINGINFO", "CLIENT GETREDIR"]);
    assert!(info.contains("~3 $2 on $6 optout $10 caching-no") && info.ends_with(":0"), "{info}");
    for (refused, why) in [
        ("CACHING YES", "CLIENT CACHING YES is only valid"),
        ("TRACKING ON BCAST", "You can't switch BCAST mode on/off"),
        ("TRACKING ON OPTIN", "You can't switch OPTIN/OPTOUT mode"),
        ("TRACKING ON PREFIX a", "PREFIX option requires BCAST"),
        ("TRACKING ON OPTIN OPTOUT", "You can't specify both"),
        ("TRACKING ON REDIRECT 99", "The client ID you want redirect to does not exist"),
        ("TRACKING ON REDIRECT", "syntax error"),
    ] {
        let reply = trio.run(0, 1, &[&format!("CLIENT {refused}")]);
        assert!(reply.starts_with(&format!("-ERR {why}")), "{refused}: {reply}");
    }
}

#[test]
fn prefixes_are_told_of_without_being_read() {
    let mut trio = trio(Planted::NONE);
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON BCAST PREFIX a: PREFIX b:"]);
    trio.run(1, 1, &["MSET a:1 x b:1 x c:1 x a:2 x"]);
    trio.turns(100);
    let (of_a, of_b) = ("*2 $3 a:1 $3 a:2", "*1 $3 b:1");
    let told = format!(">2 $10 invalidate {of_a} >2 $10 invalidate {of_b}");
    assert_eq!(trio.given(0, 1), told, "those of one prefix together");
    assert_eq!(trio.run(0, 1, &["GET a:1", "GET c:1"]), "$1 x $1 x");
    let overlaps = trio.run(0, 1, &["CLIENT TRACKING ON BCAST PREFIX a"]);
    assert!(overlaps.starts_with("-ERR Prefix 'a' overlaps with an existing prefix 'a:'"));
    let overlaps = trio.run(0, 1, &["CLIENT TRACKING ON BCAST PREFIX c PREFIX cd"]);
    assert!(overlaps.starts_with("-ERR Prefix 'c' overlaps with another provided prefix 'cd'"));
    let info = trio.run(0, 1, &["CLIENT TRACKINGINFO", "INFO stats clients"]);
    assert!(info.contains("$5 bcast") && info.contains("*2 $2 a: $2 b:"), "{info}");
    for row in ["tracking_total_keys:0", "tracking_total_prefixes:2", "tracking_clients:1"] {
        assert!(info.contains(row), "{row}: {info}");
    }
    trio.run(1, 1, &["FLUSHDB"]);
    trio.turns(100);
    assert_eq!(trio.given(0, 1), ALL);
}

#[test]
fn who_says_noloop_hears_of_others_only() {
    let mut trio = trio(Planted::NONE);
    for n in 0..3 {
        for on in ["CLIENT TRACKING ON NOLOOP", "CLIENT TRACKING ON NOLOOP BCAST"] {
            trio.run(n, 1, &["HELLO 3", "CLIENT TRACKING OFF", on]);
            // A node may apply a write after its client has the answer.
            trio.run(n, 1, &["GET a", "SET a 1", "MULTI", "INCR a", "EXEC"]);
            trio.turns(100);
            assert!(!trio.given(n, 1).contains("invalidate"), "{on} at {n}");
            trio.run((n + 1) % 3, 2, &["SET a 2"]);
            trio.turns(100);
            assert_eq!(trio.given(n, 1), A, "{on} at {n}: it may keep what it wrote");
            trio.run(n, 1, &["SET a 1 PX 20"]);
            trio.turns(300);
            assert!(trio.given(n, 1).ends_with(A), "{on} at {n}: nobody's doing");
        }
    }
}

#[test]
fn another_client_hears_in_its_place() {
    let mut trio = trio(Planted::NONE);
    let on = "CLIENT TRACKING ON REDIRECT 2";
    assert_eq!(trio.run(0, 1, &["SET a 1", on, "CLIENT GETREDIR", "GET a"]), "+OK +OK :2 $1 1");
    trio.run(0, 2, &["SUBSCRIBE __redis__:invalidate"]);
    trio.turns(100); // Until this node has applied the first write.
    let mut heard = |version: &str| {
        trio.run(0, 1, &[version, "GET a"]);
        trio.run(1, 1, &["SET a 2"]);
        trio.turns(100);
        [trio.given(0, 2), trio.given(0, 1)]
    };
    let message = "*3 $7 message $20 __redis__:invalidate *1 $1 a";
    assert_eq!(heard("HELLO 2")[0], message);
    assert_eq!(heard("HELLO 3")[0], message, "how the reader speaks does not matter");
    trio.run(0, 2, &["UNSUBSCRIBE", "HELLO 3"]);
    trio.run(0, 1, &["GET a"]);
    trio.run(1, 1, &["SET a 2"]);
    trio.turns(100);
    assert_eq!(trio.given(0, 2), A);
    trio.run(0, 1, &["GET a"]);
    trio.commands(0, 2, &["QUIT"]);
    trio.run(1, 1, &["SET a 2"]);
    trio.turns(100);
    assert_eq!(trio.given(0, 1), ">2 $21 tracking-redir-broken :2");
    assert!(trio.run(0, 1, &["CLIENT TRACKINGINFO"]).contains("$2 on $15 broken_redirect"));
    assert!(trio.run(0, 1, &["CLIENT LIST"]).contains(" flags=tR "));
}

#[test]
fn no_more_keys_are_noted_than_may_be() {
    let mut trio = trio(Planted::NONE);
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON", "GET a", "GET b"]);
    trio.run(0, 2, &["CONFIG SET tracking-table-max-keys 1"]);
    assert_eq!(trio.given(0, 1), A);
}

/// A client that keeps what it reads as long as it is told nothing.
#[derive(Default)]
struct Keeper {
    asked: VecDeque<String>,
    kept: BTreeMap<String, String>,
}

impl Keeper {
    fn hear(&mut self, text: &str) {
        let mut words = text.split(' ').filter(|word| !word.is_empty());
        while let Some(word) = words.next() {
            if word == ">2" {
                let keys = words.nth(2).expect("which keys");
                match keys.strip_prefix('*').map(|count| count.parse::<usize>().expect("so many")) {
                    None => self.kept.clear(),
                    Some(count) => (0..count).for_each(|_| {
                        self.kept.remove(words.nth(1).expect("a key"));
                    }),
                }
                continue;
            }
            let key = self.asked.pop_front().expect("it asked");
            let value = if word == "_" { "" } else { words.next().expect("a value") };
            self.kept.insert(key, value.into());
        }
    }
}

/// What a client keeps for good although it is not so, after reads and writes that met.
fn deceived(planted: Planted, seed: u64) -> Option<String> {
    let mut trio = trio(planted);
    let (mut prng, mut keeper) = (Prng::new(seed), Keeper::default());
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON"]);
    trio.replies.clear();
    for step in 0..60 {
        let key = format!("k{}", prng.below(3));
        if prng.chance(1, 2) {
            trio.commands(0, 1, &[&format!("GET {key}")]);
            keeper.asked.push_back(key);
        } else {
            trio.commands(prng.index(3), 2, &[&format!("SET {key} {step}")]);
        }
        trio.turns(prng.index(4));
        keeper.hear(&trio.given(0, 1));
    }
    trio.turns(200);
    keeper.hear(&trio.given(0, 1));
    let wrong = |(key, value): (&String, &String)| {
        let now = trio.run(1, 1, &[&format!("GET {key}")]);
        let kept = match value.len() {
            0 => "$-1".into(),
            len => format!("${len} {value}"),
        };
        (now != kept).then(|| format!("{key} is {now}, not {kept}"))
    };
    keeper.kept.iter().find_map(wrong)
}

#[test]
fn nobody_keeps_for_good_what_is_not_so() {
    for seed in 0..20 {
        assert_eq!(deceived(Planted::NONE, seed), None, "seed {seed}");
    }
    let planted = Planted::one(Mutant::ConfirmNothing);
    assert!((0..20).any(|seed| deceived(planted, seed).is_some()), "the planted bug is not found");
}

/// What a client of a node hears after that is cut off.
fn cut_off(planted: Planted) -> String {
    let mut trio = trio(planted);
    trio.run(1, 1, &["SET a 1"]);
    trio.run(0, 1, &["HELLO 3", "CLIENT TRACKING ON", "GET a"]);
    trio.replies.clear();
    trio.cut = Some(NodeId(1));
    trio.turns(3_000);
    trio.given(0, 1)
}

#[test]
fn a_node_that_hears_nobody_says_so() {
    assert_eq!(cut_off(Planted::NONE), ALL);
    assert_eq!(cut_off(Planted::one(Mutant::TrackTheLost)), "", "the planted bug is not found");
}

fn tracks(trio: &mut Trio, n: usize, reads: &str) {
    trio.run(n, 1, &["HELLO 3", "CLIENT TRACKING ON NOLOOP", reads]);
    trio.replies.clear();
    trio.turns(2_000);
    assert_eq!(trio.given(n, 1), "");
}

#[test]
fn a_write_that_ended_unknown_is_news_to_its_author() {
    let mut trio = Trio::after(&["SET a 1"]);
    let n = trio.follower(DEFAULT_GROUP);
    trio.run(n, 1, &["ATOLL WITH DEADLINE 50"]);
    tracks(&mut trio, n, "GET a");
    trio.commands(n, 1, &["SET a 2"]);
    trio.turn();
    let late = core::mem::take(&mut trio.mail);
    trio.turns(60);
    assert!(trio.given(n, 1).starts_with("-UNKNOWN"));
    trio.mail.extend(late);
    trio.turns(1_000);
    assert_eq!(trio.given(n, 1), A);
}

#[test]
fn a_quiet_leader_that_is_cut_off_tells_those_who_keep_its_keys() {
    let mut trio = Trio::after(&["SET a 1"]);
    trio.turns(20_000); // Leaders are spread by now.
    let leader = trio.leader(DEFAULT_GROUP);
    tracks(&mut trio, leader, "GET a");
    assert!(trio.group(leader).raft.is_quiet());
    trio.cut = Some(NodeId(leader as u64 + 1));
    trio.turns(3_000);
    assert!(trio.given(leader, 1).contains("invalidate"));
}

#[test]
fn what_was_read_before_a_rebuild_is_not_kept() {
    let mut trio = Trio::after(&["SET a 1"]);
    let follower = trio.follower(DEFAULT_GROUP);
    tracks(&mut trio, follower, "GET a");
    trio.commands(follower, 2, &["ATOLL REBUILD default"]);
    trio.turns(500);
    assert!(trio.given(follower, 1).contains("invalidate"));
}

#[test]
fn nothing_is_kept_while_a_replica_is_rebuilt_or_filled_or_has_just_started() {
    let (mut trio, leader, follower) = Trio::with_slow_copies();
    let keeps = |trio: &mut Trio| {
        trio.run(follower, 1, &["HELLO 3", "CLIENT TRACKING ON"]);
        let said = trio.run(follower, 1, &["GET a"]);
        trio.replies.clear();
        !said.ends_with(A)
    };
    assert!(keeps(&mut trio));
    trio.accuse(follower, leader);
    assert_eq!(trio.given(follower, 1), ALL);
    assert!(!keeps(&mut trio));
    trio.turns(30_000);
    assert!(keeps(&mut trio));

    for has_started in [false, true] {
        trio.cut = Some(NodeId(follower as u64 + 1));
        trio.sets(leader, 1_000);
        if has_started {
            trio.start_again(follower, hostile::small(4096)(follower as u64 + 1));
        }
        trio.cut = None;
        trio.loses = |it| matches!(it, Content::Raft { message: Message::Chunk { .. }, .. });
        trio.turns(1_000);
        assert_eq!(keeps(&mut trio), !has_started, "else it cannot know that it is behind");
        trio.loses = |_| false;
        assert!((0..30_000).any(|_| {
            trio.turn();
            trio.group(follower).staging.is_some()
        }));
        assert_eq!(trio.given(follower, 1).ends_with(ALL), !has_started);
        assert!(!keeps(&mut trio));
        trio.turns(60_000);
        assert!(keeps(&mut trio));
    }
}

#[test]
fn a_writer_hears_what_those_change_whom_it_wakes() {
    let mut trio = Trio::after(&[]);
    trio.commands(1, 1, &["BLMOVE q done LEFT LEFT 0"]);
    tracks(&mut trio, 0, "LLEN done");
    trio.commands(0, 1, &["LPUSH q x"]);
    trio.turns(200);
    assert!(trio.given(0, 1).contains("done"));
}

#[test]
fn long_keys_fill_the_table_by_their_bytes() {
    let mut trio = trio(Planted::NONE);
    trio.run(0, 1, &["HELLO 3"]);
    let long = "k".repeat((1 << 20) - 2);
    // The second time all room is back.
    for _ in 0..2 {
        trio.run(0, 1, &["CLIENT TRACKING OFF", "CLIENT TRACKING ON"]);
        for n in (0..64).chain(63..66) {
            let said = trio.run(0, 1, &[&format!("GET {n:02}{long}")]);
            assert_eq!(said.contains("invalidate"), n >= 64, "{n}");
        }
    }
}

#[test]
fn a_client_has_only_so_many_prefixes() {
    let mut trio = trio(Planted::NONE);
    let mut add = |it: &str| trio.run(0, 1, &[&format!("CLIENT TRACKING ON BCAST PREFIX {it}")]);
    let refused = "-ERR a client may have at most 1024 prefixes, of 262144 bytes together";
    assert_eq!(add(&"p".repeat(257 << 10)), refused);
    let many: Vec<String> = (0..1024).map(|n| format!("{n}:")).collect();
    assert_eq!(add(&many.join(" PREFIX ")), "+OK");
    assert_eq!(add("more"), refused);
}

#[test]
fn a_node_whose_disk_hangs_leaves_nobody_with_old_values() {
    let mut trio = Trio::after(&["SET a 1"]);
    trio.turns(20_000); // Leaders are spread by now.
    let (leader, follower) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    tracks(&mut trio, follower, "GET a");
    trio.stuck = Some(follower);
    trio.run(leader, 2, &["SET other 1"]);
    trio.turns(5_000);
    assert!(trio.given(follower, 1).contains("invalidate"));
    assert!(trio.run(follower, 1, &["GET a"]).contains("invalidate"));
    let now = Now { mono: Instant(trio.now), ..Now::default() };
    assert!(!trio.nodes[follower].0.core().is_ready(now), "it stands in for nobody");
}

#[test]
fn a_node_that_hears_and_is_not_heard_leaves_nobody_with_old_values() {
    let mut trio = Trio::after(&["SET a 1"]);
    trio.turns(20_000); // Leaders are spread by now.
    let (leader, follower) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    tracks(&mut trio, follower, "GET a");
    trio.turns(10_000);
    assert_eq!(trio.given(follower, 1), "", "its questions are answered");
    for turn in 0..4_000 {
        if turn % 20 == 0 {
            let commands = vec![["INCR", "other"].iter().collect()];
            trio.ask(leader, Request::Commands { conn: ConnId(2), commands });
        }
        trio.mail.retain(|(from, ..)| *from != NodeId(follower as u64 + 1));
        trio.turn();
    }
    assert!(trio.given(follower, 1).contains("invalidate"));
    trio.turns(5_000);
    assert_eq!(trio.run(follower, 1, &["GET a"]), "$1 1", "it may be kept again");
}

#[test]
fn nothing_is_kept_while_keys_may_change_their_group_unnoticed() {
    let mut trio = Trio::after(&["SET a 1"]);
    trio.turns(20_000);
    tracks(&mut trio, 0, "GET a");
    trio.stop_the_catalog();
    trio.turns(8_000);
    assert!(trio.run(0, 1, &["GET a"]).contains("invalidate"));
}
