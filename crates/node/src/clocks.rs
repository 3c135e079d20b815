//! Whose clock is wrong, and what is kept from it.
//!
//! With what nodes tell each other now and then (`leaders::Standing`) they say what their clock shows, and how long
//! ago they had heard what of whom. So each has an answer to its own last word, and knows the difference of two clocks
//! up to the time that both were under way (Cristian, *Probabilistic Clock Synchronization*, 1989).
//!
//! A clock may be off by `Now::wall_error`, so two that are right differ by twice that at most. Whoever differs by more
//! from most of the nodes that run, itself among them, is wrong. Until that is over, it
//! - goes by their time if they are a majority of all and agree, also once they have fallen silent: an election may
//!   choose this node all the same;
//! - leads nothing that another can lead (`leaders`): leases, the time stamps of a log and what expires by them rest on
//!   the leader's clock;
//! - coordinates no write where the latest wins (`quorum`): its stamps would beat all others, or none;
//! - says so in its log, in INFO and in `/metrics`; and NODE LIST says so of it, at every node that sees it.
//!
//! That takes seconds, and one entry is enough: ahead, it expires every key and stamps a log with a time that only an
//! operator undoes; behind, it sets an expiry that has passed for the next leader. So a clock that [steps](step)
//! is not followed until a majority shows the same: meanwhile the node counts on from where it was
//! ([`Clocks::steady`]). After a step ahead it does not vouch for that either: its machine may have been paused.
//!
//! One that has just started has nothing to count on from. Nodes tell each other the time when they meet, which is
//! before they elect; a leader whom those contradict stamps its log by theirs ([`Clocks::for_log`]), and a coordinator
//! stamps nothing ([`Clocks::doubt`]): its hybrid clock would never come back.

use crate::api::Event;
use crate::catalog::Standing;
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{Duration, Instant, Mutant, NodeId, Now, WallClock};
use wire::wire_struct;

/// A clock that jumps by more has leapt. Over quorums, what has expired is kept so long.
pub const LEAP: Duration = Duration::from_secs(60);

/// What a node says of its clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// What it shows.
    pub wall: WallClock,
    /// When it was read, in the sender's own monotonic time.
    pub sent: Instant,
    /// For each peer: the `sent` of its last reading, and how long ago that came.
    pub heard: Vec<(NodeId, (Instant, Duration))>,
}

wire_struct!(Reading { wall, sent, heard });

/// What is known of a peer's clock.
#[derive(Clone, Copy, Debug)]
struct Peer {
    sent: Instant,
    came: Instant,
    /// By how many microseconds it is ahead of the clock here, at least; below zero: behind it.
    ahead: i64,
    /// What it showed, if that was not long on its way.
    showed: Option<WallClock>,
    /// It was within a leap of the clock here, and no nearer to what is believed in its place.
    is_near: bool,
}

/// The clocks of the cluster, as this node sees them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clocks {
    peers: BTreeMap<NodeId, Peer>,
    /// How many nodes the cluster has.
    nodes: usize,
    /// By how many microseconds the clock here is ahead of most others, if it is wrong.
    pub(crate) off: Option<i64>,
    /// What the clock here showed last, and when.
    read: Option<(WallClock, Instant)>,
    /// The last time that was believed, and when.
    believed: Option<(WallClock, Instant)>,
    /// By how many microseconds the clock here is ahead of what is believed.
    withheld: i64,
    /// A majority has shown about the time that is believed. Until then the clock may have leapt before the start.
    pub(crate) is_confirmed: bool,
    /// Until then: what the clock of each peer showed last, and when that came.
    told: BTreeMap<NodeId, (WallClock, Instant)>,
}

fn micros(span: Duration) -> i64 {
    i64::try_from(span.as_micros()).unwrap_or(i64::MAX)
}

/// What a clock shows now that showed `wall` at a time.
fn count_on(now: Now, (wall, at): (WallClock, Instant)) -> u64 {
    wall.0.saturating_add_signed(micros(now.mono.since(at)))
}

/// By how much two clocks may differ that are right.
fn allowed(now: Now) -> i64 {
    micros(now.wall_error).saturating_mul(2)
}

/// So far a clock may jump and be right before and after; or seem to, if its thread waits between the two readings.
fn step(now: Now) -> u64 {
    allowed(now).max(micros(Duration::from_millis(500))).unsigned_abs()
}

impl Clocks {
    /// The time by which the node goes, when its machine says `now`.
    pub(crate) fn steady(&mut self, now: Now) -> Now {
        let count_on = |from| count_on(now, from);
        let leap = micros(LEAP).unsigned_abs();
        let most = if self.is_confirmed { step(now).min(leap) } else { leap };
        let before = self.read.replace((now.wall, now.mono)).map_or(now.wall.0, count_on);
        if now.wall.0.abs_diff(before) > most {
            // Peers were measured against another time. After a short jump, who was found wrong stays so for now.
            self.peers.retain(|_, _| now.wall.0.abs_diff(before) <= leap);
            self.peers.values_mut().for_each(|peer| peer.is_near = false);
            self.believed.take_if(|_| !self.is_confirmed && now.wall.0 < before);
        }
        let expected = self.believed.map_or(now.wall.0, count_on);
        self.withheld = now.wall.0.wrapping_sub(expected).cast_signed();
        let followed = if self.off.is_some() { step(now).min(leap) } else { most };
        if self.withheld.unsigned_abs() > followed {
            return Now { wall: WallClock(expected), ..now };
        }
        (self.believed, self.withheld) = (Some((now.wall, now.mono)), 0);
        now
    }

    /// A peer tells the time.
    pub(crate) fn tell(&mut self, now: Now, from: NodeId, wall: WallClock) {
        if !self.is_confirmed {
            self.told.insert(from, (wall, now.mono));
        }
    }

    /// The time for a log that has `reached` one. While the clock here is unconfirmed, and more than a leap ahead of
    /// the median of all that are known, that median. Of two the earlier: if that is the wrong one, only what is
    /// written meanwhile expires too soon. A clock that is far behind the log is wrong, and has no say. A later
    /// time cannot be taken back: that needs a majority of all nodes.
    pub(crate) fn for_log(&self, now: Now, reached: WallClock) -> WallClock {
        if self.is_confirmed {
            return now.wall;
        }
        let is_behind =
            |one: u64, other: WallClock| other.0.saturating_sub(one) > micros(LEAP).unsigned_abs();
        let told = self.told.values().map(|it| count_on(now, *it));
        let mut all: Vec<u64> =
            told.filter(|it| !is_behind(*it, reached)).chain([now.wall.0]).collect();
        all.sort_unstable();
        let median = all[(all.len() - 1) / 2];
        match all.iter().nth_back(self.nodes / 2).copied().map(WallClock) {
            _ if is_behind(median, now.wall) => WallClock(median),
            Some(of_most) if is_behind(now.wall.0, of_most) => of_most,
            _ => now.wall,
        }
    }

    /// What the machine's clock shows at a [steady](Clocks::steady) time.
    fn shown(&self, now: Now) -> WallClock {
        WallClock(now.wall.0.wrapping_add_signed(self.withheld))
    }

    /// The time by which keys over quorums expire.
    pub(crate) fn for_quorums(&self, now: Now) -> Now {
        Now { wall: self.for_log(now, WallClock(0)), ..now }
    }

    /// By how many microseconds the clock here is wrong, or may be.
    pub(crate) fn doubt(&self, now: Now) -> Option<i64> {
        self.off.or(self.leapt()).or_else(|| self.contradicted(now))
    }

    /// By how much it is ahead of another, while it is unconfirmed and half of all that are known differ by a leap.
    fn contradicted(&self, now: Now) -> Option<i64> {
        if self.is_confirmed {
            return None;
        }
        let ahead = |told| now.wall.0.wrapping_sub(count_on(now, told)).cast_signed();
        let all = self.told.values().copied().map(ahead);
        let far: Vec<i64> = all.filter(|it| it.saturating_abs() > micros(LEAP)).collect();
        far.first().copied().filter(|_| 2 * far.len() > self.told.len())
    }

    /// Whether a majority has shown the same time, and none has said otherwise since.
    pub(crate) fn is_trusted(&self) -> bool {
        self.is_confirmed && self.off.is_none()
    }

    /// A jump that is not followed, and after which the time that was counted on may be wrong as well.
    fn leapt(&self) -> Option<i64> {
        Some(self.withheld).filter(|it| !(-micros(LEAP)..=0).contains(it))
    }

    /// Believes a majority that shows another time than the clock here; else that clock, if a majority shows about
    /// the same. Answers whether one does.
    fn confirm(&mut self, now: Now, nodes: usize) -> bool {
        let is_near = 2 * (1 + self.peers.values().filter(|peer| peer.is_near).count()) > nodes;
        let own = is_near.then(|| (self.shown(now), now.mono));
        self.believed = self.of_most(now, nodes).or(own).or(self.believed);
        self.is_confirmed |= is_near;
        is_near
    }

    /// The time of a majority that differs from the clock here and agrees in itself: the earliest of them. Clocks that
    /// are wrong each in its own way outvote nobody.
    fn of_most(&self, now: Now, nodes: usize) -> Option<(WallClock, Instant)> {
        let others = self.peers.values().filter(|peer| peer.ahead.saturating_abs() > allowed(now));
        let mut all: Vec<u64> =
            others.filter_map(|peer| Some(count_on(now, (peer.showed?, peer.came)))).collect();
        all.sort_unstable();
        let own = self.shown(now).0;
        let agree = |most: &&[u64]| {
            let (first, last) = (most[0], most[nodes / 2]);
            last - first <= step(now).saturating_mul(2) && !(first..last).contains(&own)
        };
        // Of fewer the others are no majority, though one that was only invited may speak.
        let most = all.windows(nodes / 2 + 1).find(agree).filter(|_| nodes > 2)?;
        Some((WallClock(most[0]), now.mono))
    }

    /// A peer says what its clock shows. Nothing follows until it answers to what this node has said.
    pub(crate) fn heard(&mut self, now: Now, (me, from): (NodeId, NodeId), reading: &Reading) {
        self.tell(now, from, reading.wall);
        let echo = reading.heard.iter().find(|(node, _)| *node == me);
        let round = echo.map(|(_, (sent, held))| now.mono.since(*sent).saturating_sub(*held));
        // It was read after this node had spoken, and before now.
        let least = i64::try_from(i128::from(reading.wall.0) - i128::from(self.shown(now).0));
        let least = least.unwrap_or(i64::MAX);
        let ahead = round.map_or(0, |round| {
            let most = least.saturating_add(micros(round));
            if least > 0 { least } else { most.min(0) }
        });
        let from_believed = least.saturating_add(self.withheld).saturating_abs();
        let is_near = least.saturating_abs() <= micros(LEAP).min(from_believed);
        let showed =
            round.filter(|it| micros(*it).unsigned_abs() <= step(now)).and(Some(reading.wall));
        self.peers
            .insert(from, Peer { sent: reading.sent, came: now.mono, ahead, showed, is_near });
    }

    /// What this node says of its own.
    pub(crate) fn reading(&self, now: Now) -> Reading {
        let heard = self.peers.iter();
        let heard = heard.map(|(node, peer)| (*node, (peer.sent, now.mono.since(peer.came))));
        Reading { wall: self.shown(now), sent: now.mono, heard: heard.collect() }
    }

    /// Whether the clock here is wrong, in a cluster of so many: by how much, as the median of the others has it.
    fn judge(&mut self, now: Now, nodes: usize, holds: Duration) -> Option<i64> {
        self.peers.retain(|_, peer| now.mono.since(peer.came) < holds);
        let mut others: Vec<i64> = self.peers.values().map(|peer| peer.ahead).collect();
        others.retain(|ahead| ahead.saturating_abs() > allowed(now));
        others.sort_unstable();
        let heard = nodes.min(self.peers.len() + 1);
        (2 * others.len() > heard).then(|| others[others.len() / 2].saturating_neg())
    }

    /// Whether a peer's clock is wrong, as far as this node can tell: not if its own is.
    pub(crate) fn is_wrong(&self, now: Now, node: NodeId) -> bool {
        let differs = |peer: &Peer| peer.ahead.saturating_abs() > allowed(now);
        self.off.is_none() && self.peers.get(&node).is_some_and(differs)
    }
}

impl Node {
    /// See [`Clocks::steady`]. Nobody tells the time to a node that is alone, or among those of release 0.1.
    pub(crate) fn steady(&mut self, now: Now) -> Now {
        let is_untold =
            self.level == 0 && !self.clocks.is_confirmed || self.cluster.nodes.len() == 1;
        if is_untold || self.config.planted.is(Mutant::TrustClock) {
            self.clocks.believed = None;
        }
        self.clocks.is_confirmed |= self.cluster.nodes.len() == 1;
        self.clocks.nodes = self.cluster.nodes.len();
        self.clocks.steady(now)
    }

    /// For how long the time of a keyspace here stands still, at most: a clock that was ahead has stamped its log.
    pub(crate) fn time_ahead(&self, now: Now) -> Duration {
        let times = self
            .groups()
            .filter(|(_, it)| it.machine.keys().is_some())
            .map(|(_, it)| it.machine.time().0);
        let wall = self.clocks.believed.map_or(now.wall.0, |it| count_on(now, it));
        Duration::from_micros(times.max().unwrap_or(0).saturating_sub(wall))
    }

    /// One that was only invited may never tell the time.
    fn clocks_in_all(&self) -> usize {
        self.cluster.nodes.iter().filter(|(_, it)| it.standing != Standing::Invited).count()
    }

    /// Looks whether the clock here is wrong, and tells the operator when that changes.
    pub(crate) fn look_at_clocks(&mut self, now: Now, holds: Duration, out: &mut Effects<Node>) {
        let nodes = self.clocks_in_all();
        let off = self.clocks.judge(now, nodes, holds);
        let is_confirmed = self.clocks.confirm(now, nodes);
        // That witnesses fall silent acquits no clock.
        let still = self.clocks.off.and(Some(self.clocks.withheld)).filter(|it| *it != 0);
        let off = off.or(still.or(self.clocks.leapt()).filter(|_| !is_confirmed));
        let off = off.filter(|_| !self.config.planted.is(Mutant::TrustClock));
        if off.is_some() != self.clocks.off.is_some() {
            Node::event(out, Event::Clock { ahead_ms: off.map(|micros| micros / 1000) });
        }
        self.clocks.off = off;
    }
}
