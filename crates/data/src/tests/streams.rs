//! Streams against the most obvious model there is, and what is particular to them.

use super::{args, at, run};
use crate::{Db, Stream, execute};
use std::collections::BTreeMap;
use stdx::{Edition, Mutant, Planted, Prng};
use wire::resp::Reply;
use wire::{decode_all, encode};

type Id = (u64, u64);

/// One stream with one group.
#[derive(Debug, Default)]
struct Twin {
    entries: BTreeMap<Id, String>,
    last: Id,
    /// What the group has had.
    read: Id,
    /// Who has to acknowledge what.
    owners: BTreeMap<Id, String>,
}

fn name(id: &Id) -> Reply {
    Reply::bulk(format!("{}-{}", id.0, id.1))
}

fn entry((id, value): (&Id, &String)) -> Reply {
    Reply::Array(vec![name(id), Reply::Array(vec![Reply::bulk("f"), Reply::bulk(value)])])
}

fn id(text: &str) -> Id {
    let (ms, seq) = text.split_once('-').unwrap();
    (ms.parse().unwrap(), seq.parse().unwrap())
}

impl Twin {
    fn run(&mut self, line: &str, now: u64) -> Reply {
        let words: Vec<&str> = line.split(' ').collect();
        let old =
            "ERR The ID specified in XADD is equal or smaller than the target stream top item";
        match words[0] {
            "xadd" => {
                let new = match words[2] {
                    "*" if now > self.last.0 => (now, 0),
                    "*" => (self.last.0, self.last.1 + 1),
                    text => id(text),
                };
                if new <= self.last {
                    return Reply::err(old);
                }
                self.entries.insert(new, words[4].into());
                self.last = new;
                name(&new)
            }
            "xdel" => Reply::int(i64::from(self.entries.remove(&id(words[2])).is_some())),
            "xtrim" => {
                let surplus = self.entries.len().saturating_sub(words[3].parse().unwrap());
                (0..surplus).for_each(|_| _ = self.entries.pop_first());
                Reply::int(surplus)
            }
            "xlen" => Reply::int(self.entries.len()),
            "xrange" => {
                let (from, to) = (id(words[2]), id(words[3]));
                let within = self.entries.iter().filter(|(id, _)| (from..=to).contains(*id));
                Reply::Array(within.map(entry).collect())
            }
            "xreadgroup" => {
                let new = self.entries.iter().filter(|(id, _)| **id > self.read);
                let new: Vec<_> = new.take(words[5].parse().unwrap()).collect();
                let Some((last, _)) = new.last() else { return Reply::NullArray };
                self.read = **last;
                self.owners.extend(new.iter().map(|(id, _)| (**id, words[3].into())));
                let entries = new.into_iter().map(entry).collect();
                Reply::Named(vec![(Reply::bulk("s"), Reply::Array(entries))])
            }
            "xack" => Reply::int(i64::from(self.owners.remove(&id(words[3])).is_some())),
            "xclaim" => {
                let id = id(words[5]);
                let claimed = self.entries.contains_key(&id) && self.owners.contains_key(&id);
                self.owners.remove(&id);
                if claimed {
                    self.owners.insert(id, words[3].into());
                }
                Reply::Array(claimed.then(|| name(&id)).into_iter().collect())
            }
            _ => {
                let owned = |user: &String| self.owners.values().filter(|one| *one == user).count();
                let mut users: Vec<&String> = self.owners.values().collect();
                users.sort();
                users.dedup();
                let pair = |user| {
                    let count = owned(user).to_string();
                    Reply::Array(vec![Reply::bulk(user), Reply::bulk(count)])
                };
                let all = users.into_iter().map(pair).collect();
                let end = |id: Option<(&Id, _)>| id.map_or(Reply::Null, |(id, _)| name(id));
                let ends = [
                    end(self.owners.first_key_value()),
                    end(self.owners.last_key_value()),
                    if self.owners.is_empty() { Reply::NullArray } else { Reply::Array(all) },
                ];
                Reply::Array([Reply::int(self.owners.len())].into_iter().chain(ends).collect())
            }
        }
    }
}

fn command(prng: &mut Prng, last: Id) -> String {
    let near = |prng: &mut Prng| {
        let ms = last.0.saturating_sub(prng.below(3));
        format!("{ms}-{}", prng.below(last.1 + 2))
    };
    let user = prng.below(3);
    match prng.below(13) {
        0..=2 => format!("xadd s * f {}", prng.below(100)),
        3 => format!("xadd s {}-{} f x", last.0 + prng.below(6), prng.below(3)),
        4 => format!("xdel s {}", near(prng)),
        5 if prng.chance(1, 5) => format!("xtrim s maxlen {}", prng.below(30)),
        5 => String::from("xlen s"),
        6 => format!("xrange s {} {}", near(prng), near(prng)),
        7 | 8 => format!("xreadgroup group g u{user} count {} streams s >", prng.range(1, 6)),
        9 => format!("xack s g {}", near(prng)),
        10 | 11 => format!("xclaim s g u{user} 0 {} justid", near(prng)),
        _ => String::from("xpending s g"),
    }
}

/// The first difference in a reply, if there is one.
fn difference(planted: Planted, seed: u64) -> Option<String> {
    let (mut prng, mut db, mut twin) = (Prng::new(seed), Db::default(), Twin::default());
    db.plant(planted);
    execute(&mut db, at(1, 1), &args("xgroup create s g 0 mkstream"));
    let mut now = 1;
    for index in 2..1_500 {
        now += u64::from(prng.chance(1, 4));
        let line = command(&mut prng, twin.last);
        let expected = twin.run(&line, now);
        let reply = execute(&mut db, at(now, index), &args(&line));
        if reply != expected {
            return Some(format!("seed {seed}, {index}: {line}\n {reply:?}\n {expected:?}"));
        }
    }
    db.check_all();
    None
}

#[test]
fn streams_do_what_the_obvious_model_does() {
    for seed in 0..30 {
        assert_eq!(difference(Planted::NONE, seed), None);
    }
}

#[test]
fn planted_bugs_in_streams_are_found() {
    for mutant in [Mutant::StreamIdsTurnBack, Mutant::ClaimKeepsOwner] {
        let found = (0..20).find_map(|seed| difference(Planted::one(mutant), seed));
        assert!(found.is_some(), "{mutant:?} is not found");
    }
}

/// What a peer sends is a stream or refused: no bytes of it may trip anything later.
#[test]
fn damaged_streams_are_refused_or_whole() {
    let mut db = Db::default();
    for (i, line) in [
        "xadd s 1-1 f v g w",
        "xadd s 5-0 f v",
        "xgroup create s g 0",
        "xreadgroup group g u count 1 streams s >",
    ]
    .iter()
    .enumerate()
    {
        execute(&mut db, at(7, i as u64 + 1), &args(line));
    }
    let bytes = encode(db.entry(b"s").unwrap());
    let mut taken = 0;
    for seed in 0..20_000 {
        let (mut prng, mut bytes) = (Prng::new(seed), bytes.clone());
        let at_byte = prng.index(bytes.len());
        bytes[at_byte] = prng.below(256) as u8;
        let Ok(entry) = decode_all::<crate::Entry>(&bytes) else { continue };
        let Ok(stream) = entry.collection::<Stream>() else { continue };
        taken += usize::from(!stream.is_empty());
        let mut damaged = Db::default();
        let (created, modified) = (entry.created.min(entry.modified), entry.modified);
        let version = entry.version.max(1);
        damaged.insert(b"s", crate::Entry { created, modified, version, expiry: None, ..entry });
        for line in [
            "xinfo stream s full",
            "xreadgroup group g u streams s 0",
            "xautoclaim s g w 0 0",
            "xack s g 1-1",
            "xgroup delconsumer s g u",
            "xreadgroup group g u streams s >",
            "xadd s * f v",
            "xtrim s maxlen 0",
            "xgroup destroy s g",
        ] {
            execute(&mut damaged, at(9, u64::MAX), &args(line));
        }
    }
    assert!(taken > 100, "{taken} were streams");
}

/// A restore of them used to be taken, and no snapshot with that key could be read.
#[test]
fn forged_values_are_not_restored() {
    let field_twice = &b"\x02\x01\x03a:h\x02\x01\x02\x01\x00\x01\x01f\x01v\x01\x01\x01\x00\
                         \x03a:h\x01\x01\x02\x01\x00\x01\x01f\x01v\x01\x01\x01\x00"[..];
    let no_head = b"\x02\x01\x03a:s\x01\x01\x06\x01\x01\x01\x08\x01g\x00\x00\x01u\x00\x00\x01\x00\x01\x01\x01\x00";
    for chunk in [field_twice, no_head] {
        assert!(
            restored(chunk, Edition::Sixteenth).is_some(),
            "logs are replayed as they were applied"
        );
        assert!(restored(chunk, Edition::NEWEST).is_none());
    }
}

#[test]
fn no_collection_is_restored_that_only_claims_to_be_small() {
    let field = [&b"\x01f"[..], &encode(&stdx::Bytes::from(vec![0; 1 << 20]))].concat();
    let chunk =
        [&b"\x02\x01\x03a:h\x01\x01\x02\x01\x00\x01"[..], &field, b"\x01\x01\x01\x00"].concat();
    assert!(restored(&chunk, Edition::Seventeenth).is_some());
    assert!(restored(&chunk, Edition::Eighteenth).is_none());
}

fn restored(chunk: &[u8], edition: Edition) -> Option<Db> {
    let mut db = Db::default();
    db.begin(edition);
    crate::entries(chunk).ok()?.try_for_each(|part| db.adopt(part?, 1)).ok()?;
    (!db.is_assembling()).then_some(db)
}

#[test]
fn whatever_is_restored_can_be_changed_and_read_again() {
    let mut db = Db::default();
    let lines = [
        "xadd s 1-1 f v",
        "xadd s 5-0 f v",
        "xgroup create s g 0",
        "xreadgroup group g u count 1 streams s >",
        "xreadgroup group g w count 1 streams s >",
        "hset h a 1 b 2 c 3",
        "sadd i 1 2 3",
        "sadd t a b c",
        "zadd z 1 a 2 b 2 c",
        "rpush l a b c",
    ];
    (1..).zip(lines).for_each(|(index, line)| drop(execute(&mut db, at(7, index), &args(line))));
    let mut taken = 0;
    for max_bytes in [1, 40, 1 << 10] {
        db.freeze();
        let mut whole = Db::empty_chunk();
        while let Some(chunk) = db.chunk(max_bytes).ready() {
            whole.extend(&chunk[Db::empty_chunk().len()..]);
        }
        db.thaw();
        assert!(restored(&whole, Edition::NEWEST).is_some());
        for seed in 0..10_000 {
            let (mut prng, mut chunk) = (Prng::new(seed), whole.clone());
            let place = prng.index(chunk.len());
            chunk[place] =
                if seed % 2 == 0 { prng.below(256) as u8 } else { whole[prng.index(whole.len())] };
            let Some(mut db) = restored(&chunk, Edition::NEWEST) else { continue };
            taken += 1;
            let more = ["xinfo groups s", "xreadgroup group g u streams s 0", "xadd s * f v"];
            more.iter()
                .chain(&lines)
                .for_each(|line| drop(execute(&mut db, at(9, 2), &args(line))));
            db.check_all();
            db.freeze();
            Db::default().load_chunk(&db.chunk(1 << 20).ready().unwrap()).expect("its snapshot");
        }
    }
    assert!(taken > 1_000, "{taken}");
}

/// A stream without entries keeps its key and its last id; a command that fails makes none.
#[test]
fn an_empty_stream_stays() {
    let mut db = Db::default();
    let mut run = |line: &str, index| execute(&mut db, at(1, index), &args(line));
    assert_eq!(run("xdel s 1-1", 1), Reply::int(0));
    assert_eq!(run("xadd s nomkstream * f v", 2), Reply::Null);
    assert_eq!(run("exists s", 3), Reply::int(0));
    run("xadd s 9-9 f v", 4);
    assert_eq!(run("xtrim s maxlen 0", 5), Reply::int(1));
    assert_eq!(run("xadd s * f v", 6), Reply::bulk("9-10"));
}

/// Groups, consumers and what is pending are in the bytes of a stream: whatever commands made, a snapshot holds.
#[test]
fn streams_survive_snapshots() {
    let (mut records, mut pending) = (0, 0);
    for seed in 0..20 {
        let mut prng = Prng::new(seed);
        let workload = super::workload::Workload { names: 40, keys: 2, wrong: 1 };
        let mut db = Db::default();
        for index in 1..1_500 {
            execute(&mut db, at(index / 50, index), &workload.of_streams(&mut prng));
        }
        db.check_all();
        db.freeze();
        let mut again = Db::default();
        while let Some(chunk) = db.chunk(1 + prng.index(3_000)).ready() {
            again.load_chunk(&chunk).unwrap();
        }
        again.set_removals(&db.removals()).unwrap();
        assert_eq!((again.digest(), again.sum()), (db.digest(), db.sum()), "seed {seed}");
        again.check_all();
        again.each(|_, entry| {
            let Ok(stream) = entry.collection::<Stream>() else { return };
            records += stream.len();
            pending +=
                stream.groups().iter().map(|(name, _)| stream.pending_len(name)).sum::<usize>();
        });
    }
    assert!(records > 1_000 && pending > 30, "{records} entries, {pending} pending");
}

#[test]
fn an_entry_that_pushes_others_out_tells_of_both() {
    let mut db = Db::default();
    run(&mut db, at(1, 1), "xadd k maxlen 1 1-0 f v");
    db.listen(true);
    run(&mut db, at(1, 2), "xadd k maxlen 1 2-0 f v");
    let told: Vec<_> = db.take_events().iter().map(|event| event.name).collect();
    assert_eq!(told, ["xadd", "xtrim"]);
}
