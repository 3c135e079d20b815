//! The counter that dots come from: one for the partition, and durable, so that no dot is given twice whatever a crash
//! forgets.
//!
//! A write leaves before it is durable here, so its dot may be known elsewhere and forgotten here. Therefore the log
//! says beforehand up to where dots may have been given, and a start goes on from there. That is written for many
//! dots at a time, and again before they run out; only the first write after a start waits for it.
//!
//! That wait ends after [`crate::Config::give_up`], beside any for replicas before it: a write is stamped when it gets
//! its dot, and beats all that was written meanwhile.

use crate::state::Timer;
use crate::table::Place;
use crate::write::Wish;
use crate::{Failure, Known, Leaderless, Message, Output};
use alloc::collections::VecDeque;
use clock::Dot;
use protocol::{Effects, Now};
use stdx::Instant;

/// So many dots are reserved at once.
const BLOCK: u64 = 1 << 16;

/// Where dots come from.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counter {
    /// The last dot given.
    pub(crate) given: u64,
    /// Up to here they may be given.
    durable: u64,
    /// Up to here they may be given once the log is durable.
    pub(crate) written: u64,
    /// Writes that wait for that, each until when.
    waiting: VecDeque<(Instant, (u64, Place, Wish, Known))>,
}

impl Counter {
    /// The contexts of the writes that wait.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = u64> {
        self.waiting.iter().map(|(_, (context, ..))| *context)
    }

    /// As a record says: up to here they may have been given.
    pub(crate) fn recover(&mut self, written: u64) {
        self.written = self.written.max(written);
        (self.given, self.durable) = (self.written, self.written);
    }
}

impl Leaderless {
    /// A dot that no write has had, if one may be given yet.
    pub(crate) fn next_dot(&mut self) -> Option<Dot> {
        let count = self.counter.given + 1;
        if count > self.counter.durable {
            return None;
        }
        assert!(self.counter.durable <= self.counter.written, "more is durable than was written");
        self.counter.given = count;
        Some(Dot { node: self.config.id, count })
    }

    /// A write must wait for its dot.
    pub(crate) fn wait_for_dot(
        &mut self,
        now: Now,
        write: (u64, Place, Wish, Known),
        out: &mut Effects<Leaderless>,
    ) {
        let until = now.mono + self.config.give_up;
        self.counter.waiting.push_back((until, write));
        self.timers.no_later(Timer::Dots, until);
        if self.counter.written == self.counter.durable {
            self.reserve(out);
        }
    }

    /// Refuses the writes that have waited too long.
    pub(crate) fn give_up_waiting(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        let waiting = &mut self.counter.waiting;
        while let Some((_, (context, ..))) = waiting.pop_front_if(|it| it.0 <= now.mono) {
            // Early: nothing was done.
            out.output_early(Output::Failed { context, failure: Failure::Stalled });
        }
        self.timers.set(Timer::Dots, waiting.front().map(|it| it.0));
    }

    /// Writes down that more dots may be given.
    fn reserve(&mut self, out: &mut Effects<Leaderless>) {
        assert!(self.counter.given <= self.counter.written, "a dot that was not reserved");
        self.counter.written += BLOCK;
        let upto = self.counter.written;
        self.write_clock(out);
        out.send(self.config.id, Message::Reserved { upto });
    }

    /// Half of the dots are gone: it is time to reserve more.
    pub(crate) fn reserve_in_time(&mut self, out: &mut Effects<Leaderless>) {
        let Counter { given, durable, written, .. } = self.counter;
        if written == durable && given + BLOCK / 2 > durable {
            self.reserve(out);
        }
    }

    /// To oneself: dots up to `upto` may be given.
    pub(crate) fn on_reserved(&mut self, now: Now, upto: u64, out: &mut Effects<Leaderless>) {
        assert!(upto <= self.counter.written, "more is durable than was written");
        self.counter.durable = upto;
        self.give_up_waiting(now, out); // After a pause this may come before the timer.
        self.timers.set(Timer::Dots, None);
        for (_, (context, place, wish, known)) in core::mem::take(&mut self.counter.waiting) {
            self.write(now, (context, place), wish, &known, out);
        }
    }
}
