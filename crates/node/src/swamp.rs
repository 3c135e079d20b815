//! A node that cannot keep up with its peers says so, as a router marks packets (RFC 3168).
//!
//! `overdue` holds a node back by its own backlog. A faster peer has none, and would send a heartbeat for each group in
//! each interval, all to be read too late. The way back is free, so the word arrives in time. Leaders then excuse
//! that follower, and it excuses them (`raft::excuse`), while their nodes hear each other at all. A leader's own
//! backlog excuses nobody: if it cannot keep up, another should lead, and a handover needs answers that are in time.
//! Two whose link is cut excuse each other if the node in between is swamped (`detour`). How long they wait follows
//! from how long that node says it takes (`leaders`).
//!
//! What is repeated all the same does not pile up: the host keeps one packet on each [`topic`].
//!
//! Only among many groups: a few say too little to keep a backlog up, and should find a new leader as soon as ever.

use crate::message::{Content, GroupId, Packet};
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::{Effects, Input, Topic};
use stdx::{Duration, Instant, Mutant, NodeId, NodeSet, Now};

/// Who cannot keep up.
#[derive(Clone, Debug, Default)]
pub(crate) struct Swamp {
    /// A whole turn's messages have waited here at each look since then, or since this node last said so.
    since: Option<Instant>,
    /// Who has said so lately, this node included.
    said: BTreeMap<NodeId, Word>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Word {
    at: Instant,
    /// How long a round trip to that node may take: twice what it has said of itself.
    lag: Duration,
}

impl Swamp {
    /// `node` says that it is swamped.
    pub(crate) fn hear(&mut self, now: Now, node: NodeId) {
        self.said.entry(node).or_default().at = now.mono;
    }

    /// Whether `node` is swamped.
    pub(crate) fn holds(&self, node: NodeId) -> bool {
        self.said.contains_key(&node)
    }

    /// The longest lag of those `nodes` that are swamped, if any is.
    pub(crate) fn lag<I: IntoIterator<Item = NodeId>>(
        &self,
        nodes: impl FnOnce() -> I,
    ) -> Option<Duration> {
        let nodes = (!self.said.is_empty()).then(nodes)?;
        nodes.into_iter().filter_map(|node| Some(self.said.get(&node)?.lag)).max()
    }
}

/// What overtakes the host's backlog, though not one in a socket. Else a node that cannot keep up is taken for dead,
/// takes others for dead, and shows no way around a cut link: all of which wakes more groups.
pub(crate) fn overtakes(content: &Content) -> bool {
    matches!(content, Content::Gossip(_) | Content::Swamped)
}

/// What is said at every deadline, and the answers to it, are refrains: a backlog holds one of each for a group and a
/// peer, however long it is, and so cannot feed on its own length. Of one life only, or a new one would overtake the
/// promises of the last (`identity`).
pub(crate) fn topic(packet: &Packet) -> Option<Topic> {
    let Content::Relayed { from, to, wrapped } = &packet.content else {
        let (group, refrain) = theme(&packet.content)?;
        return Some(Topic { subject: [packet.life, 0, group, 0], refrain });
    };
    let inner: Packet = wire::decode_all(wrapped).ok()?;
    let (group, refrain) = theme(&inner.content)?;
    // Should two ways get the same number, a packet is lost.
    Some(Topic { subject: [packet.life, inner.life, group, to.0 ^ from.0 << 32], refrain })
}

/// Its group; and a number for its kind, if it is a refrain.
fn theme(content: &Content) -> Option<(GroupId, Option<u8>)> {
    use raft::Message;
    let Content::Raft { group, message, .. } = content else { return None };
    let kind = match message {
        // One kind: the leader's last word says whether a follower needs a deadline.
        Message::Heartbeat { .. } | Message::Quiet { .. } => Some(0),
        Message::HeartbeatAck { .. } => Some(1),
        Message::Confirm { .. } => Some(2),
        Message::Confirmed { .. } => Some(3),
        Message::PreVote { .. } => Some(4),
        Message::PreVoteReply { .. } => Some(5),
        Message::QuietAck { .. } => Some(6),
        // If a later heartbeat is answered before these, the leader takes them for lost (`raft::flow`).
        Message::Append { .. }
        | Message::AppendAck { .. }
        | Message::AppendReject { .. }
        | Message::Chunk { .. }
        | Message::ChunkAck { .. } => None,
        // A follower that hears these after `Quiet` does not rest.
        Message::Commit { .. } | Message::ReadIndexReply { .. } => None,
        _ => return None,
    };
    Some((*group, kind))
}

impl Node {
    /// Before the timers of a turn ring.
    pub(crate) fn look_at_backlog(&mut self, now: Now, out: &mut Effects<Node>) {
        let mut said = core::mem::take(&mut self.swamp.said);
        said.retain(|_, word| now.mono.since(word.at) < self.config.election.1);
        said.iter_mut().for_each(|(node, word)| word.lag = self.delay_of(*node).saturating_mul(2));
        self.swamp.said = said;
        let is_behind = out.unheard() >= out.batch() && self.is_crowded();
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
        let is_swamped = |node| self.swamp.holds(node);
        let is_slow =
            |node| self.leaders.is_slow(node) || node == me && self.leaders.slowness().is_some();
        let keeps_leader = self.config.planted.is(Mutant::ExcuseSlowLeader);
        let is_behind_one = |node| {
            self.via(node).is_some_and(is_swamped) && !self.config.planted.is(Mutant::FloodDetour)
        };
        let is_excused = |node| match group.leader_node().filter(|_| !keeps_leader) {
            Some(leader) if is_slow(leader) => false,
            _ if is_behind_one(node) => true,
            Some(leader) => is_swamped(if leader == me { node } else { me }),
            None => is_swamped(node) || is_swamped(me),
        };
        let (shortest, longest) = self.config.election;
        // A follower is to miss a fallen leader as soon as ever. A leader's patience holds up no election.
        let within = if group.raft.is_leading() { longest } else { shortest };
        let is_heard = |node| self.alive.is_heard(now, node, within);
        let backed = group.raft.backed().and_then(|it| group.info.keyspace.node_of(it));
        if backed.is_some_and(|it| !is_heard(it)) && !self.config.planted.is(Mutant::BackTheDead) {
            return;
        }
        let those = |are: &dyn Fn(NodeId) -> bool| -> NodeSet {
            let members = group.info.keyspace.members.iter();
            members.filter(|it| it.1 != me && are(it.1)).map(|it| it.0).collect()
        };
        let mut peers = those(&|node| is_excused(node) && is_heard(node));
        let counts_on_dead = self.config.planted.is(Mutant::CountOnTheDead);
        if group.leader_node().is_none() && !peers.is_empty() && !counts_on_dead {
            // No vote comes sooner from one that is not heard at all.
            peers = those(&|node| is_excused(node) || !is_heard(node));
        }
        let nodes = group.info.keyspace.members.iter().map(|it| it.1);
        let lag = self.swamp.lag(|| nodes.flat_map(|it| self.via(it).into_iter().chain([it])));
        let excuse = raft::Request::Excuse { peers, lag: lag.unwrap_or_default() };
        self.drive(now, id, Input::Request(excuse), out);
    }
}
