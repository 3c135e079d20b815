//! What each kind of line of a replay file holds.

use crate::sim::words::{FaultWords, Name, NtpWords, Span, SpreadWords};
use node::Detector;
use serde::{Deserialize, Serialize};
use sim::{Fault, Ntp, Spread};
use swarm::{Profile, Workload};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RunLine {
    pub(super) profile: Name<Profile>,
    pub(super) workload: Name<Workload>,
    pub(super) length: Span,
    pub(super) witness: bool,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) uneven: bool,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) ambush: bool,
    /// Whether every second client lets replicas of its node answer its reads.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) read_here: bool,
    /// Links that are cut when all else is healed, from one node to another.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) stay_cut: Vec<(u64, u64)>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Network {
    #[serde(with = "SpreadWords")]
    pub(super) delay: Spread,
    pub(super) loss_ppm: u64,
    pub(super) duplicate_ppm: u64,
    pub(super) reorder_ppm: u64,
    pub(super) late_ppm: u64,
    /// Messages that one link holds back at most.
    pub(super) held: usize,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Disks {
    #[serde(with = "SpreadWords")]
    pub(super) sync: Spread,
    pub(super) fail_ppm: u64,
    #[serde(with = "SpreadWords")]
    pub(super) restart: Spread,
    pub(super) segment_bytes: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Clocks {
    pub(super) drift_ppm: u64,
    pub(super) skew: Span,
    pub(super) wall_error: Span,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) ntp: Option<NtpLine>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct NtpLine(#[serde(with = "NtpWords")] pub(super) Ntp);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Nodes {
    pub(super) count: u64,
    /// How many of them found the cluster, if others are to join it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) founders: Option<u64>,
    #[serde(with = "SpreadWords")]
    pub(super) turn: Spread,
    #[serde(with = "SpreadWords")]
    pub(super) detect: Spread,
    pub(super) inbox: usize,
    /// How many inputs a turn takes, if not as many as usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) batch: Option<usize>,
    pub(super) request_timeout: Span,
    pub(super) election: (Span, Span),
    pub(super) heartbeat: Span,
    /// With how many timers a node is crowded, if not as usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) crowd: Option<usize>,
    /// Whether nodes listen to each other, by a fixed timeout or by phi; else SWIM says who answers.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) fixed_timeout: bool,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) phi: bool,
    /// `pipeline-order = "key"`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) by_key: bool,
    /// After how long a silent node is given up, if ever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) replace_after: Option<Span>,
    pub(super) max_value: usize,
    pub(super) snapshot_bytes: u64,
    pub(super) chunk_bytes: usize,
    #[serde(default)]
    pub(super) transfer_rate: u64,
    /// Ranges split beyond so many bytes or commands a second, and merge below so many bytes; 0: never.
    #[serde(default, skip_serializing_if = "never")]
    pub(super) sizes: (u64, u64, u64),
    pub(super) misses: (u64, u64),
    /// Where the keys are, if not in memory: on disk, with so many bytes of memory for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) on_disk: Option<u64>,
    /// The ceiling, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) memory: Option<u64>,
    /// Whether reads of `default` are by lease, with the bound that the clocks keep to.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) leases: bool,
    /// How many partitions `default` has, if more than one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) partitions: Option<u64>,
}

impl Nodes {
    pub(super) fn detector(&self) -> Detector {
        match (self.fixed_timeout, self.phi) {
            (true, _) => Detector::Heartbeat,
            (false, true) => Detector::Phi,
            (false, false) => Detector::Swim,
        }
    }

    /// The field that no cluster can have so, and what is expected of it.
    pub(super) fn impossible(&self) -> Option<(&'static str, &'static str)> {
        let wrong = [
            (!(1..=64).contains(&self.count), "count", "1 to 64 nodes"),
            (
                self.founders.is_some_and(|founders| !(1..=self.count).contains(&founders)),
                "founders",
                "1 to as many as there are nodes",
            ),
            (self.inbox == 0, "inbox", "1 at least"),
            (self.batch == Some(0), "batch", "1 at least"),
            (self.heartbeat.0.is_zero(), "heartbeat", "a time that is not zero"),
            (self.election.0.0.is_zero(), "election", "times that are not zero"),
            (self.election.0.0 > self.election.1.0, "election", "the shorter time first"),
            (self.chunk_bytes == 0, "chunk_bytes", "1 at least"),
            (self.misses.1 == 0, "misses", "a share such as [1,4]"),
        ];
        wrong.into_iter().find(|(wrong, ..)| *wrong).map(|(_, field, expected)| (field, expected))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FaultLine {
    pub(super) at: Span,
    #[serde(with = "FaultWords")]
    pub(super) what: Fault,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RequestLine {
    pub(super) at: Span,
    pub(super) client: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) db: u64,
    pub(super) ask: Vec<String>,
}

fn never(sizes: &(u64, u64, u64)) -> bool {
    *sizes == (0, 0, 0)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}
