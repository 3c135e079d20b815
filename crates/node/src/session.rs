//! Exactly once: what a retried proposal is answered without being executed again (Ongaro's thesis, 6.3).
//!
//! Part of a group's replicated state: changed by log entries only, kept in snapshots, the same on all replicas.

use crate::group::Asker;
use crate::proposal::{Outcome, Session};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use stdx::{NodeId, Numbered};
use wire::resp::Reply;
use wire::wire_struct;

/// The life of a gateway that was struck out. No node lives it (`absent`).
pub(crate) const LAST_LIFE: u64 = u64::MAX;

/// The window of each gateway's requests. Apart: a map takes room for eleven at once, in each of thousands of groups.
/// Shared: each round of scripts begins with a copy, and changes few.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Sessions(BTreeMap<NodeId, Rc<Window>>);

/// One gateway's life: the outcomes since its oldest write that is still open.
#[derive(Clone, Debug, Default, PartialEq)]
struct Window {
    life: u64,
    low_water: u64,
    outcomes: Numbered<u64, Remembered>,
}

wire_struct!(Window { life, low_water, outcomes });

/// An outcome. It stays until its gateway writes to the group again, which it does for no other reason only if
/// much is kept.
#[derive(Clone, Debug, PartialEq)]
enum Remembered {
    /// So many times OK.
    Oks(usize),
    Other(Outcome),
}

impl Remembered {
    fn of(outcome: &Outcome) -> Remembered {
        match outcome {
            Outcome::Done(all) if all.iter().all(|it| *it == Reply::ok()) => {
                Remembered::Oks(all.len())
            }
            other => Remembered::Other(other.clone()),
        }
    }

    fn outcome(&self) -> Outcome {
        match self {
            Remembered::Oks(count) => Outcome::Done(vec![Reply::ok(); *count]),
            Remembered::Other(outcome) => outcome.clone(),
        }
    }
}

impl wire::Wire for Remembered {
    fn encode(&self, out: &mut Vec<u8>) {
        self.outcome().encode(out);
    }
    fn decode(from: &mut wire::Reader<'_>) -> Result<Remembered, wire::WireError> {
        Outcome::decode(from).map(|it| Remembered::of(&it))
    }
}

impl wire::Wire for Sessions {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
    fn decode(from: &mut wire::Reader<'_>) -> Result<Sessions, wire::WireError> {
        BTreeMap::decode(from).map(Sessions)
    }
}

impl Sessions {
    /// Whether the request must be executed now, or what it was answered before.
    ///
    /// A request of an older life, or below the low-water mark, must not be executed: its gateway has told its
    /// client that the outcome is unknown, or is gone.
    pub(crate) fn admit(&mut self, session: &Session) -> Result<(), Outcome> {
        let window = Rc::make_mut(self.0.entry(session.node).or_default());
        if session.life < window.life {
            return Err(Outcome::Forgotten);
        }
        if session.life > window.life {
            *window = Window { life: session.life, ..Window::default() };
        }
        if session.low_water > window.low_water {
            window.low_water = session.low_water;
            window.outcomes.remove_below(session.low_water);
        }
        if session.sequence < window.low_water {
            return Err(Outcome::Forgotten);
        }
        window.outcomes.get(&session.sequence).map(Remembered::outcome).map_or(Ok(()), Err)
    }

    /// Remembers the outcome of a request that `admit` let through.
    pub(crate) fn remember(&mut self, session: &Session, outcome: &Outcome) {
        let window = Rc::make_mut(self.0.get_mut(&session.node).expect("admitted a moment ago"));
        assert_eq!(window.life, session.life, "remembering for another life");
        let before = window.outcomes.insert(session.sequence, Remembered::of(outcome));
        assert!(before.is_none(), "request {} executed twice", session.sequence);
    }

    /// Whether a request was executed, and no low-water mark has passed it.
    pub(crate) fn holds(&self, Asker { node, life, number }: Asker) -> bool {
        self.0.get(&node).is_some_and(|it| it.life == life && it.outcomes.contains_key(&number))
    }

    /// The gateways that have written here, and may again.
    pub(crate) fn gateways(&self) -> impl Iterator<Item = NodeId> {
        self.0.iter().filter(|(_, window)| window.life < LAST_LIFE).map(|(node, _)| *node)
    }

    /// The gateway has given these up: one that arrives only now is not executed.
    pub(crate) fn forgo(&mut self, session: &Session, numbers: &[u64]) {
        let Some(window) = self.0.get_mut(&session.node).map(Rc::make_mut) else { return };
        let others = numbers.iter().filter(|number| **number != session.sequence);
        for number in others.filter(|number| **number >= window.low_water) {
            if !window.outcomes.contains_key(number) {
                window.outcomes.insert(*number, Remembered::of(&Outcome::Forgotten));
            }
        }
    }

    /// Every window holds only what its gateway may still ask about.
    pub(crate) fn check(&self) {
        for window in self.0.values() {
            if let Some(first) = window.outcomes.keys().next() {
                assert!(*first >= window.low_water, "outcome below the low-water mark");
            }
        }
    }
}
