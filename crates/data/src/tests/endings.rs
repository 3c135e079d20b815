//! A script that one of our limits ends leaves no trace; one that fails by itself leaves what it wrote.

use super::disk::Far;
use super::scripts::CALLS;
use super::{args, at, random_command, run};
use crate::script::Caller;
use crate::transaction::SHORT;
use crate::{Db, command_keys, execute};
use stdx::{Edition, Mutant, Planted, Prng};
use storage::Lookup;
use wire::resp::{Args, Reply};

const MAX_VALUE: usize = 1 << 20;
/// Needs too much memory, at once.
const BURST: &str = "return ('x'):rep(1e12)";
const UNDONE: &str = "; what it wrote was taken back";
const STAYS: &str = "; what it wrote before stays";

fn error(reply: Reply) -> String {
    if let Reply::Error(text) = reply { text } else { String::new() }
}

/// A queue of one job, a value of the greatest length, and another keyspace.
fn queue() -> Db {
    let mut db = Db::new(MAX_VALUE);
    run(&mut db, at(1, 1), "RPUSH q job");
    run(&mut db, at(1, 1), &format!("SETRANGE long {} x", MAX_VALUE - 1));
    db.set_foreign("other", true);
    db
}

/// A script takes the job, says so, and goes on with `rest`: its error, and whether nothing has happened.
fn pop_and(mut db: Db, edition: Edition, rest: &str) -> (String, bool) {
    let script = format!("local r=redis.call r('lpop','q') r('publish','c','m') {rest}");
    let (before, mut caller) = (db.sum(), Caller::new(&|_, _| Ok(()), None));
    db.begin(edition);
    let reply = caller.execute(&mut db, at(2, 2), &["EVAL", &script, "0"].iter().collect());
    db.check_all();
    assert_eq!(caller.effects.is_empty(), db.sum() == before, "published or not: {rest}");
    (error(reply), db.sum() == before)
}

const LONG_REPLY: &str = "local s,t=r('get','long'),{} for i=1,34 do t[i]=s end return t";

#[test]
fn each_limit_takes_a_script_back() {
    for (rest, said) in [
        ("while 1 do end", "too many steps"),
        (BURST, "too much memory"),
        (LONG_REPLY, "the reply of the script has"),
        ("local t={} t[1]=t return t", "stack limit"),
        ("r('get','other:k')", "CROSSSLOT"),
        ("r('get','other:'..('é'):rep(999))", "CROSSSLOT"),
        ("return redis.pcall('get','other:k')", "CROSSSLOT"),
        (
            "local s=r('get','long') for i=1,34 do r('xadd','x',i,1,s) end r('xread','streams','x',0)",
            "too long for it",
        ),
        ("r('setbit','b',2^31,1)", "out of range"),
        ("r('info')", "not available"),
        ("r('set','k',r('get','long')..'x')", "max-value"),
        ("r('append','long','x')", "maximum allowed size"),
        ("r('setrange','k',2^29-1,'x')", "maximum allowed size"),
        ("local s,t=r('get','long'),{} for i=1,65 do t[i]=s end r('del',unpack(t))", "longer than"),
        ("for i=1,300 do r('copy','long',i) end", "OOM"),
        ("local s=r('get','long') for i=1,33 do r('publish','c',s) end", "publish no more"),
        (
            "r('hset','h','f',r('get','long')) r('hrandfield','h',-34,'withvalues')",
            "would have more",
        ),
    ] {
        let (text, is_undone) = pop_and(queue(), Edition::Ninth, rest);
        assert!(is_undone && text.contains(said) && text.ends_with(UNDONE), "{rest}: {text}");
        assert!(!text.contains("stays") && Reply::err(&text).weight() <= SHORT, "{text}");
        assert!(
            !pop_and(queue(), Edition::Eighth, rest).1,
            "older logs mean what they did: {rest}"
        );
    }
    let mut db = queue();
    db.plant(Planted::one(Mutant::KeepUnshown));
    assert!(!pop_and(db, Edition::Ninth, LONG_REPLY).1);
}

#[test]
fn what_redis_would_leave_stays() {
    for rest in [
        "error('mine')",
        "redis.pcall('info') r('incr','n') error('mine')",
        "r('lpop','long')",
        "r('nothing')",
        "r('setrange','k',2^29,'x')",
        "return redis.error_reply('OOM mine')",
        "redis.pcall('get','other:k') return 1",
    ] {
        let now = pop_and(queue(), Edition::Ninth, rest);
        assert!(!now.1 && now == pop_and(queue(), Edition::Eighth, rest), "{rest}: {now:?}");
    }
}

#[test]
fn what_cannot_be_taken_back_is_said_to_stay() {
    let mut db = queue();
    (1..=257).for_each(|to| _ = execute(&mut db, at(1, 1), &args(&format!("COPY long {to}"))));
    for (rest, fate) in [
        ("r('flushdb') r('set','k',1)", STAYS),
        ("for i=1,257 do r('del',i) end", STAYS),
        ("for i=1,256 do r('del',i) end", UNDONE),
    ] {
        let (text, is_undone) = pop_and(db.clone(), Edition::Ninth, &format!("{rest} {BURST}"));
        assert!(text.ends_with(fate) && is_undone == (fate == UNDONE), "{rest}: {text}");
    }
}

/// With NOACK nobody else will ever see that page.
#[test]
fn without_a_savepoint_a_script_is_given_its_page_of_a_stream() {
    const READ: &str = "local s=r('get','long') r('flushdb') for i=1,34 do r('xadd','x',i,1,s) end \
        r('xgroup','create','x','g',0) \
        return {err='PAGE '..#r('xreadgroup','group','g','c','noack','streams','x','>')[1][2]}";
    let (text, _) = pop_and(queue(), Edition::Ninth, READ);
    assert!(text.starts_with("PAGE 3"), "{text}");
}

/// Else a transaction could have one long string digested a million times.
#[test]
fn a_savepoint_is_paid_for() {
    let [before, now] = [Edition::Eighth, Edition::Ninth].map(|edition| {
        let mut db = queue();
        db.begin(edition);
        execute(&mut db, at(2, 2), &args("EVAL redis.call('del','long') 0"));
        db.work().done()
    });
    assert_eq!(now - before, 262_273);
}

/// A few random commands as a script, which ends with `last`.
fn script(prng: &mut Prng, last: &str) -> Args {
    let mut commands: Vec<Args> = (0..prng.range(1, 6)).map(|_| random_command(prng)).collect();
    commands.retain(|it| command_keys(it).next().is_some() && !it.is(0, "sort"));
    let keys: Vec<&[u8]> = commands.iter().flat_map(command_keys).collect();
    let head = ["EVAL", &CALLS.replace("return out", last), &keys.len().to_string()];
    let mut script: Args = head.iter().map(|it| it.as_bytes()).chain(keys).collect();
    for command in &commands {
        script.push(command.len().to_string().as_bytes());
        command.iter().for_each(|word| script.push(word));
    }
    script
}

/// Whether a state in memory or one on disk differs from a twin that is spared the scripts which fail.
fn leaves_a_trace(seed: u64, planted: Planted) -> bool {
    let (prng, mut now, mut undone) = (&mut Prng::new(seed), 1_000, 0);
    let (mut far, mut near, mut twin) = (Far::new(), Db::new(MAX_VALUE), Db::new(MAX_VALUE));
    let mut frozen = twin.clone();
    near.plant(planted);
    for index in 1..300 {
        now += prng.below(300);
        let (fails, cx) = (prng.chance(1, 3), at(now, index));
        let script = script(prng, if fails { BURST } else { "return 1" });
        far.prepare(&far.needs(cx, &script), now);
        let apply = |db: &mut Db, script: &Args| {
            db.listen(true);
            db.begin(Edition::Ninth);
            (execute(db, cx, script), (db.sum(), db.next_expiry(), db.growth.clone()))
        };
        // Its KEYS go if they are due, before it begins.
        let idle: Args = [&b"EVAL"[..], b""].into_iter().chain(script.iter().skip(2)).collect();
        let expected = apply(&mut twin, if fails { &idle } else { &script }).1;
        let (one, other) = (apply(&mut near, &script), apply(&mut far.db, &script));
        if one != other || one.1 != expected {
            return true;
        }
        undone += usize::from(error(one.0).ends_with(UNDONE));
        if index == 150 {
            near.freeze();
            frozen = twin.clone();
        }
        far.over(prng);
    }
    assert!(undone > 30, "seed {seed}: only {undone}");
    near.check_all();
    let mut viewed = Db::new(MAX_VALUE);
    viewed.set_removals(&frozen.removals()).unwrap();
    while let Lookup::Ready(Some(chunk)) = near.chunk(100) {
        viewed.load_chunk(&chunk).unwrap();
    }
    [&near, &far.whole(), &viewed].map(Db::digest) != [&twin, &twin, &frozen].map(Db::digest)
        || near.take_events() != twin.take_events()
}

#[test]
fn neither_keys_nor_watches_nor_listeners_nor_snapshots_see_what_was_taken_back() {
    assert_eq!((0..40).find(|seed| leaves_a_trace(*seed, Planted::NONE)), None);
    assert!(leaves_a_trace(0, Planted::one(Mutant::TellWhatIsUndone)));
}

#[test]
fn a_rank_comes_with_its_score_from_the_eleventh_edition_on() {
    let mut db = Db::default();
    run(&mut db, at(1, 1), "ZADD z 1 a 2.5 m");
    let mut ask = |edition, line: &str| {
        db.begin(edition);
        execute(&mut db, at(2, 2), &args(line))
    };
    let both = Reply::Array(vec![Reply::Int(0), Reply::Double("2.5".into())]);
    assert_eq!(ask(Edition::Eleventh, "ZREVRANK z m WITHSCORE"), both);
    assert_eq!(ask(Edition::Eleventh, "ZRANK z x WITHSCORE"), Reply::NullArray);
    assert_eq!(error(ask(Edition::Eleventh, "ZRANK z m WITHSCORES")), "ERR syntax error");
    for (line, refusal) in [
        ("ZRANK z m WITHSCORE", "ERR wrong number of arguments for 'zrank'"),
        (
            "EVAL return(redis.call('zrank','z','m','withscore')) 0",
            "ERR Wrong number of args calling",
        ),
    ] {
        assert!(error(ask(Edition::Tenth, line)).starts_with(refusal), "{line}");
        assert_eq!(error(ask(Edition::Eleventh, line)), "");
    }
}

#[test]
fn a_range_is_said_once_from_the_twelfth_edition_on() {
    let mut db = Db::default();
    for line in ["ZRANGESTORE d z 5 6 REV REV", "ZRANGE z 1 2 BYLEX BYSCORE"] {
        for (edition, refusal) in [(Edition::Eleventh, ""), (Edition::Twelfth, "ERR syntax error")]
        {
            db.begin(edition);
            assert_eq!(error(execute(&mut db, at(2, 2), &args(line))), refusal, "{line}");
        }
    }
}

#[test]
fn a_list_that_is_not_sorted_is_turned_around_from_the_twelfth_edition_on() {
    let mut db = Db::default();
    run(&mut db, at(1, 1), "RPUSH l c a b d");
    for (edition, expected) in [(Edition::Eleventh, ["a", "b"]), (Edition::Twelfth, ["b", "a"])] {
        db.begin(edition);
        let reply = execute(&mut db, at(2, 2), &args("SORT l BY nosort DESC LIMIT 1 2"));
        assert_eq!(reply, Reply::Array(expected.map(Reply::bulk).into()));
    }
}

#[test]
fn a_group_is_given_a_bounded_share_from_the_thirteenth_edition_on() {
    let mut db = Db::default();
    for key in ["s", "t"] {
        let add = args(&format!("XADD {key} * f v")); // Not by `run`, which checks all entries each time.
        (0..40_000).for_each(|_| _ = execute(&mut db, at(1, 1), &add));
        run(&mut db, at(1, 1), &format!("XGROUP CREATE {key} g 0"));
    }
    let given = |db: &mut Db, edition, ids: &str| -> Vec<usize> {
        db.begin(edition);
        let line = format!("XREADGROUP GROUP g c STREAMS s t {ids}");
        let Reply::Named(streams) = execute(db, at(2, 2), &args(&line)) else { panic!("{line}") };
        let len = |it: &Reply| if let Reply::Array(all) = it { all.len() } else { 0 };
        streams.iter().map(|(_, entries)| len(entries)).collect()
    };
    assert_eq!(given(&mut db.clone(), Edition::Twelfth, "> >"), [40_000, 40_000]);
    assert_eq!(given(&mut db, Edition::Thirteenth, "> >"), [40_000, 25_536]);
    assert!(db.has_done_enough(), "what is behind it in a pipeline takes another entry");
    assert_eq!(given(&mut db, Edition::Thirteenth, "> >"), [14_464], "none is passed over");
    assert_eq!(given(&mut db, Edition::Thirteenth, "0 0"), [40_000, 25_536]);
}
