//! How a declaration is carried through so that no acknowledged write becomes unreachable.
//!
//! 1. The catalog announces the name under a new epoch: from then on no gateway that knows it sends keys with
//!    that prefix anywhere.
//! 2. The catalog's leader has every active group that may hold such keys commit a fence: gateways that do not know
//!    the epoch yet are refused there, so from the fence on no key with the prefix appears.
//! 3. It counts the keys that have the prefix; only now, when their number cannot grow.
//! 4. The catalog activates the keyspace, or refuses it with the count.
//!
//! If the leader fails in between, the next one starts again at 2; every step may be repeated.
//!
//! Such keys may be in `default`, in the `db<number>` of SELECT, and in a declared keyspace that somebody selected to
//! use keys with other prefixes in it. The latter is rare, and is told to the catalog before the first such key is
//! looked at (`mix`): whoever routes one there knows of that epoch, and so of every declaration before it; and those
//! that come later fence the keyspace. All other keyspaces are pure, and a declaration costs nothing there.
//!
//! A `default` that takes the place of a lost one has missed all those fences, by which its scripts know what is not
//! theirs. It gets them before it is activated; declarations that begin meanwhile bring their own.

use super::Owner;
use super::keyspace::text;
use crate::catalog::{CATALOG_GROUP, Catalog, Change, Keyspace, Refusal};
use crate::machine::CLOSED;
use crate::message::GroupId;
use crate::proposal::{Operation, Outcome};
use crate::quorum::is_leaderless;
use crate::state::Node;
use alloc::collections::VecDeque;
use protocol::Effects;
use stdx::{NodeId, Now};
use wire::resp::Reply;

/// A keyspace on its way, driven by the catalog's leader.
#[derive(Clone, Debug)]
pub(crate) struct Declaration {
    epoch: u64,
    /// Groups not yet done with, and whose they are or of whom they are told; the first is being fenced, then counted.
    groups: VecDeque<(GroupId, String)>,
    step: Step,
    found: u64,
    /// The one request under way: answers to any other are of an earlier attempt.
    op: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Of a keyspace that is dropped: its own groups are closed.
    Close,
    /// Of a new `default`: it is told of each other keyspace.
    Tell,
    Fence,
    Count,
    Decide,
}

impl Declaration {
    /// What is to be done for a keyspace that does not serve, unless it must wait.
    fn of(catalog: &Catalog, keyspace: &Keyspace) -> Option<Declaration> {
        // Over quorums there is no log to close, and no key with the prefix of another (`route`).
        let is_led = |it: &Keyspace| !is_leaderless(it.contract.replication);
        let groups_of = |wanted: &dyn Fn(&Keyspace) -> bool| {
            let all = catalog.partitions().filter(|(it, _)| is_led(it) && wanted(it));
            all.map(|(it, partition)| (partition.group, it.name.clone())).collect()
        };
        let (step, groups) = if catalog.is_dropping(&keyspace.name) {
            (Step::Close, groups_of(&|it| it.name == keyspace.name))
        } else if keyspace.name == "default" {
            let others = catalog.iter().filter(|it| it.name != "default" && is_led(keyspace));
            (Step::Tell, others.map(|it| (catalog.default_group(), it.name.clone())).collect())
        } else if catalog.hides_keys() {
            return None; // Keys that change hands could be counted nowhere.
        } else {
            (Step::Fence, groups_of(&|it| catalog.is_fenced(it)))
        };
        Some(Declaration { epoch: keyspace.epoch, groups, step, found: 0, op: 0 })
    }
}

impl Catalog {
    /// Whether a declaration must fence a keyspace, and count in it.
    fn is_fenced(&self, it: &Keyspace) -> bool {
        let stays = self.has_replicas(it) && !self.is_dropping(&it.name);
        stays && !is_leaderless(it.contract.replication) && !self.is_pure(&it.name)
    }

    /// A partition for which the declaration of a new name would wait. Keys with its prefix would wait as long in
    /// `default`, which is sound; if that is not, there is nothing to spare them.
    pub(super) fn stands_in_the_way(&self, name: &str, silent: &[NodeId]) -> Option<&str> {
        let mut others =
            self.partitions().filter(|(it, _)| it.name != "default" && self.is_fenced(it));
        let lost = others.find(|(_, it)| it.may_need(silent)).filter(|_| self.get(name).is_none());
        lost.map(|(_, it)| it.name.as_str())
    }
}

impl Node {
    /// On the catalog's leader: takes up every declaration that is under way, drops them elsewhere.
    pub(crate) fn drive_declarations(&mut self, now: Now, out: &mut Effects<Node>) {
        if !self.groups.get(&CATALOG_GROUP).is_some_and(|group| group.raft.is_leading()) {
            self.gateway.declarations.clear();
            return;
        }
        let pending: Vec<(String, u64)> = self
            .catalog()
            .iter()
            .filter(|k| !k.active && !self.catalog().awaits_nodes(k))
            .map(|k| (k.name.clone(), k.epoch))
            .collect();
        let mut declarations = core::mem::take(&mut self.gateway.declarations);
        declarations.retain(|name, declaration| {
            let there = |(group, _): &(GroupId, String)| !self.catalog().is_past(*group);
            pending.iter().any(|(n, epoch)| n == name && *epoch == declaration.epoch)
                && declaration.groups.iter().all(there)
        });
        self.gateway.declarations = declarations;
        for (name, _) in pending {
            let catalog = self.catalog();
            let new = catalog.get(&name).filter(|_| !self.gateway.declarations.contains_key(&name));
            let Some(declaration) = new.and_then(|it| Declaration::of(catalog, it)) else {
                continue;
            };
            self.gateway.declarations.insert(name.clone(), declaration);
            self.declaration_request(now, &name, None, out);
        }
    }

    /// Makes the next request of a declaration.
    fn declaration_request(
        &mut self,
        now: Now,
        name: &str,
        cursor: Option<u64>,
        out: &mut Effects<Node>,
    ) {
        let silent = (name == "default").then(|| self.silent_nodes(now));
        let Some(declaration) = self.gateway.declarations.get_mut(name) else { return };
        let epoch = declaration.epoch;
        let (group, write, operation) = match (declaration.groups.front(), declaration.step) {
            (Some((group, _)), Step::Close) => {
                (*group, true, Operation::Fence { name: CLOSED.into(), epoch })
            }
            (None, Step::Close) => {
                let change = match silent {
                    Some(silent) => Change::Renew { epoch, silent },
                    None => Change::Dropped { name: name.into(), epoch },
                };
                (CATALOG_GROUP, true, Operation::Catalog(Box::new(change)))
            }
            (Some((group, other)), Step::Tell) => {
                (*group, true, Operation::Fence { name: other.clone(), epoch })
            }
            (Some((group, _)), Step::Fence) => {
                (*group, true, Operation::Fence { name: name.into(), epoch })
            }
            (Some((group, _)), Step::Count) => {
                let cursor = cursor.unwrap_or(0);
                (*group, false, Operation::CountPrefix { name: name.into(), cursor })
            }
            (holder, _) => {
                let keys = declaration.found;
                let change = match holder {
                    Some((_, holder)) if keys > 0 => Change::Refuse {
                        name: name.into(),
                        refusal: Refusal { epoch, keys, holder: holder.clone() },
                    },
                    _ => Change::Activate { name: name.into(), epoch },
                };
                declaration.step = Step::Decide;
                (CATALOG_GROUP, true, Operation::Catalog(Box::new(change)))
            }
        };
        let owner = Owner::Declaration(name.into());
        // The answer may come before the number is known here: it is the next one given out.
        declaration.op = self.gateway.next + 1;
        self.request(now, group, (owner, write, operation), out);
    }

    /// The drop of a keyspace does not wait for this group, now or later.
    pub(crate) fn count_as_closed(&mut self, now: Now, group: GroupId, out: &mut Effects<Node>) {
        for it in self.gateway.declarations.values_mut().filter(|it| it.step == Step::Close) {
            if it.groups.front().is_some_and(|(id, _)| *id == group) {
                let asked = it.op;
                return self.resolve(now, asked, Outcome::Done(Vec::new()), out);
            }
            it.groups.retain(|(id, _)| *id != group);
        }
    }

    /// A request of a declaration is answered.
    pub(crate) fn declaration_step(
        &mut self,
        now: Now,
        (name, number): (&str, u64),
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        let Some(declaration) = self.gateway.declarations.get_mut(name) else { return };
        if declaration.op != number {
            return; // Of an earlier attempt.
        }
        let mut cursor = None;
        match (declaration.step, outcome) {
            (Step::Close | Step::Tell, Outcome::Done(_)) => {
                if declaration.groups.pop_front().is_none() {
                    // The catalog has moved; or it had no nodes for a new `default`, and is asked again.
                    self.gateway.declarations.remove(name);
                    return;
                }
            }
            (Step::Fence, Outcome::Done(_)) => declaration.step = Step::Count,
            (Step::Count, Outcome::Done(replies)) => {
                let (Some(Reply::Int(count)), Some(Reply::Bulk(digits))) =
                    (replies.first(), replies.get(1))
                else {
                    return; // Not a count: nothing is concluded from it, and the next leader asks again.
                };
                declaration.found += count.unsigned_abs();
                let next = text(digits).parse().unwrap_or(0);
                if next != 0 {
                    cursor = Some(next); // The count goes on to the end, so that the refusal names it.
                } else if declaration.found == 0 {
                    declaration.groups.pop_front();
                    declaration.step = Step::Fence;
                } else {
                    declaration.step = Step::Decide;
                }
            }
            (Step::Decide, Outcome::Done(_)) => return, // The catalog has moved; it is dropped there.
            // Nothing of this waits in its group; and what was not done is done anew.
            (
                _,
                Outcome::Waits | Outcome::Stale(_) | Outcome::Forgotten | Outcome::NotLeader(_),
            ) => {}
        }
        self.declaration_request(now, name, cursor, out);
    }
}
