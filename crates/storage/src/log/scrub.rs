//! The log is read back while it is in use, so that damage is found while memory still holds what it touches (Schwarz
//! et al., *Disk Scrubbing in Large Archival Storage Systems*, MASCOTS 2004).
//!
//! Nothing is mended in place. A segment with a flaw is condemned as a whole, since flaws come in clusters
//! (Bairavasundaram et al., SIGMETRICS 2007): it takes no more batches, and once released it is removed, not recycled.

use super::layout::{HEADER, Header, Parsed};
use super::scan::Window;
use super::slots::{self, Segment};
use super::{Log, anchor};
use crate::Disk;
use stdx::Position;

/// What a call of [`Log::scrub`] came to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scrubbed {
    /// So many bytes more are as they were written.
    Sound(u64),
    /// The answer to every call, until the segment is gone.
    Flawed(Flaw),
    /// The pass is over; the next call begins another.
    Done,
}

/// A durable batch that cannot be read back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// The segment file.
    pub file: String,
    /// Where the batch begins.
    pub offset: u64,
    /// What is wrong with it.
    pub reason: String,
    /// The end of its segment: the file goes when the log is [released](Log::release) up to here.
    pub before: Position,
}

/// How far a pass has come.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pass {
    /// What was durable when it began. It goes no further, so it ends however fast the log grows.
    until: Position,
    /// The first record of the next batch.
    next: Position,
    /// Where that batch stands, unless it begins a segment.
    offset: u64,
}

impl<D: Disk> Log<D> {
    /// Looks whether all files still have their names and lengths: one that somebody has removed or cut is written as
    /// before, and missed at the next start. Answers whether [`Log::scrub`] has a flaw to tell of.
    pub fn call_roll(&mut self) -> bool {
        let Ok(files) = self.disk.list() else { return self.flaw.is_some() };
        let find = |name: &str| files.binary_search_by(|(file, _)| (**file).cmp(name)).ok();
        let lacks = |name: &str| find(name).is_none();
        let is_missing = |slot| lacks(&slots::name(slot));
        self.slots.forget_missing(&mut self.disk, is_missing);
        if self.anchor.take_if(|_| lacks(anchor::FILE)).is_some() {
            let _ = self.disk.remove(anchor::FILE); // Closes it.
        }
        // To do without the newest of them is to do without all.
        for segment in self.segments.iter_mut().rev() {
            let file = slots::name(segment.slot);
            let (offset, reason) = match find(&file).map(|nth| files[nth].1) {
                None => (0, "it was removed or replaced"),
                Some(len) if len < segment.len.max(segment.used) => (len, "it was cut short"),
                Some(len) => {
                    segment.len = len;
                    continue;
                }
            };
            segment.condemn();
            self.flaw.get_or_insert(Flaw {
                file,
                offset,
                reason: reason.into(),
                before: segment.end,
            });
        }
        self.flaw.is_some()
    }

    /// Reads back whole batches until they make `bytes`, one at least. A read that fails is a flaw, too.
    pub fn scrub(&mut self, bytes: u64) -> Scrubbed {
        if let Some(flaw) = &self.flaw {
            return Scrubbed::Flawed(flaw.clone());
        }
        let begin = Pass { until: self.durable, next: Position(0), offset: 0 };
        let mut pass = self.pass.take().unwrap_or(begin);
        let nth = self.segments.partition_point(|segment| segment.end <= pass.next);
        let is_due = |segment: &&mut Segment| segment.first.max(pass.next) < pass.until;
        let Some(segment) = self.segments.get_mut(nth).filter(is_due) else {
            return Scrubbed::Done;
        };
        if pass.next <= segment.first {
            (pass.next, pass.offset) = (segment.first, 0);
        }
        let (file, from) = (slots::name(segment.slot), pass.offset);
        self.disk.uncache(&file);
        let mut window = Window::new(&mut self.disk, (file.clone(), segment.used), bytes);
        let read = pass.read_on(&mut window, segment, from + bytes.max(1));
        self.disk.uncache(&file);
        self.pass = Some(pass);
        let Err(reason) = read else { return Scrubbed::Sound(pass.offset - from) };
        segment.condemn();
        let flaw = Flaw { file, offset: pass.offset, reason, before: segment.end };
        Scrubbed::Flawed(self.flaw.insert(flaw).clone())
    }
}

impl Pass {
    /// Goes past the offset `enough`, or stays at the first batch that is wrong.
    fn read_on<D: Disk>(
        &mut self,
        window: &mut Window<'_, D>,
        segment: &Segment,
        enough: u64,
    ) -> Result<(), String> {
        while self.offset < enough && self.next < segment.end.min(self.until) {
            let head = window.get(self.offset, HEADER as u64).map_err(|e| e.reason)?;
            let Parsed::Header(header) = Header::parse(head) else {
                return Err("the header of a batch does not verify".into());
            };
            // A write that was lost or misdirected leaves a batch whose checksums hold.
            let place = (segment.sequence, segment.slot, self.offset, self.next);
            if (header.segment, header.slot, header.offset, header.first) != place {
                return Err("a batch stands in the place of another".into());
            }
            let batch = window.get(self.offset, header.extent()).map_err(|e| e.reason)?;
            header.content(batch).ok_or("the content of a batch does not verify")?;
            let (_, mut len) = header.roster(batch);
            if len < header.extent() {
                // Its roster was torn. The next batch stands in its place, unless that was written before the crash.
                let next = window.get(self.offset + len, HEADER as u64).map_err(|e| e.reason)?;
                if !matches!(Header::parse(next), Parsed::Header(it) if it.first == header.end()) {
                    len = header.extent().min(segment.used - self.offset);
                }
            }
            (self.next, self.offset) = (header.end(), self.offset + len);
        }
        Ok(())
    }
}
