//! How many pieces go in one command. One at a time, a restore to nodes that are far apart waits for a round trip after
//! each. So there are more while that adds no more than the round trip itself, and little to what other clients wait.

use super::CHUNK;
use std::time::Duration;

/// As many as a leader sends a follower without an answer.
const MOST: usize = 16;
/// If one piece is done sooner, little of that is distance.
const NEAR: Duration = Duration::from_millis(10);
/// Several pieces may take so much longer than one.
const LATE: Duration = Duration::from_millis(300);
/// After a failure so many go alone: the node may be of an older release, or take no long commands.
const WARY: usize = 64;

/// What the answers so far have shown.
#[derive(Debug)]
pub(super) struct Stride {
    /// Of the next command: 1 at least.
    pieces: usize,
    quickest: Duration,
    wary: usize,
}

impl Stride {
    pub(super) fn new() -> Stride {
        Stride { pieces: 1, quickest: Duration::MAX, wary: 0 }
    }

    /// Whether another piece could go with these.
    pub(super) fn has_room(&self, pieces: &[Vec<u8>]) -> bool {
        pieces.iter().map(|it| weight(it)).sum::<usize>() < self.pieces
    }

    /// Those of `pieces` that go in the next command: the first in any case.
    pub(super) fn first<'a>(&self, pieces: &'a [Vec<u8>]) -> &'a [Vec<u8>] {
        let mut sum = 0;
        let fit = pieces.iter().take_while(|piece| {
            sum += weight(piece);
            sum <= self.pieces
        });
        &pieces[..fit.count().max(1)]
    }

    /// All pieces of the last command were added, which `took` so long.
    pub(super) fn done(&mut self, took: Duration) {
        self.quickest = self.quickest.min(took);
        self.wary = self.wary.saturating_sub(1);
        let target = self.quickest + self.quickest.min(LATE);
        self.pieces = if self.quickest < NEAR || self.wary > 0 {
            1
        } else if took < target {
            MOST.min(2 * self.pieces)
        } else {
            let fits = self.pieces as u128 * target.as_nanos() / took.as_nanos();
            usize::try_from(fits).expect("no more than there were").max(1)
        };
    }

    /// Not all were.
    pub(super) fn failed(&mut self) {
        (self.pieces, self.wary) = (1, WARY);
    }
}

/// One with a long value counts for several.
fn weight(piece: &[u8]) -> usize {
    (piece.len() / CHUNK).max(1)
}

#[cfg(test)]
mod tests;
