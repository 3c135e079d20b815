//! The kinds of campaigns.

use swarm::{Options, Profile, REQUIRED, Workload, quorums};

/// What must have happened in a campaign about nodes that come and go, beside all else.
const MEMBERS: [&str; 2] = ["nodes invited", "nodes struck out"];

/// What the seeds are about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Worlds {
    /// Whatever each of them draws.
    #[default]
    Drawn,
    /// Nodes that come and go, keyspaces that move, partitions that are split and merged: all in each seed.
    Members,
    /// One replica of each partition of `default` is a witness; even seeds are as `Members`, odd ones as drawn.
    Witnesses,
    /// What no seed draws: keys in bulk, in every fourth seed collections; in every fifteenth, messages are damaged.
    Large,
    /// An operator has replicas rebuilt; every third seed is as `Members`.
    Rebuilds,
    /// One takes backups and restores them.
    Backups,
    /// Bits flip in logs, and damaged replicas are replaced.
    Rot,
    /// Logs are scrubbed, and what is found damaged is written anew.
    Misreads,
    /// Links carry little.
    Narrow,
    /// Disks stall together.
    Stalls,
    /// Nodes sleep through elections.
    Sleepy,
    /// Nodes cannot keep up.
    Starved,
    /// Clients give up soon.
    Hasty,
    /// Workers wait for elements, and other clients use all else.
    Queues,
    /// Zones, a ceiling of memory, nodes that are replaced.
    Cramped,
    /// Operators give orders that come late.
    Orders,
    /// Nodes are struck just as they take a rare step.
    Ambushed,
    /// Several of those at once, under any profile.
    Crossed,
    /// Keyspaces over quorums.
    Quorums,
}

impl Worlds {
    const NAMED: [(Worlds, &str); 18] = [
        (Worlds::Members, "--members"),
        (Worlds::Witnesses, "--witnesses"),
        (Worlds::Large, "--large"),
        (Worlds::Rebuilds, "--rebuilds"),
        (Worlds::Backups, "--backups"),
        (Worlds::Rot, "--rot"),
        (Worlds::Misreads, "--misreads"),
        (Worlds::Narrow, "--narrow"),
        (Worlds::Stalls, "--stalls"),
        (Worlds::Sleepy, "--sleepy"),
        (Worlds::Starved, "--starved"),
        (Worlds::Hasty, "--hasty"),
        (Worlds::Queues, "--queues"),
        (Worlds::Cramped, "--cramped"),
        (Worlds::Orders, "--orders"),
        (Worlds::Ambushed, "--ambushed"),
        (Worlds::Crossed, "--crossed"),
        (Worlds::Quorums, "--quorums"),
    ];

    pub(super) fn named(word: &str) -> Option<Worlds> {
        Worlds::NAMED.iter().find(|(_, name)| *name == word).map(|(worlds, _)| *worlds)
    }

    pub(super) fn argument(self) -> Option<&'static str> {
        Worlds::NAMED.iter().find(|(worlds, _)| *worlds == self).map(|(_, name)| *name)
    }

    pub(super) fn options(self, seed: u64) -> Options {
        match self {
            Worlds::Rot => return Options::rot(seed),
            Worlds::Misreads => return Options::misreads(seed),
            Worlds::Narrow => return Options::narrow(seed),
            Worlds::Stalls => return Options::stalls(seed),
            Worlds::Sleepy => return Options::sleepy(seed),
            Worlds::Starved => return Options::starved(seed),
            Worlds::Hasty => return Options::hasty(seed),
            Worlds::Queues => return Options::queues(seed),
            Worlds::Cramped => return Options::cramped(seed),
            Worlds::Orders => return Options::orders(seed),
            Worlds::Ambushed => return Options::ambushed(seed),
            Worlds::Crossed => return Options::crossed(seed),
            Worlds::Backups => return Options::backups(seed),
            _ => {}
        }
        if self == Worlds::Large {
            let workload = if seed % 4 == 3 { Workload::Collections } else { Workload::Bulk };
            let profile = (seed % 15 == 14).then_some(Profile::Damaged);
            return Options { workload: Some(workload), profile, ..Options::default() };
        }
        let witness_replica = self == Worlds::Witnesses;
        let rebuilds = self == Worlds::Rebuilds;
        let some = witness_replica && seed.is_multiple_of(2) || rebuilds && seed.is_multiple_of(3);
        let always = (self == Worlds::Members || some).then_some(true);
        Options {
            moves: always,
            joins: always,
            cuts: always,
            witness_replica,
            rebuilds,
            ..Options::default()
        }
    }

    /// What must have happened, else it was not tested.
    pub(super) fn required(self) -> Vec<&'static str> {
        match self {
            Worlds::Drawn => REQUIRED.to_vec(),
            Worlds::Members => {
                // None does where nodes come and go.
                let all = REQUIRED.into_iter().chain(MEMBERS);
                all.filter(|name| *name != "links that stay cut").collect()
            }
            Worlds::Witnesses => {
                [&REQUIRED[..], &MEMBERS, &["elections won by a witness"]].concat()
            }
            Worlds::Large => {
                // Its workloads have none.
                let all = REQUIRED.into_iter().chain(["damaged messages dropped"]);
                all.filter(|name| *name != "watched transactions executed").collect()
            }
            Worlds::Rebuilds => [&REQUIRED[..], &MEMBERS, &["replicas rebuilt"]].concat(),
            Worlds::Rot => {
                [&MEMBERS[..], &["logs damaged", "nodes repaired", "snapshots installed"]].concat()
            }
            Worlds::Misreads => {
                [&MEMBERS[..], &["segments vacated", "crashes amid vacating", "answered no space"]]
                    .concat()
            }
            Worlds::Backups => [
                &MEMBERS[..],
                &["backups compared", "restores compared", "pieces restored together"],
            ]
            .concat(),
            Worlds::Stalls => [&MEMBERS[..], &["refused for stalled disks"]].concat(),
            Worlds::Sleepy => [&MEMBERS[..], &["pauses", "clogs"]].concat(),
            Worlds::Starved => {
                [&MEMBERS[..], &["nodes found starved", "ticks of abdicating nodes"]].concat()
            }
            Worlds::Hasty => [&MEMBERS[..], &["answered unknown"]].concat(),
            Worlds::Queues => {
                [&MEMBERS[..], &["answered unblocked", "copies invalidated"]].concat()
            }
            Worlds::Cramped => [&MEMBERS[..], &["answered no memory", "nodes replaced"]].concat(),
            Worlds::Orders => {
                [&MEMBERS[..], &["orders obeyed", "orders of unknown outcome"]].concat()
            }
            Worlds::Ambushed => [&MEMBERS[..], &["ambushes"]].concat(),
            Worlds::Narrow => [&MEMBERS[..], &["snapshots installed"]].concat(),
            Worlds::Crossed => {
                use Worlds::*;
                let all = [
                    Witnesses, Rebuilds, Rot, Misreads, Backups, Stalls, Starved, Queues, Cramped,
                    Orders, Ambushed,
                ];
                all.into_iter().flat_map(Worlds::required).collect()
            }
            Worlds::Quorums => quorums::REQUIRED.to_vec(),
        }
    }
}
