//! Around a link that is cut: what this node says to a peer that only others reach goes by way of one of them.
//!
//! Gossip finds the way (`gossip::Gossip::detours`). But to its questions a link that is full looks like one that is
//! cut, and what fills it must not go to the links that a majority depends on. Only who listens can tell the two
//! apart. So a node takes the way if nothing at all has come over the link, and says in each interval that it hears
//! nothing ([`Content::Unheard`]); the peer answers the way that came. When neither is renewed, both use the link.
//! Of one that flaps (`flaps`) both go on saying so, for as long as each hears the other say it along the same way.
//!
//! A packet is wrapped as it leaves, so nothing above knows: consensus, requests, moves and quorums all see a link that
//! is slower. Who passes it on opens it only to thin out a backlog (`swamp`), and sends it straight to its receiver, so
//! none goes in a circle. There it is admitted as if it had come by itself (`identity`).

use crate::api::Event;
use crate::flaps::Flaps;
use crate::level::DETOURS;
use crate::liveness::PERIOD;
use crate::message::{Content, Packet};
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use protocol::Effects;
use stdx::{Bytes, Instant, Mutant, NodeId, Now};

/// A link carries nothing if nothing has come over it for so many heartbeats: gossip has asked twice by then.
const DEAF: u32 = 2 * PERIOD;
/// A way is taken for so many after the last reason to. Few: it may be dead by then, and the link mended.
const KEPT: u32 = PERIOD;

/// The ways that are taken.
#[derive(Clone, Debug, Default)]
pub(crate) struct Detours {
    /// To whom; through whom, and until when.
    ways: BTreeMap<NodeId, (NodeId, Instant)>,
    /// How often the link to each has failed.
    flaps: BTreeMap<NodeId, Flaps>,
    /// When they are next renewed.
    next: Instant,
}

impl Content {
    /// Gossip finds the link mended by keeping to it; and nothing is wrapped twice.
    fn is_never_wrapped(&self) -> bool {
        matches!(self, Content::Gossip(_) | Content::Relayed { .. })
    }
}

impl Node {
    /// Through whom a peer is reached, if not directly.
    pub(crate) fn via(&self, node: NodeId) -> Option<NodeId> {
        self.detours.ways.get(&node).map(|(via, _)| *via)
    }

    /// To whom a packet for `to` is given; wrapped, if that is another.
    pub(crate) fn first_hop(&self, to: NodeId, packet: &mut Packet) -> NodeId {
        let Some(via) = self.via(to) else { return to };
        if packet.content.is_never_wrapped() || matches!(packet.content, Content::Disowned { .. }) {
            return to;
        }
        *packet = self.wrapped(to, packet);
        via
    }

    fn wrapped(&self, to: NodeId, packet: &Packet) -> Packet {
        let (from, wrapped) = (self.identity.node, wire::encode(packet).into());
        self.packet(Content::Relayed { from, to, wrapped })
    }

    /// Tells a node that nobody hears it. That must arrive within its probation, so it goes both ways.
    pub(crate) fn send_disowned(
        &self,
        to: NodeId,
        (disk, life): (u64, u64),
        out: &mut Effects<Node>,
    ) {
        let packet = self.packet(Content::Disowned { disk, life });
        // Early: what was promised to us does not depend on our own disk.
        if let Some(via) = self.via(to) {
            out.send_early(via, self.wrapped(to, &packet));
        }
        out.send_early(to, packet);
    }

    /// The peers that are not heard over their link, and through whom they answer.
    fn unheard(&self, now: Now) -> impl Iterator<Item = (NodeId, NodeId)> {
        let planted = self.config.planted;
        let may = self.level >= DETOURS && !planted.is(Mutant::NoDetour);
        let found = self.liveness.core.iter().filter(move |_| may).flat_map(|core| core.detours());
        found.filter(move |(node, _)| {
            let silence = now.mono.since(self.alive.came_directly(*node));
            silence >= self.config.heartbeat * DEAF || planted.is(Mutant::DetourWhenFull)
        })
    }

    /// Once in an interval: ways are taken, renewed and left.
    pub(crate) fn renew_detours(&mut self, now: Now, out: &mut Effects<Node>) {
        if now.mono < self.detours.next {
            return;
        }
        self.detours.next = now.mono + self.config.heartbeat;
        let unheard: BTreeMap<NodeId, NodeId> = self.unheard(now).collect();
        for (peer, via) in &unheard {
            self.take_detour(now, (*peer, *via), out);
            self.detours.flaps.entry(*peer).or_default().go_on(now);
        }
        let held = self.detours.ways.keys().filter(|peer| self.holds_down(now, **peer));
        for peer in held.chain(unheard.keys()).copied().collect::<BTreeSet<NodeId>>() {
            // Early: it promises nothing.
            out.send_early(peer, self.packet(Content::Unheard));
        }
        let stays = self.config.planted.is(Mutant::KeepDetour);
        let is_over = |_: &NodeId, (_, until): &mut (NodeId, Instant)| *until <= now.mono && !stays;
        for (peer, _) in self.detours.ways.extract_if(.., is_over) {
            Node::event(out, Event::Detour { peer, via: None });
        }
        self.detours.flaps.retain(|peer, _| self.cluster.nodes.get(*peer).is_some());
    }

    /// Whether the peer is to keep its way although the link may work: that flaps. This node's way is renewed by the
    /// peer's word alone, so none outlives the node in between.
    fn holds_down(&self, now: Now, peer: NodeId) -> bool {
        let flaps = self.detours.flaps.get(&peer).filter(|_| self.via(peer).is_some());
        flaps.is_some_and(|it| it.is_held_down(now, &self.config))
    }

    fn take_detour(&mut self, now: Now, (peer, via): (NodeId, NodeId), out: &mut Effects<Node>) {
        let until = now.mono + self.config.heartbeat * KEPT;
        let before = self.detours.ways.insert(peer, (via, until));
        if out.link(peer).is_some_and(|link| link.carried < link.queued) {
            self.detours.flaps.remove(&peer); // It may only be full, and what fills it is not for others' links.
        } else if before.is_none() {
            let flaps = self.detours.flaps.entry(peer).or_default();
            // Else it may be the way that has failed: the peer's word comes late if the node in between has paused.
            if !flaps.is_held_down(now, &self.config) {
                flaps.add(now, &self.config);
            }
        }
        if before.is_none_or(|(before, _)| before != via) {
            Node::event(out, Event::Detour { peer, via: Some(via) });
        }
    }

    /// A peer says, by way of `by`, that it hears nothing of this node. A way of one's own goes first, or the two
    /// would take turns; of two that are only held, that of the lower number.
    pub(crate) fn hear_unheard(
        &mut self,
        now: Now,
        (peer, by): (NodeId, NodeId),
        out: &mut Effects<Node>,
    ) {
        let insists =
            self.identity.node < peer && self.holds_down(now, peer) && self.via(peer) != Some(by);
        if by != peer && !insists && self.unheard(now).all(|(node, _)| node != peer) {
            self.take_detour(now, (peer, by), out);
        }
    }

    /// `by` has brought a packet of `from` for `to`: opened if it is for this node, else passed on.
    pub(crate) fn relayed(
        &self,
        by: NodeId,
        (from, to, wrapped): (NodeId, NodeId, Bytes),
        out: &mut Effects<Node>,
    ) -> Option<Packet> {
        let me = self.identity.node;
        if from == me || from == to {
            return None; // What a node says to itself, another cannot say for it.
        }
        if to == me {
            let packet = wire::decode_all::<Packet>(&wrapped).ok();
            return packet.filter(|packet| !packet.content.is_never_wrapped());
        }
        if by == from && self.cluster.nodes.get(to).is_some() {
            // Early: if it is a promise, it has waited for the disk of the node that gives it.
            out.send_early(to, self.packet(Content::Relayed { from, to, wrapped }));
        }
        None
    }
}
