//! What collections cost, beside Redis: bytes, and the longest time that one step takes.

use crate::{Server, args};
use data::{Context, Db, execute};
use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use wire::resp::{Args, Reply};

/// Counts what is allocated.
pub struct Counting;

static HELD: AtomicUsize = AtomicUsize::new(0);

// SAFETY: the system's allocator does the work; the counts touch no memory of its.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        HELD.fetch_add(layout.size(), Relaxed);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, place: *mut u8, layout: Layout) {
        HELD.fetch_sub(layout.size(), Relaxed);
        unsafe { System.dealloc(place, layout) }
    }
}

const CALLS: u64 = 2_000;

/// Commands that fill `keys` keys with `elements` each.
fn fill(verb: &str, keys: u64, elements: u64) -> impl Iterator<Item = Args> {
    let verb = verb.to_string();
    (0..keys * elements.div_ceil(100)).map(move |i| {
        let (key, part) = (i % keys, i / keys);
        let mut words = vec![verb.clone(), format!("key:{key}")];
        for n in part * 100..(part * 100 + 100).min(elements) {
            match verb.as_str() {
                "HSET" => words.extend([format!("field:{n}"), format!("value:{n}")]),
                "ZADD" => words.extend([(n * 7 % 1000).to_string(), format!("member:{n}")]),
                _ => words.push(format!("member:{n}")),
            }
        }
        words.iter().collect()
    })
}

fn used(server: &mut Server) -> usize {
    let info = server.ask(&[args("INFO memory")]).remove(0);
    let (Reply::Bulk(_) | Reply::Verbatim(_)) = &info else { panic!("{info:?}") };
    let text = match info {
        Reply::Bulk(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Reply::Verbatim(text) => text,
        other => panic!("{other:?}"),
    };
    let line = text.lines().find_map(|line| line.strip_prefix("used_memory:"));
    line.and_then(|bytes| bytes.trim().parse().ok()).expect("INFO says so")
}

fn context(index: u64) -> Context {
    Context { now_ms: 1, committed_ms: 1, index, seed: index, taken: 0 }
}

/// Time that this thread has had a processor: others share the machine.
fn busy() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: it writes the time to the place it is given.
    let failed = unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time) };
    assert_eq!(failed, 0, "the clock of a thread");
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).expect("below a second"))
}

fn took(step: impl FnOnce()) -> Duration {
    let begin = busy();
    step();
    busy() - begin
}

/// 99 of 100 steps take no longer.
fn within(mut each: impl FnMut(u64)) -> Duration {
    let time = |i| took(|| each(i));
    let mut all: Vec<Duration> = (0..CALLS).map(time).collect();
    all.sort();
    all[all.len() * 99 / 100]
}

/// One field of a large hash is set, while a snapshot is read between two commands.
fn steps() {
    let mut db = Db::default();
    fill("HSET", 1, 1_000_000)
        .enumerate()
        .for_each(|(i, c)| _ = execute(&mut db, context(i as u64 + 1), &c));
    let set = |db: &mut Db, i: u64| {
        let n = i * 7919 % 1_000_000;
        execute(db, context(20_000 + i), &args(&format!("HSET key:0 field:{n} other:{i}")));
    };
    println!("a hash of 1,000,000 fields, processor time:");
    println!("  HSET, 99 of 100 within              {:?}", within(|i| set(&mut db, i)));
    println!("  beginning a snapshot                {:?}", took(|| db.freeze()));
    let mut chunks = Vec::new();
    let mut times = Vec::new();
    for i in 0..CALLS {
        if i % 20 == 0 {
            chunks.push(took(|| _ = db.chunk(256 << 10).ready()));
        }
        times.push(took(|| set(&mut db, CALLS + i)));
    }
    times.sort();
    println!("  HSET meanwhile, 99 of 100 within    {:?}", times[times.len() * 99 / 100]);
    println!("  the longest chunk of 256 KiB        {:?}", chunks.iter().max());
    db.thaw();
    println!("  the digest of the keyspace          {:?}", took(|| _ = db.sum()));
    println!(
        "  DEL                                 {:?}",
        took(|| _ = execute(&mut db, context(90_000), &args("DEL key:0")))
    );
    let mut steps = Vec::new();
    while HELD.load(Relaxed) > 1 << 20 && steps.len() < 100_000 {
        steps.push(took(|| _ = db.expire_due(1, 16)));
    }
    println!("  freeing it: {} steps, the longest   {:?}", steps.len(), steps.iter().max());
}

pub fn run(server: &mut Server) {
    println!("| kind | keys | elements each | bytes an element | Redis |");
    println!("| --- | --- | --- | --- | --- |");
    for (verb, kind) in
        [("HSET", "hash"), ("SADD", "set"), ("ZADD", "sorted set"), ("RPUSH", "list")]
    {
        for (keys, elements) in [(20_000, 10), (200, 1_000), (1, 500_000)] {
            server.ask(&[args("FLUSHALL")]);
            let before = (HELD.load(Relaxed), used(server));
            let mut db = Db::default();
            for (i, command) in fill(verb, keys, elements).enumerate() {
                execute(&mut db, context(i as u64 + 1), &command);
            }
            let ours = HELD.load(Relaxed) - before.0;
            let commands: Vec<Args> = fill(verb, keys, elements).collect();
            commands.chunks(500).for_each(|chunk| _ = server.ask(chunk));
            let theirs = used(server) - before.1;
            let each = |bytes: usize| bytes as f64 / (keys * elements) as f64;
            println!("| {kind} | {keys} | {elements} | {:.0} | {:.0} |", each(ours), each(theirs));
        }
    }
    steps();
}
