//! How large and how busy a partition over quorums is (`crate::resize`): any owner says so.

use super::served::{Core, Word};
use crate::message::GroupId;
use crate::resize::{SAMPLE, Surveyed};
use crate::state::Node;
use protocol::Input;
use stdx::Bytes;

impl Word {
    /// The key that another replica reads here, or writes (true).
    pub(super) fn asks_for(&self) -> Option<(&Bytes, bool)> {
        use abd::Message::{Query, QueryIn};
        use leaderless::Message::{Read, Store};
        match self {
            Word::Versions(Input::Message { message: Read { key, .. }, .. })
            | Word::Registers(Input::Message {
                message: Query { key, .. } | QueryIn { key, .. },
                ..
            }) => Some((key, false)),
            Word::Versions(Input::Message { message: Store { key, .. }, .. }) => Some((key, true)),
            _ => None,
        }
    }
}

impl Node {
    /// What the owner here knows. There is a sample only if it is `wanted`, or the partition is too large.
    pub(crate) fn survey_quorum(&self, id: GroupId, wanted: bool) -> Option<Surveyed<'_>> {
        let member = self.quorums.members.get(&id)?;
        let most = if wanted || self.config.sizes.is_too_large(member.weight) { SAMPLE } else { 0 };
        let (count, all): (usize, Vec<Bytes>) = match self.owned(id)? {
            Core::Versions(core) => {
                (core.counts().keys, core.keys().take(most).map(|(key, _)| key.clone()).collect())
            }
            Core::Registers(core) => (
                core.registers().len(),
                core.registers().take(most).map(|(key, _)| key.clone()).collect(),
            ),
        };
        let (looked, sample) = (all.len() as u64, self.without_strays(id, all));
        let own = |whole: u64| (whole * sample.len() as u64).checked_div(looked).unwrap_or(whole);
        let (count, bytes) = (own(count as u64), own(member.weight));
        Some(Surveyed {
            name: &member.info.keyspace.name,
            count,
            bytes,
            sample,
            heat: &member.load,
        })
    }
}
