//! Entries are opened a few ahead of their turn, so that their keys come from memory together
//! ([`data::Db::touch`]): an unpipelined client's entry has one key, and by itself would wait for it three times.

use super::Allowance;
use crate::group::Group;
use crate::proposal::{Item, Proposal};
use crate::seal::{self, Broken};
use alloc::collections::VecDeque;
use raft::Kind;
use stdx::{Bytes, Planted};

/// No further entry is opened once those ahead have so many commands.
const COMMANDS: usize = 16;
/// Nor one with which they would have more bytes: it would push the first out of the processor's caches.
const BYTES: usize = 16 << 10;

/// Committed entries of one group that are opened and not applied, by index.
#[derive(Debug, Default)]
pub(super) struct Ahead(VecDeque<(u64, Proposal)>);

impl Ahead {
    /// What the entry at `index` proposes, which was just taken from the group's queue. Behind it this step applies
    /// what is `left`: what is opened and not applied in it is opened again.
    pub(super) fn open(
        &mut self,
        group: &Group,
        (index, payload): (u64, &Bytes),
        mut left: Allowance,
        planted: Planted,
    ) -> Result<Proposal, Broken> {
        if let Some((_, proposal)) = self.0.pop_front_if(|(opened, _)| *opened == index) {
            return Ok(proposal);
        }
        self.0.clear();
        let first = seal::open(group.info.group, payload, planted)?;
        let (mut commands, mut bytes) = (items(&first).len(), payload.len());
        for entry in group.queue.iter().take(COMMANDS) {
            let Kind::Command(payload) = &entry.kind else { break };
            bytes += payload.len();
            if commands >= COMMANDS || bytes > BYTES || left.is_spent() {
                break;
            }
            left.spend(entry);
            // One that is broken is found when its turn comes: those before it count.
            let Ok(next) = seal::open(group.info.group, payload, planted) else { break };
            commands += items(&next).len();
            self.0.push_back((entry.index, next));
        }
        if let Some(keys) = group.machine.keys().filter(|_| commands > 1) {
            let all = [&first].into_iter().chain(self.0.iter().map(|(_, next)| next));
            keys.db.touch(all.flat_map(|proposal| Item::named(items(proposal))));
        }
        Ok(first)
    }
}

/// Those whose first argument is likely to be a key.
fn items(proposal: &Proposal) -> &[Item] {
    let operation = &proposal.body.operation;
    operation.batch().filter(|_| !operation.has_scripts()).map_or(&[], |(items, _)| items)
}
