//! Faults that come by a schedule of their own, not by a nemesis.

use crate::setup::{Profile, Setup};
use sim::{Fault, Spread};
use stdx::{Duration, NodeId, Prng};

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Power cuts: when, and for how long.
pub(crate) fn power(
    profile: Profile,
    length: Duration,
    prng: &mut Prng,
) -> Vec<(Duration, Duration)> {
    if profile != Profile::Power {
        return Vec::new();
    }
    let mut cuts = Vec::new();
    let mut at = ms(prng.range(600, 2_500));
    while at + ms(600) < length {
        let off = ms(prng.range(10, 300));
        cuts.push((at, off));
        // Some come in quick succession: what the first tore must not be read after the second.
        let soon = prng.chance(1, 2);
        let gap = if soon { prng.range(50, 900) } else { prng.range(900, 3_000) };
        at = at + off + ms(gap);
    }
    cuts
}

/// The nodes in some order.
fn shuffled(nodes: u64, prng: &mut Prng) -> Vec<NodeId> {
    let mut left: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    (0..nodes).map(|_| left.swap_remove(prng.index(left.len()))).collect()
}

/// A node is put back on a copy made in this life, between two, or in the last. With it, the one that is late would be
/// a majority without what the one that is away has seen acknowledged.
pub(crate) fn restored(nodes: u64, prng: &mut Prng) -> Vec<(Duration, Fault)> {
    let [back, late, away] = shuffled(nodes, prng)[..] else { return Vec::new() };
    let copied = ms(prng.range(1_500, 2_000));
    let gone = copied + ms(prng.range(1_000, 1_600));
    let mut all = vec![(copied, Fault::CopyDisk(back))];
    let restart = match prng.below(3) {
        0 => None,
        // A crash falls within the next 50 ms.
        1 => Some((copied.saturating_sub(ms(60)), copied + ms(10))),
        _ => Some((copied + ms(10), copied + ms(100))),
    };
    if let Some((down, up)) = restart {
        all.extend([(down, Fault::Crash(back)), (up, Fault::Restart(back))]);
    }
    let pause = ms(prng.range(50, 400));
    let lasts = pause + ms(prng.range(0, 300));
    all.push((gone.saturating_sub(pause), Fault::Pause(late, lasts)));
    all.push((gone, Fault::PutBack(back)));
    let off = gone.saturating_sub(ms(prng.range(0, 60)));
    all.extend([
        (off, Fault::Crash(away)),
        (off + ms(prng.range(500, 1_500)), Fault::Restart(away)),
    ]);
    all
}

/// Each node starts once more, and is then a newer version.
pub(crate) fn upgrades(nodes: u64, prng: &mut Prng) -> Vec<(Duration, Fault)> {
    let mut at = ms(1_000);
    let mut all = Vec::new();
    for node in shuffled(nodes, prng) {
        // A crash falls within the next 50 ms.
        let up = at + ms(prng.range(60, 300));
        all.extend([(at, Fault::Crash(node)), (up, Fault::Restart(node))]);
        at = up + ms(prng.range(200, 800));
    }
    all
}

/// The links to one node carry little, or those from it, or all: from a fraction of what is sent to a few times that.
pub(crate) fn narrow_links(nodes: u64, prng: &mut Prng) -> Vec<Fault> {
    let (node, shape, rate) = (prng.range(1, nodes), prng.index(4), 1 << prng.range(12, 17));
    let links = (1..=nodes).flat_map(|from| (1..=nodes).map(move |to| (from, to)));
    links
        .filter(|(from, to)| from != to && [*to, *to, *from, node][shape] == node)
        .map(|(from, to)| Fault::NarrowLink(NodeId(from), NodeId(to), rate))
        .collect()
}

/// The same faults, amid links that are narrow until the end.
pub(crate) fn narrowed(
    faults: Vec<(Duration, Fault)>,
    nodes: u64,
    prng: &mut Prng,
) -> Vec<(Duration, Fault)> {
    lasting(faults, Duration::ZERO, &narrow_links(nodes, prng))
}

/// The same faults; and `from` then on others, which nothing heals before the end.
pub(crate) fn lasting(
    faults: Vec<(Duration, Fault)>,
    from: Duration,
    others: &[Fault],
) -> Vec<(Duration, Fault)> {
    let begin = |at| others.iter().map(move |fault| (at, fault.clone()));
    let mut all: Vec<_> = begin(from).collect();
    for (at, fault) in faults {
        let heals = fault == Fault::Heal && at >= from;
        all.push((at, fault));
        all.extend(begin(at).filter(|_| heals));
    }
    all.sort_by_key(|(at, _)| *at);
    all
}

/// Again and again most disks stall together, as on shared storage: for a part of an election timeout, or for many.
pub(crate) fn stalls(setup: &Setup, prng: &mut Prng) -> Vec<(Duration, Fault)> {
    let timeout = setup.node.election.1;
    let (mut faults, mut at) = (Vec::new(), Duration::ZERO);
    let long = timeout * 6 + setup.node.request_timeout * 2;
    while at < setup.length {
        at += prng.span(timeout, timeout * 8);
        let sync = *prng.pick(&[timeout / 2, timeout * 2, timeout * 6, long]);
        let lasts = prng.span(timeout, timeout * 4);
        if at + lasts + sync > setup.length {
            continue;
        }
        let usual = setup.world.disk.sync;
        let slow = Spread { min: sync * 3 / 4, max: sync, slow: sync, ..usual };
        for node in (1..=setup.world.nodes).filter(|_| prng.chance(4, 5)).map(NodeId) {
            faults.extend([
                (at, Fault::SlowDisk(node, slow)),
                (at + lasts, Fault::SlowDisk(node, usual)),
            ]);
        }
        if prng.chance(1, 4) {
            // Whatever was said before it was durable is then forgotten by all at once.
            faults.push((at + lasts, Fault::PowerOff));
            let back = at + lasts + sync / 2;
            faults.extend((1..=setup.world.nodes).map(|node| (back, Fault::Restart(NodeId(node)))));
        }
        at += lasts + sync;
    }
    faults
}
