//! What an owner takes over, in memory and in the log.

use crate::log::Thing;
use crate::table::Place;
use crate::{Known, Leaderless, Record};
use protocol::{Effects, Mutant, Now};

impl Leaderless {
    /// When the log is durable up to there, so is all that is known here of a key.
    pub(crate) fn records_end(&self, place: &Place) -> protocol::Position {
        self.log.end_for(self.table.held(place).and_then(|it| it.at))
    }

    /// Merges into the table, and persists what came of it.
    pub(crate) fn keep(
        &mut self,
        now: Now,
        place: &Place,
        known: &Known,
        out: &mut Effects<Leaderless>,
    ) {
        assert!(self.config.owns(), "only owners have a table");
        if let Some((before, after)) = self.table.merge(place, known) {
            let is_told =
                |dot| known.standing.contains_key(dot) || before.standing.contains_key(dot);
            assert!(after.standing.keys().all(is_told), "a version from nowhere");
            self.note_losers(now, &place.1, &before, &after);
            self.write_known(place, after, out);
        }
        // Whoever comes pays for two that came before.
        for _ in 0..2 {
            if let Some(settled) = self.table.settle() {
                self.drop_empty(&settled);
            }
        }
    }

    /// Persists what is known of a key, or that it is gone.
    pub(crate) fn write_key(&mut self, place: &Place, out: &mut Effects<Leaderless>) {
        let known = self.table.held(place).map(|held| held.known.clone()).unwrap_or_default();
        self.write_known(place, known, out);
    }

    fn write_known(&mut self, place: &Place, known: Known, out: &mut Effects<Leaderless>) {
        let is_gone = known.standing.is_empty();
        let record = Record::Key { key: place.1.clone(), known };
        let at = out.reached();
        assert!(self.config.owns() || self.is_retired(), "only owners have a table");
        let before = self.table.wrote(place, at);
        self.log.forget(before);
        self.log.wrote(at, Some(Thing::Key(place.clone())), &record);
        out.persist(record);
        if is_gone {
            self.drop_empty(place);
        }
        self.touched = Some(place.clone());
    }

    /// A key of which nothing stands, and nothing is known that the clock does not know, is forgotten.
    pub(crate) fn drop_empty(&mut self, place: &Place) {
        let last = self.table.drop_empty(place);
        self.log.dropped(last);
    }

    /// Says that a key is kept no more. No answer rests on that; but a start replays what was
    /// released too, as long as others need that part of the log, and would hold all tombstones of it at once.
    pub(crate) fn write_burial(&mut self, place: Place, out: &mut Effects<Leaderless>) {
        let (at, record) =
            (out.reached(), Record::Key { key: place.1.clone(), known: Known::default() });
        self.log.wrote(at, Some(Thing::Key(place)), &record);
        self.log.forget(Some(at));
        out.persist(record);
    }

    /// Persists the clock.
    pub(crate) fn write_clock(&mut self, out: &mut Effects<Leaderless>) {
        let (seen, given) = (self.table.clock.all().clone(), self.counter.written);
        let under = self.config.under().filter(|_| !self.config.planted.is(Mutant::ForgetEpoch));
        let record = Record::Clock { seen, given, fenced: self.fenced.clone(), under };
        self.written_epoch = self.config.epoch;
        self.log.wrote(out.reached(), None, &record);
        out.persist(record);
    }
}
