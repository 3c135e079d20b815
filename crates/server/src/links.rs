//! A link to each of the other nodes, where the core says that it listens.

use crate::greeting::{Identity, Known};
use crate::outbound::Outbound;
use crate::peer;
use crate::tls::Tls;
use node::{Neighbours, Request};
use protocol::{Host, Protocol};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use stdx::{NodeId, Prng};
use tokio::sync::Notify;
use tokio::task::AbortHandle;

/// The links that this node dials, and who may dial it.
#[derive(Debug)]
pub(crate) struct Links {
    pub(crate) identity: Rc<Identity>,
    pub(crate) tls: Option<Rc<Tls>>,
    pub(crate) verdicts: Rc<Verdicts>,
    rng: Prng,
    all: RefCell<BTreeMap<NodeId, Link>>,
    /// Numbers below this one were given out.
    next: Cell<u64>,
    /// The newest link that each peer dialed; told when a newer one takes over, or when it is a peer no more.
    inbound: RefCell<BTreeMap<NodeId, Rc<Notify>>>,
}

/// What peers that are dialed say of this node.
#[derive(Debug, Default)]
pub(crate) struct Verdicts {
    pub(crate) dismissed: Notify,
    pub(crate) unwanted: Notify,
    pub(crate) former: Notify,
}

impl Verdicts {
    /// The next, as the core is told of it.
    pub(crate) async fn next(&self) -> Request {
        tokio::select! {
            () = self.dismissed.notified() => Request::Dismissed,
            () = self.unwanted.notified() => Request::Unwanted,
            () = self.former.notified() => Request::Former,
        }
    }
}

#[derive(Debug)]
struct Link {
    address: String,
    to: Rc<Outbound>,
    /// None while its address is not known.
    dialer: Option<AbortHandle>,
}

impl Drop for Link {
    fn drop(&mut self) {
        if let Some(dialer) = &self.dialer {
            dialer.abort();
        }
        self.to.disconnected();
    }
}

impl Links {
    pub(crate) fn new(identity: Identity, tls: Option<Rc<Tls>>, rng: Prng) -> Links {
        let (verdicts, inbound) = (Rc::default(), RefCell::default());
        let (identity, all, next) = (Rc::new(identity), RefCell::default(), Cell::default());
        Links { identity, tls, verdicts, rng, all, next, inbound }
    }

    /// These are the others from now on. Links to nodes that are where they were stay as they are.
    pub(crate) fn follow(&self, neighbours: Neighbours) {
        self.identity.learn(neighbours.cluster);
        self.next.set(neighbours.next);
        self.inbound.borrow_mut().retain(|node, link| {
            let stays = neighbours.nodes.contains_key(node);
            if !stays {
                link.notify_one(); // It dials anew, and is told why.
            }
            stays
        });
        let mut all = self.all.borrow_mut();
        all.retain(|node, link| neighbours.nodes.get(node) == Some(&link.address));
        for (node, address) in neighbours.nodes {
            all.entry(node).or_insert_with(|| self.link(node, address));
        }
    }

    fn link(&self, node: NodeId, address: String) -> Link {
        let to = Rc::new(Outbound::new(node));
        let dialer = (!address.is_empty()).then(|| {
            let identity = (Rc::clone(&self.identity), self.tls.clone());
            let rng = self.rng.fork(node.0);
            let to = (Rc::clone(&to), Rc::clone(&self.verdicts));
            let dialer = peer::dial(address.clone(), to, identity, rng);
            tokio::task::spawn_local(dialer).abort_handle()
        });
        Link { address, to, dialer }
    }

    /// Whether this node's cluster is surely founded: it has a number, or no other founder to wait for. Else the word
    /// of one with a wrong list of founders could stop those with the right one.
    pub(crate) fn is_established(&self) -> bool {
        self.identity.has_number() || self.all.borrow().is_empty()
    }

    /// For how many seconds a link may carry nothing. A node speaks to each other at least once in a tenth of a second
    /// for each that there is, or in 0.8 s (`node::peers::often`).
    pub(crate) fn patience(&self) -> usize {
        10 + self.all.borrow().len() / 10
    }

    /// What is known of a number.
    pub(crate) fn known(&self, node: NodeId) -> Known {
        match self.to(node) {
            Some(_) => Known::Peer,
            None if node.0 < self.next.get() => Known::Struck,
            None => Known::Nobody,
        }
    }

    /// A peer has dialed: what tells its link to end. The one before it ends now.
    pub(crate) fn dialed_by(&self, from: NodeId) -> Rc<Notify> {
        let ends = Rc::new(Notify::new());
        if let Some(older) = self.inbound.borrow_mut().insert(from, Rc::clone(&ends)) {
            older.notify_one();
        }
        self.to(from).inspect(|link| link.is_back.notify_one());
        ends
    }

    /// The link to a node, if that is one of the others.
    pub(crate) fn to(&self, node: NodeId) -> Option<Rc<Outbound>> {
        self.all.borrow().get(&node).map(|link| Rc::clone(&link.to))
    }

    /// Lets the core know how far each has come.
    pub(crate) fn tell<P: Protocol>(&self, host: &mut Host<P>) {
        host.tell_links(self.all.borrow().iter().map(|(node, link)| (*node, link.to.progress())));
    }

    /// All of them.
    pub(crate) fn all(&self) -> Vec<Rc<Outbound>> {
        self.all.borrow().values().map(|link| Rc::clone(&link.to)).collect()
    }
}
