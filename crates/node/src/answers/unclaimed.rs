//! Answers to writes that are too long for a session to remember, until their gateways have them.
//!
//! One may be all that is left of what was popped, and a gateway without a replica cannot compute it. So each replica
//! keeps it beside its state: whoever leads when the gateway asks again can say it once more.
//!
//! Nothing here is replicated or bears on safety. Where an answer is missing, a retry hears that it is forgotten.

use crate::group::Asker;
use crate::machine::{Machine, is_memorable, unshared};
use crate::message::GroupId;
use crate::proposal::Outcome;
use crate::state::Node;
use alloc::collections::BTreeMap;
use stdx::{Duration, Instant, Now};

/// A gateway says what it has only with its next write, which may never come.
const KEPT_FOR: Duration = Duration::from_secs(60);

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

    /// A replica is not to be believed.
    pub(crate) fn forget(&mut self, id: GroupId) {
        self.drop_if(|group, _| group == id);
    }

    pub(crate) fn expire(&mut self, now: Now) {
        self.drop_if(|_, it| now.mono.since(it.since) > KEPT_FOR);
    }

    fn drop_if(&mut self, goes: impl Fn(GroupId, &Answer) -> bool) {
        let gone = self.answers.extract_if(.., |(id, ..), it| goes(*id, it));
        self.bytes -= gone.map(|(_, it)| it.bytes).sum::<u64>();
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
    /// Keeps what a gateway without a replica is told, if its session does not, and there is room.
    pub(super) fn keep_answer(&mut self, now: Now, id: GroupId, asker: Asker, outcome: &Outcome) {
        let (kept, state) = (&mut self.unclaimed, &self.groups[&id].machine);
        kept.release(id, asker, state);
        let Outcome::Done(replies) = outcome else { return };
        if is_memorable(replies)
            || kept.bytes >= self.config.snapshot_bytes
            || kept.get(id, asker).is_some()
        {
            return;
        }
        let bytes = replies.iter().map(|it| (it.weight() + unshared(it)) as u64).sum();
        let answer = Answer { outcome: outcome.clone(), bytes, since: now.mono };
        kept.answers.insert((id, state.has_waited(asker), asker), answer);
        kept.bytes += bytes;
    }
}
