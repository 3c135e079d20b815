//! An operator's order that comes late undoes no later one (docs/decisions/2027-01-08-orders.md).
//!
//! An order whose outcome is unknown may arrive at any time, and operators repeat theirs through any node.
//! So the catalog notes the epoch of the last order about each subject, and one that was given without knowing that
//! epoch is stale. If its gateway still waits, it learns what it has missed and asks again; if not, nobody does.
//!
//! Two exceptions keep a hundred clients that load one library from taking turns. An order that changes nothing undoes
//! nothing. And a gateway fences off what it has given up before it sends more (`gateway/writes.rs`), so it need not
//! know its own.

use super::{Catalog, Change, Changed, NodeChange};
use crate::proposal::{Proposal, Session};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use stdx::{Mutant, NodeId, Planted};
use wire::wire_struct;

/// A kind of subject, and a hash of its name: so a deleted user costs no memory. Sharing one costs a retry, at worst.
type Slot = (u8, u8);

const KEYSPACE: u8 = 1;
const USER: u8 = 2;
const LIBRARY: u8 = 3;
const SETTINGS: Slot = (4, 0);
/// One subject: a weight begins a rebalancing, and an heir is another node.
const NODES: Slot = (5, 0);
/// So many slots are for libraries, and `FUNCTION FLUSH` is about all of them.
const LIBRARIES: u8 = 16;

/// The last orders about the subjects of each slot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Orders {
    last: BTreeMap<Slot, Last>,
}

wire_struct!(Orders { last });

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Last {
    /// The epoch that the last order began.
    epoch: u64,
    gateway: NodeId,
    /// That of the last one through any other gateway; 0 if there was none.
    of_others: u64,
}

wire_struct!(Last { epoch, gateway, of_others });

impl Last {
    /// The epoch of the last order that did not come through `gateway`.
    fn without(&self, gateway: NodeId) -> u64 {
        if gateway == self.gateway { self.of_others } else { self.epoch }
    }
}

/// Part of the state: it must never change.
fn hash(name: &str) -> u8 {
    stdx::Digest::of(name.as_bytes()).to_le_bytes()[0]
}

/// What a change is about; nothing, unless operators order it.
fn slots(change: &Change) -> Vec<Slot> {
    match change {
        Change::Create { name, .. }
        | Change::CreateSealed { name, .. }
        | Change::CreatePure { name, .. }
        | Change::CreateWithout { name, .. }
        | Change::Open { name }
        | Change::Move { name, .. }
        | Change::Recall { name }
        | Change::Cut { name, .. }
        | Change::Alter { name, .. }
        | Change::AlterWithout { name, .. }
        | Change::AlterAt { name, .. }
        | Change::Drop { name }
        | Change::DropWithout { name, .. } => {
            name.split('/').take(1).map(|keyspace| (KEYSPACE, hash(keyspace))).collect()
        }
        Change::Seal { .. } => vec![(KEYSPACE, hash("default"))],
        Change::Amend { name, .. } => vec![(USER, hash(name))],
        Change::Users { users } => users.iter().map(|(name, _)| (USER, hash(name))).collect(),
        Change::Libraries { only: true, .. } => (0..LIBRARIES).map(|it| (LIBRARY, it)).collect(),
        Change::Libraries { libraries, .. } => {
            libraries.iter().map(|(name, _)| (LIBRARY, hash(name) % LIBRARIES)).collect()
        }
        Change::Settings { .. } => vec![SETTINGS],
        Change::Nodes(
            NodeChange::Leave { .. }
            | NodeChange::Invite { replaces: Some(_), .. }
            | NodeChange::Stay { .. }
            | NodeChange::Balance { .. }
            | NodeChange::Weigh { .. },
        ) => vec![NODES],
        // Nodes say these of their own accord.
        Change::Nodes(_)
        | Change::Activate { .. }
        | Change::Refuse { .. }
        | Change::Raise { .. }
        | Change::Mix { .. }
        | Change::MoveAsPlanned { .. }
        | Change::Moved { .. }
        | Change::Damaged { .. }
        | Change::Dropped { .. }
        | Change::Renew { .. }
        | Change::Resharded { .. }
        | Change::CopyAnew { .. } => Vec::new(),
    }
}

/// Whether an order is noted, though it may have changed nothing. One that is refused is not: applications declare what
/// exists at each start, and a new epoch empties all clients' caches. But who cancels what has yet to arrive means it.
fn settles(change: &Change, changed: &Changed) -> bool {
    !matches!(changed, Changed::Exists | Changed::Full | Changed::Refused(_))
        || matches!(change, Change::Recall { .. } | Change::Nodes(NodeChange::Stay { .. }))
}

impl Catalog {
    /// Applies the change that a `proposal` asks for. `None` if it is stale: nothing was done.
    pub(crate) fn obey(
        &mut self,
        change: &Change,
        proposal: &Proposal,
        planted: Planted,
    ) -> Option<Changed> {
        if self.has_overtaken(change) || self.has_outlived(change, proposal) {
            return None;
        }
        let slots = slots(change);
        let is_order = self.level >= crate::level::ORDERS && !slots.is_empty();
        // What has no session the leader has proposed itself.
        let Some(Session { node: gateway, .. }) = proposal.body.session.filter(|_| is_order) else {
            return Some(self.change(change.clone()));
        };
        let must_know = |last: &Last| match change {
            Change::Users { .. } => last.epoch, // Its gateway has counted whom it deletes.
            _ => last.without(gateway),
        };
        let newest = slots.iter().filter_map(|it| self.orders.last.get(it)).map(must_know).max();
        let is_late = newest > Some(proposal.body.epoch) && !planted.is(Mutant::ObeyLateOrder);
        let is_idle = self.is_so_already(change);
        if is_late && !is_idle {
            return None;
        }
        let before = self.epoch;
        let changed = self.change(change.clone());
        if settles(change, &changed) && !(is_idle && planted.is(Mutant::SkipIdleOrder)) {
            self.epoch = self.epoch.max(before + 1);
            for slot in slots {
                let of_others = self.orders.last.get(&slot).map_or(0, |it| it.without(gateway));
                self.orders.last.insert(slot, Last { epoch: self.epoch, gateway, of_others });
            }
        }
        Some(changed)
    }

    /// Whether an order of the kind that applications give at each start would change nothing.
    fn is_so_already(&self, change: &Change) -> bool {
        match change {
            Change::Amend { name, user, .. } => self.user(name) == Some(user),
            Change::Settings { settings } => {
                settings.iter().all(|(name, value)| self.setting(name) == Some(value))
            }
            Change::Libraries { libraries, only: false, .. } => {
                libraries.iter().all(|(name, it)| self.libraries().get(name) == it.as_ref())
            }
            _ => false,
        }
    }

    /// Whether a change rests on what is no longer so: its gateway makes it anew, once it knows better.
    pub(crate) fn has_overtaken(&self, change: &Change) -> bool {
        match change {
            Change::Seal { epoch } => *epoch != self.epoch,
            Change::AlterAt { name, before, .. } => {
                self.get(name).is_some_and(|it| it.contract != **before)
            }
            Change::Amend { name, before, .. } => self.user(name) != before.as_deref(),
            _ => false,
        }
    }

    /// The guard of level 37, which also holds against what was ordered before orders were noted: no DROP or ALTER of a
    /// later keyspace of that name, no OPEN of a later restore.
    fn has_outlived(&self, change: &Change, proposal: &Proposal) -> bool {
        let known = proposal.body.epoch;
        let has = match change {
            Change::Drop { name }
            | Change::DropWithout { name, .. }
            | Change::AlterAt { name, .. } => {
                self.get(name).is_some_and(|it| it.epoch > known) && !self.is_dropping(name)
            }
            Change::Open { name } => self.is_sealed(name) && self.epoch > known,
            _ => false,
        };
        has && proposal.edition >= stdx::Edition::Fifteenth
    }

    /// What a snapshot has of them, if there were any.
    pub(crate) fn orders(&self) -> Option<&Orders> {
        Some(&self.orders).filter(|orders| !orders.last.is_empty())
    }

    /// What a snapshot had of them.
    pub(crate) fn set_orders(&mut self, orders: Orders) {
        self.orders = orders;
    }

    /// An order of an epoch to come would leave its subject stale for all other gateways.
    pub(super) fn check_orders(&self) {
        assert!(
            self.orders.last.values().all(|it| it.epoch <= self.epoch),
            "an order from the future"
        );
    }
}
