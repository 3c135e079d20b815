//! Damage of every kind: never silently wrong.

use crate::support::{Record, batch, config, open, records_of};
use sim::disk::{Fault, SimDisk};
use stdx::{Position, Prng};
use storage::{Damage, Disk, Log, LogConfig, LogError, Recovery};
use wire::Batch;

const SEGMENT: u64 = 2048;

/// A log over several segments, one of them recycled and one of its own size, with a released beginning:
/// each batch synced by itself, a fault planted before one of them.
struct Sample {
    disk: SimDisk,
    all: Vec<Record>,
    /// Where each batch begins.
    firsts: Vec<Position>,
    /// Where the last batch begins.
    last: Position,
    released: Position,
}

impl Sample {
    fn of(&self, batch: u64) -> &[Record] {
        let at = batch as usize;
        let end = self.firsts.get(at + 1).map_or(self.all.len(), |next| next.0 as usize);
        &self.all[self.firsts[at].0 as usize..end]
    }

    /// How many sectors a batch takes.
    fn sectors(&self, batch: u64) -> u64 {
        let content: usize = self.of(batch).iter().map(|record| 12 + record.2.len()).sum();
        (104 + content as u64).div_ceil(512)
    }

    /// How many batches lost a record that is still needed.
    fn lost(&self, recovery: &Recovery, found: &[Record]) -> u64 {
        let batches = 0..self.firsts.len() as u64;
        let gone = |record: &Record| record.0 >= recovery.start && !found.contains(record);
        batches.filter(|batch| self.of(*batch).iter().any(gone)).count() as u64
    }
}

fn sample(seed: u64, fault: Option<&(u64, Fault)>) -> Sample {
    sample_until(seed, 14, fault).expect("no verb fails")
}

/// The first `until` batches; nothing if the fault made a verb fail, since then the node stops.
fn sample_until(seed: u64, until: u64, fault: Option<&(u64, Fault)>) -> Option<Sample> {
    let mut prng = Prng::new(seed);
    let (mut log, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    let (mut all, mut firsts) = (Vec::new(), Vec::new());
    let (mut last, mut released) = (Position(0), Position(0));
    for i in 0..until {
        let batch = match i {
            9 => oversized(log.next()),
            _ => batch(&mut prng, log.next(), 1 + i % 3, 250),
        };
        if let Some((_, fault)) = fault.filter(|(at, _)| *at == i) {
            log.disk_mut().inject(fault.clone());
        }
        last = batch.first();
        firsts.push(last);
        all.extend(records_of(&batch));
        log.append(&batch).and_then(|()| log.sync()).ok()?;
        if i == 5 {
            released = Position(last.0 - 2);
            log.release(released);
        }
        log.maintain().unwrap();
    }
    Some(Sample { disk: log.into_disk(), all, firsts, last, released })
}

/// If the header of its only batch is hit, the newest segment is missed: what is left is judged all the same.
fn lenient() -> LogConfig {
    LogConfig { may_be_short: true, ..config(SEGMENT) }
}

fn oversized(first: Position) -> Batch {
    let mut batch = Batch::new(first);
    batch.push(77, |out| out.extend((0..3 * SEGMENT).map(|i| i as u8)));
    batch
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Outcomes {
    exact: u64,
    torn: u64,
    damaged: u64,
}

fn covers(damage: &Damage, record: &Record) -> bool {
    damage.positions.contains(&record.0) && damage.groups.covers(record.1)
}

/// Exact content, or torn in the last batch only, or damage in a right file that covers all that is lost.
fn judge(
    sample: &Sample,
    recovery: &Recovery,
    found: &[Record],
    files: &[&str],
    seen: &mut Outcomes,
) {
    for record in found {
        assert_eq!(*record, sample.all[record.0.0 as usize], "made up");
    }
    assert!(found.windows(2).all(|pair| pair[0].0 < pair[1].0), "out of order");
    assert!(recovery.missed.is_none() || recovery.next <= sample.last, "a false alarm");
    assert!(recovery.start <= sample.released, "a loss passes for a release: {recovery:?}");
    let live = &sample.all[recovery.start.0 as usize..];
    let missing: Vec<&Record> = live.iter().filter(|record| !found.contains(record)).collect();
    if recovery.damage.is_empty() {
        assert!(
            missing.iter().all(|record| record.0 >= sample.last),
            "silently lost: {recovery:?}"
        );
        if missing.is_empty() {
            seen.exact += 1;
        } else {
            assert_eq!(recovery.next, sample.last, "the last batch is whole or gone");
            seen.torn += 1;
        }
        return;
    }
    for record in &missing {
        let told = recovery.damage.iter().any(|damage| covers(damage, record));
        assert!(told || record.0 >= recovery.next, "lost and not told: {record:?} {recovery:?}");
    }
    for damage in &recovery.damage {
        assert!(files.contains(&&*damage.file), "{damage} in none of {files:?}");
        assert!(missing.iter().any(|record| covers(damage, record)), "nothing lost: {damage}");
    }
    assert!(recovery.next >= sample.last, "damage cuts nothing");
    seen.damaged += 1;
}

/// Whatever was found, the log goes on from there, and the next start finds the same and more.
fn goes_on(mut log: Log<SimDisk>, recovery: &Recovery, found: &[Record]) {
    let more = batch(&mut Prng::new(5), recovery.next, 2, 100);
    log.append(&more).unwrap();
    log.sync().unwrap();
    let (_, again, all) = open(log.into_disk(), config(SEGMENT)).unwrap();
    let kept = found.iter().filter(|record| record.0 >= again.start).cloned();
    let expected: Vec<Record> = kept.chain(records_of(&more)).collect();
    assert_eq!(all, expected);
    assert_eq!(again.damage.len(), recovery.damage.len(), "{recovery:?}, then {again:?}");
}

#[test]
fn a_flipped_bit_at_every_offset() {
    let sample = sample(4, None);
    let (_, clean, _) = open(sample.disk.clone(), config(SEGMENT)).unwrap();
    assert!(clean.start > Position(0) && clean.torn.is_none() && clean.damage.is_empty());
    let mut seen = Outcomes::default();
    let files = sample.disk.clone().list().unwrap();
    assert!(files.len() >= 5, "several segments: {files:?}");
    let mut flips = 0u64;
    for (file, len) in files {
        for bit in 0..len * 8 {
            let mut disk = sample.disk.clone();
            disk.inject(Fault::BitFlip { file: file.clone(), bit });
            let (log, recovery, found) = open(disk, lenient()).unwrap();
            let before = seen.damaged;
            judge(&sample, &recovery, &found, &[&file], &mut seen);
            if seen.damaged > before {
                let byte = bit / 8;
                let spans = |d: &Damage| d.offset <= byte && byte < d.offset + d.len;
                assert!(recovery.damage.iter().any(spans), "bit {bit}: {:?}", recovery.damage);
            }
            flips += 1;
            if flips.is_multiple_of(37) || seen.damaged > before && flips.is_multiple_of(5) {
                goes_on(log, &recovery, &found);
            }
        }
    }
    assert!(seen.torn > 500 && seen.damaged > 20_000 && seen.exact > 1_000, "{seen:?}");
}

#[test]
fn a_write_that_went_elsewhere() {
    let mut seen = Outcomes::default();
    // Not the last: it takes its own claim with it, and counts as torn with whatever it landed on.
    for at in 1..13 {
        let mut before = sample_until(4, at, None).unwrap().disk;
        for (file, len) in before.list().unwrap() {
            for offset in (0..len).step_by(512) {
                let fault = Fault::Misdirected { file: file.clone(), offset };
                let Some(sample) = sample_until(4, 14, Some(&(at, fault))) else {
                    continue;
                };
                let (log, recovery, found) = open(sample.disk.clone(), config(SEGMENT)).unwrap();
                let all = log.disk().clone().list().unwrap();
                let all: Vec<&str> = all.iter().map(|(file, _)| &**file).collect();
                judge(&sample, &recovery, &found, &all, &mut seen);
                let (lost, sectors) = (sample.lost(&recovery, &found), sample.sectors(at));
                assert!(lost <= 1 + sectors, "{lost} batches by a write of {sectors} sectors");
                goes_on(log, &recovery, &found);
            }
        }
    }
    assert!(seen.damaged > 100, "{seen:?}");
}

#[test]
fn a_sector_that_was_never_written() {
    let mut seen = Outcomes::default();
    for at in 0..14 {
        for sector in 0..13 {
            let sample = sample(4, Some(&(at, Fault::StaleSector(sector))));
            let (log, recovery, found) = open(sample.disk.clone(), lenient()).unwrap();
            let files: Vec<String> =
                recovery.damage.iter().map(|damage| damage.file.clone()).collect();
            let files: Vec<&str> = files.iter().map(|file| &**file).collect();
            judge(&sample, &recovery, &found, &files, &mut seen);
            assert!(recovery.damage.len() <= 1, "one sector, one place");
            goes_on(log, &recovery, &found);
        }
    }
    assert!(seen.damaged > 5 && seen.torn >= 1, "{seen:?}");
}

#[test]
fn a_segment_that_is_gone_is_named() {
    let sample = sample(4, None);
    let mut seen = Outcomes::default();
    let mut disk = sample.disk.clone();
    for (file, _) in disk.list().unwrap() {
        let mut disk = sample.disk.clone();
        disk.remove(&file).unwrap();
        match open(disk, config(SEGMENT)) {
            Ok((_, recovery, found)) => judge(&sample, &recovery, &found, &[&file], &mut seen),
            Err(why) => assert_eq!(why, LogError::Missing { file }),
        }
    }
    assert!(seen.damaged >= 2 && seen.torn == 0, "{seen:?}");
}

fn batches(count: u64, releases: bool) -> SimDisk {
    let (mut log, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    for seed in 0..count {
        log.release(if releases { log.next() } else { Position(0) });
        log.append(&batch(&mut Prng::new(seed), log.next(), 1, 250)).unwrap();
        log.sync().unwrap();
    }
    let mut disk = log.into_disk();
    disk.crash_as(&mut Prng::new(0), sim::disk::Crash::LoseAll);
    disk
}

#[test]
fn the_newest_segment_is_missed_from_its_first_sync_on() {
    for (count, file) in [(1, "wal-000001"), (5, "wal-000002")] {
        let mut disk = batches(count, false);
        disk.remove(file).unwrap();
        let refused = open(disk.clone(), config(SEGMENT)).unwrap_err();
        assert_eq!(refused, LogError::Missing { file: file.into() });
        disk.remove("anchor").unwrap();
        assert_eq!(open(disk, config(SEGMENT)).unwrap().1.next, Position(count - 1));
    }
}

#[test]
fn a_segment_that_a_start_has_cut_off_is_not_missed_by_the_next() {
    let mut disk = batches(5, false);
    disk.inject(Fault::BitFlip { file: "wal-000002".into(), bit: 110 * 8 });
    lacks_its_end(disk.clone(), "wal-000002");
    disk.write_at("anchor", 16, &[0; 20]).unwrap(); // That of an older release lets it be cut.
    for _ in 0..2 {
        let (log, recovery, _) = open(disk, config(SEGMENT)).unwrap();
        assert_eq!(recovery.next, Position(4));
        disk = log.into_disk();
    }
}

/// It says that all others are released. The node sees that it is another's, but only once the log is open.
#[test]
fn a_file_of_another_log_costs_no_file_of_this_one() {
    let (mut own, other) = (batches(30, false), batches(100, true));
    let files = own.list().unwrap();
    own.write_at("wal-000001", 0, &other.content("wal-000001").unwrap()).unwrap();
    let (log, recovery, _) = open(own, config(SEGMENT)).unwrap();
    assert!(recovery.start > Position(30));
    assert_eq!(log.into_disk().list().unwrap(), files);
}

/// The last batch may say that a segment is not needed; without it the one before says that it is. So it must
/// still be there.
#[test]
fn losing_the_last_batch_never_makes_a_released_segment_look_damaged() {
    let mut prng = Prng::new(6);
    for oversize in [false, true] {
        let (mut log, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
        let mut all = Vec::new();
        let mut append = |log: &mut Log<SimDisk>, batch: Batch| {
            log.append(&batch).unwrap();
            log.sync().unwrap();
            while !log.is_prepared() {
                log.maintain().unwrap();
            }
            all.extend(records_of(&batch));
        };
        let first = if oversize { oversized(Position(0)) } else { Batch::new(Position(0)) };
        append(&mut log, first);
        for _ in 0..12 {
            let batch = batch(&mut prng, log.next(), 1, 250);
            append(&mut log, batch);
        }
        let before = log.segments();
        log.release(log.next());
        let last = batch(&mut prng, log.next(), 1, 250);
        append(&mut log, last);
        assert!(log.segments() >= before, "one header is not enough");
        let mut disk = log.disk().clone();
        let place = find(&mut disk, all.last().unwrap());
        // Its header, not only its content: what the header says is lost, too.
        disk.inject(Fault::BitFlip { file: place.0, bit: (place.1 - 100 + 72) * 8 });
        let (_, recovery, found) = open(disk, lenient()).unwrap();
        assert_eq!(recovery.damage, [], "nothing durable was lost but the last batch");
        assert!(found == all[..all.len() - 1], "all before it is there again");
        let more = batch(&mut prng, log.next(), 1, 250);
        log.append(&more).unwrap();
        log.sync().unwrap();
        assert!(log.segments() <= 2, "two are");
    }
}

/// File and offset of a record's bytes.
fn find(disk: &mut SimDisk, record: &Record) -> (String, u64) {
    let files = disk.list().unwrap();
    let place = files.iter().find_map(|(file, _)| {
        let content = disk.content(file).unwrap();
        let mut windows = content.windows(record.2.len()).enumerate();
        windows.find(|(_, bytes)| *bytes == record.2).map(|(at, _)| (file.clone(), at))
    });
    place.map(|(file, at)| (file, at as u64)).expect("it was written")
}

/// Its positions go beyond those of the newest segment, which then looks like the remains of an older life.
#[test]
fn a_longer_file_of_another_log_costs_no_record_of_this_one() {
    let (mut other, _, _) = open(SimDisk::new(), config(SEGMENT)).unwrap();
    other.append(&batch(&mut Prng::new(0), Position(0), 20, 10)).unwrap();
    other.append(&batch(&mut Prng::new(1), Position(20), 1, 10)).unwrap();
    let mut own = batches(7, false);
    own.write_at("wal-000001", 0, &other.disk().content("wal-000001").unwrap()).unwrap();
    let files = ["wal-000001", "wal-000002"].map(String::from);
    let overlap = LogError::Overlap { files };
    assert_eq!(open(own.clone(), config(SEGMENT)).unwrap_err(), overlap);
    // It was copied while it was written.
    let bit = (other.live_bytes() - 512 + 110) * 8;
    own.inject(Fault::BitFlip { file: "wal-000001".into(), bit });
    assert_eq!(open(own, config(SEGMENT)).unwrap_err(), overlap);
}

fn replace(disk: &mut SimDisk, file: &str, bytes: &[u8]) {
    disk.remove(file).unwrap();
    disk.write_at(file, 0, bytes).unwrap();
}

/// It is refused, and one who only reads is told; without the anchor it goes on.
fn lacks_its_end(mut disk: SimDisk, file: &str) {
    let refused = open(disk.clone(), config(SEGMENT)).unwrap_err();
    assert_eq!(refused, LogError::Missing { file: file.into() });
    assert_eq!(open(disk.clone(), lenient()).unwrap().1.missed.as_deref(), Some(file));
    disk.remove("anchor").unwrap();
    let (log, recovery, found) = open(disk, config(SEGMENT)).unwrap();
    goes_on(log, &recovery, &found);
}

#[test]
fn a_newest_segment_that_was_cut_is_missed_after_a_crash() {
    let (sound, file) = (batches(7, false), "wal-000002");
    let bytes = sound.content(file).unwrap();
    for len in (1..bytes.len()).step_by(73) {
        let mut disk = sound.clone();
        replace(&mut disk, file, &bytes[..len]);
        lacks_its_end(disk, file);
    }
}

/// A log whose last two batches are of its second life, which has noted its end.
fn ended() -> SimDisk {
    let (mut log, _, _) = open(batches(5, false), config(SEGMENT)).unwrap();
    for seed in 0..2 {
        log.append(&batch(&mut Prng::new(seed), log.next(), 1, 250)).unwrap();
        log.sync().unwrap();
    }
    log.note_end().unwrap();
    let mut disk = log.into_disk();
    disk.crash_as(&mut Prng::new(0), sim::disk::Crash::LoseAll);
    disk
}

#[test]
fn once_the_end_is_noted_nothing_passes_for_a_torn_tail() {
    let file = "wal-000002";
    let mut older = ended();
    replace(&mut older, file, &batches(5, false).content(file).unwrap());
    lacks_its_end(older, file);
    for byte in [20, 110] {
        let mut rotten = ended();
        rotten.inject(Fault::BitFlip { file: file.into(), bit: (1024 + byte) * 8 });
        lacks_its_end(rotten, file);
    }
}

#[test]
fn the_anchor_of_an_older_release_still_names_its_segment() {
    let mut disk = ended();
    disk.write_at("anchor", 16, &[0; 20]).unwrap();
    assert_eq!(open(disk.clone(), config(SEGMENT)).unwrap().1.next, Position(7));
    disk.remove("wal-000002").unwrap();
    lacks_its_end(disk, "wal-000002");
}

#[test]
fn an_anchor_that_was_removed_is_written_again_though_nothing_else_is() {
    let (mut log, _, _) = open(batches(5, false), config(SEGMENT)).unwrap();
    log.note_end().unwrap();
    log.disk_mut().remove("anchor").unwrap();
    assert!(!log.call_roll());
    log.note_end().unwrap();
    log.disk_mut().remove("wal-000002").unwrap();
    lacks_its_end(log.into_disk(), "wal-000002");
}
