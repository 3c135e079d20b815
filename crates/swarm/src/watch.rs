//! What an onlooker who sees all nodes at once demands of them.

use crate::boot::NodeBoot;
use crate::report::Counters;
use node::{CATALOG_GROUP, Group, GroupId};
use raft::Configuration;
use sim::World;
use std::collections::{BTreeMap, BTreeSet};
use stdx::{NodeId, NodeSet};

/// What has been seen so far.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    /// Whether durability is looked at.
    witness: bool,
    leaders: BTreeMap<(GroupId, u64), NodeId>,
    newest: BTreeMap<GroupId, (u64, NodeId)>,
    digests: BTreeMap<(GroupId, u64), (u64, NodeId)>,
    /// What states summed up to at each index that was seen, if backups are held against that.
    sums: Option<BTreeMap<(GroupId, u64), u64>>,
    /// Groups whose keyspace is gone.
    dropped: BTreeSet<GroupId>,
    /// On which node a replica is.
    places: BTreeMap<(GroupId, NodeId), NodeId>,
    /// Replicas whose records were damaged: what they have held, their logs no longer tell.
    excused: BTreeSet<(GroupId, NodeId)>,
    /// Per replica: the applied index whose durability was looked at, and the one whose digest was.
    looked: BTreeMap<(NodeId, GroupId), (u64, u64)>,
    /// What each node had been through at the last look.
    changes: BTreeMap<NodeId, u64>,
}

impl Watch {
    pub(crate) fn new(witness: bool, backups: bool) -> Watch {
        Watch { witness, sums: backups.then(BTreeMap::new), ..Watch::default() }
    }

    /// Looks at the nodes that may have changed since the last look. Election safety; what is applied anywhere is
    /// durable on a majority of its group; every so many indices, replicas are compared.
    pub(crate) fn look(
        &mut self,
        world: &World<NodeBoot>,
        (load, every): (bool, u64),
        counters: &mut Counters,
    ) -> Result<(), String> {
        self.note_dropped(world);
        for id in world.ids() {
            let changes = world.changes(id);
            if self.changes.insert(id, changes) == Some(changes) {
                continue;
            }
            let Some(core) = world.core(id) else { continue };
            for (group, replica) in core.groups() {
                let (term, leading) = (replica.raft.term(), replica.raft.is_leading());
                if leading {
                    let stands_in =
                        replica.info.is_witness() && !self.leaders.contains_key(&(group, term));
                    if stands_in {
                        counters.add("elections won by a witness", 1);
                    }
                    if !self.leaders.contains_key(&(group, term)) {
                        no_lease_before(world, (id, group, term))?;
                    }
                    self.leads(id, group, term, load, counters)?;
                    let is_outdated = self.newest[&group].0 > term;
                    if is_outdated && replica.raft.lease_holds(world.clock(id).mono) {
                        return Err(format!(
                            "{id} has a lease of group {group} in a term that is over"
                        ));
                    }
                }
                let applied = replica.machine.applied();
                // Its log may be damaged before anything is applied.
                let is_new = !self.looked.contains_key(&(id, group));
                let looked = self.looked.entry((id, group)).or_default();
                if self.witness && (looked.0 != applied || is_new) {
                    looked.0 = applied;
                    for (replica, node) in &replica.info.keyspace.members {
                        self.places.insert((group, *replica), *node);
                    }
                    if applied > 0 {
                        self.durable(world, id, (group, replica))?;
                    }
                }
                self.compare_replica(id, (group, replica), every)?;
            }
        }
        Ok(())
    }

    /// Groups that some catalog has given up: their replicas go, one after the other, and what the last of them still
    /// applies the others need not have.
    fn note_dropped(&mut self, world: &World<NodeBoot>) {
        for core in world.ids().filter_map(|id| world.core(id)) {
            let catalog = core.group(CATALOG_GROUP).and_then(|group| group.machine.as_catalog());
            let Some(catalog) = catalog else { continue };
            let dropped = self.newest.keys().filter(|group| catalog.is_past(**group));
            self.dropped.extend(dropped);
        }
    }

    fn leads(
        &mut self,
        id: NodeId,
        group: GroupId,
        term: u64,
        load: bool,
        counters: &mut Counters,
    ) -> Result<(), String> {
        match self.leaders.get(&(group, term)) {
            Some(other) if *other == id => return Ok(()),
            Some(other) => {
                return Err(format!(
                    "group {group} has two leaders in term {term}: {other} and {id}"
                ));
            }
            None => {}
        }
        self.leaders.insert((group, term), id);
        counters.add("elections", 1);
        let before = self.newest.get(&group).copied();
        if before.is_none_or(|(newest, _)| newest < term) {
            self.newest.insert(group, (term, id));
            let changed = before.is_some_and(|(_, leader)| leader != id);
            counters.add("leader changes under load", u64::from(changed && load));
        }
        Ok(())
    }

    /// Replicas that applied the same index are equal. What makes them differ is rarely undone: of the indices
    /// passed on the way, `every` so many are looked at.
    pub(crate) fn compare(&mut self, world: &World<NodeBoot>, every: u64) -> Result<(), String> {
        for id in world.ids() {
            let Some(core) = world.core(id) else { continue };
            for replica in core.groups() {
                self.compare_replica(id, replica, every)?;
            }
        }
        Ok(())
    }

    fn compare_replica(
        &mut self,
        id: NodeId,
        (group, replica): (GroupId, &Group),
        every: u64,
    ) -> Result<(), String> {
        let applied = replica.machine.applied();
        if let Some(sums) = self.sums.as_mut().filter(|_| !replica.info.is_witness()) {
            sums.entry((group, applied)).or_insert_with(|| replica.machine.sum());
        }
        let looked = self.looked.entry((id, group)).or_default();
        if !applied.is_multiple_of(every) || looked.1 == applied || replica.info.is_witness() {
            return Ok(());
        }
        looked.1 = applied;
        let digest = replica.machine.digest();
        let (first, of) = *self.digests.entry((group, applied)).or_insert((digest, id));
        if first != digest {
            return Err(format!(
                "nodes {of} and {id} differ although both applied {applied} of group {group}"
            ));
        }
        Ok(())
    }

    /// What a replica summed up to there, if one was seen then.
    pub(crate) fn sum_at(&self, group: GroupId, index: u64) -> Option<u64> {
        self.sums.as_ref()?.get(&(group, index)).copied()
    }

    /// Records of these groups are damaged in the log of a node.
    pub(crate) fn excuse(&mut self, node: NodeId, groups: &storage::Groups) {
        let touched =
            self.places.iter().filter(|((group, _), at)| **at == node && groups.covers(*group));
        self.excused.extend(touched.map(|(replica, _)| *replica));
    }

    /// Whether some catalog has given a group up.
    pub(crate) fn is_dropped(&self, group: GroupId) -> bool {
        self.dropped.contains(&group)
    }

    /// A node that starts again is looked at anew.
    pub(crate) fn restarted(&mut self, node: NodeId) {
        self.looked.retain(|(of, _), _| *of != node);
    }

    /// What a replica has applied is durable on a majority: of the members as of that entry, or, since an entry counts
    /// as committed by the newest members that its leader's log names, of some later ones. What a witness that
    /// votes has passed over it may forget: that is durable on a majority without it.
    fn durable(
        &self,
        world: &World<NodeBoot>,
        seen_at: NodeId,
        (group, replica): (GroupId, &Group),
    ) -> Result<(), String> {
        let applied = replica.machine.applied();
        let entry = (applied, replica.raft.term_at(applied));
        let shadow = &world.boot().shadow;
        let me = replica.info.replica;
        let forgets = replica.info.is_witness() && replica.raft.configuration().votes(me);
        let holds = |id: &NodeId| {
            if forgets && *id == me {
                return false;
            }
            if self.excused.contains(&(group, *id)) {
                return true;
            }
            // Who was struck out and asked again may have a number for which this world has no place.
            let node =
                self.places.get(&(group, *id)).filter(|node| world.ids().any(|id| id == **node));
            node.is_some_and(|node| shadow.covers((*node, world.durable(*node)), group, entry))
        };
        let of = replica.raft.configuration_at(applied);
        let agree = |members: &Configuration| {
            let holders: NodeSet = members.members().iter().filter(holds).collect();
            // A joint configuration may have been left by an entry that is on no disk yet.
            members.reached(&holders) || members.is_joint() && members.left().reached(&holders)
        };
        if self.dropped.contains(&group) || agree(of) || shadow.later(group, applied).any(agree) {
            return Ok(());
        }
        let holders: Vec<NodeId> = of.members().iter().filter(holds).collect();
        Err(format!(
            "node {seen_at} applied entry {applied} of group {group}, which is durable only on {holders:?} of {of}"
        ))
    }
}

/// A term has got its leader: none of an earlier one may answer reads by itself any more, whether or not it is asked.
fn no_lease_before(
    world: &World<NodeBoot>,
    (leader, group, term): (NodeId, GroupId, u64),
) -> Result<(), String> {
    let has_lease = |id: &NodeId| {
        let raft = world.core(*id).and_then(|core| core.group(group)).map(|it| &it.raft);
        raft.is_some_and(|it| it.term() < term && it.lease_holds(world.clock(*id).mono))
    };
    let Some(holder) = world.ids().find(has_lease) else { return Ok(()) };
    Err(format!("{leader} leads group {group} in term {term} while {holder} has a lease"))
}
