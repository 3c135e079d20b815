//! Scripts through the nodes: their digests, their keys, and who they wake.

use super::*;
use crate::DEFAULT_GROUP;
use stdx::Mutant;

/// A node whose values are all in memory: else scripts touch KEYS only.
fn whole(node: u64) -> Config {
    Config { misses: (0, 1), ..config(node) }
}

/// A trio at the newest level.
fn trio() -> Trio {
    let mut trio = Trio::with(1 << 20, whole);
    for n in 0..3 {
        assert_eq!(trio.run(n, 1, &["LLEN none"]), ":0");
    }
    trio.replies.clear();
    trio
}

const GET: &str = "return{redis.call('get',KEYS[1]),#ARGV}";

#[test]
fn a_script_is_known_where_it_was_sent() {
    let mut trio = trio();
    let digest = data::script::digest(GET.as_bytes());
    let [load, call] = [format!("SCRIPT LOAD {GET}"), format!("EVALSHA {digest} 1 k a")];
    assert_eq!(trio.run(0, 1, &[&load, "SET k v"]), format!("$40 {digest} +OK"));
    assert_eq!(trio.run(0, 1, &[&call]), "*2 $1 v :1");
    let unknown = "-NOSCRIPT No matching script. Please use EVAL.";
    assert_eq!(trio.run(1, 1, &[&call]), unknown);
    // Clients send the script then, and its digest the next time; whatever the case of its letters.
    let upper = call.replace(&digest, &digest.to_uppercase());
    assert_eq!(trio.run(1, 1, &[&format!("EVAL {GET} 1 k"), &upper]), "*2 $1 v :0 *2 $1 v :1");
    let asked = format!("SCRIPT EXISTS {digest} 00");
    assert_eq!(trio.run(1, 1, &[&asked, "SCRIPT FLUSH", &asked]), "*2 :1 :0 +OK *2 :0 :0");
    // Within a transaction it is answered in its place, and the others are executed.
    let exec = ["MULTI", "INCR n", &call, "EXEC"];
    assert_eq!(trio.run(1, 1, &exec), format!("+OK +QUEUED +QUEUED *2 :1 {unknown}"));
    assert_eq!(trio.run(0, 1, &exec), "+OK +QUEUED +QUEUED *2 :2 *2 $1 v :1");
    let wrong = trio.run(0, 1, &["SCRIPT LOAD x=", "SCRIPT KILL", "SCRIPT x"]);
    assert!(
        wrong.starts_with("-ERR Error compiling script") && wrong.contains("-NOTBUSY"),
        "{wrong}"
    );
}

#[test]
fn a_script_stays_in_its_partition() {
    let mut trio = trio();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE orders PARTITIONS 8"]), "+OK");
    trio.turns(500);
    let set = |key: &str, declared: &str| {
        format!("EVAL return(redis.call('set','{key}',1)) 1 {declared}")
    };
    assert_eq!(trio.run(1, 1, &[&set("orders:{a}x", "orders:{a}y")]), "+OK");
    assert_eq!(trio.run(2, 1, &["GET orders:{a}x"]), "$1 1");
    for (key, declared) in
        [("orders:{b}x", "orders:{a}y"), ("orders:1", "orders:2"), ("x", "orders:1")]
    {
        let refused = trio.run(1, 1, &[&set(key, declared)]);
        assert!(refused.starts_with("-CROSSSLOT script touches"), "{refused}");
        assert_eq!(trio.run(1, 1, &[&format!("EXISTS {key}")]), ":0");
    }
    let exec = ["MULTI", &set("orders:{b}x", "orders:{a}y"), "EXEC"];
    assert!(trio.run(1, 1, &exec).contains("taken back at EVAL: CROSSSLOT script touches"));
    let several = trio.run(
        1,
        1,
        &["EVAL return(1) 2 orders:1 orders:2", "SELECT orders", "EVAL return(1) 0"],
    );
    assert_eq!(several.matches("-CROSSSLOT").count(), 2, "{several}");
}

#[test]
fn a_script_touches_what_no_other_keyspace_has() {
    let mut trio = trio();
    let set = |key: &str, declared: &str| {
        format!("EVAL return(redis.call('set','{key}',1)) 1 {declared}")
    };
    assert_eq!(trio.run(1, 1, &[&set("limit:log", "limit")]), "+OK");
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE other"]), "+OK");
    assert!(trio.run(1, 1, &[&set("other:x", "limit")]).starts_with("-CROSSSLOT script touches"));
    assert_eq!(trio.run(1, 1, &[&set("other:x", "other:y"), "GET other:x"]), "+OK $1 1");
    for key in ["limit:log", "limit"] {
        let refused = trio.run(1, 1, &[&set(key, "other:y")]);
        assert!(refused.starts_with("-CROSSSLOT script touches"), "{refused}");
    }
}

#[test]
fn a_script_wakes_who_waits_for_a_key_that_it_did_not_name() {
    let mut trio = trio();
    trio.commands(0, 2, &["BLPOP q:jobs 0"]);
    trio.turns(100);
    assert_eq!(
        trio.run(1, 1, &["EVAL return(redis.call('rpush','q:jobs',ARGV[1])) 1 q:meta a"]),
        ":1"
    );
    trio.turns(100);
    assert_eq!(trio.given(0, 2), "*2 $6 q:jobs $1 a");
    assert_eq!(trio.run(1, 1, &["EXISTS q:jobs"]), ":0");
}

#[test]
fn among_older_nodes_users_run_scripts_who_may_do_what_scripts_can() {
    let mut trio = Trio::with(1 << 20, |node| Config { level: 3, ..whole(node) });
    let rules = [
        "ACL SETUSER all on >x ~* +@all",
        "ACL SETUSER some on >x ~* +@all -flushdb",
        "ACL SETUSER a on >x ~a* +@all",
    ];
    assert_eq!(trio.run(0, 1, &rules), "+OK +OK +OK");
    let script = "EVAL return(1) 1 a";
    assert_eq!(trio.run(0, 2, &["AUTH all x", script]), "+OK :1");
    for user in ["AUTH some x", "AUTH a x"] {
        assert!(trio.run(0, 2, &[user, script]).starts_with("+OK -NOPERM"), "{user}");
    }
}

/// Whether a script has written a key that nobody finds afterwards.
fn loses_keys(planted: Planted) -> bool {
    let mut trio = Trio::with(1 << 20, |node| Config { planted, ..whole(node) });
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE orders PARTITIONS 4"]), "+OK");
    trio.turns(500);
    (0..12).any(|key| {
        let set = format!("EVAL return(redis.call('set','orders:{key}',1)) 1 orders:{}", key / 3);
        trio.run(1, 1, &[&set]) == "+OK"
            && trio.run(2, 1, &[&format!("GET orders:{key}")]) != "$1 1"
    })
}

#[test]
fn what_a_script_has_written_is_there() {
    assert!(!loses_keys(Planted::NONE));
    assert!(loses_keys(Planted::one(Mutant::ScriptStrays)), "the planted bug is not found");
}

#[test]
fn each_call_of_a_script_is_checked() {
    let disk = |node| on_disk(config(node));
    for mut trio in [trio(), Trio::with(1 << 20, disk)] {
        assert_eq!(trio.run(0, 1, &["ACL SETUSER a on >x ~a* &c +@all -del"]), "+OK");
        trio.turns(200);
        for n in 0..3 {
            let call = |verb: &str, words: &str| format!("{verb} return(redis.call({words})) 1 a");
            assert_eq!(trio.run(n, 2, &["AUTH a x", &call("EVAL", "'set','a',1")]), "+OK +OK");
            for (verb, words, object) in [
                ("EVAL", "'del','a'", "$3 del"),
                ("EVAL", "'set','b',1", "$1 b"),
                ("EVAL", "'publish','d',1", "$1 d"),
                ("EVAL_RO", "'get','z'", "$1 z"),
            ] {
                let refused = trio.run(n, 2, &[&call(verb, words)]);
                assert!(refused.starts_with("-ERR The user executing the script"), "{refused}");
                let log = trio.run(n, 1, &["ACL LOG 1"]);
                assert!(log.contains(&format!("lua $6 object {object}")), "{log}");
            }
            let queued = trio.run(n, 2, &["MULTI", &call("EVAL", "'del','a'"), "EXEC"]);
            assert!(queued.contains("*1 -ERR The user executing"), "{queued}");
            let asks =
                "EVAL return{redis.acl_check_cmd('get','a'),redis.acl_check_cmd('get','b')} 0";
            assert_eq!(trio.run(n, 2, &[asks]), "*2 :1 $-1");
        }
        assert_eq!(trio.run(0, 1, &["MGET a b"]), "*2 $1 1 $-1");
    }
}

#[test]
fn what_a_script_publishes_is_heard_once_at_each_node() {
    let disk = |node| on_disk(config(node));
    for mut trio in [trio(), Trio::with(1 << 20, disk)] {
        (0..3).for_each(|n| _ = trio.run(n, 2, &["SUBSCRIBE c"]));
        trio.replies.clear();
        trio.commands(1, 1, &["EVAL return(redis.call('publish','c','m')) 0"]);
        trio.turns(1_000);
        (0..3).for_each(|n| assert_eq!(trio.given(n, 2), "*3 $7 message $1 c $1 m"));
    }
}

#[test]
fn a_pipeline_too_long_for_one_rehearsal_is_answered_whole() {
    let mut trio = trio();
    let script = "for i=1,3e5 do end return redis.call('incr','n')";
    let commands = vec![["EVAL", script, "0"].iter().collect(); 12];
    let counted: Vec<String> = (1..=12).map(|n| format!(":{n}")).collect();
    assert_eq!(trio.run_all(1, ConnId(1), commands), counted.join(" "));
}

#[test]
fn rights_go_by_what_a_client_has_said_and_what_it_does() {
    let mut trio = trio();
    let rules = "ACL SETUSER a on >x ~a* +@all -eval";
    trio.run(0, 1, &[rules, "SCRIPT LOAD return(1)", "RPUSH a secret"]);
    let call = format!("EVALSHA {} 0", data::script::digest(b"return(1)"));
    assert_eq!(trio.run(0, 2, &["AUTH a x", "MULTI", &call, "EXEC"]), "+OK +OK +QUEUED *1 :1");
    for line in [
        "EVAL_NEAR return(1) 0",
        "SORT_NEAR a BY nosort GET *",
        "SORT a STORE victim BY store alpha",
        "GEORADIUS a 1 1 1 km STORE store asc",
        "XREADGROUP COUNT 1 GROUP streams a STREAMS victim >",
    ] {
        let said = trio.run(0, 2, &[line]);
        assert!(said.starts_with('-') && said.contains("permissions"), "{line}: {said}");
    }
}

/// Each short call stands for a long text, and a request must fit a frame between nodes.
#[test]
fn the_texts_of_scripts_count_where_bytes_are_bounded() {
    let mut trio = trio();
    let script = format!("return(1)--{}", "x".repeat(900_000));
    trio.run(0, 1, &[&format!("SCRIPT LOAD {script}")]);
    let call = format!("EVALSHA {} 0", data::script::digest(script.as_bytes()));
    let said = trio.run(0, 1, &[&["MULTI"][..], &[&*call; 40], &["EXEC"]].concat());
    assert!(said.contains("-ERR transaction of more than"), "{said}");
}

#[test]
fn a_script_writes_no_key_of_another_partition() {
    let mut trio =
        Trio::after(&["KEYSPACE CREATE o", "KEYSPACE SPLIT o AT m", "KEYSPACE SPLIT default AT m"]);
    let mut sets = |eval, key, beside| {
        trio.run(0, 1, &[&format!("{eval} return(redis.call('set','{key}',1)) 1 {beside}")])
    };
    assert!(sets("EVAL", "o:{o:a}", "o:a").contains("CROSSSLOT"));
    assert!(sets("EVAL_NEAR", "o:z", "o:a").contains("CROSSSLOT"));
    assert_eq!(sets("EVAL", "o:{a}:lock", "o:{a}"), "+OK");
    assert_eq!(sets("EVAL", "u:{u:a}", "u:a"), "+OK", "in default the prefix counts");
}

#[test]
fn scripts_get_back_the_prefix_of_a_keyspace_that_is_no_more() {
    let mut trio = Trio::after(&["SET user:1 x"]);
    let reads = |trio: &mut Trio| trio.run(0, 1, &["EVAL return(redis.call('get','user:1')) 0"]);
    assert!(trio.run(0, 1, &["KEYSPACE CREATE user"]).contains("is refused"));
    trio.turns(100);
    assert_eq!(reads(&mut trio), "$1 x");
    trio.does(&["DEL user:1", "KEYSPACE CREATE user"]);
    assert!(reads(&mut trio).contains("CROSSSLOT"));
    trio.does(&["KEYSPACE DROP user"]);
    assert_eq!(reads(&mut trio), "$-1");
    // And so in a state that is made of a snapshot.
    let follower = trio.follower(DEFAULT_GROUP);
    assert_eq!(trio.run(follower, 1, &["ATOLL REBUILD default"]), "+OK");
    trio.turns(1_000);
    trio.does(&[&format!("KEYSPACE LEADER default TO {}", follower + 1)]);
    assert_eq!(reads(&mut trio), "$-1");
}

#[test]
fn no_script_builds_on_one_that_replicas_refuse() {
    let mut trio = Trio::after(&["RPUSH q 1 2"]);
    trio.without_the_third(&["KEYSPACE CREATE foo", "KEYSPACE DROP foo"]);
    trio.stop_the_catalog();
    trio.commands(2, 1, &["EVAL redis.call('set','foo:x',redis.call('lpop','q')) 1 q"]);
    assert_eq!(trio.run(2, 2, &["EVAL return(redis.call('lpop','q')) 1 q"]), "$1 1");
}

/// Where values may be missing, every replica runs a script, and again at its start.
#[test]
fn the_keyspaces_of_a_node_share_one_cache_of_code() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["LLEN none", "KEYSPACE CREATE other"]), ":0 +OK");
    let kept_after = |trio: &mut Trio, command: &str, key: &str| {
        trio.run(0, 1, &[&format!("EVAL return(redis.call('{command}',KEYS[1])) 1 {key}")]);
        trio.turns(500);
        trio.nodes[2].0.core().compiled.bytes()
    };
    let one = kept_after(&mut trio, "incr", "n");
    assert!(one > 0);
    assert_eq!(kept_after(&mut trio, "incr", "other:n"), one);
    assert_eq!(kept_after(&mut trio, "decr", "other:n"), 2 * one);
    trio.restart(2, config(3));
    assert_eq!(kept_after(&mut trio, "incr", "n"), 2 * one);
}

#[test]
fn an_error_that_is_too_long_does_not_turn_into_done() {
    let mut trio = Trio::after(&[]);
    let said = trio.run(0, 1, &["EVAL error(('\\255'):rep(1.8e7),0) 0"]);
    assert!(said.starts_with("-ERR \u{fffd}") && said.len() < 1 << 10, "{:.80}", said);
}

#[test]
fn a_prefix_is_given_back_though_all_have_forgotten_to_ask_for_that() {
    let mut trio = Trio::after(&["KEYSPACE CREATE user"]);
    trio.loses = |it| matches!(it, crate::Content::Raft { group: DEFAULT_GROUP, .. });
    trio.turns(3_000);
    trio.does(&["KEYSPACE DROP user"]);
    for n in 0..3 {
        trio.restart_on(n, Config { misses: (0, 1), ..config(n as u64 + 1) }, |disk, _| disk);
    }
    trio.turns(5_000);
    trio.loses = |_| false;
    trio.turns(15_000);
    assert_eq!(trio.run(0, 1, &["EVAL return(redis.call('get','user:1')) 0"]), "$-1");
}
