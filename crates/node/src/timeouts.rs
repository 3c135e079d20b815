//! Nodes whose election timeouts differ: each is as patient as its operator has said, and that changes by a restart of
//! one node after the other (docs/decisions/2027-01-08-timeouts.md).
//!
//! Only patience grows. Whatever peers expect at a beat goes by the heartbeat and by [`Config::usual_election`], which
//! are the same on all nodes, so no node is missed for being set otherwise.
//!
//! Leases are the one thing whose safety rests on another node's timeout (`raft::lease`). Invariants:
//! - A lease rests on no more than each peer has said in the life in which it answers; on the usual timeout if it has
//!   said nothing.
//! - A node says no more than its log has noted. For that long after a start it hears nothing of Raft (`identity`), nor
//!   elects itself: what it has promised outlives a crash, whatever it is set to by then.
//! - No lease outlasts [`Config::promise`], however patient all are: a node with the usual timeouts can wait one out
//!   without knowing of theirs (`repair`).

use crate::api::Config;
use crate::message::{Content, Packet, Record};
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{Duration, Instant, Mutant, NodeId, Now};

/// Shortest election timeouts: this node's, and those of its peers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeouts {
    /// By the newest record; none before the first.
    noted: Option<Duration>,
    /// Of each peer that was heard in this life.
    said: BTreeMap<NodeId, Duration>,
    /// The least of those.
    shortest: Option<Duration>,
    /// Until then it is bound by a promise that is longer than its cores know.
    pub(crate) bound_until: Instant,
}

impl Timeouts {
    pub(crate) fn new(noted: Option<Duration>) -> Timeouts {
        Timeouts { noted, ..Timeouts::default() }
    }

    /// What a log needs that begins anew.
    pub(crate) fn record(&self) -> Option<Record> {
        self.noted.map(Record::Timeout)
    }

    /// For how long after a start an earlier life's promise may still bind this node.
    pub(crate) fn owed(&self, config: &Config) -> Duration {
        self.noted.filter(|_| !config.planted.is(Mutant::ForgetLongTimeout)).unwrap_or_default()
    }

    /// The first step of a life.
    pub(crate) fn begin(&mut self, now: Now, config: &Config) {
        let owed = self.owed(config);
        if owed > config.election.0 && !config.planted.is(Mutant::StandWhileBound) {
            self.bound_until = now.mono + owed;
        }
    }

    /// What a lease of this node may rest on.
    pub(crate) fn shared(&self, config: &Config) -> Duration {
        let others = self.shortest.filter(|_| !config.planted.is(Mutant::LeaseOfOwnTimeout));
        others.map_or(config.promise(), |others| others.min(config.promise()))
    }

    /// A peer is heard for the first time, after a silence, or in a new life.
    pub(crate) fn meet(&mut self, node: NodeId, is_reborn: bool, config: &Config) {
        let is_reborn = is_reborn && !config.planted.is(Mutant::TimeoutOfEarlierLife);
        if is_reborn || !self.said.contains_key(&node) {
            self.hear(node, config.usual_election().0);
        }
    }

    pub(crate) fn hear(&mut self, node: NodeId, timeout: Duration) {
        if self.said.insert(node, timeout) != Some(timeout) {
            self.shortest = self.said.values().copied().min();
        }
    }

    /// Forgets those who are nodes no more.
    pub(crate) fn forget(&mut self, is_gone: impl Fn(NodeId) -> bool) {
        self.said.retain(|node, _| !is_gone(*node));
        self.shortest = self.said.values().copied().min();
    }
}

impl Config {
    /// The same, with a shortest election timeout of `timeout`; all other waits for a peer grow in proportion.
    ///
    /// # Panics
    /// If that is less than it was: leases rest on every node having the usual one at least.
    #[must_use]
    pub fn patient(self, timeout: Duration) -> Config {
        assert!(
            timeout >= self.election.0,
            "a timeout of {timeout:?}, below {:?}",
            self.election.0
        );
        let usual = self.usual_election();
        let longest = scaled(usual.1, (timeout, usual.0));
        Config { election: (timeout, longest), usual_election: Some(usual), ..self }
    }

    /// The election timeouts of a node that was not made [`Config::patient`].
    pub fn usual_election(&self) -> (Duration, Duration) {
        self.usual_election.unwrap_or(self.election)
    }

    /// As much of the shortest election timeout as leases may rest on.
    fn promise(&self) -> Duration {
        self.election.0.min(self.usual_election().1 * 3 / 2)
    }

    /// For how long this node waits where one with the usual timeouts would for `usual`.
    pub(crate) fn stretched(&self, usual: Duration) -> Duration {
        scaled(usual, (self.election.0, self.usual_election().0))
    }
}

fn scaled(span: Duration, (times, per): (Duration, Duration)) -> Duration {
    let nanos = span.as_nanos() * times.as_nanos() / per.as_nanos().max(1);
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}

impl Node {
    fn noted_timeout(&self) -> Duration {
        self.timeouts.noted.unwrap_or(self.config.usual_election().0)
    }

    /// In each heartbeat. A shorter timeout is noted only when the longer one is served: else two starts would end it.
    pub(crate) fn note_timeout(&mut self, now: Now, out: &mut Effects<Node>) {
        let (noted, own) = (self.noted_timeout(), self.config.promise());
        let is_served =
            !self.vouching.is_on_probation(now) || self.config.planted.is(Mutant::NoteShortTimeout);
        if self.level >= crate::level::TIMEOUTS && (own > noted || own < noted && is_served) {
            self.timeouts.noted = Some(own);
            out.persist(Record::Timeout(own));
        }
    }

    /// Whenever a peer is told that this node lives.
    pub(crate) fn tell_timeout(&self, node: NodeId, out: &mut Effects<Node>) {
        let timeout = self.noted_timeout().min(self.config.promise());
        if timeout > self.config.usual_election().0 {
            let vouched = self.vouching.to(node, out.reached(), (self.level, &self.alive));
            out.send(node, Packet { vouched, ..self.packet(Content::Timeout(timeout)) });
        }
    }
}
