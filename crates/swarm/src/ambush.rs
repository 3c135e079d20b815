//! Faults that wait for their moment: a node is struck just as it has taken a step that is rare and brief.
//!
//! Faults that are drawn up front hardly meet the milliseconds between a new configuration and its commit. Which
//! step is waited for, and what is done, is the same throughout a seed.

use crate::options::Options;
use crate::run::{Run, Token};
use crate::setup::{Profile, ms};
use node::{Group, GroupId};
use sim::Fault;
use std::collections::{BTreeMap, BTreeSet};
use stdx::{Duration, Instant, NodeId, Prng};

/// Between two looks: less than a sync takes.
const GLANCE: Duration = Duration::from_micros(500);
/// The end of the load calls off a crash that is due, but not one that is planned.
const LATEST: Duration = ms(200);

impl Options {
    /// Ambushes amid moves; in every second world with leases and timeouts that differ. Other faults keep most moves
    /// from getting far, so half of the worlds have none but a rough network.
    pub fn ambushed(seed: u64) -> Options {
        let (uneven, profile) = (seed % 2 == 1, (seed % 8 < 4).then_some(Profile::Rough));
        let (moves, leases) = (Some(true), uneven.then_some(true));
        let witness_replica = seed.is_multiple_of(5);
        Options {
            profile,
            moves,
            leases,
            uneven,
            witness_replica,
            ambush: true,
            ..Options::rot(seed)
        }
    }
}

/// What a replica has just done.
#[derive(Clone, Copy, Debug)]
enum Step {
    EntersJoint,
    LeavesJoint,
    Leads,
    /// Of the catalog: whatever is announced, handed over or dropped has come a step further.
    BeginsEpoch,
}

impl Step {
    /// Grows with each such step, and may fall back in between.
    fn count(self, replica: &Group) -> u64 {
        match self {
            Step::EntersJoint => replica.raft.configuration().is_joint().into(),
            Step::LeavesJoint => (!replica.raft.configuration().is_joint()).into(),
            Step::Leads => replica.raft.is_leading().into(),
            Step::BeginsEpoch => replica.machine.as_catalog().map_or(0, |it| it.epoch),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Ambush {
    prng: Prng,
    step: Step,
    /// The victim is not heard, hears nothing, crashes.
    blows: [bool; 3],
    counts: BTreeMap<(NodeId, GroupId), u64>,
    /// One at a time.
    rests_until: Instant,
    /// Who is to start again as soon as it has crashed.
    doomed: BTreeSet<NodeId>,
}

impl Ambush {
    pub(crate) fn new(mut prng: Prng) -> Ambush {
        use Step::*;
        let step = *prng.pick(&[EntersJoint, LeavesJoint, LeavesJoint, Leads, BeginsEpoch]);
        let blows = prng.range(1, 7);
        Ambush {
            prng,
            step,
            blows: [1, 2, 4].map(|blow| blows & blow != 0),
            counts: BTreeMap::new(),
            rests_until: Instant(0),
            doomed: BTreeSet::new(),
        }
    }
}

impl Run<'_> {
    /// Looks who has taken the step, and comes back.
    pub(crate) fn lie_in_wait(&mut self) {
        let (now, Ambush { prng, step, counts, rests_until, .. }) =
            (self.world.now(), &mut self.ambush);
        if now + LATEST >= Instant(0) + self.setup.length {
            return;
        }
        self.world.at(now + GLANCE, Token::Ambush.pack());
        let mut victim = None;
        for (node, core) in self.world.ids().filter_map(|id| Some((id, self.world.core(id)?))) {
            for (group, count) in core.groups().map(|(group, it)| (group, step.count(it))) {
                let has_stepped = counts.insert((node, group), count).is_some_and(|it| it < count);
                if has_stepped && now >= *rests_until && prng.chance(1, 3) {
                    victim = Some(node);
                }
            }
        }
        victim.into_iter().for_each(|node| self.strike(node));
    }

    fn strike(&mut self, node: NodeId) {
        let Ambush { prng, blows: [mutes, deafens, crashes], rests_until, doomed, .. } =
            &mut self.ambush;
        let (now, timeout) = (self.world.now(), self.setup.node.election.1);
        *rests_until = now + prng.span(timeout / 2, timeout * 5);
        for peer in (1..=self.setup.world.nodes).map(NodeId).filter(|peer| *peer != node) {
            let links = [mutes.then_some((node, peer)), deafens.then_some((peer, node))];
            for (from, to) in links.into_iter().flatten() {
                self.world.apply(&Fault::Clog(from, to));
                self.world.schedule(*rests_until, Fault::Release(from, to));
            }
        }
        if *crashes {
            // The step is on its disk by then, or not.
            let after = prng.span(Duration::ZERO, self.setup.world.disk.sync.max * 2);
            self.world.schedule(now + after.min(LATEST / 2), Fault::Crash(node));
            doomed.insert(node);
        }
        self.counters.add("ambushes", 1);
    }

    /// A node has crashed.
    pub(crate) fn raise_victim(&mut self, node: NodeId) {
        if self.ambush.doomed.remove(&node) {
            let after = self.setup.node.election.0 / (1 << self.ambush.prng.below(8));
            self.world.schedule(self.world.now() + after, Fault::Restart(node));
        }
    }
}
