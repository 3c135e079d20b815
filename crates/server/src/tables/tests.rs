//! Helpers, on real threads and files.

use super::*;
use std::sync::{Condvar, Mutex};
use std::time::Duration;
use storage::{Disk, DiskError, Needs, ReadAt, TableId, Ticket};

const TABLE: TableId = TableId { group: 1, serial: 1 };

/// Once it is told so, reads wait for each other.
struct Meeting {
    disk: FileDisk,
    /// How many have yet to come. Only the last [`DEPTH`] wait: a table is opened by one thread.
    missing: Arc<(Mutex<usize>, Condvar)>,
}

impl Disk for Meeting {
    fn reader(&mut self, file: &str) -> Option<ReadAt> {
        let (read_at, shared) = (self.disk.reader(file)?, Arc::clone(&self.missing));
        Some(Box::new(move |offset, into| {
            let mut missing = shared.0.lock().unwrap();
            *missing = missing.saturating_sub(1);
            shared.1.notify_all();
            let waited = shared
                .1
                .wait_timeout_while(missing, Duration::from_secs(60), |it| (1..DEPTH).contains(it));
            assert!(!waited.unwrap().1.timed_out(), "reads take turns");
            read_at(offset, into)
        }))
    }

    fn list(&mut self) -> Result<Vec<(String, u64)>, DiskError> {
        self.disk.list()
    }

    fn read_at(&mut self, file: &str, _: u64, _: &mut [u8]) -> Result<(), DiskError> {
        panic!("{file} has a reader")
    }

    fn write_at(&mut self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.disk.write_at(file, offset, bytes)
    }

    fn sync(&mut self, file: &str) -> Result<(), DiskError> {
        self.disk.sync(file)
    }

    fn sync_folder(&mut self) -> Result<(), DiskError> {
        self.disk.sync_folder()
    }

    fn remove(&mut self, file: &str) -> Result<(), DiskError> {
        self.disk.remove(file)
    }
}

fn write(keys: u16, fill: u8) -> Ask {
    let entries =
        (0..keys).map(|key| (key.to_be_bytes().to_vec(), Some(vec![fill; 900]))).collect();
    Ask::Write { table: TABLE, batch: fill.into(), entries }
}

fn load(key: u16) -> Ask {
    let needs = Needs { keys: vec![key.to_be_bytes().to_vec()], stretches: Vec::new() };
    Ask::Load {
        table: TABLE,
        ticket: Ticket(key.into()),
        needs,
        ahead: Vec::new(),
        build: storage::Build::NOTHING,
    }
}

/// Of 500 keys, and taken to be cold.
fn filled(folder: &tempfile::TempDir) -> Tables<Meeting> {
    let disk = Meeting { disk: FileDisk::open(folder.path()).unwrap(), missing: Arc::default() };
    let config =
        EngineConfig { page_bytes: 0, outline: data::outline, planted: stdx::Planted::NONE };
    let engine = Engine::new(disk, config).unwrap();
    let mut tables = Tables { engine, chill: Arc::default(), helpers: LazyCell::new(helpers) };
    tables.carry_out(write(500, 0)).unwrap();
    (0..100).for_each(|_| tables.chill.note(4_096, Duration::from_millis(1)));
    tables
}

fn served(tables: Tables<Meeting>, all: impl Iterator<Item = Ask>) -> Vec<Answer> {
    let ((asks, inbox), (answer, mut answers)) = (mpsc::channel(), wakes::unbounded_channel());
    all.for_each(move |ask| asks.send(ask).unwrap());
    tables.serve(&inbox, &answer).unwrap();
    std::iter::from_fn(|| answers.try_recv().ok()).map(Result::unwrap).collect()
}

#[test]
fn loads_of_one_key_each_wait_for_the_disk_together() {
    let folder = tempfile::tempdir().unwrap();
    let tables = filled(&folder);
    *tables.engine.disk().missing.0.lock().unwrap() = 2 * DEPTH;
    assert_eq!(served(tables, (0..100).map(load)).len(), 100);
}

#[test]
fn answers_are_those_of_one_ask_after_the_other() {
    let ask = |nth: u16| match nth % 90 {
        7 => write(nth, nth as u8),
        8 if nth.is_multiple_of(4) => Ask::Clear { table: TABLE },
        _ => load(nth % 50),
    };
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [mut plain, helped] = folders.each_ref().map(filled);
    let expected = (0..500).filter_map(|nth| plain.engine.carry_out(ask(nth)).unwrap());
    assert!(expected.eq(served(helped, (0..500).map(ask))));
}

#[test]
fn pages_are_cold_by_the_number_of_slow_reads_not_by_their_length() {
    let chill = Chill::default();
    for (one_in, micros, is_cold) in [(100, 50_000, false), (10, 80, true), (100, 80, false)] {
        for nth in 0..100_000 {
            chill.note(4_096, Duration::from_micros(if nth % one_in == 0 { micros } else { 3 }));
        }
        assert_eq!(chill.is_cold(), is_cold, "one in {one_in}");
    }
}

#[test]
fn helpers_are_left_alone_again_though_nothing_is_read() {
    let folder = tempfile::tempdir().unwrap();
    let mut tables = filled(&folder);
    (0..10).for_each(|_| drop(tables.carry_out(write(500, 0))));
    assert!(!tables.chill.is_cold());
}

#[test]
fn a_few_lookups_are_divided_only_on_a_slow_disk() {
    let chill = Chill::default();
    for (micros, depth) in [(1_000, 8), (90, 1)] {
        let waits = [micros, 50_000, micros, micros].repeat(50);
        waits.into_iter().for_each(|it| chill.note(4_096, Duration::from_micros(it)));
        assert_eq!(chill.depth(8), depth);
    }
}
