//! Coming back from the log.

use crate::log::Thing;
use crate::state::Timer;
use crate::table::place;
use crate::{Config, Leaderless, Record};
use protocol::{Mutant, Now, Position, Prng};

impl Leaderless {
    /// Replays records in the order they were persisted: each replaces what was said of its key before.
    pub(crate) fn replay(
        config: Config,
        now: Now,
        rng: Prng,
        records: impl Iterator<Item = (Position, Record)>,
    ) -> Leaderless {
        let mut core = Leaderless::new(config, now, rng);
        records.for_each(|(at, record)| core.recall(now, at, &record));
        core.recalled(now);
        core
    }

    /// Takes the next record of a log that is not in memory at once. Only between [`protocol::Protocol::recover`] and
    /// [`Leaderless::recalled`], before the first step.
    pub fn recall(&mut self, now: Now, at: Position, record: &Record) {
        assert_eq!(self.steps, 0, "a record of an earlier life, after a step of this one");
        self.remember_stamps(now, record);
        match record {
            Record::Key { key, known } => {
                let place = place(key);
                let before = self.table.recover(&place, known.clone(), at);
                self.log.forget(before);
                self.log.wrote(at, Some(Thing::Key(place.clone())), record);
                self.drop_empty(&place);
            }
            Record::Hint { key, known, owed } => {
                let (place, owed) = (place(key), owed.iter().copied().collect());
                let hint = (known.clone(), owed);
                let before = self.hints.recover(&place, hint, (now.mono, at));
                self.log.forget(before);
                let kept = self.hints.is_kept(&place);
                self.log.wrote(at, kept.then_some(Thing::Hint(place)), record);
            }
            Record::Clock { seen, given, fenced, under } => {
                self.written_epoch = under.as_ref().map_or(0, |it| it.epoch);
                if let Some(newer) = under.as_ref().filter(|it| it.epoch > self.config.epoch) {
                    self.config = self.config.clone().among(self.members().under(newer));
                }
                self.fenced.merge(fenced);
                self.table.clock.merge(seen);
                self.counter.recover(*given);
                self.log.wrote(at, None, record);
            }
            Record::Left { given } => {
                self.forget_keys();
                self.written_epoch = 0; // The record with it may be released, unless another follows.
                self.counter.recover(*given);
                self.log.wrote(at, None, record);
            }
        }
    }

    /// The log has no more records.
    pub fn recalled(&mut self, now: Now) {
        if self.config.planted.is(Mutant::DotsStartAnew) {
            self.counter.given = 0;
        }
        self.note_standing_losers(now);
        self.sweep_on(now);
        if self.hints.len() > 0 {
            self.timers.set(Timer::Handoff, Some(now.mono + self.config.patience));
        }
    }

    /// Its own stamps never go back, whatever the clock did while it was down. Those of others it hears as it did.
    fn remember_stamps(&mut self, now: Now, record: &Record) {
        let (Record::Key { known, .. } | Record::Hint { known, .. }) = record else { return };
        for stamp in known.standing.values().map(|version| version.stamp) {
            match stamp.node == self.config.id {
                true => self.stamp = self.stamp.max(stamp),
                false => self.hear(now, stamp),
            }
        }
    }
}
