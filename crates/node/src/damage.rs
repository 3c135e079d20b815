//! What is damaged. A replica that found its own bytes to be others than were sealed stops serving, loudly and for
//! good.
//!
//! What such a replica would apply, every other replica may apply differently, so it applies nothing more. Which
//! of its copies is wrong (in memory, in the log) it cannot tell: it counts as lost, like one whose records are
//! damaged, and stays so after a restart. The group goes on without it, until it is replaced (`repair`).
//!
//! Damage stays in the log until that is released, and each start finds it again. It touches only replicas that can
//! have had records there: not the one that was made in the place of the lost one, nor any that came later.

use crate::api::Event;
use crate::api::Output;
use crate::catalog::{CATALOG_GROUP, Catalog, Keyspace, Partition};
use crate::machine::Machine;
use crate::message::{Content, GroupId, Lost, Replica, tag};
use crate::proposal::Outcome;
use crate::quorum::is_leaderless;
use crate::seal::Broken;
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use protocol::Effects;
use raft::Kind;
use stdx::{Mutant, NodeId, Now, Position};
use storage::Groups;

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
        if let raft::Message::Append { entries, .. } = message
            && let Some(entry) = entries.iter().find(|it| self.check_seal(id, it).is_err())
            && self.level >= crate::level::COPIES
        {
            // Early: it promises nothing.
            out.send_early(from, self.packet(Content::Unsealed { group: id, index: entry.index }));
        }
        true
    }

    /// A follower has got an entry broken. If it is so here, it would be sent for ever. The node stops, and does not
    /// give the replica up: what its disk holds of the entry is likely to be whole.
    pub(crate) fn check_sent(&mut self, id: GroupId, index: u64, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get(&id) else { return };
        let entry = group.raft.entries().find(|it| it.index == index);
        if let Some(Err(broken)) = entry.map(|it| self.check_seal(id, it)) {
            let name = &group.info.keyspace.name;
            let why = format!("entry {index} of keyspace {name} has changed in memory: {broken}");
            self.stop(Output::Stop(why), out);
        }
    }

    fn check_seal(&self, id: GroupId, entry: &raft::Entry) -> Result<(), Broken> {
        crate::seal::entry(id, entry, self.config.planted)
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
        let Some(group) = self.groups.get(&id) else { return };
        let keyspace = group.info.keyspace.name.clone();
        self.give_up(now, &[id], &place, out);
        Node::event(out, Event::Damaged { keyspace, place });
    }

    /// These replicas count as lost from now on. One record says so for all: it names every replica of the node.
    pub(crate) fn give_up(
        &mut self,
        now: Now,
        ids: &[GroupId],
        place: &str,
        out: &mut Effects<Node>,
    ) {
        let mut askers = Vec::new();
        for id in ids.iter().copied() {
            let group = self.groups.get_mut(&id).expect("served until now");
            askers.extend(core::mem::take(&mut group.reads).values().map(|it| (id, it.asker)));
            group.queue.clear();
            self.damaged.insert(id, Lost { info: group.info.clone(), place: place.into() });
            self.said.retain(|(said, _)| *said != id);
            self.timers.set(Timer::Raft(id), None);
            self.timers.set(Timer::Expiry(id), None);
            self.tend_no_more(id, out);
            if id != CATALOG_GROUP {
                let group = self.groups.remove(&id).expect("served until now");
                self.census.remove(id, &group);
                self.sweep.dissolve(*group);
            }
        }
        if !self.config.planted.is(Mutant::GiveUpUnwritten) {
            self.note_losses(now, out);
        }
        for (id, asker) in askers {
            self.answer_read(now, id, asker, Outcome::NotLeader(None), out);
        }
    }

    /// Writes down which replicas are lost, before the log may be released. They keep none of it: once the damage had
    /// gone with their other records, a start would find nothing wrong with replicas that have forgotten everything.
    pub(crate) fn note_losses(&mut self, now: Now, out: &mut Effects<Node>) {
        self.write_base(out);
        self.timers.no_later(Timer::Repair, now.mono + self.config.heartbeat);
    }

    /// Whether a replica is held but not served: the catalog's, after [`Node::serve_no_more`].
    pub(crate) fn halted(&self, id: GroupId) -> bool {
        id == CATALOG_GROUP && self.damaged.contains_key(&id)
    }

    /// A core that has halted never hears that it was deposed.
    pub(crate) fn leads_catalog(&self) -> bool {
        let leads = self.groups.get(&CATALOG_GROUP).is_some_and(|group| group.raft.is_leading());
        leads && !self.halted(CATALOG_GROUP)
    }

    /// Whether a damaged replica accounts for damage under these tags.
    pub(crate) fn claims(&self, groups: &Groups) -> bool {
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

    /// The first step of a life: acts on what its start has found.
    pub(crate) fn face_damage(&mut self, now: Now, out: &mut Effects<Node>) {
        if !self.damaged.is_empty() && !self.config.planted.is(Mutant::ForgetDamage) {
            self.note_losses(now, out);
        }
        self.drop_stray_tables(out);
        let has_snapshot =
            self.groups.get(&CATALOG_GROUP).is_some_and(|it| it.machine.applied() > 0);
        if has_snapshot || !self.foreseen.is_empty() {
            self.catalog_changed(now, out); // No entry need follow its snapshot.
        }
    }

    /// The replicas whose creation may be among what is damaged. The entry of the catalog that calls for one stands in
    /// the log before its record, and a node whose catalog is damaged does not start.
    pub(crate) fn foreseen_replicas(&self) -> BTreeMap<GroupId, NodeId> {
        let mut foreseen = BTreeMap::new();
        let Some(catalog) = self.groups.get(&CATALOG_GROUP) else { return foreseen };
        if self.suspect.is_empty() && self.orphans.is_empty() {
            return foreseen;
        }
        let (me, planted) = (self.identity.node, self.config.planted);
        let mut look = |machine: &Machine| {
            for (keyspace, it) in machine.as_catalog().into_iter().flat_map(Catalog::partitions) {
                let is_missing = |replica: &NodeId| {
                    self.suspected(it.group, Position(0)).is_some()
                        && !self.knows(it.group, *replica)
                };
                let replica = founder_on((keyspace, it), me).filter(is_missing);
                foreseen.extend(replica.map(|replica| (it.group, replica)));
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
        foreseen
    }

    /// Whether replicas that the catalog has yet to call for may turn out to be damaged.
    pub fn foresees_damage(&self) -> bool {
        self.foreseen.iter().any(|(id, replica)| !self.knows(*id, *replica))
    }

    /// Whether the log says that this replica was here, or a later one.
    fn knows(&self, id: GroupId, replica: NodeId) -> bool {
        let is_held = self.groups.contains_key(&id) || self.quorums.holds(id);
        is_held || self.damaged.contains_key(&id) || self.moves.is_gone(id, replica)
    }

    /// Whether the damage is all that tells of a replica which the catalog may yet call for: then it stays in the log.
    pub(crate) fn needs_damage(&mut self) -> bool {
        let mut foreseen = core::mem::take(&mut self.foreseen);
        foreseen.retain(|id, replica| {
            let catalog = &self.groups[&CATALOG_GROUP];
            let is_behind = catalog.machine.applied() < catalog.raft.last_index();
            let wanted =
                self.catalog().served_by(*id).and_then(|it| founder_on(it, self.identity.node));
            !self.knows(*id, *replica) && (is_behind || wanted == Some(*replica))
        });
        self.foreseen = foreseen;
        !self.foreseen.is_empty() && !self.config.planted.is(Mutant::ReleaseUnclaimedDamage)
    }

    /// Takes from the replicas that are to be created those whose record may be among what is lost, and with it votes
    /// that must not be given twice: they count as damaged.
    pub(crate) fn sort_out_lost(
        &mut self,
        now: Now,
        missing: &mut Vec<Replica>,
        out: &mut Effects<Node>,
    ) {
        let all = missing.len();
        missing.retain(|info| {
            let is_old = self.foreseen.get(&info.group) == Some(&info.replica);
            let Some(place) = self.suspected(info.group, Position(0)).filter(|_| is_old) else {
                return true;
            };
            self.damaged.insert(info.group, Lost { info: info.clone(), place: place.clone() });
            Node::event(out, Event::Damaged { keyspace: info.keyspace.name.clone(), place });
            false
        });
        if missing.len() < all {
            self.note_losses(now, out);
        }
    }
}

/// The replica that a partition has on `node`, unless a move has brought it. The record of such a one shares its batch
/// with one of the node's own (`Record::Moves`), and with damage there the node does not start.
fn founder_on((keyspace, partition): (&Keyspace, &Partition), node: NodeId) -> Option<NodeId> {
    if is_leaderless(keyspace.contract.replication) {
        return Some(node);
    }
    let moved = partition.newest_move.as_ref();
    partition
        .replica_on(node)
        .filter(|replica| moved.is_none_or(|it| it.founders.contains(replica)))
}
