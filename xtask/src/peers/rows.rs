//! What is compared with what, and what was asked of it (issue 4, "Fast"; its "must" column is that of
//! shared/reference/baselines.md section 6).

use super::load::Load::{self, Away, Bench, Get, Mixed, Put};
use super::load::Sample;
use std::collections::BTreeMap;

/// Ours, and what it is measured beside: a system, [`LIMITS`] or [`ITSELF`].
pub(crate) type Pair = (&'static str, &'static str);

/// F + R.
pub(crate) const LIMITS: &str = "limits";
/// The same system, asked at its leader.
const ITSELF: &str = "itself";

/// Everything measured, in the order of repeats.
#[derive(Default)]
pub(crate) struct Figures {
    /// The p99 of a commit of our log, and of a bare sync.
    pub(crate) logs: Vec<(f64, f64)>,
    /// Pairs that did not come through a repeat, and why: their rows have fewer quotients, or are left out.
    pub(crate) failed: Vec<(Pair, String)>,
    samples: BTreeMap<(Pair, Load), Vec<[Sample; 2]>>,
}

impl Figures {
    pub(crate) fn add(&mut self, pair: Pair, load: Load, both: [Sample; 2]) {
        self.samples.entry((pair, load)).or_default().push(both);
    }

    /// All that a system has shown, beside whichever.
    pub(crate) fn of(&self, system: &str) -> BTreeMap<Load, Vec<Sample>> {
        let mut found: BTreeMap<Load, Vec<Sample>> = BTreeMap::new();
        for (((ours, theirs), load), all) in &self.samples {
            if let Some(side) = [*ours, *theirs].iter().position(|name| *name == system) {
                found.entry(*load).or_default().extend(all.iter().map(|both| both[side]));
            }
        }
        found
    }
}

/// Which way is better.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Better {
    More,
    Less,
}

/// Which figure is compared.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Figure {
    Throughput,
    P50,
    P99,
    Processor,
}

/// The quotients of two figures that were taken together, repeat by repeat.
pub(crate) struct Ratio {
    pub(crate) name: String,
    pub(crate) better: Better,
    pub(crate) quotients: Vec<f64>,
    pub(crate) must: Option<f64>,
    pub(crate) goal: Option<f64>,
}

/// What is compared, then the must and the goal.
type Row = (Pair, Load, Figure, f64, f64);

/// Told, not asked.
const FREE: f64 = 0.0;

/// A pair gets its loads in this order: reads find what writes before them left.
const ROWS: &[Row] = {
    use Figure::{P50, P99, Processor, Throughput};
    &[
        (("atoll", "etcd"), Put(1), Throughput, 1.8, 2.4),
        (("atoll", "etcd"), Put(16), Throughput, 4.5, 6.5),
        (("atoll", "etcd"), Put(64), Throughput, 5.0, 7.0),
        (("atoll", "etcd"), Put(256), Throughput, 5.0, 6.5),
        (("atoll-grpc", "etcd"), Put(64), Throughput, 2.0, 3.5),
        (("atoll", "redis-wait"), Put(1), Throughput, 1.0, 1.2),
        (("atoll", "redis-wait"), Put(16), Throughput, 1.5, 2.0),
        (("atoll", "redis-wait"), Put(64), Throughput, 1.5, 2.0),
        (("atoll", "redis-wait"), Put(256), Throughput, 1.7, 2.2),
        (("atoll", "redis-always"), Put(64), Throughput, 0.6, 0.8),
        (("atoll", "zookeeper"), Put(64), Throughput, 5.0, 7.0),
        (("atoll", "nats"), Put(64), Throughput, 1.8, 2.5),
        (("atoll", "etcd"), Get(64), Throughput, 6.0, 7.0),
        (("atoll", "etcd"), Mixed(16), Throughput, FREE, FREE),
        (("atoll-lease", "etcd"), Get(64), Throughput, 6.0, 9.0),
        (("atoll", "redis-cluster"), Bench("set", 16), Throughput, 0.6, 0.85),
        (("atoll-lease", "redis-cluster"), Bench("get", 16), Throughput, 1.5, 2.0),
        (("atoll", "redis-cluster"), Bench("get", 16), Throughput, FREE, FREE),
        (("atoll-lease", "redis-memory"), Bench("get", 1), Throughput, 0.85, 0.9),
        (("atoll", "redis-memory"), Bench("get", 1), Throughput, FREE, FREE),
        (("atoll", "etcd"), Put(1), P99, FREE, 0.5),
        (("atoll", "etcd"), Put(16), P99, FREE, 0.5),
        (("atoll", "etcd"), Put(64), P99, FREE, 0.5),
        (("atoll", "etcd"), Put(256), P99, FREE, 0.5),
        (("atoll", LIMITS), Put(1), P50, 1.8, 1.4),
        (("atoll", LIMITS), Put(1), P99, 4.0, 2.7),
        (("atoll", LIMITS), Put(16), P99, 7.0, 4.5),
        (("atoll", LIMITS), Put(64), P99, 18.0, 12.0),
        (("atoll", ITSELF), Away(64), Processor, FREE, 1.6),
        (("atoll", "floor"), Put(1), Throughput, FREE, FREE),
        (("atoll", "floor"), Put(16), Throughput, FREE, FREE),
        (("atoll", "floor"), Put(64), Throughput, FREE, FREE),
        (("atoll", "floor"), Put(256), Throughput, FREE, FREE),
        (("atoll", "floor"), Bench("set", 16), Throughput, FREE, FREE),
        (("atoll", "floor"), Bench("get", 16), Throughput, FREE, FREE),
        (("atoll", "floor"), Put(16), P99, FREE, FREE),
        // Ratios to peers differ more between machines than between builds.
        (("atoll", "earlier"), Put(1), Throughput, FREE, FREE),
        (("atoll", "earlier"), Put(16), Throughput, FREE, FREE),
        (("atoll", "earlier"), Put(256), Throughput, FREE, FREE),
        (("atoll", "earlier"), Bench("set", 16), Throughput, FREE, FREE),
        (("atoll", "earlier"), Put(1), P99, FREE, FREE),
        (("atoll", "earlier"), Put(16), P99, FREE, FREE),
        (("atoll-lease", "earlier-lease"), Bench("get", 16), Throughput, FREE, FREE),
        // Whether the machine allows what is asked of ours.
        (("floor", LIMITS), Put(16), P99, FREE, FREE),
        (("floor", "redis-cluster"), Bench("set", 16), Throughput, FREE, FREE),
        (("canned", "redis-cluster"), Bench("get", 16), Throughput, FREE, FREE),
    ]
};

/// Each once, in the order of their first coming.
fn distinct<T: PartialEq>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for one in all {
        if !found.contains(&one) {
            found.push(one);
        }
    }
    found
}

/// Who is measured beside whom.
pub(crate) fn pairs() -> Vec<Pair> {
    distinct(ROWS.iter().map(|(pair, ..)| *pair))
}

/// What those two are asked.
pub(crate) fn loads(pair: Pair) -> impl Iterator<Item = Load> {
    distinct(ROWS.iter().filter(|row| row.0 == pair).map(|row| row.1)).into_iter()
}

fn name(((ours, theirs), load, figure, ..): Row) -> String {
    let manner = match ours {
        "atoll-lease" => " (lease)",
        "atoll-grpc" => " (etcd's gRPC)",
        "floor" => ", *of the bare lower bound*",
        "canned" => ", *of a server that does nothing*",
        _ => "",
    };
    let figure = match figure {
        Figure::Throughput => "throughput",
        Figure::P50 => "p50",
        Figure::P99 => "p99",
        Figure::Processor => "servers' processor time",
    };
    let theirs = match theirs {
        "etcd" => "etcd, 3 nodes",
        "redis-wait" => "Redis 1+2 always, WAIT 1",
        "redis-always" => "one Redis, always",
        "redis-memory" => "Redis in memory",
        "redis-cluster" => "3 Redis masters in memory",
        "zookeeper" => "ZooKeeper, 3 nodes",
        "nats" => "NATS KV R3 (does not sync)",
        "floor" => "the bare lower bound",
        "earlier" | "earlier-lease" => "the earlier build",
        LIMITS => "(F + R)",
        ITSELF => "at the leader",
        other => other,
    };
    format!("{load}{manner}: {figure} / {theirs}")
}

fn ratio(row @ (pair, load, figure, must, goal): Row, figures: &Figures) -> Option<Ratio> {
    let of = |sample: &Sample| match figure {
        Figure::Throughput => sample.per_second,
        Figure::P50 => sample.p50,
        Figure::P99 => sample.p99,
        Figure::Processor => sample.servers,
    };
    let quotient = |[ours, theirs]: &[Sample; 2]| {
        of(ours) / if pair.1 == LIMITS { theirs.sync + theirs.round_trip } else { of(theirs) }
    };
    let quotients = figures.samples.get(&(pair, load))?.iter().map(quotient).collect();
    let better = if figure == Figure::Throughput { Better::More } else { Better::Less };
    let [must, goal] = [must, goal].map(|asked| (asked > FREE).then_some(asked));
    Some(Ratio { name: name(row), better, quotients, must, goal })
}

/// Every ratio whose figures are there.
pub(crate) fn ratios(figures: &Figures) -> Vec<Ratio> {
    let log = Ratio {
        name: "the log alone, 64 entries a batch: p99 / that of a bare sync".into(),
        better: Better::Less,
        quotients: figures.logs.iter().map(|(log, bare)| log / bare).collect(),
        must: Some(2.0),
        goal: Some(1.5),
    };
    [log].into_iter().chain(ROWS.iter().filter_map(|row| ratio(*row, figures))).collect()
}
