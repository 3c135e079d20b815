//! What the engine asks of its disk, in blocks.

mod warming;

use super::{ID, config};
use core::ops::Range;
use sim::SimDisk;
use std::collections::BTreeSet;
use stdx::Planted;
use storage::{Answer, Ask, Disk, DiskError, Engine, EngineConfig, Needs, Stretch, Ticket};

struct Counted {
    disk: SimDisk,
    read: usize,
    written: usize,
    /// The blocks that a kernel would keep, and how many reads were of others.
    cached: BTreeSet<(String, u64)>,
    cold: usize,
}

impl Disk for Counted {
    fn list(&mut self) -> Result<Vec<(String, u64)>, DiskError> {
        self.disk.list()
    }

    fn read_at(&mut self, file: &str, offset: u64, into: &mut [u8]) -> Result<(), DiskError> {
        self.read += into.len().div_ceil(4096);
        self.cold += usize::from(self.cached.insert((file.into(), offset)));
        self.disk.read_at(file, offset, into)
    }

    fn write_at(&mut self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.written += bytes.len().div_ceil(4096);
        self.cached.insert((file.into(), offset));
        self.disk.write_at(file, offset, bytes)
    }

    fn sync(&mut self, file: &str) -> Result<(), DiskError> {
        panic!("{file} is scratch")
    }

    fn sync_folder(&mut self) -> Result<(), DiskError> {
        panic!("its files are scratch")
    }

    fn remove(&mut self, file: &str) -> Result<(), DiskError> {
        self.disk.remove(file)
    }
}

/// An engine without memory, so that all shows, with the keys below `keys`.
fn filled(keys: u32, bytes: usize) -> Engine<Counted> {
    let outline = |entry: &[u8]| Some(entry.iter().take(1).copied().collect());
    let config = EngineConfig { page_bytes: 0, outline, ..config(Planted::NONE) };
    let disk =
        Counted { disk: SimDisk::new(), read: 0, written: 0, cached: BTreeSet::new(), cold: 0 };
    let mut engine = Engine::new(disk, config).unwrap();
    write(&mut engine, keys, bytes);
    engine
}

/// Each key in a batch of its own.
fn write(engine: &mut Engine<Counted>, keys: u32, bytes: usize) {
    for key in 0..keys {
        let entries = vec![(key.to_be_bytes().to_vec(), Some(vec![7; bytes]))];
        engine.carry_out(Ask::Write { table: ID, batch: 1, entries }).unwrap();
    }
}

/// Read and written since the last call.
fn spent(engine: &Engine<Counted>) -> (usize, usize) {
    let mut disk = engine.disk();
    (core::mem::take(&mut disk.read), core::mem::take(&mut disk.written))
}

#[test]
fn an_overwrite_writes_its_leaf_and_no_branch() {
    let mut engine = filled(1_000, 1_000);
    spent(&engine);
    write(&mut engine, 1_000, 1_000);
    let (_, written) = spent(&engine);
    assert!((900..1_010).contains(&written), "{written}");
}

/// How many blocks it takes to load these keys, whose entries have so many bytes.
fn load(engine: &mut Engine<Counted>, keys: Range<u32>, bytes: usize) -> usize {
    spent(engine);
    let keys = keys.map(|key| key.to_be_bytes().to_vec()).collect();
    let needs = Needs { keys, stretches: Vec::new() };
    let load = Ask::Load {
        table: ID,
        ticket: Ticket(1),
        needs,
        ahead: Vec::new(),
        build: storage::Build::NOTHING,
    };
    let Ok(Some(Answer::Loaded { entries, .. })) = engine.carry_out(load) else { panic!() };
    assert!(
        entries.iter().all(|(_, entry)| *entry == Some(storage::Stored::Encoded(vec![7; bytes])))
    );
    spent(engine).0
}

#[test]
fn an_entry_costs_what_it_weighs_whatever_it_did_and_its_neighbours_do() {
    let mut engine = filled(1_000, 100);
    // As a list does from which is popped: never by half at once.
    for bytes in core::iter::successors(Some(200_000), |it| (*it > 0).then_some(it * 2 / 3)) {
        write(&mut engine, 20, bytes);
        let (own, others) = (load(&mut engine, 0..20, bytes), load(&mut engine, 20..1_000, 100));
        assert!(own <= 20 * (5 + bytes / 2_048) && others <= 3_000, "{bytes}: {own}, {others}");
    }
}

#[test]
fn the_room_of_large_entries_is_used_again() {
    let mut engine = filled(0, 0);
    for key in 0..200 {
        let after = (key % 2 == 0).then(|| vec![7]);
        let entries = vec![(vec![key], Some(vec![7; 100_000])), (vec![key], after)];
        engine.carry_out(Ask::Write { table: ID, batch: 1, entries }).unwrap();
    }
    let files = engine.disk().list().unwrap();
    assert!(files[0].1 < 4 << 20, "{files:?}");
}

#[test]
fn a_view_shows_entries_of_each_size_that_take_each_other() {
    const PIECE: usize = (1 << 20) - 4_096;
    view_shows([None, Some(0), Some(9), Some(4_096), Some(4_097), Some(70_000)]);
    view_shows([None, Some(0), Some(PIECE - 1), Some(PIECE), Some(PIECE + 1), Some(3 * PIECE)]);
}

fn view_shows(sizes: [Option<usize>; 6]) {
    let all = |size: fn(u8) -> u8, fill: u8| -> Vec<_> {
        let entry = |key| sizes[usize::from(size(key))].map(|bytes| vec![fill + key; bytes]);
        (0..36).map(|key| (vec![key], entry(key))).collect()
    };
    let (mut engine, mut before) = (filled(0, 0), Vec::new());
    for entries in [all(|key| key / 6, 0), all(|key| key % 6, 100), Vec::new()] {
        engine.carry_out(Ask::Freeze { table: ID, view: 1 }).unwrap();
        engine.carry_out(Ask::Write { table: ID, batch: 1, entries: entries.clone() }).unwrap();
        let chunk = engine.carry_out(Ask::Chunk { table: ID, max_bytes: usize::MAX });
        let Ok(Some(Answer::Chunk { entries: mut shown, .. })) = chunk else { panic!() };
        shown.sort();
        assert!(shown == before);
        before = entries.into_iter().filter_map(|(key, entry)| Some((key, entry?))).collect();
    }
}

#[test]
fn a_table_goes_without_being_read_or_written() {
    for end in [Ask::Clear { table: ID }, Ask::Drop { table: ID }] {
        let mut engine = filled(1_000, 1_000);
        spent(&engine);
        engine.carry_out(end).unwrap();
        assert_eq!(spent(&engine), (0, 0));
    }
}

#[test]
fn a_scan_reads_no_large_values_and_shows_the_newest_outlines() {
    let mut engine = filled(0, 0);
    for (fill, bytes) in [(1, 200_000), (2, 200_000), (3, 5_000), (4, 9)] {
        let entries = (0..20).map(|key| (vec![key], Some(vec![fill; bytes]))).collect();
        engine.carry_out(Ask::Write { table: ID, batch: 1, entries }).unwrap();
        spent(&engine);
        let needs = Needs { keys: Vec::new(), stretches: vec![Stretch::outlines(0, 20)] };
        let load = Ask::Load {
            table: ID,
            ticket: Ticket(1),
            needs,
            ahead: Vec::new(),
            build: storage::Build::NOTHING,
        };
        let Ok(Some(Answer::Loaded { windows, .. })) = engine.carry_out(load) else { panic!() };
        assert_eq!(
            windows[0]
                .keys
                .iter()
                .filter(|(_, shown)| *shown == storage::Stored::Encoded(vec![fill]))
                .count(),
            20
        );
        assert!(spent(&engine).0 < 200, "of {bytes} bytes");
    }
}

/// redb takes no value of 3 GiB, and would give this one a leaf of 16 MiB.
#[test]
fn a_long_entry_lies_in_pieces() {
    let mut engine = filled(1, 9 << 20);
    let blocks = load(&mut engine, 0..1, 9 << 20);
    assert!(blocks * 4_096 < 12 << 20, "{blocks}");
}
