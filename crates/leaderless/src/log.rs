//! Which records are still needed, and how the log stays short without snapshots.
//!
//! A key's newest record says all of it, so nothing older is needed; and what is oldest in the log can be written
//! once more at its end. As long as the log outweighs twice what it keeps, each step that writes does so with two old
//! records: the log stays bounded, no step does much, and nothing is ever copied as a whole. (Raft needs a state as
//! of one index, and so a snapshot. Here every key stands for itself.)

use crate::table::Place;
use crate::{Known, Leaderless, Record};
use alloc::collections::BTreeMap;
use protocol::{Effects, Position};
use stdx::Litter;

/// What a record can be the newest of, beside the clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Thing {
    /// A key of this owner.
    Key(Place),
    /// A key held for owners.
    Hint(Place),
}

/// How much had been written before a record, and its own size.
#[derive(Clone, Copy, Debug, Default)]
struct Span {
    before: u64,
    bytes: u64,
}

/// The newest record of each thing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    newest: BTreeMap<Position, (Thing, Span)>,
    /// The newest record of the clock. Before there is one, the first record of all: it takes all of them to know what
    /// was seen.
    clock: Option<(Position, Span)>,
    written: u64,
    /// The sizes of the newest records.
    live: u64,
    released: Position,
    /// Behind the last record; and behind the last that bears on keys which do not name it as their newest.
    end: Position,
    common_end: Position,
}

impl Record {
    /// About how long it is: beside keys, values and what comes before these, little is in it.
    pub fn size(&self) -> u64 {
        size(self)
    }
}

/// How many ranges of dots say what comes before the values that stand.
pub(crate) fn before(known: &Known) -> usize {
    known.standing.values().map(|it| it.after.pieces()).sum()
}

fn size(record: &Record) -> u64 {
    const FRAME: usize = 32;
    const RANGE: usize = 16; // As in memory, for which this stands too.
    let values = |known: &Known| -> usize {
        let lengths = known.standing.values().map(|v| v.value.as_ref().map_or(0, |v| v.len()));
        lengths.map(|length| length + FRAME).sum::<usize>() + RANGE * before(known)
    };
    let bytes = match record {
        Record::Key { key, known } | Record::Hint { key, known, .. } => key.len() + values(known),
        Record::Clock { seen, .. } => FRAME * seen.pieces(),
        Record::Left { .. } => FRAME,
    };
    (bytes + FRAME) as u64
}

impl Log {
    /// `record` stands at `at`.
    pub(crate) fn wrote(&mut self, at: Position, thing: Option<Thing>, record: &Record) {
        assert!(at >= self.released, "a record where the log has ended");
        let span = Span { before: self.written, bytes: size(record) };
        self.written += span.bytes;
        assert!(at >= self.end, "a record before the last one");
        self.end = at.next();
        if !matches!(thing, Some(Thing::Key(_))) {
            self.common_end = self.end;
        }
        if let Record::Clock { .. } | Record::Left { .. } = record {
            self.live -= self.clock.map_or(0, |(_, before)| before.bytes);
            self.live += span.bytes;
            self.clock = Some((at, span));
        } else if self.clock.is_none() {
            self.clock = Some((at, Span { bytes: 0, ..span }));
        }
        if let Some(thing) = thing {
            self.live += span.bytes;
            let before = self.newest.insert(at, (thing, span));
            assert!(before.is_none(), "two records at {at:?}");
        }
        assert!(self.live <= self.written, "more is live than was written");
    }

    /// The record there is no longer the newest of anything.
    pub(crate) fn forget(&mut self, at: Option<Position>) {
        if let Some((_, span)) = at.and_then(|at| self.newest.remove(&at)) {
            self.live -= span.bytes;
        }
    }

    /// Of the record there only so much is needed any more.
    pub(crate) fn shrink(&mut self, at: Option<Position>, rest: &Record) {
        if let Some((_, span)) = at.and_then(|at| self.newest.get_mut(&at)) {
            let bytes = size(rest);
            assert!(bytes <= span.bytes, "a key has grown without a record");
            self.live -= span.bytes - bytes;
            span.bytes = bytes;
        }
    }

    /// The key whose newest record stands there is kept no more: that it is absent rests on this one.
    pub(crate) fn dropped(&mut self, at: Option<Position>) {
        self.forget(at);
        self.common_end = self.end_for(at);
    }

    /// Behind all records so far.
    pub(crate) fn end(&self) -> Position {
        self.end
    }

    /// Behind all that bear on a key whose newest stands there. Those of other keys do not: they add dots to the
    /// clock, but a dot is of one key.
    pub(crate) fn end_for(&self, newest: Option<Position>) -> Position {
        newest.map(Position::next).unwrap_or_default().max(self.common_end)
    }

    /// What was said of keys is void: the records of `hints` are left, and that of the clock.
    pub(crate) fn forget_keys(
        &mut self,
        hints: impl Iterator<Item = Position>,
        litter: &mut Litter,
    ) {
        let left = hints.filter_map(|at| self.newest.remove_entry(&at)).collect();
        litter.add(core::mem::replace(&mut self.newest, left));
        let spans =
            self.newest.values().map(|(_, span)| *span).chain(self.clock.map(|(_, span)| span));
        self.live = spans.map(|it| it.bytes).sum();
        assert!(self.live <= self.written, "more is live than was written");
    }

    /// The oldest record still needed.
    pub(crate) fn oldest(&self) -> Option<Position> {
        let first = self.newest.first_key_value().map(|(at, _)| *at);
        [first, self.clock.map(|(at, _)| at)].into_iter().flatten().min()
    }

    /// The newest records of keys from `start` on, each with its size.
    pub(crate) fn keys_since(
        &self,
        start: Position,
    ) -> impl Iterator<Item = (Position, u64, &Place)> {
        self.newest.range(start..).filter_map(|(at, (thing, span))| match thing {
            Thing::Key(place) => Some((*at, span.bytes, place)),
            Thing::Hint(_) => None,
        })
    }

    /// Whether it outweighs what it keeps.
    fn is_long(&self, spare: u64) -> bool {
        let first = self.newest.first_key_value().map(|(_, (_, span))| span.before);
        let clock = self.clock.map(|(_, span)| span.before);
        let oldest = [first, clock].into_iter().flatten().min().unwrap_or(self.written);
        self.written - oldest > 2 * self.live + spare
    }
}

impl Leaderless {
    /// The oldest record still needed, if there is any.
    pub fn oldest_record(&self) -> Option<Position> {
        self.log.oldest()
    }

    /// About how many bytes of the log are still needed.
    pub fn log_weight(&self) -> u64 {
        self.log.live
    }

    /// After a step that wrote: pays for its records.
    pub(crate) fn shorten(&mut self, out: &mut Effects<Leaderless>) {
        for _ in 0..2 {
            if self.log.is_long(self.config.spare_log) {
                self.write_oldest(out);
            }
        }
        assert!(self.log.oldest() >= Some(self.log.released), "what was released is needed");
        if let Some(oldest) = self.log.oldest()
            && oldest > self.log.released
        {
            self.log.released = oldest;
            out.release(oldest);
        }
    }

    /// As the host has asked: about a chunk, and nothing twice.
    pub(crate) fn write_some_oldest(&mut self, out: &mut Effects<Leaderless>) {
        let (end, enough) = (out.reached(), self.log.written + self.config.chunk_bytes as u64);
        while self.oldest_record().is_some_and(|at| at < end) && self.log.written < enough {
            self.write_oldest(out);
        }
    }

    /// Writes what is oldest in the log once more, at its end.
    fn write_oldest(&mut self, out: &mut Effects<Leaderless>) {
        let Some(oldest) = self.log.oldest() else { return };
        match self.log.newest.get(&oldest) {
            Some((Thing::Key(place), _)) => self.write_key(&place.clone(), out),
            Some((Thing::Hint(place), _)) => self.write_hint(&place.clone(), out),
            None => {}
        }
        if self.log.clock.is_some_and(|(at, _)| at == oldest) {
            self.write_clock(out);
        }
        assert!(self.log.oldest() > Some(oldest), "what is oldest stays so");
    }
}
