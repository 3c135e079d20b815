//! Tiny histories, of which every order is tried.

use super::*;
use crate::Bytes;
use crate::txn::{Fate, Op, Txn, Value, ValueId};
use std::collections::BTreeSet;
use stdx::Prng;

/// Histories of each kind.
const SEEDS: u64 = 10_000;

/// Who happened, and everything that can be asked of an order of them.
struct Twin<'h> {
    history: &'h Transactions,
}

/// What keys hold; registers as lists whose last element counts.
type State = BTreeMap<KeyId, Vec<ValueId>>;

fn write_of(op: &Op) -> Option<(KeyId, ValueId)> {
    match *op {
        Op::Append { key, value } | Op::Write { key, value } => Some((key, value)),
        _ => None,
    }
}

impl Twin<'_> {
    /// What a read says it saw is what there is.
    fn sees(&self, state: &State, op: &Op) -> bool {
        let held = state.get(&op.key()).map_or(&[][..], |held| held);
        match *op {
            Op::Read { value: Some(value), .. } => {
                held.last().copied().unwrap_or(ValueId::NIL) == value
            }
            Op::ReadList { elements: Some(all), .. } => held == self.history.elements(all),
            _ => true,
        }
    }

    /// Runs a transaction; whether it saw what there was.
    fn run(&self, state: &mut State, txn: usize) -> bool {
        self.history.ops(txn).iter().all(|op| {
            if let Some((key, value)) = write_of(op) {
                state.entry(key).or_default().push(value);
            }
            self.sees(state, op)
        })
    }

    /// Every choice of those of unknown fate, with all that committed.
    fn worlds(&self) -> Vec<Vec<usize>> {
        let fated = |fate| {
            (0..self.history.txns.len()).filter(move |txn| self.history.txns[*txn].fate == fate)
        };
        let unknown: Vec<usize> = fated(Fate::Unknown).collect();
        let choices = 0..1_u32 << unknown.len();
        let world = |choice: u32| {
            let chosen = unknown.iter().enumerate().filter(move |(i, _)| choice >> i & 1 == 1);
            fated(Fate::Committed).chain(chosen.map(|(_, txn)| *txn)).collect()
        };
        choices.map(world).collect()
    }

    /// Whether some order of some world is good.
    fn some_order(&self, good: &dyn Fn(&[usize]) -> bool) -> bool {
        self.worlds().into_iter().any(|world| permutations(&world, &mut Vec::new(), good))
    }

    fn serial(&self, process: bool, time: bool) -> bool {
        self.some_order(&|order| {
            let mut state = State::new();
            let before = |a: usize, b: usize| {
                let [first, second] = [a, b].map(|txn| &self.history.txns[txn]);
                let known = first.fate == Fate::Committed;
                let same = known && first.process == second.process && a < b;
                process && same || time && first.returned < second.invoked
            };
            let ordered =
                (0..order.len()).all(|i| (i + 1..order.len()).all(|j| !before(order[j], order[i])));
            ordered && order.iter().all(|txn| self.run(&mut state, *txn))
        })
    }

    /// Snapshots and commits, every interleaving.
    fn snapshot(&self) -> bool {
        self.worlds().into_iter().any(|world| self.moments(&world, &State::new(), &mut Vec::new()))
    }

    /// `done`: who started and with what writes by others since, or `None` once committed.
    fn moments(
        &self,
        world: &[usize],
        state: &State,
        done: &mut Vec<(usize, Option<BTreeSet<KeyId>>)>,
    ) -> bool {
        if done.len() == world.len() && done.iter().all(|(_, open)| open.is_none()) {
            return true;
        }
        for txn in world {
            if done.iter().any(|(other, _)| other == txn) {
                continue;
            }
            if self.run(&mut state.clone(), *txn) {
                done.push((*txn, Some(BTreeSet::new())));
                if self.moments(world, state, done) {
                    return true;
                }
                done.pop();
            }
        }
        for at in 0..done.len() {
            let (txn, Some(taken)) = done[at].clone() else { continue };
            let writes: Vec<_> = self.history.ops(txn).iter().filter_map(write_of).collect();
            if writes.iter().any(|(key, _)| taken.contains(key)) {
                continue;
            }
            let (mut after, mut others) = (state.clone(), done.clone());
            for (key, value) in writes {
                after.entry(key).or_default().push(value);
                others.iter_mut().filter_map(|(_, open)| open.as_mut()).for_each(|open| {
                    open.insert(key);
                });
            }
            others[at].1 = None;
            if self.moments(world, &after, &mut others) {
                return true;
            }
        }
        false
    }

    /// PL-2: an order of transactions from which the versions of all keys come, in which each reads only from
    /// those before it, and only what they left behind.
    fn committed(&self) -> bool {
        self.some_order(&|order| {
            let mut state = State::new();
            // How long each key was after each transaction.
            let mut ends: BTreeMap<KeyId, Vec<(usize, usize)>> = BTreeMap::new();
            for (at, txn) in order.iter().enumerate() {
                for (key, value) in self.history.ops(*txn).iter().filter_map(write_of) {
                    let held = state.entry(key).or_default();
                    held.push(value);
                    ends.entry(key).or_default().push((at, held.len()));
                }
            }
            let nothing = (Vec::new(), Vec::new());
            order.iter().enumerate().all(|(at, txn)| {
                let mut own = BTreeSet::new();
                let mut touched = BTreeSet::new();
                self.history.ops(*txn).iter().all(|op| {
                    let key = op.key();
                    if let Some((key, value)) = write_of(op) {
                        own.insert((key, value));
                        touched.insert(key);
                        return true;
                    }
                    let external = touched.insert(key);
                    let (held, ends) = match (state.get(&key), ends.get(&key)) {
                        (Some(held), Some(ends)) => (held, ends),
                        _ => (&nothing.0, &nothing.1),
                    };
                    // Who wrote the element at a place, and whether it was the last of its transaction there.
                    let writer = |place: usize| {
                        let (who, _) = ends[place];
                        (who, ends.get(place + 1).is_none_or(|(next, _)| *next != who))
                    };
                    let from = |place: usize| {
                        let (who, last) = writer(place);
                        who < at && last || !external && who == at
                    };
                    match *op {
                        Op::Read { value: Some(value), .. }
                            if external && value != ValueId::NIL =>
                        {
                            held.iter().position(|other| *other == value).is_some_and(from)
                        }
                        Op::ReadList { elements: Some(all), .. } => {
                            let all = self.history.elements(all);
                            let before = |place: usize| {
                                let (who, _) = writer(place);
                                who < at || !external && who == at
                            };
                            held.starts_with(all)
                                && (0..all.len()).all(before)
                                && (!external || all.is_empty() || from(all.len() - 1))
                        }
                        _ => true,
                    }
                })
            })
        })
    }

    /// PL-1: an order of transactions from which the versions of all lists come; what failed may be seen in between.
    fn uncommitted(&self) -> bool {
        let aborted: BTreeSet<(KeyId, ValueId)> = (0..self.history.txns.len())
            .filter(|txn| self.history.txns[*txn].fate == Fate::Aborted)
            .flat_map(|txn| self.history.ops(txn).iter().filter_map(write_of))
            .collect();
        self.some_order(&|order| {
            let mut state = State::new();
            for (key, value) in
                order.iter().flat_map(|txn| self.history.ops(*txn).iter().filter_map(write_of))
            {
                state.entry(key).or_default().push(value);
            }
            order.iter().flat_map(|txn| self.history.ops(*txn)).all(|op| match *op {
                Op::ReadList { key, elements: Some(all) } => {
                    let all = self.history.elements(all);
                    let unique: BTreeSet<_> = all.iter().collect();
                    let clean: Vec<_> =
                        all.iter().filter(|v| !aborted.contains(&(key, **v))).copied().collect();
                    let held = state.get(&key).map_or(&[][..], |held| held);
                    unique.len() == all.len() && held.starts_with(&clean)
                }
                _ => true,
            })
        })
    }
}

fn permutations(left: &[usize], order: &mut Vec<usize>, good: &dyn Fn(&[usize]) -> bool) -> bool {
    if left.is_empty() {
        return good(order);
    }
    (0..left.len()).any(|at| {
        let mut rest = left.to_vec();
        order.push(rest.remove(at));
        let found = permutations(&rest, order, good);
        order.pop();
        found
    })
}

/// What a random history is made of.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shape {
    pub(super) lists: bool,
    pub(super) txns: usize,
    pub(super) keys: u64,
    pub(super) ops: u64,
    /// Of a hundred reads so many see what they should not.
    pub(super) wrong: u64,
    /// Of a hundred transactions so many fail or are unknown.
    pub(super) fates: u64,
}

/// Transactions that mostly run one after the other, with times that overlap.
pub(super) fn random(prng: &mut Prng, shape: Shape) -> Transactions {
    let mut history = Transactions::new();
    let names: Vec<KeyId> =
        (0..shape.keys).map(|key| history.key(&Bytes::from(format!("{key}").as_bytes()))).collect();
    let mut state: BTreeMap<KeyId, Vec<ValueId>> = BTreeMap::new();
    let mut past: Vec<(KeyId, Vec<ValueId>)> = Vec::new();
    let (mut next, mut free) = (1, [0_u64; 3]);
    for line in 1..=shape.txns {
        let process = prng.index(3);
        let chance = prng.below(100);
        let fate = match chance {
            c if c < shape.fates / 2 => Fate::Aborted,
            c if c < shape.fates => Fate::Unknown,
            _ => Fate::Committed,
        };
        let lost = fate == Fate::Aborted || fate == Fate::Unknown && prng.chance(1, 3);
        let mut after = state.clone();
        let mut ops = Vec::new();
        for _ in 0..prng.range(1, shape.ops) {
            let key = *prng.pick(&names);
            if prng.chance(1, 2) {
                let value = history.value(&Value::Int(next));
                next += 1;
                after.entry(key).or_default().push(value);
                past.push((key, after[&key].clone()));
                let append = Op::Append { key, value };
                ops.push(if shape.lists { append } else { Op::Write { key, value } });
                continue;
            }
            let mut seen = after.get(&key).cloned().unwrap_or_default();
            if prng.chance(shape.wrong, 100) {
                let other: Vec<_> = past.iter().filter(|(of, _)| *of == key).collect();
                seen = match prng.below(6) {
                    0..=2 if !other.is_empty() => prng.pick(&other).1.clone(),
                    3 if !seen.is_empty() => seen[..prng.index(seen.len())].to_vec(),
                    4 if !seen.is_empty() => {
                        seen.remove(prng.index(seen.len()));
                        seen
                    }
                    _ => state.get(&key).cloned().unwrap_or_default(),
                };
            }
            let known = fate == Fate::Committed || prng.chance(1, 2);
            ops.push(if shape.lists {
                let elements = known.then(|| history.list(seen.iter().copied()));
                Op::ReadList { key, elements }
            } else {
                let value = seen.last().copied().unwrap_or(ValueId::NIL);
                Op::Read { key, value: known.then_some(value) }
            });
        }
        // What took effect is mostly there for those that come later.
        if !lost || prng.chance(shape.wrong, 100) {
            state = after;
        }
        let invoked =
            free[process].max(line as u64 * 4).saturating_sub(prng.below(5)).max(free[process]);
        let returned = invoked + prng.range(1, 9);
        free[process] = returned + 1;
        history.push(process as u64, (invoked, returned), fate, line as u32, ops);
    }
    history.sort();
    history
}

/// Compares one history with the twin: what was decided is right, and broken is what must be.
pub(super) fn compare(
    history: &Transactions,
    found: &BTreeMap<Level, Judgement>,
) -> Result<(), String> {
    let twin = Twin { history };
    for (level, judgement) in found.iter().filter(|(_, judgement)| judgement.is_decided()) {
        let truth = match level {
            Level::StrictSerializable => twin.serial(true, true),
            Level::Sequential => twin.serial(true, false),
            Level::Serializable | Level::RepeatableRead => twin.serial(false, false),
            Level::SnapshotIsolation => twin.snapshot(),
            Level::ReadCommitted => twin.committed(),
            Level::ReadUncommitted => twin.uncommitted(),
            Level::ReadAtomic => continue,
            other => panic!("nobody asked for {other}"),
        };
        if (*judgement == Judgement::Holds) != truth {
            return Err(format!("{level} is {truth}\n{}", shown(history, found)));
        }
    }
    if !found.contains_key(&Level::ReadCommitted) && !twin.committed() {
        return Err(format!("read committed is broken\n{}", shown(history, found)));
    }
    Ok(())
}

fn shown(history: &Transactions, found: &BTreeMap<Level, Judgement>) -> String {
    let line = |txn: usize| {
        let Txn { process, invoked, returned, .. } = history.txns[txn];
        format!("{process} {invoked}..{returned} {}\n", history.describe(txn))
    };
    let lines: String = (0..history.txns.len()).map(line).collect();
    format!("{lines}{found:#?}")
}

/// A random history of a seed.
pub(super) fn tiny(seed: u64, lists: bool) -> Transactions {
    let mut prng = Prng::new(seed);
    let wrong = *prng.pick(&[0, 5, 30, 80]);
    let fates = *prng.pick(&[0, 0, 30]);
    let txns = 2 + prng.index(4);
    random(&mut prng, Shape { lists, txns, keys: 1 + seed % 3, ops: 4, wrong, fates })
}

/// How often each level was left open, and how often each anomaly was found.
fn all_right(lists: bool, seeds: u64) -> (BTreeMap<Level, u32>, BTreeMap<&'static str, u32>) {
    let (mut open, mut broken) = (BTreeMap::new(), BTreeMap::new());
    for seed in 0..seeds {
        let history = tiny(seed, lists);
        let found = verdicts(&history, &Options::default());
        compare(&history, &found).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        for (level, judgement) in found {
            match judgement {
                Judgement::Fails(witness) => *broken.entry(witness.anomaly).or_default() += 1,
                Judgement::Holds => {}
                _ => *open.entry(level).or_default() += 1,
            }
        }
    }
    (open, broken)
}

#[test]
fn lists_are_judged_rightly_and_nearly_always() {
    let (open, broken) = all_right(true, SEEDS);
    let known = |level: &Level| !matches!(level, Level::SnapshotIsolation | Level::ReadUncommitted);
    assert!(!open.keys().any(known), "the graph of lists decides serializability: {open:?}");
    let snapshot = open.get(&Level::SnapshotIsolation).copied().unwrap_or(0);
    assert!(snapshot < 10, "{open:?}");
    assert!(broken.len() >= 15, "the histories have too little in them: {broken:?}");
}

#[test]
fn registers_are_judged_rightly_and_mostly() {
    let (open, broken) = all_right(false, SEEDS);
    let worst = open.values().max().copied().unwrap_or(0);
    assert!(u64::from(worst) < SEEDS / 200, "{open:?}");
    assert!(broken.len() >= 10, "the histories have too little in them: {broken:?}");
}
