//! Who answers: the gossip of `gossip` between the nodes of a cluster.
//!
//! Who *belongs* is in the catalog, by consensus, and gossip is told ([`Node::gossip_on`]). Who *answers* is a guess by
//! nature, and it is made here for everything that needs one: what NODE LIST says, whether a move would have a
//! quorum, where leaders live, whom the catalog's leader gives up after `replace-after`. Nothing that must not go wrong
//! rests on it. By default it is SWIM's guess: each node asks one other in an interval and news rides along, so that it
//! sends about two packets, however many nodes there are. The other detectors listen, to everything that a peer says.
//!
//! Who leads groups without anything to do is missed sooner, by an ear on each peer (`peers`). But whoever is confirmed
//! dead leads nobody (`PeerDown`), heard here before or not.
//!
//! A node of release 0.1 does not know these packets: until the first feature level is in force, who was heard lately
//! answers.

use crate::api::{Config, Detector};
use crate::catalog::{CATALOG_GROUP, Registered, Standing as Belongs};
use crate::flaps::Absences;
use crate::group::Scratch;
use crate::message::Content;
use crate::peers::ALIVE;
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use gossip::{Gossip, Output, Phi, Request, Standing, Swim};
use protocol::quorum::majority;
use protocol::{Effects, Input, Protocol};
use stdx::{Duration, Instant, NodeId, NodeSet, Now};
use wire::resp::Reply;

/// Between two probes, in heartbeats: with them SWIM finds out who has crashed about as soon as silence would tell.
pub(crate) const PERIOD: u32 = 4;

/// What is known of who answers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Liveness {
    /// None before the first feature level.
    pub(crate) core: Option<Box<Gossip>>,
    effects: Scratch<Gossip>,
    pub(crate) absences: Absences,
    /// Who is doubted or given up, and since when: later by as long as this node has slept meanwhile.
    doubted: BTreeMap<NodeId, Instant>,
    /// Who was heard though given up, and when it was told so last.
    reminded: BTreeMap<NodeId, Instant>,
    /// When this node last looked whether it hears a majority, and when it last found that it does not.
    looked: Instant,
    apart: Option<Instant>,
    /// The last step; the last that ended a sleep; the last before which it has slept or was cut off.
    stepped: Instant,
    woke: Instant,
    listens: Instant,
}

impl Node {
    /// The register has changed, or the level: gossip is about the nodes of the cluster and nobody else.
    pub(crate) fn gossip_on(&mut self, now: Now) {
        if self.level == 0 || self.stopped {
            return;
        }
        let started = |(_, it): &(NodeId, &Registered)| it.standing != Belongs::Invited;
        let nodes = self.cluster.nodes.iter().filter(started).map(|(node, _)| node);
        let nodes: NodeSet = nodes.chain([self.identity.node]).collect();
        self.liveness.doubted.retain(|node, _| nodes.contains(*node));
        self.liveness.reminded.retain(|node, _| nodes.contains(*node));
        self.liveness.absences.peers.retain(|node, _| nodes.contains(*node));
        let Liveness { core, effects, .. } = &mut self.liveness;
        let core = core.get_or_insert_with(|| {
            let identity = self.identity;
            let config = gossip::Config {
                founders: nodes.clone(),
                detector: detector(&self.config),
                interval: interval(&self.config),
                pull: self.config.heartbeat * PERIOD * 30,
                planted: self.config.planted,
                ..gossip::Config::new(identity.node, identity.cluster, identity.life)
            };
            // Apart from the node's own chance, which it would shift.
            let rng = self.rng.fork(ALIVE);
            Box::new(Gossip::recover(config, now, rng, core::iter::empty()))
        });
        core.step(now, Input::Request(Request::Belong { nodes }), &mut effects.0);
        core.check();
        assert!(effects.0.is_empty(), "who belongs is news to nobody");
        self.timers.set(Timer::Gossip, core.deadline());
    }

    /// A peer says who answers.
    pub(crate) fn hear_gossip(
        &mut self,
        now: Now,
        from: NodeId,
        message: gossip::Packet,
        out: &mut Effects<Node>,
    ) {
        self.gossip(now, Input::Message { from, message }, out);
    }

    /// A packet, or a deadline.
    pub(crate) fn gossip(&mut self, now: Now, input: Input<Gossip>, out: &mut Effects<Node>) {
        let Liveness { core: Some(core), effects, .. } = &mut self.liveness else { return };
        core.step(now, input, &mut effects.0);
        core.check();
        self.timers.set(Timer::Gossip, core.deadline());
        let mut drained = effects.0.drain();
        let said: Vec<(NodeId, gossip::Packet)> = drained.early_sends.by_ref().collect();
        let seen: Vec<Output> = drained.early_outputs.by_ref().collect();
        drop(drained);
        for (to, message) in said {
            if self.via(to).is_none() {
                self.alive.told(now, to); // Else it is lost, most likely.
            }
            out.send_early(to, self.packet(Content::Gossip(message))); // The core argued for it.
        }
        for output in seen {
            if let Output::Seen { node, standing, .. } = output {
                self.seen(now, (node, standing), out);
            }
        }
    }

    fn seen(&mut self, now: Now, (node, standing): (NodeId, Standing), out: &mut Effects<Node>) {
        if standing == Standing::Alive {
            self.liveness.reminded.remove(&node);
            if self.liveness.doubted.remove(&node).is_some() && self.alive.is_silent(node) {
                self.greet(now, node, out); // Others hear it, and would vote for it.
            }
            return;
        }
        self.liveness.doubted.entry(node).or_insert(now.mono);
        if !standing.may_live() {
            self.given_up(now, node, out);
            if self.alive.is_heard(now, node, self.lately()) {
                self.remind(now, node, out); // It may be the word of one that was cut off.
            }
        }
    }

    /// A packet of a peer has come.
    #[inline]
    pub(crate) fn hear_of_life(&mut self, now: Now, node: NodeId, out: &mut Effects<Node>) {
        if !self.liveness.doubted.is_empty() && self.is_dead(node) {
            self.remind(now, node, out);
            let lately = self.lately();
            self.liveness.absences.seems_deaf(now, (node, lately), &self.config);
        }
    }

    /// Whether it was awake lately and has heard no majority of the catalog's voters: then it is this node that is cut
    /// off, most likely.
    pub(crate) fn is_apart(&self, now: Now) -> bool {
        let voters = self.groups[&CATALOG_GROUP].raft.voters();
        let is_heard = |it| it == self.identity.node || self.alive.is_heard(now, it, self.lately());
        now.mono.since(self.liveness.woke) >= self.lately()
            && voters.iter().filter(|it| is_heard(*it)).count() < majority(voters.len())
    }

    /// In each heartbeat. Time in which this node is cut off counts against nobody, as that in which it sleeps.
    pub(crate) fn discount_isolation(&mut self, now: Now) {
        let pause = now.mono.since(core::mem::replace(&mut self.liveness.looked, now.mono));
        if self.is_apart(now) {
            self.liveness.apart = Some(now.mono);
            self.discount(now, pause.min(self.config.heartbeat));
        }
    }

    fn discount(&mut self, now: Now, pause: Duration) {
        self.liveness.listens = now.mono;
        let later = |since: &mut Instant| *since = now.mono.min(*since + pause);
        self.liveness.doubted.values_mut().for_each(later);
    }

    /// Tells a node that it was given up, once in an interval: one that is deaf speaks on and never contradicts.
    fn remind(&mut self, now: Now, node: NodeId, out: &mut Effects<Node>) {
        let is_due = |last: &Instant| now.mono.since(*last) >= self.config.heartbeat * PERIOD;
        if self.liveness.reminded.get(&node).is_none_or(is_due) {
            self.liveness.reminded.insert(node, now.mono);
            self.gossip(now, Input::Request(Request::Heard { node }), out);
        }
    }

    /// Whether an operator is wrong who calls a node lost. What follows cannot be undone, so any sign of life counts.
    ///
    /// # Errors
    /// `TRYAGAIN`, if this node was cut off so lately that it may not have heard all again.
    pub(crate) fn is_there(&self, now: Now, node: NodeId) -> Result<bool, Reply> {
        let is_there = node == self.identity.node
            || self.answers(now, node)
            || self.alive.is_heard(now, node, self.lately());
        let is_fresh = |since: Instant| now.mono.since(since) < self.lately() * 4; // Links come back one by one.
        if !is_there && self.liveness.apart.is_some_and(is_fresh) {
            return Err(Reply::err(format!(
                "TRYAGAIN this node was cut off a moment ago, or still is, and cannot say whether node {node} is \
                 lost: ask later, or another node"
            )));
        }
        Ok(is_there)
    }

    fn standing(&self, node: NodeId) -> Option<Standing> {
        self.liveness.core.as_ref()?.standing(node)
    }

    /// Whether another node answers, as far as is known.
    pub fn answers(&self, now: Now, node: NodeId) -> bool {
        match self.standing(node) {
            Some(standing) if standing.may_live() => true,
            Some(_) if self.config.detector == Detector::Swim => false,
            // Listeners take whatever they hear for a sign.
            _ => self.alive.is_heard(now, node, self.lately()),
        }
    }

    /// Whether neither this node nor any that it can ask hears another. Only SWIM asks: to a listener a node that is
    /// cut off from it alone looks the same. Nobody asks one that was only invited, and may never come.
    pub(crate) fn is_down(&self, node: NodeId) -> bool {
        let is_dead = self.config.detector == Detector::Swim && self.is_dead(node);
        let is_invited =
            || self.cluster.nodes.get(node).is_some_and(|it| it.standing == Belongs::Invited);
        self.alive.is_silent(node) && (is_dead || is_invited())
    }

    /// Whether gossip has given a node up.
    pub(crate) fn is_dead(&self, node: NodeId) -> bool {
        self.standing(node).is_some_and(|standing| !standing.may_live())
    }

    /// The same, or nothing was heard of it lately where there is no gossip: a founder that fails early keeps the
    /// cluster at level 0. Only leaders are watched for falling silent.
    pub(crate) fn seems_lost(&self, node: NodeId) -> bool {
        let now = Now { mono: self.liveness.stepped, ..Now::default() };
        self.is_dead(node) || self.level == 0 && !self.alive.is_heard(now, node, self.lately())
    }

    /// Whether it is known to hear as well as to speak. Only SWIM asks.
    pub(crate) fn is_responsive(&self, node: NodeId) -> bool {
        self.config.detector == Detector::Swim && self.standing(node) == Some(Standing::Alive)
    }

    /// Whether somebody has asked it in vain, and it may still contradict.
    pub(crate) fn is_doubted(&self, node: NodeId) -> bool {
        self.standing(node) == Some(Standing::Suspect)
    }

    /// A step begins. Among others a node takes one in each heartbeat: after a long pause it has slept or stood still,
    /// and could have heard nobody. Doubts do not begin anew, or one that often pauses would never give anybody up.
    pub(crate) fn discount_sleep(&mut self, now: Now) {
        let pause = now.mono.since(core::mem::replace(&mut self.liveness.stepped, now.mono));
        if pause > self.lately() || self.steps == 1 {
            self.liveness.woke = now.mono;
            self.discount(now, pause);
        }
    }

    /// For how long a node has not answered anybody, while this one was awake.
    pub(crate) fn silence(&mut self, now: Now, node: NodeId) -> Duration {
        let unheard = self.alive.silence(now, node, &self.config);
        match (self.standing(node), self.liveness.doubted.get(&node)) {
            (Some(standing), _) if standing.may_live() => Duration::ZERO,
            // Whoever speaks to this node is not lost, whatever others say.
            (Some(_), Some(since)) => unheard.min(now.mono.since(*since)),
            _ => unheard.min(now.mono.since(self.liveness.listens)),
        }
    }

    /// Every node says something to each within half of this time.
    pub(crate) fn lately(&self) -> Duration {
        self.config.heartbeat * self.often() * 2
    }
}

/// SWIM waits that long for its answers. The other detectors speak that often, as their peers expect of all.
fn interval(config: &Config) -> Duration {
    let usual = config.heartbeat * PERIOD;
    if config.detector == Detector::Swim { config.stretched(usual) } else { usual }
}

/// How nodes watch each other.
fn detector(config: &Config) -> gossip::Detector {
    let interval = interval(config);
    // As long as SWIM takes to be sure.
    let patience = config.stretched(config.heartbeat * PERIOD) * 8;
    match config.detector {
        Detector::Swim => gossip::Detector::Swim(Swim { timeout: interval / 2, ..Swim::default() }),
        Detector::Phi => gossip::Detector::Phi(Phi::patient(interval, patience)),
        Detector::Heartbeat => gossip::Detector::Heartbeat { timeout: patience },
    }
}
