//! Whether this node should lead at all. It is compared with the better half of its peers, since a majority can do
//! without it: if all are slow, nobody is.
//!
//! **Slow** is measured where it hurts, in the time from a record's being persisted until this node has heard that
//! it is durable (`pulse`): disk, and a processor that does not keep up, both. A node is slow if that takes longer than
//! a heartbeat's interval and [`TIMES`] as long as at its peers. To write nothing heals nobody: one in doubt writes a
//! note to find out. An engine of tables that has been silent for an interval counts as such a disk. One that stands
//! still again and again may be quick whenever it looks: it sees that by its timers, which are late, and adds what a
//! message waits on average for it to run again. One behind full links sees that the words of all its peers take
//! longer than they did. To be far is not to be slow.
//!
//! **Starved** is a node that its machine does not let run (a quota, swap, greedy neighbours). Followers hide a
//! leader's disk, but nothing hides that, so a [`PART`] of the time is enough. Its own work does not count: that would
//! follow the leadership. Under equal quotas the next leader fares no better. So only peers count that lead half as
//! much at least, or all would go to whoever has rested; and it does not hand over what it copies or was chosen for.
//!
//! One whose clock is wrong has to go like a slow one (`clocks`); so does one whose disk is nearly full (`space`), and
//! one that is about to be stopped.

use super::{Leaders, STUCK};
use crate::message::Content;
use crate::state::{Node, Timer};
use crate::{Event, Shortage, Slowness};
use protocol::Effects;
use stdx::{Duration, Mutant, Now};

/// How many times as long as its peers a slow or starved node takes.
const TIMES: u32 = 4;
/// Messages wait this part of a heartbeat's interval for a starved node, on average; and so often in one it looks
/// whether it runs.
const PART: u32 = 5;
/// After so many intervals in a row a verdict holds, or holds no more.
const SURE: u32 = 3;
const HEALED: u32 = 10;
/// Healing takes twice as long after each relapse, so many times.
const MOST_RELAPSES: u32 = 4;

/// What has seemed so for long enough.
#[derive(Clone, Debug, Default)]
pub(super) struct Verdict {
    holds: bool,
    /// For how many intervals it has seemed otherwise.
    doubts: u32,
    /// How often it has come back soon: a node may be well only as long as it leads nothing.
    relapses: u32,
    /// For how many more intervals that would be soon.
    watched: u32,
}

impl Verdict {
    /// An interval is over.
    fn weigh(&mut self, seems: bool, most_relapses: u32) {
        self.doubts = if seems == self.holds { 0 } else { self.doubts + 1 };
        self.watched = self.watched.saturating_sub(1);
        if self.holds && self.doubts >= HEALED << self.relapses {
            (self.holds, self.doubts, self.watched) = (false, 0, HEALED << MOST_RELAPSES);
        } else if !self.holds && self.doubts >= SURE {
            self.relapses = if self.watched > 0 { most_relapses.min(self.relapses + 1) } else { 0 };
            (self.holds, self.doubts) = (true, 0);
        }
    }
}

impl Leaders {
    /// What this node has found of itself; the worse, if both.
    pub(crate) fn slowness(&self) -> Option<Slowness> {
        let starved = self.starved.holds.then_some(Slowness::Starved);
        self.slow.holds.then_some(Slowness::Slow).or(starved)
    }

    /// How long the better half of those peers take at most that lead so many groups or more.
    fn usual(&self, leads: u64) -> Option<Duration> {
        let peers = self.peers.values().filter(|(_, peer)| peer.leads >= leads);
        let mut others: Vec<Duration> = peers.map(|(_, peer)| peer.delay).collect();
        others.sort_unstable();
        others.len().checked_sub(1).map(|last| others[last / 2])
    }
}

impl Node {
    /// Whether it gives up all that it leads, whatever that interrupts.
    pub(super) fn has_to_go(&self, now: Now) -> bool {
        self.leaders.slow.holds && !self.config.planted.is(Mutant::IgnoreSlowness)
            || self.disks.of(self.identity.node) == Shortage::Writes
            || self.clocks.doubt(now).is_some()
            || self.leaders.resigned
    }

    /// A turn ends: follows what it has persisted, if it has.
    pub(crate) fn feel_pulse(&mut self, now: Now, out: &mut Effects<Node>) {
        let stood = self.leaders.pulse.turned(now.mono, out.worked());
        if stood > self.config.heartbeat / PART {
            self.leaders.watches_until = now.mono + self.leaders_interval();
        }
        let is_watchful =
            self.leaders.slowness().is_some() || now.mono < self.leaders.watches_until;
        if is_watchful && self.cluster.nodes.had_company() {
            // Who leads little has few timers, and would miss the most of each stall.
            self.timers.no_later(Timer::Rounds, now.mono + self.config.heartbeat / PART);
        }
        let pulse = &mut self.leaders.pulse;
        pulse.due = self.timers.next().map(|at| at.max(now.mono));
        let written = out.reached() > core::mem::replace(&mut pulse.reached, out.reached());
        let due = pulse.sent.is_none() && now.mono.since(pulse.last) >= self.config.heartbeat;
        // A follower whose disk hangs is soon sent nothing more, perhaps before a pulse was due.
        let hangs =
            out.durable() < out.reached() && now.mono.since(pulse.last) > self.config.election.1;
        // Peers go by how long its backlog takes, though it may write nothing.
        let is_swamped = self.swamp.holds(self.identity.node);
        if due && (written || hangs || is_swamped) && self.cluster.nodes.had_company() {
            (pulse.sent, pulse.last) = (Some(now.mono), now.mono);
            out.send(self.identity.node, self.packet(Content::Synced));
        }
    }

    /// An interval is over: how long this node takes.
    pub(super) fn measure(&mut self, now: Now, out: &mut Effects<Node>) -> Duration {
        let interval = self.leaders_interval();
        let is_stuck =
            self.leaders.pulse.sent.is_some_and(|at| now.mono.since(at) > interval * STUCK);
        if core::mem::replace(&mut self.leaders.is_stuck, is_stuck) != is_stuck {
            Node::event(out, Event::Disk { hangs: is_stuck });
        }
        let hangs = Some(self.engine.silence(now)).filter(|it| *it >= interval);
        let is_unheard = self.is_unheard(now, out);
        self.falls_behind(is_unheard || is_stuck || hangs.is_some() || self.disks.is_tight);
        let (took, stood) = self.leaders.pulse.take(now.mono, out.worked());
        let queueing = self.leaders.peers.keys().filter_map(|it| self.rates.queueing(*it)).min();
        let delay = took.max(hangs.unwrap_or_default()).max(queueing.unwrap_or_default());
        self.judge(delay, stood, out);
        let Leaders { slow, pulse, .. } = &self.leaders;
        let is_stale = slow.holds && now.mono.since(pulse.last) >= interval * HEALED;
        if (slow.doubts > 0 || is_stale) && pulse.sent.is_none() && self.level > 0 {
            self.note(out);
        }
        delay
    }

    /// This node takes `delay`, of which it `stood` still.
    fn judge(&mut self, delay: Duration, stood: Duration, out: &mut Effects<Node>) {
        let (leads, planted) = (self.leads(), self.config.planted);
        let leaders = &mut self.leaders;
        let (before, usual) = (leaders.slowness(), leaders.usual(0));
        let as_busy =
            if planted.is(Mutant::EnvyIdlePeers) { usual } else { leaders.usual(leads / 2) };
        let exceeds =
            |usual: Option<Duration>| usual.is_some_and(|it| delay > it.saturating_mul(TIMES));
        let stands = stood > self.config.heartbeat / PART && !planted.is(Mutant::IgnoreStarvation);
        let relapses = if planted.is(Mutant::ForgetRelapses) { 0 } else { MOST_RELAPSES };
        leaders.slow.weigh(exceeds(usual) && delay > self.config.heartbeat, relapses);
        leaders.starved.weigh(exceeds(as_busy) && stands, relapses);
        leaders.delay = delay;
        let is = leaders.slowness();
        if is != before {
            Node::event(out, Event::Slowness { is, delay, usual: usual.unwrap_or_default() });
        }
    }
}
