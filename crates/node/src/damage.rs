//! What is damaged. A replica that found its own bytes to be others than were sealed stops serving, loudly and for
//! good.
//!
//! What such a replica would apply, every other replica may apply differently, so it applies nothing more. Which
//! of its copies is wrong (in memory, in the log) it cannot tell: it counts as lost, like one whose records are
//! damaged, and stays so after a restart. The group goes on without it.
//!
//! Damage stays in the log until that is released, and each start finds it again. It touches only replicas that can
//! have had records there: not the one that was made in the place of the lost one, nor any that came later.

use crate::api::Event;
use crate::catalog::{CATALOG_GROUP, Catalog};
use crate::machine::Machine;
use crate::message::{GroupId, Lost, Replica, tag};
use crate::proposal::Outcome;
use crate::quorum::is_leaderless;
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use protocol::Effects;
use raft::Kind;
use stdx::{Mutant, NodeId, Now, Position};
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

    /// Where this start's damage may have touched a replica whose records begin at `since`.
    pub(crate) fn suspected(&self, id: GroupId, since: Position) -> Option<String> {
        let blames_all = self.config.planted.is(Mutant::DamageOutlivesReplica);
        let mut later = self.suspect.iter().filter(|it| it.positions.end > since || blames_all);
        let hit = later.find(|damage| damage.groups.covers(tag(id)));
        let orphan = || self.orphans.contains(&id).then(|| "a record that is missing".into());
        hit.map(|d| format!("{} offset {}", d.file, d.offset)).or_else(orphan)
    }

    /// For each group the newest replica that an earlier life may have created here. The entry of the catalog that
    /// calls for one stands in the log before its record, and a node whose catalog is damaged does not start.
    pub(crate) fn foreseen_replicas(&self) -> BTreeMap<GroupId, NodeId> {
        let mut newest = BTreeMap::new();
        let Some(catalog) = self.groups.get(&CATALOG_GROUP) else { return newest };
        if self.suspect.is_empty() && self.orphans.is_empty() {
            return newest;
        }
        let (me, planted) = (self.identity.node, self.config.planted);
        let mut look = |machine: &Machine| {
            for (keyspace, it) in machine.as_catalog().into_iter().flat_map(Catalog::partitions) {
                let is_everywhere = is_leaderless(keyspace.contract.replication);
                let replica = if is_everywhere { Some(me) } else { it.replica_on(me) };
                newest.extend(replica.map(|replica| (it.group, replica)));
            }
        };
        let mut machine = catalog.machine.clone();
        look(&machine);
        // Whether they are committed is not known yet. After each: a later one may take back what an earlier one said.
        let entries = catalog.raft.entries().filter(|it| it.index > catalog.machine.applied());
        for entry in entries.filter(|_| !planted.is(Mutant::ForeseeSnapshotOnly)) {
            let Kind::Command(payload) = &entry.kind else {
                machine.skip(entry.index);
                continue;
            };
            // This node will get no further either.
            let Ok(proposal) = crate::seal::open(CATALOG_GROUP, payload, planted) else { break };
            machine.apply(entry.index, &proposal);
            look(&machine);
        }
        newest
    }

    /// Whether the record of a replica that is to be created may be among what is lost, and with it votes that must not
    /// be given twice: then it counts as damaged.
    pub(crate) fn is_lost_before_it_begins(
        &mut self,
        info: &Replica,
        out: &mut Effects<Node>,
    ) -> bool {
        let id = info.group;
        let is_old = self.foreseen.get(&id).is_some_and(|newest| info.replica <= *newest);
        let Some(place) = self.suspected(id, Position(0)).filter(|_| is_old) else {
            return false;
        };
        let keyspace = info.keyspace.name.clone();
        self.damaged.insert(id, Lost { info: info.clone(), place: place.clone() });
        self.write_base(out);
        Node::event(out, Event::Damaged { keyspace, place });
        true
    }
}
