//! Which values expire when. One that has becomes a tombstone with the same dot: it takes no record and no message,
//! since whoever holds that dot does the same by its own clock.

use crate::Known;
use crate::table::Place;
use alloc::collections::BTreeSet;
use stdx::{Duration, WallClock};

/// What has expired is dropped so much later: no clock may still take it for alive.
const MARGIN: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default)]
pub(crate) struct Due(pub(crate) BTreeSet<(WallClock, Place)>);

impl Due {
    /// What stands of a key was `before`, and is `after`.
    pub(crate) fn change(&mut self, place: &Place, before: &Known, after: &Known) {
        for expires in before.standing.values().filter_map(|version| version.expires) {
            self.0.remove(&(expires, place.clone()));
        }
        let living = after.standing.values().filter(|version| version.value.is_some());
        self.0.extend(living.filter_map(|version| version.expires).map(|at| (at, place.clone())));
    }

    /// A key of which something expired long ago, and when.
    pub(crate) fn overdue(&self, now: WallClock) -> Option<&(WallClock, Place)> {
        let margin = u64::try_from(MARGIN.as_micros()).expect("a minute");
        self.0.first().filter(|(at, _)| at.0.saturating_add(margin) <= now.0)
    }

    /// In how long the next will be.
    pub(crate) fn overdue_in(&self, now: WallClock) -> Option<Duration> {
        let (at, _) = self.0.first()?;
        let at = Duration::from_micros(at.0).saturating_add(MARGIN);
        Some(at.saturating_sub(Duration::from_micros(now.0)))
    }
}

/// With tombstones for the values that have expired by `at`.
pub(crate) fn expired(known: &Known, at: WallClock) -> Known {
    let mut known = known.clone();
    for version in known.standing.values_mut().filter(|it| it.expires.is_some_and(|e| e <= at)) {
        (version.value, version.expires) = (None, None);
    }
    known
}
