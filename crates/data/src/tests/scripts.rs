//! A script that calls commands does what a transaction of them does.

use super::{at, workload::Workload};
use crate::{Db, execute};
use stdx::{Edition, Mutant, Planted, Prng};
use wire::resp::{Args, Reply, Version};

/// Calls the commands in ARGV, each behind the number of its words.
pub(super) const CALLS: &str = "local out, at = {}, 1 \
    while at <= #ARGV do \
        local words = tonumber(ARGV[at]) \
        out[#out + 1] = redis.pcall(unpack(ARGV, at + 1, at + words)) \
        at = at + words + 1 \
    end \
    return out";

/// As a client of the old protocol sees it, which is how a script does: an absent array is nothing, too, and numbers
/// have 53 bits.
fn seen(reply: &Reply) -> String {
    let mut bytes = Vec::new();
    reply.encode(Version::Resp2, &mut bytes);
    let text = bytes.escape_ascii().to_string().replace("*-1", "$-1");
    let long = |line: &&str| !(line.starts_with(':') && line.len() > 16);
    text.split("\\r\\n").filter(long).collect::<Vec<_>>().join(" ")
}

/// The first difference, if there is one.
fn difference(planted: Planted, seed: u64) -> Option<String> {
    let mut prng = Prng::new(seed);
    let workload = Workload { names: 12, keys: 2, wrong: 6 };
    let (mut plain, mut scripted) = (Db::default(), Db::default());
    scripted.plant(planted);
    for index in 1..200 {
        let commands: Vec<Args> =
            (0..1 + prng.index(4)).map(|_| workload.command(&mut prng)).collect();
        let mut cx = at(1, index);
        let mut script: Args = ["EVAL", CALLS, "0"].into_iter().collect();
        let mut replies = Vec::new();
        for command in &commands {
            script.push(command.len().to_string().as_bytes());
            command.iter().for_each(|word| script.push(word));
            replies.push(execute(&mut plain, cx, command));
            cx.seed = Prng::new(cx.seed).next_u64();
        }
        let reply = execute(&mut scripted, at(1, index), &script);
        let (expected, reply) = (seen(&Reply::Array(replies)), seen(&reply));
        if reply != expected || plain.sum() != scripted.sum() {
            return Some(format!("seed {seed}: {commands:?}\n {reply}\n {expected}"));
        }
    }
    scripted.check_all();
    None
}

#[test]
fn scripts_do_what_transactions_do() {
    for seed in 0..20 {
        assert_eq!(difference(Planted::NONE, seed), None);
    }
    let planted = Planted::one(Mutant::ScriptDrawsOnce);
    assert!(
        (0..20).any(|seed| difference(planted, seed).is_some()),
        "the planted bug is not found"
    );
}

#[test]
fn one_long_string_is_not_copied_without_end() {
    for (script, said) in [
        ("local e,t={ok=s},{} for i=1,1e5 do t[i]=e end return t", "stack limit"),
        (
            "local t={} for i=1,500 do t[i]=s end return redis.call('exists',unpack(t))",
            "longer than",
        ),
        (
            "local h={} for i=1,1e5 do h[i]=1 end for i=1,1e5-1 do h[i]=nil end \
             local e,t={set=h},{} for i=1,1e5 do t[i]=e end return t",
            "stack limit",
        ),
        ("while true do redis.pcall('nothing',s) end", "too many bytes"),
    ] {
        let command = ["EVAL", &format!("local s=('x'):rep(1e6) {script}"), "0"].iter().collect();
        let mut caller = crate::script::Caller::new(&|_, _| Ok(()), None);
        let reply = caller.execute(&mut Db::default(), at(1, 1), &command);
        assert!(matches!(&reply, Reply::Error(text) if text.contains(said)), "{script}");
    }
}

#[test]
fn strict_entries_are_bounded() {
    let register = |named: &str| {
        format!(
            "#!lua calls=f\nlocal s,t=('x'):rep(1e6),{{}} for i=1,1e4 do t[i]='' end \
             for i=1,700 do pcall(redis.register_function,{{a=1,{named}}}) end \
             redis.register_function('f',function() end)"
        )
    };
    let copies = " for i=1,300 do redis.call('copy','k',i) end";
    for (script, said) in [
        (format!("redis.call('setrange','k',1e6,'x') {copies}"), "added at once"),
        (format!("redis.call('zadd','k',1,('x'):rep(1e6)) {copies}"), "added at once"),
        ("redis.call('set','k',('x'):rep(2^20+1))".into(), "max-value"),
        (register("flags=t"), "too many bytes"),
        (register("description=s"), "too many bytes"),
        ("local s=('x'):rep(1e6) for i=1,2e3 do rawget({},s) end".into(), "too many steps"),
    ] {
        let [before, now] = [Edition::First, Edition::Second].map(|edition| {
            let mut db = Db::new(1 << 20);
            db.begin(edition);
            let mut caller = crate::script::Caller::new(&|_, _| Ok(()), None);
            caller.execute(&mut db, at(1, 1), &["EVAL", &script, "0"].iter().collect())
        });
        assert_eq!(before, Reply::Null, "{script}");
        assert!(seen(&now).contains(said), "{script}: {now:?}");
    }
}

/// A replica that has its values from a snapshot must refuse at the same command.
#[test]
fn growth_is_that_of_the_contents() {
    for seed in 0..10 {
        let (mut prng, mut db) = (Prng::new(seed), Db::default());
        let workload = Workload { names: 1_000, keys: 2, wrong: 6 };
        for index in 1..2_000 {
            execute(&mut db, at(1, index), &workload.command(&mut prng));
        }
        let mut loaded = Db::default();
        db.each(|key, entry| loaded.insert(key, wire::decode_all(&wire::encode(entry)).unwrap()));
        assert_eq!(db.growth, loaded.growth, "seed {seed}");
    }
}

/// What a script answers in the second edition, and in the third.
fn before_and_after(script: &str) -> [String; 2] {
    [Edition::Second, Edition::Third].map(|edition| {
        let mut db = Db::new(1 << 20);
        db.begin(edition);
        let mut caller = crate::script::Caller::new(&|_, _| Ok(()), None);
        seen(&caller.execute(&mut db, at(1, 1), &["EVAL", script, "0"].iter().collect()))
    })
}

#[test]
fn the_third_edition_differs_and_the_second_stays() {
    let split = "local s,p=('123456789,'):rep(1e4),1 while true do \
                 local i=s:find(',',p,true) if not i then return p end p=i+1 end";
    let range =
        "redis.call('zadd','z',1,'member') return redis.call('zrange','z',0,-1,'limit',5,-1)";
    let full = |call: &str| {
        format!(
            "for i=1,99 do redis.call('xadd','s',i,'f','v') end redis.call('xgroup','create','s','g',0) \
         redis.call('xreadgroup','group','g','c','count',22,'streams','s','>') \
         redis.call('setrange','k',1e6,'x') for i=1,300 do redis.pcall('copy','k',i) end return #redis.call{call}"
        )
    };
    for (script, before, after) in [
        (split.into(), "too many steps", "100001"),
        (range.into(), "syntax error", "member"),
        (full("('xreadgroup','group','g','c','streams','s','>')[1][2]"), "77", "1"),
        (full("('xautoclaim','s','g','d',0,0)[2]"), "22", "1"),
        (full("('xclaim','s','g','d',0,50,51,'force')"), "2", "OOM no more than 1"),
    ] {
        let said = before_and_after(&script);
        assert!(said[0].contains(before) && said[1].contains(after), "{script}: {said:?}");
    }
}

#[test]
fn each_of_many_keys_is_found_in_whatever_order_they_are_named() {
    let touch = "for _, key in ipairs(KEYS) do redis.call('set', key, 1) redis.call('set', key .. 'x', 1) end \
                 return redis.call('get', 'k50:x')";
    let mut keys: Vec<String> =
        (0..50).flat_map(|n| [format!("k{n}:a"), format!("k{n}")]).collect();
    Prng::new(1).shuffle(&mut keys);
    let script: Args =
        ["EVAL_NEAR", touch, "100"].into_iter().chain(keys.iter().map(String::as_str)).collect();
    let mut db = Db::default();
    assert!(seen(&execute(&mut db, at(1, 1), &script)).contains("k50:x"));
    assert_eq!(db.len(), 200);
}

#[test]
fn libraries_that_are_restored_together_share_their_steps() {
    let code =
        b"#!lua name=a\nlocal s = ('x'):rep(3e7) redis.register_function('f', function() end)";
    let restore =
        |count| crate::script::restore(&crate::rdb::libraries((0..count).map(|_| &code[..])));
    assert_eq!(restore(5).unwrap().len(), 5);
    assert!(seen(&restore(20).unwrap_err()).contains("too long to load at once"));
}
