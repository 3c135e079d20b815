//! What one client has written and read, to go on with elsewhere: Terry et al., *Session Guarantees for Weakly
//! Consistent Replicated Data* (1994).
//!
//! Two of the guarantees are about the client's own reads. What it has met is the floor of its next read
//! ([`crate::Request::Read`]): whoever answers must have seen that. The other two are about its writes, and bind who
//! reads them. Terry's servers keep all writes in order; here a write names what comes before it
//! ([`crate::Version::after`]), and that joins the floor of each session that has read it. So nothing depends on the
//! way by which writes travel, and no write waits for another to arrive everywhere.

use crate::Known;
use clock::{Dot, Dots};
use wire::wire_struct;

/// With more ranges than this, all that a reply has seen is taken instead: it covers them, in one range a replica.
const RANGES: usize = 32;

/// Which guarantees a session has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Guarantees {
    /// A read misses nothing that the session has written.
    pub read_your_writes: bool,
    /// A read misses nothing that the session has read.
    pub monotonic_reads: bool,
    /// Who reads one of its writes does not miss the earlier ones afterwards.
    pub monotonic_writes: bool,
    /// Who reads one of its writes does not miss what the session had read before it.
    pub writes_follow_reads: bool,
}

impl Guarantees {
    /// All four.
    pub const ALL: Guarantees = Guarantees {
        read_your_writes: true,
        monotonic_reads: true,
        monotonic_writes: true,
        writes_follow_reads: true,
    };

    /// Whether one key's answer binds what is read of another, so that requests must go one after the other.
    pub fn are_ordered(self) -> bool {
        self.monotonic_writes || self.writes_follow_reads
    }
}

/// What a session has met of one partition. The first two are Terry's write-set and read-set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Session {
    wrote: Dots,
    read: Dots,
    /// Named by the writes that it has read.
    before: Dots,
}
wire_struct!(Session { wrote, read, before });

fn shorten(dots: &mut Dots, seen: &Dots) {
    if dots.pieces() > RANGES {
        dots.merge(seen);
    }
}

impl Session {
    /// It has written, at a replica that had seen this.
    pub fn wrote(&mut self, dot: Dot, seen: &Dots) {
        self.wrote.insert(dot);
        shorten(&mut self.wrote, seen);
    }

    /// It has read a key. What stands is enough, since whoever has seen that knows what it replaced; but if nothing
    /// does, only all that was seen says so.
    pub fn read(&mut self, known: &Known) {
        for (dot, version) in known.standing.iter() {
            self.read.insert(*dot);
            self.before.merge(&version.after);
        }
        if known.standing.is_empty() {
            self.read.merge(&known.seen);
        }
        shorten(&mut self.read, &known.seen);
        shorten(&mut self.before, &known.seen);
    }

    /// It has listed keys ([`crate::Output::Listed`]): that there is no such key was read of all others.
    pub fn listed(&mut self, seen: &Dots, after: &Dots) {
        self.read.merge(seen);
        self.before.merge(after);
        shorten(&mut self.before, seen);
    }

    /// What its next read must not miss.
    pub fn floor(&self, has: Guarantees) -> Dots {
        let sets = [
            (has.read_your_writes, &self.wrote),
            (has.monotonic_reads, &self.read),
            (has.are_ordered(), &self.before),
        ];
        union(sets)
    }

    /// What comes before its next write.
    pub fn past(&self, has: Guarantees) -> Dots {
        let sets = [
            (has.monotonic_writes, &self.wrote),
            (has.writes_follow_reads, &self.read),
            (has.writes_follow_reads, &self.before),
        ];
        union(sets)
    }

    /// What its next write must not lose to: at a node whose clock is behind, it would then read again what it had
    /// written or read before.
    pub fn beats(&self, has: Guarantees) -> Dots {
        union([&self.wrote, &self.read].map(|dots| (has.read_your_writes, dots)))
    }

    /// What comes before that which it has read, as its writers have promised.
    pub fn before(&self) -> &Dots {
        &self.before
    }

    /// How many ranges it takes to say all this.
    pub fn ranges(&self) -> usize {
        [&self.wrote, &self.read, &self.before].iter().map(|dots| dots.pieces()).sum()
    }
}

fn union<const N: usize>(sets: [(bool, &Dots); N]) -> Dots {
    let mut all = Dots::default();
    sets.iter().filter(|(counts, _)| *counts).for_each(|(_, dots)| all.merge(dots));
    all
}
