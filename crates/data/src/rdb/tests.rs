//! Payloads of Redis, payloads of ours, and payloads of somebody who means no good.

use super::{checksum, dump, open, seal, value};
use crate::tests::workload::Workload;
use crate::{Context, Db, execute};
use stdx::{Edition, Prng};
use wire::resp::{Args, Reply, Version};

const MOST: usize = 1 << 20;

fn bytes(hex: &str) -> Vec<u8> {
    let digits = |at: usize| u8::from_str_radix(&hex[2 * at..2 * at + 2], 16).unwrap();
    (0..hex.len() / 2).map(digits).collect()
}

fn shown(mut reply: Reply) -> String {
    if let Reply::Set(members) = &mut reply {
        members.sort_by_key(|member| format!("{member:?}"));
    }
    let mut out = Vec::new();
    reply.encode(Version::Resp2, &mut out);
    String::from_utf8_lossy(&out).replace("\r\n", " ").trim_end().to_string()
}

#[test]
fn the_checksum_is_that_of_jones() {
    assert_eq!(checksum(b"123456789"), 0xe9c6_d914_c4b8_d9ca);
}

#[test]
fn what_redis_dumps_is_restored() {
    let text = include_str!("dumps.txt");
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
    assert!(lines.len() > 60, "all forms are there");
    for [hex, command, expected] in lines.as_chunks::<3>().0 {
        let (mut db, command) = (Db::default(), command.split(' ').collect::<Args>());
        let payload = bytes(hex);
        let restore = [b"RESTORE", command.get(1), b"0", &payload].into_iter().collect();
        // An older log is applied as it was.
        db.begin(Edition::Tenth);
        if execute(&mut db, Context::default(), &restore) != Reply::ok() {
            assert!(payload[payload.len() - 10] > 10, "{command:?}");
            let as_older = seal(payload[..payload.len() - 10].to_vec());
            let forged = [b"RESTORE", &b"forged"[..], b"0", &as_older].into_iter().collect();
            assert_eq!(
                execute(&mut db, Context::default(), &forged) == Reply::ok(),
                payload[0] < 20
            );
            db.begin(Edition::NEWEST);
            assert_eq!(execute(&mut db, Context::default(), &restore), Reply::ok(), "{command:?}");
        } else {
            assert!(payload[payload.len() - 10] <= 10, "{command:?}");
        }
        db.check_all();
        assert_eq!(shown(execute(&mut db, Context::default(), &command)), *expected);
    }
}

/// The values of a random state.
fn values(seed: u64) -> Db {
    let (mut prng, mut db) = (Prng::new(seed), Db::default());
    let names = if seed.is_multiple_of(2) { 12 } else { 3_000 };
    let workload = Workload { names, keys: 2, wrong: 0 };
    for index in 1..400 {
        let cx = Context { now_ms: 1, committed_ms: 1, index, seed: prng.next_u64(), taken: 0 };
        execute(&mut db, cx, &workload.command(&mut prng));
    }
    db
}

#[test]
fn what_is_dumped_comes_back_the_same() {
    for seed in 0..20 {
        values(seed).each(|key, entry| {
            let payload = dump(&entry.value);
            let back = value(open(&payload, Edition::NEWEST).unwrap(), usize::MAX, usize::MAX);
            let back = back.unwrap_or_else(|_| panic!("seed {seed}: {key:?} is not restored"));
            back.check();
            assert_eq!(dump(&back).len(), payload.len(), "seed {seed}: {key:?}");
            assert_eq!(back.type_name(), entry.value.type_name());
            let sorted = |payload: &[u8]| {
                let mut all = payload.to_vec();
                all.truncate(payload.len() - super::FOOTER);
                all.sort_unstable();
                all
            };
            assert_eq!(sorted(&dump(&back)), sorted(&payload), "seed {seed}: {key:?}");
        });
    }
}

#[test]
fn damaged_payloads_are_refused_or_read_within_bounds() {
    let golden = include_str!("dumps.txt").lines().filter(|line| !line.starts_with('#'));
    let mut bodies: Vec<Vec<u8>> = golden.step_by(3).map(bytes).collect();
    values(2).each(|_, entry| bodies.push(dump(&entry.value)));
    for body in &mut bodies {
        assert!(open(body, Edition::NEWEST).is_some());
        let last = body.len() - super::FOOTER - 1;
        body[last] ^= 1;
        assert!(open(body, Edition::NEWEST).is_none(), "its checksum is another's");
        body[last] ^= 1;
        body.truncate(body.len() - super::FOOTER);
    }
    let mut prng = Prng::new(7);
    for _ in 0..200_000 {
        let mut body = prng.pick(&bodies).clone();
        for _ in 0..prng.range(1, 4) {
            let at = prng.index(body.len().min(64));
            match prng.below(4) {
                0 => body.truncate(at.max(1)),
                1 => body.insert(at, prng.next_u64() as u8),
                2 => body[at] = *prng.pick(&[0, 0x3f, 0x7f, 0x80, 0x81, 0xc3, 0xfe, 0xff]),
                _ => body[at] ^= 1 << prng.below(8),
            }
        }
        if let Ok(value) = value(&body, MOST, MOST) {
            assert!(value.bytes_len() <= 2 * MOST, "{} bytes of {body:?}", value.bytes_len());
            value.check();
        }
    }
}

#[test]
fn what_would_unfold_too_far_is_refused() {
    // A string of 60 KB that says that it is one of 200 MB, and one of zeros that is.
    let mut folded = vec![0, 0];
    folded.extend([0xe0, 255, 0].repeat(20_000));
    let bomb = |len: u32| {
        let mut body = vec![0, 0xc3, 0x80];
        body.extend((folded.len() as u32).to_be_bytes());
        body.push(0x80);
        body.extend(len.to_be_bytes());
        body.extend(&folded);
        seal(body)
    };
    let len = 1 + 20_000 * 264;
    let unfolds = |longest| {
        value(open(&bomb(len), Edition::NEWEST).unwrap(), 2 * len as usize, longest).is_ok()
    };
    assert!(unfolds(len as usize) && !unfolds(len as usize - 1));
    for (len, most) in
        [(len, MOST), (200 << 20, MOST), (len - 1, usize::MAX), (len + 1, usize::MAX)]
    {
        assert!(
            value(open(&bomb(len), Edition::NEWEST).unwrap(), most, most).is_err(),
            "{len} of {most}"
        );
    }
}

/// A packed string of a few bytes may be many elements, each of which takes more than that.
#[test]
fn what_is_packed_takes_no_more_than_there_is_room() {
    let numbers = [&[0; 6][..], &[1, 1].repeat(1_000), &[0xff]].concat();
    let unpacked = |room| super::packed::listpack(&mut super::read::Source::new(&numbers, room));
    assert_eq!(unpacked(MOST).map(|items| items.len()), Some(1_000));
    assert_eq!(unpacked(numbers.len()), None);
}
