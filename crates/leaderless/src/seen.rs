//! The clock of an owner, and the part of it that goes with one key.
//!
//! Keys are fetched and handed off by their hashes, so a clock that catches up is in about as many pieces as there are
//! keys. But a dot is of one key, and says nothing about any other. While that key names it, as standing or as seen
//! beyond the clock, it need not go with the others. So beside the clock its **brief** is kept:
//!
//! > Each dot of the clock is in the brief, or is named by its own key.
//!
//! A key with the brief therefore says the same of that key as it does with the clock (as a key with the base of the
//! clock does in *DottedDB*). To add to the brief from the clock is always safe. It is in memory only, and a start
//! builds it by the same rules, whichever release wrote the records.

use clock::{Dot, Dots};
use protocol::NodeId;

/// A clock of more ranges is taken to be catching up; fewer come of crashes, and stay while a node is away.
const FEW: usize = 256;

/// What an owner has seen of all its keys together.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    all: Dots,
    /// Some of its ranges.
    brief: Dots,
}

impl Seen {
    /// The clock.
    pub(crate) fn all(&self) -> &Dots {
        &self.all
    }

    /// The brief, if that saves more than `spare` ranges.
    pub(crate) fn brief(&self, spare: usize) -> Option<&Dots> {
        let (all, brief) = (self.all.pieces(), self.brief.pieces());
        assert!(brief <= all, "a brief that is longer than its clock");
        (all - brief > spare).then_some(&self.brief)
    }

    /// Adds a write that stands. It joins the brief if that costs no range, or is among the newest of its node: these
    /// are what sessions ask for.
    pub(crate) fn stands(&mut self, dot: Dot) {
        self.all.insert(dot);
        let mut ranges = self.all.onwards(dot);
        let (first, last) = ranges.next().expect("just added");
        let near = self.brief.onwards(Dot { count: first, ..dot }).next();
        if ranges.next().is_none() || near.is_some_and(|(start, _)| start <= last) {
            self.brief.fill(dot.node, first, last);
        }
    }

    /// Adds writes of which nobody says whose they are.
    pub(crate) fn merge(&mut self, other: &Dots) {
        let mut new = other.clone();
        new.shed(&self.all);
        self.all.merge(&new);
        new.ranges().for_each(|range| self.inherit(range));
        assert!(self.brief.covers(&new), "seen, and no key would say so");
    }

    /// It has caught up with this clock. Sessions that read here are shortened only by what is in the brief.
    pub(crate) fn caught_up(&mut self, other: &Dots) {
        if other.pieces() <= FEW {
            other.ranges().for_each(|range| self.inherit(range));
        }
    }

    /// No key names these any more. At a start the clock may have only some of them yet: the log's beginning is gone.
    pub(crate) fn inherit(&mut self, (node, first, last): (NodeId, u64, u64)) {
        let ranges = self.all.onwards(Dot { node, count: first });
        for (start, end) in ranges.take_while(|(start, _)| *start <= last) {
            self.brief.fill(node, start, end);
        }
    }
}
