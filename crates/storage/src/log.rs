//! The write-ahead log of one node: all its groups append to it, one sync serves them all.

mod anchor;
mod error;
mod layout;
mod recover;
mod roster;
mod scan;
mod scrub;
mod slots;
mod space;
mod staging;

pub use error::LogError;
pub use roster::Groups;
pub use scrub::{Flaw, Scrubbed};
pub use space::Space;

use crate::Disk;
use anchor::Anchor;
use core::fmt;
use core::ops::Range;
use layout::{Before, Place, Records};
use roster::Roster;
use slots::{Name, Segment, Slots};
use staging::Staging;
use std::collections::VecDeque;
use stdx::{Planted, Position};
use wire::Batch;

/// Whether a file of this name may hold records.
pub fn is_segment(file: &str) -> bool {
    slots::slot_of(file).is_some()
}

/// Whether a file of this name is a part of the log: a segment, or the anchor.
pub fn is_its_own(file: &str) -> bool {
    is_segment(file) || file == anchor::FILE
}

/// How a log is laid out.
#[derive(Clone, Copy, Debug)]
pub struct LogConfig {
    /// The size of a segment file; rounded up to whole sectors.
    pub segment_bytes: u64,
    /// How many zeros are written at once: a commit never waits for more.
    pub piece_bytes: u64,
    /// How many segments are written with zeros ahead of their use, while there is time: the rest of the log as long
    /// as it gets between two snapshots, so that a burst of writes finds it ready.
    pub ahead: usize,
    /// Whether a log opens that has lost its end, for one who only reads what is left.
    pub may_be_short: bool,
    /// The bug a test plants, if any.
    pub planted: Planted,
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig {
            segment_bytes: 32 << 20,
            piece_bytes: 1 << 20,
            ahead: 1,
            may_be_short: false,
            planted: Planted::NONE,
        }
    }
}

/// What [`Log::open`] found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// Where the next record will stand; everything below is durable, or damaged and told so.
    pub next: Position,
    /// The oldest position that was still needed.
    pub start: Position,
    /// A tail that was being written when the node stopped, if its remains were seen. It was never
    /// acknowledged, unless the last batch was damaged later: the two cannot be told apart before [`Log::note_end`].
    pub torn: Option<Torn>,
    /// What was durable and cannot be read: the groups it touches must not be served from this log.
    pub damage: Vec<Damage>,
    /// The file of the newest segment, if some of that is lost and the log [may be short](LogConfig::may_be_short).
    pub missed: Option<String>,
}

/// Where a torn tail was cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Torn {
    /// The segment file.
    pub file: String,
    /// Where the log ends now.
    pub offset: u64,
}

/// Durable records that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The segment file.
    pub file: String,
    /// Where the damaged bytes begin.
    pub offset: u64,
    /// How many bytes up to the next that can be read, or the end of the file.
    pub len: u64,
    /// The groups that may have lost records.
    pub groups: Groups,
    /// The records lost.
    pub positions: Range<Position>,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Range { start, end } = self.positions;
        write!(f, "{} at offset {} ({} bytes): ", self.file, self.offset, self.len)?;
        write!(f, "records {} to {} cannot be read", start.0, end.0.saturating_sub(1))
    }
}

/// A batch that recovery kept, for [`Log::replay`].
#[derive(Clone, Copy, Debug)]
struct Kept {
    first: Position,
    slot: u32,
    offset: u64,
    span: u64,
}

/// The log. Its calls block on the disk; the machine gives it a thread of its own.
pub struct Log<D: Disk> {
    disk: D,
    slots: Slots,
    /// In order of sequence; the last takes appends. Empty until the first append.
    segments: VecDeque<Segment>,
    sequence: u64,
    /// What was last written there, in this life.
    anchor: Option<Anchor>,
    next: Position,
    durable: Position,
    /// The oldest position still needed, as the caller says.
    start: Position,
    /// What the last two headers appended say of it: the older of the two is what may be recycled, once both
    /// are durable (crate invariants).
    claimed: [Position; 2],
    /// The last batch, and its tags.
    last: Before,
    roster: Roster,
    /// Slots written to since the last sync, in order.
    dirty: Vec<u32>,
    kept: Vec<Kept>,
    staging: Staging,
    /// How many bytes the last batch took.
    last_size: u64,
    name: Name,
    pass: Option<scrub::Pass>,
    /// Why a segment is condemned. One is at a time.
    flaw: Option<Flaw>,
    failed: bool,
}

impl<D: Disk> Log<D> {
    /// Recovers the log in `disk`, or begins one in an empty folder. What it keeps is durable on return, even
    /// what only the page cache held: a node that was killed must not promise on what a power cut can take.
    pub fn open(disk: D, config: LogConfig) -> Result<(Log<D>, Recovery), LogError> {
        recover::open(disk, config)
    }

    /// Streams every record kept, from the oldest needed on, in order: position, group and bytes. Reads one
    /// batch at a time and skips what recovery found damaged. Only before the first append.
    pub fn replay(&mut self, each: &mut dyn FnMut(Position, u64, &[u8])) -> Result<(), LogError> {
        let kept = core::mem::take(&mut self.kept);
        let mut buffer = Vec::new();
        let result = kept.iter().try_for_each(|batch| self.replay_batch(*batch, &mut buffer, each));
        self.kept = kept;
        result
    }

    fn replay_batch(
        &mut self,
        batch: Kept,
        buffer: &mut Vec<u8>,
        each: &mut dyn FnMut(Position, u64, &[u8]),
    ) -> Result<(), LogError> {
        let file = self.name.of(batch.slot);
        let span = usize::try_from(batch.span).expect("a batch was in memory once");
        buffer.resize(span, 0);
        self.disk.read_at(file, batch.offset, buffer)?;
        let changed = || LogError::Changed { file: file.to_string(), offset: batch.offset };
        let (header, content) = scan::batch_of(buffer).ok_or_else(changed)?;
        if header.first != batch.first {
            return Err(changed());
        }
        for (at, record) in (header.first.0..).zip(Records::new(&content)) {
            let (group, bytes) = record.ok_or_else(changed)?;
            if Position(at) >= self.start {
                each(Position(at), group, bytes);
            }
        }
        Ok(())
    }

    /// Writes a batch, whose first record must be the log's next; durable only after [`Log::sync`]. An empty
    /// one writes nothing. After any error the node stops: nothing is retried.
    pub fn append(&mut self, batch: &Batch) -> Result<(), LogError> {
        assert_eq!(batch.first(), self.next, "a batch out of order");
        if self.failed {
            return Err(LogError::Stopped);
        }
        if batch.is_empty() {
            return Ok(());
        }
        self.kept = Vec::new();
        let result = self.append_now(batch);
        self.failed = result.is_err();
        result
    }

    fn append_now(&mut self, batch: &Batch) -> Result<(), LogError> {
        let size = layout::size_of(batch, &self.roster);
        if self.segments.back().is_none_or(|last| last.used + size > last.size) {
            self.roll(size)?;
        }
        let start = self.start.min(self.durable);
        let last = self.segments.back_mut().expect("rolled if there was none");
        let place = Place {
            segment: last.sequence,
            offset: last.used,
            slot: last.slot,
            previous: last.previous,
            durable: self.durable,
            start,
            before: self.last,
        };
        self.last = layout::encode(batch, place, &self.roster, self.staging.begin(size))?;
        self.roster = Roster::of(batch.records().map(|(_, tag, _)| tag));
        assert!(last.used + size <= last.size, "a batch never crosses its segment's end");
        self.disk.write_at(self.name.of(last.slot), last.used, self.staging.write())?;
        self.staging.end();
        self.last_size = size;
        last.used += size;
        last.end = batch.end();
        if self.dirty.last() != Some(&last.slot) {
            self.dirty.push(last.slot);
        }
        self.next = batch.end();
        self.claimed = [self.claimed[1], start];
        Ok(())
    }

    /// Begins the next segment, with room for at least `size` bytes.
    fn roll(&mut self, size: u64) -> Result<(), LogError> {
        let (slot, len) = self.slots.take(&mut self.disk, size)?;
        let previous = self.segments.back().map_or(0, |last| last.slot);
        self.sequence += 1;
        self.segments.push_back(Segment {
            sequence: self.sequence,
            slot,
            previous,
            size: size.max(self.slots.segment_bytes()),
            used: 0,
            len,
            first: self.next,
            end: self.next,
        });
        Ok(())
    }

    /// Makes everything appended durable: the answer is the position up to which it is. Recycles segments
    /// that are not needed any more.
    pub fn sync(&mut self) -> Result<Position, LogError> {
        if self.failed {
            return Err(LogError::Stopped);
        }
        let result = self.sync_now();
        self.failed = result.is_err();
        result.map(|()| self.durable)
    }

    fn sync_now(&mut self) -> Result<(), LogError> {
        // In order of the log, so that a crash in between leaves a prefix.
        for slot in &self.dirty {
            self.disk.sync(self.name.of(*slot))?;
        }
        self.slots.sync_folder(&mut self.disk)?;
        self.dirty.clear();
        self.move_anchor()?;
        self.durable = self.next;
        let safe = self.claimed[0];
        let closed = self.segments.iter().take(self.segments.len().saturating_sub(1));
        let released = closed.take_while(|segment| segment.end <= safe).count();
        let in_use = self.segments.len() - released;
        self.slots.give_back(&mut self.disk, self.segments.drain(..released), in_use)?;
        let oldest = self.segment_start();
        if self.flaw.take_if(|flaw| flaw.before <= oldest).is_some() {
            // A start reads every file, and ends at a read that fails.
            self.slots.sync_folder(&mut self.disk)?;
        }
        assert!(self.claimed[1] <= self.durable, "released what is not durable");
        Ok(())
    }

    /// Nothing before `before` is needed any more. Takes effect with the next batches: segments wholly below
    /// are recycled once two durable headers say so.
    pub fn release(&mut self, before: Position) {
        self.start = self.start.max(before.min(self.next));
    }

    /// Does one bounded piece of preparing the next segment, unless it [is prepared](Log::is_prepared). For the time
    /// in which no commit waits.
    pub fn maintain(&mut self) -> Result<(), LogError> {
        if self.failed {
            return Err(LogError::Stopped);
        }
        let result = self.slots.prepare(&mut self.disk);
        self.failed = result.is_err();
        result
    }

    /// Whether [`Log::maintain`] has nothing to do.
    pub fn is_prepared(&self) -> bool {
        self.slots.is_prepared()
    }

    /// Whether the next segment would not be ready in time: [`Log::maintain`] should not wait for an idle moment. Not
    /// after a large batch, for which growing a file costs less than writing it twice.
    pub fn is_short(&self) -> bool {
        const LARGE: u64 = 64 << 10;
        let used = self.segments.back().map_or(0, |last| last.used);
        self.last_size < LARGE && self.slots.is_short(used)
    }

    /// The position the next batch must begin with.
    pub fn next(&self) -> Position {
        self.next
    }

    /// Everything below is durable.
    pub fn durable(&self) -> Position {
        self.durable
    }

    /// How many bytes of batches the segments in use hold.
    pub fn live_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.used).sum()
    }

    /// How many segments are in use: not spare, not yet recycled.
    pub fn segments(&self) -> usize {
        self.segments.len()
    }

    /// The first position of the oldest segment in use.
    pub fn segment_start(&self) -> Position {
        self.segments.front().map_or(self.next, |segment| segment.first)
    }

    /// The position after the oldest segment in use: releasing up to here frees it, so a group that needs
    /// anything older is the one that pins it.
    pub fn segment_end(&self) -> Position {
        self.segments.front().map_or(self.next, |segment| segment.end)
    }

    /// The disk, to look at.
    pub fn disk(&self) -> &D {
        &self.disk
    }

    /// The disk, for a simulator that plants faults in it.
    pub fn disk_mut(&mut self) -> &mut D {
        &mut self.disk
    }

    /// Gives the disk back; what was not synced stays so.
    pub fn into_disk(self) -> D {
        self.disk
    }
}

impl<D: Disk + Clone> Clone for Log<D> {
    fn clone(&self) -> Log<D> {
        Log {
            disk: self.disk.clone(),
            slots: self.slots.clone(),
            segments: self.segments.clone(),
            dirty: self.dirty.clone(),
            kept: self.kept.clone(),
            roster: self.roster.clone(),
            flaw: self.flaw.clone(),
            name: Name::default(),
            staging: Staging::default(),
            ..*self
        }
    }
}

impl<D: Disk> fmt::Debug for Log<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("next", &self.next)
            .field("durable", &self.durable)
            .field("start", &self.start)
            .field("segments", &self.segments.len())
            .field("failed", &self.failed)
            .finish_non_exhaustive()
    }
}
