//! Two machines: one applies what it has rehearsed, the other runs every script itself.

use super::*;
use crate::proposal::{Outcome, Session};
use data::Db;
use stdx::{Edition, NodeId, Planted, Prng, WallClock};
use wire::resp::{Args, Reply};

/// Needs too much memory, at once.
const BURST: &str = "return ('x'):rep(1e12)";

fn machine() -> Machine {
    Machine::keyspace(Db::default(), Planted::NONE)
}

fn eval(script: &str) -> Args {
    ["EVAL", script, "0"].iter().collect()
}

fn batch(mut items: Vec<Item>) -> Operation {
    if items.iter().flat_map(Item::commands).any(data::script::is_script) {
        items.insert(0, Item::Caller(None));
    }
    Operation::Batch(items)
}

fn body(sequence: u64, operation: Operation) -> Body {
    let session = Session { node: NodeId(1), life: 1, sequence, low_water: 0 };
    Body { session: Some(session), epoch: 0, operation }
}

/// One round: each request as it was proposed, and as it is in the log.
fn round(leader: &mut Machine, bodies: &mut VecDeque<Body>, at: u64) -> Vec<(Proposal, Proposal)> {
    let (before, mut asked) = (leader.digest(), Vec::new());
    let waiters = leader.keys().unwrap().waiters.clone();
    let payloads = leader.rehearse(1, bodies, &mut |body| {
        let seed = Prng::new(at + asked.len() as u64).next_u64();
        asked.push(Proposal {
            stamp: WallClock(at * 10_000),
            seed,
            limit: 8 << 20,
            edition: Edition::NEWEST,
            body,
        });
        asked[asked.len() - 1].clone()
    });
    assert_eq!(leader.digest(), before, "a rehearsal has left a trace");
    assert_eq!(leader.keys().unwrap().waiters, waiters);
    leader.keys().unwrap().db.check_all();
    let logged = payloads.iter().map(|payload| seal::open(1, payload, Planted::NONE).unwrap());
    asked.into_iter().zip(logged).collect()
}

fn command(prng: &mut Prng) -> Args {
    const PLAIN: [&str; 8] = [
        "INCR n",
        "SET t 1 PX 15",
        "SADD s a b c d e f",
        "SPOP s",
        "RPUSH q x",
        "DEL n t",
        "GET n",
        "FLUSHDB",
    ];
    const SCRIPTS: [&str; 8] = [
        "return redis.call('set','n',(redis.call('get','n') or 0) + 2)",
        "return {redis.call('spop','s'), redis.call('smembers','s'), math.random(1000)}",
        "return redis.call('rpush','q',redis.call('llen','q'))",
        "redis.call('append','t','x') return redis.call('pttl','t')",
        "redis.call('incr','n') return redis.call('lpush','n',1)",
        "for i=1,200 do redis.call('hset','h',math.random(2000),i) end return redis.call('hlen','h')",
        "redis.call('publish','c',redis.call('dbsize')) return redis.call('keys','*')",
        "redis.call('flushdb') return redis.call('dbsize')",
    ];
    if prng.chance(1, 40) {
        return eval(&format!("pcall(function() {} end) {BURST}", prng.pick(&SCRIPTS)));
    }
    let of = if prng.chance(1, 10) { 8 } else { 7 };
    let which = prng.index(of);
    if prng.chance(1, 2) { eval(SCRIPTS[which]) } else { PLAIN[which].split(' ').collect() }
}

fn operation(prng: &mut Prng, db: &Db) -> Operation {
    let commands: Vec<Args> = (0..prng.range(1, 3)).map(|_| command(prng)).collect();
    match prng.below(12) {
        0 => Operation::Wait { args: "BLPOP q 0.05".split(' ').collect(), over: Vec::new() },
        1 => Operation::Fence { name: "other".into(), epoch: 1 },
        2 | 3 => {
            let watches = vec![(Bytes::from(&b"t"[..]), db.modified(b"t", 0))];
            batch(vec![Item::Exec { watches, commands }])
        }
        4 => batch(commands.into_iter().map(Item::Command).collect()).without_room(),
        _ => batch(commands.into_iter().map(Item::Command).collect()),
    }
}

#[test]
fn effects_do_what_their_scripts_would() {
    let (mut replaced, mut kept) = (0, 0);
    for seed in 0..40 {
        let prng = &mut Prng::new(seed);
        let (mut leader, mut twin, mut bodies) = (machine(), machine(), VecDeque::new());
        for at in 1..60 {
            for number in 0..prng.range(1, 5) {
                let body = body(10 * at + number, operation(prng, &twin.keys().unwrap().db));
                bodies.extend(vec![body; if prng.chance(1, 10) { 2 } else { 1 }]);
            }
            for (asked, logged) in round(&mut leader, &mut bodies, at) {
                let is_replaced = asked.body != logged.body;
                replaced += usize::from(is_replaced);
                kept += usize::from(logged.body.operation.has_scripts());
                let index = leader.applied() + 1;
                let expected = twin.apply(index, if is_replaced { &asked } else { &logged });
                assert_eq!(leader.apply(index, &logged), expected, "seed {seed}: {asked:?}");
                assert_eq!(leader.take_published(), twin.take_published(), "seed {seed}");
                assert_eq!(leader.take_news(), twin.take_news(), "seed {seed}");
                assert_eq!(leader.digest(), twin.digest(), "seed {seed}: {asked:?}");
            }
        }
    }
    assert!(replaced > 3_000 && kept > 100, "{replaced} replaced, {kept} kept");
}

#[test]
fn what_is_too_much_to_rehearse_goes_as_text_and_ends_the_round() {
    for script in [
        "pcall(function() for i=1,3e6 do end end) return 7",
        "for i=1,40 do redis.pcall('set','k',('x'):rep(1e5)) end return 7",
        "redis.call('flushdb') return 7",
    ] {
        let both = [script, "return 8"].map(|it| batch(vec![Item::Command(eval(it))]));
        let mut bodies = (1..).zip(both).map(|(number, it)| body(number, it)).collect();
        let mut leader = machine();
        let [(asked, logged)] = &round(&mut leader, &mut bodies, 1)[..] else { panic!("{script}") };
        assert_eq!((&asked.body, bodies.len()), (&logged.body, 1), "{script}");
        let replies = vec![Reply::Pairs(Vec::new()), Reply::Int(7)];
        assert_eq!(leader.apply(1, logged), Outcome::Done(replies), "{script}");
    }
}

#[test]
fn no_script_is_rehearsed_on_what_another_has_taken_back() {
    for (planted, seen) in [(Planted::NONE, 0), (Planted::one(Mutant::BuildOnUndone), 1)] {
        let both = [&format!("redis.call('incr','n') {BURST}"), "return redis.call('exists','n')"];
        let asked = body(1, batch(both.map(|it| Item::Command(eval(it))).into()));
        let mut leader = machine();
        leader.keys_mut().unwrap().db.plant(planted);
        let (_, logged) = round(&mut leader, &mut [asked].into(), 1).remove(0);
        let Outcome::Done(replies) = leader.apply(1, &logged) else { panic!("not done") };
        assert_eq!(replies[2], Reply::Int(seen));
    }
}

#[test]
fn a_transaction_that_is_taken_back_publishes_nothing() {
    let commands = vec![eval("redis.call('publish','c','m')"), eval(BURST)];
    let asked = body(1, batch(vec![Item::Exec { watches: Vec::new(), commands }]));
    let mut leader = machine();
    let (_, logged) = round(&mut leader, &mut [asked].into(), 1).remove(0);
    leader.apply(1, &logged);
    assert!(leader.take_published().is_empty());
}

/// An entry that no replica could read would end the group.
#[test]
fn the_deepest_reply_can_be_read_from_the_log() {
    for depth in 10..20 {
        let commands = vec![eval(&format!("local t=1 for i=1,{depth} do t={{t}} end return t"))];
        let asked = body(1, batch(vec![Item::Exec { watches: Vec::new(), commands }]));
        let round = round(&mut machine(), &mut [asked].into(), 1);
        assert_eq!(round[0].1.body.operation.has_scripts(), depth > 12, "else it is taken back");
    }
}

/// Copies of a string share their memory, so this takes little.
#[test]
fn an_entry_adds_only_so_much() {
    let words = |line: &str| line.split(' ').collect::<Args>();
    let copies: Vec<Args> = (0..50).map(|to| words(&format!("COPY k {to}"))).collect();
    let script = "for i=1,50 do redis.pcall('copy','k',i) end";
    for (items, keys) in [
        (copies.iter().cloned().map(Item::Command).collect(), 5),
        (vec![Item::Exec { watches: Vec::new(), commands: copies }], 1),
        (vec![Item::Command(eval(script)), Item::Command(words("DEL k"))], 35),
    ] {
        let items = [vec![Item::Command(words("SETRANGE k 8000000 x"))], items].concat();
        let (mut leader, mut twin, mut old) = (machine(), machine(), machine());
        let (asked, logged) = round(&mut leader, &mut [body(1, batch(items))].into(), 1).remove(0);
        assert_eq!(leader.apply(1, &logged), twin.apply(1, &asked));
        assert_eq!((leader.sum(), leader.keys().unwrap().db.len()), (twin.sum(), keys));
        old.apply(1, &Proposal { edition: Edition::First, ..asked });
        assert!(old.keys().unwrap().db.len() >= 50);
    }
}

/// The replies to a batch, on a state where `long` has 8 MiB, a key 4 KiB, and `n` is absent; and what `n` is then.
fn costly(items: Vec<Item>) -> (Vec<Reply>, Vec<Reply>) {
    let line = |it: &str| vec![Item::Command(it.split(' ').collect())];
    let (long, key) =
        (line("SETRANGE long 8388607 x"), line(&format!("INCR {}", "k".repeat(4096))));
    let (mut leader, mut all) = (machine(), Vec::new());
    for (index, items) in (1..).zip([long, key, items, line("INCRBY n 0")]) {
        let (asked, logged) =
            round(&mut leader, &mut [body(index, batch(items))].into(), 1).remove(0);
        let mut twin = leader.clone();
        let Outcome::Done(replies) = leader.apply(index, &logged) else { panic!("not done") };
        twin.apply(index, &asked);
        assert_eq!(leader.digest(), twin.digest());
        all.push(replies);
    }
    (all.remove(2), all.remove(2))
}

#[test]
fn a_pipeline_of_scripts_that_never_end_takes_an_entry_for_each() {
    let (replies, n) =
        costly(vec![Item::Command(eval("redis.call('incr','n') while 1 do end")); 3]);
    assert_eq!((replies.len(), n), (2, vec![Reply::Int(0)]));
}

#[test]
fn a_script_ends_when_what_it_calls_is_too_much_work() {
    let calls = "\nredis.call('incr','n') redis.pcall('keys',p)".repeat(20);
    let script = format!("local p = '*[x]'..('p'):rep(2^17) {calls}");
    let (replies, n) = costly(vec![Item::Command(eval(&script))]);
    let after_sixteen = "line 18: the commands that it calls are too much work";
    assert!(matches!(&replies[1], Reply::Error(it) if it.contains(after_sixteen)), "{replies:?}");
    assert_eq!(n, [Reply::Int(0)]);
}

#[test]
fn a_transaction_says_where_it_was_too_much_work() {
    let exec = |first: &[&str], read: &str, times| {
        let lines = [first, &["INCR n", read].repeat(times)].concat();
        let commands = lines.iter().map(|it| it.split(' ').collect()).collect();
        costly(vec![Item::Exec { watches: Vec::new(), commands }])
    };
    let (replies, n) = exec(&[], &format!("KEYS *[x]{}", "p".repeat(1 << 17)), 20);
    assert!(
        matches!(&replies[0], Reply::Error(it) if it.contains("back at KEYS: ERR too much work"))
    );
    assert_eq!(n, [Reply::Int(0)]);
    // A flush is not taken back.
    let (replies, n) = exec(&["FLUSHDB", "SETRANGE long 8388607 x"], "GET long", 5_000);
    let [Reply::Array(each)] = &replies[..] else { panic!("{replies:?}") };
    assert_eq!((&each[8_190], &n[0]), (&Reply::Int(4_095), &Reply::Int(4_095)));
    assert!(each[8_191..].iter().all(Reply::is_error));
}

/// As an effect it would have room, and be done.
#[test]
fn a_write_that_was_too_much_work_is_no_effect() {
    let keys = ["KEYS", &format!("*[x]{}", "p".repeat(2_075_000))].iter().collect();
    let merge = ["PFMERGE", "n"].into_iter().chain(["p"; 9_000]).collect();
    let commands = vec![eval("redis.call('pfadd','p')"), keys, merge];
    let (replies, n) = costly(vec![Item::Exec { watches: Vec::new(), commands }]);
    assert!(matches!(&replies[1], Reply::Error(it) if it.contains("taken back at PFMERGE")));
    assert_eq!(n, [Reply::Int(0)]);
}

#[test]
fn a_watch_waits_until_the_log_says_that_its_key_is_due() {
    let mut machine = machine();
    let set = body(1, batch(vec![Item::Command("SET t 1 PX 15".split(' ').collect())]));
    let (_, logged) = round(&mut machine, &mut [set].into(), 1).remove(0);
    machine.apply(1, &logged);
    let watch = body(2, Operation::Modified(vec![Bytes::from(&b"t"[..])]));
    let mut at = |micros| machine.read(WallClock(micros), 0, crate::LEVEL, &watch, 0);
    assert!(at(20_000).is_ok() && matches!(at(30_000), Err(crate::machine::NotYet::Due)));
}
