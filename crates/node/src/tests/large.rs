//! Tables on disk whose entries do not fit into memory either: those for a follower, and those behind a snapshot.

use super::hostile::small;
use super::*;
use crate::backup::BackedUp;
use crate::message::Record;
use crate::{DEFAULT_GROUP, Event, LEVEL};
use alloc::collections::BTreeMap;
use stdx::Mutant;

/// A table on disk of some 90 KB; 16 KB of entries may stay in memory, and a snapshot takes about five seconds.
fn large(level: u16, planted: Planted) -> impl Fn(u64) -> Config {
    move |n| on_disk(Config { level, planted, transfer_rate: 20_000, ..small(4096)(n) })
}

impl Trio {
    /// Who leads, and who is cut off from now on.
    pub(super) fn with_large_table(level: u16, planted: Planted) -> (Trio, usize, usize) {
        let mut trio = Trio::with(256 << 10, large(level, planted));
        trio.sets(0, 1);
        let leader = trio.led_by().expect("one leads");
        for keys in (0..300).collect::<Vec<_>>().chunks(10) {
            let pairs = keys.iter().map(|key| format!(" long{key} {}", "v".repeat(250)));
            let line = format!("MSET{}", pairs.collect::<String>());
            assert_eq!(trio.run(leader, 1, &[&line]), "+OK");
        }
        trio.turns(500);
        let lagging = (leader + 1) % 3;
        trio.cut = Some(NodeId(lagging as u64 + 1));
        (trio, leader, lagging)
    }

    pub(super) fn group(&self, n: usize) -> &crate::Group {
        &self.nodes[n].0.core().groups[&DEFAULT_GROUP]
    }

    fn spooled(&self, n: usize) -> u64 {
        self.group(n).spool.as_ref().map_or(0, |spool| spool.bytes())
    }

    /// Writes some 10 KB a second until `done`, for at most `seconds`; the most bytes of entries that `n` held.
    fn writes_until(&mut self, n: usize, seconds: u64, done: impl Fn(&Trio) -> bool) -> usize {
        let (until, mut most) = (self.now + seconds * 1_000_000_000, 0);
        while self.now < until && !done(self) {
            let next = self.now + 40_000_000;
            let line = format!("SET k{} {}", self.now % 7, "v".repeat(300));
            assert_eq!(self.run(n, 1, &[&line, "INCR count"]).get(..5), Some("+OK :"));
            self.turns(usize::try_from(next.saturating_sub(self.now) / 1_000_000).expect("few"));
            most = most.max(self.group(n).raft.bytes_in_memory());
        }
        most
    }

    pub(super) fn agrees(&mut self, n: usize, leader: usize) {
        self.turns(2_000);
        let state = |n| (self.applied(n), self.group(n).machine.sum());
        assert_eq!(state(n), state(leader));
    }
}

/// Whether a follower catches up while three times as much is written during its snapshot as memory may hold.
fn catches_up_with_a_busy_table(planted: Planted) -> bool {
    let (mut trio, leader, lagging) = Trio::with_large_table(LEVEL, planted);
    trio.sets(leader, 300);
    trio.cut = None;
    let is_level = |trio: &Trio| trio.applied(lagging) + 10 > trio.applied(leader);
    let in_memory = trio.writes_until(leader, 20, is_level);
    if !is_level(&trio) {
        return false;
    }
    assert!(trio.received(lagging), "no snapshot was needed");
    assert!(in_memory < 3 * 4096, "{in_memory} bytes of entries in memory");
    assert!(!trio.events.iter().any(|(_, event)| matches!(event, Event::Outrun { .. })));
    trio.agrees(lagging, leader);
    assert_eq!(trio.group(leader).tables.len(), 1, "the spool's file is still there");
    true
}

#[test]
fn a_busy_table_that_is_larger_than_memory_reaches_its_follower() {
    assert!(catches_up_with_a_busy_table(Planted::NONE));
    assert!(!catches_up_with_a_busy_table(Planted::one(Mutant::NoSpool)));
}

#[test]
fn a_follower_that_was_away_for_a_while_needs_no_snapshot_of_a_large_table() {
    let (mut trio, leader, lagging) = Trio::with_large_table(LEVEL, Planted::NONE);
    trio.sets(leader, 150);
    assert!(trio.spooled(leader) > 40_000 && trio.group(leader).snapshots > 0);
    trio.cut = None;
    trio.agrees(lagging, leader);
    assert!(!trio.received(lagging));
    assert_eq!(trio.spooled(leader), 0);
}

/// Else it keeps all entries since its snapshot in memory, for the next backup.
#[test]
fn a_leader_that_was_backed_up_spools_during_a_long_transfer() {
    let (mut trio, leader, lagging) = Trio::with_large_table(LEVEL, Planted::NONE);
    trio.sets(leader, 300);
    trio.turns(10_000); // Until its own snapshots are over.
    trio.run(leader, 2, &["ATOLL BACKUP BEGIN default", "ATOLL BACKUP END"]);
    assert_eq!(trio.group(leader).backed_up, BackedUp::Copied);
    trio.cut = None;
    trio.turns(500);
    let is_long = |trio: &Trio| trio.group(leader).raft.log_bytes() > 35_000;
    let in_memory = trio.writes_until(leader, 20, is_long);
    assert!(is_long(&trio) && !trio.received(lagging), "no long transfer");
    assert!(in_memory < 7 * 4096, "{in_memory} bytes of entries in memory");
}

/// Whether a leader's memory reaches back to where a long backup began; and the most that it holds later on.
fn held_for_backups(planted: Planted) -> (bool, usize) {
    let (mut trio, leader, _) = Trio::with_large_table(LEVEL, planted);
    trio.cut = None;
    trio.turns(10_000); // Until its own snapshots are over.
    trio.run(leader, 2, &["ATOLL BACKUP BEGIN default"]);
    let began = trio.applied(leader);
    trio.sets(leader, 35);
    let reaches = trio.group(leader).raft.term_at(began).is_some();
    trio.run(leader, 2, &["ATOLL BACKUP END"]);
    let snapshots = trio.group(leader).snapshots;
    trio.writes_until(leader, 60, |trio| trio.group(leader).snapshots > snapshots);
    trio.sets(leader, 1);
    (reaches, trio.writes_until(leader, 60, |trio| trio.group(leader).snapshots > snapshots + 2))
}

#[test]
fn a_backup_of_a_large_table_finds_what_was_written_meanwhile_and_later_ones_cost_little_memory() {
    let (reaches, later) = held_for_backups(Planted::NONE);
    assert!(reaches && (4096..3 * 4096).contains(&later), "{reaches}, {later} bytes");
    assert!(!held_for_backups(Planted::one(Mutant::TrimBehindBackup)).0);
}

/// The most bytes of entries that a leader holds while 65 KB are written during a backup.
fn held_during_a_backup(planted: Planted) -> usize {
    let (mut trio, leader, _) = Trio::with_large_table(LEVEL, planted);
    trio.cut = None;
    trio.turns(10_000); // Until its own snapshots are over.
    trio.run(leader, 2, &["ATOLL BACKUP BEGIN default"]);
    let end = trio.group(leader).raft.log_bytes() + 65_000;
    let most = trio.writes_until(leader, 20, |trio| trio.group(leader).raft.log_bytes() > end);
    let chunk = trio.run(leader, 2, &["ATOLL BACKUP CHUNK 1"]);
    assert!(chunk.starts_with("*6 $4 last :0"), "the backup goes on: {chunk}");
    most
}

#[test]
fn a_backup_that_takes_long_does_not_fill_the_leaders_memory() {
    let ours = held_during_a_backup(Planted::NONE);
    let all = held_during_a_backup(Planted::one(Mutant::HoldWholeBackup));
    assert!((15_000..=4 * 4096).contains(&ours) && all > 60_000, "{ours} and {all} bytes");
}

/// Whether a transfer arrives that begins just before a snapshot is due, while nearly as much is written as the table
/// has.
fn arrives_behind_a_long_log(planted: Planted) -> bool {
    let (mut trio, leader, lagging) = Trio::with_large_table(LEVEL, planted);
    trio.sets(leader, 300);
    trio.turns(10_000); // Until its own snapshots are over.
    let state = usize::try_from(trio.group(leader).machine.bytes()).expect("small");
    let log = |trio: &Trio| trio.group(leader).raft.log_bytes() - trio.group(leader).meanwhile;
    while log(&trio) < state / 5 || trio.group(leader).view.is_some() {
        trio.sets(leader, 1);
    }
    trio.cut = None;
    trio.turns(500);
    let before = log(&trio);
    for _ in 0..(state * 9 / 10) / 4_000 {
        let line = format!("SET k0 {}", "v".repeat(3_900));
        assert_eq!(trio.run(leader, 1, &[&line]), "+OK");
        trio.turns(30);
    }
    assert!(before >= state / 5 && !trio.received(lagging), "no long transfer");
    !trio.events.iter().any(|(_, event)| matches!(event, Event::Outrun { .. }))
}

#[test]
fn a_transfer_is_not_given_up_for_what_was_logged_before_it() {
    assert!(arrives_behind_a_long_log(Planted::NONE));
    assert!(!arrives_behind_a_long_log(Planted::one(Mutant::TransferPaysForLog)));
}

/// Bytes of snapshots that a follower writes for some 200 KB of entries, in which it is started again so many times.
fn rewritten(planted: Planted, starts: usize) -> u64 {
    let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, planted);
    trio.cut = None;
    trio.events.clear();
    for stretch in 0..12 {
        for _ in 0..5 {
            trio.sets(leader, 10);
            // What is written during a snapshot does not count.
            while trio.group(follower).view.is_some() {
                trio.turns(10);
            }
        }
        if stretch < starts {
            assert!(trio.comes_back(follower, planted, |disk, _| disk));
        }
    }
    let written = trio.events.iter().map(|event| match event {
        (n, Event::Snapshot { received: false, bytes, .. }) if *n == follower => *bytes,
        _ => 0,
    });
    written.sum()
}

/// Of 150 entries that a follower was given faster than it applies them, how many its next snapshot leaves out.
fn left_of_a_backlog(planted: Planted) -> u64 {
    let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, planted);
    trio.cut = None;
    trio.turns(10_000); // Until its snapshots are over.
    for key in 0..150 {
        let commands = vec![[&b"SET"[..], &[key], &[b'v'; 1_000]].into_iter().collect()];
        trio.ask(leader, Request::Commands { conn: ConnId(1), commands });
        for _ in 0..50 {
            trio.turn();
            trio.engines[follower].1.iter_mut().for_each(|it| it.0 = trio.now + 10_000_000);
        }
    }
    assert!(trio.group(follower).queue.bytes() > 150_000);
    for _ in 0..1_000 {
        if let Some(view) = &trio.group(follower).view {
            return trio.applied(leader) - view.mark.index;
        }
        trio.turn();
    }
    panic!("no snapshot");
}

#[test]
fn a_snapshot_waits_until_it_covers_half_of_the_log() {
    let ours = left_of_a_backlog(Planted::NONE);
    let hasty = left_of_a_backlog(Planted::one(Mutant::SnapshotUnapplied));
    assert!(ours < 90 && hasty > 120, "{ours} and {hasty} entries");
}

#[test]
fn a_large_table_is_written_anew_for_a_part_of_itself() {
    let (ours, often) =
        (rewritten(Planted::NONE, 0), rewritten(Planted::one(Mutant::RewriteLargeTable), 0));
    assert!(
        (500_000..=900_000).contains(&ours) && often > ours * 5 / 2,
        "{ours} and {often} bytes"
    );
}

#[test]
fn what_a_start_has_applied_counts_for_one_snapshot_only() {
    let (mut trio, leader, _) = Trio::behind_a_long_transfer(LEVEL, Planted::NONE, 40_000);
    let config = large(LEVEL, Planted::NONE)(leader as u64 + 1);
    assert_eq!(trio.restart_on(leader, config, |disk, _| disk), []);
    assert!(trio.group(leader).redone > trio.group(leader).machine.bytes() / 4);
    for _ in 0..5 {
        trio.turns(4_000);
        trio.sets(leader, 1);
    }
    assert_eq!(trio.group(leader).snapshots, 1);
}

/// Else each start would have more to apply than the one before.
#[test]
fn a_node_that_is_often_started_again_still_writes_snapshots() {
    let (ours, rare) =
        (rewritten(Planted::NONE, 12), rewritten(Planted::one(Mutant::ForgetRedone), 12));
    assert!(ours >= 600_000 && rare < 600_000, "{ours} and {rare} bytes");
}

/// The most log that a follower needs under writes that let its table be, in percent of that.
fn log_beside_the_catalog(planted: Planted) -> u64 {
    let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, planted);
    trio.cut = None;
    let needed = (0..60).map(|_| {
        trio.sets(leader, 10);
        trio.turns(100);
        let node = trio.nodes[follower].0.core();
        let oldest = node.groups.values().map(|group| group.kept.logged).min().expect("two");
        100 * (node.logged - oldest) / trio.group(follower).machine.bytes()
    });
    needed.max().expect("sixty")
}

#[test]
fn the_catalog_does_not_keep_the_log_of_a_large_table() {
    let ours = log_beside_the_catalog(Planted::NONE);
    let pinned = log_beside_the_catalog(Planted::one(Mutant::SmallGroupPins));
    assert!(ours < 300 && pinned > 350, "{ours} and {pinned} percent");
}

/// The longest spool for a follower that stays away, in percent of the state.
fn spool_for_one_who_stays_away(planted: Planted) -> u64 {
    let (mut trio, leader, _) = Trio::with_large_table(LEVEL, planted);
    let mut most = 0;
    for _ in 0..40 {
        trio.sets(leader, 10);
        most = most.max(100 * trio.spooled(leader) / trio.group(leader).machine.bytes());
    }
    let told = trio.events.iter().filter(|(_, event)| matches!(event, Event::Unspooled { .. }));
    let ended = (told.count(), trio.group(leader).tables.len()) == (1, 1);
    assert_eq!(ended, planted == Planted::NONE, "the operator hears of it once, and the file goes");
    most
}

#[test]
fn a_spool_is_never_longer_than_the_state() {
    assert!((90..=101).contains(&spool_for_one_who_stays_away(Planted::NONE)));
    assert!(spool_for_one_who_stays_away(Planted::one(Mutant::SpoolForEver)) > 110);
}

#[test]
fn a_transfer_ends_when_the_engine_is_too_slow_for_its_spool() {
    let (mut trio, leader, lagging) = Trio::behind_a_long_transfer(LEVEL, Planted::NONE, 8_000);
    let is_outrun = |trio: &Trio| trio.events.iter().any(|it| matches!(it.1, Event::Outrun { .. }));
    for _ in 0..80 {
        trio.engines[leader].1.iter_mut().for_each(|(heard, _)| *heard = u64::MAX);
        trio.commands(leader, 1, &[&format!("SET count {}", "v".repeat(300))]);
        trio.turns(4);
    }
    assert!(is_outrun(&trio) && trio.spooled(leader) == 0);
    trio.engines[leader].1.iter_mut().for_each(|(heard, _)| *heard = 0);
    trio.turns(12_000);
    trio.agrees(lagging, leader);
}

impl Trio {
    /// So many bytes of entries follow the snapshot of a leader that is sending another: who leads, and who is sent it.
    fn behind_a_long_transfer(level: u16, planted: Planted, bytes: usize) -> (Trio, usize, usize) {
        let (mut trio, leader, lagging) = Trio::with_large_table(level, planted);
        trio.sets(leader, 300);
        trio.cut = None;
        let is_far = |trio: &Trio| trio.spooled(leader) > bytes as u64;
        trio.writes_until(leader, 20, is_far);
        assert!(!trio.received(lagging) && is_far(&trio));
        (trio, leader, lagging)
    }

    /// Starts `n` again; whether its keyspace is served, and holds what that of the leader does.
    fn comes_back(
        &mut self,
        n: usize,
        planted: Planted,
        change: fn(SimDisk, LogConfig) -> SimDisk,
    ) -> bool {
        if !self.restart_on(n, large(LEVEL, planted)(n as u64 + 1), change).is_empty() {
            return false;
        }
        self.turns(1_500);
        let other = (0..3).filter(|it| *it != n).max_by_key(|it| self.applied(*it)).expect("two");
        let state = |n| (self.applied(n), self.group(n).machine.sum());
        state(n) == state(other)
    }
}

/// How many bytes of entries a leader holds when it starts again late in a transfer.
fn held_at_a_start(level: u16) -> usize {
    let (mut trio, leader, _) = Trio::behind_a_long_transfer(level, Planted::NONE, 40_000);
    let count = trio.run(leader, 1, &["GET count"]);
    let config = large(level, Planted::NONE)(leader as u64 + 1);
    assert_eq!(trio.restart_on(leader, config, |disk, _| disk), []);
    let held = trio.group(leader).raft.bytes_in_memory();
    trio.turns(1_000);
    trio.agrees(leader, trio.led_by().expect("one leads"));
    assert_eq!(trio.run(leader, 1, &["GET count"]), count);
    held
}

#[test]
fn a_start_does_not_hold_all_entries_behind_the_snapshot_of_a_table_on_disk() {
    let (with_notes, without) =
        (held_at_a_start(LEVEL), held_at_a_start(crate::level::APPLIED - 1));
    assert!(with_notes < 3 * 4096 && without > 40_000, "{with_notes} and {without} bytes");
}

/// A leader that is cut off appends what the next one replaces, and starts again before it has a snapshot of that.
fn skips_what_was_replaced(planted: Planted) -> bool {
    let (mut trio, deposed, _) = Trio::with_large_table(LEVEL, planted);
    trio.cut = Some(NodeId(deposed as u64 + 1));
    trio.commands(deposed, 2, &["SET replaced 1"]);
    trio.turns(1_500);
    trio.ask(deposed, Request::Closed { conn: ConnId(2) });
    trio.turns(1);
    trio.cut = None;
    trio.turns(200);
    let leader = trio.led_by().expect("another leads");
    trio.sets(leader, 50);
    trio.comes_back(deposed, planted, |disk, _| disk)
}

#[test]
fn a_start_does_not_apply_entries_that_were_replaced() {
    assert!(skips_what_was_replaced(Planted::NONE));
    assert!(!skips_what_was_replaced(Planted::one(Mutant::RedoReplaced)));
}

/// A follower is elected, and starts again before it has written a snapshot in its term.
fn remembers_its_vote(planted: Planted) -> bool {
    let (mut trio, deposed, _) = Trio::with_large_table(LEVEL, planted);
    trio.cut = Some(NodeId(deposed as u64 + 1));
    trio.turns(1_500);
    let leader = trio.led_by().expect("another leads");
    trio.sets(leader, 50);
    let hard = |trio: &Trio| (trio.group(leader).raft.term(), trio.group(leader).raft.vote());
    let before = hard(&trio);
    assert!(leader != deposed && before.1.is_some());
    let config = large(LEVEL, planted)(leader as u64 + 1);
    assert_eq!(trio.restart_on(leader, config, |disk, _| disk), []);
    hard(&trio) == before
}

#[test]
fn a_start_that_applies_entries_keeps_term_and_vote() {
    assert!(remembers_its_vote(Planted::NONE));
    assert!(!remembers_its_vote(Planted::one(Mutant::RedoForgetsVote)));
}

/// As after `Request::Rewrite`, once the older records are released: all entries stand behind the notes of them.
fn with_entries_last(disk: SimDisk, config: LogConfig) -> SimDisk {
    seals::changed(disk, config, |mut records| {
        records.sort_by_key(|it| {
            matches!(
                it,
                Record::Raft { group: DEFAULT_GROUP, record: raft::Record::Entries { .. } }
            )
        });
        let marked = records.iter().rev().find_map(|it| match it {
            Record::Raft { group: DEFAULT_GROUP, record: raft::Record::Mark { mark, .. } } => {
                Some(mark.index)
            }
            _ => None,
        });
        for record in &mut records {
            if let Record::Raft { group: DEFAULT_GROUP, record } = record
                && let raft::Record::Entries { entries } = record
            {
                entries.retain(|entry| Some(entry.index) > marked);
            }
        }
        records
    })
}

#[test]
fn a_note_may_stand_before_its_entries() {
    for planted in [Planted::NONE, Planted::one(Mutant::RedoBeforeEntries)] {
        let (mut trio, leader, _) = Trio::behind_a_long_transfer(LEVEL, planted, 20_000);
        let (last, config) = (trio.group(leader).raft.last_index(), large(LEVEL, planted));
        let told = trio.restart_on(leader, config(leader as u64 + 1), with_entries_last);
        assert_eq!(told.is_empty(), planted == Planted::NONE, "{told:?}");
        assert!(!told.is_empty() || trio.group(leader).raft.last_index() == last);
    }
}

/// A snapshot is begun while entries wait to be applied. Whether a start that has applied those keeps their
/// records, which stand before the snapshot's.
fn keeps_what_it_has_applied(planted: Planted) -> bool {
    let (mut trio, leader, follower) = Trio::with_large_table(LEVEL, planted);
    trio.cut = None;
    let before = trio.group(follower).snapshots;
    let mut key = 0..;
    let mut burst = |trio: &mut Trio| {
        for (conn, key) in (1..=2).zip(&mut key) {
            trio.commands(leader, conn, &[&format!("SET long{} {}", key % 300, "w".repeat(250))]);
            trio.turns(6);
        }
    };
    while trio.group(follower).snapshots < before + 2 {
        burst(&mut trio);
    }
    let config = large(LEVEL, planted)(follower as u64 + 1);
    assert_eq!(trio.restart_on(follower, config, |disk, _| disk), []);
    let (kept, mark) =
        (trio.group(follower).oldest_record(), trio.group(follower).raft.mark().index);
    let config = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
    let (mut log, _) = Log::open(trio.nodes.remove(follower).1.into_disk(), config).unwrap();
    let (mut marked, mut places) = (0, BTreeMap::new());
    let read = log.replay(&mut |at, _, bytes| {
        let Ok(Record::Raft { group: DEFAULT_GROUP, record }) = wire::decode_all(bytes) else {
            return;
        };
        match record {
            raft::Record::Mark { mark, .. } => marked = mark.index,
            raft::Record::Entries { entries } => {
                places.extend(entries.iter().map(|it| (it.index, at)));
            }
            raft::Record::Hard { .. } => {}
        }
    });
    assert!(read.is_ok() && (1..mark).contains(&marked), "the start has applied nothing");
    kept <= places[&(marked + 1)]
}

#[test]
fn entries_that_a_start_has_applied_stay_in_the_log() {
    assert!(keeps_what_it_has_applied(Planted::NONE));
    assert!(!keeps_what_it_has_applied(Planted::one(Mutant::ReleaseRedone)));
}

#[test]
fn a_transfer_waits_for_its_view_however_long_that_takes() {
    for planted in [Planted::NONE, Planted::one(Mutant::TransferOutwaitsEngine)] {
        let (mut trio, leader, _) = Trio::with_large_table(LEVEL, planted);
        trio.sets(leader, 300);
        trio.turns(10_000); // Until its own snapshots are over.
        trio.cut = None;
        trio.turns(1_000);
        let transfer = |trio: &Trio| trio.group(leader).view.as_ref().map(|view| view.purpose);
        let first = transfer(&trio).expect("it has begun");
        for _ in 0..4_000 {
            trio.engines[leader].1.iter_mut().for_each(|(heard, _)| *heard = u64::MAX);
            trio.turn();
        }
        assert_eq!(transfer(&trio) == Some(first), planted == Planted::NONE);
    }
}

#[test]
fn transfers_that_are_given_up_do_not_fill_the_followers_disk() {
    let mut trio = Trio::with(16 << 10, |n| Config { transfer_rate: 2_000, ..small(4096)(n) });
    trio.sets(0, 1);
    let leader = trio.led_by().expect("one leads");
    let lagging = (leader + 1) % 3;
    trio.cut = Some(NodeId(lagging as u64 + 1));
    for key in 0..40 {
        assert_eq!(trio.run(leader, 1, &[&format!("SET long{key} {}", "v".repeat(500))]), "+OK");
    }
    trio.writes_until(leader, 20, |_| false);
    trio.cut = None;
    trio.writes_until(leader, 100, |_| false);
    assert!(!trio.received(lagging), "it was not outrun");
    let node = trio.nodes[lagging].0.core();
    let (logged, needed) = (node.logged, node.logged - node.census.oldest().expect("two").1);
    assert!(needed < logged / 3, "{needed} of {logged} bytes");
    trio.turns(30_000);
    trio.agrees(lagging, leader);
}

#[test]
fn writers_do_not_outrun_expiry_on_disk() {
    let mut trio = Trio::with(1 << 20, |n| on_disk(config(n)));
    trio.sets(0, 1);
    let leader = trio.led_by().expect("one leads");
    for round in 0..60 {
        let sets: Vec<String> = (0..1_000).map(|key| format!("SET {round}.{key} v PX 1")).collect();
        trio.run(leader, 1, &sets.iter().map(String::as_str).collect::<Vec<_>>());
    }
    let left = trio.group(leader).machine.keys().unwrap().db.expiring();
    assert!(left < 15_000, "{left} of 60,000 keys");
}

/// 40 MiB are named: more than one entry loads, and more than one read.
#[test]
fn a_pipeline_that_goes_in_portions_is_executed_once_and_in_order() {
    let config = |n| on_disk(Config { max_value: 2 << 20, snapshot_bytes: 1 << 30, ..config(n) });
    let mut trio = Trio::with(1 << 20, config);
    trio.turns(5_000);
    for key in 0..40 {
        assert_eq!(
            trio.run(0, 1, &[&format!("SETRANGE {key} {} x", (1 << 20) + key)]),
            format!(":{}", (1 << 20) + key + 1)
        );
    }
    let leader = trio.led_by().unwrap();
    let before = trio.group(leader).machine.applied();
    let mut check = |each: fn(usize) -> Vec<(String, usize)>| {
        let (lines, replies): (Vec<_>, Vec<_>) =
            (0..40).flat_map(each).map(|(line, reply)| (line, format!(":{reply}"))).unzip();
        let lines: Vec<_> = lines.iter().map(String::as_str).collect();
        assert_eq!(trio.run((leader + 1) % 3, 1, &lines), replies.join(" "));
    };
    check(|key| vec![(format!("STRLEN {key}"), (1 << 20) + key + 1)]);
    check(|key| vec![(format!("DEL {key}"), 1), ("INCR n".into(), key + 1)]);
    assert_eq!(trio.group(leader).machine.applied() - before, 2);
}
