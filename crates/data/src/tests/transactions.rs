//! Transactions whose replies are too long together.

use super::{args, at};
use crate::transaction::{SHORT, SPARED};
use crate::{Db, LONGEST_REPLY, Transaction, execute};
use stdx::{Edition, Mutant, Planted, Prng};
use wire::resp::{Args, Reply};

const MAX_VALUE: usize = 1 << 20;
const LONGEST: usize = MAX_VALUE + LONGEST_REPLY;
/// Bytes of what must not be lost. Each is one letter again and again.
const PRECIOUS: usize = 2_000;
const LETTERS: &[u8] = b"ABCDEFGHIJKLMNO";

/// Each shows all that it removes.
const TAKERS: &str = "LPOP l, RPOP l, LPOP l 2, BLPOP l 0, BRPOP l 0, LMPOP 1 l RIGHT COUNT 2, \
    BLMPOP 0 1 l LEFT, SPOP s, SPOP s 2, ZPOPMIN z, ZPOPMAX z 2, BZPOPMIN z 0, ZMPOP 1 z MAX, \
    GETDEL v, GETSET v x, SET v x GET, GETEX v PXAT 1, XREADGROUP GROUP g c NOACK COUNT 1 STREAMS x >, \
    XREADGROUP GROUP g c NOACK STREAMS x >, LRANGE l 0 -1; DEL l, LRANGE l 0 1; LTRIM l 2 -1, \
    LINDEX l 0; LTRIM l 1 -1, SORT l ALPHA; UNLINK l, SMEMBERS s; DEL s, \
    ZRANGE z 0 0; ZREMRANGEBYRANK z 0 0, HGETALL h; DEL h, HMGET h 0 1; HDEL h 0 1, \
    GET v; SET v x, MGET v; DEL v, XRANGE x - +; DEL x, XREAD STREAMS x 0; DEL x";
const SHOW_ALL: &str = "LRANGE l 0 -1; SMEMBERS s; ZRANGE z 0 -1; HGETALL h; GET v; \
    XREADGROUP GROUP g c STREAMS x >";

fn commands(lines: &str) -> impl Iterator<Item = Args> {
    lines.split("; ").map(args)
}

/// As a node runs it.
fn exec(db: &mut Db, edition: Edition, commands: &[Args]) -> Reply {
    db.begin(edition);
    let commands = commands.iter().map(|args| (at(5, 5), args));
    Transaction::execute(db, commands, execute).unwrap_or_else(|it| it)
}

fn filled() -> Db {
    let mut db = Db::new(MAX_VALUE);
    let mut letters = LETTERS.iter();
    let heads =
        [("RPUSH l", 3), ("SADD s", 3), ("ZADD z #", 3), ("HSET h #", 2), ("XADD x * f", 3)];
    for (head, count) in heads.into_iter().chain([("SET v", 1)]) {
        for (n, letter) in letters.by_ref().take(count).enumerate() {
            let (head, bytes) = (args(&head.replace('#', &n.to_string())), [*letter; PRECIOUS]);
            execute(&mut db, at(1, 1), &head.iter().chain([&bytes[..]]).collect());
        }
    }
    execute(&mut db, at(1, 1), &args("XGROUP CREATE x g 0"));
    execute(&mut db, at(1, 1), &args(&format!("SETRANGE ballast {} x", MAX_VALUE - 1)));
    db
}

/// `commands`, behind others whose replies leave them so much `room` beside what is set aside for each.
fn cramped(room: usize, commands: impl Iterator<Item = Args>) -> Vec<Args> {
    let (commands, around) = (commands.collect::<Vec<_>>(), Reply::Null.weight());
    let bytes = LONGEST - around - room - SHORT * commands.len().min(SPARED);
    let (whole, rest) = (bytes / (MAX_VALUE + around), bytes % (MAX_VALUE + around));
    let part = args(&format!("GETRANGE ballast 1 {}", rest - around));
    [vec![args("GET ballast"); whole], vec![part], commands].concat()
}

fn letters(reply: &Reply) -> Vec<u8> {
    match reply {
        Reply::Bulk(bytes) if bytes.len() == PRECIOUS => vec![bytes[0]],
        Reply::Array(all) | Reply::Set(all) => all.iter().flat_map(letters).collect(),
        Reply::Map(all) | Reply::Pairs(all) | Reply::Named(all) => {
            all.iter().flat_map(|(one, other)| [one, other]).flat_map(letters).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether something is neither in the reply, nor to be had afterwards.
fn loses(db: &Db, edition: Edition, transaction: &[Args]) -> bool {
    let db = &mut db.clone();
    let reply = exec(db, edition, transaction);
    assert!(reply.weight() <= LONGEST);
    let left = exec(db, edition, &commands(SHOW_ALL).collect::<Vec<_>>());
    let seen = [letters(&reply), letters(&left)].concat();
    !LETTERS.iter().all(|letter| seen.contains(letter))
}

/// How many of some transactions do: each taker alone, then several, around the last bytes of the reply.
fn losses(edition: Edition, planted: Planted) -> usize {
    let (mut db, mut prng) = (filled(), Prng::new(1));
    db.plant(planted);
    let takers: Vec<&str> = TAKERS.split(", ").collect();
    let mut all: Vec<(usize, String)> = Vec::new();
    for room in [0, PRECIOUS - 100, PRECIOUS + 600] {
        all.extend(takers.iter().map(|it| (room, (*it).to_owned())));
    }
    for _ in 0..200 {
        let mut some: Vec<&str> = (0..6).map(|_| *prng.pick(&takers)).collect();
        some.push("GET ballast");
        all.push((prng.index(6 * PRECIOUS), some.join("; ")));
    }
    all.iter().filter(|(room, lines)| loses(&db, edition, &cramped(*room, commands(lines)))).count()
}

#[test]
fn nothing_is_removed_that_is_not_shown() {
    assert_eq!(losses(Edition::Eighth, Planted::NONE), 0);
    assert!(losses(Edition::Seventh, Planted::NONE) > 200, "older logs mean what they did");
    for mutant in [Mutant::RoomForEach, Mutant::ChangeUnshown] {
        assert!(losses(Edition::Eighth, Planted::one(mutant)) > 20, "{mutant:?}");
    }
}

/// What is said to `lines` where so much `room` is left.
fn said(room: usize, lines: &str) -> Vec<Reply> {
    let all = cramped(room, commands(lines));
    let Reply::Array(mut replies) = exec(&mut filled(), Edition::Eighth, &all) else {
        panic!("{lines}")
    };
    replies.split_off(all.len() - commands(lines).count())
}

fn is_error(reply: &Reply, start: &str) -> bool {
    matches!(reply, Reply::Error(text) if text.starts_with(start))
}

#[test]
fn other_keys_are_written_and_short_replies_given() {
    let said = said(0, "GET v; LPOP l; INCR a; STRLEN v; DEL v; RPUSH l x; FLUSHDB; INCR a");
    assert_eq!(
        [&said[2], &said[3], &said[7]],
        [&Reply::Int(1), &Reply::int(PRECIOUS), &Reply::Int(2)]
    );
    assert!(is_error(&said[0], "ERR done, but the reply has 2008 bytes"));
    assert!(is_error(&said[1], "ERR the reply would have more than"));
    assert!(said[4..7].iter().all(|it| is_error(it, "ERR not done")), "{said:?}");
}

#[test]
fn what_fits_is_as_ever() {
    for (room, lines) in
        [(5 * PRECIOUS, "LRANGE l 0 -1; DEL l; GETDEL v"), (0, "RPUSH q 1; LPOP q")]
    {
        assert!(said(room, lines).iter().all(|it| !it.is_error()), "{lines}");
    }
}

#[test]
fn neither_fields_of_bits_nor_all_keys_go_unseen() {
    let reset = format!("BITFIELD v{}", " SET u8 0 0".repeat(100));
    assert!(is_error(&said(0, &reset)[0], "ERR the reply would have more than"));
    let said = said(0, &format!("SET {} 1; KEYS *; FLUSHDB", "k".repeat(PRECIOUS)));
    assert!(is_error(&said[2], "ERR not done"));
}

#[test]
fn a_long_error_is_still_one() {
    let said = said(0, &format!("XREADGROUP GROUP g c STREAMS x{} >", "é".repeat(400)));
    assert!(is_error(&said[0], "NOGROUP"), "{said:?}");
}

#[test]
fn what_was_popped_is_shown_however_many_refusals_follow() {
    let all = cramped(PRECIOUS + 600, core::iter::repeat_n(args("LPOP l"), 10 * SPARED));
    assert!(!loses(&filled(), Edition::Eighth, &all));
    let reply = exec(&mut filled(), Edition::Eighth, &all);
    assert!(matches!(reply, Reply::Array(it) if (SPARED..all.len()).contains(&it.len())));
}

#[test]
fn a_consumer_acknowledges_while_it_pages() {
    let said = said(PRECIOUS + 600, "XREADGROUP GROUP g c STREAMS x >; XACK x g 1-0");
    assert_eq!((letters(&said[0]).len(), &said[1]), (1, &Reply::Int(1)));
}

#[test]
fn streams_that_have_nothing_take_room_too() {
    let (mut db, name) = (filled(), "n".repeat(PRECIOUS - 1));
    execute(&mut db, at(1, 1), &args(&format!("XGROUP CREATE {name} g 0 MKSTREAM")));
    let line = format!("XREADGROUP GROUP g c NOACK STREAMS {name} x 0 >");
    assert!(!loses(&db, Edition::Eighth, &cramped(PRECIOUS, commands(&line))));
}

/// Else a transaction could ask for it a million times.
#[test]
fn what_is_made_in_vain_is_paid_for() {
    let mut db = filled();
    let fields = args(&format!("XADD y 2{}", " f v".repeat(50_000)));
    for args in commands("XADD y 1 f v; XGROUP CREATE y g 1").chain([fields]) {
        execute(&mut db, at(1, 1), &args);
    }
    for line in ["SRANDMEMBER s -50000", "XREAD STREAMS y 0", "XREADGROUP GROUP g c STREAMS y >"] {
        db.begin(Edition::Eighth);
        execute(&mut db, crate::Context { taken: LONGEST - SHORT, ..at(1, 1) }, &args(line));
        assert!(db.work().done() > 50_000 * 64, "{line}");
    }
}

#[test]
fn older_editions_say_if_not_all_was_done() {
    for (gets, start) in [(40, "ERR done,"), (40_000, "UNKNOWN")] {
        let reply = exec(&mut filled(), Edition::Seventh, &vec![args("GET ballast"); gets]);
        assert!(is_error(&reply, start), "{gets}");
    }
}

#[test]
fn a_value_that_no_reply_can_hold_any_more_stays() {
    let mut db = Db::new(2 * LONGEST_REPLY);
    execute(&mut db, at(1, 1), &args(&format!("SETRANGE v {LONGEST} x")));
    db.set_max_value(MAX_VALUE);
    db.begin(Edition::Eighth);
    assert!(execute(&mut db, at(1, 1), &args("GETDEL v")).is_error() && db.len() == 1);
}

#[test]
fn what_is_withheld_voids_a_rehearsal() {
    let mut db = filled();
    db.rehearse();
    exec(&mut db, Edition::Eighth, &cramped(0, commands("LPOP l")));
    assert!(db.work().is_spent());
}

#[test]
fn what_was_withheld_before_a_transaction_is_not_held_against_it() {
    for edition in [Edition::Eighth, Edition::Ninth] {
        let (mut db, both) = (filled(), [args("GET v"), args("DEL v")]);
        db.begin(edition);
        db.work().withhold();
        db.work().hinder(());
        let reply = Transaction::execute(&mut db, both.iter().map(|it| (at(5, 5), it)), execute);
        assert!(matches!(reply, Ok(Reply::Array(it)) if it[1] == Reply::Int(1)));
    }
}

#[test]
fn what_was_too_much_to_copy_is_not_deleted() {
    let copies = format!("HMGET h{}; DEL h", " 0".repeat(100_000));
    assert!(!loses(&filled(), Edition::Eighth, &commands(&copies).collect::<Vec<_>>()));
}

/// What the rules without a savepoint do in part.
const HALVED: &str = "SMEMBERS s; SUNIONSTORE s s new; DEL new, HGETALL h; HINCRBY h a -1; INCR b, \
    XREADGROUP GROUP g c STREAMS x >; XTRIM x MAXLEN 0, LRANGE l 0 -1; EVAL redis.call('del','l') 1 m, \
    EVAL return(redis.call('lpop','l',1)[1]:rep(2)) 1 l, SET n 1; LPOP v; SADD new y, \
    EVAL redis.call('xread','streams','x',0);redis.call('del','x') 1 x";

/// How many transactions are neither as on a twin with room for all, nor without a trace; and how many are that.
fn halved(planted: Planted) -> (usize, usize) {
    let (mut before, mut prng, mut counts) = (filled(), Prng::new(1), (0, 0));
    before.plant(planted);
    let lines: Vec<&str> = TAKERS.split(", ").chain(HALVED.split(", ")).collect();
    for _ in 0..400 {
        let some: Vec<&str> = (0..prng.range(1, 4)).map(|_| *prng.pick(&lines)).collect();
        let all = cramped(prng.index(6 * PRECIOUS), commands(&some.join("; ")));
        let (mut db, mut roomy) = (before.clone(), before.clone());
        roomy.set_max_value(2 * MAX_VALUE);
        let reply = exec(&mut db, Edition::Ninth, &all);
        if is_error(&reply, "EXECABORT Transaction taken back at ") && db.sum() == before.sum() {
            counts.1 += 1;
        } else if (exec(&mut roomy, Edition::Eighth, &all), roomy.sum()) != (reply, db.sum()) {
            counts.0 += 1;
        }
        db.check_all();
    }
    counts
}

#[test]
fn it_is_done_as_if_there_were_no_limit_or_not_at_all() {
    assert!(matches!(halved(Planted::NONE), (0, 100..300)));
    assert!(halved(Planted::one(Mutant::HalveTransaction)).0 > 100);
}

#[test]
fn each_limit_takes_a_transaction_back() {
    let many =
        |line: &str, times| (0..times).map(|n| format!("{line}{n}")).collect::<Vec<_>>().join("; ");
    for (lines, why) in [
        (many("COPY ballast ", 300), "COPY: OOM"),
        ("RPUSH l 1; SORT_NEAR l BY other:* STORE d".into(), "SORT: CROSSSLOT"),
        ("APPEND ballast x".into(), "APPEND: ERR string exceeds"),
        ("EVAL_RO return('x'):rep(1e12) 0".into(), "too much memory"),
        ("EVAL redis.call('del','v');return('x'):rep(1e12) 0".into(), "too much memory"),
        (["GETRANGE v 0 499"; 70_000].join("; "), "too long together"),
        (["SET ballast x NX GET"; 40].join("; "), "SET: ERR the reply"),
    ] {
        let (mut db, all) = (filled(), commands(&format!("DEL l; {lines}")).collect::<Vec<_>>());
        let Reply::Error(text) = exec(&mut db, Edition::Ninth, &all) else { panic!("{why}") };
        assert!(
            text.starts_with("EXECABORT") && text.contains(why) && !text.contains("stays"),
            "{text}"
        );
        assert_eq!(db.sum(), filled().sum(), "{why}");
    }
}

#[test]
fn behind_a_flush_each_reply_says_what_was_done() {
    let lines = "EVAL redis.call('flushdb');return('x'):rep(1e12) 0; SET a 1; \
        EVAL redis.call('del','a');return('x'):rep(1e12) 0; RPUSH q job; \
        EVAL return(redis.call('lpop','q'):rep(999)) 1 q; DEL q";
    let mut db = filled();
    let Reply::Array(said) = exec(&mut db, Edition::Ninth, &cramped(0, commands(lines))) else {
        panic!()
    };
    let said = format!("{:?}", &said[said.len() - 6..]);
    assert_eq!(["stays", "taken back", "not done"].map(|it| said.matches(it).count()), [1, 2, 1]);
    assert_eq!(db.len(), 2);
}

#[test]
fn a_bitmap_is_not_copied_for_a_few_bits() {
    let mut db = filled();
    let place = |db: &Db| db.entry(b"ballast").unwrap().string().unwrap().as_ptr();
    let (before, all) = (place(&db), [args("SETBIT ballast 7 1"), args("INCR n")]);
    exec(&mut db, Edition::Ninth, &all);
    assert_eq!(place(&db), before);
}

#[test]
fn errors_that_redis_has_too_take_nothing_back() {
    let lines = "GETDEL v; LPOP s; SETBIT b 4294967296 1; EVAL return{err='OOM'} 0; DEL l";
    let all: Vec<Args> = commands(lines).collect();
    let [now, before] = [Edition::Ninth, Edition::Eighth].map(|it| exec(&mut filled(), it, &all));
    assert_eq!(now, before);
}
