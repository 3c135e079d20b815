//! A script that calls commands does what a transaction of them does.

use super::{at, workload::Workload};
use crate::{Db, execute};
use stdx::{Mutant, Planted, Prng};
use wire::resp::{Args, Reply, Version};

/// Calls the commands in ARGV, each behind the number of its words.
const CALLS: &str = "local out, at = {}, 1 \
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
