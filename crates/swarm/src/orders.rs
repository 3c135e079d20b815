//! Operators who give orders about the same users and library through different nodes, and do not wait long; and what
//! is promised of those (docs/decisions/2027-01-08-orders.md).
//!
//! Each order sets its subject as a whole. So a catalog shows what the last one left, and that is no order that was
//! refused, nor one that had ended, as done or as unknown, when another was given that the catalog has obeyed since.

use crate::client::{Refusal, refusal};
use crate::haste::hasten;
use crate::options::Options;
use crate::plan::Request;
use crate::run::Run;
use crate::setup::{Draw, ms};
use crate::workload::args;
use data::script::Library;
use node::{CATALOG_GROUP, Catalog};
use sim::Fault;
use std::collections::BTreeMap;
use stdx::{Duration, NodeId, Prng};
use wire::resp::{Args, Reply};

/// Their numbers among the clients; even, for who is odd may read from replicas.
const OPERATORS: [u64; 4] = [70, 72, 74, 76];
const USER: &str = "ann";
const LIBRARY: &str = "lib";

impl Options {
    /// The worlds of [`Options::rot`], with such operators and any profile.
    pub fn orders(seed: u64) -> Options {
        Options { profile: None, orders: true, ..Options::rot(seed) }
    }
}

/// Some orders leave a version of their own, which shows whose it is. The others may find nothing to change.
pub(crate) fn requests(draw: &Draw, mut prng: Prng) -> Vec<Request> {
    let gap = ms(20 << prng.below(5));
    let (common, deletes) = (*prng.pick(&[2, 5, 7]), prng.chance(1, 2));
    let mut all = Vec::new();
    for client in OPERATORS {
        let mut at = ms(200) + prng.span(Duration::ZERO, gap);
        while at < draw.setup.length {
            let version = if prng.chance(common, 8) { 0 } else { all.len() + 1 };
            let commands = vec![order(version, deletes, &mut prng)];
            all.push(Request { at, client, db: 0, commands });
            at += prng.span(gap / 4, gap);
        }
    }
    hasten(&mut all, &mut prng);
    all
}

fn order(version: usize, deletes: bool, prng: &mut Prng) -> Args {
    let line = |line: String| line.split(' ').collect();
    match prng.below(if deletes { 12 } else { 8 }) {
        0..4 => line(format!("ACL SETUSER {USER} reset ~{version}")),
        8..10 => line(format!("ACL DELUSER {USER}")),
        10 => line(format!("FUNCTION DELETE {LIBRARY}")),
        11 => line("FUNCTION FLUSH".into()),
        _ => {
            let code = format!(
                "#!lua name={LIBRARY}\nredis.register_function('v{version}',function()end)"
            );
            args(&[b"FUNCTION", b"LOAD", b"REPLACE", code.as_bytes()])
        }
    }
}

/// One node after the other hears all, and is heard late: its orders come when others have been obeyed.
pub(crate) fn delays(draw: &Draw, mut prng: Prng) -> Vec<(Duration, Fault)> {
    let (nodes, timeout) = (draw.setup.world.nodes, draw.setup.node.election.1);
    let (mut all, mut until) = (Vec::new(), ms(400));
    loop {
        let from = until + prng.span(timeout, timeout * 3);
        until = from + prng.span(timeout / 4, timeout * 2);
        if until >= draw.setup.length {
            return all;
        }
        let node = NodeId(prng.range(1, nodes));
        for peer in (1..=nodes).map(NodeId).filter(|peer| *peer != node) {
            all.extend([(from, Fault::Clog(node, peer)), (until, Fault::Release(node, peer))]);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    User,
    Library,
}

/// What a subject is like; `None` if it is not there.
type Version = Option<u64>;

fn version_in(text: &str) -> Version {
    text.matches(|it: char| it.is_ascii_digit()).collect::<String>().parse().ok()
}

impl Subject {
    fn version(self, catalog: &Catalog) -> Version {
        match self {
            Subject::User => version_in(&catalog.user(USER)?.line(USER)),
            Subject::Library => version_in(catalog.libraries().get(LIBRARY)?.functions().next()?),
        }
    }
}

/// What a command orders.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Order {
    subject: Subject,
    leaves: Version,
    /// Its place among those about the subject, and its gateway; once it is given.
    given: Option<(usize, NodeId)>,
}

impl Order {
    pub(crate) fn of(args: &Args) -> Option<Order> {
        let words: Vec<&str> =
            args.iter().map(|it| str::from_utf8(it).ok()).collect::<Option<_>>()?;
        let (subject, leaves) = match words[..] {
            ["ACL", "SETUSER", USER, "reset", keys] => (Subject::User, Some(version_in(keys)?)),
            ["ACL", "DELUSER", USER] => (Subject::User, None),
            ["FUNCTION", "DELETE", LIBRARY] | ["FUNCTION", "FLUSH"] => (Subject::Library, None),
            ["FUNCTION", "LOAD", "REPLACE", code] => {
                let (_, it) = Library::load(code.as_bytes()).ok().filter(|it| it.0 == LIBRARY)?;
                (Subject::Library, Some(version_in(it.functions().next()?)?))
            }
            _ => return None,
        };
        Some(Order { subject, leaves, given: None })
    }
}

#[derive(Debug)]
struct Given {
    leaves: Version,
    /// How many orders had been given when this one was answered.
    ended: Option<usize>,
    /// No catalog of this epoch or a later one owes anything to it.
    void: u64,
}

/// Of one subject.
#[derive(Debug)]
struct Book {
    /// The first stands for how the cluster was founded.
    given: Vec<Given>,
    /// What catalogs showed, by their epochs; and how many orders had been given when the first did.
    shown: BTreeMap<u64, (Version, usize)>,
}

impl Default for Book {
    fn default() -> Book {
        let founding = Given { leaves: None, ended: Some(1), void: u64::MAX };
        Book { given: vec![founding], shown: BTreeMap::new() }
    }
}

/// What was ordered, answered and seen.
#[derive(Debug, Default)]
pub(crate) struct Orders(BTreeMap<Subject, Book>);

impl Orders {
    pub(crate) fn give(&mut self, order: &mut Order, gateway: NodeId) {
        let given = &mut self.0.entry(order.subject).or_default().given;
        order.given = Some((given.len(), gateway));
        given.push(Given { leaves: order.leaves, ended: None, void: u64::MAX });
    }

    /// Some order must account for each thing that was seen.
    pub(crate) fn judge(&self) -> Result<(), String> {
        for (subject, Book { given, shown }) in &self.0 {
            for (epoch, (version, count)) in shown {
                if !given[..*count].iter().rev().any(|it| it.leaves == *version && it.void > *epoch)
                {
                    return Err(format!(
                        "{subject:?} has version {version:?} in epoch {epoch}: each order for that was refused or \
                         overruled"
                    ));
                }
            }
        }
        Ok(())
    }
}

impl Run<'_> {
    fn catalog_of(&self, node: NodeId) -> Option<&Catalog> {
        self.world.core(node)?.group(CATALOG_GROUP)?.machine.as_catalog()
    }

    /// A gateway says that an order is done only when its own catalog has obeyed it.
    pub(crate) fn order_answered(&mut self, order: Order, reply: &Reply) -> Result<(), String> {
        let (nth, gateway) = order.given.expect("what is answered was given");
        let epoch = self.catalog_of(gateway).map_or(u64::MAX, |it| it.epoch);
        let Book { given, shown } = self.orders.0.entry(order.subject).or_default();
        // One that finds nothing to do need not begin an epoch, and does not account for what was seen before it.
        let before = shown.iter().rev().find(|(_, (_, count))| *count <= nth);
        let epoch = epoch.max(before.map_or(0, |(epoch, _)| epoch + 1));
        given[nth].ended = Some(given.len());
        match reply {
            Reply::Error(text) if refusal(text)? == Refusal::Unknown => {
                self.counters.add("orders of unknown outcome", 1);
            }
            Reply::Error(_) => given[nth].void = 0,
            _ => {
                self.counters.add("orders obeyed", 1);
                let overruled = given.iter_mut().filter(|it| it.ended.is_some_and(|at| at <= nth));
                overruled.for_each(|it| it.void = it.void.min(epoch));
            }
        }
        Ok(())
    }

    /// Notes what the catalogs show.
    pub(crate) fn watch_orders(&mut self) {
        let mut books = std::mem::take(&mut self.orders.0);
        for (subject, Book { given, shown }) in &mut books {
            for catalog in self.world.ids().filter_map(|node| self.catalog_of(node)) {
                shown
                    .entry(catalog.epoch)
                    .or_insert_with(|| (subject.version(catalog), given.len()));
            }
        }
        self.orders.0 = books;
    }
}
