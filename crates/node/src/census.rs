//! What there is, counted as it changes: a node holds thousands of groups, most of them idle, and nothing that it does
//! in every step or interval may look at all of them.

use crate::contract::TableKind;
use crate::group::Group;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use stdx::{NodeId, Numbered};

/// The groups of a node, and which of them may have changed since that was last asked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Groups {
    all: Numbered<GroupId, Box<Group>>,
    touched: Vec<GroupId>,
}

impl core::ops::Deref for Groups {
    type Target = Numbered<GroupId, Box<Group>>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl Groups {
    pub(crate) fn get_mut(&mut self, id: &GroupId) -> Option<&mut Box<Group>> {
        if self.touched.last() != Some(id) {
            self.touched.push(*id);
        }
        self.all.get_mut(id)
    }

    /// For what their tables need not be tended after.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut Box<Group>> {
        self.all.values_mut()
    }

    pub(crate) fn remove(&mut self, id: &GroupId) -> Option<Box<Group>> {
        self.all.remove(id)
    }

    /// Those that were touched, some more than once. From now on none was.
    pub(crate) fn touched(&mut self) -> impl Iterator<Item = GroupId> {
        self.touched.drain(..)
    }
}

/// Counts and orders over the groups of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Census {
    /// Which groups a node leads, as far as the replicas here know. None is empty.
    led: BTreeMap<NodeId, BTreeSet<GroupId>>,
    /// By how much the node had logged before what each group still needs.
    pins: BTreeSet<(u64, GroupId)>,
    /// Bytes that it takes to write all groups anew.
    state: u64,
    /// Bytes of committed entries that tables on disk have yet to apply.
    pub(crate) queued: u64,
    /// Tables on disk that are receiving a snapshot.
    pub(crate) staging: BTreeSet<GroupId>,
    /// Groups whose replicas were not all seen to be equal since something changed.
    pub(crate) unsettled: BTreeSet<GroupId>,
    /// Until the first step: groups whose snapshots were not what their sums said.
    pub(crate) miscopied: Vec<GroupId>,
    /// Groups that have not caught up since the node started (`readiness`).
    pub(crate) behind: BTreeMap<GroupId, Option<crate::readiness::Goal>>,
    /// Groups led here whose entries have left keys over that are due (`expiry`).
    pub(crate) overdue: BTreeSet<GroupId>,
    pub(crate) scan: crate::compare::Scan,
}

/// What the census has noted of one group.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counted {
    leader: Option<NodeId>,
    pin: u64,
    /// What it takes to write it anew.
    pub(crate) bytes: u64,
    /// Its part of [`Census::queued`].
    pub(crate) queued: u64,
}

impl Census {
    /// A group is there.
    pub(crate) fn add(&mut self, id: GroupId, group: &mut Group) {
        group.counted = Counted { pin: group.kept.logged, ..Counted::default() };
        self.pins.insert((group.counted.pin, id));
        self.look(id, group);
    }

    /// Notes who leads a group now.
    pub(crate) fn look(&mut self, id: GroupId, group: &mut Group) {
        let leader = group.leader_node();
        if leader == group.counted.leader {
            return;
        }
        self.forget_leader(id, group.counted.leader);
        if let Some(leader) = leader {
            self.led.entry(leader).or_default().insert(id);
        }
        group.counted.leader = leader;
    }

    fn forget_leader(&mut self, id: GroupId, leader: Option<NodeId>) {
        let Some(leader) = leader else { return };
        let led = self.led.get_mut(&leader).expect("counted before");
        assert!(led.remove(&id), "a group that nobody led");
        if led.is_empty() {
            self.led.remove(&leader);
        }
    }

    /// Notes how large a group's state is, and from where on it needs the log.
    pub(crate) fn weigh(&mut self, id: GroupId, group: &mut Group) {
        let bytes = group.machine.bytes() + group.carried;
        self.state = self.state - group.counted.bytes + bytes;
        group.counted.bytes = bytes;
        if group.info.table() == TableKind::Disk {
            let before = core::mem::replace(&mut group.counted.queued, group.queue.bytes() as u64);
            self.queued = self.queued - before + group.counted.queued;
            match group.staging {
                Some(_) => self.staging.insert(id),
                None => self.staging.remove(&id),
            };
        }
        let pin = group.kept.logged;
        if pin != group.counted.pin {
            self.pins.remove(&(group.counted.pin, id));
            self.pins.insert((pin, id));
            group.counted.pin = pin;
        }
    }

    /// A group is gone.
    pub(crate) fn remove(&mut self, id: GroupId, group: &Group) {
        self.forget_leader(id, group.counted.leader);
        self.pins.remove(&(group.counted.pin, id));
        self.state -= group.counted.bytes;
        self.queued -= group.counted.queued;
        self.unsettled.remove(&id);
        self.overdue.remove(&id);
        self.behind.remove(&id);
        self.staging.remove(&id);
    }

    /// The groups that a node leads.
    pub(crate) fn led_by(&self, node: NodeId) -> impl Iterator<Item = GroupId> + '_ {
        self.led.get(&node).into_iter().flatten().copied()
    }

    /// Bytes of state of all groups, and who needs the oldest record; with how much had been logged before it.
    pub(crate) fn oldest(&self) -> Option<(u64, u64, GroupId)> {
        self.pins.first().map(|(logged, id)| (self.state, *logged, *id))
    }

    /// All groups, first those that need the oldest records.
    pub(crate) fn by_age(&self) -> impl Iterator<Item = GroupId> {
        self.pins.iter().map(|(_, id)| *id)
    }

    /// How many groups there are.
    pub(crate) fn len(&self) -> usize {
        self.pins.len()
    }
}

impl Node {
    /// A replica is here from now on.
    pub(crate) fn hold(&mut self, id: GroupId, mut group: Group) {
        // Also one that was declared while this node was away.
        if self.steps == 0 || self.census.behind.contains_key(&crate::CATALOG_GROUP) {
            self.census.behind.insert(id, None);
        }
        self.census.add(id, &mut group);
        self.groups.all.insert(id, Box::new(group));
        self.tend_from_now(id);
    }

    /// Asserts of one group what holds of all: a different one each time it is called, so that the cost does not grow
    /// with their number.
    pub(crate) fn check_one(&self, turn: u64) {
        let Some(last) = self.groups.last() else { return };
        let next = self.groups.around(turn % (last + 1)).next();
        let (id, group) = next.expect("not beyond the last");
        group.machine.check();
        assert_eq!(*id, group.info.group, "a group under another's number");
        let served = !self.halted(*id);
        assert!(!served || !self.damaged.contains_key(id), "a damaged group is served");
        if served {
            assert_eq!(group.counted.leader, group.leader_node(), "group {id}: another leader");
            assert_eq!(group.counted.pin, group.kept.logged, "group {id}: another pin");
        }
    }
}
