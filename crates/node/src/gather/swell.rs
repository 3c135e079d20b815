//! Whether memory is full is decided when a write is proposed, by what is applied. A few bytes of SETRANGE or COPY make
//! megabytes; so once those under way may fill it, the next waits until they are applied. A guess only delays:
//! nothing is refused by it.

use crate::message::GroupId;
use crate::proposal::Item;
use crate::state::Node;

/// What a round under way [may add](data::Db::swelling).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Swell {
    group: GroupId,
    term: u64,
    /// Its last index.
    last: u64,
    bytes: usize,
    /// The most of one command.
    most: usize,
}

impl Node {
    /// How many of a group's gathered writes may go now; one at least, unless such a round of its own is under way.
    pub(super) fn fitting(&mut self, id: GroupId) -> (usize, Swell) {
        let (waiting, ceiling) = (&self.gathered.waiting[&id], self.config.tables.memory);
        let group = self
            .groups
            .get(&id)
            .filter(|it| ceiling > 0 && it.raft.is_leading() && !self.is_full());
        let mut swell = Swell { group: id, ..Swell::default() };
        // A rehearsal ends its round by the work that it sees done.
        let Some(keys) = group.filter(|_| !waiting.scripts).and_then(|it| it.machine.keys()) else {
            return (waiting.bodies.len(), swell);
        };
        self.swells.retain(|swell| {
            let led = self.groups.get(&swell.group).filter(|it| it.raft.is_leading());
            led.is_some_and(|it| it.raft.term() == swell.term && it.machine.applied() < swell.last)
        });
        let foreseen = self.used + self.swells.iter().map(|it| it.bytes as u64).sum::<u64>();
        let own = self.swells.iter().filter(|it| it.group == id);
        let ahead = own.map(|it| it.most).max().unwrap_or(0);
        for (count, body) in waiting.bodies.iter().enumerate() {
            let is_spent = ahead + swell.bytes > 0 && foreseen + swell.bytes as u64 > ceiling;
            let items = body.operation.batch().into_iter().flat_map(|(items, _)| items);
            for args in items.flat_map(Item::commands) {
                let bytes = keys.db.swelling(args, ahead.max(swell.most));
                if bytes > 0 && is_spent {
                    return (count, swell);
                }
                swell.bytes += bytes;
                // A copy hands on only what it finds itself, or one large value would count for ever.
                swell.most =
                    swell.most.max(if bytes > 0 { keys.db.swelling(args, 0).max(1) } else { 0 });
            }
        }
        (waiting.bodies.len(), swell)
    }

    /// That round has begun.
    pub(super) fn note_swell(&mut self, swell: Swell) {
        if let Some(group) = self.groups.get(&swell.group).filter(|_| swell.bytes > 0) {
            self.swells.push(Swell {
                term: group.raft.term(),
                last: group.raft.last_index(),
                ..swell
            });
        }
    }
}
