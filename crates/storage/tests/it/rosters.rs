//! Damage is laid to the groups that it has touched.

use crate::support::{config, open};
use sim::disk::{Fault, SimDisk};
use stdx::{Mutant, Planted};
use storage::{Disk, LogConfig, Scrubbed};
use wire::Batch;

const FILE: &str = "wal-000001";
const SEGMENT: u64 = 8192;
/// So long a record fills a sector with its header: a roster takes the next.
const FULL: usize = 396;

/// Starts the log, and adds a batch for each list of tags, with records of `len` bytes.
fn append(disk: SimDisk, batches: &[&[u64]], len: usize) -> SimDisk {
    let (mut log, ..) = open(disk, config(SEGMENT)).unwrap();
    for tags in batches {
        let mut batch = Batch::new(log.next());
        for tag in *tags {
            batch.push(*tag, |out| out.extend(vec![7; len]));
        }
        log.append(&batch).and_then(|()| log.sync()).unwrap();
    }
    log.into_disk()
}

/// For each damage that flips in these bytes make, the tags below 200 that it covers.
fn blamed(disk: &SimDisk, flips: &[u64]) -> Vec<Vec<u64>> {
    blamed_with(disk, flips, Planted::NONE)
}

fn blamed_with(disk: &SimDisk, flips: &[u64], planted: Planted) -> Vec<Vec<u64>> {
    let mut disk = disk.clone();
    flips.iter().for_each(|byte| disk.inject(Fault::BitFlip { file: FILE.into(), bit: byte * 8 }));
    let (_, recovery, _) = open(disk, LogConfig { planted, ..config(SEGMENT) }).unwrap();
    let tags = |it: &storage::Damage| (0..200).filter(|tag| it.groups.covers(*tag)).collect();
    recovery.damage.iter().map(tags).collect()
}

#[test]
fn whichever_byte_of_a_batch_is_wrong_the_next_names_its_groups() {
    let batches: [&[u64]; 5] = [&[1, 2], &[3, 130], &[65, 66], &[4, 5], &[6, 7]];
    let in_one_life = append(SimDisk::new(), &batches, 8);
    let in_five = batches.iter().fold(SimDisk::new(), |disk, tags| append(disk, &[tags], 8));
    for disk in [in_one_life, in_five] {
        for (sector, tags) in (0..4).zip(batches) {
            (0..144).for_each(|byte| assert_eq!(blamed(&disk, &[sector * 512 + byte]), [tags]));
        }
        assert_eq!(blamed(&disk, &[512 + 120, 1024 + 120]), batches[1..3], "contents in a row");
        assert_eq!(blamed(&disk, &[512 + 40, 1024 + 40])[0].len(), 200, "headers: nobody knows");
        let bug = Planted::one(Mutant::RosterOfLastBatch);
        assert_eq!(blamed_with(&disk, &[512 + 40, 1024 + 40], bug), [[65, 66]]);
    }
}

#[test]
fn a_damaged_roster_costs_nothing_but_itself() {
    let disk = append(SimDisk::new(), &[&[75], &[1], &[2]], FULL);
    assert_eq!(blamed(&disk, &[120]), [[75]]);
    for byte in 1024..1040 {
        assert!(blamed(&disk, &[byte]).is_empty());
        assert_eq!(blamed(&disk, &[120, byte]), [[11, 75, 139]]);
    }
}

/// As after a torn write, and as the release before does in any case.
#[test]
fn the_next_batch_may_stand_in_the_place_of_a_roster() {
    let mut disk = append(SimDisk::new(), &[&[75], &[76]], FULL);
    disk.write_at(FILE, 1024, &[0; 512]).unwrap();
    let disk = append(disk, &[&[1], &[2]], FULL);
    assert_eq!(blamed(&disk, &[1024 + 120]), [[1]]);
    let (mut log, recovery, records) = open(disk, config(SEGMENT)).unwrap();
    assert_eq!((records.len(), recovery.damage.len()), (4, 0));
    assert_eq!(log.scrub(SEGMENT), Scrubbed::Sound(5 * 512));
}

#[test]
fn no_tag_makes_a_sector_begin_as_a_header() {
    let disk = append(SimDisk::new(), &[&[u64::from_le_bytes(*b"ATOLLWAL")], &[1]], FULL);
    let bytes = disk.content(FILE).unwrap();
    assert_eq!(bytes.chunks(512).filter(|it| it.starts_with(b"ATOLLWAL")).count(), 2);
}

/// Five batches, with a sync behind those that `syncs` has a bit for. Only the last says that so many are released.
fn five(syncs: u32, released: u64) -> SimDisk {
    let (mut log, ..) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    for tag in 0..5 {
        if tag == 4 {
            log.release(stdx::Position(released));
        }
        let mut batch = Batch::new(log.next());
        batch.push(tag, |out| out.extend([7; 8]));
        log.append(&batch).unwrap();
        if syncs >> tag & 1 == 1 {
            log.sync().unwrap();
        }
    }
    log.into_disk()
}

/// Whether a second start says what the first has said, which appended nothing: of five batches, each whole or wrong in
/// its header or in its content.
fn damage_stays_known(sound: &SimDisk, planted: Planted) -> bool {
    let config = LogConfig { planted, may_be_short: true, ..config(SEGMENT) };
    (0..3_usize.pow(5)).all(|case| {
        let mut disk = sound.clone();
        for sector in 0..5 {
            if let Some(byte) = [None, Some(40), Some(120)][case / 3_usize.pow(sector) % 3] {
                let bit = (u64::from(sector) * 512 + byte) * 8;
                disk.inject(Fault::BitFlip { file: FILE.into(), bit });
            }
        }
        let (log, first, _) = open(disk, config).unwrap();
        let (_, second, _) = open(log.into_disk(), config).unwrap();
        let start = first.start;
        let told = |it: storage::Recovery| {
            let damaged =
                it.damage.into_iter().flat_map(|it| it.positions.start.0..it.positions.end.0);
            (it.next, damaged.filter(|at| *at >= start.0).collect::<Vec<_>>())
        };
        // Not covered: the oldest header of all is lost, and only a batch that is cut says that nobody needs it.
        let misses_its_beginning = case % 3 == 1 && second.start < start;
        misses_its_beginning || told(first) == told(second)
    })
}

/// Found by seed 987 of `--rot`: the second start cut what was acknowledged.
#[test]
fn damage_before_a_torn_batch_does_not_become_a_tear() {
    for (syncs, released) in (16..32).flat_map(|syncs| (0..4).map(move |it| (syncs, it))) {
        assert!(damage_stays_known(&five(syncs, released), Planted::NONE), "{syncs:b}, {released}");
    }
    assert!(!damage_stays_known(&five(31, 0), Planted::one(Mutant::EraseProof)));
}

/// After a sync that failed, reads show what the disk does not have.
#[test]
fn the_header_that_proves_damage_is_made_durable() {
    let (mut log, ..) = open(five(31, 0), config(SEGMENT)).unwrap();
    let mut batch = Batch::new(log.next());
    batch.push(5, |out| out.extend([7; 8]));
    log.disk_mut().inject(Fault::FailSync(0));
    assert!(log.append(&batch).and_then(|()| log.sync()).is_err());
    let mut disk = log.into_disk();
    for sector in [4, 5] {
        disk.inject(Fault::BitFlip { file: FILE.into(), bit: (sector * 512 + 120) * 8 });
    }
    let (log, first, _) = open(disk, config(SEGMENT)).unwrap();
    let mut disk = log.into_disk();
    disk.crash_as(&mut stdx::Prng::new(0), sim::disk::Crash::LoseAll);
    let (_, second, _) = open(disk, config(SEGMENT)).unwrap();
    assert_eq!((first.damage.len(), first), (2, second));
}
