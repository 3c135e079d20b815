//! Keys that get other owners while everything else happens: what a catalog says, and who has heard of it.

use crate::{Config, Members};
use protocol::{NodeId, NodeSet, Prng};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::vec::Vec;

/// What each replica has heard last: with that it starts again.
pub(super) type Heard = Rc<RefCell<BTreeMap<NodeId, Members>>>;

#[derive(Clone, Debug)]
pub(super) struct Catalog {
    all: NodeSet,
    pub owners: NodeSet,
    /// Who is to own keys, and whose.
    pub move_underway: Option<(NodeId, NodeId)>,
    pub heard: Heard,
    /// How many moves were given up.
    pub cancels: u64,
}

impl Catalog {
    pub(super) fn new(owners: &NodeSet, all: &NodeSet) -> Catalog {
        let (owners, all) = (owners.clone(), all.clone());
        let catalog =
            Catalog { all, owners, move_underway: None, heard: Heard::default(), cancels: 0 };
        let first = catalog.all.iter().map(|id| (id, catalog.members())).collect();
        *catalog.heard.borrow_mut() = first;
        catalog
    }

    /// As it is now.
    pub(super) fn members(&self) -> Members {
        let learner = self.move_underway.map(|(to, _)| to);
        let keeps = |id: &NodeId| self.owners.contains(*id) || learner == Some(*id);
        let others = self.all.iter().filter(|id| !keeps(id)).collect();
        Members { owners: self.owners.clone(), learner, others, leaves: false, gives: false }
    }

    /// A replica starts, with what it has heard last.
    pub(super) fn configure(heard: &Heard, id: NodeId) -> Config {
        let Members { owners, learner, others, .. } = heard.borrow()[&id].clone();
        Config { learner, ..Config::new(id, owners, others) }
    }

    /// Somebody else is to own keys; or, now and then, not after all.
    pub(super) fn announce(&mut self, prng: &mut Prng) {
        if self.move_underway.take_if(|_| prng.chance(1, 12)).is_some() {
            self.cancels += 1;
            return;
        }
        let others: Vec<NodeId> = self.all.iter().filter(|id| !self.owners.contains(*id)).collect();
        if self.move_underway.is_none() && !others.is_empty() {
            let owners: Vec<NodeId> = self.owners.iter().collect();
            self.move_underway = Some((*prng.pick(&others), *prng.pick(&owners)));
        }
    }

    /// The new owner knows all that the others do.
    pub(super) fn end(&mut self) {
        let (to, from) = self.move_underway.take().expect("it was announced");
        self.owners.remove(from);
        self.owners.insert(to);
    }
}
