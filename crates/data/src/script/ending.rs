//! How a script ends. Redis lets one that has written run to its end, and its authors count on that. Here it may meet a
//! limit that Redis lacks; if it fails for that, what it wrote and published is taken back, from [`Edition::Ninth`] on
//! (`docs/decisions/2027-01-03-savepoints.md`). After an error of its own all of that stays, as in Redis.

use super::caller::Noted;
use super::{Access, Caller};
use crate::commands::LONGEST_REPLY;
use crate::transaction::reason;
use stdx::{Edition, Mutant};
use wire::resp::Reply;

const TAKEN_BACK: &str = "; what it wrote was taken back";
pub(super) const STAYS: &str = "; what it wrote before stays";

/// What decides whether the writes of a script stay.
#[derive(Debug, Default)]
pub(super) struct Ending {
    savepoint: Savepoint,
    /// It has met one of our limits, and not caught the error and written on.
    pub(super) is_hindered: bool,
    /// It was about to add to a memory that is full.
    pub(super) lacks_room: bool,
}

#[derive(Debug, Default)]
enum Savepoint {
    /// Nothing was written, or the edition takes nothing back.
    #[default]
    None,
    /// Its own, and how far its caller had come then.
    Own(Noted),
    /// That of the transaction which it is a part of.
    Outer,
}

impl Ending {
    /// The script is about to write or publish.
    pub(super) fn prepare(&mut self, access: &mut Access<'_, '_>, caller: Option<&Caller<'_>>) {
        self.is_hindered = false;
        let (Access::Write(writer), Savepoint::None) = (access, &self.savepoint) else { return };
        let db = writer.db();
        if db.is_saved() {
            self.savepoint = Savepoint::Outer;
        } else if db.edition() >= Edition::Ninth {
            db.save();
            self.savepoint = Savepoint::Own(caller.map(Caller::noted).unwrap_or_default());
        }
    }

    /// Whether it would leave no trace if it were ended now. Else it may hold all that is left of what it has taken.
    pub(super) fn would_leave_nothing(&self, access: &mut Access<'_, '_>) -> bool {
        match (access, &self.savepoint) {
            (Access::Read(_), _) | (_, Savepoint::None) => true,
            (Access::Write(writer), _) => writer.db().is_saved(),
        }
    }

    /// Whether ending it now would take back all that it wrote: here, or where it is run anew after its rehearsal.
    pub(super) fn may_be_refused(&self, access: &mut Access<'_, '_>) -> bool {
        let Access::Write(writer) = access else { return true };
        writer.db().is_rehearsed() || self.would_leave_nothing(access)
    }

    /// Keeps what it did or takes it back, and answers what its client hears.
    pub(super) fn settle(
        self,
        access: Access<'_, '_>,
        caller: Option<&mut Caller<'_>>,
        reply: Reply,
    ) -> Reply {
        if self.is_hindered && reply.is_error() {
            access.work().hinder(());
        }
        let Access::Write(writer) = access else { return reply };
        let room = writer.max_value().saturating_add(LONGEST_REPLY) - writer.cx().taken;
        let db = writer.db();
        let noted = match self.savepoint {
            Savepoint::None => return reply,
            Savepoint::Outer if db.is_saved() => return reply,
            Savepoint::Outer => None,
            Savepoint::Own(noted) => Some(noted),
        };
        let weight = reply.weight();
        let why = match reply {
            Reply::Error(text) if self.is_hindered => text,
            _ if weight > room && !reply.is_error() && !db.planted().is(Mutant::KeepUnshown) => {
                db.work().reply(&reply);
                db.work().withhold();
                format!("ERR the reply of the script has {weight} bytes, more than {room}")
            }
            _ => {
                db.release();
                return reply;
            }
        };
        let Some(noted) = noted.filter(|_| db.roll_back()) else {
            return Reply::Error(reason(&why) + STAYS);
        };
        caller.into_iter().for_each(|caller| caller.forget_since(noted));
        Reply::Error(reason(&why) + TAKEN_BACK)
    }
}
