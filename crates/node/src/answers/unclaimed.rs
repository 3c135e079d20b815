//! Answers to writes that are too long for a session to remember, until their gateways have them.
//!
//! One may be all that is left of what was popped, and a gateway without a replica cannot compute it. So each replica
//! keeps it beside its state: whoever leads when the gateway asks again can say it once more. For a gateway
//! with a replica only the leader does.
//!
//! Nothing here is replicated or bears on safety. Where an answer is missing, a retry hears that it is forgotten.

use crate::group::Asker;
use crate::machine::{Machine, is_memorable, unshared};
use crate::message::GroupId;
use crate::proposal::Outcome;
use crate::state::Node;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use stdx::{Duration, Instant, Litter, Now};

/// A gateway says what it has only with its next write, which may never come.
const KEPT_FOR: Duration = Duration::from_secs(60);
/// So many bytes of an answer count as one piece for the sweep.
const PIECE: u64 = 256;

#[derive(Clone, Debug)]
struct Answer {
    outcome: Outcome,
    bytes: u64,
    since: Instant,
}

/// Those of all groups of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unclaimed {
    /// Also by whether the request has waited: a gateway tells of those apart from the others.
    answers: BTreeMap<(GroupId, bool, Asker), Answer>,
    pub(crate) bytes: u64,
}

impl Unclaimed {
    pub(crate) fn get(&self, id: GroupId, asker: Asker) -> Option<&Outcome> {
        [false, true]
            .iter()
            .find_map(|has_waited| self.answers.get(&(id, *has_waited, asker)))
            .map(|it| &it.outcome)
    }

    fn take_if(&mut self, goes: impl Fn(GroupId, Asker, &Answer) -> bool) -> Litter {
        let gone = self.answers.extract_if(.., |(id, _, asker), it| goes(*id, *asker, it));
        let gone: Vec<Answer> = gone.map(|(_, it)| it).collect();
        self.bytes -= gone.iter().map(|it| it.bytes).sum::<u64>();
        let mut litter = Litter::default();
        if !gone.is_empty() {
            // Each is freed at once, as it was made; the next waits for its weight.
            litter.add(gone.into_iter().flat_map(|it| 0..it.bytes / PIECE));
        }
        litter
    }

    /// Drops the oldest answers to the gateway of `asker`, as far as it has told the group that it has them.
    fn release(&mut self, id: GroupId, asker: Asker, state: &Machine) {
        for has_waited in [false, true] {
            let earlier =
                (id, has_waited, Asker { life: 0, number: 0, ..asker })..(id, has_waited, asker);
            while let Some((&name, answer)) = self.answers.range(earlier.clone()).next()
                && !(state.remembers(name.2) || state.has_waited(name.2))
            {
                self.bytes -= answer.bytes;
                self.answers.remove(&name);
            }
        }
    }
}

impl Node {
    /// Keeps what a gateway is told, if its session does not, and there is room. For a gateway with a replica
    /// there is none once half is taken; the last answer may go beyond either bound.
    pub(super) fn keep_answer(
        &mut self,
        now: Now,
        id: GroupId,
        (asker, has_replica): (Asker, bool),
        outcome: &Outcome,
    ) {
        self.unclaimed.release(id, asker, &self.groups[&id].machine);
        let Outcome::Done(replies) = outcome else { return };
        if is_memorable(replies)
            || self.unclaimed.get(id, asker).is_some()
            || !self.has_room_to_keep(now, self.config.snapshot_bytes >> u8::from(has_replica))
        {
            return;
        }
        let bytes = replies.iter().map(|it| (it.weight() + unshared(it)) as u64).sum();
        let answer = Answer { outcome: outcome.clone(), bytes, since: now.mono };
        let has_waited = self.groups[&id].machine.has_waited(asker);
        self.unclaimed.answers.insert((id, has_waited, asker), answer);
        self.unclaimed.bytes += bytes;
    }

    /// Most answers have long arrived, though nobody has said so: they yield to a new one
    /// once a usual request would have ended, and its gateway's wait for a forgotten answer too.
    fn has_room_to_keep(&mut self, now: Now, room: u64) -> bool {
        if self.unclaimed.bytes >= room {
            self.drop_answers_older(now, 2 * self.config.request_timeout);
        }
        self.unclaimed.bytes < room
    }

    pub(crate) fn expire_answers(&mut self, now: Now) {
        self.drop_answers_older(now, KEPT_FOR);
    }

    /// But for those that are still on their way.
    fn drop_answers_older(&mut self, now: Now, age: Duration) {
        self.sweep.pick_up(self.unclaimed.take_if(|_, asker, it| {
            now.mono.since(it.since) > age && !self.freight.carries(now, asker)
        }));
    }

    /// A replica is not to be believed.
    pub(crate) fn forget_answers(&mut self, id: GroupId) {
        self.sweep.pick_up(self.unclaimed.take_if(|group, _, _| group == id));
    }
}
