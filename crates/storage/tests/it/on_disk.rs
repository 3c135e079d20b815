//! A table on disk, its cache and its engine, against a model; and the bugs that this finds.

mod bounds;
mod costs;

use sim::SimDisk;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use stdx::{Bytes, Mutant, Planted, Prng};
use storage::{
    Answer, Ask, CachedTable, Disk, Engine, EngineConfig, Lookup, Needs, Scanned, Stretch, TableId,
    hash_of,
};

const ID: TableId = TableId { group: 7, serial: 1 };
/// So little that nearly everything misses.
const LIMIT: u64 = 2_000;

fn config(planted: Planted) -> EngineConfig {
    // Test entries are their own outlines.
    EngineConfig { page_bytes: 64 << 10, outline: |bytes| Some(bytes.to_vec()), planted }
}

/// A table, its engine, and the answers that are on their way.
struct Rig {
    table: CachedTable<Vec<u8>>,
    engine: Engine<SimDisk>,
    answers: VecDeque<Answer>,
    model: BTreeMap<(u64, Bytes), Vec<u8>>,
    loads: u64,
    limit: u64,
}

impl Rig {
    fn new(planted: Planted) -> Rig {
        let engine = Engine::new(SimDisk::new(), config(planted)).unwrap();
        let (answers, model) = (VecDeque::new(), BTreeMap::new());
        Rig { table: CachedTable::new(ID, planted), engine, answers, model, loads: 0, limit: LIMIT }
    }

    fn carry_out(&mut self) {
        for ask in self.table.take_asks() {
            self.loads += u64::from(matches!(ask, Ask::Load { .. }));
            self.answers.extend(self.engine.carry_out(ask).unwrap());
        }
    }

    /// Hears one answer, if there is one.
    fn hear(&mut self) -> bool {
        self.carry_out();
        let answer = self.answers.pop_front();
        let heard = answer.is_some();
        answer.map(|answer| self.table.answer(answer));
        heard
    }

    fn want(&mut self, needs: &Needs) {
        for _ in 0..3 {
            let Err(ticket) = self.table.want(needs, &mut Vec::new) else { return };
            // Until the answer to this load: what came before it is heard as well.
            self.carry_out();
            while self.table.answer(self.answers.pop_front().unwrap()) != Some(ticket) {
                self.carry_out();
            }
        }
        panic!("never loaded");
    }

    fn write(&mut self, key: &Bytes, value: Option<Vec<u8>>) {
        self.want(&Needs { keys: vec![key.to_vec()], stretches: Vec::new() });
        let place = (hash_of(key), key.clone());
        let before = match &value {
            Some(value) => self.table.insert(key.clone(), value.clone()),
            None => self.table.remove(key),
        };
        let expected = match value {
            Some(value) => self.model.insert(place, value),
            None => self.model.remove(&place),
        };
        assert_eq!(before, expected, "what stood under a key");
    }

    fn read(&mut self, key: &Bytes) {
        self.want(&Needs { keys: vec![key.to_vec()], stretches: Vec::new() });
        let found = self.table.get(key).ready().cloned();
        assert_eq!(found, self.model.get(&(hash_of(key), key.clone())).cloned(), "read");
    }

    /// From `from` on, about `count` keys.
    fn scan(&mut self, from: u64, count: usize) {
        self.want(&Needs { keys: Vec::new(), stretches: vec![Stretch::outlines(from, count)] });
        let (mut found, mut at) = (Vec::new(), from);
        while found.len() < count {
            match self
                .table
                .scan(at, &mut |key, entry| found.push((Bytes::from(key), entry.clone())))
            {
                Scanned::Next(next) => at = next,
                Scanned::End => break,
                Scanned::Unknown => panic!("too little was loaded"),
            }
        }
        let place = (from, Bytes::from([]));
        let expected = self.model.range(place..).take(found.len());
        let expected: Vec<_> =
            expected.map(|((_, key), value)| (key.clone(), value.clone())).collect();
        assert_eq!(found, expected, "scan from {from}");
        let there = self.model.range((from, Bytes::from([]))..).count();
        assert!(found.len() >= count.min(there), "a scan ended too early");
    }

    /// A stretch that was loaded in vain, since it has only this key: its next load is held.
    fn emptied(&mut self, key: &Bytes) -> Needs {
        self.write(key, None);
        let stretches = vec![Stretch { from: hash_of(key), count: 1, values: Some(1) }];
        let needs = Needs { keys: Vec::new(), stretches };
        self.table.want(&needs, &mut Vec::new).unwrap_err();
        assert!(self.hear() && !self.hear(), "the first try waits for no write");
        needs
    }

    /// Writes and removals of a few keys, faster than the engine.
    fn burst(&mut self, prng: &mut Prng) {
        for _ in 0..40 {
            let key = Bytes::from(format!("key{}", prng.below(15)).as_bytes());
            self.write(&key, prng.chance(3, 4).then(|| prng.next_u64().to_le_bytes().to_vec()));
            self.table.check();
        }
    }

    fn step(&mut self, prng: &mut Prng) {
        let key = Bytes::from(format!("key{}", prng.below(200)).as_bytes());
        if prng.chance(1, 4) {
            // Others wait for their loads meanwhile, and the key may come twice.
            let mut named = || format!("key{}", prng.below(200)).into_bytes();
            let needs = Needs { keys: vec![named(), named()], stretches: Vec::new() };
            _ = self.table.want(&needs, &mut || vec![key.to_vec()]);
            _ = self.table.want(&Needs { keys: vec![key.to_vec()], ..needs }, &mut Vec::new);
            self.hear();
        }
        match prng.below(20) {
            0..=7 => {
                let len = prng.index(300);
                self.write(&key, Some(vec![prng.below(256) as u8; len]));
            }
            8..=9 => self.write(&key, None),
            10..=16 => self.read(&key),
            17..=18 => self.scan(prng.next_u64(), prng.index(40) + 1),
            _ if prng.chance(1, 20) => {
                self.table.clear();
                self.model.clear();
            }
            _ => self.scan(0, 1_000),
        }
        self.table.check();
        assert_eq!(self.table.len(), self.model.len());
        // Some answers are late.
        for _ in 0..prng.below(3) {
            self.hear();
        }
        self.table.trim(self.limit);
        self.carry_out();
        self.table.check();
    }
}

fn random_commands(planted: Planted, seeds: core::ops::Range<u64>) -> u64 {
    let mut loads = 0;
    for seed in seeds {
        let mut prng = Prng::new(seed);
        let mut rig = Rig { limit: LIMIT << (seed % 3 * 2), ..Rig::new(planted) };
        for step in 0..400 {
            let done = catch_unwind(AssertUnwindSafe(|| rig.step(&mut prng)));
            assert!(done.is_ok(), "seed {seed}, step {step}");
        }
        loads += rig.loads;
    }
    loads
}

#[test]
fn a_tiny_cache_answers_as_the_model_does() {
    let loads = random_commands(Planted::NONE, 0..12);
    assert!(loads > 1_000, "only {loads} loads: the cache was not tiny");
}

#[test]
fn a_view_shows_what_was_frozen_whatever_comes_after() {
    frozen(Planted::NONE, 0..12);
}

fn frozen(planted: Planted, seeds: core::ops::Range<u64>) {
    for seed in seeds {
        let mut prng = Prng::new(seed);
        let mut rig = Rig { limit: LIMIT << (seed % 4 * 2), ..Rig::new(planted) };
        for _ in 0..prng.below(300) {
            rig.step(&mut prng);
        }
        for _ in 0..seed % 5 {
            rig.table.freeze(); // Given up, perhaps before the engine has heard of it.
            rig.table.chunk(1);
            rig.burst(&mut prng);
            rig.table.thaw();
        }
        rig.table.freeze();
        let expected = rig.model.clone();
        rig.burst(&mut prng);
        let mut found = BTreeMap::new();
        let max_bytes = prng.index(2_000) + 1;
        let between = 1 + seed % 3 * 10;
        loop {
            (0..between).for_each(|_| rig.step(&mut prng));
            match rig.table.chunk(max_bytes) {
                Lookup::Ready(None) => break,
                Lookup::Ready(Some(entries)) => {
                    let bytes: usize = entries.iter().map(|(k, e)| k.len() + e.len()).sum();
                    assert!(bytes < max_bytes + 400, "seed {seed}: a chunk of {bytes}");
                    for (key, entry) in entries {
                        let place = (hash_of(&key), Bytes::from(key));
                        assert!(found.last_key_value().is_none_or(|(last, _)| *last < place));
                        found.insert(place, wire::decode_all(&entry).unwrap());
                    }
                }
                Lookup::Missing(_) => {
                    rig.hear();
                }
            }
        }
        assert!(found == expected, "seed {seed}: the view shows something else");
        rig.table.thaw();
        for _ in 0..50 {
            rig.step(&mut prng);
        }
        while rig.hear() {}
    }
}

#[test]
fn planted_bugs_are_found() {
    let quiet = |what: &dyn Fn()| catch_unwind(AssertUnwindSafe(what)).is_err();
    let one = Planted::one;
    assert!(quiet(&|| _ = random_commands(one(Mutant::EvictUnwritten), 0..12)));
    assert!(quiet(&|| _ = random_commands(one(Mutant::LoadBeforeOverwrite), 0..12)));
    assert!(quiet(&|| frozen(one(Mutant::FreezeSeesLater), 0..12)));
    assert!(quiet(&|| frozen(one(Mutant::ReplaceImage), 0..12)));
    assert!(quiet(&|| frozen(one(Mutant::OverwriteBeforeFreeze), 0..12)));
}

/// Found by a review: SCAN, a long DEL and SCAN, applied in one step, ended the node.
#[test]
fn a_stretch_whose_keys_are_removed_is_loaded_once_more() {
    let loads = |planted| {
        let mut rig = Rig::new(planted);
        (0..=255).for_each(|key| rig.write(&Bytes::from([key]), Some(vec![1])));
        rig.table.trim(40_000);
        rig.scan(0, 10);
        let first: Vec<Bytes> = rig.model.keys().take(100).map(|(_, key)| key.clone()).collect();
        first.iter().for_each(|key| rig.write(key, None));
        let needs = Needs { keys: Vec::new(), stretches: vec![Stretch::outlines(0, 10)] };
        (0..5).find(|_| {
            while rig.hear() {}
            rig.table.want(&needs, &mut Vec::new).is_ok()
        })
    };
    assert_eq!(loads(Planted::NONE), Some(1));
    assert_eq!(loads(Planted::one(Mutant::CountRemoved)), Some(0));
    assert_eq!(loads(Planted::one(Mutant::ScanBeforeRemovals)), None);
}

/// On the real binary a write of a key that was not in memory waited for seconds whenever a snapshot began.
#[test]
fn a_load_waits_for_one_small_batch_however_much_a_view_or_a_scan_waits_for() {
    let keys_before_a_load = |planted, begin: fn(&mut Rig)| {
        let mut rig = Rig::cold(planted, 5_000, 1);
        let key = |n: u32| Bytes::from(&n.to_le_bytes()[..]);
        (0..5_000).for_each(|n| rig.write(&key(n), (n > 0).then(|| vec![2; 1_000])));
        rig.table.trim(64 << 20);
        begin(&mut rig);
        let mut asks = rig.table.take_asks();
        let cold = Needs { keys: vec![b"not there".to_vec()], stretches: Vec::new() };
        rig.table.want(&cold, &mut Vec::new).unwrap_err();
        asks.extend(rig.table.take_asks());
        assert!(matches!(asks.last(), Some(Ask::Load { needs, .. }) if *needs == cold));
        let keys = |ask: &Ask| if let Ask::Write { entries, .. } = ask { entries.len() } else { 0 };
        asks.iter().map(keys).sum::<usize>()
    };
    let scan = |rig: &mut Rig| {
        let needs = rig.emptied(&Bytes::from([0; 4]));
        rig.table.want(&needs, &mut Vec::new).unwrap_err();
    };
    for begin in [|rig: &mut Rig| rig.table.freeze(), scan] {
        assert!(keys_before_a_load(Planted::NONE, begin) < 250);
        assert_eq!(keys_before_a_load(Planted::one(Mutant::FlushAtOnce), begin), 5_000);
    }
}

/// Also the key that it goes on from, which random writes seldom meet.
#[test]
fn a_view_shows_each_key_as_it_was_although_all_are_written_meanwhile() {
    let mut engine = Engine::new(SimDisk::new(), config(Planted::NONE)).unwrap();
    let all = |time| (0..40).map(|key| (vec![key], Some(vec![time]))).collect();
    engine.carry_out(Ask::Write { table: ID, batch: 1, entries: all(0) }).unwrap();
    for first in 0..40 {
        engine.carry_out(Ask::Freeze { table: ID, view: 1 }).unwrap();
        for chunk in 0..40 {
            if chunk >= first {
                engine
                    .carry_out(Ask::Write { table: ID, batch: 1, entries: all(first + 1) })
                    .unwrap();
            }
            let read = engine.carry_out(Ask::Chunk { table: ID, max_bytes: 1 }).unwrap();
            let Some(Answer::Chunk { entries, .. }) = read else { panic!("{read:?}") };
            assert_eq!(entries[0].1, [first], "chunk {chunk}, written from {first} on");
        }
    }
}

/// As under a transfer to a slow follower.
#[test]
fn a_view_takes_no_more_disk_than_its_table_however_much_is_written() {
    let mut engine = Engine::new(SimDisk::new(), config(Planted::NONE)).unwrap();
    let write = |engine: &mut Engine<SimDisk>, times: u8| {
        for (time, part) in (0..times).flat_map(|time| (0..10).map(move |part| (time, part))) {
            let entries = (0..=255).map(|key| (vec![part, key], Some(vec![time; 500]))).collect();
            engine.carry_out(Ask::Write { table: ID, batch: 1, entries }).unwrap();
        }
        engine.disk().list().unwrap().iter().map(|(_, len)| len).sum::<u64>()
    };
    let alone = write(&mut engine, 2);
    engine.carry_out(Ask::Freeze { table: ID, view: 1 }).unwrap();
    let frozen = write(&mut engine, 5);
    assert!(frozen <= 2 * alone, "{frozen} bytes, and {alone} without the view");
    engine.carry_out(Ask::Thaw { table: ID }).unwrap();
    assert!(write(&mut engine, 0) <= alone, "the images are still there");
}

/// Nothing is ever evicted, which is when the hand of the clock would pass over the places that keys have left.
#[test]
fn a_table_that_fits_its_cache_does_not_grow_by_being_written() {
    let mut rig = Rig::new(Planted::NONE);
    for key in (0..1_000_u32).cycle().take(40_000) {
        rig.write(&Bytes::from(&key.to_le_bytes()[..]), Some(vec![1]));
        rig.table.trim(400_000);
        while rig.hear() {}
    }
    rig.table.check();
}

#[test]
fn a_dropped_table_leaves_no_file() {
    let mut prng = Prng::new(1);
    let mut rig = Rig::new(Planted::NONE);
    for _ in 0..300 {
        rig.step(&mut prng);
    }
    rig.table.freeze();
    (0..30).for_each(|_| rig.step(&mut prng));
    rig.table.clear();
    rig.model.clear();
    rig.step(&mut prng);
    rig.carry_out();
    rig.engine.carry_out(Ask::Drop { table: ID }).unwrap();
    assert_eq!(rig.engine.disk().list().unwrap(), []);
}

#[test]
fn a_start_removes_what_was_left() {
    let mut disk = SimDisk::new();
    disk.write_at("table-00000001", 0, b"torn").unwrap();
    disk.write_at("log-1", 0, b"not a table's").unwrap();
    let engine = Engine::new(disk, config(Planted::NONE)).unwrap();
    let left: Vec<String> =
        engine.disk().list().unwrap().into_iter().map(|(name, _)| name).collect();
    assert_eq!(left, ["log-1"]);
}

/// Every bit of the file, one at a time: what is served is what was written, or the engine stops.
#[test]
fn a_damaged_file_is_never_served() {
    let keys: Vec<Vec<u8>> = (0..20).map(|i| format!("k{i}").into_bytes()).collect();
    let entry = |key: &[u8]| wire::encode(&[key; 700].concat());
    // Not all, so that some damage lies where nobody reads.
    let needs = Needs { keys: keys[..16].to_vec(), stretches: Vec::new() };
    let (mut stopped, mut served) = (0, 0);
    for seed in 0..400 {
        let mut prng = Prng::new(seed);
        // No page is kept in memory, so that all is read from the file.
        let config = EngineConfig { page_bytes: 0, ..config(Planted::NONE) };
        let mut engine = Engine::new(SimDisk::new(), config).unwrap();
        let entries = keys.iter().map(|key| (key.clone(), Some(entry(key)))).collect();
        engine.carry_out(Ask::Write { table: ID, batch: 1, entries }).unwrap();
        let (file, len) = engine.disk().list().unwrap().remove(0);
        let mut bytes = vec![0; usize::try_from(len).unwrap()];
        engine.disk().read_at(&file, 0, &mut bytes).unwrap();
        let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
        let at = *prng.pick(&used);
        let flipped = [bytes[at] ^ 1 << prng.below(8)];
        engine.disk().write_at(&file, at as u64, &flipped).unwrap();
        let load = || {
            engine.carry_out(Ask::Load {
                build: storage::Build::NOTHING,
                table: ID,
                ticket: storage::Ticket(1),
                needs: needs.clone(),
                ahead: Vec::new(),
            })
        };
        match catch_unwind(AssertUnwindSafe(load)) {
            Ok(Ok(Some(Answer::Loaded { entries, .. }))) => {
                let wrong = entries
                    .iter()
                    .find(|(key, found)| *found != Some(storage::Stored::Encoded(entry(key))));
                assert_eq!(wrong, None, "seed {seed}: byte {at} flipped");
                served += 1;
            }
            Ok(Ok(other)) => panic!("{other:?}"),
            Ok(Err(_)) | Err(_) => {
                stopped += 1;
            }
        }
    }
    assert!(stopped > 100 && served > 20, "{stopped} stopped, {served} served");
}

#[test]
fn the_engine_writes_the_same_bytes_every_time() {
    let run = || {
        let mut prng = Prng::new(3);
        let mut rig = Rig::new(Planted::NONE);
        for _ in 0..500 {
            rig.step(&mut prng);
        }
        let mut disk = rig.engine.disk();
        let files = disk.list().unwrap();
        let read = files.into_iter().map(|(name, len)| {
            let mut bytes = vec![0; usize::try_from(len).unwrap()];
            disk.read_at(&name, 0, &mut bytes).unwrap();
            (name, bytes)
        });
        read.collect::<Vec<_>>()
    };
    assert!(run() == run(), "the simulator could not replay it");
}
