//! How large the chunks of a backup or a rebuild are, which are asked for one by one.
//!
//! An asker that is far away would get a fraction of what its link carries. So chunks grow until one takes two round
//! trips to cross: a TCP that paces (BBR) speeds up only while it has more to send than one takes. But no longer than a
//! third of an election timeout: heartbeats wait behind it, and a gateway would ask again. The head of a view is short,
//! and shows the round trip alone.

use crate::api::Config;
use stdx::{Duration, Instant, Mutant};

/// An asker whose round trip is shorter gains little, and while a chunk is made nobody is served.
const NEAR: Duration = Duration::from_millis(5);

/// What the pace of an asker has shown.
#[derive(Clone, Debug, Default)]
pub(super) struct Stride {
    /// When the last chunk was given, and its length; until the next is asked for.
    given: Option<(Instant, usize)>,
    quickest: Option<Duration>,
    /// So many bytes would be in time.
    pub(super) bytes: usize,
}

impl Stride {
    /// A chunk of so many `bytes` leaves for the first time.
    pub(super) fn give(&mut self, now: Instant, bytes: usize) {
        self.given = Some((now, bytes));
    }

    /// The one after it is asked for.
    pub(super) fn ask(&mut self, now: Instant, config: &Config) {
        let Some((left, bytes)) = self.given.take() else { return };
        let took = now.since(left);
        let quickest = self.quickest.map_or(took, |it| it.min(took));
        self.quickest = Some(quickest);
        let allowed = (2 * quickest).min(config.usual_election().0 / 3);
        let is_deaf = config.planted.is(Mutant::WindowIgnoresDelay);
        let late = if is_deaf { Duration::ZERO } else { took - quickest };
        // No more than twice as many: a link that was not filled has not shown what it carries.
        let fits = bytes as u128 * allowed.as_nanos() / late.max(allowed / 2).as_nanos().max(1);
        self.bytes = if quickest < NEAR { 0 } else { usize::try_from(fits).unwrap_or(usize::MAX) };
    }
}
