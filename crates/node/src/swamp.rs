//! A node that cannot keep up with its peers says so, as a router marks packets (RFC 3168).
//!
//! `overdue` holds a node back by its own backlog. A faster peer has none, and would send a heartbeat for each group in
//! each interval, all to be read too late. The way back is free, so the word arrives in time. Leaders then excuse
//! that follower, and it excuses them (`raft::excuse`), while their nodes hear each other at all. A leader's own
//! backlog excuses nobody: if it cannot keep up, another should lead, and a handover needs answers that are in time.
//!
//! Only among many groups: a few say too little to keep a backlog up, and should find a new leader as soon as ever.

use crate::message::{Content, GroupId};
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::{BATCH_INPUTS, Effects, Input};
use stdx::{Instant, Mutant, NodeId, NodeSet, Now};

/// Who cannot keep up.
#[derive(Clone, Debug, Default)]
pub(crate) struct Swamp {
    /// A whole turn's messages have waited here at each look since then, or since this node last said so.
    since: Option<Instant>,
    /// When each said so last, this node included.
    said: BTreeMap<NodeId, Instant>,
}

impl Swamp {
    /// `node` says that it is swamped.
    pub(crate) fn hear(&mut self, now: Now, node: NodeId) {
        self.said.insert(node, now.mono);
    }

    /// Whether what passes between `me` and another is late.
    pub(crate) fn delays(&self, me: NodeId, other: impl FnOnce() -> Option<NodeId>) -> bool {
        let is_swamped = |node| self.said.contains_key(&node);
        !self.said.is_empty() && (is_swamped(me) || other().is_some_and(is_swamped))
    }
}

impl Node {
    /// Before the timers of a turn ring.
    pub(crate) fn look_at_backlog(&mut self, now: Now, out: &mut Effects<Node>) {
        self.swamp.said.retain(|_, at| now.mono.since(*at) < self.config.election.1);
        let is_behind = out.unheard() >= BATCH_INPUTS && self.is_crowded();
        let is_mute = self.level < crate::level::SWAMPED || self.config.planted.is(Mutant::Flood);
        self.swamp.since = (is_behind && !is_mute).then(|| self.swamp.since.unwrap_or(now.mono));
        if self.swamp.since.is_none_or(|since| now.mono.since(since) < self.config.heartbeat) {
            return;
        }
        self.swamp.since = Some(now.mono);
        self.swamp.hear(now, self.identity.node);
        for node in self.cluster.nodes.others(self.identity.node) {
            out.send_early(node, self.packet(Content::Swamped)); // Early: it promises nothing.
        }
    }

    /// A group's deadline is about to be served.
    pub(crate) fn excuse_swamped(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        if self.swamp.said.is_empty() {
            return;
        }
        let (me, group) = (self.identity.node, &self.groups[&id]);
        let is_swamped = |node| self.swamp.said.contains_key(&node);
        let is_slow =
            |node| self.leaders.is_slow(node) || node == me && self.leaders.slowness().is_some();
        let keeps_leader = self.config.planted.is(Mutant::ExcuseSlowLeader);
        let is_excused = |node| match group.leader_node().filter(|_| !keeps_leader) {
            Some(leader) if is_slow(leader) => false,
            Some(leader) => is_swamped(if leader == me { node } else { me }),
            None => is_swamped(node) || is_swamped(me),
        };
        let is_late =
            |node| is_excused(node) && self.alive.is_heard(now, node, self.config.election.0);
        let members = group.info.keyspace.members.iter();
        let peers: NodeSet = members.filter(|it| is_late(it.1)).map(|it| it.0).collect();
        self.drive(now, id, Input::Request(raft::Request::Excuse { peers }), out);
    }
}
