//! What of the batches found is the log. Damage after the highest durable position that any header claims is
//! a torn tail: it is cut, and whatever past it could be read as valid is erased before anything is
//! appended. Damage before it is corruption: told with file, offset and groups, and left as it is.
//!
//! One torn batch is not cut but counts as damage too: that which follows a damaged one. Only its header shows the
//! other to be no tear, and a start may end before it has appended the next.

use super::anchor::Anchor;
use super::layout::{Before, HEADER, Header, Records, SECTOR};
use super::roster::{GroupMask, Roster};
use super::scan::{self, File, Found};
use super::slots::{self, Segment, Slots};
use super::{Damage, Groups, Kept, Log, LogConfig, LogError, Recovery, Torn};
use crate::Disk;
use std::collections::VecDeque;
use stdx::{Mutant, Planted, Position};

/// A batch found, and its file.
#[derive(Clone, Debug)]
struct Item {
    slot: u32,
    file_len: u64,
    found: Found,
}

impl Item {
    fn header(&self) -> &Header {
        &self.found.header
    }

    /// Its place in the order of the log.
    fn place(&self) -> (u64, u64) {
        (self.header().segment, self.header().offset)
    }
}

/// Where the part of the log that was walked ends.
#[derive(Clone, Copy, Debug)]
struct Tail {
    segment: u64,
    slot: u32,
    offset: u64,
    file_len: u64,
}

/// The walk along the log, batch by batch.
struct Walk<'a> {
    files: &'a [File],
    /// The highest durable position that any header claims.
    durable: Position,
    /// The oldest position still needed, as the newest header says.
    start: Position,
    next: Position,
    tail: Option<Tail>,
    segments: VecDeque<Segment>,
    kept: Vec<Kept>,
    claimed: [Position; 2],
    last: Before,
    damage: Vec<Damage>,
    /// Where damage begins that no header taken so far claims to be durable: it would pass for torn without the next.
    unproved: Option<Position>,
    /// File, offset and length of the headers for which torn batches are kept.
    proofs: Vec<(u32, u64, u64)>,
    torn: Option<Torn>,
    planted: Planted,
}

pub(super) fn open<D: Disk>(
    mut disk: D,
    config: LogConfig,
) -> Result<(Log<D>, Recovery), LogError> {
    let mut files = scan::files(&mut disk)?;
    let mut items = Vec::with_capacity(files.iter().map(|file| file.found.len()).sum());
    for File { slot, len, found, .. } in &mut files {
        let item = |found| Item { slot: *slot, file_len: *len, found };
        items.extend(core::mem::take(found).into_iter().map(item));
    }
    items.sort_by_key(Item::place);
    if config.planted.is(Mutant::CountTorn) {
        items.iter_mut().for_each(|item| item.found.whole = true);
    }
    let mut walk = Walk::new(&files, &items, config.planted);
    let anchor = match Anchor::read(&mut disk) {
        Err(_) if config.may_be_short => Anchor::default(),
        read => read?,
    };
    let mut goes_on = true;
    for item in &items {
        walk.leads_up_to(anchor, item)?;
        goes_on = goes_on && walk.step(item);
    }
    assert!(walk.next >= walk.durable, "the header that claims it is durable stands after it");
    let sequence = items.last().map_or(0, |item| item.header().segment);
    let missed = anchor.missed(sequence, walk.next, &files);
    if let Some(file) = missed.clone().filter(|_| !config.may_be_short) {
        return Err(LogError::Missing { file });
    }
    // What this start erases or does without, the next is not to miss.
    if missed.is_some() || walk.tail.map_or(0, |tail| tail.segment) < anchor.sequence {
        Anchor::default().write(&mut disk)?;
    }
    let mut erase = walk.past_tail(&items);
    erase.extend(walk.remains(&mut disk, sequence)?);
    if !config.planted.is(Mutant::KeepPastTail) {
        for (slot, offset) in &erase {
            disk.write_at(&slots::name(*slot), *offset, &[0; SECTOR as usize])?;
        }
    }
    if !config.planted.is(Mutant::SkipSettle) {
        walk.settle(&mut disk)?;
    }
    walk.finish(disk, config, sequence, missed)
}

impl<'a> Walk<'a> {
    fn new(files: &'a [File], items: &[Item], planted: Planted) -> Walk<'a> {
        let highest = |of: fn(&Header) -> Position| {
            items.iter().map(|item| of(item.header())).max().unwrap_or_default()
        };
        let start = highest(|header| header.start);
        Walk {
            files,
            durable: highest(|header| header.durable),
            start,
            // What stands before the oldest needed is dead: nobody asks whether it is whole.
            next: items.first().map_or(start, |item| item.header().first.min(start)),
            tail: None,
            segments: VecDeque::new(),
            kept: Vec::new(),
            claimed: [Position(0); 2],
            last: Before::default(),
            damage: Vec::new(),
            unproved: None,
            proofs: Vec::new(),
            torn: None,
            planted,
        }
    }

    /// A segment that was synced is not to be erased as the remains of an older life: if the walk is past its
    /// begin, it has come through a file of another log.
    fn leads_up_to(&self, anchor: Anchor, item: &Item) -> Result<(), LogError> {
        let begins = (item.slot, item.place()) == (anchor.slot, (anchor.sequence, 0));
        match self.tail.filter(|_| begins && item.header().first < self.next) {
            Some(tail) => Err(LogError::Overlap { files: [tail.slot, item.slot].map(slots::name) }),
            None => Ok(()),
        }
    }

    /// Takes the next batch found; false if the log was cut before it.
    fn step(&mut self, item: &Item) -> bool {
        let header = item.header();
        if header.first < self.next {
            // Remains of an older life of these positions: not part of the log, erased if past its tail.
            return true;
        }
        let broken = header.first > self.next || !item.found.whole;
        let is_proof = self.unproved.is_some() && !self.planted.is(Mutant::EraseProof);
        if broken && self.next >= self.durable && !is_proof {
            let (file, offset) = self.tail.map_or((item.slot, 0), |tail| (tail.slot, tail.offset));
            self.torn = Some(Torn { file: slots::name(file), offset });
            return false;
        }
        // Behind a gap or as a proof, a batch is taken in any case. Released damage counts: who says so may be cut.
        if broken && !is_proof {
            self.unproved = Some(self.next);
        }
        self.unproved.take_if(|first| *first < header.durable);
        if !item.found.whole && header.first >= self.durable {
            self.proofs.push((item.slot, header.offset, SECTOR.min(item.file_len - header.offset)));
        }
        if header.first > self.next {
            self.report_gap(item);
        }
        self.narrow(item);
        if !item.found.whole {
            let (groups, to) = (header.groups, header.end());
            self.report(item.slot, header.offset, item.found.len, groups, header.first, to);
        }
        self.take(item);
        true
    }

    /// If the newest damage is the batch before `item` and no more, its roster says whose it is.
    fn narrow(&mut self, item: &Item) {
        let before = item.header().before.first.max(self.start)..item.header().first;
        let is_lax = self.planted.is(Mutant::RosterOfLastBatch);
        let fits =
            |it: &&mut Damage| it.positions == before || is_lax && it.positions.end == before.end;
        if let Some(damage) = self.damage.last_mut().filter(fits) {
            damage.groups.roster = item.found.roster.clone();
        }
    }

    fn take(&mut self, item: &Item) {
        let header = item.header();
        let offset = header.offset + item.found.len;
        if self.tail.is_none_or(|tail| tail.segment != header.segment) {
            self.segments.push_back(Segment {
                sequence: header.segment,
                slot: item.slot,
                previous: header.previous,
                size: item.file_len / SECTOR * SECTOR,
                used: 0,
                len: item.file_len,
                first: header.first,
                end: header.first,
            });
        }
        let segment = self.segments.back_mut().expect("pushed for the first batch of each");
        segment.used = offset;
        segment.end = header.end();
        let (segment, slot) = (header.segment, item.slot);
        self.tail = Some(Tail { segment, slot, offset, file_len: item.file_len });
        self.next = header.end();
        self.last = Before { first: header.first, groups: header.groups };
        if item.found.whole {
            self.claimed = [self.claimed[1], header.start];
            if header.end() > self.start {
                let (first, offset, span) = (header.first, header.offset, item.found.len);
                self.kept.push(Kept { first, slot, offset, span });
            }
        }
    }

    /// Records are missing before `item`: names the file that must have held them.
    fn report_gap(&mut self, item: &Item) {
        let header = item.header();
        let (slot, from, to) = match self.tail {
            Some(tail) if tail.segment == header.segment => (item.slot, tail.offset, header.offset),
            _ if header.offset > 0 => (item.slot, 0, header.offset),
            Some(tail) if header.previous == tail.slot => (tail.slot, tail.offset, tail.file_len),
            _ => {
                let lost = self.files.iter().find(|file| file.slot == header.previous);
                (header.previous, 0, lost.map_or(0, |file| file.len))
            }
        };
        let (next, first) = (self.next, header.first);
        // If just one batch is missing, the header after it says which groups it held.
        let alone = header.before.first == next;
        let groups = if alone { header.before.groups } else { GroupMask::ALL };
        self.report(slot, from, to - from, groups, next, first);
    }

    fn report(
        &mut self,
        slot: u32,
        offset: u64,
        len: u64,
        mask: GroupMask,
        from: Position,
        to: Position,
    ) {
        if to > self.start {
            let positions = from.max(self.start)..to;
            let groups = Groups { mask, roster: Roster::Unknown };
            self.damage.push(Damage { file: slots::name(slot), offset, len, groups, positions });
        }
    }

    /// Headers past the tail that verify: left alone, they would join the log once it grows up to them.
    fn past_tail(&self, items: &[Item]) -> Vec<(u32, u64)> {
        let end = self.tail.map_or((0, 0), |tail| (tail.segment, tail.offset));
        let past = items.iter().filter(|item| item.place() >= end);
        past.map(|item| (item.slot, item.header().offset)).collect()
    }

    /// Looks for what is left of a batch whose header does not verify, where the next one would be.
    fn remains<D: Disk>(
        &mut self,
        disk: &mut D,
        sequence: u64,
    ) -> Result<Option<(u32, u64)>, LogError> {
        let here = self.tail.map(|tail| (tail.slot, tail.offset, tail.segment, tail.file_len));
        let fresh = self
            .files
            .iter()
            .filter(|file| self.segments.iter().all(|segment| segment.slot != file.slot));
        let fresh = fresh.map(|file| (file.slot, 0, sequence + 1, file.len));
        for (slot, offset, segment, len) in here.into_iter().chain(fresh) {
            if offset + SECTOR > len {
                continue;
            }
            let mut head = [0; HEADER];
            disk.read_at(&slots::name(slot), offset, &mut head)?;
            if Header::remains(&head, segment, self.next) {
                self.torn.get_or_insert(Torn { file: slots::name(slot), offset });
                return Ok(Some((slot, offset)));
            }
        }
        Ok(None)
    }

    /// Makes durable what is kept and what was erased: after a mere kill both may be in the page cache only,
    /// and after a failed sync even pages the kernel calls clean, so what is unsure is written once more.
    fn settle<D: Disk>(&self, disk: &mut D) -> Result<(), LogError> {
        let mut bytes = Vec::new();
        let whole = self.kept.iter().filter(|batch| batch.first >= self.durable);
        let proofs = self.proofs.iter().copied();
        for (slot, offset, span) in whole.map(|it| (it.slot, it.offset, it.span)).chain(proofs) {
            bytes.resize(usize::try_from(span).expect("it was scanned whole"), 0);
            disk.read_at(&slots::name(slot), offset, &mut bytes)?;
            disk.write_at(&slots::name(slot), offset, &bytes)?;
        }
        // All of them: what a start before has erased cannot be told from what never was there. For the same reason
        // the next start must not be shown zeros that a failed sync has given up.
        for file in self.files.iter().map(|file| slots::name(file.slot)) {
            disk.sync(&file).inspect_err(|_| disk.uncache(&file))?;
        }
        Ok(disk.sync_folder()?)
    }

    /// The roster of the last batch, for the next one to carry.
    fn roster<D: Disk>(&self, disk: &mut D) -> Result<Roster, LogError> {
        let Some(last) = self.kept.last().filter(|it| it.first == self.last.first) else {
            return Ok(Roster::Unknown);
        };
        let mut bytes = vec![0; usize::try_from(last.span).expect("it was scanned whole")];
        disk.read_at(&slots::name(last.slot), last.offset, &mut bytes)?;
        Ok(scan::batch_of(&bytes).map_or(Roster::Unknown, |(_, content)| {
            Roster::of(Records::new(&content).flatten().map(|(tag, _)| tag))
        }))
    }

    fn finish<D: Disk>(
        mut self,
        mut disk: D,
        config: LogConfig,
        sequence: u64,
        missed: Option<String>,
    ) -> Result<(Log<D>, Recovery), LogError> {
        while self.segments.len() > 1 && self.segments[0].end <= self.claimed[0] {
            self.segments.pop_front();
        }
        let roster = self.roster(&mut disk)?;
        let mut slots = Slots::new(config);
        for file in self.files {
            slots.found(file.slot);
        }
        for file in self.files {
            let used = self.segments.iter().any(|segment| segment.slot == file.slot);
            // A damaged file stays as it is until its records are released: it is the evidence.
            let name = slots::name(file.slot);
            if !used && self.damage.iter().all(|damage| damage.file != name) {
                match file.is_blank {
                    true => slots.offer(&mut disk, file.slot, file.len, file.len)?,
                    false => slots.found_released(file.slot, file.len),
                }
            }
        }
        if self.segments.is_empty() {
            while !slots.is_prepared() {
                slots.prepare(&mut disk)?;
            }
        }
        slots.sync_folder(&mut disk)?;
        let log = Log {
            disk,
            slots,
            segments: self.segments,
            sequence,
            anchor: None,
            next: self.next,
            durable: self.next,
            start: self.start,
            claimed: self.claimed,
            last: self.last,
            roster,
            dirty: Vec::new(),
            kept: self.kept,
            staging: super::Staging::default(),
            last_size: 0,
            name: slots::Name::default(),
            pass: None,
            flaw: None,
            failed: false,
        };
        let (next, start) = (self.next, self.start);
        Ok((log, Recovery { next, start, torn: self.torn, damage: self.damage, missed }))
    }
}
