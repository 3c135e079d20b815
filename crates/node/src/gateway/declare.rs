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
use alloc::collections::{BTreeMap, VecDeque};
use protocol::Effects;
use stdx::{Mutant, NodeId, Now, Planted};
use wire::resp::Reply;

/// So many groups of a keyspace are visited at once.
const ABREAST: usize = 32;

/// A keyspace on its way, driven by the catalog's leader.
#[derive(Clone, Debug)]
pub(crate) struct Declaration {
    epoch: u64,
    is_drop: bool,
    /// Not begun yet.
    ahead: VecDeque<Visit>,
    /// By their requests under way: answers to any other are of an earlier attempt.
    asked: BTreeMap<u64, Visit>,
    /// Where keys have the prefix, and how many.
    found: Option<(String, u64)>,
}

/// What is to be done at one group.
#[derive(Clone, Debug)]
struct Visit {
    group: GroupId,
    /// Whose the group is, or of whom it is told.
    keyspace: String,
    step: Step,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Of a keyspace that is dropped: its own groups are closed.
    Close,
    /// Of a new `default`: it is told of each other keyspace.
    Tell,
    Fence,
    /// From this cursor on.
    Count(u64),
    /// At the catalog, when all other visits are over.
    Decide,
}

impl Declaration {
    /// What is to be done for a keyspace that does not serve, unless it must wait.
    fn of(catalog: &Catalog, keyspace: &Keyspace, planted: Planted) -> Option<Declaration> {
        // Over quorums there is no log to close, and no key with the prefix of another (`route`).
        let is_led = |it: &Keyspace| !is_leaderless(it.contract.replication);
        let visit = |group, it: &Keyspace, step| Visit { group, keyspace: it.name.clone(), step };
        let groups_of = |step, wanted: &dyn Fn(&Keyspace) -> bool| {
            let all = catalog.partitions().filter(|(it, _)| is_led(it) && wanted(it));
            all.map(|(it, partition)| visit(partition.group, it, step)).collect()
        };
        let stays = |it: &Keyspace| !catalog.is_dropping(&it.name);
        let is_drop = !stays(keyspace);
        let ahead = if is_drop {
            groups_of(Step::Close, &|it| it.name == keyspace.name)
        } else if keyspace.name == "default" {
            let others = catalog.iter().filter(|it| it.name != "default" && is_led(keyspace));
            others.map(|it| visit(catalog.default_group(), it, Step::Tell)).collect()
        } else if catalog.hides_keys() {
            return None; // Keys that change hands could be counted nowhere.
        } else if catalog.iter().any(|it| catalog.is_fenced(it) && !stays(it))
            && !planted.is(Mutant::DeclareBesideDrop)
        {
            return None; // Until it is closed it may serve them, to nodes that have heard of neither.
        } else {
            groups_of(Step::Fence, &|it| catalog.is_fenced(it) && stays(it))
        };
        Some(Declaration {
            epoch: keyspace.epoch,
            is_drop,
            ahead,
            asked: BTreeMap::new(),
            found: None,
        })
    }

    /// What may begin now: one keyspace after the other, so that none is fenced in vain or holds up a refusal. That
    /// waits for the groups that are being fenced, since their fences are lifted afterwards.
    fn next_visit(&mut self) -> Option<Visit> {
        let has_room = self.found.is_none() && self.asked.len() < ABREAST;
        let is_open = |next: &mut Visit| {
            has_room && self.asked.values().all(|it| it.keyspace == next.keyspace)
        };
        let decision = Visit { group: CATALOG_GROUP, keyspace: String::new(), step: Step::Decide };
        self.ahead.pop_front_if(is_open).or(self.asked.is_empty().then_some(decision))
    }

    /// What the catalog is to do. `silent` are the nodes that a new `default` is to go around.
    fn decision(&self, name: &str, silent: Option<Vec<NodeId>>) -> Change {
        let (name, epoch) = (name.into(), self.epoch);
        match (silent, &self.found) {
            (Some(silent), _) if self.is_drop => Change::Renew { epoch, silent },
            _ if self.is_drop => Change::Dropped { name, epoch },
            (_, Some((holder, keys))) => {
                let refusal = Refusal { epoch, keys: *keys, holder: holder.clone() };
                Change::Refuse { name, refusal }
            }
            (_, None) => Change::Activate { name, epoch },
        }
    }
}

impl Catalog {
    /// Whether a declaration must fence a keyspace and count in it, or else wait until it is dropped.
    fn is_fenced(&self, it: &Keyspace) -> bool {
        self.has_replicas(it) && !is_leaderless(it.contract.replication) && !self.is_pure(&it.name)
    }

    /// A partition for which the declaration of a new name would wait. Keys with its prefix would wait as long in
    /// `default`, which is sound; if that is not, there is nothing to spare them, and it is named only when
    /// its drop waits for nodes.
    pub(crate) fn stands_in_the_way(&self, name: &str, silent: &[NodeId]) -> Option<&str> {
        let is_named = |it: &Keyspace| it.name != "default" || self.awaits_nodes(it);
        let mut others = self.partitions().filter(|(it, _)| is_named(it) && self.is_fenced(it));
        let lost = others.find(|(_, it)| it.may_need(silent)).filter(|_| self.get(name).is_none());
        lost.map(|(_, it)| it.name.as_str())
    }
}

impl Node {
    /// On the catalog's leader: takes up every declaration that is under way, drops them elsewhere.
    pub(crate) fn drive_declarations(&mut self, now: Now, out: &mut Effects<Node>) {
        if !self.leads_catalog() {
            // The next leader asks anew. While a group is down, requests would pile up with each term.
            let given_up = core::mem::take(&mut self.gateway.declarations).into_values();
            given_up.flat_map(|it| it.asked.into_keys()).for_each(|number| _ = self.forget(number));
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
            let there = |it: &Visit| !self.catalog().is_past(it.group);
            pending.iter().any(|(n, epoch)| n == name && *epoch == declaration.epoch)
                && declaration.ahead.iter().chain(declaration.asked.values()).all(there)
        });
        self.gateway.declarations = declarations;
        for (name, _) in pending {
            let catalog = self.catalog();
            let new = catalog.get(&name).filter(|_| !self.gateway.declarations.contains_key(&name));
            let Some(declaration) =
                new.and_then(|it| Declaration::of(catalog, it, self.config.planted))
            else {
                continue;
            };
            self.gateway.declarations.insert(name.clone(), declaration);
            self.begin_visits(now, &name, out);
        }
    }

    fn begin_visits(&mut self, now: Now, name: &str, out: &mut Effects<Node>) {
        while let Some(visit) =
            self.gateway.declarations.get_mut(name).and_then(|it| it.next_visit())
        {
            self.visit(now, name, visit, out);
        }
    }

    /// Makes the next request of a visit.
    fn visit(&mut self, now: Now, name: &str, visit: Visit, out: &mut Effects<Node>) {
        let silent = (name == "default").then(|| self.silent_nodes(now));
        let declaration = self.gateway.declarations.get_mut(name).expect("it is driven");
        let fence = |name: &str| Operation::Fence { name: name.into(), epoch: declaration.epoch };
        let (write, operation) = match visit.step {
            Step::Close => (true, fence(CLOSED)),
            Step::Tell => (true, fence(&visit.keyspace)),
            Step::Fence => (true, fence(name)),
            Step::Count(cursor) => (false, Operation::CountPrefix { name: name.into(), cursor }),
            Step::Decide => {
                (true, Operation::Catalog(Box::new(declaration.decision(name, silent))))
            }
        };
        let group = visit.group;
        // The answer may come before the number is known here: it is the next one given out.
        declaration.asked.insert(self.gateway.next + 1, visit);
        self.request(now, group, (Owner::Declaration(name.into()), write, operation), out);
    }

    /// The drop of a keyspace does not wait for this group, now or later.
    pub(crate) fn count_as_closed(&mut self, now: Now, group: GroupId, out: &mut Effects<Node>) {
        let mut asked = None;
        for it in self.gateway.declarations.values_mut().filter(|it| it.is_drop) {
            it.ahead.retain(|visit| visit.group != group);
            let closes = |visit: &Visit| (visit.group, visit.step) == (group, Step::Close);
            asked = asked.or(it.asked.iter().find(|(_, it)| closes(it)).map(|(number, _)| *number));
        }
        if let Some(number) = asked {
            self.resolve(now, number, Outcome::Done(Vec::new()), out);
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
        let Some(visit) = declaration.asked.get(&number).cloned() else {
            return; // Of an earlier attempt.
        };
        let next = match (visit.step, outcome) {
            (Step::Close | Step::Tell, Outcome::Done(_)) => None,
            (Step::Fence, Outcome::Done(_)) => Some(Step::Count(0)),
            (Step::Count(_), Outcome::Done(replies)) => {
                let [Reply::Int(count), Reply::Bulk(digits), ..] = &replies[..] else {
                    return; // Not a count: nothing is concluded from it, and the next leader asks again.
                };
                if *count != 0 {
                    declaration.found.get_or_insert((visit.keyspace.clone(), 0)).1 +=
                        count.unsigned_abs();
                }
                // The count goes on to the end, so that the refusal names it.
                text(digits).parse().ok().filter(|cursor| *cursor != 0).map(Step::Count)
            }
            (Step::Decide, Outcome::Done(_)) => {
                // The catalog has moved; or it had no nodes for a new `default`, and is asked again.
                if declaration.is_drop {
                    self.gateway.declarations.remove(name);
                }
                return;
            }
            // Nothing of this waits in its group; and what was not done is done anew.
            (
                step,
                Outcome::Waits | Outcome::Stale(_) | Outcome::Forgotten | Outcome::NotLeader(_),
            ) => Some(step),
        };
        declaration.asked.remove(&number);
        match next {
            Some(step) => self.visit(now, name, Visit { step, ..visit }, out),
            None => self.begin_visits(now, name, out),
        }
    }
}
