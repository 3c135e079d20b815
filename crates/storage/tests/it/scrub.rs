//! A log in use is read back.

use crate::support::{batch, config, open};
use sim::disk::{Crash, Fault, SimDisk};
use stdx::Prng;
use storage::{Disk, Flaw, Log, Scrubbed};

const SEGMENT: u64 = 2048;

/// The rest of a pass: how many bytes were sound.
pub(crate) fn pass<D: Disk>(log: &mut Log<D>) -> Result<u64, Flaw> {
    let mut sound = 0;
    loop {
        match log.scrub(700) {
            Scrubbed::Sound(bytes) => sound += bytes,
            Scrubbed::Flawed(flaw) => return Err(flaw),
            Scrubbed::Done => return Ok(sound),
        }
    }
}

fn write(log: &mut Log<SimDisk>, batches: usize, longest: u64) {
    for _ in 0..batches {
        let prng = &mut Prng::new(log.next().0);
        log.append(&batch(prng, log.next(), 2, longest)).and_then(|()| log.sync()).unwrap();
    }
}

fn sample() -> Log<SimDisk> {
    let (mut log, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    write(&mut log, 2, 2 * SEGMENT);
    write(&mut log, 7, 400);
    log
}

/// Also where the flaw is in the segment that is being written.
fn heals(mut log: Log<SimDisk>, flaw: &Flaw) {
    write(&mut log, 1, 40);
    assert_eq!(pass(&mut log).as_ref(), Err(flaw), "it stays until it is released");
    log.release(flaw.before);
    write(&mut log, 2, 40);
    assert!(pass(&mut log).and(pass(&mut log)).is_ok());
    let (next, mut disk) = (log.next(), log.into_disk());
    disk.crash_as(&mut Prng::new(0), Crash::LoseAll);
    assert_eq!(disk.content(&flaw.file), None, "a start would read it");
    let (_, recovery, _) = open(disk, config(SEGMENT)).unwrap();
    assert_eq!((recovery.damage, recovery.next), (vec![], next));
}

#[test]
fn a_flip_is_found_exactly_if_a_start_would_miss_a_record() {
    let mut sound = sample();
    assert_eq!(pass(&mut sound), Ok(sound.live_bytes()));
    let records = |log: &Log<SimDisk>| open(log.disk().clone(), config(SEGMENT)).unwrap().2;
    let (all, mut found) = (records(&sound), 0);
    for (file, len) in sound.disk_mut().list().unwrap() {
        for byte in 0..len {
            let mut log = sound.clone();
            log.disk_mut().inject(Fault::BitFlip { file: file.clone(), bit: byte * 8 + byte % 8 });
            let flaw = pass(&mut log).err();
            assert_eq!(flaw.is_some(), records(&log) != all, "{file} at {byte}");
            if let Some(flaw) = flaw {
                assert!(flaw.file == file && flaw.offset <= byte, "{file} at {byte}: {flaw:?}");
                heals(log, &flaw);
                found += 1;
            }
        }
    }
    assert!(found > 5_000, "{found}");
}

#[test]
fn a_lost_write_is_found_though_an_old_batch_verifies_there() {
    let (mut log, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    for _ in 0..20 {
        log.release(log.next());
        write(&mut log, 1, 40);
    }
    log.disk_mut().inject(Fault::StaleSector(0));
    write(&mut log, 1, 40);
    let flaw = pass(&mut log).unwrap_err();
    assert_eq!(flaw.reason, "a batch stands in the place of another");
    heals(log, &flaw);
}

#[test]
fn a_read_that_fails_is_a_flaw() {
    let mut log = sample();
    let (file, _) = log.disk_mut().list().unwrap().pop().unwrap();
    log.disk_mut().remove(&file).unwrap();
    log.disk_mut().sync_folder().unwrap();
    log.disk_mut().write_at(&file, 0, b"short").unwrap();
    let flaw = pass(&mut log).unwrap_err();
    assert_eq!((&flaw.file, &*flaw.reason), (&file, "past the end"));
    heals(log, &flaw);
}

#[test]
fn a_pass_ends_though_the_log_outruns_it() {
    for releases in [false, true] {
        let mut log = sample();
        let steps = (0..20).map(|_| {
            if releases {
                log.release(log.next());
            }
            write(&mut log, 3, 400);
            log.scrub(1)
        });
        let mut ends = steps.filter(|it| !matches!(it, Scrubbed::Sound(_)));
        assert_eq!(ends.next(), Some(Scrubbed::Done));
    }
}

#[test]
fn the_roll_call_misses_whichever_file_is_removed() {
    let mut sound = sample();
    sound.maintain().unwrap();
    assert!(!sound.call_roll());
    let mut flaws = 0;
    for (file, _) in sound.disk_mut().list().unwrap() {
        let mut log = sound.clone();
        log.disk_mut().remove(&file).unwrap();
        if log.call_roll() {
            let flaw = pass(&mut log).unwrap_err();
            assert_eq!(flaw.file, file);
            heals(log, &flaw);
            flaws += 1;
        } else {
            write(&mut log, 9, 400);
            assert_eq!(log.disk().content(&file).is_some(), file == "anchor", "{file}");
        }
    }
    assert_eq!(flaws, sound.segments());
}

#[test]
fn the_roll_call_finds_a_file_that_was_cut_and_has_grown_again() {
    let (mut log, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    write(&mut log, 1, 40);
    log.disk_mut().remove("wal-000001").unwrap();
    write(&mut log, 1, 40);
    assert!(log.call_roll());
    let flaw = pass(&mut log).unwrap_err();
    assert_eq!(flaw.reason, "it was cut short");
    heals(log, &flaw);
}

#[test]
fn the_roll_call_misses_a_spare_that_is_half_prepared() {
    let config = storage::LogConfig { piece_bytes: 4096, ..config(4 * 4096) };
    let (mut log, _, _) = open(SimDisk::new(), config).unwrap();
    write(&mut log, 1, 40);
    let before = log.disk_mut().list().unwrap();
    log.maintain().unwrap();
    let mut files = log.disk_mut().list().unwrap().into_iter();
    let (spare, len) = files.find(|it| before.iter().all(|known| known.0 != it.0)).unwrap();
    assert_eq!(len, 4096);
    log.disk_mut().remove(&spare).unwrap();
    assert!(!log.call_roll());
    write(&mut log, 60, 400);
    assert!(log.segments() > 1 && log.disk().content(&spare).is_none());
}
