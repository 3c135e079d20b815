//! Before a gap in a clock is closed (`clean`), the writes in it are fenced off at every replica.
//!
//! One that turned up afterwards would count as replaced, and still remove what it had replaced itself: an
//! acknowledged value would go, with nothing in its place. So a sweep tells everybody which gaps it may close. Who
//! answers has written down that it takes no such write from its coordinator any more. What it took before is a hint,
//! or is fetched by that very sweep; unless it owns keys and the sweeper does not know, so the two compare members.

use crate::step::Handled;
use crate::table::Place;
use crate::{Ignored, Known, Leaderless};
use clock::{Dot, Dots};
use core::hash::Hasher;
use protocol::{Digest, Effects, Mutant, NodeId};
use wire::wire_struct;

/// No counter gets so far: a replica that is gone has settled all up to here.
pub(crate) const LAST_DOT: u64 = 1 << 62;

/// What a sweep that may close gaps asks of everybody.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fence {
    /// Their coordinators wait for none of these any more. Only of those in whose dots the sweeper has a gap.
    pub settled: Dots,
    /// A digest of whom the sweeper compares itself with, and whom else it asks.
    pub members: u64,
}
wire_struct!(Fence { settled, members });

impl Leaderless {
    /// Whether all replicas understand fences. Without them gaps are closed all the same.
    pub fn set_fences(&mut self, fences: bool) {
        self.fences = fences;
    }

    /// For the sweep that is under way.
    pub(crate) fn fence(&self) -> Fence {
        let mut settled = Dots::default();
        for (id, upto) in self.sweep.last.iter().flat_map(|last| &last.settled) {
            assert!(
                *id != self.config.id || *upto <= self.counter.given,
                "it fences its next write"
            );
            let mut all = Dots::default();
            all.fill(*id, 0, *upto);
            if !self.table.clock.all().covers(&all) {
                settled.merge(&all);
            }
        }
        Fence { settled, members: self.members_digest() }
    }

    fn members_digest(&self) -> u64 {
        let mut digest = Digest::default();
        for part in [&self.config.keepers(), &self.config.others] {
            digest.write(&wire::encode(&part.iter().collect::<alloc::vec::Vec<_>>()));
        }
        digest.finish()
    }

    /// Writes a fence down; whether its sweep covers all that are members here.
    pub(crate) fn raise(&mut self, fence: &Fence, out: &mut Effects<Leaderless>) -> bool {
        if !self.fenced.covers(&fence.settled) {
            self.fenced.merge(&fence.settled);
            self.write_clock(out);
        }
        fence.members == self.members_digest()
    }

    /// Whether a read repair brings a write of a replica that is gone and fenced off. It may have been read there, and
    /// be on no disk that a sweep asks. If it is on one, anti-entropy brings it.
    pub(crate) fn is_orphan(&self, place: &Place, repair: &Known) -> bool {
        let stands =
            |dot| self.table.held(place).is_some_and(|it| it.known.standing.contains_key(dot));
        let is_gone = |dot: &&Dot| self.fenced.contains(Dot { count: LAST_DOT, ..**dot });
        !repair.standing.keys().filter(is_gone).all(stands)
            && !self.config.planted.is(Mutant::RepairFromGone)
    }

    /// Refuses a write that comes too late from its coordinator, whose newest dot in it is its own.
    pub(crate) fn pass_fence(&self, coordinator: NodeId, write: &Known, is_new: bool) -> Handled {
        let own = write.standing.keys().filter(|dot| dot.node == coordinator).max();
        let is_late = is_new && own.is_some_and(|dot| self.fenced.contains(*dot));
        if is_late { Err(Ignored::Fenced) } else { Ok(()) }
    }
}
