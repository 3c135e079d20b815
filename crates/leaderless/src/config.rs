//! What a replica is told when it starts.

use crate::Members;
use protocol::{Mutant, NodeId, NodeSet};
use stdx::{Duration, Planted};

/// What a replica is told when it starts.
#[derive(Clone, Debug)]
pub struct Config {
    /// This replica.
    pub id: NodeId,
    /// See [`crate::Members::epoch`].
    pub epoch: u64,
    /// The N that keep the data.
    pub owners: NodeSet,
    /// One that will be an owner soon (`members`).
    pub learner: Option<NodeId>,
    /// See [`crate::Members::replaced`].
    pub replaced: Option<NodeId>,
    /// The others. They coordinate, and keep hints for owners that are not there.
    pub others: NodeSet,
    /// See [`crate::Members::next`].
    pub next: u64,
    /// This replica will be gone soon: it takes no more hints.
    pub leaves: bool,
    /// See [`crate::Members::gives`].
    pub gives: bool,
    /// Whether the others stand in for owners that do not answer, in reads as well as in writes.
    pub sloppy: bool,
    /// Of concurrent versions the one with the latest stamp wins, a deletion included: whoever reads applies this, and
    /// a deletion takes with it what it has beaten.
    pub latest_wins: bool,
    /// How many replicas have a write when it is acknowledged, unless a request says otherwise.
    pub acks: usize,
    /// By how much reads may lag. Only where nobody stands in for owners.
    pub staleness: Option<Duration>,
    /// A read waits until as many owners as it asks have what it shows (`repair`). Only where nobody stands in for
    /// owners.
    pub repairs_first: bool,
    /// Who has not answered for so long is taken for absent, and others are asked. All but reads wait longer for one
    /// whose answers take longer ([`stdx::Patience`]).
    pub patience: Duration,
    /// An operation fails after this.
    pub give_up: Duration,
    /// Between two sweeps of anti-entropy; while nothing happens the pauses grow. Zero for none at all.
    pub sweep: Duration,
    /// A hint that is as old may go to any owner, not only to the one it is for.
    pub hint_age: Duration,
    /// Bytes of hints kept; more are refused.
    pub max_hints: usize,
    /// A write that would leave more versions standing side by side is refused.
    pub max_siblings: usize,
    /// About how many bytes of data one message of anti-entropy carries.
    pub chunk_bytes: usize,
    /// Anti-entropy fetches so many bytes of data a second at most. 0: as fast as it can.
    pub fetch_rate: u64,
    /// The log may outweigh what it keeps by so much, beyond its double.
    pub spare_log: u64,
    /// With a key goes all of the clock, as long as that takes at most so many ranges more than are needed (`seen`).
    pub spare_ranges: usize,
    /// How far a stamp may be ahead of the clock here to be believed.
    pub max_ahead: Duration,
    /// A named bug, for tests.
    pub planted: Planted,
}

impl Config {
    /// The defaults of the product.
    pub fn new(id: NodeId, owners: NodeSet, others: NodeSet) -> Config {
        Config {
            id,
            epoch: 0,
            owners,
            learner: None,
            replaced: None,
            others,
            next: 0,
            leaves: false,
            gives: false,
            sloppy: true,
            latest_wins: false,
            acks: 1,
            staleness: None,
            repairs_first: false,
            patience: Duration::from_millis(100),
            give_up: Duration::from_secs(5),
            sweep: Duration::from_secs(1),
            hint_age: Duration::from_secs(3 * 3600),
            max_hints: 256 << 20,
            max_siblings: 64,
            chunk_bytes: 256 << 10,
            fetch_rate: 0,
            spare_log: 16 << 20,
            spare_ranges: 16,
            max_ahead: Duration::from_millis(500),
            planted: Planted::NONE,
        }
    }

    /// The same among other members.
    #[must_use]
    pub fn among(self, members: Members) -> Config {
        let Members { epoch, owners, learner, replaced, others, next, leaves, gives } = members;
        Config { epoch, owners, learner, replaced, others, next, leaves, gives, ..self }
    }

    /// How long so many bytes take that were fetched, at the rate that is allowed.
    pub(crate) fn takes(&self, bytes: usize) -> Duration {
        let micros = (bytes as u64).saturating_mul(1_000_000).checked_div(self.fetch_rate);
        Duration::from_micros(micros.unwrap_or(0))
    }

    /// Whether this replica keeps the data.
    pub(crate) fn owns(&self) -> bool {
        self.keeps(self.id)
    }

    /// Whether a replica is an owner, or will be one.
    pub(crate) fn keeps(&self, id: NodeId) -> bool {
        self.owners.contains(id) || self.learner == Some(id)
    }

    /// Whether it was a replica and will never be heard again. One that is not known yet is not.
    pub(crate) fn is_gone(&self, id: NodeId) -> bool {
        let was = id.0 < self.next || self.planted.is(Mutant::CloseOfNewcomer);
        was && id != crate::slice::IMPORTER && !self.keeps(id) && !self.others.contains(id)
    }

    /// Whether it counts towards W. One that was asked may be neither an owner nor the learner by now.
    pub(crate) fn counts(&self, id: NodeId) -> bool {
        let any = self.sloppy || self.planted.is(Mutant::CountFormerLearner);
        self.votes(id) || any && self.learner != Some(id)
    }

    /// For how many those count that have something.
    pub(crate) fn tally(&self, holders: &NodeSet) -> usize {
        self.weigh(holders.iter().filter(|id| self.counts(*id)))
    }

    /// All of these.
    pub(crate) fn keepers(&self) -> NodeSet {
        self.owners.iter().chain(self.learner).collect()
    }
}
