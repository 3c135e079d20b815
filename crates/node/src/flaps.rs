//! What fails again and again is trusted later each time, so that it costs little more than if it stayed away.
//! Villamizar, Chandra, Govindan, *BGP Route Flap Damping*, RFC 2439; with a count that is forgiven at once in place of
//! their decaying figure of merit. One failure costs nothing: it may be an upgrade.

use crate::api::Config;
use alloc::collections::BTreeMap;
use stdx::{Duration, Instant, Mutant, NodeId, Now};

/// After its second failure it is held down for so many heartbeats, and twice as long after each further one.
const FIRST: u32 = 100;
const DOUBLINGS: u32 = 3;

/// The recent failures of one peer, or one link.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Flaps {
    count: u32,
    /// When the last was last seen to go on.
    last: Instant,
}

impl Flaps {
    /// It has failed once more. Those before are forgiven if twice the longest hold has passed.
    pub(crate) fn add(&mut self, now: Now, config: &Config) {
        let is_forgiven = self.since(now) > config.heartbeat * (FIRST << DOUBLINGS) * 2;
        self.count = if is_forgiven { 1 } else { self.count.saturating_add(1) };
        self.go_on(now);
    }

    /// The last failure is not over.
    pub(crate) fn go_on(&mut self, now: Now) {
        self.last = now.mono;
    }

    /// For how long it has not failed.
    fn since(&self, now: Now) -> Duration {
        now.mono.since(self.last)
    }

    /// Whether it is not to be relied on yet.
    pub(crate) fn is_held_down(&self, now: Now, config: &Config) -> bool {
        let hold = |doublings: u32| config.heartbeat * (FIRST << doublings.min(DOUBLINGS));
        self.count.checked_sub(2).is_some_and(|it| self.since(now) < hold(it))
            && !config.planted.is(Mutant::TrustFlapping)
    }
}

/// How often each peer has been away. Not while this node heard nobody: then it was away itself, most likely.
#[derive(Clone, Debug, Default)]
pub(crate) struct Absences {
    pub(crate) peers: BTreeMap<NodeId, Flaps>,
    /// When anybody was last heard.
    heard: Instant,
    /// When the last silence of all ended, and how long it was.
    solitude: (Instant, Duration),
}

impl Absences {
    /// A packet has come.
    #[inline]
    pub(crate) fn hear(&mut self, now: Now, config: &Config) {
        let silence = now.mono.since(core::mem::replace(&mut self.heard, now.mono));
        if silence >= config.election.0 {
            self.solitude = (now.mono, silence);
        }
    }

    /// Whether this node has heard nobody for most of a `silence` that ends now.
    fn was_alone(&self, now: Now, silence: Duration) -> bool {
        let (ended, lasted) = self.solitude;
        now.mono.since(ended) < silence && lasted * 2 >= silence
    }

    /// A peer is heard after a `silence`, or else in a new life.
    pub(crate) fn returned(
        &mut self,
        now: Now,
        (node, silence): (NodeId, Option<Duration>),
        config: &Config,
    ) {
        if !silence.is_some_and(|it| self.was_alone(now, it)) {
            self.peers.entry(node).or_default().add(now, config);
        }
    }

    /// A peer is heard though nobody gets its answer. It speaks once within `lately` at least.
    pub(crate) fn seems_deaf(
        &mut self,
        now: Now,
        (node, lately): (NodeId, Duration),
        config: &Config,
    ) {
        match self.peers.get_mut(&node).filter(|it| it.since(now) < lately) {
            Some(flaps) => flaps.go_on(now),
            None => self.returned(now, (node, Some(lately)), config),
        }
    }

    /// Whether a peer had better lead nothing yet.
    pub(crate) fn is_unsteady(&self, now: Now, node: NodeId, config: &Config) -> bool {
        self.peers.get(&node).is_some_and(|it| it.is_held_down(now, config))
    }
}
