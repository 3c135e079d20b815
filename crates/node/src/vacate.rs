//! A part of the log cannot be read back ([`storage::Log::scrub`]), and the node does without it.
//!
//! A running node never reads its log: all that a start would make of it is in memory, or in a table on disk. So
//! whoever still needs a record there writes anew what it has, as if it kept the log long (`compaction`). No other node
//! is asked, no vote is forgotten, and it serves the catalog, a single replica and one over quorums alike.
//!
//! Nothing is remembered here: the machine asks again until the file is gone, and so sets the pace.

use crate::group::Group;
use crate::message::GroupId;
use crate::snapshot::Purpose;
use crate::state::Node;
use protocol::Effects;
use stdx::{Mutant, Now, Position};

/// So many replicas write at a time: clients' commits wait behind a chunk of each.
const AT_ONCE: usize = 4;

impl Node {
    /// Takes a step towards needing no record that stands `before` a position.
    pub(crate) fn vacate(&mut self, now: Now, before: Position, out: &mut Effects<Node>) {
        let old = self.groups().filter(|(_, group)| group.oldest_record() < before);
        let old: Vec<GroupId> = old.map(|(id, _)| id).collect();
        let mut writing = old.iter().filter(|id| self.groups[id].is_writing()).count();
        for id in old.iter().copied() {
            if writing < AT_ONCE && self.can_move_on(id) {
                self.move_on(now, id, out);
                writing += 1;
            }
        }
        let old_quorum = |node: &Node| node.quorums.oldest().filter(|(at, _)| *at < before);
        for _ in writing..AT_ONCE {
            let Some((_, id)) = old_quorum(self) else { break };
            self.shorten_quorum(now, id, out);
        }
        let planted = self.config.planted;
        let is_vacant = old.is_empty() && old_quorum(self).is_none() && !self.needs_damage();
        if is_vacant && !planted.is(Mutant::VacateInSilence) {
            // Each time: a release takes effect with the batches that follow it, and an idle node has none.
            self.write_base(out);
            self.release_log(out);
        }
        if planted.is(Mutant::VacateAtOnce) {
            out.release(before);
        }
    }
}

impl Group {
    /// Whether it is writing a snapshot into the log.
    pub(crate) fn is_writing(&self) -> bool {
        self.view.as_ref().is_some_and(|view| matches!(view.purpose, Purpose::Write { .. }))
    }
}
