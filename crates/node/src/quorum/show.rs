//! KEYSPACE SHOW of a keyspace over quorums.

use super::offer;
use super::served::Core;
use crate::catalog::{Keyspace, Partition, listed};
use crate::contract::{QuorumMode, Replication};
use crate::state::Node;
use leaderless::Leaderless;
use stdx::Duration;
use wire::resp::Reply;

/// `R=1: 0ms 41.3%, 1ms 2.5%, ... after an acknowledgement, by 1200 writes through this node`; of several partitions
/// each counts by its writes.
fn stale_reads(cores: &[&Leaderless], answers: usize) -> String {
    let figures: Vec<_> = cores.iter().map(|core| core.misses(answers)).collect();
    let writes: u64 = figures.iter().map(|(_, writes)| writes).sum();
    let moments = figures.first().map_or(&[][..], |(misses, _)| misses);
    let one = |(nth, (after, _)): (usize, &(Duration, f64))| {
        let missed = figures.iter().map(|(misses, writes)| misses[nth].1 * *writes as f64);
        let miss = missed.sum::<f64>() / writes.max(1) as f64;
        format!("{}ms {:.1}%", after.as_millis(), miss * 100.0)
    };
    let all: Vec<String> = moments.iter().enumerate().map(one).collect();
    format!(
        "R={answers}: {} after an acknowledgement, by {writes} writes through this node",
        all.join(", ")
    )
}

type Rows = Vec<(String, Reply)>;

impl Node {
    /// What it promises, what that means, and how much of it is here, or of one partition of it; none if it is not over
    /// quorums.
    pub(crate) fn show_quorum(
        &self,
        keyspace: &Keyspace,
        partition: Option<&Partition>,
    ) -> Option<Rows> {
        let replication = keyspace.contract.replication;
        let quorums = match replication {
            Replication::Quorum { n, r, w, mode } => {
                let sloppy = "; while owners are cut off others stand in, and it promises neither";
                let sloppy = if mode == QuorumMode::Sloppy { sloppy } else { "" };
                format!("{}{sloppy}", overlaps(n, r, w))
            }
            Replication::Abd { n, r, w } => overlaps(n, r, w),
            _ => return None,
        };
        let shown = partition.map_or(&keyspace.partitions[..], core::slice::from_ref);
        let on = |it: &Partition| Reply::bulk(listed(it.serving(), " "));
        let mut rows: Rows = match shown {
            [one] => vec![("owners".into(), on(one))],
            all => vec![("partitions".into(), Reply::int(all.len()))],
        };
        let moving = shown.iter().filter(|it| shown.len() == 1 || it.move_underway().is_some());
        let moving = moving.filter_map(|it| {
            let sent = it.move_underway().and(self.told_of(it.group));
            Some(self.owners_progress(it)? + &sent.map_or(String::new(), |it| format!(", {it}")))
        });
        rows.extend(moving.map(|text| ("move".into(), Reply::bulk(text))));
        rows.push(("quorums".into(), Reply::bulk(quorums)));
        rows.extend(offer::listed(replication).map(|(name, all)| (name.into(), Reply::bulk(all))));
        let cores = shown.iter().filter_map(|it| self.quorums.members.get(&it.group));
        rows.extend(here(replication, cores.map(|it| &it.core)));
        if let [_, _, ..] = shown {
            rows.extend(shown.iter().map(|it| (it.name.clone(), on(it))));
        }
        Some(rows)
    }
}

fn overlaps(n: u16, r: u16, w: u16) -> String {
    let overlap = |sum: u16, what: &str| {
        let is = if sum > n { ">" } else { "<=" };
        let so = if sum > n { "meet" } else { "may miss each other" };
        format!("{sum} {is} N={n}: {what} {so}")
    };
    let (reads, writes) = (overlap(r + w, "reads and writes"), overlap(2 * w, "two writes"));
    format!("R+W={reads}; 2W={writes}")
}

/// How much is here, of all these partitions.
fn here<'a>(replication: Replication, cores: impl Iterator<Item = &'a Core>) -> Rows {
    let row = |name: &str, count: usize| (name.into(), Reply::int(count));
    let (mut versions, mut held, mut deleted) = (Vec::new(), 0, 0);
    for core in cores {
        match core {
            Core::Versions(core) => versions.push(core),
            Core::Registers(core) => {
                held += core.registers().count();
                deleted += core.registers().filter(|(_, held)| held.value.is_none()).count();
            }
        }
    }
    let Replication::Quorum { r, .. } = replication else {
        return vec![row("keys_here", held - deleted), row("tombstones_here", deleted)];
    };
    let sum = |of: fn(&Leaderless) -> usize| versions.iter().map(|core| of(core)).sum::<usize>();
    vec![
        ("stale_reads".into(), Reply::bulk(stale_reads(&versions, r.into()))),
        row("keys_here", sum(|core| core.counts().keys - core.counts().tombstones)),
        row("tombstones_here", sum(|core| core.counts().tombstones)),
        row("hints_here", sum(|core| core.counts().hints)),
        row("beaten_here", sum(|core| usize::try_from(core.beaten().0).unwrap_or(usize::MAX))),
    ]
}
