//! What one client can ask for must not end a replica: an entry that does, does so everywhere and at each start.

use super::{Trio, config, on_disk};
use crate::{Config, ConnId, DEFAULT_GROUP};
use wire::resp::Args;

fn plain(n: u64) -> Config {
    Config { misses: (0, 1), ..config(n) }
}

/// A trio whose `default` is on disk, with so many keys that most are not in memory.
fn far() -> Trio {
    let mut trio = Trio::with(256 << 10, |n| on_disk(config(n)));
    for key in 0..60 {
        assert_eq!(trio.run(0, 1, &[&format!("SET k{key} {}", "v".repeat(200))]), "+OK");
    }
    trio
}

/// Two stretches are loaded for it, and the one that it begins in may end before its first key.
#[test]
fn a_random_key_of_a_table_on_disk_is_found_wherever_it_is_drawn() {
    let mut trio = far();
    for _ in 0..200 {
        let said = trio.run(0, 1, &["MULTI", "APPEND k0 x", "RANDOMKEY", "EXEC"]);
        assert!(said.rsplit(' ').next().is_some_and(|key| key.starts_with('k')), "{said}");
    }
}

#[test]
fn a_flush_that_is_not_done_looks_at_no_key_on_disk() {
    let mut trio = far();
    trio.commands(0, 2, &["BLPOP q 0"]);
    for key in 0..60 {
        trio.run(0, 1, &[&format!("APPEND k{key} x")]);
    }
    assert_eq!(trio.run(0, 1, &["FLUSHDB never"]), "-ERR syntax error");
    assert_eq!(trio.run(0, 1, &["RPUSH q 1", "LLEN q"]), ":1 :0");
    // One that is done is heard of.
    trio.run(0, 1, &["XGROUP CREATE s g 0 MKSTREAM"]);
    trio.commands(0, 2, &["XREADGROUP GROUP g c BLOCK 0 STREAMS s >"]);
    trio.turns(100);
    assert_eq!(trio.run(0, 1, &["FLUSHDB"]), "+OK");
    assert!(trio.given(0, 2).starts_with("-UNBLOCKED"));
}

#[test]
fn replies_that_repeat_a_value_are_refused_before_they_are_made() {
    let (mut trio, long) = (Trio::with(1 << 20, plain), "v".repeat(1 << 20));
    for write in ["RPUSH l", "SADD s", "HSET h f", "ZADD z 1", "XADD x 1-1 f", "SET b"] {
        trio.run(0, 1, &[&format!("{write} {long}")]);
    }
    trio.run(0, 1, &["XGROUP CREATE x g 0"]);
    let times = |words: &str| words.repeat(200);
    for line in [
        format!("SORT l BY nosort{}", times(" GET #")),
        format!("SORT l BY nosort{} STORE to", times(" GET #")),
        format!("HMGET h{}", times(" f")),
        "SRANDMEMBER s -200".into(),
        "ZRANDMEMBER z -200".into(),
        "HRANDFIELD h -200 WITHVALUES".into(),
        format!("BITOP OR to{}", " b".repeat(1_100)),
    ] {
        let said = trio.run(0, 1, &[&line]);
        assert!(said.starts_with("-ERR it would go through more than"), "{line:.20}: {said:.80}");
    }
    for line in [
        format!("XREAD STREAMS{}{}", times(" x"), times(" 0")),
        format!("XREADGROUP GROUP g c STREAMS{}{}", times(" x"), times(" 0")),
        format!("XCLAIM x g c 0{} FORCE", times(" 1-1")),
    ] {
        let said = trio.run(0, 1, &[&line]);
        assert!(said.ends_with("named more than 8 times"), "{line:.20}: {said:.80}");
    }
    let exec = [
        &["MULTI"][..],
        &["LINDEX l 0"; 40],
        &["SET done 1", "CONFIG SET slowlog-max-len 7", "EXEC"],
    ]
    .concat();
    let said = trio.run(0, 1, &exec);
    assert!(said.contains("-EXECABORT Transaction taken back at LINDEX: the replies are too long"));
    assert_eq!(trio.run(0, 2, &["EXISTS to", "EXISTS done"]), ":0 :0");
    assert!(trio.run(0, 2, &["CONFIG GET slowlog-max-len"]).ends_with(" 128"));
}

/// With a script it is rehearsed, where the pop is refused; as an effect it would have all the room, and be done.
#[test]
fn a_transaction_removes_nothing_that_it_cannot_show() {
    let mut trio = Trio::with(64 << 20, plain);
    let push = format!("RPUSH l {}", "v".repeat(1 << 20));
    (0..34).for_each(|_| _ = trio.run(0, 1, &[&push]));
    let said = trio.run(0, 1, &["MULTI", "LRANGE l 0 -1", "DEL l", "INCR n", "EXEC"]);
    assert!(said.contains("-EXECABORT Transaction taken back at LRANGE"), "{said:.400}");
    let behind = ["EXISTS n"; 3_000];
    let exec = [&["MULTI", "EVAL return(1) 0", "LPOP l 32"][..], &behind, &["EXEC"]].concat();
    assert!(trio.run(0, 1, &exec).contains("back at LPOP: ERR the reply would have more than"));
    assert_eq!(trio.run(1, 1, &["LLEN l", "EXISTS n"]), ":34 :0");
}

#[test]
fn a_script_that_is_ended_takes_no_job_and_wakes_nobody() {
    for mut trio in [Trio::with(64 << 20, plain), far()] {
        trio.run(0, 1, &["RPUSH q job"]);
        trio.commands(1, 2, &["BLPOP busy 0"]);
        trio.turns(100);
        let script = "EVAL redis.call('rpoplpush','q','busy');return('x'):rep(1e12) 2 q busy";
        let said = trio.run(2, 1, &[script, "LLEN q"]);
        assert!(said.ends_with("too much memory; what it wrote was taken back :1"), "{said}");
        assert_eq!(trio.run(0, 1, &["RPUSH busy next", "LLEN busy"]), ":1 :0");
    }
}

#[test]
fn a_transaction_that_has_flushed_ends_when_not_even_its_refusals_fit() {
    let mut trio = Trio::with(64 << 20, plain);
    trio.run(0, 1, &["LLEN waits-for-the-newest-level"]);
    let gets = [&["GET k"; 30][..], &["GETRANGE k 0 400"; 20_000]].concat();
    let first = ["MULTI", "FLUSHDB", "SETRANGE k 1000000 x", "SET a 1"];
    let exec = [&first[..], &gets, &["SET b 1", "PING", "EXEC"]].concat();
    let said = trio.run(0, 1, &exec);
    assert!(said.contains(" *20035 +OK "), "each command has its reply");
    assert!(said.ends_with("-ERR not done: the replies are too long +PONG"));
    assert_eq!(trio.run(0, 2, &["EXISTS a", "EXISTS b"]), ":1 :0");
}

/// It would not fit a frame between nodes, and nothing behind it would be committed.
#[test]
fn all_of_a_transaction_counts_towards_its_size() {
    const REFUSED: &str = "-ERR transaction of more than 33554432 bytes";
    let mut trio = Trio::with(1 << 20, plain);
    for key in 0..33 {
        let watch = format!("WATCH {key}{}", "k".repeat((1 << 20) - 2));
        assert_eq!(trio.run(0, 1, &[&watch]), "+OK");
    }
    assert_eq!(trio.run(0, 1, &["MULTI", "SET a 1", "EXEC"]), format!("+OK +QUEUED {REFUSED}"));
    let empty: Args = ["RPUSH", "l"].into_iter().chain(core::iter::repeat_n("", 1 << 20)).collect();
    trio.run(0, 1, &["MULTI"]);
    assert!(trio.run_all(0, ConnId(1), vec![empty; 8]).ends_with(REFUSED));
}

/// Each entry removes a few, but may bring a thousand.
#[test]
fn keys_that_fall_due_together_are_soon_gone() {
    let mut trio = Trio::with(1 << 20, plain);
    let sets: Vec<String> = (0..10_000).map(|key| format!("SET {key} v PX 200")).collect();
    trio.run(0, 1, &sets.iter().map(String::as_str).collect::<Vec<_>>());
    trio.turns(400);
    for (host, _) in &trio.nodes {
        assert_eq!(host.core().groups[&DEFAULT_GROUP].machine.keys().unwrap().db.len(), 0);
    }
}

/// Rounding makes the sine of half the way round the earth more than 1.
#[test]
fn the_antipode_has_a_distance() {
    let mut trio = Trio::with(1 << 20, plain);
    let search = "GEOSEARCHSTORE d g FROMLONLAT -89.99999731779099 -57.304462687965689 BYBOX 50000 50000 km STOREDIST";
    assert_eq!(trio.run(0, 1, &["GEOADD g 90 57.304462689300237 m", search]), ":1 :1");
    let said = trio.run(0, 1, &["ZSCORE d m"]);
    assert!(said.contains(" 2.00207"), "{said}");
}

#[test]
fn names_of_fields_do_not_weigh_what_their_values_do() {
    let mut trio = Trio::with(1 << 20, plain);
    trio.run(0, 1, &[&format!("HSET h f {}", "v".repeat(1 << 20))]);
    assert!(trio.run(0, 1, &["HRANDFIELD h -200"]).starts_with("*200 $1 f"));
}

#[test]
fn a_reply_that_a_script_has_no_room_for_is_not_copied() {
    let mut trio = Trio::with(1 << 20, plain);
    let script = "local t={} for i=1,7999 do t[i]=KEYS[1] end return #redis.call('MGET',unpack(t))";
    trio.run(0, 1, &["SETRANGE k 1000000 x"]);
    let said = trio.run_all(0, ConnId(1), vec![["EVAL", script, "1", "k"].into_iter().collect()]);
    assert!(said.contains("a reply is too long for it"), "{said}");
}

/// Its snapshot is one chunk, which must fit a frame between nodes.
#[test]
fn the_catalog_takes_only_so_much() {
    let mut trio = Trio::with(1 << 20, |n| Config { chunk_bytes: 1 << 20, ..plain(n) });
    trio.turns(2_000);
    let load = |trio: &mut Trio, name: usize, functions: usize| {
        let text = format!(
            "#!lua name=l{name}\nlocal d=string.rep('x',1000000) for i=1,{functions} do \
             redis.register_function{{function_name='f{name}_'..i,callback=function() end,description=d}} end"
        );
        trio.run_all(0, ConnId(1), vec![["FUNCTION", "LOAD", &text].into_iter().collect()])
    };
    assert!(load(&mut trio, 0, 20_000).contains("more than 134217728 bytes"));
    (0..4).for_each(|name| assert_eq!(load(&mut trio, name, 4), format!("$2 l{name}")));
    let user = format!("ACL SETUSER u ~{}", "k".repeat(1_000_000));
    assert!(trio.run(0, 1, &[&user]).starts_with("-ERR users and libraries would have"));
    assert_eq!(trio.run(0, 1, &["FUNCTION DELETE l0", &user]), "+OK +OK");
    // What is replaced makes room.
    assert_eq!(load(&mut trio, 0, 3), "$2 l0");
    assert_eq!(trio.run(0, 1, &["ACL SETUSER u off"]), "+OK");
}

/// It is kept with each pending entry.
#[test]
fn the_name_of_a_consumer_is_short() {
    let (mut trio, name) = (Trio::with(1 << 20, plain), "n".repeat(513));
    trio.run(0, 1, &["XADD s 1-1 f v", "XGROUP CREATE s g 0"]);
    for line in [
        format!("XGROUP CREATE s {name} 0"),
        format!("XGROUP CREATECONSUMER s g {name}"),
        format!("XREADGROUP GROUP g {name} STREAMS s >"),
        format!("XCLAIM s g {name} 0 1-1 FORCE"),
        format!("XAUTOCLAIM s g {name} 0 0"),
    ] {
        assert!(trio.run(0, 1, &[&line]).ends_with("512 bytes at most"), "{line:.30}");
    }
    assert_eq!(trio.run(0, 1, &[&format!("XGROUP CREATECONSUMER s g {}", &name[1..])]), ":1");
}

#[test]
fn a_long_key_is_not_written_once_for_each_element() {
    let mut trio = Trio::with(1 << 20, |n| Config { snapshot_bytes: 4096, ..plain(n) });
    let push = format!("RPUSH {}{}", "k".repeat(8_000), " element".repeat(3_000));
    trio.run(0, 1, &[&push]);
    (0..8).for_each(|_| _ = trio.run(0, 1, &[&format!("SET a {}", "v".repeat(8_000))]));
    trio.turns(4_000);
    let sizes = trio.events.iter().filter_map(|(_, event)| match event {
        crate::Event::Snapshot { bytes, .. } => Some(*bytes),
        _ => None,
    });
    let most = sizes.max().expect("a snapshot");
    assert!((30_000..100_000).contains(&most), "{most} bytes");
}

/// How many of 140 who wait are shown a new entry of these fields, if each asks for so many entries.
fn shown_to(fields: &str, count: fn(u64) -> u64) -> usize {
    let mut trio = Trio::with(4 << 20, plain);
    trio.run(0, 1, &["SET a 1"]);
    let leader = trio.led_by().expect("one leads");
    for conn in 3..143 {
        trio.ask(leader, crate::Request::Open { conn: ConnId(conn), address: String::new() });
        trio.commands(leader, conn, &[&format!("XREAD COUNT {} BLOCK 0 STREAMS s $", count(conn))]);
    }
    trio.turns(200);
    trio.run(leader, 1, &[&format!("XADD s 1-1{fields}")]);
    trio.turns(10);
    let heard = |what: &str| trio.replies.iter().filter(|it| it.2.starts_with(what)).count();
    assert_eq!(heard("*1") + heard("-TRYAGAIN"), 140);
    heard("*1")
}

#[test]
fn an_entry_is_copied_for_only_so_many_who_wait() {
    let long = format!(" f {}", "v".repeat(1 << 20));
    assert_eq!(shown_to(&long, |_| 1), 140, "they share it");
    assert_eq!(shown_to(&long, |conn| conn), 128);
    assert_eq!(shown_to(&" f v".repeat(1 << 14), |_| 1), 128, "but not the list of its fields");
}

#[test]
fn who_waits_for_one_stream_twice_hears_of_either() {
    let mut trio = Trio::with(1 << 20, plain);
    trio.commands(0, 2, &["XREAD BLOCK 0 STREAMS s s 99-0 0-0"]);
    trio.turns(2_000);
    trio.run(0, 1, &["XADD s 1-1 f v"]);
    assert!(trio.given(0, 2).contains("1-1"));
}
