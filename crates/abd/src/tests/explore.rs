//! Every schedule of a small world in which the keys go to other owners: one write, and reads that begin when they
//! like. Once the write was acknowledged, or read, no read that begins misses it.

use crate::{Abd, Change, Config, Configuration, Output, Request};
use protocol::{Mutant, NodeId, NodeSet, Planted};
use sim::explore::{End, Limits, Model, Scope, Seen, Sometimes, View, explore};
use std::collections::BTreeMap;
use std::string::String;
use std::time::Duration;
use std::vec::Vec;

/// Who keeps the keys first, and who in the next epoch.
struct Owners {
    before: NodeSet,
    after: NodeSet,
    planted: Planted,
}

/// What an onlooker remembers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Told {
    /// Somebody knows of the write.
    known: bool,
    /// Reads on their way, and whether they must find it.
    reads: BTreeMap<(NodeId, u64), bool>,
}

const WRITE: u64 = 1000;

impl Model for Owners {
    type Core = Abd;
    type Ghost = Told;

    fn nodes(&self) -> NodeSet {
        self.before.iter().chain(self.after.iter()).collect()
    }

    fn config(&self, id: NodeId) -> Config {
        Config {
            id,
            life: 1,
            configuration: Configuration { epoch: 0, owners: self.before.clone() },
            answers: 1,
            acks: 1,
            patience: Duration::from_millis(100),
            give_up: Duration::from_secs(3600),
            spare_log: 1 << 30,
            chunk_bytes: 1 << 20,
            sequence: 0,
            fetch_rate: 0,
            planted: self.planted,
        }
    }

    fn ghost(&self) -> Told {
        Told::default()
    }

    fn opening(&self) -> Vec<(NodeId, Request)> {
        let (from, to) = (self.before.clone(), self.after.clone());
        let change = Request::Change(Change { epoch: 1, from, to });
        let writer = self.after.iter().next().expect("an owner");
        let (key, value) = (b"k".as_slice().into(), Some(b"v".as_slice().into()));
        let write = Request::Write { context: WRITE, key, value };
        self.after.iter().map(|id| (id, change.clone())).chain([(writer, write)]).collect()
    }

    /// Whoever sees that the epoch may open has the catalog open it, and hears so; others hear of it when they ask.
    fn requests(&self, _: NodeId, core: &Abd, asked: u32) -> Vec<Request> {
        if core.prepared().is_some() {
            let owners = self.after.clone();
            return std::vec![Request::Opened(Configuration { epoch: 1, owners })];
        }
        std::vec![Request::Read { context: u64::from(asked), key: b"k".as_slice().into() }]
    }

    fn watch(&self, told: &mut Told, node: NodeId, seen: &Seen<'_, Abd>) -> Result<(), String> {
        match seen {
            Seen::Asked(Request::Read { context, .. }) => {
                told.reads.insert((node, *context), told.known);
            }
            Seen::Output(Output::Written { .. }, _) => told.known = true,
            Seen::Output(Output::Read { context, value, .. }, _) => {
                let must = told.reads.remove(&(node, *context));
                if must == Some(true) && value.is_none() {
                    return Err("a read that began after the write was known misses it".into());
                }
                told.known |= value.is_some();
            }
            Seen::Crashed => told.reads.retain(|(at, _), _| *at != node),
            Seen::Asked(_) | Seen::Output(..) | Seen::Restarted(_) => {}
        }
        Ok(())
    }

    fn invariant(&self, _: &View<'_, Owners>) -> Result<(), String> {
        Ok(())
    }

    fn marks(&self) -> Vec<Sometimes<Owners>> {
        let opened = |view: &View<'_, Owners>| {
            view.cores().any(|(_, core)| core.is_some_and(|core| core.epoch() > 0))
        };
        std::vec![
            ("the write is known", |view| view.ghost().known),
            ("the next epoch is open", opened),
        ]
    }
}

fn one(id: u64) -> NodeSet {
    [NodeId(id)].into_iter().collect()
}

/// From one owner to another: two requests and a crash, at any time and in any order.
fn end(planted: Planted) -> End {
    let world = Owners { before: one(1), after: one(2), planted };
    let scope = Scope {
        slow_disk: true,
        idle_steps: false,
        requests: Some(2),
        timeouts: Some(0),
        crashes: Some(1),
        ..Scope::calm()
    };
    let report = explore(&world, &scope, &Limits::states(1_000_000), &mut |_| false);
    let unseen = report.marks.iter().find(|mark| mark.depth.is_none());
    assert!(unseen.is_none() || matches!(report.end, End::Violated(_)), "{unseen:?}");
    report.end
}

#[test]
fn no_schedule_of_a_change_loses_a_write() {
    let found = end(Planted::NONE);
    assert!(matches!(found, End::Exhausted), "{found:?}");
    for mutant in [Mutant::OpenUnsealed, Mutant::ForgetSeal] {
        let found = end(Planted::one(mutant));
        assert!(matches!(found, End::Violated(_)), "{mutant:?} hides: {found:?}");
    }
}
