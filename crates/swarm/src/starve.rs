//! Nodes that cannot keep up: their deadlines are rationed, peers excuse them, and they abdicate.
//!
//! On real machines that takes thousands of groups, far more than a run has time for. So the scale is changed, as by
//! FoundationDB's knobs (Zhou et al. 2021, section 4): a turn takes a few inputs, and a few groups are a crowd.

use crate::options::Options;
use crate::plan::Request;
use crate::run::Run;
use crate::setup::{Profile, Setup, ms};
use sim::{Fault, Spread};
use stdx::{Duration, NodeId, Prng};

/// The operator's number among the clients; even, for who is odd may read from replicas.
const OPERATOR: u64 = 68;

impl Options {
    /// The worlds of [`Options::rot`], with nodes that starve; half of them hold leases. A verdict takes seconds, which
    /// other faults seldom leave: two worlds in five have none but a rough network. In one of ten a disk is put back,
    /// which a peer may know by no more than what it has yet to read.
    pub fn starved(seed: u64) -> Options {
        let leases = (seed % 2 == 1).then_some(true);
        let restored = (seed % 10 == 8).then_some(Profile::Restored);
        let profile = (seed % 5 < 2).then_some(Profile::Rough).or(restored);
        Options { profile, starved: true, leases, ..Options::rot(seed) }
    }
}

/// Short turns, and time for a verdict and what follows it.
pub(crate) fn scale(setup: &mut Setup, prng: &mut Prng) {
    setup.world.batch = 1 << prng.range(2, 5);
    setup.node.crowd = 0;
    setup.length += setup.node.election.1 * 12;
}

/// A keyspace that nobody uses, whose groups wake together. It is asked for until it is likely to be there.
pub(crate) fn ballast(mut prng: Prng) -> impl Iterator<Item = Request> {
    let line = format!("KEYSPACE CREATE ballast PARTITIONS {}", prng.range(8, 32));
    (1..=4).map(move |turn| {
        let commands = vec![line.split(' ').collect()];
        Request { at: ms(500) * turn, client: OPERATOR, db: 0, commands }
    })
}

/// The same faults, while one node or two take so long for a turn that a few of them outlast a heartbeat's interval.
pub(crate) fn starve(
    faults: Vec<(Duration, Fault)>,
    setup: &Setup,
    mut prng: Prng,
) -> Vec<(Duration, Fault)> {
    let from = prng.span(ms(500), ms(2_500));
    let slow: Vec<Fault> = (0..*prng.pick(&[1, 1, 2]))
        .map(|_| {
            let max = prng.span(setup.node.heartbeat / 2, setup.node.heartbeat * 2);
            let turn = Spread { min: max / 2, max, slow: max * 4, ..Spread::micros(0, 0, 0) };
            Fault::SlowNode(NodeId(prng.range(1, setup.world.nodes)), turn)
        })
        .collect();
    crate::schedule::lasting(faults, from, &slow)
}

impl Run<'_> {
    /// In each tick. Neither is told as an event.
    pub(crate) fn count_swamped(&mut self) {
        for id in self.world.ids() {
            let Some(core) = self.world.core(id) else { continue };
            let vitals = core.vitals(self.world.clock(id));
            let leaves = || core.groups().any(|(_, it)| it.raft.is_handing_over());
            let abdicates = vitals.is_swamped && vitals.slowness.is_some() && leaves();
            self.counters.add("ticks of swamped nodes", vitals.is_swamped.into());
            self.counters.add("ticks of abdicating nodes", abdicates.into());
        }
    }
}
