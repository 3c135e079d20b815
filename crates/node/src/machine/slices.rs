//! Keys that go from one group to another: what either state does with them (`crate::reshard`).

use super::{CLOSED, Keys, NotYet};
use crate::proposal::Operation;
use data::{Attempt, Context, Db, Lag};
use placement::{Slice, own};
use stdx::{Bytes, Edition, Mutant, Planted, WallClock};
use storage::Needs;
use wire::resp::Reply;

/// So much is loaded from disk for a step of counting.
const TALLY_BYTES: usize = 4 << 20;

fn refused(text: &str) -> Reply {
    Reply::err(format!("ERR {text}"))
}

/// As text: an integer reply has a sign.
fn digits(number: u64) -> Reply {
    Reply::bulk(number.to_string())
}

fn names(keys: Vec<Bytes>) -> Reply {
    Reply::Array(keys.into_iter().map(Reply::Bulk).collect())
}

impl Keys {
    /// Adds what a table on disk has to load for an operation on a slice.
    pub(crate) fn needs_of_slice(&mut self, operation: &Operation, into: &mut Needs) {
        // Of a damaged chunk nothing is taken in behind the damage.
        let keys_of = |chunk| {
            let parts = data::entries(chunk).into_iter().flatten().map_while(Result::ok);
            parts.filter(|part| !part.goes_on).map(|part| part.key.to_vec())
        };
        let owned = |key: &Bytes| key.to_vec();
        match operation {
            Operation::Give { at, bytes, .. }
            | Operation::Follow { at, bytes, .. }
            | Operation::Names { at, bytes, .. } => {
                into.stretches.push(Db::stretch_of_step(*at, *bytes));
            }
            Operation::Tally { at, .. } => {
                into.stretches.push(Db::stretch_of_step(*at, TALLY_BYTES));
            }
            Operation::TakeIn { chunk, .. } => into.keys.extend(keys_of(chunk)),
            Operation::Renew { chunk, gone, .. } => {
                into.keys.extend(keys_of(chunk).chain(gone.iter().map(owned)));
            }
            Operation::Discard { keys, .. } => into.keys.extend(keys.iter().map(owned)),
            _ => into.keys.extend(self.chosen(operation).into_iter().flatten().map(owned)),
        }
    }

    /// The keys that a piece of changes is made of; `None` if nobody remembers, or the operation is another.
    fn chosen(&mut self, operation: &Operation) -> Option<impl Iterator<Item = &Bytes>> {
        let Operation::Changes { copy, number, bytes, .. } = operation else { return None };
        self.db.choose_changed((*copy, *number), *bytes)
    }

    fn lag(&self) -> Reply {
        let Lag { keys, bytes, presses } = self.db.lag();
        Reply::Array([keys, bytes, presses.into()].map(digits).into())
    }

    /// What is said of moves and of slices; `None` if the operation is another.
    pub(super) fn change_hands(
        &mut self,
        index: u64,
        operation: &Operation,
        time: &mut WallClock,
        planted: Planted,
    ) -> Option<Reply> {
        Some(match operation {
            Operation::Settle { epoch } => {
                self.moved = self.moved.max(*epoch);
                Reply::ok()
            }
            Operation::TakeIn { epoch, time: then, chunk } => {
                self.take_time((*epoch, *then), time);
                self.take_in(index, (*epoch, chunk), planted)
            }
            Operation::Renew { epoch, time: then, chunk, gone } => {
                self.take_time((*epoch, *then), time);
                if !self.is_at(*epoch) {
                    return Some(Reply::int(0));
                }
                match self.db.catch_up(gone, chunk, index) {
                    Ok(()) => Reply::int(1),
                    Err(error) => refused(&format!("changes of a slice: {error}")),
                }
            }
            Operation::Forget { epoch, keyspace, slice, at } => {
                self.forget(*epoch, (keyspace, slice), *at)
            }
            Operation::Discard { epoch, .. } if !self.is_at(*epoch) => Reply::int(0),
            Operation::Discard { keys, last, .. } => {
                self.db.discard(keys, *last);
                Reply::int(1)
            }
            _ => return None,
        })
    }

    /// What had expired where a piece comes from has expired here. One of a stage that is over would undo a `REWIND`.
    fn take_time(&self, (epoch, then): (u64, WallClock), time: &mut WallClock) {
        if self.is_at(epoch) || self.db.edition() < Edition::Seventeenth {
            *time = (*time).max(then);
        }
    }

    /// Whether this state takes part in the stage that `epoch` began, and is not done with it.
    fn is_at(&self, epoch: u64) -> bool {
        self.fences.by_name.get(CLOSED) == Some(&epoch) && self.moved < epoch
    }

    /// What is read of a slice; `None` if the operation is another. A piece is the position of the next one (0 at the
    /// end) or what is left, the group's time, and the keys; then the name of the attempt, or the keys that are gone;
    /// and how far the copy is behind.
    pub(super) fn read_slice(
        &mut self,
        operation: &Operation,
        attempt: Attempt,
        time: WallClock,
        planted: Planted,
    ) -> Result<Option<Reply>, NotYet> {
        let forgotten = || Ok(Some(refused("nobody remembers what has changed")));
        let given = |keyspace, slice: &Slice, key: &[u8]| {
            let key = own(keyspace, key);
            let border = matches!(slice, Slice::Range { from, .. } if key == &from[..]);
            slice.holds(key) && !(border && planted.is(Mutant::LoseBorder))
        };
        let piece = match operation {
            Operation::Give { keyspace, slice, at, bytes } => {
                let piece = self.db.slice(*at, *bytes, &|key| given(keyspace, slice, key));
                let (chunk, next) = piece.ok_or(NotYet::Short)?;
                vec![digits(next), digits(time.0), Reply::Bulk(chunk.into())]
            }
            Operation::Follow { keyspace, slice, at, bytes, copy } => {
                let copy = if *at == 0 {
                    self.db.follow(attempt, (keyspace, slice), *bytes)
                } else {
                    Some(*copy)
                };
                let Some(copy) = copy.filter(|it| self.db.follows(*it)) else { return forgotten() };
                let piece = self.db.slice_ahead(*at, *bytes, &|key| given(keyspace, slice, key));
                let (chunk, next) = piece.ok_or(NotYet::Short)?;
                let chunk = Reply::Bulk(chunk.into());
                vec![digits(next), digits(time.0), chunk, digits(copy), self.lag()]
            }
            Operation::Changes { bytes, .. } => {
                let Some(_) = self.chosen(operation) else { return forgotten() };
                let it = self.db.changed(*bytes).expect("its keys were just chosen");
                let (chunk, gone) = (Reply::Bulk(it.chunk), names(it.gone));
                vec![digits(it.left as u64), digits(time.0), chunk, gone, self.lag()]
            }
            Operation::Names { keyspace, slice, at, bytes } => {
                let wanted = |key: &[u8]| slice.holds(own(keyspace, key));
                let (keys, next) = self.db.names(*at, *bytes, &wanted).ok_or(NotYet::Short)?;
                vec![digits(next), names(keys)]
            }
            _ => return Ok(None),
        };
        Ok(Some(Reply::Array(piece)))
    }

    /// How many keys of a step are beside a slice; one of them; and the position of the next step.
    pub(super) fn tally(
        &self,
        cx: Context,
        (keyspace, beside): (&str, &Slice),
        at: u64,
    ) -> Result<Vec<Reply>, NotYet> {
        if self.db.due(cx.now_ms) > self.db.due(cx.committed_ms) {
            return Err(NotYet::Due);
        }
        let wanted = |key: &[u8]| !beside.holds(own(keyspace, key));
        let tally = self.db.tally(at, (cx.now_ms, cx.seed), &wanted);
        let (count, drawn, next) = tally.ok_or(NotYet::Short)?;
        Ok(vec![Reply::int(count), drawn.map_or(Reply::Null, Reply::Bulk), digits(next)])
    }

    /// Takes in a piece, at `index`. One that comes after the last, or of another stage, changes nothing: the keys have
    /// been written to since.
    fn take_in(&mut self, index: u64, (epoch, chunk): (u64, &Bytes), planted: Planted) -> Reply {
        if !self.is_at(epoch) && !planted.is(Mutant::TakeLate) {
            return Reply::int(0);
        }
        match self.db.receive(chunk, index) {
            Ok(()) => Reply::int(1),
            Err(error) => refused(&format!("a piece of a slice: {error}")),
        }
    }

    /// Forgets keys that others serve, a step from this position on; answers the position of the next, 0 at the end.
    fn forget(&mut self, epoch: u64, (keyspace, slice): (&str, &Slice), at: u64) -> Reply {
        if !self.is_at(epoch) {
            return Reply::int(0); // Of a stage that is over: they may have come back.
        }
        if self.db.table_id().is_some() {
            return refused("not all keys are in memory");
        }
        let wanted = |key: &[u8]| slice.holds(own(keyspace, key));
        let (keys, next) = self.db.names(at, usize::MAX, &wanted).expect("all are in memory");
        self.db.discard(&keys, next == 0);
        digits(next)
    }
}
