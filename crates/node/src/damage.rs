//! What is damaged. A replica that found its own bytes to be others than were sealed stops serving, loudly and for
//! good.
//!
//! What such a replica would apply, every other replica may apply differently, so it applies nothing more. Which
//! of its copies is wrong (in memory, in the log) it cannot tell: it counts as lost, like one whose records are
//! damaged, and stays so after a restart. The group goes on without it.

use crate::api::Event;
use crate::catalog::CATALOG_GROUP;
use crate::message::{GroupId, Lost, Replica, tag};
use crate::proposal::Outcome;
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{NodeId, Now};
use storage::GroupMask;

impl Node {
    /// Whether a message of consensus brings what was sealed. What does not is dropped, as if the link had lost
    /// it: the sender sends it again, and this replica never acknowledges what it could not apply.
    pub(crate) fn unsealed(
        &mut self,
        from: NodeId,
        id: GroupId,
        message: &raft::Message,
        out: &mut Effects<Node>,
    ) -> bool {
        let Err(broken) = crate::seal::message(id, message, self.config.planted) else {
            return false;
        };
        if let Some(group) = self.groups.get(&id) {
            let keyspace = group.info.keyspace.name.clone();
            let reason = broken.to_string();
            Node::event(out, Event::MessageDamaged { peer: from, keyspace, reason });
        }
        true
    }

    /// Serves `id` no more. The catalog stays readable as of what was applied: a node without one could not say
    /// where anything is, and as of an earlier time it is what any slow replica shows. After a restart the node
    /// does not start: it must be replaced.
    pub(crate) fn serve_no_more(
        &mut self,
        now: Now,
        id: GroupId,
        place: String,
        out: &mut Effects<Node>,
    ) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let (info, reads) = (group.info.clone(), core::mem::take(&mut group.reads));
        group.queue.clear();
        let keyspace = info.keyspace.name.clone();
        self.damaged.insert(id, Lost { info, place: place.clone() });
        self.said.retain(|(said, _)| *said != id);
        self.timers.set(Timer::Raft(id), None);
        self.timers.set(Timer::Expiry(id), None);
        self.tend_no_more(id, out);
        if id != CATALOG_GROUP {
            let group = self.groups.remove(&id).expect("served until now");
            self.census.remove(id, &group);
            self.sweep.dissolve(*group);
        }
        self.write_base(out);
        Node::event(out, Event::Damaged { keyspace, place });
        for read in reads.values() {
            self.answer_read(now, id, read.asker, Outcome::NotLeader(None), out);
        }
    }

    /// Whether a replica is held but not served: the catalog's, after [`Node::serve_no_more`].
    pub(crate) fn halted(&self, id: GroupId) -> bool {
        id == CATALOG_GROUP && self.damaged.contains_key(&id)
    }

    /// Whether a damaged replica accounts for damage under these tags.
    pub(crate) fn claims(&self, groups: GroupMask) -> bool {
        self.damaged.keys().any(|id| groups.covers(tag(*id)))
    }

    /// Where this start's damage may have touched a group.
    pub(crate) fn suspected(&self, id: GroupId) -> Option<String> {
        let hit = self.suspect.iter().find(|damage| damage.groups.covers(tag(id)));
        let orphan = || self.orphans.contains(&id).then(|| "a record that is missing".into());
        hit.map(|d| format!("{} offset {}", d.file, d.offset)).or_else(orphan)
    }

    /// Whether the record of a replica that is to be created may be among what is lost, and with it votes that must not
    /// be given twice: then it counts as damaged.
    pub(crate) fn is_lost_before_it_begins(
        &mut self,
        info: &Replica,
        out: &mut Effects<Node>,
    ) -> bool {
        let id = info.group;
        let Some(place) = self.suspected(id).filter(|_| !self.cleared.contains(&id)) else {
            return false;
        };
        let keyspace = info.keyspace.name.clone();
        self.damaged.insert(id, Lost { info: info.clone(), place: place.clone() });
        self.write_base(out);
        Node::event(out, Event::Damaged { keyspace, place });
        true
    }
}
