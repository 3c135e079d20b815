//! Some keys go to another partition, whose dots and clocks are others. The host carries them, and sees to it that
//! nobody else writes them there meanwhile.
//!
//! - **Giving** goes by the places of an owner's records, so what changes comes again, and nothing need be remembered.
//!   For that no tombstone is buried meanwhile ([`crate::Members::gives`]).
//! - **Taking**: each version is written anew by [`IMPORTER`], having seen all its earlier dots. So siblings stay side
//!   by side, a later copy of a key replaces an earlier one, and a copy that comes twice or late meets the clock.
//! - Each attempt has dots of its own, behind its [`mark`]. **Forgetting** takes all dots up to there for seen: what
//!   earlier attempts have left is dead, and clocks have one range for all of them.

use crate::state::Timer;
use crate::step::Handled;
use crate::sweep::Sweep;
use crate::table::place;
use crate::{Ignored, Known, Leaderless, Version};
use alloc::vec::Vec;
use clock::{Dot, Dots};
use protocol::{Effects, NodeId, Now, Position};
use stdx::Bytes;

/// Who writes what comes from other partitions. No replica has this id.
pub(crate) const IMPORTER: NodeId = NodeId(0);
/// An attempt has so many dots.
const SPAN: u64 = 1 << 32;

/// The dot before those of an attempt. No version has it; every owner has seen it before the first copy arrives.
pub fn mark(attempt: u64) -> Dot {
    Dot { node: IMPORTER, count: attempt.saturating_mul(SPAN) }
}

/// Whether a dot is the [`mark`] of any attempt.
pub fn is_mark(dot: Dot) -> bool {
    dot.node == IMPORTER && dot.count.is_multiple_of(SPAN)
}

fn imported(first: u64, last: u64) -> Dots {
    let mut dots = Dots::default();
    dots.fill(IMPORTER, first, last);
    dots
}

impl Leaderless {
    /// The keys whose newest records stand at `start` or later, in that order: where, how long, and what is known.
    pub fn written_since(
        &self,
        start: Position,
    ) -> impl Iterator<Item = (Position, u64, &Bytes, &Known)> {
        self.log.keys_since(start).map(|(at, bytes, place)| {
            let held = self.table.held(place).expect("its record is needed");
            assert_eq!(held.at, Some(at), "another record is the newest");
            (at, bytes, &place.1, &held.known)
        })
    }

    /// Whether all is known here that was acknowledged before the last [`crate::Request::Sweep`].
    pub fn has_swept(&self) -> bool {
        self.sweep.last.is_some()
    }

    /// No sweep counts that has begun before now.
    pub(crate) fn sweep_anew(&mut self, now: Now) -> Handled {
        if !self.is_owner() || !self.sweeps() {
            return Err(Ignored::NotAnOwner);
        }
        self.sweep = Sweep::awaited();
        self.timers.set(Timer::Sweep, Some(now.mono));
        Ok(())
    }

    /// Takes in copies; their versions get the dots behind `after`.
    pub(crate) fn on_take(
        &mut self,
        now: Now,
        (after, keys): (u64, Vec<(Bytes, Vec<Version>)>),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.is_owner() {
            return Err(Ignored::NotAnOwner);
        }
        let mut count = after;
        for (key, versions) in keys {
            let mut known = Known::default();
            for version in versions {
                count = count.checked_add(1).ok_or(Ignored::Malformed)?;
                // What came before it is named by dots of the other partition.
                let version = Version { after: Dots::default(), ..version };
                known.standing.insert(Dot { node: IMPORTER, count }, version);
            }
            known.seen = imported(0, count);
            self.hear_of(now, &known);
            self.keep(now, &place(&key), &known, out);
        }
        Ok(())
    }

    /// Forgets what stands of these keys, but for what this attempt or a later one has brought: it may be said late.
    pub(crate) fn on_forget(
        &mut self,
        now: Now,
        (attempt, keys): (u64, &[Bytes]),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.is_owner() {
            return Err(Ignored::NotAnOwner);
        }
        let earlier = imported(0, mark(attempt).count);
        if !self.table.clock.all().covers(&earlier) {
            self.table.clock.merge(&earlier);
            self.write_clock(out);
        }
        let mut nothing = Known { seen: self.table.clock.all().clone(), ..Known::default() };
        nothing.seen.subtract(&imported(mark(attempt).count, u64::MAX));
        assert!(
            self.table.clock.all().contains(mark(attempt)),
            "sessions would wait for the mark for ever"
        );
        for place in keys.iter().map(place) {
            self.keep(now, &place, &nothing, out);
            let mut standing =
                self.table.held(&place).into_iter().flat_map(|it| it.known.standing.keys());
            assert!(
                standing.all(|dot| dot.node == IMPORTER && !earlier.contains(*dot)),
                "it is not forgotten"
            );
        }
        Ok(())
    }
}
