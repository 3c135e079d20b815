//! A history in parts that can be judged apart (locality: Herlihy and Wing 1990, section 3.3): transactions that share
//! no key, also by way of others. The order of a process ties its transactions together as well, if it is asked for.

use super::compile::small;
use crate::names::Table;
use crate::planted::{self, Bug};
use crate::search::Precedence;
use crate::txn::{Fate, Transactions};
use std::collections::BTreeMap;

/// The numbers of the transactions that may have happened, part by part, ascending.
pub(super) fn parts(history: &Transactions, precedence: Precedence) -> Vec<Vec<usize>> {
    let mut sets = Sets { parent: (0..history.keys.len()).collect() };
    let mut processes: Table<u64, usize> = Table::default();
    let may = |number: &usize| history.txns[*number].may_have_happened();
    let numbers = || (0..history.txns.len()).filter(may);
    for number in numbers() {
        let mut keys = history.ops(number).iter().map(|op| op.key().0 as usize);
        let Some(first) = keys.next() else { continue };
        if !planted::is(Bug::KeysApart) {
            keys.for_each(|key| sets.join(first, key));
        }
        if precedence == Precedence::Process {
            let process = history.txns[number].process;
            let other = *processes.entry(process).or_insert(first);
            sets.join(first, other);
        }
    }
    let mut places = vec![usize::MAX; history.keys.len()];
    let mut parts: Vec<Vec<usize>> = Vec::new();
    for number in numbers() {
        let Some(op) = history.ops(number).first() else { continue };
        let root = sets.root(op.key().0 as usize);
        if places[root] == usize::MAX {
            places[root] = parts.len();
            parts.push(Vec::new());
        }
        parts[places[root]].push(number);
    }
    parts
}

/// A part, and the order that was found of those in it that matter.
pub(super) struct Ordered {
    pub(super) part: Vec<usize>,
    pub(super) order: Vec<usize>,
}

/// Takes out the parts whose orders by real time contradict each other, and answers their unions.
///
/// Locality rests on times that tell the order of a process, and they do not where it begins one transaction at the
/// instant at which another has returned. No order leads back in time, so the orders make one unless such steps close a
/// cycle with them. To join all keys that such steps connect would leave large histories undecided.
pub(super) fn tangled(history: &Transactions, all: &mut Vec<Ordered>) -> Vec<Vec<usize>> {
    let mut links = links(history, all);
    let mut sets = Sets { parent: (0..all.len()).collect() };
    let (mut path, mut on_path) = (Vec::new(), vec![false; links.len()]);
    for start in 0..links.len() {
        path.push(start);
        while let Some(last) = path.last().copied() {
            let next = links[last].before.iter_mut().find_map(Option::take);
            on_path[last] = next.is_some();
            match next.map(|next| next as usize) {
                None => _ = path.pop(),
                Some(next) if on_path[next] => {
                    let part = |number: usize| links[number].part.expect("it has a place") as usize;
                    let cycle = path.iter().rev().take_while(|number| **number != next);
                    cycle.for_each(|number| sets.join(part(next), part(*number)));
                }
                Some(next) => path.push(next),
            }
        }
    }
    let mut unions: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for at in 0..all.len() {
        let root = sets.root(at);
        if root != at {
            let union = unions.entry(root).or_default();
            union.append(&mut all[root].part);
            union.append(&mut all[at].part);
        }
    }
    all.retain(|it| !it.part.is_empty());
    unions.values_mut().for_each(|union| union.sort_unstable());
    unions.into_values().collect()
}

/// Where a transaction stands.
#[derive(Clone, Copy, Default)]
struct Link {
    /// None if it has no place in an order.
    part: Option<u32>,
    /// What comes right before it in that order; and in its process, where times do not tell.
    before: [Option<u32>; 2],
}

fn links(history: &Transactions, all: &[Ordered]) -> Vec<Link> {
    let mut links = vec![Link::default(); history.txns.len()];
    for (part, Ordered { order, .. }) in (0..).zip(all) {
        let mut last = None;
        for number in order {
            links[*number] =
                Link { part: Some(part), before: [last.replace(small(*number)), None] };
        }
    }
    let mut last: Table<u64, (u32, u64)> = Table::default();
    for ((number, txn), link) in (0..).zip(&history.txns).zip(&mut links) {
        let touched = last.get(&txn.process).filter(|(_, returned)| *returned >= txn.invoked);
        link.before[1] = touched.map(|(before, _)| *before);
        if txn.fate == Fate::Committed && link.part.is_some() {
            last.insert(txn.process, (number, txn.returned));
        }
    }
    links
}

/// Disjoint sets of keys, or of parts.
struct Sets {
    parent: Vec<usize>,
}

impl Sets {
    /// The representative; paths are halved on the way.
    fn root(&mut self, mut of: usize) -> usize {
        while self.parent[of] != of {
            self.parent[of] = self.parent[self.parent[of]];
            of = self.parent[of];
        }
        of
    }

    fn join(&mut self, one: usize, other: usize) {
        let (one, other) = (self.root(one), self.root(other));
        self.parent[one.max(other)] = one.min(other);
    }
}
