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
    /// Of its configuration, if it numbers them. One number is left out after each, for a joint one.
    epoch: Option<u64>,
    pub heard: Heard,
    /// How many moves were given up.
    pub cancels: u64,
}

impl Catalog {
    pub(super) fn new(owners: &NodeSet, all: &NodeSet, numbers: bool) -> Catalog {
        let (owners, all, epoch) = (owners.clone(), all.clone(), numbers.then_some(0));
        let heard = Heard::default();
        let catalog = Catalog { all, owners, move_underway: None, epoch, heard, cancels: 0 };
        let first = catalog.all.iter().map(|id| (id, catalog.members())).collect();
        *catalog.heard.borrow_mut() = first;
        catalog
    }

    /// As it is now.
    pub(super) fn members(&self) -> Members {
        let learner = self.move_underway.map(|(to, _)| to);
        let keeps = |id: &NodeId| self.owners.contains(*id) || learner == Some(*id);
        let others = self.all.iter().filter(|id| !keeps(id)).collect();
        let (epoch, owners) = (self.epoch.unwrap_or(0), self.owners.clone());
        Members { epoch, owners, learner, others, ..Members::default() }
    }

    /// What comes between the move that is under way and its end, if anything does.
    pub(super) fn joint(&self) -> Option<Members> {
        let (epoch, (_, from)) = self.epoch.zip(self.move_underway)?;
        Some(Members { epoch: epoch + 1, replaced: Some(from), ..self.members() })
    }

    fn changed(&mut self) {
        self.epoch = self.epoch.map(|epoch| epoch + 2);
    }

    /// A replica starts, with what it has heard last.
    pub(super) fn configure(heard: &Heard, id: NodeId) -> Config {
        Config::new(id, NodeSet::new(), NodeSet::new()).among(heard.borrow()[&id].clone())
    }

    /// Somebody else is to own keys; or, now and then, not after all.
    pub(super) fn announce(&mut self, prng: &mut Prng) {
        if self.move_underway.take_if(|_| prng.chance(1, 12)).is_some() {
            self.cancels += 1;
            return self.changed();
        }
        let others: Vec<NodeId> = self.all.iter().filter(|id| !self.owners.contains(*id)).collect();
        if self.move_underway.is_none() && !others.is_empty() {
            let owners: Vec<NodeId> = self.owners.iter().collect();
            self.move_underway = Some((*prng.pick(&others), *prng.pick(&owners)));
            self.changed();
        }
    }

    /// The new owner knows all that the others do.
    pub(super) fn end(&mut self) {
        let (to, from) = self.move_underway.take().expect("it was announced");
        self.owners.remove(from);
        self.owners.insert(to);
        self.changed();
    }
}
