//! Random commands that make sense, from patterns of one line each. Also compiled into `oracles/redis-server`, which
//! sends the same commands to Redis.

use stdx::Prng;
use wire::resp::Args;

/// `{a|b}` is one of several, `[..]` may be there, `<..>` is there some times. A word of one letter stands for
/// something of its kind (see `word`); others are written as they are.
const PATTERNS: &[&str] = &[
    "HSET h <f v>",
    "HSET h f v",
    "HMSET h <f v>",
    "HSETNX h f v",
    "HDEL h f [f] [f]",
    "HINCRBY h f i",
    "HSET g f d",
    "HINCRBYFLOAT g f d",
    "{HGET|HSTRLEN} g f",
    "HGET h f",
    "HMGET h f f f",
    "HEXISTS h f",
    "HSTRLEN h f",
    "HLEN h",
    "{HGETALL|HKEYS|HVALS} h",
    "HSCAN h 0 [MATCH p] COUNT 100000",
    "HRANDFIELD h [c]",
    "HRANDFIELD h c WITHVALUES",
    "SADD e <m>",
    "SADD e m [m]",
    "SADD e {1|2|3|4|5|600|-7}",
    "SREM e m [m] [m]",
    "SISMEMBER e m",
    "SMISMEMBER e m m m",
    "{SCARD|SMEMBERS} e",
    "SMOVE e e m",
    "SPOP e [c]",
    "SRANDMEMBER e [c]",
    "SSCAN e 0 [MATCH p] COUNT 100000",
    "{SINTER|SUNION|SDIFF} e e [e]",
    "{SINTERSTORE|SUNIONSTORE|SDIFFSTORE} e e e [e]",
    "SINTERCARD 2 e e [LIMIT c]",
    "ZADD z <s m>",
    "ZADD z [{NX|XX}] [{GT|LT}] [CH] s m [s m]",
    "ZADD z [{NX|XX|GT|LT}] [CH] INCR s m",
    "ZINCRBY z s m",
    "ZREM z m [m] [m]",
    "{ZSCORE|ZRANK|ZREVRANK} z m",
    "ZMSCORE z m m",
    "ZCARD z",
    "{ZCOUNT|ZREMRANGEBYSCORE} z b b",
    "{ZLEXCOUNT|ZREMRANGEBYLEX} y x x",
    "ZADD y <0 m>",
    "ZRANGE z i i [REV] [WITHSCORES]",
    "ZRANGE z b b BYSCORE [REV] [LIMIT c c] [WITHSCORES]",
    "ZRANGE y x x BYLEX [REV] [LIMIT c c]",
    "ZRANGESTORE z z i i [REV]",
    "ZRANGESTORE z z b b BYSCORE [LIMIT c c]",
    "ZREVRANGE z i i [WITHSCORES]",
    "{ZRANGEBYSCORE|ZREVRANGEBYSCORE} z b b [WITHSCORES] [LIMIT c c]",
    "{ZRANGEBYLEX|ZREVRANGEBYLEX} y x x [LIMIT c c]",
    "ZREMRANGEBYRANK z i i",
    "{ZPOPMIN|ZPOPMAX} z [c]",
    "ZMPOP 2 z z {MIN|MAX} [COUNT c]",
    "ZRANDMEMBER z [c]",
    "ZRANDMEMBER z c WITHSCORES",
    "ZSCAN z 0 [MATCH p] COUNT 100000",
    "{ZUNION|ZINTER} 2 z {z|e} [WEIGHTS c d] [AGGREGATE {SUM|MIN|MAX}] [WITHSCORES]",
    "{ZUNIONSTORE|ZINTERSTORE} z 2 z {z|e} [WEIGHTS c d] [AGGREGATE {SUM|MIN|MAX}]",
    "ZDIFF 2 z {z|e} [WITHSCORES]",
    "ZDIFFSTORE z 2 z {z|e}",
    "ZINTERCARD 2 z {z|e} [LIMIT c]",
    "{LPUSH|RPUSH} l <v>",
    "{LPUSH|RPUSH|LPUSHX|RPUSHX} l v [v]",
    "{LPOP|RPOP} l [c]",
    "LLEN l",
    "LRANGE l i i",
    "LINDEX l i",
    "LSET l i v",
    "LREM l i v",
    "LTRIM l i i",
    "LINSERT l {BEFORE|AFTER} v v",
    "LPOS l v [RANK i] [COUNT c] [MAXLEN c]",
    "LMOVE l l {LEFT|RIGHT} {LEFT|RIGHT}",
    "RPOPLPUSH l l",
    "LMPOP 2 l l {LEFT|RIGHT} [COUNT c]",
    "SETBIT k o {0|1}",
    "GETBIT k o",
    "BITCOUNT k [i i [{BIT|BYTE}]]",
    "BITPOS k {0|1} [i [i [{BIT|BYTE}]]]",
    "BITOP {AND|OR|XOR} k k k [k]",
    "BITOP NOT k k",
    "BITFIELD k [OVERFLOW {WRAP|SAT|FAIL}] {GET w o|SET w o i|INCRBY w o i} {GET w o|INCRBY w o i}",
    "BITFIELD_RO k GET w o",
    "OBJECT {ENCODING|REFCOUNT} {h|e|z|l}",
    "SORT {e|l|z} ALPHA [DESC] [LIMIT c c]",
    "SORT {e|l|z} [ALPHA] [STORE l]",
    "LCS k k [{LEN|IDX}] [MINMATCHLEN c] [WITHMATCHLEN]",
    "SET k v [{NX|XX}] [GET]",
    "{GET|STRLEN|GETDEL} k",
    "APPEND k v",
    "INCRBY k i",
    "SETRANGE k c v",
    "GETRANGE k i i",
    "MGET k a k",
    "{TYPE|EXISTS|DEL|PERSIST|TTL} a",
    "{RENAME|RENAMENX} a a",
    "COPY a a [REPLACE]",
    // Not where strings are read and changed: the bytes of an estimate differ from Redis' (docs/compatibility.md).
    "PFADD {log0|log1|log2} [<m>]",
    "PFCOUNT {log0|log1|log2|k} [log1]",
    "PFMERGE {log2|log3} log0 [log1]",
    "GEOADD places [{NX|XX}] [CH] d d m [d d m]",
    "GEOHASH places m m",
    "GEODIST places m m [{km|mi}]",
    "GEOSEARCH places FROMLONLAT 1.234 2.345 {BYRADIUS 700|BYBOX 900 600} km ASC [WITHDIST] [WITHHASH]",
    "ZREM places m m",
    "DBSIZE",
    "RESTORE a {0|i} v [{REPLACE|ABSTTL|FREQ c|IDLETIME i}] [{REPLACE|FREQ i|IDLETIME c}]",
];

/// Those for streams. Redis removes entries in groups after `~`, which fall as ours do where nothing else was removed.
const STREAMS: &[&str] = &[
    "XADD t * <f v>",
    "XADD t * f v",
    "XADD t [NOMKSTREAM] [MAXLEN c] * f v",
    "XADD t [MAXLEN = c] {*|q|1-*|3-*} f v",
    "XADD t [MINID q] * f v f v",
    "XADD r [MAXLEN ~ c] * ff vv",
    "XADD r * ff vv",
    "XADD r * ff vv",
    "XTRIM r {MAXLEN|MINID} ~ c [LIMIT c]",
    "XLEN {t|r}",
    "{XRANGE|XREVRANGE} t j j [COUNT c]",
    "XDEL t q [q] [q]",
    "XTRIM t {MAXLEN|MINID} [=] c",
    "XTRIM t MINID q",
    "XSETID t q [ENTRIESADDED c] [MAXDELETEDID q]",
    "XREAD [COUNT c] STREAMS t q",
    "XREAD [COUNT c] STREAMS t t q {q|$}",
    "XGROUP CREATE t n {q|0|$} [MKSTREAM] [ENTRIESREAD c]",
    "XGROUP CREATE t n 0 MKSTREAM",
    "XGROUP SETID t n {q|0|$} [ENTRIESREAD c]",
    "XGROUP {CREATECONSUMER|DELCONSUMER} t n u",
    "XGROUP DESTROY t n",
    "XREADGROUP GROUP n u [COUNT c] [NOACK] STREAMS t >",
    "XREADGROUP GROUP n u COUNT c STREAMS t >",
    "XREADGROUP GROUP n u STREAMS t t > >",
    "XREADGROUP GROUP n u [COUNT c] STREAMS t {q|0}",
    "XACK t n q q q",
    "XPENDING t n",
    "XPENDING t n j j c [u]",
    "XPENDING t n IDLE 0 - + c",
    "XCLAIM t n u 0 q [q] [RETRYCOUNT c] [FORCE] [JUSTID] [LASTID q]",
    "XCLAIM t n u 0 q q q",
    "XAUTOCLAIM t n u 0 {q|0} [COUNT c] [JUSTID]",
    "XINFO STREAM t",
    "XINFO STREAM t FULL [COUNT c]",
    "XINFO GROUPS t",
    "XINFO CONSUMERS t n",
    "{DEL|TYPE} t",
    "{COPY|RENAME} t t",
];

/// How many fields and members there are: few, so that commands meet, or many, so that collections grow large.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload {
    /// Different fields, members and elements.
    pub(crate) names: u64,
    /// Keys of each type.
    pub(crate) keys: u64,
    /// How often in a hundred a key of another type is taken, or an argument makes no sense.
    pub(crate) wrong: u64,
}

impl Workload {
    /// The next command.
    pub(crate) fn command(&self, prng: &mut Prng) -> Args {
        let nth = prng.index(PATTERNS.len() + STREAMS.len());
        self.of(PATTERNS.get(nth).unwrap_or_else(|| &STREAMS[nth - PATTERNS.len()]), prng)
    }

    /// The next command for streams.
    pub(crate) fn of_streams(&self, prng: &mut Prng) -> Args {
        let pattern = *prng.pick(STREAMS);
        self.of(pattern, prng)
    }

    fn of(&self, pattern: &str, prng: &mut Prng) -> Args {
        let mut words = Vec::new();
        self.expand(pattern, prng, &mut words);
        words.iter().collect()
    }

    fn expand(&self, pattern: &str, prng: &mut Prng, into: &mut Vec<String>) {
        let mut rest = pattern;
        while let Some(first) = rest.chars().next() {
            let close = match first {
                ' ' => {
                    rest = &rest[1..];
                    continue;
                }
                '{' => '}',
                '[' => ']',
                '<' => '>',
                _ => ' ',
            };
            let end = end(rest, first, close);
            let part = &rest[..end];
            rest = &rest[(end + usize::from(close != ' ')).min(rest.len())..];
            match first {
                '{' => {
                    let choices: Vec<&str> = part[1..].split('|').collect();
                    let choice = *prng.pick(&choices);
                    self.expand(choice, prng, into);
                }
                '[' if prng.chance(1, 2) => self.expand(&part[1..], prng, into),
                '[' => {}
                '<' => {
                    let most = if self.names > 100 { 60 } else { 4 };
                    (0..prng.range(1, most)).for_each(|_| self.expand(&part[1..], prng, into));
                }
                _ => into.push(self.word(part, prng)),
            }
        }
    }

    fn word(&self, part: &str, prng: &mut Prng) -> String {
        let wrong = prng.chance(self.wrong, 100);
        let float = |prng: &mut Prng| format!("{}", prng.range(0, 80) as f64 / 4.0 - 10.0);
        let name = |prng: &mut Prng| match prng.below(self.names) {
            7 => format!("{}7", "long".repeat(20)),
            n if n % 2 == 0 => n.to_string(),
            n => format!("n{n}"),
        };
        match part {
            "h" | "g" | "e" | "z" | "y" | "l" | "k" | "a" | "t" | "r" => {
                // Not `y`, whose members must all have one score: of others no order by member is promised. Nor `g`:
                // sums of large floats show how many bits Redis adds with.
                let types = ["h", "e", "z", "l", "k", "t"];
                let other = part == "a" || (wrong && !matches!(part, "y" | "g" | "r"));
                let of = if other { *prng.pick(&types) } else { part };
                format!("{of}{}", prng.below(self.keys))
            }
            "d" | "s" if wrong => String::from(*prng.pick(&["", "x", "inf", "-inf", "1,5", " 1"])),
            _ if wrong && part.len() == 1 && part != "0" => {
                String::from(*prng.pick(&["", "-1", "x", "0", "inf", "(5", "9223372036854775807"]))
            }
            "f" | "m" | "v" => name(prng),
            "i" => prng.range(0, self.names).wrapping_sub(self.names / 2).cast_signed().to_string(),
            "c" => prng.below(self.names / 4 + 2).to_string(),
            "d" | "s" => float(prng),
            "b" => match prng.below(8) {
                0 => String::from("-inf"),
                1 => String::from("+inf"),
                2 | 3 => format!("({}", float(prng)),
                _ => float(prng),
            },
            "x" => match prng.below(6) {
                0 => String::from("-"),
                1 => String::from("+"),
                n => format!("{}{}", if n < 4 { '[' } else { '(' }, name(prng)),
            },
            "o" => format!("{}{}", prng.pick(&["", "", "#"]), prng.below(70)),
            "w" => format!("{}{}", prng.pick(&["i", "u"]), prng.range(1, 64)),
            "q" => match prng.below(12) {
                0 => prng.below(4).to_string(),
                _ => format!("{}-{}", prng.pick(&[1, 1, 1, 2, 3]), prng.below(self.names)),
            },
            "j" => match prng.below(5) {
                0 => String::from("-"),
                1 => String::from("+"),
                n => format!("{}{}", if n == 2 { "(" } else { "" }, self.word("q", prng)),
            },
            "n" => format!("group{}", prng.below(2)),
            "u" => format!("user{}", prng.below(3)),
            "p" => String::from(*prng.pick(&["*", "n*", "*1", "?", "[1-4]*"])),
            word => String::from(word),
        }
    }
}

/// Where the part that begins with `open` ends.
fn end(text: &str, open: char, close: char) -> usize {
    let mut depth = 0;
    for (i, c) in text.char_indices() {
        if close == ' ' {
            if c == ' ' {
                return i;
            }
        } else if c == open {
            depth += 1;
        } else if c == close {
            depth -= 1;
            if depth == 0 {
                return i;
            }
        }
    }
    text.len()
}
